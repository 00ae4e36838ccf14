/* store_foreign.c - removes the indexes, triggers and views of users that make the store fail.
 *
 * A user's index, trigger or column is welcome as long as the store can write.  But a unique index
 * may refuse a row, an index on json_extract() fails for a body that is no JSON, and a function may
 * exist only in the user's program.  SQLite reports these in the same way as rows that contradict
 * each other, and does not say which object is at fault.
 *
 * So before the store calls its file corrupt, it clears the suspects away, one kind after the
 * other, and tries again.  Triggers come first, because they need only be switched off.  An index
 * or a virtual column holds no data of its own, and the log says how to make it again.
 *
 * A view or trigger that SQLite cannot parse, because a newer SQLite has made it or a bit has
 * flipped, makes the whole file unreadable.  It is removed, too; the store makes its own views
 * again. */
#include "store/store_private.h"

#include "base/trace.h"
#include "store/store_foreign.h"

/* The schema's rows for objects that are not ours, on tables that are.  ?1 is our schema. */
#define OF_OUR_TABLE                                                                               \
    "(instr(?1, 'TABLE ' || tbl_name || ' (') OR instr(?1, 'EXISTS ' || tbl_name || ' ('))"

static const char triggers[] =
    "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND " OF_OUR_TABLE;

/* These two give a description, and the statement that removes the object. */
static const char indexes[] =
    "SELECT sql, printf('DROP INDEX \"%w\"', s.name) FROM sqlite_schema s, "
    "pragma_index_list(tbl_name) i"
    " WHERE type = 'index' AND i.name = s.name AND origin = 'c' AND " OF_OUR_TABLE
    " AND NOT instr(?1, ' ' || s.name || ' ON ' || tbl_name)"
    " AND (\"unique\" OR partial OR EXISTS (SELECT 1 FROM pragma_index_xinfo(s.name)"
    " WHERE cid = -2 OR upper(coll) NOT IN ('BINARY', 'NOCASE', 'RTRIM')"
    " OR name IN (SELECT name FROM pragma_table_xinfo(s.tbl_name) WHERE hidden = 2)))";
static const char columns[] = "SELECT printf('the virtual column %s of %s', c.name, tbl_name),"
                              " printf('ALTER TABLE \"%w\" DROP COLUMN \"%w\"', tbl_name, c.name)"
                              " FROM sqlite_schema s, pragma_table_xinfo(tbl_name) c"
                              " WHERE s.type = 'table' AND " OF_OUR_TABLE " AND hidden = 2";

/* Copies the columns of the query's first row, each with a zero byte.  Returns false if there is no
 * row, or if the schema cannot be read. */
static bool
find_suspect(const struct own_file *s, const char *query, struct buf *row)
{
    sqlite3_stmt *q = NULL;
    buf_reset(row);
    if (sqlite3_prepare_v2(s->db, query, -1, &q, NULL) == SQLITE_OK) {
        sql_bind_text(q, 1, str_of(s->schema));
        for (int i = 0, has_row = sqlite3_step(q) == SQLITE_ROW;
             has_row && i < sqlite3_column_count(q); i++)
            buf_sayf(row, "%.*s%c", STR_ARG(sql_bytes(q, i)), '\0');
    }
    sqlite3_finalize(q);
    return row->n > 0;
}

/* SQLite names the object in its error, and skips it only if the schema is writable. */
static bool
remove_unparsable(const struct own_file *s)
{
    static const char removal[] =
        "DELETE FROM sqlite_schema WHERE type IN ('view', 'trigger') AND rootpage = 0"
        " AND instr(?1, 'malformed database schema (' || name || ')') = 1 RETURNING sql";
    sqlite3_stmt *q = NULL;
    struct buf    error, sql;
    if (sqlite3_exec(s->db, "SELECT count(*) FROM sqlite_schema", NULL, NULL, NULL) == SQLITE_OK)
        return false;
    buf_init(&error, 0);
    buf_init(&sql, 0);
    buf_sayf(&error, "%s", sqlite3_errmsg(s->db));
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, NULL);
    int rc = sqlite3_prepare_v2(s->db, removal, -1, &q, NULL);
    if (rc == SQLITE_OK)
        sql_bind_text(q, 1, buf_str(&error));
    while (q && (rc = sqlite3_step(q)) == SQLITE_ROW)
        buf_sayf(&sql, "%.*s;", STR_ARG(sql_bytes(q, 0)));
    sqlite3_finalize(q);
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0, NULL);
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    bool is_removed = rc == SQLITE_DONE && sql.n > 0;
    if (is_removed)
        tracef(TRACE_WARN,
               "store: the broker has dropped what its SQLite cannot parse in %s (%.*s). If it is "
               "yours, make it again in a backup: %.*s",
               s->path, STR_ARG(buf_str(&error)), STR_ARG(buf_str(&sql)));
    buf_fini(&error);
    buf_fini(&sql);
    return is_removed;
}

bool
foreign_clear_in_file(const struct own_file *s)
{
    if (remove_unparsable(s))
        return true;
    struct buf row;
    bool       is_cleared = false;
    buf_init(&row, 0);
    if (!*s->ignores_triggers && find_suspect(s, triggers, &row)) {
        tracef(
            TRACE_WARN,
            "store: a write to %s has failed, perhaps because of another program's trigger '%s'. "
            "The broker runs no triggers until its next start. Correct or drop that one",
            s->path, (const char *)buf_str(&row).p);
        sqlite3_db_config(s->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
        is_cleared = *s->ignores_triggers = true;
    } else if (find_suspect(s, indexes, &row) || find_suspect(s, columns, &row)) {
        const char *what = (const char *)buf_str(&row).p;
        is_cleared       = sql_exec(s->db, what + strlen(what) + 1) == ERR_OK;
        if (is_cleared)
            tracef(
                TRACE_WARN,
                "store: a write to %s has failed, so the broker has dropped what another program "
                "had added: %s. Make it again in a way that accepts every row, or in a backup",
                s->path, what);
    }
    buf_fini(&row);
    return is_cleared;
}

bool
foreign_clear_obstacle(struct store *s)
{
    return foreign_clear_in_file(
        &(struct own_file){s->db, s->path, schema_text(), &s->ignores_triggers});
}
