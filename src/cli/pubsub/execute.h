/* execute.h - subscribe --exec, and work: a command for each message.
 *
 * The command is the user's own text, and a shell reads it.  Nothing that a stranger published is
 * part of that text: the body is standard input, and the rest is in the environment, where a shell
 * takes it for text, never for commands. */
#ifndef CLI_PUBSUB_EXECUTE_H
#define CLI_PUBSUB_EXECUTE_H

#include "hearsay.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

enum { EXECUTE_WHY_BYTES = 200 };

/* Waits until it has ended.  True: with 0.  Else `why` is "exit code 3", "signal 9 (Killed)", or
 * why it could not be started. */
bool execute_shell(const char *command, const struct hearsay_message *m,
                   char why[EXECUTE_WHY_BYTES]);

/* Starts a program with its arguments, ended by NULL, that is looked for in PATH.  0: `why` not. */
pid_t execute_start(char *const words[], const struct hearsay_message *m,
                    char why[EXECUTE_WHY_BYTES]);
/* How it ended, by its status. */
void execute_describe_status(int status, char why[EXECUTE_WHY_BYTES]);

#endif
