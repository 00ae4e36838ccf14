#include "history/decode/decode.h"

#include "base/utf8.h"
#include "codec/json.h"
#include "core/types/types_expiry.h"
#include "core/types/types_text.h"
#include "history/decode/line_protocol.h"

enum { ESCAPE_BYTES = 6 }; /* of JSON for one byte of a text, at most */

/* In `form`, a 0 stands for any digit, and a dash for any separator of dates. */
static bool
begins_with_form(struct str text, const char *form)
{
    for (size_t i = 0; form[i] != '\0'; i++) {
        uint8_t c = i < text.n ? text.p[i] : ' ';
        if (form[i] != (c >= '0' && c <= '9' ? '0' : c == '.' || c == '/' ? '-' : (char)c))
            return false;
    }
    return true;
}

/* Such a text differs in each message, and is no state. */
static bool
is_date(struct str text)
{
    return begins_with_form(text, "0000-00-00") || begins_with_form(text, "00-00-0000") ||
           (text.n == strlen("00:00:00") && begins_with_form(text, "00:00:00"));
}

struct reading
decode_value(struct str field, struct str text, uint8_t room[READING_TEXT_BYTES_MAX])
{
    struct reading r = {.field = field};
    if (reading_parse(text, &r.number))
        return r;
    if (text.n > READING_TEXT_BYTES_MAX)
        return (struct reading){.field = field, .kind = READING_END, .is_long = true};
    if (is_date(text) || str_eq(text, STR("null")) || !utf8_is_valid(text))
        return (struct reading){.field = field, .kind = READING_END};
    return (struct reading){field, .text = text.n > 0 ? str_copy(&room, text) : STR(""),
                            .kind = READING_TEXT};
}

/* Returns the text as it is unless it has valid escapes of JSON, and can shrink to `bytes_max`. */
static struct str
unescape(struct arena *arena, struct str text, size_t bytes_max)
{
    struct str plain;
    size_t     at = text.n > ESCAPE_BYTES * bytes_max ? text.n : str_index(text, '\\'), bytes = 0;
    for (; at < text.n; at += bytes)
        if ((bytes = text.p[at] == '\\' ? json_escape_bytes(text, at) : 1) == 0)
            break;
    return bytes > 0 && json_text(&(struct json_value){JSON_KIND_STRING, true, text},
                                  arena_take(arena, text.n), &plain)
               ? plain
               : text;
}

/* A point keeps its types, so "21" and "on" are texts. */
static struct reading
decode_typed_value(struct str text, bool is_string)
{
    struct reading r = {.kind = READING_END};
    if (is_string && text.n <= POINT_TEXT_BYTES_MAX && utf8_is_valid(text))
        r = (struct reading){.text = text.n > 0 ? text : STR(""), .kind = READING_TEXT};
    else if (is_string)
        return r;
    else if (str_eq(text, STR("true")) || str_eq(text, STR("false")))
        r = (struct reading){.integer = text.p[0] == 't', .kind = READING_BOOLEAN};
    else if (line_parse_integer(text, &r.integer))
        r.kind = READING_INTEGER;
    else if (body_field_parse(text, &r.number))
        r.kind = READING_NUMBER;
    return r;
}

struct decoding {
    struct decoder *decoder;
    bool            has_strings; /* a plain body has no escapes */
    bool            is_point;
};

static void
add_field(void *ctx, struct str path, struct str text)
{
    const struct decoding *body = ctx;
    struct decoder        *d    = body->decoder;
    uint8_t                room[READING_TEXT_BYTES_MAX];
    if (d->readings.n >= DECODED_READINGS_MAX * sizeof(struct reading) ||
        (d->fields.wants && !d->fields.wants(d->fields.ctx, path)) || !utf8_is_valid(path))
        return;
    bool is_typed = body->is_point && path.n > 0, is_string = is_typed && text.p[-1] == '"';
    if (is_typed ? is_string : body->has_strings)
        text = unescape(&d->texts, text, is_typed ? POINT_TEXT_BYTES_MAX : READING_TEXT_BYTES_MAX);
    struct reading r =
        is_typed ? decode_typed_value(text, is_string) : decode_value(path, text, room);
    uint8_t *copy = arena_take(&d->texts, path.n + (r.kind == READING_TEXT ? r.text.n : 0) + 1);
    r.field       = path.n > 0 ? str_copy(&copy, path) : STR("");
    if (r.kind == READING_TEXT && r.text.n > 0)
        r.text = str_copy(&copy, r.text);
    CHECK(buf_add(&d->readings, (struct str){(const uint8_t *)&r, sizeof r}) == ERR_OK);
}

struct sample
decode_message(struct decoder *d, const struct entry *e, const struct reading_rule *rule)
{
    struct sample s = {.id = e->mark, .lamport = e->lamport, .message_ms = e->wall.ms};
    int64_t       ns;
    s.is_point = reading_find_point_time(e, &ns);
    s.ms       = s.is_point ? time_index(ns, MS_NS) : reading_time(e, rule);
    if (s.is_point) { /* deletions rely on READING_AHEAD_MS, which a forecast exceeds */
        s.ns         = (uint32_t)((ns % MS_NS + MS_NS) % MS_NS);
        s.message_ms = time_max(s.message_ms, s.ms - READING_AHEAD_MS);
    }
    buf_reset(&d->readings);
    arena_reset(&d->texts);
    if (reading_visit(e->body, add_field,
                      &(struct decoding){d, str_index(e->body, '"') < e->body.n, s.is_point}))
        s.count = (uint32_t)(d->readings.n / sizeof *s.reading);
    s.reading = (struct reading *)(void *)d->readings.p;
    /* Most points have no header but their time. */
    if (e->headers.n == 0 || (s.is_point && str_index(e->headers, '\n') + 1 >= e->headers.n))
        return s;
    if (!rule->outlasts_expiry && entry_expires(e).ms < FAR_MS)
        s.expires_ms = time_max(1, entry_expires(e).ms);
    if (!mark_parse(reading_find_header(e->headers, STR(DELAYED_ID_HEADER)), &s.delayed_id))
        s.delayed_id = (struct mark){0};
    return s;
}

static void
add_plain_field(void *decoder, struct str path, struct str text)
{
    struct decoder *d = decoder;
    uint8_t         room[READING_TEXT_BYTES_MAX];
    if (d->readings.n >= DECODED_READINGS_MAX * sizeof(struct reading) ||
        (d->fields.wants && !d->fields.wants(d->fields.ctx, path)))
        return;
    struct reading r = {.field = path.n > 0 ? arena_copy(&d->texts, path) : STR("")};
    if (!body_field_parse(text, &r.number)) {
        const struct reading full = decode_value(path, text, room);
        r.kind = full.kind == READING_END && !full.is_long ? READING_END : READING_TEXT;
        r.text = STR("");
    }
    buf_append(&d->readings, (struct str){(const uint8_t *)&r, sizeof r});
}

struct sample
decode_plain_message(struct decoder *d, const struct entry *e)
{
    buf_reset(&d->readings);
    arena_reset(&d->texts);
    size_t bytes = body_fields_visit(e->body, add_plain_field, d) ? d->readings.n : 0;
    return (struct sample){e->wall.ms, .id = e->mark,
                           .count   = (uint32_t)(bytes / sizeof(struct reading)),
                           .reading = (struct reading *)(void *)d->readings.p};
}

void
decoder_fini(struct decoder *d)
{
    buf_fini(&d->readings);
    arena_fini(&d->texts);
}
