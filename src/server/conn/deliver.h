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

    /* True while server_deliver() encodes a run for the cache. It copies the run from the
     * connection's output buffer, conn_out(), so the fronts may not bypass that buffer with slices
     * or drafts (front/shared_output.h) during this time. */
    bool is_recording;

    uint32_t      tag;    /* identifies the cluster in cursors */
    struct vector vector; /* scratch space, like the two buffers below */
    struct buf    scratch[2];

    /* The cache of conn_page_start(). One message often wakes many long polls, and their answers
     * all begin with that message. The cache holds the latest such beginning. */
    struct {
        struct parcel *parcel; /* the encoded start of the answer; NULL: nothing is cached */
        struct entry   of;     /* identifies the message; its topic, headers and body are not set */
    } page;

    /* The number of deliveries of stored messages, now and at the embedded engine's last
     * housekeeping, which runs each second. While the two differ, that engine keeps its caches. */
    uint64_t from_log, from_log_at_tick;
};

/* Initialises `d`, which must be all zeros, with empty caches. `cluster` is the cluster's name. */
void delivery_init(struct delivery *d, struct str cluster);
/* Empties the caches and frees all memory, when the broker is idle or stops. `d` remains usable,
 * and keeps its tag and its counters. Output that is already queued on connections stays valid. */
void delivery_clear(struct delivery *d);
/* Returns the total length in bytes of the output in both caches. Output that a connection thread
 * has yet to encode counts with its estimated length. */
size_t delivery_cached_bytes(const struct delivery *d);

#endif
