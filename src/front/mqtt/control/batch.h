/* batch.h - gathers the main rows of changed sessions into the next batch for the local disk.
 *
 * The other modules only mark a session as changed (persist/save.h).  Its row is encoded here, when
 * the batch is due, so many changes cost one row. */
#ifndef FRONT_MQTT_CONTROL_BATCH_H
#define FRONT_MQTT_CONTROL_BATCH_H

#include "front/mqtt/mqtt.h"

/* The callback of the saver's timer; `ctx` is the struct mqtt_server. */
void mqtt_batch_write(void *ctx);

#endif
