#include "server/access/failures.h"

#include "tests/unit.h"

#include <stdlib.h>

static const uint8_t home[16] = {10, 0, 0, 1};

static struct mono
at(uint64_t ms)
{
    return (struct mono){ms};
}

static void
each_further_one_waits_longer(void **state)
{
    static const uint64_t delay[] = {0, 0, 0, 1000, 2000, 4000, 8000, 8000, 8000};
    struct failures      *f       = calloc(1, sizeof *f);
    uint64_t              key = failures_key(home, false, STR("lamp")), now = 5000;
    struct mono           until;
    (void)state;
    for (uint32_t i = 0; i < sizeof delay / sizeof *delay; i++) {
        assert_true(failures_may_try(f, key, at(now), &until));
        assert_int_equal(failures_add(f, key, at(now)), i + 1);
        assert_int_equal(failures_may_try(f, key, at(now), &until), delay[i] == 0);
        assert_int_equal(until.ms, now + delay[i]);
        now += delay[i];
    }
    assert_true(failures_may_try(f, failures_key(home, false, STR("other")), at(now - 1), &until));
    assert_int_equal(failures_add(f, key, at(now + FAILURES_FORGET_MS + 1)), 1);
    failures_clear(f, key);
    failures_clear(f, key);
    assert_int_equal(failures_add(f, key, at(now)), 1);
    free(f);
}

static void
who_it_is(void **state)
{
    const uint8_t a[16] = {0x20, 1, 0, 0, 0, 0, 0, 1, 9}, b[16] = {0x20, 1, 0, 0, 0, 0, 0, 1, 8};
    (void)state;
    assert_true(failures_key(a, true, STR("x")) == failures_key(b, true, STR("x")));
    assert_true(failures_key(a, true, STR("x")) != failures_key(a, true, STR("y")));
    assert_true(failures_key(a, true, STR("x")) != failures_key(home, false, STR("x")));

    /* A socket that listens on all addresses sees IPv4 clients as ::ffff:a.b.c.d. */
    static const uint8_t mapped[16] = {[10] = 0xff, 0xff, 10, 0, 0, 1};
    static const uint8_t other[16]  = {[10] = 0xff, 0xff, 10, 0, 0, 2};
    assert_true(failures_key(mapped, true, STR("x")) != failures_key(other, true, STR("x")));
    assert_true(failures_key(mapped, true, STR("x")) == failures_key(home, false, STR("x")));
}

/* Broken if a caller who tries many names can make the broker forget recent failures, or run out of
 * memory. */
static void
the_oldest_makes_room(void **state)
{
    struct failures *f = calloc(1, sizeof *f);
    (void)state;
    for (uint64_t i = 1; i <= FAILURES_WAYS + 1; i++)
        assert_int_equal(failures_add(f, i * FAILURES_SETS, at(i)), 1);
    assert_int_equal(failures_add(f, 2 * FAILURES_SETS, at(10)), 2);
    assert_int_equal(failures_add(f, 1 * FAILURES_SETS, at(11)), 1); /* it was the oldest */
    free(f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_further_one_waits_longer),
        cmocka_unit_test(who_it_is),
        cmocka_unit_test(the_oldest_makes_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
