#include "front/http/http_form.h"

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
