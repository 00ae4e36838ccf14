/* config_advice.h - warns of settings that are valid, but cannot have the effect that they promise.
 *
 * Earlier releases accept all of them, so none is an error. */
#ifndef SERVER_CONFIG_CONFIG_ADVICE_H
#define SERVER_CONFIG_CONFIG_ADVICE_H

#include "server/config/config.h"

/* Logs a warning for each such setting.  The server must have checked the sections of `c`. */
void config_advise(const struct config *c);

#endif
