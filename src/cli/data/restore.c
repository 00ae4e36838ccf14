/* `hearsay restore`: checks a backup, and installs it as the broker.db of a stopped broker. */
#include "cli/cli.h"
#include "cli/data/data_file.h"
#include "cli/find_broker.h"
#include "cli/layers.h"
#include "io/lockdir.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define NAME "restore"

enum { RETENTION_DAYS = 30, DAY_S = 24 * 3600, LOG_MODE = 0640 };

static const struct option_row rows[] = {
    {"data", OPTION_TEXT, DATA_FOLDER, "DIR", "data folder of the broker, which must be stopped"},
    CLI_CONFIG_ROW,
    {"force", OPTION_FLAG, NULL, "", "replace the existing log and statistics"},
    {"damaged", OPTION_FLAG, NULL, "", "restore even if the backup is damaged"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "FILE",
    .about    = "Verifies a backup, and restores it into the broker's data folder. If FILE is -,\n"
                "the backup is read from standard input. When you start the broker afterwards,\n"
                "it fetches missing messages from the other brokers, and numbers new messages in\n"
                "a new stream, so that ids never conflict. Never restore the same backup to two\n"
                "brokers.",
    .operands_max = 1,
    .examples     = "  hearsay restore --data /var/lib/hearsay/data /backup/broker.db\n"
                    "  ssh host 'cat broker.db' | hearsay restore -\n",
    CLI_ROWS(rows),
};

/* Creates the data folder if necessary, and locks it.  Files that belong to root would keep the
 * broker from starting.  So under root, the lock file gets the owner of the folder, and a new
 * folder gets the owner of its parent. */
static enum err
lock_folder(const char *dir, bool is_new, int *lock, struct buf *problem)
{
    struct stat st;
    char        parent[PATH_MAX];
    enum err    e = lockdir_take(dir, lock, problem);
    if (e != ERR_OK || geteuid() != 0)
        return e;
    snprintf(parent, sizeof parent, "%s/..", dir);
    if (stat(is_new ? parent : dir, &st) != 0 || fchown(*lock, st.st_uid, st.st_gid) != 0 ||
        (is_new && lchown(dir, st.st_uid, st.st_gid) != 0))
        fprintf(stderr, "hearsay " NAME ": the owner of '%s' stays root: %s\n", dir,
                strerror(errno));
    return e;
}

/* Removes the folder that a failed restore has created.  If a broker has started there meanwhile,
 * the folder is not empty, and stays. */
static void
remove_folder(const char *dir)
{
    char lock[PATH_MAX];
    int  n = snprintf(lock, sizeof lock, "%s/lock", dir);
    if (n < (int)sizeof lock && unlink(lock) == 0)
        (void)rmdir(dir);
}

static bool
set_owner_and_mode(const char *dir, int file)
{
    struct stat st;
    return fchmod(file, LOG_MODE) == 0 &&
           (geteuid() != 0 || (stat(dir, &st) == 0 && fchown(file, st.st_uid, st.st_gid) == 0));
}

static bool
report_write_error(const struct new_file *to, int error)
{
    fprintf(stderr, "hearsay " NAME ": cannot write '%s': %s\n", to->path,
            error == EBUSY ? "another program (a sqlite3 shell?) reads the old one: close that"
                           : strerror(error));
    return false;
}

/* A write-ahead log (WAL) may hold messages even if its broker.db is missing.  Returns true if
 * there is no WAL, or an empty one.  Otherwise it prints why the WAL has to stay. */
static bool
may_remove_wal(const char *wal)
{
    struct stat st;
    int         error = stat(wal, &st) == 0 ? 0 : errno;
    if (error == ENOENT || (error == 0 && st.st_size == 0))
        return true;
    if (error == 0)
        fprintf(stderr, "hearsay " NAME ": '%s' has messages; --force removes it\n", wal);
    else
        fprintf(stderr,
                "hearsay " NAME ": cannot tell whether '%s' has messages: %s; --force removes it\n",
                wal, strerror(error));
    return false;
}

/* Copies the backup into the folder and checks it, and then replaces the old broker.db.  The caller
 * holds the folder's lock. */
static bool
install_backup(const struct options *o, const char *dir, struct data_file *d)
{
    struct data_file from;
    struct new_file  to;
    char             path[PATH_MAX], wal[PATH_MAX];
    struct stat      st;
    bool             is_input = strcmp(o->operand[0], "-") == 0, force = options_flag(o, "force");
    snprintf(path, sizeof path, "%s/broker.db", dir);
    snprintf(wal, sizeof wal, "%s/broker.db-wal", dir);
    if (!force && stat(path, &st) != 0 && !may_remove_wal(wal))
        return false;
    const struct layer_backups *layer = program_commands.backups;
    /* SQLite would not copy such a file, so it is copied byte by byte, and then mended. */
    if (!is_input && layer && layer->needs_mending(o->operand[0]))
        is_input = freopen(o->operand[0], "r", stdin) != NULL;
    if (!is_input && !data_file_open(&from, NAME, o->operand[0], options_flag(o, "quiet")))
        return false;
    bool ok = new_file_open(&to, NAME, path, force);
    if (ok) {
        to.is_quiet = options_flag(o, "quiet");
        ok          = data_file_copy(d, is_input ? NULL : &from, &to, options_flag(o, "damaged")) &&
             (set_owner_and_mode(dir, to.fd) || report_write_error(&to, errno));
        int error = ok ? whole_remove_side_files(to.path) : 0;
        ok        = ok && (error == 0 || report_write_error(&to, error)) &&
             (!layer || layer->unpack(o, &to)) && new_file_finish(&to);
        new_file_close(&to);
    } else if (!force && !is_input && layer) {
        layer->announce_replacement(o, path, from.path);
    }
    if (!is_input)
        data_file_close(&from);
    return ok;
}

static void
report_success(const struct data_file *d, const char *dir)
{
    char text[200], log[PATH_MAX], statistics[PATH_MAX];
    snprintf(log, sizeof log, "%s/broker.db", dir);
    fprintf(stderr, "restored to %s: %s\n", dir, data_file_describe(d, text));
    fprintf(stderr,
            "Start the broker with its usual options. In a cluster, it fetches the messages "
            "that are newer than the backup from the other brokers.\n");
    if (!d->statistics.has_statistics && data_file_find_statistics(log, statistics))
        fprintf(stderr,
                "The backup has no statistics, so '%s' stays. If you go back to an older release, "
                "which may refuse that file, move it out of the folder.\n",
                statistics);
    if (d->found.messages > 0 && time(NULL) - d->found.first.ms / 1000 > RETENTION_DAYS * DAY_S)
        fprintf(stderr,
                "An hour after the start, it removes messages older than --retention (%d days by "
                "default): set a longer one to keep them.\n",
                RETENTION_DAYS);
}

int
cli_restore(int argc, char **argv)
{
    struct options   o;
    struct data_file d;
    struct buf       problem;
    int              lock, code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!find_broker_folder(&o))
        return EXIT_USAGE;
    if (o.operand_count == 0) {
        fprintf(stderr, "hearsay " NAME ": name the backup (hearsay " NAME " --help)\n");
        return EXIT_USAGE;
    }
    const char *dir    = options_text(&o, "data");
    bool        is_new = access(dir, F_OK) != 0 && errno == ENOENT;
    buf_init(&problem, 0);
    if (lock_folder(dir, is_new, &lock, &problem) != ERR_OK) {
        fprintf(stderr, "hearsay " NAME ": %.*s\n", STR_ARG(buf_str(&problem)));
        buf_fini(&problem);
        return EXIT_ERROR;
    }
    buf_fini(&problem);
    bool ok = install_backup(&o, dir, &d);
    if (!ok && is_new)
        remove_folder(dir);
    lockdir_release(lock);
    if (ok && !options_flag(&o, "quiet"))
        report_success(&d, dir);
    return ok ? EXIT_OK : EXIT_ERROR;
}
