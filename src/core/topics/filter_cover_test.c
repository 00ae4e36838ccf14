#include "core/topics/filter_cover.h"

#include "core/topics/filter.h"
#include "tests/unit.h"

#include <string.h>

static void
what_they_say_of_known_pairs(void **state)
{
    static const struct {
        const char *wide, *filter;
        bool        covers, meets;
    } pair[] = {
        {"#", "a/b", true, true},     {"#", "$SYS/#", false, false},
        {"#", "#", true, true},       {"+/b", "$SYS/b", false, false},
        {"a/#", "a", true, true},     {"a/#", "a/+/c", true, true},
        {"a/#", "#", false, true},    {"a/+", "a/#", false, true},
        {"a/+", "a/b", true, true},   {"a/b", "a/+", false, true},
        {"a", "a/b", false, false},   {"a/b", "a", false, false},
        {"a/b", "c/+", false, false}, {"a", "a/#", false, true},
        {"+", "a/#", false, true},    {"+/+", "a", false, false},
        {"$x/#", "$x/+", true, true}, {"a/", "a/+", false, true},
        {"$x/a", "#", false, false},  {"a/b/#", "a", false, false},
        {"+", "+", true, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof pair / sizeof *pair; i++) {
        struct str w = str_of(pair[i].wide), f = str_of(pair[i].filter);
        if (filter_covers(w, f) != pair[i].covers || filter_overlaps(w, f) != pair[i].meets ||
            filter_overlaps(f, w) != pair[i].meets)
            fail_msg("%s and %s", pair[i].wide, pair[i].filter);
    }
}

enum { DEPTH = 3, LONGEST = 2 * DEPTH };

/* Number `n` of all texts with 1 to DEPTH levels out of `kinds`; 0: there is none. */
static size_t
text_of(uint32_t n, const char *kinds, char text[LONGEST])
{
    size_t   at     = 0;
    uint32_t levels = 1, base = (uint32_t)strlen(kinds), all = base;
    for (; n >= all; all *= base, levels++)
        n -= all;
    if (levels > DEPTH)
        return 0;
    for (; levels > 0; levels--, n /= base) {
        text[at++] = kinds[n % base];
        text[at++] = '/';
    }
    return at - 1;
}

/* Broken when a right reaches further than the filter that it was given for. */
static void
they_agree_with_what_is_matched(void **state)
{
    char a[LONGEST], b[LONGEST], t[LONGEST];
    (void)state;
    for (uint32_t i = 0; (a[0] = 0, text_of(i, "ab$+#", a)) > 0; i++)
        for (uint32_t k = 0; text_of(k, "ab$+#", b) > 0; k++) {
            struct str x      = {(uint8_t *)a, text_of(i, "ab$+#", a)};
            struct str y      = {(uint8_t *)b, text_of(k, "ab$+#", b)};
            bool       covers = true, meets = false;
            if (filter_problem(x) || filter_problem(y))
                continue;
            /* 'c' stands for each name that neither of them has. */
            for (uint32_t n = 0; text_of(n, "abc$", t) > 0; n++) {
                struct str topic = {(uint8_t *)t, text_of(n, "abc$", t)};
                bool       by_y  = filter_match(y, topic);
                meets |= by_y && filter_match(x, topic);
                covers &= !by_y || filter_match(x, topic);
            }
            if (meets != filter_overlaps(x, y))
                fail_msg("meets: %.*s, %.*s", STR_ARG(x), STR_ARG(y));
            if (filter_covers(x, y) && !covers)
                fail_msg("covers: %.*s, %.*s", STR_ARG(x), STR_ARG(y));
            /* Short topics do not show what a '#' behind DEPTH levels matches. */
            if (covers && y.p[y.n - 1] != '#' && !filter_covers(x, y))
                fail_msg("does not cover: %.*s, %.*s", STR_ARG(x), STR_ARG(y));
        }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_they_say_of_known_pairs),
        cmocka_unit_test(they_agree_with_what_is_matched),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
