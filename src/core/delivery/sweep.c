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
};

/* The strings of the entries are copied into `text`.  That buffer moves as it grows, so until the
 * page is built, the entries hold offsets into it instead of pointers. */
struct sweep_member {
    struct list     in;
    struct session *session;
    uint64_t        lsn;  /* the session's position when it joined */
    uint64_t        last; /* lsn of the last entry; two filters may match the same message */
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
}

/* ---- members ---- */

bool
sweep_join(struct sessions *all, struct session *s, const struct journal *j)
{
    if (s->missed < SWEEP_MISSED || j->durable_lsn < s->lsn + SWEEP_LEFT || s->until > 0)
        return false;
    if (list_is_empty(&s->wants_disk))
        list_push_back(&all->sweep.waiting, &s->wants_disk);
    return true;
}

void
sweep_leave(struct sessions *all, struct session *s)
{
    struct sweep_member *c = s->sweep_member;
    if (!c)
        return;
    all->sweep.bytes -= c->entries.n + c->text.n;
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
    const struct sweep *w            = &all->sweep;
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
    sweep_leave(all, s);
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
    c->last = e->lsn;
    w->bytes += c->entries.n + c->text.n - before;
}

/* ---- the scan ---- */

/* Copies the message for each member that wants it.  If the message is large or the member's page
 * is full, the member instead gets its page now, and continues alone at this message. */
static void
scan_message(struct sessions *all, const struct entry *e)
{
    struct sweep *w        = &all->sweep;
    bool          is_large = e->headers.n + e->body.n > LARGE_BYTES;
    if (!topic_is_internal(e->topic)) {
        subs_match(&all->subs, e->topic, &all->hits);
        for (uint32_t i = 0; i < all->hits.count; i++) {
            struct sweep_member *c = ((struct session *)all->hits.at[i])->sweep_member;
            if (!c || e->lsn < c->lsn || e->lsn == c->last)
                continue;
            bool may_have_seen_winner =
                e->lamport <= c->session->cursor_stamp && headers_have_retain(e->headers);
            if (is_large || may_have_seen_winner || c->text.n + c->entries.n > PAGE_BYTES)
                give_page(all, c, e->lsn);
            else
                keep_entry(w, c, e);
        }
    }
    enum err err = vector_raise(&w->scanned, e->mark);
    (void)err; /* ERR_LIMIT takes thousands of streams; sessions may then see some messages again */
    w->stamp = e->lamport > w->stamp ? e->lamport : w->stamp;
    w->lsn   = e->lsn + 1;
}

/* Scans the batch until *left messages are done or FOUND_BYTES are collected.  Returns false at a
 * gap or a digest-only message, which ends the sweep. */
static bool
scan_batch(struct sessions *all, const struct journal *j, const struct tail_item *t, uint32_t *left)
{
    const struct batch *b      = t->batch;
    struct str          origin = journal_find(j, b->stream)->origin;
    if (batch_is_gap(b))
        return false;
    for (uint64_t i = all->sweep.lsn - t->lsn; i<b->count && * left> 0; i++, --*left) {
        const struct msg *m = &b->msg[i];
        if (all->sweep.bytes > FOUND_BYTES)
            return true;
        if (m->flags & MSG_DIGEST_ONLY)
            return false;
        scan_message(all, &(struct entry){.lsn     = t->lsn + i,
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

/* Scans one turn's share of the messages in memory.  Returns true if the next messages have to be
 * read from disk. */
static bool
scan_tail(struct sessions *all, const struct journal *j, struct mono now)
{
    struct sweep *w    = &all->sweep;
    uint32_t      left = SCANNED_AT_ONCE;
    while (left > 0) {
        bool is_over =
            w->lsn > j->durable_lsn || list_is_empty(&w->members) || w->bytes > FOUND_BYTES;
        const struct tail_item *t = is_over ? NULL : tail_at(&j->tail, w->lsn);
        if (!is_over && !t)
            return true;
        if (w->lsn > j->durable_lsn)
            w->rest_ends = mono_min(mono_after(now, 2 * mono_since(now, w->began)),
                                    mono_after(now, SWEEP_REST_MS_MAX));
        if (is_over || !scan_batch(all, j, t, &left)) {
            w->state = SWEEP_ENDING;
            return false;
        }
    }
    return false;
}

static void
give_pages(struct sessions *all)
{
    struct sweep *w = &all->sweep;
    for (uint32_t i = 0; i < GIVEN_AT_ONCE && !list_is_empty(&w->members); i++)
        give_page(all, LIST_OF(w->members.next, struct sweep_member, in), w->lsn);
    if (list_is_empty(&w->members))
        w->state = SWEEP_IDLE;
}

/* ---- turns ---- */

static bool
may_join(const struct session *s)
{
    return s->lsn > 0 && s->until == 0 && !s->is_alone;
}

/* When many sessions want to read from disk, one read can serve them all. */
void
sweep_gather_readers(struct sessions *all)
{
    uint32_t count = 0;
    LIST_EACH(at, &all->wants_disk)
    {
        count += may_join(LIST_OF(at, struct session, wants_disk));
        if (count == SWEEP_READERS)
            break;
    }
    if (count < SWEEP_READERS && all->sweep.state == SWEEP_IDLE)
        return;
    LIST_EACH(at, &all->wants_disk)
    {
        if (!may_join(LIST_OF(at, struct session, wants_disk)))
            continue;
        list_remove(at);
        list_push_back(&all->sweep.waiting, at);
    }
}

/* Starts a sweep with the first waiting session, and all others within SWEEP_NEAR of it. */
static void
begin_sweep(struct sessions *all)
{
    struct sweep *w     = &all->sweep;
    uint64_t      first = LIST_OF(w->waiting.next, struct session, wants_disk)->lsn;
    w->state            = SWEEP_SCANNING;
    w->lsn              = first;
    w->stamp            = 0;
    vector_fini(&w->scanned);
    LIST_EACH(at, &w->waiting)
    {
        struct session *s = LIST_OF(at, struct session, wants_disk);
        if (s->lsn + SWEEP_NEAR < first || s->lsn > first + SWEEP_NEAR)
            continue;
        list_remove(at);
        w->lsn = s->lsn < w->lsn ? s->lsn : w->lsn;
        add_member(w, s);
    }
}

bool
sweep_turn(struct sessions *all, const struct journal *j, struct mono now, struct read *read)
{
    struct sweep *w = &all->sweep;
    if (w->state == SWEEP_IDLE && !list_is_empty(&w->waiting) && mono_reached(now, w->rest_ends)) {
        w->began = now;
        begin_sweep(all);
    }
    if (w->state == SWEEP_ENDING)
        give_pages(all);
    if (w->state != SWEEP_SCANNING || !scan_tail(all, j, now))
        return false;
    w->state = SWEEP_READING;
    *read    = (struct read){.start     = READ_AT_LSN,
                             .lsn       = w->lsn,
                             .lsn_last  = j->durable_lsn,
                             .bytes_max = READ_BYTES,
                             .count_max = READ_COUNT};
    return true;
}

void
sweep_on_page(struct sessions *all, struct page *page)
{
    struct sweep *w = &all->sweep;
    CHECK(w->state == SWEEP_READING);
    w->state = page ? SWEEP_SCANNING : SWEEP_ENDING;
    for (uint32_t i = 0; page && i < page->count && w->state == SWEEP_SCANNING; i++) {
        if (page->entry[i].gap_to != 0 || w->bytes > FOUND_BYTES)
            w->state = SWEEP_ENDING;
        else
            scan_message(all, &page->entry[i]);
    }
    if (w->state == SWEEP_SCANNING)
        w->lsn = page->lsn_next;
    page_drop(page);
}

struct mono
sweep_deadline(const struct sweep *w)
{
    if (w->state == SWEEP_IDLE)
        return list_is_empty(&w->waiting) ? MONO_NEVER : w->rest_ends;
    return w->state == SWEEP_READING ? MONO_NEVER : (struct mono){0};
}
