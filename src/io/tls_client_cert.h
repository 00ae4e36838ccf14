/* tls_client_cert.h - limits how long a client's certificate stays accepted; used by tls.c.
 *
 * OpenSSL verifies a certificate only once, in a full handshake.  With a session ticket or an open
 * connection, a client could go on using a certificate that has since expired or been revoked.  So
 * the handshake stores two things in the session, and thus in its tickets: the time at which the
 * verification expires, and the client's intermediate certificates, which a ticket otherwise lacks
 * and a later verification needs.  The session has room for 16 KiB of intermediates.  If a client
 * has more, some are left out, and a later verification of its chain may fail.  This module closes
 * no connection; it only reports the time.
 *
 * Each SSL_CTX has ticket keys of its own, and a successful reload creates a new SSL_CTX.  A ticket
 * is therefore only ever resumed under the authorities and revocation lists that verified it. */
#ifndef IO_TLS_CLIENT_CERT_H
#define IO_TLS_CLIENT_CERT_H

#include "io/tls_crl.h"

#include <openssl/ssl.h>

/* Makes the handshakes of `ctx` obey the revocation lists, and ignore tickets whose verification
 * has expired, so that those clients do a full handshake.  Call it once, before `ctx` has
 * connections.  The caller still has to load the authorities into `ctx` and make it ask for
 * certificates.  The caller must not use SSL_CTX_set_cert_verify_callback() or
 * SSL_CTX_set_session_ticket_cb() on `ctx`, because this function sets those callbacks.
 *
 * An authority needs no list, even if other authorities have one.  `lists` may be empty, but not
 * NULL.  `ctx` takes ownership of it, because connections may still use `ctx` after its struct
 * tls_keys (tls.h) is freed. */
void tls_client_cert_enforce(SSL_CTX *ctx, struct tls_crls *lists);

/* Returns the time, in seconds since 1970, until which the authorities and revocation lists of
 * `ctx` accept the client's certificate.  That is the earliest time at which a certificate of the
 * chain expires, or a list of one of its authorities becomes outdated.  The handshake of `ssl` must
 * be complete, and the client must have presented a certificate.  The function takes no lock, so no
 * other thread may use `ssl` during the call.
 *
 * If the connection started with this very `ctx`, the result is the one that the handshake stored,
 * and may lie in the past.  With another `ctx`, as after a reload, the function verifies the chain
 * again, which takes about 0.2 ms, and returns 0 if the chain is refused.  In both cases it returns
 * 0 if tls_client_cert_enforce() was not called for `ctx`. */
int64_t tls_client_cert_until_s(SSL *ssl, SSL_CTX *ctx);

#endif
