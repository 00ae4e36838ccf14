#include "history/decode/influx_topic.h"

#include "base/digits.h"
#include "base/utf8.h"
#include "core/topics/filter.h"

enum { ESCAPE_BYTES = 3, FIRST_PRINTABLE_LATIN_1 = 0xa0 };

static const uint8_t hex_digits[] = "0123456789ABCDEF";

static inline bool
is_plain_ascii(uint32_t c)
{
    return c > '=' ? c < 0x7f
                   : c >= ' ' && c != '%' && c != '/' && c != '+' && c != '#' && c != '=';
}

/* Returns the length of the first character, or 0 if its first byte needs an escape. */
static inline size_t
count_plain_bytes(struct str name)
{
    uint32_t c = name.p[0];
    if (c < 0x80)
        return is_plain_ascii(c);
    size_t bytes = utf8_decode(name, &c);
    return bytes > 0 && c >= FIRST_PRINTABLE_LATIN_1 ? bytes : 0;
}

/* `to` has ESCAPE_BYTES for each byte of the name.  Returns how many it has used. */
static size_t
escape_name(struct str name, uint8_t *to)
{
    size_t used = 0;
    for (; used < name.n && is_plain_ascii(name.p[used]); used++)
        to[used] = name.p[used];
    for (size_t at = used; at < name.n;) {
        size_t bytes = count_plain_bytes((struct str){name.p + at, name.n - at});
        if (bytes == 0) {
            to[used++] = '%';
            to[used++] = hex_digits[name.p[at] / 16];
            to[used++] = hex_digits[name.p[at++] % 16];
        }
        while (bytes-- > 0)
            to[used++] = name.p[at++];
    }
    return used;
}

static void
add_name_after(struct buf *out, struct str separator, struct str name)
{
    uint8_t *room;
    CHECK(buf_room(out, separator.n + ESCAPE_BYTES * name.n + 1, &room) == ERR_OK);
    str_copy(&room, separator);
    buf_grew(out, separator.n + escape_name(name, room));
}

void
influx_topic_add_name(struct buf *out, struct str name)
{
    add_name_after(out, STR(""), name);
}

bool
influx_topic_build(struct buf *out, const struct influx_key *key)
{
    size_t start = out->n;
    add_name_after(out, STR(INFLUX_TOPIC_PREFIX), key->database);
    add_name_after(out, STR("/"), key->policy);
    add_name_after(out, STR("/"), key->measurement);
    for (uint32_t i = 0; i < key->tag_count; i++) {
        add_name_after(out, STR("/"), key->tag[i].key);
        add_name_after(out, STR("="), key->tag[i].value);
    }
    return out->n - start <= TOPIC_BYTES_MAX;
}

/* A needless escape is refused, because it would give a series a second topic.  Outside ASCII, the
 * need depends on the neighbouring bytes, so such a name is escaped again and compared. */
static bool
unescape_name(struct str text, uint8_t **room, struct str *name)
{
    uint8_t again[ESCAPE_BYTES * TOPIC_BYTES_MAX], *to = *room;
    bool    is_ascii = true;
    for (size_t at = 0; at < text.n; at++) {
        uint8_t byte = text.p[at];
        if (byte == '%' && at + 2 < text.n) {
            uint8_t high = text.p[++at], low = text.p[++at];
            byte = (uint8_t)(16 * digits_hex_value(high) + digits_hex_value(low));
            if (high != hex_digits[byte / 16] || low != hex_digits[byte % 16] ||
                is_plain_ascii(byte))
                return false;
        } else if (byte < 0x80 && !is_plain_ascii(byte)) {
            return false;
        }
        is_ascii &= byte < 0x80;
        *to++ = byte;
    }
    *name = (struct str){*room, (size_t)(to - *room)};
    *room = to;
    return text.n > 0 && (is_ascii || str_eq(text, (struct str){again, escape_name(*name, again)}));
}

bool
influx_topic_parse(struct str topic, uint8_t room[TOPIC_BYTES_MAX], struct influx_key *key)
{
    struct str rest = str_cut(topic, strlen(INFLUX_TOPIC_PREFIX), topic.n);
    bool       has_more;
    if (!influx_topic_has_prefix(topic) || topic.n > TOPIC_BYTES_MAX ||
        !unescape_name(filter_level(&rest, &has_more), &room, &key->database) ||
        !unescape_name(filter_level(&rest, &has_more), &room, &key->policy) ||
        !unescape_name(filter_level(&rest, &has_more), &room, &key->measurement))
        return false;
    for (key->tag_count = 0; has_more && key->tag_count < INFLUX_TAGS_MAX; key->tag_count++) {
        struct influx_tag *tag    = &key->tag[key->tag_count];
        const struct str   level  = filter_level(&rest, &has_more);
        size_t             equals = str_index(level, '=');
        if (!unescape_name(str_cut(level, 0, equals), &room, &tag->key) ||
            !unescape_name(str_cut(level, equals + 1, level.n), &room, &tag->value) ||
            (key->tag_count > 0 && str_compare(tag[-1].key, tag->key) >= 0))
            return false;
    }
    return !has_more;
}

struct str
influx_key_find_tag(const struct influx_key *key, struct str name)
{
    for (uint32_t i = 0; i < key->tag_count; i++)
        if (str_eq(key->tag[i].key, name))
            return key->tag[i].value;
    return STR("");
}
