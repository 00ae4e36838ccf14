#include "base/text.h"

#include "tests/unit.h"

#include <string.h>

/* Broken when a file that Windows or a spreadsheet saved is read differently from how it looks. */
static void
a_mark_and_wide_text_are_known(void **state)
{
    (void)state;
    static const struct {
        struct str text;
        bool       wide;
    } row[] = {
        {STR("\xff\xfeh\0o\0"), true},
        {STR("\xfe\xff\0h\0o"), true},
        {STR("h\0o\0"), true},
        {STR("\0h\0o"), true},
        {STR("\0\0\xfe\xff"), true},
        {STR("\xff\xfe\0\0"), true},
        {STR("ho"), false},
        {STR("\0\0\0"), false},
        {STR(""), false},
        {STR("h"), false},
        {STR("\xff\0"), false},
        {STR("\xc3\xa4"), false},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct str  text = row[i].text;
        const char *why  = text_skip_bom(&text);
        assert_int_equal(row[i].wide, why && strstr(why, "UTF-16"));
        assert_true(str_eq(text, row[i].text));
    }
    struct str marked = STR(TEXT_BOM TEXT_BOM "a"), cut = STR("\xef\xbb");
    assert_null(text_skip_bom(&marked));
    assert_true(str_eq(marked, STR(TEXT_BOM "a"))); /* one belongs to the file */
    assert_null(text_skip_bom(&cut));
    assert_int_equal(cut.n, 2);
}

/* Broken when a line is split, is joined with the next, or keeps its line ending. */
static void
lines_end_as_they_do_anywhere(void **state)
{
    (void)state;
    static const char *const text[] = {"a\n\nb\n", "a\r\n\r\nb\r\n", "a\r\rb\r", "a\r\n\rb",
                                       "a\n\r\nb"};
    for (size_t i = 0; i < sizeof text / sizeof *text; i++) {
        struct str rest = str_of(text[i]), line;
        assert_true(text_next_line(&rest, &line) && str_eq(line, STR("a")));
        assert_true(text_next_line(&rest, &line) && line.n == 0);
        assert_true(text_next_line(&rest, &line) && str_eq(line, STR("b")));
        assert_false(text_next_line(&rest, &line));
    }
}

/* Broken when quotes become part of a name, or are removed from a value that needs them. */
static void
values_lose_what_is_around_them(void **state)
{
    (void)state;
    static const char *const row[][2] = {
        {"a b", "a b"},
        {" \ta b\r\n", "a b"},
        {"\"a b\"", "a b"},
        {" 'a b' ", "a b"},
        {"\"\"", ""},
        {"\" a \"", " a "},
        {"\u201ca\u201d", "a"},
        {"\u201ea\u201c", "a"},
        {"\u2018a\u2019", "a"},
        {"\u00a0a\u00a0", "a"},
        {"", ""},
        {" ", ""},
        {"\"", "\""},
        {"\"a", "\"a"},
        {"a\"", "a\""},
        {"'a\"", "'a\""},
        {"\"a\",\"b\"", "\"a\",\"b\""},
        {"text/plain; charset=\"utf-8\"", "text/plain; charset=\"utf-8\""},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (!str_eq(text_clean_value(str_of(row[i][0])), str_of(row[i][1])))
            fail_msg("%s", row[i][0]);
}

/* Broken when a duration is misread, or overflows 64 bits and becomes a short one. */
static void
times_have_units(void **state)
{
    static const struct {
        const char *text;
        uint64_t    ms;
    } row[]                         = {{"0s", 0},
                                       {"500ms", 500},
                                       {"5s", 5000},
                                       {"1m", 60000},
                                       {"2h", 7200000},
                                       {"30d", UINT64_C(2592000000)},
                                       {"213503982334d", UINT64_C(213503982334) * 86400000},
                                       {"5 s", 5000},
                                       {"1.5s", 1500},
                                       {"0.25h", 900000},
                                       {"1h30m", 5400000},
                                       {"1d 2h 3m 4s 5ms", 93784005},
                                       {"1 hour 30 minutes", 5400000},
                                       {"30 days", UINT64_C(2592000000)},
                                       {"30 Days", UINT64_C(2592000000)},
                                       {"10min", 600000},
                                       {"2w", 1209600000},
                                       {"24mo", UINT64_C(63072000000)},
                                       {"1y 6 months", UINT64_C(47304000000)},
                                       {"1.5 years", UINT64_C(47304000000)},
                                       {"10y", UINT64_C(315360000000)}};
    static const char *const none[] = {"",
                                       "5",
                                       "ms",
                                       "5S",
                                       "5M", /* months? */
                                       "-1s",
                                       "1,5s",
                                       "1.s",
                                       ".5s",
                                       "0.5ms",
                                       "5sm",
                                       "5s ",
                                       "s5",
                                       "30m1h",
                                       "1h1h",
                                       "1h30",
                                       "5 parsecs",
                                       "213503982335d",
                                       "213503982334d 1d",
                                       "99999999999999999999ms"};
    (void)state;
    uint64_t ms;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (!text_to_ms(str_of(row[i].text), &ms) || ms != row[i].ms)
            fail_msg("%s", row[i].text);
    for (size_t i = 0; i < sizeof none / sizeof *none; i++)
        if (text_to_ms(str_of(none[i]), &ms))
            fail_msg("taken: %s", none[i]);
}

/* Broken when a size is wrong by a factor of a thousand, or half a byte is accepted. */
static void
sizes_have_units(void **state)
{
    static const struct {
        const char *text;
        uint64_t    bytes;
    } row[]                         = {{"0", 0},
                                       {"100", 100},
                                       {"100B", 100},
                                       {"64K", 65536},
                                       {"64m", 64 << 20},
                                       {"64MB", 64 << 20},
                                       {"64 MiB", 64 << 20},
                                       {"1.5G", UINT64_C(3) << 29},
                                       {"2T", UINT64_C(2) << 40},
                                       {"18446744073709551615", UINT64_MAX}};
    static const char *const none[] = {"",     "M",    "12Q",       "1,5G", "-1K",
                                       "1.1K", "1K5B", "16777216T", "64M ", "1e3"};
    (void)state;
    uint64_t bytes;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (!text_to_bytes(str_of(row[i].text), &bytes) || bytes != row[i].bytes)
            fail_msg("%s", row[i].text);
    for (size_t i = 0; i < sizeof none / sizeof *none; i++)
        if (text_to_bytes(str_of(none[i]), &bytes))
            fail_msg("taken: %s", none[i]);
}

/* Broken when a user who forgets the quotes around "30 days" gets an unrelated error message. */
static void
units_may_stand_alone(void **state)
{
    (void)state;
    assert_true(text_is_unit(STR("30"), STR("days")) && text_is_unit(STR("1.5"), STR("GB")));
    assert_false(text_is_unit(STR("30"), STR("stocks")) || text_is_unit(STR("a"), STR("days")));
    assert_false(text_is_unit(STR("30"), STR("5")) || text_is_unit(STR(""), STR("")));
    assert_false(text_is_unit(STR("30"), STR("ddddddddddddddddddddddddddddddddddddddddddddddd")));
}

/* Broken when a spelling of yes or no that YAML files use is refused. */
static void
flags_have_words(void **state)
{
    (void)state;
    static const char *const yes[] = {"yes", "Yes", "TRUE", "on", "1"};
    static const char *const no[]  = {"no", "No", "false", "OFF", "0"};
    bool                     flag;
    for (size_t i = 0; i < sizeof yes / sizeof *yes; i++) {
        assert_true(text_to_flag(str_of(yes[i]), &flag) && flag);
        assert_true(text_to_flag(str_of(no[i]), &flag) && !flag);
    }
    assert_false(text_to_flag(STR(""), &flag) || text_to_flag(STR("y"), &flag) ||
                 text_to_flag(STR("yes true"), &flag));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(times_have_units),
        cmocka_unit_test(sizes_have_units),
        cmocka_unit_test(flags_have_words),
        cmocka_unit_test(units_may_stand_alone),
        cmocka_unit_test(a_mark_and_wide_text_are_known),
        cmocka_unit_test(lines_end_as_they_do_anywhere),
        cmocka_unit_test(values_lose_what_is_around_them),
    };
    return cmocka_run_group_tests_name("text", test, NULL, NULL);
}
