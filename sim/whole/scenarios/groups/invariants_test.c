/* No job of a work group is skipped, repeated or lost without a word: groups that are created
 * twice, late results, rewinds, and dead letters that retention takes. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

enum { SETTLE_MS = 6000, MERGE_MS = 20000 };

static const char *
call(uint32_t broker, const char *request, const char *key)
{
    struct request *r = expect_http(200, broker, text_of("POST /groups/g%s", request), "");
    hang_up(r);
    return member_of(r, key);
}

static const char *
shown(uint32_t broker, const char *key)
{
    struct request *r = expect_http(200, broker, "GET /groups/g", "");
    hang_up(r);
    return member_of(r, key);
}

static void
post(uint32_t broker, const char *topic, const char *body)
{
    hang_up(expect_http(201, broker, text_of("POST /topics/%s", topic), body));
}

/* Takes up to `most` jobs one by one, finishes them, and returns their bodies. */
static const char *
work(uint32_t broker, uint32_t most)
{
    const char *jobs = "";
    for (; most > 0; most--) {
        struct request *r = http_begin(broker, "POST /groups/g/take?wait=10", "");
        if (status_of(r) != 200)
            break;
        hang_up(r);
        jobs = text_of("%s %s", jobs, member_of(r, "messages.0.body"));
        call(broker, text_of("/done?id=%s", member_of(r, "messages.0.id")), "settled");
    }
    return sorted(jobs);
}

static void
split(void)
{
    world_run_for(1000);
    net_isolate(1u << B);
    world_run_for(SETTLE_MS);
}

static void
meet(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(MERGE_MS);
}

/* The coordinator has no worker, so it does not read as far as the jobs of the other side. */
SCENARIO(jobs_that_the_other_side_has_finished_are_neither_waiting_nor_lost)
{
    start_cluster(2);
    call(A, "?topic=job", "new");
    post(A, "job", "1");
    split();
    post(B, "job", "2");
    post(A, "job", "3");
    post(A, "job", "4");
    expect_text(work(A, 9), "1 3 4");
    world_run_for(MERGE_MS);
    meet();
    expect_text(text_of("%s %s", shown(B, "backlog"), shown(B, "removed")), "1 0");
    expect_text(work(B, 9), "2");
}

/* ---- two creations ---- */

static void
create_on_both_sides(uint32_t first, uint32_t second)
{
    start_cluster(2);
    post(A, "job", "1");
    post(A, "job", "2");
    split();
    call(first, "?topic=job&start=earliest", "new");
    expect_text(work(first, 1), "1");
    post(second, "job", "3");
    call(second, "?topic=job", "new");
    post(second, "job", "4");
    post(second, "job", "5");
    expect_text(work(second, 1), "4");
    meet();
    stop_broker(B);
    start_broker(B);
    await_cluster();
    expect_text(work(A, 9), "2 3 5");
    expect_text(text_of("%s%s", shown(A, "removed"), shown(B, "warnings")), "0");
}

SCENARIO(the_jobs_that_a_later_start_has_skipped_run_and_no_others_again)
{
    create_on_both_sides(A, B);
}

SCENARIO(the_first_creation_also_counts_if_the_coordinator_has_made_it)
{
    create_on_both_sides(B, A);
}

SCENARIO(the_first_filters_stay_and_a_warning_says_so)
{
    start_cluster(2);
    split();
    call(A, "?topic=job", "new");
    call(B, "?topic=other", "new");
    post(B, "job", "1");
    post(B, "other", "2");
    expect_text(work(B, 9), "2");
    meet();
    expect_text(shown(B, "topic"), "job");
    expect_text(shown(A, "warnings.0.code"), "other_topics");
    expect_text(work(B, 9), "1");
}

SCENARIO(skipped_jobs_count_as_removed_behind_too_many_finished_ones)
{
    static char lines[2 * 1000 + 1];
    for (size_t i = 0; i < 1000; i++)
        memcpy(lines + 2 * i, "1\n", sizeof "1\n");
    start_cluster(2);
    split();
    call(A, "?topic=job", "new");
    post(B, "job", "skipped");
    call(B, "?topic=job", "new");
    struct actor *worker = connects(B, "client=worker");
    acknowledges(worker, true);
    subscribes(worker, "filter=$share/g/job qos=0");
    for (int i = 0; i < 11; i++)
        expect_http(200, B, "POST /topics/job\nContent-Type: application/x-ndjson", lines);
    world_run_for(MERGE_MS);
    while (!is_text(shown(B, "backlog"), "0"))
        world_run_for(SETTLE_MS);
    closes(worker);
    meet();
    expect_text(shown(A, "removed"), "1");
    expect_text(shown(A, "warnings.1.code"), "skipped");
    expect_text(work(A, 1), "");
}

SCENARIO(a_broker_from_an_old_backup_reopens_no_old_message)
{
    start_cluster(2);
    post(A, "job", "old");
    world_run_for(MERGE_MS);
    disk_back_up(B);
    post(A, "job", "older-than-the-group");
    world_run_for(MERGE_MS);
    call(A, "?topic=job&start=5s", "new");
    post(A, "job", "1");
    stop_broker(B);
    disk_restore(B, B);
    net_isolate(1u << B);
    start_broker(B);
    post(B, "job", "2");
    machine_step_clock(B, -3600000);
    call(B, "?topic=job&start=earliest", "new");
    post(B, "job", "3");
    machine_step_clock(B, 3600000);
    meet();
    expect_text(work(A, 9), "1 2 3");
}

/* When C catches up with B, it moves its start past the job. */
SCENARIO(a_start_that_was_moved_after_the_creation_skips_no_job_of_the_first)
{
    start_cluster(3);
    stop_broker(C);
    net_isolate(1u << A);
    net_isolate(1u << C);
    start_broker(C);
    call(C, "?topic=job", "new");
    call(A, "?topic=job&start=earliest", "new");
    post(B, "job", "1");
    net_heal_all();
    net_isolate(1u << A);
    world_run_for(MERGE_MS);
    meet();
    expect_text(work(A, 9), "1");
}

SCENARIO(another_order_of_the_second_creation_gets_a_warning)
{
    start_cluster(2);
    split();
    call(A, "?topic=job/%23", "new");
    call(B, "?topic=job/%23&ordered_by=2", "new");
    meet();
    expect_text(text_of("%s %s", shown(B, "ordered_by"), shown(A, "warnings.0.code")),
                "0 other_topics");
}

static void
expect_options_after(const char *second_options, const char *lease_and_attempts)
{
    start_cluster(2);
    split();
    call(A, "?topic=job&attempts=3", "new");
    for (int i = 0; i < 20; i++) /* B's definition will have the higher Lamport time */
        post(B, "other", "1");
    call(B, text_of("?topic=job%s", second_options), "new");
    meet();
    stop_broker(B);
    start_broker(B);
    await_cluster();
    for (uint32_t broker = A; broker <= B; broker++)
        expect_text(text_of("%s %s", shown(broker, "lease_ms"), shown(broker, "attempts")),
                    lease_and_attempts);
}

SCENARIO(two_creations_keep_the_options_that_each_has_named)
{
    expect_options_after("&lease=7s", "7000 3");
}

SCENARIO(a_second_creation_without_options_resets_none)
{
    expect_options_after("", "30000 3");
}

/* When B catches up, it moves the group's start to the end of A's log. */
static void
check_single_creation_behind(int64_t clock_step_ms)
{
    start_cluster(2);
    stop_broker(B);
    machine_step_clock(A, clock_step_ms);
    post(A, "job", "old");
    net_isolate(1u << B);
    start_broker(B);
    world_run_for(SETTLE_MS);
    call(B, "?topic=job", "new");
    post(A, "job", "1");
    post(B, "job", "2");
    post(B, "job", "3");
    expect_text(work(B, 1), "2");
    meet();
    expect_text(work(A, 9), "1 3");
    expect_text(text_of("%s%s", shown(A, "removed"), shown(B, "warnings")), "0");
}

SCENARIO(a_single_creation_at_a_broker_that_is_behind_skips_no_later_job)
{
    check_single_creation_behind(0);
}

SCENARIO(such_a_creation_skips_no_job_of_a_broker_whose_clock_is_slow)
{
    check_single_creation_behind(-3600000);
}

/* Only B knows that the job between its two starts is unfinished. */
SCENARIO(a_creator_that_crashes_after_moving_its_start_skips_no_job)
{
    start_cluster(2);
    stop_broker(B);
    net_isolate(1u << B);
    start_broker(B);
    world_run_for(SETTLE_MS);
    call(B, "?topic=job", "new");
    post(A, "job", "1");
    net_heal_all();
    while (is_text(stored(B, "job"), ""))
        world_run_for(10);
    world_run_for(100);
    machine_kill(B);
    start_broker(B);
    meet();
    expect_text(work(A, 9), "1");
}

/* Only B has the first creation's progress.  Without it, A would take so many skipped jobs for
 * finished ones. */
SCENARIO(a_merge_waits_for_the_progress_at_a_broker_with_a_slow_disk)
{
    enum { JOBS = 120 };
    start_cluster(3);
    net_isolate(1u << A);
    call(B, "?topic=job", "new");
    for (int i = 0; i < JOBS; i++)
        post(A, "job", "skipped");
    call(A, "?topic=job", "new");
    machine_kill(C);
    stop_broker(B);
    world_run_for(MERGE_MS);
    net_heal_all();
    disk_set_slow(B, 2600, 0);
    start_broker(B);
    world_run_for(2 * MERGE_MS);
    expect_text(shown(A, "backlog"), text_of("%d", JOBS));
}

/* Returns the request that finishes the job which a worker takes now. */
static const char *
take_for_later(uint32_t broker)
{
    struct request *take = expect_http(200, broker, "POST /groups/g/take?wait=10", "");
    return text_of("POST /groups/g/done?id=%s&lease_token=%s", member_of(take, "messages.0.id"),
                   member_of(take, "messages.0.lease_token"));
}

SCENARIO(a_done_counts_after_the_creations_have_merged)
{
    start_cluster(2);
    split();
    call(A, "?topic=job&lease=5m", "new");
    post(B, "job", "skipped");
    call(B, "?topic=job&lease=5m", "new");
    post(A, "job", "a");
    post(B, "job", "b");
    const char *at_a = take_for_later(A), *at_b = take_for_later(B);
    meet();
    expect_http(200, A, at_a, "");
    expect_http(200, B, at_b, "");
    expect_text(work(A, 9), "skipped");
}

/* ---- finished jobs ---- */

SCENARIO(a_new_coordinator_counts_no_finished_job_that_has_expired)
{
    start_cluster(2);
    call(A, "?topic=job", "new");
    for (int i = 0; i < 20; i++) {
        hang_up(expect_http(201, A, "POST /topics/job\nHearsay-Expire: 2s", "1"));
        expect_text(work(A, 1), "1");
    }
    machine_cut_power(B);
    world_run_for(MERGE_MS);
    expect_text(text_of("%s%s", shown(A, "removed"), shown(A, "warnings")), "0");
}

/* The store can count the jobs of a full segment in bulk, without naming them.  These are removed
 * after that, while the new process still waits for its peer. */
SCENARIO(finished_jobs_in_a_full_segment_are_not_lost_either)
{
    static char lines[2 * 1000 + 1];
    for (size_t i = 0; i < 1000; i++)
        memcpy(lines + 2 * i, "1\n", sizeof "1\n");
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "5s");
    start_cluster(2);
    net_isolate(1u << B);
    world_run_for(MERGE_MS);
    call(B, "?topic=job", "new");
    for (int i = 0; i < 20; i++) {
        post(B, "job", "1");
        expect_text(work(B, 1), "1");
    }
    for (int i = 0; i < 9; i++)
        expect_http(200, B, "POST /topics/other\nContent-Type: application/x-ndjson", lines);
    stop_broker(B);
    machine_start(B);
    world_run_for(MERGE_MS);
    expect_text(text_of("%s%s", shown(B, "removed"), shown(B, "warnings")), "0");
}

/* By the other brokers' clocks, the second job has expired before it arrives. */
SCENARIO(a_new_coordinator_does_not_count_a_lost_job_again)
{
    start_cluster(3);
    call(A, "?topic=job", "new");
    world_run_for(MERGE_MS);
    post(A, "job", "1");
    expect_text(work(B, 1), "1");
    http_begin(B, "POST /groups/g/take?wait=30", "");
    machine_step_clock(A, -3600000);
    hang_up(expect_http(201, A, "POST /topics/job\nHearsay-Expire: 8s", "2"));
    world_run_for(2000);
    expect_text(shown(B, "removed"), "1");
    machine_cut_power(C);
    world_run_for(MERGE_MS);
    expect_text(shown(B, "removed"), "1");
}

SCENARIO(a_late_done_counts_at_any_broker_unless_another_worker_has_the_job)
{
    start_cluster(2);
    call(A, "?topic=job&lease=1s&retry=0s", "new");
    for (uint32_t round = 0; round < 3; round++) {
        post(A, "job", "1");
        const char *done = take_for_later(A);
        world_run_for(3000);
        if (round == 2)
            expect_http(200, B, "POST /groups/g/take", "");
        expect_http(round == 2 ? 409 : 200, round % 2, done, "");
        expect_text(work(A, 1), round == 2 ? "1" : "");
    }
}

/* ---- what leaves a group ---- */

SCENARIO(a_rewind_says_how_many_unfinished_jobs_it_skips)
{
    start_cluster(2);
    call(A, "?topic=job", "new");
    for (int i = 0; i < 4; i++)
        post(A, "job", "old");
    work(A, 1);
    world_run_for(MERGE_MS);
    post(A, "job", "new");
    expect_text(call(A, "/preview-rewind?start=earliest", "skipped"), "0");
    expect_text(call(A, "/preview-rewind?start=latest", "skipped"), "4");
    expect_text(call(B, "/preview-rewind?start=10s", "skipped"), "3");
    expect_text(call(A, "/rewind?start=10s", "skipped"), "3");
    expect_text(work(A, 9), "new");
}

static void
make_dead_letter(void)
{
    post(A, "job", "1");
    call(A, text_of("/fail?final=1&id=%s", call(A, "/take", "messages.0.id")), "settled");
    world_run_for(1000);
}

static void
lose_dead_letters(bool has_ledger, bool has_alarm)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "self-alarms", "yes");
    machine_set_option(ALL_BROKERS, "retention", "3m");
    start_cluster(2);
    call(A, text_of("?topic=job&alarm_dead=%d", has_alarm), "new");
    if (has_ledger) {
        make_dead_letter();
        expect_text(call(A, "/retry-dead", "retried"), "1");
        expect_text(work(A, 1), "1");
    }
    make_dead_letter();
    make_dead_letter();
    world_run_for(120000);
    expect_that(!strstr(shown(A, "warnings"), "dead_retention"));
    world_run_for(45000);
    expect_that(strstr(shown(A, "warnings"), "dead_retention"));
    const char *alarms = body_of(expect_http(200, A, "GET /alarms", ""));
    expect_number(strstr(alarms, "dead_retention") != NULL, has_alarm);
    for (int i = 0; i < 2; i++) {
        world_run_for(90000);
        expect_text(text_of("%s %s %s%s", shown(A, "dead"), shown(A, "dead_removed"),
                            shown(A, "removed"), shown(A, "warnings")),
                    "0 2 0");
        stop_broker(B);
        start_broker(B);
    }
}

SCENARIO(dead_letters_get_a_warning_and_then_a_count_but_no_alarm)
{
    lose_dead_letters(false, false);
}

SCENARIO(dead_letters_after_a_retry_get_the_same_and_the_alarm_that_was_asked_for)
{
    lose_dead_letters(true, true);
}

SCENARIOS_MAIN
