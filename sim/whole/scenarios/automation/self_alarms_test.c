/* The broker's own alarms while brokers stop, the network is cut, and disks fill up. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

#include <stdio.h>
#include <string.h>

enum { MINUTE_MS = 60000 };

static void
start_watched(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "self-alarms", "yes");
    start_cluster(brokers);
    world_run_for(PATIENCE_MS);
}

/* Returns the states of all subjects that end with `suffix`. */
static const char *
states(uint32_t broker, const char *suffix)
{
    return query(broker,
                 "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE kind IN ('message', 'late') "
                 "AND topic GLOB '$alarms/hearsay/*%s' ORDER BY lamport, id",
                 suffix);
}

static const char *
first_alarm(uint32_t broker)
{
    return member_of(http_begin(broker, "GET /alarms", ""), "alarms.0.topic");
}

static void
restart(uint32_t broker)
{
    stop_broker(broker);
    start_broker(broker);
    world_run_for(MINUTE_MS);
}

SCENARIO(restarts_raise_no_alarm)
{
    start_watched(2);
    restart(A);
    restart(B);
    expect_text(states(A, ""), "");
}

SCENARIO(a_dead_broker_is_reported_once_by_all_others)
{
    start_watched(3);
    machine_kill(A);
    world_run_for(MINUTE_MS);
    expect_text(states(B, "/gone"), "on");
    start_broker(A);
    world_run_for(MINUTE_MS);
    expect_text(states(A, ""), "on off");
}

SCENARIO(a_restart_of_the_last_broker_does_not_end_the_alarm)
{
    start_watched(2);
    machine_kill(B);
    world_run_for(MINUTE_MS);
    restart(A);
    expect_text(states(A, ""), "on");
}

SCENARIO(the_alarms_of_both_sides_end_after_a_cut)
{
    start_watched(2);
    net_isolate(1u << A);
    world_run_for(MINUTE_MS);
    expect_text(states(A, "/gone"), "on");
    expect_text(states(B, "/gone"), "on");
    net_heal_all();
    world_run_for(MINUTE_MS);
    expect_text(states(A, ""), "on on off off");
    expect_text(first_alarm(B), "");
}

SCENARIO(a_peer_reports_a_broker_that_cannot_write)
{
    start_watched(2);
    disk_set_full(B, true);
    world_run_for(MINUTE_MS);
    expect_text(states(A, "/gone"), "on");
    disk_set_full(B, false);
    world_run_for(MINUTE_MS);
    expect_text(first_alarm(A), "");
}

SCENARIO(a_restart_beside_a_full_disk_gives_no_all_clear)
{
    start_watched(2);
    disk_set_full(B, true);
    world_run_for(MINUTE_MS);
    for (uint64_t down_ms = 0; down_ms <= 10000; down_ms += 10000) {
        stop_broker(A);
        world_run_for(down_ms);
        start_broker(A);
        world_run_for(MINUTE_MS);
        expect_text(member_of(http_begin(B, "GET /cluster", ""), "connectors.0.state"), "standby");
        expect_that(!strstr(states(A, ""), "off"));
    }
    disk_set_full(B, false);
    world_run_for(MINUTE_MS);
    expect_text(states(A, "/gone"), "on off");
    expect_that(!strstr(states(A, "/disk"), "off on"));
    expect_text(first_alarm(A), "");
}

SCENARIO(a_lone_broker_tells_subscribers_of_its_full_disk)
{
    start_watched(1);
    struct actor *phone = connects(A, "client=phone");
    subscribes(phone, "filter=$alarms/hearsay/+/brokers/+/disk");
    disk_set_full(A, true);
    receives(phone, "PUBLISH");
    disk_set_full(A, false);
    expect_within(MINUTE_MS, is_text(states(A, "/disk"), "on off"));
}

SCENARIO(a_bridge_that_stays_down_is_reported_until_the_option_is_off)
{
    start_watched(2);
    machine_set_sections(B, "[bridge \"hub\"]\nurl = mqtt://127.0.0.1:9\nout = t\ntimeout = 2s\n");
    machine_reload(B);
    world_run_for(MINUTE_MS);
    expect_text(first_alarm(A), "$SYS/sections/bridge/hub");
    machine_set_option(ALL_BROKERS, "self-alarms", "no");
    machine_reload(A);
    machine_reload(B);
    world_run_for(MINUTE_MS);
    expect_text(states(A, ""), "on off");
}

static int endpoint_status;

static struct web_answer
serve_slowly(const struct web_request *request)
{
    (void)request;
    return (struct web_answer){.status = endpoint_status, .delay_ms = 2000};
}

static const char *posted_states = "";

static struct web_answer
note_state(const struct web_request *request)
{
    posted_states = text_of("%s%s", posted_states,
                            str_holds(request->body, STR("\"state\":\"on\"")) ? "+" : "-");
    return (struct web_answer){.status = 200};
}

/* The sensor's readings wait for the disk, but the alarm must not. */
SCENARIO(a_lone_broker_tells_the_phone_of_its_hanging_disk)
{
    start_watched(1);
    web_set_handler(note_state);
    machine_set_sections(A, "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\n");
    machine_reload(A);
    struct actor *sensor = connects(A, "client=sensor clean=1");
    world_run_for(PATIENCE_MS);
    disk_set_hanging(A, true);
    sends(sensor, "PUBLISH topic=t payload=1 qos=1");
    expect_within(MINUTE_MS, is_text(posted_states, "+"));
    expect_text(member_of(http_begin(A, "GET /alarms", ""), "alarms.0.state"), "on");
    sends(sensor, "PUBLISH topic=t payload=2");
    world_run_for(UINT64_C(2) * MINUTE_MS);
    expect_text(posted_states, "+");
    expect_that(!strstr(body_of(http_begin(A, "GET /cluster", "")), "readings are lost"));

    disk_set_hanging(A, false);
    world_run_for(MINUTE_MS);
    expect_text(states(A, ""), "on off");
    expect_text(strrchr(posted_states, '+'), "+-");
    expect_text(stored(A, "t"), "1 2");
    expect_number(read_metric(A, "unstored_total"), 0);
}

static void
start_with_failing_hook(uint32_t brokers, int status)
{
    start_watched(brokers);
    endpoint_status = status;
    web_set_handler(serve_slowly);
    machine_set_sections(ALL_BROKERS, "[hook \"door\"]\ntopic = t\nurl = http://web/\n"
                                      "attempts = 2\nreject-status = 400\n");
    for (uint32_t broker = A; broker < brokers; broker++)
        machine_reload(broker);
    world_run_for(PATIENCE_MS);
    expect_http(201, A, "POST /topics/t", "1");
    world_run_for(MINUTE_MS);
    expect_text(states(A, "/door"), "on");
}

static void
expect_hook_to_recover(uint32_t broker)
{
    expect_text(states(broker, "/door"), "on");
    endpoint_status = 200;
    expect_http(201, broker, "POST /topics/t", "2");
    world_run_for(MINUTE_MS);
    expect_text(states(broker, "/door"), "on off");
    expect_that(strstr(retained(broker, "$alarms/hearsay/$SYS/sections/hook/door"),
                       "The hook door has stopped failing."));
}

SCENARIO(a_failing_hook_stays_reported_through_a_reload_and_a_restart)
{
    start_with_failing_hook(1, 500);
    machine_reload(A);
    world_run_for(MINUTE_MS);
    restart(A);
    expect_hook_to_recover(A);
}

SCENARIO(a_failing_hook_stays_reported_when_another_broker_takes_over)
{
    start_with_failing_hook(2, 500);
    restart(A);
    restart(B);
    machine_kill(A);
    world_run_for(UINT64_C(2) * MINUTE_MS);
    expect_hook_to_recover(B);
}

SCENARIO(a_hook_whose_endpoint_rejects_every_message_is_reported)
{
    start_with_failing_hook(1, 400);
    expect_hook_to_recover(A);
}

SCENARIO(a_hook_that_has_worked_is_reported_after_three_dead_letters_in_a_row)
{
    start_with_failing_hook(1, 400);
    expect_hook_to_recover(A);
    endpoint_status = 400;
    for (int i = 0; i < 3; i++) {
        expect_text(states(A, "/door"), "on off");
        expect_http(201, A, "POST /topics/t", "3");
        world_run_for(MINUTE_MS);
    }
    expect_text(states(A, "/door"), "on off on");
    endpoint_status = 200;
    expect_http(201, A, "POST /topics/t", "4");
    world_run_for(MINUTE_MS);
    expect_text(states(A, "/door"), "on off on off");
}

SCENARIOS_MAIN

SCENARIO(refused_points_and_a_full_file_raise_the_alarm)
{
    open_cluster(1, false);
    machine_set_option(A, "self-alarms", "yes");
    machine_set_option(A, "readings", "10y");
    start_cluster(1);
    char line[600];
    snprintf(line, sizeof line, "m,tag=%0512d v=1", 0); /* too long for a topic */
    expect_http(400, A, "POST /write?db=home", line);
    expect_within(PATIENCE_MS, is_text(states(A, "/statistics"), "on"));
    restart(A);
    expect_text(states(A, "/statistics"), "on off");
    stop_broker(A);
    disk_erase(A);
    machine_set_option(A, "statistics-bytes", "64K");
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(states(A, "/statistics"), "on"));
}
