#include "automation/hooks/hook_lines.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "front/decimal.h"
#include "front/render.h"
#include "history/decode/line_protocol.h"
#include "server/config/config.h"

/* Line protocol cannot express a control character, a backslash before a separator, or a # at the
 * start of a line.  Such a byte becomes %XX, so that no name can forge a tag or a line. */
static void
write_name(struct buf *out, struct str name, const char *escaped)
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
    write_name(out, key.measurement, " ,");
    for (uint32_t i = 0; i < key.tag_count; i++) {
        render(out, STR(","));
        write_name(out, key.tag[i].key, LINE_TAG_ESCAPES);
        render(out, STR("="));
        write_name(out, key.tag[i].value, LINE_TAG_ESCAPES);
    }
}

/* VictoriaMetrics ends a line at any newline, also within a string. */
static void
write_value(struct buf *out, const struct reading *r)
{
    if (r->kind == READING_NUMBER) {
        decimal_write_exact(out, r->number);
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

/* Returns false if there are none.  Of two fields with one name, the first counts, as in a query.
 * InfluxDB refuses the name `time`. */
static bool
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
        write_name(out, name, LINE_TAG_ESCAPES "\"");
        render(out, STR("="));
        write_value(out, r);
    }
    bool has_fields = names.count > 0;
    map_fini(&names);
    return has_fields;
}

/* Making the rules reads the files of their time zones, so it happens only after a change. */
static void
update_rules(struct hook_lines *l)
{
    const struct topic_rule *rules = l->topics ? l->topics->rule : NULL;
    uint32_t                 count = l->topics ? l->topics->count : 0;
    uint64_t                 hash  = 0;
    for (uint32_t i = 0; i < count; i++)
        hash = 31 * hash + hash64(rules[i].filter) + 3 * hash64(str_of(rules[i].time_field)) +
               5 * hash64(str_of(rules[i].time_zone));
    if (l->rules && hash == l->rules_hash)
        return;
    blob_drop(l->rules);
    l->rules      = reading_rules_new(rules, count);
    l->rules_hash = hash;
}

/* The messages of a burst have the same millisecond, and would replace each other in InfluxDB.  So
 * readings that have only the time of their message get nanoseconds from its Lamport time. */
bool
hook_lines_shape(struct hook_lines *l, struct entry *e)
{
    if (e->wall.ms < 0 || e->wall.ms >= INT64_MAX / MS_NS - READING_AHEAD_MS)
        return false;
    update_rules(l);
    const struct reading_rule rule = reading_rules_find(l->rules, e->topic);
    const struct sample       s    = decode_message(&l->decoder, e, &rule);
    int64_t                   ns;
    if (!reading_find_point_time(e, &ns))
        ns = s.ms * MS_NS + (s.ms == e->wall.ms ? (int64_t)(e->lamport % MS_NS) : 0);
    buf_reset(&l->line);
    write_key(&l->line, e->topic);
    if (!write_fields(&l->line, &s))
        return false;
    buf_sayf(&l->line, " %lld", (long long)ns);
    e->body = buf_str(&l->line);
    return true;
}

void
hook_lines_free(struct hook_lines *l)
{
    if (!l)
        return;
    decoder_fini(&l->decoder);
    buf_fini(&l->line);
    blob_drop(l->rules);
    mem_free(l);
}
