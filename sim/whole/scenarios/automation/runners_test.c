/* Tests the choice of the broker that runs a section, and the reports of the other brokers. */
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/json.h"
#include "front/own_publish.h"
#include "front/take.h"
#include "server/sections/announcements.h"
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/world_private.h"

#include <string.h>

enum { SOON_MS = 2500, OUTLASTS_LOG_MS = 40000 };

/* The simulated web server refuses all connections. */
#define HOOK "[hook \"h\"]\ntopic = t\nurl = http://web/\n"

static const char *
shown(uint32_t broker, const char *path)
{
    struct request *r     = http_begin(broker, "GET /cluster", "");
    const char     *value = member_of(r, path);
    hang_up(r);
    return value;
}

static bool
runs_hook(uint32_t broker)
{
    return is_text(shown(broker, "connectors.0.state"), "up");
}

static void
reload_with(uint32_t broker, const char *sections)
{
    machine_set_sections(broker, sections);
    machine_reload(broker);
    world_run_for(SOON_MS);
}

/* A runs the hook, and B stands by. */
static void
start_with_hook(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "retention", "10s");
    machine_set_sections(A, HOOK);
    start_cluster(brokers);
    world_run_for(5000);
    reload_with(B, HOOK);
    expect_that(runs_hook(A) && !runs_hook(B));
}

SCENARIO(one_broker_runs_a_section_after_a_cut_that_outlasts_the_log)
{
    start_with_hook(2);
    net_isolate(1 << B);
    world_run_for(OUTLASTS_LOG_MS);
    expect_that(runs_hook(A) && runs_hook(B));
    net_heal_all();
    await_cluster();
    world_run_for(10000);
    expect_number(runs_hook(A) + runs_hook(B), 1);
}

SCENARIO(a_broker_that_stood_still_learns_that_the_runner_has_dropped_its_section)
{
    start_with_hook(2);
    machine_pause(B);
    world_run_for(10000);
    reload_with(A, "");
    world_run_for(OUTLASTS_LOG_MS);
    machine_resume(B);
    await_cluster();
    world_run_for(10000);
    expect_that(runs_hook(B));
}

static const char *
count_positions(uint32_t broker)
{
    return query(broker,
                 "SELECT count(*) FROM promises WHERE CAST(body AS TEXT) GLOB 'client hearsay-a*'");
}

/* Broken if a publish waits behind the records of all new sections, or a stop loses some of them.
 */
SCENARIO(the_records_of_many_sections_are_published_in_portions)
{
    struct buf sections = {0};
    for (int i = 0; i < 300; i++)
        buf_sayf(&sections, "[alarm a%d]\ntopic = t\nsilent = 1h\n", i);
    buf_append(&sections, STR("\0"));
    start_cluster(1);
    world_run_for(5000);
    uint64_t before = own_receipt_of_last(machine_server(A)).last;
    machine_set_sections(A, (const char *)sections.p);
    machine_reload(A);
    world_run_for(5);
    expect_number(own_receipt_of_last(machine_server(A)).last - before, 128);
    stop_broker(A);
    expect_text(count_positions(A), "300");
    buf_fini(&sections);
}

SCENARIO(every_broker_shows_a_failure_of_the_runner)
{
    start_with_hook(3);
    expect_text(shown(B, "connectors.0.runner.state"), "up");
    expect_http(201, A, "POST /topics/t", "1");
    world_run_for(SOON_MS);
    expect_text(shown(B, "connectors.0.state"), "standby");
    expect_text(shown(B, "connectors.0.runner.state"), "down");
    expect_text(shown(B, "connectors.0.runner.last_error"), shown(A, "connectors.0.last_error"));
    expect_text(shown(B, "remote_connectors"), "");
    expect_text(shown(C, "remote_connectors.0.state"), "down");
    expect_text(shown(C, "remote_connectors.1"), "");

    machine_kill(A);
    world_run_for(15000);
    expect_text(shown(B, "connectors.0.runner"), "");
    expect_text(shown(C, "remote_connectors.0.broker"), shown(B, "connectors.0.broker"));
    expect_text(shown(C, "remote_connectors.1"), "");
}

SCENARIO(a_runner_with_a_full_disk_still_tells_its_state)
{
    start_with_hook(2);
    reload_with(B, "");
    disk_set_full(A, true);
    expect_http(503, A, "POST /topics/t", "1");
    world_run_for(SOON_MS);
    expect_text(shown(B, "remote_connectors.0.state"), "paused");
}

/* A cannot store the record in which the new process of B lists its sections. */
SCENARIO(a_full_disk_gives_way_to_a_restarted_peer_that_has_the_section)
{
    start_with_hook(2);
    disk_set_full(A, true);
    expect_within(PATIENCE_MS, runs_hook(B));
    stop_broker(B);
    machine_set_sections(B, "");
    start_broker(B);
    world_run_for(15000);
    expect_text(shown(A, "connectors.0.state"), "paused");
    reload_with(B, HOOK);
    expect_text(shown(A, "connectors.0.state"), "standby");
    disk_set_full(A, false);
    for (int i = 0; i < 100; i++) {
        expect_that(runs_hook(B) && !runs_hook(A));
        world_run_for(200);
    }
}

static void
expect_difference(uint32_t broker, const char *expected)
{
    expect_text(text_of("%s %s %s", shown(broker, "differences.0.kind"),
                        shown(broker, "differences.0.name"), shown(broker, "differences.0.how")),
                expected);
    expect_text(shown(broker, "differences.1"), "");
}

SCENARIO(both_brokers_say_how_they_differ_until_they_agree)
{
    start_with_hook(2);
    expect_text(shown(A, "differences"), "");
    reload_with(B, HOOK "retry = 2s\n");
    expect_that(strstr(body_of(http_begin(B, "POST /reload", "")), "differs"));
    expect_difference(A, "hook h differs");
    expect_difference(B, "hook h differs");
    reload_with(B, "");
    expect_difference(A, "hook h only_here");
    expect_difference(B, "hook h only_there");
    reload_with(B, HOOK "[topic \"t\"]\nkeep = 1\n");
    expect_difference(A, "topic rules differs");
    machine_set_option(B, "statistics", "1y");
    reload_with(B, HOOK);
    expect_difference(A, "option statistics differs");
    machine_set_option(A, "statistics", "365d");
    reload_with(A, "[hook \"h\"]\nurl = http://web/\ntopic = t\n");
    expect_text(shown(A, "differences"), "");
    expect_text(shown(B, "differences"), "");
}

/* Gives B the first `bytes` of the frame, with `damaged` random bytes.  Returns true if B then
 * shows a remote section. */
static bool
deliver_damaged(const char *frame, size_t bytes, size_t damaged)
{
    static const uint8_t signs[] = "\t\n\r >{}[]\",:\\";
    uint8_t             *copy    = memcpy(mem_new(bytes), frame, bytes);
    struct buf           out     = {0};
    struct json_members  members;
    const char          *why;
    for (size_t i = 0; i < damaged; i++) {
        size_t at = (size_t)world_random(bytes);
        copy[at] = world_random(2) ? signs[world_random(sizeof signs)] : (uint8_t)world_random(256);
    }
    announcements_on_frame(machine_server(B), (struct str){copy, bytes});
    mem_free(copy);
    buf_sayf(&out, "{\"first\":0");
    announcements_render(machine_server(B), &out);
    buf_sayf(&out, "}");
    expect_that(utf8_is_valid(buf_str(&out)) &&
                json_parse(buf_str(&out), &members, &why) == ERR_OK);
    bool is_shown = str_holds(buf_str(&out), STR("remote_connectors"));
    buf_fini(&out);
    return is_shown;
}

/* Broken when a damaged announcement stops the broker, spoils its JSON, or outlasts a good one. */
SCENARIO(damaged_announcements_do_no_harm)
{
    start_with_hook(2);
    const char *frame =
        text_of(ANNOUNCEMENT_FRAME "%016llx\nhook h\t1f\ntopic rules\t0\n"
                                   ">hook far\t{\"name\":\"f\\u00e4r\",\"sent\":[1,{}]}\n",
                (unsigned long long)server_nonce(machine_server(A)));
    for (size_t bytes = 1; bytes <= strlen(frame); bytes++)
        expect_that(deliver_damaged(frame, bytes, 0) == (bytes >= strlen(frame) - 1));
    for (size_t i = 0; i < 3000; i++)
        deliver_damaged(frame, strlen(frame), 1 + i % 4);
    world_run_for(15000);
    expect_text(shown(B, "differences"), "");
    expect_text(shown(B, "connectors.0.runner.state"), "up");
}

SCENARIOS_MAIN
