#include "tests/unit.h"

#include "story.h"

#include "core/log/journal.h"
#include "core/types/vector.h"
#include "store/memory/store_mem.h"

#include <stdio.h>

static const struct retention minute = {.age_ms = 60000, .retire_ms = 300000};

static struct sim *
cluster(uint32_t brokers, struct retention retention)
{
    struct sim *s = sim_new(&(struct sim_config){
        .seed = 1, .brokers = brokers, .retention = retention, .causal_wait_ms = 10000});
    sim_start_all(s);
    story_settle(s, 20000);
    return s;
}

static void
publish_some(struct sim *s, uint32_t i, const char *topic, char name, uint32_t count)
{
    for (uint32_t k = 1; k <= count; k++) {
        char body[16];
        snprintf(body, sizeof body, "%c%u", name, k);
        sim_publish(s, i, topic, body);
        sim_run(s, 100);
    }
}

static void
empty_disk(struct sim *s, uint32_t i)
{
    sim_replace_disk(s, i, store_mem_new());
    sim_tell(s, "the disk of %c is empty", 'A' + (int)i);
}

/* Expired history would vanish in silence for whoever had not read it. */
static void
an_old_cursor_is_told_what_is_gone(void **state)
{
    (void)state;
    struct sim *s   = cluster(3, minute);
    uint32_t    sub = sim_subscribe(s, 0, "#", FROM_LATEST);
    publish_some(s, 0, "t", 'a', 2);
    sim_leave(s, sub);
    publish_some(s, 0, "t", 'b', 3);
    publish_some(s, 1, "u", 'c', 2);
    sim_run(s, 90000);
    publish_some(s, 2, "t", 'd', 2);
    sim_move(s, sub, 2);
    sim_run(s, 1000);
    oracle_got_all(s, sub, "a1 a2 d1 d2");
    assert_int_equal(sim_gone(s, sub), 5);
    uint32_t fresh = sim_subscribe(s, 1, "#", FROM_EARLIEST);
    sim_run(s, 100);
    oracle_got_all(s, fresh, "d1 d2");
    assert_int_equal(sim_gone(s, fresh), 0); /* `earliest` is what is left */
    oracle_newest(s, "u", "c2");
    story_ends(s, "old_cursor");
}

/* A newcomer would never become level with brokers that have expired their past. */
static void
a_newcomer_takes_gaps(void **state)
{
    (void)state;
    struct sim *s   = cluster(3, minute);
    uint32_t    old = sim_subscribe(s, 0, "#", FROM_LATEST);
    sim_leave(s, old);
    publish_some(s, 0, "t", 'a', 3);
    publish_some(s, 1, "u", 'b', 3);
    sim_crash(s, 2);
    empty_disk(s, 2);
    sim_run(s, 90000);
    publish_some(s, 0, "t", 'c', 2);
    sim_start(s, 2);
    uint32_t live = sim_subscribe(s, 2, "#", FROM_EARLIEST);
    story_settle(s, 20000);
    sim_run(s, 2000);
    oracle_heads(s);
    oracle_newest(s, "t", "c2");
    oracle_newest(s, "u", "b3");
    oracle_got_all(s, live, "c1 c2");
    sim_move(s, old, 2);
    publish_some(s, 1, "u", 'd', 1);
    sim_run(s, 1000);
    oracle_got_all(s, old, "c1 c2 d1");
    assert_int_equal(sim_gone(s, old), 6);
    story_ends(s, "newcomer");
}

/* A broker that expires early would take from others what they still keep. */
static void
who_keeps_longer_supplies(void **state)
{
    (void)state;
    struct sim *s = cluster(3, (struct retention){0});
    sim_retention(s, 0, minute);
    publish_some(s, 0, "t", 'a', 3);
    publish_some(s, 1, "t", 'b', 3);
    sim_crash(s, 2);
    empty_disk(s, 2);
    sim_run(s, 90000);
    publish_some(s, 0, "t", 'c', 2);
    sim_start(s, 2);
    uint32_t sub = sim_subscribe(s, 2, "#", FROM_EARLIEST);
    story_settle(s, 30000);
    sim_run(s, 2000);
    oracle_got_all(s, sub, "a1 a2 a3 b1 b2 b3 c1 c2");
    assert_int_equal(sim_gone(s, sub), 0);
    story_ends(s, "keeps_longer");
}

/* Away for longer than retention: what it missed is named, what it has stays in order. */
static void
away_for_longer_than_retention(void **state)
{
    (void)state;
    struct sim *s = cluster(3, minute);
    sim_retention(s, 2, (struct retention){0});
    uint32_t sub = sim_subscribe(s, 2, "#", FROM_LATEST);
    publish_some(s, 0, "t", 'a', 2);
    sim_cut(s, 0, 2);
    sim_cut(s, 1, 2);
    publish_some(s, 0, "t", 'b', 3);
    publish_some(s, 1, "t", 'c', 3);
    sim_run(s, 90000);
    publish_some(s, 0, "t", 'd', 2);
    sim_heal_all(s);
    story_settle(s, 30000);
    sim_run(s, 3000);
    oracle_heads(s);
    oracle_got_all(s, sub, "a1 a2 d1 d2");
    assert_int_equal(sim_gone(s, sub), 6);
    publish_some(s, 1, "t", 'e', 1);
    sim_run(s, 1000);
    oracle_got_all(s, sub, "a1 a2 d1 d2 e1");
    story_ends(s, "away");
}

/* Each restart leaves a stream; vectors and cursors would grow for ever. */
static void
streams_of_old_lifetimes_retire(void **state)
{
    (void)state;
    struct sim *s   = cluster(2, minute);
    uint32_t    sub = sim_subscribe(s, 1, "#", FROM_LATEST);
    uint32_t    old = sim_subscribe(s, 1, "#", FROM_LATEST);
    sim_leave(s, old);
    for (int k = 0; k < 40; k++) {
        char body[16];
        sim_crash(s, 0);
        sim_start(s, 0);
        sim_run(s, 1000);
        snprintf(body, sizeof body, "x%d", k);
        sim_publish(s, 0, "t", body);
        sim_run(s, 500);
    }
    assert_int_equal(broker_vector(sim_broker(s, 1))->count, 40);
    assert_int_equal(sim_gone(s, sub), 0);
    sim_run(s, 400000); /* expired, then quiet for longer than retire_ms */
    assert_int_equal(broker_vector(sim_broker(s, 0))->count, 0);
    assert_int_equal(broker_vector(sim_broker(s, 1))->count, 0);
    sim_publish(s, 0, "t", "y");
    sim_run(s, 1000);
    assert_int_equal(broker_vector(sim_broker(s, 1))->count, 1);
    sim_move(s, old, 0); /* it lacks them all: their stamps are above its own */
    sim_run(s, 1000);
    assert_int_equal(sim_gone(s, old), 40);
    sim_move(s, sub, 0); /* it saw them all */
    sim_run(s, 1000);
    assert_int_equal(sim_gone(s, sub), 0);
    sim_crash(s, 1); /* what a start finds is the same */
    sim_start(s, 1);
    sim_run(s, 5000);
    assert_int_equal(broker_vector(sim_broker(s, 1))->count, 1);
    sim_run(s, 400000); /* and forgotten */
    story_ends(s, "retired");
}

/* A subscriber that reads slowly would be overtaken by retention without a word. */
static void
retention_overtakes_a_stopped_broker(void **state)
{
    (void)state;
    struct sim *s   = cluster(2, minute);
    uint32_t    sub = sim_subscribe(s, 0, "#", FROM_LATEST);
    publish_some(s, 1, "t", 'a', 3);
    sim_crash(s, 0); /* its subscriber waits; its own file expires at the next start */
    publish_some(s, 1, "t", 'b', 3);
    sim_run(s, 90000);
    sim_start(s, 0);
    sim_move(s, sub, 0);
    publish_some(s, 1, "t", 'c', 2);
    story_settle(s, 20000);
    sim_run(s, 3000);
    oracle_heads(s);
    oracle_got_all(s, sub, "a1 a2 a3 c1 c2");
    assert_int_equal(sim_gone(s, sub), 3);
    story_ends(s, "overtaken");
}

/* Old alarms would come back as new ones: a spare broker was off for weeks, all other disks were
 * replaced meanwhile, and the power failed. */
static void
a_spare_brings_no_old_alarm_back(void **state)
{
    (void)state;
    struct sim *s = cluster(3, minute);
    store_mem_scale(sim_disk(s, 2), 0, RETIRED_MAX); /* the time that it is off counts late */
    publish_some(s, 0, "alarm", 'a', 2);
    sim_crash(s, 2);
    for (uint32_t i = 0; i < 2; i++) {
        sim_crash(s, i);
        sim_start(s, i);
    }
    sim_run(s, 700000); /* expired, and retired */
    for (uint32_t i = 0; i < 2; i++) {
        sim_crash(s, i);
        empty_disk(s, i);
        sim_start(s, i);
        story_settle(s, 20000);
    }
    sim_crash(s, 0);
    sim_crash(s, 1);
    sim_start(s, 0);
    uint32_t sub = sim_subscribe(s, 0, "#", FROM_EARLIEST);
    sim_start(s, 2);
    sim_run(s, 20000);
    oracle_got_all(s, sub, "");
    sim_start(s, 1);
    story_settle(s, 20000);
    story_ends(s, "spare");
}

/* A retained picture would be missing at a new broker for ever: its disk had no room for it, and it
 * was started again before there was some.  Each of many brokers of old published one. */
static void
what_did_not_fit_comes_after_a_restart(void **state)
{
    (void)state;
    enum { PICTURES = 20 };
    char        topic[16];
    const char *picture = "a picture";
    struct sim *s       = sim_new(&(struct sim_config){
              .seed = 1, .brokers = 3, .retention = {.age_ms = 60000}, .long_bytes = 8});
    sim_start_all(s);
    story_settle(s, 20000);
    sim_crash(s, 2);
    empty_disk(s, 2);
    for (int k = 0; k < PICTURES; k++) {
        sim_crash(s, 0);
        sim_start(s, 0);
        sim_run(s, 1000);
        snprintf(topic, sizeof topic, "cam/%d", k);
        sim_publish(s, 0, topic, picture);
        sim_run(s, 500);
    }
    sim_run(s, 90000);
    sim_start(s, 2);
    sim_room_for_small(s, 2);
    story_settle(s, 20000);
    sim_crash(s, 2);
    sim_start(s, 2);
    sim_run(s, 20000);
    for (int k = 0; k < PICTURES; k++) {
        snprintf(topic, sizeof topic, "cam/%d", k);
        oracle_newest(s, topic, picture);
    }
    story_ends(s, "did_not_fit");
}

/* Broker 1 keeps its log for a minute, and has no room for two pictures that broker 0 publishes
 * half a minute apart.  The run ends just before retention removes the first digest. */
static struct sim *
miss_two_pictures(struct retention of_peer)
{
    struct sim *s = sim_new(
        &(struct sim_config){.seed = 1, .brokers = 2, .retention = minute, .long_bytes = 8});
    sim_retention(s, 0, of_peer);
    sim_start_all(s);
    story_settle(s, 20000);
    sim_publish(s, 0, "cam/2", "old");
    sim_run(s, 100000);
    sim_room_for_small(s, 1);
    sim_publish(s, 0, "cam/1", "picture-1");
    sim_run(s, 30000);
    sim_publish(s, 0, "door", "open");
    sim_publish(s, 0, "cam/2", "picture-2");
    sim_run(s, 29000);
    return s;
}

static void
expect_both_pictures(struct sim *s)
{
    sim_room(s, 1, true);
    sim_run(s, 180000);
    oracle_newest(s, "cam/1", "picture-1");
    oracle_newest(s, "cam/2", "picture-2");
    oracle_check(s);
    sim_free(s);
}

/* A broker would keep an outdated picture for ever if it had no room for the newer one, and
 * retention removed that one's digest.  The peer removes the pictures at the same time, later, or
 * never. */
static void
a_digest_that_retention_removes_is_fetched_later(void **state)
{
    static const uint64_t age_ms[] = {60000, 180000, 0};
    (void)state;
    for (size_t i = 0; i < sizeof age_ms / sizeof *age_ms; i++) {
        struct sim *s = miss_two_pictures((struct retention){.age_ms = age_ms[i]});
        sim_run(s, 61000);
        expect_both_pictures(s);
    }
}

/* The same would happen if the broker crashed before it had saved which digests were removed, or
 * if it forgot in the crash that the peer has not removed the second picture yet. */
static void
a_removed_digest_is_fetched_after_a_crash(void **state)
{
    (void)state;
    for (uint64_t crash_ms = 0; crash_ms <= 60000; crash_ms += 2500) {
        struct sim *s = miss_two_pictures((struct retention){.age_ms = 180000});
        sim_slow_disk(s, 1, 3000);
        sim_run(s, crash_ms);
        sim_crash(s, 1);
        sim_slow_disk(s, 1, 1);
        sim_run(s, 61000 - crash_ms);
        sim_start(s, 1);
        expect_both_pictures(s);
    }
}

/* The same would happen if the stream retired before the disk had room, and the peer had the
 * pictures only in its log. */
static void
a_removed_digest_of_a_retired_stream_is_fetched(void **state)
{
    (void)state;
    for (int is_restarted = 0; is_restarted <= 1; is_restarted++) {
        struct sim *s = miss_two_pictures((struct retention){0});
        sim_crash(s, 0); /* this ends the stream */
        sim_start(s, 0);
        sim_run(s, 300000);
        assert_int_equal(broker_vector(sim_broker(s, 1))->count, 0);
        if (is_restarted) {
            sim_crash(s, 1);
            sim_start(s, 1);
        }
        expect_both_pictures(s);
    }
}

/* The same would happen if the broker was content with the answer of a member that had no room
 * either, while the only member with the picture was down. */
static void
a_removed_digest_is_fetched_from_a_member_that_returns(void **state)
{
    (void)state;
    struct sim *s = sim_new(&(struct sim_config){
        .seed = 1, .brokers = 3, .retention = {.age_ms = 60000}, .long_bytes = 8});
    sim_retention(s, 0, (struct retention){0});
    sim_start_all(s);
    story_settle(s, 20000);
    sim_room_for_small(s, 1);
    sim_room_for_small(s, 2);
    sim_publish(s, 0, "cam", "picture-1");
    sim_run(s, 5000);
    sim_crash(s, 0);
    sim_run(s, 90000);
    sim_room(s, 1, true);
    sim_room(s, 2, true);
    sim_run(s, 30000);
    sim_start(s, 0);
    sim_run(s, 60000);
    oracle_newest(s, "cam", "picture-1");
    oracle_check(s);
    sim_free(s);
}

/* Retained pictures of old publishers would be missing at a new broker for ever: it was killed
 * while they came, and lacks nothing else at its next start. */
static void
a_joiner_that_is_killed_asks_again(void **state)
{
    (void)state;
    enum { PICTURES = 600 }; /* more than a link takes at once, so that news come between them */
    char        topic[16];
    struct sim *s = cluster(2, minute);
    sim_crash(s, 1);
    empty_disk(s, 1);
    sim_weight(s, HEADERS_BYTES_MAX);
    for (int k = 0; k < PICTURES; k++) {
        snprintf(topic, sizeof topic, "cam/%d", k);
        sim_publish(s, 0, topic, "a picture");
        sim_run(s, 10);
    }
    sim_weight(s, 0);
    sim_crash(s, 0);
    sim_start(s, 0);
    sim_run(s, 700000); /* expired, and retired */
    for (int lives = 2; lives-- > 0;) {
        sim_rate(s, 0, 1 << 20);
        sim_start(s, 1);
        sim_run(s, 3000);
        sim_publish(s, 0, "t", "a");
        sim_publish(s, 1, "t", "b");
        sim_run(s, 4000);
        sim_crash(s, 1);
    }
    sim_rate(s, 0, 0);
    sim_start(s, 1);
    story_settle(s, 20000);
    sim_run(s, 10000);
    for (int k = 0; k < PICTURES; k++) {
        snprintf(topic, sizeof topic, "cam/%d", k);
        oracle_newest(s, topic, "a picture");
    }
    story_ends(s, "killed_joiner");
}

/* The second broker is a spare, which is off until the stream of a retained picture has retired. */
static struct sim *
retire_while_spare_is_off(void)
{
    struct sim *s = cluster(2, minute);
    store_mem_scale(sim_disk(s, 1), 0, RETIRED_MAX); /* the time that it is off counts late */
    sim_publish(s, 0, "t", "a");
    sim_publish(s, 1, "t", "b");
    sim_run(s, 1000);
    sim_crash(s, 1);
    sim_publish(s, 0, "cam", "a picture");
    sim_run(s, 1000);
    sim_crash(s, 0);
    sim_start(s, 0);
    sim_run(s, 700000); /* expired, and retired */
    return s;
}

static void
expect_picture_at_spare(struct sim *s)
{
    sim_start(s, 1);
    story_settle(s, 20000);
    sim_run(s, 10000);
    oracle_newest(s, "cam", "a picture");
}

/* A spare broker that was off for long would never get a retained picture from that time, since all
 * that was published then is retired. */
static void
a_spare_gets_what_is_kept(void **state)
{
    (void)state;
    struct sim *s = retire_while_spare_is_off();
    expect_picture_at_spare(s);
    story_ends(s, "spare_gets_kept");
}

/* The same would happen if the spare kept streams for ever, or for longer than its peer, and so
 * ignored that they are retired there. */
static void
a_spare_that_keeps_longer_gets_what_is_kept(void **state)
{
    (void)state;
    const struct retention longer[] = {{0}, {.age_ms = 3600000, .retire_ms = 7200000}};
    for (size_t i = 0; i < sizeof longer / sizeof *longer; i++) {
        struct sim *s = retire_while_spare_is_off();
        sim_retention(s, 1, longer[i]);
        expect_picture_at_spare(s);
        sim_free(s);
    }
}

/* The same would happen if the peer's retention was switched off after the stream had retired. */
static void
a_spare_gets_what_is_kept_from_an_earlier_setting(void **state)
{
    (void)state;
    struct sim *s = retire_while_spare_is_off();
    sim_crash(s, 0);
    sim_retention(s, 0, (struct retention){0});
    sim_start(s, 0);
    expect_picture_at_spare(s);
    sim_free(s);
}

/* A broker that returns after a long time would skip its messages without a gap, for a client whose
 * cursor has a later stamp. */
static void
a_stream_that_nobody_had_is_not_skipped_in_silence(void **state)
{
    (void)state;
    struct sim *s   = cluster(2, minute);
    uint32_t    sub = sim_subscribe(s, 0, "#", FROM_LATEST);
    sim_cut(s, 0, 1);
    publish_some(s, 1, "t", 'b', 2);
    sim_crash(s, 1);
    sim_run(s, minute.retire_ms + 10000);
    publish_some(s, 0, "t", 'a', 9);
    sim_start(s, 1);
    sim_move(s, sub, 1);
    sim_run(s, 1000);
    assert_int_equal(sim_gone(s, sub), 2);
    sim_heal_all(s);
    story_settle(s, 20000);
    story_ends(s, "overdue_stream");
}

/* The checker would blame retention for removing an old message from an old copy of a disk, because
 * another disk of the same broker had got that message only just before. */
static void
an_old_copy_keeps_its_own_ages(void **state)
{
    (void)state;
    struct sim *s = story_cluster(2);
    sim_retention(s, 1, (struct retention){.age_ms = 10000});
    sim_publish(s, 0, "t", "old");
    sim_run(s, 9000);
    sim_publish(s, 0, "t", "new");
    sim_run(s, 100);
    struct store_mem *copy = store_mem_copy(sim_disk(s, 1));
    sim_crash(s, 1);
    sim_replace_disk(s, 1, store_mem_new());
    sim_start(s, 1);
    story_settle(s, 20000);
    sim_crash(s, 1);
    sim_replace_disk(s, 1, copy);
    sim_start(s, 1);
    sim_run(s, 4000);
    uint32_t sub = sim_subscribe(s, 1, "#", FROM_EARLIEST);
    sim_run(s, 100);
    assert_string_equal(sim_got(s, sub), "new");
    sim_free(s);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(an_old_cursor_is_told_what_is_gone),
        cmocka_unit_test(a_newcomer_takes_gaps),
        cmocka_unit_test(who_keeps_longer_supplies),
        cmocka_unit_test(away_for_longer_than_retention),
        cmocka_unit_test(streams_of_old_lifetimes_retire),
        cmocka_unit_test(retention_overtakes_a_stopped_broker),
        cmocka_unit_test(a_spare_brings_no_old_alarm_back),
        cmocka_unit_test(what_did_not_fit_comes_after_a_restart),
        cmocka_unit_test(a_digest_that_retention_removes_is_fetched_later),
        cmocka_unit_test(a_removed_digest_is_fetched_after_a_crash),
        cmocka_unit_test(a_removed_digest_of_a_retired_stream_is_fetched),
        cmocka_unit_test(a_removed_digest_is_fetched_from_a_member_that_returns),
        cmocka_unit_test(a_spare_gets_what_is_kept),
        cmocka_unit_test(a_spare_that_keeps_longer_gets_what_is_kept),
        cmocka_unit_test(a_spare_gets_what_is_kept_from_an_earlier_setting),
        cmocka_unit_test(a_joiner_that_is_killed_asks_again),
        cmocka_unit_test(a_stream_that_nobody_had_is_not_skipped_in_silence),
        cmocka_unit_test(an_old_copy_keeps_its_own_ages),
    };
    story_quiet();
    return cmocka_run_group_tests_name("retention", test, NULL, NULL);
}
