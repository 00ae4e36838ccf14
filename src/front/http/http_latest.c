/* GET /latest/{topic}: the newest message of a topic, as it was sent.
 *
 * Its bytes were chosen by whoever published it, and they come from the address of the
 * broker: `sandbox` keeps a browser from running a page among them as one of our own. */
#include "front/http/http.h"

#include "codec/http_url.h"
#include "core/types/types_text.h"
#include "front/http/http_feature.h"
#include "front/render.h"
#include "core/types/types_retained.h"
#include "front/cloudevents.h"
#include "front/context.h"
#include "front/sender.h"
#include "front/value_reads.h"

static const struct solo_call latest_call;

/* The entity tags in all headers of this name, which may be none. */
static void
keep_tags(struct buf *out, const struct http_headers *headers, struct str name)
{
    for (uint32_t i = 0; i < headers->count; i++) {
        if (!str_eq_nocase(headers->at[i].name, name))
            continue;
        render(out, headers->at[i].value);
        render(out, STR(","));
    }
}

enum { EARLY };
static const struct http_param rows[] = {
    [EARLY] = HTTP_PARAM_EARLY,
};
const struct http_params http_latest_params = {HTTP_ROWS(rows)};

enum err
http_latest(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t    room[HTTP_HEAD_BYTES_MAX];
    struct str topic;

    struct http_arguments a;
    if (!http_params_read(c, ask, &http_latest_params, &a))
        return ERR_OK;
    h->is_early                 = a.value[EARLY].number;
    const struct http_problem p = http_read_topic(ask->param, room, &topic);
    if (p.status) {
        http_reply_problem(c, h, p.status, p.code, p.detail);
        return ERR_OK;
    }
    /* What the client has already, or wants alone: kept in the scratch until the answer. */
    buf_reset(&h->text);
    keep_tags(&h->text, &ask->request->headers, STR("If-None-Match"));
    render(&h->text, STR("\n"));
    keep_tags(&h->text, &ask->request->headers, STR("If-Match"));
    h->call                    = &latest_call;
    enum err            e      = server_latest(c, topic, h->is_early, 0);
    struct http_problem denied = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
    if (e == ERR_DENIED)
        http_reply_problem_with(c, h, &denied, NULL);
    else if (e == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (e != ERR_OK)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
    return ERR_OK;
}

/* ---- the answer ---- */

/* Where to go on: it covers no more than what the store had looked through. */
static struct http_header
place(struct conn *c, struct http_conn *h)
{
    const struct server *s     = conn_server(c);
    const struct vector *v     = h->is_early ? server_visible_vector(s) : server_vector(s);
    uint64_t             stamp = h->is_early ? server_visible_stamp(s) : server_stamp(s);
    return (struct http_header){STR("Hearsay-Cursor"), http_cursor_text(h, v, stamp)};
}

/* If-Match and If-None-Match (RFC 9110 13.1); for the latter weak tags match too.  The id says
 * which bytes they are, so it makes the tag. */
static bool
has_tag(struct str list, struct mark m, bool weak)
{
    char       id[MARK_TEXT_BYTES];
    struct str one;
    mark_text(m, id);
    while (str_next_item(&list, &one)) {
        if (str_eq(one, STR("*")))
            return true;
        if (weak && str_starts(one, STR("W/")))
            one = str_cut(one, 2, one.n);
        bool quoted = one.n >= 2 && one.p[0] == '"' && one.p[one.n - 1] == '"';
        if (quoted && str_eq(str_cut(one, 1, one.n - 1), str_of(id)))
            return true;
    }
    return false;
}

static void
line(struct buf *out, const char *name, struct str value)
{
    if (!http_is_field_value(value))
        return; /* of a foreign program: nothing that a header could carry */
    render(out, str_of(name));
    render(out, STR(": "));
    render(out, value);
    render(out, STR("\r\n"));
}

static void
add_meta(struct buf *out, struct str headers)
{
    struct str name, value;
    while (render_next_header(&headers, &name, &value)) {
        if (!str_starts(name, STR("meta-")) || !http_is_token(name) || !http_is_field_value(value))
            continue;
        render(out, STR("Hearsay-Meta-"));
        render(out, str_cut(name, 5, name.n));
        render(out, STR(": "));
        render(out, value);
        render(out, STR("\r\n"));
    }
}

/* Gives the answer the form of an event in binary mode. */
static void
add_event_attributes(struct buf *out, struct str headers)
{
    for (struct str name, value; render_next_header(&headers, &name, &value);) {
        struct str attribute = str_cut(name, STR("meta-").n, name.n);
        if (str_starts(name, STR("meta-")) && context_kind_of(attribute, value) == CONTEXT_EVENT)
            buf_sayf(out, "%.*s: %.*s\r\n", STR_ARG(attribute), STR_ARG(value));
    }
}

static struct str
stored(struct str headers, struct str wanted)
{
    struct str name, value;
    while (render_next_header(&headers, &name, &value))
        if (str_eq(name, wanted) && http_is_field_value(value))
            return value;
    return STR("");
}

static void
answer(struct conn *c, struct http_conn *h, const struct entry *e)
{
    char               id[MARK_TEXT_BYTES], time[WALL_TEXT_BYTES];
    struct buf        *out    = &h->text;
    struct http_header cursor = place(c, h);
    size_t             end    = str_index(buf_str(out), '\n');
    bool               known  = has_tag(str_cut(buf_str(out), 0, end), e->mark, true);
    struct str         wanted = str_cut(buf_str(out), end + 1, out->n);

    if (wanted.n > 0 && !has_tag(wanted, e->mark, false)) {
        http_reply_problem(c, h, 412, "other_message",
                           "the newest message is not the one in If-Match");
        return;
    }
    mark_text(e->mark, id);
    wall_text(e->wall, time);
    buf_reset(out);
    line(out, "Hearsay-Id", str_of(id));
    render(out, STR("Hearsay-Lamport: "));
    render_u64(out, e->lamport);
    render(out, STR("\r\nETag: "));
    render_mark(out, e->mark);
    render(out, STR("\r\n"));
    line(out, "Hearsay-Origin", origin_shown(e->origin));
    line(out, "Hearsay-Time", str_of(time));
    add_meta(out, e->headers);
    if (headers_have_line(e->headers, STR(CLOUDEVENT_HEADER)))
        add_event_attributes(out, e->headers);
    if (sender_find(e->headers).n > 0) {
        render(out, STR("Hearsay-Sender: "));
        CHECK(http_path_encode(out, sender_find(e->headers)) == ERR_OK);
        render(out, STR("\r\n"));
    }
    struct str coding = stored(e->headers, STR("content-encoding"));
    if (coding.n > 0)
        line(out, "Content-Encoding", coding);
    render(out, STR("Content-Security-Policy: sandbox\r\nX-Content-Type-Options: nosniff\r\n"));
    bool is_long = !known && conn_must_share_body(c, e);
    http_reply(
        c, h,
        &(struct http_said){.status = known ? 304 : 200,
                            .type   = known ? STR("") : stored(e->headers, STR("content-type")),
                            .body   = known || is_long ? STR("") : e->body,
                            .longer = {{e->body, is_long ? e->blob : NULL, .mark = e->mark}, 0},
                            .extra  = &cursor,
                            .extra_count = cursor.value.n <= HTTP_CURSOR_HEADER_MAX,
                            .lines       = buf_str(out)});
}

static void
on_latest(struct conn *c, struct http_conn *h, uint64_t ref, enum err err,
          const struct entry *newest)
{
    (void)ref;
    struct http_header cursor;
    if (err == ERR_OK) {
        answer(c, h, newest);
    } else if (err == ERR_NOTFOUND) {
        cursor = place(c, h);
        http_reply_problem_with(
            c, h,
            &(struct http_problem){
                404, "no_message",
                "this topic has no message yet, or the newest has expired or been deleted"},
            cursor.value.n <= HTTP_CURSOR_HEADER_MAX ? &cursor : NULL);
    } else if (err == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (err == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
    else
        http_reply_problem(c, h, 503, "unreadable",
                           "the newest message cannot be read from disk: use another broker");
}

static const struct solo_call latest_call = {.latest = on_latest};
