/* The disk of the store's tests: it takes the place of pwrite64() and fdatasync(), and fails when
 * the variables of store_kit.h say so. */
#include "tests/store_kit.h"

int kit_writes_left = -1, kit_fsync_errno, kit_fsyncs, kit_dies_in;
bool (*kit_refuses)(int fd, size_t n, off64_t at);

ssize_t
pwrite64(int fd, const void *p, size_t n, off64_t at)
{
    if (kit_dies_in > 0 && --kit_dies_in == 0)
        kill(getpid(), SIGKILL);
    if (kit_writes_left == 0 || (kit_refuses && kit_refuses(fd, n, at))) {
        errno = ENOSPC;
        return -1;
    }
    if (kit_writes_left > 0)
        kit_writes_left--;
    return pwritev(fd, &(struct iovec){(void *)(uintptr_t)p, n}, 1, at);
}

int
fdatasync(int fd)
{
    kit_fsyncs++;
    if (kit_fsync_errno != 0) {
        errno = kit_fsync_errno;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fd);
}
