/* config_guard.h - notices when a removed line leaves a broker or its messages unprotected.
 *
 * A line that is removed from the configuration file gives its option the default at the next
 * reload.  For most options that is harmless.  But it may also drop the cluster key, a required
 * login, TLS or a listener's restriction, shorten a retention, or change what the statistics keep,
 * and the line may have been lost by accident.  Each such loss gets a warning.  With reload-guard =
 * yes, the old value also stays, until the broker restarts or the file has a line with the new
 * value.
 *
 * A value that the file writes out is never guarded, since no accident writes one. */
#ifndef SERVER_CONFIG_CONFIG_GUARD_H
#define SERVER_CONFIG_CONFIG_GUARD_H

#include "server/config/config.h"

/* Appends a line to `warnings` for each protection of `current` that `fresh` has lost.  If the
 * guard is on, it also puts these protections back into `fresh`, and returns true. */
bool config_guard(const struct config *current, struct config *fresh, struct buf *warnings);

/* Returns true if the options alone close the broker, whatever users it has stored. */
bool config_requires_login(const struct config *c);

/* Returns true if the log keeps messages for longer than it does by default. */
bool config_has_long_retention(const struct config *c);

#endif
