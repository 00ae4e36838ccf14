#include "server/sole_copies.h"

#include "base/trace.h"
#include "core/log/journal.h"
#include "front/past.h"
#include "front/take.h"
#include "server/core_access.h"
#include "server/server_private.h"

enum { COUNTED_MAX = 1000000 }; /* so that the count does not hold up the stop */

static uint64_t
find_shared_seq(const struct stream *stream)
{
    uint64_t seq = stream->once_known;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        seq = stream->known[i] > seq ? stream->known[i] : seq;
    return seq;
}

/* The heads of peers are not saved on disk.  After a start, the broker therefore knows which
 * messages of an older stream a peer holds only when that peer has announced the stream. */
void
sole_copies_log(const struct server *s)
{
    if (!life_is_ending(s->life) || !server_broker(s) || !server_has_others(s))
        return;
    const struct journal *j          = broker_journal(server_broker(s));
    uint64_t              count      = 0;
    bool                  is_partial = server_past(s).is_behind;
    for (uint32_t i = 0; i < j->visible.count && count < COUNTED_MAX; i++) {
        const struct stream *stream = journal_find(j, j->visible.at[i].stream);
        const struct mark    shared = {stream->id, find_shared_seq(stream)};
        if (shared.seq < stream->visible && (shared.seq > 0 || stream->live))
            count += store_count_after(server_store(s), shared, COUNTED_MAX - count);
    }
    if (count > 0)
        tracef(TRACE_WARN,
               "stopping with %s%llu message%s that no other member has confirmed: keep this "
               "broker's data folder, and start it again where it can reach the others",
               is_partial || count == COUNTED_MAX ? "at least " : "", (unsigned long long)count,
               count == 1 ? "" : "s");
}
