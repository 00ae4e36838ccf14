#include "front/http/line_simple.h"

#include "codec/json_flat.h"
#include "core/filter.h"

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
    return line.n > 0 && json_flat(line, &m) == line.n && m.count == 2 &&
           read_text(&m, STR("topic"), line, room, &simple->topic) &&
           read_text(&m, STR("body"), line, room, &simple->body) &&
           !client_topic_problem(simple->topic);
}

void
line_simple_parse(struct str bytes, struct parsed *p)
{
    uint8_t *room = parsed_room(p, bytes.n);
    for (size_t at = 0, end; at < bytes.n; at = end + 1) {
        struct line_simple simple;
        end             = at + str_index(str_cut(bytes, at, bytes.n), '\n');
        struct str line = str_cut(bytes, at, end > at && bytes.p[end - 1] == '\r' ? end - 1 : end);
        if (line_simple_read(line, room + at, &simple))
            parsed_add(p, line, &simple, sizeof simple);
    }
}
