/* group_request.h - the requests that clients send to work groups (docs/reference/WORK.md).
 *
 * HTTP and JSON sockets offer the same operations on a work group: change it, show it, take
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

#include "front/group_settlement.h"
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
    GROUP_ALARM_DEAD,
    GROUP_ALARM_AFTER,
    GROUP_ORDERED_BY,
    GROUP_LIMIT,
    GROUP_WAIT,
    GROUP_DELAY,
    GROUP_ATTEMPT,
    GROUP_LEASE_TOKEN,
    GROUP_REASON,
    GROUP_FINAL,
    GROUP_GRACE,
    GROUP_OWN_ADDRESS,
    GROUP_WORKER,
    GROUP_PARAMETERS
};

/* The name under which clients send each parameter. */
extern const char *const group_parameter_name[GROUP_PARAMETERS];

enum { GROUP_FILTERS_MAX = FILTERS_MAX - 1 }; /* a group also reads its "$again/" topics */

/* A client's request.  Start with all zeros; the strings are borrowed from the front. */
struct group_request {
    struct str name;                    /* the name of the group */
    struct str given[GROUP_PARAMETERS]; /* `p` is NULL if the parameter was not given */
    struct str ids;                     /* the messages to settle: ids separated by commas */
    struct str leases;                  /* the same as ID:TOKEN; `p` is NULL if it was not given */
    /* Filters in addition to given[GROUP_TOPIC]; there is room for one too many. */
    struct str filters[GROUP_FILTERS_MAX + 1];
    uint32_t   filter_count;
    bool opens_ledger; /* the broker defines a ledger for a retry, which any worker may ask for */
};

static inline void
group_request_add_filter(struct group_request *request, struct str filter)
{
    if (request->filter_count <= GROUP_FILTERS_MAX)
        request->filters[request->filter_count++] = filter;
}

/* The reason why a request is refused.  Status 403 means that the client may not read all topics of
 * the group, is a viewer, or is not the creator of a protected group. */
struct group_refusal {
    uint16_t    status;   /* an HTTP status */
    const char *code;     /* for programs, such as "no_group" */
    char        why[512]; /* a sentence for users */
    /* With "no_group": the group was removed, so a worker must not create it again. */
    bool is_removed;
    bool is_specific; /* with 403: `why` says more than that the right to read is missing */
};

/* Clients may see the group of a hook, and deal with its dead letters, but not work for it.  An
 * administrator may remove it once the hook is gone (hook_group.h).  The last three purposes drop
 * jobs, and so need server_may_control_group(). */
enum group_purpose {
    GROUP_TO_SHOW,
    GROUP_TO_WORK,
    GROUP_TO_RETRY,
    GROUP_TO_DISCARD,
    GROUP_TO_CONTROL,
    GROUP_TO_REMOVE,
};

/* Returns the group with this name.  Use the pointer only in the current turn of the loop; keep its
 * group_id() for later.  Returns NULL and fills *refusal if there is no such group (status 404), or
 * if the client may not read all of its topics (403).  A hook's group may give 409. */
struct group *group_request_find(const struct conn *c, struct str name, enum group_purpose purpose,
                                 struct group_refusal *refusal);

/* Fills *refusal for a client that may not read the group's dead letters. */
void group_request_refuse_letters(const struct group *g, struct group_refusal *refusal);

/* Appends the group's name, its options and, if the dispatcher has reported them, its counters to
 * `out`, as members of a JSON object.  There is no comma at either end, and the caller writes the
 * braces. */
void group_request_render_group(const struct conn *c, const struct group *g, struct buf *out);

/* Appends the result of server_find_workers() to `out` as JSON members, beginning with a comma, so
 * that they can follow the output of group_request_render_group(). */
void group_request_render_workers(const struct group_workers *workers, struct buf *out);

/* Returns true if group_request_change() accepts this value of a parameter from GROUP_TOPIC to
 * GROUP_ORDERED_BY for the group `name`.  It does not check the client's rights. */
bool group_request_accepts(const struct server *s, struct str name, enum group_parameter p,
                           struct str value);

/* Returns true if `verb` is "pause", "resume", "rewind" or "preview-rewind". */
bool group_request_is_change_verb(struct str verb);

/* Carries out such a verb.  With an empty verb, it creates the group, or changes the options that
 * the request gives.  A new group needs a filter.  An existing group ignores a valid "start", and
 * refuses other filters or another "ordered_by".  The members of the answer are appended to `out`;
 * the front sends them after server_spread_change().
 *
 *   OK        The record was published, and the server will call the front's answer(ref).
 *             The change takes effect only when the record is stored.
 *   NOTFOUND  Nothing has to change.  This is a success, but no callback follows.
 *   INVALID   The request is refused with *refusal.
 *
 * Other errors, including BUSY, are those of server_publish(), and do not fill *refusal. */
MUST_USE enum err group_request_change(struct conn *c, struct str verb,
                                       const struct group_request *request, struct buf *out,
                                       struct group_refusal *refusal, uint64_t ref);

/* The parameters of a request for messages. */
struct group_take {
    uint32_t limit;    /* the most messages to hand out */
    uint64_t wait_ms;  /* how long to wait for the first message */
    uint64_t grace_ms; /* for server_group_set_grace() */
};

/* Reads the parameters "limit" (1 to 1000, default 1), "grace" and "wait" (0 to 60, default 30)
 * into *take. "wait" is a whole number of seconds, without a unit.  A wait of 0 becomes 200 ms,
 * because asking the coordinator takes time.  If a parameter is not valid, returns false, fills
 * *refusal (status 400) and leaves *take unchanged. */
bool group_request_read_take(const struct group_request *request, struct group_take *take,
                             struct group_refusal *refusal);

/* Appends "attempt" and "lease_token" of the leased message `m` to `out` as JSON members, beginning
 * with a comma.  `group` is the id of the message's group. */
void group_request_render_lease(const struct conn *c, uint64_t group, struct mark m,
                                uint32_t attempt, struct buf *out);

/* Returns true if `verb` is "done", "fail", "later" or "extend". */
bool group_request_is_settle_verb(struct str verb);

/* Reads a request with such a verb into *settlement, which the caller frees with
 * group_settlement_fini().  If a parameter or an id is not valid, or if there is no id, the
 * function returns false, fills *refusal, and leaves nothing to free. */
bool group_request_read_settlement(const struct conn *c, const struct group *g, struct str verb,
                                   const struct group_request *request,
                                   struct group_settlement    *settlement,
                                   struct group_refusal       *refusal);

/* Returns true if server_forward_result() has left no message unsettled.  Otherwise it fills
 * *refusal; the other messages of the result are settled all the same. */
bool group_request_check_answers(const struct group_answers *answers,
                                 struct group_refusal       *refusal);

/* Returns true if the connection may read all topics of the group. */
bool group_request_may_read(const struct conn *c, const struct group *g);

#endif
