#include "front/decimal.h"

#include "base/prng.h"
#include "tests/unit.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Broken if the short way gives another text than printf(), for a reading or for its neighbours. */
static void
numbers_equal_those_of_printf(void **state)
{
    struct prng dice = {0};
    struct buf  out  = {0};
    char        expected[32];
    (void)state;
    for (int i = 0; i < 50000; i++) {
        double value = (double)(prng_next(&dice) >> (10 + i % 54)) / pow(10, i % 11);
        for (uint64_t steps = prng_next(&dice) % 6; steps > 0; steps--)
            value = nextafter(value, i % 7 < 3 ? 0 : INFINITY);
        value = i % 5 == 0 ? -value : value;
        snprintf(expected, sizeof expected, "%.15g", value);
        buf_reset(&out);
        decimal_write_rounded(&out, value);
        assert_true(str_eq(buf_str(&out), str_of(expected)));
        buf_reset(&out);
        decimal_write_exact(&out, value);
        snprintf(expected, sizeof expected, "%.*s", STR_ARG(buf_str(&out)));
        assert_true(strtod(expected, NULL) == value);
        snprintf(expected, sizeof expected, "%.15g", value);
        bool is_short = strtod(expected, NULL) == value;
        snprintf(expected, sizeof expected, "%.17g", value);
        assert_true(is_short || str_eq(buf_str(&out), str_of(expected)));
    }
    buf_fini(&out);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_equal_those_of_printf),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
