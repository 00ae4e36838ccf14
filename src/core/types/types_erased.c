#include "core/types/types_erased.h"

#include "base/big_endian.h"
#include "base/sha1.h"
#include "core/types/types_retained.h"

#include <string.h>

#define HEX_DIGITS STR("0123456789abcdef")

enum { PREFIX_BYTES = sizeof TOMBSTONE_PREFIX - 1, HALF_BYTES = sizeof(struct hash128) / 2 };

struct hash128
tombstone_key(struct str topic)
{
    struct hash128 key;
    uint8_t        digest[SHA1_BYTES];
    sha1(topic, digest);
    memcpy(be_put(key.b, hash64(topic), HALF_BYTES), digest, HALF_BYTES);
    return key;
}

struct str
tombstone_name(struct hash128 key, uint8_t name[TOMBSTONE_NAME_BYTES])
{
    uint8_t *at = name;
    str_copy(&at, STR(TOMBSTONE_PREFIX));
    for (size_t i = 0; i < sizeof key.b; i++) {
        *at++ = HEX_DIGITS.p[key.b[i] >> 4];
        *at++ = HEX_DIGITS.p[key.b[i] & 15];
    }
    return (struct str){name, TOMBSTONE_NAME_BYTES};
}

bool
tombstone_parse(struct str name, struct hash128 *key)
{
    if (name.n != TOMBSTONE_NAME_BYTES || !str_starts(name, STR(TOMBSTONE_PREFIX)))
        return false;
    *key = (struct hash128){0};
    for (size_t i = 0; i < 2 * sizeof key->b; i++) {
        size_t digit = str_index(HEX_DIGITS, name.p[PREFIX_BYTES + i]);
        if (digit == HEX_DIGITS.n)
            return false;
        key->b[i / 2] = (uint8_t)((size_t)key->b[i / 2] << 4 | digit);
    }
    return true;
}

struct msg
msg_deleted(const struct msg *m, uint8_t name[TOMBSTONE_NAME_BYTES])
{
    struct msg deleted = {.digest = m->digest, .flags = MSG_ERASED | MSG_DELETED};
    if (m->flags & MSG_DELETED)
        return *m;
    if (m->flags & MSG_WAS_RETAINED || headers_have_retain(m->headers)) {
        deleted.flags |= MSG_WAS_RETAINED | MSG_NAMED;
        deleted.topic = tombstone_name(tombstone_key(m->topic), name);
    }
    return deleted;
}
