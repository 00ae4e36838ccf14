/* A hook with `merge` has to post few notifications, hold up no other alarm, and lose no state. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"
#include "tests/long_test.h"

#include <string.h>

enum { MINUTE_MS = 60000, TURN_MS = MINUTE_MS + 5000 };

#define ALARMS                                                                                     \
    "[alarm \"plugs\"]\ntopic = plug/+\nwhen = value() > 0\nmessage = topic || ' is down.'\n"      \
    "[alarm \"freezer\"]\ntopic = freezer\nwhen = value() > 0\nmessage = Warm.\ntitle = Freezer\n"
#define PHONE                                                                                      \
    "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\nmerge = yes\n"                        \
    "body = text('state') || ifnull('*' || text('merged'), '') || ' ' || text('message')\n"

static const char *heard = ""; /* a word for each notification, such as "on*3" for three states */
static const char *last_message = "", *last_url = "";
static const char *poison = "none"; /* a body with these words gets `poison_status` */
static int         status = 200, poison_status;
static uint32_t    last_broker, shut_out = ALL_BROKERS; /* the requests of the latter get 429 */

static struct web_answer
serve(const struct web_request *r)
{
    int answer = str_holds(r->body, str_of(poison)) ? poison_status : status;
    answer     = r->broker == shut_out ? 429 : answer;
    if (answer == 200) {
        struct str message = r->body, word = str_cut(message, 0, str_index(message, ' '));
        heard        = text_of("%s%s%.*s", heard, *heard != '\0' ? " " : "", STR_ARG(word));
        last_message = text_of("%.*s", STR_ARG(str_cut(message, word.n + 1, message.n)));
        last_url     = text_of("%s", r->url);
        last_broker  = r->broker;
    }
    return (struct web_answer){.status = answer, .delay_ms = 5};
}

static void
start_with(uint32_t brokers, const char *self_alarms, const char *more)
{
    open_cluster(brokers, false);
    web_set_handler(serve);
    machine_set_option(ALL_BROKERS, "self-alarms", self_alarms);
    machine_set_sections(ALL_BROKERS, text_of(ALARMS PHONE "%s\n", more));
    start_cluster(brokers);
    world_run_for(5000);
}

/* Gives the plugs from `first` to `last` a reading with QoS 0, which also passes a full disk. */
static void
set_plugs(uint32_t broker, uint32_t first, uint32_t last, int value)
{
    struct actor *plugs = connects(broker, "client=plugs");
    for (uint32_t i = first; i <= last; i++)
        sends(plugs, "PUBLISH topic=plug/%u payload=%d", i, value);
    disconnects(plugs);
    world_run_for(1000);
}

#define expect_after(ms, words) (world_run_for(ms), expect_text(heard, words))

SCENARIO(an_outage_takes_four_notifications_and_holds_up_no_other_alarm)
{
    start_with(1, "no", "");
    set_plugs(A, 1, 100, 1);
    expect_http(201, A, "POST /topics/freezer", "1");
    expect_after(1000, "on on");
    expect_text(last_message, "Warm.");
    expect_after(55000, "on on");
    expect_after(5000, "on on on*99");
    expect_that(strstr(last_message, "plug/6 is down.\nAlso on (94): plug/7, plug/8, "));
    expect_that(strstr(last_message, "plug/100"));
    world_run_for(TURN_MS);
    set_plugs(A, 1, 100, 0);
    expect_after(UINT64_C(2) * TURN_MS, "on on on*99 off off*99");
}

LONG_TEST(more_states_than_the_queue_holds_do_not_block_other_alarms);
SCENARIO(more_states_than_the_queue_holds_do_not_block_other_alarms)
{
    start_with(1, "no", "");
    set_plugs(A, 1, 2500, 1);
    expect_http(201, A, "POST /topics/freezer", "1");
    expect_within(10000, is_text(last_message, "Warm."));
    expect_after(TURN_MS, "on on*966 on*966 on on*567");
    expect_that(strlen(last_message) < 1700);
}

SCENARIO(a_summary_has_the_present_state_and_tells_what_has_come_and_gone)
{
    start_with(1, "no", "query = json_object('loud', text('fired') IS NOT NULL)");
    for (int i = 1; i <= 6; i++)
        expect_http(201, A, "POST /topics/freezer", i % 2 ? "1" : "0");
    expect_after(UINT64_C(2) * TURN_MS, "on off*5");
    expect_text(last_message, "Warm. Freezer is back to normal.");
    expect_text(last_url, "http://web/?loud=1");
}

SCENARIO(a_lack_of_data_hides_no_breach_that_has_waited)
{
    start_with(1, "no",
               "[alarm \"low\"]\ntopic = plug/+\nwhen = value() < 0\nno-data = 9s\nmessage = Low.");
    set_plugs(A, 1, 2, -1);
    expect_after(TURN_MS, "on on*3");
    expect_that(strstr(last_message, "Low. plug/2 has had no fresh value"));
}

/* Returns an alarm for each plug, as the web UI creates them. */
static const char *
name_plugs(int count, const char *condition)
{
    const char *alarms = "";
    for (int i = 1; i <= count; i++)
        alarms = text_of("%s[alarm \"a%d\"]\ntopic = plug/%d\n%s\ntitle = Plug\n", alarms, i, i,
                         condition);
    return alarms;
}

SCENARIO(the_silences_of_named_sensors_are_merged_across_alarms)
{
    start_with(
        1, "no",
        text_of("query = json_object('title', text('title'))\n%s", name_plugs(8, "silent = 100s")));
    set_plugs(A, 1, 8, 0);
    expect_after(100000 + TURN_MS, "on on*7");
    expect_that(strstr(last_message, "Also on (2): Plug, Plug"));
    set_plugs(A, 1, 8, 0);
    expect_after(TURN_MS, "on on*7 off*8");
    expect_text(last_url, "http://web/?title=8%20alarms%20have%20ended");
}

SCENARIO(sensors_that_are_missed_over_seven_minutes_take_five_notifications)
{
    start_with(1, "yes", name_plugs(9, "silent = 10s"));
    for (uint32_t i = 1; i <= 9; i++) {
        set_plugs(A, i, i, 0);
        world_run_for(53000);
    }
    expect_after(TURN_MS, "on on on on*2 on*4");
}

SCENARIO(a_sensor_that_returns_with_a_bad_value_does_not_wait_for_the_outage)
{
    start_with(1, "no", name_plugs(3, "when = value() < 0\nno-data = 30s\nmessage = Bad."));
    for (uint32_t i = 1; i <= 3; i++)
        set_plugs(A, i, i, 0);
    expect_after(35000, "on");
    set_plugs(A, 3, 3, 0);
    set_plugs(A, 3, 3, -1);
    expect_after(1000, "on on*3");
    expect_text(last_message, "Bad.");
}

SCENARIO(alarms_that_go_blind_together_are_merged)
{
    start_with(2, "no", name_plugs(8, "silent = 30s"));
    set_plugs(B, 1, 8, 0);
    machine_cut_power(B);
    expect_after(UINT64_C(7) * TURN_MS, "on on*7");
    expect_that(strstr(last_message, "is blind"));
}

/* ---- faults while states wait ---- */

SCENARIO(waiting_states_survive_a_power_cut)
{
    start_with(1, "no", "attempts = 1");
    set_plugs(A, 1, 10, 1);
    expect_after(15000, "on");
    machine_cut_power(A);
    start_broker(A);
    expect_after(15000, "on on*9");
}

SCENARIO(waiting_states_survive_a_stop)
{
    start_with(1, "no", "");
    set_plugs(A, 1, 10, 1);
    expect_after(15000, "on");
    stop_broker(A);
    start_broker(A);
    expect_after(15000, "on on*9");
}

SCENARIO(another_broker_posts_the_states_that_have_waited_at_a_dead_one)
{
    start_with(2, "no", "attempts = 1");
    set_plugs(A, 1, 10, 1);
    expect_after(15000, "on");
    machine_kill(last_broker);
    expect_after(30000, "on on*9");
}

/* The older readings reach the phone last, because their side had no route to it. */
static uint32_t
post_outdated_summary_behind_a_cut(void)
{
    start_with(2, "no", "");
    set_plugs(A, 1, 10, 1);
    expect_after(TURN_MS, "on on*9");
    const uint32_t runner = last_broker;
    net_isolate(1 << runner);
    shut_out = runner;
    world_run_for(15000);
    set_plugs(runner, 1, 10, 0);
    set_plugs(1 - runner, 11, 100, 0); /* for a higher Lamport time */
    set_plugs(1 - runner, 1, 10, 0);
    set_plugs(1 - runner, 1, 10, 1);
    expect_after(TURN_MS, "on on*9 off on*19");
    shut_out = ALL_BROKERS;
    expect_after(TURN_MS, "on on*9 off on*19 off*10");
    heard = "";
    return runner;
}

SCENARIO(the_present_states_follow_a_network_cut_together)
{
    post_outdated_summary_behind_a_cut();
    net_heal_all();
    expect_after(UINT64_C(3) * TURN_MS, "on*10");
}

SCENARIO(the_present_states_follow_a_crash_behind_a_cut)
{
    const uint32_t runner = post_outdated_summary_behind_a_cut();
    machine_kill(runner);
    net_heal_all();
    start_broker(runner);
    expect_after(UINT64_C(3) * TURN_MS, "on*10");
}

SCENARIO(a_stalled_broker_posts_no_outdated_summary)
{
    start_with(2, "no", "");
    set_plugs(A, 1, 10, 1);
    expect_after(15000, "on");
    const uint32_t stalled = last_broker;
    machine_pause(stalled);
    expect_after(30000, "on on*9");
    set_plugs(1 - stalled, 1, 10, 0);
    expect_after(TURN_MS, "on on*9 off*10");
    machine_resume(stalled);
    heard = "";
    world_run_for(TURN_MS);
    expect_that(!strstr(heard, "on"));
}

SCENARIO(a_failing_endpoint_does_not_split_a_summary)
{
    start_with(1, "no", "attempts = 1");
    set_plugs(A, 1, 20, 1);
    status = 502;
    world_run_for(UINT64_C(3) * MINUTE_MS);
    status = 200;
    expect_after(TURN_MS, "on on*19");
}

SCENARIO(a_new_state_of_the_same_topic_shortens_the_wait_for_a_missing_url)
{
    start_with(1, "no", "");
    status = 404;
    set_plugs(A, 1, 1, 1);
    world_run_for(UINT64_C(20) * MINUTE_MS);
    status = 200;
    set_plugs(A, 1, 1, 0);
    expect_within(31000, *heard != '\0');
}

SCENARIO(a_rejected_state_takes_no_others_along)
{
    start_with(1, "no", "attempts = 1");
    poison        = "plug/2";
    poison_status = 400;
    set_plugs(A, 1, 9, 1);
    expect_after(TURN_MS, "on on on*2 on*4");
    expect_that(strstr(stored(A, "$dead/hook.phone/$alarms/plugs/plug/2"), "is down"));
}

SCENARIO(a_state_that_always_fails_does_not_block_its_lane)
{
    start_with(1, "no", "attempts = 1");
    poison        = "plug/2";
    poison_status = 500;
    set_plugs(A, 1, 3, 1);
    world_run_for(UINT64_C(2) * MINUTE_MS);
    set_plugs(A, 4, 4, 1);
    expect_after(UINT64_C(2) * TURN_MS, "on on on");
    expect_text(last_message, "plug/3 is down.");
}

/* ---- a full disk ---- */

static void
fill_disk_twice(uint32_t broker, const char *words)
{
    for (int round = 0; round < 2; round++) {
        heard = "";
        disk_set_full(broker, true);
        expect_after(UINT64_C(2) * TURN_MS, "on");
        expect_that(strstr(last_message, words));
        disk_set_full(broker, false);
        expect_after(UINT64_C(2) * TURN_MS, "on off");
    }
}

SCENARIO(a_full_disk_takes_one_notification_and_one_at_its_end)
{
    start_with(1, "yes", "");
    fill_disk_twice(A, "The disk of the broker");
}

SCENARIO(one_blind_alarm_speaks_for_all_without_self_alarms)
{
    start_with(1, "no", "");
    fill_disk_twice(A, "the disk is full");
}

LONG_TEST(the_full_disk_of_either_peer_takes_one_notification);
SCENARIO(the_full_disk_of_either_peer_takes_one_notification)
{
    start_with(2, "yes", "");
    fill_disk_twice(1 - coordinator_at(A), "disk");
    fill_disk_twice(coordinator_at(A), "disk");
}

SCENARIO(a_crash_on_a_full_disk_repeats_one_notification)
{
    start_with(1, "yes", "");
    disk_set_full(A, true);
    expect_after(TURN_MS, "on");
    machine_kill(A);
    start_broker(A);
    expect_after(TURN_MS, "on on");
    disk_set_full(A, false);
    expect_after(UINT64_C(2) * TURN_MS, "on on off");
}

SCENARIO(states_are_merged_on_a_full_disk_and_not_repeated_afterwards)
{
    start_with(1, "yes", "");
    disk_set_full(A, true);
    expect_after(TURN_MS, "on");
    set_plugs(A, 1, 10, 1);
    expect_after(5000, "on on*10");
    set_plugs(A, 11, 15, 1);
    expect_after(30000, "on on*10");
    expect_after(35000, "on on*10 on*5");
    disk_set_full(A, false);
    expect_after(UINT64_C(2) * TURN_MS, "on on*10 on*5 off");
}

SCENARIO(states_that_wait_when_the_disk_fills_are_posted_once)
{
    start_with(1, "yes", "");
    set_plugs(A, 1, 4, 1);
    expect_after(15000, "on");
    disk_set_full(A, true);
    expect_after(UINT64_C(3) * TURN_MS, "on on on*3");
    disk_set_full(A, false);
    expect_after(UINT64_C(2) * TURN_MS, "on on on*3 off");
}

SCENARIO(a_peers_full_disk_speaks_for_the_alarms_that_miss_its_devices)
{
    start_with(2, "yes", name_plugs(2, "silent = 20s"));
    set_plugs(A, 1, 2, 0);
    disk_set_full(A, true);
    expect_after(UINT64_C(6) * TURN_MS, "on");
    disk_set_full(A, false);
    for (int i = 0; i < 12; i++) {
        world_run_for(10000);
        set_plugs(A, 1, 2, 0);
    }
    expect_text(heard, "on off");
}

SCENARIOS_MAIN
