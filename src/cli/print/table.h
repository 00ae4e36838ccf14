/* table.h - the JSON of a broker as aligned columns. */
#ifndef CLI_PRINT_TABLE_H
#define CLI_PRINT_TABLE_H

#include "cli/print/view.h"

struct table_column {
    const char *key;
    const char *title;
    bool        right;  /* numbers stand at the right */
    bool        others; /* says nothing in a row whose member "self" is true: "-" */
    bool        texts;  /* a list of them, or one; an empty one is "-" */
    bool        ago;    /* milliseconds since something happened; null: it never did */
    const char *never;  /* with `ago`: the text for null, instead of "never" */
    const char *bad;    /* what a cell says where something is wrong; NULL: nothing is */
};

/* Print an array of objects to standard output; members that are missing show as "-". */
void table_print(struct str items, const struct table_column *column, unsigned count);

#endif
