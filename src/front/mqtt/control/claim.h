/* claim.h - takes sessions from the store of the engine `jetstream`, and gives them back.
 * remote/claim.h describes claims. */
#ifndef FRONT_MQTT_CONTROL_CLAIM_H
#define FRONT_MQTT_CONTROL_CLAIM_H

#include "front/mqtt/remote/claim.h"

/* Creates mqtt->claims if the engine, which has to be open, has a session store. */
void mqtt_claims_init(struct mqtt_server *mqtt);
void mqtt_claims_fini(struct mqtt_server *mqtt);
/* Brings the stored session of a connecting client into the table of sessions.  `expiry_s` is the
 * interval that the client asks for.  Returns OK; BUSY until the conn is resumed; DENIED if the
 * session is another user's; STALE if the client has given up; LIMIT; FULL; or UNAVAILABLE. */
MUST_USE enum err mqtt_claim_acquire(struct conn *c, const struct mqtt_connect *k,
                                     uint32_t expiry_s);
/* Removes the conn from the waiters of its claim, if it is one. */
void mqtt_claim_end_wait(struct mqtt_conn *m);
/* Call this when a session has got its conn and its will.  It sets s->claim if the client needs a
 * value, or has one that must be removed.  CONNACK then waits for any write that is needed. */
void mqtt_claim_on_connect(struct mqtt_session *s, bool is_present);
/* Call this when the session has lost its conn, and again before it is freed. */
void mqtt_claim_on_departure(struct mqtt_session *s);
/* Takes the stored session of an absent client, and ends it. */
void mqtt_claim_end_absent(struct mqtt_server *mqtt, uint64_t key);

#endif
