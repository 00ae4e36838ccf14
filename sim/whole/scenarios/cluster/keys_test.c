/* A publish that is repeated with its key at another broker is stored once. */
#include "sim/whole/scenarios/kit.h"

static const char *
post_with_key(uint32_t key)
{
    return text_of("POST /topics/t\nIdempotency-Key: order-%u", key);
}

/* A broker that has heard of the first message, but not received it, would store a second one. */
SCENARIO(a_broker_fetches_an_announced_message_first)
{
    start_cluster(3);
    net_cut(A, B);
    struct request *first = expect_http(201, A, post_with_key(1), "x");
    world_run_for(100); /* C has announced the message, and B has not asked for it yet */
    expect_text(stored(B, "t"), "");
    struct request *again = expect_http(201, B, post_with_key(1), "x");
    expect_text(member_of(again, "id"), member_of(first, "id"));
    expect_text(stored(B, "t"), "x");
}

/* A broker that is still writing the first message would store a second one. */
SCENARIO(a_key_counts_while_its_message_is_written)
{
    start_cluster(2);
    disk_set_slow(B, 500, 0);
    struct request *first = expect_http(201, A, post_with_key(1), "x");
    world_run_for(10);
    struct request *again = expect_http(201, B, post_with_key(1), "x");
    expect_text(member_of(again, "id"), member_of(first, "id"));
    expect_text(stored(B, "t"), "x");
}

/* Publishes `count` messages with new keys at B, each after one at A.  Returns the time that B has
 * taken for them. */
static uint64_t
publish_in_turns(uint32_t count)
{
    uint64_t took_ms = 0;
    for (uint32_t key = 0; key < count; key++) {
        hang_up(expect_http(201, A, "POST /topics/other", "x"));
        world_run_for(100);
        uint64_t began_ms = world_now_ms();
        hang_up(expect_http(201, B, post_with_key(key), "x"));
        expect_that(world_now_ms() - began_ms < 1050);
        took_ms += world_now_ms() - began_ms;
    }
    return took_ms;
}

/* Publishes with keys would wait although the broker receives all messages in time. */
SCENARIO(keys_cost_nothing_while_no_message_is_missing)
{
    start_cluster(3);
    expect_that(publish_in_turns(20) < 20 * 5);
}

/* A broker that lags would delay every publish with a key by a second. */
SCENARIO(a_broker_that_lags_waits_only_now_and_then)
{
    start_cluster(3);
    net_cut(A, B);
    net_delay(B, C, 5000); /* B hears of each message at once, but its request takes long */
    uint64_t took_ms = publish_in_turns(20);
    expect_that(took_ms >= 1000 && took_ms < 2500);
}

SCENARIOS_MAIN
