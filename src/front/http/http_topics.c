/* http_topics.c - GET /topics: the list of topics.
 *
 * The list can be too long to hold in memory.  This file therefore asks the server for one part at
 * a time, and asks for the next part only when the connection has room for more output.  A short
 * list is sent as an ordinary answer with a Content-Length.  Once the text reaches STREAM_BYTES and
 * more parts are to come, the answer becomes a stream. */
#include "front/http/http.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/http/http_feature.h"
#include "front/render.h"

enum {
    STREAM_BYTES = 48 << 10, /* a longer list is sent as a stream */
    RETRY_MS     = 4,        /* first retry if the server is busy or the client does not read */
    RETRY_MS_MAX = 256,      /* the delay doubles up to this limit */
};

struct http_topics {
    struct buf prefix, after; /* `after` is used only for the first part */
    uint64_t   number;        /* the server's number for the requested part */
    uint32_t   retry_ms;
    uint32_t   at, left; /* where the next part starts; how many topics the limit still allows */
    uint32_t   shown;
    bool       limited, any, streams, is_early;
};

/* ---- the request ---- */

static bool
is_filter(struct str value, const struct http_arguments *a)
{
    (void)a;
    return !client_filter_problem(value);
}

enum { FILTER, PREFIX, AFTER, LIMIT, EARLY };
static const struct http_param rows[] = {
    [FILTER] =
        HTTP_PARAM("filter", FILTER, "read the messages of up to 16 filters instead of the list",
                   .is_list = true, .has_near_misses = true, .changes_result = is_filter),
    [PREFIX] = HTTP_PARAM("prefix", SPACED, "list only the topics that begin with this text",
                          .is_single = true, .has_near_misses = true),
    [AFTER] =
        HTTP_PARAM("after", SPACED, "continue the list after this topic", .has_near_misses = true),
    [LIMIT] =
        HTTP_PARAM("limit", NUMBER, "the most topics, or messages (up to 10000; 1000 by default)",
                   .min = 1, .has_near_misses = true),
    [EARLY] = HTTP_PARAM_EARLY,
};
const struct http_params http_topics_params = {HTTP_ROWS(rows), .form = FORM_ANNOUNCED};

static void
retry_part_later(struct conn *c, struct http_conn *h)
{
    struct http_topics *t = h->topics;
    t->retry_ms           = t->retry_ms == 0             ? RETRY_MS
                            : t->retry_ms < RETRY_MS_MAX ? 2 * t->retry_ms
                                                         : RETRY_MS_MAX;
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), t->retry_ms));
}

static void
request_part(struct conn *c, struct http_conn *h)
{
    struct http_topics *t    = h->topics;
    struct topics_ask   part = {.prefix = buf_str(&t->prefix), .after = buf_str(&t->after)};
    part.at                  = t->at;
    part.is_early            = t->is_early;
    part.limit =
        conn_may_read_all(c, STR("#")) ? t->left : UINT32_MAX; /* add_rows() drops forbidden ones */
    enum err e = conn_has_room(c) ? server_topics_part(c, &part, &t->number) : ERR_BUSY;
    if (e == ERR_OK)
        t->retry_ms = 0;
    if (e == ERR_BUSY)
        retry_part_later(c, h);
    if (e == ERR_OK || e == ERR_BUSY)
        return;
    http_call_end(h);
    if (e == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (e == ERR_INVALID)
        http_reply_problem(c, h, 400, "bad_parameter",
                           "prefix and after may have at most 512 bytes, like topics");
    else
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_TOPICS));
}

/* Refuses an `after` that is not a topic.  A topic that the user may not read gets the same answer,
 * so that the answer does not reveal which topics exist. */
static void
refuse_after(struct conn *c, struct http_conn *h)
{
    http_call_end(h);
    http_reply_problem(c, h, 404, "not_found",
                       "`after` is not a topic of this broker: give the last topic of the "
                       "previous list, and ask the same broker");
}

static void
free_list(struct http_conn *h)
{
    buf_fini(&h->topics->prefix);
    buf_fini(&h->topics->after);
    mem_free(h->topics);
    h->topics = NULL;
}
static const struct solo_call list_call = {
    .deadline = request_part, .ousted = http_call_abort, .close = free_list};

void
http_topics_begin(struct conn *c, struct http_conn *h, const struct http_arguments *a)
{
    struct http_topics *t = h->topics = mem_new(sizeof *t);
    uint64_t            limit         = a->value[LIMIT].number;
    h->call                           = &list_call;
    t->is_early                       = a->value[EARLY].number;
    t->limited                        = limit > 0;
    t->left = t->limited && limit < UINT32_MAX ? (uint32_t)limit : UINT32_MAX;
    render(&t->prefix, http_value_or(&a->value[PREFIX], ""));
    render(&t->after, http_value_or(&a->value[AFTER], ""));
    buf_reset(&h->text);
    if (h->topics->after.n > 0 && !conn_may_read(c, buf_str(&h->topics->after)))
        refuse_after(c, h);
    else
        request_part(c, h);
}

/* ---- the answer ---- */

static void
write_stream_part(struct conn *c, struct http_conn *h)
{
    if (!h->topics->streams)
        http_write_stream_head(c, &h->as, HTTP_JSON);
    h->topics->streams = true;
    if (h->as.version_minor > 0)
        CHECK(http_chunk_write(conn_out(c), buf_str(&h->text)) == ERR_OK);
    else
        conn_write(c, buf_str(&h->text));
    buf_reset(&h->text);
}

static void
finish_list(struct conn *c, struct http_conn *h, uint32_t total)
{
    bool streams = h->topics->streams;
    render(&h->text, STR("]"));
    if (h->topics->limited) {
        render(&h->text, STR(",\"total\":"));
        render_u64(&h->text, total);
    }
    render(&h->text, STR("}\n"));
    if (streams)
        write_stream_part(c, h);
    http_call_end(h);
    if (streams)
        http_stream_end(c, h);
    else
        http_reply_json(c, h, buf_str(&h->text));
}

static void
add_rows(const struct conn *c, struct http_conn *h, const struct topic_list *list)
{
    struct http_topics *t = h->topics;
    for (uint32_t i = 0; i < list->count && t->left > 0; i++) {
        if (!conn_may_read(c, list->at[i].name))
            continue;
        t->shown++;
        t->left--;
        render(&h->text, t->any ? STR(",{\"topic\":") : STR("{\"topics\":[{\"topic\":"));
        render_text(&h->text, list->at[i].name);
        render(&h->text, STR(",\"messages\":"));
        render_u64(&h->text, list->at[i].count);
        render(&h->text, STR(",\"newest_lsn\":"));
        render_u64(&h->text, list->at[i].newest_lsn);
        render(&h->text, STR("}"));
        t->any = true;
    }
}

void
http_topics_answer(struct conn *c, struct http_conn *h, const struct topic_list *found)
{
    struct http_topics *t    = h->topics;
    struct topic_list   part = *found, *list = &part;
    server_topics_found(c, t->number, list);
    if (list->err == ERR_UNAVAILABLE) {
        http_call_end(h);
        http_reply_unavailable(c, h);
        return;
    }
    if (list->err != ERR_OK) {
        refuse_after(c, h);
        return;
    }
    add_rows(c, h, list);
    buf_reset(&t->after);
    t->at        = list->next;
    bool is_last = t->at >= list->places || t->left == 0;
    if (is_last && !t->any)
        render(&h->text, STR("{\"topics\":["));
    if (is_last) {
        finish_list(c, h, conn_may_read_all(c, STR("#")) ? list->total : t->shown);
    } else if (h->text.n < STREAM_BYTES) {
        request_part(c, h);
    } else if (h->as.head) {
        http_call_end(h);
        http_reply_stream_head(c, h, HTTP_JSON);
    } else {
        write_stream_part(c, h);
        request_part(c, h);
    }
}
