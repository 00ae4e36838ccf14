/* net.c - the faults of the network. */
#include "sim/whole/world_private.h"

#include "sim/whole/os/tcp.h"

void
net_cut(uint32_t from, uint32_t to)
{
    if (from == to || tcp_route(from, to)->is_cut)
        return;
    tcp_route(from, to)->is_cut = true;
    incident_begin(INCIDENT_CUT, from, to, 0);
}

void
net_heal(uint32_t from, uint32_t to)
{
    tcp_route(from, to)->is_cut = false;
    incident_end(INCIDENT_CUT, from, to);
}

/* Sites of brokers that have never run are left out, which keeps the record short. */
static bool
is_in_use(uint32_t site)
{
    return site < world_config()->brokers || machine_start_count(site) > 0;
}

void
net_isolate(uint32_t brokers)
{
    for (uint32_t a = 0; a < WORLD_BROKERS_MAX; a++)
        for (uint32_t b = 0; b < WORLD_BROKERS_MAX; b++)
            if ((brokers >> a & 1) != (brokers >> b & 1) && is_in_use(a) && is_in_use(b))
                net_cut(a, b);
}

void
net_heal_all(void)
{
    for (uint32_t a = 0; a <= SITE_OUTSIDE; a++)
        for (uint32_t b = 0; b <= SITE_OUTSIDE; b++) {
            net_heal(a, b);
            net_delay(a, b, 0);
            tcp_route(a, b)->damages_next = false;
        }
}

void
net_delay(uint32_t from, uint32_t to, uint32_t ms)
{
    tcp_route(from, to)->delay_ms         = ms;
    tcp_route(from, to)->flight_bytes_max = 0;
    incident_end(INCIDENT_DELAY, from, to);
    if (ms > 0)
        incident_begin(INCIDENT_DELAY, from, to, ms);
}

void
net_narrow(uint32_t from, uint32_t to, uint32_t bytes_per_s)
{
    const uint32_t round_trip_ms = 50;
    net_delay(from, to, round_trip_ms);
    tcp_route(from, to)->flight_bytes_max = bytes_per_s / (1000 / round_trip_ms);
}

void
net_reset(uint32_t a, uint32_t b)
{
    incident_begin(INCIDENT_RESET, a, b, 0);
    tcp_reset_between(a, b);
}

void
net_damage(uint32_t from, uint32_t to)
{
    tcp_route(from, to)->damages_next = true;
}
