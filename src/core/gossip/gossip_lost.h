/* gossip_lost.h - stores a gap in place of messages of which every copy is lost.
 *
 * A broker waives a missing message when it has waited `causal-wait` for it (gossip_wait.c).  A
 * waived message may still arrive, because the broker that has it may be switched off or behind a
 * network cut.  But once every member is linked and has announced all that it has, and no member
 * has the message, the message is lost for good.
 *
 * The broker then stores a gap in its place.  Each subscriber is told of the gap once.  A client
 * may bring a cursor from another broker that covers the lost message; a wait for that cursor no
 * longer waits for this message.  Peers accept this gap like any other.
 *
 * Each batch carries a hash that chains it to the previous batch of its stream, but no broker knows
 * that hash for the end of this gap.  The gap stores zero instead, which any following batch
 * matches.  So later messages of the stream are still accepted if an old copy of a lost disk
 * returns. */
#ifndef CORE_GOSSIP_GOSSIP_LOST_H
#define CORE_GOSSIP_GOSSIP_LOST_H

#include "core/gossip/gossip.h"

/* Queues the commit of a gap for the missing messages of `s`, from s->held + 1 up to and including
 * `seq`, logs a warning, and returns true.  The messages need not have been waived.  The gap is
 * held at once, and becomes durable later.  The caller then calls release() (gossip_part.h), which
 * queues the commits of the batches that were waiting for these messages.
 *
 * Returns false and does nothing in these cases:
 * - journal.names_lost is false, which turns this module off.  The server always sets it to true.
 * - No message up to `seq` is missing.
 * - journal.is_whole is false.  It is true only once all members have been linked for WHOLE_MS,
 *   which gives them time to announce all that they have.
 * - A linked peer's head of the stream differs from ours, or part of the stream is on its way.
 * - This process is appending to the stream.
 * - The broker accepts no more of the stream, because the stream has forked or a peer has retired
 *   it (stream_is_closed()).
 * - The queue of commits has COMMITS_MAX commits, or more than COMMITS_BYTES_MAX bytes. */
bool gossip_declare_lost(const struct intake *in, struct stream *s, uint64_t seq);
/* Calls gossip_declare_lost() for every stream with waived messages that are still missing, up to
 * the stream's highest waived seq.  It then queues the commits of the batches that were waiting for
 * those messages.  A later call retries the streams for which gossip_declare_lost() returned false.
 * The broker calls this function once a second while journal.is_whole is true. */
void gossip_declare_waived_lost(const struct intake *in);

/* Revives each stream that a peer has retired, if all of `peers` have its end in their logs now.
 * That peer has then returned with an older disk, and nobody would send the newest messages of the
 * stream's topics.  Call this like the function above, with the slots of all other members. */
void gossip_revive_unretired(const struct intake *in, uint32_t peers);

#endif
