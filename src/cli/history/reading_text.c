#include "cli/history/reading_text.h"

#include "base/utf8.h"
#include "cli/data/csv_cell.h"
#include "cli/print/plain.h"
#include "history/decode/body_fields.h"
#include "history/decode/line_protocol.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

/* InfluxDB refuses a field that changes its type, so each kind has keys of its own. */
static const struct {
    const char *name, *suffix;
} kinds[] = {
    [READING_NUMBER] = {"number", ""},           [READING_INTEGER] = {"integer", "_int"},
    [READING_BOOLEAN] = {"boolean", "_bool"},    [READING_TEXT] = {"text", "_str"},
    [READING_END] = {"end", READING_END_SUFFIX},
};

static bool
is_escape(struct str text, size_t at)
{
    return text.p[at] == '%' && at + 2 < text.n && isxdigit(text.p[at + 1]) &&
           isxdigit(text.p[at + 2]);
}

/* ---- writing ---- */

enum place { IN_CELL, IN_NAME, IN_STRING };

static void
append_escaped(struct buf *out, struct str text, enum place place)
{
    static const char *const after_backslash[] = {
        [IN_CELL] = "", [IN_NAME] = " ,=", [IN_STRING] = "\"\\"};
    for (size_t at = 0, bytes; at < text.n; at += bytes) {
        uint32_t c = text.p[at];
        bytes      = c < 0x80 ? 1 : utf8_decode(str_cut(text, at, text.n), &c);
        bytes += bytes == 0;
        bool is_trimmed = (c == ' ' && (at == 0 || at == text.n - 1)) ||
                          (c == '\'' && (at == 0 || text.p[at - 1] == ';')); /* see formula.h */
        if (plain_is_control(c) || is_escape(text, at) || (place == IN_CELL && is_trimmed) ||
            (place == IN_NAME && (c == '\\' || c == '"'))) {
            for (size_t i = 0; i < bytes; i++)
                buf_sayf(out, "%%%02X", text.p[at + i]);
            continue;
        }
        if (strchr(after_backslash[place], text.p[at]))
            buf_append(out, STR("\\"));
        buf_append(out, str_cut(text, at, at + bytes));
    }
}

static void
append_cell(struct buf *out, struct str text)
{
    struct buf escaped = {0};
    append_escaped(&escaped, text, IN_CELL);
    buf_append(out, STR(","));
    if (text.n > 0)
        csv_append_cell(out, buf_str(&escaped));
    buf_fini(&escaped);
}

static void
append_number(struct buf *out, const struct reading *r)
{
    char text[32];
    if (r->kind == READING_BOOLEAN) {
        buf_append(out, r->integer ? STR("true") : STR("false"));
    } else if (r->kind == READING_INTEGER) {
        buf_sayf(out, "%lld", (long long)r->integer);
    } else if (r->kind == READING_NUMBER) {
        int digits = 15; /* 17 are always enough, but turn 0.1 into 0.10000000000000001 */
        do
            snprintf(text, sizeof text, "%.*g", digits, r->number);
        while (digits++ < 17 && strtod(text, NULL) != r->number);
        buf_append(out, str_of(text));
    }
}

void
reading_text_append_row(struct buf *out, struct str topic, const struct sample *s,
                        const struct reading *r)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){s->ms}, time);
    if (s->ns > 0)
        buf_sayf(out, "%.*s%06uZ", (int)strlen(time) - 1, time, (unsigned)s->ns);
    else
        buf_append(out, str_of(time));
    append_cell(out, topic);
    append_cell(out, r->field);
    append_cell(out, r->kind == READING_TEXT ? r->text : STR(""));
    append_number(out, r);
    buf_sayf(out, ",%s\r\n", kinds[r->kind].name);
}

/* InfluxDB drops a field that is called "time". */
static const char *
choose_suffix(struct str key, enum reading_kind kind)
{
    bool is_taken = key.n == 0 || str_eq(key, STR("time"));
    for (int other = READING_NUMBER + 1; other <= READING_END; other++) {
        const struct str suffix = str_of(kinds[other].suffix);
        is_taken |= key.n >= suffix.n && str_eq(str_cut(key, key.n - suffix.n, key.n), suffix);
    }
    return kind == READING_NUMBER && is_taken ? "_" : kinds[kind].suffix;
}

void
reading_text_append_line(struct buf *out, struct str topic, int64_t time_ns,
                         const struct reading *r)
{
    uint8_t          room[FIELD_PATH_BYTES_MAX];
    const struct str key = body_field_flatten(r->field, room);
    buf_append(out, STR("mqtt_consumer," READING_FIELD_TAG "=#"));
    append_escaped(out, r->field, IN_NAME);
    buf_append(out, STR(",topic="));
    append_escaped(out, topic, IN_NAME);
    buf_append(out, STR(" "));
    append_escaped(out, key, IN_NAME);
    buf_sayf(out, "%s=%s", choose_suffix(key, r->kind), r->kind == READING_END ? "true" : "");
    append_number(out, r);
    if (r->kind == READING_TEXT) {
        buf_append(out, STR("\""));
        append_escaped(out, r->text, IN_STRING);
        buf_append(out, STR("\""));
    }
    buf_sayf(out, "%s %lld\n", r->kind == READING_INTEGER ? "i" : "", (long long)time_ns);
}

/* ---- reading ---- */

struct str
reading_text_unescape(struct buf *text, struct str part)
{
    if (part.n == 0)
        return STR("");
    uint8_t *plain = text->p + (part.p - text->p);
    size_t   bytes = 0;
    for (size_t at = 0; at < part.n; at++) {
        uint8_t byte = part.p[at];
        if (is_escape(part, at)) {
            const char digits[] = {(char)part.p[at + 1], (char)part.p[at + 2], '\0'};
            byte                = (uint8_t)strtoul(digits, NULL, 16);
            at += 2;
        }
        plain[bytes++] = byte;
    }
    return (struct str){plain, bytes};
}

bool
reading_text_parse_kind(struct str name, enum reading_kind *kind)
{
    for (*kind = READING_NUMBER; *kind <= READING_END; ++*kind)
        if (str_eq_nocase(name, str_of(kinds[*kind].name)))
            return true;
    return false;
}

bool
reading_text_parse_value(struct str topic, struct str text, struct reading *r)
{
    switch (r->kind) {
    case READING_NUMBER:
        return body_field_parse(text, &r->number);
    case READING_INTEGER:
        return line_parse_integer(text, &r->integer);
    case READING_BOOLEAN:
        r->integer = str_eq_nocase(text, STR("t")) || str_eq_nocase(text, STR("true"));
        return r->integer || str_eq_nocase(text, STR("f")) || str_eq_nocase(text, STR("false"));
    case READING_TEXT:
        r->text = text;
        return text.n <= (influx_topic_has_prefix(topic) ? POINT_TEXT_BYTES_MAX
                                                         : READING_TEXT_BYTES_MAX) &&
               utf8_is_valid(text);
    case READING_END:
        break;
    }
    return text.n == 0;
}
