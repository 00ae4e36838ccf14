/* variables.h - environment variables that may be meant for another program.
 *
 * Every option of a command is also a variable, so each new option claims a name that a container
 * image or a script may already use for itself: HEARSAY_PREFIX=/usr/local, HEARSAY_DELAY=5.  Such
 * a script has to keep working.  If the value of a variable does not fit its option, the command
 * therefore warns and ignores the variable.  Only the basic variables, such as HEARSAY_PORT, are
 * always the command's own, and a wrong value in one of them is an error. */
#ifndef CLI_ARGS_VARIABLES_H
#define CLI_ARGS_VARIABLES_H

#include <stdbool.h>

/* `option` is the name without dashes, such as "cursor-file". */
bool variable_is_basic(const char *option);
/* Checks an option whose kind accepts every text.  Returns what the option expects, as in "a time
 * such as 10m", or NULL if the text fits. */
const char *variable_check(const char *command, const char *option, const char *text);

#endif
