#include "sim/whole/plan.h"

#include "base/prng.h"

enum family {
    STOPS     = 1 << 0,
    KILLS     = 1 << 1,
    CUTS      = 1 << 2,
    DELAYS    = 1 << 3,
    DISKS     = 1 << 4,
    PLACES    = 1 << 5,
    CLIENTS   = 1 << 6,
    THREADS   = 1 << 7,
    WEEKS     = 1 << 8,
    FILES     = 1 << 9,
    ILLNESSES = 1 << 10,
    UNDRAWN   = 1 << 11, /* only with the option --with or --only */
    GROUPS    = 1 << 16,
};

static const struct {
    const char *name;
    enum family family;
} classes[FAULT_END] = {
#define FAULT(name, family, weight, text) {#name, family},
#include "sim/whole/faults.def"
};

/* The percentages add up to 100.  Each run also has the family CLIENTS, and some have THREADS or
 * ILLNESSES.  Some runs with DISKS have FILES, and some with CUTS have WEEKS.  Some
 * runs with either have GROUPS. */
static const struct profile {
    const char *name;
    uint32_t    percent, families;
} profiles[] = {
    {"none", 4, 0},
    {"stops", 18, STOPS},
    {"kills", 14, KILLS},
    {"cuts", 14, CUTS},
    {"delays", 8, DELAYS},
    {"processes", 8, STOPS | KILLS | DELAYS},
    {"mixed", 14, STOPS | KILLS | CUTS | DELAYS},
    {"disks", 7, STOPS | DISKS},
    {"places", 5, STOPS | PLACES},
    {"all", 8, STOPS | KILLS | CUTS | DELAYS | DISKS | PLACES},
};

const char *
fault_class_name(enum fault f)
{
    return classes[f].name;
}

enum fault
fault_class_of(struct str name)
{
    enum fault f = 0;
    while (f < FAULT_END && !str_eq(name, str_of(classes[f].name)))
        f++;
    return f;
}

/* Swarm testing (Groce et al. 2012): a run without one class shows what that class would hide. */
static uint64_t
draw_classes(struct prng *r, uint32_t families)
{
    uint64_t chosen = 0;
    for (uint32_t seen = 0; (seen & families) != families;) {
        for (enum fault f = 0; f < FAULT_END; f++) {
            if (!(classes[f].family & families & ~seen) || prng_below(r, 100) >= 60)
                continue;
            chosen |= UINT64_C(1) << f;
        }
        for (enum fault f = 0; f < FAULT_END; f++)
            seen |= chosen >> f & 1 ? classes[f].family : 0;
    }
    return chosen;
}

struct plan
plan_draw(uint64_t seed)
{
    static const uint32_t sizes[]   = {2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 1, 1, 1};
    static const uint32_t gaps_ms[] = {2000, 4000, 4000, 8000};
    struct prng           r         = {seed ^ UINT64_C(0x706c616e)};
    const struct profile *profile   = profiles;
    for (uint64_t lot = prng_below(&r, 100); lot >= profile->percent; profile++)
        lot -= profile->percent;
    /* A single broker has no links to cut. */
    size_t      size_count     = sizeof sizes / sizeof *sizes - (profile->families == CUTS ? 3 : 0);
    struct plan plan           = {.world = {.seed = seed}, .profile = profile->name};
    plan.world.brokers         = sizes[prng_below(&r, size_count)];
    plan.world.has_cluster_key = prng_below(&r, 4) == 0;
    plan.world.is_rough        = prng_below(&r, 8) != 0;
    plan.trouble_ms            = (uint32_t)(20000 + prng_below(&r, 30000));
    plan.gap_ms                = gaps_ms[prng_below(&r, sizeof gaps_ms / sizeof *gaps_ms)];
    plan.faults                = draw_classes(&r, profile->families | CLIENTS);
    if (prng_below(&r, 4) != 0) /* most promises about sessions need clients that move */
        plan.faults |= UINT64_C(1) << FAULT_move;
    if (prng_below(&r, 8) == 0)
        plan.faults |= draw_classes(&r, THREADS);
    /* Most faults of a broker that is behind need a lost or an old disk. */
    plan.has_flows   = prng_below(&r, 100) < (profile->families & DISKS ? 80 : 25);
    plan.has_bridges = prng_below(&r, 4) == 0;
    if (profile->families & DISKS && prng_below(&r, 3) != 0)
        plan.faults |= draw_classes(&r, FILES);
    if (profile->families & CUTS && prng_below(&r, 3) == 0)
        plan.faults |= draw_classes(&r, WEEKS);
    if (seed % 6 == 1) /* so that even a short series of seeds has some */
        plan.faults |= draw_classes(&r, ILLNESSES);
    if (seed % 6 == 4 && profile->families & (CUTS | DISKS))
        plan.faults |= draw_classes(&r, GROUPS);
    return plan;
}

uint64_t
plan_illnesses(const struct plan *plan)
{
    uint64_t illnesses = 0;
    for (enum fault f = 0; f < FAULT_END; f++)
        illnesses |= (uint64_t)(classes[f].family == ILLNESSES) << f;
    return plan->faults & illnesses;
}
