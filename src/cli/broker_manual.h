/* broker_manual.h - manual pages and tab completion for `hearsay broker`.
 *
 * The broker's options are defined in config.def, and not in a table like those of the other
 * commands (args/options.h).  This module converts them, to produce the pages hearsay-broker(1) and
 * hearsay.conf(5) and the completion candidates. */
#ifndef CLI_BROKER_MANUAL_H
#define CLI_BROKER_MANUAL_H

#include <stdbool.h>

/* If argv[1] is --help=man, --help=conf or --complete, this prints the requested page or candidates
 * and returns true; the caller should then exit instead of starting a broker.  Otherwise it prints
 * nothing and returns false. */
bool broker_manual_print(int argc, char **argv);

#endif
