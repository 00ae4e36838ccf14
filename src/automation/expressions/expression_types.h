/* expression_types.h - finds conditions that SQLite accepts, but that cannot mean what they say.
 *
 * In SQLite, a text never equals a number and is greater than each, `||` joins texts, and
 * 5 < x < 30 compares 0 or 1 with 30.  SQLite does not show its syntax tree, so this module parses
 * the expression again, with the precedence of https://sqlite.org/lang_expr.html, and infers types.
 * An operand whose type depends on the message, such as json_extract(), is never a mistake. */
#ifndef SERVER_EXPRESSIONS_EXPRESSION_TYPES_H
#define SERVER_EXPRESSIONS_EXPRESSION_TYPES_H

#include "base/buf.h"

enum expression_use {
    EXPRESSION_IS_CONDITION = 1,
    EXPRESSION_IS_SECRET    = 2, /* the advice must not quote it */
};

/* Returns true after it has appended the first mistake and the right spelling to `advice`.  `text`
 * is an expression that has compiled, and `use` is a sum of enum expression_use. */
bool expression_types_find_flaw(struct str text, unsigned use, struct buf *advice);
/* Returns advice if the path of a field is written as for json_extract(), and otherwise NULL. */
const char *expression_types_path_flaw(struct str path);

#endif
