/* types_missed.h - which messages the rows of records reflect, where the log does not tell.
 *
 * Usually they reflect the messages that are in the log.  There are two exceptions:
 *  - The log has a gap: the rows do not reflect the messages that lay there, a missed range.  It
 *    ends when the broker takes the rows of a peer that reflect them.
 *  - Rows of a peer may also reflect messages that are not in the log yet.  A range from 0 says how
 *    far; these messages change no row when they arrive.
 *
 * For example, messages 4 to 9 of a stream came as a gap, and its head is 20: {4, 9}.  Then the
 * broker takes the rows of a peer that had seen 25 messages of it: {0, 25}. */
#ifndef CORE_TYPES_TYPES_MISSED_H
#define CORE_TYPES_TYPES_MISSED_H

#include "core/types/types.h"

struct missed {
    uint64_t stream, first, last;
};
/* By stream and `first`.  Ranges of a stream neither overlap nor touch, but for the one from 0. */
struct missed_set {
    struct missed *at;
    uint32_t       count, cap;
};

enum { MISSED_RANGES_MAX = 1 << 17 }; /* beyond it, ranges of a stream grow together */

void missed_fini(struct missed_set *s);
/* As it was stored; behind all others. */
void missed_append(struct missed_set *s, const struct missed *m);
/* The index of the first range of the stream, or of the next stream. */
uint32_t missed_first_index(const struct missed_set *s, uint64_t stream);

/* These messages are in the log as a gap, or without their text.  False: nothing changed. */
bool missed_add(struct missed_set *s, uint64_t stream, uint64_t first, uint64_t last);
/* The broker took rows that reflect the stream up to there.  False: nothing changed. */
bool missed_adopt_peer_rows(struct missed_set *s, struct mark upto, uint64_t head);

/* How far the rows reflect the stream without a hole. */
uint64_t missed_upto(const struct missed_set *s, uint64_t stream, uint64_t head);
/* Do they reflect the message because a peer's rows did? */
bool missed_is_from_peer(const struct missed_set *s, struct mark m);
/* ... or because it was read here? */
bool missed_is_reflected(const struct missed_set *s, struct mark m, uint64_t head);

#endif
