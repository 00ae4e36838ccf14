/* tls_dial.h - TLS for a program that dials: bytes in, text out, and back.
 *
 * OpenSSL is loaded when the first address needs it, so that programs with libhearsay link with
 * nothing but libc. */
#ifndef IO_TLS_DIAL_H
#define IO_TLS_DIAL_H

#include "base/buf.h"

/* OpenSSL, and the authorities whose certificates count. */
struct tls_trust;

/* `authority`: a file in PEM format; NULL: those of the system.  INVALID: `problem` says why. */
MUST_USE enum err tls_trust_load(struct tls_trust **out, const char *authority,
                                 struct buf *problem);
void              tls_trust_free(struct tls_trust *t); /* NULL is fine; no connection is left */

struct tls_dial;

/* To a broker whose certificate has to be one of `host`, a name or an address. */
struct tls_dial *tls_dial_new(const struct tls_trust *t, const char *host);
void             tls_dial_free(struct tls_dial *d); /* NULL is fine */
/* What the broker said is appended to `text`, what has to be sent to `sealed`.  Called once with
 * nothing, it begins.
 * STALE  the broker says no more.
 * PROTO  the broker is not to be trusted, or speaks no TLS: tls_dial_problem(). */
MUST_USE enum err tls_dial_receive(struct tls_dial *d, struct str bytes, struct buf *text,
                                   struct buf *ciphertext);
/* Can anything be said yet? */
bool              tls_dial_is_ready(const struct tls_dial *d);
MUST_USE enum err tls_dial_encrypt(struct tls_dial *d, struct str text, struct buf *ciphertext);
const char       *tls_dial_problem(const struct tls_dial *d);
/* "; what to do about it", or "". */
const char *tls_dial_advice(const struct tls_dial *d);

#endif
