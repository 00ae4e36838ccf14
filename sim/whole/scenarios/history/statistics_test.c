/* The statistics count each reading once, at every broker.  clients/meters.c has the random runs.
 */
#include "sim/whole/scenarios/kit.h"

#include "base/big_endian.h"
#include "sim/whole/clients/inspect.h"
#include "sim/whole/os/fs.h"
#include "sim/whole/os/os.h"

#include <stdlib.h>
#include <string.h>

#define TWO_DAYS_MS INT64_C(172800000)

/* The topic "t", its field "x", and a step of 2025-12-31 with one reading of 5. */
static const char page[] = "\x04t\x09x\x02\xc2\x86\xcf\x05\x01\x01\x14\x14\x14\x14";

static void
start_with_statistics(uint32_t brokers, const char *sections)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_sections(ALL_BROKERS, sections);
    start_cluster(brokers);
    world_run_for(3000); /* the new files compare their rows */
}

/* Returns the message's id. */
static const char *
post(uint32_t broker, const char *topic, const char *body, int64_t ago_ms)
{
    const char *request = text_of("POST /topics/%s\nHearsay-Meta-Measured: %lld", topic,
                                  (long long)(world_wall_ms() - ago_ms));
    return member_of(expect_http(201, broker, request, body), "id");
}

/* The result is valid although the connection is closed. */
static struct request *
get(uint32_t broker, const char *target)
{
    struct request *r = expect_http(200, broker, text_of("GET %s", target), "");
    hang_up(r);
    return r;
}

static void
note_number(void *number, const struct str *columns)
{
    *(int64_t *)number = strtoll((const char *)columns[0].p, NULL, 10);
}

/* Makes the broker commit, and returns the sum of the readings in its file. */
static int64_t
sum_at(uint32_t broker)
{
    int64_t sum = -1;
    world_run_for(200);
    get(broker, "/series");
    inspect_statistics(broker, "SELECT total(sum) FROM statistics WHERE seconds = 300", note_number,
                       &sum);
    return sum;
}

static const char *
state_of(uint32_t broker, const char *member)
{
    world_run_for(200);
    return member_of(get(broker, "/cluster"), text_of("statistics.%s", member));
}

SCENARIO(a_power_cut_neither_loses_nor_repeats_a_reading)
{
    start_with_statistics(1, "");
    post(A, "t", "1", 0);
    expect_number(sum_at(A), 1);
    post(A, "t", "2", TWO_DAYS_MS);
    world_run_for(2000);
    machine_cut_power(A);
    start_broker(A);
    post(A, "t", "4", 0);
    expect_within(PATIENCE_MS, sum_at(A) == 7);
    stop_broker(A);
    start_broker(A);
    expect_number(sum_at(A), 7);
}

/* Rows, the edges of the range, and topics without statistics have to fit together. */
SCENARIO(a_chart_joins_rows_and_messages)
{
    start_with_statistics(1, "[topic \"room/other\"]\nstatistics = no\n");
    int64_t start_ms = world_wall_ms();
    post(A, "room/a", "{\"x\":1,\"y\":\"OPEN\"}", TWO_DAYS_MS);
    post(A, "room/a", "{\"x\":2}", TWO_DAYS_MS - 60000);
    post(A, "room/a", "{\"x\":4}", 0);
    post(A, "room/other", "{\"x\":8}", 0);
    expect_text(
        body_of(get(A,
                    "/series/room/"
                    "%23?field=x&field=y&since=3d&step=1mo&tz=%2B01:00&format=columns&value=sum")),
        "time,room/a#x,room/a#y,room/other#x\r\n2025-12-01 00:00:00,3,1,\r\n2026-01-01 "
        "00:00:00,4,,8\r\n");
    const char *late =
        text_of("/series/room/a?field=x&step=1m&since=%lld&until=%lld",
                (long long)start_ms - TWO_DAYS_MS + 30000, (long long)start_ms - 1000);
    expect_text(
        body_of(get(A, text_of("%s&format=csv", late))),
        "time,topic,min,mean,max,last,count\r\n2025-12-30T00:01:00.000Z,room/a,2,2,2,2,1\r\n");
    expect_text(member_of(get(A, "/series/room/a?field=z&since=3d"), "fields.0"), "x");
    expect_http(400, A, "GET /series/t?tz=Mars", "");
    expect_http(400, A, "GET /series?filter=a%23", "");
    expect_http(400, A, "POST /series", "no page");

    machine_set_sections(A, "[topic \"room/a\"]\nstatistics = no\n");
    machine_reload(A);
    world_run_for(100);
    post(A, "room/a", "{\"x\":16}", 0);
    expect_within(PATIENCE_MS, sum_at(A) == 16);
    machine_set_sections(A, "");
    machine_reload(A);
    expect_within(PATIENCE_MS, sum_at(A) == 32);
}

static const char *
ask_influx(uint32_t broker, const char *query)
{
    return member_of(
        expect_http(200, broker,
                    "POST /query?epoch=h\nContent-Type: application/x-www-form-urlencoded",
                    text_of("q=%s", query)),
        "results.0.series.0.values");
}

/* Rows and the log have to fit together for InfluxQL, too, which has other names for the fields. */
SCENARIO(influxql_reads_rows_and_messages)
{
    start_with_statistics(1, "[topic \"room/other\"]\nstatistics = no\n");
    expect_http(200, A, "POST /series", page);
    post(A, "room/a", "{\"x\":{\"y\":1}}", TWO_DAYS_MS);
    post(A, "room/a", "{\"x_y\":2}", 0);
    post(A, "room/other", "{\"x\":{\"y\":4}}", 0);
    expect_text(ask_influx(A, "SELECT sum(x_y), last(x) FROM mqtt_consumer"), "[[0,7,5]]");
    expect_text(ask_influx(A, "SELECT x_y FROM /room.a/"), "[[490848,1],[490896,2]]");
    expect_text(ask_influx(A, "SELECT last(x_y) FROM \"room/a\" WHERE time < now() - 1d"),
                "[[490848,1]]");
    expect_text(ask_influx(A, "SELECT last(x_y) FROM \"room/other\""), "[[490896,4]]");
    expect_text(ask_influx(A, "SHOW MEASUREMENTS"),
                "[[\"mqtt_consumer\"],[\"room/a\"],[\"room/other\"],[\"t\"]]");
    expect_text(member_of(expect_http(400, A, "GET /query?q=x", ""), "code"), "bad_query");
    expect_http(204, A, "GET /ping", "");
}

/* The broker cannot know the time of a reading whose message it has never seen. */
SCENARIO(a_peer_supplies_the_readings_that_keep_has_erased)
{
    start_with_statistics(2, "[topic \"t\"]\nkeep = 1\n");
    post(A, "u?acks=all", "0", 0);
    stop_broker(B);
    post(A, "t", "1", TWO_DAYS_MS);
    post(A, "t", "2", 0);
    post(A, "t", "4", 0);
    expect_number(sum_at(A), 7);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "4"));
    stop_broker(A); /* its memory still has the bodies */
    start_broker(A);
    start_broker(B);
    expect_within(PATIENCE_MS, sum_at(B) == 7);
    expect_within(PATIENCE_MS, is_text(state_of(B, "hole_hours"), "0"));
    expect_text(state_of(B, "missed"), "0");
}

SCENARIO(an_import_reaches_the_peers_and_an_empty_broker)
{
    start_with_statistics(2, "");
    expect_text(member_of(expect_http(200, A, "POST /series", page), "changed"), "1");
    expect_text(member_of(expect_http(200, A, "POST /series", page), "changed"), "0");
    expect_within(PATIENCE_MS, sum_at(B) == 5);
    stop_broker(A);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    expect_within(PATIENCE_MS, sum_at(A) == 5);
}

/* B gets only the digest of the announcement, and so cannot know the times of the rows. */
SCENARIO(an_import_reaches_a_peer_although_its_announcement_is_damaged)
{
    /* Like `page`, but with an hour of 2022. */
    static const char old_page[] = "\x04t\x09x\x03\xc0\x93\x38\x01\x01\x14\x14\x14\x14";
    start_with_statistics(3, "");
    expect_within(PATIENCE_MS, is_text(state_of(B, "hole_hours"), "0"));
    post(A, "u?acks=all", "0", 0);
    stop_broker(B);
    expect_text(member_of(expect_http(200, A, "POST /series", old_page), "changed"), "1");
    world_run_for(10000); /* C fetches the rows, so A will not announce them again */
    stop_broker(C);
    stop_broker(A);
    disk_flip_bit_in(A, "$hearsay/statistics");
    start_broker(A);
    start_broker(B);
    world_run_for(30000);
    expect_text(member_of(get(B, "/series"), "series.0.topic"), "t");
}

/* The cluster has no hole of its own, so only the announcement makes it ask the newcomer. */
SCENARIO(a_broker_brings_its_imports_into_a_cluster)
{
    start_with_statistics(2, "");
    expect_within(PATIENCE_MS, is_text(state_of(A, "hole_hours"), "0"));
    machine_set_option(C, "join", NULL);
    start_broker(C);
    world_run_for(3000);
    expect_http(200, C, "POST /series", page);
    stop_broker(C);
    machine_set_option(C, "join", text_of("%s:%d", machine_name(A), WORLD_PORT));
    start_broker(C);
    expect_within(PATIENCE_MS, sum_at(A) == 5);
}

/* B and C lose sight of A, and agree that nobody has the rows that A has announced. */
SCENARIO(a_forgotten_broker_announces_its_import_again)
{
    start_with_statistics(3, "");
    expect_within(PATIENCE_MS, is_text(state_of(B, "hole_hours"), "0"));
    expect_http(200, A, "POST /series", page);
    world_run_for(100);
    machine_cut_power(A);
    stop_broker(B);
    machine_swap_addresses(A, B);
    start_broker(B);
    world_run_for(10000);
    expect_within(PATIENCE_MS, is_text(state_of(B, "hole_hours"), "0"));
    machine_move(A);
    start_broker(A);
    expect_within(PATIENCE_MS, sum_at(B) == 5 && sum_at(C) == 5);
}

SCENARIO(deletions_reach_a_broker_that_was_away)
{
    start_with_statistics(2, "");
    post(A, "secret?acks=all", "{\"weight\":80}", TWO_DAYS_MS);
    post(A, "t?acks=all", "1", 0);
    const char *spike = post(A, "t?acks=all", "1000", 0);
    expect_number(sum_at(B), 1081);
    stop_broker(B);
    expect_http(200, A, "DELETE /topics/secret", "");
    expect_http(200, A, text_of("DELETE /topics?id=%s", spike), "");
    post(A, "secret", "2", 0);
    start_broker(B);
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_within(PATIENCE_MS,
                      sum_at(broker) == 3 && !disk_statistics_have_text(broker, "weight"));
        expect_within(PATIENCE_MS, is_text(state_of(broker, "state"), "ok"));
    }
}

SCENARIO(a_failing_disk_makes_the_statistics_pause)
{
    start_with_statistics(1, "");
    post(A, "t", "1", 0);
    disk_set_failing(A, 100);
    expect_http(503, A, "GET /series", "");
    expect_text(state_of(A, "state"), "paused");
    disk_set_failing(A, 0);
    expect_within(PATIENCE_MS, is_text(state_of(A, "state"), "ok"));
    expect_number(sum_at(A), 1);
}

/* One damaged page must not cost the readings whose messages are gone. */
SCENARIO(the_readable_rows_of_a_damaged_file_stay)
{
    enum { PAGE_BYTES = 4096, LAST_CHILD_AT = 8, READINGS = 600 };
    start_with_statistics(1, "[topic \"t\"]\nkeep = 1\n");
    for (int i = 1; i <= READINGS; i++) {
        const char *request = text_of("POST /topics/t\nHearsay-Meta-Measured: %lld",
                                      (long long)(world_wall_ms() - i * INT64_C(3600000)));
        hang_up(expect_http(201, A, request, "1"));
    }
    expect_number(sum_at(A), READINGS);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "1"));
    stop_broker(A);
    struct fs_file *file = fs_find(os_machine(A)->fs, "/data/statistics.db");
    int64_t         root = 1;
    inspect_statistics(A, "SELECT rootpage FROM sqlite_schema WHERE name = 'statistics_steps'",
                       note_number, &root);
    uint64_t leaf = be_get(file->bytes.p + (root - 1) * PAGE_BYTES + LAST_CHILD_AT, 4);
    memset(file->bytes.p + (leaf - 1) * PAGE_BYTES, 0xff, PAGE_BYTES);
    start_broker(A);
    get(A, "/series/t?since=30d&step=5m");
    world_run_for(5000);
    expect_text(state_of(A, "state"), "damaged");
    expect_number(sum_at(A), READINGS); /* the blocks give the lost rows again */
    expect_that(fs_find(os_machine(A)->fs, "/data/statistics.db.damaged-1") != NULL);
    expect_that(!fs_find(os_machine(A)->fs, "/data/statistics.db.damaged"));
    expect_that(read_metric(A, "statistics_series") == 1);
}

/* ---- single readings whose messages are gone ---- */

static void
start_with_short_log(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_option(ALL_BROKERS, "readings", "10y");
    machine_set_option(ALL_BROKERS, "retention", "5s");
    start_cluster(brokers);
    for (uint32_t broker = A; broker < brokers; broker++)
        post(broker, "u?acks=all", "0", 0);
    world_run_for(3000);
}

/* Returns the values of the topic "t" in the order of their times, with blanks between them. */
static const char *
readings_at(uint32_t broker)
{
    struct request *r    = get(broker, "/query?q=SELECT+value+FROM+t");
    const char     *text = "";
    for (int i = 0;; i++) {
        const char *value = member_of(r, text_of("results.0.series.0.values.%d.1", i));
        if (is_text(value, ""))
            return text;
        text = text_of("%s%s%s", text, i > 0 ? " " : "", value);
    }
}

static void
await_empty_log(uint32_t broker)
{
    expect_within(4 * PATIENCE_MS, (world_run_for(1000), is_text(stored(broker, "t"), "")));
}

static void
await_readings(uint32_t broker, int64_t sum, const char *readings)
{
    expect_within(PATIENCE_MS, sum_at(broker) == sum && is_text(state_of(broker, "state"), "ok"));
    expect_text(readings_at(broker), readings);
}

/* Neither side's row has the other's readings, so no choice between the rows would be right. */
SCENARIO(both_sides_of_a_long_partition_end_with_all_readings)
{
    start_with_short_log(3);
    net_isolate(1U << C);
    post(A, "t", "1", 400);
    post(C, "t", "2", 300);
    post(B, "t", "4", 200);
    post(C, "t", "8", 100);
    for (uint32_t broker = A; broker <= C; broker++)
        await_empty_log(broker);
    world_run_for(PATIENCE_MS); /* the links end, and with them the bytes in flight */
    net_heal_all();
    for (uint32_t broker = A; broker <= C; broker++) {
        await_readings(broker, 15, "1 2 4 8");
        expect_text(stored(broker, "t"), "");
        expect_text(state_of(broker, "missed"), "0");
    }
}

/* `keep` would erase messages whose readings are only in the open transaction. */
SCENARIO(a_power_cut_loses_no_reading_of_a_topic_that_keeps_one_message)
{
    start_with_statistics(1, "[topic \"t\"]\nkeep = 1\n");
    post(A, "t", "1", 300);
    post(A, "t", "2", 200);
    post(A, "t", "4", 100);
    world_run_for(PATIENCE_MS);
    machine_cut_power(A);
    start_broker(A);
    expect_within(PATIENCE_MS, sum_at(A) == 7 && is_text(stored(A, "t"), "4"));
    machine_cut_power(A);
    start_broker(A);
    await_readings(A, 7, "1 2 4");
}

/* The log works again ten seconds before the statistics do. */
SCENARIO(a_pause_loses_no_reading_of_a_topic_that_keeps_one_message)
{
    start_with_statistics(1, "[topic \"t\"]\nkeep = 1\n");
    post(A, "t", "1", 300);
    disk_set_failing(A, 100);
    expect_http(503, A, "GET /series", "");
    disk_set_failing(A, 0);
    world_run_for(2000);
    post(A, "t", "2", 200);
    post(A, "t", "4", 100);
    expect_text(state_of(A, "state"), "paused");
    expect_within(PATIENCE_MS, is_text(state_of(A, "state"), "ok"));
    await_readings(A, 7, "1 2 4");
}

/* The message is due before the statistics would try their file again by themselves. */
SCENARIO(a_failure_that_is_over_loses_no_reading_to_retention)
{
    start_with_statistics(1, "");
    machine_set_option(A, "retention", "4s");
    machine_reload(A);
    post(A, "t", "1", 0);
    disk_set_failing(A, 100);
    expect_http(503, A, "GET /series", "");
    disk_set_failing(A, 0);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), ""));
    expect_within(PATIENCE_MS, is_text(state_of(A, "state"), "ok"));
    expect_number(sum_at(A), 1);
}

/* The message is due during the failure, and the log recovers before the statistics do. */
SCENARIO(a_disk_that_fails_for_seconds_loses_no_reading_to_retention)
{
    start_with_statistics(1, "");
    machine_set_option(A, "retention", "4s");
    machine_reload(A);
    post(A, "t", "1", 0);
    disk_set_failing(A, 100);
    expect_http(503, A, "GET /series", "");
    world_run_for(12000);
    disk_set_failing(A, 0);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), ""));
    expect_within(PATIENCE_MS, is_text(state_of(A, "state"), "ok"));
    expect_number(sum_at(A), 1);
}

/* Leaves B stopped, and A with the readings 1, 2 and 4 of one step, but without their messages.
 * Returns the id of the second. */
static const char *
outlast_log_without_b(void)
{
    stop_broker(B);
    post(A, "t", "1", 300);
    const char *id = post(A, "t", "2", 200);
    post(A, "t", "4", 100);
    await_empty_log(A);
    return id;
}

/* The id would stay, or take its whole row along. */
SCENARIO(an_id_is_deleted_at_a_broker_that_never_had_the_message)
{
    start_with_short_log(2);
    const char *id = outlast_log_without_b();
    start_broker(B);
    await_readings(B, 7, "1 2 4");
    expect_http(200, B, text_of("DELETE /topics?id=%s", id), "");
    await_readings(A, 5, "1 4");
    await_readings(B, 5, "1 4");
}

/* No gap tells B of these ids, and no log gives the deletion their heads. */
SCENARIO(streams_that_only_statistics_know_are_fetched_and_deleted)
{
    start_with_short_log(2);
    outlast_log_without_b();
    stop_broker(A);
    expect_number(fs_remove(os_machine(A)->fs, "/data/broker.db"), 0);
    disk_erase(B);
    start_cluster(2);
    await_readings(B, 7, "1 2 4");
    expect_http(200, B, "DELETE /topics/t", "");
    await_readings(A, 0, "");
    await_readings(B, 0, "");
}

/* Only the offer of A tells B of this reading.  The link breaks at each moment of the exchange in
 * turn, and is back at once, as when both brokers have dialled and one link replaces the other. */
SCENARIO(a_question_that_is_lost_with_its_link_is_repeated_on_the_next)
{
    start_with_short_log(2);
    for (uint32_t round = 1; round <= 8; round++) {
        net_isolate(1u << B);
        net_reset(A, B);
        post(A, "t", "1", 0);
        stop_broker(A);
        expect_number(fs_remove(os_machine(A)->fs, "/data/broker.db"), 0);
        net_heal_all();
        net_delay(A, B, 200);
        start_broker(A);
        world_run_for(round * 250);
        net_heal_all();
        net_reset(A, B);
        expect_within(5000, sum_at(B) == round);
        await_cluster();
    }
}

SCENARIO(a_broker_that_awaits_an_offer_does_not_say_ok)
{
    start_with_short_log(2);
    net_isolate(1u << B);
    net_reset(A, B);
    post(A, "t", "1", 0);
    stop_broker(A);
    expect_number(fs_remove(os_machine(A)->fs, "/data/broker.db"), 0);
    net_heal_all();
    net_delay(A, B, 700);
    start_broker(A);
    expect_within(PATIENCE_MS, strstr(body_of(get(B, "/cluster")), "\"linked\":true"));
    expect_text(state_of(B, "hole_hours"), "0");
    expect_within(PATIENCE_MS, is_text(state_of(B, "state"), "ok"));
    expect_number(sum_at(B), 1);
}

SCENARIO(the_state_stays_ok_under_traffic_and_when_a_member_stops)
{
    start_with_statistics(3, "");
    expect_within(PATIENCE_MS, is_text(state_of(B, "state"), "ok"));
    for (uint32_t i = 0; i < 60; i++) {
        if (i == 20)
            stop_broker(C);
        post(A, "t", "1", 0);
        expect_text(state_of(B, "state"), "ok");
    }
}

/* The link is silent when B asks for the imported rows, and a new one replaces it. */
SCENARIO(a_lost_question_for_rows_is_repeated_on_the_next_link)
{
    start_with_statistics(2, "");
    expect_within(PATIENCE_MS, is_text(state_of(B, "state"), "ok"));
    expect_http(200, A, "POST /series", page);
    expect_within(PATIENCE_MS, !is_text(state_of(B, "hole_hours"), "0"));
    net_isolate(1u << B);
    world_run_for(2500);
    expect_number(sum_at(B), 0);
    net_reset(A, B);
    net_heal_all();
    expect_within(8000, sum_at(B) == 5);
}

static void
fetch_with_wrong_clock(uint32_t broker, int64_t error_ms)
{
    start_with_short_log(2);
    outlast_log_without_b();
    machine_step_clock(broker, error_ms);
    start_broker(B);
    expect_within(PATIENCE_MS, sum_at(B) == 7 && is_text(state_of(B, "state"), "ok"));
    machine_step_clock(broker, -error_ms);
    stop_broker(A);
    expect_text(readings_at(B), "1 2 4");
}

SCENARIO(a_broker_fetches_although_its_clock_is_years_behind)
{
    fetch_with_wrong_clock(B, -4000 * TWO_DAYS_MS);
}

SCENARIO(a_broker_fetches_although_its_clock_is_years_ahead)
{
    fetch_with_wrong_clock(B, 4000 * TWO_DAYS_MS);
}

SCENARIO(a_peer_supplies_readings_although_its_clock_is_years_ahead)
{
    fetch_with_wrong_clock(A, 4000 * TWO_DAYS_MS);
}

/* While C is away, it may have the readings that A has lost. */
SCENARIO(only_what_no_member_has_is_missed)
{
    start_with_short_log(3);
    stop_broker(C);
    outlast_log_without_b();
    stop_broker(A);
    expect_number(fs_remove(os_machine(A)->fs, "/data/statistics.db"), 0);
    start_broker(A);
    start_broker(B);
    world_run_for(PATIENCE_MS);
    expect_text(state_of(B, "state"), "catching-up");
    expect_text(state_of(B, "missed"), "0");
    start_broker(C);
    expect_within(PATIENCE_MS, is_text(state_of(B, "missed"), "3"));
}

SCENARIOS_MAIN
