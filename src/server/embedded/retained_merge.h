/* retained_merge.h - merges a page of retained messages from the disk with those in memory. */
#ifndef SERVER_EMBEDDED_RETAINED_MERGE_H
#define SERVER_EMBEDDED_RETAINED_MERGE_H

#include "base/buf.h"
#include "core/retained_snapshot.h"
#include "store/store.h"

/* Returns a page with the newer message of each topic, and takes over the reference of `stored`.
 * The page ends where either source ends, or after the message that reaches `bytes_max`.  `next` is
 * the topic at which the page after `stored` begins, or is empty; it is updated for the result. */
struct page *retained_merge(struct page *stored, const struct retained_snapshot *snapshot,
                            const struct standing_read *read, struct buf *next);

#endif
