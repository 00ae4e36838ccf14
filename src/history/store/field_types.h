/* field_types.h - keeps a field of a measurement to one type within a week, as InfluxDB does.
 *
 * A script that sometimes writes "unavailable" instead of a number relies on InfluxDB to refuse
 * that line: Grafana cannot draw a column with both.  InfluxDB fixes the type in each shard, which
 * by default is a week from Monday UTC, so a writer can still change a type for good.
 *
 * For each type of a field, only the first and the last week are known.  The table is a cache of
 * the notes in kinds.h, and also has the points that were admitted but are not counted yet. */
#ifndef STORE_STATISTICS_FIELD_TYPES_H
#define STORE_STATISTICS_FIELD_TYPES_H

#include "history/decode/offer.h"
#include "history/store/kinds.h"

enum types_verdict {
    TYPES_KNOWN,    /* each field has its type in the point's week already */
    TYPES_NEW,      /* call field_types_reserve() if the point is admitted */
    TYPES_CONFLICT, /* a field has only another type in that week */
};

/* For a conflict, it appends InfluxDB's error to `why`, unless that is NULL. */
enum types_verdict field_types_judge(struct statistics *st, const struct offered_point *p,
                                     struct buf *why);
void               field_types_reserve(struct statistics *st, const struct offered_point *p);
/* Call the first after a note has grown, and the second when a note is removed. */
void field_types_note(struct statistics *st, const struct kept_topic *t,
                      const struct field_kinds *k);
void field_types_forget(struct statistics *st);

#endif
