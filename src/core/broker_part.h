/* broker_part.h - what the files of the broker share; nobody else includes it, but for the
 * simulator, which looks into running brokers.
 *
 *   broker.c          facts and their order, publishing, the disk
 *   broker_log.c      when batches become visible, and when deferred ones are committed
 *   broker_live.c     live messages, and their order among the stored ones
 *   broker_view.c     what the caller may ask between two steps
 *   broker_deliver.c  delivery: what there is for whom
 *   broker_link.c     links: shaking hands, duplicates, liveness; frames by kind
 *   broker_cluster.c  rows, dials, election: what time and news set in motion
 *   broker_ready.c    may clients be sent here?  And what the operator is told
 *   broker_records.c  records: who knows them, and when they are compared
 *   broker_take.c     clients that move between brokers
 *   broker_checkpoint.c    where they go on when their broker dies
 *   broker_owned.c    those that are connected here
 *   broker_group.c    what brokers say of work groups
 *
 * A link:  HELLO -> UP -> CLOSING,  HELLO -> RIVAL -> UP or CLOSING,  any -> FREE */
#ifndef CORE_BROKER_PART_H
#define CORE_BROKER_PART_H

#include "core/await.h"
#include "core/broker.h"
#include "core/members/bully.h"
#include "core/members/lag.h"
#include "core/log/commits.h"
#include "core/gossip/compare.h"
#include "core/gossip/gossip.h"
#include "core/log/journal.h"
#include "core/log/live.h"
#include "core/log/out.h"
#include "core/newcomer.h"
#include "core/log/overtaken.h"
#include "core/log/own.h"
#include "core/overruled.h"
#include "core/past.h"
#include "core/supplied.h"
#include "core/members/ready.h"
#include "core/members/report.h"
#include "core/members/roster.h"
#include "core/topics/rules.h"
#include "core/delivery/repeats.h"
#include "core/unstored.h"
#include "core/delivery/session.h"
#include "core/types/stamp.h"
#include "core/takeover/takeover.h"

enum {
    LINK_HELLO_MS  = 5000,  /* without a HELLO for so long: closed */
    LINK_SILENT_MS = 10000, /* without any byte for so long: closed */
    LINK_PING_MS   = 1000,
    LINK_RIVAL_MS  = 1000,  /* an older link has so long to answer */
    PROBE_MS       = 1000,  /* does the disk work again?  At first */
    PROBE_MAX_MS   = 30000, /* ... and when it fails again and again */
    FLAPPING_MS    = 60000, /* it fails again so soon: twice as long until the next probe */
    RETRY_READ_MS  = 1000,
    KNOWN_MS       = 5000, /* what a peer has is written down at most so often */
    RECOVERY_MS = 3000, /* the longest wait for the messages that a crash has left with the peers */

    /* Beyond one of these, a peer's live messages stop waiting for the stored ones before them. */
    LIVE_HOLD_MS        = 3000,
    LIVE_HELD_BYTES_MAX = 4 << 20, /* for each peer */

    TAIL_IDLE_BYTES = 1 << 20,
    TAIL_STEP_BYTES = 8 << 20, /* of it, given back in a turn: the system takes its time */

    COMPLAINTS_MAX = 2 * MEMBERS_MAX,
    COMPLAINT_MS   = 600000,
};

enum link_state { LINK_FREE, LINK_HELLO, LINK_RIVAL, LINK_UP, LINK_CLOSING, LINK_STATE_COUNT };

struct link {
    enum link_state     state;
    bool                dialled;
    struct addr         dial_addr; /* dialled: where to */
    struct addr         addr;      /* announced */
    uint64_t            nonce;
    uint32_t            capabilities; /* the peer's, enum capability */
    uint8_t             host_bytes;
    char                host[HOST_BYTES_MAX];
    uint8_t             member; /* UP: slot in the roster */
    struct mono         opened, heard, deadline;
    bool                answered; /* a ping, since the last tick */
    uint32_t            rival_of; /* RIVAL: the older link */
    uint64_t            rival_ping;
    struct frame_health our_health, their_health; /* UP: as last sent, and as last received */
};

/* What was said of a link: said again only after COMPLAINT_MS, since who is refused
 * dials again every few seconds. */
struct complaint {
    struct addr addr;
    uint8_t     reason;
    bool        ours; /* we refused */
    struct mono until;
};

/* What the HELLO of an instance said that it can do. */
struct release {
    uint64_t nonce; /* of the instance; 0: no HELLO came */
    uint32_t capabilities;
};

/* The live batches of one peer whose followers wait, oldest first. */
struct held_queue {
    struct held_live *first, *last;
    size_t            bytes;
};

struct broker {
    struct str       cluster; /* owned, as are host and origin */
    struct str       host, origin;
    struct addr      self;
    uint64_t         nonce;
    struct mono      now;
    struct wall      wall;
    struct stamp     clock;
    struct journal   journal;
    struct own       own;
    struct rules     rules;
    struct queue     live; /* what is published to topics that are not stored */
    struct commits   commits;
    struct deferral  deferral;
    struct repeats   repeats;
    struct overtaken overtaken;
    struct unstored  unstored;
    struct mono      recovery_ends; /* no batch is sealed until then; MONO_NEVER: that is over */
    uint64_t         urgent_serial; /* of the last publish that may not be deferred */
    struct gossip    gossip;
    struct compare   compare;
    struct takeover  takeover;
    uint64_t         gone_stamp; /* messages up to there may be gone, or lay in a gap */
    struct sessions  sessions;
    struct awaits    awaits;
    struct roster    roster;
    struct bully     bully;
    struct ready     ready;
    struct lag       lag;
    struct past      past;
    struct supplied  supplied;
    struct vector    latest;            /* the last result of broker_latest() */
    struct retained_table own_retained; /* see overruled.h */
    struct newcomer       newcomer;
    struct report         report;
    struct mono           whole, lost_look; /* since when every member is linked; look again then */
    uint64_t              whole_links;      /* gossip.link_ups then: no link has opened since */
    struct link           link[LINKS_MAX];
    uint32_t              link_end; /* no link from this index on has ever been opened */
    struct out            out;
    struct effects        answer; /* the direct part of what the step returns */
    struct mono           ping_at, probe_at, retry_at, members_at;
    struct mono           row_at;         /* own row: when it was sent last ... */
    struct roster_row     row_told;       /* ... and what it said */
    bool                  is_trimming;    /* more of the tail is given back in the next turn */
    struct mono           mended_at;      /* sessions wait for repairs no longer than that */
    struct mono           known_at;       /* what peers have is written down, if there is news */
    struct mono           disk_worked;    /* since when, after it had failed */
    struct mono           sealed;         /* when an own batch last was */
    const char           *stream_problem; /* as in struct readiness */
    struct mono           streams_check_at;
    uint64_t              retire_ms;      /* 0: never */
    uint64_t              unheard_stream; /* an own one that a peer has retired for good, or 0 */
    uint64_t              probe_ms;
    uint64_t              pings;
    bool                  disk_works, probing, saving_members, stopping, said_goodbye;
    bool                  made_last_probe;
    bool                  has_room;       /* FACT_ROOM; publishes and batches in want both */
    bool                  disk_hangs;     /* FACT_ROOM; publishes wait if `has_room` */
    bool                  has_slow_syncs; /* FACT_ROOM, as are the next two */
    bool                  is_disk_overdue;
    uint32_t              sync_ms;
    enum illness          illness;              /* as readiness_tell() has last found it */
    bool                  is_full;              /* that is why the disk does not work */
    uint64_t              answered;             /* serial of the last stored publish that was */
    uint64_t              live_published;       /* messages */
    struct release        release[MEMBERS_MAX]; /* of the member in this slot */

    struct followers  followers;         /* among the publishes in `live` */
    struct held_queue held[MEMBERS_MAX]; /* by slot in the roster */
    uint32_t          held_count;        /* batches in all of these queues */

    struct deletions *deletions; /* one reference, or NULL */

    struct complaint complaint[COMPLAINTS_MAX]; /* ring */
    uint32_t         complaint_next;
};

/* ---- broker.c ---- */

struct intake broker_intake(struct broker *b);

/* ---- broker_log.c ---- */

/* Takes over the ceiling of the previous process; `was` may be NULL. */
void log_recover(struct broker *b, const struct recovered *was);
/* Returns true while publishes wait for the messages that a crash has left with the peers. */
bool log_is_recovering(const struct broker *b);
/* Checks whether batches may be deferred; call it at the beginning of a turn. */
void log_begin_turn(struct broker *b);
/* Makes the deferred batches visible that no urgent batch holds up. */
void log_show_deferred(struct broker *b);
/* Starts a commit if one is due or a session waits for it. */
void log_end_turn(struct broker *b);
/* Handles a batch that the store has written at `lsn`.  The caller answers an urgent batch. */
void log_on_stored(struct broker *b, const struct pending *p, uint64_t lsn,
                   const struct rulings *rulings);
/* Answers `count` publishes from `serial` on.  `p` has their batch, or is NULL if there is none. */
void log_answer(struct broker *b, uint64_t serial, uint32_t count, enum err err,
                const struct pending *p);
/* Returns true if the filters may match a visible message that is not on disk. */
bool     log_has_deferred_match(const struct broker *b, const struct filters *filters);
enum err broker_commit(struct broker *b, const struct fact *f);

/* ---- broker_live.c ---- */

/* Delivers the queued live publishes, sends them to the peers, and answers them. */
void live_spread(struct broker *b);
/* Delivers a peer's live batch, which is borrowed.  Its followers may have to wait. */
void live_receive(struct broker *b, uint8_t member, struct batch *batch);
/* Delivers the followers whose wait is over.  Call it after each batch that becomes visible. */
void        live_release(struct broker *b);
struct mono live_deadline(const struct broker *b);
void        live_fini(struct broker *b);

/* ---- broker_deliver.c ---- */

/* What sessions want to read from disk. */
void deliver_read(struct broker *b);
/* Takes over the page that was read for a session or for the sweep; NULL: the read failed. */
void deliver_page(struct broker *b, uint64_t reader, struct page *page);
/* Wakes the sessions that wait for a repair, if one has ended or their time is up. */
void     deliver_repaired(struct broker *b);
enum err broker_subscribe(struct broker *b, const struct fact *f);
enum err broker_unsubscribe(struct broker *b, const struct fact *f);

/* ---- broker_link.c ---- */

void link_opened(struct broker *b, uint32_t i, bool dialled, const struct addr *addr);
void link_closed(struct broker *b, uint32_t i);
void link_refuse(struct broker *b, uint32_t i, enum refuse_reason reason);
void link_frame(struct broker *b, uint32_t i, const struct frame *f);
/* Part of a frame came. */
void        link_bytes(struct broker *b, uint32_t i, enum frame_kind kind, struct mark first);
void        links_tick(struct broker *b);
struct mono links_deadline(const struct broker *b);
/* The link that is UP with this member, or LINKS_MAX. */
uint32_t link_of(const struct broker *b, uint8_t member);

/* ---- broker_cluster.c ---- */

void        cluster_tick(struct broker *b);
struct mono cluster_deadline(const struct broker *b);
void        cluster_election(struct broker *b, uint32_t from, const struct frame *f);
void        cluster_members(struct broker *b, uint32_t from, const struct frame_members *m);
void        cluster_forget(struct broker *b, uint32_t from, const struct member_info *info);
enum err    cluster_operator_forgets(struct broker *b, const struct addr *addr);
/* What was dialled announces another address, or is ourselves. */
void cluster_alias(struct broker *b, const struct addr *dialled, const struct addr *announced);
/* Everything about everybody, to one link. */
void cluster_introduce(struct broker *b, uint32_t link);
void cluster_persisted(struct broker *b, const struct commit *c, enum err err);
/* Is every member in reach linked with us? */
bool cluster_is_gathered(const struct broker *b);
/* Is every member? */
bool cluster_is_linked(const struct broker *b);
/* What goes along with the next commit. */
void cluster_save(struct broker *b);
/* To all links that are up; AWAY. */
void cluster_goodbye(struct broker *b);

/* ---- broker_records.c ---- */

bool broker_may_defer(const struct broker *b, struct mono now); /* all in reach know CAN_DEFER */
/* Call this for each batch of a peer.  The log may wait for seconds until it takes a gap, and a
 * removed user must not stay that long, so a comparison fetches the records meanwhile. */
void records_on_push(struct broker *b, uint32_t link, const struct batch *batch);
void records_link_up(struct broker *b, uint32_t link);
void records_retained(struct broker *b, const struct retained *r);
void records_frame(struct broker *b, uint32_t link, const struct frame *f); /* SUMS, RECORDS */
void records_persisted(struct broker *b, const struct pending *p, enum err err);

/* ---- broker_group.c ---- */

enum err broker_group(struct broker *b, const struct fact *f);
void     group_frame(struct broker *b, uint32_t link, const struct frame *f);

/* ---- broker_route.c ---- */

/* To a member with which there may be no link.  False: there is no way. */
bool route_send(struct broker *b, const struct addr *to, const struct frame *f);
/* Like route_send(), for a reply to a TAKE that arrived on `link`.  If no path to the member is
 * known, the reply goes back on that link. */
bool route_reply(struct broker *b, uint32_t link, const struct addr *to, const struct frame *f);
/* Is it for this broker?  If not, it was passed on, or there is no way. */
bool route_ends(struct broker *b, uint32_t link, const struct frame *f);
/* Sends it on this link, in a form that the peer understands. */
void route_send_on(struct broker *b, uint32_t link, const struct frame *f);
/* Answers the questions that were passed on to this member just before it died. */
void route_answer_passed(struct broker *b, const struct addr *to);

/* ---- broker_confirm.c ---- */

/* Asks the sender of the give's TAKE whether the client is still connected there. */
void confirm_ask(struct broker *b, struct give *g, uint64_t doubted_stamp);
/* Repeats the unanswered questions to the peer of a link that has just come up. */
void confirm_ask_again(struct broker *b, uint32_t link);
/* Handles a GIVE that answers such a question.  Returns false for any other GIVE. */
bool confirm_on_give(struct broker *b, const struct frame_give *answer);
void confirm_tick(struct broker *b);

/* ---- broker_take.c ---- */

/* May other brokers be asked?  Not while one is in reach that does not know TAKE. */
bool     broker_may_take(const struct broker *b, struct mono now);
enum err broker_take(struct broker *b, const struct fact *f);
enum err broker_take_drop(struct broker *b, const struct fact *f);
enum err broker_give(struct broker *b, const struct fact *f);
void     takeover_frame(struct broker *b, uint32_t link, const struct frame *f); /* TAKE, GIVE */
void     takeover_link_up(struct broker *b, uint32_t link);
/* The link is down: who waits for an answer asks by another way. */
void takeover_link_down(struct broker *b, uint32_t link);
/* Repeats the TAKEs that have waited for a new link with the member in `slot`. */
void takeover_ask_again(struct broker *b, uint8_t slot);
/* The peer has sent MEMBERS: it takes this link for the one between us. */
void takeover_introduced(struct broker *b, uint32_t link);
/* To members that have not heard of a client here. */
void     owned_tell(struct broker *b, const struct owned *client, uint32_t slots);
void     owned_tick(struct broker *b);
enum err broker_tell_place(struct broker *b, const struct fact *f);
void     takeover_on_place(struct broker *b, uint32_t link, const struct frame *f);
void     takeover_page(struct broker *b, uint64_t reader, struct page *page);
/* This process was asleep. */
void        takeover_stalled(struct broker *b, struct mono now);
void        takeover_tick(struct broker *b);
struct mono takeover_deadline(const struct broker *b);

/* ---- broker_qos2_replica.c ---- */

void     spares_init(struct takeover *t);
void     spares_fini(struct takeover *t);
enum err broker_spare(struct broker *b, const struct fact *f);
void     spare_frame(struct broker *b, uint32_t link, const struct frame *f);
void     spares_link_closed(struct broker *b, uint32_t link);
void     spares_tick(struct broker *b);
/* Returns one reference to the replica of a client that has connected elsewhere, or NULL.  A
 * replica with the stamp `stamp` or a higher one does not count.  The replica is then kept for
 * another SESSION_COPY_KEEP_MS, or not at all with `is_clean`. */
struct handover *spare_take(struct broker *b, uint64_t key, uint64_t stamp, bool is_clean);

/* ---- broker_ready.c ---- */

/* Around link_frame(): is it the first full HEADS of its link? */
bool readiness_is_announced(const struct broker *b, uint32_t link, const struct frame *f);
void readiness_dial_failed(struct broker *b, const struct addr *addr);
/* Before the own row is made: it says whether we are able. */
void readiness_tick(struct broker *b);
/* Brings b->stream_problem up to date, and logs a change. */
void readiness_check_streams(struct broker *b);
void readiness_tell(struct broker *b);
void readiness_on_health(struct broker *b, uint32_t link, const struct frame *f);
/* Finds the members that are behind, and logs what has changed in the cluster. */
void report_changes(struct broker *b);
/* Is every member there, so that what nobody shows is lost? */
void look_for_lost(struct broker *b);

#endif
