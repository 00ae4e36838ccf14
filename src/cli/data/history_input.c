#include "cli/data/history_input.h"

#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/stop.h"
#include "codec/base64.h"
#include "codec/json.h"
#include "core/topics/filter.h"

#include <errno.h>
#include <stdio.h>

enum {
    HEAD_BYTES       = 64 << 10, /* the part of a file from which its kind is judged */
    JOINED_BYTES_MAX = 2 << 20,
    COMPLAINTS_MAX   = 10,
};

/* ---- lines ---- */

void
history_complain(struct history_input *in, const char *why)
{
    progress_clear(&in->progress);
    if (in->bad_count++ < COMPLAINTS_MAX)
        fprintf(stderr, "hearsay import: line %llu: %s\n", (unsigned long long)in->line, why);
}

static bool
read_line(struct history_input *in, struct str *line)
{
    enum err e = ERR_MORE;
    while ((e == ERR_MORE || e == ERR_LIMIT) && stop_signal() == 0 && in->failure == ERR_OK) {
        e = lines_next(&in->lines, LINES_WAIT, line);
        in->line += e == ERR_OK || e == ERR_LIMIT;
        if (e == ERR_LIMIT)
            history_complain(in, "it is too long");
    }
    if (e == ERR_IO) {
        fprintf(stderr, "hearsay import: cannot read the file: %s\n", strerror(errno));
        in->failure = e;
    }
    if (e != ERR_OK)
        return false;
    in->bytes += line->n + 1;
    if (in->line == 1)
        (void)text_skip_bom(line);
    if (in->spool.has_failed)
        in->failure = ERR_FULL;
    if (in->total_bytes > 0)
        progress_share(&in->progress, "reading", in->bytes, in->total_bytes);
    else
        progress_show(&in->progress, in->line, "lines/s", "reading: %llu lines",
                      (unsigned long long)in->line);
    return true;
}

/* A stray quote costs the lines up to the limit, which is reported. */
bool
history_next_line(struct history_input *in, bool (*is_unfinished)(struct str text),
                  struct str           *text)
{
    if (!read_line(in, text))
        return false;
    if (!is_unfinished || !is_unfinished(*text))
        return true;
    buf_reset(&in->joined);
    CHECK(buf_add(&in->joined, *text) == ERR_OK);
    for (struct str line; in->joined.n < JOINED_BYTES_MAX && read_line(in, &line);) {
        buf_sayf(&in->joined, "\n");
        CHECK(buf_add(&in->joined, line) == ERR_OK);
        if (str_index(line, '"') < line.n && !is_unfinished(buf_str(&in->joined)))
            break;
    }
    *text = buf_str(&in->joined);
    return true;
}

/* ---- names ---- */

static uint64_t
hash_name(struct str topic, struct str name)
{
    return hash64(topic) * 31 + hash64(name);
}

void
history_note_series(struct history_input *in, struct str topic, struct str field)
{
    buf_reset(&in->path);
    for (size_t i = 0; i < field.n; i++) {
        bool is_escaped = field.p[i] == '\\' && i + 1 < field.n;
        i += is_escaped;
        if (is_escaped || (field.p[i] != ']' && (field.p[i] != '[' || i > 0)))
            buf_sayf(&in->path, "%c",
                     !is_escaped && (field.p[i] == '.' || field.p[i] == '[') ? '_' : field.p[i]);
    }
    uint64_t hash = hash_name(topic, field.n > 0 ? buf_str(&in->path) : STR("value"));
    if (map_get(&in->paths, hash))
        return;
    struct str *copy = mem_new(sizeof *copy + field.n);
    uint8_t    *text = (uint8_t *)(copy + 1);
    *copy            = str_copy(&text, field);
    map_add(&in->paths, hash, copy);
}

struct str
history_find_path(struct history_input *in, struct str topic, struct str name, bool is_key)
{
    const struct str *known = map_get(&in->paths, hash_name(topic, name));
    if (known || str_eq(name, STR("value")))
        return known ? *known : STR("");
    buf_reset(&in->path);
    for (size_t i = 0; i < name.n; i++) {
        if (is_key && (name.p[i] == '.' || name.p[i] == '[' || name.p[i] == '\\'))
            buf_sayf(&in->path, "\\");
        CHECK(buf_add(&in->path, str_cut(name, i, i + 1)) == ERR_OK);
    }
    return name.n > 0 ? buf_str(&in->path) : STR("");
}

/* ---- readings ---- */

bool
history_accepts(struct history_input *in, struct str topic, int64_t ms)
{
    const char *why = client_topic_problem(topic);
    if (!why && ms > in->now_ms + READING_AHEAD_MS)
        why = "its time lies in the future";
    if (why)
        history_complain(in, why);
    return !why && topic.p[0] != '$';
}

int64_t
history_time_ns(int64_t ms, struct str text)
{
    int64_t  ns = spool_time_ns(ms);
    uint64_t whole;
    if (str_to_u64(text, &whole))
        return whole / NS_PER_MS == (uint64_t)ms ? (int64_t)whole : ns;
    text         = str_cut(text, str_index(text, ':'), text.n);
    text         = str_cut(text, str_index(text, '.') + 1, text.n);
    int64_t unit = 100 * NS_PER_MS;
    for (size_t i = 0; i < text.n && text.p[i] >= '0' && text.p[i] <= '9'; i++, unit /= 10)
        ns += unit < NS_PER_MS ? (text.p[i] - '0') * unit : 0;
    return ns;
}

void
history_add_reading(struct history_input *in, struct str topic, int64_t time_ns, struct reading r)
{
    if (r.field.n <= FIELD_PATH_BYTES_MAX && utf8_is_valid(r.field))
        spool_add(&in->spool, &(struct spooled){topic, time_ns, r});
    else if (reading_is_number(&r))
        history_complain(in, "the name of a field is longer than 256 bytes, or is not UTF-8");
}

/* As in the broker, the first of two fields with one path counts. */
void
history_add_message(struct history_input *in, const struct entry *e)
{
    if (!history_accepts(in, e->topic, e->wall.ms) || !span_has(SPAN_ALL, e->wall.ms))
        return;
    const struct sample s = decode_message(&in->decoder, e, &in->rule);
    for (uint32_t i = 0; i < s.count; i++) {
        const struct reading *first = s.reading;
        while (!str_eq(first->field, s.reading[i].field))
            first++;
        if (first == &s.reading[i])
            history_add_reading(in, e->topic, spool_time_ns(s.ms), *first);
    }
}

/* ---- the lines of an export ---- */

/* `*room` has space for the raw texts of all members of the line. */
static struct str
read_text(const struct json_value *value, uint8_t **room)
{
    struct str text = value ? value->raw : STR("");
    if (value && json_text(value, *room, &text))
        *room += value->raw.n;
    return text;
}

static void
read_time_headers(const struct json_value *meta, struct buf *headers)
{
    static const char *const names[] = {"measured", "bridge-time"};
    struct json_members      members;
    const char              *why;
    buf_reset(headers);
    if (!meta || meta->kind != JSON_KIND_OBJECT || json_parse(meta->raw, &members, &why) != ERR_OK)
        return;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const struct json_value *time = json_member(&members, str_of(names[i]));
        if (time)
            buf_sayf(headers, "meta-%s: %.*s\n", names[i], STR_ARG(time->raw));
    }
}

static void
read_object(struct history_input *in, struct str line, uint8_t *room, struct buf *headers)
{
    struct json_members m;
    struct entry        e = {0};
    const char         *why;
    if (json_parse(line, &m, &why) != ERR_OK) {
        history_complain(in, why);
        return;
    }
    const struct json_value *coded = json_given(&m, STR("body_base64"));
    e.topic                        = read_text(json_given(&m, STR("topic")), &room);
    e.body                         = read_text(json_given(&m, STR("body")), &room);
    read_time_headers(json_given(&m, STR("meta")), headers);
    e.headers = buf_str(headers);
    if (!reading_parse_time(read_text(json_given(&m, STR("time")), &room), &e.wall.ms))
        history_complain(in, "it has no time such as \"2026-01-02T03:04:05Z\"");
    else if (!coded == !json_given(&m, STR("body")))
        history_complain(in, "it needs either \"body\" or \"body_base64\"");
    else if (coded && base64_decode(coded->raw, room, &e.body) != ERR_OK)
        history_complain(in, "its body_base64 is not base64");
    else
        history_add_message(in, &e);
}

static void
read_objects(struct history_input *in)
{
    struct buf room = {0}, headers = {0};
    for (struct str line; history_next_line(in, NULL, &line);) {
        if (text_clean_value(line).n == 0 || str_starts(line, STR("{\"gap\":")))
            continue;
        buf_reserve(&room, line.n);
        read_object(in, line, room.p, &headers);
    }
    buf_fini(&room);
    buf_fini(&headers);
}

/* ---- the kind of the input ---- */

static const char *
advise(struct str head)
{
    if (str_starts(head, STR("\x1f\x8b")))
        return "it is compressed: zcat FILE | hearsay import --history";
    if (str_starts(head, STR("PK\3\4")))
        return "it is a workbook or a ZIP archive: save the table as \"CSV UTF-8\"";
    if (str_starts(head, STR("SQLite format 3")))
        return "it is an SQLite file: 'hearsay restore' puts a backup back";
    return "it is neither the output of 'hearsay export', nor a table with a column of times, nor "
           "InfluxDB's line protocol";
}

bool
history_read(struct history_input *in)
{
    struct str head = STR("");
    if (lines_peek(&in->lines, HEAD_BYTES, &head) == ERR_IO) {
        fprintf(stderr, "hearsay import: cannot read the file: %s\n", strerror(errno));
        return false;
    }
    (void)text_skip_bom(&head);
    if (text_clean_value(head).n == 0 || str_starts(text_clean_value(head), STR("{")))
        read_objects(in);
    else if (!history_read_influx(in, head) && !history_read_table(in, head))
        fprintf(stderr, "hearsay import: %s\n", advise(head));
    return in->line > 0 || head.n == 0;
}

void
history_input_fini(struct history_input *in)
{
    size_t at = 0;
    for (void *path; (path = map_next(&in->paths, &at));)
        mem_free(path);
    map_fini(&in->paths);
    spool_close(&in->spool);
    decoder_fini(&in->decoder);
    lines_fini(&in->lines);
    buf_fini(&in->joined);
    buf_fini(&in->path);
}
