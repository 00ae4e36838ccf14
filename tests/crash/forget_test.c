/* A sync that fails, a broker that starts again, and power that fails then.
 *
 * What a failed sync did not write is in the system's memory alone, where the next process finds
 * it and builds on it.  Three lives for each k: in the first the k-th sync fails, the second
 * starts again and commits, and the third finds what is on the disk when power fails behind one
 * of these commits.  Once more with another program that has the file open all the time: then the
 * index of the WAL, which says what was copied into the file, outlives the first. */
#include "tests/long_test.h"
#include "tests/store_kit.h"

#include "tests/crash/crash_image.h"
#include "tests/crash/crash_story.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

enum { COMMITS = 8, TEXT_BYTES = 1 << 14, SYNCS_MAX = 200, OVERFLOWS = 3000 };

/* What the second life had been told as stored, and where the log of the disk stood. */
struct told {
    uint32_t end;
    char     text[TEXT_BYTES];
};

static struct shared {
    struct told told[COMMITS + 1];
} * shared;

/* ---- the other program ---- */

static void
read_beside(int orders, const char *dir)
{
    char     path[128], order;
    sqlite3 *db = NULL;
    snprintf(path, sizeof path, "%s/broker.db", dir);
    while (read(orders, &order, 1) == 1) {
        if (order == 'b') {
            MUST(sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, "unix") == SQLITE_OK);
            MUST(sqlite3_exec(db, "BEGIN; SELECT count(*) FROM messages", NULL, NULL, NULL) ==
                 SQLITE_OK);
        } else {
            MUST(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) == SQLITE_OK);
        }
        MUST(write(orders, &order, 1) == 1);
    }
    sqlite3_close(db);
}

/* -1: there is no such program. */
static void
tell_reader(int orders, char order)
{
    if (orders >= 0)
        MUST(write(orders, &order, 1) == 1 && read(orders, &order, 1) == 1);
}

/* ---- three lives ---- */

static void
tidy_up(struct disk *d)
{
    for (int i = 0; i < 2; i++) /* the first call hears that something was committed */
        store_tend(d->s, true);
}

/* The reader lets the first part of the log be copied, and for now not the rest. */
static void
fail_once(struct disk *d, uint64_t k, int reader)
{
    struct writer a = kit_writer(1), b = kit_writer(2);
    vfs_fail(CALL_SYNC, k, false, EIO);
    disk_start(d);
    disk_put(d, kit_batch_with(&a, 9, "long/", OVERFLOWS, NULL, 0), 1);
    disk_put(d, kit_batch(&b, 3, "t"), 2);
    tell_reader(reader, 'b');
    disk_put(d, kit_batch(&b, 3, "t"), 3);
    tidy_up(d);
    disk_put(d, kit_batch(&b, 3, "t"), 4);
    tell_reader(reader, 'e');
    tidy_up(d);
    disk_put(d, kit_batch_with(&a, 9, "long/", OVERFLOWS, NULL, 0), 5);
    disk_put(d, kit_batch(&b, 3, "t"), 6);
    disk_stop(d);
}

static void
list_log(struct disk *d, uint64_t lsn, char text[TEXT_BYTES])
{
    struct read read = {
        .start = READ_AT_LSN, .lsn = 1, .lsn_last = lsn, .bytes_max = 1 << 22, .batches = true};
    size_t n = 0;
    text[0]  = '\0';
    while (read.lsn <= lsn) {
        struct page *p = NULL;
        MUST(store_read(d->r, &read, &p) == ERR_OK);
        for (uint32_t i = 0; i < p->count; i++) {
            const struct batch *b = p->batch[i];
            uint64_t            chain;
            memcpy(&chain, b->chain.b, sizeof chain);
            n += (size_t)snprintf(text + n, TEXT_BYTES - n, "%d-%d..%d %016llx%s\n", (int)b->stream,
                                  (int)b->first, (int)batch_last(b), (unsigned long long)chain,
                                  b->msg[0].flags ? " lost" : "");
            MUST(n < TEXT_BYTES);
        }
        read.lsn = p->lsn_next;
        page_drop(p);
    }
}

static void
note(struct disk *d, uint64_t lsn, struct told *told)
{
    list_log(d, lsn, told->text);
    told->end = vfs_log()->count;
}

static void
go_on(struct disk *d)
{
    struct writer w = kit_writer(3);
    disk_start(d);
    MUST(!store_was_corrupt(d->s));
    note(d, d->found->lsn, &shared->told[0]);
    for (int i = 1; i <= COMMITS; i++) {
        uint64_t lsn = disk_put(d, kit_batch(&w, 2, "after"), 10 + i);
        note(d, lsn + 1, &shared->told[i]);
        if (i == COMMITS / 2)
            tidy_up(d);
    }
}

static void
look(struct disk *d, const struct told *told)
{
    static char text[TEXT_BYTES];
    disk_start(d);
    MUST(!store_was_corrupt(d->s));
    list_log(d, d->found->lsn, text);
    if (strcmp(text, told->text) != 0)
        story_differs(str_of(text), str_of(told->text));
    disk_stop(d);
}

/* ---- all of it ---- */

static int
end_of(pid_t child)
{
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

static bool
takes_all(void)
{
    const char *all = getenv("CRASH_ALL");
    return all && strcmp(all, "0") != 0;
}

static void
cut_power(uint64_t k)
{
    struct image *m      = image_new(vfs_log());
    struct prng   random = {k};
    struct disk   d      = {0};
    for (int i = takes_all() ? 0 : (int)(k % 3); i <= COMMITS; i += takes_all() ? 1 : 3) {
        while (image_at(m) < shared->told[i].end)
            image_step(m);
        snprintf(story_where, sizeof story_where,
                 "sync %llu fails; power fails behind commit %d of the next life",
                 (unsigned long long)k, i);
        story_folder(d.dir);
        image_write(m, i % 2 ? IMAGE_TORN : IMAGE_NONE, &random, d.dir);
        pid_t child = fork();
        if (child == 0) {
            look(&d, &shared->told[i]);
            _exit(0);
        }
        assert_int_equal(end_of(child), 0);
        story_folder_gone(d.dir);
    }
    image_free(m);
}

/* The disk does not work yet: a start that finds a WAL ends as well, and takes nothing. */
static void
fail_again(const struct disk *d)
{
    bool has_wal = disk_bytes(d, "-wal") >= 0;
    vfs_fail(CALL_SYNC, 1, true, EIO);
    pid_t child = fork();
    if (child == 0) {
        struct disk mine = *d;
        disk_start(&mine);
        _exit(0);
    }
    int status = end_of(child);
    assert_true(!has_wal || (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE));
}

/* Did the first life come as far as sync k? */
static bool
fails_well(uint64_t k, bool beside)
{
    struct disk d       = {0};
    int         ends[2] = {-1, -1};
    pid_t       reader  = 0;
    story_folder(d.dir);
    vfs_log_begin(d.dir);
    snprintf(story_where, sizeof story_where, "sync %llu fails", (unsigned long long)k);
    if (beside) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        reader = fork();
        if (reader == 0) {
            close(ends[0]);
            read_beside(ends[1], d.dir);
            _exit(0);
        }
        close(ends[1]);
    }
    pid_t child = fork();
    if (child == 0) {
        fail_once(&d, k, ends[0]);
        _exit(0);
    }
    int  status = end_of(child);
    bool fired  = vfs_failed() > 0;
    assert_true(status == 0 || (fired && WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE));
    if (k % 2 == 0)
        fail_again(&d);
    vfs_heal();
    child = fork();
    if (child == 0) {
        go_on(&d);
        _exit(0); /* here power fails */
    }
    assert_int_equal(end_of(child), 0);
    if (beside) {
        close(ends[0]);
        assert_int_equal(end_of(reader), 0);
    }
    vfs_log_end();
    cut_power(k);
    story_folder_gone(d.dir);
    return fired;
}

static void
fail_each(bool beside)
{
    uint64_t k = 1;
    while (fails_well(k, beside))
        assert_true(++k < SYNCS_MAX);
    print_message("%llu syncs failed, each in a life of its own\n", (unsigned long long)k - 1);
    assert_true(k > 10);
}

/* Without it what a broker acknowledges after a failed sync is lost with the power. */
LONG_TEST(a_restart_does_not_build_on_what_a_sync_left_behind);
static void
a_restart_does_not_build_on_what_a_sync_left_behind(void **state)
{
    (void)state;
    fail_each(false);
}

/* Without it a sqlite3 shell that stays open over the restart hides what was never copied. */
LONG_TEST(nor_when_another_program_keeps_the_index);
static void
nor_when_another_program_keeps_the_index(void **state)
{
    (void)state;
    fail_each(true);
}

static int
prepare(void **state)
{
    (void)state;
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(shared != MAP_FAILED);
    vfs_log_share();
    vfs_log_register();
    return 0;
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(a_restart_does_not_build_on_what_a_sync_left_behind),
        cmocka_unit_test(nor_when_another_program_keeps_the_index),
    };
    const char *said = getenv("CRASH_TRACE");
    if (!said || !*said) /* failures are what is asked for here */
        trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests_name("forget", test, prepare, NULL);
}
