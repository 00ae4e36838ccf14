#include "cli/data/import_history.h"

#include "base/blob.h"
#include "cli/data/history_input.h"
#include "cli/data/point_pages.h"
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
    PAGE_BYTES      = 256 << 10,
    PAGE_BYTES_MIN  = 256,
    CONNECT_MS      = 3000,
    ANSWER_MS_MIN   = 60000,
    COMMIT_READINGS = 500000,
    BUSY_US         = 500000,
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

struct sender {
    struct history_input *in;
    struct hearsay       *h;
    const char           *route;
    size_t                page_bytes;
    enum hearsay_status   status; /* of the last request */
    uint64_t              rows, changed, refused, bare;
    bool                  keeps_texts;
};

static uint64_t
read_count(const struct view *answer, const char *key)
{
    uint64_t count = 0;
    return view_get(answer, key) && json_u64(view_get(answer, key), &count) ? count : 0;
}

/* The broker is busy while its statistics catch up with the log. */
static bool
send_page(void *ctx, struct str page)
{
    struct sender               *s       = ctx;
    const struct hearsay_request request = {"POST", s->route, "application/octet-stream", page.p,
                                            page.n};
    const char                  *body;
    size_t                       bytes;
    struct view                  answer;
    while ((s->status = hearsay_send(s->h, &request, &body, &bytes)) != HEARSAY_OK &&
           hearsay_http_status(s->h) == 503 && strstr(hearsay_text(s->h), "try again soon") &&
           stop_signal() == 0) {
        progress_show(&s->in->progress, s->rows, "rows/s",
                      "waiting for the broker's statistics to catch up");
        thread_sleep_us(BUSY_US);
    }
    if (s->status == HEARSAY_OK && view_open(&answer, (struct str){(const uint8_t *)body, bytes})) {
        const struct json_value *texts = view_get(&answer, "keeps_texts");
        s->keeps_texts                 = texts && str_eq(texts->raw, STR("true"));
        s->rows += read_count(&answer, "rows");
        s->changed += read_count(&answer, "changed");
        s->refused += read_count(&answer, "refused");
        s->bare += read_count(&answer, "bare");
    }
    progress_show(&s->in->progress, s->rows, "rows/s", "sending: %llu rows",
                  (unsigned long long)s->rows);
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
    s->rows = s->refused = s->bare = 0;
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
        if (e != ERR_OK || page.n == 0 || send_page(s, buf_str(&page)))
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

static int
report(const struct history_input *in, const struct options *o, const struct sender *sum)
{
    bool is_useless =
        in->line > 0 && in->spool.series_count == 0 && !(in->text_count > 0 && sum->keeps_texts);
    if (!options_flag(o, "quiet"))
        cli_sayf(
            o, "%llu lines gave %llu series with %llu rows, of which %llu were new to the broker\n",
            (unsigned long long)in->line, (unsigned long long)in->spool.series_count,
            (unsigned long long)sum->rows, (unsigned long long)sum->changed);
    if (in->text_count > 0 && !options_flag(o, "quiet"))
        cli_sayf(o, "the file also has %llu texts%s\n", (unsigned long long)in->text_count,
                 sum->keeps_texts ? "" : ", which a broker keeps only with the option readings");
    if (sum->refused > 0)
        cli_sayf(o,
                 "the broker left out %llu rows: they are older than its option statistics, or a "
                 "[topic] section or a limit excludes them\n",
                 (unsigned long long)sum->refused);
    if (sum->bare > 0)
        cli_sayf(
            o,
            "%llu rows stay as they were: the broker has only their sums, of more readings than "
            "the file has. To replace such an hour, import all of its readings\n",
            (unsigned long long)sum->bare);
    if (in->spool.refused_count > 0)
        cli_sayf(o, "%llu readings are beyond the limits on series and fields\n",
                 (unsigned long long)in->spool.refused_count);
    if (in->bad_count > 0)
        cli_sayf(o, "%llu line%s could not be used; correct the file, and import it again\n",
                 (unsigned long long)in->bad_count, in->bad_count == 1 ? "" : "s");
    if (is_useless && in->bad_count == 0)
        cli_sayf(o, "the file has no numbers\n");
    return in->bad_count > 0 || in->spool.refused_count > 0 || is_useless ? EXIT_ERROR : EXIT_OK;
}

/* A table with nothing but words has probably been misread, and is not sent. */
static int
import_input(struct history_input *in, const struct options *o, struct hearsay *h)
{
    struct sender s    = {in, h, "/readings", .page_bytes = PAGE_BYTES};
    const char   *temp = getenv("TMPDIR");
    temp               = temp && *temp ? temp : "/var/tmp";
    if (!history_read(in))
        return EXIT_ERROR;
    if (in->failure == ERR_OK && stop_signal() == 0 &&
        in->spool.series_count + in->text_count > 0 && send_page(&s, STR(""))) {
        do
            point_pages_send(&in->spool, s.page_bytes, send_page, &s);
        while (shrink_pages(&s));
    }
    bool is_old  = s.status != HEARSAY_OK && hearsay_http_status(h) == 404;
    bool is_full = in->spool.has_failed || (is_old && !send_rows(&s, temp));
    progress_clear(&in->progress);
    if (is_full)
        cli_sayf(o, "cannot write to %s: set TMPDIR to a folder with more room\n", temp);
    if (is_full || in->failure != ERR_OK || stop_signal() > 0)
        return EXIT_ERROR;
    return s.status == HEARSAY_OK ? report(in, o, &s) : cli_fail(NAME, h, s.status);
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
    if (!check_options(o, &in))
        return EXIT_USAGE;
    if (!open_input(o, &in))
        return EXIT_ERROR;
    hearsay_set_timeouts(h, CONNECT_MS,
                         options_ms(o, "timeout") > ANSWER_MS_MIN ? options_ms(o, "timeout")
                                                                  : ANSWER_MS_MIN);
    /* This also shows, before the file is read, whether the broker has statistics. */
    int code = history_visit_series(h, o, "#", note_series, &in);
    stop_catch();
    spool_open(&in.spool);
    if (code == EXIT_OK)
        code = import_input(&in, o, h);
    history_input_fini(&in);
    if (stop_signal() > 0)
        raise(stop_signal());
    return code;
}
