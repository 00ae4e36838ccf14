/* whole.h - a broker.db as a whole, also while its broker runs: copied as it is at one moment, and
 * checked for all that its hashes, numbers and order say of one another.
 *
 * Nothing is written to the file.  While it is read, the WAL of a running broker cannot shrink. */
#ifndef STORE_WHOLE_H
#define STORE_WHOLE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/instant.h"

struct whole;

struct whole_observer {
    /* One line that says what is wrong and where; not all of very many. */
    void (*fault)(void *ctx, const char *line);
    void (*progress)(void *ctx, uint64_t done, uint64_t total);
    void       *ctx;
    struct wall now;
};

struct whole_report {
    uint64_t    messages; /* without records, gaps, and those of which only the digest is left */
    uint64_t    removed, gaps, streams, topics;
    struct wall first, last; /* the clocks of their brokers at the oldest and the newest message */
    uint64_t    faults;
    /* Only in a file whose broker knew no expiry, where Hearsay-Meta-Message-Expiry was plain meta:
     * the messages that have this header, and those of them that have expired by `watch->now`. */
    uint64_t expiring, expired;
};

/* WHOLE_SHARED: a broker may write to it meanwhile, and SQLite may leave an empty WAL beside it. */
enum whole_use { WHOLE_SHARED, WHOLE_ALONE };

/* Opens a file of this schema or an older one.  On failure `problem` gets a line that says what is
 * wrong with it, without its name, and what to do.  STALE: its schema is newer.  INVALID: it is
 * none of ours.  CORRUPT, IO. */
MUST_USE enum err whole_open(struct whole **w, const char *path, enum whole_use use,
                             struct buf *problem);
void              whole_close(struct whole *w);
/* Of its cluster; borrowed. */
const char *whole_cluster(const struct whole *w);

/* Bytes that a copy takes, or a few more. */
uint64_t whole_bytes(const struct whole *w);
/* Fills the empty file `to`, an absolute path, which it does not sync.  The copy has no WAL.  FULL,
 * CORRUPT and IO as above. */
MUST_USE enum err whole_copy(struct whole *w, const char *to, const struct whole_observer *watch,
                             struct buf *problem);
/* Reads everything twice: the pages, then the log in its order.  OK, whatever it finds. */
MUST_USE enum err whole_check(struct whole *w, const struct whole_observer *watch,
                              struct whole_report *found, struct buf *problem);

/* No broker runs: what belongs to the broker.db at `path` goes, so that another one can take its
 * place.  Until it does, that is whole, unless it was damaged.  An errno, or 0. */
MUST_USE int whole_remove_side_files(const char *path);

#endif
