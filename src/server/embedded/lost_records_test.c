/* Work groups wait for a record that a peer has announced, but only while it can still arrive. */
#include "server/embedded/lost_records.h"

#include "core/broker_part.h"
#include "tests/broker_kit.h"

enum { STREAM = 9, PEER_PORT = 3000 };

/* Links a peer that has announced five messages of a stream, of which this broker has none. */
static void
open_lagging(struct desk *d)
{
    const struct frame hello = hello_of(PEER_PORT, 7);
    open_desk(d);
    settle(d);
    open_link(d, 0, 0);
    get(d, 0, &hello);
    journal_stream(&d->b->journal, STREAM)->known[d->b->link[0].member] = 5;
}

static bool
is_given_up(const struct desk *d)
{
    struct lost_records records = {0};
    bool                is_lost = false;
    lost_records_init(&records);
    for (uint64_t period = 0; period <= 2; period++)
        is_lost = lost_records_ask(&records, d->b, (struct mark){STREAM, 5},
                                   mono_after(d->now, period * LOST_RECORD_MS));
    lost_records_fini(&records);
    return is_lost;
}

static void
a_record_of_a_retired_stream_is_lost(void **state)
{
    struct desk d;
    (void)state;
    open_lagging(&d);
    assert_false(is_given_up(&d));
    journal_told_retired(&d.b->journal, &(struct retired){.id = STREAM, .head = 5, .stamp = 5}, 5);
    assert_true(is_given_up(&d));
    close_desk(&d);
}

static void
a_record_that_only_an_ill_peer_has_is_lost(void **state)
{
    struct desk d;
    (void)state;
    open_lagging(&d);
    assert_false(is_given_up(&d));
    d.b->gossip.link[0].their_flags |= HEADS_NO_STORE;
    assert_true(is_given_up(&d));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_of_a_retired_stream_is_lost),
        cmocka_unit_test(a_record_that_only_an_ill_peer_has_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
