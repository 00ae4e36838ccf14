/* Short series that show the rule for meters.  query_figures_test.c has long ones. */
#include "history/series/course.h"

#include "base/mem.h"
#include "base/prng.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct {
    const char *readings;
    int64_t     minutes; /* between two of them */
    double      increase;
    uint32_t    leap_count;
} examples[] = {
    /* rain gauges */
    {"0 0.2 0.2 0 0.2 0.2 0", 480, 0.4, 0},
    {"0 0.2794 0 0.2794 0", 720, 0.5588, 0},
    {"0 0.2 0.4 12.6 0 0.2", 240, 12.8, 0},
    {"0 0.2 0.2 0 0.2 0.2 0", 10, 0.4, 0},
    {"0 0.2794 0 0.2794 0", 60, 0.5588, 0},
    /* restarts and corrections */
    {"100 300 500 100 300 500 100 300", 10, 1200, 0},
    {"0 1234 1234 0 1180 1180 0 1310", 480, 3724, 0},
    {"1500.3 1500.4 1500.2 1500.3", 5, 0.2, 0},
    {"0 0.04 0.08 0.12 0.16 0 0.16", 240, 0.32, 0},
    {"7 8 7.5 8.5", 5, 2, 0},
    {"70 73 71 74 77", 5, 9, 0},
    {"400 425 450 0 25 0 25 50", 15, 125, 0},
    {"1 0 1 0 1 0 1", 20, 3, 0},
    {"700 730 705 732 760", 5, 85, 0},
    /* flickers */
    {"7.9 8 7.5 8.2", 5, 0.3, 0},
    {"512.11 512.12 512.11 512.14 512.15", 10, 0.04, 0},
    {"500 499.99 500 499.99 499.99 500 499.99 500 500.05", 10, 0.05, 0},
    {"512.11 512.12 512.05 512.14 512.15", 10, 0.04, 0},
    {"500 499.99 499.99 499.99 500", 4320, 0.01, 0},
    /* noise, and corrections that are none */
    {"8 7.9 7.8 8 7.9 8.1", 10, 0.1, 0},
    {"500.01 500 499.99 500.01 499.99 500 500.01 500 507", 10, 6.99, 0},
    {"500.01 500 499.99 500.01 499.99 500 500.01 500 507", 720, 6.99, 0},
    {"50 52 51 53 55 54 56 58 57 59", 15, 9, 0},
    {"50 52 51 53 55 54 56 58 57 59", 240, 12, 0},
    {"502 501 500 502 501 502 490 493 496", 10, 6, 0},
    {"52 51 50 52 51 52 2 4 3 5", 10, 5, 0},
    /* wrong zeros of meters with small counts */
    {"0.02 0.02 0 0.02 0 0 0.02 0.021", 10, 0.001, 0},
    {"0.0201 0.0202 0 0.0204 0.0205", 10, 0.0004, 0},
    {"2.3 2.4 0 0.1 0.2 0 0.4 0.5", 60, 0.6, 0},
    {"0 40 45 45 0 45 90", 5, 90, 0},
    /* detours */
    {"1500 1500 0 1500 1500", 5, 0, 0},
    {"1500 0 1503 0 1506", 720, 6, 0},
    {"0.021 0.022 0 0.023 0.024", 60, 0.003, 0},
    {"10 11 12 0 13 14", 5, 4, 0},
    {"100 101 0 102 103", 0, 3, 0},
    {"100 101 99999 30000 102 103", 5, 3, 0},
    {"100 101 30000 99999 102 103", 5, 3, 0},
    {"0 0 65535 0 1 2", 5, 2, 0},
    {"0 1500 1501 1502 0 1503 1504 1505 0", 360, 5, 1},
    {"5 6 -1 -1 8", 60, 3, 0},
    {"1500 1501 1502 0 0 0 0 0 0 0 0 0 0 1513 1514", 1440, 14, 0},
    {"1500 1500 0 0 0 1530", 5760, 30, 0},
    {"20 21 22 23 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 39 40", 1440, 20, 0},
    {"0 900 0 0 0 0 0 0 0 0 0 0 903 0", 1440, 1803, 0},
    {"1500 1501 1502 0 0 0 0 0 0 0 0 0 0 1 2", 1440, 4, 0},
    /* leaps, and rare uses that are none */
    {"100 101 102 9000 9001", 5, 3, 1},
    {"9000 9001 9002 6000 6001", 5, 3, 1},
    {"1500 1500 88000", 5, 0, 1},
    {"1500 1500 1505.25", 60, 5.25, 0},
    {"1 2 3 4 904 1504 1505", 60, 1504, 0},
    {"500 500.1 500.2 545.2 545.3", 1440, 45.3, 0},
    {"200 550 900 1400", 43200, 1200, 0},
};

static struct course *
open_course(struct courses *set)
{
    static const struct reading_rules none;
    *set = (struct courses){
        {.step_ms = DAY_MS}, {0, 100 * DAY_MS}, 100 * DAY_MS, true, .rules = &none};
    return courses_open(set, STR("meter"), 0);
}

static void
add_as_row(struct courses *set, struct course *c, struct figures *hour)
{
    struct buf bytes = {0};
    figures_pack_runs(hour, &bytes);
    assert_true(figures_unpack_runs(hour, buf_str(&bytes)));
    course_add_hour(set, c, hour);
    figures_reset(hour);
    buf_fini(&bytes);
}

struct total {
    double   increase;
    uint32_t leap_count;
};

static struct total
fold_text(const char *text, int64_t first_minute, int64_t minutes, bool uses_rows)
{
    struct courses set;
    struct course *c    = open_course(&set);
    struct figures hour = {0};
    char          *end;
    for (int64_t minute = first_minute; *text; text = end, minute += minutes) {
        double value = strtod(text, &end);
        if (uses_rows)
            figures_add(&hour, minute * 60000, &(struct reading){.number = value});
        else
            course_add_reading(&set, c, minute * 60000, value);
        if (uses_rows && (!*end || minute % 60 + minutes >= 60))
            add_as_row(&set, c, &hour);
    }
    assert_true(course_fold(&set, c, 100));
    const struct total total = {c->whole.increase, c->leap_count};
    mem_free(hour.runs.at);
    courses_clear(&set);
    return total;
}

/* Broken if the rule differs from that in the manual, or depends on where the rows begin. */
static void
the_examples_have_their_increase(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        for (int minute = 0; minute <= 60; minute += 5) {
            const struct total got =
                fold_text(examples[i].readings, minute, examples[i].minutes, minute > 0);
            if (fabs(got.increase - examples[i].increase) > 1e-9 ||
                got.leap_count != examples[i].leap_count)
                fail_msg("%s from minute %d gives %g with %u leaps", examples[i].readings, minute,
                         got.increase, got.leap_count);
        }
}

/* Broken if some mixture of small falls and zeros has another increase once it is in rows. */
static void
rows_agree_with_readings(void **state)
{
    struct prng dice = {0};
    struct buf  text = {0};
    (void)state;
    for (int round = 0; round < 1000; round++, buf_reset(&text)) {
        bool    has_zeros = round % 2;
        int64_t minutes   = (has_zeros ? 10 : 1) + round % 25;
        for (int i = 0; i < 60; i++) {
            int value = 4 + (int)(prng_next(&dice) % 4);
            buf_sayf(&text, " 0.%d", has_zeros && prng_next(&dice) % 4 == 0 ? 0 : value);
        }
        buf_sayf(&text, "%c", '\0');
        const char *readings = (const char *)text.p;
        if (fabs(fold_text(readings, 0, minutes, true).increase -
                 fold_text(readings, 0, minutes, false).increase) > 1e-9)
            fail_msg("every %d minutes:%s", (int)minutes, readings);
    }
    buf_fini(&text);
}

/* Broken if noise among three values counts as use, at rest or while the meter runs. */
static void
noise_adds_nothing(void **state)
{
    static const int64_t minutes[] = {1, 5, 20, 60, 360};
    struct prng          dice      = {0};
    struct buf           text      = {0};
    (void)state;
    for (int round = 0; round < 50; round++, buf_reset(&text)) {
        int used = 0, pace = round % 2 + 1;
        for (int i = 0; i < 380; i++) {
            used += i % 40 >= 30 ? pace : 0;
            buf_sayf(&text, " %.2f", (50000 + used + (int)(prng_next(&dice) % 3)) / 100.0);
        }
        buf_sayf(&text, "%c", '\0');
        for (int uses_rows = 0; uses_rows <= 1; uses_rows++) {
            double got = fold_text((const char *)text.p, 0, minutes[round % 5], uses_rows).increase;
            if (fabs(100 * got - used) > 2.001)
                fail_msg("round %d counts %g instead of %g", round, got, used / 100.0);
        }
    }
    buf_fini(&text);
}

/* Broken if a course grows with its readings, loses some by joining them, or hides a late one. */
static void
a_long_course_stays_small(void **state)
{
    enum { COUNT = 300000 };
    struct courses set;
    struct course *c    = open_course(&set);
    double         area = 0;
    (void)state;
    for (int64_t i = 0; i < COUNT; i++) {
        double value = i % 100 == 50 ? 0 : (double)(5000 + i);
        course_add_reading(&set, c, i * 1000, value);
        area += value * 1000;
        assert_in_range(set.item_count, 1, 40000);
    }
    course_add_reading(&set, c, COUNT * INT64_C(1000), NAN);
    course_add_reading(&set, c, 1500, 5001);
    assert_true(course_fold(&set, c, 100));
    assert_true(fabs(c->whole.increase - (COUNT - 1)) < 1e-6 &&
                fabs(c->whole.area / area - 1) < 1e-12);
    assert_true(c->is_approximate);
    courses_clear(&set);
}

/* Broken if the runs of some hour do not survive their row, or if damaged ones leave their hour. */
static void
any_hour_fits_into_its_row(void **state)
{
    static const double values[] = {0, -1, 0.1, 1.0 / 3, 1500, 1500.25, 1501, 1e100, 5e-324};
    struct prng         dice     = {0};
    struct figures      f        = {0};
    struct buf          bytes    = {0};
    (void)state;
    for (int64_t round = 0; round < 2000; round++, figures_reset(&f), buf_reset(&bytes)) {
        for (int64_t i = 0; i <= round % (round < 1950 ? 12 : 1000); i++)
            figures_add(&f, i / 2 * 1000,
                        &(struct reading){.number = values[prng_next(&dice) % 9]});
        figures_pack_runs(&f, &bytes);
        struct figures copy = f;
        copy.runs           = (struct meter_runs){0};
        assert_true(figures_unpack_runs(&copy, buf_str(&bytes)));
        assert_int_equal(copy.runs.count, f.runs.count);
        for (uint32_t i = 0; i < f.runs.count; i++) {
            assert_memory_equal(&copy.runs.at[i], &f.runs.at[i],
                                offsetof(struct meter_run, leap_count) + 4);
            assert_memory_equal(&copy.runs.at[i].edges, &f.runs.at[i].edges,
                                offsetof(struct meter_edges, has_change) + 1);
        }
        for (size_t cut = bytes.n; cut > 0; cut--) {
            bytes.p[prng_next(&dice) % cut] ^= (uint8_t)prng_next(&dice);
            if (figures_unpack_runs(&copy, (struct str){bytes.p, cut}))
                assert_in_range(copy.runs.at[copy.runs.count - 1].at.last_ms, 0, f.values.last_ms);
        }
        mem_free(copy.runs.at);
    }
    mem_free(f.runs.at);
    buf_fini(&bytes);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_have_their_increase),
        cmocka_unit_test(rows_agree_with_readings),
        cmocka_unit_test(noise_adds_nothing),
        cmocka_unit_test(a_long_course_stays_small),
        cmocka_unit_test(any_hour_fits_into_its_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
