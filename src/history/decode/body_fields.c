/* body_fields.c - a recursive scan of JSON that keeps track of the path; see body_fields.h. */
#include "history/decode/body_fields.h"

#include "base/digits.h"
#include "codec/json.h"

#include <stdlib.h>

enum {
    NUMBER_BYTES_MAX = 63,
    ESCAPE_BYTES     = 6, /* of JSON text for one byte of a name, at most */
};
#define VALUE_MAX 1e100 /* far enough below DBL_MAX that no sum overflows */

struct scan {
    struct str          in;
    size_t              at;
    body_field_visitor *visit;
    void               *ctx;
    size_t              path_bytes; /* goes on counting when `path` is full */
    uint8_t             path[FIELD_PATH_BYTES_MAX];
    uint8_t             name[FIELD_PATH_BYTES_MAX * ESCAPE_BYTES];
};

/* ---- the path ---- */

static void
append_byte(struct scan *s, uint8_t byte)
{
    if (s->path_bytes < sizeof s->path)
        s->path[s->path_bytes] = byte;
    s->path_bytes++;
}

static void
append_name(struct scan *s, const struct json_value *key)
{
    struct str name = key->raw;
    if (key->escaped && name.n <= sizeof s->name) /* a longer name fills the path in any case */
        json_text(key, s->name, &name);
    size_t bytes = s->path_bytes;
    for (size_t i = 0; i < name.n && bytes <= sizeof s->path; i++) {
        const uint8_t byte = name.p[i];
        if ((byte == '.' || byte == '[' || byte == '\\') && bytes++ < sizeof s->path)
            s->path[bytes - 1] = '\\';
        if (bytes++ < sizeof s->path)
            s->path[bytes - 1] = byte;
    }
    s->path_bytes = bytes;
}

static void
append_index(struct scan *s, uint64_t index)
{
    char   digits[DIGITS_U64_MAX];
    size_t count = digits_u64(digits, index);
    append_byte(s, '[');
    for (size_t i = 0; i < count; i++)
        append_byte(s, (uint8_t)digits[i]);
    append_byte(s, ']');
}

struct str
body_field_flatten(struct str path, uint8_t room[FIELD_PATH_BYTES_MAX])
{
    size_t bytes       = 0;
    bool   is_in_index = false;
    for (size_t i = 0; i < path.n && bytes < FIELD_PATH_BYTES_MAX; i++) {
        uint8_t byte = path.p[i];
        if (byte == '\\' && i + 1 < path.n)
            room[bytes++] = path.p[++i];
        else if (byte == '.' || (byte == '[' && i > 0))
            room[bytes++] = '_';
        else if (byte != '[' && !(byte == ']' && is_in_index))
            room[bytes++] = byte;
        is_in_index = byte == '[' || (is_in_index && byte != ']');
    }
    return path.n == 0 ? STR("value") : (struct str){room, bytes};
}

/* ---- the text ---- */

static inline void
skip_blanks(struct scan *s)
{
    const uint8_t *p  = s->in.p;
    size_t         at = s->at;
    while (at < s->in.n && p[at] <= ' ' &&
           (p[at] == ' ' || p[at] == '\n' || p[at] == '\r' || p[at] == '\t'))
        at++;
    s->at = at;
}

/* Skips blanks, and then `byte` if that comes next. */
static inline bool
skip_byte(struct scan *s, uint8_t byte)
{
    skip_blanks(s);
    bool is_next = s->at < s->in.n && s->in.p[s->at] == byte;
    s->at += is_next;
    return is_next;
}

/* Begins after the opening quote. */
static bool
scan_string(struct scan *s, struct json_value *string)
{
    const struct str in  = s->in;
    size_t           end = s->at;
    *string              = (struct json_value){.kind = JSON_KIND_STRING};
    for (; end < in.n && in.p[end] != '"'; end++) {
        if (in.p[end] != '\\')
            continue;
        size_t bytes = json_escape_bytes(in, end);
        if (bytes == 0)
            return false;
        string->escaped = true;
        end += bytes - 1;
    }
    string->raw = str_cut(s->in, s->at, end);
    s->at       = end;
    return skip_byte(s, '"');
}

static bool
scan_word(struct scan *s, struct str *word)
{
    const uint8_t *p   = s->in.p;
    size_t         end = s->at;
    while (end < s->in.n && p[end] > ' ' && p[end] != ',' && p[end] != ']' && p[end] != '}')
        end++;
    *word = str_cut(s->in, s->at, end);
    s->at = end;
    return word->n > 0;
}

static bool
scan_key(struct scan *s, uint32_t depth)
{
    struct json_value key;
    if (!skip_byte(s, '"') || !scan_string(s, &key))
        return false;
    if (depth > 0)
        append_byte(s, '.');
    append_name(s, &key);
    return skip_byte(s, ':');
}

static bool
scan_scalar(struct scan *s)
{
    struct json_value scalar;
    bool is_valid = skip_byte(s, '"') ? scan_string(s, &scalar) : scan_word(s, &scalar.raw);
    if (is_valid && s->visit && s->path_bytes <= sizeof s->path)
        s->visit(s->ctx, (struct str){s->path, s->path_bytes}, scalar.raw);
    return is_valid;
}

static bool
scan_value(struct scan *s, uint32_t depth)
{
    bool is_object = skip_byte(s, '{');
    if (!is_object && !skip_byte(s, '['))
        return scan_scalar(s);
    uint8_t  closer     = is_object ? '}' : ']';
    size_t   path_bytes = s->path_bytes;
    uint64_t index      = 0;
    if (depth == FIELD_DEPTH_MAX)
        return false;
    if (skip_byte(s, closer))
        return true;
    do {
        if (!is_object)
            append_index(s, index++);
        if ((is_object && !scan_key(s, depth)) || !scan_value(s, depth + 1))
            return false;
        s->path_bytes = path_bytes;
    } while (skip_byte(s, ','));
    return skip_byte(s, closer);
}

bool
body_fields_visit(struct str body, body_field_visitor *visit, void *ctx)
{
    struct scan s; /* zeroing its buffers would take as long as scanning a short body */
    s.in    = body;
    s.visit = visit;
    s.ctx   = ctx;
    s.at = s.path_bytes = 0;
    if (body.n == 0 || !scan_value(&s, 0))
        return false;
    skip_blanks(&s);
    return s.at == body.n;
}

/* ---- values ---- */

/* Divides by a power of ten, and rounds as strtod() does.  A double holds that power exactly, and
 * also a dividend of up to 53 bits (Clinger, 1990).  But most computed values, such as Telegraf's
 * percentages, have 16 or 17 digits.  Returns false if the machine cannot divide those. */
static bool
divide_exactly(uint64_t whole, uint64_t divisor, double *value)
{
    if (whole <= UINT64_C(1) << 53) {
        *value = (double)whole / (double)divisor;
        return true;
    }
#ifdef __SIZEOF_INT128__
    /* The quotient gets at least 55 bits, so its lowest one can stand for the remainder. */
    const int         shift    = 65 - __builtin_clzll(divisor);
    const __uint128_t dividend = (__uint128_t)whole << shift;
    const uint64_t    quotient = (uint64_t)(dividend / divisor);
    const bool        has_rest = quotient * divisor != (uint64_t)dividend;
    *value                     = (double)(quotient | has_rest) / (double)(UINT64_C(1) << shift);
    return true;
#else
    return false;
#endif
}

/* Converts a number of up to 18 digits without an exponent. */
static bool
parse_short_number(struct str text, double *value)
{
    enum { DIGITS_MAX = 18 };
    bool     is_negative = text.n > 0 && text.p[0] == '-', has_point = false;
    uint64_t whole = 0, divisor = 1;
    size_t   digits = 0;
    for (size_t i = is_negative; i < text.n; i++) {
        if (text.p[i] == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (text.p[i] < '0' || text.p[i] > '9' || ++digits > DIGITS_MAX)
            return false;
        whole = 10 * whole + (uint64_t)(text.p[i] - '0');
        divisor *= has_point ? 10 : 1;
    }
    if (digits == 0 || !divide_exactly(whole, divisor, value))
        return false;
    *value = is_negative ? -*value : *value;
    return true;
}

static bool
parse_number(struct str text, double *value)
{
    char number[NUMBER_BYTES_MAX + 1], *end;
    if (parse_short_number(text, value))
        return true;
    if (text.n == 0 || text.n > NUMBER_BYTES_MAX)
        return false;
    memcpy(number, text.p, text.n);
    number[text.n] = '\0';
    if (strspn(number, "0123456789+-.eE") != text.n) /* strtod() also accepts NaN and hex */
        return false;
    *value = strtod(number, &end);
    return *end == '\0' && *value >= -VALUE_MAX && *value <= VALUE_MAX;
}

bool
body_field_parse(struct str text, double *value)
{
    text = str_trim(text);
    if (parse_number(text, value))
        return true;
    bool is_on = str_eq_nocase(text, STR("true")) || str_eq_nocase(text, STR("on"));
    *value     = is_on;
    return is_on || str_eq_nocase(text, STR("false")) || str_eq_nocase(text, STR("off"));
}
