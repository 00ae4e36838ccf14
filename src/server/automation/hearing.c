#include "server/automation/hearing.h"

#include "front/cluster.h"
#include "server/server_private.h"

enum {
    HEARD_MS = 3000, /* a longer silence of a peer may be a partition that is not noticed yet */
    ADAPT_MS = 3000, /* the peers notice a change within this time, and announce their messages */
};

static struct span
present_span(const struct hearing *h, const struct server *s)
{
    struct mono since  = h->since.ms > 0 ? h->since : server_facts(s)->started;
    int64_t     now_ms = server_wall(s).ms, age_ms = (int64_t)mono_since(server_now(s), since);
    return (struct span){now_ms > age_ms ? now_ms - age_ms : 0, now_ms};
}

void
hearing_update(struct hearing *h, struct server *s)
{
    struct cluster_view view;
    server_cluster(s, &view);
    uint64_t faults        = !view.disk_works,
             publish_count = s->counters.publishes - s->counters.own_taken;
    uint32_t peer_count = 0, lost_count = 0;
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        if (m->self || m->away)
            continue;
        bool is_lost = !m->reachable || m->heard_ms > HEARD_MS;
        faults       = 5 * faults + is_lost + !m->reachable + !m->able;
        lost_count += is_lost;
        peer_count++;
    }
    if (faults != h->faults)
        h->steady_at = mono_after(server_now(s), ADAPT_MS);
    h->faults     = faults;
    bool is_alone = lost_count > 0 && lost_count == peer_count;
    if (!is_alone)
        h->publish_count = publish_count;

    if (h->range == HEARING_DEAF)
        h->since = server_now(s);
    if (!view.disk_works || (is_alone && publish_count == h->publish_count)) {
        if (h->range != HEARING_DEAF)
            uptime_add(&h->earlier, present_span(h, s));
        h->range = HEARING_DEAF;
    } else if (faults != 0 || !mono_reached(server_now(s), h->steady_at) ||
               (h->range != HEARING_ALL && view.lack > 0)) {
        h->range = HEARING_PART;
    } else {
        h->range = HEARING_ALL;
    }
}

void
hearing_add_uptime(const struct hearing *h, const struct server *s, struct uptime *u)
{
    for (uint32_t i = 0; i < h->earlier.count; i++)
        if (u->count == 0 || h->earlier.span[i].until > u->span[u->count - 1].until)
            uptime_add(u, h->earlier.span[i]);
    if (h->range != HEARING_DEAF)
        uptime_add(u, present_span(h, s));
}
