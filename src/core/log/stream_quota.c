#include "core/log/stream_quota.h"

static_assert(STREAMS_MAX == 6144 && QUOTA_STREAMS == 1024 && QUOTA_RESERVE == 512,
              "the texts name these numbers");

const char *
stream_quota_problem(struct journal *j, struct str origin, bool has_peers)
{
    uint32_t own = 0, recent = 0, at = 0;
    if (j->streams.used == STREAMS_MAX)
        return "the limit of 6144 streams is reached, and each restart of a broker needs a new "
               "one: lower --retention, so that old streams retire";
    if (j->streams.used < QUOTA_STREAMS)
        return NULL;
    for (const struct stream *s; (s = pool_next(&j->streams, &at));) {
        if (!str_eq(s->origin, origin))
            continue;
        own++;
        /* A time in the future stands for an unknown age, and wraps around. */
        recent += (uint64_t)j->passed.ms - (uint64_t)s->came.ms < QUOTA_RECENT_MS;
    }
    if (own < QUOTA_STREAMS)
        return NULL;
    if (has_peers && j->streams.used >= STREAMS_MAX - QUOTA_RESERVE)
        return "this broker's restarts have used 1024 streams or more, and the last 512 of 6144 "
               "are kept for other brokers: lower --retention, so that old streams retire";
    if (recent >= 2)
        return "this broker's restarts have used 1024 or more of the 6144 streams, so it may begin "
               "only two in 30 minutes: let it run, and find out why it restarts";
    return NULL;
}
