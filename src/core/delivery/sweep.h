/* sweep.h - one scan of the log for many sessions that lag.
 *
 * When a network fault ends, thousands of clients return at once.  Each has missed a few messages
 * in a long log, and each would scan all of that log to find them.  A sweep scans the log once for
 * all of them.  It looks up each message in the trie of filters, collects the message for every
 * member (participating session) that wants it, and finally gives each member a page, as if the
 * disk had been read for that session alone.
 *
 *   IDLE      no session lags, or each reads alone
 *   SCANNING  scans about a thousand messages per turn, from memory
 *   READING   waits for a page of the log from the disk
 *   ENDING    gives the members their pages, a few hundred per turn
 *
 * A session joins the next sweep when it has scanned SWEEP_MISSED messages without a match and has
 * at least SWEEP_LEFT more ahead, or when SWEEP_READERS sessions want to read from disk.  A session
 * that wants at least one in SWEEP_SPARSE messages gains nothing from a sweep, and reads alone.  A
 * sweep takes the first session in the queue, and all others whose positions are within SWEEP_NEAR
 * lsns of that session's position.  The rest stay queued for a later sweep.
 *
 * A member leaves the sweep early if the next message for it is larger than 16 KiB, or if the sweep
 * finds another message for it after collecting more than 64 KiB.  The member gets a page that ends
 * just before that message, and continues alone from there.
 *
 * While clients keep arriving, one sweep would follow another and use all of the processor.  So
 * after a sweep has reached the end of the log, the next one waits twice as long as that sweep
 * took, but at most SWEEP_REST_MS_MAX.
 *
 * A sweep ends early at a gap or a digest-only message, or when it has collected more than 8 MiB.
 * Each session continues from there alone.
 *
 * The parameter `all` is the broker's table of sessions (session.h), which contains the sweep. */
#ifndef CORE_DELIVERY_SWEEP_H
#define CORE_DELIVERY_SWEEP_H

#include "base/list.h"
#include "core/log/journal.h"
#include "core/types/types.h"
#include "core/types/types_store.h"

struct session;
struct sessions;

enum {
    SWEEP_MISSED      = 128,
    SWEEP_LEFT        = 512,    /* a session with fewer messages ahead scans them alone */
    SWEEP_NEAR        = 100000, /* maximum distance from the first queued session, in lsns */
    SWEEP_READERS     = 8,
    SWEEP_SPARSE      = 16,
    SWEEP_REST_MS_MAX = 300,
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
};

/* A session in the sweep, with the messages collected for it. */
struct sweep_member;

/* Makes *w an idle sweep without members. */
void sweep_init(struct sweep *w);
/* Frees the memory that *w owns.  All members must have left before: see sweep_leave(). */
void sweep_fini(struct sweep *w);
/* Queues the session for the next sweep and returns true, if the session has scanned SWEEP_MISSED
 * messages without a match, has at least SWEEP_LEFT more ahead, and reads without an end position
 * (session.until is 0).  The session must then stop scanning until a later sweep_turn() or
 * sweep_on_page() gives it a page.  Otherwise the function returns false and changes nothing. */
bool sweep_join(struct sessions *all, struct session *s, const struct journal *j);
/* Removes the session from the running sweep, and frees the messages collected for it.  Call it
 * when the session closes.  It does nothing if the session is not a member.  In particular, a
 * session that only waits for the next sweep stays queued, and the caller must unlink its
 * `wants_disk`. */
void sweep_leave(struct sessions *all, struct session *s);
/* Moves the sessions that want to read from disk into the queue for the next sweep, if there are at
 * least SWEEP_READERS of them or a sweep is running.  Sessions that read alone (session.is_alone),
 * have an end position, or have no lsn yet are neither counted nor moved.  Call it in each turn,
 * before sessions start their own reads. */
void sweep_gather_readers(struct sessions *all);
/* Returns true if the page holds at least one in SWEEP_SPARSE of the messages that were scanned for
 * it.  The result is also true if nothing was scanned.  The session of such a page should read
 * alone, so session_take_page() stores the result in session.is_alone. */
bool sweep_is_page_dense(const struct page *p);
/* Does one turn's work: starts a sweep, scans, or gives pages to members with session_take_page().
 * Returns true and overwrites *read if the sweep needs the disk.  The caller then carries out *read
 * as SWEEP_READER, and passes the result to sweep_on_page(); the sweep pauses until then.  After
 * false, *read is unchanged. */
bool sweep_turn(struct sessions *all, const struct journal *j, struct mono now, struct read *read);
/* Scans the page that sweep_turn() requested, and takes over the caller's reference.  Call it
 * exactly once for each request, even if all members have left meanwhile.  A member that leaves
 * early gets its page inside this call, through session_take_page().  NULL means that the read
 * failed, which ends the sweep; later calls of sweep_turn() still give the members the messages
 * collected so far. */
void sweep_on_page(struct sessions *all, struct page *page);
/* Returns when sweep_turn() next has work, which is a time in the past if it has work now.  Returns
 * MONO_NEVER while the sweep waits for the disk, or is idle with no session queued. */
struct mono sweep_deadline(const struct sweep *w);

#endif
