/* The simplest promises of a cluster, which also show how to write a scenario. */
#include "sim/whole/scenarios/kit.h"

/* A client that changes brokers would lose its subscription, or the message in flight. */
SCENARIO(a_session_moves_with_its_client)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=lamp/set qos=1");
    expect_http(201, B, "POST /topics/lamp/set", "on");
    uint16_t id = receives(lamp, "PUBLISH payload=on qos=1 dup=0");

    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBLISH payload=on dup=1 id=%u", id);
    sends(lamp, "PUBACK");
    receives_nothing(lamp, 5000);
}

/* A client that can reach its old broker only through a third one would get messages again. */
SCENARIO(a_neighbour_passes_a_session_across_a_cut_link)
{
    start_cluster(3);
    struct actor *lamp = connects(A, "client=lamp version=4");
    subscribes(lamp, "filter=one qos=1");
    acknowledges(lamp, true);
    net_cut(A, C);
    net_cut(C, A);
    world_run_for(15000);

    subscribes(lamp, "filter=two qos=1");
    expect_http(201, B, "POST /topics/one", "before");
    expect_within(1000, is_text(payloads(lamp), "before"));
    world_run_for(20);
    reconnects(lamp, C, "present=1");
    expect_http(201, B, "POST /topics/two", "after");
    world_run_for(5000);
    expect_text(payloads(lamp), "before after");
}

/* A QoS 2 message that its client repeats after kill -9 would be stored twice. */
SCENARIO(a_killed_broker_recognises_a_repeated_publish)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=meter payload=17 qos=2 id=1");
    receives(meter, "PUBREC id=1 reason=0");
    machine_kill(A);
    is_disconnected(meter);

    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=meter payload=17 qos=2 id=1 dup");
    expect_text(stored(A, "meter"), "17");
}

/* The devices of a dead broker would stay "online" for ever. */
SCENARIO(another_broker_sends_the_wills_of_a_dead_one)
{
    start_cluster(2);
    struct actor *board = connects(B, "client=board");
    subscribes(board, "filter=state/# qos=2");
    struct actor *lamp = connects(
        A, "client=lamp will_topic=state/lamp will_payload=offline will_qos=1 will_retain");
    publishes(lamp, "topic=state/lamp payload=online qos=2 retain");
    accepts(board, "payload=online qos=2");
    world_run_for(1000);

    machine_cut_power(A);
    receives_nothing(board, 9000);
    accepts(board, "topic=state/lamp payload=offline");
    expect_text(retained(B, "state/lamp"), "offline");
}

/* A job that a worker has finished at one broker would come again at another. */
SCENARIO(a_finished_job_is_finished_everywhere)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/resize?topic=images&lease=1s", "");
    struct request *take = http_begin(A, "POST /groups/resize/take", "");
    world_run_for(100);
    expect_that(!is_answered(take));

    expect_http(201, B, "POST /topics/images", "cat.jpg");
    expect_text(member_of(take, "messages.0.body"), "cat.jpg");
    expect_http(200, A, text_of("POST /groups/resize/done?id=%s", member_of(take, "messages.0.id")),
                "");
    expect_http(204, B, "POST /groups/resize/take?wait=5", "");
}

SCENARIOS_MAIN
