#include "history/http/series_text.h"

#include "front/decimal.h"
#include "front/render.h"
#include "core/types/types_text.h"
#include "history/series/doubts.h"

#include <math.h>
#include <stdlib.h>

enum { POINTS_PER_WRITE = 512 };

const char *const series_value_names[SERIES_VALUES] = {
    [VALUE_MEAN] = "mean",       [VALUE_MIN] = "min",           [VALUE_MAX] = "max",
    [VALUE_LAST] = "last",       [VALUE_COUNT] = "count",       [VALUE_SUM] = "sum",
    [VALUE_AVERAGE] = "average", [VALUE_INCREASE] = "increase", [VALUE_INTEGRAL] = "integral"};

static uint32_t
count_series(const struct chart *chart)
{
    return chart->topic_count * chart->field_count;
}

static const struct series_points *
points_of(const struct chart *chart, uint32_t series)
{
    return &chart->topic[series / chart->field_count].field[series % chart->field_count];
}

static struct str
topic_of(const struct chart *chart, uint32_t series)
{
    return chart->topic[series / chart->field_count].name;
}

/* Writes a topic, a field, or both with a '#' between them, which no topic contains.
 *
 * Quotes as in RFC 4180.  Some spreadsheets also begin a cell after a semicolon, even between
 * quotes, and some ignore blanks before a formula. */
static void
write_csv_name(struct buf *out, struct str first, struct str second)
{
    const struct str part[]       = {first, second.n > 0 ? STR("#") : STR(""), second};
    bool             needs_quotes = false, begins_cell = true;
    for (size_t k = 0; k < sizeof part / sizeof *part; k++)
        needs_quotes |= str_holds(part[k], STR(",")) || str_holds(part[k], STR("\""));
    render(out, needs_quotes ? STR("\"") : STR(""));
    for (size_t k = 0; k < sizeof part / sizeof *part; k++)
        for (size_t i = 0; i < part[k].n; i++) {
            uint8_t c = part[k].p[i];
            if (begins_cell && (c == '=' || c == '-' || c == '@' || c == '+'))
                render(out, STR("'"));
            render(out, c == '"' ? STR("\"\"") : c < ' ' ? STR(" ") : str_cut(part[k], i, i + 1));
            begins_cell = c == ';' || (begins_cell && (c <= ' ' || c == '"'));
        }
    render(out, needs_quotes ? STR("\"") : STR(""));
}

/* ---- values, which are NAN where they are unknown ---- */

static const struct course *
course_of(const struct series_writer *w, const struct chart *chart, uint32_t series)
{
    return w->courses
               ? courses_find(w->courses, topic_of(chart, series), series % chart->field_count)
               : NULL;
}

/* `f` may be NULL. */
static void
list_figures(const struct step_figures *f, double value[SERIES_VALUES])
{
    bool has_held         = f && f->covered_ms > 0;
    value[VALUE_AVERAGE]  = has_held ? course_round_figure(f->area / (double)f->covered_ms) : NAN;
    value[VALUE_INTEGRAL] = has_held ? course_round_figure(f->area / HOUR_MS) : NAN;
    value[VALUE_INCREASE] = f ? course_round_figure(f->increase) : NAN;
}

static int
compare_with_step(const void *point, const void *step)
{
    int64_t a = ((const struct series_point *)point)->start_ms;
    int64_t b = ((const struct step_figures *)step)->start_ms;
    return (a > b) - (a < b);
}

/* `c` may be NULL. */
static void
list_values(const struct series_point *p, const struct course *c, double value[SERIES_VALUES])
{
    const struct summary *v = &p->values;
    value[VALUE_MEAN]       = v->count > 0 ? summary_mean(v) : NAN;
    value[VALUE_MIN]        = v->count > 0 ? v->min : NAN;
    value[VALUE_MAX]        = v->count > 0 ? v->max : NAN;
    value[VALUE_LAST]       = v->count > 0 ? v->last : NAN;
    value[VALUE_COUNT]      = (double)v->count;
    value[VALUE_SUM]        = v->sum;
    list_figures(c && c->step
                     ? bsearch(p, c->step, c->step_count, sizeof *c->step, compare_with_step)
                     : NULL,
                 value);
}

/* ---- doubts ---- */

static int64_t
find_doubtful_hold_ms(const struct series_writer *w, const struct course *c)
{
    return w->with[VALUE_AVERAGE] || w->with[VALUE_INTEGRAL] ? doubts_find_held_ms(w->courses, c)
                                                             : 0;
}

static void
write_doubts(const struct series_writer *w, const struct course *c, struct buf *out)
{
    const char *kind         = counter_kind_names[doubts_find_counter(c)];
    int64_t     held_ms      = find_doubtful_hold_ms(w, c);
    bool        has_left_out = c->left_out_increase != 0;
    if (!*kind && held_ms == 0 && !has_left_out)
        return;
    render(out, STR(",\"doubtful\":true"));
    if (*kind) {
        buf_sayf(out, ",\"likely_counter\":\"%s\",\"likely_increase\":", kind);
        decimal_write_rounded(out, course_round_figure(c->likely_increase));
    }
    if (held_ms > 0)
        buf_sayf(out, ",\"held_ms\":%lld", (long long)held_ms);
    if (has_left_out) {
        char time[WALL_TEXT_BYTES];
        wall_text((struct wall){c->left_out_ms}, time);
        buf_sayf(out, ",\"left_out_time\":\"%s\",\"left_out_increase\":", time);
        decimal_write_rounded(out, course_round_figure(c->left_out_increase));
        if (!doubts_is_like_counter(w->courses, c))
            render(out, STR(",\"unlike_counter\":true"));
    }
    render(out, STR(",\"remedy\":\""));
    if (has_left_out)
        buf_sayf(out, "a rename leaves out an advance of the counter: " DOUBTS_SAME_METER "%s",
                 *kind || held_ms > 0 ? "; " : "");
    if (*kind)
        buf_sayf(out,
                 "the readings look like a %s counter, which has another increase: if it is one, "
                 "add counter=%s to the request or to a [topic] section%s",
                 kind, kind, held_ms > 0 ? "; " : "");
    if (held_ms > 0)
        buf_sayf(out, "a value counts for unusually long without a new reading: if the device was "
                      "not working then, set stale-after in a [topic] section");
    render(out, STR("\""));
}

void
series_write_remedies(const struct series_writer *w, struct buf *out)
{
    bool   is_likely[COUNTER_KIND_COUNT] = {0}, is_held = false, has_left_out = false;
    size_t at = 0;
    for (const struct course *c; w->courses && (c = map_next(&w->courses->all, &at));) {
        is_likely[doubts_find_counter(c)] = true;
        has_left_out |= c->left_out_increase != 0;
        is_held = is_held || (c->step_count > 0 && find_doubtful_hold_ms(w, c) > 0);
    }
    for (enum counter_kind kind = COUNTER_LIFETIME; kind < COUNTER_KIND_COUNT; kind++)
        if (is_likely[kind])
            buf_sayf(out, "%scounter=%s", out->n > 0 ? ", " : "", counter_kind_names[kind]);
    if (is_held)
        buf_sayf(out, "%sstale-after", out->n > 0 ? ", " : "");
    if (has_left_out)
        buf_sayf(out, "%ssame-meter", out->n > 0 ? ", " : "");
}

/* ---- a row or an object for each point ---- */

static void
write_value(const struct series_writer *w, enum series_value which, double value, struct buf *out)
{
    if (w->format == SERIES_JSON) {
        render(out, STR(",\""));
        render(out, str_of(series_value_names[which]));
        render(out, isnan(value) ? STR("\":null") : STR("\":"));
    } else {
        render(out, STR(","));
    }
    if (!isnan(value))
        decimal_write_rounded(out, value);
}

static void
write_figures(const struct series_writer *w, const double value[SERIES_VALUES], struct buf *out)
{
    for (enum series_value i = VALUE_AVERAGE; i < SERIES_VALUES; i++)
        if (w->with[i])
            write_value(w, i, value[i], out);
}

static void
write_values(const struct series_writer *w, const struct chart *chart, const struct series_point *p,
             struct buf *out)
{
    static const enum series_value always[] = {VALUE_MIN, VALUE_MEAN, VALUE_MAX, VALUE_LAST,
                                               VALUE_COUNT};
    double                         value[SERIES_VALUES];
    list_values(p, course_of(w, chart, w->series), value);
    for (size_t i = 0; i < sizeof always / sizeof *always; i++)
        write_value(w, always[i], value[always[i]], out);
    write_figures(w, value, out);
}

static void
write_whole_range(const struct series_writer *w, const struct course *c, struct buf *out)
{
    double value[SERIES_VALUES];
    list_figures(c ? &c->whole : NULL, value);
    write_figures(w, value, out);
    buf_sayf(out, ",\"covered_ms\":%lld", c ? (long long)c->whole.covered_ms : 0);
    if (w->with[VALUE_INCREASE])
        buf_sayf(out, ",\"leaps\":%u", c ? c->leap_count : 0);
    if (c && w->with[VALUE_INCREASE] && c->has_ignored_readings)
        render(out, STR(",\"ignored_readings\":true"));
    if (c && c->is_approximate)
        render(out, STR(",\"approximate\":true"));
    if (c && w->with[VALUE_INCREASE] && c->counter != COUNTER_UNDECLARED)
        buf_sayf(out, ",\"counter\":\"%s\"", counter_kind_names[c->counter]);
    if (c)
        write_doubts(w, c, out);
}

static void
write_csv_titles(const struct series_writer *w, const struct chart *chart, struct buf *out)
{
    buf_sayf(out, "time,topic%s,min,mean,max,last,count", chart->field_count > 1 ? ",field" : "");
    for (enum series_value i = VALUE_AVERAGE; i < SERIES_VALUES; i++)
        if (w->with[i])
            buf_sayf(out, ",%s", series_value_names[i]);
    render(out, STR("\r\n"));
}

static void
begin_csv_row(const char *time, const struct chart *chart, uint32_t series, struct buf *out)
{
    buf_sayf(out, "%s,", time);
    write_csv_name(out, topic_of(chart, series), STR(""));
    if (chart->field_count > 1) {
        render(out, STR(","));
        write_csv_name(out, chart->field[series % chart->field_count], STR(""));
    }
}

static void
write_csv_point(const struct series_writer *w, const struct chart *chart,
                const struct series_point *p, struct buf *out)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){p->start_ms}, time);
    begin_csv_row(time, chart, w->series, out);
    write_values(w, chart, p, out);
    render(out, STR("\r\n"));
}

static void
write_csv_total(const struct series_writer *w, const struct chart *chart, struct buf *out)
{
    const struct course *c = course_of(w, chart, w->series);
    double               value[SERIES_VALUES];
    list_figures(c ? &c->whole : NULL, value);
    begin_csv_row("total", chart, w->series, out);
    render(out, STR(",,,,,"));
    write_figures(w, value, out);
    render(out, STR("\r\n"));
}

static void
write_json_point(struct series_writer *w, const struct chart *chart, struct buf *out)
{
    const struct series_points *points = points_of(chart, w->series);
    uint32_t                    index  = w->point[w->series];
    char                        time[WALL_TEXT_BYTES];
    if (index == 0) {
        render(out, w->has_series ? STR(",{\"topic\":") : STR("{\"topic\":"));
        render_text(out, topic_of(chart, w->series));
        if (chart->field_count > 1)
            render_string(out, "field", chart->field[w->series % chart->field_count]);
        if (w->courses)
            write_whole_range(w, course_of(w, chart, w->series), out);
        render(out, STR(",\"points\":["));
        w->has_series = true;
    }
    wall_text((struct wall){points->at[index].start_ms}, time);
    render(out, STR("{\"time\":\""));
    render(out, str_of(time));
    render(out, STR("\""));
    write_values(w, chart, &points->at[index], out);
    render(out, index + 1 < points->count ? STR("},") : STR("}]}"));
}

void
series_write_fields(const struct chart *chart, struct buf *out)
{
    render(out, STR("\"fields\":["));
    for (uint32_t i = 0; i < chart->named_field_count; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        render_text(out, chart->named_field[i].name);
    }
    render(out, STR("]"));
}

static void
write_json_end(const struct chart *chart, struct buf *out)
{
    render(out, STR("],\"skipped\":"));
    render_u64(out, chart_skipped(chart));
    if (chart->topic_count > 0)
        return;
    render(out, STR(","));
    series_write_fields(chart, out);
}

static bool
write_points(struct series_writer *w, const struct chart *chart, struct buf *out)
{
    for (uint32_t written = 0; w->series < count_series(chart); w->series++) {
        const struct series_points *points = points_of(chart, w->series);
        for (uint32_t *index = &w->point[w->series]; *index < points->count; ++*index) {
            if (written++ == POINTS_PER_WRITE)
                return false;
            if (w->format == SERIES_CSV)
                write_csv_point(w, chart, &points->at[*index], out);
            else
                write_json_point(w, chart, out);
        }
        if (w->format == SERIES_CSV && w->with_total && points->count > 0)
            write_csv_total(w, chart, out);
    }
    if (w->format == SERIES_JSON)
        write_json_end(chart, out);
    return true;
}

/* ---- a column for each series ---- */

static void
write_titles(const struct chart *chart, struct buf *out)
{
    render(out, STR("time"));
    for (uint32_t i = 0; i < count_series(chart); i++) {
        if (points_of(chart, i)->count == 0)
            continue;
        render(out, STR(","));
        write_csv_name(out, topic_of(chart, i), chart->field[i % chart->field_count]);
    }
    render(out, STR("\r\n"));
}

/* With a zone, the time has the form that spreadsheets take for a date. */
static void
write_row_time(const struct chart *chart, int64_t ms, struct buf *out)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){ms + zone_offset_ms(chart->grid.zone, ms)}, time);
    if (chart->grid.zone)
        buf_sayf(out, "%.10s %.*s", time, chart->grid.step_ms % 1000 == 0 ? 8 : 12, time + 11);
    else
        buf_sayf(out, "%s", time);
}

static void
write_column_totals(const struct series_writer *w, const struct chart *chart, struct buf *out)
{
    render(out, STR("total"));
    for (uint32_t i = 0; i < count_series(chart); i++) {
        const struct course *c = course_of(w, chart, i);
        double               value[SERIES_VALUES];
        list_figures(c ? &c->whole : NULL, value);
        if (points_of(chart, i)->count > 0)
            write_value(w, w->value, value[w->value], out);
    }
    render(out, STR("\r\n"));
}

static bool
write_columns(struct series_writer *w, const struct chart *chart, struct buf *out)
{
    for (uint32_t cells = 0; cells < POINTS_PER_WRITE; cells += count_series(chart)) {
        int64_t start_ms = INT64_MAX;
        for (uint32_t i = 0; i < count_series(chart); i++)
            if (w->point[i] < points_of(chart, i)->count)
                start_ms = time_min(start_ms, points_of(chart, i)->at[w->point[i]].start_ms);
        if (start_ms == INT64_MAX) {
            if (w->with_total)
                write_column_totals(w, chart, out);
            return true;
        }
        write_row_time(chart, start_ms, out);
        for (uint32_t i = 0; i < count_series(chart); i++) {
            const struct series_points *points = points_of(chart, i);
            render(out, points->count > 0 ? STR(",") : STR(""));
            if (w->point[i] == points->count || points->at[w->point[i]].start_ms != start_ms)
                continue;
            double value[SERIES_VALUES];
            list_values(&points->at[w->point[i]++], course_of(w, chart, i), value);
            if (!isnan(value[w->value]))
                decimal_write_rounded(out, value[w->value]);
        }
        render(out, STR("\r\n"));
    }
    return false;
}

bool
series_write(struct series_writer *w, const struct chart *chart, struct buf *out)
{
    if (!w->has_begun && w->format == SERIES_COLUMNS)
        write_titles(chart, out);
    else if (!w->has_begun && w->format == SERIES_CSV)
        write_csv_titles(w, chart, out);
    else if (!w->has_begun)
        render(out, STR("\"series\":["));
    w->has_begun = true;
    return w->format == SERIES_COLUMNS ? write_columns(w, chart, out) : write_points(w, chart, out);
}
