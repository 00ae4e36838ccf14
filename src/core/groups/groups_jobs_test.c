/* Tests what an operator sees of single jobs, the orders that change them, and the rates. */
#include "core/groups/groups_jobs.h"
#include "tests/unit.h"

#include "core/groups/groups_handover.h"
#include "core/groups/groups_letters.h"
#include "core/groups/groups_rates.h"
#include "tests/group_kit.h"

enum { DISPATCHER, HOLDER, WORKER = 7, MINUTE_MS = 60000 };

static struct office o;
static struct buf    answers;

static struct group *
group(uint32_t broker)
{
    return office_group(&o, broker);
}

static struct mark
job(uint64_t seq)
{
    return (struct mark){OFFICE_STREAM, seq};
}

static int
office_fixture(void **state)
{
    (void)state;
    office_open(&o, 2);
    return 0;
}

static int
close_fixture(void **state)
{
    (void)state;
    office_close(&o);
    buf_fini(&answers);
    return 0;
}

static void
redefine(struct group_definition made)
{
    struct buf headers = {0}, body = {0};
    made.name   = STR("g");
    made.filter = STR("t");
    groups_define(o.at[DISPATCHER], &made, &headers, &body);
    office_record(&o, &headers, &body);
}

static void
run_after(uint64_t ms)
{
    o.now = mono_after(o.now, ms);
    office_run(&o);
}

static void
publish(uint64_t count)
{
    for (o.published += count; o.read < o.published; o.read++)
        group_on_message(group(DISPATCHER), job(o.read + 1), (struct wall){1}, STR("t"), 0);
}

/* Returns the number of jobs that the worker gets. */
static uint32_t
take(uint32_t broker, const char *name, uint32_t want)
{
    o.gives = 0;
    group_wait(group(broker), WORKER, want);
    groups_name_worker(o.at[broker], WORKER, str_of(name));
    office_run(&o);
    return o.gives;
}

/* A failed job is retried a minute later. */
static void
settle(uint32_t broker, uint64_t seq, enum group_end end, const char *reason)
{
    const struct group_ending how = {end, MINUTE_MS, reason};
    assert_int_equal(group_settle(group(broker), job(seq), &how, o.now), ERR_OK);
}

/* Returns the joined answers of both brokers, which are valid until the next question. */
static struct str
ask(struct str question)
{
    buf_reset(&answers);
    group_answer_question(group(DISPATCHER), question, STR("north"), o.now, &answers);
    group_answer_question(group(HOLDER), question, STR("south"), o.now, &answers);
    return buf_str(&answers);
}

static struct str
ask_about_job(const char *kind, uint64_t seq)
{
    struct buf question = {0};
    buf_append(&question, str_of(kind));
    group_ask_about_job(&question, job(seq));
    const struct str text = ask(buf_str(&question));
    buf_fini(&question);
    return text;
}

static struct job_progress
progress_at(uint32_t broker, uint64_t seq)
{
    return group_job_progress(group(broker), job(seq), (struct wall){1}, o.now);
}

/* ---- progress ---- */

/* Job 1 is done, 2 has failed, 3 is put off, 4 is leased at the holder, and 5 is waiting. */
static void
put_jobs_in_all_states(void)
{
    publish(5);
    assert_int_equal(take(HOLDER, "ann", 4), 4);
    settle(HOLDER, 1, GROUP_DONE, NULL);
    settle(HOLDER, 2, GROUP_FAILED, "no luck");
    settle(HOLDER, 3, GROUP_LATER, NULL);
    office_run(&o);
}

/* Broken if a broker shows a job in another state than the records and its own leases say. */
static void
each_broker_knows_the_progress_of_a_job(void **state)
{
    (void)state;
    put_jobs_in_all_states();
    for (uint32_t i = DISPATCHER; i <= HOLDER; i++) {
        assert_int_equal(progress_at(i, 1).state, JOB_SETTLED);
        assert_int_equal(progress_at(i, 2).state, JOB_RETRYING);
        assert_int_equal(progress_at(i, 2).failures, 1);
        assert_int_equal(progress_at(i, 2).not_before.ms, o.now.ms + MINUTE_MS);
        assert_int_equal(progress_at(i, 3).state, JOB_RETRYING);
        assert_int_equal(progress_at(i, 3).failures, 0);
        assert_int_equal(progress_at(i, 4).state, i == HOLDER ? JOB_LEASED : JOB_WAITING);
        assert_int_equal(progress_at(i, 5).state, JOB_WAITING);
    }
    run_after(MINUTE_MS);
    assert_int_equal(progress_at(HOLDER, 1).state, JOB_SETTLED);
    assert_int_equal(progress_at(HOLDER, 2).state, JOB_RETRYING);
    assert_int_equal(progress_at(HOLDER, 3).state, JOB_WAITING);
}

static uint64_t
allow_a_minute(const void *ctx, uint64_t worker)
{
    (void)ctx;
    (void)worker;
    return MINUTE_MS;
}

/* Broken if a job looks free while the worker of a stopped broker may still be working on it. */
static void
a_job_that_was_handed_over_is_leased(void **state)
{
    (void)state;
    put_jobs_in_all_states();
    groups_hand_over(o.at[HOLDER], allow_a_minute, NULL, o.now);
    office_run(&o);
    assert_int_equal(progress_at(DISPATCHER, 4).state, JOB_LEASED);
}

/* Broken if a job that the group will never hand out is shown as waiting. */
static void
jobs_before_the_start_are_settled(void **state)
{
    struct mark last = job(3);
    (void)state;
    redefine((struct group_definition){
        .options = GROUP_DEFAULT_OPTIONS, .start = &(struct vector){0}, .since = {500}});
    assert_int_equal(group_job_progress(group(HOLDER), job(1), (struct wall){499}, o.now).state,
                     JOB_SETTLED);
    assert_int_equal(group_job_progress(group(HOLDER), job(2), (struct wall){500}, o.now).state,
                     JOB_WAITING);

    redefine((struct group_definition){.options = GROUP_DEFAULT_OPTIONS,
                                       .start   = &(struct vector){.at = &last, .count = 1}});
    assert_int_equal(vector_seq(group_skipped_at_start(group(HOLDER)), OFFICE_STREAM), 3);
    assert_int_equal(progress_at(HOLDER, 3).state, JOB_SETTLED);
    assert_int_equal(progress_at(HOLDER, 4).state, JOB_WAITING);
}

/* Broken if a list of jobs lacks the leases of other brokers, or names a job twice. */
static void
a_copy_of_the_progress_has_the_leases_of_all_brokers(void **state)
{
    static const enum job_state expected[] = {JOB_SETTLED, JOB_RETRYING, JOB_RETRYING,
                                              JOB_LEASED,  JOB_WAITING,  JOB_WAITING};
    struct group_progress       p;
    (void)state;
    group_copy_progress(group(DISPATCHER), STR(""), o.now, &p);
    assert_int_equal(p.count, 0);
    group_progress_fini(&p);
    assert_int_equal(group_progress_state(&p, job(1)), JOB_WAITING);

    put_jobs_in_all_states();
    run_after(10000); /* the dispatcher's snapshot covers the finished job */
    group_copy_progress(group(DISPATCHER), ask(STR(GROUP_ASK_LEASES)), o.now, &p);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(group_progress_state(&p, job(i + 1)), expected[i]);
    assert_int_equal(p.count, 4);
    for (size_t i = 0; i < p.count; i++)
        assert_int_equal(p.at[i].mark.seq, i + 2);
    group_progress_fini(&p);
}

/* ---- orders ---- */

/* Broken if a cancelled job is handed out, or takes its successor with it. */
static void
a_cancelled_job_is_done_at_all_brokers(void **state)
{
    (void)state;
    publish(3);
    group_cancel_job(group(HOLDER), job(2));
    assert_false(group_is_done(group(HOLDER), job(2)));
    office_run(&o);
    assert_true(group_is_done(group(DISPATCHER), job(2)));
    assert_int_equal(take(HOLDER, "ann", 3), 2);
    assert_int_equal(o.given[0].seq, 1);
    assert_int_equal(o.given[1].seq, 3);
}

/* Broken if a cancellation lets two jobs with the same ordering key run at once, or if the job is
 * still listed as leased. */
static void
a_cancelled_job_blocks_its_key_until_the_worker_answers(void **state)
{
    struct group_definition ordered = {.options = GROUP_DEFAULT_OPTIONS};
    struct group_progress   p;
    (void)state;
    ordered.options.ordered_by = 1;
    redefine(ordered);
    office_run(&o);
    publish(2);
    assert_int_equal(take(HOLDER, "ann", 1), 1);
    group_cancel_job(group(DISPATCHER), job(1));
    assert_int_equal(take(DISPATCHER, "bob", 1), 0);

    group_copy_progress(group(DISPATCHER), ask(STR(GROUP_ASK_LEASES)), o.now, &p);
    assert_int_equal(group_progress_state(&p, job(1)), JOB_SETTLED);
    group_progress_fini(&p);

    assert_int_equal(group_settle(group(HOLDER), job(1), &(struct group_ending){0}, o.now),
                     ERR_STALE);
    office_run(&o);
    assert_int_equal(o.gives, 1);
    assert_int_equal(o.given[0].seq, 2);
}

/* Broken if cancellations far ahead of the dispatcher can make snapshots grow without a limit. */
static void
cancellations_ahead_of_the_dispatcher_are_limited(void **state)
{
    (void)state;
    publish(2);
    assert_true(group_may_cancel(group(DISPATCHER), GROUP_DONE_AHEAD_MAX));
    group_cancel_job(group(DISPATCHER), job(1000));
    office_run(&o);
    assert_false(group_may_cancel(group(DISPATCHER), GROUP_DONE_AHEAD_MAX));
    assert_true(group_may_cancel(group(DISPATCHER), GROUP_DONE_AHEAD_MAX - 1));
}

/* Broken if "retry now" waits for the delay, or resets the count of attempts. */
static void
a_retry_order_ends_the_delay(void **state)
{
    (void)state;
    publish(1);
    assert_int_equal(take(HOLDER, "ann", 1), 1);
    settle(HOLDER, 1, GROUP_FAILED, "no luck");
    assert_int_equal(take(HOLDER, "ann", 1), 0);
    group_retry_job_now(group(HOLDER), job(99));
    assert_false(group_is_write_due(group(HOLDER), o.now));

    group_retry_job_now(group(DISPATCHER), job(1));
    office_run(&o);
    assert_true(group_is_leased_to(group(HOLDER), job(1), WORKER, 2));
}

/* ---- questions ---- */

static void
assert_next_attempt(struct str *text, struct job_attempt expected)
{
    struct job_attempt a;
    assert_true(group_next_attempt(text, &a));
    assert_int_equal(mark_compare(a.mark, expected.mark), 0);
    assert_int_equal(a.has_failed, expected.has_failed);
    assert_int_equal(a.number, expected.number);
    assert_int_equal(a.ago_ms, expected.ago_ms);
    assert_int_equal(a.left_ms, expected.left_ms);
    assert_true(str_eq(a.broker, expected.broker));
    assert_true(str_eq(a.worker, expected.worker));
    assert_true(str_eq(a.reason, expected.reason));
}

/* Broken if an operator cannot see which worker has a job, or why the last attempt has failed. */
static void
the_brokers_tell_the_running_and_the_failed_attempt(void **state)
{
    (void)state;
    publish(1);
    take(HOLDER, "ann", 1);
    settle(HOLDER, 1, GROUP_FAILED, "error 5 of 7");
    office_run(&o);
    run_after(MINUTE_MS);
    take(DISPATCHER, "bob", 1);
    run_after(400);

    struct str text = ask_about_job(GROUP_ASK_ATTEMPTS, 1);
    assert_next_attempt(&text, (struct job_attempt){job(1), false, 2, 400, 29600, STR("north"),
                                                    STR("bob"), STR("")});
    assert_next_attempt(&text, (struct job_attempt){job(1), true, 1, MINUTE_MS + 400, 0,
                                                    STR("south"), STR("ann"), STR("error 5 of 7")});
    assert_false(group_next_attempt(&text, &(struct job_attempt){0}));
    assert_int_equal(ask_about_job(GROUP_ASK_ATTEMPTS, 2).n, 0);
    assert_int_equal(ask_about_job("? ", 1).n, 0);
}

/* Broken if a second take over one connection renames the worker of the earlier lease. */
static void
a_lease_keeps_the_name_of_its_take(void **state)
{
    struct job_attempt a;
    (void)state;
    publish(2);
    take(HOLDER, "ann", 1);
    take(HOLDER, "bob", 1);
    for (uint64_t seq = 1; seq <= 2; seq++) {
        struct str text = ask_about_job(GROUP_ASK_ATTEMPTS, seq);
        assert_true(group_next_attempt(&text, &a));
        assert_true(str_eq(a.worker, seq == 1 ? STR("ann") : STR("bob")));
    }
}

/* Broken if an answer that was cut short is read beyond its end. */
static void
a_truncated_answer_has_no_attempt(void **state)
{
    (void)state;
    put_jobs_in_all_states();
    const struct str whole = ask_about_job(GROUP_ASK_ATTEMPTS, 2);
    for (size_t bytes = 0; bytes <= whole.n; bytes++) {
        struct str text = str_cut(whole, 0, bytes);
        assert_int_equal(group_next_attempt(&text, &(struct job_attempt){0}), bytes == whole.n);
    }
}

static bool
awaits_disk(const char *kind, uint64_t seq)
{
    struct buf question = {0};
    buf_append(&question, str_of(kind));
    group_ask_about_job(&question, job(99));
    group_ask_about_job(&question, job(seq));
    const bool awaits = group_question_awaits_disk(group(HOLDER), buf_str(&question));
    buf_fini(&question);
    return awaits;
}

/* Broken if an outcome is told before it is stored, or a running job holds up the answer. */
static void
only_a_question_about_outcomes_waits_for_the_disk(void **state)
{
    (void)state;
    publish(2);
    take(HOLDER, "ann", 2);
    settle(HOLDER, 1, GROUP_FAILED, NULL);
    assert_true(awaits_disk(GROUP_ASK_OUTCOMES, 1));
    assert_false(awaits_disk(GROUP_ASK_OUTCOMES, 2));
    assert_false(awaits_disk(GROUP_ASK_ATTEMPTS, 1));
    office_run(&o);
    assert_false(awaits_disk(GROUP_ASK_OUTCOMES, 1));
    struct str text = ask_about_job(GROUP_ASK_OUTCOMES, 1);
    assert_next_attempt(
        &text, (struct job_attempt){job(1), true, 1, 0, 0, STR("south"), STR("ann"), STR("")});
}

/* Broken if the reasons of failed jobs take memory without a limit, or the newest are dropped. */
static void
the_oldest_reason_is_forgotten(void **state)
{
    (void)state;
    publish(GROUP_FAILURES_MAX + 1);
    for (uint64_t failed = 0; failed <= GROUP_FAILURES_MAX; failed += o.gives) {
        assert_int_not_equal(take(HOLDER, "ann", OFFICE_GIVEN_MAX), 0);
        for (uint32_t i = 0; i < o.gives; i++)
            settle(HOLDER, o.given[i].seq, GROUP_FAILED, "no luck");
        office_run(&o);
    }
    assert_int_equal(ask_about_job(GROUP_ASK_ATTEMPTS, 1).n, 0);
    assert_int_not_equal(ask_about_job(GROUP_ASK_ATTEMPTS, 2).n, 0);
    assert_int_not_equal(ask_about_job(GROUP_ASK_ATTEMPTS, GROUP_FAILURES_MAX + 1).n, 0);
}

/* ---- rates ---- */

/* Returns the sums of the step that is `age` steps older than the running one. */
static struct group_rate
sum_step(struct str text, uint32_t age)
{
    struct group_rate step[GROUP_RATE_STEPS] = {0};
    group_sum_rates(text, step);
    return step[GROUP_RATE_STEPS - 1 - age];
}

static void
assert_step(uint32_t age, uint32_t backlog, uint32_t finished, uint32_t failed)
{
    const struct group_rate step = sum_step(ask(STR(GROUP_ASK_RATES)), age);
    assert_true(step.has_backlog);
    assert_int_equal(step.backlog, backlog);
    assert_int_equal(step.finished, finished);
    assert_int_equal(step.failed, failed);
}

/* Broken if a chart lacks a broker's results, adds up the backlog that all brokers share, or shows
 * a step again an hour later. */
static void
a_chart_adds_the_results_of_all_brokers(void **state)
{
    (void)state;
    office_run(&o);
    assert_int_equal(ask(STR(GROUP_ASK_RATES)).n, 0);
    group_add_backlog(group(DISPATCHER), 5);
    group_on_counted(group(DISPATCHER));
    groups_begin_letters(o.at[DISPATCHER]);
    groups_end_letters(o.at[DISPATCHER]);
    put_jobs_in_all_states();
    office_work(&o, DISPATCHER, WORKER, 1);
    office_run(&o);
    run_after(1000);
    assert_int_equal(group_results_of(group(HOLDER)).finished, 1);
    assert_int_equal(group_results_of(group(HOLDER)).failed, 1);
    assert_int_equal(group_results_of(group(DISPATCHER)).failed, 0);
    assert_step(0, 3, 2, 1);

    settle(HOLDER, 4, GROUP_DONE, NULL);
    office_run(&o);
    run_after(GROUP_RATE_STEP_MS);
    assert_step(1, 3, 2, 1);
    assert_step(0, 2, 1, 0);

    run_after((uint64_t)(GROUP_RATE_STEPS - 1) * GROUP_RATE_STEP_MS);
    assert_step(GROUP_RATE_STEPS - 1, 2, 1, 0);
    assert_step(0, 2, 0, 0);
    assert_false(sum_step(ask(STR(GROUP_ASK_RATES)), 1).has_backlog);
}

/* Broken if a damaged answer is counted, is written outside the chart, or makes a sum wrap. */
static void
a_chart_ignores_malformed_answers(void **state)
{
    const struct str whole = STR("0 1 5 6 7");
    (void)state;
    for (size_t bytes = 0; bytes <= whole.n; bytes++)
        assert_int_equal(sum_step(str_cut(whole, 0, bytes), 0).finished, bytes == whole.n ? 6 : 0);
    assert_int_equal(sum_step(STR("360 1 5 6 7 0 1 5 6 7 "), 0).finished, 0);
    assert_int_equal(sum_step(STR("0 0 0 4294967295 0 0 0 0 2 0 "), 0).finished, UINT32_MAX);
}

#define OFFICE_TEST(test) cmocka_unit_test_setup_teardown(test, office_fixture, close_fixture)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        OFFICE_TEST(each_broker_knows_the_progress_of_a_job),
        OFFICE_TEST(a_job_that_was_handed_over_is_leased),
        OFFICE_TEST(jobs_before_the_start_are_settled),
        OFFICE_TEST(a_copy_of_the_progress_has_the_leases_of_all_brokers),
        OFFICE_TEST(a_cancelled_job_is_done_at_all_brokers),
        OFFICE_TEST(a_cancelled_job_blocks_its_key_until_the_worker_answers),
        OFFICE_TEST(cancellations_ahead_of_the_dispatcher_are_limited),
        OFFICE_TEST(a_retry_order_ends_the_delay),
        OFFICE_TEST(the_brokers_tell_the_running_and_the_failed_attempt),
        OFFICE_TEST(a_lease_keeps_the_name_of_its_take),
        OFFICE_TEST(a_truncated_answer_has_no_attempt),
        OFFICE_TEST(only_a_question_about_outcomes_waits_for_the_disk),
        OFFICE_TEST(the_oldest_reason_is_forgotten),
        OFFICE_TEST(a_chart_adds_the_results_of_all_brokers),
        OFFICE_TEST(a_chart_ignores_malformed_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
