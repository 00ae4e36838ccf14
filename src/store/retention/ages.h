/* ages.h - computes the age of messages correctly even if the wall clock is set.
 *
 * Retention removes messages by age, and each row of the log stores the wall clock's time at its
 * arrival.  If the clock then jumps forward, the rows look older than they are.  For example, a
 * board starts with its clock 70 days behind, stores lsn 1 to 3, and then gets the right time.
 * Retention would remove those messages at once.
 *
 * So this module keeps corrections.  A span says how much to add to the times of a range of rows to
 * express them on today's clock; the board gets the span (up to lsn 3, +70 days).  Rows after the
 * last span need no correction, and a clock that runs steadily needs no span.
 *
 * An age consists only of time that has provably passed:
 *  - the time that CLOCK_BOOTTIME counted while the process ran;
 *  - the downtime before a start.  It counts once the process has run for an hour, and only if the
 *    kernel reported the clock as synchronised at the last commit and still does, and the clock has
 *    not jumped since the start;
 *  - the age that a peer reports for a batch pulled from it (`age_ms` of struct batch).
 *
 * When there are too many spans, two similar ones are merged, in such a way that rows only become
 * younger.  The module does no I/O: the store saves ages_text() in the row `ages` of the table
 * `meta`.  That text includes a checkpoint, the time of a recent commit, from which the next start
 * computes the downtime. */
#ifndef STORE_RETENTION_AGES_H
#define STORE_RETENTION_AGES_H

#include "base/buf.h"
#include "base/instant.h"

enum {
    AGE_SPANS_MAX     = 128,
    AGE_STEP_MS       = 1000,    /* smaller steps of the clock are ignored until they add up */
    AGE_JUMP_MS       = 60000,   /* steps of this size or more are logged */
    AGE_CHECKPOINT_MS = 60000,   /* while commits go on, the checkpoint is renewed this often */
    AGE_SETTLES_MS    = 3600000, /* uptime after which the downtime may count */
};

struct age_span {
    uint64_t upto; /* last lsn of the span, which starts after the previous span */
    int64_t  add_ms;
};
struct age_spans {
    struct age_span at[AGE_SPANS_MAX + 2];
    uint32_t        count;
};

struct ages {
    struct age_spans clock;  /* corrections for steps of the clock and for uncounted downtime */
    struct age_spans pulled; /* negative corrections: the age of pulled batches at their arrival */
    /* The time of a recent commit, by the clock of that moment; checkpoint_lsn was then the last
     * lsn. */
    struct wall checkpoint;
    uint64_t    checkpoint_lsn;
    bool        was_synced; /* the clock was synchronised at the checkpoint */
    bool        is_dirty;   /* the state differs from the saved text */

    uint64_t settles_ms; /* the simulator's override of AGE_SETTLES_MS, plus 1; 0: no override */

    /* The remaining members are not saved. */
    bool        has_begun, is_synced;
    struct wall now;      /* the last result of ages_now() */
    int64_t     ahead_ms; /* wall clock minus CLOCK_BOOTTIME */
    uint64_t    began_ms; /* CLOCK_BOOTTIME at the start */
    /* Age that older rows gain if the downtime counts; zero once decided. */
    struct age_span downtime;
    int64_t         jumped_ms; /* sum of the clock's steps since the start */
    int64_t         run_ms;    /* add_ms of the first batch of the last span of `pulled` */
};

/* Returns the current time, for new rows and for computing ages.  This is the wall clock, except
 * that steps below AGE_STEP_MS are ignored.  If the clock has made a larger step, the function adds
 * a correction for all rows up to `lsn`, the last one in the log, and logs a jump once.  `newest`
 * is the time stored in the row at `lsn`; only the first call uses it. */
struct wall ages_now(struct ages *a, const struct clocks *c, uint64_t lsn, struct wall newest);

/* Resets the members that are not saved, as a restart of the process would. */
void ages_restart(struct ages *a);

/* Returns the time from which the age of the row at `lsn` counts, on today's clock.  `row` is the
 * time stored in that row.  For a pulled batch, the result is earlier by the age that it arrived
 * with. */
struct wall ages_arrival(const struct ages *a, uint64_t lsn, struct wall row);
/* Like ages_arrival(), but corrects only for the clock.  Use it for the time of a stream's newest
 * message, at `lsn`, which already allows for the age that the message arrived with. */
struct wall ages_adjusted(const struct ages *a, uint64_t lsn, struct wall row);

/* Like ages_adjusted(), for use at a start before ages_now().  The downtime counts at once if the
 * clock was synchronised before it; otherwise the result lies in the far future.  Use this only for
 * decisions that cannot lose a message. */
struct wall ages_guess(const struct ages *a, uint64_t lsn, struct wall row);

/* Records that the rows `first` to `last`, which are being stored, were `age_ms` old on arrival. */
void ages_add_pulled(struct ages *a, uint64_t first, uint64_t last, uint64_t age_ms);

/* Call it for each commit, whose last row is `lsn`.  If the state has changed or the checkpoint is
 * a minute old, it renews the checkpoint and returns true; the caller then saves ages_text() in
 * that commit and clears is_dirty. */
bool ages_checkpoint(struct ages *a, struct wall now, uint64_t lsn);

/* Like ages_checkpoint(), for a store without commits: it renews an unchanged checkpoint only once
 * an hour. */
bool ages_tick(struct ages *a, uint64_t lsn);

/* Drops the corrections above `lsn`, because those rows were not stored after all. */
void ages_cut(struct ages *a, uint64_t lsn);

/* Drops the spans that end below `lsn`, whose rows are no longer needed. */
void ages_forget(struct ages *a, uint64_t lsn);

/* ages_text() formats the state for saving and returns its length.  The text is "checkpoint_ms
 * checkpoint_lsn synced", then " upto:add_ms" for each span of `clock`, then " upto-age_ms" for
 * each span of `pulled`. */
enum { AGES_TEXT_BYTES = 64 + 2 * AGE_SPANS_MAX * 42 };
size_t ages_text(const struct ages *a, char text[AGES_TEXT_BYTES]);
/* Parses such a text into *a.  If the text is invalid, leaves *a empty and returns CORRUPT. */
MUST_USE enum err ages_read(struct ages *a, struct str text);

#endif
