#include "front/mqtt/subscriptions.h"

#include "base/mem.h"
#include "base/prng.h"

#include <stdio.h>
#include "tests/unit.h"

static void
add(struct subscriptions *w, struct str filter, uint8_t qos, uint32_t id)
{
    struct subscription *subscription = subscriptions_add(w, filter);
    subscription->qos                 = qos;
    subscription->id                  = id;
}

/* Broken if overlapping filters give a client less than their highest QoS (MQTT-3.3.4-2), or lose a
 * Subscription Identifier (MQTT-3.3.4-4). */
static void
all_that_match_count(void **state)
{
    (void)state;
    struct subscriptions w     = {0};
    struct mqtt_match    match = {0};
    add(&w, STR("a/b"), 1, 5);
    add(&w, STR("a/#"), 2, 6);
    add(&w, STR("a/+"), 0, 0);
    add(&w, STR("other"), 2, 7);
    subscriptions_match(&w, STR("a/b"), 9, false, &match);
    assert_true(match.is_matched);
    assert_int_equal(match.qos, 2);
    assert_int_equal(match.id_count, 2);
    assert_int_equal(match.id[0] + match.id[1], 11);
    subscriptions_match(&w, STR("b"), 9, false, &match);
    assert_false(match.is_matched);
    assert_int_equal(match.id_count, 0);
    assert_true(subscriptions_remove(&w, STR("a/#")));
    assert_false(subscriptions_remove(&w, STR("a/#")));
    assert_null(subscriptions_find(&w, STR("a/#")));
    subscriptions_match(&w, STR("a/b"), 9, false, &match);
    assert_int_equal(match.qos, 1);
    mem_free(match.id);
    subscriptions_free(&w);
}

/* Broken if a client receives its own messages in spite of No Local, or messages from before it
 * subscribed. */
static void
some_matches_do_not_count(void **state)
{
    (void)state;
    struct subscriptions w                    = {0};
    struct mqtt_match    match                = {0};
    subscriptions_add(&w, STR("a"))->no_local = true;
    subscriptions_find(&w, STR("a"))->lsn     = 10;
    subscriptions_match(&w, STR("a"), 10, true, &match);
    assert_false(match.is_matched);
    subscriptions_match(&w, STR("a"), 9, false, &match);
    assert_false(match.is_matched);
    subscriptions_match(&w, STR("a"), 10, false, &match);
    assert_true(match.is_matched);
    subscriptions_match(&w, STR("a"), 0, false, &match); /* not stored, so always new */
    assert_true(match.is_matched);
    subscriptions_free(&w);
}

/* Broken if a subscription receives the history that another one asked for, or receives as history
 * a message that normal delivery sends too. */
static void
history_is_for_those_that_asked(void **state)
{
    (void)state;
    struct subscriptions w     = {0};
    struct mqtt_match    match = {0};
    struct subscription *old   = subscriptions_add(&w, STR("a/b")),
                        *new   = subscriptions_add(&w, STR("a/+"));
    old->id                    = 1;
    new->id                    = 2;
    new->lsn = old->lsn = 10;
    subscriptions_set_history(&w, new, STR("earliest"));
    subscriptions_match_history(&w, STR("a/b"), 9, false, &match);
    assert_false(match.is_matched); /* it is not read yet */
    new->is_reading_history = true;
    subscriptions_match_history(&w, STR("a/b"), 9, false, &match);
    assert_int_equal(match.id_count, 1);
    assert_int_equal(match.id[0], 2);
    subscriptions_match_history(&w, STR("a/b"), 10, false, &match);
    assert_false(match.is_matched);
    subscriptions_match(&w, STR("a/b"), 10, false, &match);
    assert_int_equal(match.id_count, 2);
    subscriptions_set_history(&w, new, STR(""));
    assert_int_equal(w.history_count, 0);
    subscriptions_match_history(&w, STR("a/b"), 9, false, &match);
    assert_false(match.is_matched);
    mem_free(match.id);
    subscriptions_free(&w);
}

/* Broken if a client with many wildcards gets less, or more, than it asked for. */
static void
many_wildcards_match_as_few_do(void **state)
{
    enum { MANY = 60 };
    static const char *const form[] = {"a/+/%d", "a/%d/#", "+/%d/+", "a/%d"};
    (void)state;
    struct subscriptions w     = {0};
    struct mqtt_match    match = {0};
    char                 text[16];
    for (int i = 0; i < MANY; i++) {
        int n = snprintf(text, sizeof text, form[i % 4], i);
        add(&w, (struct str){(const uint8_t *)text, (size_t)n}, 1, (uint32_t)i + 1);
    }
    subscriptions_match(&w, STR("a/5/8"), 0, false, &match); /* a/+/8 and a/5/# */
    assert_int_equal(match.id_count, 2);
    assert_int_equal(match.id[0] + match.id[1], 9 + 6);
    subscriptions_match(&w, STR("a/7"), 0, false, &match);
    assert_int_equal(match.id_count, 1);
    for (int i = 0; i < MANY; i++) {
        int n = snprintf(text, sizeof text, form[i % 4], i);
        assert_true(subscriptions_remove(&w, (struct str){(const uint8_t *)text, (size_t)n}));
        subscriptions_match(&w, STR("a/57/56"), 0, false, &match); /* a/+/56 and a/57/# */
        assert_int_equal(match.id_count, (i < 56) + (i < 57));
    }
    mem_free(match.id);
    subscriptions_free(&w);
}

/* Broken if adding and removing filters corrupts the table, which would crash the broker. */
static void
filters_come_and_go(void **state)
{
    enum { NAMES = 12 };
    (void)state;
    struct subscriptions w         = {0};
    struct prng          r         = {22};
    bool                 is[NAMES] = {false};
    char                 text[8];
    for (int step = 0; step < 5000; step++) {
        uint64_t   i    = prng_below(&r, NAMES);
        uint32_t   left = 0, history = 0;
        struct str name = {(const uint8_t *)text,
                           (size_t)snprintf(text, sizeof text, i % 3 ? "%d/+" : "%d", (int)i)};
        assert_int_equal(is[i], subscriptions_find(&w, name) != NULL);
        if (is[i])
            assert_true(subscriptions_remove(&w, name));
        else
            subscriptions_set_retained(&w, subscriptions_add(&w, name), prng_below(&r, 2));
        if (!is[i])
            subscriptions_set_history(&w, subscriptions_find(&w, name),
                                      i % 2 ? STR("earliest") : STR(""));
        is[i] = !is[i];
        assert_int_equal(subscriptions_next_retained(&w) != NULL, w.retained_count > 0);
        for (uint32_t k = 0; k < w.count; k++) {
            assert_int_equal(w.at[k]->index, k);
            assert_int_equal(w.at[k]->is_wild, k < w.wild_count);
            left += w.at[k]->retained_upto > 0;
            history += w.at[k]->history != NULL;
        }
        assert_int_equal(left, w.retained_count);
        assert_int_equal(history, w.history_count);
    }
    subscriptions_free(&w);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_that_match_count),
        cmocka_unit_test(some_matches_do_not_count),
        cmocka_unit_test(history_is_for_those_that_asked),
        cmocka_unit_test(many_wildcards_match_as_few_do),
        cmocka_unit_test(filters_come_and_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
