#include "base/durations.h"

#include "tests/unit.h"

/* Broken when a duration is counted in the wrong bucket or in none, which would mislead an alarm
 * about slow publishes. */
static void
each_is_counted_in_the_first_step_that_it_fits(void **state)
{
    struct durations h = {.total_us = 0};
    (void)state;
    durations_add(&h, 0, 1);
    durations_add(&h, durations_step_us[0], 1);
    durations_add(&h, durations_step_us[0] + 1, 3);
    durations_add(&h, 1ull << 40, 1);
    assert_int_equal(h.count[0], 2);
    assert_int_equal(h.count[1], 3);
    assert_int_equal(h.count[DURATIONS_STEPS], 1);
    assert_int_equal(h.total_us, (1ull << 40) + 4 * durations_step_us[0] + 3);
    for (int i = 1; i < DURATIONS_STEPS; i++)
        assert_true(durations_step_us[i] > durations_step_us[i - 1]);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_is_counted_in_the_first_step_that_it_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
