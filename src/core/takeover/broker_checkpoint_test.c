/* Checkpoints: the positions at which clients resume when their broker dies. */
#include "core/broker.h"
#include "core/members/ready.h"
#include "core/takeover/checkpoint.h"
#include "core/takeover/takeover.h"
#include "core/types/vector.h"
#include "tests/broker_kit.h"

enum { STREAM = 9, OTHER = 3000, FIRST = 7 /* nonce */ };

static void
link_with(struct desk *d, uint64_t nonce)
{
    struct frame hello       = hello_of(OTHER, nonce);
    hello.hello.capabilities = CAN_RECORDS | CAN_TAKE | CAN_RELAY | CAN_SPARE;
    open_link(d, 0, 0);
    get(d, 0, &hello);
    assert_refused(d, 0, 0);
}

static void
open_linked(struct desk *d)
{
    open_desk(d);
    settle(d);
    link_with(d, FIRST);
    settle(d);
}

/* Broken when a client whose broker has died misses messages that the broker had not sent, or
 * resumes at a checkpoint before the records that precede it have arrived. */
static void
a_place_counts_once_all_before_it_is_here(void **state)
{
    (void)state;
    struct desk        d;
    struct vector      v;
    uint64_t           stamp  = 0;
    const struct mark  seen[] = {{STREAM, 1}, {STREAM, 2}};
    const struct msg   m      = {.topic = STR("t"), .body = STR("a")};
    struct batch_parts one    = {.stream        = STREAM,
                                 .first         = 1,
                                 .lamport_first = 1,
                                 .origin        = STR("o:1"),
                                 .msg           = &m,
                                 .count         = 1};
    open_linked(&d);
    vector_init(&v);
    get_push(&d, 0, batch_make(&one));
    store_answers_all(&d, ERR_OK);
    for (int i = 0; i < 2; i++)
        get(&d, 0,
            &(struct frame){.kind  = FRAME_PLACE,
                            .place = {STR("o:1"), 7 + (uint64_t)i, &seen[i], 1, {0}, 0}});
    const struct record r = {.origin = STR("o:1"), .lamport = 1}, other = {.origin = STR("o:2")};
    assert_true(broker_find_checkpoint(d.b, &r, FIRST, &v, &stamp));
    assert_int_equal(stamp, 7);
    assert_int_equal(vector_seq(&v, STREAM), 1);
    assert_false(broker_find_checkpoint(d.b, &other, 0, &v, &stamp));
    vector_fini(&v);
    close_desk(&d);
}

/* Looks up the checkpoint of a client whose record that process wrote; 0: the record names none. */
static uint64_t
place_told(struct desk *d, uint64_t nonce)
{
    const struct record r = {.origin = STR("o:1"), .lamport = 1};
    struct vector       v;
    uint64_t            stamp;
    vector_init(&v);
    bool     is_told = broker_find_checkpoint(d->b, &r, nonce, &v, &stamp);
    uint64_t seq     = is_told ? vector_seq(&v, STREAM) : UINT64_MAX;
    vector_fini(&v);
    return seq;
}

/* The peer restarts with another nonce, and announces a checkpoint. */
static void
starts_anew(struct desk *d, uint64_t nonce, struct mark place)
{
    if (nonce != FIRST) {
        close_link(d, 0);
        link_with(d, nonce);
    }
    get(d, 0,
        &(struct frame){.kind = FRAME_PLACE, .place = {STR("o:1"), place.seq, &place, 1, {0}, 0}});
}

static struct mark
at(uint64_t seq)
{
    return (struct mark){STREAM, seq};
}

/* Broken when clients of a broker that lost its disk miss messages: the broker no longer knows
 * them, and the checkpoint for its new clients is applied to them. */
static void
a_place_is_for_clients_of_one_process(void **state)
{
    (void)state;
    struct desk        d;
    struct writer      second = writer_of(STREAM + 1);
    const struct msg   m[3]   = {{.topic = STR("t"), .body = STR("a")},
                                 {.topic = STR("t"), .body = STR("b")},
                                 {.topic = STR("t"), .body = STR("c")}};
    struct batch_parts three  = {.stream        = STREAM,
                                 .first         = 1,
                                 .lamport_first = 1,
                                 .origin        = STR("o:1"),
                                 .msg           = m,
                                 .count         = 3};
    open_linked(&d);
    get_push(&d, 0, batch_make(&three));
    get_push(&d, 0, write_one(&second));
    store_answers_all(&d, ERR_OK);
    starts_anew(&d, FIRST, at(1));
    starts_anew(&d, FIRST, at(2));
    assert_int_equal(place_told(&d, FIRST), 2);
    assert_int_equal(place_told(&d, 6), UINT64_MAX); /* this broker had not started yet */
    starts_anew(&d, 8, at(3));
    assert_int_equal(place_told(&d, FIRST), 2);
    assert_int_equal(place_told(&d, 8), 3);
    assert_int_equal(place_told(&d, 0), 2); /* it may be a client of either */
    starts_anew(&d, 9, (struct mark){STREAM + 1, 1});
    assert_int_equal(place_told(&d, 9), 0);
    assert_int_equal(place_told(&d, 0), 0);
    starts_anew(&d, 10, at(3));
    assert_int_equal(place_told(&d, FIRST), 2);
    starts_anew(&d, 11, at(3)); /* nobody needs so many */
    assert_int_equal(place_told(&d, FIRST), UINT64_MAX);
    assert_int_equal(place_told(&d, 8), 3);
    close_desk(&d);
}

static void
get_place(struct desk *d, uint64_t nonce, struct mark place, struct mark after)
{
    get(d, 0,
        &(struct frame){.kind  = FRAME_PLACE,
                        .place = {STR("o:1"), place.seq, &place, 1, after, nonce}});
}

static void
get_messages(struct desk *d, struct writer *w, int count)
{
    for (int i = 0; i < count; i++)
        get_push(d, 0, write_one(w));
    store_answers_all(d, ERR_OK);
}

/* Broken when a client that had left misses messages: the checkpoint has passed it, and the record
 * with its own position lies behind the checkpoint and has not arrived. */
static void
a_place_waits_for_the_records_behind_it(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    get_messages(&d, &w, 1);
    get_place(&d, 0, at(1), at(2));
    assert_int_equal(place_told(&d, FIRST), UINT64_MAX);
    get_messages(&d, &w, 1);
    assert_int_equal(place_told(&d, FIRST), 1);
    close_desk(&d);
}

/* Returns the process of the first PLACE that the last step sent; 0 if there is none. */
static uint64_t
passed_on(const struct desk *d)
{
    for (uint32_t i = 0; i < d->last.count; i++)
        if (d->last.at[i].kind == EFFECT_SEND && d->last.at[i].send.frame.kind == FRAME_PLACE)
            return d->last.at[i].send.frame.place.nonce;
    return 0;
}

/* Broken when a broker that has lost its disk sends its former clients all messages since they
 * subscribed, although a peer knows how far they had come. */
static void
the_place_of_a_dead_process_is_passed_on(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    get_messages(&d, &w, MEMBERS_MAX + 3);
    starts_anew(&d, FIRST, at(1));
    close_link(&d, 0);
    link_with(&d, 8);
    assert_int_equal(passed_on(&d), FIRST);

    get_place(&d, FIRST, at(2), (struct mark){0});
    get_place(&d, FIRST, at(1), (struct mark){0});
    assert_int_equal(place_told(&d, FIRST), 2);
    for (uint64_t i = 0; i < MEMBERS_MAX; i++) /* these displace the oldest */
        get_place(&d, 100 + i, at(3 + i), (struct mark){0});
    assert_int_equal(place_told(&d, FIRST), 1);
    assert_int_equal(place_told(&d, 100), 3);
    assert_int_equal(place_told(&d, 8), UINT64_MAX);
    close_desk(&d);
}

/* The checkpoints that broker_visit_checkpoints() has reported. */
struct visits {
    uint32_t count;
    uint64_t nonce, stamp; /* of the last one */
};

static void
count_visit(void *ctx, const struct frame_place *p)
{
    struct visits *v = ctx;
    *v               = (struct visits){v->count + 1, p->nonce, p->stamp};
}

static struct visits
visit_all(struct desk *d)
{
    struct visits v = {0};
    broker_visit_checkpoints(d->b, count_visit, &v);
    return v;
}

/* Broken when a broker that restarts forgets how far the clients of a dead broker had come, or
 * saves a checkpoint before the messages that precede it. */
static void
usable_checkpoints_can_be_saved_and_restored(void **state)
{
    (void)state;
    struct desk       d;
    struct writer     w    = writer_of(STREAM);
    const struct mark seen = at(5);
    open_linked(&d);
    starts_anew(&d, FIRST, at(1));
    assert_int_equal(visit_all(&d).count, 0);
    get_messages(&d, &w, 1);
    assert_int_equal(visit_all(&d).count, 1);
    assert_int_equal(visit_all(&d).nonce, FIRST);

    broker_restore_checkpoint(d.b, &(struct frame_place){STR("o:2"), 5, &seen, 1, {0}, 100});
    assert_int_equal(place_told(&d, 100), 5);
    assert_int_equal(visit_all(&d).count, 2);
    close_desk(&d);
}

/* Broken when a broker cannot tell that its disk is older than its last QoS 2 replica. */
static void
a_replica_raises_the_stamp_of_the_checkpoint(void **state)
{
    (void)state;
    struct desk           d;
    struct writer         w       = writer_of(STREAM);
    const struct handover replica = {.kind = HANDOVER_LENT, .seen_stamp = 40, .body = STR("it")};
    open_linked(&d);
    get_messages(&d, &w, 1);
    starts_anew(&d, FIRST, at(1));
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {0, 77, 1, 10, replica}});
    assert_int_equal(visit_all(&d).stamp, 40);
    assert_int_equal(place_told(&d, FIRST), 1);
    close_desk(&d);
}

/* Broken when the replica of a restarted broker raises the checkpoint of its earlier process. */
static void
a_replica_leaves_the_checkpoint_of_another_process_alone(void **state)
{
    (void)state;
    struct desk           d;
    struct writer         w       = writer_of(STREAM);
    const struct handover replica = {.kind = HANDOVER_LENT, .seen_stamp = 40, .body = STR("it")};
    open_linked(&d);
    get_messages(&d, &w, 1);
    starts_anew(&d, FIRST, at(1));
    close_link(&d, 0);
    link_with(&d, 8);
    get(&d, 0, &(struct frame){.kind = FRAME_SPARE, .spare = {0, 77, 1, 10, replica}});
    assert_int_equal(visit_all(&d).stamp, 1);
    close_desk(&d);
}

/* Broken when a broker saves the checkpoints of only some of a peer's recent processes. */
static void
the_checkpoints_of_all_recent_processes_are_saved(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    get_messages(&d, &w, 1);
    for (uint64_t i = 0; i <= CHECKPOINT_PROCESSES; i++)
        starts_anew(&d, FIRST + i, at(1));
    assert_int_equal(visit_all(&d).count, CHECKPOINT_PROCESSES);
    assert_int_equal(visit_all(&d).nonce, FIRST + 1);
    close_desk(&d);
}

/* Broken when a checkpoint that a peer has passed on is used or saved before the records that
 * precede it have arrived, or when it hides a newer checkpoint of the same process. */
static void
a_passed_on_checkpoint_counts_if_it_is_usable_and_newer(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    assert_true(broker_has_records(d.b));
    get_place(&d, FIRST, at(1), (struct mark){0});
    assert_int_equal(place_told(&d, FIRST), UINT64_MAX);
    assert_int_equal(visit_all(&d).count, 0);
    get_messages(&d, &w, 2);
    assert_int_equal(place_told(&d, FIRST), 1);
    assert_int_equal(visit_all(&d).count, 1);
    starts_anew(&d, FIRST, at(2));
    assert_int_equal(place_told(&d, FIRST), 2);
    close_desk(&d);
}

/* Broken when one process fills the table of passed-on checkpoints, or when a full table loses
 * another checkpoint than its oldest. */
static void
a_passed_on_checkpoint_replaces_its_predecessor_or_the_oldest(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    get_messages(&d, &w, MEMBERS_MAX + 2);
    for (uint64_t i = 0; i < MEMBERS_MAX; i++) /* the last one is the oldest */
        get_place(&d, 100 + i, at(MEMBERS_MAX - i), (struct mark){0});
    get_place(&d, 101, at(MEMBERS_MAX + 1), (struct mark){0});
    assert_int_equal(place_told(&d, 101), MEMBERS_MAX + 1);
    assert_int_equal(place_told(&d, 100 + MEMBERS_MAX - 1), 1);

    get_place(&d, 200, at(MEMBERS_MAX + 2), (struct mark){0});
    assert_int_equal(place_told(&d, 200), MEMBERS_MAX + 2);
    assert_int_equal(place_told(&d, 100), MEMBERS_MAX);
    assert_int_equal(place_told(&d, 100 + MEMBERS_MAX - 1), UINT64_MAX);
    close_desk(&d);
}

/* Opens and closes a link with a third broker.  Returns the number of checkpoints sent on it. */
static uint32_t
count_passed_on(struct desk *d)
{
    struct frame hello       = hello_of(OTHER + 2, 50);
    hello.hello.capabilities = CAN_RECORDS | CAN_TAKE | CAN_RELAY;
    forget_seen(d);
    open_link(d, 1, 0);
    get(d, 1, &hello);
    assert_refused(d, 1, 0);
    close_link(d, 1);
    return count_sent(d, 1, FRAME_PLACE);
}

/* Broken when a new link carries the checkpoint of a running broker, which sends its own, or lacks
 * the checkpoint of a broker that is gone. */
static void
a_checkpoint_is_passed_on_only_when_its_process_is_gone(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(STREAM);
    open_linked(&d);
    get_messages(&d, &w, 1);
    starts_anew(&d, FIRST, at(1));
    assert_int_equal(count_passed_on(&d), 0);
    close_link(&d, 0);
    assert_int_equal(count_passed_on(&d), 1);
    close_desk(&d);
}

/* Broken when large checkpoints overflow the queue of each new link. */
static void
a_new_link_gets_a_bounded_number_of_marks(void **state)
{
    (void)state;
    enum { MARKS_PER_LINK = 65536 };
    static struct mark seen[STREAMS_MAX];
    struct desk        d;
    for (uint32_t i = 0; i < STREAMS_MAX; i++)
        seen[i] = (struct mark){i + 1, 1};
    open_linked(&d);
    for (uint64_t i = 0; i < MEMBERS_MAX; i++)
        broker_restore_checkpoint(
            d.b, &(struct frame_place){STR("o:2"), 5, seen, STREAMS_MAX, {0}, 100 + i});
    assert_int_equal(count_passed_on(&d), MARKS_PER_LINK / STREAMS_MAX);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_place_counts_once_all_before_it_is_here),
        cmocka_unit_test(a_place_is_for_clients_of_one_process),
        cmocka_unit_test(a_place_waits_for_the_records_behind_it),
        cmocka_unit_test(the_place_of_a_dead_process_is_passed_on),
        cmocka_unit_test(usable_checkpoints_can_be_saved_and_restored),
        cmocka_unit_test(a_replica_raises_the_stamp_of_the_checkpoint),
        cmocka_unit_test(a_replica_leaves_the_checkpoint_of_another_process_alone),
        cmocka_unit_test(the_checkpoints_of_all_recent_processes_are_saved),
        cmocka_unit_test(a_passed_on_checkpoint_counts_if_it_is_usable_and_newer),
        cmocka_unit_test(a_passed_on_checkpoint_replaces_its_predecessor_or_the_oldest),
        cmocka_unit_test(a_checkpoint_is_passed_on_only_when_its_process_is_gone),
        cmocka_unit_test(a_new_link_gets_a_bounded_number_of_marks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
