/* meter.c - judges the changes between the runs of a meter; meter.h has the rule.
 *
 * Detours are measured by the pace, but the returns of an inverter that says 0 each night must not
 * set that pace.  So the first pass marks the changes that have the shape of a detour, the second
 * measures the pace without them, and the third gives the verdicts.  Two further passes find the
 * noise among the remaining falls, and subtract it from the rises. */
#include "history/series/meter.h"

#include "base/mem.h"

#include <math.h>
#include <stdlib.h>

enum {
    /* A return to the old level is strong evidence, so a detour may be much smaller than a leap. */
    DETOUR_PACES  = 3,
    DETOUR_DIGITS = 10,
    LEAP_FACTOR   = 100, /* for both the pace and the last digit */
    PACE_RANK     = 3,
    PACE_DAYS     = METER_MARGIN_MS / DAY_MS - 1,
    UNSEEN_FACTOR = 10, /* a meter that says 0 may count this many times its usual use */
    NOISE_HOURS   = 6,
    NOISE_FACTOR  = 4,  /* a fall of up to this many times the meter's noise is noise, too */
    SOUGHT_MAX    = 16, /* changes that the search for a return passes */
};
#define BRIEF_MS (2 * HOUR_MS)
#define DIGIT_MIN 0.001     /* further decimals mostly come from converting a unit */
#define LEAP_DIGIT_MIN 0.01 /* so that neither a kettle in kWh nor 0.254 mm of rain is a leap */

/* The behaviour of the meter in one day, or in the days around one. */
struct habit {
    int64_t  day, observed_ms;
    double   largest[PACE_RANK]; /* of the rises between runs; 0 where there are fewer */
    double   others, run_pace;   /* the sum of all other rises; the highest pace within a run */
    double   digit, noise;
    double   pace;       /* only for several days; 0 if the meter has not risen */
    uint32_t rise_count; /* likewise; up to PACE_RANK */
};

struct trial {
    const struct meter_run *run;
    uint32_t                count;
    uint32_t               *next_fall;  /* the next run that begins with a fall, or `count` */
    bool                   *is_suspect; /* the change to this run may begin or end a detour */
    double                  rate; /* the meter's usual use in a millisecond; 0 in the first pass */
};

static double
larger(double a, double b)
{
    return a > b ? a : b;
}

static double
smaller(double a, double b)
{
    return a < b ? a : b;
}

double
meter_add(double a, double b)
{
    double rounded = rint((a + b) * 1e6) / 1e6;
    return fabs(rounded - (a + b)) <= 4e-16 * larger(fabs(a), fabs(b)) ? rounded : a + b;
}

static double
change_to(const struct trial *t, uint32_t index)
{
    return index > 0 && index < t->count ? t->run[index].first - t->run[index - 1].last : 0;
}

/* Counts whole days, which are the same for a reading and for the run that contains it. */
static bool
is_forgotten(const struct trial *t, uint32_t earlier, uint32_t later)
{
    return time_index(t->run[later].at.first_ms, DAY_MS) >
           time_index(t->run[earlier].at.first_ms, DAY_MS) + PACE_DAYS;
}

static bool
is_brief(const struct trial *t, uint32_t away, uint32_t back)
{
    return t->run[back].at.first_ms - t->run[away].at.first_ms <= BRIEF_MS;
}

/* ---- wrong zeros ---- */

/* Returns the last run before `index` that has a change or begins with one, or else run 0. */
static uint32_t
find_last_change(const struct trial *t, uint32_t index)
{
    do
        index--;
    while (index > 0 && !t->run[index].edges.has_change && change_to(t, index) == 0);
    return index;
}

/* Returns the run with which the meter is soon back from a fall to 0, or 0 if there is none. */
static uint32_t
find_return_from_zero(const struct trial *t, uint32_t away)
{
    if (t->run[away].first != 0 || change_to(t, away) == 0)
        return 0;
    double   level = t->run[away - 1].last;
    uint32_t back  = away;
    while (back + 1 < t->count && t->run[back].first == 0 && !t->run[back].edges.has_change)
        back++;
    double value = t->run[back].first;
    return is_brief(t, away, back) && value >= level && value <= 2 * level ? back : 0;
}

/* Likewise, unless the meter has just shown that it counts that much at once.  A return from
 * another wrong 0 does not show that. */
static uint32_t
find_wrong_zero(const struct trial *t, uint32_t away)
{
    uint32_t back = find_return_from_zero(t, away);
    if (back == 0)
        return 0;
    double   level     = t->run[away - 1].last;
    bool     is_switch = level == 1 && t->run[back].first == 1;
    uint32_t rose      = find_last_change(t, away);
    if (is_forgotten(t, rose, away) || (rose == 0 && !t->run[0].edges.has_change))
        return is_switch ? 0 : back;
    if (t->run[rose].edges.has_change || t->run[rose - 1].last > 0)
        return back;
    bool rests = t->run[back].first == level && !is_switch;
    return rests && find_return_from_zero(t, find_last_change(t, rose)) == rose ? back : 0;
}

/* ---- the shape of a detour ---- */

/* In these functions, the meter leaves `level` with the run `away`, and `back` is the run with
 * which it returns.  A search gives 0 if there is no return. */

/* A meter that says 0 goes on counting unseen, for however long. */
static bool
is_return(const struct trial *t, double level, uint32_t away, uint32_t back)
{
    double  jump    = smaller(fabs(t->run[away].first - level), fabs(change_to(t, back)));
    double  miss    = t->run[back].first - level;
    int64_t away_ms = t->run[back].at.first_ms - t->run[away].at.first_ms;
    bool    is_zero = t->run[away].first == 0 && t->run[back - 1].last == 0;
    double  unseen  = is_zero ? UNSEEN_FACTOR * t->rate * (double)away_ms : 0;
    return miss >= -jump / LEAP_FACTOR && miss <= larger(jump / 2, unseen) &&
           (is_zero || away_ms <= METER_MARGIN_MS);
}

/* A meter that counts on for hours has really been there. */
static bool
has_settled(const struct trial *t, uint32_t away, uint32_t back)
{
    return t->run[back - 1].last > t->run[away].first &&
           t->run[back - 1].at.last_ms - t->run[away].at.first_ms >= BRIEF_MS;
}

static uint32_t
find_return_from_dip(const struct trial *t, double level, uint32_t away)
{
    double middle = (level + t->run[away].first) / 2;
    for (uint32_t back = away + 1, sought = 0; back < t->count && sought < SOUGHT_MAX; back++) {
        if (t->run[back - 1].last > middle || has_settled(t, away, back))
            return 0;
        if (t->run[back].first > middle)
            return is_return(t, level, away, back) ? back : 0;
        sought += change_to(t, back) != 0;
    }
    return 0;
}

/* The time between two dips looks like a spike.  The true level is the one that advances. */
static uint32_t
find_return_from_spike(const struct trial *t, double level, uint32_t away)
{
    double   middle = (level + t->run[away].first) / 2;
    uint32_t back   = t->next_fall[away];
    for (int sought = 0; back < t->count && t->run[back].first > middle && sought < SOUGHT_MAX;
         sought++)
        back = t->next_fall[back];
    if (back == t->count || !is_return(t, level, away, back))
        return 0;
    if (t->run[back].first > level)
        return back;
    uint32_t again = find_return_from_dip(t, t->run[back - 1].last, back);
    return has_settled(t, away, back) || (again > 0 && t->run[again].first > t->run[away].first)
               ? 0
               : back;
}

static uint32_t
find_return(const struct trial *t, double level, uint32_t away)
{
    if (t->run[away].first == level)
        return 0;
    return t->run[away].first < level ? find_return_from_dip(t, level, away)
                                      : find_return_from_spike(t, level, away);
}

static void
mark_suspects(struct trial *t)
{
    for (uint32_t i = t->count, fall = t->count; i-- > 0;) {
        t->next_fall[i] = fall;
        fall            = change_to(t, i) < 0 ? i : fall;
    }
    for (uint32_t i = 1; i < t->count; i++) {
        uint32_t back = find_return(t, t->run[i - 1].last, i);
        if (back > 0)
            t->is_suspect[i] = t->is_suspect[back] = true;
    }
}

/* ---- the pace ---- */

static double
find_last_digit(double value)
{
    if (value == rint(value))
        return 1;
    if (value == rint(value * 10) / 10)
        return 0.1;
    return value == rint(value * 100) / 100 ? 0.01 : DIGIT_MIN;
}

static void
note_rise(struct habit *h, double rise)
{
    for (int i = 0; i < PACE_RANK; i++) {
        double old    = h->largest[i];
        h->largest[i] = larger(old, rise);
        rise          = smaller(old, rise);
    }
    h->others += rise;
}

/* A longer silence says nothing about the meter's rate. */
static int64_t
observed_before(const struct trial *t, uint32_t index)
{
    return time_min(t->run[index].at.first_ms - t->run[index - 1].at.last_ms, DAY_MS);
}

/* Appends a habit for each day that has runs. */
static void
measure_days(const struct trial *t, struct buf *days)
{
    for (uint32_t i = 0; i < t->count;) {
        struct habit h = {time_index(t->run[i].at.first_ms, DAY_MS), .digit = 1};
        for (; i < t->count && t->run[i].at.first_ms < (h.day + 1) * DAY_MS; i++) {
            const struct meter_run *run = &t->run[i];
            if (!t->is_suspect[i] && change_to(t, i) > 0)
                note_rise(&h, meter_add(run->first, -run[-1].last));
            if (h.digit > DIGIT_MIN)
                h.digit = smaller(h.digit,
                                  smaller(find_last_digit(run->first), find_last_digit(run->pace)));
            h.others += run->rise;
            h.run_pace = larger(h.run_pace, run->pace);
            h.observed_ms += run->at.last_ms - run->at.first_ms + (i ? observed_before(t, i) : 0);
        }
        CHECK(buf_add(days, (struct str){(const uint8_t *)&h, sizeof h}) == ERR_OK);
    }
}

static struct habit
measure_around(const struct buf *days, size_t index)
{
    const struct habit *day = (const void *)days->p;
    struct habit        h   = {day[index].day, .digit = 1};
    while (index > 0 && day[index - 1].day >= h.day - PACE_DAYS)
        index--;
    for (; index < days->n / sizeof h && day[index].day <= h.day + PACE_DAYS; index++) {
        for (int i = 0; i < PACE_RANK; i++)
            note_rise(&h, day[index].largest[i]);
        h.others += day[index].others;
        h.observed_ms += day[index].observed_ms;
        h.run_pace = larger(h.run_pace, day[index].run_pace);
        h.digit    = smaller(h.digit, day[index].digit);
        h.noise    = larger(h.noise, day[index].noise);
    }
    while (h.rise_count < PACE_RANK && (h.largest[h.rise_count] > 0 || h.run_pace > 0))
        h.pace = larger(h.largest[h.rise_count++], h.run_pace);
    return h;
}

/* Moves `h` on to the run's day.  `day_count` says how many days `h` has been through. */
static void
move_habit(struct habit *h, size_t *day_count, const struct buf *days, const struct meter_run *run)
{
    while (*day_count == 0 || run->at.first_ms >= (h->day + 1) * DAY_MS)
        *h = measure_around(days, (*day_count)++);
}

/* Returns the meter's usual use in a millisecond, leaving out some of the observed time. */
static double
find_rate(const struct habit *h, int64_t left_out_ms)
{
    return (h->others + h->rise_count * h->pace) /
           (double)time_max(h->observed_ms - left_out_ms, STEP_MS);
}

/* Returns what the meter may usually count in the time before a run. */
static double
expect_rise(const struct trial *t, const struct habit *h, int64_t since_ms, uint32_t index)
{
    bool   is_measured = time_index(t->run[index].at.first_ms, DAY_MS) <= h->day + PACE_DAYS;
    double rate        = find_rate(h, is_measured ? observed_before(t, index) : 0);
    return larger(h->pace, rate * (double)(t->run[index].at.first_ms - since_ms));
}

/* ---- verdicts ---- */

static double
ordinary_max(const struct habit *h)
{
    return larger(DETOUR_PACES * h->pace, DETOUR_DIGITS * h->digit);
}

static double
leap_min(const struct habit *h, double usual)
{
    return LEAP_FACTOR * larger(usual, larger(h->digit, LEAP_DIGIT_MIN));
}

/* Returns the run with which the meter is back, or 0 if no detour begins here. */
static uint32_t
find_detour(const struct trial *t, const struct habit *h, double level, uint32_t away)
{
    double   jump = t->run[away].first - level;
    uint32_t back = fabs(jump) > ordinary_max(h) ? find_return(t, level, away) : 0;
    if (back == 0)
        return 0;
    double size = jump > 0 ? jump : change_to(t, back), miss = t->run[back].first - level;
    bool   is_sure;
    /* After some hours at 0, a kettle's counter for the day may well reach yesterday's value. */
    if (jump < 0 && !is_brief(t, away, back) && size <= DETOUR_PACES * ordinary_max(h))
        return 0;
    if (jump > 0 && t->run[back].first <= ordinary_max(h)) /* it may be a use, and a restart */
        is_sure = size > leap_min(h, h->pace) && (h->pace > 0 || is_brief(t, away, back));
    else if (h->pace == 0)
        is_sure = size > larger(leap_min(h, 0), 10 * miss);
    else /* a dip may be a restart, and an outage */
        is_sure = size > ordinary_max(h) &&
                  (jump > 0 || miss <= ordinary_max(h) ||
                   size > DETOUR_PACES * expect_rise(t, h, t->run[back - 1].at.last_ms, back));
    return is_sure ? back : 0;
}

/* A rise beside a similar one is a rare use, and so is one of less than a tenth, since a new meter
 * hardly ever begins just above the old one.  Without another rise to compare with, only a reading
 * that doubles or halves within an hour is a leap. */
static bool
is_leap(const struct trial *t, const struct habit *h, const struct meter_run *before,
        uint32_t index, double size)
{
    const struct meter_run *run = &t->run[index];
    double low = smaller(before->last, run->first), high = larger(before->last, run->first);
    bool   is_rise = run->first > before->last;
    if (size <= leap_min(h, 0) || (is_rise && size < low / 10))
        return false;
    if (h->rise_count <= (is_rise && !t->is_suspect[index]))
        return low > leap_min(h, 0) && high > 2 * low &&
               run->at.first_ms - before->at.last_ms <= HOUR_MS;
    for (uint32_t i = index - 1; is_rise && i <= index + 1 && i < t->count; i += 2)
        if (!t->is_suspect[i] && change_to(t, i) > size / 10 && change_to(t, i) < size * 10 &&
            llabs(t->run[i].at.first_ms - run->at.first_ms) < BRIEF_MS)
            return false;
    return size > LEAP_FACTOR * expect_rise(t, h, before->at.last_ms, index);
}

/* Fills in a zeroed verdict. */
static void
judge_change(const struct trial *t, const struct habit *h, const struct meter_run *before,
             uint32_t index, struct meter_verdict *v)
{
    double value = t->run[index].first, change = meter_add(value, -before->last);
    double counted = value < before->last / 2 ? value : change, gain = larger(counted, 0);
    double rise = larger(change, 0), fall = larger(-counted, 0);
    bool   is_ordinary =
        fabs(change) <= (h->rise_count == PACE_RANK ? ordinary_max(h) : DETOUR_DIGITS * h->digit);
    if (!is_ordinary && is_leap(t, h, before, index, fabs(counted))) {
        *v = (struct meter_verdict){.change = CHANGE_LEAP, .edges.has_change = true};
        return;
    }
    if ((value == 0) != (before->last == 0)) /* the hours around may show that the 0 is wrong */
        is_ordinary = false;
    v->change     = is_ordinary ? CHANGE_ORDINARY : CHANGE_LARGE;
    v->edges      = (struct meter_edges){rise, rise, change != 0};
    v->gain       = gain;
    v->pace       = h->pace > 0 ? smaller(gain, h->pace) : gain;
    v->small_fall = fall;
}

static void
judge_changes(struct trial *t, const struct buf *days, struct meter_verdict *verdict)
{
    struct habit habit     = {0};
    size_t       day_count = 0;
    for (uint32_t i = 1, before = 0; i < t->count;) {
        move_habit(&habit, &day_count, days, &t->run[i]);
        t->rate       = find_rate(&habit, 0);
        uint32_t back = before == i - 1 ? find_wrong_zero(t, i) : 0;
        if (back == 0)
            back = find_detour(t, &habit, t->run[before].last, i);
        if (back > 0)
            verdict[i].is_overruled = t->run[i].first > t->run[before].last;
        while (i < back)
            verdict[i++].change = CHANGE_DETOUR;
        if (back == 0) {
            judge_change(t, &habit, &t->run[before], i, &verdict[i]);
            before = i++;
        }
    }
}

/* ---- noise ---- */

/* Three small falls in a row are evidence of noise if they come within NOISE_HOURS, or if the third
 * ends below the start of the first.  The noise has the size of the smallest of them. */
static void
measure_noise(const struct trial *t, struct habit *day, struct meter_verdict *verdict)
{
    struct meter_verdict *first = NULL, *second = NULL;          /* the last two falls */
    double                first_advance = 0, second_advance = 0; /* since each of them began */
    for (uint32_t i = 0; i < t->count; i++) {
        const struct meter_run *run = &t->run[i];
        struct meter_verdict   *v   = &verdict[i];
        if (v->change == CHANGE_DETOUR)
            continue;
        while (run->at.first_ms >= (day->day + 1) * DAY_MS)
            day++;
        if (v->small_fall > 0 && first) {
            uint32_t began = (uint32_t)(first - verdict);
            int64_t  hours = time_index(run->at.first_ms, HOUR_MS) -
                            time_index(t->run[began].at.first_ms, HOUR_MS);
            if (hours < NOISE_HOURS ||
                (first_advance < v->small_fall && !is_forgotten(t, began, i)))
                v->noise = smaller(v->small_fall, smaller(first->small_fall, second->small_fall));
            first->noise  = larger(first->noise, v->noise);
            second->noise = larger(second->noise, v->noise);
        }
        if (v->small_fall > 0) {
            first          = second;
            first_advance  = meter_add(second_advance, -v->small_fall);
            second         = v;
            second_advance = -v->small_fall;
        }
        if (run->noise > 0) /* it has further falls, so the next one is not in a row with these */
            first = second = NULL;
        if (second) {
            first_advance  = meter_add(first_advance, v->gain + run->rise);
            second_advance = meter_add(second_advance, v->gain + run->rise);
        }
        day->noise = larger(day->noise, larger(v->noise, run->noise));
    }
}

static void
append_edges(struct meter_edges *to, const struct meter_edges *next)
{
    if (next->has_change)
        *to = (struct meter_edges){to->has_change ? to->first_rise : next->first_rise,
                                   next->last_rise, true};
}

/* After a true correction, a meter goes on with its usual rise.  After a single low reading, it
 * shows the fall and two usual rises at once. */
static bool
is_flicker(const struct trial *t, const struct meter_verdict *verdict, uint32_t index,
           double rise_before)
{
    struct meter_edges after = t->run[index].edges;
    for (uint32_t i = index + 1; i < t->count && !after.has_change; i++)
        if (verdict[i].change != CHANGE_DETOUR)
            after = verdict[i].edges.has_change ? verdict[i].edges : t->run[i].edges;
    double fall = verdict[index].small_fall, rise = after.first_rise;
    return rise == fall || (rise > larger(fall, 2 * rise_before) && rise < 4 * fall);
}

/* Repays the debts in their order, and returns what is left of the rise. */
static double
repay_debts(double *debt, int count, double rise)
{
    for (int i = 0; i < count && rise > 0; i++) {
        double paid = smaller(debt[i], rise);
        if (paid > 0) {
            debt[i] = meter_add(debt[i], -paid);
            rise    = meter_add(rise, -paid);
        }
    }
    return rise;
}

/* A debt lapses after PACE_DAYS, so that it cannot reach beyond the margin. */
static void
subtract_noise(const struct trial *t, const struct buf *days, struct meter_verdict *verdict)
{
    double             debt[PACE_DAYS + 1] = {0}; /* from today, yesterday, and so on */
    struct meter_edges past                = {0};
    struct habit       habit               = {0};
    size_t             day_count           = 0;
    for (uint32_t i = 0, changed = 0; i < t->count; i++) {
        const struct meter_run *run = &t->run[i];
        struct meter_verdict   *v   = &verdict[i];
        if (v->change == CHANGE_DETOUR)
            continue;
        int64_t last_day = habit.day;
        move_habit(&habit, &day_count, days, run);
        for (int64_t n = time_min(habit.day - last_day, PACE_DAYS + 1); n > 0; n--) {
            memmove(debt + 1, debt, PACE_DAYS * sizeof *debt);
            debt[0] = 0;
        }
        if (v->small_fall > 0 &&
            (v->small_fall <= NOISE_FACTOR * habit.noise ||
             is_flicker(t, verdict, i, is_forgotten(t, changed, i) ? 0 : past.last_rise)))
            v->debt = v->small_fall;
        debt[0] += v->debt;
        v->increase     = repay_debts(debt, PACE_DAYS + 1, v->gain);
        v->run_increase = repay_debts(debt, PACE_DAYS + 1, run->rise);
        debt[0] += run->debt;
        append_edges(&past, &v->edges);
        append_edges(&past, &run->edges);
        changed = v->edges.has_change || run->edges.has_change ? i : changed;
    }
}

struct meter_verdict *
meter_judge(const struct meter_runs *list)
{
    struct meter_verdict *verdict = mem_new((list->count + 1) * sizeof *verdict);
    struct trial t    = {list->at, list->count, mem_new((list->count + 1) * sizeof *t.next_fall),
                         .is_suspect = mem_new(list->count + 1)};
    struct buf   days = {0};
    mark_suspects(&t);
    measure_days(&t, &days);
    judge_changes(&t, &days, verdict);
    measure_noise(&t, (void *)days.p, verdict);
    subtract_noise(&t, &days, verdict);
    buf_fini(&days);
    mem_free(t.next_fall);
    mem_free(t.is_suspect);
    return verdict;
}

/* ---- lists ---- */

void
meter_append(struct meter_runs *list, const struct meter_run *run)
{
    if (list->count == list->cap) {
        list->cap += list->cap / 2 + 8;
        list->at = mem_resize(list->at, list->cap * sizeof *list->at);
    }
    list->at[list->count++] = *run;
}

/* Each of these leaves fewer runs than the one before, and less for a later verdict to correct. */
enum joining { JOIN_ORDINARY, JOIN_OVER_DETOURS, JOIN_ALL };

static void
append_run(struct meter_run *to, const struct meter_verdict *v, const struct meter_run *run)
{
    double debt    = meter_add(to->debt, v->debt);
    double rise    = repay_debts(&debt, 1, meter_add(v->gain, run->rise));
    to->at.last_ms = run->at.last_ms;
    to->last       = run->last;
    to->rise       = meter_add(to->rise, rise);
    to->debt       = meter_add(debt, run->debt);
    to->pace       = larger(to->pace, larger(v->pace, run->pace));
    to->noise      = larger(to->noise, larger(v->noise, run->noise));
    to->leap_count += run->leap_count + (v->change == CHANGE_LEAP);
    append_edges(&to->edges, &v->edges);
    append_edges(&to->edges, &run->edges);
}

/* Writes the joined runs to `out`, which may be NULL, or lie at or before `run`.  Returns their
 * number. */
static uint32_t
join_runs(const struct meter_run *run, const struct meter_verdict *verdict, uint32_t count,
          enum joining how, struct meter_run *out)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct meter_verdict *v = &verdict[i];
        if (v->change == CHANGE_DETOUR && how != JOIN_ORDINARY)
            continue;
        bool joins = how == JOIN_ALL ||
                     (v->change == CHANGE_ORDINARY && v->small_fall <= NOISE_FACTOR * v->noise);
        if (how == JOIN_ORDINARY && i > 0 && v[-1].change == CHANGE_DETOUR)
            joins = v->change == CHANGE_DETOUR && run[i].first == run[i - 1].last;
        if (kept == 0 || !joins) {
            if (out)
                out[kept] = run[i];
            kept++;
        } else if (out) {
            append_run(&out[kept - 1], v, &run[i]);
        }
    }
    return kept;
}

static bool
has_only_risen(const struct meter_run *run)
{
    return run->leap_count == 0 && fabs(run->first + run->rise - run->last) <= run->last / 1e9;
}

/* Keeps apart each fall, the rise before it, and the hours in which the meter may come back. */
static void
protect_falls(const struct meter_runs *list, struct meter_verdict *verdict)
{
    int64_t fell_ms = -FAR_MS;
    for (uint32_t i = 1; i < list->count; i++) {
        const struct meter_run *run = &list->at[i];
        bool falls = run->first < run[-1].last || !has_only_risen(run - 1) || !has_only_risen(run);
        bool is_new_hour = run->at.first_ms / HOUR_MS != run[-1].at.last_ms / HOUR_MS;
        bool is_near     = (is_new_hour && run[-1].at.last_ms - fell_ms <= BRIEF_MS) ||
                       (i + 1 < list->count && run[1].first < run->last);
        fell_ms = falls ? run->at.first_ms : fell_ms;
        if (verdict[i].change == CHANGE_ORDINARY && (falls || is_near))
            verdict[i].change = CHANGE_LARGE;
    }
}

void
meter_join(struct meter_runs *list, bool keeps_falls, uint32_t runs_max, meter_cut *cut, void *ctx)
{
    if (list->count < 2)
        return;
    struct meter_verdict *verdict = meter_judge(list);
    struct meter_run     *run     = list->at;
    uint32_t              kept    = 0;
    if (keeps_falls)
        protect_falls(list, verdict);
    for (uint32_t first = 0, end; first < list->count; first = end) {
        int64_t      until_ms = cut ? cut(ctx, run[first].at.first_ms) : FAR_MS;
        enum joining how      = JOIN_ORDINARY;
        for (end = first + 1; end < list->count && run[end].at.last_ms < until_ms &&
                              run[end].device == run[first].device;)
            end++;
        while (join_runs(run + first, verdict + first, end - first, how, NULL) > runs_max)
            how++;
        kept += join_runs(run + first, verdict + first, end - first, how, run + kept);
    }
    list->count = kept;
    mem_free(verdict);
}
