#include "store/store_trail.h"

#include "base/big_endian.h"
#include "base/digits.h"
#include "base/hash.h"
#include "base/utf8.h"

#include <string.h>

/* Each # is a digit of the blob.  The seq stands between the two parts, without leading zeros. */
#define KEY_NAME "once: "
#define ID_NAME "\nmeta-bridge-id: "
#define BEFORE_SEQ ID_NAME "################-"
#define AFTER_SEQ                                                                                  \
    "\nmeta-bridge-time: 20##-##-##T##:##:##.###Z\nmeta-bridge-via: ########,################"

enum {
    MARKER         = 1,
    SEQ_DIGITS     = 9,
    DIGIT_COUNT    = 64,
    PACKED_BYTES   = 1 + DIGIT_COUNT / 2,
    KEY_DIGITS     = 2 * DIGITS_HEX64,
    KEY_AT         = sizeof KEY_NAME - 1,
    KEY_END        = KEY_AT + KEY_DIGITS,
    ID_AT          = KEY_END + sizeof ID_NAME - 1,
    SEQ_AT         = KEY_END + sizeof BEFORE_SEQ - 1,
    REST_BYTES_MAX = 256,
};
_Static_assert(SEQ_AT + SEQ_DIGITS + sizeof AFTER_SEQ + REST_BYTES_MAX <= sizeof(struct trail_room),
               "the longest text fits");

static void
write_hex128(struct hash128 hash, char text[KEY_DIGITS])
{
    digits_hex64(text, be_get(hash.b, 8));
    digits_hex64(text + DIGITS_HEX64, be_get(hash.b + 8, 8));
}

/* Repeats what trail_judge() and key_of() compute.  This copy is a part of the file's format, and
 * must never change.  If they do, the keys differ, and new trails simply stay text. */
static void
derive_key(struct str id, struct str topic, struct str body, char key[KEY_DIGITS])
{
    char body_hash[DIGITS_HEX64];
    digits_hex64(body_hash, hash64(body));
    const struct str first[] = {{(uint8_t *)body_hash, sizeof body_hash}, id, STR("\0"), topic};
    write_hex128(hash128(first, sizeof first / sizeof *first), key);
    const struct str second[] = {STR("\n\0"), {(uint8_t *)key, KEY_DIGITS}};
    write_hex128(hash128(second, sizeof second / sizeof *second), key);
}

/* ---- packing ---- */

/* Appends the values of the digits to *digit.  `text` must be at least as long as the pattern. */
static bool
match_pattern(struct str pattern, const uint8_t *text, uint8_t **digit)
{
    uint8_t *to        = *digit;
    bool     is_faulty = false;
    for (size_t i = 0; i < pattern.n; i++) {
        uint8_t c = text[i];
        if (pattern.p[i] != '#') {
            is_faulty |= c != pattern.p[i];
            continue;
        }
        is_faulty |= ((uint8_t)(c - '0') > 9) & ((uint8_t)(c - 'a') > 5);
        *to++ = (uint8_t)((c & 15) + 9 * (c >> 6));
    }
    *digit = to;
    return !is_faulty;
}

struct str
store_trail_pack(const struct msg *m, struct trail_room *room)
{
    const struct str text                = m->headers;
    uint8_t          digits[DIGIT_COUNT] = {0}, *digit = digits;
    char             key[KEY_DIGITS];
    if (text.n < SEQ_AT + sizeof AFTER_SEQ || !str_starts(text, STR(KEY_NAME)) ||
        !match_pattern(STR(BEFORE_SEQ), text.p + KEY_END, &digit))
        return text;
    size_t seq_end = SEQ_AT;
    while (seq_end < SEQ_AT + SEQ_DIGITS && text.p[seq_end] >= '0' && text.p[seq_end] <= '9')
        seq_end++;
    size_t     rest_at = seq_end + sizeof AFTER_SEQ - 1;
    struct str rest    = str_cut(text, rest_at, text.n);
    digit += SEQ_DIGITS;
    for (size_t i = SEQ_AT; i < seq_end; i++)
        *(digit - (seq_end - i)) = (uint8_t)(text.p[i] - '0');
    if (seq_end == SEQ_AT || text.p[SEQ_AT] == '0' || rest_at > text.n || rest.n > REST_BYTES_MAX ||
        !match_pattern(STR(AFTER_SEQ), text.p + seq_end, &digit) || !utf8_is_valid(rest))
        return text;
    derive_key(str_cut(text, ID_AT, seq_end), m->topic, m->body, key);
    if (memcmp(key, text.p + KEY_AT, KEY_DIGITS) != 0)
        return text;
    room->bytes[0] = MARKER;
    for (size_t i = 0; i < DIGIT_COUNT; i += 2)
        room->bytes[1 + i / 2] = (uint8_t)(digits[i] << 4 | digits[i + 1]);
    memcpy(room->bytes + PACKED_BYTES, text.p + rest_at, rest.n);
    return (struct str){room->bytes, PACKED_BYTES + rest.n};
}

/* ---- unpacking ---- */

static bool
is_packed(struct str column)
{
    return column.n >= PACKED_BYTES && column.n <= PACKED_BYTES + REST_BYTES_MAX &&
           column.p[0] == MARKER;
}

/* Copies the pattern, taking a digit from *digit for each #.  Returns the end of the copy. */
static uint8_t *
fill_pattern(struct str pattern, uint8_t *to, const char **digit)
{
    const char *from = *digit;
    for (size_t i = 0; i < pattern.n; i++)
        to[i] = pattern.p[i] == '#' ? (uint8_t)*from++ : pattern.p[i];
    *digit = from;
    return to + pattern.n;
}

struct str
store_trail_unpack(struct str column, struct str topic, struct str body, struct trail_room *room)
{
    if (!is_packed(column))
        return column;
    char        digits[DIGIT_COUNT];
    const char *digit = digits;
    for (size_t i = 0; i < DIGIT_COUNT; i += DIGITS_HEX64)
        digits_hex64(digits + i, be_get(column.p + 1 + i / 2, 8));
    memcpy(room->bytes, KEY_NAME, KEY_AT);
    uint8_t *end = fill_pattern(STR(BEFORE_SEQ), room->bytes + KEY_END, &digit);
    for (int i = 0; i < SEQ_DIGITS; i++, digit++)
        if (*digit != '0' || end > room->bytes + SEQ_AT)
            *end++ = (uint8_t)*digit;
    const struct str id = {room->bytes + ID_AT, (size_t)(end - room->bytes) - ID_AT};
    derive_key(id, topic, body, (char *)room->bytes + KEY_AT);
    end = fill_pattern(STR(AFTER_SEQ), end, &digit);
    str_copy(&end, store_trail_skip(column));
    return (struct str){room->bytes, (size_t)(end - room->bytes)};
}

struct str
store_trail_skip(struct str column)
{
    return is_packed(column) ? str_cut(column, PACKED_BYTES, column.n) : column;
}

static struct str
bytes_of(sqlite3_value *value)
{
    const uint8_t *p = sqlite3_value_blob(value);
    return (struct str){p, p ? (size_t)sqlite3_value_bytes(value) : 0};
}

static void
call_unpacked(sqlite3_context *out, int count, sqlite3_value **value)
{
    struct trail_room room;
    (void)count;
    if (sqlite3_value_type(value[0]) != SQLITE_BLOB || !is_packed(bytes_of(value[0]))) {
        sqlite3_result_value(out, value[0]);
        return;
    }
    struct str text =
        store_trail_unpack(bytes_of(value[0]), bytes_of(value[1]), bytes_of(value[2]), &room);
    sqlite3_result_text(out, (const char *)text.p, (int)text.n, SQLITE_TRANSIENT);
}

bool
store_trail_register(sqlite3 *db)
{
    return sqlite3_create_function(db, "unpacked", 3, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL,
                                   call_unpacked, NULL, NULL) == SQLITE_OK;
}
