/* records.h - sessions as records (core/types/types_record.h), so that every broker knows their
 * filters.
 *
 *     mqtt/CLIENT/ID           {"client":"plant-7","expiry":3600,"user":"plant"}; and a "cursor",
 *                              or "since" and "by": see checkpoint.h
 *     mqtt/CLIENT/ID/FILTER    {"filter":"plant/+/set","qos":1}
 *
 * CLIENT and FILTER are hashes of the texts.  ID is random for each session, so that two sessions
 * of one client on both sides of a network cut do not end each other.
 *
 * The client's own broker uses its notes instead (save.h), so no client waits for a record.  While
 * a broker of an older release is reachable, records are not written, but later.  Until then a note
 * says which sessions and filters are over. */
#ifndef FRONT_MQTT_CLUSTER_RECORDS_H
#define FRONT_MQTT_CLUSTER_RECORDS_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

enum { RECENT_ENDS = 1024 };

struct mqtt_records {
    struct list       due;       /* sessions with filters that no record has */
    struct buf        deletions; /* headers of records that say what is over, a line each */
    struct buf        published; /* those that were published, until their notes are dropped */
    size_t            published_old_bytes; /* so much of it when `ticks` began */
    uint32_t          ticks;
    struct map        found;       /* keys, while the broker starts */
    struct buf        foreign_key; /* likewise: the last key of a session that another broker has */
    struct loop_timer timer;
    struct mono       refill_at;        /* of `left` */
    uint32_t          budget;           /* records that may be written until then */
    uint64_t          answered_at_tick; /* own_publishes.answered a second ago */
    /* By the hash of a client: until then, other brokers may lack the deletion of its records. */
    struct mono end_is_recent_until[RECENT_ENDS];
    uint64_t    ended_id[RECENT_ENDS]; /* by themselves: the ids of those wills and sessions */
};

void mqtt_records_init(struct mqtt_server *h);
void mqtt_records_fini(struct mqtt_server *h);

/* The session has a new filter, or one with other options. */
void mqtt_records_update(struct mqtt_session *s);
/* The session loses this filter; call it before the wish is freed. */
void mqtt_records_drop_subscription(struct mqtt_session *s, struct str filter);
/* The session is over, and about to be freed. */
void mqtt_records_end_session(struct mqtt_session *s);
/* Another broker has the session, and its records. */
void mqtt_records_disown(struct mqtt_session *s);
/* What waits to be written is, in the next turn. */
void mqtt_records_schedule(struct mqtt_server *h);
/* As in keys. */
void mqtt_render_id(struct buf *out, uint64_t id);
/* One record.  False: not now. */
bool mqtt_records_publish(struct mqtt_server *h, struct str headers, struct str body);
/* The record with this key is deleted. */
void mqtt_records_delete(struct mqtt_server *h, struct str key);
/* What has ended is written now.  False: try again soon. */
bool mqtt_records_flush_deletions(struct mqtt_server *h);
/* A record of this client's will or session is being deleted; `id` is that in its key. */
void mqtt_records_remember_deletion(const struct mqtt_session *s, uint64_t id);
/* Is this the key of such a record?  A read may still find it until the deletion is on disk. */
bool mqtt_records_is_being_deleted(const struct mqtt_server *h, struct str key);
/* Might other brokers still have such a record of the client with this hash? */
bool mqtt_records_has_recent_deletion(const struct mqtt_server *h, uint64_t client);
/* All records of the session are written now, for another broker.  False: try again soon. */
bool mqtt_records_flush_session(struct mqtt_session *s);
/* Before the SUBACK of a new filter: the session's records overtake those that wait, unless it has
 * very many.  Otherwise other brokers would hear of it seconds later when thousands subscribe. */
void mqtt_records_expedite(struct mqtt_session *s);
/* The session with this key is over, wherever it was. */
void mqtt_records_delete_session(struct mqtt_server *h, struct str key);

/* At a start: a note says that this is over. */
void mqtt_records_restore_deletion(struct mqtt_server *h, struct str line);
/* Then, when all sessions are there: writes the records that are missing. */
void mqtt_records_reconcile(struct mqtt_server *h);
/* Each second. */
void mqtt_records_tick(struct mqtt_server *h);

#endif
