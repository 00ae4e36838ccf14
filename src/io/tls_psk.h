/* tls_psk.h - connections that only somebody with the cluster's key can open: TLS 1.3 with an
 * external pre-shared key (RFC 8446, section 2.2; RFC 9257).
 *
 * What OpenSSL 3.0 asks for:
 *  - Who dials offers the one cipher whose hash fits the key, or the key would not be taken.
 *  - It asks for a certificate and trusts nobody's, so a server without the key cannot answer.
 *  - Who accepts marks the session of the key, and looks for the mark at the end: one that is
 *    resumed by a ticket looks the same otherwise.  Such connections get no ticket.
 *  - Who dials offers one key, who accepts knows two: so a key is replaced by adding the new one
 *    behind the old, then in front of it, and then by removing the old one, each at all brokers. */
#ifndef IO_TLS_PSK_H
#define IO_TLS_PSK_H

#include "base/buf.h"

#include <openssl/ssl.h>

enum { TLS_SECRETS_MAX = 2, TLS_SECRET_BYTES = 32, TLS_SECRET_DIGITS = 2 * TLS_SECRET_BYTES };

struct tls_secret {
    uint8_t bytes[TLS_SECRET_BYTES];
    uint8_t name[TLS_SECRET_DIGITS]; /* goes over the line in the clear */
};
struct tls_secrets {
    struct tls_secret at[TLS_SECRETS_MAX]; /* the first is offered */
    uint32_t          count;
};

/* A file with a key on each line, as `hearsay key` prints it.  INVALID: `problem` says what to do.
 */
MUST_USE enum err tls_secrets_load(struct tls_secrets *s, const char *file, struct buf *problem);

/* Copied; for all connections that begin with `ctx`. */
void tls_psk_accept(SSL_CTX *ctx, const struct tls_secrets *s);
void tls_psk_dial(SSL_CTX *ctx, const struct tls_secrets *s);
/* The handshake is over: did the other side know one of them? */
bool tls_psk_is_proven(const SSL *ssl);
/* Did it name a key that is none of them? */
bool tls_psk_is_unknown(const SSL *ssl);

#endif
