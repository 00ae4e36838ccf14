/* chain.h - finds a file with all certificates that one of Mosquitto's listeners sends. */
#ifndef CLI_MOSQUITTO_CHAIN_H
#define CLI_MOSQUITTO_CHAIN_H

#include "cli/mosquitto/listener.h"
#include "cli/mosquitto/translation.h"

/* Returns the path for tls-cert: the certfile of `l`, or a file that also has its intermediate
 * certificates.  An unreadable certfile is returned as it is, so that the broker reports it. */
const char *chain_complete(struct translation *t, const struct mosquitto_listener *l);

#endif
