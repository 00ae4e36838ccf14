/* expression_form.h - finds the mistakes in an expression that SQLite would accept or explain
 * badly.
 *
 * Besides quotes and brackets, these are the arguments that must not come from a message.  With the
 * format "%.2000000000c", printf() runs for seconds, and so does trim() with two long texts. */
#ifndef SERVER_EXPRESSIONS_EXPRESSION_FORM_H
#define SERVER_EXPRESSIONS_EXPRESSION_FORM_H

#include "base/str.h"

/* Returns NULL, or a static text that says what is wrong. */
const char *expression_form_problem(struct str text);
/* Returns true for words that are not written like an expression: they call no function, join no
 * texts, and do not begin with a quote. */
bool expression_form_is_prose(struct str text);
/* Removes the next word, number, quoted text or operator from *rest, and returns it.  It skips
 * blanks and SQL's comments, and returns an empty text at the end. */
struct str expression_form_token(struct str *rest);

#endif
