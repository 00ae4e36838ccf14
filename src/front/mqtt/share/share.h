/* share.h - shared subscriptions: clients that subscribe to the same "$share/NAME/FILTER" divide
 * its messages among themselves (MQTT 5.0, section 4.8.2).
 *
 * Such a subscription is called a share here, and its sessions are its members.  A share has a
 * single position in the log, so no message is lost while all members are disconnected.  The share
 * reads the log and gives each message to the next member that has room, round robin.
 *
 * The server ties each reader of the log to a connection.  So the share's reader belongs to the
 * connection of one member, the owner.  When that connection ends or has no room, another member
 * becomes the owner.
 *
 * When a member's connection ends, the QoS of each unacknowledged message decides.  A message with
 * QoS 0 is finished.  One with QoS 2 waits for that member to reconnect (MQTT-4.8.2-4).  One with
 * QoS 1 is "returned" and goes to another member.  For example, if the share has read up to lsn 20
 * and the messages 12 and 15 are returned, it goes back to 12, sends only 12 and 15, and then
 * continues normally at 20.
 *
 * In a cluster, each broker delivers a part of the messages: see membership_records.h.
 *
 * A parameter `name` is the full text "$share/NAME/FILTER", except in mqtt_share_split().  When a
 * function is called with a parameter `member`, a share must exist for every subscription in
 * member->shared.  To "deliver" is to write messages to the members' connections inside the call,
 * until no message is waiting or no member can take one. */
#ifndef FRONT_MQTT_SHARE_SHARE_H
#define FRONT_MQTT_SHARE_SHARE_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_membership;
struct subscription;

struct mqtt_share {
    struct server *server;
    /* `name` is "$share/NAME/FILTER", and is stored after this struct.  `filter` is its FILTER. */
    struct str            name, filter;
    uint64_t              hash;
    uint32_t              number; /* identifies the share in struct flight */
    struct mqtt_session **member;
    /* The length and capacity of `member`, and the index of the member whose turn is next. */
    uint32_t     count, cap, next;
    struct conn *owner_conn; /* the connection that owns `sub`; NULL: none */
    struct sub  *sub;
    /* Without `sub`: where reading resumes; 0: at the end of the log. */
    uint64_t lsn;
    /* The sorted lsns of the returned messages.  `until` is the position that the share had reached
     * before it went back for them, which is 20 in the example above.  While the share reads the
     * log before `until` again, it sends only the returned messages. */
    uint64_t *returned;
    uint32_t  returned_count, returned_cap, returned_next;
    uint64_t  until;
    /* The members at all brokers; NULL: not tracked, as with one broker. */
    struct mqtt_membership *membership;
    struct list             save_link; /* in the list of shares to be saved (persist/save.h) */
    bool                    is_saved;
    /* A work group supplies the messages (workers.h), so the share has no position, owner or
     * membership. */
    bool is_work;
};

/* Sets *name to the NAME and *filter to the FILTER of "$share/NAME/FILTER", and returns true.  Both
 * are slices of `text`; they are not validated, and may be empty.  For example, "$share/x" has an
 * empty FILTER.  Returns false and changes neither if `text` does not begin with "$share/". */
bool mqtt_share_split(struct str text, struct str *name, struct str *filter);
/* Frees all shares and the map mqtt->shares when the server is freed, after its connections have
 * closed.  The saved rows of the shares stay. */
void mqtt_shares_free(struct mqtt_server *mqtt);
/* Adds the session, whose connection is `c`, to the share `name`, and creates the share if
 * necessary.  `name` must be valid, and is copied; the session must not be a member yet.  A new
 * share begins at the end of the log.  The caller adds the subscription to member->shared, before
 * or after the call, and then calls mqtt_shares_deliver().  Returns OK, or LIMIT if the share is
 * new and `c` has reached its limit of subscriptions; neither the member nor the share is then
 * added. */
MUST_USE enum err mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name);
/* Removes `member` from the share `name`, of which it must be a member, and delivers to the
 * remaining members.  If no member remains, the function frees the share and deletes its saved row.
 * If the session stays connected, remove the subscription from member->shared first. */
void mqtt_share_quit(struct mqtt_session *member, struct str name);
/* Does a work group supply the messages of the member's share `name`?  The share must exist. */
bool mqtt_share_is_work(const struct mqtt_session *member, struct str name);
/* Checks each share that gets its messages from a work group; call it once a second.  If the group
 * still exists, the function asks it for more messages for the share's members.  If the group has
 * been removed, the share becomes an ordinary share, which begins at the end of the log. */
void mqtt_shares_tick(struct mqtt_server *mqtt);
/* Updates the membership of the session's shares after its client has connected; member->conn must
 * be set already.  The caller uses mqtt_shares_deliver() once the client can take messages. */
void mqtt_shares_on_connect(struct mqtt_session *member);
/* Call this when the member's connection `c` has ended; member->conn must be NULL already.  The
 * member's unacknowledged QoS 1 messages leave member->flights and are returned to their shares.
 * The shares get another owner if necessary, and deliver to their other members.  The session stays
 * a member.  Shares with a work group are skipped, because the group takes back its messages
 * itself. */
void mqtt_shares_on_disconnect(struct conn *c, struct mqtt_session *member);
/* Delivers the waiting messages of a share.  Call it when the server reports that `sub` may have
 * new messages.  `sub` must be a reader that a share has opened, for new messages or for a backlog
 * scan. */
void mqtt_share_deliver(struct sub *sub);
/* Delivers the waiting messages of all shares of `member`, to any of their members.  Call it when
 * this member can take messages again.  For a share with a work group, it only asks the group for
 * messages for this member. */
void mqtt_shares_deliver(const struct mqtt_session *member);
/* Schedules the share with this number to be saved, because the member has acknowledged one of its
 * messages.  The function does nothing in four cases: `number` is 0, which stands for no share; the
 * client has unsubscribed; the session's expiry interval is 0; or the share has a work group. */
void mqtt_share_acknowledged(struct mqtt_session *member, uint32_t number);
/* Returns the member's subscription to the share with this number, or NULL if the client has
 * unsubscribed.  The pointer is valid until that subscription is removed. */
const struct subscription *mqtt_share_subscription(const struct mqtt_session *member,
                                                   uint32_t                   number);

/* ---- for membership_records.c ---- */

/* Returns the first lsn that the share has never read.  Going back for returned messages does not
 * lower the result.  The result is 0 if the share has no position yet, as when it has no reader and
 * s->lsn is 0.  For a share with a work group, the result has no meaning. */
uint64_t mqtt_share_new_lsn(const struct mqtt_share *s);
/* Returns the lsn of the first message that is unread, returned, or unacknowledged with QoS 1.
 * This broker has finished its part of all earlier messages, except for those with QoS 2, which
 * cannot go to another member anyway.  Backlog scans are not taken into account.  The result is 0
 * if the share has no position yet. */
uint64_t mqtt_share_unfinished_lsn(const struct mqtt_share *s);
/* Moves the share to the end of the log and forgets its returned messages, because other brokers
 * take over its backlog.  It closes the share's readers, including that of a backlog scan, and
 * schedules the share to be saved.  The next delivery chooses a new owner. */
void mqtt_share_skip_to_end(struct mqtt_share *s);
/* Delivers the share's waiting messages, for example after a backlog scan was added. */
void mqtt_share_resume(struct mqtt_share *s);

/* ---- across restarts ---- */

/* Share numbers are valid only in one process, so a saved session refers to a share by its index in
 * member->shared, counted from 1.  Returns that index; 0 for number 0; and one more than the last
 * index if the client has unsubscribed. */
uint32_t mqtt_share_index(const struct mqtt_session *member, uint32_t number);
/* The inverse of mqtt_share_index(): returns the share's number, and sets *filter to its FILTER.
 * Returns 0 for index 0, and a number that no share has for an index beyond the last.  In those two
 * cases *filter is unchanged; otherwise its text is valid as long as the share. */
uint32_t mqtt_share_at_index(const struct mqtt_session *member, uint32_t index, struct str *filter);
/* Appends the body of the share's saved row to `b`, which must have no limit.  The body holds the
 * share's position and the messages to be sent again: those that were returned, and those with QoS
 * 1 that a member has not acknowledged. */
void mqtt_share_encode(const struct mqtt_share *s, struct buf *b);
/* Creates the share `name`, without members, from `row`, a body that mqtt_share_encode() wrote.
 * The broker does this at its start, before it restores the sessions.  The function keeps no
 * pointer to `name` or `row`.  It does nothing if the share exists, or if `name` does not begin
 * with "$share/". */
void mqtt_share_restore(struct mqtt_server *mqtt, struct str name, struct str row);
/* Adds a restored session, which has no connection, to the share `name`.  If that share was not
 * restored, it is created at the end of the log.  The caller adds the subscription to
 * member->shared. */
void mqtt_share_rejoin(struct mqtt_session *member, struct str name);
/* Frees the restored shares that got no member, and deletes their saved rows.  Call it when all
 * sessions are restored. */
void mqtt_shares_drop_empty(struct mqtt_server *mqtt);

#endif
