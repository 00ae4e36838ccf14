#include "server/bridge/bridges.h"

#include "base/mem.h"
#include "front/cluster_id.h"
#include "server/bridge/bridge.h"
#include "server/sections/sections.h"

struct bridges {
    struct list             all;
    struct bridge_settings *checked[BRIDGES_MAX];
    uint32_t                checked_count;
    struct lifecycle_hook   hook;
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

static void
drop_checked(struct bridges *all)
{
    while (all->checked_count > 0)
        bridge_settings_free(all->checked[--all->checked_count]);
}

enum err
bridges_check(struct server *s, struct buf *problem)
{
    if (!s->bridges) {
        s->bridges       = mem_new(sizeof *s->bridges);
        s->bridges->hook = (struct lifecycle_hook){.ctx             = s,
                                                   .on_caught_up    = fix_beginnings,
                                                   .on_past_arrived = fix_beginnings,
                                                   .is_idle         = is_idle};
        list_init(&s->bridges->all);
        server_add_hook(s, &s->bridges->hook);
    }
    struct bridges        *all = s->bridges;
    struct config_section *section;
    drop_checked(all);
    for (uint32_t at = 0; (section = config_sections_next(&s->config->sections, "bridge", &at));) {
        if (all->checked_count == BRIDGES_MAX)
            return config_section_refuse(
                section, NULL, problem,
                "a broker has at most %d bridges; let the other brokers connect to this one",
                BRIDGES_MAX);
        struct bridge_settings *settings = bridge_settings_read(section, problem);
        if (!settings)
            return ERR_INVALID;
        all->checked[all->checked_count++] = settings;
    }
    return bridge_check_loops(all->checked, all->checked_count, s->config, problem);
}

static struct bridge *
find_bridge(const struct bridges *all, const char *name)
{
    LIST_EACH(node, &all->all)
    {
        if (strcmp(bridge_name(BRIDGE_OF(node)), name) == 0)
            return BRIDGE_OF(node);
    }
    return NULL;
}

void
bridges_apply(struct server *s)
{
    struct bridges *all    = s->bridges;
    s->sections->on_orphan = on_orphan;
    LIST_EACH(node, &all->all)
    {
        struct bridge *b    = BRIDGE_OF(node);
        struct str     name = str_of(bridge_name(b));
        if (config_sections_find(&s->config->sections, "bridge", name))
            continue;
        if (b->is_running)
            bridge_publish_state(s, name, STR(""));
        bridge_free(b);
    }
    for (uint32_t i = 0; i < all->checked_count; i++) {
        struct bridge *b = find_bridge(all, all->checked[i]->section->name);
        if (b)
            bridge_change(b, all->checked[i]);
        else
            list_push_back(&all->all, &bridge_new(s, all->checked[i])->link);
    }
    all->checked_count = 0;
    LIST_EACH(node, &all->all)
    {
        position_note_start(s, bridge_as_owner(BRIDGE_OF(node)));
    }
    fix_beginnings(s);
}

void
bridges_free(struct server *s)
{
    if (!s->bridges)
        return;
    LIST_EACH(node, &s->bridges->all)
    {
        bridge_free(BRIDGE_OF(node));
    }
    drop_checked(s->bridges);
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
