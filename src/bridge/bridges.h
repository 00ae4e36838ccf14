/* bridges.h - the bridges of a broker, as the rest of the server sees them.
 *
 * A bridge is an MQTT client inside the broker.  It publishes some topics of the log to another
 * broker, the far side, and stores the messages of some topics from there.
 * docs/reference/BRIDGES.md has the promises, and bridge.h the parts. */
#ifndef SERVER_BRIDGE_BRIDGES_H
#define SERVER_BRIDGE_BRIDGES_H

#include "base/buf.h"

struct server;

/* The `ref` of the sessions with which bridges read the log.  It is no handle of any pool. */
#define BRIDGE_SESSION_REF UINT64_MAX

/* sections/reconciler.h adds, changes and removes the bridges. */
void bridges_open(struct server *s);
/* Call it after the engine's threads have ended, and before the connections are closed. */
void bridges_free(struct server *s);
void bridges_on_session_ready(struct server *s, uint64_t session);

#endif
