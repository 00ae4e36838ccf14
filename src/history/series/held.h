/* held.h - samples from the log that a query holds until it has seen the whole log.
 *
 * Any later point may replace a reading, and a fold cannot take one back.  A sample needs about 200
 * bytes, so long lists are packed into blocks, which a scan reads like those of the statistics. */
#ifndef HISTORY_SERIES_HELD_H
#define HISTORY_SERIES_HELD_H

#include "base/map.h"
#include "history/series/block.h"

struct held_block {
    struct span times; /* within one day */
    struct str  bytes;
};

struct held_topic {
    struct str          name;
    struct held_topic  *next;
    struct span         times, uncounted; /* the latter has the samples that rows may lack */
    struct samples      loose;            /* not packed yet */
    struct buf          blocks;           /* of struct held_block, sorted by their beginnings */
    struct block_coder *coder;            /* borrowed */
};

/* A zeroed struct holds nothing. */
struct held {
    struct map          by_name;
    struct held_topic  *first, *unfed; /* the fold still lacks the list from `unfed` on */
    struct arena        loose, lasting;
    size_t              loose_bytes, lasting_bytes;
    struct block_coder *coder;
};

/* Returns NULL if nothing of the topic is held. */
struct held_topic *held_find(const struct held *h, struct str topic);
/* Copies the sample.  To add it twice does no harm. */
struct held_topic *held_add(struct held *h, struct str topic, const struct sample *s);
void               held_pack(struct held *h);
/* Returns the first block after `b` that meets the times, or NULL.  `t` and `b` may be NULL. */
const struct held_block *held_next_block(const struct held_topic *t, const struct held_block *b,
                                         struct span times);
void                     held_fini(struct held *h);

#endif
