#include "front/mqtt/headers.h"

#include "base/limits.h"
#include "codec/mqtt.h"
#include "tests/unit.h"

static void
assert_text(struct str got, struct str want)
{
    if (!str_eq(got, want))
        fail_msg("'%.*s', not '%.*s'", STR_ARG(got), STR_ARG(want));
}

/* Broken if an MQTT subscriber receives different properties than the publisher set, or in a
 * different order. */
static void
properties_come_back(void **state)
{
    (void)state;
    struct buf         properties, stored, room;
    struct mqtt_writer w = {.out = &properties, .version = MQTT_5};
    struct mqtt_meta   meta;
    buf_init(&properties, 0);
    buf_init(&stored, 0);
    buf_init(&room, 0);
    mqtt_put_number(&w, MQTT_TOPIC_ALIAS, 3);
    mqtt_put_number(&w, MQTT_MESSAGE_EXPIRY, 60);
    mqtt_put_string(&w, MQTT_CONTENT_TYPE, STR("text/plain"));
    mqtt_put_string(&w, MQTT_CORRELATION_DATA, STR("\1\n"));
    mqtt_put_user(&w, STR("b"), STR("2"));
    mqtt_put_user(&w, STR("a"), STR("1"));
    mqtt_put_user(&w, STR("b"), STR("3"));
    const struct mqtt_meta given = {
        .qos = 2, .retain = true, .publisher = 255, .properties = buf_str(&properties)};
    assert_int_equal(headers_write(&stored, &given), ERR_OK);
    assert_text(buf_str(&stored),
                STR("meta-message-expiry: 60\n"
                    "content-type: text/plain\n"
                    "retain: 1\n"
                    "mqtt: 2p00000000000000ff CQACAQomAAFiAAEyJgABYQABMSYAAWIAATM=\n"
                    "meta-b: 2\n"
                    "meta-a: 1\n"));
    headers_read(buf_str(&stored), &room, &meta);
    assert_int_equal(meta.qos, 2);
    assert_true(meta.retain && meta.expires);
    assert_int_equal(meta.expiry_s, 60);
    assert_int_equal(meta.publisher, 255);

    const struct str name[]   = {STR("b"), STR("a"), STR("b")},
                     value[]  = {STR("2"), STR("1"), STR("3")};
    struct str           rest = meta.properties;
    struct mqtt_property p;
    int                  users = 0, others = 0;
    while (mqtt_property_next(&rest, &p)) {
        if (p.id == MQTT_USER_PROPERTY && users < 3) {
            assert_text(p.name, name[users]);
            assert_text(p.text, value[users++]);
            continue;
        }
        others++;
        assert_text(p.text, p.id == MQTT_CONTENT_TYPE ? STR("text/plain") : STR("\1\n"));
    }
    assert_int_equal(users, 3);
    assert_int_equal(others, 2);
    buf_fini(&properties);
    buf_fini(&stored);
    buf_fini(&room);
}

/* Broken if an MQTT subscriber does not see the headers that an HTTP publisher set. */
static void
headers_of_http_become_properties(void **state)
{
    (void)state;
    struct buf           room;
    struct mqtt_meta     meta;
    struct mqtt_property p;
    buf_init(&room, 0);
    headers_read(
        STR("content-type: a/b\nmeta-response-topic: r\nmeta-x: y\nmeta-message-expiry: 5\n"),
        &room, &meta);
    assert_int_equal(meta.qos, 1);
    assert_int_equal(meta.expiry_s, 5);
    assert_true(mqtt_property_find(meta.properties, MQTT_CONTENT_TYPE, &p));
    assert_text(p.text, STR("a/b"));
    assert_true(mqtt_property_find(meta.properties, MQTT_RESPONSE_TOPIC, &p));
    assert_text(p.text, STR("r"));
    assert_true(mqtt_property_find(meta.properties, MQTT_USER_PROPERTY, &p));
    assert_text(p.name, STR("x"));
    buf_fini(&room);
}

/* Broken if a line that another program stored reaches clients as a malformed packet. */
static void
nonsense_is_left_out(void **state)
{
    (void)state;
    static const char *const row[] = {
        "mqtt: 9",
        "mqtt: 1 ////",
        "mqtt: 1 JgAB", /* a user property cut short */
        "mqtt: 1 IwAB",
        /* a topic alias */ "mqtt:",
        "mqtt: 1 ???",
        "meta-response-topic: a/#",
        "meta-message-expiry: soon",
        "content-type: \xff",
    };
    struct buf       room;
    struct mqtt_meta meta;
    buf_init(&room, 0);
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        headers_read(str_of(row[i]), &room, &meta);
        assert_int_equal(meta.properties.n, 0);
        assert_int_equal(meta.qos, 1);
        assert_false(meta.expires || meta.retain);
    }
    buf_fini(&room);
}

/* Broken if the broker of a connected client does not recognize that client's will, or if marking
 * the will changes what subscribers receive. */
static void
a_will_says_whose_it_is(void **state)
{
    (void)state;
    static const struct {
        const char *given, *want;
        uint8_t     qos;
    } row[] = {
        {"", "mqtt: 1p000000000000000aw000000000000000b\n", 1},
        {"mqtt: 0\n", "mqtt: 0p000000000000000aw000000000000000b\n", 0},
        {"retain: 1\n", "retain: 1\nmqtt: 1p000000000000000aw000000000000000b\n", 1},
        {"content-type: a/b\nretain: 1\nmqtt: 2 JgABYgABMg==\nmeta-b: 2\n",
         "content-type: a/b\nretain: 1\n"
         "mqtt: 2p000000000000000aw000000000000000b JgABYgABMg==\nmeta-b: 2\n",
         2},
    };
    struct buf           out, room;
    struct mqtt_meta     meta, before;
    struct mqtt_property p;
    buf_init(&out, 0);
    buf_init(&room, 0);
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        buf_reset(&out);
        headers_write_will(&out, str_of(row[i].given), 10, 11);
        assert_text(buf_str(&out), str_of(row[i].want));
        headers_read(str_of(row[i].given), &room, &before);
        assert_int_equal(before.will, 0);
        headers_read(buf_str(&out), &room, &meta);
        assert_int_equal(meta.will, 11);
        assert_int_equal(meta.publisher, 10);
        assert_int_equal(meta.qos, row[i].qos);
        assert_int_equal(meta.retain, before.retain);
    }
    assert_true(mqtt_property_find(meta.properties, MQTT_USER_PROPERTY, &p));
    assert_text(p.text, STR("2"));
    buf_fini(&out);
    buf_fini(&room);
}

/* Broken if a will with the longest possible headers is lost because marking it makes them
 * longer. */
static void
a_will_with_long_headers_has_no_mark(void **state)
{
    (void)state;
    static uint8_t text[HEADERS_BYTES_MAX];
    struct str     headers = {text, sizeof text};
    struct buf     out;
    buf_init(&out, 0);
    memset(text, 'x', sizeof text);
    text[sizeof text - 1] = '\n';
    headers_write_will(&out, headers, 10, 11);
    assert_text(buf_str(&out), headers);
    buf_fini(&out);
}

static void
a_lone_trail_is_stored_once_and_read_back(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 12; i++) {
        bool       is_lone = i < 6;
        struct buf properties, headers, scratch;
        buf_init(&properties, 0);
        buf_init(&headers, 0);
        buf_init(&scratch, 0);
        struct mqtt_writer w = {.out = &properties, .version = MQTT_5};
        mqtt_put_user(&w, STR("bridge-id"), STR("1"));
        mqtt_put_user(&w, STR("bridge-time"), STR("2"));
        mqtt_put_user(&w, STR("bridge-via"), STR("3"));
        if (!is_lone)
            mqtt_put_user(&w, STR("k"), STR("v"));
        struct mqtt_meta sent = {.qos        = (uint8_t)(i % 3),
                                 .publisher  = i % 2,
                                 .properties = buf_str(&properties)},
                         got;
        assert_int_equal(headers_write(&headers, &sent), ERR_OK);
        assert_int_equal(headers.n < 100, is_lone);
        headers_read(buf_str(&headers), &scratch, &got);
        assert_true(str_eq(got.properties, sent.properties));
        assert_true(got.qos == sent.qos && got.publisher == sent.publisher);
        buf_fini(&properties);
        buf_fini(&headers);
        buf_fini(&scratch);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lone_trail_is_stored_once_and_read_back),
        cmocka_unit_test(properties_come_back),
        cmocka_unit_test(headers_of_http_become_properties),
        cmocka_unit_test(nonsense_is_left_out),
        cmocka_unit_test(a_will_says_whose_it_is),
        cmocka_unit_test(a_will_with_long_headers_has_no_mark),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
