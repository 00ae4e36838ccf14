/* import_table.h - reads the table of `hearsay export --csv`, also after a spreadsheet has saved
 * it.
 *
 * Cells are quoted as in RFC 4180, and separated by commas, semicolons or tabs.  The header is the
 * first row that names the columns "topic" and "body" or "body_base64"; titles may come before it.
 * The column "type" is optional, and all other columns are ignored. */
#ifndef CLI_DATA_IMPORT_TABLE_H
#define CLI_DATA_IMPORT_TABLE_H

#include "base/buf.h"

enum import_column { COLUMN_TOPIC, COLUMN_TYPE, COLUMN_BODY, COLUMN_BASE64, IMPORT_COLUMNS };

/* A position in a table.  It owns no memory. */
struct import_table {
    struct str rest;     /* the caller may replace it with a longer text that begins alike */
    bool       is_whole; /* `rest` reaches to the end of the table */
    uint64_t   row;      /* the number of the row that was read last, as a spreadsheet shows it */
    uint8_t    separator;
    bool       is_padded; /* the header has a blank after its separators */
    bool       has_doubled_column;
    size_t     width;                    /* cells in the header */
    size_t     position[IMPORT_COLUMNS]; /* from 1; 0 if the table lacks the column */
};

/* Moves behind the header of `text`, which stays borrowed.  Returns false if there is none. */
bool import_table_open(struct import_table *t, struct str text);
/* For a text without a header: returns the column that its most likely header lacks, or NULL. */
const char *import_table_missing_column(struct str text);
/* Replaces the content of `object` with the next row as a JSON message, and skips empty rows.
 * Returns MORE if the row may go on behind t->rest, and NOTFOUND at the end.  Returns INVALID with
 * a static text in *why if the row is damaged.
 */
MUST_USE enum err import_table_next(struct import_table *t, struct buf *object, const char **why);

#endif
