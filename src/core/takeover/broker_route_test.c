/* TAKE and GIVE on their way to a broker with which there is no direct link. */
#include "tests/takeover_kit.h"

enum { FAR = 3005 }; /* the port of that broker */
enum { VIA_LOWER = 1 << 0, VIA_HIGHER = 1 << 1 };

/* Tells the broker under test that both of its peers hear it, and which of them have a link with
 * FAR.  `count` must rise from call to call. */
static void
get_paths(struct desk *d, uint32_t via, uint64_t count)
{
    enum { HEARS_FAR = 1 << 2, HEARS_SELF = 1 << 3 };
    const struct member_info member[] = {{.addr = at_port(LOWER)},
                                         {.addr = at_port(HIGHER)},
                                         {.addr = at_port(FAR)},
                                         {.addr = at_port(SELF_PORT)}};
    const struct member_row  row[]    = {{0, true, PEER_NONCE, count, HEARS_SELF | HEARS_FAR},
                                         {1, true, PEER_NONCE, count, HEARS_SELF | HEARS_FAR},
                                         {2, true, PEER_NONCE, count, via}};
    get(d, 0, &(struct frame){.kind = FRAME_MEMBERS, .members = {member, row, 4, 3}});
}

/* Broken when a TAKE is relayed back to the broker that it came from, or when its sender waits
 * although there is no other path. */
static void
a_take_is_not_relayed_back(void **state)
{
    (void)state;
    struct desk       d;
    struct frame_take take = take_from(LOWER, 9);
    take.route.to          = at_port(FAR);
    open_with_peers(&d);
    get_paths(&d, VIA_LOWER | VIA_HIGHER, 1);
    get_take(&d, take);
    assert_null(last_frame(&d, 0, FRAME_TAKE));
    assert_non_null(last_frame(&d, 1, FRAME_TAKE));

    get_paths(&d, VIA_HIGHER, 2);
    take.route.from = at_port(HIGHER);
    get_take(&d, take);
    assert_null(last_frame(&d, 1, FRAME_TAKE));
    assert_null(last_frame(&d, 0, FRAME_TAKE));
    const struct frame *answer = last_frame(&d, 1, FRAME_GIVE);
    assert_non_null(answer);
    assert_int_equal(answer->give.route.from.port, FAR);
    assert_int_equal(answer->give.what.kind, HANDOVER_NOTHING);
    close_desk(&d);
}

/* Broken when a client waits for brokers that still count as reachable after their links have
 * closed, or when the front is not told that their answers are missing. */
static void
a_take_does_not_wait_for_a_broker_without_a_path(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_paths(&d, VIA_LOWER, 1);
    close_link(&d, 0);
    close_link(&d, 1);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_TAKE, .take = {.key = CLIENT_KEY}}),
                     ERR_OK);
    assert_true(expect_taken(&d)->is_alone);
    close_desk(&d);
}

/* Broken when a client waits for a broker that has refused the TAKE and cannot be asked again, or
 * when the front is not told that this broker still has the client's old connection. */
static void
a_refusal_that_cannot_be_retried_counts_as_no_answer(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_paths(&d, VIA_LOWER, 1);
    uint64_t id = start_take(&d).id;
    get_give(&d, LOWER, id, &no_session);
    get_give(&d, HIGHER, id, &no_session);
    turn(&d);
    assert_null(last_effect(&d, EFFECT_TAKEN, 0));

    get_paths(&d, 0, 2);
    get_give(&d, FAR, id, &(struct handover){.kind = HANDOVER_NEWER, .stamp = 500});
    const struct client_taken *taken = expect_taken(&d);
    assert_int_equal(taken->err, ERR_OK);
    assert_true(taken->is_alone);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_take_is_not_relayed_back),
        cmocka_unit_test(a_take_does_not_wait_for_a_broker_without_a_path),
        cmocka_unit_test(a_refusal_that_cannot_be_retried_counts_as_no_answer),
    };
    return cmocka_run_group_tests_name("broker_route", tests, NULL, NULL);
}
