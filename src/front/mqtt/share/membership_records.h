/* membership_records.h - how many members a shared subscription has at each broker, as records:
 *
 *     mqtt-share/GROUP/BROKER         {"share":"$share/g/a/#","broker":"lamp:3000","members":2,
 *                                      "sessions":3,"had":"AQ..."}
 *     mqtt-share/GROUP/BROKER/place   without members and sessions, every 10 s, in case it dies
 *
 * GROUP and BROKER are hashes.  membership.h says what follows from them.  If a broker is lost, the
 * coordinator writes in its place that it has no members.  A group that has no session anywhere is
 * forgotten a minute later.
 *
 * Each broker notes what it was told, since a record of the past is not kept.  One that starts has
 * lost what it had still to look at: it says first that it has no members, and then goes on like
 * any other that comes.
 *
 * A cluster of one broker has no such records.  While a broker of an older release is reachable,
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

/* Older messages, of which some may be for this broker since a step is known. */
struct backlog_scan {
    struct membership before, now;
    struct vector     from;
    uint64_t          until; /* an lsn */
    struct sub       *sub;   /* of the share's carrier; NULL: it is not read now */
    uint64_t          lsn;   /* where it goes on then; 0: behind `from` */
};

struct mqtt_membership {
    struct str         share; /* its text, which lies behind it */
    struct membership  membership;
    struct mqtt_share *here;              /* NULL: no session of this broker is in it */
    uint32_t           members, sessions; /* here; UINT32_MAX: no record says it */
    struct vector      finished;          /* for the next record */
    struct backlog_scan
                scan[BACKLOG_SCANS_MAX]; /* the first is read; later ones become the second */
    uint32_t    scan_count;
    struct list due;              /* in mqtt_teams.due: a record is to be written */
    uint64_t    own_change_lsn;   /* of the last one of this broker */
    uint64_t    first_change_lsn; /* of the first step; before, each broker has all messages */
    bool        has_announced;    /* others know that this broker is in it */
    bool        has_moved;        /* its place has, since the others were told */
    uint32_t    ticks;            /* since this broker wrote one */
    uint32_t    idle_ticks;       /* since there was a session anywhere */
};

/* What lies before this lsn has no higher stamp. */
struct stamp_sample {
    uint64_t lsn, stamp;
};

struct mqtt_memberships {
    struct map          all;     /* by share */
    struct map          origins; /* "host:port" of brokers, by hash */
    struct list         due;
    struct stamp_sample sample[STAMP_SAMPLES]; /* a ring, one each second */
    uint32_t            ticks;
};

/* "host:port" of a broker, by its hash; NULL: nobody told of it. */
const char *mqtt_origin(const struct mqtt_server *h, uint64_t id);
uint64_t    mqtt_remember_origin(struct mqtt_server *h, struct str origin);

void mqtt_memberships_init(struct mqtt_server *h);
void mqtt_memberships_fini(struct mqtt_server *h);
/* At a start, and each second. */
void mqtt_memberships_sample(struct mqtt_server *h);

/* What a note says of it. */
void mqtt_membership_restore(struct mqtt_server *h, struct str share, struct str row);
/* Members of the share came or left.  When the last one leaves, so does the share's place. */
void mqtt_membership_update(struct mqtt_share *s);
/* The share is about to be freed. */
void mqtt_membership_detach(struct mqtt_share *s);
/* Is this broker to deliver the message? */
bool mqtt_membership_is_mine(const struct server *s, const struct mqtt_membership *t,
                             const struct entry *e);
/* What is to be looked at again, before all that is new; NULL: nothing. */
struct backlog_scan *mqtt_membership_scan(struct mqtt_membership *t);
bool mqtt_membership_is_newly_mine(const struct server *s, const struct backlog_scan *d,
                                   const struct entry *e);
/* All of it was looked at; without a subscription. */
void mqtt_membership_end_scan(struct mqtt_membership *t);

/* Writes what is due.  False: some are left. */
bool mqtt_memberships_write(struct mqtt_server *h);
/* Each second. */
void mqtt_memberships_tick(struct mqtt_server *h);

#endif
