/* The statistics without a log, under a clock that the tests set.  The scenarios of
 * sim/whole/scenarios/history/statistics_test.c have the log and the peers. */
#include "history/store/pages.h"

#include "base/blob.h"
#include "base/prng.h"
#include "history/store/bundle.h"
#include "history/series/chart.h"
#include "tests/long_test.h"
#include "tests/store_kit.h"

#include <sqlite3.h>

#define START_MS (20000 * DAY_MS)

enum { PATH_BYTES = 128 };

struct file_fixture {
    char                       dir[64], path[PATH_BYTES];
    struct statistics         *st;
    struct statistics_settings settings;
    struct clocks              now;
};

static void
work(struct file_fixture *f)
{
    do
        statistics_configure(f->st, &f->settings, &f->now);
    while (statistics_work(f->st, &(struct statistics_news){0}));
    assert_int_equal(statistics_commit(f->st), ERR_OK);
}

static void
reopen(struct file_fixture *f)
{
    struct buf problem = {0};
    statistics_close(f->st);
    assert_int_equal(statistics_open(&f->st, f->path, STR("c"), NULL, &problem), ERR_OK);
    statistics_configure(f->st, &f->settings, &f->now);
}

static void
open_fixture(struct file_fixture *f)
{
    *f = (struct file_fixture){.settings = {.keep_ms     = 400 * DAY_MS,
                                            .readings_ms = 400 * DAY_MS,
                                            .rules       = reading_rules_new(NULL, 0)},
                               .now      = {{START_MS}, 1, true}};
    kit_folder(f->dir);
    snprintf(f->path, sizeof f->path, "%s/" STATISTICS_FILE, f->dir);
    reopen(f);
}

static void
close_fixture(struct file_fixture *f)
{
    statistics_close(f->st);
    blob_drop(f->settings.rules);
    kit_folder_gone(f->dir);
}

static void
pass_time(struct file_fixture *f, int64_t ms)
{
    f->now.wall.ms += ms;
    f->now.boot_ms += (uint64_t)ms;
    work(f);
}

static void
count(struct file_fixture *f, const char *topic, const char *body, int64_t ago_ms)
{
    statistics_count(f->st, &(struct entry){.topic = str_of(topic),
                                            .body  = str_of(body),
                                            .wall  = {f->now.wall.ms - ago_ms}});
}

/* Runs a statement on another connection, and returns its first number. */
static int64_t
query_file(const char *path, const char *text)
{
    sqlite3      *db;
    sqlite3_stmt *q;
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, text, -1, &q, NULL), SQLITE_OK);
    int64_t number = sqlite3_step(q) == SQLITE_ROW ? sqlite3_column_int64(q, 0) : -1;
    sqlite3_finalize(q);
    sqlite3_close(db);
    return number;
}

#define STEPS_SUM "SELECT total(sum) FROM statistics WHERE seconds = 300"
#define HOURS_SUM "SELECT total(sum) FROM statistics WHERE seconds = 3600"

/* Returns how many readings a chart of all plain bodies gets. */
static uint64_t
read_count(struct file_fixture *f, int64_t step_ms)
{
    const struct series_query query = {STR("#"), &STR(""), 1, .range = SPAN_ALL,
                                       .grid.step_ms = step_ms};
    struct chart              chart = {0};
    chart_begin(&chart, &query, NULL);
    statistics_read(f->st, &query, &chart.fold);
    uint64_t found = chart.value_count;
    chart_clear(&chart);
    return found;
}

/* Broken if a reading is lost or doubled on its way from steps to hours, or stays for ever. */
static void
rows_age_from_steps_to_hours_to_nothing(void **state)
{
    struct file_fixture f;
    (void)state;
    open_fixture(&f);
    count(&f, "t", "1", 0);
    pass_time(&f, STEP_MS);
    count(&f, "t", "2", 0);
    assert_int_equal(read_count(&f, HOUR_MS), 2);
    pass_time(&f, HOUR_MS);
    count(&f, "t", "4", HOUR_MS);
    count(&f, "t", "8", 401 * DAY_MS);
    reopen(&f);
    assert_int_equal(query_file(f.path, STEPS_SUM), 7);
    assert_int_equal(query_file(f.path, HOURS_SUM), 7);
    assert_int_equal(read_count(&f, STEP_MS), 3);
    pass_time(&f, 31 * DAY_MS);
    assert_int_equal(query_file(f.path, STEPS_SUM), 0);
    assert_int_equal(read_count(&f, DAY_MS), 3);
    pass_time(&f, 371 * DAY_MS);
    assert_int_equal(query_file(f.path, "SELECT count(*) FROM statistics_series"), 0);
    close_fixture(&f);
}

/* Broken if a clock that says 2099 for a while erased the years. */
static void
a_wrong_clock_removes_nothing(void **state)
{
    struct file_fixture f;
    (void)state;
    open_fixture(&f);
    count(&f, "t", "1", 300 * DAY_MS);
    f.now = (struct clocks){{START_MS + 27000 * DAY_MS}, 2, false};
    pass_time(&f, DAY_MS);
    f.now = (struct clocks){{START_MS + DAY_MS}, f.now.boot_ms, true};
    work(&f);
    count(&f, "t", "2", 0);
    assert_int_equal(read_count(&f, DAY_MS), 2);
    close_fixture(&f);
}

static void
set_clock(struct file_fixture *f, int64_t day, bool is_synced)
{
    f->now = (struct clocks){{START_MS + day * DAY_MS}, f->now.boot_ms, is_synced};
}

/* Broken if a file that began in the future counted nothing, or went on believing that date. */
static void
a_first_start_in_the_future_does_no_harm(void **state)
{
    struct file_fixture f;
    (void)state;
    open_fixture(&f);
    count(&f, "t", "1", 0);
    pass_time(&f, 2 * HOUR_MS);
    set_clock(&f, -7000, false);
    reopen(&f);
    work(&f);
    count(&f, "t", "2", 0);
    count(&f, "t", "4", 300 * DAY_MS);
    assert_int_equal(read_count(&f, DAY_MS), 3);
    set_clock(&f, 0, true);
    pass_time(&f, DAY_MS);
    assert_int_equal(query_file(f.path, STEPS_SUM), 3);
    assert_int_equal(query_file(f.path, HOURS_SUM), 7);
    close_fixture(&f);
}

/* Broken if a machine that starts with an old date each time never removed a row. */
static void
rows_age_although_the_clock_is_set_at_each_start(void **state)
{
    struct file_fixture f;
    (void)state;
    open_fixture(&f);
    for (int day = 380; day < 420; day++) {
        set_clock(&f, 0, false);
        reopen(&f);
        set_clock(&f, day, true);
        work(&f);
        count(&f, "t", "1", 0);
        pass_time(&f, DAY_MS);
    }
    assert_int_equal(query_file(f.path, STEPS_SUM), 30);
    assert_int_equal(query_file(f.path, HOURS_SUM), 40);
    close_fixture(&f);
}

/* Broken if downtime counted by an unchecked or absurd clock, at once, or never. */
static void
downtime_counts_between_synchronised_clocks(void **state)
{
    static const struct {
        int64_t day, left;
        bool    is_synced;
    } starts[] = {{200, 0, true}, {200, 1, false}, {7000, 1, true}};
    struct file_fixture f;
    (void)state;
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        open_fixture(&f);
        count(&f, "t", "1", 300 * DAY_MS);
        set_clock(&f, starts[i].day, starts[i].is_synced);
        reopen(&f);
        pass_time(&f, HOUR_MS / 2);
        assert_int_equal(query_file(f.path, HOURS_SUM), 1);
        pass_time(&f, HOUR_MS / 2);
        assert_int_equal(query_file(f.path, HOURS_SUM), starts[i].left);
        close_fixture(&f);
    }
}

/* Broken if any sequence of wrong clocks removed a reading before its time, or hid or doubled it.
 */
static void
no_clock_removes_a_young_reading(void **state)
{
    static const int64_t errors[] = {0, 0, 0, 1, -1, 45, -45, 7168, -7168, -19999};
    struct file_fixture  f;
    struct prng          r = {1};
    (void)state;
    for (int run = 0; run < 10; run++) {
        uint64_t counted = 0;
        open_fixture(&f);
        for (int64_t day = 0; day < 390; day += 13) {
            int64_t error = errors[prng_next(&r) % (sizeof errors / sizeof *errors)];
            set_clock(&f, day + error, prng_next(&r) % 2);
            if (prng_next(&r) % 2 && error > 45)
                reopen(&f);
            work(&f);
            if (error == 0)
                count(&f, "t", "1", 0);
            counted += error == 0;
            pass_time(&f, 13 * DAY_MS);
            assert_int_equal(read_count(&f, DAY_MS), counted);
        }
        close_fixture(&f);
    }
}

static void
fill_days(struct file_fixture *f, int days)
{
    for (int hour = days * 24; hour > 0; hour--)
        count(f, hour % 2 ? "a" : "b", hour % 3 ? "1" : "1.25", hour * HOUR_MS);
    work(f);
}

/* Broken if the file grew beyond its limit, obeyed a lower one at once, or lost new rows instead of
 * old ones. */
static void
the_oldest_rows_make_room(void **state)
{
    struct file_fixture f;
    (void)state;
    open_fixture(&f);
    fill_days(&f, 300);
    f.settings.bytes_max = statistics_status(f.st).file_bytes / 2;
    work(&f);
    pass_time(&f, DAY_MS - 1);
    assert_int_equal(read_count(&f, DAY_MS), 300 * 24);
    pass_time(&f, 1);
    assert_in_range(statistics_status(f.st).file_bytes, 1, f.settings.bytes_max);
    assert_in_range(read_count(&f, DAY_MS), 50 * 24, 200 * 24);
    assert_int_equal(query_file(f.path, "SELECT max(time_ms) FROM statistics"), START_MS - HOUR_MS);
    close_fixture(&f);
}

/* Broken if a topic for each request, or a key for each body, left no series for new devices. */
LONG_TEST(fleeting_series_make_room);
static void
fleeting_series_make_room(void **state)
{
    struct file_fixture f;
    char                text[PATH_BYTES];
    (void)state;
    open_fixture(&f);
    for (int i = 0; i < 300; i++) {
        snprintf(text, sizeof text, "{\"k%d\":1}", i);
        count(&f, "keys", text, 0);
    }
    assert_int_equal(statistics_status(f.st).series_count, 256);
    for (int i = 0; i < STATISTICS_SERIES_MAX / 10 + 100; i++) {
        snprintf(text, sizeof text, "reply/%d", i);
        count(&f, text, "[0,0,0,0,0,0,0,0,0,0]", 0);
    }
    count(&f, "house/new", "1", 0);
    assert_int_equal(read_count(&f, DAY_MS), 1);
    assert_in_range(statistics_status(f.st).series_count, 99000, STATISTICS_SERIES_MAX);
    close_fixture(&f);
}

/* Returns how many rows have changed. */
static uint64_t
copy_pages(struct file_fixture *from, struct file_fixture *to)
{
    struct buf         page = {0};
    struct page_result result;
    uint64_t           changed = 0;
    for (struct page_place place = {0}; place.part != PAGES_END; buf_reset(&page)) {
        assert_int_equal(statistics_write_page(from->st, SPAN_ALL, &place, 500, &page), ERR_OK);
        assert_int_equal(statistics_merge_page(to->st, buf_str(&page), TIES_STAY, &result), ERR_OK);
        changed += result.changed_count;
    }
    buf_fini(&page);
    work(to);
    return changed;
}

/* Broken if a page lost a row, or if merging it twice counted twice. */
static void
pages_can_be_merged_again(void **state)
{
    struct file_fixture from, to;
    (void)state;
    open_fixture(&from);
    open_fixture(&to);
    fill_days(&from, 40);
    assert_true(copy_pages(&from, &to) > 40 * UINT64_C(24));
    assert_int_equal(copy_pages(&from, &to), 0);
    assert_int_equal(query_file(to.path, HOURS_SUM), query_file(from.path, HOURS_SUM));
    assert_int_equal(query_file(to.path, STEPS_SUM), query_file(from.path, STEPS_SUM));
    close_fixture(&from);
    close_fixture(&to);
}

/* Broken if a broker whose clock is slow lost the rows that it has fetched meanwhile. */
static void
a_row_from_the_future_is_kept(void **state)
{
    struct file_fixture from, to;
    (void)state;
    open_fixture(&from);
    open_fixture(&to);
    count(&from, "t", "1", 0);
    pass_time(&from, 70 * DAY_MS);
    copy_pages(&from, &to);
    pass_time(&to, DAY_MS);
    assert_int_equal(read_count(&to, DAY_MS), 1);
    close_fixture(&from);
    close_fixture(&to);
}

/* Broken if a page from outside could crash the broker, or leave rows that it calls damaged. */
static void
changed_and_cut_pages_do_no_harm(void **state)
{
    struct file_fixture f;
    struct buf          page  = {0};
    struct page_place   place = {0};
    struct page_result  result;
    struct prng         r = {1};
    (void)state;
    open_fixture(&f);
    fill_days(&f, 1);
    while (place.part != PAGES_STEPS)
        assert_int_equal(statistics_write_page(f.st, SPAN_ALL, &place, 5000, &page), ERR_OK);
    for (size_t i = 0; i < 4 * page.n; i++) {
        size_t  at     = i % page.n;
        uint8_t before = page.p[at];
        page.p[at]     = (uint8_t)prng_next(&r);
        enum err e     = statistics_merge_page(f.st, (struct str){page.p, i < page.n ? at : page.n},
                                               TIES_STAY, &result);
        assert_true(e == ERR_OK || e == ERR_PROTO);
        page.p[at] = before;
    }
    reopen(&f);
    assert_true(read_count(&f, DAY_MS) >= 24);
    assert_int_equal(statistics_status(f.st).failure, ERR_OK);
    buf_fini(&page);
    close_fixture(&f);
}

static void
ignore_fault(void *ctx, const char *line)
{
    (void)ctx, (void)line;
}

static struct bundle_report
check_file(const char *path)
{
    struct bundle_report found;
    struct buf           problem = {0};
    assert_int_equal(bundle_check(path, BUNDLE_PAGES, ignore_fault, NULL, &found, &problem),
                     ERR_OK);
    buf_fini(&problem);
    return found;
}

/* Broken if a backup lost rows, or if `verify` overlooked wrong ones. */
static void
a_backup_carries_the_rows(void **state)
{
    struct file_fixture f;
    struct buf          problem = {0};
    char                backup[PATH_BYTES];
    (void)state;
    open_fixture(&f);
    fill_days(&f, 3);
    snprintf(backup, sizeof backup, "%s/backup.db", f.dir);
    query_file(backup, "CREATE TABLE messages (body)");
    assert_true(bundle_is_backup(backup) && !bundle_is_backup(f.path));
    assert_int_equal(bundle_pack(f.path, backup, &problem), ERR_OK);
    assert_int_equal(check_file(backup).series_count, 2);
    count(&f, "later", "1", 0);
    statistics_close(f.st);
    f.st = NULL;
    assert_int_equal(bundle_unpack(backup, f.path, true, &problem), ERR_OK);
    assert_false(check_file(backup).has_statistics);
    reopen(&f);
    assert_int_equal(read_count(&f, DAY_MS), 72);
    assert_int_equal(check_file(f.path).faults, 0);
    query_file(f.path, "UPDATE statistics_hours SET min = 9, series = series + 100 WHERE hour = 1");
    assert_int_equal(check_file(f.path).faults, 12);
    assert_int_not_equal(bundle_pack(f.dir, backup, &problem), ERR_OK);
    buf_fini(&problem);
    close_fixture(&f);
}

/* Broken if a broker wrote into the file of another cluster, or of a later release. */
static void
foreign_files_are_refused(void **state)
{
    struct file_fixture f;
    struct buf          problem = {0};
    (void)state;
    open_fixture(&f);
    statistics_close(f.st);
    f.st = NULL;
    assert_int_equal(statistics_open(&f.st, f.path, STR("other"), NULL, &problem), ERR_INVALID);
    query_file(f.path, "PRAGMA user_version = 99");
    assert_int_equal(statistics_open(&f.st, f.path, STR("c"), NULL, &problem), ERR_STALE);
    buf_fini(&problem);
    close_fixture(&f);
}

/* Broken if another program's lock lost committed rows, or stopped the statistics for ever. */
static void
the_statistics_go_on_after_a_lock(void **state)
{
    struct file_fixture f;
    sqlite3            *other;
    (void)state;
    open_fixture(&f);
    fill_days(&f, 1);
    reopen(&f);
    assert_int_equal(statistics_commit(f.st), ERR_OK);
    assert_int_equal(sqlite3_open(f.path, &other), SQLITE_OK);
    assert_int_equal(sqlite3_exec(other, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    count(&f, "a", "1", 0);
    assert_int_equal(statistics_commit(f.st), ERR_BUSY);
    sqlite3_close(other);
    pass_time(&f, STEP_MS);
    assert_int_equal(read_count(&f, DAY_MS), 24);
    assert_int_equal(statistics_status(f.st).failure, ERR_OK);
    close_fixture(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_age_from_steps_to_hours_to_nothing),
        cmocka_unit_test(a_wrong_clock_removes_nothing),
        cmocka_unit_test(a_first_start_in_the_future_does_no_harm),
        cmocka_unit_test(rows_age_although_the_clock_is_set_at_each_start),
        cmocka_unit_test(downtime_counts_between_synchronised_clocks),
        cmocka_unit_test(no_clock_removes_a_young_reading),
        cmocka_unit_test(the_oldest_rows_make_room),
        cmocka_unit_test(fleeting_series_make_room),
        cmocka_unit_test(pages_can_be_merged_again),
        cmocka_unit_test(a_row_from_the_future_is_kept),
        cmocka_unit_test(changed_and_cut_pages_do_no_harm),
        cmocka_unit_test(a_backup_carries_the_rows),
        cmocka_unit_test(foreign_files_are_refused),
        cmocka_unit_test(the_statistics_go_on_after_a_lock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
