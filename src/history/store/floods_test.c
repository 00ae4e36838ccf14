/* One topic floods the statistics.  Memory and work stay bounded, and the other topics keep their
 * readings.  bench/history/readings measures the same floods at a broker. */
#include "tests/long_test.h"
#include "tests/readings_kit.h"

#define YESTERDAY_MS (START_MS - DAY_MS)

enum { QUIET_DAYS = 365, MESSAGES_A_TURN = 1000, BUFFERED_BYTES_MAX = 2 << 20 };

struct flood {
    uint64_t count;
    int64_t  span_ms; /* of random times; 0 stands for 100,000 messages a second */
    bool     has_texts;
};

static void
count_body(struct site *f, const char *topic, struct mark id, int64_t ms, const char *body)
{
    statistics_count(f->st, &(struct entry){.mark    = id,
                                            .lamport = id.seq,
                                            .wall    = {ms},
                                            .topic   = str_of(topic),
                                            .body    = str_of(body)});
}

static void
send_flood(struct site *f, struct flood flood)
{
    struct prng random = {1};
    for (uint64_t seq = 1; seq <= flood.count; seq++) {
        char    body[32];
        int64_t ms = flood.span_ms
                         ? START_MS - 1 - (int64_t)(prng_next(&random) / 2) % flood.span_ms
                         : YESTERDAY_MS + (int64_t)seq / 100;
        snprintf(body, sizeof body, "%s%llu", flood.has_texts ? "text " : "",
                 (unsigned long long)prng_next(&random));
        count_body(f, "flood", (struct mark){2, seq}, ms, body);
        assert_in_range(f->st->buffer_bytes, 0, BUFFERED_BYTES_MAX);
        if (seq % MESSAGES_A_TURN == 0)
            (void)site_step(f);
    }
    site_commit(f);
    site_wait(f, 2 * HOUR_MS);
}

static size_t
count_samples(struct site *f, const char *topic)
{
    struct samples list = {0};
    site_scan(f, topic, SPAN_ALL, &list);
    size_t found = list.count;
    samples_fini(&list);
    return found;
}

static void
check_that_the_flood_pays(struct flood flood, uint64_t bytes_max)
{
    struct site f;
    site_open(&f, 400);
    f.settings.bytes_max = bytes_max;
    for (uint64_t day = 1; day <= QUIET_DAYS; day++)
        count_body(&f, "quiet", (struct mark){1, day}, START_MS - (int64_t)day * DAY_MS, "1");
    send_flood(&f, flood);
    site_restart(&f);
    assert_in_range(statistics_status(f.st).file_bytes, 1, bytes_max);
    assert_in_range(count_samples(&f, "flood"), 1, flood.count - 1);
    assert_int_equal(count_samples(&f, "quiet"), QUIET_DAYS);
    assert_int_equal(
        site_query(&f,
                   "SELECT sum(count) FROM statistics WHERE seconds = 3600 AND topic = 'quiet'"),
        QUIET_DAYS);
    site_close(&f);
}

/* Broken if the buffer grew with the rate, or the oldest blocks of all topics made room. */
static void
a_fast_topic_loses_only_its_own_readings(void **state)
{
    (void)state;
    check_that_the_flood_pays((struct flood){.count = 200000}, 1 << 20);
}

/* Broken if texts were remembered beyond their block, or a topic without series escaped the limit.
 */
static void
ever_new_texts_push_out_only_themselves(void **state)
{
    (void)state;
    check_that_the_flood_pays((struct flood){.count = 100000, .has_texts = true}, 512 << 10);
}

/* Broken if each hour took memory, or the days that the flood touches lost their other topics. */
LONG_TEST(ever_different_hours_push_out_only_themselves);
static void
ever_different_hours_push_out_only_themselves(void **state)
{
    (void)state;
    check_that_the_flood_pays((struct flood){.count = 60000, .span_ms = QUIET_DAYS * DAY_MS},
                              2 << 20);
}

/* Broken if each window of a scan had to decode all blocks of its day, which takes quadratic time.
 */
LONG_TEST(random_times_end_in_blocks_that_hardly_overlap);
static void
random_times_end_in_blocks_that_hardly_overlap(void **state)
{
    (void)state;
    enum { BLOCKS = 20, SAMPLES = BLOCKS * BLOCK_SAMPLES_MAX };
    struct site f;
    site_open(&f, 400);
    send_flood(&f, (struct flood){.count = SAMPLES, .span_ms = STEP_MS});
    assert_in_range(site_query(&f, "SELECT sum(until_ms - from_ms) FROM statistics_blocks") /
                        STEP_MS,
                    0, BLOCKS / 3);
    assert_int_equal(count_samples(&f, "flood"), SAMPLES);
    site_close(&f);
}

/* Broken if each window of a scan went through the index of its whole day. */
static void
a_scan_passes_each_block_only_a_few_times(void **state)
{
    (void)state;
    enum { BLOCKS = 40, SAMPLES = BLOCKS * BLOCK_SAMPLES_MAX, INSTRUCTIONS_A_BLOCK = 90 };
    struct site f;
    size_t      found = 0;
    struct scan scan  = {.times = SPAN_ALL};
    site_open(&f, 400);
    send_flood(&f, (struct flood){.count = SAMPLES});
    sqlite3_stmt_status(f.st->sql[BLOCKS_OF], SQLITE_STMTSTATUS_VM_STEP, true);
    while (scan_next(f.st, catalog_topic(f.st, STR("flood")), &scan))
        found += scan.samples.count;
    assert_int_equal(found, SAMPLES);
    assert_in_range(sqlite3_stmt_status(f.st->sql[BLOCKS_OF], SQLITE_STMTSTATUS_VM_STEP, true), 1,
                    BLOCKS * INSTRUCTIONS_A_BLOCK);
    scan_fini(&scan);
    site_close(&f);
}

/* Broken if the forecast relied on a quiet beginning of the hour, on the days that have no
 * readings, or on a disk that other files have filled. */
static void
the_forecast_knows_when_room_is_short(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    count_body(&f, "quiet", (struct mark){9, 1}, START_MS, "1");
    site_commit(&f);
    assert_int_equal(statistics_status(f.st).readings_days, 400);
    assert_int_equal(statistics_status(f.st).room, ROOM_ENOUGH);
    f.settings.spare_bytes = 20000;
    site_wait(&f, 0);
    assert_in_range(statistics_status(f.st).readings_days, 1, 20);

    f.settings.spare_bytes = 0;
    f.settings.bytes_max   = statistics_status(f.st).file_bytes + 100000;
    send_flood(&f, (struct flood){.count = 30000, .has_texts = true});
    site_commit(&f);
    for (int restarts = 0; restarts < 2; restarts++, site_restart(&f)) {
        site_wait(&f, restarts * 5 * DAY_MS);
        assert_in_range(statistics_status(f.st).readings_days, 0, 2);
        assert_int_equal(statistics_status(f.st).room, ROOM_SHORT);
    }
    f.settings.disk_bytes = 2;
    site_wait(&f, 0);
    assert_int_equal(statistics_status(f.st).readings_days, 0);
    assert_int_equal(statistics_status(f.st).room, ROOM_NONE);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fast_topic_loses_only_its_own_readings),
        cmocka_unit_test(ever_new_texts_push_out_only_themselves),
        cmocka_unit_test(ever_different_hours_push_out_only_themselves),
        cmocka_unit_test(random_times_end_in_blocks_that_hardly_overlap),
        cmocka_unit_test(a_scan_passes_each_block_only_a_few_times),
        cmocka_unit_test(the_forecast_knows_when_room_is_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
