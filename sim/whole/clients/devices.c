/* Devices with a will and a retained state, and the clients that watch those states.
 *
 * A device publishes "online" on each connection, and has the will "offline".  It stays for the
 * whole run, or never connects a second time, or dies, or publishes "asleep" and disconnects. */
#include "sim/whole/clients/agent.h"

enum { DEVICES_MAX = 24, RECHECK_MS = 100 };

static uint32_t device_count;

static void
announce(struct agent *a)
{
    a->connection->birth = agent_publish(a, MESSAGE_BIRTH, LANE_OF_STATES, 1);
}

static void
announce_once(struct agent *a)
{
    a->client->stays = false;
    announce(a);
}

static void
die(void *agent)
{
    struct agent *a = agent;
    if (cast.phase != PHASE_BUSY)
        return;
    if (!agent_is_idle(a)) {
        cast_later(RECHECK_MS, die, a);
        return;
    }
    a->client->stays = false;
    agent_leave(a, world_chance(30) ? ENDING_VANISHED : ENDING_DROPPED);
}

static void
fall_asleep(void *agent)
{
    struct agent *a = agent;
    if (agent_is_idle(a) && a->connection->farewell) {
        a->client->stays = false;
        agent_leave(a, ENDING_DISCONNECT);
        return;
    }
    if (cast.phase != PHASE_BUSY && !(a->connection && a->connection->farewell))
        return;
    if (agent_is_idle(a))
        a->connection->farewell = agent_publish(a, MESSAGE_FAREWELL, LANE_OF_STATES, 1);
    cast_later(RECHECK_MS, fall_asleep, a);
}

static void
add_device(void *unused)
{
    (void)unused;
    if (device_count++ >= DEVICES_MAX)
        return;
    struct agent *a = agent_new("lamp", ROLE_DEVICE);
    a->client->blank =
        history_add_message(cast.history, MESSAGE_BLANK, a->client, LANE_OF_STATES, 1);
    a->has_will      = true;
    a->keeps_session = world_chance(50);
    a->is_clean      = !a->keeps_session;
    a->keep_alive_s  = 4;
    a->will_delay_s  = a->keeps_session && a->version == MQTT_5 ? CAST_ONE_OF(0, 3) : 0;
    a->on_accepted   = announce;
    uint32_t fate    = (uint32_t)world_random(100);
    if (fate < 25)
        a->on_accepted = announce_once;
    else if (fate < 75)
        cast_later(cast_between(3000, 20000), fate < 55 ? die : fall_asleep, a);
}

void
troupe_devices(void)
{
    for (uint32_t i = 0; i < 2; i++)
        agent_want(agent_new("watcher", ROLE_WATCHER), LANE_OF_STATES, "state/#", 1);
    for (uint32_t i = 0; i < 6; i++)
        add_device(NULL);
    cast_repeat(300, 3000, add_device, NULL);
}

void
devices_add_newcomers(void)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX && device_count > 0; broker++) {
        if (!machine_is_member(broker))
            continue;
        struct agent *a  = agent_new("newcomer", ROLE_NEWCOMER);
        a->way           = WAY_STICKY;
        a->broker        = broker;
        a->keeps_session = false;
        a->is_clean      = true;
        agent_want(a, LANE_OF_STATES, "state/#", 1);
    }
}
