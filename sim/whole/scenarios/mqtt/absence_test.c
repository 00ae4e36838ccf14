/* With mqtt-queue-qos0 = no, a returning client gets no old message with QoS 0. */
#include "sim/whole/scenarios/kit.h"

static struct actor *
absent_gate(uint32_t brokers, const char *queues, int qos)
{
    open_cluster(brokers, false);
    if (queues)
        machine_set_option(ALL_BROKERS, "mqtt-queue-qos0", queues);
    start_cluster(brokers);
    struct actor *gate = connects(A, "client=gate expiry=3600");
    subscribes(gate, "filter=t qos=%d", qos);
    disconnects(gate);
    world_run_for(2000);
    return gate;
}

static void
press_buttons(void)
{
    struct actor *hub = connects(A, "client=hub");
    publishes(hub, "topic=t payload=old0 qos=0");
    publishes(hub, "topic=t payload=old1 qos=1");
    world_run_for(2000);
}

static void
expect_with_new_command(struct actor *gate, uint32_t broker, const char *expected)
{
    acknowledges(gate, true);
    publishes(connects(broker, "client=phone"), "topic=t payload=new qos=0");
    world_run_for(PATIENCE_MS);
    expect_text(payloads(gate), expected);
}

/* A logger would miss readings after an upgrade. */
SCENARIO(qos0_waits_by_default)
{
    struct actor *gate = absent_gate(1, NULL, 0);
    press_buttons();
    reconnects(gate, A, "present=1");
    expect_with_new_command(gate, A, "old0 old1 new");
}

/* The gate would carry out old commands. */
SCENARIO(a_subscription_with_qos0_skips_all)
{
    struct actor *gate = absent_gate(1, "no", 0);
    press_buttons();
    reconnects(gate, A, "present=1");
    expect_with_new_command(gate, A, "new");
}

/* A restart would bring the old commands back, or lose those with QoS 1. */
SCENARIO(qos0_is_skipped_after_a_restart)
{
    struct actor *gate = absent_gate(1, "no", 1);
    press_buttons();
    stop_broker(A);
    start_broker(A);
    await_cluster();
    reconnects(gate, A, "present=1");
    expect_with_new_command(gate, A, "old1 new");
}

/* The session would get the old commands when it continues from a cursor. */
SCENARIO(qos0_is_skipped_at_another_broker)
{
    struct actor *gate = absent_gate(2, "no", 1);
    press_buttons();
    machine_kill(A);
    await_cluster();
    reconnects(gate, B, "present=1");
    expect_with_new_command(gate, B, "old1 new");
}

/* Old commands would count as new because they reach B after the gate does. */
SCENARIO(qos0_is_skipped_at_a_broker_that_lags)
{
    struct actor *gate = absent_gate(2, "no", 0);
    disk_set_full(B, true);
    expect_within(PATIENCE_MS, status_of(http_begin(B, "POST /topics/u", "x")) == 507);
    press_buttons();
    reconnects(gate, B, "present=1");
    expect_text(stored(B, "t"), "");
    disk_set_full(B, false);
    expect_with_new_command(gate, A, "new");
}

/* A client that subscribes again before it has read its backlog would keep an outdated state. */
SCENARIO(a_repeated_subscription_ends_with_the_retained_message)
{
    open_cluster(1, false);
    machine_set_option(A, "mqtt-queue-qos0", "no");
    machine_set_option(A, "mqtt-in-flight", "1");
    start_cluster(1);
    struct actor *panel = connects(A, "client=panel expiry=3600");
    subscribes(panel, "filter=t qos=1");
    disconnects(panel);
    struct actor *gate = connects(A, "client=gate");
    publishes(gate, "topic=t payload=opening qos=1 retain=1");
    publishes(gate, "topic=t payload=open qos=1 retain=1");
    publishes(gate, "topic=t payload=closed qos=0 retain=1");
    world_run_for(1000);

    reconnects(panel, A, "present=1");
    uint16_t id = receives(panel, "PUBLISH payload=opening");
    subscribes(panel, "filter=t qos=1");
    sends(panel, "PUBACK id=%d", id);
    accepts(panel, "payload=open");
    receives(panel, "PUBLISH payload=closed retain=1");
    receives_nothing(panel, 5000);
}

SCENARIOS_MAIN
