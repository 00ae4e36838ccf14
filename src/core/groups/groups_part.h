/* groups_part.h - the data structures of work groups, private to this folder and its tests.
 *
 * Read groups.h first: it explains leases, reports, grants, snapshots, deltas and actions.  Every
 * broker has a struct group for each group, with an item for each message that it tracks
 * individually.  Some fields are used only on the dispatcher, and others only on the broker that
 * leased the message to one of its workers; the coordinator can have both roles.  Functions without
 * a parameter `now` use groups.now.
 *
 *   groups.c             lookup of groups, actions, reports, the turn
 *   groups_awake.c       which groups a turn has to look at
 *   groups_table.c       which messages are done, and the records that say so
 *   groups_ordering.c    which messages must wait for others in an ordered group
 *   groups_lease.c       the waits and leases of this broker's workers
 *   groups_token.c       the tokens that name leases
 *   groups_result.c      which lease a worker's result applies to, at any broker
 *   groups_pause.c       the record that pauses a group
 *   groups_handover.c    the leases of a broker that stops in good order
 *   groups_dispatcher.c  the dispatcher, which runs on the coordinator
 *   groups_workers.c     the table of workers, and their names
 *   groups_settings.c    the records of single options
 *   groups_restate.c     definitions that have to be published again
 *   groups_creations.c   groups that two brokers have created
 *   groups_figures.c     the figures and warnings that operators see
 *   groups_letters.c     the count of dead letters
 *   groups_jobs.c        the state of single jobs, their reasons, and an operator's orders
 *   groups_rates.c       the counts of results, and the backlog of the last hour
 *   groups_alarms.c      the records of the options that ask for alarms
 *   groups_owner.c       the user who created each group */
#ifndef CORE_GROUPS_GROUPS_PART_H
#define CORE_GROUPS_GROUPS_PART_H

#include "core/groups/groups_alarms.h"
#include "core/groups/groups_awake.h"
#include "core/groups/groups_creations.h"
#include "core/groups/groups_figures.h"
#include "core/groups/groups_jobs.h"
#include "core/groups/groups_letters.h"
#include "core/groups/groups_owner.h"
#include "core/groups/groups_rates.h"
#include "core/groups/groups_restate.h"
#include "core/groups/groups_settings.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/pool.h"
#include "core/types/vector.h"

enum {
    GROUP_MEMBERS_MAX = 32, /* current members of the cluster, plus some former ones */

    /* Every broker writes a snapshot after DELTAS_MAX deltas, or when its deltas are larger than
     * SNAPSHOT_BYTES plus twice its last snapshot.  The dispatcher also writes a snapshot when
     * group.changes reaches SNAPSHOT_ITEMS + group.open, or when there are changes and its last
     * snapshot is SNAPSHOT_MS old. */
    GROUP_DELTAS_MAX     = 512,
    GROUP_SNAPSHOT_ITEMS = 1000,
    GROUP_SNAPSHOT_BYTES = 256 << 10,
    GROUP_SNAPSHOT_MS    = 10000,

    GROUP_STORE_TIMEOUT_MS = 10000, /* a record that is not stored after this time never will be */
    GROUP_REPORT_MS        = 1000,  /* interval of full reports, and of the status */
    GROUP_FEW_LEASES       = 100,   /* up to here, all reports of a few groups are full ones */
    /* When the queue of actions runs empty, its array is freed if it has room for more than this
     * many actions. */
    GROUP_ACTIONS_KEPT = 512,
    GROUP_UNREAD_BYTES = 4 << 20, /* limit of one member's reports that wait for records */
    GROUP_RETRY_MS_MAX = 3600000, /* limit of the doubling delay between attempts */
    /* A grant whose number is further ahead than this was meant for another process. */
    GROUP_MISSED_GRANTS_MAX = 1 << 24,
};

/* The state of a message on the dispatcher:
 *   NONE     the message is done, or this broker is not the dispatcher
 *   READY    it can be granted
 *   DELAYED  it waits for the time of its next attempt
 *   HELD     it was granted to a broker; in an ordered group, it may also be done already
 *   BLOCKED  another message with the same ordering key must be finished first */
enum group_item_state {
    ITEM_NONE,
    ITEM_READY,
    ITEM_DELAYED,
    ITEM_HELD,
    ITEM_BLOCKED,
    ITEM_STATE_COUNT
};

/* The open messages whose topics agree in the first `ordered_by` levels: see groups_ordering.c. */
struct group_order_key {
    uint64_t    id;
    struct list items;
    uint64_t    held; /* number of its items in ITEM_HELD */
};

/* A message that is open, or that is done but still held or not yet covered by the group's
 * `seen`. */
struct group_item {
    struct mark mark;
    struct list all; /* in group.item */
    bool        done;
    /* Up to this attempt, all failures are known to be reports of workers, and not lost leases.
     * Snapshots lack the number, so it may be too low. */
    uint32_t reported_attempts;
    uint64_t attempts; /* failed attempts so far */
    uint64_t lamport;  /* stamp of the newest delta that set a delay or handed over the lease */
    uint64_t round;    /* equals group.round if the report or snapshot being parsed lists it */
    /* The deadline of a lease that a stopping broker has handed over; 0: there is none. */
    struct mono handed_over_until;
    /* That deadline is so much later if the downtime before this start was really a step of the
     * clock.  In between, the first worker cannot settle the message, and no other gets it. */
    uint64_t downtime_ms;

    struct group_order_key *order_key; /* &group.unknown_key if it has no key */
    struct list             in_order_key;

    /* Used on the dispatcher. */
    enum group_item_state state;
    bool                  is_read;    /* the current reader has passed it to group_on_message() */
    bool                  is_missing; /* see groups_figures.h */
    struct list           in;         /* in group.state[state].items */
    uint32_t              holders; /* bit mask of the members that hold it; several after a cut */
    uint32_t              member;  /* the member that was granted it last */
    uint64_t              serial;  /* number of that grant */
    struct mono           not_before; /* earliest time for the next attempt */
    struct wall           published;
    uint64_t              lsn;

    /* Used on the broker whose worker holds the message. */
    struct list          lease; /* in group.leases while the message is leased */
    uint64_t             worker;
    struct group_worker *by;      /* NULL: the message is not leased */
    struct worker_name  *by_name; /* likewise */
    uint64_t             attempt; /* number of the current attempt, from 1 */
    uint64_t             grant;   /* the lease's token without the attempt; 0: it was adopted */
    struct mono          since, until; /* start and expiry of the lease */
    bool                 is_ending;    /* settled, but the result is not on disk yet */
    struct mono          ending_since;
    bool                 is_handed_over; /* this process has queued the lease for a record */
    struct job_failure  *failure;        /* the last one at this broker, or NULL */

    /* In group.ends until the result is written.  An item that is there without `is_ending` is a
     * lease to be handed over, and how.delay_ms is its remaining time. */
    struct list end;
    struct {
        enum group_end end;
        uint64_t       delay_ms;
        char          *reason; /* of a failure; it is freed with the lease */
    } how;
};

/* A proxy may send the takes of several workers over one connection, so each lease keeps the name
 * under which it was taken. */
struct worker_name {
    uint32_t uses;
    char     text[GROUP_WORKER_BYTES];
};

/* A worker of this broker.  The struct exists while the worker waits or holds a message. */
struct group_worker {
    uint64_t            id;
    uint32_t            uses;     /* reference count: one for each wait and each lease */
    struct list         waits;    /* its waits, linked by group_waiter.in_worker */
    struct worker_name *name;     /* of its last take */
    uint64_t            grace_ms; /* see groups_set_worker_grace() */
    struct mark         suspect;  /* the last one that it was given */
    uint64_t            round;    /* the last call of group_list_workers() that listed it */
    uint32_t            index;    /* its index in that list */
};

/* The wait of one worker for messages of one group. */
struct group_waiter {
    struct list          in, in_worker;
    const struct group  *group;
    uint64_t             worker;
    struct group_worker *by;
    struct mono          since;
    /* `want` is `asked`, limited by `per_worker`; if it is 0, the waiter is in group.at_limit. */
    uint32_t asked, want;
};

/* The figures for one group that a member has reported to the dispatcher. */
struct group_member_counts {
    int64_t  capacity; /* further messages that the member can take */
    uint64_t removed;  /* the member's group.removed */
    bool     is_known;
};

/* The generations of a group, from its creation to its deletion, form a *series*.  A rewind takes
 * the next generation, and a deletion the first one of the next series.  The low bits of the length
 * make the checksums of tokens differ between series. */
#define GROUP_SERIES_LENGTH ((UINT64_C(1) << 32) + 10125)

static inline uint64_t
group_series_of(uint64_t generation)
{
    return generation / GROUP_SERIES_LENGTH;
}

struct group {
    struct groups *all;
    struct list    gone; /* in groups.gone while the group does not exist */
    struct mono    gone_at;
    struct list    awake, reserved; /* in the lists of struct groups with these names */
    bool           was_woken;       /* since the last groups_let_sleep() */
    /* `generation` rises each time that the name is deleted or rewound.  For `ref`, see
     * group_ref(). */
    uint64_t              id, generation, ref;
    bool                  exists; /* false: its definition has not arrived yet, or it has ended */
    char                  name[GROUP_NAME_BYTES_MAX + 1];
    struct buf            filter;
    struct group_options  options;
    struct vector         start;
    struct wall           since;
    uint64_t              lamport; /* stamp of the definition's record, whose mark is `mark` */
    struct mark           mark;
    uint64_t              rank;                 /* of the definition: see groups_table.c */
    uint64_t              outranked_lamport;    /* newest stamp of a definition with a lower rank */
    uint64_t              outranked_generation; /* of that definition */
    struct group_owner    owner;
    struct group_settings settings;
    struct group_setting  pause;

    struct group_creations *creations;  /* NULL: the group has no creation record */
    struct wall             defined_at; /* the time of the definition's record */
    uint64_t                creator;    /* a hash of the origin of the first known definition */

    struct vector seen;  /* messages that it covers are done, unless they have an open item */
    struct map    items; /* all items, by mark */
    struct list   item;  /* the same items, in the order in which they became known */
    uint64_t      open;  /* number of items that are not done */
    uint64_t      round;

    struct map order_keys;
    /* Stands in as the key of every item without one, for example because the topic of the
     * message is not known yet.  Its list stays empty; only `held` is used. */
    struct group_order_key unknown_key;

    /* The records that this broker writes. */
    struct list ends;   /* settled items for the next delta */
    struct buf  orders; /* further entries for that delta: see groups_jobs.h */
    /* `written` counts the records of this group that this process has published, and `stored`
     * counts those that have reached the disk and been applied.  `barrier` is the value of
     * `written` just after the last snapshot.  The next snapshot waits until `stored` reaches
     * `barrier`, or until GROUP_STORE_TIMEOUT_MS after the last write. */
    uint64_t    written, stored, barrier;
    struct mono written_at, changed_at;
    uint64_t    changes; /* changes since the last snapshot */
    /* Sizes of the deltas since the last snapshot, of that snapshot, and of the record being
     * written. */
    uint64_t bytes, snapshot_bytes, writing_bytes;
    /* The next delta gets the key group/ID/WRITER/N, where N is region * 65536 + slot.  `slot`
     * counts the deltas since the last snapshot.  `region` switches between 0 and 1 with each
     * snapshot, so new deltas overwrite only those from before the previous snapshot. */
    uint32_t slot, region;
    uint64_t lost;              /* the last value that group_note_losses() got */
    bool     is_new;            /* no record was written since the start or the last loss */
    bool     is_snapshot;       /* the record being written is a snapshot */
    bool     has_runs;          /* a delta since the last snapshot contained a run */
    bool     snapshot_has_runs; /* a delta before the last snapshot contained a run */
    bool     has_losses;        /* jobs were counted as removed since the last snapshot */
    bool     is_doubted; /* the dispatcher granted a message that is done: write a snapshot */

    /* The workers of this broker. */
    struct list leases, waiters, at_limit;
    struct buf  ended;      /* array of struct mark: leases that ended since the last report */
    bool        is_changed; /* the next report must include this group */
    uint32_t    free;       /* sum of `want` over all waiters */

    /* Used on the dispatcher. */
    struct {
        struct list items;
        uint64_t    count;
    } state[ITEM_STATE_COUNT];
    struct group_member_counts counts[GROUP_MEMBERS_MAX];
    struct mono                slow_members_wait_until; /* see pick_member() */
    bool has_returned; /* a message that was held has joined the end of the ready ones */
    /* Messages that group_add_backlog() has counted, minus those passed to group_on_message().  It
     * is negative while the reader that counts is behind the other reader. */
    int64_t unread_backlog;
    bool    is_counted; /* the counting reader has found messages, or the end of the log */

    struct group_status       status;
    struct group_figures      figures;
    struct group_letters      letters;
    struct group_rates        rates;
    struct group_alarm_record alarms[GROUP_ALARMS];
    /* `dead` counts dead letters, and `removed` counts messages that were lost to retention or
     * expiry.  Both are this broker's own counts since its start, for its reports.  Only
     * dispatchers up to 0.4.0 use `dead`. */
    uint64_t dead, removed;
};

/* The remains of a group that ended long ago.  They let the broker ignore records of that group
 * that arrive late. */
struct group_tombstone {
    uint64_t    id, generation, lamport, rank;
    struct mark mark;
};

/* A broker, as the dispatcher knows it. */
struct group_member {
    struct addr addr; /* family 0: this slot is free */
    uint64_t    nonce;
    bool        is_reachable, has_reported, is_slow;
    struct mono lost_at;
    struct mono awaited_since; /* when the wait for its first report or next confirmation began */
    /* Numbers of the last grant sent to it, and the last that it confirmed. */
    uint64_t sent, received;
    /* Reports that are not applied yet, each preceded by its length as "BYTES ".  The first one
     * depends on records that have not arrived here. */
    struct buf reports;
};

/* All work groups of one broker.  `self`, `nonce`, `writer`, `has` and `ctx` are the arguments of
 * groups_new(), which explains them. */
struct groups {
    struct addr self;
    uint64_t    nonce, writer;
    uint64_t    grant_count; /* the grants that this process has received */
    groups_has *has, *is_in_log;
    const void *ctx;
    struct map  by_id, tombstones;
    struct map  existing; /* those of `by_id` that exist */
    struct list awake;    /* see groups_awake.h */
    struct list reserved; /* groups that do not exist, and may have a reservation */
    struct list gone;     /* groups that do not exist, the longest gone first */
    uint32_t    count;

    struct pool         items; /* the items of all groups */
    struct group_item  *found; /* cache: the last result of group_item(), or NULL */
    const struct group *found_in;

    struct group_action *actions; /* queue; [action_next, action_count) is still to be done */
    size_t               action_next, action_count, action_cap;

    struct mono   now;
    struct token  token;
    struct vector heads; /* covers the records that this broker's reports depend on */

    /* The workers of this broker. */
    /* The number of the last grant received under `token`; at first, a random number. */
    uint64_t    received;
    uint32_t    leased;
    uint64_t    free;       /* sum of group.free */
    struct mono lease_ends; /* no lease expires before this time */
    /* These four are copied from struct groups_view in each turn. */
    bool        is_full, is_passive, has_older, is_token_doubtful;
    bool        has_news;    /* a report is due */
    struct mono reported_at; /* time of the last full report */
    bool        owes_full_report;
    uint32_t    few_leases; /* GROUP_FEW_LEASES, except in tests */
    struct map  workers;
    uint64_t    listings;
    struct list failures; /* of struct job_failure, the oldest first */
    uint32_t    failure_count;

    /* Used on the dispatcher. */
    bool                leads;
    struct group_member member[GROUP_MEMBERS_MAX];
    struct mono         status_at;
    bool                is_in_letter_pass, are_letters_counted;
};

/* Only the group of a hook has a longer lease (front/hook_group.h). */
enum { CLIENT_LEASE_MS_MAX = 24 * 3600 * 1000 };

static inline bool
group_is_of_hook(const struct group *g)
{
    return g->options.lease_ms > CLIENT_LEASE_MS_MAX;
}

static inline bool
group_end_is_failure(enum group_end end)
{
    return end == GROUP_FAILED || end == GROUP_LOST || end == GROUP_REJECTED;
}

/* A lease that was handed over and has expired counts as a failed attempt. */
static inline uint64_t
group_item_failures(const struct group_item *it)
{
    return it->attempts + (it->handed_over_until.ms != 0);
}

/* Returns true if the message is a suspect (see group_wait()) after this many failures. */
static inline bool
group_item_is_suspect(const struct group *g, const struct group_item *it, uint64_t failures)
{
    return failures > it->reported_attempts && failures + 1 >= g->options.attempts &&
           !group_is_of_hook(g);
}

/* ---- the text of records and frames: decimal numbers, each followed by a blank ---- */

/* Appends `n` and a blank.  Here and below, the buffer must have no limit. */
static inline void
group_put_number(struct buf *b, uint64_t n)
{
    uint8_t *to; /* avoids printf, since a report may list ten thousand leases */
    CHECK(buf_room(b, DIGITS_U64_MAX + 1, &to) == ERR_OK);
    size_t digits = 1;
    if (n < 10)
        *to = (uint8_t)('0' + n);
    else
        digits = digits_u64((char *)to, n);
    to[digits] = ' ';
    buf_grew(b, digits + 1);
}
/* Parses the number at the front of *s into *n, and advances *s past it and its blank.  If the next
 * word is not a number, skips the word, sets *n to 0 and returns false. */
bool group_parse_number(struct str *s, uint64_t *n);
/* Returns true, and sets *id, if the key is "group/ID" followed by `suffix`. */
bool group_parse_key(struct str key, const char *suffix, uint64_t *id);
/* The text of the stream id that was written last.  Most marks in a list have the same stream, so
 * the id is formatted only once.  Initialise the struct with zeros. */
struct group_stream_cache {
    uint64_t stream;
    size_t   bytes;
    char     text[DIGITS_U64_MAX + 4];
};
/* Appends the mark as "STREAM SEQ ", and updates *cache. */
void group_put_mark(struct buf *b, struct group_stream_cache *cache, struct mark m);
/* Parses "STREAM SEQ " into *m, and advances *s past it.  Returns false if a number is missing or
 * 0, or the stream is above INT64_MAX; *s and *m may then have changed. */
bool group_parse_mark(struct str *s, struct mark *m);
/* Appends the number of marks in the vector, followed by the marks. */
void group_put_vector(struct buf *b, const struct vector *v);
/* Parses the text of group_put_vector(), merges its marks into the initialised *v, and advances *s.
 * Returns false if the text is invalid or *v would exceed STREAMS_MAX streams; the marks before the
 * error stay merged. */
bool group_parse_vector(struct str *s, struct vector *v);

/* ---- groups.c ---- */

/* Queues an action and returns it for the caller to fill in.  Its `text` is an empty buffer, and
 * its other fields except `kind` are 0.  The pointer is valid until the next groups_add_action() or
 * groups_next_action(). */
struct group_action *groups_add_action(struct groups *gs, enum group_action_kind kind);

/* Moves a group that has ended, or has no definition yet, to the end of groups.gone.  Its memory is
 * kept for at least GROUP_KEPT_MS from now. */
void group_mark_gone(struct group *g);
/* Sets g->exists, and updates the tables and lists that depend on it. */
void group_set_exists(struct group *g, bool exists);
/* Returns the group or the placeholder with this id, or NULL. */
struct group *groups_peek(const struct groups *gs, uint64_t id);
/* Returns the tombstone with this id, or NULL. */
struct group_tombstone *groups_tombstone(const struct groups *gs, uint64_t id);
/* Frees a group that does not exist, and leaves its tombstone. */
void group_bury(struct group *g);

/* ---- groups_table.c ---- */

/* Returns the item of message `m`, or NULL if it has none.  A message without an item is not
 * necessarily done; use group_is_done() to find out.  The group owns its items, and
 * group_item_drop_if_done() and group_clear() free them.  Those two also run when a record is
 * applied, a message is settled or the group is freed, so do not keep the pointer across such a
 * call. */
struct group_item *group_item(const struct group *g, struct mark m);
/* Returns the item of message `m`, and creates an open one in ITEM_NONE if necessary; never NULL.
 * It does not look at `seen`, so test group_is_done() first, or a finished message becomes open
 * again. */
struct group_item *group_item_add(struct group *g, struct mark m);
/* Frees the item if it is no longer needed: it is done, covered by `seen`, neither held nor leased,
 * and has no result waiting to be written. */
void group_item_drop_if_done(struct group *g, struct group_item *it);
/* Call it when a member has stopped holding a message that is done.  After the last holder, the
 * next message with the same ordering key may be handed out, and the item may be freed. */
void group_item_retire(struct group *g, struct group_item *it);
/* Ends all leases of the group, frees its items with their unwritten results, empties `seen`, and
 * sets `ref` and `unread_backlog` to 0.  The definition and the waits stay. */
void group_clear(struct group *g);
/* Appends the entry with which a snapshot says that `m` is done. */
void group_put_done_entry(struct buf *b, struct mark m);
/* Appends the entry that says that the item is open, and how often it has failed. */
void group_put_open_entry(struct buf *b, const struct group_item *it);
/* Returns true if a delta has contained a run, and this broker has not stored a snapshot since
 * then.  An older release cannot read runs, so it might not learn that those messages are done.  A
 * snapshot also counts as stored GROUP_STORE_TIMEOUT_MS after the last write. */
bool group_has_unsnapshotted_runs(const struct group *g);

/* ---- groups_ordering.c ---- */

/* Returns the first message with this key that is open or held, or NULL if there is none. */
struct group_item *ordering_first(const struct group_order_key *order_key);
/* Returns true if the item may be handed out without waiting for another message: the group is not
 * ordered, or the item is the first of its key and no other item of that key is held.  In an
 * ordered group, it returns false for an item without a key. */
bool ordering_allows(const struct group *g, const struct group_item *it);
/* Gives an item that has no key the key `id`, behind the other messages with that key.  It also
 * moves the item to the end of group.item, and updates the item's state. */
void ordering_add(struct group *g, struct group_item *it, uint64_t id);
/* Takes the item's key away, if it has one, which may unblock the next message.  The key is freed
 * with its last item.  The item must be in ITEM_NONE. */
void ordering_remove(struct group *g, struct group_item *it);
/* Updates the states of all items; call it after `seen` or `ordered_by` has changed.  A message
 * that `seen` covers is not read again, so its topic stays unknown: if it is open and has no key,
 * it gets a key of its own. */
void ordering_assign_missing(struct group *g);

/* ---- groups_lease.c ---- */

/* Ends the item's lease, if it has one, and notes that for the next report.  It records no result
 * and does not free the item, but may free the worker. */
void lease_end(struct group *g, struct group_item *it);
/* Ends the lease of a settled item, because this broker's record of the result is on disk.  Does
 * nothing if the item is not settled, or a newer result of it waits in group.ends. */
void lease_on_recorded(struct group *g, struct group_item *it);
/* Returns true if the item has a lease that any broker may adopt (groups_handover.h). */
bool lease_is_handed_over(const struct group *g, const struct group_item *it);
/* Leases an open item to an unknown worker, unless it is leased here already.  The caller then
 * settles or extends the lease. */
void lease_adopt(struct group *g, struct group_item *it);
/* Fails the attempts whose leases have expired, and queues again the results and dead letters that
 * did not reach the disk within GROUP_STORE_TIMEOUT_MS.  groups_turn() calls it. */
void leases_tick(struct groups *gs);
/* See groups_view.gives_up_leases. */
void leases_give_up(struct groups *gs);
/* Queues a GROUP_ENDED action for each worker in group.waiters.  The waits stay until the server
 * cancels them. */
void leases_on_group_ended(struct group *g);
/* Checks again the workers that were at their `per_worker` limit, after the options have
 * changed. */
void leases_requeue_at_limit(struct group *g);
/* Leases the messages of a grant to waiting workers, queues a GROUP_GIVE action for each, and ends
 * the waits of those workers.  If a message is done, no worker waits or the broker is passive, the
 * next report returns the message to the dispatcher.  `text` is the grant without its header: "(ID
 * COUNT (STREAM SEQ ATTEMPTS)...)... ". */
void leases_on_grant(struct groups *gs, struct str text);

/* ---- groups_workers.c ---- */

/* Returns the worker with this id, creating it if necessary, with a new reference.  The caller
 * releases that reference with worker_drop(). */
struct group_worker *worker_keep(struct groups *gs, uint64_t id);
/* Returns the worker with this id, or NULL if it neither waits nor holds a message.  It adds no
 * reference. */
struct group_worker *worker_find(const struct groups *gs, uint64_t id);
/* Drops a reference, and frees the worker with the last one. */
void worker_drop(struct groups *gs, struct group_worker *w);

static inline void
worker_name_drop(struct worker_name *name)
{
    if (--name->uses == 0)
        mem_free(name);
}

/* ---- groups_dispatcher.c ---- */

/* Takes note of the current coordinator and, on the dispatcher, of the reachable members; it asks
 * each new member for a report.  Every broker calls it in each turn.  A new token resets all state
 * of the dispatcher, and makes a full report of this broker due. */
void dispatcher_on_view(struct groups *gs, const struct groups_view *view);
/* Applies a report, or keeps a copy until the records that it depends on have arrived.  `text`
 * still begins with its kind: "r " (full) or "n " (changes only).  The report is ignored if this
 * broker is not the dispatcher, the report names another token, or `from` is not a known member.
 * An "n " report is also ignored if more than GROUP_UNREAD_BYTES of that member's reports are
 * waiting. */
void dispatcher_on_report(struct groups *gs, const struct addr *from, struct str text);
/* Applies waiting reports, and queues grants and the status.  Does nothing unless this broker is
 * the dispatcher.  It queues neither grants nor the status until groups_is_informed_leader() is
 * true. */
void dispatcher_tick(struct groups *gs);
/* Moves the item to the end of the list for the state `to`, and updates the counts.  It does not
 * check that the state is right for the item; dispatcher_update_state() works that out. */
void dispatcher_set_state(struct group *g, struct group_item *it, enum group_item_state to);
/* Works out the state of the item, and moves the item to the list for that state.  Call it when the
 * item is new or has changed, for example because it is done or an attempt has failed.  In an
 * ordered group, the function also updates the first message with the same key.  Does nothing
 * unless this broker is the dispatcher. */
void dispatcher_update_state(struct group *g, struct group_item *it);
/* Makes the server open new readers for the group, and forgets what the old ones have counted. */
void dispatcher_restart_reading(struct group *g);

#endif
