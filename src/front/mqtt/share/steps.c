/* steps.c - runs the shared subscriptions of a broker over time: their scheduled steps, the tick,
 * and their part in the broker's start and stop.
 *
 * Most events only change a share's state in memory and schedule a step.  So the server may report
 * them while it carries out core's effects, and many events cost one status. */
#include "base/mem.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"
#include "front/mqtt/share/workers.h"
#include "front/past.h"

/* The timer runs at most STEPS_AT_ONCE steps in MQTT_PACE_MS, because each may send frames. */
enum { STEPS_AT_ONCE = 256 };

/* ---- steps ---- */

void
share_schedule_step(struct mqtt_share *s, uint64_t ms)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct mono         at   = mono_after(server_now(s->server), ms);
    if (list_is_empty(&s->step_link)) {
        list_push_back(&mqtt->memberships->steps, &s->step_link);
        s->step_at = at;
    }
    s->step_at = mono_min(s->step_at, at);
    mqtt_timer_within(mqtt->server, &mqtt->memberships->timer,
                      mono_since(s->step_at, server_now(mqtt->server)));
}

static void
run_step(struct mqtt_share *s, bool repeats)
{
    claims_update(s);
    custody_review(s);
    list_remove(&s->step_link);
    claims_send(s, repeats);
    mqtt_membership_update(s);
    share_deliver(s);
}

static void
on_timer(void *ctx)
{
    struct mqtt_server *mqtt  = ctx;
    struct list        *steps = &mqtt->memberships->steps;
    struct mono         now   = server_now(mqtt->server);
    uint32_t            left  = STEPS_AT_ONCE;
    struct list         end; /* a share that is scheduled again meanwhile comes after this node */
    list_push_back(steps, &end);
    while (left > 0 && steps->next != &end) {
        struct mqtt_share *s       = LIST_OF(steps->next, struct mqtt_share, step_link);
        bool               repeats = s->must_repeat;
        if (!mono_reached(now, s->step_at)) {
            list_move_back(steps, &s->step_link);
            mqtt_timer_within(mqtt->server, &mqtt->memberships->timer,
                              mono_since(s->step_at, server_now(mqtt->server)));
            continue;
        }
        s->must_repeat = false;
        run_step(s, repeats);
        left--;
    }
    if (steps->next != &end)
        mqtt_timer_within(mqtt->server, &mqtt->memberships->timer, MQTT_PACE_MS);
    list_remove(&end);
}

void
mqtt_shares_announce_flights(struct mqtt_session *member)
{
    FLIGHTS_EACH (f, &member->flights) {
        struct mqtt_share *s = share_find_by_number(server_mqtt(member->server), f->share);
        if (s)
            claims_flush(s);
    }
}

void
mqtt_server_on_partners_changed(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        s->must_repeat = true;
        share_schedule_step(s, 0);
    }
}

/* ---- each second ---- */

/* If the share's work group has been removed, the share becomes an ordinary one, which begins at
 * the end of the log. */
static void
check_work_group(struct mqtt_share *s)
{
    s->is_work = mqtt_work_has_group(s);
    for (uint32_t i = 0; i < s->count && !s->is_work; i++)
        mqtt_work_quit(s->member[i], s->name);
    if (!s->is_work && s->life.state == SHARE_UNKNOWN)
        share_propose(s, server_latest_vector(s->server));
}

/* Ends a share that has had no session at any broker for SHARE_FORGET_TICKS seconds.  Returns true
 * if the share was freed. */
static bool
forget_if_idle(struct mqtt_share *s)
{
    bool is_idle = (s->count == 0 || s->is_work) && share_peers_are_known(s->server) &&
                   list_is_empty(&s->stored.members) && !claims_has_remote_sessions(s) &&
                   !mqtt_membership_has_sessions(s);
    s->idle_ticks = is_idle ? s->idle_ticks + 1 : 0;
    if (s->idle_ticks < SHARE_FORGET_TICKS)
        return false;
    if (server_partners(s->server))
        share_stored_delete(s);
    else
        mqtt_membership_delete(s);
    if (s->count == 0) {
        share_end(s);
        return true;
    }
    /* Only the workers of a group remain.  They must not find a backlog if the group is removed. */
    if (s->life.state != SHARE_UNKNOWN) {
        share_replace_life(s, &(struct share_life){.state = SHARE_UNKNOWN});
        share_save(s);
    }
    s->idle_ticks = 0;
    return false;
}

/* A broker that is not a partner cannot serve shares.  It may still have members, from resumed
 * sessions or from its time as a partner.  The broker disconnects these clients, so that they can
 * try another broker. */
static void
disconnect_members(struct mqtt_server *mqtt, const char *why)
{
    size_t at = 0;
    for (const struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        for (uint32_t i = 0; i < s->count; i++) {
            struct conn      *c = s->member[i]->conn;
            struct mqtt_conn *m = c && !conn_is_closing(c) ? conn_state(c) : NULL;
            if (!m || m->fail_reason != 0)
                continue;
            m->fail_reason = MQTT_SHARED_NOT_SUPPORTED;
            mqtt_explain_closing(c, m->fail_reason, why);
            conn_again(c);
        }
}

void
mqtt_memberships_tick(struct mqtt_server *mqtt)
{
    uint64_t    unanswered = 0;
    size_t      at         = 0;
    const char *refusal    = server_facts(mqtt->server)->engine.lacks[FEATURE_SHARES];
    if (refusal)
        disconnect_members(mqtt, refusal);
    if (mqtt->shares.count > 0)
        share_peers_refresh(mqtt);
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        if (forget_if_idle(s)) {
            at--; /* the removal may have moved another share into this slot */
            continue;
        }
        if (s->is_work)
            check_work_group(s);
        mqtt_work_tick(s);
        if (server_partners(s->server))
            share_stored_tick(s);
        else
            mqtt_membership_tick(s);
        s->must_repeat = claims_unanswered(s) != 0 || !server_has_caught_up(mqtt->server);
        unanswered |= share_peers_are_known(mqtt->server) ? claims_unanswered(s) : 0;
        if (s->must_repeat || s->count > 0 || s->progress.held_count > 0)
            share_schedule_step(s, 0);
    }
    for (uint32_t i = 0; i < mqtt->memberships->peers.count; i++) {
        struct share_peer *p = &mqtt->memberships->peers.at[i];
        p->unanswered_ticks  = unanswered >> i & 1 ? p->unanswered_ticks + 1 : 0;
    }
}

/* ---- the start and the stop ---- */

static void
on_caught_up(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    size_t              at   = 0;
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        /* Without records, the share has ended while this broker was away. */
        if (s->count == 0 && s->records.count == 0 && !server_partners(s->server) &&
            !claims_has_remote_sessions(s)) {
            share_end(s);
            at--;
            continue;
        }
        mqtt_membership_apply_older(s);
        share_schedule_step(s, 0);
    }
}

static bool
hand_over(void *ctx)
{
    struct mqtt_server *mqtt       = ctx;
    uint64_t            unanswered = 0;
    size_t              at         = 0;
    bool                is_stored  = true;
    share_peers_refresh(mqtt);
    for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));) {
        if (!s->is_handed_over) {
            s->is_handed_over = true;
            custody_hand_over(s);
            run_step(s, true);
        }
        claims_flush(s);
        unanswered |= claims_unanswered(s);
        if (server_partners(s->server) && server_partners(s->server)->has_records)
            is_stored &= share_stored_flush(s);
    }
    if (!server_has_caught_up(mqtt->server))
        return true;
    claims_say_goodbye(mqtt, unanswered);
    /* Only brokers of older releases need the records, so a full disk does not delay the stop. */
    if (server_may_promise(mqtt->server))
        mqtt_memberships_write(mqtt);
    for (uint32_t i = 0; i < mqtt->memberships->peers.count; i++)
        if (unanswered >> i & 1 && mqtt->memberships->peers.at[i].is_reachable)
            return false;
    return is_stored;
}

void
mqtt_memberships_init(struct mqtt_server *mqtt)
{
    struct mqtt_memberships *all = mqtt->memberships;
    list_init(&all->due);
    list_init(&all->steps);
    all->peers.refreshed_at = MONO_NEVER;
    all->timer              = (struct loop_timer){.fire = on_timer, .ctx = mqtt};
    all->hook =
        (struct lifecycle_hook){.ctx = mqtt, .on_caught_up = on_caught_up, .hand_over = hand_over};
    server_add_hook(mqtt->server, &all->hook);
}

void
mqtt_memberships_fini(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (char *origin; (origin = map_next(&mqtt->memberships->origins, &at));)
        mem_free(origin);
    map_fini(&mqtt->memberships->origins);
    map_fini(&mqtt->memberships->by_number);
    map_fini(&mqtt->memberships->stored_members);
    buf_fini(&mqtt->memberships->frame);
}
