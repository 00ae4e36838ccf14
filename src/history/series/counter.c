/* counter.c - applies the rules of counter.h to *points*, which are the ends of the runs.
 *
 * The meter reaches the first point of a run in one step, and the last point *gradually*.  Only a
 * single step can be a spike, a leap or a jump back.  Each point knows the next higher and the next
 * lower one, so that a look ahead does not visit each reading of a week. */
#include "history/series/counter.h"

#include "base/mem.h"
#include "history/decode/body_fields.h"

#include <math.h>

#define SPIKE_MS (6 * HOUR_MS)   /* a lifetime counter's spike or noise ends within this time */
#define DROPOUT_MS (2 * HOUR_MS) /* the same for a restarting counter's false dip or spike */
#define COMPARED_MS (METER_MARGIN_MS - DAY_MS)
enum {
    LEAP_FACTOR = 10,
    SOUGHT_MAX  = 64, /* points that the search for the end of a spike visits */
    SPIKES_MAX  = 12, /* more spikes of one size within COMPARED_MS are the meter's habit */
};

struct point {
    int64_t  ms;
    double   value, step; /* the latter is the largest single rise since the point before */
    double   gain;
    int64_t  silent_ms;     /* since the meter last showed the level from which it gains */
    uint32_t higher, lower; /* the indexes of the next such points, or of the end */
    uint32_t run_index;
    bool     is_in_run, is_gradual;
    bool     is_suspect;   /* the gain counts only if the days around make it plausible */
    bool     is_overruled; /* a spike or a dropout of a restarting counter begins here */
};

/* An extra point at FAR_MS ends the list. */
struct points {
    struct point *at;
    uint32_t      count;
};

enum counter_kind
counter_find_kind(struct str declaration, struct str field)
{
    uint8_t           room[2][FIELD_PATH_BYTES_MAX];
    enum counter_kind general = COUNTER_UNDECLARED;
    for (struct str name; declaration.n > 0;) {
        enum counter_kind kind = counter_declaration_take(&declaration, &name);
        if (!name.p)
            general = kind;
        else if (str_eq(body_field_flatten(name, room[0]), body_field_flatten(field, room[1])))
            return kind;
    }
    return general;
}

/* ---- points ---- */

double
counter_find_hidden_peaks(const struct meter_run *run)
{
    double lost = meter_add(meter_add(run->first, -run->last), run->rise - run->debt);
    return run->leap_count == 0 && lost >= run->first && lost > run->last / 1e6 ? lost : 0;
}

/* Writes up to four values, and returns their number. */
static uint32_t
list_values(const struct meter_run *run, enum counter_kind kind, double *value)
{
    double   peaks = kind == COUNTER_RESTARTING ? counter_find_hidden_peaks(run) : 0;
    uint32_t count = 0;
    value[count++] = run->first;
    if (peaks > 0)
        value[count++] = peaks;
    if (peaks > 0 && run->last >= peaks / 2)
        value[count++] = 0;
    if (peaks > 0 || run->at.last_ms > run->at.first_ms || run->last != run->first)
        value[count++] = run->last;
    return count;
}

/* Leaves out the readings that the kind ignores.  Free `at`. */
static struct points
list_points(const struct meter_runs *list, enum counter_kind kind)
{
    double value[4], before = 0;
    size_t cap = 1;
    for (uint32_t i = 0; i < list->count; i++)
        cap += list_values(&list->at[i], kind, value);
    struct points all = {mem_new(cap * sizeof *all.at), 0};
    for (uint32_t i = 0; i < list->count; i++) {
        const struct meter_run *run = &list->at[i];
        for (uint32_t k = 0, count = list_values(run, kind, value); k < count; k++) {
            if (kind == COUNTER_NET ? value[k] == 0 : value[k] < 0)
                continue;
            struct point *p = &all.at[all.count++];
            p->run_index    = i;
            p->is_in_run    = k > 0;
            p->is_gradual   = k > 0 && run->leap_count == 0;
            p->ms           = k > 0 ? run->at.last_ms : run->at.first_ms;
            p->step         = p->is_gradual ? run->pace : value[k] - before;
            p->value = before = value[k];
        }
    }
    all.at[all.count].ms = FAR_MS;
    for (uint32_t i = all.count; i-- > 0;) {
        struct point *p = &all.at[i];
        for (p->higher = i + 1; p->higher < all.count && all.at[p->higher].value <= p->value;)
            p->higher = all.at[p->higher].higher;
        for (p->lower = i + 1; p->lower < all.count && all.at[p->lower].value >= p->value;)
            p->lower = all.at[p->lower].lower;
    }
    return all;
}

/* Returns the point with which the meter is back at `level` after a dip, or NULL.  The meter has
 * `jump_ms` if it rises by `jump` in one step, and otherwise `climb_ms`. */
static struct point *
find_return(struct points all, const struct point *dip, double level, double jump, int64_t jump_ms,
            int64_t climb_ms)
{
    bool has_jumped = false;
    for (struct point *p = &all.at[dip->higher]; p->ms - dip->ms <= jump_ms;
         p               = &all.at[p->higher]) {
        has_jumped |= p->step >= jump;
        if (p->value >= level)
            return has_jumped || p->ms - dip->ms < climb_ms ? p : NULL;
    }
    return NULL;
}

/* Walks backwards from `centre`, and then forwards, through the points within COMPARED_MS of it or
 * of the silence before it.  Returns the point after `p` on that walk, or NULL. */
static const struct point *
walk_around(struct points all, const struct point *centre, const struct point *p)
{
    if (p <= centre && p > all.at && centre->ms - centre->silent_ms - p[-1].ms <= COMPARED_MS)
        return p - 1;
    p = p > centre ? p + 1 : centre + 1;
    return p->ms - centre->ms <= COMPARED_MS ? p : NULL;
}

/* ---- lifetime ---- */

/* Returns the lowest value of the next hours that is not a dip below the level. */
static double
find_lasting_value(struct points all, const struct point *risen, double level)
{
    const struct point *p      = risen;
    double              lowest = risen->value;
    for (int sought = 0; sought < SOUGHT_MAX && p->ms - risen->ms <= SPIKE_MS; sought++) {
        bool is_dip = p->value < level || p->value == 0;
        if (!is_dip && p->value < lowest)
            lowest = p->value;
        p = &all.at[is_dip ? p->higher : p->lower];
    }
    return lowest;
}

static void
count_lifetime(struct points all)
{
    double  level    = all.at->value;
    int64_t shown_ms = all.at->ms;
    for (struct point *p = all.at + 1; p < all.at + all.count; p++) {
        double value = p->value;
        if (value > level) {
            value = find_lasting_value(all, p, level);
            if (value < p->value && !p->is_gradual)
                continue;
            p->gain       = meter_add(value, -level);
            p->is_suspect = !p->is_gradual || p[-1].value > level;
        } else if (value < level) {
            if (value == 0)
                continue;
            struct point *back =
                find_return(all, p, level, (level - value) / 2, METER_MARGIN_MS, SPIKE_MS + 1);
            if (back) {
                p = back - 1;
                continue;
            }
            p->is_suspect = p[-1].value == 0; /* a new meter, which has begun at 0 */
            p->gain       = p->is_suspect ? value : 0;
        }
        p->silent_ms = p->ms - shown_ms;
        shown_ms     = p->ms;
        level        = value;
    }
}

/* A leap is ten times all other gains of the days around, for each day of silence before it.  The
 * largest other step is left out, so that two leaps cannot hide each other.  Without other gains,
 * the old level is the measure, except for a meter that is read too seldom to have any. */
static bool
is_leap(struct points all, const struct point *risen)
{
    double needed = risen->gain / LEAP_FACTOR * DAY_MS / (double)time_max(risen->silent_ms, DAY_MS);
    double others = 0, largest = 0, level = risen->value - risen->gain;
    uint32_t count = 0;
    for (const struct point *p = risen; others < needed && (p = walk_around(all, risen, p));) {
        bool is_largest = p->is_suspect && p->gain > largest;
        others += is_largest ? largest : p->gain;
        largest = is_largest ? p->gain : largest;
        count += p->gain > 0;
    }
    if (count == 0)
        return level > 0 && level < needed && risen->silent_ms <= COMPARED_MS;
    return others + (count < 3 ? largest : 0) < needed;
}

/* ---- restarting ---- */

static bool
falls_further(const struct point *p)
{
    return p[1].ms - p->ms <= DROPOUT_MS && p[1].value < p->value;
}

/* Returns the point with which the meter jumps back to its peak, or NULL if it has restarted.  The
 * count began `age_ms` ago.  A new count soon reaches a young peak, so a return has to be much
 * quicker.  A 0 that comes too early for a daily restart may last longer, if one step undoes it. */
static struct point *
find_dropout_end(struct points all, const struct point *dip, double peak, int64_t age_ms)
{
    double        fall = peak - dip->value;
    struct point *back = find_return(all, dip, peak, fall / 2, time_min(age_ms / 3, DROPOUT_MS), 0);
    if (!back && dip->value == 0 && age_ms < DAY_MS - DROPOUT_MS)
        back = find_return(all, dip, peak, fall, time_min(age_ms / 2, SPIKE_MS), 0);
    if (back && back[-1].value > 0 && back[1].value >= back[-1].value && back[1].value < peak / 2)
        return NULL; /* a spike, around which the new count goes on */
    return back;
}

/* A spike in the middle of a count shows itself, because the meter goes on near its earlier peak.
 * A spike before a 0 looks like a shower before midnight, so is_spike() judges it by its size. */
static void
count_restarting(struct points all)
{
    double  peak     = all.at->value;
    int64_t begun_ms = all.at->ms - DAY_MS;
    for (struct point *p = all.at + 1; p < all.at + all.count; p++) {
        if (p->value < peak / 2) {
            if (falls_further(p))
                continue;
            struct point *back = find_dropout_end(all, p, peak, p->ms - begun_ms);
            p->is_overruled    = back != NULL;
            begun_ms           = back ? begun_ms : p[-1].ms;
            p                  = back ? back : p;
            peak               = back ? peak : 0;
        }
        if (p->value <= peak)
            continue;
        struct point *after = &all.at[p->lower];
        double        rise  = meter_add(p->value, -peak);
        bool          is_brief =
            !p->is_gradual && after->ms - p->ms <= DROPOUT_MS && after->value < peak + rise / 2;
        if (is_brief && peak > 0 && after->value >= peak && !falls_further(after) &&
            after[-1].value - p->value <= rise / LEAP_FACTOR) {
            p->is_overruled = true;
            p               = after - 1;
            continue;
        }
        p->is_suspect = is_brief;
        p->gain       = rise;
        peak          = p->value;
    }
}

/* A spike is ten times as high as anything that the meter has counted in the days around. */
static bool
is_spike(struct points all, const struct point *risen)
{
    uint32_t similar_count = 0;
    bool     has_counted   = false;
    for (const struct point *p = risen; (p = walk_around(all, risen, p));) {
        has_counted |= p->gain > 0 && !p->is_suspect;
        if (p->gain > 0 && p->value * LEAP_FACTOR >= risen->gain &&
            (!p->is_suspect || ++similar_count > SPIKES_MAX))
            return false;
    }
    return has_counted;
}

/* ---- all kinds ---- */

struct meter_verdict *
counter_judge(const struct meter_runs *list, enum counter_kind kind)
{
    struct meter_verdict *verdict = mem_new((list->count + 1) * sizeof *verdict);
    struct points         all     = list_points(list, kind);
    if (kind == COUNTER_LIFETIME)
        count_lifetime(all);
    if (kind == COUNTER_RESTARTING)
        count_restarting(all);
    for (const struct point *p = all.at + 1; p < all.at + all.count; p++) {
        struct meter_verdict *v = &verdict[p->run_index];
        double gain             = kind == COUNTER_NET ? meter_add(p->value, -p[-1].value) : p->gain;
        v->is_overruled |= p->is_overruled;
        if (p->is_suspect && (kind == COUNTER_LIFETIME ? is_leap : is_spike)(all, p))
            v->change = CHANGE_LEAP;
        else if (p->is_in_run)
            v->run_increase += gain;
        else
            v->increase = gain;
    }
    mem_free(all.at);
    return verdict;
}

/* A restarting counter has twice counted up from 0, in steps of under a quarter of its peak.  For a
 * net meter, a tenth of the changes lie below 0, or are falls that follow a fall. */
enum counter_kind
counter_infer_kind(const struct meter_runs *list)
{
    uint32_t climb_count = 0, change_count = 0, fall_count = 0, negative_count = 0;
    double   before = 0, shown = 0, peak = 0, step = 0;
    bool     has_fallen = false;
    for (uint32_t i = 0; i < 2 * list->count; i++) {
        const struct meter_run *run   = &list->at[i / 2];
        double                  value = i % 2 ? run->last : run->first;
        if (value != 0 && shown != 0 && value != shown) {
            change_count++;
            negative_count += value < 0 && shown < 0;
            fall_count += value < shown && has_fallen;
            has_fallen = value < shown;
        }
        shown = value != 0 ? value : shown;
        if (value < 0)
            continue;
        if (value < before / 2) {
            climb_count += step < peak / 4;
            peak = step = before = 0;
        }
        step   = fmax(step, i % 2 && before > 0 ? run->pace : value - before);
        peak   = fmax(peak, value);
        before = value;
    }
    if (negative_count > change_count / 10)
        return COUNTER_NET;
    if (climb_count + (step < peak / 4) >= 2)
        return COUNTER_RESTARTING;
    return fall_count > change_count / 10 ? COUNTER_NET : COUNTER_LIFETIME;
}
