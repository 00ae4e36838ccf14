/* The option mqtt-acks: PUBACK and PUBREC promise copies at other brokers. */
#include "sim/whole/scenarios/kit.h"

static void
start_with_majority(void)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "mqtt-acks", "majority");
    start_cluster(3);
}

static void
delay_links_from_a(uint32_t ms)
{
    net_delay(A, B, ms);
    net_delay(A, C, ms);
}

/* An acknowledged message would be lost with its broker's disk, or acknowledged out of order. */
SCENARIO(an_acknowledged_message_survives_its_disk)
{
    start_with_majority();
    struct actor *meter = connects(A, "client=meter");
    delay_links_from_a(500);
    sends(meter, "PUBLISH topic=t payload=1 qos=1 id=1");
    sends(meter, "PUBLISH topic=t payload=2 qos=0");
    sends(meter, "PUBLISH topic=$SYS/t payload=forbidden qos=1 id=2");
    receives_nothing(meter, 200);
    sends(meter, "PUBLISH topic=t payload=3 qos=2 id=3");
    receives(meter, "PUBACK id=1 reason=0");
    receives(meter, "PUBACK id=2 reason=0x87");
    receives(meter, "PUBREC id=3 reason=0");

    machine_cut_power(A);
    net_isolate(1 << A);
    world_run_for(2000);
    expect_text(stored(B, "t"), "1 2 3");
}

/* One broker that is down would stop all MQTT publishers. */
SCENARIO(a_majority_is_enough)
{
    start_with_majority();
    struct actor *meter = connects(A, "client=meter");
    machine_pause(C);
    uint64_t began_ms = world_now_ms();
    publishes(meter, "topic=t payload=1 qos=1");
    expect_that(world_now_ms() - began_ms < 20);
}

/* A message that cannot get its copies would be stored, or QoS 0 and wills would be refused. */
SCENARIO(a_minority_refuses_before_it_stores)
{
    start_with_majority();
    stop_broker(B);
    stop_broker(C);
    struct actor *meter = connects(A, "client=meter will_topic=t will_payload=gone will_qos=1");
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1");
    receives(meter, "PUBREC id=1 reason=0x83");
    sends(meter, "PUBLISH topic=t payload=2 qos=0");
    world_run_for(100);
    closes(meter);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "2 gone"));

    start_broker(B);
    await_cluster();
    reconnects(meter, A, "");
    publishes(meter, "topic=t payload=1 qos=2 id=1");
    expect_text(stored(A, "t"), "2 gone 1");
}

/* A publish whose copies do not arrive would be acknowledged, at its timeout or when it is
 * repeated, or it would be stored twice. */
SCENARIO(a_repeat_after_a_timeout_waits_for_the_copies_of_the_first)
{
    start_with_majority();
    struct actor *meter = connects(A, "client=meter expiry=3600");
    world_run_for(100);
    disk_set_slow(B, 8000, 0);
    disk_set_slow(C, 8000, 0);
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1");
    receives_nothing(meter, 4900);
    receives(meter, "DISCONNECT reason=0x83");
    disk_set_slow(B, 0, 0); /* the syncs that are under way still take their time */
    disk_set_slow(C, 0, 0);

    reconnects(meter, A, "present=1");
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1 dup");
    receives_nothing(meter, 2900);
    receives(meter, "PUBREC id=1 reason=0");
    expect_text(stored(A, "t"), "1");
}

/* A publish would overtake a refused one whose refusal never reaches the client. */
SCENARIO(no_publish_overtakes_a_refusal_that_waits)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "mqtt-acks", "2");
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    net_cut(A, B);
    sends(meter, "PUBLISH topic=t payload=1 qos=1 id=1");
    world_run_for(100);
    machine_kill(B);
    world_run_for(100);
    sends(meter, "PUBLISH topic=t payload=2 qos=1 id=2");
    world_run_for(100);
    net_heal_all();
    start_broker(B);
    disk_set_slow(B, 8000, 0);
    world_run_for(2000);
    sends(meter, "PUBLISH topic=t payload=3 qos=1 id=3");
    receives(meter, "DISCONNECT reason=0x83");
    expect_text(stored(A, "t"), "1");
}

/* A closing connection would confirm a subscription that a power cut can still undo. */
SCENARIO(a_refusal_does_not_release_an_unsaved_suback)
{
    start_with_majority();
    stop_broker(B);
    stop_broker(C);
    struct actor *meter = connects(A, "client=meter version=4");
    disk_set_slow(A, 500, 0);
    sends(meter, "PUBLISH topic=t payload=1 qos=1");
    sends(meter, "SUBSCRIBE filter=u qos=1");
    is_disconnected(meter);
}

/* A stopping broker would drop the acknowledgements that only waited for their copies. */
SCENARIO(a_stop_waits_for_the_copies)
{
    start_with_majority();
    struct actor *meter = connects(A, "client=meter");
    delay_links_from_a(500);
    sends(meter, "PUBLISH topic=t payload=1 qos=1");
    world_run_for(10);
    machine_stop(A);
    receives(meter, "PUBACK reason=0");
    receives(meter, "DISCONNECT reason=0x8B");
}

/* The deadline of the abandoned wait would stay in the past, and the broker would use a whole core
 * until the next client waits. */
SCENARIO(a_client_that_gives_up_its_wait_leaves_no_deadline)
{
    start_cluster(2);
    machine_pause(B);
    struct request *post = http_begin(A, "POST /topics/t?acks=2", "x");
    expect_within(1000, is_text(stored(A, "t"), "x"));
    world_run_for(100);
    expect_that(!is_answered(post));
    net_reset(A, SITE_OUTSIDE);
    world_run_for(60000);
}

/* A device that has gone would stay online for as long as its last message waits for copies. */
SCENARIO(a_will_does_not_wait_for_the_copies_of_its_client)
{
    start_with_majority();
    struct actor *early = connects(A, "client=early will_topic=state will_payload=early");
    struct actor *late  = connects(A, "client=late will_topic=state will_payload=late");
    delay_links_from_a(3000);
    sends(late, "PUBLISH topic=t payload=1 qos=1");
    sends(early, "PUBLISH topic=t payload=2 qos=1");
    closes(early);
    receives_nothing(late, 100);
    closes(late);
    expect_within(500, is_text(stored(A, "state"), "early late"));
}

/* The broker would crash, or acknowledge a message, when a connection fails while hundreds of its
 * acknowledgements wait for copies. */
SCENARIO(a_failed_connection_drops_a_long_queue_of_acknowledgements)
{
    start_with_majority();
    struct actor *meter = connects(A, "client=meter");
    delay_links_from_a(5500);
    for (int i = 0; i < 600; i++)
        sends(meter, "PUBLISH topic=t payload=x qos=1");
    is_disconnected(meter);
    net_heal_all();
    world_run_for(2000);
    await_cluster();
    publishes(connects(A, "client=meter"), "topic=t payload=x qos=1");
}

SCENARIOS_MAIN
