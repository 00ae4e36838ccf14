/* The MQTT clients that publish and receive data: with sessions of their own, or in shares. */
#include "sim/whole/clients/agent.h"

#include <stdio.h>

static void
subscribe_to_lane(struct agent *a, uint32_t lane, const char *prefix, uint32_t qos)
{
    char filter[48];
    snprintf(filter, sizeof filter, "%sdata/%u/#", prefix, lane);
    agent_want(a, lane, filter, (uint8_t)qos);
}

/* ---- publishers ---- */

static void
say_one(void *agent)
{
    if (cast.phase != PHASE_BUSY)
        return;
    uint8_t qos = (uint8_t)CAST_ONE_OF(0, 1, 1, 2, 2, 2, 2);
    agent_publish(agent, MESSAGE_DATA, CAST_ONE_OF(0, 0, 1, 1, 2), qos);
}

static void
talk(void *agent)
{
    for (uint32_t count = CAST_ONE_OF(1, 1, 2, 3); count > 0; count--)
        say_one(agent);
}

/* Spreads some messages over the next milliseconds, in which something is about to happen. */
static void
talk_in_burst(void *agent)
{
    uint32_t span_ms = CAST_ONE_OF(4, 25, 60);
    for (uint32_t count = CAST_ONE_OF(0, 2, 4, 8); count > 0; count--)
        cast_later(cast_between(0, span_ms), say_one, agent);
}

static void
make_talker(struct agent *a)
{
    cast_repeat(100, 2500, talk, a);
    cast_on_stir(talk_in_burst, a);
}

/* ---- sessions ---- */

/* A filter that is added in the middle of a run has to follow its session, too. */
static void
add_last_lane(void *agent)
{
    struct agent *a = agent;
    if (!a->filters[LANES - 1].is_wanted && world_chance(30))
        subscribe_to_lane(a, LANES - 1, "", cast_between(1, 2));
}

static void
end_connection(void *agent)
{
    struct agent *a = agent;
    if (agent_is_connected(a))
        agent_leave(a, a->keeps_session && world_chance(50) ? ENDING_DROPPED : ENDING_DISCONNECT);
}

/* Each connection with a persistent session is followed by one that ends this session. */
static void
change_mind(struct agent *a, const struct connection *c)
{
    if (c->accepted_at == NEVER)
        return;
    a->keeps_session = !a->keeps_session;
    a->is_clean      = !a->keeps_session && world_chance(60);
    if (a->keeps_session) {
        a->broker = world_chance(60) ? a->home : cast_any_broker();
        world_timer_set(&a->dial, CAST_ONE_OF(300, 1000, 3000));
    }
}

void
troupe_sessions(void)
{
    for (uint32_t i = 0, count = cast_between(3, 4); i < count; i++) {
        struct agent *a = agent_new("app", ROLE_SUBSCRIBER);
        subscribe_to_lane(a, 0, "", 2);
        if (world_chance(60))
            subscribe_to_lane(a, 1, "", cast_between(1, 2));
        cast_repeat(2000, 10000, add_last_lane, a);
        if (i < 3)
            make_talker(a);
    }
    struct agent *a = agent_new("fickle", ROLE_SUBSCRIBER);
    a->way          = WAY_FAILOVER;
    a->on_ended     = change_mind;
    subscribe_to_lane(a, LANES - 1, "", 1);
    cast_repeat(300, 4000, end_connection, a);
}

/* ---- a house ---- */

/* Acknowledged messages are rare, because each of them ends the wait of the deferred ones. */
static void
report_reading(void *agent)
{
    if (cast.phase != PHASE_BUSY)
        return;
    uint8_t qos = world_chance(1);
    agent_publish(agent, MESSAGE_DATA, CAST_ONE_OF(0, 1), qos);
}

void
troupe_house(void)
{
    for (uint32_t i = 0; i < 5; i++) {
        struct agent *a = agent_new(i < 2 ? "sensor" : "lamp", ROLE_SUBSCRIBER);
        if (world_chance(70))
            a->way = WAY_STICKY;
        if (i < 2) {
            cast_repeat(10, 300, report_reading, a);
            cast_on_stir(report_reading, a);
        } else {
            subscribe_to_lane(a, i % 2, "", 1);
        }
    }
    if (world_chance(25))
        posters_add_reader();
}

/* ---- shares ---- */

static void
join_or_leave(void *agent)
{
    struct agent *a    = agent;
    uint32_t      lane = a->filters[0].text[0] != '\0' ? 0 : 1;
    if (a->filters[lane].is_wanted)
        agent_unwant(a, lane);
    else
        subscribe_to_lane(a, lane, "$share/team/", a->filters[lane].qos);
}

static void
join_or_leave_in_burst(void *agent)
{
    cast_stir();
    cast_later(cast_between(0, 10), join_or_leave, agent);
}

/* The first member stays for the whole run, so that the share never ends. */
static void
add_share(uint32_t lane, uint32_t qos)
{
    for (uint32_t i = 0, count = cast_between(2, 4); i < count; i++) {
        struct agent *a = agent_new("member", ROLE_MEMBER);
        subscribe_to_lane(a, lane, "$share/team/", qos);
        if (i > 0 && qos == 1 && world_chance(30)) {
            a->keeps_session = false;
            a->is_clean      = true;
        }
        if (i > 0 && world_chance(50))
            cast_repeat(2000, 12000, join_or_leave_in_burst, a);
    }
}

void
troupe_shares(void)
{
    uint32_t shares = CAST_ONE_OF(1, 2, 2, 3); /* a bit for each QoS */
    if (shares & 1)
        add_share(1, 1);
    if (shares & 2)
        add_share(0, 2);
    for (uint32_t i = 0; i < 2; i++)
        make_talker(agent_new("source", ROLE_SUBSCRIBER));
}
