#include "history/store/bundle.h"

#include "history/store/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BUSY_MS = 10000, FILE_MODE = 0640, FAULTS_REPORTED_MAX = 20, WRITE_VERSION_AT = 18 };

/* The columns are named, because a user may have added some. */
#define COPY(name, columns)                                                                        \
    "INSERT INTO main.statistics_" name " (" columns ") SELECT " columns                           \
    " FROM source.statistics_" name ";"
#define VALUES "count, min, max, sum, last, last_age"
#define FIGURES "first, first_age, area, covered_ms, has_ended, stale_ms, runs"
#define INDEXED                                                                                    \
    "id, day, topic, from_ms, until_ms, stage, age_day" /* the columns of statistics_places */

/* SALVAGED_BLOCKS is slower, and copies each unreadable block as an empty one.  An empty block
 * counts as damaged, so a broker looks for its readings in the log and at the peers. */
enum content { OLD_ROWS = 1, ROWS = 2, BLOCKS = 4, SALVAGED_BLOCKS = 8 };
enum { WITH_READINGS = BLOCKS | SALVAGED_BLOCKS, ALWAYS = OLD_ROWS | ROWS | WITH_READINGS };

/* A copy keeps the version of its source, so that the release that wrote a backup can still start
 * after a later one has restored it.  Only a broker converts the file. */
static const char old_schema[] =
#include "statistics.inc"
    "CREATE TABLE statistics_late (topic INTEGER NOT NULL, hour INTEGER NOT NULL,"
    " from_ms INTEGER NOT NULL, until_ms INTEGER NOT NULL, PRIMARY KEY (topic, hour)) WITHOUT "
    "ROWID";

static const struct {
    unsigned    contents;
    const char *text;
} copy_steps[] = {
    {OLD_ROWS, old_schema},
    {ROWS | WITH_READINGS, statistics_schema},
    {ALWAYS, COPY("state", "name, value")},
    {ALWAYS, COPY("series", "id, topic, field, first_day, last_day, is_partial")},
    {ALWAYS, COPY("steps", "step, series, " VALUES)},
    {ALWAYS, COPY("stale", "topic, from_ms, until_ms, is_pause")},
    {ALWAYS, COPY("deletions", "id")},
    {OLD_ROWS, COPY("hours", "day, series, hour, " VALUES)},
    {OLD_ROWS, COPY("late", "topic, hour, from_ms, until_ms")},
    {ROWS | WITH_READINGS, COPY("hours", "day, series, hour, " VALUES ", " FIGURES)},
    {ROWS | WITH_READINGS, COPY("ends", "series, hour, ms")},
    {ROWS | WITH_READINGS, COPY("purged", "hour, topic")},
    {ROWS | WITH_READINGS, COPY("kinds", "topic, field, kinds, from_ms, until_ms")},
    /* A broker that misses this row builds blocks from its log. */
    {ROWS, "DELETE FROM main.statistics_state WHERE name = 'ids'"},
    {WITH_READINGS, COPY("untidy", "day")},
    {WITH_READINGS, COPY("ids", "hour, stream, first, last")},
    {WITH_READINGS, COPY("sizes", "topic, bytes, points_until")},
    {BLOCKS, COPY("blocks", INDEXED ", expires_ms, data")},
    {SALVAGED_BLOCKS,
     "INSERT INTO main.statistics_blocks (" INDEXED ", expires_ms, data) SELECT " INDEXED
     ", iif(is_readable(id), expires_ms, NULL), iif(is_readable(id), data, x'')"
     " FROM source.statistics_blocks INDEXED BY statistics_places ORDER BY day, topic"},
    {ALWAYS, "COMMIT"},
};

#define DROP(name) "DROP TABLE IF EXISTS main.statistics_" name ";"
#define DROP_ROWS DROP("steps") DROP("hours") DROP("late") DROP("stale") DROP("deletions")
#define DROP_BLOCKS                                                                                \
    DROP("blocks")                                                                                 \
    DROP("untidy") DROP("ids") DROP("sizes") DROP("purged") DROP("ends") DROP("kinds")
#define DROP_ALL                                                                                   \
    "DROP VIEW statistics; DROP VIEW statistics_keys;" DROP("state") DROP("series")                \
        DROP_ROWS DROP_BLOCKS

static enum err
explain(sqlite3 *db, int rc, struct buf *problem)
{
    int system = db ? sqlite3_system_errno(db) : 0;
    if (rc == SQLITE_OK || rc == SQLITE_DONE)
        return ERR_OK;
    bool is_full = (rc & 0xff) == SQLITE_FULL || system == ENOSPC;
    buf_sayf(problem, "the statistics cannot be copied or read: %s",
             is_full ? "the disk is full; free some space"
             : db    ? sqlite3_errmsg(db)
                     : sqlite3_errstr(rc));
    if (is_full)
        return ERR_FULL;
    bool is_damaged = rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB || rc == SQLITE_CONSTRAINT ||
                      rc == SQLITE_ERROR || (rc == SQLITE_IOERR && system == EIO);
    return is_damaged ? ERR_CORRUPT : ERR_IO;
}

static int
open_file(const char *path, int flags, sqlite3 **db)
{
    int rc = sqlite3_open_v2(path, db, flags | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK)
        sqlite3_busy_timeout(*db, BUSY_MS);
    return rc;
}

static int
read_number(sqlite3 *db, const char *text, uint64_t *number)
{
    sqlite3_stmt *q  = NULL;
    int           rc = sqlite3_prepare_v2(db, text, -1, &q, NULL);
    if (rc == SQLITE_OK && (rc = sqlite3_step(q)) == SQLITE_ROW)
        *number = (uint64_t)sqlite3_column_int64(q, 0);
    sqlite3_finalize(q);
    return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int
find_tables(sqlite3 *db, bool *has_tables)
{
    uint64_t count = 0;
    int rc = read_number(db, "SELECT count(*) FROM sqlite_schema WHERE name = 'statistics_state'",
                         &count);
    *has_tables = count > 0;
    return rc;
}

/* Returns the only value of a query, or 0 after any error. */
static uint64_t
ask_file(const char *path, const char *text)
{
    sqlite3 *db     = NULL;
    uint64_t number = 0;
    if (open_file(path, SQLITE_OPEN_READONLY, &db) == SQLITE_OK)
        (void)read_number(db, text, &number);
    sqlite3_close(db);
    return number;
}

/* A failure leaves the target as it was.  The journal stays small, since the rows go to new pages.
 */
static int
copy_content(sqlite3 *db, enum content content)
{
    uint64_t version = 0;
    int      rc      = sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = read_number(
            db, "SELECT max(value) FROM source.statistics_state WHERE name = 'version'", &version);
    for (size_t i = 0; rc == SQLITE_OK && i < sizeof copy_steps / sizeof *copy_steps; i++)
        if (copy_steps[i].contents & (version == 1 ? OLD_ROWS : content))
            rc = sqlite3_exec(db, copy_steps[i].text, NULL, NULL, NULL);
    return rc;
}

/* The probe has a connection of its own, since a transaction that has met damage cannot commit. */
static void
probe_block(sqlite3_context *call, int count, sqlite3_value **id)
{
    sqlite3_stmt *probe = sqlite3_user_data(call);
    (void)count;
    sqlite3_bind_value(probe, 1, *id);
    int rc = sqlite3_step(probe);
    sqlite3_result_int(call, rc == SQLITE_DONE ||
                                 (rc == SQLITE_ROW && sqlite3_column_bytes(probe, 0) > 0));
    sqlite3_reset(probe);
}

static int
copy_tables(sqlite3 *db, const char *source, enum content content)
{
    sqlite3      *reader = NULL;
    sqlite3_stmt *probe  = NULL;
    char *text = sqlite3_mprintf("PRAGMA main.journal_mode = MEMORY; ATTACH %Q AS source", source);
    int   rc   = text ? sqlite3_exec(db, text, NULL, NULL, NULL) : SQLITE_NOMEM;
    sqlite3_free(text);
    if (rc == SQLITE_OK)
        rc = copy_content(db, content);
    if (content == BLOCKS &&
        (rc == SQLITE_CORRUPT || rc == SQLITE_CONSTRAINT || rc == SQLITE_IOERR) &&
        open_file(source, SQLITE_OPEN_READONLY, &reader) == SQLITE_OK &&
        sqlite3_prepare_v2(reader, "SELECT data FROM statistics_blocks WHERE id = ?", -1, &probe,
                           NULL) == SQLITE_OK) {
        (void)sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
        sqlite3_create_function(db, "is_readable", 1, SQLITE_UTF8, probe, probe_block, NULL, NULL);
        rc = copy_content(db, SALVAGED_BLOCKS);
    }
    sqlite3_finalize(probe);
    sqlite3_close(reader);
    return rc;
}

static enum err
pack_content(const char *statistics, const char *backup, enum content content, struct buf *problem)
{
    sqlite3 *db         = NULL;
    bool     has_tables = false;
    int      rc         = open_file(backup, SQLITE_OPEN_READWRITE, &db);
    if (rc == SQLITE_OK)
        rc = find_tables(db, &has_tables);
    if (rc == SQLITE_OK && !has_tables)
        rc = copy_tables(db, statistics, content);
    enum err e = explain(db, rc, problem);
    sqlite3_close(db);
    return e;
}

enum err
bundle_pack(const char *statistics, const char *backup, struct buf *problem)
{
    return pack_content(statistics, backup, BLOCKS, problem);
}

enum err
bundle_pack_rows(const char *statistics, const char *backup, struct buf *problem)
{
    return pack_content(statistics, backup, ROWS, problem);
}

uint64_t
bundle_block_bytes(const char *statistics)
{
    return ask_file(statistics, "SELECT total(bytes) FROM statistics_sizes");
}

bool
bundle_may_lack_rows(const char *statistics)
{
    char aside[PATH_MAX];
    snprintf(aside, sizeof aside, "%s" DAMAGED_SUFFIX, statistics);
    return access(aside, F_OK) == 0 || damage_count_kept_files(statistics) > 0;
}

/* ---- unpacking ---- */

/* A file of root would keep the broker from opening it, so the file gets the backup's owner. */
static int
create_like(const char *path, const char *model)
{
    struct stat st;
    unlink(path);
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd < 0)
        return errno;
    int error = geteuid() == 0 && stat(model, &st) == 0 && fchown(fd, st.st_uid, st.st_gid) != 0
                    ? errno
                    : 0;
    close(fd);
    return error;
}

static enum err
write_statistics(const char *backup, const char *statistics, struct buf *problem)
{
    char     temp[PATH_MAX], side[PATH_MAX], pragmas[200];
    sqlite3 *db = NULL;
    bool     is_old =
        ask_file(backup, "SELECT value FROM statistics_state WHERE name = 'version'") == 1;
    snprintf(temp, sizeof temp, "%s.new", statistics);
    snprintf(pragmas, sizeof pragmas,
             "PRAGMA page_size = 4096; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA application_id = "
             "%d; PRAGMA user_version = %d",
             STATISTICS_APPLICATION_ID, is_old ? 1 : STATISTICS_VERSION);
    int error = create_like(temp, backup),
        rc    = error == 0 ? open_file(temp, SQLITE_OPEN_READWRITE, &db) : SQLITE_OK;
    if (db && rc == SQLITE_OK)
        rc = sqlite3_exec(db, pragmas, NULL, NULL, NULL);
    if (db && rc == SQLITE_OK)
        rc = copy_tables(db, backup, BLOCKS);
    enum err e = explain(db, rc, problem);
    sqlite3_close(db);
    snprintf(side, sizeof side, "%s" DAMAGED_SUFFIX, statistics);
    if (e == ERR_OK && error == 0 && access(side, F_OK) == 0 && !damage_keep_file(statistics, side))
        error = errno;
    static const char *const suffixes[] = {"-wal", "-shm"};
    for (size_t i = 0; e == ERR_OK && error == 0 && i < sizeof suffixes / sizeof *suffixes; i++) {
        snprintf(side, sizeof side, "%s%s", statistics, suffixes[i]);
        unlink(side);
    }
    if (e == ERR_OK && error == 0 && rename(temp, statistics) != 0)
        error = errno;
    if (error != 0)
        buf_sayf(problem, "cannot write '%s': %s", statistics, strerror(error));
    unlink(temp);
    return error != 0 ? ERR_IO : e;
}

enum err
bundle_unpack(const char *backup, const char *statistics, bool is_wanted, struct buf *problem)
{
    sqlite3 *db         = NULL;
    bool     has_tables = false;
    uint64_t version    = 0;
    int      rc         = open_file(backup, SQLITE_OPEN_READWRITE, &db);
    if (rc != SQLITE_OK || find_tables(db, &has_tables) != SQLITE_OK || !has_tables) {
        sqlite3_close(db); /* the store reports a file that cannot be read */
        return ERR_OK;
    }
    enum err e = explain(
        db, read_number(db, "SELECT value FROM statistics_state WHERE name = 'version'", &version),
        problem);
    if (e == ERR_OK && version > STATISTICS_VERSION) {
        buf_sayf(problem, "a newer hearsay wrote its statistics: install that version");
        e = ERR_STALE;
    }
    if (e == ERR_OK && is_wanted)
        e = write_statistics(backup, statistics, problem);
    if (e == ERR_OK)
        e = explain(db,
                    sqlite3_exec(db,
                                 "PRAGMA secure_delete = FAST; BEGIN;" DROP_ALL
                                 "PRAGMA incremental_vacuum; COMMIT",
                                 NULL, NULL, NULL),
                    problem);
    sqlite3_close(db);
    return e;
}

/* A broker turns its file to WAL mode, which the header shows. */
bool
bundle_is_backup(const char *path)
{
    uint8_t version = 0;
    int     fd      = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_read = pread(fd, &version, 1, WRITE_VERSION_AT) == 1;
    close(fd);
    return is_read && version == 1;
}

/* ---- mending ---- */

#define OWN_TABLES "FROM sqlite_schema s WHERE type = 'table' AND name GLOB 'statistics_*'"

bool
bundle_needs_mending(const char *backup)
{
    return bundle_is_backup(backup) && ask_file(backup, "SELECT count(*) " OWN_TABLES) > 0 &&
           ask_file(backup, "SELECT value FROM statistics_state WHERE name = 'version'") <=
               STATISTICS_VERSION &&
           !ask_file(
               backup,
               "SELECT min((SELECT * FROM pragma_integrity_check(s.name)) = 'ok') " OWN_TABLES);
}

/* SQLite can neither copy nor drop a table with a damaged page, but it can forget the table. */
enum err
bundle_mend(const char *backup, bool may_omit, struct buf *problem)
{
    static const char forget[] = "PRAGMA writable_schema = ON;"
                                 "DELETE FROM sqlite_schema WHERE tbl_name GLOB 'statistics*';"
                                 "PRAGMA writable_schema = RESET; VACUUM";
    char              saved[PATH_MAX - sizeof DAMAGED_SUFFIX];
    sqlite3          *db = NULL;
    snprintf(saved, sizeof saved, "%s.statistics", backup);
    enum err e          = write_statistics(backup, saved, problem);
    bool     is_omitted = e == ERR_CORRUPT && may_omit;
    if (e == ERR_CORRUPT && !may_omit)
        buf_sayf(problem, ". Use another backup, or add --damaged to restore only the log");
    if (e != ERR_OK && !is_omitted)
        return e;
    buf_reset(problem);
    int rc = open_file(backup, SQLITE_OPEN_READWRITE, &db);
    e = explain(db, rc == SQLITE_OK ? sqlite3_exec(db, forget, NULL, NULL, NULL) : rc, problem);
    sqlite3_close(db);
    if (e == ERR_OK && !is_omitted)
        e = bundle_pack(saved, backup, problem);
    unlink(saved);
    return e;
}

/* ---- checking ---- */

struct checker {
    sqlite3 *db;
    void (*fault)(void *ctx, const char *line);
    void                 *ctx;
    struct bundle_report *found;
};

static void
print_fault(struct checker *c, const char *text, uint64_t count)
{
    char line[300];
    snprintf(line, sizeof line,
             count > 1 ? "the statistics: %.200s (%llu times)" : "the statistics: %.200s", text,
             (unsigned long long)count);
    for (char *at = line; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = ' ';
    if (c->found->faults + c->found->damaged_blocks < FAULTS_REPORTED_MAX)
        c->fault(c->ctx, line);
}

static void
report_fault(struct checker *c, const char *text, uint64_t count)
{
    print_fault(c, text, count);
    c->found->faults += count;
}

static int
check_pages(struct checker *c)
{
    sqlite3_stmt *q  = NULL;
    int           rc = sqlite3_prepare_v2(c->db, "PRAGMA integrity_check(20)", -1, &q, NULL);
    while ((rc == SQLITE_OK || rc == SQLITE_ROW) && (rc = sqlite3_step(q)) == SQLITE_ROW) {
        const char *line = (const char *)sqlite3_column_text(q, 0);
        if (line && strcmp(line, "ok") != 0)
            report_fault(c, line, 1);
    }
    sqlite3_finalize(q);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* The sum may differ from its bounds by the errors of rounding. */
#define COUNT_ROWS(table)                                                                          \
    "SELECT count(*), total(NOT (count > 0 AND min <= last AND last <= max AND last_age >= 0"      \
    " AND sum / count BETWEEN min - (abs(min) + abs(max)) / 1e6 AND max + (abs(min) + abs(max)) "  \
    "/ 1e6)),"                                                                                     \
    " total(series NOT IN (SELECT id FROM statistics_series)) FROM " table

static int
check_rows(struct checker *c, const char *text)
{
    sqlite3_stmt *q  = NULL;
    int           rc = sqlite3_prepare_v2(c->db, text, -1, &q, NULL);
    if (rc == SQLITE_OK && (rc = sqlite3_step(q)) == SQLITE_ROW) {
        c->found->row_count += (uint64_t)sqlite3_column_int64(q, 0);
        if (sqlite3_column_int64(q, 1) > 0)
            report_fault(c, "the numbers of a row contradict each other",
                         (uint64_t)sqlite3_column_int64(q, 1));
        if (sqlite3_column_int64(q, 2) > 0)
            report_fault(c, "a row belongs to no series", (uint64_t)sqlite3_column_int64(q, 2));
    }
    sqlite3_finalize(q);
    return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int
check_blocks(struct checker *c)
{
    static const char text[] =
        "SELECT data, from_ms, until_ms, stage, day, s.topic, printf('the block with readings from "
        "%s UTC is damaged, in the topic %Q', "
        "datetime(from_ms / 1000, 'unixepoch'), s.topic) FROM statistics_blocks b LEFT JOIN "
        "statistics_series s ON s.id = b.topic";
    struct block_coder *coder = block_coder_new();
    struct samples      list  = {0};
    sqlite3_stmt       *q     = NULL;
    int                 rc    = sqlite3_prepare_v2(c->db, text, -1, &q, NULL);
    while ((rc == SQLITE_OK || rc == SQLITE_ROW) && (rc = sqlite3_step(q)) == SQLITE_ROW) {
        samples_reset(&list);
        if (block_decode(coder, keeper_text(q, 0), (struct field_choice){0}, &list) == ERR_OK &&
            list.count > 0 && list.at->ms == sqlite3_column_int64(q, 1) &&
            list.at[list.count - 1].ms + 1 == sqlite3_column_int64(q, 2) &&
            time_index(list.at->ms, DAY_MS) == sqlite3_column_int64(q, 4) &&
            keeper_text(q, 5).n > 0) {
            for (size_t i = 0; i < list.count; i++)
                c->found->reading_count += list.at[i].count;
            continue;
        }
        print_fault(c, (const char *)sqlite3_column_text(q, 6), 1);
        c->found->damaged_blocks++;
        c->found->known_blocks += sqlite3_column_int(q, 3) == STAGE_DAMAGED;
    }
    sqlite3_finalize(q);
    samples_fini(&list);
    block_coder_free(coder);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

enum err
bundle_check(const char *path, enum bundle_depth depth, void (*fault)(void *ctx, const char *line),
             void *ctx, struct bundle_report *found, struct buf *problem)
{
    struct checker c = {NULL, fault, ctx, found};
    *found           = (struct bundle_report){0};
    int rc           = open_file(path, SQLITE_OPEN_READONLY, &c.db);
    if (rc == SQLITE_OK)
        rc = sqlite3_exec(c.db, "BEGIN", NULL, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = find_tables(c.db, &found->has_statistics);
    if (rc == SQLITE_OK && depth == BUNDLE_PAGES)
        rc = check_pages(&c);
    if (rc == SQLITE_OK && found->has_statistics)
        rc = read_number(c.db, "SELECT count(field) FROM statistics_series", &found->series_count);
    if (rc == SQLITE_OK && found->has_statistics)
        rc = check_rows(&c, COUNT_ROWS("statistics_steps"));
    if (rc == SQLITE_OK && found->has_statistics)
        rc = check_rows(&c, COUNT_ROWS("statistics_hours"));
    uint64_t version = 0;
    if (rc == SQLITE_OK && found->has_statistics && depth != BUNDLE_ROWS)
        rc = read_number(c.db, "SELECT max(value) FROM statistics_state WHERE name = 'version'",
                         &version);
    if (rc == SQLITE_OK && version == STATISTICS_VERSION)
        rc = check_blocks(&c);
    enum err e = explain(c.db, rc, problem);
    if (e == ERR_CORRUPT) {
        report_fault(&c, sqlite3_errmsg(c.db), 1);
        buf_reset(problem);
    }
    sqlite3_close(c.db);
    return e == ERR_CORRUPT ? ERR_OK : e;
}
