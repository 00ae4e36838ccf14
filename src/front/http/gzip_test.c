/* Inflating in pieces. */
#include "front/http/gzip.h"

#include "tests/unit.h"

/* The text "abc". */
#define MEMBER "\x1f\x8b\x08\0\0\0\0\0\0\x03\x4b\x4c\x4a\x06\0\xc2\x41\x24\x35\x03\0\0\0"

/* Broken if a body that was cut off passed for a whole one, or if a later member was lost. */
static void
only_whole_members_are_valid(void **state)
{
    (void)state;
    const struct str input = STR(MEMBER MEMBER);
    for (size_t bytes = 1; bytes <= input.n; bytes++) {
        struct gzip *g   = gzip_new(str_cut(input, 0, bytes));
        struct buf   out = {0};
        enum err     e   = ERR_MORE;
        while (e == ERR_MORE)
            e = gzip_read(g, &out, 2);
        assert_int_equal(e, bytes % (input.n / 2) == 0 ? ERR_OK : ERR_PROTO);
        assert_true(bytes < input.n || str_eq(buf_str(&out), STR("abcabc")));
        buf_fini(&out);
        gzip_free(g);
    }
    gzip_free(NULL);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_whole_members_are_valid)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
