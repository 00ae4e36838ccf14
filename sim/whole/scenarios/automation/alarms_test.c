/* Alarms while readings change, brokers stop or crash, and the network is cut. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

enum { SECOND_MS = 1000, MINUTE_MS = 60000 };

#define WARM "when = value('t') > 30\n"

static const char *
section(const char *options)
{
    return text_of("[alarm \"a\"]\ntopic = room/+\n%s\n", options);
}

static void
start_with_alarm(uint32_t brokers, const char *options)
{
    open_cluster(brokers, false);
    machine_set_sections(ALL_BROKERS, section(options));
    start_cluster(brokers);
    expect_within(PATIENCE_MS, *query(A, "SELECT 1 FROM records") != '\0');
    world_run_for(UINT64_C(5) * SECOND_MS);
}

static void
reload_with(uint32_t broker, const char *sections)
{
    machine_set_sections(broker, sections);
    machine_reload(broker);
    world_run_for(100);
}

static void
measure(uint32_t broker, int degrees)
{
    expect_http(201, broker, "POST /topics/room/1", text_of("{\"t\":%d}", degrees));
    world_run_for(50);
}

/* Returns all states that the alarm has published for room/1. */
static const char *
states(uint32_t broker)
{
    return query(broker, "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE kind IN ('message', "
                         "'late') AND topic = '$alarms/a/room/1' ORDER BY lamport, id");
}

static const char *
listed(uint32_t broker, const char *member)
{
    return member_of(http_begin(broker, "GET /alarms", ""), text_of("alarms.0.%s", member));
}

static const char *
reported(uint32_t broker, const char *member)
{
    return member_of(http_begin(broker, "GET /cluster", ""), text_of("connectors.0.%s", member));
}

static uint32_t
runner(void)
{
    expect_within(PATIENCE_MS,
                  is_text(reported(A, "state"), "up") || is_text(reported(B, "state"), "up"));
    return is_text(reported(A, "state"), "up") ? A : B;
}

static void
restart(uint32_t broker, uint64_t down_ms)
{
    stop_broker(broker);
    world_run_for(down_ms);
    start_broker(broker);
    await_cluster();
}

/* ---- conditions ---- */

SCENARIO(an_alarm_publishes_only_changes)
{
    start_with_alarm(1, WARM "message = topic || ' has ' || text('t')");
    measure(A, 20);
    expect_text(states(A), "");
    measure(A, 31);
    expect_text(states(A), "on");
    measure(A, 32);
    expect_text(listed(A, "message"), "room/1 has 31");
    expect_number(read_metric(A, "alarms_on{name=\"a\"}"), 1);
    expect_http(201, A, "POST /topics/room/1", "no news");
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on");
    measure(A, 30);
    expect_text(states(A), "on off");
    expect_text(listed(A, "topic"), "");
}

SCENARIO(until_keeps_the_alarm_on_between_its_bounds)
{
    start_with_alarm(1, WARM "until = value('t') < 28");
    measure(A, 29);
    measure(A, 31);
    measure(A, 29);
    restart(A, SECOND_MS);
    measure(A, 31);
    measure(A, 29);
    expect_text(states(A), "on");
    measure(A, 27);
    expect_text(states(A), "on off");
}

SCENARIO(for_needs_an_unbroken_time_and_counts_anew_after_a_restart)
{
    start_with_alarm(1, WARM "until = value('t') < 28\nfor = 1m");
    measure(A, 31);
    world_run_for(MINUTE_MS - SECOND_MS);
    measure(A, 29);
    measure(A, 31);
    world_run_for(MINUTE_MS / 2);
    restart(A, MINUTE_MS);
    world_run_for(MINUTE_MS * 3 / 4);
    measure(A, 32);
    expect_text(states(A), "");
    expect_within(MINUTE_MS / 2, is_text(states(A), "on"));
}

SCENARIO(silence_does_not_count_while_no_broker_runs)
{
    start_with_alarm(1, "silent = 10m");
    measure(A, 20);
    world_run_for(UINT64_C(6) * MINUTE_MS);
    restart(A, UINT64_C(60) * MINUTE_MS);
    world_run_for(UINT64_C(3) * MINUTE_MS);
    expect_text(states(A), "");
    world_run_for(UINT64_C(2) * MINUTE_MS);
    expect_text(states(A), "on");
    expect_text(listed(A, "message"), "room/1 has been silent for 10m.");
    restart(A, MINUTE_MS);
    world_run_for(UINT64_C(20) * MINUTE_MS);
    expect_text(states(A), "on");
    measure(A, 20);
    expect_text(states(A), "on off");
}

SCENARIO(a_paused_broker_invents_no_silence)
{
    start_with_alarm(1, "silent = 1m");
    measure(A, 20);
    machine_pause(A);
    world_run_for(UINT64_C(10) * MINUTE_MS);
    machine_resume(A);
    machine_step_clock(A, INT64_C(60) * MINUTE_MS);
    world_run_for(MINUTE_MS / 2);
    expect_text(states(A), "");
    expect_within(MINUTE_MS, is_text(states(A), "on"));
}

SCENARIO(a_reading_with_qos_0_raises_the_alarm_at_once)
{
    start_with_alarm(1, WARM);
    struct actor *sensor = connects(A, "client=sensor"), *phone = connects(A, "client=phone");
    subscribes(phone, "filter=$alarms/# qos=0");
    uint64_t began_ms = world_now_ms();
    sends(sensor, "PUBLISH topic=room/1 payload={\"t\":31} qos=0");
    receives(phone, "PUBLISH topic=$alarms/a/room/1");
    expect_that(world_now_ms() - began_ms <= 50);
}

/* ---- the section and its topics come and go ---- */

SCENARIO(a_new_or_changed_section_judges_the_newest_reading)
{
    start_cluster(1);
    measure(A, 35);
    measure(A, 20);
    measure(A, 31);
    reload_with(A, section(WARM));
    expect_within(PATIENCE_MS, is_text(states(A), "on"));
    reload_with(A, section("when = value('t') > 40"));
    expect_within(PATIENCE_MS, is_text(states(A), "on off"));
}

SCENARIO(the_alarm_of_a_removed_section_ends)
{
    start_with_alarm(2, WARM);
    measure(A, 31);
    reload_with(runner(), "");
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on");
    expect_http(403, A, "POST /topics/$alarms/a/room/1", "off");
    expect_http(403, B, "POST /topics/$alarms/a/room/1", "off");
    reload_with(runner(), "");
    expect_within(MINUTE_MS, is_text(states(A), "on off"));
    world_run_for(UINT64_C(5) * SECOND_MS);
    expect_http(201, A, "POST /topics/$alarms/a/other", "free again");
}

SCENARIO(the_alarm_of_a_section_that_is_gone_after_a_restart_ends)
{
    start_with_alarm(1, WARM);
    measure(A, 31);
    machine_set_sections(A, "");
    restart(A, SECOND_MS);
    expect_within(MINUTE_MS, is_text(states(A), "on off"));
}

SCENARIO(deleting_a_topic_deletes_its_alarm)
{
    start_with_alarm(2, "silent = 1m");
    measure(A, 20);
    world_run_for(MINUTE_MS + SECOND_MS);
    expect_text(listed(B, "topic"), "room/1");
    expect_http(200, A, "DELETE /topics/room/1", "");
    world_run_for(UINT64_C(5) * MINUTE_MS);
    expect_text(listed(B, "topic"), "");
    expect_that(!disk_has_text(A, "has been silent") && !disk_has_text(B, "has been silent"));
    expect_number(read_metric(runner(), "alarms_on{name=\"a\"}"), 0);
}

SCENARIO(alarms_wait_for_an_older_broker)
{
    start_with_alarm(1, WARM);
    older_broker_links(A, STR(""));
    world_run_for(SECOND_MS);
    measure(A, 31);
    expect_text(states(A), "");
    expect_that(strstr(reported(A, "last_error"), "older release"));
}

/* ---- faults ---- */

SCENARIO(a_short_alarm_is_not_lost_when_its_broker_is_killed)
{
    start_with_alarm(2, WARM);
    uint32_t first = runner(), second = 1 - first;
    machine_kill(first);
    measure(second, 31);
    measure(second, 20);
    expect_within(PATIENCE_MS, is_text(states(second), "on off"));
    disk_erase(first);
    start_broker(first);
    await_cluster();
    world_run_for(MINUTE_MS);
    expect_text(states(first), "on off");
}

SCENARIO(a_crash_at_any_sync_neither_loses_nor_repeats_a_state)
{
    const char *expected = "";
    start_with_alarm(1, WARM);
    for (uint32_t round = 0; round < 6; round++) {
        expect_http(201, A, "POST /topics/room/1", round % 2 ? "{\"t\":20}" : "{\"t\":31}");
        if (round % 3 == 0)
            machine_cut_power(A);
        else
            machine_kill_at(A, round % 3 == 1 ? KILL_BEFORE_SYNC : KILL_AFTER_SYNC, 1, true);
        expect_within(MINUTE_MS, machine_state(A) == MACHINE_DOWN);
        start_broker(A);
        world_run_for(UINT64_C(10) * SECOND_MS);
        expected = text_of("%s%s", expected, round == 0 ? "on" : round % 2 ? " off" : " on");
        expect_text(states(A), expected);
    }
}

SCENARIO(a_cut_leaves_no_alarm_wrong)
{
    start_with_alarm(2, WARM);
    net_isolate(1u << A);
    world_run_for(PATIENCE_MS);
    measure(A, 31);
    world_run_for(SECOND_MS);
    for (int i = 0; i < 20; i++)
        measure(B, 20);
    expect_text(states(A), "on");
    net_heal_all();
    world_run_for(MINUTE_MS);
    expect_that(strncmp(states(A), "on off", strlen("on off")) == 0);
    expect_text(listed(A, "topic"), "");
    expect_text(listed(B, "topic"), "");
}

SCENARIO(a_state_that_a_full_disk_refuses_follows_later)
{
    start_with_alarm(1, "silent = 1m");
    measure(A, 20);
    disk_set_full(A, true);
    world_run_for(UINT64_C(3) * MINUTE_MS);
    expect_text(states(A), "");
    disk_set_full(A, false);
    expect_within(UINT64_C(2) * MINUTE_MS, is_text(states(A), "on"));
}

static void
set_full(bool is_full)
{
    disk_set_full(A, is_full);
    expect_within(PATIENCE_MS,
                  status_of(http_begin(A, "POST /topics/u", "x")) == (is_full ? 507 : 201));
    world_run_for(UINT64_C(2) * SECOND_MS);
}

SCENARIO(a_full_disk_is_no_silence)
{
    start_with_alarm(1, "silent = 1m");
    measure(A, 20);
    set_full(true);
    world_run_for(UINT64_C(3) * MINUTE_MS);
    set_full(false);
    world_run_for(MINUTE_MS / 4);
    restart(A, SECOND_MS);
    world_run_for(MINUTE_MS / 4);
    expect_text(states(A), "");
    expect_within(MINUTE_MS, is_text(states(A), "on"));
}

SCENARIO(an_alarm_that_comes_and_goes_on_a_full_disk_is_reported)
{
    start_with_alarm(1, WARM);
    struct actor *sensor = connects(A, "client=sensor"), *phone = connects(A, "client=phone");
    subscribes(phone, "filter=$alarms/# qos=0");
    set_full(true);
    expect_text(reported(A, "state"), "paused");
    sends(sensor, "PUBLISH topic=room/1 payload={\"t\":31} qos=0");
    receives(phone, "PUBLISH topic=$alarms/a/room/1");
    expect_text(listed(A, "topic"), "room/1");
    sends(sensor, "PUBLISH topic=room/1 payload={\"t\":20} qos=0");
    world_run_for(SECOND_MS);
    set_full(false);
    world_run_for(MINUTE_MS / 4);
    expect_text(states(A), "on off");
    expect_that(strstr(reported(A, "last_error"), "disk is full"));
}

SCENARIO(a_silence_that_ends_on_a_full_disk_ends_once)
{
    start_with_alarm(1, "silent = 20s");
    measure(A, 20);
    expect_within(MINUTE_MS, is_text(states(A), "on"));
    set_full(true);
    sends(connects(A, "client=sensor"), "PUBLISH topic=room/1 payload=1 qos=0");
    world_run_for(SECOND_MS);
    set_full(false);
    world_run_for(UINT64_C(10) * SECOND_MS);
    expect_text(states(A), "on off");
    expect_within(MINUTE_MS, is_text(states(A), "on off on"));
}

static void
keep_reporting(uint32_t broker, const char *topic, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        hang_up(expect_http(201, broker, text_of("POST /topics/%s?acks=1", topic), "1"));
        world_run_for(SECOND_MS);
    }
}

/* Returns the states with which the alarm has said that it is blind. */
static const char *
notices(uint32_t broker)
{
    return query(broker, "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE kind IN ('message', "
                         "'late') AND topic = '$alarms/a/$SYS/sections/alarm/a' ORDER BY lamport");
}

/* Each of the two topics gets a message every 10 s, unless its broker is ALL_BROKERS. */
static void
keep_rooms_reporting(uint32_t first_at, uint32_t second_at, int minutes)
{
    for (int i = 0; i < 6 * minutes; i++) {
        if (first_at != ALL_BROKERS)
            hang_up(expect_http(201, first_at, "POST /topics/room/1", "1"));
        if (second_at != ALL_BROKERS)
            hang_up(expect_http(201, second_at, "POST /topics/room/2", "1"));
        world_run_for(UINT64_C(10) * SECOND_MS);
    }
}

static const char *
blamed_rooms(uint32_t broker)
{
    return query(broker, "SELECT DISTINCT topic FROM log WHERE topic GLOB '$alarms/a/room/*'");
}

SCENARIO(an_unplugged_broker_invents_no_silence)
{
    start_with_alarm(2, "silent = 5s");
    for (uint32_t unplugged = A; unplugged <= B; unplugged++) {
        keep_reporting(1 - unplugged, "room/1", 2);
        net_isolate(1u << unplugged);
        keep_reporting(1 - unplugged, "room/1", 60);
        expect_text(reported(unplugged, "state"), "paused");
        expect_that(strstr(reported(unplugged, "last_error"), "out of reach"));
        expect_text(reported(1 - unplugged, "state"), "up");
        net_heal_all();
        keep_reporting(1 - unplugged, "room/1", 20);
        expect_text(states(A), "");
    }
    expect_text(notices(A), "");
}

SCENARIO(a_replaced_machine_pauses_an_alarm_until_its_old_address_is_forgotten)
{
    start_with_alarm(2, "silent = 10s");
    measure(A, 20);
    machine_cut_power(B);
    disk_erase(B);
    machine_move(B);
    start_broker(B);
    await_cluster();
    world_run_for(UINT64_C(30) * SECOND_MS);
    expect_text(states(A), "");
    expect_that(is_text(reported(A, "state"), "paused") || is_text(reported(B, "state"), "paused"));
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on");
}

SCENARIO(a_spare_that_is_unplugged_for_long_blames_no_device)
{
    start_with_alarm(2, "silent = 30s");
    keep_rooms_reporting(A, A, 1);
    net_isolate(1u << B);
    keep_rooms_reporting(A, A, 7);
    net_heal_all();
    keep_rooms_reporting(A, A, 1);
    expect_text(blamed_rooms(A), "");
    expect_text(notices(A), "on off");
}

SCENARIO(a_long_partition_blames_only_the_device_that_has_died)
{
    start_with_alarm(2, "silent = 30s");
    keep_rooms_reporting(A, A, 1);
    net_isolate(1u << B);
    keep_rooms_reporting(A, B, 7);
    expect_text(blamed_rooms(A), "");
    expect_text(blamed_rooms(B), "");
    expect_text(notices(A), "on");
    expect_text(notices(B), "on");
    keep_rooms_reporting(A, ALL_BROKERS, 1);
    expect_text(blamed_rooms(B), "$alarms/a/room/2");
    net_heal_all();
    keep_rooms_reporting(A, ALL_BROKERS, 1);
    expect_text(blamed_rooms(A), "$alarms/a/room/2");
    expect_text(notices(A), "on on off");
}

SCENARIO(devices_get_their_time_after_their_broker_was_unplugged)
{
    start_with_alarm(2, "silent = 1m");
    keep_rooms_reporting(A, A, 1);
    net_isolate(1u << A);
    world_run_for(UINT64_C(3) * MINUTE_MS);
    net_heal_all();
    world_run_for(MINUTE_MS / 2);
    expect_text(blamed_rooms(A), "");
    keep_rooms_reporting(ALL_BROKERS, A, 1);
    expect_text(blamed_rooms(A), "$alarms/a/room/1");
}

SCENARIO(a_survivor_reports_each_device_if_its_peer_refuses_connections)
{
    start_with_alarm(2, "silent = 20s");
    keep_rooms_reporting(A, A, 1);
    machine_kill(A);
    world_run_for(MINUTE_MS / 2);
    expect_text(sorted(blamed_rooms(B)), "$alarms/a/room/1 $alarms/a/room/2");
    measure(B, 20);
    expect_within(UINT64_C(21) * SECOND_MS, is_text(states(B), "on off on"));
}

SCENARIO(a_survivor_that_gets_no_answer_says_so_until_the_peer_is_forgotten)
{
    start_with_alarm(2, "silent = 20s");
    measure(A, 20);
    machine_cut_power(A);
    world_run_for(UINT64_C(6) * MINUTE_MS);
    expect_text(notices(B), "on");
    expect_that(strstr(listed(B, "message"), "1 topic of room/+"));
    stop_broker(B);
    start_broker(B);
    world_run_for(MINUTE_MS);
    expect_text(reported(B, "state"), "paused");
    expect_text(notices(B), "on");
    expect_http(200, B, text_of("DELETE /cluster/%s:%d", machine_name(A), WORLD_PORT), "");
    world_run_for(MINUTE_MS);
    expect_text(states(B), "on");
    expect_text(notices(B), "on off");
}

SCENARIO(readings_that_are_not_stored_raise_an_alarm_from_any_broker)
{
    start_with_alarm(2, WARM "[topic \"room/#\"]\nstore = no");
    for (uint32_t broker = A; broker <= B; broker++) {
        struct actor *sensor = connects(broker, "client=sensor%u", broker);
        sends(sensor, "PUBLISH topic=room/1 payload={\"t\":31} qos=0");
        sends(sensor, "PUBLISH topic=room/1 payload={\"t\":20} qos=0");
        world_run_for(SECOND_MS);
    }
    expect_text(states(A), "on off on off");
}

SCENARIO(a_silent_field_is_noticed_also_after_a_restart)
{
    start_with_alarm(1, "silent = 20s\nfield = t");
    measure(A, 20);
    keep_reporting(A, "room/2", 1);
    keep_reporting(A, "room/1", 22);
    expect_text(listed(A, "message"), "room/1 has not reported t for 20s.");
    measure(A, 20);
    keep_reporting(A, "room/1", 2);
    restart(A, SECOND_MS);
    keep_reporting(A, "room/1", 25);
    expect_text(states(A), "on off on");
    expect_text(stored(A, "$alarms/a/room/2"), "");
}

SCENARIO(a_field_that_disappears_during_a_takeover_is_missed)
{
    start_with_alarm(2, "silent = 1m\nfield = t");
    uint32_t first = runner(), second = 1 - first;
    measure(first, 20);
    machine_set_sections(second, "");
    machine_reload(second);
    world_run_for(UINT64_C(5) * SECOND_MS);
    stop_broker(first);
    keep_reporting(second, "room/1", 2);
    reload_with(second, section("silent = 1m\nfield = t"));
    keep_reporting(second, "room/1", 70);
    expect_text(states(second), "on");
}

SCENARIO(restarts_do_not_hide_a_silent_field)
{
    start_with_alarm(1, "silent = 1m\nfield = t");
    measure(A, 20);
    for (int i = 0; i < 4; i++) {
        restart(A, SECOND_MS);
        keep_reporting(A, "room/1", 18);
        expect_that(i >= 2 || is_text(states(A), ""));
    }
    expect_text(states(A), "on");
}

/* ---- which reading is the newest ---- */

static void
measure_at(uint32_t broker, int degrees, int64_t minutes)
{
    long long ms = world_wall_ms() + minutes * MINUTE_MS;
    expect_http(201, broker, text_of("POST /topics/room/1\nHearsay-Meta-measured: %lld", ms),
                text_of("{\"t\":%d}", degrees));
    world_run_for(50);
}

SCENARIO(a_late_reading_changes_nothing_even_after_a_restart)
{
    start_with_alarm(1, WARM);
    measure_at(A, 31, -30);
    measure_at(A, 32, -10);
    measure_at(A, 20, -20);
    restart(A, SECOND_MS);
    world_run_for(UINT64_C(5) * SECOND_MS);
    expect_text(states(A), "on");
    measure_at(A, 20, -5);
    expect_text(states(A), "on off");
}

static void
expect_late_reading_to_lose_at_start(const char *options, bool crashes)
{
    start_with_alarm(2, options);
    reload_with(B, "");
    world_run_for(PATIENCE_MS);
    expect_http(201, A, "POST /topics/limit", "30");
    measure_at(A, 31, -30);
    measure_at(A, 32, -10);
    if (crashes) {
        world_run_for(MINUTE_MS); /* the saved position passes the readings */
        machine_kill(A);
    } else {
        stop_broker(A);
    }
    measure_at(B, 20, -20);
    start_broker(A);
    world_run_for(PATIENCE_MS);
    expect_text(states(A), "on");
    measure_at(A, 20, -5);
    expect_text(states(A), "on off");
}

SCENARIO(a_late_reading_that_waits_for_the_start_changes_nothing)
{
    expect_late_reading_to_lose_at_start(WARM, false);
}

SCENARIO(a_late_reading_also_loses_after_a_crash)
{
    expect_late_reading_to_lose_at_start(WARM, true);
}

SCENARIO(a_late_reading_loses_at_the_broker_that_takes_over_after_a_crash)
{
    start_with_alarm(2, WARM);
    uint32_t first = runner(), second = 1 - first;
    measure_at(first, 31, -30);
    measure_at(first, 32, -10);
    world_run_for(MINUTE_MS);
    machine_kill(first);
    measure_at(second, 20, -20);
    world_run_for(MINUTE_MS);
    expect_text(states(second), "on");
    measure_at(second, 20, -5);
    expect_text(states(second), "on off");
}

SCENARIO(a_late_reading_at_the_start_also_loses_with_another_topic)
{
    expect_late_reading_to_lose_at_start("when = value('t') > value_of('limit')", true);
}

SCENARIO(a_time_in_the_future_or_on_one_side_does_not_decide)
{
    start_with_alarm(1, WARM "[topic \"room/#\"]\ntime-field = at");
    measure_at(A, 20, 30);
    measure_at(A, 31, -1);
    expect_http(201, A, "POST /topics/room/1",
                text_of("{\"t\":20,\"at\":%lld}", (long long)world_wall_ms() - 9LL * MINUTE_MS));
    world_run_for(SECOND_MS);
    expect_text(states(A), "on");
    measure(A, 20);
    measure_at(A, 31, -20);
    expect_text(states(A), "on off on");
}

SCENARIO(own_times_decide_after_a_cut)
{
    start_with_alarm(2, WARM);
    net_isolate(1u << A);
    world_run_for(PATIENCE_MS);
    measure_at(A, 31, -1);
    for (int i = 0; i < 20; i++)
        measure_at(B, i % 2 ? 20 : 31, -5);
    net_heal_all();
    world_run_for(MINUTE_MS);
    expect_text(listed(A, "topic"), "room/1");
    expect_text(listed(B, "topic"), "room/1");
}

/* ---- reminders and mutes ---- */

SCENARIO(repeat_reminds_at_its_pace_also_across_a_restart)
{
    start_with_alarm(1, WARM "repeat = 1m\nmessage = 'at ' || text('t')");
    measure(A, 31);
    const char *since = listed(A, "since");
    world_run_for(MINUTE_MS / 2);
    measure(A, 35);
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on on");
    expect_http(201, A, "POST /topics/room/1", "no news");
    restart(A, SECOND_MS);
    world_run_for(MINUTE_MS / 4);
    expect_text(states(A), "on on");
    world_run_for(MINUTE_MS / 4);
    expect_text(states(A), "on on on");
    expect_text(listed(A, "since"), since);
    expect_text(listed(A, "message"), "at 35");
    measure(A, 20);
    world_run_for(UINT64_C(2) * MINUTE_MS);
    expect_text(states(A), "on on on off");
}

SCENARIO(a_mute_holds_at_all_brokers_and_the_alarm_notifies_afterwards)
{
    start_with_alarm(2, WARM);
    uint32_t first = runner(), second = 1 - first;
    expect_http(200, second, "POST /alarms/a/mute?for=1m&topic=room/1", "");
    world_run_for(100);
    measure(first, 31);
    expect_http(201, first, "POST /topics/room/2", "{\"t\":31}");
    stop_broker(first);
    world_run_for(MINUTE_MS * 3 / 4);
    expect_text(states(second), "");
    expect_text(listed(second, "topic"), "room/2");
    world_run_for(MINUTE_MS);
    expect_text(states(second), "on");
}

SCENARIO(a_mute_stops_reminders_but_not_the_end_of_an_alarm)
{
    start_with_alarm(1, WARM "repeat = 30s");
    measure(A, 31);
    expect_http(200, A, "POST /alarms/a/mute?for=1h", "");
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on");
    expect_http(200, A, "DELETE /alarms/a/mute", "");
    world_run_for(UINT64_C(2) * SECOND_MS);
    expect_text(states(A), "on on");
    expect_http(200, A, "POST /alarms/a/mute?for=5s", "");
    restart(A, UINT64_C(6) * SECOND_MS);
    world_run_for(UINT64_C(5) * SECOND_MS);
    expect_text(states(A), "on on on");
    expect_http(200, A, "POST /alarms/a/mute?for=5s", "");
    measure(A, 20);
    measure(A, 31);
    measure(A, 20);
    world_run_for(MINUTE_MS);
    expect_text(states(A), "on on on off");
}

SCENARIO(the_brokers_own_alarms_can_be_muted)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "self-alarms", "yes");
    start_cluster(2);
    expect_http(200, A, "POST /alarms/hearsay/mute?for=70s", "");
    machine_kill(B);
    world_run_for(MINUTE_MS);
    expect_text(listed(A, "alarm"), "");
    world_run_for(MINUTE_MS / 4);
    expect_text(listed(A, "alarm"), "hearsay");
}

/* ---- other topics ---- */

static void
set_limit(const char *body)
{
    expect_http(201, A, "POST /topics/limit", body);
    world_run_for(50);
}

SCENARIO(a_condition_is_judged_when_either_topic_changes)
{
    start_with_alarm(1, "when = value('t') > value_of('limit', 'max')");
    measure(A, 25);
    expect_text(reported(A, "watched_topics"), "1");
    set_limit("{\"max\":20}");
    expect_text(states(A), "on");
    set_limit("{\"battery\":9}");
    measure(A, 15);
    expect_text(states(A), "on off");
    measure(A, 5);
    set_limit("{\"max\":10}");
    machine_cut_power(A);
    start_broker(A);
    world_run_for(UINT64_C(10) * SECOND_MS);
    expect_text(states(A), "on off");
    set_limit("{\"max\":1}");
    expect_text(states(A), "on off on");
    expect_http(200, A, "DELETE /topics/limit", "");
    measure(A, 0);
    expect_text(states(A), "on off on");
}

SCENARIO(a_message_without_the_field_does_not_hide_the_last_reading)
{
    start_with_alarm(1, "when = text_of('limit') = 'ON' AND value('t') > 30");
    set_limit("OFF");
    measure(A, 31);
    keep_reporting(A, "room/1", 2);
    set_limit("ON");
    expect_text(states(A), "on");
    set_limit("OFF");
    expect_http(200, A, "DELETE /topics/room/1", "");
    keep_reporting(A, "room/1", 2);
    set_limit("ON");
    expect_text(listed(A, "topic"), "");
}

SCENARIO(a_default_for_a_missing_field_replaces_the_last_reading)
{
    start_with_alarm(1, "when = ifnull(value('t'), 0) > value_of('limit')");
    set_limit("40");
    measure(A, 31);
    keep_reporting(A, "room/1", 1);
    set_limit("30");
    expect_text(states(A), "");
}

SCENARIO(a_deletion_covers_the_states_that_quote_the_topic)
{
    start_with_alarm(1, "when = value('t') > value_of('limit', 'max')\n"
                        "message = text_of('limit', 'by')");
    set_limit("{\"max\":30,\"by\":\"secret\"}");
    measure(A, 31);
    expect_text(listed(A, "message"), "secret");
    expect_http(200, A, "DELETE /topics/limit", "");
    world_run_for(PATIENCE_MS);
    expect_that(!strstr(stored(A, "$alarms/a/room/1"), "secret"));
    expect_text(listed(A, "topic"), "room/1");
    set_limit("{\"max\":40}");
    set_limit("{\"max\":30,\"by\":\"public\"}");
    expect_text(listed(A, "message"), "public");
}

/* The new runner gets its peer's position, but the state behind the pictures comes much later. */
SCENARIO(a_position_that_is_ahead_of_the_log_hides_no_state)
{
    start_with_alarm(2, WARM);
    reload_with(B, "");
    world_run_for(MINUTE_MS);
    net_isolate(1u << B);
    struct actor *camera = connects(A, "client=camera");
    for (int i = 0; i < 200; i++)
        publishes(camera, "topic=picture payload=x pad=60000 qos=1");
    measure(A, 35);
    expect_within(PATIENCE_MS, is_text(states(A), "on"));
    world_run_for(MINUTE_MS);
    net_heal_all();
    net_delay(A, B, 200);
    expect_within(PATIENCE_MS, *query(B, "SELECT 1 FROM log WHERE topic = 'picture'") != '\0');
    world_run_for(UINT64_C(3) * SECOND_MS);
    machine_kill(A);
    reload_with(B, section(WARM));
    world_run_for(MINUTE_MS);
    for (int i = 0; i < 300; i++) /* the next reading has to be the newer one */
        expect_http(201, B, "POST /topics/other", "x");
    measure(B, 20);
    expect_text(states(B), "");
    net_heal_all();
    machine_set_sections(A, "");
    start_broker(A);
    world_run_for(MINUTE_MS);
    expect_text(states(B), "on off");
}

/* The alarm would take the state that the other one has lost for its own, and would restart all its
 * timers after its first state. */
SCENARIO(an_earlier_loss_of_another_section_delays_no_alarm)
{
    open_cluster(1, false);
    machine_set_sections(A, "[alarm quiet]\ntopic = door/+\nsilent = 10s\n"
                            "[alarm slow]\ntopic = t\nwhen = value() > 30\nfor = 2s\n");
    start_cluster(1);
    world_run_for(UINT64_C(5) * SECOND_MS);
    expect_http(201, A, "POST /topics/t", "35");
    world_run_for(1900);
    disk_set_failing(A, 100);
    world_run_for(200);
    disk_set_failing(A, 0);
    world_run_for(PATIENCE_MS);

    expect_http(201, A, "POST /topics/door/1", "open");
    world_run_for(UINT64_C(2) * SECOND_MS);
    expect_http(201, A, "POST /topics/door/2", "open");
    world_run_for(UINT64_C(11) * SECOND_MS);
    expect_that(strstr(retained(A, "$alarms/quiet/door/2"), "\"on\""));
}

/* B learns from a comparison of records that A has lost the section, long before it gets A's state.
 */
SCENARIO(a_removal_that_is_ahead_of_the_log_ends_all_states)
{
    start_with_alarm(2, WARM);
    world_run_for(UINT64_C(5) * SECOND_MS);
    net_isolate(1u << B);
    struct actor *camera = connects(A, "client=camera");
    for (int i = 0; i < 200; i++)
        publishes(camera, "topic=picture payload=x pad=60000 qos=1");
    measure(A, 35);
    expect_within(PATIENCE_MS, is_text(states(A), "on"));
    reload_with(A, "");
    world_run_for(MINUTE_MS);
    net_heal_all();
    net_delay(A, B, 200);
    expect_within(PATIENCE_MS, *query(B, "SELECT 1 FROM log WHERE topic = 'picture'") != '\0');
    world_run_for(UINT64_C(3) * SECOND_MS);
    reload_with(B, "");
    world_run_for(SECOND_MS);
    expect_text(states(B), "");
    net_heal_all();
    world_run_for(PATIENCE_MS);
    expect_text(states(B), "on off");
}

SCENARIOS_MAIN
