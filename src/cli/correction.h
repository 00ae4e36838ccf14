/* correction.h - what `hearsay delete` and `hearsay rename` share. */
#ifndef CLI_CORRECTION_H
#define CLI_CORRECTION_H

#include "base/instant.h"
#include "cli/cli.h"

#define CORRECTION_TIMES "an age such as 30d, or a moment such as yesterday or \"2026-01-31 14:30\""

/* Writes a time in UTC.  An age becomes a moment, so that it does not move while the user thinks
 * the request over.  Returns false if the text is no time. */
bool correction_read_time(const char *given, char text[WALL_TEXT_BYTES]);
/* Like cli_fail(), but also explains the answer of a broker that lacks the route. */
int correction_fail(const char *command, struct hearsay *h, enum hearsay_status status);

#endif
