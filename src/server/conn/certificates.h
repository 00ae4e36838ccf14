/* certificates.h - the broker's certificate, and the certificates of its clients.
 *
 * The files are read at the start and at SIGHUP.  The certificate of a client counts only as long
 * as a new handshake would accept it.  Each login by certificate checks that, and a sweep ends the
 * connections whose certificate no longer counts.  A sweep runs after a reload, and when the first
 * certificate that was used for a login runs out. */
#ifndef SERVER_CONN_CERTIFICATES_H
#define SERVER_CONN_CERTIFICATES_H

#include "base/buf.h"
#include "io/loop.h"

struct conn;
struct server;

struct tls_watch {
    struct mono       cert_warned_at, crl_warned_at; /* 0: not since the files were read */
    bool              is_crl_outdated;               /* as the last warning said */
    struct loop_timer sweep;                         /* set while a sweep is under way */
    uint32_t          sweep_index;                   /* of the next connection to check */
    int64_t           sweep_due_s;                   /* seconds since 1970; 0: none is due */
};

/* Reads the files that the options name.  On failure the old ones stay in use, and `problem` says
 * what is wrong. */
MUST_USE enum err server_load_tls(struct server *s, struct buf *problem);
/* Each second: warns of a certificate or revocation list that runs out, and starts a due sweep. */
void server_tick_tls(struct server *s);
/* Whether the client has shown a certificate that still counts.  If the certificate no longer
 * counts, the connection ends within about a second. */
bool server_trusts_client(const struct conn *c);

#endif
