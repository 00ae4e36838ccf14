/* flight.h - what was sent to a client with QoS 1 or 2 and is not over.
 *
 * A message is a place in the log, not a copy: a client that comes back is sent it again from
 * there. An identifier's place in the table is its low bits, so it is found at once, and a new
 * identifier is the next one whose place is free.  Identifiers rise and begin anew behind 65535. */
#ifndef FRONT_MQTT_FLIGHT_H
#define FRONT_MQTT_FLIGHT_H

#include "core/types/types.h"

#include <stdbool.h>
#include <stdint.h>

enum { FLIGHTS_MAX = 4096 }; /* of a client: then it is sent no more until it acknowledges some */

struct flight {
    uint64_t    lsn;          /* 0: of a message that is not stored */
    struct mark mark;         /* stream 0: not known since a restart */
    uint64_t    order;        /* in which they were sent */
    uint32_t    share;        /* number of the share that it came by; 0: by none */
    uint32_t    attempt;      /* as its work group counts */
    uint64_t    group;        /* id of the work group that it is of; 0: of none */
    uint16_t    id;           /* 0: this place is free */
    bool        has_pubrec;   /* PUBREC came: PUBREL is owed, and the message over */
    bool        wants_pubrec; /* it was sent with QoS 2 */
    bool        is_retained;  /* ... and because of a new subscription */
    bool        is_history;   /* ... as history, since this process began */
};

struct flights {
    struct flight *at;
    uint32_t       cap, count;
    uint32_t       history_count; /* of these, history */
    uint64_t       sent;
    uint16_t       id_last;
};

void flights_free(struct flights *f);
/* There are fewer than FLIGHTS_MAX. */
struct flight *flight_add(struct flights *f, uint64_t lsn, bool wants_pubrec);
/* With an identifier that is not in flight. */
struct flight *flight_put(struct flights *f, uint16_t id, uint64_t lsn, bool wants_pubrec);
/* NULL: no such identifier is in flight. */
struct flight *flight_find(const struct flights *f, uint16_t id);
void           flight_end(struct flights *f, struct flight *flight);
/* All of them in the order in which they lie in the log; for the caller to free.  NULL: there are
 * none. */
struct flight *flights_sorted(const struct flights *f);

#endif
