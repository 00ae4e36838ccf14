/* takeover.h - sessions that come from other brokers. */
#ifndef FRONT_MQTT_CLUSTER_TAKEOVER_H
#define FRONT_MQTT_CLUSTER_TAKEOVER_H

#include "front/mqtt/mqtt.h"

/* OK: what there is of the client's session is here.  BUSY: others are asked, and CONNECT stays
 * where it is.  STALE: the client has connected elsewhere meanwhile.  DENIED: a session elsewhere
 * belongs to another user, which is logged.  Sets *is_clean if the caller replaces another user's
 * session.
 */
MUST_USE enum err mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, struct str client,
                                    bool *is_clean);
/* The CONNECT was carried out; its session, or NULL. */
void mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s);

#endif
