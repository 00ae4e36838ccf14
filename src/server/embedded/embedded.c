/* embedded.c - the default engine: implements engine.h with core and the store.
 *
 * This file has the table of calls and the small adapters. The larger calls, named embedded_*(),
 * are in the files of their subjects. */
#include "server/embedded/embedded.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/types/vector.h"
#include "core/overruled.h"
#include "core/types/types_retained.h"
#include "server/copied_headers.h"
#include "io/lockdir.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "server/peers/peers.h"

static bool
has_probed_disk(void *ctx)
{
    struct server *s = ctx;
    return !server_broker(s) || broker_disk_works(server_broker(s)) ||
           server_step(s, &(struct fact){.kind = FACT_LAST_PROBE}).err == ERR_OK;
}

struct embedded *
embedded_new(struct server *s)
{
    struct embedded *e = mem_new(sizeof *e);
    e->disk.has_room   = true;
    e->lock_fd         = -1;
    e->retire_ms = e->quiet_time.own_ms = server_retire_ms(s->config);
    e->tend                             = (struct loop_timer){.fire = server_on_tend, .ctx = s};
    e->retain                           = (struct loop_timer){.fire = server_on_retain, .ctx = s};
    e->erasing.timer                    = (struct loop_timer){.fire = server_on_erase, .ctx = s};
    e->hook = (struct lifecycle_hook){.ctx = s, .is_idle = has_probed_disk};
    server_add_hook(s, &e->hook);
    buf_init(&e->live_answers, 0);
    list_init(&e->order_waits);
    vector_init(&e->keys_given_up);
    lost_records_init(&e->lost_records);
    buf_init(&e->deleting.obsolete, 0);
    return e;
}

void
embedded_free(struct embedded *e)
{
    if (e->lock_fd >= 0)
        lockdir_release(e->lock_fd);
    delete_request_free_abandoned(&e->deleting, true);
    buf_fini(&e->deleting.obsolete);
    mem_free(e->askers.at);
    mem_free(e->live_askers.at);
    buf_fini(&e->live_answers);
    vector_fini(&e->keys_given_up);
    lost_records_fini(&e->lost_records);
    mem_free(e);
}

struct broker *
server_broker(const struct server *s)
{
    return s->embedded->broker;
}

struct store *
server_store(const struct server *s)
{
    return s->embedded->store;
}

struct store_reader *
server_store_reader(const struct server *s)
{
    return s->embedded->reader;
}

/* ---- start and stop ---- */

static enum err
check_options(struct server *s, struct buf *problem)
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
discover_peers(struct server *s, bool is_reload)
{
    struct buf problem;
    buf_init(&problem, 0);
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

/* The MQTT server repairs the states of devices by their ranks (front/mqtt/wills/states.h). */
static void
repeat_overruled(struct server *s)
{
    struct buf original = {0}, headers = {0};
    struct msg m;
    for (uint32_t i = 0; overruled_next_due(s->embedded->broker, &i, &original, &m);) {
        buf_reset(&headers);
        copied_headers_write(&headers, m.headers, STR(BYPASS_HEADER));
        const struct publish_args args = {
            .topic = m.topic, .headers = buf_str(&headers), .body = m.body};
        if (!headers_have_line(m.headers, STR(MQTT_STATE_LINE)) &&
            server_publish_own(s, &args) == ERR_BUSY)
            break;
        overruled_on_queued(s->embedded->broker, m.topic);
    }
    buf_fini(&headers);
    buf_fini(&original);
}

static void
run_turn(struct server *s)
{
    repeat_overruled(s);
    if (broker_is_commit_due(s->embedded->broker, server_now(s)))
        mqtt_server_join_commit(s->mqtt);
    server_step(s, &(struct fact){.kind = FACT_TURN});
}

static struct mono
next_deadline(const struct server *s)
{
    return broker_deadline(s->embedded->broker);
}

/* It is enough that the last message is visible at the peers.  If a publisher has waited for it,
 * that means that it is on their disks.  Deletions are not in the log, and count separately. */
static enum publish_progress
find_progress(const struct server *s)
{
    const struct embedded *e      = s->embedded;
    const struct stream   *own    = journal_find(broker_journal(e->broker), e->last_stored.stream);
    uint32_t               linked = roster_linked(broker_roster(e->broker));
    if (!broker_is_drained(e->broker))
        return PUBLISHES_PENDING;
    for (uint32_t slot = 0; own && slot < MEMBERS_MAX; slot++)
        if (linked >> slot & 1 && own->known[slot] < e->last_stored.seq)
            return PUBLISHES_STORED;
    return deleting_awaits_peer(s) ? PUBLISHES_STORED : PUBLISHES_REPLICATED;
}

static void
begin_stop(struct server *s)
{
    uint64_t took_ms = mono_since(server_now(s), s->lifecycle.stop_began);
    uint32_t left_ms = took_ms < STOP_COPIES_MS ? STOP_COPIES_MS - (uint32_t)took_ms : 0;
    server_step(s, &(struct fact){.kind = FACT_STOP, .stop = {left_ms}});
}

static bool
is_drained(struct server *s)
{
    bool patient = mono_since(server_now(s), s->lifecycle.stop_began) < STOP_PATIENCE_MS;
    if (!broker_is_drained(s->embedded->broker) || (s->embedded->copies_waiting > 0 && patient) ||
        (server_waits_for_others(s) && patient))
        return false;
    server_condemn(s);
    return true;
}

static void
free_parts(struct server *s)
{
    delays_close(s);
    dispatch_close(s);
    if (s->embedded->broker)
        broker_free(s->embedded->broker);
    if (s->embedded->reader)
        store_reader_close(s->embedded->reader);
    if (s->embedded->store)
        store_close(s->embedded->store);
}

static bool
can_publish(const struct server *s)
{
    return broker_can_publish(s->embedded->broker);
}

/* ---- subscribe ---- */

static enum err
open_session(struct conn *c, struct sub *sub, const struct subscribe_args *args,
             const struct sub *parked)
{
    struct fact fact = {
        .kind = FACT_SUBSCRIBE,
        .subscribe =
            {
                .filter        = args->filter,
                .filter_count  = args->filter_count,
                .from          = args->from,
                .cursor        = args->cursor,
                .cursor_stamp  = args->cursor_stamp,
                .since         = args->since,
                .lsn           = args->lsn,
                .stamp         = args->stamp,
                .ref           = pool_handle(sub),
                .before        = parked ? parked->session : 0,
                .is_early      = args->is_early,
                .takes_relayed = args->takes_relayed,
                .ignores_gaps  = args->ignores_gaps,
            },
    };
    struct fact_answer a = server_step(c->server, &fact);
    sub->session         = a.id;
    sub->since           = broker_journal(c->server->embedded->broker)->lsn;
    return a.err;
}

static void
close_session(struct server *s, uint64_t session)
{
    server_step(s, &(struct fact){.kind = FACT_UNSUBSCRIBE, .unsubscribe = {session}});
}

static enum err
change_filters(struct server *s, uint64_t session, const struct filter_change *change)
{
    return broker_change_filters(s->embedded->broker, session, change);
}

static uint64_t
session_lsn_of(const struct server *s, uint64_t session)
{
    return broker_lsn(s->embedded->broker, session);
}

static bool
next_ready(struct server *s, uint64_t *session, uint64_t *ref)
{
    return broker_ready(s->embedded->broker, session, ref);
}

static enum err
pull_entry(struct server *s, uint64_t session, struct entry *entry)
{
    return broker_pull(s->embedded->broker, session, entry);
}

static void
stall_session(struct server *s, uint64_t session)
{
    broker_stall(s->embedded->broker, session);
}

static bool
has_live(const struct server *s, uint64_t session)
{
    return broker_has_live(s->embedded->broker, session);
}

enum err
embedded_caught_up(struct conn *c, struct sub *sub, struct vector *scratch)
{
    uint64_t stamp;
    /* The cursor may cover the disk although the pull has not reached the deferred messages. */
    if (broker_deferred_bytes(c->server->embedded->broker) > 0 &&
        (sub->is_reading || !conn_has_room(c)))
        return ERR_MORE;
    bool is = embedded_cursor(c, sub, scratch, &stamp) &&
              vector_covers(scratch, embedded_vector(c->server));
    return is ? ERR_OK : ERR_MORE;
}

const struct engine engine_embedded = {
    .name           = "embedded",
    .services       = &embedded_services,
    .check          = check_options,
    .open           = embedded_open,
    .discover       = discover_peers,
    .options        = embedded_options,
    .turn           = run_turn,
    .deadline       = next_deadline,
    .progress       = find_progress,
    .stop           = begin_stop,
    .is_drained     = is_drained,
    .stop_threads   = server_stop_workers,
    .free           = free_parts,
    .publish        = embedded_publish,
    .can_publish    = can_publish,
    .subscribe      = open_session,
    .unsubscribe    = close_session,
    .change_filters = change_filters,
    .session_lsn    = session_lsn_of,
    .next_ready     = next_ready,
    .pull           = pull_entry,
    .stall          = stall_session,
    .has_live       = has_live,
    .latest         = embedded_latest,
#define CALL(result, name, parameters, arguments, server) .name = embedded_##name,
#define DO(name, parameters, arguments, server) .name = embedded_##name,
#include "server/engine.def"
#include "server/services.h"
};
