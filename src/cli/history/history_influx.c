/* history_influx.c - reads InfluxDB's line protocol, as `influx_inspect export` writes it:
 *
 *     # CONTEXT-DATABASE:telegraf
 *     # CONTEXT-RETENTION-POLICY:autogen
 *     mqtt_consumer,host=pi,topic=home/hall temperature=21.5,battery=97i 1767323045000000000
 *
 * With --database, a line gets the topic and the types that /write would give it.
 *
 * Without that option, the readings continue those of MQTT topics.  The tag `topic` is the topic,
 * or else the measurement and the values of the other tags form its levels.  That loses names, so
 * origins.h checks that no two series mix in one. */
#include "cli/history/history_input.h"

#include "base/hash.h"
#include "base/text.h"
#include "cli/history/origins.h"
#include "cli/history/reading_text.h"
#include "history/decode/line_protocol.h"

#define DATABASE_CONTEXT "# CONTEXT-DATABASE:"
#define POLICY_CONTEXT "# CONTEXT-RETENTION-POLICY:"

enum { LINES_JUDGED = 20 };

struct reader {
    struct history_input *in;
    struct line_parser    parser;
    struct buf            database, policy; /* of the current part of the file; may be empty */
    struct buf            taken_database;   /* of the lines that go to --database */
    struct origins        origins, text_origins;
    uint64_t              own_policy_count, default_policy_count, autogen_count; /* of lines */
    uint64_t              internal_count;
    uint64_t              lost_count, lost_line; /* of unusable values; the line of the first */
    uint64_t              blank_count;           /* of strings that are a date or "null" */
    struct buf            topic, name, plain;    /* reusable memory */
};

static struct str
set_text(struct buf *to, struct str text)
{
    buf_reset(to);
    buf_reserve(to, text.n + 1);
    CHECK(buf_add(to, text) == ERR_OK);
    return buf_str(to);
}

/* ---- with --database ---- */

static struct str
choose_policy(struct reader *r)
{
    const struct str policy = buf_str(&r->policy), autogen = STR(INFLUX_DEFAULT_POLICY);
    bool             is_default = policy.n == 0 || str_eq(policy, r->in->default_policy);
    if (is_default)
        r->default_policy_count++;
    else if (str_eq(policy, autogen))
        r->autogen_count++;
    else
        r->own_policy_count++;
    return is_default ? autogen : policy;
}

/* An export has nanoseconds.  In other files, the size of a time tells its unit. */
static void
add_to_database(struct reader *r, struct str line, struct str time)
{
    struct line_parser *p = &r->parser;
    int64_t             ms;
    if (r->taken_database.n == 0)
        set_text(&r->taken_database, buf_str(&r->database));
    if (!str_eq(buf_str(&r->database), buf_str(&r->taken_database))) {
        history_refuse(r->in,
                       "the file has several databases, whose series would mix. Export one at "
                       "a time: influx_inspect takes -database NAME, and 'hearsay export' takes "
                       "--topic '$influx/NAME/#'");
        return;
    }
    p->key.policy   = choose_policy(r);
    const char *why = line_parse(p, line);
    buf_reset(&r->topic);
    if (!why)
        why = p->has_time ? line_make_topic(p, &r->topic) : "it has no time";
    if (why) {
        history_complain(r->in, why);
        return;
    }
    if (r->database.n == 0 && reading_parse_time(time, &ms))
        p->time_ns = p->time_ns / 1000 == ms && ms < INT64_MAX / MS_NS ? p->time_ns * 1000
                                                                       : history_time_ns(ms, time);
    for (uint32_t i = 0; i < p->field_count; i++) {
        const struct reading reading = p->field[i].reading;
        r->in->text_count += reading.kind == READING_TEXT;
        history_add_reading(r->in, buf_str(&r->topic), p->time_ns, reading);
    }
}

static void
review_database(const struct reader *r)
{
    bool has_option = r->in->default_policy.n > 0;
    if (has_option && r->default_policy_count == 0)
        history_refuse(r->in, "no line has the policy that --default-policy names");
    else if (has_option && r->autogen_count > 0)
        history_refuse(r->in,
                       "--default-policy would mix that policy with autogen. Export one at a "
                       "time, with -retention NAME");
    else if (r->own_policy_count > 0 && r->default_policy_count + r->autogen_count == 0)
        history_note(
            r->in,
            "a writer that names no retention policy writes to autogen, which the file lacks. If "
            "such a writer is to continue these series, add --default-policy NAME");
}

/* ---- without it ---- */

static void
append_name(struct reader *r, struct str name)
{
    CHECK(buf_add(&r->topic, line_unescape(&r->parser.arena, name, LINE_TAG_ESCAPES)) == ERR_OK);
}

/* Beside the tag `topic`, the tag `host` only names the machine on which Telegraf ran. */
static struct origin
make_topic(struct reader *r, struct str key)
{
    const struct str measurement = line_take_name(&key, ',');
    struct origin    origin      = {.line = r->in->line};
    bool             has_topic   = false;
    origin.series                = 3 * hash64(measurement) + 5 * hash64(buf_str(&r->database)) +
                    7 * hash64(buf_str(&r->policy));
    buf_reset(&r->topic);
    if (r->in->topic.n > 0)
        buf_sayf(&r->topic, "%.*s/", STR_ARG(r->in->topic));
    append_name(r, measurement);
    while (key.n > 0) {
        struct str value   = line_take_name(&key, ',');
        bool       is_host = str_starts(value, STR("host="));
        *(is_host ? &origin.collector : &origin.series) += hash64(value);
        if (is_host || has_topic)
            continue;
        has_topic = str_eq(line_take_name(&value, '='), STR("topic"));
        if (has_topic)
            buf_reset(&r->topic);
        else
            buf_sayf(&r->topic, "/");
        append_name(r, value);
    }
    origin.series += has_topic ? 0 : origin.collector;
    return origin;
}

/* A string such as "ON" is a number, as it is in a message, unless an export has written it.  A
 * value that cannot be kept still ends the one before it. */
static struct reading
parse_value(struct reader *reader, struct str topic, struct str text, bool is_exported)
{
    struct reading r = {.kind = READING_TEXT}, as_text = r;
    uint8_t        room[READING_TEXT_BYTES_MAX];
    if (text.n >= 2 && text.p[0] == '"') {
        text =
            line_unescape(&reader->parser.arena, str_cut(text, 1, text.n - 1), LINE_STRING_ESCAPES);
        if (is_exported)
            text = reading_text_unescape(&reader->plain, set_text(&reader->plain, text));
        else
            r = decode_value(STR(""), text, room);
        if (reading_is_number(&r))
            return r;
        const bool fits = reading_text_parse_value(topic, text, &as_text);
        reader->lost_count += !fits;
        reader->blank_count += fits && r.kind == READING_END;
        return fits && r.kind == READING_TEXT ? as_text : (struct reading){.kind = READING_END};
    }
    bool is_integer = text.n > 0 && (text.p[text.n - 1] == 'i' || text.p[text.n - 1] == 'u');
    text.n -= is_integer;
    r.kind = is_integer ? READING_INTEGER : READING_BOOLEAN;
    if (!reading_text_parse_value(topic, text, &r))
        r.kind = reading_parse(text, &r.number) ? READING_NUMBER : READING_END;
    reader->lost_count += r.kind == READING_END;
    return r;
}

struct point {
    struct line_parts parts;
    struct str exported_field; /* still escaped; p is NULL unless `hearsay export` has written it */
    int64_t    ms, time_ns;
};

static bool
parse_point(struct str line, struct point *p)
{
    const struct str prefix = STR(READING_FIELD_TAG "=#");
    *p                      = (struct point){.parts = line_split(line)};
    for (struct str tags = p->parts.key; tags.n > 0;) {
        const struct str tag = line_take_name(&tags, ',');
        if (str_starts(tag, prefix))
            p->exported_field = (struct str){tag.p + prefix.n, tag.n - prefix.n};
    }
    if (p->exported_field.p && line_parse_integer(p->parts.time, &p->time_ns) &&
        p->time_ns >= spool_time_ns(INT64_MIN))
        p->ms = time_index(p->time_ns, MS_NS);
    else if (reading_parse_time(p->parts.time, &p->ms))
        p->time_ns = history_time_ns(p->ms, p->parts.time);
    else
        return false;
    return p->parts.key.n > 0 && str_index(p->parts.fields, '=') < p->parts.fields.n;
}

static void
add_to_topic(struct reader *r, struct point p)
{
    const struct origin origin      = make_topic(r, p.parts.key);
    bool                is_exported = p.exported_field.p != NULL;
    const struct str    topic =
        is_exported ? reading_text_unescape(&r->topic, buf_str(&r->topic)) : buf_str(&r->topic);
    if (!history_accepts(r->in, topic, p.ms))
        return;
    while (p.parts.fields.n > 0) {
        const struct str pair  = line_take_field(&p.parts.fields);
        struct str       value = pair, name = line_take_name(&value, '=');
        struct reading   reading = parse_value(r, topic, value, is_exported);
        name          = line_unescape(&r->parser.arena, is_exported ? p.exported_field : name,
                                      LINE_TAG_ESCAPES);
        reading.field = is_exported ? reading_text_unescape(&r->name, set_text(&r->name, name))
                                    : history_find_path(r->in, topic, name, true);
        if (is_exported && reading.kind == READING_BOOLEAN &&
            str_holds(pair, STR(READING_END_SUFFIX "=")))
            reading.kind = READING_END;
        if (!is_exported && reading.kind != READING_END && !history_has_all_names(r->in))
            origins_note(reading_is_number(&reading) ? &r->origins : &r->text_origins, topic,
                         reading.field, origin, p.ms);
        r->in->text_count += reading.kind == READING_TEXT;
        history_add_reading(r->in, topic, p.time_ns, reading);
        if (r->lost_count > 0 && r->lost_line == 0)
            r->lost_line = r->in->line;
    }
}

static void
review_origins(struct reader *r)
{
    origins_finish(&r->origins);
    const struct line_pair mixed = r->origins.mixed, joined = r->origins.joined;
    if (mixed.first > 0)
        history_refuse(r->in,
                       "the lines %llu and %llu differ in their measurement, tags, retention "
                       "policy or database, but would mix in one series. To keep them apart, add "
                       "--database NAME. If they are one thing, add --name-column none",
                       (unsigned long long)mixed.first, (unsigned long long)mixed.second);
    else if (joined.first > 0)
        history_warn(
            r->in,
            "the lines %llu and %llu differ in their measurement, tags, retention policy "
            "or database, and become one series, since their times do not overlap. If they are "
            "different things, undo the import, and add --database NAME",
            (unsigned long long)joined.first, (unsigned long long)joined.second);
    if (r->text_origins.mixed.first > 0)
        history_warn(r->in,
                     "the texts of the lines %llu and %llu mix in one field. To keep them apart, "
                     "undo the import, and add --database NAME",
                     (unsigned long long)r->text_origins.mixed.first,
                     (unsigned long long)r->text_origins.mixed.second);
}

/* ---- the file ---- */

static bool
ends_in_string(struct str line)
{
    bool is_in_string;
    line_find_end(line, &is_in_string);
    return is_in_string;
}

static bool
is_comment(struct str line)
{
    return line_is_comment(line) || str_starts(line, STR("CREATE ")) ||
           str_starts(line, STR("writing out "));
}

/* A line has no time yet if a newline in a string, or the end of the head, has cut it short. */
static bool
is_line_protocol(struct str head, bool is_expected)
{
    struct point p;
    struct str   line;
    for (int i = 0; i < LINES_JUDGED && text_next_line(&head, &line); i++)
        if (str_starts(line, STR("# INFLUXDB EXPORT")) || str_starts(line, STR("# DML")) ||
            (!is_comment(line) && (parse_point(line, &p) || (is_expected && ends_in_string(line)))))
            return true;
    return false;
}

static void
read_context(struct str line, struct str prefix, struct buf *name)
{
    if (str_starts(line, prefix))
        set_text(name, text_clean_value(str_cut(line, prefix.n, line.n)));
}

static void
read_line(struct reader *r, struct str line)
{
    struct point p;
    read_context(line, STR(DATABASE_CONTEXT), &r->database);
    read_context(line, STR(POLICY_CONTEXT), &r->policy);
    if (is_comment(line))
        return;
    if (str_eq(buf_str(&r->database), STR("_internal"))) {
        r->internal_count++;
        return;
    }
    arena_reset(&r->parser.arena);
    bool is_valid = parse_point(line, &p);
    if (r->in->database.n > 0 && p.exported_field.p)
        history_refuse(r->in, "'hearsay export' has written the file: leave out --database");
    else if (r->in->database.n > 0)
        add_to_database(r, line, p.parts.time);
    else if (is_valid)
        add_to_topic(r, p);
    else
        history_complain(r->in, "it is not of the form MEASUREMENT,TAG=TEXT FIELD=VALUE TIME");
}

bool
history_read_influx(struct history_input *in, struct str head)
{
    struct reader r = {
        in,
        .parser = {.unit_ns = 1, .dropped_tags = in->dropped_tags, .key.database = in->database}};
    if (!is_line_protocol(head, in->database.n > 0))
        return false;
    in->spool.keeps_last = true;
    for (struct str line;
         r.origins.mixed.first == 0 && history_next_line(in, ends_in_string, &line);)
        read_line(&r, line);
    if (in->database.n > 0 && in->failure == ERR_OK)
        review_database(&r);
    review_origins(&r);
    if (r.lost_count > 0)
        history_warn(
            in,
            "left out %llu value%s, as in line %llu: a value must be a number, or a text of at "
            "most %d bytes in UTF-8. To keep longer texts, add --database NAME",
            (unsigned long long)r.lost_count, history_plural(r.lost_count),
            (unsigned long long)r.lost_line, READING_TEXT_BYTES_MAX);
    if (r.blank_count > 0)
        history_note(in, "left out: %llu text%s with only a date or null, which --database keeps",
                     (unsigned long long)r.blank_count, history_plural(r.blank_count));
    if (r.internal_count > 0)
        history_note(in, "left out: %llu line%s of _internal, InfluxDB's figures about itself",
                     (unsigned long long)r.internal_count, history_plural(r.internal_count));
    buf_fini(&r.database);
    buf_fini(&r.policy);
    buf_fini(&r.taken_database);
    buf_fini(&r.topic);
    buf_fini(&r.name);
    buf_fini(&r.plain);
    origins_fini(&r.origins);
    origins_fini(&r.text_origins);
    line_parser_fini(&r.parser);
    return true;
}
