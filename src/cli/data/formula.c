#include "cli/data/formula.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns true for a plain number such as "-21.5". */
static bool
is_number(struct str text)
{
    char number[32], *end;
    snprintf(number, sizeof number, "%.*s", STR_ARG(text));
    (void)strtod(number, &end);
    return strspn(number, "+-.0123456789e") == text.n && end == number + text.n;
}

/* The last four prefixes are full-width characters, which Japanese spreadsheets accept, too. */
bool
formula_begins(struct str cell)
{
    static const char *const begins[] = {"=", "+", "-", "@", "|", "%", "＝", "＋", "－", "＠"};
    cell                              = str_trim(cell);
    for (size_t i = 0; i < sizeof begins / sizeof *begins; i++)
        if (str_starts(cell, str_of(begins[i])))
            return !is_number(cell);
    return false;
}

size_t
formula_part_bytes(struct str text)
{
    size_t n = 0;
    while (n < text.n && text.p[n] != ';' && text.p[n] != '\t' && text.p[n] != '\r' &&
           text.p[n] != '\n')
        n++;
    return n;
}
