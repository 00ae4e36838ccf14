/* Simulated devices, whose true use is known.  Their figures have to be right at every zoom from
 * single readings as the log gives them, from blocks, and from rows whose blocks are gone. */
#include "history/series/chart.h"
#include "history/series/course.h"

#include "base/mem.h"
#include "tests/long_test.h"
#include "tests/readings_kit.h"

#include <math.h>

#define MINUTE_MS INT64_C(60000)
#define FIRST_MS (START_MS - DAYS * DAY_MS)
enum { DAYS = 10, DAY = 24 * 60, MINUTES = DAYS * DAY, FAULT = 4 * DAY + 12 * 60 };
enum { NOISE_WH = 2 }; /* between the lowest and the highest reading of a noisy meter at rest */

#define FAULTS(X)                                                                                  \
    X(HEALTHY)                                                                                     \
    X(RESTARTS_DAILY)                                                                              \
    X(RESTARTS_TWICE_IN_AN_HOUR)                                                                   \
    X(SAYS_0_ONCE)                                                                                 \
    X(SAYS_0_OFTEN)                                                                                \
    X(SAYS_0_AT_NIGHT)                                                                             \
    X(SAYS_0_FOR_DAYS)                                                                             \
    X(RESTARTS_DAILY_AND_SAYS_0)                                                                   \
    X(TURNS_NEGATIVE)                                                                              \
    X(IS_NEGATIVE_FOR_DAYS)                                                                        \
    X(IS_NOISY)                                                                                    \
    X(STEPS_BACK)                                                                                  \
    X(SPIKES)                                                                                      \
    X(SPIKES_DAILY)                                                                                \
    X(SPIKES_A_LITTLE)                                                                             \
    X(CHANGES_ITS_UNIT)                                                                            \
    X(RESTS)                                                                                       \
    X(IS_SILENT)                                                                                   \
    X(IS_UNAVAILABLE)                                                                              \
    X(REPLACED_BY_HIGHER)                                                                          \
    X(REPLACED_BY_LOWER)                                                                           \
    X(REPLACED_BY_NEW)
#define X(name) name,
enum fault { FAULTS(X) FAULT_COUNT };
#undef X
#define X(name) #name,
static const char *const fault_names[] = {FAULTS(X)};
#undef X

enum load { HOUSE, SOLAR, CHARGER, LOAD_COUNT };
enum source { READINGS, BLOCKS, ROWS };

struct device {
    enum fault fault;
    enum load  load;
    int        interval, count; /* the former in minutes */
    bool       reports_changes;
    uint32_t   leap_count;
    struct report {
        int64_t ms;
        double  value, gain; /* the latter is the true use that the reading reveals */
    } at[MINUTES];
};

/* ---- devices ---- */

static int64_t
use_wh(const struct device *d, int minute, struct prng *dice)
{
    int hour = minute % DAY / 60;
    if (d->fault == RESTS && minute < 8 * DAY)
        return 0;
    if (d->load == SOLAR)
        return hour >= 7 && hour < 19 ? (int64_t)(prng_next(dice) % 60) : 0;
    if (d->load == CHARGER)
        return minute % (3 * DAY) / 240 == 2 ? 183 : minute % 30 == 0;
    return 3 + (int64_t)(prng_next(dice) % (hour == 18 ? 60 : 8));
}

/* Returns the meter's count after a fault that lasts. */
static int64_t
reset_wh(const struct device *d, int minute, int64_t wh)
{
    switch ((int)d->fault) {
    case RESTARTS_DAILY:
    case RESTARTS_DAILY_AND_SAYS_0:
        return minute % DAY == 0 ? 0 : wh;
    case RESTARTS_TWICE_IN_AN_HOUR:
        return minute == FAULT || (minute == FAULT + 40 && d->interval <= 5) ? 0 : wh;
    case STEPS_BACK:
        return minute == FAULT ? wh - 20 : wh;
    case REPLACED_BY_HIGHER:
        return minute == FAULT ? 48211337 : wh;
    case REPLACED_BY_LOWER:
        return minute == FAULT ? 5000123 : wh;
    case REPLACED_BY_NEW:
        return minute == FAULT ? 0 : wh;
    default:
        return wh;
    }
}

/* Returns what the meter says during a fault that passes. */
static double
falsify(const struct device *d, int minute, double value)
{
    bool is_out      = minute >= FAULT + 25 && minute < FAULT + 5 * 60 + 35;
    bool is_long_out = minute >= DAY - 5 * 60 && minute < 9 * DAY + 10 * 60;
    switch ((int)d->fault) {
    case SAYS_0_FOR_DAYS:
        return is_long_out ? 0 : value;
    case IS_NEGATIVE_FOR_DAYS:
        return is_long_out ? -value : value;
    case SAYS_0_ONCE:
        return minute == FAULT ? 0 : value;
    case RESTARTS_DAILY_AND_SAYS_0:
        return minute == FAULT + 10 * 60 && d->load != CHARGER ? 0 : value;
    case SAYS_0_OFTEN:
        return minute / d->interval % 7 == 3 ? 0 : value;
    case SAYS_0_AT_NIGHT:
        return (minute + 100) % DAY < 8 * 60 && minute > DAY / 2 ? 0 : value;
    case TURNS_NEGATIVE:
        return is_out ? -value : value;
    case SPIKES:
        return minute == FAULT ? 3.4e38 : value;
    case SPIKES_DAILY:
        return minute % DAY == DAY / 2 ? 65535 : value;
    case SPIKES_A_LITTLE:
        return minute == FAULT ? value + 50 : value;
    case CHANGES_ITS_UNIT:
        return is_out ? value * 1000 : value;
    case IS_UNAVAILABLE:
        return is_out ? NAN : value;
    default:
        return value;
    }
}

static void
simulate(struct device *d)
{
    struct prng dice = {0};
    int64_t     wh = 15000000, unseen_wh = 0;
    bool        has_leap = d->fault == REPLACED_BY_HIGHER || d->fault == REPLACED_BY_LOWER;
    d->leap_count        = has_leap;
    for (int minute = 0; minute < MINUTES; minute += d->interval) {
        bool is_off = minute == 0 || (minute == FAULT && (has_leap || d->fault == STEPS_BACK));
        wh          = reset_wh(d, minute, wh);
        for (int i = 0; i < d->interval && !is_off; i++) {
            int64_t used_wh = use_wh(d, minute - i, &dice);
            wh += used_wh;
            unseen_wh += used_wh;
        }
        int64_t noise_wh = d->fault == IS_NOISY ? (int64_t)(prng_next(&dice) % (NOISE_WH + 1)) : 0;
        double  count = (double)(wh + noise_wh) / 1000, value = falsify(d, minute, count);
        if ((d->reports_changes && d->count > 0 && value == d->at[d->count - 1].value) ||
            (d->fault == IS_SILENT && minute > FAULT && minute < FAULT + 3 * DAY))
            continue;
        int64_t gain_wh = value == count ? unseen_wh : 0;
        d->at[d->count++] =
            (struct report){FIRST_MS + minute * MINUTE_MS + 7000, value, (double)gain_wh / 1000};
        unseen_wh -= gain_wh;
    }
}

static void
count_reports(struct site *f, const struct device *d)
{
    for (const struct report *at = d->at; at < d->at + d->count; at++) {
        struct reading r   = {STR("v"), .number = at->value};
        uint64_t       seq = vector_seq(&f->st->cursor, 1) + 1;
        if (isnan(at->value))
            r = (struct reading){STR("v"), .text = STR("unavailable"), .kind = READING_TEXT};
        site_count(f, fault_names[d->fault],
                   &(struct sample){at->ms, .id = {1, seq}, .lamport = seq, .message_ms = at->ms,
                                    .count = 1, .reading = &r});
    }
}

/* ---- comparing ---- */

static struct step_figures
find_truth(const struct device *d, struct span times, int64_t stale_ms, int *first)
{
    struct step_figures truth = {0};
    while (*first + 1 < d->count && d->at[*first + 1].ms < times.from)
        ++*first;
    for (int i = *first; i < d->count && d->at[i].ms < times.until; i++) {
        const struct report *at = &d->at[i];
        int64_t              end_ms =
            time_min(i + 1 < d->count ? at[1].ms : START_MS, stale_ms ? at->ms + stale_ms : FAR_MS);
        const struct span held = span_common(times, (struct span){at->ms, end_ms});
        truth.increase += at->ms >= times.from ? at->gain : 0;
        if (!span_is_empty(held) && !isnan(at->value)) {
            truth.area += at->value * (double)(held.until - held.from);
            truth.covered_ms += held.until - held.from;
        }
    }
    return truth;
}

static struct course *
read_course(struct site *f, const struct device *d, enum source source, struct courses *all)
{
    const struct str          topic = str_of(fault_names[d->fault]);
    const struct series_query query = {topic, &STR("v"), 1, .range = courses_window(all),
                                       .need = NEEDS_FIGURES};
    if (source != READINGS)
        statistics_read(f->st, &query, &(struct series_fold){.courses = all});
    struct course *c = courses_open(all, topic, 0);
    for (int i = 0; source == READINGS && i < d->count; i++) {
        const struct report *at = &d->at[(i ^ 1) < d->count ? i ^ 1 : i]; /* out of order */
        course_add_reading(all, c, at->ms, at->value);
    }
    assert_true(course_fold(all, c, SERIES_POINTS_MAX));
    return c;
}

static void
check_zoom(struct site *f, const struct device *d, enum source source, struct span range,
           int64_t step_ms)
{
    struct courses all = {{.step_ms = step_ms}, range, START_MS, true, .rules = f->settings.rules};
    const struct course *c         = read_course(f, d, source, &all);
    int                  first     = 0;
    double               tolerance = 1e-6 + (d->fault == IS_NOISY ? NOISE_WH / 1000.0 : 0);
    for (uint32_t i = 0; i <= c->step_count; i++) {
        bool                       is_whole = i == c->step_count;
        const struct step_figures *got      = is_whole ? &c->whole : &c->step[i];
        const struct span          times =
            is_whole ? range : span_common(range, span_around(got->start_ms, step_ms));
        const struct step_figures truth =
            find_truth(d, times, c->stale_after_ms, is_whole ? &(int){0} : &first);
        if (!(fabs(got->increase - truth.increase) < tolerance &&
              got->covered_ms == truth.covered_ms &&
              fabs(got->area - truth.area) <= fabs(truth.area) * 1e-9))
            fail_msg("%s, load %d, every %d min, source %d, minutes %lld to %lld: increase %g for "
                     "%g, area %g for %g",
                     fault_names[d->fault], d->load, d->interval, source,
                     (long long)(times.from - FIRST_MS) / 60000,
                     (long long)(times.until - FIRST_MS) / 60000, got->increase, truth.increase,
                     got->area, truth.area);
    }
    assert_false(c->is_approximate);
    assert_int_equal(c->leap_count,
                     span_has(range, FIRST_MS + (FAULT + 1) * MINUTE_MS) ? d->leap_count : 0);
    courses_clear(&all);
}

static void
check_zooms(struct site *f, const struct device *d, enum source source)
{
    const int64_t fault_ms = FIRST_MS + FAULT * MINUTE_MS;
    check_zoom(f, d, source, (struct span){START_MS - 1826 * DAY_MS, START_MS}, 7 * DAY_MS);
    check_zoom(f, d, source, (struct span){FIRST_MS, START_MS}, HOUR_MS);
    check_zoom(f, d, source, span_around(fault_ms + 2 * HOUR_MS, HOUR_MS), HOUR_MS);
    check_zoom(f, d, source, span_around(START_MS - 1, DAY_MS), DAY_MS);
    if (source != ROWS)
        check_zoom(f, d, source, (struct span){fault_ms - 123456, fault_ms + HOUR_MS}, 10000);
}

static void
check_sources(struct site *f, const struct device *d, int count)
{
    for (int i = 0; i < count; i++) {
        check_zooms(f, &d[i], READINGS);
        count_reports(f, &d[i]);
        check_zooms(f, &d[i], BLOCKS);
    }
    site_wait(f, 2 * HOUR_MS);
    site_query(f, "DELETE FROM statistics_blocks");
    site_restart(f);
    for (int i = 0; i < count; i++)
        check_zooms(f, &d[i], ROWS);
}

static void
check_faults(enum load load, int interval, bool reports_changes)
{
    struct device *d = mem_new(FAULT_COUNT * sizeof *d);
    struct site    f;
    site_open(&f, 400);
    for (enum fault i = 0; i < FAULT_COUNT; i++) {
        d[i] = (struct device){i, load, interval, .reports_changes = reports_changes};
        simulate(&d[i]);
    }
    check_sources(&f, d, FAULT_COUNT);
    site_close(&f);
    mem_free(d);
}

/* ---- tests ---- */

/* Broken if a fault of a meter adds to its increase, or takes from it. */
LONG_TEST(faulty_meters_count_what_was_used);
static void
faulty_meters_count_what_was_used(void **state)
{
    (void)state;
    for (enum load load = 0; load < LOAD_COUNT; load++)
        check_faults(load, 60, load == SOLAR);
    check_faults(SOLAR, 5, true);
}

/* Broken if the same goes wrong with many readings in an hour. */
LONG_TEST(busy_meters_count_what_was_used);
static void
busy_meters_count_what_was_used(void **state)
{
    (void)state;
    check_faults(HOUSE, 5, false);
    check_faults(CHARGER, 5, true);
    check_faults(CHARGER, 1, true);
}

static void
set_stale_after(struct site *f, uint32_t seconds)
{
    struct reading_rules *old = f->settings.rules;
    f->settings.rules =
        reading_rules_new(&(struct topic_rule){STR("#"), true, .stale_after_s = seconds}, 1);
    site_wait(f, 0);
    blob_drop(old);
}

/* Broken if a stale value holds on, or if rows impose the rule under which they were derived. */
static void
a_stale_value_ends(void **state)
{
    static struct device d = {IS_UNAVAILABLE, CHARGER, 1, .reports_changes = true};
    struct site          f;
    (void)state;
    simulate(&d);
    site_open(&f, 400);
    set_stale_after(&f, 600);
    check_sources(&f, &d, 1);
    d.fault = HEALTHY; /* another topic */
    count_reports(&f, &d);
    site_wait(&f, 2 * HOUR_MS);
    set_stale_after(&f, 120);
    check_zooms(&f, &d, BLOCKS);
    site_close(&f);
}

/* Broken if a deleted text still ends a value, or if an estimate passes for the truth. */
static void
figures_follow_what_is_left(void **state)
{
    static struct device     d        = {.count = 4,
                                         .at    = {{FIRST_MS, 10, 0},
                                                   {FIRST_MS + 60000, 12, 2},
                                                   {FIRST_MS + 1800000, 14, 2},
                                                   {FIRST_MS + 2 * DAY_MS, NAN, 0}}};
    static const char *const losses[] = {"DELETE FROM statistics_blocks",
                                         "UPDATE statistics_hours SET runs = x'01ff'",
                                         "UPDATE statistics_hours SET runs = NULL"};
    struct site              f;
    (void)state;
    site_open(&f, 400);
    count_reports(&f, &d);
    site_wait(&f, 2 * HOUR_MS);
    check_zooms(&f, &d, BLOCKS);
    site_delete(&f, &(struct deletion){1, f.now.wall, DELETION_ANY_TIME, STR(""),
                                       .marks = &(struct mark){1, 4}, .mark_count = 1});
    site_wait(&f, HOUR_MS);
    d.count--;
    check_zooms(&f, &d, BLOCKS);
    for (int i = 0; i < 3; i++) {
        struct courses all = {{.step_ms = i == 0 ? MINUTE_MS : HOUR_MS},
                              span_around(FIRST_MS, HOUR_MS),
                              START_MS,
                              true,
                              .rules = f.settings.rules};
        site_query(&f, losses[i]);
        const struct course *c = read_course(&f, &d, ROWS, &all);
        assert_true(c->is_approximate && fabs(c->whole.area / HOUR_MS - 13) < 0.1);
        courses_clear(&all);
    }
    site_close(&f);
}

/* Broken if an outage counts for the average when it begins before, between or after the numbers
 * of an hour. */
static void
a_text_ends_a_value_anywhere_in_its_hour(void **state)
{
    static const double  values[] = {5, 5, 5, NAN, 5, 5, 5, NAN, 5, 5, 5, NAN, 5};
    static struct device d;
    struct site          f;
    (void)state;
    for (; d.count < (int)(sizeof values / sizeof *values); d.count++)
        d.at[d.count] =
            (struct report){FIRST_MS + (10 + 20 * d.count) * MINUTE_MS, values[d.count], 0};
    site_open(&f, 400);
    check_sources(&f, &d, 1);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(faulty_meters_count_what_was_used),
        cmocka_unit_test(busy_meters_count_what_was_used),
        cmocka_unit_test(a_stale_value_ends),
        cmocka_unit_test(figures_follow_what_is_left),
        cmocka_unit_test(a_text_ends_a_value_anywhere_in_its_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
