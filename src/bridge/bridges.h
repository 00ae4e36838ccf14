/* bridges.h - the bridges of a broker, as layer.c offers them.
 *
 * A bridge is an MQTT client inside the broker.  It publishes some topics of the log to another
 * broker, the far side, and stores the messages of some topics from there.
 * docs/reference/BRIDGES.md has the promises, and bridge.h the parts. */
#ifndef SERVER_BRIDGE_BRIDGES_H
#define SERVER_BRIDGE_BRIDGES_H

#include "server/sections/reconciler.h"

struct server;

/* The `ref` of the sessions with which bridges read the log.  It is no handle of any pool. */
#define BRIDGE_SESSION_REF UINT64_MAX

/* sections/reconciler.h adds, changes and removes the bridges. */
extern const struct section_module bridge_module;
uint32_t bridge_list_routes(const struct section_plan *plan, uint32_t index,
                            const struct config *config, struct section_route route[2]);

void bridges_open(struct server *s);
/* Call it after the engine's threads have ended, and before the connections are closed. */
void bridges_free(struct server *s);
void bridges_on_session_ready(struct server *s, uint64_t session);

#endif
