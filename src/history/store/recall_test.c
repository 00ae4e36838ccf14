/* A device reports each minute, and the log is reread under another rule than its rows were made
 * with.  tests/e2e/history/test_time_rules.py has the causes of rereading. */
#include "tests/readings_kit.h"

#define STEPS_COUNT "SELECT total(count) FROM statistics WHERE seconds = 300 AND field = 'power'"
#define FIRST_MS (START_MS - DAY_MS)

enum { MESSAGES = 240, GONE = 120, MINUTE_MS = 60000 };

static void
set_time_field(struct site *f, const char *field)
{
    struct topic_rule rule = {.filter = STR("t")};
    snprintf(rule.time_field, sizeof rule.time_field, "%s", field);
    blob_drop(f->settings.rules);
    f->settings.rules = reading_rules_new(&rule, 1);
    site_wait(f, 0);
}

/* The field `at` lags behind the message, and `since` is the start of the stream.  Without an id, a
 * new message gets only bare rows. */
static void
send_stream(struct site *f, int first, int64_t lag_ms, enum sample_source source)
{
    for (int i = first; i < MESSAGES; i++) {
        char    body[100];
        int64_t ms = FIRST_MS + (int64_t)i * MINUTE_MS + 1000;
        snprintf(body, sizeof body, "{\"power\":5,\"since\":%lld,\"at\":%lld}",
                 (long long)(FIRST_MS + 1000 - lag_ms) / 1000, (long long)(ms - lag_ms) / 1000);
        count_message(f->st,
                      &(struct entry){.mark  = {1, source == SAMPLE_NEW ? 0 : (uint64_t)i + 1},
                                      .wall  = {ms + 100 + i},
                                      .topic = STR("t"),
                                      .body  = str_of(body)},
                      source);
        if (i % 7 == 0)
            site_commit(f);
    }
}

static int64_t
count_twice(const char *before, const char *after, int gone, int64_t lag_ms)
{
    struct site f;
    site_open(&f, 400);
    set_time_field(&f, before);
    send_stream(&f, 0, lag_ms, SAMPLE_NEW);
    set_time_field(&f, after);
    send_stream(&f, gone, lag_ms, SAMPLE_REREAD);
    int64_t surplus = site_query(&f, STEPS_COUNT) - MESSAGES;
    site_close(&f);
    return surplus;
}

/* Broken if a stream that is always alike fitted its rows at a shifted time. */
static void
a_steady_stream_keeps_its_times(void **state)
{
    static const int64_t lags_ms[] = {0, 2000, 90000, HOUR_MS};
    (void)state;
    for (size_t i = 0; i < sizeof lags_ms / sizeof *lags_ms; i++) {
        assert_int_equal(count_twice("", "at", 0, lags_ms[i]), 0);
        assert_int_equal(count_twice("at", "", 0, lags_ms[i]), 0);
        assert_int_equal(count_twice("at", "at", GONE, lags_ms[i]), 0);
        assert_int_equal(count_twice("", "", GONE, lags_ms[i]), 0);
        /* Among the rows of messages that are gone, only the end of the first step has a proof. */
        assert_in_range(count_twice("", "at", GONE, lags_ms[i]), 0, 4);
        assert_in_range(count_twice("at", "", GONE, lags_ms[i]), 0, 4);
    }
}

/* Broken if a message that no row has counted took the time of another message's row. */
static void
an_uncounted_stream_gets_the_times_of_today(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    set_time_field(&f, "at");
    send_stream(&f, 0, HOUR_MS, SAMPLE_REREAD);
    assert_int_equal(site_query(&f, STEPS_COUNT " AND count = 5"), MESSAGES);
    assert_int_equal(site_query(&f, "SELECT min(time_ms) FROM statistics"), FIRST_MS - HOUR_MS);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_steady_stream_keeps_its_times),
        cmocka_unit_test(an_uncounted_stream_gets_the_times_of_today),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
