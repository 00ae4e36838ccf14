/* A disk of a few MiB: what is committed must leave enough of it to be emptied again. */
#include "store/store.h"

#include "tests/long_test.h"
#include "tests/store_kit.h"

#include <dirent.h>
#include <dlfcn.h>
#include <sqlite3.h>
#include <sys/statvfs.h>

enum { MIB = 1 << 20, BLOCK = 4096, GROUP = 6, ROUNDS = 3 };

/* ---- the disk ---- */

static const char *small_dir; /* what lies in it is all that lies on the disk */
static uint64_t    small_bytes;

static uint64_t
small_used(void)
{
    uint64_t       used = 0;
    DIR           *dir  = opendir(small_dir);
    struct dirent *e;
    assert_non_null(dir);
    while ((e = readdir(dir))) {
        struct stat st;
        if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
            used += ((uint64_t)st.st_size + BLOCK - 1) / BLOCK * BLOCK;
    }
    closedir(dir);
    return used;
}

static bool
small_refuses(int fd, size_t n, off64_t at)
{
    struct stat st;
    if (!small_dir || fstat(fd, &st) != 0 || at + (off64_t)n <= st.st_size)
        return false;
    return small_used() + (uint64_t)(at + (off64_t)n - st.st_size) > small_bytes;
}

/* In the place of the system's. */
int
statvfs(const char *path, struct statvfs *v)
{
    int (*real)(const char *, struct statvfs *);
    *(void **)&real = dlsym(RTLD_NEXT, "statvfs64");
    if (!small_dir)
        return real(path, v);
    uint64_t used = small_used();
    *v            = (struct statvfs){.f_frsize = BLOCK, .f_bsize = BLOCK};
    v->f_bavail   = used < small_bytes ? (small_bytes - used) / BLOCK : 0;
    return 0;
}

/* ---- what is done with it ---- */

static uint64_t rng;

static uint64_t
below(uint64_t n)
{
    rng = rng * 6364136223846793005u + 1442695040888963407u;
    return (rng >> 33) % n;
}

static const struct retention all = {.age_ms = 1};

/* False: there was no room for one; it is tried again later. */
static bool
expire_steps(struct disk *d, uint32_t steps)
{
    struct wall never = {INT64_MAX / 4};
    bool        more  = true;
    for (uint32_t i = 0; i < steps && more; i++) {
        struct retained *r = NULL;
        enum err         e = store_retain(d->s, &all, never, &r);
        if (e != ERR_OK)
            assert_int_equal(e, ERR_FULL);
        more = r && r->more;
        retained_drop(r);
        if (e != ERR_OK)
            return false;
    }
    return true;
}

/* Up to GROUP batches of any size in one transaction: what core had handed over when the
 * store said that there is no room.  False: refused. */
static bool
commit_some(struct disk *d, struct writer *w, uint64_t body_max)
{
    struct writer        before = *w;
    struct commit        c[GROUP + 1];
    struct commit_result r[GROUP + 1];
    uint32_t             n = 0, groups = 1 + (uint32_t)below(GROUP);
    c[n++] = (struct commit){.kind = COMMIT_PROBE};
    while (n <= groups) {
        uint32_t count = 1 + (uint32_t)below(64);
        size_t   body  = (size_t)below(body_max) / count;
        c[n++]         = (struct commit){.kind  = COMMIT_BATCH,
                                         .batch = kit_batch_with(w, count, "t", body, NULL, 0)};
    }
    disk_commit(d, c, n, 1, r);
    for (uint32_t i = 1; i < n; i++) {
        assert_int_equal(r[i].err, r[n - 1].err);
        blob_drop(c[i].batch);
    }
    if (r[n - 1].err == ERR_OK)
        return true;
    assert_int_equal(r[n - 1].err, ERR_FULL);
    *w = before;
    return false;
}

static void
fill(struct disk *d, struct writer *w)
{
    static const uint64_t size[] = {MIB, 256 << 10, 16 << 10};
    for (uint32_t refused = 0, i = (uint32_t)below(3); refused < 5 && i < 200; i++) {
        if (!commit_some(d, w, size[refused < 3 ? i % 3 : 2]))
            refused++;
        if (below(40) == 0)
            assert_true(expire_steps(d, 1 + (uint32_t)below(4)));
        if (below(20) == 0)
            store_tend(d->s, below(2) == 0);
    }
}

static void
empty(struct disk *d)
{
    struct commit        probe = {.kind = COMMIT_PROBE};
    struct commit_result r;
    assert_true(expire_steps(d, UINT32_MAX));
    disk_commit(d, &probe, 1, 1, &r);
    assert_int_equal(r.err, ERR_OK);
    for (int i = 0; i < 3; i++)
        store_tend(d->s, true);
    store_look(d->s);
}

static void
assert_room(struct disk *d, uint64_t seed, int round)
{
    const struct store_disk *disk = store_disk(d->s);
    if (!disk->has_room || disk->wal_bytes > 0)
        fail_msg("seed %d, round %d: of %d MiB, %d kept free, the file takes %d KiB "
                 "and the WAL %d; %d more are needed",
                 (int)seed, round, (int)(small_bytes / MIB), (int)(d->reserve_bytes / MIB),
                 (int)(disk->file_bytes >> 10), (int)(disk->wal_bytes >> 10),
                 (int)(disk->lack_bytes >> 10));
}

static void
start(struct disk *d, uint64_t seed)
{
    kit_refuses = small_refuses;
    rng         = seed;
    kit_folder(d->dir);
    small_dir        = d->dir;
    small_bytes      = (16 + below(24)) * MIB;
    d->reserve_bytes = (uint64_t)MIB << below(4);
    disk_start(d);
}

static void
stop(struct disk *d)
{
    disk_close(d);
    kit_refuses = NULL;
}

/* Without it a commit makes the file so large that what is left beside it is never enough
 * again, although retention freed all that is in it. */
LONG_TEST(a_disk_that_was_full_has_room_once_it_is_empty);
static void
a_disk_that_was_full_has_room_once_it_is_empty(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct disk   d = {0};
        struct writer w = kit_writer(seed);
        start(&d, seed);
        for (int round = 0; round < ROUNDS; round++) {
            fill(&d, &w);
            empty(&d);
            assert_room(&d, seed, round);
            disk_put(&d, kit_batch_with(&w, 1, "t", MIB - 100, NULL, 0), 1);
        }
        stop(&d);
    }
}

/* Another program reads: meanwhile the WAL can be neither cut nor copied whole. */
static sqlite3 *
read_in(const struct disk *d)
{
    sqlite3 *db = NULL;
    char     path[512];
    snprintf(path, sizeof path, "%s/broker.db", d->dir);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "BEGIN; SELECT count(*) FROM batches", NULL, NULL, NULL),
                     SQLITE_OK);
    return db;
}

/* Without it what is written meanwhile takes the room into which the WAL has to be copied: it
 * stays as long as it is for ever, and nothing is taken any more. */
LONG_TEST(a_reader_does_not_make_it_full_for_ever);
static void
a_reader_does_not_make_it_full_for_ever(void **state)
{
    (void)state;
    /* the first fails without the look before each step, the second without room_hold */
    static const uint64_t seeds[] = {24, 27};
    for (size_t k = 0; k < sizeof seeds / sizeof *seeds; k++) {
        uint64_t      seed = seeds[k];
        struct disk   d    = {0};
        struct writer w    = kit_writer(seed);
        start(&d, seed);
        for (int round = 0; round < ROUNDS; round++) {
            sqlite3 *reader = read_in(&d);
            for (int i = 0; i < 60; i++) {
                commit_some(&d, &w, i % 3 == 0 ? MIB : 4000);
                expire_steps(&d, (uint32_t)below(3));
            }
            assert_int_equal(sqlite3_close(reader), SQLITE_OK);
            empty(&d);
            assert_room(&d, seed, round);
        }
        stop(&d);
    }
}

/* The largest list of gaps that core hands over in one piece: each waits for thousands of streams.
 */
static enum err
commit_gaps(struct disk *d, uint32_t count)
{
    enum { DEPS = BATCH_REST_BYTES_MAX / sizeof(struct mark) };
    struct mark     *dep  = mem_new(DEPS * sizeof *dep);
    struct gap_list *gaps = blob_new(sizeof *gaps + count * sizeof(struct batch *));
    gaps->count           = count;
    for (uint32_t i = 0; i < DEPS; i++)
        dep[i] = (struct mark){.stream = 1 + i, .seq = UINT64_C(1) << 50};
    for (uint32_t i = 0; i < count; i++) {
        struct writer w = kit_writer(100000 + i);
        gaps->at[i]     = kit_gap(&w, 9, dep, DEPS);
    }
    struct commit        c = {.kind = COMMIT_GAPS, .gaps = gaps};
    struct commit_result r;
    disk_commit(d, &c, 1, 1, &r);
    gap_list_drop(gaps);
    mem_free(dep);
    return r.err;
}

/* Without it what gaps wait for is not counted: they are committed into a WAL that cannot be
 * copied any more. */
static void
gaps_take_room_as_well(void **state)
{
    (void)state;
    struct disk d = {0};
    start(&d, 1);
    small_bytes = UINT64_C(60) * MIB;
    store_look(d.s);
    assert_true(store_disk(d.s)->has_room);
    assert_int_equal(commit_gaps(&d, 250), ERR_FULL);
    empty(&d);
    assert_room(&d, 1, 0);
    assert_int_equal(commit_gaps(&d, 50), ERR_OK);
    empty(&d);
    assert_room(&d, 1, 1);
    stop(&d);
}

static enum err
commit_text(struct disk *d, struct writer *w, size_t bytes)
{
    struct writer before = *w;
    struct commit c = {.kind = COMMIT_BATCH, .batch = kit_batch_with(w, 1, "t", bytes, NULL, 0)};
    struct commit probe = {.kind = COMMIT_PROBE};
    struct commit_result r;
    disk_commit(d, &c, 1, 1, &r);
    blob_drop(c.batch);
    enum err e = r.err;
    if (e != ERR_OK)
        *w = before;
    disk_commit(d, &probe, 1, 1, &r);
    assert_int_equal(r.err, ERR_OK);
    return e;
}

/* Without it a broker fetches a message again and again that its disk has no room for. */
static void
what_is_too_large_is_told(void **state)
{
    (void)state;
    struct disk              d = {0};
    struct writer            w = kit_writer(1);
    const struct store_disk *disk;
    start(&d, 1);
    disk        = store_disk(d.s);
    small_bytes = UINT64_C(16) * MIB;
    assert_int_equal(commit_text(&d, &w, 100), ERR_OK);
    assert_int_equal(disk->too_large, 0);
    assert_int_equal(commit_text(&d, &w, BODY_BYTES_MAX), ERR_FULL);
    assert_true(disk->has_room);
    assert_in_range(disk->too_large, 2 * MIB, BODY_BYTES_MAX / 2);
    size_t fits = (size_t)disk->too_large / 2;
    assert_int_equal(commit_text(&d, &w, fits), ERR_OK);
    small_bytes = UINT64_C(200) * MIB;
    store_look(d.s);
    assert_int_equal(disk->too_large, 0);
    assert_int_equal(commit_text(&d, &w, BODY_BYTES_MAX), ERR_OK);
    stop(&d);
}

/* Without it a 32-bit broker cuts the reserve or the free space down to 32 bits, and fills the
 * disk. */
static void
a_reserve_above_4_gib_is_kept(void **state)
{
    (void)state;
    const uint64_t gib = UINT64_C(1) << 30;
    struct disk    d   = {0};
    start(&d, 1);
    store_set_reserve(d.s, 16000 * gib);
    small_bytes = 15999 * gib;
    store_look(d.s);
    assert_false(store_disk(d.s)->has_room);
    small_bytes = 19000 * gib;
    store_look(d.s);
    assert_true(store_disk(d.s)->has_room);
    assert_true(store_disk(d.s)->free_bytes > 18999 * gib);
    stop(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_that_was_full_has_room_once_it_is_empty),
        cmocka_unit_test(a_reader_does_not_make_it_full_for_ever),
        cmocka_unit_test(gaps_take_room_as_well),
        cmocka_unit_test(what_is_too_large_is_told),
        cmocka_unit_test(a_reserve_above_4_gib_is_kept),
    };
    kit_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
