#include "cli/print/chart.h"

#include "tests/unit.h"

#include <stdlib.h>
#include <time.h>

static void
assert_chart_has(const struct chart *c, const char *part)
{
    struct buf out;
    buf_init(&out, 0);
    chart_draw(&out, c);
    if (!str_holds(buf_str(&out), str_of(part)))
        fail_msg("this chart lacks '%s':\n%.*s", part, STR_ARG(buf_str(&out)));
    buf_fini(&out);
}

static void
shows_a_spike_among_many_points(void **state)
{
    (void)state;
    /* Broken if points that share a column hide each other's extremes. */
    struct chart_point point[1000] = {0};
    for (int i = 0; i < 1000; i++)
        point[i].time_ms = i * 1000;
    point[30].max        = 9;
    const struct chart c = {point, 1000, 50, false};
    assert_chart_has(&c, "9 | *\n  | *\n");
    assert_chart_has(&c, "0 |***********************************************\n"
                         "  +-----------------------------------------------\n"
                         "   1970-01-01 00:00:00         1970-01-01 00:16:39\n");
}

static void
leaves_an_outage_empty(void **state)
{
    (void)state;
    /* Broken if a time without messages looks like data, or neighbours are not joined. */
    const struct chart_point point[] = {
        {0, 5, 5, 5}, {4, 5, 5, 5}, {8, 5, 5, 5}, {89, 5, 5, 5}, {93, 5, 5, 5}};
    assert_chart_has(&(struct chart){point, 5, 50, false},
                     "5 |*****                                       ***\n");
    assert_chart_has(&(struct chart){point, 5, 50, true}, "5 ┤⠉⠉⠉⠉⠁ ");
}

static void
draws_any_numbers_at_any_width(void **state)
{
    (void)state;
    /* Broken if a single point, or a wrong answer of a broker, leads outside of the canvas. */
    const struct chart_point point[] = {
        {7, 1e308, 0, -1e308}, {-9000, -1e308, 1e308, 1e308}, {3, 0, 0, 0}};
    for (size_t count = 1; count <= 3; count++)
        for (int columns = 0; columns < 400; columns += 57)
            assert_chart_has(&(struct chart){point, count, columns, false},
                             "1970-01-01 00:00:00.007");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shows_a_spike_among_many_points),
        cmocka_unit_test(leaves_an_outage_empty),
        cmocka_unit_test(draws_any_numbers_at_any_width),
    };
    setenv("TZ", "UTC", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
