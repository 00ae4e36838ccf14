/* json_conn.h - what the files of the JSON protocol share; nobody else includes it.
 *
 *   json.c          objects in, and what they ask for
 *   json_pending.c      answers, in the order of the requests
 *   json_groups.c   work groups
 *   json_publish.c  publishes, from the request to its answer
 *   json_request.c  what one object says */
#ifndef FRONT_JSON_JSON_CONN_H
#define FRONT_JSON_JSON_CONN_H

#include "codec/json.h"
#include "front/front.h"
#include "front/json/json_request.h"
#include "front/background_work.h"

enum { JSON_KEEP_BYTES = 64 << 10 }; /* of memory that lies empty */

struct json_take;

enum json_pending_kind {
    PENDING_PUBLISH, /* its text is the `ref` */
    PENDING_TEXT,    /* ... the whole line */
    PENDING_GROUP,   /* ... the `ref`, and the line for when it is on disk */
    PENDING_TAKE,    /* ... the `ref`; behind it stand only mistakes */
};

struct json_pending {
    struct wall publish_at; /* PUBLISH: when readers get the message; 0: at once */
    uint32_t    text_n, request;
    uint16_t    ref_n;        /* GROUP: of the text */
    uint8_t     kind, causal; /* enum json_pending_kind, enum causal */
    bool        ack;
};

enum after { AFTER_NONE, AFTER_WAITING, AFTER_COVERED, AFTER_GIVEN_UP };

enum json_copies_state {
    JSON_COPIES_NONE,
    JSON_COPIES_STORING, /* the message is on its way to this broker's disk */
    JSON_COPIES_STORED,  /* the wait for copies begins in resume() */
    JSON_COPIES_AWAITED,
};

/* A publish that asks for more than one copy.  It is the last item of `due`: the connection carries
 * out no further request until it is answered. */
struct json_copies {
    enum json_copies_state state;
    int                    wanted; /* as in struct await_args */
    struct mono            deadline;
    struct outcome         outcome;
};

enum { JSON_AWAIT_AFTER, JSON_AWAIT_COPIES }; /* the refs of server_await() */

#define JSON_ASK_FOR_IT "log in, or ask an administrator for it"

struct json_sub {
    struct sub *sub;
    uint64_t    not_before; /* of the ring: its `subscribed` must leave first; 0: free to go */
};

/* A long object is read on another thread, which has the input meanwhile. */
struct json_reading {
    struct background_work work;
    struct conn           *conn;           /* NULL: it is gone */
    struct buf             in, room, body; /* body: of a message that was not unescaped */
    struct str             object;
    struct json_request    request;
    enum err               err;
    const char            *why;
    bool                   is_done;
};

struct json_conn {
    struct json_reading *reading; /* NULL: none is under way, or waits to be carried out */
    bool                 reads_large;
    struct json_scan     scan;
    struct buf           in;                  /* not taken yet */
    size_t               object_at, object_n; /* found at the front of the input and still to do */
    struct buf           room;                /* what was unescaped */
    struct json_pending *pending;
    uint64_t    pending_first, pending_next; /* both only rise; index = number % pending_cap */
    uint32_t    pending_cap;
    struct buf  texts;
    bool        paused;
    enum after  after;
    struct buf  after_covered; /* text of the last `after` that was found covered */
    struct mono after_end;     /* so long waits what is in the first after_bytes of the ... */
    size_t      after_bytes;   /* ... input: it was here when that wait began */
    size_t      left;          /* of the input, from the object on that is carried out */
    struct json_copies copies;
    struct json_sub   *sub; /* SUBSCRIPTIONS_PER_CONN of them, or NULL */
    uint32_t           sub_count;
    uint32_t           held; /* of them, with a not_before */
    struct sub        *delivered;
    struct json_take  *take; /* NULL: it waits for no messages of a work group */
    uint32_t           tag;
    uint32_t           requests; /* carried out so far */
    struct vector      vector;   /* scratch */
    struct buf         cursor;   /* scratch, also for headers */
};

/* ---- json_pending.c ---- */

uint64_t json_pending_count(const struct json_conn *j);
void     json_pending_add(struct json_conn *j, struct json_pending item, struct str text);
/* The text of the first item, borrowed until json_pending_drop(). */
struct str json_pending_text(const struct json_conn *j);
void       json_pending_drop(struct json_conn *j);
/* Lines that stood behind a publish and are free to leave. */
void json_pending_flush(struct conn *c, struct json_conn *j);
/* An answer that is known at once; `line` is no part of j->texts. */
void json_reply(struct conn *c, struct json_conn *j, struct str line);
/* Of the request that comes next. */
void json_reply_error(struct conn *c, struct json_conn *j, const char *why, struct str ref);
void json_trace_refusal(const struct conn *c, uint32_t request, const char *why);

/* ---- json.c ---- */

/* The first item of `due` was answered: go on. */
void json_answered(struct conn *c, struct json_conn *j);

/* ---- json_publish.c ---- */

/* BUSY: it has to wait. */
MUST_USE enum err json_publish(struct conn *c, struct json_conn *j, const struct json_request *r);
/* The first item of `due` is a publish, and this is its outcome. */
void json_publish_answer(struct conn *c, struct json_conn *j, const struct outcome *o);
/* Begins to wait for copies of a message that was stored. */
void json_publish_resume(struct conn *c, struct json_conn *j);
/* That wait has ended. */
void json_publish_copied(struct conn *c, struct json_conn *j, bool reached, uint32_t copies);
/* Why a publish was refused, or may have failed. */
const char *json_failure(enum err e);
/* The same, in the words of the engine if it has its own. */
const char *json_engine_failure(const struct conn *c, enum err e);

/* ---- json_groups.c ---- */

/* BUSY: it has to wait. */
MUST_USE enum err json_group_call(struct conn *c, struct json_conn *j,
                                  const struct json_request *r);
/* What was settled, or a group that was made, is on disk, or is not. */
void json_group_answer(struct conn *c, struct json_conn *j, const struct outcome *o);
/* Something stands behind it: it waits no longer than it must. */
void json_take_hurry(struct conn *c, const struct json_conn *j);
/* What stood before it was answered. */
void json_take_resume(struct conn *c, struct json_conn *j);
void json_take_deadline(struct conn *c, struct json_conn *j);
/* The client is gone. */
void json_take_gone(struct conn *c, const struct json_conn *j);
void json_take_close(struct json_conn *j);

#endif
