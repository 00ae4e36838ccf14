/* groups_part.h - what the files of the work groups share; nobody else includes it, but for tests.
 *
 *   groups.c         names, frames, time
 *   groups_table.c   what is done, and the records that say so
 *   groups_ordering.c    which messages wait for others, to be handed out in order
 *   groups_lease.c   the workers of this broker
 *   groups_dispatcher.c  the coordinator
 *   groups_workers.c the names of workers */
#ifndef CORE_GROUPS_GROUPS_PART_H
#define CORE_GROUPS_GROUPS_PART_H

#include "core/groups/groups_owner.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/pool.h"
#include "core/types/vector.h"

enum {
    GROUP_MEMBERS_MAX      = 32,  /* members, and some that were there */
    GROUP_DELTAS_MAX       = 512, /* so many records, and one that sums them up */
    GROUP_SNAPSHOT_ITEMS   = 1000,
    GROUP_SNAPSHOT_BYTES   = 256 << 10, /* of records, and twice as many as the last sum has */
    GROUP_SNAPSHOT_MS      = 10000,
    GROUP_STORE_TIMEOUT_MS = 10000, /* a record that was not stored by then never will be */
    GROUP_REPORT_MS        = 1000,
    GROUP_FEW_LEASES       = 100, /* a report may as well name them all */
    GROUP_ACTIONS_KEPT     = 512, /* a longer list of acts is freed when it is done */
    GROUP_UNREAD_BYTES     = 4 << 20,
    GROUP_RETRY_MS_MAX     = 3600000,
};

/* Where the coordinator has a message.  BEHIND: another one has to be finished first. */
enum group_item_state {
    ITEM_NONE,
    ITEM_READY,
    ITEM_DELAYED,
    ITEM_HELD,
    ITEM_BLOCKED,
    ITEM_STATE_COUNT
};

/* Open messages whose topics share their first levels: groups_ordering.c. */
struct group_order_key {
    uint64_t    id;
    struct list items;
    uint64_t    held; /* in ITEM_HELD */
};

/* A message that is open, or done and not in `seen` yet. */
struct group_item {
    struct mark mark;
    struct list all;
    bool        done;
    uint64_t    attempts; /* that have failed */
    uint64_t    round;    /* was it in what is being read? */

    struct group_order_key *order_key; /* group.unread: none */
    struct list             in_order_key;

    /* at the coordinator */
    enum group_item_state state;
    struct list           in;      /* group.state[place].items */
    uint32_t              holders; /* seats; several after a cut */
    uint32_t              member;  /* who got it last, */
    uint64_t              serial;  /* ... and with which grant */
    struct mono           not_before;
    struct wall           published;
    uint64_t              lsn;

    /* at the broker of its worker */
    struct list          lease; /* in group.leases; or none */
    uint64_t             worker;
    struct group_worker *by;      /* NULL: it is not leased */
    uint64_t             attempt; /* this one, from 1 on */
    struct mono          since, until;
    bool                 is_ending; /* to be written, or on its way to the disk */

    struct list         end; /* in group.ends: to be written */
    struct group_ending how;
};

/* Of this broker, for as long as it waits or has something. */
struct group_worker {
    uint64_t    id;
    uint32_t    uses;
    struct list waits; /* group_waiter.in_worker */
    char        name[GROUP_WORKER_BYTES];
    uint64_t    round; /* it was listed then, ... */
    uint32_t    index; /* ... and stands there */
};

struct group_waiter {
    struct list          in, in_worker;
    const struct group  *group;
    uint64_t             worker;
    struct group_worker *by;
    struct mono          since;
    uint32_t             asked, want; /* the latter is what it may have; 0: it is in group.sated */
};

/* What a broker says of its part in a group. */
struct group_member_counts {
    int64_t  capacity; /* take so many more */
    uint64_t dead, removed;
};

struct group {
    struct groups       *all;
    struct list          gone; /* in groups.gone, unless it exists */
    struct mono          gone_at;
    uint64_t             id, generation, ref;
    bool                 exists; /* else only records of it came, or it has ended */
    char                 name[GROUP_NAME_BYTES_MAX + 1];
    struct buf           filter;
    struct group_options options;
    struct vector        start;
    struct wall          since;
    uint64_t             lamport; /* of its definition */
    struct mark          mark;
    struct group_owner   owner;

    struct vector seen;
    struct map    items;
    struct list   item;
    uint64_t      open;
    uint64_t      round;

    struct map order_keys;
    struct group_order_key
        unknown_key; /* of messages whose topics are not known: it has no items */

    /* what this broker writes */
    struct list ends;
    uint64_t    written, stored, barrier; /* records of this process; the last sum came before it */
    struct mono written_at, changed_at;
    uint64_t    changes;                           /* since the last sum */
    uint64_t bytes, snapshot_bytes, writing_bytes; /* of records since then; of that; of the next */
    uint32_t slot, region;
    bool     is_new;            /* nothing was written since the start */
    bool     is_snapshot;       /* what is being written does */
    bool     has_runs;          /* records since the last sum named runs of messages, */
    bool     snapshot_has_runs; /* ... or those before it did */
    bool     is_doubted;        /* the coordinator offered what `seen` has */

    struct list leases, waiters, at_limit;
    struct buf  ended;      /* struct marks that no worker has any more, since the last report */
    bool        is_changed; /* ... and the coordinator is to know more */
    uint32_t    free;       /* what the waiters want, together */

    /* at the coordinator */
    struct {
        struct list items;
        uint64_t    count;
    } state[ITEM_STATE_COUNT];
    struct group_member_counts counts[GROUP_MEMBERS_MAX];
    int64_t                    unread_backlog; /* counted, and not read yet */

    struct group_status status;
    uint64_t            dead, removed; /* here, since the start */
};

/* What is kept of a group that has ended: older records of it do not count. */
struct group_tombstone {
    uint64_t    id, generation, lamport;
    struct mark mark;
};

struct group_member {
    struct addr addr; /* family 0: free */
    uint64_t    nonce;
    bool        is_reachable, has_reported;
    struct mono lost_at, sent_at;
    uint64_t    sent, received; /* grants */
    struct buf  reports; /* "BYTES " and so many; the first counts on records that are not here */
};

struct groups {
    struct addr self;
    uint64_t    nonce, writer;
    groups_has *has;
    const void *ctx;
    struct map  by_id, tombstones;
    struct list gone; /* the first has been so for the longest time */
    uint32_t    count;

    struct pool         items; /* of all groups */
    struct group_item  *found; /* by group_item(), last; or NULL */
    const struct group *found_in;

    struct group_action *actions; /* [action_next, action_count) is still to be done */
    size_t               action_next, action_count, action_cap;

    struct mono   now;
    struct token  token;
    struct vector heads; /* records of groups that are here */

    /* of the broker of workers */
    uint64_t    received; /* grants by this token */
    uint32_t    leased;
    struct mono lease_ends; /* no lease does before */
    bool        is_full, has_older;
    bool        has_news;
    struct mono reported_at; /* all */
    bool        owes_full_report;
    uint32_t    few_leases; /* GROUP_FEW_LEASES */
    struct map  workers;
    uint64_t    listings;

    /* of the coordinator */
    bool                leads;
    struct group_member member[GROUP_MEMBERS_MAX];
    struct mono         status_at;
};

/* ---- text: numbers with blanks between them ---- */

static inline void
group_put_number(struct buf *b, uint64_t n)
{
    uint8_t *to; /* without a format: a report may have ten thousand leases */
    CHECK(buf_room(b, DIGITS_U64_MAX + 1, &to) == ERR_OK);
    size_t digits = 1;
    if (n < 10)
        *to = (uint8_t)('0' + n);
    else
        digits = digits_u64((char *)to, n);
    to[digits] = ' ';
    buf_grew(b, digits + 1);
}
/* False, and 0: there is none. */
bool group_parse_number(struct str *s, uint64_t *n);
/* The last stream that was written, as text: most marks in a list have the same.  Begins zeroed. */
struct group_stream_cache {
    uint64_t stream;
    size_t   bytes;
    char     text[DIGITS_U64_MAX + 4];
};
void group_put_mark(struct buf *b, struct group_stream_cache *cache, struct mark m);
bool group_parse_mark(struct str *s, struct mark *m);
void group_put_vector(struct buf *b, const struct vector *v);
bool group_parse_vector(struct str *s, struct vector *v); /* merged into it */

/* ---- groups.c ---- */

/* Borrowed until the next call. */
struct group_action *groups_add_action(struct groups *gs, enum group_action_kind kind);

/* It exists no more, or not yet. */
void group_mark_gone(struct group *g);

/* ---- groups_table.c ---- */

struct group_item *group_item(const struct group *g, struct mark m);
struct group_item *group_item_add(struct group *g, struct mark m);
/* It may be forgotten now. */
void group_item_drop_if_done(struct group *g, struct group_item *it);
void group_clear(struct group *g);
/* Is something done that only a run says, and no sum on disk? */
bool group_has_unsnapshotted_runs(const struct group *g);

/* ---- groups_ordering.c ---- */

/* Never 0. */
uint64_t           ordering_key_of_topic(struct str topic, uint64_t levels);
struct group_item *ordering_first(const struct group_order_key *order_key); /* NULL: it is empty */
/* Does no other message have to be finished first? */
bool ordering_allows(const struct group *g, const struct group_item *it);
void ordering_add(struct group *g, struct group_item *it, uint64_t id); /* from `unread` */
void ordering_remove(struct group *g, struct group_item *it);           /* from ITEM_NONE */
/* After `seen` or the order has changed.  What is in `seen` is not read again: each that has no
 * lane gets one of its own. */
void ordering_assign_missing(struct group *g);

/* ---- groups_lease.c ---- */

void lease_end(struct group *g, struct group_item *it);
/* By its broker's record, which is on disk. */
void lease_on_recorded(struct group *g, struct group_item *it);
void leases_tick(struct groups *gs);
/* The group has ended: who waits is told. */
void leases_on_group_ended(struct group *g);
/* The options have changed: workers that were at their limit may have room. */
void leases_requeue_at_limit(struct group *g);
void leases_on_grant(struct groups *gs, struct str text);

/* ---- groups_workers.c ---- */

struct group_worker *worker_keep(struct groups *gs, uint64_t id);
/* NULL: it neither waits nor has a message. */
struct group_worker *worker_find(const struct groups *gs, uint64_t id);
void                 worker_drop(struct groups *gs, struct group_worker *w);

/* ---- groups_dispatcher.c ---- */

void dispatcher_on_view(struct groups *gs, const struct groups_view *view);
/* With its kind, which is "r " or "n ". */
void dispatcher_on_report(struct groups *gs, const struct addr *from, struct str text);
void dispatcher_tick(struct groups *gs);
void dispatcher_set_state(struct group *g, struct group_item *it, enum group_item_state to);
/* Its item is done, has failed, or is new. */
void dispatcher_update_state(struct group *g, struct group_item *it);

#endif
