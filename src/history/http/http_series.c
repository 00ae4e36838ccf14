/* http_series.c - GET /series/{filter}: reads the request, and answers with a chart. */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"
#include "codec/http_url.h"
#include "core/topics/filter.h"
#include "history/store/series_figures.h"
#include "history/http/series_text.h"
#include "front/render.h"
#include "history/server/query_budget.h"
#include "history/server/series_source.h"
#include "history/server/statistics.h"
#include "history/http/routes.h"

#include <stdio.h>

enum {
    POINTS_DEFAULT   = 300, /* of one topic, like the next limit */
    POINTS_MAX       = 10000,
    MONTH_DAYS       = 30, /* for the limits, and for `step_ms` */
    STEP_DAYS_MAX    = 100000,
    DETAIL_BYTES_MAX = 200 + 3 * TOPIC_BYTES_MAX,
};

struct series_request {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct query_ticket  ticket;
    struct wall          since, until;
    struct buf           filter, counter;
    uint8_t              field_text[2 * SERIES_FIELDS_MAX * FIELD_PATH_BYTES_MAX];
    struct str field[SERIES_FIELDS_MAX], spaced[SERIES_FIELDS_MAX]; /* two spellings of each */
    struct series_query  query;
    struct series_writer first_writer; /* which has written nothing */
    bool                 is_early, has_figures;

    struct source         *source; /* of the chart or the search, while that is being read */
    struct series_fold     search;
    struct chart           chart;
    struct series_figures *figures; /* NULL if none is wanted */
    struct series_writer   writer;
    struct buf             body, cursor; /* the latter is that of the first read */
    uint64_t               unreadable;
    const char            *warning; /* of missing readings when the chart began, or NULL */
    char                   outdated_warning[OUTDATED_WARNING_BYTES];
};

/* ---- steps ---- */

struct round_step {
    char     text[24];
    uint64_t ms;
};

/* Returns the shortest round step that gives at most `points`, wherever the range begins. */
static struct round_step
choose_step(const struct series_request *r, uint64_t points)
{
    static const char *const steps[]  = {"10ms", "100ms", "1s", "2s", "5s",  "10s", "15s",
                                         "30s",  "1m",    "2m", "5m", "10m", "15m", "30m",
                                         "1h",   "2h",    "3h", "6h", "12h"};
    uint64_t                 least_ms = (uint64_t)(r->until.ms - r->since.ms) / (points - 1) + 1;
    struct round_step        step;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        snprintf(step.text, sizeof step.text, "%s", steps[i]);
        if (text_to_ms(str_of(steps[i]), &step.ms) && step.ms >= least_ms)
            return step;
    }
    uint64_t days = (least_ms - 1) / DAY_MS + 1;
    step.ms       = days * DAY_MS;
    snprintf(step.text, sizeof step.text, "%llud", (unsigned long long)days);
    return step;
}

/* ---- the answer ---- */

static bool
add_message(struct range_visitor *v, const struct entry *e)
{
    struct series_request *r = (struct series_request *)v;
    return r->source ? source_add(r->source, e) : series_figures_visit(r->figures, e);
}

static bool
wants_topic(struct range_visitor *v, struct str topic)
{
    return series_figures_wants_topic(((struct series_request *)v)->figures, topic);
}

static bool
write_points(struct series_request *r)
{
    char since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    if (r->body.n == 0 && r->writer.format == SERIES_JSON) {
        wall_text(r->since, since);
        wall_text(r->until, until);
        buf_sayf(&r->body, "{\"since\":\"%s\",\"until\":\"%s\",\"step_ms\":%lld,", since, until,
                 (long long)r->query.grid.step_ms);
    }
    size_t bytes =
        r->chart.fold.bytes + r->body.cap + (r->figures ? courses_bytes(&r->figures->courses) : 0);
    r->chart.fold.is_stopped |= !query_room_hold(&r->ticket.room, bytes);
    return r->chart.fold.is_stopped || series_write(&r->writer, &r->chart, &r->body);
}

static bool
finish_read(struct range_visitor *v)
{
    struct series_request *r      = (struct series_request *)v;
    struct series_figures *f      = r->figures;
    struct source         *source = r->source || !f ? r->source : f->source;
    if (source && !source_finish(source))
        return false;
    source_free(r->source);
    r->source = NULL;
    if (source && f && !r->chart.fold.is_stopped && series_figures_plan_read(f))
        return true;
    return (!f || series_figures_fold(f, &r->chart)) && write_points(r);
}

static void
refuse_size(struct conn *c, struct series_request *r)
{
    char detail[DETAIL_BYTES_MAX];
    if (r->ticket.room.denied_bytes > 0) {
        http_refuse_parameter(c, QUERY_TOO_LARGE);
        return;
    }
    if (r->figures && r->figures->fold.is_stopped) {
        http_refuse_parameter(
            c, "these figures need too much memory: choose fewer topics or a shorter "
               "range, and ask only meters for their increase");
        return;
    }
    if (!r->chart.has_too_many_topics && r->query.grid.step_ms == 1) {
        snprintf(
            detail, sizeof detail,
            "too many readings; the limit is %d for a series, and %d in all: shorten the range",
            SERIES_LENGTH_MAX, SERIES_POINTS_MAX);
        http_refuse_parameter(c, detail);
        return;
    }
    if (!r->chart.has_too_many_topics) {
        snprintf(
            detail, sizeof detail,
            "the topics have more than %d points together: choose fewer topics, or try step=%s",
            SERIES_POINTS_MAX,
            choose_step(r, SERIES_POINTS_MAX / SERIES_TOPICS_MAX / r->query.field_count).text);
        http_refuse_parameter(c, detail);
        return;
    }
    buf_reset(&r->body);
    CHECK(http_path_encode(&r->body, r->chart.topic[0].name) == ERR_OK);
    snprintf(detail, sizeof detail,
             "more than %d matching topics have values: use a narrower filter, such as %.*s",
             SERIES_TOPICS_MAX, STR_ARG(buf_str(&r->body)));
    http_reply_problem(c, conn_state(c), 400, "bad_filter", detail);
}

/* Names the keys that say in JSON what is left out, since CSV has no room for them. */
static void
list_omissions(const struct series_request *r, struct buf *out)
{
    const struct {
        const char *key;
        bool        is_present;
    } all[] = {{"leaps", r->figures && r->figures->has_leaps},
               {"ignored_readings", r->figures && r->figures->has_ignored_readings},
               {"cut_rows", r->chart.has_cut_rows},
               {"unreadable", r->unreadable > 0}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].is_present)
            buf_sayf(out, "%s%s", out->n > 0 ? ", " : "", all[i].key);
}

static void
send_series(struct conn *c, struct series_request *r)
{
    struct str cursor = buf_str(&r->cursor);
    uint8_t    digits[DIGITS_U64_MAX], omitted_digits[DIGITS_U64_MAX];
    uint32_t   omitted = r->figures ? r->figures->omitted_count : 0;
    if (!r->warning && !span_is_empty(r->chart.fold.outdated)) {
        series_explain_outdated(r->chart.fold.outdated, r->outdated_warning);
        r->warning = r->outdated_warning;
    }
    if (r->chart.fold.has_met_damage)
        r->warning = DAMAGE_WARNING;
    if (r->writer.format == SERIES_JSON) {
        if (omitted > 0)
            buf_sayf(&r->body, ",\"omitted\":%u", omitted);
        if (r->chart.has_cut_rows)
            render(&r->body, STR(",\"cut_rows\":true"));
        if (r->unreadable > 0)
            render_count(&r->body, "unreadable", r->unreadable);
        if (r->warning)
            render_string(&r->body, "warning", str_of(r->warning));
        render(&r->body, STR(",\"cursor\":\""));
        render(&r->body, cursor);
        render(&r->body, STR("\"}\n"));
    }
    struct http_header headers[7] = {
        {STR("Hearsay-Skipped"), {digits, digits_u64((char *)digits, chart_skipped(&r->chart))}}};
    static_assert(sizeof headers / sizeof *headers <= HTTP_EXTRA_MAX, "a reply may have them all");
    uint32_t header_count = 1;
    if (cursor.n <= HTTP_CURSOR_HEADER_MAX)
        headers[header_count++] = (struct http_header){STR("Hearsay-Cursor"), cursor};
    if (r->figures && r->figures->is_approximate)
        headers[header_count++] = (struct http_header){STR("Hearsay-Approximate"), STR("true")};
    if (omitted > 0)
        headers[header_count++] = (struct http_header){
            STR("Hearsay-Omitted"), {omitted_digits, digits_u64((char *)omitted_digits, omitted)}};
    if (r->warning)
        headers[header_count++] = (struct http_header){STR("Hearsay-Warning"), str_of(r->warning)};
    struct buf remedies = {0};
    series_write_remedies(&r->writer, &remedies);
    if (remedies.n > 0)
        headers[header_count++] = (struct http_header){STR("Hearsay-Doubtful"), buf_str(&remedies)};
    struct buf omissions = {0};
    list_omissions(r, &omissions);
    if (omissions.n > 0)
        headers[header_count++] =
            (struct http_header){STR("Hearsay-Left-Out"), buf_str(&omissions)};
    struct http_said said = {
        .status      = 200,
        .type        = r->writer.format == SERIES_JSON ? HTTP_JSON : STR("text/csv; charset=utf-8"),
        .extra       = headers,
        .extra_count = header_count,
    };
    http_range_reply(c, &said, &r->body);
    buf_fini(&remedies);
    buf_fini(&omissions);
}

/* ---- the reads ---- */

static void
clear_results(struct series_request *r)
{
    source_free(r->source);
    series_figures_free(r->figures);
    r->source  = NULL;
    r->figures = NULL;
    chart_clear(&r->chart);
    buf_clear_free(&r->cursor);
    buf_clear_free(&r->body);
}

static void
free_request(struct series_request *r)
{
    clear_results(r);
    mem_free(r->query.grid.zone);
    blob_drop(r->query.rules);
    buf_fini(&r->filter);
    buf_fini(&r->counter);
    query_ticket_leave(&r->ticket);
    mem_free(r);
}

static void
drop_request(struct query_ticket *t)
{
    free_request(LIST_OF(t, struct series_request, ticket));
}

/* The figures have to see the same deferred messages as the chart before them. */
static void
start_read(struct conn *c, struct series_request *r, struct source *source)
{
    struct range range    = source_range(source);
    range.is_continuation = source->fold != &r->chart.fold;
    range.is_early        = r->is_early || range.is_continuation;
    range.sees_deferred   = r->is_early && r->has_figures;
    if (!(range.is_continuation ? http_range_continue : http_range_start)(c, &range, &r->visitor))
        free_request(r);
}

static void on_series_read(struct range_visitor *v, struct conn *c,
                           const struct range_result *result);

static void
start_chart(struct query_ticket *t, struct conn *c)
{
    struct series_request *r = LIST_OF(t, struct series_request, ticket);
    clear_results(r);
    chart_begin(&r->chart, &r->query, &t->room);
    r->visitor = (struct range_visitor){add_message, finish_read, .done = on_series_read};
    r->writer  = r->first_writer;
    r->warning = server_history_warning(conn_server(c));
    if (r->has_figures) {
        r->figures =
            series_figures_new(&r->query, server_keep_reading_rules(conn_server(c)),
                               server_wall(conn_server(c)), r->writer.with[VALUE_INCREASE]);
        r->figures->courses.counter = buf_str(&r->counter);
        r->writer.courses           = &r->figures->courses;
    }
    r->source = source_new(&r->query, &r->chart.fold);
    start_read(c, r, r->source);
}

static bool
has_field(const struct series_request *r, struct str path)
{
    for (uint32_t i = 0; i < r->query.field_count; i++)
        if (str_eq(r->field[i], path))
            return true;
    return false;
}

/* ---- fields with '+' ---- */

/* A field with '+' means spaces, unless a matching topic has numbers under that very name.  If the
 * range has none, a *search* looks at all times, so that the meaning does not depend on the range.
 * It takes the second spelling from each field that it finds. */

static void
note_sample(void *spaced, const struct feed *feed, const struct sample *sample,
            const struct reading *const *readings)
{
    (void)sample;
    for (uint32_t i = 0; i < feed->query->field_count; i++)
        if (readings[i] && reading_is_number(readings[i]))
            ((struct str *)spaced)[i] = (struct str){0};
}

static void
note_sum(void *spaced, const struct feed *feed, const struct series_sum *sum)
{
    (void)feed;
    ((struct str *)spaced)[sum->field] = (struct str){0};
}

static bool
finish_search(struct range_visitor *v)
{
    return source_finish(((struct series_request *)v)->source);
}

static void
respell_fields(struct series_request *r)
{
    for (uint32_t i = 0; i < r->query.field_count; i++) {
        if (r->spaced[i].p && !has_field(r, r->spaced[i]))
            r->field[i] = r->spaced[i];
        r->spaced[i] = (struct str){0};
    }
}

static bool
needs_search(const struct series_request *r)
{
    bool is_doubtful = false;
    for (uint32_t i = 0; i < r->query.field_count && !is_doubtful; i++) {
        is_doubtful = r->spaced[i].p;
        for (uint32_t k = 0; is_doubtful && k < r->chart.topic_count; k++)
            is_doubtful = r->chart.topic[k].field[i].count == 0;
    }
    return is_doubtful;
}

static void
start_search(struct conn *c, struct series_request *r)
{
    struct series_query all = r->query;
    all.range               = SPAN_ALL;
    all.grid                = (struct grid){.step_ms = 2 * FAR_MS, .offset_ms = -FAR_MS};
    all.need                = NEEDS_POINTS;
    clear_results(r);
    r->visitor = (struct range_visitor){add_message, finish_search, .done = on_series_read};
    r->search  = (struct series_fold){r->spaced, note_sample, note_sum, .room = &r->ticket.room};
    r->source  = source_new(&all, &r->search);
    start_read(c, r, r->source);
}

static void
on_series_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct series_request *r = (struct series_request *)v;
    if (!http_range_end(c, result)) {
        free_request(r);
        return;
    }
    if (r->cursor.n == 0)
        render(&r->cursor, http_cursor_text(conn_state(c), result->end, result->stamp));
    if (result->unreadable > r->unreadable)
        r->unreadable = result->unreadable;
    if (query_ticket_can_retry(&r->ticket)) {
        clear_results(r);
        query_ticket_enter(&r->ticket, c);
    } else if (r->chart.fold.is_stopped || r->ticket.room.denied_bytes > 0) {
        refuse_size(c, r);
        free_request(r);
    } else if (v->finish == finish_search) {
        respell_fields(r);
        start_chart(&r->ticket, c);
    } else if (r->figures && r->figures->source) {
        r->figures->fold.bytes = r->chart.fold.bytes;
        r->figures->fold.room  = &r->ticket.room;
        v->wants_topic         = wants_topic;
        start_read(c, r, r->figures->source);
    } else if (needs_search(r)) {
        start_search(c, r);
    } else {
        send_series(c, r);
        free_request(r);
    }
}

/* ---- the request ---- */

static bool
refuse_request(struct conn *c, const char *code, const char *detail)
{
    http_reply_problem(c, conn_state(c), 400, code, detail);
    return false;
}

static bool
is_time(struct str value, const struct http_arguments *a)
{
    struct wall time;
    return http_time_parse(value, server_wall(conn_server(a->conn)), &time);
}

enum { FIELD, SINCE, UNTIL, STEP, ZONE, FORMAT, VALUE, WITH, COUNTER, EARLY };
static const struct http_param rows[] = {
    [FIELD] = HTTP_PARAM(
        "field", NAME, "a path into a JSON body, such as ENERGY.Power or values[0]; up to 16",
        .max = FIELD_PATH_BYTES_MAX, .is_list = true, .has_near_misses = true,
        .wrong = "field must be a path of at most 256 bytes, such as ENERGY.Power or values[0]"),
    [SINCE] = HTTP_PARAM(
        "since", TEXT,
        "a duration ago, a date, a time, or milliseconds since 1970; 24h before the end by default",
        .has_near_misses = true, .changes_result = is_time),
    [UNTIL] = HTTP_PARAM("until", TEXT, "the end of the range, in the same forms as since",
                         .has_near_misses = true, .changes_result = is_time),
    [STEP]  = HTTP_PARAM(
         "step", TEXT,
         "a duration, months or years such as 1mo, or none for single readings; by default "
          "one that gives at most 300 points",
         .has_near_misses = true, .changes_result = is_time),
    [ZONE]    = HTTP_PARAM("tz", TEXT,
                           "the time zone whose calendar the steps follow, such as Europe/Berlin"),
    [FORMAT]  = HTTP_PARAM("format", CHOICE, "overrides the header Accept",
                           .schema = "'json'|'csv'|'columns'",
                           .wrong  = "format must be json or csv, or columns"),
    [VALUE]   = HTTP_PARAM("value", TEXT,
                           "with format=columns: mean, min, max, last, count, sum, or a figure"),
    [WITH]    = HTTP_PARAM("with", TEXT,
                           "a list of average, increase and integral; "
                              "total adds the whole range to CSV",
                           .schema = "string", .is_list = true),
    [COUNTER] = HTTP_PARAM(
        "counter", TEXT, "for the increase: lifetime, restarting or net, or a list of FIELD:KIND"),
    [EARLY] = HTTP_PARAM_EARLY,
};
const struct http_params http_series_params = {HTTP_ROWS(rows),
                                               .bad_escape = {400, "bad_request", URL_BAD_ESCAPE}};

static bool
read_filter(struct conn *c, const struct http_ask *ask, struct series_request *r)
{
    struct str filter;
    if (http_url_decode(ask->param, arena_take(ask->arena, ask->param.n + 1), &filter) != ERR_OK)
        return refuse_request(c, "bad_request", URL_BAD_ESCAPE);
    render(&r->filter, filter);
    r->query.filter   = buf_str(&r->filter);
    const char *wrong = client_filter_problem(filter);
    return !wrong || refuse_request(c, "bad_filter", wrong);
}

static bool
read_fields(struct conn *c, const struct http_value *v, struct series_request *r)
{
    struct series_query *q    = &r->query;
    uint8_t             *text = r->field_text;
    HTTP_VALUES_EACH (path, &v[FIELD]) {
        if (has_field(r, path->text))
            continue;
        if (q->field_count == SERIES_FIELDS_MAX)
            return http_refuse_parameter(
                c, "a request takes at most 16 fields: ask for the others in a second one");
        r->spaced[q->field_count]  = str_copy(&text, path->spaced);
        r->field[q->field_count++] = str_copy(&text, path->text);
    }
    q->field_count += q->field_count == 0; /* the whole body */
    return true;
}

/* Returns the index of the text among the names, or `count`. */
static size_t
find_name(struct str text, const char *const *names, size_t count)
{
    size_t index = 0;
    while (index < count && !str_eq(text, str_of(names[index])))
        index++;
    return index;
}

static bool
read_format(struct conn *c, const struct http_ask *ask, const struct http_value *v,
            struct series_writer *w)
{
    static const enum series_format formats[] = {SERIES_JSON, SERIES_CSV, SERIES_COLUMNS};
    const struct str                types[]   = {HTTP_JSON, STR("text/csv")};
    enum series_format              format =
        formats[v[FORMAT].text.p ? v[FORMAT].number
                                 : http_accept_pick(&ask->request->headers, types, 2) == 1];
    size_t value = format == SERIES_COLUMNS && v[VALUE].text.p
                       ? find_name(v[VALUE].text, series_value_names, SERIES_VALUES)
                       : VALUE_MEAN;
    if (value == SERIES_VALUES)
        return http_refuse_parameter(
            c,
            "value must be mean, min, max, last, count or sum, or average, increase or integral");
    w->format = format;
    w->value  = (enum series_value)value;
    return true;
}

/* Columns have one value, which `with` may name instead of `value`. */
static bool
read_figures(struct conn *c, const struct http_value *v, struct series_request *r)
{
    struct series_writer *w     = &r->first_writer;
    uint32_t              count = w->with[w->value] = w->value >= VALUE_AVERAGE;
    HTTP_VALUES_EACH (with, &v[WITH]) {
        struct str list = with->text;
        for (size_t comma; list.n > 0; list = str_cut(list, comma + 1, list.n)) {
            comma                 = str_index(list, ',');
            const struct str name = str_trim(str_cut(list, 0, comma));
            if (str_eq(name, STR("total"))) {
                w->with_total = true;
                continue;
            }
            size_t value = find_name(name, series_value_names, SERIES_VALUES);
            if (value < VALUE_AVERAGE || value == SERIES_VALUES)
                return http_refuse_parameter(
                    c, "with takes average, increase, integral and total, separated by commas");
            count += !w->with[value];
            w->with[value] = true;
            w->value       = v[VALUE].text.p ? w->value : (enum series_value)value;
        }
    }
    if (w->format == SERIES_COLUMNS && count > 1 && !v[VALUE].text.p)
        return http_refuse_parameter(
            c, "columns show one figure: choose it with value=average, or use format=csv");
    if (w->with_total && (w->format == SERIES_COLUMNS ? w->value < VALUE_AVERAGE : count == 0))
        return http_refuse_parameter(c,
                                     "total needs a figure to show: average, increase or integral");
    r->has_figures = count > 0;
    if (w->with[VALUE_INCREASE] && v[COUNTER].text.p) {
        if (!counter_declaration_is_valid(v[COUNTER].text))
            return http_refuse_parameter(c, "counter " COUNTER_FORMS);
        render(&r->counter, v[COUNTER].text);
    }
    return true;
}

/* With a zone, a year is a calendar year. */
static bool
parse_step(struct str text, struct grid *grid)
{
    uint64_t number = 0, ms;
    if (grid_parse_months(text, &number)) {
        grid->months  = (int64_t)number;
        grid->step_ms = grid->months * MONTH_DAYS * DAY_MS;
        return true;
    }
    if (!text_to_ms(text, &ms) || ms == 0 || ms / DAY_MS > STEP_DAYS_MAX)
        return false;
    grid->step_ms = (int64_t)ms;
    return true;
}

static bool
read_step(struct conn *c, const struct http_value *v, struct series_request *r)
{
    char         detail[DETAIL_BYTES_MAX];
    struct grid *grid = &r->query.grid;
    /* Without figures, only the steps with a reading take room, so the range may be long. */
    if (str_eq(v[STEP].text, STR("none"))) {
        grid->step_ms = 1;
        return (!v[WITH].text.p && r->first_writer.value < VALUE_AVERAGE) ||
               http_refuse_parameter(c, "figures need a step such as 5m, and not step=none");
    }
    grid->step_ms = (int64_t)choose_step(r, POINTS_DEFAULT).ms;
    if (v[STEP].text.p && !parse_step(v[STEP].text, grid))
        return http_refuse_parameter(
            c, "step must be a duration such as 10s, 5m or 1d, or months such as 1mo");
    int64_t points =
        time_index(r->until.ms - 1, grid->step_ms) - time_index(r->since.ms, grid->step_ms) + 1;
    if (points <= POINTS_MAX)
        return true;
    snprintf(detail, sizeof detail,
             "this step gives %lld points, and the limit is %d: shorten the range, or try step=%s",
             (long long)points, POINTS_MAX, choose_step(r, POINTS_MAX).text);
    return http_refuse_parameter(c, detail);
}

/* A day, or a time without an offset, belongs to the request's zone if it has one. */
static bool
read_times(struct conn *c, const struct http_value *v, struct series_request *r)
{
    struct range range;
    struct wall  now  = server_wall(conn_server(c));
    struct zone *zone = r->query.grid.zone = v[ZONE].text.p ? zone_open(v[ZONE].text) : NULL;
    char         since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    if (v[ZONE].text.p && !zone)
        return http_refuse_parameter(
            c, "tz must be a time zone such as Europe/Berlin, UTC or +05:30; for "
               "names, the broker's system needs the package tzdata");
    if (!http_range_read_times(c, zone_fix_time(zone, v[SINCE].text, now, since),
                               zone_fix_time(zone, v[UNTIL].text, now, until), now, &range))
        return false;
    struct wall end = v[UNTIL].text.p ? range.until : now;
    if (!v[SINCE].text.p)
        range.since.ms = end.ms - DAY_MS;
    r->since       = range.since;
    r->until       = end.ms > range.since.ms ? end : range.since;
    r->query.range = span_common((struct span){range.since.ms, range.until.ms}, SPAN_ALL);
    return true;
}

enum err
http_series(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_series_params, &a))
        return ERR_OK;
    struct series_request *r = mem_new(sizeof *r);
    (void)h;
    r->query =
        (struct series_query){.field = r->field, .rules = server_reading_rules(conn_server(c))};
    r->ticket   = (struct query_ticket){.start = start_chart, .drop = drop_request};
    r->is_early = a.value[EARLY].number;
    if (r->query.rules)
        blob_keep(r->query.rules);
    if (read_filter(c, ask, r) && read_fields(c, a.value, r) &&
        read_format(c, ask, a.value, &r->first_writer) && read_times(c, a.value, r) &&
        read_step(c, a.value, r) && read_figures(c, a.value, r))
        query_ticket_enter(&r->ticket, c);
    else
        free_request(r);
    return ERR_OK;
}
