/* verdict.h - runs one world in a child process, and brings its result back to the parent.
 *
 * The result lies in shared memory, so it survives a crash of the child.  A crash or a failed CHECK
 * violates the rule "crash", and a run that uses too much processor time violates "hang". */
#ifndef SIM_WHOLE_VERDICT_H
#define SIM_WHOLE_VERDICT_H

#include "sim/whole/world.h"

#include <sys/types.h>

enum { VERDICT_RULES_MAX = 32, VERDICT_COUNTERS_MAX = 256 };

struct counter {
    const char *name; /* a string literal, which has the same address in parent and child */
    uint64_t    amount;
};

struct verdict {
    /* The parent sets these before verdict_start(). */
    bool        is_tracing;  /* the child prints its trace, and each violation */
    bool        keeps_going; /* a violation does not end the run */
    const char *log_levels;  /* the brokers' option `trace`, or NULL */

    bool     is_complete;
    uint64_t hash, virtual_ms;
    uint32_t rule_count, counter_count;
    struct {
        char rule[64], line[1024]; /* the first violation of each rule */
    } violated[VERDICT_RULES_MAX];
    struct counter counter[VERDICT_COUNTERS_MAX];
};

/* Returns a zeroed verdict in shared memory. */
struct verdict *verdict_new(void);
void            verdict_free(struct verdict *v);
/* Clears the result, and calls run(ctx) in a new child process. */
pid_t verdict_start(struct verdict *v, void (*run)(void *ctx), void *ctx);
/* Takes the child's status from waitpid(), and prints the violations that the child has not
 * printed.  Returns true if there are none. */
bool verdict_finish(struct verdict *v, int status);

/* In the child: the brokers' option `trace`, or NULL. */
const char *verdict_log_levels(void);

#endif
