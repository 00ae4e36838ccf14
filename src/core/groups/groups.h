/* groups.h - work groups: each message goes to one of several workers, until one finishes it.
 *
 * Workers connect to any broker of the cluster, and each message that matches the group's filter
 * should be processed by only one of them, even when workers or brokers fail.  This module decides
 * which worker gets which message, and keeps track of the messages that are done.  It does no I/O:
 * the server reads the log for it, publishes its records, and carries out its actions.
 *
 * Handing out.  The cluster's coordinator acts as the dispatcher.  Each broker reports to the
 * dispatcher how many messages its workers want and which messages they hold, and the dispatcher
 * answers with grants.  The broker leases each granted message to a worker, which then settles the
 * message as done or failed.  Only that broker knows the lease, unless it stops in good order and
 * hands the lease over (groups_handover.h); other brokers forward results to it (groups_result.h).
 * When a broker no longer reports a message that it was granted, the dispatcher may grant the
 * message again.
 *
 * But the message may be done already, and the record that says so may still be on its way to the
 * dispatcher.  So each report names the records that its sender has applied; the report "depends
 * on" them.  The dispatcher acts on a report only when it has those records, too.  A new dispatcher
 * grants nothing until it has a full report from every reachable broker.  A full report lists all
 * messages that the broker's workers hold, whereas other reports list only changes.
 *
 * Recording progress.  The state of a group is kept in records (types_record.h).  Each broker
 * writes progress under its own writer id, so brokers never overwrite each other's progress:
 *
 *   group/ID           definition: name, filter, options and start position
 *   group/ID/WRITER    snapshot: a vector `seen`, and a list of the messages that are open
 *   group/ID/WRITER/N  delta: the messages that were done or have failed since the snapshot
 *
 * A message that `seen` covers is done unless the snapshot lists it as open.  For example, if
 * `seen` reaches seq 1000 and the list holds 998, then messages 1 to 1000 are done except for 998.
 * So the size of the state depends on the number of open messages, however many are done.  Progress
 * only grows, and a broker takes the union of all writers' records: a message that was done on
 * either side of a network cut is done everywhere afterwards.
 *
 * Use.  All calls must come from one thread.  No function sends or delivers anything itself: it
 * queues actions, which the caller fetches with groups_next_action().  Buffers to which a function
 * appends must be initialised and have no limit.  A pointer to a group stays valid while the group
 * exists, and for at least GROUP_KEPT_MS after it was deleted; to refer to a group for longer, keep
 * its id.  In this header, a group has "ended" when it was deleted.
 *
 * A message may be processed more than once: the dispatcher hands it out again when its lease
 * expires, and during a cut each side has a dispatcher of its own. */
#ifndef CORE_GROUPS_GROUPS_H
#define CORE_GROUPS_GROUPS_H

#include "base/buf.h"
#include "core/types/types_record.h"

#define GROUP_RECORDS "group/"

enum {
    GROUP_NAME_BYTES_MAX = 64, /* a name consists of letters, digits, '-', '_' and '.' */
    GROUPS_MAX           = 1000,
    GROUP_OPEN_MAX       = 10000,  /* with this many open messages, a group reads no new ones */
    GROUP_KEY_BYTES      = 80,     /* enough room for the key of any of a group's records */
    GROUP_LOST_MS        = 5000,   /* a broker that is unreachable for this long loses its grants */
    GROUP_KEPT_MS        = 600000, /* an ended group stays in memory longer than any worker waits */
    GROUP_LEASES_MAX     = 10000,  /* leases on one broker, over all groups */
    GROUP_WORKER_BYTES   = 80,     /* size of a worker's name, including the terminating zero */
};

struct groups;
struct group;

struct group_options {
    uint64_t lease_ms;  /* time for a worker to finish a message */
    uint64_t retry_ms;  /* delay before the second attempt; doubles with each further one */
    uint64_t attempts;  /* after this many failures, a message becomes a dead letter */
    uint64_t in_flight; /* most messages that all workers together may hold */
    /* Messages whose topics agree in this many leading levels are handed out one at a time, in
     * order.  0 allows any order.  The fronts refuse to change the value for an existing group;
     * this module does not check that. */
    uint64_t ordered_by;
    uint64_t per_worker; /* most messages that one worker may hold; 0: no limit */
    /* These ask for the warnings of groups_figures.h; 0: no warning. */
    uint64_t alarm_dead, alarm_after_ms;
};
#define GROUP_DEFAULT_OPTIONS                                                                      \
    ((struct group_options){.lease_ms = 30000, .retry_ms = 1000, .attempts = 10, .in_flight = 1000})

/* Returns the id of the ordering key for `topic`: a hash of its first `levels` levels, never 0.  A
 * topic with fewer levels is hashed as a whole.  `levels` must be at least 1, which the function
 * does not check.  Snapshots store the id, so it has to be the same on all brokers and in all
 * releases. */
uint64_t ordering_key_of_topic(struct str topic, uint64_t levels);

/* ---- the groups of a broker ---- */

/* A callback that returns true if message `m` is on this broker's disk, or will never
 * arrive. */
typedef bool groups_has(const void *ctx, struct mark m);
/* Creates the state of all groups on this broker; the caller frees it with groups_free().  `self`
 * is the broker's address, which is copied, and `nonce` identifies this process.  `writer` is a
 * random id, not 0, for the keys of the records that this broker writes.  `ctx` is passed to `has`,
 * and must stay valid until groups_free().  `has` runs inside groups_turn() and
 * groups_on_frame(). */
struct groups *groups_new(const struct addr *self, uint64_t nonce, uint64_t writer, groups_has *has,
                          const void *ctx);
/* Frees all groups, leases and waits, and discards the queued actions.  It writes no record, so
 * results that are not written yet are lost.  `gs` may be NULL. */
void groups_free(struct groups *gs);
/* Applies a record whose key begins with GROUP_RECORDS.  Call it for each record when it is on
 * disk, including this broker's own; a record may come again.  Malformed records and those of an
 * earlier group with the same name are ignored. */
void groups_on_record(struct groups *gs, const struct record *r, struct mono now);
/* Does the same at startup for a stored record that was published `age_ms` ago.  The delays in the
 * record are shortened by that time, so that a restart does not begin them anew. */
void groups_restore_record(struct groups *gs, const struct record *r, uint64_t age_ms,
                           struct mono now);
/* Returns the WRITER part of a key that begins with GROUP_RECORDS, or 0 if the key is not that of a
 * snapshot or delta. */
uint64_t groups_writer_of_key(struct str key);
/* Replaces the writer id with the one that this broker used before a restart, so that its new
 * records overwrite its old ones.  Does nothing if `writer` is 0.  Call it at startup, after the
 * stored records are applied and before the first group_write(). */
void groups_resume_writer(struct groups *gs, uint64_t writer);
/* Finds out whether `r` belongs to a deleted group.  Returns the group's id if `r` is the record
 * that deleted the group, or one of the group's old snapshots or deltas.  Returns 0 otherwise,
 * including when a new group has the same name.  The record's key must begin with GROUP_RECORDS. */
uint64_t groups_ended_id(struct groups *gs, const struct record *r);

/* Returns the group with this name, or NULL if none exists. */
struct group *groups_find(const struct groups *gs, struct str name);
/* Returns true if no group has this name, and this broker knows that one was removed. */
bool groups_is_removed(const struct groups *gs, struct str name);
/* Returns the group with this id, or NULL if none exists. */
struct group *groups_find_by_id(const struct groups *gs, uint64_t id);
/* Iterates over the existing groups, in no particular order.  Set *at to 0 before the first call;
 * NULL marks the end.  During the iteration, do not apply records or frames, or pass an unknown id
 * or name to a function that may create a placeholder (see groups_by_id()). */
struct group *groups_next(const struct groups *gs, size_t *at);
/* Returns the number of existing groups. */
uint32_t groups_count(const struct groups *gs);
/* Returns the group whose name is closest to `name`, as a hint after a typo, or NULL if no name is
 * similar. */
const struct group *groups_find_similar(const struct groups *gs, struct str name);

/* Returns true if `name` consists of 1 to GROUP_NAME_BYTES_MAX ASCII letters, digits, '-', '_' and
 * '.'. */
bool group_name_is_valid(struct str name);

struct group_definition {
    struct str           name, filter;
    struct group_options options;
    /* Messages that this vector covers are skipped, in addition to those that are skipped already.
     * NULL leaves the group's start unchanged. */
    const struct vector *start;
    /* Messages published before this time are skipped; 0: none are.  For an existing group, the
     * field is ignored if `start` is NULL. */
    struct wall since;
    bool        ends;        /* delete the group */
    bool        begins_anew; /* drop the group's progress and leases, so that only `start` counts */
    bool        starts_at_latest; /* `start` is the end of this broker's log, which may be behind */
    bool        is_restated;      /* it changes nothing: see groups_restate.h */
    bool        has_older_member; /* a member runs 0.4.0 or earlier: see next_generation() */
};
/* Appends the headers and the body of the record that creates, changes or deletes a group.  The
 * caller publishes the record on RECORD_TOPIC; the change takes effect in groups_on_record().
 *
 * The function checks nothing, not even GROUPS_MAX.  The name must be valid and the filter not
 * empty, even to delete a group, or else brokers ignore the definition.  All options are replaced,
 * and `in_flight` and `per_worker` must fit in 32 bits. */
void groups_define(struct groups *gs, const struct group_definition *definition,
                   struct buf *headers, struct buf *body);

/* Returns the group's id, which is the hash of its name. */
uint64_t group_id(const struct group *g);
/* Returns the group's name, borrowed until the next groups_on_record(). */
struct str group_name(const struct group *g);
/* Returns the group's topic filters, with newlines between them.  They are borrowed until the next
 * groups_on_record(). */
struct str group_filter(const struct group *g);
/* Writes the single filters to `filter`, and returns their number. */
uint32_t group_split_filter(const struct group *g, struct str filter[FILTERS_MAX]);
/* Returns the group's options, borrowed from the group.  A new definition changes them in place. */
const struct group_options *group_options_of(const struct group *g);
/* Returns a number that rises whenever the group is deleted or begins anew. */
uint64_t group_generation(const struct group *g);
/* Returns the mark of the record that has defined the group. */
struct mark group_definition_mark(const struct group *g);
/* See groups_pause.h. */
bool group_is_paused(const struct group *g);
/* Returns a pointer to a number that the caller may use freely; the server keeps the handle of the
 * group's log reader there.  The number starts as 0.  It is reset to 0 when the group is deleted,
 * when the coordinator changes, and when a definition with another filter or another `ordered_by`
 * is applied, because reading must then start again.  Such a definition can arrive if two brokers
 * create a group of the same name at the same time. */
uint64_t *group_ref(struct group *g);

/* The figures of a group for the whole cluster.  The dispatcher sends them to all reachable brokers
 * once a second. */
struct group_status {
    uint64_t backlog;      /* messages that are not done */
    uint64_t leased;       /* messages that workers hold */
    uint64_t waiting;      /* further messages that workers are asking for */
    uint64_t retrying;     /* messages that wait for a further attempt */
    uint64_t dead;         /* dead letters that nobody has retried */
    uint64_t removed;      /* messages lost to retention, expiry or deletion */
    uint64_t dead_removed; /* dead letters that were lost in the same ways, without a retry */
    uint64_t warnings;     /* see groups_figures.h */
    bool     is_counting;  /* the dispatcher is still reading the log, so figures may be too low */
    int64_t  oldest_ms;    /* wall-clock publish time of the oldest open message; 0: none */
    uint64_t newest_dead_ms; /* wall-clock time of the newest dead letter; 0: unknown */
    uint64_t known;          /* 0: no status has arrived yet */
    struct mono arrived_at;
};
/* Returns the status that this broker received last, borrowed from the group.  All fields are 0
 * until the first status arrives. */
const struct group_status *group_status(const struct group *g);

/* ---- time and frames ---- */

/* The state of the broker and its cluster, as groups_turn() needs it. */
struct groups_view {
    struct mono        now;
    struct token       token; /* the coordinator's token; epoch 0: there is no coordinator */
    uint32_t           count;
    const struct addr *at; /* the `count` reachable brokers, including this one */
    uint32_t slow; /* a bit for each of them whose workers come last, because its disk is slow */
    /* Send a report even if no group exists.  The server sets this if groups_is_report_owed() is
     * true, and while there are delayed messages, which the coordinator publishes only when
     * groups_is_informed_leader() is true. */
    bool is_asked;
    /* Send no report yet: a record that a new coordinator must know is still on its way to the
     * disk. */
    bool holds_back;
    /* The disk is full or failing, so this broker asks for no messages: it could not record the
     * results. */
    bool is_full;
    /* This broker's workers must get no new messages, because it has just started, is stopping, or
     * is ill. The broker asks for none, and returns those that are still granted to it. */
    bool is_passive;
    /* The broker cannot record results, and another one can.  It ends its leases without a record,
     * so that the dispatcher hands the messages out again, and counts no attempt. */
    bool gives_up_leases;
    /* `token` may name this broker although another one has succeeded it, for example because the
     * token dates from before a restart.  The broker then does not act as the coordinator. */
    bool is_token_doubtful;
    /* A broker of an older release is reachable.  Such a broker reads only the first message of a
     * run (a range of consecutive messages) in a delta, so no runs may be written. */
    bool has_older;
    /* Returns true if this broker's log has reached the message; it gets the `ctx` of groups_new().
     * With NULL, the log has every message that a record names. */
    groups_has *is_in_log;
};
/* Expires leases and queues this broker's report; on the coordinator it also queues grants and the
 * status.  Call it in each turn of the loop, and at least every 200 ms.  Afterwards, fetch the
 * resulting actions with groups_next_action(). */
void groups_turn(struct groups *gs, const struct groups_view *view);
/* Handles the text of a GROUP_SEND action of the broker `from`, which may be this broker.  Text of
 * an unknown kind is ignored, and so are reports and grants from the term of another coordinator.
 * A grant queues GROUP_GIVE actions. */
void groups_on_frame(struct groups *gs, const struct addr *from, struct str text, struct mono now);

/* Adds the record with mark `m` to those that this broker's reports depend on.  The coordinator
 * accepts the reports only when it has that record, too.  groups_on_record() does this for the
 * records of groups; the server calls it for the records of delayed messages.
 *
 * Call it when the record is on this broker's disk.  A dependency is never dropped, but the module
 * keeps only the highest seq of each stream. */
void groups_require_record(struct groups *gs, struct mark m);
/* Returns true if the coordinator is waiting for a full report from this broker.  If no group
 * exists, only a turn with `is_asked` sends the report. */
bool groups_is_report_owed(const struct groups *gs);
/* Returns true if this broker is the coordinator (the "leader" in the name) beyond doubt, has a
 * first report from every reachable broker, and has all records that those reports depend on.  It
 * may then act for the whole cluster. */
bool groups_is_informed_leader(const struct groups *gs);

/* ---- actions for the caller to carry out ---- */

enum group_action_kind {
    GROUP_SEND,        /* send `text` to groups_on_frame() of the broker `to`, possibly this one */
    GROUP_GIVE,        /* deliver the message `mark` to `worker` */
    GROUP_DEAD_LETTER, /* publish `mark` as a dead letter, then settle it as GROUP_DEAD */
    GROUP_ENDED,       /* tell the waiting `worker` that the group has been deleted */
};
struct group_action {
    enum group_action_kind kind;
    struct addr            to;
    struct buf             text;          /* GROUP_SEND; the caller frees it with buf_fini() */
    uint64_t               group, worker; /* ids: see groups_by_id() and group_wait() */
    struct mark            mark;
    /* GROUP_GIVE: the lsn that group_on_message() was given; 0: unknown. */
    uint64_t lsn;
    /* GROUP_GIVE, GROUP_DEAD_LETTER: number of the attempt, from 1. */
    uint32_t attempt;
};
/* Removes the oldest queued action, and overwrites *act with it.  The caller then owns act->text,
 * and may call buf_fini() on it for any kind of action.  Returns false, and leaves *act unchanged,
 * if no action is left. */
bool groups_next_action(struct groups *gs, struct group_action *act);
/* Frees the groups that ended at least GROUP_KEPT_MS ago.  Returns true if others are left. */
bool groups_forget_gone(struct groups *gs, struct mono now);
/* Returns the group with this id, and never NULL.  If the id is unknown, or the group ended long
 * ago, the function creates an empty placeholder, which groups_find() does not return.  Doing so
 * may free groups that ended at least GROUP_KEPT_MS ago. */
struct group *groups_by_id(struct groups *gs, uint64_t id);

/* ---- workers of this broker ---- */

/* Registers a worker that waits for up to `want` messages, at least 1.  `worker` is an id that the
 * caller chooses, not 0; it must not be waiting in this group already.  The next report asks the
 * dispatcher for the messages.  When a grant arrives, groups_on_frame() queues a GROUP_GIVE action
 * for each message; that ends the wait, even with fewer than `want` messages.  A worker that holds
 * `per_worker` unsettled messages gets none until one of them is settled.
 *
 * A message may kill its worker, and all messages of that worker then lose an attempt.  So after a
 * lost lease, a message in its last attempt is a *suspect*, and is the only message of its wait.
 *
 * The wait has no timeout.  If the group has ended, or ends later, a GROUP_ENDED action is queued,
 * and the caller must end the wait with group_cancel_wait(). */
void group_wait(struct group *g, uint64_t worker, uint32_t want);
/* Ends the worker's wait, if it is waiting.  The worker keeps its leases. */
void group_cancel_wait(struct group *g, uint64_t worker);
/* Returns true if the worker is waiting for messages of this group. */
bool group_is_waiting(const struct group *g, uint64_t worker);

/* Returns true if the worker holds a suspect of this group, and has not settled it. */
bool group_worker_has_suspect(const struct group *g, uint64_t worker);

/* The ways in which a lease can end. */
enum group_end {
    GROUP_DONE,   /* the work succeeded, or the dead letter is on disk */
    GROUP_DEAD,   /* the dead letter is on its way to the disk; see group_note_losses() */
    GROUP_FAILED, /* the attempt failed, and counts towards `attempts` */
    GROUP_LATER,  /* the worker cannot do the work now; does not count as an attempt */
    GROUP_BACK,   /* the worker never saw the message; it is free again at once */
    GROUP_GONE,   /* retention has removed the message; it counts as done */
    /* The rules for GROUP_FAILED also apply to the next two endings. */
    GROUP_LOST,     /* the lease has expired, or its worker has left */
    GROUP_REJECTED, /* no retry will help, so this attempt is the last */
};
struct group_ending {
    enum group_end end;
    /* GROUP_FAILED, GROUP_LATER: delay before the next attempt; UINT64_MAX: derive it from
     * `retry_ms`. */
    uint64_t    delay_ms;
    const char *reason; /* GROUP_FAILED: one line for the dead letter; it is copied */
};
/* Settles the leased message `m` in the way that `how` describes; *how is copied.  Except with
 * GROUP_BACK, the result is only queued for group_write(), and the lease lasts until that record is
 * on disk.  If the last allowed attempt has failed, a GROUP_DEAD_LETTER action is queued instead of
 * the result.
 *
 * While the lease lasts, the message can be settled again.  A second call with GROUP_FAILED is
 * ignored.  So is one with GROUP_BACK, unless the message is waiting for its dead letter.  Any
 * other second call replaces the result.
 *
 * Returns OK, STALE if the message was already done, or NOTFOUND if no worker of this broker holds
 * it.  The function does not check which worker is answering: see groups_result.h.  Like
 * group_extend(), it also accepts a lease that was handed over (groups_handover.h). */
MUST_USE enum err group_settle(struct group *g, struct mark m, const struct group_ending *how,
                               struct mono now);
/* Makes the lease of `m` expire `ms` after `now`, even if that is sooner than before; 0 means the
 * group's `lease_ms`.  Returns OK if a worker of this broker holds the message and has not settled
 * it.  Otherwise it returns STALE if the message is done, and NOTFOUND if it is not. */
MUST_USE enum err group_extend(struct group *g, struct mark m, uint64_t ms, struct mono now);
/* Detects a late answer from a worker whose lease has passed to another attempt.  Returns true if
 * `m` is leased on this broker, is not done, and one of these holds:
 * - `attempt` is not 0, and the lease belongs to a different attempt;
 * - `worker` is not 0, and a different worker holds the message in its second or a later
 *   attempt. */
bool group_is_taken_over(const struct group *g, struct mark m, uint64_t attempt, uint64_t worker);
/* Returns the token of the lease of `m`, or 0 if no worker of this broker holds it.  Unlike the
 * number of the attempt, a token is not used again after GROUP_LATER or after a crash.  The
 * messages of one grant have the same token if they are in the same attempt. */
uint64_t group_lease_token(const struct group *g, struct mark m);

/* These two tell whether a GROUP_GIVE or GROUP_DEAD_LETTER action still applies.  Ask them after
 * reading the message from the log, because its lease may have ended in the meantime.  The first
 * returns true if the worker holds `m` in this attempt, and the lease is not settled. */
bool group_is_leased_to(const struct group *g, struct mark m, uint64_t worker, uint64_t attempt);
bool group_needs_dead_letter(const struct group *g, struct mark m);
/* Returns why a message that needs a dead letter has failed.  The text lasts until the message is
 * settled again. */
const char *group_failure_reason(const struct group *g, struct mark m);
/* Settles as GROUP_BACK every unsettled message that was leased to the worker at or after `since`.
 * Use it when those messages never reached the worker.  Their leases end at once, and no attempt is
 * counted.  The function does not remove the GROUP_GIVE actions that the caller has not fetched
 * yet. */
void group_take_back(struct group *g, uint64_t worker, struct mono since);
/* Handles a worker that has disconnected: ends its waits in all existing groups, and counts a
 * failed attempt for each message that it held and had not settled.  A wait in a group that has
 * ended needs group_cancel_wait(). */
void groups_worker_left(struct groups *gs, uint64_t worker, struct mono now);
/* Lets the worker's leases last for up to `ms` after groups_worker_left(), so that the worker can
 * settle or extend them over another connection.  Call it after group_wait(). */
void groups_set_worker_grace(struct groups *gs, uint64_t worker, uint64_t ms);

/* Gives the worker a name for the lists of workers.  `name` is copied, and shortened to fit
 * GROUP_WORKER_BYTES.  The name is kept only while the worker waits or holds a message, so call
 * this after group_wait(). */
void groups_name_worker(struct groups *gs, uint64_t worker, struct str name);

/* One worker of this broker, as shown to the operator. */
struct group_worker_load {
    struct str  name;     /* borrowed until the next call that changes the group */
    uint32_t    messages; /* number of messages that the worker holds */
    struct mono since;    /* start of the worker's oldest lease, or else of its wait */
};
/* Lists this broker's workers of the group, and writes at most `most` of them to `at`.  The worker
 * with the oldest lease comes first.  Returns the number of workers, which may exceed `most`. */
uint32_t group_list_workers(struct group *g, struct group_worker_load *at, uint32_t most);
/* Returns true if this broker knows that message `m` is done, or lies before the group's start. */
bool group_is_done(const struct group *g, struct mark m);
/* Overwrites *load with the worker that holds `m`, counting only that one lease.  Returns false,
 * and leaves *load unchanged, if no worker of this broker holds the message. */
bool group_lease_holder(const struct group *g, struct mark m, struct group_worker_load *load);

/* ---- writing records ---- */

/* Returns true if the group exists and has a record to write: settled messages, or a snapshot that
 * is due. */
bool group_is_write_due(const struct group *g, struct mono now);
/* Appends the headers and the body of the group's next record; `body` must be empty.  Call it when
 * group_is_write_due() is true.  On the dispatcher, `seen` covers the messages that were read for
 * the group so far; other brokers pass NULL.  Returns true if the record is a delta with the
 * settled messages.  Returns false if it is a snapshot; settled messages then follow in the next
 * record.
 *
 * The caller publishes the record on RECORD_TOPIC, and calls group_on_written() or
 * group_on_disk_full() before it settles another message.  If the publish fails for another reason,
 * the caller calls neither, and the record stays due. */
bool group_write(struct group *g, const struct vector *seen, struct mono now, struct buf *headers,
                 struct buf *body);
/* Tells the group that the record from group_write() was published.  It need not be on disk yet. */
void group_on_written(struct group *g, struct mono now);
/* Call this before group_is_write_due(), and before publishing a dead letter.  `lost` is a number
 * that changes whenever the disk has lost a publish after it was accepted.  If that was a snapshot,
 * the next deltas would overwrite results that no other record holds, so the group writes a
 * snapshot first.  If it was a dead letter, no record may call its message done, so each GROUP_DEAD
 * that is not on disk yet becomes a failure again. */
void group_note_losses(struct group *g, uint64_t lost);
/* Tells the group that the record from group_write() was refused because the disk is full.  The
 * leases of the settled messages end without a result, so that the dispatcher can hand the messages
 * to brokers that are able to record one. */
void group_on_disk_full(struct group *g);

/* ---- reading the log, on the dispatcher ----
 *
 * The server runs two readers of the log for each group.  One feeds messages to group_on_message()
 * as workers need them.  The other runs ahead, and only counts the backlog. */

/* Returns true if this broker is the dispatcher, and so has to read the log for the group. */
bool group_is_dispatched_here(const struct group *g);
/* Returns the vector after which both readers start, and sets *since.  If the vector is empty, they
 * start at the time *since, or at the oldest message if that is 0.  The vector is borrowed until
 * the next groups_on_record(). */
const struct vector *group_start(const struct group *g, struct wall *since);
/* Overwrites *front with the highest vector that covers only messages that are done. */
void group_finished_front(const struct group *g, struct vector *front);
/* Returns how many more messages the caller should pass to group_on_message() now.  Returns 0 if
 * this broker is not the informed dispatcher, the group does not exist, or GROUP_OPEN_MAX messages
 * are open. */
uint32_t group_wanted_count(const struct group *g);
/* Adds a message from the log to the open messages, unless it is already done.  `lsn` is its
 * position in this broker's log and comes back in GROUP_GIVE; it may be 0.  `published` is the
 * wall-clock time of the message.  Pass the messages of each stream in order; a later groups_turn()
 * grants them. */
void group_on_message(struct group *g, struct mark m, struct wall published, struct str topic,
                      uint64_t lsn);
/* Returns true if `m` is done, or a worker holds it.  Its expiry then is no loss. */
bool group_is_done_or_held(const struct group *g, struct mark m);
/* Adds `messages` to the backlog.  It is the number of messages that the counting reader has found
 * since the last call. */
void group_add_backlog(struct group *g, uint64_t messages);
/* Tells the group that both readers have reached the end of the log.  Messages that were counted
 * but never read must have expired or been removed by retention, and are added to `removed`. */
void group_on_read_to_end(struct group *g);

#endif
