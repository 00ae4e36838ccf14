#include "server/embedded/disk_watch.h"

#include "base/trace.h"

void
disk_watch_note_read(struct disk_watch *w, struct mono began)
{
    bool is_same  = began.ms != MONO_NEVER.ms && began.ms == w->read_began.ms;
    w->read_ms    = is_same ? w->read_ms + 1000 : 0;
    w->read_began = began;
}

static bool
is_stuck_for(const struct disk_watch *w, uint64_t ms)
{
    return w->stuck_ms >= ms || w->read_ms >= ms;
}

bool
disk_watch_on_second(struct disk_watch *w, uint64_t progress, uint64_t timeout_ms)
{
    bool was_queued   = w->is_tick_queued;
    w->stuck_ms       = was_queued && progress == w->progress ? w->stuck_ms + 1000 : 0;
    w->progress       = progress;
    w->is_tick_queued = true;
    if (timeout_ms > 0 && is_stuck_for(w, timeout_ms)) {
        if (!disk_watch_sees_hang(w))
            tracef(TRACE_ERROR,
                   "the disk has not answered for %llu s: check the disk, or raise disk-timeout if "
                   "it is only slow",
                   (unsigned long long)(timeout_ms / 1000));
        w->probes_left = DISK_PROBES;
    }
    return !was_queued;
}

bool
disk_watch_note_publishes(struct disk_watch *w, uint64_t taken, uint64_t answered)
{
    const bool was_overdue = w->is_overdue;
    w->is_overdue          = answered < w->taken[w->second];
    w->taken[w->second]    = taken;
    w->second              = (w->second + 1) % DISK_OVERDUE_S;
    return w->is_overdue != was_overdue;
}

void
disk_watch_choose(struct disk_watch *w, enum standby standby, uint64_t timeout_ms)
{
    bool     hangs   = disk_watch_sees_hang(w);
    uint64_t wait_ms = standby == STANDBY_AHEAD ? timeout_ms : timeout_ms + DISK_NOTICE_MS;
    bool gives_way = hangs && standby != STANDBY_NONE && (w->gives_way || is_stuck_for(w, wait_ms));
    if (hangs && gives_way != w->gives_way)
        tracef(TRACE_WARN,
               gives_way
                   ? "publishes are refused while the disk hangs, because another broker can store "
                     "them"
                   : "publishes wait for the disk again, because no other broker can store them");
    w->gives_way = gives_way;
}

void
disk_watch_on_tick_done(struct disk_watch *w, bool was_probe)
{
    w->is_tick_queued = false;
    if (was_probe && --w->probes_left == 0) {
        tracef(TRACE_INFO, "the disk answers again");
        w->gives_way = false;
    }
}
