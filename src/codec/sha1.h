/* sha1.h - SHA-1 (RFC 3174), which the WebSocket handshake requires.  Do not use it for security:
 * an attacker can construct two inputs with the same digest. */
#ifndef CODEC_SHA1_H
#define CODEC_SHA1_H

#include "base/str.h"

enum { SHA1_BYTES = 20 };

/* Writes the digest of `text` to `digest`. */
void sha1(struct str text, uint8_t digest[SHA1_BYTES]);

#endif
