/* store_walk.c - one step of a walk; see store_walk.h.
 *
 * A step handles the log in pieces.  For each piece it first lists the rows that may be wanted, and
 * then reads those one by one.  So it never reads a body of another topic. */
#include "store/read/store_reader.h"

#include "store/store_marks.h"
#include "store/store_trail.h"

enum {
    SCANNED_ROWS = 128, /* the length of a piece whose rows the index does not list */
    /* For the rows of one piece.  It suffices for a scanned piece of small messages, so that the
     * next step need not scan that piece again. */
    WORK_PIECE  = 2 * SCANNED_ROWS * WORK_LOOKUP,
    NEWEST_ROWS = 4096, /* at the end of the log, which `is_newest_only` visits in any case */
    CHECKED_TOPICS_MAX = 2048, /* for `expects_no_topic` */
};

/* The columns of READ_WALK_ROW.  A body that is too long shows as an integer. */
enum column { LSN, STREAM, SEQ, LAMPORT, TOPIC, WALL, FLAGS, DIGEST, HEADERS, BODY };

struct step {
    struct store_reader *r;
    struct store_walk   *walk;
    store_walk_visitor  *visit;
    void                *ctx;
    struct page_maker    names; /* holds the texts for wanted_name() */
    struct trail_room    headers;
    struct buf           origin;
    uint64_t             origin_stream;
    uint64_t             lsn; /* of the row on which READ_WALK_ROW stands, or 0 */
};

struct piece {
    uint64_t first, last;
    uint32_t count;
    uint16_t row[SEGMENT_ROWS_MAX]; /* ascending, counted from `first` */
};

/* ---- the bounds ---- */

/* Sets *end to an lsn below which lie all messages that the vector covers. */
static enum err
find_end_of_vector(struct store_reader *r, const struct vector *v, uint64_t *end)
{
    *end = 1;
    for (uint32_t i = 0; i < v->count; i++) {
        struct batch_row row;
        enum err         e = read_batch_position(r, v->at[i], &row);
        if (e != ERR_OK && e != ERR_NOTFOUND)
            return e;
        if (e == ERR_OK && row.lsn + row_lsns(&row) > *end)
            *end = row.lsn + row_lsns(&row);
    }
    return ERR_OK;
}

/* The vectors only save work here, since each message is compared with them again.  So a damaged
 * batch leaves the bound at the end of the log. */
static enum err
set_bounds(struct store_reader *r, struct store_walk *w)
{
    uint64_t start = 1, end = UINT64_MAX;
    enum err e = w->read.have.count > 0 ? read_start_at_vector(r, &w->read, &start) : ERR_OK;
    if (e == ERR_OK && w->upto)
        e = find_end_of_vector(r, w->upto, &end);
    w->high = e == ERR_OK && end <= w->read.lsn_last ? end : w->read.lsn_last + 1;
    w->low  = e == ERR_OK ? start : 1;
    return e == ERR_CORRUPT ? ERR_OK : e;
}

/* ---- the rows of a piece ---- */

/* Shortens the piece to SCANNED_ROWS, and looks at the topic of each row. */
static enum err
scan_piece(struct store_reader *r, const struct store_walk *w, struct piece *p)
{
    sqlite3_stmt *q = r->sql[READ_WALK_TOPICS];
    enum err      e = ERR_OK;
    if (p->last - p->first >= SCANNED_ROWS && w->is_backward)
        p->first = p->last - (SCANNED_ROWS - 1);
    else if (p->last - p->first >= SCANNED_ROWS)
        p->last = p->first + (SCANNED_ROWS - 1);
    sqlite3_bind_int64(q, 1, w->since.ms);
    sqlite3_bind_int64(q, 2, w->until.ms);
    sql_bind_u64(q, 3, p->first);
    sql_bind_u64(q, 4, p->last);
    r->work += SCANNED_ROWS;
    for (uint64_t next = p->first; sql_next(r->db, q, &e);) {
        uint64_t lsn = sql_u64(q, 0);
        bool     is_wanted;
        if (wanted_topic(r, &w->read, sql_u64(q, 1), &is_wanted) != ERR_OK)
            is_wanted = true; /* read_row() meets the same error, and handles it */
        if (!is_wanted || lsn < next || lsn > p->last) /* a damaged key may be out of order */
            continue;
        p->row[p->count++] = (uint16_t)(lsn - p->first);
        next               = lsn + 1;
    }
    sqlite3_reset(q);
    return e;
}

static enum err
list_next_piece(struct store_reader *r, const struct store_walk *w, struct piece *p)
{
    const struct index_run *run = &r->run;
    uint64_t                at  = w->is_backward ? w->high - 1 : w->low;
    p->first                    = w->low;
    p->last                     = w->high - 1;
    p->count                    = 0;
    index_begin(r);
    enum err e = index_seek(r, at);
    index_end(r);
    bool needs_scan = run->row.first > at || !run->is_indexed;
    if (e == ERR_OK && !needs_scan) {
        p->first = run->row.first > p->first ? run->row.first : p->first;
        p->last  = run->row.last < p->last ? run->row.last : p->last;
        e        = index_rows(r, &w->read, &needs_scan);
    }
    if (e != ERR_OK)
        return e;
    if (needs_scan)
        return scan_piece(r, w, p);
    for (at = index_next_row(r, p->first); at <= p->last; at = index_next_row(r, at + 1))
        p->row[p->count++] = (uint16_t)(at - p->first);
    return ERR_OK;
}

/* ---- one row ---- */

static enum err
add_origin(struct step *s, struct entry *m)
{
    enum err e = ERR_OK;
    if (s->origin_stream != m->mark.stream) {
        buf_reset(&s->origin);
        e                = read_origin(s->r, m->mark.stream, &s->origin);
        s->origin_stream = m->mark.stream;
    }
    m->origin = buf_str(&s->origin);
    return e;
}

/* Completes *m.  Returns NOTFOUND if the message is not wanted, and CORRUPT if it is unreadable. */
static enum err
read_row(struct step *s, sqlite3_stmt *q, struct entry *m)
{
    const struct store_walk *w = s->walk;
    struct hash128           digest;
    bool                     is_wanted;
    uint64_t                 flags = sql_u64(q, FLAGS), topic = sql_u64(q, TOPIC);
    m->wall.ms = sqlite3_column_int64(q, WALL);
    if (flags & (ROW_GAP | ROW_REPLACED) || m->wall.ms < w->since.ms || m->wall.ms >= w->until.ms)
        return ERR_NOTFOUND;
    bool is_long = sqlite3_column_type(q, BODY) == SQLITE_INTEGER;
    m->mark      = (struct mark){sql_u64(q, STREAM), sql_u64(q, SEQ)};
    m->lamport   = sql_u64(q, LAMPORT);
    m->late      = flags & ROW_LATE;
    m->ruling    = row_ruling(flags);
    m->headers   = sql_bytes(q, HEADERS);
    m->body      = is_long ? (struct str){0} : sql_bytes(q, BODY);
    s->r->work += (uint32_t)((m->headers.n + m->body.n) / WORK_BYTES);
    if (m->mark.seq <= page_seq(&w->read.have, m->mark.stream) ||
        (w->upto && m->mark.seq > page_seq(w->upto, m->mark.stream)))
        return ERR_NOTFOUND;
    enum err e = wanted_topic(s->r, &w->read, topic, &is_wanted);
    if (e == ERR_OK)
        e = is_wanted ? wanted_name(s->r, &s->names, topic, &m->topic) : ERR_NOTFOUND;
    if (e != ERR_OK)
        return e;
    m->topic   = page_settled(&s->names, m->topic);
    m->headers = store_trail_unpack(m->headers, &s->headers);
    if (!is_long && !(sql_hash(q, DIGEST, &digest) &&
                      hash128_eq(digest, marks_digest(m->topic, m->headers, m->body))))
        return ERR_CORRUPT;
    if (w->is_brief)
        return ERR_OK;
    e = verify_place(s->r, m, false);
    return e == ERR_OK ? add_origin(s, m) : e;
}

/* Moves the statement to this row.  A step to the next row takes a third of the time of a search.
 */
static enum err
find_row(struct step *s, sqlite3_stmt *q, uint64_t lsn)
{
    bool is_next =
        s->lsn > 0 && lsn == s->lsn + 1 && sqlite3_step(q) == SQLITE_ROW && sql_u64(q, LSN) == lsn;
    enum err e = ERR_OK;
    s->r->work += is_next ? WORK_LOOKUP / 2 : WORK_LOOKUP;
    if (!is_next) {
        sqlite3_reset(q);
        sql_bind_u64(q, 1, lsn);
        e = read_first(s->r, q);
    }
    if (!is_next && e == ERR_OK && sql_u64(q, LSN) != lsn)
        e = ERR_NOTFOUND;
    s->lsn = e == ERR_OK ? lsn : 0;
    return e;
}

static enum err
visit_row(struct step *s, uint64_t lsn)
{
    struct store_walk *w = s->walk;
    sqlite3_stmt      *q = s->r->sql[READ_WALK_ROW];
    struct entry       m = {.lsn = lsn};
    enum err           e = find_row(s, q, lsn);
    if (e != ERR_OK)
        return e == ERR_NOTFOUND ? ERR_OK : e;
    e = read_row(s, q, &m);
    if (e == ERR_OK)
        w->is_stopped = !s->visit(s->ctx, &m);
    if (e == ERR_CORRUPT) {
        w->unreadable++;
        w->unreadable_lsn = lsn;
    }
    return e == ERR_CORRUPT || e == ERR_NOTFOUND ? ERR_OK : e;
}

/* ---- shortcuts by the table of topics ---- */

/* Ends the walk if no topic is wanted.  After an error, the walk meets that error itself. */
static void
check_topics(struct store_reader *r, struct store_walk *w, uint64_t last_id)
{
    bool is_wanted = w->read.literal ? r->id_count > 0 : last_id > CHECKED_TOPICS_MAX;
    for (uint64_t id = 1; !w->read.literal && id <= last_id && !is_wanted; id++)
        if (wanted_topic(r, &w->read, id, &is_wanted) != ERR_OK)
            return;
    if (!is_wanted)
        w->low = w->high;
}

/* The table knows the newest messages only up to some lsn, so the walk reads the log from there. */
static enum err
narrow_bounds(struct store_reader *r, struct store_walk *w)
{
    sqlite3_stmt *q = r->sql[READ_WALK_TALLY];
    enum err      e = read_first(r, q);
    if (e != ERR_OK)
        return e;
    uint64_t known = sql_u64(q, 0), last_id = sql_u64(q, 1);
    sqlite3_reset(q);
    if (w->expects_no_topic)
        check_topics(r, w, last_id);
    uint64_t low = w->high > NEWEST_ROWS ? w->high - NEWEST_ROWS : 0;
    low          = low < known ? low : known;
    if (w->is_newest_only && low > w->low) {
        w->newest_from  = w->low;
        w->newest_until = low;
        w->topic_id     = w->read.literal && r->id_count == 1 ? r->id[0] - 1 : 0;
        w->low          = low;
    }
    return ERR_OK;
}

static enum err
visit_newest(struct step *s)
{
    struct store_walk *w        = s->walk;
    sqlite3_stmt      *q        = s->r->sql[READ_WALK_NEWEST];
    enum err           e        = ERR_OK;
    bool               has_more = true;
    sql_bind_u64(q, 1, w->topic_id);
    while (e == ERR_OK && has_more && !w->is_stopped && s->r->work < WORK_WALK_STEP &&
           (has_more = sql_next(s->r->db, q, &e))) {
        uint64_t lsn       = sql_u64(q, 1);
        bool     is_wanted = lsn >= w->newest_from && lsn < w->newest_until;
        has_more    = sql_u64(q, 0) > w->topic_id && !(w->read.literal && s->r->id_count <= 1);
        w->topic_id = sql_u64(q, 0);
        s->r->work++;
        if (is_wanted && wanted_topic(s->r, &w->read, w->topic_id, &is_wanted) == ERR_OK &&
            is_wanted)
            e = visit_row(s, lsn);
    }
    sqlite3_reset(q);
    w->newest_until = has_more ? w->newest_until : 0;
    return e;
}

/* ---- a step ---- */

/* The rows have a budget of their own, so that a step gets on even if listing them was costly. */
static enum err
visit_piece(struct step *s, const struct piece *p)
{
    struct store_walk *w        = s->walk;
    uint32_t           work_max = s->r->work + WORK_PIECE;
    for (uint32_t i = 0; i < p->count; i++) {
        uint64_t lsn = p->first + p->row[w->is_backward ? p->count - 1 - i : i];
        if (w->is_backward)
            w->high = lsn + 1;
        else
            w->low = lsn;
        if (s->r->work >= work_max)
            return ERR_OK;
        enum err e = visit_row(s, lsn);
        if (e != ERR_OK || w->is_stopped)
            return e;
    }
    if (w->is_backward)
        w->high = p->first;
    else
        w->low = p->last + 1;
    return ERR_OK;
}

static enum err
prepare_step(struct store_reader *r, struct store_walk *w)
{
    enum err e        = read_find_front(r, &w->read);
    bool     is_first = w->high == 0;
    if (e == ERR_OK && is_first)
        e = set_bounds(r, w);
    if (e == ERR_OK)
        e = wanted_begin(r, &w->read);
    if (e == ERR_OK && is_first && (w->is_newest_only || w->expects_no_topic))
        e = narrow_bounds(r, w);
    if (e != ERR_OK)
        return e;
    if (w->low < r->log_first)
        w->low = r->log_first;
    if (w->low > w->high)
        w->low = w->high;
    sql_bind_u64(r->sql[READ_WALK_ROW], 2, w->body_bytes_max);
    r->work        = 0;
    bool has_times = w->since.ms != INT64_MIN || w->until.ms != INT64_MAX;
    return has_times ? timeline_extend(r, w->read.lsn_last) : ERR_OK;
}

enum err
store_walk_step(struct store_reader *r, struct store_walk *w, store_walk_visitor *visit, void *ctx)
{
    struct step  step = {.r = r, .walk = w, .visit = visit, .ctx = ctx};
    struct piece piece;
    page_maker_init(&step.names);
    buf_init(&step.origin, 0);
    w->is_stopped     = false;
    w->unreadable_lsn = 0;
    enum err e        = read_begin(r);
    if (e == ERR_OK)
        e = prepare_step(r, w);
    while (e == ERR_OK && !w->is_stopped && r->work < WORK_WALK_STEP) {
        timeline_skip(&r->timeline, w);
        if (w->low == w->high)
            break;
        e = list_next_piece(r, w, &piece);
        if (e == ERR_OK)
            e = visit_piece(&step, &piece);
    }
    if (e == ERR_OK && !w->is_stopped && w->low == w->high && w->newest_until > 0)
        e = visit_newest(&step);
    sqlite3_reset(r->sql[READ_WALK_ROW]);
    page_maker_fini(&step.names);
    buf_fini(&step.origin);
    return read_end(r, e);
}
