/* `hearsay history`: prints the answer of GET /series as a table and as charts. */
#include "base/mem.h"
#include "base/text.h"
#include "base/when.h"
#include "cli/args/range_options.h"
#include "cli/history/cell_time.h"
#include "cli/history/history_list.h"
#include "cli/print/chart.h"
#include "cli/print/colour.h"
#include "cli/print/plain.h"
#include "cli/print/table.h"
#include "history/series/grid.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define NAME "history"

enum { CONNECT_MS = 3000, COLUMNS_DEFAULT = 80, FIELDS_MAX = 16, EPOCH_DIGITS_MIN = 11 };
enum { DOUBTS_SHOWN = 10 };

/* Without --step, the broker divides a longer range into days or longer steps. */
#define DAILY_RANGE_MS (150 * DAY_MS)

static const struct table_column figure_columns[] = {
    {.key = "average", .title = "AVERAGE", .right = true},
    {.key = "increase", .title = "INCREASE", .right = true},
    {.key = "integral", .title = "INTEGRAL", .right = true},
};
enum { FIGURES = sizeof figure_columns / sizeof *figure_columns };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"topic", OPTION_LIST, NULL, "FILTER", "topics to show: + matches one level, # the rest"},
    {"field", OPTION_LIST, NULL, "PATH",
     "the value in a JSON body, such as ENERGY.Power; repeatable [the whole body]"},
    {"since", OPTION_TEXT, NULL, "TIME",
     "where to start: 7d ago, yesterday, 14:30 [24h before the end]"},
    {"until", OPTION_TEXT, NULL, "TIME", "where to end [now]"},
    {"step", OPTION_TEXT, NULL, "TIME",
     "the time that one row covers, such as 1h or 1mo [for at most 300 rows]"},
    {"tz", OPTION_TEXT, NULL, "ZONE",
     "time zone for days, weeks and months, such as Europe/Berlin [UTC]"},
    {"with", OPTION_LIST, NULL, "FIGURES",
     "add average (over time), increase (of a meter) or integral (value times hours); total adds "
     "their values for the whole range to CSV"},
    {"counter", OPTION_TEXT, NULL, "KIND",
     "show the increase of a lifetime, restarting or net counter; also FIELD:KIND,..."},
    {"list", OPTION_FLAG, NULL, "", "list the topics and fields that have statistics"},
    {"chart", OPTION_FLAG, NULL, "", "print only the charts, even without a terminal"},
    {"csv", OPTION_FLAG, NULL, "", "print a table for spreadsheets"},
    {"columns", OPTION_TEXT, NULL, "VALUE",
     "print CSV with a column for each series: its mean, min, max, last, count, sum, or a figure "
     "of --with"},
    {"json", OPTION_FLAG, NULL, "", "print the broker's JSON answer unchanged"},
    {"early", OPTION_FLAG, NULL, "", "leave out QoS 0 messages that are not on disk yet"},
    {"timeout", OPTION_TIME, "1m", "TIME", "how long to wait for the answer"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Shows how a value changed: its minimum, mean, maximum, last value and count for\n"
                "each time step and topic. At a terminal, times are local, and a chart of each\n"
                "topic follows the table.\n\n"
                "A value is a number, with or without quotes, true or ON (1), or false or OFF\n"
                "(0). Other messages are skipped. If none has a value, the command names the\n"
                "fields that it found. A broker with statistics also understands OPEN, CLOSED,\n"
                "online, offline and numbers with units, and can show values whose messages it\n"
                "no longer stores.",
    .examples = "  hearsay history --topic sensors/hall --field temperature\n"
                "  hearsay history --topic 'tele/+/SENSOR' --field ENERGY.Power --chart\n"
                "  hearsay history --topic meter --since 30d --step 1d --csv > meter.csv\n"
                "  hearsay history --topic 'home/+' --since 5y --step 1mo --columns mean\n"
                "  hearsay history --topic meter --since 7d --step 1d --with increase\n"
                "  hearsay history --list\n"
                "  hearsay history --list --topic '$influx/#'\n",
    CLI_ROWS(rows),
};

/* ---- the request ---- */

struct query {
    struct hearsay_pair param[FIELDS_MAX + FIGURES + 10];
    size_t              count;
    char                since[FROM_BOUND_BYTES], until[FROM_BOUND_BYTES], step[FROM_BOUND_BYTES];
    bool                is_json;
    bool                is_new;   /* an older broker would ignore a parameter */
    bool                has_days; /* --step is a day or longer */
    const char         *counter;
};

static bool
is_csv(const struct options *o)
{
    return options_flag(o, "csv") || options_text(o, "columns");
}

static void
add_parameter(struct query *q, const char *name, const char *value)
{
    if (value)
        q->param[q->count++] = (struct hearsay_pair){name, value};
}

static bool
read_figures(struct query *q, const struct options *o)
{
    const struct option_value *with                   = options_value(o, "with");
    bool                       is_wanted[FIGURES + 1] = {0}; /* the last is the total */
    for (size_t i = 0; i < with->count; i++)
        for (struct str rest = str_of(with->text[i]), name; rest.n > 0;
             rest            = str_cut(rest, name.n + 1, rest.n)) {
            size_t index = 0;
            name         = str_cut(rest, 0, str_index(rest, ','));
            while (index < FIGURES && !str_eq(str_trim(name), str_of(figure_columns[index].key)))
                index++;
            if (index == FIGURES && !str_eq(str_trim(name), STR("total"))) {
                cli_sayf(o, "--with takes average, increase, integral and total, not '%.*s'\n",
                         STR_ARG(name));
                return false;
            }
            is_wanted[index] = true;
        }
    q->counter = options_text(o, "counter");
    add_parameter(q, "counter", q->counter);
    for (size_t i = 0; i < FIGURES; i++) {
        is_wanted[i] |= q->counter && strcmp(figure_columns[i].key, "increase") == 0;
        add_parameter(q, "with", is_wanted[i] ? figure_columns[i].key : NULL);
    }
    add_parameter(q, "with", is_wanted[FIGURES] ? "total" : NULL);
    return true;
}

/* With a zone, the broker has to say when a day begins. */
static bool
read_bound(const struct options *o, const char *name, char text[FROM_BOUND_BYTES],
           const char **bound)
{
    uint64_t ms;
    *bound = options_text(o, name);
    if (*bound && strlen(*bound) >= EPOCH_DIGITS_MIN && str_to_u64(str_of(*bound), &ms))
        return true;
    bool is_valid = range_options_read_bound(o, name, text, bound);
    if (options_text(o, "tz"))
        *bound = options_text(o, name);
    return is_valid;
}

/* Returns false after it has printed what is wrong. */
static bool
read_query(struct query *q, const struct options *o)
{
    const char                *since, *until, *step = options_text(o, "step");
    const char                *zone = options_text(o, "tz"), *columns = options_text(o, "columns");
    const struct option_value *fields      = options_value(o, "field");
    uint64_t                   step_ms     = 0, months;
    bool                       is_calendar = step && grid_parse_months(str_of(step), &months);
    int                        forms       = options_flag(o, "chart") + is_csv(o);
    /* HEARSAY_JSON gives way to another choice of output. */
    q->is_json = options_flag(o, "json") && (forms == 0 || options_is_typed(o, "json"));
    if (options_value(o, "topic")->count != 1) {
        cli_sayf(o, "give one --topic; a filter such as 'sensors/+' shows several topics\n");
        return false;
    }
    if (forms + q->is_json > 1) {
        cli_sayf(o, "give only one of --chart, --csv and --json\n");
        return false;
    }
    if (fields->count > FIELDS_MAX) {
        cli_sayf(o, "give at most %d times --field\n", FIELDS_MAX);
        return false;
    }
    if (step && !is_calendar && (!text_to_ms(str_of(step), &step_ms) || step_ms == 0)) {
        cli_sayf(o, "--step takes a time such as 5m or 1d, or months such as 1mo, not '%s'\n",
                 step);
        return false;
    }
    if (!read_bound(o, "since", q->since, &since) || !read_bound(o, "until", q->until, &until))
        return false;
    snprintf(q->step, sizeof q->step, "%llums", (unsigned long long)step_ms);
    for (size_t i = 0; i < fields->count; i++)
        add_parameter(q, "field", fields->text[i]);
    q->has_days = is_calendar || step_ms >= DAY_MS;
    q->is_new   = zone || fields->count > 1;
    add_parameter(q, "tz", zone);
    add_parameter(q, "value", columns);
    add_parameter(q, "since", since);
    add_parameter(q, "until", until);
    add_parameter(q, "step", step && !is_calendar ? q->step : step);
    add_parameter(q, "format", columns ? "columns" : is_csv(o) ? "csv" : NULL);
    add_parameter(q, "early", options_flag(o, "early") ? "1" : NULL);
    return read_figures(q, o);
}

/* A broker that knows the parameter refuses a wrong value.  An older one ignores it. */
static bool
ignores_parameter(struct hearsay *h, const char *path, const char *name)
{
    const struct hearsay_pair probe[] = {
        {name, "?"}, {"with", "increase"}, {"since", "0"}, {"until", "0"}, {"early", "1"}};
    const char *body;
    size_t      bytes;
    return hearsay_get(h, path, probe, sizeof probe / sizeof *probe, &body, &bytes) == HEARSAY_OK;
}

/* Returns the exit code.  *answer is valid until the next call on `h`. */
static int
fetch_series(struct hearsay *h, const struct options *o, const struct query *q, struct str *answer)
{
    struct buf  path;
    const char *body = "";
    buf_init(&path, 0);
    buf_sayf(&path, "/series/%s%c", options_value(o, "topic")->text[0], '\0');
    const char *newest = q->counter                            ? "counter"
                         : options_value(o, "with")->count > 0 ? "with"
                                                               : NULL;
    if (newest && ignores_parameter(h, (const char *)path.p, newest)) {
        cli_sayf(o,
                 "%s runs an older release that has no --%s: upgrade it, or use another broker\n",
                 hearsay_broker(h), newest);
        buf_fini(&path);
        return EXIT_REFUSED;
    }
    /* A broker that knows all parameters refuses a list without a filter with 400. */
    enum hearsay_status status =
        q->is_new
            ? hearsay_get(h, "/series", &(struct hearsay_pair){"filter", ""}, 1, &body, &answer->n)
            : HEARSAY_OK;
    if (status == HEARSAY_OK || hearsay_http_status(h) == 400)
        status = hearsay_get(h, (const char *)path.p, q->param, q->count, &body, &answer->n);
    buf_fini(&path);
    answer->p = (const uint8_t *)body;
    if (status == HEARSAY_REFUSED && hearsay_http_status(h) == 404) {
        cli_sayf(
            o, "%s runs an older release that has no series%s: upgrade it, or use another broker\n",
            hearsay_broker(h), q->is_new ? " with --tz or several fields" : "");
        return EXIT_REFUSED;
    }
    return status == HEARSAY_OK ? EXIT_OK : cli_fail(NAME, h, status);
}

/* ---- the answer ---- */

static double
number_member(const struct view *v, const char *key)
{
    char text[64];
    snprintf(text, sizeof text, "%.*s", STR_ARG(view_raw(v, key)));
    double number = strtod(text, NULL);
    return isfinite(number) ? number : 0;
}

static int64_t
time_member(const struct view *v, const char *key)
{
    struct wall time = {0};
    return when_parse(view_raw(v, key), time, &time) ? time.ms : 0;
}

static bool
next_object(struct str *rest, struct view *object)
{
    struct json_value item;
    return view_next(rest, &item) && view_open(object, item.raw);
}

static bool
has_number(const struct view *v, const char *key)
{
    return view_get(v, key) && view_get(v, key)->kind == JSON_KIND_NUMBER;
}

/* Ends a row with the names of the series, and the figures of a point or of the series itself. */
static void
end_row(struct buf *table, const struct view *series, const struct view *figures, bool is_terminal)
{
    for (const struct table_column *c = figure_columns; c < figure_columns + FIGURES; c++) {
        double value = number_member(figures, c->key);
        if (has_number(figures, c->key))
            buf_sayf(table, ",\"%s\":%.*g", c->key, is_terminal && fabs(value) < 1e6 ? 7 : 15,
                     value);
    }
    buf_sayf(table, ",\"topic\":\"%.*s\",\"field\":\"%.*s\"}", STR_ARG(view_raw(series, "topic")),
             STR_ARG(view_raw(series, "field")));
}

/* Appends a row for table_print().  People get local times, and means without a tail of digits. */
static void
append_row(struct buf *table, const struct view *series, const struct view *point,
           const struct zone *zone, bool is_terminal)
{
    char    time[CHART_TEXT_BYTES], local[WALL_TEXT_BYTES];
    int64_t ms     = time_member(point, "time");
    double  mean   = number_member(point, "mean");
    double  spread = number_member(point, "max") - number_member(point, "min");
    if (is_terminal && spread > 1e-100) {
        double unit = pow(10, floor(log10(spread)) - 2);
        mean        = round(mean / unit) * unit;
    }
    wall_text((struct wall){ms + zone_offset_ms(zone, ms)}, local);
    if (zone) /* in UTC, a day or a year could seem to be the previous one */
        snprintf(time, sizeof time, "%.10s %.*s", local, ms % 1000 == 0 ? 8 : 12, local + 11);
    else if (is_terminal)
        chart_format_time(ms, time);
    else
        snprintf(time, sizeof time, "%.*s", STR_ARG(view_raw(point, "time")));
    buf_sayf(table, "%s{\"time\":\"%s\",\"count\":%.15g", table->n > 0 ? "," : "", time,
             number_member(point, "count"));
    if (has_number(point, "mean"))
        buf_sayf(table, ",\"min\":%.15g,\"mean\":%.15g,\"max\":%.15g,\"last\":%.15g",
                 number_member(point, "min"), mean, number_member(point, "max"),
                 number_member(point, "last"));
    end_row(table, series, point, is_terminal);
}

static void
print_table(const struct options *o, struct str all_series, bool is_terminal)
{
    enum { PLAIN_COLUMNS = 6 };
    struct table_column column[PLAIN_COLUMNS + FIGURES + 2] = {
        {.key = "time", .title = "TIME"},
        {.key = "min", .title = "MIN", .right = true},
        {.key = "mean", .title = "MEAN", .right = true},
        {.key = "max", .title = "MAX", .right = true},
        {.key = "last", .title = "LAST", .right = true},
        {.key = "count", .title = "COUNT", .right = true},
    };
    struct view  series, point;
    struct buf   table;
    struct zone *zone = options_text(o, "tz") ? zone_open(str_of(options_text(o, "tz"))) : NULL;
    bool         has_fields = options_value(o, "field")->count > 1;
    unsigned     count      = PLAIN_COLUMNS;
    buf_init(&table, 0);
    while (next_object(&all_series, &series)) {
        count = PLAIN_COLUMNS;
        for (size_t i = 0; i < FIGURES; i++)
            if (view_get(&series, figure_columns[i].key))
                column[count++] = figure_columns[i];
        for (struct str rest = view_items(view_get(&series, "points")); next_object(&rest, &point);)
            append_row(&table, &series, &point, zone, is_terminal);
        if (count > PLAIN_COLUMNS && table.n > 0) {
            buf_sayf(&table, ",{\"time\":\"total\"");
            end_row(&table, &series, &series, is_terminal);
        }
    }
    column[count++] = (struct table_column){.key = "topic", .title = "TOPIC"};
    column[count++] = (struct table_column){.key = "field", .title = "FIELD"};
    if (table.n > 0)
        table_print(buf_str(&table), column, count - !has_fields);
    buf_fini(&table);
    mem_free(zone);
}

static bool
locale_is_utf8(void)
{
    static const char *const name[] = {"LC_ALL", "LC_CTYPE", "LANG"};
    for (size_t i = 0; i < sizeof name / sizeof *name; i++) {
        const char *value = getenv(name[i]);
        if (value && *value)
            return strcasestr(value, "UTF-8") || strcasestr(value, "utf8");
    }
    return false;
}

/* Draws the first figure that the series has, or else its mean between its extremes. */
static void
print_chart(const struct view *series)
{
    struct chart   chart = {.columns = COLUMNS_DEFAULT, .is_unicode = locale_is_utf8()};
    struct winsize window;
    struct view    point;
    struct buf     points, out;
    const char    *key = "mean";
    for (size_t i = FIGURES; i-- > 0;)
        key = view_get(series, figure_columns[i].key) ? figure_columns[i].key : key;
    buf_init(&points, 0);
    buf_init(&out, 0);
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0)
        chart.columns = window.ws_col;
    for (struct str rest = view_items(view_get(series, "points")); next_object(&rest, &point);) {
        double             value = number_member(&point, key);
        struct chart_point p     = {time_member(&point, "time"), value, value, value};
        if (!has_number(&point, key))
            continue;
        if (strcmp(key, "mean") == 0)
            p = (struct chart_point){time_member(&point, "time"), number_member(&point, "min"),
                                     value, number_member(&point, "max")};
        CHECK(buf_add(&points, (struct str){(const uint8_t *)&p, sizeof p}) == ERR_OK);
        chart.count++;
    }
    chart.point = (const void *)points.p;
    buf_sayf(&out, "\n%s", colour_escape(COLOUR_HEADING));
    view_show(view_get(series, "topic"), &out);
    if (view_get(series, "field")) {
        buf_sayf(&out, "  ");
        view_show(view_get(series, "field"), &out);
    }
    buf_sayf(&out, "%s\n", colour_escape(COLOUR_RESET));
    if (chart.count > 0)
        chart_draw(&out, &chart);
    printf("%.*s", STR_ARG(buf_str(&out)));
    buf_fini(&points);
    buf_fini(&out);
}

/* Explains skipped messages or an empty answer, and suggests other options. */
static void
explain_missing(const struct options *o, const struct view *all)
{
    struct str        series  = view_items(view_get(all, "series"));
    double            skipped = number_member(all, "skipped");
    struct json_value item;
    struct buf        fields;
    buf_init(&fields, 0);
    for (struct str rest = view_items(view_get(all, "fields")); view_next(&rest, &item);) {
        buf_sayf(&fields, "%s", fields.n > 0 ? ", " : "; these fields have values: ");
        if (item.raw.n == 0)
            buf_sayf(&fields, "the whole body (leave out --field)");
        else
            view_show(&item, &fields);
    }
    buf_sayf(&fields, "\n");
    if (skipped > 0)
        cli_sayf(o, "skipped %.0f message%s without a value%.*s", skipped, skipped == 1 ? "" : "s",
                 STR_ARG(buf_str(&fields)));
    else if (!view_next(&series, &item))
        cli_sayf(
            o, "no message matches: check --topic, or widen the range with --since and --until\n");
    buf_fini(&fields);
}

static void
explain_doubt(const struct options *o, const struct view *series)
{
    struct buf name = {0}, kind = {0};
    view_show(view_get(series, "topic"), &name);
    if (view_raw(series, "field").n > 0) {
        buf_sayf(&name, "#");
        view_show(view_get(series, "field"), &name);
    }
    if (view_get(series, "likely_counter")) {
        view_show(view_get(series, "likely_counter"), &kind);
        cli_sayf(o,
                 "the increase of %.*s is doubtful: it looks like a %.*s counter, which would give "
                 "%.10g. If so, add --counter %.*s, or set counter in its [topic] section\n",
                 STR_ARG(buf_str(&name)), STR_ARG(buf_str(&kind)),
                 number_member(series, "likely_increase"), STR_ARG(buf_str(&kind)));
    }
    if (view_get(series, "left_out_increase")) {
        struct buf time = {0};
        view_show(view_get(series, "left_out_time"), &time);
        cli_sayf(o,
                 "the increase of %.*s is doubtful: a rename leaves out an advance of %.10g up to "
                 "%.*s. If both names are the same meter, run 'hearsay rename OLD NEW "
                 "--same-meter'; 'hearsay rename --list' shows the names\n",
                 STR_ARG(buf_str(&name)), number_member(series, "left_out_increase"),
                 STR_ARG(buf_str(&time)));
        buf_fini(&time);
    }
    const double hours = number_member(series, "held_ms") / HOUR_MS;
    if (hours > 0)
        cli_sayf(o,
                 "the figures of %.*s are doubtful: one value counts for %.1f %s without a new "
                 "reading. If the device was off, set stale-after in its [topic] section\n",
                 STR_ARG(buf_str(&name)), hours < 48 ? hours : hours / 24,
                 hours < 48 ? "hours" : "days");
    buf_fini(&name);
    buf_fini(&kind);
}

static void
explain_cut_rows(const struct options *o, const struct view *all)
{
    if (view_get(all, "cut_rows"))
        cli_sayf(o, "left out a row whose single readings are gone, because --since or a rename "
                    "divides it: begin at a whole hour in UTC\n");
}

/* The library does not show the headers that say what CSV leaves out.  The JSON for the same range
 * says that, too, and in a single step it needs few single readings.  The table is complete, so
 * neither a failure of this request nor its answer is an error. */
static void
fetch_warning(struct hearsay *h, const struct options *o, const struct query *csv)
{
    struct query q    = {0};
    struct buf   path = {0};
    struct view  all;
    const char  *body;
    size_t       bytes;
    uint64_t     unreadable;
    for (size_t i = 0; i < csv->count; i++) {
        const char *name = csv->param[i].name;
        if (!strcmp(name, "field") || !strcmp(name, "tz") || !strcmp(name, "since") ||
            !strcmp(name, "until") || !strcmp(name, "early"))
            add_parameter(&q, name, csv->param[i].value);
    }
    add_parameter(&q, "step", "36500d");
    buf_sayf(&path, "/series/%s%c", options_value(o, "topic")->text[0], '\0');
    if (hearsay_get(h, (const char *)path.p, q.param, q.count, &body, &bytes) == HEARSAY_OK &&
        view_open(&all, (struct str){(const uint8_t *)body, bytes})) {
        history_show_warning(o, &all);
        explain_cut_rows(o, &all);
        if (str_to_u64(view_raw(&all, "unreadable"), &unreadable))
            (void)range_report_unreadable(NAME, unreadable);
    }
    buf_fini(&path);
}

static void
explain_figures(const struct options *o, const struct view *all)
{
    struct view series;
    double      leaps          = 0;
    bool        is_approximate = false, has_ignored = false;
    int         doubt_count = 0;
    for (struct str rest = view_items(view_get(all, "series")); next_object(&rest, &series);) {
        leaps += number_member(&series, "leaps");
        is_approximate |= view_get(&series, "approximate") != NULL;
        has_ignored |= view_get(&series, "ignored_readings") != NULL;
        if (view_get(&series, "doubtful") && ++doubt_count <= DOUBTS_SHOWN)
            explain_doubt(o, &series);
    }
    if (doubt_count > DOUBTS_SHOWN)
        cli_sayf(o, "%d series are doubtful in all; --json shows each\n", doubt_count);
    if (leaps > 0)
        cli_sayf(o, "the increase leaves out %.0f leap%s, as of a replaced meter\n", leaps,
                 leaps == 1 ? "" : "s");
    if (has_ignored)
        cli_sayf(o, "the increase leaves out readings that look wrong, such as a spike\n");
    if (is_approximate)
        cli_sayf(o, "the figures are approximate, because some single readings are gone\n");
    if (has_number(all, "omitted"))
        cli_sayf(o,
                 "left out %.0f series without a reading in the range, because too many topics "
                 "match: use a narrower --topic\n",
                 number_member(all, "omitted"));
}

/* CSV has no room for leaps, and the library does not show the headers that report omitted and
 * approximate series.  So this repeats the request for JSON.  Returns the exit code. */
static int
explain_csv(struct hearsay *h, const struct options *o, struct query q)
{
    const char *columns = options_text(o, "columns");
    const char *figure  = NULL;
    struct str  answer;
    struct view all;
    for (size_t i = 0; i < q.count; i++)
        if (strcmp(q.param[i].name, "with") == 0 && strcmp(q.param[i].value, "total") != 0)
            figure = q.param[i].value;
    for (size_t i = 0; columns && i < FIGURES; i++)
        figure = strcmp(columns, figure_columns[i].key) == 0 ? columns : figure;
    if (!figure)
        return EXIT_OK;
    for (size_t i = 0; i < q.count; i++)
        if (strcmp(q.param[i].name, "format") == 0)
            q.param[i] = (struct hearsay_pair){"with", figure};
    int code = fetch_series(h, o, &q, &answer);
    if (code == EXIT_OK && view_open(&all, answer))
        explain_figures(o, &all);
    return code;
}

/* Returns true if the option has a date or time whose offset differs from that of the steps.  A
 * time without an offset is in the zone of --tz, or else in this machine's. */
static bool
is_in_other_zone(const struct options *o, const char *name, const struct zone *zone,
                 struct wall now)
{
    const struct str text =
        text_clean_value(str_of(options_text(o, name) ? options_text(o, name) : ""));
    struct wall      when;
    struct cell_time own = {0};
    struct tm        local;
    if (when_is_now(text) || !when_parse(text, now, &when))
        return false;
    size_t at = str_index(text, ':');
    while (at < text.n && !strchr("Zz+-", text.p[at]))
        at++;
    if (at < text.n && cell_time_parse_zone(str_cut(text, at, text.n), &own))
        return own.offset_ms != zone_offset_ms(zone, when.ms);
    return !zone && localtime_r(&(time_t){(time_t)(when.ms / 1000)}, &local) &&
           local.tm_gmtoff != 0;
}

static void
explain_zone(const struct options *o, const struct query *q)
{
    const char       *name = options_text(o, "tz");
    struct zone      *zone = name ? zone_open(str_of(name)) : NULL;
    const struct wall now  = {(int64_t)time(NULL) * 1000};
    struct wall       since, until;
    if (!when_parse_past(str_of(q->until), now, &until))
        until = now;
    const bool has_days = q->has_days || (!options_text(o, "step") &&
                                          when_parse_past(str_of(q->since), now, &since) &&
                                          until.ms - since.ms >= DAILY_RANGE_MS);
    if (has_days && (zone || !name) &&
        (is_in_other_zone(o, "since", zone, now) || is_in_other_zone(o, "until", zone, now)))
        cli_sayf(o,
                 "days begin at midnight in %s, but the range was given in another zone: for the "
                 "days of that zone, name it with --tz\n",
                 name ? name : "UTC");
    mem_free(zone);
}

/* Returns the exit code. */
static int
print_series(const struct hearsay *h, const struct options *o, struct str answer)
{
    struct view all, series;
    uint64_t    unreadable;
    bool        is_terminal = isatty(STDOUT_FILENO), only_charts = options_flag(o, "chart");
    if (!view_open(&all, answer) || !view_get(&all, "series")) {
        cli_sayf(o, "%s does not answer like a Hearsay broker\n", hearsay_broker(h));
        return EXIT_ERROR;
    }
    struct str rest = view_items(view_get(&all, "series"));
    if (!only_charts)
        print_table(o, rest, is_terminal);
    while ((is_terminal || only_charts) && next_object(&rest, &series))
        print_chart(&series);
    int code = cli_finish(NAME);
    history_show_warning(o, &all);
    explain_missing(o, &all);
    explain_cut_rows(o, &all);
    explain_figures(o, &all);
    if (code == EXIT_OK && str_to_u64(view_raw(&all, "unreadable"), &unreadable))
        return range_report_unreadable(NAME, unreadable);
    return code;
}

/* Prints JSON or CSV.  Only a terminal is protected from the characters in topics. */
static int
print_unchanged(struct str answer)
{
    struct buf plain;
    buf_init(&plain, 0);
    if (isatty(STDOUT_FILENO)) {
        plain_add(&plain, answer, PLAIN_TEXT);
        answer = buf_str(&plain);
    }
    bool is_written = cli_write(NAME, answer);
    buf_fini(&plain);
    return is_written ? EXIT_OK : EXIT_ERROR;
}

int
cli_history(int argc, char **argv)
{
    struct options o;
    struct query   query = {0};
    struct str     answer;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    bool            is_list = options_is_typed(&o, "list");
    struct hearsay *h       = is_list || read_query(&query, &o) ? cli_open(&o, NAME) : NULL;
    if (!h)
        return EXIT_USAGE;
    hearsay_set_timeouts(h, CONNECT_MS, options_ms(&o, "timeout"));
    const char *zone = options_text(&o, "tz");
    if (zone && *zone != '+' && *zone != '-') /* for the times of the list and the charts */
        setenv("TZ", zone, 1);
    tzset();
    code = is_list ? history_list(h, &o) : fetch_series(h, &o, &query, &answer);
    if (code == EXIT_OK && !is_list)
        code = query.is_json || is_csv(&o) ? print_unchanged(answer) : print_series(h, &o, answer);
    if (code == EXIT_OK && !is_list && is_csv(&o)) {
        fetch_warning(h, &o, &query);
        code = explain_csv(h, &o, query);
    }
    if (code == EXIT_OK && !is_list)
        explain_zone(&o, &query);
    hearsay_close(h);
    return code;
}
