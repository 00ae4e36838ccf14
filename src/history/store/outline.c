#include "history/store/outline.h"

#include "core/types/types_points.h"

#include <sqlite3.h>
#include <stdio.h>

static const char query[] = "SELECT count(*) || ' series' || coalesce("
                            "' from ' || date(min(first_day) * 86400, 'unixepoch') || "
                            "' to ' || date(max(last_day) * 86400, 'unixepoch'), '') "
                            "|| iif(count(*) > 0 AND 'ids' NOT IN (SELECT name FROM "
                            "statistics_state), ', without readings', '') "
                            "FROM statistics_series WHERE field IS NOT NULL";

static bool
read_text(const char *path, const char *sql, char text[OUTLINE_BYTES])
{
    sqlite3      *db    = NULL;
    sqlite3_stmt *q     = NULL;
    const char   *found = NULL;
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK &&
        sqlite3_prepare_v2(db, sql, -1, &q, NULL) == SQLITE_OK && sqlite3_step(q) == SQLITE_ROW)
        found = (const char *)sqlite3_column_text(q, 0);
    bool is_read = found != NULL;
    snprintf(text, OUTLINE_BYTES, "%s", is_read ? found : "unreadable");
    sqlite3_finalize(q);
    sqlite3_close(db);
    return is_read;
}

bool
outline_describe(const char *path, char text[OUTLINE_BYTES])
{
    return read_text(path, query, text);
}

bool
outline_has_packed_writes(const char *log)
{
    char text[OUTLINE_BYTES];
    return read_text(log,
                     "SELECT 1 FROM log WHERE topic = '" POINTS_TOPIC
                     "' AND (kind = 'expired' OR headers LIKE '" POINTS_FILTER_HEADER "%')",
                     text);
}
