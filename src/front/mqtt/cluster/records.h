/* records.h - publishes MQTT sessions as records, so that a client keeps its subscriptions when its
 * broker dies.
 *
 * A record is a key and a value that all brokers replicate (core/types/types_record.h).  A session
 * with subscriptions and an expiry interval above 0 has one record, and one more for each
 * subscription:
 *
 *     mqtt/CLIENT/ID           {"client":"plant-7","expiry":3600,"user":"plant"}, and either
 *                              "cursor", or "by" and "since": see checkpoint.h
 *     mqtt/CLIENT/ID/FILTER    {"filter":"plant/+/set","qos":1}
 *
 * CLIENT and FILTER are hashes of the client id and the filter.  ID is random for each session, so
 * that two sessions of one client, on both sides of a network partition, do not end each other.
 *
 * The client's own broker relies on its saved sessions instead (front/mqtt/persist/save.h), so no
 * client waits for a record.  Records are written in the background, at most 128 every 10 ms,
 * because the publishes of clients share their commits.  The same timer writes the records of wills
 * and shares.
 *
 * While a broker of an older release is reachable, the records are postponed.  The deletion of a
 * session or subscription is also saved locally until it is safely in the log, so that a restart
 * does not lose it. */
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
    struct list due;       /* sessions with records that are missing or out of date */
    struct buf  deletions; /* the header lines of the deletions that wait to be published */
    struct buf  published; /* published deletions whose locally saved rows still exist */
    size_t      published_old_bytes; /* the size of `published` when `ticks` was last reset */
    uint32_t    ticks;
    struct map  found; /* during the start: the keys of this broker's records */
    /* During the start: the key of the last session of another broker. */
    struct buf        foreign_key;
    struct loop_timer timer;
    struct mono       refill_at;        /* time at which `budget` is refilled */
    uint32_t          budget;           /* number of records that may be written until then */
    uint64_t          answered_at_tick; /* own_publishes.answered at the last tick */
    /* Indexed by the client's hash: until this time, other brokers may not have received the
     * deletion of the client's records. */
    struct mono end_is_recent_until[RECENT_ENDS];
    /* Ids of recently deleted wills and sessions, as a hash table. */
    uint64_t ended_id[RECENT_ENDS];
};

void mqtt_records_init(struct mqtt_server *mqtt);
void mqtt_records_fini(struct mqtt_server *mqtt);

/* Schedules the session's missing or changed records to be published.  Call it when a subscription
 * is added or changed.  It does nothing for a session that ends with its connection. */
void mqtt_records_update(struct mqtt_session *s);
/* Schedules the deletion of the record of the subscription with this filter.  Call it before the
 * subscription is freed. */
void mqtt_records_drop_subscription(struct mqtt_session *s, struct str filter);
/* Schedules the end of the session's record, which also deletes those of its subscriptions.  Call
 * it before the session is freed. */
void mqtt_records_end_session(struct mqtt_session *s);
/* Stops maintaining the session's records without deleting them, because another broker, or another
 * session here, continues them. */
void mqtt_records_disown(struct mqtt_session *s);
/* Schedules the pending records to be published in the next turn of the loop. */
void mqtt_records_schedule(struct mqtt_server *mqtt);
/* Appends `id` as 16 hexadecimal digits, the form that it has in keys. */
void mqtt_render_id(struct buf *out, uint64_t id);
/* Publishes one record at once; `headers` has its "record: KEY" line.  Returns false if the log
 * cannot take it now. */
bool mqtt_records_publish(struct mqtt_server *mqtt, struct str headers, struct str body);
/* Schedules the deletion of the record with this key. */
void mqtt_records_delete(struct mqtt_server *mqtt, struct str key);
/* Publishes all pending deletions now, ignoring the rate limit.  Returns false if the log did not
 * take all of them; the caller tries again soon. */
bool mqtt_records_flush_deletions(struct mqtt_server *mqtt);
/* Remembers that the record of this session, or of its will, is being deleted.  `id` is the ID in
 * that record's key.  The next two functions use this. */
void mqtt_records_remember_deletion(const struct mqtt_session *s, uint64_t id);
/* Is this the key of a will or session that this broker has recently deleted?  A read may still
 * find the record until the deletion is on disk.  A later deletion can displace the entry, so the
 * answer may be a false no. */
bool mqtt_records_is_being_deleted(const struct mqtt_server *mqtt, struct str key);
/* Was a will or session of the client with this hash deleted so recently that other brokers may
 * still have its record?  Clients share table entries, so the answer may be a false yes. */
bool mqtt_records_has_recent_deletion(const struct mqtt_server *mqtt, uint64_t client);
/* Publishes all pending deletions and the session's pending records now, before a handover.
 * Returns false if the log did not take all of them; the caller tries again soon. */
bool mqtt_records_flush_session(struct mqtt_session *s);
/* Publishes the session's pending records ahead of those of other sessions, unless it has 128
 * subscriptions or more.  Call it before sending SUBACK.  Otherwise, when thousands of clients
 * subscribe at once, the other brokers would learn of the subscription seconds after the client. */
void mqtt_records_expedite(struct mqtt_session *s);
/* Schedules the end of the session record with this key and of its subscriptions, whichever broker
 * wrote them. */
void mqtt_records_delete_session(struct mqtt_server *mqtt, struct str key);

/* During the start: queues a deletion that was saved locally and may not have been published.
 * `line` is its header line, without the newline. */
void mqtt_records_restore_deletion(struct mqtt_server *mqtt, struct str line);
/* During the start, when all sessions are restored: compares them with the records that were found,
 * and schedules the missing records. */
void mqtt_records_reconcile(struct mqtt_server *mqtt);
/* Call this each second.  It publishes records again that a full disk has lost, and drops the saved
 * rows of deletions that are safely in the log. */
void mqtt_records_tick(struct mqtt_server *mqtt);

#endif
