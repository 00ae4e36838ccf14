#include "server/embedded/sync_watch.h"

#include "tests/unit.h"

/* Runs syncs of `sync_ms` one after another, or none if that is 0.  Returns the second in which the
 * watch changes its verdict, or 0 if it does not within `seconds`. */
static int
run_syncs(struct sync_watch *w, uint64_t sync_ms, int seconds)
{
    const struct sync_watch was = *w;
    for (int second = 1; second <= seconds; second++) {
        uint64_t ended = sync_ms > 0 ? 1000 * (uint64_t)second / sync_ms : 0;
        sync_watch_on_second(w, was.count + ended, was.total_ms + ended * sync_ms, 0);
        if (w->is_slow != was.is_slow)
            return second;
    }
    return 0;
}

static void
test_slow_syncs_are_noticed_in_time(void **state)
{
    /* Broken if jobs crawl for 30 s or more before the office moves, or if it never returns. */
    (void)state;
    for (uint64_t sync_ms = 1000; sync_ms <= 9000; sync_ms += 500) {
        struct sync_watch w = {0};
        assert_in_range(run_syncs(&w, sync_ms, 60), 8, 18);
        assert_int_equal(run_syncs(&w, sync_ms, 120), 0);
        assert_in_range(w.told_ms, sync_ms * 3 / 4, sync_ms);
        struct sync_watch idle = w;
        assert_in_range(run_syncs(&idle, 0, 60), 20, 48);
        assert_in_range(run_syncs(&w, 5, 60), 5, 12);
    }
}

static void
test_a_pause_or_a_modest_disk_is_not_slow(void **state)
{
    /* Broken if an ordinary SD card moves the office. */
    (void)state;
    struct sync_watch w = {0};
    for (int i = 0; i < 10; i++) {
        assert_int_equal(run_syncs(&w, 60000, 60), 0);
        assert_int_equal(run_syncs(&w, 20, 30), 0);
    }
    assert_int_equal(w.told_ms, 0);
    assert_int_equal(run_syncs(&w, 900, 600), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slow_syncs_are_noticed_in_time),
        cmocka_unit_test(test_a_pause_or_a_modest_disk_is_not_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
