/* How far a client had come, when the broker that knew it has died or has gone back to a backup. */
#include "sim/whole/scenarios/kit.h"

#include <stdlib.h>
#include <string.h>

static struct actor *
lamp_at(uint32_t broker, uint32_t qos)
{
    struct actor *lamp = connects(broker, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=%u", qos);
    acknowledges(lamp, true);
    world_run_for(2500);
    return lamp;
}

static void
publish_at(uint32_t broker, const char *topic, const char *body)
{
    struct actor *source = connects(broker, "client=source clean");
    publishes(source, "topic=%s payload=%s qos=2", topic, body);
    disconnects(source);
    world_run_for(50);
}

static void
start_from_backup(uint32_t broker)
{
    disk_restore(broker, broker);
    start_broker(broker);
    await_cluster();
}

static void
expect_each_once(struct actor *lamp, uint32_t broker)
{
    reconnects(lamp, broker, "present=1");
    publish_at(B, "t", "later");
    world_run_for(1000);
    expect_text(payloads(lamp), "first later");
}

/* A broker that is restored from a backup would send its clients all messages since then again. */
SCENARIO(a_record_reveals_an_old_disk)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    disk_back_up(A);
    publish_at(B, "t", "first");
    stop_broker(A);
    start_from_backup(A);
    expect_each_once(lamp, B);
}

/* The same would happen after a crash, which writes no record. */
SCENARIO(a_checkpoint_reveals_an_old_disk)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    disk_back_up(A);
    publish_at(B, "t", "first");
    world_run_for(3000);
    machine_kill(A);
    start_from_backup(A);
    expect_each_once(lamp, A);
}

/* A message with QoS 2 would come twice if no checkpoint lies between the backup and the crash. */
SCENARIO(a_replica_reveals_an_old_disk)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 2);
    disk_back_up(A);
    publish_at(B, "t", "first");
    machine_kill(A);
    start_from_backup(A);
    expect_each_once(lamp, A);
}

static void
acknowledge_after_backup(const char *filter)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=%s qos=2", filter);
    publish_at(B, "t", "first");
    world_run_for(2500);
    disk_back_up(A);
    acknowledges(lamp, true);
    world_run_for(4000);
    machine_cut_power(A);
    start_from_backup(A);
    expect_each_once(lamp, A);
}

/* A message with QoS 2 would come twice if nothing but its acknowledgement follows the backup. */
SCENARIO(an_acknowledgement_reveals_an_old_disk)
{
    acknowledge_after_backup("t");
}

/* The same would happen to the member of a share. */
SCENARIO(the_acknowledgement_of_a_member_reveals_an_old_disk)
{
    acknowledge_after_backup("$share/g/t");
}

/* A client would lose the subscriptions that it has made since the backup. */
SCENARIO(a_subscription_outlives_the_return_to_a_backup)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    disk_back_up(A);
    subscribes(lamp, "filter=u qos=1");
    world_run_for(2500);
    machine_kill(A);
    start_from_backup(A);
    reconnects(lamp, A, "present=1");
    publish_at(B, "u", "later");
    expect_within(1000, is_text(payloads(lamp), "later"));
}

/* The client of a dead broker would get all messages since its SUBSCRIBE again, once the other
 * brokers have restarted. */
SCENARIO(a_checkpoint_outlives_the_restart_of_all_peers)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    publish_at(B, "t", "first");
    world_run_for(4000);
    machine_kill(A);
    machine_kill(B);
    start_broker(B);
    expect_each_once(lamp, B);
}

/* A client that works off a backlog would get again what it acknowledged long before the crash. */
SCENARIO(a_lagging_client_repeats_at_most_twelve_seconds)
{
    enum { BACKLOG = 60 };
    start_cluster(2);
    for (uint32_t taken = 15; taken <= 45; taken += 15) {
        struct actor *slow = connects(A, "client=slow%u expiry=3600 receive_maximum=1", taken);
        subscribes(slow, "filter=t%u qos=1", taken);
        for (uint32_t i = 0; i < BACKLOG; i++)
            expect_http(201, A, text_of("POST /topics/t%u", taken), text_of("%u", i));
        for (uint32_t i = 0; i < taken; i++) {
            accepts(slow, "payload=%u", i);
            world_run_for(1000);
        }
        machine_kill(A);
        reconnects(slow, B, "present=1");
        expect_within(1000, next_packet(slow)[0] != '\0');
        const char *payload = strstr(next_packet(slow), "payload=");
        expect_that(payload && strtoul(payload + strlen("payload="), NULL, 10) + 12 >= taken);
        start_broker(A);
        await_cluster();
    }
}

/* A message in flight would come twice on one connection, and before earlier ones, when its
 * session is merged with a session from the other side of a cut. */
SCENARIO(a_merged_session_sends_a_message_in_flight_once)
{
    start_cluster(2);
    net_isolate(1 << A);
    world_run_for(10000);
    disconnects(lamp_at(A, 1));
    publish_at(B, "t", "first");
    for (int i = 0; i < 20; i++) /* the session at B gets the higher stamp */
        publish_at(B, "u", "other");
    struct actor *lamp = lamp_at(B, 1);
    acknowledges(lamp, false);
    publish_at(B, "t", "later");
    receives(lamp, "PUBLISH payload=later");
    resets(lamp);
    net_heal_all();
    await_cluster();
    world_run_for(2000);

    reconnects(lamp, A, "present=1");
    acknowledges(lamp, true);
    world_run_for(1000);
    expect_text(payloads(lamp), "first later");
}

/* The same would happen if the session was saved by a broker without peers, whose rows do not have
 * the ids of the messages in flight. */
SCENARIO(a_merged_session_of_a_lone_broker_sends_a_message_in_flight_once)
{
    start_cluster(1);
    struct actor *lamp = lamp_at(A, 2);
    line_hold(line_of(lamp), true, false);
    publish_at(A, "t", "first");
    stop_broker(A);
    start_broker(B);
    disconnects(lamp_at(B, 2));
    net_isolate(1 << B);
    start_broker(A);
    for (int i = 0; i < 20; i++)
        publish_at(A, "u", "other");
    net_heal_all();
    await_cluster();
    world_run_for(2000);

    reconnects(lamp, A, "present=1");
    world_run_for(1000);
    expect_text(payloads(lamp), "first");
}

/* A session's position would stand still while its broker lacks a message that the client has had
 * elsewhere, so each new connection would get all messages since the move again. */
SCENARIO(a_session_advances_while_its_broker_lacks_earlier_messages)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 2);
    disk_set_full(B, true);
    expect_within(PATIENCE_MS, status_of(http_begin(B, "POST /topics/u", "x")) == 507);
    publish_at(A, "t", "first");
    expect_within(PATIENCE_MS, is_text(payloads(lamp), "first"));
    reconnects(lamp, B, "present=1");
    machine_kill(A);
    disk_set_full(B, false);
    expect_within(PATIENCE_MS, status_of(http_begin(B, "POST /topics/u", "x")) == 201);
    expect_text(stored(B, "t"), "");
    publish_at(B, "t", "later");
    world_run_for(1000);

    reconnects(lamp, B, "present=1");
    world_run_for(1000);
    expect_text(payloads(lamp), "first later");
}

/* After an orderly stop, a client would get again what it had finished behind an unfinished
 * message, if its position is no longer in the broker's memory. */
SCENARIO(a_stop_hands_over_a_position_that_has_left_the_memory)
{
    open_cluster(2, false);
    machine_set_option(A, "tail-bytes", "0");
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=2");
    publish_at(B, "t", "unfinished");
    uint16_t id = receives(lamp, "PUBLISH payload=unfinished");
    sends(lamp, "PUBREC");
    receives(lamp, "PUBREL");
    expect_http(201, B, "POST /topics/t", "finished");
    accepts(lamp, "payload=finished");
    disconnects(lamp);
    for (int stops = 0; stops < 2; stops++) { /* the second process has the session from its disk */
        if (stops > 0)
            start_broker(A);
        await_cluster();
        for (int i = 0; i < 5; i++)
            publish_at(B, "u", "other");
        stop_broker(A);
    }

    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBREL id=%u", id);
    acknowledges(lamp, true);
    world_run_for(1000);
    expect_text(payloads(lamp), "finished");
}

/* A broker would announce a client whose old connection lingers after a takeover.  The client's new
 * broker would then give up the session, if it has just restarted. */
SCENARIO(a_client_that_has_moved_is_not_announced)
{
    start_cluster(2);
    vanishes(lamp_at(A, 1));
    disconnects(connects(B, "client=lamp expiry=3600"));
    stop_broker(B);
    start_broker(B);
    await_cluster();
    world_run_for(1000);
    const char *sessions = body_of(expect_http(200, B, "GET /sessions", ""));
    expect_that(strstr(sessions, "lamp") && !strstr(sessions, "moved"));
}

SCENARIOS_MAIN
