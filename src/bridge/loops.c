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
#include "bridge/settings.h"

#include "base/mem.h"
#include "core/topics/filter_cover.h"
#include "server/config/config.h"
#include "server/sections/reconciler.h"

/* The search gives up after STEPS_MAX rules, so that a reload cannot stall the broker. */
enum { HOPS_MAX = 9, STEPS_MAX = 200000 };

enum { HERE = BRIDGES_MAX };

/* The rules of one section that lead from one place to another.  A place is HERE, or the first
 * bridge with that far side. */
struct route {
    const struct config_section *section;
    const char                  *option;
    struct bridge_rules          rules;
    uint32_t                     from, to;
    uint32_t                     level_count; /* the lines `level` of a republish section */
};

struct hop {
    const struct route *route;
    uint32_t            rule;
};

struct search {
    const struct bridge_settings *bridge[BRIDGES_MAX];
    uint32_t                      far_side[BRIDGES_MAX];
    struct route                 *route;
    uint32_t                      count, steps;
    struct hop                    path[HOPS_MAX];
};

static bool
is_loopback_name(const char *host)
{
    return str_eq_nocase(str_of(host), STR("localhost")) || strcmp(host, "127.0.0.1") == 0 ||
           strcmp(host, "::1") == 0;
}

static bool
has_address(const struct bridge_settings *bridge, const char *host, uint16_t port)
{
    for (const struct bridge_url *url = bridge->url; url < bridge->url + bridge->url_count; url++)
        if (url->port == port && (str_eq_nocase(str_of(url->host), str_of(host)) ||
                                  (is_loopback_name(url->host) && is_loopback_name(host))))
            return true;
    return false;
}

static uint32_t
find_far_side(const struct search *s, uint32_t index, const struct config *config)
{
    const struct bridge_settings *bridge = s->bridge[index];
    if (has_address(bridge, config->host, config->port))
        return HERE;
    for (uint32_t other = 0; other < index; other++)
        for (uint32_t i = 0; i < bridge->url_count; i++)
            if (has_address(s->bridge[other], bridge->url[i].host, bridge->url[i].port))
                return s->far_side[other];
    return index;
}

static bool
may_follow(const struct route *last, const struct route *next)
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
        const struct route       *r         = hop->route;
        const struct bridge_rule *rule      = &r->rules.at[hop->rule];
        bool                      is_bridge = strcmp(r->section->kind, "bridge") == 0;
        buf_sayf(problem, "%s '%s = %.*s -> %.*s' of \"%s\"%s", hop > s->path ? " and" : "",
                 r->option, STR_ARG(rule->from), STR_ARG(rule->to), r->section->name,
                 is_bridge && r->from == r->to ? ", whose url is this broker" : "");
        has_bridge |= is_bridge;
    }
    buf_sayf(problem, "; narrow or rename a filter%s",
             has_bridge ? ", or put both directions into one bridge" : "");
    return ERR_INVALID;
}

/* The caller frees the route's rules. */
static struct route
read_republish_route(const struct config_section *section)
{
    struct route r = {section, "topic", {mem_new(section->setting_count * sizeof *r.rules.at), 0},
                      HERE,    HERE,    0};
    for (uint32_t i = 0; i < section->setting_count; i++)
        r.level_count += strcmp(section->setting[i].name, "level") == 0;
    for (uint32_t i = 0; i < section->setting_count; i++)
        if (strcmp(section->setting[i].name, r.option) == 0)
            CHECK(!bridge_rule_parse(str_of(section->setting[i].value),
                                     &r.rules.at[r.rules.count++]));
    return r;
}

static enum err
search_routes(struct search *s, uint32_t first, struct buf *problem)
{
    for (const struct route *r = s->route + first; r < s->route + s->count; r++)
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
    uint32_t      bridge_count = 0, first_route = 0;
    for (uint32_t i = 0; i < plan->sections.count; i++) {
        first_route = i == first ? s.count : first_route;
        if (plan->at[i].module == &republish_module)
            s.route[s.count++] = read_republish_route(plan->sections.at[i]);
        if (plan->at[i].module != &bridge_module)
            continue;
        const struct bridge_settings *b = s.bridge[bridge_count] = plan->at[i].prepared;
        uint32_t                      far_side = find_far_side(&s, bridge_count, config);
        s.far_side[bridge_count++]             = far_side;
        s.route[s.count++] = (struct route){b->section, "out", b->out, HERE, far_side, 0};
        s.route[s.count++] = (struct route){b->section, "in", b->in, far_side, HERE, 0};
    }
    enum err e = search_routes(&s, first_route, problem);
    for (uint32_t i = 2 * bridge_count; i < s.count; i++) /* the bridges come first in a plan */
        mem_free(s.route[i].rules.at);
    mem_free(s.route);
    return e;
}
