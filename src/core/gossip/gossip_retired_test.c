/* Tests of streams that peers have retired: a broker that was off for long must not bring them
 * back. */
#include "core/broker.h"

#include "core/gossip/gossip.h"
#include "core/types/vector.h"
#include "tests/broker_kit.h"

enum { RETIRE_MS = 20000, S = 7, PEER = 3000 };

static void
get_retired(struct desk *d, uint64_t quiet_ms, struct retired r)
{
    get(d, 0,
        &(struct frame){.kind    = FRAME_RETIRED,
                        .retired = {.quiet_ms = quiet_ms, .at = &r, .count = 1}});
}

static void
open_linked(struct desk *d, uint64_t retire_ms)
{
    open_desk_retiring(d, retire_ms);
    settle(d);
    link_up(d, 0, PEER, 7);
}

static void
push(struct desk *d, struct writer *w)
{
    get_push(d, 0, write_one(w));
    turn(d);
    store_answers_all(d, ERR_OK);
}

static uint64_t
head_of(const struct desk *d, uint64_t stream)
{
    return vector_seq(broker_vector(d->b), stream);
}

/* Broken when a standby broker that was off for long delivers old alarms as new ones to brokers
 * that have never heard of their stream. */
static void
who_never_met_it_takes_nothing_of_it(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(S);
    open_linked(&d, RETIRE_MS);
    get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 2, .stamp = 9});
    assert_int_equal(journal_retired(broker_journal(d.b), S)->head, 2);
    get_heads(&d, 0, S, 2);
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 0);

    /* Somebody has more than there was where it was retired: that broker was cut off. */
    get_heads(&d, 0, S, 3);
    assert_null(journal_retired(broker_journal(d.b), S));
    w = writer_of(S);
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 1);
    get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 2, .stamp = 9});
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 2);
    close_desk(&d);
}

static enum err
first_of(struct desk *d, uint64_t stamp, struct entry *e)
{
    const struct str  filter = STR("#");
    const struct fact f      = {
             .kind      = FACT_SUBSCRIBE,
             .subscribe = {
                 .filter = &filter, .filter_count = 1, .from = FROM_CURSOR, .cursor_stamp = stamp}};
    assert_int_equal(step(d, &f), ERR_OK);
    return broker_pull(d->b, d->last.session, e);
}

/* Broken when a client that comes from a broker where it is retired gets all of it again, or when
 * one that has not seen it gets none, or when more of it is taken. */
static void
what_is_here_of_it_stays_for_who_lacks_it(void **state)
{
    (void)state;
    struct desk   d;
    struct entry  e;
    struct writer w = writer_of(S);
    open_linked(&d, RETIRE_MS);
    push(&d, &w);
    push(&d, &w);
    uint64_t stamp = journal_find(broker_journal(d.b), S)->visible_stamp;
    assert_int_equal(first_of(&d, stamp + 5, &e), ERR_OK);
    assert_int_equal(e.mark.seq, 1);

    get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 3, .stamp = stamp + 1});
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 2);
    assert_int_equal(first_of(&d, stamp + 5, &e), ERR_MORE);
    assert_int_equal(first_of(&d, stamp, &e), ERR_OK);
    assert_int_equal(e.mark.seq, 1);

    get_heads(&d, 0, S, 4); /* it goes on, and such a client resumes at the retired head */
    w = writer_of(S);
    for (int i = 0; i < 4; i++)
        push(&d, &w);
    assert_int_equal(first_of(&d, stamp + 5, &e), ERR_OK);
    assert_int_equal(e.mark.seq, 4);
    close_desk(&d);
}

/* Broken when a broker that keeps for longer than its peer loses what that one forgot, or when a
 * peer can end what is published here, or what went on since. */
static void
not_all_is_over_that_a_peer_retired(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(S);
    for (uint64_t retire_ms = 0; retire_ms <= RETIRE_MS; retire_ms += RETIRE_MS) {
        open_linked(&d, retire_ms);
        get_retired(&d, retire_ms - (retire_ms > 0), (struct retired){.id = S, .head = 2});
        w = writer_of(S);
        push(&d, &w);
        assert_int_equal(head_of(&d, S), 1);
        close_desk(&d);
    }
    open_linked(&d, RETIRE_MS);
    w = writer_of(S);
    push(&d, &w);
    push(&d, &w);
    get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 1, .stamp = 1});
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 3);

    publish(&d, "own");
    turn(&d);
    store_answers_all(&d, ERR_OK);
    struct mark own = seen_nth(&d, EFFECT_ANSWER, 0)->mark;
    get_retired(&d, RETIRE_MS, (struct retired){.id = own.stream, .head = 9, .stamp = 9});
    publish(&d, "own");
    turn(&d);
    store_answers_all(&d, ERR_OK);
    assert_int_equal(head_of(&d, own.stream), 2);
    close_desk(&d);
}

/* Returns the index of the first frame of that kind among all that were sent. */
static uint32_t
place_of(const struct desk *d, enum frame_kind kind)
{
    return (uint32_t)(sent(d, 1, kind) - d->seen);
}

/* Broken when a peer learns of retired streams only after the HEADS that would bring them back, or
 * never, or again and again. */
static void
each_link_begins_with_them(void **state)
{
    (void)state;
    struct desk    d;
    struct retired at[RETIRED_SLICE_MAX];
    open_linked(&d, RETIRE_MS);
    for (uint64_t slice = 0; slice < 18; slice++) {
        for (uint64_t i = 0; i < RETIRED_SLICE_MAX; i++)
            at[i] = (struct retired){.id = 1 + slice * RETIRED_SLICE_MAX + i, .head = 1};
        get(&d, 0,
            &(struct frame){.kind = FRAME_RETIRED, .retired = {RETIRE_MS, at, RETIRED_SLICE_MAX}});
    }
    link_up(&d, 1, PEER + 5, 9);
    turn(&d);
    assert_int_equal(count_sent(&d, 1, FRAME_RETIRED), 16);
    assert_int_equal(count_sent(&d, 1, FRAME_HEADS), 1);
    assert_true(place_of(&d, FRAME_RETIRED) < place_of(&d, FRAME_HEADS));
    for (uint64_t i = 0; i < 40; i++) {
        pass(&d, 1000);
        get_ping(&d, 0, i, false);
        get_ping(&d, 1, i, false);
        store_answers_all(&d, ERR_OK);
    }
    uint32_t all = count_sent(&d, 1, FRAME_RETIRED);
    assert_true(all >= 18 && all <= 2 * 18);
    forget_seen(&d);
    for (uint64_t i = 0; i < 10; i++) {
        pass(&d, 1000);
        get_ping(&d, 1, i, false);
    }
    assert_int_equal(count_sent(&d, 1, FRAME_RETIRED), 0);
    close_desk(&d);
}

/* A process that found this on its disk. */
static void
open_with(struct desk *d, const struct ended *ended, uint32_t count, uint64_t retire_ms)
{
    const struct recovered was    = {.ended = ended, .ended_count = count};
    struct broker_config   config = usual_config();
    config.retire_ms              = retire_ms;
    config.recovered              = &was;
    open_desk_with(d, &config);
    settle(d);
    link_up(d, 0, PEER, 7);
}

/* Broken when old alarms come back as new ones once all who were told so have restarted; or when
 * each link writes all of it again. */
static void
what_was_told_outlives_the_process(void **state)
{
    (void)state;
    enum { HERE = S + 2, HALF = S + 4 };
    struct desk   d;
    struct writer here = writer_of(HERE), half = writer_of(HALF);
    struct ended  ended[3];
    open_linked(&d, RETIRE_MS);
    push(&d, &here);
    push(&d, &half);
    get_retired(&d, RETIRE_MS, (struct retired){.id = HERE, .head = 1, .stamp = 9});
    assert_int_equal(d.commit_count, 1); /* for cursors that have dropped it; nothing is lacked */
    store_answers_all(&d, ERR_OK);
    get_retired(&d, RETIRE_MS + 1, (struct retired){.id = S, .head = 2, .stamp = 9});
    get_retired(&d, RETIRE_MS, (struct retired){.id = HALF, .head = 2, .stamp = 9});
    get_retired(&d, RETIRE_MS, (struct retired){.id = HALF, .head = 2, .stamp = 9});
    assert_int_equal(d.commit_count, 3);
    assert_int_equal(d.commit[d.commit_first % 64].kind, COMMIT_LEFT_OUT); /* what is kept of it */
    for (uint32_t i = 0; i < 2; i++) {
        const struct commit *c = &d.commit[(d.commit_first + 1 + i) % 64];
        assert_int_equal(c->kind, COMMIT_ENDED);
        ended[i] = c->ended ? c->ended->at[0] : (struct ended){0};
        assert_int_equal(ended[i].stream, i == 0 ? S : HALF);
    }
    close_desk(&d);

    ended[2] = (struct ended){.stream = HERE, .head = 2, .stamp = 9, .quiet_ms = RETIRE_MS - 1};
    open_with(&d, ended, 3, RETIRE_MS);
    struct writer old = writer_of(S);
    here              = writer_of(HERE);
    get_heads(&d, 0, S, 2);
    push(&d, &old);
    push(&d, &here); /* this process keeps for longer than that peer did */
    assert_int_equal(head_of(&d, S), 0);
    assert_int_equal(head_of(&d, HERE), 1);
    close_desk(&d);

    open_with(&d, ended, 3, 0); /* this one keeps all for ever, and so takes all */
    old = writer_of(S);
    push(&d, &old);
    assert_int_equal(head_of(&d, S), 1);
    close_desk(&d);
}

/* Broken when a broker on a full disk takes old messages for new ones, or writes what it knows. */
static void
a_full_disk_forgets_nothing_while_it_runs(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(S);
    open_linked(&d, RETIRE_MS);
    assert_int_equal(publish(&d, "x"), ERR_OK);
    turn(&d);
    store_answers_all(&d, ERR_FULL);
    uint32_t waiting = d.commit_count;
    for (int i = 0; i < 2; i++)
        get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 2, .stamp = 9});
    assert_int_equal(d.commit_count, waiting);
    get_heads(&d, 0, S, 2);
    push(&d, &w);
    assert_int_equal(head_of(&d, S), 0);
    close_desk(&d);
}

/* Everything that a peer has: one stream, or none. */
static void
get_all_heads(struct desk *d, uint32_t link, uint64_t stream, uint64_t seq)
{
    const struct head h = {.stream = stream, .head = seq};
    get(d, link,
        &(struct frame){.kind  = FRAME_HEADS,
                        .heads = {.flags = HEADS_FULL, .head = &h, .count = stream > 0}});
}

static uint64_t
lack(const struct desk *d)
{
    return gossip_lack(broker_gossip(d->b));
}

/* Broken when a newcomer lacks for ever what all others have retired: it would say so to its
 * operator, and never take what is missing for gone. */
static void
what_a_peer_lists_no_more_is_not_lacked(void **state)
{
    (void)state;
    enum { OTHER = S + 2 };
    struct desk d;
    open_linked(&d, 0);
    link_up(&d, 1, PEER + 5, 9);
    get_all_heads(&d, 0, S, 5);
    get_all_heads(&d, 1, OTHER, 2);
    assert_int_equal(lack(&d), 7);
    get_heads(&d, 0, OTHER, 2); /* of S it says nothing */
    assert_int_equal(lack(&d), 7);
    get_all_heads(&d, 0, OTHER, 2); /* it has nothing else */
    assert_int_equal(lack(&d), 2);
    get_all_heads(&d, 0, 0, 0);
    assert_int_equal(lack(&d), 2); /* the other peer has that */
    close_desk(&d);
}

/* Broken when a broker without retention never asks for the retained messages of a stream that it
 * has missed, or asks although it has the whole stream. */
static void
a_broker_without_retention_pulls_only_what_it_has_missed(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(S);
    open_linked(&d, 0);
    push(&d, &w);
    for (uint64_t head = 1; head <= 2; head++) {
        get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = head});
        get_all_heads(&d, 0, 0, 0);
        turn(&d);
        assert_int_equal(count_sent(&d, 0, FRAME_PULL), head - 1);
    }
    close_desk(&d);
}

/* Broken when no reader gets a gap for a stream that was announced, and has retired unfetched. */
static void
a_stream_that_was_only_announced_becomes_a_gap(void **state)
{
    (void)state;
    struct desk  d;
    struct entry e;
    open_linked(&d, RETIRE_MS);
    get_all_heads(&d, 0, S, 5);
    get_all_heads(&d, 0, 0, 0);
    get_retired(&d, RETIRE_MS, (struct retired){.id = S, .head = 5, .stamp = 9});
    assert_int_equal(first_of(&d, 0, &e), ERR_OK);
    assert_int_equal(e.gap_to, 5);
    close_desk(&d);
}

/* Broken when a reader that reconnects after the first of two gaps does not get the second. */
static void
the_cursor_of_one_gap_does_not_hide_the_next(void **state)
{
    (void)state;
    const struct retired at[] = {{.id = S, .head = 1, .stamp = 9},
                                 {.id = S + 2, .head = 1, .stamp = 9}};
    struct desk          d;
    struct entry         e;
    struct vector        cursor = {0};
    uint64_t             stamp;
    open_linked(&d, RETIRE_MS);
    assert_int_equal(first_of(&d, 0, &e), ERR_MORE);
    uint64_t session = d.last.session;
    get(&d, 0, &(struct frame){.kind = FRAME_RETIRED, .retired = {RETIRE_MS, at, 2}});
    assert_int_equal(broker_pull(d.b, session, &e), ERR_OK);
    assert_true(broker_cursor(d.b, session, &cursor, &stamp));
    assert_true(cursor.count == 1 && stamp < 9);
    vector_fini(&cursor);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_never_met_it_takes_nothing_of_it),
        cmocka_unit_test(what_is_here_of_it_stays_for_who_lacks_it),
        cmocka_unit_test(not_all_is_over_that_a_peer_retired),
        cmocka_unit_test(each_link_begins_with_them),
        cmocka_unit_test(what_was_told_outlives_the_process),
        cmocka_unit_test(a_full_disk_forgets_nothing_while_it_runs),
        cmocka_unit_test(what_a_peer_lists_no_more_is_not_lacked),
        cmocka_unit_test(a_broker_without_retention_pulls_only_what_it_has_missed),
        cmocka_unit_test(a_stream_that_was_only_announced_becomes_a_gap),
        cmocka_unit_test(the_cursor_of_one_gap_does_not_hide_the_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
