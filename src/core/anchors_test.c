/* Broken if a wall clock that is set, or a full table, gives a message a wrong age. */
#include "core/anchors.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { STREAM = 5, NOON_MS = 43200000 };

static bool
add(struct anchors *all, uint64_t seq, int64_t wall_ms, int64_t age_ms, uint64_t now_ms)
{
    return anchors_add(all, (struct anchor){{STREAM, seq}, seq, {wall_ms}, age_ms, false},
                       (struct mono){now_ms});
}

static bool
add_bound(struct anchors *all, uint64_t seq, int64_t age_ms, uint64_t now_ms)
{
    return anchors_add(all, (struct anchor){{STREAM, seq}, seq, {0}, age_ms, true},
                       (struct mono){now_ms});
}

static void
assert_time(const struct anchors *all, uint64_t seq, int64_t wall_ms, int64_t ms, bool is_exact)
{
    struct anchored_time time =
        anchors_date(all, (struct mark){STREAM, seq}, (struct wall){wall_ms});
    assert_int_equal(time.ms, ms);
    assert_int_equal(time.is_exact, is_exact);
}

static void
each_message_is_dated_by_the_anchor_before_it(void **state)
{
    (void)state;
    struct anchors all = {0};
    assert_true(add(&all, 8, 0, 4000, 30000));
    assert_true(add(&all, 2, NOON_MS, 50000, 30000));
    assert_false(add(&all, 2, NOON_MS, 0, 30000));
    assert_time(&all, 1, NOON_MS, -20000, false);
    assert_time(&all, 7, NOON_MS + 5000, -15000, true);
    assert_time(&all, 9, 1000, 27000, true);
    assert_time(&all, 9, INT64_MIN, INT64_MAX, false);
    assert_int_equal(anchors_date(&all, (struct mark){STREAM + 1, 9}, (struct wall){0}).ms,
                     INT64_MAX);
    assert_int_equal(anchors_get(&all, 0, (struct mono){40000}).age_ms, 60000);
    anchors_fini(&all);
}

static void
the_earliest_bound_counts_until_the_age_is_known(void **state)
{
    (void)state;
    struct anchors all = {0};
    assert_true(add_bound(&all, 4, 0, 9000));
    assert_true(add_bound(&all, 6, 2000, 9000));
    assert_false(add_bound(&all, 6, 3000, 9000));
    assert_time(&all, 3, NOON_MS, 6000, false);
    assert_time(&all, 7, NOON_MS, INT64_MAX, false);
    assert_true(add(&all, 4, NOON_MS, 8000, 9000));
    assert_time(&all, 7, NOON_MS + 6000, 7000, true);
    anchors_fini(&all);
}

static bool
needs_anchor(const struct anchors *all, int64_t wall_ms, uint64_t now_ms)
{
    const struct batch batch = {.stream = STREAM, .first = 2, .wall = {wall_ms}};
    return anchors_are_outdated(all, &batch, (struct mono){now_ms});
}

static void
only_a_step_of_the_clock_or_an_hour_needs_a_new_anchor(void **state)
{
    (void)state;
    struct anchors all = {0};
    assert_true(needs_anchor(&all, NOON_MS, 1000));
    add(&all, 1, NOON_MS, 0, 1000);
    assert_false(needs_anchor(&all, NOON_MS + 500, 1500));
    assert_false(needs_anchor(&all, NOON_MS + 500 + ANCHOR_SLACK_MS, 1500));
    assert_true(needs_anchor(&all, NOON_MS + 501 + ANCHOR_SLACK_MS, 1500));
    assert_true(needs_anchor(&all, NOON_MS + 499, 1500));
    assert_true(needs_anchor(&all, NOON_MS + ANCHOR_RENEWAL_MS + 1, 1001 + ANCHOR_RENEWAL_MS));
    anchors_fini(&all);
}

/* Brokers would pass two anchors around for ever if each could push the other out. */
static void
a_dropped_anchor_is_never_news_again(void **state)
{
    (void)state;
    struct anchors all = {0};
    for (uint64_t seq = 1; seq <= ANCHORS_MAX + 1; seq++)
        assert_true(add(&all, seq, NOON_MS, 0, seq));
    assert_int_equal(all.count, ANCHORS_MAX);
    assert_false(add(&all, 1, NOON_MS, 0, 1000));
    assert_time(&all, 1, NOON_MS, 2, false);
    anchors_fini(&all);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_message_is_dated_by_the_anchor_before_it),
        cmocka_unit_test(the_earliest_bound_counts_until_the_age_is_known),
        cmocka_unit_test(only_a_step_of_the_clock_or_an_hour_needs_a_new_anchor),
        cmocka_unit_test(a_dropped_anchor_is_never_news_again),
    };
    return cmocka_run_group_tests_name("anchors", tests, NULL, NULL);
}
