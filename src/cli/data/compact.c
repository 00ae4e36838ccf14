/* `hearsay compact`: replaces the broker.db of a stopped broker by a checked copy without free
 * pages.  The old file is complete until the rename, so the command may be interrupted at any time.
 */
#include "cli/cli.h"
#include "cli/data/data_file.h"
#include "cli/find_broker.h"
#include "io/lockdir.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define NAME "compact"

static const struct option_row rows[] = {
    {"data", OPTION_TEXT, DATA_FOLDER, "DIR", "data folder of the broker, which must be stopped"},
    CLI_CONFIG_ROW,
    {"dry-run", OPTION_FLAG, NULL, "",
     "only show how much free disk space is needed; the broker may be running"},
    {"damaged", OPTION_FLAG, NULL, "", "compact even if the log is damaged"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Rewrites broker.db without its unused space. A file from an older release needs\n"
                "this once; after that, it shrinks while the broker runs. The command checks the\n"
                "new file before it replaces the old one, and needs disk space for both.",
    .examples = "  hearsay compact --data /var/lib/hearsay/data --dry-run\n"
                "  hearsay compact --data /var/lib/hearsay/data\n",
    CLI_ROWS(rows),
};

static double
to_mib(uint64_t bytes)
{
    return (double)bytes / (1 << 20);
}

static bool
report_errno(const char *path)
{
    fprintf(stderr,
            "hearsay " NAME
            ": %s: %s; run the command as the broker's user, with --data at its folder\n",
            path, strerror(errno));
    return false;
}

static bool
report_problem(enum err e, struct buf *problem)
{
    if (e != ERR_OK)
        fprintf(stderr, "hearsay " NAME ": %.*s\n", STR_ARG(buf_str(problem)));
    buf_fini(problem);
    return e == ERR_OK;
}

/* Returns true if the disk has room for the copy. */
static bool
report_need(const struct data_file *d)
{
    struct statvfs fs;
    if (statvfs(d->path, &fs) != 0)
        return report_errno(d->path);
    uint64_t need = whole_bytes(d->whole), has = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (has < need)
        fprintf(stderr,
                "hearsay " NAME ": compacting needs %.1f MiB of free disk, but only %.1f MiB are "
                "free: free some space, or lower --retention-bytes first\n",
                to_mib(need), to_mib(has));
    else if (!d->is_quiet)
        printf("compacting needs %.1f MiB of free disk, and %.1f MiB are free\n", to_mib(need),
               to_mib(has));
    fflush(stdout);
    return has >= need;
}

static bool
settle_wal(const char *path)
{
    struct buf problem;
    buf_init(&problem, 0);
    return report_problem(whole_settle_wal(path, &problem), &problem);
}

/* The caller holds the folder's lock.  Under root, both new files get the owner of the old one. */
static bool
replace_file(const struct options *o, struct data_file *old, int lock)
{
    struct data_file copy;
    struct new_file  to;
    struct stat      was, is;
    if (stat(old->path, &was) != 0 || (geteuid() == 0 && fchown(lock, was.st_uid, was.st_gid) != 0))
        return report_errno(old->path);
    if (!new_file_open(&to, NAME, old->path, true))
        return false;
    to.is_quiet = old->is_quiet;
    bool ok     = report_need(old) && data_file_copy(&copy, old, &to, options_flag(o, "damaged"));
    data_file_close(old);
    if (ok && (fchown(to.fd, was.st_uid, was.st_gid) != 0 ||
               fchmod(to.fd, was.st_mode & 0777) != 0 || fstat(to.fd, &is) != 0))
        ok = report_errno(to.path);
    ok = ok && settle_wal(to.path) && new_file_finish(&to);
    new_file_close(&to);
    if (ok && !old->is_quiet)
        printf("%s had %.1f MiB, and now has %.1f MiB; it shrinks by itself from now on\n",
               old->path, to_mib((uint64_t)was.st_size), to_mib((uint64_t)is.st_size));
    return ok;
}

int
cli_compact(int argc, char **argv)
{
    struct options   o;
    struct data_file old;
    struct buf       problem;
    int              lock, code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!find_broker_folder(&o))
        return EXIT_USAGE;
    const char *dir = options_text(&o, "data");
    bool        ok  = false;
    if (!data_file_open(&old, NAME, dir, options_flag(&o, "quiet")))
        return EXIT_ERROR;
    buf_init(&problem, 0);
    if (options_flag(&o, "dry-run")) {
        ok = report_need(&old);
    } else if (report_problem(lockdir_take(dir, &lock, &problem), &problem)) {
        data_file_close(&old); /* until now, another command could have replaced the file */
        ok = data_file_open(&old, NAME, dir, old.is_quiet) && replace_file(&o, &old, lock);
        lockdir_release(lock);
    }
    data_file_close(&old);
    return ok ? cli_finish(NAME) : EXIT_ERROR;
}
