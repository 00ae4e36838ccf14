#include "server/life.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* Broken if a stopping server can serve again, or a server forgets that its file is damaged. */
static void
only_these_changes_are_allowed(void **state)
{
    static const char *const to[LIFE_COUNT] = {
        /*                  STARTING SERVING BROKEN STOPPING FAILING CONDEMNED CLOSED */
        [LIFE_STARTING] = ".x....x", [LIFE_SERVING] = "..xx..x", [LIFE_BROKEN] = "...xx.x",
        [LIFE_STOPPING] = "......x", [LIFE_FAILING] = ".....xx", [LIFE_CONDEMNED] = "......x",
        [LIFE_CLOSED] = ".......",
    };
    (void)state;
    for (int i = 0; i < LIFE_COUNT; i++)
        for (int j = 0; j < LIFE_COUNT; j++)
            assert_int_equal(life_may_enter((enum life)i, (enum life)j), to[i][j] == 'x');
}

/* Broken if a stopping server still accepts clients, or the exit code hides a failure. */
static void
an_ending_server_is_told_from_a_failed_one(void **state)
{
    enum life life = LIFE_STARTING;
    (void)state;
    life_enter(&life, LIFE_SERVING);
    life_enter(&life, LIFE_BROKEN);
    assert_false(life_is_ending(life) || life_has_failed(life));
    life_enter(&life, LIFE_FAILING);
    assert_true(life_is_ending(life) && life_has_failed(life));
    life_enter(&life, LIFE_CONDEMNED);
    assert_true(life_is_ending(life) && life_has_failed(life));
    assert_true(life_is_ending(LIFE_STOPPING) && !life_has_failed(LIFE_STOPPING));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_these_changes_are_allowed),
        cmocka_unit_test(an_ending_server_is_told_from_a_failed_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
