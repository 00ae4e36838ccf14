/* Tests of how long a broker waits for a peer that offers gaps. */
#include "tests/gap_kit.h"

/* Broken when a broker gives up on a peer whose offered gaps it is itself delaying, and pulls the
 * same from one peer after another. */
static void
who_offers_is_not_given_up_while_we_wait(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = gone_upto(7, 40);
    open_with(&d, 2);
    get_floor(&d, 0, 7, 40, 60);
    get_floor(&d, 1, 7, 40, 60);
    wait_ms(&d, LACK_MS);
    turn(&d);
    uint32_t         first = d.g.pull_link;
    struct frame_gap gap   = gap_upto(&w, 1, &nothing);
    d.scattered            = true;
    assert_int_equal(get_gap(&d, first, &gap), ERR_OK);
    for (uint32_t ms = 0; ms < 4500; ms += 100) {
        wait_ms(&d, 100);
        turn(&d);
    }
    assert_int_equal(d.g.pulls, 1);
    wait_ms(&d, 600);
    turn(&d);
    assert_taken(&d, 0, 7, 1, 40);
    close_desk(&d);
}

/* Broken when a blocked offer makes us wait for a link that sends nothing else, while others
 * could. */
static void
a_blocked_offer_is_no_reason_for_patience(void **state)
{
    (void)state;
    struct desk   d;
    struct writer s = gone_upto(7, 40);
    open_with(&d, 2);
    const struct head x[] = {{7, 40, 40, 0, 0}, {9, 5, 0, 0, 0}},
                      y[] = {{7, 40, 39, 0, 0}, {9, 5, 0, 0, 0}};
    gossip_on_heads(&d.g, &d.j, 0, &(struct frame_heads){HEADS_FULL, {0}, x, 2, {0}}, d.now);
    wait_ms(&d, LACK_MS);
    turn(&d);
    struct frame_gap gap = gap_upto(&s, 1, &nothing);
    assert_int_equal(get_gap(&d, 0, &gap), ERR_OK);
    gossip_on_heads(&d.g, &d.j, 1, &(struct frame_heads){HEADS_FULL, {0}, y, 2, {0}}, d.now);
    judge(&d);
    assert_int_equal(d.g.pulls, 1); /* it may still send 9 */
    wait_ms(&d, PULL_RETRY_MS);
    turn(&d);
    assert_int_equal(count_sent(&d, 1, FRAME_PULL), 1);
    close_desk(&d);
}

/* Broken when a broker that lost its disk waits 5 s for each holder of a gap that cannot be taken
 * yet, since what lies before it in its stream waits for another. */
static void
an_offer_behind_a_hole_is_no_reason_for_patience(void **state)
{
    (void)state;
    struct desk       d;
    struct writer     s = gone_upto(7, 40), behind = gone_upto(9, 5);
    const struct head x[] = {{7, 40, 40, 0, 0}, {9, 9, 0, 0, 0}},
                      y[] = {{7, 40, 39, 0, 0}, {9, 9, 0, 0, 0}};
    open_with(&d, 2);
    gossip_on_heads(&d.g, &d.j, 0, &(struct frame_heads){HEADS_FULL, {0}, x, 2, {0}}, d.now);
    wait_ms(&d, LACK_MS);
    turn(&d);
    struct frame_gap gap = gap_upto(&s, 1, &nothing), later = gap_upto(&behind, 3, &nothing);
    assert_int_equal(get_gap(&d, 0, &gap), ERR_OK);
    assert_int_equal(get_gap(&d, 0, &later), ERR_OK);
    gossip_on_heads(&d.g, &d.j, 1, &(struct frame_heads){HEADS_FULL, {0}, y, 2, {0}}, d.now);
    judge(&d);
    assert_int_equal(d.g.pulls, 1);
    wait_ms(&d, PULL_RETRY_MS);
    turn(&d);
    assert_int_equal(count_sent(&d, 1, FRAME_PULL), 1);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_offers_is_not_given_up_while_we_wait),
        cmocka_unit_test(a_blocked_offer_is_no_reason_for_patience),
        cmocka_unit_test(an_offer_behind_a_hole_is_no_reason_for_patience),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
