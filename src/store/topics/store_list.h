/* store_list.h - lists the topics of a store in small parts.
 *
 * store_topics() runs on the store's thread, where a long listing would delay commits.  So a caller
 * asks for one small part at a time.  Each topic has a slot number.  A new topic gets the slot of a
 * topic that is gone, or else a slot at the end, so a listing that is under way may miss it.
 *
 * RECORD_TOPIC, on which records travel, is never listed or counted, and has no slot.  The store
 * creates that topic when it stores its first record.  If RECORD_TOPIC then replaces a topic that
 * is gone, the free slot disappears and all later topics move down by one slot, so a listing that
 * is under way may skip one topic.  In all other cases, a topic keeps its slot.
 *
 * A part covers a range of slots.  To get one:
 *
 *  1. Call store_queue_part().
 *  2. Submit a job that calls store_topics().  That call takes the oldest queued part, and calls
 *     its visitor only for the topics of that part.  If no part is queued, it lists all topics.
 *  3. When the job is done, read the results with store_part().  Check `err` first.  The listing
 *     is complete if `at` equals `places`, the number of slots.  Otherwise ask for a part with that
 *     `at` and with `after_bytes` 0.  A part may visit no topic although more follow.  With a
 *     `limit` of 0, a part visits nothing and does not get past the next matching topic.
 *
 * Each store has one queue of parts.  It needs no lock, because two threads never use a part at
 * the same time: the store's thread uses it only while the job runs, and the caller only before and
 * after that.  Call the functions here only on the thread that submits the jobs. */
#ifndef STORE_TOPICS_STORE_LIST_H
#define STORE_TOPICS_STORE_LIST_H

#include "base/err.h"
#include "base/limits.h"
#include "base/str.h"

#include <stdint.h>

enum {
    TOPICS_PARTS_MAX  = 16,       /* size of the queue; see store_queue_part() */
    TOPICS_PART_LOOK  = 4096,     /* most slots examined for one part, matching or not */
    TOPICS_PART_BYTES = 64 << 10, /* approximate limit of a part's output */
    TOPICS_ROW_BYTES  = 48,       /* estimated output for a topic, besides its name */
};

struct topics_part {
    /* Two texts, one after the other: a prefix that the names must have, and the name of the topic
     * after which the part starts.  If that name is empty, the part starts at the slot `at`. */
    char     text[2 * TOPIC_BYTES_MAX];
    uint32_t prefix_bytes, after_bytes; /* the lengths of the two texts; either may be 0 */
    uint32_t at;    /* in: the first slot; out: the first slot of the next part */
    uint32_t limit; /* in: the most topics to visit; out: reduced by those visited */
    /* Out: `places` is the number of slots in the store, including free ones.  `total` is the
     * number of topics in the store, whatever their prefix. */
    uint32_t places, total;
    /* Out: OK, or NOTFOUND if the topic to start after is unknown or is RECORD_TOPIC.  No topic is
     * visited then, and `at` is unchanged. */
    enum err err;
};

struct topics_queue {
    struct topics_part part[TOPICS_PARTS_MAX];
    _Atomic uint64_t   queued; /* counted by the thread that submits the jobs */
    uint64_t           taken;  /* counted by the store's thread */
};

struct store;

/* Queues a copy of `part`, and returns its number for store_part().  The numbers start at 0.  The
 * function does not check for a full queue: the caller must keep at most TOPICS_PARTS_MAX parts
 * outstanding, or the oldest is overwritten. */
uint64_t store_queue_part(struct store *s, const struct topics_part *part);
/* Returns the part with a `number` from store_queue_part().  Call it only when the part's job is
 * done.  The part stays valid until TOPICS_PARTS_MAX later parts have been queued. */
const struct topics_part *store_part(const struct store *s, uint64_t number);
/* Removes the part that was queued last.  Call it only if that part's job could not be submitted,
 * and before queuing another part; neither is checked.  The next part gets the same number. */
void store_cancel_part(struct store *s);

#endif
