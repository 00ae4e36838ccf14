/* zone.h - a time zone of the system's database, which any thread may use.
 *
 * The C library has one zone for the whole process, but each request may name its own.  So this
 * module reads the database's files itself (RFC 8536).  Beyond its list of changes, a file has a
 * rule such as "CET-1CEST,M3.5.0,M10.5.0/3".  Rules that give days of the year instead of weekdays
 * count as standard time; they describe zones that never change. */
#ifndef SERIES_ZONE_H
#define SERIES_ZONE_H

#include "base/instant.h"
#include "base/str.h"

#include <stdint.h>

struct zone;

/* Returns NULL unless the name is "UTC", an offset such as "+05:30", or a name such as
 * "Europe/Berlin" that the database has.  The caller frees the zone with mem_free(). */
struct zone *zone_open(struct str name);
/* Does the same with the content of a file of the database. */
struct zone *zone_parse(struct str file);
bool         zone_exists(struct str name);
/* A zone has no pointers, so a copy of this many bytes is a zone, too. */
size_t zone_bytes(const struct zone *z);

/* Returns the milliseconds by which the local clock is ahead of UTC.  NULL stands for UTC. */
int64_t zone_offset_ms(const struct zone *z, int64_t ms);
/* Returns the first instant at which the local clock shows `local_ms` or a later time. */
int64_t zone_instant(const struct zone *z, int64_t local_ms);
/* Returns the instant that a device means by `local_ms` in a message that it has sent at `sent_ms`.
 * A time that the clock repeats or skips has two meanings.  The later one counts unless it is
 * clearly after the message.  Here, NULL stands for the zone of the process. */
int64_t zone_instant_of_message(const struct zone *z, int64_t local_ms, int64_t sent_ms);

/* If the text is a local day or time of base/when.h, writes the instant that it means in this zone
 * to `room`, and returns that.  Returns any other text unchanged, and every text if `z` is NULL. */
struct str zone_fix_time(const struct zone *z, struct str text, struct wall now,
                         char room[WALL_TEXT_BYTES]);

/* These two convert between the days and the months since January 1970. */
int64_t calendar_month_of(int64_t day);
int64_t calendar_first_day(int64_t month);

#endif
