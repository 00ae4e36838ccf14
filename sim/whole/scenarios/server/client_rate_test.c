/* The options client-rate and client-byte-rate slow a client down, and drop nothing. */
#include "sim/whole/scenarios/kit.h"

#include <stdlib.h>

enum { SECOND_MS = 1000 };

static void
start_with_limit(const char *option, const char *value)
{
    open_cluster(1, false);
    machine_set_option(A, option, value);
    start_cluster(1);
}

static void
flood(struct actor *a, int count, int qos)
{
    for (int i = 0; i < count; i++)
        sends(a, "PUBLISH topic=t payload=%09d qos=%d", i, qos);
}

static long
accepted_count(void)
{
    return strtol(query(A, "SELECT count(*) FROM log WHERE topic = 't'"), NULL, 10);
}

SCENARIO(a_flood_is_slowed_down_and_others_are_not)
{
    start_with_limit("client-rate", "10");
    struct actor *loop = connects(A, "client=loop"), *lamp = connects(A, "client=lamp");
    acknowledges(loop, true);
    flood(loop, 100, 1);
    world_run_for(UINT64_C(4) * SECOND_MS);
    expect_that(accepted_count() >= 48 && accepted_count() <= 52);
    uint64_t began_ms = world_now_ms();
    publishes(lamp, "topic=other payload=on qos=1");
    expect_that(world_now_ms() - began_ms < 20);
    expect_within(UINT64_C(6) * SECOND_MS, accepted_count() == 100);
    expect_that(read_metric(A, "publishes_slowed_total") > 0);
}

SCENARIO(the_wait_does_not_count_against_the_keep_alive)
{
    start_with_limit("client-byte-rate", "10");
    struct actor *loop = connects(A, "client=loop keep_alive=2");
    flood(loop, 30, 0);
    sends(loop, "PINGREQ");
    uint64_t began_ms = world_now_ms();
    expect_within(UINT64_C(60) * SECOND_MS, *next_packet(loop) != '\0');
    receives(loop, "PINGRESP");
    expect_that(world_now_ms() - began_ms > UINT64_C(25) * SECOND_MS);
    disconnects(loop);
    expect_within(UINT64_C(60) * SECOND_MS, accepted_count() == 30);
}

SCENARIO(a_client_that_hangs_up_loses_nothing)
{
    start_with_limit("client-rate", "10");
    struct actor *loop = connects(A, "client=loop");
    flood(loop, 50, 0);
    sends(loop, "DISCONNECT");
    closes(loop);
    expect_within(UINT64_C(60) * SECOND_MS, accepted_count() == 50);
}

SCENARIO(a_new_connection_does_not_cancel_the_debt)
{
    start_with_limit("client-rate", "10");
    uint64_t began_ms = world_now_ms();
    for (int i = 0; i < 40; i++)
        hang_up(expect_http(201, A, "POST /topics/t", "x"));
    expect_that(world_now_ms() - began_ms > 2800 && world_now_ms() - began_ms < 3200);
}

SCENARIO(a_reload_lifts_the_limit)
{
    start_with_limit("client-rate", "1");
    flood(connects(A, "client=loop"), 100, 1);
    world_run_for(SECOND_MS);
    machine_set_option(A, "client-rate", NULL);
    machine_reload(A);
    expect_within(UINT64_C(2) * SECOND_MS, accepted_count() == 100);
}

SCENARIO(a_slowed_client_does_not_hold_up_a_stop)
{
    start_with_limit("client-rate", "1");
    flood(connects(A, "client=loop"), 100, 1);
    world_run_for(SECOND_MS);
    uint64_t began_ms = world_now_ms();
    stop_broker(A);
    expect_that(world_now_ms() - began_ms < UINT64_C(2) * SECOND_MS);
}

SCENARIOS_MAIN
