/* The messages of one connection keep their order when a broker stops or cannot store them. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

/* A client that resends a message at another broker would overtake its own earlier message. */
SCENARIO(a_stopping_broker_keeps_its_clients_until_the_peers_have_all)
{
    start_cluster(3);
    struct actor *meter = connects(A, "client=meter");
    net_delay(A, C, 700);
    net_delay(B, C, 700);
    publishes(meter, "topic=t payload=1 qos=1");

    machine_stop(A);
    world_run_for(10);
    sends(meter, "PUBLISH topic=t payload=2 qos=1");
    receives(meter, "DISCONNECT reason=0x8B");
    expect_text(stored(C, "t"), "1");
    reconnects(meter, C, "");
    publishes(meter, "topic=t payload=2 qos=1");
    expect_text(stored(C, "t"), "1 2");
}

/* A slow disk would use up the time that a stopping broker gives its peers. */
SCENARIO(a_stop_with_a_busy_log_still_waits_for_the_peers)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter");
    publishes(meter, "topic=t payload=1 qos=1");
    world_run_for(100);
    disk_set_slow(A, 1200, 0);
    net_delay(A, B, 1500);
    sends(meter, "PUBLISH topic=t payload=2 qos=1");
    world_run_for(10);
    sends(meter, "PUBLISH topic=t payload=3 qos=1"); /* this one waits for the second commit */
    world_run_for(10);

    machine_stop(A);
    receives(meter, "PUBACK reason=0");
    receives(meter, "PUBACK reason=0");
    is_disconnected(meter);
    expect_text(stored(B, "t"), "1 2 3");
}

/* A peer that does not answer would keep a broker from stopping. */
SCENARIO(a_stop_gives_up_on_a_silent_peer)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter");
    machine_pause(B);
    publishes(meter, "topic=t payload=1 qos=1");
    machine_stop(A);
    expect_within(2100, !is_connected(meter));
    expect_within(3000, machine_state(A) == MACHINE_DOWN);
}

/* A full disk would send a client to another broker ahead of its own earlier message. */
SCENARIO(a_full_disk_sends_a_client_away_behind_its_messages)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter version=4");
    net_delay(A, B, 500);
    publishes(meter, "topic=t payload=1 qos=1");
    disk_set_full(A, true);
    sends(meter, "PUBLISH topic=t payload=2 pad=500000 qos=1");
    is_disconnected(meter);
    expect_that(strncmp(stored(B, "t"), "1", 1) == 0);
}

/* A message would be stored ahead of an earlier one that its client has to send again. */
SCENARIO(nothing_is_stored_behind_a_failed_publish)
{
    open_cluster(1, false);
    machine_set_option(A, "mqtt-acks", "2");
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter version=4");
    sends(meter, "PUBLISH topic=t payload=1 qos=1");
    sends(meter, "PUBLISH topic=t payload=2 qos=0");
    is_disconnected(meter);
    world_run_for(100);
    expect_text(stored(A, "t"), "");
}

/* A connection that ends, as at a stop, would get later packets without those that were held back
 * for the disk.  A subscriber would then see messages out of order. */
SCENARIO(no_packet_overtakes_output_that_is_dropped)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1");
    sends(meter, "PUBLISH topic=t payload=2 qos=2 id=2");
    receives(meter, "PUBREC id=1");
    receives(meter, "PUBREC id=2");
    disk_set_slow(A, 500, 0);
    sends(meter, "PUBREL id=1");
    receives_nothing(meter, 100);

    sends(meter, "PUBREL id=2");
    sends(meter, "CONNECT client=meter"); /* a protocol error, which ends the connection */
    receives(meter, "DISCONNECT reason=0x82");
}

SCENARIOS_MAIN
