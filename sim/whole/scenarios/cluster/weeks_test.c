/* Brokers that were down or apart for longer than a stream takes to retire. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

#define DAY_MS UINT64_C(86400000)

/* The topic "u", its field "x", and a step of 2025-12-31 with one reading of 5. */
static const char page[] = "\x04u\x09x\x02\xc2\x86\xcf\x05\x01\x01\x14\x14\x14\x14";

static bool
has_series(uint32_t broker, const char *topic)
{
    struct request *r = expect_http(200, broker, text_of("GET /series?filter=%s", topic), "");
    hang_up(r);
    return is_text(member_of(r, "series.0.topic"), topic);
}

/* B would wait with A's rows until it had counted messages that its log no longer accepts. */
SCENARIO(rows_come_from_a_peer_that_still_has_a_retired_stream)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    expect_http(201, A, "POST /topics/t?acks=3", "1");
    stop_broker(B);
    expect_http(201, A, "POST /topics/t?acks=2", "2");
    stop_broker(A);
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    start_broker(B);
    world_run_for(10000);
    stop_broker(C);
    start_broker(A);
    await_cluster();
    expect_http(200, A, "POST /series", page);
    world_run_for(20000);
    expect_that(has_series(B, "u"));
}

/* The coordinator B would wait for a record that A has applied, and that its own log no longer
 * accepts. */
SCENARIO(groups_work_with_a_peer_that_still_has_a_retired_stream)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    expect_http(201, A, "POST /topics/t?acks=3", "1");
    stop_broker(B);
    expect_http(200, A, "POST /groups/g?topic=job/%23", "");
    stop_broker(A);
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    start_broker(B);
    world_run_for(10000);
    stop_broker(C);
    start_broker(A);
    await_cluster();
    expect_http(201, A, "POST /topics/job/1", "new");
    expect_http(200, A, "POST /groups/g/take?wait=25", "");
}

/* B would wait a minute for each job that the coordinator C grants, and that its log no longer
 * accepts. */
SCENARIO(a_worker_does_not_wait_for_a_job_of_a_retired_stream)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    expect_http(200, A, "POST /groups/g?topic=job/%23&ordered_by=2", "");
    expect_http(201, C, "POST /topics/t?acks=3", "1");
    stop_broker(B);
    expect_http(201, C, "POST /topics/job/1?acks=2", "old");
    stop_broker(C);
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    start_broker(B);
    world_run_for(10000);
    stop_broker(A);
    machine_step_clock(C, -9 * (int64_t)DAY_MS);
    start_broker(C);
    await_cluster();
    expect_http(201, B, "POST /topics/job/1", "new");
    expect_text(
        member_of(expect_http(200, B, "POST /groups/g/take?wait=25", ""), "messages.0.body"),
        "new");
}

/* B hears of the retirement just before A returns with a backup that has the stream again. */
SCENARIO(a_stream_is_fetched_after_all_if_no_member_has_retired_it_any_more)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(2);
    expect_http(201, A, "POST /topics/t?acks=2", "1");
    stop_broker(B);
    expect_http(201, A, "POST /topics/u", "missed");
    disk_back_up(A);
    world_leap(8 * DAY_MS);
    world_run_for(20000);
    start_broker(B);
    world_run_for(10000);

    stop_broker(A);
    disk_restore(A, A);
    machine_step_clock(A, -8 * (int64_t)DAY_MS);
    start_broker(A);
    world_run_for(40000);
    expect_that(
        strstr(body_of(expect_http(200, B, "GET /topics/u?from=earliest&wait=0", "")), "missed"));
}

/* The coordinator B would give up on one stream after the other, and take 12 s for each. */
SCENARIO(records_of_several_retired_streams_are_awaited_together)
{
    const uint32_t writers[] = {E, D, A};
    open_cluster(5, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(5);
    for (uint32_t i = 0; i < 3; i++)
        expect_http(201, writers[i], "POST /topics/t?acks=5", "1");
    stop_broker(B);
    for (uint32_t i = 0; i < 3; i++) {
        expect_http(200, writers[i], text_of("POST /groups/g%u?topic=job/%%23", i), "");
        stop_broker(writers[i]);
    }
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    start_broker(B);
    world_run_for(10000);
    stop_broker(C);
    start_broker(A);
    await_cluster();
    expect_http(201, A, "POST /topics/job/1", "new");
    expect_http(200, A, "POST /groups/g0/take?wait=25", "");
}

/* The group would wait for ever for the lost job, and so would the later jobs of its key. */
SCENARIO(a_group_passes_over_an_open_job_of_a_retired_stream)
{
    open_cluster(1, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(1);
    expect_http(200, A, "POST /groups/g?topic=job/%23&ordered_by=2&retry=10ms", "");
    stop_broker(A);
    start_broker(A);
    expect_http(201, A, "POST /topics/job/1", "the first message of its stream");
    expect_http(200, A, "POST /groups/g/take?wait=10&hold=0", "");
    world_run_for(40000); /* the lease expires */
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    expect_http(201, A, "POST /topics/job/1", "new");
    expect_text(
        member_of(expect_http(200, A, "POST /groups/g/take?wait=10", ""), "messages.0.body"),
        "new");
}

/* A would not offer the reading, since its log has the message, but B's log no longer takes that.
 */
SCENARIO(readings_come_from_a_peer_that_still_has_a_retired_stream)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "readings", "10y");
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(2);
    expect_http(201, A, "POST /topics/t?acks=2", "{\"x\":5}");
    stop_broker(A);
    world_leap(8 * DAY_MS);
    world_run_for(20000);
    stop_broker(B);

    disk_erase_file(B, DISK_STATISTICS);
    start_broker(B);
    start_broker(A);
    world_run_for(20000);
    struct request *r = expect_http(200, B, "GET /query?q=SELECT+x+FROM+t", "");
    expect_text(member_of(r, "results.0.series.0.values.0.1"), "5");
    expect_text(member_of(r, "results.0.series.0.values.0.0"),
                member_of(expect_http(200, A, "GET /query?q=SELECT+x+FROM+t", ""),
                          "results.0.series.0.values.0.0"));
}

/* A would report B as ill for weeks, because B no longer announces a stream that A still keeps. */
SCENARIO(a_peer_with_a_shorter_retention_is_not_behind)
{
    open_cluster(2, false);
    machine_set_option(A, "retention", "30d");
    machine_set_option(B, "retention", "2d");
    start_cluster(2);
    expect_http(201, B, "POST /topics/t?acks=2", "1");
    world_leap(8 * DAY_MS);
    world_run_for(20000);
    stop_broker(B);
    start_broker(B);
    world_run_for(40000);
    expect_that(!strstr(body_of(expect_http(200, A, "GET /cluster", "")), ":\"behind\""));
    expect_text(stored(A, "t"), "1");
}

/* Only A has published, and keeps its messages for longer than B.  Returns the cursor after the
 * message. */
static const char *
start_unequal(const char *retention)
{
    open_cluster(2, false);
    machine_set_option(A, "retention", retention);
    machine_set_option(B, "retention", "2d");
    start_cluster(2);
    world_run_for(3000);
    return member_of(expect_http(201, A, "POST /topics/t?acks=2", "old"), "cursor");
}

static void
pass_days(uint64_t days)
{
    world_run_for(3000);
    world_leap(days * DAY_MS);
    world_run_for(70000);
}

/* Publishes first, so that the answer is never empty. */
static struct request *
read_from(uint32_t broker, const char *cursor)
{
    expect_http(201, broker, "POST /topics/t", "new");
    return expect_http(200, broker, text_of("GET /topics/t?from=%s&wait=0", cursor), "");
}

/* B would drop the stream from the cursor, and A would send all its messages again. */
static void
move_to_longer_retention(const char *retention)
{
    const char *cursor = start_unequal(retention);
    net_isolate(1 << B);
    machine_kill(B);
    start_broker(B);
    pass_days(8);
    cursor = member_of(read_from(B, cursor), "cursor");
    net_heal_all();
    await_cluster();
    expect_that(!strstr(body_of(read_from(A, cursor)), "\"old\""));
    expect_that(strstr(body_of(read_from(A, "earliest")), "\"old\""));
}

SCENARIO(a_reader_moves_to_a_longer_retention_without_repeats)
{
    move_to_longer_retention("30d");
}

SCENARIO(a_reader_moves_to_an_unlimited_retention_without_repeats)
{
    move_to_longer_retention("0");
}

/* The cursors would stay long for ever. */
SCENARIO(streams_retire_again_when_no_member_keeps_them)
{
    const char *cursor = start_unequal("0");
    pass_days(8);
    cursor = member_of(read_from(B, cursor), "cursor");
    stop_broker(A);
    machine_set_option(A, "retention", "2d");
    start_broker(A);
    pass_days(1);
    expect_that(strlen(member_of(read_from(B, cursor), "cursor")) < strlen(cursor));
}

/* B has retired the stream after a week.  If it then claimed the month of C, C would not fetch the
 * message from A. */
SCENARIO(an_early_retirement_does_not_end_a_stream_that_others_keep)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    stop_broker(C);
    expect_http(201, A, "POST /topics/t?acks=2", "1");
    expect_http(201, A, "POST /topics/t?acks=2", "2");
    stop_broker(A);
    pass_days(8);
    machine_set_option(A, "retention", "30d");
    machine_set_option(C, "retention", "30d");
    start_broker(C);
    world_run_for(5000);
    net_reset(B, C);
    world_run_for(5000);
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(stored(C, "t"), "1 2"));
}

static void
collect_bytes(void *text, struct str bytes)
{
    *(const char **)text = text_of("%s%.*s", *(const char **)text, STR_ARG(bytes));
}

static void
fail_on_close(void *text, enum line_end why)
{
    kit_fail("the reader's connection has ended (%d) after %s", (int)why, *(const char **)text);
}

/* A publishes behind a cut and retires its stream, so no log gets a gap.  The reader at B would not
 * learn that it has missed a message. */
static void
miss_end_of_stream(bool has_met_stream)
{
    static const struct line_events events = {.bytes = collect_bytes, .closed = fail_on_close};
    static const char              *text   = "";
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(2);
    world_run_for(3000);
    line_send(line_open(SITE_OUTSIDE, B, &events, &text),
              STR("{\"type\":\"subscribe\",\"topic\":\"t\",\"cursor\":\"earliest\"}\n"));
    expect_http(201, A, "POST /topics/t?acks=2", "read");
    net_isolate(1u << B);
    if (!has_met_stream) {
        stop_broker(A);
        start_broker(A);
    }
    const char *id = member_of(expect_http(201, A, "POST /topics/t", "missed"), "id");
    pass_days(8);
    text = "";
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    expect_that(strstr(text, "\"gap\"") && strstr(text, text_of("%.16s", id)));

    text = "";
    net_reset(A, B);
    expect_http(201, A, "POST /topics/t", "new");
    world_run_for(10000);
    expect_that(strstr(text, "\"new\"") && !strstr(text, "\"gap\""));
}

SCENARIO(a_reader_gets_a_gap_for_the_end_of_a_stream_that_retired_behind_a_cut)
{
    miss_end_of_stream(true);
}

SCENARIO(a_reader_gets_a_gap_for_a_whole_stream_that_retired_behind_a_cut)
{
    miss_end_of_stream(false);
}

/* Polls without publishing, and moves the cursor.  Returns the first gap as "FROM-TO", or "". */
static const char *
poll_gap(uint32_t broker, const char **cursor)
{
    struct request *r = http_begin(broker, text_of("GET /topics/t?from=%s&wait=0", *cursor), "");
    *cursor           = cursor_header_of(r);
    if (status_of(r) == 204 || strstr(body_of(r), "\"gaps\":[]"))
        return "";
    return text_of("%s-%s", member_of(r, "gaps.0.from"), member_of(r, "gaps.0.to"));
}

/* The reader has a later stamp than the missed message, and is away when B learns of it.  B would
 * take the stream for read, or report the gap at each poll, or to readers that began later. */
static void
return_after_end_of_stream(bool has_met_stream, bool restarts)
{
    start_unequal("2d");
    net_isolate(1u << B);
    if (!has_met_stream) {
        stop_broker(A);
        start_broker(A);
    }
    struct request *missed = expect_http(201, A, "POST /topics/t", "missed");
    const char     *seq = member_of(missed, "id") + 17, *informed = member_of(missed, "cursor");
    pass_days(8);
    stop_broker(B);
    start_broker(B);
    const char *away = member_of(read_from(B, "earliest"), "cursor");
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    const char *later = "latest", *twin = away;
    expect_text(poll_gap(B, &later), "");
    expect_text(poll_gap(B, &twin), text_of("%s-%s", seq, seq));
    if (restarts) {
        machine_kill(B);
        start_broker(B);
        await_cluster();
    }
    expect_text(poll_gap(B, &away), text_of("%s-%s", seq, seq));
    for (uint32_t i = 0; i < 3; i++) {
        uint32_t broker = i == 1 ? A : B;
        expect_text(poll_gap(broker, &away), "");
        expect_text(poll_gap(broker, &twin), "");
        expect_text(poll_gap(broker, &later), "");
        expect_text(poll_gap(broker, &informed), "");
    }
}

SCENARIO(a_returning_reader_gets_one_gap_for_the_end_of_a_retired_stream)
{
    return_after_end_of_stream(true, false);
}

SCENARIO(a_returning_reader_gets_one_gap_for_a_whole_retired_stream_after_a_crash)
{
    return_after_end_of_stream(false, true);
}

/* A new broker lacks all retired streams, and would report them to each reader that moves there. */
SCENARIO(a_new_broker_reports_no_gap_for_streams_that_retired_before_it)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_broker(A);
    expect_http(201, A, "POST /topics/t", "old");
    pass_days(8);
    const char *cursor = member_of(read_from(A, "earliest"), "cursor");
    net_isolate(1u << B);
    start_broker(B);
    for (int i = 0; i < 20; i++)
        hang_up(expect_http(201, B, "POST /topics/u", "raises the stamp"));
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    expect_text(poll_gap(B, &cursor), "");
}

/* A group has no gaps.  Its figures would hide a job that was lost on the other side. */
SCENARIO(a_group_counts_a_job_whose_stream_retired_behind_a_cut)
{
    start_unequal("2d");
    expect_http(200, A, "POST /groups/g?topic=job", "");
    net_isolate(1u << B);
    expect_http(201, A, "POST /topics/job", "missed");
    world_run_for(30000);
    pass_days(8);
    pass_days(8);
    net_heal_all();
    await_cluster();
    world_run_for(15000);
    expect_text(member_of(expect_http(200, B, "GET /groups/g", ""), "removed"), "1");
}

/* B would wait for the end of a stream that A still shows, and that C has told B to refuse. */
SCENARIO(a_cursor_is_covered_although_a_peer_still_has_a_retired_stream)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(3);
    expect_http(201, A, "POST /topics/t?acks=3", "1");
    stop_broker(B);
    const char *cursor = member_of(expect_http(201, A, "POST /topics/t?acks=2", "2"), "cursor");
    stop_broker(A);
    world_leap(8 * DAY_MS);
    world_run_for(20000);

    start_broker(B);
    world_run_for(10000);
    stop_broker(C);
    start_broker(A);
    await_cluster();
    expect_http(201, B, "POST /topics/t", "3");
    struct request *r =
        expect_http(200, B, text_of("GET /topics/t?covered=1&wait=5&cursor=%s", cursor), "");
    expect_text(member_of(r, "messages.0.body"), "3");
}

SCENARIOS_MAIN

/* B is supplied with a value whose stream has retired, so A reports no gap for it.  A session that
 * leaves B before B has caught up would never get that value. */
SCENARIO(a_session_that_leaves_a_returning_broker_gets_the_supplied_values)
{
    struct actor *cache[40];
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(2);
    for (int i = 0; i < 40; i++) {
        cache[i] = connects(B, "client=cache-%d expiry=4294967295", i);
        subscribes(cache[i], "filter=t qos=1");
        acknowledges(cache[i], true);
        disconnects(cache[i]);
    }
    stop_broker(B);
    expect_http(201, A, "POST /topics/t\nHearsay-Retain: 1", "value");
    stop_broker(A);
    start_broker(A);
    world_run_for(20000);
    world_leap(8 * DAY_MS);
    expect_within(600000, (world_run_for(1000), is_text(stored(A, "t"), "")));
    world_run_for(20000);
    for (int i = 0; i < 100; i++)
        expect_http(201, A, "POST /topics/other", text_of("%02000d", i));

    net_narrow(A, B, 100000);
    start_broker(B);
    for (int i = 0; i < 40; i++) {
        world_run_for(50);
        reconnects(cache[i], A, NULL);
    }
    world_run_for(20000);
    for (int i = 0; i < 40; i++)
        expect_that(strstr(payloads(cache[i]), "value") != NULL);
}

/* B has never had the value, so its clearing changes nothing there.  But a session that arrives
 * from A may still have that value. */
SCENARIO(a_session_that_moves_to_a_returning_broker_gets_a_supplied_clearing)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "2d");
    start_cluster(2);
    struct actor *cache = connects(A, "client=cache expiry=4294967295");
    subscribes(cache, "filter=t qos=1");
    stop_broker(B);
    expect_http(201, A, "POST /topics/t\nHearsay-Retain: 1", "value");
    accepts(cache, "payload=value");
    disconnects(cache);
    expect_http(201, A, "POST /topics/t\nHearsay-Retain: 1", "");
    expect_http(201, A, "POST /topics/other", "z");
    world_leap(3 * DAY_MS);
    expect_within(600000, (world_run_for(1000), is_text(stored(A, "other"), "")));

    start_broker(B);
    await_cluster();
    reconnects(cache, B, "present=1");
    accepts(cache, "topic=t payload=");
}
