#include "core/past.h"

#include "core/broker_part.h"
#include "core/types/vector.h"
#include "tests/broker_kit.h"

enum { STREAM = 9, ANNOUNCED_MS = 50000, PEER_WALL_MS = 900000 };

/* The peer announces five messages, and its wall clock then shows `wall_ms`. */
static void
meet_peer(struct past *p, uint8_t slot, int64_t wall_ms)
{
    p->greeted |= 1u << slot;
    p->last_lsn                  = 5;
    p->peer[slot].announced_at   = (struct mono){ANNOUNCED_MS};
    p->peer[slot].clock_ahead_ms = wall_ms - ANNOUNCED_MS;
    assert_int_equal(vector_raise(&p->peer[slot].heads, (struct mark){STREAM, 5}), ERR_OK);
    assert_int_equal(vector_raise(&p->heads, (struct mark){STREAM, 5}), ERR_OK);
}

/* Broken if a wrong clock made a message seem older than it is, so that a subscriber missed it. */
static void
the_clock_counts_by_which_a_message_is_youngest(void **state)
{
    struct desk  d;
    struct entry e = {.lsn = 1, .mark = {STREAM, 1}, .wall = {PEER_WALL_MS - 30000}};
    (void)state;
    open_desk(&d);
    assert_int_equal(broker_published_by(d.b, &e), PAST_NOT);
    meet_peer(&d.b->past, 1, PEER_WALL_MS);
    assert_in_range(ANNOUNCED_MS - broker_published_by(d.b, &e), 29990, 30000);
    meet_peer(&d.b->past, 2, PEER_WALL_MS - 20000);
    assert_in_range(ANNOUNCED_MS - broker_published_by(d.b, &e), 9990, 10000);
    meet_peer(&d.b->past, 3,
              PEER_WALL_MS - 60000); /* no message is younger than its announcement */
    assert_int_equal(broker_published_by(d.b, &e), ANNOUNCED_MS);
    e.mark.seq = 6;
    assert_int_equal(broker_published_by(d.b, &e), PAST_NOT);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_clock_counts_by_which_a_message_is_youngest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
