/* QoS 2 replicas: a client's unfinished handshakes, as the peers of its broker keep them. */
#include "core/broker.h"
#include "core/broker_part.h"
#include "tests/broker_kit.h"

#include "base/blob.h"
#include "core/log/batch.h"
#include "core/takeover/qos2_replica.h"
#include "core/takeover/takeover.h"
#include "core/types/vector.h"

enum { KEY = 77, REF = 5, STREAM = 9, OTHER = 3000, THIRD = 3002 };
enum { ALL = CAN_RECORDS | CAN_TAKE | CAN_SPARE };

static void
link_with(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, 7);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    assert_refused(d, link, 0);
}

static void
open_linked(struct desk *d)
{
    open_desk(d);
    settle(d);
    link_with(d, 0, OTHER, ALL);
    settle(d);
}

/* The n-th SPARE of the last step; NULL: there are fewer. */
static const struct frame_spare *
spare_sent(const struct desk *d, uint32_t n)
{
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_SEND && d->last.at[i].send.frame.kind == FRAME_SPARE &&
            n-- == 0)
            return &d->last.at[i].send.frame.spare;
    return NULL;
}

static const struct effect *
spared(const struct desk *d)
{
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_SPARED)
            return &d->last.at[i];
    return NULL;
}

static struct handover
session_of(const struct mark *seen, uint32_t count)
{
    return (struct handover){
        .kind = HANDOVER_LENT, .stamp = 50, .seen = seen, .seen_count = count, .body = STR("it")};
}

static void
get_spare(struct desk *d, uint8_t flags, uint64_t serial, const struct handover *what)
{
    get(d, 0,
        &(struct frame){.kind = FRAME_SPARE, .spare = {flags, KEY, serial, 10 * serial, *what}});
}

static enum err
spare(struct desk *d, uint64_t serial, const struct handover *what)
{
    return step(d, &(struct fact){.kind = FACT_SPARE, .spare = {KEY, serial, what}});
}

static void
get_batch_over(struct desk *d, uint32_t link, uint64_t first)
{
    const struct msg      m   = {.topic = STR("t"), .body = STR("a")};
    struct batch_parts    one = {.stream        = STREAM,
                                 .first         = first,
                                 .lamport_first = first,
                                 .origin        = first == 1 ? STR("o:1") : STR(""),
                                 .msg           = &m,
                                 .count         = 1};
    static struct hash128 chain;
    one.prev        = first == 1 ? (struct hash128){0} : chain;
    struct batch *b = batch_make(&one);
    chain           = b->chain;
    get_push(d, link, b);
    store_answers_all(d, ERR_OK);
}

static void
get_batch(struct desk *d, uint64_t first)
{
    get_batch_over(d, 0, first);
}

/* Broken when a client waits for a peer that does not exist or does not know SPARE, or when the
 * acknowledgement of a peer is not passed on. */
static void
peers_are_told_and_answer(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover it = session_of(NULL, 0);
    open_desk(&d);
    settle(&d);
    assert_int_equal(spare(&d, 1, &it), ERR_NOTFOUND);
    link_with(&d, 0, OTHER, CAN_RECORDS | CAN_TAKE);
    assert_int_equal(spare(&d, 2, &it), ERR_NOTFOUND);
    link_with(&d, 1, THIRD, ALL);
    assert_int_equal(spare(&d, 3, &it), ERR_OK);
    assert_true(spare_sent(&d, 0)->key == KEY && spare_sent(&d, 0)->serial == 3);
    assert_true(str_eq(spare_sent(&d, 0)->what.body, STR("it")));
    assert_null(spare_sent(&d, 1));
    get(&d, 1, &(struct frame){.kind = FRAME_SPARE, .spare = {SPARE_KEPT, KEY, 3, 9, {0}}});
    assert_true(spared(&d)->spared.key == KEY && spared(&d)->spared.serial == 3);
    step(&d, &(struct fact){.kind = FACT_LINK_CLOSED, .link = {.link = 0}});
    assert_null(spared(&d));
    step(&d, &(struct fact){.kind = FACT_LINK_CLOSED, .link = {.link = 1}});
    assert_int_equal(spared(&d)->spared.key, 0);
    close_desk(&d);
}

/* Broken when a vector of thousands of streams is sent for each message, or when a lagging client
 * is taken to have reached the checkpoint. */
static void
only_what_lies_behind_the_place_is_said(void **state)
{
    (void)state;
    struct desk d;
    open_linked(&d);
    get_batch(&d, 1);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_PLACE, .place = 2}), ERR_OK);
    const struct mark more[] = {{STREAM, 1}, {STREAM + 1, 4}};
    struct handover   it     = session_of(more, 2);
    assert_int_equal(spare(&d, 1, &it), ERR_OK);
    assert_int_equal(spare_sent(&d, 0)->flags, SPARE_BEHIND);
    assert_int_equal(spare_sent(&d, 0)->what.seen_count, 1);
    assert_int_equal(spare_sent(&d, 0)->what.seen[0].stream, STREAM + 1);
    it = session_of(more + 1, 1);
    assert_int_equal(spare(&d, 2, &it), ERR_OK);
    assert_int_equal(spare_sent(&d, 0)->flags, 0);
    assert_int_equal(spare_sent(&d, 0)->what.seen_count, 1);
    close_desk(&d);
}

/* Broken when a peer that reads slowly loses its link since clients are busy. */
static void
a_peer_that_lags_is_told_no_more(void **state)
{
    (void)state;
    static uint8_t  body[HANDOVER_BODY_BYTES_MAX];
    struct desk     d;
    struct handover it    = session_of(NULL, 0);
    uint64_t        count = 0, bytes = 0;
    it.body = (struct str){body, sizeof body};
    open_linked(&d);
    for (; spare(&d, count, &it) == ERR_OK && spare_sent(&d, 0); count++)
        bytes = spare_sent(&d, 0)->bytes;
    assert_in_range(count, 6, 8);
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {SPARE_KEPT, KEY, 1, bytes, {0}}});
    assert_int_equal(spare(&d, 9, &it), ERR_OK);
    assert_non_null(spare_sent(&d, 0));
    close_desk(&d);
}

/* Broken when a peer that keeps up gets no more replicas, so that clients rely on one disk from
 * then on.  Its acknowledgements may come out of order, and the ends of sessions are acknowledged
 * as well. */
static void
a_peer_that_keeps_up_is_told_all(void **state)
{
    (void)state;
    static uint8_t        body[HANDOVER_BODY_BYTES_MAX];
    struct desk           d;
    struct handover       it    = session_of(NULL, 0);
    const struct handover none  = {.stamp = 50};
    uint64_t              bytes = 0, first;
    open_linked(&d);
    assert_int_equal(spare(&d, 1, &it), ERR_OK);
    first   = spare_sent(&d, 0)->bytes;
    it.body = (struct str){body, sizeof body};
    while (spare(&d, 8, &it) == ERR_OK && spare_sent(&d, 0))
        bytes = spare_sent(&d, 0)->bytes;
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {SPARE_KEPT, KEY, 8, bytes, {0}}});
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {SPARE_KEPT, KEY, 1, first, {0}}});
    assert_int_equal(spare(&d, 9, &it), ERR_OK);
    assert_non_null(spare_sent(&d, 0));

    get_spare(&d, 0, 3, &none);
    assert_true(spare_sent(&d, 0)->flags == SPARE_KEPT && spare_sent(&d, 0)->bytes == 30);
    close_desk(&d);
}

/* Broken when a peer gets no more replicas after a link has been replaced.  The peer may then still
 * acknowledge a replica of the old link, with that link's count of bytes. */
static void
an_acknowledgement_for_an_earlier_link_stops_no_replica(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover it = session_of(NULL, 0);
    open_linked(&d);
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {SPARE_KEPT, KEY, 1, 5000, {0}}});
    assert_int_equal(spare(&d, 2, &it), ERR_OK);
    assert_non_null(spare_sent(&d, 0));
    close_desk(&d);
}

/* Broken when a client is told that its message is safe though a second broker could still lose it.
 */
static void
the_answer_waits_for_the_message(void **state)
{
    (void)state;
    struct desk     d;
    struct handover it = session_of(NULL, 0);
    open_linked(&d);
    get_spare(&d, 0, 1, &it);
    assert_true(spare_sent(&d, 0)->flags == SPARE_KEPT && spare_sent(&d, 0)->serial == 1);
    assert_int_equal(spare_sent(&d, 0)->bytes, 10);
    it.after = (struct mark){STREAM, 2};
    get_spare(&d, 0, 2, &it);
    assert_null(spare_sent(&d, 0));
    get_batch(&d, 1);
    turn(&d);
    turn(&d);
    assert_null(spare_sent(&d, 0));
    forget_seen(&d);
    get_batch(&d, 2);
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_SPARED), 0);
    assert_true(list_is_empty(&d.b->takeover.unacked_replicas));
    /* Its broker has died meanwhile: nobody is there to be answered. */
    it.after.seq = 3;
    get_spare(&d, 0, 3, &it);
    link_with(&d, 1, THIRD, ALL);
    close_link(&d, 0);
    get_batch_over(&d, 1, 3);
    turn(&d);
    assert_true(list_is_empty(&d.b->takeover.unacked_replicas));
    close_desk(&d);
}

/* Broken when a client that last published a month ago waits a second for each message that it
 * receives, because its publish has been deleted everywhere. */
static void
what_was_retired_is_not_waited_for(void **state)
{
    (void)state;
    static const uint64_t stream = STREAM;
    struct desk           d;
    struct handover       it = session_of(NULL, 0);
    open_linked(&d);
    get_batch(&d, 1);
    const struct stream_floor floor = {.stream = STREAM, .floor = 1};
    const struct retained     r     = {.lsn_first     = d.lsn + 1,
                                       .floor         = &floor,
                                       .count         = 1,
                                       .retired       = &stream,
                                       .retired_count = 1};
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_RETAINED, .retained = &r}), ERR_OK);
    it.after = (struct mark){STREAM, 1};
    get_spare(&d, 0, 1, &it);
    assert_non_null(spare_sent(&d, 0));
    close_desk(&d);
}

/* Broken when a client whose broker has died gets messages again, or when the replica of an older
 * connection is used. */
static void
who_asks_gets_the_spare(void **state)
{
    (void)state;
    struct desk       d;
    const struct mark place[] = {{STREAM, 1}}, more[] = {{STREAM, 2}, {STREAM + 1, 4}};
    struct handover   it = session_of(more, 2), none = {.stamp = 50};
    open_linked(&d);
    get_batch(&d, 1);
    get(&d, 0,
        &(struct frame){.kind  = FRAME_PLACE,
                        .place = {.origin = STR("o:1"), .stamp = 7, .seen = place, .count = 1}});
    get_spare(&d, SPARE_BEHIND, 1, &it);
    assert_null(spare_take(d.b, KEY + 1, 99, true));
    assert_null(spare_take(d.b, KEY, 50, true)); /* its own broker says that it is there */
    struct handover *got = spare_take(d.b, KEY, 51, true);
    assert_true(got->seen_count == 2 && got->seen[0].seq == 2 && got->seen[1].seq == 4);
    assert_true(str_eq(got->body, STR("it")));
    blob_drop(got);
    assert_null(spare_take(d.b, KEY, 51, true));
    const struct record r = {.origin = STR("o:1"), .lamport = 9};
    struct vector       told;
    uint64_t            stamp;
    vector_init(&told);
    assert_true(broker_find_checkpoint(d.b, &r, 0, &told, &stamp)); /* it counts now */
    vector_fini(&told);
    get_spare(&d, SPARE_BEHIND, 1, &it);
    got = spare_take(d.b, KEY, 51, true);
    assert_int_equal(got->seen_count, 2);
    blob_drop(got);

    it.after = (struct mark){STREAM, 1};
    get_batch(&d, 2);
    get_spare(&d, 0, 2, &it);
    it.stamp = 49;
    get_spare(&d, 0, 3, &it); /* the client has left the sender */
    assert_null(spare_sent(&d, 0));
    got = spare_take(d.b, KEY, 51, true);
    assert_int_equal(got->after.seq, 2); /* all that the client may send again */
    blob_drop(got);

    it.stamp = 50;
    get_spare(&d, 0, 4, &it);
    get_spare(&d, 0, 0, &none);
    assert_null(spare_take(d.b, KEY, 51, true));
    get_spare(&d, 0, 5, &it); /* close_desk() frees it */
    close_desk(&d);
}

/* Broken when the broker where the client connects next does not use the replica that it keeps
 * itself. */
static void
the_next_broker_has_it_itself(void **state)
{
    (void)state;
    struct desk     d;
    struct handover it   = session_of(NULL, 0);
    struct fact     take = {.kind = FACT_TAKE, .take = {.key = KEY, .ref = REF}};
    open_linked(&d);
    it.after = (struct mark){STREAM, 1};
    get_batch(&d, 1);
    get_spare(&d, 0, 1, &it);
    assert_int_equal(step(&d, &take), ERR_OK);
    assert_false(list_is_empty(&d.b->takeover.taken_replicas));
    it.after = (struct mark){0};
    it.stamp = 500;
    get_spare(&d, 0, 2, &it);
    assert_true(list_is_empty(&d.b->takeover.taken_replicas));
    take.take.is_clean = true;
    assert_int_equal(step(&d, &take), ERR_OK);
    assert_int_equal(d.b->takeover.replica_by_key.count, 0);
    close_desk(&d);
}

/* Broken when a client that loses its connection during a takeover gets QoS 2 messages twice, or
 * when the replicas of clients that have moved on are kept for ever. */
static void
a_replica_outlives_a_take_by_a_minute(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover it = session_of(NULL, 0);
    open_linked(&d);
    get_spare(&d, 0, 1, &it);
    for (int i = 0; i < 2; i++) {
        struct handover *got = spare_take(d.b, KEY, 51, false);
        assert_non_null(got);
        blob_drop(got);
        turn(&d);
    }
    d.now.ms += SESSION_COPY_KEEP_MS;
    turn(&d);
    assert_null(spare_take(d.b, KEY, 51, false));
    close_desk(&d);
}

/* Broken when each client of a broker that has just died waits a second for it. */
static void
a_neighbour_answers_for_the_dead(void **state)
{
    (void)state;
    struct desk  d;
    struct frame take = {.kind = FRAME_TAKE,
                         .take = {{at_port(THIRD), at_port(OTHER), 0}, .id = 44, .key = KEY}};
    open_linked(&d);
    link_with(&d, 1, THIRD, ALL);
    forget_seen(&d);
    get(&d, 0, &take);
    assert_non_null(sent(&d, 1, FRAME_TAKE));
    close_link(&d, 1); /* the question was on its way */
    assert_int_equal(count_sent(&d, 0, FRAME_GIVE), 1);
    get(&d, 0, &take);
    const struct frame_give *give = &d.last.at[0].send.frame.give;
    assert_int_equal(d.last.count, 1);
    assert_int_equal(d.last.at[0].send.frame.kind, FRAME_GIVE);
    assert_true(give->id == 44 && give->what.kind == HANDOVER_NOTHING);
    assert_int_equal(give->route.from.port, THIRD);
    take.take.id = 0; /* an announcement expects no answer */
    get(&d, 0, &take);
    assert_int_equal(d.last.count, 0);
    get(&d, 0, &(struct frame){.kind = FRAME_GIVE, .give = {.route = take.take.route, .id = 44}});
    assert_int_equal(d.last.count, 0);
    close_desk(&d);
}

/* Broken when a client waits for the answer of a broker that dies meanwhile, or when late messages
 * of that broker, such as an old will, are no longer expected. */
static void
the_question_ends_with_the_broker(void **state)
{
    (void)state;
    struct desk d;
    struct fact take = {.kind = FACT_TAKE, .take = {.key = KEY, .ref = REF}};
    open_linked(&d);
    link_with(&d, 1, THIRD, ALL);
    assert_int_equal(step(&d, &take), ERR_OK);
    uint64_t id = d.last.at[0].send.frame.take.id;
    close_link(&d, 1);
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_TAKEN), 0); /* the other one is still asked */
    link_with(&d, 1, THIRD + 1, ALL);
    close_link(&d, 1); /* it was not asked */
    get(&d, 0,         /* a neighbour answers for the dead broker */
        &(struct frame){.kind = FRAME_GIVE,
                        .give = {.route = {at_port(SELF_PORT), at_port(THIRD), 0}, .id = id}});
    get(&d, 0,
        &(struct frame){.kind = FRAME_GIVE,
                        .give = {.route = {at_port(SELF_PORT), at_port(OTHER), 0}, .id = id}});
    turn(&d);
    const struct effect *e = d.last.at;
    while (e->kind != EFFECT_TAKEN)
        assert_true(++e < d.last.at + d.last.count);
    assert_true(e->taken.err == ERR_OK && e->taken.is_alone);
    assert_int_equal(step(&d, &take), ERR_OK);
    /* An operator removes the last one that is asked. */
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_FORGET, .forget = {at_port(OTHER)}}),
                     ERR_OK);
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_TAKEN), 2);
    close_desk(&d);
}

/* Broken when a broker crashes since another one is removed from the cluster before it has
 * answered: a container that dies and gets a new address, for example. */
static void
who_is_asked_may_be_forgotten(void **state)
{
    (void)state;
    struct desk              d;
    struct fact              take   = {.kind = FACT_TAKE, .take = {.key = KEY, .ref = REF}};
    const struct member_info info[] = {
        {.addr = at_port(OTHER)}, {.addr = at_port(THIRD)}, {.addr = at_port(SELF_PORT)}};
    const struct member_row row[] = {{.member = 0, .nonce = 7, .count = 1, .heard = 6},
                                     {.member = 1, .nonce = 7, .count = 1, .heard = 1}};
    open_linked(&d);
    link_with(&d, 1, THIRD, ALL);
    get(&d, 0, &(struct frame){.kind = FRAME_MEMBERS, .members = {info, row, 3, 2}});
    forget_seen(&d);
    assert_int_equal(step(&d, &take), ERR_OK);
    assert_int_equal(count_sent(&d, 0, FRAME_TAKE), 1);
    close_link(&d, 1);
    assert_int_equal(count_sent(&d, 0, FRAME_TAKE), 2); /* the neighbour may still reach it */
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_FORGET, .forget = {at_port(THIRD)}}),
                     ERR_OK);
    d.now.ms += TAKE_MS;
    turn(&d);
    turn(&d);
    assert_int_equal(count_seen(&d, EFFECT_TAKEN), 1);
    close_desk(&d);
}

/* Broken when a broker acknowledges a replica for which it has no room. */
static void
a_replica_beyond_the_limit_is_not_acknowledged(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover replica = session_of(NULL, 0);
    open_linked(&d);
    d.b->takeover.replicas.limit = 0;
    get_spare(&d, 0, 1, &replica);
    assert_null(spare_sent(&d, 0));
    d.b->takeover.replicas.limit = 1;
    get_spare(&d, 0, 2, &replica);
    assert_non_null(spare_sent(&d, 0));
    close_desk(&d);
}

/* Broken if the front were shown the replica of a later connection, or if one stayed for ever. */
static void
an_earlier_replica_can_be_read_for_a_while(void **state)
{
    struct desk           d;
    const struct handover what = session_of(NULL, 0);
    (void)state;
    open_linked(&d);
    get_spare(&d, 0, 1, &what);
    assert_null(broker_earlier_replica(d.b, KEY, what.stamp));
    assert_true(str_eq(broker_earlier_replica(d.b, KEY, what.stamp + 1)->body, what.body));
    pass(&d, SESSION_COPY_KEEP_MS);
    assert_null(broker_earlier_replica(d.b, KEY, what.stamp + 1));
    close_desk(&d);
}

/* The replicas that a visit has shown, and a copy of the last one. */
struct orphans {
    uint32_t        count;
    uint64_t        key;
    struct addr     from;
    struct handover what;
    struct mark     seen[2];
    uint8_t         body[8];
};

static void
keep_orphan(void *ctx, const struct orphaned_replica *r)
{
    struct orphans *all = ctx;
    *all                = (struct orphans){all->count + 1, r->key, r->from, .what = *r->what};
    assert_true(r->what->seen_count <= 2 && r->what->body.n <= sizeof all->body);
    for (uint32_t i = 0; i < r->what->seen_count; i++)
        all->seen[i] = r->what->seen[i];
    all->what.seen   = all->seen;
    all->what.body.p = memcpy(all->body, r->what->body.p, r->what->body.n);
}

static uint32_t
count_orphans(const struct desk *d)
{
    struct orphans all = {0};
    broker_visit_orphaned_replicas(d->b, keep_orphan, &all);
    return all.count;
}

/* Broken if a stopping broker saves replicas that their broker will send again, or whose client has
 * moved on, or if it loses the only copy of a client's handshakes. */
static void
only_a_replica_that_nobody_sends_again_is_an_orphan(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover replica = session_of(NULL, 0);
    open_linked(&d);
    get_spare(&d, 0, 1, &replica);
    assert_int_equal(count_orphans(&d), 0);
    close_link(&d, 0);
    assert_int_equal(count_orphans(&d), 1);
    assert_non_null(broker_earlier_replica(d.b, KEY, replica.stamp + 1));
    assert_int_equal(count_orphans(&d), 0);
    close_desk(&d);
}

/* Broken if a client gets QoS 2 messages twice because its broker has died and this one has
 * restarted.  The next process lacks the checkpoint, so it needs the client's whole vector. */
static void
an_orphaned_replica_outlasts_a_restart(void **state)
{
    (void)state;
    struct desk           d;
    struct orphans        saved      = {0};
    const struct mark     checkpoint = {STREAM, 1}, beyond = {STREAM + 1, 4};
    const struct handover replica = session_of(&beyond, 1);
    open_linked(&d);
    get_batch(&d, 1);
    get(&d, 0,
        &(struct frame){
            .kind  = FRAME_PLACE,
            .place = {.origin = STR("o:1"), .stamp = 7, .seen = &checkpoint, .count = 1}});
    get_spare(&d, SPARE_BEHIND, 1, &replica);
    close_link(&d, 0);
    broker_visit_orphaned_replicas(d.b, keep_orphan, &saved);
    assert_int_equal(saved.count, 1);
    close_desk(&d);

    open_linked(&d);
    broker_restore_replica(d.b, &(struct orphaned_replica){saved.key, saved.from, &saved.what});
    assert_true(broker_clock(d.b) >= replica.stamp);
    const struct handover *restored = broker_earlier_replica(d.b, KEY, replica.stamp + 1);
    assert_non_null(restored);
    assert_true(str_eq(restored->body, replica.body));
    assert_int_equal(restored->seen_count, 2);
    assert_int_equal(mark_compare(restored->seen[0], checkpoint), 0);
    assert_int_equal(mark_compare(restored->seen[1], beyond), 0);
    close_desk(&d);
}

/* Broken if a saved replica replaces one that the peer has sent since, or belongs to no member. */
static void
a_stale_replica_is_not_restored(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover fresh = session_of(NULL, 0);
    const struct handover saved = {.kind = HANDOVER_LENT, .stamp = 40, .body = STR("saved")};
    open_linked(&d);
    broker_restore_replica(d.b, &(struct orphaned_replica){KEY, at_port(THIRD), &saved});
    assert_null(broker_earlier_replica(d.b, KEY, 99));
    get_spare(&d, 0, 1, &fresh);
    broker_restore_replica(d.b, &(struct orphaned_replica){KEY, at_port(OTHER), &saved});
    assert_true(str_eq(broker_earlier_replica(d.b, KEY, 99)->body, fresh.body));
    assert_int_equal(d.b->takeover.replicas.used, 1);
    close_desk(&d);
}

/* Broken if a peer's list of ended sessions does not reach the front, or deletes a replica. */
static void
a_list_of_ends_deletes_no_replica(void **state)
{
    (void)state;
    struct desk           d;
    const struct handover replica = session_of(NULL, 0);
    const struct handover ends    = {.stamp = 60, .body = STR("mqtt/a 7\n")};
    open_linked(&d);
    get_spare(&d, 0, 1, &replica);
    get_spare(&d, 0, 2, &ends);
    assert_int_equal(d.last.at[0].kind, EFFECT_PEER_ENDS);
    assert_true(str_eq(d.last.at[0].peer_ends, ends.body));
    assert_true(spare_sent(&d, 0)->flags == SPARE_KEPT && spare_sent(&d, 0)->serial == 2);
    assert_non_null(broker_earlier_replica(d.b, KEY, 99));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(an_earlier_replica_can_be_read_for_a_while),
        cmocka_unit_test(peers_are_told_and_answer),
        cmocka_unit_test(only_what_lies_behind_the_place_is_said),
        cmocka_unit_test(a_peer_that_lags_is_told_no_more),
        cmocka_unit_test(a_peer_that_keeps_up_is_told_all),
        cmocka_unit_test(an_acknowledgement_for_an_earlier_link_stops_no_replica),
        cmocka_unit_test(the_answer_waits_for_the_message),
        cmocka_unit_test(what_was_retired_is_not_waited_for),
        cmocka_unit_test(who_asks_gets_the_spare),
        cmocka_unit_test(the_next_broker_has_it_itself),
        cmocka_unit_test(a_replica_outlives_a_take_by_a_minute),
        cmocka_unit_test(a_neighbour_answers_for_the_dead),
        cmocka_unit_test(the_question_ends_with_the_broker),
        cmocka_unit_test(who_is_asked_may_be_forgotten),
        cmocka_unit_test(a_replica_beyond_the_limit_is_not_acknowledged),
        cmocka_unit_test(only_a_replica_that_nobody_sends_again_is_an_orphan),
        cmocka_unit_test(an_orphaned_replica_outlasts_a_restart),
        cmocka_unit_test(a_stale_replica_is_not_restored),
        cmocka_unit_test(a_list_of_ends_deletes_no_replica),
    };
    return cmocka_run_group_tests_name("broker_spare", test, NULL, NULL);
}
