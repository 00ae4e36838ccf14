/* sweep.h - one scan of the log for many sessions that lag.
 *
 * When a network fault ends, thousands of clients return at once.  Each has missed a few messages
 * in a long log, and each would search all of that log to find them.  A sweep searches the log once
 * for all of them, from the earliest position on.  It asks the store's index for the messages that
 * any member (participating session) wants, and looks each one up in the trie of filters.  It
 * collects the message for the members whose positions it has passed, and finally gives each member
 * a page, as if the disk had been read for that session alone.  So 10,000 sessions cost about as
 * much as one, plus their messages.
 *
 *   IDLE      no session lags, or each reads alone
 *   SCANNING  scans about a thousand messages per turn, from memory
 *   READING   waits for a page of the log from the disk
 *   ENDING    gives the members their pages, a few hundred per turn
 *
 * There are two sweeps, so that a session which lags by seconds never waits for those that lag by
 * days.  A session joins the *tail sweep* when it has scanned SWEEP_MISSED messages in memory
 * without a match, and has at least SWEEP_LEFT more ahead.  It joins the *disk sweep* when it needs
 * the disk as one of a crowd, or at the position that the last crowd had.  Sessions with exact
 * filters form a crowd of their own, and a larger one, because the index finds their messages
 * quickly.  A session that wants at least one in SWEEP_SPARSE messages gains nothing from a sweep,
 * and reads alone.
 *
 * A member leaves the sweep early if the next message for it is larger than 16 KiB, or if the sweep
 * finds another message for it after collecting more than 64 KiB.  The member gets a page that ends
 * just before that message, and continues alone from there.
 *
 * While clients keep arriving, one sweep would follow another and use all of the processor.  So
 * after a sweep has reached the end of the log, the next one waits SWEEP_REST_FACTOR times as long
 * as that sweep took, but at most SWEEP_REST_MS_MAX.
 *
 * A sweep ends early at a damaged message, at a gap or a digest-only message in memory, or when it
 * has collected more than 8 MiB.
 *
 * The parameter `all` is the broker's table of sessions (session.h), which contains the sweeps. */
#ifndef CORE_DELIVERY_SWEEP_H
#define CORE_DELIVERY_SWEEP_H

#include "base/list.h"
#include "core/log/journal.h"
#include "core/types/types.h"
#include "core/types/types_store.h"

struct filters;
struct session;
struct sessions;

enum {
    SWEEP_MISSED        = 128,
    SWEEP_LEFT          = 512, /* a session with fewer messages ahead scans them alone */
    SWEEP_READERS       = 4,   /* this many sessions with wildcards are a crowd */
    SWEEP_EXACT_READERS = 16,  /* and this many without */
    SWEEP_SPARSE        = 16,
    SWEEP_REST_FACTOR   = 8,
    SWEEP_REST_MS_MAX   = 300,
};

/* The reader id with which a sweep requests its pages from the store. */
#define SWEEP_READER (UINT64_C(1) << 62)

enum sweep_state { SWEEP_IDLE, SWEEP_SCANNING, SWEEP_READING, SWEEP_ENDING };

struct sweep {
    enum sweep_state state;
    struct list      waiting; /* sessions for the next sweep, linked by session.wants_disk */
    struct list      members; /* a struct sweep_member for each session in this sweep */
    uint64_t         lsn;     /* the next lsn to scan */
    struct vector    scanned; /* covers the messages scanned so far */
    uint64_t         stamp;   /* highest stamp scanned so far */
    size_t           bytes;   /* size of the messages collected for all members */
    struct mono      began, rest_ends; /* start of the last sweep; earliest start of the next */

    /* The union of the members' filters, or NULL.  It is good up to `filters_lsn`, because a member
     * may have added a filter since. */
    struct filters *filters;
    uint64_t        filters_lsn;
    uint32_t        unwanted; /* messages that no member has matched since the union was made */
};

/* A session in the sweep, with the messages collected for it. */
struct sweep_member;

/* Makes *w an idle sweep without members. */
void sweep_init(struct sweep *w);
/* Frees the memory that *w owns.  All members must have left before: see sweep_leave(). */
void sweep_fini(struct sweep *w);
/* Queues the session for the next tail sweep and returns true, if the session has scanned
 * SWEEP_MISSED messages without a match, has at least SWEEP_LEFT more ahead, and reads without an
 * end position (session.until is 0).  The session must then stop scanning until a later
 * sweep_turn() or sweep_on_page() gives it a page.  Otherwise the function returns false and
 * changes nothing. */
bool sweep_join(struct sessions *all, struct session *s, const struct journal *j);
/* Removes the session from the running sweep, and frees the messages collected for it.  Call it
 * when the session closes.  It does nothing if the session is not a member.  In particular, a
 * session that only waits for the next sweep stays queued, and the caller must unlink its
 * `wants_disk`. */
void sweep_leave(struct session *s);
/* Moves the sessions that want to read from disk into the queue of the disk sweep, if they are part
 * of a crowd.  A session whose lsn is not known yet stays, and its next read only finds that lsn.
 * Call it in each turn, before sessions start their own reads. */
void sweep_gather_readers(struct sessions *all);
/* Returns true if the page holds at least one in SWEEP_SPARSE of the messages that were scanned for
 * it.  The result is also true if nothing was scanned.  The session of such a page should read
 * alone, so session_take_page() stores the result in session.is_alone. */
bool sweep_is_page_dense(const struct page *p);
/* Does one turn's work for both sweeps: starts one, scans, or gives pages to members with
 * session_take_page(). Returns true and overwrites *read if the sweep needs the disk.  The caller
 * then carries out *read as SWEEP_READER, and passes the result to sweep_on_page(); the sweep
 * pauses until then.  After false, *read is unchanged. */
bool sweep_turn(struct sessions *all, const struct journal *j, struct mono now, struct read *read);
/* Scans the page that sweep_turn() requested, and takes over the caller's reference.  Call it
 * exactly once for each request, even if all members have left meanwhile.  A member that leaves
 * early gets its page inside this call, through session_take_page().  NULL means that the read
 * failed, which ends the sweep; the members still get the messages collected so far. */
void sweep_on_page(struct sessions *all, struct page *page);
/* Returns when sweep_turn() next has work, which is a time in the past if it has work now.  Returns
 * MONO_NEVER while each sweep waits for the disk, or is idle with no session queued. */
struct mono sweep_deadline(const struct sessions *all);

#endif
