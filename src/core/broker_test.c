#include "core/broker.h"

#include "core/gossip/gossip.h"
#include "core/log/own.h"
#include "core/delivery/place.h"
#include "core/types/vector.h"
#include "tests/broker_kit.h"

enum { A = 3000, C = 3002 }; /* one below us, one above */

/* ---- publishing ---- */

/* Broken when a publish is answered, pushed or shown before it is on disk. */
static void
a_publish_is_answered_once_it_is_on_disk(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    assert_true(str_eq(broker_origin(d.b), STR("localhost:3001")));
    assert_int_equal(publish(&d, "one"), ERR_OK);
    assert_int_equal(d.last.serial, 1);
    assert_int_equal(publish(&d, "two"), ERR_OK);
    assert_int_equal(d.last.serial, 2);
    forget_seen(&d);
    turn(&d);
    assert_int_equal(d.commit_count, 1); /* both in one */
    assert_int_equal(count_sent(&d, 0, FRAME_PUSH), 0);
    assert_null(seen_nth(&d, EFFECT_ANSWER, 0));
    assert_int_equal(broker_vector(d.b)->count, 0);
    assert_false(broker_is_drained(d.b));
    assert_int_equal(store_answers(&d, ERR_OK), COMMIT_BATCH);
    assert_answer(&d, 0, 1, 2, ERR_OK);
    const struct seen *answer = seen_nth(&d, EFFECT_ANSWER, 0);
    assert_int_equal(answer->mark.seq, 1);
    assert_int_equal(answer->lamport, 1);
    assert_vector(broker_vector(d.b), &VECTOR({answer->mark.stream, 2}));
    assert_int_equal(count_sent(&d, 0, FRAME_PUSH), 1); /* a stream's first, after its commit */
    assert_true(broker_is_drained(d.b));
    forget_seen(&d);
    assert_int_equal(publish(&d, "three"), ERR_OK);
    turn(&d);
    assert_int_equal(sent(&d, 0, FRAME_PUSH)->mark.seq, 3); /* later ones beside it */
    store_answers_all(&d, ERR_OK);
    assert_int_equal(count_sent(&d, 0, FRAME_PUSH), 1);
    assert_answer(&d, 0, 3, 1, ERR_OK);
    close_desk(&d);
}

/* Broken when each publish costs a commit of its own, or one waits though the disk is idle. */
static void
publishes_gather_while_the_store_is_busy(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    publish(&d, "1");
    turn(&d);
    publish(&d, "2");
    turn(&d);
    publish(&d, "3");
    turn(&d);
    assert_int_equal(d.commit_count, 1);
    store_answers(&d, ERR_OK);
    turn(&d);
    assert_int_equal(d.commit_count, 1);
    store_answers(&d, ERR_OK);
    assert_answer(&d, 0, 1, 1, ERR_OK);
    assert_answer(&d, 1, 2, 2, ERR_OK);
    close_desk(&d);
}

/* Broken when the store is idle while a commit's messages are answered and delivered. */
static void
the_next_batch_is_stored_before_the_last_is_answered(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    publish(&d, "1");
    turn(&d);
    publish(&d, "2");
    forget_seen(&d);
    store_answers(&d, ERR_OK);
    assert_int_equal(d.commit_count, 1);
    assert_true(seen_nth(&d, EFFECT_PERSIST, 0) < seen_nth(&d, EFFECT_ANSWER, 0));
    assert_int_equal(count_seen(&d, EFFECT_ANSWER), 1);
    store_answers(&d, ERR_OK);
    assert_answer(&d, 0, 1, 1, ERR_OK);
    assert_answer(&d, 1, 2, 1, ERR_OK);
    close_desk(&d);
}

/* Broken when a fast client grows the store's queue, or a step's effects, without end. */
static void
what_waits_is_bounded(void **state)
{
    (void)state;
    struct desk d;
    uint32_t    taken = 0;
    open_desk(&d);
    while (publish(&d, "x") == ERR_OK)
        taken++;
    assert_int_equal(d.last.err, ERR_BUSY);
    assert_int_equal(taken, QUEUE_MESSAGES_MAX);
    assert_false(broker_can_publish(d.b));
    turn(&d);
    assert_int_equal(d.commit_count, OWN_BATCHES_MAX);
    assert_true(broker_can_publish(d.b));
    while (publish(&d, "y") == ERR_OK)
        ;
    turn(&d);
    assert_int_equal(d.commit_count, OWN_BATCHES_MAX); /* no more until one is answered */
    forget_seen(&d);
    store_answers(&d, ERR_OK);
    assert_answer(&d, 0, 1, BATCH_MESSAGES_MAX, ERR_OK); /* one effect for all of it */
    assert_int_equal(count_seen(&d, EFFECT_ANSWER), 1);
    turn(&d);
    assert_int_equal(d.commit_count, OWN_BATCHES_MAX);
    close_desk(&d);
}

/* Broken when what a client has seen is stamped above what it then says. */
static void
stamps_follow_clients_and_peers(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w      = writer_of(7);
    struct str    filter = STR("t");
    open_desk(&d);
    step(&d, &(struct fact){.kind = FACT_PUBLISH, .publish = {.topic = STR("t"), .stamp = 500}});
    turn(&d);
    store_answers(&d, ERR_OK);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->lamport, 501);
    step(&d, &(struct fact){.kind      = FACT_SUBSCRIBE,
                            .subscribe = {.filter = &filter, .filter_count = 1, .stamp = 600}});
    assert_int_equal(broker_clock(d.b), 601);
    link_up(&d, 0, A, 7);
    get_push(&d, 0, write_batch(&w, (struct writing){.lamport = 900}));
    assert_int_equal(broker_clock(d.b), 601); /* merged once it is stored */
    store_answers(&d, ERR_OK);
    assert_int_equal(broker_clock(d.b), 900);
    assert_int_equal(broker_stamp(d.b), 900);
    forget_seen(&d);
    publish(&d, "after");
    turn(&d);
    store_answers(&d, ERR_OK);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->lamport, 901);
    close_desk(&d);
}

/* ---- the disk fails ---- */

/* Broken when a client is told that nothing was stored though it may be, or waits for ever;
 * or when a burned stream is appended to. */
static void
a_failing_disk_answers_everybody(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    publish(&d, "on disk");
    turn(&d);
    store_answers(&d, ERR_OK);
    uint64_t stream = broker_vector(d.b)->at[0].stream;
    for (int i = 0; i < BATCH_MESSAGES_MAX + 2; i++)
        publish(&d, "sealed");
    turn(&d);
    assert_int_equal(d.commit_count, 1); /* full: 2..1025; two wait */
    for (int i = 0; i < BATCH_MESSAGES_MAX; i++)
        publish(&d, "sealed too");
    turn(&d);
    assert_int_equal(d.commit_count, 2); /* 1026..2049; two wait */
    forget_seen(&d);
    store_answers(&d, ERR_FULL);
    assert_answer(&d, 0, 2, 1024, ERR_UNKNOWN);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->mark.stream, stream);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->mark.seq, 2);
    assert_int_equal(count_seen(&d, EFFECT_ANSWER), 1);
    store_answers(&d, ERR_FULL);
    assert_answer(&d, 1, 1026, 1024, ERR_UNKNOWN); /* in the order of the publishes */
    assert_answer(&d, 2, 2050, 2, ERR_FULL);
    assert_int_equal(count_seen(&d, EFFECT_ANSWER), 3);
    assert_int_equal(publish(&d, "new"), ERR_FULL);
    assert_false(broker_disk_works(d.b));
    assert_false(broker_can_publish(d.b));
    assert_true(broker_is_drained(d.b));
    assert_vector(broker_vector(d.b), &VECTOR({stream, 1}));
    turn(&d);
    assert_int_equal(d.commit_count, 0);
    assert_int_equal(sent(&d, 0, FRAME_HEADS)->a & HEADS_NO_STORE, HEADS_NO_STORE);
    close_desk(&d);
}

/* Broken when publishes stay refused though the disk works again, or the probes pile up. */
static void
a_probe_finds_that_the_disk_works_again(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    turn(&d);
    publish(&d, "x");
    turn(&d);
    store_answers(&d, ERR_IO);
    uint64_t burned = seen_nth(&d, EFFECT_ANSWER, 0)->mark.stream;
    pass(&d, 900);
    assert_int_equal(d.commit_count, 0);
    pass(&d, 100);
    assert_int_equal(d.commit_count, 1);
    pass(&d, 3000);
    assert_int_equal(d.commit_count, 1); /* one at a time */
    assert_int_equal(store_answers(&d, ERR_FULL), COMMIT_PROBE);
    assert_int_equal(publish(&d, "x"), ERR_FULL);
    pass(&d, 1000);
    assert_int_equal(store_answers(&d, ERR_OK), COMMIT_PROBE);
    assert_true(broker_disk_works(d.b));
    pass(&d, 2000);
    store_answers_all(&d, ERR_OK); /* no more probes, at most what belongs to the cluster */
    forget_seen(&d);
    assert_int_equal(publish(&d, "x"), ERR_OK);
    turn(&d);
    store_answers_all(&d, ERR_OK);
    assert_answer(&d, 0, 2, 1, ERR_OK);
    assert_int_not_equal(seen_nth(&d, EFFECT_ANSWER, 0)->mark.stream, burned);
    assert_int_equal(seen_nth(&d, EFFECT_ANSWER, 0)->mark.seq, 1);
    close_desk(&d);
}

/* Broken when a disk that has room for a moment now and then burns a stream a second, until
 * no more streams are to be had. */
static void
a_flapping_disk_is_asked_ever_more_seldom(void **state)
{
    (void)state;
    static const uint64_t wait_ms[] = {1000, 2000, 4000, 8000, 16000, 30000, 30000};
    struct desk           d;
    open_desk(&d);
    turn(&d);
    settle(&d);
    for (size_t i = 0; i < sizeof wait_ms / sizeof *wait_ms; i++) {
        publish(&d, "x");
        turn(&d);
        store_answers_all(&d, ERR_FULL);
        assert_false(broker_disk_works(d.b));
        /* Nobody has heard of a stream whose first commit failed. */
        assert_int_equal(broker_journal(d.b)->streams.used, 0);
        pass(&d, wait_ms[i] - 100);
        assert_int_equal(d.commit_count, 0);
        pass(&d, 200);
        assert_int_equal(store_answers(&d, ERR_OK), COMMIT_PROBE);
        assert_true(broker_disk_works(d.b));
        settle(&d);
    }
    pass(&d, 61000); /* it has worked for a minute: that is over */
    store_answers_all(&d, ERR_OK);
    publish(&d, "x");
    turn(&d);
    store_answers_all(&d, ERR_FULL);
    pass(&d, 1100);
    assert_int_equal(store_answers(&d, ERR_OK), COMMIT_PROBE);
    close_desk(&d);
}

/* Broken when a peer's batch that never reached the disk counts as held: what follows it is
 * stored without it, and it is asked for no more. */
static void
what_a_failed_commit_lost_is_pulled_again(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    get_heads(&d, 0, 7, 2);
    struct batch *b1 = write_one(&w), *b2 = write_one(&w);
    get_push(&d, 0, again(b1));
    get_push(&d, 0, b2);
    forget_seen(&d);
    store_answers_all(&d, ERR_FULL);
    assert_int_equal(broker_vector(d.b)->count, 0);
    pass(&d, 1000);
    assert_null(sent(&d, 0, FRAME_PULL)); /* not while the disk fails */
    assert_int_equal(store_answers(&d, ERR_OK), COMMIT_PROBE);
    store_answers_all(&d, ERR_OK);
    pass(&d, LACK_MS + 50);
    assert_non_null(sent(&d, 0, FRAME_PULL));
    get_push(&d, 0, b1);
    store_answers_all(&d, ERR_OK);
    assert_vector(broker_vector(d.b), &VECTOR({7, 1}));
    close_desk(&d);
}

/* ---- stopping ---- */

/* Broken when SIGTERM loses what was taken, or the others wait for a broker that has left. */
static void
stopping_drains_and_then_says_away(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    turn(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    publish(&d, "last");
    step(&d, &(struct fact){.kind = FACT_STOP});
    assert_int_equal(publish(&d, "late"), ERR_REFUSED);
    turn(&d);
    pass(&d, 500);
    assert_null(sent(&d, 0, FRAME_AWAY));
    store_answers(&d, ERR_OK);
    assert_answer(&d, 0, 1, 1, ERR_OK);
    turn(&d);
    assert_int_equal(count_sent(&d, 0, FRAME_AWAY), 1);
    assert_int_equal(count_sent(&d, 0, FRAME_PUSH), 1);
    forget_seen(&d);
    pass(&d, 6000);
    assert_null(sent(&d, 0, FRAME_AWAY));
    assert_null(sent(&d, 0, FRAME_MEMBERS)); /* a row would take the goodbye back */
    close_desk(&d);
}

/* ---- subscribing ---- */

static uint64_t
subscribe(struct desk *d, enum subscribe_from from, const struct vector *cursor)
{
    const struct str filter = STR("t");
    struct fact      f      = {.kind      = FACT_SUBSCRIBE,
                               .subscribe = {.filter = &filter, .filter_count = 1, .from = from}};
    f.subscribe.ref         = 77;
    if (cursor)
        f.subscribe.cursor = *cursor;
    assert_int_equal(step(d, &f), ERR_OK);
    return d->last.session;
}

static void
assert_pulls(struct desk *d, uint64_t session, uint64_t seq)
{
    struct entry e;
    assert_int_equal(broker_pull(d->b, session, &e), seq > 0 ? ERR_OK : ERR_MORE);
    if (seq > 0)
        assert_int_equal(e.mark.seq, seq);
}

/* Broken when a subscriber starts at another place than it asked for. */
static void
each_start_is_where_it_says(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    uint64_t      ready, ref;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    get_push(&d, 0, write_batch(&w, (struct writing){.count = 3}));
    store_answers(&d, ERR_OK);
    uint64_t latest = subscribe(&d, FROM_LATEST, NULL);
    assert_false(broker_ready(d.b, &ready, &ref));
    uint64_t earliest = subscribe(&d, FROM_EARLIEST, NULL);
    uint64_t cursor   = subscribe(&d, FROM_CURSOR, &VECTOR({7, 2}));
    assert_true(broker_ready(d.b, &ready, &ref));
    assert_int_equal(ready, earliest);
    assert_int_equal(ref, 77);
    for (uint64_t seq = 1; seq <= 3; seq++)
        assert_pulls(&d, earliest, seq);
    assert_pulls(&d, earliest, 0);
    assert_pulls(&d, cursor, 3);
    assert_pulls(&d, cursor, 0);
    assert_pulls(&d, latest, 0);
    assert_true(broker_ready(d.b, &ready, &ref)); /* the cursor's; pulled meanwhile */
    get_push(&d, 0, write_one(&w));
    assert_false(broker_ready(d.b, &ready, &ref)); /* not on disk: nothing to show */
    assert_pulls(&d, latest, 0);
    store_answers(&d, ERR_OK);
    assert_pulls(&d, latest, 4);
    assert_pulls(&d, earliest, 4);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {latest}}),
                     ERR_OK);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {latest}}),
                     ERR_NOTFOUND);
    const struct str  filter  = STR("t");
    const struct fact monster = {.kind      = FACT_SUBSCRIBE,
                                 .subscribe = {.filter       = &filter,
                                               .filter_count = 1,
                                               .from         = FROM_CURSOR,
                                               .cursor       = {.count = STREAMS_MAX + 1}}};
    assert_int_equal(step(&d, &monster), ERR_LIMIT);
    close_desk(&d);
    broker_free(NULL);
}

/* Broken when `latest` shows what was published, and seen elsewhere, before it. */
static void
latest_leaves_out_what_linked_peers_have(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d);
    link_up(&d, 0, A, 7);
    get_heads(&d, 0, 7, 2);
    uint64_t s = subscribe(&d, FROM_LATEST, NULL);
    for (int i = 0; i < 3; i++)
        get_push(&d, 0, write_one(&w));
    store_answers_all(&d, ERR_OK);
    assert_pulls(&d, s, 3);
    assert_pulls(&d, s, 0);
    close_desk(&d);
}

/* Broken when a reader's answer for a client that left, or its failure, does harm. */
static void
reads_end_with_their_session_and_are_retried(void **state)
{
    (void)state;
    struct desk  d;
    struct entry e;
    uint64_t     ready, ref;
    open_desk(&d);
    turn(&d);
    uint64_t s = subscribe(&d, FROM_SINCE, NULL);
    assert_int_equal(broker_pull(d.b, s, &e), ERR_BUSY);
    turn(&d);
    assert_int_equal(seen_nth(&d, EFFECT_READ, 0)->a, s);
    while (broker_ready(d.b, &ready, &ref))
        ;
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {.reader = s, .page = NULL}});
    assert_false(broker_ready(d.b, &ready, &ref));
    assert_true(broker_deadline(d.b).ms <= d.now.ms + 1000);
    pass(&d, 900);
    assert_false(broker_ready(d.b, &ready, &ref));
    pass(&d, 100);
    assert_true(broker_ready(d.b, &ready, &ref));
    assert_int_equal(broker_pull(d.b, s, &e), ERR_BUSY);
    forget_seen(&d);
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_READ), 1);
    step(&d, &(struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {s}});
    struct page *p = blob_new(sizeof *p);
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {.reader = s, .page = p}});
    assert_false(broker_ready(d.b, &ready, &ref));
    close_desk(&d);
}

/* Broken if the page of a read that core has not asked for counted as that of a subscriber. */
static void
a_page_without_a_reader_is_dropped(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    struct page *p = blob_new(sizeof *p);
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {.reader = 0, .page = p}});
    assert_int_equal(blob_bytes_used(), d.blobs);
    close_desk(&d);
}

/* ---- waiting for copies ---- */

/* Broken when acks=2 is answered by one disk, or never. */
static void
copies_are_awaited(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    publish(&d, "x");
    turn(&d);
    store_answers(&d, ERR_OK);
    struct mark       mark = broker_vector(d.b)->at[0];
    const struct fact wait = {.kind  = FACT_AWAIT,
                              .await = {.kind     = AWAIT_COPIES,
                                        .mark     = mark,
                                        .copies   = COPIES_MAJORITY,
                                        .deadline = mono_after(d.now, 400),
                                        .ref      = 5}};
    assert_int_equal(step(&d, &wait), ERR_OK);
    turn(&d);
    assert_null(seen_nth(&d, EFFECT_AWAITED, 0));
    get_heads(&d, 0, mark.stream, mark.seq);
    turn(&d);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 0)->a, 5);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 0)->b, 2);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 0)->err, ERR_OK);
    close_link(&d, 0); /* who is gone vouches for nothing */
    assert_int_equal(step(&d, &wait), ERR_OK);
    assert_true(broker_deadline(d.b).ms <= d.now.ms + 400);
    pass(&d, 400);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 1)->b, 1);
    assert_int_equal(seen_nth(&d, EFFECT_AWAITED, 1)->err, ERR_TIMEOUT);
    close_desk(&d);
}

/* Broken when a client that went away is answered, or holds its place among those that wait. */
static void
who_went_away_is_waited_for_no_more(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    publish(&d, "x");
    turn(&d);
    store_answers(&d, ERR_OK);
    uint32_t    copies = 0;
    struct mark mark   = broker_vector(d.b)->at[0];
    assert_false(broker_has_copies(d.b, &(struct copies_ask){mark, 2, false}, &copies));
    assert_int_equal(copies, 1);
    const struct fact wait = {.kind  = FACT_AWAIT,
                              .await = {.kind     = AWAIT_COPIES,
                                        .mark     = mark,
                                        .copies   = 2,
                                        .deadline = mono_after(d.now, 400),
                                        .ref      = 5}};
    assert_int_equal(step(&d, &wait), ERR_OK);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_AWAIT_DROP, .await_drop = d.last.await}),
                     ERR_OK);
    get_heads(&d, 0, mark.stream, mark.seq);
    turn(&d);
    pass(&d, 400);
    assert_null(seen_nth(&d, EFFECT_AWAITED, 0));
    assert_true(broker_has_copies(d.b, &(struct copies_ask){mark, 2, false}, &copies));
    assert_int_equal(copies, 2);
    close_desk(&d);
}

/* Broken when memory that is given back was still needed: of what waits to be sealed. */
static void
what_waits_outlives_memory_given_back(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    publish(&d, "x");
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_IDLE}), ERR_OK);
    turn(&d);
    assert_int_equal(d.commit_count, 1);
    store_answers(&d, ERR_OK);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_IDLE}), ERR_OK);
    publish(&d, "y");
    turn(&d);
    store_answers(&d, ERR_OK);
    assert_int_equal(broker_vector(d.b)->at[0].seq, 2);
    close_desk(&d);
}

/* Broken when frames of the own stream that come back are stored a second time. */
static void
the_own_batch_comes_back_and_changes_nothing(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    link_up(&d, 0, A, 7);
    settle(&d);
    publish(&d, "x");
    turn(&d);
    struct batch *mine = again(d.commit[d.commit_first].batch);
    get_push(&d, 0, again(mine)); /* even before its commit */
    assert_int_equal(d.commit_count, 1);
    store_answers(&d, ERR_OK);
    get_push(&d, 0, mine);
    assert_int_equal(d.commit_count, 0);
    get_heads(&d, 0, broker_vector(d.b)->at[0].stream, 99);
    pass(&d, 2000);
    assert_null(sent(&d, 0, FRAME_PULL));
    close_desk(&d);
}

/* Broken when who stands where another stood is not found, or gets what it was moved over. */
static void
who_stands_together_is_moved(void **state)
{
    (void)state;
    struct desk      d;
    struct place     from, to;
    struct entry     e;
    uint64_t         who[2];
    const struct str f = STR("t");
    open_desk(&d);
    place_init(&from);
    place_init(&to);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(step(&d, &(struct fact){.kind      = FACT_SUBSCRIBE,
                                                 .subscribe = {.filter = &f, .filter_count = 1}}),
                         ERR_OK);
        who[i] = d.last.session;
    }
    assert_int_equal(broker_sessions(d.b), 2);
    for (int i = 0; i < 3; i++)
        assert_int_equal(publish(&d, "x"), ERR_OK);
    turn(&d);
    store_answers_all(&d, ERR_OK);
    assert_true(broker_place(d.b, who[0], &from));
    assert_true(broker_is_at(d.b, who[1], &from));
    assert_int_equal(broker_place_number(d.b, who[1]), place_number(&from));
    assert_false(broker_has_live(d.b, who[1]));
    for (int i = 0; i < 2; i++)
        assert_int_equal(broker_pull(d.b, who[0], &e), ERR_OK);
    assert_true(broker_place(d.b, who[0], &to));
    assert_false(broker_is_at(d.b, who[1], &to));
    broker_move(d.b, who[1], &to, 2);
    assert_true(broker_is_at(d.b, who[1], &to));
    assert_int_equal(broker_pull(d.b, who[1], &e), ERR_OK);
    assert_int_equal(e.mark.seq, 3);
    assert_int_equal(broker_pull(d.b, who[1], &e), ERR_MORE);
    place_fini(&from);
    place_fini(&to);
    close_desk(&d);
}

/* Broken when the filters of a client that left are there until something else happens. */
static void
filters_leave_without_a_pause(void **state)
{
    (void)state;
    enum { MANY = 1500 };
    static char       name[MANY][8];
    static struct str filter[MANY];
    struct desk       d;
    open_desk(&d);
    turn(&d);
    for (int i = 0; i < MANY; i++)
        filter[i] = (struct str){(uint8_t *)name[i], (size_t)snprintf(name[i], 8, "t%d", i)};
    struct fact fact = {.kind      = FACT_SUBSCRIBE,
                        .subscribe = {.filter = filter, .filter_count = MANY, .from = FROM_LATEST}};
    assert_int_equal(step(&d, &fact), ERR_OK);
    fact = (struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {d.last.session}};
    assert_int_equal(step(&d, &fact), ERR_OK);
    assert_int_equal(broker_deadline(d.b).ms, 0);
    assert_int_equal(broker_sessions(d.b), 1);
    turn(&d);
    assert_int_equal(broker_sessions(d.b), 0);
    assert_true(broker_deadline(d.b).ms > 0);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_publish_is_answered_once_it_is_on_disk),
        cmocka_unit_test(publishes_gather_while_the_store_is_busy),
        cmocka_unit_test(the_next_batch_is_stored_before_the_last_is_answered),
        cmocka_unit_test(what_waits_is_bounded),
        cmocka_unit_test(stamps_follow_clients_and_peers),
        cmocka_unit_test(a_failing_disk_answers_everybody),
        cmocka_unit_test(a_probe_finds_that_the_disk_works_again),
        cmocka_unit_test(a_flapping_disk_is_asked_ever_more_seldom),
        cmocka_unit_test(what_a_failed_commit_lost_is_pulled_again),
        cmocka_unit_test(stopping_drains_and_then_says_away),
        cmocka_unit_test(each_start_is_where_it_says),
        cmocka_unit_test(latest_leaves_out_what_linked_peers_have),
        cmocka_unit_test(reads_end_with_their_session_and_are_retried),
        cmocka_unit_test(a_page_without_a_reader_is_dropped),
        cmocka_unit_test(copies_are_awaited),
        cmocka_unit_test(who_went_away_is_waited_for_no_more),
        cmocka_unit_test(what_waits_outlives_memory_given_back),
        cmocka_unit_test(who_stands_together_is_moved),
        cmocka_unit_test(the_own_batch_comes_back_and_changes_nothing),
        cmocka_unit_test(filters_leave_without_a_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
