/* Tests of when brokers write and compare records. */
#include "core/broker.h"
#include "core/broker_deletions.h"
#include "core/broker_part.h"
#include "core/gossip/compare.h"
#include "tests/broker_kit.h"

static void
link_of_release(struct desk *d, uint32_t link, uint16_t port, uint64_t nonce, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, nonce);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    get(d, link, &(struct frame){.kind = FRAME_MEMBERS});
    assert_refused(d, link, 0);
}

/* Broken when records are written while an older release would show them to its clients, or never
 * again once it was upgraded. */
static void
none_are_written_beside_an_older_release(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    turn(&d);
    assert_true(broker_may_record(d.b, d.now));
    link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
    assert_true(broker_may_record(d.b, d.now));
    link_of_release(&d, 1, 3002, 8, CAN_PART);
    assert_false(broker_may_record(d.b, d.now));
    close_link(&d, 1);
    turn(&d);
    assert_true(broker_may_record(d.b, d.now));
    link_of_release(&d, 1, 3002, 8, CAN_PART);
    assert_false(broker_may_record(d.b, d.now));
    close_link(&d, 1);
    link_of_release(&d, 1, 3002, 9, CAN_RECORDS); /* upgraded */
    assert_true(broker_may_record(d.b, d.now));
    assert_false(broker_may_restrict(d.b, d.now)); /* both would serve everybody */
    close_link(&d, 0);
    close_link(&d, 1);
    link_of_release(&d, 0, 3000, 8, CAN_RECORDS | CAN_USERS);
    link_of_release(&d, 1, 3002, 10, CAN_RECORDS | CAN_USERS);
    assert_true(broker_may_restrict(d.b, d.now));
    for (int slot = 0; slot < MEMBERS_MAX; slot++)
        assert_true(broker_knows_records(d.b, (uint8_t)slot));
    close_link(&d, 0);
    close_link(&d, 1);
    assert_false(broker_may_deny(d.b)); /* a member that is away would ignore a deny rule, too */
    link_of_release(&d, 0, 3000, 11, CAN_DENY);
    link_of_release(&d, 1, 3002, 12, CAN_DENY);
    assert_true(broker_may_deny(d.b));
    close_desk(&d);
}

/* Broken when a peer can make a broker compare data that is not a valid record. */
static void
malformed_comparisons_end_the_link(void **state)
{
    static const struct record_sum sum[]   = {{STR("no key"), 1}};
    static const struct frame      frame[] = {
             {.kind = FRAME_SUMS, .records = {.sum = sum, .sums = 1}},
             {.kind = FRAME_RECORDS, .records = {.after = STR("no key")}},
    };
    (void)state;
    for (size_t i = 0; i < sizeof frame / sizeof *frame; i++) {
        struct desk d;
        open_desk(&d);
        link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
        get(&d, 0, &frame[i]);
        assert_refused(&d, 0, REFUSE_PROTOCOL);
        close_desk(&d);
    }
}

/* Broken when an old record that comes late brings back what was deleted, until the next link. */
static void
a_record_that_was_pulled_is_compared(void **state)
{
    (void)state;
    for (int is_record = 0; is_record < 2; is_record++) {
        struct desk      d;
        const struct msg m = {.topic = is_record ? STR(RECORD_TOPIC) : STR("t"), .body = STR("x")};
        open_desk(&d);
        struct batch *b = batch_make(&(struct batch_parts){.stream        = 9,
                                                           .first         = 1,
                                                           .lamport_first = 1,
                                                           .origin        = STR("other:1"),
                                                           .msg           = &m,
                                                           .count         = 1});
        settle(&d);
        link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
        turn(&d);
        step(&d,
             &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(&d, EFFECT_READ, 0)->a, NULL}});
        forget_seen(&d);
        get(&d, 0, &(struct frame){.kind = FRAME_PUSH, .push = {PUSH_PULLED, b}});
        store_answers_all(&d, ERR_OK);
        pass(&d, COMPARE_SOON_MS);
        assert_int_equal(count_seen(&d, EFFECT_READ), is_record);
        close_desk(&d);
    }
}

/* Broken if each batch of a backfill starts a comparison, although its records are not applied. */
static void
a_record_of_a_backfill_is_not_compared(void **state)
{
    (void)state;
    struct desk      d;
    const struct msg m = {.topic = STR(RECORD_TOPIC), .body = STR("x")};
    open_desk(&d);
    struct batch *b = batch_make(
        &(struct batch_parts){.stream = 9, .first = 2, .lamport_first = 2, .msg = &m, .count = 1});
    settle(&d);
    link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
    turn(&d);
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(&d, EFFECT_READ, 0)->a, NULL}});
    forget_seen(&d);
    records_persisted(
        d.b, &(struct pending){.commit = {.kind = COMMIT_LATEST}, .batch = b, .pulled = true},
        ERR_OK);
    pass(&d, COMPARE_SOON_MS);
    assert_int_equal(count_seen(&d, EFFECT_READ), 0);
    blob_drop(b);
    close_desk(&d);
}

/* Broken when a record is back for good: it was on its way while retention took the message that
 * deleted it. */
static void
a_record_older_than_what_is_gone_is_compared(void **state)
{
    enum { OTHER = 8, STREAM = 9, GONE = 20 };
    (void)state;
    for (uint64_t stamp = GONE; stamp <= GONE + 1; stamp++) {
        struct desk               d;
        const struct stream_floor floor = {.stream = OTHER, .floor = 1, .stamp = GONE};
        const struct retained     taken = {.lsn_first = 1, .floor = &floor, .count = 1};
        const struct msg          m     = {.topic = STR(RECORD_TOPIC), .body = STR("x")};
        open_desk(&d);
        settle(&d);
        link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
        turn(&d);
        step(&d,
             &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(&d, EFFECT_READ, 0)->a, NULL}});
        forget_seen(&d);
        step(&d, &(struct fact){.kind = FACT_RETAINED, .retained = &taken});
        get_push(&d, 0,
                 batch_make(&(struct batch_parts){.stream        = STREAM,
                                                  .first         = 1,
                                                  .lamport_first = stamp,
                                                  .origin        = STR("other:1"),
                                                  .msg           = &m,
                                                  .count         = 1}));
        store_answers_all(&d, ERR_OK);
        pass(&d, COMPARE_SOON_MS);
        assert_int_equal(count_seen(&d, EFFECT_READ), stamp == GONE);
        close_desk(&d);
    }
}

/* Stores the batch, and returns true if a comparison follows soon.  That comparison fails. */
static bool
is_compared_after(struct desk *d, struct batch *b, uint8_t push_flags)
{
    forget_seen(d);
    get(d, 0, &(struct frame){.kind = FRAME_PUSH, .push = {push_flags, b}});
    store_answers_all(d, ERR_OK);
    pass(d, COMPARE_SOON_MS);
    if (count_seen(d, EFFECT_READ) == 0)
        return false;
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(d, EFFECT_READ, 0)->a, NULL}});
    get_ping(d, 0, 1, false); /* keeps the link open */
    return true;
}

/* Broken when a broker lacks a record of which it got only the digest, or when the text of that
 * digest brings back a record after retention has removed its deletion. */
static void
a_digest_and_its_late_text_are_compared(void **state)
{
    const struct stream_floor floor = {.stream = 8, .floor = 1, .stamp = 20};
    const struct retained     taken = {.lsn_first = 1, .floor = &floor, .count = 1};
    struct msg                m     = {.topic = STR(RECORD_TOPIC), .body = STR("x")};
    struct batch_parts        parts = {.stream        = 9,
                                       .first         = 1,
                                       .lamport_first = 1,
                                       .origin        = STR("other:1"),
                                       .msg           = &m,
                                       .count         = 1};
    struct desk               d;
    (void)state;
    open_desk(&d);
    settle(&d);
    link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
    turn(&d);
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(&d, EFFECT_READ, 0)->a, NULL}});
    struct batch *whole = batch_make(&parts);
    m                   = (struct msg){.flags = MSG_DIGEST_ONLY, .digest = whole->msg->digest};
    assert_true(is_compared_after(&d, batch_make(&parts), 0));
    step(&d, &(struct fact){.kind = FACT_RETAINED, .retained = &taken});
    assert_true(is_compared_after(&d, whole, PUSH_PULLED));
    close_desk(&d);
}

/* A removed user would be served for as long as the removal waits behind a gap. */
static void
a_record_behind_an_offered_gap_is_compared(void **state)
{
    (void)state;
    const struct frame_gap gap = {
        .stream = 9, .from = 5, .to = 6, .chain = {{1}}, .stamp = 9, .origin = STR("other:1")};
    const struct head        head  = {.stream = 9, .head = 8};
    struct msg               m     = {.topic = STR("t"), .body = STR("x")};
    const struct batch_parts parts = {
        .stream = 9, .first = 7, .prev = {{1}}, .lamport_first = 10, .msg = &m, .count = 1};
    for (int is_record = 0; is_record < 2; is_record++) {
        struct desk d;
        open_desk(&d);
        settle(&d);
        link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
        turn(&d);
        step(&d,
             &(struct fact){.kind = FACT_PAGE, .page = {seen_nth(&d, EFFECT_READ, 0)->a, NULL}});
        get(&d, 0,
            &(struct frame){.kind  = FRAME_HEADS,
                            .heads = {.flags = HEADS_FULL, .head = &head, .count = 1}});
        get(&d, 0, &(struct frame){.kind = FRAME_GAP, .gap = gap});
        m.topic = is_record ? STR(RECORD_TOPIC) : STR("t");
        assert_int_equal(is_compared_after(&d, batch_make(&parts), 0), is_record);
        close_desk(&d);
    }
}

/* Broken if alarms or new kinds of deletions are used beside a member that does not know them, even
 * one that is away, or if they stay off after its upgrade. */
static void
capabilities_are_remembered_until_the_member_restarts(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    assert_true(broker_may_alarm(d.b));
    link_of_release(&d, 0, 3000, 7, CAN_RECORDS);
    const uint8_t slot = d.b->link[0].member;
    close_link(&d, 0);
    assert_int_equal(broker_member_capabilities(d.b, slot), CAN_RECORDS);
    assert_false(broker_may_alarm(d.b));
    assert_false(broker_knows_deletion_kinds(d.b, slot));
    link_of_release(&d, 0, 3000, 8, CAN_ALARMS | CAN_KINDS);
    assert_int_equal(broker_member_capabilities(d.b, slot), CAN_ALARMS | CAN_KINDS);
    assert_true(broker_may_alarm(d.b));
    assert_true(broker_knows_deletion_kinds(d.b, slot));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(none_are_written_beside_an_older_release),
        cmocka_unit_test(malformed_comparisons_end_the_link),
        cmocka_unit_test(a_record_that_was_pulled_is_compared),
        cmocka_unit_test(a_record_of_a_backfill_is_not_compared),
        cmocka_unit_test(a_record_older_than_what_is_gone_is_compared),
        cmocka_unit_test(a_digest_and_its_late_text_are_compared),
        cmocka_unit_test(a_record_behind_an_offered_gap_is_compared),
        cmocka_unit_test(capabilities_are_remembered_until_the_member_restarts),
    };
    return cmocka_run_group_tests_name("broker_records", test, NULL, NULL);
}
