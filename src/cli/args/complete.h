/* complete.h - tab completion: lists the words that could come next on a command line.
 *
 * The scripts for the shells (src/cli/completion/) know nothing about the options.  They run
 * `hearsay --complete WORD...` with all words after `hearsay`.  The last word is the one being
 * typed, and may be empty.  Each line of the output has a candidate, a tab, and a description.  A
 * line with only "/" tells the script to complete file names.
 *
 * Candidates for --topic come from the broker that the command line names.  Completion waits for
 * the broker for at most a second, and prints no errors.  Any publisher can choose a topic name, so
 * the scripts must quote the candidates. */
#ifndef CLI_ARGS_COMPLETE_H
#define CLI_ARGS_COMPLETE_H

#include "cli/args/options.h"

#define COMPLETE_FLAG "--complete"

/* Prints `word` as a candidate with the description `help`, if `word` begins with `typed`.  No
 * argument may be NULL; pass "" for no description.  Nothing is escaped, so `word` and `help` must
 * not contain a tab or a newline. */
void complete_offer(const char *typed, const char *word, const char *help);
/* Prints the candidates for the command `c`.  `word` holds the `count` words after the command's
 * name, including the one being typed; a `count` of 0 is treated as one empty word.  Returns the
 * exit code: EXIT_ERROR if the output could not be written, and otherwise EXIT_OK, even if no
 * broker answered.
 *
 * The program must exit after this call.  To complete a topic, the function redirects stderr to
 * /dev/null, and sets an alarm that ends the process with EXIT_OK after one second. */
int complete_line(const struct command_line *c, int count, char **word);

#endif
