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

/* Returns true if the code point `c` is a control character (U+0000 to U+001F, which includes tab
 * and newline, and U+007F to U+009F), or if it embeds, overrides or isolates a direction of text
 * (U+202A to U+202E and U+2066 to U+2069).  It returns false for the marks U+200E and U+200F. */
bool plain_is_control(uint32_t c);
/* Appends `text` to `out`, with the dangerous characters replaced.  The result is never longer than
 * `text`.  If `out` has a size limit, it must allow text.n + 1 more bytes, or a CHECK stops the
 * process.  Do not split a UTF-8 character or a CR LF between two calls, because each call judges
 * its text alone. */
void plain_add(struct buf *out, struct str text, enum plain_form form);

#endif
