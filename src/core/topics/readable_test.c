/* Tests of the topics that a client may read. */
#include "core/topics/readable.h"

#include "base/blob.h"
#include "tests/unit.h"

static struct filters *
make_rule(const char *filter)
{
    const struct str text = str_of(filter);
    return filters_new(&text, 1);
}

/* Broken if the rule for dollar topics opens the broker's own topics, or if it is ignored. */
static void
the_dollar_rule_leaves_out_reserved_names(void **state)
{
    static const char *const closed[] = {"$SYS/load", "$hearsay/records", "$share/g/t",
                                         "$CONTROL/users", "garage"};
    struct readable          r        = {.allowed = make_rule("kitchen/#")};
    (void)state;
    assert_false(readable_has(&r, STR("$app/state")));
    r.allows_dollar = true;
    assert_true(readable_has(&r, STR("$app/state")));
    assert_true(readable_has(&r, STR("kitchen/lamp")));
    for (size_t i = 0; i < sizeof closed / sizeof *closed; i++) {
        assert_false(readable_is_dollar_name(str_of(closed[i])));
        assert_false(readable_has(&r, str_of(closed[i])));
    }
    readable_drop(&r);
}

/* Broken if a user learns the names and units of a topic that the user may not read. */
static void
a_side_record_needs_the_right_to_its_subject(void **state)
{
    struct readable some = {.allowed = make_rule("kitchen/#"), .allows_dollar = true};
    struct readable all  = {.allowed = make_rule("#"), .allows_dollar = true};
    (void)state;
    assert_true(readable_has(&some, STR("$names/kitchen/lamp")));
    assert_true(readable_has(&some, STR("$imports/1/kitchen/lamp")));
    assert_false(readable_has(&some, STR("$names/garage")));
    assert_false(readable_has(&some, STR("$imports/1/garage")));

    /* A record without a subject may describe any topic. */
    assert_false(readable_has(&some, STR("$imports/1")));
    assert_true(readable_has(&all, STR("$imports/1")));
    assert_false(readable_has_widest_rule(NULL));

    all.allows_dollar = false;
    assert_false(readable_has(&all, STR("$names/kitchen/lamp")));
    readable_drop(&some);
    readable_drop(&all);
}

/* Broken if the state of an alarm shows a reading to a user who may not read it, or if a client's
 * own topic below "$alarms/" is taken for such a state. */
static void
the_state_of_an_alarm_has_the_rights_of_its_subject(void **state)
{
    struct readable r = {.allowed = make_rule("kitchen/#"), .alarms = make_rule("$alarms/hot/+/#")};
    (void)state;
    assert_true(readable_has(&r, STR("$alarms/hot/kitchen/oven")));
    assert_false(readable_has(&r, STR("$alarms/hot/garage")));
    assert_false(readable_has(&r, STR("$alarms/hot/")));
    assert_false(readable_has(&r, STR("$alarms/other/kitchen/oven")));
    readable_drop(&r);
}

/* Broken if a denied topic can be read as the state of an alarm, or as a dead letter of one. */
static void
a_deny_rule_covers_what_stems_from_its_topic(void **state)
{
    struct readable r = {0};
    (void)state;
    assert_true(readable_has(&r, STR("safe/code")));
    r.denied = make_rule("safe/#");
    assert_false(readable_has(&r, STR("safe/code")));
    assert_true(readable_has(&r, STR("$alarms/hot/safe/code")));

    r.alarms = make_rule("$alarms/hot/+/#");
    assert_true(readable_is_denied(&r, STR("$alarms/hot/safe/code")));
    assert_true(readable_is_denied(&r, STR("$dead/g/$alarms/hot/safe/code")));
    assert_false(readable_is_denied(&r, STR("$alarms/hot/kitchen")));
    assert_false(readable_is_denied(&r, STR("$alarms/other/safe/code")));
    assert_false(readable_is_denied(&r, STR("kitchen")));
    readable_drop(&r);
}

/* Broken if each reader leaks its rules, or frees rules that another thread still uses. */
static void
dropping_releases_one_reference_of_each_set(void **state)
{
    const size_t    before = blob_bytes_used();
    struct readable r      = {.allowed = make_rule("a/#"),
                              .denied  = make_rule("a/b"),
                              .alarms  = make_rule("$alarms/x/+/#")};
    struct readable copy   = r;
    (void)state;
    blob_keep(copy.allowed);
    blob_keep(copy.denied);
    blob_keep(copy.alarms);
    const size_t held = blob_bytes_used();
    readable_drop(&r);
    assert_int_equal(blob_bytes_used(), held);
    readable_drop(&copy);
    assert_int_equal(blob_bytes_used(), before);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_dollar_rule_leaves_out_reserved_names),
        cmocka_unit_test(a_side_record_needs_the_right_to_its_subject),
        cmocka_unit_test(the_state_of_an_alarm_has_the_rights_of_its_subject),
        cmocka_unit_test(a_deny_rule_covers_what_stems_from_its_topic),
        cmocka_unit_test(dropping_releases_one_reference_of_each_set),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
