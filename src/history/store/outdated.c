#include "history/store/outdated.h"

#include "base/mem.h"
#include "history/store/row_walk.h"

enum { RANGES_MAX = 8192 }; /* besides one for each series; beyond that, the marks are coarsened */

/* ---- the marks ---- */

static struct id_range
hours_of(const struct kept_series *s, struct span times)
{
    times = span_common(times, SPAN_ALL);
    if (span_is_empty(times))
        return (struct id_range){(uint64_t)s->id, 1, 0};
    return (struct id_range){(uint64_t)s->id, (uint64_t)((times.from + FAR_MS) / HOUR_MS + 1),
                             (uint64_t)((times.until - 1 + FAR_MS) / HOUR_MS + 1)};
}

struct span
outdated_times(const struct id_range *r)
{
    return (struct span){(int64_t)(r->first - 1) * HOUR_MS - FAR_MS,
                         (int64_t)r->last * HOUR_MS - FAR_MS};
}

struct span
outdated_find(const struct statistics *st, const struct kept_series *s, struct span times)
{
    const struct ids *marks = &st->outdated.marks;
    struct span       found = SPAN_NONE;
    if (s) {
        const struct id_range hull = ids_hull(marks, hours_of(s, times));
        return hull.first <= hull.last ? outdated_times(&hull) : SPAN_NONE;
    }
    IDS_EACH (r, marks)
        found = span_hull(found, span_common(outdated_times(r), times));
    return found;
}

/* A query visits only the days of a series, so they include its marks. */
static void
add_marks(struct statistics *st, struct kept_series *s, struct span times)
{
    struct outdated *o = &st->outdated;
    ids_add(&o->marks, hours_of(s, times));
    ids_remove(&o->imported, hours_of(s, times));
    if (o->marks.count > RANGES_MAX + st->fields.count) {
        ids_coarsen(&o->marks);
        ids_clear(&o->imported);
    }
    catalog_extend(st, s, times.from);
    catalog_extend(st, s, times.until - 1);
    st->change_count++;
}

static void
remove_marks(struct statistics *st, struct id_range hours)
{
    st->change_count += ids_meet(&st->outdated.marks, hours);
    ids_remove(&st->outdated.marks, hours);
    ids_remove(&st->outdated.imported, hours);
}

void
outdated_mark(struct statistics *st, struct kept_series *s, struct span times)
{
    const struct id_range hours = hours_of(s, times);
    if (s == &s->topic->messages || span_is_empty(times))
        return;
    add_marks(st, s, times);
    ids_remove(&st->outdated.confirmed, hours);
    keeper_widen_hole(st, outdated_times(&hours));
}

void
outdated_load(struct statistics *st, struct str bytes)
{
    struct outdated *o = &st->outdated;
    if (bytes.n > 0 && !(ids_read(&o->marks, &bytes) && ids_read(&o->imported, &bytes)))
        keeper_fail(st, ERR_CORRUPT);
    IDS_EACH (r, &o->marks)
        if (r->last > 2 * FAR_MS / HOUR_MS)
            keeper_fail(st, ERR_CORRUPT);
    if (st->error != ERR_OK)
        outdated_clear(o);
    outdated_limit_unsure(st, (struct span){st->state.hole_from_ms, st->state.hole_until_ms});
    keeper_widen_hole(st, outdated_find(st, NULL, SPAN_ALL));
}

void
outdated_save(struct statistics *st, struct buf *out)
{
    struct outdated *o    = &st->outdated;
    struct ids       kept = {0};
    IDS_EACH (r, &o->marks) {
        const struct kept_series *s = catalog_by_id(st, (int64_t)r->stream);
        const struct span times = s ? span_common(outdated_times(r), series_days(s)) : SPAN_NONE;
        if (s)
            ids_add(&kept, hours_of(s, (struct span){time_max(times.from, st->state.kept_from_ms),
                                                     times.until}));
    }
    ids_clear(&o->marks);
    o->marks = kept;
    ids_intersect(&o->imported, &o->marks);
    ids_write(&o->marks, out);
    ids_write(&o->imported, out);
}

void
outdated_clear(struct outdated *o)
{
    ids_clear(&o->marks);
    ids_clear(&o->imported);
    ids_clear(&o->whole);
    ids_clear(&o->import_hours);
    ids_clear(&o->import_ids);
    ids_clear(&o->doubted);
    ids_clear(&o->confirmed);
}

void
outdated_inherit(struct statistics *st, const struct statistics *old)
{
    IDS_EACH (r, &old->outdated.marks) {
        const struct kept_series *was = catalog_by_id(old, (int64_t)r->stream);
        struct kept_series       *s =
            was ? catalog_admit(st, was->topic->name, was->field, STATISTICS_FIELDS_MAX) : NULL;
        if (s)
            outdated_mark(st, s, outdated_times(r));
    }
}

struct span
outdated_unsure(const struct statistics *st)
{
    return (struct span){st->state.unsure_from_ms, st->state.unsure_until_ms};
}

static void
set_unsure(struct statistics *st, struct span times)
{
    if (span_is_empty(times))
        times = (struct span){0, 0};
    st->change_count +=
        times.from != st->state.unsure_from_ms || times.until != st->state.unsure_until_ms;
    st->state.unsure_from_ms  = times.from;
    st->state.unsure_until_ms = times.until;
}

void
outdated_add_unsure(struct statistics *st, struct span times)
{
    times = span_common(times, (struct span){st->state.kept_from_ms, FAR_MS});
    keeper_widen_hole(st, times);
    if (!st->settings.is_alone)
        set_unsure(st, span_hull(times, outdated_unsure(st)));
}

void
outdated_limit_unsure(struct statistics *st, struct span times)
{
    set_unsure(st, span_common(times, outdated_unsure(st)));
}

/* ---- changes ---- */

/* An open hour has only steps. */
static struct span
find_row_times(const struct statistics *st, int64_t ms)
{
    return span_around(ms, ms < st->state.closed_until_ms ? HOUR_MS : STEP_MS);
}

static uint64_t
read_row_count(struct statistics *st, struct kept_series *s, struct span row)
{
    enum row_table table = row.until - row.from == HOUR_MS ? HOURS : STEPS;
    rows_flush_series(st, s);
    return rows_get(st, table, s, time_index(row.from, row_ms(table))).count;
}

bool
outdated_check_rows(struct statistics *st, struct kept_topic *t, int64_t ms)
{
    const struct span row    = find_row_times(st, ms);
    uint64_t         *counts = NULL;
    uint32_t          index  = 0;
    if (t->checked.from == row.from && t->checked.until == row.until)
        return t->has_bare_row;
    if (ids_meet(&st->outdated.whole, hours_of(&t->messages, row)))
        return false;
    t->has_bare_row = false;
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        const uint64_t count = read_row_count(st, s, row);
        if (count > 0 && !counts)
            counts = derive_count_readings(st, t, row, NULL);
        index++;
        s->is_bare = count > 0 && count > counts[index];
        t->has_bare_row |= s->is_bare;
    }
    const bool has_rows = counts != NULL;
    mem_free(counts);
    t->checked = row;
    if (st->outdated.whole.count > RANGES_MAX)
        ids_clear(&st->outdated.whole);
    if (has_rows && !t->has_bare_row && row.until - row.from == HOUR_MS)
        ids_add(&st->outdated.whole, hours_of(&t->messages, row));
    return t->has_bare_row;
}

void
outdated_forget_checks(struct statistics *st, struct kept_topic *t)
{
    t->checked = SPAN_NONE;
    ids_remove(&st->outdated.whole, id_range_of_stream((uint64_t)t->messages.id));
}

/* A fetched reading is usually in its row already, unless the broker has missed its message. */
void
outdated_note_sample(struct statistics *st, struct kept_topic *t, const struct sample *s,
                     enum sample_source source)
{
    bool may_be_uncounted =
        source == SAMPLE_NEW || (source == SAMPLE_FETCHED && span_has(outdated_unsure(st), s->ms) &&
                                 ids_meet(&st->lacking, id_range_of(s->id)));
    if (!t || !may_be_uncounted || !outdated_check_rows(st, t, s->ms))
        return;
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        struct kept_series *series = catalog_series(st, t, r->field);
        if (series && series->is_bare && (s->is_point || reading_is_number(r)))
            outdated_mark(st, series, span_around(s->ms, 1));
    }
}

void
outdated_note_imported(struct statistics *st, struct kept_topic *t, const struct sample *s)
{
    struct outdated  *o    = &st->outdated;
    const struct span hour = span_around(s->ms, HOUR_MS);
    if (!t || (!outdated_check_rows(st, t, s->ms) && o->marks.count == 0))
        return;
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        struct kept_series *series = catalog_series(st, t, r->field);
        if (!series || ids_meet(&o->import_hours, hours_of(series, hour)))
            continue;
        bool was_marked = ids_meet(&o->marks, hours_of(series, hour));
        if (!was_marked && !series->is_bare)
            continue;
        outdated_mark(st, series, hour);
        ids_add(&o->import_hours, hours_of(series, hour));
        ids_add(&o->import_hours, hours_of(&t->messages, hour));
        if (!was_marked)
            ids_add(&o->imported, hours_of(series, hour));
    }
}

/* Ends the marks of the rows that have only the import's readings now.  A peer that still has the
 * earlier readings has added the import to them, and so has the better row.  Returns true if a mark
 * stays. */
static bool
accept_replaced_rows(struct statistics *st, struct kept_topic *t, struct span hour)
{
    uint64_t *counts   = derive_count_readings(st, t, hour, &st->outdated.import_ids);
    uint32_t  index    = 0;
    bool      has_mark = false;
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        const uint64_t count = counts[++index];
        if (!ids_meet(&st->outdated.import_hours, hours_of(s, hour)))
            continue;
        if (count > 0 && count == read_row_count(st, s, hour)) {
            remove_marks(st, hours_of(s, hour));
            outdated_add_unsure(st, hour);
        } else {
            has_mark = true;
        }
    }
    mem_free(counts);
    return has_mark;
}

/* An hour may continue in the import's next message, which then counts together with this one. */
void
outdated_end_import(struct statistics *st, struct kept_topic *t, struct mark id)
{
    struct outdated *o         = &st->outdated;
    bool             continues = false;
    if (!t || t->messages.id != o->import_topic)
        ids_clear(&o->import_ids);
    ids_add(&o->import_ids, id_range_of(id));
    IDS_EACH (r, &o->import_hours)
        for (int64_t ms = outdated_times(r).from;
             t && r->stream == (uint64_t)t->messages.id && ms < outdated_times(r).until;
             ms += HOUR_MS)
            continues = accept_replaced_rows(st, t, span_around(ms, HOUR_MS));
    o->import_topic = continues ? t->messages.id : 0;
    ids_clear(&o->import_hours);
}

void
outdated_note_undo(struct statistics *st, const struct kept_series *s, struct span times)
{
    struct ids hours = {0};
    ids_add(&hours, hours_of(s, times));
    if (ids_meet(&st->outdated.imported, hours_of(s, times))) {
        ids_intersect(&hours, &st->outdated.imported);
        IDS_EACH (r, &hours)
            remove_marks(st, *r);
    }
    ids_clear(&hours);
}

void
outdated_mark_bare(struct statistics *st, struct kept_series *s, struct span times)
{
    struct row_walk walk = {s, .times = span_common(times, series_days(s))};
    rows_flush_series(st, s);
    for (int64_t ms = walk.times.from; ms < walk.times.until;) {
        const struct walked_row row = row_walk_get(st, &walk, ms);
        if (walked_row_is_bare(&row))
            outdated_mark(st, s, row.times);
        ms = row.times.until;
    }
}

/* A bare row has a remainder if it reaches beyond the times.  Any bare row may have one if the
 * deletion comes so late that readings which it spares have left the blocks. */
void
outdated_note_deletion(struct statistics *st, struct kept_series *s, struct span times,
                       int64_t spared_ms)
{
    times = span_common(times, SPAN_ALL);
    if (span_is_empty(times))
        return;
    if (spared_ms <= st->state.cut_at_ms ||
        ageing_is_overdue(st, s->topic, &(struct sample){spared_ms, .message_ms = spared_ms})) {
        outdated_mark_bare(st, s, times);
        return;
    }
    remove_marks(st, hours_of(s, (struct span){span_around(times.from - 1, HOUR_MS).until,
                                               time_floor(times.until, HOUR_MS)}));
    const int64_t ends[] = {times.from, times.until - 1};
    rows_flush_series(st, s);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        struct row_walk         walk = {s, .times = span_around(ends[i], 1)};
        const struct walked_row row  = row_walk_get(st, &walk, ends[i]);
        if (!walked_row_is_bare(&row))
            continue;
        enum row_table table = row.times.until - row.times.from == HOUR_MS ? HOURS : STEPS;
        if (row.times.from < times.from ||
            rows_get(st, table, s, time_index(ends[i], row_ms(table))).last_ms >= times.until)
            outdated_mark(st, s, row.times);
    }
}

/* ---- a pass from a peer ---- */

void
outdated_begin_pass(struct statistics *st)
{
    ids_clear(&st->outdated.doubted);
    ids_clear(&st->outdated.confirmed);
}

void
outdated_doubt(struct statistics *st, const struct kept_series *s, struct span times)
{
    if (ids_meet(&st->outdated.marks, hours_of(s, times)))
        ids_add(&st->outdated.doubted, hours_of(s, times));
}

void
outdated_keep(struct statistics *st, struct kept_series *s, struct span times)
{
    if (s == &s->topic->messages || span_is_empty(times))
        return;
    const struct id_range hours = hours_of(s, times);
    if (hours.first != hours.last || !ids_meet(&st->outdated.marks, hours))
        add_marks(st, s, times);
    outdated_doubt(st, s, times);
}

void
outdated_confirm(struct statistics *st, const struct kept_series *s, struct span row)
{
    if (ids_meet(&st->outdated.marks, hours_of(s, row)))
        ids_add(&st->outdated.confirmed, hours_of(s, row));
}

static bool
has_row(struct statistics *st, struct kept_series *s, int64_t ms)
{
    struct summary step[STEPS_AN_HOUR];
    return read_row_count(st, s, span_around(ms, HOUR_MS)) > 0 ||
           (ms >= st->state.closed_until_ms && rows_get_steps(st, s, ms / HOUR_MS, step).count > 0);
}

/* Only its marks have kept such a series in the catalog after a deletion. */
static bool
is_left_empty(struct statistics *st, struct kept_series *s, void *ended)
{
    const struct id_range all = id_range_of_stream((uint64_t)s->id);
    return ids_meet(ended, all) && !ids_meet(&st->outdated.marks, all) &&
           rows_first_ms(st, s) == FAR_MS;
}

void
outdated_end_pass(struct statistics *st, struct span vouched)
{
    struct outdated *o     = &st->outdated;
    struct ids       empty = {0};
    IDS_EACH (r, &o->marks) {
        struct kept_series *s     = catalog_by_id(st, (int64_t)r->stream);
        const struct span   times = span_common(outdated_times(r), vouched);
        for (int64_t ms = span_around(times.from - 1, HOUR_MS).until;
             s && ms + HOUR_MS <= times.until; ms += HOUR_MS) {
            const struct id_range hour = hours_of(s, span_around(ms, 1));
            if (!ids_meet(&o->confirmed, hour) && !has_row(st, s, ms))
                ids_add(&empty, hour);
        }
    }
    ids_unite(&o->confirmed, &empty);
    ids_subtract(&o->confirmed, &o->doubted);
    IDS_EACH (r, &o->confirmed)
        remove_marks(st, *r);
    if (empty.count > 0) {
        buffer_flush(st);
        catalog_remove(st, is_left_empty, &empty);
        st->erased_deletions = 0; /* the WAL may have the names of deleted series */
    }
    ids_clear(&empty);
    outdated_begin_pass(st);
}
