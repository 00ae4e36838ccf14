/* value.h - encodes a whole MQTT session as one value of the session store.
 *
 * A value consists of fields (image/fields.h), in this order: the head below; the position in
 * the log, as a vector; the messages in flight, by their marks; the packet ids that wait for
 * PUBREL; the subscriptions; and the will.  A later release may append fields.  Other programs can
 * write to the store, so the decoder accepts any bytes. */
#ifndef FRONT_MQTT_REMOTE_VALUE_H
#define FRONT_MQTT_REMOTE_VALUE_H

#include "front/mqtt/mqtt.h"
#include "front/mqtt/remote/claim.h"

/* The first fields, which are enough for most decisions.  The texts point into the value. */
struct value_head {
    struct claim_name claim;
    struct str        body; /* everything after the claim */
    struct str        client, owner;
    uint32_t          expiry_s;
    struct wall       left_at; /* 0 while the client is connected */
    bool              has_will;
    uint64_t          id;
    uint32_t          flags; /* SESSION_NO_LOCAL and SESSION_SKIPS_QOS0 */
    struct str        rest;
};

/* Returns false, and zeroes *head, if the value is empty or holds no session. */
bool mqtt_value_get_head(struct str value, struct value_head *head);
bool mqtt_value_has_expired(const struct server *server, const struct value_head *head);

/* Begins a value.  A body has to follow, from an earlier value or from mqtt_value_put_session(). */
void mqtt_value_put_claim(struct buf *out, const struct claim_name *claim);
/* Copies the body of an earlier value, changed to say that the client is connected. */
void mqtt_value_put_resumed(struct buf *out, const struct value_head *head);

/* All of a value except its claim. */
struct stored_value {
    struct session_image image;
    struct claim_extras  extras;
    struct mqtt_visit    visit;
    struct stored_will   will; /* its topic is empty if there is no will */
};

void mqtt_value_put_session(struct buf *out, const struct stored_value *value);

/* Decodes the fields after the head, and overwrites *value, whose image needs image_fini().  The
 * client of a value counts as away, since `now` if the value says nothing else.  `all` keeps the
 * code of the visit. */
void mqtt_value_get_session(struct mqtt_claims *all, struct wall now, const struct value_head *head,
                            struct stored_value *value);

#endif
