/* A client that moves between brokers, as one of them sees it. */
#include "core/broker.h"
#include "core/broker_part.h"
#include "core/takeover/takeover.h"
#include "tests/broker_kit.h"

#include "base/blob.h"
#include "core/types/vector.h"

enum { KEY = 77, REF = 5, STREAM = 9, OTHER = 3000, THIRD = 3002 };

/* Copies of the recent frames and effects, and of the data that they point to. */
struct heard {
    struct frame_take take;
    struct handover   give, taken;
    uint64_t          stamp;
    enum err          err;
    uint32_t          takes, gives, takens, askeds;
    uint64_t          asked, reader;
    struct mark       mark[8];
    struct located    sent[8];
};

static struct handover
copy_of(struct heard *h, const struct handover *from)
{
    struct handover c = *from;
    assert_true(c.seen_count <= 8 && c.sent_count <= 8);
    if (c.seen_count > 0)
        memcpy(h->mark, c.seen, c.seen_count * sizeof *c.seen);
    if (c.sent_count > 0)
        memcpy(h->sent, c.sent, c.sent_count * sizeof *c.sent);
    c.seen = h->mark;
    c.sent = h->sent;
    return c;
}

static void
listen(struct desk *d, struct heard *h)
{
    for (uint32_t i = 0; i < d->last.count; i++) {
        const struct effect *e = &d->last.at[i];
        if (e->kind == EFFECT_SEND && e->send.frame.kind == FRAME_TAKE) {
            h->take = e->send.frame.take;
            h->takes++;
        } else if (e->kind == EFFECT_SEND && e->send.frame.kind == FRAME_GIVE) {
            h->give = copy_of(h, &e->send.frame.give.what);
            h->gives++;
        } else if (e->kind == EFFECT_TAKEN) {
            h->taken = e->taken.what ? copy_of(h, e->taken.what) : (struct handover){0};
            h->err   = e->taken.err;
            h->stamp = e->taken.stamp;
            h->takens++;
        } else if (e->kind == EFFECT_ASKED) {
            h->asked = e->asked.give;
            h->askeds++;
        } else if (e->kind == EFFECT_READ) {
            h->reader = e->read.reader;
        }
    }
}

static void
tell(struct desk *d, struct heard *h, const struct fact *f)
{
    step(d, f);
    listen(d, h);
}

static void
link_that_takes(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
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
    link_that_takes(d, 0, OTHER, CAN_RECORDS | CAN_TAKE);
    settle(d);
}

static struct fact
take_of(bool is_clean)
{
    return (struct fact){.kind = FACT_TAKE, .take = {.key = KEY, .ref = REF, .is_clean = is_clean}};
}

static struct frame
give_of(const struct heard *h, uint16_t from, const struct handover *what)
{
    return (struct frame){
        .kind = FRAME_GIVE,
        .give = {.route = {at_port(SELF_PORT), at_port(from), 0}, .id = h->take.id, .what = *what}};
}

static struct frame
take_from(uint16_t from, uint64_t stamp)
{
    return (struct frame){
        .kind = FRAME_TAKE,
        .take = {{at_port(SELF_PORT), at_port(from), 0}, .id = 44, .key = KEY, .stamp = stamp}};
}

static void
get_and_listen(struct desk *d, struct heard *h, const struct frame *f)
{
    tell(d, h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 0, .frame = f}});
}

static struct page *
page_of(const struct entry *entry, uint32_t count, const char *body)
{
    struct page  *p  = blob_new(sizeof *p + count * sizeof *entry);
    struct entry *at = (struct entry *)(p + 1);
    if (count > 0)
        memcpy(at, entry, count * sizeof *entry);
    *p = (struct page){.entry = at, .count = count};
    if (body) {
        const struct record row = {.key = STR("k/1"), .body = str_of(body)};
        p->records              = record_set_copy(&(struct record_set){.row = &row, .rows = 1});
    }
    return p;
}

/* Broken when a broker that starts from a backup gives a connection a lower stamp than its earlier
 * process has given, so that an old replica outranks the session. */
static void
a_broker_that_is_behind_stamps_a_resumed_session_by_its_clock(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_linked(&d);
    d.b->ready.config.has_log = true;
    tell(&d, &h, &take);
    assert_true(h.take.stamp > (uint64_t)d.b->wall.ms * STAMPS_PER_MS);
    close_desk(&d);
}

/* Broken when a client of a single broker, or of one beside an older release, waits for others. */
static void
nobody_is_asked_who_cannot_know(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_desk(&d);
    settle(&d);
    assert_int_equal(step(&d, &take), ERR_NOTFOUND);
    assert_true(d.last.stamp > 0);
    link_that_takes(&d, 0, OTHER, CAN_RECORDS | CAN_TAKE);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS);
    assert_int_equal(step(&d, &take), ERR_NOTFOUND);
    listen(&d, &h);
    assert_int_equal(h.takes, 0);
    close_desk(&d);
}

/* Broken when a client is answered before the will of its old connection is here: "offline" would
 * follow "online". */
static void
a_client_waits_for_what_came_before(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h       = {0};
    struct fact           take    = take_of(false);
    const struct mark     seen[]  = {{STREAM, 1}};
    const struct handover session = {.kind       = HANDOVER_SESSION,
                                     .stamp      = 20,
                                     .after      = {STREAM, 2},
                                     .seen       = seen,
                                     .seen_count = 1,
                                     .body       = STR("filters")};
    open_linked(&d);
    tell(&d, &h, &take);
    assert_int_equal(d.last.err, ERR_OK);
    assert_int_equal(h.takes, 1);
    assert_int_equal(h.take.key, KEY);
    struct frame give = give_of(&h, OTHER, &session);
    get_and_listen(&d, &h, &give);
    get_and_listen(&d, &h, &give); /* said twice */
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 0);
    struct mono longest = mono_after(d.now, TAKE_STORE_MS); /* should it never come */
    assert_true(mono_reached(longest, broker_deadline(d.b)));

    const struct msg   m[] = {{.topic = STR("t"), .body = STR("a")},
                              {.topic = STR("t"), .body = STR("will")}};
    struct batch_parts all = {.stream        = STREAM,
                              .first         = 1,
                              .lamport_first = 1,
                              .origin        = STR("o:1"),
                              .msg           = m,
                              .count         = 2};
    get_push(&d, 0, batch_make(&all));
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 0);
    store_answers_all(&d, ERR_OK);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.err, ERR_OK);
    assert_int_equal(h.taken.kind, HANDOVER_SESSION);
    assert_true(h.stamp > 20);
    close_desk(&d);
}

/* Broken when a client gets messages again under other identifiers than before, or when its new
 * broker loses the rest of the handover. */
static void
what_is_in_flight_is_looked_up(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h      = {0};
    struct fact           take   = take_of(false);
    const struct mark     seen[] = {{STREAM - 1, 1}, {STREAM, 8}};
    const struct located  sent[] = {{.mark = {STREAM, 4}},
                                    {.mark = {STREAM, 6}},
                                    {.mark = {STREAM, 7}},
                                    {.mark = {STREAM - 1, 1}},
                                    {0}};
    const struct handover have   = {.kind       = HANDOVER_SESSION,
                                    .seen       = seen,
                                    .seen_count = 2,
                                    .sent       = sent,
                                    .sent_count = 5,
                                    .body       = STR("identifiers")};
    open_linked(&d);
    tell(&d, &h, &take);
    struct frame give = give_of(&h, OTHER, &have);
    get_and_listen(&d, &h, &give);
    for (int i = 0; i < 26 && h.reader == 0; i++) { /* the messages do not come */
        pass(&d, 100);
        listen(&d, &h);
    }
    const struct entry found[5] = {{.lsn = 12}};
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {h.reader, page_of(found, 5, NULL)}});
    const struct effect *e = &d.last.at[d.last.count - 1];
    while (e->kind != EFFECT_TAKEN)
        e--;
    assert_true(str_eq(e->taken.what->body, STR("identifiers")));
    assert_int_equal(e->taken.what->sent[0].lsn, 12);
    assert_int_equal(e->taken.what->sent[1].lsn, 0);
    assert_int_equal(e->taken.what->seen_count, 2);
    assert_int_equal(e->taken.what->seen[1].seq, 8);
    close_desk(&d);
}

/* Broken when a broker that hangs delays each client by a second. */
static void
who_does_not_answer_is_waited_for_once(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_linked(&d);
    tell(&d, &h, &take);
    for (int i = 0; i < 9; i++) {
        pass(&d, 100);
        listen(&d, &h);
    }
    assert_int_equal(h.takens, 0);
    pass(&d, 100);
    listen(&d, &h);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.err, ERR_OK);
    assert_int_equal(h.taken.kind, HANDOVER_NOTHING);
    assert_int_equal(h.takes, 2);
    assert_int_equal(h.take.flags, TAKE_LATE);
    tell(&d, &h, &take);
    assert_int_equal(h.take.flags, TAKE_LATE); /* it sends no will, though it may be back */
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 2);

    const struct handover empty = {.kind = HANDOVER_NOTHING};
    struct frame          late  = give_of(&h, OTHER, &empty);
    get_and_listen(&d, &h, &late);
    tell(&d, &h, &take);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 2); /* it is there again */
    close_desk(&d);
}

/* Broken if a client resumed an old copy of its session because two brokers had dialled each other
 * at the same time, and one link replaced the other. */
static void
a_take_goes_on_over_the_link_that_replaces_its_own(void **state)
{
    (void)state;
    for (int connects_between = 0; connects_between < 2; connects_between++) {
        struct desk  d;
        struct heard h           = {0};
        struct fact  take        = take_of(false);
        struct frame hello       = hello_of(OTHER, 7);
        hello.hello.capabilities = CAN_RECORDS | CAN_TAKE;
        open_linked(&d);
        if (!connects_between)
            tell(&d, &h, &take);
        open_link(&d, 1, 0);
        close_link(&d, 0);
        if (connects_between)
            tell(&d, &h, &take);
        tell(&d, &h, &(struct fact){.kind = FACT_TURN});
        assert_int_equal(h.takens, 0);

        link_that_takes(&d, 2, THIRD, CAN_RECORDS | CAN_TAKE);
        assert_null(sent(&d, 2, FRAME_TAKE));
        h.takes = 0;
        tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 1, .frame = &hello}});
        assert_int_equal(h.takes, 1);
        struct frame give = give_of(&h, OTHER, &(struct handover){.kind = HANDOVER_SESSION});
        get(&d, 1, &give);
        tell(&d, &h, &(struct fact){.kind = FACT_TURN});
        assert_int_equal(h.takens, 1);
        assert_int_equal(h.taken.kind, HANDOVER_SESSION);
        close_desk(&d);
    }
}

/* Broken when both of two connections of a client stay, or none. */
static void
of_two_connections_one_stays(void **state)
{
    (void)state;
    for (int they_win = 0; they_win < 2; they_win++) {
        struct desk  d;
        struct heard h    = {0};
        struct fact  take = take_of(false);
        open_linked(&d);
        tell(&d, &h, &take);
        /* Equal stamps: theirs is the lower address. */
        struct frame rival = take_from(OTHER, h.take.stamp + (uint64_t)they_win);
        get_and_listen(&d, &h, &rival);
        assert_int_equal(h.takens, they_win);
        turn(&d);
        listen(&d, &h);
        assert_int_equal(h.askeds, they_win);
        assert_int_equal(h.gives, !they_win);
        if (they_win)
            assert_int_equal(h.err, ERR_STALE);
        else
            assert_int_equal(h.give.kind, HANDOVER_NEWER);
        close_desk(&d);
    }
}

/* Broken when a client cannot leave a broker whose clock is ahead, or two never come to an end. */
static void
who_refuses_is_asked_with_a_higher_stamp(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h     = {0};
    struct fact           take  = take_of(false);
    const struct handover newer = {.kind = HANDOVER_NEWER, .stamp = 500};
    open_linked(&d);
    tell(&d, &h, &take);
    for (uint32_t i = 0; i < TAKE_AGAIN_MAX; i++) {
        struct frame no = give_of(&h, OTHER, &newer);
        get_and_listen(&d, &h, &no);
        assert_int_equal(h.takes, i + 2);
        assert_true(h.take.stamp > 500);
        assert_int_equal(h.takens, 0);
    }
    struct frame no = give_of(&h, OTHER, &newer);
    get_and_listen(&d, &h, &no);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.err, ERR_STALE);
    close_desk(&d);
}

/* Broken when the asking broker gets lsns, which mean something else in its log, or gets the answer
 * before a will is stored. */
static void
a_session_is_given_when_all_is_on_disk(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h      = {0};
    const struct located  sent[] = {{.lsn = 1}};
    const struct handover have   = {
          .kind = HANDOVER_SESSION, .stamp = 3, .sent = sent, .sent_count = 1, .body = STR("b")};
    open_linked(&d);
    struct frame take = take_from(OTHER, 9);
    get_and_listen(&d, &h, &take);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.askeds, 1);
    publish(&d, "will");
    tell(&d, &h, &(struct fact){.kind = FACT_GIVE, .give = {h.asked, 2, true, &have}});
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.reader, 0);
    store_answers_all(&d, ERR_OK);
    turn(&d);
    listen(&d, &h);
    assert_true((h.reader & TAKEOVER_READER) == TAKEOVER_READER);
    assert_int_equal(h.gives, 0);

    struct page  *p     = blob_new(sizeof *p + sizeof(struct entry) + sizeof(struct mark));
    struct entry *entry = (struct entry *)(p + 1);
    struct mark  *seen  = (struct mark *)(entry + 1);
    *entry              = (struct entry){.lsn = 1, .mark = {STREAM, 4}};
    *seen               = (struct mark){STREAM, 4};
    *p = (struct page){.entry = entry, .count = 1, .before = seen, .before_count = 1};
    tell(&d, &h, &(struct fact){.kind = FACT_PAGE, .page = {h.reader, p}});
    assert_int_equal(h.gives, 1);
    assert_int_equal(h.give.sent[0].mark.seq, 4);
    assert_int_equal(h.give.seen[0].stream, h.give.after.stream); /* from the log in memory */
    assert_true(h.give.after.stream != 0 && h.give.after.seq == 1);
    close_desk(&d);
}

/* Broken when a client loses a session at a broker that can be reached only through a neighbour. */
static void
a_neighbour_passes_questions_on(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h = {0};
    open_linked(&d);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    struct frame take  = take_from(OTHER, 9);
    take.take.route.to = at_port(THIRD);
    get_and_listen(&d, &h, &take);
    assert_int_equal(h.takes, 1);
    assert_int_equal(h.take.route.hops, 1);
    assert_int_equal(h.askeds, 0);
    assert_int_equal(d.last.at[0].send.link, 1);
    take.take.route.hops = ROUTE_HOPS_MAX;
    get_and_listen(&d, &h, &take);
    assert_int_equal(h.takes, 1);
    close_desk(&d);
}

/* Broken when a broker that joins gets no checkpoint until clients get another message. */
static void
a_new_link_is_told_the_place(void **state)
{
    (void)state;
    struct desk d;
    open_linked(&d);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_PLACE, .place = 1}), ERR_OK);
    publish(&d, "a");
    turn(&d);
    store_answers_all(&d, ERR_OK);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_PLACE, .place = 2}), ERR_OK);
    assert_non_null(sent(&d, 0, FRAME_PLACE));
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_PLACE, .place = 3}), ERR_NOTFOUND);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    assert_non_null(sent(&d, 1, FRAME_PLACE));
    close_desk(&d);
}

/* Broken when a client that connects while too many takes are running keeps its old connection at
 * another broker. */
static void
a_client_beyond_the_limit_of_takes_is_announced(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_linked(&d);
    d.b->takeover.takes.limit = 0;
    assert_int_equal(step(&d, &take), ERR_LIMIT);
    listen(&d, &h);
    assert_true(h.takes == 1 && h.take.key == KEY && h.take.flags == TAKE_LATE);
    assert_int_equal(d.b->takeover.owned.used, 1);
    close_desk(&d);
}

/* Broken when both sides of a network partition keep their connection of one client. */
static void
a_new_link_is_told_who_is_connected(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_desk(&d);
    settle(&d);
    assert_int_equal(step(&d, &take), ERR_NOTFOUND);
    uint64_t handle = d.last.take, stamp = d.last.stamp;
    link_that_takes(&d, 0, OTHER, CAN_RECORDS | CAN_TAKE);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takes, 0); /* a peer that looks for the right link would not listen */
    get(&d, 0, &(struct frame){.kind = FRAME_MEMBERS});
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takes, 1);
    assert_true(h.take.key == KEY && h.take.stamp == stamp && h.take.flags == TAKE_LATE);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takes, 1);
    step(&d, &(struct fact){.kind = FACT_TAKE_DROP, .take_drop = handle});
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    get(&d, 1, &(struct frame){.kind = FRAME_MEMBERS});
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takes, 1);
    close_desk(&d);
}

/* The n-th read that was asked for since forget_seen(); 0: there were not so many. */
static uint64_t
nth_read(const struct desk *d, uint32_t n)
{
    const struct seen *s = seen_nth(d, EFFECT_READ, n);
    return s ? s->a : 0;
}

/* Broken when a client whose broker has died finds nothing, or waits for ever for a read that
 * failed. */
static void
records_are_told_though_nobody_answers(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_linked(&d);
    take.take.records     = STR("k/\n");
    struct handover empty = {.kind = HANDOVER_NOTHING};
    tell(&d, &h, &take);
    struct frame give = give_of(&h, OTHER, &empty);
    forget_seen(&d);
    get(&d, 0, &give);
    turn(&d);
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, 0), NULL}});
    turn(&d);
    assert_true(nth_read(&d, 1) > nth_read(&d, 0));
    step(&d, &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, 1), page_of(NULL, 0, "x")}});
    const struct effect *e = &d.last.at[d.last.count - 1];
    while (e->kind != EFFECT_TAKEN)
        e--;
    assert_null(e->taken.what);
    assert_int_equal(e->taken.records->rows, 1);
    assert_true(str_eq(e->taken.records->row[0].body, STR("x")));
    close_desk(&d);
}

/* Broken when thousands of clients at once take all memory of the reader, or some wait for ever. */
static void
reads_wait_for_each_other(void **state)
{
    enum { CLIENTS = TAKE_READS_MAX + 3 };
    (void)state;
    struct desk d;
    uint32_t    begun, taken = 0;
    open_linked(&d);
    close_link(&d, 0);
    pass(&d, 12000); /* nobody is in reach any more */
    store_answers_all(&d, ERR_OK);
    forget_seen(&d);
    for (uint64_t i = 1; i <= CLIENTS; i++)
        step(&d, &(struct fact){.kind = FACT_TAKE,
                                .take = {.key = i, .ref = i, .records = STR("k/\n")}});
    turn(&d);
    begun = count_seen(&d, EFFECT_READ);
    assert_int_equal(begun, TAKE_READS_MAX);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        step(&d,
             &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, i), page_of(NULL, 0, "x")}});
        turn(&d);
    }
    taken = count_seen(&d, EFFECT_TAKEN);
    assert_int_equal(taken, CLIENTS);
    close_desk(&d);
}

/* Broken when a frame or fact about a client or broker that has left crashes the process. */
static void
what_comes_too_late_is_ignored(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h    = {0};
    struct fact           take = take_of(true);
    const struct handover have = {.kind = HANDOVER_SESSION, .stamp = 3, .body = STR("b")};
    open_linked(&d);
    tell(&d, &h, &take);
    assert_int_equal(h.take.flags, TAKE_CLEAN);
    uint64_t handle = d.last.take;
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_TAKE_DROP, .take_drop = handle}), ERR_OK);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_TAKE_DROP, .take_drop = handle}),
                     ERR_NOTFOUND);
    struct frame late = give_of(&h, OTHER, &have), strange = give_of(&h, 4444, &have);
    get_and_listen(&d, &h, &late);
    get_and_listen(&d, &h, &strange);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 0);
    assert_int_equal(step(&d, &(struct fact){.kind = FACT_GIVE, .give = {77, 1, false, &have}}),
                     ERR_NOTFOUND);
    close_desk(&d);
}

/* Broken when a client waits for a broker that refuses and is gone then. */
static void
who_refuses_and_goes_is_not_asked_again(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h     = {0};
    struct fact           take  = take_of(false);
    const struct handover newer = {.kind = HANDOVER_NEWER, .stamp = 500};
    open_linked(&d);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    tell(&d, &h, &take);
    struct frame no = give_of(&h, OTHER, &newer), nothing_here = no;
    nothing_here.give.route.from = at_port(THIRD);
    nothing_here.give.what       = (struct handover){.kind = HANDOVER_NOTHING};
    close_link(&d, 0);
    tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 1, .frame = &no}});
    tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 1, .frame = &nothing_here}});
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.err, ERR_OK);
    close_desk(&d);
}

/* Broken when a session is lost because a read failed, or because its position lies beyond the end
 * of the log. */
static void
a_give_is_read_once_more(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h      = {0};
    const struct located  sent[] = {{.lsn = 1}};
    const struct entry    found  = {.lsn = 1, .mark = {STREAM, 4}};
    const struct mark     seen[] = {{STREAM, 9}};
    const struct handover have   = {.kind       = HANDOVER_SESSION,
                                    .sent       = sent,
                                    .sent_count = 1,
                                    .seen       = seen,
                                    .seen_count = 1,
                                    .body       = STR("b")};
    open_linked(&d);
    for (uint64_t lsn = 0; lsn <= 99; lsn += 99) {
        struct frame take = take_from(OTHER, 9);
        take.take.id += lsn;
        get_and_listen(&d, &h, &take);
        turn(&d);
        listen(&d, &h);
        forget_seen(&d);
        step(&d, &(struct fact){.kind = FACT_GIVE, .give = {h.asked, lsn, false, &have}});
        turn(&d);
        step(&d, &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, 0), NULL}});
        turn(&d);
        tell(
            &d, &h,
            &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, 1), page_of(&found, 1, NULL)}});
        assert_int_equal(h.gives, lsn == 0 ? 1 : 2);
        assert_int_equal(h.give.seen_count, lsn == 0); /* else the page says what lies before */
    }
    close_desk(&d);
}

/* Broken when of two clients that leave at once one gets the messages of the other. */
static void
each_read_is_for_one_client(void **state)
{
    (void)state;
    struct desk          d;
    struct heard         h      = {0};
    const struct located sent[] = {{.lsn = 1}};
    const struct entry   found  = {.lsn = 1, .mark = {STREAM, 4}};
    open_linked(&d);
    forget_seen(&d);
    for (uint64_t i = 1; i <= 2; i++) {
        const struct handover have = {
            .kind = HANDOVER_SESSION, .stamp = i, .sent = sent, .sent_count = 1};
        struct frame take = take_from(OTHER, 9);
        take.take.id = take.take.key = i;
        get_and_listen(&d, &h, &take);
        turn(&d);
        listen(&d, &h);
        step(&d, &(struct fact){.kind = FACT_GIVE, .give = {h.asked, 0, false, &have}});
        turn(&d);
    }
    for (uint32_t i = 2; i > 0; i--) { /* the later one is read first */
        struct page *p = page_of(&found, 1, NULL);
        tell(&d, &h, &(struct fact){.kind = FACT_PAGE, .page = {nth_read(&d, i - 1), p}});
        assert_int_equal(h.give.stamp, i);
        assert_int_equal(h.gives, 3 - i);
    }
    close_desk(&d);
}

/* Broken when a client that connects again and again is answered twice, or another broker keeps a
 * connection from before a cut. */
static void
a_client_connects_once_more(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h    = {0};
    struct fact  take = take_of(false);
    open_linked(&d);
    tell(&d, &h, &take);
    tell(&d, &h, &take);
    assert_int_equal(h.takens, 1);
    assert_int_equal(h.err, ERR_STALE);
    assert_int_equal(h.takes, 2);
    take.take.is_here = true;
    tell(&d, &h, &take);
    assert_int_equal(d.last.err, ERR_NOTFOUND);
    assert_int_equal(h.takes, 3);
    assert_int_equal(h.take.flags, TAKE_LATE);
    close_desk(&d);
}

/* Broken when the session of a client that hurries from broker to broker stays with one that it has
 * left. */
static void
what_was_given_is_passed_on(void **state)
{
    (void)state;
    struct desk           d;
    struct heard          h    = {0};
    struct fact           take = take_of(false);
    const struct handover have = {.kind = HANDOVER_SESSION, .stamp = 3, .body = STR("of OTHER")};
    const struct handover none = {.kind = HANDOVER_NOTHING};
    open_linked(&d);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    tell(&d, &h, &take);
    struct frame give = give_of(&h, OTHER, &have);
    get_and_listen(&d, &h, &give);
    struct frame rival = take_from(THIRD, h.take.stamp + 9);
    tell(&d, &h, &(struct fact){.kind = FACT_FRAME, .frame = {.link = 1, .frame = &rival}});
    assert_int_equal(h.err, ERR_STALE);
    turn(&d);
    listen(&d, &h);
    step(&d, &(struct fact){.kind = FACT_GIVE, .give = {h.asked, 0, false, &none}});
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.gives, 1);
    assert_int_equal(h.give.kind, HANDOVER_SESSION);
    close_desk(&d);
}

/* Broken when a broker that stood still says "offline" of a client that is connected elsewhere, or
 * lets its old connection stay. */
static void
what_waited_in_a_stall_is_late(void **state)
{
    (void)state;
    struct desk  d;
    struct heard h = {0};
    open_linked(&d);
    link_that_takes(&d, 1, THIRD, CAN_RECORDS | CAN_TAKE);
    d.now.ms += TAKE_MS + 100;
    struct frame first = take_from(THIRD, 9), second = take_from(OTHER, 11), newer = second;
    second.take.id = newer.take.id = 0;
    second.take.flags = newer.take.flags = TAKE_LATE;
    newer.take.stamp                     = 12;
    get_and_listen(&d, &h, &first); /* its client went on to OTHER, which had no answer */
    get_and_listen(&d, &h, &second);
    get_and_listen(&d, &h, &newer);
    turn(&d);
    listen(&d, &h);
    assert_int_equal(h.askeds, 0);
    forget_seen(&d);
    pass(&d, TAKE_STALL_MS);
    const struct effect *e = d.last.at;
    for (uint32_t i = 0; i < d.last.count; i++, e++) {
        h.askeds += e->kind == EFFECT_ASKED;
        if (e->kind == EFFECT_ASKED)
            assert_true(e->asked.is_late && e->asked.stamp >= 9);
    }
    assert_int_equal(h.askeds, 2);
    close_desk(&d);
}

/* Broken when a broker needs a whole core because a peer died before it heard of all clients. */
static void
who_cannot_be_told_leaves_the_broker_idle(void **state)
{
    enum { CLIENTS = 300 }; /* more than are told in a turn */
    (void)state;
    struct desk d;
    open_desk(&d);
    settle(&d);
    for (uint64_t i = 1; i <= CLIENTS; i++)
        step(&d, &(struct fact){.kind = FACT_TAKE, .take = {.key = i, .ref = i}});
    link_that_takes(&d, 0, OTHER, CAN_RECORDS | CAN_TAKE);
    get(&d, 0, &(struct frame){.kind = FRAME_MEMBERS});
    turn(&d);
    assert_true(mono_reached(d.now, broker_deadline(d.b)));
    close_link(&d, 0);
    turn(&d);
    assert_false(mono_reached(d.now, broker_deadline(d.b)));
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_is_asked_who_cannot_know),
        cmocka_unit_test(a_client_waits_for_what_came_before),
        cmocka_unit_test(what_is_in_flight_is_looked_up),
        cmocka_unit_test(who_does_not_answer_is_waited_for_once),
        cmocka_unit_test(a_take_goes_on_over_the_link_that_replaces_its_own),
        cmocka_unit_test(of_two_connections_one_stays),
        cmocka_unit_test(who_refuses_is_asked_with_a_higher_stamp),
        cmocka_unit_test(a_session_is_given_when_all_is_on_disk),
        cmocka_unit_test(a_neighbour_passes_questions_on),
        cmocka_unit_test(records_are_told_though_nobody_answers),
        cmocka_unit_test(reads_wait_for_each_other),
        cmocka_unit_test(what_comes_too_late_is_ignored),
        cmocka_unit_test(who_refuses_and_goes_is_not_asked_again),
        cmocka_unit_test(a_give_is_read_once_more),
        cmocka_unit_test(each_read_is_for_one_client),
        cmocka_unit_test(a_client_connects_once_more),
        cmocka_unit_test(what_was_given_is_passed_on),
        cmocka_unit_test(a_broker_that_is_behind_stamps_a_resumed_session_by_its_clock),
        cmocka_unit_test(a_new_link_is_told_the_place),
        cmocka_unit_test(a_client_beyond_the_limit_of_takes_is_announced),
        cmocka_unit_test(a_new_link_is_told_who_is_connected),
        cmocka_unit_test(what_waited_in_a_stall_is_late),
        cmocka_unit_test(who_cannot_be_told_leaves_the_broker_idle),
    };
    return cmocka_run_group_tests_name("broker_take", tests, NULL, NULL);
}
