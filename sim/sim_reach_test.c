/* The oracle must not expect news over a connection that carries none. */
#include "sim/sim_reach.h"

#include "base/mem.h"
#include "tests/unit.h"

/* Broken if the end of a pause makes a connection count as good while it is still stalled. */
static void
a_stalled_connection_is_good_only_after_its_stall(void **state)
{
    (void)state;
    struct sim     *s = mem_new(sizeof *s);
    struct sim_conn c = {.node = {0, 1}, .open = {true, true}, .stall_ms = {0, 5000}};
    s->now_ms         = 1000;
    reach_begin(s, &c);
    assert_int_equal(c.good_ms, 0);
    s->now_ms = 5000;
    reach_begin(s, &c);
    assert_int_equal(c.good_ms, 5000);
    mem_free(s);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_connection_is_good_only_after_its_stall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
