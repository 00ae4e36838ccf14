/* from.h - where a subscription begins, as people type it. */
#ifndef CLI_ARGS_FROM_H
#define CLI_ARGS_FROM_H

#include "base/buf.h"

#define FROM_EXPECTED                                                                              \
    "earliest, latest, a cursor, a time ago such as 10m, or a past moment such as yesterday or "   \
    "\"2026-01-31 14:30\""

/* Replaces what is in `from` by what a broker takes, zero-terminated.  False: it is none of these,
 * or lies ahead. */
bool from_parse(struct buf *from, const char *given);

#endif
