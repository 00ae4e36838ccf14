/* http_watch.c - GET /retained/{filter}?watch=1: the values, a mark, and then the winning changes.
 *
 * A watch subscribes at the end of the log, and then reads the retained messages page by page.  A
 * page may have a value that is *ahead* of the subscription.  The watch skips the changes up to
 * that value, so that the client does not go back to an older one.
 *
 * A watch has no cursor, because which messages are outranked differs from broker to broker.  A
 * client that reconnects gets all values anew.  The broker makes use of that when values may have
 * changed without a message in the log, as by a deletion, and ends the response.  A value that
 * expires is cleared with an empty message instead (watch_expiries.h). */
#include "front/http/http_poll.h"

#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/http/watch_expiries.h"
#include "front/past.h"
#include "front/render.h"

enum {
    PAGE_BYTES = 256 << 10,
    RETRY_MS   = 20,   /* the next page waits this long if the server refuses reads */
    PING_MS    = 5000, /* also the longest time until the watch notices a change outside the log */
    AHEAD_MAX  = 1024, /* further topics repeat their changes since the start of the watch */
};

enum watch_state { WATCH_FIRST_PAGE, WATCH_READING, WATCH_BETWEEN_PAGES, WATCH_FOLLOWING };

struct value_ahead {
    uint64_t    topic_hash, lamport;
    struct mark mark;
};

struct watch {
    enum watch_state    state;
    enum http_poll_kind kind;
    struct sub         *sub; /* begins at h->after_vector */
    struct buf          filter, from;
    uint64_t            unlogged_version;
    struct value_ahead *ahead;
    uint32_t            ahead_count;

    struct watch_expiries expiries;
};

/* Returns a number that changes with each deletion, and with each value that a peer supplies. */
static uint64_t
find_unlogged_version(const struct server *s)
{
    const struct deletions *deletions = server_deletions(s);
    return server_past(s).last_supplied + (deletions ? deletions->version : 0);
}

static void
set_timer(struct conn *c, struct http_conn *h, uint64_t ms)
{
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), ms));
}

/* The client learns of `err` only if the response has not begun. */
static void
end_watch(struct conn *c, struct http_conn *h, enum err err)
{
    const struct watch *w = h->call_state;
    server_unsubscribe(c, w->sub);
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
    if (w->state != WATCH_FIRST_PAGE)
        http_stream_end(c, h);
    else if (err == ERR_BUSY)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_LATEST));
    else
        http_retained_refuse(c, h, err);
}

/* ---- the values ---- */

static void
send_value(struct conn *c, struct http_conn *h, const struct entry *e)
{
    struct watch *w = h->call_state;
    http_stream_write_message(c, h, w->kind, e, STR(""));
    if (h->text.cap > SHORT_PAGE_BYTES) /* thousands of watches would each keep the longest value */
        buf_clear_free(&h->text);
    watch_expiries_note(&w->expiries, e);
}

static void
clear_expired_values(struct conn *c, struct http_conn *h)
{
    struct watch *w = h->call_state;
    for (struct entry e; watch_expiries_next(&w->expiries, &e);) {
        if (!conn_has_room(c)) {
            server_await_room(c, w->sub);
            return;
        }
        send_value(c, h, &e);
    }
}

static void
note_value_ahead(struct conn *c, struct watch *w, const struct entry *e)
{
    struct watch_memory *memory = server_watch_memory(conn_server(c));
    if (w->ahead_count == AHEAD_MAX || memory->ahead_bytes >= memory->bytes_max)
        return;
    w->ahead                   = mem_resize(w->ahead, (w->ahead_count + 1) * sizeof *w->ahead);
    w->ahead[w->ahead_count++] = (struct value_ahead){hash64(e->topic), e->lamport, e->mark};
    memory->ahead_bytes += sizeof *w->ahead;
}

static enum err
request_page(struct conn *c, const struct http_conn *h)
{
    const struct watch *w = h->call_state;
    return server_standing(c, buf_str(&w->filter), buf_str(&w->from), PAGE_BYTES,
                           h->is_early ? STANDING_EARLY : STANDING_ON_DISK, 0);
}

static void
on_page(struct conn *c, struct http_conn *h, enum err err, const struct page *page, struct str next)
{
    struct watch        *w = h->call_state;
    const struct server *s = conn_server(c);
    if (err != ERR_OK) {
        end_watch(c, h, err);
        return;
    }
    if (w->state == WATCH_FIRST_PAGE)
        http_write_stream_head(c, &h->as, http_stream_type(w->kind));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct entry *e = &page->entry[i];
        if (!entry_is_expired(e, server_wall(s)) && !server_is_deleted(s, e))
            send_value(c, h, e);
        if (e->live == 0 && !vector_has(&h->after_vector, e->mark))
            note_value_ahead(c, w, e);
    }
    buf_reset(&w->from);
    render(&w->from, next);
    w->state = next.n > 0 ? WATCH_BETWEEN_PAGES : WATCH_FOLLOWING;
    if (w->state == WATCH_FOLLOWING) {
        http_stream_write(c, h,
                          w->kind == HTTP_POLL_SSE ? STR("event: complete\ndata: {}\n\n")
                                                   : STR("{\"complete\":true}\n"));
        set_timer(c, h, PING_MS);
    }
    conn_again(c);
}

/* ---- the changes ---- */

/* Returns true if a page had this message or a newer one.  Within a stream, the seq decides,
 * because the engine `jetstream` does not order a topic by Lamport time. */
static bool
was_in_page(struct watch *w, const struct entry *e)
{
    uint64_t topic_hash = hash64(e->topic);
    for (uint32_t i = 0; i < w->ahead_count; i++) {
        const struct value_ahead *sent = &w->ahead[i];
        if (sent->topic_hash != topic_hash)
            continue;
        if (e->mark.stream == sent->mark.stream ? e->mark.seq <= sent->mark.seq
            : e->lamport == sent->lamport       ? e->mark.stream < sent->mark.stream
                                                : e->lamport < sent->lamport)
            return true;
        w->ahead[i] = w->ahead[--w->ahead_count];
        w->ahead    = mem_resize(w->ahead, (w->ahead_count + 1) * sizeof *w->ahead);
        w->expiries.memory->ahead_bytes -= sizeof *w->ahead;
        break;
    }
    return false;
}

static void
continue_watch(struct conn *c, struct http_conn *h)
{
    struct watch *w = h->call_state;
    if (w->state == WATCH_BETWEEN_PAGES) {
        if (!conn_has_room(c))
            server_await_room(c, w->sub);
        else if (request_page(c, h) == ERR_OK)
            w->state = WATCH_READING;
        else
            set_timer(c, h, RETRY_MS);
        return;
    }
    clear_expired_values(c, h);
    for (struct entry e; w->state == WATCH_FOLLOWING && server_pull_with_expired(c, w->sub, &e);) {
        /* The client may have got the original of this copy, before the store could mark it. */
        bool may_have_loser = h->is_early && e.ruling == RULING_OUTRANKED &&
                              headers_have_line(e.headers, STR(BYPASS_HEADER));
        if (e.gap_to != 0 || may_have_loser) {
            end_watch(c, h, ERR_OK);
            return;
        }
        /* A value that has expired on its way still replaces the one that the client has. */
        if (entry_is_expired(&e, server_wall(conn_server(c))))
            e.body = STR("");
        if (headers_have_retain(e.headers) && e.ruling != RULING_OUTRANKED && !was_in_page(w, &e))
            send_value(c, h, &e);
    }
}

static void
on_deadline(struct conn *c, struct http_conn *h)
{
    struct watch *w = h->call_state;
    if (w->state != WATCH_FOLLOWING) {
        continue_watch(c, h);
    } else if (w->unlogged_version != find_unlogged_version(conn_server(c)) ||
               !watch_expiries_tick(&w->expiries, server_wall(conn_server(c)))) {
        end_watch(c, h, ERR_OK);
    } else {
        if (conn_has_room(c))
            http_stream_write(c, h, w->kind == HTTP_POLL_SSE ? STR(":\n\n") : STR("{}\n"));
        clear_expired_values(c, h);
        set_timer(c, h, PING_MS);
    }
}

/* ---- the call ---- */

static void
free_watch(struct http_conn *h)
{
    struct watch *w = h->call_state;
    buf_fini(&w->filter);
    buf_fini(&w->from);
    mem_free(w->ahead);
    w->expiries.memory->ahead_bytes -= w->ahead_count * sizeof *w->ahead;
    watch_expiries_fini(&w->expiries);
    mem_free(w);
}

static const struct solo_call watch_call = {.standing        = on_page,
                                            .deadline        = on_deadline,
                                            .resume          = continue_watch,
                                            .ready           = continue_watch,
                                            .ousted          = http_call_abort,
                                            .close           = free_watch,
                                            .ends_with_input = true};

void
http_watch_begin(struct conn *c, struct http_conn *h, const struct http_ask *ask, struct str filter)
{
    const struct server *s       = conn_server(c);
    const struct str     offer[] = {http_stream_type(HTTP_POLL_NDJSON),
                                    http_stream_type(HTTP_POLL_SSE)};
    enum http_poll_kind  kind =
        http_accept_pick(&ask->request->headers, offer, 2) == 1 ? HTTP_POLL_SSE : HTTP_POLL_NDJSON;
    if (h->as.head) {
        http_reply_stream_head(c, h, http_stream_type(kind));
        return;
    }
    CHECK(vector_copy(&h->after_vector,
                      h->is_early ? server_visible_vector(s) : server_vector(s)) == ERR_OK);
    const struct subscribe_args args = {.filter       = &filter,
                                        .filter_count = 1,
                                        .from         = FROM_CURSOR,
                                        .cursor       = h->after_vector,
                                        .cursor_stamp =
                                            h->is_early ? server_visible_stamp(s) : server_stamp(s),
                                        .is_early = h->is_early};
    struct sub                 *sub;
    enum err                    err = server_subscribe(c, &args, HTTP_REF_CALL, &sub);
    if (err == ERR_UNAVAILABLE)
        http_reply_unavailable(c, h);
    else if (err != ERR_OK)
        http_reply_problem(c, h, 503, "too_many", server_limit_text(c, LIMIT_SUBSCRIPTIONS));
    if (err != ERR_OK)
        return;
    struct watch *w = mem_new(sizeof *w);
    *w = (struct watch){.kind = kind, .sub = sub, .unlogged_version = find_unlogged_version(s)};
    watch_expiries_init(&w->expiries, server_watch_memory(conn_server(c)));
    render(&w->filter, filter);
    h->call       = &watch_call;
    h->call_state = w;
    err           = request_page(c, h);
    if (err != ERR_OK)
        end_watch(c, h, err);
}
