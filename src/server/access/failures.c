#include "server/access/failures.h"

#include "base/hash.h"

#include <string.h>

enum { NETWORK_BYTES = 8 }; /* of an IPv6 address */

uint64_t
failures_who(const uint8_t ip[16], bool is_v6, struct str name)
{
    const struct str part[] = {{ip, is_v6 ? NETWORK_BYTES : 4}, name};
    struct hash128   hash   = hash128(part, 2);
    uint64_t         who;
    memcpy(&who, hash.b, sizeof who);
    return who != 0 ? who : 1;
}

static struct failure *
find(const struct failures *f, uint64_t who)
{
    const struct failure *set = f->at[who % FAILURES_SETS];
    for (int i = 0; i < FAILURES_WAYS; i++)
        if (set[i].who == who)
            return (struct failure *)(uintptr_t)&set[i];
    return NULL;
}

bool
failures_may_try(const struct failures *f, uint64_t who, struct mono now, struct mono *until)
{
    const struct failure *at = find(f, who);
    *until                   = at ? at->until : now;
    return !at || mono_reached(now, at->until);
}

static struct failure *
make_room(struct failures *f, uint64_t who)
{
    struct failure *set = f->at[who % FAILURES_SETS], *oldest = set;
    for (int i = 1; i < FAILURES_WAYS && oldest->who != 0; i++)
        if (set[i].who == 0 || set[i].last.ms < oldest->last.ms)
            oldest = &set[i];
    *oldest = (struct failure){.who = who};
    return oldest;
}

uint32_t
failures_add(struct failures *f, uint64_t who, struct mono now)
{
    struct failure *at = find(f, who);
    if (!at)
        at = make_room(f, who);
    else if (mono_since(now, at->last) > FAILURES_FORGET_MS)
        at->count = 0;
    at->last       = now;
    uint64_t delay = 0;
    if (++at->count > FAILURES_FREE) {
        uint32_t doubled = at->count - FAILURES_FREE - 1;
        delay            = (uint64_t)FAILURES_DELAY_MS
                << (doubled < FAILURES_DOUBLINGS ? doubled : FAILURES_DOUBLINGS);
    }
    at->until = mono_after(now, delay);
    return at->count;
}

void
failures_clear(struct failures *f, uint64_t who)
{
    struct failure *at = find(f, who);
    if (at)
        *at = (struct failure){0};
}
