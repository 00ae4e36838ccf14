/* mqtt_server.h - the interface between the MQTT server and the rest of the broker.
 *
 * MQTT sessions outlive their connections, so the callbacks of a conn (struct front) are not enough
 * for them.  The broker therefore has one struct mqtt_server, which holds all sessions.  Through
 * the functions here, the server restores the sessions at startup, reports events from the disk and
 * from other brokers, and lists the sessions for HTTP.  The struct is opaque outside front/mqtt/.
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

struct server;
struct mqtt_server;
struct local_state_list;
struct record;
struct msg;

/* Limits that the operator sets with options. */
struct mqtt_limits {
    size_t packet_bytes, connect_bytes; /* longest packet, and longest CONNECT */

    /* Most sessions of the broker; most filters of one session; most unacknowledged messages of one
     * client, in each direction. */
    uint32_t clients, filters, in_flight;
    uint64_t connect_ms; /* time for a new connection to send CONNECT */

    /* Expiry of a persistent session before MQTT 5.0, where the client cannot choose it. */
    uint32_t session_s;
};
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

/* The server implements these two for MQTT.  server_mqtt() returns the broker's MQTT server. */
struct server_totals server_totals(const struct server *s);
struct mqtt_server  *server_mqtt(const struct server *s);

/* Creates an MQTT server without sessions. */
struct mqtt_server *mqtt_server_new(struct server *s);

/* Frees the MQTT server and its sessions, without saving anything or publishing wills. */
void mqtt_server_free(struct mqtt_server *mqtt);

/* ---- saving sessions: front/mqtt/persist/save.h ---- */

/* Asks the server to write changes of local state in one commit.  Takes over one reference to
 * `list`.  The server reports the result with mqtt_server_on_saved(). */
void server_save_state(struct server *s, struct local_state_list *list);

/* Reports the result of that commit, and releases the output that waited for it.  After an error,
 * the MQTT server retries the commit later. */
void mqtt_server_on_saved(struct mqtt_server *mqtt, enum err err);

/* Reports the outcome of a publish whose conn has already ended.  A `ref` that MQTT does not know,
 * such as one of another protocol, is ignored. */
void mqtt_server_on_late_answer(struct mqtt_server *mqtt, uint64_t ref, enum err err);

/* ---- restoring sessions: the server calls these at startup, in this order ---- */

/* Called only if the previous process stopped in good order, and so has published its wills. */
void mqtt_server_set_orderly_stop(struct mqtt_server *mqtt);

/* Called for each row of local state.  `mqtt` is the struct mqtt_server. */
void mqtt_server_restore_state(void *mqtt, struct str key, struct str body);

/* QoS 2 publishes that await PUBREL may be newer than the saved sessions, so the server scans the
 * log for them.  Returns the lsn at which the scan begins, or 0 if no scan is needed, and sets
 * *text to the string to look for in the headers of messages. */
uint64_t mqtt_server_scan_from(const struct mqtt_server *mqtt, struct str *text);

/* Called for each message whose headers contain that string. */
void mqtt_server_restore_publish(void *mqtt, uint64_t lsn, struct str headers);

/* The key prefix of the records of sessions and their subscriptions. */
#define MQTT_RECORDS "mqtt/"

/* Called for each record whose key begins with MQTT_RECORDS, in key order.  `is_own` says whether
 * this broker wrote the record. */
void mqtt_server_restore_record(struct mqtt_server *mqtt, const struct record *r, bool is_own);

/* The key prefix of the records of wills. */
#define MQTT_WILLS "mqtt-will/"

/* Called for each will record that this broker wrote. */
void mqtt_server_restore_will_record(struct mqtt_server *mqtt, struct str key);

/* Called last.  Starts the timers of the restored sessions, and schedules the records that are
 * missing. */
void mqtt_server_finish_restore(struct mqtt_server *mqtt);

/* ---- events while the broker runs and stops ---- */

/* Called at shutdown, before the store closes: passes all unsaved changes to the server. */
void mqtt_server_save_all(struct mqtt_server *mqtt);

/* Reports a new version of a will's record.  At startup, the server also reports the will records
 * of other brokers.  An empty body means that the record was deleted, because a broker has
 * published or discarded the will; `headers` tells which. */
void mqtt_server_on_will_record(struct mqtt_server *mqtt, const struct record *r,
                                struct str headers);

/* In the headers of such a deletion, this line says that the will was published. */
#define WILL_SENT_LINE "sent: 1\n"

/* The key prefix of the records of shared subscriptions (front/mqtt/share/membership_records.h). */
#define MQTT_SHARES "mqtt-share/"

/* Reports a record of a shared subscription, both at startup and when a new one is stored.  `lsn`
 * is the position of a new record in the log. */
void mqtt_server_on_share_record(struct mqtt_server *mqtt, const struct record *r, uint64_t lsn);

/* Reports that another broker now holds the QoS 2 replica with this serial, for the client id with
 * the hash `client`.  If `client` is 0, no broker is left that could hold replicas, and all clients
 * stop waiting for one. */
void mqtt_server_on_replicated(struct mqtt_server *mqtt, uint64_t client, uint64_t serial);

/* This string is in the headers of each QoS 2 publish whose session outlives its connection. */
#define MQTT_QOS2_MARKER "mqtt: 2i"

/* Reports that a message with MQTT_QOS2_MARKER in its headers is on disk, whichever broker received
 * the publish. */
void mqtt_server_on_qos2_stored(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport);

/* Does the periodic work.  The server calls this once a second. */
void mqtt_server_tick(struct mqtt_server *mqtt);

/* Called when the broker begins to stop: publishes the wills while the log still accepts
 * publishes. */
void mqtt_server_stop(struct mqtt_server *mqtt);

/* Returns the current counters. */
struct mqtt_counts mqtt_server_counts(const struct mqtt_server *mqtt);

/* ---- sessions as JSON objects, showing only the filters to which `reader` may subscribe ---- */

struct conn;

/* Appends up to `limit` sessions to `out`, separated by commas.  `at` is 0 for the first page, and
 * the result of the previous call for later pages.  Returns 0 if there are no more sessions.  A
 * session may be missed or listed twice if others begin or end between two calls. */
size_t mqtt_server_list_sessions(const struct mqtt_server *mqtt, const struct conn *reader,
                                 size_t at, uint32_t limit, struct buf *out);

/* Appends the session with this client id to `out`.  Returns false if there is none. */
bool mqtt_server_show_session(const struct mqtt_server *mqtt, const struct conn *reader,
                              struct str client, struct buf *out);

#endif
