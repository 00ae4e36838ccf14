#include "cli/pubsub/publish_lines.h"

#include "cli/lines.h"
#include "cli/print/progress.h"
#include "cli/stop.h"

#include "base/text.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { WINDOW = 64, TEXT_BYTES = 700, FLUSH_MS = 100 };

/* Lines in a row of which the same is to be said. */
struct range {
    uint64_t first, last; /* 0: none */
    char     text[TEXT_BYTES];
};

struct stream {
    struct hearsay       *h;
    const struct options *o;
    struct progress       progress;
    uint64_t              line[WINDOW]; /* the numbers of those on their way, a ring */
    unsigned              first;
    struct range          range;
    uint64_t              stored, failed, unknown, twice;
    uint64_t              flushed_ms;
    int                   code;
    bool                  gave_up; /* do not try a million lines one by one */
};

/* ---- what is said of lines ---- */

static void
say_range(struct stream *s)
{
    const struct range *r = &s->range;
    if (r->first == 0)
        return;
    progress_clear(&s->progress);
    if (r->first == r->last)
        cli_sayf(s->o, "line %llu: %s\n", (unsigned long long)r->first, r->text);
    else
        cli_sayf(s->o, "lines %llu-%llu: %s\n", (unsigned long long)r->first,
                 (unsigned long long)r->last, r->text);
    s->range.first = 0;
}

static void say(struct stream *s, uint64_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void
say(struct stream *s, uint64_t line, const char *format, ...)
{
    struct range *r = &s->range;
    char          text[TEXT_BYTES];
    va_list       ap;
    va_start(ap, format);
    vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    if (r->first > 0 && r->last + 1 == line && strcmp(text, r->text) == 0) {
        r->last = line;
        return;
    }
    say_range(s);
    r->first = r->last = line;
    snprintf(r->text, sizeof r->text, "%s", text);
}

/* The worst that happened to any line. */
static void
end_with(struct stream *s, int code)
{
    static const int worst_first[] = {EXIT_UNREACHABLE, EXIT_ERROR, EXIT_REFUSED, EXIT_TIMEOUT};
    for (unsigned i = 0; i < sizeof worst_first / sizeof *worst_first; i++)
        if (s->code == worst_first[i] || code == worst_first[i]) {
            s->code = worst_first[i];
            return;
        }
}

static void
line_stored(struct stream *s, uint64_t line, const struct hearsay_receipt *r, bool enough)
{
    if (s->stored++ == 0) /* from now on a failure passes: the broker may restart */
        hearsay_set_patience(s->h, options_ms(s->o, "timeout"));
    publish_print_receipt(s->o, r);
    if (!enough) {
        say(s, line, "%s", hearsay_text(s->h));
        end_with(s, EXIT_TIMEOUT);
    }
    if (r->again) {
        s->twice++;
        say(s, line, PUBLISH_TWICE);
    }
}

static void
line_unknown(struct stream *s, uint64_t line, const struct hearsay_receipt *r)
{
    s->unknown++;
    end_with(s, EXIT_ERROR);
    if (r->id[0] != '\0')
        say(s, line, "outcome unknown (id %s if it is stored): %s", r->id, hearsay_text(s->h));
    else
        say(s, line, "outcome unknown: %s", hearsay_text(s->h));
}

static void
line_failed(struct stream *s, uint64_t line, enum hearsay_status status)
{
    int http = hearsay_http_status(s->h);
    s->failed++;
    say(s, line, "not stored: %s%s", hearsay_text(s->h), cli_login_advice(s->h));
    end_with(s, status == HEARSAY_INVALID ? EXIT_ERROR : cli_exit_code(status));
    /* Each broker was asked, for as long as it is worth it; or no line may be published. */
    if (status == HEARSAY_UNREACHABLE ||
        (status == HEARSAY_REFUSED && (http >= 500 || http == 401 || http == 403)))
        s->gave_up = true;
}

/* ---- the stream ---- */

static void
take_answers(struct stream *s, int down_to)
{
    struct hearsay_receipt r;
    while (hearsay_outstanding(s->h) > down_to) {
        uint64_t            line   = s->line[s->first];
        enum hearsay_status status = hearsay_publish_end(s->h, &r);
        s->first                   = (s->first + 1) % WINDOW;
        if (status == HEARSAY_OK || status == HEARSAY_FEWER)
            line_stored(s, line, &r, status == HEARSAY_OK);
        else if (status == HEARSAY_UNCERTAIN)
            line_unknown(s, line, &r);
        else
            line_failed(s, line, status);
    }
    progress_show(&s->progress, s->stored, "lines/s", "%llu lines acknowledged, %d unanswered",
                  (unsigned long long)s->stored, hearsay_outstanding(s->h));
    if (cli_now_ms() - s->flushed_ms >= FLUSH_MS) { /* receipts are news */
        s->flushed_ms = cli_now_ms();
        fflush(stdout);
    }
}

static void
send_line(struct stream *s, struct hearsay_publish *p, uint64_t number, struct str line)
{
    p->body       = line.p;
    p->body_bytes = line.n;
    for (unsigned done = 0; publish_next_topic(s->h, s->o, number, &done, p);) {
        take_answers(s, WINDOW - 1);
        s->line[(s->first + (unsigned)hearsay_outstanding(s->h)) % WINDOW] = number;
        enum hearsay_status status = hearsay_publish_begin(s->h, p);
        if (status != HEARSAY_OK)
            line_failed(s, number, status);
    }
}

/* ---- what is in lines and is not meant to be ---- */

/* What to do about it: an option that was given, yes or no, says so. */
struct form {
    bool crlf, bom;                /* leave it out */
    bool knows_crlf, knows_others; /* nothing more needs to be said */
};

static struct form
read_form(const struct options *o)
{
    return (struct form){
        .crlf         = options_flag(o, "crlf"),
        .bom          = options_flag(o, "bom"),
        .knows_crlf   = options_value(o, "crlf")->count > 0,
        .knows_others = options_value(o, "bom")->count > 0 || options_value(o, "utf16")->count > 0,
    };
}

static void
warn(struct stream *s, const char *what, const char *option, const char *does)
{
    progress_clear(&s->progress);
    cli_sayf(s->o, "%s; --%s %s, --%s=no silences this warning\n", what, option, does, option);
}

static struct str
clean_line(struct stream *s, struct form *f, uint64_t number, struct str line)
{
    bool has_mark = number == 1 && str_starts(line, STR(TEXT_BOM));
    if (number == 1 && !f->knows_others && text_is_wide(line)) {
        warn(s, "the input is UTF-16, so the lines are split in the wrong places", "utf16",
             "publishes them as UTF-8");
        f->knows_crlf = f->knows_others = true;
    }
    if (has_mark && !f->knows_others)
        warn(s, "the first message begins with a byte order mark", "bom", "removes it");
    if (has_mark && f->bom)
        line = str_cut(line, sizeof TEXT_BOM - 1, line.n);
    if (line.n == 0 || line.p[line.n - 1] != '\r')
        return line;
    if (!f->knows_crlf)
        warn(s, "lines end in CR LF, so messages end in a CR", "crlf", "removes it");
    f->knows_crlf = true;
    return f->crlf ? str_cut(line, 0, line.n - 1) : line;
}

/* ---- all of them ---- */

/* All that is on its way, and what there is to say. */
static void
settle(struct stream *s)
{
    take_answers(s, 0);
    say_range(s);
    fflush(stdout);
}

static void
report(struct stream *s, uint64_t lines)
{
    progress_clear(&s->progress);
    if (s->gave_up || stop_signal() > 0)
        cli_sayf(s->o, "%s; no line after line %llu was sent\n", s->gave_up ? "gave up" : "stopped",
                 (unsigned long long)lines);
    if (options_flag(s->o, "quiet"))
        return;
    fprintf(stderr, "%llu published, %llu failed", (unsigned long long)s->stored,
            (unsigned long long)s->failed);
    if (s->unknown > 0)
        fprintf(stderr, ", %llu of unknown outcome", (unsigned long long)s->unknown);
    if (s->twice > 0)
        fprintf(stderr, ", %llu possibly stored twice", (unsigned long long)s->twice);
    fputc('\n', stderr);
}

/* Lines leave in a window over one connection.  When the next line is not there yet the
 * window is emptied first, so that `tail -f | hearsay publish --lines` delays nothing. */
int
publish_lines(struct hearsay *h, const struct options *o, struct hearsay_publish *p)
{
    struct stream s = {.h = h, .o = o, .code = EXIT_OK};
    struct lines  in;
    struct str    line;
    uint64_t      number = 0;
    enum err      e      = ERR_OK;
    struct form   form   = read_form(o);

    progress_init(&s.progress, !options_flag(o, "quiet") && !isatty(STDIN_FILENO) &&
                                   !(options_flag(o, "json") && isatty(STDOUT_FILENO)));
    lines_init(&in, STDIN_FILENO);
    in.is_utf16 = options_flag(o, "utf16");
    stop_catch();
    while (!s.gave_up && stop_signal() == 0) {
        e = lines_next(&in, LINES_ONLY_WHAT_IS_THERE, &line);
        if (e == ERR_MORE) {
            settle(&s);
            e = s.gave_up ? ERR_NOTFOUND : lines_next(&in, LINES_WAIT, &line);
        }
        if (e == ERR_MORE)
            continue;
        if (e == ERR_NOTFOUND || e == ERR_IO)
            break;
        number++;
        if (e == ERR_OK)
            send_line(&s, p, number, clean_line(&s, &form, number, line));
        else {
            s.failed++;
            end_with(&s, EXIT_ERROR);
            say(&s, number, "not stored: it is longer than 16 MiB");
        }
    }
    int problem = errno;
    settle(&s);
    if (e == ERR_IO) {
        cli_sayf(o, "cannot read standard input: %s\n", strerror(problem));
        end_with(&s, EXIT_ERROR);
    }
    report(&s, number);
    lines_fini(&in);
    int code = cli_finish(o->command);
    if (stop_signal() > 0)
        raise(stop_signal());
    return s.code != EXIT_OK ? s.code : code;
}
