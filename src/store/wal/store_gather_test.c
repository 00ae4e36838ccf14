#include "store/wal/store_room.h"

#include "tests/store_kit.h"

static int writes, failing_write;

static bool
count_write(int fd, size_t bytes, off64_t offset)
{
    (void)fd;
    (void)bytes;
    (void)offset;
    return ++writes == failing_write;
}

/* Broken if each page of a commit costs system calls of its own. */
static void
a_small_commit_is_one_write(void **state)
{
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    disk_put(&d, kit_batch(&a, 3, "t"), 1);
    writes = failing_write = 0;
    kit_refuses            = count_write;
    disk_put(&d, kit_batch_with(&a, 100, "t", 200, NULL, 0), 1);
    kit_refuses = NULL;
    assert_true(d.s->wal_last > 8);
    assert_int_equal(writes, 1);
    disk_close(&d);
}

/* Broken if a transaction commits without frames that SQLite believes written. */
static void
a_lost_write_fails_the_whole_transaction(void **state)
{
    (void)state;
    struct disk d;
    disk_open(&d, false);
    assert_int_equal(sql_exec(d.s->db, "CREATE TABLE filler(x); PRAGMA cache_size = 10"), ERR_OK);
    assert_int_equal(commit_begin(d.s), ERR_OK);
    writes        = 0;
    failing_write = 1;
    kit_refuses   = count_write;
    assert_int_equal(sql_exec(d.s->db, "INSERT INTO filler VALUES (zeroblob(80000))"), ERR_OK);
    assert_true(writes == 0 && d.s->gather.bytes.n > 0); /* pages were spilled, and wait here */
    assert_int_equal(gather_flush(&d.s->gather), SQLITE_FULL);
    assert_int_equal(commit_end(d.s, ERR_OK), ERR_FULL); /* though the disk works again */
    kit_refuses = NULL;
    disk_restart(&d);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM filler"), 0);
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM pragma_integrity_check"), 1);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_commit_is_one_write),
        cmocka_unit_test(a_lost_write_fails_the_whole_transaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
