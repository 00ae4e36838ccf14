/* export.h - yields the readings of some topics page by page, in the order of topics and times.
 *
 * A page takes some milliseconds, and the statistics may change between two pages. */
#ifndef STORE_STATISTICS_EXPORT_H
#define STORE_STATISTICS_EXPORT_H

#include "history/store/statistics.h"

struct export_page {
    struct span times; /* only the first page reads it, so that a duration counts from one moment */
    struct buf  databases; /* the result of databases_list() */
    struct buf  bookmark;  /* empty before the first page, and after the last */
    struct buf  blocks;    /* a topic and a block in turn, each after its length as a varint */
    struct span bare; /* from the first to the last hour with rows that count further readings */
};

/* Leaves out hidden, deleted and expired readings, and the ids.  The Lamport time of a sample is
 * its line_burst_ns().  Returns INVALID if the bookmark is malformed, or BUSY while a deletion is
 * being applied to the next topic. */
MUST_USE enum err statistics_export(struct statistics *st, const struct topic_choice *topics,
                                    struct export_page *page);

#endif
