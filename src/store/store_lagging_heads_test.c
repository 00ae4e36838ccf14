/* Small commits leave the row of their stream unwritten.  If these tests fail, either such commits
 * cost a page more, or a reader or a start misses the newest messages. */
#include "store/read/store_reader.h"
#include "store/store_pack.h"
#include "store/wal/store_room.h"
#include "store/whole/whole.h"

#include "tests/store_kit.h"

enum { FRAME_BYTES = STORE_PAGE_BYTES + 24, NOW_MS = 1000 };

/* Two streams of one message each, of which the first continues to 4 and the second to 3. */
static void
open_with_lagging_heads(struct disk *d, struct writer *a, struct writer *b)
{
    *a = kit_writer(5);
    *b = kit_writer(6);
    disk_open(d, false);
    disk_put(d, kit_batch(a, 1, "t"), NOW_MS);
    disk_put(d, kit_batch(b, 1, "t"), NOW_MS);
    disk_put(d, kit_batch(a, 1, "t"), NOW_MS);
    disk_put(d, kit_batch(b, 2, "t"), NOW_MS);
    disk_put(d, kit_batch(a, 2, "t"), NOW_MS);
    assert_int_equal(disk_number(d, "SELECT max(head) FROM streams"), 1);
}

static void
assert_no_row_lags(const struct disk *d, uint64_t last_lsn)
{
    assert_int_equal(disk_number(d, "SELECT max(head_lsn) FROM streams"), last_lsn);
    assert_int_equal(disk_number(d, "SELECT count(*) FROM heads WHERE head_lsn <> written_lsn"), 0);
}

/* Opens the store again without the writes of an orderly stop. */
static void
restart_after_crash(struct disk *d)
{
    disk_fails(d, true);
    disk_stop(d);
    disk_fails(d, false);
    disk_start(d);
    assert_false(store_was_corrupt(d->s));
}

static void
assert_found(const struct stream_state *found, const struct writer *w)
{
    assert_int_equal(found->stream, w->stream);
    assert_int_equal(found->head, w->next - 1);
    assert_int_equal(found->stamp, w->lamport - 1);
    assert_true(hash128_eq(found->chain, w->chain));
}

static void
a_small_commit_writes_two_pages(void **state)
{
    struct disk   d;
    struct writer a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    uint64_t before = store_writes(d.s).bytes;
    disk_put(&d, kit_batch(&a, 1, "t"), NOW_MS);
    assert_int_equal(store_writes(d.s).bytes - before, 2 * FRAME_BYTES);
    disk_close(&d);
}

static void
a_reader_finds_the_messages_beyond_a_lagging_row(void **state)
{
    struct disk   d;
    struct writer a, b;
    struct mark   has[] = {{5, 2}, {6, 3}};
    struct read   read  = {
           .start = READ_AT_VECTOR, .have = {has, 2, 2}, .lsn_last = 7, .bytes_max = 1 << 20};
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    struct page *p = disk_read(&d, &read);
    assert_int_equal(p->count, 2);
    assert_int_equal(p->entry[1].mark.seq, 4);
    page_drop(p);
    disk_close(&d);
}

static void
a_start_after_a_crash_derives_the_heads(void **state)
{
    struct disk   d;
    struct writer a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    restart_after_crash(&d);
    assert_int_equal(disk_number(&d, "SELECT max(head) FROM streams"), 1);
    assert_int_equal(d.found->lsn, 7);
    assert_found(&d.found->stream[0], &a);
    assert_found(&d.found->stream[1], &b);

    disk_restart(&d); /* the orderly stop writes the heads that the start has derived */
    assert_no_row_lags(&d, 7);
    assert_found(&d.found->stream[0], &a);
    assert_found(&d.found->stream[1], &b);
    disk_close(&d);
}

static void
a_stream_that_resumes_after_a_pause_writes_its_head(void **state)
{
    struct disk   d;
    struct writer a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    assert_int_equal(topics_snapshot(d.s), ERR_OK);
    assert_no_row_lags(&d, 7);
    assert_no_row_lags(&d, disk_put(&d, kit_batch(&b, 1, "t"), NOW_MS));
    disk_close(&d);
}

static void
a_gap_or_a_pack_writes_its_head(void **state)
{
    struct disk          d;
    struct writer        a, b;
    struct commit        commit[PACK_BATCHES_MIN];
    struct commit_result result[PACK_BATCHES_MIN];
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    assert_no_row_lags(&d, disk_put(&d, kit_gap(&b, 20, NULL, 0), NOW_MS));

    for (int i = 0; i < PACK_BATCHES_MIN; i++)
        commit[i] = (struct commit){.kind = COMMIT_BATCH, .batch = kit_batch(&a, 1, "t")};
    disk_commit(&d, commit, PACK_BATCHES_MIN, NOW_MS, result);
    for (int i = 0; i < PACK_BATCHES_MIN; i++)
        blob_drop(commit[i].batch);
    assert_int_equal(disk_number(&d, "SELECT count(pack) FROM batches"), 1);
    assert_no_row_lags(&d, result[PACK_BATCHES_MIN - 1].lsn_first);
    disk_close(&d);
}

static void
the_heads_survive_the_removal_of_their_batches(void **state)
{
    const struct retention policy = {.age_ms = 10};
    struct disk            d;
    struct writer          a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    retained_drop(disk_retain(&d, &policy, NOW_MS + 500));
    assert_int_equal(disk_number(&d, "SELECT count(*) FROM batches"), 0);
    restart_after_crash(&d);
    assert_found(&d.found->stream[0], &a);
    assert_found(&d.found->stream[1], &b);
    disk_close(&d);
}

static void
an_idle_store_writes_the_heads_before_it_empties_the_wal(void **state)
{
    struct disk   d;
    struct writer a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    store_tend(d.s, false);
    store_tend(d.s, true);
    assert_int_equal(disk_bytes(&d, "-wal"), 0);
    assert_no_row_lags(&d, 7);
    disk_close(&d);
}

static void
the_first_commit_of_a_new_wal_writes_the_heads(void **state)
{
    struct disk   d;
    struct writer a, b;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    assert_true(tend_cut_wal(d.s));
    assert_no_row_lags(&d, disk_put(&d, kit_batch(&a, 1, "t"), NOW_MS));
    disk_close(&d);
}

static void
a_reader_ignores_a_head_whose_commit_has_failed(void **state)
{
    struct disk          d;
    struct writer        a, b;
    struct commit_result result;
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    struct commit commit = {.kind = COMMIT_BATCH, .batch = kit_batch(&a, 1, "t")};
    disk_fails(&d, true);
    disk_commit(&d, &commit, 1, NOW_MS, &result);
    disk_fails(&d, false);
    blob_drop(commit.batch);
    assert_int_equal(result.err, ERR_FULL);

    sqlite3_stmt *q = d.r->sql[READ_HEAD];
    sql_bind_u64(q, 1, a.stream);
    assert_int_equal(read_first(d.r, q), ERR_OK);
    assert_int_equal(sql_u64(q, 0), 4);
    sqlite3_reset(q);
    disk_close(&d);
}

static void
on_fault(void *ctx, const char *line)
{
    (void)ctx;
    fail_msg("%s", line);
}

static void
on_progress(void *ctx, uint64_t done, uint64_t total)
{
    (void)ctx;
    (void)done;
    (void)total;
}

static void
a_file_with_lagging_heads_is_intact_and_its_backup_has_the_heads(void **state)
{
    const struct whole_observer watch = {.fault = on_fault, .progress = on_progress};
    struct disk                 d, backup = {0};
    struct writer               a, b;
    struct whole               *file;
    struct whole_report         report;
    struct buf                  problem;
    char                        from[128], to[128];
    (void)state;
    open_with_lagging_heads(&d, &a, &b);
    kit_folder(backup.dir);
    disk_path(&d, "", from);
    disk_path(&backup, "", to);
    buf_init(&problem, 0);
    assert_int_equal(whole_open(&file, from, WHOLE_SHARED, &problem), ERR_OK);
    assert_int_equal(whole_check(file, &watch, &report, &problem), ERR_OK);
    assert_int_equal(report.messages, 7);
    assert_int_equal(whole_copy(file, to, &watch, &problem), ERR_OK);
    assert_no_row_lags(&backup, 7);
    whole_close(file);
    buf_fini(&problem);
    kit_folder_gone(backup.dir);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_small_commit_writes_two_pages),
        cmocka_unit_test(a_reader_finds_the_messages_beyond_a_lagging_row),
        cmocka_unit_test(a_start_after_a_crash_derives_the_heads),
        cmocka_unit_test(a_stream_that_resumes_after_a_pause_writes_its_head),
        cmocka_unit_test(a_gap_or_a_pack_writes_its_head),
        cmocka_unit_test(the_heads_survive_the_removal_of_their_batches),
        cmocka_unit_test(an_idle_store_writes_the_heads_before_it_empties_the_wal),
        cmocka_unit_test(the_first_commit_of_a_new_wal_writes_the_heads),
        cmocka_unit_test(a_reader_ignores_a_head_whose_commit_has_failed),
        cmocka_unit_test(a_file_with_lagging_heads_is_intact_and_its_backup_has_the_heads),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("lagging heads", test, NULL, NULL);
}
