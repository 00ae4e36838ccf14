/* runs.h - what was written to one subscriber, for others that stand where it stood.
 *
 * A run is what a face made of the messages and gaps between two places (core/delivery/place.h).
 * Who stands at the first gets the same bytes and goes on at the second: so a message is encoded
 * once for each face and set of filters, not once for each subscriber.
 *
 * The newest RUNS_MAX of them are kept, RUNS_BYTES_MAX of memory at most. */
#ifndef SERVER_CONN_RUNS_H
#define SERVER_CONN_RUNS_H

#include "core/delivery/place.h"
#include "front/encoded_output.h"
#include "front/output_format.h"

/* How an engine compares and moves its sessions; core/delivery/place.h has the contracts. */
struct place_calls {
    uint64_t (*number_of)(const void *owner, uint64_t session);
    uint64_t (*number)(const struct place *p);
    bool (*is_at)(const void *owner, uint64_t session, const struct place *p);
    bool (*take)(void *owner, uint64_t session, struct place *p);
    void (*move)(void *owner, uint64_t session, const struct place *to, uint32_t deliveries);
};

enum {
    RUNS_MAX         = 128,
    RUN_BLOCK        = 256,      /* messages, more or less */
    RUN_BYTES        = 64 << 10, /* no further message behind it */
    JOINED_BYTES_MAX = 16 << 10, /* see run_join() */
    RUNS_BYTES_MAX   = 4 << 20,  /* that is a lot only where messages are large */
};

struct run {
    enum output_format    face;
    struct place          from, to;
    struct encoded_output output;
    size_t                held_bytes; /* what its bytes count for in runs.held */
    uint64_t    note; /* the face's own, of its last entry; and when that was published: */
    uint64_t    lsn;  /* UINT64_MAX: it is live */
    struct wall wall;
    struct wall expires; /* the first message that does; INT64_MAX: none */
    uint32_t    messages, gaps;
};

struct runs {
    /* NULL if the `owner` of the functions below is core's struct broker. */
    const struct place_calls *calls;
    struct run                at[RUNS_MAX];
    uint64_t number[RUNS_MAX]; /* where each begins, by place_number(); 0: it has no bytes */
    uint64_t highest[2];       /* of even and of odd numbers, which core counts separately */
    uint32_t next;             /* to be overwritten */
    size_t   held;             /* memory of their bytes */
};

void runs_init(struct runs *r);
/* Gives all memory back; it may be used again. */
void runs_clear(struct runs *r);
/* One that begins where the session stands, or NULL. */
struct run *runs_find(struct runs *r, const void *owner, uint64_t session, enum output_format face);
/* Begin one where the session stands; NULL: that cannot be told.  It is found once run_end() was
 * called, which keeps what was written, `note` and the counts.  In between runs_find() and
 * run_begin() are not called. */
struct run *run_begin(struct runs *r, void *owner, uint64_t session, enum output_format face);
void run_end(struct runs *r, struct run *run, void *owner, uint64_t session, struct parcel *bytes);
/* Moves a session from the beginning of the run to its end. */
void run_skip(const struct runs *r, const struct run *run, void *owner, uint64_t session);
/* Extends `run` by `next`, which a subscriber has just received directly after it.  Returns false,
 * and changes nothing, if the two are too long for that.
 *
 * While the broker serves thousands of subscribers, new messages arrive, and each turn leaves a run
 * of one or two.  A subscriber would have to collect dozens of these.  If each subscriber joins
 * them in pairs, all but the first few get a single piece. */
bool run_join(struct runs *r, struct run *run, const struct run *next);

#endif
