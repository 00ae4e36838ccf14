/* owed.h - the topics in which a client's last retained message may not be the winner.
 *
 * MQTT cannot mark a message as outranked (core/types/types_retained.h).  So the session notes the
 * topic, and *owes* the client the winner, which deliver/winners.h sends.  A later message of the
 * topic that wins settles the debt as well.
 *
 * A session that has moved skips the messages that it got at its former broker.  The winner may be
 * among them, and lie after the loser in this log, so that the loser has no mark.  A retained
 * message is therefore *doubted* if the session has seen a higher stamp elsewhere.  The client gets
 * a further message only if the doubt proves true.
 *
 * The same holds whenever the client's messages differ from the log's: if it gets a message that
 * bypasses the disk, or if a winner is withheld because it counts as relayed or has expired on its
 * way.  So in each topic, either the client has followed the log, or the session has a note, and
 * compares it with the broker's value once no message of the topic waits for a disk.
 *
 * Retention may remove messages before the client has read them.  Their topics are unknown, so the
 * session notes their positions, and the client gets those that are still the value of a topic.
 *
 * One list of disturbed topics for the whole broker would not do.  A position in it means nothing
 * at another broker or after a restart, so each move with a debt would repeat all values.
 *
 * A session takes its topics along in a move or an orderly stop.  Beyond the limits, and after a
 * crash, it knows only that it owes something, and the client gets all its retained messages again.
 */
#ifndef FRONT_MQTT_OWED_H
#define FRONT_MQTT_OWED_H

#include "front/mqtt/mqtt.h"

enum {
    OWED_SESSION_BYTES_MAX = 2 << 20,
    OWED_BYTES_MAX         = 16 << 20,
    OWED_IMAGE_BYTES_MAX   = 64 << 10
};

struct owed_topic {
    struct list link;
    struct str  name;   /* in the same allocation */
    struct mark sent;   /* the last retained message that the client was sent, or 0 */
    uint64_t body_hash; /* if that message has bypassed the disk, since its copy has a new mark */
    uint64_t device;    /* mqtt_owed_device() of that message */
    bool     is_outranked;
};

enum owed_scope {
    OWED_LISTED,    /* only the listed topics */
    OWED_ALL_LATER, /* any topic, once no message waits for a disk */
    OWED_ALL,       /* any topic */
    OWED_REPEATING, /* deliver/retained.h is sending all topics, also the cleared ones */
};

/* The part of the log that retention has removed before the client read it. */
struct owed_removed {
    enum { REMOVED_NONE, REMOVED_NOTED, REMOVED_SENDING } state;
    uint64_t      from_lsn;    /* the client has had all messages below this lsn */
    uint64_t      upto_lsn;    /* it has missed the others below this one, */
    struct vector first, last; /* and these ranges of streams */
};

/* A session has this struct only while it owes something. */
struct mqtt_owed {
    enum owed_scope scope;
    struct map      by_name;
    struct list     outranked, doubted;
    size_t          bytes;
    uint64_t        last_order; /* no flight with a higher `order` carries one of the messages */
    struct vector   announced;  /* the heads of the peers when the debt began */
    struct mono     began;

    struct owed_removed removed;

    /* The other members belong to deliver/winners.c. */
    struct owed_topic *sought; /* the topic whose winner is being read, or NULL */
    uint64_t           serial; /* of that read */
    struct page       *page;   /* its result, with one reference; NULL until it arrives */
    struct loop_timer  timer;
};

/* How a message has reached the client: from the log or the store, or once more under its packet
 * id. */
enum owed_delivery { SENT_FROM_LOG, SENT_FROM_STORE, SENT_AGAIN };

/* Call this for each retained message that the client is sent, except through a share or a group.
 */
void mqtt_owed_on_sent(struct mqtt_session *s, const struct entry *e, enum owed_delivery delivery);
/* Call this for a retained message of the log that changes the value, but is not sent. */
void mqtt_owed_on_withheld(struct mqtt_session *s, struct str name);
/* Call this when a client resumes at `lsn`, which is 0 if it resumes by vector. */
void mqtt_owed_on_resume(struct mqtt_session *s, uint64_t lsn);
/* Call this for each gap.  The connection has resumed at `from_lsn`, which may be 0. */
void mqtt_owed_on_gap(struct mqtt_session *s, const struct entry *gap, uint64_t from_lsn);
/* Returns true if the current pass has to send this value, because retention has removed it. */
bool mqtt_owed_is_removed(const struct mqtt_session *s, const struct entry *e);
void mqtt_owed_forget_removed(struct mqtt_owed *owed);
/* Call this when all retained messages are repeated.  An image knows of a repeat only as a debt. */
void mqtt_owed_on_repeat(struct mqtt_session *s);
/* Returns true if an image of the session needs SESSION_OWES_WINNERS. */
bool mqtt_owed_has_debt(const struct mqtt_session *s);
/* Adds the owed topics to the image, if they are the whole debt and the client gets no further
 * message here. */
void mqtt_owed_list(const struct mqtt_session *s, struct session_image *image);
/* Gives a new session the debt of its image.  Call this after installing the flights. */
void mqtt_owed_install(struct mqtt_session *s, const struct session_image *image);
/* Call this with the flags of each further image that becomes part of the session. */
void mqtt_owed_on_image(struct mqtt_session *s, uint32_t flags);
/* Returns a number for the client whose birth or will the message is, or 0 if it is neither. */
uint64_t mqtt_owed_device(const struct entry *e);
/* Returns true if the client has seen messages elsewhere that this broker lacks. */
bool mqtt_owed_is_client_ahead(const struct mqtt_session *s);
void mqtt_owed_remove(struct mqtt_session *s, struct owed_topic *topic);
/* These two accept a session that owes nothing. */
void mqtt_owed_end_read(struct mqtt_session *s);
void mqtt_owed_free(struct mqtt_session *s);

#endif
