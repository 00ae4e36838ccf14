#include "history/decode/line_writer.h"

#include "base/hash.h"
#include "base/map.h"
#include "front/decimal.h"
#include "front/render.h"
#include "history/decode/body_fields.h"
#include "history/decode/line_protocol.h"

/* Line protocol cannot express a control character, a backslash before a separator, or a # at the
 * start of a line.  Such a byte becomes %XX, so that no name can forge a tag or a line. */
void
line_write_name(struct buf *out, struct str name, const char *escaped)
{
    for (size_t i = 0; i < name.n; i++) {
        const uint8_t c = name.p[i], next = i + 1 < name.n ? name.p[i + 1] : ' ';
        if (c < ' ' || (c == '#' && out->n == 0) || (c == '\\' && strchr(" ,=\"\\", next))) {
            buf_sayf(out, "%%%02X", c);
            continue;
        }
        render(out, strchr(escaped, c) ? STR("\\") : STR(""));
        render(out, str_cut(name, i, i + 1));
    }
}

static void
write_key(struct buf *out, struct str topic)
{
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    if (!influx_topic_parse(topic, room, &key)) {
        key.measurement = STR("mqtt_consumer");
        key.tag[0]      = (struct influx_tag){STR("topic"), topic};
        key.tag_count   = 1;
    }
    line_write_name(out, key.measurement, " ,");
    for (uint32_t i = 0; i < key.tag_count; i++) {
        render(out, STR(","));
        line_write_name(out, key.tag[i].key, LINE_TAG_ESCAPES);
        render(out, STR("="));
        line_write_name(out, key.tag[i].value, LINE_TAG_ESCAPES);
    }
}

/* VictoriaMetrics ends a line at any newline, also within a string. */
static void
write_value(struct buf *out, const struct reading *r, bool has_types)
{
    if (r->kind == READING_NUMBER || !has_types) {
        decimal_write_exact(out, reading_number(r));
    } else if (r->kind == READING_INTEGER) {
        buf_sayf(out, "%lldi", (long long)r->integer);
    } else if (r->kind == READING_BOOLEAN) {
        render(out, r->integer ? STR("true") : STR("false"));
    } else {
        render(out, STR("\""));
        for (size_t i = 0; i < r->text.n; i++) {
            render(out, r->text.p[i] == '"' || r->text.p[i] == '\\' ? STR("\\") : STR(""));
            render(out, r->text.p[i] == '\n' ? STR(" ") : str_cut(r->text, i, i + 1));
        }
        render(out, STR("\""));
    }
}

/* Returns their number.  Of two fields with one name, the first counts, as in a query.
 * InfluxDB refuses the name `time`. */
static size_t
write_fields(struct buf *out, const struct sample *s)
{
    struct map names = {0};
    for (uint32_t i = 0; i < s->count; i++) {
        struct reading  *r = &s->reading[i];
        uint8_t          room[FIELD_PATH_BYTES_MAX];
        const struct str name = body_field_flatten(r->field, room);
        if (!(reading_is_number(r) || (s->is_point && r->kind == READING_TEXT)) ||
            str_eq(name, STR("time")) || map_get(&names, hash64(name)))
            continue;
        render(out, names.count == 0 ? STR(" ") : STR(","));
        map_add(&names, hash64(name), r);
        line_write_name(out, name, LINE_TAG_ESCAPES "\"");
        render(out, STR("="));
        write_value(out, r, s->is_point);
    }
    size_t count = names.count;
    map_fini(&names);
    return count;
}

size_t
line_write(struct buf *line, struct str topic, const struct sample *s, int64_t time_ns)
{
    buf_reset(line);
    write_key(line, topic);
    size_t count = write_fields(line, s);
    buf_sayf(line, " %lld", (long long)time_ns);
    return count;
}
