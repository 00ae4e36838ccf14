#include "series/decode.h"

#include "base/utf8.h"
#include "codec/json.h"
#include "core/types/types_expiry.h"
#include "core/types/types_text.h"

enum { ESCAPED_BYTES_MAX = 6 * READING_TEXT_BYTES_MAX };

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
    if (text.n > READING_TEXT_BYTES_MAX || is_date(text) || str_eq(text, STR("null")) ||
        !utf8_is_valid(text))
        return (struct reading){.field = field, .kind = READING_END};
    return (struct reading){field, .text = text.n > 0 ? str_copy(&room, text) : STR(""),
                            .kind = READING_TEXT};
}

/* Returns the text as it is unless it has valid escapes of JSON. */
static struct str
unescape(struct str text, uint8_t room[ESCAPED_BYTES_MAX])
{
    struct str plain;
    size_t     at = text.n > ESCAPED_BYTES_MAX ? text.n : str_index(text, '\\'), bytes = 0;
    for (; at < text.n; at += bytes)
        if ((bytes = text.p[at] == '\\' ? json_escape_bytes(text, at) : 1) == 0)
            break;
    return bytes > 0 && json_text(&(struct json_value){JSON_KIND_STRING, true, text}, room, &plain)
               ? plain
               : text;
}

struct decoding {
    struct decoder *decoder;
    bool            has_strings; /* a plain body has no escapes */
};

static void
add_field(void *ctx, struct str path, struct str text)
{
    const struct decoding *body = ctx;
    struct decoder        *d    = body->decoder;
    uint8_t                plain[ESCAPED_BYTES_MAX], room[READING_TEXT_BYTES_MAX];
    if (d->readings.n >= DECODED_READINGS_MAX * sizeof(struct reading) ||
        (d->fields.wants && !d->fields.wants(d->fields.ctx, path)) || !utf8_is_valid(path))
        return;
    struct reading r = decode_value(path, body->has_strings ? unescape(text, plain) : text, room);
    uint8_t *copy    = arena_take(&d->texts, path.n + (r.kind == READING_TEXT ? r.text.n : 0) + 1);
    r.field          = path.n > 0 ? str_copy(&copy, path) : STR("");
    if (r.kind == READING_TEXT && r.text.n > 0)
        r.text = str_copy(&copy, r.text);
    CHECK(buf_add(&d->readings, (struct str){(const uint8_t *)&r, sizeof r}) == ERR_OK);
}

struct sample
decode_message(struct decoder *d, const struct entry *e, const struct reading_rule *rule)
{
    struct sample s = {.ms         = reading_time(e, rule),
                       .id         = e->mark,
                       .lamport    = e->lamport,
                       .message_ms = e->wall.ms};
    buf_reset(&d->readings);
    arena_reset(&d->texts);
    if (reading_visit(e->body, add_field,
                      &(struct decoding){d, str_index(e->body, '"') < e->body.n}))
        s.count = (uint32_t)(d->readings.n / sizeof *s.reading);
    s.reading = (struct reading *)(void *)d->readings.p;
    if (e->headers.n == 0)
        return s;
    if (!rule->outlasts_expiry && entry_expires(e).ms < FAR_MS)
        s.expires_ms = time_max(1, entry_expires(e).ms);
    if (!mark_parse(reading_find_header(e->headers, STR(DELAYED_ID_HEADER)), &s.delayed_id))
        s.delayed_id = (struct mark){0};
    return s;
}

void
decoder_fini(struct decoder *d)
{
    buf_fini(&d->readings);
    arena_fini(&d->texts);
}
