/* rank.h - orders the births and wills of a device, whichever brokers have published them.
 *
 * A device reports its state on the topic of its will: it publishes a "birth" such as "online"
 * there, and its will says "offline".  Births and wills are called "state messages".  In a cluster,
 * each begins with a header line that holds the hash of the client id and a "rank", both in hex:
 *
 *     mqtt-state: 9b3f0c6a1b2d3e4f 1a2b3c4d5e600000
 *
 * Of the messages with the same client id and topic, the one with the highest rank is true.  The
 * high bits of a rank identify the connection.  They come from a hybrid logical clock (Kulkarni et
 * al., 2014): the wall clock, but at least the highest rank that this broker has seen.  The low
 * bits count within the connection: 0 for the births, 1 for the will, 2 for the births after a
 * false will, and so on.  The rank 0 belongs to no connection.
 *
 * A broker without peers ranks its connections too, because it may meet one.  But unless it has
 * forgotten a member, it leaves the line out of births. */
#ifndef FRONT_MQTT_WILLS_RANK_H
#define FRONT_MQTT_WILLS_RANK_H

#include "front/mqtt/mqtt.h"

enum { RANK_LOW_BITS = 12 };

static inline uint64_t
mqtt_rank_connection(uint64_t rank)
{
    return rank >> RANK_LOW_BITS;
}

static inline bool
mqtt_ranks_are_of_one_connection(uint64_t a, uint64_t b)
{
    return a != 0 && mqtt_rank_connection(a) == mqtt_rank_connection(b);
}

static inline bool
mqtt_rank_is_will(uint64_t rank)
{
    return rank & 1;
}

/* Returns the rank for a new connection, which is even and above all that this broker knows. */
uint64_t mqtt_rank_next(struct mqtt_server *mqtt);
/* Returns the rank that a connection would have got `age_ms` ago, by the wall clock alone. */
uint64_t mqtt_rank_of_past(struct mqtt_server *mqtt, uint64_t age_ms);

/* Makes sure that later connections to this broker rank above `rank`. */
void mqtt_rank_observe(struct mqtt_server *mqtt, uint64_t rank);

/* Returns the rank in the headers of a state message, and sets *client to the hash of the client
 * id.  Returns 0 if there is no valid rank. */
uint64_t mqtt_state_rank(struct str headers, uint64_t *client);

/* Returns a copy of the headers in scratch memory, preceded by the line with the rank.  The line is
 * left out if the rank is 0, or if the headers have no room for it. */
struct str mqtt_rank_add(struct mqtt_server *mqtt, struct str headers, uint64_t client,
                         uint64_t rank);

#endif
