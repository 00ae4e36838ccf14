/* save.h - keeps MQTT sessions on the local disk, so that they survive a restart and `kill -9`.
 *
 * A session whose expiry interval is above 0 must outlive its connection (MQTT-3.1.2-23).  The
 * broker saves it as rows of its local state, a key-value table that is not replicated.  The
 * session's main row has its position in the log, the messages in flight to the client, and the QoS
 * 2 packet identifiers that wait for PUBREL.  Each subscription, will and share has a row of its
 * own.  Messages are not copied: they are in the log.  image/row.c has the format of the rows,
 * control/batch.c gathers them, and control/restore.c reads them at the next start.
 *
 * The rows of many sessions are committed in one batch, and one batch is written at a time.  A
 * change is saved in one of two ways:
 *
 * mqtt_save_later() is for changes that a crash may undo.  If a PUBACK is forgotten, for example,
 * the message is merely sent again.  These changes are written within about 250 ms, and no client
 * waits.
 *
 * mqtt_save_now() is for changes that the client relies on once it has been answered, such as a
 * subscription or a PUBREL.  The caller writes its answer as usual, but mqtt_hold() holds back all
 * output to that client until the change is on disk.
 *
 * A QoS 2 publish from a client does not have to wait for a row, because the headers of the stored
 * message contain its packet identifier.  After a crash, the broker scans the log for such
 * messages.  One row says where that scan begins.  Only the first such publish after a quiet
 * minute, or of a new session, waits for that row or the session's own.
 *
 * While the disk refuses writes, clients are served without waiting, sessions exist only in memory,
 * and the broker retries the batch every second.  Of the rows that wait meanwhile, it keeps only
 * the newest of each key (compact.h).  Only PUBCOMP still waits, and other output passes it.  It
 * allows the client to reuse an identifier, so after a restart with the old row, the broker would
 * drop an equal new message as a repeat.  The ends of sessions still reach the disk (fallback.h).
 *
 * The mqtt_save_*() functions never write or block.  They queue rows, with copies of their
 * arguments, and a timer starts the batch. "Soon" below means within about 250 ms, and "at once"
 * means in the next turn of the loop, or as soon as the current batch is on disk. */
#ifndef FRONT_MQTT_PERSIST_SAVE_H
#define FRONT_MQTT_PERSIST_SAVE_H

#include "base/buf.h"
#include "base/list.h"
#include "front/front.h"
#include "front/mqtt/persist/fallback.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_conn;
struct local_state_list;
struct subscription;
struct local_state;

enum {
    /* Deliveries to a client pause while more output than this is held. */
    MQTT_HELD_BYTES = 256 << 10,
};

/* The kinds of rows.  A key consists of one of these letters, a name, and a zero byte.  The key of
 * a subscription is that of its session, followed by the filter.  The comment on each kind says
 * what its name is, and then what the row holds. */
enum {
    SAVED_SESSION      = 'm', /* client id: a session, or one of its subscriptions */
    SAVED_WILL         = 'w', /* client id: its will */
    SAVED_LAST_WORD    = 'l', /* client id: its last birth or will, after the connection ended */
    SAVED_SHARE        = 'g', /* $share/NAME/FILTER: the share's position */
    SAVED_SEEN         = 'v', /* client id: its position as a vector, after a takeover */
    SAVED_MEMBERSHIP   = 't', /* $share/NAME/FILTER: only older releases write and read it */
    SAVED_SEARCH_LSN   = 'q', /* no name: where the scan for QoS 2 publishes begins */
    SAVED_SIGHTING_LSN = 'n', /* no name: only older releases write and read it */
    SAVED_BEST_STATE   = 's', /* a hash, without the zero byte: a device's state (wills/states.h) */
    SAVED_DELETION     = 'o', /* the `line` of mqtt_save_deletion(): nothing; the body is empty */
    SAVED_CHECKPOINT   = 'c', /* a slot: a peer's checkpoint (cluster/saved_checkpoints.h) */
    SAVED_REPLICA      = 'r', /* a client's hash: a peer's replica (cluster/saved_replicas.h) */
};

struct mqtt_saver {
    struct list later, now; /* sessions changed by mqtt_save_later() and by mqtt_save_now() */
    struct list lazy;       /* sessions changed by mqtt_save_lazily() */
    struct list writing;   /* sessions whose clients wait for the current batch, or for a replica */
    struct list shares;    /* shares whose position has changed */
    struct buf  next;      /* rows for the next batch; the sessions' main rows are added last */
    struct buf  key, body; /* scratch memory for the row that is being built */
    /* The size of `next` after its last compaction, and that of the deletions in it then. */
    size_t compacted_bytes, deletion_bytes;
    /* The batch that is being written or retried, with one reference. */
    struct local_state_list *sent;
    uint64_t                 batch_count; /* batches so far, without their retries */
    /* Where the next start scans for QoS 2 publishes; 0: no scan. */
    uint64_t    received_lsn;
    struct mono received_at; /* time of the last QoS 2 publish */
    struct mono later_at;    /* time at which the list `later` is due */
    struct mono lazy_at; /* the same for `lazy` and for checkpoints, if no commit comes earlier */
    struct loop_timer    timer;
    struct mqtt_fallback fallback;
    /* `has_failed`: the disk refused the last batch.  `is_stopping`: the broker is stopping, and
     * writes its last batch. */
    bool has_failed, is_stopping;
    /* The row that turns the scan on is still in `next`. */
    bool is_search_lsn_queued;
    /* The previous process stopped cleanly, and so has sent all its wills. */
    bool follows_orderly_stop;
};

/* Initialises mqtt->saver, which must be zeroed.  The caller sets the callback of the timer. */
void mqtt_saver_init(struct mqtt_server *mqtt);
/* Frees mqtt->saver when the server is freed.  Rows that are still queued are lost, so a broker
 * that stops calls mqtt_server_save_all() first. */
void mqtt_saver_fini(struct mqtt_server *mqtt);

/* Does the disk refuse writes, with more than 16 MiB of deletions waiting?  The other rows describe
 * things that exist and have limits of their own, but each key that comes and goes leaves a
 * deletion.  So the callers then refuse clients and subscriptions that would need rows. */
bool mqtt_save_is_full(const struct mqtt_server *mqtt);

/* Schedules the session's main row to be written soon, with the state that the session has then.
 * The client does not wait.  The function does nothing if the session's expiry interval is 0. */
void mqtt_save_later(struct mqtt_session *s);
/* Saves the session with the next commit of deferred messages, or after the sync interval.  This is
 * for a position that has passed only QoS 0 messages, which a restart does not repeat anyway. */
void mqtt_save_lazily(struct mqtt_session *s);
/* Schedules the session's main row to be written at once, and holds back the output to its client
 * until the row is on disk.  The function does nothing if the session's expiry interval is 0.
 * While the disk refuses writes, it acts like mqtt_save_later(). */
void mqtt_save_now(struct mqtt_session *s);
/* Saves the session of `c` at once, and sends PUBCOMP when its row is on disk, however long the
 * disk refuses writes.  A connection that is owed more than 65,535 PUBCOMPs is closed. */
void mqtt_save_before_pubcomp(struct conn *c, struct mqtt_conn *m, uint16_t id, uint8_t reason);
/* Holds back the output to the session's client until all rows queued so far are on disk, such as
 * the deletion of the client's previous session.  This works for any expiry interval.  While the
 * disk refuses writes, it does nothing. */
void mqtt_save_await_commit(struct mqtt_session *s);
/* Closes the connections whose output waits for a hanging disk, if another broker is healthy. */
void mqtt_save_close_waiting(struct mqtt_server *mqtt);
/* Schedules the position of the share with this link to be written soon.  Remove
 * the link from its list before freeing the share. */
void mqtt_save_share(struct mqtt_server *mqtt, struct list *save_link);
/* Queues the row of the new or changed subscription `w`, and calls mqtt_save_now(), so the client
 * waits.  It does nothing if the expiry interval is 0. */
void mqtt_save_subscription(struct mqtt_session *s, struct subscription *w);
/* Adds to the batch the rows that are wrong about pending retained messages.  Their flag counts
 * only while the main row has SESSION_RESENDS_RETAINED, so most sessions need no such rows. */
void mqtt_save_add_retained_flags(struct mqtt_session *s);
/* Queues the deletion of the row of the subscription with this filter, and calls mqtt_save_now(),
 * so the client waits.  It does nothing if the expiry interval is 0. */
void mqtt_save_drop_subscription(struct mqtt_session *s, struct str filter);
/* Schedules s->will, which must not be NULL, to be written soon, so that the broker can publish it
 * after a crash.  This works for any expiry interval.  The client waits only if the will has a
 * delay and the session has no row yet. */
void mqtt_save_will(struct mqtt_session *s);
/* Deletes the row of a discarded will at once, if there is one, because a start after a crash would
 * publish the will (MQTT-3.1.2-10). */
void mqtt_save_drop_will(struct mqtt_session *s);

/* Schedules a row to be written soon, or to be deleted if `body` is empty.  The texts are copied.
 */
void mqtt_save_row(struct mqtt_server *mqtt, char kind, struct str name, struct str body);

/* Cancels the session's scheduled main row.  If the session has any rows, they are deleted
 * at once, except for that of its will.  Call it before the session is freed, or when its expiry
 * interval has become 0.  No client waits, unless the caller adds mqtt_save_await_commit().
 *
 * Held output stays held, and the session stays in the list `writing` if it is there.  Remove
 * s->commit_link from that list before freeing the session.  If the session lives on, the caller
 * clears s->is_saved, and calls mqtt_save_await_commit(), which releases the output later. */
void mqtt_save_drop_session(struct mqtt_session *s);
/* Saves the row of a peer's checkpoint soon.  With `is_lazy`, the checkpoint has passed only
 * deferred messages, and the row waits for their commit. */
void mqtt_save_checkpoint(struct mqtt_server *mqtt, struct str name, struct str row, bool is_lazy);
/* Remembers on the local disk that a replicated record has to be deleted
 * (front/mqtt/cluster/records.h), so that a restart does not lose the deletion.  The broker deletes
 * a record by publishing a message with a header such as "record: KEY" or "record-ends: KEY".
 * `line` is that header, without the newline.
 *
 * If `is_published` is false, a row for `line` is written soon.  Pass true when the message is
 * safely in the log, or the deletion is no longer wanted; the row is then deleted soon. */
void mqtt_save_deletion(struct mqtt_server *mqtt, struct str line, bool is_published);
/* Returns the key of that row, which is valid until the next call of this module. */
struct str mqtt_save_deletion_key(struct mqtt_server *mqtt, struct str line);
/* Call this before storing a QoS 2 publish of the client.  Returns true if a start that finds the
 * message will also find the session, and scan the log from before the message.  Otherwise it saves
 * the missing rows and returns false; the publish must then wait until the conn is resumed.  Nobody
 * waits with an expiry interval of 0, or while the disk refuses writes. */
bool mqtt_save_prepare_qos2_publish(struct mqtt_session *s);

/* If mqtt_is_holding(m), moves the unsent output from conn_out(c) to the end of m->held.  `m` is
 * the state of `c`.  Bytes that are already cleared for sending remain in conn_out(c): those that
 * were held and then released, and those that are already in WebSocket frames.  Writing a packet
 * does not hold it by itself, so the front calls this function before the output is sent. */
void mqtt_hold(struct conn *c, struct mqtt_conn *m);
/* Would output that is written to this connection now be held back?  It would while the session
 * waits for a batch or a QoS 2 replica, during a resubscribe, and while earlier output is still
 * held.  A connection without a session holds nothing.  A resubscribe registers the session's
 * filters with the server again, as after CONNECT, and may take several turns
 * (front/mqtt/deliver/subscribe.h). */
bool mqtt_is_holding(const struct mqtt_conn *m);
/* May bytes that are shared between connections (front/shared_output.h) be sent to this one now?
 * They may not while its output is held, nor over WebSocket, where they would need frames. */
bool mqtt_may_send_cached(const struct mqtt_conn *m);
/* Moves the held output to the client's connection, and asks for the connection to be resumed.
 * Call it when a resubscribe has finished.  It does nothing if the session still waits for a batch
 * or a replica, or if its connection is closing or gone. */
void mqtt_release(struct mqtt_session *s);
/* Ends the wait for the replica s->replica->serial, because a peer has it or the wait was given up,
 * and sets that serial to 0.  If the session's row is on disk too, it releases the output that
 * waited for both. */
void mqtt_save_on_replica_done(struct mqtt_session *s);
/* Call these around the write of a session, in a batch or by itself (remote/claim.h).  The first
 * function puts the session into `writing` if its client waits.  The second one then releases the
 * output that the write has covered. */
void mqtt_save_begin_write(struct mqtt_session *s, struct list *writing);
void mqtt_save_end_write(struct mqtt_session *s);
/* Appends a large body to the output of `c`, whose state is `m`.  If the output is held, the body
 * is held too.  The connection keeps its own reference to the body's blob instead of copying the
 * bytes, unless another large body is held already. */
void mqtt_write_large(struct conn *c, struct mqtt_conn *m, const struct large_body *body);
/* Discards the held output of `c`, whose state is `m`, including a held large body.  Call it when
 * the connection leaves its session, and write DISCONNECT only afterwards.  Call mqtt_hold() first,
 * or the client would get the latest packets without the earlier ones. */
void mqtt_held_drop(struct conn *c, struct mqtt_conn *m);
/* Only frees m->held, for a connection that is closed. */
void mqtt_held_free(struct mqtt_conn *m);

/* ---- for control/batch.c, which adds the main rows when a batch is due ---- */

/* Moves the sessions of the list `lazy` to `later`, and makes that list due. */
void mqtt_save_make_lazy_due(struct mqtt_server *mqtt);

/* Adds a row to the next batch, or the deletion of that row if `body` is empty.  Sets no timer. */
void mqtt_save_add_to_batch(struct mqtt_server *mqtt, char kind, struct str name, struct str body);

/* Call this when the list `later` has been written. */
void mqtt_save_advance_search_lsn(struct mqtt_server *mqtt);

/* Passes the batch that has failed, or else the next one, to the server. */
void mqtt_save_write_batch(struct mqtt_server *mqtt);

/* For a broker that stops: passes the next batch to the server, even while one is being written. */
void mqtt_save_write_last_batch(struct mqtt_server *mqtt);

#endif
