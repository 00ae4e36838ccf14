/* pages.h - carries rows from one file of statistics to another.
 *
 * Of two rows for the same series and time, the one with the higher count stays, and enum
 * page_ties decides between equal counts.  So a page can be merged twice, and nothing counts twice.
 * But the receiver must have counted all messages that the sender has, or it would add them to rows
 * that include them already.  Outdated rows have further rules (outdated.h).
 *
 * A page is a list of items.  Each begins with a varint, whose lowest two bits give its kind:
 *
 *     0  a topic, whose length is in the other bits; the text follows
 *     1  a series of that topic; the other bits are 0 for the count of its messages, and else the
 *        length of the field plus 1.  The series of a page are numbered from 0
 *     2  a row of 5 minutes; the other bits are the number of its series
 *     3  a row of an hour; likewise
 *
 * A row goes on with its number since 1970, its count, the age of its last reading, and min, max,
 * sum and last.  Signed numbers are in zigzag form.  A value is twice such a number, or 1 and the
 * eight bytes of a double, the highest first.
 *
 * Only a receiver that has asked for *notes* gets the following.  Each page begins with a topic of
 * the length 0, a varint that is 1 in the first page, and the two ends of the times of which the
 * sender is unsure.  A note looks like the row of an hour, but has the count 0, and ends with its
 * kind and a number of hours.  The first pages have notes for all outdated hours.  Later, a note
 * comes just before each row that it concerns. */
#ifndef STORE_STATISTICS_PAGES_H
#define STORE_STATISTICS_PAGES_H

#include "history/store/statistics.h"

/* A place in the rows of one file.  The hours come first.  A zeroed struct is the beginning. */
struct page_place {
    enum page_part { PAGES_START, PAGES_HOURS, PAGES_STEPS, PAGES_END } part;
    int64_t key, series, hour; /* of the last row that was visited */
};

/* Appends a page with the next rows that meet `times`, of about `bytes`, and moves the place.  The
 * page may be empty although more follows.  Returns BUSY while a repair is under way. */
MUST_USE enum err statistics_write_page(struct statistics *st, struct span times,
                                        struct page_place *place, size_t bytes, struct buf *page);
/* Does the same for a receiver that understands notes. */
MUST_USE enum err statistics_write_noted_page(struct statistics *st, struct span times,
                                              struct page_place *place, size_t bytes,
                                              struct buf *page);

bool page_has_notes(struct str page);

struct page_result {
    uint64_t    row_count, changed_count;
    uint64_t    refused_count; /* the rules, the limits or their age have kept these rows out */
    struct span times;         /* of the rows that were not refused */
    bool        has_notes;
    struct span unsure; /* with notes: the times of which the sender is unsure */
};

/* Decides whether a bare row yields to a page's row that has the same count but other values.  A
 * point that replaces a reading leaves the count alone, so only a peer that has missed no message
 * knows the right values. */
enum page_ties { TIES_STAY, TIES_YIELD };

/* Merges a page without a commit.  Returns PROTO, and changes nothing, if the page is malformed;
 * BUSY while a repair is under way; or the error that has undone all changes since the last commit.
 */
MUST_USE enum err statistics_merge_page(struct statistics *st, struct str page, enum page_ties ties,
                                        struct page_result *result);

/* Ends the marks that a pass has settled, unless the hole's serial has changed.  The peer has sent
 * all its rows of the times `vouched`, and has applied every change to them. */
void statistics_end_pass(struct statistics *st, uint64_t serial, struct span vouched);
/* Says that the rows are compared with those of all members that could know better. */
void statistics_end_unsure(struct statistics *st, uint64_t serial);

/* Notes the times of imported rows.  The last page that a peer gets for such times clears them. */
void statistics_set_unsent(struct statistics *st, struct span times);

/* Widens the times by those of the late readings that messages of these times have brought. */
struct span statistics_add_late_times(struct statistics *st, struct span times);
/* Returns the times of the readings that were counted since the last call. */
struct span statistics_take_touched(struct statistics *st);
/* Returns the times of the hole that can still lack rows, once a peer without a hole has sent all
 * rows up to `place`. */
struct span statistics_hole_after(const struct statistics *st, const struct page_place *place);
/* Shrinks the hole, unless its serial has changed. */
void statistics_shrink_hole(struct statistics *st, uint64_t serial, struct span rest);

#endif
