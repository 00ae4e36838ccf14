/* `hearsay export`: writes all messages of a broker as JSON lines, or as a CSV table. */
#include "base/check.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/args/range_options.h"
#include "cli/cli.h"
#include "cli/data/csv_cell.h"
#include "cli/data/sink.h"
#include "cli/layers.h"
#include "cli/data/new_file.h"
#include "cli/print/plain.h"
#include "cli/print/progress.h"
#include "cli/data/source.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME "export"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"topic", OPTION_LIST, NULL, "FILTER",
     "topics to export: + matches one level, # the rest; repeatable [all topics]"},
    {"since", OPTION_TEXT, NULL, "TIME",
     "only messages from this time on: 2h ago, yesterday, 14:30"},
    RANGE_ROWS,
    {"csv", OPTION_FLAG, NULL, "",
     "write a table for spreadsheets instead, with topic, type and body"},
    {"history", OPTION_FLAG, NULL, "", "write the readings of the statistics instead, as a table"},
    {"line-protocol", OPTION_FLAG, NULL, "", "with --history: write InfluxDB's line protocol"},
    {"own-names", OPTION_FLAG, NULL, "",
     "with --line-protocol: keep measurements, tags and fields, as a hook does"},
    {"force", OPTION_FLAG, NULL, "", "replace FILE if it exists"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "[FILE]",
    .about    = "Writes all of the broker's messages to FILE or standard output: a JSON object\n"
                "on each line, in the order of its log. 'hearsay import' publishes them again.\n"
                "FILE appears only when it is complete. Messages published during the export are\n"
                "left out.\n\n"
                "--since, --until, --last and --order select a range of the log. A range omits\n"
                "retained messages that retention has removed from the log, and may include new\n"
                "messages.",
    .operands_max = 1,
    .examples     = "  hearsay export messages.ndjson\n"
                    "  hearsay export --since yesterday --until today yesterday.ndjson\n"
                    "  hearsay export --topic 'sensors/#' --csv > sensors.csv\n"
                    "  hearsay export --history --topic 'home/#' --since 1y readings.csv\n",
    CLI_ROWS(rows),
};
static const char *const reading_options[] = {"history", "line-protocol", "own-names", NULL};

enum { OUT_BYTES = 64 << 10 };

static bool
flush_output(struct sink *s)
{
    struct str rest = buf_str(&s->out);
    while (s->file && rest.n > 0) {
        ssize_t n = write(s->file->fd, rest.p, rest.n);
        if (n < 0 && errno != EINTR) {
            fprintf(stderr, "hearsay " NAME ": cannot write '%s': %s\n", s->file->path,
                    strerror(errno));
            return false;
        }
        rest = str_cut(rest, n > 0 ? (size_t)n : 0, rest.n);
    }
    bool ok = s->file || cli_write(NAME, rest);
    buf_reset(&s->out);
    return ok;
}

/* ---- as JSON ---- */

/* Appends JSON text.  Characters that would control a terminal become escapes such as \u009b, which
 * leaves the JSON value unchanged. */
static void
append_json(struct sink *s, struct str json)
{
    size_t done = 0;
    for (size_t i = 0, n = 1; i < json.n; i += n, n = 1) {
        uint32_t c = json.p[i];
        if (c < 0x7f)
            continue;
        n = utf8_decode(str_cut(json, i, json.n), &c);
        n = n > 0 ? n : 1;
        if (!plain_is_control(c))
            continue;
        buf_append(&s->out, str_cut(json, done, i));
        CHECK(buf_addf(&s->out, "\\u%04x", (unsigned)c) == ERR_OK);
        done = i + n;
    }
    buf_append(&s->out, str_cut(json, done, json.n));
}

/* ---- as a table ---- */

static const char *const column[] = {"time", "topic", "id", "type", "body", "body_base64"};
enum { COLUMNS = sizeof column / sizeof *column };

static void
append_field(struct sink *s, const struct json_value *value)
{
    struct str text = {0};
    struct buf plain;
    uint8_t   *room = value ? mem_new(value->raw.n + 1) : NULL;
    buf_init(&plain, 0);
    if (value && json_text(value, room, &text)) {
        plain_add(&plain, text, PLAIN_TEXT);
        csv_append_cell(&s->out, buf_str(&plain));
    }
    buf_fini(&plain);
    mem_free(room);
}

static void
append_row(struct sink *s, const struct view *message)
{
    for (size_t i = 0; i < COLUMNS; i++) {
        buf_append(&s->out, i > 0 ? STR(",") : STR(""));
        if (message)
            append_field(s, view_get(message, column[i]));
        else
            buf_append(&s->out, str_of(column[i]));
    }
    buf_append(&s->out, STR("\r\n"));
}

/* ---- the command ---- */

static int
write_all(struct source *from, struct sink *to, const struct options *o)
{
    struct source_message m;
    struct progress       p;
    uint64_t              count = 0;
    int                   code;
    bool                  ok = true, csv = options_flag(o, "csv");
    progress_init(&p, !options_flag(o, "quiet") && !to->is_terminal);
    if (csv)
        append_row(to, NULL);
    while (ok && source_next(from, &m, &code)) {
        if (csv)
            append_row(to, &m.view);
        else {
            append_json(to, m.json);
            buf_append(&to->out, STR("\n"));
        }
        ok = to->out.n < OUT_BYTES || flush_output(to);
        progress_share(&p, "exporting", ++count, from->expected);
    }
    ok = ok && flush_output(to);
    progress_clear(&p);
    if (!ok)
        return EXIT_ERROR;
    if (code == EXIT_OK && !options_flag(o, "quiet"))
        fprintf(stderr, "%llu message%s exported\n", (unsigned long long)count,
                count == 1 ? "" : "s");
    if (code == EXIT_OK && from->missing > 0)
        fprintf(stderr,
                "hearsay " NAME ": messages that were removed or lost before they could be read: "
                "%llu\n",
                (unsigned long long)from->missing);
    return code;
}

static int
export_messages(const struct options *o, struct hearsay *h, const struct range_options *part,
                struct sink *to)
{
    struct source              from;
    const struct option_value *topics   = options_value(o, "topic");
    bool                       is_range = part->is_given || part->range.since;

    int code = is_range ? source_open_range(&from, NAME, h, topics, &part->range)
                        : source_open(&from, NAME, h, topics);
    if (code == EXIT_OK)
        code = write_all(&from, to, o);
    source_close(&from);
    return code;
}

/* Scripts for version 0.4.0 may expect the variable to work here, and others set it for `import`.
 */
static void
warn_of_history_variable(const struct options *o)
{
    const char      *variable = getenv("HEARSAY_HISTORY");
    const struct str value    = text_clean_value(str_of(variable ? variable : ""));
    bool             is_yes;
    if (value.n == 0 || options_value(o, "history")->flags > 0 ||
        (text_to_flag(value, &is_yes) && !is_yes))
        return;
    cli_sayf(o, "warning: HEARSAY_HISTORY is ignored, so the command exports messages: give "
                "--history to export readings, or unset the variable\n");
}

static bool
check_form(const struct options *o)
{
    if (options_flag(o, "line-protocol") && (!options_flag(o, "history") || options_flag(o, "csv")))
        cli_sayf(o, "--line-protocol needs --history, and does not go with --csv\n");
    else if (options_flag(o, "own-names") && !options_flag(o, "line-protocol"))
        cli_sayf(o, "--own-names needs --history and --line-protocol\n");
    else if (options_flag(o, "history") && (options_text(o, "last") || options_text(o, "order")))
        cli_sayf(o, "--history does not go with --last or --order: use --since and --until\n");
    else
        return true;
    return false;
}

int
cli_export(int argc, char **argv)
{
    struct options  o;
    struct new_file file;
    struct sink     to   = {.flush = flush_output};
    int             code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    warn_of_history_variable(&o);
    if (!cli_check_reading_options(&o, reading_options))
        return EXIT_USAGE;
    struct range_options part;
    if (!range_options_read(&part, &o) ||
        !range_options_read_bound(&o, "since", part.since, &part.range.since))
        return EXIT_USAGE;
    if (!check_form(&o))
        return EXIT_USAGE;
    bool            has_file = o.operand_count > 0 && strcmp(o.operand[0], "-") != 0;
    struct hearsay *h        = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    if (has_file && !new_file_open(&file, NAME, o.operand[0], options_flag(&o, "force"))) {
        hearsay_close(h);
        return EXIT_ERROR;
    }
    buf_init(&to.out, 0);
    to.file        = has_file ? &file : NULL;
    to.is_terminal = !has_file && isatty(STDOUT_FILENO);
    code           = options_flag(&o, "history")
                         ? program_commands.readings->export_range(&o, h, &part.range, &to)
                         : export_messages(&o, h, &part, &to);
    if (code == EXIT_OK && has_file && !new_file_finish(&file))
        code = EXIT_ERROR;
    if (has_file)
        new_file_close(&file);
    buf_fini(&to.out);
    hearsay_close(h);
    return code;
}
