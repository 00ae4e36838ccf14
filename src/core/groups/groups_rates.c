#include "core/groups/groups_rates.h"

#include "core/groups/groups_part.h"

static uint32_t
clamp_count(uint64_t count)
{
    return count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

struct group_results
group_results_of(const struct group *g)
{
    return g->rates.counted;
}

void
rates_reset(struct group *g)
{
    mem_free(g->rates.step);
    g->rates = (struct group_rates){0};
}

void
rates_sample(struct group *g)
{
    struct group_rates *r       = &g->rates;
    uint64_t            current = g->all->now.ms / GROUP_RATE_STEP_MS;
    bool is_idle = g->status.backlog == 0 && r->counted.finished == 0 && r->counted.failed == 0;
    if (!g->exists || (!r->step && is_idle))
        return;
    if (!r->step)
        r->step = mem_new(GROUP_RATE_STEPS * sizeof *r->step);
    for (uint64_t n = current; n > r->newest && current - n < GROUP_RATE_STEPS; n--)
        r->step[n % GROUP_RATE_STEPS] = (struct group_rate){0};
    r->newest = current;

    struct group_rate *step = &r->step[current % GROUP_RATE_STEPS];
    step->finished += clamp_count(r->counted.finished - r->sampled.finished);
    step->failed += clamp_count(r->counted.failed - r->sampled.failed);
    r->sampled = r->counted;
    if (!g->status.is_counting) {
        step->has_backlog = true;
        step->backlog     = clamp_count(g->status.backlog);
    }
}

/* The answer is "(AGE HAS_BACKLOG BACKLOG FINISHED FAILED)... ".  AGE counts steps back from now,
 * so the clocks of the brokers need not agree. */
void
rates_write_answer(const struct group *g, struct mono now, struct buf *answer)
{
    const struct group_rates *r       = &g->rates;
    uint64_t                  current = now.ms / GROUP_RATE_STEP_MS;
    for (uint64_t age = current - r->newest; r->step && age < GROUP_RATE_STEPS && age <= current;
         age++) {
        const struct group_rate *step     = &r->step[(current - age) % GROUP_RATE_STEPS];
        const uint64_t           number[] = {age, step->has_backlog, step->backlog, step->finished,
                                             step->failed};
        for (size_t i = 0; i < sizeof number / sizeof *number; i++)
            group_put_number(answer, number[i]);
    }
}

/* All brokers get the same backlog from the dispatcher, so the first answer that has one counts. */
void
group_sum_rates(struct str answers, struct group_rate step[GROUP_RATE_STEPS])
{
    uint64_t age, has_backlog, backlog, finished, failed;
    while (group_parse_number(&answers, &age) && group_parse_number(&answers, &has_backlog) &&
           group_parse_number(&answers, &backlog) && group_parse_number(&answers, &finished) &&
           group_parse_number(&answers, &failed) && age < GROUP_RATE_STEPS) {
        struct group_rate *sum = &step[GROUP_RATE_STEPS - 1 - age];
        sum->finished          = clamp_count(sum->finished + finished);
        sum->failed            = clamp_count(sum->failed + failed);
        if (has_backlog != 0 && !sum->has_backlog) {
            sum->has_backlog = true;
            sum->backlog     = clamp_count(backlog);
        }
    }
}
