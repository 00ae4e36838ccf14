/* sim_names.c - brokers that move: names, and the addresses that they lead to.
 *
 * With sim_config.names, all brokers have the same port, and each has an address of its own, which
 * may change while the broker is down.  Its name leads to the new address.  Every ten seconds, a
 * broker looks up the names that it was given and those of members without a link.  Two brokers may
 * have the same name; it then leads to both. */
#include "base/check.h"
#include "core/log/batch.h"
#include "sim/sim_part.h"

#include <stdio.h>
#include <string.h>

enum { NAMES_MS = 10000, NAMES_PORT = 3000 };

struct addr
names_addr(uint32_t number)
{
    /* Later ones are now above, now below the earlier ones: priority is the address. */
    return (struct addr){
        .family = 4,
        .ip     = {10, (uint8_t)(number * 7 % 3), (uint8_t)(number >> 8), (uint8_t)number},
        .port   = NAMES_PORT};
}

void
names_start(struct sim *s, uint32_t i)
{
    if (s->config.names)
        event_new(s, EVENT_NAMES, i, NAMES_MS);
}

static void
look_up(struct sim *s, uint32_t i, struct str name)
{
    for (uint32_t k = 0; k < s->config.brokers; k++)
        if (str_eq(str_of(s->node[k].name), name))
            node_step(
                s, i,
                &(struct fact){.kind = FACT_SEED,
                               .seed = {.addr = s->node[k].addr, .host = str_of(s->node[k].name)}});
}

void
names_event(struct sim *s, uint32_t i)
{
    const struct sim_node *n = &s->node[i];
    char                   lost[MEMBERS_MAX][sizeof n->name];
    uint32_t               count = 0;
    for (uint32_t slot = 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(broker_roster(n->broker), (uint8_t)slot);
        if (m && !m->linked && m->host_bytes < sizeof n->name)
            snprintf(lost[count++], sizeof n->name, "%.*s", STR_ARG(roster_host(m)));
    }
    while (count > 0)
        look_up(s, i, str_of(lost[--count]));
    for (uint32_t k = 0; k < s->config.brokers; k++)
        if (n->joins[k])
            look_up(s, i, str_of(s->node[k].name));
    event_new(s, EVENT_NAMES, i, NAMES_MS);
}

static void
set_addr(struct sim *s, uint32_t i, struct addr addr)
{
    char text[ADDR_TEXT_BYTES];
    CHECK(s->config.names && !s->node[i].broker);
    s->node[i].addr = addr;
    addr_text(&addr, text);
    sim_tell(s, "%s is at %s from now on", s->node[i].host, text);
}

static bool
is_free(const struct sim *s, const struct addr *addr)
{
    for (uint32_t k = 0; k < s->config.brokers; k++)
        if (addr_cmp(&s->node[k].addr, addr) == 0)
            return false;
    return true;
}

void
sim_readdress(struct sim *s, uint32_t i, bool again)
{
    for (uint32_t number = 1; again && number <= s->addresses; number++) {
        struct addr addr = names_addr(number);
        if (is_free(s, &addr)) {
            set_addr(s, i, addr);
            return;
        }
    }
    set_addr(s, i, names_addr(++s->addresses));
}

void
sim_swap_addresses(struct sim *s, uint32_t i, uint32_t j)
{
    struct addr was = s->node[i].addr;
    set_addr(s, i, s->node[j].addr);
    set_addr(s, j, was);
}

void
sim_name_like(struct sim *s, uint32_t i, uint32_t j)
{
    memcpy(s->node[i].name, s->node[j].name, sizeof s->node[i].name);
    sim_tell(s, "%s has the name of %s", s->node[i].host, s->node[j].host);
}
