/* http_range.c - pages of a range, and the start of a stream with `last`; see http_range.h.
 *
 * The broker keeps nothing between two pages.  The token in "next" is NOW.LEFT.CURSOR:
 *
 *     NOW      the time of the first page in milliseconds, from which durations count
 *     LEFT     how many of the `last` messages are still to come; 0 without `last`
 *     CURSOR   oldest first, the messages that are done; newest first, those that remain
 *
 * A cursor names messages and not positions, so the token also works at another broker. */
#include "front/http/http_range.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/when.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/http/http_feature.h"
#include "front/render.h"

#include <stdio.h>

enum { PAGE_BYTES = 1 << 20 };  /* a page of this size is full */
enum { EPOCH_DIGITS_MIN = 11 }; /* a shorter number is a duration without its unit, or seconds */
#define TIME_MS_MAX (UINT64_C(100000) * 86400000)

struct range_page {
    struct range_visitor     visitor; /* first, so that the callbacks find the struct */
    enum http_poll_kind      kind;
    struct wall              now;
    uint32_t                 count, limit;
    uint32_t                 left; /* LEFT before this page */
    bool                     is_backward, is_early, has_more;
    struct buf               body;
    struct large_body_insert large; /* the content of the last message, if that is large */
};

/* ---- shared with series ---- */

bool
http_time_parse(struct str text, struct wall now, struct wall *time)
{
    uint64_t ms;
    if (str_to_u64(text, &ms) && (ms == 0 || text.n >= EPOCH_DIGITS_MIN) && ms <= TIME_MS_MAX) {
        time->ms = (int64_t)ms;
        return true;
    }
    if (!text_to_ms(text, &ms) || ms > TIME_MS_MAX)
        return when_parse(text, now, time);
    time->ms = now.ms - (int64_t)ms;
    return true;
}

bool
http_range_read_times(struct conn *c, struct str since, struct str until, struct wall now,
                      struct range *range)
{
    char earlier[WALL_TEXT_BYTES], later[WALL_TEXT_BYTES], detail[200];
    range->since = RANGE_NO_SINCE;
    range->until = RANGE_NO_UNTIL;
    if (since.p && !http_time_parse(since, now, &range->since))
        return http_refuse_parameter(c, "since must be " HTTP_TIME_FORMS);
    if (until.p && !http_time_parse(until, now, &range->until))
        return http_refuse_parameter(c, "until must be " HTTP_TIME_FORMS);
    if (range->since.ms <= range->until.ms)
        return true;
    wall_text(range->until, earlier);
    wall_text(range->since, later);
    snprintf(detail, sizeof detail,
             "until lies before since (a duration counts back from now): try since=%s&until=%s",
             earlier, later);
    return http_refuse_parameter(c, detail);
}

bool
http_range_start(struct conn *c, const struct range *range, struct range_visitor *visitor)
{
    for (uint32_t i = 0; i < range->filter_count; i++)
        if (!conn_may_subscribe(c, range->filter[i])) {
            const struct http_problem problem = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
            http_reply_problem_with(c, conn_state(c), &problem, NULL);
            return false;
        }
    return http_range_continue(c, range, visitor);
}

bool
http_range_continue(struct conn *c, const struct range *range, struct range_visitor *visitor)
{
    struct http_conn *h = conn_state(c);
    h->is_reading_range = server_read_range(c, range, visitor) == ERR_OK;
    if (!h->is_reading_range)
        http_reply_problem(c, h, 503, "too_many",
                           "too many reads of history are waiting: try again soon");
    return h->is_reading_range;
}

bool
http_range_end(struct conn *c, const struct range_result *result)
{
    if (!c)
        return false;
    struct http_conn *h = conn_state(c);
    h->is_reading_range = false;
    if (result->err == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many",
                           "clients have left too many answers unread: try again soon");
    else if (result->err == ERR_STALE)
        http_reply_problem(c, h, 503, "unreadable",
                           "a new alarm has changed the rights to these topics: try again");
    else if (result->err == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (result->err != ERR_OK)
        http_reply_problem(c, h, 503, "unreadable",
                           "the messages cannot be read from disk: use another broker");
    return result->err == ERR_OK;
}

void
http_range_reply(struct conn *c, struct http_said *said, struct buf *body)
{
    said->body = buf_str(body);
    if (said->body.n > BATCH_BODY_BYTES_MAX) { /* copying it would hold up the loop */
        said->longer.body = (struct large_body){.bytes = said->body, .blob = blob_new(1)};
        blob_own(said->longer.body.blob, buf_take(body), said->body.n);
        said->body = STR("");
    }
    http_reply(c, conn_state(c), said);
    blob_drop(said->longer.body.blob);
}

/* ---- the answer ---- */

static bool
add_message(struct range_visitor *v, const struct entry *e)
{
    struct range_page *p = (struct range_page *)v;
    if (p->left > 0 && p->count == p->left)
        return false;
    p->has_more = p->count == p->limit || p->body.n >= PAGE_BYTES || p->large.body.blob;
    if (p->has_more)
        return false;
    render(&p->body, p->count++ > 0 ? STR(",") : STR(""));
    if (e->body.n <= PAGE_BYTES) {
        render_message(&p->body, e, STR(""));
        return true;
    }
    uint8_t *copy = memcpy(blob_new(e->body.n), e->body.p, e->body.n);
    render_message_around(&p->body, e, STR(""), &p->large.at);
    p->large.body = (struct large_body){{copy, e->body.n}, copy, "body", .mark = e->mark};
    return true;
}

static void
send_page(struct conn *c, struct range_page *p, const struct range_result *result)
{
    struct http_conn *h   = conn_state(c);
    struct buf       *out = &p->body;
    render(out, STR("],\"gaps\":[]"));
    if (result->unreadable > 0)
        render_count(out, "unreadable", result->unreadable);
    if (p->has_more) {
        uint32_t left = result->last_found > p->count ? result->last_found : p->left;
        buf_sayf(out, ",\"next\":\"%lld.%u.", (long long)p->now.ms, left > 0 ? left - p->count : 0);
        render(out, http_cursor_text(h, result->position, result->stamp));
        render(out, STR("\""));
    }
    struct str cursor =
        http_cursor_text(h, p->is_backward ? result->end : result->position, result->stamp);
    render(out, STR(",\"cursor\":\""));
    render(out, cursor);
    render(out, STR("\"}\n"));
    const struct http_header header = {STR("Hearsay-Cursor"), cursor};
    http_reply(c, h,
               &(struct http_said){.status      = 200,
                                   .type        = HTTP_JSON,
                                   .body        = buf_str(out),
                                   .extra       = &header,
                                   .extra_count = cursor.n <= HTTP_CURSOR_HEADER_MAX,
                                   .longer      = p->large});
}

static void
free_page(struct range_page *p)
{
    blob_drop(p->large.body.blob);
    buf_fini(&p->body);
    mem_free(p);
}

static void
on_range_read(struct range_visitor *v, struct conn *c, const struct range_result *result)
{
    struct range_page *p       = (struct range_page *)v;
    bool               is_read = http_range_end(c, result);
    if (is_read && p->kind == HTTP_POLL_ONCE)
        send_page(c, p, result);
    else if (is_read)
        http_poll_start_stream(c, conn_state(c), p->kind,
                               &(struct subscribe_args){.filter       = result->filter,
                                                        .filter_count = result->filter_count,
                                                        .from         = FROM_CURSOR,
                                                        .cursor       = *result->position,
                                                        .cursor_stamp = result->stamp,
                                                        .is_early     = p->is_early});
    free_page(p);
}

/* ---- the request ---- */

/* Takes a number and the dot after it off the front of *text. */
static bool
read_token_number(struct str *text, uint64_t max, uint64_t *number)
{
    return str_to_u64(str_take_until(text, '.'), number) && *number <= max;
}

static bool
read_token(struct conn *c, struct str token, struct range_page *p, struct vector *position)
{
    const struct http_conn *h = conn_state(c);
    uint64_t                now_ms, left, stamp;
    const char             *why;
    if (!read_token_number(&token, TIME_MS_MAX, &now_ms) ||
        !read_token_number(&token, RANGE_LAST_MAX, &left) ||
        cursor_decode(token, h->tag, position, &stamp, &why) != ERR_OK)
        return http_refuse_parameter(c, "page must be the `next` of the previous answer");
    p->now.ms = (int64_t)now_ms;
    p->left   = (uint32_t)left;
    return true;
}

/* Completes r->range and *p.  The range may then point to *position. */
static bool
read_request(struct conn *c, struct http_range_request *r, struct range_page *p,
             struct vector *position)
{
    p->left        = r->last;
    p->is_backward = r->range.is_backward;
    if (r->page.p && !read_token(c, r->page, p, position))
        return false;
    if (r->page.p && p->is_backward)
        r->range.upto = position;
    else if (r->page.p)
        r->range.after = position;
    else if (!p->is_backward)
        r->range.last = p->left;
    /* A stream will get the deferred messages, so they count among its last ones. */
    r->range.is_early &= r->kind == HTTP_POLL_ONCE;
    return http_range_read_times(c, r->since, r->until, p->now, &r->range);
}

void
http_range_begin(struct conn *c, const struct http_range_request *request)
{
    struct range_page *p = mem_new(sizeof *p);
    struct vector      position;
    p->visitor.visit = request->kind == HTTP_POLL_ONCE ? add_message : NULL;
    p->visitor.done  = on_range_read;
    p->kind          = request->kind;
    p->limit         = request->limit;
    p->is_early      = request->range.is_early;
    p->now           = server_wall(conn_server(c));
    buf_init(&p->body, 0);
    render(&p->body, STR("{\"messages\":["));
    vector_init(&position);
    struct http_range_request r = *request;
    if (!read_request(c, &r, p, &position) || !http_range_start(c, &r.range, &p->visitor))
        free_page(p);
    vector_fini(&position);
}
