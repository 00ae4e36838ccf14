/* plain.h - makes untrusted text safe to print on a terminal.
 *
 * A message body or a name may contain escape sequences, with which its publisher could move the
 * cursor, forge lines of output, or even type commands for the user.  This module replaces each
 * dangerous character with '?': control characters (including U+0080 to U+009F), bytes that are not
 * valid UTF-8, and the Unicode marks that override the direction of text. */
#ifndef CLI_PRINT_PLAIN_H
#define CLI_PRINT_PLAIN_H

#include "base/buf.h"

enum plain_form {
    PLAIN_LINE, /* for a single line: tabs and line endings are replaced, too */
    PLAIN_TEXT, /* tabs, LF and CR LF are kept */
};

/* Returns true if the code point `c` is a control character or a direction mark.  Tab and newline
 * count as control characters. */
bool plain_is_control(uint32_t c);
/* Appends `text` to `out`, with the dangerous characters replaced.  The result is never longer than
 * `text`. */
void plain_add(struct buf *out, struct str text, enum plain_form form);

#endif
