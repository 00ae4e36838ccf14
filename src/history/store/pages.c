#include "history/store/pages.h"

#include "base/big_endian.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "history/store/outdated.h"

enum item_kind { ITEM_TOPIC, ITEM_SERIES, ITEM_STEP, ITEM_HOUR };

/* These numbers are part of the peer protocol.  A purged row lacks all ids that were deleted. */
enum note { NOTE_NONE, NOTE_OUTDATED, NOTE_PURGED };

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
    bool                     has_notes;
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
put_note(struct page_writer *w, struct kept_series *s, enum note note, struct span hours)
{
    name_series(w, s);
    put_item(w->page, ITEM_HOUR, s->page_number, STR(""));
    varint_append(w->page, zigzag_encode(hours.from / HOUR_MS));
    varint_append(w->page, 0);
    varint_append(w->page, note);
    varint_append(w->page, (uint64_t)((hours.until - hours.from) / HOUR_MS));
}

static bool
is_purged(struct statistics *st, struct str topic, int64_t ms)
{
    sqlite3_stmt *q = BIND(st, PURGED_GET, time_index(ms, HOUR_MS), (int64_t)hash64(topic));
    return keeper_number(st, q, 0) != 0;
}

/* A deletion by id has marked each bare row that it could locate. */
static void
put_note_of_row(struct page_writer *w, struct kept_series *s, struct span row)
{
    const struct span hour = span_around(row.from, HOUR_MS);
    if (!span_is_empty(outdated_find(w->st, s, hour)))
        put_note(w, s, NOTE_OUTDATED, hour);
    else if (s != &s->topic->messages && is_purged(w->st, s->topic->name, row.from))
        put_note(w, s, NOTE_PURGED, hour);
}

/* Returns true after the last mark. */
static bool
write_marks(struct page_writer *w, struct span times, struct page_place *place, size_t bytes_end)
{
    IDS_EACH (r, &w->st->outdated.marks) {
        struct kept_series *s = catalog_by_id(w->st, (int64_t)r->stream);
        if (!s || s->id < place->series ||
            (s->id == place->series && (int64_t)r->last <= place->hour) ||
            !span_meets(outdated_times(r), times))
            continue;
        put_note(w, s, NOTE_OUTDATED, outdated_times(r));
        place->series = s->id;
        place->hour   = (int64_t)r->last;
        if (w->page->n >= bytes_end)
            return false;
    }
    return true;
}

static void
put_row(struct page_writer *w, struct kept_series *s, enum row_table table, int64_t index,
        const struct summary *values)
{
    if (w->has_notes)
        put_note_of_row(w, s, row_span(table, index));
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

static enum err
write_page(struct page_writer w, struct span times, struct page_place *place, size_t bytes)
{
    struct statistics *st = w.st;
    if (!st->db || st->repair.phase != REPAIR_NONE || st->damaged || keeper_is_rereading(st))
        return ERR_BUSY;
    if (place->part == PAGES_START)
        buffer_flush(st);
    rows_flush(st);
    st->serial++;
    if (w.has_notes) {
        put_item(w.page, ITEM_TOPIC, 0, STR(""));
        varint_append(w.page, place->part == PAGES_START && place->series == 0);
        varint_append(w.page, zigzag_encode(outdated_unsure(st).from));
        varint_append(w.page, zigzag_encode(outdated_unsure(st).until));
    }
    if (place->part == PAGES_START
            ? !w.has_notes || write_marks(&w, times, place, w.page->n + bytes)
            : place->part < PAGES_END && write_rows(&w, times, place, w.page->n + bytes))
        begin_part(place, times);
    if (place->part == PAGES_END && span_meets(times, statistics_status(st).unsent))
        statistics_set_unsent(st, SPAN_NONE);
    return keeper_settle(st);
}

enum err
statistics_write_page(struct statistics *st, struct span times, struct page_place *place,
                      size_t bytes, struct buf *page)
{
    return write_page((struct page_writer){st, .page = page}, times, place, bytes);
}

enum err
statistics_write_noted_page(struct statistics *st, struct span times, struct page_place *place,
                            size_t bytes, struct buf *page)
{
    return write_page((struct page_writer){st, page, .has_notes = true}, times, place, bytes);
}

/* ---- reading ---- */

struct page_row {
    enum row_table table;
    uint64_t       series;
    int64_t        index;
    struct summary values; /* a note has the count 0 */
    enum note      note;   /* of a row: the one that came just before it */
    struct span    noted;  /* the hours of a note */
};

struct page_item {
    enum item_kind  kind;
    struct str      topic, field; /* `field.p` is NULL for the count of messages */
    uint64_t        series_count;
    struct page_row row;
    bool            has_notes; /* the page may have some */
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
take_note(struct str *page, uint64_t index, struct page_row *row)
{
    const uint64_t far = (FAR_MS - DAY_MS) / HOUR_MS;
    uint64_t       note, hour_count;
    if (!varint_take(page, &note) || !varint_take(page, &hour_count) || note > NOTE_PURGED ||
        index / 2 >= far || hour_count == 0 ||
        hour_count > (uint64_t)((int64_t)far - zigzag_decode(index)))
        return false;
    row->note        = (enum note)note;
    row->noted.from  = zigzag_decode(index) * HOUR_MS;
    row->noted.until = row->noted.from + (int64_t)hour_count * HOUR_MS;
    return true;
}

static bool
take_row(struct str *page, struct page_row *row, bool may_be_note)
{
    struct summary *v = &row->values;
    uint64_t        index, age_ms;
    if (v->count > 0) /* the last item was a row, which has used up its note */
        row->note = NOTE_NONE;
    if (!varint_take(page, &index) || !varint_take(page, &v->count))
        return false;
    if (v->count == 0)
        return may_be_note && take_note(page, index, row);
    if (!varint_take(page, &age_ms) || !take_value(page, &v->min) || !take_value(page, &v->max) ||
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
    return number < item->series_count && take_row(page, &item->row, item->has_notes);
}

struct page_head {
    bool        has_notes, is_first;
    struct span unsure;
};

bool
page_has_notes(struct str page)
{
    return page.n > 0 && page.p[0] == ITEM_TOPIC;
}

static bool
take_head(struct str *page, struct page_head *head)
{
    uint64_t number[4] = {0};
    head->has_notes    = page_has_notes(*page);
    for (size_t i = 0; head->has_notes && i < sizeof number / sizeof *number; i++)
        if (!varint_take(page, &number[i]))
            return false;
    head->is_first = number[1] != 0;
    head->unsure =
        span_common((struct span){zigzag_decode(number[2]), zigzag_decode(number[3])}, SPAN_ALL);
    return true;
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

/* A broker that has missed messages may lack the same change as the peer. */
static void
merge_mark(struct statistics *st, struct named_series *named, struct span hours)
{
    const struct kept_topic *t      = catalog_topic(st, named->topic);
    struct span              unsure = span_common(hours, outdated_unsure(st));
    unsure.from                     = time_max(unsure.from, trim_kept_from(st, t, named->topic));
    if (!named->field.p)
        return;
    if (!span_is_empty(unsure) && find_series(st, named))
        outdated_keep(st, named->series, unsure);
    if (t && catalog_series(st, t, named->field))
        outdated_doubt(st, catalog_series(st, t, named->field), hours);
}

static void
take_peer_row(struct statistics *st, struct named_series *named, const struct page_row *row,
              bool is_tie, struct page_result *result)
{
    const struct span times = row_span(row->table, row->index);
    rows_put_bare(st, row->table, named->series, row->index, &row->values);
    if (is_tie)
        settle_tie(st, named->series->topic, times);
    result->changed_count++;
    if (row->table == STEPS && times.from < st->state.closed_until_ms)
        sum_changed_hour(st, named, time_index(times.from, HOUR_MS));
}

/* The peer may have no steps of its hour, and old ones could pass for its parts. */
static void
drop_steps(struct statistics *st, const struct kept_series *s, const struct page_row *hour)
{
    if (hour->table == HOURS && hour->index * HOUR_MS < st->state.closed_until_ms)
        for (int i = 0; i < STEPS_AN_HOUR; i++)
            rows_drop(st, STEPS, s, hour->index * STEPS_AN_HOUR + i);
}

/* Call it for a row that the peer vouches for, and that this broker has marked or is unsure of.  No
 * change lowers the count of an outdated row, so a peer with a lower one has missed something. */
static void
mend_row(struct statistics *st, struct named_series *named, const struct page_row *row,
         const struct summary *own, struct page_result *result)
{
    struct kept_series *s     = named->series;
    const struct span   times = row_span(row->table, row->index);
    if (row->values.count < own->count) {
        outdated_doubt(st, s, times);
        return;
    }
    if (!rows_are_equal(own, &row->values)) {
        if (row->values.count == own->count)
            drop_steps(st, s, row);
        take_peer_row(st, named, row, row->values.count == own->count, result);
        const struct summary taken = rows_get(st, row->table, s, row->index);
        if (!rows_are_equal(&taken, &row->values)) /* the blocks lack a replacing point */
            outdated_keep(st, s, times);
    }
    if (row->table == HOURS || times.from >= st->state.closed_until_ms)
        outdated_confirm(st, s, times);
}

static bool
is_bare(struct statistics *st, struct kept_series *s, int64_t ms)
{
    return outdated_check_rows(st, s->topic, ms) && s->is_bare;
}

/* A step that is too old is needless, because its hour has the readings.  The row of an hour that
 * is still open here is kept, since a peer with a later clock may no longer have its steps. */
static void
merge_row(struct statistics *st, struct named_series *named, const struct page_row *row,
          const struct page_head *head, enum page_ties ties, struct page_result *result)
{
    const struct span        times = row_span(row->table, row->index);
    const struct kept_topic *t =
        named->series ? named->series->topic : catalog_topic(st, named->topic);
    if (row->table == STEPS && times.from < (t ? topic_steps_from(st, t) : st->state.steps_from_ms))
        return;
    result->row_count++;
    if (times.from < trim_kept_from(st, t, named->topic) ||
        (row->note != NOTE_PURGED && is_purged(st, named->topic, times.from)) ||
        !find_series(st, named)) {
        if (t && named->field.p && catalog_series(st, t, named->field))
            outdated_doubt(st, catalog_series(st, t, named->field), times);
        result->refused_count++;
        return;
    }
    result->times                 = span_hull(result->times, times);
    struct kept_series *s         = named->series;
    struct summary      own       = rows_get(st, row->table, s, row->index);
    const bool          is_marked = !span_is_empty(outdated_find(st, s, times));
    const bool          is_unsure = span_meets(outdated_unsure(st), times);
    const bool          is_equal  = rows_are_equal(&own, &row->values);
    const bool          peer_is_unsure =
        head->has_notes ? span_meets(head->unsure, times) : ties == TIES_STAY;
    if (row->note == NOTE_OUTDATED) {
        if (!is_marked &&
            own.count + rows_get(st, HOURS, s, time_index(times.from, HOUR_MS)).count > 0)
            return;
        outdated_keep(st, s, times);
        ties = TIES_STAY;
    } else if (peer_is_unsure) {
        /* Readings that arrive during the pass make a whole row differ, too. */
        if (head->has_notes && is_unsure && own.count > 0 && !is_equal &&
            (own.count <= row->values.count || is_bare(st, s, times.from)))
            outdated_keep(st, s, times);
    } else if (row->note == NOTE_PURGED && !is_equal && is_bare(st, s, times.from)) {
        own.count = 0; /* it may count the deleted ids, and so may its steps */
        keeper_change(st, BIND(st, PURGED_ADD, time_index(times.from, HOUR_MS),
                               (int64_t)hash64(named->topic)));
        drop_steps(st, s, row);
        mend_row(st, named, row, &own, result);
        return;
    } else if ((is_marked || is_unsure) && (head->has_notes || !is_equal)) {
        /* An older release may have ignored the same change, or have copied this very row. */
        mend_row(st, named, row, &own, result);
        return;
    }
    if (row->values.count > own.count ||
        (row->values.count == own.count && ties == TIES_YIELD && !is_equal))
        take_peer_row(st, named, row, row->values.count == own.count, result);
}

static enum err
merge_page(struct statistics *st, struct str page, enum page_ties ties, struct page_result *result)
{
    struct page_head head;
    if (!take_head(&page, &head))
        return ERR_PROTO;
    struct page_item item = {.has_notes = head.has_notes};
    for (struct str rest = page; rest.n > 0;)
        if (!take_item(&rest, &item))
            return ERR_PROTO;
    struct named_series *named = mem_new((size_t)(item.series_count + 1) * sizeof *named);
    rows_flush(st);
    if (head.is_first)
        outdated_begin_pass(st);
    result->has_notes = head.has_notes;
    result->unsure    = head.unsure;
    for (item = (struct page_item){.has_notes = head.has_notes};
         page.n > 0 && take_item(&page, &item);) {
        if (item.kind == ITEM_SERIES)
            named[item.series_count - 1] =
                (struct named_series){item.topic, item.field, NULL, NO_HOUR};
        else if (item.kind != ITEM_TOPIC && item.row.values.count > 0)
            merge_row(st, &named[item.row.series], &item.row, &head, ties, result);
        else if (item.kind != ITEM_TOPIC && item.row.note == NOTE_OUTDATED)
            merge_mark(st, &named[item.row.series], item.row.noted);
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
statistics_end_pass(struct statistics *st, uint64_t serial, struct span vouched)
{
    if (st->db && serial == st->hole_serial && st->repair.phase == REPAIR_NONE)
        outdated_end_pass(st, vouched);
}

void
statistics_end_unsure(struct statistics *st, uint64_t serial)
{
    if (st->db && serial == st->hole_serial)
        outdated_limit_unsure(st, SPAN_NONE);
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
    outdated_limit_unsure(st, rest);
    st->change_count++;
}
