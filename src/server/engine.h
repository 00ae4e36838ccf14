/* engine.h - the interface between the server and the engine that stores its messages.
 *
 * A broker can keep its messages in two ways. The engine `embedded` uses core and the store, and
 * replicates between Hearsay brokers. The engine `jetstream` (server/jetstream/) uses a NATS
 * cluster. An engine stores published messages, and finds the messages that subscriptions want. The
 * server does everything that is the same for both: connections, users and their rights, limits,
 * counters, and the order of work in a turn of the loop.
 *
 * All calls run on the loop's thread. An engine lists the features that it lacks in
 * server.facts.engine (front/feature.h), and the fronts refuse requests for them. Calls that only
 * such a feature needs therefore have no member here, and go directly to the embedded engine. */
#ifndef SERVER_ENGINE_H
#define SERVER_ENGINE_H

#include "front/front.h"
#include "front/take.h"

struct asker;
struct config;

struct engine {
    const char *name;

    /* ---- start and stop ---- */

    /* Checks that the options suit the engine, without opening the engine. The server calls it at
     * the start and at SIGHUP. On failure, it appends one line to `problem`. */
    enum err (*check)(struct server *s, struct buf *problem);
    /* Opens the engine. The ports are open by then, but no connection has been accepted. On
     * failure, it appends one line to `problem`. */
    enum err (*open)(struct server *s, struct buf *problem);
    /* Logs notices about the options for the operator, and looks for peers. The server calls it
     * just before the loop starts, and with `is_reload` after SIGHUP. */
    void (*discover)(struct server *s, bool is_reload);
    /* Applies the options that can change at SIGHUP. */
    void (*options)(struct server *s);
    /* Processes the requests of this turn. The server calls it after reading all input of the turn,
     * if server.dirty was set. */
    void (*turn)(struct server *s);
    /* Returns the time at which the engine needs its next turn, even if no input arrives. */
    struct mono (*deadline)(const struct server *s);
    /* Begins an orderly stop. From then on, publishes fail with REFUSED. */
    void (*stop)(struct server *s);
    /* Returns whether the server may exit after stop(), which requires that every publish has been
     * answered. */
    bool (*is_drained)(struct server *s);
    /* Ends all threads of the engine. The server calls it when it closes, even after a failed
     * open(), and closes the connections afterwards. */
    void (*stop_threads)(struct server *s);
    /* Frees the engine. The connections and the loop no longer exist by then. */
    void (*free)(struct server *s);

    /* ---- publish ---- */

    /* Implements server_publish(), which has checked the client's rights already. `c` is NULL for
     * server_publish_own(). After returning OK, the engine reports the outcome by calling
     * server_answer() with `who`. It answers each connection's publishes in their order. */
    enum err (*publish)(struct server *s, struct conn *c, const struct publish_args *args,
                        const struct asker *who);
    /* Returns whether a publish that got BUSY is worth trying again now. */
    bool (*can_publish)(const struct server *s);

    /* ---- subscribe: a `session` is the engine's id for a struct sub, not an MQTT session ---- */

    /* Opens a session for the subscription, and sets sub->session and sub->since. `parked` is an
     * earlier subscription that the new one continues (see server_park()), or NULL. */
    enum err (*subscribe)(struct conn *c, struct sub *sub, const struct subscribe_args *args,
                          const struct sub *parked);
    /* Closes the session. */
    void (*unsubscribe)(struct server *s, uint64_t session);
    /* Adds or removes filters of an open session. */
    enum err (*change_filters)(struct server *s, uint64_t session,
                               const struct filter_change *change);
    /* Returns the session's position in the log. */
    uint64_t (*session_lsn)(const struct server *s, uint64_t session);
    /* The next four calls have the contracts of broker_ready(), broker_pull(), broker_stall() and
     * broker_has_live() in core/broker.h. *ref is the pool handle of the struct sub. */
    bool (*next_ready)(struct server *s, uint64_t *session, uint64_t *ref);
    enum err (*pull)(struct server *s, uint64_t session, struct entry *entry);
    void (*stall)(struct server *s, uint64_t session);
    bool (*has_live)(const struct server *s, uint64_t session);
    /* Implements server_latest(), which has checked the client's rights already. */
    enum err (*latest)(struct conn *c, struct str topic, uint64_t ref);

    /* Appends the metrics that only this engine has. This member may be NULL. */
    void (*render_metrics)(const struct server *s, struct buf *out);

#define CALL(result, name, parameters, arguments, server) result(*name) parameters;
#define DO(name, parameters, arguments, server) void(*name) parameters;
#include "server/engine.def"
#undef DO
#undef CALL
};

/* Returns the engine that the options name. For an unknown name it returns the embedded engine,
 * whose check() then reports the error. */
const struct engine *engine_of(const struct config *c);

/* ---- the embedded engine's implementations of the calls above ---- */

extern const struct engine engine_embedded;

#define CALL(result, name, parameters, arguments, server) result embedded_##name parameters;
#define DO(name, parameters, arguments, server) void embedded_##name parameters;
#include "server/engine.def"
#undef DO
#undef CALL
enum err embedded_open(struct server *s, struct buf *problem);
void     embedded_options(struct server *s);
enum err embedded_publish(struct server *s, struct conn *c, const struct publish_args *args,
                          const struct asker *who);
enum err embedded_latest(struct conn *c, struct str topic, uint64_t ref);

/* ---- services of the server for engines ---- */

/* Passes the outcome of a publish to a stored topic, whether success or failure, to the publisher
 * that `who` identifies. */
void server_answer(struct server *s, const struct asker *who, const struct outcome *o);
/* Starts the reader's thread, which also runs the background work of the fronts. Every engine needs
 * it. */
void server_start_reader(struct server *s);
/* Lets the reader's thread, and the store's thread if there is one, finish their queued jobs, and
 * ends them. The server enters LIFE_CLOSED. */
void server_stop_workers(struct server *s);

#endif
