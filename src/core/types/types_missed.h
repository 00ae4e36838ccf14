/* types_missed.h - tracks which messages a store's table of records reflects.
 *
 * When brokers compare records (types_compare.h), each must know which messages have been applied
 * to its rows.  Usually those are exactly the messages in its log.  A missed_set lists the two
 * kinds of exception, as ranges of seqs:
 *
 * - The log has a gap, so the records within the gap were never applied.  This is a missed range.
 *   It ends when the broker adopts the rows of a peer that has applied those messages.
 * - The adopted rows may also reflect messages that are not in this broker's log yet.  Those
 *   messages must not change any row when they arrive.  The set notes this as a range from 0, which
 *   is no valid seq.  Such a range is not missed: it says that the adopted rows reflect every
 *   message up to the end of the range.
 *
 * For example, a stream has the head 20, and its messages 4 to 9 arrived as a gap: the set holds
 * {4, 9}.  The broker then adopts the rows of a peer that had seen 25 messages of the stream, and
 * the set holds {0, 25} instead.
 *
 * In the functions below, `head` is the head of the stream in this broker's log. */
#ifndef CORE_TYPES_TYPES_MISSED_H
#define CORE_TYPES_TYPES_MISSED_H

#include "core/types/types.h"

/* The messages of `stream` from seq `first` up to and including `last`.  If `first` is 0, the range
 * is reflected by rows adopted from a peer; otherwise it is missed. */
struct missed {
    uint64_t stream, first, last;
};
/* Ranges, sorted by stream and then by `first`.  The ranges of a stream do not overlap, and only
 * the one from 0 may touch the next.  A zeroed struct is an empty set. */
struct missed_set {
    struct missed *at;
    uint32_t       count, cap;
};

/* When the set has this many ranges, a new range is merged with the previous one of its stream.
 * The messages between them then count as missed, too. */
enum { MISSED_RANGES_MAX = 1 << 17 };

/* Frees the ranges and leaves an empty set. */
void missed_fini(struct missed_set *s);
/* Appends a copy of *m without any checks, to load a stored set.  The range must sort after all
 * others. */
void missed_append(struct missed_set *s, const struct missed *m);
/* Returns the index in s->at of the stream's first range.  If the stream has none, returns the
 * index at which such a range would be inserted, which may be s->count. */
uint32_t missed_first_index(const struct missed_set *s, uint64_t stream);

/* Notes that the messages from `first` up to and including `last` were not applied, because the log
 * has a gap or only digests for them.  It requires 1 <= first <= last.  Messages that a peer's rows
 * already reflect are left out, and missed ranges that overlap or touch are merged.  Returns true
 * if the set changed. */
bool missed_add(struct missed_set *s, uint64_t stream, uint64_t first, uint64_t last);
/* Notes that the broker has adopted a peer's rows, which reflect the stream upto.stream up to
 * upto.seq.  This ends the missed ranges up to there, and returns true.  Returns false and changes
 * nothing if upto.seq is not above missed_upto(). */
bool missed_adopt_peer_rows(struct missed_set *s, struct mark upto, uint64_t head);

/* Notes that the rows now reflect the messages of *m, where 1 <= m->first <= m->last: they came
 * with a peer's rows, or the text of a digest was fetched.  Returns true if some of them were
 * missed.  If the set has MISSED_RANGES_MAX ranges already, a range that would have to be split
 * stays missed as a whole. */
bool missed_remove(struct missed_set *s, const struct missed *m);

/* Returns the highest seq up to which the rows reflect every message of the stream.  The result may
 * be above `head`, and is 0 if the first message is not reflected. */
uint64_t missed_upto(const struct missed_set *s, uint64_t stream, uint64_t head);
/* Returns true if message `m` lies in its stream's range from 0, that is, if rows that were adopted
 * from a peer reflect the message.  m.seq must be at least 1. */
bool missed_is_from_peer(const struct missed_set *s, struct mark m);
/* Returns true if the rows reflect message `m`, either through a peer's rows or because this broker
 * applied the message from its log.  m.seq must be at least 1. */
bool missed_is_reflected(const struct missed_set *s, struct mark m, uint64_t head);

#endif
