/* takeover.h - moves a client's session to the broker where the client has just connected.
 *
 * A client may connect to any broker of the cluster, but it must have only one connection, and its
 * session must follow it (MQTT-3.1.4-3).  The new broker does not know where the session is, so it
 * sends a TAKE frame to every broker that it can reach.  Each of them answers with a GIVE frame,
 * which carries a `struct handover`: the session, a copy of it, a refusal, or nothing.  Unless it
 * refuses, the broker first closes the client's old connection.  No broker is asked if the client
 * still has a connection at the new broker.  Between two brokers that have no direct link, other
 * brokers relay the frames.
 *
 * There are two kinds of refusal.  HANDOVER_NEWER says that the client connected to the answering
 * broker later.  HANDOVER_DENIED, a "denial", says that the session belongs to another user.
 *
 * The asking broker keeps a `struct take`, which goes through these states.  It ends with
 * EFFECT_TAKEN, unless FACT_TAKE_DROP cancels it.  The result in that effect is OK, or the error
 * STALE if the take has lost against another connection of the client.
 *
 *   TAKE_ASKS    waits until all brokers have answered, for at most TAKE_MS
 *   TAKE_STORES  waits, for at most TAKE_STORE_MS, until the local disk has every message that
 *                the client has seen.  If an answering broker may have published the client's
 *                will or records, the take also waits for that broker's latest message
 *   TAKE_READS   reads the client's records, and finds its unacknowledged messages in this log;
 *                skipped if there is nothing to look up
 *
 * An answering broker keeps a `struct give`, which goes through these states and ends with GIVE:
 *
 *   GIVE_ASKED   asks the protocol front for the session: EFFECT_ASKED at the end of the turn,
 *                which the front answers with FACT_GIVE
 *   GIVE_DOUBTED if the front suspects that the TAKE is out of date (broker_confirm.c)
 *   GIVE_STORES  if the front may have published a will or records, waits until the disk has
 *                answered every publish that this broker has accepted so far
 *   GIVE_READS   reads the store to translate lsns, which are valid only in this log, into marks
 *                and a vector, which all brokers understand.  For an empty answer to a broker that
 *                lags, it reads the ends of the client's sessions, so that this broker does not
 *                resume its own copy of one.  Skipped if no read is needed
 *
 * A dead broker cannot answer, so each broker sends two things in advance:
 *
 * Checkpoints.  A broker with persistent sessions sends a log position in a PLACE frame: once a
 * second if the position has advanced, and again on each new link.  Each of the broker's clients
 * either has received all messages before that position, or has a position of its own in its
 * record, as a slow client does.  A peer uses a checkpoint only when it has those
 * records, and everything before the checkpoint, on its disk.  When a link opens, a
 * broker also passes on the last checkpoints of processes that are gone.  So a broker that has
 * restarted, or has lost its disk, knows where their clients resume.
 *
 * QoS 2 replicas.  When a QoS 2 handshake of a persistent session advances, the client's broker
 * sends its peers a SPARE frame with a copy of the session, in the form of a handover.  If the
 * broker dies, the next take gets that replica instead of the session, so that messages with QoS 2
 * are still delivered exactly once.  The broker answers the client when one peer has acknowledged
 * the replica, but does not wait for peers that are absent or hang
 * (front/mqtt/cluster/qos2_replica.h).  A replica outlives a take by SESSION_COPY_KEEP_MS, because
 * the client may lose its new connection before its new broker has sent a replica of its own.
 *
 * Conflicts are decided by stamps: the Lamport times at which the connections began.
 *
 *   - A client that connects to two brokers at once starts two takes.  The take with the lower
 *     stamp ends with STALE; if the stamps are equal, that of the lower broker address does.  A
 *     second take at the same broker ends the first with STALE.
 *   - A broker refuses a TAKE if the client connected to it with a higher stamp.  But the Lamport
 *     clock of the asking broker may merely be behind, and the client is connected there now.  The
 *     asking broker therefore sends TAKE again with a higher stamp.  If it is still refused after
 *     TAKE_AGAIN_MAX retries, its take ends with STALE.
 *   - When a link opens, for example after a network partition, both brokers announce their
 *     connected clients, with TAKEs that expect no GIVE.  Of two connections of one client, the one
 *     with the lower stamp is closed, and its will is not sent.
 *
 * TAKE also names the user who has logged in.  If the session belongs to another user, its broker
 * normally keeps the session and its connection, and answers with a denial; front/mqtt/owner.h
 * lists the exceptions, such as an administrator.  Takes of different users do not end each other,
 * but a TAKE of an older release names no user and competes with any take of the client.
 *
 * A broker that does not answer in time gets a second TAKE with the flag TAKE_LATE.  It then closes
 * the old connection without sending the will, because the client is connected again.  That broker
 * now counts as "silent", until it sends a GIVE or a new link with it opens.  Later takes send it
 * TAKE_LATE at once and do not wait for it, so a broker that hangs delays only a few clients.  A
 * reachable broker that has just started, or whose disk is full, does not become silent: it holds
 * back the answers for single clients on purpose, and the wills of its other clients are still due.
 *
 * While a broker of an older release without TAKE is reachable, a client that connects starts no
 * take, and its session stays where it is. */
#ifndef CORE_TAKEOVER_TAKEOVER_H
#define CORE_TAKEOVER_TAKEOVER_H

#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "core/gossip/gossip.h"
#include "core/takeover/overdue.h"
#include "core/types/session_copy.h"

enum {
    TAKE_MS = 1000, /* longest time in TAKE_ASKS, including retries */
    /* Longest time in TAKE_STORES.  Some clients give up after 4 s, and a message from a broker two
     * links away may need 1 s. */
    TAKE_STORE_MS = 2500,
    /* The limit for each of takes, gives, registered clients and QoS 2 replicas.  Without a free
     * take, a client connects without the session that another broker may have.  Without a free
     * give, a TAKE gets no answer. */
    TAKES_MAX = 100000,
    /* After a possible stall of this process (base/stall.h), gives wait this long before they ask
     * the front, because unread frames may say that their TAKEs are late. */
    TAKE_STALL_MS  = 100,
    TAKE_AGAIN_MAX = 3,  /* most retries with a higher stamp */
    TAKE_READS_MAX = 32, /* most reads of the store at a time, for takes and gives together */
    GIVE_PREFIX_BYTES_MAX = 30,
};

/* The reader id of each of this module's reads from the store has both of these bits set. */
#define TAKEOVER_READER (GOSSIP_READER | UINT64_C(1) << 54)

enum take_state { TAKE_ASKS, TAKE_STORES, TAKE_READS };

/* This broker's search for the session of a client that has connected here. */
struct take {
    enum take_state state;
    /* `key` and `ref` come from struct client_connected.  `stamp` is the Lamport time of the
     * connection.  Core replaces the stamp with a new, higher Lamport time before each retry, and
     * at the end of the take if best->stamp is at least as high. */
    uint64_t           key, ref, stamp;
    struct client_user user;
    bool               is_clean; /* Clean Start: the other brokers end the client's session */
    /* Something may be missing: a broker was late, silent or out of reach, or TAKE_STORES timed
     * out. */
    bool     is_alone;
    uint8_t  retries; /* number of retries with a higher stamp */
    uint32_t awaited; /* a bit for the slot of each member that has yet to answer */
    /* A bit for each member that was sent TAKE, directly or through a neighbour; a new link with
     * the member clears it.  When the take succeeds, it announces the client to the other linked
     * members. */
    uint32_t sent_to;
    /* Deadline of TAKE_ASKS or TAKE_STORES. */
    struct mono until;
    /* TAKE_STORES waits for the messages in best->seen, and for these.  Each handover that the take
     * has received may add one mark, from handover.after.  So may the QoS 2 replica of the client
     * that this broker had when the take began. */
    struct mark after[MEMBERS_MAX];
    uint32_t    after_count;
    /* How many marks of `after`, and then of best->seen, are on this disk. */
    uint32_t stored;
    /* The best handover so far, with one reference, or NULL.  A session is better than a denial,
     * and a denial is better than a copy.  Of two handovers of one kind, the one with the higher
     * stamp is better.  At first this is the client's QoS 2 replica, if this broker has one. */
    struct handover *best;
    struct buf       ends; /* the bodies of the empty answers; see client_taken.ends */
    struct list      in;   /* link in the list for its state */
    uint64_t         reader;
    uint8_t          records_bytes;
    /* Key prefixes of the records to read, one on each line. */
    uint8_t records[RECORD_KEY_BYTES_MAX];
};

enum give_state { GIVE_ASKED, GIVE_DOUBTED, GIVE_STORES, GIVE_READS };

/* This broker's answer, still in preparation, to the TAKE of another broker. */
struct give {
    enum give_state state;
    struct addr     to;
    uint32_t        link; /* the link on which the TAKE arrived */
    /* Copied from the TAKE, as are `user`, `is_clean` and `is_late`. */
    uint64_t           id, key, stamp;
    struct client_user user;
    bool               is_clean, is_late;
    /* The front's `doubted_stamp`, or 0; and the deadline of GIVE_DOUBTED. */
    uint64_t    doubted_stamp;
    struct mono until;
    /* GIVE_STORES waits until the publishes up to this serial are answered; 0: no wait. */
    uint64_t serial;
    /* The client's position in this log.  It is 0 if the handover below has the position as a
     * vector already, or if there is no position. */
    uint64_t lsn;
    /* The handover below names its messages by lsns, and their marks must be looked up. */
    bool is_unlocated;
    /* The answer, with one reference.  In GIVE_ASKED it is a QoS 2 replica, the handover that a
     * take of this broker had received, or NULL. */
    struct handover *what;
    struct list      in;
    uint64_t         reader;
    /* The key prefix of the records whose ends an empty answer has to name, if any. */
    uint8_t records_bytes, records[GIVE_PREFIX_BYTES_MAX];
};

/* A checkpoint: the position at which a broker's clients resume if that broker dies, unless their
 * records say otherwise. */
struct client_checkpoint {
    uint64_t    nonce; /* the broker process that announced it; 0 in this broker's own */
    uint64_t    stamp; /* no message in `seen` has a higher stamp */
    struct mark after; /* see struct frame_place */
    uint32_t    count, origin_bytes;
    /* It was passed on to this broker before the broker compared its records with a peer.  That
     * comparison brings the clients' records, so the checkpoint need not wait for messages. */
    bool        precedes_comparison;
    struct mark seen[]; /* the position as a vector; the broker's origin follows the last mark */
};
/* A broker that restarts without its disk, or with an old one, does not know its former clients.
 * So a checkpoint is valid only for clients whose records the same process wrote, and peers keep
 * the last checkpoint of this many processes of each broker. */
enum { CHECKPOINT_PROCESSES = 4 };
struct peer_checkpoints {
    /* The newest checkpoint while it is not usable yet: a blob, or NULL.  It can be used once this
     * disk has all messages before it, which include the clients' records.  Core tests that when
     * the peer's next PLACE frame arrives, and in broker_find_checkpoint(), and then moves the
     * checkpoint to `usable`.  If the test fails when a PLACE frame arrives, core discards this
     * checkpoint and keeps the new one here. */
    struct client_checkpoint *next;
    /* The last usable checkpoint of each process, the newest process first. */
    struct client_checkpoint *usable[CHECKPOINT_PROCESSES];
};

/* A client that is connected to this broker.  `key` is the hash of its client id, and `stamp` is
 * the Lamport time at which it connected. */
struct owned {
    uint64_t           key, stamp;
    struct client_user user;
};
/* The progress of announcing this broker's clients on one link.  `is_new` is set from the opening
 * of the link until the peer sends its first MEMBERS frame, which lists the cluster's members.  The
 * announcing then begins, and `is_on` is set while clients are left to be announced. */
struct announcing {
    bool     is_new, is_on;
    uint32_t at; /* where pool_next() continues in takeover.owned */
};

/* Flow control for the QoS 2 replicas on one link: the bytes sent, and the bytes acknowledged. */
struct replica_flow {
    uint64_t sent, kept;
};

/* Number of relayed TAKEs that are remembered, so that this broker can answer them with an empty
 * GIVE when its link with their addressee closes. */
enum { RELAYED_MAX = 64 };

/* All takeover state of one broker. core/broker_part.h declares the functions that drive it. */
struct takeover {
    struct pool takes, gives;
    struct map  by_key; /* the takes, by client key */
    /* Takes in TAKE_ASKS and TAKE_STORES, the oldest first. */
    struct list asking, storing;
    struct list asked;      /* gives for which EFFECT_ASKED is still to be sent */
    struct mono ask_at;     /* earliest time for sending EFFECT_ASKED */
    struct list doubted;    /* gives in GIVE_DOUBTED, the oldest first */
    struct list publishing; /* gives in GIVE_STORES, the oldest first */
    /* Takes and gives whose read is to be started, or repeated after a failure.  They stay here
     * beyond the end of the turn only while TAKE_READS_MAX reads are running. */
    struct list take_reads, give_reads;
    struct list takes_reading, gives_reading;
    uint32_t    reads; /* number of reads that are running */
    /* Number of reads started so far, from which each read gets its reader id. */
    uint64_t readers;
    /* One more than the value of journal.changes at the last check of `storing`, which is thus
     * checked again only when the journal has changed.  0 forces a check. */
    uint64_t changes;
    /* A bit for each member whose link has closed while another link was opening, as happens when
     * two brokers dial each other.  While a link is opening, new takes wait for them too. */
    uint32_t relinking;
    /* A bit for each silent member: it missed a TAKE, and has neither answered nor linked since. */
    uint32_t                  silent;
    struct pool               owned;
    struct announcing         announcing[LINKS_MAX];
    bool                      has_unannounced; /* some link may have clients left to announce */
    bool                      can_announce;    /* at least one such link was up at the last tick */
    struct client_checkpoint *own_checkpoint;  /* the checkpoint announced last; a blob, or NULL */
    struct peer_checkpoints   checkpoints[MEMBERS_MAX];
    /* The newest checkpoints that peers have passed on, one for each process: blobs, or NULL. */
    struct client_checkpoint *passed_on[MEMBERS_MAX];
    struct pool               replicas; /* QoS 2 replicas of other brokers' clients */
    struct map                replica_by_key;
    /* Replicas to be acknowledged when their client's last QoS 2 publish is on this disk. */
    struct list         unacked_replicas;
    struct list         taken_replicas;  /* replicas that a take has used, the oldest first */
    uint64_t            replica_changes; /* journal.changes when that list was last checked */
    struct replica_flow replica_flow[LINKS_MAX];
    /* Ring of the last TAKEs relayed for other brokers. */
    struct frame_take relayed[RELAYED_MAX];
    uint32_t          relayed_next;
    struct overdue    overdue;
};

/* Initialises `t` without takes, gives, clients, checkpoints or replicas.  It need not be zeroed
 * first, and must not move afterwards. */
void takeover_init(struct takeover *t);
/* Frees everything in `t`.  Unfinished takes and gives are dropped without an effect or a frame. */
void takeover_fini(struct takeover *t);

/* Registers a copy of a connected client, so that it is announced on links that open later.
 * Returns a handle for owned_drop(), which differs from the handles of all takes.  Returns 0 if
 * TAKES_MAX clients are registered already; the client is then not announced on those links. */
uint64_t owned_add(struct takeover *t, const struct owned *client);
/* Unregisters the client for which owned_add() returned `handle`, and returns true.  Returns false
 * and does nothing for any other value, such as 0, the handle of a take, or a handle that was
 * dropped before. */
bool owned_drop(struct takeover *t, uint64_t handle);

/* Finds the checkpoint at which the client with the session record `r` resumes.  `nonce` names the
 * broker process that wrote the record; the caller reads it from the member "by" of the record's
 * JSON (front/mqtt/cluster/checkpoint.h).  If the record does not name a process, pass 0; the
 * result then covers only the messages that all usable checkpoints of the broker r->origin cover.
 * The function uses `r` only in that case.  Only checkpoints received from peers are searched,
 * after making usable those whose messages have reached this disk.
 *
 * The caller initialises `seen`.  The function raises `seen` so that it covers the checkpoint, sets
 * *stamp to the checkpoint's stamp (the lowest, if there are several), and returns true.  It
 * returns false and changes neither if no usable checkpoint is known.  It also returns false if
 * `seen` reaches its limit of streams; `seen` is then partly raised, and *stamp is set.  The result
 * does not tell these two failures apart. */
MUST_USE bool broker_find_checkpoint(struct broker *b, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);

/* Turns a handle into the id of its frames, and back.  Each process begins with the same handles,
 * so without its nonce it could take an answer that was meant for its predecessor.  Only the bits
 * 33 to 60 change, so no id is 0, and the flags above them stay. */
uint64_t take_toggle_nonce(const struct broker *b, uint64_t id);

#endif
