/* A CloudEvent in binary mode reaches the readers of HTTP and of MQTT with all its attributes. */
#include "front/cloudevents.h"

#include "codec/base64.h"
#include "codec/mqtt.h"
#include "front/mqtt/headers.h"
#include "tests/unit.h"

#define REQUIRED_LINES                                                                             \
    "meta-ce-specversion: 1.0\nmeta-ce-id: 7\nmeta-ce-source: /a%2Fb\nmeta-ce-type: paid\n"
#define REQUIRED_PROPERTIES "specversion=1.0;id=7;source=/a%2Fb;type=paid;"

/* Writes the headers of an MQTT publish whose user properties are given as "NAME=VALUE;...". */
static void
write_mqtt_headers(struct buf *headers, struct str list)
{
    struct buf         properties = {0};
    struct mqtt_writer writer     = {.out = &properties, .version = MQTT_5};
    while (list.n > 0) {
        struct str value = str_take_until(&list, ';'), name = str_take_until(&value, '=');
        mqtt_put_user(&writer, name, value);
    }
    buf_sayf(headers, "mqtt: 1 ");
    assert_int_equal(base64_encode(headers, buf_str(&properties)), ERR_OK);
    buf_sayf(headers, "\n");
    buf_fini(&properties);
}

static void
assert_http_form(struct str properties, const char *wanted_lines)
{
    struct buf headers = {0}, out = {0};
    write_mqtt_headers(&headers, properties);
    assert_true(cloudevents_convert(buf_str(&headers), &out));
    buf_sayf(&headers, "%s" CLOUDEVENT_HEADER "%c", wanted_lines, '\0');
    buf_sayf(&out, "%c", '\0');
    assert_string_equal((const char *)buf_str(&out).p, (const char *)buf_str(&headers).p);
    buf_fini(&headers);
    buf_fini(&out);
}

static void
assert_mqtt_form(struct str headers, const char *wanted_properties)
{
    struct buf       out = {0}, room = {0}, list = {0};
    struct mqtt_meta meta;
    assert_true(cloudevents_convert(headers, &out));
    assert_true(str_starts(buf_str(&out), headers));
    headers_read(buf_str(&out), &room, &meta);
    for (struct mqtt_property p; mqtt_property_next(&meta.properties, &p);)
        if (p.id == MQTT_USER_PROPERTY)
            buf_sayf(&list, "%.*s=%.*s;", STR_ARG(p.name), STR_ARG(p.text));
    buf_sayf(&list, "%c", '\0');
    assert_string_equal((const char *)buf_str(&list).p, wanted_properties);
    buf_fini(&out);
    buf_fini(&room);
    buf_fini(&list);
}

/* Broken if a header gets a value that it cannot hold, or a plain value is encoded. */
static void
an_event_from_mqtt_gets_the_headers_of_http(void **state)
{
    (void)state;
    assert_http_form(STR(REQUIRED_PROPERTIES "subject=5 €;share=100%;datacontenttype=text/plain"),
                     REQUIRED_LINES "meta-ce-subject: 5%20%E2%82%AC\nmeta-ce-share: 100%\n"
                                    "content-type: text/plain\n");
}

/* Broken if a property that cannot be an attribute becomes one, or a repeated one counts twice. */
static void
other_user_properties_become_no_attributes(void **state)
{
    (void)state;
    assert_http_form(STR(REQUIRED_PROPERTIES "type=other;Upper=1;with-dash=1;empty="),
                     REQUIRED_LINES);
}

/* Broken if a value that a header could have held is decoded, or a control character gets through.
 */
static void
an_event_from_http_gets_the_properties_of_mqtt(void **state)
{
    (void)state;
    assert_mqtt_form(STR("content-type: text/plain\n" REQUIRED_LINES "meta-ce-subject: %E2%82%AC\n"
                         "meta-ce-share: 100%\nmeta-ce-plain: a%2Fb\nmeta-ce-line: %0A%E2%82%AC\n"),
                     "datacontenttype=text/plain;" REQUIRED_PROPERTIES
                     "subject=€;share=100%;plain=a%2Fb;line=%0A%E2%82%AC;");
}

/* Broken if ordinary metadata can pass for an attribute of the event at MQTT's readers. */
static void
metadata_does_not_replace_an_attribute(void **state)
{
    (void)state;
    assert_mqtt_form(STR(REQUIRED_LINES "meta-type: forged\nmeta-time: never\nmeta-shop: north\n"),
                     REQUIRED_PROPERTIES "shop=north;");
}

/* Broken if a message changes that is no event in binary mode, or has both forms already. */
static void
other_messages_stay_as_they_are(void **state)
{
    (void)state;
    const struct str all[] = {
        STR("meta-ce-id: 7\nmeta-ce-type: paid\n"),
        STR("content-type: Application/CloudEvents+json\n" REQUIRED_LINES),
        STR(REQUIRED_LINES CLOUDEVENT_HEADER),
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct buf out = {0};
        assert_false(cloudevents_convert(all[i], &out));
        assert_int_equal(out.n, 0);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_event_from_mqtt_gets_the_headers_of_http),
        cmocka_unit_test(other_user_properties_become_no_attributes),
        cmocka_unit_test(an_event_from_http_gets_the_properties_of_mqtt),
        cmocka_unit_test(metadata_does_not_replace_an_attribute),
        cmocka_unit_test(other_messages_stay_as_they_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
