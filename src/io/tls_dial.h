/* tls_dial.h - the client's side of TLS, for programs that connect to a broker.
 *
 * Programs that use libhearsay should link with nothing but libc.  So this module loads OpenSSL
 * with dlopen(), when the first address needs TLS.  It does no socket I/O: the caller passes in the
 * bytes that it received or wants to send, and gets plaintext or ciphertext appended to its
 * buffers. */
#ifndef IO_TLS_DIAL_H
#define IO_TLS_DIAL_H

#include "base/buf.h"

/* The loaded OpenSSL library and the trusted certificate authorities.  Connections share it. */
struct tls_trust;

/* Loads OpenSSL and the authorities in the PEM file `authority`, or the system's authorities if
 * that is NULL.  Returns INVALID, with the reason in `problem`, if OpenSSL 3 is missing or the file
 * cannot be used. */
MUST_USE enum err tls_trust_load(struct tls_trust **out, const char *authority,
                                 struct buf *problem);
/* Accepts NULL; free all connections first. */
void tls_trust_free(struct tls_trust *t);

struct tls_dial;

/* Creates the TLS state for one connection.  The broker's certificate must be valid for `host`,
 * which is a DNS name or an IP address. */
struct tls_dial *tls_dial_new(const struct tls_trust *t, const char *host);
void             tls_dial_free(struct tls_dial *d); /* accepts NULL */
/* Processes received bytes.  Appends the plaintext to `text`, and the bytes that the caller must
 * send to `ciphertext`.  To start the handshake, call it once with no bytes.  Returns OK or:
 *   STALE  the broker has closed its sending half.
 *   PROTO  the broker is not trusted or does not speak TLS; tls_dial_problem() says why.
 *   LIMIT  `text` has no room for another record. */
MUST_USE enum err tls_dial_receive(struct tls_dial *d, struct str bytes, struct buf *text,
                                   struct buf *ciphertext);
/* Returns true once the handshake is complete, so that tls_dial_encrypt() may be called. */
bool tls_dial_is_ready(const struct tls_dial *d);
/* Encrypts `text` and appends the result to `ciphertext`.  Returns OK or PROTO. */
MUST_USE enum err tls_dial_encrypt(struct tls_dial *d, struct str text, struct buf *ciphertext);
/* Returns the reason for the last PROTO. */
const char *tls_dial_problem(const struct tls_dial *d);
/* After a PROTO, returns advice to append to that reason.  It begins with "; ", or is empty. */
const char *tls_dial_advice(const struct tls_dial *d);

#endif
