#include "server/access/failures.h"

#include "base/hash.h"

#include <string.h>

enum { NETWORK_BYTES = 8 }; /* the leading bytes of an IPv6 address, which identify its network */

uint64_t
failures_key(const uint8_t ip[16], bool is_v6, struct str name)
{
    static const uint8_t mapped_prefix[] = {[10] = 0xff, 0xff};
    if (is_v6 && memcmp(ip, mapped_prefix, sizeof mapped_prefix) == 0) {
        ip += sizeof mapped_prefix;
        is_v6 = false;
    }
    const struct str part[] = {{ip, is_v6 ? NETWORK_BYTES : 4}, name};
    struct hash128   hash   = hash128(part, 2);
    uint64_t         key;
    memcpy(&key, hash.b, sizeof key);
    return key != 0 ? key : 1;
}

static struct failure *
find_failure(const struct failures *f, uint64_t key)
{
    const struct failure *set = f->at[key % FAILURES_SETS];
    for (int i = 0; i < FAILURES_WAYS; i++)
        if (set[i].key == key)
            return (struct failure *)(uintptr_t)&set[i];
    return NULL;
}

bool
failures_may_try(const struct failures *f, uint64_t key, struct mono now, struct mono *until)
{
    const struct failure *at = find_failure(f, key);
    *until                   = at ? at->until : now;
    return !at || mono_reached(now, at->until);
}

/* Returns an empty slot of the key's set, or else reuses the slot with the oldest failure. */
static struct failure *
claim_slot(struct failures *f, uint64_t key)
{
    struct failure *set = f->at[key % FAILURES_SETS], *oldest = set;
    for (int i = 1; i < FAILURES_WAYS && oldest->key != 0; i++)
        if (set[i].key == 0 || set[i].last.ms < oldest->last.ms)
            oldest = &set[i];
    *oldest = (struct failure){.key = key};
    return oldest;
}

uint32_t
failures_add(struct failures *f, uint64_t key, struct mono now)
{
    struct failure *at = find_failure(f, key);
    if (!at)
        at = claim_slot(f, key);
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
failures_clear(struct failures *f, uint64_t key)
{
    struct failure *at = find_failure(f, key);
    if (at)
        *at = (struct failure){0};
}
