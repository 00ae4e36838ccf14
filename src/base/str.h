/* str.h - a borrowed run of bytes.  Never owns, never NUL-terminated. */
#ifndef BASE_STR_H
#define BASE_STR_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct str {
    const uint8_t *p;
    size_t         n;
};

/* A string literal as a str: STR("abc") is three bytes. */
#define STR(literal) ((struct str){(const uint8_t *)("" literal), sizeof(literal) - 1})
/* For printf: "%.*s", STR_ARG(s). */
#define STR_ARG(s) (int)(s).n, (const char *)(s).p

/* Copies s to *at, which moves behind it.  The copy; an empty one points nowhere. */
static inline struct str
str_copy(uint8_t **at, struct str s)
{
    if (s.n == 0)
        return (struct str){0};
    struct str copy = {*at, s.n};
    memcpy(*at, s.p, s.n);
    *at += s.n;
    return copy;
}

/* These three are here in full: against a literal, a comparison becomes one or two instructions. */

static inline bool
str_eq(struct str a, struct str b)
{
    return a.n == b.n && (b.n == 0 || memcmp(a.p, b.p, b.n) == 0);
}

static inline bool
str_starts(struct str s, struct str prefix)
{
    return s.n >= prefix.n && str_eq((struct str){s.p, prefix.n}, prefix);
}

/* s[from, to), clamped to s. */
static inline struct str
str_cut(struct str s, size_t from, size_t to)
{
    if (to > s.n)
        to = s.n;
    if (from > to)
        from = to;
    return (struct str){s.p + from, to - from};
}

static inline bool
byte_is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Returns true for the whitespace of JSON. */
static inline bool
byte_is_space(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

struct str str_of(const char *zero_terminated);
/* By their bytes, as memcmp(): below 0, 0 or above 0. */
int str_compare(struct str a, struct str b);
/* ASCII only, as HTTP field names want it. */
bool str_eq_nocase(struct str a, struct str b);
bool str_holds(struct str s, struct str part);
/* Index of the first `c`, or s.n. */
size_t str_index(struct str s, uint8_t c);
/* Returns the bytes before the first `separator`, or all bytes if there is none, and removes them
 * and the separator from *rest. */
struct str str_take_until(struct str *rest, uint8_t separator);
/* Without blanks and tabs at both ends. */
struct str str_trim(struct str s);
/* Takes the next item off the front of a list with commas, trimmed; skips empty ones.  False: there
 * is none. */
bool str_next_item(struct str *list, struct str *item);
/* These two return true if `item` is in such a list. */
bool str_lists(struct str list, struct str item);
bool str_lists_nocase(struct str list, struct str item);
/* Decimal digits only, no sign, no blank, no overflow; false otherwise. */
bool str_to_u64(struct str s, uint64_t *value);

#endif
