/* http_poll.h - reads of messages: a long poll ends with one answer, a stream never. */
#ifndef FRONT_HTTP_HTTP_POLL_H
#define FRONT_HTTP_HTTP_POLL_H

#include "front/http/http.h"
#include "front/http/page_draft.h"

enum http_poll_kind { HTTP_POLL_ONCE, HTTP_POLL_SSE, HTTP_POLL_NDJSON };

/* A read that is being carried out. */
struct http_poll {
    enum http_poll_kind      kind;
    struct sub              *sub;
    struct parcel           *start;        /* ONCE: the answer's first message, if that is shared */
    struct buf               body;         /* ONCE: the rest, up to its last message */
    struct page_draft        draft;        /* ONCE: messages behind `body` */
    bool                     is_undrafted; /* ONCE: a message did not fit into the draft */
    struct buf               gaps;         /* ONCE: JSON, comma separated */
    size_t                   room;         /* ONCE: for both */
    struct large_body_insert large;        /* ONCE: of the last message, in `body` */
    uint32_t                 count, limit; /* of messages */
    bool                     patient, skips; /* wait > 0; skip_rest=1: the rest is counted */
    uint64_t                 skipped;
    bool                     uncovered; /* covered=1, and the cursor is not covered (yet) */
    bool                     settled;   /* the wait for that is over: resume() goes on */
    bool                     hurried;   /* something was found: the rest may take MORE_MS */
    uint64_t    sent_cursor_hash;       /* a stream: hash of the last place said; 0: none yet */
    struct mono deadline;
};

void http_poll_ready(struct conn *c, struct http_conn *h);
void http_poll_awaited(struct conn *c, struct http_conn *h, bool reached);
void http_poll_deadline(struct conn *c, struct http_conn *h);
void http_poll_resume(struct conn *c, struct http_conn *h);
void http_poll_close(struct http_conn *h);
/* Where a client goes on that has all that was pulled; borrowed as http_cursor_text(). */
bool http_poll_cursor(struct conn *c, struct http_conn *h, struct str *cursor);
void http_poll_doubted(struct conn *c, struct http_conn *h); /* the client may be gone */

/* ---- streams ---- */

struct str http_stream_type(enum http_poll_kind kind);
/* The head, and where it begins. */
void http_stream_begin(struct conn *c, struct http_conn *h);
void http_stream_pull(struct conn *c, struct http_conn *h);
/* Something every 15 s, so that nobody on the way takes the connection for dead. */
void http_stream_ping(struct conn *c, struct http_conn *h);

#endif
