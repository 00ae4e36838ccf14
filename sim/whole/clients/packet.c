#include "sim/whole/clients/packet.h"

#include "base/mem.h"

static const char *const type_names[] = {
#define MQTT_PACKET(name, number) [number] = #name,
#include "codec/mqtt_packet.def"
#undef MQTT_PACKET
};

enum mqtt_type
packet_type_of(struct str name)
{
    for (enum mqtt_type type = MQTT_CONNECT; type <= MQTT_AUTH; type++)
        if (str_eq(name, str_of(type_names[type])))
            return type;
    return MQTT_WILL;
}

/* ---- encoding ---- */

static void
put_dots(struct mqtt_writer *w, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        mqtt_put_u8(w, '.');
}

static void
put_number_if_given(struct mqtt_writer *w, struct fields *f, const char *name,
                    enum mqtt_property_id id)
{
    if (fields_has(f, name))
        mqtt_put_number(w, id, fields_number(f, name, 0));
}

static void
put_user_properties(struct mqtt_writer *w, struct fields *f)
{
    for (struct field *field = f->at; field < f->at + f->count; field++)
        if (str_starts(field->name, STR("user."))) {
            field->is_used = true;
            mqtt_put_user(w, str_cut(field->name, STR("user.").n, field->name.n), field->value);
        }
}

static void
put_will(struct mqtt_writer *w, struct fields *f)
{
    struct str payload      = fields_text(f, "will_payload");
    uint32_t   pad          = fields_number(f, "will_pad", 0);
    uint32_t   property_pad = fields_number(f, "will_property_pad", 0);
    mqtt_properties_begin(w);
    put_number_if_given(w, f, "will_delay", MQTT_WILL_DELAY);
    if (property_pad > 0) {
        uint8_t *dots = memset(mem_new(property_pad), '.', property_pad);
        mqtt_put_user(w, STR("pad"), (struct str){dots, property_pad});
        mem_free(dots);
    }
    mqtt_properties_end(w);
    mqtt_put_text(w, fields_text(f, "will_topic"));
    mqtt_put_u16(w, (uint16_t)(payload.n + pad));
    mqtt_put_bytes(w, payload);
    put_dots(w, pad);
}

static void
put_connect(struct mqtt_writer *w, struct fields *f)
{
    bool has_will = fields_has(f, "will_topic"), has_user = fields_has(f, "user");
    bool has_password = fields_has(f, "password");
    mqtt_put_text(w, w->version == MQTT_3_1 ? STR("MQIsdp") : STR("MQTT"));
    mqtt_put_u8(w, (uint8_t)fields_number(f, "version", w->version));
    mqtt_put_u8(w, (uint8_t)(fields_number(f, "flags", 0) | fields_number(f, "clean", 0) << 1 |
                             (has_will ? 0x04 : 0) | fields_number(f, "will_qos", 0) << 3 |
                             fields_number(f, "will_retain", 0) << 5 | (has_password ? 0x40 : 0) |
                             (has_user ? 0x80 : 0)));
    mqtt_put_u16(w, (uint16_t)fields_number(f, "keep_alive", 0));
    mqtt_properties_begin(w);
    put_number_if_given(w, f, "expiry", MQTT_SESSION_EXPIRY);
    put_number_if_given(w, f, "receive_maximum", MQTT_RECEIVE_MAXIMUM);
    put_number_if_given(w, f, "maximum_packet_size", MQTT_MAXIMUM_PACKET_SIZE);
    mqtt_properties_end(w);
    mqtt_put_text(w, fields_text(f, "client"));
    if (has_will)
        put_will(w, f);
    if (has_user)
        mqtt_put_text(w, fields_text(f, "user"));
    if (has_password)
        mqtt_put_text(w, fields_text(f, "password"));
}

static void
put_publish(struct mqtt_writer *w, struct fields *f, uint16_t id)
{
    mqtt_put_text(w, fields_text(f, "topic"));
    if (fields_number(f, "qos", 0) > 0)
        mqtt_put_u16(w, id);
    mqtt_properties_begin(w);
    put_number_if_given(w, f, "expiry", MQTT_MESSAGE_EXPIRY);
    put_user_properties(w, f);
    mqtt_properties_end(w);
    mqtt_put_bytes(w, fields_text(f, "payload"));
    put_dots(w, fields_number(f, "pad", 0));
}

/* Writes the rest of a SUBSCRIBE or UNSUBSCRIBE. */
static void
put_filters(struct mqtt_writer *w, struct fields *f, uint16_t id, bool has_options)
{
    mqtt_put_u16(w, id);
    mqtt_properties_begin(w);
    put_number_if_given(w, f, "subscription_id", MQTT_SUBSCRIPTION_ID);
    put_user_properties(w, f);
    mqtt_properties_end(w);
    for (struct field *field = f->at; field < f->at + f->count; field++) {
        if (!str_eq(field->name, STR("filter")))
            continue;
        field->is_used = true;
        mqtt_put_text(w, field->value);
        if (has_options)
            mqtt_put_u8(w, (uint8_t)(fields_number(f, "qos", 0) |
                                     fields_number(f, "no_local", 0) << 2 |
                                     fields_number(f, "retain_as_published", 0) << 3 |
                                     fields_number(f, "retain_handling", 0) << 4));
    }
}

static void
put_reason(struct mqtt_writer *w, struct fields *f)
{
    uint32_t reason = fields_number(f, "reason", 0);
    if (w->version < MQTT_5)
        return;
    mqtt_put_u8(w, (uint8_t)reason);
    mqtt_properties_begin(w);
    put_number_if_given(w, f, "expiry", MQTT_SESSION_EXPIRY);
    mqtt_properties_end(w);
}

void
packet_encode(struct buf *out, uint8_t version, struct fields *f, uint16_t id)
{
    enum mqtt_type     type        = packet_type_of(f->type);
    bool               has_filters = type == MQTT_SUBSCRIBE || type == MQTT_UNSUBSCRIBE;
    uint32_t           flags       = fields_number(f, "dup", 0) << 3;
    struct mqtt_writer w;
    if (type == MQTT_PUBLISH)
        flags |= fields_number(f, "qos", 0) << 1 | fields_number(f, "retain", 0);
    if (has_filters || type == MQTT_PUBREL)
        flags |= 0x02;
    id = (uint16_t)fields_number(f, "id", id);

    mqtt_begin(&w, out, version, type, (uint8_t)flags);
    if (type == MQTT_CONNECT) {
        put_connect(&w, f);
    } else if (type == MQTT_PUBLISH) {
        put_publish(&w, f, id);
    } else if (has_filters) {
        put_filters(&w, f, id, type == MQTT_SUBSCRIBE);
    } else if (type >= MQTT_PUBACK && type <= MQTT_PUBCOMP) {
        mqtt_put_u16(&w, id);
        if (fields_has(f, "reason"))
            put_reason(&w, f);
    } else if (type == MQTT_DISCONNECT) {
        put_reason(&w, f);
    }
    mqtt_end(&w);
}

/* ---- decoding ---- */

struct input {
    struct str rest;
    bool       is_short; /* somebody has read beyond the end */
};

static struct str
take_bytes(struct input *in, size_t count)
{
    struct str bytes = str_cut(in->rest, 0, count);
    in->is_short |= bytes.n < count;
    in->rest = str_cut(in->rest, count, in->rest.n);
    return bytes;
}

static uint8_t
take_u8(struct input *in)
{
    struct str bytes = take_bytes(in, 1);
    return bytes.n > 0 ? bytes.p[0] : 0;
}

static uint16_t
take_u16(struct input *in)
{
    uint8_t high = take_u8(in);
    return (uint16_t)(high << 8 | take_u8(in));
}

/* Takes a Variable Byte Integer, and so many bytes after it. */
static struct str
take_counted(struct input *in)
{
    size_t  count = 0;
    uint8_t byte  = 0x80;
    for (uint32_t shift = 0; shift < 28 && (byte & 0x80); shift += 7) {
        byte = take_u8(in);
        count |= (size_t)(byte & 0x7F) << shift;
    }
    return take_bytes(in, count);
}

static struct str
take_properties(struct input *in, uint8_t version)
{
    return version == MQTT_5 ? take_counted(in) : STR("");
}

enum err
packet_decode(struct str bytes, uint8_t version, struct packet *p, size_t *used)
{
    struct input stream = {bytes, false};
    uint8_t      first  = take_u8(&stream);
    struct input in     = {take_counted(&stream), false};
    if (stream.is_short)
        return ERR_MORE;
    *used = bytes.n - stream.rest.n;
    *p    = (struct packet){.type = (enum mqtt_type)(first >> 4)};

    if (p->type == MQTT_PUBLISH) {
        p->qos         = first >> 1 & 3;
        p->is_dup      = first & 8;
        p->is_retained = first & 1;
        p->topic       = take_bytes(&in, take_u16(&in));
        p->id          = p->qos > 0 ? take_u16(&in) : 0;
        p->properties  = take_properties(&in, version);
        p->payload     = in.rest;
        return in.is_short || p->qos == 3 || (p->qos > 0 ? p->id == 0 : p->is_dup) ? ERR_PROTO
                                                                                   : ERR_OK;
    }
    if (p->type == MQTT_CONNACK) {
        p->has_session = take_u8(&in) & 1;
        p->reason      = take_u8(&in);
        p->properties  = take_properties(&in, version);
    } else if (p->type == MQTT_SUBACK || p->type == MQTT_UNSUBACK) {
        p->id         = take_u16(&in);
        p->properties = take_properties(&in, version);
        while (in.rest.n > 0) {
            uint8_t code = take_u8(&in);
            p->reason    = code > p->reason ? code : p->reason;
        }
    } else if ((p->type >= MQTT_PUBACK && p->type <= MQTT_PUBCOMP) || p->type == MQTT_DISCONNECT) {
        p->id         = p->type == MQTT_DISCONNECT ? 0 : take_u16(&in);
        p->reason     = version == MQTT_5 && in.rest.n > 0 ? take_u8(&in) : 0;
        p->properties = in.rest.n > 0 ? take_properties(&in, version) : STR("");
    } else if (p->type != MQTT_PINGRESP) {
        return ERR_PROTO;
    }
    bool has_right_flags = (first & 15) == (p->type == MQTT_PUBREL ? 0x02 : 0);
    return has_right_flags && !in.is_short && in.rest.n == 0 ? ERR_OK : ERR_PROTO;
}

/* ---- describing ---- */

struct str
packet_text(const struct packet *p)
{
    struct str text = p->payload;
    while (text.n > 0 && text.p[text.n - 1] == '.')
        text.n--;
    return text;
}

static void
describe_value(struct buf *out, struct str value)
{
    const char *quote = str_index(value, ' ') < value.n ? "'" : "";
    buf_sayf(out, "=%s%.*s%s", quote, STR_ARG(value), quote);
}

static void
describe_publish(struct buf *out, const struct packet *p)
{
    struct str text = packet_text(p);
    buf_sayf(out, " topic");
    describe_value(out, p->topic);
    buf_sayf(out, " payload");
    describe_value(out, text);
    if (text.n < p->payload.n)
        buf_sayf(out, " pad=%zu", p->payload.n - text.n);
    buf_sayf(out, " qos=%u id=%u dup=%d retain=%d", p->qos, p->id, p->is_dup, p->is_retained);
}

const char *
packet_describe(const struct packet *p)
{
    static struct buf    out;
    struct str           properties = p->properties;
    struct mqtt_property property;
    if (out.limit == 0)
        buf_init(&out, 0);
    buf_reset(&out);
    buf_sayf(&out, "%s", type_names[p->type]);
    if (p->type == MQTT_PUBLISH) {
        describe_publish(&out, p);
    } else if (p->type != MQTT_PINGRESP) {
        if (p->type == MQTT_CONNACK)
            buf_sayf(&out, " present=%d", p->has_session);
        else if (p->type != MQTT_DISCONNECT)
            buf_sayf(&out, " id=%u", p->id);
        buf_sayf(&out, p->reason < 0x10 ? " reason=%u" : " reason=0x%02X", p->reason);
    }
    while (mqtt_property_next(&properties, &property)) {
        if (property.id == MQTT_USER_PROPERTY) {
            buf_sayf(&out, " user.%.*s", STR_ARG(property.name));
            describe_value(&out, property.text);
        } else if (property.id == MQTT_REASON_STRING) {
            buf_sayf(&out, " text");
            describe_value(&out, property.text);
        } else if (property.id == MQTT_SUBSCRIPTION_ID) {
            buf_sayf(&out, " subscription_id=%u", property.number);
        } else if (property.id == MQTT_MESSAGE_EXPIRY) {
            buf_sayf(&out, " expiry=%u", property.number);
        }
    }
    CHECK(buf_add(&out, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    return (const char *)buf_str(&out).p;
}
