#include "history/decode/body_fields.h"

#include "base/mem.h"
#include "base/prng.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>

enum { NO_VALUE = -999 };

struct search {
    struct str path, text;
};

static void
note_if_sought(void *ctx, struct str path, struct str text)
{
    struct search *search = ctx;
    if (!search->text.p && str_eq(path, search->path))
        search->text = text;
}

static bool
find_field(struct str body, struct str path, double *value)
{
    struct search search = {.path = path};
    return body_fields_visit(body, note_if_sought, &search) && search.text.p &&
           body_field_parse(search.text, value);
}

static double
find_value(const char *body, const char *path)
{
    double value;
    return find_field(str_of(body), str_of(path), &value) ? value : NO_VALUE;
}

/* Broken if a chart lacked a value that a device has sent, or showed one that it has not. */
static void
bodies_have_these_values(void **state)
{
    static const struct {
        const char *body, *path;
        double      value;
    } rows[] = {
        {" 21.5\r\n", "", 21.5},
        {"\" -2e3 \"", "", -2000},
        {"ON", "", 1},
        {"\"off\"", "", 0},
        {"True", "", 1},
        {"{\"a\":false}", "a", 0},
        {"{ \"b\" : [ {}, [], {\"a\":1} ] , \"a\" : { \"b\" : \"7\" } }", "a.b", 7},
        {"[0,[1,2],{\"x\":3}]", "[1][1]", 2},
        {"[0,[1,2],{\"x\":3}]", "[2].x", 3},
        {"{\"a\":nan,\"b\":\"\\\"}\",\"c\":2}", "c", 2},
        {"{\"\\u00e4.[\\\\\":4}", "ä\\.\\[\\\\", 4},
        {"{\"a\":1,\"a\":2}", "a", 1},
        {"", "", NO_VALUE},
        {"\"\"", "", NO_VALUE},
        {"NaN", "", NO_VALUE},
        {"-inf", "", NO_VALUE},
        {"1e101", "", NO_VALUE},
        {"-1e999", "", NO_VALUE},
        {"0x10", "", NO_VALUE},
        {"21,5", "", NO_VALUE},
        {"21 C", "", NO_VALUE},
        {"2026-01-02", "", NO_VALUE},
        {"1234567890123456789012345678901234567890123456789012345678901234", "", NO_VALUE},
        {"5", "a", NO_VALUE},
        {"{\"a\":null}", "a", NO_VALUE},
        {"{\"a\":[1]}", "a", NO_VALUE},
        {"{\"a.b\":1}", "a.b", NO_VALUE},
        {"{\"a\":1,}", "a", NO_VALUE},
        {"{\"a\":1]", "a", NO_VALUE},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (find_value(rows[i].body, rows[i].path) != rows[i].value)
            fail_msg("'%s' gives %g", rows[i].body, find_value(rows[i].body, rows[i].path));
}

/* Broken if a body that was cut off gave a wrong value, or was read beyond its end. */
static void
cut_bodies_are_invalid(void **state)
{
    const struct str body = STR("{\"a\":12, \"b\\n\":[\"\\ud83d\\ude00\",{\"c\":true}]}");
    (void)state;
    for (size_t bytes = 1; bytes <= body.n; bytes++) {
        uint8_t *copy = memcpy(mem_new(bytes), body.p, bytes);
        assert_int_equal(body_fields_visit((struct str){copy, bytes}, NULL, NULL), bytes == body.n);
        mem_free(copy);
    }
}

/* Broken if a deep body or a long name could overflow the stack. */
static void
depth_and_paths_are_limited(void **state)
{
    char body[4096], name[FIELD_PATH_BYTES_MAX + 1];
    (void)state;
    for (size_t depth = 1; depth <= sizeof body / 2; depth++) {
        memset(body, '[', depth);
        memset(body + depth, ']', depth);
        assert_int_equal(body_fields_visit((struct str){(uint8_t *)body, 2 * depth}, NULL, NULL),
                         depth <= FIELD_DEPTH_MAX);
    }
    snprintf(name, sizeof name, "%0*d", FIELD_PATH_BYTES_MAX, 0);
    snprintf(body, sizeof body, "{\"%s0\":1,\"%03000d\\n\":[2],\"%s\":3}", name, 0, name);
    assert_true(find_value(body, name) == 3);
}

/* Broken if the shortcut for short numbers accepts or rounds a text otherwise than strtod(). */
static void
numbers_are_those_of_strtod(void **state)
{
    struct prng prng = {1};
    (void)state;
    for (int i = 0; i < 200000; i++) {
        char   text[22] = "", *end;
        double value;
        for (uint64_t k = 0, count = 1 + prng_next(&prng) % 21; k < count; k++)
            text[k] = "012345678901234567890123456789..-"[prng_next(&prng) % 33];
        double expected = strtod(text, &end);
        assert_int_equal(body_field_parse(str_of(text), &value), *end == '\0');
        if (*end == '\0')
            assert_memory_equal(&value, &expected, sizeof value);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bodies_have_these_values),
        cmocka_unit_test(cut_bodies_are_invalid),
        cmocka_unit_test(numbers_are_those_of_strtod),
        cmocka_unit_test(depth_and_paths_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
