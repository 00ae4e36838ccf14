#include "store/store_trail.h"

#include "base/big_endian.h"
#include "base/digits.h"
#include "base/utf8.h"

#include <string.h>

/* The text is a sequence of fields, each of which is a fixed prefix and some digits. */
static const struct {
    const char *prefix;
    size_t      digit_count;
} field[] = {
    {"once: ", 32},
    {"\nmeta-bridge-id: ", 16},
    {"-", 9},
    {"\nmeta-bridge-time: 20", 2},
    {"-", 2},
    {"-", 2},
    {"T", 2},
    {":", 2},
    {":", 2},
    {".", 3},
    {"Z\nmeta-bridge-via: ", 8},
    {",", 16},
};

enum {
    FIELD_COUNT    = sizeof field / sizeof *field,
    FIELD_SEQ      = 2, /* the only field whose leading zeros the text leaves out */
    MARKER         = 1,
    DIGIT_COUNT    = 96,
    PACKED_BYTES   = 1 + DIGIT_COUNT / 2,
    REST_BYTES_MAX = sizeof(struct trail_room) / 2, /* the other half holds the fields */
};

/* ---- packing ---- */

/* Returns the length of the decimal number at the start of `text`, or 0 after a leading zero. */
static size_t
measure_seq(struct str text)
{
    size_t count = 0;
    while (count < text.n && text.p[count] >= (count == 0 ? '1' : '0') && text.p[count] <= '9')
        count++;
    return count;
}

struct str
store_trail_pack(struct str headers, struct trail_room *room)
{
    uint8_t    digits[DIGIT_COUNT], *end = digits, is_faulty = 0;
    struct str rest = headers;
#pragma GCC unroll 12
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        size_t prefix_bytes = strlen(field[i].prefix), count = field[i].digit_count;
        if (rest.n < prefix_bytes + count || memcmp(rest.p, field[i].prefix, prefix_bytes) != 0)
            return headers;
        rest = str_cut(rest, prefix_bytes, rest.n);
        memset(end, '0', count);
        end += count;
        if (i == FIELD_SEQ && (count = measure_seq(str_cut(rest, 0, count))) == 0)
            return headers;
        memcpy(end - count, rest.p, count);
        rest = str_cut(rest, count, rest.n);
    }
    for (size_t i = 0; i < DIGIT_COUNT; i++) {
        is_faulty |= ((uint8_t)(digits[i] - '0') > 9) & ((uint8_t)(digits[i] - 'a') > 5);
        digits[i] = (uint8_t)(digits[i] - (digits[i] > '9' ? 'a' - 10 : '0'));
    }
    if (is_faulty || rest.n > REST_BYTES_MAX || !utf8_is_valid(rest))
        return headers;
    room->bytes[0] = MARKER;
    for (size_t i = 0; i < DIGIT_COUNT / 2; i++)
        room->bytes[1 + i] = (uint8_t)(digits[2 * i] << 4 | digits[2 * i + 1]);
    end = room->bytes + PACKED_BYTES;
    str_copy(&end, rest);
    return (struct str){room->bytes, PACKED_BYTES + rest.n};
}

/* ---- unpacking ---- */

static bool
is_packed(struct str column)
{
    return column.n >= PACKED_BYTES && column.n <= PACKED_BYTES + REST_BYTES_MAX &&
           column.p[0] == MARKER;
}

struct str
store_trail_unpack(struct str column, struct trail_room *room)
{
    if (!is_packed(column))
        return column;
    uint8_t digits[DIGIT_COUNT], *next = digits, *end = room->bytes;
    for (size_t i = 0; i < DIGIT_COUNT; i += DIGITS_HEX64)
        digits_hex64((char *)digits + i, be_get(column.p + 1 + i / 2, 8));
#pragma GCC unroll 12
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        struct str value = {next, field[i].digit_count};
        next += value.n;
        while (i == FIELD_SEQ && value.n > 0 && value.p[0] == '0')
            value = str_cut(value, 1, value.n);
        str_copy(&end, str_of(field[i].prefix));
        str_copy(&end, value);
    }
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
    struct str text = store_trail_unpack(bytes_of(value[0]), &room);
    sqlite3_result_text(out, (const char *)text.p, (int)text.n, SQLITE_TRANSIENT);
}

bool
store_trail_register(sqlite3 *db)
{
    return sqlite3_create_function(db, "unpacked", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL,
                                   call_unpacked, NULL, NULL) == SQLITE_OK;
}
