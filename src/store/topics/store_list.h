/* store_list.h - the topics of a store, a part at a time.  Each has a place for as long as it is
 * there; a new one comes behind all others, or in the place of one that is gone.
 *
 * A part is looked at between two groups of commits, so it has to be small.
 *
 * What is wanted lies on a desk beside the jobs that call store_topics(), in their order: put there
 * before its job is given, and read when that runs, so the jobs' queue keeps the threads apart. */
#ifndef STORE_TOPICS_STORE_LIST_H
#define STORE_TOPICS_STORE_LIST_H

#include "base/err.h"
#include "base/limits.h"
#include "base/str.h"

#include <stdint.h>

enum {
    TOPICS_PARTS_MAX  = 16,       /* asked for and not answered; callers keep far below */
    TOPICS_PART_LOOK  = 4096,     /* topics looked at for a part, whether asked for or not */
    TOPICS_PART_BYTES = 64 << 10, /* of names, and ... */
    TOPICS_ROW_BYTES  = 48,       /* ... what is said of each; roughly */
};

struct topics_part {
    char     text[2 * TOPIC_BYTES_MAX]; /* the prefix, then `after` */
    uint32_t prefix_bytes, after_bytes; /* 0: any; from `at` on */
    uint32_t at;            /* where it begins; when answered: where the next one does */
    uint32_t limit;         /* topics at most */
    uint32_t places, total; /* when answered: `at` of the end; topics, whatever their names */
    enum err err;           /* when answered.  NOTFOUND: `after` is no topic here */
};

/* The next store_topics() that is not spoken for visits this part alone.  Its number, for
 * store_part(), where the answer is until TOPICS_PARTS_MAX others were put. */
uint64_t                  store_queue_part(const struct topics_part *part);
const struct topics_part *store_part(uint64_t number);
/* The job of the last one put was refused, and never given. */
void store_cancel_part(void);

#endif
