/* The ranges of messages that MQTT subscribers skip. */
#include "core/delivery/relayed.h"

#include "tests/broker_kit.h"

static bool
add_range(struct relayed *r, uint64_t stream, uint64_t first, uint64_t last)
{
    return relayed_add(r, (struct relayed_range){stream, first, last}, last);
}

/* `expected` has a character for each seq from 1 on. */
static void
assert_skipped(const struct relayed *r, uint64_t stream, const char *expected)
{
    for (uint64_t seq = 1; *expected; seq++)
        assert_int_equal(relayed_has(r, (struct mark){stream, seq}, seq), *expected++ == 'x');
}

/* A subscriber would skip a message that it never had, or get one twice. */
static void
ranges_join_and_split(void **state)
{
    (void)state;
    struct relayed r = {0};
    assert_true(add_range(&r, 7, 5, 5));
    assert_true(add_range(&r, 7, 6, 7));
    assert_false(add_range(&r, 7, 4, 4));
    assert_int_equal(r.count, 1);
    assert_true(add_range(&r, 7, 1, 1));
    assert_true(add_range(&r, 7, 9, 9));
    assert_true(add_range(&r, 8, 2, 2));
    relayed_remove(&r, (struct mark){7, 5});
    assert_skipped(&r, 7, "x..x.xx.x.");
    assert_skipped(&r, 8, ".x..");
}

/* A peer with ever new streams would overrun the list. */
static void
a_full_list_forgets_the_oldest_range(void **state)
{
    (void)state;
    struct relayed r = {0};
    for (uint64_t stream = 1; stream <= RELAYED_RANGES_MAX + 1; stream++)
        add_range(&r, stream, 1, 3);
    relayed_remove(&r, (struct mark){2, 2});
    assert_skipped(&r, 1, "...");
    assert_skipped(&r, 2, "xxx");
    assert_skipped(&r, RELAYED_RANGES_MAX + 1, "xxx");
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(ranges_join_and_split),
        cmocka_unit_test(a_full_list_forgets_the_oldest_range),
    };
    return cmocka_run_group_tests_name("relayed", test, NULL, NULL);
}
