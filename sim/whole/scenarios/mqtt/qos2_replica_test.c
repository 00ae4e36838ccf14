/* Each step of a QoS 2 handshake waits until a second broker knows of it, but not for long. */
#include "sim/whole/scenarios/kit.h"

enum { REPLICA_WAIT_MS = 1000, PROMPT_MS = 20 };

/* Returns a client at A that has finished one publish, since the first one waits for more. */
static struct actor *
meter_connects(void)
{
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=first payload=x qos=2");
    world_run_for(1000);
    return meter;
}

/* Expects the packet after so many milliseconds, and hardly any later. */
static void
receives_after(struct actor *a, uint64_t ms, const char *packet)
{
    uint64_t began_ms = world_now_ms();
    receives(a, "%s", packet);
    uint64_t waited_ms = world_now_ms() - began_ms;
    if (waited_ms + 1 < ms || waited_ms > ms + PROMPT_MS)
        kit_fail("%s came after %u ms, expected %u ms", packet, (unsigned)waited_ms, (unsigned)ms);
}

/* A client would be told that a message is settled while only one disk knows that, or a peer that
 * has died would keep the client waiting. */
SCENARIO(each_step_waits_for_a_second_broker)
{
    start_cluster(2);
    struct actor *meter = meter_connects();
    subscribes(meter, "filter=out qos=2");
    net_delay(B, A, 300);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_after(meter, 300, "PUBREC id=7");
    sends(connects(A, "clean"), "PUBLISH topic=out payload=y qos=2");
    receives_after(meter, 300, "PUBLISH payload=y qos=2");
    sends(meter, "PUBREC");
    receives_after(meter, 300, "PUBREL");
    machine_pause(B);
    net_heal_all();
    sends(meter, "PUBREL id=7");
    receives_nothing(meter, 500);
    machine_kill(B);
    receives_after(meter, 0, "PUBCOMP id=7");
}

/* A client would get PUBREC while only one disk has its message, because it has published to a live
 * topic since. */
SCENARIO(a_live_message_does_not_hide_a_stored_one)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "[topic \"live\"]\nstore", "no");
    start_cluster(2);
    struct actor *meter = meter_connects();
    disk_set_slow(B, 500, 0);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    sends(meter, "PUBLISH topic=live payload=y qos=2 id=8");
    receives_nothing(meter, 499);
    receives(meter, "PUBREC id=7");
}

/* Returns a client whose publish with the id 7 has waited in vain for the paused broker B. */
static struct actor *
wait_for_a_paused_peer(void)
{
    start_cluster(2);
    struct actor *meter = meter_connects();
    machine_pause(B);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_after(meter, REPLICA_WAIT_MS, "PUBREC id=7");
    return meter;
}

/* A peer that hangs would delay each message by a second and get a replica for each, or clients
 * would not wait for replicas again once the peer is back. */
SCENARIO(a_peer_that_hangs_delays_a_client_once)
{
    struct actor *meter  = wait_for_a_paused_peer();
    int64_t       before = read_metric(A, "link_bytes_out_total");
    for (int i = 0; i < 20; i++) {
        sends(meter, "PUBREL id=%d", 7 + i);
        receives_after(meter, 0, "PUBCOMP");
    }
    expect_that(read_metric(A, "link_bytes_out_total") - before < 50);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_after(meter, 0, "PUBREC id=7");

    machine_resume(B);
    world_run_for(100);
    machine_pause(B);
    sends(meter, "PUBREL id=7");
    receives_after(meter, REPLICA_WAIT_MS, "PUBCOMP id=7");
}

/* A broker whose replica was lost on the way would never again wait for that peer. */
SCENARIO(a_silent_peer_is_probed_each_second)
{
    struct actor *meter = wait_for_a_paused_peer();
    world_run_for(REPLICA_WAIT_MS);
    int64_t before = read_metric(A, "link_bytes_out_total");
    sends(meter, "PUBREL id=7");
    receives_after(meter, 0, "PUBCOMP id=7");
    expect_that(read_metric(A, "link_bytes_out_total") - before >= 50);
}

/* A peer that has restarted would get no replicas, because its former link did not answer. */
SCENARIO(a_new_link_ends_the_silence_of_a_peer)
{
    struct actor *meter = wait_for_a_paused_peer();
    machine_kill(B);
    start_broker(B);
    await_cluster();
    machine_pause(B);
    sends(meter, "PUBREL id=7");
    receives_after(meter, REPLICA_WAIT_MS, "PUBCOMP id=7");
}

static int64_t
bytes_to_peers_in_10_s(void)
{
    int64_t before = read_metric(A, "link_bytes_out_total");
    world_run_for(10000);
    return read_metric(A, "link_bytes_out_total") - before;
}

/* A client would get a message twice if it has reconnected to its broker before that broker dies.
 * Or an idle session would send its replica each second. */
SCENARIO(a_new_connection_renews_the_replica_once)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=2");
    world_run_for(3000);
    int64_t idle_bytes = bytes_to_peers_in_10_s();
    publishes(connects(A, "clean"), "topic=t payload=x qos=2");
    uint16_t id = receives(lamp, "PUBLISH payload=x");
    world_run_for(2000);
    disconnects(lamp);
    reconnects(lamp, A, "present=1");
    receives(lamp, "PUBLISH payload=x dup=1 id=%u", id);
    world_run_for(70000); /* the peer drops the replica that it had before the connection */
    expect_that(bytes_to_peers_in_10_s() < idle_bytes + 300);
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBLISH payload=x dup=1 id=%u", id);
}

/* A restarted broker would prefer an older replica to its own disk.  The client would then get old
 * messages again, and a publish that it repeats would be stored twice. */
SCENARIO(a_replica_does_not_outrank_the_disk_of_its_broker)
{
    start_cluster(2);
    struct actor *meter = meter_connects();
    subscribes(meter, "filter=out qos=1");
    net_isolate(1 << A);
    expect_http(201, A, "POST /topics/out", "old");
    accepts(meter, "payload=old");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives(meter, "PUBREC id=7");
    world_run_for(2000);
    machine_cut_power(A);
    net_heal_all();
    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=x qos=2 id=7 dup");
    receives_nothing(meter, 1000);
    expect_text(stored(A, "t"), "x");
}

SCENARIOS_MAIN
