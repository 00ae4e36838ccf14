/* read_ahead.h - reads the retained messages of many filters in one trip to the reader's thread.
 *
 * A home automation subscribes to thousands of filters, each of which matches one retained message
 * or none.  So a read for one filter may name the filters that follow it.  If its own page is the
 * last one and leaves room, the reader goes on with those filters, in their order.
 *
 * This is only a shortcut.  The reader stops at the first filter that it cannot finish, whatever
 * the reason, and the caller reads that filter in the ordinary way. */
#ifndef FRONT_READ_AHEAD_H
#define FRONT_READ_AHEAD_H

#include "front/front.h"

/* A blob, whose references only the loop's thread takes and drops. */
struct read_ahead {
    struct buf filters; /* each ends with a zero */
    /* Returns true at least for the topics that these filters match.  It selects the messages that
     * are not on disk yet, and runs only inside server_standing_ahead(). */
    bool (*may_match)(const void *ctx, struct str topic);
    const void *ctx;

    /* These are valid once standing() has been called.  Each of the first `read_count` filters has
     * a page with all its messages, or NULL if there are none.  The pages ignore the client's
     * rights, so check each topic with conn_may_read(). */
    uint32_t     read_count;
    struct page *page[];
};

/* The caller sets may_match(), and adds up to `count` valid filters. */
struct read_ahead *read_ahead_new(uint32_t count);
/* Drops one reference, and ignores NULL. */
void read_ahead_drop(struct read_ahead *ahead);

/* Like server_standing() from the first topic on, with STANDING_EARLY.  `bytes` is for all pages
 * together.  The engine `jetstream` reads nothing ahead. */
MUST_USE enum err server_standing_ahead(struct conn *c, struct str filter, size_t bytes,
                                        struct read_ahead *ahead, uint64_t ref);

#endif
