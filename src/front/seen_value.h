/* seen_value.h - adds the value that a request has to the error message that refuses it. */
#ifndef FRONT_SEEN_VALUE_H
#define FRONT_SEEN_VALUE_H

#include "base/str.h"

#include <stdio.h>
#include <string.h>

/* Appends to the zero-terminated `message`, which has room for `bytes`.  A value that is long, or
 * is not printable ASCII, is left out. */
static inline void
seen_value_append(char *message, size_t bytes, struct str value)
{
    enum { VALUE_BYTES_MAX = 40 };
    bool is_plain = value.p && value.n <= VALUE_BYTES_MAX;
    for (size_t i = 0; is_plain && i < value.n; i++)
        is_plain = value.p[i] >= ' ' && value.p[i] <= '~';
    size_t end = strlen(message);
    if (is_plain)
        snprintf(message + end, bytes - end, ", but is '%.*s'", STR_ARG(value));
}

#endif
