/* types_compare.h - the data that two brokers exchange to compare their records, and the rules for
 * merging them.  core/gossip/compare.h says when and why brokers compare.
 *
 * A broker's store has one row for each record key.  Sending all rows would be wasteful, since they
 * rarely differ.  So the asking broker divides its keys into intervals, and sends a checksum (a
 * "sum") for each.  The peer answers with all of its rows in the intervals whose sums differ (the
 * "spans"), and with a vector `seen`: its rows reflect every message that this vector covers.  Rows
 * of deleted keys are neither summed nor sent.  Rows of keys that have ended (types_record.h) are
 * summed and sent, since they stay for good.
 *
 * A vector ends at the first message that the rows do not reflect.  If that message is lost at
 * every broker, no vector ever passes it.  So the answer also lists the `runs` of messages that its
 * rows reflect above such holes.  In the rules below, `seen` includes these runs.
 *
 * The asking broker applies these rules to each span, in this order:
 * 1. It drops a row of its own if the answer lacks that row although `seen` covers the row's
 *    message.  The peer saw that message, and then a later one that deleted or replaced it.
 * 2. It ignores a row of the answer if it has already seen the row's message.  Either it has that
 *    row too, or it has applied a later message that deleted or replaced the row.
 * 3. Of the remaining rows, it keeps the newest for each key.
 *
 * Rules 1 and 2 do not apply to the rows of keys that have ended, except that rule 2 applies to the
 * ends of MQTT sessions, which a store forgets in time.  Once each broker has asked the other, both
 * have the same rows, apart from such ends. */
#ifndef CORE_TYPES_TYPES_COMPARE_H
#define CORE_TYPES_TYPES_COMPARE_H

#include "base/arena.h"
#include "core/types/types_missed.h"
#include "core/types/types_record.h"

enum {
    RECORD_SUMS_MAX  = 64,        /* most sums in one question */
    RECORD_SUM_ROWS  = 64,        /* most rows in one sum */
    RECORD_ROWS_MAX  = 1024,      /* most rows in one answer */
    RECORD_SET_BYTES = 256 << 10, /* an answer ends after the row that reaches this size */
    RECORD_MARKS_MAX = 32768,     /* most marks in `seen`; further streams count as not seen */
    RECORD_RUNS_MAX  = 1024,      /* most runs in one answer; further ones count as not seen */
    RECORD_ROW_BYTES = 64,        /* approximate size of a row without its strings */
};

/* The checksum of the rows whose keys come after the previous interval, up to and including `upto`.
 * In the last interval, an empty `upto` stands for all remaining keys. */
struct record_sum {
    struct str upto;
    uint64_t   sum; /* sum of record_hash() over the rows */
};
/* The keys after `after`, up to and including `upto`. */
struct record_span {
    struct str after, upto; /* an empty string means no bound on that side */
};

/* Flags with which an answer describes its sender (core/newcomer.h). */
enum {
    RECORDS_WAITING = 1, /* the sender started empty, and may still lack records */
    RECORDS_LOOKING = 2, /* the sender has not yet found all other brokers */
};

/* A question or an answer.  A question has `after` and sums; an answer has `after`, `upto`, spans,
 * rows and `seen`.  The asking broker passes each answer on to its store, which applies the rules
 * above.
 *
 * A set from record_set_copy() or record_set_ask() is a blob that contains all of its arrays and
 * strings.  Any other set borrows them. */
struct record_set {
    /* The range of keys that an answer covers, as in a span.  A question leaves `upto` empty,
     * because its last sum says where it ends. */
    struct str after, upto;
    alignas(uint64_t) const struct record_sum *sum; /* in a copy, the arrays follow this struct */
    const struct record_span *span; /* the intervals that differ; `row` has all rows in them */
    const struct record      *row;  /* sorted by key */
    /* Covers the messages that the rows reflect, and is sorted by stream.  An answer without spans
     * may leave it empty, unless it is the first answer of a comparison. */
    const struct mark *seen;
    /* Further ranges that the rows reflect, sorted by stream and seq.  They come with `seen`. */
    const struct missed *run;
    uint32_t             sums, spans, rows, seens, runs; /* lengths of the five arrays */
    uint8_t              flags; /* in an answer: RECORDS_WAITING, RECORDS_LOOKING */
    /* True in one extra set, which the asking broker passes to its own store when all keys have
     * been compared.  That set holds only `seen` and `run` of the first answer, and tells the store
     * that its rows now reflect those messages.  The field is unrelated to keys that have ended. */
    bool ends;
    /* The set serves a deletion, which makes room, so the store may write it into the disk's
     * reserve.  The field is not sent to peers. */
    bool uses_reserve;
};

/* Returns a deep copy of the set as a single blob (base/blob.h).  The caller owns one reference. */
struct record_set *record_set_copy(const struct record_set *s);
/* Checks a set from a peer.  Returns true if its counts are within the limits above, its keys are
 * valid and ascending, and every row lies in a span and has a body unless its key has ended.  It
 * does not check the marks in `seen`, or the runs. */
bool record_set_is_valid(const struct record_set *s);

/* Returns true if the key lies in the span. */
bool record_span_has(const struct record_span *s, struct str key);
/* Returns true if the set's vector `seen`, or one of its runs, covers message `m`. */
bool record_set_has_seen(const struct record_set *s, struct mark m);
/* Returns the set's row with this key, borrowed from the set, or NULL if it has none. */
const struct record *record_set_find(const struct record_set *s, struct str key);
/* Applies rule 1: returns true if the answer `s` shows that our row `own` must be dropped.  That is
 * the case if s->seen covers the message of `own`, and `s` has either no row with that key or a row
 * from another message.  The caller must make sure that the key lies in one of the answer's spans
 * and has not ended; the function checks neither. */
bool record_set_deletes(const struct record_set *s, const struct record *own);

/* ---- building questions and answers, for the stores ---- */

/* A callback that sets *r to the store's next row in key order, or returns false at the end.  It
 * skips deleted keys, but not keys that have ended.  The strings are borrowed until the next call.
 * After a read error, the callback returns false and notes the error in `ctx`; the store must then
 * discard the question or answer. */
typedef bool record_next(void *ctx, struct record *r);

/* Builds the question about the keys after `after`, or about all keys if `after` is empty.  `next`
 * is called with `ctx`, inside this call only, and must begin at the first of those keys.  A
 * question covers at most RECORD_SUMS_MAX * RECORD_SUM_ROWS rows; if rows remain, the `upto` of its
 * last sum is not empty.  It has at least one sum, even if there are no rows.  Returns a blob,
 * never NULL, with its own copies of `after` and the keys.  The caller owns one reference. */
struct record_set *record_set_ask(struct str after, record_next *next, void *ctx);
/* Builds the answer to the valid question `ask`, except for `seen` and `flags`, which the caller
 * adds.  `next` is called with `ctx`, inside this call only, and must begin at the first key after
 * ask->after.  The answer ends early at RECORD_ROWS_MAX rows or RECORD_SET_BYTES.  Its `upto` is
 * the last key that it covers, after which the next question begins; it is empty if no keys remain.
 * The result points into `arena` and into `ask`, so use record_set_copy() to keep it longer than
 * those. */
struct record_set record_set_answer(const struct record_set *ask, record_next *next, void *ctx,
                                    struct arena *arena);

#endif
