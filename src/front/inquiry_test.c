/* Broken if a peer's malformed bytes could be carried out, or reach an HTTP answer. */
#include "front/inquiry.h"

#include "tests/unit.h"

static void
reads_only_whole_and_known_questions(void **state)
{
    struct inquiry q = {INQUIRY_END, INQUIRY_ALL, 1000, UINT64_MAX, STR("lamp"), STR("ada")};
    struct buf     bytes;
    (void)state;
    buf_init(&bytes, 0);
    inquiry_put(&bytes, &q);
    for (size_t n = 0; n <= bytes.n; n++) {
        struct str part = str_cut(buf_str(&bytes), 0, n);
        q               = (struct inquiry){0};
        assert_int_equal(inquiry_get(&part, &q), n == bytes.n);
    }
    assert_true(q.from == UINT64_MAX && str_eq(q.text, STR("lamp")) && str_eq(q.admin, STR("ada")));
    assert_false(inquiry_get(&STR("\0\0\1\0\0\0"), &q));
    assert_false(inquiry_get(&STR("\10\0\1\0\0\0"), &q));
    assert_false(inquiry_get(&STR("\1\0\xe9\7\0\0\0"), &q)); /* 1001 rows */
    buf_fini(&bytes);
}

static bool
is_valid_row(const char *object, const char *filters)
{
    const struct inquiry_row row = {300, str_of(object), str_of(filters)};
    struct buf               rows;
    buf_init(&rows, 0);
    assert_true(inquiry_put_row(&rows, &row, INQUIRY_BYTES_MAX));
    assert_false(inquiry_put_row(&rows, &row, 2 * rows.n - 1));
    for (size_t n = 1; n < rows.n; n++)
        assert_false(inquiry_rows_are_valid(str_cut(buf_str(&rows), 0, n)));
    bool is_valid = inquiry_rows_are_valid(buf_str(&rows));
    buf_fini(&rows);
    return is_valid;
}

static void
accepts_only_objects_and_filters(void **state)
{
    static const char *const wrong[] = {
        "", "{}", "[1]", "{\"a\":}", "{\"a\":1} ", "{\"a\":1},{\"b\":2}", "{\"a\":\"\xff\"}"};
    (void)state;
    assert_true(is_valid_row("{\"a\":1}", "a/#\n+\n"));
    assert_false(is_valid_row("{\"a\":1}", "a\n#/b\n"));
    assert_false(is_valid_row("{\"a\":1}", "\n"));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(is_valid_row(wrong[i], ""));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(reads_only_whole_and_known_questions),
        cmocka_unit_test(accepts_only_objects_and_filters),
    };
    return cmocka_run_group_tests_name("inquiry", test, NULL, NULL);
}
