/* groups.h - the server's calls through which fronts use work groups.
 *
 * A work group hands each message to one worker at a time, under a lease.  The rules are in
 * core/groups/groups.h; this header connects them with the connections of workers.  A worker goes
 * through these steps:
 *
 *   1. server_group_wait() queues the connection, and a callback brings the leased messages.
 *   2. The worker reports each result, and the front "settles" the message in memory
 *      (group_request.h).
 *   3. server_group_write() stores the results, and the front's answer() acknowledges them.
 *      If another broker holds a message, server_forward_result() takes the place of this step.
 *
 * A message that is not settled before its lease ends is handed out again.  A `uint64_t group`
 * below is the id of a group, as group_id() returns it.
 *
 * The functions need an engine with FEATURE_GROUPS (feature.h).  They do not check whether the
 * client may read the group's topics; group_request_find() does that. */
#ifndef FRONT_GROUPS_H
#define FRONT_GROUPS_H

#include "core/groups/groups_result.h"

struct conn;
struct server;

/* Returns the table of all work groups, which the server owns for as long as it runs. */
struct groups *server_groups(const struct server *s);

/* Returns true if work groups can be used.  Returns false while a broker of an older release
 * without work groups is reachable; GROUP_OLDER_BROKER is the error message for that. */
bool server_may_group(const struct server *s);

/* Returns true if a group may have the option `per_worker`, which limits the number of messages
 * that one worker holds.  Returns false while a broker of an older release is reachable, because
 * that broker would misread the option. */
bool server_may_limit_workers(const struct server *s);

/* The error message for a request that fails server_may_group(). */
#define GROUP_OLDER_BROKER                                                                         \
    "a broker of an older release is reachable, which knows no work groups: 'hearsay status' "     \
    "names it; upgrade it first"

/* Tells a front whether to handle a request for the group `name` now.  A broker that has just
 * started may not have heard of a group yet, and would wrongly refuse the request or make the group
 * a second time.  So the result is false until the broker has caught up, unless it knows the group.
 * Pass an empty name for any request but a take: the others must always wait, because they act on
 * the group's records.  A take that need not wait here gets no message before that time either.
 *
 * False has the meaning of BUSY (front.h).  The front keeps the request, and the server calls its
 * resume() when the front should try again. */
bool server_group_is_known(struct conn *c, struct str name);

/* Returns the owner id of the connection's user.  Each group that the connection creates is
 * recorded with this id, and counts towards that user's limit of groups
 * (core/groups/groups_owner.h).  Returns 0 for an administrator and on an open broker; only
 * GROUPS_MAX applies then. */
uint64_t server_group_owner(const struct conn *c);

/* Returns false if the option `protect-groups` keeps the client from dropping the group's jobs.
 * Whoever controls a group also controls the ledger of its dead letters. */
bool server_may_control_group(const struct conn *c, const struct group *g);
/* Returns false if the group is a ledger that the client does not control.  To finish a letter
 * there is to discard it.  `g` may be NULL. */
bool server_may_work_for_group(const struct conn *c, const struct group *g);
/* Returns false if that option keeps this name of a new group for the ledger of a group that the
 * client does not control, or that does not exist yet. */
bool server_may_name_group(const struct conn *c, struct str name);

/* Publishes the record that creates or changes a group, or removes it if made->ends is set.  The
 * function checks nothing.  The caller must check server_may_group(), validate *made, and check the
 * limits on the number of groups, as group_request_change() does.
 *
 * The results are those of server_publish() (publish.h).  After OK, the server calls the front's
 * answer(ref).  After BUSY, the front tries again after resume().  FULL means that the disk is
 * full, and REFUSED that the broker is stopping.
 *
 * The change takes effect only when the record is stored, but a new group counts towards the limits
 * at once. */
MUST_USE enum err server_define_group(struct conn *c, const struct group_definition *made,
                                      uint64_t ref);

struct group_skipped {
    uint64_t count;
    bool     is_partial; /* the count has taken too long, and may be too low */
};
/* Counts the unfinished jobs that this rewind would skip.  If the function returns false, the front
 * asks again after resume().  It calls server_end_count() when it answers the request. */
bool server_count_skipped(struct conn *c, const struct group *g,
                          const struct group_definition *rewind, struct group_skipped *skipped);
void server_end_count(struct conn *c);

/* Publishes the record that pauses or resumes the group, with the same results. */
MUST_USE enum err server_pause_group(struct conn *c, const struct group *g, bool pauses,
                                     uint64_t ref);

/* ---- taking messages ---- */

/* Receives one leased message of the group with the id `group`.  `e` is borrowed for the call, and
 * `attempt` counts from 1.  The callback always accepts `e`.  It returns false if it has no room
 * for further messages, which then go back to the group.
 *
 * A last call with `e` NULL, whose result is ignored, says that the wait has ended: the messages
 * have been delivered, or the group was removed.  The wait can end with fewer messages than the
 * connection wanted, or with none. */
typedef bool group_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt);

/* Queues the connection for up to `want` messages of the group.  The server passes them to given()
 * later, never inside this call.  The wait has no timeout of its own; see server_group_leave().
 * The connection must not be waiting for this group already.
 *
 * If the connection closes during the wait, given() gets no last call, and the messages of this
 * wait go back to the group without counting an attempt.  Once a connection has waited with
 * `is_bound`, all its leases end as soon as it closes, so that other workers need not wait for them
 * to expire. */
void server_group_wait(struct conn *c, struct group *g, uint32_t want, bool is_bound,
                       group_given *given);

/* Lets the leases of a bound connection outlast it by `ms`, unless the connection comes directly
 * from `own_address`, which the worker has stated.  Call it after server_group_wait(). */
void server_group_set_grace(struct conn *c, uint64_t ms, struct str own_address);

/* Adds the name that the worker has given itself to the lists of workers.  Call it after
 * server_group_wait().  An empty name has no effect. */
void server_group_name_worker(struct conn *c, struct str name);

/* Cancels the connection's wait for the group with this id, or its only wait if `group` is 0.
 * Returns true if the wait is cancelled or there was none; given() is then not called again, not
 * even with NULL.  Returns false if messages are or may be on their way.  The wait then continues,
 * and the front should try again after a short time, such as 200 ms. */
bool server_group_leave(struct conn *c, uint64_t group);

/* Returns true if the connection is waiting for messages of this group. */
bool server_group_awaits(const struct conn *c, const struct group *g);

/* Gives back the messages of the group that were leased to the connection at or after the time
 * `since`, without counting an attempt.  A front calls this when its client is gone after a wait
 * has ended, but before the front could send the messages. */
void server_group_return_unseen(struct conn *c, uint64_t group, struct mono since);

/* Returns the topic of the job in a dead letter, as a slice of the letter, and appends the job's
 * headers to `headers`. */
struct str server_unwrap_dead_letter(const struct entry *letter, struct buf *headers);

/* ---- asking the other brokers (server/dispatch/questions.h) ---- */

enum { GROUP_WORKERS_SHOWN_MAX = 100, GROUP_BROKER_BYTES = HOST_BYTES_MAX + 8 };

struct group_worker_info {
    /* The names of the worker and of its broker, each terminated by NUL. */
    char        name[GROUP_WORKER_BYTES], broker[GROUP_BROKER_BYTES];
    uint64_t    messages; /* number of messages that the worker holds */
    struct wall since;    /* when the worker got the oldest of them, or began to wait */
};

/* The workers of a group, at all brokers that answered within a second. */
struct group_workers {
    /* Number of workers, including those that do not fit into `at`. */
    uint64_t                 total;
    uint32_t                 count; /* number of entries in `at` */
    struct group_worker_info at[GROUP_WORKERS_SHOWN_MAX];
};

struct group_answers {
    const struct group_workers *workers;
    struct str                  text; /* the joined answers to server_ask_about_jobs() */
    /* A broker has not answered in time, or is too old to answer.  For server_ask_about_jobs(), a
     * member that is unreachable counts, too. */
    bool is_partial;
    /* The rest belongs to server_forward_result(), whose `workers` hold the message `held`. */
    const struct group_result *result;
    struct mark                held;
    bool                       has_older_holder; /* a broker that accepts no forwarded results */
    /* OK if the verdicts are final.  Otherwise the worker should try again: a broker or a disk has
     * not answered (UNKNOWN), this broker cannot store (FULL), or it is stopping (REFUSED). */
    enum err err;
};

/* Each of the next four functions leads to one such call, unless the connection ends first.  The
 * call never comes from inside the function, and only borrows the answers. */
typedef void group_answered(struct conn *c, const struct group_answers *answers);

/* Asks all reachable brokers for their workers of the group. */
void server_find_workers(struct conn *c, const struct group *g, group_answered *answered);
/* Sends them a copy of one of the questions of core/groups/groups_jobs.h. */
void server_ask_about_jobs(struct conn *c, const struct group *g, struct str question,
                           group_answered *answered);
/* Waits until they have applied this stored record, or the group's definition if it is NULL.  A
 * front may call this inside answer(). */
void server_spread_change(struct conn *c, uint64_t group, const struct mark *record,
                          group_answered *answered);
/* Settles the messages that group_apply_result() has left, and waits until the whole result is
 * stored.  The function takes *result over, and zeroes it. */
void server_forward_result(struct conn *c, const struct group *g, struct group_result *result,
                           group_answered *answered);

/* ---- looking for jobs ---- */

/* Returns true if the stored message is one of the group's jobs.  For a dead letter that was sent
 * back, the function also changes e->topic to the job's topic. */
bool server_is_job(const struct server *s, const struct group *g, struct entry *e);

/* Only a few searches for jobs run at once, which bounds their memory.  Of the exclusive ones, only
 * one runs at a time, so that a double click cannot send a dead letter back twice.  False has the
 * meaning of BUSY (front.h).  After true, the front has to call server_end_job_search(). */
bool server_begin_job_search(struct conn *c, bool is_exclusive);
void server_end_job_search(struct server *s, bool is_exclusive);

/* ---- settling messages ---- */

/* Returns the connection's worker id, for group_is_taken_over().  Returns 0 if the connection has
 * never waited with `is_bound`: such a connection may settle the messages of any worker, because an
 * HTTP client can take on one connection and settle on another. */
uint64_t server_group_worker(const struct conn *c);

/* Tells a front whether to settle messages now or to wait.  The front asks before each request that
 * settles messages, because settling cannot be undone.
 *
 * Returns true if the server can accept a publish, and forward a result, now.  The result is also
 * true if the disk is full or has failed, or if the broker is stopping: waiting would not help, and
 * server_group_write() reports the error.  The function reserves nothing, so server_group_write()
 * can still return BUSY, for example if it has to publish a snapshot first.
 *
 * False has the meaning of BUSY (front.h).  The front keeps the request, and the server calls its
 * resume() when the front should try again. */
bool server_group_has_room(struct conn *c);

/* Publishes the results that were settled in this group.  After OK, the server calls the front's
 * answer(ref) when they are stored.  NOTFOUND means that there was nothing to store, and no
 * callback follows.  Other errors are those of server_publish(); they do not undo the settling. */
MUST_USE enum err server_group_write(struct conn *c, struct group *g, uint64_t ref);

/* ---- for MQTT, whose workers get no answer when they settle a message ---- */

/* Returns true if a group with this name and exactly this topic filter exists.  If the group has
 * several filters, `filter` has to cover them all. */
bool server_has_group(const struct server *s, struct str name, struct str filter);

/* Calls server_group_wait() with `is_bound` for the group whose name is `group`.  Does nothing if
 * there is no such group, or if the connection is waiting for it already or holds a suspect.
 * `worker` is copied, and is the name under which lists show the connection.
 *
 * The front is expected to send each message as soon as given() receives it.  So, unlike with
 * server_group_wait(), the client is assumed to have seen these messages even if the connection
 * closes during the wait.  Each of them that is not settled then goes back to the group with a
 * failed attempt. */
void server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                       group_given *given);

/* Settles the message `m` as `how` says; the server stores the result by itself, and no callback
 * follows.  `attempt` is the number that given() received with the message.  Does nothing if no
 * worker of this broker holds the message.  If the message has since been leased again, in another
 * attempt or to another worker, the call is ignored unless how->end is GROUP_DONE. */
void server_group_settle(struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                         const struct group_ending *how);

#endif
