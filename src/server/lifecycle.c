/* lifecycle.c - runs the hooks of front/lifecycle.h, and the phases of an orderly stop. */
#include "server/lifecycle.h"

#include "base/check.h"
#include "base/trace.h"
#include "core/members/ready.h"
#include "front/drain.h"
#include "front/past.h"
#include "io/notify.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch.h"
#include "server/server_private.h"

enum { STOP_POLL_MS = 10 };

#define HOOK_OF(node) LIST_OF(node, struct lifecycle_hook, link)

void
server_add_hook(struct server *s, struct lifecycle_hook *hook)
{
    list_push_back(&s->lifecycle.hooks, &hook->link);
}

/* ---- the start ---- */

bool
server_has_caught_up(const struct server *s)
{
    return s->lifecycle.has_caught_up;
}

bool
lifecycle_expects_records_soon(const struct server *s)
{
    return !s->lifecycle.has_caught_up && server_broker(s) &&
           !broker_is_refused_by_all(server_broker(s)) &&
           mono_since(server_now(s), s->facts.started) < START_BRIEF_WAIT_MS;
}

static void
check_past(struct server *s)
{
    uint64_t arrivals = server_past(s).arrivals;
    if (arrivals == s->lifecycle.past_arrivals || life_is_ending(s->life))
        return;
    s->lifecycle.past_arrivals = arrivals;
    LIST_EACH(node, &s->lifecycle.hooks)
    {
        if (HOOK_OF(node)->on_past_arrived)
            HOOK_OF(node)->on_past_arrived(HOOK_OF(node)->ctx);
    }
}

void
lifecycle_check_caught_up(struct server *s)
{
    check_past(s);
    if (s->lifecycle.has_caught_up || life_is_ending(s->life) ||
        (server_broker(s) ? !broker_has_records(server_broker(s))
                          : !server_readiness(s).has_caught_up))
        return;
    s->lifecycle.has_caught_up = true;
    LIST_EACH(node, &s->lifecycle.hooks)
    {
        if (HOOK_OF(node)->on_caught_up)
            HOOK_OF(node)->on_caught_up(HOOK_OF(node)->ctx);
    }
}

/* ---- the stop ---- */

enum stop_phase
server_stop_phase(const struct server *s)
{
    return s->lifecycle.phase;
}

static bool
are_hooks_idle(struct server *s)
{
    LIST_EACH(node, &s->lifecycle.hooks)
    {
        if (HOOK_OF(node)->is_idle && !HOOK_OF(node)->is_idle(HOOK_OF(node)->ctx))
            return false;
    }
    return true;
}

static void
begin_drains(struct server *s)
{
    uint32_t at = 0;
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
        if (c->touched && conn_holds_input(c))
            conn_drain(c, DRAIN_FOR_STOP);
}

static bool
are_conns_drained(struct server *s)
{
    uint32_t at      = 0;
    bool     is_done = true;
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
        if (conn_drains_for_stop(c) && !conn_drain(c, DRAIN_FOR_STOP))
            is_done = false;
    return is_done;
}

/* Lets every module hand over.  Returns true if all of them are done. */
static bool
run_hand_over(struct server *s)
{
    bool is_done = true;
    LIST_EACH(node, &s->lifecycle.hooks)
    {
        if (HOOK_OF(node)->hand_over && !HOOK_OF(node)->hand_over(HOOK_OF(node)->ctx))
            is_done = false;
    }
    return is_done;
}

static void
allow_time_to_replicate(struct server *s)
{
    struct lifecycle *l     = &s->lifecycle;
    struct mono       from  = mono_min(server_now(s), mono_after(l->stop_began, STOP_HAND_OVER_MS));
    struct mono       until = mono_after(from, STOP_REPLICATE_MS);
    if (mono_reached(until, l->phase_until))
        l->phase_until = until;
}

/* The phases follow each other in the order of the enum, and none is skipped. */
static void
enter_phase(struct server *s, enum stop_phase phase)
{
    struct lifecycle *l = &s->lifecycle;
    CHECK(phase == l->phase + 1);
    l->phase = phase;
    switch (phase) {
    case STOP_NONE:
        break;
    case STOP_FINISH:
        l->phase_until = mono_after(l->stop_began, STOP_FINISH_MS);
        begin_drains(s);
        break;
    case STOP_HAND_OVER:
        l->phase_until = mono_after(l->stop_began, STOP_HAND_OVER_MS);
        break;
    case STOP_REPLICATE:
        l->phase_until = mono_after(l->stop_began, STOP_COPIES_MS);
        allow_time_to_replicate(s);
        break;
    case STOP_GOODBYE:
        s->engine->stop(s);
        break;
    }
}

/* Does the work of the current phase, which is not the last one.  Returns true if none is left. */
static bool
run_phase(struct server *s)
{
    struct lifecycle *l = &s->lifecycle;
    if (l->phase == STOP_HAND_OVER)
        return run_hand_over(s);
    enum publish_progress progress = s->engine->progress(s);
    if (l->phase == STOP_FINISH)
        return are_conns_drained(s) && progress != PUBLISHES_PENDING && are_hooks_idle(s);
    if (progress == PUBLISHES_PENDING) /* a slow disk must not use up the time for the peers */
        allow_time_to_replicate(s);
    return progress == PUBLISHES_REPLICATED;
}

static void
warn_of_timeout(const struct server *s)
{
    if (s->lifecycle.phase == STOP_HAND_OVER)
        tracef(TRACE_WARN, "stopping before everything was handed over, because the log is too "
                           "busy. Clients may get some messages again, and wills may be late");
    else if (s->lifecycle.phase == STOP_REPLICATE && s->engine->progress(s) == PUBLISHES_STORED)
        tracef(TRACE_INFO, "stopping although a linked broker has not confirmed the last messages. "
                           "It gets them from another broker, or when this one returns");
}

static void
close_conns(struct server *s)
{
    uint32_t at = 0;
    if (s->counters.conns_open == 0)
        loop_stop(s->loop);
    for (struct conn *c; (c = pool_next(&s->conns.pool, &at));)
        conn_finish(c);
}

void
lifecycle_continue_stop(struct server *s, bool has_deliveries_left)
{
    struct lifecycle *l = &s->lifecycle;
    if (l->phase == STOP_NONE)
        return;
    /* The engine needs a turn after stop(), in which it says goodbye to the peers. */
    if (l->phase == STOP_GOODBYE && !has_deliveries_left && s->engine->is_drained(s))
        close_conns(s);
    while (l->phase != STOP_GOODBYE) {
        if (!run_phase(s)) {
            if (!mono_reached(server_now(s), l->phase_until))
                break;
            warn_of_timeout(s);
        }
        enter_phase(s, l->phase + 1);
        loop_again(s->loop);
    }
}

static void
on_poll(void *ctx)
{
    struct server *s = ctx;
    loop_touch(s->loop);
    loop_timer_set(s->loop, &s->lifecycle.poll, mono_after(server_now(s), STOP_POLL_MS));
}

static void
on_stop_late(void *ctx)
{
    struct server *s = ctx;
    bool           waits_for_disk =
        server_readiness(s).disk_hangs || s->engine->progress(s) == PUBLISHES_PENDING;
    tracef(TRACE_WARN, "stopping with answers or bytes unsent: %s",
           waits_for_disk ? "the last writes have not reached the disk"
                          : "a client or a peer did not read them");
    loop_stop(s->loop);
}

void
server_begin_stop(struct server *s, enum life why)
{
    struct lifecycle *l = &s->lifecycle;
    notify_supervisor(NOTICE_STOPPING);
    life_enter(&s->life, why);
    l->stop_began = server_now(s);
    enter_phase(s, STOP_FINISH);
    if (s->dispatch.groups) /* the coordinator must hear at once that our workers want no jobs */
        dispatch_wake(s);
    server_close_listeners(s);
    loop_timer_set(s->loop, &l->limit, mono_after(l->stop_began, STOP_MS));
    on_poll(s);
}

void
server_stop(struct server *s)
{
    if (life_is_ending(s->life)) /* a second request ends the process at once */
        loop_stop(s->loop);
    else
        server_begin_stop(s, LIFE_STOPPING);
}

void
lifecycle_init(struct server *s)
{
    list_init(&s->lifecycle.hooks);
    s->lifecycle.poll  = (struct loop_timer){.fire = on_poll, .ctx = s};
    s->lifecycle.limit = (struct loop_timer){.fire = on_stop_late, .ctx = s};
}
