/* cluster_id.h - the random id by which a cluster recognises a message that returns over bridges.
 *
 * The id is a record, which a broker makes when it first needs one.  Two brokers may do that at the
 * same time, so a cluster can have several ids, and all of them count as its own. */
#ifndef FRONT_CLUSTER_ID_H
#define FRONT_CLUSTER_ID_H

#include <stdint.h>

struct server;

/* Returns an id of this cluster.  With the engine `jetstream`, it is 0 until the records are
 * loaded. */
uint64_t server_cluster_id(struct server *s);
bool     server_is_own_cluster(const struct server *s, uint64_t id);

#endif
