#include "cli/history/history_input.h"

#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/cli.h"
#include "cli/history/units.h"
#include "cli/print/plain.h"
#include "cli/stop.h"
#include "codec/base64.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "history/decode/body_fields.h"
#include "history/decode/influx_topic.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>

enum {
    HEAD_BYTES       = 64 << 10, /* the part of a file from which its kind is judged */
    JOINED_BYTES_MAX = 2 << 20,
    COMPLAINTS_MAX   = 10,
    WARNINGS_MAX     = 1000,
    MESSAGE_BYTES    = 2000,
    NOTES_BYTES_MAX  = 1 << 20,
    SIMILAR_FACTOR   = 10, /* between numbers that have one unit; a prefix makes 1000 */
};

#define BARE_NUMBERS_ADVICE                                                                        \
    "has numbers in %.*s, and others without a unit: give their unit with --unit, or export the "  \
    "numbers unformatted"

/* ---- messages ---- */

/* A message may quote the file, whose bytes must not control the terminal. */
static void
print_plain(struct history_input *in, const char *prefix, const char *text)
{
    struct buf line = {0};
    plain_add(&line, str_of(text), PLAIN_LINE);
    progress_clear(&in->progress);
    fprintf(stderr, "hearsay import: %s%.*s\n", prefix, STR_ARG(buf_str(&line)));
    buf_fini(&line);
}

void
history_complain(struct history_input *in, const char *why)
{
    char prefix[32];
    if (in->failure != ERR_OK || in->bad_line == in->line)
        return;
    in->bad_line = in->line;
    snprintf(prefix, sizeof prefix, "line %llu: ", (unsigned long long)in->line);
    if (in->bad_count++ < COMPLAINTS_MAX)
        print_plain(in, prefix, why);
}

void
history_refuse(struct history_input *in, const char *format, ...)
{
    char    text[MESSAGE_BYTES];
    va_list args;
    if (in->failure != ERR_OK)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    print_plain(in, "nothing was imported: ", text);
    in->failure = ERR_INVALID;
}

void
history_note(struct history_input *in, const char *format, ...)
{
    char    text[MESSAGE_BYTES];
    va_list args;
    if (in->notes.n > NOTES_BYTES_MAX)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    plain_add(&in->notes, str_of(text), PLAIN_LINE);
    buf_sayf(&in->notes, "\n%s",
             in->notes.n >= NOTES_BYTES_MAX ? "(further notes are not shown)\n" : "");
}

void
history_warn(struct history_input *in, const char *format, ...)
{
    char    text[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (++in->warning_count > WARNINGS_MAX)
        return;
    buf_sayf(&in->warnings, "hearsay import: warning: ");
    plain_add(&in->warnings, str_of(text), PLAIN_LINE);
    buf_sayf(&in->warnings, "\n");
}

void
history_begin_step(struct history_input *in)
{
    in->progress.begun_ms = cli_now_ms();
}

/* ---- lines ---- */

static bool
read_line(struct history_input *in, struct str *line)
{
    enum err e = ERR_MORE;
    while ((e == ERR_MORE || e == ERR_LIMIT) && stop_signal() == 0 && in->failure == ERR_OK) {
        e = lines_next(&in->lines, LINES_WAIT, line);
        in->line += e == ERR_OK || e == ERR_LIMIT;
        if (e == ERR_LIMIT)
            history_complain(in, "it is longer than the limit of 16 MiB");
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

bool
history_has_all_names(const struct history_input *in)
{
    const struct option_value *given = in->layout.name_columns;
    for (unsigned i = 0; given && i < given->count; i++)
        if (strcmp(given->text[i], "none") == 0)
            return true;
    return false;
}

bool
history_knows_level(const struct history_input *in, struct str name)
{
    return map_get(&in->levels, hash64(name)) != NULL;
}

bool
history_knows_field(const struct history_input *in, struct str topic, struct str name)
{
    return map_get(&in->paths, hash_name(topic, name.n > 0 ? name : STR("value"))) != NULL;
}

/* Returns true if the topic is one level below --topic.  Without that option, a name would be the
 * whole topic. */
static bool
note_levels(struct history_input *in, struct str topic)
{
    bool is_below = in->topic.n > 0 && topic.n > in->topic.n && str_starts(topic, in->topic) &&
                    topic.p[in->topic.n] == '/';
    struct str rest        = is_below           ? str_cut(topic, in->topic.n + 1, topic.n)
                             : in->topic.n == 0 ? topic
                                                : STR("");
    bool       is_subtopic = is_below && str_index(rest, '/') == rest.n;
    while (rest.n > 0) {
        const struct str level = str_cut(rest, 0, is_below ? str_index(rest, '/') : rest.n);
        if (!history_knows_level(in, level))
            map_add(&in->levels, hash64(level), in);
        rest = str_cut(rest, level.n + 1, rest.n);
    }
    return is_subtopic;
}

static void
note_path(struct history_input *in, struct str topic, struct str field)
{
    uint8_t          room[FIELD_PATH_BYTES_MAX];
    const struct str names[] = {body_field_flatten(field, room), field};
    for (size_t i = 0; i < 2; i++) {
        if (history_knows_field(in, topic, names[i]))
            continue;
        struct str *copy = mem_new(sizeof *copy + field.n);
        uint8_t    *text = (uint8_t *)(copy + 1);
        *copy            = str_copy(&text, field);
        map_add(&in->paths, hash_name(topic, names[i]), copy);
    }
}

void
history_note_series(struct history_input *in, struct str topic, struct str field)
{
    note_path(in, topic, field);
    if (note_levels(in, topic))
        note_path(in, HISTORY_ANY_SUBTOPIC, field);
}

struct str
history_find_path(struct history_input *in, struct str topic, struct str name, bool is_key)
{
    const struct str *known = map_get(&in->paths, hash_name(topic, name));
    if (known || str_eq(name, STR("value")))
        return known ? *known : STR("");
    if (!is_key)
        return name;
    buf_reset(&in->path);
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '.' || name.p[i] == '[' || name.p[i] == '\\')
            buf_sayf(&in->path, "\\");
        CHECK(buf_add(&in->path, str_cut(name, i, i + 1)) == ERR_OK);
    }
    return name.n > 0 ? buf_str(&in->path) : STR("");
}

/* ---- labels ---- */

void
history_refuse_many_labels(struct history_input *in)
{
    history_refuse(in,
                   "the series have more than %d names and units: give --name-column none, or "
                   "remove the retained messages below $imports",
                   LABELS_MAX);
}

struct label *
history_find_label(struct history_input *in, const struct spool_name *field, struct str title,
                   struct str text)
{
    const struct str topic = field->topic->text;
    struct label    *label = labels_find(&in->labels, topic, field->text, title);
    if (!label)
        history_refuse_many_labels(in);
    else if (label->source == LABEL_NONE ||
             (label->source == LABEL_FROM_BROKER && !history_knows_field(in, topic, field->text)))
        labels_set(&in->labels, label, text);
    return label;
}

/* Beside "1.9 kW", a bare 950 may be W, but a bare 1.8 is not.  In "1.9 K", the K may mean
 * thousands. */
static void
settle_bare_numbers(struct history_input *in, const struct spool_name *field)
{
    struct spool_series *x = field->series;
    if (x->bare_max == 0 || (x->unit.factor == 1 && !str_eq(x->unit.name, STR("K"))))
        return;
    if (x->bare_max > SIMILAR_FACTOR * x->unit_max || x->unit_max > SIMILAR_FACTOR * x->bare_max)
        history_refuse(in, "%.*s#%.*s " BARE_NUMBERS_ADVICE, STR_ARG(field->topic->text),
                       STR_ARG(field->text), STR_ARG(x->unit.name));
    history_warn(in,
                 "%.*s#%.*s has numbers without a unit, which are taken to be in %.*s like the "
                 "others; --unit names another unit",
                 STR_ARG(field->topic->text), STR_ARG(field->text), STR_ARG(x->unit.name));
    x->bare_factor          = x->unit.factor;
    in->spool.needs_recount = true;
}

/* ---- readings ---- */

bool
history_accepts(struct history_input *in, struct str topic, int64_t ms)
{
    const char *why = client_topic_problem(topic);
    if (!why && influx_topic_has_prefix(topic)) /* a forecast lies in the future */
        return true;
    if (!why && ms > in->now_ms + READING_AHEAD_MS) {
        why = "its time lies in the future";
        in->future_count += in->bad_line != in->line;
        in->next_day_count += in->bad_line != in->line && ms < in->now_ms + DAY_MS;
    }
    if (why)
        history_complain(in, why);
    in->reserved_count += !why && topic.p[0] == '$';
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
history_add_measured(struct history_input *in, const struct spooled *item, const struct unit *unit)
{
    const struct reading      *r           = &item->reading;
    const struct spool_series *other       = NULL;
    const uint64_t             added_count = in->spool.added_count;
    struct spooled             own         = *item;
    own.source                             = in->source;
    if (unit && fabs(r->number * unit->factor) > 1e100)
        history_complain(in, "a number is larger than 1e100");
    else if (r->field.n <= FIELD_PATH_BYTES_MAX && utf8_is_valid(r->field))
        other = spool_add(&in->spool, &own, unit);
    else if (r->kind != READING_END)
        history_complain(in, "the name of a field is longer than 256 bytes, or is not UTF-8");
    if (in->name_cells.n > 0 && reading_is_number(r) && in->spool.added_count > added_count)
        name_changes_note(in, in->spool.latest, time_index(item->time_ns, NS_PER_MS),
                          reading_number(r));
    if (other && unit && !str_eq(unit->base, other->unit.base))
        history_refuse(in,
                       "line %llu: %.*s#%.*s has numbers in %.*s and in %.*s: tell them apart with "
                       "--name-column, or choose other columns with --column",
                       (unsigned long long)in->line, STR_ARG(item->topic), STR_ARG(r->field),
                       STR_ARG(other->unit.name), STR_ARG(unit->name));
    else if (other)
        history_refuse(in, "line %llu: %.*s#%.*s " BARE_NUMBERS_ADVICE,
                       (unsigned long long)in->line, STR_ARG(item->topic), STR_ARG(r->field),
                       STR_ARG(other->unit.name));
}

void
history_add_reading(struct history_input *in, struct str topic, int64_t time_ns, struct reading r)
{
    history_add_measured(in, &(struct spooled){topic, time_ns, .reading = r}, NULL);
}

/* As in the broker, the first of two fields with one path counts. */
void
history_add_message(struct history_input *in, const struct entry *e, struct str id)
{
    const uint64_t reserved_count = in->reserved_count;
    if (!history_accepts(in, e->topic, e->wall.ms) || !span_has(SPAN_ALL, e->wall.ms)) {
        in->reserved_message_count += in->reserved_count - reserved_count;
        return;
    }
    const struct sample s = decode_message(&in->decoder, e, &in->rule);
    if (!s.is_point && influx_topic_has_prefix(e->topic)) {
        history_complain(in, "the point lacks its own time: use 'hearsay export --history'");
        return;
    }
    const uint32_t row_source = in->source;
    if (mark_parse(id, &(struct mark){0}))
        in->source = (uint32_t)(hash64(id) * 31 + hash64(e->body)) | 1;
    for (uint32_t i = 0; i < s.count; i++) {
        const struct reading *first = s.reading;
        while (!str_eq(first->field, s.reading[i].field))
            first++;
        if (first == &s.reading[i])
            history_add_reading(in, e->topic, spool_time_ns(s.ms) + s.ns, *first);
    }
    in->source = row_source;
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
    static const char *const names[] = {"measured", "bridge-time", "time-ns"};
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
    const struct str id            = read_text(json_given(&m, STR("id")), &room);
    read_time_headers(json_given(&m, STR("meta")), headers);
    e.headers = buf_str(headers);
    if (!reading_parse_time(read_text(json_given(&m, STR("time")), &room), &e.wall.ms))
        history_complain(in, "it has no time such as \"2026-01-02T03:04:05Z\"");
    else if (coded ? e.body.n > 0 : !json_member(&m, STR("body")))
        history_complain(in, "it needs either \"body\" or \"body_base64\"");
    else if (coded && base64_decode(coded->raw, room, &e.body) != ERR_OK)
        history_complain(in, "its body_base64 is not base64");
    else
        history_add_message(in, &e, id);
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
    const struct str line = str_cut(head, 0, str_index(head, '\n'));
    if ((str_starts(line, STR("{")) && str_holds(line, STR("\"series\":[")) &&
         !str_holds(line, STR("\"body"))) ||
        (str_starts(line, STR("TIME ")) && str_holds(line, STR(" MEAN "))))
        return HISTORY_FIGURES_ADVICE;
    return NULL;
}

static void
check_repeats(struct history_input *in, const struct spool_name *field)
{
    if (repeats_show_several_things(*field->series->repeats) && !history_has_all_names(in) &&
        !influx_topic_has_prefix(field->topic->text) &&
        !word_find(HISTORY_COUNTER_TITLES, field->text))
        history_refuse(in,
                       "%.*s#%.*s alternates between different levels in rows with the same time. "
                       "If these are different things, give --name-column, or divide the file; if "
                       "a column has the rest of the time, give --time-column for each part; if "
                       "they are one thing, give --name-column none",
                       STR_ARG(field->topic->text), STR_ARG(field->text));
}

/* Only the sorted readings show the copies, and whether a series returns to a time (spool.h). */
static void
check_sorted_readings(struct history_input *in)
{
    struct spool *s           = &in->spool;
    const bool    counts_both = history_has_all_names(in);
    char          time[WALL_TEXT_BYTES];
    history_begin_step(in);
    spool_recount(s);
    for (struct spooled item;
         (counts_both || s->conflict.topic.n == 0) && stop_signal() == 0 && spool_next(s, &item);)
        progress_share(&in->progress, "checking", s->read_count, s->added_count);
    wall_text((struct wall){time_index(s->conflict.time_ns, NS_PER_MS)}, time);
    if (s->conflict.topic.n > 0 && counts_both)
        history_note(in,
                     "warning: two parts of the file have different values, as for %.*s#%.*s at "
                     "%s; both count",
                     STR_ARG(s->conflict.topic), STR_ARG(s->conflict.reading.field), time);
    else if (s->conflict.topic.n > 0)
        history_refuse(in,
                       "two parts of the file have different values for %.*s#%.*s at %s. If these "
                       "are two things, give --name-column, or divide the file; if the clocks were "
                       "changed, give --tz; if downloads overlap, import them one by one; to count "
                       "both, give --name-column none",
                       STR_ARG(s->conflict.topic), STR_ARG(s->conflict.reading.field), time);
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
    if (advise(head))
        history_refuse(in, "%s", advise(head));
    else if (in->database.n > 0) {
        if (in->layout.is_given || !history_read_influx(in, head))
            history_refuse(in, "--database takes only line protocol with times, as influx_inspect "
                               "or influx_export.py writes it (docs/guides/GRAFANA.md)");
    } else if (in->layout.is_given) {
        if ((in->layout.is_for_tables || !history_read_influx(in, head)) &&
            !history_read_table(in, head))
            history_refuse(in, "it is not a table within " HISTORY_HEAD_LIMIT
                               ", so leave out the options for tables");
    } else if (text_clean_value(head).n == 0 || str_starts(text_clean_value(head), STR("{")))
        read_objects(in);
    else if (!history_read_influx(in, head) && !history_read_table(in, head))
        history_refuse(
            in,
            "it is neither the output of 'hearsay export' or 'hearsay export --history', nor a "
            "table with a column of times in " HISTORY_HEAD_LIMIT ", nor InfluxDB's line protocol");
    if (in->failure == ERR_OK)
        name_changes_judge(in);
    for (size_t i = 0; in->failure == ERR_OK && i < in->spool.names.count; i++) {
        const struct spool_name *field = in->spool.name[i];
        if (!field->series)
            continue;
        settle_bare_numbers(in, field);
        units_settle_constant(in, field);
        if (field->series->repeats)
            check_repeats(in, field);
    }
    if (in->failure == ERR_OK &&
        (in->spool.needs_recount || (in->spool.checks_returns && in->spool.may_return)))
        check_sorted_readings(in);
    if (in->reserved_count > 0)
        history_note(in, "left out: %llu entr%s of topics below $, which have no statistics",
                     (unsigned long long)in->reserved_count, in->reserved_count == 1 ? "y" : "ies");
    return in->failure == ERR_OK;
}

void
history_input_fini(struct history_input *in)
{
    size_t at = 0;
    for (void *path; (path = map_next(&in->paths, &at));)
        mem_free(path);
    map_fini(&in->paths);
    map_fini(&in->levels);
    labels_fini(&in->labels);
    aliases_fini(&in->aliases);
    buf_fini(&in->name_cells);
    name_changes_fini(&in->name_changes);
    buf_fini(&in->notes);
    buf_fini(&in->warnings);
    spool_close(&in->spool);
    decoder_fini(&in->decoder);
    lines_fini(&in->lines);
    buf_fini(&in->joined);
    buf_fini(&in->path);
}
