/* tls_psk.h - authenticates the links between brokers with the cluster's key.
 *
 * If the cluster has a key, a link uses TLS 1.3 with an external pre-shared key (RFC 8446, section
 * 2.2; RFC 9257), so brokers need no certificates to trust each other.  With OpenSSL 3.0, that
 * takes three precautions:
 *
 *  - The dialling broker offers only the cipher suite whose hash fits the key.  With another suite,
 *    the key would be ignored.
 *  - The dialling broker demands a certificate but trusts no authority, so a server that lacks the
 *    key cannot complete the handshake.
 *  - The accepting broker marks the session that it creates from the key, and looks for the mark
 *    after the handshake, because a session resumed from a ticket otherwise looks the same.  Links
 *    get no tickets.
 *
 * A broker offers only its first key, but accepts each of its one or two keys.  So an operator can
 * replace the key in three steps, each done at all brokers: add the new key after the old one, swap
 * them, remove the old one. */
#ifndef IO_TLS_PSK_H
#define IO_TLS_PSK_H

#include "base/buf.h"
#include "base/hash.h"

#include <openssl/ssl.h>

enum { TLS_SECRETS_MAX = 2, TLS_SECRET_BYTES = 32, TLS_SECRET_DIGITS = 2 * TLS_SECRET_BYTES };

/* One cluster key. */
struct tls_secret {
    uint8_t bytes[TLS_SECRET_BYTES];
    uint8_t name[TLS_SECRET_DIGITS]; /* identity: a hash in hex, sent unencrypted; no NUL */
};
struct tls_secrets {
    struct tls_secret at[TLS_SECRETS_MAX]; /* a dialling broker offers the first */
    uint32_t          count;
};

/* Overwrites *s with the one or two keys in `file`, and returns OK.  Each key is a line of 64 hex
 * digits, as `hearsay key` prints it; empty lines and lines that begin with '#' are skipped.
 * Blanks and quotes around a line, and a UTF-8 byte order mark, are ignored.  Returns INVALID and
 * appends advice to `problem` if the file is unreadable, has 4096 bytes or more, has any other
 * line, or has no key or more than two.  *s is then undefined, and may hold a key.  The caller
 * should wipe *s in either case. */
MUST_USE enum err tls_secrets_load(struct tls_secrets *s, const char *file, struct buf *problem);

/* Returns a secret for uses outside of TLS, from which the key cannot be recovered. */
struct hash128 tls_secret_derive(const struct tls_secret *s);

/* Makes the server context `ctx` accept links that offer any of the keys, which it copies.  Call it
 * once, before `ctx` has connections.  A handshake without a known key is not refused here, so
 * check tls_psk_is_proven() before trusting a link.  The module uses SSL_set_app_data() on the
 * connections of `ctx`, so the caller must not. */
void tls_psk_accept(SSL_CTX *ctx, const struct tls_secrets *s);
/* Makes the client context `ctx` offer the first key of `s`.  The keys are copied, and the copy is
 * wiped and freed with `ctx`.  The function also limits `ctx` to one TLS 1.3 cipher suite, and
 * turns on the verification of certificates, so the handshake fails if the server lacks the key.
 * Call it once, before `ctx` has connections.
 *
 * Neither of these is checked: `s` must hold at least one key, and `ctx` must trust no authority,
 * so `ctx` serves only for links.  The caller sets TLS 1.3 as the minimum version itself. */
void tls_psk_dial(SSL_CTX *ctx, const struct tls_secrets *s);
/* Returns true if the handshake is complete and the other side has proved that it has one of the
 * keys.  It works on both sides of a link. */
bool tls_psk_is_proven(const SSL *ssl);
/* Returns true if, moreover, the proven key is one of those of `ctx`, which may be newer than the
 * connection. */
bool tls_psk_is_accepted(const SSL *ssl, const SSL_CTX *ctx);
/* On the accepting side, returns true if the dialling side offered a cluster key that this broker
 * does not have.  Any unknown identity of TLS_SECRET_DIGITS bytes counts as such a key; of several
 * identities, the last that OpenSSL tried decides.  It also works after a failed handshake.
 * Returns false if no key was offered, or if tls_psk_accept() was not called for the connection's
 * context. */
bool tls_psk_is_unknown(const SSL *ssl);

#endif
