/* ages.h - how old what is in the log is, whatever the wall clock did meanwhile.
 *
 * Rows say what the wall clock said when they came.  That is an age only as long as nobody sets the
 * clock, so a span says what to add to the times of its rows, up to an lsn, to have them on the
 * clock as it is now.  Behind the last span nothing is to be added; on a machine whose clock is
 * right there is no span at all.  A board that starts 70 days behind, stores lsn 1 to 3 and then
 * gets the right time has the span (3, +70 days): they came a moment ago.
 *
 * So an age is made of time that provably passed, and never of more:
 *  - while the process runs, what CLOCK_BOOTTIME counted;
 *  - the time that it was off, once it ran for an hour, if the kernel called the clock
 *    synchronised at the last commit and still does, and the clock was not set meanwhile;
 *  - what a peer says of a batch that was pulled from it (`age_ms` of struct batch).
 * When the spans become too many, two that are alike become one, and the older of them younger. */
#ifndef STORE_RETENTION_AGES_H
#define STORE_RETENTION_AGES_H

#include "base/buf.h"
#include "base/instant.h"

enum {
    AGE_SPANS_MAX     = 128,
    AGE_STEP_MS       = 1000,    /* a smaller step of the clock is let pass until it adds up */
    AGE_JUMP_MS       = 60000,   /* the operator is told of a greater one */
    AGE_CHECKPOINT_MS = 60000,   /* the last commit is known to so much */
    AGE_SETTLES_MS    = 3600000, /* so long after a start the time before it may count */
};

struct age_span {
    uint64_t upto; /* lsn; above that of the span before */
    int64_t  add_ms;
};
struct age_spans {
    struct age_span at[AGE_SPANS_MAX + 2];
    uint32_t        count;
};

struct ages {
    struct age_spans clock;  /* what the clock was set by since, and what did not count */
    struct age_spans pulled; /* less than 0: how old it was when it came */
    struct wall checkpoint;  /* at a commit, by the clock of then; with the last lsn at that time */
    uint64_t    checkpoint_lsn;
    bool        was_synced; /* at that commit */
    bool        is_dirty;   /* differs from what is on disk */

    uint64_t settles_ms; /* 0: AGE_SETTLES_MS; 1: at once */

    /* Of the process. */
    bool            has_begun, is_synced;
    struct wall     now;       /* as it was told last */
    int64_t         ahead_ms;  /* of the wall clock before CLOCK_BOOTTIME */
    uint64_t        began_ms;  /* of CLOCK_BOOTTIME */
    struct age_span downtime;  /* up to there all is older by so much, if that counts; 0: settled */
    int64_t         jumped_ms; /* what the clock was set by, and not set back */
    int64_t         run_ms;    /* add_ms of the first batch of the last span of `pulled` */
};

/* What time it is, for rows that are written and for ages: the wall clock, but for steps below
 * AGE_STEP_MS.  `lsn` is the last in use, and `newest` when that was stored, as its row says.  A
 * jump is told once. */
struct wall ages_now(struct ages *a, const struct clocks *c, uint64_t lsn, struct wall newest);

/* What was read is what a process starts with that died, or ended. */
void ages_restart(struct ages *a);

/* When the row at `lsn` came, by the clock of now. */
struct wall ages_arrival(const struct ages *a, uint64_t lsn, struct wall row);
/* The same of a stream whose newest is at `lsn`: its row has the age that it came with. */
struct wall ages_adjusted(const struct ages *a, uint64_t lsn, struct wall row);

/* The same as far as is known at a start, by the clock of the start: the time that it was off
 * counts, if the clock was right before.  For guesses alone that cost no message. */
struct wall ages_guess(const struct ages *a, uint64_t lsn, struct wall row);

/* Those lsns are being stored, and were that old when they came. */
void ages_add_pulled(struct ages *a, uint64_t first, uint64_t last, uint64_t age_ms);

/* A commit ends at `lsn`: is there anything to be written with it? */
bool ages_checkpoint(struct ages *a, struct wall now, uint64_t lsn);

/* Nothing is committed: has the process run for so long since that it is worth a write? */
bool ages_tick(struct ages *a, uint64_t lsn);

/* Nothing of the log above `lsn` was stored after all. */
void ages_cut(struct ages *a, uint64_t lsn);

/* Nobody asks any more for what lies below `lsn`. */
void ages_forget(struct ages *a, uint64_t lsn);

/* As it stands in meta.ages: "noted_ms noted_lsn synced", then " upto:add_ms" for each span of the
 * clock, and " upto-age_ms" for each of what was pulled. */
enum { AGES_TEXT_BYTES = 64 + 2 * AGE_SPANS_MAX * 42 };
size_t ages_text(const struct ages *a, char text[AGES_TEXT_BYTES]);
/* CORRUPT: it is none, and `a` knows of nothing. */
MUST_USE enum err ages_read(struct ages *a, struct str text);

#endif
