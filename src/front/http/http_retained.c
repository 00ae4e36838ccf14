/* http_retained.c - GET /retained/{filter}: the retained messages of all matching topics.
 *
 * The messages are sorted by topic and come in pages.  A page that is not the last has "next",
 * which the client passes as ?from= to get the following page.
 *
 * Each page also has a cursor, which is taken before the page is read.  A client that subscribes
 * from that cursor therefore misses no change, but may receive a message of the page a second
 * time.  The cursor is that of the visible end of the log, unless the page lacks deferred messages
 * because they were neither asked for with early=1 nor written. */
#include "front/http/http.h"

#include "base/check.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/render.h"
#include "front/value_reads.h"
#include "front/http/http_removal.h"

enum { RETAINED_BYTES = 1 << 20 }; /* a page of this size is full */

/* The `next` of a page is a topic, or a topic followed by a space, so it may be one byte longer
 * than a topic. */
static bool
is_too_long(struct str from)
{
    return from.n > TOPIC_BYTES_MAX + 1 || (from.n > TOPIC_BYTES_MAX && from.p[from.n - 1] != ' ');
}

#define WRONG_FROM "from must be the `next` of the page before, percent-encoded"

enum { FROM, EARLY, WATCH };
static const struct http_param rows[] = {
    [FROM] =
        HTTP_PARAM("from", SPACED, HTTP_FROM_HELP, .wrong = WRONG_FROM, .has_near_misses = true),
    [EARLY] = HTTP_PARAM_EARLY,
    [WATCH] = HTTP_PARAM("watch", FLAG, "stream the values, and then their changes"),
};
const struct http_params http_retained_params = {HTTP_ROWS(rows)};

void
http_retained_refuse(struct conn *c, struct http_conn *h, enum err err)
{
    if (err == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else
        http_reply_problem(c, h, 503, "unreadable",
                           "the messages cannot be read from disk: use another broker");
}

static void
on_page(struct conn *c, struct http_conn *h, enum err err, const struct page *page, struct str next)
{
    struct buf body;
    if (err != ERR_OK) {
        http_retained_refuse(c, h, err);
        return;
    }
    struct http_said said  = {.status = 200, .type = HTTP_JSON};
    struct wall      now   = server_wall(conn_server(c));
    bool             first = true;
    buf_init(&body, 0);
    render(&body, STR("{\"messages\":["));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct entry *e = &page->entry[i];
        if (entry_is_expired(e, now) || server_is_deleted(conn_server(c), e))
            continue;
        if (!first)
            render(&body, STR(","));
        first = false;
        /* A large message fills the page, so only the last one can be large. */
        if (i + 1 == page->count && conn_must_share_body(c, e)) {
            render_message_around(&body, e, (struct str){NULL, 0}, &said.longer.at);
            said.longer.body = (struct large_body){e->body, e->blob, "body", .mark = e->mark};
        } else {
            render_message(&body, e, (struct str){NULL, 0});
        }
    }
    render(&body, STR("],"));
    if (next.n > 0) {
        render(&body, STR("\"next\":"));
        render_text(&body, next);
        render(&body, STR(","));
    }
    render(&body, STR("\"cursor\":\""));
    if (h->is_early || vector_covers(server_vector(conn_server(c)), &h->after_vector))
        render(&body, http_cursor_text(h, &h->after_vector, h->after_stamp));
    else
        render(&body, buf_str(&h->text));
    render(&body, STR("\"}\n"));
    said.body = buf_str(&body);
    http_reply(c, h, &said);
    buf_fini(&body);
}

static const struct solo_call retained_call = {.standing = on_page};

enum err
http_retained(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_retained_params, &a))
        return ERR_OK;
    h->is_early = a.value[EARLY].number;
    uint8_t              room[HTTP_HEAD_BYTES_MAX];
    struct str           filter, from = a.value[FROM].text;
    const struct server *s = conn_server(c);
    struct http_problem  p = http_read_filter(ask->param, room, &filter);
    if (p.status == 0 && !conn_may_subscribe(c, filter))
        p = http_denied(c, HTTP_NEEDS_SUBSCRIBE);
    if (p.status == 0 && is_too_long(from))
        p = (struct http_problem){400, "bad_parameter", WRONG_FROM};
    if (p.status == 0 && from.n > 0 && a.value[WATCH].number)
        p = (struct http_problem){400, "bad_parameter", "a watch has no pages: leave out from"};
    if (p.status == 0 && h->socket && !a.value[WATCH].number)
        p = (struct http_problem){400, "bad_parameter",
                                  "a WebSocket carries only endless answers: add watch=1"};
    if (p.status) {
        http_reply_problem(c, h, p.status, p.code, p.detail);
        return ERR_OK;
    }
    if (a.value[WATCH].number) {
        http_watch_begin(c, h, ask, filter);
        return ERR_OK;
    }
    CHECK(vector_copy(&h->after_vector, server_visible_vector(s)) == ERR_OK);
    h->after_stamp = server_visible_stamp(s);
    buf_reset(&h->text);
    render(&h->text, http_cursor_text(h, server_vector(s), server_stamp(s)));
    h->call    = &retained_call;
    enum err e = server_standing(c, filter, from, RETAINED_BYTES,
                                 h->is_early ? STANDING_EARLY : STANDING_ON_DISK, 0);
    if (e == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (e != ERR_OK)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
    return ERR_OK;
}
