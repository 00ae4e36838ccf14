#include "front/mqtt/share/peers.h"

#include "base/hash.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/membership_records.h"
#include "front/render.h"

#include <string.h>

static bool
has_addr(const struct share_peer *p, const struct addr *a)
{
    return p->addr.family == a->family && p->addr.port == a->port &&
           memcmp(p->addr.ip, a->ip, sizeof a->ip) == 0;
}

uint64_t
share_own_id(const struct server *s)
{
    return server_partners(s) ? server_nonce(s) : hash64(server_origin(s));
}

uint64_t
share_link_ups(const struct server *s)
{
    return server_partners(s) ? server_partners(s)->changes : server_link_ups(s);
}

bool
share_peers_are_known(const struct server *s)
{
    return server_partners(s) ? server_partners(s)->is_active : server_has_caught_up(s);
}

const struct share_peer *
share_peers_find(const struct share_peers *all, uint64_t id)
{
    for (const struct share_peer *p = all->at; p < all->at + all->count; p++)
        if (p->id == id)
            return p;
    return NULL;
}

/* Returns the id of a member, and remembers its origin for mqtt_origin(). */
static uint64_t
remember_member(struct mqtt_server *mqtt, const struct cluster_member *m)
{
    struct buf origin = {0};
    render(&origin, m->host);
    render(&origin, STR(":"));
    render_u64(&origin, m->addr.port);
    uint64_t id = mqtt_remember_origin(mqtt, buf_str(&origin));
    buf_fini(&origin);
    return id;
}

static struct cluster_member
member_of_partner(uint64_t nonce)
{
    return (struct cluster_member){.addr      = partner_address(nonce),
                                   .nonce     = nonce,
                                   .linked    = true,
                                   .reachable = true,
                                   .shares    = true};
}

/* Returns bits for the entries outside `used` whose brokers may return. */
static uint64_t
keep_forgotten_peers(struct mqtt_server *mqtt, const struct cluster_view *view, uint64_t used)
{
    struct share_peers *all  = &mqtt->memberships->peers;
    struct mono         now  = server_now(mqtt->server);
    uint64_t            kept = 0;
    for (uint32_t k = 0; k < all->count; k++) {
        struct share_peer *p = &all->at[k];
        if (used >> k & 1 || p->id == 0 || p->has_left)
            continue;
        if (p->is_linked)
            p->kept_until = mono_after(now, SHARE_PEER_LOST_MS);
        p->is_linked = p->is_reachable = false;
        bool has_moved                 = false;
        for (uint32_t i = 0; i < view->member_count; i++)
            has_moved |= remember_member(mqtt, &view->member[i]) == p->id;
        if (!has_moved && !mono_reached(now, p->kept_until))
            kept |= UINT64_C(1) << k;
    }
    return kept;
}

static void
read_roster(struct mqtt_server *mqtt)
{
    struct share_peers    *all      = &mqtt->memberships->peers;
    struct cluster_view    view     = {0};
    const struct partners *partners = server_partners(mqtt->server);
    uint64_t               used = 0, added = 0; /* bits for the entries, and for the members */
    if (server_has_others(mqtt->server))
        server_cluster(mqtt->server, &view);
    /* The first pass finds the members that have an entry, so that the second can reuse the
     * others. */
    for (int pass = 0; pass < 2; pass++) {
        if (pass == 1 && !partners)
            used |= keep_forgotten_peers(mqtt, &view, used);
        for (uint32_t i = 0; i < (partners ? partners->count : view.member_count); i++) {
            const struct cluster_member m =
                partners ? member_of_partner(partners->nonce[i]) : view.member[i];
            uint32_t k = 0;
            while (k < PARTNERS_MAX &&
                   (used >> k & 1 || (pass == 0 && !has_addr(&all->at[k], &m.addr))))
                k++;
            if (m.self || added >> i & 1 || k == PARTNERS_MAX)
                continue;
            struct share_peer *p = &all->at[k];
            if (pass == 1 || p->nonce != m.nonce)
                *p = (struct share_peer){.nonce = m.nonce, .addr = m.addr};
            p->id           = partners ? m.nonce : remember_member(mqtt, &m);
            p->is_linked    = m.linked;
            p->is_reachable = m.reachable;
            p->is_able      = m.able;
            p->knows_shares = m.shares;
            p->is_lost =
                !m.reachable &&
                server_is_lost(mqtt->server, str_of(mqtt_origin(mqtt, p->id)), SHARE_PEER_LOST_MS);
            all->count = k < all->count ? all->count : k + 1;
            used |= UINT64_C(1) << k;
            added |= UINT64_C(1) << i;
        }
    }
    for (uint32_t k = 0; k < all->count; k++)
        if (!(used >> k & 1))
            all->at[k] = (struct share_peer){0};
    all->refreshed_at = server_now(mqtt->server);
    all->link_ups     = share_link_ups(mqtt->server);
}

void
share_peers_refresh(struct mqtt_server *mqtt)
{
    const struct share_peers *all = &mqtt->memberships->peers;
    if (all->refreshed_at.ms != server_now(mqtt->server).ms ||
        all->link_ups != share_link_ups(mqtt->server))
        read_roster(mqtt);
}

static struct share_peer *
find_process(struct share_peers *all, const struct addr *addr, uint64_t nonce)
{
    for (struct share_peer *p = all->at; p < all->at + all->count; p++)
        if (p->id != 0 && p->nonce == nonce && has_addr(p, addr))
            return p;
    return NULL;
}

struct share_peer *
share_peers_find_sender(struct mqtt_server *mqtt, const struct addr *from, uint64_t nonce)
{
    const struct share_peer *known = find_process(&mqtt->memberships->peers, from, nonce);
    if (!known || known->is_lost)
        read_roster(mqtt);
    return find_process(&mqtt->memberships->peers, from, nonce);
}

bool
share_peer_can_answer(const struct share_peer *p)
{
    return p->id != 0 && p->knows_shares && !p->is_lost && !p->has_left;
}

bool
share_peer_is_present(const struct share_peer *p)
{
    return share_peer_can_answer(p) && p->unanswered_ticks < SHARE_PEER_SILENT_TICKS;
}

bool
share_peers_are_in_reach(const struct share_peers *all)
{
    for (const struct share_peer *p = all->at; p < all->at + all->count; p++)
        if (p->id != 0 && !p->is_reachable && !p->has_left)
            return false;
    return true;
}
