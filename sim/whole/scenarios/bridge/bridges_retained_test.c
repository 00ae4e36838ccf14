/* Both ends of a bridge end with the same retained messages, and their histories get no duplicates.
 */
#include "base/span.h"
#include "sim/whole/scenarios/kit_bridges.h"

static void
retain(uint32_t broker, const char *topic, const char *body)
{
    post(broker, text_of("%s\nHearsay-Retain: 1", topic), body);
}

static void
retain_with_qos_0(uint32_t broker, const char *topic, const char *body)
{
    post(broker, text_of("%s?acks=0\nHearsay-Retain: 1", topic), body);
}

static void
start_with_plain_hub(uint32_t brokers, const char *lines)
{
    start_site_and_hub(brokers, text_of("timeout = 2s\nkeep-alive = 2s\n%s", lines));
    machine_set_option(HUB, "mqtt-queue-qos0", "no");
    machine_reload(HUB);
    world_run_for(1000);
}

static void
cut_link(void)
{
    world_run_for(1000);
    net_isolate(1u << HUB);
    expect_soon(retained(A, STATE), "0");
    world_run_for(5000);
}

static void
heal_link(void)
{
    net_heal_all();
    expect_soon(retained(A, STATE), "1");
    world_run_for(15000);
}

static void
empty_hub(void)
{
    machine_kill(HUB);
    disk_erase(HUB);
    start_broker(HUB);
    world_run_for(20000);
}

/* ---- in ---- */

SCENARIO(a_state_that_changed_in_an_outage_arrives_once)
{
    start_with_plain_hub(1, "in = door\nin = window");
    retain(HUB, "door", "closed");
    retain(HUB, "window", "closed");
    cut_link();
    retain_with_qos_0(HUB, "door", "open");
    heal_link();
    expect_text(stored(A, "door"), "closed open");
    expect_text(stored(A, "window"), "closed");
}

/* With MQTT 3.1.1, nothing but its place tells an offer from a repeated value. */
SCENARIO(a_repeated_value_is_no_offer)
{
    start_with_plain_hub(1, "in = t\nprotocol = 3.1.1\nin-flight = 1");
    retain(HUB, "t", "21");
    cut_link();
    retain(HUB, "t", "21");
    retain(HUB, "t", "22");
    heal_link();
    retain(HUB, "t", "22");
    expect_soon(stored(A, "t"), "21 21 22 22");
}

SCENARIO(a_command_that_was_cleared_here_does_not_come_again)
{
    start_with_plain_hub(2, "in = c\nprotocol = 3.1.1");
    retain(HUB, "c", "water");
    expect_soon(retained(A, "c"), "water");
    retain(A, "c", "");
    cut_link();
    heal_link();
    for (int round = 0; round < 2; round++) {
        uint32_t runner = find_runner();
        machine_kill(runner);
        world_run_for(15000);
        start_broker(runner);
        world_run_for(10000);
    }
    expect_text(retained(A, "c"), "");
    expect_text(query(A, "SELECT count(*) FROM log WHERE topic = 'c'"), "2");
}

/* MQTT 3.1.1 has no subscription identifiers, and each SUBSCRIBE brings its own offer. */
SCENARIO(overlapping_filters_do_not_bring_a_command_again)
{
    start_with_plain_hub(1, "in = +/door\nin = hall/+\nprotocol = 3.1.1");
    retain(HUB, "hall/door", "open");
    cut_link();
    heal_link();
    expect_text(stored(A, "hall/door"), "open");
}

/* The empty message has the higher Lamport time, and no other broker has it before the crash. */
SCENARIO(an_empty_message_that_returns_after_a_crash_does_not_hide_a_later_state)
{
    start_with_plain_hub(2, "in = t");
    uint32_t runner = find_runner(), other = A + B - runner;
    net_cut(runner, other);
    for (int i = 0; i < 50; i++)
        post(runner, "other", "x");
    retain(HUB, "t", "");
    world_run_for(300);
    machine_cut_power(runner);
    net_heal_all();
    retain(HUB, "t", "later");
    expect_soon(retained(other, "t"), "later");
    start_broker(runner);
    world_run_for(30000);
    expect_text(retained(other, "t"), "later");
}

/* ---- out ---- */

SCENARIO(a_hub_that_returns_empty_gets_the_states_back)
{
    start_with_plain_hub(1, "out = t/#");
    retain(A, "t/a", "1");
    retain(A, "t/a", "2");
    retain(A, "t/b", "1");
    world_run_for(1000);
    empty_hub();
    expect_text(stored(HUB, "t/a"), "2");
    expect_text(retained(HUB, "t/b"), "1");
}

SCENARIO(a_metered_link_gets_no_resend)
{
    start_with_plain_hub(1, "out = t\nresend-retained = no");
    retain(A, "t", "1");
    world_run_for(1000);
    empty_hub();
    expect_text(stored(HUB, "t"), "");
}

/* With MQTT 3.1.1, the hub would store each copy. */
SCENARIO(a_hub_that_has_its_session_gets_no_resend)
{
    start_with_plain_hub(2, "out = t\nprotocol = 3.1.1");
    retain(A, "t", "1");
    cut_link();
    heal_link();
    stop_broker(find_runner());
    world_run_for(15000);
    expect_text(stored(HUB, "t"), "1");
}

SCENARIO(a_hub_drops_a_copy_whose_key_it_has_forgotten)
{
    start_with_plain_hub(1, "out = t\nclean-session = yes");
    retain(A, "t", "1");
    cut_link();
    machine_step_clock(HUB, 2 * 86400000);
    heal_link();
    expect_text(report_of(A, "sent"), "2");
    expect_text(stored(HUB, "t"), "1");
}

/* With QoS 0, the bridge sends the copy while the hub is still writing the original. */
SCENARIO(a_hub_drops_a_copy_that_closely_follows_its_original)
{
    start_with_plain_hub(1, "out = t");
    cut_link();
    retain_with_qos_0(A, "t", "1");
    disk_set_slow(HUB, 300, 0);
    heal_link();
    expect_text(stored(HUB, "t"), "1");
}

/* The next runner finds the message in the log, and does not know that it has crossed already. */
SCENARIO(a_hub_stores_a_message_once_that_has_bypassed_a_full_disk)
{
    start_with_plain_hub(2, "out = t");
    uint32_t runner = find_runner(), other = A + B - runner;
    disk_set_full(other, true);
    hang_up(expect_http(503, other, "POST /topics/other", "x"));
    world_run_for(1000);
    hang_up(expect_http(200, other, "POST /topics/t?acks=0\nHearsay-Retain: 1", "1"));
    expect_soon(stored(HUB, "t"), "1");
    disk_set_full(other, false);
    machine_kill(runner);
    expect_soon(stored(other, "t"), "1");
    world_run_for(30000);
    expect_text(stored(HUB, "t"), "1");
}

/* The resend leaves the topic to its copy in the backlog, which seems to have crossed already. */
SCENARIO(a_hub_that_returns_empty_gets_a_state_that_has_bypassed_a_full_disk)
{
    start_with_plain_hub(2, "out = t\nout = u\nin-flight = 1\nprotocol = 3.1.1");
    uint32_t runner = find_runner(), other = A + B - runner;
    disk_set_full(other, true);
    hang_up(expect_http(503, other, "POST /topics/other", "x"));
    world_run_for(1000);
    hang_up(expect_http(200, other, "POST /topics/t?acks=0\nHearsay-Retain: 1", "1"));
    expect_soon(retained(HUB, "t"), "1");
    world_run_for(1000);
    machine_kill(HUB);
    disk_erase(HUB);
    world_run_for(5000);
    for (int i = 0; i < 5; i++) /* so that the state still waits when the resend passes its topic */
        post(runner, "u", "ahead");
    disk_set_full(other, false);
    expect_soon(stored(runner, "t"), "1");
    start_broker(HUB);
    world_run_for(30000);
    expect_text(retained(HUB, "t"), "1");
}

/* The second process cannot record that it runs the bridge, so the disk shows an orderly stop. */
SCENARIO(a_state_that_is_lost_on_a_full_disk_does_not_stay_at_the_hub)
{
    start_with_plain_hub(1, "out = t\nprotocol = 3.1.1");
    retain(A, "t", "stored");
    expect_soon(retained(HUB, "t"), "stored");
    stop_broker(A);
    disk_set_full(A, true);
    start_broker(A);
    world_run_for(5000);
    hang_up(expect_http(200, A, "POST /topics/t?acks=0\nHearsay-Retain: 1", "lost"));
    expect_soon(retained(HUB, "t"), "lost");
    machine_kill(A);
    start_broker(A);
    world_run_for(5000);
    disk_set_full(A, false);
    world_run_for(30000);
    expect_text(retained(A, "t"), "stored");
    expect_text(retained(HUB, "t"), "stored");
}

SCENARIO(a_copy_does_not_replace_a_later_state_of_another_site)
{
    start_with_plain_hub(1, "out = t\nclean-session = yes");
    set_bridge(B, HUB, "out = t");
    start_broker(B);
    retain(A, "t", "earlier");
    world_run_for(10000);
    retain(B, "t", "later");
    cut_link();
    heal_link();
    expect_text(stored(HUB, "t"), "earlier later");
}

static void
expect_winner_stays(const char *winner, const char *history)
{
    open_site(2);
    set_bridge(A, HUB, "out = t");
    start_cluster(2);
    start_broker(HUB);
    net_isolate(1u << B);
    retain(B, "t", "loser");
    for (int i = 0; i < 20; i++)
        post(A, "other", "x");
    retain(A, "t", winner);
    world_run_for(10000);
    stop_broker(A);
    start_broker(A);
    net_heal_all();
    world_run_for(30000);
    expect_text(retained(A, "t"), winner);
    expect_text(retained(HUB, "t"), winner);
    expect_text(query(HUB, "SELECT body FROM log WHERE topic = 't' AND length(body) > 0"), history);
}

SCENARIO(a_message_that_has_lost_crosses_without_its_flag)
{
    expect_winner_stays("winner", "winner loser");
}

SCENARIO(a_message_that_has_lost_against_an_empty_one_is_cleared_again)
{
    expect_winner_stays("", "loser");
}

/* The hub's queue would bring back a state that an earlier process has cleared on both sides. */
SCENARIO(a_queued_state_does_not_outlive_a_clearing_from_before_a_restart)
{
    start_with_plain_hub(1, "out = t\nin = t\nin = noise\nin-flight = 2");
    cut_link();
    for (int i = 0; i < 50; i++)
        post(HUB, "noise", "x");
    retain(HUB, "t", "old");
    retain(A, "t", "");
    net_heal_all();
    net_delay(HUB, A, 100);
    expect_soon(retained(HUB, "t"), "");
    world_run_for(500);
    stop_broker(A);
    start_broker(A);
    world_run_for(30000);
    expect_text(retained(HUB, "t"), "");
    expect_text(retained(A, "t"), "");
}

SCENARIO(the_hub_ends_with_the_winner_when_both_sides_of_a_cut_have_sent)
{
    start_with_plain_hub(2, "out = t");
    net_cut(A, B);
    net_cut(B, A);
    for (int i = 0; i < 50; i++)
        post(A, "other", "x");
    retain(A, "t", "winner");
    world_run_for(20000);
    retain(B, "t", "loser");
    expect_soon(retained(HUB, "t"), "loser");
    net_heal_all();
    expect_soon(retained(HUB, "t"), "winner");
}

/* The hub would take the two runners for two sites, and keep the message with the later time. */
SCENARIO(the_hub_ends_with_the_winner_when_each_broker_has_made_a_cluster_id)
{
    open_site(2);
    start_cluster(2);
    start_broker(HUB);
    net_isolate(1u << B);
    for (uint32_t broker = A; broker <= B; broker++) {
        set_bridge(broker, HUB, "timeout = 2s\nkeep-alive = 2s\nout = t");
        machine_reload(broker);
    }
    world_run_for(1000);
    heal_link();
    uint32_t runner = find_runner(), other = A + B - runner;
    net_cut(A, B);
    net_cut(B, A);
    for (int i = 0; i < 500; i++)
        post(runner, "other", "x");
    retain(runner, "t", "winner");
    world_run_for(40000);
    retain(other, "t", "loser");
    world_run_for(40000);
    expect_text(retained(HUB, "t"), "loser");
    net_isolate(1u << HUB);
    world_run_for(10000);
    net_heal(A, B);
    net_heal(B, A);
    world_run_for(20000);
    heal_link();
    expect_soon(retained(HUB, "t"), "winner");
}

/* Both runners have saved their progress when they meet, so neither sends the other's message. */
static void
expect_clearing_to_win_after_cut(uint32_t clearer)
{
    start_with_plain_hub(2, "out = t");
    retain(A, "t", "old");
    expect_soon(retained(HUB, "t"), "old");
    net_cut(A, B);
    net_cut(B, A);
    for (int i = 0; i < 500; i++)
        post(clearer, "other", "x");
    retain(clearer, "t", "");
    world_run_for(40000);
    retain(A + B - clearer, "t", "loser");
    world_run_for(40000);
    expect_text(retained(HUB, "t"), "loser");
    net_isolate(1u << HUB);
    world_run_for(10000);
    net_heal(A, B);
    net_heal(B, A);
    world_run_for(20000);
    heal_link();
    expect_text(retained(A + B - clearer, "t"), "");
    expect_text(retained(HUB, "t"), "");
}

SCENARIO(a_clearing_by_the_first_of_two_runners_wins_at_the_hub)
{
    expect_clearing_to_win_after_cut(A);
}

SCENARIO(a_clearing_by_the_second_of_two_runners_wins_at_the_hub)
{
    expect_clearing_to_win_after_cut(B);
}

/* The second runner sends the loser, and then the winner, which the hub drops as a repeat. */
SCENARIO(the_hub_ends_with_a_winner_that_it_has_had_before)
{
    start_with_plain_hub(2, "out = t");
    uint32_t runner = find_runner(), other = A + B - runner;
    net_isolate(1u << other);
    retain(other, "t", "loser");
    for (int i = 0; i < 50; i++)
        post(runner, "other", "x");
    retain(runner, "t", "winner");
    expect_soon(retained(HUB, "t"), "winner");
    machine_kill(runner);
    machine_kill(HUB);
    set_bridge(runner, HUB, NULL);
    net_heal_all();
    start_broker(runner);
    expect_soon(retained(other, "t"), "winner");
    start_broker(HUB);
    world_run_for(60000);
    expect_text(retained(HUB, "t"), "winner");
}

/* After its crash, the second runner no longer knows that it has sent the loser. */
static void
expect_winner_after_two_crashes(void)
{
    uint32_t runner = find_runner(), other = A + B - runner;
    net_isolate(1u << other);
    retain(other, "t", "loser");
    for (int i = 0; i < 50; i++)
        post(runner, "other", "x");
    retain(runner, "t", "winner");
    expect_soon(retained(HUB, "t"), "winner");
    machine_cut_power(runner); /* after a kill, its kernel could still deliver the winner */
    net_heal_all();
    world_run_for(60000);
    expect_text(retained(HUB, "t"), "loser");
    machine_kill(other);
    machine_kill(HUB);
    set_bridge(runner, HUB, NULL);
    start_broker(runner);
    start_broker(other);
    expect_soon(retained(other, "t"), "winner");
    net_delay(HUB, other, 200);
    start_broker(HUB);
    world_run_for(60000);
    expect_text(retained(HUB, "t"), "winner");
}

SCENARIO(the_hub_ends_with_a_winner_that_a_crashed_runner_has_replaced)
{
    start_with_plain_hub(2, "out = t");
    expect_winner_after_two_crashes();
}

/* The copy of another topic is the oldest item of the backlog, and would hide the winner. */
SCENARIO(the_hub_ends_with_a_winner_that_waits_behind_a_copy)
{
    start_with_plain_hub(2, "out = s\nout = t");
    retain(A, "s", "steady");
    world_run_for(30000);
    expect_winner_after_two_crashes();
}

SCENARIO(a_broker_from_a_backup_does_not_send_its_old_state_in_a_cut)
{
    start_with_plain_hub(2, "out = t");
    uint32_t runner = find_runner(), other = A + B - runner;
    retain(runner, "t", "old");
    world_run_for(200);
    disk_back_up(runner);
    retain(runner, "t", "new");
    world_run_for(2000);
    machine_kill(runner);
    disk_restore(runner, runner);
    net_cut(runner, other);
    net_cut(other, runner);
    start_broker(runner);
    world_run_for(30000);
    net_heal_all();
    world_run_for(30000);
    expect_text(stored(HUB, "t"), "old new");
}

/* ---- both ways ---- */

SCENARIO(a_clearing_by_the_hub_prevails_although_it_has_lost_between_two_runners)
{
    start_with_plain_hub(2, "out = t\nin = t");
    net_isolate(1u << B);
    for (int i = 0; i < 500; i++)
        post(A, "other", "x");
    retain(HUB, "t", "on");
    world_run_for(30000);
    expect_text(retained(A, "t"), "on");
    net_heal_all();
    net_isolate(1u << A);
    world_run_for(40000);
    retain(HUB, "t", "");
    world_run_for(10000);
    net_heal_all();
    world_run_for(60000);
    expect_text(retained(HUB, "t"), "");
    expect_text(retained(A, "t"), "");
}

SCENARIO(a_change_in_the_backlog_wins_and_otherwise_the_far_side)
{
    start_with_plain_hub(1, "out = #\nin = #");
    retain(A, "both", "0");
    retain(A, "far", "0");
    cut_link();
    retain(A, "both", "ours");
    retain(HUB, "both", "theirs");
    retain_with_qos_0(HUB, "far", "theirs");
    heal_link();
    expect_text(stored(A, "both"), "0 ours theirs");
    expect_text(stored(HUB, "both"), "0 theirs ours");
    expect_text(retained(A, "both"), "ours");
    expect_text(retained(A, "far"), "theirs");
    empty_hub();
    expect_text(retained(HUB, "both"), "ours");
    expect_text(retained(HUB, "far"), "theirs");
}

static void
expect_agreement_after_passing(const char *ours)
{
    start_with_plain_hub(1, "out = t\nin = t");
    net_delay(A, HUB, 100);
    retain(A, "t", ours);
    net_delay(HUB, A, 300);
    retain(HUB, "t", "theirs");
    world_run_for(30000);
    expect_text(retained(A, "t"), retained(HUB, "t"));
}

SCENARIO(changes_that_pass_each_other_end_in_agreement)
{
    expect_agreement_after_passing("ours");
}

SCENARIO(an_empty_message_that_passes_a_change_ends_in_agreement)
{
    expect_agreement_after_passing("");
}

/* After the crash, "ours" is in the backlog again, but the hub drops it as a repeat. */
SCENARIO(a_repeat_does_not_win_against_a_later_change)
{
    start_with_plain_hub(1, "out = t\nin = t");
    retain(A, "t", "ours");
    world_run_for(200);
    machine_kill(A);
    retain(HUB, "t", "theirs");
    start_broker(A);
    world_run_for(30000);
    expect_text(retained(A, "t"), "theirs");
    expect_text(retained(HUB, "t"), "theirs");
}

/* The change would seem to be in the backlog again once its stream has left the position. */
SCENARIO(a_change_of_a_retired_stream_does_not_win_against_a_later_change)
{
    open_site(1);
    machine_set_option(A, "retention", "2d");
    set_bridge(A, HUB, "out = t\nin = t\nout = picture\nin-flight = 1");
    start_cluster(1);
    struct actor *camera = connects(A, "client=camera");
    for (int i = 0; i < 300; i++)
        publishes(camera, "topic=picture payload=x pad=20000 qos=1");
    retain(A, "t", "ours");
    stop_broker(A);
    start_broker(HUB);
    net_delay(A, HUB, 1000);
    start_broker(A);
    expect_soon(retained(A, STATE), "1");
    world_leap(8 * DAY_MS);
    world_run_for(20000);
    heal_link();
    retain(HUB, "t", "theirs");
    expect_soon(retained(A, "t"), "theirs");
}

/* ---- options ---- */

SCENARIO(the_status_topic_follows_the_link)
{
    start_with_plain_hub(1, "out = t\nstatus-topic = site/state");
    expect_text(retained(HUB, "site/state"), "1");
    machine_cut_power(A);
    expect_soon(retained(HUB, "site/state"), "0");
    start_broker(A);
    expect_soon(retained(HUB, "site/state"), "1");
    stop_broker(A);
    expect_soon(stored(HUB, "site/state"), "1 0 1 0");
}

SCENARIO(commands_do_not_wait_for_the_link)
{
    start_with_plain_hub(1, "out = gate qos=0\nout = t\nout = door\nqueue-qos0 = no\nqos = 1");
    struct actor *button = connects(A, "client=button"), *reader = connects(HUB, "client=reader");
    cut_link();
    post(A, "gate", "stale");
    sends(button, "PUBLISH topic=t payload=stale qos=0");
    post(A, "t", "kept");
    retain_with_qos_0(A, "door", "stale");
    retain_with_qos_0(A, "door", "state");
    world_run_for(2000);
    heal_link();
    subscribes(reader, "filter=gate qos=2");
    post(A, "gate", "now");
    receives(reader, "PUBLISH payload=now qos=0");
    expect_soon(query(HUB, "SELECT body FROM log WHERE topic NOT LIKE '$%%' ORDER BY lsn"),
                "kept state now");
}

SCENARIO(the_retain_flag_can_be_left_out)
{
    start_with_plain_hub(1, "out = t\nretain = no\nclean-session = yes");
    retain(A, "t", "1");
    cut_link();
    heal_link();
    expect_text(stored(HUB, "t"), "1");
    expect_text(retained(HUB, "t"), "");
}

SCENARIO(a_bridge_that_only_fetches_from_its_own_cluster_is_never_up)
{
    open_site(2);
    set_bridge(A, B, "in = t -> u");
    start_cluster(2);
    world_run_for(10000);
    expect_text(report_of(A, "state"), "down");
    expect_text(stored(A, STATE), "0");
}

/* The resend after the gap would skip the topic, because it has crossed on this connection. */
SCENARIO(a_change_that_ages_out_behind_a_backlog_is_copied)
{
    open_site(1);
    machine_set_option(A, "retention", "5s");
    set_bridge(A, HUB, "out = t/#\nin-flight = 1");
    start_cluster(1);
    start_broker(HUB);
    post(A, "t/door\nHearsay-Retain: 1", "open");
    expect_soon(retained(HUB, "t/door"), "open");
    net_delay(A, HUB, 1000);
    struct actor *camera = connects(A, "client=camera");
    for (int i = 0; i < 300; i++)
        publishes(camera, "topic=t/picture payload=x pad=20000 qos=1");
    post(A, "t/door\nHearsay-Retain: 1", "closed");
    world_run_for(20000);
    net_heal_all();
    world_run_for(20000);
    expect_text(retained(HUB, "t/door"), "closed");
}

/* The resend would take a winner for the message that has crossed, if only their streams differ. */
static void
age_out_a_change_with_the_same_stamp(uint32_t runner)
{
    const uint32_t other = A + B - runner;
    open_site(2);
    for (uint32_t i = A; i <= B; i++)
        machine_set_option(i, "retention", "5s");
    set_bridge(runner, HUB, "out = t");
    start_pair_with_high_stamps();
    start_broker(HUB);
    expect_soon(retained(other, STATE), "1");
    world_run_for(10000);
    net_isolate(1u << other);
    retain(runner, "t", "sent");
    retain(other, "t", "missed");
    world_run_for(30000);
    net_heal_all();
    world_run_for(30000);
    expect_text(retained(HUB, "t"), retained(runner, "t"));
}

SCENARIO(a_tie_that_ages_out_is_copied_by_the_first_broker)
{
    age_out_a_change_with_the_same_stamp(A);
}

SCENARIO(a_tie_that_ages_out_is_copied_by_the_second_broker)
{
    age_out_a_change_with_the_same_stamp(B);
}

/* A changes the state while B is off, and retires its stream.  B then gets the change without the
 * log.  Its readers get no gap, because B still has the beginning of that stream. */
static void
miss_a_change_of_a_retired_stream(void)
{
    open_site(2);
    for (uint32_t i = A; i <= B; i++)
        machine_set_option(i, "retention", "2d");
    set_bridge(B, HUB, "out = t");
    start_cluster(2);
    start_broker(HUB);
    expect_soon(retained(B, STATE), "1");
    retain(A, "t", "open");
    expect_soon(retained(HUB, "t"), "open");
    world_run_for(10000);
    stop_broker(B);
    retain(A, "t", "closed");
    world_leap(8 * DAY_MS);
    world_run_for(20000);
}

SCENARIO(a_change_of_a_retired_stream_is_copied_if_it_arrives_before_the_bridge_runs)
{
    miss_a_change_of_a_retired_stream();
    set_bridge(B, HUB, NULL);
    start_broker(B);
    expect_soon(retained(B, "t"), "closed");
    stop_broker(B);
    set_bridge(B, HUB, "out = t");
    start_broker(B);
    world_run_for(30000);
    expect_text(retained(HUB, "t"), "closed");
}

SCENARIO(a_change_of_a_retired_stream_is_copied_if_it_arrives_while_the_bridge_is_up)
{
    miss_a_change_of_a_retired_stream();
    net_isolate(1u << A);
    start_broker(B);
    world_run_for(60000);
    expect_text(report_of(B, "state"), "up");
    net_heal_all();
    expect_soon(retained(B, "t"), "closed");
    world_run_for(30000);
    expect_text(retained(HUB, "t"), "closed");
}

/* B runs the bridge during a cut, and brings in a state with a high Lamport time.  A then brings in
 * a newer one.  When they meet, B's records reach A long before B's messages. */
SCENARIO(the_hub_wins_against_a_state_that_a_rival_delivers_late)
{
    start_with_plain_hub(2, "out = t\nin = t");
    net_isolate(1u << A);
    for (int i = 0; i < 150; i++)
        post(B, "other", text_of("%0200d", i));
    world_run_for(30000);
    retain(HUB, "t", "old");
    expect_soon(retained(B, "t"), "old");
    world_run_for(40000);
    stop_broker(B);
    net_heal_all();
    net_isolate(1u << B);
    world_run_for(40000);
    retain(HUB, "t", "new");
    expect_soon(retained(A, "t"), "new");
    world_run_for(10000);
    net_heal_all();
    net_narrow(B, A, 5000);
    start_broker(B);
    world_run_for(60000);
    expect_text(retained(A, "t"), "new");
    expect_text(retained(HUB, "t"), "new");
}

SCENARIOS_MAIN
