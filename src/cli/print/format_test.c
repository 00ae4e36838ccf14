#include "cli/print/format.h"

#include "tests/unit.h"

#include <string.h>

static const struct hearsay_message m = {
    .id         = "a1-7",
    .topic      = "lamps/\033[2J",
    .time       = "2026-01-02T03:04:05.678Z",
    .body       = "on\n\007",
    .body_bytes = 4,
    .json       = "{}",
    .json_bytes = 2,
};

static void
check(const char *format, bool plain, struct str want)
{
    struct buf out;
    buf_init(&out, 0);
    assert_null(format_find_invalid(format));
    format_add(&out, format, &m, (struct format_context){.plain = plain});
    if (!str_eq(buf_str(&out), want))
        fail_msg("%s: %.*s", format, STR_ARG(buf_str(&out)));
    buf_fini(&out);
}

static void
prints_a_message(void **state)
{
    (void)state;
    /* Broken if the output of `subscribe --format` changes, on which scripts depend. */
    check("%t %p|", false, STR("lamps/\033[2J on\n\007|"));
    check("%t %p|", true, STR("lamps/?[2J on\n?|"));
    check("%m %l %x %X %C %q%r %j", false, STR("a1-7 4 6f6e0a07 6F6E0A07  00 {}"));
    check("%I %U 100%%", false, STR("2026-01-02T03:04:05.678Z 1767323045.678 100%"));
    check("a\\tb\\n\\0\\\\", false, STR("a\tb\n\0\\"));
    check("\\e[1m%l\\e[0m", true, STR("\033[1m4\033[0m")); /* escapes in the format are kept */
}

static void
knows_what_it_does_not_know(void **state)
{
    (void)state;
    /* Broken if an invalid format is accepted: it would garble each message, or be read beyond its
     * end. */
    assert_string_equal(format_find_invalid("%t %y"), "%y");
    assert_string_equal(format_find_invalid("\\x"), "\\x");
    assert_string_equal(format_find_invalid("%t %"), "%");
    assert_string_equal(format_find_invalid("%t \\"), "\\");
    assert_true(format_has_terminator("%p\\n") && format_has_terminator("%p\\0") &&
                format_has_terminator("%p\n"));
    assert_false(format_has_terminator("%p") || format_has_terminator("\\n%p") ||
                 format_has_terminator(""));
    assert_false(format_has_terminator("%p "));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prints_a_message),
        cmocka_unit_test(knows_what_it_does_not_know),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
