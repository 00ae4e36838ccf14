#include "bridge/bridges.h"

#include "base/mem.h"
#include "front/cluster_id.h"
#include "bridge/bridge.h"
#include "server/sections/reconciler.h"
#include "server/sections/sections.h"

struct bridges {
    struct list           all;
    struct lifecycle_hook hook;
};

#define BRIDGE_OF(node) LIST_OF(node, struct bridge, link)

/* A new bridge begins now, even if it takes a while to choose its broker.  Its record precedes
 * every later message in the log, so no crash can move the beginning past such a message. */
static void
fix_beginnings(void *ctx)
{
    struct server *s = ctx;
    if (list_is_empty(&s->bridges->all) || !server_has_caught_up(s))
        return;
    server_cluster_id(s);
    LIST_EACH(node, &s->bridges->all)
    {
        struct position position;
        if (!sections_are_loaded(s)) {
            bridge_complain(BRIDGE_OF(node),
                            "it waits until its position can be stored; give the broker's NATS "
                            "user the permissions that docs/operation/ENGINES.md lists");
            continue;
        }
        position_load(&position, s, bridge_as_owner(BRIDGE_OF(node)));
        position_fini(&position);
    }
    sections_flush(s);
}

static bool
is_idle(void *ctx)
{
    LIST_EACH(node, &((struct server *)ctx)->bridges->all)
    {
        const struct bridge *b = BRIDGE_OF(node);
        if (b->is_running && (!list_is_empty(&b->sender.sent) || b->receiver.acks.n > 0))
            return false;
    }
    return true;
}

static void
on_orphan(struct server *s, struct str label)
{
    const struct str kind = STR("bridge ");
    if (str_starts(label, kind))
        bridge_publish_state(s, str_cut(label, kind.n, label.n), STR("0"));
}

static void *
prepare_bridge(const struct server *s, struct config_section *section, struct buf *problem)
{
    (void)s;
    return bridge_settings_read(section, problem);
}

static void
discard_bridge(void *settings)
{
    bridge_settings_free(settings);
}

static const char *
check_limit(const struct section_plan *plan)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < plan->sections.count; i++)
        count += plan->at[i].module == &bridge_module;
    return count <= BRIDGES_MAX
               ? NULL
               : "a broker has at most 256 bridges; let the other brokers connect to this one";
}

static void *
apply_bridge(struct server *s, void *running, void *settings)
{
    struct bridge *b = running ? running : bridge_new(s, settings);
    if (running)
        bridge_change(b, settings);
    else
        list_push_back(&s->bridges->all, &b->link);
    position_note_start(s, bridge_as_owner(b));
    return b;
}

static void
remove_bridge(struct server *s, void *running)
{
    struct bridge *b = running;
    if (b->is_running)
        bridge_publish_state(s, str_of(bridge_name(b)), STR(""));
    bridge_free(b);
}

static void
settle_bridges(struct server *s)
{
    s->sections->on_orphan = on_orphan;
    fix_beginnings(s);
}

const struct section_module bridge_module = {"bridge",       prepare_bridge,
                                             discard_bridge, apply_bridge,
                                             remove_bridge,  settle_bridges,
                                             check_limit,    .reads_files = true,
                                             .rank = 1,      .list_routes = bridge_list_routes};

void
bridges_open(struct server *s)
{
    s->bridges       = mem_new(sizeof *s->bridges);
    s->bridges->hook = (struct lifecycle_hook){.ctx             = s,
                                               .on_caught_up    = fix_beginnings,
                                               .on_past_arrived = fix_beginnings,
                                               .is_idle         = is_idle};
    list_init(&s->bridges->all);
    server_add_hook(s, &s->bridges->hook);
}

void
bridges_free(struct server *s)
{
    LIST_EACH(node, &s->bridges->all)
    {
        bridge_free(BRIDGE_OF(node));
    }
    list_remove(&s->bridges->hook.link);
    mem_free(s->bridges);
    s->bridges = NULL;
}

void
bridges_on_session_ready(struct server *s, uint64_t session)
{
    LIST_EACH(node, &s->bridges->all)
    {
        struct bridge *b = BRIDGE_OF(node);
        if (session == b->backlog.reader || session == b->backlog.counter ||
            session == b->refusals.scout) {
            bridge_work(b);
            return;
        }
    }
}
