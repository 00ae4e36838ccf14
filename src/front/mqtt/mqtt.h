/* mqtt.h - MQTT on a conn, among the files of this folder: docs/MQTT.md.
 *
 * Three things live for different times:
 *   mqtt_conn      from the first byte of a connection to its end: aliases, acknowledgements due
 *   mqtt_session   of a client identifier, across its connections: filters, what is in flight, and,
 *                  while the client is away, its place in the log; no message is copied for it
 *   timer          of a session without a connection: its will is due, or its end
 *
 * A conn without a session has not connected yet, or is over: it was refused, said DISCONNECT, or
 * another connection took its session. */
#ifndef FRONT_MQTT_MQTT_H
#define FRONT_MQTT_MQTT_H

#include "base/map.h"
#include "codec/mqtt.h"
#include "front/access.h"
#include "front/front.h"
#include "front/mqtt/deliver.h"
#include "front/mqtt/flight.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/owner.h"
#include "front/mqtt/history.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/subscribe.h"
#include "front/mqtt/sys.h"
#include "front/mqtt/share/membership_records.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/wills.h"
#include "front/mqtt/subscriptions.h"
#include "front/take.h"

enum {
    MQTT_ALIASES_MAX = 32, /* in each direction: 0x94 */
};
#define MQTT_NEVER_ENDS UINT32_MAX /* a session's expiry */

/* ---- a session ---- */

struct stored_will {
    struct str topic, headers, body, user; /* lie behind it; in whose name it is published */
    uint32_t   delay_s;
};

struct mqtt_session {
    struct server          *server;
    struct str              client; /* its identifier; lies behind it */
    uint64_t                hash;
    uint64_t                id;   /* random: that of another session of the client is another */
    struct conn            *conn; /* NULL: the client is away */
    struct subscriptions    subscriptions;
    struct subscriptions    shared;         /* by the whole text, with $share */
    struct subscriptions    resend_filters; /* filters that only what is in flight may still need */
    struct retained_sender *retained;       /* NULL: none are to be sent */
    struct mqtt_history     history;
    struct flights          flights;
    uint8_t      *awaiting_pubrel; /* a bit for each identifier that waits for PUBREL; or NULL */
    uint32_t      awaiting_pubrel_count;
    struct list   unanswered; /* publishes of earlier conns without an answer: qos2_dedup.h */
    uint32_t      expiry_s;
    bool          has_no_local; /* among its filters, now or before */
    uint64_t      lsn;          /* while it is away: from there on nothing was sent to it */
    struct vector seen;         /* while resumes_by_vector: it goes on behind this ... */
    uint64_t      seen_stamp;   /* ... as behind a cursor */
    uint64_t      stamp;        /* when its client connected, as Lamport time; 0: not known */
    struct stored_will  *will, *birth;     /* NULL: none; what its client said last on that topic */
    struct mono          will_at, ends_at; /* while it is away */
    struct loop_timer    timer;
    struct wall          left_at;         /* when it went away; of a session that the disk told */
    uint64_t             qos0_from_lsn;   /* messages of QoS 0 before it count as sent */
    uint64_t             pubrel_scan_lsn; /* its note knows of the client's publishes before it */
    struct list          save_link, commit_link; /* in lists of mqtt_notes */
    struct list          sys_link;               /* in mqtt_sys.readers */
    struct list          record_link, will_link; /* in mqtt_promises.due, mqtt_wills.due */
    struct mqtt_position position;               /* where it goes on if this broker dies */
    struct mqtt_replica  replica;
    uint64_t             dedup_stamp; /* publishes of its client at other brokers: qos2_dedup.h */
    uint64_t             will_id;     /* in the key of its will; 0: it is to have no record */
    bool                 has_will_record;      /* there is one */
    bool                 has_record;           /* there is a record of it */
    uint64_t             record_publish_count; /* own_publishes.taken with its last record */
    bool                 is_save_urgent;       /* `noting` is in mqtt_notes.now */
    bool                 is_saving;            /* its note is being written */
    bool                 is_saved;             /* it has a note */
    bool                 has_saved_will;
    bool                 has_saved_seen;
    bool        resumes_by_vector; /* from another broker, and not yet where `lsn` says it all */
    bool        is_restored;       /* from a note, and its client did not come back yet */
    bool        is_lent;           /* another broker has it; this is left in case that dies */
    bool        resends_retained;
    bool        connected_in_partition; /* while a broker was out of reach: wills.c */
    bool        owes_birth;             /* its client's state is to be said once more */
    uint64_t    birth_stamp;            /* of `birth`, at least; 0: it said none */
    struct mono connected_at;
    struct mqtt_owner owner;
};

/* ---- a connection ---- */

/* What is to be said of a publish, in the order in which they came. */
struct queued_ack {
    enum mqtt_type type; /* PUBACK, PUBREC; MQTT_WILL: nothing */
    uint16_t       id;
    uint8_t        reason;
    bool           is_known; /* else it waits for the disk */
    bool           has_failed;
    bool           is_repeated; /* it waits for a publish of an earlier conn: qos2_dedup.h */
};

/* Messages that a client may have, to be sent again to it; see deliver.c. */
struct resend {
    struct flight *at; /* NULL: all is done */
    uint32_t       next, count;
    uint64_t       last;  /* lsn of the last message that is to be sent resend; 0: there is none */
    uint64_t       until; /* the lsn from which on all is new to the client */
    bool           rewinds; /* a share had sent some from behind `until`: first come all of these,
                             * then what is new, from `until` on */
};

/* Do all filters ask for QoS 0, and the client for nothing of its own?  Then what one such client
 * is sent is what each other gets that has the same filters; runs.h. */
struct cache_eligibility {
    uint64_t           lsn; /* from there on */
    enum output_format format;
    bool               is_known, is_eligible;
};

struct mqtt_conn {
    struct mqtt_session  *session;        /* NULL: not connected yet, or over */
    struct sub           *sub;            /* NULL: the session has no filters */
    struct buf            in;             /* not taken yet */
    struct websocket     *web;            /* NULL: none is around it */
    size_t                web_framed;     /* bytes of conn_out() that are in frames */
    size_t                released_bytes; /* ... and behind them, that wait for no note */
    struct buf            held;           /* written, and waits for a note: save.h */
    struct large_body     held_large;     /* of them the last long one; blob NULL: none */
    size_t                held_large_at;
    size_t                held_saving_bytes; /* of these, for the one that is being written */
    struct buf           *large_in; /* `in`, if a long PUBLISH is carried out from there; or NULL */
    struct mqtt_takeover *takeover; /* of a CONNECT: takeover.c */
    struct filter_request
                       *filter_request; /* a SUBSCRIBE or UNSUBSCRIBE that takes several turns... */
    size_t              filter_request_bytes; /* ... and is so long */
    struct resubscribe *resubscribe; /* the session's filters come back; NULL: all are there */
    struct queued_ack  *acks;        /* a ring; both numbers only rise; index = number % ack_cap */
    uint64_t            ack_first, ack_next;
    uint32_t            ack_cap;
    struct resend       resend;               /* while is_resending */
    struct str         *alias_in, *alias_out; /* topics of the numbers from 1 on; or NULL */
    uint16_t            alias_out_count, alias_out_max;
    struct mono         last_input_at;
    uint32_t            keep_alive_ms;      /* 0: never */
    uint32_t            bytes_max;          /* of a packet to the client */
    uint32_t            quota, quota_max;   /* messages that may be in flight to the client */
    uint32_t            incoming_in_flight; /* publishes of the client with QoS 1 and 2 */
    uint8_t             version;
    uint8_t             fail_reason; /* resume() ends the conn for this reason; 0: it does not */
    bool                is_bridge, is_paused;
    bool                has_refused; /* a message of the client; the log tells of the first */
    bool is_resending; /* ... and `sub` has the filters in session.finishing as well */
    struct cache_eligibility cache;
};

/* What all conns share: memory for one call, and the sessions by client. */
struct mqtt_server {
    struct server          *server;
    struct map              sessions, shares;
    uint32_t                last_share_number;
    uint64_t                random_count;        /* that were made */
    uint64_t                retained_read_count; /* for retained messages */
    struct mqtt_counts      counts;              /* but for `sessions`, which are counted above */
    struct buf              text, payload, own_properties;
    struct mqtt_match       match;
    struct mqtt_saver       saver;
    struct mqtt_records     records;
    struct mqtt_checkpoint  checkpoint;
    struct mqtt_wills       wills;
    struct mqtt_memberships memberships;
    struct mqtt_replicas    replicas;
    struct mqtt_dedup       dedup;
    struct mqtt_sys         sys;
    struct mqtt_denials     denials;
};

static inline struct mqtt_server *
mqtt_server_of(const struct conn *c)
{
    return server_mqtt(conn_server(c));
}

static inline const struct mqtt_limits *
mqtt_limits_of(const struct conn *c)
{
    return &server_facts(conn_server(c))->mqtt;
}

/* Messages with QoS 1 or 2 that a client may have unacknowledged. */
static inline uint32_t
mqtt_flights_max(const struct conn *c)
{
    uint32_t limit = mqtt_limits_of(c)->in_flight;
    return limit < FLIGHTS_MAX ? limit : FLIGHTS_MAX;
}

/* ---- mqtt.c ---- */

/* Say why where the version can, and end it; what this returns ends the conn. */
MUST_USE enum err mqtt_fail(struct conn *c, struct mqtt_conn *m, uint8_t reason);
/* The same, and the log says why in these words. */
MUST_USE enum err mqtt_fail_with_text(struct conn *c, struct mqtt_conn *m, uint8_t reason,
                                      const char *why);

/* What both fronts do with a client's bytes, and at the end. */
MUST_USE enum err mqtt_receive(struct conn *c, struct str s);
void              mqtt_on_finishing(struct conn *c);

/* ---- web.c: over WebSocket (section 6) ---- */

MUST_USE enum err mqtt_web_receive(struct conn *c, struct str s);
void              mqtt_web_on_flush(struct conn *c, struct buf *out);
void              mqtt_web_on_finishing(struct conn *c);

/* ---- session.c ---- */

/* Another number at each call, at each start and at each broker. */
uint64_t             mqtt_random(struct mqtt_server *mqtt);
struct mqtt_session *mqtt_session_find(const struct mqtt_server *mqtt, struct str client);
/* By the hash of the client identifier. */
struct mqtt_session *mqtt_session_find_by_hash(const struct mqtt_server *mqtt, uint64_t hash);
/* NULL: there are as many as may be. */
struct mqtt_session *mqtt_session_new(struct mqtt_server *mqtt, struct str client);
/* The conn leaves its session, which stays for as long as it was to; without a will where none is
 * to be sent.  It may be gone when this returns. */
void mqtt_session_detach(struct conn *c, struct mqtt_conn *m, bool sends_will);
/* Carry out what is due of an absent client's session.  False: it is gone. */
bool mqtt_session_run_timers(struct mqtt_session *s);
void mqtt_session_drop_will(struct mqtt_session *s);
/* If its user may still publish there.  False: not now. */
bool mqtt_session_send_will(struct mqtt_session *s);
/* Of a will, its texts are copied. */
struct stored_will *mqtt_will_new(const struct stored_will *of);

/* It ends here alone: its records stay.  It is gone when this returns. */
void mqtt_session_forget(struct mqtt_session *s);
/* What it has seen is no more than what lies before its place in this log: that will do. */
void mqtt_session_update_seen(struct mqtt_session *s);

/* ---- restore.c ---- */

/* When a session ends whose client was away when the process began, by the wall clock. */
struct mono mqtt_restored_session_end(const struct mqtt_session *s);

/* ---- takeover.c ---- */

/* The owner of a session that another broker has packed; empty if that broker does not say. */
struct str mqtt_handover_owner(const struct handover *h);
/* Is it the record of a session whose client has been away for longer than its expiry? */
bool mqtt_record_has_expired(const struct server *s, const struct record *r);

/* ---- connect.c ---- */

/* BUSY: it stays where it is.  Others end the conn. */
MUST_USE enum err mqtt_connect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
/* Nothing where the version is not known. */
void mqtt_refuse_connect(struct conn *c, uint8_t version, uint8_t reason);

/* ---- publish.c ---- */

/* Does this identifier of QoS 2 wait for PUBREL? */
bool mqtt_is_awaiting_pubrel(const struct mqtt_session *s, uint16_t id);
void mqtt_set_awaiting_pubrel(struct mqtt_session *s, uint16_t id, bool on);

/* Why nobody may publish to it; 0: it is fine. */
uint8_t mqtt_topic_refusal(struct str topic);
/* As mqtt_connect(). */
MUST_USE enum err mqtt_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
void              mqtt_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id);
void              mqtt_on_publish_outcome(struct conn *c, uint64_t ref, const struct outcome *o);
/* A publish whose answer nobody waits for, such as that of a will. */
void mqtt_queue_ack(struct mqtt_conn *m, struct queued_ack ack);
static inline uint32_t
mqtt_queued_ack_count(const struct mqtt_conn *m)
{
    return (uint32_t)(m->ack_next - m->ack_first);
}

#endif
