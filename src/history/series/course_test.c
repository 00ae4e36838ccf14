/* Courses that are long enough to join their readings.  store/query_figures_test.c has the rest. */
#include "history/series/course.h"

#include "tests/unit.h"

#include <math.h>

/* Broken if a value outlasts a text or its `stale-after` once the course has joined readings. */
static void
joining_keeps_the_gaps(void **state)
{
    enum { HOUR_COUNT = 200, INTERVAL_MS = 10000, STALE_MS = 4000, NUMBERS_AN_HOUR = 300 };
    static const struct reading_rules no_rules;
    const struct span                 range = {0, HOUR_COUNT * HOUR_MS};
    struct courses all = {{.step_ms = HOUR_MS}, range, range.until, .rules = &no_rules};
    struct course *c   = courses_open(&all, STR("t"), 0);
    (void)state;
    c->stale_after_ms = STALE_MS;
    for (int64_t ms = 0; ms < range.until; ms += INTERVAL_MS)
        course_add_reading(&all, c, ms, ms % 60000 == 30000 ? NAN : 2);
    assert_true(c->joined_count > 0);
    assert_true(course_fold(&all, c, HOUR_COUNT));
    assert_int_equal(c->step_count, HOUR_COUNT);
    for (uint32_t i = 0; i < c->step_count; i++) {
        assert_int_equal(c->step[i].covered_ms, NUMBERS_AN_HOUR * STALE_MS);
        assert_true(c->step[i].area == 2.0 * NUMBERS_AN_HOUR * STALE_MS);
    }
    assert_false(c->is_approximate);
    courses_clear(&all);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(joining_keeps_the_gaps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
