/* The last value that a hook posts for a point or an alarm has to be the present one, also if the
 * hook's broker stands still while another one takes the hook over. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

#include <string.h>

enum { SETTLE_MS = 45000 };

#define ARCHIVE "[hook \"archive\"]\ntopic = $influx/#\nurl = http://web/\n"
#define LINES ARCHIVE "format = line-protocol\n"

static const char *got = ""; /* the totals that the endpoint has accepted, as digits */
static uint32_t    shut_out; /* a bit for each broker whose requests fail */
static uint32_t    failures; /* so many further requests fail */
static uint64_t    delay_ms = 5;

static struct web_answer
serve(const struct web_request *r)
{
    bool fails = failures > 0 || shut_out >> r->broker & 1;
    failures -= failures > 0;
    for (size_t at = 0; !fails && at < r->body.n; at++) {
        struct str rest = str_cut(r->body, at, r->body.n);
        if (!str_starts(rest, STR("total")))
            continue;
        while (rest.n > 0 && (rest.p[0] < '0' || rest.p[0] > '9'))
            rest = str_cut(rest, 1, rest.n);
        got = text_of("%s%.*s", got, STR_ARG(str_cut(rest, 0, 1)));
    }
    return (struct web_answer){.status = fails ? 500 : 200, .delay_ms = delay_ms};
}

static void
start_with(uint32_t brokers, const char *sections)
{
    open_cluster(brokers, false);
    web_set_handler(serve);
    machine_set_sections(ALL_BROKERS, sections);
    start_cluster(brokers);
    world_run_for(5000);
}

static uint32_t
find_runner(const char *kind)
{
    for (uint32_t broker = A; machine_state(broker) == MACHINE_RUNNING; broker++) {
        struct request *r = http_begin(broker, "GET /cluster", "");
        for (int i = 0; i < 2; i++)
            if (is_text(member_of(r, text_of("connectors.%d.kind", i)), kind) &&
                !is_text(member_of(r, text_of("connectors.%d.state", i)), "standby"))
                return broker;
    }
    kit_fail("no broker runs the %s", kind);
}

static void
write_total(uint32_t broker, int total)
{
    expect_http(204, broker, "POST /write?db=home&precision=s",
                text_of("energy total=%d 1000", total));
}

/* Repeats are allowed. */
static void
expect_last_total(char total, const char *circumstances)
{
    size_t count = strlen(got);
    if (count == 0 || got[count - 1] != total)
        kit_fail("the endpoint got the totals '%s' %s", got, circumstances);
}

/* The runner holds the total 1 when it stalls.  The stalls end before, during and after a takeover.
 */
static void
stall_runner(const char *sections, bool is_runner_shut_out, bool is_runner_coordinator)
{
    static const uint64_t stalls_ms[] = {1500, 4000, 9000, 10200, 11500, 15000};
    start_with(2, sections);
    for (size_t i = 0; i < sizeof stalls_ms / sizeof *stalls_ms; i++) {
        uint32_t runner = find_runner("hook"), other = 1 - runner;
        if ((coordinator_at(A) == runner) != is_runner_coordinator) {
            stop_broker(runner);
            world_run_for(5000);
            start_broker(runner);
            await_cluster();
            world_run_for(5000);
            runner = other, other = 1 - other;
        }
        expect_that(find_runner("hook") == runner &&
                    (coordinator_at(A) == runner) == is_runner_coordinator);
        got      = "";
        shut_out = is_runner_shut_out ? 1u << runner : 0;
        write_total(other, 1);
        world_run_for(500);
        machine_pause(runner);
        write_total(other, 2);
        shut_out = 0;
        world_run_for(stalls_ms[i]);
        machine_resume(runner);
        world_run_for(SETTLE_MS);
        expect_last_total('2',
                          text_of("after a stall of %llu ms", (unsigned long long)stalls_ms[i]));
    }
}

SCENARIO(a_batch_from_before_a_stall_overwrites_nothing)
{
    stall_runner(LINES "wait = 2s\n", false, false);
}

SCENARIO(a_batch_from_before_a_stall_of_the_coordinator_overwrites_nothing)
{
    stall_runner(LINES "wait = 2s\n", false, true);
}

SCENARIO(a_retry_from_before_a_stall_overwrites_nothing)
{
    stall_runner(ARCHIVE, true, false);
}

SCENARIO(a_retry_from_before_a_stall_of_the_coordinator_overwrites_nothing)
{
    stall_runner(ARCHIVE, true, true);
}

SCENARIO(a_request_that_fails_long_after_a_stall_overwrites_nothing)
{
    start_with(2, LINES "timeout = 1m\n");
    uint32_t runner = find_runner("hook"), other = 1 - runner;
    failures = 1, delay_ms = 30000;
    write_total(other, 1);
    world_run_for(500);
    delay_ms = 5;
    machine_pause(runner);
    write_total(other, 2);
    world_run_for(4000);
    machine_resume(runner);
    world_run_for(SETTLE_MS);
    expect_last_total('2', "");
}

SCENARIO(the_messages_of_a_crashed_runner_come_first)
{
    start_with(2, LINES "wait = 2s\n");
    uint32_t runner = find_runner("hook"), other = 1 - runner;
    write_total(other, 1);
    world_run_for(500);
    machine_kill(runner);
    world_run_for(4000); /* the other broker runs the hook, but the lease of the total 1 lasts */
    write_total(other, 2);
    world_run_for(SETTLE_MS);
    expect_text(got, "12");
}

SCENARIO(a_point_is_corrected_when_the_dead_successor_returns)
{
    start_with(2, LINES "wait = 2s\n");
    uint32_t runner = find_runner("hook"), other = 1 - runner;
    write_total(other, 1);
    world_run_for(500);
    machine_pause(runner);
    world_run_for(SETTLE_MS);
    write_total(other, 2);
    world_run_for(SETTLE_MS);
    machine_kill(other);
    machine_resume(runner);
    world_run_for(SETTLE_MS);
    expect_text(got, "121");
    start_broker(other);
    world_run_for(SETTLE_MS);
    expect_text(got, "1212");
    write_total(other, 3);
    world_run_for(SETTLE_MS);
    expect_text(got, "12123");
}

static struct web_answer
stay_silent(const struct web_request *r)
{
    (void)r;
    return (struct web_answer){.status = WEB_SILENT};
}

SCENARIO(a_point_is_corrected_after_a_request_without_an_answer)
{
    start_with(2, LINES);
    uint32_t runner = find_runner("hook"), other = 1 - runner;
    web_set_handler(stay_silent);
    write_total(other, 1);
    world_run_for(2000);
    machine_pause(runner);
    web_set_handler(serve);
    write_total(other, 2);
    world_run_for(SETTLE_MS);
    expect_text(got, "12");
    got = "121"; /* the endpoint applies the first request only now */
    machine_resume(runner);
    world_run_for(SETTLE_MS);
    expect_text(got, "1212");
}

/* The total 1 has the higher Lamport time.  The short cut ends before a takeover. */
SCENARIO(the_point_that_wins_after_a_cut_is_posted_last)
{
    start_with(2, LINES);
    for (uint32_t round = 0; round < 4; round++) {
        uint32_t winner = round % 2;
        net_isolate(1u << A);
        world_run_for(round < 2 ? 0 : SETTLE_MS);
        for (int i = 0; i < 20; i++)
            write_total(winner, 1);
        world_run_for(500);
        write_total(1 - winner, 2);
        world_run_for(round < 2 ? 500 : SETTLE_MS);
        net_heal_all();
        world_run_for(SETTLE_MS);
        expect_last_total('1', text_of("in round %u", round));
    }
}

/* The version from the other side lies between two that A has posted, and only the first of those
 * has a total. */
SCENARIO(a_field_that_wins_after_a_cut_is_posted_last)
{
    start_with(2, LINES);
    net_isolate(1u << A);
    world_run_for(SETTLE_MS);
    for (int i = 0; i < 20; i++)
        expect_http(204, B, "POST /write?db=home&precision=s", text_of("other x=1 %d", i));
    write_total(B, 2);
    world_run_for(5000);
    write_total(A, 1);
    for (int i = 0; i < 60; i++)
        expect_http(204, A, "POST /write?db=home&precision=s", text_of("other y=1 %d", 100 + i));
    expect_http(204, A, "POST /write?db=home&precision=s", "energy power=7 1000");
    world_run_for(SETTLE_MS);
    expect_text(got, "21");
    net_heal_all();
    world_run_for(SETTLE_MS);
    expect_last_total('2', "");
}

SCENARIO(a_healthy_cluster_posts_each_version_of_a_point_once)
{
    start_with(2, LINES "wait = 5s\n");
    for (int i = 0; i < 40; i++) {
        write_total((uint32_t)i % 2, i % 10);
        world_run_for(200);
    }
    world_run_for(SETTLE_MS);
    expect_text(got, "0123456789012345678901234567890123456789");
}

SCENARIO(no_point_overtakes_the_one_that_it_replaces)
{
    start_with(1, LINES);
    failures = 1;
    write_total(A, 1);
    world_run_for(100);
    write_total(A, 2);
    world_run_for(SETTLE_MS);
    expect_text(got, "12");
}

SCENARIO(frequent_stalls_do_not_put_a_batch_off)
{
    start_with(2, LINES "wait = 30s\n");
    uint32_t runner = find_runner("hook");
    write_total(runner, 1);
    for (int i = 0; i < 4; i++) {
        world_run_for(10000);
        machine_pause(runner);
        world_run_for(2100);
        machine_resume(runner);
    }
    expect_text(got, "1");
}

SCENARIO(the_state_of_an_alarm_from_before_a_stall_is_not_posted)
{
    start_with(2, "[alarm \"leak\"]\ntopic = water\nwhen = value() > 0\n"
                  "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\n"
                  "body = 'total' || (text('state') = 'on')\n");
    uint32_t runner = find_runner("hook"), other = 1 - runner;
    shut_out = 1u << runner;
    expect_http(201, other, "POST /topics/water", "1");
    world_run_for(500);
    machine_pause(runner);
    shut_out = 0;
    expect_http(201, other, "POST /topics/water", "0");
    expect_within(PATIENCE_MS, is_text(got, "10"));
    machine_resume(runner);
    world_run_for(SETTLE_MS);
    expect_text(got, "10");
}

SCENARIOS_MAIN
