/* After a partition, the last retained message that a subscriber gets is that of its broker. */
#include "sim/whole/scenarios/kit.h"

#define RETAIN "POST /topics/t\nHearsay-Retain: 1"

static struct actor *
watch_at(uint32_t broker, const char *client, const char *subscription)
{
    struct actor *a = connects(broker, "client=%s expiry=3600", client);
    subscribes(a, "%s", subscription);
    acknowledges(a, true);
    return a;
}

/* Cuts A from B.  A accepts the winner, and B accepts two losers. */
static void
write_on_both_sides(const char *winner)
{
    world_run_for(2000);
    net_isolate(1u << A);
    expect_http(201, A, RETAIN "\nHearsay-Lamport: 100000", winner);
    expect_http(201, B, RETAIN, "x");
    expect_http(201, B, RETAIN, "y");
    world_run_for(8000);
}

static void
heal(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(2000);
}

/* Broken if a subscriber keeps the loser, gets the winner too often, or gets it against its will.
 */
SCENARIO(the_winner_follows_the_losers_once)
{
    start_cluster(2);
    struct actor *watcher[4];
    for (int i = 0; i < 4; i++) /* the two with QoS 0 could share their output */
        watcher[i] = watch_at(A, text_of("w%d", i), text_of("filter=# qos=%d", i % 3));
    struct actor *refuser = watch_at(A, "refuser", "filter=t qos=1 retain_handling=2");
    struct actor *member  = watch_at(A, "member", "filter=$share/s/t qos=1");
    struct actor *other   = watch_at(B, "other", "filter=t qos=1");
    write_on_both_sides("win");
    heal();
    for (int i = 0; i < 4; i++)
        expect_text(payloads(watcher[i]), "win x y win");
    expect_text(payloads(refuser), "win x y");
    expect_text(payloads(member), "win x y");
    expect_text(payloads(other), "x y win");
    expect_text(stored(A, "t"), "win x y");
}

/* Broken if a backlog of ordinary changes causes a repeat, or a newer value does not cancel one. */
SCENARIO(a_client_that_catches_up_gets_nothing_extra)
{
    start_cluster(2);
    struct actor *a = watch_at(A, "cache", "filter=t qos=1");
    disconnects(a);
    write_on_both_sides("win");
    heal();
    expect_http(201, A, RETAIN, "new");
    expect_http(201, A, RETAIN, "newer");
    reconnects(a, A, "present=1");
    world_run_for(7000);
    expect_text(payloads(a), "win x y new newer");
}

/* Returns a client that has got both losers, and whose window is closed.  The winner is empty. */
static struct actor *
stall_behind_losers(void)
{
    start_cluster(2);
    struct actor *a = connects(A, "client=cache expiry=3600 receive_maximum=1");
    subscribes(a, "filter=# qos=1");
    expect_http(201, A, "POST /topics/undisturbed\nHearsay-Retain: 1", "once");
    accepts(a, "payload=once");
    write_on_both_sides("");
    expect_http(201, B, "POST /topics/other", "z");
    accepts(a, "topic=t payload=");
    heal();
    accepts(a, "payload=x");
    accepts(a, "payload=y");
    receives(a, "PUBLISH payload=z");
    return a;
}

static void
expect_clearing_at(struct actor *a, uint32_t broker)
{
    reconnects(a, broker, "present=1");
    accepts(a, "payload=z");
    accepts(a, "topic=t payload=");
    receives_nothing(a, 3000);
}

/* Broken, like the next ones, if the client keeps a value that the other side has cleared, or gets
 * an undisturbed one again without a crash. */
SCENARIO(a_clearing_is_owed_across_connections)
{
    expect_clearing_at(stall_behind_losers(), A);
}

SCENARIO(a_clearing_is_owed_across_a_restart)
{
    struct actor *a = stall_behind_losers();
    stop_broker(A);
    start_broker(A);
    expect_clearing_at(a, A);
}

SCENARIO(a_clearing_is_owed_across_a_move)
{
    expect_clearing_at(stall_behind_losers(), B);
}

SCENARIO(a_clearing_is_owed_across_a_move_after_a_stop)
{
    struct actor *a = stall_behind_losers();
    stop_broker(A);
    expect_clearing_at(a, B);
}

SCENARIO(a_clearing_is_owed_after_the_death_of_the_broker)
{
    struct actor *a = stall_behind_losers();
    world_run_for(15000);
    machine_kill(A);
    reconnects(a, B, "present=1");
    accepts(a, "payload=z");
    accepts(a, "topic=t payload=");
}

/* Broken if the client keeps the loser, because B has no mark and skips the winner as delivered. */
SCENARIO(a_session_moves_to_the_side_of_the_losers)
{
    start_cluster(2);
    struct actor *a = watch_at(A, "cache", "filter=t qos=1");
    write_on_both_sides("win");
    disconnects(a);
    heal();
    reconnects(a, B, "present=1");
    world_run_for(2000);
    expect_text(payloads(a), "win x y win");
}

/* Broken if a message with QoS 0 escapes the mark, or if the mark is not on the disk. */
SCENARIO(concurrent_messages_with_qos_0_are_marked)
{
    start_cluster(2);
    struct actor *a = watch_at(A, "cache", "filter=t qos=0");
    for (uint32_t i = 0; i < 4; i++)
        status_of(http_begin(i % 2, "POST /topics/other?acks=0", "the stream has begun"));
    net_delay(A, B, 300);
    status_of(
        http_begin(A, "POST /topics/t?acks=0\nHearsay-Retain: 1\nHearsay-Lamport: 1000", "win"));
    status_of(http_begin(B, "POST /topics/t?acks=0\nHearsay-Retain: 1", "x"));
    world_run_for(2000);
    expect_text(payloads(a), "win x win");
    stop_broker(A);
    start_broker(A);
    for (int i = 0; i < 2; i++) {
        struct request *r =
            expect_http(200, A, i ? "GET /topics/t?last=2" : "GET /topics/t?cursor=earliest", "");
        expect_text(member_of(r, "messages.0.outranked"), "");
        expect_text(member_of(r, "messages.1.outranked"), "true");
    }
}

/* Broken if sensors at two brokers wear the disks, although none of their messages can lose. */
SCENARIO(concurrent_messages_of_different_topics_stay_deferred)
{
    start_cluster(2);
    struct actor *sensor[] = {connects(A, "client=a clean"), connects(B, "client=b clean")};
    int64_t       before   = 0;
    for (int i = 0; i < 200; i++) {
        if (i == 100) /* the commits that a quiet broker saves are used up */
            before = read_metric(A, "commit_groups_total");
        sends(sensor[A], "PUBLISH topic=a payload=1 retain");
        sends(sensor[B], "PUBLISH topic=b payload=1 retain");
        world_run_for(30);
    }
    expect_that(read_metric(A, "commit_groups_total") - before <= 2);
}

/* Broken if a client keeps a value whose clearing has left the other side's log by retention. */
SCENARIO(a_clearing_outlasts_the_log)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    start_cluster(2);
    struct actor *a = watch_at(B, "cache", "filter=t qos=1");
    write_on_both_sides("");
    expect_http(201, A, "POST /topics/other", "z");
    acknowledges(a, false);
    expect_within(120000, (world_run_for(1000), is_text(stored(A, "other"), "")));
    heal();
    accepts(a, "topic=t payload=");
}

/* Broken if the repeat for a session that was on both sides cancels such a clearing. */
SCENARIO(a_supplied_clearing_outlasts_a_repeat)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    start_cluster(2);
    struct actor *a = connects(B, "client=cache expiry=3600 receive_maximum=1");
    subscribes(a, "filter=t filter=u qos=1");
    expect_http(201, B, RETAIN, "old");
    accepts(a, "payload=old");
    world_run_for(15000);
    net_isolate(1u << A);
    world_run_for(8000);
    reconnects(a, A, "present=1");
    world_run_for(2000);
    disconnects(a);
    expect_http(201, A, RETAIN, "");
    expect_http(201, A, "POST /topics/other", "z");
    expect_within(120000, (world_run_for(1000), is_text(stored(A, "other"), "")));
    reconnects(a, B, "present=1");
    expect_http(201, B, "POST /topics/u", "closes");
    receives(a, "PUBLISH payload=closes");
    heal();
    sends(a, "PUBACK");
    accepts(a, "topic=t payload=");
}

static void
clear_and_visit_both_sides(struct actor *a)
{
    world_run_for(15000);
    expect_http(201, A, RETAIN, "old");
    world_run_for(50);
    net_isolate(1u << A);
    expect_http(201, B, RETAIN, "");
    for (uint32_t broker = A; broker <= B; broker++) {
        world_run_for(8000);
        disconnects(a);
        reconnects(a, broker, "present=1");
    }
    world_run_for(2000);
    expect_text(payloads(a), "old  old");
}

/* Broken if the client keeps a cleared value that the other side has repeated to it. */
SCENARIO(a_session_that_was_on_both_sides_gets_the_clearing_again)
{
    start_cluster(2);
    struct actor *a = watch_at(B, "cache", "filter=t qos=1");
    clear_and_visit_both_sides(a);
    heal();
    expect_within(PATIENCE_MS, is_text(payloads(a), "old  old "));
}

/* Broken if that repeat loses its clearings when the session moves before the client has them. */
SCENARIO(a_repeat_keeps_its_clearings_across_a_move)
{
    start_cluster(2);
    struct actor *a = connects(B, "client=cache expiry=3600 receive_maximum=1");
    subscribes(a, "filter=# qos=1");
    acknowledges(a, true);
    clear_and_visit_both_sides(a);
    acknowledges(a, false);
    expect_http(201, B, "POST /topics/other", "z");
    receives(a, "PUBLISH payload=z");
    heal();
    world_run_for(15000);
    expect_clearing_at(a, A);
}

/* Broken if a slow client of a broker that was behind gets an old clearing after the value. */
SCENARIO(a_clearing_of_the_past_does_not_follow_the_value)
{
    start_cluster(2);
    expect_http(201, B, RETAIN, "old");
    stop_broker(B);
    expect_http(201, A, RETAIN, "");
    expect_http(201, A, RETAIN, "new");
    world_run_for(60000);
    net_isolate(1u << B);
    start_broker(B);
    struct actor *a = connects(B, "client=cache clean receive_maximum=1");
    subscribes(a, "filter=t qos=1");
    receives(a, "PUBLISH payload=old");
    heal();
    sends(a, "PUBACK");
    accepts(a, "payload=");
    accepts(a, "payload=new retain=1");
    receives_nothing(a, 3000);
}

static struct request *
read_from(uint32_t broker, const char *cursor)
{
    return expect_http(200, broker, text_of("GET /topics/t?covered=1&cursor=%s", cursor), "");
}

/* Broken if a reader takes a loser for the value, because it has had the winner at another broker.
 * The first round reads from memory, and the second from the disk. */
SCENARIO(a_cursor_moves_to_the_side_of_the_losers)
{
    start_cluster(2);
    write_on_both_sides("win");
    const char *cursor = member_of(read_from(A, "earliest"), "cursor");
    heal();
    for (int i = 0; i < 2; i++) {
        struct request *moved = read_from(B, cursor);
        expect_text(member_of(moved, "messages.0.outranked"), "true");
        expect_text(member_of(moved, "messages.1.outranked"), "true");
        expect_text(member_of(moved, "messages.2.body"), "");
        expect_that(!strstr(body_of(read_from(B, "earliest")), "outranked"));
        stop_broker(B);
        start_broker(B);
    }
}

/* Returns a subscriber at B, which has "x", while A has two newer values that expire. */
static struct actor *
write_winners_that_expire(void)
{
    start_cluster(2);
    struct actor *a = watch_at(B, "cache", "filter=t qos=1");
    acknowledges(a, false);
    net_isolate(1u << A);
    for (int i = 0; i < 2; i++)
        expect_http(201, A, RETAIN "\nHearsay-Lamport: 100000\nHearsay-Expire: 1s", "win");
    expect_http(201, B, RETAIN, "x");
    accepts(a, "payload=x");
    return a;
}

static void
expect_one_clearing_after(uint64_t partition_ms)
{
    struct actor *a      = write_winners_that_expire();
    struct actor *member = watch_at(B, "member", "filter=$share/s/t qos=1");
    acknowledges(member, false);
    world_run_for(partition_ms);
    heal();
    accepts(a, "topic=t payload=");
    receives_nothing(a, 1000);
    receives_nothing(member, 1);
    for (int i = 0; i < 2; i++) {
        struct request *r = read_from(B, "earliest");
        expect_text(member_of(r, "messages.1.retain"), "true");
        expect_text(member_of(r, "messages.1.body"), "");
        expect_text(member_of(r, "messages.2.topic"), "");
        stop_broker(B);
        start_broker(B);
    }
}

/* Broken, like the next two, if a reader keeps a value that an expired message has replaced. */
SCENARIO(a_winner_that_has_expired_on_its_way_clears)
{
    expect_one_clearing_after(1100);
}

SCENARIO(a_winner_that_was_erased_on_its_way_clears)
{
    expect_one_clearing_after(90000);
}

SCENARIO(an_expired_winner_outlasts_the_log)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    struct actor *a = write_winners_that_expire();
    world_run_for(120000);
    struct request *watch = http_begin(B, "GET /retained/t?watch=1", "");
    world_run_for(100);
    heal();
    accepts(a, "topic=t payload=");
    expect_within(PATIENCE_MS, is_answered(watch));
}

/* Broken if a device that was away gets an empty message for a command that has expired. */
SCENARIO(a_message_that_expires_in_the_log_causes_no_clearing)
{
    start_cluster(2);
    struct actor *a = watch_at(B, "cache", "filter=t qos=1");
    disconnects(a);
    expect_http(201, A, RETAIN, "old");
    expect_http(201, A, RETAIN "\nHearsay-Expire: 2s", "new");
    world_run_for(3000);
    acknowledges(a, false);
    reconnects(a, B, "present=1");
    accepts(a, "payload=old");
    receives_nothing(a, 3000);
    expect_text(member_of(read_from(B, "earliest"), "messages.1.topic"), "");
}

/* Broken if a subscriber ends with a loser that has bypassed a full disk.  The cases are all
 * combinations of one or two full disks with a higher stamp at A, at B, or at neither. */
SCENARIO(the_winner_follows_a_loser_that_has_bypassed_the_disk)
{
    start_cluster(2);
    struct actor *cache[]  = {watch_at(A, "a", "filter=t qos=0"),
                              watch_at(B, "b", "filter=t qos=0")};
    struct actor *sensor[] = {connects(A, "client=c clean"), connects(B, "client=d clean")};
    net_delay(A, B, 100);
    net_delay(B, A, 100);
    for (uint32_t i = 0; i < 6; i++) {
        disk_set_full(A, true);
        disk_set_full(B, i >= 3);
        for (uint32_t broker = A; broker <= B; broker++) {
            status_of(http_begin(broker, "POST /topics/other", "finds the disk full"));
            world_run_for(2000);
            sends(sensor[broker], "PUBLISH topic=other payload=0");
            world_run_for(1000);
        }
        if (i % 3 <= B)
            sends(sensor[i % 3], "PUBLISH topic=other payload=0");
        sends(sensor[A], "PUBLISH topic=t payload=a%u retain", i);
        sends(sensor[B], "PUBLISH topic=t payload=b%u retain", i);
        world_run_for(1000);
        disk_set_full(A, false);
        disk_set_full(B, false);
        for (uint32_t broker = A; broker <= B; broker++)
            expect_within(PATIENCE_MS,
                          (world_run_for(1000),
                           status_of(http_begin(broker, "POST /topics/other", "x")) == 201));
        world_run_for(15000);
        for (uint32_t broker = A; broker <= B; broker++)
            expect_text(strrchr(payloads(cache[broker]), ' ') + 1, retained(broker, "t"));
    }
}

/* Broken if a subscriber misses a value that is older than its subscription, and counts as relayed.
 */
SCENARIO(a_value_of_the_past_passes_a_full_disk)
{
    start_cluster(2);
    expect_http(201, B, RETAIN, "old");
    stop_broker(A);
    status_of(http_begin(B, "POST /topics/t?acks=0\nHearsay-Retain: 1", "new"));
    world_run_for(60000);
    net_isolate(1u << A);
    start_broker(A);
    disk_set_full(A, true);
    status_of(http_begin(A, "POST /topics/other", "finds the disk full"));
    struct actor *a = connects(A, "client=cache clean");
    subscribes(a, "filter=t qos=0");
    acknowledges(a, true);
    net_heal_all();
    world_run_for(8000);
    expect_http(201, B, "POST /topics/other", "is pushed");
    world_run_for(1000);
    disk_set_full(A, false);
    expect_within(PATIENCE_MS, is_text(payloads(a), "old new"));
}

/* Returns a client that has two values, and whose window a third message has closed. */
static struct actor *
stall_with_short_retention(void)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    start_cluster(2);
    struct actor *a = connects(A, "client=cache expiry=3600 receive_maximum=1");
    subscribes(a, "filter=# qos=1");
    expect_http(201, A, "POST /topics/same\nHearsay-Retain: 1", "same");
    accepts(a, "payload=same");
    expect_http(201, A, RETAIN, "old");
    accepts(a, "payload=old");
    expect_http(201, A, "POST /topics/other", "closes");
    receives(a, "PUBLISH payload=closes");
    return a;
}

static void
change_values_and_await_retention(void)
{
    expect_http(201, A, RETAIN, "");
    expect_http(201, B, "POST /topics/u\nHearsay-Retain: 1", "new");
    world_run_for(120000);
    expect_http(201, A, "POST /topics/v?acks=2\nHearsay-Retain: 1", "logged");
}

static void
expect_only_changed_values(struct actor *a)
{
    accepts(a, "payload=logged");
    accepts(a, "topic=t payload=");
    accepts(a, "topic=u payload=new");
    receives_nothing(a, 3000);
}

static void
return_after_retention(uint32_t broker)
{
    struct actor *a = stall_with_short_retention();
    sends(a, "PUBACK");
    disconnects(a);
    change_values_and_await_retention();
    reconnects(a, broker, "present=1");
    expect_only_changed_values(a);
}

/* Broken, like the next two, if a client misses a change that retention has removed from the log,
 * or gets a value again that has not changed. */
SCENARIO(a_session_that_returns_after_retention_gets_the_changed_values)
{
    return_after_retention(A);
}

SCENARIO(a_session_that_moves_after_retention_gets_the_changed_values)
{
    return_after_retention(B);
}

SCENARIO(a_client_that_retention_overtakes_gets_the_changed_values)
{
    struct actor *a = stall_with_short_retention();
    change_values_and_await_retention();
    sends(a, "PUBACK");
    expect_only_changed_values(a);
}

/* Broken if a gate gets an old command only because it was away for longer than retention. */
SCENARIO(a_session_that_skips_missed_qos_0_also_skips_the_removed_values)
{
    open_cluster(1, false);
    machine_set_option(ALL_BROKERS, "retention", "15s");
    machine_set_option(ALL_BROKERS, "mqtt-queue-qos0", "no");
    start_cluster(1);
    struct actor *a = connects(A, "client=gate expiry=3600");
    subscribes(a, "filter=t qos=0");
    subscribes(a, "filter=u qos=1");
    disconnects(a);
    expect_http(201, A, RETAIN, "open");
    expect_http(201, A, "POST /topics/u\nHearsay-Retain: 1", "new");
    world_run_for(120000);
    expect_http(201, A, "POST /topics/other", "logged");
    reconnects(a, A, "present=1");
    accepts(a, "topic=u payload=new");
    receives_nothing(a, 3000);
}

/* Broken if a clearing that is in no log is lost with its connection, a move or a restart. */
SCENARIO(the_clearing_for_an_expired_winner_is_sent_again)
{
    struct actor *a = write_winners_that_expire();
    world_run_for(1100);
    heal();
    for (uint32_t i = 0; i < 3; i++) {
        receives(a, "PUBLISH topic=t payload=");
        world_run_for(1000);
        disconnects(a);
        if (i == 1) {
            stop_broker(B);
            start_broker(B);
            await_cluster();
        }
        reconnects(a, i == 2 ? A : B, "present=1");
    }
    accepts(a, "topic=t payload=");
    receives_nothing(a, 3000);
}

/* Broken if the resend does not find a clearing that retention has removed from the log. */
SCENARIO(a_clearing_that_is_older_than_the_log_is_sent_again)
{
    struct actor *a = stall_with_short_retention();
    change_values_and_await_retention();
    sends(a, "PUBACK");
    accepts(a, "payload=logged");
    receives(a, "PUBLISH topic=t payload=");
    disconnects(a);
    reconnects(a, A, "present=1");
    accepts(a, "topic=t payload= dup=1");
}

/* Broken if a watch with early=1 goes on with a loser that it got past a full disk. */
SCENARIO(an_early_watch_does_not_keep_a_loser_that_has_bypassed_the_disk)
{
    start_cluster(2);
    struct actor   *sensor = connects(A, "client=sensor clean");
    struct request *watch  = http_begin(B, "GET /retained/t?watch=1&early=1", "");
    disk_set_full(A, true);
    status_of(http_begin(A, "POST /topics/other", "finds the disk full"));
    world_run_for(2000);
    net_delay(B, A, 300);
    expect_http(201, B, RETAIN "\nHearsay-Lamport: 100000", "win");
    sends(sensor, "PUBLISH topic=t payload=loser retain");
    world_run_for(1000);
    disk_set_full(A, false);
    expect_within(PATIENCE_MS, is_answered(watch));
    expect_that(strstr(body_of(watch), "loser"));
    expect_text(retained(B, "t"), "win");
}

SCENARIOS_MAIN
