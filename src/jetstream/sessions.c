/* sessions.c - tracks each subscription's position in each log, and finds its next message.
 *
 * A session is the engine's side of a subscription.  `seen[i]` is the last sequence number that the
 * session has passed in log i.  The following message comes from the tail of the log's feed or, if
 * it is older than the tail, from the session's own reader.  Of the next messages of all its logs,
 * the session delivers the one with the earliest time.
 *
 * In each log, a session is either awake or asleep.  Invariant: it sleeps only while no message
 * between `seen[i]` and the end of the feed matches its filters.  A new message wakes only the
 * sessions that match it, and so costs nothing for all others.
 *
 * Pins.  The MQTT front needs to know whether a message was published before or after a filter was
 * added, and compares lsns (positions in the broker's log) to find out.  But several NATS streams
 * have no common order.  So a session takes a pin whenever it gets new filters: a numbered copy of
 * the heads of all logs.  The lsn of a message is the number of the last pin that was taken before
 * it.  For example, if pin 5 has head 10 for a log and pin 8 has head 14, then that log's messages
 * 11 to 14 have lsn 5, and later ones have lsn 8.  Messages up to 10 precede the first pin, and
 * have lsn 4.
 *
 * While a feed is off, the broker knows the log's head only from the last poll, up to a second ago.
 * For a message between that head and the start of the feed, the message's time decides whether it
 * came before the pin. */
#include "jetstream/reader.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filters.h"
#include "core/types/vector.h"
#include "io/wall_us.h"
#include "jetstream/js_live.h"
#include "jetstream/subject.h"

enum {
    SCAN_MAX     = 4096,    /* messages that one pull may skip before other sessions get a turn */
    LIVE_WAIT_US = 3000000, /* how long a live message waits for an earlier stored one to arrive */
    STUB_DISTANCE_MAX = 4,  /* wanted stubs that lie this close together are fetched by one read */
    READS_PER_TURN    = 16, /* see prepare_read() */
    PINS_EXTRA        = 16, /* a session keeps this many pins, plus one for each filter */
};

struct pin {
    uint64_t lsn, time_us; /* the pin's number, and when it was taken */
    uint64_t inexact;      /* the logs whose feed was not on, so that `head` may be too low */
    uint64_t head[];
};

struct js_session {
    struct jetstream *js;
    struct conn      *conn;       /* NULL for a session of the broker's own */
    uint64_t          ref, stamp; /* handle of the struct sub; highest Lamport time seen */
    struct filters   *filters;
    struct signatures signatures; /* of the filters */
    /* Sets of logs, with one bit for each: */
    uint64_t wanted;    /* logs that may have topics that the filters match */
    uint64_t awake;     /* wanted logs that may have something to deliver */
    uint64_t searching; /* logs in which a reader still searches for the start time */
    /* Logs in which the session has just started at the oldest message or at a time.  Messages that
     * retention removed before that start are not reported as a gap. */
    uint64_t hides_gaps;
    uint64_t awaited; /* logs that the session waits for, in jetstream.waiting */
    uint64_t checked; /* logs in which js_caught_up() has found the session at the head */
    /* js_caught_up() accepts only the replies to this poll and later ones; 0 before it has
     * polled. */
    uint64_t poll_number;
    /* Only for a session that keeps order: the head of each log when it sent that poll. */
    uint64_t *head_at_poll;
    /* is_new_only: deliver no message from before the first pin (FROM_LATEST).  has_lsns: the
     * session is the main one of an MQTT client. */
    bool                is_new_only, has_lsns;
    uint32_t            read_count;
    uint32_t            last_bytes; /* the size of the last message that it delivered, or 0 */
    struct live_backlog live;
    struct buf          pins; /* an array of struct pin, oldest first */
    struct list         ready, waiting;
    struct reader     **reader; /* a reader or NULL for each log; allocated on first use */
    uint64_t            seen[];
};

#define BIT(i) (UINT64_C(1) << (i))
/* Loops over the index `i` of each bit that is set in `mask`.  The mask is evaluated only once. */
#define EACH_STREAM(i, mask)                                                                       \
    for (uint64_t rest_ = (mask), i; rest_ != 0 && ((i) = (uint64_t)__builtin_ctzll(rest_), true); \
         rest_ &= rest_ - 1)

static uint64_t
higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static struct js_session *
session_of(const struct server *s, uint64_t handle)
{
    struct js_session *session = pool_find(&s->jetstream->sessions, handle);
    CHECK(session);
    return session;
}

/* Returns the sequence number in log i up to which every message was delivered or did not match.
 * `seen[i]` is not updated while the session sleeps, so the end of the feed counts then; in a log
 * that the session does not want, the head counts. */
static uint64_t
position_of(const struct js_session *s, uint64_t i)
{
    const struct log *l = &s->js->log[i];
    if (s->awake & BIT(i))
        return s->seen[i];
    return higher(s->seen[i], s->wanted & BIT(i) ? l->feed.tail_end : l->head);
}

/* ---- pins ---- */

static size_t
pin_bytes(const struct js_session *s)
{
    return sizeof(struct pin) + s->js->streams * sizeof(uint64_t);
}

static const struct pin *
pin_at(const struct js_session *s, size_t index)
{
    return (const void *)(buf_str(&s->pins).p + index * pin_bytes(s));
}

static void
add_pin(struct js_session *s)
{
    struct jetstream *js = s->js;
    uint8_t          *room;
    while (s->pins.n / pin_bytes(s) >= s->filters->count + PINS_EXTRA)
        buf_consume(&s->pins, pin_bytes(s));
    CHECK(buf_room(&s->pins, pin_bytes(s), &room) == ERR_OK);
    struct pin *p = (void *)room;
    *p            = (struct pin){.lsn = js->lsn++, .time_us = wall_us_now()};
    for (uint32_t i = 0; i < js->streams; i++) {
        p->head[i] = js->log[i].head;
        p->inexact |= js->log[i].feed.state != FEED_ON ? BIT(i) : 0;
    }
    buf_grew(&s->pins, pin_bytes(s));
}

/* Returns whether the message was published before the pin was taken. */
static bool
is_before(const struct pin *p, const struct log *l, const struct message *m)
{
    return m->seq <= p->head[l->partition.index] ||
           (p->inexact & BIT(l->partition.index) && m->time_us < p->time_us &&
            (l->feed.state != FEED_ON || m->seq <= l->feed.start));
}

/* Returns whether the session has passed every message that was published before the pin. */
static bool
has_passed(const struct js_session *s, const struct pin *p)
{
    EACH_STREAM(i, s->awake)
    {
        const struct feed *f = &s->js->log[i].feed;
        if (s->searching & BIT(i) || s->seen[i] < p->head[i] ||
            (p->inexact & BIT(i) && (f->state != FEED_ON || s->seen[i] < f->start)))
            return false;
    }
    return true;
}

/* Returns the connection's session that was started with FROM_LSN, or NULL.  An MQTT client reads
 * history through a second session, whose lsns must come from the pins of its main session. */
static const struct js_session *
find_pinned(const struct conn *c)
{
    LIST_EACH(at, &c->subs)
    {
        const struct js_session *s =
            session_of(c->server, LIST_OF(at, struct sub, in_conn)->session);
        if (s->has_lsns)
            return s;
    }
    return NULL;
}

/* Returns the lsn of the message `m` of log `l` or, if `m` is NULL, of the session's position. */
static uint64_t
find_lsn(const struct js_session *s, const struct log *l, const struct message *m)
{
    const struct js_session *of =
        s->has_lsns || !s->conn || s->conn->sub_count < 2 ? NULL : find_pinned(s->conn);
    of         = of ? of : s;
    size_t low = 0, high = of->pins.n / pin_bytes(of);
    while (low < high) { /* binary search: the pins below `low` have been passed */
        size_t            middle = low + (high - low) / 2;
        const struct pin *p      = pin_at(of, middle);
        if (m ? !is_before(p, l, m) : has_passed(s, p))
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? pin_at(of, low - 1)->lsn : pin_at(of, 0)->lsn - 1;
}

uint64_t
js_session_lsn(const struct server *s, uint64_t session)
{
    return find_lsn(session_of(s, session), NULL, NULL);
}

uint64_t
js_retained_lsn(const struct conn *c, const struct log *l, const struct message *m)
{
    const struct js_session *s = find_pinned(c);
    if (!s || m->seq <= position_of(s, l->partition.index) || is_before(pin_at(s, 0), l, m))
        return 0;
    return find_lsn(s, l, m);
}

/* ---- waking ---- */

static void
make_ready(struct js_session *s)
{
    if (list_is_empty(&s->ready))
        list_push_back(&s->js->ready, &s->ready);
    loop_touch(s->js->server->loop);
}

static void
on_read(void *ctx)
{
    make_ready(ctx);
}

static void
wake_in_stream(struct js_session *s, uint64_t i)
{
    s->seen[i] = position_of(s, i);
    s->awake |= BIT(i);
    make_ready(s);
}

/* Makes the session wait until js_sessions_wake() is called for one of these logs. */
static void
wait_for(struct js_session *s, uint64_t streams)
{
    s->awaited |= streams;
    s->js->waiting_for |= streams;
    if (list_is_empty(&s->waiting))
        list_push_back(&s->js->waiting, &s->waiting);
}

void
js_sessions_wake(struct jetstream *js, uint64_t streams)
{
    if (!(js->waiting_for & streams))
        return;
    js->waiting_for &= ~streams;
    LIST_EACH(at, &js->waiting)
    {
        struct js_session *s = LIST_OF(at, struct js_session, waiting);
        if (!(s->awaited & streams))
            continue;
        s->awaited = 0;
        list_remove(at);
        make_ready(s);
    }
}

bool
js_sessions_want(struct jetstream *js, struct str topic)
{
    if (topic.n == 0)
        return false;
    subs_match(&js->subs, topic, &js->hits);
    return js->hits.count > 0;
}

void
js_sessions_on_message(struct log *l, const struct message *m)
{
    struct jetstream *js = l->js;
    js_sessions_wake(js, BIT(l->partition.index));
    if (m->is_stub || !js_sessions_want(js, m->topic))
        return;
    for (uint32_t i = 0; i < js->hits.count; i++)
        wake_in_stream(js->hits.at[i], l->partition.index);
}

struct live_backlog *
js_session_backlog(void *session, bool wakes)
{
    struct js_session *s = session;
    if (wakes)
        make_ready(s);
    return &s->live;
}

bool
js_has_live(const struct server *server, uint64_t session)
{
    const struct list *ready = &server->jetstream->ready;
    if (session != 0)
        return session_of(server, session)->live.next != 0;
    return !list_is_empty(ready) && LIST_OF(ready->next, struct js_session, ready)->live.next != 0;
}

void
js_sessions_on_jump(struct log *l)
{
    uint32_t at = 0;
    for (struct js_session *s; (s = pool_next(&l->js->sessions, &at));)
        if (s->wanted & BIT(l->partition.index))
            wake_in_stream(s, l->partition.index);
}

static void
drop_reader(struct js_session *s, uint64_t i)
{
    if (!s->reader)
        return;
    js_reader_free(s->reader[i]);
    s->reader[i] = NULL;
}

void
js_sessions_rewind(struct log *l, uint64_t seq)
{
    uint32_t at = 0, i = l->partition.index;
    js_sessions_on_jump(l);
    delivery_clear(&l->js->server->conns.out);
    for (struct js_session *s; (s = pool_next(&l->js->sessions, &at));) {
        drop_reader(s, i);
        s->searching &= ~BIT(i);
        s->seen[i] = s->seen[i] < seq ? s->seen[i] : seq;
        for (size_t k = 0; k < s->pins.n / pin_bytes(s); k++) {
            struct pin *p = (struct pin *)(uintptr_t)pin_at(s, k);
            p->head[i]    = p->head[i] < seq ? p->head[i] : seq;
        }
    }
}

bool
js_next_ready(struct server *server, uint64_t *session, uint64_t *ref)
{
    struct jetstream *js = server->jetstream;
    if (list_is_empty(&js->ready))
        return false;
    struct js_session *s = LIST_OF(js->ready.next, struct js_session, ready);
    list_remove(&s->ready);
    *session = pool_handle(s);
    *ref     = s->ref;
    return true;
}

/* ---- the next message ---- */

/* Returns the session's reader for log i, and creates it if necessary. */
static struct reader *
reader_for(struct js_session *s, uint64_t i)
{
    struct jetstream *js = s->js;
    if (!s->reader)
        s->reader = mem_new(js->streams * sizeof(struct reader *));
    if (!s->reader[i])
        s->reader[i] = js_reader_for(&js->log[i], s->filters, on_read, s);
    return s->reader[i];
}

/* When thousands of sessions resume, each waits for its turn once, and then makes several reads in
 * a row.  Its messages thus arrive together, and its MQTT session is written once for all. */
static struct reader *
prepare_read(struct js_session *s, uint64_t i)
{
    struct reader *r = reader_for(s, i);
    r->is_urgent     = s->read_count++ % READS_PER_TURN != 0;
    return r;
}

static bool
is_deleted(const struct log *l, struct message *m)
{
    const struct entry e = message_entry(m, l->id);
    return deletions_cover(l->js->deletions, &e);
}

static bool
wants_message(const struct js_session *s, const struct log *l, struct message *m)
{
    if (m->gap_to != 0)
        return !(s->hides_gaps & BIT(l->partition.index));
    if (m->topic.n == 0 || !filters_match(s->filters, m->topic))
        return false;
    return m->is_stub || !((s->is_new_only && is_before(pin_at(s, 0), l, m)) ||
                           (s->js->deletions && is_deleted(l, m)));
}

static void
advance_past(struct js_session *s, uint64_t i, const struct message *m)
{
    s->seen[i] = higher(s->seen[i], m->gap_to != 0 ? m->gap_to : m->seq);
    s->hides_gaps &= m->gap_to != 0 ? UINT64_MAX : ~BIT(i);
}

/* The result of looking for a session's next message in one log. */
enum next {
    NEXT_FOUND,
    NEXT_NONE,
    NEXT_PENDING, /* the result will be known soon, and the other logs wait for it */
    NEXT_STUCK,   /* the log cannot be read now, and the other logs do not wait */
};

/* Looks for the session's next message among those that are older than the tail, and starts a read
 * if necessary.  Returns NEXT_NONE if no such messages are left, so that the caller continues in
 * the tail. */
static enum next
peek_history(struct js_session *s, uint64_t i, struct message **m)
{
    struct log    *l     = &s->js->log[i];
    struct reader *r     = s->reader ? s->reader[i] : NULL;
    uint64_t       limit = l->feed.state == FEED_ON ? l->feed.tail_floor : l->head;
    for (; r && r->queue.count > 0; blob_drop(js_reader_pop(r))) {
        *m = ring_at(&r->queue, 0);
        if (wants_message(s, l, *m))
            return NEXT_FOUND;
        advance_past(s, i, *m);
    }
    if (r && r->state != READER_IDLE)
        return r->failures > 0 && log_refuses_clients(l) ? NEXT_STUCK : NEXT_PENDING;
    if (r && r->next - 1 > s->seen[i]) {
        s->seen[i] = r->next - 1;
        s->hides_gaps &= s->searching & BIT(i) ? UINT64_MAX : ~BIT(i);
    }
    if (r && !(s->searching & BIT(i)))
        limit = higher(limit, r->target); /* the reader may be fetching stubs */
    s->searching &= ~BIT(i);
    if (s->seen[i] >= limit) {
        drop_reader(s, i);
        return NEXT_NONE;
    }
    bool is_in_tail = l->feed.state == FEED_ON && s->seen[i] >= l->feed.tail_floor;
    if (!is_in_tail && feed_reach_back(l, s->seen[i], r != NULL)) {
        drop_reader(s, i);
        wait_for(s, BIT(i));
    } else {
        js_reader_read(prepare_read(s, i), s->seen[i] + 1, limit);
    }
    return NEXT_PENDING;
}

/* A stub does not tell the size of its message, so the session's last message is the estimate. */
static void
fetch_scattered_stubs(struct js_session *s, uint64_t i)
{
    const struct log  *l   = &s->js->log[i];
    const struct feed *f   = &l->feed;
    uint64_t           seq = s->seen[i] + 1, pick[PICKS_MAX] = {seq};
    uint32_t           count = 1, count_max = s->last_bytes > 0 ? ROUND_BYTES / s->last_bytes : 1;
    for (uint32_t scanned = 0; scanned < SCAN_MAX && count < count_max && count < PICKS_MAX;
         scanned++) {
        seq = window_search(&f->window, seq + 1, f->tail_end, &s->signatures);
        if (seq > f->tail_end)
            break;
        struct message *m = window_at(&f->window, seq);
        if (!wants_message(s, l, m))
            continue;
        if (!m->is_stub)
            break;
        pick[count++] = seq;
    }
    js_reader_pick(prepare_read(s, i), pick, count);
}

/* Starts to read the message whose stub is the session's next one in the tail, together with the
 * wanted stubs that follow it closely. */
static enum next
fetch_stubs(struct js_session *s, uint64_t i)
{
    const struct log *l     = &s->js->log[i];
    uint64_t          first = s->seen[i] + 1, last = first;
    for (uint64_t seq = first + 1; seq <= last + STUB_DISTANCE_MAX && seq < first + SCAN_MAX;
         seq++) {
        struct message *m = window_at(&l->feed.window, seq);
        if (m && m->is_stub && wants_message(s, l, m))
            last = seq;
    }
    if (last > first)
        js_reader_read(prepare_read(s, i), first, last);
    else
        fetch_scattered_stubs(s, i);
    return NEXT_PENDING;
}

/* Sets *m to the session's next message in log i, without consuming it.  The session falls asleep
 * in that log if it has reached the end of the feed.  *scanned counts the skipped messages. */
static enum next
peek_stream(struct js_session *s, uint64_t i, struct message **m, uint32_t *scanned)
{
    const struct log  *l    = &s->js->log[i];
    const struct feed *f    = &l->feed;
    enum next          next = peek_history(s, i, m);
    if (next != NEXT_NONE)
        return next;
    while (f->state == FEED_ON && s->seen[i] < f->tail_end) {
        s->hides_gaps &= ~BIT(i);
        s->seen[i] = window_search(&f->window, s->seen[i] + 1, f->tail_end, &s->signatures) - 1;
        if (s->seen[i] == f->tail_end)
            break;
        *m = window_at(&f->window, s->seen[i] + 1);
        if (wants_message(s, l, *m))
            return (*m)->is_stub ? fetch_stubs(s, i) : NEXT_FOUND;
        advance_past(s, i, *m);
        if (++*scanned >= SCAN_MAX) {
            make_ready(s);
            return NEXT_PENDING;
        }
    }
    if (f->state != FEED_ON || s->seen[i] < pin_at(s, 0)->head[i]) {
        wait_for(s, BIT(i));
        return l->state == LOG_UP ? NEXT_PENDING : NEXT_STUCK;
    }
    s->awake &= ~BIT(i);
    s->hides_gaps &= ~BIT(i);
    return NEXT_NONE;
}

/* Returns the log in which the session has to deliver stored messages before this live one, as a
 * set of logs, or else 0. */
static uint64_t
find_log_before(struct js_session *s, const struct message *live, uint32_t *scanned)
{
    uint64_t        i = subject_stream(live->topic, s->js->streams);
    struct message *m;
    if (position_of(s, i) + 1 >= live->seq)
        return 0;
    enum next next = s->awake & BIT(i) ? peek_stream(s, i, &m, scanned) : NEXT_NONE;
    if (next == NEXT_FOUND)
        return m->seq < live->seq ? BIT(i) : 0;
    if (position_of(s, i) + 1 >= live->seq ||
        (next != NEXT_PENDING && wall_us_now() - live->stored_us > LIVE_WAIT_US))
        return 0;
    wait_for(s, BIT(i));
    return BIT(i);
}

static enum err
lend_live(struct js_session *s, struct message *m, struct entry *entry)
{
    struct jetstream *js = s->js;
    blob_keep(m);
    blob_drop(js->lent);
    js->lent        = m;
    *entry          = message_entry(m, 0);
    entry->mark.seq = 0;
    entry->live     = s->live.next;
    entry->lost     = s->live.lost;
    s->live.lost    = 0;
    js_live_skip_to(js, &s->live, s->live.next + 1);
    return ERR_OK;
}

/* Returns the logs in which the session may still lack messages.  A message that another broker has
 * just acknowledged may still be on its way here, so the first call polls each log, and the session
 * must reach the head that the poll reports. */
static uint64_t
check_heads(struct js_session *s)
{
    bool     asks    = s->poll_number == 0;
    uint64_t lacking = 0;
    if (asks)
        s->poll_number = s->js->polls + 1;
    EACH_STREAM(i, s->wanted)
    {
        struct log *l = &s->js->log[i];
        if (asks)
            log_poll_soon(l);
        if (l->answered_poll >= s->poll_number && position_of(s, i) >= l->answered_head)
            s->checked |= BIT(i);
        lacking |= BIT(i) & ~s->checked;
    }
    return lacking;
}

/* Returns the logs that may still reveal a predecessor of `m`, the earliest of the next messages of
 * the logs in `found`.  Such a predecessor was stored before `m`, so a poll that is sent after `m`
 * was known covers it. */
static uint64_t
find_unsettled_logs(struct js_session *s, uint64_t found, uint64_t from, const struct message *m)
{
    if ((s->wanted & ~found) == 0)
        return 0;
    if (m->seq > s->head_at_poll[from]) {
        for (uint32_t i = 0; i < s->js->streams; i++)
            s->head_at_poll[i] = s->js->log[i].head;
        s->poll_number = s->checked = 0;
    }
    return check_heads(s) & ~found;
}

void
js_session_keep_order(struct server *server, uint64_t session)
{
    session_of(server, session)->head_at_poll =
        mem_new(server->jetstream->streams * sizeof(uint64_t));
}

enum err
js_pull(struct server *server, uint64_t session, struct entry *entry)
{
    struct jetstream  *js     = server->jetstream;
    struct js_session *s      = session_of(server, session);
    struct message    *oldest = NULL;
    uint64_t           from = 0, pending = 0, found = 0;
    uint32_t           scanned = 0;
    struct message    *live    = js_live_peek(js, &s->live, s->filters, &s->signatures);
    uint64_t           first   = live && s->searching == 0 ? find_log_before(s, live, &scanned) : 0;
    EACH_STREAM(i, first != 0 ? s->awake & first : s->awake)
    {
        struct message *m    = NULL;
        enum next       next = peek_stream(s, i, &m, &scanned);
        pending |= next == NEXT_PENDING ? BIT(i) : 0;
        found |= next == NEXT_FOUND ? BIT(i) : 0;
        if (next == NEXT_FOUND && (!oldest || m->time_us < oldest->time_us)) {
            oldest = m;
            from   = i;
        }
    }
    /* Waiting for a pending log keeps the messages in the order of their times.  But a waiting
     * session also holds on to its queues, so it stops waiting when the readers have used half of
     * their memory. */
    if (s->searching != 0 || (pending != 0 && (!oldest || js->read_bytes < READ_BYTES_MAX / 2)))
        return ERR_BUSY;
    if (live && first == 0 && (!oldest || live->time_us < oldest->time_us))
        return lend_live(s, live, entry);
    if (!oldest)
        return live ? ERR_BUSY : ERR_MORE;
    const uint64_t unsettled = s->head_at_poll ? find_unsettled_logs(s, found, from, oldest) : 0;
    if (unsettled != 0) {
        wait_for(s, unsettled);
        return ERR_BUSY;
    }
    blob_drop(js->lent);
    js->lent = oldest;
    if (s->reader && s->reader[from])
        CHECK(js_reader_pop(s->reader[from]) == oldest);
    else
        blob_keep(oldest);
    advance_past(s, from, oldest);
    s->last_bytes = (uint32_t)blob_bytes(oldest);
    s->stamp      = higher(s->stamp, oldest->lamport);
    *entry        = message_entry(oldest, js->log[from].id);
    entry->lsn    = find_lsn(s, &js->log[from], oldest);
    return ERR_OK;
}

enum err
js_caught_up(struct conn *c, struct sub *sub, struct vector *scratch)
{
    struct js_session *s        = session_of(c->server, sub->session);
    uint64_t           down     = 0;
    const struct log  *refusing = NULL;
    bool               reads    = false;
    (void)scratch;
    EACH_STREAM(i, s->wanted)
    {
        const struct log    *l = &s->js->log[i];
        const struct reader *r = s->reader ? s->reader[i] : NULL;
        down |= l->state != LOG_UP ? BIT(i) : 0;
        refusing = log_refuses_clients(l) ? l : refusing;
        reads    = reads || (r && r->failures == 0);
    }
    if (refusing && !reads)
        return js_unavailable(s->js, refusing->why);
    uint64_t lacking = (s->awake | down) == 0 ? check_heads(s) : down;
    if (lacking != 0)
        wait_for(s, lacking);
    return (s->awake | lacking) == 0 ? ERR_OK : ERR_MORE;
}

bool
js_cursor(struct conn *c, struct sub *sub, struct vector *cursor, uint64_t *stamp)
{
    return js_session_cursor(c->server, sub->session, cursor, stamp);
}

bool
js_session_cursor(const struct server *server, uint64_t session, struct vector *cursor,
                  uint64_t *stamp)
{
    const struct js_session *s = session_of(server, session);
    if (s->searching != 0)
        return false;
    vector_reset(cursor);
    for (uint32_t i = 0; i < s->js->streams; i++)
        if (position_of(s, i) > 0)
            CHECK(vector_raise(cursor, (struct mark){s->js->log[i].id, position_of(s, i)}) ==
                  ERR_OK);
    *stamp = s->stamp;
    return true;
}

/* ---- places, for the cache of encoded output ---- */

/* Only a session that reads from the tails, and has passed all its pins, has a place.  What it gets
 * next then depends only on its filters, its cursor and its next live message. */
static bool
has_place(const struct js_session *s)
{
    EACH_STREAM(i, s->awake)
    {
        if ((s->reader && s->reader[i]) || s->seen[i] < s->js->log[i].feed.tail_floor)
            return false;
    }
    return s->js->sessions.used > 1 && s->hides_gaps == 0 && s->live.lost == 0 &&
           has_passed(s, pin_at(s, s->pins.n / pin_bytes(s) - 1));
}

static uint64_t
next_live_of(const struct js_session *s)
{
    return s->live.next != 0 ? s->live.next : s->js->live.count + 1;
}

static uint64_t
get_place_number(const void *server, uint64_t session)
{
    const struct js_session *s   = session_of(server, session);
    uint64_t                 sum = next_live_of(s);
    if ((s->awake == 0 && s->live.next == 0) || !has_place(s))
        return 0;
    for (uint32_t i = 0; i < s->js->streams; i++)
        sum += position_of(s, i);
    return sum;
}

static bool
is_at_place(const void *server, uint64_t session, const struct place *p)
{
    const struct js_session *s = session_of(server, session);
    if (p->stamp != s->stamp || p->live != next_live_of(s) ||
        !filters_are_same(p->filters, s->filters))
        return false;
    for (uint32_t i = 0; i < s->js->streams; i++)
        if (vector_seq(&p->seen.more, s->js->log[i].id) != position_of(s, i))
            return false;
    return true;
}

static bool
take_place(void *server, uint64_t session, struct place *p)
{
    struct js_session *s = session_of(server, session);
    if (!has_place(s))
        return false;
    blob_keep(s->filters);
    blob_drop(p->filters);
    p->filters = s->filters;
    p->live    = next_live_of(s);
    return js_session_cursor(server, session, &p->seen.more, &p->stamp);
}

static uint64_t
number_place(const struct place *p)
{
    uint64_t sum = p->live;
    for (uint32_t i = 0; i < p->seen.more.count; i++)
        sum += p->seen.more.at[i].seq;
    return sum;
}

static void
move_to_place(void *server, uint64_t session, const struct place *to, uint32_t deliveries)
{
    struct js_session *s = session_of(server, session);
    EACH_STREAM(i, s->awake)
    {
        s->seen[i] = vector_seq(&to->seen.more, s->js->log[i].id);
    }
    s->stamp = to->stamp;
    s->js->counts.shared += deliveries;
    js_live_skip_to(s->js, &s->live, to->live);
}

const struct place_calls js_places = {get_place_number, number_place, is_at_place, take_place,
                                      move_to_place};

/* ---- filters ---- */

static void
remove_filters(struct js_session *s, const struct str *filter, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        CHECK(subs_remove(&s->js->subs, filter[i], s) == ERR_OK);
        interests_remove(s->js, filter[i]);
    }
}

/* Registers the filters.  In a log that is new to the session, the session starts at the head.
 * Returns LIMIT, and changes nothing, if the broker has too many filters. */
static enum err
add_filters(struct js_session *s, const struct str *filter, uint32_t count)
{
    uint64_t wanted = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (subs_add(&s->js->subs, filter[i], s) != ERR_OK) {
            remove_filters(s, filter, i);
            return ERR_LIMIT;
        }
        interests_add(s->js, filter[i]);
        wanted |= js_logs_of(s->js, filter[i]);
    }
    EACH_STREAM(i, wanted & ~s->wanted)
    {
        wake_in_stream(s, i);
        s->wanted |= BIT(i);
        feed_add_session(&s->js->log[i]);
    }
    return ERR_OK;
}

enum err
js_change_filters(struct server *server, uint64_t session, const struct filter_change *change)
{
    struct js_session *s   = session_of(server, session);
    struct filters    *old = s->filters;
    struct str        *add = mem_new((change->add_count + 1) * sizeof *add);
    uint32_t           n   = 0;
    for (uint32_t i = 0; i < change->add_count; i++)
        if (!filters_have(old, change->add[i]))
            add[n++] = change->add[i];
    enum err e = old->count + n > CLIENT_FILTERS_MAX ? ERR_LIMIT : add_filters(s, add, n);
    mem_free(add);
    if (e != ERR_OK)
        return e;
    for (uint32_t i = 0; i < change->drop_count; i++)
        if (filters_have(old, change->drop[i]))
            remove_filters(s, &change->drop[i], 1);
    filters_change(&s->filters, change);
    s->signatures = signatures_of(s->filters->at, s->filters->count);
    if (n == 0)
        return ERR_OK;
    add_pin(s);
    EACH_STREAM(i, s->awake)
    {
        drop_reader(s, i); /* its pattern covers only the old filters */
        make_ready(s);
    }
    return ERR_OK;
}

/* ---- creating and freeing ---- */

/* Moves a new session back to the start that `args` asks for.  With FROM_LATEST and FROM_LSN it
 * stays at the heads, where add_filters() has put it. */
static void
set_start_positions(struct js_session *s, const struct subscribe_args *args)
{
    struct jetstream *js = s->js;
    s->stamp             = args->from == FROM_CURSOR ? args->cursor_stamp : 0;
    s->has_lsns          = args->from == FROM_LSN || args->takes_relayed;
    s->is_new_only       = args->from == FROM_LATEST;
    if (args->from == FROM_EARLIEST || args->from == FROM_SINCE)
        s->hides_gaps = s->wanted;
    for (uint32_t i = 0; i < js->streams; i++) {
        const struct log *l = &js->log[i];
        if (args->from == FROM_CURSOR)
            s->seen[i] = vector_seq(&args->cursor, l->id);
        else if (s->hides_gaps & BIT(i))
            s->seen[i] = l->first - 1;
        if (args->from != FROM_SINCE || !(s->wanted & BIT(i)) || l->head < l->first)
            continue;
        s->searching |= BIT(i);
        js_reader_search(reader_for(s, i),
                         args->since.ms > 0 ? (uint64_t)args->since.ms * 1000 : 0);
    }
}

enum err
js_open_session(struct jetstream *js, struct conn *c, uint64_t ref,
                const struct subscribe_args *args, uint64_t *session)
{
    for (uint32_t i = 0; i < js->streams; i++)
        if (js->log[i].state == LOG_UNKNOWN)
            return js_unavailable(js, js->log[i].why);
    struct js_session *s = pool_take(&js->sessions);
    if (!s)
        return ERR_LIMIT;
    s->js   = js;
    s->conn = c;
    s->ref  = ref;
    list_init(&s->ready);
    list_init(&s->waiting);
    s->filters = filters_new(args->filter, args->filter_count);
    if (add_filters(s, s->filters->at, s->filters->count) != ERR_OK) {
        blob_drop(s->filters);
        pool_give(&js->sessions, s);
        return ERR_LIMIT;
    }
    js_observe_stamp(js, args->stamp);
    s->signatures = signatures_of(s->filters->at, s->filters->count);
    buf_init(&s->pins, 0);
    add_pin(s);
    buf_fit(&s->pins);
    set_start_positions(s, args);
    *session = pool_handle(s);
    return ERR_OK;
}

enum err
js_subscribe(struct conn *c, struct sub *sub, const struct subscribe_args *args,
             const struct sub *parked)
{
    enum err e = js_open_session(c->server->jetstream, c, pool_handle(sub), args, &sub->session);
    if (e != ERR_OK)
        return e;
    struct js_session *s   = session_of(c->server, sub->session);
    struct js_session *old = parked ? session_of(c->server, parked->session) : NULL;
    sub->since             = pin_at(s, 0)->lsn - 1;
    if (old && filters_are_same(old->filters, s->filters)) {
        s->live   = old->live;
        old->live = (struct live_backlog){0};
    }
    return ERR_OK;
}

void
js_unsubscribe(struct server *server, uint64_t session)
{
    struct js_session *s = session_of(server, session);
    EACH_STREAM(i, s->wanted)
    {
        drop_reader(s, i);
        s->js->log[i].feed.wanted--;
        s->js->log[i].feed.wanted_at = js_now(s->js);
    }
    remove_filters(s, s->filters->at, s->filters->count);
    js_live_skip_to(s->js, &s->live, UINT64_MAX);
    list_remove(&s->ready);
    list_remove(&s->waiting);
    blob_drop(s->filters);
    buf_fini(&s->pins);
    mem_free(s->reader);
    mem_free(s->head_at_poll);
    pool_give(&s->js->sessions, s);
}

void
js_sessions_init(struct jetstream *js)
{
    pool_init(&js->sessions, sizeof(struct js_session) + js->streams * sizeof(uint64_t),
              SESSIONS_MAX);
    subs_init(&js->subs, SUBSCRIBED_FILTERS_MAX);
    subs_hits_init(&js->hits);
    list_init(&js->ready);
    list_init(&js->waiting);
    js->lsn = 2; /* Messages before the first pin get lsn 1, because 0 means "no lsn". */
}

void
js_sessions_fini(struct jetstream *js)
{
    blob_drop(js->lent);
    subs_hits_fini(&js->hits);
    subs_fini(&js->subs);
    pool_fini(&js->sessions);
}
