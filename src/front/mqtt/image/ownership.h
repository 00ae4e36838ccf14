/* ownership.h - the state machine that decides whether this broker, and which user, has a session.
 *
 * ownership_step() takes a fact, changes a struct ownership, and returns a decision.  It has no
 * other effect, and no other code writes to the struct.  The files in front/mqtt/control report
 * the facts and carry out the decisions.  docs/internals/MQTT-STATE.md has the transitions.
 *
 * Stamps.  A session's stamp is the Lamport time of its client's latest connection.  Of two copies
 * of a session, the one with the higher stamp is the newer one (core/types/session_copy.h).
 *
 * Rivals.  A broker that was down or cut off has missed the TAKE of a client that moved.  Its copy
 * of the session is stale: it must not be resumed, expire, or count as a member of a share.  So
 * each broker watches the session records of the others.  A session's record has the stamp after
 * the first move, and if it is written between a start and the client's return:
 *
 *     the other broker's record   client offline here         client connected here
 *     has a lower stamp           ours is written again       ours is written again
 *     has a higher stamp          the copy here is lent       reclaimed if the client speaks
 *     has ended                   the copy here ends          closed if the client speaks
 *
 * The Lamport clocks on the two sides of a network cut do not tell which connection came later.
 * The client does: a connection that it has abandoned stays silent.  So if the client sends a
 * packet after the rival record has arrived, this broker "reclaims" the session.  It takes a higher
 * stamp, and writes the records again.  Otherwise the middle column applies when the connection
 * ends.  Packets never undo an end, because a cut may have delayed them for any length of time.
 *
 * There is one exception.  The other side of a cut may have ended the session before the client
 * came here, or only because its stale copy expired.  So a session whose client last resumed it
 * here during a cut is reclaimed under a new id, unless the client is connected to another broker.
 * The exception ends when all brokers have been in touch for 10 s, and this one lacks none of their
 * messages: an end that arrives after that is later than the connection. */
#ifndef FRONT_MQTT_IMAGE_OWNERSHIP_H
#define FRONT_MQTT_IMAGE_OWNERSHIP_H

#include "front/mqtt/image/image.h"

enum ownership_state {
    OWNED_NEW,       /* the session has just been created, and is being filled */
    OWNED_RESTORED,  /* it was read from the disk, and its client has not returned since */
    OWNED_AWAY,      /* its client is not connected */
    OWNED_CONNECTED, /* its client is connected to this broker */
    OWNED_LENT,      /* another broker has it; this copy remains in case that broker dies */
};

/* The verdict on a session, from other brokers' records.  A later value overrides an earlier. */
enum rival { RIVAL_NONE, RIVAL_OLDER, RIVAL_NEWER, RIVAL_ENDED };

/* How well this broker is informed about the others. */
enum cluster_contact {
    CONTACT_PARTIAL, /* some broker is silent, is not ready, or cannot write */
    CONTACT_LAGGING, /* all brokers are in touch, but this one lacks some of their messages */
    CONTACT_CURRENT,
};

/* A zeroed struct is in the state NEW. */
struct ownership {
    enum ownership_state state;
    enum rival           rival; /* the verdict that no review has acted on yet */
    uint64_t             stamp; /* 0 if unknown */
    struct mqtt_owner    owner;
    bool has_moved;    /* the session has been at several brokers, so its record has the stamp */
    bool has_older_id; /* the session had its id before the client's latest connection */
    /* Some broker may not know of the client's latest connection; and for how many ticks in a row
     * all brokers have been in touch since. */
    bool    in_partition;
    uint8_t healed_tick_count;
};

/* The comments name the members of struct ownership_fact that a kind uses. */
enum ownership_fact_kind {
    ON_RESTORE,    /* a start has read a row of the session: `image` */
    ON_LOAD,       /* the session has come from the store of `jetstream`: `image`, `stamp` */
    ON_ARRIVAL,    /* a takeover has brought the session here, or has revived its copy: `stamp` */
    ON_MERGE,      /* the session has got subscriptions from the records of other brokers */
    ON_WANTED,     /* a CONNECT or an administrator is about to resume or end the session */
    ON_CONNECT,    /* a CONNECT is accepted: `stamp`, `user`, `in_partition` */
    ON_DISCONNECT, /* the connection ends: `has_spoken` */
    ON_TAKE,       /* another broker asks for the session: `stamp`, `take` */
    ON_GIVEN,      /* the session has been handed over */
    ON_RECORD,     /* another broker has written the session's record: `image`, `record` */
    ON_OLD_DISK,   /* a peer has news of the session from this broker's earlier process: `record` */
    ON_REVIEW,     /* the broker has caught up, and may act on a rival: `has_spoken` */
    ON_RECLAIMED,  /* DO_RECLAIM has been carried out: the new `stamp` */
    ON_TICK,       /* a second has passed: `contact` */
};

struct ownership_fact {
    enum ownership_fact_kind    kind;
    const struct session_image *image; /* NULL for a record that has ended */
    uint64_t                    stamp;
    struct str                  user;
    enum cluster_contact        contact;
    bool                        in_partition;
    bool has_spoken; /* the client has sent a packet since the last DO_LISTEN */
    struct {
        uint64_t confirmed_against; /* see struct handover_request */
        bool     is_in_doubt;       /* the open connection began without all brokers' answers */
        bool     is_destructive;    /* the request ends the session, or decides about a will */
    } take;
    struct {
        uint64_t lamport;    /* when it was written; 0 if its broker is unknown */
        uint64_t disk_stamp; /* the highest Lamport time on the disk at this broker's start */
        bool     has_ended;
        bool     was_forked; /* this broker had resumed the session without the rival's answer */
    } record;
};

enum ownership_decision {
    DO_NOTHING,
    DO_HAND_OVER,
    DO_REFUSE,      /* the client has connected here after the TAKE was sent */
    DO_ASK_BACK,    /* the TAKE may be out of date, so its sender has to confirm it first */
    DO_LISTEN,      /* from now on, a packet of the client shows that its connection is alive */
    DO_EXPECT_LOSS, /* the rival may win, although the client may have been here last */
    DO_CLOSE,       /* a rival has ended the session: close the connection, and review again */
    DO_REWRITE,     /* write the session's record again */
    DO_RECLAIM,     /* get a stamp above the rival's, and report ON_RECLAIMED */
    DO_RENEW_ID,    /* give the session a new id, and write all its records again */
    DO_LEND,        /* the session has been handed over: keep only a lent copy */
    DO_YIELD,       /* a rival has won: give up the will and the record, and keep a lent copy */
    DO_DROP,        /* a rival has ended the session: the same, but free the copy at once */
};

/* A CHECK fails if the fact cannot occur in the current state. */
enum ownership_decision ownership_step(struct ownership *o, const struct ownership_fact *fact);

/* Returns false if the record has no stamp, or that of a session that has never moved.  The latter
 * comes from a copy of the same disk, and counts as a record without a stamp. */
bool ownership_is_ordered_by_stamp(const struct ownership *o, const struct session_image *record);

/* Has the session been ended by a broker that may not have known of its latest connection?  That
 * is not so if the session's id began with that connection, because the broker knew the id. */
bool ownership_ended_unawares(const struct ownership *o);

#endif
