/* Tests that only one copy of each batch crosses a narrow uplink, and of batches that are still
 * queued. */
#include "core/gossip/gossip_part.h"

#include "tests/gossip_kit.h"

enum { OWN = 7, OTHER = 9, LINKS = 3 };

static void
open_narrow(struct desk *d)
{
    open_with(d, LINKS);
    for (uint32_t i = 0; i < LINKS; i++)
        gossip_link_peer(&d->g, i, (struct gossip_peer){STR("host"), 3000, CAPABILITIES});
}

/* Published here, and on disk. */
static void
publish(struct desk *d, struct writer *w)
{
    struct batch *b = write_one(w);
    clear(d);
    blob_keep(b);
    journal_put(&d->j, b);
    gossip_push(&d->g, &d->out, b, false);
    gossip_changed(&d->g, d->now);
    out_drop(&d->out, b);
}

static void
turn_in(struct desk *d, uint64_t ms)
{
    wait_ms(d, ms);
    turn(d);
}

/* The head of ours that the link was told in the last turn; 0: none. */
static uint64_t
told(const struct desk *d, uint32_t link)
{
    const struct frame *f = sent(d, link, FRAME_HEADS, 0);
    return f && f->heads.count > 0 ? f->heads.head[0].head : 0;
}

/* Up to where the last turn let it pull that; it was told something. */
static uint64_t
may_pull(const struct desk *d, uint32_t link)
{
    const struct frame *f = sent(d, link, FRAME_HEADS, 0);
    assert_non_null(f);
    return f->heads.hold_off.stream == OWN ? f->heads.hold_off.seq
                                           : journal_find(&d->j, OWN)->visible;
}

static void
get_head_held_off(struct desk *d, uint32_t link, struct head h, uint64_t upto)
{
    const struct frame_heads heads = {
        .flags = HEADS_FULL, .head = &h, .count = 1, .hold_off = {h.stream, upto}};
    gossip_on_heads(&d->g, &d->j, link, &heads, d->now);
}

/* Broken when each peer gets a copy over an uplink that is too narrow for one, when the others
 * may pull a batch here before they can get it from the carrier, or never, or when they are not
 * told that it is here. */
static void
one_peer_carries_it_to_the_others(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_narrow(&d);
    publish(&d, &w);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(count_sent(&d, i, FRAME_PUSH), 1);
    turn_in(&d, 0);
    turn_in(&d, HEADS_SOON_MS);
    assert_int_equal(told(&d, 0), 1);
    assert_int_equal(may_pull(&d, 0), 0); /* it comes by itself */
    assert_true(gossip_deadline(&d.g).ms <= d.now.ms + NARROW_MS);
    turn_in(&d, NARROW_MS);
    uint32_t carrier = d.g.carrier;
    assert_in_range(carrier, 0, LINKS - 1);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(count_sent(&d, i, FRAME_PART), i != carrier);

    publish(&d, &w);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(count_sent(&d, i, FRAME_PUSH), i == carrier);
    turn_in(&d, NARROW_HEADS_MS);
    for (uint32_t i = 0; i < LINKS; i++) {
        assert_int_equal(told(&d, i), 2);
        assert_int_equal(may_pull(&d, i), 0);
    }
    get_heads(&d, carrier, 0, OWN, 1);
    turn_in(&d, 0);
    turn_in(&d, NARROW_HEADS_MS);
    assert_int_equal(may_pull(&d, (carrier + 1) % LINKS), 1);

    for (uint32_t i = 0; i < LINKS; i++)
        gossip_on_sent(&d.g, i, 0);
    get_heads(&d, carrier, 0, OWN, 2);
    turn_in(&d, 0);
    turn_in(&d, NARROW_REST_MS);
    assert_int_equal(d.g.carrier, carrier); /* the others still get it from there */
    get_heads(&d, (carrier + 1) % LINKS, 0, OWN, 2);
    get_heads(&d, (carrier + 2) % LINKS, HEADS_NO_STORE, 0, 0); /* it would wait for ever */
    turn_in(&d, 0);
    assert_int_equal(d.g.carrier, LINKS_MAX);
    get_heads(&d, (carrier + 2) % LINKS, 0, OWN, 2);
    publish(&d, &w);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(count_sent(&d, i, FRAME_PUSH), 1);
    close_desk(&d);
}

/* Broken when what is published waits for ever for a carrier that takes nothing, or is gone. */
static void
another_one_carries_when_the_first_does_not(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_narrow(&d);
    publish(&d, &w);
    turn_in(&d, 0);
    turn_in(&d, NARROW_MS);
    uint32_t first = d.g.carrier;
    turn_in(&d, CARRIER_MS - 1);
    assert_int_equal(d.g.carrier, first);
    turn_in(&d, 1);
    uint32_t second = d.g.carrier;
    assert_true(second != first && second < LINKS);
    turn_in(&d, NARROW_HEADS_MS);
    assert_int_equal(may_pull(&d, second), 1);               /* it pulls what it was not pushed */
    assert_int_equal(count_sent(&d, first, FRAME_HEADS), 0); /* and this one no more than before */
    gossip_link_down(&d.g, &d.j, second, d.now);
    turn_in(&d, 0);
    assert_true(d.g.carrier != second && d.g.carrier < LINKS);
    for (uint32_t i = 0; i < LINKS; i++)
        if (i != second)
            gossip_link_down(&d.g, &d.j, i, d.now);
    turn_in(&d, 0);
    assert_int_equal(d.g.carrier, LINKS_MAX);
    close_desk(&d);
}

/* Broken when peers may not pull a batch although no carrier has it. */
static void
all_may_pull_when_nobody_can_carry(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_narrow(&d);
    publish(&d, &w);
    turn_in(&d, 0);
    turn_in(&d, NARROW_MS);
    assert_in_range(d.g.carrier, 0, LINKS - 1);
    for (uint32_t i = 0; i < LINKS; i++)
        get_heads(&d, i, HEADS_CATCHING_UP, 0, 0);
    turn_in(&d, 0);
    assert_int_equal(d.g.carrier, LINKS_MAX);
    for (uint32_t i = 0; i < LINKS; i++)
        gossip_on_sent(&d.g, i, 0);
    turn_in(&d, 0);
    turn_in(&d, NARROW_HEADS_MS);
    for (uint32_t i = 0; i < LINKS; i++)
        assert_int_equal(may_pull(&d, i), 1);
    close_desk(&d);
}

/* Broken when a push that a peer dropped can be pulled only once the queue is empty: that of a busy
 * publisher never is. */
static void
what_left_a_queue_may_be_pulled(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OWN);
    open_with(&d, 1);
    gossip_link_peer(&d.g, 0, (struct gossip_peer){STR("host"), 3000, CAPABILITIES});
    publish(&d, &w);
    gossip_on_sent(&d.g, 0, 1000);
    publish(&d, &w);
    gossip_on_sent(&d.g, 0, 1600); /* 2 was sealed, and some of 1 has left */
    turn_in(&d, HEADS_SOON_MS);
    assert_int_equal(told(&d, 0), 2);
    assert_int_equal(may_pull(&d, 0), 0);
    gossip_on_sent(&d.g, 0, 900);
    gossip_on_sent(&d.g, 0, 500); /* with 1000 bytes 1 has left */
    turn_in(&d, 0);
    turn_in(&d, HEADS_SOON_MS);
    assert_int_equal(may_pull(&d, 0), 1);
    close_desk(&d);
}

/* Broken when one pull gets all that was published here, which the carrier passes on. */
static void
a_pull_gets_what_others_have(void **state)
{
    (void)state;
    const struct vector none = {0};
    struct desk         d;
    struct writer       w = writer_of(OWN);
    open_narrow(&d);
    for (int i = 0; i < 3; i++)
        publish(&d, &w);
    turn_in(&d, 0);
    turn_in(&d, NARROW_MS);
    uint32_t other = (d.g.carrier + 1) % LINKS;
    get_heads(&d, d.g.carrier, 0, OWN, 1);
    gossip_on_pull(&d.g, other, &(struct frame_pull){.have = none, .credit = CREDIT_BYTES});
    turn_in(&d, 0);
    assert_int_equal(count_sent(&d, other, FRAME_PUSH), 1);
    turn_in(&d, 0);
    assert_int_equal(count_sent(&d, other, FRAME_PUSH), 0);
    gossip_on_sent(&d.g, d.g.carrier, 0); /* else they come by themselves */
    gossip_on_pull(&d.g, d.g.carrier, &(struct frame_pull){.have = none, .credit = CREDIT_BYTES});
    turn_in(&d, 0);
    assert_int_equal(count_sent(&d, d.g.carrier, FRAME_PUSH), 3);
    close_desk(&d);
}

/* Broken when a peer that waits for the carrier, whose uplink may be narrow too, asks the origin
 * too soon, or never. */
static void
a_narrow_origin_is_asked_last(void **state)
{
    (void)state;
    enum { ORIGIN, CARRIER };
    struct desk d;
    open_with(&d, 2);
    get_head_held_off(&d, ORIGIN, (struct head){.stream = OTHER, .head = 9}, 2);
    get_heads(&d, CARRIER, 0, OTHER, 2);
    turn_in(&d, 0);
    assert_int_equal(count_sent(&d, CARRIER, FRAME_PULL), 1);
    for (uint64_t ms = 0; ms < CARRIER_MS - PULL_RETRY_MS; ms += PULL_RETRY_MS) {
        turn_in(&d, PULL_RETRY_MS);
        assert_int_equal(count_sent(&d, CARRIER, FRAME_PULL), 0);
        assert_int_equal(count_sent(&d, ORIGIN, FRAME_PULL), 0);
    }
    assert_int_equal(gossip_deadline(&d.g).ms, d.now.ms + PULL_RETRY_MS);
    turn_in(&d, PULL_RETRY_MS);
    assert_int_equal(count_sent(&d, ORIGIN, FRAME_PULL), 1);
    close_desk(&d);
}

/* Broken when a holder that does not answer is waited for as if it were a carrier, while somebody
 * else could be asked, or has to be. */
static void
others_are_asked_soon(void **state)
{
    (void)state;
    enum { ORIGIN, CARRIER, THIRD, ANOTHER = 11 };
    struct desk d;
    open_with(&d, 3);
    get_head_held_off(&d, ORIGIN, (struct head){.stream = OTHER, .head = 9}, 2);
    get_heads(&d, CARRIER, 0, OTHER, 2);
    get_heads(&d, THIRD, 0, OTHER, 2);
    turn_in(&d, 0);
    turn_in(&d, LACK_MS);
    uint32_t first = d.g.pull_link;
    turn_in(&d, PULL_RETRY_MS);
    assert_int_equal(d.g.pull_link, CARRIER + THIRD - first);
    close_desk(&d);

    open_with(&d, 2);
    get_heads(&d, CARRIER, 0, ANOTHER, 2);
    turn_in(&d, 0);
    turn_in(&d, LACK_MS);
    get_head_held_off(&d, ORIGIN, (struct head){.stream = OTHER, .head = 9}, 2);
    assert_int_equal(d.g.pull_link, CARRIER);
    turn_in(&d, PULL_RETRY_MS);
    assert_int_equal(d.g.pull_link, ORIGIN); /* nobody else has any of it */
    close_desk(&d);

    open_with(&d, 2);
    get_head_held_off(&d, ORIGIN, (struct head){.stream = OTHER, .head = 9}, 0);
    get_heads(&d, CARRIER, 0, OTHER, 2);
    turn_in(&d, 0);
    turn_in(&d, LACK_MS);
    turn_in(&d, PULL_RETRY_MS);
    assert_int_equal(count_sent(&d, CARRIER, FRAME_PULL), 1); /* again */
    close_desk(&d);
}

/* Broken when a peer that answered a pull, and has received more since, is passed over as if it had
 * not answered. */
static void
a_holder_that_got_more_is_asked_again(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(OTHER);
    open_with(&d, 2);
    get_heads(&d, 0, 0, OTHER, 1);
    turn_in(&d, 0);
    turn_in(&d, LACK_MS);
    assert_int_equal(count_sent(&d, 0, FRAME_PULL), 1);
    get_heads(&d, 0, 0, OTHER, 2);
    get_heads(&d, 1, 0, OTHER, 2);
    assert_int_equal(get(&d, 0, write_one(&w), PUSH_PULLED), ERR_OK);
    turn_in(&d, 0);
    assert_false(d.g.pulling);
    assert_int_equal(d.g.pull_idle, LINKS_MAX);
    turn_in(&d, LACK_MS);
    assert_true(d.g.pulling);
    close_desk(&d);
}

/* Broken when messages count as lost although their origin has them and only limits pulls for now;
 * or when the origin is asked despite that limit, or never. */
static void
what_is_held_off_is_there(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w    = writer_of(OTHER);
    struct vector none = {0};
    open_with(&d, 2);
    for (int i = 0; i < 3; i++)
        blob_drop(write_one(&w));
    get_head_held_off(&d, 0, (struct head){.stream = OTHER, .head = 3}, 0);
    get_floor(&d, 1, OTHER, 3, 3);
    assert_int_equal(gossip_lack(&d.g), 3);
    assert_false(gossip_has_caught_up(&d.g));
    const struct frame_gap gap = gap_upto(&w, 1, &none);
    assert_int_equal(get_gap(&d, 1, &gap), ERR_OK);
    for (int i = 0; i < 20; i++) {
        turn_in(&d, OFFER_WAIT_MS / 10);
        assert_int_equal(count_sent(&d, 0, FRAME_PULL), 0);
    }
    assert_int_equal(d.g.gaps, 0);
    get_heads(&d, 0, 0, 0, 0);
    turn_in(&d, PULL_RETRY_MS);
    assert_int_equal(count_sent(&d, 0, FRAME_PULL), 1);
    close_desk(&d);
}

/* Broken when a broker that lacks many messages which are being pushed to it stops those pushes, as
 * if it had to catch up. */
static void
what_comes_by_itself_is_not_caught_up_with(void **state)
{
    (void)state;
    struct desk d;
    open_with(&d, 1);
    get_head_held_off(&d, 0, (struct head){.stream = OTHER, .head = 2 * CATCH_UP_ABOVE}, 1);
    turn(&d);
    assert_false(d.g.catching_up);
    get_heads(&d, 0, 0, 0, 0);
    turn(&d);
    assert_true(d.g.catching_up);
    close_desk(&d);
}

/* Broken when a message is let in without what it depends on, while that arrives. */
static void
what_arrives_is_waited_for(void **state)
{
    (void)state;
    struct desk       d;
    struct writer     w   = writer_of(OTHER);
    const struct mark dep = {OWN, 1};
    open_narrow(&d);
    assert_int_equal(
        get(&d, 0, write_batch(&w, (struct writing){.deps = &dep, .deps_count = 1}), 0), ERR_OK);
    for (int i = 0; i < 30; i++) {
        gossip_on_bytes(&d.g, &d.j, 1, FRAME_PUSH, dep, d.now);
        turn_in(&d, CAUSAL_WAIT_MS / 10);
        assert_int_equal(d.g.waived, 0);
    }
    gossip_on_bytes(&d.g, &d.j, 1, FRAME_PING, dep, d.now);
    gossip_on_bytes(&d.g, &d.j, 1, FRAME_PUSH, (struct mark){OWN, 5}, d.now); /* behind a hole */
    turn_in(&d, CAUSAL_WAIT_MS);
    assert_int_equal(d.g.waived, 1);
    close_desk(&d);
}

/* Broken when a puller takes some other broker for the one that published, or asks that first. */
static void
an_origin_is_known_by_its_name(void **state)
{
    (void)state;
    const struct gossip_link l = {.peer = {STR("::1"), 3000, CAN_PART}};
    assert_true(narrow_is_origin(&l, STR("::1:3000")));
    assert_false(narrow_is_origin(&l, STR("::1:3001")));
    assert_false(narrow_is_origin(&l, STR("::2:3000")));
    assert_false(narrow_is_origin(&l, STR("")));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(one_peer_carries_it_to_the_others),
        cmocka_unit_test(another_one_carries_when_the_first_does_not),
        cmocka_unit_test(all_may_pull_when_nobody_can_carry),
        cmocka_unit_test(what_left_a_queue_may_be_pulled),
        cmocka_unit_test(a_pull_gets_what_others_have),
        cmocka_unit_test(a_narrow_origin_is_asked_last),
        cmocka_unit_test(others_are_asked_soon),
        cmocka_unit_test(a_holder_that_got_more_is_asked_again),
        cmocka_unit_test(what_is_held_off_is_there),
        cmocka_unit_test(what_comes_by_itself_is_not_caught_up_with),
        cmocka_unit_test(what_arrives_is_waited_for),
        cmocka_unit_test(an_origin_is_known_by_its_name),
    };
    return cmocka_run_group_tests_name("gossip_narrow", test, NULL, NULL);
}
