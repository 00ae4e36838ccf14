/* Tests that the frames of work groups reach their broker, also through a broker in between. */
#include "tests/broker_kit.h"

static void
link_that_can(struct desk *d, uint32_t link, uint16_t port, uint32_t capabilities)
{
    struct frame hello       = hello_of(port, port);
    hello.hello.capabilities = capabilities;
    open_link(d, link, 0);
    get(d, link, &hello);
    forget_seen(d);
}

static struct frame
say(uint16_t to)
{
    return (struct frame){.kind  = FRAME_GROUP,
                          .group = {.route = {at_port(to), at_port(3002), 1}, .text = STR("a ")}};
}

/* Broken if work stops when two brokers have no link with each other, or if a broker of an older
 * release is sent a frame that it does not know. */
static void
it_finds_its_way(void **state)
{
    struct desk       d;
    const struct fact to_other = {.kind = FACT_GROUP, .group = say(3003).group};
    const struct fact to_older = {.kind = FACT_GROUP, .group = say(3004).group};
    (void)state;
    open_desk(&d);
    assert_true(broker_may_group(d.b, d.now));
    assert_int_equal(step(&d, &to_other), ERR_NOTFOUND);
    link_that_can(&d, 1, 3002, CAPABILITIES);
    link_that_can(&d, 2, 3003, CAPABILITIES);
    assert_true(broker_may_group(d.b, d.now));
    assert_int_equal(step(&d, &to_other), ERR_OK);
    assert_non_null(sent(&d, 2, FRAME_GROUP));
    forget_seen(&d);
    struct frame for_us = say(SELF_PORT), for_other = say(3003);
    get(&d, 1, &for_us);
    assert_int_equal(count_seen(&d, EFFECT_GROUP), 1);
    get(&d, 1, &for_other);
    assert_non_null(sent(&d, 2, FRAME_GROUP));
    assert_true(broker_all_know_runs(d.b, d.now));
    link_that_can(&d, 4, 3005, CAPABILITIES & ~(uint32_t)CAN_RUNS);
    assert_true(broker_may_group(d.b, d.now) && !broker_all_know_runs(d.b, d.now));
    link_that_can(&d, 3, 3004, CAPABILITIES & ~(uint32_t)CAN_GROUP);
    assert_false(broker_may_group(d.b, d.now));
    assert_int_equal(step(&d, &to_older), ERR_NOTFOUND);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_finds_its_way)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
