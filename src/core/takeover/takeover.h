/* takeover.h - moves a client's session to the broker where the client has just connected.
 *
 * A client may connect to any broker of the cluster, but it must have only one connection, and its
 * session must follow it (MQTT-3.1.4-3).  The new broker does not know where the session is, so it
 * sends a TAKE frame to every broker that it can reach.  Each of them closes the client's old
 * connection, if it has one, and answers with a GIVE frame.  GIVE carries a `struct handover`: the
 * session, or the statement that the broker has none.
 *
 * The asking broker keeps a `struct take`, which goes through these states and ends with
 * EFFECT_TAKEN:
 *
 *   TAKE_ASKS    waits until all brokers have answered, for at most TAKE_MS
 *   TAKE_STORES  waits, for at most TAKE_STORE_MS, until the local disk has every message that
 *                the client has seen, and what the other brokers published last, such as its will
 *   TAKE_READS   reads the client's records, and finds its unacknowledged messages in this log
 *
 * An answering broker keeps a `struct give`, which goes through these states and ends with GIVE:
 *
 *   GIVE_ASKED   asks the protocol front for the session: EFFECT_ASKED at the end of the turn,
 *                which the front answers with FACT_GIVE
 *   GIVE_STORES  waits until everything that this broker has published so far is on its disk
 *   GIVE_READS   translates lsns, which are valid only in this log, into marks and a vector,
 *                which all brokers understand
 *
 * A dead broker cannot answer, so each broker sends two things in advance:
 *
 * Checkpoints.  Once a second, a broker sends a log position in a PLACE frame.  Its clients have
 * received all messages before that position.  The exceptions, such as slow clients, have a
 * position of their own in their records.  Those records lie before the checkpoint in the log, so a
 * peer uses a checkpoint only when everything before it is on the peer's disk.
 *
 * QoS 2 replicas.  Whenever a QoS 2 handshake advances, the client's broker sends its peers a SPARE
 * frame with the handover that GIVE would carry now.  The broker answers the client only when one
 * peer has acknowledged that replica.  If the broker dies, the next take gets the replica instead
 * of the session, so that messages with QoS 2 are still delivered exactly once.
 *
 * Conflicts are decided by stamps: the Lamport times at which the connections began.
 *
 *   - A client that connects to two brokers at once starts two takes.  The take with the lower
 *     stamp ends with STALE; if the stamps are equal, that of the lower broker address does.
 *   - A broker refuses a TAKE if the client connected to it with a later stamp.  Clocks differ a
 *     little, and the client is at the asking broker now, so that broker retries with a higher one.
 *   - When a link opens, for example after a network partition, both brokers announce their
 *     connected clients.  Of two connections of one client, the one with the lower stamp is
 *     closed, and its will is not sent.
 *
 * TAKE also names the user who has logged in.  If the session belongs to another user, its broker
 * keeps it and answers with a denial (front/mqtt/owner.h).  Takes of different users do not end
 * each other.
 *
 * A broker that does not answer in time gets a second TAKE with the flag TAKE_LATE.  It then closes
 * the old connection without sending the will, because the client is connected again.  Later takes
 * do not wait for this "silent" broker until it has answered once, so a broker that hangs delays
 * only a few clients.
 *
 * While a broker of an older release without TAKE is reachable, no broker is asked, and sessions
 * stay where they are. */
#ifndef CORE_TAKEOVER_TAKEOVER_H
#define CORE_TAKEOVER_TAKEOVER_H

#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "core/gossip/gossip.h"
#include "core/types/types_take.h"

enum {
    TAKE_MS = 1000,
    /* Longest time in TAKE_STORES.  Some clients give up after 4 s, and a message from a broker two
     * links away may need 1 s. */
    TAKE_STORE_MS = 2500,
    /* Most takes, and most gives, at a time.  A further client connects without the session that
     * another broker may have. */
    TAKES_MAX = 100000,
    /* After this process has stalled, gives wait this long before they ask the front, because
     * unread frames may say that their TAKEs are late. */
    TAKE_STALL_MS  = 100,
    TAKE_AGAIN_MAX = 3,  /* most retries with a higher stamp */
    TAKE_READS_MAX = 32, /* most reads of the store at a time */
};

/* These bits mark the reader ids of this module: a bit of its own, and that of gossip. */
#define TAKEOVER_READER (GOSSIP_READER | UINT64_C(1) << 54)

enum take_state { TAKE_ASKS, TAKE_STORES, TAKE_READS };

/* This broker's search for the session of a client that has connected here. */
struct take {
    enum take_state state;
    /* `key` and `ref` come from struct client_connected; `stamp` is that of the connection. */
    uint64_t           key, ref, stamp;
    struct client_user user;
    bool               is_clean;
    bool               is_alone; /* some broker did not answer in time, or could not be asked */
    uint8_t            retries;  /* number of retries with a higher stamp */
    uint32_t           awaited;  /* a bit for the slot of each member that has yet to answer */
    uint32_t           sent_to; /* a bit for each member that was sent TAKE over its current link */
    /* Deadline of TAKE_ASKS or TAKE_STORES. */
    struct mono until;
    /* The messages that TAKE_STORES waits for, besides best->seen: each answer's `after`. */
    struct mark after[MEMBERS_MAX];
    uint32_t    after_count;
    /* How many marks of `after`, and then of best->seen, are on this disk. */
    uint32_t stored;
    /* The best answer so far, with one reference; NULL: no broker had anything. */
    struct handover *best;
    struct list      in; /* link in the list for its state */
    uint64_t         reader;
    uint8_t          records_bytes;
    /* Key prefixes of the records to read, one on each line. */
    uint8_t records[RECORD_KEY_BYTES_MAX];
};

enum give_state { GIVE_ASKED, GIVE_STORES, GIVE_READS };

/* This broker's answer, still in preparation, to the TAKE of another broker. */
struct give {
    enum give_state state;
    struct addr     to;
    /* Copied from the TAKE, as are `user`, `is_clean` and `is_late`. */
    uint64_t           id, key, stamp;
    struct client_user user;
    bool               is_clean, is_late;
    /* GIVE_STORES waits until the publishes up to this serial are answered. */
    uint64_t serial;
    uint64_t lsn; /* the client's position in this log; 0: `what` has it as a vector */
    /* `what` names its messages by lsns, and their marks must be looked up. */
    bool is_unlocated;
    /* The answer, with one reference.  In GIVE_ASKED it is a QoS 2 replica, the handover that a
     * take of this broker had received, or NULL. */
    struct handover *what;
    struct list      in;
    uint64_t         reader;
};

/* A checkpoint: the position at which a broker's clients resume if that broker dies, unless their
 * records say otherwise. */
struct client_checkpoint {
    uint64_t    nonce; /* identifies the broker process that announced the checkpoint */
    uint64_t    stamp;
    uint32_t    count, origin_bytes;
    struct mark seen[]; /* the position as a vector; the broker's origin follows the last mark */
};
/* A broker that restarts without its disk, or with an old one, does not know its former clients.
 * So a checkpoint is valid only for clients whose records the same process wrote, and peers keep
 * the last checkpoint of this many processes of each broker. */
enum { CHECKPOINT_PROCESSES = 4 };
struct peer_checkpoints {
    /* The newest checkpoint, a blob, or NULL.  It becomes usable when all messages before it,
     * and with them the clients' records, are on this disk. */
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
/* The progress of announcing this broker's clients on one link.  `is_new`: the link has opened, and
 * the peer has not sent MEMBERS yet.  `is_on`: clients are left to be announced. */
struct announcing {
    bool     is_new, is_on;
    uint32_t at; /* index of the next client in takeover.owned */
};

/* Flow control for the QoS 2 replicas on one link: the bytes sent, and the bytes acknowledged. */
struct replica_flow {
    uint64_t sent, kept;
};

/* Number of relayed TAKEs that are remembered, so that this broker can answer them if their
 * addressee dies. */
enum { RELAYED_MAX = 64 };

/* All takeover state of one broker. core/broker_part.h declares the functions that drive it. */
struct takeover {
    struct pool takes, gives;
    struct map  by_key; /* the takes, by client key */
    /* Takes in TAKE_ASKS and TAKE_STORES, the oldest first. */
    struct list asking, storing;
    struct list asked;      /* gives for which EFFECT_ASKED is still to be sent */
    struct mono ask_at;     /* earliest time for sending EFFECT_ASKED */
    struct list publishing; /* gives in GIVE_STORES, the oldest first */
    /* Takes and gives that wait to start their read, because TAKE_READS_MAX reads are running. */
    struct list take_reads, give_reads;
    struct list takes_reading, gives_reading;
    uint32_t    reads; /* number of reads that are running */
    /* Number of reads started so far, from which each read gets its reader id. */
    uint64_t readers;
    /* journal.changes + 1 when `storing` was last checked; 0: check again. */
    uint64_t changes;
    /* A bit for each member that missed a TAKE and has not answered since. */
    uint32_t                  silent;
    struct pool               owned;
    struct announcing         announcing[LINKS_MAX];
    bool                      has_unannounced; /* on some link, clients are left to be announced */
    bool                      can_announce;    /* at least one such link is up */
    struct client_checkpoint *own_checkpoint;  /* the checkpoint announced last; a blob, or NULL */
    struct peer_checkpoints   checkpoints[MEMBERS_MAX];
    struct pool               replicas; /* QoS 2 replicas of other brokers' clients */
    struct map                replica_by_key;
    /* Replicas to be acknowledged when their client's last publish is on this disk. */
    struct list         unacked_replicas;
    uint64_t            replica_changes; /* journal.changes when that list was last checked */
    struct replica_flow replica_flow[LINKS_MAX];
    /* Ring of the last TAKEs relayed for other brokers. */
    struct frame_take relayed[RELAYED_MAX];
    uint32_t          relayed_next;
};

/* Initialises `t` without takes, gives, clients, checkpoints or replicas.  The struct must not move
 * afterwards. */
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
 * broker process that wrote the record.  If the record does not name one, pass 0; the result then
 * covers only the messages that all usable checkpoints of the broker r->origin cover.  Only
 * checkpoints received from peers are searched, after making usable those whose messages have
 * reached this disk.
 *
 * The caller initialises `seen`.  The function raises each of its streams to the checkpoint, sets
 * *stamp to the checkpoint's stamp, and returns true.  It returns false and changes neither if no
 * usable checkpoint is known.  It also returns false if `seen` reaches its limit of streams; `seen`
 * is then partly raised, and *stamp is set. */
MUST_USE bool broker_find_checkpoint(struct broker *b, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);

#endif
