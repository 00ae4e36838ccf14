#include "store/store_start.h"
#include "store/wal/store_room.h"
#include "store/records/store_record_table.h"
#include "store/topics/store_retained.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "store/store_pack.h"
#include "store/store_erase_hooks.h"
#include "store/store_tombstones.h"
#include "store/store_lagging_heads.h"
#include "store/store_turns.h"
#include "store/store_trail.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Another program that has the file open may be recovering the WAL after our crash. */
enum { OPEN_WAIT_MS = 2000 };

/* On an existing file, setting auto_vacuum would be a write. */
static const char new_pragmas[] = "PRAGMA page_size = 4096; PRAGMA auto_vacuum = INCREMENTAL";

/* trusted_schema stays on: without it, SQLite 3.40 calls a file malformed that has a user's index
 * on a JSON function. */
static const char pragmas[] = "PRAGMA page_size = 4096;"
                              "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
                              "PRAGMA wal_autocheckpoint = 0; PRAGMA locking_mode = NORMAL;"
                              "PRAGMA cache_size = -2000; PRAGMA mmap_size = 0;"
                              "PRAGMA temp_store = MEMORY; PRAGMA secure_delete = FAST;"
                              "PRAGMA foreign_keys = OFF";

static char *
text_of(const char *format, ...)
{
    va_list ap;
    char   *text = NULL;
    va_start(ap, format);
    int n = vasprintf(&text, format, ap);
    va_end(ap);
    CHECK(n >= 0);
    return text;
}

static void
say(struct buf *problem, const char *format, ...)
{
    char    line[1024];
    va_list ap;
    if (problem->n > 0)
        return; /* the first one knew best */
    va_start(ap, format);
    vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    enum err e = buf_add(problem, str_of(line));
    (void)e; /* a missing message is no reason to fail otherwise */
}

/* `suffix` says which file it is: broker.db, or one beside it. */
static void
explain(const struct store *s, const char *suffix, enum err e, int system, struct buf *problem)
{
    if (s->db && (sqlite3_errcode(s->db) & 0xff) == SQLITE_READONLY)
        system = EACCES; /* SQLite found out before the system had to */
    if (e == ERR_FULL || system == ENOSPC || system == EDQUOT)
        say(problem, "cannot write %s%s: the disk is full; free some space and start again",
            s->path, suffix);
    else if (e == ERR_BUSY)
        say(problem, "%s is locked by another program (a sqlite3 shell?): close it", s->path);
    else if (system == EACCES || system == EPERM || system == EROFS)
        say(problem,
            "cannot write %s%s: %s; give the broker's user write access to the folder and what is "
            "in it, or choose another one with --data",
            s->path, suffix, strerror(system));
    else if (system == ENOENT || system == ENOTDIR)
        say(problem, "cannot open %s%s: %s; create the folder, or choose another one with --data",
            s->path, suffix, strerror(system));
    else
        say(problem, "cannot open %s%s: %s; check the disk, or choose another folder with --data",
            s->path, suffix,
            system  ? strerror(system)
            : s->db ? sqlite3_errmsg(s->db)
                    : err_text(e));
}

/* ---- files ---- */

/* SQLite would give it another mode; a WAL without its file must not fill a new one. */
static enum err
make_file(struct store *s, struct buf *problem)
{
    const char *suffix;
    bool        is_due;
    if (aside_check_due(s, &is_due, &suffix) != ERR_OK) {
        explain(s, suffix, ERR_IO, errno, problem);
        return ERR_IO;
    }
    if (is_due) {
        enum err e = aside_put(s, problem);
        if (e != ERR_OK)
            return e;
        s->was_corrupt = true;
    }
    int fd = open(s->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, STORE_FILE_MODE);
    if (fd < 0 && errno == EEXIST)
        return ERR_OK;
    if (fd < 0) {
        int error = errno;
        explain(s, "", ERR_IO, error, problem);
        return error == ENOSPC || error == EDQUOT ? ERR_FULL : ERR_IO;
    }
    close(fd);
    return aside_sync_folder(s);
}

/* ---- opening ---- */

static void
close_db(struct store *s)
{
    copier_end(s);
    record_table_close(s);
    survey_fini(&s->survey);
    for (int i = 0; i < SQL_COUNT; i++) {
        sqlite3_finalize(s->sql[i]);
        s->sql[i] = NULL;
    }
    sqlite3_close(s->db);
    s->db = NULL;
    if (s->index_fd > 0)
        close(s->index_fd);
    if (s->file_fd > 0)
        close(s->file_fd);
    s->index_fd = s->file_fd = 0;
}

static enum err
open_db(struct store *s, struct buf *problem)
{
    int rc = vfs_open(s->path, &s->db);
    if (rc != SQLITE_OK)
        return sql_failed(s->db, rc, s->path);
    sqlite3_extended_result_codes(s->db, 1);
    sqlite3_busy_timeout(s->db, OPEN_WAIT_MS);
    s->unpacker = store_trail_register(s->db) ? unpack_register(s->db) : NULL;
    if (!s->unpacker)
        return sql_failed(s->db, SQLITE_NOMEM, "open");
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, !s->ignores_triggers, NULL);
    if (sqlite3_db_readonly(s->db, "main") == 1) {
        explain(s, "", ERR_IO, EACCES, problem);
        return ERR_IO;
    }
    struct stat st;
    if (stat(s->path, &st) != 0) {
        explain(s, "", ERR_IO, errno, problem);
        return ERR_IO;
    }
    s->device  = st.st_dev;
    s->inode   = st.st_ino;
    enum err e = st.st_size == 0 ? sql_exec(s->db, new_pragmas) : ERR_OK;
    if (e == ERR_OK)
        e = sql_exec(s->db, pragmas);
    if (e == ERR_OK)
        e = tombstones_register(s);
    if (e == ERR_OK)
        aside_check_wal(s);
    tend_watch_wal(s); /* after wal_autocheckpoint, which takes the place of its hook */
    return e;
}

static enum err
attempt(struct store *s, const struct store_config *config, struct buf *problem)
{
    const char *suffix;
    enum err    e = rewrite_wal(s, &suffix);
    if (e != ERR_OK) {
        explain(s, suffix, e, errno, problem);
        return e;
    }
    e = make_file(s, problem);
    if (e == ERR_OK)
        e = open_db(s, problem);
    if (e == ERR_OK)
        e = schema_ready(s, config->cluster, problem);
    if (e == ERR_OK)
        e = sql_statements(s);
    if (e == ERR_OK)
        e = heads_check(s);
    if (e == ERR_OK)
        e = load_state(s);
    if (e == ERR_OK)
        e = retained_msgs_open(s);
    if (e == ERR_OK)
        e = record_table_open(s);
    if (e == ERR_OK)
        e = load_recovered(s);
    if (e != ERR_OK && e != ERR_CORRUPT)
        explain(s, "", e, s->db ? sqlite3_system_errno(s->db) : errno, problem);
    return e;
}

/* A file that the store cannot use may still be sound, because another program has changed it.  An
 * empty file in its place would hide all of its messages. */
static enum err
recover_file(struct store *s, const struct store_config *config, struct buf *problem)
{
    enum err e = ERR_CORRUPT;
    while (e == ERR_CORRUPT && s->db && foreign_clear_obstacle(s)) {
        close_db(s);
        load_recovered_fini(s);
        e = attempt(s, config, problem);
    }
    if (e != ERR_CORRUPT)
        return e;
    close_db(s);
    load_recovered_fini(s);
    e = aside_check_file(s, problem);
    if (e == ERR_CORRUPT)
        e = aside_put(s, problem);
    if (e != ERR_OK)
        return e;
    s->was_corrupt = true;
    return attempt(s, config, problem);
}

static struct store_turns *
turns_new(void)
{
    struct store_turns *turns = mem_new(sizeof *turns);
    CHECK(pthread_mutex_init(&turns->turnstile, NULL) == 0);
    CHECK(pthread_rwlock_init(&turns->lock, NULL) == 0);
    return turns;
}

static void
free_store(struct store *s)
{
    close_db(s);
    wal_sync_fini(&s->sync);
    pthread_mutex_destroy(&s->turns->turnstile);
    pthread_rwlock_destroy(&s->turns->lock);
    mem_free(s->turns);
    lagging_heads_free(s->lagging_heads);
    load_forget(s);
    load_recovered_fini(s);
    eraser_free(s->eraser);
    gather_trim(&s->gather);
    buf_fini(&s->scratch);
    buf_fini(&s->texts);
    free(s->dir);
    free(s->path);
    mem_free(s);
}

static bool
ends_in_slash(const char *dir)
{
    size_t n = strlen(dir);
    return n > 0 && dir[n - 1] == '/';
}

enum err
store_open(struct store **store, const struct store_config *config,
           const struct recovered **recovered, struct buf *problem)
{
    /* Counting memory costs a lock per allocation.  Refused after the first use: fine. */
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    struct store *s = mem_new(sizeof *s);
    s->dir          = text_of("%s", config->dir);
    s->path         = text_of("%s%sbroker.db", config->dir, ends_in_slash(config->dir) ? "" : "/");
    store_set_reserve(s, config->reserve_bytes);
    s->disk.has_room = true;
    s->turns         = turns_new();
    s->lagging_heads = lagging_heads_new();
    s->eraser        = eraser_new();
    wal_sync_init(&s->sync);
    buf_init(&s->scratch, 0);
    buf_init(&s->texts, 0);

    enum err e = attempt(s, config, problem);
    if (e == ERR_CORRUPT)
        e = recover_file(s, config, problem);
    if (e != ERR_OK) {
        explain(s, "", e, 0, problem);
        free_store(s);
        return e;
    }
    vfs_attach(s->db,
               &(struct vfs_helpers){.meter = &s->meter, .gather = &s->gather, .sync = &s->sync});
    store_look(s);
    *store     = s;
    *recovered = &s->recovered;
    return ERR_OK;
}

bool
store_was_corrupt(const struct store *s)
{
    return s->was_corrupt;
}

struct store_writes
store_writes(const struct store *s)
{
    return (struct store_writes){s->meter.bytes, s->meter.syncs, s->sync.timed_count,
                                 s->sync.timed_ms};
}

void
store_close(struct store *s)
{
    if (!s)
        return;
    tend_close(s);
    free_store(s);
}
