/* sync_watch.h - decides whether a disk is slow, as opposed to one that has paused once.
 *
 * A job needs several commits, so a coordinator whose syncs take a second hands out only a job
 * every few seconds.  But many healthy SD cards pause now and then.  So the watch keeps a score.
 * Each sync of SYNC_SLOW_MS or more adds its duration, but no single one can reach the threshold.
 * Each second with fast syncs takes a second off.  An idle broker writes nothing that could show a
 * recovery, so idle seconds lower the score, too, though more slowly.  The disk is *slow* from the
 * threshold until the score is back at 0.  It is also slow once a sync has been running for 12 s,
 * unless disk_watch.h has taken that for a hang, as it does with the default `disk-timeout`.
 *
 * With steady traffic, syncs of 1 s are noticed after 8 s, and those of 9 s after the second one.
 * A cured disk counts as slow for at most 12 s more, or for 48 s on an idle broker. */
#ifndef SERVER_EMBEDDED_SYNC_WATCH_H
#define SERVER_EMBEDDED_SYNC_WATCH_H

#include <stdint.h>

enum { SYNC_SLOW_MS = 1000 };

/* A zeroed struct is the initial state. */
struct sync_watch {
    uint64_t count, total_ms; /* the arguments of the last call */
    uint64_t score_ms;
    uint64_t typical_ms; /* a moving average of the syncs' duration */
    bool     is_slow;
    /* `typical_ms` for the peers.  It moves in steps, and is 0 for any disk that is fast. */
    uint32_t told_ms;
};

/* Call this each second, with the number and the duration of all syncs that have ended so far,
 * and the time for which a disk that does not count as hanging has not answered.  Returns true if
 * `is_slow` or `told_ms` has changed. */
bool sync_watch_on_second(struct sync_watch *w, uint64_t count, uint64_t total_ms,
                          uint64_t stuck_ms);

#endif
