#include "front/context.h"

#include <ctype.h>

/* A later version than 00 may append fields. */
static bool
is_traceparent(struct str value)
{
    const struct str zeros = STR("00-00000000000000000000000000000000-0000000000000000-00");
    if (value.n < zeros.n || str_starts(value, STR("ff")) ||
        (value.n > zeros.n && (str_starts(value, STR("00")) || value.p[zeros.n] != '-')))
        return false;
    for (size_t i = 0; i < zeros.n; i++)
        if (zeros.p[i] == '-' ? value.p[i] != '-' : !isxdigit(value.p[i]) || isupper(value.p[i]))
            return false;
    value = str_cut(value, 0, zeros.n);
    return !str_holds(value, STR("-00000000000000000000000000000000-")) &&
           !str_holds(value, STR("-0000000000000000-"));
}

static bool
is_attribute(struct str name)
{
    const struct str prefix = STR("ce-");
    if (name.n <= prefix.n || !str_eq_nocase(str_cut(name, 0, prefix.n), prefix))
        return false;
    for (size_t i = prefix.n; i < name.n; i++)
        if (!isalnum(name.p[i]) && name.p[i] != '_' && name.p[i] != '-')
            return false;
    return true;
}

enum context_kind
context_kind_of(struct str name, struct str value)
{
    bool is_trace = (str_eq_nocase(name, STR("traceparent")) && is_traceparent(value)) ||
                    (str_eq_nocase(name, STR("tracestate")) && str_holds(value, STR("=")));
    if (value.n == 0 || (!is_trace && !is_attribute(name)))
        return CONTEXT_NONE;
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] < ' ' || value.p[i] == 0x7f)
            return CONTEXT_NONE;
    return is_trace ? CONTEXT_TRACE : CONTEXT_EVENT;
}
