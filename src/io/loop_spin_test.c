/* The cases in which the loop spins.  No event arrives here, so each spin lasts to its limit. */
#include "io/loop_spin.h"

#include "io/loop_private.h"
#include "io/sock_private.h"

#include "tests/unit.h"

static struct sock client, other;

/* The loop has sent to `client`, and has then read from `source`. */
static struct loop *
loop_fixture(uint32_t thread_count, const struct sock *source)
{
    struct loop *l = loop_new();
    threads_open(l, thread_count, false);
    do /* on a slow machine, the first turn leaves its work to a second one */
        uv_run(&l->uv, UV_RUN_NOWAIT);
    while (l->leaves);
    loop_spin_on_send(&l->spin, &client);
    loop_spin_on_input(&l->spin, source);
    return l;
}

/* Ends a turn of this length, and frees the loop. */
static bool
has_spun(struct loop *l, uint64_t turn_us)
{
    loop_spin_before_wait(l, turn_us);
    uint64_t spent_us = l->spin.spent_us;
    loop_free(l);
    return spent_us > 0;
}

static void
only_a_light_conversation_makes_the_loop_spin(void **state)
{
    /* Broken if a steady stream, a heavy load or a machine with one core pays for the spinning. */
    (void)state;
    assert_true(has_spun(loop_fixture(1, &client), 10));
    assert_false(has_spun(loop_fixture(1, &other), 10));
    assert_false(has_spun(loop_fixture(1, &client), 1000));
    assert_false(has_spun(loop_fixture(0, &client), 10));
}

static void
a_loop_with_more_work_does_not_spin(void **state)
{
    /* Broken if work that was left for the next turn waits for a spin. */
    (void)state;
    struct loop *l = loop_fixture(1, &client);
    loop_again(l);
    assert_false(has_spun(l, 10));
}

static void
the_loop_sleeps_during_an_occasional_job(void **state)
{
    /* Broken if a broker with little traffic spins during each of its syncs. */
    (void)state;
    struct loop *l = loop_fixture(1, &client);
    loop_spin_on_jobs_given(&l->spin, 1, true);
    assert_false(has_spun(l, 10));

    l = loop_fixture(1, &client);
    loop_spin_on_jobs_given(&l->spin, 1, true);
    loop_spin_on_jobs_returned(&l->spin, 1);
    assert_true(has_spun(l, 10));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_light_conversation_makes_the_loop_spin),
        cmocka_unit_test(a_loop_with_more_work_does_not_spin),
        cmocka_unit_test(the_loop_sleeps_during_an_occasional_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
