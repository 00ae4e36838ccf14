/* gossip_lost.h - replaces messages that were lost with their only disks by a gap.
 *
 * A broker waives a missing message when it has waited `causal-wait` for it (gossip_wait.c).  A
 * waived message may still arrive, because the broker that has it may be switched off or behind a
 * network cut.  But once every member is linked and has announced all that it has, and no member
 * has the message, the message is lost for good.
 *
 * The broker then stores a gap in its place.  Each subscriber is told of the gap once, and a cursor
 * from another broker that includes the lost message is now covered here.  Peers accept this gap
 * like any other.
 *
 * Each batch carries a hash that chains it to the previous batch of its stream, but no broker knows
 * that hash for the end of this gap.  The gap stores zero instead, which any following batch
 * matches.  So later messages of the stream are still accepted if an old copy of a lost disk
 * returns. */
#ifndef CORE_GOSSIP_GOSSIP_LOST_H
#define CORE_GOSSIP_GOSSIP_LOST_H

#include "core/gossip/gossip.h"

/* Queues the commit of a gap for the missing messages of `s`, from s->held + 1 up to and including
 * `seq`, logs a warning, and returns true.  The gap is held at once, and becomes durable later.
 * Returns false and does nothing in these cases:
 * - The feature is off (journal.names_lost), or no message up to `seq` is missing.
 * - The messages may still exist: the members have not all been linked for WHOLE_MS
 *   (journal.is_whole), a peer's head of the stream differs from ours, or part of the stream is on
 *   its way.
 * - This process is appending to the stream, or stream_is_closed() is true.
 * - The queue of commits has COMMITS_MAX commits, or more than COMMITS_BYTES_MAX bytes. */
bool gossip_declare_lost(const struct intake *in, struct stream *s, uint64_t seq);
/* Calls gossip_declare_lost() for every stream with waived messages that are still missing, and
 * then queues the commits of the batches that were waiting for them.  A later call retries the
 * streams for which it returned false.  The broker calls this function once a second while
 * journal.is_whole is set. */
void gossip_declare_waived_lost(const struct intake *in);

#endif
