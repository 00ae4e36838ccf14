/* Broken if a shared section with a new option can be stored while a member would not know it. */
#include "server/sections/reconciler.h"
#include "automation/sharing/records.h"

#include <stdio.h>

#include "tests/unit.h"

/* A release cannot change, so this list never grows. */
static const char options_of_0_4_0[] =
    " alarm:topic alarm:when alarm:until alarm:for alarm:silent alarm:field alarm:repeat"
    " alarm:message republish:topic republish:when republish:body republish:every"
    " republish:changed republish:by republish:level republish:retain hook:topic hook:url"
    " hook:method hook:when hook:body hook:format hook:content-type hook:secret-file hook:header"
    " hook:header-file hook:ca-file hook:start hook:parallel hook:ordered-by hook:batch hook:wait"
    " hook:timeout hook:attempts hook:retry hook:reject-status ";

static void
each_shared_option_names_its_first_release(void **state)
{
    uint32_t checked = 0;
    (void)state;
    for (const struct section_module *const *m = section_modules; *m; m++)
        for (const struct section_option *o = (*m)->options; o && o->name; o++, checked++) {
            char word[128];
            snprintf(word, sizeof word, " %s:%s ", (*m)->kind, o->name);
            if (strstr(options_of_0_4_0, word) ? o->since != RELEASE_0_4_0
                                               : o->since <= RELEASE_0_4_0)
                fail_msg("the option%sneeds the right .since from releases.def", word);
        }
    assert_true(checked >= 36);
}

static const char *
find_newest_option(const char *text)
{
    static const struct section_option options[] = {
        {"topic", .since = RELEASE_0_4_0},
        {"colour", .since = RELEASE_0_5_0},
        {"when", .since = RELEASE_0_4_0},
        {0},
    };
    struct config_sections all     = {0};
    struct buf             problem = {0};
    assert_int_equal(shared_parse(str_of(text), &all, &problem), ERR_OK);
    const struct section_option *newest = config_section_newest_option(all.at[0], options);
    config_sections_free(&all);
    return newest ? newest->name : "";
}

static void
a_section_needs_the_release_of_its_newest_option(void **state)
{
    (void)state;
    assert_string_equal(find_newest_option("[alarm a]\n"), "");
    assert_string_equal(find_newest_option("[alarm a]\ntopic = t\nwhen = 1\n"), "topic");
    assert_string_equal(find_newest_option("[alarm a]\ntopic = t\nColour = red\nwhen = 1\n"),
                        "colour");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_shared_option_names_its_first_release),
        cmocka_unit_test(a_section_needs_the_release_of_its_newest_option),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
