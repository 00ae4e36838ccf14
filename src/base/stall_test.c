#include "base/stall.h"

#include "tests/unit.h"

static struct mono
at(uint64_t ms)
{
    return mono_after((struct mono){1000}, ms);
}

/* Broken if a process that has merely slept until its timer counted as stalled. */
static void
a_long_sleep_is_no_stall(void **state)
{
    (void)state;
    struct stall_watch w = {.ran_at = at(0), .due = at(5000)};
    assert_true(stall_is_possible(&w, at(5000)));
    assert_false(stall_is_recent(&w, at(5000 + STALL_MS)));
    assert_int_equal(stall_notice(&w, at(5000 + STALL_MS)), 0);
    assert_false(stall_is_possible(&w, at(5000 + STALL_MS)));
}

/* Broken if a module could act between the end of a stall and the engine's next turn, or before the
 * peers have answered. */
static void
a_stall_is_recent_from_its_end_until_the_recovery(void **state)
{
    (void)state;
    struct stall_watch w = {.ran_at = at(0), .due = at(100)};
    assert_true(stall_is_recent(&w, at(2100)));
    assert_int_equal(stall_notice(&w, at(2100)), 2000);
    assert_int_equal(stall_notice(&w, at(2100)), 0);
    w.due = at(2100 + STALL_RECOVERY_MS);
    assert_true(stall_is_recent(&w, at(2099 + STALL_RECOVERY_MS)));
    assert_false(stall_is_recent(&w, at(2100 + STALL_RECOVERY_MS)));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_sleep_is_no_stall),
        cmocka_unit_test(a_stall_is_recent_from_its_end_until_the_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
