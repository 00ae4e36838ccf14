/* store_retained_read.c - reads retained messages in the order of their topic names.
 *
 * The caller's want() function sees each name, and may tell the scan to jump ahead to a later name.
 * A narrow filter therefore does not have to look at every topic. */
#include "store/read/store_reader.h"

#include "base/check.h"
#include "store/store_tombstones.h"

enum { NAMES_MAX = 65536 }; /* names examined in one call, including unwanted ones */

static enum err
read_tombstone(struct store_reader *r, struct str name, struct entry *found)
{
    sqlite3_stmt  *q   = r->sql[READ_TOMBSTONE];
    struct hash128 key = tombstone_key(name), stored;
    enum err       e   = ERR_OK;
    *found             = (struct entry){0};
    sql_bind_blob(q, 1, key.b, sizeof key.b);
    while (sql_next(r->db, q, &e))
        if (!tombstones_read_row(q, &stored, found))
            *found = (struct entry){0};
    return e;
}

enum err
read_winner(struct store_reader *r, uint64_t topic, struct str name, struct entry *winner)
{
    sqlite3_stmt *q = r->sql[READ_WINNER];
    sql_bind_u64(q, 1, topic);
    enum err e = read_first(r, q);
    if (e == ERR_OK)
        *winner = (struct entry){.mark = {sql_u64(q, 0), sql_u64(q, 1)}, .lamport = sql_u64(q, 2)};
    sqlite3_reset(q);
    return e == ERR_NOTFOUND ? read_tombstone(r, name, winner) : e;
}

static enum err
add_tombstone(struct store_reader *r, struct page_maker *page, struct str name)
{
    struct entry erased;
    enum err     e = read_tombstone(r, name, &erased);
    if (e != ERR_OK || erased.mark.seq == 0)
        return e;
    erased.topic   = page_text(page, name);
    erased.headers = page_text(page, STR(ERASED_RETAINED_HEADERS));
    page_entry(page, &erased);
    return ERR_OK;
}

/* Adds the message in the current row of `q`.  If that copy is damaged, the function takes the
 * original from the log, or adds nothing if the log no longer has it intact.  The page then names
 * the original's batch as damaged, so that core can repair it.  Without an intact original, the
 * page also names the message itself, because the peers may keep only that message and not its
 * batch. */
static enum err
add_message(struct store_reader *r, struct page_maker *page, sqlite3_stmt *q)
{
    sqlite3_stmt *original = r->sql[READ_RETAINED_LOG];
    enum err      e        = ERR_OK;
    bool          is_added = false;
    if (kept_is_whole(q)) {
        kept_put(page, q, sql_u64(q, 10));
        return ERR_OK;
    }
    sql_bind_u64(original, 1, sql_u64(q, 0));
    while (sql_next(r->db, original, &e)) {
        struct batch_row row;
        is_added = kept_is_whole(original);
        if (is_added)
            kept_put(page, original, sql_u64(original, 10));
        else if (verify_batch_at(r, sql_u64(original, 10), &row) == ERR_OK)
            page_damage(page, &(struct damage){.stream = row.stream,
                                               .first  = row.first,
                                               .last   = row.last,
                                               .chain  = row.chain,
                                               .lsn    = row.lsn});
    }
    struct damage copy = {.stream = sql_u64(q, 1), .first = sql_u64(q, 2)};
    if (!is_added && copy.stream > 0 && copy.first > 0)
        page_damage(page, &copy);
    return e;
}

/* Adds the wanted rows from the name `from` on, and sets `next` to the name at which to continue.
 * Sets *again if want() asked for a jump to `next`; the caller then continues at once. */
static enum err
read_names(struct store_reader *r, const struct standing_read *read, struct page_maker *page,
           const struct buf *from, struct buf *next, bool *again)
{
    sqlite3_stmt   *q    = r->sql[read->wants_empty ? READ_STANDING_ALL : READ_STANDING];
    enum err        e    = ERR_OK;
    enum names_next then = NAMES_WANTED;
    buf_reset(next);
    sql_bind_text(q, 1, buf_str(from));
    if (read->wants_empty)
        sql_bind_u64(q, 2, read->wants_erased);
    while (e == ERR_OK && then == NAMES_WANTED && sql_next(r->db, q, &e)) {
        struct str name      = sql_bytes(q, 6);
        bool       must_stop = r->work++ >= NAMES_MAX;
        if (!must_stop)
            then = read->want(read->ctx, name, next);
        /* A full page ends at a wanted name, so that `next` does not reveal the names of other
         * topics. */
        if (must_stop ||
            (then == NAMES_WANTED && page->count > 0 && page->taken >= read->bytes_max)) {
            e = buf_add(next, name);
            break;
        }
        if (then == NAMES_WANTED)
            e = sqlite3_column_type(q, 0) == SQLITE_NULL ? add_tombstone(r, page, name)
                                                         : add_message(r, page, q);
    }
    sqlite3_reset(q);
    *again = then == NAMES_FROM;
    return e;
}

enum err
store_standing(struct store_reader *r, const struct standing_read *read, struct page **out,
               struct buf *next)
{
    struct page_maker page;
    struct buf        from;
    bool              again = true;
    page_maker_init(&page);
    buf_init(&from, 0);
    buf_reset(next);
    CHECK(buf_add(next, read->from) == ERR_OK); /* the buffer has no limit */
    enum err e = read_begin(r);
    while (e == ERR_OK && again) {
        struct buf done = from;
        from            = *next;
        *next           = done;
        e               = read_names(r, read, &page, &from, next, &again);
    }
    e = read_end(r, e);
    if (e == ERR_OK)
        *out = page_make(&page);
    page_maker_fini(&page);
    buf_fini(&from);
    return e;
}
