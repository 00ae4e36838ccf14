/* Tests of large messages, which have a batch of their own, and of peers that cannot take them. */
#include "core/log/batch.h"
#include "core/broker_part.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_erased.h"
#include "tests/broker_kit.h"

enum { LONG_BYTES = 2 * BATCH_BODY_BYTES_MAX };

static void
link_that_can(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, port);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    assert_refused(d, link, 0);
}

static bool
member_takes_long(const struct desk *d, uint16_t port)
{
    const struct addr a    = at_port(port);
    int               slot = roster_find(broker_roster(d->b), &a);
    assert_true(slot >= 0);
    /* The members of these tests have both capabilities or neither. */
    assert_int_equal(broker_knows_shares(d->b, (uint8_t)slot),
                     broker_takes_long(d->b, (uint8_t)slot));
    assert_int_equal(broker_knows_inquiries(d->b, (uint8_t)slot),
                     broker_takes_long(d->b, (uint8_t)slot));
    return broker_takes_long(d->b, (uint8_t)slot);
}

static const struct msg *
pushed(const struct desk *d, uint32_t link)
{
    for (uint32_t i = 0; i < d->last.count; i++) {
        const struct effect *e = &d->last.at[i];
        if (e->kind == EFFECT_SEND && e->send.link == link && e->send.frame.kind == FRAME_PUSH)
            return e->send.frame.push.batch->msg;
    }
    fail_msg("nothing was pushed to link %u", link);
    return NULL;
}

/* The broker takes it over; where it is. */
static const uint8_t *
publish_long(struct desk *d)
{
    struct buf body;
    uint8_t   *bytes;
    buf_init(&body, 0);
    assert_int_equal(buf_room(&body, LONG_BYTES, &bytes), ERR_OK);
    memset(bytes, 'x', LONG_BYTES);
    buf_grew(&body, LONG_BYTES);
    struct fact f = {.kind    = FACT_PUBLISH,
                     .publish = {.topic = STR("t"), .body = buf_str(&body), .memory = &body}};
    assert_int_equal(step(d, &f), ERR_OK);
    assert_int_equal(body.cap, 0);
    return bytes;
}

/* Broken when a large message is copied, blocks all later messages for an older release, or counts
 * as stored on a disk that has only its digest. */
static void
who_takes_none_gets_its_digest(void **state)
{
    (void)state;
    struct desk d;
    uint32_t    copies;
    open_desk(&d);
    link_that_can(&d, 0, 3000, CAPABILITIES);
    link_that_can(&d, 1, 3002, CAN_PART | CAN_RECORDS);
    assert_int_equal(publish(&d, "small"), ERR_OK);
    turn(&d);
    store_answers_all(&d, ERR_OK);
    turn(&d);
    assert_true(member_takes_long(&d, 3000) && !member_takes_long(&d, 3002));

    const uint8_t *bytes = publish_long(&d);
    turn(&d);
    const struct msg *whole = pushed(&d, 0), *bare = pushed(&d, 1);
    assert_ptr_equal(whole->body.p, bytes);
    assert_int_equal(whole->body.n, LONG_BYTES);
    assert_int_equal(bare->flags, MSG_DIGEST_ONLY);
    assert_true(hash128_eq(bare->digest, whole->digest));
    store_answers_all(&d, ERR_OK);
    turn(&d);

    struct mark mark = broker_vector(d.b)->at[0];
    assert_int_equal(mark.seq, 2);
    get_heads(&d, 0, mark.stream, 2);
    get_heads(&d, 1, mark.stream, 2);
    assert_false(broker_has_copies(d.b, &(struct copies_ask){mark, 3, true}, &copies));
    assert_int_equal(copies, 2);
    assert_true(broker_has_copies(d.b, &(struct copies_ask){mark, 3, false}, &copies));
    close_desk(&d);
}

/* Broken when an older release is sent a flag that it refuses, or a newer one looks for messages
 * that nobody keeps. */
static void
what_was_replaced_is_told_to_who_knows_it(void **state)
{
    (void)state;
    const struct msg         msg[] = {{.topic = STR("t"), .body = STR("b")},
                                      {.flags = MSG_DIGEST_ONLY | MSG_REPLACED, .digest = {{7}}}};
    const struct batch_parts parts = {
        .stream = 7, .first = 2, .lamport_first = 1, .msg = msg, .count = 2};
    static struct gossip g;
    struct batch        *b     = batch_make(&parts), *older;
    struct gossip_link   knows = {.peer = {.capabilities = CAPABILITIES}};
    struct gossip_link not     = {.peer = {.capabilities = CAN_PART}};
    struct out out;
    out_init(&out);
    assert_ptr_equal(link_fit(&g, &knows, &out, b), b);
    older = link_fit(&g, &not, &out, b);
    assert_int_equal(older->msg[1].flags, MSG_DIGEST_ONLY);
    assert_true(hash128_eq(b->chain, older->chain) && str_eq(older->msg[0].body, STR("b")));
    out_fini(&out);
    blob_drop(b);
}

/* Broken when an older release closes its link because of a large live message, or the missed
 * message is not counted. */
static void
long_live_messages_go_to_who_takes_them(void **state)
{
    (void)state;
    static struct gossip     g;
    static uint8_t           bytes[LONG_BYTES];
    const struct msg         msg   = {.topic = STR("t"), .body = {bytes, sizeof bytes}};
    const struct batch_parts parts = {.lamport_first = 1, .msg = &msg, .count = 1};
    struct batch            *b     = batch_make(&parts);
    struct out               out;
    out_init(&out);
    g.link[0].up = g.link[1].up = true;
    g.link[0].peer.capabilities = CAPABILITIES;
    gossip_push_live(&g, &out, b);
    assert_int_equal(out.count, 1);
    assert_int_equal(out.at[0].send.link, 0);
    assert_int_equal(g.live_missed, 1);
    out_fini(&out);
    blob_drop(b);
}

/* Broken when an idle broker stalls all clients by freeing the memory of large messages at once, or
 * never frees it. */
static void
memory_is_given_back_in_steps(void **state)
{
    enum { COUNT = 16 };
    (void)state;
    struct desk          d;
    struct broker_config config = usual_config();
    config.options.tail_bytes   = 64 << 20;
    open_desk_with(&d, &config);
    for (int i = 0; i < COUNT; i++) {
        publish_long(&d);
        turn(&d);
        store_answers_all(&d, ERR_OK);
    }
    assert_true(blob_bytes_used() - d.blobs > (size_t)COUNT * LONG_BYTES);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_IDLE}), ERR_OK);
    uint32_t turns = 0;
    for (size_t had = blob_bytes_used(); broker_deadline(d.b).ms == 0; had = blob_bytes_used()) {
        turn(&d);
        assert_in_range(had - blob_bytes_used(), 1, TAIL_STEP_BYTES + LONG_BYTES);
        turns++;
    }
    assert_in_range(turns, 2, 4);
    assert_true(blob_bytes_used() - d.blobs < LONG_BYTES);
    close_desk(&d);
}

/* Broken when an upgraded broker does not look for the large messages of which it has only the
 * digest. */
static void
an_upgraded_broker_looks_for_digests(void **state)
{
    (void)state;
    const struct stream_state stream = {.stream = 7, .head = 1, .stamp = 1, .origin = STR("a:1")};
    struct recovered          was    = {
                    .stream = &stream, .stream_count = 1, .lsn = 1, .lsn_first = 1, .stamp = 1};
    for (uint32_t has_bare = 0; has_bare < 2; has_bare++) {
        struct desk          d;
        struct broker_config config = usual_config();
        config.recovered            = &was;
        was.bare_from               = has_bare;
        open_desk_with(&d, &config);
        turn(&d);
        uint32_t reads = 0;
        for (uint32_t i = 0; i < d.last.count; i++)
            reads += d.last.at[i].kind == EFFECT_READ && d.last.at[i].read.read.start == READ_BARE;
        assert_int_equal(reads, has_bare);
        close_desk(&d);
    }
}

/* Broken if a peer is sent a reason or a topic for which it would close the link. */
static void
reasons_go_only_to_peers_that_know_them(void **state)
{
    (void)state;
    static struct gossip g;
    struct out           out;
    out_init(&out);
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        const struct msg    m    = {.flags = MSG_ERASED | MSG_EXPIRED | MSG_NAMED,
                                    .topic = is_damaged ? STR("#") : STR("t")};
        struct gossip_link  link = {.peer.capabilities =
                                       is_damaged ? CAPABILITIES : CAN_PART | CAN_LONG};
        struct batch       *b    = batch_make(&(struct batch_parts){
                     .stream = 7, .first = 2, .lamport_first = 1, .msg = &m, .count = 1});
        const struct batch *fit  = link_fit(&g, &link, &out, b);
        assert_true(fit->msg->flags == MSG_ERASED && fit->msg->topic.n == 0);
        assert_true(hash128_eq(b->chain, fit->chain));
        blob_drop(b);
    }
    out_fini(&out);
}

/* Broken if a broker asks for messages that it would erase, or that no other member can have. */
static void
only_brokers_without_a_rule_miss_erased_messages(void **state)
{
    (void)state;
    const struct topic_rule     rule    = {.filter = STR("t"), .store = true, .keep = 1};
    const struct broker_options options = {.rule = &rule, .rule_count = 1};
    const struct msg            m       = {.flags = MSG_ERASED | MSG_NAMED, .topic = STR("t")};
    const struct batch          b       = {.msg = &m, .count = 1};
    struct desk                 d;
    open_desk(&d);
    link_that_can(&d, 0, 3000, CAPABILITIES);
    assert_false(bare_misses_erased(broker_gossip(d.b), &b));
    link_that_can(&d, 1, 3002, CAPABILITIES);
    assert_true(bare_misses_erased(broker_gossip(d.b), &b));
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_OPTIONS, .options = &options}), ERR_OK);
    assert_false(bare_misses_erased(broker_gossip(d.b), &b));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_takes_none_gets_its_digest),
        cmocka_unit_test(long_live_messages_go_to_who_takes_them),
        cmocka_unit_test(what_was_replaced_is_told_to_who_knows_it),
        cmocka_unit_test(only_brokers_without_a_rule_miss_erased_messages),
        cmocka_unit_test(reasons_go_only_to_peers_that_know_them),
        cmocka_unit_test(an_upgraded_broker_looks_for_digests),
        cmocka_unit_test(memory_is_given_back_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
