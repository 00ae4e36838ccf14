/* A broker that starts empty waits for the records of its cluster: what ends that wait. */
#include "core/newcomer.h"

#include "core/members/ready.h"

#include "core/broker.h"
#include "core/gossip/compare.h"
#include "tests/broker_kit.h"

enum { FIRST = 3000, SECOND = 3002, NEW = RECORDS_WAITING, LOOKING = NEW | RECORDS_LOOKING };

static void
name_broker(struct desk *d, uint16_t port, bool are_all_found)
{
    struct fact fact = {.kind = FACT_SEED, .seed = {.are_all_found = are_all_found}};
    if (port != 0)
        fact.seed.addr = at_port(port);
    step(d, &fact);
}

/* A newcomer whose options name `count` other brokers: FIRST, and then SECOND. */
static void
open_newcomer(struct desk *d, uint32_t count)
{
    struct broker_config config = usual_config();
    config.is_newcomer          = true;
    config.places               = count;
    open_desk_with(d, &config);
    for (uint32_t i = 0; i < count; i++)
        name_broker(d, i == 0 ? FIRST : SECOND, i + 1 == count);
    settle(d);
}

static void
link_peer(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, port);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    get(d, link, &(struct frame){.kind = FRAME_MEMBERS});
    assert_refused(d, link, 0);
}

/* The disk answers the first read of records since forget_seen(). */
static void
read_records(struct desk *d)
{
    static const struct record_sum sum = {{0}, 0};
    struct page                   *p   = blob_new(sizeof *p);
    assert_non_null(seen_nth(d, EFFECT_READ, 0));
    p->records = record_set_copy(&(struct record_set){.sum = &sum, .sums = 1});
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(d, EFFECT_READ, 0)->a, p}});
}

/* Waits for the newcomer's question on `link`, and answers it. */
static void
answer_question(struct desk *d, uint32_t link, const struct record_set *answer)
{
    for (int i = 0; i <= NEWCOMER_REPEAT_MS / 100 && !seen_nth(d, EFFECT_READ, 0); i++)
        pass(d, 100);
    read_records(d);
    assert_non_null(sent(d, link, FRAME_SUMS));
    forget_seen(d);
    get(d, link, &(struct frame){.kind = FRAME_RECORDS, .records = *answer});
}

static void
compare_all(struct desk *d, uint32_t link, uint8_t flags)
{
    answer_question(d, link, &(struct record_set){.flags = flags});
    store_answers_all(d, ERR_OK);
    turn(d);
}

/* The flags of the newcomer's answer to a question from `link`. */
static uint64_t
ask_for_flags(struct desk *d, uint32_t link)
{
    static const struct record_sum sum = {{0}, 0};
    forget_seen(d);
    get(d, link, &(struct frame){.kind = FRAME_SUMS, .records = {.sum = &sum, .sums = 1}});
    read_records(d);
    return sent(d, link, FRAME_RECORDS)->a;
}

/* Broken when a new broker serves strangers because the others happen to be down. */
static void
time_alone_does_not_end_the_wait(void **state)
{
    (void)state;
    struct desk d;
    open_newcomer(&d, 1);
    pass(&d, 120000);
    assert_true(broker_is_newcomer(d.b));
    assert_int_equal(broker_readiness(d.b, d.now).kind, READINESS_NEWCOMER);
    assert_false(broker_readiness(d.b, d.now).accepts_publishes);
    assert_false(broker_has_records(d.b));

    step(&d, &(struct fact){.kind    = FACT_OPTIONS,
                            .options = &(struct broker_options){.accept_empty = true}});
    turn(&d);
    assert_false(broker_is_newcomer(d.b));
    assert_int_equal(broker_readiness(d.b, d.now).kind, READINESS_READY);
    close_desk(&d);
}

/* Broken when a new broker serves strangers as soon as it has some of the users. */
static void
the_wait_ends_when_the_last_record_is_stored(void **state)
{
    (void)state;
    struct desk d;
    open_newcomer(&d, 2);
    link_peer(&d, 0, FIRST, CAPABILITIES);
    answer_question(&d, 0, &(struct record_set){.upto = STR("user/1")});
    store_answers_all(&d, ERR_OK);
    turn(&d);
    assert_true(broker_is_newcomer(d.b));

    answer_question(&d, 0, &(struct record_set){.after = STR("user/1")});
    store_answers_all(&d, ERR_OK);
    turn(&d);
    assert_false(broker_is_newcomer(d.b));
    assert_int_equal(ask_for_flags(&d, 0), 0);
    close_desk(&d);
}

/* Broken when records count that the disk did not take, or that came from two different peers. */
static void
a_comparison_that_breaks_off_counts_for_nothing(void **state)
{
    (void)state;
    for (int disk_fails = 0; disk_fails < 2; disk_fails++) {
        struct desk d;
        open_newcomer(&d, 2);
        link_peer(&d, 0, FIRST, CAPABILITIES);
        answer_question(&d, 0, &(struct record_set){0});
        if (!disk_fails) {
            close_link(&d, 0);
            link_peer(&d, 0, SECOND, CAPABILITIES);
        }
        store_answers_all(&d, disk_fails ? ERR_FULL : ERR_OK);
        turn(&d);
        assert_true(broker_is_newcomer(d.b));
        close_desk(&d);
    }
}

/* Broken when two empty brokers vouch for each other while the broker with the users is down. */
static void
newcomers_wait_for_all_that_any_of_them_knows(void **state)
{
    (void)state;
    struct desk d;
    open_newcomer(&d, 2);
    pass(&d, NEWCOMER_LISTEN_MS);
    link_peer(&d, 0, FIRST, CAPABILITIES);
    compare_all(&d, 0, NEW);
    assert_true(broker_is_newcomer(d.b)); /* SECOND is missing */

    link_peer(&d, 1, SECOND, CAPABILITIES);
    compare_all(&d, 1, LOOKING);
    assert_true(broker_is_newcomer(d.b)); /* SECOND misses yet another broker */

    compare_all(&d, 0, NEW); /* the end of this round */
    compare_all(&d, 0, NEW);
    compare_all(&d, 1, NEW);
    assert_false(broker_is_newcomer(d.b));
    close_desk(&d);
}

/* Broken when a name without an address counts as a broker that has been asked, or when other
 * newcomers are not told of that name. */
static void
a_name_without_an_address_is_waited_for(void **state)
{
    (void)state;
    struct desk d;
    open_newcomer(&d, 1);
    name_broker(&d, 0, false);
    pass(&d, NEWCOMER_LISTEN_MS);
    link_peer(&d, 0, FIRST, CAPABILITIES);
    compare_all(&d, 0, NEW);
    assert_true(broker_is_newcomer(d.b));
    assert_int_equal(ask_for_flags(&d, 0), LOOKING);

    name_broker(&d, FIRST, true);
    turn(&d);
    assert_false(broker_is_newcomer(d.b));
    close_desk(&d);
}

/* Broken when the first broker of a cluster, which names nobody, opens on a new disk before the
 * others could call it; or when a broker that is really alone waits for ever. */
static void
a_broker_that_names_nobody_listens_for_callers(void **state)
{
    (void)state;
    for (int is_called = 0; is_called < 2; is_called++) {
        struct desk d;
        open_newcomer(&d, 0);
        struct newcomer alone;
        newcomer_init(&alone, true, 0, d.now);
        assert_int_equal(newcomer_deadline(&alone).ms, d.now.ms + NEWCOMER_LISTEN_MS);
        pass(&d, ROSTER_DIAL_MAX_MS);
        assert_true(broker_is_newcomer(d.b));
        if (is_called)
            link_peer(&d, 0, FIRST, CAPABILITIES);
        pass(&d, NEWCOMER_LISTEN_MS - ROSTER_DIAL_MAX_MS);
        assert_int_equal(broker_is_newcomer(d.b), is_called);
        close_desk(&d);
    }
}

/* Broken when a new broker cannot join brokers of older releases, or sends them unknown flags. */
static void
older_releases_can_be_joined(void **state)
{
    (void)state;
    struct desk d;
    open_newcomer(&d, 1);
    link_peer(&d, 0, FIRST, CAN_PART);
    pass(&d, NEWCOMER_LISTEN_MS);
    assert_false(broker_is_newcomer(d.b));
    close_desk(&d);

    open_newcomer(&d, 1);
    link_peer(&d, 0, FIRST, CAN_RECORDS);
    assert_int_equal(ask_for_flags(&d, 0), 0);
    forget_seen(&d);
    compare_all(&d, 0, 0);
    assert_false(broker_is_newcomer(d.b));
    close_desk(&d);
}

/* Broken if a broker that has restarted trusts its records before it has compared them. */
static void
a_restarted_broker_waits_for_one_comparison(void **state)
{
    (void)state;
    struct desk          d;
    struct broker_config config = usual_config();
    config.places               = 1;
    open_desk_with(&d, &config);
    name_broker(&d, FIRST, true);
    turn(&d);
    assert_false(broker_is_refused_by_all(d.b));
    step(&d, &(struct fact){.kind = FACT_DIAL_FAILED, .link = {.addr = at_port(FIRST)}});
    turn(&d);
    assert_true(broker_is_refused_by_all(d.b));
    link_peer(&d, 0, FIRST, CAN_RECORDS);
    store_answers_all(&d, ERR_OK);
    answer_question(&d, 0, &(struct record_set){0});
    turn(&d);
    assert_false(broker_has_records(d.b));
    store_answers_all(&d, ERR_OK);
    turn(&d);
    assert_true(broker_has_records(d.b));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_alone_does_not_end_the_wait),
        cmocka_unit_test(the_wait_ends_when_the_last_record_is_stored),
        cmocka_unit_test(a_comparison_that_breaks_off_counts_for_nothing),
        cmocka_unit_test(newcomers_wait_for_all_that_any_of_them_knows),
        cmocka_unit_test(a_name_without_an_address_is_waited_for),
        cmocka_unit_test(a_broker_that_names_nobody_listens_for_callers),
        cmocka_unit_test(older_releases_can_be_joined),
        cmocka_unit_test(a_restarted_broker_waits_for_one_comparison),
    };
    return cmocka_run_group_tests_name("newcomer", tests, NULL, NULL);
}
