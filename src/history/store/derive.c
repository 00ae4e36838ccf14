/* derive.c - computes the rows of a topic from its blocks.
 *
 * A row is *bare* if it counts readings that the blocks lack: it comes from version 0.3.0, or its
 * readings have aged out, have expired or are damaged.  No flag says so, because the counts tell.
 * The blocks replace a row only if they have at least as many readings, including those that a
 * point hides.  So deriving never makes a chart poorer, and may happen any number of times.  A
 * caller that brings new readings to a bare row marks it first (outdated.h). */
#include "history/store/keeper.h"

#include "base/mem.h"

/* The fold of one series over the current step and the current hour. */
struct fold {
    struct kept_series *series;
    int64_t             step;
    struct summary      step_values;
    struct figures      hour;
    uint64_t surplus[ROW_TABLES]; /* hidden readings for which no visible number stands */
    uint64_t hidden_count;        /* the most that a row has counted at the current time */
    bool     skips_steps;
};

static void
end_row(struct statistics *st, struct fold *f, enum row_table table)
{
    const struct summary *values   = table == STEPS ? &f->step_values : &f->hour.values;
    int64_t               index    = table == STEPS ? f->step : time_index(f->step, STEPS_AN_HOUR);
    int64_t               from_ms  = row_span(table, index).from;
    uint64_t              count    = values->count + f->surplus[table];
    bool                  is_field = f->series != &f->series->topic->messages;
    f->surplus[table]              = 0;
    if (count == 0 || (table == STEPS && from_ms < topic_steps_from(st, f->series->topic)))
        return;
    const struct summary old = rows_get(st, table, f->series, index);
    if (table == HOURS && from_ms >= st->state.closed_until_ms) {
        /* Only a later clock has given this hour a row, which would outlast changes of its steps.
         */
        if (old.count > 0 && old.count <= count)
            rows_drop(st, table, f->series, index);
        return;
    }
    st->derived.row_count += is_field;
    st->derived.bare_count += is_field && old.count > count;
    if (old.count > count)
        return;
    bool is_same = rows_are_equal(&old, values) && (!is_field || old.last_ms == values->last_ms);
    st->derived.changed_count += is_field && !is_same;
    if (values->count == 0 || st->derivation.drops_rows)
        rows_drop(st, table, f->series, index);
    else if (table == HOURS && is_field)
        rows_put_figures(st, f->series, index, &f->hour);
    else if (!is_same)
        rows_put(st, table, f->series, index, values);
}

static void
move_to_step(struct statistics *st, struct fold *f, int64_t step)
{
    if (!f->skips_steps)
        end_row(st, f, STEPS);
    f->step_values = (struct summary){0};
    if (time_index(step, STEPS_AN_HOUR) != time_index(f->step, STEPS_AN_HOUR)) {
        end_row(st, f, HOURS);
        figures_reset(&f->hour);
    }
    f->step = step;
}

/* Points of one time never count together, so a repeated import cannot outweigh a bare row. */
static void
fold_reading(struct statistics *st, struct fold *f, const struct sample *s, const struct reading *r)
{
    bool is_number = reading_is_number(r);
    if (!span_has(row_span(STEPS, f->step), s->ms))
        move_to_step(st, f, time_index(s->ms, STEP_MS));
    if (r->is_hidden) {
        f->hidden_count += is_number && (!s->is_point || f->hidden_count == 0);
        return;
    }
    for (int table = 0; f->hidden_count > 0 && table < ROW_TABLES; table++)
        f->surplus[table] += f->hidden_count - is_number;
    f->hidden_count = 0;
    if (!is_number && !f->hour.has_ended && f->hour.values.count == 0)
        rows_add_end(st, f->series, s->ms);
    figures_add(&f->hour, s->ms, r);
    if (is_number) {
        const struct summary one = summary_of(reading_number(r), s->ms);
        summary_merge(&f->step_values, &one);
    }
}

/* Returns NULL if the field had no series when the derivation began. */
static struct fold *
find_fold(const struct statistics *st, struct str field)
{
    const struct derivation  *d = &st->derivation;
    const struct kept_series *s = catalog_series(st, d->topic, field);
    return s && s->fold_index < d->fold_count && d->folds[s->fold_index].series == s
               ? &d->folds[s->fold_index]
               : NULL;
}

static void
fold_samples(struct statistics *st, const struct samples *list)
{
    const struct derivation *d                         = &st->derivation;
    struct fold             *fold[SAMPLE_READINGS_MAX] = {0}; /* of the last sample's readings */
    for (size_t k = 0; k < list->count; k++) {
        const struct sample *s = &list->at[k];
        if (!s->is_point && d->fold_count > 1)
            fold_reading(st, d->folds, s, &(struct reading){0});
        for (uint32_t i = 0; i < s->count; i++) {
            const struct reading *r = &s->reading[i];
            if (k == 0 || i >= s[-1].count || !block_shares_field(r, &s[-1].reading[i]))
                fold[i] = find_fold(st, r->field);
            if (fold[i])
                fold_reading(st, fold[i], s, r);
        }
    }
}

static void
fold_stored_samples(struct statistics *st, int64_t until_ms)
{
    struct derivation *d    = &st->derivation;
    struct scan        scan = {.times = {d->until_ms, until_ms}, .applies_points = true};
    while (scan_next(st, d->topic, &scan))
        fold_samples(st, &scan.samples);
    scan_fini(&scan);
    d->until_ms = until_ms;
}

static void
begin_derivation(struct statistics *st, struct kept_topic *t, int64_t ms)
{
    struct derivation *d = &st->derivation;
    derive_finish(st);
    *d = (struct derivation){t, mem_new((t->field_count + 1) * sizeof *d->folds),
                             .until_ms = time_floor(ms, HOUR_MS)};
    SERIES_EACH (s, t) {
        rows_flush_series(st, s);
        s->fold_index                         = d->fold_count++;
        d->folds[s->fold_index].series        = s;
        d->folds[s->fold_index].hour.stale_ms = figures_stale_ms(t->rule.stale_after_ms);
    }
}

void
derive_finish(struct statistics *st)
{
    struct derivation *d = &st->derivation;
    if (!d->topic)
        return;
    fold_stored_samples(st, span_around(d->until_ms - 1, HOUR_MS).until);
    for (struct fold *f = d->folds; f < d->folds + d->fold_count; f++) {
        move_to_step(st, f, FAR_MS / STEP_MS);
        mem_free(f->hour.runs.at);
    }
    mem_free(d->folds);
    *d = (struct derivation){0};
}

/* Readings are counted as in fold_reading().  The derivation that may be open stays so. */
uint64_t *
derive_count_readings(struct statistics *st, struct kept_topic *t, struct span row,
                      const struct ids *only)
{
    struct scan scan   = {.times = row, .keeps_removed = true, .applies_points = true};
    uint64_t   *counts = mem_new(2 * (t->field_count + 1) * sizeof *counts);
    uint64_t   *hidden = counts + t->field_count + 1;
    uint32_t    index  = 0;
    SERIES_EACH (s, t) /* an open derivation has the same numbers */
        s->fold_index = index++;
    while (scan_next(st, t, &scan))
        for (const struct sample *s = scan.samples.at; s < scan.samples.at + scan.samples.count;
             s++)
            for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
                const struct kept_series *series    = catalog_series(st, t, r->field);
                const uint32_t            i         = series ? series->fold_index : 0;
                const bool                is_number = reading_is_number(r);
                if (only) {
                    counts[i] += is_number && !r->is_hidden && ids_meet(only, id_range_of(s->id));
                } else if (r->is_hidden) {
                    hidden[i] += is_number && (!s->is_point || hidden[i] == 0);
                } else {
                    counts[i] += hidden[i] > 0 ? hidden[i] : is_number;
                    hidden[i] = 0;
                }
            }
    scan_fini(&scan);
    return counts;
}

enum task { WRITE_ROWS, WRITE_HOURS, DROP_ROWS };

static void
derive_hours(struct statistics *st, struct kept_topic *t, struct span times, enum task task)
{
    times = span_common(times, (struct span){st->state.kept_from_ms, FAR_MS});
    if (span_is_empty(times))
        return;
    begin_derivation(st, t, times.from);
    st->derivation.drops_rows = task == DROP_ROWS;
    for (uint32_t i = 0; i < st->derivation.fold_count; i++)
        st->derivation.folds[i].skips_steps = task == WRITE_HOURS;
    fold_stored_samples(st, span_around(times.until - 1, HOUR_MS).until);
    derive_finish(st);
}

void
derive_rows(struct statistics *st, struct kept_topic *t, struct span times)
{
    derive_hours(st, t, times, WRITE_ROWS);
}

void
derive_hour_rows(struct statistics *st, struct kept_topic *t, struct span times)
{
    derive_hours(st, t, times, WRITE_HOURS);
}

void
derive_drop_rows(struct statistics *st, struct kept_topic *t, struct span times)
{
    derive_hours(st, t, times, DROP_ROWS);
}

/* A new derivation reads the earlier blocks of its first hour.  A flood has thousands of those, so
 * a block within a single hour begins none. */
bool
derive_from_samples(struct statistics *st, struct kept_topic *t, struct samples *list)
{
    struct derivation *d         = &st->derivation;
    const struct span  times     = {list->at[0].ms, list->at[list->count - 1].ms + 1};
    const struct span  hour      = span_around(times.from, HOUR_MS);
    bool               continues = d->topic == t && d->fold_count == t->field_count + 1 &&
                     d->until_ms >= hour.from && d->until_ms <= times.from;
    if (span_meets(t->underived, times) || (!continues && span_includes(hour, times)))
        return false;
    if (!continues)
        begin_derivation(st, t, times.from);
    fold_stored_samples(st, times.from);
    samples_hide(list);
    fold_samples(st, list);
    d->until_ms = times.until;
    return true;
}

/* The last hour waits, because the next block of a busy topic will change it again. */
void
derive_soon(struct statistics *st, struct kept_topic *t, struct span hours)
{
    if (span_is_empty(hours))
        return;
    if (!span_includes(hours, t->underived))
        derive_rows(st, t, t->underived);
    t->underived = (struct span){hours.until - HOUR_MS, hours.until};
    derive_rows(st, t, (struct span){hours.from, t->underived.from});
}

void
derive_later(struct statistics *st, struct kept_topic *t, struct span hours)
{
    derive_finish(st);
    if (!span_meets(hours, t->underived)) {
        derive_rows(st, t, t->underived);
        t->underived = SPAN_NONE;
    }
    t->underived = span_hull(t->underived, hours);
}
