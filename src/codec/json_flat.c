#include "codec/json_flat.h"

#include "base/utf8.h"
#include "codec/json_plain.h"

/* The take_*() functions return the index after the text that they parsed, or 0 if they decline
 * it. */

static inline size_t
skip_blanks(struct str in, size_t at)
{
    while (at < in.n && in.p[at] <= ' ' &&
           (in.p[at] == ' ' || in.p[at] == '\n' || in.p[at] == '\r' || in.p[at] == '\t'))
        at++;
    return at;
}

static inline size_t
take_sign(struct str in, size_t at, uint8_t sign)
{
    at = skip_blanks(in, at);
    return at < in.n && in.p[at] == sign ? at + 1 : 0;
}

/* Parses a string.  `begin` is the index after its opening quote. */
static inline size_t
take_text(struct str in, size_t begin, struct str *text, bool *escaped)
{
    size_t at = json_plain_ascii(in, begin);
    *escaped  = false;
    while (at < in.n && in.p[at] != '"') {
        uint32_t code_point;
        size_t   used = in.p[at] == '\\'   ? json_escape_bytes(in, at)
                        : in.p[at] >= 0x80 ? utf8_decode(str_cut(in, at, in.n), &code_point)
                                           : 0;
        if (used == 0)
            return 0;
        *escaped |= in.p[at] == '\\';
        at = json_plain_ascii(in, at + used);
    }
    *text = (struct str){in.p + begin, at - begin};
    return at < in.n ? at + 1 : 0;
}

static inline size_t
take_value(struct str in, size_t at, struct json_value *v)
{
    struct str rest = str_cut(in, at, in.n);
    size_t     n    = 0;
    *v              = (struct json_value){.kind = JSON_KIND_STRING};
    if (str_starts(rest, STR("\"")))
        return take_text(in, at + 1, &v->raw, &v->escaped);
    if (str_starts(rest, STR("true"))) {
        v->kind = JSON_KIND_TRUE;
        n       = STR("true").n;
    } else if (str_starts(rest, STR("false"))) {
        v->kind = JSON_KIND_FALSE;
        n       = STR("false").n;
    } else {
        v->kind = JSON_KIND_NUMBER;
        while (n < rest.n && rest.p[n] >= '0' && rest.p[n] <= '9')
            n++;
    }
    v->raw = (struct str){rest.p, n};
    return n == 0 || (n > 1 && rest.p[0] == '0') ? 0 : at + n;
}

size_t
json_flat(struct str in, struct json_members *m)
{
    size_t at = take_sign(in, 0, '{');
    for (m->count = 0; at > 0 && m->count < JSON_MEMBERS_MAX;) {
        struct json_member *member = &m->at[m->count++];
        at                         = take_sign(in, at, '"');
        at         = at > 0 ? take_text(in, at, &member->key, &member->key_escaped) : 0;
        at         = at > 0 ? take_sign(in, at, ':') : 0;
        at         = at > 0 ? take_value(in, skip_blanks(in, at), &member->value) : 0;
        size_t end = at > 0 ? take_sign(in, at, '}') : 0;
        if (end > 0)
            return end;
        at = at > 0 ? take_sign(in, at, ',') : 0;
    }
    return 0;
}
