/* file.c - opens statistics.db, runs its statements, commits, and goes back after an error. */
#include "history/store/keeper.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/trace.h"
#include "base/varint.h"
#include "core/topics/deletions.h"
#include "core/types/vector.h"
#include "history/store/crowds.h"
#include "history/store/outdated.h"
#include "io/portable.h"
#include "store/store_foreign.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum {
    FILE_MODE      = 0640,
    PAGE_BYTES     = 4096,
    RETRY_MS       = 10000,
    FREE_PAGES_MAX = 4096, /* a commit gives further ones back to the file system */
};

const char statistics_schema[] =
#include "statistics.inc"
#include "statistics_blocks.inc"
    ;
static const char upgrade[] =
#include "statistics_blocks.inc"
    ;

/* The end of an hour changes up to 5 MB of a house's pages, and the next hour changes the same
 * ones.  A smaller cache or WAL would write them more often. */
static const char pragmas[] = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
                              "PRAGMA cache_size = -6000; PRAGMA mmap_size = 0;"
                              "PRAGMA temp_store = MEMORY; PRAGMA secure_delete = ON;"
                              "PRAGMA wal_autocheckpoint = 8000;"
                              "PRAGMA journal_size_limit = 8388608";

/* ---- statements ---- */

static const char *const statement_text[] = {
#define STATEMENT(name, sql) sql,
#include "history/store/statements.def"
#undef STATEMENT
};

void
keeper_fail(struct statistics *st, enum err e)
{
    if (st->error == ERR_OK)
        st->error = e;
}

static void
check_result(struct statistics *st, int rc)
{
    int system = st->db ? sqlite3_system_errno(st->db) : 0;
    switch (rc & 0xff) {
    case SQLITE_OK:
    case SQLITE_ROW:
    case SQLITE_DONE:
        return;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_CONSTRAINT:
    case SQLITE_MISMATCH:
    case SQLITE_ERROR: /* a table is missing, or a user's addition has failed */
        keeper_fail(st, ERR_CORRUPT);
        break;
    case SQLITE_BUSY:
        keeper_fail(st, ERR_BUSY);
        break;
    default:
        keeper_fail(st,
                    rc == SQLITE_FULL || system == ENOSPC || system == EDQUOT ? ERR_FULL : ERR_IO);
    }
    tracef(TRACE_DEBUG, "statistics: %s (SQLite %d)", sqlite3_errmsg(st->db), rc);
}

static void
execute(struct statistics *st, const char *text)
{
    if (st->error == ERR_OK)
        check_result(st, sqlite3_exec(st->db, text, NULL, NULL, NULL));
}

sqlite3_stmt *
keeper_bind(struct statistics *st, enum statement name, const int64_t *numbers, size_t count)
{
    sqlite3_stmt *q = st->sql[name];
    sqlite3_reset(q);
    for (size_t i = 0; i < count; i++)
        sqlite3_bind_int64(q, (int)i + 1, numbers[i]);
    return q;
}

void
keeper_bind_text(sqlite3_stmt *q, int index, struct str text)
{
    sqlite3_bind_text(q, index, text.n > 0 ? (const char *)text.p : "", (int)text.n, SQLITE_STATIC);
}

struct str
keeper_text(sqlite3_stmt *q, int column)
{
    const uint8_t *text = sqlite3_column_blob(q, column);
    return text ? (struct str){text, (size_t)sqlite3_column_bytes(q, column)} : STR("");
}

bool
keeper_next(struct statistics *st, sqlite3_stmt *q)
{
    int rc = st->error == ERR_OK ? sqlite3_step(q) : SQLITE_DONE;
    if (rc == SQLITE_ROW)
        return true;
    check_result(st, rc);
    sqlite3_reset(q);
    return false;
}

void
keeper_change(struct statistics *st, sqlite3_stmt *q)
{
    if (!st->is_damaged)
        keeper_next(st, q);
    st->change_count++;
}

int64_t
keeper_number(struct statistics *st, sqlite3_stmt *q, int64_t otherwise)
{
    if (keeper_next(st, q) && sqlite3_column_type(q, 0) != SQLITE_NULL)
        otherwise = sqlite3_column_int64(q, 0);
    sqlite3_reset(q);
    return otherwise;
}

struct id_range
keeper_id_range(sqlite3_stmt *q, int column)
{
    uint64_t n[3];
    for (int i = 0; i < 3; i++)
        n[i] = (uint64_t)time_max(1, sqlite3_column_int64(q, column + i));
    return (struct id_range){n[0], n[1], n[2]};
}

int
keeper_compare_numbers(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) -
           (*(const int64_t *)a < *(const int64_t *)b);
}

/* ---- the state ---- */

static sqlite3_stmt *
select_state(struct statistics *st, const char *name)
{
    sqlite3_stmt *q = keeper_bind(st, STATE_GET, NULL, 0);
    keeper_bind_text(q, 1, str_of(name));
    return q;
}

static void
save_value(struct statistics *st, const char *name, int64_t number, const struct buf *bytes)
{
    sqlite3_stmt *q = BIND(st, STATE_PUT, number);
    if (bytes)
        sqlite3_bind_blob(q, 1, bytes->n > 0 ? (const void *)buf_str(bytes).p : "", (int)bytes->n,
                          SQLITE_STATIC);
    keeper_bind_text(q, 2, str_of(name));
    keeper_change(st, q);
}

/* The cursor is a list of varints: a stream, its seq, and so on. */
static void
save_state(struct statistics *st)
{
    struct buf cursor = {0};
    for (uint32_t i = 0; i < 2 * st->cursor.count; i++) {
        uint8_t     bytes[VARINT_BYTES_MAX];
        struct mark m = st->cursor.at[i / 2];
        CHECK(buf_add(&cursor, (struct str){bytes, varint_put(bytes, i % 2 ? m.seq : m.stream)}) ==
              ERR_OK);
    }
    save_value(st, "cursor", 0, &cursor);
    buf_reset(&cursor);
    ids_write(&st->seen, &cursor);
    ids_write(&st->lacking, &cursor);
    ids_write(&st->hole, &cursor);
    save_value(st, "ids", 0, &cursor);
    buf_reset(&cursor);
    review_save(st, &cursor);
    save_value(st, "vouched", 0, &cursor);
    buf_reset(&cursor);
    owners_save(st, &cursor);
    save_value(st, "owners", 0, &cursor);
    buf_reset(&cursor);
    outdated_save(st, &cursor);
    save_value(st, "outdated", 0, &cursor);
    buf_fini(&cursor);
    save_value(st, "stamp", (int64_t)st->stamp, NULL);
#define X(name) save_value(st, #name, st->state.name, NULL);
    STATE_NUMBERS(X)
    STATE_PARTS(X)
#undef X
}

static bool
is_time(int64_t ms)
{
    return ms >= -FAR_MS && ms <= FAR_MS;
}

/* A file without these sets has only rows: it comes from version 0.3.0, or from a backup without
 * readings.  The log then supplies the readings that it still has.  A file that has the sets but
 * no `old_ends_ms` comes from version 0.4.0. */
static void
load_ids(struct statistics *st)
{
    int64_t       old_ends_ms = keeper_number(st, select_state(st, "old_ends_ms"),
                                              time_max(st->state.counted_ms, st->state.aged_ms));
    sqlite3_stmt *q           = select_state(st, "ids");
    if (keeper_next(st, q)) {
        struct str rest = keeper_text(q, 0);
        if (!ids_read(&st->seen, &rest) || !ids_read(&st->lacking, &rest) ||
            !ids_read(&st->hole, &rest))
            keeper_fail(st, ERR_CORRUPT);
        st->state.old_ends_ms = old_ends_ms;
    } else if (st->cursor.count > 0) {
        for (const struct mark *head = st->cursor.at; head < st->cursor.at + st->cursor.count;
             head++)
            ids_add(&st->seen,
                    (struct id_range){head->stream & INT64_MAX, 1, head->seq & INT64_MAX});
        ids_unite(&st->lacking, &st->seen);
        st->state.predates_zones |= st->state.readings_ms == 0;
        follow_reread(st, -FAR_MS);
    }
    sqlite3_reset(q);
}

static void
load_review(struct statistics *st)
{
    uint64_t      stamp = (uint64_t)keeper_number(st, select_state(st, "stamp"), 0);
    sqlite3_stmt *q     = select_state(st, "vouched");
    review_load(st, keeper_next(st, q) ? keeper_text(q, 0) : STR(""), stamp);
    sqlite3_reset(q);
}

static void
load_outdated(struct statistics *st)
{
    sqlite3_stmt *q = select_state(st, "outdated");
    outdated_load(st, keeper_next(st, q) ? keeper_text(q, 0) : STR(""));
    sqlite3_reset(q);
}

static void
load_state(struct statistics *st)
{
    const struct saved_state *state = &st->state;
#define X(name) st->state.name = keeper_number(st, select_state(st, #name), 0);
    STATE_NUMBERS(X)
    STATE_PARTS(X)
#undef X
    keeper_note_stamp(st, (uint64_t)keeper_number(st, select_state(st, "stamp"), 0));
    sqlite3_stmt *q    = select_state(st, "cursor");
    struct str    rest = keeper_next(st, q) ? keeper_text(q, 0) : STR("");
    for (struct mark m; rest.n > 0 && st->error == ERR_OK;) {
        size_t first  = varint_get(rest, &m.stream);
        size_t second = varint_get(str_cut(rest, first, rest.n), &m.seq);
        if (first == 0 || second == 0 || vector_raise(&st->cursor, m) != ERR_OK)
            keeper_fail(st, ERR_CORRUPT);
        rest = str_cut(rest, first + second, rest.n);
    }
    sqlite3_reset(q);
    q = select_state(st, "owners");
    owners_load(st, keeper_next(st, q) ? keeper_text(q, 0) : STR(""));
    sqlite3_reset(q);
    if (!is_time(state->aged_ms) || !is_time(state->kept_from_ms) ||
        !is_time(state->steps_from_ms) || !is_time(state->closed_until_ms) ||
        !is_time(state->hole_from_ms) || !is_time(state->hole_until_ms) ||
        !is_time(state->unsent_from_ms) || !is_time(state->unsent_until_ms) ||
        !is_time(state->counted_ms))
        keeper_fail(st, ERR_CORRUPT);
#define X(name) keeper_fail(st, state->name >= 0 && is_time(state->name) ? ERR_OK : ERR_CORRUPT);
    X(keep_ms)
    X(wait_ms)
    X(readings_ms)
    STATE_PARTS(X)
#undef X
}

void
keeper_widen_hole(struct statistics *st, struct span times)
{
    const struct span hole = {st->state.hole_from_ms, st->state.hole_until_ms};
    times                  = span_common(times, (struct span){st->state.kept_from_ms, FAR_MS});
    if (span_is_empty(times))
        return;
    times                   = span_hull(times, hole);
    st->state.hole_from_ms  = times.from;
    st->state.hole_until_ms = times.until;
    st->hole_serial++;
    st->change_count++;
}

/* ---- opening ---- */

static int64_t
read_pragma(struct statistics *st, const char *text)
{
    sqlite3_stmt *q = NULL;
    if (st->error == ERR_OK)
        check_result(st, sqlite3_prepare_v2(st->db, text, -1, &q, NULL));
    int64_t number = q ? keeper_number(st, q, 0) : 0;
    sqlite3_finalize(q);
    return number;
}

void
keeper_measure(struct statistics *st)
{
    st->file_bytes = PAGE_BYTES * keeper_number(st, st->sql[USED_PAGES], 0);
    meter_note_size(&st->meter, (uint64_t)st->file_bytes + (uint64_t)PAGE_BYTES * FREE_PAGES_MAX);
}

/* Returns true if the file is new. */
static bool
prepare_schema(struct statistics *st)
{
    char text[100];
    bool is_new = read_pragma(st, "SELECT count(*) FROM sqlite_schema") == 0;
    if (is_new)
        execute(st, "PRAGMA page_size = 4096; PRAGMA auto_vacuum = INCREMENTAL");
    else if (read_pragma(st, "PRAGMA application_id") != STATISTICS_APPLICATION_ID)
        keeper_fail(st, ERR_INVALID);
    else if (read_pragma(st, "PRAGMA user_version") > STATISTICS_VERSION)
        keeper_fail(st, ERR_STALE);
    execute(st, pragmas);
    (void)read_pragma(st, "PRAGMA schema_version"); /* opens the WAL */
    if (st->error == ERR_OK)
        vfs_attach(st->db, &(struct vfs_helpers){.meter = &st->meter});
    execute(st, "BEGIN");
    if (is_new || read_pragma(st, "PRAGMA user_version") < STATISTICS_VERSION) {
        snprintf(text, sizeof text, "PRAGMA application_id = %d; PRAGMA user_version = %d",
                 STATISTICS_APPLICATION_ID, STATISTICS_VERSION);
        execute(st, text);
        execute(st, is_new ? statistics_schema : upgrade);
    }
    return is_new;
}

static void
close_file(struct statistics *st)
{
    for (int i = 0; i < STATEMENT_COUNT; i++) {
        sqlite3_finalize(st->sql[i]);
        st->sql[i] = NULL;
    }
    sqlite3_close(st->db);
    st->db = NULL;
    catalog_clear(st);
    vector_reset(&st->cursor);
    ids_clear(&st->seen);
    ids_clear(&st->lacking);
    ids_clear(&st->hole);
    exchange_free(st);
    crowds_forget(st);
    review_clear(&st->review);
    outdated_clear(&st->outdated);
    memset(st->noted_ids, 0, sizeof st->noted_ids);
    st->repair       = (struct repair){0};
    st->reread_lsn   = 0;
    st->next_lsn     = 0;
    st->finished_lsn = 0;
    st->change_count = 0;
    st->hole_serial++;
}

static void
open_file(struct statistics *st)
{
    int fd = open(st->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd >= 0) /* SQLite would give the file another mode */
        close(fd);
    st->error = ERR_OK;
    check_result(st, vfs_open(st->path, &st->db));
    if (st->error == ERR_OK)
        sqlite3_db_config(st->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, !st->ignores_triggers, NULL);
    if (st->error == ERR_OK)
        check_result(st, rows_define_functions(st));
    bool is_new = st->error == ERR_OK && prepare_schema(st);
    for (int i = 0; i < STATEMENT_COUNT && st->error == ERR_OK; i++)
        check_result(st, sqlite3_prepare_v2(st->db, statement_text[i], -1, &st->sql[i], NULL));
    if (st->error != ERR_OK)
        return;
    if (is_new)
        save_value(st, "cluster", 0, &st->cluster);
    sqlite3_stmt *q = select_state(st, "cluster");
    if (keeper_next(st, q) && !str_eq(keeper_text(q, 0), buf_str(&st->cluster)))
        keeper_fail(st, ERR_INVALID);
    sqlite3_reset(q);
    if (keeper_number(st, select_state(st, "version"), 0) != STATISTICS_VERSION) {
        save_value(st, "version", STATISTICS_VERSION, NULL);
        if (st->failure != ERR_FULL) /* the rows and the cursor are needed before there is room */
            execute(st, "COMMIT; BEGIN");
    }
    st->opening       = 0;
    st->forecast.hour = 0;
    st->shortcut      = (struct block_shortcut){0};
    st->tidying       = (struct tidying){
              .place.day = NO_KEY, .noted_day = NO_KEY, .step = NO_KEY, .aged_days = NO_KEY};
    load_state(st);
    load_ids(st);
    load_review(st);
    load_outdated(st);
    catalog_load(st);
    repair_load(st);
    keeper_measure(st);
    st->change_count    = st->failure != ERR_OK; /* only a commit shows that the failure is over */
    st->noted_deletions = (uint64_t)st->state.deletions_version;
    st->is_catching_up  = true;
    CHECK(vector_copy(&st->committed, &st->cursor) == ERR_OK);
}

static struct statistics *
make_keeper(const char *path, struct store_reader *log)
{
    struct statistics *st = mem_new(sizeof *st);
    st->path              = memcpy(mem_new(strlen(path) + 1), path, strlen(path));
    st->log               = log;
    st->coder             = block_coder_new();
    owners_clear(st);
    return st;
}

void
keeper_free(struct statistics *st)
{
    close_file(st);
    blob_drop(st->settings.rules);
    blob_drop(st->settings.deletions);
    vector_fini(&st->cursor);
    vector_fini(&st->committed);
    buf_fini(&st->cluster);
    buf_fini(&st->dirty);
    buf_fini(&st->busy_topics);
    buf_fini(&st->block);
    samples_fini(&st->flushed);
    decoder_fini(&st->decoder);
    block_coder_free(st->coder);
    mem_free(st->path);
    mem_free(st);
}

struct statistics *
keeper_open_damaged(const char *path, struct store_reader *log)
{
    struct statistics *old = make_keeper(path, log);
    old->is_damaged        = true;
    if (vfs_open(path, &old->db) == SQLITE_OK) {
        /* Without this, SQLite reads nothing of a file that is shorter than its header says. */
        sqlite3_db_config(old->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, NULL);
        for (int i = 0; i < STATEMENT_COUNT; i++) /* those of a missing table fail when they run */
            (void)sqlite3_prepare_v2(old->db, statement_text[i], -1, &old->sql[i], NULL);
    }
    load_state(old);
    if (old->error == ERR_OK)
        old->last_state = old->state;
    old->error = ERR_OK;
    load_outdated(old);
    old->state = (struct saved_state){.deletions_version = old->last_state.deletions_version,
                                      .predates_zones    = old->last_state.keep_ms > 0 &&
                                                        old->last_state.readings_ms == 0};
    old->error = ERR_OK;
    catalog_load(old);
    repair_load(old);
    old->error = ERR_OK;
    return old;
}

/* ---- errors and commits ---- */

static const char *
advise(enum err e)
{
    if (e == ERR_FULL)
        return "the disk is full; free some space";
    if (e == ERR_BUSY)
        return "another program (a sqlite3 shell?) has locked it; close that";
    if (e == ERR_INVALID)
        return "it belongs to another cluster or program; move it away, or choose another folder "
               "with --data";
    if (e == ERR_STALE)
        return "a newer hearsay wrote it; install that version";
    return "check the disk, and that the broker's user may write to the folder";
}

/* SQLite reports the failure of a user's trigger or index as it reports damage. */
static bool
clear_obstacle(struct statistics *st)
{
    for (int i = 0; i < STATEMENT_COUNT; i++)
        sqlite3_reset(st->sql[i]);
    (void)sqlite3_exec(st->db, "ROLLBACK", NULL, NULL, NULL);
    return foreign_clear_in_file(
        &(struct own_file){st->db, st->path, statistics_schema, &st->ignores_triggers});
}

enum err
keeper_settle(struct statistics *st)
{
    enum err e = st->error;
    if (e == ERR_OK)
        return e;
    bool is_cleared = e == ERR_CORRUPT && st->db && clear_obstacle(st);
    if (e == ERR_FULL && st->db) /* reads need the WAL's index, whose room the log would take */
        sqlite3_file_control(st->db, "main", SQLITE_FCNTL_PERSIST_WAL, &(int){1});
    close_file(st);
    if (e == ERR_FULL && damage_is_file_empty(st->path))
        unlink(st->path); /* the next start would report it as emptied */
    if (e == ERR_CORRUPT && !is_cleared)
        damage_put_aside(st);
    if (e != ERR_CORRUPT && e != st->failure)
        tracef(TRACE_WARN, "statistics: they pause, because %s cannot be written: %s", st->path,
               advise(e));
    st->retry_at_ms =
        st->now.boot_ms + (is_cleared || (e == ERR_CORRUPT && st->failure != e) ? 0 : RETRY_MS);
    st->failure = e;
    st->error   = ERR_OK;
    return e;
}

bool
keeper_is_ready(struct statistics *st)
{
    if (!st->db && st->now.boot_ms >= st->retry_at_ms) {
        open_file(st);
        if (keeper_settle(st) == ERR_OK)
            damage_begin_copy(st);
    }
    return st->db != NULL;
}

static void
note_finished_lsn(struct statistics *st)
{
    bool     is_behind  = st->state.is_rereading && st->reread_lsn < st->next_lsn;
    uint64_t needed_lsn = is_behind ? st->reread_lsn : st->next_lsn;
    st->finished_lsn    = needed_lsn > 0 && !review_is_due(st) ? needed_lsn - 1 : 0;
}

void
keeper_commit(struct statistics *st)
{
    char text[sizeof "PRAGMA incremental_vacuum(9223372036854775807)"];
    buffer_flush(st);
    rows_flush(st);
    st->committed_step = time_index(st->now.wall.ms, STEP_MS);
    note_finished_lsn(st); /* a failure closes the file, which takes that back */
    if (st->change_count == 0)
        return;
    holes_review_damage(st);
    save_state(st);
    catalog_save_sizes(st);
    int64_t free_pages = keeper_number(st, st->sql[FREE_PAGES], 0);
    if (free_pages > FREE_PAGES_MAX) {
        snprintf(text, sizeof text, "PRAGMA incremental_vacuum(%lld)",
                 (long long)free_pages - FREE_PAGES_MAX / 2);
        execute(st, text);
    }
    keeper_measure(st);
    if (st->repair.phase == REPAIR_NONE) /* a repair adds nothing, and ends with a commit */
        forecast_update(st);
    execute(st, "COMMIT; BEGIN");
    if (st->error != ERR_OK)
        return;
    if (st->failure != ERR_OK)
        tracef(TRACE_INFO, "statistics: %s accepts writes again", st->path);
    st->failure         = ERR_OK;
    st->change_count    = 0;
    st->noted_deletions = (uint64_t)st->state.deletions_version;
    CHECK(vector_copy(&st->committed, &st->cursor) == ERR_OK);
}

bool
keeper_empty_wal(struct statistics *st)
{
    keeper_commit(st);
    execute(st, "COMMIT");
    int rc = st->error == ERR_OK
                 ? sqlite3_wal_checkpoint_v2(st->db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL)
                 : SQLITE_BUSY;
    if (rc != SQLITE_BUSY) /* another program reads the file */
        check_result(st, rc);
    /* Pages are wiped only on their way into the file (store_wipe.h).  Their cached copies still
     * have the deleted bytes, and the next commit would write those to the WAL again. */
    if (rc == SQLITE_OK)
        sqlite3_db_release_memory(st->db);
    execute(st, "BEGIN");
    return rc == SQLITE_OK;
}

/* ---- the public functions ---- */

enum err
statistics_open(struct statistics **out, const char *path, struct str cluster,
                struct store_reader *log, struct buf *problem)
{
    struct statistics *st = make_keeper(path, log);
    CHECK(buf_add(&st->cluster, cluster) == ERR_OK);
    open_file(st);
    if (st->error == ERR_CORRUPT) {
        keeper_settle(st);
        open_file(st);
    }
    enum err e = st->error;
    if (e == ERR_INVALID || e == ERR_STALE) {
        buf_sayf(problem, "cannot open %s: %s", path, advise(e));
        keeper_free(st);
        return e;
    }
    if (keeper_settle(st) == ERR_OK)
        damage_begin_copy(st);
    *out = st;
    return ERR_OK;
}

/* A file of an earlier release has not saved its highest Lamport time.  The log knows it, unless
 * messages are lost.  Then the wall clock gives a bound, as it does for a broker that is behind. */
void
statistics_compare_log(struct statistics *st, const struct vector *log_end, uint64_t log_stamp)
{
    bool has_lost_messages = !vector_covers(log_end, &st->cursor);
    st->is_log_older       = has_lost_messages;
    for (uint32_t i = 0; i < log_end->count; i++)
        st->is_log_older &= ids_meet(&st->seen, id_range_of(log_end->at[i]));
    if (st->stamp == 0 && st->block_bytes > 0 && has_lost_messages) {
        keeper_note_stamp(st, (uint64_t)st->state.counted_ms * STAMPS_PER_MS);
        keeper_note_stamp(st, (uint64_t)st->state.aged_ms * STAMPS_PER_MS);
    }
    TOPICS_EACH (t, st)
        keeper_note_stamp(st, t->points_until - 1);
    keeper_note_stamp(st, log_stamp);
}

enum err
statistics_commit(struct statistics *st)
{
    if (!st->db)
        return st->failure;
    keeper_commit(st);
    return keeper_settle(st);
}

void
statistics_close(struct statistics *st)
{
    if (!st)
        return;
    (void)statistics_commit(st);
    if (st->damaged)
        keeper_free(st->damaged);
    keeper_free(st);
}

void
statistics_interrupt(struct statistics *st)
{
    atomic_store(&st->is_interrupted, true);
}

static void
take_settings(struct statistics *st, const struct statistics_settings *settings,
              const struct clocks *now)
{
    struct statistics_settings old = st->settings;
    st->settings                   = *settings;
    st->now                        = *now;
    blob_keep(settings->rules);
    if (settings->deletions)
        blob_keep(settings->deletions);
    if (settings->rules != old.rules)
        TOPICS_EACH (t, st)
            t->rule = reading_rules_find(settings->rules, t->name);
    blob_drop(old.rules);
    blob_drop(old.deletions);
}

void
statistics_configure(struct statistics *st, const struct statistics_settings *settings,
                     const struct clocks *now)
{
    take_settings(st, settings, now);
    if (!keeper_is_ready(st))
        return;
    if (st->damaged) {
        take_settings(st->damaged, settings, now);
        st->damaged->error = ERR_OK;
        repair_plan(st->damaged);
        st->damaged->has_rows_left |= st->damaged->error != ERR_OK;
    }
    if (st->opening == 0)
        st->opening = settings->nonce + ++st->serial;
    ageing_advance(st);
    if (settings->is_alone)
        outdated_limit_unsure(st, SPAN_NONE);
    if (st->state.is_refilling != settings->is_refilling) {
        st->state.is_refilling = settings->is_refilling;
        st->change_count++;
        keeper_commit(st);
    }
    repair_plan(st);
    if (st->forecast.hour == 0)
        forecast_update(st);
    st->is_log_older &= keeper_settle(st) != ERR_OK;
}

void
statistics_retry(struct statistics *st)
{
    if (st->db)
        return;
    st->retry_at_ms = 0;
    statistics_configure(st, &st->settings, &st->now);
}

struct statistics_status
statistics_status(const struct statistics *st)
{
    int read_pages = 0, unused;
    if (st->db)
        sqlite3_db_status(st->db, SQLITE_DBSTATUS_CACHE_MISS, &read_pages, &unused, 0);
    char wal[PATH_MAX + sizeof "-wal"];
    snprintf(wal, sizeof wal, "%s-wal", st->path);
    struct statistics_status status = {
        .room            = st->forecast.room,
        .failure         = st->failure,
        .is_repairing    = st->repair.phase != REPAIR_NONE || st->damaged,
        .series_count    = st->fields.count,
        .file_bytes      = (uint64_t)st->file_bytes,
        .disk_bytes      = portable_file_bytes(st->path) + portable_file_bytes(wal),
        .missed          = (uint64_t)st->state.missed,
        .refused         = st->refused,
        .too_wide        = st->wide.refused,
        .counted_ms      = st->state.counted_ms,
        .hole            = {st->state.hole_from_ms, st->state.hole_until_ms},
        .hole_serial     = st->hole_serial,
        .unsure          = outdated_unsure(st),
        .outdated        = outdated_find(st, NULL, SPAN_ALL),
        .outdated_hours  = ids_size(&st->outdated.marks),
        .kept_file_count = st->kept_file_count,
        .limits          = keeper_limits(st),
        .wanted          = st->state.wanted,
        .is_rereading    = keeper_is_rereading(st),
        .is_refilling    = st->state.is_refilling != 0,
        .skipped         = (uint64_t)st->state.skipped,
        .hole_messages   = ids_size(&st->hole),
        .lacks_messages  = st->lacking.count > 0,
        .damaged_blocks  = (uint64_t)st->state.damaged_blocks,
        .damaged = span_common((struct span){st->state.damaged_from_ms, st->state.damaged_until_ms},
                               SPAN_ALL),
        .block_bytes      = (uint64_t)st->block_bytes,
        .readings_days    = st->forecast.days,
        .wait_ms          = st->state.wait_ms,
        .unsent           = {st->state.unsent_from_ms, st->state.unsent_until_ms},
        .noted_deletions  = st->noted_deletions,
        .erased_deletions = st->erased_deletions,
        .stamp            = st->stamp,
        .finished_lsn     = st->finished_lsn,
        .written_bytes    = st->meter.bytes,
        .read_pages       = (uint64_t)read_pages,
    };
    memcpy(status.readings_topics, st->forecast.topics, sizeof status.readings_topics);
    memcpy(status.wide_topic, st->wide.last_topic, sizeof status.wide_topic);
    return status;
}

const struct vector *
statistics_cursor(const struct statistics *st)
{
    return &st->cursor;
}

const struct vector *
statistics_committed(const struct statistics *st)
{
    return &st->committed;
}
