#include "history/series/course.h"

#include "base/mem.h"

#include <math.h>
#include <stdlib.h>

enum {
    UNJOINED_ITEMS    = 1 << 16, /* all courses together may have these before they join any */
    COURSE_ITEMS      = 32,      /* an empty course counts as this many */
    STEP_RUNS_MAX     = 16,      /* that joining leaves for one step of one day */
    DECLARED_RUNS_MAX = 144,     /* the same for a declared kind; the rows of a day have no more */
    FIGURE_DIGITS     = 12,
};
#define SUM_ERROR 1e-9 /* two sums that differ by a smaller part are equal */

/* ---- the set ---- */

struct span
courses_window(const struct courses *set)
{
    int64_t margin_ms = set->wants_increase ? METER_MARGIN_MS : 0;
    return span_common((struct span){set->range.from - margin_ms, set->range.until + margin_ms},
                       (struct span){-FAR_MS, set->now_ms + READING_AHEAD_MS + 1});
}

static int64_t
find_cut(void *courses, int64_t ms)
{
    struct courses *set    = courses;
    int64_t         cut_ms = span_around(ms, DAY_MS).until;
    if (ms <= set->now_ms)
        cut_ms = time_min(cut_ms, set->now_ms + 1);
    if (span_has(set->range, ms))
        return time_min(cut_ms, time_min(grid_step_at(&set->grid, ms).until, set->range.until));
    return ms < set->range.from ? time_min(cut_ms, set->range.from) : cut_ms;
}

bool
courses_fit(struct courses *set, struct span times)
{
    return times.until <= find_cut(set, times.from);
}

static bool
has_name(const void *course, const void *other)
{
    const struct course *a = course, *b = other;
    return a->field == b->field && str_eq(a->topic, b->topic);
}

struct course *
courses_find(const struct courses *set, struct str topic, uint32_t field)
{
    return map_find(&set->all, hash64(topic) + field, has_name,
                    &(struct course){topic, .field = field});
}

enum counter_kind
courses_find_counter(const struct courses *set, struct str topic, uint32_t field)
{
    const struct str  name = set->field ? set->field[field] : STR("");
    enum counter_kind kind = counter_find_kind(set->counter, name);
    return kind != COUNTER_UNDECLARED
               ? kind
               : counter_find_kind(reading_rules_find(set->rules, topic).counter, name);
}

struct course *
courses_open(struct courses *set, struct str topic, uint32_t field)
{
    struct course *c = courses_find(set, topic, field);
    if (c)
        return c;
    c                 = mem_new(sizeof *c + topic.n);
    uint8_t *text     = (uint8_t *)(c + 1);
    c->topic          = str_copy(&text, topic);
    c->field          = field;
    c->oldest_ms      = FAR_MS;
    c->shown_ms       = -FAR_MS;
    c->stale_after_ms = reading_rules_find(set->rules, topic).stale_after_ms;
    c->counter        = courses_find_counter(set, topic, field);
    map_add(&set->all, hash64(topic) + field, c);
    set->item_count += COURSE_ITEMS;
    return c;
}

static uint32_t
count_items(const struct course *c)
{
    return c->hold_count + c->runs.count;
}

void
course_drop(struct courses *set, struct course *c)
{
    set->item_count -= count_items(c);
    mem_free(c->hold);
    mem_free(c->runs.at);
    mem_free(c->step);
    *c = (struct course){.stale_after_ms = c->stale_after_ms, .counter = c->counter};
}

void
courses_clear(struct courses *set)
{
    size_t at = 0;
    for (struct course *c; (c = map_next(&set->all, &at)); mem_free(c))
        course_drop(set, c);
    map_fini(&set->all);
    set->all        = (struct map){0};
    set->item_count = 0;
}

/* ---- sorting and joining ---- */

static int
compare_stretches(const void *a, const void *b)
{
    const struct stretch *x = a, *y = b;
    if (x->first_ms != y->first_ms)
        return x->first_ms < y->first_ms ? -1 : 1;
    if (x->last_ms != y->last_ms)
        return x->last_ms < y->last_ms ? -1 : 1;
    return (x->serial > y->serial) - (x->serial < y->serial);
}

/* Sorts holds or runs, and removes those that begin within another.  Returns how many are left. */
static uint32_t
sort_stretches(const struct courses *set, struct course *c, void *list, uint32_t count, size_t size)
{
    char    *item   = list;
    uint32_t sorted = 1, kept = 0;
    int64_t  end_ms = -FAR_MS;
    while (sorted < count &&
           compare_stretches(item + (sorted - 1) * size, item + sorted * size) < 0)
        sorted++;
    if (sorted < count)
        qsort(list, count, size, compare_stretches);
    for (uint32_t i = 0; i < count; i++) {
        const struct stretch *at = (const void *)(item + i * size);
        if (at->first_ms < end_ms) {
            c->is_approximate |= span_has(set->range, at->first_ms);
            continue;
        }
        end_ms = at->last_ms;
        memmove(item + kept++ * size, at, size);
    }
    return kept;
}

static void
sort_course(struct courses *set, struct course *c)
{
    set->item_count -= count_items(c);
    c->hold_count = sort_stretches(set, c, c->hold, c->hold_count, sizeof *c->hold);
    c->runs.count = sort_stretches(set, c, c->runs.at, c->runs.count, sizeof *c->runs.at);
    set->item_count += count_items(c);
}

struct span
course_held_times(const struct course *c, const struct hold *h, int64_t next_ms)
{
    int64_t longest_ms = isnan(h->last) ? 0 : c->stale_after_ms > 0 ? c->stale_after_ms : FAR_MS;
    return (struct span){h->at.last_ms, time_min(next_ms, h->at.last_ms + longest_ms)};
}

static void
note_gap(struct hold *h, int64_t gap_ms, double value)
{
    if (gap_ms > h->longest_ms && value != 0) {
        h->longest_ms    = (uint32_t)gap_ms;
        h->longest_value = value;
    }
}

/* A net meter needs only the first and the last reading between two cuts. */
static void
join_net_runs(struct courses *set, struct meter_runs *list)
{
    uint32_t kept = list->count > 0;
    for (uint32_t i = 1; i < list->count; i++) {
        struct meter_run *to = &list->at[kept - 1], *run = &list->at[i];
        if (run->device != to->device || run->at.last_ms >= find_cut(set, to->at.first_ms)) {
            list->at[kept++] = *run;
        } else {
            to->at.last_ms = run->at.last_ms;
            to->last       = run->last;
        }
    }
    list->count = kept;
}

static void
join_if_long(struct courses *set, struct course *c)
{
    if (count_items(c) <
        c->joined_count * 3 / 2 + COURSE_ITEMS + UNJOINED_ITEMS / (set->all.count + 1))
        return;
    sort_course(set, c);
    set->item_count -= count_items(c);
    struct hold *to = c->hold;
    for (const struct hold *h = to + 1; h < c->hold + c->hold_count; h++) {
        if (h->at.last_ms >= find_cut(set, to->at.first_ms)) {
            *++to = *h;
            continue;
        }
        int64_t held_ms = course_held_times(c, to, h->at.first_ms).until - to->at.last_ms;
        to->area += h->area + (held_ms > 0 ? to->last * (double)held_ms : 0);
        to->covered_ms += h->covered_ms + held_ms;
        to->gap_count += h->gap_count + 1;
        note_gap(to, held_ms, to->last);
        note_gap(to, h->longest_ms, h->longest_value);
        to->at.last_ms = h->at.last_ms;
        to->last       = h->last;
    }
    c->hold_count = (uint32_t)(to + 1 - c->hold);
    if (c->counter == COUNTER_NET)
        join_net_runs(set, &c->runs);
    else if (c->counter == COUNTER_UNDECLARED)
        meter_join(&c->runs, false, STEP_RUNS_MAX, find_cut, set);
    else
        meter_join(&c->runs, true, DECLARED_RUNS_MAX, find_cut, set);
    c->joined_count = count_items(c);
    set->item_count += count_items(c);
}

/* ---- adding ---- */

static int64_t
next_serial(struct courses *set)
{
    set->serial++;
    return set->is_backward ? -set->serial : set->serial;
}

static void
add_hold(struct courses *set, struct course *c, struct hold h)
{
    if (c->hold_count == c->hold_cap) {
        c->hold_cap += c->hold_cap / 2 + 8;
        c->hold = mem_resize(c->hold, c->hold_cap * sizeof *c->hold);
    }
    if (set->factor > 0) {
        h.last = meter_scale(h.last, set->factor);
        h.area *= set->factor;
        h.longest_value *= set->factor;
    }
    h.at.serial              = next_serial(set);
    c->hold[c->hold_count++] = h;
    c->oldest_ms             = time_min(c->oldest_ms, h.at.last_ms);
    if ((c->counter == COUNTER_NET ? fabs(h.last) : h.last) > 0 && h.at.last_ms < set->range.from)
        c->shown_ms = time_max(c->shown_ms, h.at.last_ms);
    c->has_start |=
        c->oldest_ms < (set->wants_increase ? c->shown_ms - METER_MARGIN_MS : set->range.from);
    set->item_count++;
}

static void
scale_run(struct meter_run *run, double factor)
{
    double *amount[] = {&run->first,
                        &run->last,
                        &run->rise,
                        &run->pace,
                        &run->noise,
                        &run->debt,
                        &run->edges.first_rise,
                        &run->edges.last_rise};
    for (size_t i = 0; i < sizeof amount / sizeof *amount; i++)
        *amount[i] = meter_scale(*amount[i], factor);
}

static bool
is_usable(const struct course *c, double value)
{
    return c->counter == COUNTER_NET ? fabs(value) > 0 : value >= 0;
}

static void
note_if_unusable(const struct courses *set, struct course *c, int64_t ms, double value)
{
    if (set->wants_increase && !is_usable(c, value) && !isnan(value) && span_has(set->range, ms))
        c->unusable = span_hull(c->unusable, span_around(ms, 1));
}

static void
add_run(struct courses *set, struct course *c, struct meter_run run)
{
    uint32_t count = c->runs.count;
    run.at.serial  = next_serial(set);
    run.device     = set->device;
    if (set->factor > 0)
        scale_run(&run, set->factor);
    note_if_unusable(set, c, run.at.first_ms, run.first);
    if (set->wants_increase && is_usable(c, run.first))
        meter_append(&c->runs, &run);
    set->item_count += c->runs.count - count;
}

void
course_add_reading(struct courses *set, struct course *c, int64_t ms, double value)
{
    add_hold(set, c, (struct hold){{ms, ms, 0}, .last = value});
    add_run(set, c, meter_run_of(ms, value));
    join_if_long(set, c);
}

/* A row does not know when the text after its last number came. */
struct span
course_hour_times(const struct figures *hour)
{
    return (struct span){hour->first_ms, hour->has_ended
                                             ? span_around(hour->first_ms, HOUR_MS).until
                                             : hour->values.last_ms + 1};
}

/* The runs of a row lack negative readings, so they only stand in for a 0 at one of its ends. */
static void
add_net_hour(struct courses *set, struct course *c, const struct figures *hour)
{
    struct meter_run whole = meter_run_of(hour->first_ms, hour->first);
    if (hour->first != 0 && hour->values.last != 0) {
        whole.at.last_ms = hour->values.last_ms;
        whole.last       = hour->values.last;
        add_run(set, c, whole);
        return;
    }
    add_run(set, c, whole);
    for (uint32_t i = 0; i < hour->runs.count; i++) {
        const struct meter_run *run = &hour->runs.at[i];
        add_run(set, c, meter_run_of(run->at.first_ms, run->first));
        add_run(set, c, meter_run_of(run->at.last_ms, run->last));
    }
    add_run(set, c, meter_run_of(hour->values.last_ms, hour->values.last));
}

/* In a troubled hour, the default rule may have taken dropouts for restarts.  So a restarting
 * counter trusts the restarts within a run only if the hour looks like a sawtooth, with small steps
 * and a mean near half of its peak.  Otherwise it gets the run's first, highest and last value. */
static void
add_restarting_run(struct courses *set, struct course *c, const struct figures *hour,
                   struct meter_run run)
{
    const struct summary *values = &hour->values;
    double                peaks = counter_find_hidden_peaks(&run), top = values->max;
    /* The pace leaves out the largest steps, so a run may hide a jump back.  The jump shows in the
     * mean step of a short run, or in an hour that has a dip, but is mostly near its peak. */
    double steps = (double)(values->count - 1) * (double)(run.at.last_ms - run.at.first_ms + 1) /
                   (double)(values->last_ms - hour->first_ms + 1);
    run.pace = fmax(run.pace, fmin(run.rise / fmax(steps, 1), 3 * run.pace));
    if (values->min < top / 2 && summary_mean(values) > top * 0.7)
        run.pace = run.rise;
    if (top > fmax(peaks, run.last)) /* a spike, or a part of another run */
        top = fmax(run.first, run.last);
    if (peaks == 0 || (run.pace <= top * 0.3 && summary_mean(values) <= top * 2 / 3)) {
        add_run(set, c, run);
        return;
    }
    add_run(set, c, meter_run_of(run.at.first_ms, run.first));
    add_run(set, c, meter_run_of(run.at.last_ms, top));
    add_run(set, c, meter_run_of(run.at.last_ms, run.last));
}

void
course_add_hour(struct courses *set, struct course *c, const struct figures *hour)
{
    const struct span times = course_hour_times(hour);
    add_hold(set, c,
             (struct hold){{times.from, times.until - 1, 0},
                           hour->has_ended ? NAN : hour->values.last,
                           hour->area,
                           hour->covered_ms,
                           .gap_count = (uint32_t)hour->values.count - 1});
    note_if_unusable(set, c, hour->first_ms, hour->first);
    note_if_unusable(set, c, hour->values.last_ms, hour->values.last);
    if (c->counter == COUNTER_NET)
        add_net_hour(set, c, hour);
    for (uint32_t i = 0; c->counter != COUNTER_NET && i < hour->runs.count; i++)
        if (c->counter == COUNTER_RESTARTING)
            add_restarting_run(set, c, hour, hour->runs.at[i]);
        else
            add_run(set, c, hour->runs.at[i]);
    c->is_approximate |=
        span_meets(times, set->range) &&
        (!courses_fit(set, times) || hour->stale_ms != figures_stale_ms(c->stale_after_ms));
    join_if_long(set, c);
}

void
course_add_row(struct courses *set, struct course *c, int64_t from_ms, const struct summary *values)
{
    const struct stretch at = {values->count > 1 ? from_ms : values->last_ms, values->last_ms, 0};
    int64_t              covered_ms = at.last_ms - at.first_ms;
    add_hold(set, c,
             (struct hold){at, values->last, summary_mean(values) * (double)covered_ms, covered_ms,
                           .gap_count = (uint32_t)values->count - 1});
    add_run(set, c, meter_run_of(at.last_ms, values->last));
    c->is_approximate |= span_meets((struct span){at.first_ms, at.last_ms + 1}, set->range);
    join_if_long(set, c);
}

void
course_add_all(struct courses *set, struct course *to, const struct course *from)
{
    for (uint32_t i = 0; i < from->hold_count; i++)
        add_hold(set, to, from->hold[i]);
    for (uint32_t i = 0; i < from->runs.count; i++)
        add_run(set, to, from->runs.at[i]);
    to->unusable = span_hull(to->unusable, from->unusable);
    join_if_long(set, to);
}

/* ---- folding ---- */

/* Returns the times from the first value in the range to the present, or to the last reading. */
static struct span
find_folded_times(const struct courses *set, const struct course *c)
{
    struct span times = {FAR_MS, set->now_ms};
    for (uint32_t i = 0; i < c->hold_count && c->hold[i].at.first_ms < set->range.until; i++) {
        const struct hold *h       = &c->hold[i];
        int64_t            next_ms = i + 1 < c->hold_count ? h[1].at.first_ms : set->now_ms;
        int64_t end_ms = time_max(course_held_times(c, h, next_ms).until, h->at.last_ms + 1);
        if (end_ms > set->range.from && (!isnan(h->last) || h->covered_ms > 0))
            times.from = time_min(times.from, h->at.first_ms);
        times.until = time_max(times.until, h->at.last_ms + 1);
    }
    for (uint32_t i = 0; i < c->runs.count; i++)
        if (span_has(set->range, c->runs.at[i].at.first_ms))
            times.from = time_min(times.from, c->runs.at[i].at.first_ms);
    return span_common(times, set->range);
}

/* A pass through the steps of a course, for times that never fall. */
struct pass {
    struct step_figures *step, *last;
    struct span          times;
};

/* Divides the figures evenly among the steps that meet the times. */
static void
spread(struct pass *p, struct span times, struct step_figures all)
{
    for (struct span rest = span_common(times, p->times); !span_is_empty(rest);) {
        while (p->step < p->last && p->step[1].start_ms <= rest.from)
            p->step++;
        int64_t end_ms = p->step < p->last ? time_min(p->step[1].start_ms, rest.until) : rest.until;
        double  share  = (double)(end_ms - rest.from) / (double)(times.until - times.from);
        double  covered_ms = rint((double)all.covered_ms * share);
        p->step->area += covered_ms > 0 ? all.area / (double)all.covered_ms * covered_ms : 0;
        p->step->covered_ms += (int64_t)covered_ms;
        if (all.increase != 0)
            p->step->increase = meter_add(p->step->increase, all.increase * share);
        rest.from = end_ms;
    }
}

static void
fold_holds(const struct course *c, struct pass p)
{
    for (uint32_t i = 0; i < c->hold_count; i++) {
        const struct hold *h = &c->hold[i];
        const struct span  held =
            course_held_times(c, h, i + 1 < c->hold_count ? h[1].at.first_ms : p.times.until);
        int64_t held_ms = held.until - held.from;
        spread(&p, (struct span){h->at.first_ms, h->at.last_ms},
               (struct step_figures){.covered_ms = h->covered_ms, .area = h->area});
        spread(&p, held,
               (struct step_figures){.covered_ms = held_ms, .area = h->last * (double)held_ms});
    }
}

/* While two devices report side by side, the first one counts, until it is silent for a day. */
static void
drop_overlaps(struct courses *set, struct meter_runs *list)
{
    struct meter_run *run  = list->at;
    uint32_t          kept = 0;
    for (uint32_t i = 0, next; i < list->count; i = next) {
        next = i + 1;
        for (uint32_t k = next; k < list->count && run[k].at.first_ms - run[i].at.last_ms <= DAY_MS;
             k++)
            if (run[k].device == run[i].device) {
                next = k;
                break;
            }
        run[kept++] = run[i];
    }
    set->item_count -= list->count - kept;
    list->count = kept;
}

static struct meter_verdict *
judge_runs(const struct meter_runs *list, enum counter_kind kind)
{
    return kind == COUNTER_UNDECLARED ? meter_judge(list) : counter_judge(list, kind);
}

static void
spread_verdict(struct pass *p, const struct meter_run *run, const struct meter_verdict *v)
{
    spread(p, span_around(run->at.first_ms, 1), (struct step_figures){.increase = v->increase});
    spread(p, (struct span){run->at.first_ms, run->at.last_ms + 1},
           (struct step_figures){.increase = v->run_increase});
}

static void
note_ignored(struct course *c, int64_t ms)
{
    c->ignored_ms           = c->has_ignored_readings ? time_max(c->ignored_ms, ms) : ms;
    c->has_ignored_readings = true;
}

static void
note_omissions(struct course *c, const struct meter_run *run, const struct meter_verdict *v)
{
    uint32_t leap_count =
        (c->counter == COUNTER_UNDECLARED ? run->leap_count : 0) + (v->change == CHANGE_LEAP);
    if (v->is_overruled)
        note_ignored(c, run->at.first_ms);
    if (leap_count > 0 && v->change != CHANGE_DETOUR) {
        c->leap_count += leap_count;
        c->leap_ms = run->at.first_ms;
    }
}

/* Between two usable readings, an unusable one changes no total. */
static void
note_unusable_ends(struct course *c)
{
    const struct meter_runs *list = &c->runs;
    if (span_is_empty(c->unusable))
        return;
    if (list->count == 0 ? c->counter != COUNTER_NET
                         : c->unusable.until - 1 > list->at[list->count - 1].at.last_ms)
        note_ignored(c, c->unusable.until - 1);
    else if (list->count > 0 && c->unusable.from < list->at->at.first_ms)
        note_ignored(c, c->unusable.from);
}

/* Judges each device alone, so that nothing counts between two.  `noting` gets what the increase
 * leaves out, and may be NULL. */
static void
fold_runs(const struct meter_runs *all, enum counter_kind kind, struct pass p,
          struct course *noting)
{
    for (uint32_t end = 0; end < all->count;) {
        struct meter_runs own = {.at = all->at + end};
        for (; end < all->count && all->at[end].device == own.at->device; end++)
            own.count++;
        struct meter_verdict *verdict = judge_runs(&own, kind);
        for (uint32_t i = 0; i < own.count; i++) {
            const struct meter_run *run = &own.at[i];
            if (noting && span_has(p.times, run->at.first_ms))
                note_omissions(noting, run, &verdict[i]);
            if (verdict[i].change == CHANGE_DETOUR)
                continue;
            spread_verdict(&p, run, &verdict[i]);
        }
        mem_free(verdict);
    }
}

/* Returns true if the device of this run is declared to restart, or has done so before. */
static bool
is_restarting(const struct course *c, struct meter_run *last)
{
    struct meter_runs own = {.at = last, .count = 1};
    if (c->counter != COUNTER_UNDECLARED)
        return c->counter == COUNTER_RESTARTING;
    for (; own.at > c->runs.at && own.at[-1].device == last->device; own.at--)
        own.count++;
    return counter_infer_kind(&own) == COUNTER_RESTARTING;
}

/* A rise is an advance even if it is a leap.  A fall shows a new meter, unless restarts are the
 * counter's habit. */
static double
find_advance(const struct course *c, struct meter_run *before, const struct meter_run *run,
             const struct meter_verdict *v)
{
    double change = meter_add(run->first, -before->last);
    if (change > 0)
        return v->change == CHANGE_LEAP && v->increase == 0 ? change : v->increase;
    return is_restarting(c, before) ? v->increase : 0;
}

/* Judges all devices as one meter, to find what the folded increase lacks.  A faulty reading at a
 * boundary may delay the advance until a later one, so this also compares the two totals. */
static void
fold_boundaries(struct course *c, struct span times)
{
    struct meter_run *run = c->runs.at, *before = NULL;
    uint32_t          same_count = 0;
    while (same_count < c->runs.count && run[same_count].device == run->device)
        same_count++;
    if (same_count == c->runs.count)
        return;
    struct meter_verdict *verdict = judge_runs(&c->runs, c->counter);
    struct step_figures   joined  = {0};
    struct pass           pass    = {&joined, &joined, times};
    c->left_out_ms                = run[same_count].at.first_ms;
    for (uint32_t i = 0; i < c->runs.count; i++) {
        struct meter_verdict *v = &verdict[i];
        if (v->change == CHANGE_DETOUR ||
            (c->counter == COUNTER_LIFETIME && before && run[i].last == 0))
            continue;
        if (before && before->device != run[i].device && run[i].at.first_ms < times.until) {
            v->increase = find_advance(c, before, &run[i], v);
            if (v->increase > 0 && span_has(times, run[i].at.first_ms))
                c->left_out_increase = meter_add(c->left_out_increase, v->increase);
            if (v->increase > 0 || c->left_out_increase == 0)
                c->left_out_ms = run[i].at.first_ms;
        }
        spread_verdict(&pass, &run[i], v);
        before = &run[i];
    }
    double lacking = meter_add(joined.increase, -c->whole.increase);
    if (lacking - c->left_out_increase > SUM_ERROR * fmax(fabs(joined.increase), 1))
        c->left_out_increase = lacking;
    mem_free(verdict);
}

/* A net meter may be below 0, where only the holds have its readings. */
static void
fold_likely_kind(struct course *c, struct span times)
{
    struct meter_runs   all   = {0};
    struct step_figures whole = {0};
    for (uint32_t i = 0, k = 0; i < c->runs.count || k < c->hold_count;) {
        if (i < c->runs.count &&
            (k == c->hold_count || c->runs.at[i].at.first_ms <= c->hold[k].at.last_ms)) {
            meter_append(&all, &c->runs.at[i++]);
        } else if (c->hold[k++].last < 0) {
            struct meter_run run = meter_run_of(c->hold[k - 1].at.last_ms, c->hold[k - 1].last);
            run.device           = all.count > 0 ? all.at[all.count - 1].device : 0;
            meter_append(&all, &run);
        }
    }
    c->likely_counter = counter_infer_kind(&all);
    fold_runs(&all, c->likely_counter, (struct pass){&whole, &whole, times}, NULL);
    c->likely_increase = whole.increase;
    mem_free(all.at);
}

bool
course_fold(struct courses *set, struct course *c, uint32_t steps_max)
{
    sort_course(set, c);
    const struct span times = find_folded_times(set, c);
    uint32_t          cap   = 0;
    for (int64_t ms = times.from; ms < times.until; ms = grid_step_at(&set->grid, ms).until) {
        if (c->step_count == steps_max)
            return false;
        if (c->step_count == cap) {
            cap     = 2 * cap + 16;
            c->step = mem_resize(c->step, cap * sizeof *c->step);
        }
        c->step[c->step_count++] =
            (struct step_figures){.start_ms = grid_step_at(&set->grid, ms).from};
    }
    if (c->step_count == 0)
        return true;
    struct pass pass = {c->step, c->step + c->step_count - 1, times};
    drop_overlaps(set, &c->runs);
    fold_runs(&c->runs, c->counter, pass, c);
    note_unusable_ends(c);
    if (set->wants_increase && c->counter == COUNTER_UNDECLARED)
        fold_likely_kind(c, times);
    pass.times.until = time_min(times.until, set->now_ms);
    fold_holds(c, pass);
    for (uint32_t i = 0; i < c->step_count; i++) {
        c->whole.area += c->step[i].area;
        c->whole.covered_ms += c->step[i].covered_ms;
        c->whole.increase = meter_add(c->whole.increase, c->step[i].increase);
    }
    fold_boundaries(c, times);
    return true;
}

double
course_round_figure(double value)
{
    if (fabs(value) < 1e-9 || fabs(value) >= 1e12)
        return value;
    double scale = pow(10, FIGURE_DIGITS - ceil(log10(fabs(value))));
    return rint(value * scale) / scale;
}
