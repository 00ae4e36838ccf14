/* expression.h - the expressions of alarms, republishing and hooks (docs/reference/EXPRESSIONS.md).
 *
 * The language is SQLite's, so the broker needs no parser of its own.  Each expression is a
 * prepared SELECT in a database without tables, where `topic`, `body`, `time`, level(), value() and
 * text() read the present message.
 *
 * The operator writes the expression, but a stranger may write the message.  A progress handler
 * cannot interrupt a function, and one instr() on 400 KB takes 2 s.  So the time is bounded in
 * advance: texts have a limited length, there are no subqueries, and only listed functions exist.
 * expression_form.h rules out the calls that would be slow even then. */
#ifndef SERVER_EXPRESSIONS_EXPRESSION_H
#define SERVER_EXPRESSIONS_EXPRESSION_H

#include "core/types/types.h"
#include "server/config/config_sections.h"

enum { EXPRESSION_TEXT_BYTES_MAX = 64 << 10, FAILURE_TEXT_BYTES = 400 };

struct expression;

/* The failures of one section, for its report.  A zeroed struct has none. */
struct failure_tally {
    uint64_t    count;
    char        last[FAILURE_TEXT_BYTES];
    struct wall last_time;
};

struct expression_result {
    bool       is_null, is_number;
    double     number; /* as SQLite converts the result; a condition holds unless this is 0 */
    struct str text;   /* likewise; it is valid until the expression runs again */
};

/* Compiles an option of the section, and leaves *out NULL if the section lacks the option.  Returns
 * INVALID after it has appended the mistake and its line to `problem`. */
MUST_USE enum err expression_read(const struct config_section *section, const char *option,
                                  struct expression **out, struct buf *problem);
/* Ignores NULL. */
void expression_free(struct expression *x);

/* A failure gives NULL, and is added to *failures.  Only the expression's first one is logged. */
struct expression_result expression_run(struct expression *x, const struct entry *e,
                                        struct failure_tally *failures);
/* Returns true if the condition holds for the message, or if `x` is NULL. */
bool expression_allows(struct expression *x, const struct entry *e, struct failure_tally *failures);

/* Counts a failure, and sets the last one. */
void failure_tally_add(struct failure_tally *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
