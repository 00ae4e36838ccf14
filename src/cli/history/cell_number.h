/* cell_number.h - reads numbers and units as spreadsheets and dashboards write them.
 *
 * One cell cannot tell whether 1,250 is more than a thousand.  So the parser returns the value for
 * each decimal mark, and table_columns.c chooses one for the whole column. */
#ifndef CLI_DATA_CELL_NUMBER_H
#define CLI_DATA_CELL_NUMBER_H

#include "base/str.h"

enum decimal_mark { MARK_POINT, MARK_COMMA, DECIMAL_MARKS };

enum cell_kind {
    CELL_NUMBER,    /* also a word such as "on" */
    CELL_MISSING,   /* a word such as "NaN" or "unavailable" */
    CELL_MALFORMED, /* it only begins like a number */
    CELL_TEXT,
    CELL_KINDS
};

struct cell_number {
    enum cell_kind kind;
    bool           fits[DECIMAL_MARKS];
    bool           is_digits; /* it has nothing else, so it may be an id */
    double         value[DECIMAL_MARKS];
    struct str     unit; /* a slice of the text */
};

/* The unit "kW" has the base "W" and the factor 1000.  An unknown unit is its own base. */
struct unit {
    struct str name, base;
    double     factor;
};

struct cell_number cell_number_parse(struct str text);
/* Returns true for a malformed cell that is surely meant as a number, such as (3.5) or 3.5-. */
bool cell_number_is_misspelled(struct str text);

bool        unit_is_known(struct str name);
struct unit unit_parse(struct str name);
/* Returns true for two different names of one unit, such as hPa and mbar. */
bool unit_is_synonym(struct str a, struct str b);
/* Returns the unit in a title such as "Load (kW)" or "Import kWh", or an empty text. */
struct str unit_find_in_title(struct str title);
/* Multiplies so that 1.1 kW are 1100 W, and not 1100.0000000000002. */
double unit_scale(double value, double factor);

/* Returns the place, from 1, of `word` in a list with commas, or 0.  It ignores the case. */
int word_find(const char *list, struct str word);

#endif
