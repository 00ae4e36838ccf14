/* Tests of when a coordinator may act for the whole cluster: only when it has the records of all
 * other brokers. */
#include "core/groups/groups.h"

#include "tests/unit.h"

static const struct addr near[] = {{.family = 4, .port = 1}, {.family = 4, .port = 2}};
static uint64_t          on_disk;

static bool
has(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq <= on_disk;
}

/* Turns of one broker; how many reports it sent, which are carried out. */
static int
turn(struct groups *gs, struct groups *other, const struct groups_view *view)
{
    struct group_action a;
    int                 reports = 0;
    groups_turn(gs, view);
    while (groups_next_action(gs, &a)) {
        reports += str_starts(buf_str(&a.text), STR("r "));
        groups_on_frame(a.to.port == 1 ? gs : other, &near[0], buf_str(&a.text), view->now);
        buf_fini(&a.text);
    }
    return reports;
}

/* Broken if a new coordinator published again what the one before has just published. */
static void
a_coordinator_waits_for_the_records_of_others(void **state)
{
    struct groups *old      = groups_new(&near[1], 2, 2, has, NULL);
    struct groups *new      = groups_new(&near[0], 1, 1, has, NULL);
    struct groups_view view = {
        .now = {1000}, .token = {1, near[0], 5}, .count = 2, .at = near, .is_asked = true};
    struct group_action a;
    (void)state;
    turn(new, old, &view);
    turn(new, old, &view);
    assert_false(groups_is_informed_leader(new)); /* the other one said nothing yet */

    groups_require_record(old, (struct mark){7, 3});
    view.holds_back = true;
    groups_turn(old, &view);
    assert_false(groups_next_action(old, &a));
    view.holds_back = false;
    groups_turn(old, &view);
    assert_true(groups_next_action(old, &a));
    groups_on_frame(new, &near[1], buf_str(&a.text), view.now);
    buf_fini(&a.text);
    assert_false(groups_is_informed_leader(new)); /* it counts on a record that is not here */
    on_disk = 3;
    turn(new, old, &view);
    assert_true(groups_is_informed_leader(new));
    assert_false(groups_is_informed_leader(old));

    view.now.ms += 5000;
    view.is_asked = false;
    assert_int_equal(turn(new, old, &view), 0);
    groups_free(old);
    groups_free(new);
}

/* What a coordinator says to the other one; false: nothing. */
static bool
asks(struct groups *coordinator, const struct groups_view *view, struct buf *text)
{
    struct group_action a;
    bool                any = false;
    groups_turn(coordinator, view);
    while (groups_next_action(coordinator, &a)) {
        if (a.to.port == 1)
            groups_on_frame(coordinator, &near[0], buf_str(&a.text), view->now);
        else if (str_starts(buf_str(&a.text), STR("a ")))
            any = buf_add(text, buf_str(&a.text)) == ERR_OK;
        buf_fini(&a.text);
    }
    return any;
}

/* Broken if nothing was handed out, or published later, while one broker had no records of it, such
 * as one whose disk is full. */
static void
who_has_no_records_says_so(void **state)
{
    struct groups     *leads = groups_new(&near[0], 1, 1, has, NULL);
    struct groups     *empty = groups_new(&near[1], 2, 2, has, NULL);
    struct groups_view view  = {
         .now = {1000}, .token = {1, near[0], 5}, .count = 2, .at = near, .is_asked = true};
    struct group_action a;
    struct buf          text;
    (void)state;
    buf_init(&text, 0);
    assert_true(asks(leads, &view, &text)); /* that is lost on its way */
    view.now.ms += 1000;
    assert_false(asks(leads, &view, &text));
    view.now.ms += 1000;
    assert_true(asks(leads, &view, &text));
    assert_false(groups_is_informed_leader(leads) || groups_is_report_owed(empty));

    groups_on_frame(empty, &near[0], buf_str(&text), view.now);
    assert_true(groups_is_report_owed(empty));
    view.is_asked = groups_is_report_owed(empty);
    groups_turn(empty, &view);
    assert_true(groups_next_action(empty, &a));
    groups_on_frame(leads, &near[1], buf_str(&a.text), view.now);
    buf_fini(&a.text);
    assert_true(groups_is_informed_leader(leads));
    assert_false(groups_is_report_owed(empty));
    buf_fini(&text);
    groups_free(empty);
    groups_free(leads);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_coordinator_waits_for_the_records_of_others),
        cmocka_unit_test(who_has_no_records_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
