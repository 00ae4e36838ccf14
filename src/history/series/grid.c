#include "history/series/grid.h"

#define WEEK_MS (7 * DAY_MS)
#define MONDAY_MS (4 * DAY_MS)

enum { MONTHS_MAX = 1200 };

bool
grid_parse_months(struct str text, uint64_t *months)
{
    size_t digits = 0;
    while (digits < text.n && text.p[digits] >= '0' && text.p[digits] <= '9')
        digits++;
    struct str unit = str_trim(str_cut(text, digits, text.n));
    bool       is_year =
        str_eq(unit, STR("y")) || str_eq(unit, STR("year")) || str_eq(unit, STR("years"));
    if (!str_to_u64(str_cut(text, 0, digits), months) || *months == 0 ||
        *months > MONTHS_MAX / (is_year ? 12 : 1))
        return false;
    *months *= is_year ? 12 : 1;
    return is_year || str_eq(unit, STR("mo")) || str_eq(unit, STR("month")) ||
           str_eq(unit, STR("months"));
}

static int64_t
find_origin(const struct grid *g)
{
    return g->zone && !g->has_weeks_from_1970 && g->step_ms % WEEK_MS == 0 ? MONDAY_MS : 0;
}

/* Returns the instant at which the step with this number begins. */
static int64_t
find_start(const struct grid *g, int64_t number)
{
    return zone_instant(g->zone, g->months > 0 ? calendar_first_day(number * g->months) * DAY_MS
                                               : number * g->step_ms + find_origin(g));
}

static struct span
compute_step(const struct grid *g, int64_t ms)
{
    int64_t local = ms + zone_offset_ms(g->zone, ms);
    if (g->months == 0 && (!g->zone || g->step_ms <= HOUR_MS)) {
        int64_t from = time_floor(local, g->step_ms) - (local - ms);
        return (struct span){from, from + g->step_ms};
    }
    int64_t number = g->months > 0
                         ? time_index(calendar_month_of(time_index(local, DAY_MS)), g->months)
                         : time_index(local - find_origin(g), g->step_ms);
    while (find_start(g, number + 1) <= ms) /* the clock was set back across the start of a step */
        number++;
    return (struct span){find_start(g, number), find_start(g, number + 1)};
}

struct span
grid_step_at(struct grid *g, int64_t ms)
{
    if (!span_has(g->recent, ms)) {
        const struct span step = compute_step(g, ms - g->offset_ms);
        g->recent              = (struct span){step.from + g->offset_ms, step.until + g->offset_ms};
    }
    return g->recent;
}
