#include "cli/print/plain.h"

#include "tests/unit.h"

static void
leaves_nothing_that_controls_a_terminal(void **state)
{
    (void)state;
    /* Broken if a publisher can control the terminal of a subscriber. */
    static const struct {
        const char *text, *line, *lines;
    } row[] = {
        {"caf\u00e9 \u20ac \U0001f600", "caf\u00e9 \u20ac \U0001f600",
         "caf\u00e9 \u20ac \U0001f600"},
        {"a\033[2Jb\007", "a?[2Jb?", "a?[2Jb?"},
        {"a\r\nb\tc\n", "a??b?c?", "a\r\nb\tc\n"},
        {"forged\rline", "forged?line", "forged?line"},
        {"\xc2\x9b"
         "2J\177",
         "?2J?", "?2J?"},
        {"\x9b"
         "2J",
         "?2J", "?2J"},
        {"a\u202eb\u2066c", "a?b?c", "a?b?c"},
        {"cut \xe2\x82", "cut ??", "cut ??"},
    };
    struct buf out;
    buf_init(&out, 0);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        buf_reset(&out);
        plain_add(&out, str_of(row[i].text), PLAIN_LINE);
        assert_true(str_eq(buf_str(&out), str_of(row[i].line)));
        buf_reset(&out);
        plain_add(&out, str_of(row[i].text), PLAIN_TEXT);
        assert_true(str_eq(buf_str(&out), str_of(row[i].lines)));
    }
    buf_fini(&out);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leaves_nothing_that_controls_a_terminal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
