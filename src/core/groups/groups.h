/* groups.h - work groups: each message goes to one of several workers, until one has finished it.
 *
 * What is finished is known from records (types_record.h), of which each broker writes its own:
 *
 *     group/ID             name, filter, options, and what lay before its start
 *     group/ID/WRITER      what the writer knew: a vector `seen`, and the messages that are open
 *     group/ID/WRITER/N    what it has learned since: runs of messages that are done, and failures
 *
 * A message that `seen` has is done unless it is listed as open.  So a group costs as much as it
 * has open messages, however many are done.  All of it only grows, and readers take the union:
 * what was done on either side of a cut is done.
 *
 * The coordinator hands messages out.  Each broker reports to it how many workers are free and
 * which messages its workers have, and it answers with grants.  A message that a broker was granted
 * and does not report any more is free again, once the coordinator has the records that the report
 * counts on.  A new coordinator grants nothing before it has a report of everybody in reach.
 *
 * Leases are known to the broker of the worker alone, and are never on disk. */
#ifndef CORE_GROUPS_GROUPS_H
#define CORE_GROUPS_GROUPS_H

#include "base/buf.h"
#include "core/types/types_record.h"

#define GROUP_RECORDS "group/"

enum {
    GROUP_NAME_BYTES_MAX = 64, /* of letters, digits, '-', '_' and '.' */
    GROUPS_MAX           = 1000,
    GROUP_OPEN_MAX       = 10000, /* then nothing new is handed out */
    GROUP_KEY_BYTES      = 80,
    GROUP_LOST_MS        = 5000,   /* then others get what a broker had that is out of reach */
    GROUP_KEPT_MS        = 600000, /* after its end: no worker waits for so long */
    GROUP_LEASES_MAX     = 10000,  /* of the workers of a broker, in all groups */
    GROUP_WORKER_BYTES   = 80,     /* of its name, with a 0 */
};

struct groups;
struct group;

struct group_options {
    uint64_t lease_ms;  /* so long a worker has */
    uint64_t retry_ms;  /* before the second attempt; twice as long before each further one */
    uint64_t attempts;  /* after so many it is given up */
    uint64_t in_flight; /* messages that workers have at a time, all together */
    /* Of messages whose topics share so many first levels, one goes at a time, in order; 0: in any
     * order.  It is for good. */
    uint64_t ordered_by;
    uint64_t per_worker; /* messages that one worker has at a time; 0: as many as it wants */
};

/* ---- the groups of a broker ---- */

/* `has`: is this on disk, or retired?  `writer`: names what this broker writes, for good. */
typedef bool   groups_has(const void *ctx, struct mark m);
struct groups *groups_new(const struct addr *self, uint64_t nonce, uint64_t writer, groups_has *has,
                          const void *ctx);
void           groups_free(struct groups *gs);
/* For each record whose key begins with GROUP_RECORDS: when it is on disk, and at a start. */
void groups_on_record(struct groups *gs, const struct record *r, struct mono now);
/* The writer of a record, to go on in its name after a start; 0: it has none. */
uint64_t groups_writer_of_key(struct str key);
void     groups_resume_writer(struct groups *gs, uint64_t writer);
/* The id of a group that has ended, if the record ended it or is left over from it; else 0. */
uint64_t groups_ended_id(struct groups *gs, const struct record *r);

/* NULL: there is none of this name. */
struct group *groups_find(const struct groups *gs, struct str name);
struct group *groups_next(const struct groups *gs, size_t *at);
uint32_t      groups_count(const struct groups *gs);
/* The one whose name differs least; NULL: none is similar. */
const struct group *groups_find_similar(const struct groups *gs, struct str name);

bool group_name_is_valid(struct str name);

struct group_definition {
    struct str           name, filter;
    struct group_options options;
    const struct vector *start; /* what lies in there is not for it; NULL: as before */
    struct wall          since; /* nor what came before; 0: that does not matter */
    bool                 ends;
};
/* The record that makes, changes or ends a group. */
void groups_define(struct groups *gs, const struct group_definition *definition,
                   struct buf *headers, struct buf *body);

uint64_t                    group_id(const struct group *g);
struct str                  group_name(const struct group *g);
struct str                  group_filter(const struct group *g);
const struct group_options *group_options_of(const struct group *g);
/* The caller's own; 0 at first, and once it has other topics or begins anew. */
uint64_t *group_ref(struct group *g);

/* What the coordinator says each second. */
struct group_status {
    uint64_t backlog;       /* messages that are not finished */
    uint64_t leased;        /* to workers */
    uint64_t waiting;       /* workers want so many more */
    uint64_t dead, removed; /* since their brokers started */
    int64_t  oldest_ms;     /* when the oldest of them was published, as a wall clock; 0: none is */
    uint64_t known;         /* 0: nobody has said anything yet */
};
const struct group_status *group_status(const struct group *g);

/* ---- time passes ---- */

struct groups_view {
    struct mono        now;
    struct token       token; /* the coordinator's; epoch 0: there is none */
    uint32_t           count;
    const struct addr *at;         /* in reach, this broker among them */
    bool               is_asked;   /* groups_is_informed_leader() is, without any group */
    bool               holds_back; /* a record is on its way to the disk that a new coordinator has
                                    * to know: it gets no report before */
    bool is_full; /* or the disk fails: what workers finish could not be recorded */
    /* A broker is in reach that reads only the first message of a run in a record. */
    bool has_older;
};
/* Once in each turn, and every 200 ms. */
void groups_turn(struct groups *gs, const struct groups_view *view);
void groups_on_frame(struct groups *gs, const struct addr *from, struct str text, struct mono now);

/* Another record that a new coordinator has to know. */
void groups_require_record(struct groups *gs, struct mark m);
/* Has the coordinator asked for a report?  It gets one in a turn with `is_asked`. */
bool groups_is_report_owed(const struct groups *gs);
/* Is this broker the coordinator, and has it what the others have told it of? */
bool groups_is_informed_leader(const struct groups *gs);

/* ---- what is to be done then ---- */

enum group_action_kind {
    GROUP_SEND,        /* `text` to a broker, maybe this one: groups_on_frame() */
    GROUP_GIVE,        /* a message to a worker */
    GROUP_DEAD_LETTER, /* publish it as a dead letter, then settle it as GROUP_DONE */
    GROUP_ENDED,       /* a worker waited for messages, and the group has ended */
};
struct group_action {
    enum group_action_kind kind;
    struct addr            to;
    struct buf             text; /* SEND: by buf_fini() */
    uint64_t               group, worker;
    struct mark            mark;
    uint64_t               lsn; /* GIVE: as group_on_message() was told; 0: it was not */
    uint32_t               attempt;
    const char            *reason; /* BURY */
};
/* False: nothing is left to do. */
bool groups_next_action(struct groups *gs, struct group_action *act);
/* Never NULL: one that is unknown, or has ended long ago, is empty. */
struct group *groups_by_id(struct groups *gs, uint64_t id);

/* ---- workers of this broker ---- */

/* One that waits for up to `want` messages: GIVE follows for each, all in one turn.  If it has as
 * many as `per_worker` allows, it waits until one of those ends. */
void group_wait(struct group *g, uint64_t worker, uint32_t want);
/* It waits no more. */
void group_cancel_wait(struct group *g, uint64_t worker);
bool group_is_waiting(const struct group *g, uint64_t worker);

enum group_end {
    GROUP_DONE,
    GROUP_FAILED, /* counts as an attempt */
    GROUP_LATER,  /* does not: the worker cannot do it now */
    GROUP_BACK,   /* the worker never saw it */
    GROUP_GONE,   /* retention has removed it */
};
struct group_ending {
    enum group_end end;
    uint64_t delay_ms;  /* FAILED, LATER: before the next attempt; UINT64_MAX: as its options say */
    const char *reason; /* FAILED: a literal */
};
/* OK.  STALE: it is done already.  NOTFOUND: no worker of this broker has it. */
MUST_USE enum err group_settle(struct group *g, struct mark m, const struct group_ending *how,
                               struct mono now);
/* From now on; errors as above.  ms 0: as its options say. */
MUST_USE enum err group_extend(struct group *g, struct mark m, uint64_t ms, struct mono now);
/* Does a worker of this broker have it in another attempt than `attempt`; or, after the first
 * attempt, another worker than `worker`?  0: any. */
bool group_is_taken_over(const struct group *g, struct mark m, uint64_t attempt, uint64_t worker);
/* It never saw what it got since then. */
void group_take_back(struct group *g, uint64_t worker, struct mono since);
/* What a worker had has failed, since it is gone. */
void groups_worker_left(struct groups *gs, uint64_t worker, struct mono now);

/* For people; while it waits or has something. */
void groups_name_worker(struct groups *gs, uint64_t worker, struct str name);

/* What a worker of this broker has. */
struct group_worker_load {
    struct str  name; /* borrowed for the turn */
    uint32_t    messages;
    struct mono since; /* it has the oldest of them, or waits */
};
/* Who has had a message for the longest time is the first.  How many there are; `most` of them are
 * at `at`. */
uint32_t group_list_workers(struct group *g, struct group_worker_load *at, uint32_t most);
bool     group_is_done(const struct group *g, struct mark m);
/* False: no worker of this broker has it. */
bool group_lease_holder(const struct group *g, struct mark m, struct group_worker_load *load);

/* ---- records to be written ---- */

/* Is there something to be written, and is `place` wanted for it? */
bool group_is_write_due(const struct group *g, struct mono now);
/* True: what was settled.  Else all that is known, and what was settled comes next.  `seen`: where
 * group_on_message() stands, or NULL.  Once it was published: group_on_written(). */
bool group_write(struct group *g, const struct vector *seen, struct mono now, struct buf *headers,
                 struct buf *body);
void group_on_written(struct group *g, struct mono now);
/* The disk is full: what was settled goes back, for workers of brokers that can record it. */
void group_on_disk_full(struct group *g);

/* ---- the coordinator reads ---- */

/* Does this broker hand out the messages?  It begins at `start`, or where that is empty at `since`.
 */
bool                 group_is_dispatched_here(const struct group *g);
const struct vector *group_start(const struct group *g, struct wall *since);
/* So many messages more are wanted now. */
uint32_t group_wanted_count(const struct group *g);
/* `lsn`: here; 0: that does not matter. */
void group_on_message(struct group *g, struct mark m, struct wall published, struct str topic,
                      uint64_t lsn);
/* The reader that counts the backlog has found so many more. */
void group_add_backlog(struct group *g, uint64_t messages);
/* Both have come to the end: what was counted and never read was removed by retention. */
void group_on_read_to_end(struct group *g);

#endif
