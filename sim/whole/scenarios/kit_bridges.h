/* kit_bridges.h - a site with the bridge "up" to a hub, for the scenarios about bridges. */
#ifndef SIM_WHOLE_SCENARIOS_KIT_BRIDGES_H
#define SIM_WHOLE_SCENARIOS_KIT_BRIDGES_H

#include "sim/whole/scenarios/kit.h"

#define STATE "$SYS/broker/connection/up/state"

/* The site is A, or A and B.  Every other broker is a cluster of its own. */
enum { HUB = C };

static inline void
open_site(uint32_t brokers)
{
    open_cluster(brokers, false);
    for (uint32_t other = brokers; other <= E; other++)
        machine_set_option(other, "join", NULL);
}

/* With `lines` NULL, the broker has no bridge. */
static inline void
set_bridge(uint32_t at, uint32_t to, const char *lines)
{
    const char *url = text_of("mqtt://%s:%d", machine_name(to), WORLD_PORT);
    machine_set_sections(at, lines ? text_of("[bridge \"up\"]\nurl = %s\n%s\n", url, lines) : "");
}

/* Reading a broker's file is slow, so this looks less often than expect_within(). */
#define expect_soon(actual, expected)                                                              \
    do {                                                                                           \
        for (int try_ = 0; try_ < 240 && !is_text(actual, expected); try_++)                       \
            world_run_for(500);                                                                    \
        expect_text(actual, expected);                                                             \
    } while (0)

static inline void
start_site_and_hub(uint32_t brokers, const char *lines)
{
    open_site(brokers);
    for (uint32_t i = 0; i < brokers; i++)
        set_bridge(i, HUB, lines);
    start_cluster(brokers);
    start_broker(HUB);
    world_run_for(10000);
    expect_soon(retained(A, STATE), "1");
}

static inline void
post(uint32_t broker, const char *topic, const char *body)
{
    hang_up(expect_http(201, broker, text_of("POST /topics/%s", topic), body));
}

static inline const char *
report_of(uint32_t broker, const char *member)
{
    struct request *r     = expect_http(200, broker, "GET /cluster", "");
    const char     *value = member_of(r, text_of("connectors.0.%s", member));
    hang_up(r);
    return value;
}

static inline uint32_t
find_runner(void)
{
    uint32_t runner = is_text(report_of(A, "state"), "up") ? A : B;
    expect_text(report_of(runner, "state"), "up");
    expect_text(report_of(A + B - runner, "state"), "standby");
    return runner;
}

#endif
