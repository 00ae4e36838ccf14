#include "history/decode/line_protocol.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/json_write.h"
#include "history/decode/body_fields.h"

#include <math.h>
#include <stdlib.h>

#define NAME_ESCAPES LINE_TAG_ESCAPES "\"" /* of measurements and fields */
#define NUMBER_MAX 1e100
#define TIME_NS_MAX (INT64_MAX - 1)

/* Telegraf writes even the smallest double without an exponent. */
enum { NUMBER_BYTES_MAX = 400, COPIED_NUMBER_BYTES_MAX = 32 };
enum { QUOTED_BYTES_MAX = 200 };

/* ---- the parts ---- */

static bool
is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\0';
}

static struct str
skip_blanks(struct str text)
{
    while (text.n > 0 && is_blank(text.p[0]))
        text = str_cut(text, 1, text.n);
    return text;
}

static struct str
take_until(struct str *text, size_t end)
{
    const struct str part = str_cut(*text, 0, end);
    *text                 = str_cut(*text, end + 1, text->n);
    return part;
}

/* In a name, a backslash cannot escape another backslash. */
struct str
line_take_name(struct str *text, uint8_t separator)
{
    size_t at = str_index(*text, separator);
    while (at > 0 && at < text->n && text->p[at - 1] == '\\')
        at += 1 + str_index(str_cut(*text, at + 1, text->n), separator);
    return take_until(text, at);
}

/* Returns the index of the first separator that is neither escaped nor within a string. */
static size_t
find_in_fields(struct str text, uint8_t separator, bool *is_in_string)
{
    size_t at = str_index(text, separator), value_at = SIZE_MAX;
    *is_in_string = false;
    if (at == 0 || (text.p[at - 1] != '\\' && !memchr(text.p, '"', at)))
        return at;
    for (at = 0; at < text.n; at++) {
        const uint8_t c = text.p[at];
        if (*is_in_string) {
            at += c == '\\';
            *is_in_string = c != '"';
        } else if (at > 0 && text.p[at - 1] == '\\' && c != '\n') {
            continue;
        } else if (c == separator) {
            return at;
        } else {
            *is_in_string = c == '"' && at == value_at;
            value_at      = c == '=' ? at + 1 : value_at;
        }
    }
    return text.n;
}

struct str
line_take_field(struct str *fields)
{
    bool is_in_string;
    return take_until(fields, find_in_fields(*fields, ',', &is_in_string));
}

bool
line_is_comment(struct str line)
{
    line = skip_blanks(line);
    return line.n == 0 || line.p[0] == '#';
}

size_t
line_find_end(struct str text, bool *is_in_string)
{
    size_t     end  = str_index(text, '\n');
    struct str rest = skip_blanks(str_cut(text, 0, end));
    *is_in_string   = false;
    if (line_is_comment(rest) || !memchr(rest.p, '"', rest.n))
        return end;
    line_take_name(&rest, ' ');
    size_t start = end - rest.n;
    return start + find_in_fields(str_cut(text, start, text.n), '\n', is_in_string);
}

struct line_parts
line_split(struct str line)
{
    struct line_parts parts;
    bool              is_in_string;
    while (line.n > 0 && is_blank(line.p[line.n - 1]))
        line.n--;
    line         = skip_blanks(line);
    parts.key    = line_take_name(&line, ' ');
    line         = skip_blanks(line);
    parts.fields = take_until(&line, find_in_fields(line, ' ', &is_in_string));
    parts.time   = skip_blanks(line);
    return parts;
}

struct str
line_unescape(struct arena *arena, struct str text, const char *escaped)
{
    if (str_index(text, '\\') == text.n)
        return text;
    uint8_t *plain = arena_take(arena, text.n);
    size_t   bytes = 0;
    for (size_t i = 0; i < text.n; i++) {
        i += text.p[i] == '\\' && i + 1 < text.n && text.p[i + 1] != '\0' &&
             strchr(escaped, text.p[i + 1]);
        plain[bytes++] = text.p[i];
    }
    return (struct str){plain, bytes};
}

/* ---- values ---- */

bool
line_parse_integer(struct str text, int64_t *value)
{
    bool     is_negative = str_starts(text, STR("-"));
    uint64_t size;
    if (!str_to_u64(str_cut(text, is_negative, text.n), &size) ||
        size > (uint64_t)INT64_MAX + is_negative)
        return false;
    *value = (int64_t)(is_negative ? 0 - size : size);
    return true;
}

static bool
is_listed(struct str list, struct str name)
{
    for (struct str item; list.n > 0 && str_next_item(&list, &item);)
        if (str_eq(item, name))
            return true;
    return false;
}

static const char *
parse_number(struct str text, struct reading *r)
{
    const struct str digits = str_cut(text, 0, text.n - 1);
    const uint8_t    suffix = text.p[digits.n];
    uint64_t         whole;
    if (suffix == 'i' || (suffix == 'u' && str_to_u64(digits, &whole))) {
        r->kind = READING_INTEGER;
        if (line_parse_integer(digits, &r->integer))
            return NULL;
        if (suffix == 'i')
            return "invalid number";
        text = digits;
    }
    r->kind = READING_NUMBER;
    if (byte_is_digit(suffix) && body_field_parse(text, &r->number))
        return NULL;
    char copy[NUMBER_BYTES_MAX + 1] = "", *end;
    memcpy(copy, text.p, str_cut(text, 0, NUMBER_BYTES_MAX).n);
    r->number = strtod(copy, &end);
    if (strspn(copy, "0123456789+-.eE") != text.n || *end != '\0')
        return "invalid number";
    return fabs(r->number) <= NUMBER_MAX ? NULL : "a number must lie between -1e100 and 1e100";
}

static const char *
parse_value(struct arena *arena, struct str text, struct reading *r)
{
    if (text.n == 0)
        return "missing field value";
    const uint8_t first = text.p[0];
    if (byte_is_digit(first) || first == '-' || first == '.' || first == 'N' || first == 'n')
        return parse_number(text, r);
    if (first != '"') {
        r->kind    = READING_BOOLEAN;
        r->integer = is_listed(STR("true,t,T,True,TRUE"), text);
        return r->integer || is_listed(STR("false,f,F,False,FALSE"), text) ? NULL
                                                                           : "invalid boolean";
    }
    size_t end = 1;
    while (end < text.n && text.p[end] != '"')
        end += text.p[end] == '\\' ? 2 : 1;
    if (end != text.n - 1)
        return "unbalanced quotes";
    r->kind = READING_TEXT;
    r->text = line_unescape(arena, str_cut(text, 1, end), LINE_STRING_ESCAPES);
    return utf8_is_valid(r->text) ? NULL : "a string must be UTF-8";
}

/* ---- a whole line ---- */

static const char *
exceed_limit(struct line_parser *p, const char *why)
{
    p->is_over_limit = true;
    return why;
}

static const char *
add_tag(struct line_parser *p, struct str text)
{
    struct influx_key *key = &p->key;
    struct influx_tag  tag;
    size_t             bytes = text.n;
    tag.key                  = line_take_name(&text, '=');
    tag.value                = line_take_name(&text, '=');
    if (tag.key.n == 0 || tag.value.n == 0)
        return tag.key.n == 0 ? "missing tag key" : "missing tag value";
    if (tag.key.n + 1 + tag.value.n < bytes)
        return "invalid tag format";
    tag.key   = line_unescape(&p->arena, tag.key, LINE_TAG_ESCAPES);
    tag.value = line_unescape(&p->arena, tag.value, LINE_TAG_ESCAPES);
    if (is_listed(p->dropped_tags, tag.key))
        return NULL;
    if (key->tag_count == INFLUX_TAGS_MAX)
        return exceed_limit(p,
                            "a line may have 28 tags: drop some with the option influx-drop-tags");
    uint32_t at = key->tag_count++;
    for (; at > 0 && str_compare(key->tag[at - 1].key, tag.key) > 0; at--)
        key->tag[at] = key->tag[at - 1];
    key->tag[at] = tag;
    return at > 0 && str_eq(key->tag[at - 1].key, tag.key) ? "duplicate tags" : NULL;
}

/* Escapes the name as body_fields.h does. */
static struct str
make_path(struct arena *arena, struct str name)
{
    uint8_t *path  = arena_take(arena, 2 * name.n);
    size_t   bytes = 0;
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '.' || name.p[i] == '[' || name.p[i] == '\\')
            path[bytes++] = '\\';
        path[bytes++] = name.p[i];
    }
    return (struct str){path, bytes};
}

/* Returns true if the name is ASCII, and has no escapes as a name or as a path. */
static bool
is_plain_name(struct str name)
{
    for (size_t i = 0; i < name.n; i++)
        if ((name.p[i] < '_' || name.p[i] > 'z') && (name.p[i] < '0' || name.p[i] > 'Z'))
            return false;
    return true;
}

/* As in InfluxDB, a field with the name `time` is left out. */
static const char *
add_field(struct line_parser *p, struct str text)
{
    struct line_field f = {.literal = text};
    f.name              = line_take_name(&f.literal, '=');
    if (f.name.n == 0 || f.name.n == text.n)
        return f.name.n == text.n ? "invalid field format" : "missing field key";
    const char *problem = parse_value(&p->arena, f.literal, &f.reading);
    if (problem || str_eq(f.name, STR("time")))
        return problem;
    const bool is_plain = is_plain_name(f.name);
    f.name              = is_plain ? f.name : line_unescape(&p->arena, f.name, NAME_ESCAPES);
    f.reading.field     = is_plain ? arena_copy(&p->arena, f.name) : make_path(&p->arena, f.name);
    p->is_over_limit    = f.reading.field.n > FIELD_PATH_BYTES_MAX;
    if (p->is_over_limit || !(is_plain || utf8_is_valid(f.name)))
        return "the name of a field must be UTF-8, and may have 256 bytes";
    uint32_t at = 0;
    while (at < p->field_count && !str_eq(p->field[at].name, f.name))
        at++;
    p->is_too_wide = at == LINE_FIELDS_MAX;
    if (p->is_too_wide)
        return exceed_limit(p, "a line may have 1000 fields");
    if (at == p->field_cap) {
        p->field_cap = 2 * at + 16;
        p->field     = mem_resize(p->field, p->field_cap * sizeof f);
    }
    p->field_count += at == p->field_count;
    p->field[at] = f;
    return NULL;
}

static const char *
parse_time(struct line_parser *p, struct str text)
{
    p->has_time = text.n > 0;
    if (!p->has_time)
        return NULL;
    if (!line_parse_integer(text, &p->time_ns))
        return "bad timestamp";
    if (p->time_ns > TIME_NS_MAX / p->unit_ns || p->time_ns < -(TIME_NS_MAX / p->unit_ns))
        return "time outside range -9223372036854775806 - 9223372036854775806";
    p->time_ns *= p->unit_ns;
    return NULL;
}

/* Returns true if a separator has followed the part, which was taken off the front of `rest`. */
static bool
has_sequel(struct str part, struct str rest)
{
    return rest.p != part.p + part.n;
}

const char *
line_parse(struct line_parser *p, struct str line)
{
    struct line_parts parts   = line_split(line);
    struct str        part    = line_take_name(&parts.key, ',');
    const char       *problem = part.n == 0 ? "missing measurement" : NULL;
    p->key.measurement        = line_unescape(&p->arena, part, NAME_ESCAPES);
    p->key.tag_count = p->field_count = 0;
    p->is_over_limit = p->is_too_wide = false;
    while (!problem && has_sequel(part, parts.key)) {
        part    = line_take_name(&parts.key, ',');
        problem = add_tag(p, part);
    }
    if (problem || parts.fields.n == 0)
        return problem ? problem : "missing fields";
    do {
        part    = line_take_field(&parts.fields);
        problem = add_field(p, part);
    } while (!problem && has_sequel(part, parts.fields));
    return problem ? problem : parse_time(p, parts.time);
}

void
line_parser_fini(struct line_parser *p)
{
    mem_free(p->field);
    arena_fini(&p->arena);
}

/* ---- its message ---- */

const char *
line_make_topic(struct line_parser *p, struct buf *topic)
{
    size_t weight = 0;
    for (uint32_t i = 0; i < p->field_count; i++)
        weight += reading_weight(&p->field[i].reading);
    if (weight > SAMPLE_READINGS_MAX)
        return exceed_limit(
            p, "the strings of a line may have 64 KiB together, or less beside many other fields: "
               "shorten them, or write them in separate lines");
    if (p->field_count == 0)
        return "invalid field name: a field cannot be named \"time\"";
    if (influx_key_find_tag(&p->key, STR("time")).n > 0)
        return "invalid tag key: a tag cannot be named \"time\"";
    if (!influx_topic_build(topic, &p->key))
        return exceed_limit(
            p, "max key length exceeded: the database, policy, measurement and tags must fit into "
               "a topic of 512 bytes; drop long tags with the option influx-drop-tags");
    return NULL;
}

void
line_append_printable(struct buf *out, struct str text)
{
    size_t at = 0;
    while (at < text.n && at < QUOTED_BYTES_MAX) {
        uint32_t c            = 0;
        size_t   bytes        = utf8_decode(str_cut(text, at, text.n), &c);
        bool     is_printable = bytes > 0 && c >= ' ' && (c < 0x7f || c >= 0xa0);
        buf_append(out, is_printable ? str_cut(text, at, at + bytes) : STR("?"));
        at += bytes > 0 ? bytes : 1;
    }
    buf_append(out, at < text.n ? STR("...") : STR(""));
}

/* Most literals are valid JSON, and printing a double would take longer than the whole parse. */
static void
append_number(struct buf *body, const struct line_field *f)
{
    const struct str size  = str_cut(f->literal, f->literal.p[0] == '-', f->literal.n);
    size_t           point = 0;
    while (point < size.n && byte_is_digit(size.p[point]))
        point++;
    bool is_json = point > 0 && (point == 1 || size.p[0] != '0') &&
                   byte_is_digit(size.p[size.n - 1]) &&
                   (point == size.n || size.p[point] != '.' || byte_is_digit(size.p[point + 1]));
    if (is_json && size.n <= COPIED_NUMBER_BYTES_MAX) {
        buf_append(body, f->literal);
        buf_append(body, point == size.n ? STR(".0") : STR(""));
    } else {
        buf_sayf(body, "%.16e", f->reading.number);
    }
}

void
line_make_body(const struct line_parser *p, struct buf *body)
{
    for (uint32_t i = 0; i < p->field_count; i++) {
        const struct reading *r = &p->field[i].reading;
        buf_append(body, i == 0 ? STR("{") : STR(","));
        CHECK(json_add_text(body, p->field[i].name) == ERR_OK);
        buf_append(body, r->kind == READING_INTEGER && r->integer < 0 ? STR(":-") : STR(":"));
        if (r->kind == READING_NUMBER) {
            append_number(body, &p->field[i]);
        } else if (r->kind == READING_TEXT) {
            CHECK(json_add_text(body, r->text) == ERR_OK);
        } else if (r->kind == READING_BOOLEAN) {
            buf_append(body, r->integer ? STR("true") : STR("false"));
        } else {
            char     digits[DIGITS_U64_MAX];
            uint64_t size = r->integer < 0 ? 0 - (uint64_t)r->integer : (uint64_t)r->integer;
            buf_append(body, (struct str){(const uint8_t *)digits, digits_u64(digits, size)});
        }
    }
    buf_append(body, STR("}"));
}
