/* batch.h - making a batch: one blob that holds its messages, deps and origin.
 *
 * digest(message) = XXH3-128( u16 topic bytes, topic, u32 headers bytes, headers, body )
 * chain(batch)    = XXH3-128( previous chain, u64 stream, u64 first, u32 count,
 *                   u64 lamport_first, u64 wall ms, u8 origin bytes, origin,
 *                   u32 deps, (u64 stream, u64 seq)..., digest... )
 * All integers big-endian.  A message that was removed leaves its digest, and the
 * chain still verifies. */
#ifndef CORE_LOG_BATCH_H
#define CORE_LOG_BATCH_H

#include "base/err.h"
#include "core/types/types.h"
#include "core/types/types_frame.h"
#include "core/types/types_large.h"
#include "core/types/types_text.h"

/* What a batch is made of; everything borrowed.  msg[i].digest is ignored unless
 * MSG_DIGEST_ONLY is set. */
struct batch_parts {
    uint64_t           stream, first;
    struct hash128     prev;
    uint64_t           lamport_first;
    struct wall        wall;
    struct str         origin;
    const struct mark *deps;
    uint32_t           deps_count;
    const struct msg  *msg;
    uint32_t           count;
    /* The batch takes over the memory of these bodies.  They are in the order of their messages,
     * and those that belong to no message of this batch come last and are left alone. */
    const struct uncopied *uncopied;
    size_t                 uncopied_count;
};

/* A new blob with one reference: copies all parts, computes digests and chain. */
struct batch *batch_make(const struct batch_parts *parts);

/* Returns a new blob: the batch `b` with other forms of the same messages, such as erased ones. */
struct batch *batch_with_messages(const struct batch *b, const struct msg *msg);
/* Returns a new blob in which the digest-only messages have no names, and only the `known` flags.
 */
struct batch *batch_with_flags(const struct batch *b, uint8_t known);

/* The same batch for peers without CAN_LONG: with the digest in place of a long message, and no
 * word of what was replaced.
 */
struct batch *batch_without_long(const struct batch *b);
/* Has it a message that not all peers take? */
bool batch_is_long(const struct batch *b);

/* The same of messages that are never stored: neither digests nor chain.  stream is 0, and no deps
 * are given. */
struct batch *batch_make_live(const struct batch_parts *parts);
/* Does a message of this live batch follow a stored one?  See live.h. */
bool batch_has_followers(const struct batch *b);

/* A new blob with one reference: the gap from `first` on, up to where the frame's ends. */
struct batch *batch_gap(const struct frame_gap *gap, uint64_t first, struct wall wall);

/* Fills in the digests of a batch that came from a link; false: its chain does not
 * fit its contents.  Only before anyone else holds the batch. */
bool batch_digests(struct batch *b);

/* What it, or a gap, counts against a pull's credit: the same number at both ends. */
size_t batch_cost(const struct batch *b);
/* What a LATEST with this message counts. */
size_t latest_cost(const struct msg *m);

/* Returns message `i` as an entry without an lsn.  Its texts are borrowed. */
struct entry batch_entry(const struct batch *b, uint32_t i, struct str origin);

/* Memory it takes, for budgets. */
size_t batch_bytes(const struct batch *b);

/* Within the protocol's limits, topics valid, deps sorted, stamps below 2^53?
 * What is false here is false at every broker, for ever. */
bool batch_is_valid(const struct batch *b);
/* The same of one that is live. */
bool live_is_valid(const struct batch *b);
/* The same of what a GAP and a LATEST say. */
bool gap_is_valid(const struct frame_gap *gap);
bool latest_is_valid(const struct frame_latest *latest);

struct hash128 batch_digest(struct str topic, struct str headers, struct str body);

int addr_cmp(const struct addr *a, const struct addr *b);
int token_cmp(const struct token *a, const struct token *b);

#endif
