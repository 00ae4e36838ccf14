/* new_file.h - writes a file that appears under its name only when it is complete.
 *
 * A half-written backup or export must not look like a finished one.  The caller therefore writes
 * to `fd`, a temporary file NAME.hearsay-new in the same folder, and new_file_finish() renames that
 * to NAME.  A signal such as Ctrl-C removes the temporary file.  After kill -9 it remains, and the
 * next run for the same name reuses it.
 *
 * The signal handler knows only one path, so a process may have only one such file open at a
 * time. */
#ifndef CLI_DATA_NEW_FILE_H
#define CLI_DATA_NEW_FILE_H

#include <limits.h>
#include <sys/types.h>

struct new_file {
    /* The name of the command, for error messages. */
    const char *command;
    char        path[PATH_MAX]; /* the final path: absolute, with symbolic links resolved */
    char        temp[PATH_MAX]; /* the path of the temporary file; "" after the rename */
    int         fd;             /* the temporary file: initially empty, locked with flock() */
    /* `force` allows replacing an existing file.  `is_quiet` tells data_file_copy() to show no
     * progress; it is false unless the caller sets it after new_file_open(). */
    bool force, is_quiet;
};

/* Initialises `f`, and creates the temporary file for `path`, with mode 0600.  The file is open for
 * reading and writing, as f->fd.  The function fails if the folder is missing or not writable, if
 * `path` exists and `force` is false, if `path` exists and is not a regular file, or if another
 * command is writing the same file.  It then prints the reason to stderr and returns false, and
 * there is nothing to close.
 *
 * After success, call new_file_close().  Until then, `f` must not move, and `command` is
 * borrowed.  The function replaces the handlers of SIGINT, SIGTERM, SIGHUP and SIGPIPE, except
 * for a signal that is ignored.  The rename and new_file_close() restore the default actions,
 * not the earlier handlers. */
bool new_file_open(struct new_file *f, const char *command, const char *path, bool force);
/* Syncs the file, renames it to its final path, and syncs the folder.  Write any buffered output
 * to `fd` first.  Without `force`, it fails if a file has appeared at the final path meanwhile,
 * provided that the file system supports RENAME_NOREPLACE.
 *
 * On failure, it prints the reason and returns false.  A previous file at the final path is then
 * untouched, unless only the sync of the folder failed.  Call new_file_close() in either case. */
bool new_file_finish(struct new_file *f);
/* Closes `fd`, and removes the temporary file unless new_file_finish() has renamed it.  A second
 * call is harmless, and so is a call after new_file_open() has failed, provided that no other
 * new_file is open: every call resets the signal handlers. */
void new_file_close(struct new_file *f);

#endif
