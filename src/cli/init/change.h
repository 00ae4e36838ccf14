/* change.h - changes the files of a broker, so that either all changes stay or none.
 *
 * The configuration file comes last, in one rename, and only after a broker has checked it.  So a
 * crash never leaves options that name a missing file.  No function follows a symbolic link at the
 * name that it writes.  Each prints the reason when it fails. */
#ifndef CLI_INIT_CHANGE_H
#define CLI_INIT_CHANGE_H

#include "base/buf.h"
#include "cli/init/place.h"

#define CHANGE_OLD ".old" /* the ending of a name that was set aside */

struct change {
    const struct place *place; /* which has been entered */
    struct change_step *last;
};

/* The first three fail if the name exists. */
bool change_check_absent(const struct change *c, const char *name);
bool change_add_file(struct change *c, const char *name, mode_t mode, struct str text);
bool change_add_folder(struct change *c, const char *name, mode_t mode);
/* Adds or replaces a file, and adds its folder if that is missing. */
bool change_put_file(struct change *c, const char *name, mode_t mode, struct str text);
/* Renames `name` to NAME.old, which must not exist. */
bool change_set_aside(struct change *c, const char *name);
/* Checks the options, and makes them the configuration file.  This cannot be undone.  An earlier
 * file passes on its permissions as far as `mode` allows them, and stays as hearsay.conf.old. */
bool change_install_config(const struct change *c, mode_t mode, struct str text);
/* Installs the options if they have changed.  In any case, it closes the file and hearsay.conf.old
 * to other users, as the function above does, because the sections of hooks hold tokens. */
bool change_update_config(const struct change *c, struct str before, struct str after);
/* Unless `keeps` is true, undoes all changes, and removes the files in added folders, too. */
void change_finish(struct change *c, bool keeps);

#endif
