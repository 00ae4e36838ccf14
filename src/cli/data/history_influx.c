/* history_influx.c - reads InfluxDB's line protocol, as `influx_inspect export` writes it:
 *
 *     mqtt_consumer,host=pi,topic=home/hall temperature=21.5,battery=97i 1767323045000000000
 *
 * The tag `topic` is the topic.  Without it, the measurement and the values of the other tags form
 * the levels of the topic. */
#include "cli/data/history_input.h"

#include "base/text.h"
#include "cli/data/reading_text.h"

#define NAME_ESCAPES " ,="

enum { LINES_JUDGED = 20 };

/* Returns the length of the text before the first of `ends` that is neither escaped nor, with
 * `has_strings`, within the quotes of a value. */
static size_t
find_end(struct str text, const char *ends, bool has_strings, bool *is_in_string)
{
    size_t at     = 0;
    *is_in_string = false;
    for (; at < text.n && (*is_in_string || text.p[at] == '\0' || !strchr(ends, text.p[at]));
         at++) {
        if (text.p[at] == '\\')
            at++;
        else if (has_strings && text.p[at] == '"' &&
                 (*is_in_string || (at > 0 && text.p[at - 1] == '=')))
            *is_in_string = !*is_in_string;
    }
    return at < text.n ? at : text.n;
}

static struct str
take_until(struct str *text, const char *ends, bool has_strings)
{
    bool       is_in_string;
    struct str part = str_cut(*text, 0, find_end(*text, ends, has_strings, &is_in_string));
    *text           = str_cut(*text, part.n + 1, text->n);
    return part;
}

static bool
ends_in_string(struct str line)
{
    bool is_in_string;
    if (str_starts(line, STR("#")))
        return false;
    take_until(&line, " ", false);
    find_end(line, "", true, &is_in_string);
    return is_in_string;
}

static void
append_unescaped(struct buf *out, struct str text, const char *escaped)
{
    for (size_t i = 0; i < text.n; i++) {
        i += text.p[i] == '\\' && i + 1 < text.n && text.p[i + 1] != '\0' &&
             strchr(escaped, text.p[i + 1]);
        CHECK(buf_add(out, str_cut(text, i, i + 1)) == ERR_OK);
    }
}

/* The tag `host` only names the machine on which Telegraf ran. */
static void
make_topic(const struct history_input *in, struct str key, struct buf *topic)
{
    buf_reset(topic);
    if (in->topic.n > 0)
        buf_sayf(topic, "%.*s/", STR_ARG(in->topic));
    append_unescaped(topic, take_until(&key, ",", false), NAME_ESCAPES);
    while (key.n > 0) {
        struct str value = take_until(&key, ",", false), name = take_until(&value, "=", false);
        if (str_eq(name, STR("topic"))) {
            buf_reset(topic);
            append_unescaped(topic, value, NAME_ESCAPES);
            return;
        }
        if (str_eq(name, STR("host")))
            continue;
        buf_sayf(topic, "/");
        append_unescaped(topic, value, NAME_ESCAPES);
    }
}

/* A string such as "ON" is a number, as it is in a message, unless an export has written it.  A
 * text lies in `plain`. */
static struct reading
parse_value(struct str text, bool is_exported, struct buf *plain)
{
    struct reading r = {.kind = READING_TEXT};
    uint8_t        room[READING_TEXT_BYTES_MAX];
    if (text.n >= 2 && text.p[0] == '"') {
        buf_reset(plain);
        buf_reserve(plain, text.n);
        append_unescaped(plain, str_cut(text, 1, text.n - 1), "\"\\");
        text = is_exported ? reading_text_unescape(plain, buf_str(plain)) : buf_str(plain);
        if (!is_exported)
            r = decode_value(STR(""), text, room);
        if (r.kind == READING_TEXT && !reading_text_parse_value(text, &r))
            r.kind = READING_END;
        return r;
    }
    bool is_integer = text.n > 0 && (text.p[text.n - 1] == 'i' || text.p[text.n - 1] == 'u');
    text.n -= is_integer;
    r.kind = is_integer ? READING_INTEGER : READING_BOOLEAN;
    if (!reading_text_parse_value(text, &r))
        r.kind = reading_parse(text, &r.number) ? READING_NUMBER : READING_END;
    return r;
}

struct point {
    struct str key, fields;
    struct str exported_field; /* still escaped; p is NULL unless an export has written the line */
    int64_t    ms, time_ns;
};

static bool
parse_point(struct str line, struct point *p)
{
    const struct str prefix = STR(READING_FIELD_TAG "=#");
    *p                      = (struct point){.key = take_until(&line, " ", false)};
    p->fields               = take_until(&line, " ", true);
    line                    = text_clean_value(line);
    for (struct str tags = p->key; tags.n > 0;) {
        const struct str tag = take_until(&tags, ",", false);
        if (str_starts(tag, prefix))
            p->exported_field = (struct str){tag.p + prefix.n, tag.n - prefix.n};
    }
    if (p->exported_field.p && reading_text_parse_integer(line, &p->time_ns) &&
        p->time_ns >= spool_time_ns(INT64_MIN))
        p->ms = time_index(p->time_ns, NS_PER_MS);
    else if (reading_parse_time(line, &p->ms))
        p->time_ns = history_time_ns(p->ms, line);
    else
        return false;
    return p->key.n > 0 && str_index(p->fields, '=') < p->fields.n;
}

/* `name` and `plain` are reusable memory. */
static void
add_point(struct history_input *in, struct str topic, struct point p, struct buf *name,
          struct buf *plain)
{
    bool is_exported = p.exported_field.p != NULL;
    while (p.fields.n > 0) {
        const struct str pair  = take_until(&p.fields, ",", true);
        struct str       value = pair, key = take_until(&value, "=", false);
        struct reading   r = parse_value(value, is_exported, plain);
        buf_reset(name);
        append_unescaped(name, is_exported ? p.exported_field : key, NAME_ESCAPES);
        r.field = is_exported ? reading_text_unescape(name, buf_str(name))
                              : history_find_path(in, topic, buf_str(name), true);
        if (is_exported && r.kind == READING_BOOLEAN &&
            str_holds(pair, STR(READING_END_SUFFIX "=")))
            r.kind = READING_END;
        in->text_count += r.kind == READING_TEXT;
        history_add_reading(in, topic, p.time_ns, r);
    }
}

static bool
is_comment(struct str line)
{
    return text_clean_value(line).n == 0 || str_starts(line, STR("#")) ||
           str_starts(line, STR("CREATE ")) || str_starts(line, STR("writing out "));
}

static bool
is_line_protocol(struct str head)
{
    struct point p;
    struct str   line;
    for (int i = 0; i < LINES_JUDGED && text_next_line(&head, &line); i++)
        if (str_starts(line, STR("# INFLUXDB EXPORT")) || str_starts(line, STR("# DML")) ||
            (!is_comment(line) && parse_point(line, &p)))
            return true;
    return false;
}

bool
history_read_influx(struct history_input *in, struct str head)
{
    struct buf topic = {0}, name = {0}, plain = {0};
    bool       is_internal = false;
    if (!is_line_protocol(head))
        return false;
    for (struct str line; history_next_line(in, ends_in_string, &line);) {
        struct point p;
        if (str_starts(line, STR("# CONTEXT-DATABASE:"))) /* InfluxDB's figures about itself */
            is_internal =
                str_eq(text_clean_value(str_cut(line, strlen("# CONTEXT-DATABASE:"), line.n)),
                       STR("_internal"));
        if (is_comment(line) || is_internal)
            continue;
        if (!parse_point(line, &p)) {
            history_complain(in, "it is not of the form MEASUREMENT,TAG=TEXT FIELD=VALUE TIME");
            continue;
        }
        make_topic(in, p.key, &topic);
        if (p.exported_field.p)
            topic.n = reading_text_unescape(&topic, buf_str(&topic)).n;
        if (history_accepts(in, buf_str(&topic), p.ms))
            add_point(in, buf_str(&topic), p, &name, &plain);
    }
    buf_fini(&topic);
    buf_fini(&name);
    buf_fini(&plain);
    return true;
}
