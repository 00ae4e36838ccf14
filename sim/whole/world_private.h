/* world_private.h - what the parts of the world share, and clients do not need. */
#ifndef SIM_WHOLE_WORLD_PRIVATE_H
#define SIM_WHOLE_WORLD_PRIVATE_H

#include "base/prng.h"
#include "sim/whole/world.h"

const struct world_config *world_config(void);

/* Each part has its own stream of random numbers, so that a change in one part does not change
 * what the others draw. */
enum world_stream {
    STREAM_CLIENTS,
    STREAM_NETWORK,
    STREAM_DISKS,
    STREAM_THREADS,
    STREAM_ENTROPY,
    STREAM_FAULTS,
    STREAM_COUNT
};
struct prng *world_stream(enum world_stream stream);
/* Returns a number from `least` to `most`. */
uint64_t world_draw(enum world_stream stream, uint64_t least, uint64_t most);
/* The same in a rough world; returns `smooth` in any other. */
uint64_t world_vary(enum world_stream stream, uint64_t smooth, uint64_t least, uint64_t most);

/* Adds the bytes and the present time to world_hash(). */
void world_hash_add(struct str bytes);

/* Returns 'A' for broker 0, and '-' for SITE_OUTSIDE. */
char world_letter(uint32_t broker);

/* ---- machine.c ---- */

void machines_open(void);
/* `on_down` is called when the process of a broker has ended.  It must not start the broker. */
void machines_watch(void (*on_down)(uint32_t broker));
bool machine_is_listening(uint32_t broker);
/* For a scenario that needs a state which would cost too much to reach.  The broker must listen. */
struct server *machine_server(uint32_t broker);

/* ---- incident.c ---- */

/* Records and traces the beginning of an incident, or all of one that takes no time. */
void incident_begin(enum incident_kind kind, uint32_t broker, uint32_t other, int64_t amount);
/* Records an INCIDENT_FLIPPED_BIT in the message that had this topic and body. */
void incident_note_flip(uint32_t broker, const char *topic, const char *body);
/* Ends the incidents that last and match, if there are any. */
void incident_end(enum incident_kind kind, uint32_t broker, uint32_t other);
/* Notes that the process of the broker has ended. */
void incident_note_down(uint32_t broker);

#endif
