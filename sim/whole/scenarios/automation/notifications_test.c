/* The last state that a hook posts for an alarm has to be the present one. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

enum { MINUTE_MS = 60000, TAKEOVER_MS = 15000 };

#define PHONE "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\nbody = text('state')\n"

static const char *heard = ""; /* the states that the endpoint has accepted */
static uint32_t    off_failures;
static int         failure_status = 502;
static uint32_t    shut_out; /* a bit for each broker whose requests fail */

/* Fails the next `off_failures` requests that contain "off". */
static struct web_answer
serve(const struct web_request *r)
{
    bool fails = off_failures > 0 && str_holds(r->body, STR("off"));
    off_failures -= fails;
    if (fails || shut_out >> r->broker & 1)
        return (struct web_answer){.status = failure_status, .delay_ms = 500};
    for (struct str rest = r->body; rest.n > 0;) {
        struct str line = str_cut(rest, 0, str_index(rest, '\n'));
        heard           = text_of("%s%s%.*s", heard, *heard != '\0' ? " " : "", STR_ARG(line));
        rest            = str_cut(rest, line.n + 1, rest.n);
    }
    return (struct web_answer){.status = 200, .delay_ms = 5};
}

static void
start_with_phone(uint32_t brokers, const char *options)
{
    open_cluster(brokers, false);
    web_set_handler(serve);
    machine_set_sections(
        ALL_BROKERS,
        text_of("[alarm \"leak\"]\ntopic = water\nwhen = value() > 0\n" PHONE "%s\n", options));
    start_cluster(brokers);
    world_run_for(5000);
}

/* Publishes each digit as a reading. */
static void
measure(uint32_t broker, const char *digits)
{
    for (; *digits != '\0'; digits++) {
        expect_http(201, broker, "POST /topics/water", text_of("%c", *digits));
        world_run_for(100);
    }
}

#define expect_heard(states) (world_run_for(MINUTE_MS), expect_text(heard, states))

/* ---- the endpoint fails ---- */

SCENARIO(no_state_overtakes_one_that_has_failed)
{
    start_with_phone(1, "parallel = 4");
    off_failures = 7;
    measure(A, "10101");
    expect_heard("on off on off on");
}

SCENARIO(batches_keep_the_order_of_states)
{
    start_with_phone(1, "wait = 2s");
    off_failures = 3;
    measure(A, "10101");
    expect_heard("on off on off on");
}

SCENARIO(other_topics_of_the_same_hook_still_overtake)
{
    start_with_phone(1, "topic = lamp");
    off_failures = 1;
    expect_http(201, A, "POST /topics/lamp", "{\"state\":\"off\"}");
    expect_http(201, A, "POST /topics/lamp", "{\"state\":\"on\"}");
    expect_heard("on off");
}

SCENARIO(the_present_state_follows_a_late_attempt)
{
    start_with_phone(1, "retry = 20s");
    failure_status = 400;
    off_failures   = 1;
    measure(A, "101");
    expect_heard("on on off on");
}

SCENARIO(the_present_reason_follows_a_late_attempt)
{
    open_cluster(1, false);
    web_set_handler(serve);
    machine_set_sections(A, "[alarm \"leak\"]\ntopic = water\nwhen = value() > 0\nno-data = 50s\n"
                            "[hook \"phone\"]\ntopic = $alarms/#\nurl = http://web/\nretry = 20s\n"
                            "body = iif(text('reason') = 'no-data', 'offline', text('state'))\n");
    start_cluster(1);
    failure_status = 400;
    off_failures   = 1;
    expect_within(MINUTE_MS, off_failures == 0);
    measure(A, "1");
    world_run_for(45000);
    expect_text(heard, "on offline on");
}

SCENARIO(a_state_that_always_fails_does_not_silence_its_alarm)
{
    start_with_phone(1, "attempts = 1");
    off_failures = UINT32_MAX;
    measure(A, "101");
    world_run_for(UINT64_C(10) * MINUTE_MS);
    expect_heard("on on");
}

SCENARIO(a_dead_letter_is_not_posted_as_a_correction)
{
    start_with_phone(1, "attempts = 1");
    failure_status = 400;
    off_failures   = 1;
    measure(A, "10");
    expect_heard("on");
}

static void
shorten_log(uint32_t broker)
{
    machine_set_option(broker, "retention", "10s");
    machine_reload(broker);
    world_run_for(100);
}

SCENARIO(the_present_state_follows_an_outage_that_outlasts_the_log)
{
    start_with_phone(1, "topic = lamp");
    shorten_log(A);
    shut_out = 1 << A;
    measure(A, "101");
    expect_heard("");
    shut_out = 0;
    expect_heard("on");

    off_failures = 7; /* a later outage does not bring the state back */
    expect_http(201, A, "POST /topics/lamp", "{\"state\":\"off\"}");
    expect_heard("on");
}

/* A waits for its peer at the start, so retention runs before the hook does. */
static void
outlast_log_while_off(bool crashes)
{
    start_with_phone(2, "");
    machine_cut_power(B);
    shut_out = 1 << A;
    measure(A, "1");
    world_run_for(crashes ? TAKEOVER_MS : 3000);
    if (crashes)
        machine_kill(A);
    else
        stop_broker(A);
    machine_set_option(A, "retention", "1s");
    start_broker(A);
    expect_heard("");
    shut_out = 0;
    expect_heard("on");
}

SCENARIO(the_present_state_follows_a_stop_that_outlasts_the_log)
{
    outlast_log_while_off(false);
}

SCENARIO(the_present_state_follows_a_crash_that_outlasts_the_log)
{
    outlast_log_while_off(true);
}

SCENARIO(posted_states_leave_the_log_without_a_repeat_or_a_record)
{
    start_with_phone(2, "");
    shorten_log(A);
    shorten_log(B);
    measure(A, "10");
    measure(B, "1");
    expect_heard("on off on");
    expect_text(query(A, "SELECT key FROM records WHERE key LIKE 'section/posted/%%'"), "");
}

/* One side has no runner yet when the reloads make retention run. */
static void
raise_state_behind_a_cut(const char *retention)
{
    start_with_phone(2, "");
    for (uint32_t broker = A; broker <= B; broker++)
        machine_set_option(broker, "retention", retention);
    machine_reload(A);
    machine_reload(B);
    world_run_for(1000);
    net_isolate(1 << B);
    for (uint32_t broker = A; broker <= B; broker++) {
        struct actor *writer = connects(broker, "client=writer%u clean", broker);
        publishes(writer, "topic=$alarms/x/%u payload={\"state\":\"on\"} qos=1 retain", broker);
    }
    world_run_for(3000);
    machine_reload(A);
    machine_reload(B);
    expect_heard("on on");
}

SCENARIO(the_present_state_follows_a_takeover_that_outlasts_the_log)
{
    raise_state_behind_a_cut("1s");
}

SCENARIO(the_present_state_follows_a_takeover_within_the_log)
{
    raise_state_behind_a_cut("1h");
}

/* ---- the only broker has a full disk ---- */

static void
fill_disk(void)
{
    disk_set_full(A, true);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/u", "x")) == 507);
}

/* The first state says that the alarm misses readings, and the second one is about the water. */
SCENARIO(the_phone_hears_of_a_full_disk_and_of_alarms_while_it_lasts)
{
    start_with_phone(1, "");
    fill_disk();
    expect_heard("on");
    expect_http(200, A, "POST /topics/water?acks=0", "1");
    expect_heard("on on");
    expect_heard("on on");
    heard = "";
    disk_set_full(A, false);
    expect_heard("on on off");
    measure(A, "0");
    expect_heard("on on off off");
}

SCENARIO(a_full_disk_is_reported_through_an_outage_and_after_a_start)
{
    start_with_phone(1, "");
    shut_out = 1 << A;
    fill_disk();
    expect_heard("");
    shut_out = 0;
    expect_heard("on");
    machine_kill(A);
    start_broker(A);
    expect_heard("on on");
}

/* ---- each side of a cut runs the hook ---- */

/* The alarm could otherwise publish "on" once more, when it gets the other side's reading. */
static void
remove_alarm(uint32_t broker)
{
    machine_set_sections(broker, PHONE);
    machine_reload(broker);
    world_run_for(1000);
}

/* Both sides post a backlog from before the cut.  The `late` side does so when the other one has
 * posted a newer state. */
static void
post_backlog_late(uint32_t late)
{
    start_with_phone(2, "");
    shut_out = 1 << A | 1 << B;
    measure(A, "10");
    net_isolate(1 << B);
    shut_out = 1u << late;
    world_run_for(TAKEOVER_MS);
    measure(B - late, "1");
    expect_heard("on off on");
    shut_out = 0;
    heard    = "";
    expect_heard("on off");
    remove_alarm(late);
}

SCENARIO(the_runner_corrects_its_last_word_after_a_cut)
{
    post_backlog_late(A);
    net_heal_all();
    expect_heard("on off on");
}

SCENARIO(a_broker_that_gives_the_hook_up_corrects_its_last_word)
{
    post_backlog_late(B);
    net_heal_all();
    expect_heard("on off on");
}

SCENARIO(a_correction_survives_a_crash_and_an_outage)
{
    start_with_phone(2, "");
    net_isolate(1 << B);
    world_run_for(TAKEOVER_MS);
    measure(A, "00000000000000000000000000000000000000001"); /* for a higher Lamport time */
    measure(B, "10");
    expect_heard("on on off");
    machine_kill(B);
    shut_out = 1 << B;
    net_heal_all();
    start_broker(B);
    world_run_for(MINUTE_MS);
    shut_out = 0;
    expect_heard("on on off on");
    expect_text(query(A, "SELECT key FROM records WHERE key LIKE 'section/posted/%%' AND "
                         "length(body) > 0"),
                "");
}

SCENARIO(a_broker_that_has_stopped_may_start_behind_a_cut)
{
    start_with_phone(2, "");
    stop_broker(B);
    net_isolate(1 << B);
    start_broker(B); /* it raises its Lamport time to its wall clock */
    world_run_for(MINUTE_MS);
    measure(B, "1");
    measure(A, "10");
    expect_heard("on on off");
    remove_alarm(A);
    net_heal_all();
    expect_heard("on on off on");
}

SCENARIO(an_unplugged_broker_posts_a_state_that_has_left_its_log)
{
    start_with_phone(2, "");
    shorten_log(A);
    shorten_log(B);
    shut_out = 1 << B;
    net_isolate(1 << B);
    world_run_for(TAKEOVER_MS);
    measure(B, "1");
    expect_heard("");
    remove_alarm(A);
    shut_out = 0;
    net_heal_all();
    expect_heard("on");
}

SCENARIO(a_state_from_after_the_cut_is_posted_once)
{
    start_with_phone(2, "");
    net_isolate(1 << B);
    world_run_for(TAKEOVER_MS);
    measure(A, "1");
    measure(B, "1");
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    measure(A, "0");
    expect_heard("on on off");
}

SCENARIO(a_change_of_the_runner_repeats_nothing)
{
    start_with_phone(2, "");
    for (uint32_t broker = A; broker <= B; broker++) {
        measure(broker, "1");
        world_run_for(3000);
        stop_broker(broker);
        measure(B - broker, "0");
        world_run_for(3000);
        start_broker(broker);
        world_run_for(TAKEOVER_MS);
    }
    expect_heard("on off on off");
}

SCENARIOS_MAIN
