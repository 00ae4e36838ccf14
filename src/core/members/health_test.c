#include "core/members/health.h"

#include "tests/unit.h"

/* Each answer is a letter, or '-' for no: able, relieved, and the four checks of readiness. */
static void
expect_answers(struct health_facts f, const char *expected)
{
    f.has_caught_up                  = true;
    const struct health    h         = health_judge(&f);
    const struct readiness r         = {.kind              = h.kind,
                                        .accepts_publishes = h.accepts_publishes,
                                        .disk_hangs        = f.disk_hangs,
                                        .is_relieved       = h.is_relieved,
                                        .is_slow           = h.illness == ILLNESS_SLOW};
    const char             answers[] = {h.is_able ? 'a' : '-',
                            h.is_relieved ? 'r' : '-',
                            readiness_passes(&r, READY_FOR_CLIENTS) ? 'c' : '-',
                            readiness_passes(&r, READY_FOR_PUBLISHES) ? 'p' : '-',
                            readiness_passes(&r, READY_FOR_JOBS) ? 'j' : '-',
                            readiness_passes(&r, READY_FOR_HEARTBEAT) ? 'h' : '-',
                            '\0'};
    assert_string_equal(answers, expected);
}

#define FACTS(...) ((struct health_facts){__VA_ARGS__})
#define HEALTHY_PEER .has_able_peer = true, .has_steady_peer = true

static void
test_a_broker_gives_way_only_to_a_better_one(void **state)
{
    /* Broken if a lone broker turns its clients away, or an ill one keeps work from a healthy one.
     */
    (void)state;
    expect_answers(FACTS(.disk = HEALTH_DISK_WORKS), "a-cpjh");
    expect_answers(FACTS(.disk = HEALTH_DISK_FULL), "--c--h");
    expect_answers(FACTS(.disk = HEALTH_DISK_FULL, HEALTHY_PEER), "-r----");
    expect_answers(FACTS(.disk = HEALTH_DISK_FAILS), "------");
    expect_answers(FACTS(.disk_hangs = true), "--cpj-");
    expect_answers(FACTS(.disk_hangs = true, .has_member_in_doubt = true), "------");
    expect_answers(FACTS(.disk_hangs = true, .disk = HEALTH_DISK_FULL, HEALTHY_PEER), "-r----");
    expect_answers(FACTS(.is_behind_able_peer = true, HEALTHY_PEER), "-r----");
    expect_answers(FACTS(.keeps_stalling = true, .has_able_peer = true), "a-cpjh");
    expect_answers(FACTS(.keeps_stalling = true, HEALTHY_PEER), "-rcp--");
    expect_answers(FACTS(.has_slow_syncs = true, .sync_ms = 9000), "a-cpjh");
    expect_answers(FACTS(.has_slow_syncs = true, .sync_ms = 1000, HEALTHY_PEER), "--cp-h");
    expect_answers(FACTS(.has_slow_syncs = true, .sync_ms = 9000, .is_overdue = true), "a-cpjh");
    expect_answers(FACTS(.has_slow_syncs = true, .sync_ms = 9000, .is_overdue = true, HEALTHY_PEER),
                   "-rcp--");
}

static void
test_similar_disks_do_not_take_turns(void **state)
{
    /* Broken if the office moves back and forth while the ratio of two slow disks wavers. */
    (void)state;
    struct health_facts f = {
        .has_slow_syncs = true, .sync_ms = 3000, .peer_sync_ms = 1000, HEALTHY_PEER};
    expect_answers(f, "a-cpjh");
    f.was_slow = true;
    expect_answers(f, "--cp-h");
    f.peer_sync_ms = 1600;
    expect_answers(f, "a-cpjh");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_broker_gives_way_only_to_a_better_one),
        cmocka_unit_test(test_similar_disks_do_not_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
