/* A client with QoS 2 messages in flight moves to a broker that does not have these messages yet.
 */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

static void
fill_disk_of_b(void)
{
    world_run_for(1000);
    disk_set_full(B, true);
    expect_within(PATIENCE_MS, status_of(http_begin(B, "POST /topics/u", "x")) == 507);
}

/* The client takes three messages at A, which hears no PUBREC.  B lags because its disk is full.
 * Unlike the backlog after a restart, that ends at a moment which the scenario chooses. */
static struct actor *
lamp_ahead_of_b(uint32_t brokers, const char *filter)
{
    open_cluster(brokers, false);
    machine_set_option(B, "mqtt-in-flight", "3");
    start_cluster(brokers);
    struct actor *source = connects(A, "client=source");
    struct actor *lamp   = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=%s qos=2", filter);
    acknowledges(lamp, true);
    fill_disk_of_b();
    line_hold(line_of(lamp), true, false);
    for (int i = 1; i <= 3; i++)
        publishes(source, "topic=t payload=%d qos=2", i);
    expect_within(PATIENCE_MS, is_text(payloads(lamp), "1 2 3"));
    return lamp;
}

static void
move_to_b(struct actor *lamp)
{
    reconnects(lamp, B, "present=1");
    expect_text(stored(B, "t"), "");
}

static void
expect_each_once(struct actor *lamp, uint32_t publisher_at)
{
    disk_set_full(B, false);
    publishes(connects(publisher_at, "client=last"), "topic=t payload=4 qos=2");
    expect_within(PATIENCE_MS, is_text(stored(B, "t"), "1 2 3 4"));
    world_run_for(5000);
    expect_text(payloads(lamp), "1 2 3 4");
}

/* The client would get the messages twice, although no broker has crashed or is cut off. */
SCENARIO(flights_wait_for_their_messages)
{
    struct actor *lamp = lamp_ahead_of_b(2, "t");
    move_to_b(lamp);
    expect_each_once(lamp, A);
}

/* The member of a share would get the messages twice. */
SCENARIO(flights_of_a_share_wait_for_their_messages)
{
    struct actor *lamp = lamp_ahead_of_b(2, "$share/g/t");
    move_to_b(lamp);
    world_run_for(3000);
    expect_each_once(lamp, A);
}

/* A member would get the messages twice if its session comes from a replica. */
SCENARIO(flights_of_a_replica_wait_for_their_messages)
{
    struct actor *lamp = lamp_ahead_of_b(3, "$share/g/t");
    stop_broker(A);
    move_to_b(lamp);
    expect_each_once(lamp, C);
}

/* The client would get the messages twice if it connects again while they are awaited. */
SCENARIO(awaited_flights_outlive_their_connection)
{
    struct actor *lamp = lamp_ahead_of_b(2, "t");
    move_to_b(lamp);
    move_to_b(lamp);
    expect_each_once(lamp, A);
}

/* The next broker would send each message both as a repeat and as a new one. */
SCENARIO(awaited_flights_move_on)
{
    struct actor *lamp = lamp_ahead_of_b(2, "t");
    move_to_b(lamp);
    resets(lamp);
    disk_set_full(B, false);
    expect_within(PATIENCE_MS, is_text(stored(B, "t"), "1 2 3"));
    reconnects(lamp, A, "present=1");
    expect_each_once(lamp, A);
}

/* The client would hold the packet ids for ever, and a client that passes a message on only after
 * PUBREL would never do so. */
SCENARIO(flights_do_not_wait_for_a_dead_broker)
{
    struct actor *lamp = lamp_ahead_of_b(2, "t");
    move_to_b(lamp);
    world_run_for(2000);
    acknowledges(lamp, false);
    receives_nothing(lamp, 2000);
    machine_kill(A);
    for (int i = 0; i < 3; i++)
        receives(lamp, "PUBREL");
}

/* The client has not answered a message of its share, but has finished a later message of an
 * ordinary subscription.  It would get the finished message again, or miss the unfinished one. */
SCENARIO(a_missing_message_of_a_share_repeats_no_others)
{
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    struct actor *lamp   = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=$share/g/t qos=2");
    subscribes(lamp, "filter=v qos=2");
    fill_disk_of_b();
    publishes(source, "topic=t payload=shared qos=2");
    uint16_t id = receives(lamp, "PUBLISH payload=shared");
    publishes(source, "topic=v payload=finished qos=2");
    accepts(lamp, "payload=finished");
    publishes(source, "topic=v payload=unfinished qos=1");
    receives(lamp, "PUBLISH payload=unfinished");

    move_to_b(lamp);
    disk_set_full(B, false);
    receives(lamp, "PUBLISH payload=shared dup=1 id=%u", id);
    receives(lamp, "PUBLISH payload=unfinished");
    receives_nothing(lamp, 3000);
}

/* A client with as many messages in flight as a broker allows would get some of them twice. */
SCENARIO(a_full_table_of_flights_is_awaited)
{
    enum { MESSAGES = 4100 };
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    struct actor *lamp   = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=2");
    acknowledges(lamp, true);
    fill_disk_of_b();
    line_hold(line_of(lamp), true, false);
    for (int i = 0; i < MESSAGES; i++)
        sends(source, "PUBLISH topic=t payload=m qos=2");
    world_run_for(5000);
    size_t taken = (strlen(payloads(lamp)) + 1) / 2;
    expect_that(taken > 4000 && taken < MESSAGES);
    forgets_payloads(lamp);

    move_to_b(lamp);
    disk_set_full(B, false);
    publishes(connects(A, "client=last"), "topic=t payload=z qos=2");
    expect_within(PATIENCE_MS, strchr(payloads(lamp), 'z'));
    expect_number(taken + strlen(payloads(lamp)) / 2, MESSAGES);
}

/* A broker drops the frames of a new link while it checks its link to the peer's former process. It
 * would learn only five seconds later what the peer has. */
SCENARIO(a_broker_catches_up_at_once_after_the_power_cut_of_its_peer)
{
    start_cluster(2);
    net_isolate(1 << B);
    expect_http(201, B, "POST /topics/t", "1");
    machine_cut_power(B);
    world_run_for(3500);
    net_heal_all();
    start_broker(B);
    expect_within(3000, is_text(stored(A, "t"), "1"));
}

/* A broker that was cut off takes its full queues for a narrow uplink, and pushes to one peer only.
 * If that peer stays cut off, the other one would get nothing for ten seconds. */
SCENARIO(a_carrier_that_is_cut_off_is_replaced)
{
    start_cluster(3);
    struct actor *camera = connects(C, "client=camera");
    for (uint32_t peer = A; peer <= B; peer++) {
        net_isolate(1 << C);
        for (int i = 0; i < 20; i++)
            publishes(camera, "topic=picture payload=x pad=60000 qos=1");
        world_run_for(500);
        net_heal(C, peer);
        net_heal(peer, C);
        publishes(camera, "topic=t/%u payload=1 qos=1", peer);
        expect_within(5000, is_text(stored(peer, text_of("t/%u", peer)), "1"));
        net_heal_all();
        world_run_for(30000);
    }
}

/* A session would skip a damaged message at once, although the broker with the intact copy is only
 * being restarted. */
SCENARIO(a_damaged_message_waits_for_a_peer_that_restarts)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    disconnects(lamp);
    for (int i = 0; i < 20; i++)
        expect_http(201, B, "POST /topics/t", "on");
    world_run_for(2000);
    stop_broker(A);
    disk_flip_bit(A);
    expect_that(strstr(stored(A, "t"), "oo"));
    start_broker(A);
    await_cluster();
    stop_broker(B);
    reconnects(lamp, A, "present=1");
    world_run_for(3000);
    start_broker(B);
    await_cluster();
    world_run_for(3000);
    expect_text(payloads(lamp), stored(B, "t"));
}

SCENARIOS_MAIN
