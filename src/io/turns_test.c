#include "io/turns.h"

#include <poll.h>

#include "tests/unit.h"

#include "tests/spend.h"

static uint64_t
longer_than(const struct turn_times *t, uint32_t us)
{
    uint64_t count = t->length.count[DURATIONS_STEPS];
    for (int i = 0; i < DURATIONS_STEPS; i++)
        count += durations_step_us[i] > us ? t->length.count[i] : 0;
    return count;
}

static void
turns_are_counted_by_what_they_took(void **state)
{
    /* Broken if a long turn hides among short ones, or waiting counts. */
    (void)state;
    struct turn_times t = {0};
    turns_begin(&t);
    poll(NULL, 0, 30); /* before anything happens */
    turns_wake(&t);
    turns_next(&t);
    turns_wake(&t);
    poll(NULL, 0, 30); /* others have the processor */
    turns_next(&t);
    assert_int_equal(longer_than(&t, 5000), 0);
    turns_wake(&t);
    spend_us(6000);
    turns_next(&t);
    assert_int_equal(longer_than(&t, 5000), 1);
    assert_in_range(t.longest_us, 6000, 30000);
    assert_in_range(t.length.total_us, t.longest_us, t.longest_us + 5000);
}

static void
a_turn_is_long_by_what_it_took(void **state)
{
    /* Broken if a busy machine makes each turn do so little that answers take seconds. */
    (void)state;
    struct turn_times t = {0};
    turns_begin(&t);
    turns_wake(&t);
    poll(NULL, 0, 30); /* others have the processor */
    assert_false(turns_is_long(&t));
    spend_us(TURN_LONG_US + 100);
    assert_true(turns_is_long(&t));
    turns_next(&t);
    assert_false(turns_is_long(&t));
}

static void
a_share_is_over_when_it_is_used_up(void **state)
{
    /* Broken if one kind of work may take all of a turn, or none of it. */
    (void)state;
    struct turn_budget s;
    /* At first, real time counts as spent, and a busy machine may pause us for that long. */
    for (int attempt = 0;; attempt++) {
        s = (struct turn_budget){.limit_us = 50000};
        assert_false(budget_is_spent(&s, 1)); /* it begins */
        spend_us(1000);
        if (!budget_is_spent(&s, 200))
            break;
        assert_true(attempt < 100);
    }
    poll(NULL, 0, 100); /* others run */
    assert_false(budget_is_spent(&s, 200));
    spend_us(50000);
    assert_false(budget_is_spent(&s, 1)); /* not worth a look at the clock */
    assert_true(budget_is_spent(&s, 200));
    assert_true(budget_is_spent(&s, 0)); /* and stays so */
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(turns_are_counted_by_what_they_took),
        cmocka_unit_test(a_turn_is_long_by_what_it_took),
        cmocka_unit_test(a_share_is_over_when_it_is_used_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
