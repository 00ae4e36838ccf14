/* engine.h - the interface between the server and the engine that stores its messages.
 *
 * A broker can keep its messages in two ways. The engine `embedded` uses core and the store, and
 * replicates between Hearsay brokers. The engine `jetstream` (src/jetstream/) uses a NATS
 * cluster. An engine stores published messages, and finds the messages that subscriptions want. The
 * server does everything that is the same for both: connections, logins and rights, limits,
 * counters, and the order of work in a turn of the loop.
 *
 * All calls run on the loop's thread. An engine lists the features that it lacks in
 * server.facts.engine (front/feature.h), and the fronts refuse requests for them. Work groups,
 * delayed messages, bridges and hooks reach both engines through services.h. */
#ifndef SERVER_ENGINE_H
#define SERVER_ENGINE_H

#include "front/deletions.h"
#include "front/front.h"
#include "front/range.h"
#include "front/take.h"

struct asker;
struct config;

/* How far the publishes have come that the engine has accepted so far. */
enum publish_progress {
    PUBLISHES_PENDING,    /* some are not answered yet */
    PUBLISHES_STORED,     /* all are answered, but a linked peer has not confirmed all of them */
    PUBLISHES_REPLICATED, /* no broker would gain anything if this one ran for longer */
};

struct engine {
    const char            *name;
    const struct services *services;

    /* ---- start and stop ---- */

    /* Checks that the options suit the engine, without opening the engine. The server calls it at
     * the start, at SIGHUP, and in server_check(). Except at SIGHUP, the embedded engine also reads
     * the peers file here. On failure, the call returns an error and appends one line to `problem`;
     * the server then does not start, or keeps its old options. */
    enum err (*check)(struct server *s, struct buf *problem);
    /* Opens the engine. The ports are open by then, but no connection has been accepted. On
     * failure, it returns an error and appends one line to `problem`; stop_threads() and free()
     * then clean up. */
    enum err (*open)(struct server *s, struct buf *problem);
    /* Logs notices about the options for the operator, and may discover new peers: with
     * `is_reload`, the embedded engine reads the peers file again and looks for the peers in it.
     * The server calls it just before the loop starts, and with `is_reload` after each SIGHUP, even
     * if the new options were refused. */
    void (*discover)(struct server *s, bool is_reload);
    /* Applies the options that can change while the broker runs. The server calls it at a reload,
     * but not at the start. */
    void (*options)(struct server *s);
    /* Processes the requests of this turn. Any code that leaves work for this call sets
     * server.dirty, as server_step() does when it passes a fact to core. After reading the input of
     * a turn, the server clears the flag and makes this call if the flag was set. That may happen
     * several times in one turn; a turn that is already long may leave it to the next. */
    void (*turn)(struct server *s);
    /* Returns the time at which the embedded engine's core must get FACT_TIME, even if no input
     * arrives. An engine without core must return MONO_NEVER, and use its own timers. */
    struct mono (*deadline)(const struct server *s);
    /* Returns what an orderly stop (front/lifecycle.h) still has to wait for. */
    enum publish_progress (*progress)(const struct server *s);
    /* Begins the last phase of an orderly stop. From then on, publish() accepts no message, and
     * normally returns REFUSED. */
    void (*stop)(struct server *s);
    /* Returns whether the server may close its connections and exit after stop(), which requires
     * that every publish has been answered. The server waits at most STOP_MS for that. Before it
     * returns true, the embedded engine may mark a broken broker.db to be moved aside (life.h). */
    bool (*is_drained)(struct server *s);
    /* Ends all threads of the engine. The server calls it when it closes, even if open() has failed
     * or was never called, and closes the connections afterwards. */
    void (*stop_threads)(struct server *s);
    /* Frees the engine, after stop_threads(), and also if it was never opened. The connections and
     * the loop no longer exist by then. */
    void (*free)(struct server *s);

    /* ---- publish ---- */

    /* Implements server_publish(), whose contract in front/publish.h lists the errors. The engine
     * checks no rights. `c` is NULL for server_publish_own(). The engine copies *who, which
     * identifies the publisher. After OK, the engine later reports the outcome once, as
     * server_answer() does, unless the server closes first; after an error, no answer follows. The
     * engine answers each connection's publishes in their order. */
    enum err (*publish)(struct server *s, struct conn *c, const struct publish_args *args,
                        const struct asker *who);
    /* Returns whether the engine has room for another publish, which may still get BUSY. The server
     * resumes the connections that got BUSY if this is true, or if a publish has been answered. */
    bool (*can_publish)(const struct server *s);

    /* ---- subscribe: a `session` is the engine's id for a struct sub, not an MQTT session ---- */

    /* Opens a session for the subscription, and sets sub->session and sub->since. `parked` is an
     * earlier subscription (see server_park()), or NULL. If both subscriptions have the same
     * filters, the new session takes over the live messages that wait for `parked`. The server
     * closes `parked` if this call succeeds.
     *
     * Returns LIMIT if there are too many sessions or filters. The engine `jetstream` returns
     * UNAVAILABLE while one of its NATS streams has not worked yet, cannot be created or has wrong
     * settings; a later loss of the connection to NATS is no error here. No session is open after
     * an error. */
    enum err (*subscribe)(struct conn *c, struct sub *sub, const struct subscribe_args *args,
                          const struct sub *parked);
    /* Closes a session that subscribe() has opened. Its id is invalid afterwards. */
    void (*unsubscribe)(struct server *s, uint64_t session);
    /* Adds or removes filters of an open session. Returns LIMIT, and changes nothing, if there
     * would be too many filters. */
    enum err (*change_filters)(struct server *s, uint64_t session,
                               const struct filter_change *change);
    /* Returns the session's position as an lsn. With the embedded engine, a new subscription with
     * FROM_LSN continues from there; the result is 0 while a session with FROM_SINCE still looks
     * for its start. With `jetstream`, an lsn only tells which of two positions is the earlier, and
     * FROM_LSN always starts at the end of the logs. */
    uint64_t (*session_lsn)(const struct server *s, uint64_t session);
    /* Takes the next session from the queue of those that may have entries to pull, and sets
     * *session and *ref. Returns false if there is none. *ref is the pool handle of the struct sub,
     * or else names the reader of a work group. */
    bool (*next_ready)(struct server *s, uint64_t *session, uint64_t *ref);
    /* Gets the session's next message or gap. With OK, *entry is borrowed until the next call to
     * the engine. MORE means that there is nothing now, and BUSY that the engine has to read or
     * search further first. In both cases, next_ready() reports the session when it has more. */
    enum err (*pull)(struct server *s, uint64_t session, struct entry *entry);
    /* Tells the engine that the server does not pull now, because the connection has no room or the
     * turn has no time left. The engine may free what it has read ahead for the session. The server
     * later pulls again by itself, without next_ready(). */
    void (*stall)(struct server *s, uint64_t session);
    /* Returns whether live messages wait for the session. Session 0 stands for the one that
     * next_ready() would return next. */
    bool (*has_live)(const struct server *s, uint64_t session);
    /* Implements server_latest(), which has checked the client's rights already. After OK, the
     * front's latest() follows with `ref`, unless the connection closes first. BUSY means that too
     * many lookups or unsent bytes are waiting, and UNAVAILABLE the same as for subscribe(). */
    enum err (*latest)(struct conn *c, struct str topic, bool is_early, uint64_t ref);

    /* Appends the metrics that only this engine has. This member may be NULL. */
    void (*render_metrics)(const struct server *s, struct buf *out);

#define CALL(result, name, parameters, arguments, server) result(*name) parameters;
#define DO(name, parameters, arguments, server) void(*name) parameters;
#include "server/engine.def"
#undef DO
#undef CALL
};

/* Returns the engine that the options name. For an unknown name it returns the embedded engine,
 * whose check() then reports the error. The result is static. */
const struct engine *engine_of(const struct config *c);

/* ---- the embedded engine's implementations of the calls above ---- */

/* The table of the embedded engine's calls. */
extern const struct engine engine_embedded;

#define CALL(result, name, parameters, arguments, server) result embedded_##name parameters;
#define DO(name, parameters, arguments, server) void embedded_##name parameters;
#include "server/engine.def"
#undef DO
#undef CALL
/* Implements open(): locks the data folder, recovers the store, and starts core and the threads. */
enum err embedded_open(struct server *s, struct buf *problem);
/* Implements options(): passes the current options to core. */
void embedded_options(struct server *s);
/* Implements publish(). If `c` is not NULL, it also applies the idempotency key (keys.h): a
 * repetition returns STALE with the first outcome in *args->first, or BUSY while the first message
 * is still being written. The same key with another topic or body returns INVALID. The memory of a
 * large body may be taken over (see `memory` in struct publish_args).
 *
 * A live message is answered with `live` set in the outcome, at the end of a turn, but never before
 * the connection's earlier publishes. Its key is not remembered. */
enum err embedded_publish(struct server *s, struct conn *c, const struct publish_args *args,
                          const struct asker *who);
/* Implements latest(): copies `topic`, and queues the lookup for the store's thread. */
enum err embedded_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref);

/* ---- services of the server for engines ---- */

/* Passes the outcome of a publish to a stored topic, whether success or failure, to the publisher
 * that `who` identifies. The front's answer() runs inside this call. If the connection is closing,
 * the front's missed() (front/front.h) gets the outcome instead, if the front has that callback; if
 * the connection is gone, mqtt_server_on_late_answer() gets the error code. The outcome of an own
 * publish is only counted.
 *
 * An answer lets the server resume the connections that got BUSY, which it does at the end of a
 * turn. This call does not make sure that such an end follows, so the engine must call loop_touch()
 * afterwards. */
void server_answer(struct server *s, const struct asker *who, const struct outcome *o);
/* Starts the reader's thread, which also runs the background work of the fronts. Every engine
 * starts it once in its open(), and ends it with server_stop_workers(). */
void server_start_reader(struct server *s);
/* Queues the saving of MQTT sessions if the store's thread runs, and enters LIFE_CLOSED. It then
 * waits until the reader's and the store's threads have finished their queued jobs, and ends the
 * threads. Reads of the store that the reader's thread has not begun yet fail at once. The jobs'
 * completion handlers run inside the call, but core gets no more facts. A thread that was never
 * started is skipped. A second call fails a CHECK. */
void server_stop_workers(struct server *s);

#endif
