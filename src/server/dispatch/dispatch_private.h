/* dispatch_private.h - the server's state for work groups, including their readers of the log.
 *
 * A reader reads the log for a work group. It uses a session, like a subscription, but has
 * no connection. audit.h and group_scans.c describe five of the kinds, and these are the others:
 *
 *     DISPATCH      at the coordinator: reads the messages that are to be granted next
 *     BACKLOG       at the coordinator: runs ahead and counts the group's messages
 *     GRANT         at a worker's broker: fetches granted messages and delivers them to the worker
 *     DEAD_LETTER   fetches a message that the group has given up, and publishes the dead letter
 *
 * The first two last as long as this broker is the group's dispatcher. The last two exist because
 * core names messages only by their marks; they end when they have found their messages. A pending
 * take is one request of a connection for messages of a group (pending_takes.c). */
#ifndef SERVER_DISPATCH_DISPATCH_PRIVATE_H
#define SERVER_DISPATCH_DISPATCH_PRIVATE_H

#include "core/groups/groups_creations.h"
#include "front/own_publish.h"
#include "server/dispatch/audit.h"
#include "server/dispatch/recent.h"
#include "server/dispatch/dispatch.h"
#include "server/dispatch/leftovers.h"
#include "server/dispatch/own_worker.h"
#include "server/dispatch/questions.h"
#include "server/dispatch/workers.h"

enum reader_kind {
    READER_DISPATCH,
    READER_BACKLOG,
    READER_GRANT,
    READER_DEAD_LETTER,
    READER_PROBE,
    READER_RECOUNT,
    READER_LETTERS,
    READER_MERGE,
    READER_REWIND,
};

/* marks a session's ref as a reader's; no pool handle has this bit */
#define READER_REF (UINT64_C(1) << 63)

/* A message that a GRANT or DEAD_LETTER reader has to fetch. */
struct granted_msg {
    struct mark        mark;
    uint64_t           lsn; /* position in this broker's log; 0: unknown */
    uint32_t           attempt;
    bool               is_found;
    struct own_receipt letter; /* as in struct reader, for this message's dead letter */
};

struct reader {
    struct list      in, awake; /* nodes in the lists `all` and `awake` of struct dispatch */
    enum reader_kind kind;
    uint64_t         session; /* 0: the reader has not needed a session yet */
    struct fetch    *fetch; /* GRANT, DEAD_LETTER: replaces the session if the engine has fetches */
    uint64_t         group;
    /* A handle for pool_find() (base/pool.h). In a GRANT reader it names the worker's connection,
     * and in a DISPATCH reader it names the group's BACKLOG reader. */
    uint64_t worker;
    uint64_t take_serial; /* GRANT: serial of the pending take that it serves */
    bool     is_at_end;
    bool     is_parked;         /* DISPATCH: it has left the list `awake` until its group wakes */
    struct granted_msg *wanted; /* GRANT, DEAD_LETTER: the messages to fetch */
    uint32_t            count, left; /* length of `wanted`; how many are not found yet */
    uint32_t            next;   /* all messages before this index of `wanted` have been found */
    struct mono         until;  /* GRANT, DEAD_LETTER: when the reader gives up */
    struct recent       recent; /* DISPATCH: the messages that it has just read */
    /* DEAD_LETTER: the last dead letter, while the reader waits for its outcome; otherwise zero. */
    struct own_receipt letter;

    struct audit_pace pace; /* DISPATCH */
    struct vector firsts; /* BACKLOG, RECOUNT, LETTERS: the first counted message of each stream */
    uint64_t      found;  /* RECOUNT, REWIND: the jobs so far */
    struct wall   before; /* REWIND: only older jobs count */
};

static inline bool
reader_is_of_audit(const struct reader *r)
{
    return r->kind >= READER_PROBE;
}

/* The definitions that group_starts.c has published. */
struct start_corrections {
    bool is_published; /* every group with a start record has the definition that it needs */
    struct own_receipt receipt;
};

struct dispatch {
    struct start_corrections starts;
    struct groups           *groups;
    struct addr              self; /* this broker's address for frames */
    struct pool              readers;
    struct list           all, awake; /* all readers; the readers that may have entries to pull */
    struct loop_timer     tick;
    struct lifecycle_hook hook;
    bool                  has_work;
    bool                  has_ticked; /* since the last search for stale readers */
    /* dispatch_turn() skipped its last turn, so that core could first seal the workers' settlements
     * and start to write them to disk. It never skips two turns in a row. */
    bool               has_yielded;
    uint64_t           take_serial; /* serial of the newest pending take or own worker */
    struct list        own_workers;
    struct questions   questions;
    struct leftovers   leftovers;
    struct audits      audits;
    struct loop_timer  restate_timer;
    struct own_receipt restated;      /* the last restated definition */
    struct own_watch   watch;         /* see dispatch_awaits() */
    enum err           publish_error; /* of the last record that dispatch_publisher() was given */
    uint32_t           search_count;  /* see server_begin_job_search() */
    bool               has_exclusive_search;
    size_t             recent_bytes; /* bytes in the `recent` caches of all readers */
    struct buf damaged; /* the keys and bodies of the records that the start found damaged */
};

/* ---- group_records.c ---- */

/* Call this for each record of a group, after it is applied.  If a definition needs restating
 * (core/groups/groups_restate.h), a timer publishes it until it is stored. */
void dispatch_schedule_restating(struct server *s, const struct record *r);

/* ---- group_scans.c ---- */

/* Returns a publisher for the broker's own records, which is valid in this turn. */
struct group_publisher dispatch_publisher(struct server *s);
/* Calls group_publish_views(), and returns the error of a publish that has failed. */
enum err dispatch_publish_views(struct server *s, struct group *g);
/* Call this once a second.  It begins the merges that are due. */
void scans_review_creations(struct server *s);
/* These take a MERGE or REWIND reader.  scan_run() may end it. */
bool scan_is_needed(const struct server *s, const struct reader *r);
void scan_run(struct server *s, struct reader *r);

/* ---- group_starts.c ---- */

/* Call this for each record of a group, after it is applied. */
void group_starts_on_record(struct server *s, const struct record *r);
/* Settles the starts of groups as far as possible.  Returns true while workers must get no
 * messages. */
bool group_starts_settle(struct server *s);

/* ---- dispatch.c ---- */

/* Returns a new reader for the group with this id, without a session. Returns NULL if there are too
 * many readers. */
struct reader *reader_new(struct server *s, uint64_t group, enum reader_kind kind);
/* Opens the session of a reader that has none yet. The session receives the messages that match the
 * group's filter, and those under "$again/GROUP/" (see reader_restore_topic()). The group of
 * a hook reads deferred messages early, so that they need no commit of their own.
 *
 * The session starts at `lsn` if that position is still in memory (0: unknown). Otherwise it starts
 * after the vector `from`, which is borrowed and must not be NULL. If `from` is empty, the session
 * starts at the time `since`, or at the beginning of the log if `since` is 0.
 *
 * Returns false if there are too many sessions. The reader then still exists, without a session. */
bool reader_subscribe(struct server *s, struct reader *r, const struct vector *from,
                      struct wall since, uint64_t lsn);
/* Starts to fetch the messages in r->wanted. The engine must have fetches (server/services.h). */
void reader_fetch(struct server *s, struct reader *r);
/* Closes the reader's session, if any, and frees the reader. */
void reader_end(struct server *s, struct reader *r);
/* Returns the group's DISPATCH reader, or NULL if this broker has none. */
struct reader *reader_of_group(const struct server *s, struct group *g);
/* Fetches the reader's next entry into *e. Returns false if there is none at present, or if the
 * turn has no time left; the reader is then run again when it can continue. */
bool reader_pull(struct server *s, struct reader *r, struct entry *e);
/* A client retries a dead letter by publishing it to "$again/GROUP/TOPIC", where TOPIC is the
 * message's original topic. If `e` is such a message for the group `g`, this function shortens
 * e->topic to TOPIC. It leaves other entries unchanged. */
void reader_restore_topic(const struct group *g, struct entry *e);
/* Returns true if one of the group's filters matches the topic. */
bool reader_wants_topic(const struct group *g, struct str topic);
/* Returns whether the entry is a stored message of the group, and restores its topic. */
bool reader_is_job(const struct server *s, const struct group *g, struct entry *e);
/* Returns the number of jobs for which an entry of a counting reader stands. */
uint64_t reader_count_jobs(const struct server *s, struct reader *r, const struct group *g,
                           struct entry *e);
/* Adds the mark to r->firsts, unless that has one of its stream. */
void reader_note_first(struct reader *r, struct mark m);

/* ---- dispatch_stop.c ---- */

/* These are the hooks `is_idle` and `hand_over` of front/lifecycle.h; `server` is the server. */
bool dispatch_is_idle(void *server);
bool dispatch_hand_over(void *server);

/* ---- pending_takes.c ---- */

/* Adds the message of a GROUP_GIVE or GROUP_DEAD_LETTER action to `next`. `next` is not a running
 * reader, but the caller's own struct, zeroed at first, in which the messages for one reader are
 * collected. After the last action, the caller must pass it to grant_start().
 *
 * Up to 256 messages share a reader if they have the same action, group, worker and stream, and
 * their seqs are close together. If the engine has fetches, the limit is 1000, and streams and seqs
 * do not matter. If the message cannot join those collected so far, this function first calls
 * grant_start() for them.
 *
 * The worker's connection may have closed already; the reader then gives the messages back to the
 * group. */
void grant_add(struct server *s, struct reader *next, const struct group_action *act);
/* Creates a reader for the collected messages, if there are any, and zeroes `collected`. The new
 * reader takes over the array `wanted`. If there are too many readers, the array is freed and the
 * messages go back to the group. */
void grant_start(struct server *s, struct reader *collected);
/* Starts the readers for an array of GROUP_DEAD_LETTER actions, and frees the array. */
void grant_start_dead_letters(struct server *s, struct buf *actions);
/* Runs a GRANT or DEAD_LETTER reader: delivers or dead-letters the messages that are available now.
 * Frees the reader when no message is left. */
void grant_read(struct server *s, struct reader *r);
/* Gives back to the group all messages that the reader has not found yet, so that other workers can
 * get them. It does not end the reader. */
void grant_give_back(struct server *s, struct reader *r);
/* Does the same for all readers of a worker. */
void grant_give_back_unread(struct server *s, uint64_t worker);
/* Handles a GROUP_ENDED action: the group has ended, so the worker's pending take ends too. If
 * granted messages are still being fetched for the take, it ends after their delivery. */
void pending_take_on_group_ended(const struct server *s, const struct group_action *act);

#endif
