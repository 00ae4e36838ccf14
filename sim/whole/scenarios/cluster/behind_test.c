/* A broker that starts empty, from a backup or after a stop does not take the past for the present.
 */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

enum { HUB = C, DAY_MS = 86400000, ALONE_MS = 15000, SETTLE_MS = 20000 };

static const char *posted = ""; /* the bodies that the hook's endpoint has accepted */
static int         status = 200;

static struct web_answer
serve(const struct web_request *r)
{
    if (status == 200)
        posted = text_of("%s%s%.*s", posted, *posted != '\0' ? " " : "", STR_ARG(r->body));
    return (struct web_answer){.status = status, .delay_ms = 5};
}

static void
post(uint32_t broker, const char *topic, const char *body)
{
    hang_up(expect_http(201, broker, text_of("POST /topics/%s", topic), body));
}

static void
retain(uint32_t broker, const char *topic, const char *body)
{
    hang_up(expect_http(201, broker, text_of("POST /topics/%s\nHearsay-Retain: 1", topic), body));
}

static void
post_old_commands(void)
{
    for (int i = 1; i <= 3; i++)
        post(A, "t", text_of("old%d", i));
    world_run_for(2000);
}

/* B comes back with a new disk, and cannot reach A. */
static void
replace_disk_in_a_cut(void)
{
    machine_kill(B);
    disk_erase(B);
    net_isolate(1 << B);
    start_broker(B);
}

/* B comes back with a new disk, has met A, and needs about 15 s more to fetch the past. */
static void
begin_slow_fetch(void)
{
    for (int i = 0; i < 100; i++)
        post(A, "bulk", text_of("%02000d", i));
    replace_disk_in_a_cut();
    net_heal_all();
    net_narrow(A, B, 10000);
    world_run_for(7000);
}

static void
meet(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(SETTLE_MS);
}

static struct actor *
subscribe_at_b(const char *filter)
{
    struct actor *gate = connects(B, "client=gate clean");
    subscribes(gate, "filter=%s qos=1", filter);
    return gate;
}

/* ---- subscriptions ---- */

/* Returns what a subscription gets that begins between three old commands and a new one. */
static const char *
follow_across_the_meeting(const char *filter, int64_t clock_step_ms)
{
    start_cluster(2);
    post_old_commands();
    machine_step_clock(B, clock_step_ms);
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b(filter);
    acknowledges(gate, true);
    world_run_for(100);
    post(A, "t", "new");
    meet();
    return payloads(gate);
}

/* A gate would carry out the commands of 30 days, or miss one that was meant for it. */
SCENARIO(a_subscription_gets_only_the_younger_part_of_the_past)
{
    expect_text(follow_across_the_meeting("t", 0), "new");
}

/* A machine that boots with the time of its shutdown would take old commands for new ones. */
SCENARIO(a_clock_that_is_behind_makes_no_message_younger)
{
    expect_text(follow_across_the_meeting("t", -DAY_MS), "new");
}

SCENARIO(a_clock_that_is_ahead_makes_no_message_older)
{
    expect_text(follow_across_the_meeting("t", DAY_MS), "new");
}

/* The clock of A is set just before and just after the message that the gate has to get. */
static const char *
follow_across_steps_of_the_peer(int64_t first_step_ms, int64_t second_step_ms)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t");
    acknowledges(gate, true);
    world_run_for(100);
    machine_step_clock(A, first_step_ms);
    post(A, "t", "new");
    machine_step_clock(A, second_step_ms);
    meet();
    return payloads(gate);
}

/* The gate would miss a command, because its peer has got the time from NTP meanwhile. */
SCENARIO(a_peer_whose_clock_jumps_ahead_makes_no_message_older)
{
    expect_text(follow_across_steps_of_the_peer(-DAY_MS, 3 * DAY_MS), "new");
}

SCENARIO(a_peer_whose_clock_jumps_back_makes_no_message_younger)
{
    expect_text(follow_across_steps_of_the_peer(DAY_MS, -3 * DAY_MS), "new");
}

/* A peer that has booted with an old time would pass off its whole log as new. */
SCENARIO(messages_from_before_the_start_of_a_peer_are_as_old_as_that_start)
{
    start_cluster(2);
    post_old_commands();
    machine_cut_power(A);
    machine_step_clock(A, -DAY_MS);
    start_broker(A);
    world_run_for(1000);
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t");
    acknowledges(gate, true);
    meet();
    post(A, "t", "new");
    world_run_for(1000);
    expect_text(payloads(gate), "new");
}

/* C would date the messages of A by its own clock, which is a day ahead. */
SCENARIO(a_peer_passes_on_the_ages_of_another_broker)
{
    start_cluster(3);
    machine_step_clock(B, DAY_MS);
    machine_step_clock(C, DAY_MS);
    post_old_commands();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t");
    acknowledges(gate, true);
    world_run_for(100);
    post(A, "t", "new");
    world_run_for(1000);
    machine_kill(A);
    meet();
    expect_text(payloads(gate), "new");
}

SCENARIO(a_new_share_gets_no_old_messages)
{
    expect_text(follow_across_the_meeting("$share/g/t", 0), "new");
}

SCENARIO(history_from_the_start_gets_the_whole_past)
{
    expect_text(follow_across_the_meeting("$from/earliest/t", 0), "old1 old2 old3 new");
}

SCENARIO(history_by_age_gets_its_part_of_the_past)
{
    start_cluster(2);
    post(A, "t", "older");
    world_run_for(120000);
    post_old_commands();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("$from/1m/t");
    acknowledges(gate, true);
    meet();
    expect_text(payloads(gate), "old1 old2 old3");
}

SCENARIO(history_from_a_cursor_gets_its_part_of_the_past)
{
    start_cluster(2);
    const char *cursor = member_of(expect_http(201, A, "POST /topics/t", "seen"), "cursor");
    post_old_commands();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b(text_of("$from/%s/t", cursor));
    acknowledges(gate, true);
    meet();
    expect_text(payloads(gate), "old1 old2 old3");
}

/* The search would find nothing, and then all old messages would follow as new ones. */
SCENARIO(the_last_messages_are_those_of_the_cluster)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("$last/2/t");
    acknowledges(gate, true);
    meet();
    expect_text(payloads(gate), "old2 old3");
}

SCENARIO(the_last_messages_do_not_wait_for_a_peer_that_stays_away)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    post(B, "t", "own");
    struct actor *gate = subscribe_at_b("$last/2/t");
    accepts(gate, "payload=own");
    meet();
    receives_nothing(gate, 1000);
}

/* The gate would never learn the state, or get each state of the past. */
SCENARIO(a_skipped_state_comes_once_with_the_flag)
{
    start_cluster(2);
    retain(A, "t/a", "open");
    retain(A, "t/a", "closed");
    retain(A, "t/b", "on");
    retain(A, "t/b", "");
    world_run_for(2000);
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t/#");
    meet();
    accepts(gate, "topic=t/a payload=closed retain=1");
    receives_nothing(gate, 5000);
}

/* The gate would get the states of the first peer again when the broker meets a second one. */
SCENARIO(a_second_peer_repeats_no_skipped_state)
{
    start_cluster(3);
    retain(A, "t/a", "open");
    world_run_for(2000);
    net_isolate(1 << C);
    retain(C, "t/b", "on");
    world_run_for(2000);
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t/#");
    acknowledges(gate, true);
    net_heal_all();
    net_isolate(1 << C);
    world_run_for(SETTLE_MS);
    meet();
    expect_text(payloads(gate), "open on");
}

/* Returns a client of B that subscribes after two messages, while they wait behind the past. */
static struct actor *
subscribe_while_b_fetches(const char *filter)
{
    start_cluster(2);
    begin_slow_fetch();
    post(A, "t", "command");
    retain(A, "t", "state");
    world_run_for(5000);
    struct actor *gate = subscribe_at_b(filter);
    acknowledges(gate, true);
    post(A, "t", "new");
    world_run_for(3 * SETTLE_MS);
    return gate;
}

/* A gate would carry out the commands of the hours in which its broker has fetched the past. */
SCENARIO(messages_that_wait_behind_the_past_are_old_too)
{
    expect_text(payloads(subscribe_while_b_fetches("t")), "new state");
}

SCENARIO(the_last_messages_include_those_that_wait_behind_the_past)
{
    expect_text(payloads(subscribe_while_b_fetches("$last/2/t")), "state new");
}

/* Returns a client of the empty broker B that has not yet taken B's own retained messages. */
static struct actor *
subscribe_slowly_at_b(void)
{
    replace_disk_in_a_cut();
    retain(B, "own/1", "1");
    retain(B, "own/2", "2");
    struct actor *gate = connects(B, "client=gate clean receive_maximum=1");
    subscribes(gate, "filter=own/# filter=t qos=1");
    world_run_for(100);
    return gate;
}

/* The retained messages would start again from the first topic. */
SCENARIO(the_past_arrives_while_retained_messages_are_sent)
{
    start_cluster(2);
    retain(A, "own/0", "open");
    world_run_for(2000);
    struct actor *gate = subscribe_slowly_at_b();
    meet();
    accepts(gate, "payload=1");
    accepts(gate, "payload=2");
    accepts(gate, "payload=open retain=1");
    receives_nothing(gate, 5000);
}

/* The gate would get the state with its subscription, and again when the past has arrived. */
SCENARIO(retained_messages_are_read_while_the_past_arrives)
{
    start_cluster(2);
    retain(A, "t", "open");
    for (int i = 0; i < 40; i++)
        post(A, "noise", text_of("%60000d", i));
    world_run_for(2000);
    struct actor *gate = subscribe_slowly_at_b();
    net_heal_all();
    net_delay(A, B, 300);
    expect_within(PATIENCE_MS, is_text(stored(B, "t"), "open"));
    accepts(gate, "payload=1");
    accepts(gate, "payload=2");
    accepts(gate, "payload=open retain=1");
    receives_nothing(gate, SETTLE_MS);
}

/* The gate would keep a state that was cleared while its broker was down. */
SCENARIO(a_stale_state_is_cleared)
{
    start_cluster(2);
    retain(A, "t/a", "open");
    retain(A, "t/b", "on");
    world_run_for(2000);
    stop_broker(B);
    retain(A, "t/a", "");
    world_run_for(2000);
    net_isolate(1 << B);
    start_broker(B);
    struct actor *gate = subscribe_at_b("t/#");
    accepts(gate, "topic=t/a payload=open retain=1");
    accepts(gate, "topic=t/b payload=on retain=1");
    meet();
    accepts(gate, "topic=t/a payload=");
    receives_nothing(gate, 5000);
}

/* A kept session would lose what was published while its broker was down. */
SCENARIO(an_earlier_subscription_gets_the_past)
{
    start_cluster(2);
    struct actor *lamp = connects(B, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    stop_broker(B);
    post_old_commands();
    net_isolate(1 << B);
    start_broker(B);
    reconnects(lamp, B, "present=1");
    subscribes(lamp, "filter=t qos=1");
    meet();
    expect_text(payloads(lamp), "old1 old2 old3");
}

SCENARIO(an_http_reader_from_latest_gets_no_old_messages)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    struct request *poll = http_begin(B, "GET /topics/t?wait=60", "");
    world_run_for(2000);
    meet();
    post(A, "t", "new");
    expect_text(member_of(poll, "messages.0.body"), "new");
}

/* ---- retained messages ---- */

static void
open_the_door(void)
{
    machine_set_sections(ALL_BROKERS, "[topic \"door\"]\nkeep = 1\n");
    start_cluster(2);
    for (int i = 0; i < 20; i++)
        post(A, "t", "noise");
    retain(A, "door", "open");
    post(A, "note", "old");
    world_run_for(2000);
}

static void
expect_closed_door(void)
{
    meet();
    world_run_for(30000);
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_text(retained(broker, "door"), "closed");
        expect_text(query(broker, "SELECT body FROM log WHERE topic = 'door' AND body > ''"),
                    "closed");
    }
}

/* Last week's state would win, and `keep` would erase the true one. */
SCENARIO(a_state_of_an_empty_broker_wins_also_after_its_restart)
{
    open_cluster(2, false);
    open_the_door();
    replace_disk_in_a_cut();
    retain(B, "door", "closed");
    post(B, "note", "new");
    machine_kill(B);
    start_broker(B);
    expect_closed_door();
    expect_text(body_of(expect_http(200, A, "GET /latest/note", "")), "new");
}

/* A broker that names no peer cannot know that it is behind, so it has to publish again. */
SCENARIO(an_overruled_state_is_published_again)
{
    open_cluster(2, false);
    machine_set_option(B, "join", NULL);
    open_the_door();
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("door");
    acknowledges(gate, true);
    retain(B, "door", "closed");
    expect_closed_door();
    expect_text(payloads(gate), "closed closed");
}

/* B has run alone so far, and A has joined it while it was down. */
SCENARIO(a_state_wins_against_that_of_a_broker_that_has_joined_unnoticed)
{
    open_cluster(2, false);
    machine_set_option(B, "join", NULL);
    machine_set_sections(ALL_BROKERS, "[topic \"door\"]\nkeep = 1\n");
    start_broker(B);
    post(B, "note", "alone");
    stop_broker(B);
    net_isolate(1 << B);
    start_broker(A);
    retain(A, "door", "open");
    world_run_for(2000);
    start_broker(B);
    retain(B, "door", "closed");
    expect_closed_door();
}

/* A broker with a stale clock would undo a state that was set after its own. */
SCENARIO(a_younger_state_is_not_overruled)
{
    open_cluster(2, false);
    machine_set_option(B, "join", NULL);
    open_the_door();
    replace_disk_in_a_cut();
    retain(B, "door", "ajar");
    world_run_for(1000);
    retain(A, "door", "closed");
    expect_closed_door();
}

/* ---- retained messages that have left the log ---- */

static void
start_with_short_retention(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    start_cluster(brokers);
}

static void
retain_beyond_the_log(uint32_t broker, const char *topic, const char *body)
{
    retain(broker, topic, body);
    world_run_for(2000);
    expect_within(120000, (world_run_for(1000), is_text(stored(broker, topic), "")));
}

/* The gate would get the state again with each further peer. */
SCENARIO(a_state_without_the_log_comes_once)
{
    start_with_short_retention(3);
    retain_beyond_the_log(A, "t/a", "open");
    net_isolate(1 << C);
    retain_beyond_the_log(C, "t/b", "on");
    replace_disk_in_a_cut();
    struct actor *gate = subscribe_at_b("t/#");
    acknowledges(gate, true);
    net_heal_all();
    net_isolate(1 << C);
    world_run_for(SETTLE_MS);
    expect_text(payloads(gate), "open");
    meet();
    expect_text(payloads(gate), "open on");
}

/* The gate would get the state with its subscription, and again after the rest of the past. */
SCENARIO(a_state_that_an_earlier_process_got_without_the_log_comes_once)
{
    start_with_short_retention(2);
    retain_beyond_the_log(A, "t/a", "open");
    replace_disk_in_a_cut();
    meet();
    stop_broker(B);
    retain_beyond_the_log(A, "t/b", "on");
    net_isolate(1 << B);
    start_broker(B);
    struct actor *gate = subscribe_at_b("t/#");
    acknowledges(gate, true);
    meet();
    expect_text(payloads(gate), "open on");
}

/* The gate would keep an outdated state after a partition that has outlasted the log. */
SCENARIO(a_state_without_the_log_reaches_a_subscriber_after_a_long_cut)
{
    start_with_short_retention(2);
    retain(A, "t", "open");
    world_run_for(2000);
    struct actor *gate = subscribe_at_b("t");
    acknowledges(gate, true);
    net_isolate(1 << B);
    retain_beyond_the_log(A, "t", "closed");
    meet();
    expect_text(payloads(gate), "open closed");
}

/* A subscription whose first pass runs among the arriving states would get some of them twice. */
SCENARIO(subscriptions_that_begin_while_states_arrive_get_each_once)
{
    enum { GATES = 40 };
    struct actor *gate[GATES];
    start_with_short_retention(2);
    retain(A, "t/b", "on");
    retain_beyond_the_log(A, "t/a", "open");
    replace_disk_in_a_cut();
    for (int i = 0; i < GATES; i++)
        gate[i] = connects(B, "client=gate%d clean", i);
    disk_set_slow(B, 50, 0);
    net_heal_all();
    expect_within(PATIENCE_MS, read_metric(B, "link_bytes_in_total") > 0);
    for (int i = 0; i < GATES; i++) {
        subscribes(gate[i], "filter=t/# qos=1");
        acknowledges(gate[i], true);
        world_run_for(20);
    }
    meet();
    for (int i = 0; i < GATES; i++)
        expect_text(sorted(payloads(gate[i])), "on open");
}

/* ---- hooks and bridges ---- */

static const char *
sections(void)
{
    return text_of("[hook \"h\"]\ntopic = t\nurl = http://web/\nparallel = 1\n"
                   "[bridge \"up\"]\nurl = mqtt://%s:%d\nout = t\n",
                   machine_name(HUB), WORLD_PORT);
}

/* Starts a site of A and B with three old messages, and a hub. */
static void
start_site(void)
{
    open_cluster(2, false);
    machine_set_option(HUB, "join", NULL);
    web_set_handler(serve);
    start_cluster(2);
    start_broker(HUB);
    post_old_commands();
}

static void
add_sections_everywhere(void)
{
    for (uint32_t broker = A; broker <= B; broker++) {
        machine_set_sections(broker, sections());
        machine_reload(broker);
    }
    world_run_for(5000);
}

/* B starts empty, and reaches the hub but not A. */
static void
replace_disk_beside_hub(void)
{
    machine_kill(B);
    disk_erase(B);
    net_cut(A, B);
    net_cut(B, A);
    start_broker(B);
}

static void
expect_sent(const char *bodies)
{
    net_heal_all();
    world_run_for(60000);
    expect_text(sorted(posted), bodies);
    expect_text(sorted(stored(HUB, "t")), bodies);
}

/* Hook and bridge would skip the second message, or send those from before they existed. */
SCENARIO(an_empty_broker_neither_skips_nor_repeats)
{
    start_site();
    add_sections_everywhere();
    post(A, "t", "1");
    world_run_for(2000);
    replace_disk_beside_hub();
    post(B, "t", "2");
    world_run_for(ALONE_MS);
    expect_text(posted, "1 2");
    expect_text(stored(HUB, "t"), "1 2");
    expect_sent("1 2");
    post(A, "t", "3");
    expect_sent("1 2 3");
}

/* Hook and bridge would begin after a message that was published while they existed. */
SCENARIO(new_sections_get_the_messages_that_wait_behind_the_past)
{
    start_site();
    machine_set_sections(B, sections());
    begin_slow_fetch();
    post(A, "t", "1");
    world_run_for(3 * SETTLE_MS);
    expect_sent("1");
}

/* The second start would begin after the message that the first process has accepted. */
SCENARIO(a_crash_does_not_move_the_start)
{
    start_site();
    add_sections_everywhere();
    replace_disk_beside_hub();
    post(B, "t", "1");
    machine_cut_power(B);
    start_broker(B);
    world_run_for(ALONE_MS);
    expect_sent("1");
}

/* The empty broker's position wins by its stamp, and would take the backlog of A for the past. */
SCENARIO(a_provisional_position_loses_no_backlog)
{
    start_site();
    add_sections_everywhere();
    status = WEB_REFUSED;
    machine_kill(HUB);
    post(A, "t", "1");
    stop_broker(A);
    status = 200;
    start_broker(HUB);
    replace_disk_beside_hub();
    post(B, "t", "2");
    world_run_for(ALONE_MS);
    start_broker(A);
    expect_sent("1 2");
}

static const char *
count_start_records(uint32_t broker)
{
    return query(broker, "SELECT count(*) FROM promises WHERE key LIKE 'section/start/%%' "
                         "AND length(body) > 0");
}

/* Broken if broker A moves the section's position to the time of its restart, and so skips its
 * backlog. */
SCENARIO(the_open_start_of_a_peer_moves_no_position)
{
    start_site();
    add_sections_everywhere();
    replace_disk_beside_hub();
    world_run_for(2000);
    net_heal_all();
    net_delay(A, B, 200);
    expect_within(PATIENCE_MS, !is_text(count_start_records(A), "0"));
    machine_kill(B);
    status = WEB_REFUSED;
    machine_kill(HUB);
    post(A, "t", "1");
    stop_broker(A);
    start_broker(A);
    start_broker(B);
    world_run_for(10000);
    status = 200;
    start_broker(HUB);
    expect_sent("1");
}

static const char *
client_at_hub(void)
{
    return member_of(expect_http(200, HUB, "GET /sessions", ""), "sessions.0.client");
}

/* The session at the far side, with the messages that wait in it, would be abandoned. */
SCENARIO(a_provisional_client_id_loses)
{
    start_site();
    add_sections_everywhere();
    const char *client = client_at_hub();
    expect_that(*client != '\0');
    stop_broker(A);
    replace_disk_beside_hub();
    post(B, "t", "1");
    world_run_for(ALONE_MS);
    start_broker(A);
    expect_sent("1");
    for (uint32_t broker = A; broker <= B; broker++)
        expect_that(str_holds(
            str_of(query(broker, "SELECT body FROM promises WHERE key LIKE 'section/bridge/%%'")),
            str_of(client)));
}

static void
expect_new_sections_to_skip_the_past(uint64_t alone_ms)
{
    start_site();
    machine_set_sections(B, sections());
    replace_disk_beside_hub();
    post(B, "t", "1");
    world_run_for(alone_ms);
    expect_sent("1");
    post(A, "t", "2");
    expect_sent("1 2");
    expect_text(count_start_records(B), "0");
}

/* A section that is new in the cluster would send the whole log. */
SCENARIO(new_sections_of_a_new_broker_skip_the_past)
{
    expect_new_sections_to_skip_the_past(0);
}

SCENARIO(new_sections_that_began_alone_skip_the_past)
{
    expect_new_sections_to_skip_the_past(ALONE_MS);
}

/* Each broker would take the message that the other one has accepted for the past. */
SCENARIO(two_brokers_that_get_a_section_apart_skip_neither_message)
{
    start_site();
    stop_broker(A);
    stop_broker(B);
    net_cut(A, B);
    net_cut(B, A);
    for (uint32_t broker = A; broker <= B; broker++) {
        machine_set_sections(broker, sections());
        start_broker(broker);
        post(broker, "t", broker == A ? "1" : "2");
    }
    expect_sent("1 2");
}

/* A broker with an old position would send again all that its peer has sent since the backup. */
SCENARIO(a_restored_broker_merges_its_position)
{
    start_site();
    add_sections_everywhere();
    disk_back_up(B);
    post(A, "t", "1");
    world_run_for(SETTLE_MS);
    stop_broker(A);
    machine_kill(B);
    disk_restore(B, B);
    start_broker(B);
    post(B, "t", "2");
    world_run_for(ALONE_MS);
    start_broker(A);
    expect_sent("1 2");
    struct request *report = expect_http(200, B, "GET /cluster", "");
    expect_text(member_of(report, "connectors.0.sent"), "1");
    expect_text(member_of(report, "connectors.1.sent"), "1");
}

/* ---- work groups and deletions ---- */

static const char *
take_jobs(uint32_t broker)
{
    const char *jobs = "";
    for (;;) {
        struct request *r = http_begin(broker, "POST /groups/g/take?limit=1&wait=3", "");
        if (status_of(r) != 200)
            return sorted(jobs);
        jobs = text_of("%s %s", jobs, member_of(r, "messages.0.body"));
    }
}

/* Workers would get the jobs of 30 days. */
SCENARIO(a_new_group_that_began_alone_skips_the_past)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    post(B, "t", "before");
    expect_http(200, B, "POST /groups/g?topic=t", "");
    post(B, "t", "after");
    meet();
    expect_text(take_jobs(A), "after");
}

/* The job would count as finished, although the cluster's group has waited for it. */
SCENARIO(a_group_that_is_made_again_loses_no_job)
{
    start_cluster(2);
    post_old_commands();
    expect_http(200, A, "POST /groups/g?topic=t", "");
    post(A, "t", "1");
    world_run_for(2000);
    replace_disk_in_a_cut();
    post(B, "t", "2");
    expect_http(200, B, "POST /groups/g?topic=t", "");
    meet();
    expect_text(take_jobs(B), "1 2");
}

/* The broker would confirm a deletion that covers nothing. */
SCENARIO(a_deletion_waits_for_the_first_link)
{
    start_cluster(2);
    post_old_commands();
    replace_disk_in_a_cut();
    struct request *deletion = http_begin(B, "DELETE /topics/t", "");
    world_run_for(2000);
    meet();
    expect_text(member_of(deletion, "deleted"), "true");
    expect_text(member_of(deletion, "behind"), "");
    expect_text(stored(A, "t"), "");
}

SCENARIO(a_deletion_without_a_link_says_so)
{
    start_cluster(2);
    replace_disk_in_a_cut();
    expect_text(member_of(expect_http(200, B, "DELETE /topics/t", ""), "behind"), "true");
}

/* ---- the order after a crash ---- */

/* A crashes when only B has "on" and "reading", and then accepts "off" in a cut. */
static void
switch_across_a_crash(void)
{
    struct actor *pump = connects(A, "client=pump clean");
    world_run_for(1000); /* the row of a new session would cause a commit */
    for (int i = 0; i < 50; i++) {
        sends(pump, "PUBLISH qos=0 topic=noise payload=n");
        world_run_for(20);
    }
    sends(pump, "PUBLISH qos=0 topic=t payload=on");
    sends(pump, "PUBLISH qos=0 topic=u payload=reading");
    world_run_for(100);
    net_cut(A, B);
    net_cut(B, A);
    machine_kill(A);
    start_broker(A);
    post(A, "t", "off");
}

static const char *
kinds_of_commands(uint32_t broker)
{
    return query(broker, "SELECT body || ':' || kind FROM log WHERE topic = 't' ORDER BY lsn");
}

/* Readers would end with "on", and a client that was away would lose an unrelated reading. */
SCENARIO(a_message_that_returns_behind_a_newer_one_is_late)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t filter=u qos=1");
    acknowledges(lamp, true);
    disconnects(lamp);
    world_run_for(2000);
    switch_across_a_crash();
    meet();
    expect_text(kinds_of_commands(A), "off:message on:late");
    expect_text(kinds_of_commands(B), "on:message off:message");
    reconnects(lamp, A, "present=1");
    world_run_for(1000);
    expect_text(payloads(lamp), "off reading");
}

SCENARIO(a_third_broker_marks_the_message_too)
{
    start_cluster(3);
    post(A, "noise", "n");
    world_run_for(2000);
    net_cut(B, C);
    net_cut(C, B);
    stop_broker(C);
    switch_across_a_crash();
    start_broker(C);
    expect_within(PATIENCE_MS, is_text(stored(C, "t"), "off"));
    meet();
    expect_text(kinds_of_commands(C), "off:message on:late");
}

/* B returns after a week with the time of its shutdown, so it still has "on".  The others have
 * retired that stream meanwhile. */
SCENARIO(a_message_of_a_retired_stream_is_late_too)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    post(A, "noise", "n");
    world_run_for(2000);
    stop_broker(C);
    switch_across_a_crash();
    stop_broker(B);
    start_broker(C);
    world_run_for(SETTLE_MS);
    world_leap(8 * (uint64_t)DAY_MS);
    world_run_for(SETTLE_MS);
    post(A, "t", "off");
    machine_step_clock(B, -8 * (int64_t)DAY_MS);
    start_broker(B);
    meet();
    expect_text(kinds_of_commands(A), "off:message on:late");
    expect_text(kinds_of_commands(C), "off:message on:late");
}

/* Only the next process has the sections, so that neither has sent "on" before the crash. */
SCENARIO(a_late_message_is_not_the_last_word_of_a_hook_or_bridge)
{
    start_site();
    machine_set_sections(A, sections());
    machine_reload(A);
    world_run_for(5000);
    machine_set_sections(A, "");
    machine_reload(A);
    world_run_for(2000);
    machine_set_sections(A, sections());
    switch_across_a_crash();
    world_run_for(ALONE_MS);
    expect_sent("off");
    expect_text(kinds_of_commands(A), "old1:message old2:message old3:message off:message on:late");
}

SCENARIOS_MAIN
