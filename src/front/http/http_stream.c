/* Reads without an end: Server-Sent Events (WHATWG HTML, section 9.2) and NDJSON, which
 * may also travel in the frames of a WebSocket (http_socket.h).
 *
 * SSE: `id:` is the cursor, so that a browser that comes back says by Last-Event-ID
 * where it was.  It comes first of all, with each message and each gap, and when only the
 * cursor moved.  Where there is nothing else to say it comes as an event "cursor" with data:
 * many clients forget the id of a block that has none, though the standard keeps it. */
#include "front/http/http_poll.h"

#include "base/check.h"
#include "codec/cursor.h"
#include "front/render.h"
#include "front/value_reads.h"
#include "front/websocket.h"

enum { PING_MS = 15000, UNREADY_PING_MS = 3000 };

enum piece_framing
http_stream_framing(const struct http_conn *h)
{
    return h->socket ? PIECES_IN_FRAMES : h->as.version_minor > 0 ? PIECES_IN_CHUNKS : PIECES_PLAIN;
}

static enum output_format
choose_format(const struct http_conn *h)
{
    bool is_sse = h->poll->kind == HTTP_POLL_SSE;
    switch (http_stream_framing(h)) {
    case PIECES_IN_FRAMES:
        return OUTPUT_NDJSON_FRAMED;
    case PIECES_IN_CHUNKS:
        return is_sse ? OUTPUT_SSE_CHUNKED : OUTPUT_NDJSON_CHUNKED;
    case PIECES_PLAIN:
        break;
    }
    return is_sse ? OUTPUT_SSE : OUTPUT_NDJSON;
}

static void
write_part(struct conn *c, const struct http_conn *h, enum websocket_text_part part,
           struct str text)
{
    struct buf *out = conn_out(c);
    if (h->socket)
        websocket_write_text(out, part, text);
    else if (h->as.version_minor > 0)
        CHECK(http_chunk_write(out, text) == ERR_OK);
    else
        render(out, text);
}

void
http_stream_write(struct conn *c, const struct http_conn *h, struct str text)
{
    write_part(c, h, WEBSOCKET_TEXT_WHOLE, text);
}

static void
say(struct conn *c, struct http_conn *h)
{
    http_stream_write(c, h, buf_str(&h->text));
}

/* Its body belongs at `at` of the text. */
static void
say_around(struct conn *c, struct http_conn *h, const struct entry *e, size_t at)
{
    struct str text = buf_str(&h->text);
    write_part(c, h, WEBSOCKET_TEXT_FIRST, str_cut(text, 0, at));
    conn_write_large(
        c, &(struct large_body){e->body, e->blob, "body", http_stream_framing(h), e->mark});
    write_part(c, h, WEBSOCKET_TEXT_LAST, str_cut(text, at, text.n));
}

/* False: `since`, and the disk has not told yet where that is. */
static bool
place(struct conn *c, struct http_conn *h, struct str *cursor)
{
    if (!http_poll_cursor(c, h, cursor))
        return false;
    h->poll->sent_cursor_hash = cursor_note(&h->cursor.vector, h->cursor.stamp);
    return true;
}

static void
say_place(struct conn *c, struct http_conn *h)
{
    bool       sse = h->poll->kind == HTTP_POLL_SSE;
    struct str cursor;
    if (!place(c, h, &cursor))
        return;
    buf_reset(&h->text);
    render(&h->text, sse ? STR("id: ") : STR("{\"cursor\":\""));
    render(&h->text, cursor);
    render(&h->text, sse ? STR("\nevent: cursor\ndata: {}\n\n") : STR("\"}\n"));
    say(c, h);
}

static void
say_gap(struct conn *c, struct http_conn *h, const struct entry *gap)
{
    bool       sse = h->poll->kind == HTTP_POLL_SSE;
    struct str cursor;
    CHECK(place(c, h, &cursor)); /* it was pulled from there */
    buf_reset(&h->text);
    if (sse) {
        render(&h->text, STR("id: "));
        render(&h->text, cursor);
    }
    render(&h->text, sse ? STR("\nevent: gap\ndata: ") : STR("{\"gap\":"));
    render_gap(&h->text, gap);
    if (!sse) {
        render(&h->text, STR(",\"cursor\":\""));
        render(&h->text, cursor);
    }
    render(&h->text, sse ? STR("\n\n") : STR("\"}\n"));
    say(c, h);
}

void
http_stream_write_message(struct conn *c, struct http_conn *h, enum http_poll_kind kind,
                          const struct entry *e, struct str cursor)
{
    bool   sse       = kind == HTTP_POLL_SSE;
    bool   is_shared = conn_must_share_body(c, e);
    size_t at        = 0;
    buf_reset(&h->text);
    if (sse && cursor.n > 0) {
        render(&h->text, STR("id: "));
        render(&h->text, cursor);
        render(&h->text, STR("\n"));
    }
    render(&h->text, sse ? STR("data: ") : STR(""));
    if (is_shared)
        render_message_around(&h->text, e, sse ? STR("") : cursor, &at);
    else
        render_message(&h->text, e, sse ? STR("") : cursor);
    render(&h->text, sse ? STR("\n\n") : STR("\n"));
    if (is_shared)
        say_around(c, h, e, at);
    else
        say(c, h);
}

static void
set_timer(struct conn *c, struct http_conn *h)
{
    struct mono next_look = mono_after(server_now(conn_server(c)), UNREADY_PING_MS);
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_min(next_look, h->poll->ping_at));
}

static void
ping_later(struct conn *c, struct http_conn *h)
{
    h->poll->ping_at = mono_after(server_now(conn_server(c)), PING_MS);
    set_timer(c, h);
}

/* A gap or a long message.  Notes its place; what is live has none. */
static uint64_t
say_entry(struct conn *c, const struct entry *e)
{
    struct http_conn *h      = conn_state(c);
    struct str        cursor = STR("");
    if (e->gap_to != 0) {
        say_gap(c, h, e);
    } else {
        CHECK(e->live != 0 || place(c, h, &cursor)); /* as in say_gap() */
        http_stream_write_message(c, h, h->poll->kind, e, cursor);
    }
    return e->live != 0 ? 0 : h->poll->sent_cursor_hash;
}

void
http_stream_pull(struct conn *c, struct http_conn *h)
{
    uint64_t placed = server_deliver(c, h->poll->sub, choose_format(h), say_entry);
    if (placed != 0)
        h->poll->sent_cursor_hash = placed;
    if (!h->poll->sent_cursor_hash)
        say_place(c, h);
    http_cursor_forget(h);
}

struct str
http_stream_type(enum http_poll_kind kind)
{
    return kind == HTTP_POLL_SSE ? STR("text/event-stream") : STR("application/x-ndjson");
}

void
http_stream_begin(struct conn *c, struct http_conn *h)
{
    http_write_stream_head(c, &h->as, http_stream_type(h->poll->kind));
    say_place(c, h);
    ping_later(c, h);
    http_stream_pull(c, h);
}

void
http_stream_ping(struct conn *c, struct http_conn *h)
{
    bool       sse  = h->poll->kind == HTTP_POLL_SSE;
    uint64_t   said = h->poll->sent_cursor_hash;
    struct str cursor;
    ping_later(c, h);
    if (!conn_has_room(c))
        return; /* who does not read gets no pings either */
    if (sse) {
        buf_reset(&h->text);
        render(&h->text, STR(":\n\n"));
        say(c, h);
    }
    if (!sse || (http_poll_cursor(c, h, &cursor) &&
                 cursor_note(&h->cursor.vector, h->cursor.stamp) != said))
        say_place(c, h);
    http_cursor_forget(h);
}

void
http_stream_on_timer(struct conn *c, struct http_conn *h)
{
    const struct server *s = conn_server(c);
    if (mono_reached(server_now(s), h->poll->ping_at) || server_readiness(s).is_relieved)
        http_stream_ping(c, h);
    else
        set_timer(c, h);
}
