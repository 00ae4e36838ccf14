/* The file remembers its deletions and its highest Lamport time, even if the log is lost. */
#include "tests/readings_kit.h"

#define HOURS_SUM "SELECT total(sum) FROM statistics WHERE seconds = 3600"
#define YESTERDAY_MS (START_MS - DAY_MS)

static void
count(struct site *f, uint64_t stream, int64_t ms, double value)
{
    site_count(f, "t",
               &(struct sample){ms, .id = {stream, 1}, .lamport = 100 * stream,
                                .message_ms = START_MS, .count = 1,
                                .reading = &(struct reading){STR("x"), .number = value}});
}

/* This is what an import of version 0.3.0 has left, and what remains when readings age out. */
static void
add_bare_row(struct site *f, double value)
{
    statistics_count_value(f->st, STR("t"), STR("x"), YESTERDAY_MS - 100 * DAY_MS, value);
}

/* Covers the first two streams.  Of two such deletions, the one with the higher id stays. */
static void
delete_topic(struct site *f, uint64_t id, enum deletion_kind kind)
{
    static const struct mark heads[] = {{1, 1}, {2, 1}};
    site_delete(f, &(struct deletion){id,
                                      {START_MS},
                                      DELETION_ANY_TIME,
                                      STR("t"),
                                      heads,
                                      2,
                                      kind,
                                      .field = kind == DELETE_READINGS ? STR("x") : STR("")});
    site_wait(f, 0);
}

static void
lose_log(struct site *f)
{
    blob_drop(f->settings.deletions);
    f->settings.deletions = NULL;
    site_restart(f);
}

/* Starts with a log that ends at this id. */
static void
start_with_log(struct site *f, struct mark end)
{
    struct buf         problem = {0};
    struct statistics *opened  = NULL;
    site_stop(f);
    assert_int_equal(statistics_open(&opened, f->path, STR("c"), NULL, &problem), ERR_OK);
    f->st = opened;
    statistics_compare_log(f->st, &(struct vector){&end, 1, 1}, 7);
}

static void
open_with_deletion(struct site *f, enum deletion_kind kind)
{
    site_open(f, 400);
    count(f, 1, YESTERDAY_MS, 1);
    add_bare_row(f, 2);
    delete_topic(f, 10, kind);
    assert_int_equal(site_query(f, HOURS_SUM), 0);
    add_bare_row(f, 4);
}

/* Broken if a deletion that returned erased a later row, or spared a reading that it covers. */
static void
a_deletion_that_returns_takes_only_its_own_readings(void **state)
{
    static const enum deletion_kind kinds[] = {DELETE_EVERYTHING, DELETE_READINGS};
    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct site f;
        open_with_deletion(&f, kinds[i]);
        lose_log(&f);
        count(&f, 2, YESTERDAY_MS, 8);
        count(&f, 3, YESTERDAY_MS + 1, 16);
        assert_int_equal(site_query(&f, HOURS_SUM), 28);
        delete_topic(&f, 10, kinds[i]);
        assert_int_equal(site_query(&f, HOURS_SUM), 20);
        delete_topic(&f, 11, kinds[i]);
        assert_int_equal(site_query(&f, HOURS_SUM), 16);
        site_close(&f);
    }
}

/* Broken if a deletion counted as new at a peer or in a backup that lacks its successor. */
static void
replaced_and_retired_deletions_stay_applied(void **state)
{
    struct site f;
    (void)state;
    open_with_deletion(&f, DELETE_EVERYTHING);
    delete_topic(&f, 11, DELETE_EVERYTHING);
    add_bare_row(&f, 8);
    site_delete(&f, &(struct deletion){12, f.now.wall, DELETION_ANY_TIME, STR(DELETION_RETIREMENT),
                                       &(struct mark){11, 1}, .mark_count = 1});
    site_wait(&f, 0);
    assert_int_equal(f.settings.deletions->count, 1);
    lose_log(&f);
    delete_topic(&f, 10, DELETE_EVERYTHING);
    delete_topic(&f, 11, DELETE_EVERYTHING);
    assert_int_equal(site_query(&f, HOURS_SUM), 8);
    site_close(&f);
}

/* Broken if a backup of the log repeated a deletion that the file has forgotten, or if a backup of
 * the file escaped a later deletion. */
static void
only_an_older_log_has_no_new_deletions(void **state)
{
    (void)state;
    for (uint64_t stream = 3; stream <= 5; stream += 2) {
        struct site f;
        open_with_deletion(&f, DELETE_EVERYTHING);
        count(&f, 3, YESTERDAY_MS, 8);
        count(&f, 4, YESTERDAY_MS, 16);
        f.st->state.counted_ms = START_MS;
        lose_log(&f);
        start_with_log(&f, (struct mark){stream, 1});
        delete_topic(&f, 9, DELETE_EVERYTHING);
        assert_int_equal(site_query(&f, HOURS_SUM), stream == 3 ? 28 : 24);
        delete_topic(&f, 11, DELETE_EVERYTHING);
        assert_int_equal(site_query(&f, HOURS_SUM), 24);
        site_close(&f);
    }
}

/* Broken if one bad disk, which damages both files, made the broker repeat its deletions. */
static void
the_successor_of_a_damaged_file_inherits_its_memory(void **state)
{
    struct site f;
    (void)state;
    open_with_deletion(&f, DELETE_EVERYTHING);
    site_query(&f, "DROP TABLE statistics_ids");
    lose_log(&f);
    assert_int_equal(statistics_status(f.st).stamp, 100);
    delete_topic(&f, 10, DELETE_EVERYTHING);
    assert_int_equal(site_query(&f, HOURS_SUM), 4);
    site_close(&f);
}

/* Broken if a nightly deletion made the file grow for ever. */
static void
the_memory_of_deletions_has_a_limit(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    site_query(&f, "WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 262200) "
                   "INSERT INTO statistics_deletions SELECT i - 262300 FROM n");
    delete_topic(&f, 1000000, DELETE_EVERYTHING);
    assert_int_equal(site_query(&f, "SELECT count(*) FROM statistics_deletions"), 262144 + 1);
    site_close(&f);
}

/* Broken if a new log could give a point a lower Lamport time than an old reading has. */
static void
the_file_knows_its_highest_lamport_time(void **state)
{
    struct site f;
    (void)state;
    site_open(&f, 400);
    count(&f, 2, YESTERDAY_MS, 1);
    count(&f, 1, YESTERDAY_MS, 1);
    start_with_log(&f, (struct mark){1, 1});
    assert_int_equal(statistics_status(f.st).stamp, 200);

    /* Version 0.4.0 has not saved it. */
    site_wait(&f, 0);
    f.st->stamp = 0;
    f.st->change_count++;
    start_with_log(&f, (struct mark){1, 1});
    assert_int_equal(statistics_status(f.st).stamp, START_MS * STAMPS_PER_MS);

    site_wait(&f, 0);
    f.st->stamp = STAMP_MAX;
    f.st->change_count++;
    site_restart(&f);
    assert_int_equal(statistics_status(f.st).stamp, 0);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_deletion_that_returns_takes_only_its_own_readings),
        cmocka_unit_test(replaced_and_retired_deletions_stay_applied),
        cmocka_unit_test(only_an_older_log_has_no_new_deletions),
        cmocka_unit_test(the_successor_of_a_damaged_file_inherits_its_memory),
        cmocka_unit_test(the_memory_of_deletions_has_a_limit),
        cmocka_unit_test(the_file_knows_its_highest_lamport_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
