/* printable.h - makes bytes from outside fit for one line of a log.
 *
 * Control characters, noncharacters, marks that change the direction of text, and bytes that are
 * not UTF-8 become \xNN.  A text that is too long is cut between two characters, and ends
 * with "...". */
#ifndef BASE_PRINTABLE_H
#define BASE_PRINTABLE_H

#include "base/str.h"

/* Writes the text and a NUL to `to`, which has `bytes` bytes, at least 4. */
void printable_copy(struct str text, char *to, size_t bytes);

enum { PRINTABLE_QUOTED_BYTES = 170 };
/* Writes the text between single quotes, and returns `to`.  A quote in the text is escaped, too, so
 * that a name cannot forge the rest of its line. */
const char *printable_quote(struct str text, char to[PRINTABLE_QUOTED_BYTES]);

#endif
