#include "history/store/exchange.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "history/store/outdated.h"
#include "history/store/row_walk.h"

enum {
    RANGES_SENT_MAX    = 4096,     /* of one set in one frame */
    DECODED_RANGES_MAX = 12288,    /* of the decoded ids in one offer */
    SEEN_RANGES_MAX    = 65536,    /* further streams of an offer are ignored */
    PAGE_BYTES         = 96 << 10, /* a further block still fits into a frame */
    PAGE_WORK          = 200000,   /* samples that are looked at for one page */
    PLACE_WORK         = 100,
    ANSWER_MS          = 15000,
    NOT_YET_MS         = 200,
};

/* These numbers are part of the peer protocol. */
enum answer_type { ANSWER_OFFER, ANSWER_READINGS, ANSWER_END, ANSWER_NOT_YET };

/* ---- answering ---- */

/* Where a pass goes on.  The asker returns these bytes unread, and begins with none. */
struct bookmark {
    uint64_t           opening; /* the ids of topics hold only until the file is opened again */
    uint64_t           is_offered;
    struct mark        offered; /* the last id that the offer has covered */
    struct block_place place;
    struct sample      next; /* only its order counts */
};

static void
make_offer(struct statistics *st, const struct vector *log_end, struct bookmark *b,
           struct buf *page)
{
    struct ids orphans = {0}, part = {0};
    b->is_offered = true;
    IDS_EACH (r, &st->seen) {
        if (r->stream < b->offered.stream ||
            (r->stream == b->offered.stream && r->last <= b->offered.seq))
            continue;
        b->is_offered = part.count < RANGES_SENT_MAX;
        if (!b->is_offered)
            break;
        b->offered = (struct mark){r->stream, r->last};
        ids_add(&part, *r);
        if (r->last > vector_seq(log_end, r->stream))
            ids_add(&orphans, (struct id_range){r->stream, 1, r->last});
    }
    ids_subtract(&part, &st->lacking);
    part.count = part.count < DECODED_RANGES_MAX ? part.count : DECODED_RANGES_MAX;
    ids_write(&part, page);
    ids_write(&orphans, page);
    ids_clear(&orphans);
    ids_clear(&part);
}

/* Appends at most one block of the bookmark's topic, moves the bookmark, and returns the work. */
static size_t
write_next_block(struct statistics *st, const struct ids *ids, struct span times,
                 struct bookmark *b, struct buf *page)
{
    const struct kept_topic *t = catalog_topic_by_id(st, b->place.topic);
    struct scan scan = {.times = times, .next = b->next, .has_begun = span_has(times, b->next.ms)};
    struct samples *list = &scan.samples;
    size_t          kept = 0, work = PLACE_WORK;
    bool            has_samples = t && scan_next(st, t, &scan);
    for (size_t i = 0; has_samples && i < list->count; i++, work++)
        if (ids_meet(ids, id_range_of(list->at[i].id)) &&
            !repair_is_deleted(st, t->name, &list->at[i]))
            list->at[kept++] = list->at[i];
    b->next = scan.next;
    if (kept > 0 && kept == list->count && scan.whole_block != 0) {
        for (sqlite3_stmt *q = BIND(st, BLOCK_GET, scan.whole_block); keeper_next(st, q);) {
            varint_append_text(page, t->name);
            varint_append_text(page, keeper_text(q, 0));
        }
    } else if (kept > 0) {
        buf_reset(&st->block);
        size_t taken = block_encode(st->coder, list->at, kept, &st->block);
        varint_append_text(page, t->name);
        varint_append_text(page, buf_str(&st->block));
        b->next = taken < kept ? list->at[taken] : scan.next;
    }
    b->next.reading = NULL;
    if (!has_samples || b->next.ms >= times.until) {
        b->place.topic++;
        b->next.ms = -FAR_MS;
    }
    scan_fini(&scan);
    return work;
}

/* Returns false after the last reading. */
static bool
write_readings(struct statistics *st, const struct ids *ids, struct bookmark *b, struct buf *page)
{
    struct span times = SPAN_NONE;
    for (size_t work = 0; work < PAGE_WORK && page->n < PAGE_BYTES; work += PLACE_WORK) {
        if (span_is_empty(times))
            times = blocks_find_ids(st, ids, b->place.day);
        if (span_is_empty(times))
            return false;
        int64_t            day  = time_index(times.from, DAY_MS);
        struct block_place next = {day, day == b->place.day ? b->place.topic : 0};
        if (!blocks_next_place(st, &next) || next.day != day) {
            b->place = (struct block_place){day + 1, 0};
            times    = SPAN_NONE;
            continue;
        }
        if (next.topic != b->place.topic)
            b->next.ms = -FAR_MS;
        b->place = next;
        work += write_next_block(st, ids, times, b, page);
    }
    return true;
}

/* The asker will not ask again, so the blocks must have all that this broker can get by itself. */
static bool
can_answer(const struct statistics *st, const struct ids *ids, const struct vector *log_end)
{
    for (uint32_t i = 0; i < log_end->count; i++) {
        const struct mark head = log_end->at[i];
        if (ids_meet(ids, (struct id_range){head.stream, vector_seq(&st->cursor, head.stream) + 1,
                                            head.seq}))
            return false;
    }
    return st->db && !st->damaged && !keeper_is_rereading(st);
}

static enum answer_type
write_page(struct statistics *st, const struct ids *ids, const struct vector *log_end,
           struct bookmark *b, struct buf *page)
{
    enum answer_type type = ANSWER_OFFER;
    if (!can_answer(st, ids, log_end))
        return ANSWER_NOT_YET;
    if (b->opening != st->opening || b->place.day < -FAR_MS / DAY_MS ||
        b->place.day > FAR_MS / DAY_MS)
        *b = (struct bookmark){st->opening, .place.day = -FAR_MS / DAY_MS, .next.ms = -FAR_MS};
    if (!b->is_offered && ids->count > 0)
        buffer_flush(st);
    if (!b->is_offered)
        make_offer(st, log_end, b, page);
    else
        type = write_readings(st, ids, b, page) ? ANSWER_READINGS : ANSWER_END;
    return keeper_settle(st) == ERR_OK ? type : ANSWER_NOT_YET;
}

static void
write_bookmark(const struct bookmark *b, struct buf *out)
{
    const uint64_t n[] = {b->opening,
                          b->is_offered,
                          b->offered.stream,
                          b->offered.seq,
                          (uint64_t)b->place.day,
                          (uint64_t)b->place.topic,
                          (uint64_t)b->next.ms,
                          b->next.ns,
                          b->next.lamport,
                          b->next.id.stream,
                          b->next.id.seq,
                          b->next.position};
    varint_append_text(out, (struct str){(const uint8_t *)n, sizeof n});
}

static struct bookmark
read_bookmark(struct str bytes)
{
    uint64_t n[12] = {0};
    if (bytes.n == sizeof n)
        memcpy(n, bytes.p, sizeof n);
    return (struct bookmark){n[0],
                             n[1],
                             {n[2], n[3]},
                             {(int64_t)n[4], (int64_t)n[5]},
                             {.ms       = (int64_t)n[6],
                              .ns       = (uint32_t)n[7],
                              .lamport  = n[8],
                              .id       = {n[9], n[10]},
                              .position = (uint32_t)n[11]}};
}

void
statistics_answer(struct statistics *st, struct str question, const struct vector *log_end,
                  struct buf *answer)
{
    struct ids ids  = {0};
    struct buf page = {0};
    struct str bookmark;
    uint64_t   number;
    if (varint_take(&question, &number) && varint_take_text(&question, &bookmark) &&
        ids_read(&ids, &question)) {
        struct bookmark b = read_bookmark(bookmark);
        varint_append(answer, number);
        varint_append(answer, st ? write_page(st, &ids, log_end, &b, &page) : ANSWER_END);
        write_bookmark(&b, answer);
        CHECK(page.n == 0 || buf_add(answer, buf_str(&page)) == ERR_OK);
    }
    ids_clear(&ids);
    buf_fini(&page);
}

/* ---- asking ---- */

enum { BOOKMARK_BYTES_MAX = 1024 };

/* A process of a member. */
struct source {
    uint64_t   nonce;
    bool       has_offered;
    struct ids done, supplied; /* all ids that were asked for, and those that the member had */

    /* The current pass. */
    struct ids asked, offered;
    struct buf bookmark;     /* empty before the first answer */
    uint64_t   number;       /* of the question that awaits its answer, or 0 */
    uint64_t   number_ahead; /* of the question for the page after that answer, or 0 */
    uint64_t   ask_at_ms;
    uint64_t   link_ups; /* as in struct exchange_members, at the last question */
};

struct sources {
    struct source at[MEMBERS_MAX];
    uint32_t      count;
    uint64_t      missed_streams; /* as in struct exchange_members */
};

static void
end_pass(struct source *s)
{
    ids_clear(&s->asked);
    ids_clear(&s->offered);
    buf_fini(&s->bookmark);
    s->bookmark = (struct buf){0};
}

void
exchange_reset(struct statistics *st)
{
    st->has_stale_sources = true;
}

void
exchange_free(struct statistics *st)
{
    for (uint32_t i = 0; st->sources && i < st->sources->count; i++) {
        end_pass(&st->sources->at[i]);
        ids_clear(&st->sources->at[i].done);
        ids_clear(&st->sources->at[i].supplied);
    }
    mem_free(st->sources);
    st->sources           = NULL;
    st->has_stale_sources = false;
}

/* If the members change, all are asked again, because one may have passed its readings to another
 * that has answered already.  So they are if the log has missed the end of a stream.  No gap tells
 * of those messages, and their readings may have aged out, so the rows are fetched as well. */
static void
update_sources(struct statistics *st, const struct exchange_members *members)
{
    if (members->missed_streams != (st->sources ? st->sources->missed_streams : 0)) {
        outdated_add_unsure(st, SPAN_ALL);
        exchange_reset(st);
    }
    bool is_same = st->sources && !st->has_stale_sources && st->sources->count == members->count;
    for (uint32_t i = 0; is_same && i < members->count; i++)
        is_same = st->sources->at[i].nonce == members->at[i].nonce;
    if (is_same)
        return;
    exchange_free(st);
    st->sources                 = mem_new(sizeof *st->sources);
    st->sources->missed_streams = members->missed_streams;
    for (; st->sources->count < members->count; st->sources->count++)
        st->sources->at[st->sources->count].nonce = members->at[st->sources->count].nonce;
}

static void
close_hole(struct statistics *st)
{
    struct source *first = st->sources->at, *end = first + st->sources->count;
    struct ids     asked = {0}, supplied = {0};
    ids_unite(&asked, &first->done);
    ids_intersect(&asked, &st->hole);
    for (struct source *s = first; s < end; s++) {
        ids_intersect(&asked, &s->done);
        ids_unite(&supplied, &s->supplied);
    }
    if (asked.count > 0) {
        holes_close(st, &asked, &supplied);
        keeper_commit(st);
    }
    for (struct source *s = first; s < end; s++) {
        ids_intersect(&s->done, &st->hole);
        ids_intersect(&s->supplied, &st->hole);
    }
    ids_clear(&asked);
    ids_clear(&supplied);
}

static bool
may_ask(const struct statistics *st)
{
    return st->db && !st->damaged && !keeper_is_rereading(st) && st->repair.phase == REPAIR_NONE;
}

static uint64_t
make_question_number(struct statistics *st)
{
    return st->settings.nonce / 2 + ++st->serial;
}

static void
write_question(uint64_t number, struct str bookmark, const struct ids *asked, struct buf *question)
{
    varint_append(question, number);
    varint_append_text(question, bookmark);
    ids_write(asked, question);
}

enum exchange_state
statistics_ask(struct statistics *st, const struct exchange_members *members,
               const struct vector *log_end, struct buf *question, uint32_t *member)
{
    if (!may_ask(st))
        return EXCHANGE_BUSY;
    enum exchange_state state = vector_covers(&st->cursor, log_end) ? EXCHANGE_DONE : EXCHANGE_BUSY;
    update_sources(st, members);
    close_hole(st);
    for (uint32_t i = 0; i < members->count; i++) {
        struct source *s = &st->sources->at[i];
        if (s->bookmark.n == 0 && s->number == 0) {
            ids_clear(&s->asked);
            ids_unite(&s->asked, &st->hole);
            ids_subtract(&s->asked, &s->done);
            s->asked.count = s->asked.count < RANGES_SENT_MAX ? s->asked.count : RANGES_SENT_MAX;
        }
        if (!members->at[i].has_readings)
            continue;
        if (!members->at[i].is_reachable) {
            s->has_offered = false; /* its log may lose whole streams before it is back */
            s->number = s->ask_at_ms = 0;
            state = state == EXCHANGE_DONE && s->asked.count > 0 ? EXCHANGE_WAITING : state;
            continue;
        }
        if (s->has_offered && s->asked.count == 0)
            continue;
        state = EXCHANGE_BUSY;
        /* A new link may have replaced the one that carried the question or its answer. */
        bool is_due = st->now.boot_ms >= s->ask_at_ms || s->link_ups != members->link_ups;
        if (question->n > 0 || !is_due)
            continue;
        if (s->number == 0) /* on a slow link, the answer to a repeated question is still to come */
            s->number = make_question_number(st);
        *member      = i;
        s->link_ups  = members->link_ups;
        s->ask_at_ms = st->now.boot_ms + ANSWER_MS;
        write_question(s->number, s->bookmark.n > 0 ? buf_str(&s->bookmark) : STR(""), &s->asked,
                       question);
    }
    return keeper_settle(st) == ERR_OK ? state : EXCHANGE_BUSY;
}

/* ---- taking answers ---- */

static bool
take_offer(struct statistics *st, struct source *s, struct str page)
{
    struct ids decoded = {0}, orphans = {0}, wanted = {0};
    bool       is_valid = ids_read(&decoded, &page) && ids_read(&orphans, &page);
    if (is_valid) {
        ids_unite(&wanted, &decoded);
        ids_intersect(&wanted, &st->lacking);
        ids_subtract(&orphans, &st->seen);
        if (st->seen.count < SEEN_RANGES_MAX)
            ids_unite(&wanted, &orphans);
        IDS_EACH (r, &wanted)
            holes_add(st, *r);
        if (orphans.count > 0 && st->seen.count < SEEN_RANGES_MAX)
            outdated_add_unsure(st, SPAN_ALL);
        ids_intersect(&decoded, &s->asked);
        if (s->offered.count < SEEN_RANGES_MAX)
            ids_unite(&s->offered, &decoded);
    }
    ids_clear(&decoded);
    ids_clear(&orphans);
    ids_clear(&wanted);
    return is_valid;
}

/* A peer from an old backup has readings that have aged out here, but may lack the points that have
 * replaced them.  So an overdue reading must not replace a bare row.  If the peer's row is really
 * the better one, it arrives as a row (pages.h). */
static void
drop_overdue_in_bare_rows(struct statistics *st, struct kept_topic *t, struct samples *list)
{
    struct span times = SPAN_NONE;
    for (const struct sample *s = list->at; t && s < list->at + list->count; s++)
        if (span_has(SPAN_ALL, s->ms) && ageing_is_overdue(st, t, s))
            times = span_hull(times, span_around(s->ms, 1));
    if (!t || span_is_empty(times))
        return;
    if (t->waiting)
        buffer_settle_topic(st, t);
    for (struct kept_series *series = t->messages.next; series; series = series->next) {
        struct row_walk walk = {series, .times = times};
        size_t          kept = 0;
        rows_flush_series(st, series);
        for (size_t i = 0; i < list->count; i++) {
            const struct walked_row row = row_walk_get(st, &walk, list->at[i].ms);
            if (!walked_row_is_bare(&row) || !ageing_is_overdue(st, t, &list->at[i]))
                list->at[kept++] = list->at[i];
        }
        list->count = kept;
    }
}

static void
take_block(struct statistics *st, struct str topic, struct samples *list, struct str block)
{
    size_t count = list->count;
    list->count  = 0;
    for (size_t i = 0; i < count; i++)
        if (ids_meet(&st->hole, id_range_of(list->at[i].id)))
            list->at[list->count++] = list->at[i];
    struct kept_topic *t = catalog_topic(st, topic);
    for (const struct sample *s = list->at; s < list->at + list->count; s++)
        outdated_note_sample(st, t, s, SAMPLE_FETCHED);
    drop_overdue_in_bare_rows(st, catalog_topic(st, topic), list);
    count_block(st, topic, list, list->count == count ? block : STR(""));
}

/* Hours that stay underived wait for the topic's last block in the page, and then need one scan. */
static bool
take_readings(struct statistics *st, struct str page)
{
    struct samples list     = {0};
    bool           is_valid = true;
    for (struct str topic, block; page.n > 0; samples_reset(&list)) {
        is_valid = varint_take_text(&page, &topic) && !topic_problem(topic) &&
                   varint_take_text(&page, &block) &&
                   block_decode(st->coder, block, (struct field_choice){0}, &list) == ERR_OK;
        if (!is_valid)
            break;
        take_block(st, topic, &list, block);
        struct kept_topic *t    = catalog_topic(st, topic);
        struct str         rest = page, next_topic;
        if (t && !varint_take_text(&rest, &next_topic))
            derive_soon(st, t, t->underived); /* the next page may continue the last hour */
        else if (t && !str_eq(next_topic, topic))
            buffer_settle_topic(st, t);
    }
    derive_finish(st);
    samples_fini(&list);
    return is_valid;
}

/* Takes all but the page from the answer.  Returns the source that awaits the answer, or NULL. */
static struct source *
open_answer(struct statistics *st, uint64_t nonce, struct str *answer, uint64_t *type,
            struct str *bookmark)
{
    uint64_t number;
    if (!varint_take(answer, &number) || !varint_take(answer, type) || *type > ANSWER_NOT_YET ||
        !varint_take_text(answer, bookmark) || bookmark->n > BOOKMARK_BYTES_MAX || bookmark->n == 0)
        return NULL;
    for (uint32_t i = 0; st->sources && i < st->sources->count; i++)
        if (st->sources->at[i].nonce == nonce && st->sources->at[i].number == number && number != 0)
            return &st->sources->at[i];
    return NULL;
}

void
statistics_ask_ahead(struct statistics *st, uint64_t nonce, struct str answer, struct buf *question)
{
    struct str     bookmark;
    uint64_t       type;
    struct source *s = open_answer(st, nonce, &answer, &type, &bookmark);
    if (!s || type != ANSWER_READINGS || !may_ask(st))
        return;
    s->number_ahead = make_question_number(st);
    write_question(s->number_ahead, bookmark, &s->asked, question);
}

void
statistics_want_retired(struct statistics *st, uint64_t nonce, struct str answer,
                        const struct ids *retired)
{
    struct str bookmark;
    uint64_t   type;
    struct ids wanted = {0};
    if (open_answer(st, nonce, &answer, &type, &bookmark) && type == ANSWER_OFFER && may_ask(st) &&
        st->seen.count < SEEN_RANGES_MAX && ids_read(&wanted, &answer)) {
        ids_intersect(&wanted, retired);
        ids_subtract(&wanted, &st->seen);
        IDS_EACH (r, &wanted)
            holes_add(st, *r);
        if (wanted.count > 0)
            outdated_add_unsure(st, SPAN_ALL);
    }
    ids_clear(&wanted);
}

void
statistics_take_answer(struct statistics *st, uint64_t nonce, struct str answer)
{
    struct str     bookmark;
    uint64_t       type;
    struct source *s = open_answer(st, nonce, &answer, &type, &bookmark);
    if (!s)
        return;
    bool is_taken = type != ANSWER_NOT_YET && st->repair.phase == REPAIR_NONE &&
                    (type == ANSWER_OFFER ? take_offer(st, s, answer) : take_readings(st, answer));
    s->number       = is_taken ? s->number_ahead : 0; /* a refused page must not be skipped */
    s->number_ahead = 0;
    s->ask_at_ms    = st->now.boot_ms + (!is_taken ? NOT_YET_MS : s->number != 0 ? ANSWER_MS : 0);
    if (is_taken && type != ANSWER_END) {
        buf_reset(&s->bookmark);
        CHECK(buf_add(&s->bookmark, bookmark) == ERR_OK);
    } else if (is_taken) {
        if (s->asked.count > 0) /* the member may be the next to lose its disk */
            keeper_commit(st);
        ids_unite(&s->done, &s->asked);
        ids_unite(&s->supplied, &s->offered);
        s->has_offered = true;
        end_pass(s);
    }
    keeper_commit_if_due(st);
    (void)keeper_settle(st);
}
