/* tls_client_cert.h - how long the certificate of a client counts, for tls.c.
 *
 * OpenSSL verifies a certificate once, in a full handshake.  A session ticket or an open connection
 * would keep that verdict for ever.  So the handshake records two things in the session, and thus
 * in its tickets: the time at which the verdict ends, and the intermediate certificates that the
 * client sent, which a ticket otherwise lacks.
 *
 * Each SSL_CTX has ticket keys of its own, and a reload makes a new SSL_CTX.  A ticket is therefore
 * never resumed under other authorities or lists than those that verified its certificate. */
#ifndef IO_TLS_CLIENT_CERT_H
#define IO_TLS_CLIENT_CERT_H

#include "io/tls_crl.h"

#include <openssl/ssl.h>

/* Makes the handshakes of `ctx` obey the lists, and ignore tickets whose verdict has ended.  `ctx`
 * owns the lists from now on, since connections may use it after its tls_keys are gone. */
void tls_client_cert_enforce(SSL_CTX *ctx, struct tls_crls *lists);

/* For a connection whose client has shown a certificate: the time, in seconds since 1970, until
 * which the authorities and lists of `ctx` accept it; 0 if they refuse it.  It verifies signatures,
 * which takes about 0.2 ms, unless the connection began with this very `ctx`. */
int64_t tls_client_cert_until_s(SSL *ssl, SSL_CTX *ctx);

#endif
