/* flaws.h - finds sections that are valid, but cannot do what their author wants.
 *
 * A file with such a section has to keep working, so it gets a warning.  A shared one is refused.
 */
#ifndef SERVER_AUTOMATION_FLAWS_H
#define SERVER_AUTOMATION_FLAWS_H

#include "base/buf.h"

struct config;
struct config_section;

/* Returns INVALID after it has appended the first flaw and its remedy to `problem`.  The section
 * may be of any kind, and must have passed the check of its module. */
MUST_USE enum err automation_find_flaw(const struct config         *config,
                                       const struct config_section *section, struct buf *problem);
/* Logs a warning for each flawed line in the sections of the file, which has passed its check. */
void automation_warn_of_flaws(const struct config *config);

#endif
