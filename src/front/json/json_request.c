#include "front/json/json_request.h"

#include "base/check.h"
#include "base/limits.h"
#include "codec/base64.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "front/publish_object.h"

#include <string.h>

/* Takes the text of a string out of the object; what is unescaped lies in `room`. */
static bool
text(const struct json_value *v, uint8_t **room, struct str *out)
{
    if (!json_text(v, *room, out))
        return false;
    if (v->escaped)
        *room += out->n;
    return true;
}

static const char *
read_ref(const struct json_members *m, struct json_request *r)
{
    const struct json_value *v = json_given(m, STR("ref"));
    if (!v)
        return NULL;
    if (v->kind != JSON_KIND_STRING && v->kind != JSON_KIND_NUMBER)
        return "\"ref\" must be a string or a number";
    size_t quote = v->kind == JSON_KIND_STRING ? 1 : 0;
    if (v->raw.n + 2 * quote > JSON_REF_BYTES_MAX)
        return "\"ref\" is longer than 256 bytes";
    r->ref = (struct str){v->raw.p - quote, v->raw.n + 2 * quote};
    return NULL;
}

/* One, or for a subscription a list of them. */
static const char *
read_topics(const struct json_value *v, struct json_request *r, uint8_t **room)
{
    bool              publish = r->verb == JSON_VERB_PUBLISH;
    struct str        rest;
    struct json_value one;
    const char       *wrong = NULL;
    if (v && v->kind == JSON_KIND_STRING && text(v, room, &r->topic[0])) {
        r->topic_count = 1;
        return publish ? client_topic_problem(r->topic[0]) : client_filter_problem(r->topic[0]);
    }
    if (publish || !v || v->kind != JSON_KIND_ARRAY)
        return publish ? "\"topic\" must be a string"
                       : "\"topic\" must be a string or a list of strings";
    for (rest = json_items(v); !wrong && json_items_next(&rest, &one); r->topic_count++) {
        if (r->topic_count == FILTERS_MAX)
            return "at most 16 filters in one subscription";
        if (!text(&one, room, &r->topic[r->topic_count]))
            return "\"topic\" must be a string or a list of strings";
        wrong = client_filter_problem(r->topic[r->topic_count]);
    }
    return wrong || r->topic_count > 0 ? wrong : "\"topic\" must not be an empty list";
}

static const char *
read_login(const struct json_members *m, struct json_request *r, uint8_t **room)
{
    const struct json_value *user     = json_given(m, STR("user"));
    const struct json_value *password = json_given(m, STR("password"));
    const struct json_value *token    = json_given(m, STR("token"));
    if (token ? user || password || !text(token, room, &r->secret)
              : !user || !text(user, room, &r->user) ||
                    (password && !text(password, room, &r->secret)))
        return "a login has \"user\" and \"password\", or \"token\": strings";
    return NULL;
}

/* False: request_types.def has no such type. */
static bool
read_type(const struct json_value *type, struct json_request *r)
{
#define JSON_TYPE(name, its_verb)                                                                  \
    if (json_text_is(type, STR(name))) {                                                           \
        r->verb       = JSON_VERB_##its_verb;                                                      \
        r->group_call = STR(name);                                                                 \
        return true;                                                                               \
    }
#include "front/json/request_types.def"
#undef JSON_TYPE
    return false;
}

static const char *
read_common(const struct json_members *m, struct json_request *r, uint8_t **room)
{
    const struct json_value *type  = json_member(m, STR("type"));
    const struct json_value *topic = json_member(m, STR("topic"));
    const struct json_value *ack   = json_given(m, STR("ack"));

    if (!type || type->kind != JSON_KIND_STRING)
        return "\"type\" must be \"publish\", \"subscribe\" or \"login\"";
    if (!read_type(type, r))
        return "unknown \"type\": send \"publish\", \"subscribe\", \"login\" or a call of a work "
               "group";
    if (r->verb == JSON_VERB_LOGIN)
        return read_login(m, r, room);
    if (r->verb == JSON_VERB_GROUP) /* json_groups.c reads the other members */
        return NULL;
    if (ack && !json_bool(ack, &r->ack))
        return "\"ack\" must be true or false";
    return read_topics(topic, r, room);
}

static const char *
read_message(const struct json_members *m, struct json_request *r, uint8_t **room)
{
    const struct json_value *plain  = json_given(m, STR("message"));
    const struct json_value *base64 = json_given(m, STR("message_base64"));

    if (plain && base64)
        return "send \"message\" or \"message_base64\", not both";
    if (!plain && !base64)
        return "\"message\" is missing";
    if (!text(plain ? plain : base64, room, &r->message))
        return plain ? "\"message\" must be a string" : "\"message_base64\" must be a string";
    if (base64) {
        struct str coded = r->message;
        if (base64_decode(coded, *room, &r->message) != ERR_OK)
            return "\"message_base64\" is not base64 with padding (RFC 4648)";
        *room += r->message.n;
    }
    return r->message.n > BODY_BYTES_MAX ? "the message is longer than 16 MiB" : NULL;
}

static const char *
read_publish(const struct json_members *m, const struct publish_object *members,
             struct json_request *r, uint8_t *room)
{
    const char *why = read_message(m, r, &room);
    if (why || !publish_object_has_headers(members))
        return why ? why : publish_object_read(members, room, &r->options, NULL);
    struct buf headers;
    buf_init(&headers, 0);
    why = publish_object_read(members, room + HEADERS_BYTES_MAX, &r->options, &headers);
    if (!why && headers.n > HEADERS_BYTES_MAX)
        why = JSON_HEADERS_TOO_LONG;
    if (!why)
        r->headers = str_copy(&room, buf_str(&headers));
    buf_fini(&headers);
    return why;
}

/* Accepts 1 and 0 as well, because that is how HTTP spells the same flag. */
static bool
read_early(const struct json_value *v, bool *is_early)
{
    *is_early = str_eq(v->raw, STR("1"));
    return *is_early || str_eq(v->raw, STR("0")) || json_bool(v, is_early);
}

static const char *
read_subscribe(const struct json_members *m, struct json_request *r, uint8_t *room)
{
    const struct json_value *stamp  = json_given(m, STR("lamport_timestamp"));
    const struct json_value *cursor = json_given(m, STR("cursor"));
    const struct json_value *early  = json_given(m, STR("early"));
    if (early && !read_early(early, &r->is_early))
        return "\"early\" must be true or false";
    if (stamp && !json_u64(stamp, &r->options.stamp))
        return publish_options_rule(PUBLISH_LAMPORT, PUBLISH_BY_SOCKET);
    if (cursor && !text(cursor, &room, &r->cursor))
        return "\"cursor\" must be a cursor, \"latest\" or \"earliest\", in a string";
    r->has_cursor = cursor != NULL;
    return NULL;
}

enum err
json_request_decode(struct str object, struct buf *room, struct json_request *r, const char **why)
{
    struct json_members   m;
    struct publish_object members;
    uint8_t              *at = NULL;

    *r = (struct json_request){.object = object, .options = PUBLISH_OPTIONS_DEFAULT};
    if (json_parse(object, &m, why) != ERR_OK)
        return ERR_INVALID;
    publish_object_find(&members, &m, PUBLISH_BY_SOCKET);
    size_t headers_bytes = publish_object_has_headers(&members) ? HEADERS_BYTES_MAX : 0;
    /* Unescaping never grows a text, and base64 takes three quarters of one. */
    if (headers_bytes > 0 || memchr(object.p, '\\', object.n) ||
        json_member(&m, STR("message_base64"))) {
        buf_reset(room);
        CHECK(buf_room(room, 2 * object.n + headers_bytes, &at) == ERR_OK);
    }
    *why = read_ref(&m, r);
    if (!*why)
        *why = read_common(&m, r, &at);
    members.is_unanswered = !r->ack;
    if (!*why && r->verb == JSON_VERB_PUBLISH)
        *why = read_publish(&m, &members, r, at);
    if (!*why && r->verb == JSON_VERB_SUBSCRIBE)
        *why = read_subscribe(&m, r, at);
    return *why ? ERR_INVALID : ERR_OK;
}
