/* Messages that are not on disk: their delivery past a full disk, and snapshots of retained ones.
 */
#include "core/unstored.h"

#include "base/mem.h"
#include "base/trace.h"
#include "core/broker_deletions.h"
#include "core/broker_part.h"
#include "core/retained_snapshot.h"
#include "core/types/types_retained.h"
#include "tests/broker_kit.h"

#include <stdio.h>

#define PLAIN "mqtt: 0\n"
#define STATE RETAIN_HEADER PLAIN

enum { PEER_PORT = 3000, STREAM = 7 };

struct unstored_fixture {
    struct desk        d;
    uint64_t           lamp, reader; /* sessions with and without takes_relayed */
    struct batch_parts next;         /* of the peer's stream */
    char               text[256];
};

static uint64_t
open_session(struct desk *d, bool takes_relayed)
{
    const struct str filter = STR("#");
    step(d, &(struct fact){.kind      = FACT_SUBSCRIBE,
                           .subscribe = {.filter        = &filter,
                                         .filter_count  = 1,
                                         .is_early      = true,
                                         .takes_relayed = takes_relayed}});
    return d->last.session;
}

static void
commit_all(struct unstored_fixture *f)
{
    turn(&f->d);
    store_answers_all(&f->d, ERR_OK);
    forget_seen(&f->d);
}

static int
open_fixture(void **state)
{
    struct unstored_fixture *f = *state = mem_new(sizeof *f);
    struct broker_config     config     = usual_config();
    struct frame             hello      = hello_of(PEER_PORT, 7);
    config.options.sync_interval_ms     = 10000;
    hello.hello.capabilities            = CAN_DEFER;
    open_desk_with(&f->d, &config);
    open_link(&f->d, 0, 0);
    get(&f->d, 0, &hello);
    get(&f->d, 0, &(struct frame){.kind = FRAME_HEADS, .heads = {.flags = HEADS_FULL}});
    settle(&f->d);
    f->lamp   = open_session(&f->d, true);
    f->reader = open_session(&f->d, false);
    f->next = (struct batch_parts){.stream = STREAM, .first = 1, .origin = STR("a:1"), .count = 1};
    return 0;
}

static int
close_fixture(void **state)
{
    struct unstored_fixture *f = *state;
    close_desk(&f->d);
    mem_free(f);
    return 0;
}

static void
set_room(struct unstored_fixture *f, bool is_enough)
{
    step(&f->d, &(struct fact){.kind = FACT_ROOM, .room = {is_enough}});
}

static void
publish_deferred(struct unstored_fixture *f, const char *topic, const char *headers,
                 const char *body)
{
    const struct fact fact = {.kind    = FACT_PUBLISH,
                              .publish = {.topic       = str_of(topic),
                                          .headers     = str_of(headers),
                                          .body        = str_of(body),
                                          .is_deferred = true}};
    assert_int_equal(step(&f->d, &fact), ERR_OK);
}

static struct batch *
seal_at_peer(struct unstored_fixture *f, uint64_t stamp, const char *headers, const char *body)
{
    const struct msg   m = {.topic = STR("t"), .headers = str_of(headers), .body = str_of(body)};
    struct batch_parts parts = f->next;
    parts.msg                = &m;
    parts.lamport_first      = stamp;
    struct batch *batch      = batch_make(&parts);
    f->next.first++;
    f->next.prev   = batch->chain;
    f->next.origin = STR("");
    return batch;
}

/* The caller keeps its reference. */
static void
push_batch(struct unstored_fixture *f, struct batch *batch, uint8_t flags)
{
    blob_keep(batch);
    get(&f->d, 0, &(struct frame){.kind = FRAME_PUSH, .push = {flags, batch}});
}

static void
push_live_state(struct unstored_fixture *f, uint64_t stamp, const char *body)
{
    const struct msg m = {
        .topic = STR("t"), .headers = STR(STATE BYPASS_HEADER), .body = str_of(body)};
    const struct batch_parts parts = {
        .lamport_first = stamp, .origin = STR("a:1"), .msg = &m, .count = 1};
    get(&f->d, 0, &(struct frame){.kind = FRAME_LIVE, .live = {.batch = batch_make_live(&parts)}});
}

/* Returns the first character of each body that the session's client gets. */
static const char *
pull_bodies(struct unstored_fixture *f, uint64_t session)
{
    char *end = f->text;
    for (struct entry e; broker_pull(f->d.b, session, &e) == ERR_OK;)
        if (session != f->lamp || !unstored_was_relayed(f->d.b, &e))
            *end++ = (char)e.body.p[0];
    *end = 0;
    return f->text;
}

/* Returns the same of a snapshot, then '>' if it is cut, and '!' if it needs a commit. */
static const char *
take_snapshot(struct unstored_fixture *f, struct retained_query q)
{
    struct retained_snapshot s = retained_snapshot_take(f->d.b, &q);
    for (uint32_t i = 0; i < s.table.count; i++)
        f->text[i] = (char)s.table.at[i]->entry.body.p[0];
    snprintf(f->text + s.table.count, 3, "%s%s", s.is_cut ? ">" : "", s.needs_commit ? "!" : "");
    retained_table_fini(&s.table);
    return f->text;
}

static const char *
list_states(struct unstored_fixture *f)
{
    return take_snapshot(f, (struct retained_query){.filter = STR("#"), .bytes_max = SIZE_MAX});
}

/* Runs a turn, and returns the number of copies that are then on their way to the disk. */
static uint32_t
store_due(struct unstored_fixture *f)
{
    turn(&f->d);
    return f->d.b->commits.carriers;
}

static const struct batch *
last_batch(const struct unstored_fixture *f)
{
    return tail_at(&f->d.b->journal.tail, f->d.b->journal.lsn)->batch;
}

/* A deferred publish would be lost, or a refused one would be delivered. */
static void
only_deferred_publishes_bypass_the_disk(void **state)
{
    struct unstored_fixture *f      = *state;
    const struct str         filter = STR("t");
    step(&f->d, &(struct fact){.kind      = FACT_SUBSCRIBE,
                               .subscribe = {.filter = &filter, .filter_count = 1}});
    uint64_t durable_reader = f->d.last.session;
    publish(&f->d, "refused");
    publish_deferred(f, "t", PLAIN, "1 is sealed");
    turn(&f->d);
    publish_deferred(f, "t", PLAIN, "2 is queued");
    publish(&f->d, "refused");
    store_answers_all(&f->d, ERR_FULL);
    assert_answer(&f->d, 1, 3, 2, ERR_FULL);
    publish_deferred(f, "t", "", "3 is new");
    assert_int_equal(publish(&f->d, "refused"), ERR_FULL);
    turn(&f->d);
    assert_string_equal(pull_bodies(f, f->reader), "123");
    assert_string_equal(pull_bodies(f, durable_reader), "");
    assert_int_equal(count_sent(&f->d, 0, FRAME_LIVE), 3);
    assert_int_equal(broker_unstored(f->d.b)->count, 3);
}

/* A peer without room would have nothing to relay. */
static void
a_peer_without_room_gets_pushes(void **state)
{
    struct unstored_fixture *f = *state;
    get(&f->d, 0,
        &(struct frame){.kind  = FRAME_HEADS,
                        .heads = {.flags = HEADS_NO_STORE | HEADS_CATCHING_UP}});
    publish(&f->d, "x");
    turn(&f->d);
    store_answers_all(&f->d, ERR_OK);
    assert_int_equal(count_sent(&f->d, 0, FRAME_PUSH), 1);
}

/* A subscriber would get a command twice, or an old one after a newer one. */
static void
pushes_are_relayed_once(void **state)
{
    struct unstored_fixture *f      = *state;
    const char              *body[] = {"1", "2", "3", "4", "5"};
    struct batch            *batch[5];
    for (uint32_t i = 0; i < 5; i++)
        batch[i] = seal_at_peer(f, i + 1, i == 4 ? "" : PLAIN, body[i]);
    push_batch(f, batch[0], 0);
    commit_all(f);
    assert_string_equal(pull_bodies(f, f->lamp), "1");
    set_room(f, false);
    for (uint32_t i = 0; i < 10; i++)
        push_batch(f, batch[i / 2], i / 2 == 2 ? PUSH_PULLED : 0);
    assert_string_equal(pull_bodies(f, f->lamp), "24");
    set_room(f, true);
    for (uint32_t i = 0; i < 5; i++)
        get_push(&f->d, 0, batch[i]);
    commit_all(f);
    assert_string_equal(pull_bodies(f, f->lamp), "5");
    assert_string_equal(pull_bodies(f, f->reader), "12345");
}

/* The push that finds the disk full would be late, or old messages would be taken for new ones. */
static void
a_push_whose_commit_fails_is_relayed(void **state)
{
    struct unstored_fixture *f      = *state;
    struct batch            *pulled = seal_at_peer(f, 1, PLAIN, "1");
    push_batch(f, pulled, PUSH_PULLED);
    blob_drop(pulled);
    get_push(&f->d, 0, seal_at_peer(f, 2, PLAIN, "2"));
    store_answers_all(&f->d, ERR_FULL);
    assert_string_equal(pull_bodies(f, f->lamp), "2");
}

/* A retained message would be lost, stored too early, repeated, or live longer than it should. */
static void
own_retained_messages_are_stored_after_catching_up(void **state)
{
    struct unstored_fixture *f = *state;
    set_room(f, false);
    publish_deferred(f, "a", STATE "meta-message-expiry: 1\n", "1");
    publish_deferred(f, "b", STATE, "2");
    publish_deferred(f, "b", STATE "meta-message-expiry: 60\n", "3");
    turn(&f->d);
    push_live_state(f, 50, "4");
    assert_string_equal(pull_bodies(f, f->lamp), "1234");
    assert_string_equal(list_states(f), "134");
    struct entry *waiting = &f->d.b->unstored.retained.at[1]->entry;
    waiting->wall.ms -= 1000; /* the wall clock of the desk stands still */
    const struct entry original = *waiting;
    assert_int_equal(store_due(f), 0);
    get_heads(&f->d, 0, STREAM, 1);
    set_room(f, true);
    assert_int_equal(store_due(f), 0);
    get_push(&f->d, 0, seal_at_peer(f, 51, "", "5"));
    commit_all(f);
    assert_int_equal(store_due(f), 2);
    commit_all(f);
    assert_int_equal(last_batch(f)->lamport_first, original.lamport);
    assert_int_equal(last_batch(f)->wall.ms, original.wall.ms);
    assert_int_equal(store_due(f), 0);
    assert_string_equal(pull_bodies(f, f->lamp), "5");
    assert_string_equal(list_states(f), "4");
}

/* The additional line would stop the broker. */
static void
bypassing_stays_within_the_limits(void **state)
{
    struct unstored_fixture *f = *state;
    char                     headers[HEADERS_BYTES_MAX + 1];
    snprintf(headers, sizeof headers, STATE "%0*d\n", (int)(HEADERS_BYTES_MAX - sizeof STATE), 0);
    const struct fact too_long = {
        .kind    = FACT_PUBLISH,
        .publish = {.topic = STR("a"), .headers = str_of(headers), .is_deferred = true}};
    assert_int_equal(step(&f->d, &too_long), ERR_OK);
    set_room(f, false);
    assert_int_equal(step(&f->d, &too_long), ERR_FULL);
    assert_int_equal(broker_unstored(f->d.b)->count, 0);
}

/* A copy that the disk refuses would be lost or delivered, or would use up a stream. */
static void
a_refused_copy_waits_again(void **state)
{
    struct unstored_fixture *f = *state;
    set_room(f, false);
    publish_deferred(f, "a", STATE, "1");
    publish_deferred(f, "b", STATE, "2");
    turn(&f->d);
    set_room(f, true);
    assert_int_equal(store_due(f), 2);
    store_answers_all(&f->d, ERR_FULL);
    assert_int_equal(store_due(f), 0);
    assert_string_equal(list_states(f), "12");
    pass(&f->d, PROBE_MS);
    commit_all(f);
    commit_all(f);
    assert_int_equal(f->d.b->journal.durable_lsn, 2);
    assert_int_equal(f->d.b->journal.streams.used, 1);
    assert_string_equal(pull_bodies(f, f->lamp), "12");
}

/* Peers would freeze a stream whose stamps do not rise, or each full disk would cost a stream. */
static void
copies_share_a_stream_while_their_stamps_rise(void **state)
{
    struct unstored_fixture *f = *state;
    for (int i = 0; i < 3; i++) {
        set_room(f, false);
        publish_deferred(f, "b", STATE, "1");
        publish_deferred(f, "a", STATE, "2");
        turn(&f->d);
        set_room(f, true);
        commit_all(f);
    }
    assert_int_equal(last_batch(f)->first, 6);
    assert_true(str_eq(last_batch(f)->msg->body, STR("2")));
    push_live_state(f, 1, "3");
    pass(&f->d, 2 * COPY_CHECK_MS + COPY_TURN_MS);
    commit_all(f);
    assert_true(batch_is_valid(last_batch(f)) && str_eq(last_batch(f)->origin, STR("a:1")));
}

/* A peer would get a frame beyond the protocol's limits, and close the link. */
static void
a_batch_that_has_grown_too_large_is_not_sent(void **state)
{
    struct unstored_fixture *f = *state;
    char                     headers[BATCH_REST_BYTES_MAX / BATCH_MESSAGES_MAX - 1];
    snprintf(headers, sizeof headers, PLAIN "%0*d\n", (int)(sizeof headers - sizeof PLAIN - 1), 0);
    for (uint32_t i = 0; i < BATCH_MESSAGES_MAX; i++)
        publish_deferred(f, "t", headers, "x");
    set_room(f, false);
    assert_int_equal(broker_unstored(f->d.b)->count, BATCH_MESSAGES_MAX);
    assert_int_equal(count_sent(&f->d, 0, FRAME_LIVE), 0);
}

/* Subscribers would end with an older state than the log has. */
static void
an_overtaken_state_is_delivered_again(void **state)
{
    struct unstored_fixture *f = *state;
    set_room(f, false);
    publish_deferred(f, "t", STATE, "2");
    turn(&f->d);
    push_live_state(f, 1, "older");
    assert_string_equal(list_states(f), "2");
    pull_bodies(f, f->lamp);
    set_room(f, true);
    get_push(&f->d, 0, seal_at_peer(f, 2, RETAIN_HEADER, "1"));
    commit_all(f);
    assert_int_equal(store_due(f), 1);
    commit_all(f);
    assert_string_equal(pull_bodies(f, f->lamp), "12");
}

/* A message of a peer's earlier process would hide the newer ones for ever. */
static void
a_later_time_replaces_the_message_of_a_peer(void **state)
{
    struct unstored_fixture *f = *state;
    push_live_state(f, 50, "1");
    get_push(&f->d, 0, seal_at_peer(f, 1, STATE, "2"));
    commit_all(f);
    assert_string_equal(list_states(f), "1");
    f->next.wall.ms = 1;
    get_push(&f->d, 0, seal_at_peer(f, 2, STATE, "3"));
    commit_all(f);
    assert_string_equal(list_states(f), "");
}

/* With two full disks, subscribers would get a state again when the first has room. */
static void
a_copy_is_relayed_only_if_it_is_news(void **state)
{
    struct unstored_fixture *f = *state;
    set_room(f, false);
    push_live_state(f, 1, "1");
    get_push(&f->d, 0, seal_at_peer(f, 2, STATE BYPASS_HEADER, "1"));
    get_push(&f->d, 0, seal_at_peer(f, 3, STATE BYPASS_HEADER, "2"));
    assert_string_equal(pull_bodies(f, f->lamp), "12");
}

/* Only the first batch of a stream names its origin, and a relayed message may come without it. */
static void
a_message_is_relayed_without_its_origin(void **state)
{
    struct unstored_fixture *f = *state;
    struct entry             e;
    struct batch            *first = seal_at_peer(f, 1, STATE, "1");
    get(&f->d, 0,
        &(struct frame){
            .kind  = FRAME_HEADS,
            .heads = {.head = &(struct head){.stream = STREAM, .head = 1}, .count = 1}});
    set_room(f, false);
    get_push(&f->d, 0, seal_at_peer(f, 2, STATE, "2"));
    assert_int_equal(broker_pull(f->d.b, f->lamp, &e), ERR_OK);
    assert_true(str_eq(e.origin, ORIGIN_UNKNOWN));
    blob_drop(first);
}

static void
publish_states(struct unstored_fixture *f, uint32_t count, const char *body)
{
    for (uint32_t i = 0; i < count; i++) {
        snprintf(f->text, sizeof f->text, "%06u", i);
        publish_deferred(f, f->text, STATE, body);
        if (i % BATCH_MESSAGES_MAX == 0)
            turn(&f->d);
        forget_seen(&f->d);
    }
    turn(&f->d);
}

/* A client could fill the memory of a broker whose disk is full. */
static void
waiting_retained_messages_are_limited(void **state)
{
    struct unstored_fixture *f          = *state;
    const struct unstored   *u          = broker_unstored(f->d.b);
    char                     body[2048] = {0};
    memset(body, 'x', sizeof body - 1);
    set_room(f, false);
    publish_states(f, UNSTORED_RETAINED_MAX + 1, "x");
    assert_int_equal(u->retained_dropped, 1);
    assert_string_equal(take_snapshot(f, (struct retained_query){.filter = STR("#")}), "xx>");
    publish_states(f, UNSTORED_RETAINED_MAX, body);
    assert_true(u->retained_dropped > 1 && u->retained.bytes <= UNSTORED_RETAINED_BYTES_MAX);
}

/* Stores the first batches of both streams and the first ceiling, which are never deferred. */
static void
begin_deferring(struct unstored_fixture *f)
{
    get_push(&f->d, 0, seal_at_peer(f, 1, "", "x"));
    for (int i = 0; i < 3; i++) {
        publish_deferred(f, "u", PLAIN, "x");
        commit_all(f);
    }
}

/* A page would lack a deferred message, or show one that the client may not read. */
static void
a_snapshot_has_the_wanted_deferred_messages(void **state)
{
    struct unstored_fixture *f        = *state;
    const struct str         readable = STR("c");
    struct filters          *filters  = filters_new(&readable, 1);
    begin_deferring(f);
    for (const char *c = "dbcae"; *c; c++)
        publish_deferred(f, (char[]){*c, 0}, STATE, c);
    publish_deferred(f, "b", STATE, "B");
    publish_deferred(f, "c", PLAIN, "x");
    turn(&f->d);
    assert_string_equal(list_states(f), "aBcde");
    assert_string_equal(take_snapshot(f, (struct retained_query){.filter = STR("d")}), "d");
    assert_string_equal(
        take_snapshot(f, (struct retained_query){.filter = STR("#"), .from = STR("b")}), "Bc>");
    assert_string_equal(take_snapshot(f, (struct retained_query){.filter = STR("#")}), "aB>");
    assert_string_equal(
        take_snapshot(f, (struct retained_query){.filter = STR("#"), .readable.allowed = filters}),
        "c");
    assert_string_equal(
        take_snapshot(f, (struct retained_query){.filter = STR("c"), .readable.denied = filters}),
        "");
    publish_states(f, SNAPSHOT_SEARCHED_MAX, "x");
    assert_string_equal(list_states(f), "!");
    blob_drop(filters);
}

/* A peer's deferred message would win over a newer deletion on the disk. */
static void
a_snapshot_leaves_doubtful_messages_to_the_disk(void **state)
{
    struct unstored_fixture *f = *state;
    begin_deferring(f);
    publish_deferred(f, "u", STATE, "newer");
    turn(&f->d);
    struct batch *older = seal_at_peer(f, 2, STATE, "older");
    push_batch(f, older, PUSH_DEFERRED);
    blob_drop(older);
    assert_string_equal(list_states(f), "n!");
    step(&f->d, &(struct fact){.kind = FACT_COMMIT});
    store_answers_all(&f->d, ERR_FULL);
    assert_string_equal(list_states(f), "on");
}

/* Readers would get a peer's deferred message before the store has marked it as outranked. */
static void
a_message_that_may_lose_waits_for_the_store(void **state)
{
    struct unstored_fixture *f = *state;
    begin_deferring(f);
    publish_deferred(f, "t", STATE, "newer");
    turn(&f->d);
    uint64_t      lsn   = f->d.b->journal.lsn;
    struct batch *older = seal_at_peer(f, 2, STATE, "older");
    push_batch(f, older, PUSH_DEFERRED);
    blob_drop(older);
    turn(&f->d);
    assert_int_equal(f->d.b->journal.lsn, lsn);
    assert_string_equal(list_states(f), "n");
    store_answers_all(&f->d, ERR_OK);
    assert_int_equal(f->d.b->journal.lsn, lsn + 1);
}

/* A waiting message would reach the wrong filter, lose its lifetime, or outlast a newer one. */
static void
a_waiting_message_ends_with_a_stored_one(void **state)
{
    struct unstored_fixture    *f     = *state;
    const struct retained_query other = {.filter = STR("other"), .bytes_max = SIZE_MAX};
    set_room(f, false);
    publish_deferred(f, "t", STATE, "1");
    publish_deferred(f, "u", STATE "meta-message-expiry: 60\n", "");
    turn(&f->d);
    assert_string_equal(take_snapshot(f, other), "");
    set_room(f, true);
    get_push(&f->d, 0, seal_at_peer(f, 1000, STATE, "2"));
    commit_all(f);
    assert_int_equal(store_due(f), 1);
    commit_all(f);
    assert_true(headers_have_line(last_batch(f)->msg->headers, STR("meta-message-expiry: 60\n")));
}

/* Brokers would choose different retained messages among two with the same stamp. */
static void
the_stream_decides_between_equal_stamps(void **state)
{
    const struct entry a = {.mark = {1, 9}, .lamport = 5}, b = {.mark = {2, 1}, .lamport = 5};
    (void)state;
    assert_true(retained_is_older(&a, &b));
    assert_false(retained_is_older(&b, &a));
}

/* A subscriber would miss the retained message of a topic, or wait for one that will never come. */
static void
a_waiting_message_can_be_asked_for(void **state)
{
    struct unstored_fixture *f = *state;
    assert_false(unstored_is_waiting(f->d.b, STR("")));
    set_room(f, false);
    publish_deferred(f, "a", STATE, "1");
    publish_deferred(f, "b", PLAIN, "2");
    turn(&f->d);
    assert_true(unstored_is_waiting(f->d.b, STR("a")));
    assert_true(unstored_is_waiting(f->d.b, STR("")));
    assert_false(unstored_is_waiting(f->d.b, STR("b")));
    set_room(f, true);
    commit_all(f);
    assert_false(unstored_is_waiting(f->d.b, STR("a")));
}

/* The copy of an old reading would pass for the newest one. */
static void
a_copy_says_that_a_newer_message_was_not_retained(void **state)
{
    struct unstored_fixture *f = *state;
    for (int is_outdated = 0; is_outdated < 2; is_outdated++) {
        set_room(f, false);
        publish_deferred(f, "a", STATE, "20");
        publish_deferred(f, is_outdated ? "a" : "b", PLAIN, "35");
        turn(&f->d);
        set_room(f, true);
        commit_all(f);
        const struct msg *copy = last_batch(f)->msg;
        assert_true(str_eq(copy->body, STR("20")));
        assert_int_equal(headers_have_line(copy->headers, STR(OUTDATED_HEADER)), is_outdated);
    }
}

/* The peer pushes a retained message while the disk is full, and then its link closes. */
static void
lose_sender_of_state(struct unstored_fixture *f)
{
    set_room(f, false);
    get_push(&f->d, 0, seal_at_peer(f, 5, STATE, "1"));
    close_link(&f->d, 0);
    set_room(f, true);
    commit_all(f);
}

static void
forget_peer(struct unstored_fixture *f)
{
    const struct fact forget = {.kind = FACT_FORGET, .forget = {at_port(PEER_PORT)}};
    assert_int_equal(step(&f->d, &forget), ERR_OK);
}

/* Leaves enough time for a copy whose turn comes after that of its sender. */
static void
wait_for_turn(struct unstored_fixture *f)
{
    pass(&f->d, 2 * COPY_CHECK_MS + COPY_TURN_MS);
    commit_all(f);
}

/* The history would show a message twice that is on a peer's disk, or would lose it with the peer.
 */
static void
a_message_with_an_id_waits_for_its_absent_sender(void **state)
{
    struct unstored_fixture *f = *state;
    lose_sender_of_state(f);
    wait_for_turn(f);
    assert_int_equal(f->d.b->journal.lsn, 0);
    assert_string_equal(list_states(f), "1");
    forget_peer(f);
    wait_for_turn(f);
    assert_int_equal(f->d.b->journal.durable_lsn, 1);
    assert_int_equal(last_batch(f)->lamport_first, 5);
}

/* A message that was deleted by its id would return as a copy with another id. */
static void
a_deleted_message_gets_no_copy(void **state)
{
    struct unstored_fixture *f   = *state;
    struct deletions        *set = deletions_parse(STR("\n\n0000000000000007-1"));
    broker_set_deletions(f->d.b, set);
    blob_drop(set);
    lose_sender_of_state(f);
    forget_peer(f);
    wait_for_turn(f);
    assert_int_equal(f->d.b->journal.lsn, 0);
    assert_false(unstored_is_waiting(f->d.b, STR("t")));
}

/* A rolling restart would lose a retained message that only the stopping broker holds. */
static void
a_stop_waits_until_the_peer_has_the_copy(void **state)
{
    struct unstored_fixture *f = *state;
    push_live_state(f, 5, "1");
    assert_int_equal(store_due(f), 0);
    step(&f->d, &(struct fact){.kind = FACT_STOP});
    assert_true(unstored_copies_delay_stop(f->d.b));
    assert_int_equal(unstored_copies_deadline(f->d.b).ms, f->d.now.ms + COPY_STOP_TURN_MS);
    const struct mono stop_by = mono_after(f->d.now, COPY_STOP_MS);
    pass(&f->d, COPY_STOP_TURN_MS);
    commit_all(f);
    assert_int_equal(f->d.b->journal.durable_lsn, 1);
    assert_true(unstored_copies_delay_stop(f->d.b));
    assert_int_equal(unstored_copies_deadline(f->d.b).ms, stop_by.ms);
    get_heads(&f->d, 0, last_batch(f)->stream, 1);
    assert_false(unstored_copies_delay_stop(f->d.b));
    assert_int_equal(unstored_copies_deadline(f->d.b).ms, MONO_NEVER.ms);
}

/* A peer that does not fetch the copy would keep the broker from stopping. */
static void
copies_delay_a_stop_only_briefly(void **state)
{
    struct unstored_fixture *f = *state;
    push_live_state(f, 5, "1");
    step(&f->d, &(struct fact){.kind = FACT_STOP});
    pass(&f->d, COPY_STOP_MS - 1);
    commit_all(f);
    assert_true(unstored_copies_delay_stop(f->d.b));
    pass(&f->d, 1);
    assert_false(unstored_copies_delay_stop(f->d.b));
}

/* A peer without room would never hear of the copy, and would store a second one later. */
static void
a_copy_is_pushed_to_a_peer_without_room(void **state)
{
    struct unstored_fixture *f = *state;
    get(&f->d, 0,
        &(struct frame){.kind  = FRAME_HEADS,
                        .heads = {.flags = HEADS_NO_STORE | HEADS_CATCHING_UP}});
    set_room(f, false);
    publish_deferred(f, "a", STATE, "1");
    turn(&f->d);
    set_room(f, true);
    assert_int_equal(store_due(f), 1);
    store_answers_all(&f->d, ERR_OK);
    assert_int_equal(count_sent(&f->d, 0, FRAME_PUSH), 1);
    assert_int_equal(sent(&f->d, 0, FRAME_PUSH)->mark.stream, last_batch(f)->stream);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test_setup_teardown(only_deferred_publishes_bypass_the_disk, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_peer_without_room_gets_pushes, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(pushes_are_relayed_once, open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(a_waiting_message_ends_with_a_stored_one, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_refused_copy_waits_again, open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(copies_share_a_stream_while_their_stamps_rise, open_fixture,
                                        close_fixture),
        cmocka_unit_test(the_stream_decides_between_equal_stamps),
        cmocka_unit_test_setup_teardown(a_push_whose_commit_fails_is_relayed, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(own_retained_messages_are_stored_after_catching_up,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(bypassing_stays_within_the_limits, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_batch_that_has_grown_too_large_is_not_sent, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(an_overtaken_state_is_delivered_again, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_later_time_replaces_the_message_of_a_peer, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_copy_is_relayed_only_if_it_is_news, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_message_is_relayed_without_its_origin, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(waiting_retained_messages_are_limited, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_snapshot_has_the_wanted_deferred_messages, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_message_that_may_lose_waits_for_the_store, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_snapshot_leaves_doubtful_messages_to_the_disk,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(a_waiting_message_can_be_asked_for, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_copy_says_that_a_newer_message_was_not_retained,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(a_message_with_an_id_waits_for_its_absent_sender,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(a_deleted_message_gets_no_copy, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_stop_waits_until_the_peer_has_the_copy, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(copies_delay_a_stop_only_briefly, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_copy_is_pushed_to_a_peer_without_room, open_fixture,
                                        close_fixture),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests_name("unstored", test, NULL, NULL);
}
