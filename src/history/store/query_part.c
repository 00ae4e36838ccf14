#include "history/store/query_part.h"

#include "base/mem.h"
#include "history/decode/influx_topic.h"
#include "history/store/outdated.h"
#include "history/store/query_figures.h"

enum {
    BUSY_HOUR_READINGS = 2000, /* from there on, the rows of 5 minutes cost less than they save */
    /* A scan leaps over this long a gap between split rows.  Each leap may decode a block again. */
    LEAP_MS_MIN = 6 * HOUR_MS,
};

struct split_row {
    struct span    times;
    struct summary values;      /* with a count of 0, the row only asks for the readings */
    uint64_t       found_count; /* also of the readings outside the range */
    double         found_sum;
    struct buf     pieces;         /* a summary for each step; only in PART_SUMS */
    int64_t        piece_until_ms; /* the end of the last of these steps */
};

/* A series of the part. */
struct part_column {
    int64_t                   id;
    const struct kept_series *series; /* valid for one call; NULL if it has been removed */
    uint32_t                  field;
    struct split_row         *split; /* sorted; the scan has passed those before `next` */
    uint32_t                  count, next;
};

#define COLUMNS_EACH(c, p)                                                                         \
    for (struct part_column * (c) = (p)->column; (c) && (c) < (p)->column + (p)->column_count;     \
         (c)++)

static void
feed_column(const struct query_part *p, const struct part_column *c, const struct series_sum *sum)
{
    if (c->series)
        feed_sum(p->feed, c->series->field, sum);
}

static uint32_t
find_needed_field(const struct feed *f, struct str path, struct span times)
{
    uint32_t field     = feed_find_field(f, path);
    bool     has_later = field != SERIES_NO_FIELD && f->query->need == NEEDS_LAST &&
                     f->fold->find_last_ms(f->fold->ctx, f->leg.to, field) >= times.until;
    return has_later ? SERIES_NO_FIELD : field;
}

bool
query_part_needs_kinds(const struct feed *f, const struct field_kinds *k, struct span times)
{
    return (k->kinds & f->query->single_kinds) && span_meets(k->days, times) &&
           find_needed_field(f, k->field, times) != SERIES_NO_FIELD;
}

uint32_t
query_part_find_field(const struct feed *f, const struct kept_series *s, struct span times)
{
    if (!span_meets(series_days(s), times))
        return SERIES_NO_FIELD;
    if (s == &s->topic->messages)
        return feed_counts_messages(f) ? SERIES_MESSAGES : SERIES_NO_FIELD;
    return find_needed_field(f, s->field, times);
}

/* ---- rows ---- */

static void
ask_for_readings(struct part_column *c, struct span times, const struct summary *values)
{
    if (c->count % HOURS_A_DAY == 0)
        c->split = mem_resize(c->split, (c->count + HOURS_A_DAY) * sizeof *c->split);
    c->split[c->count++] = (struct split_row){times, *values, .piece_until_ms = -FAR_MS};
}

/* Returns true if the times lie within the range and within one step. */
static bool
fits_a_step(struct query_part *p, struct span times)
{
    return feed_has_time(p->feed, times.from, 0) &&
           feed_has_time(p->feed, times.until - 1, MS_NS - 1) &&
           span_includes(grid_step_at(&p->grid, times.from), times);
}

/* A row is not split if all its readings come before the cut, as at the end of a range that reaches
 * to the present. */
static void
add_row(struct query_part *p, struct part_column *c, struct span row, const struct summary *values)
{
    const struct span used = {row.from, values->last_ms + 1};
    if (values->count == 0 || !span_meets(used, feed_times(p->feed)))
        return;
    if (p->mode != PART_SUMS && !span_meets(used, p->period))
        return;
    if (p->mode != PART_SUMS || !fits_a_step(p, used)) {
        ask_for_readings(c, row, values);
        return;
    }
    feed_column(p, c, &(struct series_sum){SUM_EXACT, c->field, used, *values, {0}});
    if (p->feed->query->need != NEEDS_LAST)
        return;
    c->count = 0;
    if (p->feed->query->shows_ns) /* rows have only milliseconds */
        ask_for_readings(c, span_around(values->last_ms, 1), &(struct summary){0});
}

/* Adds the rows of 5 minutes, unless they have none or another number of readings than expected.
 * An hour from a peer or an import may lack them.  An expectation of 0 accepts any number. */
static bool
add_steps(struct query_part *p, struct part_column *c, struct span hour, uint64_t expected_count)
{
    struct summary step[STEPS_AN_HOUR];
    if (!c->series || hour.from < topic_steps_from(p->st, c->series->topic))
        return false;
    p->work += STEPS_AN_HOUR * STATEMENT_WORK;
    uint64_t count = rows_get_steps(p->st, c->series, hour.from / HOUR_MS, step).count;
    if (count == 0 || (expected_count > 0 && count != expected_count))
        return false;
    for (int i = 0; i < STEPS_AN_HOUR; i++)
        add_row(p, c, row_span(STEPS, hour.from / STEP_MS + i), &step[i]);
    return true;
}

static bool
are_steps_useful(struct query_part *p, struct span hour, const struct summary *values)
{
    if (values->count == 0 || fits_a_step(p, (struct span){hour.from, values->last_ms + 1}))
        return false;
    for (int64_t ms = hour.from; values->count < BUSY_HOUR_READINGS && ms < hour.until;
         ms += STEP_MS) {
        const struct span step = {ms, ms + STEP_MS};
        if (span_meets(step, feed_times(p->feed)) && !fits_a_step(p, step))
            return false;
    }
    return true;
}

/* Only a deletion of messages can take readings beyond its mark. */
bool
query_part_has_valid_rows(const struct kept_series *s, struct span hour)
{
    return s->topic->field_count > 0 && !repair_is_due_for(s, hour) &&
           !repair_is_due_for(&s->topic->messages,
                              (struct span){hour.from - READING_AHEAD_MS, hour.until});
}

/* An open hour has a row only if some clock was ahead, and that row counts only without steps. */
static void
read_rows(struct query_part *p, struct part_column *c)
{
    struct statistics *st = p->st;
    struct summary     values[HOURS_A_DAY];
    int64_t            day = time_index(p->period.from, DAY_MS), open_step = INT64_MIN;
    rows_get_day(st, c->series, day, values);
    for (int i = 0; i < HOURS_A_DAY && st->error == ERR_OK; i++) {
        const struct span hour    = row_span(HOURS, day * HOURS_A_DAY + i);
        bool              is_open = hour.from >= st->state.closed_until_ms;
        p->work += values[i].count > 0 ? ROW_WORK : 0;
        if (!span_meets(hour, span_common(p->period, feed_times(p->feed))))
            continue;
        if (is_open && open_step < hour.from / STEP_MS)
            open_step = rows_next_key(st, STEPS, hour.from / STEP_MS);
        bool wants_steps = is_open ? open_step < hour.until / STEP_MS
                                   : p->mode == PART_SUMS && are_steps_useful(p, hour, &values[i]);
        if (p->mode != PART_SUMS && !query_part_has_valid_rows(c->series, hour))
            continue;
        if (!query_part_has_valid_rows(c->series, hour))
            ask_for_readings(c, hour, &(struct summary){0});
        else if (!wants_steps || !add_steps(p, c, hour, is_open ? 0 : values[i].count))
            add_row(p, c, hour, &values[i]);
    }
}

/* The scan for samples ends with the range, so it cannot tell whether a row across that end is
 * bare. Such a row gets a scan of its own, unless some of its readings have been found. */
static bool
is_cut_off(const struct query_part *p, const struct split_row *row)
{
    return p->mode == PART_SAMPLES &&
           !span_includes(p->scan.times, (struct span){row->times.from, row->values.last_ms + 1});
}

static void
read_shape(struct query_part *p, const struct part_column *c, struct series_sum *hour)
{
    int64_t       day = time_index(hour->times.from, DAY_MS);
    sqlite3_stmt *q =
        BIND(p->st, SHAPE_GET, day, c->id, hour->times.from / HOUR_MS - day * HOURS_A_DAY);
    while (keeper_next(p->st, q)) {
        int64_t age_ms = time_max(0, time_min(sqlite3_column_int64(q, 0), HOUR_MS - 1));
        hour->shape    = (struct series_shape){
               true, time_min(hour->times.until - 1 - age_ms, hour->values.last_ms),
               sqlite3_column_double(q, 1), sqlite3_column_double(q, 2)};
    }
    p->work += STATEMENT_WORK;
}

static bool
is_field_of(const void *series, struct str path)
{
    return str_eq(((const struct kept_series *)series)->field, path);
}

/* Each twin loses its oldest readings first, so the one with more left has all the joined ones. */
static void
count_joined_readings(struct query_part *p, const struct kept_series *other, struct split_row *row)
{
    struct scan scan  = {row->times,
                         {is_field_of, other},
                         .held           = source_find_held(p->source, p->twin->topic),
                         .applies_points = true};
    uint64_t    count = 0;
    double      sum   = 0;
    for (; scan_next(p->st, other->topic, &scan); p->work += WINDOW_WORK)
        for (const struct sample *s = scan.samples.at; s < scan.samples.at + scan.samples.count;
             s++)
            for (uint32_t i = 0; i < s->count && query_part_take_sample(p, other->topic, s); i++) {
                const struct reading *r = &s->reading[i];
                if (!r->is_hidden && reading_is_number(r) && is_field_of(other, r->field)) {
                    count++;
                    sum += reading_number(r);
                }
            }
    scan_fini(&scan);
    if (count > row->found_count) {
        row->found_count = count;
        row->found_sum   = sum;
    }
}

/* Bare rows cannot be joined.  If the twins have the same last reading in an hour, they have got
 * the same writes, and only the twin with more readings counts, less those that were joined. */
static bool
yields_to_twin(struct query_part *p, const struct kept_series *own, struct split_row *row)
{
    const int64_t            hour  = time_index(row->times.from, HOUR_MS);
    const struct kept_topic *t     = catalog_topic_by_id(p->st, p->twin->id);
    struct kept_series      *other = t ? catalog_series(p->st, t, own->field) : NULL;
    if (!other || !query_part_has_valid_rows(other, row_span(HOURS, hour)) ||
        !source_shows_field(p->source, t->name, own->field, row->times.from))
        return false;
    rows_flush_series(p->st, other);
    const struct summary a = rows_get(p->st, HOURS, own, hour),
                         b = rows_get(p->st, HOURS, other, hour);
    p->work += 2 * STATEMENT_WORK;
    if (b.count == 0 || a.last_ms != b.last_ms)
        return false;
    if (a.count != b.count ? a.count < b.count : str_compare(t->name, p->claim->topic) < 0)
        return true;
    count_joined_readings(p, other, row);
    return row->found_count >= row->values.count;
}

static void
feed_bare_row(struct query_part *p, const struct part_column *c, struct split_row *row)
{
    struct series_sum sum = {SUM_BARE, c->field, row->times, row->values, {0}};
    if (p->twin && c->series && yields_to_twin(p, c->series, row))
        return;
    if (p->mode != PART_SUMS && row->times.until - row->times.from == HOUR_MS)
        read_shape(p, c, &sum);
    if (!feed_has_time(p->feed, row->times.from, 0) ||
        (c->series && c->field != SERIES_MESSAGES &&
         feed_mixes_units(p->feed, c->series->field, row->values.last_ms))) {
        sum.values = (struct summary){0};
    } else if (p->mode != PART_SUMS && row->found_count > 0) {
        sum.kind = SUM_REST;
        sum.values.count -= row->found_count;
        sum.values.sum -= row->found_sum;
    }
    feed_column(p, c, &sum);
}

/* Leaves the column with the rows that need a further scan. */
static void
settle_rows(struct query_part *p, struct part_column *c)
{
    struct planner   *planner = &p->source->planner;
    struct split_row *rows    = c->split;
    uint32_t          count   = c->count;
    *c                        = (struct part_column){c->id, c->series, .field = c->field};
    for (struct split_row *row = rows; count-- > 0; buf_fini(&row++->pieces)) {
        const struct summary *piece = (const void *)row->pieces.p;
        p->work += ROW_WORK + row->pieces.n / sizeof *piece;
        if (is_cut_off(p, row)) {
            if (row->found_count == 0 || span_meets(planner->gaps, row->times))
                add_row(p, c, row->times, &row->values);
        } else if (row->found_count >= row->values.count) {
            for (size_t i = 0; i < row->pieces.n / sizeof *piece; i++)
                feed_column(
                    p, c,
                    &(struct series_sum){
                        SUM_EXACT, c->field, span_around(piece[i].last_ms, 1), piece[i], {0}});
        } else if (row->times.until - row->times.from < HOUR_MS ||
                   !add_steps(p, c, row->times, row->values.count)) {
            planner_note_missing(planner, p->claim, span_around(row->times.from, HOUR_MS));
            if (row->times.from >= p->period.from)
                feed_bare_row(p, c, row);
        }
    }
    mem_free(rows);
}

/* ---- samples ---- */

/* Fields mostly come in the same order, so the search begins at the index of the reading. */
static struct part_column *
find_column(const struct query_part *p, struct str path, uint32_t index)
{
    for (uint32_t i = 0; i < p->column_count; i++, index++) {
        index                 = index < p->column_count ? index : 0;
        struct part_column *c = &p->column[index];
        if (c->series && c->field != SERIES_MESSAGES && str_eq(c->series->field, path))
            return c;
    }
    return NULL;
}

static bool
wants_field(const void *part, struct str path)
{
    const struct query_part *p = part;
    return find_column(p, path, 0) || query_part_needs_all_fields(p) ||
           (p->mode == PART_SAMPLES && feed_find_field(p->feed, path) != SERIES_NO_FIELD);
}

/* Returns the first split row that ends after the time, or NULL.  The times must not fall. */
static struct split_row *
move_to_row(struct part_column *c, int64_t ms)
{
    while (c->next < c->count && c->split[c->next].times.until <= ms)
        c->next++;
    return c->next < c->count ? &c->split[c->next] : NULL;
}

static void
add_reading(struct query_part *p, struct part_column *c, const struct sample *s, double value)
{
    struct split_row *row = move_to_row(c, s->ms);
    if (!row || row->times.from > s->ms)
        return;
    row->found_count++;
    row->found_sum += value;
    if (p->mode != PART_SUMS || !feed_has_time(p->feed, s->ms, s->ns))
        return;
    struct summary one = summary_of(value, s->ms);
    one.last_ns        = s->ns;
    if (s->ms < row->piece_until_ms) {
        summary_merge((struct summary *)(void *)(row->pieces.p + row->pieces.n) - 1, &one);
        return;
    }
    row->piece_until_ms =
        c->field == SERIES_MESSAGES ? FAR_MS : grid_step_at(&p->grid, s->ms).until;
    buf_append(&row->pieces, (struct str){(const uint8_t *)&one, sizeof one});
    p->piece_bytes += 2 * sizeof one;
}

bool
query_part_take_sample(struct query_part *p, const struct kept_topic *t, const struct sample *s)
{
    const struct statistics *st = p->st;
    const struct id_range    id = id_range_of(s->id);
    if (sample_is_expired(s, st->now.wall) || (t->stale && repair_is_deleted(st, t->name, s)))
        return false;
    /* Without the option `readings`, an old import gives only rows, as in 0.3.0. */
    if (s->is_point && !influx_topic_has_prefix(t->name))
        return st->settings.keeps_texts || s->ms >= st->blocks_from_ms;
    return st->next_lsn == p->lsn || ids_meet(&p->seen, id) || !ids_meet(&st->seen, id) ||
           (p->source->round == ROUND_SECOND && influx_topic_has_prefix(t->name));
}

static void
add_sample(struct query_part *p, const struct sample *s)
{
    struct part_column *last = p->column_count > 0 ? &p->column[p->column_count - 1] : NULL;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading *r = &s->reading[i];
        struct part_column   *c = find_column(p, r->field, i);
        if (c && !r->is_hidden && reading_is_number(r))
            add_reading(p, c, s, reading_number(r));
    }
    if (last && last->field == SERIES_MESSAGES && !s->is_point)
        add_reading(p, last, s, 0);
    p->work += s->count / 2;
}

/* Version 0.4.0 stored an end for a word that it did not keep, as it did for null.  Such an end
 * counts as a word, because last() would otherwise bring back the number before it. */
static void
turn_ends_into_words(struct sample *s)
{
    for (struct reading *r = s->reading; r && r < s->reading + s->count; r++)
        if (r->kind == READING_END) {
            r->kind = READING_TEXT;
            r->text = STR("");
        }
}

static void
read_window(struct query_part *p, const struct kept_topic *t, const struct samples *list)
{
    const struct sample *end  = list->at + list->count;
    struct sample       *kept = list->at;
    for (struct sample *s = list->at; s < end; s++)
        if (query_part_take_sample(p, t, s)) {
            if (!s->is_point && s->message_ms <= p->st->state.old_ends_ms)
                turn_ends_into_words(s);
            add_sample(p, s);
            if (kept++ != s)
                kept[-1] = *s;
        }
    p->work += WINDOW_WORK + list->count;
    if (p->mode != PART_SAMPLES)
        return;
    if (p->twin)
        source_join(p->source, t->name, list->at, (size_t)(kept - list->at));
    else
        feed_samples(p->feed, list->at, (size_t)(kept - list->at));
    p->work += list->count * (ROW_WORK + p->feed->query->field_count);
}

/* ---- a part ---- */

static void
end_part(struct query_part *p)
{
    COLUMNS_EACH (c, p) {
        for (uint32_t i = 0; i < c->count; i++)
            buf_fini(&c->split[i].pieces);
        mem_free(c->split);
    }
    query_figures_end(p);
    mem_free(p->column);
    p->claim        = NULL;
    p->column       = NULL;
    p->column_count = 0;
    p->piece_bytes  = 0;
}

/* Returns the times of the split rows that end after `from_ms`, up to the next long gap. */
static struct span
find_split_times(struct query_part *p, int64_t from_ms)
{
    struct span times = SPAN_NONE;
    if (p->mode == PART_SAMPLES)
        return span_common((struct span){time_max(from_ms, p->period.from), p->period.until},
                           feed_times(p->feed));
    COLUMNS_EACH (c, p) {
        const struct split_row *first = move_to_row(c, from_ms), *last = first;
        if (!first)
            continue;
        while (last + 1 < c->split + c->count &&
               last[1].times.from - last->times.until < LEAP_MS_MIN)
            last++;
        times = span_hull(times, span_hull(first->times, last->times));
    }
    return times;
}

static void
begin_scan(struct query_part *p)
{
    p->scan = (struct scan){find_split_times(p, -FAR_MS),
                            {wants_field, p},
                            .samples        = p->scan.samples,
                            .held           = p->scan.held,
                            .applies_points = true};
    if (span_is_empty(p->scan.times))
        end_part(p);
}

static void
add_column(struct query_part *p, struct kept_series *s)
{
    uint32_t field = query_part_find_field(p->feed, s, p->period);
    p->work += field == SERIES_NO_FIELD ? 1 : STATEMENT_WORK;
    if (field == SERIES_NO_FIELD)
        return;
    struct part_column *c = &p->column[p->column_count++];
    *c                    = (struct part_column){s->id, s, .field = field};
    rows_flush_series(p->st, s);
    read_rows(p, c);
}

/* Returns the claim of the topic's twin, if that may have samples in the period. */
static const struct claim *
find_active_twin(const struct query_part *p)
{
    uint8_t             room[TOPIC_BYTES_MAX];
    const struct claim *twin =
        planner_find_claim(&p->source->planner, source_find_twin(p->source, p->claim->topic, room));
    struct kept_topic *t = twin ? catalog_topic_by_id(p->st, twin->id) : NULL;
    if (!t)
        return NULL;
    const struct held_topic *held      = source_find_held(p->source, t->name);
    bool                     is_active = held && span_meets(held->times, p->period);
    SERIES_EACH (s, t)
        is_active |= span_meets(series_days(s), p->period);
    KINDS_EACH (k, t)
        is_active |= span_meets(k->days, p->period);
    return is_active ? twin : NULL;
}

/* Returns true if the row of an hour has proved that the feed has readings in the period. */
static bool
feed_any_row(struct query_part *p, const struct feed *f, struct kept_topic *t, struct span period)
{
    const int64_t  day = time_index(period.from, DAY_MS);
    struct summary values[HOURS_A_DAY];
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        const uint32_t field = query_part_find_field(f, s, period);
        if (field == SERIES_NO_FIELD)
            continue;
        p->work += STATEMENT_WORK;
        rows_flush_series(p->st, s);
        rows_get_day(p->st, s, day, values);
        for (int i = 0; i < HOURS_A_DAY; i++) {
            const struct span hour = row_span(HOURS, day * HOURS_A_DAY + i);
            if (values[i].count > 0 && span_includes(feed_times(f), hour) &&
                query_part_has_valid_rows(s, hour)) {
                feed_sum(f, s->field, &(struct series_sum){SUM_EXACT, field, hour, values[i], {0}});
                return true;
            }
        }
    }
    return false;
}

static void
note_outdated_rows(struct query_part *p, const struct feed *f, const struct kept_topic *t,
                   struct span period)
{
    period = span_common(span_common(period, feed_times(f)), f->query->range);
    for (const struct kept_series *s = t->messages.next; s && p->st->outdated.marks.count > 0;
         s                           = s->next)
        if (query_part_find_field(f, s, period) != SERIES_NO_FIELD)
            f->fold->outdated = span_hull(f->fold->outdated, outdated_find(p->st, s, period));
}

void
query_part_begin(struct query_part *p, const struct feed *f, struct claim *claim,
                 struct kept_topic *t, struct span period)
{
    struct planner *planner = &p->source->planner;
    if (p->lsn != p->st->next_lsn || planner->milestones.n == 0) {
        const struct milestone m = {period, claim->rank, p->st->next_lsn};
        buf_append(&planner->milestones, (struct str){(const uint8_t *)&m, sizeof m});
        p->lsn = m.lsn;
        ids_clear(&p->seen);
        ids_unite(&p->seen, &p->st->seen);
    }
    claim->samples_until_ms = t->samples_until_ms != 0 ? t->samples_until_ms : FAR_MS;
    p->scan.held            = source_find_held(p->source, t->name);
    if (f->fold->find_needed_ns) {
        const struct span ns = f->fold->find_needed_ns(f->fold->ctx, f->leg.to);

        period = span_common(
            period, (struct span){time_index(ns.from, MS_NS), time_index(ns.until, MS_NS) + 1});
        if (span_is_empty(period) || (t->has_newest && t->newest_ns < ns.from && !p->scan.held))
            return;
    }
    if (feed_leaves_out(f, period.from) ||
        (f->query->need == NEEDS_DAYS && feed_any_row(p, f, t, period)))
        return;
    if (!series_query_is_survey(f->query))
        note_outdated_rows(p, f, t, period);
    p->feed   = f;
    p->claim  = claim;
    p->period = period;
    p->twin   = find_active_twin(p);
    if (f->query->need == NEEDS_FIGURES) {
        if (!query_figures_begin(p, t))
            end_part(p);
        return;
    }
    bool needs_kinds = false;
    KINDS_EACH (k, t)
        needs_kinds |= query_part_needs_kinds(f, k, period);
    /* No row shows that texts are missing, but a topic loses its oldest blocks first. */
    if (needs_kinds && span_meets(planner->gaps, period) &&
        blocks_next_day(p->st, t, SPAN_ALL) >= time_index(period.from, DAY_MS))
        planner_note_missing(planner, claim, span_common(period, feed_times(f)));
    bool rows_suffice = f->query->need != NEEDS_MESSAGES && !needs_kinds && !p->twin &&
                        !(p->scan.held && span_meets(p->scan.held->uncounted, period));
    p->mode   = rows_suffice ? PART_SUMS : PART_SAMPLES;
    p->column = mem_new((t->field_count + 1) * sizeof *p->column);
    for (struct kept_series *s = t->messages.next; s; s = s->next)
        add_column(p, s);
    add_column(p, &t->messages);
    begin_scan(p);
}

void
query_part_continue(struct query_part *p)
{
    if (p->figures) {
        if (!query_figures_continue(p))
            end_part(p);
        return;
    }
    const struct kept_topic *t    = catalog_topic_by_id(p->st, p->claim->id);
    struct scan             *scan = &p->scan;
    COLUMNS_EACH (c, p)
        c->series = catalog_by_id(p->st, c->id);
    if (t && scan_next(p->st, t, scan))
        read_window(p, t, &scan->samples);
    else
        scan->next = (struct sample){.ms = scan->times.until};
    const struct span rest = find_split_times(p, scan->next.ms);
    if (!span_is_empty(rest)) {
        scan->times.until = rest.until;
        if (rest.from > scan->next.ms)
            scan->next = (struct sample){.ms = rest.from};
        return;
    }
    COLUMNS_EACH (c, p)
        settle_rows(p, c);
    p->mode = p->mode == PART_SUMS ? PART_SUMS : PART_CHECKS;
    begin_scan(p);
}

void
query_part_fini(struct query_part *p)
{
    end_part(p);
    scan_fini(&p->scan);
    ids_clear(&p->seen);
}
