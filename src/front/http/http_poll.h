/* http_poll.h - reading messages over HTTP: long polls and streams.
 *
 * GET /topics/{filter} opens a subscription, and the Accept header selects how the messages are
 * sent.  A long poll collects one page of messages, answers with the page and a cursor, and ends.
 * A stream, in Server-Sent Events or NDJSON, sends messages until the client disconnects.
 *
 * A client that comes from another broker may have a cursor that covers messages which this broker
 * does not have yet.  With the parameter covered=1, the read first waits for those messages, and is
 * answered with 409 if they do not arrive in time.
 *
 * Long polls and streams keep their state in h->poll, and a connection runs one read at a time.
 * The HTTP front passes the server's callbacks (front.h) on to the functions below.  http_poll.c
 * implements the request and the long poll, and http_stream.c the streams.
 *
 * h->poll is NULL while no read is running.  A function that answers a long poll also frees
 * h->poll, so check the pointer again after such a call. */
#ifndef FRONT_HTTP_HTTP_POLL_H
#define FRONT_HTTP_HTTP_POLL_H

#include "front/http/http.h"
#include "front/http/page_draft.h"

/* HTTP_POLL_ONCE is a long poll; the other two are streams. */
enum http_poll_kind { HTTP_POLL_ONCE, HTTP_POLL_SSE, HTTP_POLL_NDJSON };

/* The state of a read.  Members marked ONCE are used only by long polls, whose page consists of
 * `start`, `body` and `draft`, in this order. */
struct http_poll {
    enum http_poll_kind kind;
    struct sub         *sub;
    struct mono         ping_at; /* a stream's next keep-alive */
    /* ONCE: the encoded beginning of the page, with its first message.  Polls that begin with the
     * same message share these bytes (conn_page_start()).  NULL if the page is empty, or the first
     * message is shorter than SHARED_BODY_BYTES or is large. */
    struct parcel    *start;
    struct buf        body;  /* ONCE: the messages that the loop has encoded */
    struct page_draft draft; /* ONCE: the messages that a thread will encode */
    /* ONCE: a message did not fit the draft, so drafting has ended. */
    bool       is_undrafted;
    struct buf gaps; /* ONCE: the gaps as JSON, separated by commas */
    size_t     room; /* ONCE: the bytes that messages and gaps may take together */
    /* ONCE: a large message ends the page, and its content is not copied to the buffer `body`.
     * This member holds the content, and the offset in that buffer at which it is to be sent. */
    struct large_body_insert large;
    /* `count` is the number of messages in the page, and `limit` the most that the client wants. */
    uint32_t count, limit;
    /* `patient`: the client waits for messages (wait > 0).  `skips`: messages beyond the limit are
     * only counted (skip_rest=1). */
    bool     patient, skips;
    uint64_t skipped; /* the number of messages that `skips` has left out */
    /* The request has covered=1, and this broker lacks messages that the client's cursor covers. */
    bool uncovered;
    /* The wait for covered=1 is in its second step: the messages are here, but not on disk yet. */
    bool awaits_disk;
    /* The wait for covered=1 has ended, and resume() has not continued yet. */
    bool settled;
    /* The page has content, and more is being read from the disk.  The timer has been set to answer
     * within 100 ms, even if that read has not finished. */
    bool hurried;
    /* Streams: the hash of the last cursor that was sent, from cursor_note(); 0: none was sent. */
    uint64_t    sent_cursor_hash;
    struct mono deadline; /* the end of the time that the client is willing to wait */
};

/* Answers the current request with a stream of this kind, or with an error.  h->poll is NULL. */
void http_poll_start_stream(struct conn *c, struct http_conn *h, enum http_poll_kind kind,
                            const struct subscribe_args *from);

/* Pulls the messages that the subscription has ready.  Does nothing if h->poll is NULL, or while
 * the read waits for covered=1.  A stream sends the messages.  A long poll adds them to its page,
 * and answers at once if the page is full.  Otherwise the first of these cases applies:
 *
 * - If the subscription's time in this turn is used up, the poll continues in the next turn.
 * - If the page has a message or a gap, and more has to be read from the disk, the poll waits for
 *   that, but for at most 100 ms in all.
 * - If the page has a message or a gap, the poll answers.
 * - With wait=0, the poll answers with an empty page once it has caught up. */
void http_poll_ready(struct conn *c, struct http_conn *h);

/* Records the result of the wait that covered=1 asks for, and schedules resume().  `reached` is
 * true if this broker now has all messages that the client's cursor covers.  Does nothing if
 * h->poll is NULL. */
void http_poll_awaited(struct conn *c, struct http_conn *h, bool reached);

/* Sets *cursor to the cursor with which a client continues after all messages pulled so far.  The
 * text is valid until the next call of this function, of another function here that writes to the
 * client, or of http_cursor_text() or http_cursor_forget().  h->poll must not be NULL.
 *
 * Returns false and leaves *cursor unchanged if the read starts at a time (since=), and the
 * position for that time has not been read from disk yet. */
bool http_poll_cursor(struct conn *c, struct http_conn *h, struct str *cursor);

/* Sends something harmless to find out whether the client is still there.  h->poll may be NULL.  A
 * running stream sends a ping.  Every other answer begins with "HTTP/1.1 ", so the function can
 * send one byte of the next answer in advance.  It does so in three cases: a read is waiting, a
 * request for a work group is waiting, or the client has ended its input.  It sends nothing during
 * POST /topics or a topic list. */
void http_poll_doubted(struct conn *c, struct http_conn *h);

/* ---- streams: except for the first four functions, h->poll must be a stream ---- */

/* Returns the static Content-Type for a stream.  `kind` is HTTP_POLL_SSE or HTTP_POLL_NDJSON. */
struct str http_stream_type(enum http_poll_kind kind);

/* Returns the wrapping of the current response, if that has no length. */
enum piece_framing http_stream_framing(const struct http_conn *h);

/* These two write a text or a message to a response that has begun.  `cursor` may be empty. */
void http_stream_write(struct conn *c, const struct http_conn *h, struct str text);
void http_stream_write_message(struct conn *c, struct http_conn *h, enum http_poll_kind kind,
                               const struct entry *e, struct str cursor);

/* Writes the response head and the starting cursor, starts the ping timer, and sends the messages
 * that are ready.  Call it once, after subscribing.  If the starting cursor is not known yet (see
 * http_poll_cursor()), a later http_stream_pull() sends it. */
void http_stream_begin(struct conn *c, struct http_conn *h);

/* Sends the messages that are ready, as far as the connection has room.  The server calls the
 * front's ready() again for the rest. */
void http_stream_pull(struct conn *c, struct http_conn *h);

/* Sends a keep-alive and sets the timer for the next one in 15 s, so that proxies do not close the
 * connection as idle.  The keep-alive includes the cursor; with SSE, only if the cursor has moved.
 * If conn_has_room() is false, the function only sets the timer. */
void http_stream_ping(struct conn *c, struct http_conn *h);
/* Sends the keep-alive if it is due.  A broker that has given way to a better one sends it every
 * 3 s, because our clients check /readyz at each keep-alive, and then move. */
void http_stream_on_timer(struct conn *c, struct http_conn *h);

#endif
