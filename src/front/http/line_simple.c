#include "front/http/line_simple.h"

#include "codec/json_flat.h"
#include "core/topics/filter.h"
#include "front/http/line_object.h"

static bool
read_text(const struct json_members *m, struct str key, struct str line, uint8_t *room,
          struct str *text)
{
    const struct json_value *v = json_member(m, key);
    return v && json_text(v, room + (v->raw.p - line.p), text);
}

bool
line_simple_read(struct str line, uint8_t *room, struct line_simple *simple)
{
    struct json_members m;
    *simple = (struct line_simple){0};
    return line.n > 0 && json_flat(line, &m) == line.n && m.count == 2 &&
           read_text(&m, STR("topic"), line, room, &simple->topic) &&
           read_text(&m, STR("body"), line, room, &simple->body) &&
           !client_topic_problem(simple->topic);
}

/* Reads a line that is not simple with the complete parser, and copies its strings to `room`, which
 * has as many bytes as the line.  Returns false for an invalid line, and for one with an option
 * that struct line_simple cannot hold; the event loop parses those.
 *
 * No line sets `copies` to 0 or the timeout to UINT32_MAX.  If these initial values are
 * unchanged, the line has neither member. */
static bool
read_general_line(struct str line, uint8_t *room, struct buf scratch[2], struct line_simple *found)
{
    static const struct server_facts no_limit = {.message_bytes = BODY_BYTES_MAX,
                                                 .message_long  = ""};
    struct line_read                 r        = {.options = {.timeout_ms = UINT32_MAX}};
    const struct publish_args       *a        = &r.args;
    const struct publish_options    *o        = &r.options;
    if (!str_starts(line, STR("{")) ||
        line_object_read(&no_limit, STR(""), &scratch[0], &scratch[1], line, &r) ||
        r.has_key_hash || publish_options_are_delayed(o) || o->copies != 0 ||
        o->timeout_ms != UINT32_MAX ||
        a->topic.n + a->body.n + a->headers.n + o->key.n + o->after.n > line.n)
        return false;
    found->topic   = str_copy(&room, a->topic);
    found->body    = str_copy(&room, a->body);
    found->headers = str_copy(&room, a->headers);
    found->key     = str_copy(&room, o->key);
    found->after   = str_copy(&room, o->after);
    found->stamp   = o->stamp;
    found->retain  = o->retain;
    return true;
}

void
line_simple_parse(struct str bytes, struct parsed *p)
{
    uint8_t   *room = parsed_room(p, bytes.n);
    struct buf scratch[2];
    buf_init(&scratch[0], 0);
    buf_init(&scratch[1], 0);
    for (size_t at = 0, end; at < bytes.n; at = end + 1) {
        struct line_simple simple;
        end             = at + str_index(str_cut(bytes, at, bytes.n), '\n');
        struct str line = str_cut(bytes, at, end > at && bytes.p[end - 1] == '\r' ? end - 1 : end);
        if (line_simple_read(line, room + at, &simple) ||
            read_general_line(line, room + at, scratch, &simple))
            parsed_add(p, line, &simple, sizeof simple);
    }
    buf_fini(&scratch[0]);
    buf_fini(&scratch[1]);
}
