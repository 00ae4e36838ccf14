/* Shared sections while brokers are cut off, lose their disks, or lack the option or the key. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

#define SECRET "secret-of-the-boss-0123456789abcdef"
#define PUT_ALARM "PUT /sections/alarm/a"
#define HOOK "{\"topic\":\"t\",\"url\":\"http://web/\"}"

enum { EFFECT_MS = 2000 };

static const char *posted     = "";
static int         web_status = 200;

static struct web_answer
serve(const struct web_request *r)
{
    if (web_status == 200)
        posted = text_of("%s%.*s ", posted, STR_ARG(r->body));
    return (struct web_answer){.status = web_status, .delay_ms = 5};
}

static void
start_sharing(uint32_t brokers, bool has_key, const char *file)
{
    open_cluster(brokers, has_key);
    web_set_handler(serve);
    machine_set_sections(ALL_BROKERS, file);
    start_cluster(brokers);
    expect_http(200, A, "POST /users/boss", new_user(SECRET, "\"role\":\"admin\""));
    log_in(SECRET);
    machine_set_option(ALL_BROKERS, "shared-sections", "yes");
    for (uint32_t broker = 0; broker < brokers; broker++)
        machine_reload(broker);
    world_run_for(5000);
}

static const char *
alarm_above(int bound)
{
    return text_of("{\"topic\":\"t\",\"when\":\"value() > %d\"}", bound);
}

static const char *
states(uint32_t broker)
{
    return query(broker, "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE kind IN ('message', "
                         "'late') AND topic = '$alarms/a/t' ORDER BY lamport, id");
}

static const char *
shown(uint32_t broker, const char *path, const char *member)
{
    return member_of(http_begin(broker, text_of("GET %s", path), ""), member);
}

/* Broken when a change needs more than two seconds, or a removal waits for a broker that is down.
 */
SCENARIO(each_change_takes_effect_within_two_seconds)
{
    start_sharing(3, true, "");
    expect_http(200, C, PUT_ALARM, alarm_above(30));
    expect_http(201, C, "POST /topics/t", "35");
    expect_within(EFFECT_MS, is_text(states(B), "on"));
    expect_http(201, A, "POST /topics/t", "27");
    expect_within(EFFECT_MS, is_text(states(B), "on off"));
    expect_http(200, B, PUT_ALARM, alarm_above(25));
    expect_within(EFFECT_MS, is_text(states(B), "on off on"));
    stop_broker(C);
    world_run_for(10000);
    expect_http(200, B, "DELETE /sections/alarm/a", "");
    expect_within(EFFECT_MS, is_text(states(B), "on off on off"));
    start_broker(C);
    world_run_for(15000);
    expect_text(shown(C, "/alarms", "alarms.0.topic"), "");
    expect_text(shown(C, "/cluster", "connectors.0.name"), "");
}

/* Broken when the move ends or repeats a state, or loses the backlog of a hook. */
SCENARIO(a_section_moves_from_the_file_to_the_cluster)
{
    start_sharing(2, true,
                  "[alarm a]\ntopic = t\nwhen = value() > 30\n[hook h]\ntopic = t\nurl = "
                  "http://web/\n[republish r]\ntopic = t -> u\n");
    web_status = WEB_REFUSED;
    expect_http(201, A, "POST /topics/t", "35");
    expect_http(200, A, PUT_ALARM, alarm_above(20));
    expect_http(200, A, "PUT /sections/hook/h", HOOK);
    expect_http(200, A, "PUT /sections/republish/r", "{\"topic\":\"t -> u\"}");
    world_run_for(EFFECT_MS);
    expect_text(shown(B, "/sections", "sections.1.status"), "overridden");
    machine_set_sections(ALL_BROKERS, "");
    machine_reload(A);
    stop_broker(B);
    expect_http(201, A, "POST /topics/t", "25");
    start_broker(B);
    web_status = 200;
    world_run_for(PATIENCE_MS);
    expect_text(states(B), "on");
    expect_text(sorted(posted), "25 35");
    expect_text(stored(B, "u"), "35 25");
}

/* Broken when two harmless writes make a loop, or the brokers stop different sections. */
SCENARIO(a_circle_from_both_sides_of_a_cut_breaks_one_section)
{
    start_sharing(2, true, "");
    net_isolate(1u << B);
    expect_http(200, A, "PUT /sections/republish/x", "{\"topic\":\"t -> u\"}");
    expect_http(200, B, "PUT /sections/republish/y", "{\"topic\":\"u -> t\"}");
    net_heal_all();
    world_run_for(PATIENCE_MS);
    expect_text(body_of(http_begin(A, "GET /sections", "")),
                body_of(http_begin(B, "GET /sections", "")));
    bool is_x_broken = is_text(shown(A, "/sections", "sections.0.status"), "broken");
    expect_text(shown(A, "/sections", "sections.1.status"), is_x_broken ? "active" : "broken");
    expect_that(strstr(body_of(http_begin(B, "GET /cluster", "")), "messages would loop"));
    expect_http(200, A, text_of("DELETE /sections/republish/%s", is_x_broken ? "y" : "x"), "");
    world_run_for(EFFECT_MS);
    expect_text(shown(B, "/sections", "sections.0.status"), "active");
}

/* Broken when a section is lost with a disk, or a removed one returns after the log has ended. */
SCENARIO(sections_outlast_the_log_and_a_disk)
{
    start_sharing(2, true, "retention = 10s\n");
    expect_http(200, A, "PUT /sections/hook/h", HOOK);
    world_run_for(EFFECT_MS);
    net_isolate(1u << B);
    expect_http(200, A, "DELETE /sections/hook/h", "");
    expect_http(200, A, PUT_ALARM, alarm_above(30));
    world_run_for(180000);
    net_heal_all();
    world_run_for(PATIENCE_MS);
    expect_http(404, B, "GET /sections/hook/h", "");
    machine_kill(A);
    disk_erase(A);
    start_broker(A);
    world_run_for(PATIENCE_MS);
    stop_broker(B);
    expect_http(201, A, "POST /topics/t", "35");
    expect_within(PATIENCE_MS, is_text(states(A), "on"));
    expect_text(posted, "");
}

/* Broken when a broker lacks a damaged section for good, although its peer has it. */
SCENARIO(a_peer_repairs_a_damaged_section)
{
    start_sharing(2, true, "");
    expect_http(200, A, PUT_ALARM, alarm_above(30));
    world_run_for(EFFECT_MS);
    stop_broker(A);
    disk_damage_record(A, "value() > 30");
    start_broker(A);
    world_run_for(PATIENCE_MS);
    expect_text(shown(A, "/sections", "sections.0.status"), "active");
}

/* Broken when two editors both replace the same version, or a write that failed takes effect. */
SCENARIO(only_one_write_replaces_a_version)
{
    start_sharing(1, true, "");
    expect_http(200, A, PUT_ALARM "\nIf-None-Match: *", alarm_above(1));
    expect_http(412, A, PUT_ALARM "\nIf-None-Match: *", alarm_above(2));
    const char *request =
        text_of(PUT_ALARM "\nIf-Match: \"%s\"", shown(A, "/sections", "sections.0.version"));
    disk_set_slow(A, 500, 0);
    struct request *one   = http_begin(A, request, alarm_above(3)),
                   *other = http_begin(A, request, alarm_above(3));
    expect_number(status_of(one) + status_of(other), 200 + 412);
    disk_set_full(A, true);
    expect_that(status_of(http_begin(A, PUT_ALARM, alarm_above(4))) >= 500);
    expect_text(shown(A, "/sections/alarm/a", "when"), "value() > 3");
    disk_set_full(A, false);
    world_run_for(PATIENCE_MS);
    expect_http(200, A, PUT_ALARM, alarm_above(5));
}

/* Broken when another broker can make one without the option, or without the key, send requests. */
SCENARIO(a_broker_needs_the_option_and_the_key)
{
    start_sharing(2, true, "");
    machine_set_option(B, "shared-sections", "no");
    machine_reload(B);
    expect_http(200, A, "PUT /sections/hook/h", HOOK);
    machine_set_option(A, "cluster-key-optional", "yes");
    machine_reload(A);
    world_run_for(EFFECT_MS);
    expect_http(403, A, "PUT /sections/hook/i", HOOK);
    expect_http(403, B, "PUT /sections/hook/i", HOOK);
    expect_http(201, B, "POST /topics/t", "1");
    world_run_for(PATIENCE_MS);
    expect_text(posted, "");
    expect_text(shown(A, "/sections", "sections.0.status"), "broken");
    expect_text(shown(B, "/sections", "sections.0.status"), "ignored");
}

/* Broken when a stranger at an open broker can become an administrator or a peer, and add a hook.
 */
SCENARIO(an_open_broker_takes_no_hook_from_the_network)
{
    start_sharing(1, false, "");
    log_in(NULL);
    expect_http(401, A, "PUT /sections/hook/h", HOOK);
    expect_http(400, A, "POST /users/me",
                new_user("another-secret-0123456789abcdef012", "\"role\":\"admin\""));
    start_broker(B);
    world_run_for(PATIENCE_MS);
    expect_number(read_metric(A, "links_open"), 0);
}

SCENARIOS_MAIN
