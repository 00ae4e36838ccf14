/* types_record.c - keys, header lines and hashes of records: see types_record.h. */
#include "core/types/types_record.h"

bool
record_key_is_valid(struct str key)
{
    bool was_level = false; /* the previous character belongs to a level; no level may be empty */
    for (size_t i = 0; i < key.n; i++) {
        uint8_t c        = key.p[i];
        bool    is_level = ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') || c == '-';
        if (!is_level && (c != '/' || !was_level))
            return false;
        was_level = is_level;
    }
    return was_level && key.n <= RECORD_KEY_BYTES_MAX;
}

enum record_kind
record_of(struct str headers, struct str *key)
{
    struct str       line = str_cut(headers, 0, str_index(headers, '\n'));
    enum record_kind kind = RECORD_NONE;
    size_t           from = 0;
    if (str_starts(line, STR(RECORD_LINE))) {
        kind = RECORD_PUT;
        from = STR(RECORD_LINE).n;
    } else if (str_starts(line, STR(RECORD_ENDS_LINE))) {
        kind = RECORD_ENDS;
        from = STR(RECORD_ENDS_LINE).n;
    }
    *key = str_cut(line, from, line.n);
    return kind != RECORD_NONE && line.n < headers.n && record_key_is_valid(*key) ? kind
                                                                                  : RECORD_NONE;
}

uint64_t
record_hash(const struct record *r)
{
    const uint64_t part[] = {hash64(r->key), r->ended,   r->mark.stream,
                             r->mark.seq,    r->lamport, (uint64_t)r->wall.ms,
                             hash64(r->body)};
    uint8_t        bytes[sizeof part];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(part[i / 8] >> (56 - i % 8 * 8));
    return hash64((struct str){bytes, sizeof bytes});
}
