/* publish_prompt.h - the interactive mode of `hearsay publish`.
 *
 * If the command runs on a terminal without a topic, it asks for a topic and a message, publishes
 * the message, and repeats this until the user presses Ctrl-D. */
#ifndef CLI_PUBSUB_PUBLISH_PROMPT_H
#define CLI_PUBSUB_PUBLISH_PROMPT_H

#include "cli/cli.h"

/* The longest line that a terminal delivers, including the newline.  The terminal silently drops
 * the rest of a longer line, so a line of this length is refused with the error
 * message TERMINAL_CUT. */
enum { TERMINAL_LINE_BYTES = 4096 };
#define TERMINAL_CUT "the terminal cut the line at 4095 bytes; publish it from a file with < FILE"

/* Returns true if standard input and standard error are both terminals. */
bool publish_can_prompt(void);
/* Prompts for messages and publishes each to `h`, until Ctrl-D or a read error.  Call it only if
 * publish_can_prompt() is true.  `o` holds the options of `hearsay publish`, of which --json and
 * --quiet decide what is printed after each publish.  An empty answer selects the example that the
 * prompt shows, such as the topic "stocks".  After a line that is too long, the function asks the
 * same question again; this does not count as a failed publish.
 *
 * The caller fills in all of *p except `topic`, `body` and `body_bytes`.  The function overwrites
 * these for each message, and they are invalid after it returns.  A failed publish is reported on
 * standard error, and does not end the loop.  Returns the exit code of the last failed publish, or
 * EXIT_OK if none failed. */
int publish_prompt(struct hearsay *h, const struct options *o, struct hearsay_publish *p);

#endif
