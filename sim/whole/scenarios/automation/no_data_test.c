/* Broken if an alarm stays off while its sensor is dead, or blames a sensor that is alive. */
#include "sim/whole/scenarios/kit.h"

#include <stdio.h>
#include <string.h>

#define WARM "topic = room/+\nwhen = value('t') > 30\n"
#define WATCHFUL WARM "no-data = 20s\n"
#define COLD "{\"t\":20}"
#define HOT "{\"t\":35}"
#define DEAD "{\"t\":\"nan\"}"
#define BATTERY "{\"battery\":80}"

static void
pass_seconds(uint64_t seconds)
{
    world_run_for(seconds * 1000);
}

static void
start_with_alarm(uint32_t brokers, const char *options)
{
    open_cluster(brokers, false);
    machine_set_sections(ALL_BROKERS, text_of("[alarm a]\n%s\n", options));
    start_cluster(brokers);
    pass_seconds(5);
}

/* Publishes the body every 2 s.  Header lines may follow the topic. */
static void
report(const char *topic, const char *body, int seconds)
{
    for (int i = 0; i < seconds; i += 2) {
        hang_up(expect_http(201, A, text_of("POST /topics/%s", topic), body));
        pass_seconds(2);
    }
}

static void
restart(void)
{
    stop_broker(A);
    pass_seconds(60);
    start_broker(A);
    await_cluster();
    pass_seconds(1);
}

/* Returns the reason or else the state of each message, with a "+" for a reminder. */
static const char *
states(void)
{
    return query(A,
                 "SELECT ifnull(b ->> 'reason', b ->> 'state') || iif(b ->> 'reminder', '+', '') "
                 "FROM (SELECT CAST(body AS TEXT) AS b FROM log WHERE kind IN ('message', "
                 "'late') AND topic GLOB '$alarms/a/room/*' ORDER BY lamport, id)");
}

static const char *
reported(uint32_t broker, const char *key)
{
    return member_of(http_begin(broker, "GET /cluster", ""), text_of("connectors.0.%s", key));
}

static bool
says(const char *words)
{
    return strstr(retained(A, "$alarms/a/room/1"), words);
}

static void
change_alarm(const char *options)
{
    machine_set_sections(A, text_of("[alarm a]\n%s\n", options));
    machine_reload(A);
}

SCENARIO(no_word_for_a_missing_value_is_fresh)
{
    static const char *const bodies[] = {
        DEAD,         BATTERY, "{\"t\":null}", "{\"t\":\"Unavailable\"}", "{\"t\":\"unknown\"}",
        "{\"t\":NaN}"};
    start_with_alarm(1, WATCHFUL
                     "[alarm b]\ntopic = room/+\nwhen = text('t') IS 'hot'\nno-data = 20s\n"
                     "[alarm c]\ntopic = room/+\nsilent = 20s\nfield = t");
    report("room/2", BATTERY, 2);
    for (size_t i = 0; i < 2 * (sizeof bodies / sizeof *bodies); i++) {
        report("room/1", i % 2 ? bodies[i / 2] : COLD, 22);
        for (const char *name = strstr(bodies[i / 2], "unknown") ? "ab" : "abc"; *name; name++)
            expect_number(read_metric(A, text_of("alarms_on{name=\"%c\"}", *name)), i % 2);
    }
    expect_that(strstr(retained(A, "$alarms/a/room/1"), "room/1 has had no fresh value for 20s."));
}

SCENARIO(a_device_that_says_unknown_is_not_silent)
{
    start_with_alarm(1, "topic = room/+\nsilent = 20s\nfield = t");
    report("room/1", COLD, 2);
    report("room/1", "{\"t\":\"unknown\"}", 30);
    report("room/1", "{\"t\":\"Unknown\"}", 30);
    expect_text(states(), "");
    report("room/1", "{\"t\":\"unavailable\"}", 22);
    expect_number(read_metric(A, "alarms_on{name=\"a\"}"), 1);
    report("room/1", "{\"t\":\"unknown\"}", 2);
    expect_number(read_metric(A, "alarms_on{name=\"a\"}"), 0);
}

SCENARIO(the_condition_decides_again_when_values_return)
{
    start_with_alarm(1, WATCHFUL "until = value('t') < 28\nfor = 5s");
    report("room/1", DEAD, 22);
    report("room/1", "{\"t\":29}", 2);
    expect_that(strstr(retained(A, "$alarms/a/room/1"), "again."));
    report("room/1", HOT, 2);
    report("room/1", DEAD, 22);
    restart();
    expect_text(states(), "no-data off on no-data");
    report("room/1", "{\"t\":29}", 2);
    expect_that(!strstr(retained(A, "$alarms/a/room/1"), "no fresh value"));
    report("room/1", COLD, 2);
    expect_text(states(), "no-data off on no-data on off");
}

SCENARIO(restarts_neither_hide_nor_invent_missing_values)
{
    start_with_alarm(1, WARM "no-data = 1m");
    report("room/1", COLD, 2);
    for (int i = 0; i < 4; i++) {
        restart();
        report("room/1", BATTERY, 16);
        expect_that(i >= 2 || is_text(states(), ""));
    }
    expect_text(states(), "no-data");
}

SCENARIO(a_reading_whose_own_time_stands_still_is_not_fresh)
{
    start_with_alarm(1, WATCHFUL);
    const long long now_ms = world_wall_ms();
    for (int i = 0; i < 24; i++) {
        report(text_of("room/1\nHearsay-Meta-measured: %lld", now_ms - i % 2), COLD, 2);
        if (i == 15)
            restart();
    }
    expect_text(states(), "no-data");
    report("room/1\nHearsay-Meta-measured: 2001-01-01T00:00:00Z", COLD, 22);
    expect_text(states(), "no-data off no-data");
}

SCENARIO(another_topic_of_the_condition_does_not_stand_in_for_the_sensor)
{
    start_with_alarm(1, "topic = room/+\nwhen = value('t') > value_of('limit')\nno-data = 20s");
    report("limit", "30", 2);
    report("room/1", COLD, 2);
    for (int i = 0; i < 12; i++)
        report("limit", i % 2 ? "31" : "32", 2);
    report("room/1", HOT, 2);
    expect_text(states(), "no-data on");
    report("limit", "unavailable", 2);
    report("room/1", COLD, 22);
    expect_that(says("room/1 cannot be checked, because limit has no value."));
    expect_text(reported(A, "topics_without_value"), "1");
}

SCENARIO(a_living_device_keeps_the_last_value_fresh)
{
    start_with_alarm(1, "topic = room/1\nwhen = value('t') > 30\nno-data = 20s\ndevice = room/#");
    report("room/1", COLD, 2);
    report("room/1", BATTERY, 24);
    report("room/uptime", "7", 24);
    restart();
    pass_seconds(12);
    expect_text(states(), "");
    report("room/LWT", "Offline", 12);
    report("room/uptime", "7", 2);
    expect_text(states(), "no-data off");
    report("room/1", DEAD, 2);
    report("room/1", BATTERY, 22);
    restart();
    report("room/uptime", "7", 2);
    expect_text(states(), "no-data off no-data");
}

SCENARIO(a_named_topic_is_missed_without_any_message_until_the_option_goes)
{
    start_with_alarm(1, "topic = room/1\nwhen = value('t') > 30\nno-data = 20s");
    pass_seconds(10);
    expect_text(states(), "");
    pass_seconds(10);
    restart();
    expect_text(states(), "no-data");
    change_alarm(WARM);
    expect_within(PATIENCE_MS, is_text(states(), "no-data off"));
    expect_that(says("no longer waits for values from room/1."));
}

SCENARIO(only_missing_values_and_their_end_are_marked_as_an_outage)
{
    start_with_alarm(1, "topic = room/1\nwhen = value('t') > 30\nno-data = 20s\ntitle = Attic");
    report("room/1", DEAD, 22);
    expect_that(strstr(retained(A, "$alarms/a/room/1"), "Attic has had no fresh value for 20s."));
    report("room/1", COLD, 2);
    expect_that(strstr(retained(A, "$alarms/a/room/1"), "Attic is reporting again."));
    report("room/1", DEAD, 22);
    report("room/1", HOT, 2);
    report("room/1", COLD, 2);
    expect_text(query(A, "SELECT instr(CAST(headers AS TEXT), 'alarm-outage') > 0 FROM log "
                         "WHERE topic = '$alarms/a/room/1' ORDER BY lamport"),
                "1 1 1 0 0");
}

SCENARIO(missing_values_follow_mutes_reminders_and_retirement)
{
    start_with_alarm(1, WATCHFUL "repeat = 10s");
    expect_http(200, A, "POST /alarms/a/mute?for=30s", "");
    report("room/1", DEAD, 28);
    expect_text(states(), "");
    pass_seconds(16);
    expect_text(states(), "no-data no-data+");
    restart();
    report("room/1\nHearsay-Retain: 1", "", 2);
    report("room/2", COLD, 2);
    expect_http(200, A, "DELETE /topics/room/2", "");
    pass_seconds(30);
    restart();
    pass_seconds(30);
    expect_text(states(), "no-data no-data+ no-data+ off");
}

SCENARIO(an_unplugged_broker_misses_no_values)
{
    start_with_alarm(2, WATCHFUL);
    report("room/1", COLD, 2);
    net_isolate(1u << B);
    report("room/1?acks=1", COLD, 60);
    expect_text(reported(B, "state"), "paused");
    report("room/1?acks=1", DEAD, 22);
    net_heal_all();
    pass_seconds(60);
    expect_text(states(), "no-data");
}

/* B counts as stalling for 10 s after its last stall, but is heard in that time. */
SCENARIO(a_member_that_has_stopped_stalling_delays_no_alarm)
{
    start_with_alarm(2, WATCHFUL);
    for (int i = 0; i < 5; i++) {
        machine_resume(B);
        report("room/1?acks=1", COLD, 2);
        machine_pause(B);
        pass_seconds(7);
    }
    machine_resume(B);
    report("room/1?acks=1", DEAD, 24);
    expect_text(states(), "no-data");
}

SCENARIO(without_the_option_only_the_status_tells)
{
    char since[40] = "";
    start_with_alarm(1, WARM);
    report("room/1", COLD, 2);
    snprintf(since, sizeof since, "%s", reported(A, "last_value_time"));
    expect_text(reported(A, "topics_without_value"), "0");
    report("room/1", DEAD, 30);
    report("room/2", COLD, 2);
    restart();
    expect_text(reported(A, "no_value_since"), since);
    expect_text(reported(A, "topics_without_value"), "1");
    expect_text(states(), "");
}

SCENARIO(a_living_device_does_not_stand_in_for_the_first_value)
{
    start_with_alarm(1, "topic = room/1\nwhen = value('t') > 30\nno-data = 20s\ndevice = room/#");
    report("room/uptime", "7", 10);
    expect_text(reported(A, "topics_without_value"), "1");
    report("room/1", BATTERY, 12);
    expect_that(says("make the sensor report once."));
    report("room/1", COLD, 2);
    report("room/1", BATTERY, 24);
    expect_text(states(), "no-data off");
}

SCENARIO(the_status_names_a_living_device_of_a_wildcard_that_has_had_no_value)
{
    start_with_alarm(1, WATCHFUL "device = room/+");
    report("room/1", BATTERY, 24);
    report("room/2", COLD, 2);
    report("room/1", BATTERY, 2);
    expect_text(reported(A, "topics_without_value"), "1");
    expect_text(states(), "");
}

SCENARIO(neither_a_dead_sensor_nor_a_pending_breach_is_called_normal)
{
    start_with_alarm(
        1, "topic = room/1\nwhen = text() = 'leak'\nno-data = 20s\nfor = 5s\ntitle = Sink");
    pass_seconds(20);
    report("room/1", "leak", 2);
    expect_that(says("Sink is reporting again, but"));
    report("room/1", "leak", 6);
    expect_that(says("is on for Sink"));
    report("room/1", "-nan", 2); /* as printf() writes it */
    report("room/1", "unavailable", 20);
    expect_text(states(), "no-data off on no-data");
}

SCENARIO(the_option_finds_a_probe_that_died_before_it_was_added)
{
    start_with_alarm(1, WARM);
    report("room/1", COLD, 2);
    report("room/1", BATTERY, 2);
    restart();
    change_alarm(WATCHFUL);
    report("room/1", BATTERY, 24);
    expect_text(states(), "no-data");
}

static const char *
missing_topics(void)
{
    return query(A, "SELECT substr(topic, 11) FROM retained WHERE topic GLOB '$alarms/a/*' AND "
                    "CAST(body AS TEXT) ->> 'reason' = 'no-data' ORDER BY topic");
}

/* Room 2 never had the field, room 3 was retired, and room 4 was deleted. */
SCENARIO(a_new_wildcard_finds_a_probe_that_already_omits_its_field)
{
    start_with_alarm(1, "topic = other\nwhen = value('t') > 30");
    report("room/1", HOT, 2);
    report("room/3", COLD, 2);
    report("room/3\nHearsay-Retain: 1", "", 2);
    report("room/4", COLD, 2);
    expect_http(200, A, "DELETE /topics/room/4", "");
    for (int room = 1; room <= 4; room++)
        report(text_of("room/%d", room), BATTERY, 2);
    restart();
    change_alarm(WATCHFUL);
    pass_seconds(24);
    expect_text(missing_topics(), "room/1");
    restart();
    report("room/1", COLD, 24);
    expect_text(states(), "no-data off");
}

SCENARIO(another_field_has_other_probes_but_another_bound_has_not)
{
    start_with_alarm(1, WATCHFUL);
    report("room/1", COLD, 2);
    report("room/2", "{\"h\":50}", 2);
    report("room/1", BATTERY, 2);
    report("room/2", BATTERY, 20);
    change_alarm("topic = room/+\nwhen = value('t') > 40 OR value('t') < 0\nno-data = 20s");
    pass_seconds(24);
    expect_text(states(), "no-data");
    change_alarm("topic = room/+\nwhen = value('h') > 80\nno-data = 20s");
    pass_seconds(24);
    expect_text(missing_topics(), "room/2");
    restart();
    pass_seconds(24);
    expect_text(states(), "no-data off no-data");
}

/* The alarms take turns to search, and each reload removes the one whose turn is first. */
SCENARIO(searches_go_on_when_other_alarms_are_removed)
{
    start_with_alarm(1, "topic = other\nwhen = value('t') > 30");
    report("room/1", COLD, 2);
    report("room/1", BATTERY, 2);
    restart();
    disk_set_slow(A, 200, 0);
    for (int first = 0; first < 20; first++) {
        const char *sections = "";
        for (int i = first; i < first + 5; i++)
            sections = text_of("%s[alarm b%d]\n" WATCHFUL, sections, i);
        machine_set_sections(A, sections);
        machine_reload(A);
        world_run_for(20 * (uint64_t)first + 1);
    }
    pass_seconds(30);
    expect_text(query(A, "SELECT count(*) FROM retained WHERE topic GLOB '$alarms/b*'"), "5");
}

SCENARIO(a_stuck_clock_hides_no_breach)
{
    start_with_alarm(1, WATCHFUL "for = 3s\nmessage = Too warm.");
    for (int i = 0; i < 4; i++) {
        report("room/1\nHearsay-Meta-measured: 2001-01-01T00:00:00Z", i % 2 ? HOT : COLD, 22);
        expect_that(says("Too warm. room/1 has had no fresh value") == i % 2);
    }
    restart();
    expect_text(states(), "no-data no-data no-data no-data");
}

/* The alarms take turns to scan, and the reload removes some that wait for theirs. */
SCENARIO(many_alarms_start_together_on_a_slow_disk)
{
    static char sections[4000];
    size_t      bytes = 0;
    start_with_alarm(1, WARM);
    report("room/1", DEAD, 2);
    disk_set_slow(A, 200, 0);
    for (int i = 10; i < 50; i++)
        bytes += (size_t)sprintf(sections + bytes, "[alarm b%d]\n" WATCHFUL, i);
    for (size_t half = 0; half < 2; half++) {
        machine_set_sections(A, sections + half * bytes / 2);
        machine_reload(A);
        world_run_for(50);
    }
    pass_seconds(30);
    expect_text(query(A, "SELECT count(*) FROM retained WHERE topic GLOB '$alarms/b*'"), "20");
}

SCENARIOS_MAIN
