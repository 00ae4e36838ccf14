/* tls_client_cert.h - limits how long a client's certificate stays accepted; used by tls.c.
 *
 * OpenSSL verifies a certificate only once, in a full handshake.  With a session ticket or an open
 * connection, a client could go on using a certificate that has since expired or been revoked.  So
 * the handshake stores two things in the session, and thus in its tickets: the time at which the
 * verification expires, and the client's intermediate certificates, which a ticket otherwise lacks
 * and a later verification needs.
 *
 * Each SSL_CTX has ticket keys of its own, and a reload creates a new SSL_CTX.  A ticket is
 * therefore only ever resumed under the authorities and revocation lists that verified it. */
#ifndef IO_TLS_CLIENT_CERT_H
#define IO_TLS_CLIENT_CERT_H

#include "io/tls_crl.h"

#include <openssl/ssl.h>

/* Makes the handshakes of `ctx` obey the revocation lists, and ignore tickets whose verification
 * has expired.  `ctx` takes ownership of `lists`, because connections may use it after its tls_keys
 * are freed. */
void tls_client_cert_enforce(SSL_CTX *ctx, struct tls_crls *lists);

/* Returns the time, in seconds since 1970, until which the authorities and revocation lists of
 * `ctx` accept the client's certificate, or 0 if they refuse it.  The client must have presented a
 * certificate.  Unless the connection started with this very `ctx`, the function verifies
 * signatures, which takes about 0.2 ms. */
int64_t tls_client_cert_until_s(SSL *ssl, SSL_CTX *ctx);

#endif
