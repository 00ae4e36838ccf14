/* loops.c - finds rules that would send a message in a circle.
 *
 * A rule carries messages between two places: this broker, and the far side of its bridge.  Bridges
 * with a common address have the same far side, which may also be this broker itself.  The search
 * follows the topics of each rule through all rules that would take them further, and reports
 * a loop if they reach the first rule again, and are still travelling after HOPS_MAX rules.
 *
 * A rule of a republish section carries messages from this broker to itself.
 *
 * A bridge never sends a message straight back, so `out = a/#` with `in = a/#` is no loop.  Loops
 * through the files of other brokers cannot be seen here; trails end those (front/mqtt/trail.h). */
#include "base/mem.h"
#include "core/topics/filter_cover.h"
#include "server/config/config.h"
#include "server/sections/reconciler.h"

/* The search gives up after STEPS_MAX rules, so that a reload cannot stall the broker. */
enum { HOPS_MAX = 9, STEPS_MAX = 200000 };

struct hop {
    const struct section_route *route;
    uint32_t                    rule;
};

struct search {
    struct section_route *route;
    uint32_t              count, steps;
    struct hop            path[HOPS_MAX];
};

static bool
may_follow(const struct section_route *last, const struct section_route *next)
{
    return last->to == next->from && (last->section != next->section || last == next);
}

/* Returns after how many hops the complete path reaches its first rule again, or 0. */
static uint32_t
find_cycle(const struct search *s)
{
    for (uint32_t i = 1; i < HOPS_MAX; i++)
        if (s->path[i].route == s->path[0].route && s->path[i].rule == s->path[0].rule)
            return i;
    return 0;
}

/* `filter` has the topics that the first `length` hops of the path deliver.  Returns the length of
 * a loop that begins with these hops, or 0. */
static uint32_t
extend_path(struct search *s, uint32_t length, struct str filter)
{
    uint32_t   found = 0;
    struct buf mapped;
    buf_init(&mapped, 0);
    for (uint32_t i = 0; i < s->count && found == 0 && s->steps < STEPS_MAX; i++) {
        struct hop                 next  = {.route = &s->route[i]};
        const struct bridge_rules *rules = &next.route->rules;
        if (!may_follow(s->path[length - 1].route, next.route))
            continue;
        for (; next.rule < rules->count && found == 0; next.rule++, s->steps++) {
            const struct bridge_rule *rule = &rules->at[next.rule];
            if (!bridge_rule_map_filter(rule, filter, &mapped))
                continue;
            bridge_rule_add_levels(&mapped, next.route->level_count);
            s->path[length] = next;
            found           = length + 1 < HOPS_MAX ? extend_path(s, length + 1, buf_str(&mapped))
                                                    : find_cycle(s);
            if (filter_covers(rule->from, filter)) /* nothing is left for the later rules */
                break;
        }
    }
    buf_fini(&mapped);
    return found;
}

static enum err
describe_loop(const struct search *s, uint32_t length, struct buf *problem)
{
    bool has_bridge = false;
    config_section_refuse(s->path[0].route->section, NULL, problem, "messages would loop through");
    for (const struct hop *hop = s->path; hop < s->path + length; hop++) {
        const struct section_route *r    = hop->route;
        const struct bridge_rule   *rule = &r->rules.at[hop->rule];
        buf_sayf(problem, "%s '%s = %.*s -> %.*s' of \"%s\"%s", hop > s->path ? " and" : "",
                 r->option, STR_ARG(rule->from), STR_ARG(rule->to), r->section->name,
                 r->is_bridge && r->from == r->to ? ", whose url is this broker" : "");
        has_bridge |= r->is_bridge;
    }
    buf_sayf(problem, "; narrow or rename a filter%s",
             has_bridge ? ", or put both directions into one bridge" : "");
    return ERR_INVALID;
}

static enum err
search_routes(struct search *s, uint32_t first, struct buf *problem)
{
    for (const struct section_route *r = s->route + first; r < s->route + s->count; r++)
        for (s->path[0] = (struct hop){r, 0}; s->path[0].rule < r->rules.count; s->path[0].rule++) {
            struct buf targets = {0};
            CHECK(buf_add(&targets, r->rules.at[s->path[0].rule].to) == ERR_OK);
            bridge_rule_add_levels(&targets, r->level_count);
            uint32_t length = extend_path(s, 1, buf_str(&targets));
            buf_fini(&targets);
            if (length > 0)
                return describe_loop(s, length, problem);
        }
    return ERR_OK;
}

enum err
section_plan_check_loops(const struct section_plan *plan, uint32_t first,
                         const struct config *config, struct buf *problem)
{
    struct search s = {.route = mem_new((2 * (size_t)plan->sections.count + 1) * sizeof *s.route)};
    uint32_t      first_route = 0;
    for (uint32_t i = 0; i < plan->sections.count; i++) {
        first_route = i == first ? s.count : first_route;
        if (plan->at[i].module->list_routes)
            s.count += plan->at[i].module->list_routes(plan, i, config, s.route + s.count);
    }
    enum err e = search_routes(&s, first_route, problem);
    for (uint32_t i = 0; i < s.count; i++)
        mem_free(s.route[i].rules.at);
    mem_free(s.route);
    return e;
}
