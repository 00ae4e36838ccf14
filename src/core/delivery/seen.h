/* seen.h - which messages a session has seen, as a vector in two parts.
 *
 * `below` is everything below a place in the log, shared by the thousands of sessions that started
 * there.  `more` is what this session has seen besides.  For each stream, the higher seq counts. */
#ifndef CORE_DELIVERY_SEEN_H
#define CORE_DELIVERY_SEEN_H

#include "base/err.h"
#include "core/types/types.h"

struct seen_marks {
    struct mark_list *below; /* one reference; NULL: nothing is shared */
    struct vector     more;
};

void     seen_init(struct seen_marks *s);
void     seen_fini(struct seen_marks *s);
uint64_t seen_seq(const struct seen_marks *s, uint64_t stream);
/* As vector_raise(). */
MUST_USE enum err seen_raise(struct seen_marks *s, struct mark m);
/* Everything below that place was seen, too.  Takes a reference of its own, or copies a short list.
 */
void seen_share(struct seen_marks *s, struct mark_list *below);
/* Forgets the shared part. */
void seen_unshare(struct seen_marks *s);
/* Both parts as one vector.  As vector_merge(). */
MUST_USE enum err seen_vector(const struct seen_marks *s, struct vector *v);
/* Moves everything into `more`. */
void seen_flatten(struct seen_marks *s);
void seen_copy(struct seen_marks *s, const struct seen_marks *from);
/* Are the vectors equal?  May say no for long ones that share nothing. */
bool seen_is_same(const struct seen_marks *a, const struct seen_marks *b);

#endif
