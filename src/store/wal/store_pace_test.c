/* The copier's pieces, seen from the system call that hands each of them to the disk. */
#include "store/wal/store_room.h"

#include "tests/store_kit.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <sys/stat.h>

enum { KIB = 1 << 10, MIB = 1 << 20, PIECES_MAX = 1024 };

static struct {
    int64_t end[PIECES_MAX]; /* of the file, after each piece */
    int     count, pauses;
    int     error; /* of each call; 0: the real one is made */
    bool    is_watched;
    bool    is_held; /* the first call posts `reached` and waits for `goes_on` */
    sem_t   reached, goes_on;
} pieces;

int
sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    int (*real)(int, off64_t, off64_t, unsigned);
    struct stat st;
    *(void **)&real = dlsym(RTLD_NEXT, "sync_file_range");
    if (!pieces.is_watched)
        return real(fd, offset, count, flags);
    CHECK(fstat(fd, &st) == 0 && pieces.count < PIECES_MAX);
    pieces.end[pieces.count++] = st.st_size;
    if (pieces.is_held && pieces.count == 1) {
        sem_post(&pieces.reached);
        sem_wait(&pieces.goes_on);
    }
    errno = pieces.error;
    return pieces.error != 0 ? -1 : real(fd, offset, count, flags);
}

static void
sleep_us(uint32_t us)
{
    pieces.pauses += us > 0;
}

static void
put_mib(struct disk *d, struct writer *w, uint32_t mib)
{
    for (uint32_t i = 0; i < 8 * mib; i++)
        disk_put(d, kit_batch_with(w, 120, "t", 1000, NULL, 0), 1);
}

/* The copier has begun with 6 MiB. */
static void
copying_fixture(struct disk *d, struct writer *w, int error, bool is_held)
{
    pieces.count   = 0;
    pieces.pauses  = 0;
    pieces.error   = error;
    pieces.is_held = is_held;
    sem_init(&pieces.reached, 0, 0);
    sem_init(&pieces.goes_on, 0, 0);
    *w = kit_writer(5);
    disk_open(d, false);
    store_copy_beside(d->s, sleep_us);
    put_mib(d, w, 6);
    store_tend(d->s, false);
}

/* Not copier_wait(), which makes it hurry. */
static void
wait_for_copier(const struct disk *d)
{
    while (!copier_has_copied(d->s))
        usleep(1000);
}

static void
the_disk_gets_small_pieces(void **state)
{
    /* Broken if a commit's sync can wait behind a whole checkpoint. */
    (void)state;
    struct disk   d;
    struct writer a;
    copying_fixture(&d, &a, 0, false);
    wait_for_copier(&d);
    assert_true(pieces.count >= 5 * MIB / (64 * KIB));
    assert_int_equal(pieces.pauses, pieces.count);
    for (int i = 1; i < pieces.count; i++)
        assert_in_range(pieces.end[i] - pieces.end[i - 1], 0, 64 * KIB);
    disk_close(&d);
}

static void
pieces_grow_with_the_wal(void **state)
{
    /* Broken if the copier cannot keep up with a heavy load, and commits stop at a full WAL. */
    (void)state;
    struct disk   d;
    struct writer a;
    copying_fixture(&d, &a, 0, true);
    sem_wait(&pieces.reached);
    put_mib(&d, &a, 8);
    sem_post(&pieces.goes_on);
    wait_for_copier(&d);
    assert_in_range(pieces.count, 2, 7);
    assert_true(pieces.end[1] - pieces.end[0] >= MIB);
    disk_close(&d);
}

static void
a_system_may_forbid_the_call(void **state)
{
    /* Broken if the WAL is never copied in a sandbox that lacks sync_file_range(). */
    (void)state;
    struct disk   d;
    struct writer a;
    copying_fixture(&d, &a, EPERM, false);
    wait_for_copier(&d);
    assert_true(pieces.count > 0);
    assert_true(disk_bytes(&d, "") > 5 * MIB);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_disk_gets_small_pieces),
        cmocka_unit_test(pieces_grow_with_the_wal),
        cmocka_unit_test(a_system_may_forbid_the_call),
    };
    pieces.is_watched = true;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
