/* http_poll.h - reading messages over HTTP: long polls and streams.
 *
 * GET /topics/{filter} opens a subscription, and the Accept header selects how the messages are
 * sent.  A long poll collects one page of messages, answers with the page and a cursor, and ends.
 * A stream, in Server-Sent Events or NDJSON, sends messages until the client disconnects.
 *
 * Both keep their state in h->poll, and a connection runs one read at a time.  The HTTP front
 * passes the server's callbacks (front.h) on to the functions below.  http_poll.c implements the
 * request and the long poll, and http_stream.c the streams. */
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
    struct parcel      *start; /* ONCE: the first message, if other polls share it; or NULL */
    struct buf          body;  /* ONCE: the messages that the loop has encoded */
    struct page_draft   draft; /* ONCE: the messages that a thread will encode */
    /* ONCE: a message did not fit the draft, so drafting has ended. */
    bool       is_undrafted;
    struct buf gaps; /* ONCE: the gaps as JSON, separated by commas */
    size_t     room; /* ONCE: the bytes that messages and gaps may take together */
    /* ONCE: the last message's body, if large, and its offset in `body`. */
    struct large_body_insert large;
    /* Messages in the page, and the most that the client wants. */
    uint32_t count, limit;
    /* `patient`: the client waits for messages (wait > 0).  `skips`: messages beyond the limit are
     * only counted (skip_rest=1). */
    bool     patient, skips;
    uint64_t skipped; /* the number of those messages */
    /* covered=1, and this broker lacks messages that the cursor covers. */
    bool uncovered;
    /* The wait for those messages has ended; resume() continues. */
    bool settled;
    /* The page has content, so the search for more ends within 100 ms. */
    bool        hurried;
    uint64_t    sent_cursor_hash; /* streams: cursor_note() of the last cursor sent; 0: none */
    struct mono deadline;         /* the end of the time that the client is willing to wait */
};

/* Pulls the messages that the subscription has ready.  A long poll adds them to its page, and
 * answers once the page is full or no more messages are ready; a stream sends them. */
void http_poll_ready(struct conn *c, struct http_conn *h);

/* Records the result of the wait that covered=1 asks for, and schedules resume().  `reached` is
 * true if this broker now has all messages that the client's cursor covers. */
void http_poll_awaited(struct conn *c, struct http_conn *h, bool reached);

/* Handles the timer HTTP_TIMER_POLL.  A long poll answers with the messages that it has, and a
 * stream sends a ping.  Work groups and topic lists use the same timer, and the function passes it
 * on to them. */
void http_poll_deadline(struct conn *c, struct http_conn *h);

/* Continues after http_poll_awaited(): starts to read if the cursor is covered, and otherwise
 * answers 409.  Does nothing at other times.  h->poll must not be NULL. */
void http_poll_resume(struct conn *c, struct http_conn *h);

/* Frees the state of the read, and of a topic list, if there is any.  It neither answers nor ends
 * the subscription. */
void http_poll_close(struct http_conn *h);

/* Sets *cursor to the cursor with which a client continues after all messages pulled so far.  The
 * text is valid until the next call of this function or of http_cursor_text().  Returns false if
 * the read starts at a time (since=), and the position for that time has not been read from disk
 * yet. */
bool http_poll_cursor(struct conn *c, struct http_conn *h, struct str *cursor);

/* Sends something harmless to find out whether the client is still there: a ping on a stream, or
 * else an early byte of the coming answer. */
void http_poll_doubted(struct conn *c, struct http_conn *h);

/* ---- streams ---- */

/* Returns the Content-Type for a stream of this kind. */
struct str http_stream_type(enum http_poll_kind kind);

/* Writes the response head and the starting cursor, starts the ping timer, and sends the messages
 * that are ready. */
void http_stream_begin(struct conn *c, struct http_conn *h);

/* Sends the messages that are ready, as far as the connection has room. */
void http_stream_pull(struct conn *c, struct http_conn *h);

/* Sends a keep-alive and sets the timer for the next one in 15 s, so that proxies do not close the
 * connection as idle.  The keep-alive includes the cursor; with SSE, only if the cursor has moved.
 * A client that is not reading gets none. */
void http_stream_ping(struct conn *c, struct http_conn *h);

#endif
