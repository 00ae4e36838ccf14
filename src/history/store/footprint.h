/* footprint.h - says which rows an import has changed, so that an undo drops no others.
 *
 * A broker that has an import's readings finds their rows by their ids.  But readings age out, and
 * a bare row has no ids.  So the broker that accepts an import writes down its *footprint*, and the
 * record of an undo carries it to every broker.  A broker that finds a bare row in the footprint
 * drops it, and fetches the rebuilt row from a peer.
 *
 * A footprint is a list of *items*, each of which ends with a semicolon.  An item has a letter, a
 * hash, a count, and *runs* of 5-minute steps.  A run is its distance from the end of the run
 * before it, and its length.  All numbers are decimal, and each comes after a space.
 *
 *     t   the topic with this hash; its only run includes all of its points
 *     c   a field of that topic, and the rows that the import has changed.  A run may include
 *         times that had no row
 *     b   a field, and the rows that were bare before the import; they counted `count` readings.
 *         The import has replaced such a row only if it brought at least as many
 *     x   the footprint was too long to be written down
 *
 * A footprint has hashes instead of names, because it outlasts the deletion of a topic. */
#ifndef STORE_STATISTICS_FOOTPRINT_H
#define STORE_STATISTICS_FOOTPRINT_H

#include "history/store/deleted_rows.h"
#include "history/store/points.h"

enum { FOOTPRINT_BYTES_MAX = 192 << 10 }; /* of one part, or of what a check finds */
#define FOOTPRINT_TOO_LONG "x 0 0;"

/* Appends the footprint of a valid part, which the statistics have yet to count.  Returns BUSY
 * during a repair, or the error that has paused the statistics. */
MUST_USE enum err statistics_find_footprint(struct statistics *st, const struct points_part *part,
                                            struct buf *footprint);

/* Returns false if the import cannot have replaced a bare row. */
bool footprint_name_bare_rows(struct str footprint);

/* What an undo would cost at this broker. */
struct undo_check {
    uint64_t reading_count;   /* in the changed rows */
    uint64_t bare_count;      /* those of them that lie in bare rows */
    uint64_t unlocated_count; /* ids that no block and no log has */
    bool     has_replaced;    /* the import has replaced a bare row, or may have */
    /* Further items that the undo needs.  If it has none yet, they are the footprint of the ids
     * that belong to imports.  The caller frees the buffer. */
    struct buf found;
};

/* Fills in a zeroed struct.  The result is as above. */
MUST_USE enum err statistics_check_undo(struct statistics *st, const struct deletion *undo,
                                        struct undo_check *check);

/* ---- for this folder ---- */

void footprint_visit_topics(struct statistics *st, struct str footprint,
                            deleted_rows_visitor *visit, void *ctx);
/* Drops the changed rows that the blocks cannot give back, and marks them as outdated. */
void footprint_drop_bare_rows(struct statistics *st, const struct deletion *undo);

#endif
