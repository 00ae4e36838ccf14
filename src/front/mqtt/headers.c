#include "front/mqtt/headers.h"

#include "base/digits.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/mqtt.h"
#include "core/topics/filter.h"
#include "core/types/types_retained.h"
#include "front/mqtt/trail.h"
#include "front/publish.h"
#include "front/render.h"

#define HIDDEN "mqtt"

enum {
    ID_DIGITS      = 4,
    QOS_DEFAULT    = 1,
    BASE64_LETTERS = 4,
    BASE64_BYTES   = 3,
    WILL_BYTES     = sizeof HIDDEN ": 1pw\n" + 2 * DIGITS_HEX64,
};

/* Properties that have a header of their own. */
static const struct {
    enum mqtt_property_id id;
    struct str            header;
} visible[] = {
    {MQTT_CONTENT_TYPE, {(const uint8_t *)"content-type", 12}},
    {MQTT_RESPONSE_TOPIC, {(const uint8_t *)"meta-response-topic", 19}},
    {MQTT_CORRELATION_DATA, {(const uint8_t *)"meta-correlation-data", 21}},
    {MQTT_MESSAGE_EXPIRY, {(const uint8_t *)"meta-message-expiry", 19}},
};
enum { VISIBLE_COUNT = sizeof visible / sizeof visible[0] };

static int
find_visible(struct str header)
{
    for (int i = 0; i < VISIBLE_COUNT; i++)
        if (str_eq(visible[i].header, header))
            return i;
    return -1;
}

/* ---- writing ---- */

/* Returns true if the value would be read back unchanged from a header line. */
static bool
is_header_safe(struct str s)
{
    if (utf8_is_ascii_from(s, '!'))
        return s.n > 0;
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < ' ' || s.p[i] == 0x7f)
            return false;
    return str_trim(s).n == s.n && utf8_is_valid(s);
}

static void
write_line(struct buf *out, struct str name, struct str value)
{
    render(out, name);
    render(out, STR(": "));
    render(out, value);
    render(out, STR("\n"));
}

static bool
has_line(struct str headers, struct str wanted)
{
    struct str name, value;
    while (render_next_header(&headers, &name, &value))
        if (str_eq(name, wanted))
            return true;
    return false;
}

/* Writes the property as a header of its own.  Returns false if it has to go into the hidden header
 * instead. */
static bool
write_visible(struct buf *out, const struct mqtt_property *p)
{
    for (int i = 0; i < VISIBLE_COUNT; i++) {
        if (visible[i].id != p->id)
            continue;
        if (p->id == MQTT_MESSAGE_EXPIRY) {
            render(out, visible[i].header);
            render(out, STR(": "));
            render_u64(out, p->number);
            render(out, STR("\n"));
            return true;
        }
        if (!is_header_safe(p->text))
            return false;
        write_line(out, visible[i].header, p->text);
        return true;
    }
    return false;
}

/* Adds a meta-* header for each user property that can be one, has a name that is not taken, and
 * still fits.  The message's headers start at offset `begin` of `out`. */
static void
write_user_properties(struct buf *out, size_t begin, struct str properties)
{
    struct mqtt_property p;
    while (mqtt_property_next(&properties, &p)) {
        size_t before = out->n;
        if (p.id != MQTT_USER_PROPERTY || !is_header_safe(p.name) || !is_header_safe(p.text) ||
            str_index(p.name, ':') < p.name.n)
            continue;
        render(out, STR("meta-"));
        render(out, p.name);
        struct str name = str_cut(buf_str(out), before, out->n);
        bool       is_taken =
            find_visible(name) >= 0 || has_line(str_cut(buf_str(out), begin, before), name);
        render(out, STR(": "));
        render(out, p.text);
        render(out, STR("\n"));
        if (is_taken || out->n - begin > HEADERS_BYTES_MAX)
            out->n = before;
    }
}

static void
write_hidden(struct buf *out, const struct mqtt_meta *meta, struct str properties)
{
    char digit = (char)('0' + meta->qos), text[DIGITS_HEX64];
    if (meta->retain)
        render(out, STR(RETAIN_HEADER));
    if (meta->qos == QOS_DEFAULT && meta->publisher == 0 && properties.n == 0)
        return;
    render(out, STR(HIDDEN ": "));
    render(out, (struct str){(const uint8_t *)&digit, 1});
    if (meta->id != 0) {
        digits_hex64(text, meta->id);
        render(out, STR("i"));
        render(out, (struct str){(const uint8_t *)text + DIGITS_HEX64 - ID_DIGITS, ID_DIGITS});
    }
    if (meta->publisher != 0) {
        digits_hex64(text, meta->publisher);
        render(out, STR("p"));
        render(out, (struct str){(const uint8_t *)text, sizeof text});
    }
    if (properties.n > 0) {
        render(out, STR(" "));
        CHECK(base64_encode(out, properties) == ERR_OK);
    }
    render(out, STR("\n"));
}

/* If the properties are a trail and nothing else, writes them as meta-* headers and returns true.
 */
static bool
write_lone_trail(struct buf *out, struct str properties)
{
    const struct str     name[] = {STR(TRAIL_ID), STR(TRAIL_TIME), STR(TRAIL_VIA)};
    struct mqtt_property p[sizeof name / sizeof *name];
    for (size_t i = 0; i < sizeof name / sizeof *name; i++)
        if (!mqtt_property_next(&properties, &p[i]) || !str_eq(p[i].name, name[i]) ||
            !is_header_safe(p[i].text))
            return false;
    for (size_t i = 0; properties.n == 0 && i < sizeof name / sizeof *name; i++) {
        render(out, STR("meta-"));
        write_line(out, name[i], p[i].text);
    }
    return properties.n == 0;
}

enum err
headers_write(struct buf *out, const struct mqtt_meta *meta)
{
    if (meta->qos == 0 && !meta->retain && meta->publisher == 0 && meta->properties.n == 0) {
        render(out, STR(QOS_0_HEADER));
        return ERR_OK;
    }
    size_t               begin = out->n;
    struct str           rest = meta->properties, before = rest;
    struct mqtt_property p;
    struct buf           hidden   = {0};
    bool                 is_trail = rest.n > 0 && write_lone_trail(out, rest);
    while (!is_trail && mqtt_property_next(&rest, &p)) {
        bool is_message =
            p.id != MQTT_TOPIC_ALIAS && p.id != MQTT_WILL_DELAY && p.id != MQTT_SUBSCRIPTION_ID;
        if (is_message && !write_visible(out, &p))
            render(&hidden, str_cut(before, 0, before.n - rest.n));
        before = rest;
    }
    is_trail |= hidden.n > 0 && write_lone_trail(out, buf_str(&hidden));
    write_hidden(out, meta, is_trail ? STR("") : buf_str(&hidden));
    buf_fini(&hidden);
    if (out->n - begin > HEADERS_BYTES_MAX) {
        out->n = begin;
        return ERR_LIMIT;
    }
    if (!is_trail)
        write_user_properties(out, begin, meta->properties);
    return ERR_OK;
}

static void
write_flag(struct buf *out, const char *flag, uint64_t value)
{
    char text[DIGITS_HEX64];
    digits_hex64(text, value);
    render(out, str_of(flag));
    render(out, (struct str){(const uint8_t *)text, sizeof text});
}

/* The will's hidden header, if it has one, holds only the QoS and properties, so the new fields go
 * directly after the QoS digit. */
void
headers_write_will(struct buf *out, struct str headers, uint64_t client, uint64_t will)
{
    const struct str line = STR(HIDDEN ": ");
    size_t           at   = 0;
    while (at < headers.n && !str_starts(str_cut(headers, at, headers.n), line))
        at += str_index(str_cut(headers, at, headers.n), '\n') + 1;
    bool   is_there = at < headers.n;
    size_t end      = is_there ? at + line.n + 1 : headers.n;
    if (headers.n + WILL_BYTES > HEADERS_BYTES_MAX) {
        render(out, headers);
        return;
    }
    render(out, str_cut(headers, 0, end));
    if (!is_there)
        render(out, STR(HIDDEN ": 1"));
    write_flag(out, "p", client);
    write_flag(out, "w", will);
    render(out, is_there ? str_cut(headers, end, headers.n) : STR("\n"));
}

/* ---- reading ---- */

/* Returns true if the properties are well-formed and may be forwarded in a PUBLISH.  Another
 * program may have stored anything in the hidden header. */
static bool
are_message_properties(struct str properties)
{
    struct mqtt_property p;
    while (properties.n > 0)
        if (!mqtt_property_next(&properties, &p) ||
            (p.id != MQTT_PAYLOAD_FORMAT && p.id != MQTT_CONTENT_TYPE &&
             p.id != MQTT_RESPONSE_TOPIC && p.id != MQTT_CORRELATION_DATA &&
             p.id != MQTT_USER_PROPERTY))
            return false;
    return true;
}

static void
read_hidden(struct str value, struct buf *room, struct mqtt_meta *meta)
{
    size_t     blank = str_index(value, ' ');
    struct str flags = str_cut(value, 0, blank), text = str_cut(value, blank + 1, value.n), bytes;
    uint8_t   *to;
    for (size_t i = 0; i < flags.n; i++) {
        if (i == 0 && flags.p[i] >= '0' && flags.p[i] <= '2')
            meta->qos = (uint8_t)(flags.p[i] - '0');
        bool       has_hex64 = flags.p[i] == 'p' || flags.p[i] == 'w';
        size_t     digits    = has_hex64 ? DIGITS_HEX64 : flags.p[i] == 'i' ? ID_DIGITS : 0;
        struct str hex       = str_cut(flags, i + 1, i + 1 + digits);
        if (flags.p[i] == 'p')
            meta->publisher = digits_read_own_hex(hex);
        if (flags.p[i] == 'w')
            meta->will = digits_read_own_hex(hex);
        if (flags.p[i] == 'i')
            meta->id = (uint16_t)digits_read_own_hex(hex);
        i += hex.n;
    }
    CHECK(buf_room(room, text.n / BASE64_LETTERS * BASE64_BYTES + 1, &to) == ERR_OK);
    if (base64_decode(text, to, &bytes) == ERR_OK && are_message_properties(bytes))
        buf_grew(room, bytes.n);
}

/* Converts a header to the property `id`, unless its value is invalid for that property. */
static void
read_visible(enum mqtt_property_id id, struct str value, struct buf *room, struct mqtt_meta *meta)
{
    struct mqtt_writer w = {.out = room, .version = MQTT_5};
    uint64_t           number;
    if (id == MQTT_MESSAGE_EXPIRY) {
        meta->expires  = str_to_u64(value, &number) && number <= UINT32_MAX;
        meta->expiry_s = meta->expires ? (uint32_t)number : 0;
    } else if (id != MQTT_RESPONSE_TOPIC || !topic_problem(value)) {
        if (utf8_is_valid(value))
            mqtt_put_string(&w, id, value);
    }
}

/* Returns how the names of those headers begin that stand for user properties.  The result is empty
 * if the hidden header is the place of all of them. */
static struct str
find_user_prefix(struct str headers)
{
    struct str name, value;
    while (render_next_header(&headers, &name, &value))
        if (str_eq(name, STR(HIDDEN)))
            return str_eq(value, STR("0"))            ? STR("meta-")
                   : str_index(value, ' ') == value.n ? STR("meta-" TRAIL_PREFIX)
                                                      : STR("");
    return STR("meta-");
}

void
headers_read(struct str headers, struct buf *room, struct mqtt_meta *meta)
{
    if (headers.n == 0 || str_eq(headers, STR(QOS_0_HEADER))) {
        *meta = (struct mqtt_meta){.qos = headers.n == 0 ? QOS_DEFAULT : 0};
        return;
    }
    struct mqtt_writer w           = {.out = room, .version = MQTT_5};
    const struct str   meta_prefix = STR("meta-");
    const struct str   user_prefix = find_user_prefix(headers);
    struct str         name, value;
    *meta = (struct mqtt_meta){.qos = QOS_DEFAULT, .retain = headers_have_retain(headers)};
    buf_reset(room);
    while (render_next_header(&headers, &name, &value)) {
        int i = find_visible(name);
        if (i >= 0)
            read_visible(visible[i].id, value, room, meta);
        else if (str_eq(name, STR(HIDDEN)))
            read_hidden(value, room, meta);
        else if (user_prefix.n > 0 && str_starts(name, user_prefix) && utf8_is_valid(name) &&
                 utf8_is_valid(value))
            mqtt_put_user(&w, str_cut(name, meta_prefix.n, name.n), value);
    }
    meta->properties = buf_str(room);
}
