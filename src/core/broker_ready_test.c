#include "core/broker.h"
#include "core/members/lag.h"
#include "core/members/ready.h"

#include "tests/broker_kit.h"

enum { A = 3000 };

static struct readiness
is(const struct desk *d)
{
    return broker_readiness(d->b, d->now);
}

/* The first full HEADS of a link. */
static void
announce(struct desk *d, uint32_t link, uint64_t stream, uint64_t seq)
{
    const struct head h = {.stream = stream, .head = seq};
    get(d, link,
        &(struct frame){.kind  = FRAME_HEADS,
                        .heads = {.flags = HEADS_FULL, .head = &h, .count = stream > 0}});
    turn(d);
}

/* A row of the broker at that port: it hears us, and is able or not. */
static void
say_able(struct desk *d, uint32_t link, uint16_t port, uint64_t nonce, bool able)
{
    static uint64_t          count;
    const struct member_info info[] = {{.addr = at_port(port)}, {.addr = at_port(SELF_PORT)}};
    const struct member_row  row    = {
            .member = 0, .able = able, .nonce = nonce, .count = ++count, .heard = 2};
    get(d, link, &(struct frame){.kind = FRAME_MEMBERS, .members = {info, &row, 2, 1}});
    turn(d);
}

/* Broken when clients are sent to a broker that lacks what its peers have, or are told another
 * number than what is missing. */
static void
it_says_what_is_missing(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    struct addr a = at_port(A);
    step(&d, &(struct fact){.kind = FACT_SEED, .seed = {.addr = a, .host = STR("localhost")}});
    turn(&d);
    assert_int_equal(is(&d).kind, READINESS_SEEKING);
    assert_false(broker_has_caught_up(d.b));
    link_up(&d, 0, A, 7);
    turn(&d);
    assert_int_equal(is(&d).kind, READINESS_CATCHING_UP);
    assert_int_equal(is(&d).missing, 0);
    announce(&d, 0, 9, 2);
    assert_int_equal(is(&d).kind, READINESS_CATCHING_UP);
    assert_int_equal(is(&d).missing, 2);
    struct writer w = writer_of(9);
    for (uint64_t left = 2; left > 0; left--) {
        assert_int_equal(is(&d).missing, left);
        get_push(&d, 0, write_one(&w));
        store_answers_all(&d, ERR_OK);
        turn(&d);
    }
    assert_int_equal(is(&d).kind, READINESS_READY);
    assert_true(broker_has_caught_up(d.b));
    step(&d, &(struct fact){.kind = FACT_STOP});
    assert_int_equal(is(&d).kind, READINESS_STOPPING);
    assert_false(is(&d).accepts_publishes);
    close_desk(&d);
}

/* Broken when all brokers with full disks send their readers away, or one does not though another
 * takes publishes; or a disk that fails passes for a full one. */
static void
a_full_disk_matters_where_another_is_able(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    turn(&d);
    assert_int_equal(is(&d).kind, READINESS_CATCHING_UP);
    assert_true(is(&d).accepts_publishes);
    step(&d, &(struct fact){.kind = FACT_ROOM, .room = {false}});
    assert_int_equal(is(&d).kind, READINESS_FULL); /* what is missing cannot come */
    announce(&d, 0, 0, 0);
    assert_int_equal(is(&d).kind, READINESS_READY);
    assert_false(is(&d).accepts_publishes);
    say_able(&d, 0, A, 7, true);
    assert_int_equal(is(&d).kind, READINESS_FULL);
    say_able(&d, 0, A, 7, false);
    assert_int_equal(is(&d).kind, READINESS_READY);
    step(&d, &(struct fact){.kind = FACT_ROOM, .room = {true}});
    publish(&d, "x");
    turn(&d);
    store_answers_all(&d, ERR_IO);
    assert_int_equal(is(&d).kind, READINESS_DISK);
    close_desk(&d);
}

/* Reads for a peer that pulls end in vain: the disk is busy. */
static void
pull_in_vain(struct desk *d, uint32_t link)
{
    forget_seen(d);
    get(d, link, &(struct frame){.kind = FRAME_PULL, .pull = {.credit = CREDIT_BYTES}});
    turn(d);
    const struct seen *read = seen_nth(d, EFFECT_READ, 0);
    assert_non_null(read);
    step(d, &(struct fact){.kind = FACT_PAGE, .page = {.reader = read->a}});
}

/* Broken when lost messages are never reported for as long as some reader keeps the disk busy. */
static void
what_is_lost_is_known_though_others_read(void **state)
{
    (void)state;
    struct desk          d;
    struct broker_config config = usual_config();
    config.options.tail_bytes   = 1;
    open_desk_with(&d, &config);
    link_up(&d, 0, A, 7);
    announce(&d, 0, 0, 0);
    for (int i = 0; i < 2; i++) {
        publish(&d, "x");
        turn(&d);
        store_answers_all(&d, ERR_OK);
    }
    const struct vector seen = {.at = &(struct mark){99, 1}, .count = 1, .cap = 1};
    step(&d, &(struct fact){.kind  = FACT_AWAIT,
                            .await = {.kind     = AWAIT_COVERED,
                                      .vector   = seen,
                                      .deadline = mono_after(d.now, 60000),
                                      .ref      = 5}});
    bool is_told = false;
    for (int i = 0; i < 40 && !is_told; i++) {
        get_ping(&d, 0, 1, true);
        pull_in_vain(&d, 0);
        pass(&d, 500);
        store_answers_all(&d, ERR_OK);
        is_told = seen_nth(&d, EFFECT_AWAITED, 0) != NULL;
    }
    assert_true(is_told);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 0)->err, ERR_OK);
    close_desk(&d);
}

/* Broken when a broker that waits for messages which its peers lost mistakes its own writes of the
 * peers' heads for data that is still arriving.  While others publish, there is such a write every
 * few seconds. */
static void
what_is_lost_is_not_waited_for_while_others_publish(void **state)
{
    enum { OLD = 9 };
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    announce(&d, 0, OLD, 2);
    close_link(&d, 0);
    link_up(&d, 0, A, 8); /* it comes back with nothing */
    announce(&d, 0, 0, 0);
    uint32_t notes = 0;
    for (uint64_t ms = 0; ms < READY_GONE_MS + 1000; ms += 500) {
        assert_int_equal(is(&d).missing, ms < READY_GONE_MS ? 2 : 0);
        forget_seen(&d);
        publish(&d, "x");
        turn(&d);
        while (d.commit_count > 0)
            notes += store_answers(&d, ERR_OK) == COMMIT_KNOWN;
        const struct seen *done = seen_nth(&d, EFFECT_ANSWER, 0);
        get_heads(&d, 0, done->mark.stream, done->mark.seq);
        pass(&d, 500);
    }
    assert_true(notes > 0);
    assert_int_equal(is(&d).kind, READINESS_READY);
    close_desk(&d);
}

static uint8_t
slot_of(const struct desk *d, uint16_t port)
{
    const struct addr addr = at_port(port);
    return (uint8_t)roster_find(broker_roster(d->b), &addr);
}

static void
open_beside_able_peer(struct desk *d)
{
    open_desk(d);
    link_up(d, 0, A, 7);
    announce(d, 0, 0, 0);
    say_able(d, 0, A, 7, true);
    settle(d);
}

/* Broken if a broker with a bad disk relies on a peer that cannot store, or does not notice that a
 * peer has stored messages which it lacks. */
static void
a_standby_is_an_able_peer(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(9);
    open_beside_able_peer(&d);
    assert_int_equal(broker_standby(d.b, d.now), STANDBY_ABLE);
    get_heads(&d, 0, 9, 1);
    assert_int_equal(broker_standby(d.b, d.now), STANDBY_AHEAD);
    get_push(&d, 0, write_one(&w));
    assert_int_equal(broker_standby(d.b, d.now), STANDBY_AHEAD);
    store_answers_all(&d, ERR_OK);
    assert_int_equal(broker_standby(d.b, d.now), STANDBY_ABLE);
    get_heads(&d, 0, 9, 2);
    say_able(&d, 0, A, 7, false);
    assert_int_equal(broker_standby(d.b, d.now), STANDBY_NONE);
    close_desk(&d);
}

/* Broken if operators are told the wrong reason why a peer has given way, or none. */
static void
a_peer_tells_its_illness(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    const uint8_t peer = slot_of(&d, A);
    get(&d, 0, &(struct frame){.kind = FRAME_HEALTH, .health = {.keeps_stalling = true}});
    say_able(&d, 0, A, 7, true);
    assert_int_equal(broker_illness(d.b, peer), ILLNESS_NONE);
    say_able(&d, 0, A, 7, false);
    assert_int_equal(broker_illness(d.b, peer), ILLNESS_STALLING);
    get(&d, 0, &(struct frame){.kind = FRAME_HEALTH, .health = {.is_slow = true}});
    assert_int_equal(broker_illness(d.b, peer), ILLNESS_SLOW);
    get(&d, 0, &(struct frame){.kind = FRAME_HEADS, .heads = {.flags = HEADS_NO_STORE}});
    turn(&d);
    assert_int_equal(broker_illness(d.b, peer), ILLNESS_NO_STORE);
    close_link(&d, 0);
    assert_int_equal(broker_illness(d.b, peer), ILLNESS_NONE);
    close_desk(&d);
}

/* Broken if peers go on relying on a broker whose disk hangs, or never do so again. */
static void
peers_hear_at_once_of_a_hanging_disk(void **state)
{
    (void)state;
    struct desk d;
    open_beside_able_peer(&d);
    for (int hangs = 1; hangs >= 0; hangs--) {
        forget_seen(&d);
        step(&d, &(struct fact){.kind = FACT_ROOM, .room = {.enough = true, .hangs = hangs}});
        turn(&d);
        assert_int_equal(is(&d).disk_hangs, hangs);
        assert_int_equal(broker_illness(d.b, ROSTER_SELF), hangs ? ILLNESS_NO_STORE : ILLNESS_NONE);
        assert_non_null(sent(&d, 0, FRAME_HEADS));
        assert_int_equal(sent(&d, 0, FRAME_HEADS)->a & HEADS_NO_STORE, hangs ? HEADS_NO_STORE : 0);
    }
    close_desk(&d);
}

/* The peer stays in touch, and announces nothing new. */
static void
pass_in_touch(struct desk *d, uint64_t ms)
{
    for (uint64_t gone = 0; gone < ms; gone += 500) {
        say_able(d, 0, A, 7, true);
        pass(d, 500);
        settle(d);
    }
}

/* Broken if a peer that does not fetch a message passes for healthy, or stays ill for ever. */
static void
a_peer_that_lacks_a_message_for_long_is_behind(void **state)
{
    (void)state;
    struct desk d;
    open_beside_able_peer(&d);
    publish(&d, "x");
    turn(&d);
    store_answers_all(&d, ERR_OK);
    const struct mark message = seen_nth(&d, EFFECT_ANSWER, 0)->mark;
    pass_in_touch(&d, LAG_BEHIND_MS - 1000);
    assert_false(broker_is_link_behind(d.b, 0));
    pass_in_touch(&d, 4000);
    assert_true(broker_is_link_behind(d.b, 0));
    assert_false(broker_is_link_behind(d.b, 1));
    assert_int_equal(broker_illness(d.b, slot_of(&d, A)), ILLNESS_BEHIND);
    get_heads(&d, 0, message.stream, message.seq);
    pass_in_touch(&d, LAG_LEVEL_MS);
    assert_false(broker_is_link_behind(d.b, 0));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_says_what_is_missing),
        cmocka_unit_test(a_full_disk_matters_where_another_is_able),
        cmocka_unit_test(what_is_lost_is_known_though_others_read),
        cmocka_unit_test(what_is_lost_is_not_waited_for_while_others_publish),
        cmocka_unit_test(a_standby_is_an_able_peer),
        cmocka_unit_test(a_peer_tells_its_illness),
        cmocka_unit_test(peers_hear_at_once_of_a_hanging_disk),
        cmocka_unit_test(a_peer_that_lacks_a_message_for_long_is_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
