/* store_scan.c - the part of a read that goes through the log. */
#include "store/retention/store_expired.h"
#include "store/read/store_reader.h"

#include "base/blob.h"
#include "base/mem.h"
#include "store/store_marks.h"
#include "store/store_trail.h"

#include <string.h>

struct scan {
    struct store_reader *r;
    const struct read   *read;
    struct page_maker   *page;
    bool                 has_counted; /* an entry stands for many: it is the last */
};

static bool
is_over(const struct scan *s)
{
    return s->has_counted || s->page->lsn_next > s->read->lsn_last || s->r->work >= WORK_MAX ||
           s->page->damage_count == PAGE_DAMAGES_MAX || page_is_full(s->page, s->read);
}

static void
note_stamp(struct page_maker *page, uint64_t lamport)
{
    if (lamport > page->stamp)
        page->stamp = lamport;
}

/* ---- rows of messages ---- */

static enum err
origin_of(struct scan *s, uint64_t stream, struct str *out)
{
    struct origin_known *o = &s->r->origin[stream % ORIGINS_CACHED];
    enum err             e = ERR_OK;
    if (o->stream != stream) {
        buf_reset(&s->r->bytes);
        e = read_origin(s->r, stream, &s->r->bytes);
        if (e == ERR_OK)
            *o = (struct origin_known){stream, page_text(s->page, buf_str(&s->r->bytes))};
    }
    *out = o->origin;
    return e;
}

/* From e->mark on up to e->gap_to, but for what the reader has.  What is below the floor may
 * have been said at the front of the page. */
static enum err
put_gap(struct scan *s, struct entry *e, bool damaged)
{
    uint64_t have = page_seq(&s->read->have, e->mark.stream), floor = 0;
    enum err err = ERR_OK;
    if (s->r->floors_said)
        err = read_floor(s->r, e->mark.stream, &floor);
    if (err == ERR_OK)
        err = origin_of(s, e->mark.stream, &e->origin);
    if (err != ERR_OK)
        return err;
    if (floor > have)
        have = floor;
    if (have >= e->gap_to)
        return ERR_OK;
    if (e->mark.seq > e->gap_to) /* what lies beside it contradicts itself */
        e->mark.seq = e->gap_to;
    if (have >= e->mark.seq)
        e->mark.seq = have + 1;
    if (e->topic.n == 0) {
        e->wall   = (struct wall){0};
        e->ruling = RULING_NONE;
    }
    e->late = false;
    if (damaged)
        page_lost(s->page, e);
    else
        page_entry(s->page, e);
    return ERR_OK;
}

static void
note_row(struct scan *s, const struct entry *e)
{
    s->page->lsn_next = e->lsn + 1;
    s->r->work++;
    note_stamp(s->page, e->lamport);
    page_raise(&s->page->scanned, e->mark);
}

/* What a row of messages says of itself; all 0 where there is none. */
struct claim {
    struct mark mark; /* of a message; stream 0: it says that it is a gap */
    bool        is, has_flag, has_topic;
    bool        is_bare; /* it is in its place, and no more of it than its digest ever came */
    bool        is_late;
};

static struct claim
claim_of(sqlite3_stmt *q)
{
    struct claim c = {.is        = true,
                      .has_flag  = sql_u64(q, 6) & ROW_GAP,
                      .has_topic = sqlite3_column_type(q, 4) != SQLITE_NULL};
    if (!c.has_flag)
        c.mark = (struct mark){sql_u64(q, 1), sql_u64(q, 2)};
    return c;
}

/* As store_prove.c has it: its batch says that it is a gap, its flag does, and that it has no
 * topic: two of the three are right. */
static bool
is_gap(const struct batch_row *row, const struct claim *said)
{
    return said->is ? row->is_gap + said->has_flag + !said->has_topic > 1 : row->is_gap;
}

static struct damage
damage_of(const struct batch_row *row, bool is_bare)
{
    return (struct damage){row->stream, row->first, row->last, row->chain,
                           row->lsn,    is_bare,    false};
}

/* What lies there is not what was stored, or is not there: a gap of one. */
static enum err
take_damaged(struct scan *s, uint64_t lsn, struct claim claim)
{
    struct mark             said = claim.mark;
    struct store_reader    *r    = s->r;
    const struct batch_row *row  = &r->now;
    struct entry            e    = {.lsn = lsn, .mark = said, .gap_to = said.seq};
    struct damage           damage;
    enum err                err = verify_find(r, lsn);
    r->work += WORK_LOOKUP;
    if (err == ERR_OK)
        r->now.is_gap = is_gap(row, &claim);
    if (err == ERR_OK && said.stream != 0 && !row->is_gap)
        err = verify_claim(r, lsn, said);
    if (err == ERR_OK) {
        damage         = damage_of(row, claim.is_bare);
        damage.is_late = claim.is_bare && claim.is_late;
        e.mark         = row_mark(row, lsn);
        e.gap_to       = e.mark.seq;
        e.lamport      = row_lamport(row, lsn);
        if (row->is_gap)
            err = verify_gap_end(r, row, &damage.last);
        if (row->is_gap && err == ERR_OK)
            err = verify_gap_begin(r, row, &e.mark.seq);
        if (row->is_gap)
            e.gap_to = damage.last;
    } else if (err == ERR_NOTFOUND) {
        err = said.stream != 0 ? verify_hole(r, said, &damage) : ERR_CORRUPT;
        if (err == ERR_OK)
            damage.lsn = lsn - (said.seq - damage.first);
    }
    if (err != ERR_OK)
        return err == ERR_NOTFOUND ? ERR_CORRUPT : err;
    note_row(s, &(struct entry){lsn, {e.mark.stream, e.gap_to}, .lamport = e.lamport});
    page_damage(s->page, &damage);
    return put_gap(s, &e, true);
}

/* A stream without a row of its own: either that is lost, or the stream was never there, and
 * two rows say the same wrong thing.  The chain covers it. */
static enum err
check_stream(struct scan *s, struct mark mark, bool *fits)
{
    struct batch_row row;
    enum err         err = read_batch_row(s->r, mark, &row);
    if (err == ERR_OK)
        err = verify_seal(s->r, &row);
    *fits = err == ERR_OK;
    return err == ERR_CORRUPT || err == ERR_NOTFOUND ? ERR_OK : err;
}

/* Its text, when it fits its digest: *e is whole then. */
static enum err
take_text(struct scan *s, sqlite3_stmt *q, struct entry *e, bool *fits)
{
    struct str        headers = sql_bytes(q, 7), body = sql_bytes(q, 8), name;
    struct hash128    digest;
    struct trail_room room;
    enum err          err = wanted_name(s->r, s->page, sql_u64(q, 4), &name);
    if (err != ERR_OK) {
        *fits = false;
        return err == ERR_CORRUPT ? ERR_OK : err; /* there is no such topic */
    }
    struct str topic = page_settled(s->page, name);
    headers          = store_trail_unpack(headers, &room);
    *fits = sql_hash(q, 9, &digest) && hash128_eq(digest, marks_digest(topic, headers, body));
    if (!*fits)
        return ERR_OK;
    e->topic   = name;
    e->headers = page_text(s->page, headers);
    e->body    = page_text(s->page, body);
    err        = origin_of(s, e->mark.stream, &e->origin);
    if (err == ERR_OK && e->origin.n == 0)
        err = check_stream(s, e->mark, fits);
    return err;
}

/* A reader that has the topic's winner from another broker will skip it in this log. */
static enum err
outrank_by_cursor(struct scan *s, uint64_t topic, struct entry *e)
{
    struct entry winner;
    if (!headers_have_retain(page_settled(s->page, e->headers)))
        return ERR_OK;
    enum err err = read_winner(s->r, topic, page_settled(s->page, e->topic), &winner);
    if (err == ERR_OK && winner.lamport >= e->lamport &&
        page_seq(&s->read->have, winner.mark.stream) >= winner.mark.seq)
        e->ruling = RULING_OUTRANKED;
    return err;
}

/* `named`: the index says that its topic is wanted. */
static enum err
take_row(struct scan *s, sqlite3_stmt *q, bool named)
{
    uint64_t     flags  = sql_u64(q, 6);
    bool         wanted = true, fits = true;
    struct entry e           = {.lsn     = sql_u64(q, 0),
                                .mark    = {sql_u64(q, 1), sql_u64(q, 2)},
                                .lamport = sql_u64(q, 3),
                                .wall    = {sqlite3_column_int64(q, 5)},
                                .late    = flags & ROW_LATE,
                                .ruling  = row_ruling(flags)};
    enum err     err         = verify_place(s->r, &e, flags & ROW_GAP);
    bool         is_replaced = flags & ROW_REPLACED && sqlite3_column_type(q, 8) == SQLITE_NULL;
    if (err == ERR_CORRUPT || (err == ERR_OK && flags & ROW_DIGEST_ONLY && !is_replaced)) {
        struct claim claim = claim_of(q);
        claim.is_bare =
            err == ERR_OK && !claim.has_topic && sqlite3_column_type(q, 8) == SQLITE_NULL;
        claim.is_late = e.late;
        return take_damaged(s, e.lsn, claim);
    }
    if (err != ERR_OK)
        return err;
    note_row(s, &e);
    if (flags & ROW_GAP) {
        e.gap_to      = s->r->now.last;
        e.gap_expired = expired_in_gap(sql_bytes(q, 7));
        err           = verify_gap_begin(s->r, &s->r->now, &e.mark.seq);
        return err == ERR_OK ? put_gap(s, &e, false) : err;
    }
    if (page_seq(&s->read->have, e.mark.stream) >= e.mark.seq)
        return ERR_OK;
    if (sqlite3_column_type(q, 4) != SQLITE_NULL)
        err = wanted_topic(s->r, s->read, sql_u64(q, 4), &wanted);
    if (is_replaced && (err == ERR_OK || err == ERR_CORRUPT)) { /* CORRUPT: its topic is unknown */
        e.gap_to      = e.mark.seq;
        e.gap_expired = (flags & ROW_FINAL) != 0;
        wanted |= err != ERR_OK;
        if (e.ruling != RULING_CLEARS || flags & ROW_DELETED)
            e.ruling = RULING_NONE;
        bool is_named = wanted && (e.ruling == RULING_CLEARS || s->read->is_shared) &&
                        wanted_name(s->r, s->page, sql_u64(q, 4), &e.topic) == ERR_OK;
        return wanted ? put_gap(s, &e, !is_named && !s->read->is_shared) : ERR_OK;
    }
    if (err == ERR_OK && (wanted || named))
        err = take_text(s, q, &e, &fits);
    if (err == ERR_CORRUPT || !fits)
        return take_damaged(s, e.lsn, claim_of(q));
    if (err == ERR_OK && wanted && e.lamport <= s->read->cursor_stamp)
        err = outrank_by_cursor(s, sql_u64(q, 4), &e);
    if (err == ERR_OK && wanted)
        page_entry(s->page, &e);
    return err;
}

/* Rows that are not there though they were, up to the next one. */
static enum err
take_lost(struct scan *s, uint64_t next)
{
    enum err e = ERR_OK;
    if (s->page->lsn_next < s->r->log_first)
        s->page->lsn_next = s->r->log_first;
    while (e == ERR_OK && s->page->lsn_next < next && !is_over(s))
        e = take_damaged(s, s->page->lsn_next, (struct claim){0});
    return e;
}

static enum err
scan_rows(struct scan *s, uint64_t last)
{
    sqlite3_stmt *q = s->r->sql[READ_MESSAGES];
    enum err      e = ERR_OK;
    sql_bind_u64(q, 1, s->page->lsn_next);
    sql_bind_u64(q, 2, last);
    while (sql_next(s->r->db, q, &e)) {
        uint64_t lsn = sql_u64(q, 0);
        if (lsn < s->page->lsn_next || lsn < s->r->log_first || lsn > last)
            continue; /* its key was flipped: where it should be it is found to be lost */
        e = take_lost(s, lsn);
        if (e == ERR_OK && !is_over(s))
            e = take_row(s, q, false);
        if (e != ERR_OK || is_over(s)) {
            sqlite3_reset(q);
            return e;
        }
    }
    return e == ERR_OK ? take_lost(s, last + 1) : e;
}

/* ---- rows that the index names ---- */

/* Retention may have taken it. */
static enum err
look_up(struct scan *s, uint64_t lsn)
{
    if (lsn < s->r->log_first)
        return ERR_OK;
    sqlite3_stmt *q = s->r->sql[READ_MESSAGE];
    sql_bind_u64(q, 1, lsn);
    enum err e = read_first(s->r, q);
    s->r->work += WORK_LOOKUP;
    if (e == ERR_OK)
        e = take_row(s, q, true);
    else if (e == ERR_NOTFOUND)
        e = take_damaged(s, lsn, (struct claim){0});
    sqlite3_reset(q);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

/* The page ends inside a segment: how far each stream had come by then is in its rows. */
static enum err
note_part(struct scan *s)
{
    const struct index_run *run   = &s->r->run;
    sqlite3_stmt           *q     = s->r->sql[READ_BEFORE];
    struct vector           found = {0};
    enum err                e     = ERR_OK;
    sql_bind_u64(q, 1, s->page->lsn_next);
    sql_bind_u64(q, 2, s->page->lsn_first > run->row.first ? s->page->lsn_first : run->row.first);
    while (found.count < run->marks.count && sql_next(s->r->db, q, &e)) {
        struct mark  mark = {sql_u64(q, 0), sql_u64(q, 1)};
        struct entry row  = {.lsn     = sql_u64(q, 3),
                             .mark    = mark,
                             .lamport = sql_u64(q, 2),
                             .wall    = {sqlite3_column_int64(q, 4)}};
        s->r->work++;
        if (page_seq(&found, mark.stream) > 0 ||
            verify_place(s->r, &row, sql_u64(q, 5) & ROW_GAP) != ERR_OK)
            continue; /* the one below it is right, if it is not the highest */
        page_raise(&found, mark);
        page_raise(&s->page->scanned, mark);
        note_stamp(s->page, sql_u64(q, 2));
    }
    sqlite3_reset(q);
    mem_free(found.at);
    return e;
}

/* Its stamp and marks may be those of messages below lsn_first.  Who reads on from there has
 * those too. */
static void
note_whole(struct scan *s)
{
    const struct index_run *run = &s->r->run;
    for (uint32_t i = 0; i < run->marks.count; i++)
        page_raise(&s->page->scanned, run->marks.at[i]);
    note_stamp(s->page, run->row.stamp);
    s->page->lsn_next = run->row.last + 1;
}

static enum err
scan_named(struct scan *s)
{
    uint64_t end = s->r->run.row.last + 1;
    uint64_t lsn = index_next_row(s->r, s->page->lsn_next);
    enum err e   = ERR_OK;
    while (lsn < end && e == ERR_OK && !is_over(s)) {
        e   = look_up(s, lsn);
        lsn = index_next_row(s->r, lsn + 1);
    }
    if (e == ERR_OK && lsn < end)
        return note_part(s);
    if (e == ERR_OK)
        note_whole(s);
    return e;
}

/* ---- rows that are only counted ---- */

/* Can the rest of the segment be counted as a whole?  Not if the reader has some of it, or if gaps
 * lie there.  *mark: one that the reader lacks. */
static enum err
may_count(struct scan *s, struct mark *mark)
{
    const struct index_run *run  = &s->r->run;
    uint64_t                from = s->page->lsn_next;
    *mark                        = (struct mark){0};
    if (run->row.buckets & SEGMENT_BARE || from < s->r->log_first)
        return ERR_OK;
    struct mark lacking = {0};
    for (uint32_t i = 0; i < run->marks.count; i++) {
        struct batch_row row;
        struct mark      have = run->marks.at[i];
        have.seq              = page_seq(&s->read->have, have.stream);
        enum err e            = have.seq > 0 ? read_batch_row(s->r, have, &row) : ERR_NOTFOUND;
        s->r->work += WORK_LOOKUP;
        if (e == ERR_CORRUPT ||
            (e == ERR_OK && row.lsn + (row.is_gap ? 0 : have.seq - row.first) >= from))
            return ERR_OK;
        if (e != ERR_OK && e != ERR_NOTFOUND)
            return e;
        if (have.seq < run->marks.at[i].seq)
            lacking = run->marks.at[i];
    }
    *mark = lacking;
    return ERR_OK;
}

/* Neither the text nor the digest of a row is looked at, which makes it six times as fast.  `all`:
 * the index does not name the rows. */
static enum err
count_run(struct scan *s, struct mark mark, bool all)
{
    uint64_t      last = s->r->run.row.last;
    sqlite3_stmt *q    = s->r->sql[READ_TOPICS_OF];
    struct entry  many = {.lsn = last, .mark = mark};
    enum err      e    = ERR_OK;
    bool          wanted;
    /* The index also names messages that newer ones have replaced. */
    all = all || index_next_row(s->r, s->page->lsn_next) <= last;
    sql_bind_u64(q, 1, s->page->lsn_next);
    sql_bind_u64(q, 2, last);
    while (all && e == ERR_OK && sql_next(s->r->db, q, &e)) {
        e = wanted_topic(s->r, s->read, sql_u64(q, 0), &wanted);
        many.lost += e == ERR_OK && wanted;
    }
    sqlite3_reset(q);
    if (e == ERR_CORRUPT) /* the damage has to be found */
        return scan_rows(s, last);
    if (e != ERR_OK)
        return e;
    note_whole(s);
    s->has_counted = many.lost > 0;
    s->r->work += all ? SEGMENT_ROWS_MAX : 0;
    if (s->has_counted)
        page_entry(s->page, &many);
    return ERR_OK;
}

/* ---- a segment ---- */

/* For a filter with wildcards, the index looks up every topic of the segment, which may take a
 * millisecond.  A read of a few messages, such as one job, usually begins at the first of them. */
static bool
is_faster_without_index(const struct scan *s)
{
    enum { FEW_MESSAGES = 64 };
    return !s->read->literal && s->read->count_max > 0 && s->read->count_max <= FEW_MESSAGES &&
           s->page->lsn_next == s->page->lsn_first;
}

/* The segment that r->run is, or what lies before it. */
static enum err
scan_run(struct scan *s)
{
    const struct index_run *run  = &s->r->run;
    uint64_t                last = run->row.last;
    bool                    all  = !run->is_indexed || is_faster_without_index(s);
    enum err                e    = ERR_OK;
    if (run->row.first > s->page->lsn_next) {
        last = run->row.first - 1;
        all  = true;
    }
    if (last > s->read->lsn_last) {
        last = s->read->lsn_last;
        all  = true;
    }
    struct mark lacking = {0};
    if (!all && s->read->counts)
        e = may_count(s, &lacking);
    if (!all && e == ERR_OK)
        e = index_rows(s->r, s->read, &all);
    if (e != ERR_OK)
        return e;
    if (lacking.stream != 0)
        return count_run(s, lacking, all);
    return all ? scan_rows(s, last) : scan_named(s);
}

enum err
scan_messages(struct store_reader *r, const struct read *read, struct page_maker *page)
{
    struct scan scan = {.r = r, .read = read, .page = page};
    enum err    e    = wanted_begin(r, read);
    memset(r->origin, 0, sizeof r->origin);
    index_begin(r);
    while (e == ERR_OK && !is_over(&scan)) {
        if (!read->want) {
            e = scan_rows(&scan, read->lsn_last);
            continue;
        }
        e = index_seek(r, page->lsn_next);
        if (e == ERR_OK)
            e = scan_run(&scan);
    }
    index_end(r);
    return e;
}

/* ---- batches ---- */

/* Commits are whole: a row that leads beyond what was committed claims too much. */
static bool
is_beyond(const struct scan *s, const struct batch_row *row)
{
    return row->lsn + row_lsns(row) - 1 > s->read->lsn_last;
}

/* Where to go on from `lsn` behind a batch whose row may claim too much, and that is not
 * proved. */
static uint64_t
end_of_damaged(struct scan *s, uint64_t lsn, const struct batch_row *row)
{
    uint64_t end = is_beyond(s, row) ? s->read->lsn_last + 1 : row->lsn + row_lsns(row);
    for (lsn++; lsn < end; lsn++) {
        struct batch_row other;
        if (verify_batch_at(s->r, lsn, &other) == ERR_OK &&
            (other.stream != row->stream || other.first != row->first))
            break;
    }
    return lsn;
}

static void
put_batch(struct scan *s, const struct batch_row *row, struct batch *b)
{
    struct page_maker *page = s->page;
    if (b && page_seq(&s->read->have, row->stream) < row->last)
        page_batch(page, b, row->lsn);
    else
        blob_drop(b);
    page->lsn_next = row->lsn + row_lsns(row);
    page_raise(&page->scanned, (struct mark){row->stream, row->last});
    note_stamp(page, row_stamp(row));
}

/* It is not what its origin sealed, but by what else the file says of it; or a gap goes to
 * others in its place.  NOTFOUND: nothing can go in its place. */
static enum err
take_proved(struct scan *s, uint64_t lsn, struct mark at)
{
    struct batch    *b;
    struct batch_row row;
    enum err         e = prove_batch(s->r, lsn, at, &row, &b);
    s->r->work += WORK_BATCH;
    if (e != ERR_OK)
        return e;
    if (row.lsn + row_lsns(&row) <= lsn || is_beyond(s, &row)) {
        blob_drop(b);
        return ERR_NOTFOUND;
    }
    struct damage damage = damage_of(&row, false);
    page_damage(s->page, &damage);
    /* The gap for a lost pack stands for batches between which other streams may lie. */
    bool is_lost = batch_is_gap(b) && !row.is_gap;
    if (is_lost && page_seq(&s->page->scanned, row.stream) >= row.last) {
        blob_drop(b);
        b = NULL;
    }
    put_batch(s, &row, b);
    if (is_lost)
        s->page->lsn_next = end_of_damaged(s, lsn, &row);
    return ERR_OK;
}

/* Its row of batches is lost: what that should be can be told from its messages. */
static enum err
pass_hole(struct scan *s, uint64_t lsn)
{
    struct mark   mark;
    struct damage hole;
    uint64_t      at = lsn;
    enum err      e  = read_mark_at(s->r, &at, &mark);
    if (e == ERR_OK)
        e = at == lsn ? take_proved(s, lsn, mark) : ERR_CORRUPT;
    if (e != ERR_NOTFOUND)
        return e;
    e = verify_hole(s->r, mark, &hole);
    if (e != ERR_OK)
        return e == ERR_NOTFOUND ? ERR_CORRUPT : e;
    page_damage(s->page, &hole);
    s->page->lsn_next = lsn + (hole.last - mark.seq) + 1;
    s->r->work += WORK_BATCH;
    return ERR_OK;
}

static enum err
take_batch(struct scan *s, uint64_t lsn, const struct batch_row *row)
{
    struct batch *b       = NULL;
    bool          damaged = false;
    enum err      e       = ERR_OK;
    struct damage damage  = damage_of(row, false);
    if (is_beyond(s, row))
        e = ERR_CORRUPT;
    else if (page_seq(&s->read->have, row->stream) < row->last)
        e = rebuild_batch(s->r, row, &b, &damaged);
    s->r->work += WORK_BATCH;
    if (e == ERR_CORRUPT) {
        e = take_proved(s, lsn, row_mark(row, lsn));
        if (e != ERR_NOTFOUND)
            return e;
        page_damage(s->page, &damage);
        s->page->lsn_next = end_of_damaged(s, lsn, row);
        return ERR_OK;
    }
    if (e != ERR_OK)
        return e;
    if (damaged) {
        damage.is_bare = s->r->is_bare;
        page_damage(s->page, &damage);
    }
    put_batch(s, row, b);
    return ERR_OK;
}

/* Where the file itself cannot be read the page ends; at its front that is an error. */
enum err
scan_batches(struct store_reader *r, const struct read *read, struct page_maker *page)
{
    struct scan scan = {.r = r, .read = read, .page = page};
    while (!is_over(&scan)) {
        uint64_t         lsn = page->lsn_next > r->log_first ? page->lsn_next : r->log_first;
        struct batch_row row;
        if (lsn > read->lsn_last) {
            page->lsn_next = lsn;
            return ERR_OK;
        }
        enum err e = verify_batch_at(r, lsn, &row);
        if (e == ERR_CORRUPT)
            e = pass_hole(&scan, lsn);
        else if (e == ERR_OK)
            e = take_batch(&scan, lsn, &row);
        if (e != ERR_OK)
            return page->count > 0 ? ERR_OK : e;
    }
    return ERR_OK;
}
