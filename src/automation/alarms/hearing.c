#include "automation/alarms/hearing.h"

#include "front/calm.h"
#include "front/cluster.h"
#include "front/take.h"
#include "server/server_private.h"

static struct span
present_span(const struct hearing *h, const struct server *s)
{
    struct mono since  = h->since.ms > 0 ? h->since : server_facts(s)->started;
    int64_t     now_ms = server_wall(s).ms, age_ms = (int64_t)mono_since(server_now(s), since);
    return (struct span){now_ms > age_ms ? now_ms - age_ms : 0, now_ms};
}

static bool
lacks_messages(struct server *s)
{
    struct cluster_view view;
    server_cluster(s, &view);
    return view.lack > 0;
}

void
hearing_update(struct hearing *h, struct server *s)
{
    const struct mono lost_at = server_disturbed_at(s, CALM_NEWLY_UNHEARD);
    if (lost_at.ms != h->lost_at.ms) {
        if (!h->is_impaired)
            uptime_add(&h->earlier, present_span(h, s));
        h->is_impaired = true;
        h->lost_at     = lost_at;
        h->loss_count++;
    } else if (h->is_impaired && server_calm_ms(s, CALM_UNHEARD) >= CALM_NEWS_MS &&
               !lacks_messages(s)) {
        h->is_impaired = false;
        h->since       = server_now(s);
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
