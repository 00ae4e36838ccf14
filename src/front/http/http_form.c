#include "front/http/http_form.h"

#include "base/mem.h"
#include "codec/http_url.h"
#include "codec/json.h"

#include <stdio.h>

enum { PART_NAME_BYTES = 48, DETAIL_BYTES = 256 };

static bool
has_type(const struct http_ask *ask, struct str wanted)
{
    struct str type;
    return http_header_find(&ask->request->headers, STR("Content-Type"), &type) &&
           http_type_is(type, wanted);
}

bool
http_form_is_announced(const struct http_ask *ask)
{
    return has_type(ask, STR("application/x-www-form-urlencoded"));
}

static bool
is_multipart(const struct http_ask *ask)
{
    return str_starts(ask->body, STR("--")) && has_type(ask, STR("multipart/form-data"));
}

/* JSON has quotes around it if it was encoded twice, or was typed into the shell of Windows.  The
 * other skipped bytes are byte order marks, and the zeros of UTF-16. */
static bool
looks_like_json(struct str body)
{
    for (size_t i = 0; i < body.n && i < HTTP_FORM_BYTES_MAX; i++)
        if (body.p[i] > ' ' && body.p[i] <= '~' && body.p[i] != '\'' && body.p[i] != '"')
            return body.p[i] == '{' || body.p[i] == '[';
    return false;
}

struct str
http_form_of(const struct http_ask *ask)
{
    return looks_like_json(ask->body) || is_multipart(ask) ? STR("") : ask->body;
}

static bool
repeats_query(struct str query, struct str name, const struct json_value *value)
{
    struct str raw, text;
    if (!http_query_find(query, name, &raw))
        return false;
    uint8_t *room    = mem_new(raw.n + 1);
    bool     is_same = http_url_decode(raw, room, &text) == ERR_OK &&
                   (json_text_is(value, text) || str_eq(value->raw, text));
    mem_free(room);
    return is_same;
}

/* Each of these two functions returns what the request would lose, or an empty text. */
static struct str
find_lost_key(struct str body, struct str query, struct str names)
{
    struct json_members members;
    const char         *why;
    if (json_parse(body, &members, &why) != ERR_OK)
        return str_starts(body, STR("[]")) ? STR("") : STR("the parameters");
    for (struct str name; str_next_item(&names, &name);) {
        const struct json_value *value = json_given(&members, name);
        if (value && !repeats_query(query, name, value))
            return name;
    }
    return STR("");
}

static struct str
find_lost_part(struct str body, struct str names)
{
    char part[PART_NAME_BYTES];
    for (struct str name; str_next_item(&names, &name);) {
        snprintf(part, sizeof part, " name=\"%.*s\"", STR_ARG(name));
        if (str_holds(body, str_of(part)))
            return name;
    }
    return STR("");
}

bool
http_form_admit(struct conn *c, const struct http_ask *ask, const char *names)
{
    const struct str body = str_cut(ask->body, 0, HTTP_FORM_BYTES_MAX);
    char             detail[DETAIL_BYTES];
    if (http_form_of(ask).n == ask->body.n ||
        (ask->request->method != METHOD_POST && !http_form_is_announced(ask)))
        return true;
    struct str lost = is_multipart(ask) ? find_lost_part(body, str_of(names))
                                        : find_lost_key(body, ask->request->query, str_of(names));
    if (lost.n == 0)
        return true;
    snprintf(detail, sizeof detail,
             "this request takes no %s: put %.*s into the URL, or into a body such as a=1&b=2 of "
             "the type application/x-www-form-urlencoded",
             is_multipart(ask) ? "multipart body" : "JSON", STR_ARG(lost));
    http_reply_problem(c, conn_state(c), 415, "unsupported_type", detail);
    return false;
}
