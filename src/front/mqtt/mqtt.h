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
#include "front/mqtt/persist/notes.h"
#include "front/mqtt/owner.h"
#include "front/mqtt/past.h"
#include "front/mqtt/cluster/places.h"
#include "front/mqtt/cluster/promises.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/cluster/spare.h"
#include "front/mqtt/subscribe.h"
#include "front/mqtt/sys.h"
#include "front/mqtt/share/teams.h"
#include "front/mqtt/cluster/twice.h"
#include "front/mqtt/cluster/wills.h"
#include "front/mqtt/wishes.h"
#include "front/take.h"

enum {
    MQTT_ALIASES_MAX = 32, /* in each direction: 0x94 */
};
#define MQTT_NEVER_ENDS UINT32_MAX /* a session's expiry */

/* ---- a session ---- */

struct kept_will {
    struct str topic, headers, body, user; /* lie behind it; in whose name it is published */
    uint32_t   delay_s;
};

struct mqtt_session {
    struct server       *server;
    struct str           client; /* its identifier; lies behind it */
    uint64_t             hash;
    uint64_t             id;   /* random: that of another session of the client is another */
    struct conn         *conn; /* NULL: the client is away */
    struct wishes        wishes;
    struct wishes        shared;    /* by the whole text, with $share */
    struct wishes        finishing; /* filters that only what is in flight may still need */
    struct retained_run *retained;  /* NULL: none are to be sent */
    struct mqtt_past     past;
    struct flights       flights;
    uint8_t             *received; /* a bit for each identifier that waits for PUBREL; or NULL */
    uint32_t             received_count;
    struct list          late; /* publishes of earlier conns without an answer: twice.h */
    uint32_t             expiry_s;
    bool                 has_no_local; /* among its filters, now or before */
    uint64_t             lsn;          /* while it is away: from there on nothing was sent to it */
    struct vector        seen;         /* while is_moved: it goes on behind this ... */
    uint64_t             seen_stamp;   /* ... as behind a cursor */
    uint64_t             stamp; /* when its client connected, as Lamport time; 0: not known */
    struct kept_will    *will, *birth;     /* NULL: none; what its client said last on that topic */
    struct mono          will_at, ends_at; /* while it is away */
    struct loop_timer    timer;
    struct wall          left;            /* when it went away; of a session that the disk told */
    uint64_t             sure_lsn;        /* messages of QoS 0 before it count as sent */
    uint64_t             received_lsn;    /* its note knows of the client's publishes before it */
    struct list          noting, writing; /* in lists of mqtt_notes */
    struct list          sys;             /* in mqtt_sys.readers */
    struct list          promising, willing; /* in mqtt_promises.due, mqtt_wills.due */
    struct mqtt_place    place;              /* where it goes on if this broker dies */
    struct mqtt_spare    spare;
    uint64_t             known_stamp; /* publishes of its client at other brokers: twice.h */
    uint64_t             will_id;     /* in the key of its will; 0: it is to have no record */
    bool                 is_willed;   /* there is one */
    bool                 is_promised; /* there is a record of it */
    uint64_t             promised;    /* own_publishes.taken with its last record */
    bool                 is_urgent;   /* `noting` is in mqtt_notes.now */
    bool                 is_writing;  /* its note is being written */
    bool                 is_noted;    /* it has a note */
    bool                 has_noted_will;
    bool                 has_noted_seen;
    bool                 is_moved;    /* from another broker, and not yet where `lsn` says it all */
    bool                 is_recalled; /* from a note, and its client did not come back yet */
    bool                 is_lent;     /* another broker has it; this is left in case that dies */
    bool                 resends_retained;
    bool                 came_alone;  /* while a broker was out of reach: wills.c */
    bool                 owes_birth;  /* its client's state is to be said once more */
    uint64_t             birth_stamp; /* of `birth`, at least; 0: it said none */
    struct mono          came;
    struct mqtt_owner    owner;
};

/* ---- a connection ---- */

/* What is to be said of a publish, in the order in which they came. */
struct ack {
    enum mqtt_type type; /* PUBACK, PUBREC; MQTT_WILL: nothing */
    uint16_t       id;
    uint8_t        reason;
    bool           is_known; /* else it waits for the disk */
    bool           has_failed;
    bool           is_repeated; /* it waits for a publish of an earlier conn: twice.h */
};

/* Messages that a client may have, to be sent again to it; see deliver.c. */
struct again {
    struct flight *at; /* NULL: all is done */
    uint32_t       next, count;
    uint64_t       last;  /* lsn of the last message that is to be sent again; 0: there is none */
    uint64_t       until; /* the lsn from which on all is new to the client */
    bool           goes_back; /* a share had sent some from behind `until`: first come all of these,
                               * then what is new, from `until` on */
};

/* Do all filters ask for QoS 0, and the client for nothing of its own?  Then what one such client
 * is sent is what each other gets that has the same filters; runs.h. */
struct alike {
    uint64_t  lsn; /* from there on */
    enum face face;
    bool      is_known, is_so;
};

struct mqtt_conn {
    struct mqtt_session *session;    /* NULL: not connected yet, or over */
    struct sub          *sub;        /* NULL: the session has no filters */
    struct buf           in;         /* not taken yet */
    struct websocket    *web;        /* NULL: none is around it */
    size_t               web_framed; /* bytes of conn_out() that are in frames */
    size_t               free;       /* ... and behind them, that wait for no note */
    struct buf           held;       /* written, and waits for a note: notes.h */
    struct long_body     held_long;  /* of them the last long one; blob NULL: none */
    size_t               held_long_at;
    size_t               held_sure; /* of these, for the one that is being written */
    struct buf          *long_in;   /* `in`, if a long PUBLISH is carried out from there; or NULL */
    struct arrival      *arrival;   /* of a CONNECT: arrive.c */
    struct asked        *asked;     /* a SUBSCRIBE or UNSUBSCRIBE that takes several turns... */
    size_t               asked_bytes; /* ... and is so long */
    struct joining      *joining;     /* the session's filters come back; NULL: all are there */
    struct ack          *due;         /* a ring; both numbers only rise; index = number % due_cap */
    uint64_t             due_first, due_next;
    uint32_t             due_cap;
    struct again         again;                /* while is_again */
    struct str          *alias_in, *alias_out; /* topics of the numbers from 1 on; or NULL */
    uint16_t             alias_out_count, alias_out_max;
    struct mono          heard;
    uint32_t             keep_alive_ms;    /* 0: never */
    uint32_t             bytes_max;        /* of a packet to the client */
    uint32_t             quota, quota_max; /* messages that may be in flight to the client */
    uint32_t             unfinished;       /* publishes of the client with QoS 1 and 2 */
    uint8_t              version;
    uint8_t              fails_with; /* resume() ends the conn for this reason; 0: it does not */
    bool                 is_bridge, is_paused;
    bool                 has_refused; /* a message of the client; the log tells of the first */
    bool                 is_again; /* ... and `sub` has the filters in session.finishing as well */
    struct alike         alike;
};

/* What all conns share: memory for one call, and the sessions by client. */
struct mqtt_home {
    struct server       *server;
    struct map           sessions, shares;
    uint32_t             shares_made;
    uint64_t             randoms;   /* that were made */
    uint64_t             questions; /* for retained messages */
    struct mqtt_counts   counts;    /* but for `sessions`, which are counted above */
    struct buf           text, payload, own_properties;
    struct wanted        wanted;
    struct mqtt_notes    notes;
    struct mqtt_promises promises;
    struct mqtt_places   places;
    struct mqtt_wills    wills;
    struct mqtt_teams    teams;
    struct mqtt_spares   spares;
    struct mqtt_twice    twice;
    struct mqtt_sys      sys;
    struct mqtt_denials  denials;
};

static inline struct mqtt_home *
mqtt_home_of(const struct conn *c)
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
MUST_USE enum err mqtt_fail_since(struct conn *c, struct mqtt_conn *m, uint8_t reason,
                                  const char *why);

/* What both fronts do with a client's bytes, and at the end. */
MUST_USE enum err mqtt_take(struct conn *c, struct str s);
void              mqtt_finishing(struct conn *c);

/* ---- web.c: over WebSocket (section 6) ---- */

MUST_USE enum err mqtt_web_bytes(struct conn *c, struct str s);
void              mqtt_web_leaving(struct conn *c, struct buf *out);
void              mqtt_web_finishing(struct conn *c);

/* ---- session.c ---- */

/* Another number at each call, at each start and at each broker. */
uint64_t             mqtt_random(struct mqtt_home *h);
struct mqtt_session *mqtt_session_find(const struct mqtt_home *h, struct str client);
/* By the hash of the client identifier. */
struct mqtt_session *mqtt_session_of(const struct mqtt_home *h, uint64_t hash);
/* NULL: there are as many as may be. */
struct mqtt_session *mqtt_session_new(struct mqtt_home *h, struct str client);
/* The conn leaves its session, which stays for as long as it was to; without a will where none is
 * to be sent.  It may be gone when this returns. */
void mqtt_session_leave(struct conn *c, struct mqtt_conn *m, bool sends_will);
/* Carry out what is due of an absent client's session.  False: it is gone. */
bool mqtt_session_tend(struct mqtt_session *s);
void mqtt_session_drop_will(struct mqtt_session *s);
/* If its user may still publish there.  False: not now. */
bool mqtt_session_send_will(struct mqtt_session *s);
/* Of a will, its texts are copied. */
struct kept_will *mqtt_will_new(const struct kept_will *of);

/* It ends here alone: its records stay.  It is gone when this returns. */
void mqtt_session_forget(struct mqtt_session *s);
/* What it has seen is no more than what lies before its place in this log: that will do. */
void mqtt_session_settle_seen(struct mqtt_session *s);

/* ---- recall.c ---- */

/* When a session ends whose client was away when the process began, by the wall clock. */
struct mono mqtt_recalled_end(const struct mqtt_session *s);

/* ---- arrive.c ---- */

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
bool mqtt_is_received(const struct mqtt_session *s, uint16_t id);
void mqtt_set_received(struct mqtt_session *s, uint16_t id, bool on);

/* Why nobody may publish to it; 0: it is fine. */
uint8_t mqtt_topic_refusal(struct str topic);
/* As mqtt_connect(). */
MUST_USE enum err mqtt_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
void              mqtt_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id);
void              mqtt_answer(struct conn *c, uint64_t ref, const struct outcome *o);
/* A publish whose answer nobody waits for, such as that of a will. */
void mqtt_expect(struct mqtt_conn *m, struct ack ack);
static inline uint32_t
mqtt_due_count(const struct mqtt_conn *m)
{
    return (uint32_t)(m->due_next - m->due_first);
}

#endif
