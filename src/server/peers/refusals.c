#include "server/peers/refusals.h"

#include "core/members/roster.h"
#include "core/log/batch.h"
#include "server/peers/peers.h"

/* A new address replaces the oldest entry. */
void
refusals_add(struct server *s, const struct addr *addr)
{
    struct refusals *all   = &s->peers->refusals;
    uint32_t         index = 0;
    for (uint32_t i = 0; i < REFUSALS_MAX && addr_cmp(&all->addr[index], addr) != 0; i++)
        if (addr_cmp(&all->addr[i], addr) == 0 ||
            all->valid_until[i].ms < all->valid_until[index].ms)
            index = i;
    all->addr[index]        = *addr;
    all->valid_until[index] = mono_after(server_now(s), ROSTER_DIAL_LONG_MS);
}

bool
refusals_have(const struct server *s, const struct addr *addr)
{
    const struct refusals *all = &s->peers->refusals;
    for (uint32_t i = 0; i < REFUSALS_MAX; i++)
        if (addr_cmp(&all->addr[i], addr) == 0)
            return !mono_reached(server_now(s), all->valid_until[i]);
    return false;
}
