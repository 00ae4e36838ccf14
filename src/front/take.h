/* take.h - clients that move between brokers, between the server and MQTT:
 * core/takeover/takeover.h. */
#ifndef FRONT_TAKE_H
#define FRONT_TAKE_H

#include "base/err.h"
#include "core/types/types_compare.h"
#include "core/types/types_take.h"

struct conn;
struct mqtt_server;
struct server;

/* ---- a client came here ---- */

struct take_args {
    uint64_t           key;      /* a hash of its name */
    struct str         records;  /* their keys begin like one of these lines */
    bool               is_clean; /* its session ends, wherever it is */
    bool               is_here;  /* it was connected here before: nobody else is asked */
    struct client_user user;
};
/* OK: mqtt_taken() follows.  NOTFOUND: there are no other brokers, or not all of them can answer.
 * LIMIT: too many clients wait.  *stamp as in struct taken. */
MUST_USE enum err server_take(struct conn *c, const struct take_args *args, uint64_t *stamp);

/* All that is known of a client that has just connected. */
struct taken {
    uint64_t                 stamp;    /* when it did, as Lamport time */
    const struct handover   *session;  /* from another broker; NULL: none has one */
    const struct record_set *records;  /* its rows */
    bool                     is_alone; /* an old will may come yet */
};
/* Borrowed for the call, but for blobs, of which references may be kept.  STALE: the client has
 * connected to another broker meanwhile.  As answer() of a front: it only writes. */
void mqtt_taken(struct conn *c, enum err err, const struct taken *taken);

/* ---- a client came to another broker: front/mqtt/cluster/handover.c ---- */

struct handover_request {
    uint64_t           key, stamp; /* ... at this Lamport time */
    bool               is_clean;   /* its session ends */
    bool               is_late;    /* it is connected there: no will is sent */
    struct client_user user;
};
/* What is left of it here; borrowed until the next call. */
struct handover_reply {
    struct handover what;          /* messages by their lsns */
    uint64_t        lsn;           /* its place in this log; 0: what.seen is */
    bool            has_published; /* what concerns it, such as its will */
};
/* BUSY: ask again soon. */
MUST_USE enum err mqtt_server_hand_over(struct mqtt_server *h, const struct handover_request *d,
                                        struct handover_reply *reply);

/* ---- where clients go on if a broker dies: front/mqtt/cluster/checkpoint.h ---- */

/* Of records whose keys begin like one of these lines; NULL: they cannot be read.  Borrowed. */
typedef void records_found(void *ctx, const struct record_set *records);
void server_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx);
/* Is this broker the coordinator? */
bool server_leads(const struct server *s);
/* Was the broker with this origin out of reach for so long?  Empty: any. */
bool server_is_lost(const struct server *s, struct str origin, uint64_t ms);

/* Publishes by server_publish_own(), counted since the start. */
struct own_publishes {
    uint64_t taken;
    uint64_t answered; /* so many of them are on disk, or lost: it was full */
    uint64_t lost;     /* the last one that was; 0: none */
};
struct own_publishes server_own_publishes(const struct server *s);
/* "host:port" of this broker, as in its streams. */
struct str server_origin(const struct server *s);
/* Another random number at each start; other brokers know it as well. */
uint64_t server_nonce(const struct server *s);
/* Are there brokers that could take clients over? */
bool server_has_others(const struct server *s);
/* What lies before an lsn, and the highest stamp there.  False: only the disk knows. */
MUST_USE bool server_vector_at(struct server *s, uint64_t lsn, struct vector *seen,
                               uint64_t *stamp);
/* Other brokers hear of it.  False: not now. */
MUST_USE bool server_announce_checkpoint(struct server *s, uint64_t lsn);
/* Others keep it in case this one dies; mqtt_server_on_replicated() follows.  False: nobody is
 * linked. */
MUST_USE bool server_send_qos2_replica(struct server *s, const struct client_replica *spare);
/* Rises when a link opens: that peer has no spares yet. */
uint64_t server_link_ups(const struct server *s);
/* What the process with this nonce told that wrote the record; 0: it does not say which.  False:
 * nothing is known. */
MUST_USE bool server_find_checkpoint(const struct server *s, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);

#endif
