/* window.h - how many unacknowledged messages a client may have that states no Receive Maximum.
 *
 * A client reads its packets in order, so PINGRESP waits behind all messages that were sent ahead.
 * With 4096 of them, a handler that needs 20 ms misses a keep-alive of a minute.  But with only 20,
 * a fast client on a long link gets 20 messages for each round trip.  So the window starts at 20,
 * and then holds about a second of work at the pace of the client's acknowledgements.  For a client
 * that keeps up, it triples with each round trip, up to FLIGHTS_MAX.
 *
 * Some clients acknowledge nothing until they have a batch.  So silence widens a full window, until
 * the next acknowledgement.  After that, the batch itself counts as the pace.  Messages of shares
 * do not use the widened part: a silent member may be busy with one long job, and would take work
 * from the others.
 *
 * A zeroed struct is the window of a new connection. */
#ifndef FRONT_MQTT_WINDOW_H
#define FRONT_MQTT_WINDOW_H

#include "base/instant.h"

#include <stdbool.h>
#include <stdint.h>

enum { WINDOW_MIN = 20 }; /* Mosquitto's default, for which many clients were written */

struct window {
    uint32_t    paced, widened; /* the sizes that the pace and the silence call for, or 0 */
    uint32_t    ack_count;      /* acknowledgements since counted_from */
    struct mono counted_from;
    struct mono silent_from;
    enum { SILENT_FROM_START, SILENT_FROM_ACK, SILENT_FROM_WIDENING } silence;
    bool was_widened; /* at any time, so the client may acknowledge in batches */
};

/* Returns the window for messages of shares. */
static inline uint32_t
window_paced_size(const struct window *w)
{
    return w->paced > WINDOW_MIN ? w->paced : WINDOW_MIN;
}

/* Returns the window for all other messages. */
static inline uint32_t
window_size(const struct window *w)
{
    return w->widened > window_paced_size(w) ? w->widened : window_paced_size(w);
}

/* Call this when a message is sent while no other is unacknowledged. */
void window_on_first_message(struct window *w, struct mono now);
/* Call this when the client has finished a message. */
void window_on_ack(struct window *w, struct mono now);

/* Returns when a full window is to be widened, unless an acknowledgement arrives first. */
struct mono window_widening_time(const struct window *w, uint32_t keep_alive_s);
/* Makes room for as many messages again as are unacknowledged. */
void window_widen(struct window *w, uint32_t unacknowledged_count, struct mono now);

#endif
