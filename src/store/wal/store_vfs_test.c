/* The store respects the locks of other programs that use broker.db, and its VFS survives a power
 * cut during a truncation. */
#include "store/wal/store_vfs.h"

#include "store/store_private.h"
#include "tests/store_kit.h"

enum { COMMITS = 100 };

static sqlite3 *
open_other(const struct disk *d)
{
    sqlite3 *other = NULL;
    char     path[128];
    disk_path(d, "", path);
    assert_int_equal(vfs_open(path, &other), SQLITE_OK);
    assert_int_equal(sql_exec(other, "SELECT count(*) FROM meta"), ERR_OK);
    return other;
}

/* Returns how often the store has grown its WAL after a commit, while another program held the
 * write lock or did not. */
static uint32_t
count_growth(bool is_locked)
{
    struct disk   d;
    struct writer w     = kit_writer(5);
    uint32_t      count = 0;
    disk_open(&d, false);
    sqlite3 *other = open_other(&d);
    for (int i = 0; i < COMMITS; i++) {
        struct commit_result result;
        const struct commit  commit = {.kind  = COMMIT_BATCH,
                                       .batch = kit_batch_with(&w, 10, "t", 1000, NULL, 0)};
        store_commit(d.s, &commit, 1, (struct wall){1}, &result);
        assert_int_equal(result.err, ERR_OK);
        blob_drop(commit.batch);
        assert_int_equal(sql_exec(other, is_locked ? "BEGIN IMMEDIATE" : "BEGIN"), ERR_OK);
        long before = disk_bytes(&d, "-wal");
        store_after_commit(d.s);
        count += disk_bytes(&d, "-wal") > before;
        assert_int_equal(sql_exec(other, "COMMIT"), ERR_OK);
    }
    sqlite3_close(other);
    disk_close(&d);
    return count;
}

/* Broken if the store's zeros can replace the frames that another writer is appending. */
static void
the_wal_grows_only_under_the_write_lock(void **state)
{
    (void)state;
    assert_true(count_growth(false) > 0);
    assert_int_equal(count_growth(true), 0);
}

/* Broken if we restart the WAL while another program's checkpoint runs, which loses commits. */
static void
no_commit_restarts_the_wal_during_a_checkpoint(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    sqlite3 *other = open_other(&d);
    for (int is_locked = 1; is_locked >= 0; is_locked--) {
        disk_put(&d, kit_batch_with(&w, 100, "t", 1000, NULL, 0), 1);
        assert_int_equal(sqlite3_wal_checkpoint(other, "main"), SQLITE_OK);
        assert_true(!is_locked || vfs_try_lock(other, VFS_CHECKPOINT_LOCK));
        uint32_t before = d.s->wal_pages;
        disk_put(&d, kit_batch(&w, 1, "t"), 1);
        assert_int_equal(d.s->wal_pages > before, is_locked);
        if (is_locked)
            vfs_unlock(other, VFS_CHECKPOINT_LOCK);
    }
    sqlite3_close(other);
    disk_close(&d);
}

/* Stands in for ftruncate(), as a power cut may leave it: only the file's last byte is gone. */
static int
truncate_partly(int fd, off_t size)
{
    struct stat file;
    return fstat(fd, &file) != 0 ? -1 : ftruncate(fd, size == 0 ? file.st_size - 1 : size);
}

/* Broken if the start of a truncated WAL can come back, and undo a part of the later commits. */
static void
a_torn_truncation_brings_no_old_pages_back(void **state)
{
    struct disk   d;
    sqlite3_vfs  *below = sqlite3_vfs_find(NULL);
    sqlite3      *db;
    sqlite3_stmt *q;
    char          path[128];
    (void)state;
    disk_open(&d, false);
    disk_path(&d, ".second", path);
    fclose(fopen(path, "w"));
    assert_int_equal(vfs_open(path, &db), SQLITE_OK);
    assert_int_equal(sql_exec(db, "PRAGMA journal_mode = WAL; CREATE TABLE t (n);"
                                  "INSERT INTO t VALUES (1); UPDATE t SET n = 2"),
                     ERR_OK);
    below->xSetSystemCall(below, "ftruncate", (sqlite3_syscall_ptr)truncate_partly);
    int rc = sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    below->xSetSystemCall(below, "ftruncate", NULL);
    assert_int_equal(rc, SQLITE_OK);
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    sqlite3_close(db);

    assert_int_equal(vfs_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, "SELECT n FROM t", -1, &q, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(q), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(q, 0), 2);
    sqlite3_finalize(q);
    sqlite3_close(db);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_wal_grows_only_under_the_write_lock),
        cmocka_unit_test(no_commit_restarts_the_wal_during_a_checkpoint),
        cmocka_unit_test(a_torn_truncation_brings_no_old_pages_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
