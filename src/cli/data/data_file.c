#include "cli/data/data_file.h"

#include "base/big_endian.h"
#include "cli/layers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

/* ---- progress and errors ---- */

static void
on_fault(void *ctx, const char *line)
{
    struct data_file *d = ctx;
    progress_clear(&d->progress);
    fprintf(stderr, "hearsay %s: %s: %s\n", d->command, d->path, line);
}

static void
on_progress(void *ctx, uint64_t done, uint64_t total)
{
    struct data_file *d = ctx;
    progress_share(&d->progress, d->activity, done, total);
}

static struct whole_observer
make_watch(struct data_file *d, const char *activity)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    d->activity = activity;
    progress_init(&d->progress, !d->is_quiet);
    return (struct whole_observer){.fault    = on_fault,
                                   .progress = on_progress,
                                   .ctx      = d,
                                   .now      = {(int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000}};
}

/* Clears the progress line, prints `problem` if the step failed, and frees it.  Returns true if the
 * step succeeded. */
static bool
finish_step(struct data_file *d, const char *path, enum err e, struct buf *problem)
{
    progress_clear(&d->progress);
    if (e != ERR_OK)
        fprintf(stderr, "hearsay %s: %s: %.*s\n", d->command, path, STR_ARG(buf_str(problem)));
    buf_fini(problem);
    return e == ERR_OK;
}

/* ---- opening and checking ---- */

static bool
open_log(struct data_file *d, const char *path, enum whole_use use)
{
    char       statistics[PATH_MAX];
    struct buf problem = {0};
    enum err   e       = whole_open(&d->whole, path, use, &problem);
    if (e == ERR_OK && !program_commands.backups &&
        (data_file_find_statistics(path, statistics) || whole_has_statistics(d->whole))) {
        buf_sayf(&problem, "its statistics need the layer history" CLI_LACKS_IT);
        data_file_close(d);
        e = ERR_INVALID;
    }
    return finish_step(d, d->path, e, &problem);
}

bool
data_file_open(struct data_file *d, const char *command, const char *given, bool is_quiet)
{
    struct stat st;
    size_t      n = strlen(given);
    *d            = (struct data_file){.command = command, .is_quiet = is_quiet};
    bool is_there = stat(given, &st) == 0, is_dir = is_there && S_ISDIR(st.st_mode);
    if (!is_there && errno == ENOENT && strcmp(given, DATA_FOLDER) == 0) {
        fprintf(stderr,
                "hearsay %s: there is no %s here: name the broker's data folder with --data\n",
                command, given);
        return false;
    }
    if (snprintf(d->path, sizeof d->path, "%s%s", given,
                 !is_dir                        ? ""
                 : n > 0 && given[n - 1] == '/' ? "broker.db"
                                                : "/broker.db") >= (int)sizeof d->path) {
        fprintf(stderr, "hearsay %s: %s: %s\n", command, given, strerror(ENAMETOOLONG));
        return false;
    }
    return open_log(d, d->path, WHOLE_SHARED);
}

void
data_file_close(struct data_file *d)
{
    whole_close(d->whole);
    d->whole = NULL;
}

bool
data_file_check(struct data_file *d)
{
    struct buf                  problem;
    const struct whole_observer w = make_watch(d, "checking");
    buf_init(&problem, 0);
    return finish_step(d, d->path, whole_check(d->whole, &w, &d->found, &problem), &problem);
}

bool
data_file_find_statistics(const char *log, char path[PATH_MAX])
{
    const char *name = strrchr(log, '/') ? strrchr(log, '/') + 1 : log;
    return snprintf(path, PATH_MAX, "%.*sstatistics.db", (int)(name - log), log) < PATH_MAX &&
           strcmp(name, "broker.db") == 0 && access(path, F_OK) == 0;
}

bool
data_file_check_statistics(struct data_file *d, const char *path, bool is_backup)
{
    struct buf                  problem = {0};
    const struct layer_backups *layer   = program_commands.backups;
    return !layer ||
           finish_step(d, d->path, layer->check(d, path, is_backup, on_fault, &problem), &problem);
}

/* ---- copies ---- */

uint64_t
data_file_copy_bytes(const struct data_file *from)
{
    struct stat st;
    char        statistics[PATH_MAX];
    uint64_t    want = whole_bytes(from->whole);
    if (data_file_find_statistics(from->path, statistics) && stat(statistics, &st) == 0) {
        uint64_t omitted =
            from->omits_readings ? program_commands.backups->reading_bytes(statistics) : 0;
        want += (uint64_t)st.st_size > omitted ? (uint64_t)st.st_size - omitted : 0;
    }
    return want;
}

/* Checks for free space before copying.  Filling up the disk would also stop a broker that uses the
 * same disk. */
static bool
has_room(const struct data_file *from, const struct new_file *to)
{
    struct statvfs fs;
    uint64_t       want = data_file_copy_bytes(from);
    if (fstatvfs(to->fd, &fs) != 0 || (uint64_t)fs.f_bavail * fs.f_frsize >= want)
        return true;
    fprintf(stderr,
            "hearsay %s: cannot write '%s': it takes %llu MiB, and its disk has %llu; free some "
            "space, or choose another disk\n",
            to->command, to->path, (unsigned long long)(want >> 20),
            (unsigned long long)(((uint64_t)fs.f_bavail * fs.f_frsize) >> 20));
    return false;
}

static bool
copy_database(struct data_file *from, const struct new_file *to, bool accept_damage)
{
    struct buf                  problem;
    const struct whole_observer w = make_watch(from, "copying");
    buf_init(&problem, 0);
    char     statistics[PATH_MAX];
    enum err e = whole_copy(from->whole, to->temp, &w, &problem);
    if (e == ERR_OK && program_commands.backups &&
        data_file_find_statistics(from->path, statistics))
        e = program_commands.backups->pack(from, statistics, to, accept_damage, &problem);
    return finish_step(from, to->path, e, &problem);
}

/* Returns the size of an SQLite file from its header (page size times page count), or 0 if `head`
 * is no such header. */
static uint64_t
file_bytes(const uint8_t *head, size_t n)
{
    if (n < 32 || memcmp(head, "SQLite format 3", 16) != 0)
        return 0;
    return be_get(head + 16, 2) * be_get(head + 28, 4);
}

static bool
copy_input(const struct new_file *to)
{
    static uint8_t  block[1 << 16];
    struct progress progress;
    uint64_t        done = 0, total = 0;
    ssize_t         n;
    progress_init(&progress, !to->is_quiet);
    while ((n = read(STDIN_FILENO, block, sizeof block)) > 0) {
        total = done == 0 ? file_bytes(block, (size_t)n) : total;
        done += (uint64_t)n;
        for (ssize_t at = 0, put; at < n; at += put) {
            put = write(to->fd, block + at, (size_t)(n - at));
            if (put <= 0) {
                progress_clear(&progress);
                fprintf(stderr, "hearsay %s: cannot write '%s': %s\n", to->command, to->path,
                        strerror(errno));
                return false;
            }
        }
        progress_share(&progress, "reading", done, total);
    }
    progress_clear(&progress);
    if (n < 0)
        fprintf(stderr, "hearsay %s: cannot read standard input: %s\n", to->command,
                strerror(errno));
    return n == 0;
}

/* The copy is read back and checked now, because otherwise a fault would be found only on the day
 * of the restore. */
bool
data_file_copy(struct data_file *d, struct data_file *from, struct new_file *to, bool accept_damage)
{
    struct buf problem;
    if (from ? !has_room(from, to) || !copy_database(from, to, accept_damage) : !copy_input(to))
        return false;
    *d = (struct data_file){.command = to->command, .is_quiet = to->is_quiet};
    snprintf(d->path, sizeof d->path, "%s", from ? from->path : "standard input");
    buf_init(&problem, 0);
    const struct layer_backups *layer         = program_commands.backups;
    bool                        needs_mending = !from && layer && layer->needs_mending(to->temp);
    if (needs_mending &&
        !finish_step(d, d->path, layer->mend(to->temp, accept_damage, &problem), &problem))
        return false;
    bool is = open_log(d, to->temp, from ? WHOLE_COPIED : WHOLE_ALONE) && data_file_check(d);
    data_file_close(d);
    is = is && (d->found.faults > 0 || data_file_check_statistics(d, to->temp, true));
    d->found.faults += d->statistics.faults;
    if (is && needs_mending && d->found.faults == 0 && !d->statistics.has_statistics)
        fprintf(stderr,
                "hearsay %s: warning: the backup's statistics are damaged, so they are left out\n",
                to->command);
    if (is && d->statistics.damaged_blocks > 0)
        fprintf(stderr,
                "hearsay %s: warning: damaged blocks: %llu. The copy has their sums, and all other "
                "readings. Keep your earlier backups, and check the disk\n",
                to->command, (unsigned long long)d->statistics.damaged_blocks);
    if (is && d->found.faults > 0)
        fprintf(stderr, "hearsay %s: faults in the %s: %llu; %s\n", to->command,
                d->statistics.faults > 0 ? "statistics" : "log",
                (unsigned long long)d->found.faults,
                accept_damage ? "the copy has them, too"
                              : "nothing was written; --damaged writes it all the same");
    return is && (d->found.faults == 0 || accept_damage);
}

/* ---- the summary ---- */

static const char *
show_time(struct wall at, char text[24])
{
    time_t    seconds = at.ms / 1000;
    struct tm tm;
    if (!gmtime_r(&seconds, &tm) || strftime(text, 24, "%Y-%m-%d %H:%M:%S", &tm) == 0)
        return "?";
    return text;
}

const char *
data_file_describe(const struct data_file *d, char text[200])
{
    const struct whole_report *f = &d->found;
    char                       first[24], last[24];
    int n = snprintf(text, 200, "%llu message%s in %llu topic%s", (unsigned long long)f->messages,
                     f->messages == 1 ? "" : "s", (unsigned long long)f->topics,
                     f->topics == 1 ? "" : "s");
    if (f->messages > 0)
        n += snprintf(text + n, 200 - (size_t)n, ", from %s to %s UTC", show_time(f->first, first),
                      show_time(f->last, last));
    if (d->statistics.has_statistics)
        snprintf(text + n, 200 - (size_t)n, ", and statistics of %llu series with %llu readings",
                 (unsigned long long)d->statistics.series_count,
                 (unsigned long long)d->statistics.reading_count);
    return text;
}
