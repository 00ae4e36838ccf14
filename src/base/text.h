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

/* Removes a UTF-8 byte order mark from the start of *text, if there is one, and returns NULL.  If
 * text_is_wide() is true, leaves *text unchanged and returns a static error message. */
const char *text_skip_bom(struct str *text);

/* Returns true if the text looks like UTF-16 or UTF-32: it begins with a byte order mark of one of
 * these, or its first two bytes are an ASCII character and a zero byte, in either order. */
bool text_is_wide(struct str text);

/* Moves the first line of *rest to *line, without its line ending.  Empty lines are returned too,
 * and the last line needs no ending.  Returns false, and leaves *line unchanged, if *rest is
 * empty. */
bool text_next_line(struct str *rest, struct str *line);

/* Returns `s` without surrounding whitespace (including no-break spaces and line endings), and then
 * without one surrounding pair of quotes.  The quotes may be "double", 'single', or the curly ones
 * of word processors.  The text between the quotes is not changed.  The quotes stay if the same
 * kind also occurs inside, as in "a", "b". */
struct str text_clean_value(struct str s);

/* Moves the first item of *list to *item, cleaned by text_clean_value().  Items are separated by
 * commas, even inside quotes, or by LF or CR LF, as in a YAML block.  After the last item, list->p
 * is NULL.  A call with such a list returns false and leaves *item unchanged.
 *
 * An item is empty if nothing is left of it after cleaning.  The function skips an empty item if
 * the separator after it is a line ending, so "a\n\nb" and "a,\nb" each have two items.  It returns
 * an empty item that comes before a comma or at the very end of the list, so that the caller can
 * reject it.  Thus "a,,b", "a," and "a\n" each have an empty second item, and "" has one empty
 * item.  To allow a final line ending, clean the whole list with text_clean_value() first. */
bool text_next_item(struct str *list, struct str *item);

/* Returns true if a topic or a name looks like a list of them: a blank follows a comma, or commas
 * separate parts that each have a slash, as in door/front,door/back.  price/1,5 does not. */
bool text_looks_like_list(struct str s);

/* Parses a duration with units into milliseconds: 500ms, 5s, 1m, 2h, 30d, 1w, 10y, 1.5h, 1h30m, "30
 * days", "10 minutes".  A year has 365 days, and a month (mo) is a twelfth of that.  Several units
 * must go from larger to smaller.  Units of one or two letters must be in lower case, because M
 * could mean months.  A number may have up to six decimals.
 *
 * Returns false, and leaves *ms unchanged, for anything else, including a number without a unit,
 * surrounding blanks, an overflow, and a fraction of a millisecond. */
bool text_to_ms(struct str s, uint64_t *ms);

/* Parses a size into bytes: 100, 64K, 64MB, "64 MiB", 1.5G, 2T.  All units are powers of 1024, in
 * upper or lower case.  Returns false for anything else, including surrounding blanks, an overflow
 * and a fraction of a byte; *bytes is then unspecified. */
bool text_to_bytes(struct str s, uint64_t *bytes);

/* Detects a value such as 30 days that a shell has split into two arguments.  The function joins
 * `number` and `word` with a blank, and returns true if the joined text is a duration or a size.
 * It returns false if that text is longer than 40 bytes, if `number` does not end in a digit, or if
 * `word` does not begin with a letter. */
bool text_is_unit(struct str number, struct str word);

/* Sets *flag to true for yes, true, on or 1, and to false for no, false, off or 0, in upper or
 * lower case.  Returns whether `s` is one of these words; if it is not, *flag is set to false. */
bool text_to_flag(struct str s, bool *flag);

#endif
