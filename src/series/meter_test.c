/* Short series that show the rule for meters.  query_figures_test.c has long ones. */
#include "series/course.h"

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
    /* restarts and corrections */
    {"100 300 500 100 300 500 100 300", 10, 1200, 0},
    {"0 1234 1234 0 1180 1180 0 1310", 480, 3724, 0},
    {"1500.3 1500.4 1500.2 1500.3", 5, 0.2, 0},
    {"0 0.04 0.08 0.12 0.16 0 0.16", 240, 0.32, 0},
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

/* Broken if the rule differs from that in the manual. */
static void
the_examples_have_their_increase(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        struct courses set;
        struct course *c  = open_course(&set);
        int64_t        ms = 0;
        char          *end;
        for (const char *text = examples[i].readings; *text;
             text             = end, ms += examples[i].minutes * 60000)
            course_add_reading(&set, c, ms, strtod(text, &end));
        assert_true(course_fold(&set, c, 100));
        if (fabs(c->whole.increase - examples[i].increase) > 1e-9 ||
            c->leap_count != examples[i].leap_count)
            fail_msg("%s gives %g with %u leaps", examples[i].readings, c->whole.increase,
                     c->leap_count);
        courses_clear(&set);
    }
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
        for (uint32_t i = 0; i < f.runs.count; i++)
            assert_memory_equal(&copy.runs.at[i], &f.runs.at[i],
                                offsetof(struct meter_run, leap_count) + 4);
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
        cmocka_unit_test(a_long_course_stays_small),
        cmocka_unit_test(any_hour_fits_into_its_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
