/* deferral.h - decides which batches may be deferred, and when they are committed.
 *
 * A commit writes at least 8 KB and syncs, however small its message is.  At 30 messages a second,
 * that wears out an SD card, although a publisher with QoS 0 never waits for the disk.  So such
 * messages are delivered at once, and wait in memory for a common commit (commits.h).
 *
 * The pace.  Deferred messages get one commit for each interval, and unused ones add up to
 * SAVED_COMMITS_MAX.  A quiet broker thus stores each message at once.  Housekeeping joins the next
 * commit, and gets one of its own only after a whole interval.
 *
 * The room.  A visible message has to fit on the disk, so the bytes that are not on disk yet have a
 * limit, which lies within the space that the store keeps free (store/wal/store_room.c).  A commit
 * begins at half of the limit.  Beyond the limit, batches are urgent, which slows publishers down.
 *
 * The ceiling.  A crash may lose messages that subscribers and peers have seen.  If their stamps
 * were used again, an older retained message could win over a newer one.  So the disk holds a
 * ceiling, only batches below it are deferred, and the next process begins its clock there. */
#ifndef CORE_LOG_DEFERRAL_H
#define CORE_LOG_DEFERRAL_H

#include "core/log/commits.h"

enum {
    SAVED_COMMITS_MAX         = 30,
    DEFERRED_BYTES_MAX        = 8 << 20,
    DEFERRED_SCARCE_BYTES_MAX = 384 << 10, /* the limit while the disk is nearly full */
    DEFERRED_COMMITS_MAX      = COMMITS_MAX / 2,
    CEILING_STEP = 1 << 20, /* a new ceiling lies so far above the stamp that needs it */
};

/* A zeroed struct defers nothing. */
struct deferral {
    /* The broker sets these three. */
    uint64_t interval_ms;
    bool     is_allowed; /* false: new batches are urgent, and waiting commits are due */
    bool     is_disk_scarce;

    struct mono refilled_at;  /* the time at which all used commits will have been earned again */
    uint64_t    ceiling;      /* the ceiling on the disk, or 0 if there is no open one */
    uint64_t    next_ceiling; /* the same, or a higher one that is on its way there */
};

/* Returns true if the batch, for which no publisher waits, may be deferred.  Call it just before
 * adding the batch to `c`, because it may add the commit of a new ceiling. */
bool deferral_admit(struct deferral *d, struct commits *c, struct out *out, const struct batch *b);
/* Reports the result of a COMMIT_CEILING. */
void deferral_on_ceiling(struct deferral *d, const struct commit *commit, enum err err);
/* Replaces the ceiling with `last`.  A closed ceiling tells the next process that no message
 * was lost.  Call it when the broker stops.  Does nothing if there is no ceiling. */
void deferral_close(struct deferral *d, struct commits *c, struct out *out,
                    struct stamp_ceiling last);
/* Returns the time at which the waiting commits are due, or MONO_NEVER. */
struct mono deferral_deadline(const struct deferral *d, const struct commits *c);
/* Hands the waiting commits to the store, whether they are due or not. */
void deferral_commit(struct deferral *d, struct commits *c, struct out *out);

#endif
