/* mqtt_home.h - what MQTT keeps beside its conns, and what the server and other protocols know of
 * it. */
#ifndef FRONT_MQTT_HOME_H
#define FRONT_MQTT_HOME_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

struct server;
struct mqtt_home;
struct note_list;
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
struct mqtt_home    *server_mqtt(const struct server *s);
struct mqtt_home    *mqtt_home_new(struct server *s);
void                 mqtt_home_free(struct mqtt_home *h);

/* ---- across restarts: front/mqtt/persist/notes.h ---- */

/* One commit; takes over a reference.  mqtt_home_noted() follows. */
void server_note(struct server *s, struct note_list *list);
void mqtt_home_noted(struct mqtt_home *h, enum err err);
/* A publish whose conn has ended, maybe of another protocol. */
void mqtt_home_answered(struct mqtt_home *h, uint64_t ref, enum err err);
/* The server calls these at its start, in this order. */
#define MQTT_RECORDS "mqtt/"
/* If the last process stopped in good order. */
void mqtt_home_follow_orderly_stop(struct mqtt_home *h);
/* For each record whose key begins with MQTT_RECORDS, by key; is it this broker's? */
void mqtt_home_promised(struct mqtt_home *h, const struct record *r, bool is_own);
/* For each of this broker's records of wills, after the notes. */
#define MQTT_WILLS "mqtt-will/"
void mqtt_home_willed(struct mqtt_home *h, struct str key);
/* For each note. */
void mqtt_home_recall(void *home, struct str key, struct str body);
/* From which lsn on to search the headers of messages for *text; 0: not at all. */
uint64_t mqtt_home_search(const struct mqtt_home *h, struct str *text);
/* For each message that has it. */
void mqtt_home_found(void *home, uint64_t lsn, struct str headers);
/* That was all. */
void mqtt_home_recalled(struct mqtt_home *h);
/* At the end: the last notes are given to the server. */
void mqtt_home_rest(struct mqtt_home *h);

/* There is another record of a will, at a start also of other brokers.  An empty one: it was
 * deleted, since some broker has sent the will. */
void mqtt_home_will_told(struct mqtt_home *h, const struct record *r, struct str headers);
/* In the headers of a deletion: the will was sent, and did not just end. */
#define WILL_SENT_LINE "sent: 1\n"
/* Of a shared subscription, also at a start: front/mqtt/share/teams.h.  It lies at `lsn`, if it is
 * new.
 */
#define MQTT_SHARES "mqtt-share/"
void mqtt_home_shared(struct mqtt_home *h, const struct record *r, uint64_t lsn);
/* Another broker keeps what this client is in the middle of; key 0: none is left that could. */
void mqtt_home_spared(struct mqtt_home *h, uint64_t client, uint64_t serial);
/* In the headers of publishes with QoS 2 whose sessions outlive their connections. */
#define HEADERS_RECEIVED "mqtt: 2i"
/* A message with HEADERS_RECEIVED in its headers is on disk, of whatever broker. */
void mqtt_home_published(struct mqtt_home *h, const struct msg *m, uint64_t lamport);
/* Each second. */
void mqtt_home_tend(struct mqtt_home *h);
/* The broker stops, and takes no publishes soon: the wills leave. */
void               mqtt_home_stop(struct mqtt_home *h);
struct mqtt_counts mqtt_home_counts(const struct mqtt_home *h);

/* ---- for people: the sessions as JSON objects, with the filters that this reader may use ---- */

struct conn;
/* Append up to `limit` of them, separated by commas, from `at` on (0: the first).  Where to go on;
 * 0: there are no more.  One that comes or goes meanwhile may move others. */
size_t mqtt_home_list(const struct mqtt_home *h, const struct conn *reader, size_t at,
                      uint32_t limit, struct buf *out);
/* False: there is none of this client. */
bool mqtt_home_show(const struct mqtt_home *h, const struct conn *reader, struct str client,
                    struct buf *out);

#endif
