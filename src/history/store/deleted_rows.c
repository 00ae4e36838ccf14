#include "history/store/deleted_rows.h"

#include "base/mem.h"
#include "core/topics/deletions.h"
#include "core/topics/filter.h"
#include "core/types/page.h"
#include "history/store/keeper.h"
#include "history/store/footprint.h"

#include <stdlib.h>

/* ---- the times that a deletion covers ---- */

/* Reads the message with this id, or its batch.  Returns its lsn, or 0 if the log lacks it. */
static uint64_t
read_at_id(struct statistics *st, struct mark id, bool wants_batch, struct page **page)
{
    struct located_list *list = mem_new(sizeof *list + sizeof *list->at);
    struct read          read = {.start = READ_PLACES, .lsn_last = INT64_MAX - 1, .want_ctx = list};
    struct page         *place   = NULL;
    list->at[list->count++].mark = id;
    enum err          e          = st->log ? store_read(st->log, &read, &place) : ERR_OK;
    uint64_t          lsn        = e == ERR_OK && place ? place->entry->lsn : 0;
    const struct read one        = {.start     = READ_AT_LSN,
                                    .lsn       = lsn,
                                    .lsn_last  = lsn,
                                    .batches   = wants_batch,
                                    .bytes_max = 1,
                                    .count_max = 1};
    if (lsn > 0)
        e = store_read(st->log, &one, page);
    if (e != ERR_OK && e != ERR_CORRUPT)
        keeper_fail(st, e);
    page_drop(place);
    mem_free(list);
    return *page && (*page)->count > 0 ? lsn : 0;
}

const struct entry *
deleted_rows_read_message(struct statistics *st, struct mark id, struct page **page)
{
    const uint64_t      lsn = read_at_id(st, id, false, page);
    const struct entry *m   = lsn > 0 ? &(*page)->entry[(*page)->count - 1] : NULL;
    return m && m->lsn == lsn && m->gap_to == 0 && span_has(SPAN_ALL, m->wall.ms) ? m : NULL;
}

/* Returns -FAR_MS if the log no longer has the id, which may also be that of a record. */
static int64_t
find_logged_ms(struct statistics *st, struct mark id)
{
    struct page        *page = NULL;
    const struct batch *b =
        read_at_id(st, id, true, &page) > 0 ? page->batch[page->count - 1] : NULL;
    const int64_t ms =
        b && !batch_is_gap(b) && span_has(SPAN_ALL, b->wall.ms) ? b->wall.ms : -FAR_MS;
    page_drop(page);
    return ms;
}

/* A broker without peers has made the deletion itself, and applies it at once. */
int64_t
deleted_rows_find_spared_ms(struct statistics *st, const struct deletion *d)
{
    int64_t            first_ms = FAR_MS;
    const struct mark *head = d->marks, *end = head + d->mark_count;
    if (st->settings.is_alone)
        return FAR_MS;
    IDS_EACH (r, &st->seen) {
        while (head < end && head->stream < r->stream)
            head++;
        const uint64_t        seq    = head < end && head->stream == r->stream ? head->seq : 0;
        const struct id_range spared = {r->stream, seq < r->first ? r->first : seq + 1, r->last};
        if (first_ms == -FAR_MS || ids_meet(&st->lacking, spared))
            return -FAR_MS;
        if (spared.first <= spared.last)
            first_ms =
                time_min(first_ms, find_logged_ms(st, (struct mark){r->stream, spared.first}));
    }
    return first_ms;
}

/* For a bare row, only the log knows the place of an id, so it erases the message after this.
 * Returns false if the log no longer has the message. */
static bool
visit_id(struct statistics *st, struct mark id, deleted_rows_visitor *visit, void *ctx)
{
    struct page        *page = NULL;
    const struct entry *m    = deleted_rows_read_message(st, id, &page);
    struct kept_topic  *t    = m ? catalog_topic(st, m->topic) : NULL;
    if (t) {
        int64_t ms = reading_time(m, &t->rule);
        visit(ctx, t, (struct span){ms, ms + 1}, DELETED_MESSAGE);
    }
    page_drop(page);
    return m != NULL;
}

static bool
wants_no_field(const void *ctx, struct str field)
{
    (void)ctx, (void)field;
    return false;
}

struct id_search {
    struct ids            wanted, found;
    deleted_rows_visitor *visit;
    void                 *ctx;
};

static enum deleted_sample
classify_sample(const struct statistics *st, const struct sample *s)
{
    if (!s->is_point)
        return DELETED_MESSAGE;
    return deletions_undo(st->settings.deletions, s->id) ? DELETED_UNDONE_POINT : DELETED_POINT;
}

/* Neighbouring steps are visited as one span, since an import has thousands. */
static void
search_topic(struct statistics *st, struct kept_topic *t, struct span times,
             struct id_search *search)
{
    struct scan         scan     = {.times = times, .fields.wants = wants_no_field};
    struct span         run      = SPAN_NONE;
    enum deleted_sample run_kind = DELETED_MESSAGE;
    while (scan_next(st, t, &scan))
        for (const struct sample *s = scan.samples.at; s < scan.samples.at + scan.samples.count;
             s++) {
            bool is_own = ids_meet(&search->wanted, id_range_of(s->id));
            if (!is_own && !ids_meet(&search->wanted, id_range_of(s->delayed_id)))
                continue;
            ids_add(&search->found, id_range_of(is_own ? s->id : s->delayed_id));
            const struct span row =
                span_around(s->ms, s->ms < topic_steps_from(st, t) ? HOUR_MS : STEP_MS);
            const enum deleted_sample kind = classify_sample(st, s);
            if (!span_is_empty(run) && (row.from > run.until || kind != run_kind)) {
                search->visit(search->ctx, t, run, run_kind);
                run = SPAN_NONE;
            }
            run      = span_hull(run, row);
            run_kind = kind;
        }
    if (!span_is_empty(run))
        search->visit(search->ctx, t, run, run_kind);
    scan_fini(&scan);
}

/* Returns the number of ids that neither the blocks nor the log can locate. */
static uint32_t
visit_ids(struct statistics *st, const struct deletion *d, deleted_rows_visitor *visit, void *ctx)
{
    struct id_search search          = {.visit = visit, .ctx = ctx};
    uint32_t         unlocated_count = 0;
    for (uint32_t i = 0; i < d->mark_count; i++)
        ids_add(&search.wanted, id_range_of(d->marks[i]));
    struct span times;
    for (int64_t day = -FAR_MS / DAY_MS;
         !span_is_empty(times = blocks_find_ids(st, &search.wanted, day)); day++) {
        day = time_index(times.from, DAY_MS);
        for (struct block_place at = {day, 0}; blocks_next_place(st, &at) && at.day == day;
             at.topic++)
            if (catalog_topic_by_id(st, at.topic))
                search_topic(st, catalog_topic_by_id(st, at.topic), times, &search);
    }
    for (uint32_t i = 0; i < d->mark_count; i++)
        unlocated_count += !ids_meet(&search.found, id_range_of(d->marks[i])) &&
                           !visit_id(st, d->marks[i], visit, ctx);
    ids_clear(&search.wanted);
    ids_clear(&search.found);
    return unlocated_count;
}

uint32_t
deleted_rows_visit(struct statistics *st, const struct deletion *d, deleted_rows_visitor *visit,
                   void *ctx)
{
    if (!deletion_removes_readings(d) || st->topics.count == 0)
        return 0;
    if (d->kind == DELETE_UNDO) {
        footprint_visit_topics(st, d->footprint, visit, ctx);
        return 0;
    }
    if (d->filter.n == 0)
        return visit_ids(st, d, visit, ctx);
    TOPICS_EACH (t, st)
        if (filter_match(d->filter, t->name))
            visit(ctx, t, (struct span){-FAR_MS, time_max(-FAR_MS, time_min(d->before.ms, FAR_MS))},
                  DELETED_MESSAGE);
    return 0;
}

/* ---- the rows in these times ---- */

/* Returns a bit for each hour of the day in which the series may have rows.  An hour that is still
 * open has only steps. */
static uint32_t
find_hours(struct statistics *st, const struct kept_series *s, int64_t day)
{
    uint32_t hours = 0;
    for (sqlite3_stmt *q = BIND(st, HOURS_GET, day, s->id); keeper_next(st, q);)
        hours |= UINT32_C(1) << (uint64_t)sqlite3_column_int64(q, 0) % HOURS_A_DAY;
    int64_t step = time_max(day * DAY_MS, st->state.closed_until_ms) / STEP_MS;
    while ((step = rows_next_key(st, STEPS, step)) < (day + 1) * (DAY_MS / STEP_MS)) {
        int64_t hour = time_index(step, STEPS_AN_HOUR);
        hours |= UINT32_C(1) << (hour - day * HOURS_A_DAY);
        step = (hour + 1) * STEPS_AN_HOUR;
    }
    return hours;
}

/* An hour with readings that its steps lack can only be removed as a whole. */
static struct span
find_rows_in_hour(struct statistics *st, const struct kept_series *s, int64_t hour,
                  struct span times)
{
    struct summary step[STEPS_AN_HOUR];
    struct span    found = SPAN_NONE;
    uint64_t       count = rows_get_steps(st, s, hour, step).count;
    if (rows_get(st, HOURS, s, hour).count > count)
        return row_span(HOURS, hour);
    for (int i = 0; i < STEPS_AN_HOUR; i++) {
        const struct span row = row_span(STEPS, hour * STEPS_AN_HOUR + i);
        if (step[i].count > 0 && span_meets(row, times))
            found = span_hull(found, row);
    }
    return found;
}

/* Returns the rows of the first hour that has any in these times, or those of the last. */
static struct span
find_outermost_rows(struct statistics *st, const struct kept_series *s, struct span times,
                    bool is_last)
{
    int64_t     first_day = time_index(times.from, DAY_MS);
    int64_t     last_day  = time_index(times.until - 1, DAY_MS);
    struct span found     = SPAN_NONE;
    for (int64_t i = 0; i <= last_day - first_day && span_is_empty(found); i++) {
        int64_t  day   = is_last ? last_day - i : first_day + i;
        uint32_t hours = find_hours(st, s, day);
        for (int k = 0; k < HOURS_A_DAY && span_is_empty(found); k++) {
            int     bit  = is_last ? HOURS_A_DAY - 1 - k : k;
            int64_t hour = day * HOURS_A_DAY + bit;
            if (hours >> bit & 1 && span_meets(row_span(HOURS, hour), times))
                found = find_rows_in_hour(st, s, hour, times);
        }
    }
    return found;
}

/* Returns the span from the first to the last row of the series that meets `times`. */
static struct span
find_extent(struct statistics *st, const struct kept_series *s, struct span times)
{
    times                   = span_common(times, series_days(s));
    const struct span first = find_outermost_rows(st, s, times, false);
    if (span_is_empty(first))
        return first;
    times.from = span_around(first.from, HOUR_MS).until;
    return span_hull(first, find_outermost_rows(st, s, times, true));
}

/* ---- the preview ---- */

struct covered_times {
    const struct kept_topic *topic;
    struct span              times;
};

static void
note_times(void *list, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    (void)kind;
    const struct covered_times covered = {t, times};
    CHECK(buf_add(list, (struct str){(const uint8_t *)&covered, sizeof covered}) == ERR_OK);
}

static int
compare_topics(const void *a, const void *b)
{
    const struct covered_times *x = a, *y = b;
    return str_compare(x->topic->name, y->topic->name);
}

/* The order does not depend on ids, so brokers with the same rows give the same preview. */
static bool
is_named_before(const struct previewed_series *a, const struct previewed_series *b)
{
    if (a->times.from != b->times.from)
        return a->times.from < b->times.from;
    int order = str_compare(a->topic, b->topic);
    return (order != 0 ? order : str_compare(a->field, b->field)) < 0;
}

static void
add_series(struct deletion_preview *p, const struct previewed_series *series)
{
    uint32_t at = p->named_count;
    p->series_count++;
    p->named_count += p->named_count < PREVIEW_SERIES_MAX;
    p->times = span_hull(p->times, series->times);
    while (at > 0 && is_named_before(series, &p->named[at - 1]))
        at--;
    if (at == PREVIEW_SERIES_MAX)
        return;
    memmove(p->named + at + 1, p->named + at, (p->named_count - 1 - at) * sizeof *p->named);
    p->named[at] = *series;
}

static bool
has_text(struct statistics *st, const struct kept_topic *t, struct span times)
{
    struct scan scan     = {.times = times};
    bool        is_found = false;
    while (!is_found && scan_next(st, t, &scan))
        for (size_t i = 0; i < scan.samples.count; i++)
            for (uint32_t k = 0; k < scan.samples.at[i].count; k++)
                is_found |= scan.samples.at[i].reading[k].kind == READING_TEXT;
    scan_fini(&scan);
    return is_found;
}

/* All items of `covered` have the same topic. */
static void
preview_topic(struct statistics *st, const struct covered_times *covered, size_t count,
              struct deletion_preview *preview)
{
    const struct kept_topic *t       = covered->topic;
    struct span              numbers = SPAN_NONE;
    for (const struct kept_series *s = t->messages.next; s; s = s->next) {
        struct previewed_series series = {t->name, s->field, SPAN_NONE,
                                          .is_hidden = !t->rule.is_counted};
        for (size_t i = 0; i < count; i++)
            series.times = span_hull(series.times, find_extent(st, s, covered[i].times));
        if (!span_is_empty(series.times))
            add_series(preview, &series);
        numbers = span_hull(numbers, series.times);
    }
    /* Texts have no rows.  Those beyond the times of the numbers are named as one series. */
    struct previewed_series texts = {t->name, STR(""), SPAN_NONE, .is_hidden = !t->rule.is_counted};
    if (span_is_empty(numbers))
        numbers = (struct span){FAR_MS, FAR_MS};
    const struct span beyond[] = {{-FAR_MS, numbers.from}, {numbers.until, FAR_MS}};
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < sizeof beyond / sizeof *beyond; k++) {
            const struct span times =
                span_common(span_common(covered[i].times, beyond[k]), series_days(&t->messages));
            if (!span_is_empty(times) && has_text(st, t, times))
                texts.times = span_hull(texts.times, times);
        }
    if (!span_is_empty(texts.times))
        add_series(preview, &texts);
}

enum err
statistics_preview_deletion(struct statistics *st, const struct deletion *d,
                            struct deletion_preview *preview)
{
    struct buf list = {0};
    if (!st->db || st->damaged)
        return st->db ? ERR_BUSY : st->failure;
    buffer_flush(st);
    rows_flush(st);
    *preview                 = (struct deletion_preview){.times = SPAN_NONE};
    preview->unlocated_count = deleted_rows_visit(st, d, note_times, &list);

    struct covered_times *covered = (void *)list.p;
    size_t                count = list.n / sizeof *covered, end = 0;
    if (count > 0)
        qsort(covered, count, sizeof *covered, compare_topics);
    for (size_t first = 0; first < count && !atomic_load(&st->is_interrupted); first = end) {
        while (end < count && covered[end].topic == covered[first].topic)
            end++;
        preview_topic(st, covered + first, end - first, preview);
    }
    buf_fini(&list);
    enum err e = keeper_settle(st);
    return e == ERR_OK && end < count ? ERR_BUSY : e;
}

/* ---- the preview of a removal ---- */

static bool
is_field_of(const void *series, struct str field)
{
    return str_eq(((const struct kept_series *)series)->field, field);
}

/* Returns the row around this time if the blocks cannot give it back, or else no times. */
static struct span
find_bare_row(struct statistics *st, const struct kept_series *s, int64_t ms)
{
    const struct span row   = find_rows_in_hour(st, s, time_index(ms, HOUR_MS), span_around(ms, 1));
    enum row_table    table = row.until - row.from == HOUR_MS ? HOURS : STEPS;
    struct scan       scan  = {.times = row, .fields = {is_field_of, s}};
    uint64_t          count = 0;
    while (!span_is_empty(row) && scan_next(st, s->topic, &scan))
        for (size_t i = 0; i < scan.samples.count; i++)
            count += scan.samples.at[i].count > 0 && reading_is_number(scan.samples.at[i].reading);
    scan_fini(&scan);
    return rows_get(st, table, s, time_index(ms, row_ms(table))).count > count ? row : SPAN_NONE;
}

enum err
statistics_preview_removals(struct statistics *st, const struct deletions *set,
                            struct deletion_preview *preview)
{
    if (!st->db || st->damaged)
        return st->db ? ERR_BUSY : st->failure;
    buffer_flush(st);
    rows_flush(st);
    *preview = (struct deletion_preview){.times = SPAN_NONE};
    for (const struct deletion *d = set->at; d < set->at + set->count; d++) {
        const struct kept_topic  *t = catalog_topic(st, d->filter);
        const struct kept_series *s = t ? catalog_series(st, t, d->field) : NULL;
        const struct span asked = span_common((struct span){d->since.ms, d->before.ms}, SPAN_ALL);
        struct span       times =
            s && !span_is_empty(asked) ? span_common(find_extent(st, s, asked), asked) : SPAN_NONE;
        if (!s || span_is_empty(times))
            continue;
        times = span_hull(times, span_hull(find_bare_row(st, s, times.from),
                                           find_bare_row(st, s, times.until - 1)));
        add_series(preview,
                   &(struct previewed_series){t->name, s->field, times, !t->rule.is_counted,
                                              !span_includes(asked, times)});
    }
    return keeper_settle(st);
}
