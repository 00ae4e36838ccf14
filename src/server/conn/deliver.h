/* deliver.h - from the messages of a subscription to bytes on its conn (front.h), encoded
 * once for all subscribers that can share them. */
#ifndef SERVER_CONN_DELIVER_H
#define SERVER_CONN_DELIVER_H

#include "server/conn/runs.h"

struct delivery {
    struct runs   runs;
    bool          is_recording; /* what is written becomes a run: it has to stay in conn_out() */
    uint32_t      tag;          /* of cursors */
    struct vector vector;       /* scratch, as are the buffers */
    struct buf    scratch[2];
    struct {
        struct parcel *parcel;           /* NULL: none */
        struct entry   of;               /* without its texts */
    } page;                              /* conn_page_start() */
    uint64_t from_log, from_log_at_tick; /* deliveries of stored messages: now; at the last look */
};

void delivery_init(struct delivery *d, struct str cluster);
/* Gives all memory back; it may be used again. */
void delivery_clear(struct delivery *d);
/* Of the parcels that it keeps for subscribers yet to come. */
size_t delivery_cached_bytes(const struct delivery *d);

#endif
