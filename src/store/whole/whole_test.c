/* Broken if a backup lacks acknowledged messages, or has damage that stays unnoticed until the
 * backup is needed. */
#include "store/whole/whole.h"

#include "store/store_private.h"
#include "tests/store_kit.h"

enum { LINES_BYTES = 8192 };

/* What the check said, a line each. */
static char said[LINES_BYTES];

static void
on_fault(void *ctx, const char *line)
{
    size_t n = strlen(said);
    (void)ctx;
    snprintf(said + n, sizeof said - n, "%s\n", line);
}

static void
on_progress(void *ctx, uint64_t done, uint64_t total)
{
    (void)ctx;
    assert_true(done <= total);
}

static const struct whole_observer watch = {.fault = on_fault, .progress = on_progress};

static struct whole_report
check(const char *path)
{
    struct whole       *w = NULL;
    struct whole_report found;
    struct buf          problem;
    said[0] = '\0';
    buf_init(&problem, 0);
    assert_int_equal(whole_open(&w, path, WHOLE_SHARED, &problem), ERR_OK);
    assert_string_equal(whole_cluster(w), "hearsay");
    assert_int_equal(whole_check(w, &watch, &found, &problem), ERR_OK);
    whole_close(w);
    buf_fini(&problem);
    return found;
}

/* Two streams, in which one depends on the other and has a gap; the front of both is removed. */
static void
fill(struct disk *d)
{
    struct writer        a = kit_writer(5), b = kit_writer(6);
    struct mark          dep;
    struct commit        late = {.kind = COMMIT_BATCH, .late = true};
    struct commit_result r;
    disk_open(d, false);
    disk_put(d, kit_batch(&a, 10, "a/"), 1);
    disk_put(d, kit_batch(&b, 5, "b"), 2);
    struct retention policy = {.age_ms = 1000};
    retained_drop(disk_retain(d, &policy, 1700000001500));
    disk_put(d, kit_batch(&a, 3, "a/"), 1700000005000);
    dep = (struct mark){5, 13};
    disk_put(d, kit_batch_with(&b, 4, "b", 100, &dep, 1), 1700000005000);
    disk_put(d, kit_gap(&a, 20, NULL, 0), 1700000005000);
    disk_put(d, kit_batch(&a, 2, "a/"), 1700000005000);
    dep        = (struct mark){5, 99};
    late.batch = kit_batch_with(&b, 1, "b", 100, &dep, 1);
    disk_commit(d, &late, 1, 1700000005000, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(late.batch);
}

static void
a_log_as_it_was_written(void **state)
{
    struct disk   d;
    struct whole *w = NULL;
    struct buf    problem;
    char          from[128], to[160];
    (void)state;
    fill(&d);
    disk_path(&d, "", from);
    struct whole_report found = check(from);
    assert_string_equal(said, "");
    assert_int_equal(found.faults, 0);
    assert_int_equal(found.messages, 10);
    assert_int_equal(found.gaps, 1);
    assert_int_equal(found.streams, 2);

    snprintf(to, sizeof to, "%s/copy", d.dir);
    fclose(fopen(to, "w"));
    buf_init(&problem, 0);
    assert_int_equal(whole_open(&w, from, WHOLE_SHARED, &problem), ERR_OK);
    assert_int_equal(whole_copy(w, to, &watch, &problem), ERR_OK);
    whole_close(w);
    assert_int_equal(check(to).messages, 10);
    assert_string_equal(said, "");
    disk_close(&d);
}

static void
each_damage_is_told_with_its_place(void **state)
{
    static const struct {
        const char *sql, *says;
    } damage[] = {
        {"UPDATE messages SET body = 'x' WHERE lsn = 17",
         "message 0000000000000005-12 at lsn 17: its topic, headers or body are damaged"},
        {"UPDATE messages SET seq = 77 WHERE lsn = 17",
         "message 0000000000000005-77 at lsn 17: its row and that of its batch disagree"},
        {"DELETE FROM messages WHERE lsn = 17", "message 0000000000000005-12 at lsn 17 is missing"},
        {"DELETE FROM messages WHERE lsn = 18",
         "messages 0000000000000005-13 to 13, from lsn 18 on, are missing"},
        {"DELETE FROM messages WHERE lsn BETWEEN 16 AND 18",
         "stream 0000000000000005: messages 11 to 13 are missing before lsn 23"},
        {"DELETE FROM batches WHERE lsn = 16",
         "messages 0000000000000005-11 to 13, from lsn 16 on: the row of their batch is missing or "
         "damaged"},
        {"UPDATE batches SET wall_ms = wall_ms + 1 WHERE lsn = 16", "disagree"},
        {"UPDATE batches SET deps = x'00' WHERE lsn = 19",
         "batch 0000000000000006-6 to 9 at lsn 19: its row is damaged"},
        {"UPDATE batches SET chain = zeroblob(16) WHERE lsn = 19",
         "batch 0000000000000006-10 to 10 at lsn 26 does not follow the one before it"},
        {"UPDATE batches SET flags = 0 WHERE lsn = 26",
         "message 0000000000000006-10 at lsn 26 lies before message 0000000000000005-99, on which "
         "it depends"},
        {"UPDATE streams SET head = 30 WHERE stream = 5",
         "stream 0000000000000005 ends at message 22, but its row says 30"},
        {"UPDATE kept SET body = 'x' WHERE topic = 1",
         "the newest message of topic 'a/1' is damaged"},
        {"DELETE FROM topics WHERE id = 3", "a row of the table topics is missing or damaged"},
    };
    struct disk d;
    char        path[128];
    (void)state;
    for (size_t i = 0; i < sizeof damage / sizeof *damage; i++) {
        fill(&d);
        disk_stop(&d);
        disk_path(&d, "", path);
        assert_true(disk_execute(&d, damage[i].sql) > 0);
        assert_true(check(path).faults > 0);
        if (!strstr(said, damage[i].says))
            fail_msg("%s:\n%s does not say\n%s", damage[i].sql, said, damage[i].says);
        if (strstr(damage[i].says, "the table topics")) {
            disk_refuses(&d, STR("hearsay"), ERR_INVALID, "SQLite finds no damage");
            kit_folder_gone(d.dir);
            continue;
        }
        disk_start(&d);
        disk_close(&d);
    }
}

/* The row of a topic of which nothing is left stays for a new one. */
static void
a_topic_that_is_gone_does_not_count(void **state)
{
    struct disk d;
    char        path[128];
    (void)state;
    fill(&d);
    disk_stop(&d);
    disk_path(&d, "", path);
    uint64_t before = check(path).topics;
    disk_execute(&d, "INSERT INTO topics SELECT max(id) + 1, '$hearsay/gone/' || (max(id) + 1),"
                     " 0, 0, 0, 0, 0, 0 FROM topics");
    assert_int_equal(check(path).topics, before);
    assert_string_equal(said, "");
    disk_start(&d);
    disk_close(&d);
}

/* Fills the page with zeros; what the check of such a file says is in `problem`. */
static bool
opens_without(const char *path, long page, struct buf *problem)
{
    static const uint8_t zeros[STORE_PAGE_BYTES];
    static uint8_t       was[STORE_PAGE_BYTES];
    struct whole        *w    = NULL;
    size_t               head = page == 0 ? 100 : 0;
    long                 at   = page * STORE_PAGE_BYTES + (long)head;
    FILE                *f    = fopen(path, "r+");
    assert_true(f && fseek(f, at, SEEK_SET) == 0 && fread(was, sizeof was - head, 1, f) == 1);
    assert_true(fseek(f, at, SEEK_SET) == 0 && fwrite(zeros, sizeof was - head, 1, f) == 1);
    fflush(f);
    buf_reset(problem);
    bool opens = whole_open(&w, path, WHOLE_ALONE, problem) == ERR_OK;
    if (opens)
        whole_close(w);
    assert_true(fseek(f, at, SEEK_SET) == 0 && fwrite(was, sizeof was - head, 1, f) == 1);
    fclose(f);
    return opens;
}

static void
a_page_without_which_nothing_is_read(void **state)
{
    /* Broken: the list of tables is damaged, and nobody hears where. */
    struct disk d;
    struct buf  problem;
    char        path[128], place[64];
    long        failed = 0;
    (void)state;
    disk_open(&d, false);
    disk_stop(&d);
    disk_path(&d, "", path);
    buf_init(&problem, 0);
    for (long page = 0; page < disk_bytes(&d, "") / STORE_PAGE_BYTES; page++) {
        if (opens_without(path, page, &problem))
            continue;
        failed++;
        snprintf(place, sizeof place, "it is damaged at byte %ld, ", page * STORE_PAGE_BYTES);
        if (!str_holds(buf_str(&problem), str_of(place)))
            fail_msg("page %ld: %.*s", page, STR_ARG(buf_str(&problem)));
    }
    assert_true(failed > 1);
    buf_fini(&problem);
    kit_folder_gone(d.dir);
}

static void
what_is_no_log_of_ours(void **state)
{
    static const struct {
        const char *sql;
        enum err    err;
        const char *says;
    } other[] = {
        {"PRAGMA user_version = 7", ERR_STALE, "a newer hearsay wrote it"},
        {"PRAGMA application_id = 1", ERR_INVALID, "another program's SQLite file"},
    };
    struct disk   d;
    struct whole *w = NULL;
    struct buf    problem;
    char          path[128];
    (void)state;
    disk_open(&d, false);
    disk_stop(&d);
    disk_path(&d, "", path);
    buf_init(&problem, 0);
    for (size_t i = 0; i < sizeof other / sizeof *other; i++) {
        buf_reset(&problem);
        disk_execute(&d, other[i].sql);
        assert_int_equal(whole_open(&w, path, WHOLE_SHARED, &problem), other[i].err);
        assert_true(str_holds(buf_str(&problem), str_of(other[i].says)));
    }
    for (long cut = disk_bytes(&d, "") - 1; cut >= 0; cut = cut > 3000 ? cut - 3000 : cut - 100) {
        buf_reset(&problem);
        assert_int_equal(truncate(path, cut), 0);
        assert_int_not_equal(whole_open(&w, path, WHOLE_SHARED, &problem), ERR_OK);
        assert_true(problem.n > 0);
        if (cut >= 100)
            assert_true(str_holds(buf_str(&problem), STR("it is cut off: it ends at byte")));
    }
    buf_fini(&problem);
    kit_folder_gone(d.dir);
}

/* A restore that fails after this step must leave the old file with all of its commits. */
static void
removing_the_wal_keeps_its_commits(void **state)
{
    struct disk d = {0};
    char        path[128];
    sqlite3    *db = NULL;
    (void)state;
    fill(&d);
    disk_stop(&d);
    disk_path(&d, "", path);

    /* Leave a commit in the WAL, as a broker does that is killed. */
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "CREATE TABLE last AS SELECT 7 AS n", NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
    assert_true(disk_bytes(&d, "-wal") > 0);

    assert_int_equal(whole_remove_side_files(path), 0);
    assert_int_equal(disk_number(&d, "SELECT n FROM last"), 7);
    kit_folder_gone(d.dir);
}

/* Broken if the shorter check of a new copy misses a damaged index, which the copy inherits. */
static void
a_copy_has_the_damage_of_an_index(void **state)
{
    struct disk         d;
    struct whole       *w = NULL;
    struct whole_report found;
    struct buf          problem = {0};
    char                from[128], to[128];
    (void)state;
    fill(&d);
    disk_stop(&d);
    disk_execute(&d, "CREATE INDEX mine ON messages(seq); PRAGMA writable_schema = ON;"
                     "UPDATE sqlite_schema SET sql = 'CREATE INDEX mine ON messages(wall_ms)'"
                     " WHERE name = 'mine'");
    disk_path(&d, "", from);
    disk_path(&d, ".copy", to);
    assert_int_equal(whole_open(&w, from, WHOLE_SHARED, &problem), ERR_OK);
    assert_int_equal(whole_copy(w, to, &watch, &problem), ERR_OK);
    whole_close(w);
    said[0] = '\0';
    assert_int_equal(whole_open(&w, to, WHOLE_COPIED, &problem), ERR_OK);
    assert_int_equal(whole_check(w, &watch, &found, &problem), ERR_OK);
    whole_close(w);
    assert_non_null(strstr(said, "missing from index mine"));
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_as_it_was_written),
        cmocka_unit_test(a_copy_has_the_damage_of_an_index),
        cmocka_unit_test(each_damage_is_told_with_its_place),
        cmocka_unit_test(a_topic_that_is_gone_does_not_count),
        cmocka_unit_test(a_page_without_which_nothing_is_read),
        cmocka_unit_test(what_is_no_log_of_ours),
        cmocka_unit_test(removing_the_wal_keeps_its_commits),
    };
    kit_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
