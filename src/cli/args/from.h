/* from.h - parses the option --from, which says where a subscription starts.
 *
 * People type more forms than a broker accepts, so the command translates them:
 *
 *   earliest, latest, or a cursor        stays as it is; "now" becomes "latest"
 *   10m, "2 weeks ago"                   becomes an age in milliseconds, such as "600000ms"
 *   yesterday, "2026-01-31 14:30"        becomes an age, too, by this machine's clock
 *
 * Blanks and a pair of quotes around the value are removed.  The words earliest, latest and now may
 * be in either case, and come out in lower case.  base/when.h lists the forms of a moment. */
#ifndef CLI_ARGS_FROM_H
#define CLI_ARGS_FROM_H

#include "base/buf.h"

/* The accepted forms, for error messages. */
#define FROM_EXPECTED                                                                              \
    "earliest, latest, a cursor, a time ago such as 10m, or a past moment such as yesterday or "   \
    "\"2026-01-31 14:30\""

/* Translates `given`, and replaces the content of `from` with the result.  `from` must be
 * initialised and have no limit.  The result is zero-terminated, and from->n includes the
 * terminator.
 *
 * Returns false, and leaves `from` empty, if `given` has none of the forms above or is a time in
 * the future.  It prints nothing.  A cursor is recognised only by its appearance, so the broker
 * may still refuse it. */
bool from_parse(struct buf *from, const char *given);

enum { FROM_BOUND_BYTES = 40 };
#define FROM_BOUND_EXPECTED                                                                        \
    "now, a time ago such as 10min or 90d, or a moment such as yesterday or \"2026-01-31 14:30\""

/* Translates the start or the end of a range.  An age becomes milliseconds, as above.  A moment
 * becomes a time in UTC, because the broker compares it with the times of messages, and may be in
 * another time zone.  It may lie in the future.  Returns false if `given` is neither. */
bool from_parse_bound(char text[FROM_BOUND_BYTES], const char *given);

#endif
