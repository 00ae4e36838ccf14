/* text.h - text as editors, spreadsheets and shells save it.
 *
 * A file may begin with a byte order mark, and its lines may end in CR LF, or in CR alone.  Whoever
 * reads lines through text_skip_bom() and text_next_line() sees what the clean file would show.
 * What is no UTF-8 is left to the parsers; UTF-16 is named, as nothing in it would make sense to
 * them. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include "base/str.h"

#define TEXT_BOM "\xef\xbb\xbf" /* the byte order mark U+FEFF in UTF-8 */

/* Takes a byte order mark off the front.  NULL, or why the text cannot be read. */
const char *text_skip_bom(struct str *text);
/* Is it UTF-16 or UTF-32, with a byte order mark or, as far as two letters tell, without? */
bool text_is_wide(struct str text);
/* The next line, without its end.  False: there is none. */
bool text_next_line(struct str *rest, struct str *line);

/* What stands in s, as people type a value: without blanks, NO-BREAK SPACEs and ends of lines
 * around it, and without one pair of quotes around that: "a b", 'a b', or those that word
 * processors make of them.  What is within quotes stays as it is, and so does what has more of
 * them. */
struct str text_clean_value(struct str s);
/* Takes the next item off the front of a list, as text_clean_value() cleans it.  Commas or ends of
 * lines separate items, as in a block of YAML.  False: there is none, and list->p is NULL. */
bool text_next_item(struct str *list, struct str *item);

/* A time with its unit, as milliseconds: 500ms, 5s, 1m, 2h, 30d, 1w, 1.5h, 1h30m, "30 days",
 * "10 minutes".  False: it is none, as a bare number, or too long, or parts of a millisecond. */
bool text_to_ms(struct str s, uint64_t *ms);
/* A size in bytes: 100, 64K, 64MB, 64 MiB, 1.5G, 2T; units of 1024 in any case.  False: it is none,
 * or too large, or parts of a byte. */
bool text_to_bytes(struct str s, uint64_t *bytes);
/* Is `word` the unit of the number before it?  30 days are two words to a shell. */
bool text_is_unit(struct str number, struct str word);
/* yes, true, on, 1 and no, false, off, 0, in any case. */
bool text_to_flag(struct str s, bool *flag);

#endif
