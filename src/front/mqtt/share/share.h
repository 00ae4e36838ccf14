/* share.h - shared subscriptions: clients that subscribe to the same "$share/NAME/FILTER" divide
 * its messages among themselves (MQTT 5.0, section 4.8.2).
 *
 * Such a subscription is called a share here, and its sessions are its members.  The position in
 * the log belongs to the share, so no message is lost while all members are disconnected.  The
 * share reads the log and gives each message to the next member that has room, round robin.
 *
 * The invariant: a message is finished only when a member has acknowledged it, or has got it with
 * QoS 0.  Until then, one broker is responsible for it, and that responsibility moves only together
 * with the knowledge of what is finished.  The files of this folder divide the work as follows:
 *
 *     progress.h            which messages are finished, and which are in flight
 *     claims.h              which broker delivers which messages, with an example; read this first
 *     custody.h             what becomes of the messages in flight when members and brokers leave
 *     life.h                where in the log a share begins
 *     peers.h               for which brokers a share waits
 *     membership_records.h  when a share ends, and clusters with brokers of older releases
 *     stored.h              the records of brokers that store nothing themselves
 *     workers.h             shares whose messages come from a work group
 *
 * In a cluster, every broker has a struct mqtt_share for every share, even without local members.
 *
 * A parameter `name` is the full text "$share/NAME/FILTER", except in mqtt_share_split().  When a
 * function is called with a parameter `member`, a share must exist for every subscription in
 * member->shared.  To "deliver" is to write messages to the members' connections inside the call,
 * until no message is waiting or no member can take one. */
#ifndef FRONT_MQTT_SHARE_SHARE_H
#define FRONT_MQTT_SHARE_SHARE_H

#include "base/list.h"
#include "front/front.h"
#include "front/mqtt/share/claims.h"
#include "front/mqtt/share/life.h"
#include "front/mqtt/share/membership_records.h"
#include "front/mqtt/share/progress.h"
#include "front/mqtt/share/stored.h"

struct mqtt_server;
struct mqtt_session;
struct flight;
struct subscription;

/* The state of reader.c. */
struct share_reader {
    struct conn *owner; /* the member's connection that owns `sub` */
    struct sub  *sub;   /* NULL: the log is not being read */
    /* The slots for which the reader has handled every message before its position, and the
     * messages that it has handled since it was opened. */
    uint64_t      slots;
    struct vector read;
    uint64_t      lsn;         /* without `sub`: where reading resumes; 0: unknown */
    bool          must_rewind; /* messages to be sent may lie before the reader's position */
};

struct mqtt_share {
    struct server *server;
    /* `name` is "$share/NAME/FILTER", and is stored after this struct.  `filter` is its FILTER. */
    struct str            name, filter;
    uint64_t              hash;
    uint32_t              number; /* identifies the share in struct flight */
    struct mqtt_session **member;
    /* The length and capacity of `member`, and the index of the member whose turn is next. */
    uint32_t count, cap, next;

    struct share_life life;
    /* When this broker proposed the life for a new member, or 0.  It skips the older messages that
     * it fetches afterwards (core/past.h). */
    struct mono           proposed_at;
    struct share_progress progress;
    struct claims         claims;
    struct share_reader   reader;
    struct share_records  records;
    struct share_stored   stored;

    struct list step_link; /* in mqtt_memberships.steps, while a step is scheduled for `step_at` */
    struct mono step_at;
    uint32_t    idle_ticks; /* seconds since any broker had a session in the share */
    struct list save_link;  /* in the list of shares to be saved (persist/save.h) */
    uint64_t    saved_lsn;  /* the position in the saved row, for older releases */
    bool        is_saved;
    bool        has_persistent_member; /* a local member outlives, or outlived, its connection */
    bool        must_repeat;           /* the next step repeats the status for silent peers */
    bool        is_handed_over;        /* the broker is stopping, and has given up its messages */
    /* A work group supplies the messages of the local members (workers.h), so this broker claims no
     * slots. */
    bool is_work;
    /* The share has begun while this broker may have missed its work group.  Such a group still
     * takes over, until all brokers have been in touch for this many seconds. */
    uint8_t group_doubt_ticks;
};

/* Frees all shares and the map mqtt->shares when the server is freed, after its connections have
 * closed.  The saved rows of the shares stay. */
void mqtt_shares_free(struct mqtt_server *mqtt);
/* Call this before a connected client subscribes to the valid share `name`.  Returns false if the
 * client has to wait for the engine; the server then resumes its connection. */
bool mqtt_share_prepare(const struct mqtt_session *member, struct str name);
/* Adds the session, whose connection is `c`, to the share `name`, and creates the share if
 * necessary.  `name` must be valid, and is copied; the session must not be a member yet.  A new
 * share begins at the end of the log.  The caller adds the subscription to member->shared, before
 * or after the call, and then calls mqtt_shares_deliver().  Returns OK, or LIMIT if the broker
 * has too many shares, or if the session would be the only local member and `c` has reached its
 * limit of subscriptions; the member is then not added. */
MUST_USE enum err mqtt_share_join(struct conn *c, struct mqtt_session *member, struct str name);
/* Removes `member` from the share `name`, of which it must be a member, and delivers to the
 * remaining members.  On a lone broker, the share ends with its last member.
 * If the session stays connected, remove the subscription from member->shared first. */
void mqtt_share_quit(struct mqtt_session *member, struct str name);
/* Does a work group supply the messages of the member's share `name`?  The share must exist. */
bool mqtt_share_is_work(const struct mqtt_session *member, struct str name);
/* Returns true if the session must not be resumed or handed over yet, because a linked peer may
 * know that one of its messages in flight is finished (custody.h).  That lasts until the peer has
 * sent its first status of the share, or is no longer present (peers.h). */
bool mqtt_shares_await_progress(const struct mqtt_session *member);
/* Call this when the session's client has connected, before its flights are sent again;
 * member->conn must be set already.  The function finds the flights of shares among those that have
 * come from another broker.  The caller uses mqtt_shares_deliver() once the client can take
 * messages. */
void mqtt_shares_on_connect(struct mqtt_session *member);
/* Call this when the member's connection `c` has ended; member->conn must be NULL already.  The
 * member's unacknowledged QoS 1 messages leave member->flights and are returned to their shares.
 * The shares get another owner if necessary, and deliver to their other members.  The session stays
 * a member.  Shares with a work group are skipped, because the group takes back its messages
 * itself. */
void mqtt_shares_on_disconnect(struct conn *c, struct mqtt_session *member);
/* Delivers the waiting messages of a share.  Call it when the server reports that `sub` may have
 * new messages.  `sub` must be a reader that a share has opened. */
void mqtt_share_deliver(struct sub *sub);
/* Delivers the waiting messages of all shares of `member`, to any of their members.  Call it when
 * this member can take messages again.  For a share with a work group, it only asks the group for
 * messages for this member. */
void mqtt_shares_deliver(const struct mqtt_session *member);
/* Reports that the member has sent PUBACK or PUBREC for the flight `f`, which finishes the message.
 * It does nothing if `f` is not a share's, or if it was reported before. */
void mqtt_share_acknowledged(struct mqtt_session *member, const struct flight *f);
/* Call this just before a session ends for good, by expiry or Clean Start.  Its QoS 2 messages then
 * go to no other member (MQTT-4.8.2-5).  The messages of a session that is freed without this call
 * are sent again. */
void mqtt_shares_on_session_end(struct mqtt_session *member);
/* Tells the peers at once which messages of shares are in flight to `member`.  Call it before the
 * session is handed over, so that the new broker recognises these flights. */
void mqtt_shares_announce_flights(struct mqtt_session *member);
/* Returns the member's subscription to the share with this number, or NULL if the client has
 * unsubscribed.  The pointer is valid until that subscription is removed. */
const struct subscription *mqtt_share_subscription(const struct mqtt_session *member,
                                                   uint32_t                   number);

/* ---- across restarts ---- */

/* Share numbers are valid only in one process, so a saved session refers to a share by its index in
 * member->shared, counted from 1.  Returns that index; 0 for number 0; and one more than the last
 * index if the client has unsubscribed. */
uint32_t mqtt_share_index(const struct mqtt_session *member, uint32_t number);
/* The inverse of mqtt_share_index(): returns the share's number, and sets *filter to its FILTER.
 * Returns 0 for index 0, and a number that no share has for an index beyond the last.  In those two
 * cases *filter is unchanged; otherwise its text is valid as long as the share. */
uint32_t mqtt_share_at_index(const struct mqtt_session *member, uint32_t index, struct str *filter);
/* Appends the body of the share's saved row to `b`, which must have no limit. */
void mqtt_share_encode(struct mqtt_share *s, struct buf *b);
/* Creates the share `name`, without members, from `row`, a body that mqtt_share_encode() or an
 * older release wrote.  The broker does this at its start, before it restores the sessions.  The
 * function keeps no pointer to `name` or `row`.  It does nothing if the share exists, or if `name`
 * does not begin with "$share/". */
void mqtt_share_restore(struct mqtt_server *mqtt, struct str name, struct str row);
/* Adds a restored session, which has no connection, to the share `name`.  If that share was not
 * restored, it is created at the end of the log.  The caller adds the subscription to
 * member->shared. */
void mqtt_share_rejoin(struct mqtt_session *member, struct str name);
/* Call this when all sessions are restored, and their flights have the numbers of their shares.  On
 * a lone broker, it ends the shares that got no member. */
void mqtt_shares_finish_restore(struct mqtt_server *mqtt);

#endif
