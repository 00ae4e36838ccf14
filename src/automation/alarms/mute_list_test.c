/* Broken if a merge undoes a mute or an unmute, or if brokers go on merging for ever. */
#include "automation/alarms/mute_list.h"

#include "base/prng.h"

#include "tests/unit.h"

enum { PLAUSIBLE_MS = 100000 };

static void
expect_record(const struct buf *record, const char *expected)
{
    if (!str_eq(buf_str(record), str_of(expected)))
        fail_msg("%.*s\ninstead of\n%s", STR_ARG(buf_str(record)), expected);
}

/* With NULL, the winner has to stand as it is. */
static void
expect_merge(const char *winner, const char *loser, const char *expected)
{
    struct buf out = {0};
    assert_int_equal(mute_list_merge(str_of(winner), str_of(loser), PLAUSIBLE_MS, &out),
                     expected != NULL);
    if (expected)
        expect_record(&out, expected);
    buf_fini(&out);
}

static void
apply_change(struct buf *record, int64_t now_ms, int64_t until_ms, struct str filter)
{
    struct buf out = {0};
    mute_list_change(buf_str(record), STR("a"), (struct mute_line){now_ms, until_ms, filter}, &out);
    buf_fini(record);
    *record = out;
}

static void
changes_to_different_topics_both_hold(void **state)
{
    const char *unmuted = "a\n30 0 freezer\n10 30 freezer\n",
               *muted   = "a\n40 900 fridge\n10 800 freezer\n";
    const char *both    = "a\n40 900 fridge\n30 0 freezer\n10 30 freezer\n";
    (void)state;
    expect_merge(unmuted, muted, both);
    expect_merge(muted, unmuted, both);
    expect_merge(both, muted, NULL);
    expect_merge(both, unmuted, NULL);
}

static void
the_later_change_to_a_topic_wins(void **state)
{
    (void)state;
    expect_merge("a\n10 900 t\n", "a\n20 50 t\n", "a\n20 50 t\n");
    expect_merge("a\n10 900 x/t\n", "a\n20 50 x/#\n", "a\n20 50 x/#\n");
    expect_merge("a\n10 900 t\n", "a\n20 0 \n", "a\n20 0 \n10 20 t\n");
    expect_merge("a\n20 0 \n", "a\n30 900 t\n", "a\n30 900 t\n20 0 \n");
}

static void
the_writes_of_release_0_4_0_are_understood(void **state)
{
    (void)state;
    expect_merge("a\n10 30 t\n", "a\n10 800 t\n", NULL);
    expect_merge("a\n20 50 \n", "a\n10 800 t\n", NULL);
    expect_merge("a\n40 900 u\n10 800 t\n", "a\n10 30 t\n", "a\n40 900 u\n10 30 t\n");
    /* A broker whose clock is behind has written the first line. */
    expect_merge("a\n5 900 t\n20 50 \n", "a\n20 50 \n", NULL);
}

static void
the_removal_of_an_alarm_stands(void **state)
{
    (void)state;
    expect_merge("", "a\n10 800 t\n", NULL);
    expect_merge("a\n10 800 t\n", "", NULL);
}

static void
a_clock_that_was_ahead_does_not_outrank_a_later_change(void **state)
{
    struct buf record = {0};
    (void)state;
    apply_change(&record, 500, 9000, STR("t"));
    apply_change(&record, 100, 200, STR("t"));
    expect_record(&record, "a\n500 100 t\n100 200 t\n");
    expect_merge("a\n500 100 t\n100 200 t\n", "a\n500 9000 t\n", NULL);
    expect_merge("a\n500 100 t\n100 200 t\n", "a\n300 9000 t\n", NULL);
    expect_merge("a\n100 200 t\n", "a\n999999 9999999 t\n", "a\n999999 9999999 t\n100 200 t\n");
    buf_fini(&record);
}

static void
a_full_record_loses_the_lines_that_have_ended_first(void **state)
{
    struct buf record = {0}, before = {0}, filter = {0}, merged = {0};
    apply_change(&record, 1, 9000, STR("lasting"));
    (void)state;
    for (int64_t ms = 2; ms < MUTE_LINES_MAX + 20; ms++) {
        buf_reset(&before);
        buf_reset(&filter);
        buf_sayf(&filter, "t/%d", (int)ms);
        assert_int_equal(buf_add(&before, buf_str(&record)), ERR_OK);
        apply_change(&record, ms, ms % 2 ? 0 : ms + 1, buf_str(&filter));
    }
    uint32_t         count = 0;
    struct mute_line line;
    for (struct str rest = buf_str(&record); mute_list_next(&rest, &line);)
        count++;
    assert_int_equal(count, MUTE_LINES_MAX);
    assert_true(str_holds(buf_str(&record), STR("\n1 9000 lasting\n")));
    assert_false(mute_list_merge(buf_str(&record), buf_str(&before), PLAUSIBLE_MS, &merged));
    buf_fini(&record);
    buf_fini(&before);
    buf_fini(&filter);
}

/* Returns true if `loser` has added something, so that its broker would publish the result. */
static bool
receive_winner(struct buf *loser, const struct buf *winner)
{
    struct buf out     = {0};
    bool       differs = mute_list_merge(buf_str(winner), buf_str(loser), PLAUSIBLE_MS, &out);
    if (!differs)
        assert_int_equal(buf_add(&out, buf_str(winner)), ERR_OK);
    buf_fini(loser);
    *loser = out;
    return differs;
}

static bool
is_muted(const struct buf *record, const char *topic, int64_t now_ms)
{
    struct mute_line line;
    for (struct str rest = buf_str(record); mute_list_next(&rest, &line);)
        if (line.until_ms > now_ms && mute_list_covers(line.filter, str_of(topic)))
            return true;
    return false;
}

static void
three_brokers_end_as_one_broker_with_all_changes_would(void **state)
{
    static const char *const filters[] = {"", "x/#", "x/1", "x/2", "y"};
    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct buf  record[3] = {0}, alone = {0};
        struct prng random = {seed};
        for (int64_t ms = 1; ms <= 12; ms++) {
            struct buf *at    = &record[prng_below(&random, 3)],
                       *peer  = &record[prng_below(&random, 3)];
            struct str filter = str_of(filters[prng_below(&random, 5)]);
            int64_t until_ms  = prng_below(&random, 2) ? 50 + (int64_t)prng_below(&random, 100) : 0;
            apply_change(at, ms, until_ms, filter);
            apply_change(&alone, ms, until_ms, filter);
            if (peer != at && prng_below(&random, 3) == 0)
                receive_winner(peer, at);
        }
        for (uint32_t writes = 0,
                      writer = record[0].n   ? 0
                               : record[1].n ? 1
                                             : 2,
                      next   = 0;
             next < 3; next++)
            if (next != writer && receive_winner(&record[next], &record[writer])) {
                assert_true(++writes <= 4);
                writer = next;
                next   = UINT32_MAX;
            }
        for (uint32_t i = 0; i < 3; i++) {
            for (uint32_t topic = 2; topic < 5; topic++)
                assert_int_equal(is_muted(&record[i], filters[topic], 100),
                                 is_muted(&alone, filters[topic], 100));
            buf_fini(&record[i]);
        }
        buf_fini(&alone);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_to_different_topics_both_hold),
        cmocka_unit_test(the_later_change_to_a_topic_wins),
        cmocka_unit_test(the_writes_of_release_0_4_0_are_understood),
        cmocka_unit_test(the_removal_of_an_alarm_stands),
        cmocka_unit_test(a_clock_that_was_ahead_does_not_outrank_a_later_change),
        cmocka_unit_test(a_full_record_loses_the_lines_that_have_ended_first),
        cmocka_unit_test(three_brokers_end_as_one_broker_with_all_changes_would),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
