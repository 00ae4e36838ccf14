/* take.h - the calls between the server and the MQTT front for clients that move between brokers.
 *
 * MQTT cannot call core directly, so the server passes these calls on.  There are three groups: a
 * client connects here, and this broker fetches its session; a client connects elsewhere, and this
 * broker hands its session over; and the preparations that let clients resume after this broker has
 * died.  core/takeover/takeover.h describes the protocol between the brokers.
 *
 * The server implements the functions named server_*, and MQTT implements those named mqtt_*. */
#ifndef FRONT_TAKE_H
#define FRONT_TAKE_H

#include "base/err.h"
#include "core/types/types_compare.h"
#include "core/types/types_take.h"

struct conn;
struct mqtt_server;
struct server;

/* ---- a client has connected here: front/mqtt/cluster/takeover.c ---- */

struct take_args {
    uint64_t           key;      /* the hash of the client id */
    struct str         records;  /* key prefixes of the records to read, one on each line */
    bool               is_clean; /* the client's session ends, wherever it is */
    bool               is_here;  /* the client has another connection here, so no broker is asked */
    struct client_user user;
};
/* Asks the other brokers for the session of the client on `c`, and sets *stamp to the Lamport time
 * of the connection.  Returns:
 *
 *   OK        the brokers are being asked, and a call of mqtt_taken() follows
 *   NOTFOUND  no broker is asked: there is none, one is too old, or `is_here` is set
 *   LIMIT     no broker is asked, because too many clients are waiting for answers */
MUST_USE enum err server_take(struct conn *c, const struct take_args *args, uint64_t *stamp);

/* Everything that the cluster knows of a client that has just connected. */
struct taken {
    uint64_t                 stamp;   /* Lamport time of the connection */
    const struct handover   *session; /* the session from another broker; NULL: none has one */
    const struct record_set *records; /* the client's records, or NULL */
    /* The answers are incomplete, so an old will may still arrive. */
    bool is_alone;
};
/* Delivers the result of server_take().  `err` is OK, or STALE if the client has connected again
 * meanwhile.  `taken` is borrowed for the call, but its session and records are blobs, of which
 * MQTT may keep references.  Like a front's answer() callback, this function only writes output or
 * asks for the conn to be resumed; it starts no other work. */
void mqtt_taken(struct conn *c, enum err err, const struct taken *taken);

/* ---- a client has connected to another broker: front/mqtt/cluster/handover.c ---- */

struct handover_request {
    /* The hash of the client id; Lamport time of the new connection. */
    uint64_t           key, stamp;
    bool               is_clean; /* the client's session ends */
    bool               is_late; /* the client is connected there already, so its will is not sent */
    struct client_user user;
};
/* This broker's answer.  Its pointers are borrowed until MQTT packs the next session. */
struct handover_reply {
    struct handover what;          /* names its messages by their lsns */
    uint64_t        lsn;           /* the client's position in this log; 0: what.seen has it */
    bool            has_published; /* the other broker must wait for publishes, such as the will */
};
/* Closes the client's connection to this broker and fills *reply with its session, with a refusal,
 * or with HANDOVER_NOTHING.  Returns BUSY if the log cannot take the client's will or records now;
 * the caller repeats the call soon. */
MUST_USE enum err mqtt_server_hand_over(struct mqtt_server *h, const struct handover_request *d,
                                        struct handover_reply *reply);

/* ---- resuming after the death of a broker: front/mqtt/cluster/checkpoint.h ---- */

/* Receives the result of server_read_records().  `records` is borrowed; NULL: the read failed. */
typedef void records_found(void *ctx, const struct record_set *records);
/* Reads the records whose keys begin with one of the lines of `prefixes` in the background, and
 * calls `found` on the loop's thread, unless the server has closed by then. */
void server_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx);
/* Is this broker the coordinator? */
bool server_leads(const struct server *s);
/* Has the broker with this origin been unreachable for at least `ms`? An empty origin asks whether
 * any broker has. */
bool server_is_lost(const struct server *s, struct str origin, uint64_t ms);

/* Counts of the calls of server_publish_own() since the start, which number the publishes from 1.
 * `taken` is the number of the last publish that the server accepted. */
struct own_publishes {
    uint64_t taken;
    /* The publishes up to this number are on disk, or lost because it was full. */
    uint64_t answered;
    uint64_t lost; /* the number of the last publish that was lost; 0: none */
};
struct own_publishes server_own_publishes(const struct server *s);
/* Returns this broker's origin: its "host:port", as written in its streams. */
struct str server_origin(const struct server *s);
/* Returns the random number that identifies this process.  The other brokers know it too. */
uint64_t server_nonce(const struct server *s);
/* Does the cluster have other brokers, reachable or not, that could take over clients? */
bool server_has_others(const struct server *s);
/* Fills `seen` with the vector of the messages before `lsn`, and sets *stamp to the highest stamp
 * of the whole log.  Returns false if that part of the log is no longer in memory.  During the
 * start, the function reads such a position from the disk instead. */
MUST_USE bool server_vector_at(struct server *s, uint64_t lsn, struct vector *seen,
                               uint64_t *stamp);
/* Sends the position `lsn` to the other brokers as this broker's checkpoint.  Returns false if that
 * part of the log is not in memory. */
MUST_USE bool server_announce_checkpoint(struct server *s, uint64_t lsn);
/* Sends a QoS 2 replica to the linked peers.  When a peer keeps it, the server calls
 * mqtt_server_on_replicated().  Returns false if no peer that can keep replicas is linked. */
MUST_USE bool server_send_qos2_replica(struct server *s, const struct client_replica *spare);
/* Returns a counter that rises whenever a link opens.  The new peer has no QoS 2 replicas yet. */
uint64_t server_link_ups(const struct server *s);
/* Fills `seen` and *stamp with the last usable checkpoint of the broker process that wrote the
 * session record `r`. `nonce` names that process; it is 0 if the record does not.  Returns false if
 * no such checkpoint is known. */
MUST_USE bool server_find_checkpoint(const struct server *s, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);

#endif
