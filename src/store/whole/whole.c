#include "store/whole/whole.h"

#include "base/big_endian.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "store/records/store_fallback.h"
#include "store/records/store_local_state.h"
#include "store/store_lagging_heads.h"
#include "store/store_private.h"
#include "store/whole/whole_private.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { APPLICATION_ID = 0x48727379, SCHEMA_KNOWN = 6, FAULTS_REPORTED_MAX = 100, BUSY_MS = 10000 };
enum { OPS_BETWEEN = 1000 }; /* SQLite's instructions between two reports of progress */

static char *
copy_text(const char *text)
{
    size_t n    = strlen(text) + 1;
    char  *copy = mem_new(n);
    memcpy(copy, text, n);
    return copy;
}

/* ---- errors ---- */

enum err
whole_failed(const struct whole *w, struct buf *problem)
{
    int rc     = sqlite3_extended_errcode(w->db);
    int system = sqlite3_system_errno(w->db);
    switch (rc & 0xff) {
    case SQLITE_NOTADB:
        buf_sayf(problem, "it is not an SQLite file, or its first 100 bytes are damaged");
        return ERR_INVALID;
    case SQLITE_CORRUPT:
        buf_sayf(problem, "it is damaged: %s", sqlite3_errmsg(w->db));
        return ERR_CORRUPT;
    case SQLITE_FULL:
        buf_sayf(problem, "the disk is full");
        return ERR_FULL;
    case SQLITE_BUSY:
        buf_sayf(problem, "another program (a sqlite3 shell?) has locked it: close that");
        return ERR_BUSY;
    default:
        buf_sayf(problem, "%s%s%s (SQLite %d)", sqlite3_errmsg(w->db), system != 0 ? ": " : "",
                 system != 0 ? strerror(system) : "", rc);
        return system == ENOSPC || system == EDQUOT || system == EFBIG ? ERR_FULL : ERR_IO;
    }
}

int64_t
whole_query_int(const struct whole *w, const char *sql)
{
    sqlite3_stmt *q     = NULL;
    int64_t       value = 0;
    if (sqlite3_prepare_v2(w->db, sql, -1, &q, NULL) == SQLITE_OK && sqlite3_step(q) == SQLITE_ROW)
        value = sqlite3_column_int64(q, 0);
    sqlite3_finalize(q);
    return value;
}

/* ---- opening ---- */

/* Opens the file by a URI, with the path escaped so that no character has a special meaning. */
int
whole_connect(struct whole *w)
{
    struct buf uri;
    buf_init(&uri, 0);
    CHECK(buf_addf(&uri, "file:") == ERR_OK);
    for (const char *p = w->path; *p; p++)
        CHECK(buf_addf(&uri, isalnum((unsigned char)*p) || strchr("/._-", *p) ? "%c" : "%%%02X",
                       (unsigned char)*p) == ERR_OK);
    CHECK(buf_addf(&uri, "?mode=ro%s", w->is_immutable ? "&immutable=1" : "") == ERR_OK);
    CHECK(buf_add(&uri, STR("\0")) == ERR_OK);
    sqlite3_close(w->db);
    w->db  = NULL;
    int rc = sqlite3_open_v2((const char *)buf_str(&uri).p, &w->db,
                             SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, NULL);
    buf_fini(&uri);
    if (rc != SQLITE_OK)
        return rc;
    sqlite3_extended_result_codes(w->db, 1);
    sqlite3_busy_timeout(w->db, BUSY_MS);
    return sqlite3_exec(w->db,
                        "PRAGMA cache_size = -8000;"
                        "SELECT count(*) FROM sqlite_schema",
                        NULL, NULL, NULL);
}

/* Returns `path` followed by `suffix`.  The caller frees the result. */
static char *
sibling_path(const char *path, const char *suffix)
{
    size_t n    = strlen(path) + strlen(suffix) + 1;
    char  *text = mem_new(n);
    snprintf(text, n, "%s%s", path, suffix);
    return text;
}

/* A WAL that cannot be examined may hold the newest messages, so it counts as present. */
static bool
has_wal(const struct whole *w)
{
    struct stat st;
    char       *path = sibling_path(w->path, "-wal");
    bool has = stat(path, &st) == 0 ? st.st_size > 0 : errno != ENOENT && errno != ENAMETOOLONG;
    mem_free(path);
    return has;
}

/* SQLite's list of tables is a b-tree whose root is page 1.  Returns the number of the first page
 * of that tree that is malformed, or 0. */
static uint64_t
find_damaged_page(FILE *f, uint64_t pages)
{
    enum { INNER = 5, LEAF = 13, INNER_HEAD_BYTES = 12, LAST_CHILD = 8, TREE_PAGES_MAX = 500 };
    uint64_t tree[TREE_PAGES_MAX] = {1};
    uint8_t  page[STORE_PAGE_BYTES];
    for (size_t i = 0, n = 1; i < n; i++) {
        size_t at = tree[i] == 1 ? 100 : 0; /* page 1 starts with the file's header */
        if (fseeko(f, (off_t)((tree[i] - 1) * sizeof page), SEEK_SET) != 0 ||
            fread(page, sizeof page, 1, f) != 1 || (page[at] != INNER && page[at] != LEAF))
            return tree[i];
        size_t cells = page[at] == INNER ? (size_t)be_get(page + at + 3, 2) : 0;
        if (at + INNER_HEAD_BYTES + 2 * cells > sizeof page)
            return tree[i];
        for (size_t k = 0; page[at] == INNER && k <= cells && n < TREE_PAGES_MAX; k++) {
            size_t cell = k < cells ? (size_t)be_get(page + at + INNER_HEAD_BYTES + 2 * k, 2)
                                    : at + LAST_CHILD;
            tree[n]     = cell + 4 <= sizeof page ? be_get(page + cell, 4) : 0;
            if (tree[n] <= 1 || tree[n++] > pages)
                return tree[i];
        }
    }
    return 0;
}

/* If the list of tables is damaged, SQLite reads nothing and does not say where the damage is. */
static enum err
fail_open(const struct whole *w, struct buf *problem)
{
    struct stat st;
    enum err    e = whole_failed(w, problem);
    FILE       *f = e == ERR_CORRUPT && !has_wal(w) ? fopen(w->path, "re") : NULL;
    if (!f)
        return e;
    uint64_t pages = fstat(fileno(f), &st) == 0 ? (uint64_t)st.st_size / STORE_PAGE_BYTES : 0;
    uint64_t page  = find_damaged_page(f, pages);
    fclose(f);
    if (page > 0) {
        buf_reset(problem);
        buf_sayf(problem,
                 "it is damaged at byte %" PRIu64
                 ", in the list of its tables: nothing can be read",
                 (page - 1) * STORE_PAGE_BYTES);
    }
    return e;
}

/* Even reading a file in WAL mode needs write access to its folder.  Without that access, a file
 * that has no WAL is opened as immutable. */
static enum err
open_readable(struct whole *w, enum whole_use use, struct buf *problem)
{
    w->is_immutable = use != WHOLE_SHARED;
    w->is_copied    = use == WHOLE_COPIED;
    int rc          = whole_connect(w);
    if (rc == SQLITE_OK)
        return ERR_OK;
    if ((rc & 0xff) != SQLITE_CANTOPEN && (rc & 0xff) != SQLITE_READONLY)
        return fail_open(w, problem);
    if (has_wal(w)) {
        buf_sayf(problem,
                 "it cannot be read beside its -wal: run the command as the user of the broker, or "
                 "with sudo");
        return ERR_IO;
    }
    w->is_immutable = true;
    return whole_connect(w) == SQLITE_OK ? ERR_OK : fail_open(w, problem);
}

/* Detects a truncated file, which SQLite only calls malformed.  The check is skipped if there is a
 * WAL, which may hold the missing pages. */
static enum err
check_length(const struct whole *w, uint64_t bytes, struct buf *problem)
{
    uint8_t head[32];
    FILE   *f = has_wal(w) ? NULL : fopen(w->path, "re");
    if (!f)
        return ERR_OK;
    bool is_read = fread(head, sizeof head, 1, f) == 1;
    fclose(f);
    uint64_t want = STORE_PAGE_BYTES * be_get(head + 28, 4);
    if (!is_read || memcmp(head, "SQLite format 3", 16) != 0 || bytes >= want)
        return ERR_OK;
    buf_sayf(problem, "it is cut off: it ends at byte %llu, and should have %llu; copy it again",
             (unsigned long long)bytes, (unsigned long long)want);
    return ERR_CORRUPT;
}

static enum err
identify(struct whole *w, struct buf *problem)
{
    w->schema = whole_query_int(w, "PRAGMA user_version");
    if (whole_query_int(w, "PRAGMA application_id") != APPLICATION_ID) {
        buf_sayf(problem, "it is another program's SQLite file, not a broker.db");
        return ERR_INVALID;
    }
    if (w->schema > SCHEMA_KNOWN) {
        buf_sayf(problem, "a newer hearsay wrote it: install that version");
        return ERR_STALE;
    }
    sqlite3_stmt *q = NULL;
    if (sqlite3_prepare_v2(w->db, "SELECT value FROM meta WHERE name = 'cluster'", -1, &q, NULL) ==
            SQLITE_OK &&
        sqlite3_step(q) == SQLITE_ROW && sqlite3_column_text(q, 0))
        w->cluster = copy_text((const char *)sqlite3_column_text(q, 0));
    sqlite3_finalize(q);
    return ERR_OK;
}

enum err
whole_open(struct whole **out, const char *path, enum whole_use use, struct buf *problem)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        buf_sayf(problem, "%s", strerror(errno));
        return ERR_IO;
    }
    if (st.st_size == 0) {
        buf_sayf(problem, "it is empty");
        return ERR_INVALID;
    }
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* its lock would slow both threads of a check */
    struct whole *w = mem_new(sizeof *w);
    w->path         = copy_text(path);
    enum err e      = check_length(w, (uint64_t)st.st_size, problem);
    if (e == ERR_OK)
        e = open_readable(w, use, problem);
    if (e == ERR_OK)
        e = identify(w, problem);
    if (e != ERR_OK) {
        whole_close(w);
        return e;
    }
    w->pages      = (uint64_t)whole_query_int(w, "PRAGMA page_count");
    w->free_pages = (uint64_t)whole_query_int(w, "PRAGMA freelist_count");
    *out          = w;
    return ERR_OK;
}

void
whole_close(struct whole *w)
{
    if (!w)
        return;
    sqlite3_close(w->db);
    mem_free(w->path);
    mem_free(w->cluster);
    mem_free(w);
}

const char *
whole_cluster(const struct whole *w)
{
    return w->cluster ? w->cluster : "";
}

bool
whole_has_statistics(struct whole *w)
{
    return whole_query_int(
               w, "SELECT count(*) FROM sqlite_schema WHERE name = 'statistics_state'") > 0;
}

uint64_t
whole_bytes(const struct whole *w)
{
    return (w->pages - w->free_pages) * STORE_PAGE_BYTES;
}

/* ---- preparing to replace the file ---- */

/* The checkpoint comes first, so that deleting the WAL loses nothing. */
int
whole_remove_side_files(const char *path)
{
    static const char *const suffixes[] = {"-wal", "-shm", "-journal", ".broken", ".rebuilding"};
    int                      error      = 0;
    sqlite3                 *db         = NULL;
    int rc = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    /* A connection finds the WAL only when it first reads; before that, a checkpoint does nothing.
     */
    if (rc == SQLITE_OK)
        rc = sqlite3_exec(db, "PRAGMA schema_version", NULL, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    sqlite3_close(db);
    if (rc == SQLITE_BUSY || rc == SQLITE_FULL)
        return rc == SQLITE_BUSY ? EBUSY : ENOSPC;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        char *name = sibling_path(path, suffixes[i]);
        if (unlink(name) != 0 && errno != ENOENT)
            error = errno;
        mem_free(name);
    }
    return error;
}

enum err
whole_settle_wal(const char *path, struct buf *problem)
{
    struct whole w = {0};
    int rc = sqlite3_open_v2(path, &w.db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_exec(w.db, "PRAGMA synchronous = FULL; PRAGMA schema_version", NULL, NULL,
                          NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_wal_checkpoint_v2(w.db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    enum err e = rc == SQLITE_OK ? ERR_OK : whole_failed(&w, problem);
    sqlite3_close(w.db); /* the last connection deletes the WAL */
    struct stat st;
    char       *wal = sibling_path(path, "-wal");
    if (e == ERR_OK && (stat(wal, &st) == 0 || errno != ENOENT)) {
        buf_sayf(problem, "another program (a sqlite3 shell?) has broker.db open: close that");
        e = ERR_BUSY;
    }
    mem_free(wal);
    return e;
}

/* ---- copying ---- */

struct copying {
    const struct whole_observer *watch;
    const char                  *to;
    uint64_t                     total;
};

static int
on_copied(void *ctx)
{
    const struct copying *c = ctx;
    struct stat           st;
    if (stat(c->to, &st) == 0)
        c->watch->progress(c->watch->ctx, (uint64_t)st.st_size, c->total);
    return 0;
}

static void
collect_note(void *notes, struct str key, struct str body)
{
    local_state_add(notes, &(struct local_state){LOCAL_STATE_PUT, key, body});
}

/* Only a broker's own file has a fallback file beside it. */
static void
collect_fallback(const struct whole *w, struct buf *notes)
{
    const char *slash = strrchr(w->path, '/');
    char        dir[PATH_MAX];
    snprintf(dir, sizeof dir, "%.*s.", slash ? (int)(slash - w->path) + 1 : 0, w->path);
    if (strcmp(slash ? slash + 1 : w->path, "broker.db") == 0)
        (void)fallback_read(dir, collect_note, notes);
}

static int
insert_notes(sqlite3 *db, struct str notes)
{
    sqlite3_stmt      *q = NULL;
    struct local_state note;
    int                rc = sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_prepare_v2(db, "INSERT OR IGNORE INTO notes VALUES (?1, x'', ?2)", -1, &q,
                                NULL);
    while (rc == SQLITE_OK && local_state_next(&notes, &note)) {
        sql_bind_blob(q, 1, note.key.p, note.key.n);
        sql_bind_u64(q, 2, local_state_hash(note.key, note.body));
        sqlite3_step(q);
        rc = sqlite3_reset(q);
    }
    sqlite3_finalize(q);
    return rc == SQLITE_OK ? sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) : rc;
}

/* A copy of a running broker's file may have lagging heads, and has no WAL that protects them.  Nor
 * has it a fallback file, so it gets these notes as rows. */
static enum err
complete_copy(const char *path, struct str notes, struct buf *problem)
{
    struct whole copy = {0};
    int rc = sqlite3_open_v2(path, &copy.db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_exec(copy.db, "PRAGMA synchronous = OFF", NULL, NULL, NULL);
    if (rc == SQLITE_OK && whole_has_heads(&copy))
        rc = sqlite3_exec(copy.db, LAGGING_HEADS_WRITE_SQL, NULL, NULL, NULL);
    if (rc == SQLITE_OK && notes.n > 0)
        rc = insert_notes(copy.db, notes);
    enum err e = rc == SQLITE_OK ? ERR_OK : whole_failed(&copy, problem);
    sqlite3_close(copy.db);
    return e;
}

bool
whole_has_heads(const struct whole *w)
{
    return whole_query_int(w, "SELECT count(*) FROM sqlite_master WHERE name = 'heads'") > 0;
}

enum err
whole_copy(struct whole *w, const char *to, const struct whole_observer *watch, struct buf *problem)
{
    struct copying c     = {.watch = watch, .to = to, .total = whole_bytes(w)};
    sqlite3_stmt  *q     = NULL;
    struct buf     notes = {0};
    collect_fallback(w, &notes); /* first, because the broker empties the file after a commit */
    sqlite3_progress_handler(w->db, OPS_BETWEEN, on_copied, &c);
    /* The system then writes the copy to the disk while the caller checks it. */
    int rc = sqlite3_exec(w->db, "PRAGMA synchronous = OFF", NULL, NULL, NULL);
    if (rc == SQLITE_OK &&
        whole_query_int(w, "PRAGMA auto_vacuum") == 0) /* then this changes only the copy */
        rc = sqlite3_exec(w->db, "PRAGMA auto_vacuum = INCREMENTAL", NULL, NULL, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_prepare_v2(w->db, "VACUUM INTO ?1", -1, &q, NULL);
    if (rc == SQLITE_OK) {
        sqlite3_bind_text(q, 1, to, -1, SQLITE_STATIC);
        rc = sqlite3_step(q);
    }
    enum err e = rc == SQLITE_DONE ? ERR_OK : whole_failed(w, problem);
    sqlite3_finalize(q);
    sqlite3_progress_handler(w->db, 0, NULL, NULL);
    if (e == ERR_OK)
        e = complete_copy(to, buf_str(&notes), problem);
    buf_fini(&notes);
    return e;
}

/* ---- checking ---- */

/* Replaces control characters: a topic name must not move a terminal's cursor or forge a line. */
static void
sanitize_line(char *line)
{
    struct str s = str_of(line);
    for (size_t at = 0, n; at < s.n; at += n) {
        uint32_t c = 0;
        n          = utf8_decode(str_cut(s, at, s.n), &c);
        if (n == 0 || c < ' ' || (c >= 0x7f && c < 0xa0))
            memset(line + at, '?', n = n > 0 ? n : 1);
    }
}

void
check_fault(struct check *c, const char *format, ...)
{
    char    line[512];
    va_list ap;
    check_pages_end(c);
    if (c->found->faults++ >= FAULTS_REPORTED_MAX)
        return;
    va_start(ap, format);
    vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    sanitize_line(line);
    c->watch->fault(c->watch->ctx, line);
}

enum err
whole_check(struct whole *w, const struct whole_observer *watch, struct whole_report *found,
            struct buf *problem)
{
    struct check c = {.watch = watch, .found = found};
    *found         = (struct whole_report){0};
    if (sqlite3_exec(w->db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK)
        return whole_failed(w, problem);
    check_pages_begin(&c, w);
    enum err e = check_log(&c, w, problem);
    if (e == ERR_OK)
        check_tables(&c, w);
    sqlite3_exec(w->db, "ROLLBACK", NULL, NULL, NULL);
    check_pages_end(&c);
    if (c.pages_err != ERR_OK) {
        buf_reset(problem);
        buf_sayf(problem, "%.*s", STR_ARG(buf_str(&c.pages_problem)));
        e = c.pages_err;
    }
    buf_fini(&c.pages_problem);
    if (e == ERR_CORRUPT) {
        check_fault(&c, "%.*s", STR_ARG(buf_str(problem)));
        buf_reset(problem);
        e = ERR_OK;
    }
    return e;
}
