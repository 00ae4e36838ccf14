#include "front/http/text_cache.h"

#include "codec/cursor.h"
#include "tests/unit.h"

/* Broken if a receipt got the cursor of an earlier one. */
static void
each_cursor_has_its_own_text(void **state)
{
    (void)state;
    struct mark         marks[] = {{1, 5}, {2, 7}}, later[] = {{1, 5}, {2, 8}};
    const struct vector vectors[] = {
        {0}, {.at = marks, .count = 1}, {.at = marks, .count = 2}, {.at = later, .count = 2}};
    struct cursor_cache cache = {0};
    struct buf          want  = {0};
    for (unsigned i = 0; i < 32; i++) {
        const struct vector *v     = &vectors[i < 16 ? i / 4 : i % 4];
        uint64_t             stamp = i < 16 ? i / 2 % 2 : 1;
        buf_reset(&want);
        assert_int_equal(cursor_encode(&want, 9, stamp, v), ERR_OK);
        assert_true(str_eq(cursor_cache_text(&cache, 9, v, stamp), buf_str(&want)));
    }
    cursor_cache_clear(&cache);
    buf_fini(&want);
}

/* Broken if the date stood still, or did not follow a clock that was set back. */
static void
the_date_follows_the_clock(void **state)
{
    (void)state;
    const int64_t     times_ms[] = {0, 999, 1000, 1999, 999, -1, 1798000000000};
    struct date_cache cache      = {0};
    char              want[HTTP_DATE_BYTES];
    for (size_t i = 0; i < sizeof times_ms / sizeof *times_ms; i++) {
        http_date((struct wall){times_ms[i]}, want);
        assert_true(str_eq(date_cache_text(&cache, (struct wall){times_ms[i]}), str_of(want)));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_cursor_has_its_own_text),
        cmocka_unit_test(the_date_follows_the_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
