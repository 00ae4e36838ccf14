/* server_private.h - what all folders of the server share, whichever the engine is.
 *
 * Each folder keeps its own state in a struct that it declares, creates and frees. */
#ifndef SERVER_SERVER_PRIVATE_H
#define SERVER_SERVER_PRIVATE_H

#include "base/stall.h"
#include "base/durations.h"
#include "front/calm.h"
#include "front/layer.h"
#include "io/resolve.h"
#include "io/threads.h"
#include "io/worker.h"
#include "server/config/memory_budget.h"
#include "server/conn/connections.h"
#include "server/dispatch/dispatch_state.h"
#include "server/engine.h"
#include "server/life.h"
#include "server/lifecycle.h"
#include "server/rates.h"
#include "server/key_secret.h"
#include "server/reload.h"
#include "server/server.h"

struct server_counters {
    uint64_t conns_open, conns_accepted, conns_over_limit, out_of_files, conns_unknown_protocol;
    uint64_t conns_tls;
    uint64_t heads_too_slow;
    uint64_t links_open, link_bytes_in, link_bytes_out, dials, dials_failed;
    uint64_t publishes, publishes_busy, publishes_slowed, publishes_full, deliveries, gaps, expired;
    uint64_t commits, commit_groups, commits_failed, reads;
    uint64_t client_bytes_in;
    uint64_t disk_bytes, disk_free_bytes, retained, file_bytes, wal_bytes;
    struct durations publish, commit, delivery;
};

/* The numbers of the broker's own publishes (front/own_publish.h): the last that was accepted, the
 * last that has its outcome, and the last that was lost. */
struct own_publishes {
    uint64_t    taken, answered, lost;
    struct list watches;
};

/* What server_observe_calm() has seen. */
struct calm {
    struct mono seen_at[CALM_KINDS];
    unsigned    present; /* the kinds at the last look */
    uint64_t    reach;   /* changes with the links, and with the set of reachable processes */
    uint64_t    unheard; /* two bits for each member: it is silent, or it cannot store */
};

/* Who is told about a publish: its conn, and the front's reference. */
struct asker {
    uint64_t conn; /* handle */
    uint64_t ref;
    bool     is_long;
    uint32_t came_us; /* a monotonic clock, of which this is the end */
};

/* The topics of alarms (core/topics/alarm_topic.h); automation/ keeps them up to date. */
struct alarm_topics {
    struct filters *existing;
    struct filters *known; /* also of removed alarms, whose states may still be in the log */
    struct filters *reads; /* "$alarms/NAME/TOPIC" for each other topic that an alarm has read */
};

struct server {
    struct connections    conns;      /* conn/ */
    struct access        *access;     /* access/ */
    struct peers         *peers;      /* peers/ */
    struct dispatch_state dispatch;   /* dispatch/ */
    struct sections      *sections;   /* sections/; NULL with the engine jetstream */
    struct reconciler    *reconciler; /* sections/ */
    struct embedded      *embedded;   /* embedded/ */
    struct config        *config;     /* config/; the loop's alone */
    struct mqtt_server   *mqtt;       /* front/mqtt/ */

    /* The layers and the second engine keep their state here.  The broker never looks at it. */
    struct history_state *history;
    struct statistician  *statistician;
    struct automation    *automation;
    struct hooks         *hooks;
    struct troubles      *troubles;
    struct fields_cache  *fields;
    struct bridges       *bridges;
    struct jetstream     *jetstream;

    const struct layer *const *layers; /* ends with NULL */
    const struct engine       *engine;
    struct loop               *loop;
    struct worker
        *read_worker; /* the reader's thread, which also runs server_start_background_work() */
    struct keys           *keys;           /* of publishes */
    struct buf             sender_headers; /* the result of sender_add() */
    struct server_counters counters;
    struct own_publishes   own;
    struct calm            calm;
    struct rates           rates;
    struct reloads         reloads;
    struct key_secret      key_secret;
    struct list            connectors; /* of struct connector */
    struct alarm_topics    alarms;
    struct memory_budget   memory;
    struct server_facts    facts;
    char                   disk_full[200], message_long[160]; /* texts of the facts */
    char                   data_dir[4096];

    enum life         life;
    struct lifecycle  lifecycle;
    struct loop_timer deadline, alive;

    /* The current turn. */
    const struct stall_watch *stall;      /* belongs to the engine */
    struct wall               wall;       /* when the engine was told the time last */
    struct turn_budget        share;      /* of this turn, for its end */
    bool                      dirty;      /* the engine has news since its last turn() */
    bool                      is_put_off; /* turn() waits for the next turn */
    bool                      answered; /* publishes were answered since conns.busy was looked at */
    bool     live_is_late; /* time or room ran out before all live messages were delivered */
    uint32_t late_turns;   /* ... in so many turns, one after another */
    uint32_t hastened;     /* deliveries of this turn */
};

/* Returns true while so many answers wait for their clients that new requests are refused. */
static inline bool
server_is_output_full(const struct server *s)
{
    return s->conns.unsent > s->memory.unsent_bytes;
}

/* ---- server_calls.c ---- */
/* Implements server_await() for the embedded engine.  With `is_for_key`, the end of the wait is
 * reported to key_wait_end() instead of the front. */
MUST_USE enum err server_begin_await(struct conn *c, const struct await_args *args, uint64_t ref,
                                     bool is_for_key);
void              server_wait_over(struct server *s, struct wait *w);
/* Each second: those that were parked for long enough end. */
void                   server_unpark(struct server *s);
struct server_counters server_counters(const struct server *s);

static inline struct addr
addr_of(const struct endpoint *e)
{
    struct addr a = {.family = e->family, .port = e->port};
    for (int i = 0; i < 16; i++)
        a.ip[i] = e->ip[i];
    return a;
}

static inline struct endpoint
endpoint_of(const struct addr *a)
{
    struct endpoint e = {.family = a->family, .port = a->port};
    for (int i = 0; i < 16; i++)
        e.ip[i] = a->ip[i];
    return e;
}

#endif
