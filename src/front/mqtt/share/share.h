/* share.h - $share/NAME/FILTER: the clients that subscribe to the same one divide its messages.
 *
 * A share has a single place in the log, so nothing is lost while all of its members are away.  Its
 * subscription at the server belongs to the conn of one member, the carrier.  When that conn ends,
 * another member takes over.
 *
 * When a member's conn ends, its unacknowledged messages with QoS 0 are over, and those with QoS 2
 * wait for it (section 4.8.2).  Those with QoS 1 go to the next member: the share returns to their
 * place in the log, and skips the others.
 *
 * In a cluster, each broker delivers a part of the messages: membership_records.h. */
#ifndef FRONT_MQTT_SHARE_SHARE_H
#define FRONT_MQTT_SHARE_SHARE_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_membership;
struct subscription;

struct mqtt_share {
    struct server          *server;
    struct str              name, filter; /* the whole text, which lies behind it, and its end */
    uint64_t                hash;
    uint32_t                number; /* in flights */
    struct mqtt_session   **member;
    uint32_t                count, cap, next;
    struct conn            *owner_conn; /* NULL: nobody is there */
    struct sub             *sub;
    uint64_t                lsn;      /* without a carrier: where it goes on; 0: at what is new */
    uint64_t               *returned; /* given back, sorted; those before `until` that are sent */
    uint32_t                returned_count, returned_cap, returned_next;
    uint64_t                until;
    struct mqtt_membership *membership; /* of all brokers; NULL: there is no other one */
    struct list             save_link;  /* in mqtt_notes.shares */
    bool                    is_saved;
    bool                    is_work; /* workers.h: no place in the log, no carrier and no team */
};

/* Parts of "$share/NAME/FILTER"; false: it is something else. */
bool mqtt_share_split(struct str text, struct str *name, struct str *filter);
void mqtt_shares_free(struct mqtt_server *h);
/* Join before or after the wish is in session.shared; quit when it was taken out.  LIMIT: the
 * session did not become a member. */
MUST_USE enum err mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name);
void              mqtt_share_quit(struct mqtt_session *member, struct str name);
/* Is it that of a work group? */
bool mqtt_share_is_work(const struct mqtt_session *member, struct str name);
/* Each second: what belongs to a group that has ended is as any other from now on. */
void mqtt_shares_tick(struct mqtt_server *h);
/* The member is connected again. */
void mqtt_shares_on_connect(struct mqtt_session *member);
/* The conn of a member is over, and member->conn is NULL. */
void mqtt_shares_on_disconnect(struct conn *c, struct mqtt_session *member);
/* This subscription of a share may have more, or this member takes messages again. */
void mqtt_share_deliver(struct sub *sub);
void mqtt_shares_deliver(const struct mqtt_session *member);
/* A message of the share with this number (0: of none) is over. */
void mqtt_share_acknowledged(struct mqtt_session *member, uint32_t number);
/* The filter of a message in flight; NULL: the client dropped it. */
const struct subscription *mqtt_share_subscription(const struct mqtt_session *member,
                                                   uint32_t                   number);

/* ---- for membership_records.h ---- */

/* From there on all is new to the members here. */
uint64_t mqtt_share_new_lsn(const struct mqtt_share *s);
/* Before it, nothing is left to do; nobody acknowledged what lies there. */
uint64_t mqtt_share_unfinished_lsn(const struct mqtt_share *s);
/* Others go on in its place. */
void mqtt_share_skip_to_end(struct mqtt_share *s);
/* There may be more for its members. */
void mqtt_share_resume(struct mqtt_share *s);

/* ---- across restarts ---- */

/* The index, from 1 on, of the share with this number among those of a member.  0 for number 0; one
 * above the last if the client dropped it. */
uint32_t mqtt_share_index(const struct mqtt_session *member, uint32_t number);
/* The number of the share at such an index, and its filter. */
uint32_t mqtt_share_at_index(const struct mqtt_session *member, uint32_t index, struct str *filter);
/* Its place in the log, and what its members have not acknowledged; for a note. */
void mqtt_share_encode(const struct mqtt_share *s, struct buf *b);
/* The opposite: before its members are there again. */
void mqtt_share_restore(struct mqtt_server *h, struct str name, struct str row);
/* A member that is not connected. */
void mqtt_share_rejoin(struct mqtt_session *member, struct str name);
/* Those without a member end. */
void mqtt_shares_drop_empty(struct mqtt_server *h);

#endif
