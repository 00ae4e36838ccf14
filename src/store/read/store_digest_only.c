/* store_digest_only.c - READ_BARE: finds the messages of which this broker received only the
 * digest.
 *
 * The broker looks for them to fetch their text from peers.  Messages whose text was dropped
 * because a newer one replaced them do not count.  A digest-only message has no topic, and the
 * index marks the segments that have such rows, so other segments are skipped.  The query reads
 * only the flags of a row, which SQLite stores before the body. */
#include "store/read/store_reader.h"

enum { ROWS_AT_ONCE = 4096 };

/* Adds the digest-only messages from page->lsn_next to `last` until the page is full, and moves
 * page->lsn_next to where the search continues. */
static enum err
add_rows(struct store_reader *r, struct page_maker *page, const struct read *read, uint64_t last)
{
    sqlite3_stmt *q    = r->sql[READ_DIGESTS];
    uint32_t      room = read->count_max - page->count, found = 0;
    enum err      e     = ERR_OK;
    uint64_t      first = page->lsn_next;
    sql_bind_u64(q, 1, first);
    sql_bind_u64(q, 2, last);
    sql_bind_u64(q, 3, room);
    page->lsn_next = last + 1;
    for (; sql_next(r->db, q, &e); found++) {
        const struct entry entry = {.lsn = sql_u64(q, 0), .mark = {sql_u64(q, 1), sql_u64(q, 2)}};
        page_entry(page, &entry);
        if (found + 1 == room)
            page->lsn_next = entry.lsn + 1;
    }
    r->work += (uint32_t)(page->lsn_next - first);
    return e;
}

enum err
bare_read(struct store_reader *r, const struct read *read, struct page_maker *page)
{
    enum err e      = ERR_OK;
    page->lsn_first = page->lsn_next = read->lsn;
    index_begin(r);
    while (e == ERR_OK && page->lsn_next <= read->lsn_last && r->work < WORK_MAX &&
           page->count < read->count_max) {
        const struct index_run *run = &r->run;
        uint64_t                lsn = page->lsn_next, last = lsn + ROWS_AT_ONCE - 1;
        e = index_seek(r, lsn);
        if (e == ERR_OK && run->row.first <= lsn && run->is_indexed &&
            !(run->row.buckets & SEGMENT_BARE)) {
            page->lsn_next = run->row.last + 1;
            continue;
        }
        if (last > read->lsn_last)
            last = read->lsn_last;
        if (last > run->row.last)
            last = run->row.last;
        if (e == ERR_OK)
            e = add_rows(r, page, read, last);
    }
    index_end(r);
    return e;
}
