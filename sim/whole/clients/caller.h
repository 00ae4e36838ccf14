/* caller.h - a simulated HTTP client, which makes one request at a time.
 *
 * It keeps its connection open for the next request to the same broker, and resets it when a
 * request times out. */
#ifndef SIM_WHOLE_CLIENTS_CALLER_H
#define SIM_WHOLE_CLIENTS_CALLER_H

#include "base/buf.h"
#include "sim/whole/world.h"

/* The status of a request without an answer. */
enum {
    STATUS_NOT_SENT = -1, /* the broker cannot have seen the request */
    STATUS_UNKNOWN  = 0,  /* the broker may have carried it out */
};

struct caller {
    /* The owner sets these, and may change them between two requests. */
    char        name[24]; /* for the trace */
    uint32_t    site;
    const char *secret; /* sent as a bearer token; NULL: no login */
    void (*on_answer)(void *ctx);
    void *ctx;

    /* The last request.  The answer is valid until the next request. */
    uint32_t    broker;
    uint64_t    sent_ms;
    bool        is_waiting;
    int         status;
    const char *body;

    struct line       *line;
    bool               is_open;
    struct buf         request, input, text;
    char               cursor[4096]; /* the header Hearsay-Cursor of the answer, or "" */
    struct world_timer timeout;
};

/* Initializes a zeroed caller.  on_answer() is called once for each request, and may be NULL. */
void caller_init(struct caller *c, const char *name, uint32_t site, void (*on_answer)(void *ctx),
                 void *ctx);

/* Sends a request such as "POST /topics/a?acks=2".  Headers may follow, each after "\n". */
void caller_request(struct caller *c, uint32_t broker, const char *request, struct str body,
                    uint64_t timeout_ms);

/* Runs the world until the request has its answer, and returns the status. */
int caller_await(struct caller *c);

/* Closes the connection.  A request that still waits gets no call of on_answer(). */
void caller_hang_up(struct caller *c);

/* Returns the member of the JSON answer that `path` names, such as "messages.0.id", or an empty
 * string.  A string comes without its quotes, and keeps its escapes. */
struct str caller_member(const struct caller *c, const char *path_format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
