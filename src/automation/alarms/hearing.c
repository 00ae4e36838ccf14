#include "automation/alarms/hearing.h"

#include "front/cluster.h"
#include "server/peers/refusals.h"
#include "server/server_private.h"

/* Peers exchange news well within this time.  So a longer silence may be a partition, and a peer
 * that has been back for this long has announced its messages. */
enum { NEWS_MS = 3000 };
_Static_assert(2 * MEMBERS_MAX <= 64, "hearing.faults has two bits for each member");

static struct span
present_span(const struct hearing *h, const struct server *s)
{
    struct mono since  = h->since.ms > 0 ? h->since : server_facts(s)->started;
    int64_t     now_ms = server_wall(s).ms, age_ms = (int64_t)mono_since(server_now(s), since);
    return (struct span){now_ms > age_ms ? now_ms - age_ms : 0, now_ms};
}

static uint64_t
find_faults(const struct server *s, const struct cluster_view *view)
{
    uint64_t faults = 0;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct cluster_member *m = &view->member[i];
        if (!m->self && (m->away || (!m->linked && refusals_have(s, &m->addr))))
            continue;
        if (!m->self && (!m->reachable || m->heard_ms > NEWS_MS))
            faults |= UINT64_C(1) << 2 * i;
        else if (m->self ? !view->disk_works : !cluster_member_is_serving(m))
            faults |= UINT64_C(2) << 2 * i;
    }
    return faults;
}

void
hearing_update(struct hearing *h, struct server *s)
{
    struct cluster_view view;
    struct mono         now = server_now(s);
    server_cluster(s, &view);
    uint64_t faults = find_faults(s, &view);
    h->loss_count += (faults & ~h->faults) != 0;
    h->faults = faults;
    if (faults != 0) {
        if (!h->is_impaired)
            uptime_add(&h->earlier, present_span(h, s));
        h->is_impaired = true;
        h->fault_at    = now;
    } else if (h->is_impaired && mono_since(now, h->fault_at) >= NEWS_MS && view.lack == 0) {
        h->is_impaired = false;
        h->since       = now;
    }
}

void
hearing_add_uptime(const struct hearing *h, const struct server *s, struct uptime *u)
{
    for (uint32_t i = 0; i < h->earlier.count; i++)
        if (u->count == 0 || h->earlier.span[i].until > u->span[u->count - 1].until)
            uptime_add(u, h->earlier.span[i]);
    if (!h->is_impaired)
        uptime_add(u, present_span(h, s));
}
