/* publish_prompt.h - hearsay publish without a topic, on a terminal: it asks for topic and message,
 * again and again, until Ctrl-D. */
#ifndef CLI_PUBSUB_PUBLISH_PROMPT_H
#define CLI_PUBSUB_PUBLISH_PROMPT_H

#include "cli/cli.h"

/* A terminal gives a line of at most so many bytes with its newline, and drops the rest of it. */
enum { TERMINAL_LINE_BYTES = 4096 };
#define TERMINAL_CUT "the terminal cut the line at 4095 bytes; publish it from a file with < FILE"

/* Is there somebody to ask? */
bool publish_can_prompt(void);
/* `p` is complete but for topic and body.  The exit code: that of the last failure, if any. */
int publish_prompt(struct hearsay *h, const struct options *o, struct hearsay_publish *p);

#endif
