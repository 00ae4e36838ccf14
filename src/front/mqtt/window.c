#include "front/mqtt/window.h"

#include "front/mqtt/flight.h"

enum {
    /* The window holds the work of this many periods. */
    PERIOD_MS          = 300,
    PERIODS_PER_WINDOW = 3,
    /* After a pause of this length, the pace says nothing about the next messages. */
    PAUSE_MS         = 1000,
    SILENCE_MS_MIN   = 300,
    SILENCE_MS_MAX   = 2500,
    SHARE_SILENCE_MS = 60000,
};

static uint32_t
size_for_pace(uint32_t ack_count)
{
    return ack_count < FLIGHTS_MAX / PERIODS_PER_WINDOW ? PERIODS_PER_WINDOW * ack_count
                                                        : FLIGHTS_MAX;
}

void
window_on_first_message(struct window *w, struct mono now)
{
    if (mono_since(now, w->silent_from) >= PAUSE_MS)
        w->receipts.size = w->completions.size = 0;
    w->silent_from = now;
}

/* A period begins with an acknowledgement, so that a batch falls into a single period. */
static void
count_ack(struct pace *p, struct mono now)
{
    uint64_t counted_ms = mono_since(now, p->counted_from);
    if (counted_ms >= PERIOD_MS) {
        p->size         = counted_ms < PAUSE_MS ? size_for_pace(p->ack_count) : 0;
        p->ack_count    = 0;
        p->counted_from = now;
    }
    p->size = window_larger(p->size, size_for_pace(++p->ack_count));
}

void
window_on_ack(struct window *w, enum window_ack ack, uint32_t used, struct mono now)
{
    if (ack != WINDOW_PUBREC)
        count_ack(&w->completions, now);
    if (ack != WINDOW_PUBCOMP) {
        count_ack(&w->receipts, now);
        bool was_silent =
            w->silence == SILENT_FROM_WIDENING || mono_since(now, w->silent_from) >= PERIOD_MS;
        if (w->receipts.ack_count == 1)
            w->batch_max = was_silent ? used : 0;
        if (w->receipts.ack_count <= w->batch_max)
            w->batch = window_larger(w->batch, w->receipts.ack_count);
    }
    w->widened = w->widened_for_shares = 0;
    w->silence                         = SILENT_FROM_ACK;
    w->silent_from                     = now;
}

/* Until its first acknowledgement, a slow client looks like one that collects a batch.  The broker
 * waits as long as a handler may take that finishes WINDOW_MIN messages within the keep-alive. */
struct mono
window_widening_time(const struct window *w, uint32_t used, bool has_shares, uint32_t keep_alive_s)
{
    if (used >= FLIGHTS_MAX || used < (has_shares ? window_share_size(w) : window_size(w)))
        return MONO_NEVER;
    uint64_t wait_ms = keep_alive_s * UINT64_C(1000) / WINDOW_MIN;
    if (used < window_size(w))
        wait_ms = SHARE_SILENCE_MS;
    else if (w->silence == SILENT_FROM_WIDENING ||
             (w->silence == SILENT_FROM_START && wait_ms < SILENCE_MS_MIN))
        wait_ms = SILENCE_MS_MIN;
    else if (w->silence == SILENT_FROM_ACK || wait_ms > SILENCE_MS_MAX)
        wait_ms = SILENCE_MS_MAX;
    return mono_after(w->silent_from, wait_ms);
}

void
window_widen(struct window *w, uint32_t used, struct mono now)
{
    if (used < window_size(w))
        w->widened_for_shares = 2 * used;
    else
        w->widened = 2 * used;
    w->silence     = SILENT_FROM_WIDENING;
    w->silent_from = now;
}
