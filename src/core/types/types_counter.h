/* types_counter.h - the kinds of counters, and the text that declares them.
 *
 * A declaration is a list of KIND or FIELD:KIND, separated by commas, as in
 * "lifetime, ENERGY.Today:restarting".  A kind without a field applies to all other fields. */
#ifndef CORE_TYPES_COUNTER_H
#define CORE_TYPES_COUNTER_H

#include "base/str.h"

#define COUNTER_FORMS                                                                              \
    "must be lifetime, restarting or net, or a list of at most 255 bytes such as "                 \
    "Total:lifetime,Today:restarting"

enum counter_kind {
    COUNTER_UNDECLARED,
    COUNTER_LIFETIME,
    COUNTER_RESTARTING,
    COUNTER_NET,
    COUNTER_KIND_COUNT,
};

extern const char *const counter_kind_names[COUNTER_KIND_COUNT];

/* Returns COUNTER_UNDECLARED for an unknown name. */
enum counter_kind counter_kind_parse(struct str name);
/* Removes the first item from a declaration, and returns its kind.  field->p becomes NULL if the
 * item names no field. */
enum counter_kind counter_declaration_take(struct str *list, struct str *field);
bool              counter_declaration_is_valid(struct str list);

#endif
