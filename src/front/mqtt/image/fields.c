#include "front/mqtt/image/fields.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/varint.h"

void
mqtt_field_put(struct buf *b, uint64_t value)
{
    uint8_t text[VARINT_BYTES_MAX];
    CHECK(buf_add(b, (struct str){text, varint_put(text, value)}) == ERR_OK);
}

void
mqtt_field_put_text(struct buf *b, struct str s)
{
    mqtt_field_put(b, s.n);
    CHECK(buf_add(b, s) == ERR_OK);
}

void
mqtt_field_put_mark(struct buf *b, struct mark m)
{
    mqtt_field_put(b, m.stream);
    mqtt_field_put(b, m.seq);
}

uint64_t
mqtt_field_get(struct str *from)
{
    uint64_t value;
    size_t   n = varint_get(*from, &value);
    *from      = str_cut(*from, n, from->n);
    return n > 0 ? value : 0;
}

struct str
mqtt_field_get_text(struct str *from)
{
    size_t     n = (size_t)mqtt_field_get(from);
    struct str s = str_cut(*from, 0, n);
    *from        = str_cut(*from, s.n, from->n);
    return s;
}

struct mark
mqtt_field_get_mark(struct str *from)
{
    uint64_t stream = mqtt_field_get(from);
    return (struct mark){stream, mqtt_field_get(from)};
}

uint64_t
mqtt_read_id(struct str text)
{
    return digits_read_own_hex(str_cut(text, 0, DIGITS_HEX64));
}

uint64_t
mqtt_key_client(struct str key)
{
    return mqtt_read_id(str_cut(key, str_index(key, '/') + 1, key.n));
}

uint64_t
mqtt_key_id(struct str key)
{
    return mqtt_read_id(str_cut(key, str_index(key, '/') + 1 + DIGITS_HEX64 + 1, key.n));
}
