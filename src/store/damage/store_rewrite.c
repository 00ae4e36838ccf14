/* store_rewrite.c - rewrites the WAL at each start, before SQLite reads it.
 *
 * When a sync fails, Linux marks the pages that it could not write as clean.  They stay readable
 * until memory is short, but no later sync writes them.  The broker exits after such a failure.
 * Its next start would read those pages, append to the WAL and acknowledge the new messages.  A
 * power cut would then lose all of them, because the WAL on the disk ends where the first sync
 * failed.
 *
 * So the start writes each byte of the WAL over itself, which makes the pages dirty again, and
 * syncs the file.  Only then does SQLite find out which transactions are complete.  A checkpoint
 * would not do instead: it would copy from pages that the kernel may drop at any moment.
 *
 * broker.db itself needs no such care.  Only the WAL's index (the -shm file) says which pages were
 * copied out of the WAL, and after rebuilding the index SQLite copies all of them again.  But the
 * index outlives the broker while another program, such as a sqlite3 shell or a backup, has the
 * file open.  So the start also invalidates the index, and SQLite rebuilds it even while others
 * read. */
#include "store/store_start.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/portable.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* From SQLite's "WAL-mode File Format": the three consecutive bytes of the index that writers,
 * checkpoints and recovery lock, and the size of the two copies of the index's header. */
enum { LOCK_FIRST = 120, LOCK_COUNT = 3, INDEX_HEADS = 2 * 48 };
enum { PIECE_BYTES = 1 << 20, LONG_BYTES = 128 << 20 };

/* Keeps other programs from writing to the WAL while it is rewritten, since the rewrite would undo
 * their changes.  Most writers finish quickly. */
static enum err
lock_index(const struct store *s, int fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_start = LOCK_FIRST, .l_len = LOCK_COUNT};
    if (portable_lock_range(fd, &lock, false) == 0)
        return ERR_OK;
    if (errno != EAGAIN && errno != EACCES)
        return ERR_IO;
    tracef(TRACE_WARN,
           "store: another program is writing to %s: the broker starts when it is done. Close it "
           "(a sqlite3 shell?)",
           s->path);
    return portable_lock_range(fd, &lock, true) == 0 ? ERR_OK : ERR_IO;
}

bool
write_whole(int fd, const void *p, size_t n)
{
    const uint8_t *from = p;
    while (n > 0) {
        ssize_t put = write(fd, from, n);
        if (put < 0 && errno == EINTR)
            continue;
        if (put == 0)
            errno = ENOSPC;
        if (put <= 0)
            return false;
        from += put, n -= (size_t)put;
    }
    return true;
}

static bool
rewrite_in_place(int fd)
{
    uint8_t *piece = mem_new(PIECE_BYTES);
    ssize_t  n;
    while ((n = read(fd, piece, PIECE_BYTES)) > 0)
        if (lseek(fd, -n, SEEK_CUR) < 0 || !write_whole(fd, piece, (size_t)n))
            break;
    int error = errno;
    mem_free(piece);
    errno = error;
    return n == 0;
}

/* Zeroes the index's header.  The next reader finds it invalid, waits for the lock and rebuilds
 * it. */
static bool
invalidate_index(int fd)
{
    static const uint8_t zero[INDEX_HEADS];
    struct stat          st;
    return fstat(fd, &st) == 0 && (st.st_size < INDEX_HEADS || write_whole(fd, zero, INDEX_HEADS));
}

/* Rewriting may take a minute if another program's read transaction has made the WAL large. */
static void
log_large_wal(const struct store *s, int wal)
{
    struct stat st;
    if (fstat(wal, &st) == 0 && st.st_size >= LONG_BYTES)
        tracef(TRACE_INFO,
               "store: %s-wal has %llu MiB: they are written to the disk once more, and then the "
               "broker starts",
               s->path, (unsigned long long)st.st_size >> 20);
}

static enum err
rewrite_locked(const struct store *s, int wal, int index, const char **suffix)
{
    enum err e = lock_index(s, index);
    if (e != ERR_OK)
        return e;
    log_large_wal(s, wal);
    *suffix = "-wal";
    if (!rewrite_in_place(wal))
        return ERR_IO;
    if (fsync(wal) != 0)
        return sql_err(NULL, SQLITE_IOERR_FSYNC);
    *suffix = "-shm";
    return invalidate_index(index) ? ERR_OK : ERR_IO;
}

/* This process must have no connection to the file yet: closing the index here would drop that
 * connection's locks (fcntl(2)). */
enum err
rewrite_wal(const struct store *s, const char **suffix)
{
    char path[PATH_MAX];
    int  n   = snprintf(path, sizeof path, "%s-wal", s->path);
    int  wal = open(path, O_RDWR | O_CLOEXEC);
    *suffix  = "-wal";
    if (wal < 0 || n >= PATH_MAX)
        return errno == ENOENT ? ERR_OK : ERR_IO;
    snprintf(path, sizeof path, "%s-shm", s->path);
    int index      = open(path, O_RDWR | O_CREAT | O_CLOEXEC, STORE_FILE_MODE);
    *suffix        = "-shm";
    enum err e     = index >= 0 ? rewrite_locked(s, wal, index, suffix) : ERR_IO;
    int      error = errno;
    if (index >= 0)
        close(index);
    close(wal);
    errno = error;
    return e;
}
