/* first_run.h - runs a broker for a moment, to check the new options and to store the first users.
 *
 * Users are records in the log, and only a broker writes those.  So `hearsay init` starts one as a
 * child process.  It requires a login and the cluster key, has a free port on loopback, and does
 * not read hearsay.conf: it opens no listener and no bridge, and Mosquitto may keep running.
 *
 * The functions work in the working directory, and print the reason when they fail. */
#ifndef CLI_INIT_FIRST_RUN_H
#define CLI_INIT_FIRST_RUN_H

#include "cli/init/place.h"
#include "cli/mosquitto/users.h"

/* Checks the options in the file `config`, with the rights of the broker's system user. */
bool first_run_check_config(const struct place *p, const char *config);
/* Stores the list of users in INIT_DATA.  It gives up when stop_signal() (cli/stop.h) is set. */
bool first_run_add_users(const struct place *p, const struct mosquitto_user *first);

#endif
