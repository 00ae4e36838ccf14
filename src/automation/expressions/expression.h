/* expression.h - the expressions of alarms, republishing and hooks (docs/reference/EXPRESSIONS.md).
 *
 * The language is SQLite's, so the broker needs no parser of its own.  Each expression is a
 * prepared SELECT in a database without tables, where `topic`, `body`, `time`, level(), value() and
 * text() read the present message.  value_of() and text_of() read *other fields*: fields of other
 * topics, which the expression names, and whose values its caller keeps up to date.
 *
 * The operator writes the expression, but a stranger may write the message.  A progress handler
 * cannot interrupt a function, and one instr() on 400 KB takes 2 s.  So the time is bounded in
 * advance: texts have a limited length, there are no subqueries, and only listed functions exist.
 * expression_form.h rules out the calls that would be slow even then. */
#ifndef SERVER_EXPRESSIONS_EXPRESSION_H
#define SERVER_EXPRESSIONS_EXPRESSION_H

#include "core/types/types.h"
#include "server/config/config_sections.h"
#include "automation/expressions/fields.h"

enum { EXPRESSION_TEXT_BYTES_MAX = 64 << 10, FAILURE_TEXT_BYTES = 400, OTHER_FIELDS_MAX = 8 };

struct expression;

/* The failures of one section, for its report.  A zeroed struct has none. */
struct failure_tally {
    uint64_t    count;
    char        last[FAILURE_TEXT_BYTES];
    struct wall last_time;
};

struct expression_result {
    bool   is_null, is_number;
    bool   lacks_field;     /* value() or text() has asked for a field that the message lacks */
    bool   has_field;       /* the expression has read a real value from the message */
    bool   has_placeholder; /* it has read fields_is_placeholder(), or value() found no number */
    double number;          /* as SQLite converts the result; a condition holds unless this is 0 */
    struct str text;        /* likewise; it is valid until the expression runs again */
};

/* A comparison of "unavailable" with "ON" has a result, but says nothing about the device. */
static inline bool
expression_has_value(const struct expression_result *r)
{
    return !r->is_null && (r->has_field || (!r->lacks_field && !r->has_placeholder));
}

struct other_field {
    struct buf topic, path;
    struct buf text; /* as in struct field_text */
    bool       has_value, is_string;
};

/* The other fields of all expressions of a section.  A zeroed struct has none. */
struct other_fields {
    uint32_t           count;
    struct other_field at[OTHER_FIELDS_MAX];
};

/* Compiles an option of the section, and leaves *out NULL if the section lacks the option.  Returns
 * INVALID after it has appended the mistake and its line to `problem`. */
MUST_USE enum err expression_read(const struct config_section *section, const char *option,
                                  struct expression **out, struct buf *problem);
/* Does the same for one line of the section, which may be NULL.  It adds the other fields to
 * `others`, which must outlive the expression.  If `others` is NULL, they are a mistake. */
MUST_USE enum err expression_read_line(const struct config_section *section,
                                       const struct config_setting *line,
                                       struct other_fields *others, struct expression **out,
                                       struct buf *problem);
/* Adds the other fields of an expression without compiling it.  Returns NULL, or what is wrong. */
const char *other_fields_collect(struct other_fields *others, struct str text);
void        other_fields_fini(struct other_fields *others);
/* Makes the expression use the cache at *cache whenever that is not NULL.  `x` may be NULL. */
void expression_use_cache(struct expression *x, struct fields_cache *const *cache);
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
