#include "cli/data/import_lines.h"

#include "cli/lines.h"
#include "cli/print/progress.h"
#include "cli/stop.h"
#include "cli/data/target.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "import"

enum { OBJECT_BYTES_MAX = 32 << 20 }; /* the broker's limit for one line */

/* ---- progress ---- */

struct import {
    struct target   to;
    struct progress progress;
    /* `number` is the current line, and `skip` the value of --skip.  `bytes` of `total` have been
     * imported; `total` is 0 if the size of the input is unknown. */
    uint64_t number, skip, bytes, total;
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

/* Recognises, by the first line, other files that people may mistake for an export.  Returns advice
 * for the user, or NULL if the file may be an export. */
static const char *
wrong_file_hint(struct str line)
{
    if (str_starts(line, STR("SQLite format 3")))
        return "it is a broker.db: 'hearsay restore' puts a backup back";
    if (str_starts(line, STR("\x1f\x8b")))
        return "it is compressed: zcat FILE | hearsay import";
    if (str_starts(line, STR("time,topic,id,")))
        return "it is a table, which lacks some of each message: export without --csv";
    return NULL;
}

static int
import_all(struct import *i, struct lines *in)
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
        const char *other = e == ERR_OK && i->number == 1 ? wrong_file_hint(line) : NULL;
        if (other) {
            fprintf(stderr, "hearsay " NAME ": %s\n", other);
            return EXIT_ERROR;
        }
        if (i->number <= i->skip) {
            i->total -= e == ERR_OK && line.n < i->total ? line.n + 1 : 0;
            continue;
        }
        if (e == ERR_OK && is_message(line))
            code = target_put(&i->to, i->number, line);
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
    int code = import_all(&i, &in);
    progress_clear(&i.progress);
    if ((code != EXIT_OK || stop_signal() > 0) && i.to.first > 1)
        fprintf(stderr, "hearsay " NAME ": stopped; to continue after line %llu, add --skip %llu\n",
                (unsigned long long)(i.to.first - 1), (unsigned long long)(i.to.first - 1));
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
