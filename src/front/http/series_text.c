#include "front/http/series_text.h"

#include "front/decimal.h"
#include "front/render.h"

enum { POINTS_PER_WRITE = 512 };

static uint32_t
count_series(const struct series_set *set)
{
    return set->topic_count * set->field_count;
}

static const struct series_points *
points_of(const struct series_set *set, uint32_t series)
{
    return &set->topic[series / set->field_count].field[series % set->field_count].points;
}

static struct str
topic_of(const struct series_set *set, uint32_t series)
{
    return set->topic[series / set->field_count].name;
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

/* ---- a row or an object for each point ---- */

static void
write_figures(const struct summary *v, bool is_json, struct buf *out)
{
    const struct str key[]   = {STR(",\"min\":"), STR(",\"mean\":"), STR(",\"max\":"),
                                STR(",\"last\":"), STR(",\"count\":")};
    const double     value[] = {v->min, summary_mean(v), v->max, v->last, (double)v->count};
    for (size_t i = 0; i < sizeof key / sizeof *key; i++) {
        render(out, is_json ? key[i] : STR(","));
        decimal_write_rounded(out, value[i]);
    }
}

static void
write_csv_point(const struct series_set *set, uint32_t series, const struct series_point *p,
                struct buf *out)
{
    const struct summary *v = &p->values;
    char                  time[WALL_TEXT_BYTES];
    wall_text((struct wall){p->start_ms}, time);
    buf_sayf(out, "%s,", time);
    write_csv_name(out, topic_of(set, series), STR(""));
    if (set->field_count > 1) {
        render(out, STR(","));
        write_csv_name(out, set->field[series % set->field_count], STR(""));
    }
    write_figures(v, false, out);
    render(out, STR("\r\n"));
}

static void
write_json_point(struct series_writer *w, const struct series_set *set, struct buf *out)
{
    const struct series_points *points = points_of(set, w->series);
    uint32_t                    index  = w->point[w->series];
    const struct summary       *v      = &points->at[index].values;
    char                        time[WALL_TEXT_BYTES];
    if (index == 0) {
        render(out, w->has_series ? STR(",{\"topic\":") : STR("{\"topic\":"));
        render_text(out, topic_of(set, w->series));
        if (set->field_count > 1) {
            render(out, STR(",\"field\":"));
            render_text(out, set->field[w->series % set->field_count]);
        }
        render(out, STR(",\"points\":["));
        w->has_series = true;
    }
    wall_text((struct wall){points->at[index].start_ms}, time);
    render(out, STR("{\"time\":\""));
    render(out, str_of(time));
    render(out, STR("\""));
    write_figures(v, true, out);
    render(out, index + 1 < points->count ? STR("},") : STR("}]}"));
}

static void
write_json_end(const struct series_set *set, struct buf *out)
{
    render(out, STR("],\"skipped\":"));
    render_u64(out, series_skipped(set));
    if (set->topic_count > 0)
        return;
    render(out, STR(",\"fields\":["));
    for (uint32_t i = 0; i < set->named_field_count; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        render_text(out, set->named_field[i].name);
    }
    render(out, STR("]"));
}

static bool
write_points(struct series_writer *w, const struct series_set *set, struct buf *out)
{
    for (uint32_t written = 0; w->series < count_series(set); w->series++) {
        const struct series_points *points = points_of(set, w->series);
        for (uint32_t *index = &w->point[w->series]; *index < points->count; ++*index) {
            if (written++ == POINTS_PER_WRITE)
                return false;
            if (w->format == SERIES_CSV)
                write_csv_point(set, w->series, &points->at[*index], out);
            else
                write_json_point(w, set, out);
        }
    }
    if (w->format == SERIES_JSON)
        write_json_end(set, out);
    return true;
}

/* ---- a column for each series ---- */

static void
write_titles(const struct series_set *set, struct buf *out)
{
    render(out, STR("time"));
    for (uint32_t i = 0; i < count_series(set); i++) {
        if (points_of(set, i)->count == 0)
            continue;
        render(out, STR(","));
        write_csv_name(out, topic_of(set, i), set->field[i % set->field_count]);
    }
    render(out, STR("\r\n"));
}

/* With a zone, the time has the form that spreadsheets take for a date. */
static void
write_row_time(const struct series_set *set, int64_t ms, struct buf *out)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){ms + zone_offset_ms(set->grid.zone, ms)}, time);
    if (set->grid.zone)
        buf_sayf(out, "%.10s %.*s", time, set->grid.step_ms % 1000 == 0 ? 8 : 12, time + 11);
    else
        buf_sayf(out, "%s", time);
}

static bool
write_columns(struct series_writer *w, const struct series_set *set, struct buf *out)
{
    for (uint32_t cells = 0; cells < POINTS_PER_WRITE; cells += count_series(set)) {
        int64_t start_ms = INT64_MAX;
        for (uint32_t i = 0; i < count_series(set); i++)
            if (w->point[i] < points_of(set, i)->count)
                start_ms = time_min(start_ms, points_of(set, i)->at[w->point[i]].start_ms);
        if (start_ms == INT64_MAX)
            return true;
        write_row_time(set, start_ms, out);
        for (uint32_t i = 0; i < count_series(set); i++) {
            const struct series_points *points = points_of(set, i);
            render(out, points->count > 0 ? STR(",") : STR(""));
            if (w->point[i] == points->count || points->at[w->point[i]].start_ms != start_ms)
                continue;
            const struct summary *v       = &points->at[w->point[i]++].values;
            const double          value[] = {[VALUE_MEAN]  = summary_mean(v),
                                             [VALUE_MIN]   = v->min,
                                             [VALUE_MAX]   = v->max,
                                             [VALUE_LAST]  = v->last,
                                             [VALUE_COUNT] = (double)v->count,
                                             [VALUE_SUM]   = v->sum};
            decimal_write_rounded(out, value[w->value]);
        }
        render(out, STR("\r\n"));
    }
    return false;
}

bool
series_write(struct series_writer *w, const struct series_set *set, struct buf *out)
{
    if (!w->has_begun && w->format == SERIES_COLUMNS)
        write_titles(set, out);
    else if (!w->has_begun && w->format == SERIES_CSV)
        buf_sayf(out, "time,topic%s,min,mean,max,last,count\r\n",
                 set->field_count > 1 ? ",field" : "");
    else if (!w->has_begun)
        render(out, STR("\"series\":["));
    w->has_begun = true;
    return w->format == SERIES_COLUMNS ? write_columns(w, set, out) : write_points(w, set, out);
}
