#include "front/mqtt/deliver/history.h"

#include "front/mqtt/mqtt.h"
#include "tests/unit.h"

static void
assert_text(struct str got, const char *want)
{
    if (!str_eq(got, str_of(want)))
        fail_msg("'%.*s', not '%s'", STR_ARG(got), want);
}

/* Broken if a client of MQTT 3.1.1 subscribed to other topics than those that it named. */
static void
filters_say_from_when(void **state)
{
    (void)state;
    static const struct {
        const char *text, *filter, *from;
    } row[] = {
        {"$from/10m/sensors/#", "sensors/#", "10m"},
        {"$from/earliest//a", "/a", "earliest"},
        {"$from/10m", "", "10m"}, /* an empty filter, refused later */
        {"$from//a", "a", ""},
    };
    struct str from, filter = STR("sensors/#");
    assert_false(mqtt_history_split_filter(&filter, &from));
    assert_text(filter, "sensors/#");
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        filter = str_of(row[i].text);
        assert_true(mqtt_history_split_filter(&filter, &from));
        assert_text(filter, row[i].filter);
        assert_text(from, row[i].from);
    }
}

/* Broken if a new subscriber receives a retained message twice, or misses one that is older than
 * the history. */
static void
history_has_what_is_retained(void **state)
{
    (void)state;
    static const struct {
        const char *history;
        bool        has_old, has_new;
    } row[]                    = {{"", false, false},
                                  {"@100000", false, true},
                                  {"earliest", false, false},
                                  {"AQ", true, true}};
    const struct entry   older = {.wall = {99999}}, newer = {.wall = {100000}};
    struct subscriptions w            = {0};
    struct subscription *subscription = subscriptions_add(&w, STR("a"));
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        subscriptions_set_history(&w, subscription, str_of(row[i].history));
        assert_int_equal(mqtt_history_covers(NULL, subscription, &older), row[i].has_old);
        assert_int_equal(mqtt_history_covers(NULL, subscription, &newer), row[i].has_new);
    }
    subscriptions_free(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(filters_say_from_when),
        cmocka_unit_test(history_has_what_is_retained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
