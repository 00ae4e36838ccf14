/* Scenarios in which a broker has no room on its disk for large messages. */
#include "tests/unit.h"

#include "core/types/types_record.h"
#include "story.h"

enum { PICTURES = 3, WAIT_MS = 10000 };

/* B has room only for small messages, and keeps only the newest batch in memory. */
static struct sim *
cluster_fixture(void)
{
    struct sim *s = sim_new(&(struct sim_config){
        .seed = 1, .brokers = 2, .long_bytes = 8, .tail_bytes = 1, .causal_wait_ms = WAIT_MS});
    sim_start_all(s);
    story_settle(s, 20000);
    sim_room_for_small(s, 1);
    return s;
}

static void
publish_pictures(struct sim *s)
{
    static const char *const body[] = {"picture-1", "picture-2", "picture-3", "small"};
    for (int k = 0; k <= PICTURES; k++) {
        sim_publish(s, 0, "cam", body[k]);
        sim_run(s, 100);
    }
}

/* Subscribers would be told that large messages are gone, which the broker stores later. */
static void
subscribers_get_what_does_not_fit(void **state)
{
    (void)state;
    const char *all     = "picture-1 picture-2 picture-3 small";
    struct sim *s       = cluster_fixture();
    uint32_t    follows = sim_subscribe(s, 1, "#", FROM_LATEST);
    uint64_t    pulls   = sim_frames(s, FRAME_PULL);
    publish_pictures(s);
    assert_string_equal(sim_got(s, follows), all);
    assert_int_equal(sim_frames(s, FRAME_PULL), pulls);

    uint32_t later[] = {sim_subscribe(s, 1, "#", FROM_EARLIEST),
                        sim_subscribe(s, 1, "cam", FROM_EARLIEST)};
    sim_run(s, 100);
    for (int k = 0; k < 2; k++) {
        assert_string_equal(sim_got(s, later[k]), all);
        assert_int_equal(sim_gone(s, later[k]), 0);
    }
    sim_run(s, 60000); /* each picture was fetched once for both, and is not fetched again */
    assert_int_equal(sim_frames(s, FRAME_PULL), pulls + PICTURES);
    story_ends(s, "large_borrowed");
}

/* During a cut, a subscriber would be told of a gap at once, or would wait at each large message.
 */
static void
many_missing_texts_cost_one_wait(void **state)
{
    (void)state;
    struct sim *s = cluster_fixture();
    publish_pictures(s);
    sim_crash(s, 0);
    uint32_t sub = sim_subscribe(s, 1, "#", FROM_EARLIEST);
    sim_run(s, WAIT_MS - 100);
    assert_int_equal(sim_gone(s, sub), 0);
    sim_run(s, 200);
    assert_int_equal(sim_gone(s, sub), PICTURES);
    assert_string_equal(sim_got(s, sub), "small");

    sim_start(s, 0);
    story_settle(s, 20000);
    sub = sim_subscribe(s, 1, "#", FROM_EARLIEST);
    sim_run(s, 5000);
    assert_string_equal(sim_got(s, sub), "picture-1 picture-2 picture-3 small");
    story_ends(s, "large_one_wait");
}

/* A broker would lack a record for as long as its links last, if it had only the digest of the
 * record's message until retention removed that message. */
static void
a_record_that_does_not_fit_the_log_is_compared(void **state)
{
    (void)state;
    struct sim *s = cluster_fixture();
    sim_retention(s, 0, (struct retention){.age_ms = 3000});
    sim_run(s, 20000);
    sim_publish(s, 0, RECORD_TOPIC, "a large record");
    sim_run(s, 10000);
    assert_non_null(store_mem_record(sim_disk(s, 1), 0));
    oracle_records(s, true, true);
    story_ends(s, "large_record");
}

/* A subscriber would wait for ever, or hear nothing, if a large message died with its origin and
 * only its digest reached a disk. */
static void
a_text_that_no_disk_got_is_a_gap(void **state)
{
    (void)state;
    struct sim *s = cluster_fixture();
    sim_publish(s, 0, "cam", "small"); /* only later batches are pushed before their commit */
    sim_run(s, 100);
    sim_slow_disk(s, 0, 500);
    sim_publish(s, 0, "cam", "picture-1");
    sim_run(s, 100);
    sim_crash(s, 0);
    sim_crash(s, 1); /* B had the text in memory */
    sim_slow_disk(s, 0, 2);
    sim_start(s, 0);
    sim_start(s, 1);
    story_settle(s, 20000);
    uint32_t sub = sim_subscribe(s, 0, "#", FROM_EARLIEST);
    sim_run(s, WAIT_MS + 100);
    assert_int_equal(sim_gone(s, sub), 1);
    oracle_got_everything(s, sub);
    sim_free(s);
}

/* A subscriber would be told of a gap if the disk got room again after a message was pushed, but
 * before its origin had announced it. */
static void
room_returns_before_the_announcement(void **state)
{
    (void)state;
    struct sim *s = cluster_fixture();
    sim_publish(s, 0, "cam", "small");
    sim_run(s, 100);
    sim_slow_disk(s, 0, 500);
    sim_publish(s, 0, "cam", "picture-1");
    sim_run(s, 50);
    sim_publish(s, 1, "cam", "newest");
    sim_run(s, 50);
    sim_room(s, 1, true);
    uint32_t sub = sim_subscribe(s, 1, "#", FROM_EARLIEST);
    sim_run(s, 2000);
    assert_string_equal(sim_got(s, sub), "small picture-1 newest");
    sim_free(s);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subscribers_get_what_does_not_fit),
        cmocka_unit_test(many_missing_texts_cost_one_wait),
        cmocka_unit_test(a_record_that_does_not_fit_the_log_is_compared),
        cmocka_unit_test(a_text_that_no_disk_got_is_a_gap),
        cmocka_unit_test(room_returns_before_the_announcement),
    };
    story_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
