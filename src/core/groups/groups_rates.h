/* groups_rates.h - how many jobs a work group has finished and failed, and its recent backlog.
 *
 * Each broker counts the results of its own workers, since a record does not tell a finished job
 * from a dead or cancelled one.  It keeps those counts, and the backlog of the whole cluster, for
 * each 10 s of the last hour.  All of this is only in memory.  A chart adds up the counts of all
 * brokers, and so lacks those that a broker had before its restart. */
#ifndef CORE_GROUPS_GROUPS_RATES_H
#define CORE_GROUPS_GROUPS_RATES_H

#include "core/groups/groups.h"

enum { GROUP_RATE_STEP_MS = 10000, GROUP_RATE_STEPS = 360 };

struct group_results {
    uint64_t finished; /* jobs that workers have reported as done */
    uint64_t failed; /* attempts that workers have reported as failed, or whose leases were lost */
};
/* Returns this broker's counts since it started, or since the group was created. */
struct group_results group_results_of(const struct group *g);

struct group_rate {
    bool     has_backlog;
    uint32_t backlog, finished, failed;
};
/* Adds the brokers' answers to GROUP_ASK_RATES (groups_jobs.h) to `step`, which the caller has
 * zeroed.  The last element is the step that is running now. */
void group_sum_rates(struct str answers, struct group_rate step[GROUP_RATE_STEPS]);

/* ---- for the rest of this folder ---- */

struct group_rates {
    struct group_results counted, sampled; /* the latter are those that `step` has */
    uint64_t             newest;           /* the number of the newest step since the clock began */
    struct group_rate   *step;             /* a ring; NULL until the group has had a job */
};

/* Call this whenever the dispatcher's status has arrived. */
void rates_sample(struct group *g);
void rates_write_answer(const struct group *g, struct mono now, struct buf *answer);
void rates_reset(struct group *g);

#endif
