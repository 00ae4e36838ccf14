/* stored.h - keeps shared subscriptions in records, for brokers that store nothing themselves.
 *
 * Partners (front/partners.h) divide a share by claims, like any other brokers.  But they have no
 * saved rows, and none of them has the session of a disconnected member in memory.  Two kinds of
 * record take the place of the rows and of membership_records.h:
 *
 *     mqtt-share/SHARE           the name, the writer's nonce, the life and the progress
 *     mqtt-share/SHARE/CLIENT    the name, and a time by which this member's session has expired
 *
 * SHARE and CLIENT are hashes.  Each broker with members overwrites the first record once a second
 * while the progress changes.  An old progress loses no message (progress.h), so it does not matter
 * whose write is the last.  If all brokers are killed, the messages since then are sent again.
 *
 * The second record exists for each persistent member, and keeps the share alive while the member
 * is away.  The member's broker renews the time, and the coordinator deletes the record when the
 * time has passed.  A persistent client gets SUBACK only after both records are stored. */
#ifndef FRONT_MQTT_SHARE_STORED_H
#define FRONT_MQTT_SHARE_STORED_H

#include "base/list.h"
#include "core/types/types_record.h"
#include "front/own_publish.h"
#include "front/partners.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_share;

struct share_stored {
    struct list        members; /* the persistent members at all brokers, connected or not */
    uint64_t           life_id; /* of the life in the record; 0: there is no record */
    struct own_receipt receipt; /* of the last write, until its outcome */
    bool               is_outdated;
};

/* Returns true if `member` may join the share now.  Otherwise it has started what is missing, and
 * the server resumes the member's connection later. */
bool share_stored_prepare(struct mqtt_share *s, const struct mqtt_session *member);
/* Writes the progress if the record is outdated.  Returns true if it has been stored. */
bool share_stored_flush(struct mqtt_share *s);
/* Call this each second.  It writes the progress, and renews and expires the members. */
void share_stored_tick(struct mqtt_share *s);
/* Deletes the share's record, which ends the share at all brokers that have no member of it. */
void share_stored_delete(struct mqtt_share *s);
void share_stored_on_record(struct mqtt_server *mqtt, const struct record *r);

/* The rest may be called with either engine. */

/* Is the client with this hash a persistent member? */
bool share_stored_has_member(const struct mqtt_share *s, uint64_t client);
/* Renews the member's record if the session could outlast it.  Returns true if it needs nothing. */
bool share_stored_keep_member(struct mqtt_share *s, const struct mqtt_session *member);
/* Deletes the member's record, if it has one. */
void share_stored_drop_member(struct mqtt_share *s, uint64_t client);
/* Ends the memberships that an earlier session of this client has left behind. */
void share_stored_on_connect(const struct mqtt_session *session);
void share_stored_free(struct mqtt_share *s);

#endif
