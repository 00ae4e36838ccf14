/* rows.c - reads and changes single rows of the two tables.
 *
 * Each series has its last row of each table in memory, so a reading usually costs no statement.
 * When a new step begins, all changed rows are written in the order of their keys, which fills the
 * pages best. */
#include "history/store/keeper.h"

#include "history/store/other_numbers.h"
#include "history/store/outdated.h"

#include <stdlib.h>

#define VALUE_MAX 1e200 /* above any sum of readings, and far from an overflow */
#define COUNT_MAX (UINT64_C(1) << 40)

enum { FIRST_VALUE_PARAMETER = 6, FIRST_FIGURE_PARAMETER = 10, RUNS_PARAMETER = 16 };
enum { STEP_BASE_BYTES = 20, HOUR_EXTRA_BYTES = 12, SHAPE_BYTES = 8, COUNTED_AT_ONCE = 20000 };
/* The columns of FIGURES_GET. */
enum { FIRST = 7, FIRST_AGE, AREA, COVERED_MS, HAS_ENDED, STALE_MS, RUNS };

bool
rows_are_valid(struct span row, const struct summary *v)
{
    return v->count > 0 && v->count <= COUNT_MAX && v->min >= -VALUE_MAX && v->min <= v->last &&
           v->last <= v->max && v->max <= VALUE_MAX && v->sum >= -VALUE_MAX &&
           v->sum <= VALUE_MAX && span_has(row, v->last_ms);
}

bool
rows_are_equal(const struct summary *a, const struct summary *b)
{
    double difference = a->sum > b->sum ? a->sum - b->sum : b->sum - a->sum;
    double largest    = a->max > -a->min ? a->max : -a->min;
    return a->count == b->count && a->min == b->min && a->max == b->max && a->last == b->last &&
           difference <=
               largest * (double)a->count * 1e-15; /* the order of a sum changes its rounding */
}

bool
rows_read(sqlite3_stmt *q, int column, struct span row, struct summary *values)
{
    int64_t age_ms = time_max(-1, time_min(sqlite3_column_int64(q, column + 5), HOUR_MS));
    *values        = (struct summary){.count   = (uint64_t)sqlite3_column_int64(q, column),
                                      .min     = sqlite3_column_double(q, column + 1),
                                      .max     = sqlite3_column_double(q, column + 2),
                                      .sum     = sqlite3_column_double(q, column + 3),
                                      .last    = sqlite3_column_double(q, column + 4),
                                      .last_ms = row.until - 1 - age_ms};
    return rows_are_valid(row, values);
}

/* ---- sizes ---- */

/* SQLite stores a whole number in as few bytes as it needs. */
static int
weigh_number(double number)
{
    double size = number < 0 ? -number : number;
    if (!(size < 1e14) || size != (double)(int64_t)size)
        return sizeof number;
    return size <= 1 ? 0 : (72 - __builtin_clzll((uint64_t)size)) / 8;
}

int
rows_weigh(enum row_table table, double max, double sum, int runs_bytes)
{
    int bytes = STEP_BASE_BYTES + 3 * weigh_number(max) + weigh_number(sum);
    /* An hour with a single reading stores neither a first value nor an area. */
    int shape_bytes = max == sum ? 0 : SHAPE_BYTES + weigh_number(max);
    return table == STEPS ? bytes : bytes + HOUR_EXTRA_BYTES + shape_bytes + runs_bytes;
}

int
rows_weigh_columns(enum row_table table, sqlite3_stmt *q)
{
    return rows_weigh(table, sqlite3_column_double(q, 1), sqlite3_column_double(q, 2),
                      sqlite3_column_int(q, 3));
}

static void
charge_owner(struct statistics *st, enum row_table table, int64_t key, const struct kept_series *s,
             int bytes)
{
    if (s && key < st->owners.uncounted_key[table])
        s->topic->owner->row_bytes[table] += bytes;
}

static void
release_row(sqlite3_context *call, int count, sqlite3_value **column)
{
    struct statistics *st    = sqlite3_user_data(call);
    enum row_table     table = sqlite3_value_int(column[0]) == 0 ? STEPS : HOURS;
    (void)count;
    charge_owner(st, table, sqlite3_value_int64(column[1]),
                 catalog_by_id(st, sqlite3_value_int64(column[2])),
                 -rows_weigh(table, sqlite3_value_double(column[3]),
                             sqlite3_value_double(column[4]), sqlite3_value_int(column[5])));
    sqlite3_result_int(call, true);
}

bool
rows_are_counted(const struct statistics *st)
{
    return st->owners.uncounted_key[HOURS] == NO_KEY;
}

bool
rows_count_some(struct statistics *st)
{
    int work = 0;
    for (; work < COUNTED_AT_ONCE && !rows_are_counted(st); work++) {
        enum row_table table            = st->owners.uncounted_key[STEPS] == NO_KEY ? HOURS : STEPS;
        int64_t        key              = rows_next_key(st, table, st->owners.uncounted_key[table]);
        st->owners.uncounted_key[table] = key + (key != NO_KEY);
        for (sqlite3_stmt *q = BIND(st, table == STEPS ? STEPS_SIZES : HOURS_SIZES, key);
             keeper_next(st, q); work++)
            charge_owner(st, table, key, catalog_by_id(st, sqlite3_column_int64(q, 0)),
                         rows_weigh_columns(table, q));
        st->forecast.file_bytes = 0;
    }
    return work > 0;
}

/* ---- single rows ---- */

static int64_t
key_of(enum row_table table, int64_t index)
{
    return table == STEPS ? index : time_index(index, HOURS_A_DAY);
}

struct summary
rows_get(struct statistics *st, enum row_table table, const struct kept_series *s, int64_t index)
{
    struct summary values = {0};
    if (!span_meets(series_days(s), row_span(table, index)) ||
        (table == STEPS && index == st->newest_step && st->is_newest_step_empty))
        return values;
    sqlite3_stmt *q = table == STEPS ? BIND(st, STEP_GET, index, s->id)
                                     : BIND(st, HOUR_GET, key_of(table, index), s->id,
                                            index - time_floor(index, HOURS_A_DAY));
    if (keeper_next(st, q) && !rows_read(q, 0, row_span(table, index), &values)) {
        keeper_fail(st, ERR_CORRUPT);
        values.count = 0;
    }
    sqlite3_reset(q);
    return values;
}

static void
put_row(struct statistics *st, enum statement name, struct kept_series *s, int64_t index,
        const struct summary *values)
{
    enum row_table    table = name == STEP_PUT ? STEPS : HOURS;
    const struct span row   = row_span(table, index);
    /* The age would only take room in a row that counts messages. */
    int64_t       age_ms    = s == &s->topic->messages ? 0 : row.until - 1 - values->last_ms;
    const double  numbers[] = {values->min, values->max, values->sum, values->last};
    int64_t       hour      = index - time_floor(index, HOURS_A_DAY);
    sqlite3_stmt *q =
        BIND(st, name, key_of(table, index), s->id, hour, (int64_t)values->count, age_ms);
    for (int i = 0; i < 4; i++)
        sqlite3_bind_double(q, FIRST_VALUE_PARAMETER + i, numbers[i]);
    keeper_change(st, q);
    charge_owner(st, table, key_of(table, index), s,
                 rows_weigh(table, values->max, values->sum, 0));
    catalog_extend(st, s, row.from);
    other_numbers_note(s, values);
    if (s->is_bare)
        s->topic->checked = SPAN_NONE;
    st->is_newest_step_empty &= table != STEPS || index != st->newest_step;
}

void
rows_put(struct statistics *st, enum row_table table, struct kept_series *s, int64_t index,
         const struct summary *values)
{
    put_row(st, table == STEPS ? STEP_PUT : HOUR_PUT, s, index, values);
}

void
rows_put_bare(struct statistics *st, enum row_table table, struct kept_series *s, int64_t index,
              const struct summary *values)
{
    struct kept_topic *t = s->topic;
    rows_put(st, table, s, index, values);
    outdated_forget_checks(st, t);
    if (t->samples_until_ms != 0 && s != &t->messages)
        t->samples_until_ms = time_max(t->samples_until_ms, values->last_ms + 1);
}

void
rows_put_figures(struct statistics *st, struct kept_series *s, int64_t hour, struct figures *f)
{
    struct buf   runs      = {0};
    const double numbers[] = {f->first,     (double)((hour + 1) * HOUR_MS - 1 - f->first_ms),
                              f->area,      (double)f->covered_ms,
                              f->has_ended, (double)f->stale_ms};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        sqlite3_bind_double(st->sql[FIGURES_PUT], FIRST_FIGURE_PARAMETER + (int)i, numbers[i]);
    figures_pack_runs(f, &runs);
    sqlite3_bind_blob(st->sql[FIGURES_PUT], RUNS_PARAMETER, runs.n > 0 ? runs.p : STR("").p,
                      (int)runs.n, SQLITE_STATIC);
    put_row(st, FIGURES_PUT, s, hour, &f->values);
    charge_owner(st, HOURS, key_of(HOURS, hour), s, (int)runs.n);
    buf_fini(&runs);
}

bool
rows_read_figures(sqlite3_stmt *q, struct span hour, struct figures *f)
{
    int64_t age_ms = sqlite3_column_int64(q, FIRST_AGE);
    if (sqlite3_column_type(q, RUNS) != SQLITE_BLOB || age_ms < 0 || age_ms >= HOUR_MS)
        return false;
    f->first      = sqlite3_column_double(q, FIRST);
    f->first_ms   = hour.until - 1 - age_ms;
    f->area       = sqlite3_column_double(q, AREA);
    f->covered_ms = sqlite3_column_int64(q, COVERED_MS);
    f->has_ended  = sqlite3_column_int64(q, HAS_ENDED) != 0;
    f->stale_ms   = sqlite3_column_int64(q, STALE_MS);
    return f->first >= f->values.min && f->first <= f->values.max &&
           f->first_ms <= f->values.last_ms && f->area >= -VALUE_MAX && f->area <= VALUE_MAX &&
           f->covered_ms >= 0 && f->covered_ms <= age_ms &&
           figures_unpack_runs(f, keeper_text(q, RUNS));
}

void
rows_load_ends(struct statistics *st)
{
    for (int64_t id = 0, next; (next = keeper_number(st, BIND(st, ENDS_NEXT, id), 0)) > id;
         id         = next) {
        struct kept_series *s = catalog_by_id(st, next);
        if (s)
            s->may_have_ends = true;
    }
}

void
rows_add_end(struct statistics *st, struct kept_series *s, int64_t ms)
{
    s->may_have_ends = true;
    keeper_change(st, BIND(st, END_ADD, s->id, time_index(ms, HOUR_MS), ms));
}

void
rows_drop_ends(struct statistics *st, const struct kept_series *s, struct span times)
{
    if (s->may_have_ends)
        keeper_change(st, BIND(st, ENDS_DROP, s->id, time_index(times.from, HOUR_MS),
                               time_index(times.until, HOUR_MS), times.from, times.until));
}

void
rows_drop(struct statistics *st, enum row_table table, const struct kept_series *s, int64_t index)
{
    int64_t hour = index - time_floor(index, HOURS_A_DAY);
    keeper_change(st, table == STEPS
                          ? BIND(st, STEP_DROP, index, s->id)
                          : BIND(st, HOURS_DROP, key_of(HOURS, index), s->id, hour, hour + 1));
}

/* ---- cached rows ---- */

static void
write_cached(struct statistics *st, enum row_table table, struct kept_series *s)
{
    struct cached_row *row = &s->row[table];
    if (row->values.count > 0)
        rows_put(st, table, s, row->index, &row->values);
    row->values = (struct summary){0};
}

void
rows_flush_series(struct statistics *st, struct kept_series *s)
{
    write_cached(st, STEPS, s);
    write_cached(st, HOURS, s);
}

static int
compare_ids(const void *a, const void *b)
{
    const struct kept_series *x = *(struct kept_series *const *)a,
                             *y = *(struct kept_series *const *)b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Rows of `kept_hour` stay in memory, since a reader that catches up will change them again. */
static void
write_dirty(struct statistics *st, int64_t kept_hour)
{
    struct kept_series **list  = (struct kept_series **)(void *)st->dirty.p;
    size_t               count = st->dirty.n / sizeof(struct kept_series *), kept = 0;
    if (count == 0)
        return;
    qsort((void *)list, count, sizeof(struct kept_series *), compare_ids);
    for (size_t i = 0; i < count; i++)
        write_cached(st, STEPS, list[i]);
    for (size_t i = 0; i < count; i++) {
        struct kept_series *s = list[i];
        s->is_listed          = s->row[HOURS].values.count > 0 && s->row[HOURS].index == kept_hour;
        if (s->is_listed)
            list[kept++] = s;
        else
            write_cached(st, HOURS, s);
    }
    st->dirty.n = kept * sizeof(struct kept_series *);
}

void
rows_flush(struct statistics *st)
{
    write_dirty(st, INT64_MAX);
}

static void
mark_dirty(struct statistics *st, struct kept_series *s)
{
    if (!s->is_listed)
        CHECK(buf_add(&st->dirty,
                      (struct str){(const uint8_t *)&s, sizeof(struct kept_series *)}) == ERR_OK);
    s->is_listed = true;
}

static void
add_to_cached(struct statistics *st, enum row_table table, struct kept_series *s,
              const struct summary *reading)
{
    struct cached_row *row   = &s->row[table];
    int64_t            index = time_index(reading->last_ms, row_ms(table));
    if (row->values.count == 0 || row->index != index) {
        write_cached(st, table, s);
        *row = (struct cached_row){index, rows_get(st, table, s, index)};
        catalog_extend(st, s, reading->last_ms);
    }
    summary_merge(&row->values, reading);
}

void
rows_add(struct statistics *st, struct kept_series *s, int64_t ms, double value)
{
    const struct summary reading = summary_of(value, ms);
    if (ms >= topic_steps_from(st, s->topic))
        add_to_cached(st, STEPS, s, &reading);
    if (ms < st->state.closed_until_ms)
        add_to_cached(st, HOURS, s, &reading);
    mark_dirty(st, s);
}

void
rows_note_time(struct statistics *st, int64_t ms)
{
    if (time_index(ms, STEP_MS) <= st->newest_step)
        return;
    st->newest_step = time_index(ms, STEP_MS);
    write_dirty(st, time_index(ms, HOUR_MS));
    st->is_newest_step_empty = rows_next_key(st, STEPS, st->newest_step) != st->newest_step;
}

/* ---- several rows ---- */

/* The aggregate pack_day() gives the 24 summaries of a day as one blob, with times that count from
 * midnight.  SQLite would take 60 % longer to return the rows one by one. */
#define PACKED_DAY_BYTES (HOURS_A_DAY * sizeof(struct summary))

static void
pack_hour(sqlite3_context *call, int count, sqlite3_value **column)
{
    struct summary *day    = sqlite3_aggregate_context(call, PACKED_DAY_BYTES);
    int64_t         i      = sqlite3_value_int64(column[0]);
    int64_t         age_ms = sqlite3_value_int64(column[6]);
    (void)count;
    if (!day) {
        sqlite3_result_error_nomem(call);
        return;
    }
    bool has_valid_time = i >= 0 && i < HOURS_A_DAY && age_ms >= 0 && age_ms < HOUR_MS;
    if (has_valid_time)
        day[i] = (struct summary){.count   = (uint64_t)sqlite3_value_int64(column[1]),
                                  .min     = sqlite3_value_double(column[2]),
                                  .max     = sqlite3_value_double(column[3]),
                                  .sum     = sqlite3_value_double(column[4]),
                                  .last    = sqlite3_value_double(column[5]),
                                  .last_ms = (i + 1) * HOUR_MS - 1 - age_ms};
    if (!has_valid_time || !rows_are_valid(row_span(HOURS, i), &day[i]))
        sqlite3_result_error_code(call, SQLITE_CORRUPT);
}

static void
return_packed_day(sqlite3_context *call)
{
    const void *day = sqlite3_aggregate_context(call, 0);
    if (day)
        sqlite3_result_blob(call, day, PACKED_DAY_BYTES, SQLITE_TRANSIENT);
}

int
rows_define_functions(struct statistics *st)
{
    int rc = sqlite3_create_function(st->db, "release_row", 6, SQLITE_UTF8 | SQLITE_DIRECTONLY, st,
                                     release_row, NULL, NULL);
    if (rc != SQLITE_OK)
        return rc;
    return sqlite3_create_function(st->db, "pack_day", 7, SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL,
                                   NULL, pack_hour, return_packed_day);
}

void
rows_get_day(struct statistics *st, const struct kept_series *s, int64_t day,
             struct summary hour[HOURS_A_DAY])
{
    sqlite3_stmt    *q      = BIND(st, DAY_GET, day, s->id);
    const struct str packed = keeper_next(st, q) ? keeper_text(q, 0) : STR("");
    if (packed.n == PACKED_DAY_BYTES)
        memcpy(hour, packed.p, packed.n);
    else
        memset(hour, 0, PACKED_DAY_BYTES);
    sqlite3_reset(q);
    for (int i = 0; i < HOURS_A_DAY; i++)
        hour[i].last_ms += day * DAY_MS;
}

struct summary
rows_get_steps(struct statistics *st, const struct kept_series *s, int64_t hour,
               struct summary step[STEPS_AN_HOUR])
{
    struct summary all = {0};
    for (int i = 0; i < STEPS_AN_HOUR; i++) {
        step[i] = rows_get(st, STEPS, s, hour * STEPS_AN_HOUR + i);
        summary_merge(&all, &step[i]);
    }
    return all;
}

void
rows_sum_hour(struct statistics *st, struct kept_series *s, int64_t hour)
{
    struct summary       step[STEPS_AN_HOUR];
    const struct summary all = rows_get_steps(st, s, hour, step);
    if (all.count > 0 && all.count > rows_get(st, HOURS, s, hour).count)
        rows_put(st, HOURS, s, hour, &all);
}

void
rows_replace_hour(struct statistics *st, struct kept_series *s, int64_t hour)
{
    struct summary       step[STEPS_AN_HOUR];
    const struct summary all = rows_get_steps(st, s, hour, step),
                         old = rows_get(st, HOURS, s, hour);
    if (all.count == 0)
        rows_drop(st, HOURS, s, hour);
    else if (!rows_are_equal(&all, &old))
        rows_put(st, HOURS, s, hour, &all);
}

int64_t
rows_find_last_ms(struct statistics *st, struct kept_series *s, int64_t day, int64_t from_ms)
{
    struct summary hour[HOURS_A_DAY];
    int64_t        last_ms = from_ms;
    if (s->last_day < day)
        return last_ms;
    rows_flush_series(st, s);
    rows_get_day(st, s, day, hour);
    for (int i = 0; i < HOURS_A_DAY; i++)
        last_ms = hour[i].count > 0 ? time_max(last_ms, hour[i].last_ms) : last_ms;
    for (int64_t step = time_max(last_ms, st->state.closed_until_ms) / STEP_MS;
         (step = rows_next_key(st, STEPS, step)) < (day + 1) * (DAY_MS / STEP_MS); step++) {
        const struct summary values = rows_get(st, STEPS, s, step);
        last_ms = values.count > 0 ? time_max(last_ms, values.last_ms) : last_ms;
    }
    return last_ms;
}

/* The cached rows collect the sums, so that one pass replaces twelve lookups for each series. */
void
rows_close_hour(struct statistics *st, int64_t hour)
{
    const struct span steps = {hour * STEPS_AN_HOUR, (hour + 1) * STEPS_AN_HOUR};
    rows_flush(st);
    for (sqlite3_stmt *q = BIND(st, STEPS_WITHIN, steps.from, steps.until); keeper_next(st, q);) {
        int64_t             step = sqlite3_column_int64(q, 0);
        struct kept_series *s    = catalog_by_id(st, sqlite3_column_int64(q, 1));
        struct summary      values;
        if (!s || !span_has(series_days(s), hour * HOUR_MS))
            continue;
        if (span_has(steps, step) && rows_read(q, 2, row_span(STEPS, step), &values))
            summary_merge(&s->row[HOURS].values, &values);
        else
            keeper_fail(st, ERR_CORRUPT);
        s->row[HOURS].index = hour;
        mark_dirty(st, s);
    }
    struct kept_series **list = (struct kept_series **)(void *)st->dirty.p;
    for (size_t i = 0; i < st->dirty.n / sizeof(struct kept_series *); i++)
        if (list[i]->row[HOURS].values.count <= rows_get(st, HOURS, list[i], hour).count)
            list[i]->row[HOURS].values.count = 0;
    rows_flush(st);
}

int64_t
rows_next_key(struct statistics *st, enum row_table table, int64_t key)
{
    int64_t found =
        keeper_number(st, BIND(st, table == STEPS ? STEPS_NEXT : DAYS_NEXT, key), NO_KEY);
    int64_t far = FAR_MS / (table == STEPS ? STEP_MS : DAY_MS);
    if (found != NO_KEY && (found < key || found < -far || found >= far)) {
        keeper_fail(st, ERR_CORRUPT);
        return NO_KEY;
    }
    return found;
}

int64_t
rows_first_ms(struct statistics *st, const struct kept_series *s)
{
    for (int64_t day = s->first_day; (day = rows_next_key(st, HOURS, day)) <= s->last_day; day++)
        if (keeper_number(st, BIND(st, HOURS_GET, day, s->id), NO_KEY) != NO_KEY)
            return day * DAY_MS;
    for (int64_t step = st->state.closed_until_ms / STEP_MS;
         (step = rows_next_key(st, STEPS, step)) != NO_KEY; step++)
        if (rows_get(st, STEPS, s, step).count > 0)
            return step * STEP_MS;
    return FAR_MS;
}

void
rows_drop_series(struct statistics *st, const struct kept_series *s, int64_t until_ms)
{
    const struct span days = {series_days(s).from, time_min(series_days(s).until, until_ms)};
    for (int64_t step = days.from / STEP_MS;
         (step = rows_next_key(st, STEPS, step)) < days.until / STEP_MS; step++)
        keeper_change(st, BIND(st, STEP_DROP, step, s->id));
    for (int64_t day = s->first_day; (day = rows_next_key(st, HOURS, day)) < days.until / DAY_MS;
         day++)
        keeper_change(st, BIND(st, HOURS_DROP, day, s->id, 0, HOURS_A_DAY));
}
