#include "cli/history/import_history.h"

#include "base/blob.h"
#include "base/mem.h"
#include "cli/history/arrival.h"
#include "cli/history/broker_readings.h"
#include "cli/history/import_report.h"
#include "cli/history/overlap.h"
#include "cli/history/point_pages.h"
#include "cli/history/table.h"
#include "cli/history/history_list.h"
#include "cli/history/units.h"
#include "cli/stop.h"
#include "cli/cli.h"
#include "client/handle.h"
#include "core/topics/filter.h"
#include "core/types/types_text.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "history/decode/line_protocol.h"
#include "io/zone.h"
#include "history/store/pages.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "import"
#define KEPT_MS (UINT64_C(36500) * DAY_MS)

enum {
    PAGE_BYTES      = 256 << 10,
    PAGE_BYTES_MIN  = 256,
    CONNECT_MS      = 3000,
    ANSWER_MS_MIN   = 60000,
    COMMIT_READINGS = 500000,
    BUSY_US         = 500000,
    CHECKED_STEPS   = 200,
};

/* ---- the broker's series ---- */

static void
note_series(void *ctx, struct str object)
{
    struct buf  topic = {0}, field = {0};
    struct view series;
    if (view_open(&series, object))
        history_note_series(ctx, view_text(&series, "topic", &topic),
                            view_text(&series, "field", &field));
    buf_fini(&topic);
    buf_fini(&field);
}

/* Returns true if the broker has several readings in one of the first steps of the file's series.
 */
static bool
has_finer_readings(struct hearsay *h, const struct spool_name *field, int64_t step_ms)
{
    const int64_t since_ms = time_index(field->series->first_ns, NS_PER_MS);
    const int64_t last_ms  = time_index(field->series->last_ns, NS_PER_MS);
    const int64_t until_ms = time_min(last_ms, since_ms + CHECKED_STEPS * step_ms) + step_ms;
    char          path[sizeof "/series/" + TOPIC_BYTES_MAX], name[FIELD_PATH_BYTES_MAX + 1];
    char          since[32], until[32], step[32];
    snprintf(path, sizeof path, "/series/%.*s", STR_ARG(field->topic->text));
    snprintf(name, sizeof name, "%.*s", STR_ARG(field->text));
    snprintf(since, sizeof since, "%lld", (long long)since_ms);
    snprintf(until, sizeof until, "%lld", (long long)until_ms);
    snprintf(step, sizeof step, "%lldms", (long long)step_ms);
    const struct hearsay_pair param[] = {
        {"since", since}, {"until", until}, {"step", step}, {"field", name}};
    const char       *body;
    size_t            bytes;
    struct view       view;
    struct json_value item;
    if (hearsay_get(h, path, param, 3 + (field->text.n > 0), &body, &bytes) != HEARSAY_OK ||
        !view_open(&view, (struct str){(const uint8_t *)body, bytes}))
        return false;
    struct str rest = view_items(view_get(&view, "series"));
    if (!view_next(&rest, &item) || !view_open(&view, item.raw))
        return false;
    for (rest = view_items(view_get(&view, "points")); view_next(&rest, &item);)
        if (view_open(&view, item.raw) && view_count(&view, "count") > 1)
            return true;
    return false;
}

/* A table of means or sums must not join the readings that it was computed from. */
static bool
check_chart(struct history_input *in, struct hearsay *h)
{
    for (size_t i = 0; in->chart_step_ms > 0 && in->failure == ERR_OK && i < in->spool.names.count;
         i++) {
        const struct spool_name *field = in->spool.name[i];
        if (field->series && history_knows_field(in, field->topic->text, field->text) &&
            has_finer_readings(h, field, in->chart_step_ms))
            history_refuse(in, HISTORY_CHART_ADVICE);
    }
    return in->failure == ERR_OK;
}

/* ---- sending ---- */

struct sender {
    struct history_input *in;
    struct hearsay       *h;
    const char           *route;
    size_t                page_bytes;
    enum hearsay_status   status; /* of the last request */
    uint64_t              rows, changed, bare;
    struct arrival        arrival;
    /* The id of the import (history/server/import_records.h).  The broker may choose another. */
    char import[MARK_TEXT_BYTES];
    bool is_recorded, is_last, has_replaced_rows;
    /* The ids of the messages that a broker without such records has stored, each with a comma. */
    struct buf ids;
};

/* The hash tells a repeat of the same file. */
static void
propose_id(struct sender *s)
{
    const struct spool *spool = &s->in->spool;
    uint64_t            hash  = s->in->line;
    struct buf          text  = {0};
    for (size_t i = 0; i < spool->names.count; i++) {
        const struct spool_series *x = spool->name[i]->series;
        buf_reset(&text);
        buf_sayf(&text, "%llu %.*s", (unsigned long long)hash, STR_ARG(spool->name[i]->text));
        if (x)
            buf_sayf(&text, " %lld %lld %a %a", (long long)x->first_ns, (long long)x->last_ns,
                     x->min, x->max);
        hash = hash64(buf_str(&text));
    }
    (void)mark_text((struct mark){hash >> 33 << 32 | (uint32_t)entropy_u64() | 1, 1}, s->import);
    buf_fini(&text);
}

static void
note_ids(struct sender *s, const struct view *answer)
{
    const struct json_value *import      = view_get(answer, "import"),
                            *is_undoable = view_get(answer, "undoable");
    struct mark id;
    if (import && mark_parse(import->raw, &id)) {
        (void)mark_text(id, s->import);
        s->is_recorded = true;
        s->has_replaced_rows |= is_undoable && is_undoable->kind == JSON_KIND_FALSE;
        return;
    }
    struct str ids = view_get(answer, "ids") ? view_items(view_get(answer, "ids")) : STR("");
    for (struct json_value item; view_next(&ids, &item);)
        if (mark_parse(item.raw, &id))
            buf_sayf(&s->ids, "%.*s,", STR_ARG(item.raw));
}

/* The broker is busy while its statistics catch up with the log. */
static bool
send_page(void *ctx, struct str page, uint64_t read_count)
{
    struct sender            *s       = ctx;
    const struct hearsay_pair param[] = {{"import", s->import}, {"last", s->is_last ? "1" : "0"}};
    const struct request_call request = {.method      = "POST",
                                         .path        = s->route,
                                         .param       = param,
                                         .param_count = 2,
                                         .type        = "application/octet-stream",
                                         .body        = page};
    const char               *body;
    size_t                    bytes;
    struct view               answer;
    while ((s->status = handle_call(s->h, &request, &body, &bytes)) != HEARSAY_OK &&
           hearsay_http_status(s->h) == 503 && cli_has_code(s->h, "too_many") &&
           stop_signal() == 0) {
        progress_show(&s->in->progress, s->rows, "rows/s",
                      "waiting for the broker's statistics to catch up");
        thread_sleep_us(BUSY_US);
    }
    if (s->status == HEARSAY_OK && view_open(&answer, (struct str){(const uint8_t *)body, bytes})) {
        const struct json_value *texts      = view_get(&answer, "keeps_texts"),
                                *kept_since = view_get(&answer, "kept_since_ms");
        struct arrival *a                   = &s->arrival;
        a->keeps_texts = s->in->database.n > 0 || (texts && str_eq(texts->raw, STR("true")));
        a->has_reasons |= kept_since && line_parse_integer(kept_since->raw, &a->kept_from_ms);
        a->refused_count += view_count(&answer, "refused");
        a->excluded_count += view_count(&answer, "excluded");
        s->rows += view_count(&answer, "rows");
        s->changed += view_count(&answer, "changed");
        s->bare += view_count(&answer, "bare");
        note_ids(s, &answer);
    }
    progress_share(&s->in->progress, "sending", read_count, s->in->spool.added_count);
    return s->status == HEARSAY_OK && stop_signal() == 0;
}

/* A page has to fit into the broker's max-message.  Returns true if the sending is to begin again
 * with smaller pages. */
static bool
shrink_pages(struct sender *s)
{
    if (s->status == HEARSAY_OK || hearsay_http_status(s->h) != 413 ||
        s->page_bytes <= PAGE_BYTES_MIN)
        return false;
    s->page_bytes /= 4;
    s->rows = s->bare = s->arrival.refused_count = s->arrival.excluded_count = 0;
    return true;
}

/* ---- rows for version 0.3.0 ---- */

static enum err
sum_up(struct spool *spool, struct statistics *sums)
{
    const struct clocks   now   = clocks_now();
    struct reading_rules *rules = reading_rules_new(NULL, 0);
    struct spooled        item;
    statistics_configure(sums, &(struct statistics_settings){.keep_ms = KEPT_MS, .rules = rules},
                         &now);
    blob_drop(rules);
    spool_rewind(spool);
    enum err e = statistics_commit(sums);
    for (uint64_t i = 1; e == ERR_OK && stop_signal() == 0 && spool_next(spool, &item); i++) {
        if (reading_is_number(&item.reading))
            statistics_count_value(sums, item.topic, item.reading.field,
                                   time_index(item.time_ns, NS_PER_MS),
                                   reading_number(&item.reading));
        if (i % COMMIT_READINGS == 0)
            e = statistics_commit(sums);
    }
    return spool->has_failed ? ERR_FULL : e == ERR_OK ? statistics_commit(sums) : e;
}

/* Returns false if the temporary statistics cannot be written. */
static bool
send_rows(struct sender *s, const char *temp)
{
    char               folder[PATH_MAX], path[sizeof folder + sizeof "/" STATISTICS_FILE];
    struct statistics *sums = NULL;
    struct buf         page = {0};
    snprintf(folder, sizeof folder, "%s/hearsay-import.XXXXXX", temp);
    if (!mkdtemp(folder))
        return false;
    snprintf(path, sizeof path, "%s/" STATISTICS_FILE, folder);
    enum err e = statistics_open(&sums, path, STR(NAME), NULL, &page);
    if (e == ERR_OK)
        e = sum_up(&s->in->spool, sums);
    s->route  = "/series";
    s->status = HEARSAY_OK;
    for (struct page_place place = {0};
         e == ERR_OK && place.part != PAGES_END && stop_signal() == 0;) {
        buf_reset(&page);
        e = statistics_write_page(sums, SPAN_ALL, &place, s->page_bytes, &page);
        if (e != ERR_OK || page.n == 0 || send_page(s, buf_str(&page), s->in->spool.read_count))
            continue;
        if (!shrink_pages(s))
            break;
        place = (struct page_place){0};
    }
    buf_fini(&page);
    statistics_close(sums);
    unlink(path);
    rmdir(folder);
    return e == ERR_OK;
}

/* ---- the command ---- */

/* Returns NULL unless the option is on the command line.  A variable such as HEARSAY_TZ is meant
 * for other commands, and must not move the readings. */
static const struct option_value *
find_typed(const struct options *o, const char *name)
{
    return options_value(o, name)->flags > 0 ? options_value(o, name) : NULL;
}

static const char *
find_typed_text(const struct options *o, const char *name)
{
    return find_typed(o, name) ? options_text(o, name) : NULL;
}

static bool
is_dry_run(const struct options *o)
{
    return find_typed(o, "dry-run") && options_flag(o, "dry-run");
}

const char *
import_history_table_option(const struct options *o)
{
    static const char *const names[] = {"time-column", "time-format", "tz",   "decimal",
                                        "column",      "name-column", "unit", "header"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (find_typed(o, names[i]))
            return names[i];
    return NULL;
}

/* Compares the file with the broker's readings.  Returns false if nothing is to be imported. */
static bool
check_broker(struct history_input *in, const struct options *o, struct hearsay *h)
{
    const bool fills_gaps = find_typed(o, "fill-gaps") && options_flag(o, "fill-gaps");
    if (in->is_offline && !fills_gaps)
        return true;
    broker_readings_flush(h);
    if (overlap_list_series(&in->spool, h, o, &in->listed_count) != EXIT_OK ||
        (!fills_gaps && !check_chart(in, h)))
        return false;
    overlap_check(in, h, fills_gaps);
    name_changes_judge_overlap(in, fills_gaps);
    return in->failure == ERR_OK;
}

/* --quiet hides the counts, but no loss. */
static void
report_counts(const struct history_input *in, const struct options *o, const struct sender *sum)
{
    const struct arrival *a          = &sum->arrival;
    const uint64_t        text_count = in->text_count - in->known_text_count;
    const bool            is_quiet   = options_flag(o, "quiet") || is_dry_run(o);
    /* Scripts match this line, so it has singular forms only at a terminal. */
    const bool is_terminal = isatty(STDERR_FILENO);
    if (!is_quiet)
        cli_sayf(
            o, "%llu line%s gave %llu series with %llu row%s, of which %llu %s new to the broker\n",
            (unsigned long long)in->line, is_terminal ? history_plural(in->line) : "s",
            (unsigned long long)in->spool.series_count, (unsigned long long)sum->rows,
            is_terminal ? history_plural(sum->rows) : "s", (unsigned long long)sum->changed,
            is_terminal && sum->changed == 1 ? "was" : "were");
    if (text_count > 0 && !(is_quiet && a->keeps_texts))
        cli_sayf(o, "the file also has %llu text%s%s\n", (unsigned long long)text_count,
                 history_plural(text_count),
                 !a->keeps_texts ? ", which a broker keeps only with the option readings"
                 : a->refused_count + in->spool.refused_count == 0 ? ", which the broker keeps, too"
                                                                   : "");
    if (a->refused_count > 0)
        cli_sayf(o,
                 "the broker left out %llu row%s older than the option statistics allows, or "
                 "excluded by a "
                 "[topic] section or a limit (%d series, %d fields for each topic)\n",
                 (unsigned long long)a->refused_count, history_plural(a->refused_count),
                 STATISTICS_SERIES_MAX, STATISTICS_FIELDS_MAX);
}

static int
report(struct history_input *in, const struct options *o, const struct sender *sum)
{
    const struct arrival *a = &sum->arrival;
    bool                  is_useless =
        in->line > 0 && in->spool.series_count == 0 && !(in->text_count > 0 && a->keeps_texts);
    report_counts(in, o, sum);
    if (sum->bare > 0)
        cli_sayf(o,
                 "%llu rows stay as they were: the broker has only summaries, which cover more "
                 "readings than "
                 "the file has. To replace such an hour, import all of its readings\n",
                 (unsigned long long)sum->bare);
    if (in->spool.refused_count > 0)
        cli_sayf(o,
                 "%llu reading%s beyond the limits of %d series, and %d fields for each topic: "
                 "choose columns with --column, or check the names with --dry-run\n",
                 (unsigned long long)in->spool.refused_count,
                 in->spool.refused_count == 1 ? " is" : "s are", STATISTICS_SERIES_MAX,
                 STATISTICS_FIELDS_MAX);
    const uint64_t reserved_count = in->reserved_count - in->reserved_message_count;
    if (reserved_count > 0)
        cli_sayf(o,
                 "left out %llu entr%s of topics that begin with $: choose other "
                 "topics, or for line protocol add --database NAME\n",
                 (unsigned long long)reserved_count, reserved_count == 1 ? "y" : "ies");
    if (is_dry_run(o) && !in->is_offline)
        arrival_predict(in, sum->h, o);
    const bool is_complete = (is_dry_run(o) || arrival_check(in, sum->h, o, a)) &&
                             in->spool.refused_count + reserved_count == 0;
    if (in->bad_count > 0)
        cli_sayf(o, "%llu line%s could not be used; correct the file, and import it again\n",
                 (unsigned long long)in->bad_count, in->bad_count == 1 ? "" : "s");
    if (is_useless && in->bad_count == 0)
        cli_sayf(o, "the file has no numbers\n");
    return in->bad_count > 0 || !is_complete || is_useless ? EXIT_ERROR : EXIT_OK;
}

static void
send_spool(struct sender *s)
{
    struct spool *spool = &s->in->spool;
    history_begin_step(s->in);
    propose_id(s);
    bool takes_points = send_page(s, STR(""), 0);
    if (!takes_points && hearsay_http_status(s->h) == 404) {
        spool->has_failed |= !send_rows(s, spool_folder());
    } else if (takes_points) {
        do { /* the labels go first, so that an interrupted import has them too */
            s->status = labels_publish(&s->in->labels, s->h, s->page_bytes, s->import,
                                       s->is_recorded ? NULL : &s->ids);
            if (s->status == HEARSAY_OK)
                point_pages_send(spool, s->page_bytes, send_page, s);
        } while (shrink_pages(s));
        s->is_last =
            s->is_recorded && s->status == HEARSAY_OK && !spool->has_failed && stop_signal() == 0;
        if (s->is_last)
            (void)send_page(s, STR(""), spool->read_count);
    }
    progress_clear(&s->in->progress);
}

static void
offer_undo(const struct options *o, const struct sender *s)
{
    if (s->has_replaced_rows) {
        cli_sayf(o, "the import cannot be undone, because it replaces rows whose individual "
                    "readings were gone\n");
        return;
    }
    if (!s->is_recorded && s->bare > 0)
        cli_sayf(o, "upgrade the brokers before an undo: their release would also delete the "
                    "unchanged rows\n");
    import_report_undo(o, buf_str(&s->ids));
}

/* A table with nothing but words has probably been misread, and is not sent. */
static int
import_input(struct history_input *in, const struct options *o, struct hearsay *h)
{
    struct sender s       = {in, h, "/readings", .page_bytes = PAGE_BYTES,
                             .arrival.keeps_texts = is_dry_run(o)};
    bool          is_read = history_read(in) && stop_signal() == 0 && check_broker(in, o, h) &&
                   units_settle_changing(in, h) && !in->spool.has_failed && stop_signal() == 0;
    int code = EXIT_ERROR;
    progress_clear(&in->progress);
    if (is_read && (is_dry_run(o) || !options_flag(o, "quiet")))
        import_report_series(in, is_dry_run(o) ? stdout : stderr);
    if (is_read && in->warnings.n > 0)
        fwrite(in->warnings.p, 1, in->warnings.n, stderr);
    if (is_read && !is_dry_run(o) && in->spool.series_count + in->text_count > 0)
        send_spool(&s);
    if (in->spool.has_failed)
        cli_sayf(o, "cannot write to %s: set TMPDIR to a folder with more room\n", spool_folder());
    else if (is_read && stop_signal() == 0)
        code = s.status == HEARSAY_OK ? report(in, o, &s) : cli_fail(NAME, h, s.status);
    /* An older broker does not report such rows, and a failed request may have been carried out. */
    s.has_replaced_rows |= in->lost_row_count > 0 && (!s.is_recorded || s.status != HEARSAY_OK);
    if (s.is_recorded)
        buf_sayf(&s.ids, "%s,", s.import);
    if (s.ids.n > 0 && (in->spool.has_failed || stop_signal() > 0 || s.status != HEARSAY_OK))
        cli_sayf(o, "the import is incomplete: run the same command again to complete it\n");
    if (s.ids.n > 0 && (!options_flag(o, "quiet") || code != EXIT_OK || s.has_replaced_rows))
        offer_undo(o, &s);
    buf_fini(&s.ids);
    return code;
}

static bool
open_input(const struct options *o, struct history_input *in)
{
    struct stat st;
    bool        is_named = o->operand_count > 0 && strcmp(o->operand[0], "-") != 0;
    int         fd       = is_named ? open(o->operand[0], O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    if (fd < 0 || fstat(fd, &st) != 0 || S_ISDIR(st.st_mode)) {
        cli_sayf(o, "cannot read '%s': %s\n", is_named ? o->operand[0] : "-",
                 fd < 0 ? strerror(errno) : "it is a folder");
        return false;
    }
    lines_init(&in->lines, fd);
    in->total_bytes = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    progress_init(&in->progress, !options_flag(o, "quiet") && !isatty(fd));
    return true;
}

static struct str
read_flag(const struct options *o, const char *name)
{
    return str_of(find_typed(o, name) ? options_text(o, name) : "");
}

static bool
check_database_options(const struct options *o, struct history_input *in)
{
    in->database       = read_flag(o, "database");
    in->default_policy = read_flag(o, "default-policy");
    in->dropped_tags   = read_flag(o, "influx-drop-tags");
    if (in->database.n > 0 && in->topic.n > 0)
        cli_sayf(o, "--database makes the topics from measurements and tags: leave out --topic\n");
    else if (in->database.n > 0 && import_history_table_option(o))
        cli_sayf(o, "--database is for line protocol, and --%s for tables\n",
                 import_history_table_option(o));
    else if (in->database.n == 0 && in->default_policy.n + in->dropped_tags.n > 0)
        cli_sayf(o, "--default-policy and --influx-drop-tags need --database NAME\n");
    else
        return true;
    return false;
}

static bool
read_layout(const struct options *o, struct table_layout *l)
{
    const char *decimal = find_typed_text(o, "decimal");
    *l                  = (struct table_layout){.time_columns = find_typed(o, "time-column"),
                                                .columns      = find_typed(o, "column"),
                                                .name_columns = find_typed(o, "name-column"),
                                                .units        = find_typed(o, "unit"),
                                                .time_format  = find_typed_text(o, "time-format"),
                                                .zone         = find_typed_text(o, "tz"),
                                                .header       = find_typed_text(o, "header")};
    l->is_given         = import_history_table_option(o) != NULL;
    l->is_for_tables    = l->time_columns || l->columns || l->units || l->time_format || l->zone ||
                       l->header || decimal ||
                       (l->name_columns && (l->name_columns->count > 1 ||
                                            strcmp(l->name_columns->text[0], "none") != 0));
    if (decimal && (strcmp(decimal, ",") == 0 || strcmp(decimal, "comma") == 0))
        l->decimal = ',';
    if (decimal && word_find(".,point,dot", str_of(decimal)))
        l->decimal = '.';
    struct zone *zone    = zone_open(str_of(l->zone ? l->zone : "UTC"));
    bool         is_zone = zone != NULL;
    mem_free(zone);
    if (!is_zone)
        cli_sayf(o, "--tz takes UTC, an offset such as +01:00, or a zone such as Europe/Berlin\n");
    else if (decimal && l->decimal == '\0')
        cli_sayf(o, "--decimal takes point or comma\n");
    else if (l->time_format && !cell_time_is_format(l->time_format))
        cli_sayf(o, "--time-format takes dmy, mdy, ymd, excel, or a pattern such as '%%d/%%m/%%Y "
                    "%%H:%%M'; a zone at the end and seconds since 1970 need no pattern\n");
    else if (l->time_columns && l->time_columns->count > TIME_COLUMNS_MAX)
        cli_sayf(o, "give --time-column at most %d times\n", TIME_COLUMNS_MAX);
    else
        return true;
    return false;
}

static bool
check_options(const struct options *o, struct history_input *in)
{
    const struct option_value *topics = options_value(o, "topic");
    const char                *field  = options_text(o, "time-field");
    in->topic                         = topics->flags > 0 ? str_of(topics->text[0]) : STR("");
    in->rule.time_field               = str_of(field ? field : "");
    if (topics->flags > 0 && (topics->count > 1 || client_topic_problem(in->topic)))
        cli_sayf(o, "with --history, give one --topic without + and #: the topic of a table that "
                    "names none\n");
    else if (field && strlen(field) >= TIME_FIELD_BYTES)
        cli_sayf(o, "--time-field takes a path of at most 63 bytes\n");
    else
        return true;
    return false;
}

int
import_history(const struct options *o, struct hearsay *h)
{
    struct history_input in = {.now_ms = clocks_now().wall.ms};
    if (!check_options(o, &in) || !read_layout(o, &in.layout) || !check_database_options(o, &in))
        return EXIT_USAGE;
    if (!open_input(o, &in))
        return EXIT_ERROR;
    hearsay_set_timeouts(h, CONNECT_MS,
                         options_ms(o, "timeout") > ANSWER_MS_MIN ? options_ms(o, "timeout")
                                                                  : ANSWER_MS_MIN);
    const char *body;
    size_t      bytes;
    int         code = EXIT_OK;
    in.is_offline =
        is_dry_run(o) && hearsay_get(h, "/series", NULL, 0, &body, &bytes) != HEARSAY_OK;
    if (in.is_offline)
        history_note(&in,
                     "the broker does not list its series, so the import may adapt names to them");
    else /* this also shows, before the file is read, whether the broker has statistics */
        code = history_visit_series(h, o, "#", note_series, &in);
    enum hearsay_status status =
        code == EXIT_OK && in.paths.count > 0 ? labels_fetch(&in.labels, h) : HEARSAY_OK;
    if (status != HEARSAY_OK && !is_dry_run(o))
        code = cli_fail(NAME, h, status);
    /* Older releases have no renames, and a dry run needs no right to list them. */
    if (code == EXIT_OK && !in.is_offline)
        (void)aliases_fetch(&in.aliases, h);
    stop_catch();
    spool_open(&in.spool);
    if (code == EXIT_OK)
        code = import_input(&in, o, h);
    history_input_fini(&in);
    if (stop_signal() > 0)
        raise(stop_signal());
    return code;
}
