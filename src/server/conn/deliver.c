#include "server/conn/deliver.h"

#include "codec/cursor.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/render.h"
#include "server/core_access.h"
#include "server/server_private.h"

typedef uint64_t entry_renderer(struct conn *c, const struct entry *e);

void
delivery_init(struct delivery *d, struct str cluster)
{
    runs_init(&d->runs);
    vector_init(&d->vector);
    buf_init(&d->scratch[0], 0);
    buf_init(&d->scratch[1], 0);
    d->tag = cursor_cluster_tag(cluster);
}

void
delivery_clear(struct delivery *d)
{
    runs_clear(&d->runs);
    vector_fini(&d->vector);
    buf_clear_free(&d->scratch[0]);
    buf_clear_free(&d->scratch[1]);
    parcel_drop(d->page.parcel);
    d->page.parcel = NULL;
}

size_t
delivery_cached_bytes(const struct delivery *d)
{
    return d->runs.held + (d->page.parcel ? parcel_size(d->page.parcel) : 0);
}

/* ---- one entry ---- */

/* The next flush may make room without blocking. No event would report that, so the connection is
 * checked again. */
void
server_await_room(struct conn *c, struct sub *sub)
{
    if (sub->stalled.next == &sub->stalled)
        list_push_back(&c->stalled, &sub->stalled);
    conn_recheck(c);
    loop_again(c->server->loop);
}

/* Fetches the subscription's next entry from the engine. Returns false if there is none yet. If the
 * connection has no room or the turn has no time left, the subscription is marked as stalled, and
 * is resumed later. */
static bool
pull_entry(struct conn *c, struct sub *sub, struct entry *entry)
{
    struct server *s = c->server;
    if (conn_is_closing(c))
        return false;
    bool is_late = budget_is_spent(&s->share, 1);
    if (!conn_has_room(c) || is_late) {
        server_await_room(c, sub);
        s->engine->stall(s, sub->session);
        sub->is_late = is_late;
        /* Slow the publishers of live messages down, so that they publish no more in a turn than
         * can be delivered by its end. */
        if ((is_late || !c->is_slow) && s->engine->has_live(s, sub->session))
            s->live_is_late = true;
        c->is_slow = false;
        return false;
    }
    enum err e      = s->engine->pull(s, sub->session, entry);
    sub->is_late    = false;
    sub->is_reading = e == ERR_BUSY;
    if (e == ERR_BUSY) {
        s->dirty = true; /* the next FACT_TURN starts the read */
        loop_touch(s->loop);
    } else if (e != ERR_OK && c->program.is_counted) {
        programs_note_waiting(c);
    }
    return e == ERR_OK;
}

/* A live message has no lsn. It counts as the newest, since it is never older than the
 * subscription. */
static uint64_t
lsn_or_live(const struct entry *e)
{
    return e->live != 0 ? UINT64_MAX : e->lsn;
}

/* Updates the metrics. Only messages stored after the subscription began count for the delivery
 * latency, because history is old without being late. */
static void
count_delivery(struct server *s, const struct sub *sub, uint64_t lsn, struct wall published,
               uint32_t messages)
{
    int64_t ms = s->wall.ms - published.ms;
    s->conns.out.from_log += lsn != UINT64_MAX;
    if (sub->conn->program.is_counted && messages > 0)
        programs_count_read(sub->conn, messages, published);
    if (lsn > sub->since)
        durations_add(&s->counters.delivery, ms > 0 ? (uint64_t)ms * 1000 : 0, messages);
}

static bool
pull_readable(struct conn *c, struct sub *sub, struct entry *entry, bool with_expired)
{
    struct server *s = c->server;
    while (pull_entry(c, sub, entry)) {
        if (entry->ruling == RULING_CLEARS) {
            entry->headers = with_expired ? STR(ERASED_RETAINED_HEADERS) : STR(RETAIN_HEADER);
            entry->body    = STR("");
            entry->gap_to  = 0;
        }
        bool is_gap = entry->gap_to != 0;
        if (is_gap ? !entry_trim_gap(entry) : sub->is_checked && !conn_may_read(c, entry->topic))
            continue;
        if (!with_expired && entry_is_expired(entry, s->wall)) {
            s->counters.expired++;
            continue;
        }
        s->counters.deliveries += !is_gap;
        s->counters.gaps += is_gap;
        if (!is_gap)
            count_delivery(s, sub, lsn_or_live(entry), entry->wall, 1);
        return true;
    }
    return false;
}

bool
server_pull(struct conn *c, struct sub *sub, struct entry *entry)
{
    return pull_readable(c, sub, entry, c->front->minds_expiry);
}

bool
server_pull_with_expired(struct conn *c, struct sub *sub, struct entry *entry)
{
    return pull_readable(c, sub, entry, true);
}

/* ---- output that shares memory ---- */

void
conn_write_parcel(struct conn *c, struct parcel *p)
{
    sock_write_parcel(c->sock, p);
}

bool
conn_may_write_slice(const struct conn *c, struct str bytes, const void *blob)
{
    return blob && !c->server->conns.out.is_recording && sock_takes_slice(c->sock, bytes, blob);
}

void
conn_write_slice(struct conn *c, struct str bytes, void *blob)
{
    sock_write_slice(c->sock, bytes, blob);
}

struct parcel *
conn_draft(struct conn *c, parcel_encoder *encode)
{
    return c->server->conns.out.is_recording ? NULL : sock_draft(c->sock, encode);
}

bool
conn_has_threads(const struct conn *c)
{
    return threads_are_in_use(c->server->loop);
}

static bool
is_same_entry(const struct entry *a, const struct entry *b)
{
    return a->mark.stream == b->mark.stream && a->mark.seq == b->mark.seq && a->live == b->live &&
           a->lost == b->lost && a->late == b->late && a->ruling == b->ruling;
}

struct parcel *
conn_page_start(struct conn *c, const struct entry *e)
{
    struct delivery *d = &c->server->conns.out;
    if (!d->page.parcel || !is_same_entry(&d->page.of, e)) {
        struct buf text;
        buf_init(&text, 0);
        render(&text, STR("{\"messages\":["));
        render_message(&text, e, STR(""));
        parcel_drop(d->page.parcel);
        d->page.parcel = parcel_of(buf_str(&text));
        buf_fini(&text);
        d->page.of = (struct entry){.mark   = e->mark,
                                    .live   = e->live,
                                    .lost   = e->lost,
                                    .late   = e->late,
                                    .ruling = e->ruling};
    }
    parcel_keep(d->page.parcel);
    return d->page.parcel;
}

/* ---- the cache of encoded output ---- */

static void *
owner_of(struct server *s)
{
    return s->conns.out.runs.calls ? (void *)s : server_broker(s);
}

/* Sends the cached output that begins at the subscription's position, and advances the subscription
 * to the end of that output. Returns that run, or NULL if the cache has no such output or the
 * connection has no room. */
static struct run *
deliver_run(struct conn *c, struct sub *sub, enum output_format face, uint64_t *note)
{
    struct server *s = c->server;
    if (!conn_has_room(c) || conn_is_closing(c))
        return NULL;
    struct run *run = runs_find(&s->conns.out.runs, owner_of(s), sub->session, face);
    if (!run || run->expires.ms <= s->wall.ms)
        return NULL;
    /* Shared output takes no extra memory, so it need not fit into the connection's room. A copy
     * must fit, and TLS always makes a copy. */
    bool fits = parcel_size(run->output.bytes) <= conn_room(c) || run->messages + run->gaps == 1;
    if (!fits && sock_has_tls(c->sock))
        return NULL;
    if (!c->front->may_share || c->front->may_share(c, &run->output))
        conn_write_parcel(c, run->output.bytes);
    else if (fits)
        conn_write(c, parcel_bytes(run->output.bytes));
    else
        return NULL;
    run_skip(&s->conns.out.runs, run, owner_of(s), sub->session);
    s->counters.deliveries += run->messages;
    s->counters.gaps += run->gaps;
    count_delivery(s, sub, run->lsn, run->wall, run->messages);
    if (run->note != 0)
        *note = run->note;
    return run;
}

static void
deliver_cached(struct conn *c, struct sub *sub, enum output_format face, uint64_t *note)
{
    struct run *previous = NULL;
    for (struct run *run; (run = deliver_run(c, sub, face, note));)
        previous = previous && run_join(&c->server->conns.out.runs, previous, run) ? NULL : run;
}

/* Runs end at the same block boundaries wherever they begin. Subscribers whose sockets were full at
 * different times thus soon reach the same position, and share output again. */
static uint64_t
block_of(const struct entry *e)
{
    return (e->live != 0 ? e->live : e->lsn) / RUN_BLOCK;
}

/* Adds the entry to the totals of the run. Returns true if the run ends with this entry. */
static bool
count_entry(struct run *run, const struct entry *e, struct wall now, uint64_t *block)
{
    bool is_last = run->messages + run->gaps > 0 && block_of(e) != *block;
    *block       = block_of(e);
    run->lsn     = lsn_or_live(e);
    run->wall    = e->wall;
    if (e->headers.n > 0 && entry_expires(e).ms < run->expires.ms)
        run->expires = entry_expires(e);
    /* The message becomes outranked if a winner arrives that the cursor covers. */
    if (e->lamport <= run->from.stamp && output_format_is_text(run->face) &&
        headers_have_retain(e->headers))
        run->expires.ms = now.ms + 1;
    run->gaps += e->gap_to != 0;
    run->messages += e->gap_to == 0;
    return is_last;
}

static bool
is_ordinary(enum output_format face, const struct entry *e)
{
    return output_format_is_text(face) && e->gap_to == 0 && !entry_is_large(e);
}

/* Adds the entry to `draft`, or encodes it into conn_out() if `draft` is NULL. Returns the entry's
 * value for `run.note`, or 0 if it has none. */
static uint64_t
write_ordinary(struct conn *c, struct sub *sub, enum output_format face, const struct entry *e,
               struct parcel *draft)
{
    struct delivery      *d = &c->server->conns.out;
    struct output_message f = {.format = face, .entry = e, .tag = d->tag};
    if (e->live == 0) {
        CHECK(server_cursor(c, sub, &d->vector, &f.stamp)); /* valid after a pull */
        f.vector = d->vector;
    }
    if (draft)
        output_format_add_to_draft(draft, &f);
    else
        output_format_encode(conn_out(c), &f, d->scratch);
    return e->live == 0 && face != OUTPUT_JSON ? cursor_note(&f.vector, f.stamp) : 0;
}

static uint64_t
write_entry(struct conn *c, struct sub *sub, enum output_format face, const struct entry *e,
            entry_renderer *render_entry)
{
    return is_ordinary(face, e) ? write_ordinary(c, sub, face, e, NULL) : render_entry(c, e);
}

/* Pulls the next entries and encodes them on this thread. If `bytes` is not NULL and other
 * subscribers can use the output, *bytes receives a copy for the cache. Returns false if the
 * subscription has no more entries or the connection has no room. */
static bool
encode_output(struct conn *c, struct sub *sub, struct run *run, entry_renderer *render_entry,
              struct parcel **bytes)
{
    size_t   before = conn_out(c)->n;
    bool     more = true, is_shared = bytes != NULL, is_whole = false;
    uint64_t block                    = 0;
    uint32_t longs                    = c->longs; /* a large body is not in conn_out() */
    c->server->conns.out.is_recording = is_shared;
    while (!is_whole && c->longs == longs && (!bytes || conn_out(c)->n - before < RUN_BYTES)) {
        struct entry e;
        more = server_pull(c, sub, &e);
        if (!more)
            break;
        uint64_t note = write_entry(c, sub, run->face, &e, render_entry);
        run->note     = note != 0 ? note : run->note;
        is_shared     = is_shared && note != ENCODED_OUTPUT_PRIVATE;
        is_whole      = count_entry(run, &e, c->server->wall, &block);
    }
    c->server->conns.out.is_recording = false;
    struct buf *out                   = conn_out(c);
    if (is_shared && c->longs == longs && out->n > before)
        *bytes = parcel_of(str_cut(buf_str(out), before, out->n));
    return more;
}

/* Works like encode_output(), but collects the entries in a draft, which a connection thread
 * encodes later. An entry that cannot go into a draft ends the run, and that run is not cached. */
static bool
draft_output(struct conn *c, struct sub *sub, struct run *run, entry_renderer *render_entry,
             struct parcel **bytes)
{
    size_t         room  = conn_room(c) < RUN_BYTES ? conn_room(c) : RUN_BYTES;
    struct parcel *draft = NULL;
    bool           more, is_special = false;
    uint64_t       block = 0, note;
    struct entry   e;
    while ((more = server_pull(c, sub, &e))) {
        is_special = !is_ordinary(run->face, &e) || !e.blob;
        if (is_special)
            break;
        draft     = draft ? draft : parcel_draft(output_format_encode_draft);
        note      = write_ordinary(c, sub, run->face, &e, draft);
        run->note = note != 0 ? note : run->note;
        if (count_entry(run, &e, c->server->wall, &block) || parcel_size(draft) >= room)
            break;
    }
    if (draft)
        conn_write_parcel(c, draft);
    if (is_special && (note = write_entry(c, sub, run->face, &e, render_entry)) != 0)
        run->note = note;
    if (bytes && !is_special)
        *bytes = draft;
    else
        parcel_drop(draft);
    return more;
}

uint64_t
server_deliver(struct conn *c, struct sub *sub, enum output_format face,
               entry_renderer *render_entry)
{
    struct server *s    = c->server;
    uint64_t       note = 0;
    bool           is_uncached =
        (server_broker(s) && broker_sessions(server_broker(s)) == 1) || sub->is_checked;
    bool drafts = output_format_is_text(face) && threads_are_in_use(s->loop);
    for (bool more = true; more;) {
        if (!is_uncached)
            deliver_cached(c, sub, face, &note);
        struct run *shared =
            is_uncached ? NULL : run_begin(&s->conns.out.runs, owner_of(s), sub->session, face);
        struct run     own     = {.face = face};
        struct run    *run     = shared ? shared : &own;
        struct parcel *bytes   = NULL;
        uint64_t       expired = s->counters.expired;
        more                   = (drafts ? draft_output : encode_output)(c, sub, run, render_entry,
                                                       shared ? &bytes : NULL);
        note                   = run->note != 0 ? run->note : note;
        if (bytes && s->counters.expired == expired) /* skipped messages are not in its counts */
            run_end(&s->conns.out.runs, run, owner_of(s), sub->session, bytes);
        parcel_drop(bytes);
    }
    return note;
}
