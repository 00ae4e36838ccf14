#include "front/calm.h"

#include "front/cluster.h"
#include "front/take.h"
#include "server/peers/refusals.h"
#include "server/server_private.h"

static_assert(2 * MEMBERS_MAX <= 64, "calm.unheard has two bits for each member");

static bool
is_in_reach(const struct cluster_member *m)
{
    return m->reachable || (m->linked && !m->away);
}

static unsigned
find_disturbances(const struct cluster_member *m)
{
    unsigned kinds = is_in_reach(m) ? 0 : m->away ? CALM_STOPPED : CALM_CUT;
    if (m->illness != ILLNESS_NONE)
        kinds |= CALM_ILL;
    if (m->illness == ILLNESS_NO_STORE && !m->self)
        kinds |= CALM_PEER_NO_STORE;
    if (m->away || !cluster_member_is_serving(m))
        kinds |= CALM_NOT_SERVING;
    return kinds;
}

/* Returns 1 if the member is silent, 2 if it cannot store, and otherwise 0.  A peer that has
 * announced its stop, or whose machine refuses connections, does not run and has no clients. */
static uint64_t
find_unheard_cause(const struct server *s, const struct cluster_view *view,
                   const struct cluster_member *m)
{
    if (m->self)
        return view->disk_works ? 0 : 2;
    if (m->away || (!m->linked && refusals_have(s, &m->addr)))
        return 0;
    if (!m->reachable || m->heard_ms > CALM_NEWS_MS)
        return 1;
    return cluster_member_is_serving(m) ? 0 : 2;
}

void
server_observe_calm(struct server *s)
{
    struct calm        *calm = &s->calm;
    struct cluster_view view;
    uint64_t            reach = server_link_ups(s), unheard = 0;
    unsigned            kinds = 0;
    server_cluster(s, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct cluster_member *m = &view.member[i];
        kinds |= find_disturbances(m);
        unheard |= find_unheard_cause(s, &view, m) << 2 * i;
        reach += !m->self && is_in_reach(m) ? m->nonce : 0;
    }
    if (server_is_lost(s, STR(""), 0))
        kinds |= CALM_UNREACHABLE;
    if (!view.ready.has_caught_up)
        kinds |= CALM_CATCHING_UP;
    if (server_has_stalled(s) && server_has_others(s))
        kinds |= CALM_STALLED;
    if (unheard != 0)
        kinds |= unheard & ~calm->unheard ? CALM_UNHEARD | CALM_NEWLY_UNHEARD : CALM_UNHEARD;
    if (reach != calm->reach)
        kinds |= calm->present & CALM_CUT ? CALM_REGROUPED | CALM_HEALED : CALM_REGROUPED;

    /* A disturbance has ended at some time since the last look, so it counts until now. */
    for (unsigned i = 0; i < CALM_KINDS; i++)
        if ((kinds | (calm->present & (CALM_REGROUPED - 1))) >> i & 1)
            calm->seen_at[i] = server_now(s);
    calm->present = kinds;
    calm->reach   = reach;
    calm->unheard = unheard;
}

bool
server_is_disturbed(struct server *s, unsigned kinds)
{
    server_observe_calm(s);
    return s->calm.present & kinds;
}

struct mono
server_disturbed_at(struct server *s, unsigned kinds)
{
    struct mono last = {0};
    server_observe_calm(s);
    for (unsigned i = 0; i < CALM_KINDS; i++)
        if (kinds >> i & 1 && mono_reached(s->calm.seen_at[i], last))
            last = s->calm.seen_at[i];
    return last;
}

uint64_t
server_calm_ms(struct server *s, unsigned kinds)
{
    const struct mono last = server_disturbed_at(s, kinds);
    return last.ms == 0 ? UINT64_MAX : mono_since(server_now(s), last);
}
