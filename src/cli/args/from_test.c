/* Broken if a value such as `--from '1h30m ago'` is refused, or is read as another moment. */
#include "cli/args/from.h"

#include "tests/unit.h"

#include <string.h>

static void
reads_places(void **state)
{
    static const struct {
        const char *given, *place;
    } row[] = {
        {"earliest", "earliest"},
        {"Latest", "latest"},
        {"now", "latest"},
        {"10m", "600000ms"},
        {"1h30m ago", "5400000ms"},
        {"2 weeks ago", "1209600000ms"},
        {" 30 days ", "2592000000ms"},
        {"AQAAAAAAAAAAAAAAAA", "AQAAAAAAAAAAAAAAAA"},
    };
    struct buf place;
    (void)state;
    buf_init(&place, 0);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        if (!from_parse(&place, row[i].given))
            fail_msg("%s", row[i].given);
        assert_string_equal((const char *)buf_str(&place).p, row[i].place);
    }
    buf_fini(&place);
}

static void
refuses_others(void **state)
{
    static const char *const row[] = {"",         "ago",      " ago",       "10", "yesturday",
                                      "10m agoo", "tomorrow", "latest ago", "-5m"};
    struct buf               place;
    (void)state;
    buf_init(&place, 0);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (from_parse(&place, row[i]))
            fail_msg("%s", row[i]);
    buf_fini(&place);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_places),
        cmocka_unit_test(refuses_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
