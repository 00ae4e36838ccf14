/* Series that show the rules for declared kinds of counters, and the doubts about other figures. */
#include "history/series/doubts.h"

#include "base/mem.h"
#include "tests/unit.h"

#include <math.h>
#include <stdlib.h>

#define MINUTE_MS INT64_C(60000)
#define YEAR ((struct span){0, 364 * DAY_MS})

struct meter_fixture {
    struct courses set;
    struct course *course;
    struct figures hour;
    bool           uses_rows;
};

static void
open_meter(struct meter_fixture *m, const char *kind, struct span range, bool uses_rows)
{
    static const struct reading_rules none;
    static const struct str           body;
    *m        = (struct meter_fixture){.uses_rows = uses_rows};
    m->set    = (struct courses){{.step_ms = 7 * DAY_MS}, range, YEAR.until, true, &none, &body,
                                 .counter = str_of(kind)};
    m->course = courses_open(&m->set, STR("meter"), 0);
}

static void
close_hour(struct meter_fixture *m)
{
    struct buf bytes = {0};
    if (m->hour.values.count == 0)
        return;
    figures_pack_runs(&m->hour, &bytes);
    assert_true(figures_unpack_runs(&m->hour, buf_str(&bytes)));
    course_add_hour(&m->set, m->course, &m->hour);
    figures_reset(&m->hour);
    buf_fini(&bytes);
}

static void
add_reading(struct meter_fixture *m, int64_t ms, double value)
{
    if (ms / HOUR_MS != m->hour.first_ms / HOUR_MS)
        close_hour(m);
    if (m->uses_rows)
        figures_add(&m->hour, ms, &(struct reading){.number = value});
    else
        course_add_reading(&m->set, m->course, ms, value);
}

static void
add_text(struct meter_fixture *m, const char *text, int64_t minute, int64_t minutes)
{
    for (char *end; *text; text = end, minute += minutes)
        add_reading(m, minute * MINUTE_MS, strtod(text, &end));
    close_hour(m);
}

struct result {
    double            increase;
    enum counter_kind likely;
    int64_t           held_ms;
};

static struct result
close_meter(struct meter_fixture *m)
{
    close_hour(m);
    assert_true(course_fold(&m->set, m->course, 100));
    const struct result result = {m->course->whole.increase, doubts_find_counter(m->course),
                                  doubts_find_held_ms(&m->set, m->course)};
    mem_free(m->hour.runs.at);
    courses_clear(&m->set);
    return result;
}

static const struct {
    const char       *kind, *readings;
    int64_t           minutes; /* between two of them */
    double            increase;
    enum counter_kind likely;
} examples[] = {
    {"lifetime", "700 0 490 702", 15, 2, 0},
    {"lifetime", "700 701 0 490 702 0 300 703 0 100 704 705", 5, 5, 0},
    {"lifetime", "700 701 200 201 202 203 706 707", 720, 7, 0},
    {"lifetime", "700 701 0 0 0 0 0 0 0 0 0 0 712", 1440, 12, 0},
    {"lifetime", "700 701 99999 30000 0 702 -1 703", 15, 3, 0},
    {"lifetime", "8 7.9 7.8 8 7.9 8.1", 10, 0.1, 0},
    {"lifetime", "700 701 9000 9001 9002 20000 20001", 15, 4, 0},
    {"lifetime", "700 701 300 301 302", 15, 3, 0},
    {"lifetime", "700 701 0 1 2", 15, 3, 0},
    {"lifetime", "0 700 701 702", 15, 2, 0},
    {"lifetime", "700 700 705 705", 60, 5, 0},
    {"lifetime", "0.25 293.25 600.25", 70000, 600, 0},
    {"lifetime", "700 730 760 -1 -1 -1 -1 -1 -1 -1 900 900.5", 1440, 200.5, 0},
    {"restarting", "0 20 8 0 5", 15, 25, 0},
    {"restarting", "0 4 8 8 3 0 1", 10, 9, 0},
    {"restarting", "0 1.5 3 4.5 0 0 0 6.3 6.3 0", 480, 10.8, 0},
    {"restarting", "100 101 0 70 102 0 40 103 0 60 104 105", 5, 5, 0},
    {"restarting", "1 2 3 4 1 2 3 4 1 2 3 4", 15, 11, 0},
    {"restarting", "0 1 2 3 4 0 1 2 3 4 0 1 2 3 4 0 1 2 3 4", 2, 16, 0},
    {"restarting", "4 5 900 900 6 7 30 8 -1 9", 15, 5, 0},
    {"restarting", "0 0 900 0 0 0 1 2 3 3 3 900 0 0", 60, 3, 0},
    {"restarting", "0 1 2 2 2 0 0 0 0 12 0", 60, 14, 0},
    {"restarting", "10 11 0.25 0.5 72 0.75 1 1.25", 15, 2.25, 0},
    {"restarting", "16 16 0 6 16 16 16 16 16 16 16 17", 5, 1, 0},
    {"restarting", "9 10 11 12 1 3 4 1 3 5 1 4 6", 60, 18, 0},
    {"restarting", "24 0 1 2 3 4 5 6 7 0 0 0 11 12", 60, 12, 0},
    {"restarting", "0 2 5 0 0 0 0 6 7", 60, 12, 0},
    {"net", "700 702 0 695", 15, -5, 0},
    {"net", "2 1 0 -1 -2 -3 -2.5", 15, -4.5, 0},
    {"net", "0 700.1 700.2 700.4 700.1 0", 15, 0, 0},
    {"", "7 9 1 2", 60, 4, COUNTER_LIFETIME},
    {"", "700 701 0 702 703", 15, 3, 0},
    {"", "0 4 8 12 16 20 0 4 8 12 16 20", 240, 40, 0},
    {"", "0 4 8 12 16 20 8 0 4 8 12 16 20", 60, 48, COUNTER_RESTARTING},
    {"", "700 701 699 697 695 693", 60, 1, COUNTER_NET},
    {"", "-9 -8 -7 -6", 60, 0, COUNTER_NET},
};

/* Broken if a rule differs from that in the manual, or depends on where the rows begin. */
static void
the_examples_have_their_increase(void **state)
{
    struct meter_fixture m;
    int                  wrong_count = 0;
    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        for (int minute = 0; minute <= 60; minute += 5) {
            open_meter(&m, examples[i].kind, YEAR, minute > 0);
            add_text(&m, examples[i].readings, minute, examples[i].minutes);
            const struct result got = close_meter(&m);
            if (got.increase == examples[i].increase && got.likely == examples[i].likely)
                continue;
            print_error("%s from minute %d gives %g, and the doubt '%s'\n", examples[i].readings,
                        minute, got.increase, counter_kind_names[got.likely]);
            wrong_count++;
        }
    assert_int_equal(wrong_count, 0);
}

/* The meter counts 0.25 every 10 minutes, and has dropouts and spikes during the day. */
static double
count_with_faults(enum counter_kind kind, struct span range, bool uses_rows)
{
    struct meter_fixture m;
    open_meter(&m, counter_kind_names[kind], range, uses_rows);
    const struct span window = courses_window(&m.set);
    for (int64_t i = time_max(window.from, 0) / (10 * MINUTE_MS); i * 10 * MINUTE_MS < window.until;
         i++) {
        static const double faults[]  = {0, 0.7, 1, 1, 1, 1, 50};
        double              value     = 0.25 * (double)(kind == COUNTER_LIFETIME ? 40000 + i
                                                        : kind == COUNTER_NET    ? 3000 - i
                                                                                 : i % 144 + 1);
        bool                is_faulty = i % 101 < 7 && i % 144 > 30 && i % 144 < 130;
        add_reading(&m, i * 10 * MINUTE_MS, is_faulty ? value * faults[i % 101] : value);
    }
    return close_meter(&m).increase;
}

/* Broken if the range, the rows, or the joining of a long course change what a day has counted. */
static void
days_add_up_to_weeks_and_years(void **state)
{
    (void)state;
    for (enum counter_kind kind = COUNTER_LIFETIME; kind < COUNTER_KIND_COUNT; kind++)
        for (int64_t days = 1; days <= 343; days *= 7)
            for (int uses_rows = 0; uses_rows < 2; uses_rows++) {
                double got = count_with_faults(
                    kind, (struct span){10 * DAY_MS, (10 + days) * DAY_MS}, uses_rows);
                if (fabs(got - (double)days * (kind == COUNTER_NET ? -36 : 36)) > 1e-6)
                    fail_msg("%s: %g in %d days", counter_kind_names[kind], got, (int)days);
            }
}

/* Broken if the difference between two devices counts, also while both report. */
static void
nothing_counts_between_two_devices(void **state)
{
    struct meter_fixture m;
    (void)state;
    for (enum counter_kind kind = 0; kind < COUNTER_KIND_COUNT; kind++) {
        open_meter(&m, counter_kind_names[kind], YEAR, false);
        add_text(&m, "85 86 87 88 89", 90, 60);
        m.set.device = 1;
        add_text(&m, "50 51 52 53", 0, 60);
        assert_true(close_meter(&m).increase == 3 + 2);
    }
}

static double
find_left_out(enum counter_kind kind, const char *old, const char *fresh, struct span range,
              bool uses_rows)
{
    struct meter_fixture m;
    open_meter(&m, counter_kind_names[kind], range, uses_rows);
    m.set.device = 1;
    add_text(&m, old, 0, 60);
    m.set.device = 0;
    add_text(&m, fresh, 24 * 60, 60);
    assert_true(course_fold(&m.set, m.course, 100));
    double left_out = m.course->left_out_increase;
    mem_free(m.hour.runs.at);
    courses_clear(&m.set);
    return left_out;
}

/* Broken if an advance between two devices goes unnoticed, or if a new meter that begins lower, or
 * a range without the boundary, raises a doubt. */
static void
an_advance_between_two_devices_is_noted(void **state)
{
    const char *const old = "50 51 52 53", *const later = "60 61 62 63";
    (void)state;
    for (int rows = 0; rows < 2; rows++) {
        for (enum counter_kind kind = 0; kind < COUNTER_KIND_COUNT; kind++) {
            assert_true(find_left_out(kind, old, later, YEAR, rows) == 7);
            assert_true(find_left_out(kind, old, "90053 90054", YEAR, rows) == 90000);
            assert_true(find_left_out(kind, old, "53 54", YEAR, rows) == 0);
            assert_true(find_left_out(kind, old, later, (struct span){0, DAY_MS}, rows) == 0);
            assert_true(find_left_out(kind, old, later, (struct span){25 * HOUR_MS, YEAR.until},
                                      rows) == 0);
        }
        assert_true(find_left_out(COUNTER_UNDECLARED, old, "2 3 4", YEAR, rows) == 0);
        assert_true(find_left_out(COUNTER_LIFETIME, old, "0 3 4", YEAR, rows) == 0);
        assert_true(find_left_out(COUNTER_UNDECLARED, old, "0 60 61", YEAR, rows) == 7);
        assert_true(find_left_out(COUNTER_LIFETIME, old, "0 60 61", YEAR, rows) == 7);
        assert_true(find_left_out(COUNTER_NET, old, "49 48", YEAR, rows) == 0);
        assert_true(find_left_out(COUNTER_LIFETIME, old, "9999 60 61", YEAR, rows) == 7);
        assert_true(find_left_out(COUNTER_RESTARTING, old, "2 3 4", YEAR, rows) == 2);
    }
}

/* An increase has to say so if it ignores a reading that may be real.  Broken if that note is
 * missing, or if it appears although the ignored reading cannot change the result. */
static void
ignored_readings_are_noted(void **state)
{
    static const struct {
        const char *kind, *readings;
        bool        is_noted;
    } all[] = {
        {"", "0 1 2 3 3 0 0 1400 0 0 1 2 3", true},
        {"", "700 701 0 702 703", false},
        {"restarting", "4 5 900 6 7", true},
        {"restarting", "100 101 102 0 103 104", true},
        {"restarting", "0 4 8 0 4 8", true},
        {"restarting", "0 4 8 0 1 2", false},
        {"lifetime", "700 701 99999 702 0 703 -1 704", false},
        {"lifetime", "3 4 -2 -5", true},
        {"lifetime", "-9 -8 -7", true},
        {"net", "0 5 10", true},
        {"net", "10 5 0", true},
        {"net", "5 0 -5", false},
        {"net", "0 0 0", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        for (int uses_rows = 0; uses_rows < 2; uses_rows++) {
            struct meter_fixture m;
            open_meter(&m, all[i].kind, YEAR, uses_rows);
            add_text(&m, all[i].readings, 0, 30);
            assert_true(course_fold(&m.set, m.course, 100));
            if (m.course->has_ignored_readings != all[i].is_noted)
                fail_msg("%s: %s", all[i].kind, all[i].readings);
            mem_free(m.hour.runs.at);
            courses_clear(&m.set);
        }
}

static int64_t
find_held_minutes(double value, int64_t pace_minutes, int64_t silent_minutes, int64_t stale_ms)
{
    struct meter_fixture m;
    open_meter(&m, "", (struct span){0, (50 * pace_minutes + silent_minutes) * MINUTE_MS}, true);
    m.course->stale_after_ms = stale_ms;
    for (int i = 0; i <= 50; i++)
        add_reading(&m, i * pace_minutes * MINUTE_MS, i < 50 ? 400 : value);
    return close_meter(&m).held_ms / MINUTE_MS;
}

/* Broken if a dead logger raises no doubt, or if a slow or resting device raises one. */
static void
a_value_may_be_held_for_too_long(void **state)
{
    (void)state;
    assert_int_equal(find_held_minutes(400, 5, 300, 0), 300);
    assert_int_equal(find_held_minutes(-400, 5, 300, 0), 300);
    assert_int_equal(find_held_minutes(400, 1, 50, 0), 0);
    assert_int_equal(find_held_minutes(400, 1440, 5000, 0), 0);
    assert_int_equal(find_held_minutes(0.5, 5, 300, 0), 0);
    assert_int_equal(find_held_minutes(400, 5, 300, DAY_MS), 0);
}

/* Broken if a field gets another field's kind, or a misspelt kind is accepted. */
static void
a_declaration_names_fields(void **state)
{
    const struct str list = STR("E.Today : restarting, lifetime,1-0:16.8.0:net");
    (void)state;
    assert_true(counter_declaration_is_valid(list));
    assert_int_equal(counter_find_kind(list, STR("E_Today")), COUNTER_RESTARTING);
    assert_int_equal(counter_find_kind(list, STR("1-0:16.8.0")), COUNTER_NET);
    assert_int_equal(counter_find_kind(list, STR("")), COUNTER_LIFETIME);
    assert_int_equal(counter_find_kind(STR("a:net"), STR("b")), COUNTER_UNDECLARED);
    static const char *const wrong[] = {"", "daily", "a:", "net,,net", "net:a", "a:net, b"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(counter_declaration_is_valid(str_of(wrong[i])));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_have_their_increase),
        cmocka_unit_test(days_add_up_to_weeks_and_years),
        cmocka_unit_test(nothing_counts_between_two_devices),
        cmocka_unit_test(an_advance_between_two_devices_is_noted),
        cmocka_unit_test(ignored_readings_are_noted),
        cmocka_unit_test(a_value_may_be_held_for_too_long),
        cmocka_unit_test(a_declaration_names_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
