/* saved_replicas.h - keeps the replicas of an absent broker across an orderly restart of this one.
 *
 * A broker that stops leaves the unfinished handshakes and the pending retained messages of its
 * sessions in the memory of its peers (qos2_replica.h).  If the peers restart before it returns,
 * only the records are left, and the clients would get acknowledged messages again.
 *
 * So a broker that stops saves a row for each replica that no linked broker could send again.  The
 * next start takes the replicas back and deletes the rows, since nothing keeps those up to date. */
#ifndef FRONT_MQTT_CLUSTER_SAVED_REPLICAS_H
#define FRONT_MQTT_CLUSTER_SAVED_REPLICAS_H

#include "base/str.h"

struct mqtt_server;

/* Queues the rows.  Call it during a stop, while the links are still open. */
void mqtt_replicas_save(struct mqtt_server *mqtt);
/* Reads one row at the start, and gives its replica back to the server. */
void mqtt_replicas_restore(struct mqtt_server *mqtt, struct str name, struct str row);

#endif
