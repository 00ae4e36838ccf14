/* The filters to which a bridge subscribes.  If this fails, messages are stored twice or missed. */
#include "bridge/filters.h"

#include "tests/unit.h"

enum { RULES_MAX = 8 };

/* Both texts are lists with commas.  A filter that gets an identifier ends with '*'. */
static void
expect_filters(const char *written, enum filters_merge merge, const char *expected)
{
    struct bridge_rule    at[RULES_MAX];
    struct bridge_rules   rules = {.at = at};
    struct bridge_filters all;
    struct buf            text = {0};
    for (struct str list = str_of(written), item; str_next_item(&list, &item);)
        assert_null(bridge_rule_parse(item, &at[rules.count++]));
    bridge_filters_choose(&all, &rules, merge);
    for (const struct bridge_filter *f = all.at; f < all.at + all.count; f++)
        buf_sayf(&text, "%s%.*s %u%s", f > all.at ? ", " : "", STR_ARG(buf_str(&f->text)), f->qos,
                 f->id != 0 ? "*" : "");
    if (!str_eq(buf_str(&text), str_of(expected)))
        fail_msg("%s became %.*s", written, STR_ARG(buf_str(&text)));
    buf_fini(&text);
    bridge_filters_free(&all);
}

static void
a_wider_filter_stands_for_those_that_it_covers(void **state)
{
    (void)state;
    expect_filters("a/b qos=1, a/# qos=0, b", MERGE_COVERED, "a/# 1, b 2");
    expect_filters("a qos=0, a/b/c qos=0, a/# qos=0", MERGE_COVERED, "a/# 0");
    expect_filters("#, $aws/#", MERGE_OVERLAPPING, "# 2, $aws/# 2");
    expect_filters("a/b, a/#", MERGE_NOTHING, "a/b 2*, a/# 2*");
}

static void
overlapping_filters_get_identifiers_or_are_joined(void **state)
{
    (void)state;
    expect_filters("a/+/x, a/b/#, c", MERGE_COVERED, "a/+/x 2*, a/b/# 2*, c 2");
    expect_filters("a/+/x, a/b/#", MERGE_OVERLAPPING, "a/+/# 2");
    expect_filters("a/+, +/b/#", MERGE_OVERLAPPING, "+/+/# 2");
    expect_filters("x/c/z, x/+/y, x/b/+", MERGE_OVERLAPPING, "x/+/+ 2");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wider_filter_stands_for_those_that_it_covers),
        cmocka_unit_test(overlapping_filters_get_identifiers_or_are_joined),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
