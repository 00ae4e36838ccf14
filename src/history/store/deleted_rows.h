/* deleted_rows.h - finds the rows that a deletion removes from the statistics.
 *
 * Rows outlive their messages by years, so a count of messages says nothing about them.  The repair
 * that drops the rows (repair.c) and the preview for a dry run both get their times from
 * deleted_rows_visit(), so the preview names exactly what the repair drops. */
#ifndef STORE_STATISTICS_DELETED_ROWS_H
#define STORE_STATISTICS_DELETED_ROWS_H

#include "history/store/statistics.h"

struct deletion;

enum { PREVIEW_SERIES_MAX = 20 }; /* further series are only counted */

struct previewed_series {
    struct str  topic, field;
    struct span times;      /* from the start of the first removed row to the end of the last */
    bool        is_hidden;  /* the rules leave its topic out, so no chart shows it */
    bool        is_widened; /* a removal takes a bare row that reaches beyond its span */
};

struct deletion_preview {
    uint32_t    series_count, named_count;
    uint32_t    unlocated_count; /* ids that no block and no log has; their bare rows stay */
    struct span times;           /* of all series */
    struct previewed_series named[PREVIEW_SERIES_MAX]; /* those with the oldest rows, in order */
};

/* Finds what the deletion would remove.  The texts are valid until the next call of another
 * function.  Returns BUSY while a damaged file is being copied, or the error that has paused the
 * statistics. */
MUST_USE enum err statistics_preview_deletion(struct statistics *st, const struct deletion *d,
                                              struct deletion_preview *preview);

/* Does the same for a set of removals of readings. */
MUST_USE enum err statistics_preview_removals(struct statistics *st, const struct deletions *set,
                                              struct deletion_preview *preview);

/* ---- for this folder ---- */

struct kept_topic;
struct page;

/* A message takes its bare row along.  A point does not, since it may have left that row as it was;
 * only the footprint of an undo tells (footprint.h). */
enum deleted_sample { DELETED_MESSAGE, DELETED_POINT, DELETED_UNDONE_POINT };

/* Visits the times of the readings that the deletion may remove, perhaps several for one topic.
 * Returns the number of its ids that cannot be located. */
typedef void deleted_rows_visitor(void *ctx, struct kept_topic *t, struct span times,
                                  enum deleted_sample kind);
uint32_t     deleted_rows_visit(struct statistics *st, const struct deletion *d,
                                deleted_rows_visitor *visit, void *ctx);
/* Returns the time of the first message that the rows may count, but that lies beyond the
 * deletion's heads.  That is FAR_MS without such a message, and -FAR_MS if the time is unknown. */
int64_t deleted_rows_find_spared_ms(struct statistics *st, const struct deletion *d);
/* Returns the log's message with this id, or NULL.  It lies in *page, which the caller drops. */
const struct entry *deleted_rows_read_message(struct statistics *st, struct mark id,
                                              struct page **page);

#endif
