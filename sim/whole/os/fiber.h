/* fiber.h - coroutines with stacks of their own.
 *
 * The real thread resumes a fiber, which runs until it yields.  Fibers never resume each other. */
#ifndef SIM_WHOLE_OS_FIBER_H
#define SIM_WHOLE_OS_FIBER_H

struct fiber;

/* The first fiber_resume() calls `entry`, which must not return. */
struct fiber *fiber_new(void (*entry)(void));
/* A fiber may free itself before its last yield: only fiber_new() reuses the stack. */
void fiber_free(struct fiber *f);
void fiber_resume(struct fiber *f);
void fiber_yield(void);

#endif
