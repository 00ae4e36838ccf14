#include "store/records/store_session_ends.h"

#include "store/records/store_record_table.h"

#include <stdio.h>
#include <string.h>

enum { STEP_ROWS = 1024, PAUSE_MS_PER_ROW = 2 };

/* A time far in the future comes from a wrong clock, and must not keep the row for ever. */
#define IS_DUE "ended AND lsn < ?3 AND wall_ms NOT BETWEEN ?4 - ?5 AND ?4 + ?5"
static const char find[] =
    "SELECT key, " IS_DUE " FROM promises WHERE key > ?1 AND key < ?2 ORDER BY key";
static const char drop[] = "DELETE FROM promises WHERE key > ?1 AND key <= ?2 AND " IS_DUE;

static enum err
prepare_range(struct store *s, const char *text, const char *upto, const struct retention *policy,
              sqlite3_stmt **q)
{
    enum err e = sql_prepare(s->db, text, q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(*q, 1, str_of(s->promises->sweep.from));
    sql_bind_text(*q, 2, str_of(upto));
    sql_bind_u64(*q, 3, s->lsn_first);
    sql_bind_u64(*q, 4, (uint64_t)s->promises->sweep.looked.ms);
    sql_bind_u64(*q, 5, policy->session_end_ms);
    return ERR_OK;
}

enum err
session_ends_find(struct store *s, const struct retention *policy, struct wall now, bool *has_found)
{
    struct ends_sweep *w = &s->promises->sweep;
    *has_found           = false;
    if (!w->is_running) {
        if (policy->session_end_ms == 0 || s->lsn_first <= 1 ||
            (uint64_t)now.ms - (uint64_t)w->looked.ms < w->rows * PAUSE_MS_PER_ROW)
            return ERR_OK;
        *w = (struct ends_sweep){.upto = SESSION_KEY_LEVEL "/"};
    }
    w->looked = now;
    memcpy(w->from, w->upto, sizeof w->from);
    sqlite3_stmt *q    = NULL;
    uint32_t      rows = 0;
    enum err      e    = prepare_range(s, find, SESSION_KEY_LEVEL "0", policy, &q); /* '/' + 1 */
    for (; q && rows < STEP_ROWS && sql_next(s->db, q, &e); rows++) {
        struct str key = sql_bytes(q, 0);
        if (str_starts(key, STR(SESSION_KEY_LEVEL "/"))) /* otherwise the row is damaged */
            snprintf(w->upto, sizeof w->upto, "%.*s", STR_ARG(key));
        *has_found |= sql_u64(q, 1) > 0;
    }
    sqlite3_finalize(q);
    w->rows += rows;
    w->is_running = rows == STEP_ROWS && strcmp(w->upto, w->from) > 0;
    return e;
}

enum err
session_ends_drop(struct store *s, const struct retention *policy)
{
    sqlite3_stmt *q = NULL;
    enum err      e = prepare_range(s, drop, s->promises->sweep.upto, policy, &q);
    if (e == ERR_OK)
        e = sql_run(s->db, q);
    sqlite3_finalize(q);
    return e;
}
