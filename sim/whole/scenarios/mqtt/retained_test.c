/* New subscribers get the retained messages, whatever has happened to the disk of their broker. */
#include "sim/whole/scenarios/kit.h"

/* Starts the brokers, publishes a retained message, and flips a bit of it on the disk of A. */
static void
damage_retained_message(uint32_t brokers)
{
    start_cluster(brokers);
    struct actor *lamp = connects(A, "client=lamp clean");
    publishes(lamp, "topic=state payload=online qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    disk_flip_bit(A);
    start_broker(A);
    await_cluster();
    expect_text(retained(A, "state"), "onlind");
}

/* A flipped bit would hide a retained message for ever, although another broker has it. */
SCENARIO(a_damaged_retained_message_is_repaired)
{
    damage_retained_message(2);
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=state qos=0");
    receives(board, "PUBLISH payload=online retain=1");
    expect_text(retained(A, "state"), "online");
    world_run_for(5000);
    expect_number(machine_start_count(A), 2);
    expect_that(is_connected(board));
}

/* The damage would be permanent once retention has removed the original from the logs. */
SCENARIO(a_retained_message_is_repaired_without_its_original)
{
    open_cluster(2, false);
    machine_set_option(A, "retention", "15s");
    machine_set_option(B, "retention", "15s");
    damage_retained_message(2);
    expect_within(120000, (world_run_for(1000), is_text(stored(A, "state"), "")));
    expect_within(120000, (world_run_for(1000), is_text(stored(B, "state"), "")));
    expect_text(retained(A, "state"), "onlind");
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=state qos=0");
    receives(board, "PUBLISH payload=online retain=1");
    expect_text(retained(A, "state"), "online");
}

/* The damage would stay while the damaged original is in the log here, if the peer has removed that
 * batch and keeps only the message. */
SCENARIO(a_retained_message_is_repaired_from_a_peer_with_a_shorter_retention)
{
    open_cluster(2, false);
    machine_set_option(B, "retention", "15s");
    damage_retained_message(2);
    expect_within(120000, (world_run_for(1000), is_text(stored(B, "state"), "")));
    expect_text(retained(A, "state"), "onlind");
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=state qos=0");
    receives(board, "PUBLISH payload=online retain=1");
}

/* A peer with a longer retention would be of no help.  The message is not the first of its batch.
 */
SCENARIO(a_retained_message_is_repaired_from_the_log_of_a_peer)
{
    open_cluster(2, false);
    machine_set_option(A, "retention", "15s");
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp clean");
    for (int i = 0; i < 3; i++)
        sends(lamp, "PUBLISH topic=empty qos=0");
    publishes(lamp, "topic=state payload=online qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    disk_flip_bit(A);
    start_broker(A);
    expect_within(120000, (world_run_for(1000), is_text(stored(A, "state"), "")));
    expect_text(retained(A, "state"), "onlind");
    expect_text(query(B, "SELECT count(*) FROM batches b, standing s WHERE b.stream = s.stream"
                         " AND b.first < s.seq AND s.seq <= b.last"),
                "1");
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=state qos=0");
    receives(board, "PUBLISH payload=online retain=1");
}

/* A retained message that no broker can repair would hold up all other messages of a subscriber. */
SCENARIO(a_subscriber_does_not_wait_long_for_a_repair)
{
    damage_retained_message(1);
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=# qos=0");
    acknowledges(board, true);
    expect_http(201, A, "POST /topics/news", "next");
    expect_within(1500, is_text(payloads(board), "next"));
}

/* A client that routes messages by their Subscription Identifier would drop the second copy. */
SCENARIO(a_resent_retained_message_keeps_its_subscription_identifier)
{
    start_cluster(1);
    publishes(connects(A, "client=switch"), "topic=t payload=on qos=1 retain=1");
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1 subscription_id=9");
    receives(lamp, "PUBLISH payload=on retain=1 subscription_id=9");
    reconnects(lamp, A, "present=1");
    receives(lamp, "PUBLISH payload=on retain=1 dup=1 subscription_id=9");
}

static void
retain_states(const char *prefix, int count)
{
    struct actor *house = connects(A, "client=house clean");
    for (int i = 0; i < count; i++)
        publishes(house, "topic=%s/%d payload=%s%d qos=1 retain", prefix, i, prefix, i);
    disconnects(house);
    world_run_for(1000);
}

/* Leaves a client in the middle of its second subscription, with b2 in flight. */
static struct actor *
begin_two_subscriptions(uint32_t brokers)
{
    start_cluster(brokers);
    retain_states("a", 2);
    retain_states("b", 5);
    struct actor *board = connects(A, "client=board expiry=3600 receive_maximum=1");
    subscribes(board, "filter=a/# qos=1");
    accepts(board, "payload=a0");
    accepts(board, "payload=a1");
    subscribes(board, "filter=b/# qos=1");
    accepts(board, "payload=b0");
    accepts(board, "payload=b1");
    receives(board, "PUBLISH payload=b2");
    forgets_payloads(board);
    return board;
}

static void
expect_rest(struct actor *board, uint32_t broker, const char *rest)
{
    reconnects(board, broker, "present=1");
    acknowledges(board, true);
    world_run_for(5000);
    expect_text(payloads(board), rest);
}

/* A restart would repeat the finished subscription, and the beginning of the other one. */
SCENARIO(a_restart_repeats_no_acknowledged_retained_message)
{
    struct actor *board = begin_two_subscriptions(1);
    for (int i = 0; i < 2; i++) {
        stop_broker(A);
        start_cluster(1);
    }
    expect_rest(board, A, "b2 b3 b4");
}

SCENARIO(a_move_repeats_no_acknowledged_retained_message)
{
    expect_rest(begin_two_subscriptions(2), B, "b2 b3 b4");
}

SCENARIO(a_move_after_a_stop_repeats_no_acknowledged_retained_message)
{
    struct actor *board = begin_two_subscriptions(2);
    stop_broker(A);
    expect_rest(board, B, "b2 b3 b4");
}

/* The replica in the memory of B is all that tells how far the client has come. */
SCENARIO(restarts_of_the_last_peer_repeat_no_acknowledged_retained_message)
{
    struct actor *board = begin_two_subscriptions(2);
    stop_broker(A);
    for (int i = 0; i < 2; i++) {
        stop_broker(B);
        start_broker(B);
        world_run_for(i == 0 ? 3000 : 15000);
    }
    expect_rest(board, B, "b2 b3 b4");
}

/* The session forks at B while A is down, but A serves the client nothing in that time. */
static struct actor *
move_to_b_while_a_restarts(uint32_t brokers)
{
    start_cluster(brokers);
    retain_states("a", 3);
    struct actor *board = connects(A, "client=board expiry=3600");
    subscribes(board, "filter=a/# qos=1");
    acknowledges(board, true);
    world_run_for(1000);
    forgets_payloads(board);
    stop_broker(A);
    world_run_for(1000);
    expect_rest(board, B, "");
    return board;
}

/* The brokers compare their records, and B would take the last one of A for news of a rival. */
SCENARIO(a_return_to_a_restarted_broker_repeats_no_retained_message)
{
    struct actor *board = move_to_b_while_a_restarts(2);
    disconnects(board);
    start_broker(A);
    world_run_for(5000);
    expect_rest(board, A, "");
}

/* The restarted broker would note a repeat in its outdated copy, and hand that to the third one. */
SCENARIO(a_rolling_restart_repeats_no_retained_message)
{
    struct actor *board = move_to_b_while_a_restarts(3);
    for (uint32_t i = 0; i < 5; i++) {
        start_broker(i % 3);
        world_run_for(5000);
        stop_broker((i + 1) % 3);
        expect_rest(board, (i + 2) % 3, "");
    }
}

/* Without a message in flight, no peer would learn that retained messages are left. */
SCENARIO(a_stop_between_two_retained_messages_loses_none)
{
    struct actor *board = begin_two_subscriptions(2);
    machine_stop(A);
    world_run_for(50);
    sends(board, "PUBACK");
    world_run_for(10000);
    expect_rest(board, B, "b3 b4");
}

/* The rows that the second broker writes would not say that retained messages are left. */
SCENARIO(a_restart_after_a_move_loses_no_retained_message)
{
    struct actor *board = begin_two_subscriptions(2);
    reconnects(board, B, "present=1");
    receives(board, "PUBLISH payload=b2");
    stop_broker(A);
    stop_broker(B);
    start_cluster(2);
    expect_rest(board, B, "b2 b3 b4");
}

/* A session that is rebuilt from its records would never get the rest. */
SCENARIO(a_crash_loses_no_retained_message)
{
    struct actor *board = begin_two_subscriptions(2);
    world_run_for(2000);
    machine_kill(A);
    reconnects(board, B, "present=1");
    acknowledges(board, true);
    expect_within(10000, str_holds(str_of(payloads(board)), STR("b2 b3 b4")));
}

/* The session's position would lie at the first unacknowledged retained message, however old. */
static void
expect_no_old_message_after_a_move(bool is_crash)
{
    start_cluster(2);
    retain_states("a", 50);
    expect_http(201, A, "POST /topics/a/door", "open");
    struct actor *board = connects(A, "client=board expiry=3600");
    subscribes(board, "filter=a/# qos=1");
    accepts(board, "payload=a0");
    world_run_for(200);
    if (is_crash) {
        closes(board);
        world_run_for(2000);
        machine_kill(A);
    } else {
        stop_broker(A);
    }
    reconnects(board, B, "present=1");
    acknowledges(board, true);
    world_run_for(10000);
    expect_that(str_holds(str_of(payloads(board)), STR("a9")));
    expect_that(!str_holds(str_of(payloads(board)), STR("open")));
}

SCENARIO(a_move_amid_retained_messages_brings_no_older_ones_from_the_log)
{
    expect_no_old_message_after_a_move(false);
}

SCENARIO(a_crash_amid_retained_messages_brings_no_older_ones_from_the_log)
{
    expect_no_old_message_after_a_move(true);
}

/* The record would go on saying that retained messages are left. */
SCENARIO(a_slow_subscriber_that_has_finished_gets_nothing_again)
{
    struct actor *board = begin_two_subscriptions(2);
    world_run_for(2000);
    sends(board, "PUBACK");
    accepts(board, "payload=b3");
    accepts(board, "payload=b4");
    forgets_payloads(board);
    disconnects(board);
    stop_broker(A);
    expect_rest(board, B, "");
}

/* Of two parts of a program that subscribe to the same filter, one would not learn the state. */
SCENARIO(each_subscribe_gets_its_retained_messages)
{
    start_cluster(1);
    retain_states("a", 2);
    struct actor *board = connects(A, "client=board clean");
    sends(board, "SUBSCRIBE filter=a/# qos=0");
    sends(board, "SUBSCRIBE filter=a/# qos=0");
    sends(board, "SUBSCRIBE filter=a/+ qos=0");
    for (int i = 0; i < 3; i++)
        receives(board, "SUBACK");
    for (int i = 0; i < 6; i++)
        receives(board, "PUBLISH payload=a%d retain=1", i % 2);
    receives_nothing(board, 1000);
}

/* A message between the client's position and the beginning of its subscription would come neither
 * as a retained one nor from the log. */
SCENARIO(a_lagging_client_that_subscribes_twice_gets_its_retained_messages)
{
    start_cluster(1);
    struct actor *board = connects(A, "client=board clean receive_maximum=1");
    subscribes(board, "filter=a/# qos=1");
    retain_states("a", 2);
    retain_states("b", 1);
    uint16_t id = receives(board, "PUBLISH payload=a0");
    subscribes(board, "filter=b/# qos=1");
    subscribes(board, "filter=b/# qos=1");
    sends(board, "PUBACK id=%u", id);
    acknowledges(board, true);
    world_run_for(1000);
    expect_text(sorted(payloads(board)), "a1 b0 b0");
}

SCENARIOS_MAIN
