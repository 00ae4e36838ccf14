/* when.h - parses every time of RFC 3339, and dates and times of day as people type them. */
#ifndef BASE_WHEN_H
#define BASE_WHEN_H

#include "base/instant.h"
#include "base/str.h"

/* Parses `s` into *when.  `s` is "now", a day, a time, or a day and a time with a blank or T
 * between them, as in "yesterday 14:30" or 2026-01-02T03:04:05.678Z.  Letters may be in either
 * case.
 *
 *     day    today, yesterday or 2026-01-02
 *     time   9:30, 14:30, 14:30:05 or 14:30:05.678, optionally followed by a zone
 *     zone   Z, or an offset such as +01:00 or -0500
 *
 * A day without a time means the start of that day, and a time without a day means today.  Today is
 * the date of `now` in the process's time zone, which also applies to a time without a zone.  If a
 * change to or from daylight saving time skips or repeats such a local time, mktime() chooses the
 * instant.  A date before 1970 gives a negative result.
 *
 * Returns false, and leaves *when unchanged, if `s` has another form or the day does not exist.
 * A fraction of a second may have any number of digits, and is cut to milliseconds. */
bool when_parse(struct str s, struct wall now, struct wall *when);

/* Also takes a duration (base/text.h), which counts back from `now`, to 1970 at most. */
bool when_parse_past(struct str s, struct wall now, struct wall *when);
bool when_is_now(struct str text);
/* Returns true if the text is "now", or looks like a date such as 2026-01-02, followed by a time
 * with Z or an offset.  Such a text means the same in every time zone.  The result is false for
 * 14:30Z and "today 14:30Z", whose day is local.  The text is not validated; when_parse() does
 * that. */
bool when_has_zone(struct str text);

#endif
