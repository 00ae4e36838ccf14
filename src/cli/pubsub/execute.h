/* execute.h - runs a program for a message, for `hearsay subscribe --exec` and `hearsay work`.
 *
 * Anybody may have published the message, so no part of it is ever put into the command's text,
 * where a shell could execute it.  The program gets the body as its standard input, and the
 * environment variables MESSAGE_TOPIC, MESSAGE_ID, MESSAGE_TIME, MESSAGE_ORIGIN and MESSAGE_TYPE.
 * MESSAGE_ID is empty if the message is not stored, and MESSAGE_TYPE is empty if it has no content
 * type.  MESSAGE_TIME is in the format of RFC 3339, in UTC.  The message's meta is not passed on.
 *
 * The program inherits the rest of the environment, standard output and standard error, and starts
 * with no signal blocked.  It stays in the caller's process group, so Ctrl-C at the terminal
 * reaches both. */
#ifndef CLI_PUBSUB_EXECUTE_H
#define CLI_PUBSUB_EXECUTE_H

#include "hearsay.h"

#include <stddef.h>
#include <sys/types.h>

enum { EXECUTE_WHY_BYTES = 200 };

/* The descriptors that become a program's standard output and standard error. */
struct execute_streams {
    int output, errors;
};

/* Runs `command` with /bin/sh for the message `m`, and waits until it ends, without a timeout.
 * A signal that the caller handles does not end the wait.  Returns true if the command exits with
 * 0.  `why` is always overwritten: with a text such as "exit code 0", "exit code 3" or "signal 9
 * (Killed)", or with the reason why the shell could not be started.  A command that the shell
 * cannot find gives "exit code 127".  The function prints nothing itself. */
bool execute_shell(const char *command, const struct hearsay_message *m,
                   char why[EXECUTE_WHY_BYTES]);

/* Starts a program for the message `m`, without a shell and without waiting.  `words` is its
 * argument list, ending with NULL; words[0] is looked up in PATH unless it contains a slash.
 * The program gets a copy of the message, so `m` may be freed after the call.  Returns the
 * process id, which the caller must pass to waitpid().  If the program cannot be started, for
 * example because it is not found or not executable, the function returns 0, not -1, and writes the
 * reason to `why`.  There is no process to wait for then. */
pid_t execute_start(char *const words[], const struct hearsay_message *m,
                    struct execute_streams streams, char why[EXECUTE_WHY_BYTES]);
/* Writes a text such as "exit code 3" or "signal 9 (Killed)" to `why`.  `status` is the result
 * from waitpid() for a process that has ended. */
void execute_describe_status(int status, char why[EXECUTE_WHY_BYTES]);

#endif
