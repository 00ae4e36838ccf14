/* A broker whose disk is full or failing. */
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

/* The failing disk keeps identifiers that the client has released.  After a restart, new messages
 * with them would be acknowledged and dropped.  One identifier is in the row, and one only in the
 * log. */
SCENARIO(an_unsaved_pubrel_does_not_swallow_a_new_message)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1");
    receives(meter, "PUBREC id=1");
    world_run_for(1000);
    sends(meter, "PUBLISH topic=t payload=2 qos=2 id=2");
    receives(meter, "PUBREC id=2");
    disk_set_failing(A, 100);
    for (int id = 1; id <= 2; id++) {
        sends(meter, "PUBREL id=%d", id);
        receives_nothing(meter, 100); /* this client gives up waiting for PUBCOMP */
    }
    machine_kill(A);
    disk_set_failing(A, 0);
    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=3 qos=2 id=1 dup=1");
    publishes(meter, "topic=t payload=4 qos=2 id=2");
    expect_text(stored(A, "t"), "1 2 3 4");
}

/* A withheld PUBCOMP would hold up the client's other packets, or would never be sent. */
SCENARIO(only_pubcomp_waits_for_a_failing_disk)
{
    open_cluster(1, false);
    machine_set_option(A, "[topic \"now\"]\nstore", "no");
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    struct actor *other = connects(A, "client=other");
    subscribes(meter, "filter=now qos=2");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives(meter, "PUBREC id=7");
    disk_set_failing(A, 100);
    sends(meter, "PUBREL id=7");
    receives_nothing(meter, 3000);
    publishes(other, "topic=now payload=y qos=2");
    accepts(meter, "payload=y qos=2");
    sends(meter, "UNSUBSCRIBE filter=now");
    receives(meter, "UNSUBACK");
    publishes(meter, "topic=now payload=z qos=2 id=8"); /* the disk never had this identifier */
    disk_set_failing(A, 0);
    receives(meter, "PUBCOMP id=7 reason=0");
}

/* The PUBCOMPs that wait for the disk would take memory without a limit. */
SCENARIO(a_client_is_owed_a_limited_number_of_pubcomps)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    disk_set_failing(A, 100);
    for (int id = 1; id <= UINT16_MAX; id++) {
        sends(meter, "PUBREL id=%d", id);
        if (id % 1000 == 0)
            world_run_for(10);
    }
    receives_nothing(meter, 1000);
    sends(meter, "PUBREL id=1");
    is_disconnected(meter);
}

SCENARIOS_MAIN
