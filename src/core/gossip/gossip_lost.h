/* gossip_lost.h - what died with every disk that had it.
 *
 * What is waived (gossip_wait.c) may still come: whoever has it may be switched off, or behind a
 * cut.  Once every member is linked and has told all that it has, and none shows it, nobody has
 * it.  Then a gap takes its place here: each subscriber is told of it, once, and whoever saw the
 * message elsewhere is covered.  Peers take the gap as they take any other.
 *
 * Nobody knows the chain at its end: it is zero, and whatever comes behind it fits, should an old
 * copy of a lost disk come back with more of the stream. */
#ifndef CORE_GOSSIP_GOSSIP_LOST_H
#define CORE_GOSSIP_GOSSIP_LOST_H

#include "core/gossip/gossip.h"

/* A gap takes the place of what is missing of the stream up to `seq`.  False: somebody may have it,
 * or journal.is_whole does not hold. */
bool gossip_declare_lost(const struct intake *in, struct stream *s, uint64_t seq);
/* The same for all that was waived. */
void gossip_declare_waived_lost(const struct intake *in);

#endif
