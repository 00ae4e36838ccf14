/* group_request.h - what clients ask of work groups, in whatever protocol; docs/WORK.md.
 *
 * A protocol reads the name of the group and the parameters, as text, and shows the answers. */
#ifndef FRONT_GROUP_REQUEST_H
#define FRONT_GROUP_REQUEST_H

#include "front/groups.h"

enum group_parameter {
    GROUP_TOPIC,
    GROUP_START,
    GROUP_LEASE,
    GROUP_RETRY,
    GROUP_ATTEMPTS,
    GROUP_MAX_DELIVER, /* as other brokers call the attempts */
    GROUP_IN_FLIGHT,
    GROUP_PER_WORKER,
    GROUP_ORDERED_BY,
    GROUP_LIMIT,
    GROUP_WAIT,
    GROUP_DELAY,
    GROUP_ATTEMPT,
    GROUP_PARAMETERS
};
extern const char *const group_parameter_name[GROUP_PARAMETERS];

struct group_request {
    struct str name;
    struct str given[GROUP_PARAMETERS]; /* p NULL: it was not */
    struct str ids;                     /* with commas between them */
};

/* Why it cannot be done.  403: the client may not read all topics of the group. */
struct group_refusal {
    uint16_t    status; /* as in HTTP */
    const char *code;
    char        why[512];
};

/* NULL: *wrong. */
struct group *group_request_find(const struct conn *c, struct str name,
                                 struct group_refusal *refusal);
/* Append what is known of it, as members of JSON. */
void group_request_render_group(const struct group *g, struct buf *out);
/* ... and further members, from server_find_workers(). */
void group_request_render_workers(const struct group_workers *workers, struct buf *out);

/* Make a group, or change one.  OK: answer(ref) follows.  NOTFOUND: all is as it should be.
 * INVALID: *wrong.  Others as for server_publish(). */
MUST_USE enum err group_request_define(struct conn *c, const struct group_request *request,
                                       bool *is_new, struct group_refusal *refusal, uint64_t ref);

struct group_take {
    uint32_t limit;
    uint64_t wait_ms;
};
/* False: *wrong; likewise below. */
bool group_request_read_take(const struct group_request *request, struct group_take *take,
                             struct group_refusal *refusal);

struct group_settled {
    uint64_t             done, already;
    struct group_refusal not_leased; /* some of them; status 0: all were */
    struct mark          first;      /* of those: group_request_name_holder() is to follow */
};
/* "done", "fail", "later" or "extend".  Where some are done, server_group_write() is to follow. */
bool group_request_settle(const struct conn *c, struct group *g, struct str verb,
                          const struct group_request *request, struct group_settled *s,
                          struct group_refusal *refusal);
bool group_request_is_settle_verb(struct str verb);
/* Would some be not_leased? */
bool group_request_has_unleased(const struct group *g, const struct group_request *request);
/* Who has that message, from server_find_workers(). */
void group_request_name_holder(const struct group_workers *workers,
                               struct group_refusal       *not_leased);

#endif
