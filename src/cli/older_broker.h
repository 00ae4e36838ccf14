/* older_broker.h - finds out whether a request was refused because the broker is too old for it.
 *
 * The code of a refusal does not tell: "not_found" may be about a user or about the path /users,
 * and "bad_parameter" about a value or about the parameter.  So after such a refusal, these
 * functions ask the broker what it knows.  They leave the handle's error as it was, but end the
 * validity of its last answer. */
#ifndef CLI_OLDER_BROKER_H
#define CLI_OLDER_BROKER_H

#include "hearsay.h"

/* Returns true if the last call got "not_found", and the broker has no route with this path. */
bool older_broker_lacks_path(struct hearsay *h, const char *path);

/* Returns true if the last call got "bad_parameter", and no route has a parameter with this name.
 */
bool older_broker_lacks_parameter(struct hearsay *h, const char *name);

/* Like cli_fail(), after a call for single jobs or for a message by its id.  If the broker is too
 * old to have these calls, it says so instead. */
int older_broker_fail_job_call(const char *command, struct hearsay *h, enum hearsay_status status);

#endif
