/* threshold.h - evaluates the most common condition, such as value('power') > 30, without SQLite.
 *
 * Each alarm judges each of its messages on the loop's thread, and starting and ending SQLite's
 * statement takes longer than finding the field.  The result is always the same as SQLite's. */
#ifndef SERVER_EXPRESSIONS_THRESHOLD_H
#define SERVER_EXPRESSIONS_THRESHOLD_H

#include "automation/expressions/expression.h"

struct sqlite3;
struct threshold;

/* `text` is an expression that `db` has compiled.  Returns NULL unless it does nothing but compare
 * one value() with a decimal number.  mem_free() frees the result. */
struct threshold *threshold_read(struct str text, struct sqlite3 *db);
/* `cache` may be NULL. */
struct expression_result threshold_run(const struct threshold *t, struct fields_cache *cache,
                                       struct str body);

#endif
