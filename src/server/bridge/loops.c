/* loops.c - finds rules that would send a message in a circle.
 *
 * A rule carries messages between two places: this broker, and the far side of its bridge.  Bridges
 * with a common address have the same far side, which may also be this broker itself.  The search
 * follows the topics of each rule through all rules that would take them further, and reports
 * a loop if they reach the first rule again, and are still travelling after HOPS_MAX rules.
 *
 * A bridge never sends a message straight back, so `out = a/#` with `in = a/#` is no loop.  Loops
 * through the files of other brokers cannot be seen here; trails end those (front/mqtt/trail.h). */
#include "server/bridge/settings.h"

#include "core/topics/filter_cover.h"
#include "server/config/config.h"

/* The search gives up after STEPS_MAX rules, so that a reload cannot stall the broker. */
enum { HOPS_MAX = 9, STEPS_MAX = 200000 };

enum { HERE = BRIDGES_MAX };

struct hop {
    uint32_t bridge, rule;
    bool     is_out;
};

struct search {
    struct bridge_settings *const *bridge;
    uint32_t                       count, steps;
    uint32_t   far_side[BRIDGES_MAX]; /* HERE, or the first bridge with that far side */
    struct hop path[HOPS_MAX];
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

static const struct bridge_rules *
rules_of(const struct search *s, struct hop hop)
{
    return hop.is_out ? &s->bridge[hop.bridge]->out : &s->bridge[hop.bridge]->in;
}

static bool
may_follow(const struct search *s, struct hop last, struct hop next)
{
    uint32_t arrives_at  = last.is_out ? s->far_side[last.bridge] : HERE;
    uint32_t leaves_from = next.is_out ? HERE : s->far_side[next.bridge];
    return arrives_at == leaves_from && (last.bridge != next.bridge || last.is_out == next.is_out);
}

/* Returns after how many hops the complete path reaches its first rule again, or 0. */
static uint32_t
find_cycle(const struct search *s)
{
    for (uint32_t i = 1; i < HOPS_MAX; i++)
        if (rules_of(s, s->path[i]) == rules_of(s, s->path[0]) &&
            s->path[i].rule == s->path[0].rule)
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
    for (uint32_t i = 0; i < 2 * s->count && found == 0 && s->steps < STEPS_MAX; i++) {
        struct hop                 next  = {.bridge = i / 2, .is_out = i % 2};
        const struct bridge_rules *rules = rules_of(s, next);
        if (!may_follow(s, s->path[length - 1], next))
            continue;
        for (; next.rule < rules->count && found == 0; next.rule++, s->steps++) {
            const struct bridge_rule *rule = &rules->at[next.rule];
            if (!bridge_rule_map_filter(rule, filter, &mapped))
                continue;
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
    config_section_refuse(s->bridge[s->path[0].bridge]->section, NULL, problem,
                          "messages would loop through");
    for (const struct hop *hop = s->path; hop < s->path + length; hop++) {
        const struct bridge_rule *rule = &rules_of(s, *hop)->at[hop->rule];
        buf_sayf(problem, "%s '%s = %.*s -> %.*s' of \"%s\"%s", hop > s->path ? " and" : "",
                 hop->is_out ? "out" : "in", STR_ARG(rule->from), STR_ARG(rule->to),
                 s->bridge[hop->bridge]->section->name,
                 s->far_side[hop->bridge] == HERE ? ", whose url is this broker" : "");
    }
    buf_sayf(problem, "; narrow or rename a filter, or put both directions into one bridge");
    return ERR_INVALID;
}

enum err
bridge_check_loops(struct bridge_settings *const *all, uint32_t count, const struct config *config,
                   struct buf *problem)
{
    struct search s = {.bridge = all, .count = count};
    for (uint32_t i = 0; i < count; i++)
        s.far_side[i] = find_far_side(&s, i, config);
    for (uint32_t i = 0; i < 2 * count; i++) {
        s.path[0] = (struct hop){.bridge = i / 2, .is_out = i % 2 == 0};
        for (const struct bridge_rules *rules = rules_of(&s, s.path[0]);
             s.path[0].rule < rules->count; s.path[0].rule++) {
            uint32_t length = extend_path(&s, 1, rules->at[s.path[0].rule].to);
            if (length > 0)
                return describe_loop(&s, length, problem);
        }
    }
    return ERR_OK;
}
