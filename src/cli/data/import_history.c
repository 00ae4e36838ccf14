#include "cli/data/import_history.h"

#include "base/blob.h"
#include "cli/data/history_input.h"
#include "cli/history_list.h"
#include "cli/stop.h"
#include "core/topics/filter.h"
#include "io/clock.h"
#include "store/statistics/pages.h"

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
    PAGE_BYTES     = 256 << 10,
    PAGE_BYTES_MIN = 256,
    CONNECT_MS     = 3000,
    ANSWER_MS_MIN  = 60000,
    BUSY_US        = 500000,
};

/* ---- the broker's series ---- */

static struct str
read_string(const struct view *object, const char *key, struct buf *room)
{
    const struct json_value *value = view_get(object, key);
    struct str               text  = STR("");
    if (value) {
        buf_reserve(room, value->raw.n + 1);
        (void)json_text(value, room->p, &text);
    }
    return text;
}

static void
note_series(void *ctx, struct str object)
{
    struct buf  topic = {0}, field = {0};
    struct view series;
    if (view_open(&series, object))
        history_note_series(ctx, read_string(&series, "topic", &topic),
                            read_string(&series, "field", &field));
    buf_fini(&topic);
    buf_fini(&field);
}

/* ---- sending ---- */

struct totals {
    uint64_t rows, changed, refused;
};

static uint64_t
read_count(const struct view *answer, const char *key)
{
    uint64_t count = 0;
    return view_get(answer, key) && json_u64(view_get(answer, key), &count) ? count : 0;
}

/* The broker is busy while its statistics catch up with the log. */
static enum hearsay_status
send_page(struct hearsay *h, struct str page, struct progress *progress, struct totals *sum)
{
    const struct hearsay_request request = {"POST", "/series", "application/octet-stream", page.p,
                                            page.n};
    const char                  *body;
    size_t                       bytes;
    struct view                  answer;
    enum hearsay_status          status;
    while ((status = hearsay_send(h, &request, &body, &bytes)) != HEARSAY_OK &&
           hearsay_http_status(h) == 503 && strstr(hearsay_text(h), "try again soon") &&
           stop_signal() == 0) {
        progress_show(progress, sum->rows, "rows/s",
                      "waiting for the broker's statistics to catch up");
        thread_sleep_us(BUSY_US);
    }
    if (status == HEARSAY_OK && view_open(&answer, (struct str){(const uint8_t *)body, bytes})) {
        sum->rows += read_count(&answer, "rows");
        sum->changed += read_count(&answer, "changed");
        sum->refused += read_count(&answer, "refused");
    }
    return status;
}

/* A page has to fit into the broker's max-message. */
static int
send_rows(struct history_input *in, struct hearsay *h, struct totals *sum)
{
    struct page_place   place  = {0};
    struct buf          page   = {0};
    size_t              bytes  = PAGE_BYTES;
    enum hearsay_status status = HEARSAY_OK;
    while (place.part != PAGES_END && status == HEARSAY_OK && in->failure == ERR_OK &&
           stop_signal() == 0) {
        const struct page_place before = place;
        buf_reset(&page);
        in->failure = statistics_write_page(in->sums, SPAN_ALL, &place, bytes, &page);
        if (page.n > 0 && in->failure == ERR_OK)
            status = send_page(h, buf_str(&page), &in->progress, sum);
        if (status != HEARSAY_OK && hearsay_http_status(h) == 413 && bytes > PAGE_BYTES_MIN) {
            bytes /= 4;
            place  = before;
            status = HEARSAY_OK;
        }
        progress_show(&in->progress, sum->rows, "rows/s", "sending: %llu rows",
                      (unsigned long long)sum->rows);
    }
    buf_fini(&page);
    progress_clear(&in->progress);
    return status == HEARSAY_OK ? EXIT_OK : cli_fail(NAME, h, status);
}

/* ---- the temporary statistics ---- */

static bool
open_sums(struct history_input *in, const struct options *o, const char *path)
{
    struct topic_rule rule    = {.filter = STR("#")};
    struct buf        problem = {0};
    struct clocks     now     = clocks_now();
    snprintf(rule.time_field, sizeof rule.time_field, "%s",
             options_text(o, "time-field") ? options_text(o, "time-field") : "");
    if (statistics_open(&in->sums, path, STR(NAME), NULL, &problem) != ERR_OK)
        cli_sayf(o, "%.*s\n", STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
    if (!in->sums)
        return false;
    struct reading_rules *rules = reading_rules_new(&rule, 1);
    statistics_configure(in->sums,
                         &(struct statistics_settings){.keep_ms = KEPT_MS, .rules = rules}, &now);
    blob_drop(rules);
    in->now_ms  = now.wall.ms;
    in->failure = statistics_commit(in->sums);
    return true;
}

static int
report(const struct history_input *in, const struct options *o, const struct totals *sum)
{
    const struct statistics_status status = statistics_status(in->sums);
    if (!options_flag(o, "quiet"))
        cli_sayf(
            o, "%llu lines gave %llu series with %llu rows, of which %llu were new to the broker\n",
            (unsigned long long)in->line, (unsigned long long)status.series_count,
            (unsigned long long)sum->rows, (unsigned long long)sum->changed);
    if (sum->refused > 0)
        cli_sayf(o,
                 "the broker left out %llu rows: they are older than its option statistics, or a "
                 "[topic] section or a limit excludes them\n",
                 (unsigned long long)sum->refused);
    if (status.refused > 0)
        cli_sayf(o, "%llu readings are beyond the limits on series and fields\n",
                 (unsigned long long)status.refused);
    if (in->bad_count > 0)
        cli_sayf(o, "%llu line%s could not be used; correct the file, and import it again\n",
                 (unsigned long long)in->bad_count, in->bad_count == 1 ? "" : "s");
    if (in->line > 0 && status.series_count == 0 && in->bad_count == 0)
        cli_sayf(o, "the file has no numbers\n");
    return in->bad_count > 0 || status.refused > 0 || (in->line > 0 && status.series_count == 0)
               ? EXIT_ERROR
               : EXIT_OK;
}

static int
import_input(struct history_input *in, const struct options *o, struct hearsay *h,
             const char *folder)
{
    struct totals sum = {0};
    if (!history_read(in))
        return EXIT_ERROR;
    if (in->failure == ERR_OK)
        in->failure = statistics_commit(in->sums);
    int code = send_rows(in, h, &sum);
    if (in->failure != ERR_OK && statistics_status(in->sums).failure != ERR_OK)
        cli_sayf(o, "cannot write to %s: set TMPDIR to a folder with more room\n", folder);
    if (in->failure != ERR_OK || stop_signal() > 0)
        return EXIT_ERROR;
    return code == EXIT_OK ? report(in, o, &sum) : code;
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

static bool
check_options(const struct options *o, struct history_input *in)
{
    const struct option_value *topics = options_value(o, "topic");
    const char                *field  = options_text(o, "time-field");
    in->topic                         = topics->flags > 0 ? str_of(topics->text[0]) : STR("");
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
    struct history_input in   = {0};
    const char          *temp = getenv("TMPDIR");
    char                 folder[PATH_MAX], path[sizeof folder + sizeof "/" STATISTICS_FILE "-wal"];
    if (!check_options(o, &in))
        return EXIT_USAGE;
    if (!open_input(o, &in))
        return EXIT_ERROR;
    hearsay_set_timeouts(h, CONNECT_MS,
                         options_ms(o, "timeout") > ANSWER_MS_MIN ? options_ms(o, "timeout")
                                                                  : ANSWER_MS_MIN);
    /* This also shows, before the file is read, whether the broker has statistics. */
    int code = history_visit_series(h, o, "#", note_series, &in);
    snprintf(folder, sizeof folder, "%s/hearsay-import.XXXXXX", temp && *temp ? temp : "/var/tmp");
    stop_catch();
    if (code == EXIT_OK && !mkdtemp(folder)) {
        cli_sayf(o, "cannot make %s: %s; set TMPDIR to a folder with room\n", folder,
                 strerror(errno));
        code = EXIT_ERROR;
    } else if (code == EXIT_OK) {
        snprintf(path, sizeof path, "%s/" STATISTICS_FILE, folder);
        code = open_sums(&in, o, path) ? import_input(&in, o, h, folder) : EXIT_ERROR;
        statistics_close(in.sums);
        unlink(path);
        rmdir(folder);
    }
    history_input_fini(&in);
    if (stop_signal() > 0)
        raise(stop_signal());
    return code;
}
