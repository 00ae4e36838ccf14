#include "cli/data/copy_line.h"

#include "base/check.h"
#include "base/publish_member.h"
#include "base/when.h"
#include "cli/data/source.h"

#include <string.h>

#define EXPIRY "message-expiry" /* the meta entry with the lifetime, in seconds */
/* The copy of an outranked message would replace the winner, so its flag "retain" moves to this
 * meta entry.  The checksum counts both alike, because each broker marks different messages. */
#define RETAIN "copy-retain"

/* ---- parts of a message ---- */

/* Appends a key and its value to the text to be hashed.  Strings are unescaped first, because
 * brokers of different releases may escape the same string differently. */
static void
add_text(struct buf *to, struct str key, const struct json_value *value)
{
    uint8_t   *room;
    struct str text;
    CHECK(buf_add(to, key) == ERR_OK && buf_add(to, STR("\0")) == ERR_OK);
    CHECK(buf_room(to, value->raw.n + 1, &room) == ERR_OK);
    if (json_text(value, room, &text) && text.n > 0)
        memmove(room, text.p, text.n);
    else if (value->kind != JSON_KIND_STRING && value->raw.n > 0)
        memcpy(room, value->raw.p, text.n = value->raw.n);
    room[text.n] = '\0';
    buf_grew(to, text.n + 1);
}

static bool
is_copy_meta(struct str key)
{
    return str_eq(key, STR(TARGET_COPY_OF)) || str_eq(key, STR(COPY_TIME));
}

/* The JSON members that a copy takes over unchanged.  The entry is NULL for a member that readers
 * never see, and for "meta", which is handled separately because it gains "copy-of" and
 * "copy-time". */
static const char *const carried[] = {
    "topic",
    "body",
    "body_base64",
#define PUBLISH_MEMBER(id, kind, kept, header, line, ...)                                          \
    (kept) && PUBLISH_##id != PUBLISH_META ? (line) : NULL,
#include "base/publish.def"
#undef PUBLISH_MEMBER
};
enum { CARRIED = sizeof carried / sizeof *carried };

static bool
is_retain(const char *key)
{
    return key && strcmp(key, "retain") == 0;
}

/* Opens the message's meta object, or an empty one. */
static void
open_meta(const struct view *message, struct view *meta)
{
    const struct json_value *value = view_get(message, "meta");
    if (!value || value->kind != JSON_KIND_OBJECT || !view_open(meta, value->raw))
        meta->all.count = 0;
}

bool
copy_line_find_id(const struct view *message, const char *entry, struct mark *id)
{
    struct view meta;
    open_meta(message, &meta);
    return source_parse_id(view_get(&meta, entry), &id->stream, &id->seq);
}

static bool
find_lifetime(const struct view *meta, uint64_t *seconds)
{
    return str_to_u64(view_raw(meta, EXPIRY), seconds) && *seconds <= UINT32_MAX;
}

bool
copy_line_expires(const struct view *message)
{
    struct view meta;
    open_meta(message, &meta);
    return find_lifetime(&meta, &(uint64_t){0});
}

struct hash128
copy_line_hash(struct buf *room, const struct view *message)
{
    struct view meta;
    open_meta(message, &meta);
    buf_reset(room);
    for (size_t i = 0; i < CARRIED; i++) {
        const struct json_value *value = carried[i] ? view_get(message, carried[i]) : NULL;
        if (!value && is_retain(carried[i]))
            value = view_get(&meta, RETAIN);
        if (value)
            add_text(room, str_of(carried[i]), value);
    }
    for (uint32_t i = 0; i < meta.all.count; i++)
        if (!is_copy_meta(meta.all.at[i].key) && !str_eq(meta.all.at[i].key, STR(RETAIN)))
            add_text(room, meta.all.at[i].key, &meta.all.at[i].value);
    const struct str text = buf_str(room);
    return hash128(&text, 1);
}

/* ---- lines ---- */

static void
append_member(struct buf *to, struct str key, const struct json_value *value)
{
    bool is_text = value->kind == JSON_KIND_STRING;
    buf_append(to, to->p[to->start + to->n - 1] == '{' ? STR("\"") : STR(",\""));
    buf_append(to, key);
    buf_append(to, is_text ? STR("\":\"") : STR("\":"));
    buf_append(to, value->raw);
    buf_append(to, is_text ? STR("\"") : STR(""));
}

/* Writes the members that a copy takes over, and leaves its meta object open.  The caller adds the
 * entry `replaced` itself. */
static void
begin_line(struct buf *line, const struct view *message, const struct view *meta,
           struct str replaced)
{
    bool has_lost = view_get(message, "outranked") != NULL;
    buf_reset(line);
    buf_append(line, STR("{"));
    for (size_t i = 0; i < CARRIED; i++)
        if (carried[i] && view_get(message, carried[i]) && !(has_lost && is_retain(carried[i])))
            append_member(line, str_of(carried[i]), view_get(message, carried[i]));
    buf_append(line, STR(",\"meta\":{"));
    for (uint32_t i = 0; i < meta->all.count; i++)
        if (!is_copy_meta(meta->all.at[i].key) && !str_eq(meta->all.at[i].key, replaced))
            append_member(line, meta->all.at[i].key, &meta->all.at[i].value);
}

/* Rounds up.  The old broker has just delivered the message, so its copy gets at least a second,
 * whatever this machine's clock says. */
static uint64_t
find_remaining_s(const struct view *message, uint64_t lifetime_s, struct wall now)
{
    struct wall published;
    if (!when_parse(view_raw(message, "time"), now, &published) || published.ms > now.ms)
        return lifetime_s;
    const uint64_t age_s = (uint64_t)(now.ms - published.ms) / 1000;
    return age_s < lifetime_s ? lifetime_s - age_s : 1;
}

/* If the message is itself a copy, its "copy-time" is kept, so that it remains the time of the
 * first original. */
struct str
copy_line_write(struct buf *line, const struct view *message, struct wall now, bool keeps_key_hash)
{
    struct view meta;
    uint64_t    lifetime_s;
    open_meta(message, &meta);
    const bool expires = find_lifetime(&meta, &lifetime_s);
    begin_line(line, message, &meta, expires ? STR(EXPIRY) : STR(""));
    append_member(line, STR(TARGET_COPY_OF), view_get(message, "id"));
    const struct json_value *time = view_get(&meta, COPY_TIME);
    append_member(line, STR(COPY_TIME), time ? time : view_get(message, "time"));
    if (view_get(message, "outranked") && !view_get(&meta, RETAIN))
        buf_append(line, STR(",\"" RETAIN "\":\"true\""));
    if (expires)
        buf_sayf(line, ",\"" EXPIRY "\":\"%llu\"",
                 (unsigned long long)find_remaining_s(message, lifetime_s, now));
    buf_append(line, STR("}"));
    if (keeps_key_hash && view_get(message, "key_hash"))
        append_member(line, STR("copied_key_hash"), view_get(message, "key_hash"));
    buf_append(line, STR("}"));
    return buf_str(line);
}

/* The lifetime of a delayed message has not begun yet. */
struct str
copy_line_write_delayed(struct buf *line, const struct view *message)
{
    struct view meta;
    open_meta(message, &meta);
    begin_line(line, message, &meta, STR(COPY_OF_DELAYED));
    append_member(line, STR(COPY_OF_DELAYED), view_get(message, "id"));
    buf_append(line, STR("}"));
    append_member(line, STR("at"), view_get(message, "due"));
    if (view_get(message, "delayed_by"))
        append_member(line, STR("copied_delayed_by"), view_get(message, "delayed_by"));
    buf_append(line, STR("}"));
    return buf_str(line);
}
