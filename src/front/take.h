/* take.h - the calls between the server and the MQTT front for clients that move between brokers.
 *
 * MQTT cannot call core directly, so the server passes these calls on.  There are three groups: a
 * client connects here, and this broker fetches its session; a client connects elsewhere, and this
 * broker hands its session over; and the preparations that let clients resume after this broker has
 * died.  core/takeover/takeover.h describes the protocol between the brokers.
 *
 * The server implements the functions named server_*, and MQTT implements those named mqtt_*.
 *
 * All functions run on the loop's thread.  The comments describe the engine `embedded`.  With the
 * engine `jetstream`, server_has_others() is always false and sessions move through
 * session_store.h: server_take() only tells the other brokers to close the client's old connection,
 * and returns NOTFOUND. Do not call server_read_message() there, nor the functions that send or
 * find checkpoints and replicas. */
#ifndef FRONT_TAKE_H
#define FRONT_TAKE_H

#include "base/err.h"
#include "core/types/types_compare.h"
#include "core/types/types_take.h"

struct conn;
struct frame_place;
struct mqtt_server;
struct server;

/* ---- a client has connected here: front/mqtt/control/takeover.c ---- */

struct take_args {
    uint64_t key; /* hash64() of the client id */
    /* Key prefixes of the records to read, one on each line.  The text is copied, and a CHECK
     * limits it to RECORD_KEY_BYTES_MAX bytes. */
    struct str         records;
    bool               is_clean; /* the client's session ends, wherever it is */
    bool               is_here;  /* the client has another connection here, so no broker is asked */
    struct client_user user;
    /* Reads the records even if the cluster has no other broker any more. */
    bool has_foreign_sessions;
    bool is_claimed; /* the session store decides who has the client (session_store.h) */
};
/* Asks the other brokers for the session of the client on `c`.  A second call for a
 * connection must have `is_here`, and announces the client again with a new stamp.
 * Whatever the result, it sets *stamp to the Lamport time of the connection.  Returns:
 *
 *   OK        the brokers are being asked; a call of mqtt_taken() follows, unless `c` closes first
 *   NOTFOUND  no broker is asked: the cluster has no other, a reachable one is of a release
 *             without TAKE, or `is_here` is set
 *   LIMIT     no broker is asked, because TAKES_MAX clients are waiting for answers
 *
 * After NOTFOUND or LIMIT, no records are read and mqtt_taken() is not called.  The client connects
 * with the session that this broker has, if any.
 *
 * After OK, the wait lasts at most TAKE_MS + TAKE_STORE_MS (3.5 s), plus the time to read the
 * records.  mqtt_taken() is never called for `c` inside this call.  It may be called inside it,
 * with STALE, for an earlier connection of the same client that is still waiting. */
MUST_USE enum err server_take(struct conn *c, const struct take_args *args, uint64_t *stamp);
/* Tells core that the connection has ended.  If its take is still running, core cancels the take.
 * Otherwise core removes the client from its list of connected clients, which it announces to a
 * peer whenever a link opens.  The server calls this function for every connection that closes.  It
 * does nothing if server_take() was never called for the connection, and a second call does nothing
 * either. */
void server_take_drop(struct conn *c);

/* Everything that the cluster knows of a client that has just connected. */
struct taken {
    /* Lamport time of the connection.  It replaces the one from server_take(), and may be
     * higher. */
    uint64_t stamp;
    /* The best answer: the session, a lent copy or replica of it, or a denial.  NULL: no broker has
     * anything. */
    const struct handover *session;
    /* The client's records, or NULL.  If there is a `session`, they include the ended ones. */
    const struct record_set *records;
    /* Some broker did not answer, or a message that the client needs did not arrive here in time.
     * So the will of the client's previous connection may still reach this broker's log later,
     * although the client is connected again. */
    bool       is_alone;
    struct str ends; /* client_taken.ends, which is valid only during mqtt_taken() */
};
/* Delivers the result of server_take().  `err` is OK, or STALE if the client has connected again
 * meanwhile.  `taken` is borrowed for the call, but its session and records are blobs, of which
 * MQTT may keep references.  Like a front's answer() callback, this function only writes output or
 * asks for the conn to be resumed; it starts no other work. */
void mqtt_taken(struct conn *c, enum err err, const struct taken *taken);

/* ---- a client has connected to another broker: front/mqtt/control/handover.c ---- */

struct handover_request {
    /* `key` is the hash of the client id, and `stamp` is the Lamport time of the new connection.
     * The stamp 0 only asks whether the client is still connected here. */
    uint64_t           key, stamp;
    bool               is_clean; /* the client's session ends */
    bool               is_late; /* the client is connected there already, so its will is not sent */
    struct client_user user;
    uint64_t           confirmed_against; /* see struct client_asked */
};
/* This broker's answer.  Its pointers refer to MQTT's memory, so use or copy them before the next
 * call into MQTT. */
struct handover_reply {
    struct handover what; /* names its messages by their lsns */
    /* The client's position in this broker's log, or 0 if the vector what.seen gives the position
     * instead. */
    uint64_t lsn;
    /* This broker may have published the client's will or records.  The other broker must have
     * those messages on its disk before it answers the client. */
    bool has_published;
    /* If this is not 0, nothing is handed over until the other broker has confirmed its request;
     * see struct client_given. */
    uint64_t doubted_stamp;
    /* See struct client_given.  Both are valid until the next call. */
    struct str           records;
    const struct vector *ends;
};
/* Answers another broker's request `d` for a session, and overwrites *reply.  Unless it refuses,
 * the function closes the client's connection to this broker, and sends or drops its will.  It
 * returns OK with one of these values in reply->what.kind:
 *
 *   HANDOVER_SESSION  the session, of which this broker keeps a lent copy for a minute
 *   HANDOVER_LENT     the lent copy of a session that was handed over before
 *   HANDOVER_NOTHING  there is no session for this user here, or it has ended with this call
 *   HANDOVER_NEWER    refusal: the client connected here at d->stamp or later
 *   HANDOVER_DENIED   refusal: the session belongs to another user
 *
 * It returns BUSY if the log cannot take the client's will or records now, or if a QoS 2 publish of
 * the client is on its way to the disk.  The connection may be closed already; ignore *reply, and
 * repeat the call soon.  It returns MORE, and does nothing, for a restored session until the broker
 * has caught up, while the client's connection drains (drain.h), and while a CONNECT of the client
 * is about to be accepted here; repeat the call then.  The function publishes, so it must not be
 * called while core's effects are being carried out. */
MUST_USE enum err mqtt_server_hand_over(struct mqtt_server *h, const struct handover_request *d,
                                        struct handover_reply *reply);

/* ---- resuming after the death of a broker: front/mqtt/cluster/checkpoint.h ---- */

/* Receives the result of server_read_records().  `records` is borrowed; NULL: the read failed. */
typedef void records_found(void *ctx, const struct record_set *records);
/* Reads the records whose keys begin with one of the lines of `prefixes`, which is copied.  The
 * function calls `found` with `ctx` once, on the loop's thread, unless the server has closed by
 * then.  The caller must limit its running reads: see BACKGROUND_READS_MAX (server/core_access.h).
 * A read cannot be cancelled, so `ctx` must stay valid until `found` is called or the server has
 * closed. */
void server_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx);
/* Receives the result of server_read_message().  `message` is borrowed.  It is NULL if there is no
 * such message, or if the read failed. */
typedef void message_found(struct server *s, const void *blob, const struct entry *message);
/* Reads the state message of `topic` that has place.mark, and lies at or after place.lsn, in the
 * same way.  The result is NULL if an ordinary message has followed it on that topic.  If the state
 * message is gone, the function reads the topic's retained message instead.  `topic` is copied. The
 * server keeps a reference to `blob` (base/blob.h) during the read, and passes it to `found`. */
void server_read_message(struct server *s, struct str topic, struct located place,
                         message_found *found, void *blob);
/* Is this broker the coordinator? */
bool server_leads(const struct server *s);
/* Returns true if the member with this origin ("host:port") is unreachable now, and has not been
 * heard from for at least `ms` milliseconds.  Only the time since this process started counts.  The
 * result is false for a reachable member and for this broker itself, even if `ms` is 0.  An origin
 * that belongs to no member counts as silent since this process started.  With an empty origin, the
 * function returns true if any member is lost in this sense. */
bool server_is_lost(const struct server *s, struct str origin, uint64_t ms);
/* Returns the nonce of the process that runs at the member with this origin.  Returns 0 if there is
 * no such member, if it is unreachable, or if it is this broker. */
uint64_t server_process_at(const struct server *s, struct str origin);

/* Returns this broker's origin: its "host:port", as written in its streams.  The text is valid as
 * long as the server. */
struct str server_origin(const struct server *s);
/* Returns the random number that identifies this process.  The other brokers know it too. */
uint64_t server_nonce(const struct server *s);
/* Does the cluster have other brokers, reachable or not, that could take over clients? */
bool server_has_others(const struct server *s);
/* As server_has_others(), but also counts a forgotten broker, which rejoins when it starts. */
bool server_may_have_peers(const struct server *s);
/* Returns the number of members, reachable or not, whose address is lower than this broker's.
 * Brokers that know the same members have different ranks, which are below MEMBERS_MAX. */
uint32_t server_member_rank(const struct server *s);
/* Does this broker have the message, or is a broker in reach known to have it? */
bool server_can_get(const struct server *s, struct mark m);
/* Has retention removed the message here, together with all earlier ones of its stream? */
bool server_has_removed(const struct server *s, struct mark m);
/* Fills `seen`, an initialised and empty vector, with the vector of the messages before `lsn`, and
 * returns true.  Returns false if `lsn` is 0, lies beyond server_lsn(), or lies before the
 * journal's tail, the part of the log that is in memory.  There is one exception: while the broker
 * is starting and the reader's thread does not run yet, the function looks up a position outside
 * the tail on the disk, and blocks meanwhile.  In every case it sets *stamp to the highest stamp of
 * the whole log. */
MUST_USE bool server_vector_at(struct server *s, uint64_t lsn, struct vector *seen,
                               uint64_t *stamp);
/* Makes the position `lsn` this broker's checkpoint, and sends it to the linked peers and to those
 * that link later.  Returns false and does nothing if `lsn` lies before the journal's tail or
 * beyond server_lsn(). */
MUST_USE bool server_announce_checkpoint(struct server *s, uint64_t lsn);
/* Sends a copy of the QoS 2 replica `spare` to the linked peers, except those that have more than 3
 * MiB of replicas unacknowledged.  When a peer keeps it, the server calls
 * mqtt_server_on_replicated(); that call may never come, so the caller needs a timeout.  Returns
 * false if no peer that can keep replicas is linked. */
MUST_USE bool server_send_qos2_replica(struct server *s, const struct client_replica *spare);
/* Returns the replica that another broker has sent of the client `key`, if it stems from a
 * connection before the one with this stamp; or else NULL.  Use it before the next call of the
 * server. */
const struct handover *server_earlier_replica(struct server *s, uint64_t key, uint64_t stamp);
/* Returns a counter that rises whenever a link opens.  The new peer has no QoS 2 replicas yet. */
uint64_t server_link_ups(const struct server *s);
/* Finds the position at which a client resumes after its broker has died.  `r` is the client's
 * session record, and `nonce` names the process of the peer that wrote it; pass 0 if the record
 * names none.  The position is that process's last usable checkpoint.  A checkpoint is usable once
 * all messages before it are on this broker's disk.
 *
 * The function raises `seen`, which the caller has initialised, to the checkpoint, and sets *stamp
 * to the checkpoint's stamp.  Returns false if no such checkpoint is known, or if `seen` cannot
 * hold it.  broker_find_checkpoint() in core/takeover/takeover.h has the details. */
MUST_USE bool server_find_checkpoint(const struct server *s, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);
/* These list the usable checkpoints that have come from peers, and take back one that an earlier
 * process has saved.  core/takeover/checkpoint.h has the details. */
void server_visit_checkpoints(const struct server *s,
                              void (*visit)(void *ctx, const struct frame_place *p), void *ctx);
void server_restore_checkpoint(struct server *s, const struct frame_place *p);
/* These do the same for the replicas of brokers that are out of reach; see
 * core/takeover/qos2_replica.h. */
void server_visit_orphaned_replicas(const struct server *s,
                                    void (*visit)(void *ctx, const struct orphaned_replica *r),
                                    void *ctx);
void server_restore_replica(struct server *s, const struct orphaned_replica *r);

#endif
