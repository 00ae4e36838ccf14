/* types_take.h - the data that brokers exchange when a client moves from one broker to another.
 * core/takeover/takeover.h describes the protocol.
 *
 * A "take" is the new broker's search for the client's session.  Core identifies a client by its
 * key, the hash of its client id.  Of a session, core understands the position in the log and the
 * unacknowledged messages, because it must translate them between the logs of two brokers.  The
 * rest is an opaque body, which the old broker's protocol front writes and the new broker's front
 * reads. */
#ifndef CORE_TYPES_TYPES_TAKE_H
#define CORE_TYPES_TYPES_TAKE_H

#include "base/err.h"
#include "core/types/types_store.h"

enum {
    HANDOVER_SENT_MAX       = 4096, /* most unacknowledged messages in a handover */
    HANDOVER_BODY_BYTES_MAX = 512 << 10,
};

enum handover_kind {
    /* The broker has no session to hand over, for example because the request has ended it.  A
     * relaying broker also sends this in the name of a broker that it cannot reach. */
    HANDOVER_NOTHING,
    /* A copy that may be out of date: the remains of a session that another broker took over, or a
     * QoS 2 replica.  Core prefers an answer with the session itself, or a denial. */
    HANDOVER_LENT,
    HANDOVER_SESSION,
    /* Refusal: the client's connection to the answering broker is the newer one.  It also replaces
     * HANDOVER_DENIED on a link to an older release. */
    HANDOVER_NEWER,
    HANDOVER_DENIED, /* refusal: the session belongs to another user, whose name is the body */
    HANDOVER_KIND_COUNT
};

/* The user as whom a client has logged in. */
struct client_user {
    /* A hash of the user name; 0: unknown, because an older release sent or relayed the TAKE. */
    uint64_t key;
    /* The user is an administrator; front/mqtt/owner.h says what that allows. */
    bool is_admin;
};

/* One broker's answer to the question what it has of a client's session. */
struct handover {
    enum handover_kind kind;
    /* Lamport time at which the client connected to the session's last broker; 0 in a denial. */
    uint64_t stamp;
    /* A message, such as the will, that the new broker should have on disk before it answers the
     * client.  That broker waits at most TAKE_STORE_MS for it.  Stream 0: there is none. */
    struct mark           after;
    const struct mark    *seen;       /* the client's position in the log, as a vector */
    uint64_t              seen_stamp; /* no message in `seen` has a higher stamp */
    const struct located *sent;       /* unacknowledged messages, in the order of sending */
    uint32_t              seen_count, sent_count;
    /* The rest of the session, which is opaque to core; or client_taken.ends in an empty answer. */
    struct str body;
};

/* Returns a copy of `h` in a single blob, which also holds copies of `seen`, `sent` and `body`.
 * Each of these pointers is NULL in the copy if its array is empty.  The function cannot fail.  The
 * caller owns the one reference, and releases it with blob_drop(). */
struct handover *handover_copy(const struct handover *h);

/* ---- the facts and effects between core and the fronts ---- */

/* FACT_TAKE: a client has connected to this broker.  Core's answer has the stamp of the connection,
 * a handle to pass in FACT_TAKE_DROP when the connection ends (0: there is nothing to drop), and
 * one of these results:
 *
 *   OK        the reachable brokers are asked; one EFFECT_TAKEN follows, unless FACT_TAKE_DROP
 *             cancels the take first
 *   NOTFOUND  no broker is asked: the cluster has no other, a reachable one is of a release
 *             without TAKE, or `is_here` is set
 *   LIMIT     no broker is asked, because TAKES_MAX takes are running
 *
 * Unless the result is NOTFOUND, a running take of the same client and user ends with STALE. */
struct client_connected {
    /* `key` is the client's key.  `ref` is any value, and comes back in client_taken. */
    uint64_t key, ref;
    /* Key prefixes of the records to read, one on each line.  Core copies the text, and a CHECK
     * limits it to RECORD_KEY_BYTES_MAX bytes. */
    struct str         records;
    bool               is_clean; /* the brokers that are asked end the client's session */
    bool               is_here;  /* the client has another connection here, so no broker is asked */
    struct client_user user;
    /* The store has sessions that only its records tell of, so core runs a take even if the cluster
     * has no other member. */
    bool has_foreign_sessions;
};

/* EFFECT_TAKEN: the result of a take.  `what` and `records` are blobs that are valid while the
 * effect is carried out; keep a reference to use them longer. */
struct client_taken {
    uint64_t ref;
    /* OK or STALE.  STALE means that the client has connected again meanwhile, here or elsewhere,
     * or that HANDOVER_NEWER was still the answer after TAKE_AGAIN_MAX retries. */
    enum err err;
    uint64_t stamp; /* Lamport time of the connection; may be higher than FACT_TAKE's */
    /* If `err` is OK, the handle for FACT_TAKE_DROP from now on, in place of the one that FACT_TAKE
     * returned.  It is 0 after STALE, and if core already tracks TAKES_MAX connected clients. */
    uint64_t take;
    /* The take may have missed something, so an old will, for example, may still arrive.  Core sets
     * this if it lacks the answer of a broker that was reachable, or if the wait for messages timed
     * out.  A relayed HANDOVER_NOTHING counts as no answer, because the broker may be dead. */
    bool is_alone;
    /* The best handover: a session, a denial or a copy; NULL: none.  If `err` is OK, its messages
     * have their marks and their lsns in this log, or lsn 0 if they are not here. */
    const struct handover   *what;
    const struct record_set *records; /* the records that were found; NULL: none were read */
    /* The last messages of the brokers that may have published the client's will. */
    const struct mark *after;
    uint32_t           after_count;
    /* Ends of the client's records that this disk may still lack, as lines of "KEY LAMPORT".  They
     * come from other brokers, and have not been checked. */
    struct str ends;
};

/* EFFECT_ASKED: a client has connected to another broker.  The front closes the client's connection
 * to this broker, unless it refuses the handover.  In every case it must answer with FACT_GIVE, in
 * this turn or a later one. */
struct client_asked {
    /* `give` identifies this request, `key` is the client's key, and `stamp` is the Lamport time of
     * the client's new connection.  Core adds 1 to it if the asking broker has the higher address,
     * to break ties.  A stamp of 0 only asks whether the client is still connected here. */
    uint64_t           give, key, stamp;
    bool               is_clean; /* the client's session ends, unless the front refuses */
    bool               is_late;  /* the client is connected there already: send no will */
    struct client_user user;
    /* 0, or the `doubted_stamp` of the front's earlier answer, after the asking broker has
     * confirmed that the client is still connected there. */
    uint64_t confirmed_against;
};
/* FACT_GIVE: the front's answer to EFFECT_ASKED.  Core's result is OK, or NOTFOUND if `give` names
 * no request that waits for an answer.  If core has a better handover than `what`, such as a QoS 2
 * replica where the front has nothing, it sends that one instead. */
struct client_given {
    uint64_t give; /* copied from client_asked */
    uint64_t lsn;  /* the client's position in this log; 0: what->seen has it */
    /* The front may have published the client's will or records, and the other broker must wait for
     * them. */
    bool                   has_published;
    const struct handover *what; /* borrowed; names its messages by their lsns */
    /* If this is not 0, it is the stamp of the client's connection to this broker, which may have
     * begun after the TAKE was sent.  Core ignores the other members, and repeats EFFECT_ASKED if
     * the asking broker confirms the TAKE (core/takeover/broker_confirm.c). */
    uint64_t doubted_stamp;
    /* For an empty answer: the key prefix of the client's session records, and a vector that covers
     * the ends of all sessions.  If the asking broker lacks a part of that vector, core reads the
     * client's ends and names them.  Both are borrowed; an empty prefix asks for nothing. */
    struct str           records;
    const struct vector *ends;
};

/* FACT_SPARE: the unfinished QoS 2 handshakes of a client of this broker.  The peers keep this
 * replica in case this broker dies.  Core's result is NOTFOUND if no peer that can keep replicas is
 * linked, and otherwise OK, even if all such peers lag and none is sent the replica.  Only
 * EFFECT_SPARED, which may never come, says that a peer has the replica. */
struct client_replica {
    uint64_t key, serial; /* both come back in client_replica_ack */
    /* The handover is borrowed, and names its messages by their marks.  It replaces a peer's
     * replica of the client, unless that replica has a higher stamp; HANDOVER_NOTHING only deletes
     * it.  If that kind has a body, it deletes nothing, and the peer gets EFFECT_PEER_ENDS. */
    const struct handover *what;
    /* The replica's progress (session_copy.h) if its client has not connected since the broker's
     * start.  Otherwise 0, and the progress is that of the broker's disk. */
    uint64_t restored_stamp;
};
/* EFFECT_SPARED: a peer has kept the replica with this serial, or has carried out the deletion.
 * Key 0 means that a link has closed, and that no peer that can keep replicas is linked now. */
struct client_replica_ack {
    uint64_t key, serial;
};
/* The replica of the client `key`, whose broker `from` is out of reach. */
struct orphaned_replica {
    uint64_t               key;
    struct addr            from;
    const struct handover *what;
};

#endif
