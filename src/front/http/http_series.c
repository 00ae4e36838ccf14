/* http_series.c - GET /series/{filter}: reads the request, and answers with a series (series.h). */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"
#include "codec/http_url.h"
#include "core/topics/filter.h"
#include "front/http/body_fields.h"
#include "front/http/http_param.h"
#include "front/http/series.h"
#include "front/render.h"

#include <stdio.h>

enum {
    POINTS_DEFAULT   = 300, /* of one topic, like the next limit */
    POINTS_MAX       = 10000,
    BODY_BYTES_READ  = 1 << 20, /* a longer body is skipped */
    DAY_MS           = 86400000,
    STEP_DAYS_MAX    = 100000,
    DETAIL_BYTES_MAX = 200 + 3 * TOPIC_BYTES_MAX,
};

struct series_request {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct wall          since, until;
    uint8_t              field[FIELD_PATH_BYTES_MAX];
    struct series_set    set;
    enum series_outcome  outcome;
    struct buf           body;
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
    uint64_t days = (least_ms + DAY_MS - 1) / DAY_MS;
    step.ms       = days * DAY_MS;
    snprintf(step.text, sizeof step.text, "%llud", (unsigned long long)days);
    return step;
}

/* ---- the answer ---- */

static bool
add_message(struct range_visitor *v, const struct entry *e)
{
    struct series_request *r = (struct series_request *)v;
    r->outcome               = series_add(&r->set, e);
    return r->outcome == SERIES_OK;
}

static bool
write_points(struct range_visitor *v)
{
    struct series_request *r = (struct series_request *)v;
    char                   since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    if (r->body.n == 0 && !r->set.is_csv) {
        wall_text(r->since, since);
        wall_text(r->until, until);
        buf_sayf(&r->body, "{\"since\":\"%s\",\"until\":\"%s\",\"step_ms\":%lld,", since, until,
                 (long long)r->set.step_ms);
    }
    return r->outcome != SERIES_OK || series_write(&r->set, &r->body);
}

static void
refuse_size(struct conn *c, struct series_request *r)
{
    char detail[DETAIL_BYTES_MAX];
    if (r->outcome == SERIES_TOO_MANY_POINTS) {
        snprintf(
            detail, sizeof detail,
            "the topics have more than %d points together: choose fewer topics, or try step=%s",
            SERIES_POINTS_MAX, choose_step(r, SERIES_POINTS_MAX / SERIES_TOPICS_MAX).text);
        http_reply_problem(c, conn_state(c), 400, "bad_parameter", detail);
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
send_series(struct conn *c, struct series_request *r, const struct range_result *result)
{
    struct http_conn *h      = conn_state(c);
    struct str        cursor = http_cursor_text(h, result->end, result->stamp);
    uint8_t           digits[DIGITS_U64_MAX];
    if (!r->set.is_csv) {
        if (result->unreadable > 0) {
            render(&r->body, STR(",\"unreadable\":"));
            render_u64(&r->body, result->unreadable);
        }
        render(&r->body, STR(",\"cursor\":\""));
        render(&r->body, cursor);
        render(&r->body, STR("\"}\n"));
    }
    const struct http_header headers[] = {
        {STR("Hearsay-Skipped"), {digits, digits_u64((char *)digits, r->set.skipped)}},
        {STR("Hearsay-Cursor"), cursor},
    };
    struct http_said said = {
        .status      = 200,
        .type        = r->set.is_csv ? STR("text/csv; charset=utf-8") : HTTP_JSON,
        .body        = buf_str(&r->body),
        .extra       = headers,
        .extra_count = cursor.n <= HTTP_CURSOR_HEADER_MAX ? 2 : 1,
    };
    if (said.body.n > BATCH_BODY_BYTES_MAX) { /* copying it would hold up the loop */
        said.longer.body = (struct large_body){.bytes = said.body, .blob = blob_new(1)};
        blob_own(said.longer.body.blob, buf_take(&r->body), said.body.n);
        said.body = STR("");
    }
    http_reply(c, h, &said);
    blob_drop(said.longer.body.blob);
}

static void
on_series_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct series_request *r       = (struct series_request *)v;
    bool                   is_read = http_range_end(c, result);
    if (is_read && r->outcome == SERIES_OK)
        send_series(c, r, result);
    else if (is_read)
        refuse_size(c, r);
    series_fini(&r->set);
    buf_fini(&r->body);
    mem_free(r);
}

/* ---- the request ---- */

/* The decoded parts of the URL.  A missing parameter has p == NULL. */
struct parameters {
    struct str filter, field, since, until, step, format;
    uint8_t    room[HTTP_HEAD_BYTES_MAX];
    size_t     used;
};

static bool
refuse_request(struct conn *c, const char *code, const char *detail)
{
    http_reply_problem(c, conn_state(c), 400, code, detail);
    return false;
}

static bool
decode_text(struct parameters *p, struct str raw, struct str *text)
{
    uint8_t *room = p->room + p->used;
    p->used += raw.n;
    return http_url_decode(raw, room, text) == ERR_OK;
}

static bool
decode_parameter(struct parameters *p, struct str query, struct str name, struct str *text)
{
    struct str raw;
    return !http_query_find(query, name, &raw) || decode_text(p, raw, text);
}

static bool
is_time(struct str value, const void *now)
{
    struct wall time;
    return http_time_parse(value, *(const struct wall *)now, &time);
}

static bool
read_parameters(struct conn *c, const struct http_ask *ask, struct parameters *p,
                struct range *range)
{
    static const struct http_param known[] = {
        HTTP_PARAM("field", http_param_is_not_empty),
        HTTP_PARAM("since", is_time),
        HTTP_PARAM("until", is_time),
        HTTP_PARAM("step", is_time),
    };
    struct str  query = ask->request->query;
    struct wall now   = server_wall(conn_server(c));
    if (!decode_text(p, ask->param, &p->filter) ||
        !decode_parameter(p, query, STR("field"), &p->field) ||
        !decode_parameter(p, query, STR("since"), &p->since) ||
        !decode_parameter(p, query, STR("until"), &p->until) ||
        !decode_parameter(p, query, STR("step"), &p->step) ||
        !decode_parameter(p, query, STR("format"), &p->format))
        return refuse_request(c, "bad_request",
                              "a % in the URL must be followed by two hex digits");
    const char *wrong = client_filter_problem(p->filter);
    if (wrong)
        return refuse_request(c, "bad_filter", wrong);
    wrong = http_near_miss(query, STR(""), known, sizeof known / sizeof *known, &now);
    if (!wrong)
        wrong = http_param_read_early(query, STR(""), &range->is_early);
    if (p->field.n > FIELD_PATH_BYTES_MAX)
        wrong = "field must be a path of at most 256 bytes, such as ENERGY.Power or values[0]";
    if (p->format.p && !str_eq(p->format, STR("json")) && !str_eq(p->format, STR("csv")))
        wrong = "format must be json or csv";
    if (wrong)
        return refuse_request(c, "bad_parameter", wrong);
    return http_range_read_times(c, p->since, p->until, now, range);
}

static bool
read_step(struct conn *c, struct str text, struct series_request *r)
{
    char     detail[DETAIL_BYTES_MAX];
    uint64_t ms = choose_step(r, POINTS_DEFAULT).ms;
    if (text.p && (!text_to_ms(text, &ms) || ms == 0 || ms / DAY_MS > STEP_DAYS_MAX))
        return refuse_request(c, "bad_parameter", "step must be a duration such as 10s, 5m or 1d");
    r->set.step_ms = (int64_t)ms;
    int64_t points = series_step_of((struct wall){r->until.ms - 1}, r->set.step_ms) -
                     series_step_of(r->since, r->set.step_ms) + 1;
    if (points <= POINTS_MAX)
        return true;
    snprintf(detail, sizeof detail,
             "this step gives %lld points, and the limit is %d: shorten the range, or try step=%s",
             (long long)points, POINTS_MAX, choose_step(r, POINTS_MAX).text);
    return refuse_request(c, "bad_parameter", detail);
}

enum err
http_series(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct str  types[] = {HTTP_JSON, STR("text/csv")};
    struct parameters p       = {0};
    struct range range = {.filter = &p.filter, .filter_count = 1, .brief_bytes = BODY_BYTES_READ};
    (void)h;
    if (!read_parameters(c, ask, &p, &range))
        return ERR_OK;
    struct wall until = p.until.p ? range.until : server_wall(conn_server(c));
    if (!p.since.p)
        range.since.ms = until.ms - DAY_MS;

    struct series_request *r     = mem_new(sizeof *r);
    uint8_t               *field = r->field;
    r->visitor    = (struct range_visitor){add_message, write_points, on_series_read};
    r->since      = range.since;
    r->until      = until.ms > range.since.ms ? until : range.since;
    r->set.field  = str_copy(&field, p.field);
    r->set.is_csv = p.format.p ? str_eq(p.format, STR("csv"))
                               : http_accept_pick(&ask->request->headers, types, 2) == 1;
    buf_init(&r->body, 0);
    if (!read_step(c, p.step, r) || !http_range_start(c, &range, &r->visitor))
        mem_free(r);
    return ERR_OK;
}
