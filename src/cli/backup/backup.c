/* `hearsay backup`: writes a consistent snapshot of a broker.db, even while its broker runs.
 *
 * The snapshot is checked before it gets its final name.  For standard output, the command writes
 * and checks a temporary file first, and then sends that. */
#include "cli/backup/rotation.h"
#include "cli/backup/space_guard.h"
#include "cli/cli.h"
#include "cli/layers.h"
#include "cli/data/data_file.h"
#include "cli/find_broker.h"
#include "cli/local_admin.h"
#include "io/backup_mark.h"
#include "io/portable.h"
#include "server/config/config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "backup"

enum { COMMIT_WAIT_MS = 5000 };

static const struct option_row rows[] = {
    {"data", OPTION_TEXT, DATA_FOLDER, "DIR", "data folder of the broker"},
    CLI_CONFIG_ROW,
    {"force", OPTION_FLAG, NULL, "", "replace FILE if it exists"},
    {"rotate", OPTION_NUMBER, NULL, "N",
     "treat FILE as a folder, and keep the newest N backups in it; flag only"},
    {"damaged", OPTION_FLAG, NULL, "", "keep the copy even if the log is damaged"},
    {"no-readings", OPTION_FLAG, NULL, "",
     "leave out individual readings, and keep only their aggregates"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "FILE",
    .about    = "Writes a snapshot of the broker's log, users, MQTT sessions and statistics to\n"
                "FILE, and verifies it. The broker may be running. FILE appears only when it is\n"
                "complete. If FILE is -, the backup goes to standard output, and needs temporary\n"
                "space in TMPDIR or /var/tmp.\n\n"
                "With --rotate, the command adds a dated copy to a folder, and removes its own\n"
                "oldest copies there. It keeps fewer than N if space is short, and fails rather\n"
                "than remove the last copy or fill the disk. Use --config, so that it knows the\n"
                "broker's disk-reserve. The package's hearsay-backup.timer runs this nightly.\n\n"
                "A backup does not include the configuration, cluster.key or certificates.",
    .operands_max = 1,
    .examples     = "  hearsay backup --data /var/lib/hearsay/data --force /backup/broker.db\n"
                    "  hearsay backup --config hearsay.conf --rotate 7 /backup/hearsay\n"
                    "  hearsay backup - | ssh host 'cat > broker.db'\n",
    CLI_ROWS(rows),
};
static const char *const reading_options[] = {"no-readings", NULL};

static bool
send_to_stdout(int fd, bool quiet)
{
    static uint8_t  block[1 << 16];
    struct progress progress;
    struct stat     st;
    uint64_t        done = 0;
    ssize_t         n    = fstat(fd, &st) == 0 && lseek(fd, 0, SEEK_SET) == 0 ? 1 : -1;
    progress_init(&progress, !quiet);
    while (n > 0) {
        n = read(fd, block, sizeof block);
        if (n > 0 && !cli_write(NAME, (struct str){block, (size_t)n}))
            return false;
        done += n > 0 ? (uint64_t)n : 0;
        progress_share(&progress, "sending", done, (uint64_t)st.st_size);
    }
    progress_clear(&progress);
    if (n < 0)
        fprintf(stderr, "hearsay " NAME ": cannot read the copy: %s\n", strerror(errno));
    return n == 0;
}

/* Chooses the temporary file for a backup to standard output.  The name is random, because a user
 * who created the file first could read what root then writes into it. */
static bool
choose_temp(char path[PATH_MAX])
{
    const char *dir = getenv("TMPDIR");
    uint64_t    number;
    if (isatty(STDOUT_FILENO)) {
        fprintf(stderr, "hearsay " NAME ": standard output is a terminal: name a file instead\n");
        return false;
    }
    if (!portable_fill_random(&number, sizeof number)) {
        fprintf(stderr, "hearsay " NAME ": no random numbers: %s\n", strerror(errno));
        return false;
    }
    snprintf(path, PATH_MAX, "%s/hearsay-backup-%016llx", dir && *dir ? dir : "/var/tmp",
             (unsigned long long)number);
    return true;
}

/* Returns true, after printing an error, if the destination is or may be a broker's own broker.db.
 * That broker would keep writing to the replaced file, or would start later with the old file's
 * write-ahead log (WAL). */
static bool
is_in_use(const struct new_file *to)
{
    char lock[PATH_MAX];
    int  folder = (int)(strrchr(to->path, '/') - to->path) + 1;
    if (strcmp(to->path + folder, "broker.db") != 0)
        return false;
    snprintf(lock, sizeof lock, "%.*slock", folder, to->path);
    if (access(lock, F_OK) != 0) {
        if (errno == ENOENT)
            return false;
        fprintf(stderr,
                "hearsay " NAME
                ": cannot tell whether a broker uses '%s': '%s': %s; choose another file\n",
                to->path, lock, strerror(errno));
        return true;
    }
    fprintf(stderr,
            "hearsay " NAME ": '%s' is the log of a broker: 'hearsay restore' replaces it\n",
            to->path);
    return true;
}

/* Makes the file's broker, if one runs, write its deferred messages, which it does before it lists
 * its topics.  Likewise, it commits its statistics before it lists series.  A failure is only a
 * warning, because the copy is consistent without them, and a backup of a broker in trouble is the
 * most valuable one. */
static void
request_commit(const struct data_file *file)
{
    const struct hearsay_pair limit = {"limit", "1"}, no_series = {"filter", "$SYS"};
    char                      path[PATH_MAX];
    const char               *body, *why = NULL;
    size_t                    body_bytes;
    int                       error;
    memcpy(path, file->path, sizeof path);
    struct hearsay *h = local_admin_open(dirname(path), &error);
    if (h) {
        hearsay_set_timeouts(h, COMMIT_WAIT_MS, COMMIT_WAIT_MS);
        if (hearsay_get(h, "/topics", &limit, 1, &body, &body_bytes) != HEARSAY_OK)
            why = hearsay_text(h);
        else if (data_file_find_statistics(file->path, path))
            (void)hearsay_get(h, "/series", &no_series, 1, &body, &body_bytes);
    } else if (error == EACCES && !file->is_quiet) {
        why = "the file local-admin is not readable; run the command as the user of the broker";
    }
    if (why)
        fprintf(
            stderr,
            "hearsay " NAME
            ": warning: the copy may lack QoS 0 messages that the broker has not written yet: %s\n",
            why);
    hearsay_close(h);
}

/* The backup that --force would replace may have the only copy of the lost rows.  The first such
 * backup stays, since the later ones lack the rows, too.  When the damage is over, that file gets
 * its time as a suffix, which frees the name for the next damage. */
static bool
keep_earlier_backup(const struct new_file *to, bool has_lost_rows)
{
    char kept[sizeof to->path + sizeof KEPT_SUFFIX];
    snprintf(kept, sizeof kept, "%s" KEPT_SUFFIX, to->path);
    struct stat st;
    if (!has_lost_rows && stat(kept, &st) == 0) {
        char dated[sizeof kept + sizeof "-9223372036854775807"];
        snprintf(dated, sizeof dated, "%s-%lld", kept, (long long)st.st_mtime);
        (void)rename(kept, dated);
    }
    if (!has_lost_rows || !to->force || access(to->path, F_OK) != 0 || access(kept, F_OK) == 0)
        return true;
    if (link(to->path, kept) != 0 && rename(to->path, kept) != 0) {
        fprintf(stderr,
                "hearsay " NAME
                ": cannot keep the earlier backup as '%s': %s; choose another file\n",
                kept, strerror(errno));
        return false;
    }
    fprintf(stderr, "hearsay " NAME ": the earlier backup is kept as '%s'\n", kept);
    return true;
}

/* A copy of some other file, such as an earlier backup, is not a backup of a broker. */
static void
mark_backup(const struct data_file *from)
{
    char        path[PATH_MAX];
    const char *slash = strrchr(from->path, '/');
    memcpy(path, from->path, sizeof path);
    if (strcmp(slash ? slash + 1 : from->path, "broker.db") == 0)
        backup_mark_write(dirname(path));
}

/* ---- --rotate ---- */

static char *
get_reserve_variable(const char *name)
{
    return strcmp(name, "HEARSAY_DISK_RESERVE") == 0 ? getenv(name) : NULL;
}

/* Reads disk-reserve as a broker would: from the environment, from --config, or its default. */
static bool
read_reserve(const struct options *o, uint64_t *reserve_bytes)
{
    const char   *given     = options_text(o, "config");
    char          command[] = "broker", flag[] = "--config", file[PATH_MAX];
    char *const   word[] = {command, flag, file, NULL};
    struct config config;
    struct buf    problem = {0};
    snprintf(file, sizeof file, "%s", given ? given : "");
    bool ok =
        config_load(&config, given ? 3 : 1, word, get_reserve_variable, &problem) == CONFIG_RUN;
    if (!ok)
        cli_sayf(o, "%.*s\n", STR_ARG(buf_str(&problem)));
    *reserve_bytes = config.disk_reserve;
    config_free(&config);
    buf_fini(&problem);
    return ok;
}

static enum copy_condition
judge_copy(const struct data_file *from, const struct data_file *copy)
{
    if (from->has_lost_rows || copy->found.faults > 0)
        return COPY_INCOMPLETE;
    return copy->statistics.damaged_blocks > 0 ? COPY_DAMAGED : COPY_INTACT;
}

static bool
add_rotated_copy(const struct options *o, struct rotation *r, struct data_file *from,
                 uint64_t reserve_bytes)
{
    struct space_guard guard;
    struct data_file   copy;
    struct new_file    to;
    char               text[200];
    from->omits_readings = options_flag(o, "no-readings");
    request_commit(from);
    space_guard_init(&guard, r->folder, options_text(o, "data"), reserve_bytes);
    if (!rotation_make_room(r, data_file_copy_bytes(from) + guard.spare_bytes) ||
        !rotation_begin_copy(r, &to))
        return false;
    to.is_quiet = from->is_quiet;
    space_guard_start(&guard, to.temp);
    bool ok = data_file_copy(&copy, from, &to, options_flag(o, "damaged"));
    space_guard_stop(&guard);
    ok = ok &&
         rotation_finish_copy(r, &to, judge_copy(from, &copy), (size_t)options_number(o, "rotate"));
    new_file_close(&to);
    if (ok)
        mark_backup(from);
    if (ok && !from->is_quiet)
        fprintf(stderr, "%s: %s\n", to.path, data_file_describe(&copy, text));
    return ok;
}

static int
back_up_with_rotation(const struct options *o)
{
    const char      *data = options_text(o, "data");
    struct rotation  r;
    struct data_file from;
    uint64_t         reserve_bytes;
    if (options_number(o, "rotate") < 1 || o->operand_count == 0 ||
        strcmp(o->operand[0], "-") == 0) {
        cli_sayf(o,
                 "--rotate needs a count of at least 1 and a folder, as in --rotate 3 backups\n");
        return EXIT_USAGE;
    }
    if (!read_reserve(o, &reserve_bytes))
        return EXIT_USAGE;
    bool ok = rotation_open(&r, o->operand[0], data) &&
              data_file_open(&from, NAME, data, options_flag(o, "quiet"));
    if (ok) {
        ok = add_rotated_copy(o, &r, &from, reserve_bytes);
        data_file_close(&from);
    }
    rotation_close(&r);
    return ok ? EXIT_OK : EXIT_ERROR;
}

/* ---- the command ---- */

int
cli_backup(int argc, char **argv)
{
    struct options   o;
    struct data_file from, copy;
    struct new_file  to;
    char             temp[PATH_MAX], text[200];
    int              code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!cli_check_reading_options(&o, reading_options))
        return EXIT_USAGE;
    if (!find_broker_folder(&o))
        return EXIT_USAGE;
    if (options_is_typed(&o, "rotate"))
        return back_up_with_rotation(&o);
    if (o.operand_count == 0) {
        fprintf(stderr, "hearsay " NAME ": name the file to write (hearsay " NAME " --help)\n");
        return EXIT_USAGE;
    }
    bool        is_pipe = strcmp(o.operand[0], "-") == 0, quiet = options_flag(&o, "quiet");
    const char *path = is_pipe ? temp : o.operand[0];
    if (is_pipe && !choose_temp(temp))
        return EXIT_USAGE;
    if (!data_file_open(&from, NAME, options_text(&o, "data"), quiet))
        return EXIT_ERROR;
    bool ok = new_file_open(&to, NAME, path, options_flag(&o, "force"));
    if (ok) {
        to.is_quiet         = quiet;
        from.omits_readings = options_flag(&o, "no-readings");
        request_commit(&from);
        ok = !is_in_use(&to) && data_file_copy(&copy, &from, &to, options_flag(&o, "damaged"));
        ok = ok &&
             keep_earlier_backup(&to, from.has_lost_rows || copy.statistics.damaged_blocks > 0);
        ok = ok && (is_pipe ? send_to_stdout(to.fd, quiet) : new_file_finish(&to));
        new_file_close(&to);
    }
    data_file_close(&from);
    if (ok)
        mark_backup(&from);
    if (ok && !quiet)
        fprintf(stderr, "%s: %s\n", is_pipe ? "backup" : o.operand[0],
                data_file_describe(&copy, text));
    return ok ? EXIT_OK : EXIT_ERROR;
}
