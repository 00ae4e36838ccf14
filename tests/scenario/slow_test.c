/* Links of any speed, in virtual time. */
#include "tests/unit.h"

#include "core/members/bully.h"
#include "core/gossip/gossip.h"
#include "core/members/roster.h"
#include "core/types/vector.h"
#include "story.h"

#include <stdio.h>

enum { A, B, C };

/* A batch of so many messages has about 112 KiB. */
enum { HEAVY = 7, HEAVY_BYTES = HEAVY * (16 << 10) };

static struct sim *
cluster_at(uint32_t brokers, uint32_t bytes_per_second, bool whole_frames)
{
    struct sim *s = sim_new(&(struct sim_config){
        .seed = 1, .brokers = brokers, .delay_ms = 25, .whole_frames = whole_frames});
    sim_start_all(s);
    story_settle(s, 8000);
    for (uint32_t i = 0; i < brokers; i++)
        sim_rate(s, i, bytes_per_second);
    return s;
}

/* One batch of HEAVY messages; the last one's number. */
static uint32_t
publish_heavy(struct sim *s, uint32_t i, const char *name)
{
    uint32_t last = 0;
    sim_weight(s, 16 << 10);
    for (int k = 0; k < HEAVY; k++) {
        char body[16];
        snprintf(body, sizeof body, "%s%d", name, k);
        last = sim_hand_in(s, i, "heavy", body);
    }
    sim_turn(s, i);
    sim_weight(s, 0);
    return last;
}

static bool
holds(struct sim *s, uint32_t i, uint32_t publish)
{
    return vector_has(broker_vector(sim_broker(s, i)), sim_mark(s, publish));
}

static uint64_t
epoch(const struct sim *s, uint32_t i)
{
    return bully_token(broker_bully(sim_broker(s, i))).epoch;
}

/* A frame that takes longer than a silent link lives would never arrive, and be begun again for
 * ever: the link would be closed in the middle of it. */
static void
a_frame_may_take_longer_than_silence(void **state)
{
    (void)state;
    struct sim *s      = cluster_at(2, 6000, true);
    uint64_t    before = epoch(s, A), hellos = sim_frames(s, FRAME_HELLO);
    uint32_t    last = publish_heavy(s, A, "a");
    sim_run(s, 15000);
    assert_false(holds(s, B, last));
    sim_run(s, 15000);
    assert_true(holds(s, B, last));
    assert_int_equal(epoch(s, A), before);
    assert_int_equal(epoch(s, B), before);
    assert_int_equal(sim_frames(s, FRAME_HELLO), hellos);
    story_ends(s, "slow_frame");
}

/* A broker that joins over a slow link would ask for everything anew while it comes, and get it
 * twice. */
static void
what_comes_slowly_is_asked_for_once(void **state)
{
    (void)state;
    struct sim *s = sim_new(&(struct sim_config){.seed = 1, .brokers = 3, .delay_ms = 25});
    sim_start(s, A);
    sim_start(s, B);
    story_settle(s, 8000);
    uint32_t last = 0;
    for (int i = 0; i < 6; i++) {
        last = publish_heavy(s, i % 2 ? A : B, i % 2 ? "a" : "b");
        sim_run(s, 500);
    }
    sim_rate(s, A, 20000);
    sim_rate(s, B, 20000);
    sim_start(s, C);
    sim_run(s, 60000);
    assert_true(holds(s, C, last));
    assert_in_range(sim_sent_bytes(s, A) + sim_sent_bytes(s, B), 6 * HEAVY_BYTES,
                    6 * HEAVY_BYTES * 115 / 100);
    oracle_check(s);
    sim_free(s);
}

static bool
is_elsewhere(struct sim *s, uint32_t brokers, uint32_t publish)
{
    for (uint32_t i = B; i < brokers; i++)
        if (holds(s, i, publish))
            return true;
    return false;
}

/* A publishes more than its uplink takes at once.  `all`: those of the others are as narrow. */
static void
carry_one_copy(uint32_t brokers, bool all)
{
    enum { RATE = 32000, BATCHES = 20, BYTES = BATCHES * HEAVY_BYTES };
    struct sim *s      = cluster_at(brokers, all ? RATE : 0, false);
    uint64_t    before = epoch(s, A), hellos = sim_frames(s, FRAME_HELLO);
    uint32_t    last = 0;
    sim_rate(s, A, RATE);
    uint64_t began = sim_now(s), sent = sim_sent_bytes(s, A);
    for (int i = 0; i < BATCHES; i++) {
        last = publish_heavy(s, A, "a");
        sim_run(s, 100);
    }
    while (!is_elsewhere(s, brokers, last))
        sim_run(s, 100);
    assert_in_range(sim_now(s) - began, 0, BYTES / (RATE / 1000) * 100 / 85);
    while (!sim_is_level(s))
        sim_run(s, 100);
    assert_in_range(sim_sent_bytes(s, A) - sent, BYTES, BYTES / 100 * 115);
    /* Brokers that are slow to each other, too, give way to A.  Each may hold the office once. */
    assert_in_range(epoch(s, A), before, all ? before + brokers - 1 : before);
    assert_int_equal(sim_frames(s, FRAME_HELLO), hellos);
    oracle_check(s);
    sim_free(s);
}

/* Each batch would go over a narrow uplink once for each peer. */
static void
a_narrow_uplink_carries_one_copy(void **state)
{
    (void)state;
    carry_one_copy(3, false);
    carry_one_copy(5, false);
}

/* Whoever waits for the carrier's narrow uplink would ask the origin instead. */
static void
it_does_so_among_narrow_uplinks(void **state)
{
    (void)state;
    carry_one_copy(3, true);
    carry_one_copy(5, true);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frame_may_take_longer_than_silence),
        cmocka_unit_test(what_comes_slowly_is_asked_for_once),
        cmocka_unit_test(a_narrow_uplink_carries_one_copy),
        cmocka_unit_test(it_does_so_among_narrow_uplinks),
    };
    story_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
