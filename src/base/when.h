/* when.h - parses a date or a time of day as people type it on a command line. */
#ifndef BASE_WHEN_H
#define BASE_WHEN_H

#include "base/instant.h"
#include "base/str.h"

/* Parses `s` into *when.  The accepted forms are today, yesterday, 2026-01-02, 14:30, "yesterday
 * 14:30", and 2026-01-02T03:04:05.678Z, which may have an offset such as +01:00 instead of the Z.
 * A day without a time means the start of that day, and a time without a day means the day of
 * `now`.  Without Z or an offset, the time is local.  Returns false if `s` has another form, or if
 * the day does not exist. */
bool when_parse(struct str s, struct wall now, struct wall *when);

/* Returns true if the text looks like a date and time with Z or an offset, and so means the same in
 * every time zone.  The text is not validated. */
bool when_has_zone(struct str text);

#endif
