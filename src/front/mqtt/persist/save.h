/* save.h - keeps MQTT sessions on the local disk, so that they survive a restart and `kill -9`.
 *
 * A session whose expiry interval is above 0 must outlive its connection (MQTT-3.1.2-23).  The
 * broker saves it as rows of its local state, a key-value table that is not replicated.  The
 * session's main row has its position in the log, the messages in flight to the client, and the QoS
 * 2 packet identifiers that wait for PUBREL.  Each subscription, will and share has a row of its
 * own.  Messages are not copied: they are in the log.  restore.c reads the rows at the next start.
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
 * messages.  One row says where that scan begins.
 *
 * While the disk refuses writes, clients are served without waiting, sessions exist only in memory,
 * and the broker retries the batch every second. */
#ifndef FRONT_MQTT_PERSIST_SAVE_H
#define FRONT_MQTT_PERSIST_SAVE_H

#include "base/buf.h"
#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_conn;
struct mqtt_share;
struct local_state_list;
struct subscription;
struct local_state;

enum {
    /* Deliveries to a client pause while more output than this is held. */
    MQTT_HELD_BYTES      = 256 << 10,
    SAVED_SESSION_FORMAT = 1, /* version of the layout of a session's main row */
};

/* The kinds of rows.  A key consists of one of these letters, a name, and a zero byte.  The key of
 * a subscription is that of its session, followed by the filter.  Each comment begins with the
 * name. */
enum {
    SAVED_SESSION    = 'm', /* client id: a session, or one of its subscriptions */
    SAVED_WILL       = 'w', /* client id: its will */
    SAVED_SHARE      = 'g', /* $share/NAME/FILTER: the share's position */
    SAVED_SEEN       = 'v', /* client id: its position as a vector, after a takeover */
    SAVED_MEMBERSHIP = 't', /* $share/NAME/FILTER: the membership changes of all brokers */
    SAVED_SEARCH_LSN = 'q', /* no name: where the scan for QoS 2 publishes begins */
    SAVED_DELETION   = 'o', /* a line of mqtt_records.deletions that may be unpublished */
};

/* Flags in the main row of a session, and in a handover. */
enum {
    SESSION_NO_LOCAL         = 1,
    SESSION_RESENDS_RETAINED = 2,
    SESSION_LENT             = 4,
    SESSION_HAS_RECORD       = 8, /* only in a handover: the session has a record */
};

/* The last field in the row of a will.  Older releases do not write this field, and they leave the
 * row behind when they send or discard the will. */
enum { SAVED_WILL_IS_CURRENT = 1 };

/* Flags in the row of a subscription.  The lowest two bits are its QoS. */
enum {
    FILTER_QOS                 = 3,
    FILTER_NO_LOCAL            = 4,
    FILTER_RETAIN_AS_PUBLISHED = 8,
    FILTER_WANTS_RETAINED      = 16,
};

/* Flags of a message in flight.  A session's row stores them added to FLIGHT_FLAGS times the index
 * of the message's share (mqtt_share_index()). */
enum {
    FLIGHT_RECEIVED     = 1,
    FLIGHT_WANTS_PUBREC = 2,
    FLIGHT_RETAINED     = 4,
    FLIGHT_FLAGS        = 8,
};

/* For a session that is handed over to another broker, which uses the same fields and flags. */
enum {
    HANDOVER_FORMAT = 1,
    LENT_MS         = 60000, /* time for which the old broker keeps its copy of the session */
};

struct mqtt_saver {
    struct list later, now; /* sessions changed by mqtt_save_later() and by mqtt_save_now() */
    struct list writing;   /* sessions whose clients wait for the current batch, or for a replica */
    struct list shares;    /* shares whose position has changed */
    struct buf  next;      /* rows for the next batch; the sessions' main rows are added last */
    struct buf  key, body; /* scratch memory for the row that is being built */
    /* The batch that is being written or retried, with one reference. */
    struct local_state_list *sent;
    /* Where the next start scans for QoS 2 publishes; 0: no scan. */
    uint64_t          received_lsn;
    struct mono       received_at; /* time of the last QoS 2 publish */
    struct mono       later_at;    /* time at which the list `later` is due */
    struct loop_timer timer;
    bool              has_failed, is_stopping;
    /* The previous process stopped cleanly, and so has sent all its wills. */
    bool follows_orderly_stop;
};

void mqtt_saver_init(struct mqtt_server *mqtt);
void mqtt_saver_fini(struct mqtt_server *mqtt);

/* Schedules the session's main row to be written soon.  The client does not wait.  Like
 * mqtt_save_now(), this does nothing for a session that ends with its connection. */
void mqtt_save_later(struct mqtt_session *s);
/* Schedules the session's main row for the next batch, and holds back the output to its client
 * until that batch is on disk. */
void mqtt_save_now(struct mqtt_session *s);
/* Holds back the output to the session's client until all rows queued so far are on disk, such as
 * the deletion of the client's previous session.  This works for any expiry interval. */
void mqtt_save_await_commit(struct mqtt_session *s);
/* Schedules the share's position to be written soon. */
void mqtt_save_share(struct mqtt_server *mqtt, struct mqtt_share *share);
/* Saves a new or changed subscription.  The client waits, as with mqtt_save_now(). */
void mqtt_save_subscription(struct mqtt_session *s, const struct subscription *w);
/* Deletes the row of the subscription with this filter.  The client waits, as with
 * mqtt_save_now(). */
void mqtt_save_drop_subscription(struct mqtt_session *s, struct str filter);
/* Schedules s->will to be written soon, so that the broker can publish it after a crash. */
void mqtt_save_will(struct mqtt_session *s);
/* Deletes the row of the will, if there is one.  For a will that was discarded this happens at
 * once, because a start after a crash would publish it (MQTT-3.1.2-10).  The row of a will that was
 * sent stays a moment longer, so that the message reaches the disk first. */
void mqtt_save_drop_will(struct mqtt_session *s, bool is_sent);
/* Deletes the rows of a session that has ended, except for its will.  Call it before the session is
 * freed. */
void mqtt_save_drop_session(struct mqtt_session *s);
/* Deletes the row of the share `name`, which has ended. */
void mqtt_save_drop_share(struct mqtt_server *mqtt, struct str name);
/* Saves `body`, the encoded membership of a share, at once.  An empty body deletes the row. */
void mqtt_save_membership(struct mqtt_server *mqtt, struct str share, struct str body);
/* Saves a record deletion that the other brokers have yet to learn of; `line` is its header line.
 * With `is_published`, the deletion is safely in the log, and its row is deleted. */
void mqtt_save_deletion(struct mqtt_server *mqtt, struct str line, bool is_published);
/* Call this for each QoS 2 publish of the client.  It makes sure that the next start finds the
 * session and scans the log from before this message.  The client waits only if either is not saved
 * yet. */
void mqtt_save_on_qos2_publish(struct mqtt_session *s);

/* Rows and handovers consist of fields: numbers as varints, and texts with their length in front.
 * The put functions append a field to `b`. The get functions consume one from the front of *from,
 * and return 0 or an empty text if none is left.  A returned text points into *from. */
void       mqtt_field_put(struct buf *b, uint64_t value);
void       mqtt_field_put_text(struct buf *b, struct str s);
uint64_t   mqtt_field_get(struct str *from);
struct str mqtt_field_get_text(struct str *from);

/* If the connection's output must wait, moves the bytes that were not released yet from conn_out()
 * to m->held.  Output waits for a batch, for a QoS 2 replica, and while the subscriptions of a
 * resumed session are being re-established. */
void mqtt_hold(struct conn *c, struct mqtt_conn *m);
/* Would output that is written to this connection now be held back? */
bool mqtt_is_holding(const struct mqtt_conn *m);
/* May bytes that are shared between connections (front/shared.h) be sent to this one now?  They may
 * not while its output is held, nor over WebSocket, where they would need frames. */
bool mqtt_may_send_cached(const struct mqtt_conn *m);
/* Releases the held output, unless the session still waits for a batch or a replica.  Call it when
 * all subscriptions have been re-established. */
void mqtt_release(struct mqtt_session *s);
/* Ends the wait for the replica s->replica.serial, because a peer has it or the wait was given up.
 * Releases the held output if the session's row is on disk too. */
void mqtt_save_on_replica_done(struct mqtt_session *s);
/* Appends a large body to the output without copying it.  If the output is held, the body is held
 * too, and the connection keeps a reference to its blob. */
void mqtt_write_large(struct conn *c, struct mqtt_conn *m, const struct large_body *body);
/* Discards the held output of a connection that has ended. */
void mqtt_held_drop(struct conn *c, struct mqtt_conn *m);

#endif
