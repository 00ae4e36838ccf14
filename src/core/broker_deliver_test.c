#include "core/broker.h"

#include "tests/broker_kit.h"

static uint64_t
subscribe_from(struct desk *d, struct str filter, uint64_t lsn)
{
    const struct fact f = {
        .kind      = FACT_SUBSCRIBE,
        .subscribe = {.filter = &filter, .filter_count = 1, .from = FROM_LSN, .lsn = lsn}};
    assert_int_equal(step(d, &f), ERR_OK);
    return d->last.session;
}

static uint64_t
pull(struct desk *d, uint64_t session)
{
    struct entry e;
    return broker_pull(d->b, session, &e) == ERR_OK ? e.lsn : 0;
}

/* Broken if a client that resumes at its position, and then changes its filters there, misses a
 * message or gets one twice. */
static void
a_place_and_its_filters(void **state)
{
    (void)state;
    struct desk      d;
    const struct str add = STR("other"), drop = STR("t");
    open_desk(&d);
    for (int i = 0; i < 3; i++) {
        publish(&d, "x");
        settle(&d);
    }
    uint64_t session = subscribe_from(&d, STR("t"), 2);
    assert_int_equal(broker_lsn(d.b, session), 2);
    assert_int_equal(pull(&d, session), 2);
    assert_int_equal(broker_lsn(d.b, session), 3);
    const struct filter_change change = {&add, &drop, 1, 1};
    assert_int_equal(broker_change_filters(d.b, session, &change), ERR_OK);
    assert_int_equal(pull(&d, session), 0);
    assert_int_equal(broker_lsn(d.b, session), 4);
    close_desk(&d);
}

/* Broken if a sudden change of the wall clock goes unnoticed, so that messages get the wrong
 * time. */
static void
a_clock_that_is_set_counts_at_once(void **state)
{
    (void)state;
    struct desk       d;
    const struct wall later = {1700000005000};
    open_desk(&d);
    broker_step(d.b, d.now, (struct wall){0}, &(struct fact){.kind = FACT_TURN}); /* of 1970 */
    settle(&d);
    publish(&d, "x");
    const struct effects e = broker_step(d.b, d.now, later, &(struct fact){.kind = FACT_TURN});
    assert_int_equal(e.count, 1);
    assert_int_equal(e.at[0].kind, EFFECT_PERSIST);
    assert_int_equal(e.at[0].persist.batch->wall.ms, later.ms);
    commit_drop(&(struct commit){.kind = COMMIT_BATCH, .batch = e.at[0].persist.batch});
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_place_and_its_filters),
        cmocka_unit_test(a_clock_that_is_set_counts_at_once),
    };
    return cmocka_run_group_tests_name("broker_deliver", test, NULL, NULL);
}
