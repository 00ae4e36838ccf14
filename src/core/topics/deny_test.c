#include "core/topics/deny.h"

#include "base/blob.h"
#include "core/topics/filter.h"
#include "tests/unit.h"

/* Broken when a denied topic can be read by way of a wider filter, or as a dead letter. */
static void
rules_deny_topics_and_their_copies(void **state)
{
    enum extent { NONE, SOME, ALL };
    static const struct {
        const char *filter;
        enum extent denied;
    } cases[] = {
        {"a", NONE},
        {"a/open/#", NONE},
        {"a/secret", ALL},
        {"a/secret/+", ALL},
        {"a/#", SOME},
        {"+/secret", SOME},
        {"$SYS/x", ALL},
        {"+/x", NONE},
        {"$dead/g/a/open", NONE},
        {"$dead/+/b/#", NONE},
        {"$dead/g/a/secret/1", ALL},
        {"$again/h/$dead/g/a/secret", ALL},
        {"$dead/g", ALL},
        {"$dead/#", SOME},
        {"$dead/g/#", SOME},
        {"$dead/g/+/x", SOME},
        {"$names/a/open", NONE},
        {"$names/a/secret", ALL},
        {"$names/#", SOME},
        {"$imports/1/a/open/#", NONE},
        {"$imports/1/a/secret", ALL},
        {"$imports/1", ALL},
        {"$imports/+/a/#", SOME},
        {"$dead/g/$names/a/secret", ALL},
    };
    struct filters *rules = filters_new((struct str[]){STR("a/secret/#"), STR("$SYS/x")}, 2);
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct str filter = str_of(cases[i].filter);
        assert_int_equal(deny_find_covering(rules, filter) != NULL, cases[i].denied == ALL);
        assert_int_equal(deny_find_overlapping(rules, filter) != NULL, cases[i].denied != NONE);
        assert_null(deny_find_covering(NULL, filter));
        if (filter_is_literal(filter))
            assert_int_equal(deny_matches(rules, filter), cases[i].denied == ALL);
    }
    assert_false(deny_matches(NULL, STR("$dead/g")));
    blob_drop(rules);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rules_deny_topics_and_their_copies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
