/* relocate.h - adapts translated options to a broker that does not see all of the machine.
 *
 * The options name Mosquitto's certificates where they are, so that renewals keep working.  But the
 * service may not read every file, and a container has only the broker's folder.  Such files are
 * copied into that folder, and the user is told, because a copy is not renewed. */
#ifndef CLI_INIT_RELOCATE_H
#define CLI_INIT_RELOCATE_H

#include "cli/init/change.h"
#include "cli/init/draft.h"

/* `folder` is the absolute path by which the options name the broker's folder.  If the place is
 * not the service, it is meant for a container.  Prints the reason when it fails. */
bool relocate_files(struct draft *d, struct change *c, const char *folder);

#endif
