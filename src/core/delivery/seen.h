/* seen.h - the messages that a session has seen, as a vector that can share most of its memory.
 *
 * A vector has a mark for each stream, and a log can have thousands of streams.  If each of
 * thousands of sessions kept its own copy, the copies would take much memory.  So the vector has
 * two parts.  `below` covers all messages before the log position at which the session started, and
 * all sessions that started there share it.  `more` holds the marks that this session has seen in
 * addition.  For each stream, the higher of the two seqs counts.
 *
 * For example, `below` = {A: 10, B: 7} and `more` = {B: 9} stand for {A: 10, B: 9}. */
#ifndef CORE_DELIVERY_SEEN_H
#define CORE_DELIVERY_SEEN_H

#include "base/err.h"
#include "core/types/types.h"

struct seen_marks {
    struct mark_list *below; /* the shared part, with one reference; NULL: none */
    struct vector     more;
};

/* seen_init() makes an empty vector, and seen_fini() releases both parts. */
void seen_init(struct seen_marks *s);
void seen_fini(struct seen_marks *s);
/* Returns the highest seq of the stream that was seen, or 0 if none was. */
uint64_t seen_seq(const struct seen_marks *s, uint64_t stream);
/* Marks the stream of `m` as seen up to m.seq.  Returns ERR_LIMIT if `more` has no room for another
 * stream. */
MUST_USE enum err seen_raise(struct seen_marks *s, struct mark m);
/* Marks all messages that `below` covers as seen; `s` must not have a shared part yet.  The
 * function takes a reference of its own, or copies the list if it is short.  If `below` is NULL, it
 * does nothing. */
void seen_share(struct seen_marks *s, struct mark_list *below);
/* Drops the shared part, so that only the marks in `more` count as seen. */
void seen_unshare(struct seen_marks *s);
/* Replaces the contents of the initialised vector *v with the union of both parts.  Returns
 * ERR_LIMIT if the union has too many streams for one vector. */
MUST_USE enum err seen_vector(const struct seen_marks *s, struct vector *v);
/* Merges the shared part into `more` and drops the reference.  Streams that do not fit are
 * forgotten, so their messages may be delivered again. */
void seen_flatten(struct seen_marks *s);
/* Makes the initialised `s` a copy of `from`.  Both then use the same shared part. */
void seen_copy(struct seen_marks *s, const struct seen_marks *from);
/* Returns true if both cover the same messages.  To stay fast, it may return false for equal
 * vectors, for example for long ones with different shared parts.  It never returns true for
 * unequal ones. */
bool seen_is_same(const struct seen_marks *a, const struct seen_marks *b);

#endif
