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

SCENARIOS_MAIN
