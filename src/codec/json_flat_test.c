#include "codec/json_flat.h"

#include "base/buf.h"
#include "base/prng.h"
#include "tests/unit.h"

#define FLAT " \r\n\t{ \"a\" : \"x\xc3\xa4y\\n\\u00e4\" ,\"\":0,\"n\":120,\"t\":true,\"f\":false}"

static void
assert_same_as_parsed(struct str object, const struct json_members *flat)
{
    struct json_members parsed;
    const char         *why;
    if (json_parse(object, &parsed, &why) != ERR_OK) {
        assert_string_equal(why, "an object has the same key twice");
        return;
    }
    assert_int_equal(flat->count, parsed.count);
    for (uint32_t i = 0; i < flat->count; i++) {
        const struct json_member *a = &flat->at[i], *b = &parsed.at[i];
        assert_true(str_eq(a->key, b->key) && str_eq(a->value.raw, b->value.raw));
        assert_int_equal(a->value.kind, b->value.kind);
        assert_true(a->key_escaped == b->key_escaped && a->value.escaped == b->value.escaped);
    }
}

/* Broken if a flat object is declined, or an incomplete one is taken. */
static void
only_a_whole_object_is_taken(void **state)
{
    (void)state;
    struct json_members m;
    for (size_t n = 0; n < STR(FLAT).n; n++)
        assert_int_equal(json_flat(str_cut(STR(FLAT), 0, n), &m), 0);
    assert_int_equal(json_flat(STR(FLAT "{\"next\""), &m), STR(FLAT).n);
    assert_int_equal(m.count, 5);
    assert_same_as_parsed(STR(FLAT), &m);
}

/* Broken if the fast parser accepts invalid input, or input that it does not understand. */
static void
everything_else_is_declined(void **state)
{
    (void)state;
    static const char *const other[] = {
        "{}",         "{\"a\":\"\\x\"}", "{\"a\":\"\xc3\"}", "{\"a\":\"\n\"}",    "{\"a\":01}",
        "{\"a\":-1}", "{\"a\":1.5}",     "{\"a\":null}",     "{\"a\":[]}",        "{\"a\":1,}",
        "{\"a\" 1}",  "{a:1}",           "\v{\"a\":1}",      "{\"a\":1 \"b\":2}", "{\"a\":truex}",
    };
    struct json_members m;
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        assert_int_equal(json_flat(str_of(other[i]), &m), 0);
}

/* Broken if an object with more members than the table holds overruns it. */
static void
members_are_limited(void **state)
{
    (void)state;
    struct json_members m;
    struct buf          text;
    buf_init(&text, 0);
    for (int count = 1; count <= JSON_MEMBERS_MAX + 1; count++) {
        assert_int_equal(buf_addf(&text, "%c\"k%d\":1}", count == 1 ? '{' : ',', count), ERR_OK);
        assert_int_equal(json_flat(buf_str(&text), &m), count <= JSON_MEMBERS_MAX ? text.n : 0);
        text.n--;
    }
    buf_fini(&text);
}

/* Broken if the two parsers ever disagree about an object that the fast one accepts. */
static void
damaged_objects_mean_what_the_strict_reader_says(void **state)
{
    (void)state;
    static const char signs[] = "{}[]\":,\\ \n01at\xc3\xa4";
    struct prng       r       = {7};
    uint32_t          taken   = 0;
    for (int round = 0; round < 50000; round++) {
        uint8_t text[] = FLAT;
        for (uint64_t k = 1 + prng_below(&r, 2); k > 0; k--)
            text[prng_below(&r, sizeof text - 1)] = (uint8_t)signs[prng_below(&r, sizeof signs)];
        struct json_members m;
        size_t              used = json_flat((struct str){text, sizeof text - 1}, &m);
        if (used == 0)
            continue;
        struct json_scan scan = {0};
        struct str       object;
        size_t           found;
        const char      *why;
        assert_true(json_scan_is_fresh(&scan));
        assert_int_equal(json_find(&scan, (struct str){text, used}, &object, &found, &why), ERR_OK);
        assert_int_equal(found, used);
        assert_same_as_parsed(object, &m);
        taken++;
    }
    assert_true(taken > 1000);
}

/* Broken if the quick reader is let loose inside an object, bad input or a byte order mark. */
static void
a_scan_is_fresh_only_between_objects(void **state)
{
    (void)state;
    static const char *const begun[] = {"{", "x", "x\n", "\xef"};
    for (size_t i = 0; i < sizeof begun / sizeof *begun; i++) {
        struct json_scan scan = {0};
        struct str       object;
        size_t           used;
        const char      *why;
        assert_int_not_equal(json_find(&scan, str_of(begun[i]), &object, &used, &why), ERR_OK);
        assert_false(json_scan_is_fresh(&scan));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_whole_object_is_taken),
        cmocka_unit_test(everything_else_is_declined),
        cmocka_unit_test(members_are_limited),
        cmocka_unit_test(damaged_objects_mean_what_the_strict_reader_says),
        cmocka_unit_test(a_scan_is_fresh_only_between_objects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
