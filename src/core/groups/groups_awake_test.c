/* The groups that a turn skips, and those that have ended. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

#include <stdio.h>

enum { MANY = 30 };

static struct groups     *gs;
static const struct addr  self = {.family = 4, .port = 1};
static struct groups_view view;
static uint64_t           lamport;
static uint32_t           gives;
static char               last_report;

static bool
has_record(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static struct group *
define_group(int number, bool ends)
{
    char       name[16];
    struct buf headers, body;
    snprintf(name, sizeof name, "g%d", number);
    const struct group_definition made = {
        .name = str_of(name), .filter = STR("t"), .options = {60000, 100, 2, 10}, .ends = ends};
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(gs, &made, &headers, &body);
    lamport++;
    struct record r = {.body = buf_str(&body), .lamport = lamport, .mark = {7, lamport}};
    assert_int_equal(record_of(buf_str(&headers), &r.key), RECORD_PUT);
    groups_on_record(gs, &r, view.now);
    buf_fini(&headers);
    buf_fini(&body);
    return groups_find(gs, made.name);
}

/* Runs a few turns, and returns the number of groups that are awake afterwards. */
static uint32_t
run_turns(void)
{
    struct group_action act;
    uint32_t            count = 0;
    for (int i = 0; i < 6; i++) {
        groups_turn(gs, &view);
        for (; groups_next_action(gs, &act); buf_fini(&act.text)) {
            struct str text = buf_str(&act.text);
            gives += act.kind == GROUP_GIVE;
            if (str_starts(text, STR("r ")) || str_starts(text, STR("n ")))
                last_report = (char)text.p[0];
            if (act.kind == GROUP_SEND)
                groups_on_frame(gs, &self, text, view.now);
        }
        groups_let_sleep(gs);
    }
    for (struct group *g = NULL; (g = groups_next_awake(gs, g));)
        count++;
    return count;
}

static void
open_groups(void)
{
    gs   = groups_new(&self, 100, 1, has_record, NULL);
    view = (struct groups_view){.now = {5000}, .token = {1, self, 6}, .count = 1, .at = &self};
    for (int i = 0; i < MANY; i++)
        define_group(i, false);
}

/* Broken if each turn looks at all groups, or skips one that has something to do. */
static void
only_idle_groups_sleep(void **state)
{
    const struct mark job = {8, 1};
    (void)state;
    open_groups();
    struct group *g = groups_find(gs, STR("g20"));
    groups_let_sleep(gs);
    view.is_token_doubtful = true;
    assert_int_equal(run_turns(), MANY);
    view.is_token_doubtful = false;
    assert_int_equal(run_turns(), GROUPS_FEW);

    group_wait(g, 11, 1);
    groups_let_sleep(gs);
    groups_let_sleep(gs);
    assert_true(group_is_awake(g)); /* its report is still due */
    assert_int_equal(run_turns(), GROUPS_FEW);
    assert_int_equal(last_report, 'n');
    group_on_message(g, job, (struct wall){1}, STR("t"), 1);
    assert_int_equal(run_turns(), GROUPS_FEW);
    assert_int_equal(gives, 1);
    assert_int_equal(group_settle(g, job, &(struct group_ending){.end = GROUP_DONE}, view.now),
                     ERR_OK);
    assert_int_equal(run_turns(), GROUPS_FEW + 1); /* nobody writes the result */
    groups_wake_all(gs);
    assert_true(group_is_awake(groups_find(gs, STR("g21"))));
    groups_free(gs);
}

/* Broken if short reports keep a full disk from the dispatcher, or go to an older release. */
static void
some_reports_list_all_groups(void **state)
{
    (void)state;
    open_groups();
    struct group *g = groups_find(gs, STR("g20"));
    group_wait(g, 11, 1);
    run_turns();
    assert_int_equal(g->counts[0].capacity, 1);
    view.is_full = true;
    run_turns();
    assert_int_equal(g->counts[0].capacity, 0);
    group_wait(g, 12, 1);
    run_turns();
    assert_int_equal(g->counts[0].capacity, 0);
    view.has_older = true;
    group_cancel_wait(g, 12);
    run_turns();
    assert_int_equal(last_report, 'r');
    groups_free(gs);
}

/* Broken if removed groups stay in memory, or come back into it with their old records. */
static void
ended_groups_shrink_to_tombstones(void **state)
{
    const struct record end = {
        .key = STR("group/5"), .mark = {9, 1}, .lamport = 1, .body = STR("1 0 1 1 1 1 0 0 old t")};
    struct record progress = {.key = STR("group/5/1"), .body = STR("0 0 ")};
    (void)state;
    open_groups();
    for (int i = 1; i < MANY; i++)
        assert_null(define_group(i, true));
    assert_int_equal(run_turns(), 1);
    assert_true(groups_forget_gone(gs, mono_after(view.now, GROUP_KEPT_MS - 1)));
    assert_int_equal(gs->by_id.count, MANY);
    assert_false(groups_forget_gone(gs, mono_after(view.now, GROUP_KEPT_MS)));
    groups_on_record(gs, &end, gs->now);
    assert_int_equal(groups_ended_id(gs, &end), 5);
    assert_int_equal(groups_ended_id(gs, &progress), 5);
    progress.body = STR("1 0 "); /* of the next group with that name */
    assert_int_equal(groups_ended_id(gs, &progress), 0);
    assert_int_equal(gs->by_id.count, 1);
    assert_int_equal(define_group(1, false)->generation, GROUP_SERIES_LENGTH);
    groups_free(gs);
}

/* Broken if a group counts against itself, against another user, or after its end. */
static void
only_other_groups_count_for_the_limits(void **state)
{
    char key[GROUP_KEY_BYTES];
    (void)state;
    open_groups();
    groups_reserve(gs, STR("g1"), 7, view.now);
    groups_reserve(gs, STR("new"), 9, view.now);
    struct group_counts counts = groups_count_others(gs, STR("g1"), 7, view.now);
    assert_int_equal(counts.all, MANY);
    assert_int_equal(counts.owned, 0);
    assert_int_equal(groups_count_others(gs, STR("g1"), 0, view.now).owned, 0);
    assert_int_equal(groups_count_others(gs, STR("new"), 9, view.now).all, MANY);
    define_group(1, true);
    define_group(1, false); /* by an administrator */
    assert_int_equal(groups_count_others(gs, STR("new"), 7, view.now).owned, 0);
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx", (unsigned long long)hash64(STR("new")));
    const struct record end = {
        .key = str_of(key), .mark = {9, 1}, .lamport = 1, .body = STR("1 0 1 1 1 1 0 0 new t")};
    groups_on_record(gs, &end, view.now);
    assert_int_equal(groups_count_others(gs, STR("other"), 9, view.now).all, MANY);
    groups_free(gs);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_idle_groups_sleep),
        cmocka_unit_test(some_reports_list_all_groups),
        cmocka_unit_test(ended_groups_shrink_to_tombstones),
        cmocka_unit_test(only_other_groups_count_for_the_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
