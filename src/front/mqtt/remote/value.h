/* value.h - encodes a whole MQTT session as one value of the session store.
 *
 * A value consists of the fields of persist/save.h, in this order: the head below; the position in
 * the log, as a vector; the messages in flight, by their marks; the packet ids that wait for
 * PUBREL; the subscriptions; and the will.  A later release may append fields.  Other programs can
 * write to the store, so the decoder accepts any bytes. */
#ifndef FRONT_MQTT_REMOTE_VALUE_H
#define FRONT_MQTT_REMOTE_VALUE_H

#include "front/mqtt/mqtt.h"
#include "front/session_store.h"

/* Its texts point into the value. */
struct value_head {
    struct claim_name claim;
    struct str        body; /* everything after the claim */
    struct str        client, owner;
    uint32_t          expiry_s;
    struct wall       left_at; /* 0 while the client is connected */
    bool              has_will;
    struct str        rest;
};

/* Returns false, and zeroes *head, if the value is empty or holds no session. */
bool mqtt_value_get_head(struct str value, struct value_head *head);
bool mqtt_value_has_expired(const struct server *server, const struct value_head *head);
/* Fills the empty session `s` from the value, and *extras with the rest.  The function registers
 * nothing, so `s` need not be in the table of sessions. */
void mqtt_value_get_session(const struct value_head *head, struct mqtt_session *s,
                            struct claim_extras *extras);

/* Begins a value.  A body has to follow, from an earlier value or from the next function. */
void mqtt_value_put_claim(struct buf *out, const struct claim_name *claim);
/* Copies the body of an earlier value, changed to say that the client is connected. */
void mqtt_value_put_resumed(struct buf *out, const struct value_head *head);
/* For a connected session, call mqtt_session_update_seen() first. */
void mqtt_value_put_session(struct buf *out, struct mqtt_session *s,
                            const struct claim_extras *extras);

#endif
