/* sightings.h - repairs the state of a device when the broker that has published it does not.
 *
 * last_state.h explains state messages and their ranks, and leaves each repair to the broker that
 * has published the true state.  But that broker may be down, or may have lost the state in a crash
 * or with its disk.  The message itself is still in the other logs.  So for each device, every
 * broker of a cluster keeps a "sighting": the rank and the lsn of the best state message that it
 * has stored.  An outdated message contradicts the sighting if it follows that message in the log,
 * or has a higher Lamport time:
 *
 *     lsn 500   "online"    rank 8   from B, which then crashes
 *     lsn 730   "offline"   rank 5   from C, after a network partition
 *     lsn 741   "online"    rank 8   from this broker, 7 s later
 *
 * The delay lets the publisher go first; its repair ends the contradiction at all brokers.  Several
 * brokers may repeat the same message, but none answers a message of the same rank.  A state is not
 * repeated after an ordinary message on its topic, such as one from a connection without a will.
 *
 * A sighting lasts until all brokers have been reachable for a minute.  Beyond 32 MiB, the broker
 * forgets the oldest.  A will from a backup may be older than that, so during a fault, a will that
 * has no sighting is compared with the retained message of its topic.
 *
 * Sightings are not saved.  The broker saves the lsn of the oldest one about once a minute, and
 * finds them again at its start among the last 100,000 messages of its log. */
#ifndef FRONT_MQTT_WILLS_SIGHTINGS_H
#define FRONT_MQTT_WILLS_SIGHTINGS_H

#include "base/list.h"
#include "base/map.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

struct mqtt_sightings {
    struct map  by_key;      /* each struct sighting, by its key */
    struct list all;         /* the same structs, in the order of their lsns */
    struct list waiting;     /* those that are in doubt, in the order in which they are due */
    size_t      bytes;       /* the size of all of them */
    uint32_t    reads;       /* running reads of the log */
    uint64_t    saved_lsn;   /* the row SAVED_SIGHTING_LSN, or 0 if there is none */
    struct mono save_at;     /* when the row is next updated */
    uint64_t    earlier_end; /* server_lsn() at the last update, or 0 */
};

/* Initialises mqtt->sightings, which must be zeroed. */
void mqtt_sightings_init(struct mqtt_server *mqtt);
/* Frees the sightings.  The loop must not run again. */
void mqtt_sightings_fini(struct mqtt_server *mqtt);
/* Called each second.  Starts the repairs that are due, and forgets old sightings. */
void mqtt_sightings_tick(struct mqtt_server *mqtt);
/* Call this before the session's will, if any, is freed.  The broker may have withheld that will
 * from its subscribers as a false one (mqtt_will_is_false()).  Unless a better state follows, it
 * then repeats the will. */
void mqtt_sighting_on_will_dropped(struct mqtt_session *s);

#endif
