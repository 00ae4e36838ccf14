#include "history/series/grid.h"

#include "base/mem.h"
#include "base/prng.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* They have half hours, southern summers, a negative summer time, and a skipped day. */
static const char *const names[] = {"Europe/Berlin",  "America/New_York", "Australia/Lord_Howe",
                                    "Asia/Kathmandu", "Europe/Dublin",    "America/Santiago",
                                    "America/Nuuk",   "Pacific/Apia"};
enum { SAMPLES = 3000 };

static int64_t
draw_time(struct prng *r)
{
    return (int64_t)prng_below(r, 90 * 365 * 48) * (HOUR_MS / 2) - (int64_t)prng_below(r, 2);
}

/* Broken if the file of a zone, or its rule for later years, is read wrongly. */
static void
offsets_equal_those_of_the_c_library(void **state)
{
    struct prng r = {1};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct zone *z = zone_open(str_of(names[i]));
        assert_non_null(z);
        setenv("TZ", names[i], 1);
        tzset();
        for (int k = 0; k < SAMPLES; k++) {
            int64_t   ms      = draw_time(&r);
            time_t    seconds = (time_t)time_index(ms, 1000);
            struct tm local;
            localtime_r(&seconds, &local);
            assert_int_equal(zone_offset_ms(z, ms), local.tm_gmtoff * 1000);
        }
        mem_free(z);
    }
    unsetenv("TZ");
    tzset();
}

/* Broken if a reading fell into no step, or into two, where the clocks change. */
static void
steps_cover_all_times_once(void **state)
{
    static const struct grid kinds[] = {{.step_ms = 6 * HOUR_MS},
                                        {.step_ms = DAY_MS},
                                        {.step_ms = 7 * DAY_MS},
                                        {.step_ms = 90 * DAY_MS, .months = 3}};
    struct prng              r       = {2};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct zone *z = zone_open(str_of(names[i]));
        for (int k = 0; k < SAMPLES; k++) {
            struct grid g          = kinds[k % 4];
            g.zone                 = z;
            int64_t           ms   = draw_time(&r);
            const struct span step = grid_step_at(&g, ms);
            assert_true(span_has(step, ms));
            assert_int_equal(grid_step_at(&g, step.until).from, step.until);
            assert_int_equal(grid_step_at(&g, step.from).until, step.until);
        }
        mem_free(z);
    }
}

/* Broken if a request could read another file, or if a damaged file could crash the broker. */
static void
bad_names_and_files_are_refused(void **state)
{
    static const char *const bad[] = {"",        "../../../etc/passwd", "/etc/localtime",
                                      "Europe",  "Mars/Olympus",        "+25:00",
                                      "zone.tab"};
    static uint8_t           file[1 << 14];
    struct prng              r = {3};
    FILE                    *f = fopen("/usr/share/zoneinfo/Europe/Berlin", "rb");
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_null(zone_open(str_of(bad[i])));
    assert_non_null(f);
    size_t bytes = fread(file, 1, sizeof file, f);
    fclose(f);
    for (size_t at = 0; at < bytes; at++) {
        uint8_t before = file[at];
        mem_free(zone_parse((struct str){file, at}));
        file[at]      = (uint8_t)prng_next(&r);
        struct grid g = {.step_ms = DAY_MS, .zone = zone_parse((struct str){file, bytes})};
        assert_in_range(zone_offset_ms(g.zone, draw_time(&r)) + 2 * DAY_MS, 0, 4 * DAY_MS);
        (void)grid_step_at(&g, draw_time(&r));
        mem_free(g.zone);
        file[at] = before;
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(offsets_equal_those_of_the_c_library),
        cmocka_unit_test(steps_cover_all_times_once),
        cmocka_unit_test(bad_names_and_files_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
