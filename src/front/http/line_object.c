#include "front/http/line_object.h"

#include "codec/base64.h"
#include "codec/json.h"
#include "core/groups/groups_letters.h"
#include "core/topics/filter.h"
#include "front/key_hash.h"
#include "front/publish_object.h"
#include "front/render.h"

/* Sets *out to the value of a JSON string, which is unescaped into `room` if necessary.  Returns
 * the unused rest of `room`, or NULL if `v` is missing or not a string. */
static uint8_t *
read_string(const struct json_value *v, uint8_t *room, struct str *out)
{
    *out = (struct str){NULL, 0};
    if (!v || !json_text(v, room, out))
        return NULL;
    return room + (v->escaped ? out->n : 0);
}

/* Returns true if one of the stored headers has this name, ignoring case. */
static bool
has_header(struct str headers, struct str wanted)
{
    struct str name, value;
    while (render_next_header(&headers, &name, &value))
        if (str_eq_nocase(name, wanted))
            return true;
    return false;
}

/* Appends the request's meta headers, except those that the line sets itself. */
static void
add_request_meta(struct buf *headers, struct str meta)
{
    size_t own_bytes = headers->n;
    while (meta.n > 0) {
        struct str line = str_cut(meta, 0, str_index(meta, '\n') + 1);
        if (!has_header(str_cut(buf_str(headers), 0, own_bytes),
                        str_cut(line, 0, str_index(line, ':'))))
            render(headers, line);
        meta = str_cut(meta, line.n, meta.n);
    }
}

const char *
line_object_read(const struct server_facts *facts, struct str meta, struct buf *scratch,
                 struct buf *headers, struct str line, struct line_read *read)
{
    struct publish_args  *args = &read->args;
    struct publish_object object;
    struct json_members   m;
    const char           *why;
    uint8_t              *at;
    if (json_parse(line, &m, &why) != ERR_OK)
        return why;
    buf_reset(scratch);
    buf_reset(headers);
    CHECK(buf_room(scratch, 2 * line.n, &at) == ERR_OK);

    const struct json_value *plain  = json_given(&m, STR("body"));
    const struct json_value *base64 = json_given(&m, STR("body_base64"));
    at                              = read_string(json_member(&m, STR("topic")), at, &args->topic);
    if (!at)
        return "\"topic\" must be a string";
    if (!plain == !base64 || !(at = read_string(plain ? plain : base64, at, &args->body)))
        return "\"body\" or \"body_base64\" is missing or not a string: give one of them";
    if (base64 && base64_decode(args->body, at, &args->body) != ERR_OK)
        return "\"body_base64\" is not base64 with padding (RFC 4648)";
    at += base64 ? args->body.n : 0;
    if (args->body.n > facts->message_bytes)
        return facts->message_long;
    args->memory = buf_holds(scratch, args->body) ? scratch : NULL;
    why          = client_topic_problem(args->topic);
    if (why)
        return why;
    if (read->is_by_admin && json_given(&m, STR("copied_delayed_by")) &&
        !(at = read_string(json_given(&m, STR("copied_delayed_by")), at, &args->delayed_by)))
        return "\"copied_delayed_by\" must be a string";
    publish_object_find(&object, &m, PUBLISH_BY_LINE);
    why = publish_object_read(&object, at, &read->options, headers);
    if (why)
        return why;
    const struct json_value *key_hash = json_given(&m, STR("copied_key_hash"));
    read->has_key_hash                = key_hash != NULL;
    key_hash                          = read->is_by_admin ? key_hash : NULL;
    if (key_hash && (key_hash->kind != JSON_KIND_STRING ||
                     !key_hash_parse(key_hash->raw, &(struct hash128){0})))
        return "\"copied_key_hash\" must be the key_hash of a message: 32 hex digits";
    if (key_hash)
        buf_sayf(headers, AGAIN_KEY_HEADER KEY_HASH_COPIED "%.*s\n", STR_ARG(key_hash->raw));
    publish_options_write(&read->options, headers);
    add_request_meta(headers, meta);
    args->headers = buf_str(headers);
    return headers->n > HEADERS_BYTES_MAX
               ? "\"type\", \"encoding\" and \"meta\" take more than 16 KiB"
               : NULL;
}
