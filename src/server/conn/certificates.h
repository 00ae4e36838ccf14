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

/* Checks the TLS options, and reads the certificate, keys and revocation lists that they name. On
 * failure the previous ones stay in use, and a message for the operator is appended to
 * `problem`. */
MUST_USE enum err server_load_tls(struct server *s, struct buf *problem);
/* Starts a sweep if one is due, and warns if the broker's certificate or a revocation list is about
 * to expire or has expired. Call it each second. */
void server_tick_tls(struct server *s);
/* Returns whether the client has presented a certificate that still counts. If it has presented one
 * that no longer counts, the connection is ended within about a second. */
bool server_trusts_client(const struct conn *c);

#endif
