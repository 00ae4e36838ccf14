/* http_values.c - GET /latest?topic=a&topic=b: the newest messages of several topics at once.
 *
 * A dashboard would otherwise need a request for each of its values.  The broker looks the topics
 * up as for GET /latest/{topic}, a few at a time, and answers when the last lookup has returned.
 * The bodies share a budget of 1 MiB, so the answer is bounded whatever the topics hold.
 *
 * An answer that outgrows its share of the memory (front/value_reads.h) becomes a stream, whose
 * further lookups wait until the client has read. */
#include "front/http/http.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/http/http_poll.h"
#include "front/render.h"
#include "front/value_reads.h"

#include <string.h>

enum {
    VALUES_MAX       = 100,
    BODIES_BYTES_MAX = 1 << 20,
    LOOKUPS_MAX      = 8, /* at a time, so that one request does not use up the server's lookups */
    WAIT_MS_MIN = 10, /* for a free lookup or for the client; each further wait is twice as long */
    WAIT_MS_MAX = 320,
};

struct http_values {
    struct str topic[VALUES_MAX]; /* they point into `room` */
    uint8_t   *room;
    uint32_t   count, started, unanswered;
    uint32_t   found_count, wait_ms;
    bool       is_stream;
    enum err   err;                /* of the first lookup that has failed */
    struct buf messages, retained; /* the elements of the answer's two lists */
};

static void
free_values(struct http_conn *h)
{
    struct http_values *v = h->call_state;
    buf_fini(&v->messages);
    buf_fini(&v->retained);
    mem_free(v->room);
    mem_free(v);
}

/* Sends the text in v->messages as the next part of a stream. */
static void
stream_messages(struct conn *c, struct http_conn *h)
{
    struct http_values *v = h->call_state;
    if (!v->is_stream && !h->as.head) {
        http_write_stream_head(c, &h->as, HTTP_JSON);
        http_stream_write(c, h, STR("{\"messages\":["));
    }
    if (v->messages.n > 0 && !h->as.head)
        http_stream_write(c, h, buf_str(&v->messages));
    v->is_stream = true;
    buf_clear_free(&v->messages);
}

static void
end_stream(struct conn *c, struct http_conn *h)
{
    struct http_values *v = h->call_state;
    if (v->err != ERR_OK) {
        conn_close(c); /* the status has been sent, so only a broken answer tells of the failure */
        return;
    }
    buf_sayf(&v->messages, "],\"retained\":[%.*s]}\n", STR_ARG(buf_str(&v->retained)));
    stream_messages(c, h);
    if (h->as.head)
        http_reply_stream_head(c, h, HTTP_JSON);
    else
        http_stream_end(c, h);
}

static void
send_answer(struct conn *c, struct http_conn *h)
{
    struct http_values *v   = h->call_state;
    enum err            err = v->err;
    conn_hold(c, 0);
    if (v->is_stream) {
        end_stream(c, h);
        return;
    }
    buf_reset(&h->text);
    render(&h->text, STR("{\"messages\":["));
    render(&h->text, buf_str(&v->messages));
    render(&h->text, STR("],\"retained\":["));
    render(&h->text, buf_str(&v->retained));
    render(&h->text, STR("]}\n"));
    if (err == ERR_OK)
        http_reply_json(c, h, buf_str(&h->text));
    else if (err == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
}

/* A topic that is missing, forbidden or damaged is left out, and does not fail the others. */
static void
note_result(struct http_values *v, enum err err)
{
    if (v->err == ERR_OK && (err == ERR_BUSY || err == ERR_UNAVAILABLE))
        v->err = err;
}

static void
continue_lookups(struct conn *c, struct http_conn *h)
{
    struct http_values *v = h->call_state;
    uint32_t lookups_max = v->is_stream || conn_answer_room(c) < BODIES_BYTES_MAX ? 1 : LOOKUPS_MAX;
    for (; v->err == ERR_OK && v->started < v->count && v->unanswered < lookups_max; v->started++) {
        if (v->is_stream && !conn_has_room(c))
            break;
        enum err err = server_latest(c, v->topic[v->started], h->is_early, v->started);
        if (err == ERR_BUSY && !server_refuses_reads(conn_server(c)))
            break;
        v->unanswered += err == ERR_OK;
        v->wait_ms = 0;
        note_result(v, err);
    }
    if (v->unanswered > 0)
        return;
    if (v->err != ERR_OK || v->started == v->count) {
        send_answer(c, h);
        return;
    }
    if (v->wait_ms < WAIT_MS_MAX)
        v->wait_ms = v->wait_ms > 0 ? 2 * v->wait_ms : WAIT_MS_MIN;
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), v->wait_ms));
}

static void
add_retained(struct http_values *v, struct str topic)
{
    render(&v->retained, v->retained.n > 0 ? STR(",") : STR(""));
    render_text(&v->retained, topic);
}

static void
add_message(struct conn *c, struct http_conn *h, const struct entry *e)
{
    struct http_values *v     = h->call_state;
    struct entry        cut   = *e;
    size_t              bytes = BODIES_BYTES_MAX / v->count;
    /* Text that is cut between two characters is still text. */
    for (int i = 0; i < 3 && bytes < e->body.n && (e->body.p[bytes] & 0xc0) == 0x80; i++)
        bytes--;
    cut.body = str_cut(e->body, 0, bytes);
    render(&v->messages, v->found_count++ > 0 ? STR(",") : STR(""));
    if (conn_must_share_body(c, &cut) && !h->as.head) {
        size_t at;
        buf_reset(&h->text);
        render_message_around(&h->text, &cut, (struct str){NULL, 0}, &at);
        render(&v->messages, str_cut(buf_str(&h->text), 0, at));
        stream_messages(c, h);
        conn_write_large(
            c, &(struct large_body){cut.body, e->blob, "body", http_stream_framing(h), e->mark});
        render(&v->messages, str_cut(buf_str(&h->text), at, h->text.n));
    } else {
        render_message(&v->messages, &cut, (struct str){NULL, 0});
    }
    if (cut.body.n < e->body.n) {
        v->messages.n--; /* reopens the object */
        buf_sayf(&v->messages, ",\"whole_bytes\":%zu}", e->body.n);
    }
    if (v->is_stream || (v->messages.n > SHORT_PAGE_BYTES && v->messages.n > conn_answer_room(c)))
        stream_messages(c, h);
    conn_hold(c, v->messages.n);
}

static void
on_latest(struct conn *c, struct http_conn *h, uint64_t ref, enum err err,
          const struct entry *newest)
{
    struct http_values *v = h->call_state;
    v->unanswered--;
    if (err == ERR_OK) {
        add_message(c, h, newest);
        if (!headers_have_retain(newest->headers)) { /* an older message may be retained */
            err = server_standing(c, v->topic[ref], STR(""), 1,
                                  h->is_early ? STANDING_EARLY : STANDING_ON_DISK, 0);
            v->unanswered += err == ERR_OK;
        } else if (newest->body.n > 0) {
            add_retained(v, newest->topic);
        }
    }
    note_result(v, err);
    continue_lookups(c, h);
}

static void
on_retained(struct conn *c, struct http_conn *h, enum err err, const struct page *page,
            struct str next)
{
    struct http_values  *v = h->call_state;
    const struct server *s = conn_server(c);
    (void)next;
    if (err == ERR_OK && page->count > 0 && !entry_is_expired(page->entry, server_wall(s)) &&
        !server_is_deleted(s, page->entry))
        add_retained(v, page->entry->topic);
    v->unanswered--;
    note_result(v, err);
    continue_lookups(c, h);
}

static const struct solo_call values_call = {.latest   = on_latest,
                                             .standing = on_retained,
                                             .deadline = continue_lookups,
                                             .ousted   = http_call_abort,
                                             .close    = free_values};

enum { TOPIC, EARLY };
static const struct http_param rows[] = {
    [TOPIC] = HTTP_PARAM("topic", FILTER, "up to 100 topics", .is_required = true, .is_list = true),
    [EARLY] = HTTP_PARAM_EARLY,
};
const struct http_params http_values_params = {HTTP_ROWS(rows)};

static struct http_problem
read_topics(const struct http_value *topics, struct http_values *v)
{
    size_t bytes = 1;
    HTTP_VALUES_EACH (topic, topics) {
        bytes += topic->text.n;
    }
    uint8_t *room = v->room = mem_new(bytes);
    HTTP_VALUES_EACH (topic, topics) {
        if (v->count == VALUES_MAX)
            return (struct http_problem){
                400, "bad_parameter",
                "a request takes at most 100 topics: ask for the others in a second one"};
        const char *wrong = client_topic_problem(topic->text);
        if (wrong)
            return (struct http_problem){400, "bad_topic", wrong};
        v->topic[v->count++] = str_copy(&room, topic->text);
    }
    if (v->count == 0)
        return (struct http_problem){404, "not_found",
                                     "name the topics: /latest?topic=a&topic=b, or /latest/a"};
    return (struct http_problem){0};
}

enum err
http_values(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_values_params, &a))
        return ERR_OK;
    h->is_early           = a.value[EARLY].number;
    struct http_values *v = h->call_state = mem_new(sizeof *v);
    h->call                               = &values_call;
    const struct http_problem problem     = read_topics(&a.value[TOPIC], v);
    if (problem.status == 0) {
        continue_lookups(c, h);
    } else {
        http_reply_problem_with(c, h, &problem, NULL);
    }
    return ERR_OK;
}
