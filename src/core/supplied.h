/* supplied.h - numbers the retained messages that arrive without the log.
 *
 * If retention has removed a retained message from a peer's log, the peer *supplies* it in a LATEST
 * frame.  Such a message has no lsn, so nothing would tell whether a subscription has had it.  This
 * module gives it a position instead, which counts the supplied messages of this process.  A
 * subscription remembers up to which position it has got them (front/mqtt/deliver/retained.h).
 *
 * A peer may supply a message again with each link.  Only the store knows whether a message is new,
 * so a message gets its position when the store has answered. */
#ifndef CORE_SUPPLIED_H
#define CORE_SUPPLIED_H

#include "base/map.h"
#include "core/types/types_request.h"

/* Further messages share the last position, so a subscription may get them more than once. */
enum { SUPPLIED_MAX = 1 << 18 };

/* A zeroed struct is the initial state. */
struct supplied {
    struct map    position; /* by the hash of the mark */
    uint64_t      count;
    struct vector heads; /* the last supplied message of each stream */
};

struct broker;

/* Returns the position of a retained message, SUPPLIED_BEFORE or SUPPLIED_PENDING. */
uint64_t broker_supplied_position(const struct broker *b, const struct entry *e);

/* Returns true if a message of this stream has been supplied, and is not before `m`. */
bool broker_has_supplied_from(const struct broker *b, struct mark m);

/* ---- for core ---- */

void supplied_release(struct supplied *s);
/* The messages of a LATEST are stored, and have brought a new retained message. */
void supplied_on_stored(struct supplied *s, const struct batch *batch);

#endif
