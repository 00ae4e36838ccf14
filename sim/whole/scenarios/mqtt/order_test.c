/* The messages of one connection keep their order when a broker stops or cannot store them, and
 * when only some of them are stored. */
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
    world_run_for(2000); /* the election would add a commit */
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
    disk_set_slow(A, 500, 0);
    sends(meter, "SUBSCRIBE id=1 filter=t qos=1 retain_handling=2");
    receives_nothing(meter, 100);

    sends(meter, "UNSUBSCRIBE id=2 filter=t");
    sends(meter, "CONNECT client=meter"); /* a protocol error, which ends the connection */
    receives(meter, "DISCONNECT reason=0x82");
}

/* ---- live and stored messages ---- */

static struct actor *lamps[3];

/* Topic t is live, so only its retained messages and wills are stored.  Each broker has a lamp. */
static void
start_lamps(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "[topic \"t\"]\nstore", "no");
    start_cluster(brokers);
    for (uint32_t i = 0; i < brokers; i++) {
        lamps[i] = connects(i, "client=lamp%u", i);
        subscribes(lamps[i], "filter=t qos=0");
        acknowledges(lamps[i], true);
        expect_http(201, i, "POST /topics/other", "begins the stream");
    }
    world_run_for(1000);
}

static void
expect_at_lamps(const char *expected)
{
    world_run_for(8000);
    for (uint32_t i = 0; i < 3 && lamps[i]; i++)
        expect_text(payloads(lamps[i]), expected);
}

/* A plain OFF would overtake a retained ON, or the other way round, here or at a slower peer. */
SCENARIO(live_and_stored_messages_keep_their_order)
{
    start_lamps(3);
    struct actor *hub = connects(A, "client=hub");
    disk_set_slow(A, 20, 0);
    disk_set_slow(C, 400, 0);
    for (int i = 0; i < 12; i++)
        sends(hub, "PUBLISH topic=t payload=%d retain=%d qos=%d", i, i % 2, i % 4 == 3);
    sends(hub, "PUBLISH topic=t payload=12");
    expect_at_lamps("0 1 2 3 4 5 6 7 8 9 10 11 12");
}

/* A sensor that publishes and hangs up at once would lose the messages that had to wait. */
SCENARIO(a_live_message_that_waits_survives_the_end_of_its_connection)
{
    start_lamps(1);
    struct actor *sensor = connects(A, "client=sensor will_topic=t will_payload=offline");
    disk_set_slow(A, 1500, 0);
    http_begin(A, "POST /topics/other", "keeps the disk busy");
    world_run_for(10);
    for (int i = 1; i <= 4; i++)
        sends(sensor, "PUBLISH topic=t payload=%d retain=%d", i, i % 2);
    sends(sensor, "DISCONNECT");
    closes(sensor);
    expect_at_lamps("1 2 3 4");
}

/* Prices would wait for a disk because another client mixes live and stored messages. */
SCENARIO(a_connection_with_only_live_messages_waits_for_no_disk)
{
    start_lamps(2);
    struct actor *hub = connects(A, "client=hub"), *ticker = connects(A, "client=ticker");
    disk_set_slow(A, 300, 0);
    disk_set_slow(B, 1500, 0);
    sends(hub, "PUBLISH topic=t payload=on retain=1 qos=1");
    sends(hub, "PUBLISH topic=t payload=off");
    world_run_for(10);
    sends(ticker, "PUBLISH topic=t payload=1");
    receives(hub, "PUBACK");
    sends(ticker, "PUBLISH topic=t payload=2");
    world_run_for(50);
    expect_text(payloads(lamps[A]), "1 on off 2");
    expect_text(payloads(lamps[B]), "1 2");
    expect_within(2000, is_text(payloads(lamps[B]), "1 2 on off"));
}

/* A peer would hold live messages for a message that it cannot store. */
SCENARIO(a_peer_with_a_failing_disk_delivers_live_messages)
{
    start_lamps(2);
    struct actor *hub = connects(A, "client=hub");
    disk_set_failing(B, 100);
    publishes(hub, "topic=other payload=on qos=1");
    sends(hub, "PUBLISH topic=t payload=off");
    expect_within(200, is_text(payloads(lamps[B]), "off"));
}

/* QoS 0 messages that bypass a full disk would change places with live ones. */
SCENARIO(the_order_holds_while_disks_fill_up)
{
    start_lamps(3);
    struct actor *hub = connects(A, "client=hub");
    disk_set_slow(C, 400, 0);
    for (int i = 0; i < 12; i++) {
        if (i == 2 || i == 7) {
            disk_set_full(i == 2 ? B : A, true);
            world_run_for(3000);
        }
        sends(hub, "PUBLISH topic=t payload=%d retain=%d", i, i % 2);
    }
    expect_at_lamps("0 1 2 3 4 5 6 7 8 9 10 11");
}

static void
expect_will_before_birth(uint32_t next_broker, bool is_reset_first)
{
    start_lamps(3);
    struct actor *old = connects(A, "client=door will_topic=t will_payload=offline");
    world_run_for(1000);
    disk_set_slow(A, 100, 0);
    disk_set_slow(C, 900, 0);
    if (is_reset_first)
        resets(old);
    world_run_for(10);
    sends(dials(next_broker, "client=door clean=1"), "PUBLISH topic=t payload=online");
    expect_at_lamps("offline online");
}

/* In these three, a connected device would look offline. */
SCENARIO(a_will_precedes_a_live_birth_at_the_same_broker)
{
    expect_will_before_birth(A, false);
}

SCENARIO(a_will_precedes_a_live_birth_at_another_broker)
{
    expect_will_before_birth(B, false);
}

SCENARIO(a_will_precedes_a_live_birth_after_a_reset)
{
    expect_will_before_birth(A, true);
}

/* A new subscription would get messages that its own client had published before. */
SCENARIO(a_subscription_begins_after_earlier_publishes)
{
    start_lamps(1);
    struct actor *hub = connects(A, "client=hub");
    sends(hub, "PUBLISH topic=other payload=1");
    sends(hub, "PUBLISH topic=t payload=2");
    sends(hub, "SUBSCRIBE filter=# qos=0");
    sends(hub, "PUBLISH topic=t payload=3");
    receives(hub, "SUBACK");
    receives(hub, "PUBLISH payload=3");
    receives_nothing(hub, 1000);
}

/* A slow client would get the cached output of one that had both filters all along, and the broker
 * would skip more live messages than wait for it. */
SCENARIO(a_new_filter_does_not_apply_to_waiting_live_messages)
{
    enum { FILLERS = 30 };
    open_cluster(1, false);
    machine_set_option(A, "[topic \"#\"]\nstore", "no");
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter");
    struct actor *fast = connects(A, "client=fast"), *slow = connects(A, "client=slow");
    subscribes(fast, "filter=a qos=0");
    subscribes(fast, "filter=b qos=0");
    subscribes(slow, "filter=a qos=0");
    acknowledges(fast, true);
    line_set_reading(line_of(slow), false);
    for (int i = 0; i < FILLERS; i++)
        publishes(meter, "topic=a payload=0 pad=70000 qos=1");
    sends(meter, "PUBLISH topic=a payload=1");
    sends(meter, "PUBLISH topic=b payload=2");
    world_run_for(100);
    sends(slow, "SUBSCRIBE filter=b qos=0");
    world_run_for(100);

    line_set_reading(line_of(slow), true);
    world_run_for(1000);
    for (int i = 0; i < FILLERS + 1; i++)
        receives(slow, "%s", strncmp(next_packet(slow), "SUBACK", 6) == 0 ? "SUBACK" : "PUBLISH");
    receives(slow, "PUBLISH payload=1");
    receives_nothing(slow, 1000);
}

SCENARIOS_MAIN
