/* formula.h - finds text that a spreadsheet would run as a formula.
 *
 * `hearsay export --csv` puts an apostrophe before such text, and `hearsay import` removes it. */
#ifndef CLI_DATA_FORMULA_H
#define CLI_DATA_FORMULA_H

#include "base/str.h"

/* Returns the length of `text` up to the first character at which a spreadsheet might start a new
 * cell, so that each part can be checked for a formula.  In locales with a decimal comma,
 * spreadsheets split cells at semicolons.  They then treat our quotes after the first cell as
 * ordinary text, so every newline starts a new row, too. */
size_t formula_part_bytes(struct str text);
/* Returns true if a spreadsheet would run the cell as a formula. */
bool formula_begins(struct str cell);

#endif
