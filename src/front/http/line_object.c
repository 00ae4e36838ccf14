#include "front/http/line_object.h"

#include "codec/base64.h"
#include "codec/json.h"
#include "core/filter.h"
#include "core/types_expiry.h"
#include "core/types_standing.h"
#include "front/render.h"

/* Is it fit to stand in a stored "name: value" line? */
static bool
is_plain(struct str s, bool name)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < ' ' || s.p[i] == 0x7f || (name && (s.p[i] == ':' || s.p[i] == ' ')))
            return false;
    return !name || s.n > 0;
}

static uint8_t *
text_of(const struct json_value *v, uint8_t *room, struct str *out)
{
    *out = (struct str){NULL, 0};
    if (!v || !json_text(v, room, out))
        return NULL;
    return room + (v->escaped ? out->n : 0);
}

static const char *
read_meta(struct buf *headers, const struct json_value *meta, uint8_t *room)
{
    struct json_members m;
    struct str          value;
    const char         *why;
    if (meta->kind != JSON_KIND_OBJECT)
        return "\"meta\" must be an object of strings";
    if (json_parse(meta->raw, &m, &why) != ERR_OK)
        return why;
    for (uint32_t i = 0; i < m.count; i++) {
        struct str name = json_key_text(&m.at[i], room);
        if (!text_of(&m.at[i].value, room + name.n, &value) || !is_plain(name, true) ||
            !is_plain(value, false))
            return "\"meta\" must be an object of strings, without control characters";
        render(headers, STR("meta-"));
        render(headers, name);
        render(headers, STR(": "));
        render(headers, value);
        render(headers, STR("\n"));
    }
    return NULL;
}

/* "type" and "encoding", which describe the body. */
static const char *
read_described(struct buf *headers, const struct json_members *m, uint8_t **at)
{
    const struct str pair[][2] = {{STR("type"), STR("content-type: ")},
                                  {STR("encoding"), STR("content-encoding: ")}};
    for (size_t i = 0; i < sizeof pair / sizeof *pair; i++) {
        const struct json_value *given = json_given(m, pair[i][0]);
        struct str               value;
        if (!given)
            continue;
        *at = text_of(given, *at, &value);
        if (!*at || !is_plain(value, false))
            return "\"type\" and \"encoding\" must be strings without control characters";
        render(headers, pair[i][1]);
        render(headers, value);
        render(headers, STR("\n"));
    }
    return NULL;
}

/* When it expires the line may say itself. */
static const char *
read_expiry(struct buf *headers, const struct json_members *m, uint32_t expire_s, uint8_t *room)
{
    const struct json_value *given = json_given(m, STR("expire"));
    struct str               text;
    uint32_t                 other_s;
    if (given && (!text_of(given, room, &text) || !expiry_read(text, &expire_s)))
        return "\"expire\" " EXPIRY_TIMES;
    bool is_in_meta = expiry_find(buf_str(headers), &other_s);
    if (given && is_in_meta)
        return "send \"expire\" or \"message-expiry\" in \"meta\", not both";
    if (expire_s > 0 && !is_in_meta)
        expiry_write(headers, expire_s);
    return NULL;
}

const char *
line_object_read(const struct server_facts *facts, struct buf *scratch, struct buf *headers,
                 struct str line, struct line_read *read)
{
    struct publish_args *args  = &read->args;
    struct str          *after = &read->after;
    struct json_members  m;
    const char          *why;
    uint8_t             *at;
    bool                 retains = false;
    if (json_parse(line, &m, &why) != ERR_OK)
        return why;
    buf_reset(scratch);
    buf_reset(headers);
    CHECK(buf_room(scratch, 2 * line.n, &at) == ERR_OK);

    const struct json_value *plain  = json_given(&m, STR("body"));
    const struct json_value *base64 = json_given(&m, STR("body_base64"));
    at                              = text_of(json_member(&m, STR("topic")), at, &args->topic);
    if (!at)
        return "\"topic\" must be a string";
    if (!plain == !base64 || !(at = text_of(plain ? plain : base64, at, &args->body)))
        return "\"body\" or \"body_base64\" is missing or not a string: give one of them";
    if (base64 && base64_decode(args->body, at, &args->body) != ERR_OK)
        return "\"body_base64\" is not base64 with padding (RFC 4648)";
    at += base64 ? args->body.n : 0;
    if (args->body.n > facts->message_bytes)
        return facts->message_long;
    args->memory = buf_holds(scratch, args->body) ? scratch : NULL;
    why          = read_described(headers, &m, &at);
    if (why)
        return why;
    if (json_given(&m, STR("after"))) {
        at = text_of(json_given(&m, STR("after")), at, after);
        if (!at || after->n == 0)
            return "\"after\" must be a cursor, in a string";
    }
    if (json_given(&m, STR("key"))) {
        at = text_of(json_given(&m, STR("key")), at, &args->key);
        if (!at || args->key.n == 0 || args->key.n > PUBLISH_KEY_BYTES_MAX)
            return "\"key\" must be a string of 1 to 255 bytes";
    }
    why = client_topic_problem(args->topic);
    if (!why && json_given(&m, STR("meta")))
        why = read_meta(headers, json_given(&m, STR("meta")), at);
    if (!why)
        why = read_expiry(headers, &m, read->expire_s, at);
    if (!why && json_given(&m, STR("retain")) &&
        !json_bool(json_given(&m, STR("retain")), &retains))
        why = "\"retain\" must be true or false";
    if (retains)
        render(headers, STR(STANDING_HEADER));
    if (!why && headers->n > HEADERS_BYTES_MAX)
        why = "\"type\", \"encoding\" and \"meta\" take more than 16 KiB";
    args->headers = buf_str(headers);
    return why;
}
