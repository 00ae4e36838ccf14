/* sha1.h - SHA-1 (RFC 3174), for the WebSocket handshake and for tombstones.  An attacker can
 * construct two inputs with the same digest, but no second input for a given digest. */
#ifndef BASE_SHA1_H
#define BASE_SHA1_H

#include "base/str.h"

enum { SHA1_BYTES = 20 };

/* Writes the digest of `text` to `digest`. */
void sha1(struct str text, uint8_t digest[SHA1_BYTES]);

#endif
