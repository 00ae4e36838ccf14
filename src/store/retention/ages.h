/* ages.h - computes the age of messages correctly even if the wall clock is set.
 *
 * Retention removes messages by age, and each row of the log stores the wall clock's time at its
 * arrival.  If the clock then jumps forward, the rows look older than they are.  For example, a
 * computer starts with its clock 70 days behind, stores lsn 1 to 3, and then gets the right time.
 * Retention would remove those messages at once.
 *
 * So this module keeps corrections.  A span says how much to add to the times of a range of rows to
 * express them on today's clock; the example needs the span (up to lsn 3, +70 days).  Rows after
 * the last span need no correction, and a clock that runs steadily needs no span.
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
 * computes the downtime.  It is unrelated to SQLite's checkpoints. */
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
    uint64_t upto;   /* last lsn of the span, which starts after the previous span */
    int64_t  add_ms; /* added to the stored time of each row in the span */
};
struct age_spans {
    struct age_span at[AGE_SPANS_MAX + 2];
    uint32_t        count;
};

/* A zeroed struct is ready for use; ages_read() restores a saved one.  There is nothing to free. */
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
    /* Whether ages_now() has been called, and whether the clock was synchronised at its last
     * call. */
    bool        has_begun, is_synced;
    struct wall now;      /* the last result of ages_now() */
    int64_t     ahead_ms; /* wall clock minus CLOCK_BOOTTIME */
    uint64_t    began_ms; /* CLOCK_BOOTTIME at the start */
    /* The downtime before this start (add_ms), and the last row that was stored before it (upto).
     * If the downtime turns out to count, the rows up to that lsn become so much older.  After an
     * hour of uptime, ages_now() decides whether it counts, and zeroes this member. */
    struct age_span downtime;
    int64_t         jumped_ms; /* sum of the clock's steps since the start */
    /* The add_ms with which the last span of `pulled` began, or 0.  The next batch joins that span
     * unless it is much younger than the span's first batch. */
    int64_t run_ms;
};

/* Returns the current time, for new rows and for computing ages.  `c` is a fresh reading of the
 * clocks, and `lsn` is the last row in the log, or 0.  `newest` is the time stored in that row;
 * only the first call uses it, to compute the downtime.
 *
 * The result is the wall clock, except that steps below AGE_STEP_MS are ignored.  If the clock has
 * made a larger step, the function adds a correction for all rows up to `lsn` and sets is_dirty.
 * It logs a step of AGE_JUMP_MS or more. */
struct wall ages_now(struct ages *a, const struct clocks *c, uint64_t lsn, struct wall newest);

/* Resets is_dirty and the members that are not saved, except settles_ms, as a restart of the
 * process would.  The simulator's store (store/memory/store_mem.h) uses it to simulate a
 * restart. */
void ages_restart(struct ages *a);

/* Returns the time from which the age of the row at `lsn` counts, on today's clock.  `row` is the
 * time stored in that row.  For a pulled batch, the result is earlier by the age that it arrived
 * with.  Call ages_now() first; the age is its result minus this one. */
struct wall ages_arrival(const struct ages *a, uint64_t lsn, struct wall row);
/* Like ages_arrival(), but corrects only for the clock, and ignores the age with which a pulled
 * batch arrived.  The store uses it to find out how long a stream has been quiet.  `lsn` is then
 * the stream's last row, and `row` is the `received` time of the store's struct stream. */
struct wall ages_adjusted(const struct ages *a, uint64_t lsn, struct wall row);

/* Like ages_adjusted(), for use at a start before ages_now().  The downtime counts at once if the
 * clock was synchronised at the checkpoint, or if there is no checkpoint.  Otherwise the result
 * lies in the far future, so that the row does not look old.  Use this only for decisions that
 * cannot lose a message. */
struct wall ages_guess(const struct ages *a, uint64_t lsn, struct wall row);

/* Notes that the rows with the lsns `first` to `last`, inclusive, were `age_ms` old on arrival.
 * Call it in the order of the lsns, as the rows are stored.  Does nothing if `age_ms` is 0, or if a
 * span of `pulled` already reaches `first`.  Consecutive batches may share one span, and all get
 * the lowest of their ages. */
void ages_add_pulled(struct ages *a, uint64_t first, uint64_t last, uint64_t age_ms);

/* Call it for each commit.  `lsn` is the commit's last row, and `now` is its time from ages_now().
 * If the state has changed, or the checkpoint is missing or a minute old, the function renews the
 * checkpoint, sets is_dirty and returns true.  The caller then saves ages_text() in that commit and
 * clears is_dirty.  Always returns false before the first ages_now(), and if `lsn` is 0. */
bool ages_checkpoint(struct ages *a, struct wall now, uint64_t lsn);

/* Like ages_checkpoint(), but for periodic calls between commits.  It uses the last result of
 * ages_now() as the time, and renews the checkpoint only if is_dirty is set, or the checkpoint is
 * an hour old or lies in the future. */
bool ages_tick(struct ages *a, uint64_t lsn);

/* Drops the corrections for the rows above `lsn`.  Call it with the log's last lsn after loading
 * the log, because those rows may have been rolled back.  It does not set is_dirty. */
void ages_cut(struct ages *a, uint64_t lsn);

/* Drops the spans that end below `lsn`.  Afterwards, the times computed for rows below `lsn` may be
 * wrong.  It does not set is_dirty. */
void ages_forget(struct ages *a, uint64_t lsn);

/* Room for the longest result of ages_text(), with its NUL. */
enum { AGES_TEXT_BYTES = 64 + 2 * AGE_SPANS_MAX * 42 };
/* Writes the state to be saved into `text`, and returns its length without the final NUL.  The text
 * is "checkpoint_ms checkpoint_lsn synced", then " upto:add_ms" for each span of `clock`, then "
 * upto-age_ms" for each span of `pulled`. */
size_t ages_text(const struct ages *a, char text[AGES_TEXT_BYTES]);
/* Overwrites all of *a with the state in a text from ages_text(), and returns OK.  The members that
 * the text does not hold become zero, including is_dirty and settles_ms.  If the text is empty or
 * invalid, the function zeroes *a, which is then still usable, and returns CORRUPT. */
MUST_USE enum err ages_read(struct ages *a, struct str text);

#endif
