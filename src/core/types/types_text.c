/* types_text.c - formats origins, addresses and marks: see types_text.h. */
#include "core/types/types_text.h"

#include "base/digits.h"

struct str
origin_shown(struct str origin)
{
    return str_eq(origin, ORIGIN_UNKNOWN) ? STR("") : origin;
}

size_t
mark_text(struct mark m, char text[MARK_TEXT_BYTES])
{
    digits_hex64(text, m.stream);
    text[DIGITS_HEX64] = '-';
    size_t n           = DIGITS_HEX64 + 1;
    n += digits_u64(text + n, m.seq);
    text[n] = '\0';
    return n;
}

/* Writes an IPv6 address as RFC 5952 prescribes: in lower case, without leading zeros, and with
 * "::" for the longest run of two or more zero groups (the first, if several are equally long).
 * Returns the end of the text. */
static char *
put_ip6(char *at, const uint8_t ip[16])
{
    unsigned group[8], run_at = 8, run_n = 1;
    for (unsigned i = 0; i < 8; i++)
        group[i] = (unsigned)ip[2 * i] << 8 | ip[2 * i + 1];
    for (unsigned i = 0; i < 8; i++) {
        unsigned n = 0;
        while (i + n < 8 && group[i + n] == 0)
            n++;
        if (n > run_n) {
            run_at = i;
            run_n  = n;
        }
    }
    for (unsigned i = 0; i < 8; i++) {
        if (i == run_at) {
            *at++ = ':';
            *at++ = ':';
            i += run_n - 1;
            continue;
        }
        if (i > 0 && i != run_at + run_n)
            *at++ = ':';
        bool begun = false;
        for (int shift = 12; shift >= 0; shift -= 4) {
            unsigned nibble = group[i] >> shift & 15;
            if (nibble > 0 || begun || shift == 0) {
                *at++ = "0123456789abcdef"[nibble];
                begun = true;
            }
        }
    }
    return at;
}

void
addr_text(const struct addr *a, char text[ADDR_TEXT_BYTES])
{
    char *at = text;
    if (a->family == 6) {
        *at++ = '[';
        at    = put_ip6(at, a->ip);
        *at++ = ']';
    } else {
        for (int i = 0; i < 4; i++) {
            at += digits_u64(at, a->ip[i]);
            if (i < 3)
                *at++ = '.';
        }
    }
    *at++ = ':';
    at += digits_u64(at, a->port);
    *at = '\0';
}

bool
mark_parse(struct str text, struct mark *m)
{
    *m = (struct mark){0};
    if (str_index(text, '-') != DIGITS_HEX64)
        return false;
    if (!digits_read_hex64(text.p, &m->stream))
        return false;
    return str_to_u64(str_cut(text, DIGITS_HEX64 + 1, text.n), &m->seq) && m->stream > 0 &&
           m->seq > 0 && (m->stream | m->seq) <= INT64_MAX;
}
