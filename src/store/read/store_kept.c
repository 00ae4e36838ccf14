/* store_kept.c - reading the newest messages of topics that the log has no more. */
#include "store/read/store_reader.h"

#include "store/store_marks.h"
#include "store/store_tombstones.h"

enum { ROWS_MAX = 4096 }; /* looked at in one call */
/* Above all numbers of topics: from here on come those that only stand for their topics. */
#define STANDING_FROM ((uint64_t)1 << 40)
#define TOMBSTONES_FROM (2 * STANDING_FROM)

void
kept_put(struct page_maker *page, sqlite3_stmt *q, uint64_t lsn)
{
    struct entry e = {.lsn     = lsn,
                      .mark    = {sql_u64(q, 1), sql_u64(q, 2)},
                      .lamport = sql_u64(q, 3),
                      .wall    = {sqlite3_column_int64(q, 4)},
                      .origin  = page_text(page, sql_bytes(q, 5)),
                      .topic   = page_text(page, sql_bytes(q, 6)),
                      .headers = page_text(page, sql_bytes(q, 7)),
                      .body    = page_text(page, sql_bytes(q, 8))};
    page_entry(page, &e);
}

bool
kept_is_whole(sqlite3_stmt *q)
{
    struct hash128 digest;
    return sql_hash(q, 9, &digest) &&
           hash128_eq(digest, marks_digest(sql_bytes(q, 6), sql_bytes(q, 7), sql_bytes(q, 8)));
}

static enum err
read_rows(struct store_reader *r, const struct read *read, struct page_maker *page, uint64_t from,
          uint64_t base)
{
    sqlite3_stmt *q = r->sql[base == 0 ? READ_KEPT_ROWS : READ_KEPT_STANDING];
    enum err      e = ERR_OK;
    sql_bind_u64(q, 1, from);
    while (sql_next(r->db, q, &e)) {
        struct mark mark = {sql_u64(q, 1), sql_u64(q, 2)};
        if (r->work++ == ROWS_MAX || page_is_full(page, read)) {
            page->lsn_next = base + sql_u64(q, 0);
            sqlite3_reset(q);
            return ERR_OK;
        }
        if (page_seq(&read->have, mark.stream) < mark.seq && kept_is_whole(q))
            kept_put(page, q, 0);
    }
    return e;
}

static enum err
read_tombstones(struct store_reader *r, const struct read *read, struct page_maker *page,
                uint64_t from)
{
    sqlite3_stmt *q = r->sql[READ_TOMBSTONES];
    enum err      e = ERR_OK;
    sql_bind_u64(q, 1, from);
    while (page->lsn_next == 0 && sql_next(r->db, q, &e)) {
        uint8_t        name[TOMBSTONE_NAME_BYTES];
        struct hash128 key;
        struct entry   it;
        if (r->work++ == ROWS_MAX || page_is_full(page, read)) {
            page->lsn_next = TOMBSTONES_FROM + sql_u64(q, 0);
        } else if (tombstones_read_row(q, &key, &it) &&
                   page_seq(&read->have, it.mark.stream) < it.mark.seq) {
            it.topic = page_text(page, tombstone_name(key, name));
            page_entry(page, &it);
        }
    }
    sqlite3_reset(q);
    return e;
}

/* Where it is to go on is a topic's number, in the place of an lsn. */
enum err
kept_read(struct store_reader *r, const struct read *read, struct page_maker *page)
{
    enum err e      = ERR_OK;
    uint64_t from   = read->lsn;
    page->lsn_first = read->lsn;
    page->lsn_next  = 0;
    if (from < STANDING_FROM) {
        e    = read_rows(r, read, page, from, 0);
        from = STANDING_FROM;
    }
    if (e == ERR_OK && page->lsn_next == 0 && from < TOMBSTONES_FROM) {
        e    = read_rows(r, read, page, from - STANDING_FROM, STANDING_FROM);
        from = TOMBSTONES_FROM;
    }
    if (e == ERR_OK && page->lsn_next == 0)
        e = read_tombstones(r, read, page, from - TOMBSTONES_FROM);
    return e;
}
