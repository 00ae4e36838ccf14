/* types_frame.h - what brokers say to each other, decoded.  codec/wire gives the bytes.
 *
 * Everything a frame points to is borrowed, but for the batch of a PUSH or a LIVE. */
#ifndef CORE_TYPES_TYPES_FRAME_H
#define CORE_TYPES_TYPES_FRAME_H

#include "base/buf.h"
#include "core/types/types.h"
#include "core/types/types_compare.h"
#include "core/types/types_store.h"
#include "core/types/types_take.h"

enum frame_kind {
    FRAME_HELLO = 1,
    FRAME_REFUSE,
    FRAME_MEMBERS,
    FRAME_HEADS,
    FRAME_PUSH,
    FRAME_PULL,
    FRAME_CREDIT,
    FRAME_GAP,
    FRAME_LATEST,
    FRAME_PING,
    FRAME_ELECTION,
    FRAME_OK,
    FRAME_COORDINATOR,
    FRAME_AWAY,
    FRAME_FORGET,
    FRAME_LIVE,
    FRAME_PART, /* core gets whole frames: codec/parts.h puts them together */
    FRAME_RETIRED,
    FRAME_SUMS,
    FRAME_RECORDS,
    FRAME_COMPLETE,
    FRAME_TAKE,
    FRAME_GIVE,
    FRAME_PLACE,
    FRAME_SPARE,
    FRAME_GROUP,
    FRAME_CLOCKS,
    FRAME_AGES,
    FRAME_HEALTH,
    FRAME_KIND_END
};

enum refuse_reason {
    REFUSE_VERSION = 1, /* no common protocol version */
    REFUSE_CLUSTER,     /* another cluster name */
    REFUSE_SELF,        /* you dialled yourself */
    REFUSE_DUPLICATE,   /* the other link between us stays */
    REFUSE_COPY,        /* another live process announces this address */
    REFUSE_FORGOTTEN,   /* an operator removed this member; restart it to rejoin */
    REFUSE_FULL,        /* roster or link table is full */
    REFUSE_PROTOCOL,    /* malformed frame */
    REFUSE_END
};
/* ... and one of the server, which core never sees: the link came without the cluster's key. */
enum { REFUSE_KEY = REFUSE_END };

enum { PROTOCOL_VERSION = 1 };

/* What a broker can do beyond version 1, a bit each in its HELLO.  Unknown bits are ignored. */
enum capability {
    CAN_PART     = 2,       /* takes data frames in slices */
    CAN_HOLD_OFF = 8,       /* does not pull what HEADS says is on its way */
    CAN_RECORDS  = 16,      /* keeps records (types_record.h), and shows them to no client */
    CAN_LONG     = 32,      /* takes bodies of more than BATCH_BODY_BYTES_MAX, in slices */
    CAN_USERS    = 64,      /* serves nobody more than the users among its records allow */
    CAN_COMPLETE = 128,     /* says when all that belongs to its GAPs was sent */
    CAN_LATER    = 256,     /* knows HEADS_LATER */
    CAN_TAKE     = 512,     /* hands the sessions of its clients to other brokers */
    CAN_SPARE    = 1024,    /* keeps what such a session is in the middle of */
    CAN_GROUP    = 2048,    /* has work groups (groups.h) */
    CAN_RUNS     = 4096,    /* reads runs of messages, and `per_worker`, in their records */
    CAN_NEWCOMER = 8192,    /* reads and sends the flags of RECORDS (newcomer.h) */
    CAN_OWNER    = 16384,   /* knows TAKE_USER, TAKE_ADMIN and HANDOVER_DENIED */
    CAN_RELAY    = 32768,   /* knows the `nonce` of PLACE */
    CAN_SHARE    = 131072,  /* answers the statuses of shared subscriptions in GROUP frames */
    CAN_DEFER    = 1048576, /* knows deferred batches (core/log/commits.h) */
    CAN_ERASE    = 2097152, /* knows why messages were erased, and tombstones (types_erased.h) */
    CAN_DENY     = 4194304, /* enforces deny rules, and lists of more than 32 rules */
    CAN_0_6_0    = 1 << 24, /* knows all that release 0.6.0 has added (releases.def) */
    CAN_0_5_0    = 1 << 25, /* knows all that release 0.5.0 has added (releases.def) */
    CAN_AGES     = 1 << 26, /* reads and sends AGES (core/anchors.h) */
    CAN_INQUIRY  = 1 << 27, /* answers inquiries about its clients (front/inquiry.h) */
    CAN_CLOCKS   = 1 << 28, /* reads and sends CLOCKS (core/past.h) */
    CAN_ALARMS   = 1 << 29, /* guards the states of alarms, and reads groups with several filters */
    CAN_KINDS    = 1 << 30, /* knows DELETE_MESSAGES_ONLY, and answers INQUIRY_DELETION */
};
/* Ours. */
enum {
    CAPABILITIES = CAN_PART | CAN_HOLD_OFF | CAN_RECORDS | CAN_LONG | CAN_USERS | CAN_COMPLETE |
                   CAN_LATER | CAN_TAKE | CAN_SPARE | CAN_GROUP | CAN_RUNS | CAN_NEWCOMER |
                   CAN_OWNER | CAN_RELAY | CAN_SHARE | CAN_DEFER | CAN_ERASE | CAN_DENY |
                   CAN_INQUIRY | CAN_CLOCKS | CAN_ALARMS | CAN_KINDS | CAN_AGES | CAN_0_5_0 |
                   CAN_0_6_0
};

struct frame_hello {
    uint8_t     version_min, version_max;
    struct str  cluster;
    struct addr addr; /* announced */
    struct str  host; /* as the operator wrote it; for display and dialling */
    uint64_t    nonce;
    uint32_t    capabilities; /* enum capability */
};
struct frame_refuse {
    uint8_t    reason; /* enum refuse_reason, or one this version does not know */
    struct str text;
};

struct member_row {
    uint8_t  member; /* index into the frame's members */
    bool     able;   /* it can be the coordinator: see front/cluster.h */
    uint64_t nonce;
    uint64_t count; /* rises with each row of one instance */
    uint32_t heard; /* bit i: heard the frame's member i within 3 s */
};
struct frame_members {
    const struct member_info *member;
    const struct member_row  *row;
    uint32_t                  member_count, row_count; /* MEMBERS_MAX + TOMBSTONES_MAX at most */
};

/* GAPS, HOLD_OFF and DEFERRED: the wire alone, when there are any. */
enum {
    HEADS_FULL        = 1,
    HEADS_CATCHING_UP = 2,
    HEADS_NO_STORE    = 4,
    HEADS_GAPS        = 8,
    HEADS_HOLD_OFF    = 16,
    HEADS_LATER       = 32, /* large messages come as digests for now, and whole later */
    HEADS_DEFERRED    = 64,
};

struct head {
    uint64_t stream, head, floor; /* visible; floor: highest seq that retention took */
    uint64_t gap;                 /* end of its highest gap, when that is above floor; else 0 */
    uint32_t deferred; /* so many messages up to `head` are not durable; only for CAN_DEFER */
};
struct frame_heads {
    uint8_t            flags;
    struct token       token; /* accepted coordinator */
    const struct head *head;
    uint32_t           count;
    struct mark        hold_off; /* do not pull more of this stream from me: it is on its way.
                                    Only for CAN_HOLD_OFF; stream 0: pull what you lack */
};
enum {
    PUSH_PULLED   = 1, /* answers a PULL: it uses up credit */
    PUSH_DEFERRED = 2, /* nobody waits for its copies; only for CAN_DEFER */
};
struct frame_push {
    uint8_t       flags;
    struct batch *batch; /* decode: a new blob with one reference, the receiver's */
};
struct frame_pull {
    struct vector have; /* "all you have above this, in your lsn order" */
    uint64_t      credit;
};
struct frame_clocks {
    struct wall wall;
    uint64_t    stamp; /* the highest Lamport time in the sender's log */
};
/* The age of one message, from which those of its neighbours follow; see core/anchors.h. */
struct anchor {
    struct mark mark;
    uint64_t    stamp;
    struct wall wall;     /* the time in the message; unused in a bound */
    int64_t     age_ms;   /* in a frame, from 0 to below ANCHOR_MS_MAX */
    bool        is_bound; /* the message is at least this old */
};
enum { ANCHORS_MAX = 512 }; /* in a frame, and in a broker's memory */
#define ANCHOR_MS_MAX (INT64_C(1) << 52)
struct frame_ages {
    const struct anchor *at;
    uint32_t             count;
};
struct frame_credit {
    uint64_t bytes;
};
struct frame_gap {
    uint64_t           stream, from, to;
    struct hash128     chain; /* at `to`, as are the rest */
    uint64_t           stamp;
    struct wall        came; /* when the newest that its sender holds of the stream came there */
    struct str         origin;
    const struct mark *deps;
    uint32_t           deps_count;
    uint64_t           expired; /* so many before and at `to` had expired; may exceed the gap */
};
struct frame_latest {
    struct mark mark;
    uint64_t    lamport;
    struct wall wall;
    struct msg  msg;
    void       *blob;   /* to be sent: keeps a long body */
    struct buf *memory; /* it came: NULL, or where a long body lies, to be taken over */
};
/* A zeroed struct is what a peer is assumed to say until it sends the frame. */
struct frame_health {
    uint32_t sync_ms;        /* how long its syncs have taken lately; 0: not long */
    bool     is_slow;        /* it has ILLNESS_SLOW */
    bool     keeps_stalling; /* whether or not it has given way for that */
    bool     lags;           /* lag_is_noticeable() */
};
struct frame_ping {
    uint64_t     id;
    bool         reply;
    struct token token; /* accepted coordinator */
};
struct frame_election { /* ELECTION, OK, COORDINATOR */
    uint64_t     stamp;
    struct token token;
};
struct frame_forget {
    struct addr addr;
    uint64_t    version, nonce;
};

enum { LIVE_ORDERED = 1 }; /* the frame names the deps and the followers; only for CAN_DEFER */
struct frame_live {
    struct batch *batch; /* stream 0; as that of a PUSH */
    uint8_t       flags;
};

/* Nothing more of this frame comes, and what came counts for nothing.  Core sends such a one of
 * kind PUSH, with nothing else in it, to give up all own batches that still wait for a link. */
enum { PART_GIVEN_UP = 1 };
struct frame_part {
    uint8_t    flags;
    uint8_t    kind;  /* of the data frame */
    uint64_t   total; /* bytes of its payload */
    uint64_t   at;    /* where this slice of them begins */
    struct str bytes;
};

/* Streams that the sender retired, or was told of.  Each was quiet for that long at the least. */
enum { RETIRED_SLICE_MAX = 1024 };
struct frame_retired {
    uint64_t              quiet_ms;
    const struct retired *at;
    uint32_t              count;
};

/* Whom it is for, and who said it.  A broker that is neither passes it on: the two may have no link
 * with each other. */
struct frame_route {
    struct addr to, from;
    uint8_t     hops; /* so many brokers have passed it on */
};
enum { ROUTE_HOPS_MAX = MEMBERS_MAX };

/* A client with this key has connected to `from`: GIVE answers with what `to` has of it. */
enum {
    TAKE_CLEAN = 1, /* the client begins anew, so its session ends */
    TAKE_LATE = 2, /* the client did not wait for `to`, whose word of its end is no news any more */
    TAKE_USER = 4, /* on the wire alone: user.key follows */
    TAKE_ADMIN = 8, /* on the wire alone: user.is_admin */
};
struct frame_take {
    struct frame_route route;
    uint64_t           id, key, stamp;
    uint8_t            flags;
    struct client_user user;
};
struct frame_give {
    struct frame_route route;
    uint64_t           id; /* of the TAKE */
    struct handover    what;
};

/* The clients of this broker have all that lies before this place, but for those whose records say
 * something else: where they go on should it die. */
struct frame_place {
    struct str         origin; /* "host:port", as in its streams */
    uint64_t           stamp;  /* the highest in `seen` */
    const struct mark *seen;
    uint32_t           count;
    /* The checkpoint counts only with this message, which follows the records of those other
     * clients.  Stream 0: there is none. */
    struct mark after;
    /* 0, or the process whose checkpoint the sender passes on, because that process is gone. */
    uint64_t nonce;
};

/* What a client of the sender is in the middle of, in case the sender dies; and the answer. */
enum {
    SPARE_KEPT   = 1, /* the answer: it is here, as is what.after, or over; `what` is empty */
    SPARE_BEHIND = 2, /* what.seen has only what lies behind the last PLACE */
};
struct frame_spare {
    uint8_t         flags;
    uint64_t        key, serial; /* of the client; of this SPARE */
    uint64_t        bytes;       /* of all SPAREs on this link so far; given back */
    struct handover what;        /* NOTHING: the session is over */
};

/* What two brokers say of work groups: groups.h. */
enum { GROUP_FRAME_BYTES_MAX = 512 << 10 };
struct frame_group {
    struct frame_route route;
    struct str         text;
};

/* They may have to wait, and others overtake them. */
static inline bool
frame_is_data(enum frame_kind kind)
{
    return kind == FRAME_PUSH || kind == FRAME_GAP || kind == FRAME_LATEST || kind == FRAME_LIVE ||
           kind == FRAME_RECORDS || kind == FRAME_COMPLETE || kind == FRAME_GIVE ||
           kind == FRAME_GROUP;
}

struct frame {
    enum frame_kind kind;
    union {
        struct frame_hello    hello;
        struct frame_refuse   refuse;
        struct frame_members  members;
        struct frame_heads    heads;
        struct frame_push     push;
        struct frame_pull     pull;
        struct frame_credit   credit;
        struct frame_clocks   clocks;
        struct frame_ages     ages;
        struct frame_health   health;
        struct frame_gap      gap;
        struct frame_latest   latest;
        struct frame_ping     ping;
        struct frame_election election;
        struct frame_forget   forget;
        struct frame_live     live;
        struct frame_part     part;
        struct frame_retired  retired;
        struct record_set     records; /* SUMS: a question; RECORDS: the answer */
        struct frame_take     take;
        struct frame_give     give;
        struct frame_place    place;
        struct frame_spare    spare;
        struct frame_group    group;
    };
};

#endif
