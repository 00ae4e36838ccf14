/* rivals.h - tells whether a retained message of a new batch may lose against an earlier one.
 *
 * Only the store knows which messages are outranked (core/types/types_retained.h), but readers get
 * a deferred batch before the store does.  So a batch that may have such a message waits for its
 * commit.  Sensors at two brokers often publish concurrently, though hardly ever to the same topic,
 * and must not cause a commit each time.  The search therefore compares the topics, among the few
 * messages at the end of the log whose stamps are high enough to win. */
#ifndef CORE_LOG_RIVALS_H
#define CORE_LOG_RIVALS_H

#include "core/log/tail.h"

/* Returns false if no message of `batch` would be outranked at the end of the log.  Returns true if
 * one may be, also if the tail is too short to tell, or if the search would take too long. */
bool rivals_may_exist(const struct tail *tail, const struct batch *batch);
/* Returns true if a retained message of `batch` has expired, and may thus get RULING_CLEARS. */
bool rivals_may_be_cleared(const struct batch *batch, struct wall now);

#endif
