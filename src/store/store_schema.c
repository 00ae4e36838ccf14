#include "store/store_start.h"

#include "base/hash.h"
#include "base/trace.h"

#include <stdio.h>

/* "Hrsy": file(1) and we know our own by it. */
#define APPLICATION_ID 0x48727379

/* A new file gets the newest tables at once; an older one comes there step by step. */
static const char all_tables[] =
#include "schema.inc"
    ;
static const char views_template[] =
#include "views.inc"
    ;
static const char text_or_blob[] =
#include "text_or_blob.inc"
    ;

/* Tables that are made wherever they are missing. */
static const char later_tables[] =
#include "standing.inc"
#include "promises.inc"
#include "notes.inc"
#include "ended.inc"
#include "tombstones.inc"
    ;

const char *
schema_text(void)
{
    return
#include "schema.inc"
#include "standing.inc"
#include "promises.inc"
#include "notes.inc"
#include "ended.inc"
#include "tombstones.inc"
        ;
}

/* Of the index nothing is carried over but where the segments lie. */
#define NEW_INDEX                                                                                  \
    "ALTER TABLE segments RENAME TO old;"                                                          \
    "CREATE TABLE segments (lsn_first INTEGER PRIMARY KEY,"                                        \
    " lsn_last INTEGER NOT NULL, stamp INTEGER NOT NULL,"                                          \
    " buckets INTEGER NOT NULL, hash INTEGER, marks BLOB);"                                        \
    "INSERT INTO segments SELECT lsn_first, lsn_last, stamp, 0, NULL, NULL FROM old;"              \
    "DROP TABLE old;"                                                                              \
    "CREATE TABLE postings (id INTEGER PRIMARY KEY, hash INTEGER NOT NULL, topics BLOB NOT NULL);"

/* A file of version 1 went without retention: nothing of it ever had a floor. */
static const char to_2[] =
    "ALTER TABLE streams ADD COLUMN waived INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE topics ADD COLUMN removed INTEGER NOT NULL DEFAULT 0;"
    "CREATE UNIQUE INDEX topics_name ON topics(name);"
    "CREATE TABLE removals (lsn INTEGER PRIMARY KEY, topics BLOB NOT NULL);" NEW_INDEX;

/* ... and of version 2 was not asked where the gaps in its log lie. */
static const char to_3[] = "CREATE INDEX batches_gaps ON batches(stream, last)"
                           " WHERE flags & 4 <> 0;"
                           "CREATE INDEX IF NOT EXISTS streams_live ON streams(stream)"
                           " WHERE flags & 2 = 0;";

/* In version 3 each batch had its own row.  Those rows stay as they are. */
static const char to_4[] = "ALTER TABLE batches ADD COLUMN pack BLOB;";

/* Version 5 has the table `tombstones` and more flags.  A release that ignored them would bring
 * older retained messages back.  A file without the table `standing` is older than expiry, so its
 * messages were not meant to expire: they are hidden, but not erased.  No earlier release erased
 * old messages for `keep` or expiry; erase/erase_spared.c leaves those to retention. */
static const char to_5[] =
    "INSERT OR IGNORE INTO meta SELECT 'expiry_lsn', (SELECT max(head_lsn) + 1"
    " FROM streams) WHERE 'standing' NOT IN (SELECT name FROM sqlite_schema);"
    "INSERT OR IGNORE INTO meta SELECT 'spared_lsn', lsn FROM messages ORDER BY lsn DESC LIMIT 1;";

/* Version 6 may have packed trails (store_trail.h), which an older release would take for damage,
 * and shorter entries of keys (server/keys.c).  The older forms stay valid. */
static const char to_6[] = "";

/* step[i] brings a file from version i to i + 1, but for its views. */
static const char *const step[] = {NULL, to_2, to_3, to_4, to_5, to_6};
enum { SCHEMA_VERSION = sizeof step / sizeof *step };

static enum err
pragma_number(sqlite3 *db, const char *text, int64_t *value)
{
    return sql_read_number(db, text, (uint64_t *)value);
}

static void
say(struct buf *problem, const char *path, const char *what)
{
    enum err e = buf_addf(problem, "%s %s", path, what);
    (void)e; /* a cut message is better than none */
}

static enum err
identify(struct store *s, int64_t *version, struct buf *problem)
{
    int64_t  application, tables;
    enum err e = pragma_number(s->db, "PRAGMA application_id", &application);
    if (e == ERR_OK)
        e = pragma_number(s->db, "PRAGMA user_version", version);
    if (e == ERR_OK)
        e = pragma_number(s->db, "SELECT count(*) FROM sqlite_schema", &tables);
    if (e != ERR_OK)
        return e;
    bool is_new = application == 0 && *version == 0 && tables == 0;
    if (!is_new && application != APPLICATION_ID) {
        say(problem, s->path,
            "is another program's SQLite file: move it away, or choose "
            "another folder with --data");
        return ERR_INVALID;
    }
    if (*version > SCHEMA_VERSION) {
        say(problem, s->path,
            "was written by a newer hearsay: install that version, or choose "
            "another folder with --data");
        return ERR_STALE;
    }
    return *version >= 0 ? ERR_OK : ERR_CORRUPT;
}

/* ---- is it still what was made? ---- */

/* Without views and what a user may have added. */
static const char tables_text[] =
    "SELECT group_concat(sql, ';') FROM (SELECT sql FROM sqlite_schema WHERE type = 'table'"
    " AND name IN ('meta', 'streams', 'topics', 'removals', 'messages', 'batches', 'segments',"
    " 'postings', 'kept', 'peers', 'vectors') ORDER BY name)";

static enum err
hash_tables(struct store *s, int64_t *hash)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, tables_text, &q);
    *hash           = 0;
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e))
            *hash = (int64_t)hash64(sql_bytes(q, 0));
    sqlite3_finalize(q);
    return e;
}

static enum err
sign_tables(struct store *s)
{
    int64_t  hash;
    enum err e = hash_tables(s, &hash);
    if (e != ERR_OK)
        return e;
    return sql_exec_with(s->db, "INSERT OR REPLACE INTO meta(name, value) VALUES ('tables', ?1)",
                         (uint64_t)hash);
}

/* Appends a description of the table's columns, in their order. */
static enum err
describe_columns(sqlite3 *db, struct str table, struct buf *out)
{
    static const char columns[] = "SELECT printf('%Q %Q %d %Q %d,', name, type, \"notnull\","
                                  " dflt_value, pk) FROM pragma_table_xinfo(?1)";
    sqlite3_stmt     *q         = NULL;
    enum err          e         = sql_prepare(db, columns, &q);
    if (e == ERR_OK)
        sql_bind_text(q, 1, table);
    while (e == ERR_OK && sql_next(db, q, &e))
        buf_sayf(out, "%.*s", STR_ARG(sql_bytes(q, 0)));
    sqlite3_finalize(q);
    return e;
}

/* A user may have added columns.  Each table has to begin with those that a new file would have. */
static enum err
check_columns(struct store *s)
{
    sqlite3      *model = NULL;
    sqlite3_stmt *q     = NULL;
    struct buf    wanted, found;
    buf_init(&wanted, 0);
    buf_init(&found, 0);
    int      rc = sqlite3_open_v2(":memory:", &model, SQLITE_OPEN_READWRITE, NULL);
    enum err e  = rc == SQLITE_OK ? sql_exec(model, all_tables) : sql_failed(model, rc, "open");
    if (e == ERR_OK)
        e = sql_prepare(model, "SELECT name FROM sqlite_schema WHERE type = 'table'", &q);
    while (e == ERR_OK && sql_next(model, q, &e)) {
        buf_reset(&wanted);
        buf_reset(&found);
        e = describe_columns(model, sql_bytes(q, 0), &wanted);
        if (e == ERR_OK)
            e = describe_columns(s->db, sql_bytes(q, 0), &found);
        if (e != ERR_OK || str_starts(buf_str(&found), buf_str(&wanted)))
            continue;
        tracef(TRACE_ERROR,
               "store: %s contradicts itself: the table %.*s lacks some of its columns", s->path,
               STR_ARG(sql_bytes(q, 0)));
        e = ERR_CORRUPT;
    }
    sqlite3_finalize(q);
    sqlite3_close(model);
    buf_fini(&wanted);
    buf_fini(&found);
    return e;
}

/* A letter that was flipped may still make a table, with other columns. */
static enum err
check_tables(struct store *s)
{
    int64_t  hash, signature;
    enum err e = hash_tables(s, &hash);
    if (e == ERR_OK)
        e = pragma_number(s->db, "SELECT value FROM meta WHERE name = 'tables'", &signature);
    return e == ERR_OK && hash != signature ? check_columns(s) : e;
}

/* ---- views ---- */

/* Appends text_or_blob.sql, with the two arguments in their places.  It leaves out the comment and
 * the indentation, so that each view fits into one page of the schema. */
static void
write_text_or_blob(struct str bytes, struct str is_text, struct buf *out)
{
    for (const char *at = strstr(text_or_blob, "\n(") + 1; at[1] != '\0'; at++) {
        if (*at == ' ' && (at[-1] == ' ' || at[-1] == '\n'))
            continue;
        if (*at != '?')
            CHECK(buf_add(out, (struct str){(const uint8_t *)at, 1}) == ERR_OK);
        else if (*++at == '1')
            buf_sayf(out, "%.*s", STR_ARG(bytes));
        else
            buf_sayf(out, "%.*s", STR_ARG(is_text));
    }
}

/* Appends the statements that make the views, and a zero byte.  Each {A; B} is expanded. */
static void
write_views(struct buf *out)
{
    struct str rest = str_of(strstr(views_template, "\nDROP"));
    for (size_t at; (at = str_index(rest, '{')) < rest.n;) {
        struct str inside = str_cut(rest, at + 1, str_index(rest, '}'));
        size_t     middle = str_index(inside, ';');
        buf_sayf(out, "%.*s", STR_ARG(str_cut(rest, 0, at)));
        write_text_or_blob(str_cut(inside, 0, middle), str_cut(inside, middle + 2, inside.n), out);
        rest = str_cut(rest, at + inside.n + 2, rest.n);
    }
    buf_sayf(out, "%.*s%c", STR_ARG(rest), '\0');
}

/* ---- making, migrating ---- */

static const char first_meta[] = "INSERT INTO meta(name, value) VALUES ('cluster', ?1),"
                                 " ('epoch', 0), ('topics_lsn', 0), ('probe', 0),"
                                 " ('erasing', x'00')";

/* The first files of version 2 had the index of version 1. */
static enum err
finish_2(struct store *s)
{
    static const char is_old[] =
        "SELECT count(*) FROM pragma_table_info('segments') WHERE name = 'topics'";
    int64_t  old;
    enum err e = pragma_number(s->db, is_old, &old);
    return e == ERR_OK && old ? sql_exec(s->db, NEW_INDEX) : e;
}

static enum err
migrate(struct store *s, int64_t from, struct str cluster, const char *all_views)
{
    char pragmas[96];
    snprintf(pragmas, sizeof pragmas, "PRAGMA application_id = %d; PRAGMA user_version = %d",
             APPLICATION_ID, SCHEMA_VERSION);
    enum err e = sql_exec(s->db, "BEGIN IMMEDIATE");
    if (e != ERR_OK)
        return e;
    if (from == 0)
        e = sql_exec(s->db, all_tables);
    if (from == 2)
        e = finish_2(s);
    for (int64_t i = from; i > 0 && i < SCHEMA_VERSION && e == ERR_OK; i++)
        e = sql_exec(s->db, step[i]);
    if (e == ERR_OK)
        e = sql_exec(s->db, all_views);
    if (e == ERR_OK)
        e = sql_exec(s->db, pragmas);
    if (e == ERR_OK && from == 0) {
        sqlite3_stmt *q = NULL;
        e               = sql_prepare(s->db, first_meta, &q);
        if (e == ERR_OK) {
            sql_bind_text(q, 1, cluster);
            e = sql_run(s->db, q);
        }
        sqlite3_finalize(q);
    }
    if (e == ERR_OK)
        e = sign_tables(s);
    if (e == ERR_OK)
        e = sql_exec(s->db, "COMMIT");
    if (e != ERR_OK && !sqlite3_get_autocommit(s->db))
        sqlite3_exec(s->db, "ROLLBACK", NULL, NULL, NULL);
    return e;
}

/* An earlier release of this version may have made others. */
static const char views_text[] =
    "SELECT count(*) = 7 FROM sqlite_schema WHERE type = 'view'"
    " AND name IN ('log', 'latest', 'heads', 'lag', 'retained', 'records', 'packed_trails')"
    " AND instr(?1, sql || ';') > 0";

static enum err
renew_views(struct store *s, const char *all_views)
{
    sqlite3_stmt *q    = NULL;
    uint64_t      same = 0;
    enum err      e    = sql_prepare(s->db, views_text, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, str_of(all_views));
    while (sql_next(s->db, q, &e))
        same = sql_u64(q, 0);
    sqlite3_finalize(q);
    if (e != ERR_OK || same)
        return e;
    e = sql_exec(s->db, "BEGIN IMMEDIATE");
    if (e == ERR_OK)
        e = sql_exec(s->db, all_views);
    if (e == ERR_OK)
        e = sql_exec(s->db, "COMMIT");
    if (e != ERR_OK && !sqlite3_get_autocommit(s->db))
        sqlite3_exec(s->db, "ROLLBACK", NULL, NULL, NULL);
    return e;
}

static enum err
check_cluster(struct store *s, struct str cluster, struct buf *problem)
{
    sqlite3_stmt *q     = NULL;
    bool          found = false, same = false;
    enum err      e = sql_prepare(s->db, "SELECT value FROM meta WHERE name = 'cluster'", &q);
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e)) {
            struct str theirs = sql_bytes(q, 0);
            found             = true;
            same              = str_eq(theirs, cluster);
            if (!same) {
                enum err cut =
                    buf_addf(problem,
                             "%s belongs to the cluster \"%.*s\", not \"%.*s\": start "
                             "with --cluster %.*s, or choose another folder with --data",
                             s->path, STR_ARG(theirs), STR_ARG(cluster), STR_ARG(theirs));
                (void)cut;
            }
        }
    sqlite3_finalize(q);
    if (e != ERR_OK)
        return e;
    if (!found)
        return ERR_CORRUPT;
    return same ? ERR_OK : ERR_INVALID;
}

enum err
schema_ready(struct store *s, struct str cluster, struct buf *problem)
{
    int64_t    version = 0;
    struct buf views;
    buf_init(&views, 0);
    write_views(&views);
    enum err e = identify(s, &version, problem);
    if (e == ERR_OK && version < SCHEMA_VERSION)
        e = migrate(s, version, cluster, (const char *)buf_str(&views).p);
    if (e == ERR_OK)
        e = sql_exec(s->db, later_tables);
    if (e == ERR_OK)
        e = renew_views(s, (const char *)buf_str(&views).p);
    buf_fini(&views);
    if (e == ERR_OK)
        e = check_tables(s);
    if (e == ERR_OK)
        e = check_cluster(s, cluster, problem);
    return e;
}
