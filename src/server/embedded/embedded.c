/* embedded.c - the engine that is part of the broker: core and the store, behind engine.h. */
#include "server/server_private.h"

#include "core/log/journal.h"
#include "core/types/vector.h"
#include "server/dispatch/server_delays.h"
#include "server/dispatch/server_groups.h"

/* ---- life ---- */

static enum err
check(struct server *s, struct buf *problem)
{
    const struct config *c = s->config;
    if (strcmp(c->engine, engine_embedded.name) != 0) {
        buf_sayf(problem, "engine '%.64s' is unknown: it must be embedded or jetstream", c->engine);
        return ERR_INVALID;
    }
    if (c->users.count > 0) {
        buf_sayf(problem, "sections [user] are for engine = jetstream: with the embedded engine, "
                          "remove them and use 'hearsay user add'");
        return ERR_INVALID;
    }
    return s->life == LIFE_STARTING ? server_load_seeds(s, problem) : ERR_OK;
}

static void
look_around(struct server *s, bool is_reload)
{
    struct buf problem;
    buf_init(&problem, 0);
    if (!is_reload && *s->config->nats)
        tracef(TRACE_WARN, "the option nats is ignored: add engine = jetstream to use it");
    if (!is_reload) {
        server_tell_peers_file(s);
    } else if (server_load_seeds(s, &problem) == ERR_OK) {
        server_tell_peers_file(s);
        server_resolve_seeds(s);
    } else {
        tracef(TRACE_ERROR, "%.*s; the peers known so far stay", STR_ARG(buf_str(&problem)));
    }
    buf_fini(&problem);
}

static void
turn(struct server *s)
{
    server_step(s, &(struct fact){.kind = FACT_TURN});
}

static struct mono
deadline(const struct server *s)
{
    return broker_deadline(s->broker);
}

static void
stop(struct server *s)
{
    server_step(s, &(struct fact){.kind = FACT_STOP, .stop = {STOP_COPIES_MS}});
}

static bool
is_drained(struct server *s)
{
    bool patient = mono_since(server_now(s), s->stop_began) < STOP_PATIENCE_MS;
    if (!broker_is_drained(s->broker) || (s->copies_waiting > 0 && patient) ||
        (server_waits_for_others(s) && patient))
        return false;
    server_condemn(s);
    return true;
}

static void
free_parts(struct server *s)
{
    server_delays_close(s);
    server_groups_close(s);
    if (s->broker)
        broker_free(s->broker);
    if (s->reader)
        store_reader_close(s->reader);
    if (s->store)
        store_close(s->store);
}

static bool
can_publish(const struct server *s)
{
    return broker_can_publish(s->broker);
}

/* ---- subscribe ---- */

static enum err
subscribe(struct conn *c, struct sub *sub, const struct subscribe_args *args,
          const struct sub *parked)
{
    struct fact fact = {
        .kind = FACT_SUBSCRIBE,
        .subscribe =
            {
                .filter       = args->filter,
                .filter_count = args->filter_count,
                .from         = args->from,
                .cursor       = args->cursor,
                .cursor_stamp = args->cursor_stamp,
                .since        = args->since,
                .lsn          = args->lsn,
                .stamp        = args->stamp,
                .ref          = pool_handle(sub),
                .before       = parked ? parked->session : 0,
            },
    };
    struct fact_answer a = server_step(c->server, &fact);
    sub->session         = a.id;
    sub->since           = broker_journal(c->server->broker)->lsn;
    return a.err;
}

static void
unsubscribe(struct server *s, uint64_t session)
{
    server_step(s, &(struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {session}});
}

static enum err
change_filters(struct server *s, uint64_t session, const struct filter_change *change)
{
    return broker_change_filters(s->broker, session, change);
}

static uint64_t
session_lsn_of(const struct server *s, uint64_t session)
{
    return broker_lsn(s->broker, session);
}

static bool
next_ready(struct server *s, uint64_t *session, uint64_t *ref)
{
    return broker_ready(s->broker, session, ref);
}

static enum err
pull(struct server *s, uint64_t session, struct entry *entry)
{
    return broker_pull(s->broker, session, entry);
}

static void
stall(struct server *s, uint64_t session)
{
    broker_stall(s->broker, session);
}

static bool
has_live(const struct server *s, uint64_t session)
{
    return broker_has_live(s->broker, session);
}

enum err
embedded_caught_up(struct conn *c, struct sub *sub, struct vector *scratch)
{
    uint64_t stamp;
    bool     is = embedded_cursor(c, sub, scratch, &stamp) &&
              vector_covers(scratch, embedded_vector(c->server));
    return is ? ERR_OK : ERR_MORE;
}

const struct engine engine_embedded = {
    .name           = "embedded",
    .check          = check,
    .open           = embedded_open,
    .look_around    = look_around,
    .options        = embedded_options,
    .turn           = turn,
    .deadline       = deadline,
    .stop           = stop,
    .is_drained     = is_drained,
    .rest           = server_stop_workers,
    .free           = free_parts,
    .publish        = embedded_publish,
    .can_publish    = can_publish,
    .subscribe      = subscribe,
    .unsubscribe    = unsubscribe,
    .change_filters = change_filters,
    .session_lsn    = session_lsn_of,
    .next_ready     = next_ready,
    .pull           = pull,
    .stall          = stall,
    .has_live       = has_live,
    .latest         = embedded_latest,
#define CALL(result, name, parameters, arguments, server) .name = embedded_##name,
#define DO(name, parameters, arguments, server) .name = embedded_##name,
#include "server/engine.def"
};
