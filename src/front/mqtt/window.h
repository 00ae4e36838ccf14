/* window.h - how many unacknowledged messages a client may have that states no Receive Maximum.
 *
 * A client reads its packets in order, so PINGRESP waits behind all messages that were sent ahead.
 * With 4096 of them, a handler that needs 20 ms misses a keep-alive of a minute.  But with only 20,
 * a fast client on a long link gets 20 messages for each round trip.  So the window starts at 20,
 * and then holds about a second of work at the pace of the client's acknowledgements.  For a client
 * that keeps up, it triples with each round trip, up to FLIGHTS_MAX.
 *
 * With QoS 2, a client does its work before PUBREC or before PUBCOMP, and the other kind of packet
 * comes in bursts.  So each kind has a pace of its own, and the slower one counts.
 *
 * Some clients acknowledge nothing until they have a batch.  So silence widens a full window, until
 * the next acknowledgement.  A burst of acknowledgements after a silence shows the batch's size,
 * and the window never falls below that again.  For messages of shares, the silence has to last a
 * minute: a member may be busy with one long job, and would take work from the others.
 *
 * A zeroed struct is the window of a new connection. */
#ifndef FRONT_MQTT_WINDOW_H
#define FRONT_MQTT_WINDOW_H

#include "base/instant.h"

#include <stdint.h>

enum { WINDOW_MIN = 20 }; /* Mosquitto's default, for which many clients were written */

struct pace {
    uint32_t    size;      /* the window that the pace calls for, or 0 */
    uint32_t    ack_count; /* acknowledgements since counted_from */
    struct mono counted_from;
};

struct window {
    struct pace receipts, completions;
    uint32_t    widened, widened_for_shares; /* the sizes that the silence calls for, or 0 */
    uint32_t    batch;     /* the largest batch that the client has acknowledged */
    uint32_t    batch_max; /* unacknowledged messages when a silence ended in this period, or 0 */
    struct mono silent_from;
    enum { SILENT_FROM_START, SILENT_FROM_ACK, SILENT_FROM_WIDENING } silence;
};

static inline uint32_t
window_larger(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/* Returns the window for messages of shares. */
static inline uint32_t
window_share_size(const struct window *w)
{
    uint32_t paced =
        w->receipts.size < w->completions.size ? w->receipts.size : w->completions.size;
    return window_larger(window_larger(paced, WINDOW_MIN),
                         window_larger(w->batch, w->widened_for_shares));
}

/* Returns the window for all other messages. */
static inline uint32_t
window_size(const struct window *w)
{
    return window_larger(w->widened, window_share_size(w));
}

enum window_ack { WINDOW_PUBACK, WINDOW_PUBREC, WINDOW_PUBCOMP };

/* In the functions below, `used` is the number of unacknowledged messages before the event. */

/* Call this when a message is sent while no other is unacknowledged. */
void window_on_first_message(struct window *w, struct mono now);
void window_on_ack(struct window *w, enum window_ack ack, uint32_t used, struct mono now);

/* Returns when a full window is to be widened, unless an acknowledgement arrives first.  Returns
 * MONO_NEVER if the client can be sent further messages of each kind that it has subscribed to. */
struct mono window_widening_time(const struct window *w, uint32_t used, bool has_shares,
                                 uint32_t keep_alive_s);
/* Makes room for as many messages again as are unacknowledged. */
void window_widen(struct window *w, uint32_t used, struct mono now);

#endif
