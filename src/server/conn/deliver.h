/* deliver.h - the state for turning the messages of subscriptions into bytes on connections.
 *
 * If a thousand subscribers receive the same message, encoding it a thousand times wastes most of
 * the work. Subscribers with the same filters, output format and log position receive the same
 * bytes, so deliver.c encodes them once and keeps them in a cache. A stretch of cached output is
 * called a run (runs.h).
 *
 * The fronts call deliver.c through server_pull() and server_deliver() in front/front.h. This
 * header has only the state, of which each server has one. */
#ifndef SERVER_CONN_DELIVER_H
#define SERVER_CONN_DELIVER_H

#include "server/conn/runs.h"

struct delivery {
    struct runs runs; /* the cache of encoded output */
    /* the output is about to be cached, so all of it must go through conn_out() */
    bool          is_recording;
    uint32_t      tag;    /* identifies the cluster in cursors */
    struct vector vector; /* scratch space, like the two buffers below */
    struct buf    scratch[2];
    struct {
        struct parcel *parcel; /* the encoded start of the page; NULL: nothing is cached */
        struct entry   of;     /* identifies the message; its topic, headers and body are not set */
    } page;                    /* cache for conn_page_start(): the first message of a JSON page */
    /* deliveries of stored messages: the count now, and at the last tick */
    uint64_t from_log, from_log_at_tick;
};

/* Initialises `d` with empty caches. `cluster` is the name of the cluster. */
void delivery_init(struct delivery *d, struct str cluster);
/* Empties the caches and frees all memory. `d` remains usable. */
void delivery_clear(struct delivery *d);
/* Returns the number of bytes that the caches hold for later subscribers. */
size_t delivery_cached_bytes(const struct delivery *d);

#endif
