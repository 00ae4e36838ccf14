#include "core/supplied.h"

#include "core/broker_part.h"
#include "tests/broker_kit.h"

static uint64_t
position_of(const struct desk *d, uint64_t seq, uint64_t lsn)
{
    return broker_supplied_position(d->b, &(struct entry){.mark = {9, seq}, .lsn = lsn});
}

/* Broken if a subscription got a retained message again whenever a peer supplied it. */
static void
a_supplied_message_keeps_its_first_position(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    supplied_on_stored(&d.b->supplied, &(struct batch){.stream = 9, .first = 1, .count = 1});
    supplied_on_stored(&d.b->supplied, &(struct batch){.stream = 9, .first = 1, .count = 2});
    assert_int_equal(position_of(&d, 1, 0), SUPPLIED_BEFORE + 1);
    assert_int_equal(position_of(&d, 2, 0), SUPPLIED_BEFORE + 2);
    assert_int_equal(position_of(&d, 3, 0), SUPPLIED_BEFORE);
    assert_int_equal(broker_past(d.b).last_supplied, SUPPLIED_BEFORE + 2);
    close_desk(&d);
}

/* Broken if a reader that is faster than the store's answer took a new message for an old one. */
static void
a_message_outside_the_log_waits_for_the_store(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    d.b->gossip.latest_storing = 1;
    assert_int_equal(position_of(&d, 1, 0), SUPPLIED_PENDING);
    assert_int_equal(position_of(&d, 1, 7), SUPPLIED_BEFORE);
    close_desk(&d);
}

/* Broken if subscriptions never hear of a supplied message, or hear of it before it is stored. */
static void
a_supplied_message_is_reported_once(void **state)
{
    struct desk d;
    (void)state;
    open_desk(&d);
    assert_false(broker_has_supplied_from(d.b, (struct mark){9, 1}));
    supplied_on_stored(&d.b->supplied, &(struct batch){.stream = 9, .first = 4, .count = 2});
    assert_true(broker_has_supplied_from(d.b, (struct mark){9, 5}));
    assert_false(broker_has_supplied_from(d.b, (struct mark){9, 6}));

    d.b->gossip.latest_storing = 1;
    turn(&d);
    assert_int_equal(broker_past(d.b).arrivals, 0);
    d.b->gossip.latest_storing = 0;
    for (int turns = 0; turns < 2; turns++) {
        turn(&d);
        assert_int_equal(broker_past(d.b).arrivals, 1);
    }
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_supplied_message_keeps_its_first_position),
        cmocka_unit_test(a_message_outside_the_log_waits_for_the_store),
        cmocka_unit_test(a_supplied_message_is_reported_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
