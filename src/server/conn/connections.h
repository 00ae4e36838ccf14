/* connections.h - the part of a server's state that belongs to this folder: the listeners, all
 * connections and their subscriptions, and the memory that they hold together.
 *
 * It is the same with every engine, and only the loop's thread uses it. */
#ifndef SERVER_CONN_CONNECTIONS_H
#define SERVER_CONN_CONNECTIONS_H

#include "base/pool.h"
#include "front/http/hosts.h"
#include "io/tls.h"
#include "server/conn/conn.h"
#include "server/conn/deliver.h"
#include "server/conn/certificates.h"

struct config;

enum {
    CONNS_MAX = 100000,
    /* TLS handshakes at a time.  They also take at most three quarters of the connections, so that
     * other clients still get in. */
    HANDSHAKES_MAX = 16384,
    FILES_RESERVED = 96,    /* file descriptors for the store, the links and the listeners */
    FILES_MIN      = 64,    /* with fewer descriptors, a broker could hardly serve anybody */
    PARK_MS        = 10000, /* a parked subscription waits this long for its client's next poll */
    LISTEN_MAX     = 16,    /* addresses in --listen */
    LISTENERS_MAX  = LISTEN_MAX + 3, /* these, the main port, localhost, and the Unix socket */
};

/* One subscription of a connection. */
struct sub {
    struct conn *conn;
    struct list  in_conn;    /* in conn->subs */
    struct list  stalled;    /* in conn->stalled while it has messages and the conn has no room */
    uint64_t     session;    /* the engine's handle for it */
    uint64_t     ref;        /* the front's own reference */
    uint64_t     since;      /* the lsn at its start; earlier messages do not count as delayed */
    bool         is_reading; /* the last pull ended because more has to be read from disk */
    bool         is_checked; /* its user may not read all topics that its filters match */
    bool         is_late;    /* the last pull ended because the turn had no more time */
    struct list  parked;     /* in connections.parked while it waits for the next poll */
    struct mono  until;      /* if parked: when the subscription is dropped */
};

/* A request that waits for copies of a message, or until this broker has caught up with a cursor.
 */
struct wait {
    struct conn *conn;
    struct list  in_conn; /* in conn->waits */
    uint64_t     await;   /* core's handle for it */
    uint64_t     ref;     /* the front's own reference */
    bool         copies;  /* it is a publish that waits for copies */
};

struct connections {
    struct listener       *listener[LISTENERS_MAX];
    uint32_t               listener_count;
    struct listener_counts listened; /* the sums of listeners that have been closed */
    struct buf             refusal;  /* the answer to a client when all connections are taken */

    struct pool pool;  /* of struct conn, for clients and for links to other brokers */
    struct pool subs;  /* of struct sub */
    struct pool waits; /* of struct wait */
    uint64_t    made;  /* connections since the start */

    struct list again;   /* conns whose front is resumed in this turn */
    struct list busy;    /* conns whose front is resumed when the engine takes publishes again */
    struct list recheck; /* conns that may have room for more output now */
    struct list parked;  /* subs between two polls of their client, the oldest first */
    struct list longs;   /* large bodies that are being written */

    /* Input that fronts keep, such as half a request, has one budget for all connections. */
    size_t            input;       /* bytes of it in use */
    struct list       input_waits; /* conns that are not read until there is room */
    struct conn      *input_turn;  /* the one conn that may exceed the budget, or NULL */
    struct loop_timer input_end;   /* ends the turn of that conn */

    struct delivery out;
    size_t          unsent; /* bytes of large answers that their clients have not read yet */
    size_t          held;   /* bytes of answers that fronts are still putting together */

    struct hosts_logged hosts_told; /* unknown names in Host headers that the log has reported */

    struct tls_keys *tls; /* NULL: the ports speak no TLS */
    struct tls_watch tls_watch;
    uint32_t         handshakes, handshakes_max; /* TLS handshakes under way, and their limit */
};

/* Prepares the server's `conns`, which must be zeroed.  Nothing listens yet. */
void connections_init(struct server *s);
/* Frees the pools, the buffers and the TLS keys, but not `all` itself.  All connections and
 * listeners must have been closed. */
void connections_fini(struct connections *all);

/* ---- listeners ---- */

/* Opens the main port and those of --listen.  If --host is a name and --bind is not given, it also
 * tries the main port at 127.0.0.1, where a failure is only logged.  `files` is the number of
 * descriptors that the process may have open.  Connections are limited to `files` minus
 * FILES_RESERVED, or half of `files` if that is more, and to CONNS_MAX.
 *
 * Returns INVALID for a bad address in --bind or --listen, LIMIT for more than LISTEN_MAX items, or
 * the error of listener_open().  One line that says what to do is then appended to `problem`.
 * Listeners that were already opened stay open until server_close_listeners(). */
MUST_USE enum err server_listen(struct server *s, uint64_t files, struct buf *problem);
/* Opens the Unix socket for `hearsay user --data`, or logs a warning.  Call it after
 * server_listen(), when the data folder is locked. */
void server_listen_local(struct server *s);
/* Checks the option --listen without opening anything.  It blocks while it looks up host names.
 * Returns INVALID for a bad item, or LIMIT for more than LISTEN_MAX items, and then appends one
 * line to `problem`. */
MUST_USE enum err server_check_listen(const struct config *c, struct buf *problem);
/* Closes all listeners, if any are open.  Existing connections stay open. */
void server_close_listeners(struct server *s);
/* Returns the counters of all listeners together, including closed ones. */
struct listener_counts server_listened(const struct server *s);

/* ---- the budget for input ---- */

/* Prepares the budget.  connections_init() calls it. */
void input_init(struct server *s);
/* Records that the front now keeps `bytes` of this client's input in total.  While all clients
 * together keep more than 128 MiB, the server reads from only one at a time of the connections that
 * keep more than 1 MiB each.  That one is closed if its request is still incomplete after 30 s and
 * memory is still short.  The call may therefore pause `c`, or resume another connection. */
void input_count(struct conn *c, size_t bytes);
/* Removes a closed connection and its bytes from the budget, which may resume another connection.
 * Call it before the conn is freed. */
void input_forget(struct conn *c);

#endif
