/* mute_list.h - the record with an alarm's mutes, and how two versions of it merge.
 *
 * The record has the alarm's name, and then a line "FROM UNTIL FILTER" for each change, with times
 * in milliseconds.  FROM and FILTER identify a line.  A mute replaces the earlier lines that its
 * filter covers.  A line whose UNTIL is 0 is an *unmute*, which ends those mutes instead:
 *
 *     one side of a cut       the other side          merged
 *     30 0 freezer            40 900 fridge           40 900 fridge
 *     10 30 freezer           10 800 freezer          30 0 freezer
 *                                                     10 30 freezer
 *
 * Release 0.4.0 reads and writes the same record, and takes an unmute for a mute that ended long
 * ago.  It does not merge, but accepts the result that a newer broker publishes.
 *
 * Clocks differ, so FROM orders only changes that were made without knowledge of each other.  Lines
 * that are already in one record never replace each other.
 *
 * A mute that has ended stays until its place is needed, so that an alarm also notifies if no
 * broker ran at that moment. */
#ifndef SERVER_AUTOMATION_MUTE_LIST_H
#define SERVER_AUTOMATION_MUTE_LIST_H

#include "base/buf.h"

/* Beyond this, a record loses the lines that end first. */
enum { MUTE_LINES_MAX = 256 };

struct mute_line {
    int64_t    from_ms, until_ms;
    struct str filter; /* empty: all topics */
};

/* Returns whether the filter `wide` matches all topics that `filter` does. */
bool mute_list_covers(struct str wide, struct str filter);
/* Takes the next well-formed line from the text behind the alarm's name. */
bool mute_list_next(struct str *rest, struct mute_line *line);

/* Appends the record that results from a change at the time change.from_ms.  `record` may be empty.
 */
void mute_list_change(struct str record, struct str alarm, struct mute_line change,
                      struct buf *out);
/* Returns true, and appends the merged record, if `loser` has a change that `winner` lacks.  A line
 * of `loser` that begins after `plausible_ms` comes from a wrong clock, and replaces nothing.  An
 * empty winner stands for the removal of the alarm, and stays empty. */
bool mute_list_merge(struct str winner, struct str loser, int64_t plausible_ms, struct buf *out);

#endif
