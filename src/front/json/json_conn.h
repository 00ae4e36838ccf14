/* json_conn.h - the state of a JSON socket (docs/reference/JSON.md), private to the files of this
 * folder.
 *
 * A client sends JSON objects over TCP, and need not wait for one answer before it sends the next
 * request.  The answers must leave in the order of the requests, although a publish waits for the
 * disk while an error is known at once.  Each connection therefore has a queue of pending answers.
 * If a client sends a publish and then an invalid request, the error waits in the queue until the
 * publish is acknowledged.
 *
 * A request that cannot be handled yet returns BUSY.  It stays in the input, the connection stops
 * parsing, and resume() (front.h) starts with the same request again.
 *
 *   json.c          finds the objects in the input and dispatches them; subscriptions and logins
 *   json_request.c  decodes one object
 *   json_pending.c  the queue of pending answers
 *   json_publish.c  publishes, from the request to its answer
 *   json_groups.c   work groups
 *
 * The functions run on the loop's thread, and `j` is always the state of the connection `c`.
 * Answers are appended to the connection's output, which leaves at the end of the turn. */
#ifndef FRONT_JSON_JSON_CONN_H
#define FRONT_JSON_JSON_CONN_H

#include "codec/json.h"
#include "front/front.h"
#include "front/json/json_request.h"
#include "front/background_work.h"
#include "front/refusal.h"

enum { JSON_KEEP_BYTES = 64 << 10 }; /* an empty buffer keeps at most this much memory */

struct json_take;

/* The kinds of pending answers.  Each has a text in json_conn.texts.  "ref" is the client's own tag
 * for a request, which the answer repeats. */
enum json_pending_kind {
    PENDING_PUBLISH, /* waits for the outcome of a publish; the text is the ref */
    PENDING_TEXT,    /* is complete, and waits for earlier answers; the text is the whole line */
    /* Waits until a change to a work group, or the settling of its messages, is on disk.  The text
     * is the ref, followed by the prepared answer for the case of success. */
    PENDING_GROUP,
    /* Waits for the messages of a take, or for the answers of other brokers.  The text is the ref.
     * Later requests stay in the input meanwhile, so only errors for unreadable input can be queued
     * behind this item. */
    PENDING_TAKE,
};

/* One item in the queue of pending answers. */
struct json_pending {
    struct wall publish_at;      /* PUBLISH: when subscribers get the message; 0: at once */
    uint32_t    text_n, request; /* the length of the text; the request's number, for the log */
    uint16_t    ref_n;           /* GROUP: the length of the ref at the start of the text */
    /* `kind` is an enum json_pending_kind.  `causal` is an enum causal (front/render.h): whether
     * the messages that the publish named in "after" arrived in time, if it named any. */
    uint8_t kind, causal;
    bool    ack; /* PUBLISH: the client wants an acknowledgement of success */
};

/* The progress of a publish with "after", which waits until this broker has all messages that the
 * given cursor covers. */
enum after { AFTER_NONE, AFTER_WAITING, AFTER_COVERED, AFTER_GIVEN_UP };

enum json_copies_state {
    JSON_COPIES_NONE,
    JSON_COPIES_STORING, /* the message is on its way to this broker's disk */
    JSON_COPIES_STORED,  /* the message is stored; resume() starts the wait for copies */
    JSON_COPIES_AWAITED, /* waiting for the copies on other brokers */
};

/* A publish that asks for more than one copy.  It is the last item in the queue, because the
 * connection handles no further request until this one is answered. */
struct json_copies {
    enum json_copies_state state;
    int                    wanted; /* the number of copies, as in struct await_args */
    struct mono            deadline;
    struct outcome         outcome;
};

enum { JSON_AWAIT_AFTER, JSON_AWAIT_COPIES }; /* the refs for server_await() */

/* The end of each error message about a missing right. */
#define JSON_ASK_FOR_IT "log in, or ask an administrator for it"

/* A subscription.  Its messages must not overtake its "subscribed" answer, so they are held back
 * until pending_first reaches `not_before`. */
struct json_sub {
    struct sub *sub;
    uint64_t    not_before; /* 0: the messages are not held back */
};

/* A large object that another thread is decoding.  The job owns the connection's input buffer until
 * it is done. */
struct json_reading {
    struct background_work work;
    struct conn           *conn; /* NULL: the connection has closed */
    /* `in` is the input, and `room` has the unescaped strings.  A large message without escapes is
     * not in `room`, so the thread copies it to `body`.  The server can then take over a buffer
     * with the message, and the loop need not copy it. */
    struct buf          in, room, body;
    struct str          object;
    struct json_request request;
    enum err            err;
    const char         *why;
    bool                is_done;
};

/* The state of one connection, as conn_state() returns it. */
struct json_conn {
    struct json_reading *reading;     /* a large object being decoded or not yet handled; or NULL */
    bool                 reads_large; /* the next object is large, and its job is yet to start */
    struct json_scan     scan;
    struct buf           in; /* input that is not consumed yet */
    /* The offset and length of a complete object that was found in the input and is not handled
     * yet.  object_n is 0 if there is none. */
    size_t               object_at, object_n;
    struct buf           room;    /* the unescaped strings of the current request */
    struct json_pending *pending; /* the queue of pending answers, a ring */
    /* The numbers of the first item and of the next free one.  Both only grow, and the index of an
     * item is its number % pending_cap. */
    uint64_t   pending_first, pending_next;
    uint32_t   pending_cap;
    struct buf texts;  /* the texts of the pending items, one after another */
    bool       paused; /* parsing has stopped until resume() */
    enum after after;
    struct buf after_covered; /* the last "after" cursor that was found to be covered */
    /* The requests in the first `after_bytes` of the input had all arrived when one of them began
     * to wait for "after".  They share the deadline `after_end`, so that ten such requests wait for
     * one timeout in all, and not for ten in a row. */
    struct mono        after_end;
    size_t             after_bytes;
    size_t             left; /* input bytes from the start of the current object on */
    struct json_copies copies;
    struct json_sub   *sub; /* NULL, or an array of SUBSCRIPTIONS_PER_CONN */
    uint32_t           sub_count;
    uint32_t           held;      /* the number of subscriptions with a `not_before` */
    struct sub        *delivered; /* the subscription whose messages are being written */
    struct json_take  *take;      /* the pending take or query for workers; or NULL */
    uint32_t           tag;       /* the cluster's tag in cursors */
    uint32_t           requests;  /* the number of requests handled so far */
    struct vector      vector;    /* scratch */
    struct buf         cursor;    /* scratch for cursors, headers and answers */
};

/* ---- json_pending.c ---- */

/* Returns the number of pending answers. */
uint64_t json_pending_count(const struct json_conn *j);

/* Appends an item to the queue, with a copy of `text`, and sets its `text_n`.  The queue grows as
 * needed.  `text` must not point into j->texts. */
void json_pending_add(struct json_conn *j, struct json_pending item, struct str text);

/* Returns the text of the first item, borrowed until the queue changes.  The queue must not be
 * empty. */
struct str json_pending_text(const struct json_conn *j);

/* Removes the first item and its text, and sends nothing.  The queue must not be empty. */
void json_pending_drop(struct json_conn *j);

/* Sends and removes the complete answers (PENDING_TEXT) at the front of the queue. */
void json_pending_flush(struct conn *c, struct json_conn *j);

/* Sends `line` as the answer to the current request, or queues a copy if earlier answers are
 * pending.  `line` includes its newline, and must not point into j->texts. */
void json_reply(struct conn *c, struct json_conn *j, struct str line);

/* Answers the current request, through json_reply(), with an error whose text is `why`, and logs
 * the refusal.  `ref` is the client's tag as JSON text, or empty.  The function overwrites
 * j->cursor, so neither `why` nor `ref` may point into that buffer. */
void json_reply_error(struct conn *c, struct json_conn *j, const char *why, struct str ref);

/* Like json_reply_error(), but reports the refusal as `r`, or not at all if `r` is NULL. */
void json_refuse(struct conn *c, struct json_conn *j, const struct refusal *r, const char *why,
                 struct str ref);

/* Reports to the log that a request was refused because of `why`.  `request` is the request's
 * number on this connection, from 1. */
void json_trace_refusal(struct conn *c, uint32_t request, const char *why);

/* ---- json.c ---- */

/* Removes the first pending item, whose answer the caller has written.  Then sends the answers that
 * waited for it, which may free j->take, and schedules resume() if a paused connection can
 * continue.  Finishes the connection if the client has ended its input and no request or
 * subscription is left. */
void json_answered(struct conn *c, struct json_conn *j);

/* ---- json_publish.c ---- */

/* Handles a publish request; *r need not outlive the call.  Returns OK if the request is consumed:
 * its answer, which may be an error, has been written or is pending.  Returns BUSY if the request
 * has to wait; pass it again after resume().  There is no other result.  The server may take over
 * the buffer that holds a large message (publish.h). */
MUST_USE enum err json_publish(struct conn *c, struct json_conn *j, const struct json_request *r);

/* Handles the outcome of the publish that is first in the queue.  It writes the error, or the
 * acknowledgement if the client wants one, and calls json_answered().  But if the message was
 * stored and the client has asked for more copies, the item stays in the queue, and the function
 * only schedules resume(), which calls json_publish_resume(). */
void json_publish_answer(struct conn *c, struct json_conn *j, const struct outcome *o);

/* Starts the wait for copies if a publish is in the state JSON_COPIES_STORED, and otherwise does
 * nothing.  The publish may be answered inside this call: if the copies exist already, or if the
 * server has no room for another wait. */
void json_publish_resume(struct conn *c, struct json_conn *j);

/* Answers the publish whose wait for copies has ended, and calls json_answered().  `copies` brokers
 * have the message, and `reached` says whether those are as many as the client wanted.  A client
 * that wants no acknowledgement gets an answer only if `reached` is false.  The state must be
 * JSON_COPIES_AWAITED. */
void json_publish_copied(struct conn *c, struct json_conn *j, bool reached, uint32_t copies);

/* Returns the static, plain text that explains to the client why a publish, or a write for a work
 * group, failed with `e`.  UNKNOWN, DENIED, FULL and REFUSED each have their own text.  Any other
 * value gets the text for LIMIT, "the message does not fit: make it smaller". */
const char *json_failure(enum err e);

/* Like json_failure(), but returns the engine's own explanation (feature.h) for UNAVAILABLE,
 * UNKNOWN and FULL if there is one, and PUBLISH_KEY_REUSED for INVALID.  Use the text at once,
 * because the engine's explanation can change. */
const char *json_engine_failure(const struct conn *c, enum err e);

/* ---- json_groups.c ---- */

/* Handles a request about a work group (docs/reference/WORK.md).  The engine must have
 * FEATURE_GROUPS, and j->take must be NULL.  The function overwrites j->room and j->cursor.
 *
 * Returns OK if the request is consumed: its answer, which may be an error, has been written or is
 * pending.  Returns BUSY, with j->take still NULL, if the request has to wait; pass it again after
 * resume().
 *
 * A take sets j->take until it is answered, and so does a question to the other brokers. */
MUST_USE enum err json_group_call(struct conn *c, struct json_conn *j,
                                  const struct json_request *r);

/* Continues the PENDING_GROUP item that is first in the queue, given the outcome of its
 * write. */
void json_group_answer(struct conn *c, struct json_conn *j, const struct outcome *o);

/* Shortens the wait of the pending take to 200 ms from its start, because another request is
 * waiting behind it.  Does nothing if j->take is a question.  j->take must not be NULL. */
void json_take_hurry(struct conn *c, const struct json_conn *j);

/* If a take has finished and is now first in the queue, sends its answer, frees j->take and calls
 * json_answered().  Otherwise does nothing; j->take may be NULL. */
void json_take_resume(struct conn *c, struct json_conn *j);

/* Ends the pending take, whose waiting time is over.  The answer is sent now, or by
 * json_take_resume() if earlier answers are pending.  If messages are still on their way, the
 * function only sets the connection's deadline to 200 ms from now, to be called again then.
 * j->take must not be NULL. */
void json_take_deadline(struct conn *c, struct json_conn *j);

/* Gives the messages of a finished take back to their group if the answer was never sent.  The
 * front's gone() calls this, before json_take_close().  j->take may be NULL. */
void json_take_gone(struct conn *c, const struct json_conn *j);

/* Frees j->take, if there is one, and sets it to NULL.  It does not send an answer, remove the
 * take's pending item or cancel the wait for messages. */
void json_take_close(struct json_conn *j);

#endif
