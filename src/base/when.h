/* when.h - a moment as people type it. */
#ifndef BASE_WHEN_H
#define BASE_WHEN_H

#include "base/instant.h"
#include "base/str.h"

/* today, yesterday, 2026-01-02, 14:30, "yesterday 14:30", 2026-01-02T03:04:05.678Z, the same with
 * +01:00.  A day alone is its first moment, a time alone is of today; without Z or an offset they
 * are local time.  False: it is none of these, or no such day. */
bool when_parse(struct str s, struct wall now, struct wall *when);
/* Does it look like a date and a time with Z or an offset, which mean the same everywhere? */
bool when_has_zone(struct str text);

#endif
