/* Answers of the HTTP face, and the text of the cursors in them. */
#include "front/http/http.h"

#include "base/check.h"
#include "core/types/vector.h"
#include "front/http/http_socket.h"
#include "front/http/page_draft.h"
#include "front/refusal.h"
#include "front/render.h"

#include <string.h>

enum { COMMON_MAX = 5 };

/* Adds the headers that depend only on the request: they name the parts of it that the broker has
 * ignored, and let a web page of an allowed origin read the answer. */
static size_t
add_common(const struct http_reply_as *as, uint16_t status, struct http_header *header)
{
    size_t n = 0;
    if ((as->unread || as->ignores_topics) && status < 400) {
        struct str both = STR("body, topic"), one = as->unread ? STR("body") : STR("topic");
        header[n++] = (struct http_header){STR("Hearsay-Ignored"),
                                           as->unread && as->ignores_topics ? both : one};
    }
    if (as->coded) /* RFC 9110 12.5.3 */
        header[n++] = (struct http_header){STR("Accept-Encoding"), STR("identity")};
    if (status == 401) /* for Basic, a browser opens a dialog of its own */
        header[n++] = (struct http_header){STR("WWW-Authenticate"),
                                           as->has_login_form
                                               ? STR("Bearer realm=\"hearsay\"")
                                               : STR("Basic realm=\"hearsay\", charset=\"UTF-8\"")};
    if (as->origin.n == 0)
        return n;
    header[n++] = (struct http_header){STR("Access-Control-Allow-Origin"), as->origin};
    header[n++] = (struct http_header){
        STR("Access-Control-Expose-Headers"),
        /* The star is for Hearsay-Meta-*; older browsers take it for a name. */
        STR("Hearsay-Cursor, Hearsay-Id, Hearsay-Lamport, Hearsay-Origin, Hearsay-Time, "
            "Hearsay-Ignored, Hearsay-Skipped, ETag, Allow, Date, *"),
    };
    return n;
}

static struct str
current_date(const struct conn *c)
{
    struct server *s = conn_server(c);
    return date_cache_text(&server_text_caches(s)->date, server_wall(s));
}

static void
write_part(struct conn *c, const struct http_answer *a, struct str part)
{
    if (a->framing == FRAMING_CHUNKED)
        CHECK(http_chunk_write(conn_out(c), part) == ERR_OK);
    else
        conn_write(c, part);
}

/* Raw bytes have a length.  How long a member of JSON becomes nobody knows yet. */
static void
write_long(struct conn *c, struct http_answer *a, const struct http_said *said)
{
    struct large_body longer = said->longer.body;
    a->framing               = !longer.name           ? FRAMING_LENGTH
                               : a->version_minor > 0 ? FRAMING_CHUNKED
                                                      : FRAMING_UNTIL_CLOSE;
    struct str start         = said->start ? parcel_bytes(said->start) : STR("");
    a->content_length        = start.n + said->body.n + longer.bytes.n;
    longer.framing           = a->framing == FRAMING_CHUNKED ? PIECES_IN_CHUNKS : PIECES_PLAIN;
    CHECK(http_head_write(conn_out(c), a) == ERR_OK);
    if (a->head)
        return;
    write_part(c, a, start);
    write_part(c, a, str_cut(said->body, 0, said->longer.at));
    conn_write_large(c, &longer);
    write_part(c, a, str_cut(said->body, said->longer.at, said->body.n));
    if (a->framing == FRAMING_CHUNKED)
        CHECK(http_chunk_end(conn_out(c)) == ERR_OK);
}

static void
write_shared(struct conn *c, struct http_answer *a, const struct http_said *said)
{
    a->framing        = FRAMING_LENGTH;
    a->content_length = parcel_size(said->start) + said->body.n;
    CHECK(http_head_write(conn_out(c), a) == ERR_OK);
    if (a->head)
        return;
    conn_write_parcel(c, said->start);
    conn_write(c, said->body);
}

static void
write_drafted(struct conn *c, struct http_answer *a, const struct http_said *said)
{
    const struct str before[2] = {said->start ? parcel_bytes(said->start) : STR(""),
                                  str_cut(said->body, 0, said->draft_at)};
    struct buf head;
    buf_init(&head, 0);
    a->framing = FRAMING_LENGTH;
    CHECK(!a->head && http_head_write(&head, a) == ERR_OK);
    struct parcel *answer = page_draft_answer(said->draft, buf_str(&head), before,
                                              str_cut(said->body, said->draft_at, said->body.n));
    conn_write_parcel(c, answer);
    parcel_drop(answer);
    buf_fini(&head);
}

void
http_write(struct conn *c, const struct http_reply_as *as, const struct http_said *said)
{
    struct http_header header[HTTP_EXTRA_MAX + COMMON_MAX];
    size_t             n = 0;
    CHECK(said->extra_count <= HTTP_EXTRA_MAX);
    while (n < said->extra_count) {
        header[n] = said->extra[n];
        n++;
    }
    n += add_common(as, said->status, header + n);
    struct http_answer a = {
        .status        = said->status,
        .version_minor = as->version_minor,
        .keep_alive    = as->keep_alive,
        .head          = as->head,
        .content_type  = said->type,
        .date          = current_date(c),
        .header        = header,
        .header_count  = n,
        .lines         = said->lines,
        .kept          = said->kept,
    };
    if (said->longer.body.blob)
        write_long(c, &a, said);
    else if (said->draft)
        write_drafted(c, &a, said);
    else if (said->start)
        write_shared(c, &a, said);
    else
        CHECK(http_answer_write(conn_out(c), &a, said->body) == ERR_OK);
    if (!as->keep_alive || a.framing == FRAMING_UNTIL_CLOSE)
        conn_finish(c);
}

void
http_write_stream_head(struct conn *c, const struct http_reply_as *as, struct str type)
{
    http_write_stream_head_with(c, as, type, NULL, 0);
}

void
http_write_stream_head_with(struct conn *c, const struct http_reply_as *as, struct str type,
                            const struct http_header *extra, uint32_t extra_count)
{
    struct http_header      header[COMMON_MAX + HTTP_EXTRA_MAX];
    const struct http_conn *h = conn_state(c);
    if (h->socket)
        return;
    struct http_answer a = {
        .status        = 200,
        .version_minor = as->version_minor,
        .keep_alive    = as->keep_alive && as->version_minor > 0,
        .framing       = as->version_minor > 0 ? FRAMING_CHUNKED : FRAMING_UNTIL_CLOSE,
        .content_type  = type,
        .date          = current_date(c),
        .header        = header,
        .header_count  = add_common(as, 200, header),
    };
    CHECK(extra_count <= HTTP_EXTRA_MAX);
    for (uint32_t i = 0; i < extra_count; i++)
        header[a.header_count++] = extra[i];
    CHECK(http_head_write(conn_out(c), &a) == ERR_OK);
}

void
http_set_summary(struct http_conn *h, struct str first, struct str second)
{
    uint8_t *end = h->summary;
    str_copy(&end, str_cut(first, 0, sizeof h->summary - 1));
    *end++ = ' ';
    str_copy(&end, str_cut(second, 0, (size_t)(h->summary + sizeof h->summary - end)));
    h->summary_bytes = (uint8_t)(end - h->summary);
    h->summary_of    = h->requests;
}

/* Working clients get some problems all the time, such as "no message yet", or "not ready" from a
 * health check.  Those are not reported, and neither is the invalid request with which libhearsay
 * finds out whether a broker has ranges (client/range.h).  conn_login() reports a wrong login
 * itself. */
static void
report_problem(struct conn *c, uint32_t request, const struct http_problem *p)
{
    const struct http_conn *h = conn_state(c);
    struct refusal          r = {.kind = REFUSAL_REQUEST, .code = p->code};
    if (h->summary_of == request)
        r.topic = (struct str){h->summary, h->summary_bytes};
    struct str path = str_cut(r.topic, str_index(r.topic, ' ') + 1, r.topic.n);
    bool       is_routine =
        p->status == 404 || p->status == 409 || p->status == 412 ||
        (p->status == 400 && str_eq(path, STR("/series/"))) ||
        (p->status == 503 && (str_eq(path, STR("/readyz")) || str_eq(path, STR("/"))));
    if (!is_routine && strcmp(p->code, "login_refused") != 0)
        conn_report_refusal(c, &r, "%s", p->detail);
}

void
http_problem_text(struct conn *c, const struct http_reply_as *as, struct buf *out,
                  const struct http_problem *p, struct mark m)
{
    struct trace_about  before = conn_about(c, as->request);
    struct http_problem logged = *p;
    /* The detail of this error quotes the query, which may contain a password. */
    if (strcmp(p->code, "bad_query") == 0)
        logged.detail = "the query cannot be parsed; the reason is in the answer to the client";
    tracef(TRACE_DEBUG, "answered %u %s: %s", p->status, p->code, logged.detail);
    report_problem(c, as->request, &logged);
    trace_about(before);
    render(out, STR("{"));
    if (as->is_influx) { /* some parsers of Grafana need "message" first */
        render(out, STR("\"message\":"));
        render_text(out, str_of(p->detail));
        render_string(out, "error", str_of(p->detail));
        render(out, STR(","));
    }
    render(out, STR("\"type\":\"about:blank\",\"title\":"));
    render_text(out, str_of(http_status_text(p->status)));
    render_count(out, "status", p->status);
    render_string(out, "code", str_of(p->code));
    render_string(out, "detail", str_of(p->detail));
    if (m.stream != 0) {
        render(out, STR(",\"id\":"));
        render_mark(out, m);
    }
    render(out, STR("}\n"));
}

static void
end_solo(struct conn *c, struct http_conn *h)
{
    h->busy = false;
    http_call_end(h);
    if (h->in.n > 0 || h->stage != HTTP_HEAD || conn_has_ended(c))
        conn_again(c);
    if (h->text.cap > HTTP_KEEP_BYTES)
        buf_clear_free(&h->text);
    http_cursor_forget(h);
}

void
http_stream_end(struct conn *c, struct http_conn *h)
{
    bool is_chunked = h->as.version_minor > 0 && !h->socket;
    if (is_chunked)
        CHECK(http_chunk_end(conn_out(c)) == ERR_OK);
    if (!is_chunked || !h->as.keep_alive)
        conn_finish(c);
    end_solo(c, h);
}

void
http_reply(struct conn *c, struct http_conn *h, const struct http_said *said)
{
    if (h->socket)
        http_socket_refuse(c, said->body);
    else
        http_write(c, &h->as, said);
    end_solo(c, h);
}

void
http_reply_json(struct conn *c, struct http_conn *h, struct str body)
{
    http_reply(c, h, &(struct http_said){.status = 200, .type = HTTP_JSON, .body = body});
}

void
http_reply_stream_head(struct conn *c, struct http_conn *h, struct str type)
{
    http_write_stream_head(c, &h->as, type);
    if (!h->as.keep_alive || h->as.version_minor == 0)
        conn_finish(c);
    end_solo(c, h);
}

void
http_reply_problem_with(struct conn *c, struct http_conn *h, const struct http_problem *p,
                        const struct http_header *extra)
{
    buf_reset(&h->text);
    http_problem_text(c, &h->as, &h->text, p, (struct mark){0});
    http_reply(c, h,
               &(struct http_said){.status      = p->status,
                                   .type        = h->as.is_influx ? HTTP_JSON : HTTP_PROBLEM,
                                   .body        = buf_str(&h->text),
                                   .extra       = extra,
                                   .extra_count = extra ? 1 : 0});
}

void
http_reply_problem(struct conn *c, struct http_conn *h, uint16_t status, const char *code,
                   const char *detail)
{
    http_reply_problem_with(c, h, &(struct http_problem){status, code, detail}, NULL);
}

bool
http_refuse_parameter(struct conn *c, const char *detail)
{
    http_reply_problem(c, conn_state(c), 400, "bad_parameter", detail);
    return false;
}

struct str
http_cursor_text(struct http_conn *h, const struct vector *v, uint64_t stamp)
{
    return cursor_cache_text(&h->cursor, h->tag, v, stamp);
}

void
http_cursor_forget(struct http_conn *h)
{
    if (h->cursor.text.cap > HTTP_KEEP_BYTES)
        cursor_cache_clear(&h->cursor);
    if (h->after_vector.cap * sizeof *h->after_vector.at > HTTP_KEEP_BYTES &&
        h->after == HTTP_AFTER_NONE)
        vector_fini(&h->after_vector);
}
