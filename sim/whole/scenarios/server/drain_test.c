/* Input that the broker holds back is not lost when its connection ends (front/drain.h). */
#include "sim/whole/scenarios/kit.h"

enum { COUNT = 100, SECOND_MS = 1000, SOON_MS = 300 };

#define LOGGER "client=logger expiry=3600"

/* Connects to A, and sends the numbers below COUNT, for which A needs nine seconds. */
static struct actor *
start_upload(uint32_t brokers, const char *filter)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "client-rate", "10");
    start_cluster(brokers);
    struct actor *logger = connects(A, LOGGER);
    subscribes(logger, "filter=%s qos=0", filter);
    for (int i = 0; i < COUNT; i++) {
        sends(logger, "PUBLISH topic=t payload=%d", i);
        world_run_for(1); /* so most of them stay in the kernel */
    }
    world_run_for(SOON_MS);
    return logger;
}

static bool
has_numbers(uint32_t broker, int count)
{
    const char *numbers = "0";
    for (int i = 1; i < count; i++)
        numbers = text_of("%s %d", numbers, i);
    return is_text(stored(broker, "t"), numbers);
}

SCENARIO(a_reset_loses_nothing_and_does_not_lift_the_limit)
{
    resets(start_upload(1, "commands"));
    uint64_t began_ms = world_now_ms();
    expect_within(PATIENCE_MS, has_numbers(A, COUNT));
    expect_that(world_now_ms() - began_ms > UINT64_C(8) * SECOND_MS);
    expect_within(SECOND_MS, read_metric(A, "mqtt_clients") == 0);
}

SCENARIO(a_broken_connection_gets_no_messages_of_a_share)
{
    resets(start_upload(1, "$share/team/jobs"));
    struct actor *other = connects(A, "client=other");
    subscribes(other, "filter=$share/team/jobs qos=0");
    acknowledges(other, true);
    world_run_for(SECOND_MS);
    for (int i = 0; i < 4; i++)
        expect_http(201, A, "POST /topics/jobs", text_of("%d", i));
    expect_within(SECOND_MS, is_text(payloads(other), "0 1 2 3"));
}

static void
take_over_at(uint32_t broker)
{
    struct actor *old      = start_upload(broker + 1, "commands");
    uint64_t      began_ms = world_now_ms();
    struct actor *next     = connects(broker, LOGGER);
    expect_that(world_now_ms() - began_ms < SOON_MS);
    is_disconnected(old);
    publishes(next, "topic=t payload=%d qos=1", COUNT);
    expect_within(PATIENCE_MS, has_numbers(broker, COUNT + 1));
}

SCENARIO(a_takeover_keeps_the_messages_and_their_order)
{
    take_over_at(A);
}

SCENARIO(a_move_keeps_the_messages_and_their_order)
{
    take_over_at(B);
}

SCENARIO(takeovers_in_a_loop_do_not_lift_the_limit)
{
    start_upload(1, "commands");
    uint64_t began_ms = world_now_ms();
    for (int i = COUNT; i < 2 * COUNT; i++) {
        sends(connects(A, LOGGER), "PUBLISH topic=t payload=%d", i);
        world_run_for(10);
    }
    expect_that(world_now_ms() - began_ms > UINT64_C(18) * SECOND_MS);
    expect_within(PATIENCE_MS, has_numbers(A, 2 * COUNT));
}

SCENARIO(a_stop_stores_the_messages)
{
    start_upload(1, "commands");
    stop_broker(A);
    expect_that(has_numbers(A, COUNT));
}

/* The SUBSCRIBE waits for the first message, and so holds back the second. */
static struct actor *
start_waiting_for_disk(uint32_t delay_ms)
{
    start_cluster(1);
    struct actor *logger = connects(A, "client=logger");
    disk_set_slow(A, delay_ms, 0);
    sends(logger, "PUBLISH topic=t payload=0 qos=1");
    sends(logger, "SUBSCRIBE filter=commands");
    sends(logger, "PUBLISH topic=t payload=1");
    world_run_for(SOON_MS);
    disk_set_slow(A, 0, 0);
    return logger;
}

SCENARIO(input_that_waits_for_the_disk_survives_a_reset_and_a_takeover)
{
    resets(start_waiting_for_disk(2 * SECOND_MS));
    world_run_for(SECOND_MS);
    connects(A, "client=logger");
    expect_within(PATIENCE_MS, has_numbers(A, 2));
}

SCENARIO(a_stuck_disk_does_not_lock_the_client_out)
{
    start_waiting_for_disk(20 * SECOND_MS);
    uint64_t began_ms = world_now_ms();
    connects(A, "client=logger");
    expect_that(world_now_ms() - began_ms < UINT64_C(4) * SECOND_MS);
}

SCENARIOS_MAIN
