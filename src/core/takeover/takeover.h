/* takeover.h - one client, one owner: what a client left at another broker comes to where it
 * connects now.
 *
 * Its new broker (the taker) asks all others in reach with TAKE.  Each closes the client's old
 * connection and answers with GIVE: what it has of the client's session, or that it has nothing.
 *
 *   take   ASKS    until all have answered, or TAKE_MS are over
 *          STORES  until this disk has all that the client has seen, and what the others published
 *                  last, such as its will; TAKE_STORE_MS at most
 *          READS   looks up where the messages that the client may have lie here, and its records
 *          ... and EFFECT_TAKEN
 *   give   ASKED   at the end of the turn EFFECT_ASKED is sent, and FACT_GIVE follows
 *          STORES  until what was published here by then is on disk
 *          READS   looks up what other brokers call the messages and the place
 *          ... and GIVE
 *
 * When a link opens, after a network cut for example, both brokers say which clients are connected
 * to them.  Of two connections the one with the lower stamp ends, without a will.
 *
 * When a broker dies, its clients go on elsewhere by what it told before.  Once a second it sends
 * PLACE: most of its clients have all that lies before that place in the log.  Where others go on
 * their records say.  These lie before the place, too, so a PLACE counts as soon as all before it
 * is on this disk.
 *
 * So that messages with QoS 2 come once even then, the client's broker sends SPARE to its peers
 * when a handshake goes on: what GIVE would say now.  Before it tells the client, it waits until
 * one of them has that.  Who asks for the client gets the spare if its broker says nothing.
 *
 * A client that connects to two brokers at once has two takes.  Their stamps decide, and if these
 * are equal the addresses: the lower one ends with STALE.  A broker that refuses because the client
 * connected there later is asked again with a higher stamp, since the client is here now: clocks of
 * brokers differ a little.
 *
 * TAKE also says which user has logged in.  A broker whose session belongs to another user keeps it
 * and answers with a denial (front/mqtt/owner.h).  Takes of different users do not end each other.
 *
 * A member that left a question unanswered is told that it is late: it closes the client's old
 * connection without a will, since the client is connected.  It is not waited for again until it
 * answers a question, so a broker that hangs delays few clients.  While a member is in reach that
 * does not know TAKE, none is asked, and sessions stay where they are. */
#ifndef CORE_TAKEOVER_TAKEOVER_H
#define CORE_TAKEOVER_TAKEOVER_H

#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "core/gossip/gossip.h"
#include "core/types/types_take.h"

enum {
    TAKE_MS       = 1000,
    TAKE_STORE_MS = 2500, /* some clients give up after 4 s; a neighbour's neighbour may need 1 s */
    TAKES_MAX     = 100000, /* and as many gives: further clients are refused, or begin anew */
    TAKE_STALL_MS = 100,    /* after a stall: what waits to be read may say that others are late */
    TAKE_AGAIN_MAX = 3,     /* with a higher stamp */
    TAKE_READS_MAX = 32,    /* under way */
};

/* Readers have this bit and that of gossip. */
#define TAKEOVER_READER (GOSSIP_READER | UINT64_C(1) << 54)

enum take_state { TAKE_ASKS, TAKE_STORES, TAKE_READS };

struct take {
    enum take_state    state;
    uint64_t           key, ref, stamp;
    struct client_user user;
    bool               is_clean;
    bool               is_alone; /* some broker did not answer in time, or could not be asked */
    uint8_t            retries;  /* asked anew so often */
    uint32_t           awaited;  /* slots of members whose answers are awaited */
    uint32_t           sent_to;  /* ... and of all that were asked */
    struct mono        until;
    struct mark        after[MEMBERS_MAX];
    uint32_t           after_count;
    uint32_t           stored; /* of these, and then of best->seen, so many are here */
    struct handover   *best;   /* one reference; NULL: nobody had anything */
    struct list        in;     /* in the list of its state */
    uint64_t           reader;
    uint8_t            records_bytes;
    uint8_t            records[RECORD_KEY_BYTES_MAX]; /* lines: keys that begin like one of them */
};

enum give_state { GIVE_ASKED, GIVE_STORES, GIVE_READS };

struct give {
    enum give_state    state;
    struct addr        to;
    uint64_t           id, key, stamp; /* of the TAKE, as are the next three */
    struct client_user user;
    bool               is_clean, is_late;
    uint64_t           serial;       /* STORES: so far all publishes have to be answered */
    uint64_t           lsn;          /* the place in this log; 0: `what` has it as a vector */
    bool               is_unlocated; /* `what` has messages by their lsns */
    struct handover   *what; /* one reference; ASKED: what a take of ours was given, or NULL */
    struct list        in;
    uint64_t           reader;
};

/* The place of all clients of a broker that follow it. */
struct client_checkpoint {
    uint64_t    nonce; /* of the process that told it */
    uint64_t    stamp;
    uint32_t    count, origin_bytes;
    struct mark seen[]; /* behind it: the origin */
};
/* A broker that starts without its disk, or with an old one, does not know the clients that it had,
 * so a place is only for those whose records the same process wrote. */
enum { CHECKPOINT_PROCESSES = 4 };
struct peer_checkpoints {
    struct client_checkpoint
        *next; /* a blob; counts once all before it is here: records are, then */
    struct client_checkpoint
        *usable[CHECKPOINT_PROCESSES]; /* likewise, of each process; the last comes first */
};

/* A client that is connected here. */
struct owned {
    uint64_t           key, stamp;
    struct client_user user;
};
/* What a link is told of them. */
struct announcing {
    bool     is_new, is_on;
    uint32_t at; /* in takeover.owned */
};

/* Bytes of SPAREs on a link, and of those that were answered. */
struct replica_flow {
    uint64_t sent, kept;
};

enum { RELAYED_MAX = 64 }; /* questions to a broker that dies before it answers */

struct takeover {
    struct pool               takes, gives;
    struct map                by_key;                 /* takes */
    struct list               asking, storing;        /* takes, the oldest first */
    struct list               asked;                  /* gives of which the front is to be told */
    struct mono               ask_at;                 /* ... not before */
    struct list               publishing;             /* gives in STORES, likewise */
    struct list               take_reads, give_reads; /* those in READS that wait for others */
    struct list               takes_reading, gives_reading;
    uint32_t                  reads; /* under way */
    uint64_t                  readers;
    uint64_t                  changes; /* journal.changes when `storing` was looked at last */
    uint32_t                  silent;  /* slots: see above */
    struct pool               owned;
    struct announcing         announcing[LINKS_MAX];
    bool                      has_unannounced; /* some are left to be told ... */
    bool                      can_announce;    /* ... and can be */
    struct client_checkpoint *own_checkpoint;  /* what was told last; a blob, or NULL */
    struct peer_checkpoints   checkpoints[MEMBERS_MAX];
    struct pool               replicas; /* of clients of others */
    struct map                replica_by_key;
    struct list               unacked_replicas; /* those that are to be answered */
    uint64_t                  replica_changes;  /* journal.changes when it was looked at last */
    struct replica_flow       replica_flow[LINKS_MAX];
    struct frame_take         relayed[RELAYED_MAX]; /* for others, last; a ring */
    uint32_t                  relayed_next;
};

void takeover_init(struct takeover *t);
void takeover_fini(struct takeover *t);

/* A client is connected; 0: there are too many.  False: it is no such handle. */
uint64_t owned_add(struct takeover *t, const struct owned *client);
bool     owned_drop(struct takeover *t, uint64_t handle);

/* Where the client with this record goes on, which follows the process with this nonce that wrote
 * it; 0: the record does not say, and the first place counts of all that its broker told.  False:
 * not known. */
MUST_USE bool broker_find_checkpoint(struct broker *b, const struct record *r, uint64_t nonce,
                                     struct vector *seen, uint64_t *stamp);

#endif
