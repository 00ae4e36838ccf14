/* variables.h - which options are also environment variables, and when a variable is ignored.
 *
 * All commands share the names of the variables.  A script that sets HEARSAY_DRY_RUN for `delete`
 * would stop importing on the day that `import` gains a --dry-run that reads it.  So an option has
 * a variable only if a list in variables.c says so, and a new option has none.
 *
 * A container image or a script may also use such a name for itself: HEARSAY_PREFIX=/usr/local,
 * HEARSAY_DELAY=5.  If the value of a variable does not fit its option, the command therefore warns
 * and ignores the variable.  Only the basic variables, such as HEARSAY_PORT, are always the
 * command's own, and a wrong value in one of them is an error. */
#ifndef CLI_ARGS_VARIABLES_H
#define CLI_ARGS_VARIABLES_H

/* Returns true if `command` reads a variable for `option`, such as "delay" of "publish". */
bool variable_exists(const char *command, const char *option);
/* Returns true if the variable of `option` is one of the basic variables, which are a fixed list
 * in variables.c.  `option` is the name without the leading dashes, such as "cursor-file". */
bool variable_is_basic(const char *option);
/* Checks `text`, the value of the variable for `option` of `command`, such as "delay" of "publish".
 * This covers options for which options.h lets a wrong value through, mostly because their kind is
 * OPTION_TEXT.  It is not meant for basic variables, and has no check for them.
 *
 * Returns NULL if the value is plausible, or if the option has no check here.  Otherwise it returns
 * a static text that says what the option expects, for example "a time such as 10m".  It prints
 * nothing; the caller warns and ignores the variable. */
const char *variable_check(const char *command, const char *option, const char *text);

#endif
