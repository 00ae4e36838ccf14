/* Power fails, or a sync does, while transactions overlap with the syncs of earlier ones
 * (store/wal/store_sync.h).  Every message that the store has reported as synced must be found
 * again, and no transaction may be found in part. */
#include "tests/long_test.h"
#include "tests/store_kit.h"

#include "tests/crash/crash_image.h"
#include "tests/crash/crash_story.h"

#include <sys/mman.h>
#include <sys/wait.h>

enum { BATCH_MESSAGES = 20, LARGE_BYTES = 4000, SMALL_BYTES = 10, ACKS_MAX = 64 };

/* The acknowledgements so far, in memory that the child processes share. */
static struct acks {
    uint32_t count;
    struct {
        uint32_t operations; /* the length of the disk's log at that moment */
        uint64_t lsn;
    } at[ACKS_MAX];
} * acks;

static struct disk   disk;
static struct writer writer;
static uint64_t      committed_lsn;

static void
acknowledge_up_to(uint64_t lsn)
{
    MUST(acks->count < ACKS_MAX);
    acks->at[acks->count].operations = vfs_log()->count;
    acks->at[acks->count++].lsn      = lsn;
}

static void
commit_batch(size_t body_bytes)
{
    struct batch *batch = kit_batch_with(&writer, BATCH_MESSAGES, "t", body_bytes, NULL, 0);
    committed_lsn       = disk_put(&disk, batch, 1) + BATCH_MESSAGES - 1;
    if (store_is_synced(disk.s))
        acknowledge_up_to(committed_lsn);
}

static void
commit_large_batch(void)
{
    commit_batch(LARGE_BYTES);
}

static void
sync_and_acknowledge(void)
{
    uint64_t lsn = committed_lsn;
    store_sync(disk.s);
    acknowledge_up_to(lsn);
}

/* The second round begins with a new WAL. */
static void
commit_with_overlaps(void)
{
    for (int round = 0; round < 2; round++) {
        commit_large_batch();
        commit_large_batch();
        MUST(!store_is_synced(disk.s));
        vfs_during_next_sync(commit_large_batch);
        sync_and_acknowledge();
        sync_and_acknowledge();
        commit_large_batch();
        commit_batch(SMALL_BYTES);
        MUST(store_is_synced(disk.s));
        commit_large_batch();
        store_tend(disk.s, true);
        store_tend(disk.s, true); /* the store is idle now, and makes a checkpoint */
        sync_and_acknowledge();
    }
}

/* Runs a process that opens the store and commits to a new stream.  Unless `failing_sync` is 0, the
 * sync with that number fails.  Returns the exit code. */
static int
run_process(uint64_t stream, uint64_t failing_sync)
{
    int   status;
    pid_t child = fork();
    if (child == 0) {
        vfs_heal();
        disk_start(&disk);
        store_postpone_syncs(disk.s);
        acknowledge_up_to(disk.found->lsn); /* a broker delivers whatever it finds */
        writer = kit_writer(stream);
        if (failing_sync > 0)
            vfs_fail(CALL_SYNC, failing_sync, false, EIO);
        commit_with_overlaps();
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void
expect_messages(const struct image *image, enum image_kind kind, uint64_t lsn)
{
    struct disk found  = {0};
    struct prng random = {image_at(image)};
    story_folder(found.dir);
    image_write(image, kind, &random, found.dir);
    disk_start(&found);
    assert_false(store_was_corrupt(found.s));
    assert_true(found.found->lsn >= lsn);
    assert_int_equal(found.found->lsn % BATCH_MESSAGES, 0);
    assert_int_equal(disk_number(&found, "SELECT count(body) FROM messages"), found.found->lsn);
    disk_stop(&found);
    story_folder_gone(found.dir);
}

/* Cuts the power at each acknowledgement and, if `is_thorough`, also between them. */
static void
cut_power(bool is_thorough)
{
    vfs_heal();
    vfs_log_end();
    struct image *image = image_new(vfs_log());
    for (uint32_t i = 0; i < acks->count; i++) {
        while (image_at(image) < acks->at[i].operations) {
            if (is_thorough && i > 0 && vfs_log()->op[image_at(image)].kind == VFS_SYNC)
                expect_messages(image, IMAGE_TORN, acks->at[i - 1].lsn);
            image_step(image);
        }
        expect_messages(image, IMAGE_NONE, acks->at[i].lsn);
    }
    image_free(image);
    story_folder_gone(disk.dir);
}

static void
begin_with_empty_folder(void)
{
    acks->count = 0;
    story_folder(disk.dir);
    vfs_log_begin(disk.dir);
}

/* Broken if a sync counted for a transaction that was committed after the sync began. */
static void
a_power_cut_takes_nothing_that_was_acknowledged(void **state)
{
    (void)state;
    begin_with_empty_folder();
    assert_int_equal(run_process(1, 0), 0);
    cut_power(true);
}

/* Broken if a later sync, or the next process, vouched for writes that a failed sync has lost. */
LONG_TEST(a_failed_sync_ends_the_process_and_loses_nothing);
static void
a_failed_sync_ends_the_process_and_loses_nothing(void **state)
{
    enum { SYNCS = 7 }; /* as far as the checkpoint and the new WAL */
    (void)state;
    for (uint64_t failing_sync = 1; failing_sync <= SYNCS; failing_sync++) {
        begin_with_empty_folder();
        assert_int_equal(run_process(1, failing_sync), EXIT_FAILURE);
        assert_int_equal(run_process(2, 0), 0);
        cut_power(false);
    }
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_power_cut_takes_nothing_that_was_acknowledged),
        cmocka_unit_test(a_failed_sync_ends_the_process_and_loses_nothing),
    };
    acks = mmap(NULL, sizeof *acks, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(acks != MAP_FAILED);
    vfs_log_share();
    vfs_log_register();
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests_name("overlap", test, NULL, NULL);
}
