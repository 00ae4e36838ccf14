#include "base/str.h"

#include <string.h>

struct str
str_of(const char *zero_terminated)
{
    return (struct str){(const uint8_t *)zero_terminated, strlen(zero_terminated)};
}

int
str_compare(struct str a, struct str b)
{
    size_t n     = a.n < b.n ? a.n : b.n;
    int    order = n > 0 ? memcmp(a.p, b.p, n) : 0;
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

static uint8_t
lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 32) : c;
}

bool
str_eq_nocase(struct str a, struct str b)
{
    if (a.n != b.n)
        return false;
    for (size_t i = 0; i < a.n; i++)
        if (a.p[i] != b.p[i] && lower(a.p[i]) != lower(b.p[i]))
            return false;
    return true;
}

bool
str_holds(struct str s, struct str part)
{
    for (size_t i = 0; i + part.n <= s.n; i++)
        if (part.n == 0 || (s.p[i] == part.p[0] && str_eq(str_cut(s, i, i + part.n), part)))
            return true;
    return false;
}

size_t
str_index(struct str s, uint8_t c)
{
    const uint8_t *hit = s.n > 0 ? memchr(s.p, c, s.n) : NULL;
    return hit ? (size_t)(hit - s.p) : s.n;
}

struct str
str_take_until(struct str *rest, uint8_t separator)
{
    struct str part = str_cut(*rest, 0, str_index(*rest, separator));
    *rest           = str_cut(*rest, part.n + 1, rest->n);
    return part;
}

struct str
str_trim(struct str s)
{
    while (s.n > 0 && (s.p[0] == ' ' || s.p[0] == '\t'))
        s = str_cut(s, 1, s.n);
    while (s.n > 0 && (s.p[s.n - 1] == ' ' || s.p[s.n - 1] == '\t'))
        s.n--;
    return s;
}

bool
str_next_item(struct str *list, struct str *item)
{
    while (list->n > 0) {
        size_t end = str_index(*list, ',');
        *item      = str_trim(str_cut(*list, 0, end));
        *list      = str_cut(*list, end + 1, list->n);
        if (item->n > 0)
            return true;
    }
    return false;
}

bool
str_lists(struct str list, struct str item)
{
    if (!str_holds(list, item)) /* the usual case, which needs no splitting */
        return false;
    for (struct str one; str_next_item(&list, &one);)
        if (str_eq(one, item))
            return true;
    return false;
}

bool
str_lists_nocase(struct str list, struct str item)
{
    for (struct str one; str_next_item(&list, &one);)
        if (str_eq_nocase(one, item))
            return true;
    return false;
}

bool
str_to_u64(struct str s, uint64_t *value)
{
    uint64_t v = 0;
    if (s.n == 0)
        return false;
    for (size_t i = 0; i < s.n; i++) {
        uint64_t digit = (uint64_t)(s.p[i] - '0');
        if (s.p[i] < '0' || s.p[i] > '9' || v > (UINT64_MAX - digit) / 10)
            return false;
        v = v * 10 + digit;
    }
    *value = v;
    return true;
}
