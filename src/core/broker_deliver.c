#include "core/broker_part.h"
#include "core/delivery/place.h"

#include "base/check.h"
#include "core/topics/deletions.h"
#include "core/types/vector.h"

/* ---- subscribing ---- */

const struct vector *
broker_latest(struct broker *b)
{
    CHECK(vector_copy(&b->latest, &b->journal.visible) == ERR_OK);
    gossip_known(&b->journal, &b->latest);
    return &b->latest;
}

static enum err
start(struct broker *b, struct session *s, const struct fact *f)
{
    struct vector from;
    enum err      e = ERR_OK;
    vector_init(&from);
    switch (f->subscribe.from) {
    case FROM_SINCE:
        session_start_since(&b->sessions, s, &b->journal, f->subscribe.since);
        break;
    case FROM_CURSOR:
        s->cursor_stamp = s->ignores_gaps ? 0 : f->subscribe.cursor_stamp;
        e               = session_start_at(&b->sessions, s, &b->journal, &f->subscribe.cursor,
                                           f->subscribe.cursor_stamp);
        break;
    case FROM_LATEST:
        s->began = b->now;
        e = session_start_at(&b->sessions, s, &b->journal, broker_latest(b), b->journal.stamp);
        break;
    case FROM_LSN:
        session_start_lsn(&b->sessions, s, &b->journal, f->subscribe.lsn);
        break;
    case FROM_EARLIEST:
        e = journal_floors(&b->journal, &from);
        if (e == ERR_OK)
            e = session_start_earliest(&b->sessions, s, &b->journal, &from);
        break;
    }
    vector_fini(&from);
    return e;
}

/* Only the store knows when a message arrived, so a start by time waits for it even if the session
 * is early.  A durable reader that starts at the visible end gets a cursor that names that end. */
static bool
must_await_commit(const struct broker *b, const struct session *s, enum subscribe_from from)
{
    if (b->journal.durable_lsn == b->journal.lsn || !b->disk_works)
        return false;
    if (from == FROM_SINCE)
        return true;
    return !s->is_early && (from == FROM_LATEST || log_has_deferred_match(b, s->filters));
}

enum err
broker_subscribe(struct broker *b, const struct fact *f)
{
    struct session *s;
    enum err        e = session_open(&b->sessions, f->subscribe.filter, f->subscribe.filter_count,
                                     f->subscribe.ref, &s);
    if (e != ERR_OK)
        return e;
    stamp_client(&b->clock, f->subscribe.stamp);
    stamp_tick(&b->clock);
    s->counts         = f->subscribe.counts;
    s->read_count_max = f->subscribe.read_count_max;
    s->takes_relayed  = f->subscribe.takes_relayed;
    s->ignores_gaps   = f->subscribe.ignores_gaps;
    if (f->subscribe.is_early)
        session_make_early(&b->sessions, s);
    e = start(b, s, f);
    if (e != ERR_OK) {
        session_close(&b->sessions, s);
        return e;
    }
    if (must_await_commit(b, s, f->subscribe.from))
        session_await_commit(&b->sessions, s, &b->journal);
    struct session *before = sessions_find(&b->sessions, f->subscribe.before);
    if (before)
        session_take_live(&b->sessions, before, s);
    b->answer.session = pool_handle(s);
    return ERR_OK;
}

enum err
broker_unsubscribe(struct broker *b, const struct fact *f)
{
    struct session *s = sessions_find(&b->sessions, f->unsubscribe.session);
    if (!s)
        return ERR_NOTFOUND;
    session_close(&b->sessions, s);
    return ERR_OK;
}

/* ---- delivery ---- */

bool
broker_ready(struct broker *b, uint64_t *session, uint64_t *ref)
{
    struct session *s = sessions_next_ready(&b->sessions);
    if (!s)
        return false;
    *session = pool_handle(s);
    *ref     = s->ref;
    return true;
}

/* A session from `latest` has seen the announced messages, but may have begun before any link. */
static bool
may_skip(const struct broker *b, const struct session *s)
{
    return s->began.ms != 0 && s->state != SESSION_HEAD && s->lsn <= b->past.last_lsn;
}

static bool
is_hidden(const struct broker *b, const struct session *s, const struct entry *e)
{
    return (b->deletions && deletions_cover(b->deletions, e)) ||
           (s->began.ms != 0 && e->lsn <= b->past.last_lsn &&
            broker_published_by(b, e) < (int64_t)s->began.ms);
}

enum err
broker_pull(struct broker *b, uint64_t session, struct entry *entry)
{
    struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    enum err e = session_pull(&b->sessions, s, &b->journal, entry);
    if (e == ERR_OK && entry->live == 0 && entry->gap_to == 0 && is_hidden(b, s, entry)) {
        entry->topic = entry->headers = entry->body = (struct str){0};
        entry->gap_to                               = entry->mark.seq;
        entry->gap_expired                          = 1;
        entry->ruling                               = RULING_NONE;
    }
    return e;
}

void
broker_stall(struct broker *b, uint64_t session)
{
    session_stall(&b->sessions, sessions_find(&b->sessions, session));
}

bool
broker_has_live(const struct broker *b, uint64_t session)
{
    const struct session *s =
        session != 0 ? sessions_find(&b->sessions, session) : sessions_first_ready(&b->sessions);
    return s && session_has_live(s);
}

bool
broker_cursor(struct broker *b, uint64_t session, struct vector *cursor, uint64_t *stamp)
{
    struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    return session_cursor(s, &b->journal, cursor, stamp);
}

uint64_t
broker_lsn(const struct broker *b, uint64_t session)
{
    const struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    return session_lsn(s, &b->journal);
}

enum err
broker_change_filters(struct broker *b, uint64_t session, const struct filter_change *change)
{
    struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    return session_change_filters(&b->sessions, s, change);
}

bool
broker_place(struct broker *b, uint64_t session, struct place *p)
{
    const struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    return !may_skip(b, s) && place_take(p, &b->sessions, s, &b->journal);
}

bool
broker_is_at(const struct broker *b, uint64_t session, const struct place *p)
{
    const struct session *s = sessions_find(&b->sessions, session);
    CHECK(s);
    return !may_skip(b, s) && place_is(p, &b->sessions, s);
}

uint64_t
broker_place_number(const struct broker *b, uint64_t session)
{
    return place_number_of(&b->sessions, sessions_find(&b->sessions, session));
}

void
broker_move(struct broker *b, uint64_t session, const struct place *to, uint32_t deliveries)
{
    place_move(&b->sessions, sessions_find(&b->sessions, session), to, deliveries);
}

uint32_t
broker_sessions(const struct broker *b)
{
    return b->sessions.pool.used;
}

/* ---- pages from disk ---- */

/* Returns true if subscribers should wait for the damaged message at `lsn`. */
static bool
is_worth_waiting(struct broker *b, const struct damage *d, uint64_t lsn)
{
    const struct intake in          = broker_intake(b);
    bool                is_borrowed = b->sessions.borrowed.lsn == lsn;
    uint32_t            linked      = roster_linked(&b->roster) | 1u << ROSTER_SELF;
    b->gossip.has_absent_member     = (roster_members(&b->roster) & ~linked) != 0;
    struct mono end = is_borrowed ? mono_after(b->now, REPAIR_WAIT_MS) : repair_hope(&in, d);
    if (mono_reached(b->now, end))
        return false;
    b->mended_at = mono_min(b->mended_at, end);
    return true;
}

/* Returns the lsn of the first message that the page reports as a gap although it may still be
 * repaired, or 0.  One entry may stand for several such messages. */
static uint64_t
first_hoped_for(struct broker *b, const struct page *p)
{
    for (uint32_t i = 0; p && p->damage_count > 0 && i < p->count; i++) {
        const struct entry *e = &p->entry[i];
        for (uint32_t k = 0; e->gap_to > 0 && e->lsn > 0 && k < p->damage_count; k++) {
            const struct damage *d = &p->damage[k];
            if (d->stream != e->mark.stream || d->last < e->mark.seq || e->gap_to < d->first)
                continue;
            uint64_t lsn = d->is_bare && d->lsn > e->lsn ? d->lsn : e->lsn;
            if (is_worth_waiting(b, d, lsn))
                return lsn;
        }
    }
    return 0;
}

void
deliver_page(struct broker *b, uint64_t reader, struct page *page)
{
    uint64_t until = first_hoped_for(b, page);
    if (reader == SWEEP_READER) {
        sweep_on_page(&b->sessions, page);
    } else if (until > 0) {
        sessions_cut(&b->sessions, reader, page, until);
    } else {
        sessions_page(&b->sessions, reader, page);
        if (!page)
            b->retry_at = mono_min(b->retry_at, mono_after(b->now, RETRY_READ_MS));
    }
}

void
deliver_repaired(struct broker *b)
{
    struct repairs *repairs = &b->gossip.repairs;
    if (!repairs->news && !mono_reached(b->now, b->mended_at))
        return;
    repairs->news = false;
    b->mended_at  = MONO_NEVER;
    if (repairs->borrowed.batch)
        sessions_lend(&b->sessions, &repairs->borrowed);
    sessions_mended(&b->sessions);
}

void
deliver_read(struct broker *b)
{
    if (list_is_empty(&b->sessions.wants_disk) && b->sessions.sweeps_due_at.ms == MONO_NEVER.ms)
        return; /* nearly always */
    struct effect   e = {.kind = EFFECT_READ};
    struct session *s;
    sweep_gather_readers(&b->sessions);
    while ((s = sessions_next_read(&b->sessions, &b->journal, &e.read.read))) {
        e.read.reader = pool_handle(s);
        out_add(&b->out, &e);
    }
    e.read.reader = SWEEP_READER;
    if (sweep_turn(&b->sessions, &b->journal, b->now, &e.read.read))
        out_add(&b->out, &e);
    b->sessions.sweeps_due_at = sweep_deadline(&b->sessions);
}
