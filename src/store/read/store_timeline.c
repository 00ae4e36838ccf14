/* store_timeline.c - the reader's list of the earliest and the latest time in each part of the log.
 *
 * The list is a copy of the times in `segments`, so that a walk skips a segment in a nanosecond
 * instead of a microsecond.  It takes 6 KB for a million messages.  Where a segment has no times,
 * because it is damaged or an older release wrote it, they are computed from its rows.  The spans
 * follow each other without holes.  The last one may be the *tail*: the rows that have no segment
 * yet, which each walk would have to scan.  The tail grows with the log, until a segment replaces
 * it. */
#include "store/read/store_reader.h"

#include "base/mem.h"

#include <string.h>

/* Returns the index of the first span that ends at or after `lsn`, or t->count. */
static size_t
find_span(const struct timeline *t, uint64_t lsn)
{
    size_t low = 0, high = t->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (t->span[middle].last < lsn)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void
append_span(struct store_reader *r, struct timeline_span span)
{
    struct timeline *t       = &r->timeline;
    size_t           removed = find_span(t, r->log_first);
    if (removed > 0) {
        t->count -= removed;
        memmove(t->span, t->span + removed, t->count * sizeof span);
    }
    if (t->count == t->cap) {
        t->cap  = 2 * t->cap + 16;
        t->span = mem_resize(t->span, t->cap * sizeof span);
    }
    t->span[t->count++] = span;
}

/* Computes the times of the rows from `first` on, and shortens the span to bound the work. */
static enum err
measure_span(struct store_reader *r, uint64_t first, struct timeline_span *span)
{
    sqlite3_stmt *q = r->sql[READ_TIMES];
    if (span->last - first >= SEGMENT_ROWS_MAX)
        span->last = first + SEGMENT_ROWS_MAX - 1;
    sql_bind_u64(q, 1, first);
    sql_bind_u64(q, 2, span->last);
    enum err e = read_first(r, q);
    if (e != ERR_OK)
        return e;
    span->times = (struct time_span){{sqlite3_column_int64(q, 0)}, {sqlite3_column_int64(q, 1)}};
    r->work += (uint32_t)(span->last - first + 1);
    sqlite3_reset(q);
    return ERR_OK;
}

/* Extends the tail, which begins at `first`, to `lsn_last`.  It is empty if tail.last < first. */
static enum err
append_tail(struct store_reader *r, uint64_t first, struct timeline_span tail, uint64_t lsn_last)
{
    struct timeline_span more = {.last = lsn_last};
    enum err             e    = ERR_OK;
    if (tail.last < first)
        tail = (struct timeline_span){first - 1, {{INT64_MAX}, {INT64_MIN}}};
    if (tail.last < lsn_last && (e = measure_span(r, tail.last + 1, &more)) == ERR_OK) {
        tail.last = more.last;
        if (more.times.earliest.ms < tail.times.earliest.ms)
            tail.times.earliest = more.times.earliest;
        if (more.times.latest.ms > tail.times.latest.ms)
            tail.times.latest = more.times.latest;
    }
    r->timeline.has_tail = tail.last >= first;
    if (r->timeline.has_tail)
        append_span(r, tail);
    return e;
}

enum err
timeline_extend(struct store_reader *r, uint64_t lsn_last)
{
    struct timeline        *t    = &r->timeline;
    const struct index_run *run  = &r->run;
    struct timeline_span    tail = t->has_tail ? t->span[--t->count] : (struct timeline_span){0};
    uint64_t                next = t->count > 0 ? t->span[t->count - 1].last + 1 : 0;
    enum err                e    = ERR_OK;
    if (next < r->log_first)
        next = r->log_first;
    t->has_tail = false;
    index_begin(r);
    while (e == ERR_OK && r->work < WORK_WALK_STEP) {
        e                              = index_seek(r, next);
        bool                 is_inside = run->row.first <= next;
        struct timeline_span span = {is_inside ? run->row.last : run->row.first - 1, run->times};
        if (e != ERR_OK || span.last > lsn_last)
            break;
        if (!is_inside || !run->is_indexed || !run->has_times)
            e = measure_span(r, next, &span);
        if (e == ERR_OK)
            append_span(r, span);
        next      = span.last + 1;
        tail.last = 0;
    }
    index_end(r);
    return e == ERR_OK && r->work < WORK_WALK_STEP ? append_tail(r, next, tail, lsn_last) : e;
}

static bool
is_outside(const struct timeline_span *span, const struct store_walk *w)
{
    return span->times.latest.ms < w->since.ms || span->times.earliest.ms >= w->until.ms;
}

void
timeline_skip(const struct timeline *t, struct store_walk *w)
{
    size_t i = find_span(t, w->is_backward ? w->high - 1 : w->low);
    while (w->low < w->high && i < t->count && is_outside(&t->span[i], w)) {
        if (w->is_backward) {
            uint64_t first = i > 0 ? t->span[--i].last + 1 : 0;
            w->high        = first > w->low ? first : w->low;
        } else {
            uint64_t next = t->span[i++].last + 1;
            w->low        = next < w->high ? next : w->high;
        }
    }
}
