/* group_upkeep.h - keeps the records of work groups bounded and complete, although brokers and even
 * their bucket come and go.
 *
 * Each process writes the progress of a group under its own nonce (core/groups/groups.h), so every
 * restart would leave up to a thousand records behind.  But a snapshot contains all that its writer
 * has loaded at its start.  So once a broker has stored a snapshot, it deletes those of the loaded
 * records whose writers are gone.  Only a delta with a running delay has to stay until that ends.
 *
 * If the bucket is deleted, the running brokers still know the groups, and new ones would not.  So
 * the running brokers write the definitions again. */
#ifndef SERVER_JETSTREAM_GROUP_UPKEEP_H
#define SERVER_JETSTREAM_GROUP_UPKEEP_H

#include "core/types/types_record.h"

/* Initialise it with zeros and `js`. */
struct group_upkeep {
    struct jetstream *js;
    struct mark       loaded; /* the last record of a group that the start has loaded */
    struct mono       due_at;
    bool              has_work;
    uint32_t          budget; /* publishes that the running pass may still make */
};

void group_upkeep_on_record(struct group_upkeep *u, const struct record *r);
void group_upkeep_tick(struct group_upkeep *u);

#endif
