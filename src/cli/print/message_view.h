/* message_view.h - prints one message or job from the broker's JSON to standard output.
 *
 * Strangers choose the body and much of the rest, so neither form can control a terminal. */
#ifndef CLI_PRINT_MESSAGE_VIEW_H
#define CLI_PRINT_MESSAGE_VIEW_H

#include "cli/print/view.h"

/* Prints a line for each key, then an empty line and the body.  A binary body stays in base64, on
 * the line of its key. */
void message_view_print(const struct view *message);
/* Prints the object in one line.  Control characters that JSON allows in a string, such as U+009B,
 * become escapes, so a parser reads the same values. */
void message_view_print_json(struct str json);

#endif
