/* throwaway.h - the flags --free-port and --temporary, with which a test starts its own broker.
 *
 * Both stand for ordinary options, whose values are chosen here: --port, and --data.  Those are
 * added to the command line, which is then read again.  So the server knows neither flag, and a
 * reload finds the same values. */
#ifndef CLI_THROWAWAY_H
#define CLI_THROWAWAY_H

#include "server/config/config.h"

#include <limits.h>

/* Start with all zeros. */
struct throwaway {
    char **argv;
    char   port[sizeof "65535"], folder[PATH_MAX]; /* each is empty unless it was chosen */
    int    port_fd;                                /* reserves the port */
};

/* Replaces *config if it has one of the flags.  *t must outlive it.  Returns `what`, or
 * CONFIG_USAGE or CONFIG_BAD with a text in `problem`. */
enum config_do throwaway_prepare(struct throwaway *t, enum config_do what, struct config *config,
                                 struct buf *problem);

/* Prints the port, and starts to watch standard input, as far as the flags ask for it.  The server
 * must be open, so that SIGTERM stops it in good order. */
void throwaway_announce(const struct config *config);

/* Removes the temporary folder. */
void throwaway_fini(struct throwaway *t);

#endif
