#include "core/log/journal.h"

#include "core/types/types_expiry.h"
#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/types/types_marks.h"
#include "core/types/vector.h"

#include <string.h>

/* ---- streams ---- */

static bool
has_id(const void *stream, const void *id)
{
    return ((const struct stream *)stream)->id == *(const uint64_t *)id;
}

struct stream *
journal_find(const struct journal *j, uint64_t stream)
{
    return map_find(&j->by_id, stream, has_id, &stream); /* ids are random: their own hash */
}

static bool
is_retired(const void *retired, const void *id)
{
    return ((const struct retired *)retired)->id == *(const uint64_t *)id;
}

static struct retired *
find_retired(const struct journal *j, uint64_t stream)
{
    return map_find(&j->retired_by_id, stream, is_retired, &stream);
}

const struct retired *
journal_retired(const struct journal *j, uint64_t stream)
{
    const struct retired *r = find_retired(j, stream);
    return r && !journal_find(j, stream) ? r : NULL;
}

const struct retired *
journal_retired_head(const struct journal *j, const struct stream *s)
{
    return s->revival > 0 ? find_retired(j, s->id) : NULL;
}

bool
journal_has(const struct journal *j, struct mark m)
{
    if (vector_has(&j->visible, m))
        return true;
    /* Once a peer has retired a stream, the log accepts no more of its messages, even if another
     * peer still offers them. */
    const struct stream *s = journal_find(j, m.stream);
    if (s)
        return m.seq <= s->over_at && s->visible == s->held;
    const struct retired *r = find_retired(j, m.stream);
    return r && m.seq <= r->head;
}

void
journal_drop_retired(const struct journal *j, struct vector *seen, uint64_t stamp)
{
    uint32_t n = 0;
    if (j->retired.used == 0)
        return;
    for (uint32_t i = 0; i < seen->count; i++) {
        struct mark           m = seen->at[i];
        const struct retired *r = journal_retired(j, m.stream);
        if (!r || m.seq != r->head || r->stamp > stamp)
            seen->at[n++] = m;
    }
    seen->count = n;
}

/* Returns NULL if there is no room. */
static struct stream *
add_stream(struct journal *j, uint64_t stream)
{
    struct stream *s = pool_take(&j->streams);
    if (!s)
        return NULL;
    s->id = stream;
    list_init(&s->by_change);
    list_init(&s->deps_dirty);
    list_init(&s->waiting);
    list_init(&s->lacking);
    list_init(&s->released);
    list_init(&s->offers);
    map_add(&j->by_id, stream, s);
    return s;
}

struct stream *
journal_stream(struct journal *j, uint64_t stream)
{
    struct stream *s = journal_find(j, stream);
    return s || find_retired(j, stream) ? s : add_stream(j, stream);
}

static void
set_origin(struct stream *s, struct str origin)
{
    uint8_t *p = mem_resize((void *)(uintptr_t)s->origin.p, origin.n + 1);
    if (origin.n > 0)
        memcpy(p, origin.p, origin.n);
    p[origin.n] = 0;
    s->origin   = (struct str){p, origin.n};
}

struct stream *
journal_mint(struct journal *j, uint64_t stream, struct str origin)
{
    CHECK(!journal_find(j, stream));
    struct stream *s = journal_stream(j, stream);
    if (!s)
        return NULL;
    s->live = true;
    set_origin(s, origin);
    return s;
}

static void
free_parts(struct stream *s)
{
    mem_free((void *)(uintptr_t)s->origin.p);
    blob_drop(s->owed);
    blob_drop(s->visible_owed);
    blob_drop(s->floor_owed);
}

static bool
is_awaited(const struct stream *s)
{
    return !list_is_empty(&s->waiting) || !list_is_empty(&s->lacking) || !list_is_empty(&s->offers);
}

/* The stream stays if something waits for it. */
static void
remove_stream(struct journal *j, struct stream *s)
{
    if (is_awaited(s))
        return;
    list_remove(&s->by_change);
    list_remove(&s->deps_dirty);
    list_remove(&s->released);
    map_remove(&j->by_id, s->id, s);
    free_parts(s);
    pool_give(&j->streams, s);
}

void
journal_drop(struct journal *j, struct stream *s)
{
    CHECK(s->visible == 0);
    remove_stream(j, s);
}

/* Returns NULL if there is no room. */
static struct retired *
add_retired(struct journal *j, struct retired fresh)
{
    uint32_t        same = fresh.is_told ? j->retired_told : j->retired.used - j->retired_told;
    struct retired *r    = same < RETIRED_MAX ? pool_take(&j->retired) : NULL;
    if (!r)
        return NULL;
    *r        = fresh;
    r->serial = ++j->retirements;
    j->retired_told += r->is_told;
    map_add(&j->retired_by_id, r->id, r);
    return r;
}

static void
drop_stored(struct retired *r)
{
    if (r->stored)
        blob_drop((void *)(uintptr_t)r->stored->owed);
    mem_free(r->stored);
    r->stored = NULL;
}

static void
drop_retired(struct journal *j, struct retired *r)
{
    if (!r)
        return;
    j->retired_told -= r->is_told;
    drop_stored(r);
    map_remove(&j->retired_by_id, r->id, r);
    pool_give(&j->retired, r);
}

static struct mark_list *
kept(const struct mark_list *list)
{
    if (!list)
        return NULL;
    struct mark_list *l = (struct mark_list *)(uintptr_t)list;
    blob_keep(l);
    return l;
}

void
journal_note_change(struct journal *j, struct stream *s)
{
    s->changed = ++j->changes;
    list_remove(&s->by_change);
    list_push_back(&j->by_change, &s->by_change);
}

/* Remembers a stream that the disk has as retired.  Without room, it is as good as forgotten. */
static struct retired *
add_stored(struct journal *j, const struct stream_state *from)
{
    struct retired *r = add_retired(j, (struct retired){.id      = from->stream,
                                                        .head    = from->head,
                                                        .stamp   = from->stamp,
                                                        .expired = from->floor_expired});
    if (!r)
        return NULL;
    r->stored     = mem_new(sizeof *r->stored + from->origin.n);
    *r->stored    = *from;
    uint8_t *text = (uint8_t *)(r->stored + 1);
    if (from->origin.n > 0)
        memcpy(text, from->origin.p, from->origin.n);
    r->stored->origin.p = text;
    r->stored->owed = r->stored->floor_owed = kept(from->floor_owed);
    return r;
}

static void
restore_stream(struct journal *j, struct stream *s, const struct stream_state *from)
{
    CHECK(s); /* the store holds no more than STREAMS_MAX */
    s->held = s->visible = from->head;
    s->durable           = from->head;
    s->urgent            = from->head;
    s->held_chain = s->visible_chain = from->chain;
    s->held_stamp = s->visible_stamp = from->stamp;
    s->floor                         = from->floor;
    s->floor_chain                   = from->floor_chain;
    s->floor_stamp                   = from->floor_stamp;
    s->floor_expired                 = from->floor_expired;
    s->gap                           = from->gap < from->head ? from->gap : from->head;
    s->came                          = from->came;
    s->waived = s->waived_durable = from->waived;
    s->owed                       = kept(from->owed);
    s->visible_owed               = kept(from->owed);
    s->owed_at                    = from->head;
    s->floor_owed                 = kept(from->floor_owed);
    s->frozen                     = from->frozen;
    j->frozen_count += from->frozen;
    set_origin(s, from->origin);
    if (s->visible == 0)
        return; /* nothing of it is here: nobody is told of it */
    journal_note_change(j, s);
    list_push_back(&j->deps_dirty, &s->deps_dirty);
    enum err e = vector_set(&j->visible, (struct mark){s->id, s->visible});
    CHECK(e == ERR_OK);
}

void
journal_init(struct journal *j, const struct recovered *recovered, size_t tail_bytes)
{
    *j = (struct journal){.floor_moves = 1, .is_waived = true};
    pool_init(&j->streams, sizeof(struct stream), STREAMS_MAX);
    pool_init(&j->retired, sizeof(struct retired), 2 * RETIRED_MAX);
    map_init(&j->by_id);
    map_init(&j->retired_by_id);
    vector_init(&j->visible);
    list_init(&j->by_change);
    list_init(&j->deps_dirty);
    if (recovered) {
        for (uint32_t i = 0; i < recovered->stream_count; i++) {
            const struct stream_state *from = &recovered->stream[i];
            if (from->retired)
                (void)add_stored(j, from);
            else
                restore_stream(j, add_stream(j, from->stream), from);
        }
        j->lsn       = recovered->lsn;
        j->stamp     = recovered->stamp;
        j->lsn_first = recovered->lsn_first;
    }
    if (j->lsn_first == 0)
        j->lsn_first = 1;
    j->durable_lsn   = j->lsn;
    j->durable_stamp = j->stamp;
    vector_init(&j->durable);
    CHECK(vector_copy(&j->durable, &j->visible) == ERR_OK);
    tail_init(&j->tail, j->lsn + 1, tail_bytes);
}

void
journal_fini(struct journal *j)
{
    struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));)
        free_parts(s);
    struct retired *r;
    for (uint32_t at = 0; (r = pool_next(&j->retired, &at));)
        drop_stored(r);
    tail_fini(&j->tail);
    pool_fini(&j->streams);
    pool_fini(&j->retired);
    map_fini(&j->by_id);
    map_fini(&j->retired_by_id);
    vector_fini(&j->visible);
    vector_fini(&j->durable);
}

/* How long ago something was is nothing that a clock tells which may be set. */
struct wall
journal_time(struct journal *j, struct mono now, struct wall wall)
{
    int64_t ms = (int64_t)(now.ms - j->started.ms);
    if (!j->has_time) {
        j->has_time = true;
        j->started  = now;
        j->start    = wall;
        ms          = 0;
    }
    j->wall   = wall;
    j->passed = (struct wall){j->start.ms + ms};
    return wall;
}

/* ---- the store rule ---- */

bool
journal_awaits(const struct journal *j, struct mark m)
{
    const struct stream *s = journal_find(j, m.stream);
    return s && !s->live && !stream_is_closed(s) && s->visible < m.seq;
}

static bool
may_revive(const struct journal *j, const struct retired *r)
{
    return j->streams.used < j->streams.limit && !(r->stored && r->stored->frozen);
}

/* Returns true if a batch is to wait for this message, which is not held and has not retired. */
static bool
may_come(const struct journal *j, const struct stream *s, const struct retired *r, uint64_t seq)
{
    if (s)
        return !s->frozen && s->over_at < seq && s->waived < seq;
    if (r)
        return may_revive(j, r) && !(r->stored && r->stored->waived >= seq);
    return j->streams.used < j->streams.limit;
}

bool
journal_covers(const struct journal *j, struct mark m, bool *late)
{
    const struct stream *s = journal_find(j, m.stream);
    if (s && s->held >= m.seq)
        return true;
    const struct retired *r = s ? NULL : journal_retired(j, m.stream);
    if (r && r->head >= m.seq)
        return true;
    bool comes = may_come(j, s, r, m.seq);
    *late |= !comes;
    return !comes;
}

static bool
covers_all(const struct journal *j, const struct mark *mark, uint32_t count, struct mark *missing,
           bool *late)
{
    for (uint32_t i = 0; i < count; i++) {
        if (journal_covers(j, mark[i], late))
            continue;
        *missing = mark[i];
        return false;
    }
    return true;
}

bool
stream_is_past(const struct stream *s, uint64_t stamp)
{
    return s->held_stamp >= stamp || (s->next_at == s->held && s->next_stamp >= stamp);
}

bool
journal_note_next(struct journal *j, const struct batch *b)
{
    struct stream *s = journal_find(j, b->stream);
    if (b->first != s->held + 1 || (s->next_at == s->held && s->next_stamp > 0))
        return false;
    s->next_at    = s->held;
    s->next_stamp = b->lamport_first;
    return true;
}

/* Marks are floors of somebody, so further on than what is owed: two streams may each owe
 * more of the other than there is before them.  A message depends on nothing that is not
 * stamped before it, so the one with the lowest stamp can always be stored. */
static bool
debt_is_paid(const struct journal *j, const struct stream *s, struct mark *missing, bool *late)
{
    if (!s->owed || s->owed_at != s->held)
        return true;
    for (uint32_t i = 0; i < s->owed->count; i++) {
        struct mark          m  = s->owed->at[i];
        const struct stream *of = journal_find(j, m.stream);
        if ((of && stream_is_past(of, s->held_stamp)) || journal_covers(j, m, late))
            continue;
        *missing = m;
        return false;
    }
    return true;
}

/* Its own deps, and those of the gap that it follows. */
static bool
deps_are_held(const struct journal *j, const struct stream *s, const struct batch *b,
              struct mark *missing, bool *late)
{
    return debt_is_paid(j, s, missing, late) &&
           covers_all(j, b->deps, b->deps_count, missing, late);
}

/* Behind what is lost any chain goes on: see gossip_lost.c. */
static bool
is_chained(const struct stream *s, struct hash128 prev)
{
    return hash128_eq(prev, s->held_chain) ||
           (s->held > 0 && hash128_eq(s->held_chain, (struct hash128){0}));
}

/* Until the revival, batches did not wait for what lay below the retired head, or was waived. */
static bool
may_follow_effects(const struct journal *j, const struct stream *s, const struct batch *b)
{
    const struct retired *r = journal_retired_head(j, s);
    return r && (b->first <= r->head || b->first <= s->waived);
}

enum verdict
journal_judge(struct journal *j, const struct batch *b, struct mark *missing, bool *late)
{
    CHECK(!batch_is_gap(b));
    *late = false;
    journal_revive(j, (struct mark){b->stream, batch_last(b)});
    if (journal_retired(j, b->stream))
        return VERDICT_DUPLICATE;
    struct stream *s = journal_stream(j, b->stream);
    if (!s)
        return VERDICT_LIMIT;
    if (s->live || stream_is_closed(s))
        return VERDICT_DUPLICATE;
    if (batch_last(b) <= s->held) {
        bool same_end = batch_last(b) == s->held;
        return same_end && !is_chained(s, b->chain) ? VERDICT_REFUSE : VERDICT_DUPLICATE;
    }
    if (b->first > s->held + 1) {
        *missing = (struct mark){s->id, b->first - 1};
        return VERDICT_WAIT;
    }
    /* The origin cut its batches once and for all: one that overlaps, or that builds
     * on another chain or an older stamp, belongs to another branch. */
    if (b->first <= s->held || !is_chained(s, b->prev) || b->lamport_first <= s->held_stamp)
        return VERDICT_REFUSE;
    *late = may_follow_effects(j, s, b);
    if (deps_are_held(j, s, b, missing, late))
        return VERDICT_STORE;
    journal_revive(j, *missing); /* the origin of the batch had that message */
    return VERDICT_WAIT;
}

void
journal_hand_over(struct journal *j, const struct batch *b)
{
    struct stream *s = journal_find(j, b->stream);
    CHECK(s && b->first == s->held + 1);
    CHECK(batch_is_gap(b) || is_chained(s, b->prev));
    s->held       = batch_last(b);
    s->held_chain = b->chain;
    s->held_stamp = batch_stamp(b);
    if (b->origin.n > 0 && !s->live)
        set_origin(s, b->origin);
    if (batch_is_gap(b)) {
        blob_drop(s->owed);
        s->owed    = marks_list(b->deps, b->deps_count);
        s->owed_at = s->held;
    }
}

void
journal_roll_back(struct journal *j)
{
    struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        s->held       = s->visible;
        s->held_chain = s->visible_chain;
        s->held_stamp = s->visible_stamp;
        s->waived     = s->waived_durable;
        blob_drop(s->owed);
        s->owed    = kept(s->visible_owed);
        s->owed_at = s->visible;
    }
}

void
journal_waive(struct stream *s, uint64_t seq)
{
    if (seq > s->waived)
        s->waived = seq;
}

void
journal_waiver_persist(struct journal *j, struct mark m)
{
    struct stream *s = journal_find(j, m.stream);
    if (s && m.seq > s->waived_durable)
        s->waived_durable = m.seq;
}

void
journal_freeze(struct journal *j, struct stream *s)
{
    if (s->frozen)
        return;
    char text[MARK_TEXT_BYTES];
    mark_text((struct mark){s->id, s->held + 1}, text);
    tracef(TRACE_ERROR,
           "stream frozen at %s (origin %.*s): its next batch contradicts the messages that are "
           "stored here, which are kept. The same broker.db ran as two brokers: stop one, and "
           "start it with an empty data folder",
           text, STR_ARG(s->origin));
    s->frozen = true;
    j->frozen_count++;
}

/* ---- on disk ---- */

static void
set_floor(struct stream *s, const struct stream_floor *f)
{
    struct mark_list *owed = kept(f->owed);
    blob_drop(s->floor_owed);
    s->floor         = f->floor;
    s->floor_chain   = f->chain;
    s->floor_stamp   = f->stamp;
    s->floor_owed    = owed;
    s->floor_expired = f->expired;
}

/* What a gap asks for is on disk with it; what a batch's past asked for was held. */
static void
owe_above(struct stream *s, const struct batch *b)
{
    blob_drop(s->visible_owed);
    s->visible_owed = NULL;
    if (batch_is_gap(b))
        s->visible_owed =
            s->owed_at == batch_last(b) ? kept(s->owed) : marks_list(b->deps, b->deps_count);
}

uint64_t
journal_show(struct journal *j, struct batch *b, bool late)
{
    struct stream *s = journal_find(j, b->stream);
    CHECK(s && b->first == s->visible + 1 && batch_last(b) <= s->held);
    bool jumps = batch_is_gap(b) && s->floor == s->visible;
    owe_above(s, b);
    if (jumps) {
        set_floor(s, &(struct stream_floor){b->stream, batch_last(b), b->chain, batch_stamp(b),
                                            s->visible_owed,
                                            batch_expired_at_floor(b, s->floor_expired)});
        j->floor_moves++;
    }
    if (batch_is_gap(b)) {
        s->gap             = batch_last(b);
        j->has_stored_hole = true;
    }
    s->visible            = batch_last(b);
    s->is_retired_on_disk = false;
    s->visible_chain      = b->chain;
    s->visible_stamp      = batch_stamp(b);
    s->came               = j->passed;
    if (batch_is_gap(b) && b->age_ms <= j->retire_ms)
        s->came.ms -= (int64_t)b->age_ms;
    if (s->owed && s->visible > s->owed_at) { /* what it asked for was held */
        blob_drop(s->owed);
        s->owed = NULL;
    }
    uint64_t stamp_before = j->stamp;
    if (s->visible_stamp > j->stamp)
        j->stamp = s->visible_stamp;

    enum err e = vector_set(&j->visible, (struct mark){s->id, s->visible});
    CHECK(e == ERR_OK); /* no more marks than streams */
    journal_note_change(j, s);
    if (list_is_empty(&s->deps_dirty))
        list_push_back(&j->deps_dirty, &s->deps_dirty);

    uint64_t lsn = j->lsn + 1;
    j->lsn += batch_lsns(b);
    j->tail.lsn_pinned                         = j->durable_lsn + 1;
    tail_push(&j->tail, b, late)->stamp_before = stamp_before;
    return lsn;
}

void
journal_stored(struct journal *j, const struct batch *b, uint64_t lsn)
{
    struct stream *s = journal_find(j, b->stream);
    CHECK(s && lsn == j->durable_lsn + 1 && lsn <= j->lsn);
    s->durable = batch_last(b);
    CHECK(vector_set(&j->durable, (struct mark){s->id, s->durable}) == ERR_OK);
    if (batch_stamp(b) > j->durable_stamp)
        j->durable_stamp = batch_stamp(b);
    j->durable_lsn += batch_lsns(b);
    j->tail.lsn_pinned = j->durable_lsn + 1;
    journal_note_change(j, s);
}

void
journal_persist(struct journal *j, struct batch *b, uint64_t lsn, bool late)
{
    journal_show(j, b, late);
    journal_stored(j, b, lsn);
}

/* How many visible messages `have` does not hold. */
static uint64_t
missing_count(const struct journal *j, const struct vector *have)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < j->visible.count; i++) {
        uint64_t seq = vector_seq(have, j->visible.at[i].stream);
        if (seq < j->visible.at[i].seq)
            n += j->visible.at[i].seq - seq;
    }
    return n;
}

uint64_t
journal_first_missing(const struct journal *j, const struct vector *have)
{
    uint64_t            missing = missing_count(j, have), lowest = j->lsn + 1;
    const struct batch *oldest = j->tail.count > 0 ? tail_item(&j->tail, 0)->batch : NULL;
    if (oldest && vector_seq(have, oldest->stream) < oldest->first - 1)
        return 0; /* the search would pass the whole tail in vain */
    for (uint32_t i = j->tail.count; i > 0 && missing > 0; i--) {
        const struct tail_item *t   = tail_item(&j->tail, i - 1);
        uint64_t                seq = vector_seq(have, t->batch->stream);
        if (seq >= batch_last(t->batch))
            continue;
        uint64_t skip = seq >= t->batch->first ? seq - t->batch->first + 1 : 0;
        lowest        = t->lsn + (batch_is_gap(t->batch) ? 0 : skip);
        missing -= batch_last(t->batch) - t->batch->first + 1 - skip;
    }
    return missing == 0 ? lowest : 0;
}

void
journal_vector_before(const struct journal *j, uint64_t lsn, struct vector *v)
{
    CHECK(lsn >= j->tail.lsn_first);
    enum err e = vector_copy(v, &j->visible);
    CHECK(e == ERR_OK);
    for (uint32_t i = j->tail.count; i > 0; i--) {
        const struct tail_item *t    = tail_item(&j->tail, i - 1);
        uint64_t                last = t->lsn + batch_lsns(t->batch) - 1;
        if (last < lsn)
            break;
        uint64_t keep = t->lsn < lsn ? lsn - t->lsn : 0;
        e             = vector_set(v, (struct mark){t->batch->stream, t->batch->first + keep - 1});
        CHECK(e == ERR_OK);
    }
}

/* ---- deps of the next own batch ---- */

static uint32_t
sorted_insert(struct mark *deps, uint32_t n, struct mark m)
{
    uint32_t i = n;
    for (; i > 0 && deps[i - 1].stream > m.stream; i--)
        deps[i] = deps[i - 1];
    deps[i] = m;
    return n + 1;
}

uint32_t
journal_deps(struct journal *j, bool all, struct mark *deps, uint32_t deps_max)
{
    uint32_t n = 0;
    if (all) {
        for (uint32_t i = 0; i < j->visible.count; i++) {
            const struct stream *s = journal_find(j, j->visible.at[i].stream);
            if (!s->live && n < deps_max)
                deps[n++] = j->visible.at[i];
        }
    }
    LIST_EACH(node, &j->deps_dirty)
    {
        struct stream *s = LIST_OF(node, struct stream, deps_dirty);
        if (!all && !s->live) {
            CHECK(n < deps_max);
            n = sorted_insert(deps, n, (struct mark){s->id, s->visible});
        }
        list_remove(&s->deps_dirty);
    }
    return n;
}

/* ---- retention ---- */

bool
journal_may_be_retired(const struct journal *j, const struct stream *s)
{
    return j->retire_ms > 0 && !s->live && s->visible > s->floor &&
           j->passed.ms - s->came.ms >= (int64_t)j->retire_ms;
}

enum err
journal_floors(const struct journal *j, struct vector *v)
{
    const struct stream *s;
    vector_reset(v);
    for (uint32_t at = 0; (s = pool_next(&((struct journal *)(uintptr_t)j)->streams, &at));) {
        if (s->floor == 0)
            continue;
        enum err e = vector_raise(v, (struct mark){s->id, s->floor});
        if (e != ERR_OK)
            return e;
    }
    return ERR_OK;
}

/* Peers are told of the stream again. */
static void
move_retired_head(struct journal *j, struct retired *r, uint64_t head, uint64_t stamp)
{
    r->head    = head;
    r->stamp   = stamp;
    r->expired = 0;
    r->serial  = ++j->retirements;
}

/* A stream that goes on after all (its batch is on its way to the store, which takes it
 * back then) stays. */
static void
retire(struct journal *j, uint64_t id)
{
    struct stream *s = journal_find(j, id);
    if (s)
        s->is_retired_on_disk = s->floor == s->visible;
    if (!s || s->live || s->held != s->visible || s->floor != s->visible || is_awaited(s) ||
        j->retired.used - j->retired_told >= RETIRED_MAX + (s->revival > 0))
        return;
    drop_retired(j, find_retired(j, id));
    struct retired *r = add_stored(j, &(struct stream_state){.stream        = id,
                                                             .head          = s->visible,
                                                             .floor         = s->floor,
                                                             .chain         = s->visible_chain,
                                                             .floor_chain   = s->floor_chain,
                                                             .stamp         = s->visible_stamp,
                                                             .floor_stamp   = s->floor_stamp,
                                                             .floor_expired = s->floor_expired,
                                                             .waived        = s->waived_durable,
                                                             .origin        = s->origin,
                                                             .frozen        = s->frozen,
                                                             .floor_owed    = s->floor_owed});
    if (r && s->over_at > r->head)
        move_retired_head(j, r, s->over_at, s->over_stamp);
    remove_stream(j, s);
    enum err e = vector_set(&j->visible, (struct mark){id, 0});
    CHECK(e == ERR_OK);
    CHECK(vector_set(&j->durable, (struct mark){id, 0}) == ERR_OK);
}

uint64_t
journal_retire_postponed(struct journal *j, uint32_t *at)
{
    for (const struct stream *s; (s = pool_next(&j->streams, at));) {
        uint64_t id = s->id;
        if (!s->is_retired_on_disk)
            continue;
        retire(j, id);
        if (journal_retired(j, id))
            return id;
    }
    return 0;
}

/* Nothing of it ever came, and what waits for it, if anything, waits anew.  What depends on it
 * is waived once more. */
static void
forget_waived(struct journal *j, uint64_t id)
{
    struct stream *s = journal_find(j, id);
    if (!s || s->live || s->held > 0 || s->frozen)
        return;
    s->waived = s->waived_durable = 0;
    remove_stream(j, s);
}

static void
forget(struct journal *j, uint64_t id)
{
    if (journal_retired(j, id))
        drop_retired(j, find_retired(j, id));
    else
        forget_waived(j, id);
}

/* Cursors do not say where they have dropped a stream.  The lowest head hides no message. */
static void
note_retired_head(struct journal *j, struct stream *s, uint64_t head, uint64_t stamp)
{
    struct retired *r = find_retired(j, s->id);
    if (r && r->head <= head)
        return;
    if (r)
        move_retired_head(j, r, head, stamp);
    else if (!add_retired(j, (struct retired){s->id, head, stamp, .is_told = true}))
        return;
    s->revival = ++j->revivals;
}

bool
journal_told_retired(struct journal *j, const struct retired *told, uint64_t shown)
{
    struct stream  *s = journal_find(j, told->id);
    struct retired *r = find_retired(j, told->id);
    if (!s && !r)
        return add_retired(j, (struct retired){told->id, told->head, told->stamp, .is_told = true});
    if (!s) {
        bool is_higher = told->head > r->head;
        if (is_higher)
            move_retired_head(j, r, told->head, told->stamp);
        return is_higher;
    }
    if (s->held > told->head || shown > told->head || (s->live && s->held == told->head)) {
        note_retired_head(j, s, told->head, told->stamp);
        return false;
    }
    if (s->live || s->over_at >= told->head)
        return false;
    s->over_at    = told->head;
    s->over_stamp = told->stamp;
    return true;
}

void
journal_pass_retired(struct journal *j, uint64_t stream)
{
    const struct retired *r = journal_retired(j, stream);
    if (r && r->stamp > j->stamp)
        j->stamp = r->stamp;
    if (r && r->stamp > j->durable_stamp)
        j->durable_stamp = r->stamp;
}

void
journal_recover_ended(struct journal *j, const struct recovered *was)
{
    for (uint32_t i = 0; was && i < was->ended_count; i++) {
        const struct ended  *e = &was->ended[i];
        const struct retired r = {.id = e->stream, .head = e->head, .stamp = e->stamp};
        if (j->retire_ms > 0 && e->quiet_ms >= j->retire_ms)
            (void)journal_told_retired(j, &r, 0);
        journal_pass_retired(j, e->stream);
    }
}

/* The disk has the stream as retired until its next batch is stored. */
static void
revive(struct journal *j, struct retired *r)
{
    struct stream *s = add_stream(j, r->id);
    s->revival       = ++j->revivals;
    if (!r->stored)
        return;
    tracef(TRACE_INFO,
           "a member has messages of %.*s that this broker has missed for longer than its "
           "retention: it fetches those that are left",
           STR_ARG(r->stored->origin));
    restore_stream(j, s, r->stored);
    CHECK(vector_set(&j->durable, (struct mark){s->id, s->durable}) == ERR_OK);
    s->came               = j->passed;
    s->is_retired_on_disk = true;
    j->floor_moves++;
    j->is_waived |= s->waived > s->held;
    r->head    = s->visible;
    r->stamp   = s->visible_stamp;
    r->expired = s->floor_expired;
    drop_stored(r);
}

void
journal_revive(struct journal *j, struct mark m)
{
    struct stream  *s = journal_find(j, m.stream);
    struct retired *r = s ? NULL : find_retired(j, m.stream);
    if (s && s->over_at > 0 && s->over_at < m.seq) {
        note_retired_head(j, s, s->over_at, s->over_stamp);
        s->over_at = 0;
    }
    if (r && r->head < m.seq && may_revive(j, r))
        revive(j, r);
}

void
journal_retain(struct journal *j, const struct retained *r)
{
    for (uint32_t i = 0; i < r->count; i++) {
        struct stream *s = journal_find(j, r->floor[i].stream);
        if (!s || r->floor[i].floor <= s->floor)
            continue;
        set_floor(s, &r->floor[i]);
        j->floor_moves++;
        journal_note_change(j, s);
    }
    if (r->lsn_first > j->lsn_first)
        j->lsn_first = r->lsn_first;
    tail_drop_below(&j->tail, j->lsn_first);
    for (uint32_t i = 0; i < r->retired_count; i++)
        retire(j, r->retired[i]);
    for (uint32_t i = 0; i < r->forgotten_count; i++)
        forget(j, r->forgotten[i]);
}
