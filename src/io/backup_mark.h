/* backup_mark.h - tells a broker when its data folder was last backed up.
 *
 * `hearsay backup` also works while the broker is stopped, so it leaves an empty file in the
 * folder.  The time of that file is the time of the backup. */
#ifndef IO_BACKUP_MARK_H
#define IO_BACKUP_MARK_H

#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define BACKUP_MARK "last-backup"

/* Does nothing if the folder is read-only.  The file is replaced, because another user may own it,
 * and because root must not follow a link that the broker's user has left in its place. */
static inline void
backup_mark_write(const char *folder)
{
    char        path[PATH_MAX];
    struct stat st;
    if (snprintf(path, sizeof path, "%s/" BACKUP_MARK, folder) >= (int)sizeof path)
        return;
    (void)unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    /* Root leaves no file of its own in the folder of a service. */
    if (geteuid() == 0 && (stat(folder, &st) != 0 || fchown(fd, st.st_uid, st.st_gid) != 0))
        (void)unlink(path);
    close(fd);
}

/* Returns milliseconds since 1970, or 0 if the folder has no mark. */
static inline int64_t
backup_mark_read_ms(const char *folder)
{
    char        path[PATH_MAX];
    struct stat st;
    if (snprintf(path, sizeof path, "%s/" BACKUP_MARK, folder) >= (int)sizeof path)
        return 0;
    return stat(path, &st) == 0 ? (int64_t)st.st_mtime * 1000 : 0;
}

#endif
