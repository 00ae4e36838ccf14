/* checkpoint.h - lets the owner of core keep the checkpoints of other brokers on its disk.
 *
 * Core holds checkpoints in memory only (takeover.h).  If the other brokers restart while one is
 * dead, they would all forget how far its clients had come. */
#ifndef CORE_TAKEOVER_CHECKPOINT_H
#define CORE_TAKEOVER_CHECKPOINT_H

#include "core/types/types_frame.h"

struct broker;

/* Calls `visit` for each usable checkpoint that a peer has sent or passed on.  A process, which
 * p->nonce names, may have two of them.  `p` is borrowed, and `visit` must not call into core. */
void broker_visit_checkpoints(struct broker *b,
                              void (*visit)(void *ctx, const struct frame_place *p), void *ctx);
/* Takes back a checkpoint that broker_visit_checkpoints() reported to an earlier process with this
 * disk.  Core copies it, and uses it like one that a peer has passed on. */
void broker_restore_checkpoint(struct broker *b, const struct frame_place *p);

#endif
