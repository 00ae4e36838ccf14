/* stream_quota.h - keeps a broker that restarts again and again from using up the streams.
 *
 * Each process that publishes begins a stream, which stays until retention retires it, after 30
 * days by default.  A cluster can have STREAMS_MAX of them.  A broker that crashes every two
 * seconds would use them all in an afternoon, and no other broker could then publish after its next
 * restart.
 *
 * So two rules apply to a broker whose name has QUOTA_STREAMS streams already:
 *  - It begins no stream while two of its streams have had a message in the last half hour.  That
 *    allows 2880 more in 30 days, and the broker recovers by itself when it stops crashing.
 *  - It leaves the last QUOTA_RESERVE streams to the other members, if there are any. */
#ifndef CORE_LOG_STREAM_QUOTA_H
#define CORE_LOG_STREAM_QUOTA_H

#include "core/log/journal.h"

enum { QUOTA_STREAMS = 1024, QUOTA_RESERVE = 512, QUOTA_RECENT_MS = 30 * 60000 };

/* Returns NULL if the broker `origin` may begin a stream, and otherwise a static sentence that
 * names the limit and says what to do.  It may look at all streams. */
const char *stream_quota_problem(struct journal *j, struct str origin, bool has_peers);

#endif
