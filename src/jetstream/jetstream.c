/* jetstream.c - the JetStream engine's options, start and stop, timer, and table of functions.
 *
 * This file connects the parts that jetstream.h lists.  It passes the events of the NATS link to
 * them, calls them on every tick, and decides whether the broker is ready.  It also has the Lamport
 * clock, and the members of struct engine that are too small for a file of their own. */
#include "jetstream/jetstream.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "front/background_work.h"
#include "io/entropy.h"
#include "io/wall_us.h"
#include "jetstream/bucket.h"
#include "jetstream/catalog.h"
#include "jetstream/clients.h"
#include "jetstream/js_users.h"
#include "jetstream/leases.h"
#include "jetstream/partners.h"
#include "jetstream/heads.h"
#include "jetstream/reader.h"
#include "jetstream/removal.h"
#include "jetstream/subject.h"
#include "jetstream/work.h"
#include "server/services.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

enum {
    TICKS_PER_S    = 1000 / JS_TICK_MS,
    TICKS_PER_WAKE = 5,
    /* The part of max_payload that is reserved for headers.  It fits the longest headers, even with
     * every byte escaped. */
    HEADER_BYTES = 50 << 10,
};
static_assert(SLOT_FEEDS + JS_STREAMS_MAX <= NATS_SLOTS_MAX, "each feed has a slot");

/* The texts with which fronts refuse the features that this engine lacks. */
#define BUT " with engine = jetstream: "
/* NOLINTBEGIN(bugprone-suspicious-missing-comma): BUT joins the two halves of each text */
static const struct engine_facts facts = {
    .lacks =
        {
            [FEATURE_PEERS] = "brokers have no links and need not be forgotten" BUT
                              "start and stop them as you like",
            [FEATURE_CORRECTIONS] = "history cannot be corrected" BUT
                                    "delete the wrong messages, or use the embedded engine",
        },
    .sessions = &js_session_store,
    .unknown  = "outcome unknown: the NATS servers did not answer in time; the message may be "
                "stored or not. Publish "
                "it again, best with the same Idempotency-Key",
    .full = "nothing was stored: the NATS servers are full, or have less room than disk-reserve. "
            "Give JetStream more "
            "storage, or lower the limits of the streams",
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

/* ---- helpers for the other files of the engine ---- */

void
js_schedule_turn(struct jetstream *js)
{
    js->server->dirty = true;
    if (js->link)
        loop_touch(js->server->loop);
}

struct conn *
js_find_conn(const struct jetstream *js, uint64_t handle)
{
    struct conn *c = pool_find(&js->server->conns.pool, handle);
    return c && !conn_is_closing(c) && js->server->life != LIFE_CLOSED ? c : NULL;
}

enum err
js_unavailable(struct jetstream *js, const char *why)
{
    snprintf(js->why, sizeof js->why, "%s",
             !js->is_connected        ? js->link_why
             : js->refusal[0] != '\0' ? js->refusal
                                      : why);
    return ERR_UNAVAILABLE;
}

/* Brokers do not save their Lamport clock across restarts, and exchange few messages with each
 * other, so a plain counter would not order their publishes.  The clock therefore follows the wall
 * clock in microseconds.  When the broker sees a later time, js_observe_stamp() records the
 * difference in `ahead_us`, and the clock keeps that lead. */
uint64_t
js_next_stamp(struct jetstream *js, uint64_t now_us)
{
    uint64_t next    = now_us + js->ahead_us > js->clock ? now_us + js->ahead_us : js->clock + 1;
    return js->clock = next < STAMP_MAX ? next : STAMP_MAX;
}

void
js_observe_stamp(struct jetstream *js, uint64_t stamp)
{
    if (stamp <= js->clock)
        return;
    uint64_t now_us = wall_us_now(), most = js_next_stamp(js, now_us) + STAMP_AHEAD_MAX;
    stamp = stamp < most ? stamp : most;
    if (stamp <= js->clock || stamp > STAMP_MAX)
        return;
    js->clock    = stamp;
    js->ahead_us = stamp - now_us;
}

/* ---- options ---- */

static enum err
check_servers(const struct config *c, struct buf *problem)
{
    struct str rest  = str_of(c->nats), item, shown;
    uint32_t   count = 0;
    for (; str_next_item(&rest, &item); count++) {
        const char *wrong = nats_url_problem(item, &shown);
        if (wrong) {
            buf_sayf(problem, "nats '%.*s': %s", STR_ARG(shown), wrong);
            return ERR_INVALID;
        }
    }
    if (count == 0 || count > NATS_SERVERS_MAX)
        buf_sayf(problem, "engine = jetstream needs 1 to 32 servers in the option nats, such as "
                          "nats://localhost:4222");
    else if (!*c->nats_user != !*c->nats_password)
        buf_sayf(problem, "give both nats-user and nats-password, or neither");
    else if (*c->nats_key && !*c->nats_cert)
        buf_sayf(problem, "nats-key needs its certificate in nats-cert");
    return problem->n == 0 ? ERR_OK : ERR_INVALID;
}

static enum err
check_files(const struct config *c, struct buf *problem)
{
    const char *const file[][2] = {{"nats-credentials", c->nats_credentials},
                                   {"nats-ca", c->nats_ca},
                                   {"nats-cert", c->nats_cert},
                                   {"nats-key", c->nats_key}};
    for (size_t i = 0; i < sizeof file / sizeof *file; i++)
        if (*file[i][1] && access(file[i][1], R_OK) != 0) {
            buf_sayf(problem, "%s '%s' cannot be read (%s): check its path and its permissions",
                     file[i][0], file[i][1], strerror(errno));
            return ERR_INVALID;
        }
    return ERR_OK;
}

static enum err
check_options(struct server *s, struct buf *problem)
{
    const struct config *c = s->config;
    if (c->mqtt_acks == COPIES_ALL || c->mqtt_acks > (int)c->nats_replicas / 2 + 1) {
        buf_sayf(problem, "mqtt-acks: every publish waits for a majority of the servers" BUT
                          "remove the option, or ask for no more than a majority");
        return ERR_INVALID;
    }
    if (c->retention_bytes & CONFIG_PERCENT) {
        buf_sayf(problem,
                 "retention-bytes: a broker does not know the size of the servers' disks" BUT
                 "give a size such as 10G instead of a share");
        return ERR_INVALID;
    }
    if (c->statistics > 0 || c->readings > 0) {
        buf_sayf(problem, "%s a broker's own log" BUT "remove the option",
                 c->readings > 0 ? "readings: they are taken from"
                                 : "statistics: they are a reader of");
        return ERR_INVALID;
    }
    enum err e = nats_link_check(problem);
    if (e == ERR_OK)
        e = check_servers(c, problem);
    if (e == ERR_OK)
        e = check_files(c, problem);
    return e == ERR_OK ? js_monitor_check(c, problem) : e;
}

/* Lowers the broker's limit on the size of a message if necessary, because a message and its
 * headers must fit into the servers' max_payload together. */
static void
apply_payload_limit(struct jetstream *js)
{
    struct server_facts *f    = &js->server->facts;
    size_t               all  = js->payload_bytes_max;
    size_t               most = all > 2 * (size_t)HEADER_BYTES ? all - HEADER_BYTES : all / 2;
    f->message_bytes          = (size_t)js->server->config->max_message;
    f->message_long           = js->server->message_long;
    if (all == 0 || most >= f->message_bytes)
        return;
    snprintf(js->too_large_text, sizeof js->too_large_text,
             "the message is longer than %zu bytes, the limit of the NATS servers (max_payload): "
             "send less at a time",
             most);
    f->message_bytes = most;
    f->message_long  = js->too_large_text;
}

static void
apply_options(struct server *s)
{
    struct jetstream *js = s->jetstream;
    trimming_reset(js);
    silent_topics_reset(js);
    rules_fini(&js->rules);
    rules_init(&js->rules, s->config->topics.rule, s->config->topics.count);
    js->has_removing_rules = false;
    for (uint32_t i = 0; i < js->rules.count; i++)
        js->has_removing_rules |= rule_removes(&js->rules.at[i]);
    apply_payload_limit(js);
    js_load_users(s);
}

static void
warn_of_ignored_options(struct server *s, bool is_reload)
{
    const struct config *c = s->config;
    if (!is_reload && (c->given.data.source || c->given.join.source || c->given.peers.source ||
                       c->given.cluster_key.source))
        tracef(TRACE_INFO, "jetstream: this engine ignores the options data, join, peers and "
                           "cluster-key; users of an earlier broker.db do not count");
}

/* ---- callbacks of the NATS link ---- */

/* Subscriptions do not survive a connection, so all are made again here. */
static void
on_up(void *ctx, struct str server, size_t payload_bytes_max)
{
    struct jetstream *js = ctx;
    char              inbox[sizeof js->inbox + 1];
    snprintf(js->connected_server, sizeof js->connected_server, "%.*s", STR_ARG(server));
    snprintf(inbox, sizeof inbox, "%s*", js->inbox);
    tracef(TRACE_INFO, "jetstream: connected with %s", js->connected_server);
    js->is_connected = true;
    js->link_why[0] = js->refusal[0] = '\0';
    js->payload_bytes_max            = payload_bytes_max;
    js->counts.connects++;
    apply_payload_limit(js);
    nats_link_listen(js->link, SLOT_INBOX, str_of(inbox));
    nats_link_listen(js->link, SLOT_BROKERS, str_of(js->brokers_subject));
    js_partners_on_up(js);
    js_brokers_send_heartbeat(js, false);
    js_records_listen(js);
    js_clients_listen(js);
    js->is_removal_refused = false;
    for (int i = 0; i < BUCKET_COUNT; i++) {
        js->bucket[i].missing_since.ms = 0;
        log_poll_soon(&js->bucket[i]);
    }
    nats_link_listen(js->link, SLOT_ECHO, str_of(js->live.echo_subject));
    announcing_listen(js);
    interests_listen(js);
    for (uint32_t i = 0; i < js->streams; i++) {
        js->log[i].missing_since.ms = 0;
        feed_update_subscription(&js->log[i]);
        log_poll_soon(&js->log[i]);
    }
}

static void
on_down(void *ctx, struct str why)
{
    struct jetstream *js = ctx;
    if (!str_eq(why, str_of(js->link_why)))
        tracef(TRACE_WARN, "jetstream: %.*s", STR_ARG(why));
    snprintf(js->link_why, sizeof js->link_why, "%.*s", STR_ARG(why));
    js_users_review(js);
    if (!js->is_connected)
        return;
    js->is_connected = false;
    for (uint32_t i = 0; i < js->streams; i++)
        log_suspect(&js->log[i], "the broker has lost its connection; try again soon");
    for (int i = 0; i < BUCKET_COUNT; i++)
        log_suspect(&js->bucket[i], "the broker has lost its connection; try again soon");
    js_expire_requests(js, true);
    publishing_expire_live(js);
}

static void
on_refused(void *ctx, struct str why)
{
    struct jetstream *js       = ctx;
    bool              is_first = js->refusal[0] == '\0';
    if (bucket_on_refusal(js, why) || interests_on_refusal(js, why))
        return;
    snprintf(js->refusal, sizeof js->refusal,
             "%s refuses something (%.*s): give the broker's user the permissions that "
             "docs/operation/ENGINES.md lists",
             js->connected_server, STR_ARG(str_cut(why, 0, 200)));
    if (is_first)
        tracef(TRACE_ERROR, "jetstream: %s", js->refusal);
}

static void
on_message(void *ctx, uint32_t slot, const struct nats_message *m)
{
    struct jetstream *js = ctx;
    if (slot == SLOT_INBOX)
        js_on_reply(js, m);
    else if (slot == SLOT_CLIENTS)
        js_clients_on_message(js, m->data);
    else if (slot == SLOT_RECORDS)
        js_records_on_message(js, m);
    else if (slot == SLOT_FRAMES)
        js_on_frame(js, m);
    else if (slot == SLOT_BROKERS)
        js_brokers_on_message(js, m->data);
    else if (slot == SLOT_ECHO)
        publishing_on_echo(js, m->data);
    else if (slot == SLOT_NOTICES)
        announcing_on_batch(js, m->data);
    else
        feed_on_message(js, m);
    loop_touch(js->server->loop);
}

/* ---- readiness and the tick ---- */

/* Returns a log that keeps the broker from being ready, or NULL if the broker is ready.  At its
 * start, a broker waits until all logs are UP.  After that, one working log is enough, because an
 * election in one stream must not take all brokers out of a load balancer.  A log that is UNKNOWN
 * always blocks. */
static const struct log *
find_blocking_log(const struct jetstream *js)
{
    const struct log *refusing = NULL;
    bool              any      = false;
    for (uint32_t i = 0; i < js->streams; i++) {
        const struct log *l = &js->log[i];
        if (l->state == LOG_UNKNOWN && (l->is_problem_logged || js->was_ready))
            return l;
        if (!refusing && (js->was_ready ? log_refuses_clients(l) : l->state != LOG_UP))
            refusing = l;
        any = any || !log_refuses_clients(l);
    }
    for (int i = 0; i < BUCKET_COUNT && !refusing && !js->was_ready; i++)
        if (js->bucket[i].state != LOG_UP && !js->bucket[i].is_creation_refused)
            refusing = &js->bucket[i];
    return any && js->was_ready ? NULL : refusing;
}

static struct readiness
compute_readiness(const struct server *s)
{
    struct jetstream *js       = s->jetstream;
    const struct log *blocking = find_blocking_log(js);
    const char       *obstacle = blocking ? blocking->why : js_users_problem(js);
    js->is_ready               = !obstacle;
    js->server->dirty |= js->is_ready && !js->was_ready; /* the turn notes that it has caught up */
    js->was_ready |= js->is_ready;
    if (obstacle)
        js_unavailable(js, obstacle);
    return (struct readiness){.kind          = life_is_ending(s->life) ? READINESS_STOPPING
                                               : obstacle              ? READINESS_ENGINE
                                                                       : READINESS_READY,
                              .has_caught_up = js->was_ready,
                              .accepts_publishes =
                                  !obstacle && !life_is_ending(s->life) && !js_lacks_room(js)};
}

static void
trim_heap(struct background_work *w)
{
    (void)w;
    loop_trim_heap();
}

static void
on_trimmed(struct background_work *w)
{
    (void)w;
}

/* Returns free memory to the system after a second without activity.  This happens once for each
 * idle period, and again when the feeds have released their messages. */
static void
release_idle_memory(struct jetstream *js)
{
    static struct background_work trimming = {trim_heap, on_trimmed};
    struct server                *s        = js->server;
    uint64_t activity = s->counters.publishes + s->counters.deliveries + blob_bytes_used();
    if (activity == js->activity && !js->is_idle) {
        delivery_clear(&s->conns.out);
        loop_trim(s->loop);
        server_start_background_work(s, &trimming);
    }
    js->is_idle  = activity == js->activity;
    js->activity = activity;
}

static void
on_tick(void *ctx)
{
    struct jetstream *js = ctx;
    struct server    *s  = js->server;
    loop_timer_set(s->loop, &js->tick, mono_after(js_now(js), JS_TICK_MS));
    js_expire_requests(js, false);
    interests_tick(js);
    s->counters.file_bytes = 0;
    for (uint32_t i = 0; i < js->streams; i++) {
        publishing_tick(&js->log[i]);
        log_tick(&js->log[i]);
        feed_tick(&js->log[i]);
        s->counters.file_bytes += js->log[i].bytes;
    }
    for (int i = 0; i < BUCKET_COUNT; i++) {
        publishing_tick(&js->bucket[i]);
        log_tick(&js->bucket[i]);
    }
    js_records_tick(js);
    js_leases_tick(js);
    js_users_review(js);
    js_orphans_tick(js);
    compute_readiness(s);
    readers_tick(js);
    publishing_expire_live(js);
    js_heads_check(js);
    js_delete_tick(js);
    js_deleting_tick(js);
    js_ranges_tick(js);
    trimming_tick(js);
    silent_topics_tick(js);
    catalogs_tick(js);
    js_monitor_tick(js);
    js_work_tick(js);
    /* A log that is down begins to refuse clients merely because time passes, so waiting
     * sessions must check again. */
    if (!s->stall) /* the watch begins with the first tick */
        js->stall.due = server_now(s);
    s->stall = &js->stall;
    stall_notice(&js->stall, server_now(s));
    js->stall.due = mono_after(server_now(s), 1000 / TICKS_PER_S);
    if (++js->ticks % TICKS_PER_WAKE == 0)
        js_sessions_wake(js, UINT64_MAX);
    if (js->ticks % TICKS_PER_S != 0 || life_is_ending(s->life))
        return;
    js_brokers_send_heartbeat(js, false);
    server_tick_tls(s);
    key_secret_review(s);
    server_observe_calm(s);
    LAYERS_EACH (l, s, tick)
        l->tick(s);
    mqtt_server_tick(s->mqtt);
    server_unpark(s);
    rates_tick(s);
    release_idle_memory(js);
}

static void
run_turn(struct server *s)
{
    js_run_deferred(s->jetstream);
    js_orphans_flush(s->jetstream);
    publishing_send_echo(s->jetstream);
    nats_link_flush(s->jetstream->link, publishing_batch_ms(s->jetstream));
}

static struct mono
get_deadline(const struct server *s)
{
    (void)s;
    return MONO_NEVER; /* the engine has a timer of its own */
}

/* ---- start and stop ---- */

static void
build_subjects(struct jetstream *js)
{
    const struct server *s = js->server;
    bool has_colon = str_index(s->facts.host, ':') < s->facts.host.n && s->facts.host.p[0] != '[';
    subject_put_token(&js->cluster, s->facts.cluster);
    snprintf(js->origin, sizeof js->origin, has_colon ? "[%.*s]:%u" : "%.*s:%u",
             STR_ARG(str_cut(s->facts.host, 0, HOST_BYTES_MAX - 2)), s->facts.self.port);
    snprintf(js->inbox, sizeof js->inbox, "_INBOX.%016llx.", (unsigned long long)js->nonce);
    snprintf(js->brokers_subject, sizeof js->brokers_subject, "hearsay.%.*s.brokers",
             STR_ARG(buf_str(&js->cluster)));
    snprintf(js->live_prefix, sizeof js->live_prefix, "hearsay.%.*s.live.",
             STR_ARG(buf_str(&js->cluster)));
    snprintf(js->queue_group, sizeof js->queue_group, "%016llx", (unsigned long long)js->nonce);
    snprintf(js->live.echo_subject, sizeof js->live.echo_subject, "hearsay.%.*s.echo.%s",
             STR_ARG(buf_str(&js->cluster)), js->queue_group);
    snprintf(js->flush_subject, sizeof js->flush_subject, "hearsay.%.*s.flush",
             STR_ARG(buf_str(&js->cluster)));
}

static void
set_engine_facts(struct jetstream *js)
{
    struct engine_facts *f   = &js->server->facts.engine;
    *f                       = facts;
    f->copies_max            = (int)js->replicas / 2 + 1;
    f->unavailable           = js->why;
    f->lacks[FEATURE_COPIES] = js->copies_text;
    snprintf(js->copies_text, sizeof js->copies_text,
             "every publish waits for %d of %u servers" BUT
             "leave out acks, or ask for no more than a majority",
             f->copies_max, js->replicas);
    snprintf(js->link_why, sizeof js->link_why,
             "the broker is connecting to the NATS servers: try again soon");
    snprintf(js->server->data_dir, sizeof js->server->data_dir, "JetStream");
}

static enum err
open_engine(struct server *s, struct buf *problem)
{
    const struct config *c  = s->config;
    struct jetstream    *js = s->jetstream = mem_new(sizeof *js);
    (void)problem; /* the engine starts even if no server is reachable */
    js->server   = s;
    js->streams  = (uint32_t)c->streams;
    js->replicas = (uint32_t)c->nats_replicas;
    js->nonce    = entropy_u64() | 1;
    js->clock    = wall_us_now();
    js->log      = mem_new(js->streams * sizeof *js->log);
    js->tick     = (struct loop_timer){.fire = on_tick, .ctx = js};
    buf_init(&js->cluster, 0);
    buf_init(&js->subject, 0);
    buf_init(&js->text, 0);
    vector_init(&js->heads);
    rules_init(&js->rules, NULL, 0);
    list_init(&js->queries);
    list_init(&js->lookups_waiting);
    list_init(&js->catalogs);
    list_init(&js->head_waits);
    js_ranges_init(js);
    s->conns.out.runs.calls = &js_places;
    build_subjects(js);
    set_engine_facts(js);
    for (uint32_t i = 0; i < js->streams; i++)
        log_init(js, i);
    for (uint32_t i = 0; i < BUCKET_COUNT; i++)
        log_init_bucket(js, i);
    js_requests_init(js);
    js_records_init(js);
    js_leases_init(js);
    js_users_init(js);
    js_clients_init(js);
    js_orphans_init(js);
    publishing_init(js);
    readers_init(js);
    announcing_init(js);
    interests_init(js);
    js_sessions_init(js);
    js_brokers_init(js);
    js_monitor_init(js);
    js_work_init(js);
    apply_options(s);
    server_start_reader(s);
    js->link = nats_link_new(s->loop, &(struct nats_link_config){.servers     = c->nats,
                                                                 .user        = c->nats_user,
                                                                 .password    = c->nats_password,
                                                                 .credentials = c->nats_credentials,
                                                                 .ca          = c->nats_ca,
                                                                 .cert        = c->nats_cert,
                                                                 .key         = c->nats_key,
                                                                 .name        = js->origin,
                                                                 .flush_subject = js->flush_subject,
                                                                 .up            = on_up,
                                                                 .down          = on_down,
                                                                 .refused       = on_refused,
                                                                 .message       = on_message,
                                                                 .ctx           = js});
    loop_timer_set(s->loop, &js->tick, js_now(js));
    mqtt_server_finish_restore(s->mqtt);
    return ERR_OK;
}

static void
announce_stop(struct server *s)
{
    js_brokers_send_heartbeat(s->jetstream, true);
    js_leases_release(s->jetstream, js_holds_clients(s->jetstream));
}

static bool
is_drained(struct server *s)
{
    return s->jetstream->publishes.used == 0;
}

static enum publish_progress
find_progress(const struct server *s)
{
    return s->jetstream->publishes.used > 0 ? PUBLISHES_PENDING : PUBLISHES_REPLICATED;
}

static void
stop_threads(struct server *s)
{
    struct jetstream *js = s->jetstream;
    server_stop_workers(s);
    if (!js)
        return;
    js_work_stop(js);
    js_monitor_fini(js);
    js_heads_check(js);
    js_ranges_stop(js);
    js_delete_tick(js);
    js_deleting_reset(js);
    trimming_reset(js);
    silent_topics_reset(js);
    announcing_fini(js);
    nats_link_free(js->link);
    js->link = NULL;
    loop_timer_stop(s->loop, &js->tick);
}

static void
free_engine(struct server *s)
{
    struct jetstream *js = s->jetstream;
    if (!js)
        return;
    js_work_fini(js);
    catalogs_fini(js);
    js_queries_fini(js);
    for (uint32_t i = 0; i < js->streams; i++)
        feed_fini(&js->log[i]);
    js_sessions_fini(js);
    interests_fini(js);
    window_clear(&js->live.window);
    blob_drop(js->deletions);
    publishing_fini(js);
    js_brokers_fini(js);
    js_orphans_fini(js);
    js_clients_fini(js);
    js_users_fini(js);
    js_leases_fini(js);
    js_records_fini(js);
    pool_fini(&js->requests);
    rules_fini(&js->rules);
    vector_fini(&js->heads);
    buf_fini(&js->cluster);
    buf_fini(&js->subject);
    buf_fini(&js->text);
    mem_free(js->log);
    mem_free(js);
}

/* ---- small members of struct engine ---- */

static const struct vector *
get_vector(const struct server *s)
{
    return s->jetstream->reply_heads ? s->jetstream->reply_heads : &s->jetstream->heads;
}

static uint64_t
get_stamp(const struct server *s)
{
    return s->jetstream->clock;
}

static uint64_t
get_lsn(const struct server *s)
{
    return s->jetstream->lsn;
}

static uint64_t
get_nonce(const struct server *s)
{
    return s->jetstream->nonce;
}

static bool
has_message(const struct server *s, struct mark m)
{
    if (m.stream == s->jetstream->bucket[BUCKET_RECORDS].id)
        return m.seq <= js_records_applied(s->jetstream);
    return vector_has(&s->jetstream->heads, m);
}

static bool
has_records(const struct server *s)
{
    return js_records_are_loaded(s->jetstream);
}

static bool
stores_topic(const struct server *s, struct str topic)
{
    return s->jetstream->rules.count == 0 || rules_find(&s->jetstream->rules, topic)->store;
}

/* Always true: every acknowledgement means a majority, and fronts refuse requests for more
 * copies. */
static bool
has_copies(const struct server *s, const struct outcome *of, int wanted, uint32_t *copies)
{
    (void)of, (void)wanted;
    *copies = (uint32_t)s->facts.engine.copies_max;
    return true;
}

static enum err
begin_await(struct conn *c, const struct await_args *args, uint64_t ref)
{
    if (args->kind == AWAIT_COVERED || args->kind == AWAIT_AFTER)
        return heads_await_cursor(c, args, ref);
    CHECK(args->kind == AWAIT_COPIES);
    c->front->awaited(c, ref, true, (uint32_t)c->server->facts.engine.copies_max);
    return ERR_OK;
}

static struct str
get_origin(const struct server *s)
{
    return str_of(s->jetstream->origin);
}

/* A publish that repeated an idempotency key has the origin of the first message with that key.
 * Every other publish that a front asks about originates from this broker. */
static struct str
origin_of(const struct server *s, struct mark m)
{
    const struct jetstream *js       = s->jetstream;
    bool                    is_known = m.stream == js->repeated.stream && m.seq == js->repeated.seq;
    return is_known ? buf_str(&js->repeated_origin) : get_origin(s);
}

static struct server_totals
get_totals(const struct server *s)
{
    struct server_totals t = {.bytes   = s->counters.file_bytes,
                              .sockets = server_listened(s).accepted};
    for (uint32_t i = 0; i < s->jetstream->streams; i++)
        t.messages += s->jetstream->log[i].messages;
    return t;
}

static void
on_local_state_discarded(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    mqtt_server_on_saved(((struct server *)ctx)->mqtt, ERR_OK);
}

/* Local state is saved for the broker's next start, but with this engine a broker stores nothing.
 * The list is dropped, and success is reported at the end of the turn. */
static void
discard_local_state(struct server *s, struct local_state_list *list)
{
    blob_drop(list);
    js_send_request(s->jetstream, &(struct js_request){.owner    = &s->jetstream->log[0].requests,
                                                       .on_reply = on_local_state_discarded,
                                                       .ctx      = s});
}

/* ---- calls about peers and a local log, which this engine does not have ---- */

static bool
answer_false(const struct server *s)
{
    (void)s;
    return false;
}

static uint64_t
count_link_ups(const struct server *s)
{
    (void)s;
    return 0;
}

static bool
vector_at(struct server *s, uint64_t at, struct vector *seen, uint64_t *highest)
{
    (void)s, (void)at, (void)seen;
    *highest = 0;
    return false;
}

static void
drop_retired(const struct server *s, struct vector *cursor, uint64_t highest)
{
    (void)s, (void)cursor, (void)highest;
}

/* A stalled client needs no action, because reader.c drops unused queues when memory is short. */
static void
ignore_stall(struct server *s, uint64_t session)
{
    (void)s, (void)session;
}

const struct engine engine_jetstream = {
    .name           = "jetstream",
    .services       = &jetstream_services,
    .check          = check_options,
    .open           = open_engine,
    .discover       = warn_of_ignored_options,
    .options        = apply_options,
    .turn           = run_turn,
    .deadline       = get_deadline,
    .stop           = announce_stop,
    .progress       = find_progress,
    .is_drained     = is_drained,
    .stop_threads   = stop_threads,
    .free           = free_engine,
    .publish        = publishing_start,
    .can_publish    = publishing_has_room,
    .subscribe      = js_subscribe,
    .unsubscribe    = js_unsubscribe,
    .change_filters = js_change_filters,
    .session_lsn    = js_session_lsn,
    .next_ready     = js_next_ready,
    .pull           = js_pull,
    .stall          = ignore_stall,
    .has_live       = js_has_live,
    .read_range     = js_read_range,
    .start_deletion = js_delete,
    .deletions      = js_deletions,
    .erasures       = js_erasures,
    .latest         = js_query_latest,
    .render_metrics = js_render_metrics,
    .vector         = get_vector,
    .stamp          = get_stamp,
    .lsn            = get_lsn,
    .has            = has_message,
    .drop_retired   = drop_retired,
    .stores         = stores_topic,
    .has_copies     = has_copies,
    .origin_of      = origin_of,
    .cursor         = js_cursor,
    .caught_up      = js_caught_up,
    .await          = begin_await,
    .topics_part    = js_topics_part,
    .topics_found   = js_topics_found,
    .start_standing = js_query_retained,
    .readiness      = compute_readiness,
    .cluster        = js_cluster,
    .is_member      = js_is_member,
    .totals         = get_totals,
    .origin         = get_origin,
    .nonce          = get_nonce,
    .take           = js_announce_takeover,
    .save_state     = discard_local_state,
    .vector_at      = vector_at,
    .read_records   = js_read_records,
    .may_promise    = has_records,
    .has_others     = answer_false,
    .may_have_peers = answer_false,
    .leads          = js_leads,
    .is_lost        = js_is_lost,
    .link_ups       = count_link_ups,
};
