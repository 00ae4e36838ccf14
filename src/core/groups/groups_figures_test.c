/* Tests how the dispatcher counts losses and dead letters, and what reaches its successor. */
#include "core/groups/groups_figures.h"
#include "tests/unit.h"

#include "core/groups/groups_letters.h"
#include "tests/group_kit.h"

#include <stdio.h>

enum { DISPATCHER, OTHER, WORKER = 7, NOW_MS = 10000000 };

static struct office o;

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
    office_run(&o);
    return 0;
}

static int
close_fixture(void **state)
{
    (void)state;
    office_close(&o);
    return 0;
}

/* Returns the status that the other broker has a second later. */
static const struct group_status *
await_status(void)
{
    o.now.ms += 1000;
    office_run(&o);
    return group_status(group(OTHER));
}

/* Applies a record of the group, such as "/figures", that a third broker has written. */
static void
apply_foreign(const char *suffix, uint64_t lamport, const char *body)
{
    struct buf key = {0};
    buf_sayf(&key, GROUP_RECORDS "%016llx%s", (unsigned long long)group_id(group(OTHER)), suffix);
    const struct record r = {
        .key = buf_str(&key), .body = str_of(body), .lamport = lamport, .mark = {9, lamport}};
    for (uint32_t i = 0; i < o.brokers; i++)
        groups_on_record(o.at[i], &r, o.now);
    buf_fini(&key);
}

/* Returns true if the review has stored the figures. */
static bool
review(struct group_review facts)
{
    struct buf headers = {0}, body = {0};
    facts.summary = group_summarize(group(DISPATCHER));
    if (!group_review(group(DISPATCHER), &facts, &headers, &body))
        return false;
    office_record(&o, &headers, &body);
    return true;
}

/* ---- losses ---- */

/* The dispatcher has read nothing, but a delta says that jobs 2 and 4 are done and 3 has failed. */
static void
learn_results_ahead(void)
{
    const unsigned long long stream = OFFICE_STREAM;
    char                     body[128];
    snprintf(body, sizeof body, "0 %llu 2 1 0 0 %llu 3 0 1 0 %llu 4 1 0 0 ", stream, stream,
             stream);
    apply_foreign("/9/0", 50, body);
}

/* The numbers are those of the first job that was counted, and the first that is left; 0: none. */
static void
pass_settled(uint64_t counted_seq, uint64_t left_seq)
{
    struct mark counted = job(counted_seq), left = job(left_seq);
    group_pass_settled(group(DISPATCHER),
                       &(struct vector){.at = &counted, .count = counted_seq > 0},
                       &(struct vector){.at = &left, .count = left_seq > 0});
}

/* Broken if a finished job that expires before a new dispatcher reads it counts as lost. */
static void
finished_jobs_that_expire_unread_are_not_lost(void **state)
{
    (void)state;
    assert_false(group_has_settled_ahead(group(DISPATCHER)));
    learn_results_ahead();
    assert_true(group_has_settled_ahead(group(DISPATCHER)));
    group_add_backlog(group(DISPATCHER), 5);
    pass_settled(1, 0);
    pass_settled(1, 0);
    assert_false(group_has_settled_ahead(group(DISPATCHER)));
    group_on_read_to_end(group(DISPATCHER));
    assert_int_equal(group_summarize(group(DISPATCHER)).removed, 3);
}

/* Broken if a finished job that was never counted, or is still in the log, hides a loss. */
static void
only_counted_jobs_that_have_left_the_log_are_passed(void **state)
{
    (void)state;
    learn_results_ahead();
    pass_settled(1, 0);                      /* nothing is counted yet */
    group_add_backlog(group(DISPATCHER), 2); /* jobs 3 and 4 */
    pass_settled(0, 0);
    pass_settled(3, 4);
    group_on_message(group(DISPATCHER), job(4), (struct wall){1}, STR("t"), 4);
    group_on_read_to_end(group(DISPATCHER));
    assert_int_equal(group_summarize(group(DISPATCHER)).removed, 1);
}

/* Broken if the expiry of a job that a worker holds or has finished counts as a loss. */
static void
a_job_is_safe_once_a_worker_has_it(void **state)
{
    (void)state;
    o.published = 3;
    office_work(&o, OTHER, WORKER, 1);
    group_wait(group(OTHER), WORKER, 1);
    office_run(&o);
    for (int second = 0; second < 12; second++) { /* a snapshot replaces the delta meanwhile */
        for (uint64_t seq = 1; seq <= 4; seq++)
            assert_int_equal(group_is_done_or_held(group(DISPATCHER), job(seq)), seq <= 2);
        await_status();
    }
}

/* Broken if the losses of the other side of a cut are missed or added twice, or if an old or
 * damaged record changes them. */
static void
the_newest_figures_of_another_dispatcher_count(void **state)
{
    const char whole[] = "0 9 8 8 0 0 0";
    (void)state;
    group_add_backlog(group(DISPATCHER), 2);
    group_on_read_to_end(group(DISPATCHER));
    assert_int_equal(await_status()->removed, 2);
    apply_foreign("/figures", 50, "0 9 5 5 0 0 0 ");
    assert_int_equal(await_status()->removed, 5);

    apply_foreign("/figures", 49, whole);
    for (size_t bytes = 0; bytes < strlen(whole); bytes++) {
        char cut[sizeof whole] = {0};
        apply_foreign("/figures", 51, memcpy(cut, whole, bytes));
    }
    apply_foreign("/figures", 52, "1 9 8 8 0 0 0 "); /* of another generation */
    assert_int_equal(await_status()->removed, 5);
}

/* Broken if the figures of a group that this broker does not know yet hide those of the others. */
static void
a_status_may_name_unknown_groups(void **state)
{
    const unsigned long long id   = group_id(group(OTHER));
    struct buf               text = {0};
    (void)state;
    buf_sayf(&text, "s 1 9 9 9 9 9 9 %llu 11 0 0 0 0 0 ", id);
    buf_sayf(&text, "+ 1 9 9 1 %llu 12 0 0 + 1 9 9 %llu 13 14 ", id, id);
    groups_on_frame(o.at[OTHER], &o.addr[DISPATCHER], buf_str(&text), o.now);
    buf_fini(&text);
    const struct group_status *status = group_status(group(OTHER));
    assert_int_equal(status->backlog, 11);
    assert_int_equal(status->retrying, 12);
    assert_false(status->is_counting);
    assert_int_equal(status->dead_removed, 13);
    assert_int_equal(status->newest_dead_ms, 14);
    assert_int_equal(groups_count(o.at[OTHER]), 1);
}

/* ---- dead letters ---- */

static void
add_letter(uint64_t seq, int64_t wall_ms)
{
    const struct entry letter = {.mark = {8, seq}, .wall = {wall_ms}, .topic = STR("$dead/g/t")};
    groups_on_letter(o.at[DISPATCHER], &letter, 1000 * seq);
}

/* The dispatcher finds one letter of this time. */
static void
count_one_letter(int64_t wall_ms)
{
    group_on_counted(group(DISPATCHER));
    groups_begin_letters(o.at[DISPATCHER]);
    add_letter(1, wall_ms);
    groups_end_letters(o.at[DISPATCHER]);
}

/* Broken if each new dead letter costs a record, or its count is not stored when that matters. */
static void
a_rising_count_of_letters_is_stored_only_before_a_loss_or_a_stop(void **state)
{
    (void)state;
    count_one_letter(NOW_MS);
    assert_false(review((struct group_review){.now = {NOW_MS}}));
    assert_true(review((struct group_review){.now = {NOW_MS}, .is_last = true}));
    add_letter(2, NOW_MS);
    assert_true(review((struct group_review){.now = {NOW_MS}, .is_letter_near_retention = true}));
    add_letter(3, NOW_MS);
    assert_true(review((struct group_review){.now = {NOW_MS + 60000}}));
    assert_false(review((struct group_review){.now = {NOW_MS + 60000}}));
}

/* Broken if a letter that retention takes during a change of the dispatcher goes unreported. */
static void
the_next_dispatcher_counts_a_vanished_letter_as_removed(void **state)
{
    (void)state;
    count_one_letter(NOW_MS);
    assert_true(review((struct group_review){.now = {NOW_MS}, .is_last = true}));

    struct groups      *next = o.at[OTHER];
    const struct addr   self = o.addr[OTHER];
    struct groups_view  view = {.now = o.now, .token = {2, self, 7}, .count = 1, .at = &self};
    struct group_action act;
    for (int second = 0; second < 3; second++, view.now.ms += 1000) {
        groups_turn(next, &view);
        for (; groups_next_action(next, &act); buf_fini(&act.text))
            groups_on_frame(next, &self, buf_str(&act.text), view.now);
        groups_begin_letters(next);
        groups_end_letters(next);
    }
    assert_int_equal(group_status(group(OTHER))->dead, 0);
    assert_int_equal(group_status(group(OTHER))->dead_removed, 1);
    assert_int_equal(group_status(group(OTHER))->newest_dead_ms, NOW_MS);
}

/* Broken if the warning about retention looks at another letter than the oldest. */
static void
the_oldest_letter_comes_with_its_retention(void **state)
{
    uint64_t rule_ms;
    (void)state;
    assert_int_equal(group_oldest_letter(group(DISPATCHER), &rule_ms).mark.stream, 0);
    groups_begin_letters(o.at[DISPATCHER]);
    add_letter(1, 500);
    add_letter(2, 300);
    add_letter(3, 400);
    groups_end_letters(o.at[DISPATCHER]);
    const struct group_job oldest = group_oldest_letter(group(DISPATCHER), &rule_ms);
    assert_int_equal(oldest.mark.seq, 2);
    assert_int_equal(oldest.published.ms, 300);
    assert_int_equal(rule_ms, 2000);
}

/* Broken if the name of a future ledger is not traced to its group, even when it is shortened. */
static void
a_ledger_name_leads_to_its_group(void **state)
{
    const struct group_definition made = {
        .name    = STR("a-name-that-is-so-long-that-the-suffix-does-not-fit-behind-it"),
        .filter  = STR("t"),
        .options = GROUP_DEFAULT_OPTIONS};
    struct buf headers = {0}, body = {0};
    (void)state;
    groups_define(o.at[OTHER], &made, &headers, &body);
    office_record(&o, &headers, &body);
    const struct group             *g     = groups_find(o.at[OTHER], made.name);
    const struct group_ledger_names names = group_name_ledger(g);
    assert_ptr_equal(groups_find_by_ledger_name(o.at[OTHER], str_of(names.name)), g);
    assert_ptr_equal(groups_find_by_ledger_name(o.at[OTHER], STR("g.dead")), group(OTHER));
    assert_null(groups_find_by_ledger_name(o.at[OTHER], STR("h.dead")));
    assert_null(groups_find_by_ledger_name(o.at[OTHER], STR("g")));
    assert_true(group_is_ledger_name(STR("h.dead")));
    assert_false(group_is_ledger_name(STR(".dead")));
    assert_false(group_is_ledger_name(STR("h.deadline")));
}

#define OFFICE_TEST(test) cmocka_unit_test_setup_teardown(test, office_fixture, close_fixture)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        OFFICE_TEST(finished_jobs_that_expire_unread_are_not_lost),
        OFFICE_TEST(only_counted_jobs_that_have_left_the_log_are_passed),
        OFFICE_TEST(a_job_is_safe_once_a_worker_has_it),
        OFFICE_TEST(the_newest_figures_of_another_dispatcher_count),
        OFFICE_TEST(a_status_may_name_unknown_groups),
        OFFICE_TEST(a_rising_count_of_letters_is_stored_only_before_a_loss_or_a_stop),
        OFFICE_TEST(the_next_dispatcher_counts_a_vanished_letter_as_removed),
        OFFICE_TEST(the_oldest_letter_comes_with_its_retention),
        OFFICE_TEST(a_ledger_name_leads_to_its_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
