/* sweep.c - one scan of the log for many sessions that lag: see sweep.h. */
#include "core/delivery/sweep.h"

#include "base/blob.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/types/page.h"
#include "core/delivery/session.h"
#include "core/types/types_record.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"

#include <string.h>

enum {
    SCANNED_AT_ONCE = 1024,     /* messages scanned per turn */
    GIVEN_AT_ONCE   = 256,      /* pages given out per turn */
    PAGE_BYTES      = 64 << 10, /* a member with more than this gets its page early */
    LARGE_BYTES     = 16 << 10, /* a larger message is not copied for each session */
    FOUND_BYTES     = 8 << 20,  /* the sweep ends when all members together have more */
    READ_BYTES      = 256 << 10,
    READ_COUNT      = 4096,
    /* The filters of a member make the sweep read messages that it cannot use, before the member's
     * position and after it has left.  After this many, the sweep drops those filters. */
    UNWANTED_MAX = 4096,
    /* Further sessions wait for the next sweep, so that matching against the union stays quick. */
    UNION_FILTERS_MAX = 65536,
    UNION_SHAPES_MAX  = 256,
};

/* The strings of the entries are copied into `text`.  That buffer moves as it grows, so until the
 * page is built, the entries hold offsets into it instead of pointers. */
struct sweep_member {
    struct list     in;
    struct sweep   *sweep;
    struct session *session;
    uint32_t        too_early; /* messages that it has matched before its position */
    uint64_t        lsn;       /* the session's position when it joined */
    uint64_t        last;      /* lsn of the last entry; two filters may match the same message */
    bool            may_grow;  /* the last entry is the gap of erased messages */
    struct buf      entries, text;
};

void
sweep_init(struct sweep *w)
{
    *w = (struct sweep){0};
    list_init(&w->waiting);
    list_init(&w->members);
    vector_init(&w->scanned);
}

void
sweep_fini(struct sweep *w)
{
    CHECK(list_is_empty(&w->members));
    vector_fini(&w->scanned);
    blob_drop(w->filters);
}

/* ---- members ---- */

bool
sweep_join(struct sessions *all, struct session *s, const struct journal *j)
{
    if (s->missed < SWEEP_MISSED || j->durable_lsn < s->lsn + SWEEP_LEFT || s->until > 0)
        return false;
    if (list_is_empty(&s->wants_disk))
        list_push_back(&all->tail_sweep.waiting, &s->wants_disk);
    all->sweeps_due_at = (struct mono){0};
    return true;
}

void
sweep_leave(struct session *s)
{
    struct sweep_member *c = s->sweep_member;
    if (!c)
        return;
    c->sweep->bytes -= c->entries.n + c->text.n;
    list_remove(&c->in);
    buf_fini(&c->entries);
    buf_fini(&c->text);
    mem_free(c);
    s->sweep_member = NULL;
}

static void
add_member(struct sweep *w, struct session *s)
{
    struct sweep_member *c = mem_new(sizeof *c);
    c->sweep               = w;
    c->session             = s;
    c->lsn                 = s->lsn;
    buf_init(&c->entries, 0);
    buf_init(&c->text, 0);
    list_init(&c->in);
    list_push_back(&w->members, &c->in);
    s->sweep_member = c;
    session_enter(s, SESSION_READING);
}

/* ---- pages ---- */

bool
sweep_is_page_dense(const struct page *p)
{
    return (uint64_t)p->count * SWEEP_SPARSE >= p->lsn_next - p->lsn_first;
}

static void
rebase_text(struct str *text, const uint8_t *to)
{
    text->p = to + (uintptr_t)text->p;
}

/* Gives the member a page with the messages collected for it, and removes it from the sweep.  All
 * lsns below `next` have been scanned for the session. */
static void
give_page(struct sessions *all, struct sweep_member *c, uint64_t next)
{
    const struct sweep *w            = c->sweep;
    struct session     *s            = c->session;
    bool                has_advanced = next > c->lsn;
    size_t              entries      = c->entries.n;
    size_t              marks        = has_advanced ? w->scanned.count * sizeof *w->scanned.at : 0;
    struct page        *p            = blob_new(sizeof *p + entries + marks + c->text.n);
    struct entry       *entry        = (struct entry *)(void *)(p + 1);
    struct mark        *scanned      = (struct mark *)(void *)((uint8_t *)entry + entries);
    uint8_t            *text         = (uint8_t *)scanned + marks;
    p->lsn_first                     = c->lsn;
    p->lsn_next                      = has_advanced ? next : c->lsn;
    p->stamp                         = has_advanced ? w->stamp : 0;
    p->entry                         = entry;
    p->count                         = (uint32_t)(entries / sizeof *entry);
    p->scanned                       = scanned;
    p->scanned_count                 = (uint32_t)(marks / sizeof *scanned);
    if (entries > 0)
        memcpy(entry, buf_str(&c->entries).p, entries);
    if (marks > 0)
        memcpy(scanned, w->scanned.at, marks);
    if (c->text.n > 0)
        memcpy(text, buf_str(&c->text).p, c->text.n);
    for (uint32_t i = 0; i < p->count; i++) {
        entry[i].blob = p;
        rebase_text(&entry[i].origin, text);
        rebase_text(&entry[i].topic, text);
        rebase_text(&entry[i].headers, text);
        rebase_text(&entry[i].body, text);
    }
    sweep_leave(s);
    session_take_page(all, s, p);
}

static void
keep_text(struct buf *room, struct str *text)
{
    size_t at = room->n;
    CHECK(buf_add(room, *text) == ERR_OK);
    text->p = (const uint8_t *)(uintptr_t)at;
}

static void
keep_entry(struct sweep *w, struct sweep_member *c, const struct entry *e)
{
    struct entry copy   = *e;
    size_t       before = c->entries.n + c->text.n;
    keep_text(&c->text, &copy.origin);
    keep_text(&c->text, &copy.topic);
    keep_text(&c->text, &copy.headers);
    keep_text(&c->text, &copy.body);
    CHECK(buf_add(&c->entries, (struct str){(const uint8_t *)&copy, sizeof copy}) == ERR_OK);
    c->last     = e->lsn;
    c->may_grow = false;
    w->bytes += c->entries.n + c->text.n - before;
}

/* Erased messages that follow each other are one gap, as in a page that the store makes. */
static void
keep_erased(struct sweep *w, struct sweep_member *c, const struct entry *e)
{
    struct entry *last =
        c->may_grow ? (struct entry *)(void *)(c->entries.p + c->entries.n) - 1 : NULL;
    if (last && page_extend_gap(last, e)) {
        c->last = e->lsn;
        return;
    }
    keep_entry(w, c, e);
    c->may_grow = true;
}

/* ---- the scan ---- */

/* A member that the scan has not reached gets no page, and decides anew how to go on. */
static void
release_member(struct sessions *all, struct sweep_member *c)
{
    struct session *s = c->session;
    if (c->lsn < c->sweep->lsn) {
        give_page(all, c, c->sweep->lsn);
        return;
    }
    sweep_leave(s);
    session_enter(s, SESSION_BEHIND);
    session_make_ready(all, s);
}

/* Copies the entry for a member that wants it.  If the message is large or the member's page is
 * full, the member instead gets its page now, and continues alone at this message. */
static void
offer_entry(struct sessions *all, struct sweep_member *c, const struct entry *e)
{
    const struct session *s = c->session;
    if (e->lsn < c->lsn) {
        if (++c->too_early > UNWANTED_MAX)
            give_page(all, c, c->lsn);
        return;
    }
    if (e->lsn == c->last || seen_seq(&s->seen, e->mark.stream) >= e->mark.seq)
        return;
    bool may_have_seen_winner = e->lamport <= s->cursor_stamp && headers_have_retain(e->headers);
    if (e->headers.n + e->body.n > LARGE_BYTES || may_have_seen_winner ||
        c->text.n + c->entries.n > PAGE_BYTES)
        give_page(all, c, e->lsn);
    else if (e->gap_to != 0 && e->topic.n == 0)
        keep_erased(c->sweep, c, e);
    else
        keep_entry(c->sweep, c, e);
}

static void
note_scanned(struct sweep *w, struct mark m, uint64_t lamport)
{
    enum err err = vector_raise(&w->scanned, m);
    (void)err; /* ERR_LIMIT takes thousands of streams; sessions may then see some messages again */
    w->stamp = lamport > w->stamp ? lamport : w->stamp;
}

/* `e` may also be the gap of one erased message, which a session gets without its topic. */
static void
scan_message(struct sessions *all, struct sweep *w, const struct entry *e)
{
    struct entry given     = *e;
    bool         is_wanted = false;
    if (e->gap_to != 0 && e->ruling != RULING_CLEARS) {
        given.topic = (struct str){0};
        given.wall  = (struct wall){0};
    }
    if (!topic_is_internal(e->topic)) {
        subs_match(&all->subs, e->topic, &all->hits);
        for (uint32_t i = 0; i < all->hits.count; i++) {
            struct sweep_member *c = ((struct session *)all->hits.at[i])->sweep_member;
            if (!c || c->sweep != w)
                continue;
            is_wanted = true;
            offer_entry(all, c, &given);
        }
    }
    w->unwanted += !is_wanted;
    note_scanned(w, e->mark, e->lamport);
    w->lsn = e->lsn + 1;
}

/* A gap without a topic concerns every member that the scan has reached. */
static void
scan_gap(struct sweep *w, const struct entry *e)
{
    LIST_EACH(at, &w->members)
    {
        struct sweep_member *c = LIST_OF(at, struct sweep_member, in);
        if (c->lsn <= e->lsn && seen_seq(&c->session->seen, e->mark.stream) < e->gap_to)
            keep_entry(w, c, e);
    }
    note_scanned(w, (struct mark){e->mark.stream, e->gap_to}, e->lamport);
    w->lsn = e->lsn + 1;
}

/* Scans the batch until *left messages are done or FOUND_BYTES are collected.  Returns false at a
 * gap or a digest-only message, which ends the sweep. */
static bool
scan_batch(struct sessions *all, struct sweep *w, const struct journal *j,
           const struct tail_item *t, uint32_t *left)
{
    const struct batch *b      = t->batch;
    struct str          origin = journal_find(j, b->stream)->origin;
    if (batch_is_gap(b))
        return false;
    for (uint64_t i = w->lsn - t->lsn; i<b->count && * left> 0; i++, --*left) {
        const struct msg *m = &b->msg[i];
        if (w->bytes > FOUND_BYTES)
            return true;
        if (m->flags & MSG_DIGEST_ONLY)
            return false;
        scan_message(all, w,
                     &(struct entry){.lsn     = t->lsn + i,
                                     .mark    = {b->stream, b->first + i},
                                     .lamport = b->lamport_first + i,
                                     .wall    = b->wall,
                                     .origin  = origin,
                                     .topic   = m->topic,
                                     .headers = m->headers,
                                     .body    = m->body,
                                     .late    = t->late,
                                     .ruling  = rulings_at(t->rulings, i)});
    }
    return true;
}

/* Nothing before the earliest member's position is of use. */
static void
skip_to_members(struct sweep *w)
{
    uint64_t first = UINT64_MAX;
    LIST_EACH(at, &w->members)
    {
        uint64_t lsn = LIST_OF(at, struct sweep_member, in)->lsn;
        if (lsn <= w->lsn)
            return;
        first = lsn < first ? lsn : first;
    }
    if (first != UINT64_MAX)
        w->lsn = first;
}

/* Scans one turn's share of the messages in memory.  Returns true if the next messages have to be
 * read from disk. */
static bool
scan_tail(struct sessions *all, struct sweep *w, const struct journal *j, struct mono now)
{
    uint32_t left = SCANNED_AT_ONCE;
    skip_to_members(w);
    while (left > 0) {
        bool is_over =
            w->lsn > j->durable_lsn || list_is_empty(&w->members) || w->bytes > FOUND_BYTES;
        const struct tail_item *t = is_over ? NULL : tail_at(&j->tail, w->lsn);
        if (!is_over && !t)
            return true;
        if (w->lsn > j->durable_lsn)
            w->rest_ends = mono_min(mono_after(now, SWEEP_REST_FACTOR * mono_since(now, w->began)),
                                    mono_after(now, SWEEP_REST_MS_MAX));
        if (is_over || !scan_batch(all, w, j, t, &left)) {
            w->state = SWEEP_ENDING;
            return false;
        }
    }
    return false;
}

static void
give_pages(struct sessions *all, struct sweep *w)
{
    for (uint32_t i = 0; i < GIVEN_AT_ONCE && !list_is_empty(&w->members); i++) {
        struct sweep_member *c = LIST_OF(w->members.next, struct sweep_member, in);
        if (c->lsn == w->lsn) /* the sweep cannot pass this place, so the session reads alone */
            give_page(all, c, w->lsn);
        else
            release_member(all, c);
    }
    if (list_is_empty(&w->members))
        w->state = SWEEP_IDLE;
}

/* ---- crowds ---- */

/* A session that reads a few messages, or only counts them, has a cheaper way. */
static bool
may_join(const struct session *s)
{
    return s->until == 0 && !s->is_alone && s->read_count_max == 0 && !s->counts;
}

/* The index of `counts` says whether the filters are exact. */
static void
count_readers(const struct list *sessions, uint32_t counts[2])
{
    LIST_EACH(at, sessions)
    {
        const struct session *s = LIST_OF(at, struct session, wants_disk);
        counts[session_is_exact(s)] += may_join(s);
    }
}

void
sweep_gather_readers(struct sessions *all)
{
    uint32_t counts[2] = {0};
    count_readers(&all->wants_disk, counts);
    count_readers(&all->reading, counts);
    const bool is_crowd[2] = {counts[0] >= SWEEP_READERS, counts[1] >= SWEEP_EXACT_READERS};
    LIST_EACH(at, &all->wants_disk)
    {
        struct session *s             = LIST_OF(at, struct session, wants_disk);
        bool            is_exact      = session_is_exact(s);
        bool            follows_crowd = !is_exact && s->lsn > 0 && s->lsn == all->sought_lsn;
        if (!may_join(s) || !(is_crowd[is_exact] || follows_crowd))
            continue;
        s->seeks_lsn |= s->lsn == 0;
        if (!s->seeks_lsn)
            list_move_back(&all->sweep.waiting, at);
    }
}

/* ---- turns ---- */

static void
drop_union(struct sweep *w)
{
    blob_drop(w->filters);
    w->filters = NULL;
}

/* The store remembers its verdicts on topics for each set of filters, so a new union is costly. */
static void
make_union(struct sessions *all, struct sweep *w, const struct journal *j)
{
    drop_union(w);
    w->filters     = filters_new(NULL, 0);
    w->filters_lsn = j->durable_lsn;
    w->unwanted    = 0;
    LIST_EACH(at, &w->members)
    {
        struct sweep_member  *c   = LIST_OF(at, struct sweep_member, in);
        const struct filters *own = c->session->filters;
        if (w->filters->count < UNION_FILTERS_MAX && w->filters->shapes.count < UNION_SHAPES_MAX)
            filters_change(&w->filters, &(struct filter_change){own->at, NULL, own->count, 0});
        else
            release_member(all, c);
    }
}

static void
begin_sweep(struct sweep *w, struct mono now)
{
    w->state = SWEEP_SCANNING;
    w->began = now;
    w->lsn = w->stamp = 0;
    vector_fini(&w->scanned);
    LIST_EACH(at, &w->waiting)
    {
        list_remove(at);
        add_member(w, LIST_OF(at, struct session, wants_disk));
    }
}

/* Returns true if the sweep needs the disk. */
static bool
advance_sweep(struct sessions *all, struct sweep *w, const struct journal *j, struct mono now)
{
    if (w->state == SWEEP_IDLE && !list_is_empty(&w->waiting) && mono_reached(now, w->rest_ends))
        begin_sweep(w, now);
    if (w->state == SWEEP_ENDING) {
        drop_union(w);
        give_pages(all, w);
    }
    return w->state == SWEEP_SCANNING && scan_tail(all, w, j, now);
}

bool
sweep_turn(struct sessions *all, const struct journal *j, struct mono now, struct read *read)
{
    struct sweep *w = &all->sweep;
    if (advance_sweep(all, &all->tail_sweep, j, now))
        all->tail_sweep.state = SWEEP_ENDING; /* its members have fallen out of the tail */
    if (!advance_sweep(all, w, j, now))
        return false;
    if (!w->filters || w->lsn > w->filters_lsn || w->unwanted > UNWANTED_MAX + w->filters->count)
        make_union(all, w, j);
    w->state = SWEEP_READING;
    *read    = (struct read){.start     = READ_AT_LSN,
                             .lsn       = w->lsn,
                             .lsn_last  = w->filters_lsn,
                             .want      = session_wants,
                             .want_ctx  = w->filters,
                             .bytes_max = READ_BYTES,
                             .count_max = READ_COUNT,
                             .is_shared = true};
    return true;
}

/* Retention has removed the log before `front`.  The members from there learn of their gaps with a
 * short read of their own. */
static void
pass_removed(struct sessions *all, struct sweep *w, uint64_t front)
{
    LIST_EACH(at, &w->members)
    {
        struct sweep_member *c = LIST_OF(at, struct sweep_member, in);
        if (c->lsn >= front)
            continue;
        c->session->seeks_lsn = true;
        release_member(all, c);
    }
    w->lsn = front;
}

/* Returns false if the sweep has to end within the page. */
static bool
scan_page(struct sessions *all, struct sweep *w, const struct page *page)
{
    if (page->lsn_first > w->lsn)
        pass_removed(all, w, page->lsn_first);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct entry *e = &page->entry[i];
        w->lsn                = e->lsn;
        if (w->bytes > FOUND_BYTES || (e->topic.n == 0 && page->damage_count > 0))
            return false;
        if (e->topic.n == 0)
            scan_gap(w, e);
        else
            scan_message(all, w, e);
    }
    for (uint32_t i = 0; i < page->scanned_count; i++)
        note_scanned(w, page->scanned[i], page->stamp);
    w->lsn = page->lsn_next;
    return true;
}

void
sweep_on_page(struct sessions *all, struct page *page)
{
    struct sweep *w = &all->sweep;
    CHECK(w->state == SWEEP_READING);
    all->sweeps_due_at = (struct mono){0};
    w->state           = page && scan_page(all, w, page) ? SWEEP_SCANNING : SWEEP_ENDING;
    while (!page && !list_is_empty(&w->members))
        give_page(all, LIST_OF(w->members.next, struct sweep_member, in), w->lsn);
    page_drop(page);
}

static struct mono
find_deadline(const struct sweep *w)
{
    if (w->state == SWEEP_IDLE)
        return list_is_empty(&w->waiting) ? MONO_NEVER : w->rest_ends;
    return w->state == SWEEP_READING ? MONO_NEVER : (struct mono){0};
}

struct mono
sweep_deadline(const struct sessions *all)
{
    return mono_min(find_deadline(&all->sweep), find_deadline(&all->tail_sweep));
}
