#include "front/mqtt/window.h"

#include "front/mqtt/flight.h"

enum {
    /* The window holds the work of this many periods. */
    PERIOD_MS          = 300,
    PERIODS_PER_WINDOW = 3,
    /* After a pause of this length, the pace says nothing about the next messages. */
    PAUSE_MS       = 1000,
    SILENCE_MS_MIN = 300,
    SILENCE_MS_MAX = 2500,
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
    if (mono_since(now, w->silent_from) >= PAUSE_MS) {
        w->widened = w->was_widened ? window_size(w) : 0;
        w->paced   = 0;
    }
    w->silent_from = now;
}

/* A period begins with an acknowledgement, so that a batch falls into a single period. */
void
window_on_ack(struct window *w, struct mono now)
{
    uint64_t counted_ms = mono_since(now, w->counted_from);
    if (counted_ms >= PERIOD_MS) {
        w->paced        = counted_ms < PAUSE_MS ? size_for_pace(w->ack_count) : 0;
        w->ack_count    = 0;
        w->counted_from = now;
    }
    uint32_t size  = size_for_pace(++w->ack_count);
    w->paced       = size > w->paced ? size : w->paced;
    w->widened     = 0;
    w->silence     = SILENT_FROM_ACK;
    w->silent_from = now;
}

/* Until its first acknowledgement, a slow client looks like one that collects a batch.  The broker
 * waits as long as a handler may take that finishes WINDOW_MIN messages within the keep-alive. */
struct mono
window_widening_time(const struct window *w, uint32_t keep_alive_s)
{
    uint64_t wait_ms = keep_alive_s * UINT64_C(1000) / WINDOW_MIN;
    if (w->silence == SILENT_FROM_WIDENING ||
        (w->silence == SILENT_FROM_START && wait_ms < SILENCE_MS_MIN))
        wait_ms = SILENCE_MS_MIN;
    else if (w->silence == SILENT_FROM_ACK || wait_ms > SILENCE_MS_MAX)
        wait_ms = SILENCE_MS_MAX;
    return mono_after(w->silent_from, wait_ms);
}

void
window_widen(struct window *w, uint32_t unacknowledged_count, struct mono now)
{
    w->widened     = 2 * unacknowledged_count;
    w->was_widened = true;
    w->silence     = SILENT_FROM_WIDENING;
    w->silent_from = now;
}
