/* rates.h - gives the fronts the recent load of the broker (server/rates.h) and of a client. */
#ifndef FRONT_RATES_H
#define FRONT_RATES_H

#include "front/front.h"

/* Appends the JSON object that answers GET /rates (docs/reference/HTTP-CALLS.md). */
void server_render_rates(const struct server *s, struct buf *out);
/* Returns true if busy turns send their output in batches (io/sock_batch.h). */
bool server_uses_io_uring(struct server *s);

/* A client's messages and bytes per second, averaged over the last 5 to 10 s. */
struct publish_rate {
    double messages, bytes;
};
struct publish_rate conn_publish_rate(const struct conn *c);

#endif
