/* config_marker.h - keeps a broker from starting unprotected because its file has become empty.
 *
 * At a start there is no former file to compare with.  So a broker that runs with a cluster key, a
 * required login or a long retention notes that in the marker file "protected" of its data folder:
 *
 *     cluster-key, require-login
 *     /etc/hearsay/hearsay.conf
 *
 * An empty file has also lost its option `data`.  The broker then looks for a marker that names the
 * file, in the folders where `init`, the package and the default put a log: the working folder, the
 * folder of the file, and those directly below them or below hearsay-data/. */
#ifndef SERVER_CONFIG_CONFIG_MARKER_H
#define SERVER_CONFIG_CONFIG_MARKER_H

#include "server/config/config.h"

/* Returns INVALID and appends the reason to `problem` if the configuration file is empty, and the
 * options lack a protection with which its broker has last run. */
MUST_USE enum err config_marker_check(const struct config *c, struct buf *problem);

/* Writes or removes the marker in the data folder, if it differs from the options.  With
 * `is_start`, a protection that has gone gets a warning; a reload has its own (config_guard.h). */
void config_marker_save(const struct config *c, const char *folder, bool is_start);

#endif
