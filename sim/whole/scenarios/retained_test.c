/* New subscribers get the retained messages, whatever has happened to the disk of their broker. */
#include "sim/whole/scenarios/kit.h"

/* Starts the brokers, publishes a retained message, and flips a bit of it on the disk of A. */
static void
damage_retained_message(uint32_t brokers)
{
    start_cluster(brokers);
    struct actor *lamp = connects(A, "client=lamp clean");
    publishes(lamp, "topic=state payload=online qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    disk_flip_bit(A);
    start_broker(A);
    await_cluster();
    expect_text(retained(A, "state"), "onlind");
}

/* A flipped bit would hide a retained message for ever, although another broker has it. */
SCENARIO(a_damaged_retained_message_is_repaired)
{
    damage_retained_message(2);
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=state qos=0");
    receives(board, "PUBLISH payload=online retain=1");
    expect_text(retained(A, "state"), "online");
    world_run_for(5000);
    expect_number(machine_start_count(A), 2);
    expect_that(is_connected(board));
}

/* A retained message that no broker can repair would hold up all other messages of a subscriber. */
SCENARIO(a_subscriber_does_not_wait_long_for_a_repair)
{
    damage_retained_message(1);
    struct actor *board = connects(A, "client=board clean");
    subscribes(board, "filter=# qos=0");
    acknowledges(board, true);
    expect_http(201, A, "POST /topics/news", "next");
    expect_within(1500, is_text(payloads(board), "next"));
}

SCENARIOS_MAIN
