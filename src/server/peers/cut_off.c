#include "server/peers/cut_off.h"

#include "base/trace.h"
#include "core/members/roster.h"
#include "core/types/types_text.h"
#include "core/log/batch.h"
#include "server/peers/peers.h"

static const struct roster_member *
find_member(const struct server *s, const struct addr *addr)
{
    const struct roster *roster = broker_roster(server_broker(s));
    int                  slot   = roster_find(roster, addr);
    return slot > ROSTER_SELF ? roster_member(roster, (uint8_t)slot) : NULL;
}

static bool
is_noted(const struct cut_off *all, const struct addr *addr)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (addr_cmp(&all->member[i], addr) == 0)
            return true;
    return false;
}

void
cut_off_begin(struct server *s)
{
    struct cut_off *all = &s->peers->cut_off;
    all->deadline       = mono_after(server_now(s), ROSTER_HEARD_MS);
    for (uint32_t link = 0; link < LINKS_MAX; link++) {
        struct addr addr;
        if (!peer_close_if_untrusted(s, link, &addr))
            continue;
        const struct roster_member *m = find_member(s, &addr);
        if (!m || is_noted(all, &addr) || all->count == MEMBERS_MAX)
            continue;
        all->member[all->count++] = addr;
        tracef(TRACE_INFO,
               "closed the link with %.*s:%u, whose cluster key this broker no longer accepts",
               STR_ARG(roster_host(m)), addr.port);
    }
}

static void
forget_returned_members(struct server *s)
{
    struct cut_off *all   = &s->peers->cut_off;
    uint32_t        count = 0;
    for (uint32_t i = 0; i < all->count; i++)
        if (!peer_is_linked(s, &all->member[i]))
            all->member[count++] = all->member[i];
    all->count = count;
}

bool
cut_off_is_undecided(struct server *s)
{
    forget_returned_members(s);
    return s->peers->cut_off.count > 0 && !mono_reached(server_now(s), s->peers->cut_off.deadline);
}

void
cut_off_report(struct server *s)
{
    struct cut_off *all = &s->peers->cut_off;
    forget_returned_members(s);
    for (const struct addr *addr = all->member; addr < all->member + all->count; addr++) {
        const struct roster_member *m = find_member(s, addr);
        char                        address[ADDR_TEXT_BYTES];
        addr_text(addr, address);
        if (m)
            tracef(TRACE_WARN,
                   "the member %.*s:%u is cut off from this broker, because it uses none of "
                   "this broker's cluster keys: give it the same cluster-key, or run 'hearsay "
                   "forget %s' once all other brokers have this key alone",
                   STR_ARG(roster_host(m)), addr->port, address);
    }
    all->count = 0;
}
