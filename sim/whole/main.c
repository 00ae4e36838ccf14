/* whole-simulator - runs whole brokers under random faults: many seeds, or one with its trace.
 *
 * Each seed runs in a process of its own.  The output ends with "N passed, M failed", and the exit
 * status is 1 if a seed failed. */
#include "sim/whole/plan.h"

#include "base/check.h"
#include "sim/whole/verdict.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>

enum { JOBS_MAX = 64, SUMS_MAX = 512, SEEDS_SHOWN = 12 };

static const char usage[] =
    "usage: whole-simulator --seeds N [--first N] [--jobs N] [--failures N] [OPTION...]\n"
    "       whole-simulator --seed N [--log LEVELS] [OPTION...]\n"
    "  --seed N        replay one seed, and print its trace\n"
    "  --log LEVELS    the brokers' option trace, such as debug or info,peer=debug\n"
    "  --failures N    start no more seeds after N have failed (5)\n"
    "options, which a replay has to repeat:\n"
    "  --without LIST  leave out these classes of sim/whole/faults.def, such as crash,cut\n"
    "  --with LIST     add these classes to those that the seed draws\n"
    "  --only LIST     use exactly these classes; none for a run without faults\n"
    "  --brokers N     use so many brokers, from 1 to 5\n"
    "  --clients LIST  use only these kinds of clients\n"
    "  --keep-going    do not end a run at its first violation\n";

static struct {
    uint64_t    seed, seeds, first, jobs, failures, brokers;
    uint64_t    without, with, only; /* classes of faults */
    const char *clients, *log_levels;
    bool        has_only, keeps_going;
    char        repeated[512]; /* the options that a replay has to repeat */
} arg = {.seeds = 20, .first = 1, .jobs = 1, .failures = 5};

struct job {
    pid_t           pid; /* 0: free */
    struct plan     plan;
    struct verdict *verdict;
};

struct sums {
    uint32_t count;
    struct sum {
        char     name[64];
        uint64_t amount, seed_count;
        uint64_t seed[SEEDS_SHOWN];
    } at[SUMS_MAX];
};

static struct sums counters, rules;
static uint64_t    passed, failed, virtual_ms;

/* ---- one seed ---- */

static struct plan
plan_of(uint64_t seed)
{
    struct plan plan = plan_draw(seed);
    plan.clients     = arg.clients;
    /* Brokers share sections only if they have the key. */
    plan.world.has_cluster_key |= arg.clients && strstr(arg.clients, "editors");
    if (arg.has_only) {
        plan.profile = "chosen";
        plan.faults  = arg.only;
    }
    plan.faults = (plan.faults | arg.with) & ~arg.without;
    if (arg.brokers > 0)
        plan.world.brokers = (uint32_t)arg.brokers;
    return plan;
}

static void
run_plan(void *ctx)
{
    const struct plan *plan = ctx;
    world_open(&plan->world);
    faults_prepare(plan);
    workload_run(plan);
}

static void
print_plan(const struct plan *plan)
{
    printf("seed %" PRIu64 ": %u brokers%s, a %s world, %u s of faults:", plan->world.seed,
           plan->world.brokers, plan->world.has_cluster_key ? " with a cluster key" : "",
           plan->world.is_rough ? "rough" : "smooth", plan->trouble_ms / 1000);
    for (enum fault f = 0; f < FAULT_END; f++)
        if (plan_has(plan, f))
            printf(" %s", fault_class_name(f));
    putchar('\n');
}

static void
start_job(struct job *job, uint64_t seed)
{
    job->plan = plan_of(seed);
    if (!job->verdict)
        job->verdict = verdict_new();
    job->verdict->is_tracing  = arg.seed > 0;
    job->verdict->keeps_going = arg.keeps_going;
    job->verdict->log_levels  = arg.log_levels;
    if (arg.seed > 0)
        print_plan(&job->plan);
    job->pid = verdict_start(job->verdict, run_plan, &job->plan);
}

/* ---- sums ---- */

static void
add_to_sum(struct sums *sums, const char *name, uint64_t amount, uint64_t seed)
{
    struct sum *s = sums->at;
    while (s < sums->at + sums->count && strncmp(s->name, name, sizeof s->name - 1) != 0)
        s++;
    CHECK(s < sums->at + SUMS_MAX);
    if (s == sums->at + sums->count) {
        snprintf(s->name, sizeof s->name, "%s", name);
        sums->count++;
    }
    s->amount += amount;
    if (s->seed_count < SEEDS_SHOWN)
        s->seed[s->seed_count] = seed;
    s->seed_count++;
}

static int
compare_sums(const void *a, const void *b)
{
    return strcmp(((const struct sum *)a)->name, ((const struct sum *)b)->name);
}

static void
finish_job(struct job *job, int status)
{
    const struct verdict *v    = job->verdict;
    uint64_t              seed = job->plan.world.seed;
    job->pid                   = 0;
    if (verdict_finish(job->verdict, status)) {
        passed++;
    } else {
        failed++;
        printf("seed %" PRIu64 " failed (%u brokers, faults: %s); "
               "`build/whole-simulator --seed %" PRIu64 "%s` replays it\n",
               seed, job->plan.world.brokers, job->plan.profile, seed, arg.repeated);
    }
    virtual_ms += v->virtual_ms;
    for (uint32_t i = 0; i < v->counter_count; i++)
        add_to_sum(&counters, v->counter[i].name, v->counter[i].amount, seed);
    for (uint32_t i = 0; i < v->rule_count; i++)
        add_to_sum(&rules, v->violated[i].rule, 1, seed);
    if (arg.seed > 0)
        printf("trace %016" PRIx64 "\n", v->hash);
}

static void
print_sums(void)
{
    struct rusage used;
    qsort(counters.at, counters.count, sizeof *counters.at, compare_sums);
    qsort(rules.at, rules.count, sizeof *rules.at, compare_sums);
    for (const struct sum *s = counters.at; s < counters.at + counters.count; s++)
        printf("%-44s %9" PRIu64 "%s", s->name, s->amount,
               (s - counters.at) % 2 == 1 || s + 1 == counters.at + counters.count ? "\n" : "    ");
    for (const struct sum *s = rules.at; s < rules.at + rules.count; s++) {
        printf("rule %s: violated by %" PRIu64 " seeds:", s->name, s->seed_count);
        for (uint64_t i = 0; i < s->seed_count && i < SEEDS_SHOWN; i++)
            printf(" %" PRIu64, s->seed[i]);
        putchar('\n');
    }
    getrusage(RUSAGE_CHILDREN, &used);
    double seconds = (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                     (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
    printf("%" PRIu64
           " s of virtual time in %.1f s of processor time: %.0f seeds a minute and core\n",
           virtual_ms / 1000, seconds, (double)(passed + failed) * 60 / (seconds + 1e-6));
    printf("%" PRIu64 " passed, %" PRIu64 " failed\n", passed, failed);
}

static void
run_seeds(uint64_t first, uint64_t count)
{
    static struct job jobs[JOBS_MAX];
    uint64_t          started = 0;
    for (;;) {
        for (struct job *job = jobs; job < jobs + arg.jobs; job++)
            if (job->pid == 0 && started < count && failed < arg.failures)
                start_job(job, first + started++);
        int   status;
        pid_t pid = wait(&status);
        if (pid < 0)
            return;
        for (struct job *job = jobs; job < jobs + arg.jobs; job++)
            if (job->pid == pid)
                finish_job(job, status);
    }
}

/* ---- arguments ---- */

[[noreturn]] static void
refuse(const char *name, struct str value, const char *why)
{
    fprintf(stderr, "whole-simulator: %s %.*s: %s\n%s", name, STR_ARG(value), why, usage);
    exit(2);
}

static uint64_t
read_classes(const char *name, const char *value)
{
    uint64_t   classes = 0;
    struct str list    = str_of(strcmp(value, "none") == 0 ? "" : value);
    for (struct str item; str_next_item(&list, &item);) {
        if (fault_class_of(item) == FAULT_END)
            refuse(name, item, "sim/whole/faults.def has no such class of faults");
        classes |= UINT64_C(1) << fault_class_of(item);
    }
    return classes;
}

static uint64_t
read_number(const char *name, const char *value, uint64_t most)
{
    uint64_t number;
    char     why[64];
    snprintf(why, sizeof why, "give a number from 1 to %" PRIu64, most);
    if (!str_to_u64(str_of(value), &number) || number == 0 || number > most)
        refuse(name, str_of(value), why);
    return number;
}

/* Returns true if a replay has to repeat the option. */
static bool
read_option(const char *name, const char *value)
{
    static const struct {
        const char *name;
        uint64_t   *to, most;
    } numbers[] = {
        {"--seed", &arg.seed, INT64_MAX},
        {"--seeds", &arg.seeds, INT64_MAX},
        {"--first", &arg.first, INT64_MAX},
        {"--jobs", &arg.jobs, JOBS_MAX},
        {"--failures", &arg.failures, INT64_MAX},
        {"--brokers", &arg.brokers, WORLD_BROKERS_MAX - 1},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (strcmp(name, numbers[i].name) == 0) {
            *numbers[i].to = read_number(name, value, numbers[i].most);
            return numbers[i].to == &arg.brokers;
        }
    }
    if (strcmp(name, "--without") == 0) {
        arg.without |= read_classes(name, value);
    } else if (strcmp(name, "--with") == 0) {
        arg.with |= read_classes(name, value);
    } else if (strcmp(name, "--only") == 0) {
        arg.only |= read_classes(name, value);
        arg.has_only = true;
    } else if (strcmp(name, "--clients") == 0) {
        arg.clients = value;
    } else if (strcmp(name, "--log") == 0) {
        arg.log_levels = value;
    } else {
        refuse(name, str_of(value), "there is no such option");
    }
    return true;
}

int
main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        const char *name = argv[i];
        size_t      used = strlen(arg.repeated), room = sizeof arg.repeated - used;
        if (strcmp(name, "--help") == 0) {
            fputs(usage, stdout);
            return 0;
        }
        if (strcmp(name, "--keep-going") == 0) {
            arg.keeps_going = true;
            snprintf(arg.repeated + used, room, " %s", name);
        } else if (++i == argc) {
            refuse(name, STR(""), "its value is missing");
        } else if (read_option(name, argv[i])) {
            snprintf(arg.repeated + used, room, " %s %s", name, argv[i]);
        }
    }
    run_seeds(arg.seed > 0 ? arg.seed : arg.first, arg.seed > 0 ? 1 : arg.seeds);
    print_sums();
    return failed > 0;
}
