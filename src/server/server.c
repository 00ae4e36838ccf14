#include "server/server.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/members/roster.h"
#include "front/own_publish.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/lockdir.h"
#include "io/memory_limit.h"
#include "io/notify.h"
#include "io/portable.h"
#include "server/access/gate.h"
#include "server/config/config_advice.h"
#include "server/config/config_marker.h"
#include "server/embedded/embedded.h"
#include "server/keys.h"
#include "server/access/access.h"
#include "server/access/admin_password.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "server/jwt/issuer.h"
#include "server/peers/peers.h"
#include "server/sections/reconciler.h"
#include "server/sections/sections.h"
#include "server/server_notify.h"
#include "server/peers/server_take.h"
#include "server/sole_copies.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    ROUNDS_MAX     = 8,   /* of a turn; then sockets get their chance first */
    SHARE_US       = 700, /* of a turn, for all that its end does; see io/turns.h */
    HASTENED_MAX   = 16,  /* deliveries that leave before receipts: each takes the time of a send */
    BURST_MIN      = 64,  /* subscribers that were served in a turn which had no time for all */
    LATE_TURNS_MAX = 500, /* without a break, that publishers of live topics wait for deliveries */
};

/* Roughly, for budget_is_spent(). */
enum { RESUME_US = 3, PULL_US = 2 };

#define CONN_OF(node, list_name) LIST_OF(node, struct conn, list_name)

/* ---- steps ---- */

static uint64_t
id_of(const struct fact *fact, const struct effects *fx)
{
    if (fact->kind == FACT_PUBLISH)
        return fx->serial;
    if (fact->kind == FACT_SUBSCRIBE)
        return fx->session;
    return fact->kind == FACT_TAKE ? fx->take : fact->kind == FACT_AWAIT ? fx->await : 0;
}

struct fact_answer
server_step(struct server *s, const struct fact *fact)
{
    CHECK(!s->embedded->in_effects);
    if (s->life == LIFE_CLOSED) /* the threads are gone: nothing could be carried out */
        return (struct fact_answer){.err = ERR_REFUSED};
    if (fact->kind != FACT_PUBLISH) /* that is dated at the end of the turn */
        s->wall = wall_now();
    struct effects     fx = broker_step(s->embedded->broker, server_now(s), s->wall, fact);
    struct fact_answer a  = {fx.err, id_of(fact, &fx), fx.stamp, fx.live};
    if (fact->kind == FACT_PUBLISH && a.err == ERR_OK)
        askers_add(a.live ? &s->embedded->live_askers : &s->embedded->askers, a.id,
                   s->embedded->asking);
    /* A refused publish leaves core nothing to do.  Some callers retry in every turn, so asking for
     * another turn would keep the loop spinning for as long as the disk is full. */
    bool is_refused = fact->kind == FACT_PUBLISH && a.err != ERR_OK;
    if (fact->kind != FACT_TURN && !is_refused)
        s->dirty = true;
    loop_touch(s->loop);
    if (fx.count > 0)
        server_carry_out(s, &fx);
    return a;
}

static void
on_broker_deadline(void *ctx)
{
    struct fact fact = {.kind = FACT_TIME};
    server_step(ctx, &fact);
}

/* ---- turns ---- */

/* Move all of `from` behind an own head, so that who comes back waits for the next round. */
static void
take_list(struct list *taken, struct list *from)
{
    list_init(taken);
    while (!list_is_empty(from)) {
        struct list *node = from->next;
        list_remove(node);
        list_push_back(taken, node);
    }
}

/* What this turn has no time for is the first of the next one. */
static void
give_back(struct list *to, struct list *taken)
{
    while (!list_is_empty(taken)) {
        struct list *node = taken->prev;
        list_remove(node);
        list_push_back(to->next, node);
    }
}

static bool
has_time(struct server *s, uint32_t guess_us)
{
    return !budget_is_spent(&s->share, guess_us);
}

static void
resume_again(struct server *s)
{
    struct list taken;
    take_list(&taken, &s->conns.again);
    while (!list_is_empty(&taken) && has_time(s, RESUME_US)) {
        struct conn *c = CONN_OF(taken.next, again);
        list_remove(&c->again);
        conn_resume_front(c);
    }
    give_back(&s->conns.again, &taken);
}

/* Reading goes on only where the front did not say BUSY once more: what it keeps
 * comes before what the socket holds. */
static void
resume_busy(struct server *s)
{
    if (list_is_empty(&s->conns.busy) || s->live_is_late ||
        !(s->answered || s->engine->can_publish(s)))
        return;
    struct list taken;
    s->answered = false;
    take_list(&taken, &s->conns.busy);
    while (!list_is_empty(&taken) && has_time(s, RESUME_US)) {
        struct conn *c = CONN_OF(taken.next, busy);
        list_remove(&c->busy);
        conn_resume_front(c);
        if (list_is_empty(&c->busy))
            conn_brake(c, BRAKE_BUSY, false);
    }
    s->answered = s->answered || !list_is_empty(&taken);
    give_back(&s->conns.busy, &taken);
}

static void
feed_stalled(struct conn *c)
{
    struct list taken;
    take_list(&taken, &c->stalled);
    while (!list_is_empty(&taken)) {
        struct sub *sub = LIST_OF(taken.next, struct sub, stalled);
        list_remove(&sub->stalled);
        c->front->ready(c, sub);
    }
    conn_count_unsent(c);
}

static bool
waits_for_live(const struct conn *c)
{
    return !list_is_empty(&c->stalled) &&
           c->server->engine->has_live(c->server,
                                       LIST_OF(c->stalled.next, struct sub, stalled)->session);
}

/* Who has no room still is told so by `drained` later: nothing of this turn has left yet, and
 * the socket may take all of it at once. */
static void
recheck_room(struct server *s)
{
    struct list taken;
    take_list(&taken, &s->conns.recheck);
    while (!list_is_empty(&taken) && has_time(s, PULL_US)) {
        struct conn *c = CONN_OF(taken.next, recheck);
        list_remove(&c->recheck);
        if (conn_is_closing(c))
            continue;
        if (!conn_has_room(c)) {
            c->is_slow = !sock_tell_drained(c->sock);
            s->live_is_late |= !c->is_slow && waits_for_live(c);
            if (!c->is_slow)
                conn_recheck(c);
            continue;
        }
        conn_brake(c, BRAKE_OUTPUT, false);
        feed_stalled(c);
    }
    if (!list_is_empty(&taken)) {
        s->live_is_late |= waits_for_live(CONN_OF(taken.next, recheck));
        loop_again(s->loop);
    }
    give_back(&s->conns.recheck, &taken);
}

static void
deliver_to(struct sub *sub)
{
    struct conn *c = sub->conn; /* a poll that is answered ends its sub */
    c->front->ready(c, sub);
    if (conn_is_closing(c))
        return;
    conn_count_unsent(c);
    if (c->server->hastened++ < HASTENED_MAX)
        sock_hasten(c->sock);
}

static void
wake_own_session(struct server *s, uint64_t session, uint64_t ref)
{
    LAYERS_EACH (l, s, on_session_ready)
        if (l->session_ref == ref) {
            l->on_session_ready(s, session);
            return;
        }
    dispatch_on_session_ready(s, ref);
}

static void
deliver(struct server *s)
{
    uint64_t session, ref;
    while (has_time(s, PULL_US) && s->engine->next_ready(s, &session, &ref)) {
        struct sub *sub = pool_find(&s->conns.subs, ref);
        if (!sub)
            wake_own_session(s, session, ref);
        if (sub && sub->session == session && !conn_is_closing(sub->conn) &&
            list_is_empty(&sub->parked))
            deliver_to(sub);
    }
    if (has_time(s, 0))
        return;
    s->live_is_late |= s->engine->has_live(s, 0);
    if (s->hastened >= BURST_MIN)
        threads_expect_burst(s->loop);
}

/* Publishes that are not stored are answered within a turn: who waited for that can go on. */
static bool
is_unfinished(const struct server *s)
{
    return s->dirty || (s->dispatch.groups && dispatch_has_work(s)) ||
           !list_is_empty(&s->conns.again) || (s->answered && !list_is_empty(&s->conns.busy));
}

/* What clients published is sealed in the next turn where this one was long. */
static bool
is_put_off(struct server *s)
{
    s->is_put_off = loop_may_leave(s->loop) && turns_is_long(loop_turns(s->loop));
    return s->is_put_off;
}

/* The end of a turn: see core/broker.h. */
static void
on_turn(void *ctx)
{
    struct server *s = ctx;
    s->wall          = wall_now();
    s->share         = turns_budget(loop_turns(s->loop), SHARE_US);
    s->late_turns    = s->live_is_late ? s->late_turns + 1 : 0;
    s->live_is_late  = false;
    if (s->late_turns == LATE_TURNS_MAX) { /* other brokers may send more than we can deliver */
        s->late_turns = 0;
        resume_busy(s);
    }
    recheck_room(s);
    s->hastened = s->embedded->receipts = 0;
    deliver(s); /* first what the last turn had no time for: publishers add to it */
    /* In a long turn, what is published still leaves. */
    if (s->share.limit_us == 0)
        s->share = turns_budget(loop_turns(s->loop), SHARE_US);
    for (int round = 0; round < ROUNDS_MAX; round++) {
        peer_dials_failed(s);
        resume_again(s);
        resume_busy(s);
        if (s->dispatch.groups)
            dispatch_turn(s);
        if (s->dirty && !is_put_off(s)) {
            s->dirty = false;
            s->engine->turn(s);
            lifecycle_check_caught_up(s);
        }
        own_watches_settle(s);
        key_secret_turn(s);
        LAYERS_EACH (l, s, turn)
            l->turn(s);
        mqtt_server_turn(s->mqtt);
        server_answer_asked(s);
        deliver(s);
        server_answer_live(s);
        if (!is_unfinished(s) || !has_time(s, 0) || s->is_put_off)
            break;
    }
    bool is_late = !has_time(s, 0); /* to deliver all that is there */
    lifecycle_continue_stop(s, is_late || s->is_put_off);
    if (is_unfinished(s) || is_late)
        loop_again(s->loop);
    push_cache_clear(&s->peers->cache);
    loop_timer_set(s->loop, &s->deadline, s->engine->deadline(s));
    s->share = (struct turn_budget){.limit_us = SHARE_US}; /* of what is delivered meanwhile */
}

/* ---- options ---- */

static void
trace_as(const struct config *c)
{
    trace_set_levels(&c->trace);
    trace_set_format(c->trace_format, wall_now);
    trace_show_time(c->log_time);
}

#define LOG_FILE_REMEDY "create its folder, and let the broker's user write there"

void
server_reopen_log_file(const struct server *s)
{
    const struct config *c     = s->config;
    int                  error = trace_open_file(c->log_file);
    if (error != 0)
        tracef(
            TRACE_ERROR,
            "log-file '%s' cannot be opened (%s), so the log stays where it was; " LOG_FILE_REMEDY,
            c->log_file, strerror(error));
}

static struct broker_options
core_options(const struct server *s)
{
    const struct config *c = s->config;
    return (struct broker_options){
        .tail_bytes       = s->memory.tail_bytes,
        .causal_wait_ms   = c->causal_wait,
        .rule             = c->topics.rule,
        .rule_count       = c->topics.count,
        .accept_empty     = c->accept_empty,
        .sync_interval_ms = c->sync_interval,
    };
}

static void
take_facts(struct server *s)
{
    const struct config *c = s->config;
    s->memory              = memory_budget_divide(memory_limit_bytes(""), c->tail_bytes);
    snprintf(s->disk_full, sizeof s->disk_full,
             "nothing was stored: the disk has no room for it beside the %.1f MiB of disk-reserve, "
             "or is read-only or failing. Free some space (hearsay delete --messages-only), or "
             "publish at another broker",
             (double)c->disk_reserve / (1 << 20));
    snprintf(s->message_long, sizeof s->message_long,
             "the message is longer than %llu bytes, the limit of this broker (max-message): send "
             "less at a time",
             (unsigned long long)c->max_message);
    s->facts.disk_full       = s->disk_full;
    s->facts.message_long    = s->message_long;
    s->facts.message_bytes   = (size_t)c->max_message;
    s->facts.cors            = str_of(c->cors);
    s->facts.allowed_hosts   = str_of(c->allowed_hosts);
    s->facts.frame_ancestors = str_of(c->frame_ancestors);
    s->facts.mqtt            = (struct mqtt_limits){
                   .packet_bytes     = (size_t)c->mqtt_packet_size,
                   .connect_bytes    = (size_t)c->mqtt_connect_size,
                   .clients          = (uint32_t)c->mqtt_clients,
                   .filters          = (uint32_t)c->mqtt_filters,
                   .in_flight        = (uint32_t)c->mqtt_in_flight,
                   .connect_ms       = c->mqtt_connect_time,
                   .session_s        = (uint32_t)(c->mqtt_session_time / 1000),
                   .sync_interval_ms = c->sync_interval,
    };
    if (c->mqtt_acks != 1 && s->engine == &engine_embedded) /* NATS has copies before it answers */
        s->facts.mqtt.copies = c->mqtt_acks;
    s->facts.mqtt.skips_missed_qos0 = !c->mqtt_queue_qos0;
    s->facts.mqtt.keep_alive_s_max  = (uint16_t)((c->mqtt_max_keep_alive + 999) / 1000);
    s->facts.mqtt.logs_connections  = c->log_connections;
    s->facts.mqtt.publishes_events  = c->client_events;
}

void
embedded_options(struct server *s)
{
    struct broker_options core = core_options(s);
    server_step(s, &(struct fact){.kind = FACT_OPTIONS, .options = &core});
    server_watch(s); /* --accept-empty may end what it waits for */
}

enum err
server_check_options(struct server *s, struct buf *problem)
{
    enum err e = s->engine->check(s, problem);
    if (e == ERR_OK)
        e = server_check_policies(s->config, problem);
    if (e == ERR_OK)
        e = issuers_check(&s->config->sections, problem);
    if (e == ERR_OK)
        e = reconciler_prepare(s, problem);
    LAYERS_EACH (l, s, check_options)
        e = e == ERR_OK ? l->check_options(s, problem) : e;
    return e;
}

void
server_apply_options(struct server *s)
{
    uint32_t at = 0;
    trace_as(s->config);
    take_facts(s);
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
        if (c->front && c->front->options)
            c->front->options(c);
    s->engine->options(s);
    LAYERS_EACH (l, s, apply_options)
        l->apply_options(s);
    server_store_options(s);
    server_reload_policies(s);
    access_on_options(s);
    reconciler_apply(s);
}

static void
on_signal(void *ctx, int signum)
{
    if (signum == SIGHUP)
        server_reload(ctx);
    else
        server_stop(ctx);
}

void
server_run(struct server *s)
{
    config_advise(s->config);
    s->engine->discover(s, false);
    s->engine->turn(s); /* in which a broker without peers finds that it has caught up */
    lifecycle_check_caught_up(s);
    gate_review(s);
    LAYERS_EACH (l, s, turn)
        l->turn(s);
    server_notify_ready(s);
    loop_run(s->loop);
}

/* ---- the beginning ---- */

#define NOT_ONE_HOST                                                                               \
    "that is not the address of one machine; to listen at all addresses, use --bind 0.0.0.0"

/* Who we are in the eyes of all: the first address of --host, once and for all.  `known`: it was
 * found already, and the next lookup could fail; family 0 or NULL: it was not. */
static enum err
find_self(struct server *s, const struct endpoint *known, struct buf *problem)
{
    const char     *why;
    struct endpoint e     = known ? *known : (struct endpoint){0};
    struct str      host  = str_of(s->config->host);
    bool            found = e.family != 0 || resolve_now(host, s->config->port, &e, &why) == ERR_OK;
    if (found && endpoint_is_one_host(&e)) {
        s->facts.self = addr_of(&e);
        return ERR_OK;
    }
    if (found)
        why = NOT_ONE_HOST;
    buf_sayf(problem,
             "--host '%s' has no address (%s); give a name or an IP address that "
             "the other brokers can reach",
             s->config->host, why);
    return ERR_INVALID;
}

static enum err
take_data_dir(struct server *s, struct buf *problem)
{
    const struct config *c = s->config;
    int n = c->data[0] != '\0' ? snprintf(s->data_dir, sizeof s->data_dir, "%s", c->data)
                               : snprintf(s->data_dir, sizeof s->data_dir, "hearsay-data/%s-%u/",
                                          c->host, c->port);
    if (n < 0 || (size_t)n >= sizeof s->data_dir) {
        buf_sayf(problem, "--data is too long; choose a shorter path");
        return ERR_INVALID;
    }
    return lockdir_take(s->data_dir, &s->embedded->lock_fd, problem);
}

static void
recall_record(void *ctx, const struct record *r, bool is_damaged)
{
    struct server *s = ctx;
    if (is_damaged)
        tracef(TRACE_WARN, "store: the record %.*s is damaged. Check the disk", STR_ARG(r->key));
    else if (r->ended || r->body.n > 0)
        mqtt_server_restore_record(s->mqtt, r,
                                   str_eq(r->origin, broker_origin(s->embedded->broker)));
}

static void
recall_will(void *ctx, const struct record *r)
{
    struct server *s = ctx;
    if (mqtt_server_is_own_will(s->mqtt, r))
        mqtt_server_restore_will_record(s->mqtt, r);
    else
        mqtt_server_on_will_record(s->mqtt, r, STR(""));
}

static void
recall_share(void *ctx, const struct record *r)
{
    mqtt_server_on_share_record(((struct server *)ctx)->mqtt, r);
}

static void
recall_note(void *ctx, struct str key, struct str body)
{
    struct server *s = ctx;
    if (key.n > 0 && key.p[0] == KEY_STATE_PREFIX)
        keys_restore(s->keys, key, body, wall_now());
    else if (str_eq(key, STR(QUIET_TIME_KEY)))
        quiet_time_restore(s, body);
    else
        mqtt_server_restore_state(s->mqtt, key, body);
}

/* What is lost of sessions costs their clients no more than a new session. */
static void
recall_sessions(struct server *s)
{
    struct header_search search = {.origin = broker_origin(s->embedded->broker)};
    enum err             e      = store_notes(s->embedded->store, recall_note, s);
    search.lsn                  = mqtt_server_scan_from(s->mqtt, &search.text);
    if (e == ERR_OK && search.lsn > 0)
        e = store_find_headers(s->embedded->store, &search, mqtt_server_restore_publish, s->mqtt);
    if (e == ERR_OK)
        e = store_promises_audit(s->embedded->store, STR(MQTT_RECORDS), recall_record, s);
    if (e == ERR_OK)
        e = store_promises_each(s->embedded->store, STR(MQTT_WILLS), recall_will, s);
    if (e == ERR_OK)
        e = store_promises_each(s->embedded->store, STR(MQTT_SHARES), recall_share, s);
    if (e != ERR_OK)
        tracef(TRACE_WARN,
               "not all MQTT sessions could be read from the disk: %s. Check the disk; clients "
               "whose sessions are lost have to subscribe again",
               err_text(e));
    mqtt_server_finish_restore(s->mqtt);
}

/* Did the previous process know another member, although the new roster has none? */
static bool
has_displaced_peer(const struct server *s, const struct recovered *recovered)
{
    uint32_t members = 0;
    for (uint32_t i = 0; i < recovered->member_count; i++)
        members += !(recovered->member[i].flags & (MEMBER_PAST | MEMBER_FORGOTTEN));
    return members > 1 && !server_has_others(s);
}

static enum err
recover(struct server *s, struct buf *problem)
{
    const struct recovered *recovered;
    struct store_config     sc = {
            .dir           = s->data_dir,
            .cluster       = s->facts.cluster,
            .reserve_bytes = s->config->disk_reserve,
    };
    enum err e = store_open(&s->embedded->store, &sc, &recovered, problem);
    if (e != ERR_OK)
        return e;
    server_erase_by_rules(s);
    e = store_reader_open(&s->embedded->reader, s->embedded->store);
    if (e != ERR_OK) {
        buf_sayf(problem, "the log in '%s' cannot be read: %s", s->data_dir, err_text(e));
        return e;
    }
    store_copy_beside(s->embedded->store, thread_sleep_us);
    s->embedded->refilling  = store_is_rebuilding(s->embedded->store);
    struct broker_config bc = {
        .cluster     = s->facts.cluster,
        .self        = s->facts.self,
        .host        = s->facts.host,
        .nonce       = entropy_u64(),
        .seed        = entropy_u64(),
        .retire_ms   = s->embedded->retire_ms,
        .recovered   = recovered,
        .is_refill   = s->embedded->refilling,
        .is_newcomer = gate_load(s, recovered),
        .places      = s->peers->seed_count,
        .names_lost  = true,
        .options     = core_options(s),
    };
    s->embedded->broker = broker_new(&bc, server_now(s));
    s->stall            = &broker_roster(s->embedded->broker)->stall;

    s->peers->has_displaced_peer = has_displaced_peer(s, recovered);
    dispatch_open(s, &s->facts.self, bc.nonce);
    delays_open(s);
    sections_open(s);
    access_open(s);
    recall_sessions(s);
    LAYERS_EACH (l, s, load)
        e = e == ERR_OK ? l->load(s, problem) : e;
    return e == ERR_OK ? deleting_open(s, problem) : e;
}

/* SQLite removes the WAL when a broker closes its file, and a crash leaves it behind. */
static bool
stopped_in_good_order(const struct server *s)
{
    char path[sizeof s->data_dir + sizeof "/broker.db-wal"];
    snprintf(path, sizeof path, "%s/broker.db-wal", s->data_dir);
    return access(path, F_OK) != 0 && errno == ENOENT;
}

enum err
embedded_open(struct server *s, struct buf *problem)
{
    enum err e = take_data_dir(s, problem);
    if (e == ERR_OK && stopped_in_good_order(s))
        mqtt_server_set_orderly_stop(s->mqtt);
    LAYERS_EACH (l, s, prepare_folder)
        e = e == ERR_OK ? l->prepare_folder(s, problem) : e;
    if (e == ERR_OK)
        e = recover(s, problem);
    if (e != ERR_OK)
        return e;
    config_marker_save(s->config, s->data_dir, true);
    struct store_disk seen =
        *store_disk(s->embedded->store); /* from here on it is the store's thread's */
    server_listen_local(s);
    server_start_workers(s);
    server_looked(s, &seen);
    server_rebuild_begins(s);
    server_resolve_seeds(s);
    return ERR_OK;
}

static struct server *
make(struct config *config)
{
    static const struct layer *const none[] = {NULL};

    struct server *s = mem_new(sizeof *s);
    s->layers        = config->parts ? config->parts->layers : none;
    s->config        = config;
    s->engine        = engine_of(config);
    s->loop          = loop_new();
    s->facts.cluster = str_of(config->cluster);
    s->facts.host    = str_of(config->host);
    s->facts.version = str_of(config->version);
    s->facts.started = server_now(s);
    s->deadline      = (struct loop_timer){.fire = on_broker_deadline, .ctx = s};
    lifecycle_init(s);
    reloads_init(s);
    list_init(&s->connectors);
    list_init(&s->own.watches);
    s->embedded = embedded_new(s);
    s->peers    = peers_new(s);
    s->mqtt     = mqtt_server_new(s);
    s->access   = access_new(s);
    take_facts(s);
    server_store_options(s);
    connections_init(s);
    reconciler_open(s);
    LAYERS_EACH (l, s, create)
        l->create(s);
    s->keys = keys_new();
    s->wall = wall_now();
    return s;
}

enum err
server_open(struct server **out, struct config *config, const struct endpoint *self,
            struct buf *problem)
{
    uint32_t threads =
        config->threads == CONFIG_AUTO ? threads_default_count() : (uint32_t)config->threads;
    portable_tune_process(threads);
    trace_as(config);
    int log_error = trace_open_file(config->log_file);
    if (log_error != 0) {
        buf_sayf(problem, "log-file '%s' cannot be opened (%s); " LOG_FILE_REMEDY, config->log_file,
                 strerror(log_error));
        return ERR_IO;
    }
    uint64_t files = loop_raise_file_limit();
    if (files < FILES_MIN) {
        buf_sayf(problem,
                 "this process may open only %u files and connections, but needs at least %d: "
                 "raise the limit (ulimit -n, LimitNOFILE=); each client takes one",
                 (unsigned)files, FILES_MIN);
        return ERR_LIMIT;
    }
    notify_supervisor(NOTICE_OPENING);
    struct server *s = make(config);
    enum err       e = config_marker_check(config, problem);
    if (e == ERR_OK)
        e = server_check_options(s, problem);
    if (e == ERR_OK)
        e = admin_password_load(s, problem);
    if (e == ERR_OK)
        e = server_load_tls(s, problem);
    if (e == ERR_OK)
        e = find_self(s, self, problem);
    /* The port first: a port in use shall leave no folder, nor be told as a lock. */
    if (e == ERR_OK)
        e = server_listen(s, files, problem);
    loop_update_now(s->loop); /* or core would take a slow password hash for a stall */
    if (e == ERR_OK)
        e = s->engine->open(s, problem);
    if (e != ERR_OK) {
        server_free(s);
        return e;
    }
    key_secret_review(s);
    access_load_issuers(s);
    threads_open(s->loop, threads, config->threads_always);
    life_enter(&s->life, LIFE_SERVING);
    LAYERS_EACH (l, s, start)
        l->start(s);
    reconciler_apply(s);
    loop_set_turn(s->loop, on_turn, s);
    loop_on_signals(s->loop, on_signal, s);
    *out = s;
    return ERR_OK;
}

enum err
server_check(struct config *config, struct buf *problem)
{
    struct server *s = make(config);
    enum err       e = config_marker_check(config, problem);
    if (e == ERR_OK)
        e = server_check_options(s, problem);
    if (e == ERR_OK)
        e = admin_password_load(s, problem);
    if (e == ERR_OK)
        e = find_self(s, NULL, problem);
    if (e == ERR_OK)
        e = server_check_listen(s, problem);
    if (e == ERR_OK)
        e = server_load_tls(s, problem);
    if (e == ERR_OK)
        config_advise(config);
    server_free(s);
    return e;
}

void
server_free(struct server *s)
{
    uint32_t at = 0;
    LAYERS_EACH (l, s, stop)
        l->stop(s);
    s->engine->stop_threads(s);
    sole_copies_log(s);
    LAYERS_EACH (l, s, close)
        l->close(s);
    access_stop(s->access);
    loop_set_turn(s->loop, NULL, NULL);
    server_close_listeners(s);
    if (s->read_worker) { /* it was open */
        for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
            conn_close(c);
    }
    loop_free(s->loop);
    s->loop = NULL;
    keys_free(s->keys);
    buf_fini(&s->sender_headers);
    s->engine->free(s);
    embedded_free(s->embedded);
    mqtt_server_free(s->mqtt);
    reconciler_free(s);
    sections_close(s);
    access_free(s->access);
    peers_free(s->peers);
    connections_fini(&s->conns);
    reloads_fini(&s->reloads);
    mem_free(s);
}

/* ---- display ---- */

void
server_log_other_ports(const struct server *s)
{
    struct endpoint main, at;
    char            text[ENDPOINT_TEXT_BYTES];
    server_listening(s, &main);
    for (uint32_t i = 1; i < s->conns.listener_count; i++) {
        listener_at(s->conns.listener[i], &at);
        if (at.port == 0 || at.port == main.port)
            continue;
        endpoint_text(&at, text);
        tracef(TRACE_INFO, "clients can also connect to %s", text);
    }
}

void
server_listening(const struct server *s, struct endpoint *e)
{
    listener_at(s->conns.listener[0], e);
}

const struct layer *const *
server_layers(const struct server *s)
{
    return s->layers;
}

const char *
layers_find_unreadiness(const struct server *s)
{
    const char *why = NULL;
    LAYERS_EACH (l, s, find_unreadiness)
        why = why ? why : l->find_unreadiness(s);
    return why;
}

const char *
server_data_dir(const struct server *s)
{
    return s->data_dir;
}
