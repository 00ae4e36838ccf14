/* store_front.h - the oldest batch that is left: what retention takes next. */
#ifndef STORE_RETENTION_STORE_FRONT_H
#define STORE_RETENTION_STORE_FRONT_H

#include "store/store_private.h"

struct front {
    uint64_t       stream; /* 0: of nobody, as it seems; only when looked at closely */
    uint64_t       first, last, lsn, lsns, stamp;
    int64_t        since; /* when it came, by the clock of now */
    struct hash128 chain;
    bool           is_gap;
    bool           is_ageless; /* `since` says nothing: it goes with what follows */
};

/* What its row says that lies so many lsns behind the first. */
static inline uint64_t
front_seq(const struct front *f, uint64_t i)
{
    return f->is_gap ? f->last : f->first + i;
}

/* Finds the batch of a message, anywhere in the log.  CORRUPT: its row is missing or damaged. */
enum err front_batch_of(struct store *s, struct mark mark, struct front *f);

/* What begins at `lsn` or is next behind it.  NOTFOUND: nothing is left.  CORRUPT: it is
 * damaged; who looks closely gets what its rows still say, and its chain from what follows. */
enum err front_look(struct store *s, uint64_t lsn, bool closely, struct front *f);

/* Behind `lsn`: the next whole batch of messages, which is no older than what lies before it.
 * NOTFOUND: there is none so near. */
enum err front_behind(struct store *s, uint64_t lsn, struct front *f);

#endif
