/* A cover has to hide the states of one full disk, and to keep no lasting trouble from the phone.
 */
#include "automation/hooks/hook_cover.h"

#include "core/topics/alarm_topic.h"
#include "front/publish.h"
#include "automation/alarms/alarm_state.h"

#include "tests/unit.h"

#define OWN "$alarms/hearsay/$SYS/brokers/"
#define BLIND(name) "$alarms/" name "/$SYS/sections/alarm/" name
#define STATE(start, name, second)                                                                 \
    (&(struct entry){.lamport = (second),                                                          \
                     .wall    = {(second)*INT64_C(1000)},                                          \
                     .origin  = STR("a:1"),                                                        \
                     .topic   = STR(name),                                                         \
                     .headers = STR(ALARM_STAMP_HEADER "1\n" QOS_0_HEADER),                        \
                     .body    = STR(start "}")})
#define ON(name, second) STATE(ALARM_STATE_ON, name, second)
#define OFF(name, second) STATE(ALARM_STATE_OFF, name, second)

/* Returns how often 100 scans find that `covered` has outlasted its speaker. */
static int
count_releases(struct hook_cover *c, const struct entry *speaker, const struct entry *covered)
{
    int count = 0;
    for (int i = 0; i < 100; i++) {
        assert_false(hook_cover_review(c, speaker, true));
        count += hook_cover_review(c, covered, true);
        hook_cover_end_scan(c);
    }
    return count;
}

static void
a_state_that_outlasts_its_speaker_is_posted(void **unused)
{
    (void)unused;
    struct hook_cover c;
    hook_cover_init(&c);
    assert_false(hook_cover_hides(&c, ON(OWN "a:1/disk", 1)));
    assert_true(hook_cover_hides(&c, ON(OWN "a:1/statistics", 2)));
    assert_int_equal(count_releases(&c, ON(OWN "a:1/disk", 1), ON(OWN "a:1/statistics", 2)), 0);
    assert_int_equal(count_releases(&c, OFF(OWN "a:1/disk", 3), ON(OWN "a:1/statistics", 2)), 1);
    assert_false(hook_cover_hides(&c, ON(OWN "a:1/statistics", 2)));
    assert_false(hook_cover_hides(&c, OFF(OWN "a:1/statistics", 4)));
    assert_true(list_is_empty(&c.rows));
    hook_cover_fini(&c);
}

static void
a_warning_hides_no_worse_news(void **unused)
{
    (void)unused;
    struct hook_cover c;
    hook_cover_init(&c);
    struct entry *warning = ON(OWN "a:1/disk", 1);
    warning->headers      = STR(ALARM_STAMP_HEADER "1\n");
    assert_false(hook_cover_hides(&c, warning));
    assert_false(hook_cover_hides(&c, ON(OWN "b:1/disk", 1)));
    assert_false(hook_cover_hides(&c, ON(OWN "b:1/gone", 2)));
    assert_false(hook_cover_hides(&c, ON(BLIND("x"), 2)));
    assert_true(hook_cover_hides(&c, ON(OWN "a:1/gone", 3)));
    assert_true(hook_cover_hides(&c, ON(BLIND("y"), 7200)));
    c.is_member_absent = true;
    assert_int_equal(count_releases(&c, ON(BLIND("x"), 2), ON(OWN "a:1/gone", 3)), 1);
    hook_cover_fini(&c);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_state_that_outlasts_its_speaker_is_posted),
        cmocka_unit_test(a_warning_hides_no_worse_news),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
