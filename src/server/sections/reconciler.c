#include "server/sections/reconciler.h"

#include "base/mem.h"
#include "server/sections/announcements.h"
#include "server/server_private.h"

struct reconciler {
    struct section_plan current, next;
};

static const struct section_module *const modules[] = {&hook_module, &bridge_module, &alarm_module,
                                                       &republish_module, NULL};

static struct planned_section *
find_planned(const struct section_plan *plan, const struct config_section *section)
{
    for (uint32_t i = 0; i < plan->sections.count; i++)
        if (plan->sections.at[i]->kind == section->kind &&
            strcmp(plan->sections.at[i]->name, section->name) == 0)
            return &plan->at[i];
    return NULL;
}

static void
free_plan(struct section_plan *plan)
{
    for (uint32_t i = 0; i < plan->sections.count; i++)
        if (plan->at[i].is_new)
            plan->at[i].module->discard(plan->at[i].prepared);
    config_sections_free(&plan->sections);
    mem_free(plan->at);
    *plan = (struct section_plan){0};
}

static enum err
plan_section(struct server *s, const struct section_module *module, struct config_section *section,
             struct buf *problem)
{
    struct section_plan          *current = &s->reconciler->current, *plan = &s->reconciler->next;
    const struct planned_section *old = find_planned(current, section);
    struct planned_section        p   = old ? *old : (struct planned_section){.module = module};
    p.is_new                          = !old || module->reads_files ||
               !config_section_is_same(current->sections.at[old - current->at], section);
    if (p.is_new)
        p.prepared = module->prepare(s, section, problem);
    if (!p.prepared)
        return ERR_INVALID;
    plan->at                       = mem_resize(plan->at, (plan->sections.count + 1) * sizeof p);
    plan->at[plan->sections.count] = p;
    config_sections_append(&plan->sections, section);
    const char *excess = module->check_limits ? module->check_limits(plan) : NULL;
    return excess ? config_section_refuse(section, NULL, problem, "%s", excess) : ERR_OK;
}

enum err
reconciler_prepare(struct server *s, struct buf *problem)
{
    struct config_section *section;
    if (!s->reconciler)
        s->reconciler = mem_new(sizeof *s->reconciler);
    free_plan(&s->reconciler->next);
    for (const struct section_module *const *m = modules; *m; m++)
        for (uint32_t at = 0;
             (section = config_sections_next(&s->config->sections, (*m)->kind, &at));)
            if (plan_section(s, *m, section, problem) != ERR_OK)
                return ERR_INVALID;
    return section_plan_check_loops(&s->reconciler->next, 0, s->config, problem);
}

void
reconciler_apply(struct server *s)
{
    struct section_plan *plan = &s->reconciler->current, old = *plan;
    *plan               = s->reconciler->next;
    s->reconciler->next = (struct section_plan){0};
    for (uint32_t i = 0; i < old.sections.count; i++)
        if (!find_planned(plan, old.sections.at[i]))
            old.at[i].module->remove(s, old.at[i].running);
    free_plan(&old);
    for (uint32_t i = 0; i < plan->sections.count; i++) {
        struct planned_section *p = &plan->at[i];
        if (p->is_new)
            p->running = p->module->apply(s, p->running, p->prepared);
        p->is_new = false;
    }
    for (const struct section_module *const *m = modules; *m; m++)
        if ((*m)->settle)
            (*m)->settle(s);
    announcements_refresh(s);
}

void
reconciler_free(struct server *s)
{
    if (!s->reconciler)
        return;
    free_plan(&s->reconciler->current);
    free_plan(&s->reconciler->next);
    mem_free(s->reconciler);
}

const struct config_sections *
server_sections(const struct server *s)
{
    return &s->reconciler->current.sections;
}
