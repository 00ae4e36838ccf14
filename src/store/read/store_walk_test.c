/* Walks find the same rows as SQL, in bounded steps, and skip what lies outside their range. */
#include "store/read/store_reader.h"

#include "tests/store_kit.h"

enum { BATCHES = 60, BATCH_ROWS = 1000, LSN_LAST = BATCHES * BATCH_ROWS + 1 };
#define FIRST_MS INT64_C(1700000000000) /* the kit's clock adds the Lamport time to it */

/* The second writer's clock is far behind.  Its batch and its gap lie in the middle of the log. */
static void
fill_log(struct disk *d)
{
    struct writer steady = kit_writer(5), behind = kit_writer(6);
    disk_open(d, false);
    for (int i = 0; i < BATCHES; i++) {
        disk_put(d, kit_batch(i == BATCHES / 2 ? &behind : &steady, BATCH_ROWS, "t"), 1);
        if (i == BATCHES / 2)
            disk_put(d, kit_gap(&behind, BATCH_ROWS + 9, NULL, 0), 1);
    }
}

static bool
add_lsn(void *sum, const struct entry *e)
{
    *(uint64_t *)sum += e->lsn;
    return true;
}

/* Compares a walk over one second with SQL, and returns the walk's work. */
static uint64_t
check_walk(struct disk *d, int64_t second, bool is_backward)
{
    struct store_walk walk = {.read.lsn_last  = LSN_LAST,
                              .since          = {FIRST_MS + second * 1000},
                              .until          = {FIRST_MS + second * 1000 + 1000},
                              .body_bytes_max = 100,
                              .is_backward    = is_backward};
    uint64_t          sum = 0, work = 0;
    char              sql[200];
    do {
        assert_int_equal(store_walk_step(d->r, &walk, add_lsn, &sum), ERR_OK);
        assert_in_range(d->r->work, 0, 3 * WORK_WALK_STEP + SEGMENT_LSNS);
        work += d->r->work;
    } while (walk.low < walk.high);
    snprintf(sql, sizeof sql,
             "SELECT ifnull(sum(lsn), 0) FROM messages"
             " WHERE flags & 127 = 0 AND wall_ms >= %lld AND wall_ms < %lld",
             (long long)walk.since.ms, (long long)walk.until.ms);
    assert_int_equal(sum, disk_number(d, sql));
    assert_int_equal(walk.unreadable, 0);
    return work;
}

static void
check_walks(struct disk *d)
{
    static const int64_t seconds[] = {-1, 0, 1, 4, 5, 30, 45, 58, 99};
    for (size_t i = 0; i < 2 * sizeof seconds / sizeof *seconds; i++)
        assert_in_range(check_walk(d, seconds[i / 2], i % 2), 0, LSN_LAST / 2);
}

/* Broken if a short range cost a scan of the log, or lost the messages of a slow clock. */
static void
other_times_are_skipped(void **state)
{
    struct disk d;
    (void)state;
    fill_log(&d);
    check_walks(&d);
    disk_close(&d);
}

/* SQL's rehash(lsn_first, lsn_last, stamp, buckets, marks). */
static void
compute_hash(sqlite3_context *call, int count, sqlite3_value **value)
{
    const struct segment_row row = {
        (uint64_t)sqlite3_value_int64(value[0]), (uint64_t)sqlite3_value_int64(value[1]),
        (uint64_t)sqlite3_value_int64(value[2]), (uint32_t)sqlite3_value_int64(value[3])};
    const struct str marks = {sqlite3_value_blob(value[4]), (size_t)sqlite3_value_bytes(value[4])};
    (void)count;
    sqlite3_result_int64(call, (int64_t)segment_hash(&row, marks));
}

/* Broken if the index of an upgraded file counted as damaged, or each range measured it again. */
static void
older_segments_are_measured_once(void **state)
{
    struct disk d;
    (void)state;
    fill_log(&d);
    sqlite3_create_function(d.s->db, "rehash", 5, SQLITE_UTF8, NULL, compute_hash, NULL, NULL);
    assert_int_equal(sql_exec(d.s->db, "UPDATE segments SET marks = substr(marks, -16, -999);"
                                       "UPDATE segments SET hash ="
                                       " rehash(lsn_first, lsn_last, stamp, buckets, marks)"),
                     ERR_OK);
    assert_true(check_walk(&d, 45, false) > LSN_LAST / 2);
    check_walks(&d);
    assert_false(d.r->has_doubted);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_times_are_skipped),
        cmocka_unit_test(older_segments_are_measured_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
