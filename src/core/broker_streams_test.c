/* A broker that needs a new stream when many are in use. */
#include "core/broker_part.h"

#include "core/log/stream_quota.h"
#include "tests/broker_kit.h"

/* Adds streams whose last messages came `age_ms` ago. */
static void
add_streams(struct desk *d, uint32_t count, struct str origin, int64_t age_ms)
{
    struct journal *j = &d->b->journal;
    for (; count > 0; count--) {
        struct stream *s = journal_mint(j, j->streams.used + 1, origin);
        s->live          = false;
        s->came.ms       = j->passed.ms - age_ms;
    }
}

/* Lets `ms` pass, and expects a problem with these words, or none. */
static void
expect_problem(struct desk *d, uint64_t ms, const char *words)
{
    d->now = mono_after(d->now, ms);
    turn(d);
    struct readiness r = broker_readiness(d->b, d->now);
    assert_int_equal(r.kind, words ? READINESS_STREAMS : READINESS_READY);
    assert_true(words ? r.stream_problem && strstr(r.stream_problem, words) : !r.stream_problem);
}

/* Broken if a crash loop can use up the streams, or if the broker does not recover after it. */
static void
a_crash_loop_is_slowed_down(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    settle(&d);
    add_streams(&d, QUOTA_STREAMS, STR("other:1"), 0);
    expect_problem(&d, 1000, NULL);
    add_streams(&d, QUOTA_STREAMS, d.b->origin, QUOTA_RECENT_MS);
    add_streams(&d, 1, d.b->origin, 0);
    expect_problem(&d, 1000, NULL);
    add_streams(&d, 1, d.b->origin, 0);
    expect_problem(&d, 1000, "two in 30 minutes");
    assert_int_equal(publish(&d, "x"), ERR_FULL);
    struct fact qos0 = {.kind = FACT_PUBLISH, .publish = {.topic = STR("t"), .is_deferred = true}};
    assert_int_equal(step(&d, &qos0), ERR_OK);
    turn(&d);
    assert_int_equal(d.b->own.stream, 0);
    expect_problem(&d, QUOTA_RECENT_MS, NULL);
    forget_seen(&d);
    assert_int_equal(publish(&d, "x"), ERR_OK);
    turn(&d);
    store_answers_all(&d, ERR_OK);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->err, ERR_OK);
    close_desk(&d);
}

/* Broken if one member can take the last streams of its cluster, or the limit has no name. */
static void
the_last_streams_are_for_the_others(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    settle(&d);
    add_streams(&d, STREAMS_MAX - QUOTA_RESERVE - 1, d.b->origin, QUOTA_RECENT_MS);
    assert_null(stream_quota_problem(&d.b->journal, d.b->origin, true));
    add_streams(&d, 1, d.b->origin, QUOTA_RECENT_MS);
    expect_problem(&d, 1000, NULL);
    link_up(&d, 1, 3002, 77);
    expect_problem(&d, 1000, "kept for other brokers");
    assert_null(stream_quota_problem(&d.b->journal, STR("other:1"), true));
    add_streams(&d, QUOTA_RESERVE, STR("other:1"), 0);
    expect_problem(&d, 1000, "limit of 6144 streams");
    close_desk(&d);
}

/* Broken if the end of the stamps is blamed on the streams, or leaves a publish without an answer.
 */
static void
stamps_are_another_limit(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    settle(&d);
    forget_seen(&d);
    d.b->clock.now = STAMP_MAX;
    assert_int_equal(publish(&d, "x"), ERR_OK);
    expect_problem(&d, 0, NULL);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->err, ERR_FULL);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_loop_is_slowed_down),
        cmocka_unit_test(the_last_streams_are_for_the_others),
        cmocka_unit_test(stamps_are_another_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
