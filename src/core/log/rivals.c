#include "core/log/rivals.h"

#include "core/log/batch.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"

enum { COMPARISONS_MAX = 16384 }; /* for one batch; a commit is cheaper than more */

static bool
may_have_rival(const struct tail *tail, struct str topic, uint64_t stamp, uint32_t *comparisons)
{
    for (uint32_t index = tail->count; index-- > 0;) {
        const struct tail_item *item  = tail_item(tail, index);
        const struct batch     *batch = item->batch;
        *comparisons += batch->count;
        if (batch_is_gap(batch) || *comparisons > COMPARISONS_MAX)
            return true;
        for (uint32_t i = batch->count; i-- > 0 && batch->lamport_first + i >= stamp;)
            if (batch->msg[i].flags & MSG_DIGEST_ONLY || str_eq(batch->msg[i].topic, topic))
                return true;
        if (item->stamp_before < stamp)
            return false;
    }
    return true;
}

bool
rivals_may_be_cleared(const struct batch *batch, struct wall now)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct entry e = batch_entry(batch, i, batch->origin);
        if (headers_have_retain(e.headers) && entry_is_expired(&e, now))
            return true;
    }
    return false;
}

bool
rivals_may_exist(const struct tail *tail, const struct batch *batch)
{
    uint32_t comparisons = 0;
    for (uint32_t i = 0; i < batch->count; i++)
        if (headers_have_retain(batch->msg[i].headers) &&
            may_have_rival(tail, batch->msg[i].topic, batch->lamport_first + i, &comparisons))
            return true;
    return false;
}
