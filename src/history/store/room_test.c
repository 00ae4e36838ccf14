/* Databases and a house share one file.  Each keeps its part of the bytes and of the series, and
 * the forecast says what then happens. */
#include "history/decode/influx_topic.h"
#include "history/store/admit.h"
#include "history/store/kinds.h"
#include "tests/long_test.h"
#include "tests/readings_kit.h"

#define SERVERS "$influx/servers/autogen/cpu/host="
#define GARDEN "$influx/garden/autogen/soil/bed="
#define METER "meter/"
#define SERVER_ROWS "FROM statistics WHERE topic = '" SERVERS "0' AND field = 'a' AND seconds = "

static uint64_t    last_seq;
static int64_t     arrival_ms; /* of a backfill */
static struct prng noise = {1};

/* Gives some topics two random readings at each interval within the times. */
static void
write_readings(struct site *f, const char *prefix, int topic_count, struct span times,
               int64_t interval_ms)
{
    for (int64_t ms = times.from; ms < times.until; ms += interval_ms)
        for (int i = 0; i < topic_count; i++) {
            char topic[64];
            snprintf(topic, sizeof topic, "%s%d", prefix, i);
            struct reading readings[] = {
                {.field = STR("a"), .number = (double)(prng_next(&noise) % 1000000) / 7},
                {.field = STR("b"), .number = (double)(prng_next(&noise) % 100)}};
            last_seq++;
            struct sample s = {.ms         = ms,
                               .message_ms = time_max(ms, arrival_ms),
                               .id         = {1, last_seq},
                               .lamport    = last_seq,
                               .is_point   = influx_topic_has_prefix(str_of(topic)),
                               .count      = 2,
                               .reading    = readings};
            (void)count_sample(f->st, str_of(topic), &s, SAMPLE_NEW);
        }
}

static struct span
days_ago(int64_t from, int64_t until)
{
    return (struct span){START_MS - from * DAY_MS, START_MS - until * DAY_MS};
}

static size_t
count_samples(struct site *f, const char *topic, struct span times)
{
    struct samples list = {0};
    site_scan(f, topic, times, &list);
    size_t found = list.count;
    samples_fini(&list);
    return found;
}

static void
shrink_file(struct site *f, uint64_t percent)
{
    site_restart(f);
    site_commit(f);
    f->settings.bytes_max = statistics_status(f->st).file_bytes * percent / 100;
    site_restart(f);
    assert_in_range(statistics_status(f->st).file_bytes, 1, f->settings.bytes_max);
}

/* Makes the file look as if an earlier release had run on it, so that the rows are counted anew. */
static void
check_sizes_of_rows(struct site *f, const char *topic)
{
    sqlite3 *db;
    site_commit(f);
    const struct owner before = *owners_find(f->st, str_of(topic));
    site_stop(f);
    assert_int_equal(sqlite3_open(f->path, &db), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(db, "UPDATE statistics_state SET value = value - 1 WHERE name = 'aged_ms'",
                     NULL, NULL, NULL),
        SQLITE_OK);
    sqlite3_close(db);
    site_restart(f);
    assert_true(sqlite3_stmt_status(f->st->sql[HOURS_SIZES], SQLITE_STMTSTATUS_RUN, false) > 0);
    for (int table = 0; table < ROW_TABLES; table++)
        assert_int_equal(owners_find(f->st, str_of(topic))->row_bytes[table],
                         before.row_bytes[table]);
}

/* ---- bytes ---- */

/* Broken if many small topics pushed out the larger topic of a small owner, or its rows, or if old
 * steps outlasted the last day of readings. */
static void
the_largest_database_pays_with_steps_then_readings_then_hours(void **state)
{
    const char *others = "SELECT count(*) FROM statistics WHERE topic NOT LIKE '%servers%'";
    struct site f;
    (void)state;
    site_open(&f, 400);
    write_readings(&f, METER, 1, days_ago(300, 299), 20000);
    write_readings(&f, GARDEN, 1, days_ago(20, 19), 60000);
    write_readings(&f, SERVERS, 10, days_ago(20, 0), 4 * STEP_MS);
    int64_t other_count = site_query(&f, others);

    shrink_file(&f, 70);
    assert_int_equal(count_samples(&f, SERVERS "0", days_ago(1, 0)), 72);
    assert_in_range(site_query(&f, "SELECT count(*) " SERVER_ROWS "300"), 72, 15 * 72);
    assert_int_equal(site_query(&f, "SELECT count(*) " SERVER_ROWS "3600"), 20 * 24);
    assert_string_equal(statistics_status(f.st).readings_topics, "$influx/servers/#");
    check_sizes_of_rows(&f, SERVERS);

    shrink_file(&f, 45);
    assert_int_equal(count_samples(&f, SERVERS "0", SPAN_ALL), 0);
    assert_in_range(site_query(&f, "SELECT count(*) " SERVER_ROWS "3600"), 24, 15 * 24);
    assert_int_equal(statistics_status(f.st).room, ROOM_NONE);
    assert_false(forecast_has_no_room(f.st, catalog_topic(f.st, STR(METER "0"))));
    assert_int_equal(count_samples(&f, METER "0", SPAN_ALL), 4320);
    assert_int_equal(count_samples(&f, GARDEN "0", SPAN_ALL), 1440);
    assert_int_equal(site_query(&f, others), other_count);
    check_sizes_of_rows(&f, SERVERS);
    site_close(&f);
}

/* Broken if the others paid once the owner that fills the disk has nothing left but its hours. */
static void
a_large_house_leaves_a_database_its_half(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    write_readings(&f, GARDEN, 1, days_ago(300, 299), 20000);
    write_readings(&f, METER, 5, days_ago(100, 60), HOUR_MS);
    site_commit(&f);
    f.settings.disk_bytes = statistics_status(f.st).file_bytes;
    site_wait(&f, 0);
    assert_int_equal(count_samples(&f, METER "0", SPAN_ALL), 0);
    assert_int_equal(count_samples(&f, GARDEN "0", SPAN_ALL), 4320);
    assert_string_equal(statistics_status(f.st).readings_topics, "#");
    site_close(&f);
}

static bool
is_refused_as_full(struct site *f, const char *topic, bool is_packed)
{
    struct offered_field field = {STR("a"), READING_NUMBER};
    struct offered_point point = {.topic       = str_of(topic),
                                  .time_ns     = START_MS * MS_NS,
                                  .field       = &field,
                                  .field_count = 1,
                                  .is_packed   = is_packed};
    struct offer         offer = {.point = &point, .count = 1};
    statistics_admit(f->st, &offer);
    bool is_full = is_packed ? offer.lacks_room && offer.over_limit_count == 0
                             : point.is_refused &&
                                   str_starts(buf_str(&offer.refusal), STR("the database is full"));
    buf_fini(&offer.refusal);
    return is_full;
}

/* Broken if a small disk cost a database its hours, or if its writers could fill that disk. */
static void
a_database_that_fills_the_disk_keeps_its_hours_and_refuses_points(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    write_readings(&f, METER, 1, days_ago(300, 299), HOUR_MS);
    write_readings(&f, GARDEN, 1, days_ago(300, 299), HOUR_MS);
    write_readings(&f, SERVERS, 5, days_ago(100, 60), HOUR_MS);
    site_restart(&f);
    site_commit(&f);
    f.settings.disk_bytes = statistics_status(f.st).file_bytes * 4 / 3;
    site_wait(&f, 0);
    assert_false(is_refused_as_full(&f, SERVERS "0", false));
    f.settings.disk_bytes /= 2;
    site_restart(&f);
    assert_int_equal(site_query(&f, "SELECT count(*) " SERVER_ROWS "3600"), 40 * 24);
    assert_true(is_refused_as_full(&f, SERVERS "0", false) &&
                is_refused_as_full(&f, SERVERS "new", false));
    assert_false(is_refused_as_full(&f, GARDEN "0", false));
    assert_int_equal(count_samples(&f, METER "0", SPAN_ALL), 24);

    f.settings.keep_ms = 65 * DAY_MS;
    site_wait(&f, 0);
    site_commit(&f);
    assert_false(is_refused_as_full(&f, SERVERS "0", false));
    site_close(&f);
}

/* Broken if a database on a large but crowded disk grew until all statistics paused. */
static void
a_database_without_messages_leaves_the_last_free_space(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    write_readings(&f, GARDEN, 1, days_ago(300, 299), HOUR_MS);
    write_readings(&f, SERVERS, 5, days_ago(100, 60), HOUR_MS);
    site_restart(&f);
    site_commit(&f);
    const uint64_t bytes  = statistics_status(f.st).file_bytes;
    f.settings.disk_bytes = 100 * bytes;
    for (int round = 0; round < 3; round++) {
        const bool is_crowded  = round == 1;
        f.settings.spare_bytes = is_crowded ? bytes / 4 : bytes;
        site_wait(&f, 0);
        assert_int_equal(is_refused_as_full(&f, SERVERS "0", true), is_crowded);
        assert_false(is_refused_as_full(&f, SERVERS "0", false));
        assert_false(is_refused_as_full(&f, GARDEN "0", true));
    }
    assert_int_equal(count_samples(&f, SERVERS "0", SPAN_ALL), 40 * 24);
    site_close(&f);
}

/* ---- series ---- */

/* Returns the number of series that the prefix gets before the first refusal. */
static int
take_series(struct site *f, const char *prefix, int count_max)
{
    char topic[64], field[16];
    for (int i = 0; i < count_max; i++) {
        snprintf(topic, sizeof topic, "%s%d", prefix, i / 50);
        snprintf(field, sizeof field, "f%d", i % 50);
        catalog_make_room(f->st, str_of(topic));
        if (!catalog_admit(f->st, str_of(topic), str_of(field), 50))
            return i;
    }
    return count_max;
}

/* Broken if one owner took the last series, or lost some of its own to another, or if a house
 * alone got less than the limit. */
LONG_TEST(the_last_tenth_of_the_series_is_for_small_owners);
static void
the_last_tenth_of_the_series_is_for_small_owners(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    int count = take_series(&f, "$influx/a/autogen/m", 100000);
    assert_in_range(count, 89900, 90000);
    site_restart(&f);
    assert_false(families_are_all_small(f.st));
    assert_int_equal(take_series(&f, "$influx/b/autogen/m", 10000), (100000 - count) / 2);
    assert_int_equal(take_series(&f, "$influx/c/autogen/m", 2000), 2000);
    assert_in_range(take_series(&f, METER, 20000), 13000, 13050);
    assert_int_equal(statistics_status(f.st).series_count, 110000);
    site_close(&f);

    site_open(&f, 400);
    assert_int_equal(take_series(&f, METER, 100000), 100000);
    assert_int_equal(take_series(&f, "$influx/a/autogen/m", 5000), 5000);
    assert_int_equal(take_series(&f, "lamp/", 1), 0);
    assert_int_equal(take_series(&f, "$influx/b/autogen/m", 10000), 5000);
    assert_int_equal(statistics_status(f.st).series_count, 110000);
    site_close(&f);
}

/* Broken if the reserve for small owners came out of the fields that one database may have. */
static void
one_database_gets_all_fields(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    assert_true(owners_have_room(f.st, STR(SERVERS), OWNED_NOTES, NOTES_MAX));
    assert_false(owners_have_room(f.st, STR(SERVERS), OWNED_NOTES, NOTES_MAX + 1));
    site_close(&f);
}

/* ---- durations ---- */

static void
set_durations(struct site *f, uint32_t readings_days, uint32_t statistics_days)
{
    const struct topic_rule rule = {STR("$influx/servers/#"), true,
                                    .readings_s   = readings_days * 86400,
                                    .statistics_s = statistics_days * 86400};
    blob_drop(f->settings.rules);
    f->settings.rules = reading_rules_new(&rule, 1);
    site_wait(f, 0);
}

/* Broken if a section's durations reached other topics, or if a slip or a wrong clock removed data.
 */
static void
a_section_shortens_the_life_of_its_topics(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    f.settings.shrinks_at_once = false;
    write_readings(&f, SERVERS, 2, days_ago(20, 15), HOUR_MS);
    write_readings(&f, SERVERS, 1, days_ago(15, 0), HOUR_MS);
    write_readings(&f, GARDEN, 1, days_ago(20, 0), HOUR_MS);
    set_durations(&f, 3, 10);
    site_wait(&f, DAY_MS - 1);
    site_restart(&f);
    assert_int_equal(count_samples(&f, SERVERS "0", SPAN_ALL), 20 * 24);
    site_wait(&f, 1);
    for (int jumps = 0; jumps < 2; jumps++, f.now.wall.ms += 100 * DAY_MS) {
        site_wait(&f, HOUR_MS);
        write_readings(&f, SERVERS, 2, days_ago(12, 11), HOUR_MS);
        assert_int_equal(count_samples(&f, SERVERS "0", SPAN_ALL), 2 * 24);
        assert_int_equal(site_query(&f, "SELECT count(*) " SERVER_ROWS "3600"), 9 * 24);
        assert_int_equal(site_query(&f, "SELECT count(*) " SERVER_ROWS "300"), 9 * 24);
        assert_null(catalog_topic(f.st, STR(SERVERS "1")));
        assert_int_equal(count_samples(&f, GARDEN "0", SPAN_ALL), 20 * 24);
    }
    check_sizes_of_rows(&f, SERVERS);
    site_close(&f);
}

/* ---- the forecast ---- */

struct load {
    int      topic_count;
    int64_t  interval_ms;
    uint64_t bytes_max;
};

static void
run_hours(struct site *f, struct load load, int64_t hours)
{
    const struct span times = {f->now.wall.ms, f->now.wall.ms + hours * HOUR_MS};
    for (int64_t ms = times.from; ms < times.until; ms += STEP_MS) {
        f->now.wall.ms += STEP_MS;
        f->now.boot_ms += STEP_MS;
        if (ms % time_max(load.interval_ms, STEP_MS) == 0)
            write_readings(f, SERVERS, load.topic_count, span_around(ms, STEP_MS),
                           load.interval_ms);
        if (ms % time_max(5 * load.interval_ms, STEP_MS) == 0)
            write_readings(f, SERVERS "slow", 1, span_around(ms, STEP_MS), 5 * load.interval_ms);
    }
    write_readings(f, METER, 1, times, HOUR_MS);
    site_wait(f, 0);
    site_commit(f);
}

static void
assert_within_a_fifth(uint64_t forecast_days, double days)
{
    print_message("forecast %d days, kept %.1f\n", (int)forecast_days, days);
    assert_true((double)forecast_days >= 0.8 * days && (double)forecast_days <= 1.2 * days);
}

/* Compares the forecasts after 6 hours and after 3 days with the day of the first loss, and that of
 * a full file with the readings that it has. */
static void
check_forecast(struct load load)
{
    struct site f;
    site_open(&f, 400);
    f.settings.bytes_max = load.bytes_max;
    run_hours(&f, load, 6);
    uint64_t early_days = statistics_status(f.st).readings_days;
    for (int i = 0; i < 11; i++)
        run_hours(&f, load, 6);
    site_restart(&f);
    uint64_t later_days = statistics_status(f.st).readings_days;
    while (f.st->state.cut_until_ms == 0)
        run_hours(&f, load, 12);
    assert_within_a_fifth(early_days, (double)(f.now.wall.ms - START_MS) / DAY_MS);
    assert_within_a_fifth(later_days, (double)(f.now.wall.ms - START_MS) / DAY_MS);
    for (int i = 0; i < 8; i++)
        run_hours(&f, load, 12);
    assert_within_a_fifth(statistics_status(f.st).readings_days,
                          (double)count_samples(&f, SERVERS "0", SPAN_ALL) *
                              (double)load.interval_ms / DAY_MS);
    site_close(&f);
}

/* Broken if the forecast left out the steps, which are most of this file. */
static void
the_forecast_counts_rows(void **state)
{
    (void)state;
    check_forecast((struct load){2, 60000, 2 << 20});
}

/* Broken if the forecast took the first hours for a day, or let steps grow beyond their 30 days. */
LONG_TEST(the_forecast_holds_for_fast_and_slow_topics);
static void
the_forecast_holds_for_fast_and_slow_topics(void **state)
{
    (void)state;
    check_forecast((struct load){1, 10000, 2 << 20});
    check_forecast((struct load){2, STEP_MS, 3 << 20});
    check_forecast((struct load){6, HOUR_MS, 3 << 19});
}

/* Broken if the forecast ignored the durations with which the operator has answered it. */
static void
shorter_durations_end_the_shortage(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    f.settings.bytes_max = 6 << 20;
    run_hours(&f, (struct load){.topic_count = 4, .interval_ms = 60000}, 6);
    assert_in_range(statistics_status(f.st).readings_days, 10, 50);
    set_durations(&f, 3, 10);
    assert_int_equal(statistics_status(f.st).readings_days, 400);
    site_close(&f);

    site_open(&f, 400);
    set_durations(&f, 3, 10);
    write_readings(&f, SERVERS, 1, span_around(START_MS, STEP_MS), STEP_MS);
    site_wait(&f, 0);
    assert_int_equal(statistics_status(f.st).readings_days, 3);
    site_close(&f);
}

/* Broken if the forecast waited for a commit, or took a first reading for that of a whole day. */
static void
an_early_forecast_is_not_too_high(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    f.settings.bytes_max = 3 << 20; /* for 14 days */
    site_wait(&f, 0);
    for (int i = 0; i < 15; i++, site_commit(&f)) {
        write_readings(&f, SERVERS, 6, span_around(f.now.wall.ms, STEP_MS), STEP_MS);
        site_wait(&f, STEP_MS);
        assert_in_range(statistics_status(f.st).readings_days, 7, 21);
    }
    site_close(&f);
}

/* Broken if a backfill passed for silent topics, or if only a restart showed that it did not fit.
 */
static void
the_forecast_follows_a_backfill(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    f.settings.bytes_max = 300 << 10;
    arrival_ms           = START_MS;
    write_readings(&f, METER, 1, days_ago(1, 0), HOUR_MS);
    for (int day = 100; day > 60; day -= 4) {
        write_readings(&f, SERVERS, 5, days_ago(day, day - 4), HOUR_MS);
        site_commit(&f);
        site_wait(&f, 0);
        assert_string_equal(statistics_status(f.st).readings_topics, "$influx/servers/#");
        assert_in_range(statistics_status(f.st).readings_days, 0, 20);
    }
    arrival_ms = 0;
    for (int restarts = 0; restarts < 2; restarts++, site_restart(&f))
        assert_int_equal(statistics_status(f.st).room, ROOM_NONE);
    site_close(&f);
}

/* ---- a bulk ---- */

static void
open_for_bulk(struct site *f)
{
    const struct topic_rule rule = {STR("$influx/servers/#"), true, .omits_lines = true};
    site_open(f, 400);
    blob_drop(f->settings.rules);
    f->settings.rules     = reading_rules_new(&rule, 1);
    f->settings.bytes_max = 1 << 30;
    site_wait(f, 0);
}

static void
run_bulk(struct site *f, int minutes)
{
    for (int i = 0; i < minutes; i++) {
        write_readings(f, SERVERS, BULK_TOPICS_MIN, span_around(f->now.wall.ms, 60000), 10000);
        site_wait(f, 60000);
    }
}

/* Broken if the forecast overlooked the readings that wait half an hour for their blocks. */
static void
the_forecast_of_a_bulk_holds_after_ten_minutes(void **state)
{
    struct site f;
    uint64_t    days[7];
    (void)state;
    open_for_bulk(&f);
    for (int i = 0; i < 7; i++) {
        run_bulk(&f, 10);
        days[i] = statistics_status(f.st).readings_days;
    }
    for (int i = 0; i < 6; i++)
        assert_within_a_fifth(days[i], (double)days[6]);
    site_close(&f);
}

/* Broken if a deletion kept queries waiting until the whole buffer was packed. */
static void
a_deletion_packs_a_bulk_in_slices(void **state)
{
    struct site f;
    (void)state;
    open_for_bulk(&f);
    run_bulk(&f, 1);
    site_delete(&f, &(struct deletion){.id         = 1,
                                       .made       = f.now.wall,
                                       .before     = DELETION_ANY_TIME,
                                       .filter     = STR(SERVERS "499"),
                                       .marks      = &(struct mark){1, last_seq},
                                       .mark_count = 1});
    statistics_configure(f.st, &f.settings, &f.now);
    assert_true(
        statistics_work(f.st, &(struct statistics_news){.has_room = true, .wants_commit = true}));
    assert_true(f.st->buffer_bytes > 0);
    assert_int_equal(statistics_status(f.st).noted_deletions, 0);
    site_wait(&f, 0);
    assert_int_equal(statistics_status(f.st).erased_deletions, f.settings.deletions->version);
    assert_null(catalog_topic(f.st, STR(SERVERS "499")));
    assert_int_equal(count_samples(&f, SERVERS "498", SPAN_ALL), 6);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_largest_database_pays_with_steps_then_readings_then_hours),
        cmocka_unit_test(a_large_house_leaves_a_database_its_half),
        cmocka_unit_test(a_database_that_fills_the_disk_keeps_its_hours_and_refuses_points),
        cmocka_unit_test(a_database_without_messages_leaves_the_last_free_space),
        cmocka_unit_test(the_last_tenth_of_the_series_is_for_small_owners),
        cmocka_unit_test(a_section_shortens_the_life_of_its_topics),
        cmocka_unit_test(the_forecast_counts_rows),
        cmocka_unit_test(the_forecast_holds_for_fast_and_slow_topics),
        cmocka_unit_test(shorter_durations_end_the_shortage),
        cmocka_unit_test(one_database_gets_all_fields),
        cmocka_unit_test(an_early_forecast_is_not_too_high),
        cmocka_unit_test(the_forecast_follows_a_backfill),
        cmocka_unit_test(the_forecast_of_a_bulk_holds_after_ten_minutes),
        cmocka_unit_test(a_deletion_packs_a_bulk_in_slices),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
