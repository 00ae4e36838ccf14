#include "base/sha1.h"

#include "base/big_endian.h"

#include <string.h>

enum { BLOCK_BYTES = 64, WORDS = 5, STEPS = 80, LENGTH_BYTES = 8 };

static uint32_t
rotate_left(uint32_t x, int bits)
{
    return x << bits | x >> (32 - bits);
}

static void
add_block(uint32_t h[WORDS], const uint8_t *block)
{
    uint32_t w[STEPS], a = h[0], b = h[1], c = h[2], d = h[3], e = h[4];
    for (int i = 0; i < BLOCK_BYTES / 4; i++)
        w[i] = (uint32_t)be_get(block + 4 * i, 4);
    for (int i = BLOCK_BYTES / 4; i < STEPS; i++)
        w[i] = rotate_left(w[i - 3] ^ w[i - 8] ^ w[i - 14] ^ w[i - 16], 1);
    for (int i = 0; i < STEPS; i++) {
        uint32_t f    = i < 20   ? ((b & c) | (~b & d)) + 0x5a827999
                        : i < 40 ? (b ^ c ^ d) + 0x6ed9eba1
                        : i < 60 ? ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc
                                 : (b ^ c ^ d) + 0xca62c1d6;
        uint32_t next = rotate_left(a, 5) + f + e + w[i];
        e = d, d = c, c = rotate_left(b, 30), b = a, a = next;
    }
    h[0] += a, h[1] += b, h[2] += c, h[3] += d, h[4] += e;
}

void
sha1(struct str text, uint8_t digest[SHA1_BYTES])
{
    uint32_t h[WORDS]              = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
    uint8_t  last[2 * BLOCK_BYTES] = {0};
    uint64_t bits                  = (uint64_t)text.n * 8;
    for (; text.n >= BLOCK_BYTES; text = str_cut(text, BLOCK_BYTES, text.n))
        add_block(h, text.p);
    /* The padding is one set bit, zeros, and the length in bits. */
    if (text.n > 0)
        memcpy(last, text.p, text.n);
    last[text.n] = 0x80;
    size_t end   = text.n + 1 + LENGTH_BYTES <= BLOCK_BYTES ? BLOCK_BYTES : 2 * BLOCK_BYTES;
    be_put(last + end - LENGTH_BYTES, bits, LENGTH_BYTES);
    for (size_t at = 0; at < end; at += BLOCK_BYTES)
        add_block(h, last + at);
    for (int i = 0; i < WORDS; i++)
        be_put(digest + 4 * i, h[i], 4);
}
