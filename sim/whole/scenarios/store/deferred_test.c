/* Messages with QoS 0 reach subscribers before the disk, and a crash loses no more than it may. */
#include "sim/whole/scenarios/kit.h"

#include "core/log/deferral.h"

enum { INTERVAL_MS = 10000, DELIVERY_MS = 20 };

static void
publish_at_most_once(struct actor *a, const char *fields)
{
    sends(a, "PUBLISH qos=0 %s", fields);
    world_run_for(DELIVERY_MS);
}

/* Returns a publisher that has used up the saved commits of all linked brokers.  Their next commit
 * is about nine seconds away. */
static struct actor *
connect_busy_sensor(uint32_t broker)
{
    struct actor *sensor = connects(broker, "client=sensor%u clean", broker);
    world_run_for(1000); /* the rows of new sessions would cause a commit */
    for (uint32_t i = 0; i < SAVED_COMMITS_MAX + 10; i++)
        publish_at_most_once(sensor, "topic=noise payload=n");
    return sensor;
}

static struct actor *
connect_lamp(uint32_t broker, const char *fields)
{
    struct actor *lamp = connects(broker, "%s", fields);
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    return lamp;
}

/* SQL would lag by ten seconds at a broker that has next to nothing to do. */
SCENARIO(a_quiet_broker_stores_at_once)
{
    start_cluster(1);
    struct actor *sensor = connect_busy_sensor(A);
    world_run_for(5 * (uint64_t)INTERVAL_MS);
    publish_at_most_once(sensor, "topic=t payload=1");
    publish_at_most_once(sensor, "topic=t payload=2");
    expect_text(stored(A, "t"), "1 2");
}

/* A light switch would wait for a slow card, at its own broker or at the lamp's. */
SCENARIO(a_slow_disk_delays_no_deferred_message)
{
    start_cluster(2);
    struct actor *lamp   = connect_lamp(B, "client=lamp expiry=3600");
    struct actor *sensor = connect_busy_sensor(A);
    disk_set_slow(A, 400, 0);
    disk_set_slow(B, 400, 0);
    for (uint32_t ms = 0; ms < 2 * INTERVAL_MS; ms += DELIVERY_MS) {
        publish_at_most_once(sensor, "topic=t payload=on");
        expect_text(payloads(lamp), "on");
        forgets_payloads(lamp);
    }
}

/* An operator could not turn deferral off. */
SCENARIO(without_an_interval_each_message_is_stored_first)
{
    start_cluster(1);
    struct actor *lamp   = connect_lamp(A, "client=lamp clean");
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=1");
    machine_set_option(A, "sync-interval", "0");
    machine_reload(A);
    expect_within(100, is_text(stored(A, "t"), "1"));
    disk_set_slow(A, 400, 0);
    publish_at_most_once(sensor, "topic=t payload=2");
    expect_text(payloads(lamp), "1");
    expect_within(1000, is_text(payloads(lamp), "1 2"));
}

/* A power cut would lose an acknowledged message, or one that was sent before it. */
SCENARIO(an_acknowledged_message_takes_deferred_ones_along)
{
    start_cluster(1);
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=1");
    expect_text(stored(A, "t"), "");
    publishes(sensor, "topic=t payload=2 qos=1");
    machine_cut_power(A);
    expect_text(stored(A, "t"), "1 2");
}

/* An HTTP reader would wait for the interval, or get a message that a power cut loses. */
SCENARIO(an_http_reader_gets_only_what_is_on_disk)
{
    start_cluster(1);
    struct actor   *sensor = connect_busy_sensor(A);
    struct request *poll   = http_begin(A, "GET /topics/t?cursor=earliest&wait=30", "");
    publish_at_most_once(sensor, "topic=other payload=0");
    expect_text(stored(A, "other"), "");
    publish_at_most_once(sensor, "topic=t payload=1");
    expect_that(is_answered(poll));
    expect_text(stored(A, "t"), "1");
    publish_at_most_once(sensor, "topic=t payload=2");
    poll = expect_http(200, A, "GET /topics/t?cursor=earliest&wait=0", "");
    expect_text(member_of(poll, "messages.1.body"), "2");
    machine_cut_power(A);
    expect_text(stored(A, "t"), "1 2");
}

/* A broker would store an answer before the deferred question, which has not reached it. */
SCENARIO(no_disk_has_an_effect_without_its_cause)
{
    start_cluster(3);
    struct actor *lamp = connect_lamp(B, "client=lamp clean");
    publishes(lamp, "topic=other payload=hello qos=1");
    struct actor *sensor = connect_busy_sensor(A);
    net_cut(A, C);
    publish_at_most_once(sensor, "topic=t payload=question");
    expect_text(payloads(lamp), "question");
    machine_cut_power(A);
    publishes(lamp, "topic=t payload=answer qos=1");
    expect_text(stored(B, "t"), "question answer");
    expect_within(2000, !is_text(stored(C, "t"), ""));
    expect_within(100, is_text(stored(C, "t"), "question answer"));
}

/* A message would stay in memory for longer than the interval. */
SCENARIO(a_power_cut_loses_only_the_last_interval)
{
    start_cluster(1);
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=old");
    world_run_for(INTERVAL_MS);
    publish_at_most_once(sensor, "topic=t payload=new");
    machine_cut_power(A);
    start_broker(A);
    expect_http(201, A, "POST /topics/t", "next");
    expect_text(stored(A, "t"), "old next");
}

/* An orderly stop would lose deferred messages, or wait for the interval of a peer. */
SCENARIO(a_stop_stores_deferred_messages)
{
    start_cluster(2);
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=1");
    uint64_t began_ms = world_now_ms();
    stop_broker(A);
    expect_that(world_now_ms() - began_ms < 500);
    expect_text(stored(A, "t"), "1");
    expect_text(query(A, "SELECT value FROM meta WHERE name = 'ceiling_is_open'"), "0");
}

/* An operator who presses Ctrl-C twice would lose the messages of a whole interval. */
SCENARIO(a_second_signal_stores_deferred_messages)
{
    start_cluster(2);
    struct actor *sensor = connect_busy_sensor(A);
    net_isolate(1 << A); /* the first stop waits for the peer */
    publish_at_most_once(sensor, "topic=t payload=1");
    machine_stop(A);
    world_run_for(100);
    expect_that(machine_state(A) == MACHINE_STOPPING);
    stop_broker(A);
    expect_text(stored(A, "t"), "1");
}

/* After a crash, an older ON that only the peer has would follow a newer OFF. */
SCENARIO(a_crash_loses_nothing_that_a_peer_has)
{
    start_cluster(2);
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=on");
    machine_kill(A);
    expect_text(stored(A, "t"), "");
    expect_text(stored(B, "t"), "");
    disk_set_slow(B, 5000, 0); /* the message stays in the peer's memory */
    start_broker(A);
    expect_http(201, A, "POST /topics/t", "off");
    expect_text(stored(A, "t"), "on off");
}

/* A broker that is stopped before it has fetched the ON would forget that it has crashed. */
SCENARIO(a_stop_does_not_end_the_recovery_from_a_crash)
{
    start_cluster(2);
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=on");
    machine_kill(A);
    net_isolate(1 << A);
    start_broker(A);
    stop_broker(A);
    start_broker(A);
    struct request *off = http_begin(A, "POST /topics/t", "off");
    world_run_for(1200); /* longer than a login waits for the peers */
    net_heal_all();
    expect_number(status_of(off), 201);
    expect_text(stored(A, "t"), "on off");
}

/* A broker that waits for a dead peer after its crash would hand its clients over too late, so that
 * their messages arrive out of order. */
SCENARIO(a_recovering_broker_hands_over_in_time)
{
    start_cluster(3);
    struct actor *sensor = connect_busy_sensor(A);
    machine_cut_power(C);
    machine_kill(A);
    start_broker(A);
    uint64_t start_ms = world_now_ms();
    expect_http(201, A, "POST /topics/other", "x");
    expect_that(world_now_ms() - start_ms < 1000); /* a TAKE waits no longer */
    reconnects(sensor, A, "present=0");
    publish_at_most_once(sensor, "topic=t payload=on");
    reconnects(sensor, B, "present=0");
    publishes(sensor, "topic=t payload=off qos=1");
    expect_text(stored(B, "t"), "on off");
}

static void
crash_after_toggle(bool is_cut)
{
    start_cluster(2);
    struct actor *absent = connect_lamp(A, "client=absent expiry=3600");
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600");
    disconnects(absent);
    struct actor *near = connect_busy_sensor(A), *far = connect_busy_sensor(B);
    publish_at_most_once(near, "topic=t payload=near");
    publish_at_most_once(far, "topic=t payload=far");
    expect_text(payloads(lamp), "near far");
    machine_kill(A);
    expect_text(stored(A, "t"), "");
    if (is_cut)
        net_isolate(1 << A);
    start_broker(A);
    struct actor *clean = connect_lamp(A, "client=clean clean");
    reconnects(lamp, A, "present=1");
    net_heal_all();
    await_cluster();
    reconnects(absent, A, "present=1");
    publish_at_most_once(far, "topic=t payload=next");
    world_run_for(5000);
    expect_text(payloads(lamp), "near far next");
    expect_text(payloads(clean), "next");
    expect_text(payloads(absent), "near far next");
}

/* A lamp would toggle again when its broker fetches the command back from a peer. */
SCENARIO(a_crash_repeats_no_deferred_message)
{
    crash_after_toggle(false);
}

/* The same would happen if the broker meets its peer only after the lamp has returned. */
SCENARIO(a_crash_in_a_cut_repeats_no_deferred_message)
{
    crash_after_toggle(true);
}

/* Returns a lamp that has got a command which only the peer has.  Its broker A is down. */
static struct actor *
toggle_and_crash(void)
{
    start_cluster(2);
    struct actor *lamp = connect_lamp(A, "client=lamp expiry=3600");
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=toggle");
    machine_kill(A);
    return lamp;
}

static void
expect_one_toggle(struct actor *lamp)
{
    await_cluster();
    reconnects(lamp, A, "present=1");
    expect_http(201, B, "POST /topics/t", "next");
    world_run_for(5000);
    expect_text(payloads(lamp), "toggle next");
}

/* The command waits behind a slow commit at the peer, which therefore announces it only later. */
SCENARIO(a_crash_repeats_no_deferred_message_that_a_peer_announces_late)
{
    start_cluster(2);
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600");
    struct actor *sensor = connect_busy_sensor(A);
    disk_set_slow(B, 1500, 0);
    publishes(sensor, "topic=other payload=urgent qos=1");
    publish_at_most_once(sensor, "topic=t payload=toggle");
    machine_kill(A);
    start_broker(A);
    disk_set_slow(B, 0, 0);
    expect_one_toggle(lamp);
}

/* The peer pushes its own command at once, but announces the command only after a slow commit. */
SCENARIO(a_crash_repeats_no_deferred_message_that_its_origin_announces_late)
{
    start_cluster(2);
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600");
    struct actor *other  = connects(A, "client=other clean");
    struct actor *sensor = connect_busy_sensor(B);
    disk_set_slow(B, 1500, 0);
    publishes(other, "topic=other payload=urgent qos=1");
    world_run_for(DELIVERY_MS);
    publish_at_most_once(sensor, "topic=t payload=toggle");
    expect_text(payloads(lamp), "toggle");
    machine_kill(A);
    start_broker(A);
    disk_set_slow(B, 0, 0);
    expect_one_toggle(lamp);
}

/* A second crash leaves a record only at the peer, so the peer's replica replaces the session. */
SCENARIO(a_replica_of_the_session_repeats_no_qos_0_message)
{
    start_cluster(2);
    struct actor *lamp = connect_lamp(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=other qos=2");
    subscribes(lamp, "filter=command qos=0");
    struct actor *sensor = connect_busy_sensor(A);
    publishes(sensor, "topic=other payload=replicated qos=2");
    world_run_for(100);
    publishes(sensor, "topic=command payload=toggle qos=1");
    world_run_for(10);
    machine_kill(A);
    disk_back_up(A);
    start_broker(A);
    world_run_for(3000);
    machine_kill(A);
    disk_restore(A, A);
    start_broker(A);
    await_cluster();
    reconnects(lamp, A, "present=1");
    world_run_for(5000);
    expect_text(payloads(lamp), "replicated toggle");
}

/* The lamp would toggle twice if a crashed broker restarts again while the peer is still down. */
SCENARIO(a_restart_before_the_peer_returns_repeats_no_deferred_message)
{
    struct actor *lamp = toggle_and_crash();
    stop_broker(B);
    start_broker(A);
    world_run_for(12000);
    reconnects(lamp, A, "present=1");
    stop_broker(A);
    start_broker(A);
    start_broker(B);
    expect_one_toggle(lamp);
}

/* The lamp has been back and left again before the broker fetches the command. */
SCENARIO(a_restart_after_a_late_fetch_repeats_no_deferred_message)
{
    struct actor *lamp = toggle_and_crash();
    stop_broker(B);
    start_broker(A);
    world_run_for(12000);
    reconnects(lamp, A, "present=1");
    world_run_for(100);
    disconnects(lamp);
    world_run_for(2000);
    start_broker(B);
    await_cluster();
    stop_broker(A);
    start_broker(A);
    expect_one_toggle(lamp);
}

/* A session would forget the crash if the broker is restarted before the client has returned. */
SCENARIO(a_restart_before_the_client_returns_repeats_no_deferred_message)
{
    struct actor *lamp = toggle_and_crash();
    start_broker(A);
    world_run_for(12000);
    stop_broker(A);
    start_broker(A);
    expect_one_toggle(lamp);
}

/* The same would happen to a client that has returned, but has not read as far as the command. */
SCENARIO(a_restart_before_the_client_catches_up_repeats_no_deferred_message)
{
    start_cluster(1);
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600 receive_maximum=1");
    struct actor *sensor = connect_busy_sensor(A);
    publishes(sensor, "topic=t payload=first qos=1");
    publish_at_most_once(sensor, "topic=t payload=toggle");
    publishes(sensor, "topic=other payload=commit qos=1");
    expect_text(payloads(lamp), "first toggle");
    machine_kill(A);
    start_broker(A);
    acknowledges(lamp, false);
    reconnects(lamp, A, "present=1");
    receives(lamp, "PUBLISH payload=first");
    stop_broker(A);
    start_broker(A);
    reconnects(lamp, A, "present=1");
    accepts(lamp, "payload=first");
    receives_nothing(lamp, 5000);
}

/* A client that subscribes again right after a crash would get neither the retained message on the
 * disk, nor the newer one that the broker fetches back. */
SCENARIO(a_repeated_subscription_gets_the_state_after_a_crash)
{
    start_cluster(2);
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600");
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=on retain");
    publishes(sensor, "topic=other payload=commit qos=1");
    publish_at_most_once(sensor, "topic=t payload=off retain");
    net_isolate(1 << A);
    machine_kill(A);
    start_broker(A);
    forgets_payloads(lamp);
    reconnects(lamp, A, NULL);
    sends(lamp, "SUBSCRIBE filter=t qos=1");
    receives(lamp, "CONNACK present=1");
    receives(lamp, "SUBACK");
    expect_within(1000, is_text(payloads(lamp), "on"));
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(payloads(lamp), "on off"));
}

/* A start by time would go by the commit, and return messages that are up to an interval older. */
SCENARIO(a_deferred_message_keeps_its_time_of_arrival)
{
    start_cluster(1);
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=old");
    world_run_for(5000);
    publish_at_most_once(sensor, "topic=t payload=new");
    struct request *poll = expect_http(200, A, "GET /topics/t?since=2s&wait=0", "");
    expect_text(member_of(poll, "messages.0.body"), "new");
}

/* The clock would run backwards, so that the older state wins when the cut heals. */
SCENARIO(a_newer_retained_message_wins_after_a_crash_in_a_cut)
{
    start_pair_with_high_stamps();
    struct actor *sensor = connect_busy_sensor(A);
    for (uint32_t i = 0; i < 100; i++)
        publish_at_most_once(sensor, "topic=t payload=on retain");
    net_isolate(1 << A);
    machine_cut_power(A);
    start_broker(A);
    reconnects(sensor, A, "present=0");
    publishes(sensor, "topic=t payload=off qos=1 retain");
    net_heal_all();
    await_cluster();
    world_run_for(2 * (uint64_t)INTERVAL_MS);
    expect_text(retained(A, "t"), "off");
    expect_text(retained(B, "t"), "off");
    /* The message has won by its own stamp, without the repair of core/overruled.h. */
    expect_text(query(A, "SELECT count(*) FROM log WHERE body = 'off'"), "1");
}

/* A session would skip the messages that take the positions of lost ones after a crash. */
SCENARIO(a_saved_position_is_never_beyond_the_disk)
{
    start_cluster(1);
    struct actor *lamp = connect_lamp(A, "client=lamp expiry=3600");
    connect_busy_sensor(A);
    disconnects(lamp);
    world_run_for(1000);
    machine_cut_power(A);
    start_broker(A);
    expect_http(201, A, "POST /topics/t", "on");
    reconnects(lamp, A, "present=1");
    expect_within(1000, is_text(payloads(lamp), "on"));
}

/* A message that subscribers have seen would vanish from the log although the broker runs on. */
SCENARIO(a_visible_message_outlasts_a_failed_commit)
{
    start_cluster(1);
    struct actor *lamp = connect_lamp(A, "client=lamp expiry=3600");
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=1");
    disk_set_full(A, true);
    world_run_for(2 * (uint64_t)INTERVAL_MS);
    expect_text(stored(A, "t"), "");
    disk_set_full(A, false);
    expect_within(5000, is_text(stored(A, "t"), "1"));
    world_run_for(2000);
    expect_http(201, A, "POST /topics/t", "2");
    expect_text(stored(A, "t"), "1 2");
    expect_within(100, is_text(payloads(lamp), "1 2"));
}

/* A client that returns would miss the messages that are neither on disk nor in a small tail. */
SCENARIO(history_reaches_the_visible_end)
{
    open_cluster(1, false);
    machine_set_option(A, "tail-bytes", "0");
    start_cluster(1);
    struct actor *lamp = connect_lamp(A, "client=lamp expiry=3600");
    disconnects(lamp);
    expect_http(201, A, "POST /topics/t", "1");
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=2");
    publish_at_most_once(sensor, "topic=t payload=3");
    reconnects(lamp, A, "present=1");
    expect_within(100, is_text(payloads(lamp), "1 2 3"));
    expect_text(stored(A, "t"), "1");
}

/* A client that moves would miss or repeat messages that no disk has yet. */
SCENARIO(a_session_moves_at_the_visible_end)
{
    start_cluster(2);
    struct actor *lamp   = connect_lamp(A, "client=lamp expiry=3600");
    struct actor *sensor = connect_busy_sensor(A);
    publish_at_most_once(sensor, "topic=t payload=1");
    uint64_t began_ms = world_now_ms();
    reconnects(lamp, B, "present=1");
    expect_that(world_now_ms() - began_ms < 100);
    publish_at_most_once(sensor, "topic=t payload=2");
    world_run_for(1000);
    expect_text(payloads(lamp), "1 2");
}

/* An older broker, which hears only of durable messages, would take deferred ones for lost. */
SCENARIO(nothing_is_deferred_beside_an_older_release)
{
    start_cluster(1);
    struct actor        *sensor = connect_busy_sensor(A);
    struct older_broker *older  = older_broker_links(A, STR(""));
    publish_at_most_once(sensor, "topic=t payload=1");
    expect_text(stored(A, "t"), "1");
    publish_at_most_once(sensor, "topic=t payload=2"); /* the first may have joined a due commit */
    expect_text(stored(A, "t"), "1 2");
    expect_that(older_broker_is_linked(older));
}

/* An operator who frees space and restarts the broker would lose the messages in its memory. */
SCENARIO(a_stop_tries_a_failed_disk_again)
{
    start_cluster(1);
    publish_at_most_once(connect_busy_sensor(A), "topic=t payload=1");
    disk_set_failing(A, 100);
    expect_http(503, A, "POST /topics/other", "urgent");
    disk_set_failing(A, 0);
    stop_broker(A);
    start_broker(A);
    expect_text(stored(A, "t"), "1");
}

SCENARIOS_MAIN
