/* place.h - recognises sessions that are at the same place, so that the server encodes what follows
 * only once for all of them.
 *
 * What a session gets next, and each cursor on the way, depends on its filters, the next lsn to
 * scan, what it has seen, and its stamp.  So what one session got between two places is also what
 * any other session gets that is at the first; then it is at the second.
 *
 * Only sessions that read from memory have a place, not those with a page from the disk, or with a
 * gap to report that is in no log.  Live messages have no cursors: sessions that need nothing from
 * the log and have the same filters are at the same place if they are at the same live message. */
#ifndef CORE_DELIVERY_PLACE_H
#define CORE_DELIVERY_PLACE_H

#include "core/delivery/session.h"

/* Streams that a session does not share.  To compare more would cost more than it saves. */
enum { PLACE_STREAMS_MAX = 512 };

struct place {
    struct filters   *filters; /* one reference; NULL: no place */
    uint64_t          lsn, stamp;
    struct seen_marks seen;
    uint64_t live;     /* session_next_live() of a session that needs nothing from the log; or 0 */
    bool     is_early; /* the output may have messages that are deferred, or that bypass the disk */
};

void place_init(struct place *p);
void place_fini(struct place *p);
/* The place of a session that is BEHIND, or in HEAD with all delivered.  False: it has none. */
MUST_USE bool place_take(struct place *p, struct sessions *all, const struct session *s,
                         const struct journal *j);
/* Equal where place_is() is true; 0: there is no place. */
uint64_t place_number(const struct place *p);
uint64_t place_number_of(const struct sessions *all, const struct session *s);
/* Is the session BEHIND and at this place, or at the place's live message? */
bool place_is(const struct place *p, const struct sessions *all, const struct session *s);
/* Moves a session to the place that another one reached from the same start, with so many messages
 * on the way. */
void place_move(struct sessions *all, struct session *s, const struct place *to,
                uint32_t deliveries);

#endif
