/* Hooks under random faults of brokers, network and endpoint.  Every acknowledged message has to
 * arrive, and with `ordered-by`, none may arrive before an earlier one of its publisher has.
 *
 * HOOK_SEED=7 HOOK_SEEDS=1 TRACE=1 repeats one run; HOOK_SEEDS=1000 tries many. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"
#include "tests/long_test.h"

#include <stdio.h>
#include <stdlib.h>

enum { BROKERS = 3, STEPS = 120, STEP_MS = 500, SEEDS = 4, SETTLE_MS = 180000 };

/* Each broker has one publisher, which sends "m=PUBLISHER,STEP;" once its last request has ended.
 */
static struct {
    struct request *request;
    bool            has_arrived, was_overtaken;
} messages[BROKERS][STEPS];

static int status = 200;

static struct web_answer
serve(const struct web_request *r)
{
    struct web_answer answer = {.status = status, .delay_ms = 1 + world_random(100)};
    char             *at = strndup((const char *)r->body.p, r->body.n), *text = at;
    while (status == 200 && (at = strstr(at, "m="))) {
        long publisher = strtol(at + 2, &at, 10), step = strtol(at + 1, &at, 10);
        messages[publisher][step].has_arrived = true;
        for (long earlier = 0; earlier < step; earlier++)
            messages[publisher][earlier].was_overtaken |= !messages[publisher][earlier].has_arrived;
    }
    free(text);
    return answer;
}

static bool
is_acknowledged(struct request *r)
{
    return r && is_answered(r) && status_of(r) == 201;
}

static bool
has_all_arrived(void)
{
    for (uint32_t b = 0; b < BROKERS; b++)
        for (uint32_t step = 0; step < STEPS; step++)
            if (!messages[b][step].has_arrived && is_acknowledged(messages[b][step].request))
                return false;
    return true;
}

static void
repair_broker(uint32_t broker)
{
    if (machine_state(broker) == MACHINE_DOWN)
        machine_start(broker);
    else if (machine_state(broker) == MACHINE_PAUSED)
        machine_resume(broker);
}

static void
cause_fault(void)
{
    static void (*const faults[])(uint32_t) = {machine_kill, machine_stop, machine_cut_power,
                                               machine_pause, machine_reload};
    static const int outages[]              = {WEB_REFUSED, WEB_SILENT, 429, 500, 503};
    uint32_t         broker                 = (uint32_t)world_random(BROKERS);
    if (world_chance(25))
        status = outages[world_random(sizeof outages / sizeof *outages)];
    else if (world_chance(25))
        net_isolate(1u << broker);
    else if (machine_state(broker) == MACHINE_RUNNING)
        faults[world_random(sizeof faults / sizeof *faults)](broker);
}

static void
publish_under_faults(void)
{
    struct request *last[BROKERS] = {0};
    for (uint32_t step = 0; step < STEPS; step++) {
        for (uint32_t b = 0; b < BROKERS; b++) {
            if (world_chance(8))
                repair_broker(b);
            if (machine_state(b) == MACHINE_DOWN)
                last[b] = NULL;
            else if (!last[b] || is_answered(last[b]))
                last[b] = messages[b][step].request =
                    http_begin(b, text_of("POST /topics/t/%u", b), text_of("m=%u,%u;", b, step));
        }
        world_run_for(world_random(100));
        if (world_chance(8))
            cause_fault();
        if (world_chance(5))
            net_heal_all();
        if (world_chance(10))
            status = 200;
        world_run_for(STEP_MS);
    }
}

static void
run_seed(void *ctx)
{
    uint64_t seed       = *(uint64_t *)ctx;
    bool     is_ordered = seed % 2 == 1;
    uint32_t checked    = 0;
    world_open(&(struct world_config){.seed = seed, .brokers = BROKERS, .is_rough = true});
    web_set_handler(serve);
    machine_set_sections(ALL_BROKERS,
                         text_of("[hook \"h\"]\ntopic = t/#\nurl = http://web/\ntimeout = 2s\n"
                                 "parallel = 3\nordered-by = %d\nbatch = %d\n",
                                 is_ordered ? 2 : 0, seed % 4 < 2 ? 5 : 0));
    for (uint32_t b = 0; b < BROKERS; b++)
        machine_start(b);
    await_cluster();
    publish_under_faults();

    status = 200;
    net_heal_all();
    world_run_for(6000); /* a stop takes up to 5 s */
    for (uint32_t b = 0; b < BROKERS; b++)
        repair_broker(b);
    world_run_for(1000);
    expect_within(SETTLE_MS, has_all_arrived());
    for (uint32_t b = 0; b < BROKERS; b++)
        for (uint32_t step = 0; step < STEPS; step++) {
            if (!is_acknowledged(messages[b][step].request))
                continue;
            if (is_ordered && messages[b][step].was_overtaken)
                kit_fail("a later message arrived before m=%u,%u", b, step);
            checked++;
        }
    expect_that(checked > STEPS / 2);
}

static uint64_t
read_variable(const char *name, uint64_t fallback)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : fallback;
}

LONG_TEST(no_acknowledged_message_is_lost_or_overtaken);
SCENARIO(no_acknowledged_message_is_lost_or_overtaken)
{
    uint64_t first = read_variable("HOOK_SEED", 1), count = read_variable("HOOK_SEEDS", SEEDS);
    for (uint64_t seed = first; seed < first + count; seed++)
        if (!world_isolate(run_seed, &seed))
            kit_fail("repeat it with HOOK_SEED=%llu HOOK_SEEDS=1 TRACE=1",
                     (unsigned long long)seed);
}

SCENARIOS_MAIN
