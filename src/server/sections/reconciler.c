#include "server/sections/reconciler.h"

#include "base/mem.h"
#include "front/connectors.h"
#include "server/sections/announcements.h"
#include "server/sections/shared.h"
#include "server/config/config_advice.h"
#include "server/server_private.h"
#include "front/take.h"

enum { MEMBERS_LOOK_MS = 1000, KINDS_MAX = 8, PLAN_STEP = 128 };

struct reconciler {
    const struct section_module *modules[KINDS_MAX + 1]; /* by rank; ends with NULL */
    struct section_plan          current, next;
    struct list                  broken;
    struct loop_timer            timer;
    bool                         has_shared_news;
    const char                  *obstacle; /* shared_obstacle() of the current plan */
};

struct broken_section {
    struct list            link;
    struct connector       connector;
    struct config_section *section;
    char                  *problem;
    struct wall            since;
    bool                   is_confirmed; /* by the plan that is being made */
};

#define BROKEN_OF(node) LIST_OF(node, struct broken_section, link)

static bool
has_same_name(const struct config_section *a, const struct config_section *b)
{
    return b && a->kind == b->kind && strcmp(a->name, b->name) == 0;
}

/* ---- broken sections ---- */

static void
report_broken(void *ctx, struct connector_report *report)
{
    const struct broken_section *b = ctx;
    *report                        = (struct connector_report){.kind            = b->section->kind,
                                                               .name            = b->section->name,
                                                               .target          = "",
                                                               .broker          = STR(""),
                                                               .state           = CONNECTOR_DOWN,
                                                               .last_error      = b->problem,
                                                               .last_error_time = b->since};
}

static struct broken_section *
find_broken(const struct server *s, const struct config_section *section)
{
    LIST_EACH(node, &s->reconciler->broken)
    {
        if (has_same_name(BROKEN_OF(node)->section, section))
            return BROKEN_OF(node);
    }
    return NULL;
}

const char *
reconciler_problem(const struct server *s, const struct config_section *section)
{
    const struct broken_section *b = find_broken(s, section);
    return b ? b->problem : NULL;
}

static void
note_broken(struct server *s, struct config_section *section, struct str problem)
{
    struct broken_section *b = find_broken(s, section);
    if (!b || !str_eq(problem, str_of(b->problem))) {
        b  = mem_new(sizeof *b);
        *b = (struct broken_section){.connector = {.report = report_broken, .ctx = b},
                                     .section   = config_section_hold(section),
                                     .problem   = config_copy_text(problem),
                                     .since     = server_wall(s)};
        list_push_back(&s->reconciler->broken, &b->link);
        server_add_connector(s, &b->connector);
        tracef(TRACE_WARN, "%s %s: this shared section is broken: %s", section->kind, section->name,
               b->problem);
    }
    b->is_confirmed = true;
}

static void
forget_unconfirmed(struct reconciler *r)
{
    LIST_EACH(node, &r->broken)
    {
        struct broken_section *b = BROKEN_OF(node);
        if (b->is_confirmed) {
            b->is_confirmed = false;
            continue;
        }
        list_remove(node);
        server_remove_connector(&b->connector);
        config_section_drop(b->section);
        mem_free(b->problem);
        mem_free(b);
    }
}

/* ---- making a plan ---- */

static uint64_t
hash_name(const struct config_section *section)
{
    return 3 * hash64(str_of(section->kind)) + hash64(str_of(section->name));
}

static struct planned_section *
find_planned(const struct section_plan *plan, const struct config_section *section)
{
    uintptr_t number = (uintptr_t)map_get(&plan->by_name, hash_name(section));
    return number > 0 ? &plan->at[number - 1] : NULL;
}

static void
extend_plan(struct section_plan *plan, struct config_section *section, struct planned_section p)
{
    if (plan->sections.count % PLAN_STEP == 0)
        plan->at = mem_resize(plan->at, (plan->sections.count + PLAN_STEP) * sizeof p);
    plan->at[plan->sections.count] = p;
    config_sections_append(&plan->sections, section);
    map_add(&plan->by_name, hash_name(section), (void *)(uintptr_t)plan->sections.count);
}

static void
shorten_plan(struct section_plan *plan, uint32_t count)
{
    while (plan->sections.count > count) {
        map_remove(&plan->by_name, hash_name(plan->sections.at[plan->sections.count - 1]),
                   (void *)(uintptr_t)plan->sections.count);
        const struct planned_section *p = &plan->at[--plan->sections.count];
        if (p->is_new)
            p->module->discard(p->prepared);
        config_section_drop(plan->sections.at[plan->sections.count]);
    }
}

static void
free_plan(struct section_plan *plan)
{
    shorten_plan(plan, 0);
    config_sections_free(&plan->sections);
    map_fini(&plan->by_name);
    mem_free(plan->at);
    *plan = (struct section_plan){0};
}

static enum err
plan_section(struct server *s, const struct section_module *module, struct config_section *section,
             bool is_reload, struct buf *problem)
{
    struct section_plan          *current = &s->reconciler->current, *plan = &s->reconciler->next;
    const struct planned_section *old = find_planned(current, section);
    struct planned_section        p   = old ? *old : (struct planned_section){.module = module};
    p.is_new                          = !old || (module->reads_files && is_reload) ||
               !config_section_is_same(current->sections.at[old - current->at], section);
    if (p.is_new)
        p.prepared = module->prepare(s, section, problem);
    if (!p.prepared)
        return ERR_INVALID;
    extend_plan(plan, section, p);
    const char *excess = module->check_limits ? module->check_limits(plan) : NULL;
    return excess ? config_section_refuse(section, NULL, problem, "%s", excess) : ERR_OK;
}

enum err
reconciler_prepare(struct server *s, struct buf *problem)
{
    struct config_section *section;
    free_plan(&s->reconciler->next);
    for (const struct section_module *const *m = s->reconciler->modules; *m; m++)
        for (uint32_t at = 0;
             (section = config_sections_next(&s->config->sections, (*m)->kind, &at));)
            if (plan_section(s, *m, section, true, problem) != ERR_OK)
                return ERR_INVALID;
    enum err e = ERR_OK;
    for (const struct section_module *const *m = s->reconciler->modules; *m && e == ERR_OK; m++) {
        struct config_sections built_in = {0};
        e = (*m)->add_built_in ? (*m)->add_built_in(s, &built_in, problem) : ERR_OK;
        if (built_in.count > 0)
            e = plan_section(s, *m, built_in.at[0], true, problem);
        config_sections_free(&built_in);
    }
    return e != ERR_OK ? e : section_plan_check_loops(&s->reconciler->next, 0, s->config, problem);
}

/* Begins a plan with the running sections of the file, except for `left_out`, which may be NULL. */
static void
plan_running_file(struct reconciler *r, const struct config_section *left_out)
{
    free_plan(&r->next);
    for (uint32_t i = 0; i < r->current.sections.count - r->current.shared_count; i++)
        if (!has_same_name(r->current.sections.at[i], left_out))
            extend_plan(&r->next, r->current.sections.at[i], r->current.at[i]);
}

/* Sections that are running together have no loop. */
static bool
has_new_route(const struct section_plan *plan)
{
    for (uint32_t i = 0; i < plan->sections.count; i++)
        if (plan->at[i].is_new && plan->at[i].module->list_routes)
            return true;
    return false;
}

/* A layer passes only sections of its own kinds. */
static const struct section_module *
find_module(const struct server *s, const struct config_section *section)
{
    const struct section_module *const *m = s->reconciler->modules;
    while (strcmp((*m)->kind, section->kind) != 0)
        m++;
    return *m;
}

/* Leaves the plan as it is if the section cannot run. */
static enum err
plan_shared(struct server *s, struct config_section *section, bool is_reload, struct buf *problem)
{
    const struct section_module *module = find_module(s, section);
    struct section_plan         *plan   = &s->reconciler->next;
    uint32_t                     index  = plan->sections.count;
    if (plan->shared_count == SHARED_MAX)
        return config_section_refuse(section, NULL, problem, SHARED_TOO_MANY);
    for (const struct section_option *o = module->options; o->name; o++)
        if (o->kind == SECTION_FILE && config_section_setting(section, o->name))
            return config_section_refuse(section, o->name, problem,
                                         "a shared section names no file: remove this option, or "
                                         "keep the section in the brokers' files");
    enum err e = plan_section(s, module, section, is_reload, problem);
    if (e == ERR_OK && module->list_routes && has_new_route(plan))
        e = section_plan_check_loops(plan, index, s->config, problem);
    if (e != ERR_OK)
        shorten_plan(plan, index);
    plan->shared_count += e == ERR_OK;
    return e;
}

struct planning {
    struct server               *server;
    const struct config_section *tried; /* NULL if the plan will be applied */
    bool                         is_reload;
};

static void
plan_record(void *ctx, struct config_section *section, struct buf *problem)
{
    const struct planning *p = ctx;
    struct server         *s = p->server;
    if (has_same_name(section, p->tried) || find_planned(&s->reconciler->next, section))
        return;
    if (problem->n == 0 && shared_obstacle(s))
        buf_sayf(problem, "%s", shared_obstacle(s));
    if ((problem->n > 0 || plan_shared(s, section, p->is_reload, problem) != ERR_OK) && !p->tried)
        note_broken(s, section, buf_str(problem));
}

enum err
reconciler_try(struct server *s, struct config_section *section, struct buf *problem)
{
    const struct section_module *module = find_module(s, section);
    const char *taken = module->check_shared_name ? module->check_shared_name(section->name) : NULL;
    if (taken)
        return config_section_refuse(section, NULL, problem, "%s", taken);
    plan_running_file(s->reconciler, section);
    LAYERS_EACH (l, s, visit_shared_sections)
        l->visit_shared_sections(s, plan_record, &(struct planning){s, .tried = section});
    enum err e = plan_shared(s, section, false, problem);
    free_plan(&s->reconciler->next);
    return e;
}

/* ---- applying a plan ---- */

/* Without the cluster key, the members decide whether shared sections run. */
static void
watch_members(struct server *s)
{
    if (s->config->shared_sections && !config_demands_key(s->config))
        server_timer(s, &s->reconciler->timer, mono_after(server_now(s), MEMBERS_LOOK_MS));
}

static void
apply_plan(struct server *s, bool is_reload)
{
    if (s->config->shared_sections)
        LAYERS_EACH (l, s, visit_shared_sections)
            l->visit_shared_sections(s, plan_record, &(struct planning){s, .is_reload = is_reload});
    forget_unconfirmed(s->reconciler);
    s->reconciler->has_shared_news = false;
    s->reconciler->obstacle        = shared_obstacle(s);
    watch_members(s);

    struct section_plan *plan = &s->reconciler->current, old = *plan;
    *plan               = s->reconciler->next;
    s->reconciler->next = (struct section_plan){0};
    for (uint32_t i = 0; i < old.sections.count; i++)
        if (!find_planned(plan, old.sections.at[i]))
            old.at[i].module->remove(s, old.at[i].running);
    free_plan(&old);
    for (uint32_t i = 0; i < plan->sections.count; i++) {
        struct planned_section *p = &plan->at[i];
        if ((p->is_new || is_reload) && i >= plan->sections.count - plan->shared_count)
            config_advise_on_points(s->config, plan->sections.at[i]);
        if (p->is_new)
            p->running = p->module->apply(s, p->running, p->prepared);
        p->is_new = false;
    }
    for (const struct section_module *const *m = s->reconciler->modules; *m; m++)
        if ((*m)->settle)
            (*m)->settle(s);
    announcements_refresh(s);
}

void
reconciler_apply(struct server *s)
{
    apply_plan(s, true);
}

static void
on_timer(void *ctx)
{
    struct server *s = ctx;
    if (server_stop_phase(s) != STOP_NONE || !s->config->shared_sections)
        return;
    if (!s->reconciler->has_shared_news && s->reconciler->obstacle == shared_obstacle(s)) {
        watch_members(s);
        return;
    }
    plan_running_file(s->reconciler, NULL);
    apply_plan(s, false);
    loop_touch(s->loop);
}

void
reconciler_on_shared(struct server *s)
{
    s->reconciler->has_shared_news = true;
    server_timer(s, &s->reconciler->timer, server_now(s));
}

void
reconciler_open(struct server *s)
{
    s->reconciler        = mem_new(sizeof *s->reconciler);
    s->reconciler->timer = (struct loop_timer){.fire = on_timer, .ctx = s};
    list_init(&s->reconciler->broken);
    for (uint32_t rank = 0, count = 0; rank < KINDS_MAX; rank++)
        LAYERS_EACH (l, s, sections)
            for (const struct section_module *const *m = l->sections; *m; m++)
                if ((*m)->rank == rank)
                    s->reconciler->modules[count++] = *m;
}

void
reconciler_free(struct server *s)
{
    forget_unconfirmed(s->reconciler);
    free_plan(&s->reconciler->current);
    free_plan(&s->reconciler->next);
    mem_free(s->reconciler);
}

const struct config_sections *
server_sections(const struct server *s)
{
    return &s->reconciler->current.sections;
}

const char *
shared_obstacle(const struct server *s)
{
    const struct config *c = s->config;
    if (s->engine != &engine_embedded)
        return "the engine jetstream has no shared sections: write hooks into each broker's file";
    if (!c->shared_sections)
        return "this broker does not share sections: set shared-sections = yes in its file, and "
               "run 'hearsay reload'";
    if (!config_demands_key(c) && server_may_have_peers(s))
        return "anybody could pose as a broker of this cluster, so sections are not shared: set "
               "the same cluster-key at all brokers, without cluster-key-optional";
    return NULL;
}
