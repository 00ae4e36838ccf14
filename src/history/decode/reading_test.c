#include "history/decode/reading.h"

#include "base/blob.h"
#include "tests/unit.h"

#include <stdio.h>

#define NOW_MS INT64_C(1767323045000) /* 2026-01-02T03:04:05Z */

/* Broken if a state or a unit is skipped, or if a date, a version or an id becomes a chart. */
static void
values_are_told_from_other_texts(void **state)
{
    static const struct {
        const char *text;
        double      value;
    } values[] = {{"OPEN", 1},       {"closed", 0},     {"Online", 1},      {"offline", 0},
                  {"21.5 °C", 21.5}, {"-3dBm", -3},     {"12 km/h", 12},    {"0.5%", 0.5},
                  {"1e3", 1000},     {"4\xc2\xa0V", 4}, {"20 \\u00b0C", 20}};
    static const char *const others[] = {"2026-01-02", "12:30", "1.2.3", "1.2.3 V", "2beta", "3f",
                                         "007A",       "V",     "1 km/", "1 k m",   "5\\",   ""};
    double                   value;
    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (!reading_parse(str_of(values[i].text), &value) || value != values[i].value)
            fail_msg("%s", values[i].text);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (reading_parse(str_of(others[i]), &value))
            fail_msg("%s", others[i]);
}

static int64_t
time_of(const char *headers, const char *body)
{
    const struct entry e = {.wall = {NOW_MS}, .headers = str_of(headers), .body = str_of(body)};
    return reading_time(&e, &(struct reading_rule){.time_field = STR("at")}) - NOW_MS;
}

/* Broken if the sources of a time lose their order, or if a wrong clock moves a reading. */
static void
the_first_plausible_time_counts(void **state)
{
    (void)state;
    assert_int_equal(time_of("", "1"), 0);
    assert_int_equal(time_of("meta-bridge-time: 2026-01-02T03:04:04Z\n", "1"), -1000);
    assert_int_equal(time_of("meta-bridge-time: 1767323044\n", "{\"at\":1767323043.5}"), -1500);
    assert_int_equal(time_of("a: b\nmeta-measured: 1767323042000\n", "{\"at\":1767323043}"), -3000);
    assert_int_equal(time_of("meta-measured: 1767323042001000\n", ""), -2999);
    assert_int_equal(time_of("meta-measured: 1767323042002000000\n", ""), -2998);
    assert_int_equal(time_of("meta-measured: 1970-01-01T00:00:09Z\n", "{\"at\":1767323043}"),
                     -2000);
    assert_int_equal(time_of("meta-measured: soon\n", "{\"at\":\"2099-01-01T00:00:00Z\"}"), 0);
}

/* Broken if a device's local time is read in the broker's zone, or if the two passes of the
 * repeated hour fall onto each other. */
static void
a_local_time_is_read_in_the_zone_of_its_rule(void **state)
{
    static const struct {
        const char *local, *received, *headers, *meant;
    } cases[] = {
        {"2026-01-02T04:00:00", "2026-01-02T03:00:01Z", "", "2026-01-02T03:00:00Z"},
        {"2026-07-02 05:00:00.5", "2026-07-02T03:00:01Z", "", "2026-07-02T03:00:00.5Z"},
        {"2026-07-02", "2026-07-02T03:00:01Z", "", "2026-07-01T22:00:00Z"},
        {"2026-07-02T01:00:00-02:00", "2026-07-02T03:00:01Z", "", "2026-07-02T03:00:00Z"},
        {"2026-10-25T02:10:00", "2026-10-25T00:10:01Z", "", "2026-10-25T00:10:00Z"},
        {"2026-10-25T02:10:00", "2026-10-25T00:50:00Z", "", "2026-10-25T00:10:00Z"},
        {"2026-10-25T02:10:00", "2026-10-25T01:08:00Z", "", "2026-10-25T01:10:00Z"},
        {"2026-10-25T01:59:00", "2026-10-25T01:08:00Z", "", "2026-10-24T23:59:00Z"},
        {"2026-10-25T02:10:00", "2026-10-26T00:00:00Z", "meta-bridge-time: 2026-10-25T00:10:01Z\n",
         "2026-10-25T00:10:00Z"},
        {"2026-03-29T02:01:00", "2026-03-29T01:01:01Z", "", "2026-03-29T01:01:00Z"},
    };
    const struct topic_rule section = {
        .filter = STR("#"), .time_field = "Time", .time_zone = "Europe/Berlin"};
    struct reading_rules *rules = reading_rules_new(&section, 1);
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char    body[64];
        int64_t meant_ms;
        snprintf(body, sizeof body, "{\"Time\":\"%s\"}", cases[i].local);
        struct entry e = {.headers = str_of(cases[i].headers), .body = str_of(body)};
        assert_true(reading_parse_time(str_of(cases[i].received), &e.wall.ms));
        assert_true(reading_parse_time(str_of(cases[i].meant), &meant_ms));
        if (reading_time(&e, rules->at) != meant_ms)
            fail_msg("%s, received at %s", cases[i].local, cases[i].received);
    }
    blob_drop(rules);
}

/* Broken if a topic whose messages are meant to vanish early were kept for years unasked. */
static void
the_last_matching_rule_counts(void **state)
{
    const struct topic_rule sections[] = {
        {.filter = STR("a/#"), .statistics = TOPIC_STATISTICS_NO},
        {.filter = STR("a/b")},
        {.filter = STR("short"), .retention_ms = 1},
        {.filter = STR("wanted"), .expire_s = 1, .statistics = TOPIC_STATISTICS_YES}};
    struct reading_rules *rules = reading_rules_new(sections, 4);
    (void)state;
    assert_false(reading_rules_find(rules, STR("a/c")).is_counted);
    assert_true(reading_rules_find(rules, STR("a/b")).is_counted);
    assert_false(reading_rules_find(rules, STR("short")).is_counted);
    assert_true(reading_rules_find(rules, STR("wanted")).is_counted);
    assert_false(reading_rules_find(rules, STR("$dead/g/t")).is_counted);
    blob_drop(rules);
}

/* Broken if the backlog of a long outage lands on today, or if a stopped clock is believed. */
static void
a_bridge_may_lag_a_year_and_a_device_a_month(void **state)
{
    (void)state;
    assert_int_equal(time_of("meta-bridge-time: 2025-01-02T03:04:05Z\n", "1"), -365 * DAY_MS);
    assert_int_equal(time_of("meta-bridge-time: 2025-01-02T03:04:04Z\n", "1"), 0);
    assert_int_equal(time_of("meta-measured: 2025-12-03T03:04:05Z\n", "1"), -30 * DAY_MS);
    assert_int_equal(time_of("meta-measured: 2025-12-03T03:04:04Z\n", "1"), 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_told_from_other_texts),
        cmocka_unit_test(the_first_plausible_time_counts),
        cmocka_unit_test(a_local_time_is_read_in_the_zone_of_its_rule),
        cmocka_unit_test(the_last_matching_rule_counts),
        cmocka_unit_test(a_bridge_may_lag_a_year_and_a_device_a_month),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
