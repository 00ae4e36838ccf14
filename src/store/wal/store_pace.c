#include "store/wal/store_pace.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>

enum { PAUSE_US = 500 }; /* enough for a fast disk to write a small piece and a commit or two */

/* Waiting for the previous piece slows the checkpoint down to the speed of the disk.  On a system
 * that lacks or forbids the call, only the pacing is lost. */
static bool
start_writing(int fd)
{
    return sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0 ||
           errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP;
}

static int
on_write(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    struct pace *p = (struct pace *)(uintptr_t)file->pMethods;
    if (p->written >= p->piece_bytes) {
        p->written = 0;
        if (!start_writing(p->fd))
            return SQLITE_IOERR_FSYNC;
        p->sleep_us(PAUSE_US);
    }
    p->written += (uint64_t)count;
    return p->real->xWrite(file, bytes, count, offset);
}

void
pace_begin(struct pace *p, sqlite3 *db, int fd, store_sleep *sleep_us)
{
    sqlite3_file *file = NULL;
    CHECK(sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK);
    p->real              = file->pMethods;
    p->methods           = meter_copy_methods(file);
    p->methods.io.xWrite = on_write;
    p->fd                = fd;
    p->sleep_us          = sleep_us;
    p->piece_bytes       = PACE_NO_PAUSE;
    file->pMethods       = &p->methods.io;
}
