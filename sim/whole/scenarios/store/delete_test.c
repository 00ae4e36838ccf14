/* A deleted message never returns, and a deletion hits no other message. */
#include "sim/whole/scenarios/kit.h"

#include "server/embedded/embedded.h"
#include "sim/whole/world_private.h"
#include "tests/long_test.h"

#include <stdlib.h>
#include <string.h>

#define SECRET "hunter2hunter2"
#define RETAIN "\nHearsay-Retain: 1"

/* Returns the message's id. */
static const char *
post(uint32_t broker, const char *target, const char *body)
{
    return member_of(expect_http(201, broker, text_of("POST /topics/%s", target), body), "id");
}

/* Returns the bodies in the answer to a GET, and expects no gap in it. */
static const char *
bodies(uint32_t broker, const char *target)
{
    struct request *r   = http_begin(broker, text_of("GET %s", target), "");
    const char     *all = "", *one;
    if (status_of(r) == 204)
        return "";
    expect_that(status_of(r) == 200 && !strstr(body_of(r), "\"from\""));
    for (int i = 0; *(one = member_of(r, text_of("messages.%d.body", i))); i++)
        all = text_of("%s%s%s", all, i > 0 ? " " : "", one);
    return all;
}

static const char *
history(uint32_t broker)
{
    return sorted(bodies(broker, "/topics/%23?cursor=earliest&wait=0"));
}

static bool
reports_erased(uint32_t broker)
{
    world_run_for(100);
    struct request *r = expect_http(200, broker, "GET /deletions", "");
    hang_up(r);
    return *member_of(r, "deletions.0.id") && is_text(member_of(r, "brokers.0.state"), "erased");
}

static void
expect_erased(uint32_t broker, const char *rest)
{
    expect_within(PATIENCE_MS, reports_erased(broker));
    expect_that(!disk_has_text(broker, SECRET));
    expect_text(history(broker), rest);
    expect_text(bodies(broker, "/retained/t"), "");
}

/* Readers would get a deleted message until the store has erased it. */
SCENARIO(readers_lose_a_message_before_it_is_erased)
{
    start_cluster(2);
    post(A, "t?acks=all" RETAIN, SECRET);
    post(A, "u?acks=all", "other");
    struct actor *board = connects(A, "client=board clean");
    disk_set_slow(A, 800, 0);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_text(history(A), "other");
    expect_text(bodies(A, "/retained/t"), "");
    subscribes(board, "filter=t qos=0");
    expect_http(404, A, "GET /latest/t", "");
    receives_nothing(board, 200);
    expect_text(history(B), "other");
    disk_set_slow(A, 0, 0);
    expect_erased(A, "other");
    expect_erased(B, "other");
}

/* A broker that was away would keep the message, or pass it on to a broker with a new disk. */
SCENARIO(a_broker_that_was_away_brings_nothing_back)
{
    start_cluster(3);
    post(C, "t?acks=all" RETAIN, SECRET);
    post(C, "t?acks=all\nHearsay-Delay: 20s", SECRET);
    post(C, "u?acks=all", "other");
    stop_broker(C);
    expect_that(strstr(body_of(expect_http(200, A, "DELETE /topics/t", "")), "unreachable"));
    expect_erased(A, "other");
    expect_erased(B, "other");
    stop_broker(B);
    disk_erase(B);
    world_run_for(30000);
    start_broker(C);
    expect_text(history(C), "other");
    start_broker(B);
    await_cluster();
    world_run_for(10000);
    for (uint32_t broker = A; broker <= C; broker++)
        expect_erased(broker, "other");
}

/* A peer that has not stored the deletion yet still has the message whole, and sends it with the
 * batch that repairs its neighbour. */
SCENARIO(a_repair_brings_nothing_back)
{
    start_cluster(2);
    struct actor *car = connects(A, "client=car clean");
    sends(car, "PUBLISH topic=t payload=" SECRET " qos=0");
    publishes(car, "topic=u payload=online qos=1");
    disconnects(car);
    expect_within(PATIENCE_MS, is_text(stored(B, "u"), "online"));
    disk_set_slow(B, 100000, 0);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_erased(A, "online");
    stop_broker(A);
    disk_flip_bit(A);
    expect_text(stored(A, "u"), "onlind");
    start_broker(A);
    world_run_for(15000);
    expect_text(history(A), "online");
    expect_text(stored(B, "t"), SECRET);
    expect_erased(A, "online");
}

/* The deletion of the newest retained message would let the one before it count again. */
SCENARIO(an_older_retained_message_does_not_return)
{
    start_cluster(2);
    net_isolate(1 << B);
    post(B, "t" RETAIN, "older");
    const char *id = post(A, "t\nHearsay-Lamport: 1000000" RETAIN, SECRET);
    expect_http(200, A, text_of("DELETE /topics?id=%s", id), "");
    expect_erased(A, "");
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    expect_erased(A, "older");
    expect_erased(B, "older");
}

/* A deletion would hit messages that its administrator could not know of.  The clock of B is
 * behind, so their times would not protect them. */
SCENARIO(only_covered_messages_are_deleted)
{
    start_cluster(2);
    post(B, "t?acks=all", SECRET);
    post(A, "t/sub?acks=all", "below");
    net_isolate(1 << B);
    machine_step_clock(B, -3600000);
    post(B, "t", "apart");
    expect_http(200, A, "DELETE /topics/t", "");
    post(A, "t", "later");
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    expect_erased(A, "apart below later");
    expect_erased(B, "apart below later");
}

/* A crash at any sync would leave the bytes in the file, or show the message again. */
SCENARIO(erasing_continues_after_a_crash)
{
    start_cluster(1);
    post(A, "u", "other");
    for (uint32_t syncs = 1; syncs <= 6; syncs++) {
        post(A, "t" RETAIN, SECRET);
        post(A, "t\nHearsay-Delay: 1h", SECRET);
        machine_kill_at(A, KILL_AFTER_SYNC, syncs, true);
        http_begin(A, "DELETE /topics/t", "");
        world_run_for(3000);
        machine_kill(A);
        start_broker(A);
        await_cluster();
        expect_erased(A, "other");
    }
    expect_text(query(A, "SELECT count(*) FROM records"), "1");
}

/* A deletion that was refused would count all the same, or a store that refuses batches after a
 * failure would refuse a deletion, too. */
SCENARIO(a_deletion_needs_only_its_own_write)
{
    start_cluster(1);
    post(A, "t", SECRET);
    disk_set_failing(A, 100);
    expect_http(507, A, "DELETE /topics/t", "");
    expect_that(status_of(http_begin(A, "POST /topics/u", "lost")) > 500);
    expect_text(history(A), SECRET);
    disk_set_failing(A, 0);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_erased(A, "");
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/t", "next")) == 201);
    expect_text(history(A), "next");
}

/* Brokers would not agree on the deletions that both sides of a cut have made, or would keep one
 * that another covers. */
SCENARIO(deletions_of_both_sides_of_a_cut_are_merged)
{
    start_cluster(2);
    post(A, "t?acks=all", SECRET);
    post(A, "u?acks=all", SECRET);
    post(A, "v?acks=all", "other");
    net_isolate(1 << B);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_http(200, A, "DELETE /topics/u", "");
    post(B, "t", SECRET);
    expect_http(200, B, "DELETE /topics/t", "");
    world_run_for(15000);
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_erased(broker, "other");
        expect_text(query(broker, "SELECT count(*) FROM records"), "2");
    }
}

/* A deleted message that is in flight would be sent again, or would hold up the client. */
SCENARIO(a_session_does_not_resend_a_deleted_message)
{
    start_cluster(1);
    post(A, "u" RETAIN, "other");
    struct actor *board = connects(A, "client=board expiry=3600");
    struct actor *car   = connects(A, "client=car clean");
    subscribes(board, "filter=t qos=2");
    publishes(car, "topic=t payload=" SECRET " qos=2");
    uint16_t id = receives(board, "PUBLISH qos=2");
    expect_http(200, A, "DELETE /topics/t", "");
    expect_erased(A, "other");
    reconnects(board, A, "present=1");
    receives(board, "PUBREL id=%u", id);
}

/* A work group would hand out a deleted message again, or wait for it for ever. */
SCENARIO(a_group_counts_a_deleted_message_as_removed)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=t&lease=2s&ordered_by=1", "");
    post(A, "t?acks=all", SECRET);
    expect_text(
        member_of(expect_http(200, A, "POST /groups/g/take?wait=10", ""), "messages.0.body"),
        SECRET);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_erased(A, "");
    post(A, "t", "next");
    expect_text(
        member_of(expect_http(200, A, "POST /groups/g/take?wait=20", ""), "messages.0.body"),
        "next");
}

/* A deletion would not reach a broker that is linked only through another one. */
SCENARIO(a_deletion_crosses_a_relay)
{
    start_cluster(3);
    post(A, "t?acks=all", SECRET);
    net_cut(A, C);
    net_cut(C, A);
    world_run_for(15000);
    expect_http(200, A, "DELETE /topics/t", "");
    world_run_for(500);
    expect_text(history(C), "");
    world_run_for(3000);
    struct request *r = expect_http(200, A, "GET /deletions", "");
    expect_text(text_of("%s %s", member_of(r, "brokers.1.state"), member_of(r, "brokers.2.state")),
                "erased erased");
}

/* A program that deletes messages one by one would use up the cluster's deletions for good. */
SCENARIO(deletions_by_id_share_a_record)
{
    start_cluster(2);
    post(A, "t", "other");
    for (uint32_t i = 0; i < 6; i++) {
        expect_http(200, i % 2, text_of("DELETE /topics?id=%s", post(A, "t?acks=all", SECRET)), "");
        world_run_for(2000);
    }
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_erased(broker, "other");
        struct request *r = expect_http(200, broker, "GET /deletions", "");
        expect_text(member_of(r, "deletions.0.ids"), "6");
        expect_text(member_of(r, "deletions.1.id"), "");
    }
}

/* The command could not say that subscribers go on showing a retained message. */
SCENARIO(the_answer_counts_retained_messages)
{
    start_cluster(1);
    post(A, "t/1" RETAIN, SECRET);
    post(A, "t/2", SECRET);
    post(A, "u" RETAIN, "other");
    expect_text(member_of(expect_http(200, A, "DELETE /topics/t/%23", ""), "retained"), "1");
    expect_text(member_of(expect_http(200, A, "DELETE /topics/t/%23", ""), "retained"), "");
}

static int64_t
count_deletions(uint32_t broker)
{
    return strtoll(query(broker, "SELECT count(*) FROM records WHERE key LIKE 'delete/%%'"), NULL,
                   10);
}

/* A cleaner that deletes one topic after the other would use up the cluster's deletions. */
LONG_TEST(thousands_of_deletions_leave_room_for_the_next);
SCENARIO(thousands_of_deletions_leave_room_for_the_next)
{
    start_cluster(1);
    post(A, "t", SECRET);
    for (uint32_t i = 0; i < 4096; i++)
        hang_up(expect_http(200, A, text_of("DELETE /topics/cars/%u", i), ""));
    expect_http(200, A, "DELETE /topics/t", "");
    expect_text(history(A), "");
}

/* Deletions would grow for ever, or be refused at a limit.  Or they would be retired while a broker
 * that is away still has their messages. */
SCENARIO(deletions_are_retired_once_all_members_have_erased)
{
    enum { COUNT = 64 };
    start_cluster(2);
    machine_server(B)->embedded->deleting.kept_count = COUNT;
    post(A, "t?acks=all" RETAIN, SECRET);
    post(A, "u?acks=all", "other");
    stop_broker(A);
    await_cluster();
    expect_http(200, B, "DELETE /topics/t", "");
    for (uint32_t i = 0; i < COUNT; i++)
        hang_up(expect_http(200, B, text_of("DELETE /topics/cars/%u", i), ""));
    world_run_for(10000);
    expect_number(count_deletions(B), COUNT + 1);
    start_broker(A);
    await_cluster();
    expect_within(10 * PATIENCE_MS, (world_run_for(2000), count_deletions(B) < COUNT));
    world_run_for(10000);
    expect_number(count_deletions(A), count_deletions(B));
    for (uint32_t broker = A; broker <= B; broker++) {
        stop_broker(broker);
        start_broker(broker);
        await_cluster();
        expect_that(!disk_has_text(broker, SECRET));
        expect_text(history(broker), "other");
        expect_text(bodies(broker, "/retained/t"), "");
    }
    expect_http(200, A, "DELETE /topics/u", "");
    expect_text(history(A), "");
}

/* A broker would show a deleted message for up to 10 s, while it waits for an answer from a peer
 * that hangs. */
SCENARIO(a_deletion_does_not_wait_for_a_peer_that_hangs)
{
    start_cluster(3);
    for (uint32_t i = 0; i < 3; i++)
        expect_http(201, A, text_of("POST /topics/t/%u", i), "x");
    world_run_for(1000);
    /* The first deletion makes C ask B, whose answer never comes. */
    net_cut(C, B);
    expect_http(200, B, "DELETE /topics/t/0", "");
    world_run_for(1000);
    expect_http(200, A, "DELETE /topics/t/1", "");
    world_run_for(1000);
    expect_http(404, C, "GET /latest/t/1", "");
}

/* A deletion is not in the log, so a stop that waits only for the log would take it along. */
SCENARIO(a_broker_that_stops_passes_its_last_deletion_on)
{
    start_cluster(2);
    post(A, "a", SECRET);
    world_run_for(2000);
    net_delay(A, B, 100);
    expect_http(200, A, "DELETE /topics/a", "");
    stop_broker(A);
    world_run_for(1000);
    expect_text(history(B), "");
}

SCENARIOS_MAIN
