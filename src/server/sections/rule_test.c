/* Tests how the rules of bridges are read, and how they rename topics. */
#include "server/sections/rule.h"

#include "tests/unit.h"

typedef bool mapper(const struct bridge_rule *rule, struct str name, struct buf *out);

/* `expected` is NULL if the rule has no new name for it. */
static void
expect_name(mapper *map, const char *text, const char *name, const char *expected)
{
    struct bridge_rule rule;
    struct buf         out;
    buf_init(&out, 0);
    assert_null(bridge_rule_parse(str_of(text), &rule));
    assert_int_equal(map(&rule, str_of(name), &out), expected != NULL);
    if (expected && !str_eq(buf_str(&out), str_of(expected)))
        fail_msg("%s makes %.*s of %s", text, STR_ARG(buf_str(&out)), name);
    buf_fini(&out);
}

static void
wildcards_carry_their_levels_over(void **state)
{
    (void)state;
    expect_name(bridge_rule_map, "a/#", "a/b/c", "a/b/c");
    expect_name(bridge_rule_map, "a->b", "a", "b");
    expect_name(bridge_rule_map, "# -> x/#", "/a", "x//a");
    expect_name(bridge_rule_map, "a/+/b/# -> +/x/y/#", "a/1/b/2/3", "1/x/y/2/3");
    expect_name(bridge_rule_map, "+/+/z -> x/+/+", "//z", "x//");
    expect_name(bridge_rule_map, "a/# -> x/#", "a", "x");
    expect_name(bridge_rule_map, "a/# -> x/#", "a/", "x/");
    expect_name(bridge_rule_map, "a/# -> $aws/#", "a/b", "$aws/b");
}

static void
a_wildcard_makes_no_empty_or_reserved_topic(void **state)
{
    (void)state;
    expect_name(bridge_rule_map, "a/# -> #", "a", NULL);
    expect_name(bridge_rule_map, "a/+ -> +", "a/", NULL);
    expect_name(bridge_rule_map, "a/# -> #", "a/$hearsay/records", NULL);
    expect_name(bridge_rule_map, "a/+/x -> +/x", "a/$SYS/x", NULL);
}

static void
a_filter_is_narrowed_and_renamed(void **state)
{
    (void)state;
    expect_name(bridge_rule_map_filter, "a/# -> x/#", "#", "x/#");
    expect_name(bridge_rule_map_filter, "a/# -> x/#", "+/b/+", "x/b/+");
    expect_name(bridge_rule_map_filter, "a/# -> x/#", "+", "x");
    expect_name(bridge_rule_map_filter, "+/b/+ -> +/+", "a/#", "a/+");
    expect_name(bridge_rule_map_filter, "a -> x", "a/#", "x");
    expect_name(bridge_rule_map_filter, "a/# -> x/#", "b/#", NULL);
}

static void
wrong_rules_are_refused(void **state)
{
    static const char *const wrong[] = {
        "",         "a ->",     "-> a",       "a -> b -> c",     "a, b",      "a/#/b",
        "a/# -> b", "+ -> +/+", "$hearsay/#", "# -> $hearsay/#", "$share/g/a"};
    struct bridge_rule rule;
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_non_null(bridge_rule_parse(str_of(wrong[i]), &rule));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wildcards_carry_their_levels_over),
        cmocka_unit_test(a_wildcard_makes_no_empty_or_reserved_topic),
        cmocka_unit_test(a_filter_is_narrowed_and_renamed),
        cmocka_unit_test(wrong_rules_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
