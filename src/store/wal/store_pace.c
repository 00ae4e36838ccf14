#include "store/wal/store_pace.h"

#include <errno.h>
#include <fcntl.h>

enum { PAUSE_US = 500 }; /* enough for a fast disk to write a small piece and a commit or two */

/* Waiting for the previous piece slows the checkpoint down to the speed of the disk.  On a system
 * that lacks or forbids the call, only the pacing is lost. */
static bool
start_writing(int fd)
{
    return sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0 ||
           errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP;
}

bool
pace_admit(struct pace *p, uint64_t bytes)
{
    if (p->written >= p->piece_bytes) {
        p->written = 0;
        if (!start_writing(p->fd))
            return false;
        p->sleep_us(PAUSE_US);
    }
    p->written += bytes;
    return true;
}
