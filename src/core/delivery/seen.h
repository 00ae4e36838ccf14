/* seen.h - the messages that a session has seen, as a vector that can share most of its memory.
 *
 * A vector has a mark for each stream, and a log can have thousands of streams.  If each of
 * thousands of sessions kept its own copy, the copies would take much memory.  So the vector has
 * two parts.  `below` covers all messages before one log position.  A session that has caught up
 * with the log gets this part when a new batch brings a message for it, and all sessions that get
 * it for the same batch share one list.  A new session has no such part.  `more` holds the marks
 * that this session has seen in addition.  For each stream, the higher of the two seqs counts.
 *
 * For example, `below` = {A: 10, B: 7} and `more` = {B: 9} stand for {A: 10, B: 9}.
 *
 * While a session is caught up (SESSION_HEAD in session.h), the whole log counts as seen.  The
 * session's vector then keeps only the marks of messages that this broker did not have when the
 * session caught up.  Such marks come from the cursor of a client that has read further at another
 * broker. */
#ifndef CORE_DELIVERY_SEEN_H
#define CORE_DELIVERY_SEEN_H

#include "base/err.h"
#include "core/types/types.h"

struct seen_marks {
    struct mark_list *below; /* the shared part, with one reference; NULL: none */
    struct vector     more;
};

/* Makes *s an empty vector. */
void seen_init(struct seen_marks *s);
/* Frees `more` and drops the shared part.  *s is then empty, and may be used again. */
void seen_fini(struct seen_marks *s);
/* Returns the higher of the two parts' seqs for the stream, or 0 if neither part has it. */
uint64_t seen_seq(const struct seen_marks *s, uint64_t stream);
/* Marks the stream of `m` as seen up to m.seq; a seq that is already covered changes nothing.
 * Returns OK, or LIMIT without a change if the stream has to be added to `more`, which already has
 * STREAMS_MAX streams. */
MUST_USE enum err seen_raise(struct seen_marks *s, struct mark m);
/* Marks all messages that `below` covers as seen, in addition to those in `more`.  A CHECK requires
 * that `s` has no shared part yet, even if `below` is NULL.  The caller keeps its reference to
 * `below`.  A list of 256 marks or more becomes the shared part, with a reference of its own; a
 * shorter one is merged into `more`, as by seen_flatten().  NULL stands for an empty list, and
 * changes nothing. */
void seen_share(struct seen_marks *s, struct mark_list *below);
/* Drops the shared part, if there is one, so that only the marks in `more` count as seen.  These
 * include the marks of a short list that seen_share() has merged. */
void seen_unshare(struct seen_marks *s);
/* Replaces the contents of the initialised vector *v with a copy of the union of both parts.
 * Returns OK, or LIMIT if the union has more than STREAMS_MAX streams; *v then has the shared part
 * and only some of `more`. */
MUST_USE enum err seen_vector(const struct seen_marks *s, struct vector *v);
/* Merges the shared part, if there is one, into `more` and drops the reference.  If the union has
 * more than STREAMS_MAX streams, some marks of `more` are forgotten, so their messages may be
 * delivered again. */
void seen_flatten(struct seen_marks *s);
/* Replaces the contents of the initialised `s` with those of `from`, which must be a different
 * struct.  `more` is copied, and `s` keeps a reference of its own to the shared part. */
void seen_copy(struct seen_marks *s, const struct seen_marks *from);
/* Returns true if both cover the same messages.  To stay fast, it may return false for equal
 * vectors, for example if their shared parts are different lists with more than 512 marks together.
 * It never returns true for unequal ones. */
bool seen_is_same(const struct seen_marks *a, const struct seen_marks *b);

#endif
