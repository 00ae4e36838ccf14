#include "base/utf8.h"

#include <string.h>

size_t
utf8_decode(struct str s, uint32_t *code_point)
{
    static const uint32_t least[5] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t               head     = s.p[0];
    size_t                n        = head < 0x80   ? 1
                                     : head < 0xc2 ? 0
                                     : head < 0xe0 ? 2
                                     : head < 0xf0 ? 3
                                     : head < 0xf5 ? 4
                                                   : 0;
    if (n == 0 || n > s.n)
        return 0;
    uint32_t v = n == 1 ? head : head & (0x7fu >> n);
    for (size_t i = 1; i < n; i++) {
        if ((s.p[i] & 0xc0) != 0x80)
            return 0;
        v = v << 6 | (s.p[i] & 0x3fu);
    }
    if (v < least[n] || v > 0x10ffff || (v >= 0xd800 && v < 0xe000))
        return 0;
    *code_point = v;
    return n;
}

/* Returns true if so many words at `at` have only ASCII, as most bodies do. */
static bool
are_ascii(const uint8_t *at, size_t word_count)
{
    uint64_t all = 0, word;
    for (size_t i = 0; i < word_count; i++)
        all |= *(uint64_t *)memcpy(&word, at + i * sizeof word, sizeof word);
    return (all & UINT64_C(0x8080808080808080)) == 0;
}

bool
utf8_is_valid(struct str s)
{
    size_t i = 0;
    while (s.n - i >= 32 && are_ascii(s.p + i, 4))
        i += 32;
    if (s.n >= 32 && s.n - i < 32 && are_ascii(s.p + s.n - 32, 4))
        return true;
    while (i < s.n) {
        if (s.n - i >= 8 && are_ascii(s.p + i, 1)) {
            i += 8;
            continue;
        }
        if (s.p[i] < 0x80) {
            i++;
            continue;
        }
        uint32_t code_point;
        size_t   n = utf8_decode(str_cut(s, i, s.n), &code_point);
        if (n == 0)
            return false;
        i += n;
    }
    return true;
}

/* The result has the top bit of some byte set if, and only if, one of the eight bytes at `at` is
 * out of range.  Only such a byte causes a carry into its neighbour. */
static uint64_t
find_outliers(const uint8_t *at, uint8_t lowest)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t       word;
    memcpy(&word, at, sizeof word);
    return (word - lowest * ones) | (word + ones) | word;
}

bool
utf8_is_ascii_from(struct str s, uint8_t lowest)
{
    if (s.n < sizeof(uint64_t)) {
        while (s.n > 0 && s.p[s.n - 1] >= lowest && s.p[s.n - 1] <= '~')
            s.n--;
        return s.n == 0;
    }
    const uint8_t *last     = s.p + s.n - sizeof(uint64_t);
    uint64_t       outliers = find_outliers(last, lowest);
    for (const uint8_t *at = s.p; at < last; at += sizeof(uint64_t))
        outliers |= find_outliers(at, lowest);
    return (outliers & UINT64_C(0x8080808080808080)) == 0;
}

size_t
utf8_encode(uint32_t c, uint8_t out[4])
{
    if (c < 0x80) {
        out[0] = (uint8_t)c;
        return 1;
    }
    size_t n = c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = n - 1; i > 0; i--, c >>= 6)
        out[i] = (uint8_t)(0x80 | (c & 0x3f));
    out[0] = (uint8_t)((0xf00u >> n) | c);
    return n;
}
