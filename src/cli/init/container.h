/* container.h - tells the user how to run a broker's folder with the image of packaging/. */
#ifndef CLI_INIT_CONTAINER_H
#define CLI_INIT_CONTAINER_H

#include "cli/init/draft.h"

/* Prints the commands that start the broker with the options `d`, each on an indented line.  The
 * place has been entered. */
void container_print_start(struct draft *d, const struct place *p);

#endif
