/* quota.h - counts a connection's unacknowledged messages against the client's Receive Maximum, or
 * against its window (window.h) if it has stated none.
 *
 * Only a PUBLISH counts (MQTT-3.3.4-9).  So the end of a flight whose PUBLISH was sent on an
 * earlier connection gives no quota back.  `m` is always conn_state(c). */
#ifndef FRONT_MQTT_OUTPUT_QUOTA_H
#define FRONT_MQTT_OUTPUT_QUOTA_H

#include "front/mqtt/mqtt.h"

static inline uint32_t
mqtt_used_quota(const struct mqtt_conn *m)
{
    return m->quota_max - m->quota;
}

/* These two return true if the client may have one more unacknowledged message. */
static inline bool
mqtt_has_quota(const struct mqtt_conn *m)
{
    return m->quota > 0 && (!m->is_paced || mqtt_used_quota(m) < window_size(&m->pacing->window));
}

static inline bool
mqtt_has_quota_for_share(const struct mqtt_conn *m)
{
    return m->quota > 0 &&
           (!m->is_paced || mqtt_used_quota(m) < window_share_size(&m->pacing->window));
}

/* Call this when the flight's PUBLISH is sent.  m->quota must be above 0, but the window may be
 * full.  When silence widens the window, the conn is resumed. */
void mqtt_take_quota(struct conn *c, struct mqtt_conn *m, struct flight *flight);
/* Call this for the first PUBREC of a flight. */
void mqtt_note_pubrec(struct conn *c, struct mqtt_conn *m, const struct flight *flight);
/* Call this when the client has finished the flight. */
void mqtt_return_quota(struct conn *c, struct mqtt_conn *m, const struct flight *flight);

void mqtt_pacing_free(struct conn *c, struct mqtt_conn *m);

#endif
