/* The rows of sessions and wills that wait in memory while the disk refuses them. */
#include "sim/whole/scenarios/kit.h"

#include <malloc.h>
#include <string.h>

/* Makes the disk of A fail, and waits until the broker has a batch of rows to retry. */
static void
break_disk(void)
{
    disk_set_failing(A, 100);
    subscribes(connects(A, "client=first expiry=3600"), "filter=first qos=1");
}

static void
mend_disk_and_restart(void)
{
    disk_set_failing(A, 0);
    world_run_for(35000);
    machine_kill(A);
    start_broker(A);
}

/* Under AddressSanitizer it is always 0. */
static size_t
heap_bytes(void)
{
    struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

/* A device that keeps reconnecting would fill the broker's memory with copies of its will. */
SCENARIO(only_the_newest_row_of_a_will_waits)
{
    start_cluster(1);
    break_disk();
    struct actor *lamp = connects(A, "client=lamp will_topic=state will_payload=x will_pad=15000");
    size_t        before = heap_bytes();
    for (int i = 0; i < 600; i++) {
        disconnects(lamp);
        reconnects(lamp, A, "present=0");
    }
    /* The wills have 9 MB, and the simulated client keeps 11 MB of its own for its connections. */
    expect_that(heap_bytes() < before + (16 << 20));
    disconnects(lamp);
    connects(A, "client=lamp will_topic=state will_payload=last");
    mend_disk_and_restart();
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "last"));
}

/* A session that ends before its main row is written would leave its subscriptions behind, and the
 * client's next session would have them after a restart. */
SCENARIO(a_session_that_was_never_saved_leaves_no_rows)
{
    start_cluster(1);
    break_disk();
    struct actor *old = connects(A, "client=lamp expiry=3600");
    subscribes(old, "filter=old qos=1");
    disconnects(old);
    disconnects(connects(A, "client=lamp clean"));
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=new qos=1");
    mend_disk_and_restart();
    reconnects(lamp, A, "present=1");
    expect_http(201, A, "POST /topics/old", "old");
    expect_http(201, A, "POST /topics/new", "new");
    receives(lamp, "PUBLISH payload=new");
}

/* Clients that use ever new keys would fill the broker's memory with deletions. */
SCENARIO(too_many_waiting_deletions_refuse_further_rows)
{
    char name[901] = {0};
    memset(name, 'n', sizeof name - 1);
    start_cluster(1);
    break_disk();
    struct actor *lamp = connects(A, "client=%s expiry=3600", name);
    for (int i = 0;; i++) {
        expect_that(i < 30000);
        sends(lamp, "SUBSCRIBE filter=%.500s%d qos=1", name, i);
        expect_within(1000, next_packet(lamp)[0] != '\0');
        if (strstr(next_packet(lamp), "reason=0x97"))
            break;
        receives(lamp, "SUBACK reason=1");
        sends(lamp, "UNSUBSCRIBE filter=%.500s%d", name, i);
        receives(lamp, "UNSUBACK");
    }
    receives(lamp, "SUBACK");
    receives(dials(A, "client=a will_topic=state will_payload=x"), "CONNACK reason=0x88");
    receives(dials(A, "client=b expiry=3600"), "CONNACK reason=0x88");
    subscribes(connects(A, "client=c"), "filter=t qos=1");

    disk_set_failing(A, 0);
    world_run_for(35000);
    subscribes(lamp, "filter=t qos=1");
    connects(A, "client=a will_topic=state will_payload=x");
}

SCENARIOS_MAIN
