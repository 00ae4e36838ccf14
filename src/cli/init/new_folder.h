/* new_folder.h - creates the files of a new broker, so that either all or none of them stay.
 *
 * No function replaces or follows a name that exists.  Each prints the reason when it fails. */
#ifndef CLI_INIT_NEW_FOLDER_H
#define CLI_INIT_NEW_FOLDER_H

#include "base/buf.h"

#include <sys/types.h>

struct new_folder {
    const char *path;
    bool        is_new;  /* the folder itself did not exist before */
    struct buf  created; /* the names that were created in it, each with a zero byte */
};

/* Makes `path` the working directory, and creates it if it is missing.  Call new_folder_close()
 * only after a success. */
bool new_folder_open(struct new_folder *f, const char *path);
bool new_folder_add_file(struct new_folder *f, const char *name, mode_t mode, struct str text);
bool new_folder_add_folder(struct new_folder *f, const char *name, mode_t mode);
/* Unless `keeps` is true, removes everything that was added, with the files in added folders. */
void new_folder_close(struct new_folder *f, bool keeps);

#endif
