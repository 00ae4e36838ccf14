/* visits.h - remembers from where each MQTT client connected, and when and why it left.
 *
 * A "visit" describes a client's current or last connection to this broker, for operators.  It is
 * part of the session, but is neither saved nor handed over.  Most devices have a session that ends
 * with its connection, just when an operator wants to know what happened.  So a table keeps the
 * visits of the last ended sessions, and a returning client gets its visit back. */
#ifndef FRONT_MQTT_VISITS_H
#define FRONT_MQTT_VISITS_H

#include "front/mqtt/owner.h"
#include "front/refusal.h"

struct mqtt_visit {
    char        address[ADDRESS_TEXT_BYTES];
    struct wall connected_at;
    /* The end of the last connection that has ended; the code is NULL if none has. */
    struct wall left_at;
    const char *left_code;
    uint16_t    keep_alive_s;
    uint8_t     version; /* 0 if the client has not connected to this process */
    bool        is_websocket, has_assigned_id;
};

enum { ENDED_VISITS_KEPT = 1000, ENDED_CLIENT_BYTES_MAX = 128 };

struct ended_visit {
    struct mqtt_visit visit;
    struct mqtt_owner owner;
    uint8_t           client_bytes, client[ENDED_CLIENT_BYTES_MAX];
};

struct ended_visits {
    /* Both arrays are 0 for a free slot.  They are apart from `at`, for a quick search. */
    uint64_t           hash[ENDED_VISITS_KEPT];   /* of the client id */
    uint64_t           serial[ENDED_VISITS_KEPT]; /* the lowest is overwritten next */
    uint64_t           last_serial;
    struct ended_visit at[ENDED_VISITS_KEPT];
};

/* Returns the index of the ended visit of the client id with this hash, or ENDED_VISITS_KEPT. */
uint32_t mqtt_visit_find_ended(const struct ended_visits *ended, uint64_t hash);

/* The next two functions also write the lines of log-connections and the messages of
 * client-events.  Call them while the session is attached to its conn. */
void mqtt_visit_begin(struct mqtt_session *s, bool has_assigned_id);
void mqtt_visit_end(struct mqtt_session *s);
/* Keeps the visit of a session that ends, unless its client id is assigned or very long. */
void mqtt_visit_keep(const struct mqtt_session *s);

/* Reports that the session's conn has ended without DISCONNECT, unless its end has a code. */
void mqtt_visit_report_loss(const struct mqtt_session *s);
/* Reports that the session's conn has to yield to `newer`, which has the same client id.  `newer`
 * is NULL if that connection is at another broker. */
void mqtt_visit_report_takeover(const struct mqtt_session *s, struct conn *newer);

#endif
