/* From messages to samples. */
#include "history/decode/decode.h"

#include "tests/unit.h"

#include <stdio.h>

#define NOW_MS INT64_C(1767225600000)
#define LONGEST "abcdefghijklmnopabcdefghijklmnopabcdefghijklmnopabcdefghijklmnop"

static void
expect_readings(const char *body, const char *expected)
{
    struct decoder      d    = {0};
    struct buf          text = {0};
    char                found[200];
    const struct sample s =
        decode_message(&d, &(struct entry){.body = str_of(body)}, &(struct reading_rule){0});
    buf_sayf(&text, ">");
    for (uint32_t i = 0; i < s.count; i++) {
        const struct reading *r = &s.reading[i];
        buf_sayf(&text, " %.*s=", STR_ARG(r->field));
        if (r->kind == READING_TEXT)
            buf_sayf(&text, "'%.*s'", STR_ARG(r->text));
        else if (r->kind == READING_END)
            buf_sayf(&text, "end");
        else
            buf_sayf(&text, "%g", r->number);
    }
    snprintf(found, sizeof found, "%.*s", STR_ARG(buf_str(&text)));
    assert_string_equal(found, expected);
    buf_fini(&text);
    decoder_fini(&d);
}

/* Broken if a state was lost or changed, or if a date or a long text was kept as one. */
static void
a_field_is_a_number_a_text_or_an_end(void **state)
{
    (void)state;
    expect_readings("21.5", "> =21.5");
    expect_readings("heat", "> ='heat'");
    expect_readings("{\"a\":{\"b\":true},\"c\":\"\",\"d\":null}", "> a.b=1 c='' d=end");
    expect_readings("{\"a\":\"" LONGEST "\",\"b\":\"" LONGEST "q\"}", "> a='" LONGEST "' b=end");
    expect_readings("[\"2026-01-01T10:00\",\"31.12.2026\",\"10:00:00\",\"1.2.3\"]",
                    "> [0]=end [1]=end [2]=end [3]='1.2.3'");
    expect_readings("{\"a\":1,", ">");
}

/* Broken if an escape of JSON stayed in a text, or if a plain body lost a backslash. */
static void
only_json_has_escapes(void **state)
{
    (void)state;
    expect_readings("{\"a\":\"k\\u00fchl\\\\\"}", "> a='kühl\\'");
    expect_readings("\"a\\/b\"", "> ='a/b'");
    expect_readings("C:\\temp", "> ='C:\\temp'");
}

/* Broken if a deletion or an expiry could not find a reading by its message. */
static void
a_sample_has_the_ids_and_times_of_its_message(void **state)
{
    (void)state;
    struct decoder     d = {0};
    const struct entry e = {
        .mark    = {1, 2},
        .lamport = 3,
        .wall    = {NOW_MS},
        .body    = STR("{\"at\":1767225000}"),
        .headers = STR("meta-message-expiry: 60\n" DELAYED_ID_HEADER "0000000000000004-5\n")};
    struct sample s = decode_message(&d, &e, &(struct reading_rule){.time_field = STR("at")});
    assert_true(s.id.stream == 1 && s.id.seq == 2 && s.lamport == 3);
    assert_true(s.delayed_id.stream == 4 && s.delayed_id.seq == 5);
    assert_true(s.ms == NOW_MS - 600000 && s.message_ms == NOW_MS &&
                s.expires_ms == NOW_MS + 60000);
    s = decode_message(&d, &e, &(struct reading_rule){.outlasts_expiry = true});
    assert_true(s.ms == NOW_MS && s.expires_ms == 0);
    decoder_fini(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_field_is_a_number_a_text_or_an_end),
        cmocka_unit_test(only_json_has_escapes),
        cmocka_unit_test(a_sample_has_the_ids_and_times_of_its_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
