/* Tests the MQTT codec: which packets it accepts, and with which reason code it refuses the
 * others. */
#include "codec/mqtt.h"

#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "tests/unit.h"

enum { ROOM = 1 << 17 };

/* Hex digits, 'text', and blanks, as bytes.  "??" is the length of all that follows. */
static struct str
bytes_of(const char *text, uint8_t *room)
{
    size_t n = 0, length_at = SIZE_MAX;
    while (*text) {
        if (*text == ' ') {
            text++;
        } else if (*text == '\'') {
            for (text++; *text != '\''; text++)
                room[n++] = (uint8_t)*text;
            text++;
        } else if (*text == '?') {
            length_at = n++;
            text += 2;
        } else {
            const char digits[3] = {text[0], text[1], '\0'};
            room[n++]            = (uint8_t)strtoul(digits, NULL, 16);
            text += 2;
        }
    }
    if (length_at < n)
        room[length_at] = (uint8_t)(n - length_at - 1);
    return (struct str){room, n};
}

/* Decodes from an allocation of the exact size, so that a read past the end is detected. */
static enum err
get(const char *text, uint8_t version, struct mqtt_packet *p, uint8_t **kept)
{
    static uint8_t room[ROOM];
    struct str     in = bytes_of(text, room);
    *kept             = malloc(in.n);
    memcpy(*kept, in.p, in.n);
    size_t   used = 0;
    enum err e    = mqtt_get((struct str){*kept, in.n}, version, ROOM, p, &used);
    if (e == ERR_OK)
        assert_int_equal(used, in.n);
    return e;
}

#define HEAD "10 ?? 0004 'MQTT' 05 "

static void
connect_is_read_whole(void **state)
{
    /* Broken if a login, a will or a property of CONNECT is lost or taken for another. */
    (void)state;
    struct mqtt_packet p;
    uint8_t           *kept;
    const char        *text = HEAD "EE 003C 05 11 0000000A 0002 'id' 05 18 00000007 0001 'w' "
                                   "0003 'off' 0001 'u' 0001 'p'";
    assert_int_equal(get(text, 0, &p, &kept), ERR_OK);
    const struct mqtt_connect *c = &p.connect;
    assert_int_equal(c->version, MQTT_5);
    assert_true(c->clean && c->has_will && c->has_user && c->has_password && c->will.retain);
    assert_int_equal(c->will.qos, 1);
    assert_int_equal(c->keep_alive_s, 60);
    assert_true(str_eq(c->client, STR("id")) && str_eq(c->user, STR("u")));
    assert_true(str_eq(c->password, STR("p")) && str_eq(c->will.topic, STR("w")));
    assert_true(str_eq(c->will.payload, STR("off")));
    struct mqtt_property is;
    assert_true(mqtt_property_find(c->properties, MQTT_SESSION_EXPIRY, &is));
    assert_int_equal(is.number, 10);
    assert_true(mqtt_property_find(c->will.properties, MQTT_WILL_DELAY, &is));
    assert_int_equal(is.number, 7);
    assert_false(mqtt_property_find(c->properties, MQTT_WILL_DELAY, &is));
    free(kept);
}

static void
versions_are_told_apart(void **state)
{
    /* Broken if a client of 3.1 or a bridge is refused, or one of an unknown version is not. */
    (void)state;
    static const struct {
        const char *text;
        uint8_t     version, reason;
        bool        is_bridge;
    } row[] = {
        {"10 ?? 0006 'MQIsdp' 03 02 000A 0001 'p'", MQTT_3_1, 0, false},
        {"10 ?? 0004 'MQTT' 04 02 000A 0001 'p'", MQTT_3_1_1, 0, false},
        {"10 ?? 0006 'MQIsdp' 83 02 000A 0001 'p'", MQTT_3_1, 0, true},
        {"10 ?? 0004 'MQTT' 84 02 000A 0001 'p'", MQTT_3_1_1, 0, true},
        {"10 ?? 0004 'MQTT' 03 02 000A 0001 'p'", MQTT_3_1_1, MQTT_UNSUPPORTED_VERSION, false},
        {"10 ?? 0006 'MQIsdp' 04 02 000A 0001 'p'", MQTT_3_1_1, MQTT_UNSUPPORTED_VERSION, false},
        {"10 ?? 0004 'MQTT' 06 02 000A 0001 'p'", MQTT_5, MQTT_UNSUPPORTED_VERSION, false},
        {"10 ?? 0004 'MQTU' 04 02 000A 0001 'p'", 0, MQTT_MALFORMED, false},
    };
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        struct mqtt_packet p;
        uint8_t           *kept;
        assert_int_equal(get(row[i].text, 0, &p, &kept), row[i].reason ? ERR_PROTO : ERR_OK);
        assert_int_equal(p.reason, row[i].reason);
        assert_int_equal(p.connect.version, row[i].version);
        assert_int_equal(p.connect.is_bridge, row[i].is_bridge);
        free(kept);
    }
}

static void
publish_is_read_whole(void **state)
{
    /* Broken if a decoded message has a different topic, payload, QoS or property than was sent. */
    (void)state;
    struct mqtt_packet p;
    uint8_t           *kept;
    const char *text = "3B ?? 0003 'a/b' 0102 10 02 00000005 26 0001 'k' 0001 'v' 08 0001 'r' 'hi'";
    assert_int_equal(get(text, MQTT_5, &p, &kept), ERR_OK);
    assert_int_equal(p.id, 0x0102);
    assert_int_equal(p.publish.qos, 1);
    assert_true(p.publish.dup && p.publish.retain);
    assert_true(str_eq(p.publish.topic, STR("a/b")) && str_eq(p.publish.payload, STR("hi")));
    const enum mqtt_property_id want[] = {MQTT_MESSAGE_EXPIRY, MQTT_USER_PROPERTY,
                                          MQTT_RESPONSE_TOPIC};
    struct str                  rest   = p.properties;
    struct mqtt_property        is;
    for (int i = 0; i < 3; i++) {
        assert_true(mqtt_property_next(&rest, &is));
        assert_int_equal(is.id, want[i]);
        if (is.id == MQTT_USER_PROPERTY)
            assert_true(str_eq(is.name, STR("k")) && str_eq(is.text, STR("v")));
    }
    assert_false(mqtt_property_next(&rest, &is));
    free(kept);

    assert_int_equal(get("30 ?? 0001 'a' 'body'", MQTT_3_1_1, &p, &kept), ERR_OK);
    assert_true(str_eq(p.publish.payload, STR("body")) && p.id == 0);
    free(kept);
}

static void
filters_are_read_in_order(void **state)
{
    /* Broken if a SUBACK cannot give a code for each filter, in the order of the request. */
    (void)state;
    struct mqtt_packet p;
    uint8_t           *kept;
    const char        *text = "82 ?? 000A 02 0B 07 0001 'a' 2E 0003 'b/#' 01 0003 '+/+' 00";
    assert_int_equal(get(text, MQTT_5, &p, &kept), ERR_OK);
    struct str         rest = p.filters;
    struct mqtt_filter f;
    assert_true(mqtt_filter_next(&p, &rest, &f));
    assert_true(str_eq(f.text, STR("a")) && f.qos == 2 && f.no_local && f.retain_as_published);
    assert_int_equal(f.retain_handling, 2);
    assert_true(mqtt_filter_next(&p, &rest, &f));
    assert_true(str_eq(f.text, STR("b/#")) && f.qos == 1 && !f.no_local);
    assert_true(mqtt_filter_next(&p, &rest, &f) && str_eq(f.text, STR("+/+")));
    assert_false(mqtt_filter_next(&p, &rest, &f));
    free(kept);
}

static void
too_many_filters_are_refused_at_once(void **state)
{
    /* Broken if one packet with as many filters as fit into it can keep other clients waiting. */
    (void)state;
    enum { BYTES = 4 * (MQTT_FILTERS_MAX + 1), HEADER = 7 };
    static const uint8_t one[4] = {0, 1, 'a', 0};
    struct mqtt_packet   p;
    uint8_t             *in = test_malloc(HEADER + BYTES);
    for (uint32_t i = 0; i < BYTES; i += 4)
        memcpy(in + HEADER + i, one, sizeof one);
    for (uint32_t count = MQTT_FILTERS_MAX; count <= MQTT_FILTERS_MAX + 1; count++) {
        size_t  used, body = 3 + 4 * (size_t)count, n = HEADER + 4 * (size_t)count;
        uint8_t header[HEADER] = {
            0x82, (uint8_t)(body | 0x80), (uint8_t)(body >> 7 | 0x80), (uint8_t)(body >> 14), 0, 1,
            0};
        enum err want = count > MQTT_FILTERS_MAX ? ERR_PROTO : ERR_OK;
        memcpy(in, header, sizeof header);
        assert_int_equal(mqtt_get((struct str){in, n}, MQTT_5, n, &p, &used), want);
        assert_int_equal(p.reason, want == ERR_OK ? 0 : MQTT_QUOTA_EXCEEDED);
    }
    test_free(in);
}

static void
what_is_right_is_taken(void **state)
{
    /* Broken if a client is hung up on for a packet that the specification allows. */
    (void)state;
    static const struct {
        const char *text;
        uint8_t     version;
    } row[] = {
        {"C0 00", MQTT_5},
        {"E0 00", MQTT_3_1_1},
        {"E0 00", MQTT_5},
        {"E0 01 04", MQTT_5},
        {"40 02 0001", MQTT_3_1_1},
        {"40 02 0001", MQTT_5},
        {"62 03 0001 00", MQTT_5},
        {"62 03 0001 92", MQTT_5},
        {"70 03 0001 00", MQTT_5},
        {"50 03 0001 80", MQTT_5},
        {"82 ?? 0001 0001 'a' 02", MQTT_3_1_1},
        {"A2 ?? 0001 0001 'a' 0001 'b'", MQTT_3_1_1},
        {"A2 ?? 0001 00 0001 'a'", MQTT_5},
        {"30 ?? 0000 03 23 0001 'x'", MQTT_5}, /* an alias stands for the topic */
        {"10 ?? 0004 'MQTT' 04 26 000A 0001 'p' 0001 'w' 0000", 0},
        {HEAD "42 000A 00 0001 'p' 0001 'p'", 0}, /* a password alone */
        {HEAD "02 000A 08 15 0001 'm' 16 0001 'd' 0001 'p'", 0},
        {HEAD "02 000A 00 0000", 0}, /* the broker gives it an id */
        {HEAD "82 000A 00 0001 'p' 0004 C2A9C3A9", 0},
        {"11 ?? 0006 'MQIsdp' 03 02 000A 0001 'p'", 0}, /* the flags mean nothing there */
        {"10 ?? 0006 'MQIsdp' 03 2A 000A 0001 'p'", 0}, /* the QoS and retain flag of no will */
        {"10 ?? 0006 'MQIsdp' 03 C2 000A 0001 'p'", 0}, /* the flags of a missing login */
        {"10 ?? 0006 'MQIsdp' 03 C2 000A 0001 'p' 0001 'u'", 0},
        {"6A 02 0001", MQTT_3_1}, /* DUP */
        {"8A ?? 0001 0001 'a' 02", MQTT_3_1},
        {"AA ?? 0001 0001 'a'", MQTT_3_1},
        {"38 ?? 0001 'a'", MQTT_3_1},
        {"60 02 0001", MQTT_3_1},
        {"82 02 0001", MQTT_3_1}, /* no filter */
    };
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        struct mqtt_packet p;
        uint8_t           *kept;
        enum err           e = get(row[i].text, row[i].version, &p, &kept);
        if (e != ERR_OK)
            fail_msg("%s: %s, reason %02x", row[i].text, err_text(e), p.reason);
        struct str         rest = p.type == MQTT_UNSUBSCRIBE ? p.filters : (struct str){0};
        struct mqtt_filter f;
        while (rest.n > 0)
            assert_true(mqtt_filter_next(&p, &rest, &f) && f.text.n == 1 && f.qos == 0);
        free(kept);
    }
}

static const struct {
    const char *text;
    uint8_t     version, reason;
} wrong[] = {
    {"C0 00", 0, MQTT_PROTOCOL_ERROR},                         /* before CONNECT */
    {HEAD "02 000A 00 0001 'p'", MQTT_5, MQTT_PROTOCOL_ERROR}, /* a second one */
    {"F0 00", MQTT_5, MQTT_PROTOCOL_ERROR},                    /* AUTH without a method */
    {"20 02 0000", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"6A 02 0001", MQTT_3_1_1, MQTT_MALFORMED}, /* only MQTT 3.1 allows these four */
    {"8A ?? 0001 0001 'a' 02", MQTT_3_1_1, MQTT_MALFORMED},
    {"10 ?? 0004 'MQTT' 04 0A 000A 0001 'p'", 0, MQTT_MALFORMED},
    {"10 ?? 0004 'MQTT' 04 82 000A 0001 'p'", 0, MQTT_MALFORMED},
    {"10 ?? 0006 'MQIsdp' 03 1A 000A 0001 'p'", 0, MQTT_MALFORMED},          /* QoS 3 */
    {"10 ?? 0006 'MQIsdp' 03 82 000A 0001 'p' 0005 'u'", 0, MQTT_MALFORMED}, /* half a name */
    {"C1 00", MQTT_5, MQTT_MALFORMED},                                       /* reserved flags */
    {"80 ?? 0001 00 0001 'a' 00", MQTT_5, MQTT_MALFORMED},
    {"C0 01 00", MQTT_5, MQTT_MALFORMED},
    {"30 FF FF FF FF 01", MQTT_5, MQTT_MALFORMED},      /* a length of five bytes */
    {"30 83 00 00 01 'a'", MQTT_3_1_1, MQTT_MALFORMED}, /* longer than it need be */
    {"36 ?? 0001 'a' 0001 00", MQTT_5, MQTT_MALFORMED}, /* QoS 3 */
    {"38 ?? 0001 'a' 00", MQTT_5, MQTT_MALFORMED},      /* DUP of QoS 0 */
    {"32 ?? 0001 'a' 0000 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"30 ?? 0000 00", MQTT_5, MQTT_PROTOCOL_ERROR},                 /* neither topic nor alias */
    {"30 ?? 0002 'a' 00 00", MQTT_5, MQTT_MALFORMED},               /* U+0000 */
    {"30 ?? 0003 ED A0 80 00", MQTT_5, MQTT_MALFORMED},             /* a surrogate */
    {"30 ?? 0001 'a' 02 01 02", MQTT_5, MQTT_PROTOCOL_ERROR},       /* a format that is none */
    {"30 ?? 0001 'a' 04 01 00 01 00", MQTT_5, MQTT_PROTOCOL_ERROR}, /* twice */
    {"30 ?? 0001 'a' 02 0B 01", MQTT_5, MQTT_PROTOCOL_ERROR},       /* brokers alone say that */
    {"30 ?? 0001 'a' 04 08 0001 '+'", MQTT_5, MQTT_PROTOCOL_ERROR}, /* answers to a wildcard */
    {"30 ?? 0001 'a' 02 04 01", MQTT_5, MQTT_MALFORMED},            /* no such property */
    {"30 ?? 0001 'a' 09 01 00", MQTT_5, MQTT_MALFORMED},            /* properties behind the end */
    {"82 ?? 0001 00", MQTT_5, MQTT_MALFORMED},                      /* no filter */
    {"82 ?? 0001 00 0000 00", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 00 0001 'a' 03", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 00 0001 'a' 30", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 0001 'a' 04", MQTT_3_1_1, MQTT_MALFORMED}, /* an option of 5.0 */
    {"82 ?? 0001 02 0B 00 0001 'a' 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"82 ?? 0001 00 000A '$share/g/a' 04", MQTT_5, MQTT_PROTOCOL_ERROR}, /* no local */
    {"82 ?? 0000 00 0001 'a' 00", MQTT_5, MQTT_MALFORMED},
    {"40 ?? 0001 FF", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"40 ?? 0001 00", MQTT_3_1_1, MQTT_MALFORMED},
    {"62 ?? 0001 10", MQTT_5, MQTT_PROTOCOL_ERROR},
    {HEAD "03 000A 00 0001 'p'", 0, MQTT_MALFORMED}, /* the reserved flag */
    {HEAD "0A 000A 00 0001 'p'", 0, MQTT_MALFORMED}, /* quality of no will */
    {HEAD "06 000A 00 0001 'p' 00", 0, MQTT_MALFORMED},
    {HEAD "02 000A 03 21 0000 0001 'p'", 0, MQTT_PROTOCOL_ERROR},
    {HEAD "02 000A 04 16 0001 'x' 0001 'p'", 0, MQTT_PROTOCOL_ERROR},
    {HEAD "02 000A 00 0002 'p' 00", 0, MQTT_CLIENT_ID_INVALID},
    {"10 ?? 0004 'MQTT' 04 42 000A 0001 'p' 0001 'p'", 0, MQTT_MALFORMED},
    {HEAD "1E 000A 00 0001 'p' 00 0001 'w' 0000", 0, MQTT_MALFORMED}, /* a will of QoS 3 */
    {HEAD "22 000A 00 0001 'p'", 0, MQTT_MALFORMED},                  /* retain no will */
    {HEAD "02 000A 00 0005 'p'", 0, MQTT_MALFORMED},
    {"10 ?? 0009 'MQTT'", 0, MQTT_MALFORMED},
    {"00 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"01 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"E1 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {HEAD "02 000A 05 27 00000000 0001 'p'", 0, MQTT_PROTOCOL_ERROR},
    {"F1 00", MQTT_5, MQTT_PROTOCOL_ERROR},
    {"30 ?? 0000", MQTT_3_1_1, MQTT_MALFORMED},
    {"30 ?? 0001 'a' 02 50 00", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 02 01 00 0001 'a' 00", MQTT_5, MQTT_MALFORMED},
    {"A2 ?? 0001 02 01 00 0001 'a'", MQTT_5, MQTT_MALFORMED},
    {"A2 ?? 0000 00 0001 'a'", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 0001 'a' 08", MQTT_3_1_1, MQTT_MALFORMED},
    {"82 ?? 0001 0001 'a' 10", MQTT_3_1_1, MQTT_MALFORMED},
    {"40 ?? 0001 00 05", MQTT_5, MQTT_MALFORMED},
    {"30 ?? 0003 'a/+' 00", MQTT_5, MQTT_MALFORMED}, /* a filter is no topic */
    {"30 ?? 0003 'a/#' 00", MQTT_5, MQTT_MALFORMED},
    {"30 ?? 0001 'a' 03 08 0000", MQTT_5, MQTT_PROTOCOL_ERROR}, /* an answer to no topic */
    {"82 ?? 0001 00 0002 'a#' 00", MQTT_5, MQTT_MALFORMED},     /* wildcards stand alone */
    {"82 ?? 0001 00 0003 '#/a' 00", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 00 0002 'a+' 00", MQTT_5, MQTT_MALFORMED},
    {"82 ?? 0001 00 0002 '+a' 00", MQTT_5, MQTT_MALFORMED},
    {HEAD "02 000A 00 0001 'p' 00", 0, MQTT_MALFORMED}, /* something behind all */
    {HEAD "82 000A 00 0001 'p' 0001 01", 0, MQTT_MALFORMED},
    {HEAD "82 000A 00 0001 'p' 0001 7F", 0, MQTT_MALFORMED},
    {HEAD "82 000A 00 0001 'p' 0002 C285", 0, MQTT_MALFORMED},
    {HEAD "82 000A 00 0001 'p' 0001 C2", 0, MQTT_MALFORMED}, /* nothing is read behind it */
    {"11 ?? 0004 'MQTT' 05 02 000A 00 0001 'p'", 0, MQTT_MALFORMED},
};

static void
what_is_wrong_gets_its_reason(void **state)
{
    /* Broken if a malformed packet is acted upon, or refused with a reason that misleads. */
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct mqtt_packet p;
        uint8_t           *kept;
        enum err           e = get(wrong[i].text, wrong[i].version, &p, &kept);
        if (e != ERR_PROTO || p.reason != wrong[i].reason)
            fail_msg("%s: %s, reason %02x and not %02x", wrong[i].text, err_text(e), p.reason,
                     wrong[i].reason);
        free(kept);
    }
}

static void
a_part_is_no_packet(void **state)
{
    /* Broken if a packet that the network cut is acted upon, or refused. */
    (void)state;
    static uint8_t room[ROOM];
    static const struct {
        const char *text;
        uint8_t     version;
    } row[] = {
        {HEAD
         "EE 003C 05 11 0000000A 0002 'id' 05 18 00000007 0001 'w' 0003 'off' 0001 'u' 0001 'p'",
         0},
        {"3B ?? 0003 'a/b' 0102 05 02 00000005 'hi'", MQTT_5},
        {"82 ?? 000A 02 0B 07 0001 'a' 2E 0003 'b/#' 01", MQTT_5},
        {"50 ?? 0001 80 04 1F 0001 'x'", MQTT_5},
        {"E0 ?? 04 05 11 00000000", MQTT_5},
    };
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        struct str whole = bytes_of(row[i].text, room);
        for (size_t n = 0; n <= whole.n; n++) {
            uint8_t           *part = malloc(n + 1);
            size_t             used;
            struct mqtt_packet p;
            memcpy(part, whole.p, n);
            enum err e = mqtt_get((struct str){part, n}, row[i].version, ROOM, &p, &used);
            assert_int_equal(e, n < whole.n ? ERR_MORE : ERR_OK);
            assert_int_equal(used, n < 2 ? 0 : whole.n);
            free(part);
        }
    }
}

static void
a_long_packet_is_known_by_its_header(void **state)
{
    /* Broken if a broker waits for 256 MiB that it will not take. */
    (void)state;
    static const uint8_t header[] = {0x30, 0xFF, 0xFF, 0xFF, 0x7F};
    struct mqtt_packet   p;
    size_t               used;
    enum err             e = mqtt_get((struct str){header, sizeof header}, MQTT_5, ROOM, &p, &used);
    assert_int_equal(e, ERR_LIMIT);
    assert_int_equal(p.reason, MQTT_PACKET_TOO_LARGE);
}

static void
assert_bytes(const struct buf *out, const char *text)
{
    static uint8_t room[ROOM];
    struct str     want = bytes_of(text, room);
    assert_int_equal(out->n, want.n);
    assert_memory_equal(buf_str(out).p, want.p, want.n);
}

static void
packets_are_written_as_each_version_has_them(void **state)
{
    /* Broken if a client gets a packet of another version, or one whose length is wrong. */
    (void)state;
    struct buf         out;
    struct mqtt_writer w;
    buf_init(&out, 0);
    for (uint8_t i = 0; i < 2; i++) {
        uint8_t version = i == 0 ? MQTT_3_1_1 : MQTT_5;
        mqtt_begin(&w, &out, version, MQTT_PUBLISH, 2);
        mqtt_put_text(&w, STR("a"));
        mqtt_put_u16(&w, 7);
        mqtt_properties_begin(&w);
        mqtt_put_number(&w, MQTT_MESSAGE_EXPIRY, 5);
        mqtt_put_number(&w, MQTT_SUBSCRIPTION_ID, 300);
        mqtt_put_number(&w, MQTT_TOPIC_ALIAS, 2);
        mqtt_put_number(&w, MQTT_PAYLOAD_FORMAT, 1);
        mqtt_put_string(&w, MQTT_CONTENT_TYPE, STR("t"));
        mqtt_put_user(&w, STR("k"), STR("v"));
        mqtt_properties_end(&w);
        mqtt_put_bytes(&w, STR("hi"));
        mqtt_end(&w);
        assert_bytes(
            &out,
            version == MQTT_5
                ? "32 ?? 0001 'a' 0007 18 02 00000005 0B AC 02 23 0002 01 01 03 0001 't' 26 0001 "
                  "'k' 0001 'v' 'hi'"
                : "32 ?? 0001 'a' 0007 'hi'");
        buf_reset(&out);
        mqtt_put_ack(&out, version, MQTT_PUBACK, 8, MQTT_SUCCESS);
        mqtt_put_ack(&out, version, MQTT_PUBREL, 9, MQTT_PACKET_ID_UNKNOWN);
        mqtt_put_disconnect(&out, version, MQTT_SERVER_BUSY);
        assert_bytes(&out, version == MQTT_5 ? "40 02 0008 62 03 0009 92 E0 01 89"
                                             : "40 02 0008 62 02 0009");
        buf_reset(&out);
    }
    buf_fini(&out);
}

static void
lengths_take_the_fewest_bytes(void **state)
{
    /* Broken if a strict client refuses the length of a packet (2.1.4). */
    (void)state;
    static const size_t  size[] = {0, 127, 128, 16383, 16384};
    static const uint8_t zero[1 << 15];
    for (size_t i = 0; i < sizeof size / sizeof size[0]; i++) {
        struct buf         out;
        struct mqtt_writer w;
        buf_init(&out, 0);
        assert_int_equal(buf_add(&out, STR("before")), ERR_OK);
        buf_consume(&out, 3);
        mqtt_begin(&w, &out, MQTT_3_1_1, MQTT_PUBLISH, 0);
        mqtt_put_text(&w, STR("a"));
        mqtt_put_bytes(&w, (struct str){zero, size[i]});
        mqtt_end(&w);
        struct mqtt_packet p;
        size_t             used;
        struct str         written = str_cut(buf_str(&out), 3, out.n);
        assert_int_equal(mqtt_get(written, MQTT_3_1_1, ROOM, &p, &used), ERR_OK);
        assert_int_equal(used, written.n);
        assert_int_equal(p.publish.payload.n, size[i]);
        buf_fini(&out);
    }
}

static struct str
random_bytes(struct prng *rng, size_t below)
{
    static const uint8_t bytes[ROOM] = "topic";
    return (struct str){bytes, prng_below(rng, 4) == 0 ? 0 : (size_t)prng_below(rng, below)};
}

static void
a_publish_in_one_piece_is_the_same(void **state)
{
    /* Broken if mqtt_put_publish() and struct mqtt_writer encode the same PUBLISH differently. */
    (void)state;
    struct prng rng = {19};
    for (int i = 0; i < 2000; i++) {
        uint8_t                    version = (uint8_t)(MQTT_3_1_1 + prng_below(&rng, 2));
        const struct mqtt_outgoing s       = {.qos        = (uint8_t)prng_below(&rng, 3),
                                              .dup        = prng_below(&rng, 2) > 0,
                                              .retain     = prng_below(&rng, 2) > 0,
                                              .id         = (uint16_t)prng_next(&rng),
                                              .topic      = random_bytes(&rng, 300),
                                              .payload    = random_bytes(&rng, 20000),
                                              .properties = random_bytes(&rng, 200),
                                              .more       = random_bytes(&rng, 200)};
        struct buf                 parts, whole;
        struct mqtt_writer         w;
        buf_init(&parts, 0);
        buf_init(&whole, 0);
        mqtt_begin(&w, &parts, version, MQTT_PUBLISH,
                   (uint8_t)((unsigned)s.dup << 3 | (unsigned)s.qos << 1 | s.retain));
        mqtt_put_text(&w, s.topic);
        if (s.qos > 0)
            mqtt_put_u16(&w, s.id);
        mqtt_properties_begin(&w);
        if (version == MQTT_5) {
            mqtt_put_bytes(&w, s.properties);
            mqtt_put_bytes(&w, s.more);
        }
        mqtt_properties_end(&w);
        mqtt_put_bytes(&w, s.payload);
        mqtt_end(&w);
        mqtt_put_publish(&whole, version, &s);
        assert_int_equal(whole.n, mqtt_publish_bytes(version, &s));
        assert_int_equal(whole.n, parts.n);
        assert_memory_equal(buf_str(&whole).p, buf_str(&parts).p, whole.n);
        buf_reset(&whole);
        struct mqtt_outgoing head = s;
        head.is_large             = true; /* the payload goes behind it */
        mqtt_put_publish(&whole, version, &head);
        assert_int_equal(whole.n + s.payload.n, parts.n);
        assert_memory_equal(buf_str(&whole).p, buf_str(&parts).p, whole.n);
        buf_fini(&parts);
        buf_fini(&whole);
    }
}

static void
reasons_have_return_codes(void **state)
{
    /* Broken if a client of 3.1.1 is told to log in anew where its version is unknown. */
    (void)state;
    static const uint8_t code[][2] = {{MQTT_SUCCESS, 0},
                                      {MQTT_UNSUPPORTED_VERSION, 1},
                                      {MQTT_CLIENT_ID_INVALID, 2},
                                      {MQTT_SERVER_BUSY, 3},
                                      {0x86, 4},
                                      {MQTT_PACKET_TOO_LARGE, 5},
                                      {MQTT_TOPIC_INVALID, 5},
                                      {MQTT_NOT_AUTHORIZED, 5}};
    for (size_t i = 0; i < sizeof code / sizeof code[0]; i++)
        assert_int_equal(mqtt_return_code(code[i][0]), code[i][1]);
    assert_string_equal(mqtt_reason_text(MQTT_QUOTA_EXCEEDED), "quota exceeded");
    assert_string_equal(mqtt_reason_text(MQTT_UNSPECIFIED), "unspecified error");
}

/* Broken if a client of MQTT 3.1 loses its password, or gets one that it has not sent. */
static void
a_login_of_mqtt_3_1_may_end_early(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool        has_user, has_password;
    } row[] = {
        {"10 ?? 0006 'MQIsdp' 03 C2 000A 0001 'p'", false, false},
        {"10 ?? 0006 'MQIsdp' 03 C2 000A 0001 'p' 0001 'u'", true, false},
        {"10 ?? 0006 'MQIsdp' 03 C2 000A 0001 'p' 0001 'u' 0001 's'", true, true},
    };
    for (size_t i = 0; i < sizeof row / sizeof row[0]; i++) {
        struct mqtt_packet p;
        uint8_t           *kept;
        assert_int_equal(get(row[i].text, 0, &p, &kept), ERR_OK);
        assert_int_equal(p.connect.has_user, row[i].has_user);
        assert_int_equal(p.connect.has_password, row[i].has_password);
        assert_true(!row[i].has_user || str_eq(p.connect.user, STR("u")));
        assert_true(!row[i].has_password || str_eq(p.connect.password, STR("s")));
        free(kept);
    }
}

static void
packets_of_brokers_are_read(void **state)
{
    static const struct {
        const char *text;
        enum err    err;
        uint8_t     version, reason;
    } cases[] = {
        {"20 ?? 01 00 02 2401", ERR_OK, MQTT_5, 0},
        {"20 ?? 00 87 00", ERR_OK, MQTT_5, MQTT_NOT_AUTHORIZED},
        {"20 ?? 00 01", ERR_OK, MQTT_5, MQTT_UNSUPPORTED_VERSION},
        {"20 ?? 00 04", ERR_OK, MQTT_3_1_1, MQTT_BAD_LOGIN},
        {"40 ?? 0001 97", ERR_OK, MQTT_5, MQTT_QUOTA_EXCEEDED},
        {"90 ?? 0001 80", ERR_OK, MQTT_3_1_1, MQTT_UNSPECIFIED},
        {"90 ?? 0001 00 02 01", ERR_OK, MQTT_5, 2},
        {"b0 ?? 0001", ERR_OK, MQTT_3_1_1, 0},
        {"b0 ?? 0001 00 11", ERR_OK, MQTT_5, MQTT_NO_SUBSCRIPTION},
        {"d0 00", ERR_OK, MQTT_5, 0},
        {"e0 00", ERR_OK, MQTT_5, 0},
        {"e0 ?? 8b 04 1c 0001 'b'", ERR_OK, MQTT_5, MQTT_SERVER_SHUTTING_DOWN},
        {"20 ?? 02 00", ERR_PROTO, MQTT_3_1_1, MQTT_MALFORMED},
        {"20 ?? 00 00 03 21 0000", ERR_PROTO, MQTT_5, MQTT_PROTOCOL_ERROR},
        {"90 ?? 0001 00", ERR_PROTO, MQTT_5, MQTT_MALFORMED},
        {"d0 01 00", ERR_PROTO, MQTT_5, MQTT_MALFORMED},
        {"d1", ERR_PROTO, MQTT_5, MQTT_PROTOCOL_ERROR},
        {"10", ERR_PROTO, MQTT_5, MQTT_PROTOCOL_ERROR},
        {"20 7f", ERR_LIMIT, MQTT_5, MQTT_PACKET_TOO_LARGE},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint8_t            room[32];
        struct mqtt_packet p;
        size_t             used;
        struct str         in = bytes_of(cases[i].text, room);
        for (size_t n = 0; n < in.n; n++)
            assert_int_equal(
                mqtt_get_from_broker(str_cut(in, 0, n), cases[i].version, sizeof room, &p, &used),
                ERR_MORE);
        assert_int_equal(mqtt_get_from_broker(in, cases[i].version, sizeof room, &p, &used),
                         cases[i].err);
        assert_int_equal(p.reason, cases[i].reason);
        assert_int_equal(p.has_session, i == 0);
        assert_true(cases[i].err != ERR_OK || used == in.n);
    }
}

/* Broken if only the characters that the quick checks know are accepted. */
static void
unusual_characters_are_accepted(void **state)
{
    (void)state;
    const struct str   publish = STR("\x30\x06\0\4$ \xc3\xa4");
    struct mqtt_packet p;
    size_t             used;
    assert_int_equal(mqtt_get(publish, MQTT_3_1, publish.n, &p, &used), ERR_OK);
    assert_true(str_eq(p.publish.topic, STR("$ \xc3\xa4")));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(connect_is_read_whole),
        cmocka_unit_test(versions_are_told_apart),
        cmocka_unit_test(publish_is_read_whole),
        cmocka_unit_test(filters_are_read_in_order),
        cmocka_unit_test(too_many_filters_are_refused_at_once),
        cmocka_unit_test(what_is_right_is_taken),
        cmocka_unit_test(what_is_wrong_gets_its_reason),
        cmocka_unit_test(a_part_is_no_packet),
        cmocka_unit_test(packets_of_brokers_are_read),
        cmocka_unit_test(a_long_packet_is_known_by_its_header),
        cmocka_unit_test(packets_are_written_as_each_version_has_them),
        cmocka_unit_test(lengths_take_the_fewest_bytes),
        cmocka_unit_test(a_publish_in_one_piece_is_the_same),
        cmocka_unit_test(reasons_have_return_codes),
        cmocka_unit_test(a_login_of_mqtt_3_1_may_end_early),
        cmocka_unit_test(unusual_characters_are_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
