/* complete.h - what could come next on an unfinished command line.
 *
 * The shells' scripts (src/cli/completion/) call `hearsay --complete WORD...` with the words behind
 * `hearsay`, of which the last is being typed, maybe empty.  A line of the answer is a word, a tab
 * and what it means; "/" alone asks for the names of files.  Topics are a broker's: it has little
 * time to answer, and nobody is told why it did not.  They were named by strangers, so a shell has
 * to quote them. */
#ifndef CLI_ARGS_COMPLETE_H
#define CLI_ARGS_COMPLETE_H

#include "cli/args/options.h"

#define COMPLETE_FLAG "--complete"

/* Prints `word` if it begins with `typed`. */
void complete_offer(const char *typed, const char *word, const char *help);
/* The words behind a command's name; the exit code. */
int complete_line(const struct command_line *c, int count, char **word);

#endif
