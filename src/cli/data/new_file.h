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
#include <stdbool.h>
#include <sys/types.h>

struct new_file {
    /* The name of the command, for error messages. */
    const char *command;
    char        path[PATH_MAX]; /* the final path: absolute, with symbolic links resolved */
    char        temp[PATH_MAX];
    int         fd;              /* the temporary file: initially empty, locked with flock() */
    bool        force, is_quiet; /* may replace a file; show no progress while writing */
};

/* Creates the temporary file for `path`, with mode 0600.  It fails if `path` exists and `force` is
 * false, if `path` is not a regular file, or if another command is writing the same file.  On
 * failure, it prints the reason and returns false.  After success, call new_file_close(). */
bool new_file_open(struct new_file *f, const char *command, const char *path, bool force);
/* Syncs the file, renames it to its final path, and syncs the folder.  On failure, it prints the
 * reason and returns false.  A previous file at that path is then untouched, unless only the sync
 * of the folder failed. */
bool new_file_finish(struct new_file *f);
/* Closes the file, and removes it unless new_file_finish() has renamed it. */
void new_file_close(struct new_file *f);

#endif
