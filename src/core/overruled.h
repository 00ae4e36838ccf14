/* overruled.h - publishes a retained message again that has lost against an older one.
 *
 * A broker that is behind (past.h) may accept "closed" with a lower Lamport time than that of last
 * week's "open".  That happens if it knew of no peer, or if its wall clock was too low as well.
 * When the brokers meet, "open" becomes the retained message, and `keep = 1` erases "closed".
 *
 * So until it has caught up with a peer, the broker keeps a copy of its own newest retained message
 * of each topic.  It does so even if its log names no peer, since one may have joined meanwhile.
 * The copy is *overruled* when a message arrives that wins against it, and that is older than this
 * process.  When the past has arrived, the broker publishes each overruled message again, once.  A
 * peer's message that is younger than this process ends the matter: both sides have set the topic
 * while they were apart, and the Lamport time decides as after any network cut.
 *
 * The copies have the limits of unstored.h, and do not survive a restart.  A broker that knows no
 * other member keeps them only for the first OVERRULED_ALONE_MS. */
#ifndef CORE_OVERRULED_H
#define CORE_OVERRULED_H

#include "base/buf.h"
#include "core/log/retained_table.h"

enum { OVERRULED_ALONE_MS = 60000 };

struct broker;

/* Sets *m to the next message that the caller should publish now, or returns false.  Begin with
 * *index at 0.  The headers of *m lie in `headers`, a buffer without a limit.  The caller reports
 * with overruled_on_queued() that it has published the message, or never will. */
bool overruled_next_due(struct broker *b, uint32_t *index, struct buf *headers, struct msg *m);
void overruled_on_queued(struct broker *b, struct str topic);

/* ---- for core ---- */

/* A batch has become visible, or the message of a LATEST is stored. */
void overruled_on_visible(struct broker *b, const struct batch *batch, bool is_own);
/* Call this when the past has arrived.  Drops the copies that have not lost, and returns true until
 * the others are in the log again. */
bool overruled_are_left(struct broker *b);
/* Drops all copies if the broker can no longer need them.  Call it in each turn. */
void overruled_tick(struct broker *b);

#endif
