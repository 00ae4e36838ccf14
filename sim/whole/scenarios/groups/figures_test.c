/* The figures and alarms of work groups, and retries of their dead letters.  The last broker of a
 * cluster is its coordinator. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

#include <stdlib.h>
#include <string.h>

enum { MINUTE_MS = 60000, SETTLE_MS = 6000 };

/* Makes the group "g" for the topics "job/#".  `options` are further parameters, each after "&". */
static void
start_with_group(uint32_t brokers, const char *retention, const char *options)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "self-alarms", "yes");
    machine_set_option(ALL_BROKERS, "retention", retention);
    start_cluster(brokers);
    expect_http(200, A, text_of("POST /groups/g?topic=job/%%23%s", options), "");
    world_run_for(SETTLE_MS);
}

static void
add_jobs(const char *topic, size_t count)
{
    static char lines[2 * 1000 + 1];
    for (size_t i = 0; i < count; i++)
        memcpy(lines + 2 * i, "1\n", sizeof "1\n");
    expect_http(200, A, text_of("POST /topics/%s\nContent-Type: application/x-ndjson", topic),
                lines);
}

/* Takes one job, and settles it with a call such as "fail?delay=1h". */
static struct request *
settle_next(uint32_t broker, const char *call)
{
    struct request *take = expect_http(200, broker, "POST /groups/g/take?wait=20", "");
    hang_up(expect_http(200, broker,
                        text_of("POST /groups/g/%s&id=%s", call, member_of(take, "messages.0.id")),
                        ""));
    return take;
}

static const char *
shown(uint32_t broker, const char *key)
{
    struct request *r = expect_http(200, broker, "GET /groups", "");
    hang_up(r);
    return member_of(r,
                     text_of("groups.%d.%s", !is_text(member_of(r, "groups.0.group"), "g"), key));
}

static const char *
figures(uint32_t broker)
{
    world_run_for(SETTLE_MS);
    return text_of("waiting=%s retrying=%s dead=%s removed=%s", shown(broker, "waiting"),
                   shown(broker, "retrying"), shown(broker, "dead"), shown(broker, "removed"));
}

static bool
is_alarm_on(const char *warning)
{
    world_run_for(SETTLE_MS + 4000);
    return strstr(body_of(expect_http(200, A, "GET /alarms", "")), text_of("group/g/%s", warning));
}

static void
restart_broker(uint32_t broker)
{
    stop_broker(broker);
    start_broker(broker);
    await_cluster();
}

static const char *
retry(uint32_t broker)
{
    return member_of(expect_http(200, broker, "POST /groups/g/retry-dead", ""), "retried");
}

/* ---- figures ---- */

SCENARIO(all_brokers_have_the_same_figures_also_after_restarts)
{
    start_with_group(2, "30d", "&attempts=2");
    add_jobs("job/x", 2);
    settle_next(A, "fail?delay=1h");
    settle_next(A, "fail?delay=0s");
    settle_next(B, "fail?delay=0s");
    world_run_for(15000);
    add_jobs("job/x", 5);
    const char *oldest = shown(A, "oldest");
    for (uint32_t i = 0; i < 3; i++) {
        for (uint32_t broker = A; broker <= B; broker++) {
            expect_text(figures(broker), "waiting=5 retrying=1 dead=1 removed=0");
            expect_text(shown(broker, "oldest"), oldest);
        }
        restart_broker(i % 2);
    }
    expect_that(!is_alarm_on(""));
    int64_t commits = read_metric(B, "commit_groups_total");
    world_run_for(2 * (uint64_t)MINUTE_MS);
    expect_number(read_metric(B, "commit_groups_total"), commits);
}

SCENARIO(a_loss_is_announced_and_then_counted_once_without_any_worker)
{
    start_with_group(2, "3m", "");
    add_jobs("job/x", 1000);
    add_jobs("other", 30);
    world_run_for(130000);
    add_jobs("job/x", 3);
    expect_that(!is_alarm_on(""));
    expect_that(is_alarm_on("retention"));
    world_run_for(50000);
    expect_text(figures(A), "waiting=3 retrying=0 dead=0 removed=1000");
    expect_that(is_alarm_on("lost") && !is_alarm_on("retention"));
    restart_broker(B);
    expect_text(figures(A), "waiting=3 retrying=0 dead=0 removed=1000");
    for (int i = 0; i < 3; i++)
        settle_next(A, "done?");
    expect_text(figures(B), "waiting=0 retrying=0 dead=0 removed=1000");
    expect_text(query(A, "SELECT count(*) FROM log WHERE topic GLOB '$alarms/*/lost'"), "1");
}

/* After a partition, the old coordinator would count the expired jobs of the other side as lost,
 * because their results arrive later than they do. */
SCENARIO(jobs_that_were_done_behind_a_cut_are_not_lost)
{
    start_with_group(2, "30d", "");
    net_isolate(1u << B);
    expect_http(201, A, "POST /topics/job/x\nHearsay-Expire: 7s", "1");
    for (int i = 0; i < 3; i++)
        add_jobs("other", 1000);
    settle_next(A, "done?");
    world_run_for(14000);
    net_heal_all();
    net_narrow(A, B, 10000);
    await_cluster();
    expect_text(figures(B), "waiting=0 retrying=0 dead=0 removed=0");
    expect_that(!is_alarm_on("lost"));
}

SCENARIO(jobs_that_were_read_ahead_are_not_lost_twice)
{
    start_with_group(1, "1m", "");
    add_jobs("job/x", 100);
    restart_broker(A);
    world_run_for(75000);
    add_jobs("job/x", 50);
    expect_text(figures(A), "waiting=50 retrying=0 dead=0 removed=100");
    settle_next(A, "done?");
    expect_text(figures(A), "waiting=49 retrying=0 dead=0 removed=100");
}

/* Broken if a lost job that is still open hides one of the later losses. */
SCENARIO(losses_before_and_during_a_restart_add_up)
{
    start_with_group(1, "3m", "");
    add_jobs("job/x", 100);
    world_run_for(4 * MINUTE_MS);
    add_jobs("job/x", 50);
    world_run_for(70000);
    expect_text(figures(A), "waiting=50 retrying=0 dead=0 removed=100");
    expect_http(200, A, "DELETE /topics/job/x", "");
    restart_broker(A);
    expect_text(figures(A), "waiting=0 retrying=0 dead=0 removed=150");
}

SCENARIO(jobs_that_are_gone_before_a_new_process_counts_them_are_lost)
{
    start_with_group(1, "30d", "");
    add_jobs("job/x", 100);
    world_run_for(SETTLE_MS);
    add_jobs("job/x", 1);
    world_run_for(70000);
    add_jobs("other", 1);
    machine_set_option(A, "retention", "30s");
    restart_broker(A);
    expect_text(figures(A), "waiting=0 retrying=0 dead=0 removed=101");
}

SCENARIO(rules_and_deletions_take_jobs_from_the_middle_and_dead_letters)
{
    start_with_group(1, "30d", "&attempts=1");
    add_jobs("job/secret", 1);
    settle_next(A, "fail?");
    add_jobs("job/x", 2);
    add_jobs("job/secret", 4);
    add_jobs("job/few", 10);
    expect_text(figures(A), "waiting=16 retrying=0 dead=1 removed=0");
    expect_http(200, A, "DELETE /topics/job/secret", "");
    expect_text(figures(A), "waiting=12 retrying=0 dead=0 removed=4");
    machine_set_option(A, "tail-bytes", "0");
    machine_set_sections(A, "[topic \"job/few\"]\nkeep = 1\n");
    restart_broker(A);
    world_run_for(50000);
    expect_text(figures(A), "waiting=3 retrying=0 dead=0 removed=13");
}

/* ---- alarms ---- */

SCENARIO(a_group_gets_the_alarms_that_it_asks_for)
{
    start_with_group(2, "30d", "&attempts=1&alarm_dead=1&alarm_after=30s");
    expect_http(400, A, "POST /groups/g?alarm_dead=2", "");
    expect_http(400, A, "POST /groups/g?alarm_after=soon", "");
    restart_broker(B);
    add_jobs("job/x", 2);
    settle_next(A, "fail?");
    expect_that(is_alarm_on("dead") && !is_alarm_on("late"));
    expect_text(retry(A), "1");
    expect_that(!is_alarm_on("dead") && is_alarm_on("late"));
    expect_http(200, A, "POST /groups/g?alarm_after=0", "");
    expect_that(!is_alarm_on(""));
    expect_text(shown(B, "alarm_dead"), "true");
    expect_http(200, A, "DELETE /groups/g", "");
    expect_http(200, A, "POST /groups/g?topic=job/%23", "");
    expect_text(shown(A, "alarm_dead"), "");
}

/* Publishes a message at both brokers, and returns how many messages and records they have made. */
static uint64_t
count_written(void)
{
    uint64_t sum = 0;
    for (uint32_t broker = A; broker <= B; broker++) {
        const char *id = member_of(expect_http(201, broker, "POST /topics/other", "1"), "id");
        sum += strtoull(strchr(id, '-') + 1, NULL, 10);
    }
    return sum;
}

/* Broken if an option or a warning makes the brokers write records without end. */
SCENARIO(a_group_with_every_option_comes_to_rest)
{
    start_with_group(2, "30d",
                     "&lease=5s&retry=2s&attempts=1&in_flight=9&per_worker=3&ordered_by=2"
                     "&alarm_dead=1&alarm_after=5s");
    expect_that(count_written() < 100);
    add_jobs("job/x", 2);
    settle_next(A, "fail?");
    expect_http(200, B, "POST /groups/g?lease=6s&alarm_after=6s", "");
    expect_http(200, B, "POST /groups/g/pause", "");
    world_run_for(3 * MINUTE_MS);
    uint64_t before = count_written();
    world_run_for(3 * MINUTE_MS);
    expect_that(count_written() == before + 2);
}

static uint32_t heartbeats;

static struct web_answer
count_heartbeat(const struct web_request *request)
{
    (void)request;
    heartbeats++;
    return (struct web_answer){.status = 200};
}

SCENARIO(a_group_at_its_limit_raises_the_alarm_and_the_heartbeat_goes_on)
{
    start_with_group(1, "30d", "&ordered_by=2&lease=1h");
    for (int i = 0; i < 11; i++)
        add_jobs("job/x", 1000);
    expect_that(!is_alarm_on(""));
    settle_next(A, "fail?delay=1h");
    expect_that(is_alarm_on("limit"));
    web_set_handler(count_heartbeat);
    machine_set_option(A, "heartbeat-url", "http://web/");
    machine_reload(A);
    expect_within(PATIENCE_MS, heartbeats > 0);
}

/* ---- retries ---- */

SCENARIO(two_retries_at_once_send_each_letter_once)
{
    start_with_group(2, "30d", "");
    add_jobs("$dead/g/job/x", 700);
    expect_text(figures(A), "waiting=0 retrying=0 dead=700 removed=0");
    struct request *other = http_begin(B, "POST /groups/g/retry-dead", "");
    retry(A);
    expect_number(status_of(other), 200);
    restart_broker(B);
    expect_text(retry(B), "0");
    expect_text(figures(A), "waiting=700 retrying=0 dead=0 removed=0");
    expect_http(404, A, "POST /groups/h/retry-dead", "");
}

SCENARIO(a_retry_leaves_the_letters_that_die_meanwhile)
{
    start_with_group(1, "30d", "&attempts=1");
    add_jobs("job/x", 1);
    settle_next(A, "fail?");
    world_run_for(1000);
    struct request *first = http_begin(A, "POST /groups/g/retry-dead", "");
    settle_next(A, "fail?");
    expect_text(member_of(first, "retried"), "1");
    expect_text(figures(A), "waiting=0 retrying=0 dead=1 removed=0");
    expect_text(retry(A), "1");
}

SCENARIO(a_new_group_gets_neither_the_figures_nor_the_jobs_of_its_namesake)
{
    start_with_group(1, "30d", "");
    add_jobs("job/x", 2);
    add_jobs("$dead/g/new", 1);
    settle_next(A, "fail?final=1");
    expect_text(figures(A), "waiting=1 retrying=0 dead=2 removed=0");
    expect_http(200, A, "DELETE /groups/g", "");
    expect_http(200, A, "POST /groups/g?topic=new", "");
    expect_text(shown(A, "waiting"), "0");
    struct request *answer = expect_http(200, A, "POST /groups/g/retry-dead", "");
    expect_text(member_of(answer, "retried"), "1");
    expect_text(member_of(answer, "skipped"), "1");
    expect_text(figures(A), "waiting=1 retrying=0 dead=0 removed=0");
}

SCENARIO(a_job_with_the_deepest_topic_comes_back)
{
    const char *topic = "job";
    for (int i = 1; i < 32; i++)
        topic = text_of("%s/x", topic);
    start_with_group(1, "30d", "&attempts=1");
    add_jobs(topic, 1);
    for (int i = 0; i < 3; i++) {
        expect_text(member_of(settle_next(A, "fail?"), "messages.0.topic"), topic);
        world_run_for(1000);
        expect_text(retry(A), "1");
    }
}

/* Publishes a job that dies twice, and then waits for its third run. */
static void
retry_one_job_twice(const char *topic)
{
    add_jobs(topic, 1);
    for (int i = 0; i < 2; i++) {
        settle_next(A, "fail?final=1");
        world_run_for(i == 0 ? 50000 : 1000);
        expect_text(retry(A), "1");
    }
}

static void
expect_one_run_after_rewind(const char *start)
{
    expect_http(200, A, text_of("POST /groups/g/rewind?start=%s", start), "");
    expect_text(figures(A), "waiting=1 retrying=0 dead=0 removed=0");
    settle_next(A, "done?");
    expect_text(figures(A), "waiting=0 retrying=0 dead=0 removed=0");
}

SCENARIO(a_rewind_runs_a_retried_job_once)
{
    start_with_group(1, "30d", "");
    retry_one_job_twice("job/x");
    expect_one_run_after_rewind("20s");
    for (int i = 0; i < 9; i++) /* the store can count a full segment without reading it */
        add_jobs("other", 1000);
    restart_broker(A);
    expect_one_run_after_rewind("earliest");
}

SCENARIO(a_rewind_runs_the_copy_of_a_job_that_retention_has_taken)
{
    start_with_group(1, "2m", "");
    retry_one_job_twice("job/x");
    world_run_for(95000);
    expect_one_run_after_rewind("earliest");
}

SCENARIOS_MAIN
