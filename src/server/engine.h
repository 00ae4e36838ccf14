/* engine.h - where messages are kept: the interface below front/front.h.
 *
 * The server owns what is the same with every engine: connections, users and their rights, limits,
 * counters, and the order of a turn.  An engine stores what is published and finds what
 * subscriptions want.  `embedded` is core and the store; `jetstream` is in server/jetstream/.
 *
 * Everything here runs on the loop's thread.  An engine says in server.facts.engine what it lacks
 * (front/feature.h).  Fronts refuse that, so the calls that only such a feature makes have no
 * member here: they belong to the embedded engine. */
#ifndef SERVER_ENGINE_H
#define SERVER_ENGINE_H

#include "front/front.h"
#include "front/take.h"

struct asker;
struct config;

struct engine {
    const char *name;

    /* ---- life ---- */

    /* Do the options suit it?  Opens nothing; also asked at SIGHUP.  `problem` gets one line. */
    enum err (*check)(struct server *s, struct buf *problem);
    /* The ports are open, and nobody was accepted yet. */
    enum err (*open)(struct server *s, struct buf *problem);
    /* The loop is about to run, or SIGHUP came: say what operators should know, look for peers. */
    void (*discover)(struct server *s, bool is_reload);
    /* The options that may change have changed. */
    void (*options)(struct server *s);
    /* All that clients sent in this turn is read, and server.dirty was set. */
    void (*turn)(struct server *s);
    /* When on_broker_deadline() is due. */
    struct mono (*deadline)(const struct server *s);
    /* From now on publishes get REFUSED. */
    void (*stop)(struct server *s);
    /* After stop(): every publish has its answer. */
    bool (*is_drained)(struct server *s);
    /* The server closes, also after a failed open(): end all threads.  Conns are closed next. */
    void (*stop_threads)(struct server *s);
    /* The conns and the loop are gone. */
    void (*free)(struct server *s);

    /* ---- publish ---- */

    /* As server_publish(), which has checked the rights.  `c` NULL: server_publish_own().  OK:
     * server_answer() follows, for each conn in the order of its publishes. */
    enum err (*publish)(struct server *s, struct conn *c, const struct publish_args *args,
                        const struct asker *who);
    /* Is it worth trying again after BUSY? */
    bool (*can_publish)(const struct server *s);

    /* ---- subscribe: a `session` is the engine's side of a struct sub ---- */

    /* Sets sub->session and sub->since.  `parked`: see server_park(); or NULL. */
    enum err (*subscribe)(struct conn *c, struct sub *sub, const struct subscribe_args *args,
                          const struct sub *parked);
    void (*unsubscribe)(struct server *s, uint64_t session);
    enum err (*change_filters)(struct server *s, uint64_t session,
                               const struct filter_change *change);
    uint64_t (*session_lsn)(const struct server *s, uint64_t session);
    /* These four are as in core/broker.h.  *ref is the handle of the struct sub. */
    bool (*next_ready)(struct server *s, uint64_t *session, uint64_t *ref);
    enum err (*pull)(struct server *s, uint64_t session, struct entry *entry);
    void (*stall)(struct server *s, uint64_t session);
    bool (*has_live)(const struct server *s, uint64_t session);
    /* As server_latest(), which has checked the rights. */
    enum err (*latest)(struct conn *c, struct str topic, uint64_t ref);

    /* Append the metrics that only this engine has.  May be NULL. */
    void (*render_metrics)(const struct server *s, struct buf *out);

#define CALL(result, name, parameters, arguments, server) result(*name) parameters;
#define DO(name, parameters, arguments, server) void(*name) parameters;
#include "server/engine.def"
#undef DO
#undef CALL
};

/* The one that the options name; for a name that is none, the embedded one, whose check() says so.
 */
const struct engine *engine_of(const struct config *c);

/* ---- embedded.c, and the files of its parts ---- */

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

/* ---- for engines ---- */

/* What became of a publish that is stored, or was to be. */
void server_answer(struct server *s, const struct asker *who, const struct outcome *o);
/* The thread for server_start_background_work(). */
void server_start_reader(struct server *s);
/* Lets that thread, and the store's if there is one, finish their jobs, and ends them. */
void server_stop_workers(struct server *s);

#endif
