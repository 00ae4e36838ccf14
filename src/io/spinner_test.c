/* Counts how often a spinner spins when events come early, late, or both in turn. */
#include "io/spinner.h"

#include "tests/unit.h"

enum { WAITS = 25600, LIMIT_US = 10 };

struct event {
    bool is_early, was_polled;
};

static bool
poll_event(void *ctx)
{
    struct event *e = ctx;
    e->was_polled   = true;
    return e->is_early;
}

/* Every `late_period`th event comes too late for a spin.  Returns the number of spins. */
static uint32_t
count_spins(struct spinner *s, uint32_t late_period)
{
    uint32_t spins = 0;
    for (uint32_t i = 1; i <= WAITS; i++) {
        struct event e        = {.is_early = i % late_period != 0};
        uint32_t     spent_us = spinner_wait(s, LIMIT_US, poll_event, &e);
        assert_int_equal(spent_us, e.was_polled && !e.is_early ? LIMIT_US : 0);
        spins += e.was_polled;
    }
    return spins;
}

static void
late_events_end_the_spinning(void **state)
{
    /* Broken if a broker with little traffic burns processor time after each message. */
    (void)state;
    assert_in_range(count_spins(&(struct spinner){0}, 1), 1, WAITS / 200);
}

static void
short_bursts_end_the_spinning(void **state)
{
    /* Broken if the quick acknowledgements of rare messages keep the broker spinning. */
    (void)state;
    assert_in_range(count_spins(&(struct spinner){0}, 4), 1, WAITS / 50);
}

static void
early_events_start_the_spinning_again(void **state)
{
    /* Broken if a quiet time, or a rare slow answer, slows a busy client down for good. */
    (void)state;
    struct spinner s = {0};
    count_spins(&s, 1);
    assert_in_range(count_spins(&s, 100), WAITS * 95 / 100, WAITS);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_events_end_the_spinning),
        cmocka_unit_test(short_bursts_end_the_spinning),
        cmocka_unit_test(early_events_start_the_spinning_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
