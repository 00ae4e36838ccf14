/* With `messages = no`, an acknowledged point is never lost, and its write leaves the log. */
#include "base/buf.h"
#include "sim/whole/scenarios/kit.h"

#define SETTING "[topic \"$influx/db/#\"]\nmessages = no\n"
#define WARNING "results.0.messages.0.text"

enum { COMMIT_MS = 360000 }; /* the statistics commit, and tell each other, within this time */

static void
start_with(uint32_t brokers, const char *sections)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "readings", "10y");
    machine_set_sections(ALL_BROKERS, sections);
    start_cluster(brokers);
    world_run_for(5000);
}

static void
write_lines(uint32_t broker, const char *lines)
{
    hang_up(expect_http(204, broker, "POST /write?db=db&precision=s", lines));
}

static const char *
ask(uint32_t broker, const char *request, const char *member)
{
    struct request *r = expect_http(200, broker, request, "");
    hang_up(r);
    return member_of(r, member);
}

static const char *
sum_at(uint32_t broker)
{
    return ask(broker, "GET /query?db=db&q=SELECT+sum(v)+FROM+m", "results.0.series.0.values.0.1");
}

static void
await_sum(uint32_t broker, const char *sum)
{
    for (int i = 0; i < 60 && !is_text(sum_at(broker), sum); i++)
        world_run_for(500);
    expect_text(sum_at(broker), sum);
}

static const char *
count_writes(uint32_t broker)
{
    return query(broker, "SELECT count(body) FROM log WHERE topic = '$hearsay/points'");
}

static void
commit_statistics(uint32_t broker)
{
    ask(broker, "GET /series", "series");
    world_run_for(15000);
}

SCENARIO(a_write_survives_a_power_cut_at_each_stage)
{
    start_with(1, SETTING);
    for (int round = 1; round <= 6; round++) {
        write_lines(A, text_of("m,k=%d v=1\nm,k=other v=1 176722000%d", round, round));
        expect_text(sum_at(A), text_of("%d", 2 * round));
        if (round > 2)
            ask(A, "GET /series", "series");
        world_run_for(400 * (uint64_t)(round - 1));
        machine_cut_power(A);
        start_broker(A);
        await_cluster();
        expect_text(sum_at(A), text_of("%d", 2 * round));
    }
    write_lines(A, "m v=1");
    world_run_for(COMMIT_MS);
    expect_text(query(A, "SELECT count(body) FROM log"), "0");
    expect_text(sum_at(A), "13");
}

static void
write_bulk(int round)
{
    struct buf lines = {0};
    for (int host = 0; host < 500; host++)
        buf_sayf(&lines, "n,host=%d v=1\n", host);
    for (int i = 0; i < 100; i++)
        buf_sayf(&lines, "m v=%di %d\n", i / 2, 1767220000 + 100 * round + i);
    buf_append(&lines, STR("\0"));
    write_lines(A, (const char *)lines.p);
    buf_fini(&lines);
}

/* The world begins at a full hour. */
SCENARIO(the_log_protects_a_bulk_of_points_for_half_an_hour)
{
    start_with(1, SETTING);
    write_bulk(0);
    world_run_for(COMMIT_MS);
    expect_text(count_writes(A), "1");
    expect_text(sum_at(A), "2450");
    machine_cut_power(A);
    start_broker(A);
    await_cluster();
    expect_text(sum_at(A), "2450");
    world_run_for(5000);
    write_bulk(1);
    world_run_for(25 * 60000);
    expect_text(count_writes(A), "0");
    expect_text(sum_at(A), "4900");
}

SCENARIO(a_deletion_in_a_bulk_survives_a_power_cut)
{
    start_with(1, SETTING);
    for (int round = 0; round < 3; round++) {
        write_bulk(round);
        expect_text(sum_at(A), "2450");
        ask(A, "DELETE /topics/$influx/db/autogen/m?dry-run=1", "id");
        world_run_for(1000); /* lines without a time would replace those of the same second */
        write_bulk(round + 3);
        expect_text(sum_at(A), "4900");
        ask(A, "DELETE /topics/$influx/db/autogen/m", "id");
        if (round > 0)
            expect_text(sum_at(A), "");
        if (round < 2) {
            machine_cut_power(A);
            start_broker(A);
        }
        world_run_for(15000);
        expect_text(ask(A, "GET /deletions", "brokers.0.state"), "erased");
        expect_text(sum_at(A), "");
        expect_text(
            ask(A, "GET /query?db=db&q=SELECT+sum(v)+FROM+n", "results.0.series.0.values.0.1"),
            text_of("%d", 1000 * (round + 1)));
    }
}

SCENARIO(a_deletion_warns_of_an_unreachable_member)
{
    const char *drop = "POST /query?db=db&q=DROP+MEASUREMENT+m";
    start_with(2, SETTING);
    write_lines(A, "n v=1");
    expect_text(ask(A, drop, WARNING), "");
    net_isolate(1 << B);
    write_lines(B, "m v=1");
    world_run_for(30000);
    expect_that(strstr(ask(A, drop, WARNING), "is unreachable"));
    net_heal_all();
    await_cluster();
    await_sum(A, "1");
    expect_text(ask(A, drop, WARNING), "");
    await_sum(B, "");
}

SCENARIO(a_default_policy_is_on_disk_before_its_answer)
{
    const char *change = "POST /query?q=CREATE+DATABASE+db+WITH+NAME+month";
    start_with(1, SETTING);
    disk_set_slow(A, 1000, 0);
    expect_text(ask(A, "POST /query?q=CREATE+DATABASE+db+WITH+NAME+year", WARNING), "");
    machine_cut_power(A);
    disk_set_slow(A, 0, 0);
    start_broker(A);
    await_cluster();
    expect_text(
        ask(A, "GET /query?db=db&q=SHOW+RETENTION+POLICIES", "results.0.series.0.values.1.0"),
        "year");

    disk_set_full(A, true);
    struct request *r = http_begin(A, change, "");
    world_run_for(11000);
    expect_that(strstr(member_of(r, WARNING), "repeat the statement"));
    hang_up(r);
}

SCENARIO(a_write_stays_until_every_member_has_committed_it)
{
    start_with(2, SETTING);
    net_isolate(1 << B);
    write_lines(A, "m v=1");
    stop_broker(A);
    machine_set_sections(A, ""); /* the writes of an earlier setting have to go, too */
    start_broker(A);
    commit_statistics(A);
    expect_text(count_writes(A), "1");
    net_heal_all();
    await_cluster();
    await_sum(B, "1");
    commit_statistics(B);
    expect_text(count_writes(A), "0");
    expect_text(count_writes(B), "0");

    stop_broker(B);
    disk_erase_file(B, DISK_STATISTICS);
    start_broker(B);
    await_cluster();
    await_sum(B, "1");
    stop_broker(A);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    await_sum(A, "1");
    expect_number(read_metric(A, "statistics_missed_total"), 0);
}

SCENARIO(the_last_point_of_a_time_wins_in_either_form)
{
    start_with(2, SETTING);
    machine_set_sections(B, "");
    machine_reload(B);
    write_lines(A, "m v=9 1767220000\nm,k=1 v=10 1767220000\nm v=1 1767220000");
    await_sum(B, "11");
    write_lines(B, "m v=2 1767220000");
    await_sum(A, "12");
    write_lines(A, "m v=3 1767220000");
    expect_text(sum_at(A), "13");
    await_sum(B, "13");
}

SCENARIO(a_deletion_erases_the_write_and_costs_no_other_point)
{
    start_with(2, SETTING);
    stop_broker(B);
    for (int round = 1; round <= 5; round++) {
        write_lines(A, text_of("m,k=%d v=1\nm,k=wrong v=100", round));
        ask(A, "DELETE /topics/$influx/db/autogen/m/k=wrong", "id");
        expect_text(sum_at(A), text_of("%d", round));
        world_run_for(300 * (uint64_t)(round - 1));
        machine_cut_power(A);
        start_broker(A);
        world_run_for(15000);
        expect_text(ask(A, "GET /deletions", "brokers.0.state"), "erased");
        expect_text(count_writes(A), "0");
        expect_text(sum_at(A), text_of("%d", round));
    }
    hang_up(expect_http(204, A, "POST /write?db=db", "n v=1"));
    ask(A, "DELETE /topics/$influx/other/%23", "id");
    world_run_for(5000);
    expect_text(count_writes(A), "1");
    start_broker(B);
    await_cluster();
    await_sum(B, "5");
}

SCENARIO(a_damaged_write_costs_only_its_own_points)
{
    start_with(1, SETTING);
    for (int i = 0; i < 3; i++)
        write_lines(A, text_of("m,k=%d v=1", i));
    stop_broker(A);
    disk_erase_file(A, DISK_STATISTICS);
    disk_flip_bit_in(A, "$hearsay/points");
    start_broker(A);
    await_cluster();
    await_sum(A, "2");
    expect_within(PATIENCE_MS, read_metric(A, "statistics_missed_total") == 1);
    world_run_for(3000);
    expect_that(strstr(ask(A, "GET /cluster", "statistics.warning"), "points may be lost"));
}

SCENARIO(lines_stay_messages_while_a_member_lacks_readings)
{
    start_with(2, SETTING);
    stop_broker(B);
    machine_set_sections(B, "");
    machine_set_option(B, "readings", NULL);
    start_broker(B);
    await_cluster();
    world_run_for(3000);
    write_lines(A, "m v=1");
    expect_text(stored(A, "$influx/db/autogen/m"), "{\"v\":1.0}");
    expect_that(strstr(ask(A, "GET /cluster", "statistics.warning"), "lacks the option readings"));
}

SCENARIO(lines_stay_messages_while_a_members_section_would_lose_them)
{
    start_with(2, SETTING);
    machine_set_sections(B, "[topic \"$influx/#\"]\nretention = 7d\n");
    machine_reload(B);
    world_run_for(15000);
    write_lines(A, "m v=1");
    await_sum(B, "1");
    expect_that(strstr(ask(A, "GET /cluster", "statistics.warning"), "no statistics"));

    machine_set_sections(B, "[topic \"$influx/db/+/n\"]\nretention = 7d\n");
    machine_reload(B);
    world_run_for(15000);
    write_lines(A, "n v=1");
    expect_within(PATIENCE_MS, read_metric(B, "statistics_refused_total") == 1);
}

SCENARIO(a_rule_erases_no_line_before_the_statistics_have_committed_it)
{
    start_with(1, "[topic \"$influx/#\"]\nretention = 2s\nstatistics = yes\n");
    write_lines(A, "m v=1 1767220000\nm v=2 1767220001");
    world_run_for(10000);
    expect_text(query(A, "SELECT count(body) FROM log"), "1");
    machine_cut_power(A);
    start_broker(A);
    await_cluster();
    expect_text(sum_at(A), "3");
}

SCENARIOS_MAIN
