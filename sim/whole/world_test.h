/* world_test.h - lets the tests of the world itself run each script in a world of its own. */
#ifndef SIM_WHOLE_WORLD_TEST_H
#define SIM_WHOLE_WORLD_TEST_H

#include "sim/whole/world_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A script runs in a child process, where the assertions of cmocka do not work. */
#define EXPECT(condition)                                                                          \
    ((condition) ? (void)0 : world_violation("test", "line %d: %s", __LINE__, #condition))

struct script {
    void (*run)(void);
};

static inline void
call_script(void *script)
{
    ((struct script *)script)->run();
}

static inline void
run_script(void **state)
{
    assert_true(world_isolate(call_script, *state));
}

/* clang-format off */
#define SCRIPT(run) {.name = #run, .test_func = run_script, .initial_state = &(struct script){run}}
/* clang-format on */

#endif
