#include "server/embedded/disk_watch.h"

#include "tests/unit.h"

enum { TIMEOUT_MS = 10000 };

/* Runs one tick that waits behind `syncs` syncs.  Returns true if the disk hangs afterwards. */
static bool
run_tick(struct disk_watch *w, int syncs, int seconds_each, uint64_t timeout_ms)
{
    uint64_t progress = w->progress + 1;
    assert_true(disk_watch_on_second(w, progress, timeout_ms));
    bool is_probe = disk_watch_sees_hang(w);
    for (int i = 0; i < syncs; i++, progress++)
        for (int second = 0; second < seconds_each; second++)
            assert_false(disk_watch_on_second(w, progress, timeout_ms));
    disk_watch_on_tick_done(w, is_probe);
    return disk_watch_sees_hang(w);
}

static void
test_only_a_disk_without_progress_hangs(void **state)
{
    /* Broken if a checkpoint on a slow SD card moves all work away, or a dead card does not. */
    (void)state;
    struct disk_watch w = {0};
    assert_false(run_tick(&w, 4, 5, TIMEOUT_MS));
    assert_false(run_tick(&w, 1, 9, TIMEOUT_MS));
    assert_false(run_tick(&w, 1, 100000, 0));
    assert_true(run_tick(&w, 1, 10, TIMEOUT_MS));
}

static void
test_a_disk_recovers_only_with_good_commits(void **state)
{
    /* Broken if a disk whose every sync takes 12 s gets its work back between two of them. */
    (void)state;
    struct disk_watch w = {0};
    for (int i = 0; i < 20; i++)
        assert_true(run_tick(&w, 1, 12, TIMEOUT_MS));
    for (int i = 0; i < 3; i++)
        assert_true(run_tick(&w, 1, 0, TIMEOUT_MS));
    assert_false(run_tick(&w, 1, 0, TIMEOUT_MS));
}

/* Returns the second of a hang in which the broker gives way, or 0 if it does not within a minute.
 */
static int
find_second_of_giving_way(struct disk_watch *w, enum standby standby)
{
    disk_watch_on_second(w, 1, TIMEOUT_MS);
    for (int second = 1; second <= 60; second++) {
        disk_watch_on_second(w, 1, TIMEOUT_MS);
        disk_watch_choose(w, standby, TIMEOUT_MS);
        if (w->gives_way)
            return second;
    }
    return 0;
}

static void
test_a_broker_gives_way_only_to_a_better_one(void **state)
{
    /* Broken if publishes are refused although no member can store them, or wait although one can.
     */
    (void)state;
    struct disk_watch alone = {0}, beside_able = {0}, beside_ahead = {0};
    assert_int_equal(find_second_of_giving_way(&alone, STANDBY_NONE), 0);
    assert_int_equal(find_second_of_giving_way(&beside_able, STANDBY_ABLE), 13);
    assert_int_equal(find_second_of_giving_way(&beside_ahead, STANDBY_AHEAD), 10);

    disk_watch_choose(&beside_ahead, STANDBY_NONE, TIMEOUT_MS);
    assert_false(beside_ahead.gives_way);

    disk_watch_on_tick_done(&alone, false);
    disk_watch_on_second(&alone, 2, TIMEOUT_MS);
    disk_watch_choose(&alone, STANDBY_AHEAD, TIMEOUT_MS);
    assert_true(disk_watch_sees_hang(&alone) && !alone.gives_way);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_disk_without_progress_hangs),
        cmocka_unit_test(test_a_disk_recovers_only_with_good_commits),
        cmocka_unit_test(test_a_broker_gives_way_only_to_a_better_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
