/* Retained messages that have bypassed a full disk, while brokers restart and newer messages
 * arrive (core/unstored.h). */
#include "sim/whole/scenarios/kit_bridges.h"

enum { SETTLE_MS = 15000 };

#define ALARM "[alarm \"a\"]\ntopic = t\nwhen = value() > 30\n"

static void
set_full(uint32_t broker, bool is_full)
{
    disk_set_full(broker, is_full);
    expect_within(PATIENCE_MS,
                  status_of(http_begin(broker, "POST /topics/u", "x")) == (is_full ? 507 : 201));
    world_run_for(1000);
}

static void
publish_at(uint32_t broker, const char *fields)
{
    struct actor *sensor = connects(broker, "client=sensor%u", broker);
    publishes(sensor, "topic=t %s", fields);
    world_run_for(200);
    disconnects(sensor);
}

static struct actor *
watch_at(uint32_t broker)
{
    struct actor *watcher = connects(broker, "client=watcher%u", broker);
    subscribes(watcher, "filter=t qos=1");
    acknowledges(watcher, true);
    world_run_for(1000);
    return watcher;
}

/* Stores "closed", fills the broker's disk, and publishes the next state there. */
static void
bypass_disk(uint32_t broker, const char *state)
{
    publish_at(broker, "payload=closed qos=1 retain=1");
    set_full(broker, true);
    publish_at(broker, text_of("payload=%s qos=0 retain=1", state));
}

static void
start_with_room(uint32_t broker)
{
    disk_set_full(broker, false);
    start_broker(broker);
}

/* Expects the state in the files of the first brokers, and at their new subscribers. */
static void
expect_state(uint32_t brokers, const char *state)
{
    world_run_for(SETTLE_MS);
    for (uint32_t i = 0; i < brokers; i++) {
        expect_text(retained(i, "t"), state);
        expect_text(payloads(watch_at(i)), state);
        expect_number(read_metric(i, "unstored_retained"), 0);
    }
}

static const char *
newest(uint32_t broker)
{
    return query(broker, "SELECT CAST(body AS TEXT) FROM latest WHERE topic = 't'");
}

/* ---- the origin loses the message ---- */

/* The restarted broker would say "closed" for ever, and its peer and the hub "open". */
SCENARIO(a_peer_stores_the_state_of_a_stopped_broker)
{
    start_site_and_hub(2, "out = t");
    uint32_t full = A + B - find_runner();
    bypass_disk(full, "open");
    stop_broker(full);
    start_with_room(full);
    expect_state(3, "open");
    expect_text(stored(HUB, "t"), "closed open");
}

/* Both peers would store the message, or subscribers would get it again. */
SCENARIO(one_of_two_peers_stores_the_state_of_a_killed_broker)
{
    start_cluster(3);
    struct actor *at_b = watch_at(B), *at_c = watch_at(C);
    bypass_disk(A, "open");
    machine_kill(A);
    start_with_room(A);
    world_run_for(SETTLE_MS);
    expect_text(stored(A, "t"), "closed open");
    expect_text(payloads(at_b), "closed open");
    expect_text(payloads(at_c), "closed open");
    expect_state(3, "open");
}

/* A subscriber or a bridge at the restarted broker would take the copy for a repeat, and keep the
 * old state that it has found there first. */
SCENARIO(readers_at_the_restarted_broker_get_the_copy)
{
    start_site_and_hub(2, "out = t");
    uint32_t      full = find_runner();
    struct actor *lamp = connects(full, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    publishes(lamp, "topic=u payload=deferred qos=0");
    bypass_disk(full, "open");
    machine_kill(full);
    start_with_room(full);
    struct actor *watcher = watch_at(full);
    acknowledges(lamp, false);
    reconnects(lamp, full, "present=1");
    acknowledges(lamp, true);
    world_run_for(100);
    forgets_payloads(lamp);
    subscribes(lamp, "filter=t qos=1");
    world_run_for(SETTLE_MS);
    expect_text(payloads(watcher), "closed open");
    expect_text(payloads(lamp), "closed open");
    expect_state(3, "open");
}

/* The cleared state would come back at the restarted broker. */
SCENARIO(a_peer_stores_the_clearing_of_a_state)
{
    start_cluster(2);
    bypass_disk(A, "");
    machine_kill(A);
    start_with_room(A);
    expect_state(2, "");
}

/* The peers would wait for the dead broker, or for one of them that lacks the message. */
SCENARIO(the_last_holder_stores_the_state_of_a_dead_broker)
{
    start_cluster(3);
    bypass_disk(C, "open");
    machine_kill(A);
    start_broker(A);
    world_run_for(SETTLE_MS);
    machine_kill(C);
    expect_state(2, "open");
}

/* A broker that restarts without room would show the old state until it has room. */
SCENARIO(a_broker_that_is_still_full_gets_its_state_back)
{
    start_cluster(2);
    publish_at(A, "payload=closed qos=1 retain=1");
    machine_set_option(A, "disk-reserve", "1000G");
    machine_reload(A);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/u", "x")) == 507);
    publish_at(A, "payload=open qos=0 retain=1");
    machine_kill(A);
    start_broker(A);
    world_run_for(SETTLE_MS);
    expect_text(payloads(watch_at(A)), "open");
}

/* More messages than one round of copies takes would be left behind, or stored twice. */
SCENARIO(many_states_are_stored_once)
{
    start_cluster(3);
    struct actor *hub = connects(A, "client=hub");
    set_full(A, true);
    for (int i = 0; i < 2100; i++)
        sends(hub, "PUBLISH topic=s/%d payload=x qos=0 retain=1", i);
    world_run_for(1000);
    machine_kill(A);
    world_run_for(SETTLE_MS);
    expect_text(query(C, "SELECT count(*) FROM log WHERE topic LIKE 's/%%'"), "2100");
    expect_number(read_metric(C, "unstored_retained"), 0);
}

/* The full broker alone would keep a deferred message that a crash has taken from its origin. */
SCENARIO(a_relayed_state_is_stored_if_its_origin_has_lost_it)
{
    start_cluster(2);
    set_full(A, true);
    for (int i = 0; i < 40; i++) /* uses up the commits that a quiet broker has saved */
        publish_at(B, "payload=x qos=0");
    publish_at(B, "payload=closed qos=1 retain=1");
    publish_at(B, "payload=open qos=0 retain=1");
    machine_kill(B);
    start_broker(B);
    expect_text(retained(B, "t"), "closed");
    set_full(A, false);
    expect_state(2, "open");
}

/* A message that is on the disk of a stopped broker would be stored a second time. */
SCENARIO(a_relayed_state_waits_for_its_stopped_origin)
{
    start_cluster(2);
    set_full(A, true);
    publish_at(B, "payload=open qos=0 retain=1");
    stop_broker(B);
    set_full(A, false);
    world_run_for(SETTLE_MS);
    start_broker(B);
    expect_state(2, "open");
    expect_text(stored(A, "t"), "open");
}

/* The hub would keep a state that no broker of the site has any more. */
SCENARIO(a_hub_agrees_with_a_single_broker_that_has_lost_its_state)
{
    start_site_and_hub(1, "out = t");
    bypass_disk(A, "open");
    expect_soon(retained(HUB, "t"), "open");
    stop_broker(A);
    start_with_room(A);
    expect_soon(retained(HUB, "t"), retained(A, "t"));
}

/* A rolling restart would lose the state, because the peer stops before its turn. */
SCENARIO(a_peer_that_stops_after_the_origin_stores_the_state)
{
    start_site_and_hub(2, "out = t");
    uint32_t peer = find_runner(), full = A + B - peer;
    bypass_disk(full, "open");
    stop_broker(full);
    start_with_room(full);
    stop_broker(peer);
    start_broker(peer);
    expect_state(3, "open");
    expect_text(stored(full, "t"), "closed open");
}

/* The peers would leave the state to the full origin, or each would store it. */
SCENARIO(peers_that_stop_before_the_origin_store_the_state_once)
{
    start_cluster(3);
    bypass_disk(A, "open");
    stop_broker(B);
    stop_broker(C);
    stop_broker(A);
    start_with_room(A);
    start_broker(B);
    start_broker(C);
    expect_state(3, "open");
    expect_text(stored(A, "t"), "closed open");
}

/* The same would happen if they stop at the same time, or if the origin gets room meanwhile. */
SCENARIO(peers_that_stop_together_store_the_state_once)
{
    start_cluster(3);
    struct actor *watcher = watch_at(A);
    bypass_disk(A, "open");
    machine_stop(B);
    machine_stop(C);
    world_run_for(SETTLE_MS);
    expect_text(retained(B, "t"), "open");
    set_full(A, false);
    world_run_for(SETTLE_MS);
    start_broker(B);
    start_broker(C);
    world_run_for(SETTLE_MS);
    expect_text(stored(A, "t"), "closed open");
    expect_text(payloads(watcher), "closed open");
    expect_state(3, "open");
}

/* The hub would keep a state that a crash has taken from its last holder. */
SCENARIO(a_hub_agrees_with_a_cluster_that_has_lost_its_state)
{
    start_site_and_hub(2, "out = t");
    uint32_t peer = find_runner(), full = A + B - peer;
    bypass_disk(full, "open");
    world_run_for(SETTLE_MS);
    expect_text(retained(HUB, "t"), "open");
    stop_broker(full);
    machine_kill(peer);
    start_with_room(full);
    start_broker(peer);
    expect_state(3, "closed");
}

/* ---- the copy meets newer messages ---- */

/* Starts A and B, and returns the one that does not run the section. */
static uint32_t
start_with_section(const char *section)
{
    open_cluster(2, false);
    machine_set_sections(ALL_BROKERS, section);
    start_cluster(2);
    world_run_for(SETTLE_MS);
    return A + B - find_runner();
}

static const char *
alarm_states(void)
{
    return query(A, "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE topic = '$alarms/a/t' "
                    "ORDER BY lamport");
}

/* The copy would become the newest reading, and end the alarm. */
SCENARIO(a_copy_does_not_override_a_newer_reading)
{
    uint32_t full = start_with_section(ALARM);
    bypass_disk(full, "20");
    publish_at(A + B - full, "payload=35 qos=1");
    set_full(full, false);
    expect_state(2, "20");
    expect_text(alarm_states(), "on");
    expect_text(newest(A), "35");
    expect_text(newest(B), "35");
    expect_text(query(A, "SELECT CAST(body AS TEXT) FROM log WHERE topic = 't' ORDER BY time"),
                "closed 20 35");
}

/* The same would happen if the newer reading has bypassed the disk, too. */
SCENARIO(a_copy_does_not_end_the_alarm_of_an_unstored_reading)
{
    uint32_t full = start_with_section(ALARM);
    bypass_disk(full, "20");
    publish_at(full, "payload=35 qos=0");
    set_full(full, false);
    expect_state(2, "20");
    expect_text(alarm_states(), "on");
}

/* After a restart, the alarm would find only the older reading in the log, and end. */
SCENARIO(an_outdated_copy_ends_no_alarm_at_a_single_broker)
{
    open_cluster(1, false);
    machine_set_sections(A, ALARM);
    start_cluster(1);
    post(A, "t", "40");
    expect_soon(alarm_states(), "on");
    set_full(A, true);
    publish_at(A, "payload=20 qos=0 retain=1");
    publish_at(A, "payload=35 qos=0");
    set_full(A, false);
    expect_state(1, "20");
    expect_text(alarm_states(), "on");
    stop_broker(A);
    start_broker(A);
    world_run_for(SETTLE_MS);
    expect_text(alarm_states(), "on");
}

/* The copy would count as a sign of life, at once or when the other broker takes the alarm over. */
SCENARIO(a_copy_does_not_end_a_silence)
{
    uint32_t full = start_with_section("[alarm \"a\"]\ntopic = t\nsilent = 10s\n");
    bypass_disk(full, "20");
    world_run_for(SETTLE_MS);
    set_full(full, false);
    expect_state(2, "20");
    stop_broker(A + B - full);
    start_broker(A + B - full);
    world_run_for(SETTLE_MS);
    expect_text(alarm_states(), "on");
}

/* The old reading would reach the target again, behind the newer one. */
SCENARIO(a_copy_is_not_republished_again)
{
    uint32_t full = start_with_section("[republish \"r\"]\ntopic = t -> target\n");
    bypass_disk(full, "20");
    publish_at(A + B - full, "payload=35 qos=1");
    set_full(full, false);
    expect_state(2, "20");
    expect_text(stored(A, "target"), "closed 20 35");
}

/* A section that has paused for the full disk would skip the copy, and so miss the reading. */
SCENARIO(a_copy_raises_the_alarm_that_a_full_disk_has_prevented)
{
    open_cluster(1, false);
    machine_set_sections(A, ALARM "[republish \"r\"]\ntopic = t -> target qos=1\n");
    start_cluster(1);
    world_run_for(SETTLE_MS);
    bypass_disk(A, "35");
    world_run_for(SETTLE_MS);
    set_full(A, false);
    expect_state(1, "35");
    expect_text(alarm_states(), "on");
    expect_text(stored(A, "target"), "closed 35");
}

/* A broker that cannot know of the newer state would replace it, in the files or at subscribers. */
SCENARIO(a_copy_from_behind_a_cut_loses_against_a_newer_state)
{
    start_cluster(2);
    struct actor *watcher = watch_at(B);
    bypass_disk(A, "open");
    net_isolate(1 << A);
    hang_up(expect_http(201, B, "POST /topics/t\nHearsay-Retain: 1", "locked"));
    for (int i = 0; i < 100; i++)
        hang_up(expect_http(200, A, "POST /topics/u?acks=0", "x"));
    set_full(A, false);
    expect_soon(retained(A, "t"), "open");
    net_heal_all();
    expect_soon(stored(B, "t"), "closed locked open");
    world_run_for(1000);
    expect_text(payloads(watcher), "closed open locked");
    expect_state(2, "locked");
}

/* The restarted broker would give a new reading a lower stamp than the waiting one has. */
SCENARIO(a_reading_after_a_restart_is_newer_than_the_copy)
{
    start_cluster(2);
    set_full(A, true);
    for (int i = 0; i < 100; i++)
        hang_up(expect_http(200, A, "POST /topics/t?acks=0\nHearsay-Retain: 1", "20"));
    world_run_for(100);
    machine_kill(A);
    start_with_room(A);
    world_run_for(500);
    post(A, "t", "35");
    expect_state(2, "20");
    expect_text(newest(B), "35");
}

/* The copy would keep the low stamp of a broker that is behind, and lose against an older state. */
SCENARIO(a_state_that_bypasses_the_disk_of_a_broker_that_is_behind_stays)
{
    start_cluster(2);
    stop_broker(A);
    for (int i = 0; i < 100; i++)
        hang_up(expect_http(201, B, "POST /topics/t\nHearsay-Retain: 1", "closed"));
    stop_broker(B);
    machine_set_option(A, "disk-reserve", "1000G");
    start_broker(A);
    world_run_for(SETTLE_MS);
    hang_up(expect_http(200, A, "POST /topics/t?acks=0\nHearsay-Retain: 1", "open"));
    start_broker(B);
    world_run_for(SETTLE_MS);
    machine_set_option(A, "disk-reserve", "1M");
    machine_reload(A);
    expect_state(2, "open");
}

SCENARIOS_MAIN
