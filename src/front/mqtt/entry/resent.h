/* resent.h - keeps a bridge's copy of a retained message out of the history if it brings no news.
 *
 * A Hearsay bridge sends its retained messages again when the far side may have lost them
 * (bridge/retained.h).  Idempotency keys cannot judge such a copy: a key is forgotten after
 * a day, and a known key does not show that the message is still the retained one.  So the broker
 * reads the topic's retained message, and drops the copy if that has the same body, or if it comes
 * from another cluster and has a later `bridge-time`. */
#ifndef FRONT_MQTT_ENTRY_RESENT_H
#define FRONT_MQTT_ENTRY_RESENT_H

#include "front/mqtt/mqtt.h"

/* Returns OK if the copy has to be stored, and STALE if not.  After BUSY, call it again for the
 * same packet when the conn is resumed. */
enum err mqtt_resent_check(struct conn *c, struct str topic, struct str properties,
                           struct str body);
/* The standing() of the MQTT fronts.  It passes other pages on to deliver/retained.h. */
void mqtt_resent_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                         struct str next);
void mqtt_resent_free(struct mqtt_conn *m);

#endif
