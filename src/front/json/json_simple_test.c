#include "front/json/json_simple.h"

#include "base/prng.h"
#include "front/json/json_request.h"
#include "tests/unit.h"

#define PUBLISH(text) "{\"type\":\"publish\",\"topic\":\"a/b\",\"message\":\"" text "\"}"

/* The first three make a usual publish. */
static const char *const member[] = {
    "\"type\":\"publish\"",
    "\"topic\":\"a/b\"",
    "\"message\":\"m\"",
    "\"ack\":true",
    "\"message\":\"{\\\"a\\\":\\u00e4}\"",
    "\"topic\":\"a\\/b\"",
    "\"topic\":\"\\u0023\"",
    "\"ref\":\"\\n\"",
    "\"ack\":1",
    "\"ref\":\"r\"",
    "\"ref\":17",
    "\"ref\":false",
    "\"lamport_timestamp\":5",
    "\"lamport_timestamp\":9007199254740992",
    "\"topic\":\"a/#\"",
    "\"topic\":\"$hearsay/x\"",
    "\"topic\":7",
    "\"message\":true",
    "\"retain\":true",
    "\"retain\":1",
    "\"expire\":\"90s\"",
    "\"expire\":\"soon\"",
    "\"expire\":5",
    "\"after\":\"c\\u0041\"",
    "\"after\":\"\"",
    "\"message_base64\":\"/+8A\"",
    "\"message_base64\":\"\\/+8A\"",
    "\"message_base64\":\"AB\"",
    "\"acks\":0",
    "\"acks\":\"0\"",
    "\"other\":\"x\"",
#define PUBLISH_MEMBER(id, kind, kept, header, line, socket, ...)                                  \
    "\"" socket "\":\"2s\"", "\"" line "\":2",
#include "base/publish.def"
#undef PUBLISH_MEMBER
    "\"type\":\"subscribe\"",
};

/* Broken if the fast path accepts a publish that the complete decoder refuses, or reads it
 * differently. */
static void
a_simple_publish_means_what_any_request_does(void **state)
{
    (void)state;
    struct prng r     = {3};
    uint32_t    taken = 0;
    struct buf  text, room;
    buf_init(&text, 0);
    buf_init(&room, 0);
    for (int round = 0; round < 100000; round++) {
        buf_reset(&text);
        for (uint64_t i = 0, count = 3 + prng_below(&r, 3); i < count; i++) {
            bool        is_usual = i < 3 && prng_below(&r, 8) > 0;
            const char *next =
                member[is_usual ? i : prng_below(&r, sizeof member / sizeof *member)];
            assert_int_equal(buf_addf(&text, "%c%s", i == 0 ? '{' : ',', next), ERR_OK);
        }
        assert_int_equal(buf_add(&text, STR("}")), ERR_OK);
        struct json_simple  quick;
        struct json_request full;
        const char         *why;
        uint8_t             texts[256];
        if (json_simple_read(buf_str(&text), texts, &quick) == 0)
            continue;
        assert_int_equal(json_request_decode(buf_str(&text), &room, &full, &why), ERR_OK);
        assert_true(full.verb == JSON_VERB_PUBLISH && quick.retain == full.options.retain);
        assert_true(quick.is_deferred == full.options.is_deferred);
        assert_true(quick.expire_s == full.options.expire_s &&
                    str_eq(quick.after, full.options.after));
        assert_int_equal(quick.after.n > 0, full.options.has_after);
        assert_true(full.headers.n == 0 && full.options.key.n == 0 && full.options.copies == 1);
        assert_false(publish_options_are_delayed(&full.options));
        assert_true(str_eq(quick.topic, full.topic[0]) && str_eq(quick.message, full.message));
        assert_true(str_eq(quick.ref, full.ref) && quick.stamp == full.options.stamp);
        assert_int_equal(quick.ack, full.ack);
        taken++;
    }
    assert_true(taken > 10000);
    buf_fini(&text);
    buf_fini(&room);
}

/* Broken if a thread finds no publish after invalid input, or if the loop gets a result for other
 * bytes than those that it has reached. */
static void
results_are_found_by_their_place(void **state)
{
    (void)state;
    const struct str rest = STR("ge\":\"cut\"}"), one = STR("\n" PUBLISH("\\u006fne"));
    const struct str other = STR("\n{\"type\":\"login\"}"), two = STR("\n" PUBLISH("two"));
    struct buf       in;
    struct parsed    p = {.by = {.parse = json_simple_parse}, .input = &in};
    buf_init(&in, 0);
    buf_init(&p.texts, 0);
    buf_init(&p.results, 0);
    assert_int_equal(buf_addf(&in, "%.*s%.*s%.*s%.*s%.*s\n{", STR_ARG(rest), STR_ARG(one),
                              STR_ARG(other), STR_ARG(two), STR_ARG(two)),
                     ERR_OK);
    struct str all = buf_str(&in);
    json_simple_parse(all, &p);

    struct json_simple got;
    struct str         at_one = str_cut(all, rest.n, all.n);
    assert_int_equal(parsed_take(&p, json_simple_parse, all, &got), 0);
    assert_int_equal(parsed_take(&p, json_simple_parse, one, &got), 0); /* a copy */
    assert_int_equal(parsed_take(&p, NULL, at_one, &got), 0);           /* another protocol */
    assert_int_equal(parsed_take(&p, json_simple_parse, at_one, &got), one.n);
    assert_true(str_eq(got.message, STR("one")));
    struct str at_last = str_cut(at_one, one.n + other.n + two.n, all.n);
    assert_int_equal(parsed_take(&p, json_simple_parse, at_last, &got), two.n);
    assert_true(got.message.p > at_last.p && str_eq(got.message, STR("two")));
    assert_int_equal(p.results.n, 0);
    buf_fini(&in);
    parsed_fini(&p);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_simple_publish_means_what_any_request_does),
        cmocka_unit_test(results_are_found_by_their_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
