/* One flapping alarm must not use up the 250 posts that ntfy.sh allows in a day.  The phone still
 * has to show each breach within a minute, and has to end with the present state. */
#include "base/span.h"
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"
#include "tests/long_test.h"

#include <stdio.h>
#include <stdlib.h>

#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define TURN_MS (MINUTE_MS + 2 * SECOND_MS)

#define SECTIONS                                                                                   \
    "[alarm \"pump\"]\ntopic = pump/+\nwhen = value() > 0\n%s\n"                                   \
    "[alarm \"freezer\"]\ntopic = freezer\nwhen = value() > 0\n"                                   \
    "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\nmerge = yes\n"                        \
    "body = text('state') || ' ' || text('topic')\n%s\n"

static const char *shown = ""; /* the last notification, such as "on pump/1" */
static uint32_t    post_count, last_broker;
static int         status = 200;

/* With WEB_SILENT, the phone shows the notification, and only the answer is lost. */
static struct web_answer
serve(const struct web_request *r)
{
    shown       = text_of("%.*s", STR_ARG(r->body));
    last_broker = r->broker;
    post_count++;
    return (struct web_answer){.status = status, .delay_ms = 5};
}

static void
start_with(uint32_t brokers, const char *alarm_options, const char *hook_options)
{
    open_cluster(brokers, false);
    web_set_handler(serve);
    machine_set_option(ALL_BROKERS, "self-alarms", "no");
    machine_set_sections(ALL_BROKERS, text_of(SECTIONS, alarm_options, hook_options));
    start_cluster(brokers);
    world_run_for(5 * SECOND_MS);
}

static void
report(uint32_t broker, const char *topic, int value, uint64_t then_ms)
{
    struct request *r = http_begin(broker, text_of("POST /topics/%s", topic), value ? "1" : "0");
    expect_number(status_of(r), 201);
    hang_up(r);
    world_run_for(then_ms);
}

/* Ends with the alarm off.  Returns the number of posts. */
static uint32_t
flap(uint64_t on_ms, uint64_t off_ms, uint64_t length_ms)
{
    const uint32_t before = post_count;
    for (uint64_t end_ms = world_now_ms() + length_ms; world_now_ms() < end_ms;) {
        report(A, "pump/1", 1, on_ms);
        if (on_ms >= TURN_MS)
            expect_text(shown, "on pump/1");
        report(A, "pump/1", 0, off_ms);
    }
    return post_count - before;
}

/* Leaves an all-clear waiting for most of an hour. */
static void
start_flapping(uint32_t brokers, const char *alarm_options)
{
    start_with(brokers, alarm_options, "");
    flap(TURN_MS, TURN_MS, 12 * MINUTE_MS);
    expect_text(shown, "on pump/1");
}

SCENARIO(the_all_clear_of_a_flapping_alarm_waits_until_it_has_lasted)
{
    start_flapping(1, "");
    expect_number(flap(5 * SECOND_MS, 5 * SECOND_MS, 5 * MINUTE_MS), 0);
    world_run_for(55 * MINUTE_MS);
    expect_text(shown, "on pump/1");
    world_run_for(5 * MINUTE_MS);
    expect_text(shown, "off pump/1");
    report(A, "pump/1", 1, TURN_MS);
    expect_text(shown, "on pump/1");
}

SCENARIO(an_alarm_that_fires_three_times_is_not_flapping)
{
    start_with(1, "", "");
    expect_number(flap(TURN_MS, TURN_MS, 6 * MINUTE_MS), 6);
    expect_text(shown, "off pump/1");
}

SCENARIO(a_waiting_all_clear_holds_up_no_other_topic_and_no_other_alarm)
{
    start_flapping(1, "");
    report(A, "freezer", 1, SECOND_MS);
    expect_text(shown, "on freezer");
    report(A, "pump/2", 1, SECOND_MS);
    expect_text(shown, "on pump/2");
    report(A, "pump/2", 0, TURN_MS);
    expect_text(shown, "off pump/2");
}

static int64_t
read_lag_seconds(uint32_t broker)
{
    return read_metric(broker, "connector_oldest_seconds{kind=\"hook\",name=\"phone\"}");
}

SCENARIO(a_waiting_all_clear_is_no_lag_but_a_failing_state_is)
{
    start_flapping(2, "");
    const uint32_t runner = last_broker;
    world_run_for(5 * MINUTE_MS);
    expect_number(read_lag_seconds(A) + read_lag_seconds(B), 0);
    status = 503;
    report(A, "freezer", 1, TURN_MS);
    expect_that(read_lag_seconds(runner) >= 60 && read_lag_seconds(runner) < 120);
}

LONG_TEST(a_waiting_all_clear_holds_up_no_other_messages);
SCENARIO(a_waiting_all_clear_holds_up_no_other_messages)
{
    start_with(1, "", "topic = door");
    flap(TURN_MS, TURN_MS, 12 * MINUTE_MS);
    const uint32_t before = post_count;
    struct actor  *door   = connects(A, "client=door");
    for (int i = 0; i < 20000; i++)
        sends(door, "PUBLISH topic=door payload={\"state\":\"open\",\"topic\":\"door\"}");
    world_run_for(10 * MINUTE_MS);
    expect_number(post_count - before, 20000);
}

SCENARIO(many_flapping_topics_share_one_reminder_in_an_hour)
{
    start_with(1, "", "");
    uint32_t before = 0;
    for (int round = 0; round < 24; round++) {
        before = round == 8 ? post_count : before;
        for (int i = 0; i < 10; i++)
            report(A, text_of("pump/%d", i / 2), i % 2 == 0, 30 * SECOND_MS);
    }
    expect_number(post_count - before, 1);
}

SCENARIO(a_flapping_alarm_still_sends_its_reminders)
{
    start_flapping(1, "repeat = 5m");
    const uint32_t before = post_count;
    report(A, "pump/1", 1, 11 * MINUTE_MS);
    expect_number(post_count - before, 2);
}

SCENARIO(a_flapping_alarm_tells_at_once_that_its_reason_has_changed)
{
    start_flapping(1, "no-data = 3m");
    const uint32_t before = post_count;
    world_run_for(2 * MINUTE_MS + 2 * SECOND_MS);
    expect_number(post_count - before, 1);
    report(A, "pump/1", 0, SECOND_MS);
    report(A, "pump/1", 1, TURN_MS);
    expect_number(post_count - before, 2);
}

SCENARIO(a_hook_without_all_clears_is_spared_the_flapping_too)
{
    start_with(1, "", "when = text('state') = 'on'");
    expect_number(flap(TURN_MS, TURN_MS, 20 * MINUTE_MS), 4);
}

/* ---- faults ---- */

SCENARIO(a_waiting_all_clear_survives_a_stop_and_a_power_cut)
{
    start_flapping(1, "");
    stop_broker(A);
    start_broker(A);
    expect_within(TURN_MS, is_text(shown, "off pump/1"));
    flap(TURN_MS, TURN_MS, 12 * MINUTE_MS);
    expect_text(shown, "on pump/1");
    machine_cut_power(A);
    start_broker(A);
    expect_within(TURN_MS, is_text(shown, "off pump/1"));
}

SCENARIO(another_broker_posts_the_all_clear_that_has_waited_at_a_dead_one)
{
    start_flapping(2, "");
    machine_kill(last_broker);
    expect_within(TURN_MS, is_text(shown, "off pump/1"));
}

SCENARIO(a_breach_is_posted_if_the_other_side_of_a_cut_has_posted_the_all_clear)
{
    start_flapping(2, "");
    net_isolate(1u << last_broker);
    expect_within(TURN_MS, is_text(shown, "off pump/1"));
    net_heal_all();
    world_run_for(15 * SECOND_MS);
    report(A, "pump/1", 1, TURN_MS);
    expect_text(shown, "on pump/1");
}

SCENARIO(a_breach_is_posted_if_an_all_clear_got_no_answer)
{
    start_flapping(1, "");
    status = WEB_SILENT;
    expect_within(HOUR_MS, is_text(shown, "off pump/1"));
    status = 200;
    report(A, "pump/1", 1, 2 * TURN_MS); /* the request times out, and is repeated first */
    expect_text(shown, "on pump/1");
}

static void
cause_fault(uint32_t broker)
{
    static void (*const faults[])(uint32_t) = {machine_kill, machine_stop, machine_cut_power,
                                               machine_pause, machine_reload};
    if (world_chance(30))
        net_isolate(1u << broker);
    else
        faults[world_random(sizeof faults / sizeof *faults)](broker);
}

static void
repair(uint32_t broker)
{
    world_run_for(6 * SECOND_MS); /* a stop takes up to 5 s */
    net_heal_all();
    if (machine_state(broker) == MACHINE_DOWN)
        machine_start(broker);
    else if (machine_state(broker) == MACHINE_PAUSED)
        machine_resume(broker);
    world_run_for(SECOND_MS);
    await_cluster();
}

static void
flap_under_faults(void *seed)
{
    world_open(&(struct world_config){.seed = *(uint64_t *)seed, .brokers = 2});
    web_set_handler(serve);
    machine_set_option(ALL_BROKERS, "self-alarms", "no");
    machine_set_sections(ALL_BROKERS, text_of(SECTIONS, "", ""));
    machine_start(A);
    machine_start(B);
    await_cluster();
    world_run_for(5 * SECOND_MS);
    for (int step = 1; step <= 40; step++) {
        const uint32_t faulty    = (uint32_t)world_random(2);
        const bool     has_fault = step > 8 && world_chance(20), is_on = step % 2 == 1;
        if (has_fault)
            cause_fault(faulty);
        world_run_for(world_random(20 * SECOND_MS));
        report(1 - faulty, "pump/1", is_on, world_random(TURN_MS));
        if (has_fault)
            repair(faulty);
        if (is_on && world_chance(50)) {
            world_run_for(2 * TURN_MS);
            expect_text(shown, "on pump/1");
        }
    }
    world_run_for(HOUR_MS);
    expect_text(shown, "off pump/1");
}

/* FLAP_SEEDS=100 tries more runs. */
LONG_TEST(the_phone_shows_each_lasting_state_under_random_faults);
SCENARIO(the_phone_shows_each_lasting_state_under_random_faults)
{
    const char *count = getenv("FLAP_SEEDS");
    for (uint64_t seed = 1; seed <= (count ? strtoull(count, NULL, 10) : 3); seed++)
        if (!world_isolate(flap_under_faults, &seed))
            kit_fail("the seed was %llu", (unsigned long long)seed);
}

/* ---- whole days ---- */

static void
flap_for_a_day(uint64_t period_ms)
{
    start_with(1, "", "");
    const uint32_t count = flap(period_ms / 2, period_ms / 2, 24 * HOUR_MS);
    printf("the day took %u posts\n", count);
    expect_that(count <= 100);
    world_run_for(HOUR_MS);
    expect_text(shown, "off pump/1");
}

#define DAY_SCENARIO(period_s)                                                                     \
    LONG_TEST(a_period_of_##period_s##_s_takes_at_most_100_posts_a_day);                           \
    SCENARIO(a_period_of_##period_s##_s_takes_at_most_100_posts_a_day)                             \
    {                                                                                              \
        flap_for_a_day((period_s)*SECOND_MS);                                                      \
    }

DAY_SCENARIO(20)
DAY_SCENARIO(130)
DAY_SCENARIO(600)
DAY_SCENARIO(1800)
DAY_SCENARIO(2400)
DAY_SCENARIO(3900)

SCENARIOS_MAIN
