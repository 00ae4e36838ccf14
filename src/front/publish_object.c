#include "front/publish_object.h"

#include "base/text.h"
#include "core/types/types_expiry.h"
#include "front/render.h"

enum { ESCAPED_NAME_BYTES_MAX = 128 }; /* enough for each name with every letter as \u0061 */

#define BIT(member) (UINT32_C(1) << (member))
/* The members that sockets had in version 0.1.0, which has always refused a wrong one. */
#define FIRST_MEMBERS                                                                              \
    (BIT(PUBLISH_RETAIN) | BIT(PUBLISH_EXPIRE) | BIT(PUBLISH_AFTER) | BIT(PUBLISH_LAMPORT))
static_assert(PUBLISH_MEMBER_COUNT <= 32, "struct publish_object has a bit for each member");

/* Returns the member with this name, or PUBLISH_MEMBER_COUNT if there is none. */
static enum publish_member
find_member(struct str name)
{
#define PUBLISH_MEMBER(id, kind, kept, header, line, socket, ...)                                  \
    if (str_eq(name, STR(line)) || str_eq(name, STR(socket)))                                      \
        return PUBLISH_##id;
#include "base/publish.def"
#undef PUBLISH_MEMBER
    return PUBLISH_MEMBER_COUNT;
}

void
publish_object_find(struct publish_object *object, const struct json_members *m,
                    enum publish_path path)
{
    object->path          = path;
    object->given         = 0;
    object->newer         = 0;
    object->is_unanswered = false;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct json_member *one = &m->at[i];
        uint8_t                   room[ESCAPED_NAME_BYTES_MAX];
        if (one->value.kind == JSON_KIND_NULL || one->key.n > sizeof room)
            continue;
        struct str name = one->key_escaped ? json_key_text(one, room) : one->key;
        if (path == PUBLISH_BY_SOCKET && str_eq(name, STR("type"))) /* the type of the request */
            continue;
        enum publish_member member = find_member(name);
        if (member == PUBLISH_MEMBER_COUNT ||
            (object->given & BIT(member) && !str_eq(name, publish_member_name(member, path))))
            continue;
        object->given |= BIT(member);
        object->value[member] = &one->value;
        bool is_old =
            BIT(member) & FIRST_MEMBERS && str_eq(name, publish_member_name(member, path));
        object->newer = is_old ? object->newer & ~BIT(member) : object->newer | BIT(member);
    }
}

bool
publish_object_has_headers(const struct publish_object *object)
{
    return object->given & (BIT(PUBLISH_TYPE) | BIT(PUBLISH_ENCODING) | BIT(PUBLISH_META));
}

/* ---- headers that are stored with the message ---- */

/* Returns true if `s` can be the name or the value in a stored line "name: value". */
static bool
fits_header_line(struct str s, bool is_name)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < ' ' || s.p[i] == 0x7f || (is_name && (s.p[i] == ':' || s.p[i] == ' ')))
            return false;
    return !is_name || s.n > 0;
}

static bool
add_header(struct buf *headers, struct str prefix, struct str name, const struct json_value *v,
           uint8_t *room)
{
    struct str value;
    if (!json_text(v, room, &value) || !fits_header_line(value, false))
        return false;
    render(headers, prefix);
    render(headers, name);
    render(headers, STR(": "));
    render(headers, value);
    render(headers, STR("\n"));
    return true;
}

/* Appends each member of `meta` as a stored header.  On a socket, numbers and booleans are accepted
 * and stored as text, because existing programs send a "meta" of their own there. */
static bool
add_meta(struct buf *headers, const struct json_value *meta, enum publish_path path, uint8_t *room)
{
    struct json_members m;
    const char         *why;
    if (meta->kind != JSON_KIND_OBJECT || json_parse(meta->raw, &m, &why) != ERR_OK)
        return false;
    for (uint32_t i = 0; i < m.count; i++) {
        struct str         name    = json_key_text(&m.at[i], room);
        size_t             escaped = m.at[i].key_escaped ? name.n : 0;
        struct json_value *value   = &m.at[i].value;
        if (path == PUBLISH_BY_SOCKET && value->kind != JSON_KIND_ARRAY &&
            value->kind != JSON_KIND_OBJECT && value->kind != JSON_KIND_STRING)
            *value = (struct json_value){.kind = JSON_KIND_STRING, .raw = value->raw};
        if (!fits_header_line(name, true) ||
            !add_header(headers, STR("meta-"), name, value, room + escaped))
            return false;
    }
    return true;
}

/* ---- one member ---- */

/* Converts a JSON value to the text that publish_options_read() expects.  Returns false if the
 * value has the wrong JSON type or is an empty string. */
static bool
read_text(enum publish_member member, const struct json_value *v, uint8_t **room, struct str *text)
{
    enum publish_kind kind = publish_member_row(member)->kind;
    *text                  = v->raw;
    if (kind == PUBLISH_KIND_FLAG) {
        *text = v->kind == JSON_KIND_TRUE ? STR("1") : STR("0");
        return v->kind == JSON_KIND_TRUE || v->kind == JSON_KIND_FALSE;
    }
    if (v->kind == JSON_KIND_NUMBER) {
        uint64_t number;
        *text = str_cut(v->raw, 0, str_index(v->raw, '.')); /* 7.0 is 7 */
        return (kind == PUBLISH_KIND_NUMBER || member == PUBLISH_ACKS) && json_u64(v, &number);
    }
    if (kind == PUBLISH_KIND_NUMBER || !json_text(v, *room, text))
        return false;
    if (v->escaped)
        *room += text->n;
    return text->n > 0;
}

static bool
is_zero_time(const struct json_value *v)
{
    uint64_t ms;
    return str_eq(v->raw, STR("0")) || (text_to_ms(v->raw, &ms) && ms == 0);
}

static bool
read_member(const struct publish_object *object, enum publish_member member, uint8_t **room,
            struct publish_options *o, struct buf *headers)
{
    const struct json_value *v = object->value[member];
    struct str               text;
    bool                     may_ignore = object->is_unanswered && object->newer & BIT(member);
    if (member == PUBLISH_TYPE || member == PUBLISH_ENCODING)
        return (may_ignore && v->kind != JSON_KIND_STRING) ||
               add_header(headers, STR("content-"),
                          member == PUBLISH_TYPE ? STR("type") : STR("encoding"), v, *room);
    if (member == PUBLISH_META) {
        size_t before = headers->n;
        if (add_meta(headers, v, object->path, *room))
            return true;
        headers->n = before;
        return may_ignore;
    }
    if (member == PUBLISH_DELAY && is_zero_time(v)) /* a delay of 0 means no delay */
        return true;
    /* A timeout limits the wait for copies.  Without that wait it changes nothing, and a program
     * may mean something else by this common word. */
    if (member == PUBLISH_TIMEOUT && o->copies == 1)
        return true;
    return read_text(member, v, room, &text) ? publish_options_read(o, member, text) : may_ignore;
}

const char *
publish_object_read(const struct publish_object *object, uint8_t *room, struct publish_options *o,
                    struct buf *headers)
{
    static_assert(PUBLISH_ACKS < PUBLISH_TIMEOUT, "read_member() needs acks before the timeout");
    uint32_t expire_s;
    for (uint32_t left = object->given; left != 0; left &= left - 1) {
        enum publish_member member = (enum publish_member)__builtin_ctz(left);
        if (!read_member(object, member, &room, o, headers))
            return publish_options_rule(member, object->path);
    }
    if (!(object->given & BIT(PUBLISH_META)) || !expiry_find(buf_str(headers), &expire_s))
        return NULL;
    if (object->given & BIT(PUBLISH_EXPIRE))
        return "send \"expire\" or \"message-expiry\" in \"meta\", not both";
    o->expire_s = 0; /* the expiry in meta replaces the default */
    return NULL;
}
