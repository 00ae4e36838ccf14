/* swapcontext() makes a system call at each switch, to save the signal mask.  So a context is used
 * only to enter a new stack, and later switches are long jumps.  The fortified longjmp() refuses to
 * jump to another stack. */
#undef _FORTIFY_SOURCE
#include "sim/whole/os/fiber.h"

#include "base/check.h"
#include "base/mem.h"

#include <setjmp.h>
#include <sys/mman.h>
#include <ucontext.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define LEAVE_STACK(saved, to, bytes) __sanitizer_start_switch_fiber(saved, to, bytes)
#define ENTER_STACK(saved, from, bytes) __sanitizer_finish_switch_fiber(saved, from, bytes)
#define CLEAN_STACK(stack, bytes) __asan_unpoison_memory_region(stack, bytes)
#else
#define LEAVE_STACK(saved, to, bytes) ((void)(saved), (void)(to), (void)(bytes))
#define ENTER_STACK(saved, from, bytes) ((void)(saved), (void)(from), (void)(bytes))
#define CLEAN_STACK(stack, bytes) ((void)0)
#endif

enum { STACK_BYTES = 1 << 20, GUARD_BYTES = 64 << 10 };

struct fiber {
    jmp_buf resume_at;
    void   *stack;
    void (*entry)(void); /* NULL once it has been called */
    struct fiber *next_free;
};

static struct fiber *running, *first_free;
static jmp_buf       yield_to;
static const void   *real_stack;
static size_t        real_stack_bytes;

struct fiber *
fiber_new(void (*entry)(void))
{
    struct fiber *f = first_free;
    if (f) {
        first_free = f->next_free;
        CLEAN_STACK(f->stack, STACK_BYTES);
    } else {
        f        = mem_new(sizeof *f);
        f->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
        CHECK(f->stack != MAP_FAILED && mprotect(f->stack, GUARD_BYTES, PROT_NONE) == 0);
    }
    f->entry = entry;
    return f;
}

void
fiber_free(struct fiber *f)
{
    f->next_free = first_free;
    first_free   = f;
}

static void
call_entry(void)
{
    void (*entry)(void) = running->entry;
    running->entry      = NULL;
    ENTER_STACK(NULL, &real_stack, &real_stack_bytes);
    entry();
}

static void
enter_new_stack(void)
{
    static ucontext_t context;
    CHECK(getcontext(&context) == 0);
    context.uc_stack = (stack_t){.ss_sp = running->stack, .ss_size = STACK_BYTES};
    makecontext(&context, call_entry, 0);
    setcontext(&context);
}

void
fiber_resume(struct fiber *f)
{
    static void *sanitizer_state;
    CHECK(!running);
    running = f;
    if (_setjmp(yield_to) == 0) {
        LEAVE_STACK(&sanitizer_state, running->stack, STACK_BYTES);
        if (running->entry)
            enter_new_stack();
        _longjmp(running->resume_at, 1);
    }
    ENTER_STACK(sanitizer_state, NULL, NULL);
    running = NULL;
}

void
fiber_yield(void)
{
    void *sanitizer_state = NULL;
    if (_setjmp(running->resume_at) == 0) {
        LEAVE_STACK(&sanitizer_state, real_stack, real_stack_bytes);
        _longjmp(yield_to, 1);
    }
    ENTER_STACK(sanitizer_state, NULL, NULL);
}
