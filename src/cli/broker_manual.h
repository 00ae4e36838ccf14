/* broker_manual.h - config.def as the pages hearsay-broker(1) and hearsay.conf(5), and for
 * completion. */
#ifndef CLI_BROKER_MANUAL_H
#define CLI_BROKER_MANUAL_H

#include <stdbool.h>

/* Was one of these asked for, instead of a broker?  Then it is printed. */
bool broker_manual_print(int argc, char **argv);

#endif
