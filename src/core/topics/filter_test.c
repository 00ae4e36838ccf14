#include "core/topics/filter.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/prng.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Broken when a topic is delivered to a filter that does not match it, or the
 * other way round.  Rows are the examples of MQTT 5.0 section 4.7, then edges. */
static void
matches_as_mqtt_says(void **state)
{
    static const struct {
        const char *filter, *topic;
        bool        want;
    } row[] = {
        {"sport/tennis/player1/#", "sport/tennis/player1", true},
        {"sport/tennis/player1/#", "sport/tennis/player1/ranking", true},
        {"sport/tennis/player1/#", "sport/tennis/player1/score/wimbledon", true},
        {"sport/#", "sport", true},
        {"sport/#", "sports", false},
        {"#", "sport", true},
        {"#", "/", true},
        {"sport/tennis/+", "sport/tennis/player1", true},
        {"sport/tennis/+", "sport/tennis/player1/ranking", false},
        {"sport/+", "sport", false},
        {"sport/+", "sport/", true},
        {"+/+", "/finance", true},
        {"/+", "/finance", true},
        {"+", "/finance", false},
        {"+", "finance", true},
        {"+/tennis/#", "sport/tennis", true},
        {"#", "$SYS/broker", false},
        {"+/monitor/Clients", "$SYS/monitor/Clients", false},
        {"$SYS/#", "$SYS/", true},
        {"$SYS/#", "$SYS", true},
        {"$SYS/monitor/+", "$SYS/monitor/Clients", true},
        {"+", "$SYS", false},
        {"a/+", "a/$b", true},
        {"a/#", "a/$b/c", true},
        {"stocks", "stocks", true},
        {"stocks", "Stocks", false},
        {"stocks", "stock", false},
        {"stock", "stocks", false},
        {"a/b", "a", false},
        {"a", "a/b", false},
        {"a", "a/", false},
        {"a/", "a", false},
        {"a/", "a/", true},
        {"a//b", "a//b", true},
        {"a/+/b", "a//b", true},
        {"a/#", "a//", true},
        {"/", "/", true},
        {"+/", "/", true},
        {"+/+/+", "//", true},
        {"+/+", "//", false},
        {"/#", "/", true},
        {"/#", "a", false},
        {"a/+/#", "a", false},
        {"a/+/#", "a/b", true},
        {"a/+/#", "a/b/c/d", true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (filter_match(str_of(row[i].filter), str_of(row[i].topic)) != row[i].want)
            fail_msg("%s on %s", row[i].filter, row[i].topic);
}

/* Broken when a bad name comes into the log, where it stays, or when a good one is
 * refused; the text must name the rule. */
static void
names_the_rule_that_is_broken(void **state)
{
    static const struct {
        const char *text;
        size_t      n;
        const char *topic, *filter; /* a word of the problem; NULL: valid */
    } row[] = {
        {"a", 1, NULL, NULL},
        {"/", 1, NULL, NULL},
        {"a/b c/\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80", 15, NULL, NULL},
        {"$SYS/x", 6, NULL, NULL},
        {"\xc2\xa0", 2, NULL, NULL}, /* no-break space: the first behind the C1 controls */
        {"", 0, "at least", "at least"},
        {"a\0b", 3, "control", "control"},
        {"a\nb", 3, "control", "control"},
        {"a\x7f", 2, "control", "control"},
        {"\xc2\x80", 2, "control", "control"},
        {"\xc2\x9f", 2, "control", "control"},
        {"\xff", 1, "UTF-8", "UTF-8"},
        {"a/\xc3", 3, "UTF-8", "UTF-8"},
        {"\xed\xa0\x80", 3, "UTF-8", "UTF-8"},
        {"+", 1, "'+'", NULL},
        {"#", 1, "'#'", NULL},
        {"a/+/b", 5, "'+'", NULL},
        {"+/+/#", 5, "'#'", NULL},
        {"a+", 2, "'+'", "'+' must be a level of its own"},
        {"+a/b", 4, "'+'", "'+' must be a level of its own"},
        {"a/++", 4, "'+'", "'+' must be a level of its own"},
        {"a#", 2, "'#'", "'#' must be a level of its own"},
        {"a/#b", 4, "'#'", "'#' must be a level of its own"},
        {"##", 2, "'#'", "'#' must be a level of its own"},
        {"#/a", 3, "'#'", "last"},
        {"a/#/", 4, "'#'", "last"},
        {"#/#", 3, "'#'", "last"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct str  s       = {(const uint8_t *)row[i].text, row[i].n};
        const char *topic   = topic_problem(s);
        const char *filter  = filter_problem(s);
        bool        good    = !topic == !row[i].topic && !filter == !row[i].filter;
        bool        worded  = good && (!topic || strstr(topic, row[i].topic));
        bool        worded2 = good && (!filter || strstr(filter, row[i].filter));
        if (!worded || !worded2)
            fail_msg("row %zu: %s / %s", i, topic ? topic : "ok", filter ? filter : "ok");
    }
}

/* Broken when a client can read what brokers promise each other, or a broker cannot. */
static void
clients_have_no_access_to_what_is_internal(void **state)
{
    (void)state;
    assert_non_null(client_topic_problem(STR("$hearsay/records")));
    assert_non_null(client_filter_problem(STR("$hearsay/#")));
    assert_non_null(client_topic_problem(STR("")));
    assert_non_null(client_filter_problem(STR("a#")));
    assert_null(client_topic_problem(STR("$hearsays/records")));
    assert_null(client_filter_problem(STR("#")));
    assert_null(topic_problem(STR("$hearsay/records")));
    assert_false(filter_match(STR("+/records"), STR("$hearsay/records")));
}

/* Broken when the limits of the protocol are off by one: brokers would disagree. */
static void
keeps_the_limits_exactly(void **state)
{
    (void)state;
    char text[TOPIC_BYTES_MAX + 1];
    memset(text, 'x', sizeof text);
    struct str s = {(const uint8_t *)text, TOPIC_BYTES_MAX};
    assert_null(topic_problem(s));
    assert_null(filter_problem(s));
    s.n++;
    assert_non_null(strstr(topic_problem(s), "512"));
    assert_non_null(strstr(filter_problem(s), "512"));

    memset(text, '/', sizeof text);
    s.n = TOPIC_LEVELS_MAX - 1; /* so many slashes part 32 empty levels */
    assert_null(topic_problem(s));
    assert_null(filter_problem(s));
    s.n++;
    assert_non_null(strstr(topic_problem(s), "32"));
    assert_non_null(strstr(filter_problem(s), "32"));
}

/* Broken when a plain filter is not served by the index of its topic. */
static void
tells_literals_from_patterns(void **state)
{
    (void)state;
    assert_true(filter_is_literal(STR("a/b")));
    assert_false(filter_is_literal(STR("a/+")));
    assert_false(filter_is_literal(STR("#")));
}

/* ---- in a sorted list ---- */

enum { NAMES = 300, NAME_BYTES = 8, WALKS = 400 };

static int
by_bytes(const void *a, const void *b)
{
    return strcmp(a, b); /* unsigned */
}

static void
random_name(struct prng *r, const char *letters, char name[NAME_BYTES])
{
    size_t n = 1 + (size_t)prng_below(r, NAME_BYTES - 1), count = strlen(letters);
    for (size_t i = 0; i < n; i++)
        name[i] = letters[prng_below(r, count)];
    name[n] = '\0';
}

/* How many names match, by filter_next(); *met: so many were looked at. */
static uint32_t
walk(struct str filter, char name[][NAME_BYTES], uint32_t *met)
{
    struct buf from;
    uint32_t   found = 0;
    *met             = 0;
    buf_init(&from, 0);
    for (uint32_t i = 0; i < NAMES;) {
        buf_reset(&from);
        enum names_next next = filter_next(&filter, str_of(name[i]), &from);
        (*met)++;
        if (next == NAMES_END)
            break;
        found += next == NAMES_WANTED;
        i += next == NAMES_WANTED;
        CHECK(buf_add(&from, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
        const char *text = (const char *)buf_str(&from).p;
        assert_true(next == NAMES_WANTED || strcmp(text, name[i]) > 0);
        while (next == NAMES_FROM && i < NAMES && strcmp(name[i], text) < 0)
            i++;
    }
    buf_fini(&from);
    return found;
}

/* Broken when a name that a filter wants is passed over, or the list is walked in circles. */
static void
finds_all_in_a_sorted_list(void **state)
{
    char        name[NAMES][NAME_BYTES], filter[NAME_BYTES];
    struct prng r = {1};
    (void)state;
    for (uint32_t n = 0; n < WALKS;) {
        uint32_t wanted = 0, met;
        for (uint32_t i = 0; n % 20 == 0 && i < NAMES; i++)
            random_name(&r, "ab//! 0$\xc3", name[i]);
        if (n % 20 == 0)
            qsort(name, NAMES, sizeof *name, by_bytes);
        random_name(&r, "ab///+#+!$", filter);
        if (filter_problem(str_of(filter)))
            continue;
        n++;
        for (uint32_t i = 0; i < NAMES; i++)
            wanted += filter_match(str_of(filter), str_of(name[i]));
        if (walk(str_of(filter), name, &met) != wanted)
            fail_msg("'%s' does not find all %u", filter, wanted);
    }
}

/* Broken when a subscriber of one device makes a broker look at all of them. */
static void
passes_over_what_no_filter_wants(void **state)
{
    char     name[NAMES][NAME_BYTES];
    uint32_t met;
    (void)state;
    for (uint32_t i = 0; i < NAMES; i++)
        snprintf(name[i], sizeof *name, "%c/%03u/%c", 'a' + (int)(i / 100), i / 2, "xy"[i % 2]);
    assert_int_equal(walk(STR("b/#"), name, &met), 100);
    assert_true(met <= 102);
    assert_int_equal(walk(STR("b/070/x"), name, &met), 1);
    assert_true(met <= 7);
    struct str filter = STR("a");
    struct buf from;
    buf_init(&from, 0);
    assert_int_equal(filter_next(&filter, STR(""), &from), NAMES_FROM);
    assert_true(str_eq(buf_str(&from), filter));
    buf_fini(&from);
}

/* Broken if a malformed filter in a right or a deletion matched other topics. */
static void
a_wildcard_has_to_fill_its_level(void **state)
{
    static const char *const malformed[] = {"a+", "a#", "+b", "#b", "++", "+#"};
    (void)state;
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_false(filter_match(str_of(malformed[i]), STR("ab")));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_wildcard_has_to_fill_its_level),
        cmocka_unit_test(matches_as_mqtt_says),
        cmocka_unit_test(names_the_rule_that_is_broken),
        cmocka_unit_test(clients_have_no_access_to_what_is_internal),
        cmocka_unit_test(keeps_the_limits_exactly),
        cmocka_unit_test(tells_literals_from_patterns),
        cmocka_unit_test(finds_all_in_a_sorted_list),
        cmocka_unit_test(passes_over_what_no_filter_wants),
    };
    return cmocka_run_group_tests_name("filter", test, NULL, NULL);
}
