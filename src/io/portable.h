/* portable.h - the calls that differ between C libraries, or that old kernels lack.
 *
 * The rest of the product uses only what glibc 2.28, musl 1.2.3 and Linux 3.10 all have.  Each
 * function here tries the best call first and falls back at run time, so that one program serves
 * every kernel.  An old kernel answers an unknown call with ENOSYS, and an old container runtime
 * with EPERM.
 *
 * Three functions are inline, because the store uses them and is linked without the rest of io/. */
#ifndef IO_PORTABLE_H
#define IO_PORTABLE_H

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

/* OpenSSL 4 refuses to check a certificate against an odd host name, such as one that ends in a
 * dot.  A TLS client then asks for this reserved name (RFC 6761), so that the handshake fails. */
#define PORTABLE_UNCERTIFIED_HOST "host.invalid"

/* Sets up the C library for a broker with this many threads for connections.  Call it before the
 * first thread starts. */
void portable_tune_process(uint32_t threads);

/* Returns the free pages of the heap to the system, unless free() does that by itself. */
static inline void
portable_trim_heap(void)
{
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}

/* Fills `out` with random bytes that are fit for keys.  Returns false, with errno set, if the
 * system has no source of them. */
bool portable_fill_random(void *out, size_t bytes);

/* Like rename(), but fails with EEXIST if `to` exists.  The check and the renaming are one step,
 * except on a file system that has neither RENAME_NOREPLACE nor hard links. */
int portable_rename_new(const char *from, const char *to);

/* Returns the descriptor of an empty file that no path leads to, with FD_CLOEXEC, or -1 with errno
 * set.  The file is in memory, or before Linux 3.17 in $TMPDIR or /tmp.  `label` shows in /proc. */
int portable_open_unnamed(const char *label);

/* Returns the size of a file, or 0 after an error.  Where it can, it does not ask for the file's
 * times: a kernel that was asked gives the next write a new time, and then the next sync has to
 * write the inode as well as the data. */
static inline uint64_t
portable_file_bytes(const char *path)
{
#ifdef STATX_SIZE
    struct statx size;
    if (statx(AT_FDCWD, path, 0, STATX_SIZE, &size) == 0)
        return size.stx_size;
    if (errno == ENOENT)
        return 0;
#endif
    struct stat all;
    return stat(path, &all) == 0 ? (uint64_t)all.st_size : 0;
}

/* Locks a range of a file until `fd` is closed, and returns the result of fcntl().  Before Linux
 * 3.15 the lock belongs to the process, which therefore must not close another descriptor of the
 * same file meanwhile. */
static inline int
portable_lock_range(int fd, struct flock *range, bool waits)
{
    int result = fcntl(fd, waits ? F_OFD_SETLKW : F_OFD_SETLK, range);
    return result != 0 && errno == EINVAL ? fcntl(fd, waits ? F_SETLKW : F_SETLK, range) : result;
}

#endif
