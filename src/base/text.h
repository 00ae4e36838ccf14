/* text.h - reads text as editors, spreadsheets and shells save it, and values as people type them.
 *
 * A file may begin with a byte order mark, and its lines may end in LF, CR LF, or CR alone.  A
 * caller that uses text_skip_bom() and text_next_line() sees the same lines in all these cases.
 * UTF-16 gets an error message of its own, because no parser could make sense of it.  Other invalid
 * UTF-8 is left to the parsers.
 *
 * Strings that these functions return are slices of their input. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include "base/str.h"

/* The byte order mark U+FEFF in UTF-8. */
#define TEXT_BOM "\xef\xbb\xbf"

/* Removes a UTF-8 byte order mark from the start of *text, if there is one.  Returns NULL, or a
 * static error message if the text is UTF-16 or UTF-32. */
const char *text_skip_bom(struct str *text);

/* Returns true if the text looks like UTF-16 or UTF-32, judging by its byte order mark or else by
 * its first two bytes. */
bool text_is_wide(struct str text);

/* Moves the first line of *rest to *line, without its line ending.  Returns false if *rest is
 * empty. */
bool text_next_line(struct str *rest, struct str *line);

/* Returns `s` without surrounding whitespace (including no-break spaces and line endings), and then
 * without one surrounding pair of quotes.  The quotes may be "double", 'single', or the curly ones
 * of word processors.  The text between the quotes is not changed.  The quotes stay if the same
 * kind also occurs inside, as in "a", "b". */
struct str text_clean_value(struct str s);

/* Moves the first item of *list to *item, cleaned by text_clean_value().  Items are separated by
 * commas or, as in a YAML block, by line endings.  Empty lines are skipped, but an empty item
 * before or after a comma is returned, so that the caller can reject it.  Returns false at the end
 * of the list; list->p is then NULL. */
bool text_next_item(struct str *list, struct str *item);

/* Parses a duration with units into milliseconds: 500ms, 5s, 1m, 2h, 30d, 1w, 1.5h, 1h30m, "30
 * days", "10 minutes".  Returns false for anything else, including a number without a unit, an
 * overflow, and a fraction of a millisecond. */
bool text_to_ms(struct str s, uint64_t *ms);

/* Parses a size into bytes: 100, 64K, 64MB, "64 MiB", 1.5G, 2T.  All units are powers of 1024, in
 * upper or lower case.  Returns false for anything else, including an overflow and a fraction of a
 * byte. */
bool text_to_bytes(struct str s, uint64_t *bytes);

/* Returns true if `number` followed by `word` is a duration or a size.  This detects a value such
 * as 30 days that a shell has split into two arguments. */
bool text_is_unit(struct str number, struct str word);

/* Parses yes, true, on or 1 as true, and no, false, off or 0 as false, in upper or lower case.
 * Returns false for anything else. */
bool text_to_flag(struct str s, bool *flag);

#endif
