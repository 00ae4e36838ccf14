/* erase_saved.c - saves and loads the eraser's rows of the table `meta`.
 *
 * The row `deleted` has the version of the last deletions whose bytes are gone.  The row `erasing`
 * consists of varints: the version of the rules, and then the first and the last
 * range of each run of ranges that have work.  A start visits these runs, and everything above
 * topics_lsn, which is saved with it.  Without the row, it visits the whole log. */
#include "store/erase/eraser.h"

#include "base/varint_buf.h"

enum { RUNS_MAX = 64 }; /* the last run takes in all later ones */

enum err
eraser_save(struct store *s)
{
    const struct agenda *log = &s->eraser->log;
    uint8_t              text[(1 + 2 * RUNS_MAX) * VARINT_BYTES_MAX];
    uint64_t             range = 0;
    size_t               n     = varint_put(text, s->eraser->rules.version);
    for (int runs = 1; agenda_find(log, AGENDA_WAITING, &range); runs++) {
        uint64_t last = range++;
        n += varint_put(text + n, last);
        while (agenda_find(log, AGENDA_WAITING, &range) && (range == last + 1 || runs == RUNS_MAX))
            last = range++;
        n += varint_put(text + n, last);
    }
    sql_bind_text(s->sql[SQL_META], 1, STR("erasing"));
    sql_bind_blob(s->sql[SQL_META], 2, text, n);
    return sql_run(s->db, s->sql[SQL_META]);
}

static void
load_agenda(struct store *s, struct str text)
{
    struct eraser *x   = s->eraser;
    uint64_t       end = s->lsn / RANGE_LSNS, lsn = s->topics.lsn, first, last;
    x->agenda_version = 0;
    if (!varint_take(&text, &x->agenda_version))
        lsn = 0;
    while (varint_take(&text, &first) && varint_take(&text, &last))
        agenda_note_all(&x->log, first, last < end ? last : end, AGENDA_UNSEEN);
    if (lsn < s->lsn)
        agenda_note_all(&x->log, (lsn + 1) / RANGE_LSNS, end, AGENDA_UNSEEN);
}

enum err
eraser_load(struct store *s)
{
    static const char rows[] = "SELECT (SELECT value FROM meta WHERE name = 'erasing'),"
                               " (SELECT value FROM meta WHERE name = 'deleted'),"
                               " (SELECT value FROM meta WHERE name = 'expiry_lsn')";
    struct eraser    *x      = s->eraser;
    sqlite3_stmt     *q      = NULL;
    enum err          e      = sql_prepare(s->db, rows, &q);
    x->phase                 = ROUND_OVER;
    x->keep_cost             = 0;
    x->unseen_lsn            = s->lsn;
    x->loaded_ms             = INT64_MAX;
    agenda_reset(&x->log, s->lsn_first / RANGE_LSNS);
    agenda_reset(&x->copies, 0);
    if (s->topics.count > 0)
        agenda_note_all(&x->copies, 0, s->topics.count / RANGE_TOPICS, AGENDA_NOW);
    while (q && sql_next(s->db, q, &e)) {
        load_agenda(s, sql_bytes(q, 0));
        x->deleted_version = sql_u64(q, 1);
        x->expiry_lsn      = sql_u64(q, 2);
    }
    sqlite3_finalize(q);
    if (e == ERR_OK)
        e = erase_load_spared(s);
    erase_adopt_rules(s);
    return e;
}
