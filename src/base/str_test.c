#include "base/str.h"

#include "tests/unit.h"

#include <string.h>

/* Broken when a comparison reads beyond a slice, or takes a prefix for the whole. */
static void
compares_bytes(void **state)
{
    (void)state;
    assert_true(str_eq(str_of("abc"), STR("abc")));
    assert_false(str_eq(STR("abc"), STR("abd")));
    assert_false(str_eq(STR("abc"), STR("ab")));
    assert_true(str_eq((struct str){NULL, 0}, STR("")));
    assert_true(str_eq(STR("a\0b"), STR("a\0b")));
    assert_false(str_eq(STR("a\0b"), STR("a\0c")));

    assert_true(str_eq_nocase(STR("Content-LENGTH"), STR("content-length")));
    assert_false(str_eq_nocase(STR("[x"), STR("{x"))); /* 32 apart, but no letters */
    assert_false(str_eq_nocase(STR("\xc4"), STR("\xe4")));
    assert_false(str_eq_nocase(STR("a"), STR("ab")));

    assert_true(str_starts(STR("stocks"), STR("stock")));
    assert_true(str_starts(STR("x"), STR("")));
    assert_false(str_starts(STR("stock"), STR("stocks")));
}

/* Broken when an empty one is read, or leads into what was copied next. */
static void
orders_and_copies(void **state)
{
    (void)state;
    uint8_t          room[8], *at = room;
    const struct str none = {0};
    assert_true(str_compare(STR("ab"), STR("b")) < 0);
    assert_true(str_compare(STR("ab"), STR("a")) > 0);
    assert_true(str_compare(STR("a"), STR("\xff")) < 0);
    assert_true(str_compare(none, STR("a")) < 0);
    assert_int_equal(str_compare(none, STR("")), 0);

    struct str copy = str_copy(&at, STR("abc"));
    assert_true(copy.p == room && str_eq(copy, STR("abc")));
    assert_null(str_copy(&at, STR("")).p);
    assert_ptr_equal(at, room + 3);
}

/* Broken when a cut beyond the end reaches into what lies behind. */
static void
finds_cuts_and_trims(void **state)
{
    (void)state;
    assert_int_equal(str_index(STR("a/b/c"), '/'), 1);
    assert_int_equal(str_index(STR("abc"), '/'), 3);
    assert_int_equal(str_index(STR("a\0b"), 'b'), 2);
    assert_int_equal(str_index((struct str){NULL, 0}, 'x'), 0);

    assert_true(str_eq(str_cut(STR("abcdef"), 1, 3), STR("bc")));
    assert_true(str_eq(str_cut(STR("abc"), 1, SIZE_MAX), STR("bc")));
    assert_int_equal(str_cut(STR("abc"), 7, 9).n, 0);
    assert_int_equal(str_cut(STR("abc"), 2, 1).n, 0);

    assert_true(str_eq(str_trim(STR(" \t a b\t ")), STR("a b")));
    assert_int_equal(str_trim(STR(" \t ")).n, 0);
    assert_true(str_eq(str_trim(STR("\na\r")), STR("\na\r")));
}

/* Broken when a length or a port that is not a number, or too large, is believed. */
static void
reads_decimal_numbers_strictly(void **state)
{
    static const struct {
        const char *text;
        bool        want;
        uint64_t    value;
    } row[] = {
        {"0", true, 0},
        {"007", true, 7},
        {"18446744073709551615", true, UINT64_MAX},
        {"18446744073709551616", false, 0},
        {"99999999999999999999", false, 0},
        {"184467440737095516150", false, 0},
        {"", false, 0},
        {"-1", false, 0},
        {"+1", false, 0},
        {" 1", false, 0},
        {"1 ", false, 0},
        {"0x1", false, 0},
        {"1a", false, 0},
        {"\xb2", false, 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        uint64_t value = 0;
        if (str_to_u64(str_of(row[i].text), &value) != row[i].want || value != row[i].value)
            fail_msg("%s", row[i].text);
    }
    uint64_t value;
    assert_false(str_to_u64(STR("1\0"), &value));
}

/* Broken when an option with a comma too many names something empty, or lacks its last item. */
static void
lists_have_no_empty_items(void **state)
{
    (void)state;
    struct str list = STR(",a ,, b/c,\t, d"), item;
    assert_true(str_next_item(&list, &item) && str_eq(item, STR("a")));
    assert_true(str_next_item(&list, &item) && str_eq(item, STR("b/c")));
    assert_true(str_next_item(&list, &item) && str_eq(item, STR("d")));
    assert_false(str_next_item(&list, &item));
}

/* Broken when a time is taken for another, or one that no 64 bits hold for a short one. */
int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(lists_have_no_empty_items),
        cmocka_unit_test(compares_bytes),
        cmocka_unit_test(orders_and_copies),
        cmocka_unit_test(finds_cuts_and_trims),
        cmocka_unit_test(reads_decimal_numbers_strictly),
    };
    return cmocka_run_group_tests_name("str", test, NULL, NULL);
}
