#include "sim/whole/verdict.h"

#include "base/check.h"
#include "sim/whole/os/os.h"

#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TEST_SECONDS_DEFAULT = 300 }; /* as in tools/run-tests */

static struct verdict *verdict; /* of this process, if it is a child */

/* ---- in the child ---- */

/* Only the build of `make cover` has this function, which writes the counts as exit() would. */
void dump_coverage(void) __asm__("__gcov_dump") __attribute__((weak));

[[noreturn]] static void
end_run(void)
{
    verdict->is_complete = true;
    verdict->hash        = world_hash();
    verdict->virtual_ms  = world_now_ms();
    fflush(NULL);
    if (dump_coverage)
        dump_coverage();
    _exit(0); /* not exit(): the leak checker would report the memory of killed brokers */
}

bool
world_is_tracing(void)
{
    return verdict->is_tracing;
}

const char *
verdict_log_levels(void)
{
    return verdict->log_levels;
}

void
world_trace(const char *format, ...)
{
    va_list ap;
    if (!verdict->is_tracing)
        return;
    printf("%10.6f ", (double)world_now_us() / 1e6);
    va_start(ap, format);
    vprintf(format, ap);
    va_end(ap);
    putchar('\n');
}

static void
note_violation(struct verdict *v, const char *rule, const char *line)
{
    if (v->is_tracing)
        puts(line);
    for (uint32_t i = 0; i < v->rule_count; i++)
        if (strcmp(v->violated[i].rule, rule) == 0)
            return;
    if (v->rule_count == VERDICT_RULES_MAX)
        return;
    snprintf(v->violated[v->rule_count].rule, sizeof v->violated->rule, "%s", rule);
    snprintf(v->violated[v->rule_count++].line, sizeof v->violated->line, "%s", line);
}

void
world_violation(const char *rule, const char *format, ...)
{
    char    line[sizeof verdict->violated->line];
    va_list ap;
    int     bytes = snprintf(line, sizeof line,
                             "violated at %.3f: %.60s: ", (double)world_now_ms() / 1e3, rule);
    va_start(ap, format);
    vsnprintf(line + bytes, sizeof line - (size_t)bytes, format, ap);
    va_end(ap);
    note_violation(verdict, rule, line);
    if (!verdict->keeps_going)
        end_run();
}

void
world_count(const char *name, uint64_t amount)
{
    uint32_t i = 0;
    while (i < verdict->counter_count && verdict->counter[i].name != name)
        i++;
    CHECK(i < VERDICT_COUNTERS_MAX);
    if (i == verdict->counter_count)
        verdict->counter[verdict->counter_count++].name = name;
    verdict->counter[i].amount += amount;
}

/* These calls are not safe in a signal handler, but the process is about to end anyway. */
static void
on_fatal_signal(int signum)
{
    const struct process *p = process_running();
    verdict->keeps_going    = false;
    world_violation(signum == SIGPROF ? "hang" : "crash", "%s in %s",
                    signum == SIGPROF ? "no end" : strsignal(signum),
                    p ? p->machine->name : "the simulator");
}

/* Slow builds raise TEST_SECONDS, after which tools/run-tests kills a test.  A run gets two fifths
 * of that as processor time, so that it can still report where it hangs. */
static time_t
read_cpu_seconds_max(void)
{
    const char *text    = getenv("TEST_SECONDS");
    const long  seconds = text ? strtol(text, NULL, 10) : 0;
    return (time_t)((seconds > 0 ? seconds : TEST_SECONDS_DEFAULT) * 2 / 5);
}

static void
catch_fatal_signals(void)
{
    static const int       signums[] = {SIGABRT, SIGPROF, SIGILL, SIGFPE, SIGBUS, SIGSEGV};
    const struct sigaction action = {.sa_handler = on_fatal_signal, .sa_flags = (int)SA_RESETHAND};
    for (size_t i = 0; i < sizeof signums / sizeof *signums; i++) {
#ifdef __SANITIZE_ADDRESS__
        if (signums[i] == SIGSEGV) /* the sanitizer says more about it */
            continue;
#endif
        sigaction(signums[i], &action, NULL);
    }
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = read_cpu_seconds_max()}, NULL);
}

/* ---- in the parent ---- */

struct verdict *
verdict_new(void)
{
    void *memory =
        mmap(NULL, sizeof *verdict, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(memory != MAP_FAILED);
    return memory;
}

void
verdict_free(struct verdict *v)
{
    munmap(v, sizeof *v);
}

pid_t
verdict_start(struct verdict *v, void (*run)(void *ctx), void *ctx)
{
    memset(&v->is_complete, 0, sizeof *v - offsetof(struct verdict, is_complete));
    os_prepare();
    fflush(NULL);
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid > 0)
        return pid;
    verdict = v;
    if (v->is_tracing) /* so that a failed CHECK appears at its place in the trace */
        setvbuf(stdout, NULL, _IOLBF, 0);
    catch_fatal_signals();
    run(ctx);
    end_run();
}

bool
verdict_finish(struct verdict *v, int status)
{
    char line[100];
    snprintf(line, sizeof line, "violated at the end: crash: the process ended with status %#x",
             (unsigned)status);
    if (!v->is_complete)
        note_violation(v, "crash", line);
    for (uint32_t i = 0; i < v->rule_count && !v->is_tracing; i++)
        puts(v->violated[i].line);
    fflush(stdout);
    return v->rule_count == 0;
}

bool
world_isolate(void (*run)(void *ctx), void *ctx)
{
    struct verdict *v      = verdict_new();
    const char     *trace  = getenv("TRACE");
    int             status = 0;
    v->is_tracing          = trace && *trace;
    v->log_levels          = v->is_tracing && strcmp(trace, "1") != 0 ? trace : NULL;
    CHECK(waitpid(verdict_start(v, run, ctx), &status, 0) > 0);
    bool has_passed = verdict_finish(v, status);
    verdict_free(v);
    return has_passed;
}
