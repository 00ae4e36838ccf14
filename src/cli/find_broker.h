/* find_broker.h - finds a broker on this machine by its data folder or its configuration file.
 *
 *   --data DIR      The command logs in as administrator, with the secret in the folder
 *                   (local_admin.h).  --port, --broker, --user and --credentials are refused beside
 *                   it.  --host serves only if the broker cannot be reached through the folder.
 *   --config FILE   The same for the folder that the file names.  If a flag names a host, a port or
 *                   a login, or if the secret cannot be read, the command is an ordinary client of
 *                   the file's host and port instead.  --data and --broker override the file.
 *
 * Both are flags only.  Containers set HEARSAY_DATA and HEARSAY_CONFIG for their broker, and a
 * script in there must not become the administrator by that.  The commands with CLI_ADMIN_ROWS do
 * follow HEARSAY_DATA, if its secret is readable and no flag names a broker or a login.
 *
 * A broker resolves a relative `data` against its working directory, which the file does not tell.
 * There are two candidates: the file's folder (for /etc/hearsay, the service's /var/lib/hearsay),
 * and the current one.  If both have a log, the command refuses to guess.
 *
 * A function that returns false or NULL has printed the reason; the exit code is EXIT_USAGE. */
#ifndef CLI_FIND_BROKER_H
#define CLI_FIND_BROKER_H

#include "cli/cli.h"

#include <limits.h>

struct found_broker {
    enum {
        FOUND_BY_NOTHING, /* --host, --port or --broker apply */
        FOUND_BY_FOLDER,
        FOUND_BY_ADDRESS,
    } by;
    char                  folder[PATH_MAX];
    struct broker_address address;
};

/* Applies the rules above.  `o` needs the rows host, port, data and config. */
bool find_broker(const struct options *o, struct found_broker *found);
/* Returns the administrator's handle for a broker that was FOUND_BY_FOLDER.  If the handle uses the
 * folder's socket, it stays logged in when the broker restarts. */
struct hearsay *find_broker_open(const struct options *o, const struct found_broker *found);
/* For commands that need a TCP port: fills in the address and the login, however the options name
 * the broker. */
bool find_broker_port(const struct options *o, struct broker_address *address,
                      struct credentials *login);
/* For commands that work on files: sets the option data to the folder that --config names, unless
 * the flag --data is given. */
bool find_broker_folder(struct options *o);

#endif
