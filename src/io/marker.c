#include "io/marker.h"

#include "io/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { MARKER_MODE = 0640 };

static bool
join_path(char path[PATH_MAX], const char *dir, const char *name)
{
    int bytes = snprintf(path, PATH_MAX, "%s/%s", dir, name);
    errno     = ENAMETOOLONG;
    return bytes >= 0 && bytes < PATH_MAX;
}

/* Closes `fd` in any case.  Some file systems cannot sync a folder and return EINVAL. */
static bool
sync_and_close(int fd)
{
    bool is_synced = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL);
    int  error     = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
    return is_synced;
}

static bool
sync_folder(const char *dir)
{
    return sync_and_close(open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

bool
marker_read(const char *dir, const char *name, struct buf *text)
{
    char        path[PATH_MAX];
    const char *why;
    if (!join_path(path, dir, name))
        return true;
    if (text)
        return file_read(path, text, &why) != ERR_NOTFOUND;
    return access(path, F_OK) == 0 || errno != ENOENT;
}

/* The file is written in place, not renamed into place: an empty file needs no free block, so the
 * marker appears even on a full disk. */
enum err
marker_write(const char *dir, const char *name, struct str text)
{
    char path[PATH_MAX];
    if (!join_path(path, dir, name))
        return ERR_IO;
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, MARKER_MODE);
    if (fd < 0)
        return ERR_IO;
    errno           = ENOSPC; /* the reason for a short write */
    bool is_written = write(fd, text.p, text.n) == (ssize_t)text.n;
    int  error      = errno;
    if (!sync_and_close(fd) || !sync_folder(dir))
        return ERR_IO;
    errno = error;
    return is_written ? ERR_OK : ERR_IO;
}

enum err
marker_remove(const char *dir, const char *name)
{
    char path[PATH_MAX];
    if (!join_path(path, dir, name))
        return ERR_IO;
    if (unlink(path) != 0)
        return errno == ENOENT ? ERR_OK : ERR_IO;
    return sync_folder(dir) ? ERR_OK : ERR_IO;
}
