/* Deferred batches become visible before they are on disk, and are committed when they are due. */
#include "tests/broker_kit.h"

#include "core/broker_part.h"
#include "core/delivery/place.h"

#include <stdlib.h>

enum { INTERVAL_MS = 10000, PEER = 1, PEER_PORT = 3002, PEER_STREAM = 7 };

static struct desk desk, *const d = &desk;

static void
open_after(const struct recovered *was)
{
    struct broker_config config     = usual_config();
    config.options.sync_interval_ms = INTERVAL_MS;
    config.recovered                = was;
    open_desk_with(d, &config);
}

static void
queue_deferred(const char *topic, size_t bytes)
{
    static uint8_t    body[BATCH_BODY_BYTES_MAX + 1];
    const struct fact f = {
        .kind    = FACT_PUBLISH,
        .publish = {.topic = str_of(topic), .body = {body, bytes}, .is_deferred = true}};
    assert_int_equal(step(d, &f), ERR_OK);
}

static void
defer(const char *topic)
{
    queue_deferred(topic, 1);
    turn(d);
}

/* Opens a broker that has used up its saved commits.  The first batch of its stream is urgent. */
static void
open_busy(void)
{
    open_after(NULL);
    settle(d);
    for (uint32_t i = 0; i < 1 + SAVED_COMMITS_MAX; i++) {
        defer("noise");
        assert_true(d->commit_count > 0);
        store_answers_all(d, ERR_OK);
    }
    forget_seen(d);
}

static uint64_t
count_deferred(void)
{
    return d->b->journal.lsn - d->b->journal.durable_lsn;
}

static uint64_t
subscribe(const char *filter, enum subscribe_from from, bool is_early)
{
    const struct str  text = str_of(filter);
    const struct fact f    = {
           .kind      = FACT_SUBSCRIBE,
           .subscribe = {.filter = &text, .filter_count = 1, .from = from, .is_early = is_early}};
    assert_int_equal(step(d, &f), ERR_OK);
    return d->last.session;
}

static enum err
pull(uint64_t session)
{
    struct entry entry;
    return broker_pull(d->b, session, &entry);
}

static enum err
request_commit(const char *filter)
{
    return step(d, &(struct fact){.kind = FACT_COMMIT, .commit = {str_of(filter)}});
}

static void
link_peer(uint32_t capabilities)
{
    struct frame hello       = hello_of(PEER_PORT, 2002);
    hello.hello.capabilities = capabilities;
    open_link(d, PEER, 0);
    get(d, PEER, &hello);
    get(d, PEER, &(struct frame){.kind = FRAME_CLOCKS});
    settle(d);
}

static void
get_deferred(struct batch *b)
{
    get(d, PEER, &(struct frame){.kind = FRAME_PUSH, .push = {PUSH_DEFERRED, b}});
}

static const struct frame *
find_frame(enum frame_kind kind)
{
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_SEND && d->last.at[i].send.frame.kind == kind)
            return &d->last.at[i].send.frame;
    fail_msg("the last step has sent no frame of kind %d", kind);
    abort();
}

/* Each message would cost a commit, or wait for ever. */
static void
test_one_commit_for_each_interval(void **state)
{
    (void)state;
    open_busy();
    defer("t");
    defer("t");
    assert_answer(d, 1, SAVED_COMMITS_MAX + 3, 1, ERR_OK);
    assert_int_equal(d->commit_count, 0);
    assert_true(broker_deferred_bytes(d->b) > 0);
    assert_false(broker_is_commit_due(d->b, mono_after(d->now, INTERVAL_MS - 1)));
    pass(d, INTERVAL_MS);
    store_answers_all(d, ERR_OK);
    assert_int_equal(count_deferred(), 0);
    assert_int_equal(broker_deferred_bytes(d->b), 0);
    close_desk(d);
}

/* A will would be deferred, or a deferred message would overtake it. */
static void
test_a_deferred_batch_waits_behind_an_urgent_one(void **state)
{
    (void)state;
    open_busy();
    step(d, &(struct fact){.kind    = FACT_PUBLISH,
                           .publish = {.topic = STR("t"), .keep = true, .is_deferred = true}});
    turn(d);
    defer("t");
    assert_int_equal(count_seen(d, EFFECT_ANSWER), 0);
    store_answers_all(d, ERR_OK);
    assert_int_equal(count_seen(d, EFFECT_ANSWER), 2);
    assert_int_equal(count_deferred(), 1);
    close_desk(d);
}

/* More would be visible than the disk has room for, or than the tail may pin. */
static void
test_the_bytes_that_wait_are_bounded(void **state)
{
    (void)state;
    open_busy();
    queue_deferred("t", BATCH_BODY_BYTES_MAX + 1);
    turn(d);
    assert_int_equal(count_deferred(), 0);
    store_answers_all(d, ERR_OK);
    for (uint32_t i = 0; i < 8; i++) {
        queue_deferred("t", 1 << 20);
        turn(d);
        assert_int_equal(d->commit_count, (i + 1) / 4 * 4);
    }
    assert_int_equal(count_deferred(), 7);
    step(d, &(struct fact){.kind = FACT_IDLE});
    assert_int_equal(d->b->journal.tail.count, 7);
    assert_false(d->b->is_trimming);
    store_answers_all(d, ERR_OK);
    step(d, &(struct fact){.kind = FACT_ROOM, .room = {.enough = true, .is_scarce = true}});
    queue_deferred("t", DEFERRED_SCARCE_BYTES_MAX);
    turn(d);
    assert_int_equal(count_deferred(), 0);
    close_desk(d);
}

/* A reader would get a message before it is on disk, or wait for the interval. */
static void
test_a_durable_reader_starts_a_commit(void **state)
{
    (void)state;
    open_busy();
    uint64_t early = subscribe("t", FROM_LATEST, true);
    defer("t");
    uint64_t other = subscribe("other", FROM_EARLIEST, false);
    assert_int_equal(pull(subscribe("t", FROM_EARLIEST, true)), ERR_OK);
    assert_int_equal(pull(early), ERR_OK);
    assert_int_equal(pull(other), ERR_MORE);
    turn(d);
    assert_int_equal(d->commit_count, 0);
    queue_deferred("other", 1);
    queue_deferred("other", 1);
    defer("t");
    uint64_t late   = subscribe("t", FROM_EARLIEST, false),
             latest = subscribe("t", FROM_LATEST, false);
    assert_int_equal(pull(subscribe("t", FROM_SINCE, true)), ERR_BUSY);
    assert_int_equal(pull(other), ERR_MORE);
    assert_int_equal(pull(late), ERR_BUSY);
    store_answers_all(d, ERR_OK);
    assert_int_equal(pull(other), ERR_OK);
    assert_int_equal(pull(late), ERR_OK);
    assert_int_equal(pull(latest), ERR_MORE);
    close_desk(d);
}

/* A query for one topic would commit all others, or search through thousands of messages. */
static void
test_a_commit_on_request(void **state)
{
    (void)state;
    open_busy();
    assert_int_equal(request_commit(""), ERR_NOTFOUND);
    defer("t");
    assert_int_equal(request_commit("other"), ERR_NOTFOUND);
    assert_int_equal(request_commit("+"), ERR_OK);
    assert_int_equal(request_commit(""), ERR_OK);
    assert_int_equal(d->commit_count, 1);
    for (uint32_t i = 0; i < 5000; i++)
        queue_deferred("t", 1);
    turn(d);
    assert_int_equal(count_deferred(), 5001);
    assert_int_equal(request_commit("other"), ERR_OK);
    close_desk(d);
}

/* A visible message would lose its position, or a reader would wait for a disk that has failed. */
static void
test_a_failed_commit_is_retried(void **state)
{
    (void)state;
    open_busy();
    defer("t");
    uint64_t reader = subscribe("t", FROM_EARLIEST, false);
    turn(d);
    defer("other");
    store_answers_all(d, ERR_IO);
    assert_int_equal(count_deferred(), 2);
    assert_int_equal(request_commit(""), ERR_FULL);
    assert_int_equal(pull(reader), ERR_MORE);
    assert_int_equal(pull(subscribe("t", FROM_LATEST, false)), ERR_MORE);
    pass(d, PROBE_MS);
    store_answers_all(d, ERR_OK);
    assert_int_equal(count_deferred(), 0);
    assert_int_equal(pull(reader), ERR_OK);
    close_desk(d);
}

/* A stop would give up on a disk that works again, or probe a broken one without end. */
static void
test_a_stop_probes_once(void **state)
{
    (void)state;
    const struct fact probe = {.kind = FACT_LAST_PROBE};
    for (int works = 0; works < 2; works++) {
        open_busy();
        defer("t");
        assert_int_equal(request_commit(""), ERR_OK);
        store_answers_all(d, ERR_IO);
        assert_int_equal(step(d, &probe), ERR_BUSY);
        assert_int_equal(step(d, &probe), ERR_BUSY);
        store_answers_all(d, works ? ERR_OK : ERR_IO);
        assert_int_equal(step(d, &probe), ERR_OK);
        assert_int_equal(count_deferred(), !works);
        close_desk(d);
    }
}

/* A stop would leave deferred messages behind, or hang on a disk that does not take them. */
static void
test_a_stop_commits(void **state)
{
    (void)state;
    for (int works = 0; works < 2; works++) {
        open_busy();
        defer("t");
        step(d, &(struct fact){.kind = FACT_STOP});
        turn(d);
        assert_false(broker_is_drained(d->b));
        assert_int_equal(store_answers(d, works ? ERR_OK : ERR_IO), COMMIT_BATCH);
        assert_false(d->commit[d->commit_first % 64].ceiling.is_open);
        assert_int_equal(store_answers(d, works ? ERR_OK : ERR_IO), COMMIT_CEILING);
        turn(d);
        assert_true(broker_is_drained(d->b));
        close_desk(d);
    }
}

/* A new interval, or a peer of an older release, would leave messages waiting. */
static void
test_deferral_ends(void **state)
{
    (void)state;
    const struct broker_options options = {.tail_bytes = 1 << 20};
    for (int is_option = 0; is_option < 2; is_option++) {
        open_busy();
        if (is_option)
            step(d, &(struct fact){.kind = FACT_OPTIONS, .options = &options});
        else
            link_peer(0);
        defer("t");
        assert_int_equal(count_seen(d, EFFECT_ANSWER), 0);
        assert_true(d->commit_count > 0);
        close_desk(d);
    }
}

/* A peer would commit each message, or its memory would count as a copy. */
static void
test_peers_defer_too(void **state)
{
    (void)state;
    struct writer peer = writer_of(PEER_STREAM);
    open_busy();
    link_peer(CAN_DEFER);
    get_deferred(write_one(&peer));
    get_deferred(write_one(&peer));
    assert_int_equal(count_deferred(), 0);
    store_answers_all(d, ERR_OK);
    defer("t");
    assert_int_equal(count_deferred(), 2);
    assert_int_equal(find_frame(FRAME_PUSH)->push.flags, PUSH_DEFERRED);
    assert_int_equal(find_frame(FRAME_HEADS)->heads.head[0].deferred, 1);
    const struct head head = {.stream = PEER_STREAM, .head = 2, .deferred = 1};
    get(d, PEER, &(struct frame){.kind = FRAME_HEADS, .heads = {.head = &head, .count = 1}});
    get_heads(d, PEER, PEER_STREAM, 1); /* a lower head says nothing about the later messages */
    assert_int_equal(gossip_copies(&d->b->gossip, &d->b->journal, (struct mark){PEER_STREAM, 1}),
                     2);
    assert_int_equal(gossip_copies(&d->b->gossip, &d->b->journal, (struct mark){PEER_STREAM, 2}),
                     0);
    close_desk(d);
}

/* Stamps would run backwards after a crash, or a broker without peers would wait for them. */
static void
test_a_start_after_a_crash(void **state)
{
    (void)state;
    open_after(&(struct recovered){.ceiling = {5000, true}});
    defer("t");
    assert_int_equal(d->b->own.queue.count, 1);
    assert_true(mono_reached(d->now, broker_deadline(d->b)));
    turn(d);
    store_answers_all(d, ERR_OK);
    assert_true(broker_stamp(d->b) > 5000);
    assert_int_equal(broker_last_repeat(d->b), 0);
    assert_false(broker_may_repeat(d->b, &(struct entry){.mark = {PEER_STREAM, 1}}));
    struct entry fetched = {.lsn = 9, .lamport = 4999, .origin = STR("peer:1")};
    assert_false(broker_may_repeat(d->b, &fetched));
    d->b->repeats.range[d->b->repeats.count++] = (struct repeat_range){PEER_STREAM, 2, 2};
    assert_true(broker_may_repeat(d->b, &(struct entry){.mark = {PEER_STREAM, 2}}));
    fetched.origin = broker_origin(d->b);
    assert_true(broker_may_repeat(d->b, &fetched));
    fetched.lamport = 5000;
    assert_false(broker_may_repeat(d->b, &fetched));
    close_desk(d);
}

/* The next process would repeat the messages that it fetches from a peer that is silent now. */
static void
test_a_stop_keeps_the_ceiling_of_the_crash_for_a_silent_peer(void **state)
{
    (void)state;
    open_after(&(struct recovered){.ceiling = {5000, true}});
    link_peer(CAPABILITIES);
    pass(d, RECOVERY_MS);
    defer("t");
    store_answers_all(d, ERR_OK);
    d->b->deferral.ceiling = 0;
    step(d, &(struct fact){.kind = FACT_STOP});
    turn(d);
    store_answers_all(d, ERR_OK);
    assert_int_equal(d->b->deferral.ceiling, 5000);
    close_desk(d);
}

/* A session that has not read as far as the fetched messages would get them after a restart. */
static void
test_the_last_possible_repeat_is_known(void **state)
{
    (void)state;
    struct writer peer = writer_of(PEER_STREAM);
    open_after(&(struct recovered){.ceiling = {5000, true}});
    link_peer(CAPABILITIES);
    get_deferred(write_one(&peer));
    store_answers_all(d, ERR_OK);
    assert_int_equal(broker_last_repeat(d->b), 1);
    close_desk(d);
}

/* After a crash, the broker would take its own disk for an old backup, and drop its sessions. */
static void
test_a_replica_tells_the_stamp_of_the_disk(void **state)
{
    (void)state;
    const struct handover session = {.kind = HANDOVER_LENT, .stamp = 1, .body = STR("it")};
    open_busy();
    link_peer(CAN_DEFER | CAN_SPARE);
    defer("t");
    assert_int_equal(count_deferred(), 1);
    step(d, &(struct fact){.kind = FACT_SPARE, .spare = {1, 1, &session}});
    assert_int_equal(find_frame(FRAME_SPARE)->spare.what.seen_stamp, broker_stamp(d->b));
    close_desk(d);
}

/* A broker whose peer says nothing would accept no publish after a crash. */
static void
test_the_recovery_gives_up(void **state)
{
    (void)state;
    open_after(&(struct recovered){.ceiling = {5000, true}});
    link_peer(CAPABILITIES);
    defer("t");
    pass(d, RECOVERY_MS - 1);
    assert_int_equal(d->b->own.queue.count, 1);
    pass(d, 1);
    assert_int_equal(d->b->own.queue.count, 0);
    close_desk(d);
}

/* Cached output would lower the stamp of a cursor that is ahead of this broker. */
static void
test_a_position_keeps_a_stamp_beyond_the_log(void **state)
{
    const struct str filter = STR("t");
    struct fact  f = {.kind = FACT_SUBSCRIBE, .subscribe = {.filter = &filter, .filter_count = 1}};
    struct place place;
    (void)state;
    open_after(NULL);
    f.subscribe.from         = FROM_CURSOR;
    f.subscribe.cursor_stamp = 77;
    step(d, &f);
    place_init(&place);
    assert_true(broker_place(d->b, d->last.session, &place));
    assert_int_equal(place.stamp, 77);
    place_fini(&place);
    close_desk(d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_commit_for_each_interval),
        cmocka_unit_test(test_a_deferred_batch_waits_behind_an_urgent_one),
        cmocka_unit_test(test_the_bytes_that_wait_are_bounded),
        cmocka_unit_test(test_a_durable_reader_starts_a_commit),
        cmocka_unit_test(test_a_commit_on_request),
        cmocka_unit_test(test_a_failed_commit_is_retried),
        cmocka_unit_test(test_a_stop_probes_once),
        cmocka_unit_test(test_a_stop_commits),
        cmocka_unit_test(test_deferral_ends),
        cmocka_unit_test(test_peers_defer_too),
        cmocka_unit_test(test_a_start_after_a_crash),
        cmocka_unit_test(test_a_stop_keeps_the_ceiling_of_the_crash_for_a_silent_peer),
        cmocka_unit_test(test_the_last_possible_repeat_is_known),
        cmocka_unit_test(test_a_replica_tells_the_stamp_of_the_disk),
        cmocka_unit_test(test_the_recovery_gives_up),
        cmocka_unit_test(test_a_position_keeps_a_stamp_beyond_the_log),
    };
    return cmocka_run_group_tests_name("broker_log", tests, NULL, NULL);
}
