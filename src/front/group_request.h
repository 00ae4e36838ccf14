/* group_request.h - the requests that clients send to work groups (docs/reference/WORK.md).
 *
 * HTTP and JSON sockets offer the same operations on a work group: define it, show it, take
 * messages, and settle them, which means to report their result.  This module holds the part that
 * both share, so that their defaults, limits and error messages are the same.
 *
 * A front copies the group's name and the parameters, still as text, into a struct group_request.
 * For "POST /groups/jobs/take?limit=10", `name` is "jobs" and given[GROUP_LIMIT] is "10".  The
 * functions here validate the text and act on it.  When they refuse a request, they fill a struct
 * group_refusal, which the front sends in the syntax of its protocol.
 *
 * The functions run on the loop's thread, and need an engine with FEATURE_GROUPS (feature.h).  They
 * overwrite *refusal when they refuse a request, and otherwise leave it alone.  Each `out` must be
 * a buffer without a limit. */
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
    GROUP_MAX_DELIVER, /* a synonym of GROUP_ATTEMPTS, as other products call it */
    GROUP_IN_FLIGHT,
    GROUP_PER_WORKER,
    GROUP_ORDERED_BY,
    GROUP_LIMIT,
    GROUP_WAIT,
    GROUP_DELAY,
    GROUP_ATTEMPT,
    GROUP_LEASE_TOKEN,
    GROUP_PARAMETERS
};

/* The name under which clients send each parameter. */
extern const char *const group_parameter_name[GROUP_PARAMETERS];

/* A client's request.  Start with all zeros; the strings are borrowed from the front. */
struct group_request {
    struct str name;                    /* the name of the group */
    struct str given[GROUP_PARAMETERS]; /* `p` is NULL if the parameter was not given */
    struct str ids;                     /* the messages to settle: ids separated by commas */
};

/* The reason why a request is refused.  Status 403 means that the client may not read all topics of
 * the group, or is a viewer. */
struct group_refusal {
    uint16_t    status;   /* an HTTP status */
    const char *code;     /* for programs, such as "no_group" */
    char        why[512]; /* a sentence for users */
};

/* Clients may see the group of a hook, but not work for it. An administrator may remove it once the
 * hook is gone (hook_group.h). */
enum group_purpose { GROUP_TO_SHOW, GROUP_TO_WORK, GROUP_TO_REMOVE };

/* Returns the group with this name.  Use the pointer only in the current turn of the loop; keep its
 * group_id() for later.  Returns NULL and fills *refusal if there is no such group (status 404), or
 * if the client may not read all of its topics (403).  A hook's group may give 409. */
struct group *group_request_find(const struct conn *c, struct str name, enum group_purpose purpose,
                                 struct group_refusal *refusal);

/* Appends the group's name, its options and, if the dispatcher has reported them, its counters to
 * `out`, as members of a JSON object.  There is no comma at either end, and the caller writes the
 * braces. */
void group_request_render_group(const struct group *g, struct buf *out);

/* Appends the result of server_find_workers() to `out` as JSON members, beginning with a comma, so
 * that they can follow the output of group_request_render_group(). */
void group_request_render_workers(const struct group_workers *workers, struct buf *out);

/* Returns true if group_request_define() accepts this value of a parameter from GROUP_TOPIC to
 * GROUP_ORDERED_BY for the group `name`.  It does not check the client's rights. */
bool group_request_accepts(const struct server *s, struct str name, enum group_parameter p,
                           struct str value);

/* Creates the group, or changes the options that the request gives.  A new group needs "topic".  An
 * existing group ignores "start", and refuses a different "topic" or "ordered_by".  Whatever the
 * result, *is_new tells whether the group was missing before the call.
 *
 *   OK        The definition was published, and the server will call the front's answer(ref).
 *             The change takes effect only when the definition is stored.
 *   NOTFOUND  The group already has these options.  This is a success, but no callback follows.
 *   INVALID   The request is refused with *refusal.
 *
 * Other errors, including BUSY, are those of server_publish(), and do not fill *refusal. */
MUST_USE enum err group_request_define(struct conn *c, const struct group_request *request,
                                       bool *is_new, struct group_refusal *refusal, uint64_t ref);

/* The parameters of a request for messages. */
struct group_take {
    uint32_t limit;   /* the most messages to hand out */
    uint64_t wait_ms; /* how long to wait for the first message */
};

/* Reads the parameters "limit" (1 to 1000, default 1) and "wait" (0 to 60, default 30) into *take.
 * "wait" is a whole number of seconds, without a unit.  A wait of 0 becomes 200 ms, because asking
 * the coordinator takes time.  If a parameter is not valid, returns false, fills *refusal (status
 * 400) and leaves *take unchanged. */
bool group_request_read_take(const struct group_request *request, struct group_take *take,
                             struct group_refusal *refusal);

/* Appends "attempt" and "lease_token" of the leased message `m` to `out` as JSON members, beginning
 * with a comma.  `group` is the id of the message's group. */
void group_request_render_lease(const struct conn *c, uint64_t group, struct mark m,
                                uint32_t attempt, struct buf *out);

/* The result of group_request_settle(). */
struct group_settled {
    /* Despite its name, `done` counts the messages to which any of the four verbs was applied.
     * `already` counts the messages that the group had finished before this request. */
    uint64_t done, already;
    /* Has status 409 if some messages were rejected for lack of a lease, and otherwise 0. */
    struct group_refusal not_leased;
    struct mark          first; /* the first of the rejected messages */
};

/* Applies `verb` to each message in request->ids, and overwrites *s with the results:
 *
 *   "done"    The work succeeded.
 *   "fail"    The attempt failed, and counts towards the group's "attempts".
 *   "later"   The worker gives the message back, and no attempt is counted.
 *   "extend"  The lease now ends after the parameter "lease", by default the group's own.
 *
 * After "fail" and "later", the parameter "delay" says when the message is handed out again; by
 * default the delay follows from the group's "retry".
 *
 * A message that is not finished yet is rejected (s->not_leased) in these cases:
 *
 *   - No worker of this broker holds it.
 *   - The request has the parameter "attempt", and the current lease belongs to another attempt.
 *   - The request has the parameter "lease_token", and the current lease has another token.
 *   - The verb is not "done", the connection has a worker id (server_group_worker()), and another
 *     worker holds the message in its second or a later attempt.
 *   - The verb is "extend", and the message has been settled already.
 *
 * In all other cases the verb is applied, even if the lease belongs to another worker.
 *
 * The caller must have checked `verb` with group_request_is_settle_verb().  Because settling cannot
 * be undone, server_group_has_room() must also have confirmed that the server can accept a write.
 * The function returns false and fills *refusal if a parameter or an id is not valid, or if there
 * is no id; no message has changed then.
 *
 * After true, the changes are only in memory, and the front continues in one of these ways:
 *
 *   - s->not_leased.status is not 0: the other messages are settled all the same, and the server
 *     stores their results by itself.  Pass &s->first to server_find_workers(), and complete the
 *     refusal with group_request_name_holder().
 *   - Otherwise, if s->done > 0, call server_group_write() to learn when the results are on disk.
 *   - Otherwise there is nothing to store, and the front answers at once. */
bool group_request_settle(const struct conn *c, struct group *g, struct str verb,
                          const struct group_request *request, struct group_settled *s,
                          struct group_refusal *refusal);

/* Returns true if `verb` is "done", "fail", "later" or "extend". */
bool group_request_is_settle_verb(struct str verb);

/* Returns true if one of request->ids is neither leased to a worker of this broker nor finished, so
 * that group_request_settle() would set `not_leased`.  After false, group_request_settle() may
 * still reject a message for one of its other reasons.  Also returns false if an id is not valid.
 * Changes nothing. */
bool group_request_has_unleased(const struct group *g, const struct group_request *request);

/* Appends to the sentence in *not_leased which worker holds the message, or that no reachable
 * worker does.  `workers` is the result of server_find_workers() for that message. */
void group_request_name_holder(const struct group_workers *workers,
                               struct group_refusal       *not_leased);

/* Returns true if the connection may read all topics of the group. */
bool group_request_may_read(const struct conn *c, const struct group *g);

#endif
