/* membership_records.h - keeps a record of how many members a shared subscription has at each
 * broker.
 *
 *     mqtt-share/GROUP/BROKER        {"share":"$share/g/a/#","broker":"lamp:3000","members":2,
 *                                     "sessions":3,"claims":true,"had":"AQ..."}
 *     mqtt-share/GROUP/BROKER/place  only "share", "broker" and "had"
 *
 * GROUP and BROKER are hashes of the share's text and the broker's origin.  "members" counts the
 * connected members, and "sessions" includes the disconnected ones.  "had" is a cursor before which
 * the broker has no unfinished message.  A cluster of one broker writes no such records.
 *
 * The records have two purposes.  First, they keep a share alive while its only sessions are at a
 * broker that is down.  A share without a session at any broker is forgotten after a minute.
 *
 * Second, brokers of older releases know no claims (claims.h), and their records lack "claims".
 * They divide the messages by the "members" of all records, and take over from "had" when a broker
 * has 0 members.  So the coordinator announces 0 members for a broker that is lost.  And while an
 * older broker has members, each broker renews "had" every 10 s, in the second record.  Brokers
 * with claims do not rely on that division: they deliver all messages that the records do not show
 * as finished.  While both kinds of brokers have members, the messages that an older broker
 * delivers may therefore be delivered twice, and none is lost. */
#ifndef FRONT_MQTT_SHARE_MEMBERSHIP_RECORDS_H
#define FRONT_MQTT_SHARE_MEMBERSHIP_RECORDS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types_record.h"
#include "front/front.h"
#include "front/mqtt/share/peers.h"

struct mqtt_server;
struct mqtt_share;

/* The newest record of one broker. */
struct share_record {
    uint64_t      broker; /* its id */
    uint64_t      stamp;
    struct mark   mark;
    uint32_t      members, sessions;
    struct vector finished; /* the newest "had" of either record */
    bool          is_older; /* a broker of an older release wrote it */
};

/* The records of one share. */
struct share_records {
    struct share_record *at;
    uint32_t             count;
    uint32_t             members, sessions; /* the counts that this process published last */
    uint32_t             ticks;             /* seconds since then */
    struct list          due;               /* link in mqtt_memberships.due */
    bool                 has_moved;         /* the progress has changed since then */
    /* This broker has had a member or a saved row, so it knows how many sessions it has. */
    bool knows_local;
};

/* The state that all shares of a broker have in common. */
struct mqtt_memberships {
    struct map            origins;        /* "host:port" of brokers, by its hash */
    struct map            by_number;      /* the shares, by their numbers */
    struct map            stored_members; /* of all shares, by their clients (stored.c) */
    struct list           due;            /* shares whose record waits to be published */
    struct list           steps;          /* shares that wait for `timer` (steps.c) */
    struct loop_timer     timer;
    struct lifecycle_hook hook;
    struct share_peers    peers;
    uint64_t              last_serial; /* of the statuses of all shares */
    struct buf            frame;       /* scratch memory for the frame that is being sent */
};

/* Returns the "host:port" of the broker with this id, or NULL if it was never remembered.  The text
 * is valid until mqtt_memberships_fini(). */
const char *mqtt_origin(const struct mqtt_server *mqtt, uint64_t id);
/* Keeps a copy of a broker's "host:port" until mqtt_memberships_fini(), and returns its id, which
 * is hash64() of that text.  If the id is already known, the earlier copy stays; collisions of the
 * hash are not detected. */
uint64_t mqtt_remember_origin(struct mqtt_server *mqtt, struct str origin);

/* ---- all shares: steps.c ---- */

void mqtt_memberships_init(struct mqtt_server *mqtt);
void mqtt_memberships_fini(struct mqtt_server *mqtt);
/* Call this each second.  It notices lost peers and removed work groups, repeats unanswered
 * statuses, and ends the shares that have had no session for a minute. */
void mqtt_memberships_tick(struct mqtt_server *mqtt);

/* ---- records ---- */

/* Publishes the scheduled records.  cluster/records.c calls this in the turn after a record was
 * scheduled.  Returns false if the log did not take all of them; the rest stay scheduled. */
bool mqtt_memberships_write(struct mqtt_server *mqtt);
/* Schedules this broker's record if the counts in s->claims have changed. */
void mqtt_membership_update(struct mqtt_share *s);
/* Call this each second.  It repairs this broker's record, and publishes the records that brokers
 * of older releases rely on. */
void mqtt_membership_tick(struct mqtt_share *s);
/* Adds to the share's progress what brokers of older releases have finished.  If the share has no
 * established life yet, that position becomes its beginning. */
void mqtt_membership_apply_older(struct mqtt_share *s);
/* Does any record show a member, connected or not? */
bool mqtt_membership_has_sessions(const struct mqtt_share *s);
/* On the coordinator, deletes all records of a share that is ending.  Elsewhere it does nothing. */
void mqtt_membership_delete(struct mqtt_share *s);
/* Frees the memory of s->records. */
void mqtt_membership_free(struct mqtt_share *s);

#endif
