/* server_private.h - the server from within, for server*.c, conn.c and links.c. */
#ifndef SERVER_SERVER_PRIVATE_H
#define SERVER_SERVER_PRIVATE_H

#include "base/durations.h"
#include "base/list.h"
#include "base/pool.h"
#include "codec/wire.h"
#include "core/broker.h"
#include "io/resolve.h"
#include "io/sock.h"
#include "io/threads.h"
#include "io/tls.h"
#include "io/worker.h"
#include "server/conn/conn.h"
#include "server/engine.h"
#include "front/http/hosts.h"
#include "server/life.h"
#include "server/config/peers_file.h"
#include "server/server.h"
#include "server/conn/server_deliver.h"
#include "server/conn/server_tls.h"
#include "store/store.h"

enum {
    CONNS_MAX      = 100000,
    HANDSHAKES_MAX = 16384, /* and three quarters of the connections: others get in all the same */
    FILES_RESERVED = 96,    /* for the store, links and the listener */
    FILES_MIN      = 64,    /* with less a broker runs, and can hardly serve anybody */
    STOP_MS        = 5000,
    STOP_COPIES_MS = 2000,   /* of these: for publishes that wait for copies */
    STOP_PATIENCE_MS = 3000, /* and until they are answered */
    RESOLVE_RETRY_MS = 5000,
    TEND_MS          = 1000,
    PARK_MS          = 10000,
    SEEDS_MAX        = 2 * MEMBERS_MAX,
    LISTEN_MAX       = 16,             /* of --listen */
    LISTENERS_MAX    = LISTEN_MAX + 3, /* ... the port itself, localhost, and the Unix socket */
};

struct server_counters {
    uint64_t conns_open, conns_accepted, conns_over_limit, out_of_files, conns_unknown_protocol;
    uint64_t conns_tls;
    uint64_t heads_too_slow;
    uint64_t links_open, link_bytes_in, link_bytes_out, dials, dials_failed;
    uint64_t publishes, publishes_busy, publishes_full, deliveries, gaps, expired;
    uint64_t commits, commit_groups, commits_failed, reads, own_taken, own_answered, own_lost;
    uint64_t client_bytes_in;
    uint64_t disk_free_bytes, retained, file_bytes, wal_bytes;
    struct durations publish, commit, delivery;
};

/* Who is told about a publish: serial -> conn.  A ring; serials come without gaps.  Publishes
 * that are not stored have serials, and a ring, of their own. */
struct asker {
    uint64_t conn; /* handle */
    uint64_t ref;
    uint64_t behind; /* serial of the conn's last publish before it that is stored; 0: none */
    bool     is_long;
    uint32_t came_us; /* a monotonic clock, of which this is the end */
};
struct askers {
    struct asker *at;
    uint32_t      cap;         /* a power of two */
    uint64_t      first, next; /* serials held: [first, next) */
};

struct sub {
    struct conn *conn;
    struct list  in_conn;
    struct list  stalled; /* in conn->stalled: has more, the conn has no room */
    uint64_t     session, ref;
    uint64_t     since;      /* its lsn: what was stored before was not waited for */
    bool         is_reading; /* as of the last pull: more has to come from disk */
    bool         is_checked; /* its user may not read all that its filters match */
    bool         is_late;    /* likewise: this turn has no more time for deliveries */
    struct list  parked;     /* in server.parked */
    struct mono  until;      /* parked: so long */
};

struct wait {
    struct conn *conn;
    struct list  in_conn;
    uint64_t     await, ref;
    bool         copies; /* a publish waits for it */
};

/* The bytes of the PUSH or LIVE that was sent last: it usually goes to several links. */
struct push_cache {
    struct batch *batch; /* one reference: its address must not be used again */
    uint8_t       flags;
    struct buf    bytes;
};

struct seed {
    struct server *server;
    char           host[HOST_BYTES_MAX + 1];
    uint16_t       port;
    bool           named; /* by the peers file or --join, as they are now */
    bool           join;  /* by --join: roster_join() */
    bool           asking, found;
    bool           told; /* that it has no address */
};

struct server {
    struct config         *config; /* the loop's alone */
    struct server_facts    facts;
    struct server_counters counters;
    char                   data_dir[4096];
    char                   disk_full[200]; /* of the facts */
    char                   message_long[160];
    int                    lock_fd;

    struct loop           *loop;
    struct listener       *listener[LISTENERS_MAX];
    uint32_t               listener_count;
    struct buf             refusal;  /* to who comes when all connections are taken */
    struct listener_counts listened; /* of those that were closed */
    const struct engine   *engine;
    struct jetstream      *jetstream; /* of that engine; the next three are of the embedded one */
    struct broker         *broker;
    struct store          *store;
    struct store_reader   *reader;
    struct worker         *store_worker, *read_worker;

    struct pool   conns, subs, waits;
    uint64_t      conns_made;
    struct askers askers, live_askers;
    struct list   again;    /* conns: resume() in this turn */
    struct list   busy;     /* conns: resume() when publishing goes on */
    struct list   recheck;  /* conns: is there room now? */
    struct list   parked;   /* subs, the longest first */
    bool          answered; /* publishes were answered since `busy` was looked at */
    bool          dirty;    /* facts since the last FACT_TURN */
    bool          in_effects;
    bool          is_put_off;          /* FACT_TURN, to the next turn */
    struct wall   wall;                /* when core was told the time last */
    struct share  share;               /* of this turn, for its end */
    bool          live_is_late;        /* ... or room, before all live messages were delivered */
    uint32_t      late_turns;          /* ... in so many turns, one after another */
    struct asker  asking;              /* whose publish is being stepped */
    uint32_t      hastened, receipts;  /* deliveries and answers of this turn */
    struct buf    live_answers, asked; /* effects that wait: behind the deliveries; server_take.h */

    struct list       longs;       /* conn_long.c */
    struct list       input_waits; /* conns: server_input.c */
    struct conn      *input_turn;
    size_t            input;
    struct loop_timer input_end;

    struct conn        *link[LINKS_MAX];
    struct wire_scratch scratch;
    struct push_cache   cache;
    struct delivering   out;
    struct addr         dial_failed[LINKS_MAX]; /* at once: told to core in the next turn */
    uint32_t            dial_failed_count;

    struct seed         seed[SEEDS_MAX];
    uint32_t            seed_count;
    bool                has_peers_file; /* and it lists so many brokers */
    uint32_t            listed;
    struct loop_timer   deadline, tend, retain, retry, stop, alive;
    uint64_t            commits_tended, reads_tended; /* counters when it was tended last */
    uint64_t            commits_retained;             /* when it was asked to take from the front */
    struct keys        *keys;                         /* of publishes */
    struct topic_rules *topic_rules;                  /* for the store; one reference */
    _Atomic uint64_t    retain_ms, retain_bytes, reserve_bytes; /* for the store's thread */
    uint64_t            retire_ms;
    bool                retain_waits;    /* for a group to go with */
    bool                retains;         /* groups take a step along; the store's thread alone */
    bool                reader_rests;    /* nothing was read since it gave its memory back */
    bool                heap_is_trimmed; /* now, by the reader's thread */
    bool                is_tidy;         /* no commit since the store was tended in peace */
    struct store_disk   disk;            /* as the store's thread saw it last */
    bool                refilling;       /* its file took the place of a corrupt one */
    uint32_t            topics_waiting, latest_waiting, standing_waiting, copies_waiting;
    size_t              unsent; /* long answers that their clients do not read */
    size_t              held;   /* answers in the making */
    struct mono         stop_began;
    struct hosts_told   hosts_told;
    struct mqtt_home   *mqtt;
    struct group_home  *groups;
    struct delays      *delays;
    struct access      *access;
    uint32_t            handshakes, handshakes_max; /* of TLS, under way */
    struct tls_keys    *tls;                        /* NULL: the port speaks none */
    struct tls_watch    tls_watch;
    struct mono         key_told_again; /* that a broker lacks the key */
    struct addr keyless[LINKS_MAX];     /* with cluster_key_optional: to be dialled without it */
    uint32_t    keyless_next;
    enum life   life;
};

/* ---- server.c ---- */
struct fact_answer { /* to the fact itself; what core wants besides is carried out */
    enum err err;
    uint64_t id, stamp; /* serial, session, await or take; of a take */
    bool     live;      /* of a serial */
};
struct fact_answer server_step(struct server *s, const struct fact *fact);
/* Stop taking clients, answer what is under way, then end.  `why`: STOPPING or FAILING. */
void server_begin_stop(struct server *s, enum life why);

/* ---- server_listen.c ---- */
/* `files`: how many this process may have open. */
MUST_USE enum err server_listen(struct server *s, uint64_t files, struct buf *problem);
/* Opens the Unix socket for `hearsay user --data`, or warns.  The data folder must be locked. */
void server_listen_local(struct server *s);
/* Makes sense of --listen, and opens nothing. */
MUST_USE enum err server_check_listen(const struct config *c, struct buf *problem);
void              server_close_listeners(struct server *s);
/* Of all of them, also when they are closed. */
struct listener_counts server_listened(const struct server *s);

/* ---- server_calls.c ---- */
void server_wait_over(struct server *s, struct wait *w);
/* Each second: those that were parked for long enough end. */
void                   server_unpark(struct server *s);
struct server_counters server_counters(const struct server *s);

/* ---- server_effects.c ---- */
void server_carry_out(struct server *s, const struct effects *fx);
/* What was published without being stored, and is delivered now. */
void server_answer_live(struct server *s);
/* ---- server_input.c ---- */
void input_init(struct server *s);
/* So many bytes of what a client sent are kept for it. */
void input_count(struct conn *c, size_t bytes);
/* It is gone. */
void input_forget(struct conn *c);

void askers_add(struct askers *a, uint64_t serial, struct asker who);
void push_cache_clear(struct push_cache *c);

/* ---- server_store.c, and the files of its jobs: server_store.h ---- */
void server_start_workers(struct server *s);
void server_stop_workers(struct server *s);
void server_on_tend(void *ctx);
void server_persist(struct server *s, const struct commit *commit);
void server_read(struct server *s, uint64_t reader, const struct read *read);
void server_on_retain(void *ctx);
/* Of options with which a broker starts, and the same as long as it runs: core goes on with a
 * stream of its own by it, and the store must not retire that one before. */
uint64_t server_retire_ms(const struct config *c);
/* The options say something, or something new, of what is kept and of the disk. */
void server_store_options(struct server *s);
/* On the store's thread, or before it runs. */
void server_keep_newest(struct server *s, const struct topic_rules *rules);

/* ---- server_disk.c ---- */
/* The store's thread has looked at the disk. */
void server_looked(struct server *s, const struct store_disk *disk);
/* Each second. */
void server_watch(struct server *s);
/* A read or the store found broker.db damaged in its structure. */
void server_on_broken_file(struct server *s);
void server_rebuild_begins(struct server *s);
/* It ends since its file is broken: the last of what it took is not at others yet; all is. */
bool server_waits_for_others(const struct server *s);
void server_condemn(struct server *s);

/* ---- server_seeds.c ---- */
/* Peers file and --join; also after SIGHUP.  `problem` as for server_open(). */
MUST_USE enum err server_load_seeds(struct server *s, struct buf *problem);
/* Logs which peers file was read: people look for it in another folder. */
void server_tell_peers_file(const struct server *s);
void server_resolve_seeds(struct server *s);
void server_on_retry(void *ctx);

/* ---- links.c ---- */
void peer_dial(struct server *s, const struct addr *addr);
void peer_send(struct server *s, uint32_t link, const struct frame *frame);
void peer_close(struct server *s, uint32_t link);
void peer_bulk_sent(struct conn *c, size_t bytes_waiting);
/* Tell core of dials that failed at once. */
void peer_dials_failed(struct server *s);
/* This cluster has users now: peers that do not know them go. */
void peer_users_came(struct server *s);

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
