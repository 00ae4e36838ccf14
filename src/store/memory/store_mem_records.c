/* store_mem_records.c - the records of the simulator's in-memory store.
 *
 * The rows are an array sorted by key.  They follow the same rules as the SQLite store's table: see
 * store/records/store_record_table.h. */
#include "store/memory/store_mem_part.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"

#include <string.h>

/* ---- rows ---- */

static const struct record *
row_at(const struct store_mem *m, uint32_t i)
{
    return m->record[i].of->row;
}

/* Returns the index of the key, or the index at which it would be inserted. */
static uint32_t
lower_bound(const struct store_mem *m, struct str key)
{
    uint32_t i = 0;
    while (i < m->record_count && str_compare(row_at(m, i)->key, key) < 0)
        i++;
    return i;
}

static void
drop_row(struct store_mem *m, uint32_t i)
{
    blob_drop(m->record[i].of);
    m->record_count--;
    memmove(&m->record[i], &m->record[i + 1], (m->record_count - i) * sizeof *m->record);
}

static bool
is_newer(const struct record *a, const struct record *b)
{
    if (a->ended != b->ended)
        return a->ended;
    if (a->lamport != b->lamport)
        return a->lamport > b->lamport;
    if (a->mark.stream != b->mark.stream)
        return a->mark.stream > b->mark.stream;
    return a->mark.seq >= b->mark.seq;
}

static bool
is_below(struct str key, struct str above)
{
    return key.n > above.n && str_starts(key, above) && key.p[above.n] == '/';
}

static void
put_record(struct store_mem *m, const struct record *r, uint64_t lsn)
{
    for (uint32_t i = 0; i < m->record_count; i++)
        if (row_at(m, i)->ended && is_below(r->key, row_at(m, i)->key))
            return;
    uint32_t at     = lower_bound(m, r->key);
    bool     is_old = at < m->record_count && str_eq(row_at(m, at)->key, r->key);
    if (is_old && !is_newer(r, row_at(m, at)))
        return;
    struct record_set *of = record_set_copy(&(struct record_set){.row = r, .rows = 1});
    if (is_old)
        drop_row(m, at);
    if (m->record_count == m->record_cap) {
        m->record_cap = m->record_cap * 2 + 16;
        m->record     = mem_resize(m->record, m->record_cap * sizeof *m->record);
    }
    memmove(&m->record[at + 1], &m->record[at], (m->record_count - at) * sizeof *m->record);
    m->record[at] = (struct mem_record){of, lsn};
    m->record_count++;
    for (uint32_t i = m->record_count; r->ended && i-- > 0;)
        if (is_below(row_at(m, i)->key, r->key))
            drop_row(m, i);
}

void
mem_record_take(struct store_mem *m, const struct batch *b, uint32_t i, uint64_t lsn)
{
    const struct mem_stream *st = mem_stream_find(m, b->stream);
    struct record            r  = {.mark = {b->stream, b->first + i}, .wall = b->wall};
    r.lamport                   = b->lamport_first + i;
    r.origin                    = b->origin.n > 0 || !st ? b->origin : st->state.origin;
    enum record_kind kind       = record_of(b->msg[i].headers, &r.key);
    if (kind == RECORD_NONE)
        return;
    if (b->msg[i].body.n > 0 && missed_is_from_peer(&m->missed, r.mark))
        return;
    r.ended = kind == RECORD_ENDS;
    r.body  = r.ended ? (struct str){0} : b->msg[i].body;
    put_record(m, &r, lsn);
}

void
mem_records_retain(struct store_mem *m, uint64_t below)
{
    for (uint32_t i = m->record_count; i-- > 0;)
        if (row_at(m, i)->body.n == 0 && !row_at(m, i)->ended && m->record[i].lsn < below)
            drop_row(m, i);
}

/* ---- which messages the rows reflect ---- */

void
mem_records_miss(struct store_mem *m, uint64_t stream, uint64_t first, uint64_t last)
{
    missed_add(&m->missed, stream, first, last);
}

static uint64_t
head_of(const struct store_mem *m, uint64_t stream)
{
    const struct mem_stream *st = mem_stream_find(m, stream);
    return st ? st->state.head : 0;
}

/* ---- comparison with a peer ---- */

void
mem_records_apply(struct store_mem *m, const struct record_set *set)
{
    for (uint32_t i = m->record_count; i-- > 0;) {
        const struct record *own   = row_at(m, i);
        bool                 is_in = false;
        for (uint32_t k = 0; k < set->spans; k++)
            is_in |= record_span_has(&set->span[k], own->key);
        if (is_in && own->body.n > 0 && record_set_deletes(set, own))
            drop_row(m, i);
    }
    for (uint32_t i = 0; i < set->rows; i++)
        if (set->row[i].ended ||
            !missed_is_reflected(&m->missed, set->row[i].mark, head_of(m, set->row[i].mark.stream)))
            put_record(m, &set->row[i], m->lsn);
    bool is_complete = set->ends || (set->after.n == 0 && set->upto.n == 0);
    for (uint32_t i = 0; is_complete && i < set->seens; i++)
        missed_adopt_peer_rows(&m->missed, set->seen[i], head_of(m, set->seen[i].stream));
    for (uint32_t i = 0; is_complete && i < set->runs; i++)
        missed_remove(&m->missed, &set->run[i]);
}

struct cursor {
    const struct store_mem *m;
    uint32_t                at;
};

static bool
next_row(void *ctx, struct record *r)
{
    struct cursor *c = ctx;
    while (c->at < c->m->record_count) {
        *r = *row_at(c->m, c->at++);
        if (r->body.n > 0 || r->ended)
            return true;
    }
    return false;
}

/* Lists the messages between each missed range and the next one, or the stream's head. */
static void
list_runs(const struct store_mem *m, struct record_set *set, struct arena *arena)
{
    const struct missed_set *all = &m->missed;
    struct missed           *run = arena_take(arena, (all->count + 1) * sizeof *run);
    for (uint32_t i = 0; i < all->count && set->runs < RECORD_RUNS_MAX; i++) {
        const struct missed *hole    = &all->at[i];
        bool                 is_last = i + 1 == all->count || hole[1].stream != hole->stream;
        uint64_t             last    = is_last ? head_of(m, hole->stream) : hole[1].first - 1;
        if (hole->first > 0 && last > hole->last)
            run[set->runs++] = (struct missed){hole->stream, hole->last + 1, last};
    }
    set->run = run;
}

struct record_set *
mem_records_read(const struct store_mem *m, const struct read *read)
{
    const struct record_set *about = read->want_ctx;
    struct cursor            c     = {m, 0};
    struct arena             arena;
    while (c.at < m->record_count && str_compare(row_at(m, c.at)->key, about->after) <= 0)
        c.at++;
    if (read->start == READ_SUMS)
        return record_set_ask(about->after, next_row, &c);
    arena_init(&arena);
    struct record_set        set = record_set_answer(about, next_row, &c, &arena);
    const struct missed_set *all = &m->missed;
    struct mark *seen = arena_take(&arena, (m->stream_count + all->count) * sizeof *seen);
    uint32_t     s = 0, p = 0;
    while (s < m->stream_count || p < all->count) { /* merges two lists sorted by stream */
        uint64_t one   = s < m->stream_count ? m->stream[s].state.stream : UINT64_MAX;
        uint64_t other = p < all->count ? all->at[p].stream : UINT64_MAX;
        uint64_t next  = one < other ? one : other;
        s += one == next;
        while (p < all->count && all->at[p].stream == next)
            p++;
        seen[set.seens] = (struct mark){next, missed_upto(all, next, head_of(m, next))};
        set.seens += seen[set.seens].seq > 0;
    }
    set.seen = seen;
    list_runs(m, &set, &arena);
    struct record_set *out = record_set_copy(&set);
    arena_fini(&arena);
    return out;
}

struct record_set *
mem_records_below(const struct store_mem *m, const struct located_list *list)
{
    struct str        prefixes = list->below;
    struct record_set set      = {0};
    struct record    *row      = mem_new((m->record_count + 1) * sizeof *row);
    while (prefixes.n > 0) {
        size_t n = str_index(prefixes, '\n');
        for (uint32_t i = 0; i < m->record_count; i++)
            if (str_starts(row_at(m, i)->key, str_cut(prefixes, 0, n)) &&
                (row_at(m, i)->body.n > 0 || (list->wants_ends && row_at(m, i)->ended)))
                row[set.rows++] = *row_at(m, i);
        prefixes = str_cut(prefixes, n + 1, prefixes.n);
    }
    set.row                = row;
    struct record_set *out = record_set_copy(&set);
    mem_free(row);
    return out;
}

/* ---- freeing, copying and inspecting ---- */

void
mem_records_fini(struct store_mem *m)
{
    while (m->record_count > 0)
        drop_row(m, m->record_count - 1);
    mem_free(m->record);
    missed_fini(&m->missed);
}

void
mem_records_copy(struct store_mem *to, const struct store_mem *from)
{
    to->record       = mem_new((from->record_count + 1) * sizeof *to->record);
    to->record_count = from->record_count;
    to->record_cap   = from->record_count + 1;
    for (uint32_t i = 0; i < from->record_count; i++) {
        to->record[i] = from->record[i];
        blob_keep(to->record[i].of);
    }
    to->missed = (struct missed_set){0};
    for (uint32_t i = 0; i < from->missed.count; i++)
        missed_append(&to->missed, &from->missed.at[i]);
}

const struct record *
store_mem_record(const struct store_mem *m, uint32_t i)
{
    return i < m->record_count ? row_at(m, i) : NULL;
}
