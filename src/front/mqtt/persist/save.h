/* save.h - keeps MQTT sessions on disk, so that they survive a restart and `kill -9`.
 *
 * Each session that outlives its connection has a note with its place in the log, the messages in
 * flight to the client, and the identifiers with QoS 2 that wait for PUBREL.  Each filter, will and
 * share has a note of its own.
 *
 * mqtt_save_later() is for changes that a crash may undo, such as an acknowledgement with QoS 1:
 * then the message is sent once more.  They are written a moment later.
 * mqtt_save_now() is for changes that the client relies on once it is told, such as a filter or
 * PUBREL.  From then on, everything for the client waits (mqtt_hold()) until the change is on disk.
 *
 * A publish with QoS 2 needs no note: the headers of the stored message say that its identifier
 * waits for PUBREL.  One note says where in the log the next start begins to search for such
 * messages.
 *
 * While the disk fails, sessions live in memory alone, and the broker retries the notes. */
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
    MQTT_HELD_BYTES      = 256 << 10, /* more waits for the disk: no more deliveries */
    SAVED_SESSION_FORMAT = 1,         /* of the note of a session */
};

/* A key is one of these letters, a name, a zero byte, and for SAVED_SESSION perhaps a filter. */
enum {
    SAVED_SESSION    = 'm', /* client */
    SAVED_WILL       = 'w', /* client */
    SAVED_SHARE      = 'g', /* $share/NAME/FILTER */
    SAVED_SEEN       = 'v', /* client: a place that no lsn says */
    SAVED_MEMBERSHIP = 't', /* $share/NAME/FILTER: what is known of its members elsewhere */
    SAVED_SEARCH_LSN = 'q', /* no name: mqtt_notes.received_lsn */
    SAVED_DELETION   = 'o', /* a line of mqtt_promises.over */
};

/* In the note of a session. */
enum {
    SESSION_NO_LOCAL         = 1,
    SESSION_RESENDS_RETAINED = 2,
    SESSION_LENT             = 4,
    SESSION_HAS_RECORD       = 8, /* at another broker alone: there is a record of it */
};

/* The last field in the note of a will.  Older releases do not write it, and leave the note behind
 * when they send or discard the will. */
enum { SAVED_WILL_IS_CURRENT = 1 };

/* In the note of a filter; the lowest two bits are its QoS. */
enum {
    FILTER_QOS                 = 3,
    FILTER_NO_LOCAL            = 4,
    FILTER_RETAIN_AS_PUBLISHED = 8,
    FILTER_WANTS_RETAINED      = 16,
};

/* Of a message in flight, in the note of its session; the rest is the place of its share. */
enum {
    FLIGHT_RECEIVED     = 1,
    FLIGHT_WANTS_PUBREC = 2,
    FLIGHT_RETAINED     = 4,
    FLIGHT_FLAGS        = 8,
};

/* What goes to another broker along with a session, in the words of these notes. */
enum {
    HANDOVER_FORMAT = 1,
    LENT_MS         = 60000, /* so long a broker keeps what another one took */
};

struct mqtt_saver {
    struct list later, now;        /* sessions with a change */
    struct list writing;           /* those whose clients wait for the note that is being written */
    struct list shares;            /* those whose place changed */
    struct buf  next;              /* notes that go before those of the sessions */
    struct buf  key, body;         /* of the note in the making */
    struct local_state_list *sent; /* being written, or to be tried again; one reference */
    uint64_t                 received_lsn; /* from there on the log is searched; 0: not at all */
    struct mono              received_at;  /* the last publish with QoS 2 */
    struct mono              later_at;     /* `later` is due */
    struct loop_timer        timer;
    bool                     has_failed, is_stopping;
    bool                     follows_orderly_stop; /* the last process has sent all of its wills */
};

void mqtt_saver_init(struct mqtt_server *h);
void mqtt_saver_fini(struct mqtt_server *h);

void mqtt_save_later(struct mqtt_session *s);
void mqtt_save_now(struct mqtt_session *s);
/* Everything for the client waits until the notes so far are on disk, such as the end of an earlier
 * session. */
void mqtt_save_await_commit(struct mqtt_session *s);
void mqtt_save_share(struct mqtt_server *h, struct mqtt_share *share);
/* The client has this filter, or lost it. */
void mqtt_save_subscription(struct mqtt_session *s, const struct subscription *w);
void mqtt_save_drop_subscription(struct mqtt_session *s, struct str filter);
void mqtt_save_will(struct mqtt_session *s);
/* Removes the note of the will, if there is one.  For a will that was discarded this happens at
 * once, since a start after a crash would publish it.  The note of a will that was sent stays a
 * moment longer, so that the message reaches the disk first. */
void mqtt_save_drop_will(struct mqtt_session *s, bool is_sent);
/* The session is over, and about to be freed. */
void mqtt_save_drop_session(struct mqtt_session *s);
/* The share is over. */
void mqtt_save_drop_share(struct mqtt_server *h, struct str name);
/* An empty body: it is forgotten. */
void mqtt_save_membership(struct mqtt_server *h, struct str share, struct str body);
/* Other brokers are to be told of an end, by this line; or they were. */
void mqtt_save_deletion(struct mqtt_server *h, struct str line, bool is_published);
/* The client publishes with QoS 2. */
void mqtt_save_on_qos2_publish(struct mqtt_session *s);

/* The fields of a note: numbers and texts, taken out in the order in which they were put in. */
void       mqtt_field_put(struct buf *b, uint64_t value);
void       mqtt_field_put_text(struct buf *b, struct str s);
uint64_t   mqtt_field_get(struct str *from); /* 0 where there is none */
struct str mqtt_field_get_text(struct str *from);

/* Moves what may not leave yet from the conn's output to m->held: it waits for a note, or for the
 * session's filters. */
void mqtt_hold(struct conn *c, struct mqtt_conn *m);
/* Would what is written now be held? */
bool mqtt_is_holding(const struct mqtt_conn *m);
/* May shared bytes (front/shared_output.h) leave now?  Not while packets are held, nor in frames.
 */
bool mqtt_may_send_cached(const struct mqtt_conn *m);
/* All filters are there. */
void mqtt_release(struct mqtt_session *s);
/* Another broker keeps what s->replica.serial says, or the client waits for that no longer. */
void mqtt_save_on_replica_done(struct mqtt_session *s);
/* Behind what was written; it waits as that does. */
void mqtt_write_large(struct conn *c, struct mqtt_conn *m, const struct large_body *body);
/* The conn is over: drops what it held back. */
void mqtt_held_drop(struct conn *c, struct mqtt_conn *m);

#endif
