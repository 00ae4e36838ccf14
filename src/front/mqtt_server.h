/* mqtt_server.h - the interface between the MQTT server and the rest of the broker.
 *
 * MQTT sessions outlive their connections, so the callbacks of a conn (struct front) are not enough
 * for them.  The broker therefore has one struct mqtt_server, which holds all sessions.  Through
 * the functions here, the server restores the sessions at startup, and reports events from the disk
 * and from other brokers.  The struct is opaque outside front/mqtt/.
 *
 * Sessions are stored in two ways.  "Local state" is key-value rows on this broker's disk alone
 * (front/mqtt/persist/save.h).  "Records" are key-value rows that are replicated to all brokers
 * (front/mqtt/cluster/records.h).
 *
 * All functions run on the thread of the event loop. */
#ifndef FRONT_MQTT_SERVER_H
#define FRONT_MQTT_SERVER_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

struct addr;
struct entry;
struct server;
struct mqtt_server;
struct local_state_list;
struct record;
struct msg;
struct wall;

/* Limits that the operator sets with options. */
struct mqtt_limits {
    size_t packet_bytes, connect_bytes; /* longest packet, and longest CONNECT */

    /* `clients` limits the sessions of the broker, connected or not.  `filters` limits the filters
     * of one session.  `in_flight` limits the unacknowledged messages of one client, in each
     * direction. */
    uint32_t clients, filters, in_flight;
    uint64_t connect_ms; /* time for a new connection to send CONNECT */

    /* Expiry of a persistent session before MQTT 5.0, where the client cannot choose it. */
    uint32_t session_s;

    uint16_t keep_alive_s_max; /* 0: no limit */

    uint64_t sync_interval_ms; /* the longest wait of housekeeping for a commit that it can join */

    /* The brokers that must have a message before it is acknowledged: a number above 1,
     * COPIES_MAJORITY or COPIES_ALL.  0 if the outcome of the publish is enough. */
    int copies;

    bool skips_missed_qos0; /* mqtt-queue-qos0 = no; see mqtt/absence.h */
    bool logs_connections;  /* log-connections */
    bool publishes_events;  /* client-events */
};

/* Figures for the metrics.  The first three are current numbers, and the others count from the
 * start of the process. */
struct mqtt_counts {
    uint64_t clients, sessions, filters; /* current numbers; `clients` are the connected ones */
    uint64_t refused;                    /* refused CONNECT packets */
    uint64_t refused_messages; /* publishes refused for their topic, size or lack of rights */
    uint64_t too_long;         /* messages not sent because they exceed the client's packet size */
    uint64_t expired;          /* messages that expired before they could be sent */
};

/* Figures of the whole broker, for the topics below $SYS/broker/. */
struct server_totals {
    uint64_t messages, bytes; /* messages in the log, and size of its file */
    uint64_t retained;        /* topics with a retained message */
    uint64_t sockets;         /* connections accepted since the start */
};

/* Returns the current figures of the broker.  The server implements this function for MQTT, as it
 * does the other two whose names begin with server_. */
struct server_totals server_totals(const struct server *s);

/* Returns the broker's MQTT server, which `s` owns. */
struct mqtt_server *server_mqtt(const struct server *s);

/* Creates an MQTT server without sessions.  It keeps the pointer `s`.  The caller frees the result
 * with mqtt_server_free(). */
struct mqtt_server *mqtt_server_new(struct server *s);

/* Frees the MQTT server and its sessions, without saving anything or publishing wills.  `mqtt` must
 * not be NULL.  Call this only after all conns are closed and the loop has ended, because the
 * sessions' timers are not cancelled. */
void mqtt_server_free(struct mqtt_server *mqtt);

/* ---- saving sessions: front/mqtt/persist/save.h ---- */

/* Asks the server to write changes of local state in one commit.  Takes over one reference to
 * `list`.  The server reports the result later, with mqtt_server_on_saved().  The engine
 * `jetstream` writes nothing, and reports OK.  A list for the fallback file gets no report. */
void server_save_state(struct server *s, struct local_state_list *list);

/* Reports the result of server_save_state().  The MQTT server then sends the packets that it has
 * held back until their sessions were on disk.  It sends them after an error too; the sessions then
 * live in memory alone, and the MQTT server retries the commit later.  After
 * mqtt_server_save_all(), the call is ignored. */
void mqtt_server_on_saved(struct mqtt_server *mqtt, enum err err);

/* Reports the outcome of a publish whose conn has already ended.  `ref` is the one that was passed
 * to server_publish(), and `err` is OK if the publish succeeded.  This matters only for a QoS 2
 * publish, which the client may repeat on its next conn.  Any other `ref`, such as one of another
 * protocol, is ignored. */
void mqtt_server_on_late_answer(struct mqtt_server *mqtt, uint64_t ref, enum err err);

/* ---- restoring sessions: the server calls these at startup, in this order ---- */

/* Called only if the previous process stopped in good order, and so has published its wills. */
void mqtt_server_set_orderly_stop(struct mqtt_server *mqtt);

/* Called for each row of local state, in key order.  `mqtt` is the struct mqtt_server.  The
 * function copies what it keeps.  It ignores rows that are not MQTT's, and sessions beyond the
 * limit mqtt_limits.clients. */
void mqtt_server_restore_state(void *mqtt, struct str key, struct str body);

/* QoS 2 publishes that await PUBREL may be newer than the saved sessions, so the server scans the
 * log for them, up to its end.  Returns the first lsn to be scanned, or 0 if no scan is needed.
 * Always sets *text to MQTT_QOS2_MARKER, the static string to look for in the headers of
 * messages. */
uint64_t mqtt_server_scan_from(const struct mqtt_server *mqtt, struct str *text);

/* Called for each message of the scan that this broker accepted and whose headers contain
 * MQTT_QOS2_MARKER.  `mqtt` is the struct mqtt_server.  The function notes in the publisher's
 * session that the message's packet id awaits PUBREL.  It does nothing if the publisher has no
 * session, or if the session was saved after the message at `lsn`, and so knows the state of that
 * id already. */
void mqtt_server_restore_publish(void *mqtt, uint64_t lsn, const struct msg *m, uint64_t lamport);

/* The key prefix of the records of sessions and their subscriptions. */
#define MQTT_RECORDS "mqtt/"

/* The length of "mqtt/CLIENT/ID".  The keys of a session's subscriptions are longer. */
enum { MQTT_SESSION_KEY_BYTES = 38 };

/* Called for each record whose key begins with MQTT_RECORDS, in key order, including those that
 * have ended.  `is_own` says whether this broker wrote the record. */
void mqtt_server_restore_record(struct mqtt_server *mqtt, const struct record *r, bool is_own);

/* The key prefix of the records of wills. */
#define MQTT_WILLS "mqtt-will/"

/* Has this broker written the record, or a peer on its behalf? */
bool mqtt_server_is_own_will(const struct mqtt_server *mqtt, const struct record *r);
/* Called with each will record of this broker.  If no restored session has that
 * will, the broker later resolves it from the record.  In the same pass, the server gives the
 * records of other brokers to mqtt_server_on_will_record().  Afterwards it gives the records of
 * shares to mqtt_server_on_share_record(). */
void mqtt_server_restore_will_record(struct mqtt_server *mqtt, const struct record *r);

/* Called last and always, even if reading the disk failed or the engine restores nothing.  Starts
 * the timers of the restored sessions.  If a restored session or subscription needs a record and
 * mqtt_server_restore_record() has seen none, this schedules that record to be published. */
void mqtt_server_finish_restore(struct mqtt_server *mqtt);

/* ---- events while the broker runs and stops ---- */

/* Called just before a commit of deferred messages.  Passes the changes that wait for such a commit
 * to server_save_state(). */
void mqtt_server_join_commit(struct mqtt_server *mqtt);
/* Called at shutdown, before the store closes.  Passes all unsaved changes to server_save_state(),
 * and does not wait for the result.  Later changes are not saved. */
void mqtt_server_save_all(struct mqtt_server *mqtt);

/* Reports that the record of a session was written or has ended, so that the MQTT server notices a
 * stale copy of that session (front/mqtt/control/rival.h).  `is_repeat` says that the log has
 * brought the record before, and a comparison of records has now sent it again. */
void mqtt_server_on_session_record(struct mqtt_server *mqtt, const struct record *r,
                                   bool is_repeat);

/* Reports that a will's record was written or, if its body is empty, deleted.  The MQTT server thus
 * learns of later connections of its clients, and of wills that other brokers have resolved
 * (front/mqtt/wills/wills.h).  The server calls this for each such record that it stores,
 * including this broker's own, and at startup for the records of other brokers.  `headers` are
 * those of the message that carried the record.  They are empty if there is no such message: at
 * startup, and for a record that a peer has sent as a row of its table.  The function publishes
 * nothing. */
void mqtt_server_on_will_record(struct mqtt_server *mqtt, const struct record *r,
                                struct str headers);

/* The message that deletes a will's record has WILL_SENT_LINE as its second header line if the will
 * counts as sent, and has no second line otherwise.  A will that counts as sent has usually been
 * published, but not always.  A broker adds the line whenever it tries to publish a will from its
 * record, even if the will's user has lost the right to publish.  It also adds the line just to
 * make the client's new broker publish the birth again (mqtt_will_on_late_takeover()). */
#define WILL_SENT_LINE "sent: 1\n"

/* In a cluster, the headers of each birth and will begin with this text. */
#define MQTT_STATE_LINE "mqtt-state: "

/* Reports that such a message is about to be handed to the disk (front/mqtt/wills/states.h). e->lsn
 * is a lower bound.  This and the next two functions publish nothing. */
void mqtt_server_on_state_storing(struct mqtt_server *mqtt, const struct entry *e);

/* Returns the encoded changes of local state that belong into the same transaction as the next
 * batch of messages.  The server empties the buffer when it has copied them. */
struct buf *mqtt_server_state_rows(struct mqtt_server *mqtt);

/* Reports that such a message is on disk. */
void mqtt_server_on_state_stored(struct mqtt_server *mqtt, const struct msg *m,
                                 bool is_from_this_process);
/* Reports a message that a peer has supplied because it has left that peer's log.  If it is a will,
 * it may be false, and need an answer.  A birth is no news, since peers supply even outdated ones.
 */
void mqtt_server_on_state_supplied(struct mqtt_server *mqtt, const struct msg *m);

/* The key prefix of the records of shared subscriptions (front/mqtt/share/membership_records.h). */
#define MQTT_SHARES "mqtt-share/"

/* Reports a record of a shared subscription, both at startup and when a new one is stored.
 * Malformed records are ignored. */
void mqtt_server_on_share_record(struct mqtt_server *mqtt, const struct record *r);

/* The text of each frame about a shared subscription begins with this prefix. */
#define MQTT_SHARE_FRAME "$ "

/* Sends a copy of `text`, of at most GROUP_FRAME_BYTES_MAX bytes, to another broker.  The frame may
 * be lost.  Frames and handovers that take the same route arrive in order. */
void server_send_share_frame(struct server *s, const struct addr *to, struct str text);

/* Reports such a frame.  Malformed frames are ignored.  The function sends and publishes nothing,
 * so the server may call it while it carries out core's effects. */
void mqtt_server_on_share_frame(struct mqtt_server *mqtt, const struct addr *from, struct str text);

/* The frames about wills that a broker cannot store travel in the same way. */
#define MQTT_WILL_FRAME "+ "
void mqtt_server_on_will_frame(struct mqtt_server *mqtt, const struct addr *from, struct str text);

/* Reports that another broker now holds a QoS 2 replica, so that the client's output need no longer
 * wait for it.  `client` is the hash of the client id.  `serial` is the number with which the
 * replica was sent; any but the session's latest is ignored.  If `client` is 0, no broker is left
 * that could hold replicas, and all clients stop waiting for one. */
void mqtt_server_on_replicated(struct mqtt_server *mqtt, uint64_t client, uint64_t serial);
/* Another broker has ended sessions, and its disk cannot store that.  `lines` is borrowed, and has
 * the header line of each end (front/mqtt/cluster/records.h).  This broker keeps these ends, so
 * that the sessions stay ended if the other broker goes down. */
void mqtt_server_on_peer_ends(struct mqtt_server *mqtt, struct str lines);

/* This string is in the headers of each QoS 2 publish whose session outlives its connection. */
#define MQTT_QOS2_MARKER "mqtt: 2i"

/* Reports that a message with MQTT_QOS2_MARKER in its headers is on disk, whichever broker received
 * the publish.  `lamport` is the message's stamp.  The MQTT server remembers a digest, to recognize
 * the publish if its client moves here and repeats it.  Does nothing on a broker without peers. */
void mqtt_server_on_qos2_stored(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport);
/* Call this after the function above if an earlier process of this broker accepted the publish, and
 * a peer has now sent it back.  The MQTT server then saves the digest with the client's session. */
void mqtt_server_on_qos2_fetched(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport);

/* Reports that a batch of messages is on disk, before they are delivered.  `published_at` is by the
 * clock of the broker at which they were published. */
void mqtt_server_on_batch_stored(struct mqtt_server *mqtt, struct wall published_at);

/* Sends the acknowledgements whose messages have reached other brokers (front/mqtt/entry/copies.h).
 * The server calls this in each turn, after the
 * engine's turn. */
void mqtt_server_turn(struct mqtt_server *mqtt);

/* Does the periodic work for wills, shares, records, QoS 2 replicas and this broker's checkpoint.
 * The server calls this once a second.  Sessions expire by their own timers, not here. */
void mqtt_server_tick(struct mqtt_server *mqtt);

/* Returns the current counters. */
struct mqtt_counts mqtt_server_counts(const struct mqtt_server *mqtt);

#endif
