/* clock_watch.h - warns of a device whose time is read in the wrong zone.
 *
 * Such a device's readings are all the same whole or half hours away from their messages.  A
 * backlog after an outage passes through these distances, too, but only for a moment.  So the
 * distance has to be there from the first message that is watched, or for ten minutes. */
#ifndef SERIES_CLOCK_WATCH_H
#define SERIES_CLOCK_WATCH_H

#include "history/decode/reading.h"

enum { CLOCK_WARNINGS_MAX = 20 }; /* in the life of a process, since a fleet shares its mistake */

/* The state of one topic.  A zeroed struct is ready. */
struct clock_watch {
    int64_t due_ms;     /* the current run of messages gives no warning before this time */
    int8_t  half_hours; /* by which the times of the run are ahead; 0: they point to no zone */
    int8_t  warned_half_hours;
    uint8_t run_count;
};

/* Takes a new message, whose readings have the time `ms`.  Counts each warning that it logs. */
void clock_watch_note(struct clock_watch *w, const struct entry *e, const struct reading_rule *rule,
                      int64_t ms, uint32_t *warning_count);

#endif
