#include "front/cloudevents.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/mqtt.h"
#include "core/types/types_retained.h"
#include "front/mqtt/headers.h"
#include "front/render.h"

#include <ctype.h>

#define PREFIX "ce-"
#define HIDDEN_HEADER "mqtt: "

/* Returns the value of the first stored header with this name, or an empty text. */
static struct str
find_header(struct str headers, struct str wanted)
{
    for (struct str name, value; render_next_header(&headers, &name, &value);)
        if (str_eq(name, wanted))
            return value;
    return STR("");
}

/* Returns the value of the first user property that is named `prefix` and `name`.  Its pointer is
 * NULL if there is none. */
static struct str
find_property(struct str properties, struct str prefix, struct str name)
{
    for (struct mqtt_property p; mqtt_property_next(&properties, &p);)
        if (p.id == MQTT_USER_PROPERTY && str_starts(p.name, prefix) &&
            str_eq(str_cut(p.name, prefix.n, p.name.n), name))
            return p.text;
    return (struct str){NULL, 0};
}

static bool
has_required_attributes(struct str properties, struct str prefix)
{
    return find_property(properties, prefix, STR("specversion")).n > 0 &&
           find_property(properties, prefix, STR("id")).n > 0 &&
           find_property(properties, prefix, STR("source")).n > 0 &&
           find_property(properties, prefix, STR("type")).n > 0;
}

static void
copy_other_lines(struct buf *out, struct str headers, struct str start)
{
    for (struct str line; headers.n > 0; headers = str_cut(headers, line.n, headers.n)) {
        line = str_cut(headers, 0, str_index(headers, '\n') + 1);
        if (!str_starts(line, start))
            render(out, line);
    }
}

/* ---- values ---- */

static bool
fits_into_header(struct str value)
{
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] < ' ' || value.p[i] > '~')
            return false;
    return str_trim(value).n == value.n;
}

static void
encode_value(struct buf *out, struct str value)
{
    bool fits = fits_into_header(value);
    for (size_t i = 0; i < value.n; i++) {
        uint8_t byte = value.p[i];
        if (fits || (byte > ' ' && byte <= '~' && byte != '"' && byte != '%'))
            render(out, (struct str){&byte, 1});
        else
            buf_sayf(out, "%%%02X", byte);
    }
}

/* Returns the value as MQTT's readers get it, which may lie in `room`. */
static struct str
decode_value(struct str value, struct buf *room)
{
    buf_reset(room);
    for (size_t i = 0; i < value.n; i++) {
        uint8_t byte = value.p[i];
        if (byte == '%') {
            if (i + 2 >= value.n || !isxdigit(value.p[i + 1]) || !isxdigit(value.p[i + 2]))
                return value;
            byte =
                (uint8_t)(digits_hex_value(value.p[i + 1]) * 16 + digits_hex_value(value.p[i + 2]));
            i += 2;
        }
        if (byte < ' ' || byte == 0x7f) /* no attribute may have a control character */
            return value;
        render(room, (struct str){&byte, 1});
    }
    struct str decoded = buf_str(room);
    return utf8_is_valid(decoded) && !fits_into_header(decoded) ? decoded : value;
}

/* ---- from MQTT to HTTP ---- */

static bool
is_attribute_name(struct str name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!islower(name.p[i]) && !isdigit(name.p[i]))
            return false;
    return name.n > 0;
}

static bool
has_content_type(struct str properties)
{
    for (struct mqtt_property p; mqtt_property_next(&properties, &p);)
        if (p.id == MQTT_CONTENT_TYPE)
            return true;
    return false;
}

static void
add_http_form(struct buf *out, struct str headers, struct str properties)
{
    copy_other_lines(out, headers, STR("meta-" PREFIX));
    struct str rest = properties;
    for (struct mqtt_property p; out->n <= HEADERS_BYTES_MAX && mqtt_property_next(&rest, &p);) {
        if (p.id != MQTT_USER_PROPERTY || p.text.n == 0 || !is_attribute_name(p.name) ||
            find_property(properties, STR(""), p.name).p != p.text.p)
            continue;
        if (!str_eq(p.name, STR("datacontenttype"))) {
            buf_sayf(out, "meta-" PREFIX "%.*s: ", STR_ARG(p.name));
            encode_value(out, p.text);
            render(out, STR("\n"));
        } else if (!has_content_type(properties) && fits_into_header(p.text)) {
            buf_sayf(out, "content-type: %.*s\n", STR_ARG(p.text));
        }
    }
}

/* ---- from HTTP to MQTT ---- */

/* Returns true if MQTT's readers would take metadata of this name for one of the event's own
 * attributes. */
static bool
is_name_taken(struct str name, struct str properties)
{
    return str_lists_nocase(STR("data, datacontenttype, dataschema, subject, time"), name) ||
           find_property(properties, STR(PREFIX), name).p;
}

/* `properties` has the message's meta-* lines as user properties. */
static void
add_mqtt_form(struct buf *out, struct str headers, struct str properties)
{
    struct buf         hidden = {0}, room = {0};
    struct mqtt_writer writer = {.out = &hidden, .version = MQTT_5};
    struct str         type = find_header(headers, STR("content-type")), rest = properties;
    if (type.n > 0 && utf8_is_valid(type)) /* the SDK for JavaScript looks for it only here */
        mqtt_put_user(&writer, STR("datacontenttype"), type);
    for (struct mqtt_property p; mqtt_property_next(&rest, &p);) {
        if (p.id != MQTT_USER_PROPERTY)
            continue;
        struct str name = str_cut(p.name, STR(PREFIX).n, p.name.n);
        /* A percent sign in a URI belongs to the URI. */
        bool is_uri = str_eq(name, STR("source")) || str_eq(name, STR("dataschema"));
        if (!str_starts(p.name, STR(PREFIX))) {
            if (!is_name_taken(p.name, properties))
                mqtt_put_user(&writer, p.name, p.text);
        } else if (type.n == 0 || !str_eq(name, STR("datacontenttype"))) {
            mqtt_put_user(&writer, name, is_uri ? p.text : decode_value(p.text, &room));
        }
    }
    copy_other_lines(out, headers, STR(HIDDEN_HEADER));
    buf_sayf(out, HIDDEN_HEADER "%d ", headers_have_qos_0(headers) ? 0 : 1);
    CHECK(base64_encode(out, buf_str(&hidden)) == ERR_OK);
    render(out, STR("\n"));
    buf_fini(&hidden);
    buf_fini(&room);
}

/* ---- both ---- */

bool
cloudevents_convert(struct str headers, struct buf *out)
{
    const struct str structured = STR("application/cloudevents");
    struct str       type       = find_header(headers, STR("content-type"));
    if (headers_have_line(headers, STR(CLOUDEVENT_HEADER)) ||
        str_eq_nocase(str_cut(type, 0, structured.n), structured))
        return false;
    struct buf       room = {0};
    struct mqtt_meta meta;
    headers_read(headers, &room, &meta);
    bool is_from_mqtt = str_holds(find_header(headers, STR("mqtt")), STR(" "));
    bool is_event = has_required_attributes(meta.properties, is_from_mqtt ? STR("") : STR(PREFIX));
    if (is_event) {
        if (is_from_mqtt)
            add_http_form(out, headers, meta.properties);
        else
            add_mqtt_form(out, headers, meta.properties);
        render(out, STR(CLOUDEVENT_HEADER));
    }
    buf_fini(&room);
    return is_event;
}
