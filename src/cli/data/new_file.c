#include "cli/data/new_file.h"

#include "io/portable.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_MODE = 0600 };

/* ---- signals ---- */

static const char *volatile unfinished;

static void
remove_and_end(int number)
{
    if (unfinished)
        unlink(unfinished);
    signal(number, SIG_DFL);
    raise(number);
}

static void
watch_signals(const char *temp)
{
    static const int ends[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    unfinished              = temp;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        struct sigaction now;
        if (sigaction(ends[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            signal(ends[i], temp ? remove_and_end : SIG_DFL);
    }
}

/* ---- opening ---- */

static bool
report_write_error(const struct new_file *f, const char *path, const char *what)
{
    fprintf(stderr, "hearsay %s: cannot write '%s': %s\n", f->command, path, what);
    return false;
}

/* Sets f->path to the absolute path without symbolic links.  The file need not exist, but its
 * folder must. */
static bool
resolve_path(struct new_file *f, const char *path)
{
    char        folder[PATH_MAX], real[PATH_MAX];
    const char *slash = strrchr(path, '/');
    const char *name  = slash ? slash + 1 : path;
    if (realpath(path, f->path))
        return true;
    if (errno != ENOENT)
        return report_write_error(f, path, strerror(errno));
    snprintf(folder, sizeof folder, "%.*s", slash ? (int)(slash - path) + 1 : 1,
             slash ? path : ".");
    if (!realpath(folder, real))
        return report_write_error(f, path, strerror(errno));
    if (*name == '\0')
        return report_write_error(f, path, "it is a folder; add the name of the file");
    int n = snprintf(f->path, sizeof f->path, "%s/%s", strcmp(real, "/") == 0 ? "" : real, name);
    return n < (int)sizeof f->path || report_write_error(f, path, strerror(ENAMETOOLONG));
}

static bool
may_replace(const struct new_file *f)
{
    struct stat st;
    if (lstat(f->path, &st) != 0)
        return errno == ENOENT || report_write_error(f, f->path, strerror(errno));
    if (S_ISDIR(st.st_mode))
        return report_write_error(f, f->path, "it is a folder; add the name of the file");
    if (!S_ISREG(st.st_mode))
        return report_write_error(f, f->path,
                                  "it is not a regular file; '-' stands for standard output");
    return f->force || report_write_error(f, f->path, "it exists already; --force replaces it");
}

/* Opens, locks and empties the temporary file.  The previous holder of the lock may have removed
 * the file between our open() and flock(), so the inode is compared afterwards. */
static bool
lock_temp(struct new_file *f)
{
    struct stat here, there;
    f->fd = open(f->temp, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, FILE_MODE);
    if (f->fd < 0)
        return report_write_error(f, f->path, strerror(errno));
    if (flock(f->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return report_write_error(f, f->path, "another command is writing it");
    if (fstat(f->fd, &here) != 0 || lstat(f->temp, &there) != 0 || here.st_ino != there.st_ino) {
        f->temp[0] = '\0'; /* the file at that path belongs to another process */
        return report_write_error(f, f->path, "another command is writing it");
    }
    if (!S_ISREG(here.st_mode) || fchmod(f->fd, FILE_MODE) != 0 || ftruncate(f->fd, 0) != 0)
        return report_write_error(f, f->temp, "it is another program's: remove it");
    return true;
}

bool
new_file_open(struct new_file *f, const char *command, const char *path, bool force)
{
    *f = (struct new_file){.command = command, .fd = -1, .force = force};
    if (!resolve_path(f, path) || !may_replace(f))
        return false;
    if (snprintf(f->temp, sizeof f->temp, "%s.hearsay-new", f->path) >= (int)sizeof f->temp)
        return report_write_error(f, path, strerror(ENAMETOOLONG));
    if (!lock_temp(f)) {
        new_file_close(f);
        return false;
    }
    watch_signals(f->temp);
    return true;
}

/* ---- finishing ---- */

/* Syncs the folder.  Some file systems cannot do that at all, which counts as success, because
 * trying later would not help. */
static bool
sync_folder(const struct new_file *f)
{
    char folder[PATH_MAX];
    snprintf(folder, sizeof folder, "%s", f->path);
    *(strrchr(folder, '/') + 1) = '\0';
    int  fd                     = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is    = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP);
    int  error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
    return is;
}

/* Without `force`, the rename fails if the file has appeared meanwhile, so that only one of two
 * competing commands succeeds. */
static int
rename_temp(const struct new_file *f)
{
    return f->force ? rename(f->temp, f->path) : portable_rename_new(f->temp, f->path);
}

bool
new_file_finish(struct new_file *f)
{
    if (fsync(f->fd) != 0 || rename_temp(f) != 0)
        return report_write_error(f, f->path, strerror(errno));
    watch_signals(NULL);
    f->temp[0] = '\0';
    return sync_folder(f) || report_write_error(f, f->path, strerror(errno));
}

void
new_file_close(struct new_file *f)
{
    watch_signals(NULL);
    if (f->fd >= 0 && f->temp[0] != '\0' && flock(f->fd, LOCK_EX | LOCK_NB) == 0)
        unlink(f->temp);
    if (f->fd >= 0)
        close(f->fd);
    f->fd = -1;
}
