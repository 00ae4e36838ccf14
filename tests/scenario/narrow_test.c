/* What is promised of messages that only a narrow uplink still has. */
#include "tests/unit.h"

#include "core/types/vector.h"
#include "story.h"

#include <stdio.h>

enum { A, B, C };

/* Messages of 16 KiB in one batch. */
static uint32_t
publish_heavy(struct sim *s, uint32_t i, char name, uint32_t count)
{
    uint32_t last = 0;
    sim_weight(s, 16 << 10);
    for (uint32_t k = 1; k <= count; k++) {
        char body[16];
        snprintf(body, sizeof body, "%c%u", name, k);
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

/* The carrier loses what it got at once, as to a short retention.  The third broker would take a
 * gap for messages that their origin has, since nobody told it so: its subscribers would never get
 * them.
 */
static void
what_the_carrier_lost_comes_from_its_origin(void **state)
{
    (void)state;
    struct sim *s =
        sim_new(&(struct sim_config){.seed = 1, .brokers = 3, .delay_ms = 5, .retain_ms = 10});
    sim_start_all(s);
    story_settle(s, 8000);
    uint32_t sub = sim_subscribe(s, C, "#", FROM_LATEST);
    sim_rate(s, A, 32000);
    sim_retention(s, B, (struct retention){.age_ms = 1});
    uint32_t last = publish_heavy(s, A, 'a', 6);
    while (sim_outcome(s, last) != ERR_OK || !holds(s, B, last))
        sim_run(s, 10);
    assert_false(holds(s, C, last)); /* B is the carrier */
    sim_run(s, 30000);
    assert_int_equal(sim_gone(s, sub), 0);
    oracle_got_all(s, sub, "a1 a2 a3 a4 a5 a6");
    story_ends(s, "narrow_lost");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_the_carrier_lost_comes_from_its_origin),
    };
    story_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
