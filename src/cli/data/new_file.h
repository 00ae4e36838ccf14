/* new_file.h - a file that stands under its name once it is complete, and not before.
 *
 * Until then it lies beside that, as NAME.hearsay-new.  Ctrl-C removes it; after kill -9 the next
 * run for the same name takes its place. */
#ifndef CLI_DATA_NEW_FILE_H
#define CLI_DATA_NEW_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

struct new_file {
    const char *command;
    char        path[PATH_MAX]; /* absolute; where a link leads */
    char        temp[PATH_MAX];
    int         fd;              /* of `temp`, empty at first; locked */
    bool        force, is_quiet; /* no progress */
};

/* One at a time.  `force`: it may replace a file.  False: the reason was said. */
bool new_file_open(struct new_file *f, const char *command, const char *path, bool force);
/* Synced, and under its name.  False: the reason was said, and what was there is there still. */
bool new_file_finish(struct new_file *f);
/* Removes it, unless it is finished. */
void new_file_close(struct new_file *f);

#endif
