/* store_abandoned.h - notices that topics pile up which nobody uses any more.
 *
 * A program that answers each request on a new topic leaves 200 bytes of memory in each, for ever
 * unless `topic-retention` is set.  A large fleet has as many topics, but keeps using them.  So a
 * topic is *abandoned* if it has been idle for two days for each message that it has ever had, or
 * for 30 days.  With a short `retention`, eight times that period replaces the two days.  Topics
 * with a single message count after a minute already, if there are half a million of them.
 *
 * A topic with a retained message never counts, since `topic-retention` would keep it.  Nor does
 * one whose newest message has a lifetime, since retention ends that topic anyway.
 *
 * The store examines a sample of 256 topics, so the cost does not depend on their number.  It
 * notices abandoned topics if they are at least 3% of all. */
#ifndef STORE_TOPICS_STORE_ABANDONED_H
#define STORE_TOPICS_STORE_ABANDONED_H

#include "store/store.h"

enum {
    ABANDONED_NOTABLE      = 50000, /* so many topics take 10 MB, and deserve a warning */
    ABANDONED_FILTER_BYTES = 160,
};

struct abandoned_topics {
    uint64_t count; /* an estimate; may be 0 if it is below half of ABANDONED_NOTABLE */
    /* Matches the largest family of these topics.  It is fit for a log, and has no quote. */
    char filter[ABANDONED_FILTER_BYTES];
};

/* Fills in *found, on the store's thread.  A topic that cannot be read counts as in use. */
void abandoned_find(struct store *s, uint64_t retention_ms, struct wall now,
                    struct abandoned_topics *found);
/* Writes the filter of the largest family among the names, and overwrites `name`.  `count` must not
 * be 0. */
void abandoned_find_filter(struct str *name, uint32_t count, char filter[ABANDONED_FILTER_BYTES]);

#endif
