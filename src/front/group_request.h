/* group_request.h - the requests that clients send to work groups (docs/WORK.md).
 *
 * HTTP and JSON sockets offer the same operations on a work group: define it, show it, take
 * messages, and settle them, which means to report their result.  This module holds the part that
 * both share, so that their defaults, limits and error messages are the same.
 *
 * A front copies the group's name and the parameters, still as text, into a struct group_request.
 * For "POST /groups/jobs/take?limit=10", `name` is "jobs" and given[GROUP_LIMIT] is "10".  The
 * functions here validate the text and act on it.  When they refuse a request, they fill a struct
 * group_refusal, which the front sends in the syntax of its protocol. */
#ifndef FRONT_GROUP_REQUEST_H
#define FRONT_GROUP_REQUEST_H

#include "front/groups.h"

/* GROUP_TOPIC to GROUP_ORDERED_BY define a group.  The others belong to taking and settling, and
 * "extend" also uses GROUP_LEASE. */
enum group_parameter {
    GROUP_TOPIC,
    GROUP_START,
    GROUP_LEASE,
    GROUP_RETRY,
    GROUP_ATTEMPTS,
    GROUP_MAX_DELIVER, /* other brokers' name for GROUP_ATTEMPTS */
    GROUP_IN_FLIGHT,
    GROUP_PER_WORKER,
    GROUP_ORDERED_BY,
    GROUP_LIMIT,
    GROUP_WAIT,
    GROUP_DELAY,
    GROUP_ATTEMPT,
    GROUP_PARAMETERS
};

/* The name under which clients send each parameter. */
extern const char *const group_parameter_name[GROUP_PARAMETERS];

struct group_request {
    struct str name;                    /* the name of the group */
    struct str given[GROUP_PARAMETERS]; /* `p` is NULL if the parameter was not given */
    struct str ids;                     /* the messages to settle: ids separated by commas */
};

/* The reason why a request is refused.  Status 403 means that the client may not read all topics of
 * the group. */
struct group_refusal {
    uint16_t    status;   /* an HTTP status */
    const char *code;     /* for programs, such as "no_group" */
    char        why[512]; /* a sentence for users */
};

/* Returns the group with this name.  Returns NULL and fills *refusal if there is no such group, or
 * if the client may not read all of its topics. */
struct group *group_request_find(const struct conn *c, struct str name,
                                 struct group_refusal *refusal);

/* Appends the group's name, its options and, if they are known, its counters to `out`, as members
 * of a JSON object.  The caller writes the braces. */
void group_request_render_group(const struct group *g, struct buf *out);

/* Appends the result of server_find_workers() as further members of that object, beginning with a
 * comma. */
void group_request_render_workers(const struct group_workers *workers, struct buf *out);

/* Creates the group, or changes the options that the request gives.  *is_new is set if the group
 * did not exist.
 *
 *   OK        The definition was published, and the server will call the front's answer(ref).
 *   NOTFOUND  The group already has these options.  This is a success, but no callback follows.
 *   INVALID   The request is refused with *refusal.
 *
 * Other errors are those of server_publish(). */
MUST_USE enum err group_request_define(struct conn *c, const struct group_request *request,
                                       bool *is_new, struct group_refusal *refusal, uint64_t ref);

/* The parameters of a request for messages. */
struct group_take {
    uint32_t limit;   /* the most messages to hand out */
    uint64_t wait_ms; /* how long to wait for the first message */
};

/* Reads the parameters "limit" (default 1) and "wait" (default 30 s) into *take.  Returns false and
 * fills *refusal if one of them is not valid. */
bool group_request_read_take(const struct group_request *request, struct group_take *take,
                             struct group_refusal *refusal);

/* The result of group_request_settle(). */
struct group_settled {
    /* Numbers of messages that were settled now, and that were done before. */
    uint64_t done, already;
    /* Set if the client has no lease on some messages; else status 0. */
    struct group_refusal not_leased;
    struct mark          first; /* the first message without a lease */
};

/* Applies `verb`, which is "done", "fail", "later" or "extend", to each message in request->ids,
 * and counts the results in *s.  Returns false and fills *refusal if a parameter is not valid;
 * nothing has changed then.
 *
 * The changes are made in memory.  If s->done > 0, the front calls server_group_write() to learn
 * when they are on disk.  If s->not_leased is set, the other messages are settled all the same.
 * The front then passes s->first to server_find_workers(), and completes the refusal with
 * group_request_name_holder(). */
bool group_request_settle(const struct conn *c, struct group *g, struct str verb,
                          const struct group_request *request, struct group_settled *s,
                          struct group_refusal *refusal);

/* Returns true if `verb` is one of the four that group_request_settle() accepts. */
bool group_request_is_settle_verb(struct str verb);

/* Returns true if one of request->ids is neither leased to a worker of this broker nor done, so
 * that group_request_settle() would set `not_leased`.  Changes nothing. */
bool group_request_has_unleased(const struct group *g, const struct group_request *request);

/* Appends to the sentence in *not_leased which worker holds the message, or that no reachable
 * worker does.  `workers` is the result of server_find_workers() for that message. */
void group_request_name_holder(const struct group_workers *workers,
                               struct group_refusal       *not_leased);

#endif
