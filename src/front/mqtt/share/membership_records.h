/* membership_records.h - tells all brokers how many members a shared subscription has at each of
 * them.
 *
 * membership.h decides from these numbers which broker delivers a message.  This module publishes
 * the numbers as records, and applies the records of all brokers:
 *
 *     mqtt-share/GROUP/BROKER        {"share":"$share/g/a/#","broker":"lamp:3000","members":2,
 *                                     "sessions":3,"had":"AQ..."}
 *     mqtt-share/GROUP/BROKER/place  the same without "members" and "sessions"
 *
 * GROUP and BROKER are hashes of the share's text and the broker's origin. "members" counts the
 * connected members, and "sessions" includes the disconnected ones. "had" is a cursor before which
 * the broker has finished its part of the messages.  A broker that delivers messages publishes this
 * progress in the second record every 10 s, in case it dies.  ("place" in that record's key means
 * the broker's position in the log.)
 *
 * If a broker is unreachable for 5 s, the coordinator announces 0 members on its behalf.  A share
 * that has no session at any broker is forgotten after a minute.
 *
 * The store keeps only the newest record of a key, but the draw needs earlier changes too, so each
 * broker saves them as local state.  Unfinished backlog scans are not saved, so a restarted broker
 * cannot continue where it stopped.  It first announces 0 members with its last published progress,
 * which hands its unfinished messages to the other brokers.  Then it announces its members, like
 * any broker that joins the share.
 *
 * A cluster of one broker writes no such records.  While a broker of an older release is reachable,
 * each broker delivers all messages to its own members. */
#ifndef FRONT_MQTT_SHARE_MEMBERSHIP_RECORDS_H
#define FRONT_MQTT_SHARE_MEMBERSHIP_RECORDS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types_record.h"
#include "front/front.h"
#include "front/mqtt/share/membership.h"

struct mqtt_server;
struct mqtt_share;

enum { BACKLOG_SCANS_MAX = 2, STAMP_SAMPLES = 64 };

/* A second pass over old messages, to find those that a membership change has assigned to this
 * broker.  `before` and `now` are the memberships around the change, and the scan starts after the
 * vector `from`. */
struct backlog_scan {
    struct membership before, now;
    struct vector     from;
    uint64_t          until; /* the lsn at which the scan ends */
    struct sub       *sub;   /* the reader, owned by the share's owner; NULL: not being read */
    uint64_t          lsn;   /* where reading resumes without `sub`; 0: after `from` */
};

/* This broker's view of one share across the cluster.  It exists even without local members. */
struct mqtt_membership {
    struct str         share; /* "$share/NAME/FILTER", stored after this struct */
    struct membership  membership;
    struct mqtt_share *here; /* the local share; NULL: no local session is a member */
    /* The local counts to announce.  `sessions` starts as UINT32_MAX if this broker has never
     * announced a change of the share, so that the first real count differs from it. */
    uint32_t      members, sessions;
    struct vector finished; /* the value of "had" for the next record */
    /* scan[0] is the backlog scan in progress, and scan[1] is the next one.  If both are in use, a
     * further scan is merged into scan[1]. */
    struct backlog_scan scan[BACKLOG_SCANS_MAX];
    uint32_t            scan_count;
    struct list         due;            /* link in mqtt_memberships.due */
    uint64_t            own_change_lsn; /* lsn of the record of this broker's last change */
    /* The lsn of the share's first change, from any broker.  There is no draw for earlier messages:
     * each broker delivers all of them to its own members. */
    uint64_t first_change_lsn;
    bool     has_announced; /* this process has published a change */
    bool     has_moved;     /* a message was sent since the progress was last published */
    uint32_t ticks;         /* seconds since this broker published its last change */
    uint32_t idle_ticks;    /* seconds since any broker had a session in the share */
};

/* No message before `lsn` has a higher stamp than `stamp`. Samples translate the stamp at which a
 * scan must start into a position. */
struct stamp_sample {
    uint64_t lsn, stamp;
};

struct mqtt_memberships {
    struct map          all;     /* each struct mqtt_membership, by the text of its share */
    struct map          origins; /* "host:port" of brokers, by its hash */
    struct list         due;     /* memberships whose record waits to be published */
    struct stamp_sample sample[STAMP_SAMPLES]; /* a ring, with one sample for each second */
    uint32_t            ticks;
};

/* Returns the "host:port" of the broker with this id, or NULL if it was never remembered.  The text
 * is valid until mqtt_memberships_fini(). */
const char *mqtt_origin(const struct mqtt_server *mqtt, uint64_t id);
/* Keeps a copy of a broker's "host:port" until mqtt_memberships_fini(), and returns its id, which
 * is hash64() of that text.  If the id is already known, the earlier copy stays; collisions of the
 * hash are not detected. */
uint64_t mqtt_remember_origin(struct mqtt_server *mqtt, struct str origin);

void mqtt_memberships_init(struct mqtt_server *mqtt);
void mqtt_memberships_fini(struct mqtt_server *mqtt);
/* Adds a sample of the end of the log.  Call it once at the broker's start; after that,
 * mqtt_memberships_tick() calls it. */
void mqtt_memberships_sample(struct mqtt_server *mqtt);

/* During the start: restores the changes of `share` from `row`, the local state that this module
 * saved with mqtt_save_membership(). */
void mqtt_membership_restore(struct mqtt_server *mqtt, struct str share, struct str row);
/* Counts the share's local members, and schedules a record if the counts have changed.  Call it
 * when members join, leave, connect or disconnect.  When no member is connected to this broker any
 * more, the broker leaves its backlog to the other brokers, and moves the read position of `s` to
 * the end of the log. */
void mqtt_membership_update(struct mqtt_share *s);
/* Detaches a share that is about to be freed, and announces that this broker has no members. */
void mqtt_membership_detach(struct mqtt_share *s);
/* Is this broker to deliver the message `e`? Every broker delivers a message from before the first
 * change, and every message while a broker of an older release is reachable. */
bool mqtt_membership_is_mine(const struct server *s, const struct mqtt_membership *t,
                             const struct entry *e);
/* Returns the backlog scan that the share must finish before it reads new messages, or NULL. */
struct backlog_scan *mqtt_membership_scan(struct mqtt_membership *t);
/* Must this broker deliver the message `e`, which the backlog scan `d` has read? */
bool mqtt_membership_is_newly_mine(const struct server *s, const struct backlog_scan *d,
                                   const struct entry *e);
/* Removes the first backlog scan.  The caller has closed its reader already. */
void mqtt_membership_end_scan(struct mqtt_membership *t);

/* Publishes the scheduled records, those of the list `due`.  cluster/records.c calls this in the
 * turn after a record was scheduled.  Returns false if the log did not take all of them; the rest
 * stay in the list. */
bool mqtt_memberships_write(struct mqtt_server *mqtt);
/* Call this each second.  It calls mqtt_memberships_sample() and mqtt_shares_tick(), and then does
 * the following for each share:
 *
 * - It schedules this broker's record again if the records show a wrong number of members here.
 *   That happens if the record was not stored, or if the coordinator took this broker for lost.
 * - On the coordinator, it announces 0 members for each broker that has been unreachable for 5 s.
 * - Every 10 s, it publishes this broker's progress, for at most 8 shares in one call.
 * - It frees the struct mqtt_membership if no broker has had a session in the share for a minute.
 *
 * The caller need not call mqtt_memberships_write() afterwards. */
void mqtt_memberships_tick(struct mqtt_server *mqtt);

#endif
