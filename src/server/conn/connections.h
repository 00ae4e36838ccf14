/* connections.h - the part of a server's state that the code in server/conn/ manages: the
 * listeners, all connections and their subscriptions, and the memory that they hold together.
 *
 * It is the same with every engine, and only the loop's thread uses it. */
#ifndef SERVER_CONN_CONNECTIONS_H
#define SERVER_CONN_CONNECTIONS_H

#include "base/pool.h"
#include "front/http/hosts.h"
#include "front/http/text_cache.h"
#include "io/tls.h"
#include "server/conn/conn.h"
#include "server/conn/deliver.h"
#include "server/conn/certificates.h"
#include "server/conn/listener_policy.h"
#include "server/conn/read_turns.h"
#include "server/conn/localhost.h"

struct config;

enum {
    CONNS_MAX = 100000,
    /* The most incoming TLS handshakes at a time.  Handshakes also take at most three quarters of
     * the allowed connections, so that other clients still get in. */
    HANDSHAKES_MAX = 16384,
    FILES_RESERVED = 96, /* file descriptors for the store, the links and the listeners */
    FILES_MIN      = 64, /* with fewer descriptors, a broker could hardly serve anybody */
    /* The lifetime of a parked subscription.  The oldest one is dropped earlier if a new
     * subscription finds no room. */
    PARK_MS    = 10000,
    LISTEN_MAX = 16, /* the most items in --listen, and the most [listener] sections */
    /* These and the main port, each of them again at the shared address, and local-admin.sock. */
    LISTENERS_MAX = 2 * (2 * LISTEN_MAX + 1) + 1,
};

/* One subscription of a connection. */
struct sub {
    struct conn *conn;
    struct list  in_conn; /* in conn->subs */
    struct list  stalled; /* in conn->stalled after a pull ran out of room or of time */
    uint64_t     session; /* the engine's handle for the subscription */
    uint64_t     ref;     /* the front's own reference */
    /* The log's lsn when the subscription began.  Only later messages count in the metric of
     * delivery latency, because history is old without being late. */
    uint64_t since;
    bool     is_reading; /* the engine's last pull said BUSY: it must read the log first */
    /* Each message is checked against the user's rights.  This is set for good when a filter
     * matches more than the user may read, or when the connection gets another user. */
    bool        is_checked;
    bool        is_late; /* the last pull ended because the turn had no more time */
    struct list parked;  /* in connections.parked while it waits for the next poll */
    struct mono until;   /* if parked: when the subscription is dropped */
};

/* A request that waits for copies of a message, or until this broker has caught up with a cursor.
 * Only the embedded engine has such waits. */
struct wait {
    struct conn *conn;
    struct list  in_conn;    /* in conn->waits */
    uint64_t     await;      /* core's handle for the wait */
    uint64_t     ref;        /* the front's own reference */
    bool         copies;     /* the request waits for copies, not for a cursor */
    bool         is_for_key; /* the server itself waits, before a publish with a key */
};

struct connections {
    struct listener       *listener[LISTENERS_MAX];
    uint32_t               listener_count;
    struct listener_counts listened; /* total counters of the listeners that were closed */
    struct buf             refusal;  /* the answer to a client when all connections are taken */
    struct borrowed_port   borrowed[LISTENERS_MAX];
    uint32_t               borrowed_count;
    /* The main policy, and then those of the sections, each of which holds its section. */
    struct listener_policy policy[1 + LISTEN_MAX];
    uint32_t               policy_count;

    struct pool pool;  /* of struct conn, for clients and for links to other brokers */
    struct pool subs;  /* of struct sub */
    struct pool waits; /* of struct wait */
    uint64_t    made;  /* conns created since the start, including links */

    struct list again;   /* conns whose front is resumed as soon as a turn has time */
    struct list busy;    /* conns that got BUSY; resumed when a publish may succeed again */
    struct list recheck; /* conns that may have room for more output now */
    struct list parked;  /* subs between two polls of their client, the oldest first */
    struct list longs;   /* large bodies on their way to clients (conn_large.c) */

    /* Input that fronts keep, such as half a request, has one budget for all connections. */
    size_t            input;       /* bytes that all fronts keep now */
    struct list       input_waits; /* conns that the budget has paused, the oldest first */
    struct conn      *input_turn;  /* the conn chosen to read on despite the budget, or NULL */
    struct loop_timer input_end;   /* fires each second, to check the limits of input_turn */

    uint32_t input_turn_s, input_silence_s; /* since the turn began; since its last input */

    struct client_rates rates;
    struct program     *programs; /* the table of programs.h; NULL until it has a row */

    struct delivery out;
    /* Bytes that wait to be sent to clients.  Parcels, which connections share, do not count.  A
     * client counts only while it has at least CONN_ROOM_BYTES (256 KiB) of other output. */
    size_t unsent;
    size_t held; /* output that fronts are building or keep back: see conn_hold() */

    struct buf piece_text, piece_chunk; /* lent to the large body whose piece is sent next */

    struct read_turns   turns;
    struct watch_memory watches;

    struct refusal_log *refusals;
    struct loop_timer   refusals_timer; /* runs while the log owes a sum */

    struct hosts_logged hosts_told; /* unknown names in Host headers that were logged already */
    struct text_caches  texts;

    struct tls_keys *tls; /* certificate and cluster key; NULL if neither is configured */
    struct tls_watch tls_watch;
    uint32_t         handshakes, handshakes_max; /* TLS handshakes under way, and their limit */
};

/* Prepares the server's `conns`, which must be zeroed.  s->facts.cluster must be set already; the
 * function reads nothing else of the server.  Nothing listens yet. */
void connections_init(struct server *s);
/* Frees the pools, the buffers and the TLS keys, but not `all` itself.  All connections and
 * listeners must have been closed. */
void connections_fini(struct connections *all);

/* ---- listeners ---- */

/* Opens the main port, those of --listen, and the [listener] sections, and blocks while it looks up
 * host names.  The main port is opened at the address of --bind.  Without --bind, it is opened at
 * the address of --host if this machine has that address, and otherwise at all addresses.
 *
 * Without --bind, ports that have no address of their own are also opened at 127.0.0.1
 * (localhost.h).  With shared-address, those at the broker's own address are also opened there.
 *
 * `files` is the number of descriptors that the process may have open.  The ports refuse new
 * connections when the open ones, including links, reach a limit: `files` minus FILES_RESERVED, or
 * half of `files` if that is more, but at most CONNS_MAX.
 *
 * Returns INVALID for a bad address in --bind or --listen, LIMIT for more than LISTEN_MAX items, or
 * the error of listener_open().  One line that says what to do is then appended to `problem`.
 * Listeners that were already opened stay open until server_close_listeners(). */
MUST_USE enum err server_listen(struct server *s, uint64_t files, struct buf *problem);
/* Opens the Unix socket for `hearsay user --data`, or logs a warning.  The socket accepts
 * connections even when the ports have reached their limit.  The embedded engine calls this after
 * server_listen(), once it has locked the data folder. */
void server_listen_local(struct server *s);
/* Checks the addresses of the listeners without opening anything.  It blocks while it looks up host
 * names. Returns INVALID for a bad item, or LIMIT for more than LISTEN_MAX items, and then appends
 * one line to `problem`. */
MUST_USE enum err server_check_listen(const struct server *s, struct buf *problem);
/* Checks the policies of all listeners, but not their addresses.  Returns INVALID and appends one
 * line to `problem` if a policy is wrong. */
MUST_USE enum err server_check_policies(const struct config *c, struct buf *problem);
/* Applies the checked policies to the open listeners after SIGHUP, and warns of changes that need a
 * restart. */
void server_reload_policies(struct server *s);
/* Closes one listener, and keeps its counters. */
void server_close_listener(struct server *s, struct listener *listener);
/* Closes all listeners, if any are open, and removes the Unix socket's file.  Existing connections
 * stay open. */
void server_close_listeners(struct server *s);
/* Returns the counters of all listeners together, including closed ones.  `accepted` counts all
 * incoming connections, and `over_limit` those among them that were refused at the limit of
 * connections.  `out_of_files` counts how often accept() failed for lack of file descriptors. */
struct listener_counts server_listened(const struct server *s);

/* ---- the budget for input ---- */

/* Prepares the budget.  connections_init() calls it. */
void input_init(struct server *s);
/* Records that the front now keeps `bytes` of this client's input in total.  While all clients
 * together exceed the budget, the server reads from only one at a time of the connections that
 * keep more than 1 MiB each.  The call may therefore pause `c`, or resume a paused connection.  It
 * does nothing if `bytes` is unchanged.
 *
 * The chosen connection has 30 s to get down to 1 MiB.  Otherwise it is closed, if the total is
 * still too high.  If the server has paused it for another reason at that moment, it gets
 * another 30 s instead. */
void input_count(struct conn *c, size_t bytes);
/* Removes a closed connection and its bytes from the budget, which may resume another connection.
 * Call it before the conn is freed. */
void input_forget(struct conn *c);

#endif
