#include "history/http/series_text.h"

#include "tests/unit.h"

#include <jansson.h>

/* Returns false if the chart is full. */
static bool
add_value(struct chart *set, const char *topic, int64_t ms)
{
    const struct summary one = summary_of(1, ms);
    chart_add(set, str_of(topic), 0, ms, &one);
    return !set->fold.is_stopped;
}

/* Broken if one request could take any amount of memory. */
static void
points_are_limited(void **state)
{
    struct chart set = {.field_count = 1, .grid.step_ms = 1};
    (void)state;
    for (int i = 0; i < SERIES_POINTS_MAX; i++)
        assert_true(add_value(&set, (char[]){(char)('a' + i % 10), 0}, i));
    assert_true(add_value(&set, "a", 0));
    assert_false(add_value(&set, "a", 2));
    chart_clear(&set);

    set.fold.is_stopped = false;
    for (int i = 0; i <= SERIES_LENGTH_MAX; i++)
        assert_int_equal(add_value(&set, "a", i), i < SERIES_LENGTH_MAX);
    chart_clear(&set);
}

/* Broken if a long answer lost points or commas between its pieces. */
static void
the_pieces_form_one_answer(void **state)
{
    struct chart         set    = {.field_count = 1, .grid.step_ms = 10};
    struct series_writer writer = {.format = SERIES_JSON};
    struct buf           out;
    int                  pieces = 1;
    (void)state;
    for (int ms = 5120; ms-- > -5120;) {
        add_value(&set, "b", ms);
        add_value(&set, "a", ms);
    }
    buf_init(&out, 0);
    buf_sayf(&out, "{");
    while (!series_write(&writer, &set, &out))
        pieces++;
    buf_sayf(&out, "}");
    assert_true(pieces > 2);
    json_t *answer = json_loadb((const char *)out.p, out.n, 0, NULL), *a = NULL, *b = NULL;
    assert_int_equal(
        json_unpack(answer, "{s:[{s:o},{s:o}!]}", "series", "points", &a, "points", &b), 0);
    assert_int_equal(json_array_size(a), 1024);
    assert_true(json_equal(a, b));
    json_decref(answer);
    buf_fini(&out);
    chart_clear(&set);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(points_are_limited),
        cmocka_unit_test(the_pieces_form_one_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
