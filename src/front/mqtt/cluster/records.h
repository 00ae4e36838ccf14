/* records.h - publishes MQTT sessions as records, so that a client keeps its subscriptions when its
 * broker dies.
 *
 * A record is a key and a value that all brokers replicate (core/types/types_record.h).  A session
 * with an expiry interval above 0 has one record, and one more for each subscription:
 *
 *     mqtt/CLIENT/ID           {"client":"plant-7","expiry":3600,"user":"plant"}, and either
 *                              "cursor", or "by" and "since": see checkpoint.h
 *     mqtt/CLIENT/ID/FILTER    {"filter":"plant/+/set","qos":1}
 *
 * A session that has moved also has a "stamp" (rival.h), and perhaps "forked" (packet_ids.h).
 *
 * CLIENT and FILTER are hashes of the client id and the filter.  ID is random for each session, so
 * that two sessions of one client, on both sides of a network partition, do not end each other.
 *
 * The client's own broker relies on its saved sessions instead (front/mqtt/persist/save.h), so a
 * client waits for its records only when it moves to another broker.  A timer publishes the records
 * in the background.  They go into the same commits as the messages of clients, and a flood of
 * records would delay those messages, so the timer publishes at most 128 every 10 ms.  It also
 * publishes the records of wills, which count towards this rate limit, and those of shares, which
 * do not.
 *
 * The timer postpones all of this while a broker is reachable whose release is too old to know
 * records (it lacks CAN_RECORDS), because that broker would treat them as ordinary messages.  It
 * also postpones it after a start, until the broker has caught up (restart.h); only the end of a
 * session does not wait for that.
 *
 * A deletion is published as a message without a body, whose header line names the key.  The
 * deletion of a session or subscription is also saved locally until it is safely in the log, so
 * that a restart does not lose it.  If the log takes nothing, the broker sends the ends of sessions
 * to its linked peers, which keep them, and publish them once all members can store them.
 *
 * A function that "schedules" only queues the work and sets that timer.  Functions that publish at
 * once must not be called while the effects of core are being carried out.  They, and the timer,
 * overwrite the scratch buffers mqtt->text and mqtt->payload when they encode a record.  To "end" a
 * session's record is to delete it, and the records of its subscriptions, for good. */
#ifndef FRONT_MQTT_CLUSTER_RECORDS_H
#define FRONT_MQTT_CLUSTER_RECORDS_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"
#include "front/front.h"
#include "front/own_publish.h"

struct mqtt_server;
struct mqtt_session;

/* Number of entries in the table of recent deletions. */
enum { RECENT_ENDS = 1024 };

struct mqtt_records {
    struct list due;         /* sessions with records that are missing or out of date */
    struct buf  deletions;   /* the header lines of the deletions that wait to be published */
    struct buf  published;   /* published deletions whose locally saved rows still exist */
    struct buf  untold_ends; /* the ends among `deletions` that no peer was asked to keep */
    struct buf  peer_ends;   /* the lines of the ends that this broker keeps for its peers */
    uint32_t    calm_ticks;  /* seconds for which all members have been able to store those */
    /* The number of bytes at the start of `published` that the next clean-up drops.  In a clean-up,
     * mqtt_records_tick() drops the lines that were there at the previous one, and their rows. */
    size_t published_old_bytes;
    /* Seconds since the last clean-up, counted while there is something to clean up.  At 10, the
     * next clean-up is due. */
    uint32_t   ticks;
    struct map found; /* during the start: the keys of this broker's records */
    /* While the broker starts and reads its records: the key of the most recent session record, if
     * another broker wrote it.  The subscription records that follow it are left out of `found`. */
    struct buf foreign_key;
    /* The store has, or had since the start, a session record of another broker, or one without a
     * session.  Its client may come here when that broker is no longer a member, or is not known
     * yet, so even a lone broker has to read the records at a CONNECT. */
    bool              has_foreign_sessions;
    struct loop_timer timer;
    struct mono       refill_at; /* time at which `budget` is refilled */
    enum err          last_err;  /* result of the last attempt to publish a record */
    uint32_t          budget;    /* number of records that may be written until then */
    /* The publishes that had no outcome at the last tick, and all later ones.  If one is lost, the
     * next tick schedules records again. */
    struct own_receipt since_tick;
    /* Indexed by the client's hash: until this time, other brokers may not have received the
     * deletion of the client's records. */
    struct mono   end_is_recent_until[RECENT_ENDS];
    struct vector ends; /* covers the ends of sessions that this disk has */
    /* The ids of deleted wills and ended sessions, as keys.  A clean-up that finds many ids
     * replaces the second set with the first, so memory follows the ends of the last 20 s. */
    struct map ended_ids, earlier_ended_ids;
};

/* Frees mqtt->records when the server is freed.  It publishes nothing that is still scheduled, and
 * does not cancel the timer, so the loop must not run again. */
void mqtt_records_fini(struct mqtt_server *mqtt);

/* Schedules the session's missing or changed records to be published: those whose `has_record` is
 * false, and those of subscriptions with `is_record_stale`.  Call it when a subscription is added
 * or changed.  It may announce the first checkpoint (mqtt_checkpoint_begin()).  It does nothing if
 * the session's expiry interval is 0. */
void mqtt_records_update(struct mqtt_session *s);
/* Schedules the deletion of the record of the subscription with this filter, which includes
 * "$share/NAME/" for a share.  Call it before removing the subscription from the session.  It does
 * nothing if there is no such subscription, or if the subscription has no record. */
void mqtt_records_drop_subscription(struct mqtt_session *s, struct str filter);
/* Schedules the session's own record to be published again.  If the session ends before that, its
 * records are deleted all the same. */
void mqtt_records_mark_outdated(struct mqtt_session *s);
/* Cancels the session's scheduled records and, if the cluster may hold a record of the session,
 * schedules the end of that record.  Call it before the session is freed, or when its expiry
 * interval has become 0. */
void mqtt_records_end_session(struct mqtt_session *s);
/* Cancels the session's scheduled records and forgets those that were published, so that
 * mqtt_records_end_session() leaves its records alone.  Call it when another broker, or another
 * session here, continues the records. */
void mqtt_records_disown(struct mqtt_session *s);
/* Forgets all published records of the session, so that they are written again under its current
 * id when the session is next scheduled. */
void mqtt_records_start_over(struct mqtt_session *s);
/* Returns the local session, which may be a lent copy, whose record has this key; or NULL. */
struct mqtt_session *mqtt_records_find_session(const struct mqtt_server *mqtt, struct str key);
/* Has this broker deleted the subscription record with this key in the last 10 s or so? */
bool mqtt_records_has_deleted(const struct mqtt_server *mqtt, struct str key);
/* Sets the timer to fire in the next turn of the loop; repeated calls are harmless.  The timer then
 * publishes the scheduled deletions and the records of wills, shares and sessions, in this order.
 * If it has to stop early, it sets itself again: for 10 ms later at the rate limit, and for 1 s
 * later if the log takes nothing or records are postponed. */
void mqtt_records_schedule(struct mqtt_server *mqtt);
/* Publishes one record at once, regardless of the rate limit and of older releases.  `headers`
 * begins with the line "record: KEY\n" or "record-ends: KEY\n".  `body` is the value, and is empty
 * for a deletion.  Both are copied.  Returns true if the server has accepted the message, which is
 * not on disk yet.  Returns false if the log cannot take it now; nothing is queued, so the caller
 * has to try again. */
bool mqtt_records_publish(struct mqtt_server *mqtt, struct str headers, struct str body);
/* Schedules the deletion of the one record with this key, which is copied.  This deletion is not
 * saved locally, so a crash can lose it. */
void mqtt_records_delete(struct mqtt_server *mqtt, struct str key);
/* Publishes all scheduled deletions at once, regardless of the rate limit and of older releases.
 * Returns false if the log did not take all of them; the rest stay scheduled. */
bool mqtt_records_flush_deletions(struct mqtt_server *mqtt);
/* Remembers that the session or will with this ID has ended, here or at another broker. */
void mqtt_records_remember_end(struct mqtt_server *mqtt, uint64_t id);
/* Returns true if the broker remembers that the session or will with this ID has ended, even if the
 * disk still has its record.  The broker remembers an ID for at least 10 s, and that of a session
 * that it ends until the end is stored.  After that only the disk knows, which a takeover reads. */
bool mqtt_records_has_ended(const struct mqtt_server *mqtt, uint64_t id);
/* Remembers an end that this broker causes, also for mqtt_records_has_recent_deletion().  `client`
 * and `id` are the CLIENT and the ID in the record's key.  The function itself deletes nothing. */
void mqtt_records_remember_deletion(struct mqtt_server *mqtt, uint64_t client, uint64_t id);
/* Was mqtt_records_remember_deletion() called in the last 5 s for the client whose id has the hash
 * `client`?  Other brokers may then still have the record.  Clients share table entries, so the
 * function may also return true because of another client. */
bool mqtt_records_has_recent_deletion(const struct mqtt_server *mqtt, uint64_t client);
/* Appends a line "KEY LAMPORT" to `lines` for each of the client's sessions whose end the log has
 * not taken, or has lost.  LAMPORT is the present Lamport time; the end will get a later one. */
void mqtt_records_list_unstored_ends(const struct mqtt_server *mqtt, uint64_t client,
                                     struct buf *lines);
/* Adds the message that has ended a session to `ends`. */
void mqtt_records_note_stored_end(struct mqtt_server *mqtt, struct mark end);
/* Publishes all scheduled deletions and the session's scheduled records at once, regardless of the
 * rate limit and of older releases.  Call it before a handover.  Returns false if the log did not
 * take all of them; the rest stay scheduled, and the caller tries again soon. */
bool mqtt_records_flush_session(struct mqtt_session *s);
/* For a broker that stops: publishes all scheduled deletions and records of sessions at once.
 * Returns false if the log is busy, and the caller is to try again.  Returns true when all is
 * published, and also if the disk is full or records are postponed. */
bool mqtt_records_flush_all(struct mqtt_server *mqtt);
/* Publishes the scheduled deletions and then the session's scheduled records at once, ahead of
 * those of other sessions.  Call it before sending SUBACK.  Otherwise, when thousands of clients
 * subscribe at once, the other brokers would learn of the subscription seconds after the client.
 *
 * It publishes at most 128 messages, and leaves the rest to the timer.  It does nothing if the
 * session has no scheduled records or has 128 subscriptions or more, if the cluster has no other
 * broker, or while records are postponed. */
void mqtt_records_expedite(struct mqtt_session *s);
/* Schedules the end of the session record with the key "mqtt/CLIENT/ID", whichever broker wrote it.
 * The key is copied but not checked, so pass the key of a record that was read. */
void mqtt_records_delete_session(struct mqtt_server *mqtt, struct str key);

/* During the start: queues a deletion that was saved locally and may not have been published.
 * `line` is its header line without the newline, and is copied.  mqtt_records_on_caught_up()
 * schedules the queue. */
void mqtt_records_restore_deletion(struct mqtt_server *mqtt, struct str line);
/* Call this once during the start, when all sessions are restored and mqtt_server_restore_record()
 * has seen all records.  It schedules the records that are missing, and pins disconnected sessions
 * whose records have no cursor.  A record without a session is left alone, because it may be all
 * that remains of a session after the loss of a disk. */
void mqtt_records_reconcile(struct mqtt_server *mqtt);
/* Starts to publish what was postponed since the start.  It first cancels the restored deletions of
 * subscriptions that exist again, or whose session has moved to another broker. */
void mqtt_records_on_caught_up(struct mqtt_server *mqtt);
/* mqtt_server_tick() calls this each second.  If publishes were lost since the last call, because
 * the disk was full or failed, the function schedules two things again: the deletions in
 * `published`, and all records of each session that had a record not yet on disk at the last call.
 * The function also drops the saved rows of deletions, 10 to 20 s after they were published. */
void mqtt_records_tick(struct mqtt_server *mqtt);

/* During the start: notes which records this broker has.  Call it for the records of sessions and
 * subscriptions in the order of their keys.  `cursor` is that of a session's record, if any. */
void mqtt_records_restore(struct mqtt_server *mqtt, const struct record *r, struct str cursor,
                          bool is_own);

/* The callback of the timer (entry/server.c) calls these two, and between them publishes the
 * records of wills and shares.  The first publishes deletions.  It returns the number of records
 * that may follow, which the caller lowers, or NULL if none may.  The second publishes the records
 * of sessions if `may_go_on`, and sets the timer again if anything is left. */
uint32_t *mqtt_records_begin_slice(struct mqtt_server *mqtt);
void      mqtt_records_end_slice(struct mqtt_server *mqtt, bool may_go_on);

#endif
