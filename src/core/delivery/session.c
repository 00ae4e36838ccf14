#include "core/delivery/session.h"

#include "base/blob.h"
#include "base/check.h"
#include "core/topics/filter.h"
#include "core/types/page.h"
#include "core/types/types_marks.h"
#include "core/types/types_record.h"
#include "core/types/types_erased.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"

#include <string.h>

enum {
    READ_BYTES       = 64 << 10,
    READ_BYTES_SHORT = 4 << 10, /* while clients that do not read hold PAGES_BYTES */
    PAGES_BYTES      = 8 << 20,
    READ_COUNT_MAX   = 4096,
    RIVAL_LSNS_MAX   = 1024, /* a read from disk is cheaper than a longer search */
    LEAVING_FILTERS  = 1000, /* of closed sessions, that go in a turn */
};

#define TO(s) (1u << SESSION_##s)

static const uint8_t allowed[SESSION_STATE_COUNT] = {
    [SESSION_HEAD]    = TO(HEAD) | TO(BEHIND) | TO(LEAVING),
    [SESSION_BEHIND]  = TO(HEAD) | TO(BEHIND) | TO(READING) | TO(LEAVING),
    [SESSION_READING] = TO(BEHIND) | TO(LEAVING),
    [SESSION_LEAVING] = 0,
};

void
session_enter(struct session *s, enum session_state next)
{
    CHECK(allowed[s->state] & (1u << next));
    s->state = next;
}

void
sessions_init(struct sessions *all)
{
    *all = (struct sessions){0};
    pool_init(&all->pool, sizeof(struct session), SESSIONS_MAX);
    subs_init(&all->subs, SUBSCRIBED_FILTERS_MAX);
    subs_hits_init(&all->hits);
    list_init(&all->ready);
    list_init(&all->wants_disk);
    list_init(&all->failed);
    list_init(&all->stalled);
    list_init(&all->leaving);
    list_init(&all->awaiting);
    list_init(&all->reading);
    sweep_init(&all->sweep);
    sweep_init(&all->tail_sweep);
    all->sweeps_due_at = MONO_NEVER;
    shelf_init(&all->shelf);
}

static void
drop_below(struct sessions *all)
{
    blob_drop(all->below);
    all->below     = NULL;
    all->below_lsn = 0;
}

void
sessions_fini(struct sessions *all)
{
    struct session *s;
    for (uint32_t at = 0; (s = pool_next(&all->pool, &at));)
        if (s->state != SESSION_LEAVING)
            session_close(all, s);
    while (!list_is_empty(&all->leaving))
        sessions_tidy(all);
    sweep_fini(&all->sweep);
    sweep_fini(&all->tail_sweep);
    shelf_fini(&all->shelf);
    subs_hits_fini(&all->hits);
    vector_fini(&all->sought);
    subs_fini(&all->subs);
    drop_below(all);
    blob_drop(all->borrowed.batch);
    pool_fini(&all->pool);
}

/* Runs on the reader's thread too: touches nothing but the blob.  Records are for no client, and
 * there may be a million of them in a row. */
bool
session_wants(const void *filters, struct str topic)
{
    return !topic_is_internal(topic) && filters_match(filters, topic);
}

static void
drop_page(struct sessions *all, struct session *s)
{
    if (s->page)
        all->page_bytes -= blob_bytes(s->page);
    page_drop(s->page);
    s->page = NULL;
    list_remove(&s->stalled);
}

/* Of those who take nothing now who did so for longest can best do without a page; `seen` and
 * `lsn` say where to read it again. */
static void
trim_pages(struct sessions *all)
{
    while (all->page_bytes > PAGES_BYTES && !list_is_empty(&all->stalled))
        drop_page(all, LIST_OF(all->stalled.next, struct session, stalled));
}

enum err
session_open(struct sessions *all, const struct str *filter, uint32_t filter_count, uint64_t ref,
             struct session **out)
{
    CHECK(filter_count > 0 && filter_count <= CLIENT_FILTERS_MAX);
    struct session *s = pool_take(&all->pool);
    if (!s)
        return ERR_LIMIT;
    list_init(&s->ready);
    list_init(&s->wants_disk);
    list_init(&s->stalled);
    seen_init(&s->seen);
    vector_init(&s->gone);
    s->ref        = ref;
    s->filters    = filters_new(NULL, 0);
    s->retired_at = SESSION_NAMED_ALL;
    enum err e =
        session_change_filters(all, s, &(struct filter_change){filter, NULL, filter_count, 0});
    if (e != ERR_OK) {
        session_close(all, s);
        return e;
    }
    *out = s;
    return ERR_OK;
}

/* ---- filters ---- */

/* The first `count` of a list that are, or are not, in `old`. */
static void
unlist(struct sessions *all, struct session *s, const struct filters *old, bool are_in,
       const struct str *filter, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (filters_have(old, filter[i]) != are_in)
            continue;
        enum err e = subs_remove(&all->subs, filter[i], s);
        CHECK(e == ERR_OK);
    }
}

enum err
session_change_filters(struct sessions *all, struct session *s, const struct filter_change *change)
{
    struct filters *old = s->filters;
    for (uint32_t i = 0; i < change->add_count; i++) {
        if (filters_have(old, change->add[i]) || subs_add(&all->subs, change->add[i], s) == ERR_OK)
            continue;
        unlist(all, s, old, false, change->add, i);
        return ERR_LIMIT;
    }
    unlist(all, s, old, true, change->drop, change->drop_count);
    filters_change(&s->filters, change);
    session_unshare_live(all, s);
    return ERR_OK;
}

/* ---- retired streams ---- */

static uint64_t
highest(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* Returns true if the session lacks the stream because it has dropped it at this retired head. */
static bool
has_dropped(const struct session *s, const struct retired *r)
{
    return r && r->stamp <= s->stamp && seen_seq(&s->seen, r->id) == 0 &&
           vector_seq(&s->gone, r->id) == 0;
}

static void
resume_at(struct session *s, const struct retired *r)
{
    enum err e = seen_raise(&s->seen, (struct mark){r->id, r->head});
    (void)e; /* LIMIT: the client reads the stream like any other */
}

/* The cursor may lack a stream because the client's last broker has retired it, although this one
 * has not yet.  If a peer has said so, the stream counts as read.  If only its age suggests so, or
 * if it may have been dropped at an earlier retired head, the client may as well never have met
 * its messages: a gap neither repeats them nor hides them.  A reader that ignores gaps gets the
 * messages that are only old, since the age may come from a wrong clock. */
static void
pass_if_retired_elsewhere(struct session *s, const struct journal *j, const struct stream *st)
{
    struct mark head    = {st->id, st->visible};
    bool        is_over = st->over_at > 0 && st->over_stamp <= s->stamp;
    enum err    e       = ERR_OK;
    if (st->visible == 0 || st->visible_stamp > s->stamp)
        return;
    if (is_over && st->revival == 0)
        e = seen_raise(&s->seen, head);
    else if (is_over || (!s->ignores_gaps && journal_may_be_retired(j, st)))
        e = vector_raise(&s->gone, head);
    (void)e; /* LIMIT: the client reads the stream like any other */
}

static void
place_in_missing_streams(struct session *s, const struct journal *j)
{
    const struct stream *st;
    for (uint32_t at = 0; (st = pool_next(&j->streams, &at));) {
        const struct retired *r = journal_retired_head(j, st);
        if (seen_seq(&s->seen, st->id) > 0)
            continue;
        if (has_dropped(s, r))
            resume_at(s, r);
        pass_if_retired_elsewhere(s, j, st);
    }
}

/* Streams that are not in `seen` were read to their end, and then dropped, or never: that is
 * for the stamp to say.  A revived stream counts if its messages up to the retired head are gone,
 * because no page names them before the disk has revived it, too.  *at is behind the one that is
 * returned. */
static const struct retired *
next_retired(const struct session *s, const struct journal *j, uint32_t *at)
{
    const struct retired *r;
    while ((r = pool_next(&j->retired, at))) {
        uint64_t seq = seen_seq(&s->seen, r->id);
        if (seq >= r->head || (seq == 0 && r->stamp <= s->stamp))
            continue;
        const struct stream *revived = journal_find(j, r->id);
        if (!revived || revived->floor >= r->head)
            return r;
    }
    return NULL;
}

/* A new reader gets no gap for a retired stream, so its stamp covers these streams.  But that stamp
 * must not claim a stream whose messages are all here, although other brokers have retired it.  The
 * stamp stays below such a stream, and the later retired streams get marks instead. */
static void
pass_all_retired(struct session *s, const struct journal *j)
{
    const struct retired *r;
    const struct stream  *st;
    s->stamp = 0;
    for (uint32_t at = 0; (r = pool_next(&j->retired, &at));)
        s->stamp = highest(s->stamp, r->stamp);
    for (uint32_t at = 0; s->stamp > 0 && (st = pool_next(&j->streams, &at));) {
        r = journal_retired_head(j, st);
        if (st->floor > 0 || st->visible == 0 ||
            !(r || st->over_at > 0 || journal_may_be_retired(j, st)))
            continue;
        uint64_t claims = r && r->stamp < st->visible_stamp ? r->stamp : st->visible_stamp;
        if (claims > 0 && claims <= s->stamp)
            s->stamp = claims - 1;
    }
    for (uint32_t at = 0; (r = next_retired(s, j, &at));)
        resume_at(s, r);
}

/* ---- starting ---- */

/* In HEAD only what goes beyond the log is kept. */
static void
forget_durable(struct session *s, const struct journal *j)
{
    const struct vector *d    = session_end_vector(s, j);
    struct vector       *seen = &s->seen.more;
    uint32_t             n = 0, k = 0;
    for (uint32_t i = 0; i < seen->count; i++) {
        struct mark m = seen->at[i];
        while (k < d->count && d->at[k].stream < m.stream)
            k++;
        if (k == d->count || d->at[k].stream > m.stream || d->at[k].seq < m.seq)
            seen->at[n++] = m;
    }
    seen->count = n;
    if (n == 0)
        vector_fini(seen);
}

static void
enter_head(struct session *s, const struct journal *j)
{
    s->stamp = highest(s->stamp, session_end_stamp(s, j));
    seen_unshare(&s->seen);
    journal_drop_retired(j, &s->seen.more, s->stamp);
    forget_durable(s, j);
    vector_fini(&s->gone);
    session_enter(s, SESSION_HEAD);
}

/* Returns the lsn of the first message that `seen` lacks, or 0 if only the store knows it. */
static uint64_t
find_first_missing(const struct sessions *all, const struct journal *j, const struct vector *seen)
{
    bool was_sought = all->sought_lsn > 0 && vector_covers(seen, &all->sought) &&
                      vector_covers(&all->sought, seen);
    return was_sought ? all->sought_lsn : journal_first_missing(j, seen);
}

static void
start_behind_seen(struct sessions *all, struct session *s, const struct journal *j)
{
    journal_drop_retired(j, &s->seen.more, s->stamp);
    place_in_missing_streams(s, j);
    bool lacks_retired = next_retired(s, j, &(uint32_t){0});
    if (vector_covers(&s->seen.more, session_end_vector(s, j)) && !lacks_retired) {
        enter_head(s, j);
        return;
    }
    session_enter(s, SESSION_BEHIND);
    s->lsn        = find_first_missing(all, j, &s->seen.more);
    s->retired_at = lacks_retired ? 0 : SESSION_NAMED_ALL;
    session_make_ready(all, s);
}

enum err
session_start_at(struct sessions *all, struct session *s, const struct journal *j,
                 const struct vector *seen, uint64_t stamp)
{
    enum err e = vector_copy(&s->seen.more, seen);
    if (e != ERR_OK)
        return e;
    s->stamp = stamp;
    start_behind_seen(all, s, j);
    return ERR_OK;
}

enum err
session_start_earliest(struct sessions *all, struct session *s, const struct journal *j,
                       const struct vector *floors)
{
    enum err e = vector_copy(&s->seen.more, floors);
    if (e != ERR_OK)
        return e;
    pass_all_retired(s, j);
    start_behind_seen(all, s, j);
    return ERR_OK;
}

void
session_start_since(struct sessions *all, struct session *s, const struct journal *j,
                    struct wall since)
{
    session_enter(s, SESSION_BEHIND);
    pass_all_retired(s, j);
    s->by_time = true;
    s->since   = since;
    s->lsn     = 0;
    session_make_ready(all, s);
}

void
session_start_lsn(struct sessions *all, struct session *s, const struct journal *j, uint64_t lsn)
{
    CHECK(lsn > 0);
    pass_all_retired(s, j);
    s->lsn = lsn;
    session_enter(s, SESSION_BEHIND);
    session_make_ready(all, s);
}

uint64_t
session_lsn(const struct session *s, const struct journal *j)
{
    const struct page *p = s->page;
    if (s->state == SESSION_HEAD)
        return session_end_lsn(s, j) + 1;
    if (!p)
        return s->lsn;
    return s->page_at < p->count ? p->entry[s->page_at].lsn : p->lsn_next;
}

static void
leave(struct sessions *all, struct session *s)
{
    uint32_t n = s->listed < LEAVING_FILTERS ? s->listed : LEAVING_FILTERS;
    s->listed -= n;
    unlist(all, s, s->filters, true, s->filters->at + s->listed, n);
    if (s->listed > 0)
        return;
    list_remove(&s->ready);
    blob_drop(s->filters);
    all->early_count -= s->is_early;
    pool_give(&all->pool, s);
}

void
sessions_tidy(struct sessions *all)
{
    if (!list_is_empty(&all->leaving))
        leave(all, LIST_OF(all->leaving.next, struct session, ready));
}

void
session_close(struct sessions *all, struct session *s)
{
    list_remove(&s->ready);
    list_remove(&s->wants_disk);
    drop_page(all, s);
    sweep_leave(s);
    session_drop_live(all, s);
    seen_fini(&s->seen);
    vector_fini(&s->gone);
    session_enter(s, SESSION_LEAVING);
    list_push_back(&all->leaving, &s->ready);
    s->until   = 0;
    s->by_time = true; /* no gap is named to it */
    s->listed  = s->filters->count;
    leave(all, s);
}

/* ---- waking ---- */

static void
note(struct session *s, struct mark m, uint64_t lamport)
{
    enum err e = seen_raise(&s->seen, m);
    (void)e; /* LIMIT: as in seen_flatten() */
    s->stamp = highest(s->stamp, lamport);
}

struct mark_list *
sessions_below(struct sessions *all, const struct journal *j, uint64_t lsn)
{
    if (all->below_lsn == lsn)
        return all->below;
    struct vector v;
    vector_init(&v);
    journal_vector_before(j, lsn, &v);
    drop_below(all);
    all->below     = marks_list(v.at, v.count);
    all->below_lsn = lsn;
    vector_fini(&v);
    return all->below;
}

/* The i-th message of the batch at `lsn` concerns it. */
static void
wake(struct sessions *all, struct session *s, const struct journal *j, const struct batch *b,
     uint64_t lsn, uint32_t i)
{
    if (s->state != SESSION_HEAD)
        return; /* it will come by */
    seen_share(&s->seen, sessions_below(all, j, lsn));
    if (i > 0)
        note(s, (struct mark){b->stream, b->first + i - 1}, 0);
    s->lsn = lsn + i;
    session_enter(s, SESSION_BEHIND);
    session_make_ready(all, s);
}

/* A gap concerns everybody: nobody can say what was in it. */
static void
wake_all(struct sessions *all, const struct journal *j, const struct batch *b, uint64_t lsn,
         uint32_t i)
{
    struct session *s;
    for (uint32_t at = 0; (s = pool_next(&all->pool, &at));)
        wake(all, s, j, b, lsn, i);
}

void
sessions_wake(struct sessions *all, const struct journal *j, const struct batch *b, uint64_t lsn)
{
    if (subs_count(&all->subs) == 0)
        return;
    if (batch_is_gap(b))
        wake_all(all, j, b, lsn, 0);
    for (uint32_t i = 0; i < b->count; i++) {
        if (b->msg[i].flags & MSG_DIGEST_ONLY) {
            wake_all(all, j, b, lsn, i);
            continue;
        }
        if (i > 0 && str_eq(b->msg[i].topic, b->msg[i - 1].topic))
            continue; /* the one before has woken them */
        subs_match(&all->subs, b->msg[i].topic, &all->hits);
        for (uint32_t k = 0; k < all->hits.count; k++)
            wake(all, all->hits.at[k], j, b, lsn, i);
    }
}

/* Wakes the early sessions that a deferred batch concerns, or the others.  Such a batch has neither
 * gaps nor digests. */
static void
wake_for_deferred(struct sessions *all, const struct journal *j, const struct batch *b,
                  uint64_t lsn, bool is_early)
{
    for (uint32_t i = 0; i < b->count; i++) {
        if (i > 0 && str_eq(b->msg[i].topic, b->msg[i - 1].topic))
            continue;
        subs_match(&all->subs, b->msg[i].topic, &all->hits);
        for (uint32_t k = 0; k < all->hits.count; k++) {
            struct session *s = all->hits.at[k];
            if (s->is_early == is_early) {
                wake(all, s, j, b, lsn, i);
                if (s->deferred_lsn <= j->durable_lsn)
                    s->deferred_lsn = 0;
            } else if (is_early) {
                all->wants_commit = true;
                s->deferred_lsn   = j->lsn;
            }
        }
    }
}

void
sessions_wake_early(struct sessions *all, const struct journal *j, const struct batch *b,
                    uint64_t lsn)
{
    if (all->pool.used > 0)
        wake_for_deferred(all, j, b, lsn, true);
}

void
sessions_wake_durable(struct sessions *all, const struct journal *j, const struct batch *b,
                      uint64_t lsn)
{
    if (all->pool.used > all->early_count)
        wake_for_deferred(all, j, b, lsn, false);
}

void
session_make_early(struct sessions *all, struct session *s)
{
    s->is_early = true;
    all->early_count++;
}

void
session_await_commit(struct sessions *all, struct session *s, const struct journal *j)
{
    s->awaited_lsn = j->lsn;
    list_push_back(&all->awaiting, &s->wants_disk);
    all->wants_commit = true;
}

void
sessions_on_commit(struct sessions *all, uint64_t lsn)
{
    LIST_EACH(node, &all->awaiting)
    {
        struct session *s = LIST_OF(node, struct session, wants_disk);
        if (s->awaited_lsn > lsn)
            return;
        s->awaited_lsn = 0;
        list_remove(node);
        session_make_ready(all, s);
    }
}

static void
add_missed_gap(struct sessions *all, struct session *s, const struct journal *j, struct mark had)
{
    struct mark head = {had.stream, journal_retired(j, had.stream)->head};
    uint64_t    seq  = seen_seq(&s->seen, had.stream);
    if (seq >= head.seq)
        return;
    if (s->state == SESSION_HEAD)
        s->stamp = highest(s->stamp, session_end_stamp(s, j));
    bool has_read = s->state == SESSION_HEAD || (seq == 0 && s->retired_at == SESSION_NAMED_ALL &&
                                                 vector_seq(&s->gone, had.stream) == 0);
    wake(all, s, j, NULL, session_end_lsn(s, j) + 1, 0);
    if (has_read && had.seq > 0)
        note(s, had, 0);
    enum err e = vector_raise(&s->gone, head);
    (void)e; /* LIMIT: the client gets thousands of other gaps */
}

void
sessions_on_missed(struct sessions *all, const struct journal *j, const struct mark *had,
                   uint32_t count)
{
    struct session *s;
    for (uint32_t at = 0; count > 0 && (s = pool_next(&all->pool, &at));)
        for (uint32_t i = 0; i < count && !s->by_time && !s->ignores_gaps; i++)
            add_missed_gap(all, s, j, had[i]);
}

void
sessions_retired(struct sessions *all, const struct journal *j, uint64_t stream)
{
    struct session       *s;
    const struct retired *r = journal_retired(j, stream);
    if (!r)
        return; /* it goes on after all */
    drop_below(all);
    for (uint32_t at = 0; (s = pool_next(&all->pool, &at));) {
        struct mark head = {r->id, r->head};
        if (s->state == SESSION_HEAD && !s->ignores_gaps && r->stored && r->stored->head < r->head)
            add_missed_gap(all, s, j, (struct mark){r->id, r->stored->head});
        if (s->state == SESSION_HEAD) /* it may have seen more of it elsewhere */
            journal_drop_retired(j, &s->seen.more, highest(s->stamp, session_end_stamp(s, j)));
        if (s->state == SESSION_HEAD || s->by_time || seen_seq(&s->seen, head.stream) >= head.seq)
            continue;
        /* LIMIT: thousands of streams were retired while this client read nothing. */
        enum err e = vector_raise(&s->gone, head);
        (void)e;
    }
}

void
sessions_told_retired(struct sessions *all, const struct journal *j)
{
    struct session *s;
    drop_below(all);
    for (uint32_t at = 0; (s = pool_next(&all->pool, &at));)
        if (s->state == SESSION_HEAD) /* what it has seen of them elsewhere */
            journal_drop_retired(j, &s->seen.more, highest(s->stamp, session_end_stamp(s, j)));
}

/* A session in HEAD has seen all that the log has of a stream. */
void
sessions_on_revivals(struct sessions *all, const struct journal *j)
{
    const struct stream *st;
    struct session      *s;
    drop_below(all);
    for (uint32_t i = 0; (st = pool_next(&j->streams, &i));) {
        const struct retired *r = journal_retired_head(j, st);
        if (st->revival <= all->revivals || (st->visible > 0 && !st->is_retired_on_disk))
            continue; /* the sessions have not dropped a stream that has stayed in the vectors */
        for (uint32_t at = 0; (s = pool_next(&all->pool, &at));) {
            if (s->state == SESSION_LEAVING || (s->state == SESSION_HEAD && st->visible > 0))
                continue;
            if (s->state == SESSION_HEAD)
                s->stamp = highest(s->stamp, session_end_stamp(s, j));
            if (has_dropped(s, r))
                resume_at(s, r);
        }
    }
    all->revivals = j->revivals;
}

/* ---- pulling ---- */

/* Cut a gap down to what was not seen; false: all of it was. */
static bool
take_gap(struct session *s, struct entry *gap, uint64_t lamport)
{
    uint64_t seen = seen_seq(&s->seen, gap->mark.stream);
    note(s, (struct mark){gap->mark.stream, gap->gap_to}, lamport);
    if (gap->mark.seq <= seen)
        gap->mark.seq = seen + 1;
    return gap->gap_to > seen;
}

/* The next gap that no page will show.  First those that the cursor lacked when it came; its
 * stamp stays as it is meanwhile, since it says of the rest that they were not seen. */
static bool
pull_retired(struct session *s, const struct journal *j, struct entry *entry)
{
    while (s->retired_at != SESSION_NAMED_ALL) {
        const struct retired *r = next_retired(s, j, &s->retired_at);
        if (!r) {
            s->retired_at = SESSION_NAMED_ALL;
            break;
        }
        *entry = (struct entry){
            .mark = {r->id, 1}, .gap_to = r->head, .gap_expired = r->expired, .lamport = r->stamp};
        if (r->stored && r->stored->stamp <= s->stamp && seen_seq(&s->seen, r->id) == 0)
            entry->mark.seq = r->stored->head + 1; /* a peer has retired the stream further on */
        if (take_gap(s, entry, 0))
            return true;
    }
    while (s->gone.count > 0) {
        struct mark           m     = s->gone.at[--s->gone.count];
        const struct retired *r     = journal_retired(j, m.stream);
        const struct stream  *st    = journal_find(j, m.stream);
        uint64_t              stamp = r ? r->stamp : s->stamp;
        *entry        = (struct entry){.mark = {m.stream, 1}, .gap_to = m.seq, .lamport = stamp};
        entry->origin = st ? st->origin : (struct str){0};
        entry->gap_expired = r && r->head == m.seq ? r->expired : 0;
        /* A cursor with this stamp could hide the other gaps. */
        if (take_gap(s, entry, s->gone.count == 0 ? stamp : 0))
            return true;
    }
    return false;
}

/* Returns true if the session would not have got this erased message anyway. */
static bool
is_no_loss(const struct session *s, const struct msg *m)
{
    return m->flags & MSG_FINAL || (m->flags & MSG_NAMED && !session_wants(s->filters, m->topic));
}

/* Counts the erased messages from index `i` on for which is_no_loss() gives `is_silent`. */
static uint64_t
count_erased(const struct session *s, const struct batch *b, uint64_t i, bool is_silent)
{
    uint64_t n = 0;
    while (i + n < b->count && b->msg[i + n].flags & MSG_REPLACED &&
           is_no_loss(s, &b->msg[i + n]) == is_silent)
        n++;
    return n;
}

/* Returns true if the message at `lsn` is a digest whose text a peer may have.  The session reads
 * it from disk, so that the broker decides in one place whether to wait for the text. */
static bool
lacks_text(const struct tail_item *t, uint64_t lsn)
{
    return !batch_is_gap(t->batch) && t->batch->msg[lsn - t->lsn].flags == MSG_DIGEST_ONLY;
}

/* The client may have got the winner of its next message at another broker.  Only the store can
 * tell, but the rest of the tail nearly always rules it out, and the result is then 0.  Otherwise
 * it is the lsn up to which the store needs the log. */
static uint64_t
find_seen_rival(const struct session *s, const struct journal *j, const struct tail_item *t)
{
    uint64_t          i = s->lsn - t->lsn, stamp = t->batch->lamport_first + i;
    const struct msg *m = batch_is_gap(t->batch) ? NULL : &t->batch->msg[i];
    if (!m || stamp > s->cursor_stamp || !headers_have_retain(m->headers) ||
        seen_seq(&s->seen, t->batch->stream) >= t->batch->first + i ||
        !session_wants(s->filters, m->topic))
        return 0;
    while ((t = tail_at(&j->tail, t->lsn + batch_lsns(t->batch)))) {
        const struct batch *b    = t->batch;
        uint64_t            seen = seen_seq(&s->seen, b->stream);
        if (t->lsn > s->lsn + RIVAL_LSNS_MAX || (batch_is_gap(b) && b->first <= seen))
            return t->lsn;
        for (uint32_t k = 0; k < b->count && b->first + k <= seen; k++)
            if (b->lamport_first + k >= stamp && str_eq(b->msg[k].topic, m->topic))
                return t->lsn;
    }
    return 0;
}

/* Returns true if the session has to read its next message from disk, although `t` has it. */
static inline bool
needs_store(const struct sessions *all, const struct session *s, const struct journal *j,
            const struct tail_item *t)
{
    return lacks_text(t, s->lsn) ||
           (t->batch->lamport_first <= s->cursor_stamp && t != &all->borrowed &&
            !all->is_disk_failing && find_seen_rival(s, j, t) > 0);
}

/* A gap in memory, or messages that were erased. */
static bool
pull_tail_gap(struct session *s, const struct journal *j, const struct tail_item *t,
              struct entry *entry)
{
    const struct batch *b         = t->batch;
    uint64_t            i         = s->lsn - t->lsn;
    bool                is_silent = !batch_is_gap(b) && is_no_loss(s, &b->msg[i]);
    uint64_t            n =
        batch_is_gap(b) || (is_silent && t->rulings) ? 1 : count_erased(s, b, i, is_silent);
    uint64_t last = batch_is_gap(b) ? b->gap_last : b->first + i + n - 1;

    *entry = (struct entry){.lsn         = s->lsn,
                            .mark        = {b->stream, b->first + i},
                            .gap_to      = last,
                            .gap_expired = is_silent ? n : b->gap_expired,
                            .lamport     = b->lamport_first + i + n - 1,
                            .wall        = b->wall,
                            .origin      = journal_find(j, b->stream)->origin};
    if (rulings_at(t->rulings, i) == RULING_CLEARS && session_wants(s->filters, b->msg[i].topic)) {
        entry->ruling = RULING_CLEARS;
        entry->topic  = b->msg[i].topic;
    }
    s->lsn += n;
    return take_gap(s, entry, entry->lamport);
}

/* The next wanted message of a batch in memory, or gap. */
static bool
pull_tail(const struct sessions *all, struct session *s, const struct journal *j,
          const struct tail_item *t, struct entry *entry)
{
    const struct batch *b = t->batch;
    while (s->lsn < t->lsn + batch_lsns(b) && !needs_store(all, s, j, t)) {
        uint32_t          i = (uint32_t)(s->lsn - t->lsn);
        const struct msg *m = batch_is_gap(b) ? NULL : &b->msg[i];
        if (!m || m->flags & MSG_DIGEST_ONLY) {
            if (pull_tail_gap(s, j, t, entry))
                return true;
            continue;
        }
        s->missed++;
        struct mark mark = {b->stream, b->first + i};
        uint64_t    lsn = s->lsn++, lamport = b->lamport_first + i;
        bool        is_seen = seen_seq(&s->seen, mark.stream) >= mark.seq;
        note(s, mark, lamport);
        if (is_seen || !session_wants(s->filters, m->topic))
            continue;
        *entry = (struct entry){.lsn     = lsn,
                                .mark    = mark,
                                .lamport = lamport,
                                .wall    = b->wall,
                                .origin  = journal_find(j, b->stream)->origin,
                                .topic   = m->topic,
                                .headers = m->headers,
                                .body    = m->body,
                                .blob    = t->batch,
                                .late    = t->late,
                                .ruling  = rulings_at(t->rulings, i)};
        return true;
    }
    return false;
}

/* The next message or gap of a page from disk; false: the page is done with, or its next entry is
 * not before `end_lsn`. */
static bool
pull_page(struct sessions *all, struct session *s, uint64_t end_lsn, struct entry *entry)
{
    const struct page *p = s->page;
    while (s->page_at < p->count) {
        if (p->entry[s->page_at].lsn >= end_lsn)
            return false;
        *entry = p->entry[s->page_at++];
        if (entry->gap_to != 0) {
            if (take_gap(s, entry, entry->lamport))
                return true;
            continue;
        }
        bool is_seen = seen_seq(&s->seen, entry->mark.stream) >= entry->mark.seq;
        note(s, entry->mark, entry->lamport);
        if (!is_seen)
            return true;
    }
    for (uint32_t i = 0; i < p->scanned_count; i++)
        note(s, p->scanned[i], p->stamp);
    s->lsn = p->lsn_next;
    drop_page(all, s);
    return false;
}

/* sessions_mended() wakes it. */
static bool
waits_for_repair(const struct session *s)
{
    return s->until > 0 && s->lsn >= s->until;
}

/* Returns MORE at `end_lsn`, where a batch begins, as it does at the end of the log. */
static enum err
pull_log(struct sessions *all, struct session *s, const struct journal *j, uint64_t end_lsn,
         struct entry *entry)
{
    while (s->state != SESSION_READING && s->awaited_lsn == 0) {
        if (s->page && pull_page(all, s, end_lsn, entry)) {
            all->deliveries += entry->gap_to == 0;
            return ERR_OK;
        }
        if (s->page || s->state == SESSION_HEAD)
            return ERR_MORE;
        if (pull_retired(s, j, entry))
            return ERR_OK;
        if (s->lsn > session_end_lsn(s, j)) {
            enter_head(s, j);
            return ERR_MORE;
        }
        const struct tail_item *t = s->lsn > 0 ? tail_at(&j->tail, s->lsn) : NULL;
        if (s->lsn == all->borrowed.lsn && s->lsn >= j->lsn_first) {
            t        = &all->borrowed;
            s->until = s->missed = 0; /* and a sweep would not find the text */
        }
        if (s->lsn >= end_lsn || waits_for_repair(s))
            return ERR_MORE;
        if (!t || needs_store(all, s, j, t)) {
            if (!list_is_empty(&s->wants_disk))
                return ERR_BUSY;
            if (t && find_seen_rival(s, j, t) > j->durable_lsn)
                session_await_commit(all, s, j);
            else
                list_push_back(&all->wants_disk, &s->wants_disk);
            return ERR_BUSY;
        }
        if (sweep_join(all, s, j))
            return ERR_BUSY;
        if (pull_tail(all, s, j, t, entry)) {
            s->missed = 0;
            all->deliveries += entry->gap_to == 0;
            return ERR_OK;
        }
    }
    return ERR_BUSY;
}

static bool
has_read(const struct session *s, const struct journal *j, uint64_t lsn)
{
    return lsn == 0 || session_lsn(s, j) > lsn;
}

/* Where their order is free, live and stored messages take turns, so that neither kind waits for
 * the end of the other. */
enum err
session_pull(struct sessions *all, struct session *s, const struct journal *j, struct entry *entry)
{
    list_remove(&s->stalled);
    struct live_position at;
    bool                 has_live = s->live && session_peek_live(all, s, &at);
    s->live_next                  = !s->live_next;
    if (!has_live || !s->live_next || !has_read(s, j, at.after_lsn)) {
        enum err e = pull_log(all, s, j, has_live ? at.before_lsn : UINT64_MAX, entry);
        if (e == ERR_OK || !has_live || !(has_read(s, j, at.after_lsn) || all->is_disk_failing))
            return e;
    }
    session_pull_live(all, s, entry);
    return ERR_OK;
}

void
session_stall(struct sessions *all, struct session *s)
{
    struct entry none;
    CHECK(s);
    bool is_done = s->page && s->page_at == s->page->count;
    if (is_done && !pull_page(all, s, UINT64_MAX, &none))
        return;
    list_remove(&s->stalled);
    if (s->page)
        list_push_back(&all->stalled, &s->stalled);
    trim_pages(all);
}

struct session *
sessions_next_read(struct sessions *all, const struct journal *j, struct read *read)
{
    if (list_is_empty(&all->wants_disk) || all->reads == READS_MAX)
        return NULL;
    all->reads++;
    struct session *s = LIST_OF(all->wants_disk.next, struct session, wants_disk);
    list_move_back(&all->reading, &s->wants_disk);
    seen_flatten(&s->seen);
    bool is_literal = session_is_exact(s);
    *read           = (struct read){
                  .start         = s->lsn > 0   ? READ_AT_LSN
                                   : s->by_time ? READ_SINCE
                                                : READ_AT_VECTOR,
                  .lsn           = s->lsn,
                  .lsn_last      = s->until > 0 ? s->until - 1 : j->durable_lsn,
                  .have          = s->seen.more,
                  .cursor_stamp  = s->cursor_stamp,
                  .since         = s->since,
                  .want          = session_wants,
                  .want_ctx      = s->filters,
                  .literal       = is_literal ? s->filters->at : NULL,
                  .literal_count = is_literal ? s->filters->count : 0,
                  .bytes_max     = all->page_bytes < PAGES_BYTES ? READ_BYTES : READ_BYTES_SHORT,
                  .count_max     = s->read_count_max > 0 ? s->read_count_max : READ_COUNT_MAX,
                  .counts        = s->counts,
                  .only_seeks    = s->seeks_lsn,
    };
    session_enter(s, SESSION_READING);
    return s;
}

void
sessions_page(struct sessions *all, uint64_t session, struct page *page)
{
    struct session *s = sessions_find(all, session);
    CHECK(all->reads > 0);
    all->reads--;
    if (!s) {
        page_drop(page);
        return;
    }
    list_remove(&s->wants_disk);
    if (!page) { /* not at once: a disk that cannot be read would be asked without end */
        session_enter(s, SESSION_BEHIND);
        list_push_back(&all->failed, &s->wants_disk);
        return;
    }
    if (s->seeks_lsn && s->lsn == 0 && !s->by_time && page->count == 0)
        all->sought_lsn = vector_copy(&all->sought, &s->seen.more) == ERR_OK ? page->lsn_first : 0;
    session_take_page(all, s, page);
}

void
session_take_page(struct sessions *all, struct session *s, struct page *page)
{
    session_enter(s, SESSION_BEHIND);
    s->page      = page;
    s->page_at   = 0;
    s->missed    = 0;
    s->is_alone  = !s->seeks_lsn && sweep_is_page_dense(page);
    s->seeks_lsn = false;
    all->page_bytes += blob_bytes(page);
    trim_pages(all);
    for (uint32_t i = 0; i < page->before_count; i++)
        note(s, page->before[i], 0);
    if (s->by_time) { /* found: should this page be dropped, it begins here, not at the oldest */
        s->by_time = false;
        s->lsn     = page->lsn_first;
    }
    session_make_ready(all, s);
}

void
sessions_retry(struct sessions *all)
{
    LIST_EACH(node, &all->failed)
    {
        struct session *s = LIST_OF(node, struct session, wants_disk);
        list_remove(&s->wants_disk);
        session_make_ready(all, s);
    }
}

const struct session *
sessions_first_ready(const struct sessions *all)
{
    return list_is_empty(&all->ready) ? NULL : LIST_OF(all->ready.next, struct session, ready);
}

struct session *
sessions_next_ready(struct sessions *all)
{
    if (list_is_empty(&all->ready))
        return NULL;
    struct session *s = LIST_OF(all->ready.next, struct session, ready);
    list_remove(&s->ready);
    return s;
}

struct session *
sessions_find(const struct sessions *all, uint64_t handle)
{
    struct session *s = pool_find(&all->pool, handle);
    return s && s->state != SESSION_LEAVING ? s : NULL;
}

bool
session_cursor(const struct session *s, const struct journal *j, struct vector *cursor,
               uint64_t *stamp)
{
    *stamp = s->stamp;
    if (s->state != SESSION_HEAD) {
        enum err e = seen_vector(&s->seen, cursor);
        (void)e; /* as in seen_flatten() */
        return !s->by_time;
    }
    enum err e = vector_copy(cursor, session_end_vector(s, j));
    CHECK(e == ERR_OK);
    e = vector_merge(cursor, &s->seen.more);
    (void)e; /* likewise */
    *stamp = highest(*stamp, session_end_stamp(s, j));
    return true;
}

void
sessions_mended(struct sessions *all)
{
    struct session *s;
    for (uint32_t at = 0; (s = pool_next(&all->pool, &at));) {
        if (s->until > 0 && s->state == SESSION_BEHIND)
            session_make_ready(all, s);
        s->until = 0;
        /* A slow subscriber would find a gap in its page for a message that is here by now. */
        if (!list_is_empty(&s->stalled) && s->page->damage_count > 0)
            drop_page(all, s);
    }
}
