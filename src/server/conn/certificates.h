/* certificates.h - loads the broker's TLS certificate, and watches the certificates of clients.
 *
 * The broker reads the TLS files at the start and at SIGHUP. A connection can outlast the client
 * certificate that it logged in with: the certificate may expire or be revoked. A client
 * certificate therefore counts only as long as a new handshake would accept it. Each login by
 * certificate checks this, and a sweep over all connections ends those whose certificate no longer
 * counts. A sweep runs after a reload, and when the earliest certificate that was used for a login
 * expires. */
#ifndef SERVER_CONN_CERTIFICATES_H
#define SERVER_CONN_CERTIFICATES_H

#include "base/buf.h"
#include "io/loop.h"

struct conn;
struct server;

struct tls_watch {
    /* times of the last warnings; 0: none since the files were read */
    struct mono cert_warned_at, crl_warned_at;
    /* the last warning said that a revocation list is outdated */
    bool              is_crl_outdated;
    struct loop_timer sweep;       /* set while a sweep is under way */
    uint32_t          sweep_index; /* index of the next connection to check */
    /* time of the next sweep, in seconds since 1970; 0: none is planned */
    int64_t sweep_due_s;
};

/* Checks the TLS options, and reads the certificates, keys and revocation lists that they name,
 * including the cluster key. On failure the previous ones stay in use, and a message for the
 * operator is appended to `problem`. */
MUST_USE enum err server_load_tls(struct server *s, struct buf *problem);
/* Starts a sweep if one is due. If the broker has a certificate, it also logs a daily warning when
 * that certificate or a revocation list has expired or will expire within 14 days; for a
 * short-lived list, it waits for the last quarter of the list's lifetime. Call it each second. */
void server_tick_tls(struct server *s);
/* Returns whether the client has presented a certificate that still counts. The call also schedules
 * a sweep for the time at which the certificate stops counting. If that time has passed, the sweep
 * ends the connection within about a second. The verification is cached until the next reload. */
bool server_trusts_client(const struct conn *c);

#endif
