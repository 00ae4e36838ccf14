#include "bridge/bridge.h"

#include "base/mem.h"
#include "core/types/types_retained.h"
#include "core/types/vector.h"
#include "front/mqtt/headers.h"
#include "front/take.h"
#include "io/entropy.h"
#include "server/sections/runner.h"
#include "server/sections/sections.h"

#include <stdio.h>

enum {
    BACKOFF_FIRST_MS = 250,
    BACKOFF_MAX_MS   = 16000,
    /* A problem is logged again once the bridge has been up, without any, for so long. */
    HEALTHY_MS = 60000,
};

/* ---- what operators see ---- */

void
bridge_complain(struct bridge *b, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(b->last_error, sizeof b->last_error, format, args);
    va_end(args);
    b->totals.last_error_time = server_wall(b->server);
    b->problem_at             = server_now(b->server);
    uint64_t hash             = hash64(str_of(b->last_error));
    for (uint32_t i = 0; i < b->logged_count; i++)
        if (b->logged[i] == hash)
            return;
    if (b->logged_count == BRIDGE_PROBLEMS_LOGGED)
        return;
    b->logged[b->logged_count++] = hash;
    b->has_logged_up &= b->dialer.state == DIALER_UP;
    tracef(TRACE_WARN, "bridge \"%s\": %s", bridge_name(b), b->last_error);
}

static enum connector_state
state_of(const struct bridge *b)
{
    struct str runner = runner_origin(b->runner);
    if (!b->is_running)
        return runner.n == 0 || str_eq(runner, server_origin(b->server)) ? CONNECTOR_STARTING
                                                                         : CONNECTOR_STANDBY;
    if (b->dialer.state != DIALER_UP)
        return b->dialer.failure_count == 0 ? CONNECTOR_STARTING : CONNECTOR_DOWN;
    bool is_refused = b->refusals.pause_count > 0 && refusals_need_care(b);
    return is_refused || b->receiver.is_stalled || b->subscriptions.refused_count > 0
               ? CONNECTOR_PAUSED
               : CONNECTOR_UP;
}

static void
fill_report(void *ctx, struct connector_report *report)
{
    const struct bridge *b = ctx;
    *report                = b->totals;
    report->kind           = "bridge";
    report->name           = bridge_name(b);
    report->target         = bridge_far_name(b);
    report->broker         = runner_origin(b->runner);
    report->state          = state_of(b);
    report->last_error     = b->last_error;
    if (b->is_running)
        backlog_report(b, report);
}

enum err
bridge_publish_state(struct server *s, struct str name, struct str state)
{
    char topic[TOPIC_BYTES_MAX];
    snprintf(topic, sizeof topic, "$SYS/broker/connection/%.*s/state", STR_ARG(name));
    const struct publish_args args = {
        .topic = str_of(topic), .headers = STR(RETAIN_HEADER), .body = state};
    return server_publish_own(s, &args);
}

static void
update_state(struct bridge *b)
{
    bool is_up = b->dialer.state == DIALER_UP;
    if (is_up && !b->has_logged_up) {
        tracef(TRACE_INFO, "bridge \"%s\": connected to %s with MQTT %s", bridge_name(b),
               bridge_far_name(b), b->dialer.version == MQTT_5 ? "5" : "3.1.1");
        b->has_logged_up = true;
    }
    if (b->published_state == is_up && b->foreign_count == b->server->sections->foreign_count)
        return;
    if (bridge_publish_state(b->server, str_of(bridge_name(b)), is_up ? STR("1") : STR("0")) !=
        ERR_OK)
        return;
    b->published_state = is_up;
    b->foreign_count   = b->server->sections->foreign_count;
}

/* ---- running ---- */

bool
bridge_has_brought(struct bridge *b, const struct entry *e)
{
    struct mqtt_meta meta = {0};
    if (b->settings->in.count > 0)
        headers_read(e->headers, &b->headers, &meta);
    return meta.publisher == b->publisher;
}

uint64_t
bridge_backoff_ms(uint32_t count)
{
    uint64_t ms = BACKOFF_FIRST_MS;
    while (count-- > 0 && ms < BACKOFF_MAX_MS)
        ms *= 2;
    return ms / 2 + entropy_u64() % (ms / 2);
}

void
bridge_wake(struct bridge *b, uint64_t ms)
{
    struct mono at = mono_after(server_now(b->server), ms);
    if (b->timer.slot == 0 || at.ms < b->timer.at.ms)
        server_timer(b->server, &b->timer, at);
}

static void
follow_other_writers(struct bridge *b)
{
    char client[sizeof b->position.client];
    memcpy(client, b->position.client, sizeof client);
    bool has_merged = position_merge(&b->position, b->server);
    if (!runner_take_rival(b->runner) && !has_merged)
        return;
    b->may_have_rival = server_has_others(b->server);
    retained_on_rival(b);
    if (has_merged)
        backlog_on_merge(b);
    if (strcmp(client, b->position.client) != 0 && *b->settings->client_id == '\0')
        dialer_disconnect(b);
}

void
bridge_work(struct bridge *b)
{
    follow_other_writers(b);
    backlog_advance(b);
    backlog_fill(b);
    retained_work(b);
    if (b->dialer.state == DIALER_UP)
        sender_send(b);
    dialer_work(b);
    update_state(b);
    position_save_if_due(&b->position, b->server);
}

static void
on_timer(void *ctx)
{
    struct bridge *b   = ctx;
    struct mono    now = server_now(b->server);
    if (mono_reached(now, b->tick_at)) {
        b->tick_at = mono_after(now, BRIDGE_TICK_MS);
        backlog_tick(b);
        dialer_tick(b);
        retained_tick(b);
        limits_tick(b);
        if (b->dialer.state == DIALER_UP)
            subscriptions_tick(b);
        if (b->dialer.state == DIALER_UP)
            receiver_tick(b);
        else
            b->may_have_rival |= runner_may_have_rival(b->runner);
        if (!server_may_promise(b->server))
            bridge_complain(b, "its position cannot be saved beside a broker of an older release; "
                               "upgrade that broker before you restart this one");
        if (state_of(b) == CONNECTOR_UP && mono_since(now, b->problem_at) >= HEALTHY_MS)
            b->logged_count = 0;
    }
    bridge_wake(b, mono_since(b->tick_at, now));
    bridge_work(b);
}

static void
start_running(struct bridge *b)
{
    b->is_running      = true;
    b->published_state = -1;
    b->logged_count    = 0;
    b->has_logged_up   = false;
    b->dialer.dialect  = b->settings->first_dialect;
    list_init(&b->sender.sent);
    position_load(&b->position, b->server, bridge_as_owner(b));
    retained_open(b);
    backlog_open(b);
    bridge_wake(b, 0);
}

static void
stop_running(struct bridge *b)
{
    dialer_disconnect(b);
    refusals_end_scout(b);
    vector_fini(&b->refusals.witnessed);
    backlog_close(b);
    retained_close(b);
    mem_free(b->receiver.unreleased);
    position_save(&b->position, b->server, true);
    position_fini(&b->position);
    loop_timer_stop(b->server->loop, &b->timer);
    b->is_running     = false;
    b->refusals       = (struct refusals){0};
    b->dialer         = (struct dialer){0};
    b->sender         = (struct sender){0};
    b->ids            = (struct packet_ids){0};
    b->status         = (struct far_status){0};
    b->limits         = (struct learned_limits){0};
    b->receiver       = (struct receiver){0};
    b->may_have_rival = false;
}

static void
on_runner_change(void *ctx, bool runs_here)
{
    struct bridge *b = ctx;
    if (runs_here) {
        start_running(b);
        return;
    }
    stop_running(b);
    if (server_stop_phase(b->server) != STOP_NONE)
        bridge_publish_state(b->server, str_of(bridge_name(b)), STR("0"));
    else
        tracef(TRACE_INFO, "bridge \"%s\": it runs at %.*s now", bridge_name(b),
               STR_ARG(runner_origin(b->runner)));
}

struct bridge *
bridge_new(struct server *s, struct bridge_settings *settings)
{
    struct bridge *b = mem_new(sizeof *b);
    b->server        = s;
    b->settings      = settings;
    b->publisher     = ~hash64(str_of(bridge_name(b))); /* unlike a client with the same name */
    b->timer         = (struct loop_timer){.fire = on_timer, .ctx = b};
    b->connector     = (struct connector){.report = fill_report, .ctx = b};
    b->runner        = runner_new(s, "bridge", bridge_name(b), on_runner_change, b);
    buf_init(&b->topic, 0);
    buf_init(&b->far_topic, 0);
    buf_init(&b->headers, 0);
    buf_init(&b->properties, 0);
    server_add_connector(s, &b->connector);
    return b;
}

void
bridge_change(struct bridge *b, struct bridge_settings *settings)
{
    bool restarts = b->is_running && !bridge_settings_are_same(b->settings, settings);
    if (restarts)
        stop_running(b);
    bridge_settings_free(b->settings);
    b->settings        = settings;
    b->dialer.retry_at = server_now(b->server); /* the operator may have replaced a certificate */
    if (restarts)
        start_running(b);
}

void
bridge_free(struct bridge *b)
{
    if (b->is_running)
        stop_running(b);
    list_remove(&b->link);
    server_remove_connector(&b->connector);
    runner_free(b->runner);
    bridge_settings_free(b->settings);
    buf_fini(&b->topic);
    buf_fini(&b->far_topic);
    buf_fini(&b->headers);
    buf_fini(&b->properties);
    mem_free(b);
}
