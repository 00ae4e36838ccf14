/* far_sides.c - tells the search for loops (server/sections/loops.c) where each bridge leads. */
#include "base/mem.h"
#include "bridge/bridges.h"
#include "bridge/settings.h"
#include "server/config/config.h"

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

/* Returns the first bridge that has an address in common with this one, which may be itself. */
static uint32_t
find_first_alike(const struct section_plan *plan, uint32_t index)
{
    const struct bridge_settings *bridge = plan->at[index].prepared;
    for (uint32_t other = 0; other < index; other++)
        for (uint32_t i = 0; plan->at[other].module == &bridge_module && i < bridge->url_count; i++)
            if (has_address(plan->at[other].prepared, bridge->url[i].host, bridge->url[i].port))
                return other;
    return index;
}

static uint32_t
find_far_side(const struct section_plan *plan, uint32_t index, const struct config *config)
{
    while (!has_address(plan->at[index].prepared, config->host, config->port)) {
        uint32_t first = find_first_alike(plan, index);
        if (first == index)
            return index;
        index = first;
    }
    return ROUTE_HERE;
}

static struct bridge_rules
copy_rules(struct bridge_rules rules)
{
    struct bridge_rules copy = {mem_new((rules.count + 1) * sizeof *rules.at), rules.count};
    for (uint32_t i = 0; i < rules.count; i++)
        copy.at[i] = rules.at[i];
    return copy;
}

uint32_t
bridge_list_routes(const struct section_plan *plan, uint32_t index, const struct config *config,
                   struct section_route route[2])
{
    const struct bridge_settings *b        = plan->at[index].prepared;
    uint32_t                      far_side = find_far_side(plan, index, config);
    route[0] = (struct section_route){b->section, "out",    copy_rules(b->out),
                                      ROUTE_HERE, far_side, .is_bridge = true};
    route[1] = (struct section_route){b->section, "in",       copy_rules(b->in),
                                      far_side,   ROUTE_HERE, .is_bridge = true};
    return 2;
}
