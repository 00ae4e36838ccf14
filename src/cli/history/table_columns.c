/* table_columns.c - surveys the columns of a table, and judges what they mean. */
#include "cli/history/table.h"

#include "base/hash.h"
#include "cli/data/csv_cell.h"
#include "cli/history/reading_text.h"

#include <math.h>
#include <stdlib.h>

enum { SUMMANDS_MIN = 3, COMPARED_BYTES = 12 << 20, OWNERS_MAX = 50000, EXAMPLE_BYTES = 64 };

#define YEAR_2002_MS INT64_C(1009843200000)
#define VALUE_TITLES "value,_value,state"

static const char *const titles_of[SINGLE_ROLES] = {
    [COLUMN_TOPIC]  = "topic, entity_id",
    [COLUMN_FIELD]  = "field, _field",
    [COLUMN_BODY]   = "body, payload",
    [COLUMN_BASE64] = CSV_BASE64_TITLES,
    [COLUMN_KIND]   = (READING_KIND_TITLE ", stored as, stored-as, storedas"),
};

bool
title_is_value(struct str title)
{
    return word_find(VALUE_TITLES, title) > 0;
}

bool
title_is_unit(struct str title)
{
    return word_find("unit,units,uom,unit_of_measurement,unit of measure,einheit,eenheid,unité",
                     title) > 0;
}

/* ---- the titles ---- */

static void
apply_option(struct table_file *f, const struct option_value *given, enum column_role role)
{
    for (unsigned i = 0; given && i < given->count; i++) {
        size_t at = table_find_column(&f->header, str_of(given->text[i]));
        if (role == COLUMN_NAME && at == NO_COLUMN && strcmp(given->text[i], "none") == 0)
            continue;
        if (at == NO_COLUMN) {
            history_refuse(f->in,
                           "the table has no column '%s': give a title, or a number from 1 to %zu, "
                           "and repeat the option for each column",
                           given->text[i], f->header.count);
            return;
        }
        f->table.column[at].role      = role;
        f->table.column[at].is_chosen = true;
    }
}

static bool
has_title(const struct table_file *f, const char *title)
{
    return table_find_column(&f->header, str_of(title)) != NO_COLUMN;
}

/* Recognises `hearsay history --csv`, the SQL view, and the web UI's table of a chart. */
static bool
has_only_figures(const struct table_file *f)
{
    static const char *const pairs[][2] = {{" min", " max"}, {" increase", " reading"}};
    const struct str        *title      = f->header.cell;
    for (size_t i = 2; f->in->topic.n == 0 && str_eq(title[0], STR("time")) && i < f->header.count;
         i++)
        for (size_t k = 0; k < 2; k++) {
            const uint8_t *end =
                memmem(title[i - 1].p, title[i - 1].n, pairs[k][0], strlen(pairs[k][0]));
            const struct str name =
                str_cut(title[i - 1], 0, end ? (size_t)(end - title[i - 1].p) : 0);
            bool is_ours = f->begins_like_web_ui || str_index(name, '/') < name.n ||
                           str_index(name, '#') < name.n;
            if (end && is_ours && str_starts(title[i], name) &&
                (k == 1 || str_starts(title[i - 2], name)) &&
                str_starts(str_cut(title[i], name.n, SIZE_MAX), str_of(pairs[k][1])))
                return true;
        }
    return has_title(f, "topic") && has_title(f, "min") && has_title(f, "mean") &&
           has_title(f, "last") && has_title(f, "count");
}

void
table_begin(struct table_file *f)
{
    struct table    *t = &f->table;
    struct cell_time time;
    t->width     = f->header.count;
    t->id_column = table_find_column(&f->header, STR("id"));
    t->column    = arena_take(&t->arena, t->width * sizeof *t->column);
    for (size_t i = 0; i < t->width; i++) {
        struct column *c       = &t->column[i];
        c->title               = f->header.cell[i];
        c->role                = COLUMN_VALUES;
        c->unit_column         = NO_COLUMN;
        const struct str unit  = table_cell(&f->units, i);
        const struct str known = unit_is_known(unit) ? unit : unit_find_in_title(unit);
        c->title_unit          = unit_parse(known.n > 0 ? known : unit_find_in_title(c->title));
        c->has_name_title      = title_is_name(c->title);
        c->has_time_title      = t->has_dates_in_titles ? cell_time_parse(c->title, NULL, &time)
                                                        : cell_time_is_clock(c->title);
        t->title_time = c->has_time_title && t->title_time.n == 0 ? c->title : t->title_time;
    }
    apply_option(f, f->in->layout.columns, COLUMN_VALUES);
    apply_option(f, f->in->layout.name_columns, COLUMN_NAME);
    for (size_t i = 0; i < t->time_count; i++)
        t->column[t->time[i]].role = COLUMN_TIME;
    for (int role = 0; role < SINGLE_ROLES; role++) {
        size_t *at = &t->single[role];
        *at        = NO_COLUMN;
        for (struct str titles = str_of(titles_of[role]), title;
             *at == NO_COLUMN && str_next_item(&titles, &title);)
            *at = table_find_column(&f->header, title);
        if (*at != NO_COLUMN && (t->column[*at].is_chosen ||
                                 (role == COLUMN_KIND && t->single[COLUMN_TOPIC] == NO_COLUMN &&
                                  t->single[COLUMN_FIELD] == NO_COLUMN)))
            *at = NO_COLUMN;
        if (*at != NO_COLUMN)
            t->column[*at].role = (enum column_role)role;
    }
    if (!f->in->layout.columns && has_only_figures(f))
        history_refuse(f->in, HISTORY_FIGURES_ADVICE ", or choose one figure with --column");
}

/* ---- the survey ---- */

static void
survey_time(struct table_file *f, const struct cell_time *time, bool is_clash)
{
    struct table *t = &f->table;
    if (t->row_count < HEAD_ROWS) {
        t->head_clock_ms[t->row_count] = (int32_t)(time->clock_ns / NS_PER_MS);
        t->head_topic[t->row_count] =
            (uint32_t)hash64(table_cell(&f->row, t->single[COLUMN_TOPIC]));
    }
    t->first_clashes |= is_clash && t->row_count == 1;
    t->last_clashes = is_clash;
    t->repeat_count += is_clash;
    t->row_count++;
    t->clock_count += time->has_clock && time->clock_ns > 0;
    t->offset_count += time->has_offset;
    t->zone_count += time->zone.n > 0;
    t->span_count += time->may_be_span;
    t->chart_time_count += f->begins_like_chart &&
                           f->time_text.n == (time->has_offset ? strlen("2026-01-02T03:04:05.000Z")
                                                               : strlen("2026-01-02 03:04:05")) &&
                           f->time_text.p[4] == '-';
    t->has_number_times |= time->is_number;
    if (time->day[ORDER_DMY] != time->day[ORDER_MDY] ||
        (time->day[ORDER_YMD] != NO_DAY && time->day[ORDER_YMD] != time->day[ORDER_DMY])) {
        t->dots_count += time->has_dots;
        if (t->two_ways_count++ == 0)
            t->two_ways = arena_copy(&t->arena, str_cut(buf_str(&f->time_text), 0, EXAMPLE_BYTES));
    }
    t->iso_count += time->day[ORDER_YMD] == time->day[ORDER_DMY] && time->day[ORDER_YMD] != NO_DAY;
    for (int order = 0; order < DATE_ORDERS; order++) {
        struct order_survey *o  = &t->orders[order];
        int64_t              ms = time->day[order] * DAY_MS + time->clock_ns / NS_PER_MS;
        if (time->day[order] == NO_DAY)
            continue;
        if (o->count++ == 0)
            o->first_ms = o->previous_ms = o->min_ms = o->max_ms = ms;
        if (ms != o->previous_ms && (o->step_ms == 0 || llabs(ms - o->previous_ms) < o->step_ms))
            o->step_ms = llabs(ms - o->previous_ms);
        if (time_index(ms, DAY_MS) != time_index(o->previous_ms, DAY_MS)) {
            o->date_count++;
            o->yearly_count += llabs(ms - o->previous_ms) >= 300 * DAY_MS;
            o->daily_count += llabs(ms - o->previous_ms) <= 7 * DAY_MS;
            o->midnight_count += llabs(ms - o->previous_ms) <= DAY_MS / 2;
        }
        o->future_count += ms > f->in->now_ms + DAY_MS;
        o->rise_count += ms > o->previous_ms;
        o->fall_count += ms < o->previous_ms;
        o->turns_early |= o->max_ms - o->min_ms < HOUR_MS &&
                          (is_clash || (o->rise_count > 0 && o->fall_count > 0));
        o->min_ms      = time_min(o->min_ms, ms);
        o->max_ms      = time_max(o->max_ms, ms);
        o->previous_ms = ms;
    }
}

static enum cell_kind
survey_cell(struct table *t, struct column *c, struct str cell)
{
    /* Programs such as pandas write the id 3 as 3.0. */
    if (c->has_name_title && cell.n >= 3 && str_eq(str_cut(cell, cell.n - 2, cell.n), STR(".0")) &&
        str_index(cell, '.') == cell.n - 2 && (cell.n == 3 || title_has_word(c->title, "id")))
        cell.n -= 2;
    const struct cell_number n = cell_number_parse(cell);
    if (c->filled_count++ == 0)
        c->first = arena_copy(&t->arena, str_cut(cell, 0, FIELD_PATH_BYTES_MAX));
    c->is_in_first_row |= t->row_count == 0;
    c->varies = c->varies || !str_eq(str_cut(cell, 0, FIELD_PATH_BYTES_MAX), c->first);
    c->kind_count[n.kind]++;
    c->has_units |= n.unit.n > 0;
    c->has_both_marks |= n.kind == CELL_NUMBER && !n.is_digits && str_index(cell, ',') < cell.n &&
                         str_index(cell, '.') < cell.n;
    c->digits_count += n.is_digits;
    c->hundreds_count += n.is_digits && cell.n == 3;
    if (n.kind != CELL_NUMBER && c->other_text.n == 0)
        c->other_text = arena_copy(&t->arena, str_cut(cell, 0, EXAMPLE_BYTES));
    if (n.fits[MARK_POINT] != n.fits[MARK_COMMA])
        c->mark_count[n.fits[MARK_COMMA]]++;
    else if (n.value[MARK_POINT] != n.value[MARK_COMMA] && c->two_ways.n == 0)
        c->two_ways = arena_copy(&t->arena, str_cut(cell, 0, EXAMPLE_BYTES));
    if (n.is_digits || n.kind != CELL_NUMBER) {
        uint64_t hash = hash64(cell), bit = hash % DISTINCT_BITS;
        c->change_count += c->distinct_count > 0 && hash != c->last_hash;
        c->lone_count += c->run_length == 1 && hash != c->last_hash;
        c->run_length = hash == c->last_hash ? c->run_length + 1 : 1;
        c->last_hash  = hash;
        if (!(c->seen[bit / 8] >> bit % 8 & 1)) {
            c->distinct_count++;
            c->state_count += n.kind == CELL_TEXT && cell_is_state(cell);
        }
        c->seen[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
    if (n.is_digits) {
        c->min = c->digits_count == 1 || n.value[0] < c->min ? n.value[0] : c->min;
        c->max = n.value[0] > c->max ? n.value[0] : c->max;
        c->adjacent_count += c->digits_count > 1 && fabs(n.value[0] - c->previous) == 1;
        c->previous = n.value[0];
        c->round_count += cell.p[cell.n - 1] == '0' || cell.p[cell.n - 1] == '5';
    }
    for (int mark = 0; mark < DECIMAL_MARKS; mark++)
        c->sum[mark] += n.value[mark];
    c->nonzero_count += n.value[MARK_POINT] != 0 || n.value[MARK_COMMA] != 0;
    if (t->row_count < HEAD_ROWS && n.kind == CELL_NUMBER)
        c->head[t->row_count] = n.value[n.fits[MARK_POINT] ? MARK_POINT : MARK_COMMA];
    return n.kind;
}

static void
survey_tags(struct table *t, struct str tags)
{
    uint64_t hash = 0;
    for (struct str tag; str_next_item(&tags, &tag);)
        hash += str_starts(tag, STR("topic=")) ? 0 : hash64(tag);
    t->other_tags_vary |= t->row_count > 0 && hash != t->other_tags_hash;
    t->other_tags_hash = hash;
}

/* Compares the row with the first one that had its key, and returns true if there is one.  Once the
 * memory for that is used up, only neighbours are compared; the spool finds the other clashes. */
static bool
compare_row(struct table *t, const struct table_row *row, uint64_t key)
{
    const size_t bytes = (t->width + 1) * sizeof(uint32_t);
    bool is_full   = t->first_rows.count * (bytes + 4 * sizeof(struct map_slot)) > COMPARED_BYTES;
    uint32_t *hash = is_full ? t->last_row : map_get(&t->first_rows, key);
    if (!hash)
        map_add(&t->first_rows, key, hash = arena_take(&t->arena, bytes));
    if (is_full && key != t->last_key)
        hash[t->width] = 0;
    t->last_row        = hash;
    t->last_key        = key;
    uint32_t row_count = ++hash[t->width];
    bool     differs   = false;
    for (size_t i = 0; i < t->width; i++) {
        if (i == t->single[COLUMN_TOPIC] || t->column[i].role == COLUMN_TIME)
            continue; /* these are part of the key */
        uint32_t own = (uint32_t)hash64(table_cell(row, i));
        hash[i]      = row_count == 1 ? own : hash[i];
        differs |= own != hash[i];
        t->column[i].differ_count += own != hash[i];
    }
    t->clash_count += differs;
    t->clash_rows_max = row_count > t->clash_rows_max ? row_count : t->clash_rows_max;
    return row_count > 1;
}

/* `names` is the hash of the row's words under titles such as "sensor". */
static void
survey_owners(struct table *t, const struct table_row *row, uint64_t names)
{
    for (size_t i = 0; i < row->used_count; i++) {
        struct column *c = &t->column[i];
        if (c->role != COLUMN_VALUES || c->is_shared || row->cell[i].n == 0)
            continue;
        const uint64_t series = hash64(table_cell(row, t->single[COLUMN_TOPIC])) * 31 +
                                hash64(table_cell(row, t->single[COLUMN_FIELD])) + i;
        uint64_t *owner = map_get(&t->owners, series);
        if (!owner && t->owners.count < OWNERS_MAX) {
            map_add(&t->owners, series, owner = arena_take(&t->arena, sizeof *owner));
            *owner = names;
        }
        c->is_shared = !owner || *owner != names;
    }
}

void
table_survey_row(struct table_file *f, const struct cell_time *time)
{
    struct table *t   = &f->table;
    uint64_t      key = hash64(buf_str(&f->time_text)), names = 0;
    bool is_exported_text = str_eq_nocase(table_cell(&f->row, t->single[COLUMN_KIND]), STR("text"));
    for (size_t i = 0; i < f->row.used_count; i++) {
        struct column   *c    = &t->column[i];
        const struct str cell = f->row.cell[i];
        bool is_key = c->role == COLUMN_TOPIC || c->role == COLUMN_FIELD || c->role == COLUMN_NAME;
        if (cell.n > 0 && !is_exported_text &&
            (c->role == COLUMN_VALUES || c->role == COLUMN_BODY) &&
            survey_cell(t, c, cell) != CELL_NUMBER) {
            is_key = c->has_name_title && t->single[COLUMN_TOPIC] == NO_COLUMN;
            names  = c->has_name_title ? names * 31 + hash64(cell) : names;
            table_survey_rival(f, c, cell, time);
        }
        if (str_eq(c->title, STR("tags")))
            survey_tags(t, cell);
        t->json_count += c->role == COLUMN_BODY && str_starts(cell, STR("{"));
        key = is_key ? key * 31 + hash64(cell) : key;
    }
    if (names != 0)
        survey_owners(t, &f->row, names);
    survey_time(f, time, compare_row(t, &f->row, key));
}

/* The rows may be rounded, and the sums may stand beside means, such as that of a price. */
bool
table_row_has_sums(const struct table_file *f, bool is_surveyed)
{
    size_t number_count = 0, sum_count = 0;
    for (size_t i = 0; i < f->table.width; i++) {
        const struct column *c = &f->table.column[i];
        if (c->nonzero_count < (uint64_t)SUMMANDS_MIN + is_surveyed)
            continue;
        const struct cell_number n      = cell_number_parse(table_cell(&f->row, i));
        bool                     is_sum = false;
        for (int mark = 0; mark < DECIMAL_MARKS; mark++)
            is_sum |= n.fits[mark] && fabs(c->sum[mark] - (1 + is_surveyed) * n.value[mark]) <
                                          fabs(n.value[mark]) / 1000;
        number_count += n.kind == CELL_NUMBER;
        sum_count += is_sum;
    }
    return sum_count > 0 && 2 * sum_count >= number_count;
}

/* ---- the judgement of times ---- */

/* Tests t->order against the other orders that fit nearly all rows.  Returns the order that has no
 * contradiction, or DATE_ORDERS if the user has to choose: with one row for each date, 25.06.18 and
 * 25.06.19 may also be the yearly readings of a meter.  Those of 01.01. are not days of 2001. */
static enum date_order
test_order(const struct table *t)
{
    const struct order_survey *guess     = &t->orders[t->order];
    const bool                 is_yearly = 2 * guess->yearly_count > guess->date_count;
    const bool                 is_future = !table_has_few(t, guess->future_count);
    enum date_order            verdict   = t->order;
    for (const struct order_survey *o = t->orders; o < t->orders + DATE_ORDERS; o++) {
        if (!table_has_few(t, t->row_count - o->count + o->future_count))
            continue;
        const bool rests_on_strays = o->count < guess->count;
        if (2 * o->midnight_count > o->date_count && 2 * guess->daily_count <= guess->date_count &&
            (is_yearly || is_future || rests_on_strays))
            return (enum date_order)(o - t->orders);
        if (is_yearly && 2 * o->daily_count > o->date_count && o->max_ms >= YEAR_2002_MS)
            verdict = DATE_ORDERS;
    }
    return verdict;
}

static void
judge_order(struct table_file *f)
{
    struct table              *t = &f->table;
    const struct order_survey *o = t->orders, *ymd = &o[ORDER_YMD];
    const struct str title = table_cell(f->units.count > 0 ? &f->units : &f->header, t->time[0]);
    const uint8_t   *day   = memmem(title.p, title.n, "DD", 2),
                  *month   = memmem(title.p, title.n, "MM", 2);
    bool is_tie            = o[ORDER_DMY].count == o[ORDER_MDY].count;
    t->order = o[ORDER_MDY].count > o[ORDER_DMY].count || (is_tie && day && month && month < day)
                   ? ORDER_MDY
                   : ORDER_DMY;
    const struct order_survey *best        = &o[t->order];
    const uint64_t             stray_count = t->row_count - best->count,
                   lead                    = best->count - o[!t->order].count;
    if (t->two_ways_count == 0)
        return;
    /* With the year first, the days 20/05/25 and 21/05/25 would be a year apart. */
    bool may_be_ymd = ymd->count >= best->count && ymd->max_ms < f->in->now_ms + DAY_MS &&
                      ymd->max_ms - ymd->min_ms <= best->max_ms - best->min_ms;
    const bool is_clear = (t->dots_count == t->two_ways_count && t->order == ORDER_DMY) ||
                          (20 * stray_count <= lead && !may_be_ymd && (!is_tie || (day && month)));
    const enum date_order guess = t->order;
    t->order = day && month && day < month && guess == ORDER_DMY ? guess : test_order(t);
    if (t->order == guess ? is_clear : t->order != DATE_ORDERS)
        return;
    t->order = DATE_ORDERS;
    if (t->iso_count <= t->two_ways_count)
        history_refuse(f->in,
                       "the dates, such as '%.*s', do not show one order of day and month: give "
                       "--time-format dmy, mdy or ymd",
                       STR_ARG(t->two_ways));
}

static void
judge_times(struct table_file *f)
{
    static const char *const order_text[] = {", day first", ", month first", ", year first", ""};
    struct table            *t            = &f->table;
    struct buf              *text         = &f->scratch;
    if (t->span_count == t->offset_count)
        t->offset_count = 0;
    judge_order(f);
    table_judge_rivals(f);
    table_choose_zone(f);
    buf_reset(text);
    for (size_t i = 0; i < t->time_count; i++)
        if (t->column[t->time[i]].title.n > 0)
            buf_sayf(text, "%s'%.*s'", i > 0 ? " and " : "", STR_ARG(t->column[t->time[i]].title));
        else
            buf_sayf(text, "%scolumn %zu", i > 0 ? " and " : "", t->time[i] + 1);
    if (t->has_number_times && t->row_count > 1 && t->orders->min_ms == t->orders->max_ms &&
        !f->in->layout.time_columns && !title_is_of_epoch(buf_str(text)))
        history_refuse(f->in,
                       "the number in %.*s never changes: name the column of the time "
                       "with --time-column",
                       STR_ARG(buf_str(text)));
    size_t clock = table_find_column(&f->header, STR("time"));
    if (t->clock_count == 0 && !f->in->layout.time_columns && clock != NO_COLUMN &&
        t->column[clock].kind_count[CELL_NUMBER] > 0)
        history_refuse(f->in,
                       "'%.*s' may be a time of day: give --time-column for each column of the "
                       "time, and a --time-format such as '%%Y-%%m-%%d %%H%%M'",
                       STR_ARG(t->column[clock].first));
    buf_sayf(text, "%s%s%s", t->title_time.n > 0 && text->n > 0 ? " and " : "",
             t->title_time.n > 0 ? "the titles" : "",
             t->two_ways_count > 0 ? order_text[t->order] : "");
    if (t->offset_count < t->row_count && t->zone_name.n > 0)
        buf_sayf(text, ", in the zone %.*s", STR_ARG(t->zone_name));
    else if (t->offset_count + t->zone_count < t->row_count)
        buf_sayf(text, ", in this machine's zone (--tz names another)");
    history_note(f->in, "times: from %.*s", STR_ARG(buf_str(text)));
    if (t->unknown_zone_title.n > 0 && t->zone_name.n == 0)
        history_warn(f->in,
                     "the column '%.*s' has no known zone, so the times are read in this machine's "
                     "zone; --tz names another",
                     STR_ARG(t->unknown_zone_title));
}

/* ---- the judgement of roles ---- */

/* The titles "field" and "payload" may also be ordinary fields, as in a table of InfluxDB. */
static void
judge_special_columns(struct table *t)
{
    size_t *body = &t->single[COLUMN_BODY], *field = &t->single[COLUMN_FIELD];
    bool    has_values = false, has_others = false;
    for (struct column *c = t->column; c < t->column + t->width; c++) {
        if (c->role != COLUMN_VALUES)
            continue;
        has_values |= c->is_chosen || title_is_value(c->title);
        has_others |= c->kind_count[CELL_NUMBER] > 0 && !title_is_of_message(c->title);
    }
    if (*body != NO_COLUMN && has_others && t->json_count == 0 &&
        t->column[*body].filled_count < t->row_count) {
        t->column[*body].role = COLUMN_VALUES;
        *body                 = NO_COLUMN;
    }
    if (*field != NO_COLUMN && !has_values) {
        t->column[*field].role = *body == NO_COLUMN ? COLUMN_NAME : COLUMN_UNUSED;
        *field                 = NO_COLUMN;
    }
}

/* Returns why a column of values is not imported, or NULL. */
static const char *
find_reason_to_omit(const struct table_file *f, const struct column *c)
{
    const struct table *t = &f->table;
    if (f->in->layout.columns)
        return c->is_chosen ? NULL : "--column does not name it";
    if (c->title.n == 0)
        return "it has no title; --column takes its number";
    if (t->single[COLUMN_FIELD] != NO_COLUMN ? !title_is_value(c->title)
                                             : t->title_time.n > 0 && !c->has_time_title)
        return "the values are in another column";
    if (table_has_messages(t) && (c->kind_count[CELL_NUMBER] == 0 || title_is_of_message(c->title)))
        return "the values are in the bodies";
    if (column_has_times(c) && !title_is_value(c->title))
        return "it has other times";
    return NULL;
}

/* Units apply to the nearest column of numbers to the left, or else to the right. */
static void
attach_units(struct table *t, struct column *units)
{
    struct column *owner = NULL;
    for (struct column *c = t->column; c < t->column + t->width; c++) {
        if (c->role == COLUMN_VALUES && c->kind_count[CELL_NUMBER] > 0 && (c < units || !owner))
            owner = c;
        if (c->has_time_title ||
            (c->role == COLUMN_VALUES && title_is_value(c->title) && c->unit_column == NO_COLUMN))
            c->unit_column = (size_t)(units - t->column);
    }
    if (owner)
        owner->unit_column = (size_t)(units - t->column);
    if (owner && units->role == COLUMN_VALUES)
        units->role = COLUMN_UNIT;
}

/* ---- the judgement of numbers ---- */

/* The evidence is the column's own, then that of the other columns, and then the separator. */
static void
judge_mark(struct table_file *f, struct column *c, const uint64_t all[DECIMAL_MARKS])
{
    const uint64_t *count =
        c->mark_count[MARK_POINT] + c->mark_count[MARK_COMMA] > 0 ? c->mark_count : all;
    bool has_comma = c->two_ways.n > 0 && str_index(c->two_ways, ',') < c->two_ways.n;
    bool is_clear  = (count[MARK_POINT] > 0) != (count[MARK_COMMA] > 0);
    /* Beside 950, the cell 1,250 may have thousands, but 949,125 hardly has. */
    bool may_reach_thousands =
        c->hundreds_count > 0 &&
        str_index(c->two_ways, has_comma ? ',' : '.') < 3U + str_starts(c->two_ways, STR("-"));
    c->mark = count[MARK_COMMA] > count[MARK_POINT] ? MARK_COMMA : MARK_POINT;
    if (count[MARK_POINT] + count[MARK_COMMA] == 0) {
        c->mark  = has_comma ? MARK_COMMA : MARK_POINT;
        is_clear = f->separator == ',' || f->separator == ' '
                       ? !has_comma
                       : !may_reach_thousands &&
                             (has_comma ? f->table.order != ORDER_MDY : f->table.dots_count == 0);
    }
    /* Between commas, a few cells such as "1,2" do not turn 21.125 into thousands. */
    if (f->separator == ',' && !has_comma && count[MARK_COMMA] > 0)
        is_clear = c->mark == MARK_POINT ||
                   (is_clear && count != all && f->table.single[COLUMN_TOPIC] == NO_COLUMN);
    if (f->in->layout.decimal != '\0')
        c->mark = f->in->layout.decimal == ',' ? MARK_COMMA : MARK_POINT;
    if (f->in->layout.decimal != '\0' || c->two_ways.n == 0 || is_clear)
        return;
    /* Where a comma can be a decimal mark, both marks are, unless something points to thousands. */
    c->has_no_thousands = f->separator != ',' && f->separator != ' ' && !may_reach_thousands &&
                          !c->has_both_marks && f->table.order != ORDER_MDY;
    (c->has_no_thousands ? history_warn : history_refuse)(
        f->in, "'%.*s' in the column '%.*s' %s: give --decimal point or --decimal comma",
        STR_ARG(c->two_ways), STR_ARG(c->title),
        c->has_no_thousands ? "is read with decimals, but may have thousands"
                            : "may have decimals or thousands");
}

/* Columns with the same title get their numbers, so that they stay apart. */
static void
name_series(struct table_file *f, struct column *c)
{
    struct table *t = &f->table;
    c->field        = c->has_time_title ? STR("value") : c->title;
    bool is_taken   = c->title.n == 0;
    for (const struct column *other = t->column; other < c && !c->has_time_title; other++)
        is_taken |= str_eq(other->title, c->title);
    if (is_taken) {
        buf_reset(&f->scratch);
        buf_sayf(&f->scratch, "%.*s (%td)", STR_ARG(c->title.n > 0 ? c->title : STR("column")),
                 c - t->column + 1);
        c->field = arena_copy(&t->arena, buf_str(&f->scratch));
    }
    if (t->single[COLUMN_TOPIC] == NO_COLUMN && f->in->topic.n == 0 && !t->has_names) {
        c->topic = str_take_until(&c->field, '#');
    } else if (title_is_value(c->field) && t->width <= 3 &&
               !(has_title(f, "value") && has_title(f, "state"))) {
        c->field = STR("value");
    }
    c->is_strict = t->single[COLUMN_TOPIC] == NO_COLUMN &&
                   c->kind_count[CELL_NUMBER] > c->kind_count[CELL_TEXT] &&
                   !title_is_of_labels(c->title);
}

/* Most steps of a chart count the same number of readings. */
static bool
is_mostly_constant(const struct table *t, const struct column *c)
{
    const size_t count      = t->row_count < HEAD_ROWS ? (size_t)t->row_count : HEAD_ROWS;
    size_t       near_count = 0, filled_count = 0;
    for (size_t i = 0; i < count; i++) {
        filled_count += c->head[i] > 0;
        near_count += c->head[i] > 0 && c->head[i] == c->head[count / 2];
    }
    return 2 * near_count >= filled_count;
}

/* The table of `hearsay history --columns` does not say which figure it has.  Means and extremes
 * can stand in for readings that the broker lacks, but counts cannot. */
static void
judge_chart(struct table_file *f)
{
    const struct table *t          = &f->table;
    const int64_t       step_ms    = t->orders[ORDER_YMD].step_ms;
    bool                has_counts = t->chart_time_count == t->row_count, is_constant = true;
    if (!(has_counts || f->begins_like_web_ui) ||
        t->orders[ORDER_YMD].rise_count + 1 < t->row_count || f->in->topic.n > 0 ||
        f->in->layout.time_columns || t->has_names)
        return;
    for (const struct column *c = t->column + 1; c < t->column + t->width; c++) {
        if (c->role != COLUMN_VALUES || c->kind_count[CELL_NUMBER] < c->filled_count)
            return;
        has_counts &= c->digits_count == c->filled_count && (c->min > 0 || c->filled_count == 0);
        is_constant &= c->max != 1 && is_mostly_constant(t, c);
    }
    f->in->chart_step_ms = step_ms > 0 ? step_ms : t->clock_count > 0 ? HOUR_MS : DAY_MS;
    if (has_counts)
        (is_constant ? history_refuse : history_warn)(f->in, HISTORY_CHART_ADVICE);
}

/* A table with a fixed pace has one row for each step, so an identical row is a copy.  But a log of
 * pulses has equal rows, too: many of them, and all with the same number. */
static void
judge_repeats(struct table_file *f)
{
    struct table              *t      = &f->table;
    const struct order_survey *o      = &t->orders[t->order % DATE_ORDERS];
    bool                       varies = false;
    for (const struct column *c = t->column; c < t->column + t->width; c++)
        varies |= c->role == COLUMN_VALUES && c->varies && column_has_numbers(c);
    t->repeats_are_copies = t->clash_count == 0 && t->repeat_count > 0 &&
                            !history_has_all_names(f->in) && o->rise_count + o->fall_count >= 2 &&
                            (double)(o->rise_count + o->fall_count) * (double)o->step_ms >=
                                0.9 * (double)(o->max_ms - o->min_ms) &&
                            (varies || 10 * t->repeat_count <= t->row_count);
}

static void
describe_column(struct table_file *f, const struct column *c)
{
    unsigned long long other_count = c->filled_count - c->kind_count[CELL_NUMBER];
    if (c->role == COLUMN_NAME)
        history_note(f->in, "column '%.*s': its names tell series apart", STR_ARG(c->title));
    else if (c->role == COLUMN_UNUSED && c->filled_count > 0)
        history_note(f->in, "column '%.*s': %llu cell%s left out, since %s", STR_ARG(c->title),
                     (unsigned long long)c->filled_count, c->filled_count == 1 ? "" : "s",
                     c->reason);
    else if (c->role == COLUMN_VALUES && other_count > 0)
        history_note(f->in, "column '%.*s': %llu cell%s without a number, such as '%.*s'%s",
                     STR_ARG(c->title), other_count, other_count == 1 ? "" : "s",
                     STR_ARG(c->other_text),
                     c->varies && c->kind_count[CELL_TEXT] == f->table.row_count
                         ? "; if they name different things, use --name-column"
                         : "");
}

void
table_judge(struct table_file *f)
{
    struct table *t                    = &f->table;
    uint64_t      marks[DECIMAL_MARKS] = {0};
    bool          has_commas           = false;
    judge_times(f);
    judge_special_columns(t);
    table_judge_names(f);
    for (struct column *c = t->column; c < t->column + t->width; c++) {
        if (title_is_unit(c->title) && !column_has_numbers(c))
            attach_units(t, c);
        marks[MARK_POINT] += column_has_numbers(c) ? c->mark_count[MARK_POINT] : 0;
        marks[MARK_COMMA] += column_has_numbers(c) ? c->mark_count[MARK_COMMA] : 0;
    }
    judge_chart(f);
    for (struct column *c = t->column; c < t->column + t->width; c++) {
        if (c->role == COLUMN_VALUES && (c->reason = find_reason_to_omit(f, c)))
            c->role = COLUMN_UNUSED;
        if (c->role == COLUMN_VALUES) {
            judge_mark(f, c, marks);
            name_series(f, c);
        }
        has_commas |= c->mark == MARK_COMMA;
        describe_column(f, c);
    }
    judge_repeats(f);
    if (has_commas)
        history_note(f->in, "numbers: with decimal commas");
}
