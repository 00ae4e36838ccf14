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

/* HIGHER relays a TAKE of FAR. */
static void
get_relayed_take(struct desk *d, uint64_t stamp)
{
    get(d, 1, &(struct frame){.kind = FRAME_TAKE, .take = take_from(FAR, stamp)});
}

/* Broken when a broker that has just started gets no question, answer or refusal, because its TAKE
 * was faster than the news of its links.  Both brokers would then send the client's will. */
static void
replies_go_back_through_the_relay_if_no_path_is_known(void **state)
{
    (void)state;
    struct desk d;
    open_with_peers(&d);
    get_paths(&d, 0, 1);
    get_relayed_take(&d, 9);
    turn(&d);
    uint64_t give = last_effect(&d, EFFECT_ASKED, 0)->asked.give;
    step(&d, &(struct fact){.kind = FACT_GIVE, .give = {.give = give, .doubted_stamp = 5}});
    const struct frame *question = last_frame(&d, 1, FRAME_TAKE);
    assert_non_null(question);
    assert_int_equal(question->take.route.to.port, FAR);

    get_give(&d, FAR, question->take.id, &no_session);
    turn(&d);
    const struct frame *answer = last_frame(&d, 1, FRAME_GIVE);
    assert_non_null(answer);
    assert_int_equal(answer->give.route.to.port, FAR);

    get_relayed_take(&d, start_take(&d).stamp - 1);
    const struct frame *refusal = last_frame(&d, 1, FRAME_GIVE);
    assert_non_null(refusal);
    assert_int_equal(refusal->give.what.kind, HANDOVER_NEWER);
    close_desk(&d);
}

/* Broken when a reply is sent to a broker that is no member, on a closed link, or to a peer that
 * does not know the frame. */
static void
a_reply_needs_a_member_and_a_link_that_can_relay(void **state)
{
    (void)state;
    struct desk        d;
    const struct addr  far   = at_port(FAR);
    const struct frame reply = {.kind = FRAME_GIVE};
    open_with_peers(&d);
    assert_false(route_reply(d.b, 1, &far, &reply));

    get_paths(&d, 0, 1);
    close_link(&d, 1);
    assert_false(route_reply(d.b, 1, &far, &reply));

    struct frame hello       = hello_of(HIGHER + 1, PEER_NONCE);
    hello.hello.capabilities = CAN_RECORDS;
    open_link(&d, 1, 0);
    get(&d, 1, &hello);
    assert_int_equal(d.b->link[1].state, LINK_UP);
    assert_false(route_reply(d.b, 1, &far, &reply));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_take_is_not_relayed_back),
        cmocka_unit_test(a_take_does_not_wait_for_a_broker_without_a_path),
        cmocka_unit_test(a_refusal_that_cannot_be_retried_counts_as_no_answer),
        cmocka_unit_test(replies_go_back_through_the_relay_if_no_path_is_known),
        cmocka_unit_test(a_reply_needs_a_member_and_a_link_that_can_relay),
    };
    return cmocka_run_group_tests_name("broker_route", tests, NULL, NULL);
}
