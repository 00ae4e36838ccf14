/* Tests what expressions read of a message, which ones are refused, and their limits. */
#include "server/expressions/expression.h"

#include "base/mem.h"
#include "base/trace.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>

enum { TEXT_BYTES = 600 };

static struct failure_tally failures;

/* Returns the result as text, "NULL", or the reason why the line is refused. */
static const char *
evaluate(const char *text, struct str body)
{
    static char            result[TEXT_BYTES];
    char                   line[TEXT_BYTES];
    struct config_sections all     = {0};
    struct buf             problem = {0};
    struct expression     *x;
    snprintf(line, sizeof line, "[alarm a]\nwhen = %s", text);
    struct str rest = str_of(line);
    for (struct config_line l = {0}; config_next_line(&rest, &l);)
        assert_null(config_sections_add_line(&all, &l, "f", getenv));
    if (expression_read(all.at[0], "when", &x, &problem) == ERR_OK) {
        const struct entry       e = {.topic = STR("home/hall/climate"), .body = body};
        struct expression_result r = expression_run(x, &e, &failures);
        snprintf(result, sizeof result, "%.*s", STR_ARG(r.is_null ? STR("NULL") : r.text));
    } else {
        snprintf(result, sizeof result, "%.*s", STR_ARG(buf_str(&problem)));
    }
    expression_free(x);
    buf_fini(&problem);
    config_sections_free(&all);
    return result;
}

/* Broken when an expression falls into one of SQL's traps, or when the file's rules for quotes and
 * comments change its text. */
static void
expressions_read_the_message(void **state)
{
    static const char *const cases[][3] = {
        {"value('t') > 30", "{\"t\":\"21.5\"}", "0"},
        {"value('t') > 30", "{\"t\":31}", "1"},
        {"value('t') > 30", "no JSON", "NULL"},
        {"value('t') > 30", "{\"t\":31", "NULL"},
        {"value('a.b[1]') / 1000", "{\"a\":{\"b\":[1,900]}}", "0.9"},
        {"value()", "21.5 °C", "21.5"},
        {"value(NULL)", "1", "NULL"},
        {"text()", "two words\n", "two words"},
        {"text('s')", "{\"s\":\"a\\\"\\u00e4\"}", "a\"ä"},
        {"text('s')", "{\"s\":null}", "NULL"},
        {"text('s') || '!'", "{\"s\":\"null\"}", "null!"},
        {"level(2) || level(-1)", "", "hallclimate"},
        {"coalesce(level(0), level(4), level(-4), topic)", "", "home/hall/climate"},
        {"strftime('%Y', time)", "", "1970"},
        {"json_object('text', body)", "\",\"x\":\"\n", "{\"text\":\"\\\",\\\"x\\\":\\\"\\n\"}"},
        {"printf('*%s* %.1f%%', level(1), value())", "2", "*home* 2.0%"},
        {"'room #1 ; it''s' ; a comment", "", "room #1 ; it's"},
        {"\"body = 'x'\" # a comment", "x", "1"},
        {"rtrim(body, '%')", "5%", "5"},
    };
    (void)state;
    failures.count = 0;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(evaluate(cases[i][0], str_of(cases[i][1])), cases[i][2]);
    assert_int_equal(failures.count, 0);
}

/* Broken when an expression can reach beyond its message, can run for long, or is refused without
 * its line and a reason. */
static void
mistakes_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"", "needs an expression"},
        {"temperature > 30", "no such column: temperature; read a field with value("},
        {"value(\"t\") > 30", "single quotes"},
        {"value('t) > 30", "quote is not closed"},
        {"value('t' > 30", "bracket is not closed"},
        {"1), (2", "was not opened"},
        {"value('t') >", "ends too early"},
        {"value('t') => 30", "syntax error"},
        {"valu('t')", "no such function: valu"},
        {"value('a', 'b')", "wrong number of arguments"},
        {"topic = $SYS", "single quotes"},
        {"randomblob(9)", "randomblob"},
        {"load_extension('x')", "load_extension"},
        {"(SELECT 1)", "not authorized"},
        {"(WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c)",
         "not authorized"},
        {"1 IN sqlite_master", "EXPRESSIONS.md"},
        {"printf(body)", "the format must be"},
        {"printf('%d ' || body, 1)", "the format must be"},
        {"format('%.2000000000c', 'x')", "the format must be"},
        {"printf('%.*c', value(), 'x')", "the format must be"},
        {"TRIM(body, text('x'))", "characters to trim"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *said = evaluate(cases[i][0], STR("1"));
        if (!strstr(said, "line 2: [alarm \"a\"], when: ") || !strstr(said, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], said);
    }
}

/* Broken when a message that exceeds a limit is not counted, or its text reaches the report. */
static void
failures_give_null(void **state)
{
    enum { BYTES = 400000 };
    uint8_t *large = memset(mem_new(BYTES), 'a', BYTES);
    (void)state;
    failures.count = 0;
    assert_string_equal(evaluate("instr(body, 'b')", (struct str){large, BYTES}), "NULL");
    assert_non_null(strstr(failures.last, "64 KiB"));
    assert_string_equal(evaluate("replace(body, 'a', body)", (struct str){large, 1000}), "NULL");
    assert_string_equal(evaluate("topic LIKE body", (struct str){large, 1000}), "NULL");
    assert_string_equal(evaluate("json_object('a', body)", STR("\xff")), "NULL");
    assert_string_equal(evaluate("json_extract('{}', body)", STR("secret")), "NULL");
    assert_null(strstr(failures.last, "secret"));
    assert_int_equal(failures.count, 5);
    assert_string_equal(evaluate("level(1)", (struct str){large, BYTES}), "home");
    mem_free(large);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(expressions_read_the_message),
                                       cmocka_unit_test(mistakes_are_named),
                                       cmocka_unit_test(failures_give_null)};
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
