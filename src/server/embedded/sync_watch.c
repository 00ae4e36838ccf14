#include "server/embedded/sync_watch.h"

enum {
    FAST_MS        = SYNC_SLOW_MS / 2, /* a sync between the two leaves the score alone */
    TOLD_MS_MIN    = 100,
    GAIN_MS_MAX    = 6000,
    THRESHOLD_MS   = 8000,
    SCORE_MS_MAX   = 12000,
    FAST_CREDIT_MS = 1000,
    IDLE_CREDIT_MS = 250,
};

static uint64_t
lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

bool
sync_watch_on_second(struct sync_watch *w, uint64_t count, uint64_t total_ms, uint64_t stuck_ms)
{
    const struct sync_watch was = *w;
    if (stuck_ms >= SCORE_MS_MAX) {
        w->score_ms   = SCORE_MS_MAX;
        w->typical_ms = lesser(stuck_ms, UINT32_MAX);
    } else if (count == was.count) {
        w->score_ms -= lesser(w->score_ms, IDLE_CREDIT_MS);
    } else {
        const uint64_t mean_ms = (total_ms - was.total_ms) / (count - was.count);
        if (mean_ms >= SYNC_SLOW_MS)
            w->score_ms = lesser(w->score_ms + lesser(mean_ms, GAIN_MS_MAX), SCORE_MS_MAX);
        else if (mean_ms < FAST_MS)
            w->score_ms -= lesser(w->score_ms, FAST_CREDIT_MS);
        w->typical_ms = (3 * w->typical_ms + lesser(mean_ms, UINT32_MAX)) / 4;
        w->count      = count;
        w->total_ms   = total_ms;
    }
    w->is_slow = w->score_ms >= THRESHOLD_MS || (was.is_slow && w->score_ms > 0);

    const uint64_t told_ms = was.told_ms;
    if (w->typical_ms < TOLD_MS_MIN)
        w->told_ms = 0;
    else if (4 * w->typical_ms > 5 * told_ms || 5 * w->typical_ms < 4 * told_ms)
        w->told_ms = (uint32_t)w->typical_ms;
    return w->is_slow != was.is_slow || w->told_ms != was.told_ms;
}
