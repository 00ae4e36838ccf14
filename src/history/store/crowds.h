/* crowds.h - orders the blocks of a millisecond that has more samples than a scan's window.
 *
 * The index of the blocks knows only milliseconds.  A script that gives all its lines one timestamp
 * makes a *crowd*, whose blocks all look alike there, and each window would have to decode them
 * all.  So the statistics remember the first and the last sample that such a block has in that
 * millisecond.  This is only a cache: it is not stored, and may be cleared at any time. */
#ifndef STORE_STATISTICS_CROWDS_H
#define STORE_STATISTICS_CROWDS_H

#include "history/store/keeper.h"

struct crowd_block {
    struct listed_block block;
    struct sample       first, last; /* within the millisecond; only their order counts */
    bool                has_points;
};

/* Returns true if crowds_list() has looked at this millisecond of the block. */
bool crowds_know(const struct statistics *st, int64_t block_id, int64_t ms);
/* Lists the blocks with samples in the millisecond, by the first of these.  The caller frees
 * *list. */
size_t crowds_list(struct statistics *st, const struct kept_topic *t, int64_t ms,
                   struct crowd_block **list);
/* Call it for each new block, because SQLite may give it the id of a removed one. */
void crowds_note_block(struct statistics *st, int64_t block_id);
void crowds_forget(struct statistics *st);

#endif
