/* running.h - compares a broker that runs with its configuration file, from which an invitation is
 * made. */
#ifndef CLI_INIT_RUNNING_H
#define CLI_INIT_RUNNING_H

#include "cli/init/draft.h"

/* Both are false if no broker runs in the data folder. */
struct running {
    bool has_peers;
    bool needs_restart; /* the file has another address or key than the broker */
};

/* Warns of options that the broker has from flags or variables.  Prints the reason and returns
 * false if a broker without one of these could not join, or would require no login. */
bool running_compare(struct running *r, struct draft *d, const struct place *p);

#endif
