/* client_rate.h - measures how fast each client publishes, and slows down one that is too fast.
 *
 * One device that publishes in a loop pushes everybody's history out of a log with a limited size.
 * With `client-rate` or `client-byte-rate`, each publish adds its share of a second to the client's
 * *debt*, which time pays off.  While the debt is above one second, publishes get BUSY, so the
 * broker stops reading and TCP slows the client down.  At 10 messages a second, a client can thus
 * send 10 messages at once, and then one every 100 ms.
 *
 * A debt belongs to the MQTT client id, or else to the user and the address, so that a new
 * connection does not cancel it. */
#ifndef SERVER_CONN_CLIENT_RATE_H
#define SERVER_CONN_CLIENT_RATE_H

#include "base/list.h"
#include "base/map.h"
#include "front/rates.h"
#include "io/loop.h"

struct conn;
struct server;

/* A connection's publishes in the present interval of time, and in the one before it. */
struct publish_meter {
    struct mono began; /* of the earlier interval, or of the only one */
    uint32_t    messages[2];
    uint64_t    bytes[2];
};

void publish_meter_add(struct publish_meter *m, struct mono now, uint32_t messages, size_t bytes);
/* These two cover the last 5 to 10 s. */
uint64_t            publish_meter_count(const struct publish_meter *meter, struct mono now);
struct publish_rate publish_meter_rate(const struct publish_meter *meter, struct mono now);

struct client_rates {
    struct map        debts;
    struct list       waits; /* the conns whose debt is too high, linked by their `busy` */
    struct loop_timer timer;
    struct mono       prune_at, log_at;
};

void client_rates_init(struct server *s);
void client_rates_fini(struct client_rates *all);

/* Returns true if the client has to wait before its next publish.  The caller then answers BUSY,
 * and the front's resume() follows in due time. */
bool client_rate_holds(struct conn *c);
/* The same question, without any effect. */
bool client_rate_is_exceeded(struct conn *c);
/* Lets a waiting conn try again now, because it may have become exempt (front/drain.h). */
void client_rate_recheck(struct conn *c);
/* Counts an accepted publish. */
void client_rate_count(struct conn *c, size_t bytes);

#endif
