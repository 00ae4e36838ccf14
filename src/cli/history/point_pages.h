/* point_pages.h - packs the readings of a spool into bodies for POST /readings.
 *
 * Each part of a body becomes a message (history/store/points.h).  Parts end between two hours
 * if they can, because the broker compares an hour with its bare row after each message. */
#ifndef CLI_DATA_POINT_PAGES_H
#define CLI_DATA_POINT_PAGES_H

#include "cli/history/spool.h"

/* Returns false if no further page is wanted.  It runs on another thread, for one page at a time,
 * while the next page is packed.  `read_count` is the spool's, when the page was complete. */
typedef bool page_sender(void *ctx, struct str page, uint64_t read_count);

/* Goes through the whole spool.  Only a page with a single point exceeds `bytes_max`. */
void point_pages_send(struct spool *spool, size_t bytes_max, page_sender *send, void *ctx);

#endif
