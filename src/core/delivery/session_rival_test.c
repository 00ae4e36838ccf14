/* Tests of a client that may have got a topic's winner at another broker (types_retained.h). */
#include "core/delivery/session.h"

#include "core/types/types_retained.h"
#include "tests/session_kit.h"

/* The log has a retained message of LOSER first.  The client has read some of WINNER elsewhere. */
enum { LOSER = 3, WINNER = 7, LOSER_STAMP = 10, CURSOR_STAMP = 5000 };

static void
open_with_retained(struct desk *d)
{
    const struct msg m = {.topic = STR("gate"), .headers = STR(RETAIN_HEADER), .body = STR("open")};
    open_desk(d, 1 << 20);
    store(d, batch_make(&(struct batch_parts){.stream        = LOSER,
                                              .first         = 1,
                                              .lamport_first = LOSER_STAMP,
                                              .origin        = STR("a:1"),
                                              .msg           = &m,
                                              .count         = 1}));
}

static struct session *
resume(struct desk *d, const char *filter, uint64_t winner_seq)
{
    struct session *s = subscribe_at(d, filter, &VECTOR({WINNER, winner_seq}));
    s->cursor_stamp   = CURSOR_STAMP;
    return s;
}

/* The session leaves the retained message to the store, and tells it the stamp of the cursor. */
static void
assert_asks_store(struct desk *d, struct session *s)
{
    struct read r;
    assert_int_equal(session_pull(&d->all, s, &d->j, &(struct entry){0}), ERR_BUSY);
    assert_ptr_equal(sessions_next_read(&d->all, &d->j, &r), s);
    assert_int_equal(r.cursor_stamp, CURSOR_STAMP);
}

/* Broken if a client that has moved ends with an old value, or if it costs a read of the disk
 * although the messages that it has seen are older or of other topics. */
static void
only_a_seen_rival_needs_the_store(void **state)
{
    struct desk   d;
    struct writer w = writer_of(WINNER);
    (void)state;
    open_with_retained(&d);
    store(&d, write_batch(&w, (struct writing){.topic = "gate"}));
    store(&d, write_batch(&w, (struct writing){.topic = "lamp", .lamport = LOSER_STAMP + 1}));
    store(&d, write_batch(&w, (struct writing){.topic = "gate"}));
    assert_next(&d, resume(&d, "gate", 2), LOSER, 1);
    assert_quiet(&d, resume(&d, "lamp", 3));
    assert_asks_store(&d, resume(&d, "gate", 3));
    close_desk(&d);
}

/* Broken if a client ends with an old value because the winner that it has seen is a gap here. */
static void
a_seen_gap_may_hide_the_winner(void **state)
{
    struct desk   d;
    struct writer w = writer_of(WINNER);
    (void)state;
    open_with_retained(&d);
    store(&d, write_one(&w));
    store_gap(&d, &w, 4);
    assert_next(&d, resume(&d, "gate", 1), LOSER, 1);
    assert_asks_store(&d, resume(&d, "gate", 2));
    close_desk(&d);
}

/* Broken if the broker searches a long tail for each retained message of each client. */
static void
a_long_search_is_left_to_the_store(void **state)
{
    struct desk   d;
    struct writer w = writer_of(WINNER);
    (void)state;
    open_with_retained(&d);
    while (d.j.lsn < 2000)
        store(&d, write_batch(&w, (struct writing){.topic = "lamp", .count = 100}));
    assert_asks_store(&d, resume(&d, "gate", 1));
    close_desk(&d);
}

/* Broken if a client waits for a failing disk although its message is in memory. */
static void
a_failing_disk_is_not_asked(void **state)
{
    struct desk   d;
    struct writer w = writer_of(WINNER);
    (void)state;
    open_with_retained(&d);
    store(&d, write_batch(&w, (struct writing){.topic = "gate", .lamport = LOSER_STAMP + 1}));
    sessions_set_disk_failing(&d.all, true);
    assert_next(&d, resume(&d, "gate", 1), LOSER, 1);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_seen_rival_needs_the_store),
        cmocka_unit_test(a_seen_gap_may_hide_the_winner),
        cmocka_unit_test(a_long_search_is_left_to_the_store),
        cmocka_unit_test(a_failing_disk_is_not_asked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
