/* config_parts.h - refuses the settings of a layer or an engine that the program lacks.
 *
 * Every program reads all options and sections.  Without this check, a broker would accept an alarm
 * that it never raises. */
#ifndef SERVER_CONFIG_CONFIG_PARTS_H
#define SERVER_CONFIG_CONFIG_PARTS_H

#include "server/config/config.h"

/* Returns INVALID and names such a setting in `problem`.  `parts` may be NULL for none. */
MUST_USE enum err config_check_parts(const struct config *c, const struct broker_parts *parts,
                                     struct buf *problem);

#endif
