/* Delayed messages while their coordinator, the last broker of the cluster, fails. */
#include "sim/whole/scenarios/kit.h"

static void
publish_later(uint32_t broker, int number, int delay_ms)
{
    expect_http(201, broker, text_of("POST /topics/t?acks=all\nHearsay-Delay: %dms", delay_ms),
                text_of("%d", number));
}

static void
expect_everywhere(const char *bodies)
{
    await_cluster();
    world_run_for(15000);
    for (uint32_t broker = A; broker <= C; broker++) {
        expect_number(coordinator_at(broker), C);
        expect_text(sorted(stored(broker, "t")), bodies);
    }
}

/* A message would be lost with the coordinator, or be published by the old and by the new one. */
SCENARIO(delayed_messages_survive_their_coordinator)
{
    start_cluster(3);
    for (int i = 1; i <= 8; i++)
        publish_later(i % 2 ? A : B, i, i * 1000);
    expect_within(4000, is_text(stored(A, "t"), "1 2 3"));
    machine_kill(C);
    expect_within(10000, is_text(sorted(stored(A, "t")), "1 2 3 4 5 6 7 8"));
    start_broker(C);
    expect_everywhere("1 2 3 4 5 6 7 8");
}

/* A coordinator that has stood still would publish what its successor has published meanwhile. */
SCENARIO(a_coordinator_that_stood_still_publishes_nothing_twice)
{
    start_cluster(3);
    for (int i = 1; i <= 5; i++)
        publish_later(A, i, 2000);
    machine_pause(C);
    expect_within(20000, is_text(sorted(stored(A, "t")), "1 2 3 4 5"));
    machine_resume(C);
    expect_everywhere("1 2 3 4 5");
}

/* A cancelled message would be published, or its removal would disturb the order of the others. */
SCENARIO(a_cancelled_message_is_not_published)
{
    start_cluster(3);
    for (int i = 0; i < 9; i++)
        publish_later(A, i * 4 % 9, 3000 + i * 4 % 9 * 1000);
    struct request *list = expect_http(200, B, "GET /delayed/t", "");
    for (int i = 0; i < 9; i += 3)
        expect_http(200, B,
                    text_of("DELETE /delayed/%s", member_of(list, text_of("delayed.%d.id", i))),
                    "");
    expect_within(10000, is_text(stored(A, "t"), "1"));
    world_run_for(300);
    expect_http(409, B, text_of("DELETE /delayed/%s", member_of(list, "delayed.2.id")), "");
    expect_everywhere("1 2 4 5 7 8");
    expect_text(stored(A, "t"), "1 2 4 5 7 8");
}

SCENARIOS_MAIN
