#include "io/portable.h"

#include "base/check.h"

#include <limits.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef RENAME_NOREPLACE
#define RENAME_NOREPLACE 1
#endif

/* ---- the C library ---- */

#ifdef __GLIBC__

/* A full batch, which has 1 MiB of bodies, is not yet a large block. */
enum { LARGE_BLOCK_BYTES = 1280 << 10, FREE_HEAP_BYTES = 8 << 20 };

/* More arenas would only hold memory back.  So would large blocks that are freed, once glibc raises
 * its threshold to their size.  But fresh pages cost more than to fill them, so batches and buffers
 * come from a heap that shrinks only when the broker is idle, or by much. */
void
portable_tune_process(uint32_t threads)
{
    mallopt(M_ARENA_MAX, 2 + (int)threads / 2);
    mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES);
    mallopt(M_TRIM_THRESHOLD, FREE_HEAP_BYTES);
}

#else

enum { THREAD_STACK_BYTES = 8 << 20 };

/* musl gives a thread a stack of 128 KiB.  The broker gets the size that is usual with glibc; only
 * the pages that a thread touches cost memory. */
void
portable_tune_process(uint32_t threads)
{
    pthread_attr_t defaults;
    (void)threads;
    pthread_attr_init(&defaults);
    pthread_attr_setstacksize(&defaults, THREAD_STACK_BYTES);
    CHECK(pthread_setattr_default_np(&defaults) == 0);
    pthread_attr_destroy(&defaults);
}

#endif

/* ---- the kernel ---- */

static bool
is_missing_call(int error)
{
    return error == ENOSYS || error == EPERM;
}

/* The device stays open, since clients may later have taken all descriptors. */
static ssize_t
read_random_device(void *out, size_t bytes)
{
    static _Atomic int random_device = -1;
    if (random_device < 0) {
        int fd = open("/dev/urandom", O_RDONLY | O_CLOEXEC), none = -1;
        if (fd < 0)
            return -1;
        if (!atomic_compare_exchange_strong(&random_device, &none, fd))
            close(fd);
    }
    return read(random_device, out, bytes);
}

bool
portable_fill_random(void *out, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        ssize_t n = getrandom((char *)out + done, bytes - done, 0);
        if (n < 0 && is_missing_call(errno))
            n = read_random_device((char *)out + done, bytes - done);
        if (n > 0)
            done += (size_t)n;
        else if (n == 0 || errno != EINTR)
            return false;
    }
    return true;
}

int
portable_rename_new(const char *from, const char *to)
{
    if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno != EINVAL && !is_missing_call(errno))
        return -1;
    if (link(from, to) == 0)
        return unlink(from);
    /* link() reports an existing file even where there are no hard links. */
    return errno == EEXIST ? -1 : rename(from, to);
}

int
portable_open_unnamed(const char *label)
{
    int fd = memfd_create(label, MFD_CLOEXEC);
    if (fd >= 0 || !is_missing_call(errno))
        return fd;
    char        path[PATH_MAX];
    const char *folder = getenv("TMPDIR");
    snprintf(path, sizeof path, "%s/hearsay-%s-XXXXXX", folder && *folder ? folder : "/tmp", label);
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0)
        unlink(path);
    return fd;
}
