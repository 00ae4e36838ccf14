/* mqtt_server.h - what MQTT keeps beside its conns, and what the server and other protocols know of
 * it. */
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

/* Options. */
struct mqtt_limits {
    size_t   packet_bytes, connect_bytes;
    uint32_t clients, filters, in_flight;
    uint64_t connect_ms;
    uint32_t session_s; /* before 5.0 a client cannot say how long */
};
struct mqtt_counts {
    uint64_t clients, sessions, filters;
    uint64_t refused;          /* CONNECT */
    uint64_t refused_messages; /* of topics or sizes that cannot be stored */
    uint64_t too_long;         /* messages longer than the packets that the client takes */
    uint64_t expired;          /* messages whose time was over before the client took them */
};

/* For $SYS/broker/. */
struct server_totals {
    uint64_t messages, bytes; /* of the log, and of its file */
    uint64_t retained;        /* topics with a retained message */
    uint64_t sockets;         /* connections that were accepted since the start */
};

struct server_totals server_totals(const struct server *s);
struct mqtt_server  *server_mqtt(const struct server *s);
struct mqtt_server  *mqtt_server_new(struct server *s);
void                 mqtt_server_free(struct mqtt_server *mqtt);

/* ---- across restarts: front/mqtt/persist/save.h ---- */

/* One commit; takes over a reference.  mqtt_server_on_saved() follows. */
void server_note(struct server *s, struct local_state_list *list);
void mqtt_server_on_saved(struct mqtt_server *mqtt, enum err err);
/* A publish whose conn has ended, maybe of another protocol. */
void mqtt_server_on_late_answer(struct mqtt_server *mqtt, uint64_t ref, enum err err);
/* The server calls these at its start, in this order. */
#define MQTT_RECORDS "mqtt/"
/* If the last process stopped in good order. */
void mqtt_server_set_orderly_stop(struct mqtt_server *mqtt);
/* For each record whose key begins with MQTT_RECORDS, by key; is it this broker's? */
void mqtt_server_restore_record(struct mqtt_server *mqtt, const struct record *r, bool is_own);
/* For each of this broker's records of wills, after the notes. */
#define MQTT_WILLS "mqtt-will/"
void mqtt_server_restore_will_record(struct mqtt_server *mqtt, struct str key);
/* For each note. */
void mqtt_server_restore_state(void *mqtt, struct str key, struct str body);
/* From which lsn on to search the headers of messages for *text; 0: not at all. */
uint64_t mqtt_server_scan_from(const struct mqtt_server *mqtt, struct str *text);
/* For each message that has it. */
void mqtt_server_restore_publish(void *mqtt, uint64_t lsn, struct str headers);
/* That was all. */
void mqtt_server_finish_restore(struct mqtt_server *mqtt);
/* At the end: the last notes are given to the server. */
void mqtt_server_save_all(struct mqtt_server *mqtt);

/* There is another record of a will, at a start also of other brokers.  An empty one: it was
 * deleted, since some broker has sent the will. */
void mqtt_server_on_will_record(struct mqtt_server *mqtt, const struct record *r,
                                struct str headers);
/* In the headers of a deletion: the will was sent, and did not just end. */
#define WILL_SENT_LINE "sent: 1\n"
/* Of a shared subscription, also at a start: front/mqtt/share/membership_records.h.  It lies at
 * `lsn`, if it is new.
 */
#define MQTT_SHARES "mqtt-share/"
void mqtt_server_on_share_record(struct mqtt_server *mqtt, const struct record *r, uint64_t lsn);
/* Another broker keeps what this client is in the middle of; key 0: none is left that could. */
void mqtt_server_on_replicated(struct mqtt_server *mqtt, uint64_t client, uint64_t serial);
/* In the headers of publishes with QoS 2 whose sessions outlive their connections. */
#define MQTT_QOS2_MARKER "mqtt: 2i"
/* A message with MQTT_QOS2_MARKER in its headers is on disk, of whatever broker. */
void mqtt_server_on_qos2_stored(struct mqtt_server *mqtt, const struct msg *m, uint64_t lamport);
/* Each second. */
void mqtt_server_tick(struct mqtt_server *mqtt);
/* The broker stops, and takes no publishes soon: the wills leave. */
void               mqtt_server_stop(struct mqtt_server *mqtt);
struct mqtt_counts mqtt_server_counts(const struct mqtt_server *mqtt);

/* ---- for people: the sessions as JSON objects, with the filters that this reader may use ---- */

struct conn;
/* Append up to `limit` of them, separated by commas, from `at` on (0: the first).  Where to go on;
 * 0: there are no more.  One that comes or goes meanwhile may move others. */
size_t mqtt_server_list_sessions(const struct mqtt_server *mqtt, const struct conn *reader,
                                 size_t at, uint32_t limit, struct buf *out);
/* False: there is none of this client. */
bool mqtt_server_show_session(const struct mqtt_server *mqtt, const struct conn *reader,
                              struct str client, struct buf *out);

#endif
