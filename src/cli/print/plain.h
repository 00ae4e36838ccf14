/* plain.h - text from strangers, for a terminal.
 *
 * A message or a name may hold escape sequences, which would move the cursor, forge lines or type
 * for the user.  What controls a terminal becomes '?': control characters (also those of 8 bits),
 * bytes that are no UTF-8, and marks that turn the direction of the text around. */
#ifndef CLI_PRINT_PLAIN_H
#define CLI_PRINT_PLAIN_H

#include "base/buf.h"

enum plain_form {
    PLAIN_LINE, /* of one line: an end of line is such a character, too */
    PLAIN_TEXT, /* tabs and ends of lines stay */
};

/* Is it one of those? */
bool plain_is_control(uint32_t c);
/* Appends `text`, never more bytes than it has. */
void plain_add(struct buf *out, struct str text, enum plain_form form);

#endif
