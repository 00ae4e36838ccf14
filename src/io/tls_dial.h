/* tls_dial.h - the client's side of TLS, for programs that connect to a broker.
 *
 * Programs that use libhearsay should link with nothing but libc.  So this module loads OpenSSL
 * with dlopen(), when the first address needs TLS.  It does no socket I/O: the caller passes in the
 * bytes that it received or wants to send, and gets plaintext or ciphertext appended to its
 * buffers.  A `ciphertext` buffer must have no limit. */
#ifndef IO_TLS_DIAL_H
#define IO_TLS_DIAL_H

#include "base/buf.h"

/* The loaded OpenSSL library and the trusted certificate authorities.  Connections share it. */
struct tls_trust;

/* Loads OpenSSL and the authorities in the PEM file `authority`, or the system's authorities if
 * that is NULL.  Returns OK and sets *out, which the caller frees with tls_trust_free().  Returns
 * INVALID, leaves *out unchanged and appends the reason to `problem` if OpenSSL 3 is missing, or if
 * the file is unreadable or holds no certificate. */
MUST_USE enum err tls_trust_load(struct tls_trust **out, const char *authority,
                                 struct buf *problem);
/* Frees the authorities and releases the library.  Call tls_dial_free() for all connections of `t`
 * first.  Accepts NULL. */
void tls_trust_free(struct tls_trust *t);

struct tls_dial;

/* Returns the TLS state for one new connection, never NULL.  The handshake succeeds only if the
 * broker's certificate is valid for `host`, which is a DNS name or an IP address without brackets.
 * The function copies `host`; `t` must outlive the connection. */
struct tls_dial *tls_dial_new(const struct tls_trust *t, const char *host);
/* Frees the state, without producing a closing alert for the broker.  Accepts NULL. */
void tls_dial_free(struct tls_dial *d);
/* Processes received bytes.  Appends the plaintext to `text`, and the bytes that the caller must
 * send to `ciphertext`; it may do both even when it returns an error.  It consumes all of `bytes`,
 * and keeps an incomplete TLS record for the next call.  To start the handshake, call it once with
 * no bytes.  Returns OK, even if there is no plaintext yet, or:
 *   STALE  the broker has closed its sending half.
 *   PROTO  the broker is not trusted or does not speak TLS; tls_dial_problem() says why.
 *   LIMIT  the limit of `text` leaves no room for another TLS record (16 KiB). */
MUST_USE enum err tls_dial_receive(struct tls_dial *d, struct str bytes, struct buf *text,
                                   struct buf *ciphertext);
/* Returns true once the handshake is complete, so that tls_dial_encrypt() may be called.  STALE
 * does not change the result.  After PROTO, the result has no meaning, because the connection
 * cannot be used any more. */
bool tls_dial_is_ready(const struct tls_dial *d);
/* Encrypts all of `text` and appends the result to `ciphertext`, for the caller to send.  Call it
 * only once tls_dial_is_ready() is true.  `text` may be empty.  Returns OK, or PROTO if the
 * connection is broken; tls_dial_problem() then says why.  Even after PROTO, the function may have
 * appended bytes, such as a TLS alert. */
MUST_USE enum err tls_dial_encrypt(struct tls_dial *d, struct str text, struct buf *ciphertext);
/* Returns the reason for the last PROTO, or NULL if there was none.  The text is valid until
 * tls_trust_free(). */
const char *tls_dial_problem(const struct tls_dial *d);
/* Returns advice to append to the text of tls_dial_problem(): a static string that begins with a
 * semicolon and a blank, or "" if there is no advice.  Call it only after a PROTO. */
const char *tls_dial_advice(const struct tls_dial *d);

#endif
