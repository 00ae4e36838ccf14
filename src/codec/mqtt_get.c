/* mqtt_get.c - decodes the packets that MQTT clients and brokers send; see mqtt.h.
 *
 * A struct reader consumes one packet, and remembers the first error.  After an error, every read
 * returns an empty string or 0.  So the functions here need no check after each field, and
 * mqtt_get() checks once at the end. */
#include "codec/mqtt.h"

#include "base/big_endian.h"
#include "base/utf8.h"

#include <string.h>

#define IN(type) (1u << MQTT_##type)
#define ACKS                                                                                       \
    (IN(CONNACK) | IN(PUBACK) | IN(PUBREC) | IN(PUBREL) | IN(PUBCOMP) | IN(SUBACK) | IN(UNSUBACK))

enum mqtt_kind {
    KIND_NONE,
    KIND_BOOL,
    KIND_U16,
    KIND_U16_ABOVE_0,
    KIND_U32,
    KIND_U32_ABOVE_0,
    KIND_VARINT_ABOVE_0,
    KIND_TEXT,
    KIND_BINARY,
    KIND_PAIR,
};

struct property_rule {
    enum mqtt_kind kind;
    bool           many;
    uint32_t       packets;
};

enum { PROPERTY_IDS = 0x2B };

static const struct property_rule rule[PROPERTY_IDS] = {
#define PROPERTY(name, id, kind, many, packets) [id] = {KIND_##kind, many, packets},
#include "codec/mqtt_property.def"
};

struct reader {
    struct str in;
    uint8_t    error; /* reason code of the first error, or 0 */
    bool       is_from_broker;
};

static void
set_error(struct reader *r, uint8_t reason)
{
    if (r->error == 0)
        r->error = reason;
    r->in.n = 0;
}

static struct str
read_bytes(struct reader *r, size_t n)
{
    if (r->in.n < n) {
        set_error(r, MQTT_MALFORMED);
        return (struct str){r->in.p, 0};
    }
    struct str s = {r->in.p, n};
    r->in.p += n;
    r->in.n -= n;
    return s;
}

static inline uint32_t
read_number(struct reader *r, size_t bytes)
{
    struct str s = read_bytes(r, bytes);
    return s.n > 0 ? (uint32_t)be_get(s.p, bytes) : 0;
}

/* Decodes a Variable Byte Integer.  Returns OK, MORE, or PROTO if the encoding is longer than four
 * bytes or longer than necessary (MQTT-1.5.5-1). */
static enum err
varint_get(struct str s, uint32_t *value, size_t *used)
{
    *value = 0;
    for (size_t i = 0; i < 4; i++) {
        if (i == s.n)
            return ERR_MORE;
        *value |= (uint32_t)(s.p[i] & 0x7F) << (7 * i);
        if (s.p[i] < 0x80) {
            *used = i + 1;
            return i > 0 && s.p[i] == 0 ? ERR_PROTO : ERR_OK;
        }
    }
    return ERR_PROTO;
}

static uint32_t
read_varint(struct reader *r)
{
    uint32_t value = 0;
    size_t   used  = 0;
    if (varint_get(r->in, &value, &used) != ERR_OK) {
        set_error(r, MQTT_MALFORMED);
        return 0;
    }
    read_bytes(r, used);
    return value;
}

static struct str
read_binary(struct reader *r)
{
    return read_bytes(r, read_number(r, 2));
}

/* A string must be valid UTF-8 (MQTT-1.5.4-1) without U+0000 (MQTT-1.5.4-2). */
static inline bool
is_text(struct str s)
{
    return utf8_is_ascii_from(s, ' ') || (utf8_is_valid(s) && !memchr(s.p, 0, s.n));
}

static struct str
read_text(struct reader *r)
{
    struct str s = read_binary(r);
    if (!is_text(s))
        set_error(r, MQTT_MALFORMED);
    return s;
}

/* Reads a user name, and refuses all control characters, as section 1.5.4 allows.  No user's name
 * contains any, and a terminal would interpret them as commands. */
static struct str
read_name(struct reader *r)
{
    struct str s = read_text(r);
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < 0x20 || s.p[i] == 0x7F || (s.p[i] == 0xC2 && i + 1 < s.n && s.p[i + 1] < 0xA0))
            set_error(r, MQTT_MALFORMED);
    return s;
}

static bool
has_wildcard(struct str s)
{
    if (utf8_is_ascii_from(s, '+' + 1))
        return false;
    return str_index(s, '+') < s.n || str_index(s, '#') < s.n;
}

/* Reads a topic name, which must not contain wildcards (MQTT-3.3.2-2). */
static struct str
read_topic(struct reader *r)
{
    struct str s = read_text(r);
    if (has_wildcard(s))
        set_error(r, MQTT_MALFORMED);
    return s;
}

/* A topic filter is not empty.  A wildcard must fill a whole level, and '#' must be the last level
 * (MQTT-4.7.1-1, MQTT-4.7.1-2). */
static bool
is_filter(struct str s)
{
    for (size_t i = 0; i < s.n; i++) {
        bool begins = i == 0 || s.p[i - 1] == '/', ends = i + 1 == s.n;
        if ((s.p[i] == '#' && !(begins && ends)) ||
            (s.p[i] == '+' && !(begins && (ends || s.p[i + 1] == '/'))))
            return false;
    }
    return s.n > 0 && is_text(s);
}

/* ---- properties ---- */

static void
read_value(struct reader *r, enum mqtt_kind kind, struct mqtt_property *p)
{
    switch (kind) {
    case KIND_NONE:
        set_error(r, MQTT_MALFORMED);
        break;
    case KIND_BOOL:
        p->number = read_number(r, 1);
        if (p->number > 1)
            set_error(r, MQTT_PROTOCOL_ERROR);
        break;
    case KIND_U16:
    case KIND_U16_ABOVE_0:
        p->number = read_number(r, 2);
        break;
    case KIND_U32:
    case KIND_U32_ABOVE_0:
        p->number = read_number(r, 4);
        break;
    case KIND_VARINT_ABOVE_0:
        p->number = read_varint(r);
        break;
    case KIND_TEXT:
        p->text = read_text(r);
        break;
    case KIND_BINARY:
        p->text = read_binary(r);
        break;
    case KIND_PAIR:
        p->name = read_text(r);
        p->text = read_text(r);
        break;
    }
    bool must_be_positive =
        kind == KIND_U16_ABOVE_0 || kind == KIND_U32_ABOVE_0 || kind == KIND_VARINT_ABOVE_0;
    if (must_be_positive && p->number == 0)
        set_error(r, MQTT_PROTOCOL_ERROR);
}

static const struct property_rule *
read_property(struct reader *r, struct mqtt_property *p)
{
    uint32_t                    id = read_varint(r);
    const struct property_rule *is = &rule[id < PROPERTY_IDS ? id : 0];
    *p                             = (struct mqtt_property){.id = (enum mqtt_property_id)id};
    read_value(r, is->kind, p);
    return is;
}

/* Checks the properties of a packet of type `of`, and returns them without their length.  A known
 * property in the wrong packet is a protocol error, as in most brokers, except that it makes a
 * SUBSCRIBE or UNSUBSCRIBE malformed. */
static struct str
read_properties(struct reader *r, enum mqtt_type of)
{
    bool          is_filters = of == MQTT_SUBSCRIBE || of == MQTT_UNSUBSCRIBE;
    struct str    all        = read_bytes(r, read_varint(r));
    struct reader in         = {.in = all};
    uint64_t      seen       = 0;
    while (in.in.n > 0) {
        struct mqtt_property        p;
        const struct property_rule *is = read_property(&in, &p);
        if (in.error != 0)
            break;
        if (p.id == MQTT_SUBSCRIPTION_ID && r->is_from_broker && of == MQTT_PUBLISH)
            continue;
        if (p.id == MQTT_RESPONSE_TOPIC && (p.text.n == 0 || has_wildcard(p.text)))
            set_error(&in, MQTT_PROTOCOL_ERROR);
        if (!(is->packets & (1u << of)))
            set_error(&in, is_filters ? MQTT_MALFORMED : MQTT_PROTOCOL_ERROR);
        else if (!is->many && seen & (UINT64_C(1) << p.id))
            set_error(&in, MQTT_PROTOCOL_ERROR);
        seen |= UINT64_C(1) << p.id;
    }
    if (in.error != 0)
        set_error(r, in.error);
    return all;
}

bool
mqtt_property_next(struct str *properties, struct mqtt_property *p)
{
    struct reader r = {.in = *properties};
    if (r.in.n == 0)
        return false;
    read_property(&r, p);
    *properties = r.in;
    return r.error == 0;
}

bool
mqtt_property_find(struct str properties, enum mqtt_property_id id, struct mqtt_property *p)
{
    while (mqtt_property_next(&properties, p))
        if (p->id == id)
            return true;
    return false;
}

/* ---- CONNECT ---- */

enum {
    CONNECT_RESERVED = 0x01,
    CONNECT_CLEAN    = 0x02,
    CONNECT_WILL     = 0x04,
    CONNECT_RETAIN   = 0x20,
    CONNECT_PASSWORD = 0x40,
    CONNECT_USER     = 0x80,
    VERSION_BRIDGE   = 0x80,
};

/* Reads the protocol name and level, and fails if the broker does not support them. */
static void
read_version(struct reader *r, struct mqtt_connect *c)
{
    struct str name  = read_binary(r);
    uint8_t    level = (uint8_t)read_number(r, 1);
    bool       old = str_eq(name, STR("MQIsdp")), known = old || str_eq(name, STR("MQTT"));
    if (r->error != 0 || !known) {
        set_error(r, MQTT_MALFORMED);
        return;
    }
    c->is_bridge = level & VERSION_BRIDGE;
    c->version   = level & (uint8_t)~VERSION_BRIDGE;
    if (old ? c->version == MQTT_3_1 : c->version == MQTT_3_1_1 || c->version == MQTT_5)
        return;
    /* Refuse in the version that such a client is most likely to understand. */
    c->version = c->version < MQTT_5 ? MQTT_3_1_1 : MQTT_5;
    set_error(r, MQTT_UNSUPPORTED_VERSION);
}

static void
read_will(struct reader *r, const struct mqtt_connect *c, uint8_t flags, struct mqtt_will *w)
{
    *w = (struct mqtt_will){.qos = (flags >> 3) & 3, .retain = flags & CONNECT_RETAIN};
    /* MQTT 3.1 ignores the will's QoS and retain flag if there is no will. */
    bool has_stray_flags = !c->has_will && (w->qos > 0 || w->retain) && c->version != MQTT_3_1;
    if (w->qos > 2 || has_stray_flags)
        set_error(r, MQTT_MALFORMED);
    if (!c->has_will)
        return;
    if (c->version == MQTT_5)
        w->properties = read_properties(r, MQTT_WILL);
    w->topic   = read_topic(r);
    w->payload = read_binary(r);
    if (w->topic.n == 0)
        set_error(r, MQTT_MALFORMED);
}

/* Checks the Connect Flags.  MQTT 3.1 does not require the reserved flag to be zero. */
static bool
flags_are_allowed(const struct mqtt_connect *c, uint8_t flags)
{
    /* A password without a user is allowed from 5.0 on. */
    if (c->has_password && !c->has_user && c->version < MQTT_5)
        return false;
    return c->version == MQTT_3_1 || !(flags & CONNECT_RESERVED);
}

/* In MQTT 3.1, the packet may end before a user name or password that its flags announce. */
static void
read_login(struct reader *r, struct mqtt_connect *c)
{
    if (c->version == MQTT_3_1 && r->in.n == 0)
        c->has_user = false;
    if (c->has_user)
        c->user = read_name(r);
    if (c->version == MQTT_3_1 && r->in.n == 0)
        c->has_password = false;
    if (c->has_password)
        c->password = read_binary(r);
}

/* `header` holds the flags of the fixed header.  MQTT 3.1 ignores them, and later versions require
 * zero. */
static void
read_connect(struct reader *r, struct mqtt_packet *p, uint8_t header)
{
    struct mqtt_connect *c = &p->connect;
    read_version(r, c);
    uint8_t flags       = (uint8_t)read_number(r, 1);
    c->clean            = flags & CONNECT_CLEAN;
    c->has_will         = flags & CONNECT_WILL;
    c->has_user         = flags & CONNECT_USER;
    c->has_password     = flags & CONNECT_PASSWORD;
    c->keep_alive_s     = (uint16_t)read_number(r, 2);
    bool has_bad_header = r->error == MQTT_MALFORMED || (header != 0 && c->version != MQTT_3_1);
    if (has_bad_header || !flags_are_allowed(c, flags))
        set_error(r, MQTT_MALFORMED);
    if (c->version == MQTT_5)
        p->properties = c->properties = read_properties(r, MQTT_CONNECT);
    struct mqtt_property method;
    if (mqtt_property_find(c->properties, MQTT_AUTH_DATA, &method) &&
        !mqtt_property_find(c->properties, MQTT_AUTH_METHOD, &method))
        set_error(r, MQTT_PROTOCOL_ERROR);
    uint8_t before = r->error;
    c->client      = read_text(r);
    if (before == 0 && r->error != 0 && c->client.n > 0)
        r->error = MQTT_CLIENT_ID_INVALID;
    read_will(r, c, flags, &c->will);
    read_login(r, c);
    if (r->in.n > 0)
        set_error(r, MQTT_MALFORMED);
    /* Close without an answer in two cases: before MQTT 5.0, no return code means "malformed"; and
     * a client with a broken header may speak any protocol. */
    bool has_code = c->version == MQTT_5 || r->error == MQTT_UNSUPPORTED_VERSION;
    if (r->error != 0 && (has_bad_header || !has_code))
        c->version = 0;
}

/* ---- the other packets ---- */

static void
read_id(struct reader *r, struct mqtt_packet *p)
{
    p->id = (uint16_t)read_number(r, 2);
    if (r->error == 0 && p->id == 0)
        set_error(r, p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE
                         ? MQTT_MALFORMED
                         : MQTT_PROTOCOL_ERROR);
}

static void
read_publish(struct reader *r, struct mqtt_packet *p, uint8_t flags, uint8_t version)
{
    struct mqtt_publish *m = &p->publish;
    *m = (struct mqtt_publish){.qos = (flags >> 1) & 3, .dup = flags & 8, .retain = flags & 1};
    if (m->qos > 2 || (m->qos == 0 && m->dup && version != MQTT_3_1))
        set_error(r, MQTT_MALFORMED);
    m->topic = read_topic(r);
    if (m->qos > 0)
        read_id(r, p);
    if (version == MQTT_5)
        p->properties = read_properties(r, MQTT_PUBLISH);
    struct mqtt_property alias;
    if (r->error == 0 && m->topic.n == 0 &&
        !mqtt_property_find(p->properties, MQTT_TOPIC_ALIAS, &alias))
        set_error(r, version == MQTT_5 ? MQTT_PROTOCOL_ERROR : MQTT_MALFORMED);
    m->payload = read_bytes(r, r->in.n);
}

/* Returns true if a client may send this reason code in an acknowledgement of this type (section
 * 2.4). */
static bool
is_ack_reason(enum mqtt_type type, uint8_t reason)
{
    static const uint8_t of_publish[] = {0x00, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99};
    if (type == MQTT_PUBREL || type == MQTT_PUBCOMP)
        return reason == MQTT_SUCCESS || reason == MQTT_PACKET_ID_UNKNOWN;
    return memchr(of_publish, reason, sizeof of_publish);
}

static void
read_ack(struct reader *r, struct mqtt_packet *p, uint8_t version)
{
    read_id(r, p);
    if (version < MQTT_5 || r->in.n == 0)
        return;
    p->reason = (uint8_t)read_number(r, 1);
    if (r->in.n > 0)
        p->properties = read_properties(r, p->type);
    if (r->error == 0 && !is_ack_reason(p->type, p->reason))
        set_error(r, MQTT_PROTOCOL_ERROR);
}

static void
read_disconnect(struct reader *r, struct mqtt_packet *p, uint8_t version)
{
    if (version < MQTT_5 || r->in.n == 0)
        return;
    p->reason = (uint8_t)read_number(r, 1);
    if (r->in.n > 0)
        p->properties = read_properties(r, p->type);
}

enum { OPTION_QOS = 0x03, OPTION_NO_LOCAL = 0x04, OPTION_AS_PUBLISHED = 0x08, OPTION_3_1_1 = 0x03 };

/* Sets *bad_text if the filter's text is the packet's first error. */
static void
read_filter(struct reader *r, bool has_options, struct mqtt_filter *f, struct str *bad_text)
{
    *f = (struct mqtt_filter){.text = read_binary(r)};
    if (r->error == 0 && !is_filter(f->text)) {
        *bad_text = f->text;
        set_error(r, MQTT_MALFORMED);
    }
    if (!has_options)
        return;
    uint8_t options        = (uint8_t)read_number(r, 1);
    f->qos                 = options & OPTION_QOS;
    f->no_local            = options & OPTION_NO_LOCAL;
    f->retain_as_published = options & OPTION_AS_PUBLISHED;
    f->retain_handling     = options >> 4;
    if (f->qos > 2 || f->retain_handling > 2)
        set_error(r, MQTT_MALFORMED);
}

static void
read_filters(struct reader *r, struct mqtt_packet *p, uint8_t version)
{
    read_id(r, p);
    if (version == MQTT_5)
        p->properties = read_properties(r, p->type);
    p->filters = r->in;
    if (version == MQTT_3_1 && r->in.n == 0) /* later versions require at least one filter */
        return;
    do {
        struct mqtt_filter f;
        read_filter(r, p->type == MQTT_SUBSCRIBE, &f, &p->bad_filter);
        if (version < MQTT_5 && (f.no_local || f.retain_as_published || f.retain_handling > 0))
            set_error(r, MQTT_MALFORMED);
        if (f.no_local && str_starts(f.text, STR("$share/"))) /* MQTT-3.8.3-4 */
            set_error(r, MQTT_PROTOCOL_ERROR);
        if (++p->filter_count > MQTT_FILTERS_MAX)
            set_error(r, MQTT_QUOTA_EXCEEDED);
    } while (r->in.n > 0);
}

bool
mqtt_filter_next(const struct mqtt_packet *p, struct str *filters, struct mqtt_filter *f)
{
    struct reader r = {.in = *filters};
    if (r.in.n == 0)
        return false;
    read_filter(&r, p->type == MQTT_SUBSCRIBE, f, &(struct str){0});
    *filters = r.in;
    return r.error == 0;
}

/* ---- a packet ---- */

/* Returns 0 if a client may send a packet of this type with these flags now, and otherwise the
 * reason code.  CONNECT must be the first packet, and must not come again.  MQTT 3.1 reserves no
 * flags: its clients set DUP when they repeat a PUBREL, SUBSCRIBE or UNSUBSCRIBE. */
static uint8_t
header_problem(enum mqtt_type type, uint8_t flags, uint8_t version)
{
    const uint32_t of_clients = IN(CONNECT) | IN(PUBLISH) | IN(PUBACK) | IN(PUBREC) | IN(PUBREL) |
                                IN(PUBCOMP) | IN(SUBSCRIBE) | IN(UNSUBSCRIBE) | IN(PINGREQ) |
                                IN(DISCONNECT);
    const uint32_t flag_2 = IN(PUBREL) | IN(SUBSCRIBE) | IN(UNSUBSCRIBE);
    bool           fits   = type == MQTT_PUBLISH || type == MQTT_CONNECT || version == MQTT_3_1 ||
                flags == (flag_2 & (1u << type) ? 2 : 0);
    if (!fits && type != MQTT_DISCONNECT && type != MQTT_AUTH && type != MQTT_WILL)
        return MQTT_MALFORMED;
    if (!fits || !(of_clients & (1u << type)) || (type == MQTT_CONNECT) != (version == 0))
        return MQTT_PROTOCOL_ERROR;
    return 0;
}

static void
read_body(struct reader *r, struct mqtt_packet *p, uint8_t flags, uint8_t version)
{
    switch (p->type) {
    case MQTT_CONNECT:
        read_connect(r, p, flags);
        break;
    case MQTT_PUBLISH:
        read_publish(r, p, flags, version);
        break;
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBREL:
    case MQTT_PUBCOMP:
        read_ack(r, p, version);
        break;
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
        read_filters(r, p, version);
        break;
    case MQTT_DISCONNECT:
        read_disconnect(r, p, version);
        break;
    case MQTT_WILL:
    case MQTT_CONNACK:
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
    case MQTT_PINGREQ:
    case MQTT_PINGRESP:
    case MQTT_AUTH:
        break;
    }
    if (r->in.n > 0)
        set_error(r, MQTT_MALFORMED);
}

static enum err
refuse_packet(struct mqtt_packet *p, uint8_t reason)
{
    p->reason = reason;
    return ERR_PROTO;
}

/* Reads the Remaining Length, and points the reader at the body.  The results are mqtt_get()'s. */
static inline enum err
find_body(struct str in, size_t bytes_max, struct mqtt_packet *p, size_t *used, struct reader *r)
{
    uint32_t body  = 0;
    size_t   bytes = 0;
    enum err e     = varint_get(str_cut(in, 1, in.n), &body, &bytes);
    if (e != ERR_OK)
        return e == ERR_MORE ? e : refuse_packet(p, MQTT_MALFORMED);
    size_t whole = 1 + bytes + body;
    if (whole > bytes_max) {
        p->reason = MQTT_PACKET_TOO_LARGE;
        return ERR_LIMIT;
    }
    *used = whole;
    if (in.n < whole)
        return ERR_MORE;
    r->in = str_cut(in, 1 + bytes, whole);
    return ERR_OK;
}

/* Reads a packet of a type that clients may send. */
static inline enum err
get_packet(struct str in, uint8_t version, size_t bytes_max, struct mqtt_packet *p, size_t *used,
           bool is_from_broker)
{
    *used = 0;
    *p    = (struct mqtt_packet){0};
    if (in.n == 0)
        return ERR_MORE;
    p->type       = (enum mqtt_type)(in.p[0] >> 4);
    uint8_t flags = in.p[0] & 0x0F, problem = header_problem(p->type, flags, version);
    if (problem != 0)
        return refuse_packet(p, problem);
    struct reader r = {.is_from_broker = is_from_broker};
    enum err      e = find_body(in, bytes_max, p, used, &r);
    if (e != ERR_OK)
        return e;
    read_body(&r, p, flags, version);
    return r.error == 0 ? ERR_OK : refuse_packet(p, r.error);
}

enum err
mqtt_get(struct str in, uint8_t version, size_t bytes_max, struct mqtt_packet *p, size_t *used)
{
    return get_packet(in, version, bytes_max, p, used, false);
}

/* ---- the packets of brokers ---- */

/* A bridge passes none of these properties on, so it is enough that they are well-formed. */
static struct str
read_any_properties(struct reader *r)
{
    struct str           all = read_bytes(r, read_varint(r));
    struct reader        in  = {.in = all};
    struct mqtt_property p;
    while (in.in.n > 0)
        read_property(&in, &p);
    if (in.error != 0)
        set_error(r, in.error);
    return all;
}

static void
read_connack(struct reader *r, struct mqtt_packet *p)
{
    static const uint8_t reason_of[] = {MQTT_SUCCESS,           MQTT_UNSUPPORTED_VERSION,
                                        MQTT_CLIENT_ID_INVALID, MQTT_SERVER_UNAVAILABLE,
                                        MQTT_BAD_LOGIN,         MQTT_NOT_AUTHORIZED};
    uint32_t             flags = read_number(r, 1), code = read_number(r, 1);
    p->has_session = flags == 1;
    p->reason      = code < sizeof reason_of ? reason_of[code] : (uint8_t)code;
    if (flags > 1)
        set_error(r, MQTT_MALFORMED);
}

static void
read_broker_body(struct reader *r, struct mqtt_packet *p, uint8_t version)
{
    bool is_for_filters = p->type == MQTT_SUBACK || p->type == MQTT_UNSUBACK;
    if (p->type == MQTT_CONNACK)
        read_connack(r, p);
    else if (is_for_filters)
        read_id(r, p);
    else if (r->in.n > 0) /* DISCONNECT */
        p->reason = (uint8_t)read_number(r, 1);
    if (version == MQTT_5 && r->in.n > 0)
        p->properties = read_any_properties(r);
    if (p->type == MQTT_SUBACK || (is_for_filters && version == MQTT_5)) {
        p->reason = (uint8_t)read_number(r, 1);
        read_bytes(r, r->in.n);
    }
}

enum err
mqtt_get_from_broker(struct str in, uint8_t version, size_t bytes_max, struct mqtt_packet *p,
                     size_t *used)
{
    const uint32_t of_both = IN(PUBLISH) | IN(PUBACK) | IN(PUBREC) | IN(PUBREL) | IN(PUBCOMP);
    const uint32_t of_brokers =
        IN(CONNACK) | IN(SUBACK) | IN(UNSUBACK) | IN(PINGRESP) | IN(DISCONNECT);
    if (in.n == 0 || of_both & 1u << (in.p[0] >> 4))
        return get_packet(in, version, bytes_max, p, used, true);
    *used = 0;
    *p    = (struct mqtt_packet){.type = (enum mqtt_type)(in.p[0] >> 4)};
    if (!(of_brokers & 1u << p->type) || in.p[0] & 0x0F)
        return refuse_packet(p, MQTT_PROTOCOL_ERROR);
    struct reader r = {0};
    enum err      e = find_body(in, bytes_max, p, used, &r);
    if (e != ERR_OK)
        return e;
    if (p->type != MQTT_PINGRESP)
        read_broker_body(&r, p, version);
    if (r.in.n > 0)
        set_error(&r, MQTT_MALFORMED);
    return r.error == 0 ? ERR_OK : refuse_packet(p, r.error);
}
