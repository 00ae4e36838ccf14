/* Packet ids of QoS 2, in both directions, when a client changes between brokers that cannot ask
 * each other. */
#include "sim/whole/scenarios/kit.h"

/* Returns a persistent client that has subscribed to "t" with QoS 2, when all brokers know that. */
static struct actor *
subscriber_at(uint32_t broker)
{
    struct actor *device = connects(broker, "client=device expiry=3600");
    subscribes(device, "filter=t qos=2");
    world_run_for(2500);
    return device;
}

static void
publish_at(uint32_t broker, const char *payload)
{
    struct actor *writer = connects(broker, "client=writer-%s clean", payload);
    publishes(writer, "topic=t payload=%s qos=2", payload);
    disconnects(writer);
}

/* The device takes the next message and holds its packet id.  Its PUBREC never arrives. */
static void
takes_without_answer(struct actor *device)
{
    expect_within(5000, next_packet(device)[0] != '\0');
    line_hold(line_of(device), true, false);
    acknowledges(device, true);
    world_run_for(10);
    acknowledges(device, false);
    resets(device);
}

/* A client that crosses a cut would get a packet id that it still holds, and drop the message. */
SCENARIO(a_client_that_crosses_a_cut_gets_a_free_id)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    acknowledges(device, true);
    publish_at(A, "first");
    world_run_for(2500);
    acknowledges(device, false);
    net_isolate(1 << A);
    publish_at(A, "near");
    takes_without_answer(device);

    reconnects(device, B, "present=1");
    acknowledges(device, true);
    publish_at(B, "far");
    expect_within(3000, is_text(payloads(device), "first near far"));
}

/* After the cut, the client's new broker would send a message that the client holds as a new one.
 */
SCENARIO(a_message_keeps_its_id_across_a_cut)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    net_isolate(1 << A);
    publish_at(A, "near");
    takes_without_answer(device);
    reconnects(device, B, "present=1");
    acknowledges(device, true);
    publish_at(B, "far");
    publish_at(A, "unsent");
    world_run_for(10000);
    net_heal_all();
    world_run_for(15000);
    expect_text(payloads(device), "near far unsent");
}

/* The same would happen if the message reached the new broker before its packet id did. */
SCENARIO(a_delayed_message_waits_for_its_former_id)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    struct actor *writer = connects(A, "client=writer clean");
    net_delay(A, B, 2500);
    disk_set_slow(A, 200, 0); /* the message goes out before its commit, the replica after it */
    publishes(writer, "topic=t payload=near qos=2");
    takes_without_answer(device);
    reconnects(device, B, "present=1");
    acknowledges(device, true);
    net_delay(A, B, 0);
    world_run_for(10000);
    expect_text(payloads(device), "near");
}

/* On its way back, a client would take a message in flight for one that it got on the far side. */
SCENARIO(a_client_that_returns_across_a_cut_gets_what_was_in_flight)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    acknowledges(device, true);
    publish_at(A, "first");
    world_run_for(2500);
    acknowledges(device, false);
    net_isolate(1 << A);
    line_hold(line_of(device), false, true);
    publish_at(A, "near");
    world_run_for(1500);

    reconnects(device, B, "present=1");
    sends(device, "PUBCOMP id=%u", receives(device, "PUBREL")); /* the replica still has "first" */
    publish_at(B, "far");
    takes_without_answer(device);
    reconnects(device, A, "present=1");
    acknowledges(device, true);
    expect_within(3000, is_text(payloads(device), "first far near"));
}

/* A broker would use an id of its own range that the client holds from a copy of the session which
 * the broker has lost. */
SCENARIO(a_broker_releases_its_ids_before_it_uses_them_again)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    machine_kill(A);
    reconnects(device, B, "present=1");
    receives_nothing(device, 100); /* no broker has used its own range yet */
    start_broker(A);
    await_cluster();
    machine_kill(B);
    disk_erase(B);
    start_broker(B);
    await_cluster();

    reconnects(device, B, "present=1");
    publish_at(A, "new");
    uint16_t first = receives(device, "PUBREL"), last = first;
    while (next_packet(device)[0] != '\0')
        last = receives(device, "PUBREL id=%u", last + 1u);
    receives_nothing(device, 1000);
    for (uint32_t id = first; id <= last; id++)
        sends(device, "PUBCOMP id=%u reason=0x92", id);
    uint16_t id = receives(device, "PUBLISH payload=new");
    expect_that(id >= first && id <= last);
}

/* A broker would reuse an id of its window that the client has got again from a stale replica. */
SCENARIO(a_broker_releases_its_window_when_the_client_may_have_been_elsewhere)
{
    start_cluster(2);
    struct actor *device = subscriber_at(B);
    machine_kill(B);
    reconnects(device, A, "present=1");
    start_broker(B);
    await_cluster();
    world_run_for(2500);
    publish_at(A, "old");
    uint16_t id = receives(device, "PUBLISH payload=old");
    net_isolate(1 << A);
    sends(device, "PUBREC id=%u", id);
    world_run_for(1500);
    sends(device, "PUBCOMP id=%u", receives(device, "PUBREL"));
    world_run_for(100);
    resets(device);

    reconnects(device, B, "present=1");
    world_run_for(1500);
    while (next_packet(device)[3] == 'R')
        receives(device, "PUBREL");
    receives(device, "PUBLISH payload=old id=%u", id);
    machine_kill(B);
    reconnects(device, A, "present=1");
    while (receives(device, "PUBREL") != id)
        continue;
}

/* A client that ignores PUBREL for unknown ids would never get a message again. */
SCENARIO(a_release_without_an_answer_ends)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    machine_kill(A);
    reconnects(device, B, "present=1");
    start_broker(A);
    await_cluster();
    reconnects(device, A, "present=1");
    publish_at(A, "new");
    while (next_packet(device)[0] != '\0')
        receives(device, "PUBREL");
    uint64_t began_ms = world_now_ms();
    receives(device, "PUBLISH payload=new");
    expect_that(world_now_ms() - began_ms <= 6000);
}

/* After a crash, a client would get no more than 64 messages at a time for the rest of its life. */
SCENARIO(the_window_of_ids_grows)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    machine_kill(A);
    reconnects(device, B, "present=1");
    struct actor *writer = connects(B, "client=writer clean");
    for (int i = 0; i < 200; i++)
        publishes(writer, "topic=t payload=m qos=2");
    for (int count = 0; count < 200;) {
        expect_within(1000, next_packet(device)[0] != '\0');
        if (next_packet(device)[3] == 'R')
            sends(device, "PUBCOMP id=%u", receives(device, "PUBREL"));
        else
            count += receives(device, "PUBLISH") > 0;
    }
}

/* A client would hold the id of a live message for ever, and later drop a message with that id. */
SCENARIO(the_id_of_a_message_that_cannot_be_resent_is_released)
{
    open_cluster(1, false);
    machine_set_option(A, "[topic \"t\"]\nstore", "no");
    start_cluster(1);
    struct actor *device = subscriber_at(A);
    publish_at(A, "live");
    uint16_t id = receives(device, "PUBLISH payload=live qos=2");
    reconnects(device, A, "present=1");
    receives(device, "PUBREL id=%u", id);
}

/* The PUBCOMP for a repeated PUBREL would let the broker exceed the client's Receive Maximum. */
SCENARIO(a_repeated_pubrel_gives_no_quota_back)
{
    start_cluster(1);
    struct actor *device = connects(A, "client=device expiry=3600 receive_maximum=1");
    subscribes(device, "filter=t qos=2");
    publish_at(A, "one");
    publish_at(A, "two");
    publish_at(A, "three");
    uint16_t id = receives(device, "PUBLISH payload=one");
    sends(device, "PUBREC");
    receives(device, "PUBREL");

    reconnects(device, A, "present=1");
    receives(device, "PUBREL id=%u", id);
    receives(device, "PUBLISH payload=two");
    sends(device, "PUBCOMP id=%u", id);
    receives_nothing(device, 1000);
}

/* The meter's publish with the id 1 waits for PUBREL at A, but the meter releases it at B. */
static struct actor *
releases_across_a_cut(void)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=t payload=old qos=2 id=1");
    receives(meter, "PUBREC id=1");
    world_run_for(1500);
    net_isolate(1 << A);
    reconnects(meter, B, "present=1");
    sends(meter, "PUBREL id=1");
    receives(meter, "PUBCOMP id=1");
    return meter;
}

/* An id that still waits for PUBREL in a stale copy would swallow the client's next message. */
SCENARIO(a_stale_id_does_not_swallow_an_equal_message)
{
    struct actor *meter = releases_across_a_cut();
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=old qos=2 id=1");
    expect_text(stored(A, "t"), "old old");
}

/* The same would happen to a message that the client had first tried to publish at the far side. */
SCENARIO(a_stale_id_does_not_swallow_a_resent_message_after_a_restart)
{
    struct actor *meter = releases_across_a_cut();
    machine_kill(A);
    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=new qos=2 id=1 dup");
    expect_text(stored(A, "t"), "old new");
}

/* A broker that is killed while it waits for a peer that is cut off would store a publish twice. */
SCENARIO(a_publish_is_stored_once_after_a_crash_in_a_cut)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    struct actor *other = connects(A, "client=other expiry=3600");
    publishes(meter, "topic=t payload=first qos=2");
    world_run_for(1500);
    net_isolate(1 << A);
    sends(meter, "PUBLISH topic=t payload=second qos=2 id=2");
    world_run_for(50);
    sends(meter, "PUBLISH topic=t payload=third qos=2 id=3");
    world_run_for(50);
    disconnects(other); /* the broker saves that session meanwhile */
    receives_nothing(meter, 500);
    machine_kill(A);

    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=second qos=2 id=2 dup");
    publishes(meter, "topic=t payload=third qos=2 id=3 dup");
    expect_text(stored(A, "t"), "first second third");
}

/* An id that a start has found in the log would be forgotten at the next crash. */
SCENARIO(a_publish_is_stored_once_after_two_crashes)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=t payload=first qos=2");
    world_run_for(1000);
    machine_kill_at(A, KILL_AFTER_SYNC, 1, false); /* before the session's row is written */
    sends(meter, "PUBLISH topic=t payload=second qos=2 id=2");
    expect_within(1000, machine_state(A) == MACHINE_DOWN);
    expect_text(stored(A, "t"), "first second");
    start_broker(A);
    connects(A, "client=other expiry=3600"); /* the broker saves that session */
    world_run_for(1000);
    machine_kill(A);

    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=second qos=2 id=2 dup");
    expect_text(stored(A, "t"), "first second");
}

/* The device finishes a message at A during a cut.  It then gets that message again from B's stale
 * replica, and holds its id.  A does not notice that the device has left. */
static struct actor *
holds_an_id_of_a_stale_replica(void)
{
    start_cluster(2);
    struct actor *device = subscriber_at(A);
    publish_at(A, "old");
    receives(device, "PUBLISH payload=old id=1");
    net_isolate(1 << A);
    sends(device, "PUBREC id=1");
    sends(device, "PUBCOMP id=%u", receives(device, "PUBREL"));
    world_run_for(10);
    vanishes(device);
    reconnects(device, B, "present=1");
    receives(device, "PUBLISH payload=old id=1");
    resets(device);
    return device;
}

/* The ids up to 32767 wrap around to 1, so A must have left that range. */
static void
expect_an_id_of_the_own_range(struct actor *device)
{
    acknowledges(device, true);
    world_run_for(5000);
    acknowledges(device, false);
    publish_at(A, "new");
    expect_that(receives(device, "PUBLISH payload=new") > 32767);
}

/* A client would drop a message when the ids wrap around to one that a stale replica gave it. */
SCENARIO(a_session_forks_when_its_client_returns_in_a_cut)
{
    struct actor *device = holds_an_id_of_a_stale_replica();
    world_run_for(15000);
    reconnects(device, A, "present=1");
    expect_an_id_of_the_own_range(device);
}

/* The same would happen if the client returned before its broker had noticed the cut. */
SCENARIO(a_connected_session_follows_a_fork_at_another_broker)
{
    struct actor *device = holds_an_id_of_a_stale_replica();
    reconnects(device, A, "present=1");
    net_heal_all();
    world_run_for(5000);
    expect_an_id_of_the_own_range(device);
}

SCENARIOS_MAIN
