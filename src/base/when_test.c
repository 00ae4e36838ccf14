#include "base/when.h"

#include "tests/unit.h"

#include <stdlib.h>
#include <time.h>

/* 2026-03-29T12:00:00Z: that day Berlin has moved its clocks, and 14:00 there. */
static const struct wall now = {INT64_C(1774785600000)};

static void
reads_moments(void **state)
{
    (void)state;
    /* Broken: `--from yesterday` would begin at another moment than people mean. */
    static const struct {
        const char *text, *is;
    } row[] = {
        {"today", "2026-03-28T23:00:00.000Z"},
        {"Yesterday", "2026-03-27T23:00:00.000Z"},
        {"yesterday 14:30", "2026-03-28T13:30:00.000Z"},
        {"9:15", "2026-03-29T07:15:00.000Z"},
        {"2026-03-29", "2026-03-28T23:00:00.000Z"},
        {"2026-01-02 10:00", "2026-01-02T09:00:00.000Z"},
        {"2026-01-02T03:04:05.678Z", "2026-01-02T03:04:05.678Z"},
        {"2026-01-02T03:04:05+05:30", "2026-01-01T21:34:05.000Z"},
        {"2026-01-02T03:04-0800", "2026-01-02T11:04:00.000Z"},
        {"now", "2026-03-29T12:00:00.000Z"},
        {"2026-01-02t03:04:05.6z", "2026-01-02T03:04:05.600Z"},
        {"2026-01-02 03:04:05.678999999999999999999999-00:00", "2026-01-02T03:04:05.678Z"},
        {"2026-01-02T03:04:05.123456+23:59", "2026-01-01T03:05:05.123Z"},
        {"2026-01-02T03:04:05 01:00", "2026-01-02T02:04:05.000Z"}, /* a + in a URL's query */
        {"2024-02-29", "2024-02-28T23:00:00.000Z"},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct wall when;
        char        text[WALL_TEXT_BYTES];
        if (!when_parse(str_of(row[i].text), now, &when))
            fail_msg("%s", row[i].text);
        wall_text(when, text);
        assert_string_equal(text, row[i].is);
    }
}

static void
refuses_others(void **state)
{
    (void)state;
    /* Broken: a typing error would be taken for another moment. */
    static const char *const row[] = {
        "",
        "2026-02-30",
        "2026-13-01",
        "2026-1-2",
        "02.01.2026",
        "2026-01-02T",
        "25:00",
        "12:60",
        "2026-01-02 10",
        "todayish",
        "tomorrow",
        "12",
        "12:30:99",
        "2026-01-02T10:00X",
        "2026-01-02T10:00+1",
        ":30",
        "2026-01-02T10:00:00.Z",
        "2026-01-02T10:00:00+24:00",
        "2025-02-29",
        "2026-01-02T10:00Z ",
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct wall when;
        if (when_parse(str_of(row[i]), now, &when))
            fail_msg("%s", row[i]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_moments),
        cmocka_unit_test(refuses_others),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
