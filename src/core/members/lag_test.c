#include "core/members/lag.h"

#include "tests/core_kit.h"

enum { PEER = 1, SELF_BIT = 1, PEER_BIT = 1 << PEER };

struct lag_fixture {
    struct lag     lag;
    struct journal journal;
    struct stream *stream;
    struct mono    now;
    struct list    lacking;
};

static void
open_fixture(struct lag_fixture *f)
{
    *f = (struct lag_fixture){0};
    journal_init(&f->journal, NULL, 1 << 20);
    f->stream = journal_stream(&f->journal, 7);
}

static void
open_lacking_fixture(struct lag_fixture *f)
{
    open_fixture(f);
    list_init(&f->lacking);
    list_push_back(&f->lacking, &f->stream->lacking);
}

static void
close_fixture(struct lag_fixture *f)
{
    lag_fini(&f->lag);
    journal_fini(&f->journal);
}

/* Returns the members that are behind afterwards. */
static uint32_t
pass_seconds(struct lag_fixture *f, int seconds, uint64_t own_rate, uint64_t peer_rate)
{
    for (int i = 0; i < seconds; i++) {
        f->stream->held = f->stream->visible = f->stream->durable += own_rate;
        f->stream->known[PEER] += peer_rate;
        f->now = mono_after(f->now, 1000);
        lag_review(&f->lag, &f->journal, PEER_BIT, PEER_BIT, f->now);
    }
    return f->lag.behind;
}

static void
test_time_counts_instead_of_messages(void **state)
{
    /* Broken if a busy peer counts as ill, or one that lacks a single message for ever does not. */
    (void)state;
    struct lag_fixture f;
    open_fixture(&f);
    assert_int_equal(pass_seconds(&f, 3, 100000, 0), 0);
    assert_int_equal(pass_seconds(&f, 600, 100000, 100000), 0);
    assert_int_equal(pass_seconds(&f, 1, 1, 300000), 0);
    assert_int_equal(pass_seconds(&f, 14, 0, 0), 0);
    assert_int_equal(pass_seconds(&f, 1, 0, 0), PEER_BIT);
    close_fixture(&f);
}

static void
test_a_member_is_behind_until_it_keeps_up(void **state)
{
    /* Broken if a broker on a narrow link takes its office back at the end of each round. */
    (void)state;
    struct lag_fixture f;
    open_lacking_fixture(&f);
    assert_int_equal(pass_seconds(&f, 20, 0, 10), SELF_BIT);
    for (int i = 0; i < 100; i++)
        assert_int_equal(pass_seconds(&f, 1, 10, 10), SELF_BIT);
    assert_int_equal(f.lag.ahead, PEER_BIT);
    assert_int_equal(pass_seconds(&f, 2, 100, 0) & PEER_BIT, 0);
    assert_int_equal(pass_seconds(&f, 1, 0, 0), 0);
    assert_int_equal(f.lag.ahead, 0);
    close_fixture(&f);
}

static void
test_losing_the_link_is_no_cure(void **state)
{
    /* Broken if a broker takes the duties back each time that its narrow link closes. */
    (void)state;
    struct lag_fixture f;
    open_lacking_fixture(&f);
    assert_int_equal(pass_seconds(&f, 20, 0, 10), SELF_BIT);
    lag_review(&f.lag, &f.journal, 0, PEER_BIT, f.now);
    assert_int_equal(f.lag.behind, SELF_BIT);
    lag_review(&f.lag, &f.journal, 0, 0, f.now);
    assert_int_equal(f.lag.behind, 0);
    assert_int_equal(pass_seconds(&f, 1, 0, 0), SELF_BIT);
    assert_int_equal(f.lag.ahead, PEER_BIT);
    assert_int_equal(pass_seconds(&f, 1, 200, 0), SELF_BIT);
    assert_int_equal(pass_seconds(&f, 2, 0, 0), 0);
    close_fixture(&f);
}

/* The peer is unreachable for a while, and then announces messages that never arrive.  Returns the
 * seconds from then until this broker is behind. */
static int
count_seconds_after_silence(int silent_s)
{
    struct lag_fixture f;
    int                seconds = 1;
    open_lacking_fixture(&f);
    pass_seconds(&f, 1, 0, 0);
    lag_await_heads(&f.lag, PEER, f.now);
    for (int i = 0; i < silent_s; i++) {
        f.now = mono_after(f.now, 1000);
        lag_review(&f.lag, &f.journal, 0, 0, f.now);
    }
    lag_on_heads(&f.lag, PEER, f.now);
    while (pass_seconds(&f, 1, 0, 10) == 0)
        seconds++;
    close_fixture(&f);
    return seconds;
}

static void
test_a_short_silence_counts_as_lag_but_a_partition_does_not(void **state)
{
    /* Broken if a line that clogs until its peer seems gone delays the takeover beyond 30 s. */
    (void)state;
    assert_int_equal(count_seconds_after_silence(17), 6);
    assert_int_equal(count_seconds_after_silence(60), 16);
}

static void
test_removed_and_retired_messages_are_not_lacked(void **state)
{
    /* Broken if a peer with a shorter retention is reported as ill for ever. */
    (void)state;
    struct lag_fixture f;
    open_fixture(&f);
    f.stream->durable = f.stream->over_at = 50;
    assert_int_equal(pass_seconds(&f, 60, 0, 0), 0);
    assert_int_equal(pass_seconds(&f, 20, 1, 0), PEER_BIT);
    f.stream->floor = 70;
    assert_int_equal(pass_seconds(&f, 2, 0, 0), 0);
    close_fixture(&f);
}

static void
test_an_own_stall_blames_nobody(void **state)
{
    /* Broken if a machine that wakes up reports a peer whose answer it has not read yet. */
    (void)state;
    struct lag_fixture f;
    open_fixture(&f);
    assert_int_equal(pass_seconds(&f, 1, 1, 0), 0);
    f.now = mono_after(f.now, 3600000);
    assert_int_equal(pass_seconds(&f, 1, 0, 0), 0);
    close_fixture(&f);
}

static void
test_a_backlog_behind_a_slow_round_is_noticed_in_time(void **state)
{
    /* Broken if the takeover from a broker that is behind can take longer than the promised 30 s.
     */
    (void)state;
    struct lag_fixture f;
    open_fixture(&f);
    assert_int_equal(pass_seconds(&f, 1, 14, 0), 0);
    assert_int_equal(pass_seconds(&f, 1, 100000, 1), 0);
    assert_int_equal(pass_seconds(&f, 19, 0, 1), PEER_BIT);
    close_fixture(&f);
}

static void
test_messages_that_wait_for_the_own_disk_are_not_lacked(void **state)
{
    /* Broken if a checkpoint on a slow disk costs a coordinator its office. */
    (void)state;
    struct lag_fixture f;
    open_fixture(&f);
    f.stream->held = f.stream->known[PEER] = 1;
    for (f.now.ms = 0; f.now.ms <= LAG_BEHIND_MS; f.now.ms += 1000)
        lag_review(&f.lag, &f.journal, PEER_BIT, PEER_BIT, f.now);
    assert_int_equal(f.lag.behind, 0);
    close_fixture(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_time_counts_instead_of_messages),
        cmocka_unit_test(test_a_member_is_behind_until_it_keeps_up),
        cmocka_unit_test(test_losing_the_link_is_no_cure),
        cmocka_unit_test(test_a_short_silence_counts_as_lag_but_a_partition_does_not),
        cmocka_unit_test(test_removed_and_retired_messages_are_not_lacked),
        cmocka_unit_test(test_an_own_stall_blames_nobody),
        cmocka_unit_test(test_a_backlog_behind_a_slow_round_is_noticed_in_time),
        cmocka_unit_test(test_messages_that_wait_for_the_own_disk_are_not_lacked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
