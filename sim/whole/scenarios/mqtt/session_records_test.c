/* The records of sessions reach the other brokers in time, and a broker trusts none blindly. */
#include "sim/whole/scenarios/kit.h"

#include "base/limits.h"
#include "tests/long_test.h"

#include <stdlib.h>
#include <time.h>

static struct actor *
lamp_at_a(void)
{
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    world_run_for(2000);
    return lamp;
}

static void
post(uint32_t broker, const char *topic)
{
    expect_http(201, broker, text_of("POST /topics/%s", topic), topic);
}

static void
crash_and_restart_a(void)
{
    machine_kill(A);
    start_broker(A);
}

/* Kills A, so that B has only the records and the checkpoint from which to resume the session. */
static void
expect_at_b_after_crash(struct actor *lamp, const char *expected)
{
    machine_kill(A);
    forgets_payloads(lamp);
    reconnects(lamp, B, "present=1");
    acknowledges(lamp, true);
    world_run_for(1000);
    expect_text(payloads(lamp), expected);
}

/* ---- records that are late ---- */

/* A broker crashes before it has published a client's UNSUBSCRIBE.  Broken if the subscription
 * returns at another broker, or if a subscription that the client has made again is lost. */
SCENARIO(a_dropped_subscription_is_published_after_a_crash)
{
    start_cluster(2);
    struct actor *lamp = lamp_at_a();
    subscribes(lamp, "filter=u qos=1");
    older_broker_links(A, STR(""));
    sends(lamp, "UNSUBSCRIBE filter=t filter=u");
    receives(lamp, "UNSUBACK");
    subscribes(lamp, "filter=u qos=1");
    world_run_for(1000);
    expect_text(query(B, "SELECT count(*) FROM records WHERE key LIKE 'mqtt/%%/%%/%%'"), "2");
    crash_and_restart_a();
    world_run_for(30000);
    post(B, "t");
    post(B, "u");
    expect_at_b_after_crash(lamp, "u");
}

/* A session that its client has ended would return at another broker for the same reason, or each
 * later start would publish its end again. */
SCENARIO(the_end_of_a_session_is_published_once_after_a_crash)
{
    static const char ends[] =
        "SELECT count(*) FROM messages WHERE headers LIKE 'record-ends: mqtt/%%'";
    start_cluster(2);
    struct actor *lamp = lamp_at_a();
    older_broker_links(A, STR(""));
    connects(A, "client=lamp clean");
    world_run_for(1000);
    expect_text(query(B, ends), "0");
    crash_and_restart_a();
    world_run_for(30000);
    crash_and_restart_a();
    world_run_for(10000);
    expect_text(query(B, ends), "1");
    machine_kill(A);
    reconnects(lamp, B, "present=0");
}

/* A client would miss messages because its broker crashed before it could publish where the client
 * had left, and announced later checkpoints after its restart.  Its session would never expire. */
SCENARIO(a_start_publishes_where_clients_have_left)
{
    start_cluster(2);
    struct actor *brief = connects(A, "client=brief expiry=20");
    subscribes(brief, "filter=t qos=1");
    struct actor *lamp = lamp_at_a();
    older_broker_links(A, STR(""));
    disconnects(lamp);
    disconnects(brief);
    post(A, "t");
    world_run_for(2000);
    crash_and_restart_a();
    subscribes(connects(A, "client=other clean expiry=3600"), "filter=u qos=1");
    world_run_for(10000);
    expect_at_b_after_crash(lamp, "t");
    world_run_for(21000);
    reconnects(brief, B, "present=0");
}

/* A client that lags would miss messages because its broker restarted, and announced a checkpoint
 * before it had published the client's cursor. */
SCENARIO(a_start_announces_no_checkpoint_beyond_a_lagging_client)
{
    start_cluster(2);
    for (uint32_t lifetime_ms = 0; lifetime_ms < 5000; lifetime_ms = 10 * lifetime_ms + 4) {
        struct actor *lamp = connects(A, "client=lamp%u expiry=3600", lifetime_ms);
        subscribes(lamp, "filter=t qos=1");
        world_run_for(2000);
        post(A, "t");
        receives(lamp, "PUBLISH payload=t");
        crash_and_restart_a();
        subscribes(connects(A, "client=other clean expiry=3600"), "filter=u qos=1");
        world_run_for(lifetime_ms);
        expect_at_b_after_crash(lamp, "t");
        start_broker(A);
        await_cluster();
    }
}

/* A peer would get such a checkpoint.  The scenario above cannot notice that, because the client's
 * record names the former process, whose checkpoints alone apply to it. */
SCENARIO(a_start_sends_no_checkpoint_ahead_of_the_cursors)
{
    start_cluster(2);
    struct actor *lamp = lamp_at_a();
    uint64_t      read = strtoull(query(A, "SELECT count(*) FROM messages"), NULL, 10);
    post(A, "t");
    receives(lamp, "PUBLISH payload=t");
    machine_pause(B); /* A publishes no cursor while it waits for B */
    crash_and_restart_a();
    struct older_broker *peer = older_broker_links(A, STR("unused"));
    world_run_for(1000);
    expect_text(query(A, "SELECT count(*) FROM records WHERE body LIKE '%%\"cursor\"%%'"), "0");
    expect_that(older_broker_checkpoint(peer) <= read);

    machine_resume(B);
    expect_within(PATIENCE_MS, older_broker_checkpoint(peer) > read);
    expect_text(query(A, "SELECT count(*) FROM records WHERE body LIKE '%%\"cursor\"%%'"), "1");
}

/* A client that has left would miss a message, because the checkpoint has passed its position while
 * the record with its cursor was postponed. */
SCENARIO(the_checkpoint_waits_for_the_cursor_of_a_client_that_has_left)
{
    start_cluster(2);
    struct actor *lamp = lamp_at_a();
    subscribes(connects(A, "client=other expiry=3600"), "filter=u qos=1");
    older_broker_links(A, STR(""));
    disconnects(lamp);
    post(A, "t");
    world_run_for(3000);
    expect_at_b_after_crash(lamp, "t");
}

static void
leave_a_slow_disk(bool moves)
{
    start_cluster(3);
    struct actor *lamp = lamp_at_a();
    subscribes(connects(A, "client=other expiry=3600"), "filter=u qos=1");
    post(A, "t");
    receives(lamp, "PUBLISH payload=t");
    disk_set_slow(A, 20000, 0);
    for (int i = 0; i < 8; i++) { /* these fill the batches that may be in flight */
        http_begin(A, "POST /topics/noise", "keeps the disk of A busy");
        world_run_for(3);
    }
    if (moves) {
        reconnects(lamp, C, NULL);
        world_run_for(10);
        machine_kill(C);
    }
    resets(lamp);
    world_run_for(5000);
    expect_at_b_after_crash(lamp, "t");
}

/* A client that has left would miss a message, because the checkpoint has passed its position while
 * the record with its cursor waited for a slow disk. */
SCENARIO(the_checkpoint_waits_for_a_slow_disk)
{
    leave_a_slow_disk(false);
}

/* The same would happen to a client that has moved to a broker that dies too. */
SCENARIO(the_checkpoint_waits_for_a_slow_disk_after_a_move)
{
    leave_a_slow_disk(true);
}

/* A client would lack a new subscription at another broker, or keep a dropped one, because the disk
 * of its broker was full for a moment. */
SCENARIO(records_that_a_full_disk_has_refused_are_written_again)
{
    start_cluster(2);
    struct actor *lamp = lamp_at_a();
    post(A, "u");
    disk_set_full(A, true);
    sends(lamp, "SUBSCRIBE filter=u qos=1");
    sends(lamp, "UNSUBSCRIBE filter=t");
    world_run_for(100);
    resets(lamp);
    world_run_for(100);
    disk_set_full(A, false);
    world_run_for(2000);
    post(B, "t");
    post(B, "u");
    world_run_for(100);
    expect_at_b_after_crash(lamp, "u");
}

/* ---- many records at once ---- */

enum { CROWD = 500 };

/* Lets a crowd of clients leave at the same moment, so that each needs a new record. */
static void
crowd_leaves(void)
{
    static struct actor *crowd[CROWD];
    for (int i = 0; i < CROWD; i++)
        crowd[i] = dials(A, "client=crowd%d expiry=3600", i);
    world_run_for(1000);
    for (int i = 0; i < CROWD; i++) {
        receives(crowd[i], "CONNACK reason=0");
        resets(crowd[i]);
    }
}

/* Publishes would wait for the records of all clients that arrive or leave at once. */
SCENARIO(records_are_published_in_small_groups)
{
    start_cluster(2);
    crowd_leaves();
    world_run_for(100);
    expect_text(query(A, "SELECT count(*) FROM records WHERE body LIKE '%%\"cursor\"%%'"),
                text_of("%d", CROWD));
    expect_text(query(A, "SELECT max(n) <= 128 FROM (SELECT count(*) AS n FROM promises AS a,"
                         " promises AS b WHERE b.wall_ms - a.wall_ms BETWEEN 0 AND 7"
                         " GROUP BY a.key)"),
                "1");
}

/* SUBACK would run far ahead of its record while the records of a crowd wait.  If the broker dies
 * then, the next one knows nothing of a session that its client relies on. */
SCENARIO(a_new_subscription_does_not_wait_behind_other_records)
{
    start_cluster(2);
    crowd_leaves();
    world_run_for(1);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    world_run_for(3);
    machine_kill(A);
    post(B, "t");
    expect_at_b_after_crash(lamp, "t");
}

static void
restart_after_moves(void *)
{
    enum { WAVES = 4 };
    static const char    newest[] = "SELECT max(lamport) FROM promises WHERE key LIKE 'mqtt/%%'";
    static struct actor *crowd[CROWD];
    start_cluster(2);
    disconnects(lamp_at_a());
    clock_t began = clock();
    for (int wave = 0; wave < WAVES; wave++) {
        for (int i = 0; i < CROWD; i++) {
            crowd[i] = dials(A, "client=crowd%d expiry=3600", wave * CROWD + i);
            sends(crowd[i], "SUBSCRIBE filter=a filter=b filter=c filter=d filter=e qos=1");
        }
        world_run_for(500);
        for (int i = 0; i < CROWD; i++)
            reconnects(crowd[i], B, NULL);
        world_run_for(500);
        for (int i = 0; i < CROWD; i++) {
            receives(crowd[i], "CONNACK present=1");
            resets(crowd[i]);
        }
    }
    world_run_for(3000);
    clock_t     moves  = clock() - began;
    const char *before = query(B, newest);

    began = clock();
    crash_and_restart_a();
    await_cluster();
    expect_that(clock() - began < moves / 4);
    world_run_for(2000);
    expect_text(query(B, newest), before);
}

/* A broker would need minutes to start after thousands of its clients have moved, or would publish
 * records for their sessions.  A start that is linear costs a small part of the moves.
 *
 * Each sample does exactly the same work, so a fault shows in all of them.  A machine that slows
 * down between the moves and the start spoils only some. */
LONG_TEST(sessions_that_have_moved_cost_a_start_little);
SCENARIO(sessions_that_have_moved_cost_a_start_little)
{
    enum { SAMPLES_MAX = 3 };
    for (int samples = 1; !world_isolate(restart_after_moves, nullptr); samples++)
        expect_that(samples < SAMPLES_MAX);
}

/* ---- records that make no sense ---- */

/* An invalid record would make the broker access memory beyond a filter or a packet, or would give
 * a client the brokers' own topics. */
SCENARIO(senseless_filters_are_left_out)
{
    const char *deep = "";
    for (int i = 0; i < 40; i++)
        deep = text_of("%s+/", deep);
    const char *const bodies[] = {"{\"filter\":\"a/#/b\"}",
                                  "{\"filter\":\"$share/g\"}",
                                  "{\"filter\":\"$share/+/a\"}",
                                  "{\"filter\":\"$hearsay/records\"}",
                                  "{\"filter\":\"b\",\"id\":4294967295,\"qos\":3}",
                                  text_of("{\"filter\":\"%s\"}", deep),
                                  "{\"filter\":\"a\",\"id\":268435455,\"qos\":2}"};
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        subscribes(lamp, "filter=forged%zu qos=1", i);
    world_run_for(1000);
    machine_kill(A);
    stop_broker(B);
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        disk_forge_record(B, text_of("forged%zu", i), bodies[i]);
    start_broker(B);

    reconnects(lamp, B, "present=1");
    struct request *r = expect_http(200, B, "GET /sessions?client=lamp", "");
    expect_text(member_of(r, "sessions.0.first_filters"), "[\"a\"]");
    publishes(connects(B, "clean"), "topic=a payload=x qos=2");
    accepts(lamp, "payload=x qos=2 subscription_id=268435455");
}

/* An invalid will in the record of a dead broker would crash each broker that tries to send it. */
SCENARIO(a_senseless_will_is_not_sent)
{
    const char *const headers[] = {"a\\u0001b\\n", text_of("%0*d", HEADERS_BYTES_MAX + 1, 0),
                                   "meta-a: b\\n"};
    start_cluster(2);
    for (int i = 0; i < 3; i++)
        connects(A, "client=forged%d will_topic=will will_payload=true", i);
    world_run_for(1000);
    machine_kill(A);
    stop_broker(B);
    for (int i = 0; i < 3; i++)
        disk_forge_record(
            B, text_of("forged%d", i),
            text_of("{\"client\":\"x\",\"topic\":\"will\",\"headers\":\"%s\",\"body\":\"YQ==\"}",
                    headers[i]));
    start_broker(B);
    world_run_for(30000);
    expect_text(stored(B, "will"), "a");
}

/* A would hand the restored session over without writing its cursor.  The lent copy would then hold
 * A's checkpoint back, and a crash would repeat up to a minute of messages to all other clients. */
SCENARIO(a_handover_right_after_a_start_does_not_hold_the_checkpoint_back)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=u qos=1");
    world_run_for(5000);
    machine_kill(A);
    start_broker(A);
    world_run_for(300);
    reconnects(lamp, B, "present=1");

    struct actor *fan = connects(A, "client=fan expiry=3600");
    subscribes(fan, "filter=t qos=1");
    expect_http(201, A, "POST /topics/t", "on");
    accepts(fan, "payload=on");
    world_run_for(15000);
    machine_kill(A);
    reconnects(fan, B, "present=1");
    receives_nothing(fan, 3000);
}

SCENARIOS_MAIN
