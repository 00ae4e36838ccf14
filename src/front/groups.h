/* groups.h - work groups (core/groups/groups.h) between the server and the protocols. */
#ifndef FRONT_GROUPS_H
#define FRONT_GROUPS_H

#include "core/groups/groups.h"

struct conn;
struct server;

struct groups *server_groups(const struct server *s);
/* Not while a broker of an older release is in reach. */
bool server_may_group(const struct server *s);
/* A broker of an earlier release would misread `per_worker`. */
bool server_may_limit_workers(const struct server *s);
#define GROUP_OLDER_BROKER                                                                         \
    "a broker of an older release is reachable, which knows no work groups: 'hearsay status' "     \
    "names it; upgrade it first"

/* The owner of the groups that this connection makes (core/groups/groups_owner.h).  0: it is an
 * administrator or the broker is open, and only GROUPS_MAX applies. */
uint64_t server_group_owner(const struct conn *c);
/* Makes, changes or ends a group: answer(ref) follows.  Errors as for server_publish(). */
MUST_USE enum err server_define_group(struct conn *c, const struct group_definition *made,
                                      uint64_t ref);

/* A message of a group, borrowed for the call; or NULL: that was all.  False: no more fit. */
typedef bool group_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt);
/* given() follows for up to `want` messages.  `is_bound`: what it has goes to others as soon as the
 * conn ends.  Not while it waits for some of this group already. */
void server_group_wait(struct conn *c, struct group *g, uint32_t want, bool is_bound,
                       group_given *given);
/* It waits no more; group 0: for the only one.  False: messages are or may be on their way;
 * ask again soon. */
bool server_group_leave(struct conn *c, uint64_t group);
bool server_group_awaits(const struct conn *c, const struct group *g);
/* Its client, which is gone, never saw what given() brought since then. */
void server_group_return_unseen(struct conn *c, uint64_t group, struct mono since);

enum { GROUP_WORKERS_SHOWN_MAX = 100, GROUP_BROKER_BYTES = HOST_BYTES_MAX + 8 };

struct group_worker_info {
    char        name[GROUP_WORKER_BYTES], broker[GROUP_BROKER_BYTES];
    uint64_t    messages;
    struct wall since; /* it has the oldest of them, or waits */
};
/* The workers of a group, at all brokers that answered within a second. */
struct group_workers {
    uint64_t                 total;
    uint32_t                 count; /* that are shown */
    struct group_worker_info at[GROUP_WORKERS_SHOWN_MAX];
};
typedef void group_workers_found(struct conn *c, const struct group_workers *workers);
/* found() follows, unless the conn ends.  `of`: only who has this message; or NULL. */
void server_find_workers(struct conn *c, const struct group *g, const struct mark *of,
                         group_workers_found *found);
/* For group_is_taken_over(); 0: the conn does not keep what it takes, so it may speak for anybody.
 */
uint64_t server_group_worker(const struct conn *c);
/* Can be stored what will be settled?  False: BUSY, before anything is: see front.h. */
bool server_group_has_room(struct conn *c);
/* What was settled is stored: answer(ref) follows.  NOTFOUND: there is nothing to store. */
MUST_USE enum err server_group_write(struct conn *c, struct group *g, uint64_t ref);

/* ---- for a protocol that is told nothing of what it settles ---- */

bool server_has_group(const struct server *s, struct str name, struct str filter);
/* server_group_wait(), bound, unless the conn waits for it already.  `worker`: its name, for
 * people. */
void server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                       group_given *given);
/* If it is leased still; and, unless it is done, in this attempt and to this conn. */
void server_group_settle(struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                         const struct group_ending *how);

#endif
