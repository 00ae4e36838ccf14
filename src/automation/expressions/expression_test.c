/* Tests what expressions read of a message, which ones are refused, and their limits. */
#include "automation/expressions/expression.h"

#include "base/mem.h"
#include "base/trace.h"
#include "automation/expressions/expression_types.h"
#include "automation/expressions/fields.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>

enum { TEXT_BYTES = 600 };

static struct failure_tally     failures;
static struct expression_result last_result; /* of evaluate(); its text has been freed */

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
    CHECK(all.at);
    if (expression_read(all.at[0], "when", &x, &problem) == ERR_OK) {
        const struct entry       e = {.topic = STR("home/hall/climate"), .body = body};
        struct expression_result r = last_result = expression_run(x, &e, &failures);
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

/* Broken when the shortcut of threshold.h gives another result than SQLite, which evaluates the
 * same expression in brackets. */
static void
thresholds_agree_with_sqlite(void **state)
{
    static const char *const texts[]  = {"value('t') < 21.7",     "value('t')<=21.7",
                                         "value('t') > -3",       "value('t') >= -3.",
                                         "VALUE ( 't' ) = 1",     "value('t') == 0",
                                         "value('t') != .1",      "value() <> 1",
                                         "value('') > 0",         "value('it''s') > 0",
                                         "value('t') > 30-9",     "value('t') > 1 AND 0",
                                         "value('t') << 1",       "value('t') < 9007199254740993",
                                         "value('t' || 'u') > 0", "text('t') > 30",
                                         "value(1) > 0",          "value('t') < '1'"};
    static const char *const bodies[] = {"{\"t\":21.7}",
                                         "{\"t\":21.8}",
                                         "{\"t\":-3}",
                                         "{\"t\":-4}",
                                         "{\"t\":-0}",
                                         "{\"t\":0.1}",
                                         "{\"t\":\"on\"}",
                                         "{\"t\":\"22 °C\"}",
                                         "{\"t\":null}",
                                         "{\"t\":nan}",
                                         "{\"t\":9007199254740992}",
                                         "{\"it's\":1,\"1\":1}",
                                         "{\"t\":1",
                                         "1",
                                         ""};
    char                     bracketed[TEXT_BYTES / 2], expected[TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        snprintf(bracketed, sizeof bracketed, "(%s)", texts[i]);
        for (size_t k = 0; k < sizeof bodies / sizeof *bodies; k++) {
            snprintf(expected, sizeof expected, "%s", evaluate(bracketed, str_of(bodies[k])));
            const struct expression_result slow = last_result;
            assert_string_equal(evaluate(texts[i], str_of(bodies[k])), expected);
            assert_true(last_result.number == slow.number);
            assert_int_equal(last_result.is_number, slow.is_number);
            assert_int_equal(last_result.lacks_field, slow.lacks_field);
        }
    }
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
        {"1 && 2", "write AND"},
        {"value_of('t')", "only alarms and republish"},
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

/* Broken when a condition that cannot work passes, or a sound one is called a mistake.  No prefix
 * of an expression may upset the parser. */
static void
flaws_are_named_with_the_right_spelling(void **state)
{
    static const char *const cases[][2] = {
        {"value('state') = 'ON'", "write text('state') = 'ON'"},
        {"1 AND NOT ('ON' == VALUE_OF('a'))", "write 'ON' == text_OF('a')"},
        {"text('leak') = true", "write value('leak') = true"},
        {"text('leak') IS NOT FALSE", "write value('leak') IS NOT FALSE"},
        {"value('t') > '30'", "write value('t') > 30"},
        {"body < -1.5e-3", "write value() < -1.5e-3"},
        {"level(2) = 1", "CAST(level(2) AS REAL)"},
        {"ifnull(text('t'), 0) > 1", "a text with a number"},
        {"body -> 't' > 1", "a text with a number"},
        {"value('s') NOT IN ('a', 'b')", "write text('s') NOT IN ('a', 'b')"},
        {"text('t') BETWEEN 1 AND 2", "write value('t') BETWEEN 1 AND 2"},
        {"value('s') LIKE 'err%'", "write text('s') LIKE"},
        {"CASE value('s') WHEN 'ON' THEN 1 END", "text('s') WHEN 'ON'"},
        {"iif(text('t') > 1, 1, 0)", "write value('t') > 1"},
        {"value('t') < 5 || value('t') > 30", "write OR"},
        {"text('a') = 'x' || text('b') = 'y'", "write OR"},
        {"text('a') = 'x' || value('t') > 30", "write OR"},
        {"(value('t') < 5) || (value('t') > 30)", "write OR"},
        {"value('a') || value('b')", "write OR"},
        {"5 < value('t') < 30", "chained"},
        {"value('t') = NULL", "IS NULL"},
        {"text('s') = 'a' OR 'b'", "not a condition"},
        {"value('t') < 5 OR value('t') > 30 -- 1 = 'a'", ""},
        {"value('leak') = true AND /* 1 < 2 < 3 */ text('s') = '1 < ''a'' b'", ""},
        {"topic = 'home/' || text('room') AND level(1) || 'x' = 'y'", ""},
        {"body LIKE '%' || text('a') ESCAPE '!' OR value() LIKE '2%'", ""},
        {"value('a') > 1 <> value('b') > 1", ""},
        {"(value('a') = 1) + (value('b') = 1) > 1", ""},
        {"value('t') NOT BETWEEN 1 AND 2 AND text('s') IS NOT NULL", ""},
        {"CAST(text('t') AS REAL) > 3 AND text('t') + 0 > 3 AND length(body) > 3", ""},
        {"body ->> 't' > 3 OR json_extract(body, '$.s') = 'a'", ""},
        {"text('s') = 'on' COLLATE NOCASE AND strftime('%H', time) >= '22'", ""},
        {"CASE WHEN value() > 1 THEN 'a' ELSE 2 END = 2 OR (1, 'a') = (1, body)", ""},
    };
    struct buf advice = {0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct str text     = str_of(cases[i][0]);
        bool       has_flaw = false;
        for (size_t bytes = 0; bytes <= text.n; bytes++) {
            buf_reset(&advice);
            has_flaw = expression_types_find_flaw(str_cut(text, 0, bytes), EXPRESSION_IS_CONDITION,
                                                  &advice);
        }
        if (has_flaw != (*cases[i][1] != '\0') ||
            (has_flaw && !str_holds(buf_str(&advice), str_of(cases[i][1]))))
            fail_msg("%s: %.*s", cases[i][0], STR_ARG(buf_str(&advice)));
    }
    assert_true(
        expression_types_find_flaw(STR("value() = 'token'"), EXPRESSION_IS_SECRET, &advice));
    assert_false(str_holds(buf_str(&advice), STR("token")));
    buf_fini(&advice);
}

/* Broken when each section parses a body anew, or gets the field of another body. */
static void
a_body_is_parsed_once(void **state)
{
    enum { TURNS = 20, MESSAGES = 500, SECTIONS = 5 };
    char                 body[TEXT_BYTES];
    struct field_text    field;
    uint64_t             number;
    struct fields_cache *cache = NULL;
    (void)state;
    for (int i = 0; i < TURNS * SECTIONS * MESSAGES; i++) {
        int message = i / (SECTIONS * MESSAGES) * MESSAGES + i % MESSAGES;
        snprintf(body, sizeof body, "{\"a\":%d,\"b\":{\"c\":\"%d\"},\"a\":0}", message, message);
        assert_true(fields_find(fields_obtain_cache(&cache), str_of(body),
                                i % 3 ? STR("a") : STR("b.c"), &field));
        assert_true(str_to_u64(field.text, &number) && number == (uint64_t)message);
        assert_int_equal(field.is_string, i % 3 == 0);
        if (i == SECTIONS * MESSAGES - 1)
            assert_int_equal(fields_parse_count(cache), MESSAGES);
    }
    assert_true(fields_parse_count(cache) <=
                (uint64_t)(TURNS + 2) * MESSAGES); /* the cache has begun anew twice */
    mem_free(cache);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(expressions_read_the_message),
                                       cmocka_unit_test(thresholds_agree_with_sqlite),
                                       cmocka_unit_test(mistakes_are_named),
                                       cmocka_unit_test(flaws_are_named_with_the_right_spelling),
                                       cmocka_unit_test(a_body_is_parsed_once),
                                       cmocka_unit_test(failures_give_null)};
    trace_set_sink(trace_drop, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
