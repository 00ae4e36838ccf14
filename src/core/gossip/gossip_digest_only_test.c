/* Tests that a broker with only the digests of messages fetches their content, and does not count
 * as a copy until then. */
#include "base/trace.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_large.h"
#include "core/types/types_erased.h"
#include "core/types/vector.h"
#include "tests/gossip_kit.h"

enum { MANY = 3 * REPAIRS_MAX, STREAM = 7 };

/* A stream of single messages.  Of some only the digest is on our disk; peers have all. */
struct log {
    struct desk   d;
    struct batch *b[MANY + 1]; /* by seq */
    bool          is_bare[MANY + 1];
    uint32_t      fetched;
};

static struct batch *
digest_of(const struct batch *b, uint8_t flags)
{
    const struct msg msg = {.flags = (uint8_t)(MSG_DIGEST_ONLY | flags), .digest = b->msg->digest};
    const struct batch_parts parts = {.stream        = b->stream,
                                      .first         = b->first,
                                      .prev          = b->prev,
                                      .lamport_first = b->lamport_first,
                                      .wall          = b->wall,
                                      .origin        = b->origin,
                                      .msg           = &msg,
                                      .count         = 1};
    return batch_make(&parts);
}

static void
log_open(struct log *l)
{
    struct writer w = writer_of(STREAM);
    memset(l, 0, sizeof *l);
    open_desk(&l->d);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        l->b[seq] = write_one(&w);
}

static void
log_close(struct log *l)
{
    for (uint64_t seq = 1; seq <= MANY; seq++)
        blob_drop(l->b[seq]);
    close_desk(&l->d);
}

/* As an earlier process left it. */
static void
left(struct log *l, uint64_t seq, bool is_bare)
{
    l->is_bare[seq] = is_bare;
    journal_put(&l->d.j, is_bare ? digest_of(l->b[seq], 0) : again(l->b[seq]));
}

static void
link_that_can(struct log *l, uint32_t link, uint32_t capabilities)
{
    link_up(&l->d, link);
    gossip_link_peer(&l->d.g, link,
                     (struct gossip_peer){STR("peer"), (uint16_t)(3000 + link), capabilities});
}

/* What the store answers to READ_BARE; each message has the lsn of its seq. */
static void
answer_read(struct log *l, const struct effect *e)
{
    const struct read read = e->read.read;
    struct page      *p    = blob_new(sizeof *p + REPAIRS_MAX * sizeof(struct entry));
    struct entry     *at   = (struct entry *)(void *)(p + 1);
    uint32_t          n    = 0;
    uint64_t          lsn  = read.lsn;
    assert_int_equal(read.start, READ_BARE);
    for (; lsn <= read.lsn_last && n < read.count_max; lsn++)
        if (lsn <= MANY && l->is_bare[lsn])
            at[n++] = (struct entry){.lsn = lsn, .mark = {STREAM, lsn}};
    p->entry    = at;
    p->count    = n;
    p->lsn_next = lsn;
    gossip_on_page(&l->d.g, e->read.reader, p, l->d.now);
}

/* A turn, in which the store is read when that is asked for.  The seq that is pulled; 0: none. */
static uint64_t
next_pulled(struct log *l, uint32_t link)
{
    turn(&l->d);
    const struct frame *f    = sent(&l->d, link, FRAME_PULL, 0);
    uint64_t            next = f ? vector_seq(&f->pull.have, STREAM) + 1 : 0;
    assert_true(count_sent(&l->d, link, FRAME_PULL) <= 1);
    if (read_asked(&l->d))
        answer_read(l, read_asked(&l->d));
    return next;
}

/* Over `link` a peer that has all of it sends what is pulled. */
static void
turn_with(struct log *l, uint32_t link)
{
    uint64_t next = next_pulled(l, link);
    if (next == 0 || next > MANY)
        return;
    assert_true(l->is_bare[next]);
    get(&l->d, link, again(l->b[next]), PUSH_PULLED);
    assert_int_equal(next_pulled(l, link), 0); /* it is not on disk yet */
    commit_all(&l->d);
    l->is_bare[next] = false;
    l->fetched++;
}

static void
pass(struct log *l, uint32_t link, uint64_t ms)
{
    for (uint64_t gone = 0; gone < ms; gone += 20) {
        wait_ms(&l->d, 20);
        turn_with(l, link);
    }
}

/* Returns the gap that the last HEADS over this link announced. */
static uint64_t
gap_told(struct log *l, uint32_t link)
{
    l->d.g.link[link].heads_full = true;
    (void)next_pulled(l, link);
    const struct frame *f = sent(&l->d, link, FRAME_HEADS, 0);
    assert_int_equal(f->heads.count, 1);
    return f->heads.head[0].gap;
}

/* Broken when an upgraded broker fetches missing content only when a client reads it, fetches all
 * of it at once, or counts as a copy before it has the content. */
static void
what_an_earlier_process_left_is_fetched(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, seq % 3 != 0 && seq < MANY - 3);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    link_that_can(&l, 1, CAN_PART);
    get_heads(&l.d, 1, HEADS_FULL, STREAM, 0);
    assert_int_equal(gap_told(&l, 0), MANY); /* it does not know yet */
    assert_int_equal(gap_told(&l, 1), 0);    /* an older release would never forget it */
    turn_with(&l, 0);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, MANY);
    pass(&l, 0, 1500);
    assert_in_range(l.fetched, 1, MANY / 3);
    assert_in_range(gap_told(&l, 0), MANY - 4, MANY);
    pass(&l, 0, 10000);
    assert_int_equal(l.fetched, 2 * (MANY - 4) / 3 + 1);
    assert_int_equal(gap_told(&l, 0), 0);
    pass(&l, 0, 10000);
    assert_int_equal(bare_deadline(&l.d.g).ms, MONO_NEVER.ms);
    log_close(&l);
}

static void
all_come_from(struct log *l, uint32_t link)
{
    get_heads(&l->d, link, HEADS_FULL, STREAM, MANY);
    pass(l, link, 20000);
    assert_int_equal(l->fetched, MANY);
    assert_int_equal(gap_told(l, 0), 0);
}

/* Broken when digests from a peer of an older release are never completed because the list of
 * repairs is full, or when they count as messages. */
static void
what_comes_as_a_digest_is_fetched(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    link_that_can(&l, 0, CAPABILITIES);
    link_that_can(&l, 1, CAN_PART);
    for (uint64_t seq = 1; seq <= MANY; seq++) {
        l.is_bare[seq] = true;
        assert_int_equal(get(&l.d, 1, digest_of(l.b[seq], 0), 0), ERR_OK);
        commit_all(&l.d);
    }
    assert_int_equal(gap_told(&l, 0), MANY);
    all_come_from(&l, 0);
    log_close(&l);
}

/* Broken when a digest that did not fit into the list of repairs counts as a full message, because
 * a later one of its stream did fit. */
static void
one_without_room_is_not_forgotten(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    link_that_can(&l, 0, CAPABILITIES);
    link_that_can(&l, 1, CAN_PART);
    for (uint64_t seq = 1; seq <= REPAIRS_MAX + 2; seq++)
        l.is_bare[seq] = true;
    for (uint64_t seq = 1; seq <= REPAIRS_MAX; seq++) {
        get(&l.d, 1, digest_of(l.b[seq], 0), 0);
        commit(&l.d);
    }
    get_heads(&l.d, 0, HEADS_FULL, STREAM, REPAIRS_MAX + 2);
    uint64_t first = next_pulled(&l, 0);
    get(&l.d, 0, again(l.b[first]), PUSH_PULLED);
    get(&l.d, 1, digest_of(l.b[REPAIRS_MAX + 1], 0), 0); /* no room */
    commit(&l.d);
    get(&l.d, 1, digest_of(l.b[REPAIRS_MAX + 2], 0), 0); /* has the place of the first */
    commit_all(&l.d);
    l.is_bare[first] = false;
    pass(&l, 0, 20000);
    assert_int_equal(l.fetched, REPAIRS_MAX + 1);
    assert_int_equal(gap_told(&l, 0), 0);
    log_close(&l);
}

/* Broken when a repair that was dropped to make room is never requested from a peer that linked
 * during the scan of the log. */
static void
a_link_comes_up_while_a_page_is_read(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    for (uint64_t from = 0; from <= 2 * REPAIRS_MAX;) { /* nobody has them, so all give way */
        wait_ms(&l.d, 20);
        turn(&l.d);
        const struct effect *e = read_asked(&l.d);
        if (!e)
            continue;
        from = e->read.read.lsn;
        if (from > 2 * REPAIRS_MAX) {
            link_that_can(&l, 0, CAPABILITIES);
            wait_ms(&l.d, REPAIR_WAIT_MS + 100);
        }
        answer_read(&l, e);
    }
    all_come_from(&l, 0);
    log_close(&l);
}

/* Broken when messages that no peer has keep others from being fetched, or are not fetched from a
 * new peer that has them. */
static void
what_nobody_has_gives_way(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_floor(&l.d, 0, STREAM, MANY - 5, MANY); /* it has lost most of them */
    pass(&l, 0, 20000);
    assert_int_equal(l.fetched, 5);
    assert_in_range(gap_told(&l, 0), MANY - 5, MANY);
    for (uint32_t hours = 0; hours < 100; hours++) {
        wait_ms(&l.d, 3600000);
        turn_with(&l, 0);
    }
    assert_int_equal(l.d.g.bares.wait_ms, REPAIR_WAIT_MAX_MS);
    link_that_can(&l, 1, CAPABILITIES);
    all_come_from(&l, 1);
    log_close(&l);
}

/* A page of a subscriber names that message.  Until when its reader waits. */
static uint64_t
read_by_subscriber(struct log *l, uint64_t seq)
{
    const struct damage d = {STREAM, seq, seq, l->b[seq]->chain, seq, true, false};
    const struct page   p = {.damage = &d, .damage_count = 1};
    gossip_damaged(IN(&l->d), &p);
    return repair_hope(IN(&l->d), &d).ms;
}

/* Broken when subscribers are told that messages are gone which are about to be fetched, or get
 * them after all those that nobody reads. */
static void
what_is_read_is_waited_for_and_comes_first(void **state)
{
    struct log l;
    uint64_t   first = 0;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, MANY);
    for (; first == 0; first = next_pulled(&l, 0))
        wait_ms(&l.d, 20);
    wait_ms(&l.d, 2 * CAUSAL_WAIT_MS); /* they wait their turn for long */
    gossip_on_bytes(&l.d.g, &l.d.j, 0, FRAME_PUSH, (struct mark){STREAM, first}, l.d.now);
    const uint64_t end = mono_after(l.d.now, CAUSAL_WAIT_MS).ms;
    assert_true(repair_is_noted(&l.d.g.repairs, l.b[9]));
    assert_false(repair_is_noted(&l.d.g.repairs, l.b[MANY]));
    assert_int_equal(read_by_subscriber(&l, MANY), end);
    assert_int_equal(read_by_subscriber(&l, 9), end);
    wait_ms(&l.d, 20);
    assert_int_equal(read_by_subscriber(&l, 9), end); /* no longer than once */
    get(&l.d, 0, again(l.b[first]), PUSH_PULLED);
    commit_all(&l.d);
    l.is_bare[first] = false;
    assert_true(read_by_subscriber(&l, first) > l.d.now.ms); /* the page was read before */
    for (uint64_t left = 9 + MANY; left > 0;) {
        uint64_t next = next_pulled(&l, 0);
        assert_true(next == 9 || next == MANY);
        get(&l.d, 0, again(l.b[next]), PUSH_PULLED);
        commit_all(&l.d);
        l.is_bare[next] = false;
        left -= next;
    }
    pass(&l, 0, 20000);
    assert_int_equal(l.fetched, MANY - 3);
    assert_int_equal(gap_told(&l, 0), 0);
    assert_false(l.d.g.repairs.futile);
    log_close(&l);
}

/* Broken when a subscriber is told that a message is gone because it reads between the start of a
 * link and the peer's first HEADS. */
static void
a_new_link_is_waited_for(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    pass(&l, 0, 1500);
    assert_true(read_by_subscriber(&l, 1) > l.d.now.ms);
    assert_true(read_by_subscriber(&l, MANY) > l.d.now.ms);
    get_heads(&l.d, 0, HEADS_FULL, STREAM + 1, 1); /* the peer has nothing of the stream */
    assert_true(read_by_subscriber(&l, 1) <= l.d.now.ms);
    log_close(&l);
}

/* Broken when subscribers are told that a message is gone which a peer will send later, or wait for
 * one that is damaged there, or missing. */
static void
what_a_peer_sends_later_is_waited_for(void **state)
{
    (void)state;
    static const struct {
        uint8_t  flags;
        uint64_t gap;
        bool     waits;
    } row[] = {{HEADS_FULL | HEADS_LATER, 0, true},
               {HEADS_FULL | HEADS_LATER, 1, false},
               {HEADS_FULL, 0, false}};
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        const struct head h = {.stream = STREAM, .head = 1, .gap = row[i].gap};
        struct log        l;
        log_open(&l);
        left(&l, 1, true);
        gossip_look_for_bare(&l.d.g, &l.d.j, 1);
        link_that_can(&l, 0, CAPABILITIES);
        gossip_on_heads(&l.d.g, &l.d.j, 0,
                        &(struct frame_heads){.flags = row[i].flags, .head = &h, .count = 1},
                        l.d.now);
        while (next_pulled(&l, 0) == 0)
            wait_ms(&l.d, 20);
        get(&l.d, 0, digest_of(l.b[1], 0), PUSH_PULLED);
        commit_all(&l.d);
        assert_int_equal(read_by_subscriber(&l, 1) > l.d.now.ms, row[i].waits);
        if (row[i].waits) {
            get_heads(&l.d, 0, HEADS_FULL, STREAM, 1); /* now it comes, and is asked for soon */
            wait_ms(&l.d, REPAIR_WAIT_MS);
            assert_int_equal(next_pulled(&l, 0), 1);
        } else {
            gossip_link_down(&l.d.g, &l.d.j, 0, l.d.now);
            assert_int_equal(read_by_subscriber(&l, 1), 0);
        }
        log_close(&l);
    }
}

/* Broken when digests whose content no peer has keep a damaged disk from being repaired. */
static void
damage_has_room_beside_what_nobody_has(void **state)
{
    struct log    l;
    struct writer w = writer_of(9);
    (void)state;
    log_open(&l);
    struct batch *b = write_one(&w);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        left(&l, seq, true);
    journal_put(&l.d.j, again(b));
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, 9, 1);
    pass(&l, 0, 5000);
    for (uint64_t seq = 1; seq <= MANY; seq++)
        assert_true(read_by_subscriber(&l, seq) <= l.d.now.ms);
    const struct damage d = {9, 1, 1, b->chain, 0, false, false};
    const struct page   p = {.damage = &d, .damage_count = 1};
    gossip_damaged(IN(&l.d), &p);
    turn(&l.d);
    const struct frame *f = sent(&l.d, 0, FRAME_PULL, 0);
    assert_non_null(f);
    assert_int_equal(vector_seq(&f->pull.have, 9), 0);
    blob_drop(b);
    log_close(&l);
}

/* Broken when a large message on a slow link is requested again while it is arriving. */
static void
a_long_answer_is_waited_for(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, 1);
    for (uint32_t i = 0; i < 100 && !sent(&l.d, 0, FRAME_PULL, 0); i++) {
        wait_ms(&l.d, 20);
        turn(&l.d);
        if (read_asked(&l.d))
            answer_read(&l, read_asked(&l.d));
    }
    assert_non_null(sent(&l.d, 0, FRAME_PULL, 0));
    for (uint32_t i = 0; i < 100; i++) {
        wait_ms(&l.d, REPAIR_WAIT_MS / 2);
        gossip_on_bytes(&l.d.g, &l.d.j, 0, FRAME_PUSH, (struct mark){STREAM, 1}, l.d.now);
        turn(&l.d);
        assert_null(sent(&l.d, 0, FRAME_PULL, 0));
    }
    wait_ms(&l.d, 5 * REPAIR_WAIT_MS);
    gossip_on_bytes(&l.d.g, &l.d.j, 1, FRAME_PUSH, (struct mark){STREAM, 1}, l.d.now);
    turn(&l.d); /* nothing more came from there */
    turn(&l.d);
    wait_ms(&l.d, 5 * REPAIR_WAIT_MS);
    turn(&l.d);
    assert_non_null(sent(&l.d, 0, FRAME_PULL, 0));
    log_close(&l);
}

/* Broken when one busy peer that does not answer keeps all others from being asked; or when one
 * whose answer lies behind other messages is not waited for. */
static void
other_bytes_are_no_answer(void **state)
{
    struct log l;
    uint64_t   waited = 0;
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    for (uint32_t i = 0; i < 2; i++) {
        link_that_can(&l, i, CAPABILITIES);
        get_heads(&l.d, i, HEADS_FULL, STREAM, 1);
    }
    while (next_pulled(&l, 0) == 0)
        wait_ms(&l.d, 20);
    for (; next_pulled(&l, 1) == 0; waited += 100) {
        assert_true(waited < 60000);
        const struct mark other = {STREAM + waited / 100 % 2, 2};
        gossip_on_bytes(&l.d.g, &l.d.j, 0, FRAME_PUSH, other, l.d.now);
        wait_ms(&l.d, 100);
    }
    assert_in_range(waited, CAUSAL_WAIT_MS, CAUSAL_WAIT_MS + 2 * REPAIR_WAIT_MS);
    log_close(&l);
}

/* Broken when a broker spins through turns while a message that it fetched is being written. */
static void
repairs_sleep_while_one_is_written(void **state)
{
    struct log l;
    uint64_t   next = 0;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= 3; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, 3);
    for (; next == 0; next = next_pulled(&l, 0))
        wait_ms(&l.d, 20);
    get(&l.d, 0, again(l.b[next]), PUSH_PULLED);
    turn(&l.d);
    assert_int_equal(repair_deadline(&l.d.g).ms, MONO_NEVER.ms);
    commit_all(&l.d);
    assert_true(mono_reached(l.d.now, repair_deadline(&l.d.g)));
    log_close(&l);
}

/* Broken when a digest counts as a copy in a client's receipt, or a message whose content has
 * arrived since does not. */
static void
a_peer_that_lacks_the_text_is_no_copy(void **state)
{
    struct log        l;
    const struct mark mark = {STREAM, 1};
    struct head       head = {.stream = STREAM, .head = 1, .gap = 1};
    (void)state;
    log_open(&l);
    left(&l, 1, false);
    for (uint32_t older = 0; older < 2; older++) {
        link_that_can(&l, older, older ? CAN_PART : CAPABILITIES);
        for (head.gap = 1; head.gap < 2; head.gap--) {
            gossip_on_heads(&l.d.g, &l.d.j, older, &(struct frame_heads){.head = &head, .count = 1},
                            l.d.now);
            assert_int_equal(gossip_copies(&l.d.g, &l.d.j, mark), head.gap || older ? 1 : 2);
        }
        gossip_link_down(&l.d.g, &l.d.j, older, l.d.now);
    }
    log_close(&l);
}

/* The link over which a pull is sent within so much time; LINKS_MAX: none is. */
static uint32_t
link_pulled(struct log *l, uint64_t ms)
{
    for (; ms > 0; ms -= 100) {
        wait_ms(&l->d, 100);
        turn(&l->d);
        for (uint32_t i = 0; i < LINKS_MAX; i++)
            if (sent(&l->d, i, FRAME_PULL, 0))
                return i;
    }
    return LINKS_MAX;
}

/* Broken when a returning broker pulls digests from an older release, or from a peer that has only
 * digests, although the origin has the full messages; or when it never asks those peers, although
 * no other peer answers. */
static void
who_has_the_text_is_asked_first(void **state)
{
    const struct head poor = {.stream = STREAM, .head = 3, .gap = 3};
    struct log        l;
    uint32_t          asked = 0;
    (void)state;
    log_open(&l);
    left(&l, 1, false);
    link_that_can(&l, 0, CAN_PART);
    link_that_can(&l, 1, CAPABILITIES);
    link_up(&l.d, 2);
    gossip_link_peer(&l.d.g, 2, (struct gossip_peer){STR("host"), 3000, CAPABILITIES});
    link_that_can(&l, 3, CAPABILITIES);
    for (uint32_t i = 0; i < 4; i++)
        if (i != 1)
            get_heads(&l.d, i, HEADS_FULL, STREAM, 3);
    gossip_on_heads(&l.d.g, &l.d.j, 1,
                    &(struct frame_heads){.flags = HEADS_FULL, .head = &poor, .count = 1}, l.d.now);
    assert_int_equal(link_pulled(&l, 2000), 3);
    gossip_link_down(&l.d.g, &l.d.j, 3, l.d.now);
    assert_int_equal(link_pulled(&l, 2000), 2);
    for (uint32_t i = 0; i < 4; i++)
        asked |= 1U << link_pulled(&l, 60000);
    assert_int_equal(asked & 3, 3);
    log_close(&l);
}

/* Broken when an upgrade counts as a failing disk, or a failing disk is counted nowhere. */
static void
an_upgrade_is_no_damage(void **state)
{
    enum { SHORT = 1, LONG, REPLACED, HURT, COUNT = HURT };
    struct log l;
    size_t     long_above = large_above_bytes;
    (void)state;
    log_open(&l);
    for (uint64_t seq = 1; seq <= COUNT; seq++)
        left(&l, seq, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, COUNT);
    for (uint64_t seq = 0; seq < COUNT;) {
        wait_ms(&l.d, 20);
        uint64_t next = next_pulled(&l, 0);
        if (next == 0)
            continue;
        assert_int_equal(next, ++seq);
        struct batch *b = again(l.b[next]);
        if (next == REPLACED) {
            blob_drop(b);
            b = digest_of(l.b[next], MSG_REPLACED);
        }
        if (next == HURT) { /* a page says that there is more than a digest */
            const struct damage d = {STREAM, next, next, {{0}}, next, false, false};
            const struct page   p = {.damage = &d, .damage_count = 1};
            gossip_damaged(IN(&l.d), &p);
        }
        large_above_bytes = next == SHORT ? long_above : 0;
        get(&l.d, 0, b, PUSH_PULLED);
        commit_all(&l.d);
        l.is_bare[next] = false;
        /* Older releases have all that is short: somewhere that was damaged. */
        assert_int_equal(l.d.g.repairs.found, next == HURT ? 2 : 1);
        assert_int_equal(l.d.g.repairs.mended, next == HURT ? 2 : 1);
    }
    large_above_bytes = long_above;
    log_close(&l);
}

/* Returns the lsn up to which the store is told that no message is digest-only; 0: it is not told
 * now. */
static uint64_t
whole_told(const struct log *l)
{
    for (uint32_t i = 0; i < l->d.out.count; i++)
        if (l->d.out.at[i].kind == EFFECT_PERSIST && l->d.out.at[i].persist.kind == COMMIT_WHOLE)
            return l->d.out.at[i].persist.lsn;
    return 0;
}

/* Broken when every start scans all of a log that lacks nothing, or no start looks for missing
 * content. */
static void
what_is_whole_is_noted(void **state)
{
    enum { STEP = 4096 };
    struct log    l;
    struct writer w = writer_of(9);
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    while (l.d.j.lsn < STEP)
        journal_put(&l.d.j, write_one(&w));
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, 1);
    for (uint64_t next = 0; next == 0; next = next_pulled(&l, 0)) {
        wait_ms(&l.d, 20);
        assert_int_equal(whole_told(&l), 0);
    }
    get(&l.d, 0, again(l.b[1]), PUSH_PULLED);
    commit_all(&l.d);
    turn(&l.d);
    assert_int_equal(whole_told(&l), STEP);
    commit_all(&l.d);
    while (l.d.j.lsn < 2 * STEP - 1)
        journal_put(&l.d.j, write_one(&w));
    turn(&l.d);
    assert_int_equal(whole_told(&l), 0);
    journal_put(&l.d.j, write_one(&w));
    turn(&l.d);
    assert_int_equal(whole_told(&l), 2 * STEP);
    commit_all(&l.d);
    log_close(&l);
}

/* Broken when a disk that cannot be read is asked without a pause. */
static void
a_page_that_cannot_be_read(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    gossip_look_for_bare(&l.d.g, &l.d.j, 1);
    assert_int_equal(bare_deadline(&l.d.g).ms, 0);
    turn(&l.d);
    gossip_on_page(&l.d.g, read_asked(&l.d)->read.reader, NULL, l.d.now);
    turn(&l.d);
    assert_null(read_asked(&l.d));
    assert_int_equal(bare_deadline(&l.d.g).ms, l.d.now.ms + REPAIR_WAIT_MS);
    wait_ms(&l.d, REPAIR_WAIT_MS);
    l.d.g.disk_works = false;
    assert_int_equal(bare_deadline(&l.d.g).ms, MONO_NEVER.ms);
    l.d.g.disk_works = true;
    l.d.g.reads      = LINKS_MAX; /* others read so much */
    assert_int_equal(bare_deadline(&l.d.g).ms, MONO_NEVER.ms);
    l.d.g.reads = 0;
    turn(&l.d);
    assert_non_null(read_asked(&l.d));
    log_close(&l);
}

/* Broken when what is fetched once is never fetched again, though an old copy of the file came
 * back; or at once, since a page was read before. */
static void
what_is_bare_again_is_fetched_again(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, 1);
    for (uint32_t times = 1; times <= 2; times++) {
        gossip_look_for_bare(&l.d.g, &l.d.j, 1);
        pass(&l, 0, 3000);
        assert_int_equal(l.fetched, times);
        const struct damage d = {STREAM, 1, 1, {{0}}, 0, true, false};
        gossip_look_for_bare(&l.d.g, &l.d.j, 1);
        assert_true(repair_note_bare(&l.d.g, &d, 0, 0, l.d.g.repairs.at[0].at));
        pass(&l, 0, 3000);
        assert_int_equal(l.fetched, times);
        l.is_bare[1] = true;
    }
    log_close(&l);
}

/* Broken when peers are told of a stream of which nothing is here, since its commit failed. */
static void
what_was_not_stored_is_forgotten(void **state)
{
    struct log l;
    (void)state;
    log_open(&l);
    link_that_can(&l, 0, CAPABILITIES);
    assert_int_equal(get(&l.d, 0, digest_of(l.b[1], 0), 0), ERR_OK);
    struct pending p = commits_take(&l.d.c, l.d.commit_next++);
    journal_roll_back(&l.d.j);
    gossip_persisted(&l.d.g, &p, true, l.d.now);
    blob_drop(p.batch);
    turn(&l.d);
    assert_int_equal(journal_find(&l.d.j, STREAM)->bare, 0);
    l.d.g.link[0].heads_now = true;
    turn(&l.d);
    assert_int_equal(sent(&l.d, 0, FRAME_HEADS, 0)->heads.count, 0);
    log_close(&l);
}

/* Broken when each digest costs a timeout for each member that has removed the message, while
 * subscribers wait. */
static void
a_gap_is_an_answer(void **state)
{
    const struct frame_gap gap = {
        .stream = STREAM, .from = 1, .to = 1, .chain = {{1}}, .stamp = 1, .origin = STR("a:1")};
    const struct frame_latest latest = {
        .mark = {STREAM, 1}, .lamport = 1, .msg = {.topic = STR("t"), .body = STR("x")}};
    struct log l;
    (void)state;
    log_open(&l);
    left(&l, 1, true);
    for (uint32_t link = 0; link < 3; link++) {
        link_that_can(&l, link, CAPABILITIES);
        get_heads(&l.d, link, HEADS_FULL, STREAM, 1);
    }
    assert_true(read_by_subscriber(&l, 1) > l.d.now.ms);
    assert_int_equal(next_pulled(&l, 0), 1);
    assert_int_equal(gossip_on_gap(IN(&l.d), 1, &gap), ERR_OK); /* this member was not asked */
    assert_int_equal(next_pulled(&l, 1), 0);
    assert_int_equal(gossip_on_gap(IN(&l.d), 0, &gap), ERR_OK);
    assert_int_equal(next_pulled(&l, 1), 1);
    assert_int_equal(gossip_on_latest(IN(&l.d), 1, &latest), ERR_OK);
    assert_int_equal(next_pulled(&l, 2), 1);
    assert_int_equal(gossip_on_gap(IN(&l.d), 2, &gap), ERR_OK);
    assert_int_equal(read_by_subscriber(&l, 1), 0);
    log_close(&l);
}

/* Broken when retries for messages that no member supplies keep the broker from asking for the
 * others. */
static void
retries_come_last(void **state)
{
    enum { DIGESTS = 8 };
    struct log l;
    (void)state;
    log_open(&l);
    link_that_can(&l, 0, CAPABILITIES);
    get_heads(&l.d, 0, HEADS_FULL, STREAM, DIGESTS);
    for (uint64_t seq = 1; seq <= DIGESTS; seq++) {
        left(&l, seq, true);
        read_by_subscriber(&l, seq);
    }
    gossip_judge_lack(&l.d.g, journal_find(&l.d.j, STREAM), l.d.now);
    for (uint64_t seq = 1; seq <= DIGESTS; seq++) {
        assert_int_equal(next_pulled(&l, 0), seq);
        wait_ms(&l.d, REPAIR_WAIT_MS); /* the member does not answer */
    }
    log_close(&l);
}

static bool
wants_topic(void *ctx, struct str topic)
{
    (void)ctx;
    return str_eq(topic, STR("wanted"));
}

/* Broken if a broker without the rule settles for the first digest, or never stops asking. */
static void
each_member_is_asked_for_what_a_rule_erased(void **state)
{
    const struct msg msg[] = {{.flags = MSG_ERASED | MSG_NAMED, .topic = STR("wanted")},
                              {.flags = MSG_ERASED | MSG_NAMED, .topic = STR("other")}};
    struct batch    *b     = batch_make(&(struct batch_parts){.stream        = STREAM,
                                                              .first         = 1,
                                                              .lamport_first = 1,
                                                              .origin        = STR("h:1"),
                                                              .msg           = msg,
                                                              .count         = 2});
    struct log       l;
    (void)state;
    log_open(&l);
    l.d.g.wants_erased = wants_topic;
    for (uint32_t link = 0; link < 3; link++)
        link_that_can(&l, link, CAPABILITIES);
    get(&l.d, 0, again(b), PUSH_PULLED);
    commit_all(&l.d);
    assert_int_equal(journal_find(&l.d.j, STREAM)->bare, 2);
    for (uint32_t link = 0; link < 3; link++)
        get_heads(&l.d, link, HEADS_FULL, STREAM, 2);
    for (uint32_t link = 1; link < 3; link++) {
        assert_int_equal(next_pulled(&l, link), 1);
        get(&l.d, link, again(b), PUSH_PULLED);
        commit_all(&l.d);
    }
    assert_true(repair_is_over(&l.d.g.repairs));
    log_close(&l);
    blob_drop(b);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(what_an_earlier_process_left_is_fetched),
        cmocka_unit_test(what_comes_as_a_digest_is_fetched),
        cmocka_unit_test(one_without_room_is_not_forgotten),
        cmocka_unit_test(a_link_comes_up_while_a_page_is_read),
        cmocka_unit_test(what_nobody_has_gives_way),
        cmocka_unit_test(what_is_read_is_waited_for_and_comes_first),
        cmocka_unit_test(a_new_link_is_waited_for),
        cmocka_unit_test(what_a_peer_sends_later_is_waited_for),
        cmocka_unit_test(damage_has_room_beside_what_nobody_has),
        cmocka_unit_test(a_long_answer_is_waited_for),
        cmocka_unit_test(other_bytes_are_no_answer),
        cmocka_unit_test(repairs_sleep_while_one_is_written),
        cmocka_unit_test(a_peer_that_lacks_the_text_is_no_copy),
        cmocka_unit_test(who_has_the_text_is_asked_first),
        cmocka_unit_test(an_upgrade_is_no_damage),
        cmocka_unit_test(what_is_whole_is_noted),
        cmocka_unit_test(a_page_that_cannot_be_read),
        cmocka_unit_test(what_is_bare_again_is_fetched_again),
        cmocka_unit_test(what_was_not_stored_is_forgotten),
        cmocka_unit_test(a_gap_is_an_answer),
        cmocka_unit_test(retries_come_last),
        cmocka_unit_test(each_member_is_asked_for_what_a_rule_erased),
    };
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests_name("bare", test, NULL, NULL);
}
