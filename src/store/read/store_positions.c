/* store_positions.c - READ_PLACES: translates between lsns and marks.
 *
 * An lsn is a position in this broker's log only, whereas a mark (stream, seq) names a message at
 * every broker.  A client that moves to another broker needs its position translated.  The same
 * read can return the vector of all messages before an lsn, and the records under some key
 * prefixes. */
#include "store/read/store_reader.h"

/* Sets m->mark from m->lsn.  If retention has removed the message, the caller's mark stays. */
static enum err
find_mark(struct store_reader *r, struct located *m)
{
    uint64_t    lsn = m->lsn;
    struct mark found;
    enum err    e = read_mark_at(r, &lsn, &found);
    if (e == ERR_OK && lsn == m->lsn)
        m->mark = found;
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

/* Sets m->lsn from m->mark.  The lsn stays 0 if the log lacks the message or has a gap in its
 * place. */
static enum err
find_lsn(struct store_reader *r, struct located *m)
{
    struct batch_row row;
    enum err         e = read_batch_row(r, m->mark, &row);
    if (e == ERR_NOTFOUND || (e == ERR_OK && (row.is_gap || row.last < m->mark.seq)))
        return ERR_OK;
    if (e == ERR_OK)
        m->lsn = row.lsn + (m->mark.seq - row.first);
    return e;
}

enum err
places_read(struct store_reader *r, const struct read *read, struct page_maker *page,
            struct record_set **records)
{
    const struct located_list *list = read->want_ctx;
    enum err                   e    = ERR_OK;
    page->lsn_first = page->lsn_next = read->lsn;
    if (read->lsn > 0)
        e = read_vector_before(r, read->lsn, &page->before);
    for (uint32_t i = 0; list && i < list->count && e == ERR_OK; i++) {
        struct located m = list->at[i];
        if (m.lsn > 0)
            e = find_mark(r, &m);
        else if (m.mark.stream > 0)
            e = find_lsn(r, &m);
        page_entry(page, &(struct entry){.lsn = m.lsn, .mark = m.mark});
    }
    return e == ERR_OK && list && list->below.n > 0 ? records_below(r, list, records) : e;
}
