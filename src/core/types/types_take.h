/* types_take.h - the data that brokers exchange when a client moves from one broker to another.
 * core/takeover/takeover.h describes the protocol.
 *
 * Core knows a client only by its key, the hash of its client id.  Of a session, core understands
 * the position in the log and the unacknowledged messages, because it must translate them between
 * the logs of two brokers.  The rest is an opaque body, which the old broker's protocol front
 * writes and the new broker's front reads. */
#ifndef CORE_TYPES_TYPES_TAKE_H
#define CORE_TYPES_TYPES_TAKE_H

#include "base/err.h"
#include "core/types/types_store.h"

enum {
    HANDOVER_SENT_MAX       = 4096, /* most unacknowledged messages in a handover */
    HANDOVER_BODY_BYTES_MAX = 512 << 10,
};

enum handover_kind {
    HANDOVER_NOTHING, /* the broker has no session with that key */
    /* A copy that may be out of date: the remains of a session that another broker took over, or a
     * QoS 2 replica.  It is used only if no broker has the session itself. */
    HANDOVER_LENT,
    HANDOVER_SESSION,
    HANDOVER_NEWER,  /* refusal: the client connected here later than to the asking broker */
    HANDOVER_DENIED, /* refusal: the session belongs to another user, whose name is the body */
    HANDOVER_KIND_COUNT
};

/* The user as whom a client has logged in. */
struct client_user {
    /* A hash of the user name; 0: unknown, because the asking broker is an older release. */
    uint64_t key;
    /* The user is an administrator; front/mqtt/owner.h says what that allows. */
    bool is_admin;
};

/* One broker's answer to the question what it has of a client's session. */
struct handover {
    enum handover_kind kind;
    /* Lamport time at which the client connected to the session's last broker. */
    uint64_t stamp;
    /* A message, such as the will, that must be on the new broker's disk before the client is
     * answered.  Stream 0: there is none. */
    struct mark           after;
    const struct mark    *seen;       /* the client's position in the log, as a vector */
    uint64_t              seen_stamp; /* no message in `seen` has a higher stamp */
    const struct located *sent;       /* unacknowledged messages, in the order of sending */
    uint32_t              seen_count, sent_count;
    struct str            body; /* the rest of the session; opaque to core */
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
 *   OK        the other brokers are being asked; one EFFECT_TAKEN follows, unless FACT_TAKE_DROP
 *             cancels the take first
 *   NOTFOUND  no broker is asked: the cluster has no other, a reachable one is of a release
 *             without TAKE, or `is_here` is set
 *   LIMIT     no broker is asked, because TAKES_MAX takes are running */
struct client_connected {
    /* `key` is the client's key.  `ref` is any value, and comes back in client_taken. */
    uint64_t key, ref;
    /* Key prefixes of the records to read, one on each line, and at most RECORD_KEY_BYTES_MAX bytes
     * in all.  Core copies the text. */
    struct str         records;
    bool               is_clean; /* the client's session ends, wherever it is */
    bool               is_here;  /* the client has another connection here, so no broker is asked */
    struct client_user user;
};

/* EFFECT_TAKEN: the result of a take.  `what` and `records` are blobs that are valid while the
 * effect is carried out; keep a reference to use them longer. */
struct client_taken {
    uint64_t ref;
    enum err err;   /* OK; STALE: the client has connected again meanwhile */
    uint64_t stamp; /* Lamport time of the connection */
    /* If `err` is OK, the handle for FACT_TAKE_DROP from now on, in place of the one that FACT_TAKE
     * returned; otherwise 0. */
    uint64_t take;
    /* A broker did not answer, or a message did not arrive in time.  So an old will, for example,
     * may still arrive. */
    bool is_alone;
    /* The best handover, with the lsns and marks of its messages; NULL: none. */
    const struct handover   *what;
    const struct record_set *records; /* the records that were found; NULL: none were read */
};

/* EFFECT_ASKED: a client has connected to another broker.  The front closes the client's connection
 * to this broker, unless it refuses the handover.  In every case it must answer with FACT_GIVE, in
 * this turn or a later one. */
struct client_asked {
    /* `give` identifies this request, `key` is the client's key, and `stamp` is the Lamport time of
     * the client's new connection. */
    uint64_t           give, key, stamp;
    bool               is_clean; /* the client's session ends */
    bool               is_late; /* the client is connected there already, so its will is not sent */
    struct client_user user;
};
/* FACT_GIVE: the front's answer to EFFECT_ASKED.  Core's result is OK, or NOTFOUND if `give` names
 * no request that waits for an answer. */
struct client_given {
    uint64_t give; /* copied from client_asked */
    uint64_t lsn;  /* the client's position in this log; 0: what->seen has it */
    /* The front may have published the client's will or records, and the other broker must wait for
     * them. */
    bool                   has_published;
    const struct handover *what; /* borrowed; names its messages by their lsns */
};

/* FACT_SPARE: the unfinished QoS 2 handshakes of a client of this broker.  The peers keep this
 * replica in case this broker dies.  Core's result is NOTFOUND if no peer that can keep replicas is
 * linked, and otherwise OK.  Only EFFECT_SPARED says that a peer has the replica. */
struct client_replica {
    uint64_t key, serial; /* both come back in client_replica_ack */
    /* Borrowed; names its messages by their marks.  HANDOVER_NOTHING deletes the replica. */
    const struct handover *what;
};
/* EFFECT_SPARED: a peer keeps the replica with this serial.  Key 0 means that the last link to a
 * peer that could keep replicas has closed. */
struct client_replica_ack {
    uint64_t key, serial;
};

#endif
