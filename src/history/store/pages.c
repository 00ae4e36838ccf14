#include "history/store/pages.h"

#include "base/big_endian.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "history/store/keeper.h"

enum item_kind { ITEM_TOPIC, ITEM_SERIES, ITEM_STEP, ITEM_HOUR };

enum {
    KIND_BITS        = 2,
    DOUBLE_FOLLOWS   = 1,
    ROWS_VISITED_MAX = 100000, /* for one page, including those outside its times */
};

#define WHOLE_MAX 1e15
#define NO_HOUR INT64_MIN

/* ---- writing ---- */

static void
put_item(struct buf *page, enum item_kind kind, uint64_t number, struct str text)
{
    varint_append(page, number << KIND_BITS | kind);
    CHECK(buf_add(page, text) == ERR_OK);
}

static void
put_value(struct buf *page, double value)
{
    uint64_t bits;
    uint8_t  bytes[sizeof bits];
    if (value > -WHOLE_MAX && value < WHOLE_MAX && (double)(int64_t)value == value) {
        varint_append(page, 2 * zigzag_encode((int64_t)value));
        return;
    }
    memcpy(&bits, &value, sizeof bits);
    be_put(bytes, bits, sizeof bytes);
    varint_append(page, DOUBLE_FOLLOWS);
    CHECK(buf_add(page, (struct str){bytes, sizeof bytes}) == ERR_OK);
}

struct page_writer {
    struct statistics       *st;
    struct buf              *page;
    uint64_t                 series_count;
    const struct kept_topic *topic; /* the last one that was named */
};

static void
name_series(struct page_writer *w, struct kept_series *s)
{
    if (s->page_serial == w->st->serial)
        return;
    if (w->topic != s->topic)
        put_item(w->page, ITEM_TOPIC, s->topic->name.n, s->topic->name);
    put_item(w->page, ITEM_SERIES, s == &s->topic->messages ? 0 : s->field.n + 1, s->field);
    w->topic       = s->topic;
    s->page_serial = w->st->serial;
    s->page_number = w->series_count++;
}

static void
put_row(struct page_writer *w, struct kept_series *s, enum row_table table, int64_t index,
        const struct summary *values)
{
    name_series(w, s);
    put_item(w->page, table == STEPS ? ITEM_STEP : ITEM_HOUR, s->page_number, STR(""));
    varint_append(w->page, zigzag_encode(index));
    varint_append(w->page, values->count);
    varint_append(w->page, (uint64_t)(row_span(table, index).until - 1 - values->last_ms));
    put_value(w->page, values->min);
    put_value(w->page, values->max);
    put_value(w->page, values->sum);
    put_value(w->page, values->last);
}

static void
begin_part(struct page_place *place, struct span times)
{
    place->part++;
    place->key    = time_index(times.from, place->part == PAGES_HOURS ? DAY_MS : STEP_MS);
    place->series = place->hour = 0;
}

/* Returns true if the part has no more rows.  The place only moves forward, whatever a damaged
 * table says. */
static bool
write_rows(struct page_writer *w, struct span times, struct page_place *place, size_t bytes_end)
{
    struct statistics *st       = w->st;
    enum row_table     table    = place->part == PAGES_HOURS ? HOURS : STEPS;
    int64_t            last_key = time_index(times.until - 1, table == HOURS ? DAY_MS : STEP_MS);
    sqlite3_stmt      *q        = BIND(st, table == HOURS ? HOURS_AFTER : STEPS_AFTER, place->key,
                                       place->series, place->hour);
    bool               is_done  = place->key > last_key;
    for (int i = 0; !is_done && i < ROWS_VISITED_MAX && w->page->n < bytes_end; i++) {
        is_done = !keeper_next(st, q) || sqlite3_column_int64(q, 0) > last_key;
        if (is_done)
            break;
        const struct page_place next = {place->part, sqlite3_column_int64(q, 0),
                                        sqlite3_column_int64(q, 1), sqlite3_column_int64(q, 2)};
        if (next.key < place->key || next.key > last_key || next.hour < 0 ||
            next.hour >= HOURS_A_DAY)
            continue;
        *place                    = next;
        struct kept_series *s     = catalog_by_id(st, next.series);
        int64_t             index = table == HOURS ? next.key * HOURS_A_DAY + next.hour : next.key;
        struct summary      values;
        if (s && span_meets(times, row_span(table, index)) &&
            !repair_is_due(s->topic, row_span(table, index)) &&
            rows_read(q, 3, row_span(table, index), &values))
            put_row(w, s, table, index, &values);
    }
    sqlite3_reset(q);
    return is_done;
}

enum err
statistics_write_page(struct statistics *st, struct span times, struct page_place *place,
                      size_t bytes, struct buf *page)
{
    struct page_writer w = {.st = st, .page = page};
    if (!st->db || st->repair.phase != REPAIR_NONE || st->damaged || keeper_is_rereading(st))
        return ERR_BUSY;
    if (place->part == PAGES_START)
        buffer_flush(st);
    rows_flush(st);
    st->serial++;
    if (place->part == PAGES_START ||
        (place->part < PAGES_END && write_rows(&w, times, place, page->n + bytes)))
        begin_part(place, times);
    if (place->part == PAGES_END && span_meets(times, statistics_status(st).unsent))
        statistics_set_unsent(st, SPAN_NONE);
    return keeper_settle(st);
}

/* ---- reading ---- */

struct page_row {
    enum row_table table;
    uint64_t       series;
    int64_t        index;
    struct summary values;
};

struct page_item {
    enum item_kind  kind;
    struct str      topic, field; /* `field.p` is NULL for the count of messages */
    uint64_t        series_count;
    struct page_row row;
};

static bool
take_text(struct str *page, uint64_t bytes, struct str *text)
{
    if (bytes > page->n)
        return false;
    *text = str_cut(*page, 0, (size_t)bytes);
    *page = str_cut(*page, (size_t)bytes, page->n);
    return true;
}

static bool
take_value(struct str *page, double *value)
{
    uint64_t   number;
    struct str bytes;
    if (!varint_take(page, &number))
        return false;
    *value = (double)zigzag_decode(number / 2);
    if (number != DOUBLE_FOLLOWS)
        return number % 2 == 0;
    if (!take_text(page, sizeof number, &bytes))
        return false;
    number = be_get(bytes.p, bytes.n);
    memcpy(value, &number, sizeof number);
    return true;
}

static bool
take_row(struct str *page, struct page_row *row)
{
    struct summary *v = &row->values;
    uint64_t        index, age_ms;
    if (!varint_take(page, &index) || !varint_take(page, &v->count) ||
        !varint_take(page, &age_ms) || !take_value(page, &v->min) || !take_value(page, &v->max) ||
        !take_value(page, &v->sum) || !take_value(page, &v->last) ||
        index / 2 >= (uint64_t)((FAR_MS - DAY_MS) / row_ms(row->table)) || age_ms > HOUR_MS)
        return false;
    row->index = zigzag_decode(index);
    v->last_ms = row_span(row->table, row->index).until - 1 - (int64_t)age_ms;
    return rows_are_valid(row_span(row->table, row->index), v);
}

/* Changes those members of *item that the next item has.  Returns false if that is malformed. */
static bool
take_item(struct str *page, struct page_item *item)
{
    uint64_t number;
    if (!varint_take(page, &number))
        return false;
    item->kind = (enum item_kind)(number % (1 << KIND_BITS));
    number >>= KIND_BITS;
    switch (item->kind) {
    case ITEM_TOPIC:
        return take_text(page, number, &item->topic) && !topic_problem(item->topic);
    case ITEM_SERIES:
        item->field = (struct str){0};
        item->series_count++;
        return item->topic.n > 0 && number <= FIELD_PATH_BYTES_MAX + 1 &&
               (number == 0 ||
                (take_text(page, number - 1, &item->field) && utf8_is_valid(item->field)));
    case ITEM_STEP:
    case ITEM_HOUR:
        break;
    }
    item->row.table  = item->kind == ITEM_STEP ? STEPS : HOURS;
    item->row.series = number;
    return number < item->series_count && take_row(page, &item->row);
}

/* ---- merging ---- */

/* A series of a page.  It is made only when one of its rows is taken. */
struct named_series {
    struct str          topic, field;
    struct kept_series *series;
    int64_t             unsummed_hour; /* a closed hour in which a step has changed, or NO_HOUR */
};

static void
sum_changed_hour(struct statistics *st, struct named_series *named, int64_t next_hour)
{
    if (named->unsummed_hour != next_hour && named->unsummed_hour != NO_HOUR)
        rows_sum_hour(st, named->series, named->unsummed_hour);
    named->unsummed_hour = next_hour;
}

/* A new disk also takes over the topics that the rules leave out at present. */
static bool
find_series(struct statistics *st, struct named_series *named)
{
    if (named->series || (!st->settings.is_refilling &&
                          !reading_rules_find(st->settings.rules, named->topic).is_counted))
        return named->series != NULL;
    named->series = named->field.p
                        ? catalog_admit(st, named->topic, named->field, STATISTICS_FIELDS_MAX)
                        : catalog_admit_topic(st, named->topic);
    return named->series != NULL;
}

static bool
is_overdue(struct statistics *st, struct kept_topic *t, struct sample *s, void *times)
{
    return span_has(*(const struct span *)times, s->ms) && ageing_is_overdue(st, t, s);
}

/* The broker's own readings win against a peer's row with the same count.  But those of an old
 * backup stay only while the clock is in doubt, and the points that replaced them have aged out. */
static void
settle_tie(struct statistics *st, struct kept_topic *t, struct span times)
{
    blocks_purge(st, t, times, is_overdue, &times);
    derive_rows(st, t, times);
}

/* A step that is too old is needless, because its hour has the readings.  The row of an hour that
 * is still open here is kept, since a peer with a later clock may no longer have its steps. */
static void
merge_row(struct statistics *st, struct named_series *named, const struct page_row *row,
          enum page_ties ties, struct page_result *result)
{
    const struct span        times = row_span(row->table, row->index);
    const struct kept_topic *t =
        named->series ? named->series->topic : catalog_topic(st, named->topic);
    if (row->table == STEPS && times.from < (t ? topic_steps_from(st, t) : st->state.steps_from_ms))
        return;
    result->row_count++;
    sqlite3_stmt *purged =
        BIND(st, PURGED_GET, time_index(times.from, HOUR_MS), (int64_t)hash64(named->topic));
    if (times.from < trim_kept_from(st, t, named->topic) || keeper_number(st, purged, 0) != 0 ||
        !find_series(st, named)) {
        result->refused_count++;
        return;
    }
    result->times            = span_hull(result->times, times);
    const struct summary own = rows_get(st, row->table, named->series, row->index);
    if (row->values.count < own.count ||
        (row->values.count == own.count &&
         (ties == TIES_STAY || rows_are_equal(&own, &row->values))))
        return;
    rows_put(st, row->table, named->series, row->index, &row->values);
    if (row->values.count == own.count)
        settle_tie(st, named->series->topic, times);
    result->changed_count++;
    if (row->table == STEPS && times.from < st->state.closed_until_ms)
        sum_changed_hour(st, named, time_index(times.from, HOUR_MS));
}

static enum err
merge_page(struct statistics *st, struct str page, enum page_ties ties, struct page_result *result)
{
    struct page_item item = {0};
    for (struct str rest = page; rest.n > 0;)
        if (!take_item(&rest, &item))
            return ERR_PROTO;
    struct named_series *named = mem_new((size_t)(item.series_count + 1) * sizeof *named);
    rows_flush(st);
    for (item = (struct page_item){0}; page.n > 0 && take_item(&page, &item);) {
        if (item.kind == ITEM_SERIES)
            named[item.series_count - 1] =
                (struct named_series){item.topic, item.field, NULL, NO_HOUR};
        else if (item.kind != ITEM_TOPIC)
            merge_row(st, &named[item.row.series], &item.row, ties, result);
    }
    for (uint64_t i = 0; i < item.series_count; i++)
        sum_changed_hour(st, &named[i], NO_HOUR);
    mem_free(named);
    return ERR_OK;
}

enum err
statistics_merge_page(struct statistics *st, struct str page, enum page_ties ties,
                      struct page_result *result)
{
    *result = (struct page_result){0};
    if (!st->db || st->repair.phase != REPAIR_NONE)
        return st->db ? ERR_BUSY : st->failure;
    enum err e = merge_page(st, page, ties, result);
    return e == ERR_OK ? keeper_settle(st) : e;
}

void
statistics_set_unsent(struct statistics *st, struct span times)
{
    st->state.unsent_from_ms  = span_is_empty(times) ? 0 : times.from;
    st->state.unsent_until_ms = span_is_empty(times) ? 0 : times.until;
    st->change_count++;
}

/* ---- the hole ---- */

struct span
statistics_add_late_times(struct statistics *st, struct span times)
{
    if (!st->db)
        return times;
    buffer_flush(st);
    int64_t day = time_index(times.from, DAY_MS);
    day         = time_min(day, keeper_number(st, BIND(st, BLOCK_LATE, day), day));
    times.from  = time_max(day, -FAR_MS / DAY_MS) * DAY_MS;
    (void)keeper_settle(st);
    return times;
}

struct span
statistics_take_touched(struct statistics *st)
{
    struct span touched = st->touched;
    st->touched         = SPAN_NONE;
    return touched;
}

struct span
statistics_hole_after(const struct statistics *st, const struct page_place *place)
{
    struct span rest = {st->state.hole_from_ms, st->state.hole_until_ms};
    int64_t     key  = time_max(-FAR_MS / DAY_MS, time_min(place->key, FAR_MS / DAY_MS));
    if (place->part == PAGES_HOURS)
        rest.from = time_max(rest.from, time_min(key * DAY_MS, st->state.steps_from_ms));
    return rest;
}

void
statistics_shrink_hole(struct statistics *st, uint64_t serial, struct span rest)
{
    rest = span_common(rest, (struct span){st->state.hole_from_ms, st->state.hole_until_ms});
    if (serial != st->hole_serial || !st->db)
        return;
    st->state.hole_from_ms  = span_is_empty(rest) ? 0 : rest.from;
    st->state.hole_until_ms = span_is_empty(rest) ? 0 : rest.until;
    st->change_count++;
}
