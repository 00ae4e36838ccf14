/* whole_tables.c - verifies the tables besides the log: kept and retained messages, records, local
 * state and topics.  Older files lack some of these tables. */
#include "store/whole/whole_private.h"

#include "store/store_marks.h"
#include "store/records/store_local_state.h"
#include "store/store_private.h"
#include "store/records/store_record_table.h"
#include "store/store_tombstones.h"

/* Checks the current row of a query, and returns false if the row is damaged. */
typedef bool is_whole(sqlite3_stmt *q);

/* The columns are topic, headers, body and digest. */
static bool
is_message(sqlite3_stmt *q)
{
    struct hash128 digest;
    return sql_hash(q, 3, &digest) &&
           hash128_eq(digest, marks_digest(sql_bytes(q, 0), sql_bytes(q, 1), sql_bytes(q, 2)));
}

static bool
is_record(sqlite3_stmt *q)
{
    struct record r;
    return record_table_read_row(q, &r);
}

static bool
is_local_state(sqlite3_stmt *q)
{
    return local_state_hash(sql_bytes(q, 0), sql_bytes(q, 1)) == sql_u64(q, 2);
}

static bool
is_tombstone(sqlite3_stmt *q)
{
    struct hash128 key;
    struct entry   e;
    return tombstones_read_row(q, &key, &e);
}

/* The first column of each query identifies the row in the report. */
static const struct {
    const char *what, *sql;
    is_whole   *is_whole;
} part[] = {
    {"the newest message of topic",
     "SELECT t.name, k.headers, k.body, k.digest FROM kept k LEFT JOIN topics t ON t.id = k.topic"
     " WHERE k.flags & 1 = 0",
     is_message},
    {"the retained message of topic", "SELECT name, headers, body, digest FROM standing",
     is_message},
    {"the record", "SELECT " RECORD_TABLE_COLUMNS " FROM promises", is_record},
    {"the note", "SELECT key, body, hash FROM notes", is_local_state},
    {"the tombstone", "SELECT " TOMBSTONE_COLUMNS " FROM tombstones b", is_tombstone},
};

void
check_tables(struct check *c, struct whole *w)
{
    for (size_t i = 0; i < sizeof part / sizeof *part; i++) {
        sqlite3_stmt *q = NULL;
        if (sqlite3_prepare_v2(w->db, part[i].sql, -1, &q, NULL) == SQLITE_OK)
            while (sqlite3_step(q) == SQLITE_ROW)
                if (!part[i].is_whole(q))
                    check_fault(c, "%s '%.*s' is damaged", part[i].what, STR_ARG(sql_bytes(q, 0)));
        sqlite3_finalize(q);
    }
    /* The broker relies on topic ids having no holes. */
    c->found->topics = (uint64_t)whole_query_int(
        w, "SELECT count(*) FROM topics WHERE name NOT GLOB '$hearsay/*'");
    if (whole_query_int(w, "SELECT count(*) = ifnull(max(id), 0) FROM topics") == 0)
        check_fault(c, "a row of the table topics is missing or damaged");
}
