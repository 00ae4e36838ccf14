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

/* Broken if the broker trusts its own wall clock although that of a peer is behind it. */
static void
the_slowest_clock_of_the_peers_gives_the_lag(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    turn(&d);
    const int64_t own_ms = d.b->wall.ms;
    assert_int_equal(broker_peer_clock_lag_ms(d.b), 0);
    meet_peer(&d.b->past, 1, own_ms + 4000);
    assert_int_equal(broker_peer_clock_lag_ms(d.b), 0);
    meet_peer(&d.b->past, 2, own_ms - 7000);
    meet_peer(&d.b->past, 3, own_ms - 2000);
    assert_int_equal(broker_peer_clock_lag_ms(d.b), 7000);
    close_desk(&d);
}

/* Returns the stamp that the next message gets. */
static uint64_t
store_message(struct desk *d)
{
    forget_seen(d);
    publish(d, "x");
    turn(d);
    store_answers_all(d, ERR_OK);
    return seen_nth(d, EFFECT_ANSWER, 0)->lamport;
}

/* Broken if new points lose against those of a lost log, or if a damaged floor ruins the clock. */
static void
new_messages_get_stamps_above_the_floor(void **state)
{
    enum { FLOOR = 5000 };
    struct desk d;
    (void)state;
    open_desk(&d);
    broker_set_stamp_floor(d.b, RAISED_STAMP_MAX + 1);
    assert_true(store_message(&d) < FLOOR);
    broker_set_stamp_floor(d.b, FLOOR);
    assert_in_range(store_message(&d), FLOOR + 1, FLOOR + 2);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_clock_counts_by_which_a_message_is_youngest),
        cmocka_unit_test(the_slowest_clock_of_the_peers_gives_the_lag),
        cmocka_unit_test(new_messages_get_stamps_above_the_floor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
