#include "front/http/line_simple.h"

#include "tests/unit.h"

/* Broken if the fast path accepts a line that has further members, or that has to be refused. */
static void
other_lines_are_declined(void **state)
{
    (void)state;
    static const char *const other[] = {
        "",
        "{\"topic\":\"a\"}",
        "{\"topic\":\"a\",\"topic\":\"b\"}",
        "{\"topic\":\"a\",\"body\":1}",
        "{\"topic\":\"a\",\"body\":\"\\ud800\"}",
        "{\"topic\":\"a\\u0023\",\"body\":\"x\"}",
        "{\"topic\":\"a\",\"body\":\"x\",\"retain\":true}",
        "{\"topic\":\"a\",\"body\":\"x\"}x",
    };
    uint8_t            room[64];
    struct line_simple simple;
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        assert_false(line_simple_read(str_of(other[i]), room, &simple));
}

/* Broken if a thread misses lines between the framing of chunks, or if their strings overlap. */
static void
lines_are_found_in_chunks(void **state)
{
    (void)state;
    const struct str one = STR("{\"topic\":\"a\\/b\",\"body\":\"{\\\"t\\\":1}\"}");
    const struct str two = STR("{\"body\":\"\\u00e4\\n\",\"topic\":\"c\"}");
    struct buf       in;
    struct parsed    p = {.by = {.parse = line_simple_parse}, .input = &in};
    buf_init(&in, 0);
    buf_init(&p.texts, 0);
    buf_init(&p.results, 0);
    assert_int_equal(buf_addf(&in, "99\r\n%.*s\r\n\n%.*s\n{", STR_ARG(one), STR_ARG(two)), ERR_OK);
    const struct str all = buf_str(&in);
    line_simple_parse(all, &p);

    struct line_simple got;
    assert_int_equal(parsed_take(&p, line_simple_parse, str_cut(all, 4, all.n), &got), one.n);
    assert_true(str_eq(got.topic, STR("a/b")) && str_eq(got.body, STR("{\"t\":1}")));
    assert_int_equal(parsed_take(&p, line_simple_parse, str_cut(all, 7 + one.n, all.n), &got),
                     two.n);
    assert_true(str_eq(got.topic, STR("c")) && str_eq(got.body, STR("\xc3\xa4\n")));
    assert_int_equal(p.results.n, 0);
    buf_fini(&in);
    parsed_fini(&p);
}

/* Broken if a thread loses an option of a line, or hands on a line that has to be refused. */
static void
options_are_read_ahead(void **state)
{
    (void)state;
    const struct str one   = STR("{\"topic\":\"a\",\"body_base64\":\"/w==\",\"meta\":{\"k\":\"v\"},"
                                   "\"key\":\"K\",\"after\":\"C\",\"lamport\":7,\"retain\":true}");
    const struct str wrong = STR("{\"topic\":\"a\",\"body\":\"x\",\"retain\":1}");
    struct buf       in;
    struct parsed    p = {.by = {.parse = line_simple_parse}, .input = &in};
    buf_init(&in, 0);
    buf_init(&p.texts, 0);
    buf_init(&p.results, 0);
    assert_int_equal(buf_addf(&in, "%.*s\n%.*s\n", STR_ARG(one), STR_ARG(wrong)), ERR_OK);
    line_simple_parse(buf_str(&in), &p);

    struct line_simple got;
    assert_int_equal(parsed_take(&p, line_simple_parse, buf_str(&in), &got), one.n);
    assert_true(str_eq(got.body, STR("\xff")) &&
                str_eq(got.headers, STR("meta-k: v\nretain: 1\n")));
    assert_true(got.stamp == 7 && got.retain);
    assert_true(str_eq(got.key, STR("K")) && str_eq(got.after, STR("C")));
    assert_int_equal(p.results.n, 0);
    buf_fini(&in);
    parsed_fini(&p);
}

/* Broken if a thread hands on a line without a member that the loop would have honoured. */
static void
lines_with_other_options_are_left_to_the_loop(void **state)
{
    (void)state;
    static const char *const member[] = {"\"delay\":\"1s\"", "\"at\":\"2026-01-02T03:04:05Z\"",
                                         "\"acks\":1", "\"acks\":\"all\"", "\"timeout\":\"5s\""};
    struct buf               in;
    struct parsed            p = {.by = {.parse = line_simple_parse}, .input = &in};
    buf_init(&in, 0);
    buf_init(&p.texts, 0);
    buf_init(&p.results, 0);
    for (size_t i = 0; i < sizeof member / sizeof *member; i++)
        assert_int_equal(buf_addf(&in, "{\"topic\":\"a\",\"body\":\"x\",%s}\n", member[i]), ERR_OK);
    line_simple_parse(buf_str(&in), &p);
    assert_int_equal(p.results.n, 0);
    buf_fini(&in);
    parsed_fini(&p);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_lines_are_declined),
        cmocka_unit_test(lines_are_found_in_chunks),
        cmocka_unit_test(options_are_read_ahead),
        cmocka_unit_test(lines_with_other_options_are_left_to_the_loop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
