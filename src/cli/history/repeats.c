#include "cli/history/repeats.h"

#include <math.h>
#include <sys/param.h>

enum { ZIGZAGS_MIN = 6, SURE_ZIGZAGS = 12, CLEAR_FACTOR = 6, FLICKER_FACTOR = 30 };

/* A second thing that reports less often interrupts the level of the first. */
static bool
was_interrupted(const struct repeats *r)
{
    const double *before = r->previous.number;
    const double  drift = MAX(fabs(r->earlier - before[0]), fabs(r->current.number[0] - before[0]));
    const double  jump  = fabs(before[r->previous.count - 1] - before[0]);
    return jump > CLEAR_FACTOR * drift && FLICKER_FACTOR * jump > fabs(before[0]);
}

static void
judge_time(struct repeats *r)
{
    const double  *now = r->current.number, *before = r->previous.number;
    const unsigned count = MIN(r->current.count, r->previous.count);
    double         jump = 0, drift = 0;
    bool           is_switch = true;
    for (unsigned i = 1; i < r->current.count; i++) {
        jump = MAX(jump, fabs(now[i] - now[i - 1]));
        is_switch &= now[i] == 0 || now[i - 1] == 0 || now[i] == now[i - 1];
    }
    for (unsigned i = 0; count > 1 && i < r->current.count; i++)
        drift = MAX(drift, fabs(now[i] - before[MIN(i, count - 1)]));
    /* A button that returns to 0 and a last digit that flickers also repeat their numbers. */
    const bool is_same = count > 1 && drift == 0;
    r->same_count =
        is_same && !is_switch && FLICKER_FACTOR * jump > fabs(now[0]) ? r->same_count + 1 : 0;
    r->same_count_max = MAX(r->same_count_max, r->same_count);
    r->shared_count += jump > 0 && !is_same;
    r->zigzag_count += r->current.count == 1 && r->previous.count > 1 && was_interrupted(r);
    if (jump == 0 || count < 2 || is_same)
        return;
    const unsigned last = count - 1;
    r->zigzag_count += MAX(now[0], before[0]) < MIN(now[last], before[last]) ||
                       MIN(now[0], before[0]) > MAX(now[last], before[last]);
    r->clear_count += jump > CLEAR_FACTOR * drift;
}

void
repeats_add(struct repeats *r, int64_t time_ns, double number)
{
    if (r->current.count == 0 || time_ns != r->time_ns) {
        r->time_count++;
        r->time_ns = time_ns;
        judge_time(r);
        r->earlier       = r->previous.count > 0 ? r->previous.number[r->previous.count - 1]
                                                 : r->current.number[0];
        r->previous      = r->current;
        r->current.count = 0;
    }
    if (r->current.count < REPEATS_COMPARED)
        r->current.number[r->current.count++] = number;
}

/* Two things that report in random order zigzag at only half of their times.  In a long series, a
 * run of equal times may be chance, so the run must grow with the series. */
bool
repeats_show_several_things(struct repeats r)
{
    judge_time(&r);
    if (r.same_count_max > 0 &&
        r.same_count_max >= MIN(SURE_ZIGZAGS + r.time_count / 1000, r.time_count - 1))
        return true;
    if (r.shared_count < 2)
        return false;
    const uint64_t pair_count = r.shared_count - 1;
    const bool     is_regular = 3 * r.shared_count >= r.time_count;
    return 4 * r.zigzag_count >= 3 * pair_count + ZIGZAGS_MIN ||
           ((is_regular || r.clear_count >= SURE_ZIGZAGS) && 5 * r.clear_count >= 2 * pair_count);
}
