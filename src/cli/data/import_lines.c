#include "cli/data/import_lines.h"

#include "base/foreign_file.h"
#include "base/text.h"
#include "cli/data/import_table.h"
#include "cli/lines.h"
#include "cli/print/progress.h"
#include "cli/print/view.h"
#include "cli/stop.h"
#include "cli/data/target.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "import"

enum {
    OBJECT_BYTES_MAX = 32 << 20, /* the broker's limit for one line */
    HEAD_BYTES       = 64 << 10, /* the part of a file from which its kind is judged */
    ROW_BYTES_MAX    = 40 << 20, /* of a table: the longest body, if all its bytes are quotes */
};

/* ---- progress ---- */

struct import {
    struct target   to;
    struct progress progress;
    /* `number` is the current line, and `skip` the value of --skip.  `bytes` of `total` have been
     * imported; `total` is 0 if the size of the input is unknown. */
    uint64_t number, skip, bytes, total;
    off_t    start; /* where the input begins in its file; -1 if it cannot be read twice */
};

static void
show_progress(struct import *i)
{
    if (i->total > 0)
        progress_share(&i->progress, "importing", i->bytes, i->total);
    else
        progress_show(&i->progress, i->to.published, "messages/s", "%llu messages",
                      (unsigned long long)i->to.published);
}

/* ---- lines ---- */

/* Skips empty lines, and the gap reports that `hearsay subscribe --json` writes among messages. */
static bool
is_message(struct str line)
{
    return str_trim(line).n > 0 && !str_starts(line, STR("{\"gap\":"));
}

/* An outranked message is published without being retained, or it would replace the winner. */
static int
put_object(struct import *i, struct str line)
{
    struct view object;
    if (!str_holds(line, STR("\"outranked\"")) || !view_open(&object, line))
        return target_put(&i->to, i->number, line);
    const struct json_value *outranked = view_get(&object, "outranked");
    const struct json_value *retain    = view_get(&object, "retain");
    if (!outranked || outranked->kind != JSON_KIND_TRUE || !retain ||
        retain->kind != JSON_KIND_TRUE)
        return target_put(&i->to, i->number, line);
    size_t     at = (size_t)(retain->raw.p - line.p);
    struct buf changed;
    buf_init(&changed, 0);
    buf_append(&changed, str_cut(line, 0, at));
    buf_append(&changed, STR("false"));
    buf_append(&changed, str_cut(line, at + retain->raw.n, line.n));
    int code = target_put(&i->to, i->number, buf_str(&changed));
    buf_fini(&changed);
    return code;
}

static int
import_objects(struct import *i, struct lines *in)
{
    struct str line;
    int        code = EXIT_OK;
    enum err   e    = ERR_OK;
    while (code == EXIT_OK && e != ERR_NOTFOUND && e != ERR_IO && stop_signal() == 0) {
        e = lines_next(in, LINES_ONLY_WHAT_IS_THERE, &line);
        if (e == ERR_MORE) { /* send the batch before blocking on a pipe */
            code = target_flush(&i->to);
            e    = code == EXIT_OK ? lines_next(in, LINES_WAIT, &line) : e;
        }
        if (e == ERR_OK || e == ERR_LIMIT)
            i->number++;
        if (i->number <= i->skip) {
            i->total -= e == ERR_OK && line.n < i->total ? line.n + 1 : 0;
            continue;
        }
        if (e == ERR_OK && is_message(line))
            code = put_object(i, line);
        if (e == ERR_LIMIT) {
            fprintf(stderr, "hearsay " NAME ": line %llu is longer than 32 MiB\n",
                    (unsigned long long)i->number);
            i->to.failed++;
        }
        i->bytes += e == ERR_OK ? line.n + 1 : 0;
        show_progress(i);
    }
    if (e == ERR_IO)
        fprintf(stderr, "hearsay " NAME ": cannot read the file: %s\n", strerror(errno));
    if (code == EXIT_OK)
        code = target_flush(&i->to);
    return e == ERR_IO ? EXIT_ERROR : code;
}

/* ---- tables ---- */

/* Reads a table piece by piece. */
struct table_reader {
    struct lines       *in;
    struct import_table table;
    FILE               *copy; /* gets the text that was read, unless it is NULL */
    struct buf          object;
};

/* Returns OK with the next row in r->object, or NOTFOUND at the end and after a signal.  After any
 * other result, the reason was printed. */
static enum err
next_row(struct table_reader *r)
{
    struct import_table *t   = &r->table;
    const char          *why = NULL;
    enum err             e;
    while ((e = import_table_next(t, &r->object, &why)) == ERR_MORE) {
        size_t used = r->in->in.n - t->rest.n, wanted = t->rest.n + t->rest.n / 2 + HEAD_BYTES;
        if (t->rest.n > ROW_BYTES_MAX) {
            why = "it is longer than 40 MiB; look for a cell that begins with a quote but does not "
                  "end with one";
            t->row++;
            e = ERR_INVALID;
            break;
        }
        if (r->copy)
            fwrite(buf_str(&r->in->in).p, 1, used, r->copy);
        e           = lines_peek_on(r->in, used, wanted, &t->rest);
        t->is_whole = r->in->ended;
        if (e != ERR_OK)
            break;
    }
    if (e == ERR_INVALID)
        fprintf(stderr, "hearsay " NAME ": row %llu: %s\n", (unsigned long long)t->row, why);
    if (e == ERR_IO)
        fprintf(stderr, "hearsay " NAME ": cannot read the file: %s\n", strerror(errno));
    return e == ERR_MORE || (e == ERR_OK && stop_signal() > 0) ? ERR_NOTFOUND : e;
}

/* Returns a file that no name leads to, or NULL. */
static FILE *
open_scratch_file(void)
{
    const char *folder = getenv("TMPDIR");
    char        path[PATH_MAX];
    snprintf(path, sizeof path, "%s/hearsay-import.XXXXXX", folder && *folder ? folder : "/tmp");
    int fd = mkstemp(path);
    if (fd < 0)
        return NULL;
    unlink(path);
    return fdopen(fd, "w+");
}

/* Reads all rows, and then goes back to the first.  `start` is where the input began in its file,
 * or -1 for a pipe, which is copied into a scratch file meanwhile. */
static bool
check_rows(struct table_reader *r, off_t start)
{
    enum err   e = ERR_OK;
    struct str text;
    r->copy = start < 0 ? open_scratch_file() : NULL;
    while (e == ERR_OK && (start >= 0 || r->copy))
        e = next_row(r);
    if (e != ERR_OK && (e != ERR_NOTFOUND || stop_signal() > 0))
        return false;
    if (r->copy)
        fwrite(buf_str(&r->in->in).p, 1, r->in->in.n, r->copy);
    if (start < 0 && (!r->copy || fflush(r->copy) != 0 || ferror(r->copy))) {
        fprintf(stderr,
                "hearsay " NAME
                ": a table from a pipe needs room in $TMPDIR or /tmp (%s); name its file instead\n",
                strerror(errno));
        return false;
    }
    int fd = r->copy ? fileno(r->copy) : r->in->fd;
    lines_fini(r->in);
    lines_init(r->in, fd);
    if (lseek(fd, r->copy ? 0 : start, SEEK_SET) >= 0 &&
        lines_peek(r->in, HEAD_BYTES, &text) == ERR_OK && import_table_open(&r->table, text))
        return true;
    fprintf(stderr, "hearsay " NAME ": the file has changed while it was read; try again\n");
    return false;
}

/* Checks all rows before it publishes the first, because one stray quote garbles all later rows. */
static int
import_rows(struct import *i, struct lines *in, const struct import_table *table)
{
    struct table_reader r = {.in = in, .table = *table};
    buf_init(&r.object, 0);
    int      code = check_rows(&r, i->start) ? EXIT_OK : EXIT_ERROR;
    FILE    *copy = r.copy;
    enum err e    = ERR_OK;
    r.copy        = NULL;
    i->to.noun    = "row";
    while (code == EXIT_OK && (e = next_row(&r)) == ERR_OK) {
        if (r.table.row > i->skip)
            code = target_put(&i->to, r.table.row, buf_str(&r.object));
        i->bytes = (uint64_t)lseek(in->fd, 0, SEEK_CUR);
        show_progress(i);
    }
    if (copy)
        fclose(copy);
    buf_fini(&r.object);
    code = code == EXIT_OK ? target_flush(&i->to) : code;
    return code == EXIT_OK && e != ERR_NOTFOUND ? EXIT_ERROR : code;
}

/* ---- the kind of the input ---- */

static bool
has_object_line(struct str text)
{
    (void)text_skip_bom(&text);
    for (struct str line; text_next_line(&text, &line);)
        if (str_starts(str_trim(line), STR("{")) && str_holds(line, STR("\"topic\"")))
            return true;
    return false;
}

/* Recognises other files that people may mistake for an export.  Returns advice for the user, or
 * NULL if the file may be an export. */
static const char *
wrong_file_hint(struct str head)
{
    if (str_starts(head, STR("SQLite format 3")))
        return "it is a broker.db: 'hearsay restore' puts a backup back";
    if (str_starts(head, STR("\x1f\x8b")))
        return "it is compressed: zcat FILE | hearsay import";
    if (str_starts(head, STR("PK\3\4")))
        return "it is a workbook or a ZIP archive: save the table as \"CSV UTF-8\"";
    (void)text_skip_bom(&head);
    if (has_object_line(head) || text_clean_value(head).n == 0)
        return NULL;
    const char *advice = foreign_file_advice(foreign_file_kind(head));
    if (advice || str_starts(text_clean_value(head), STR("{")))
        return advice;
    return "it has neither a JSON object on each line, nor a header with the columns topic and "
           "body; 'hearsay publish --lines' publishes lines of plain text";
}

static int
import_input(struct import *i, struct lines *in)
{
    struct import_table table;
    struct str          text = STR("");
    enum err            e    = ERR_OK;
    /* A pipe may bring its messages slowly, so the first one has to be enough. */
    while (e == ERR_OK && !in->ended && text.n < HEAD_BYTES && !has_object_line(text))
        e = lines_peek(in, text.n + 1, &text);
    if (e == ERR_IO)
        fprintf(stderr, "hearsay " NAME ": cannot read the file: %s\n", strerror(errno));
    if (e != ERR_OK)
        return EXIT_ERROR;
    if (!str_starts(text, STR("{")) && import_table_open(&table, text))
        return import_rows(i, in, &table);
    const char *wrong = wrong_file_hint(text), *column = import_table_missing_column(text);
    if (wrong && column) {
        fprintf(stderr,
                "hearsay " NAME
                ": the table lacks the column '%s': give one of its columns that title\n",
                column);
        return EXIT_ERROR;
    }
    if (!wrong)
        return import_objects(i, in);
    fprintf(stderr, "hearsay " NAME ": %s\n", wrong);
    return EXIT_ERROR;
}

/* Opens the input and sets i->total.  On failure, it prints the reason and returns false. */
static bool
open_input(const struct options *o, struct import *i, int *fd)
{
    struct stat st;
    *fd = STDIN_FILENO;
    if (o->operand_count > 0 && strcmp(o->operand[0], "-") != 0)
        *fd = open(o->operand[0], O_RDONLY | O_CLOEXEC);
    if (*fd < 0 || fstat(*fd, &st) != 0 || S_ISDIR(st.st_mode)) {
        fprintf(stderr, "hearsay " NAME ": cannot read '%s': %s\n", o->operand[0],
                *fd < 0 ? strerror(errno) : "it is a folder");
        return false;
    }
    i->total = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    i->start = S_ISREG(st.st_mode) ? lseek(*fd, 0, SEEK_CUR) : -1;
    return true;
}

int
import_lines(const struct options *o, struct hearsay *h)
{
    struct import i = {0};
    struct lines  in;
    int           fd;
    if (!open_input(o, &i, &fd))
        return EXIT_ERROR;
    i.skip = (uint64_t)options_number(o, "skip");
    lines_init(&in, fd);
    in.line_max = OBJECT_BYTES_MAX;
    progress_init(&i.progress, !options_flag(o, "quiet") && !isatty(fd));
    target_init(&i.to, NAME, h, "line");
    i.to.first = i.skip + 1;
    stop_catch();
    int code = import_input(&i, &in);
    progress_clear(&i.progress);
    if ((code != EXIT_OK || stop_signal() > 0) && i.to.first > 1)
        fprintf(stderr, "hearsay " NAME ": stopped; to continue after %s %llu, add --skip %llu\n",
                i.to.noun, (unsigned long long)(i.to.first - 1),
                (unsigned long long)(i.to.first - 1));
    if (!options_flag(o, "quiet"))
        fprintf(stderr, "%llu published, %llu failed\n", (unsigned long long)i.to.published,
                (unsigned long long)i.to.failed);
    if (code == EXIT_OK && i.to.failed > 0)
        code = EXIT_ERROR;
    target_fini(&i.to);
    lines_fini(&in);
    if (stop_signal() > 0)
        raise(stop_signal());
    return code;
}
