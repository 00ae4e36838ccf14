/* delays.h - messages that are published at a later time (docs/HTTP.md).
 *
 * A client can ask for a delay, as with "Hearsay-Delay: 10m", and the message must survive restarts
 * and the loss of this broker until then.  The server therefore stores the message at once as a
 * replicated record, and the coordinator publishes it to its topic when it is due.  Nobody can
 * cancel a delayed message, and retention does not remove it, so the cluster limits how many may
 * wait. */
#ifndef FRONT_DELAYS_H
#define FRONT_DELAYS_H

#include "front/front.h"

enum {
    DELAYS_MAX        = 100000,    /* messages that may wait in the whole cluster */
    DELAYED_BYTES_MAX = 256 << 10, /* the body of one delayed message */
    DELAYS_BYTES_MAX  = 1 << 30,   /* all waiting messages together */
};
#define DELAY_MS_MAX (UINT64_C(365) * 86400000) /* the longest delay: 365 days */

/* Returns true if DELAYS_MAX and DELAYS_BYTES_MAX leave room for one more delayed message. */
bool server_may_delay(const struct server *s);

/* Stores the message now, for subscribers to receive at the time `due`.  The result and the
 * callback answer(ref) are those of server_publish(); the callback comes when the record is stored,
 * not at `due`.  The caller checks the limits above first, with publish_options_problem(). */
MUST_USE enum err server_publish_later(struct conn *c, const struct publish_args *args,
                                       struct wall due, uint64_t ref);

#endif
