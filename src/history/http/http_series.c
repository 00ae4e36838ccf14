/* http_series.c - GET /series/{filter}: reads the request, and answers with a series
 * (history/series/series.h). */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"
#include "codec/http_url.h"
#include "core/topics/filter.h"
#include "history/http/series_figures.h"
#include "history/http/series_text.h"
#include "front/render.h"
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
    struct wall          since, until;
    uint8_t              field[2 * SERIES_FIELDS_MAX * FIELD_PATH_BYTES_MAX];
    struct str           spaced[SERIES_FIELDS_MAX]; /* the other spellings of the fields */
    struct series_set    set;
    struct series_writer writer, first_writer; /* the latter has written nothing */
    struct range         first_range;
    struct buf           body;

    struct range           range;   /* of the current read, or of the next one */
    struct series_figures *figures; /* NULL if none is wanted */
    bool                   is_last_read;
    struct str             filter;
    struct buf             filter_text, cursor; /* the latter is that of the first read */
    struct buf             counter;
    uint64_t               unreadable;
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
    return r->figures && r->figures->read != FIGURES_NONE ? series_figures_visit(r->figures, e)
                                                          : series_add(&r->set, e);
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
                 (long long)r->set.grid.step_ms);
    }
    return r->set.outcome != SERIES_OK || series_write(&r->writer, &r->set, &r->body);
}

static bool
finish_read(struct range_visitor *v)
{
    struct series_request *r = (struct series_request *)v;
    if (!r->is_last_read && r->figures && r->set.outcome == SERIES_OK &&
        series_figures_plan_read(r->figures, &r->range))
        return true;
    r->is_last_read = true;
    return (!r->figures || series_figures_fold(r->figures, &r->set)) && write_points(r);
}

static void
refuse_size(struct conn *c, struct series_request *r)
{
    char detail[DETAIL_BYTES_MAX];
    if (r->figures && r->figures->set.outcome != SERIES_OK) {
        http_refuse_parameter(
            c, "these figures need too much memory: choose fewer topics or a shorter "
               "range, and ask only meters for their increase");
        return;
    }
    if (r->set.outcome == SERIES_TOO_MANY_POINTS || r->set.topic_count == 0) {
        snprintf(
            detail, sizeof detail,
            "the topics have more than %d points together: choose fewer topics, or try step=%s",
            SERIES_POINTS_MAX,
            choose_step(r, SERIES_POINTS_MAX / SERIES_TOPICS_MAX / r->set.field_count).text);
        http_refuse_parameter(c, detail);
        return;
    }
    buf_reset(&r->body);
    CHECK(http_path_encode(&r->body, r->set.topic[0].name) == ERR_OK);
    snprintf(detail, sizeof detail,
             "more than %d matching topics have values: use a narrower filter, such as %.*s",
             SERIES_TOPICS_MAX, STR_ARG(buf_str(&r->body)));
    http_reply_problem(c, conn_state(c), 400, "bad_filter", detail);
}

static void
send_series(struct conn *c, struct series_request *r)
{
    struct str cursor = buf_str(&r->cursor);
    uint8_t    digits[DIGITS_U64_MAX], omitted_digits[DIGITS_U64_MAX];
    uint32_t   omitted = r->figures ? r->figures->omitted_count : 0;
    if (r->writer.format == SERIES_JSON) {
        if (omitted > 0)
            buf_sayf(&r->body, ",\"omitted\":%u", omitted);
        if (r->unreadable > 0)
            render_count(&r->body, "unreadable", r->unreadable);
        render(&r->body, STR(",\"cursor\":\""));
        render(&r->body, cursor);
        render(&r->body, STR("\"}\n"));
    }
    struct http_header headers[5] = {
        {STR("Hearsay-Skipped"), {digits, digits_u64((char *)digits, series_skipped(&r->set))}}};
    uint32_t header_count = 1;
    if (cursor.n <= HTTP_CURSOR_HEADER_MAX)
        headers[header_count++] = (struct http_header){STR("Hearsay-Cursor"), cursor};
    if (r->figures && r->figures->is_approximate)
        headers[header_count++] = (struct http_header){STR("Hearsay-Approximate"), STR("true")};
    if (omitted > 0)
        headers[header_count++] = (struct http_header){
            STR("Hearsay-Omitted"), {omitted_digits, digits_u64((char *)omitted_digits, omitted)}};
    struct buf remedies = {0};
    series_write_remedies(&r->writer, &remedies);
    if (remedies.n > 0)
        headers[header_count++] = (struct http_header){STR("Hearsay-Doubtful"), buf_str(&remedies)};
    struct http_said said = {
        .status      = 200,
        .type        = r->writer.format == SERIES_JSON ? HTTP_JSON : STR("text/csv; charset=utf-8"),
        .extra       = headers,
        .extra_count = header_count,
    };
    http_range_reply(c, &said, &r->body);
    buf_fini(&remedies);
}

static void
free_request(struct series_request *r)
{
    series_figures_free(r->figures);
    series_fini(&r->set);
    buf_fini(&r->filter_text);
    buf_fini(&r->cursor);
    buf_fini(&r->counter);
    buf_fini(&r->body);
    mem_free(r);
}

static void
begin_figures(struct conn *c, struct series_request *r)
{
    series_figures_free(r->figures);
    r->figures = series_figures_new(&r->set, server_keep_reading_rules(conn_server(c)),
                                    server_wall(conn_server(c)), r->writer.with[VALUE_INCREASE]);

    r->figures->courses.field   = r->set.field;
    r->figures->courses.counter = buf_str(&r->counter);
    r->writer.courses           = &r->figures->courses;
}

static bool
has_field(const struct series_set *set, struct str path)
{
    for (uint32_t i = 0; i < set->field_count; i++)
        if (str_eq(set->field[i], path))
            return true;
    return false;
}

/* ---- fields with '+' ---- */

/* A field with '+' means spaces, unless a matching topic has numbers under that very name.  If the
 * range has none, this search looks at all times, so that the meaning does not depend on the range.
 */
struct field_search {
    struct range_visitor   visitor; /* first, so that the callbacks find the struct */
    struct series_request *request;
    struct series_set      set;
    bool                   exists[SERIES_FIELDS_MAX]; /* for each field of `set` */
};

static bool
search_message(struct range_visitor *v, const struct entry *e)
{
    return series_add(&((struct field_search *)v)->set, e);
}

static void
note_sample(void *search, struct str topic, const struct sample *sample,
            const struct reading *const *readings)
{
    struct field_search *s = search;
    (void)topic, (void)sample;
    for (uint32_t i = 0; i < s->set.field_count; i++)
        s->exists[i] |= readings[i] && reading_is_number(readings[i]);
}

static void
note_sum(void *search, struct str topic, const struct series_sum *sum)
{
    struct field_search *s = search;
    (void)topic;
    if (sum->field < s->set.field_count)
        s->exists[sum->field] |= sum->values.count > 0;
}

/* Reads the request again, with spaces in the fields that the search has not found. */
static void
on_searched(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct field_search   *s = (struct field_search *)v;
    struct series_request *r = s->request;
    for (uint32_t i = 0; i < r->set.field_count; i++) {
        uint32_t k = series_field_index(&s->set, r->set.field[i]);
        if (k != SERIES_NO_FIELD && !s->exists[k] && !has_field(&r->set, r->spaced[i]))
            r->set.field[i] = r->spaced[i];
        r->spaced[i] = (struct str){0};
    }
    s->set.rules = NULL; /* the request owns them */
    series_fini(&s->set);
    mem_free(s);
    series_clear(&r->set);
    buf_reset(&r->body);
    buf_reset(&r->cursor);
    r->range               = r->first_range;
    r->writer              = r->first_writer;
    r->is_last_read        = false;
    r->visitor.wants_topic = NULL;
    if (c && r->figures)
        begin_figures(c, r);
    if (!http_range_end(c, result) || !http_range_continue(c, &r->range, &r->visitor))
        free_request(r);
}

/* Returns true if a search has begun; otherwise, the request has its answer. */
static bool
search_or_send(struct conn *c, struct series_request *r)
{
    const struct grid    one_step = {.step_ms = 2 * FAR_MS, .offset_ms = -FAR_MS};
    struct field_search *s        = mem_new(sizeof *s);

    *s = (struct field_search){.visitor = {search_message, .done = on_searched},
                               .request = r,
                               .set     = {.grid      = one_step,
                                           .range     = SPAN_ALL,
                                           .rules     = r->set.rules,
                                           .need      = NEEDS_POINTS,
                                           .on_sample = note_sample,
                                           .on_sum    = note_sum,
                                           .ctx       = s}};
    for (uint32_t i = 0; i < r->set.field_count; i++) {
        bool is_doubtful = r->spaced[i].p;
        for (uint32_t k = 0; is_doubtful && k < r->set.topic_count; k++)
            is_doubtful = r->set.topic[k].field[i].points.count == 0;
        if (is_doubtful)
            s->set.field[s->set.field_count++] = r->set.field[i];
    }
    struct range all = r->first_range;
    all.since        = RANGE_NO_SINCE;
    all.until        = RANGE_NO_UNTIL;
    all.source_ctx   = &s->set;
    if (s->set.field_count == 0)
        send_series(c, r);
    else if (http_range_continue(c, &all, &s->visitor))
        return true;
    mem_free(s);
    return false;
}

static void
on_series_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct series_request *r       = (struct series_request *)v;
    bool                   is_read = http_range_end(c, result);
    if (is_read && r->cursor.n == 0)
        render(&r->cursor, http_cursor_text(conn_state(c), result->end, result->stamp));
    if (result->unreadable > r->unreadable)
        r->unreadable = result->unreadable;
    if (is_read && !r->is_last_read) {
        r->figures->set.caller_bytes = 2 * sizeof(struct series_point) * r->set.point_count;
        v->wants_topic               = wants_topic;
        if (http_range_continue(c, &r->range, v))
            return;
    } else if (is_read && r->set.outcome == SERIES_OK) {
        if (search_or_send(c, r))
            return;
    } else if (is_read) {
        refuse_size(c, r);
    }
    free_request(r);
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
    [UNTIL] = HTTP_PARAM("until", TEXT, "the end of the range, in the same forms",
                         .has_near_misses = true, .changes_result = is_time),
    [STEP]  = HTTP_PARAM(
         "step", TEXT,
         "a duration, or months or years such as 1mo; by default one that gives at most 300 points",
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
    render(&r->filter_text, filter);
    r->filter         = buf_str(&r->filter_text);
    const char *wrong = client_filter_problem(filter);
    return !wrong || refuse_request(c, "bad_filter", wrong);
}

static bool
read_fields(struct conn *c, const struct http_value *v, struct series_request *r)
{
    struct series_set *set  = &r->set;
    uint8_t           *text = r->field;
    HTTP_VALUES_EACH (path, &v[FIELD]) {
        if (has_field(set, path->text))
            continue;
        if (set->field_count == SERIES_FIELDS_MAX)
            return http_refuse_parameter(
                c, "a request takes at most 16 fields: ask for the others in a second one");
        r->spaced[set->field_count]    = str_copy(&text, path->spaced);
        set->field[set->field_count++] = str_copy(&text, path->text);
    }
    set->field_count += set->field_count == 0; /* the whole body */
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
    struct series_writer *w     = &r->writer;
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
    if (count == 0)
        return true;
    if (w->with[VALUE_INCREASE] && v[COUNTER].text.p) {
        if (!counter_declaration_is_valid(v[COUNTER].text))
            return http_refuse_parameter(c, "counter " COUNTER_FORMS);
        render(&r->counter, v[COUNTER].text);
    }
    begin_figures(c, r);
    r->range.sees_deferred = r->range.is_early;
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
    struct grid *grid = &r->set.grid;
    grid->step_ms     = (int64_t)choose_step(r, POINTS_DEFAULT).ms;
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
read_times(struct conn *c, const struct http_value *v, struct series_request *r,
           struct range *range)
{
    struct wall  now  = server_wall(conn_server(c));
    struct zone *zone = r->set.grid.zone = v[ZONE].text.p ? zone_open(v[ZONE].text) : NULL;
    char         since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    if (v[ZONE].text.p && !zone)
        return http_refuse_parameter(
            c, "tz must be a time zone such as Europe/Berlin, UTC or +05:30; for "
               "names, the broker's system needs the package tzdata");
    if (!http_range_read_times(c, zone_fix_time(zone, v[SINCE].text, now, since),
                               zone_fix_time(zone, v[UNTIL].text, now, until), now, range))
        return false;
    struct wall end = v[UNTIL].text.p ? range->until : now;
    if (!v[SINCE].text.p)
        range->since.ms = end.ms - DAY_MS;
    r->since     = range->since;
    r->until     = end.ms > range->since.ms ? end : range->since;
    r->set.range = span_common((struct span){range->since.ms, range->until.ms}, SPAN_ALL);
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
    r->range     = (struct range){.filter       = &r->filter,
                                  .filter_count = 1,
                                  .brief_bytes  = READING_BODY_BYTES_MAX,
                                  .source_ctx   = &r->set};
    r->visitor   = (struct range_visitor){add_message, finish_read, on_series_read, NULL};
    r->set.rules = server_reading_rules(conn_server(c));
    if (r->set.rules)
        blob_keep(r->set.rules);
    r->range.source = series_source(r->set.rules != NULL);

    r->range.is_early = a.value[EARLY].number;

    bool is_valid = read_filter(c, ask, r) && read_fields(c, a.value, r) &&
                    read_format(c, ask, a.value, &r->writer) &&
                    read_times(c, a.value, r, &r->range) && read_step(c, a.value, r) &&
                    read_figures(c, a.value, r);
    r->first_range  = r->range;
    r->first_writer = r->writer;
    if (!is_valid || !http_range_start(c, &r->range, &r->visitor))
        free_request(r);
    return ERR_OK;
}
