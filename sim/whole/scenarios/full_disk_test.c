/* A broker whose disk is full. */
#include "sim/whole/scenarios/kit.h"

/* The broker would retry the records of a handover without a pause, and use a whole core. */
SCENARIO(a_handover_waits_idly_for_the_disk)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    disk_set_full(A, true);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/u", "x")) == 507);
    reconnects(lamp, B, "present=1");
    world_run_for(10000);
    disk_set_full(A, false);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/t", "on")) == 201);
    receives(lamp, "PUBLISH payload=on");
}

SCENARIOS_MAIN
