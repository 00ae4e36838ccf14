/* broker.h - the broker as a step function: facts in, effects out.
 *
 * Core knows no socket, SQL, clock or thread.  The caller (server/ in production, sim/ in tests)
 * turns what happens into facts, carries the effects out in order, and calls again at
 * broker_deadline().  Nothing is called back.  Everything an effect points to is borrowed until the
 * next step, but for references passed along in a commit.
 *
 * One turn:  facts..., FACT_TURN (seals what was published, starts reads), then
 * drain broker_ready() and broker_pull() while the clients' sockets take bytes. */
#ifndef CORE_BROKER_H
#define CORE_BROKER_H

#include "base/err.h"
#include "core/types/types.h"
#include "core/types/types_request.h"
#include "core/types/types_frame.h"
#include "core/types/types_options.h"
#include "core/types/types_store.h"
#include "core/types/types_take.h"

struct broker;
struct place;

struct broker_config {
    struct str              cluster;
    struct addr             self;        /* announced */
    struct str              host;        /* as the operator wrote it */
    uint64_t                nonce, seed; /* from the system's entropy */
    uint64_t                retire_ms;   /* as in struct retention */
    const struct recovered *recovered;   /* borrowed for the call */
    bool                    is_refill;   /* it is empty since its file was lost: see ready.h */
    bool                    is_newcomer; /* it has to wait for the records: see newcomer.h */
    uint32_t                places;      /* so many FACT_SEEDs follow at once */
    bool                    names_lost;  /* what nobody has becomes a gap: see gossip_lost.h */
    struct broker_options   options;
};

/* ---- facts ---- */

enum fact_kind {
    FACT_TIME,      /* nothing but time passed */
    FACT_TURN,      /* all that was readable is read: seal, push, persist */
    FACT_PUBLISH,   /* out: OK, serial, live; BUSY: pause, try after an ANSWER; FULL: disk */
    FACT_SUBSCRIBE, /* out: OK and session; LIMIT */
    FACT_UNSUBSCRIBE,
    FACT_AWAIT,       /* out: OK and await, then one AWAITED; or LIMIT */
    FACT_AWAIT_DROP,  /* its client left: no AWAITED will come */
    FACT_LINK_OPENED, /* a connection upgraded to the peer protocol */
    FACT_LINK_CLOSED, /* its slot may be used again after this */
    FACT_LINK_BROKE,  /* undecodable bytes came: core answers REFUSE and closes */
    FACT_FRAME,       /* a frame came */
    FACT_BYTES,       /* part of a frame came: its sender is alive, and gets on */
    FACT_SENT,        /* frames left a link's data queue: what is still in it */
    FACT_DIAL_FAILED,
    FACT_SEED,       /* an address from the peers file or --join, resolved */
    FACT_PERSISTED,  /* a commit is done or failed, in the order of ids; seals what waited for it */
    FACT_PAGE,       /* a read is done or failed */
    FACT_FORGET,     /* the operator removes a member; out: OK, NOTFOUND, INVALID (self) */
    FACT_IDLE,       /* nothing was stored for a while: memory is given back */
    FACT_RETAINED,   /* a step of retention is on disk */
    FACT_ROOM,       /* the disk is short of room, is slow, or hangs, or that is over */
    FACT_OPTIONS,    /* the operator changed what can change */
    FACT_TAKE,       /* a client connected; out: see struct client_connected */
    FACT_TAKE_DROP,  /* it left, before or after TAKEN */
    FACT_GIVE,       /* after ASKED */
    FACT_PLACE,      /* the clients here have all that lies before it: see takeover.h */
    FACT_SPARE,      /* out: OK; NOTFOUND: no peer is there to keep it */
    FACT_GROUP,      /* to another broker; out: OK, or NOTFOUND: there is no way to it */
    FACT_COMMIT,     /* somebody needs deferred messages on disk; out: OK, they are at the store;
     NOTFOUND, none waits that matches; FULL, the disk has refused them */
    FACT_LAST_PROBE, /* before a stop: try a failed disk once more; out: BUSY until that is done */
    FACT_STOP,       /* say goodbye: seal, AWAY; publishes get REFUSED from now on */
};

struct fact {
    enum fact_kind kind;
    union {
        struct {
            struct str  topic, headers, body; /* valid by filter.h and limits.h */
            uint64_t    stamp;                /* the client's Lamport time; 0: none */
            bool        keep;                 /* stored, whatever the rules say of its topic */
            bool        has_sequel;           /* the next publish belongs into the same batch */
            struct buf *memory;        /* NULL, or where `body` lies: taken over if that is long */
            bool        is_deferred;   /* nobody waits for the disk: see log/commits.h */
            bool        bypasses_hang; /* if deferred: it treats a hanging disk as a full one */
            /* These two matter only if the message turns out to be live (broker_live.c).  It gets
             * BUSY until the stored publish `after_serial` is answered.  It follows the stored
             * messages `after`, which is borrowed, and NULL if the connection has none. */
            uint64_t             after_serial;
            const struct vector *after;
        } publish;
        struct {
            const struct str   *filter; /* valid */
            uint32_t            filter_count;
            enum subscribe_from from;
            struct vector       cursor;       /* FROM_CURSOR; borrowed */
            uint64_t            cursor_stamp; /* highest stamp in the cursor */
            struct wall         since;        /* FROM_SINCE */
            uint64_t            lsn;          /* FROM_LSN */
            uint64_t            stamp;        /* the client's Lamport time; 0: none */
            uint64_t            ref;          /* given back by broker_ready() */
            bool                counts;       /* as in struct read */
            uint64_t            before; /* a session of the same client and filters: what is live
                                           and waits for it comes to this one; 0: none */
            bool     is_early;          /* it reads up to the visible end of the log */
            bool     takes_relayed;     /* see delivery/relayed.h */
            bool     ignores_gaps;      /* its client is not told of gaps */
            uint16_t read_count_max;    /* messages in one read from disk; 0: as many as usual */
        } subscribe;
        struct {
            uint64_t session;
        } unsubscribe;
        struct {
            enum await_kind kind;
            struct vector   vector; /* borrowed */
            struct mark     mark;
            int             copies;  /* > 0, or COPIES_* */
            bool            is_long; /* see struct copies_ask */
            struct mono     deadline;
            uint64_t        ref; /* given back by EFFECT_AWAITED */
        } await;
        uint64_t await_drop; /* effects.await */
        struct {
            uint64_t copies_ms; /* who waits for copies is answered by then */
        } stop;
        struct {
            uint32_t    link;    /* a slot below LINKS_MAX that the caller picks */
            bool        dialled; /* we did; `addr` is what EFFECT_DIAL named */
            struct addr addr;
        } link; /* LINK_OPENED, _CLOSED, _BROKE, DIAL_FAILED (addr) */
        struct {
            uint32_t            link;
            const struct frame *frame; /* core takes over the reference of its batch */
        } frame;
        struct {
            uint32_t        link;
            enum frame_kind kind;  /* 0: not known yet */
            struct mark     first; /* a PUSH: of its batch; stream 0: not known yet */
        } bytes;
        struct {
            uint32_t link;
            size_t   bytes_queued; /* of data frames, now */
        } sent;
        struct {
            struct addr addr; /* family 0: the name did not resolve (counts as tried) */
            struct str  host;
            bool        join;          /* an operator names it: also when it was forgotten */
            bool        are_all_found; /* each broker that the options name has an address now */
        } seed;
        struct {
            uint64_t              id;
            enum err              err;         /* OK; FULL or IO: failed, nothing of it is stored */
            uint64_t              lsn_first;   /* of a batch's messages */
            bool                  is_supplied; /* a LATEST has brought a new retained message */
            const struct rulings *rulings;     /* of a batch; borrowed, and NULL if it has none */
        } persisted;
        struct {
            uint64_t     reader; /* from EFFECT_READ */
            struct page *page;   /* one reference, core's; NULL when it failed */
        } page;
        struct {
            struct addr addr;
        } forget;
        struct client_connected      take;
        struct client_given          give;
        struct client_replica        spare;
        uint64_t                     take_drop; /* effects.take */
        uint64_t                     place;     /* an lsn */
        struct frame_group           group;     /* `to` and text; borrowed */
        const struct retained       *retained;  /* borrowed */
        const struct broker_options *options;   /* borrowed */
        struct {
            bool     enough;    /* also false if a broker whose disk hangs gives way to a member */
            size_t   too_large; /* texts of so many bytes and more do not fit; 0: all do */
            bool     is_scarce; /* little more than the reserve is free */
            bool     hangs; /* commits do not end, so the broker tells its peers that it is ill */
            bool     has_slow_syncs; /* this and the next two: see core/members/health.h */
            bool     is_overdue;
            uint32_t sync_ms;
        } room;
        struct {
            struct str filter; /* valid; empty: any message */
        } commit;
    };
};

/* ---- effects ---- */

enum effect_kind {
    EFFECT_DIAL,    /* connect, upgrade, then LINK_OPENED; or DIAL_FAILED */
    EFFECT_SEND,    /* encode and queue: PUSH, GAP, LATEST, LIVE as data, the rest overtakes */
    EFFECT_CLOSE,   /* after what is queued was sent; LINK_CLOSED must follow */
    EFFECT_PERSIST, /* hand to the store thread; PERSISTED must follow */
    EFFECT_READ,    /* hand to the reader thread; PAGE must follow */
    EFFECT_ANSWER,  /* publishes [serial, serial + count) are stored, or failed */
    EFFECT_AWAITED,
    EFFECT_TAKEN,
    EFFECT_ASKED, /* GIVE must follow */
    EFFECT_SPARED,
    EFFECT_PEER_ENDS, /* for mqtt_server_on_peer_ends() */
    EFFECT_GROUP,     /* for groups_on_frame() */
};

struct effect {
    enum effect_kind kind;
    union {
        struct {
            struct addr addr;
            struct str  host;
        } dial;
        struct {
            uint32_t     link;
            struct frame frame;
        } send;
        struct {
            uint32_t link;
        } close;
        struct commit persist;
        struct {
            uint64_t    reader;
            struct read read; /* the caller copies `have` and keeps the blob want_ctx */
        } read;
        struct {
            uint64_t    serial;
            uint32_t    count;
            enum err    err;         /* OK; UNKNOWN: 503 */
            struct mark mark;        /* of the first; the next ones follow by seq */
            uint64_t    lamport;     /* of the first; likewise */
            bool        live;        /* they were delivered, and are stored nowhere: no mark */
            bool        is_deferred; /* they are visible, and not on disk yet */
        } answer;
        struct {
            uint64_t ref;
            bool     reached;
            uint32_t copies;
        } awaited;
        struct client_taken       taken;
        struct client_asked       asked;
        struct client_replica_ack spared;
        struct str                peer_ends;
        struct frame_group        group;
    };
};

struct effects {
    const struct effect *at;
    uint32_t             count;
    /* Direct answer to the fact: */
    enum err err;
    uint64_t serial;      /* PUBLISH */
    bool     live;        /* PUBLISH: its topic is not stored, and the serial one of those */
    uint64_t session;     /* SUBSCRIBE */
    uint64_t await;       /* AWAIT */
    uint64_t take, stamp; /* TAKE; when the client connected, as Lamport time */
};

struct broker *broker_new(const struct broker_config *config, struct mono now);
void           broker_free(struct broker *b);
/* The wall clock goes into batches and into nothing else. */
struct effects broker_step(struct broker *b, struct mono now, struct wall wall,
                           const struct fact *fact);
struct mono    broker_deadline(const struct broker *b);

/* ---- delivery ---- */

/* The next session that a message woke; false: none. */
bool broker_ready(struct broker *b, uint64_t *session, uint64_t *ref);

/* The session's next message, or gap.
 * OK    *entry is set, borrowed until the next call.
 * MORE  nothing now; the session will be on the ready list again.
 * BUSY  it waits for the disk; FACT_TURN starts the read, PAGE makes it ready. */
MUST_USE enum err broker_pull(struct broker *b, uint64_t session, struct entry *entry);
/* In place of it when the client takes nothing for now; pull when it does again. */
void broker_stall(struct broker *b, uint64_t session);
/* Do live messages wait for it?  0: for the one that broker_ready() would give next. */
bool broker_has_live(const struct broker *b, uint64_t session);
/* Where a client goes on that saw all that was pulled: fills `cursor`.  False: FROM_SINCE,
 * and where that is was not read from disk yet; pull first. */
MUST_USE bool broker_cursor(struct broker *b, uint64_t session, struct vector *cursor,
                            uint64_t *stamp);

/* The same as a place in this broker's own log, for FROM_LSN. */
uint64_t broker_lsn(const struct broker *b, uint64_t session);
/* See session_change_filters(). */
MUST_USE enum err broker_change_filters(struct broker *b, uint64_t session,
                                        const struct filter_change *change);

/* Where a session stands, to be found again for others (core/delivery/place.h): so that what was
 * pulled for one of them is encoded once for all.  In place of broker_pull() for who is there. */
MUST_USE bool broker_place(struct broker *b, uint64_t session, struct place *p);
bool          broker_is_at(const struct broker *b, uint64_t session, const struct place *p);
uint64_t      broker_place_number(const struct broker *b, uint64_t session);
void broker_move(struct broker *b, uint64_t session, const struct place *to, uint32_t deliveries);
uint32_t broker_sessions(const struct broker *b);

/* ---- for display and for receipts ---- */

struct str broker_origin(const struct broker *b); /* "host:port", as messages from here say */
/* Is what is published to this topic here stored? */
bool               broker_stores(struct broker *b, struct str topic);
struct live_counts broker_live(const struct broker *b);
/* What AWAIT_COPIES would find now. */
bool broker_has_copies(const struct broker *b, const struct copies_ask *ask, uint32_t *copies);
const struct vector  *broker_vector(const struct broker *b); /* durable */
uint64_t              broker_stamp(const struct broker *b);  /* highest durable */
uint64_t              broker_clock(const struct broker *b);  /* C */
const struct roster  *broker_roster(const struct broker *b);
const struct bully   *broker_bully(const struct broker *b);
const struct journal *broker_journal(const struct broker *b);
const struct gossip  *broker_gossip(const struct broker *b);
/* Returns the further of the visible heads and those that linked peers have announced.  The vector
 * is valid until the next call or step. */
const struct vector *broker_latest(struct broker *b);
/* Its HELLO says that it knows records, or it was never linked with this broker. */
bool broker_knows_records(const struct broker *b, uint8_t slot);
bool broker_knows_shares(const struct broker *b, uint8_t slot);    /* the same of CAN_SHARE */
bool broker_knows_inquiries(const struct broker *b, uint8_t slot); /* ... of CAN_INQUIRY */
bool broker_takes_long(const struct broker *b, uint8_t slot);      /* the same of long messages */
/* May records be written?  Not while a member is reachable that would show them to its clients. */
bool broker_may_record(const struct broker *b, struct mono now);
bool broker_may_restrict(const struct broker *b, struct mono now); /* the same of users */
/* Returns false if a member is known to lack CAN_DENY, whether it is reachable or not. */
bool broker_may_deny(const struct broker *b);
bool broker_may_alarm(const struct broker *b);                      /* the same for CAN_ALARMS */
bool broker_may_group(const struct broker *b, struct mono now);     /* ... of work groups */
bool broker_all_know_runs(const struct broker *b, struct mono now); /* ... of CAN_RUNS */
bool broker_can_publish(const struct broker *b);                    /* else BUSY, FULL or REFUSED */
bool broker_disk_works(const struct broker *b); /* and has room; else no publishes and no pulls */
bool broker_is_drained(const struct broker *b); /* nothing of ours waits for the store */
/* Returns what peers and operators are told: the disk works, has room, and does not hang. */
bool         broker_is_disk_healthy(const struct broker *b);
enum standby broker_standby(const struct broker *b, struct mono now);

/* Is a commit of deferred messages due, which the caller's own housekeeping can join? */
bool broker_is_commit_due(const struct broker *b, struct mono now);
/* Returns the memory of the batches that are visible and not on disk. */
size_t broker_deferred_bytes(const struct broker *b);
/* May subscribers have had this message before a crash?  See delivery/repeats.h. */
bool broker_may_repeat(const struct broker *b, const struct entry *e);
/* Returns an lsn after which the log has no such message, or 0 if it has none at all. */
uint64_t broker_last_repeat(const struct broker *b);
/* May further such messages arrive from the peers? */
bool broker_awaits_repeats(const struct broker *b);
/* Has this message returned after a crash, behind a newer one of its topic?  See log/overtaken.h.
 */
bool broker_is_superseded(const struct broker *b, const struct entry *e);

/* May clients be sent here?  See ready.h.  A full disk matters only beside an able member. */
struct readiness broker_readiness(const struct broker *b, struct mono now);
bool broker_has_caught_up(const struct broker *b); /* once, whatever became of its disk since */
/* Only this broker and its linked peers are ever known to be ill. */
enum illness broker_illness(const struct broker *b, uint8_t slot);
/* Is the peer at the other end of this link behind (members/lag.h)? */
bool broker_is_link_behind(const struct broker *b, uint32_t link);

#endif
