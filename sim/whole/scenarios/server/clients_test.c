/* An operator can list the clients of all brokers, and can disconnect any of them. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

/* Returns a member of the session of the client "lamp", as this broker reports it. */
static const char *
lamp_member(uint32_t broker, const char *name)
{
    return member_of(expect_http(200, broker, "GET /sessions?all=1&ended=1&client=lamp", ""),
                     text_of("sessions.0.%s", name));
}

/* A part that ends within or between two brokers would skip or repeat a client. */
SCENARIO(the_parts_list_each_client_once)
{
    start_cluster(3);
    for (uint32_t i = 0; i < 6; i++)
        connects(i < 2 ? A : C, "client=%u", i);
    disconnects(connects(A, "client=ended"));
    struct actor *moved = connects(A, "client=moved expiry=60");
    reconnects(moved, B, "present=1");
    for (uint32_t limit = 1; limit <= 9; limit++) {
        const char *found = "", *from = "0";
        for (uint32_t asked = 0; !is_text(from, "null"); asked++) {
            struct request *part = expect_http(
                200, asked % 3,
                text_of("GET /sessions?all=1&ended=1&limit=%u&from=%s", limit, from), "");
            for (uint32_t i = 0; *member_of(part, text_of("sessions.%u.client", i)); i++) {
                expect_that(i < limit);
                found = text_of("%s%s%s", found, *found ? " " : "",
                                member_of(part, text_of("sessions.%u.client", i)));
            }
            from = member_of(part, "next");
        }
        expect_text(sorted(found), "0 1 2 3 4 5 ended moved");
    }
}

/* The backlog would count the messages of other topics, or claim to be exact when it is not. */
SCENARIO(the_backlog_counts_what_matches)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=lamp/+ qos=1");
    expect_text(lamp_member(B, "backlog"), "0");
    disconnects(lamp);
    for (int i = 0; i < 3; i++) {
        expect_http(201, A, "POST /topics/lamp/set", "on");
        expect_http(201, A, "POST /topics/other", "x");
    }
    expect_text(lamp_member(B, "backlog"), "3");
    expect_text(lamp_member(B, "backlog_at_most"), "");

    stop_broker(A);
    start_broker(A);
    await_cluster();
    expect_text(lamp_member(B, "backlog_at_most"), "true");
}

/* A kick would need a direct link, lose the session, or leave the device "online". */
SCENARIO(a_kick_crosses_a_neighbour)
{
    start_cluster(3);
    struct actor *lamp =
        connects(C, "client=lamp expiry=3600 will_topic=state will_payload=offline will_qos=1");
    net_cut(A, C);
    net_cut(C, A);
    world_run_for(15000);
    expect_text(member_of(expect_http(200, A, "DELETE /sessions/lamp", ""), "disconnected"),
                "true");
    receives(lamp, "DISCONNECT reason=0x98");
    expect_within(5000, is_text(stored(A, "state"), "offline"));
    expect_text(lamp_member(A, "left_reason"), "kicked");
    reconnects(lamp, C, "present=1");
}

/* An ended session would come back from its records, from a lent copy, or from the disk. */
SCENARIO(an_ended_session_stays_ended)
{
    start_cluster(3);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    struct actor *plug = connects(B, "client=plug expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    subscribes(plug, "filter=t qos=1");
    stop_broker(B);
    start_broker(B);
    await_cluster();
    reconnects(lamp, B, "present=1");
    expect_http(200, C, "DELETE /sessions/lamp?end=1", "");
    expect_http(200, C, "DELETE /sessions/plug?end=1", "");
    expect_http(404, C, "DELETE /sessions/lamp", "");
    world_run_for(1000);
    machine_kill(B);
    reconnects(lamp, A, "present=0");
    start_broker(B);
    await_cluster();
    reconnects(plug, B, "present=0");
}

/* A client that reconnects at once would find the lent copy of its ended session. */
SCENARIO(a_lent_copy_does_not_outlive_the_end)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    reconnects(lamp, B, "present=1");
    expect_http(200, B, "DELETE /sessions/lamp?end=1", "");
    reconnects(lamp, A, "present=0");
}

/* A silent broker would block the list, or its clients would seem not to exist. */
SCENARIO(a_silent_broker_is_named)
{
    start_cluster(2);
    connects(A, "client=here");
    connects(B, "client=lamp");
    machine_pause(B);
    struct request *list = http_begin(A, "GET /sessions?all=1", "");
    struct request *kick = http_begin(A, "DELETE /sessions/nobody", "");
    for (int i = 0; i < 14; i++) {
        struct request *abandoned = http_begin(A, "GET /refusals?all=1", "");
        world_run_for(50);
        hang_up(abandoned);
    }
    expect_text(member_of(expect_http(503, A, "GET /sessions?all=1", ""), "code"), "too_many");
    expect_http(200, A, "GET /sessions", "");
    expect_text(member_of(list, "sessions.0.client"), "here");
    expect_that(strstr(member_of(list, "missing.0.broker"), machine_name(B)));
    expect_number(status_of(kick), 503);

    machine_resume(B);
    await_cluster();
    expect_text(lamp_member(A, "connected"), "true");
}

/* Two devices with one client id would look like one device with a bad network. */
SCENARIO(two_devices_with_one_id_are_named)
{
    start_cluster(2);
    for (uint32_t i = 0; i < 4; i++) {
        connects(i % 2, "client=lamp clean=1");
        world_run_for(1000);
    }
    struct request *refused = expect_http(200, B, "GET /refusals?all=1", "");
    expect_text(member_of(refused, "refusals.0.code"), "shared_client_id");
    expect_that(strstr(member_of(refused, "refusals.1.broker"), machine_name(B)));
    expect_text(member_of(refused, "refusals.2.code"), "taken_over");

    world_run_for(130000);
    connects(B, "client=lamp clean=1");
    expect_text(member_of(expect_http(200, B, "GET /refusals", ""), "refusals.0.code"),
                "taken_over");
    connects(B, "client=lamp clean=1");
    expect_text(member_of(expect_http(200, B, "GET /refusals", ""), "refusals.0.code"),
                "shared_client_id");
}

/* The history of a device would lack an outage, or have its events in the wrong order. */
SCENARIO(events_tell_when_a_client_was_offline)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "client-events", "yes");
    start_cluster(2);
    disconnects(connects(A, "client=lamp"));
    connects(A, "client=lamp keep_alive=2");
    world_run_for(5000);
    connects(A, "client=lamp");
    connects(B, "client=lamp");
    stop_broker(B);
    expect_text(query(A, "select coalesce(json_extract(cast(body as text), '$.reason'), 'on') from "
                         "log where topic = '$SYS/clients/lamp' order by lsn"),
                "on disconnected on keep_alive_timeout on taken_over on broker_stopped");
}

/* Events would be lost or reordered while the log applies back-pressure. */
SCENARIO(events_wait_for_a_busy_log)
{
    open_cluster(1, false);
    machine_set_option(A, "client-events", "yes");
    machine_set_option(A, "disk-timeout", "2m");
    start_cluster(1);
    struct actor *camera = connects(A, "client=camera");
    publishes(camera, "topic=t payload=first qos=1");
    disk_set_slow(A, 20000, 0);
    for (int i = 0; i < 400; i++)
        sends(camera, "PUBLISH topic=t payload=x pad=50000 qos=1");
    world_run_for(10000);
    /* Small messages take the room that was too little for a large one. */
    struct actor *sensor = connects(A, "client=sensor");
    for (int i = 0; i < 1500; i++)
        sends(sensor, "PUBLISH topic=t payload=x pad=40 qos=1");
    world_run_for(1000);
    disconnects(connects(A, "client=lamp"));
    disk_set_slow(A, 0, 0);
    world_run_for(30000);
    expect_text(query(A, "select json_extract(cast(body as text), '$.online') from log where topic "
                         "= '$SYS/clients/lamp' order by lsn"),
                "1 0");
}

/* A full table would forget a client that has just left, instead of the oldest one. */
SCENARIO(the_oldest_ended_client_is_forgotten)
{
    start_cluster(1);
    disconnects(connects(A, "client=lamp"));
    for (int i = 1; i < 1000; i++)
        disconnects(connects(A, "client=%d", i));
    disconnects(connects(A, "client=lamp"));
    disconnects(connects(A, "client=last"));
    expect_text(lamp_member(A, "ended"), "true");
    expect_text(member_of(expect_http(200, A, "GET /sessions?ended=1&client=1", ""), "sessions"),
                "[]");
}

/* A monitor would see the filters of another broker's clients without the right to use them. */
SCENARIO(filters_from_other_brokers_obey_the_rights)
{
    open_cluster(2, true);
    start_cluster(2);
    struct actor *lamp = connects(B, "client=lamp");
    subscribes(lamp, "filter=hidden");
    subscribes(lamp, "filter=shown");
    expect_http(200, A, "POST /users/watcher",
                new_user("secret", "\"role\":\"monitor\",\"subscribe\":[\"shown\"]"));
    log_in("secret");
    expect_text(lamp_member(A, "first_filters"), "[\"shown\"]");
}

SCENARIOS_MAIN
