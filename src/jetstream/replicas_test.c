#include "jetstream/replicas.h"

#include "tests/unit.h"

/* Broken if a replica that merely lags is reported, or if other contents are not. */
static void
a_number_with_other_contents_is_a_difference(void **state)
{
    struct replica_check check = {.replica = {66, 0xa}, .leader = {66, 0xa}};
    (void)state;
    assert_false(replicas_judge_sample(&check, 68));
    check.leader.hash = 0xb;
    assert_true(replicas_judge_sample(&check, 68));
    check.leader = (struct replica_sample){0}; /* retention has just removed it at the leader */
    assert_false(replicas_judge_sample(&check, 68));
}

/* Broken if a leader that has lost its last message goes unnoticed, or if a new leader that stores
 * it a moment later is reported. */
static void
a_message_beyond_the_leaders_end_counts_in_the_second_series(void **state)
{
    struct replica_check check = {.replica = {69, 0xa}};
    (void)state;
    assert_false(replicas_judge_sample(&check, 68));
    assert_false(replicas_judge_sample(&check, 68));
    check.earlier_surplus_seq = check.surplus_seq;
    assert_true(replicas_judge_sample(&check, 68));
    check.replica.seq = 70;
    assert_false(replicas_judge_sample(&check, 69));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_number_with_other_contents_is_a_difference),
        cmocka_unit_test(a_message_beyond_the_leaders_end_counts_in_the_second_series),
    };
    return cmocka_run_group_tests_name("replicas", test, NULL, NULL);
}
