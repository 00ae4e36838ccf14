/* csv_cell.h - reads and writes the cells of a table, which are quoted as in RFC 4180. */
#ifndef CLI_DATA_CSV_CELL_H
#define CLI_DATA_CSV_CELL_H

#include "base/buf.h"

struct cell {
    struct str text; /* without the outer quotes; inner ones are still doubled if `is_quoted` */
    bool       is_quoted, is_damaged, ends_row;
};

/* Removes the first cell, and the separator or line ending after it, from *rest. */
struct cell csv_next_cell(struct str *rest, uint8_t separator);
/* Replaces the content of `out` with the cell's text, without the apostrophes that an export has
 * put before formulas. */
void csv_unescape_cell(const struct cell *c, struct buf *out);
/* Appends the text in quotes, and with those apostrophes. */
void csv_append_cell(struct buf *out, struct str text);

/* People tidy up titles.  If this column were overlooked, its messages would become empty. */
#define CSV_BASE64_TITLES "body_base64, body base64, body-base64, bodybase64, body (base64)"

#endif
