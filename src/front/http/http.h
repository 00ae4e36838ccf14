/* http.h - what the parts of the HTTP face share.  docs/reference/HTTP.md.
 *
 * A request stays in the input until it is carried out: a handler that says BUSY is
 * called again with it.  Publishes may overlap; they stand in `due` until answered.
 * Every other call is solo: it begins when `due` is empty and nothing is taken from the
 * input before http_reply() ended it.  So answers keep the order of the requests. */
#ifndef FRONT_HTTP_HTTP_H
#define FRONT_HTTP_HTTP_H

#include "codec/http.h"
#include "codec/http_body.h"
#include "codec/http_write.h"
#include "core/types/types_retained.h"
#include "front/front.h"
#include "front/http/http_login.h"
#include "front/http/parameters.h"
#include "front/http/text_cache.h"

enum {
    HTTP_DUE_MAX           = 64,   /* publishes of a conn that are not answered: then it waits */
    HTTP_AFTER_WAIT_MS     = 1000, /* for what Hearsay-After covers */
    HTTP_BODY_MS           = 300000,
    HTTP_KEEP_BYTES        = 64 << 10, /* of a buffer's memory, once it is empty */
    HTTP_CURSOR_HEADER_MAX = 8 << 10,  /* a longer one stands in the body of an answer alone */
    /* Of a GET: parameters that are too long for a head; 413 beyond it. */
    HTTP_FORM_BYTES_MAX = CURSOR_BYTES_MAX + HTTP_HEAD_BYTES_MAX,
};

/* How the next answer is to be framed; from its request. */
struct http_reply_as {
    uint8_t    version_minor;
    bool       keep_alive;
    bool       head;           /* no body, please */
    bool       unread;         /* a body came with it that has no use here */
    bool       ignores_topics; /* it names further topics for a work group that keeps its one */
    bool       coded;          /* it is refused because its body is compressed */
    bool       is_influx;      /* its client expects errors in InfluxDB's form */
    bool       has_login_form; /* its client is the web UI, which asks for a login itself */
    uint32_t   request;        /* its number, from 1 */
    struct str origin;         /* one of those in `cors`, or empty */
};

struct http_ask {
    const struct http_request *request;
    struct str                 param; /* what stands for {x}, not decoded */
    struct str                 body;
    struct str                 rest; /* of the input, behind this request */
    struct http_reply_as       as;
    struct arena              *arena; /* of a solo call; it lasts until the handler returns */
};

enum http_due_state {
    HTTP_DUE_STORE,  /* on its way to the disk */
    HTTP_DUE_STORED, /* copies are still to be waited for */
    HTTP_DUE_COPIES, /* they are */
    HTTP_DUE_DONE,
    HTTP_DUE_STATE_COUNT
};

/* A publish on its way to its answer. */
struct http_due {
    enum http_due_state  state;
    struct http_reply_as as;
    int                  copies_wanted; /* as in await_args */
    struct mono          deadline;
    bool                 causal;
    struct vector        after; /* of Hearsay-After, where it was not covered */
    uint64_t             after_stamp;
    struct outcome       outcome;
    struct wall          due; /* when it is published; 0: it was */
    bool                 reached;
    uint32_t             copies;
};

enum http_after { HTTP_AFTER_NONE, HTTP_AFTER_WAITING, HTTP_AFTER_COVERED, HTTP_AFTER_GIVEN_UP };
enum http_stage { HTTP_HEAD, HTTP_BODY, HTTP_WHOLE, HTTP_LINES };
enum http_timer { HTTP_TIMER_NONE, HTTP_TIMER_HEAD, HTTP_TIMER_BODY, HTTP_TIMER_POLL };

/* The events of a solo call that does not answer at once.  Its handler sets h->call, and perhaps
 * h->call_state.  The answer ends the call, and so does a handler that returns BUSY.  Each callback
 * has the meaning of the one with its name in struct front (front.h).  A call sets only the
 * callbacks for the events that it has requested. */
struct solo_call {
    /* Gets the outcome of each publish with HTTP_REF_CALL. */
    void (*answer)(struct conn *c, struct http_conn *h, const struct outcome *o);
    void (*latest)(struct conn *c, struct http_conn *h, uint64_t ref, enum err err,
                   const struct entry *newest);
    void (*standing)(struct conn *c, struct http_conn *h, enum err err, const struct page *page,
                     struct str next);
    void (*deadline)(struct conn *c, struct http_conn *h); /* of HTTP_TIMER_POLL */
    void (*resume)(struct conn *c, struct http_conn *h);
    void (*ready)(struct conn *c, struct http_conn *h);
    /* If this is NULL, the call keeps its rights until it answers. */
    void (*ousted)(struct conn *c, struct http_conn *h);
    size_t (*kept)(const struct http_conn *h);
    void (*close)(struct http_conn *h); /* frees the call's state */
    bool ends_with_input;               /* the client counts as gone once it has ended its side */
};

struct http_conn {
    struct buf           in; /* not taken yet */
    size_t               seen;
    enum http_stage      stage;
    struct http_body     framing;    /* BODY */
    struct buf           head, body; /* of a request that came in pieces */
    bool                 busy;       /* a solo call is being carried out */
    bool                 paused;     /* the request in front has to wait */
    bool                 lost;       /* the framing is lost: `problem`, then the end */
    bool                 last;       /* the client said that nothing follows (RFC 9112 9.6) */
    struct http_problem  problem;
    struct http_reply_as as, lost_as;         /* of the solo call; of what is lost, or would be */
    bool                 owes_continue;       /* BODY: a 100, once all before is answered */
    bool                 is_body_of_stranger; /* BODY: it may have only LOGIN_BYTES_MAX */
    enum http_timer      timer;
    uint64_t             granted_ms; /* HEAD, BODY: besides their time, for what came of it */
    bool                 is_early;   /* the current read has early=1 */
    enum http_after      after;
    struct vector        after_vector;
    uint64_t             after_stamp;
    struct http_due     *due; /* HTTP_DUE_MAX of them, or NULL */
    uint64_t             due_first, due_next;
    struct http_poll    *poll;         /* NULL: none */
    uint64_t             parked;       /* the subscription of the poll before; 0: none */
    struct http_socket  *socket;       /* NULL unless the connection has become a WebSocket */
    struct http_lines   *lines;        /* LINES */
    struct http_topics  *topics;       /* a list of them that is on its way; NULL: none */
    struct http_group   *group;        /* a call of a work group; NULL: none (http_groups.c) */
    uint32_t             user_answers; /* that records of users still get */
    bool                 user_waits, user_removed; /* for the last of them; one was removed */
    uint32_t             tag;
    uint32_t             requests; /* begun so far */
    bool                 counted;  /* the one in front is among them */
    struct http_problem  refusal;  /* of its login, which is tried once; status 0: none */
    struct buf           origin;   /* "host:port" of this broker, as messages carry it */
    char                *page;     /* see http_is_member_page(); NULL: none */
    struct cursor_cache  cursor;
    struct buf           text; /* scratch: a body being made */

    const struct solo_call *call; /* NULL if none is running */
    void                   *call_state;
    bool is_reading_range; /* the call awaits a range (http_range.h), and has sent nothing yet */

    /* The start of "METHOD PATH" of the request with the number `summary_of`, for the log.  The
     * query is left out, because it may hold a secret. */
    uint32_t summary_of;
    uint8_t  summary_bytes, summary[123];
};

/* OK: answered, or an answer will come by http_reply().  BUSY: again later. */
typedef enum err http_handler(struct conn *c, struct http_conn *h, const struct http_ask *ask);

/* Runs the handler of a solo call, and lends it ask->arena. */
enum err http_call_start(struct conn *c, struct http_conn *h, http_handler *handler,
                         struct http_ask *ask);
/* Frees the state of the running call, if there is one, without an answer. */
void http_call_end(struct http_conn *h);
/* Closes the connection.  It serves as ousted() for a call that cannot answer early. */
void http_call_abort(struct conn *c, struct http_conn *h);

/* Define ROUTE as one of these before you include a routes.def. */
#define ROUTE_HANDLER(method, path, handler, solo, needs, help)                                    \
    http_handler                    http_##handler;                                                \
    extern const struct http_params http_##handler##_params;
#define ROUTE_ROW(method, path, handler, solo, needs, help)                                        \
    {METHOD_##method, path, http_##handler, solo, HTTP_NEEDS_##needs, #method " " path, help},

#define ROUTE ROUTE_HANDLER
#include "front/http/routes.def"
#undef ROUTE

/* ---- routes ---- */

struct http_route {
    enum http_method method;
    const char      *path;
    http_handler    *handler;
    bool             solo;
    enum http_need   needs;
    const char      *name, *help;
};

/* The routes of the broker or of a layer.  Each list ends with an entry that is all zero. */
struct route_table {
    const struct http_route    *routes;
    const struct api_operation *operations; /* openapi/api.h, like the next */
    const struct api_schema    *schemas;
};
/* Returns the broker's table for the index 0, then those of its layers, and then NULL. */
const struct route_table *http_route_table(const struct conn *c, size_t index);
/* The call that a request names, and what stands for {x}; a HEAD is a GET whose body is not sent.
 * NULL: none. */
const struct http_route *http_route_find(const struct conn *c, const struct http_request *r,
                                         struct str *param);
/* Returns true if the request asks for a WebSocket with a subprotocol of MQTT. */
bool http_asks_for_mqtt(const struct http_request *r);
/* Returns true if it asks for one with the subprotocol of http_socket.h. */
bool http_asks_for_stream(const struct http_request *r);
/* Answer what names no call: OPTIONS, a preflight, 405 or 404. */
void http_route_none(struct conn *c, struct http_conn *h, const struct http_ask *ask);

/* ---- answers ---- */

#define HTTP_JSON STR("application/json")
#define HTTP_PROBLEM STR("application/problem+json")
enum { HTTP_EXTRA_MAX = 8 };

struct http_said {
    uint16_t                  status;
    struct str                type, body;
    struct parcel            *start; /* of the body, before `body`; or NULL */
    struct page_draft        *draft; /* NULL, or messages that belong at draft_at in `body` */
    size_t                    draft_at;
    const struct http_header *extra; /* HTTP_EXTRA_MAX at most */
    size_t                    extra_count;
    struct str                lines;  /* as in struct http_answer */
    bool                      kept;   /* likewise */
    struct large_body_insert  longer; /* in `body`; blob NULL: none */
};

/* End a solo call with its answer. */
void http_reply(struct conn *c, struct http_conn *h, const struct http_said *said);
void http_reply_json(struct conn *c, struct http_conn *h, struct str body); /* with status 200 */
void http_reply_problem(struct conn *c, struct http_conn *h, uint16_t status, const char *code,
                        const char *detail);
/* Answers with 400 and the code bad_parameter, and returns false. */
bool http_refuse_parameter(struct conn *c, const char *detail);
/* `extra` may be NULL. */
void http_reply_problem_with(struct conn *c, struct http_conn *h, const struct http_problem *p,
                             const struct http_header *extra);
/* The head of an answer without a length: chunks follow, or in HTTP/1.0 just bytes. */
void http_write_stream_head(struct conn *c, const struct http_reply_as *as, struct str type);
void http_write_stream_head_with(struct conn *c, const struct http_reply_as *as, struct str type,
                                 const struct http_header *extra, uint32_t extra_count);
/* End a solo call, a HEAD, with it. */
void http_reply_stream_head(struct conn *c, struct http_conn *h, struct str type);
/* End a solo call whose answer was such a stream. */
void http_stream_end(struct conn *c, struct http_conn *h);
/* Write one answer.  Does not end a solo call. */
void http_write(struct conn *c, const struct http_reply_as *as, const struct http_said *said);
/* Sets h->summary for the newest request to the two texts, with a space between them. */
void http_set_summary(struct http_conn *h, struct str first, struct str second);
/* Append the text of a problem, of which a line is traced; mark.stream 0: no id. */
void http_problem_text(struct conn *c, const struct http_reply_as *as, struct buf *out,
                       const struct http_problem *p, struct mark m);
/* The text of a cursor, borrowed until the next call; made anew only when it differs. */
struct str http_cursor_text(struct http_conn *h, const struct vector *v, uint64_t stamp);
void       http_cursor_forget(struct http_conn *h); /* gives back the memory of a large one */
/* Try again with the request in front, in this turn. */
void http_go_on(struct conn *c, struct http_conn *h);
void http_set_timer(struct conn *c, struct http_conn *h, enum http_timer timer, struct mono at);

/* ---- publish ---- */

void http_publish_answer(struct conn *c, struct http_conn *h, uint64_t ref,
                         const struct outcome *o);
void http_publish_awaited(struct conn *c, struct http_conn *h, uint64_t ref, bool reached,
                          uint32_t copies);
/* Why a publish is refused whatever its body is; status 0: it is not. */
struct http_problem http_publish_refusal(struct conn *c, struct http_conn *h,
                                         const struct http_ask *ask);
/* Start to wait for copies of what was stored since. */
void http_publish_resume(struct conn *c, struct http_conn *h);
void http_publish_close(struct http_conn *h);
/* The topic that a path names, decoded into `room`, which has as many bytes; status 0: fine. */
struct http_problem http_read_topic(struct str raw, uint8_t *room, struct str *topic);
/* Wait for what the cursor has seen.  OK: settled.  BUSY: wait.  INVALID: no cursor, *why. */
enum err http_after_settle(struct conn *c, struct http_conn *h, struct str text, const char **why);
void     http_after_awaited(struct conn *c, struct http_conn *h, bool reached);
/* How that ended, once for each.  False: it was given up; *after then is what receipts cover
 * besides what is here.  By vector_init() in any case. */
bool http_after_take(struct http_conn *h, struct vector *after, uint64_t *stamp);
/* Of a receipt that is written now; borrowed until the next receipt of any connection. */
struct str http_receipt_cursor(struct conn *c, struct http_conn *h, const struct outcome *o,
                               struct vector *after, uint64_t after_stamp);
/* Do If-Match and If-None-Match forbid a publish (RFC 9110 13.1)?  status 0: no. */
struct http_problem http_condition_problem(const struct http_request *r);
/* What a publish that failed is answered. */
struct http_problem http_publish_problem(const struct conn *c, enum err e);
/* The same for a publish to this topic that was refused at once. */
struct http_problem http_topic_problem(const struct conn *c, struct str topic, enum err e);
/* The refs that are not the number of a publish.  The records of a user have their own, because
 * their outcomes may arrive after the request has failed. */
#define HTTP_REF_AFTER UINT64_MAX
#define HTTP_REF_CALL (UINT64_MAX - 1)
#define HTTP_REF_USER (UINT64_MAX - 2)

/* ---- lines ---- */

bool http_is_lines(const struct http_request *r);
/* BUSY: it has to wait.  INVALID: *problem. */
enum err http_lines_begin(struct conn *c, struct http_conn *h, const struct http_request *r,
                          struct http_problem *problem);
/* OK: the request is over.  MORE.  BUSY: it has to wait. */
enum err http_lines_take(struct conn *c, struct http_conn *h, struct str in, size_t *taken);
void http_lines_answer(struct conn *c, struct http_conn *h, uint64_t ref, const struct outcome *o);
void http_lines_awaited(struct conn *c, struct http_conn *h, bool reached, uint32_t copies);
/* Wait for copies of what was stored since. */
void   http_lines_resume(struct conn *c, struct http_conn *h);
bool   http_lines_are_due(const struct http_conn *h);
size_t http_lines_kept(const struct http_conn *h);
void   http_lines_close(struct http_conn *h);

/* ---- the list of topics ---- */

void http_topics_begin(struct conn *c, struct http_conn *h, const struct http_arguments *a);
void http_topics_answer(struct conn *c, struct http_conn *h, const struct topic_list *found);

/* ---- retained messages ---- */

/* Answers a request whose page of retained messages has come with this error. */
void http_retained_refuse(struct conn *c, struct http_conn *h, enum err err);
/* Answers a request with watch=1, whose client may subscribe to the valid filter. */
void http_watch_begin(struct conn *c, struct http_conn *h, const struct http_ask *ask,
                      struct str filter);

/* ---- parameters ---- */

extern const struct http_params http_filters_params; /* of GET /topics?filter= */

/* "500ms", "5s", "10m", "2h", "7d". */
bool http_duration_ms(struct str text, uint64_t *ms);
#endif
