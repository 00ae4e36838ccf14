/* disk_watch.h - decides when a disk hangs, whether publishes wait for it, and when it works again.
 *
 * A dying SD card or a lost network disk reports no error: its calls just do not return.  The
 * broker gives the store's thread a small job each second, the tick.  The disk *hangs* when a tick
 * has waited for `disk-timeout`, and neither a job nor a sync has ended in that time.  Syncs count
 * because a commit behind a checkpoint needs four of them, and a disk that is merely slow should
 * keep its work.  The watch counts seconds instead of reading a clock, so a stall of the whole
 * process does not blame the disk.  The disk also hangs when a single read of any thread has taken
 * that long.
 *
 * Publishes wait for a hanging disk, in the same bounded queues as for a slow one.  The broker
 * *gives way*, and refuses them as on a full disk, only while a reachable member can store them
 * instead.  That member's disk may hang too, if both brokers use the same storage.  So the broker
 * gives way at once only to a member that has stored more than itself, and leaves any other one
 * DISK_NOTICE_MS to notice its own hang.  It does not begin to give way while its disk answers.
 *
 * A commit that needs several slow syncs is no hang, but may still take a minute.  So the disk is
 * *overdue* while one of the broker's own publishes has waited for DISK_OVERDUE_S, which is longer
 * than two syncs of 9 s.  core/members/health.h says what follows from that.
 *
 * A broker that has given way has no commits that could show a recovery.
 * Each tick therefore writes a probe, until DISK_PROBES have ended without a new hang.  At all
 * other times an idle broker writes nothing, and notices a hang only after its next write. */
#ifndef SERVER_EMBEDDED_DISK_WATCH_H
#define SERVER_EMBEDDED_DISK_WATCH_H

#include "base/instant.h"
#include "core/types/types_request.h"

enum { DISK_PROBES = 5, DISK_NOTICE_MS = 3000, DISK_OVERDUE_S = 20 };

/* A zeroed struct is the initial state. */
struct disk_watch {
    bool        is_tick_queued;
    uint64_t    progress, stuck_ms;
    struct mono read_began;
    uint64_t    read_ms;
    uint32_t    probes_left;
    bool        gives_way;
    uint64_t    taken[DISK_OVERDUE_S]; /* a ring with the argument of each of the last seconds */
    uint32_t    second;
    bool        is_overdue;
};

static inline bool
disk_watch_sees_hang(const struct disk_watch *w)
{
    return w->probes_left > 0;
}

/* Call this before disk_watch_on_second(), with the result of server_oldest_read(). */
void disk_watch_note_read(struct disk_watch *w, struct mono began);
/* Call this each second.  `progress` counts the jobs and syncs that have ended, and a `timeout_ms`
 * of 0 is no limit.  Returns true if the caller has to queue a tick; only one waits at a time. */
bool disk_watch_on_second(struct disk_watch *w, uint64_t progress, uint64_t timeout_ms);
/* Call this each second, with the numbers of struct own_publishes.  It sets `is_overdue`, and
 * returns true if that has changed. */
bool disk_watch_note_publishes(struct disk_watch *w, uint64_t taken, uint64_t answered);
/* Call this after disk_watch_on_second().  It sets `gives_way`. */
void disk_watch_choose(struct disk_watch *w, enum standby standby, uint64_t timeout_ms);
void disk_watch_on_tick_done(struct disk_watch *w, bool was_probe);

#endif
