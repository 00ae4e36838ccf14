#include "server/config/memory_budget.h"

#include "server/config/config.h"
#include "tests/unit.h"

/* Broken if the table in docs/operation/CAPACITY.md is wrong. */
static void
limits_follow_the_memory(void **state)
{
    static const struct {
        uint64_t total, tail, input, large, unsent, query;
    } mib[] = {
        {0, 1, 1, 32, 32, 8},
        {64, 4, 4, 32, 32, 16},
        {512, 32, 32, 64, 32, 128},
        {2048, 64, 128, 256, 128, 512},
        {UINT64_MAX >> 20, 64, 128, 256, 128, 512},
    };
    (void)state;
    for (size_t i = 0; i < sizeof mib / sizeof *mib; i++) {
        struct memory_budget budget = memory_budget_divide(mib[i].total << 20, CONFIG_AUTO);
        assert_int_equal(budget.tail_bytes, mib[i].tail << 20);
        assert_int_equal(budget.input_bytes, mib[i].input << 20);
        assert_int_equal(budget.large_bytes, mib[i].large << 20);
        assert_int_equal(budget.unsent_bytes, mib[i].unsent << 20);
        assert_int_equal(budget.query_bytes, mib[i].query << 20);
    }
}

/* Broken if the option is overruled, or if 4G becomes 0 on a 32-bit machine. */
static void
a_given_tail_is_limited_only_by_the_address_space(void **state)
{
    const uint64_t four_gib = UINT64_C(4) << 30;
    (void)state;
    assert_int_equal(memory_budget_divide(64 << 20, 0).tail_bytes, 0);
    assert_int_equal(memory_budget_divide(64 << 20, 100 << 20).tail_bytes, 100 << 20);
    assert_int_equal(memory_budget_divide(64 << 20, four_gib).tail_bytes,
                     sizeof(size_t) == 4 ? (1 << 30) - 1 : four_gib);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits_follow_the_memory),
        cmocka_unit_test(a_given_tail_is_limited_only_by_the_address_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
