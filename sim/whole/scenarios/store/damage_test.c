/* A hook or a bridge would skip a damaged message, although the broker with the intact copy is only
 * being restarted.  The exception damaged_without_peer does not excuse that in a random run. */
#include "sim/whole/scenarios/kit_bridges.h"
#include "sim/whole/web.h"

enum { MESSAGES = 20 };

static bool     is_endpoint_up;
static uint32_t posted; /* a bit for each message that the endpoint has accepted */

static struct web_answer
serve_hook(const struct web_request *request)
{
    uint64_t number;
    if (!is_endpoint_up)
        return (struct web_answer){.status = WEB_REFUSED};
    expect_that(str_to_u64(request->body, &number) && number < MESSAGES);
    posted |= 1u << number;
    return (struct web_answer){.status = 200, .delay_ms = 5};
}

/* Afterwards, both brokers are down, and one of the messages is damaged at A. */
static void
publish_and_damage(void)
{
    for (int i = 0; i < MESSAGES; i++)
        post(B, "t", text_of("%d", i));
    world_run_for(2000);
    stop_broker(A);
    stop_broker(B);
    while (is_text(stored(A, "t"), stored(B, "t")))
        disk_flip_bit(A);
}

/* B returns within causal-wait, which is 10 s. */
static void
start_one_after_the_other(void)
{
    start_broker(A);
    world_run_for(8000);
    start_broker(B);
}

SCENARIO(a_hook_gets_a_damaged_message_from_a_peer)
{
    open_cluster(2, false);
    web_set_handler(serve_hook);
    machine_set_sections(ALL_BROKERS, "[hook \"h\"]\ntopic = t\nurl = http://web/\n");
    start_cluster(2);
    publish_and_damage();
    is_endpoint_up = true;
    start_one_after_the_other();
    expect_within(60000, posted == (1u << MESSAGES) - 1);
}

SCENARIO(a_bridge_gets_a_damaged_message_from_a_peer)
{
    start_site_and_hub(2, "out = t");
    stop_broker(HUB);
    publish_and_damage();
    start_broker(HUB);
    start_one_after_the_other();
    expect_soon(stored(HUB, "t"), stored(B, "t"));
}

SCENARIOS_MAIN
