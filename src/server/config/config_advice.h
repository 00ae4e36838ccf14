/* config_advice.h - warns of settings that are valid, but cannot have the effect that they promise.
 *
 * It also warns of settings that end the statistics of a topic as a side effect.  Earlier releases
 * accept all of these settings, so none is an error. */
#ifndef SERVER_CONFIG_CONFIG_ADVICE_H
#define SERVER_CONFIG_CONFIG_ADVICE_H

#include "server/config/config.h"

/* Logs a warning for each such setting.  The server must have checked the sections of `c`. */
void config_advise(const struct config *c);
/* Warns if the section waits for points that do not become messages, or that no line can have. */
void config_advise_on_points(const struct config *c, const struct config_section *section);
/* Does only the latter, for one valid filter or topic of the section. */
void config_advise_on_point_topic(const struct config *c, const struct config_section *section,
                                  struct str filter);

#endif
