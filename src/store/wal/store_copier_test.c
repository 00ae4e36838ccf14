#include "store/wal/store_room.h"

#include "tests/store_kit.h"

enum { MIB = 1 << 20 };

static void
sleep_us(uint32_t us)
{
    usleep(us);
}

static void
put_mib(struct disk *d, struct writer *w, uint32_t mib)
{
    for (uint32_t i = 0; i < 8 * mib; i++)
        disk_put(d, kit_batch_with(w, 120, "t", 1000, NULL, 0), 1);
}

static void
put_one(struct disk *d, struct writer *w)
{
    disk_put(d, kit_batch(w, 1, "t"), 1);
}

static void
commits_go_on_while_the_wal_is_copied(void **state)
{
    /* Broken if publishes wait until the file is on disk, or the WAL grows for ever. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    store_copy_beside(d.s, sleep_us);
    for (int round = 0; round < 4; round++) {
        put_mib(&d, &a, 6);
        store_tend(d.s, false);
        assert_true(d.s->wal_pages - d.s->wal_copied >= 6 * MIB / STORE_PAGE_BYTES);
        put_one(&d, &a); /* beside the copier, or behind it */
        copier_wait(d.s);
        put_one(&d, &a); /* the rest is copied ... */
        put_one(&d, &a); /* ... and the WAL begins anew */
        assert_in_range(d.s->wal_pages, 1, 100);
    }
    assert_in_range(disk_bytes(&d, "-wal"), 6 * MIB, 10 * MIB);
    uint64_t lsn = d.s->lsn;
    disk_restart(&d);
    assert_int_equal(d.s->lsn, lsn);
    disk_close(&d);
}

static void
the_copier_begins_without_being_tended(void **state)
{
    /* Broken if, under heavy load, the store's thread copies 32 MiB itself while publishes wait. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    store_copy_beside(d.s, sleep_us);
    put_one(&d, &a);
    while (!copier_has_copied(d.s)) {
        assert_true(d.s->wal_pages < 20 * MIB / STORE_PAGE_BYTES);
        disk_put(&d, kit_batch_with(&a, 120, "t", 1000, NULL, 0), 1);
        copier_wait(d.s);
    }
    assert_true(disk_bytes(&d, "") > 14 * MIB);
    disk_close(&d);
}

static void
the_copier_makes_way(void **state)
{
    /* Broken if a broker that stops, or is idle, trips over its own copier. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    store_copy_beside(d.s, sleep_us);
    put_mib(&d, &a, 6);
    store_tend(d.s, false);
    store_tend(d.s, true); /* something was committed since the last one */
    assert_true(store_tend(d.s, true));
    assert_int_equal(disk_bytes(&d, "-wal"), 0);
    put_mib(&d, &a, 6);
    store_tend(d.s, false);
    uint64_t lsn = d.s->lsn;
    disk_restart(&d);
    CHECK(d.s);
    assert_int_equal(d.s->lsn, lsn);
    disk_close(&d);
}

static void
no_request_to_copy_is_lost(void **state)
{
    /* Broken if the copier can wait for the store's thread while that waits for the copier: then
     * nothing is stored any more. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    store_copy_beside(d.s, sleep_us);
    put_one(&d, &a); /* the store's thread is the first that copies */
    assert_int_equal(d.s->wal_copied, d.s->wal_pages);
    for (int i = 0; i < 2000; i++) {
        assert_true(copier_begin(d.s));
        copier_settle(d.s);
    }
    disk_close(&d);
}

static void
results_do_not_wait_for_a_checkpoint(void **state)
{
    /* Broken if a commit returns only after the checkpoint that it made due, or if a caller that
     * never asks for that checkpoint gets a WAL without end. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    store_copy_beside(d.s, sleep_us); /* the first commit makes a checkpoint due */
    for (int i = 0; i < 2; i++) {
        struct commit        c = {.kind = COMMIT_BATCH, .batch = kit_batch(&a, 1, "t")};
        struct commit_result r;
        store_commit(d.s, &c, 1, (struct wall){1}, &r);
        blob_drop(c.batch);
        assert_int_equal(r.err, ERR_OK);
        assert_int_equal(copier_has_copied(d.s), i == 0);
    }
    disk_close(&d);
}

static void
large_commits_get_no_zeros(void **state)
{
    /* Broken if the large commit that follows a delay makes the next one wait for four times as
     * many zeros, or if small commits have to make the WAL longer themselves. */
    (void)state;
    struct disk   d;
    struct writer a = kit_writer(5);
    disk_open(&d, false);
    for (int i = 0; i < 3; i++)
        disk_put(&d, kit_batch_with(&a, 400, "t", 1000, NULL, 0), 1);
    int64_t used = (int64_t)d.s->wal_pages * (STORE_PAGE_BYTES + 24);
    assert_in_range(disk_bytes(&d, "-wal"), used, used + STORE_PAGE_BYTES);
    put_one(&d, &a);
    used = (int64_t)d.s->wal_pages * (STORE_PAGE_BYTES + 24);
    assert_in_range(disk_bytes(&d, "-wal"), used + MIB / 32, used + MIB / 2);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commits_go_on_while_the_wal_is_copied),
        cmocka_unit_test(the_copier_begins_without_being_tended),
        cmocka_unit_test(the_copier_makes_way),
        cmocka_unit_test(no_request_to_copy_is_lost),
        cmocka_unit_test(results_do_not_wait_for_a_checkpoint),
        cmocka_unit_test(large_commits_get_no_zeros),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
