/* A deletion with messages-only=1 costs no reading, whenever the statistics get to count it. */
#include "sim/whole/scenarios/kit.h"

#include "sim/whole/clients/inspect.h"

#include <stdlib.h>

#define DELETE_MESSAGES "DELETE /topics/t?messages-only=1"

static void
start_with_statistics(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_sections(ALL_BROKERS, "");
    start_cluster(brokers);
    world_run_for(10000); /* the new files compare their rows */
}

/* Returns the message's id. */
static const char *
post(const char *body)
{
    return member_of(expect_http(201, A, "POST /topics/t", body), "id");
}

static const char *
ask(uint32_t broker, const char *request, const char *member)
{
    world_run_for(200);
    struct request *r = expect_http(200, broker, request, "");
    hang_up(r);
    return member_of(r, member);
}

static void
await_erasure(uint32_t broker)
{
    expect_within(PATIENCE_MS, is_text(ask(broker, "GET /deletions", "brokers.0.state"), "erased"));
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
    ask(broker, "GET /series", "series");
    inspect_statistics(broker, "SELECT total(sum) FROM statistics WHERE seconds = 300", note_number,
                       &sum);
    return sum;
}

SCENARIO(readings_survive_a_power_cut_at_any_time_after_the_deletion)
{
    start_with_statistics(1);
    for (uint64_t round = 0; round < 12; round++) {
        const char *id = post("1");
        expect_http(
            200, A,
            round % 2 ? text_of("DELETE /topics?id=%s&messages-only=1", id) : DELETE_MESSAGES, "");
        world_run_for(round * round * 20);
        machine_cut_power(A);
        start_broker(A);
        await_erasure(A);
        expect_text(stored(A, "t"), "");
        expect_number(sum_at(A), round + 1);
    }
}

SCENARIO(a_broker_that_was_away_gets_the_rows_of_messages_that_it_never_saw)
{
    start_with_statistics(2);
    post("1");
    expect_within(PATIENCE_MS, sum_at(B) == 1);
    stop_broker(B);
    post("2");
    world_run_for(600000); /* so that the deletion falls into another row */
    expect_http(200, A, DELETE_MESSAGES, "");
    await_erasure(A);
    start_broker(B);
    expect_within(PATIENCE_MS, sum_at(B) == 3);
    await_erasure(B);
    expect_text(stored(B, "t"), "");

    stop_broker(A);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    expect_within(PATIENCE_MS, sum_at(A) == 3);
}

/* B gets both deletions together, and has to count the spike's neighbour again before erasing. */
SCENARIO(the_repair_for_an_earlier_deletion_comes_first)
{
    start_with_statistics(2);
    post("1");
    const char *spike = post("1000");
    expect_within(PATIENCE_MS, sum_at(B) == 1001);
    world_run_for(600000);
    stop_broker(B);
    expect_http(200, A, text_of("DELETE /topics?id=%s", spike), "");
    expect_http(200, A, DELETE_MESSAGES, "");
    start_broker(B);
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_within(PATIENCE_MS, is_text(stored(broker, "t"), ""));
        await_erasure(broker);
        expect_number(sum_at(broker), 1);
    }
}

SCENARIO(the_repair_after_a_pause_keeps_the_rows)
{
    start_with_statistics(1);
    post("1");
    expect_http(200, A, DELETE_MESSAGES, "");
    await_erasure(A);
    machine_set_sections(A, "[topic \"t\"]\nretention = 1d\n");
    machine_reload(A);
    world_run_for(600000);
    post("2");
    expect_number(sum_at(A), 1);
    machine_set_sections(A, "[topic \"t\"]\nretention = 1d\nstatistics = yes\n");
    machine_reload(A);
    expect_within(PATIENCE_MS, sum_at(A) == 3);
}

SCENARIO(a_dry_run_names_the_rows_that_are_left_and_a_deletion_removes_them)
{
    start_with_statistics(2);
    const char *by_id = text_of("DELETE /topics?id=%s&dry-run=1", post("1"));
    expect_text(ask(A, by_id, "statistics.0.series.0.until"), "2026-01-01T00:05:00.000Z");
    expect_http(200, A, DELETE_MESSAGES, "");
    await_erasure(A);
    expect_text(ask(A, by_id, "statistics.0.series.0.until"), "2026-01-01T00:05:00.000Z");
    expect_text(ask(A, by_id, "statistics.0.unlocated"), "");
    expect_text(ask(A, DELETE_MESSAGES "&dry-run=1", "statistics"), "[]");

    net_isolate(1 << B);
    expect_that(!is_text(ask(A, "DELETE /topics/other?dry-run=1", "statistics.0.problem"), ""));
    net_heal_all();
    await_cluster();
    expect_text(ask(A, "DELETE /topics/t?dry-run=1", "statistics.0.series.0.topic"), "t");
    expect_http(200, A, "DELETE /topics/t", "");
    expect_within(PATIENCE_MS, sum_at(A) == 0 && sum_at(B) == 0);
}

SCENARIOS_MAIN
