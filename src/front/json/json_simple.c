#include "front/json/json_simple.h"

#include "codec/base64.h"
#include "codec/json_flat.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "front/json/json_request.h"

enum member {
    TYPE    = 1,
    TOPIC   = 2,
    MESSAGE = 4,
    STAMP   = 8,
    ACK     = 16,
    REF     = 32,
    RETAIN  = 64,
    EXPIRE  = 128,
    AFTER   = 256,
    ACKS    = 512,
    OTHER   = 1024,
};

static inline struct str
name_of(enum publish_member member)
{
    return publish_member_name(member, PUBLISH_BY_SOCKET);
}

/* Does the work of read_member() for the rare members.  It is not inlined, to keep the common case
 * fast. */
__attribute__((noinline)) static enum member
read_option(const struct json_member *m, uint8_t *room, struct json_simple *p)
{
    const struct json_value *v = &m->value;
    struct str               text;
    if (str_eq(m->key, name_of(PUBLISH_RETAIN)))
        return json_bool(v, &p->retain) ? RETAIN : OTHER;
    if (str_eq(m->key, name_of(PUBLISH_ACKS))) {
        p->is_deferred = str_eq(v->raw, STR("0"));
        return p->is_deferred ? ACKS : OTHER;
    }
    if (v->kind != JSON_KIND_STRING)
        return OTHER;
    if (str_eq(m->key, STR("message_base64")))
        return !v->escaped && base64_decode(v->raw, room, &p->message) == ERR_OK ? MESSAGE : OTHER;
    if (str_eq(m->key, name_of(PUBLISH_EXPIRE)))
        return json_text(v, room, &text) && expiry_read(text, &p->expire_s) ? EXPIRE : OTHER;
    if (str_eq(m->key, name_of(PUBLISH_AFTER)))
        return json_text(v, room, &p->after) && p->after.n > 0 ? AFTER : OTHER;
    return OTHER;
}

/* Reads one member into *p, and returns which member it is.  Returns OTHER for an unknown member or
 * an invalid value.  `room` receives the value if that has to be decoded. */
static enum member
read_member(const struct json_member *m, uint8_t *room, struct json_simple *p)
{
    const struct json_value *v       = &m->value;
    bool                     is_text = v->kind == JSON_KIND_STRING;
    if (str_eq(m->key, STR("type")))
        return is_text && str_eq(v->raw, STR("publish")) ? TYPE : OTHER;
    if (str_eq(m->key, STR("topic")))
        return json_text(v, room, &p->topic) && !client_topic_problem(p->topic) ? TOPIC : OTHER;
    if (str_eq(m->key, STR("message")))
        return json_text(v, room, &p->message) ? MESSAGE : OTHER;
    if (str_eq(m->key, name_of(PUBLISH_LAMPORT)))
        return json_u64(v, &p->stamp) ? STAMP : OTHER;
    if (str_eq(m->key, STR("ack")))
        return json_bool(v, &p->ack) ? ACK : OTHER;
    if (!str_eq(m->key, STR("ref")))
        return read_option(m, room, p);
    if (!(is_text || v->kind == JSON_KIND_NUMBER))
        return OTHER;
    p->ref = is_text ? (struct str){v->raw.p - 1, v->raw.n + 2} : v->raw;
    return p->ref.n <= JSON_REF_BYTES_MAX ? REF : OTHER;
}

size_t
json_simple_read(struct str in, uint8_t *room, struct json_simple *publish)
{
    const unsigned      needed = TYPE | TOPIC | MESSAGE;
    struct json_members m;
    unsigned            met  = 0;
    size_t              used = json_flat(str_cut(in, 0, JSON_SIMPLE_BYTES_MAX), &m);
    *publish                 = (struct json_simple){0};
    for (uint32_t i = 0; used > 0 && i < m.count; i++) {
        enum member which = read_member(&m.at[i], room + (m.at[i].value.raw.p - in.p), publish);
        if (which & (met | OTHER))
            return 0;
        met |= which;
    }
    return (met & needed) == needed ? used : 0;
}

/* After an object that it declines, the parser skips to the end of the line with the next '}', so
 * that no byte is read many times. */
void
json_simple_parse(struct str bytes, struct parsed *p)
{
    uint8_t *room = parsed_room(p, bytes.n);
    while (bytes.n > 0) {
        struct json_simple publish;
        size_t             used = json_simple_read(bytes, room, &publish);
        if (used > 0) {
            parsed_add(p, str_cut(bytes, 0, used), &publish, sizeof publish);
        } else {
            used = str_index(bytes, '}');
            used += str_index(str_cut(bytes, used, bytes.n), '\n');
        }
        room += used;
        bytes = str_cut(bytes, used, bytes.n);
    }
}
