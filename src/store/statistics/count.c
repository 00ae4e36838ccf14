/* count.c - follows the log, and adds the readings of its messages to the rows. */
#include "store/statistics/keeper.h"

#include "base/utf8.h"
#include "core/topics/deletions.h"
#include "core/types/page.h"
#include "core/types/types_erased.h"
#include "core/types/vector.h"

enum {
    LOG_PAGE_BYTES = 256 << 10,
    VALUES_MAX     = 4 * STATISTICS_FIELDS_MAX, /* further values of a body are not looked at */
    CHANGES_MAX    = 200000,                    /* in one transaction, which bounds the WAL */
    /* The messages of a step's end may be deferred, so its commit waits for them. */
    COMMIT_DELAY_MS = 15000,
};

/* ---- one message ---- */

struct found_value {
    double value;
    size_t path_at, path_bytes; /* in st->paths */
};

static void
note_value(void *ctx, struct str path, struct str text)
{
    struct statistics *st    = ctx;
    struct found_value found = {.path_at = st->paths.n, .path_bytes = path.n};
    if (st->values.n >= VALUES_MAX * sizeof found || !reading_parse(text, &found.value))
        return;
    CHECK(buf_add(&st->paths, path) == ERR_OK);
    CHECK(buf_add(&st->values, (struct str){(const uint8_t *)&found, sizeof found}) == ERR_OK);
}

/* Fills st->values, and returns their number. */
static uint32_t
find_values(struct statistics *st, struct str body)
{
    buf_reset(&st->values);
    buf_reset(&st->paths);
    return reading_visit(body, note_value, st)
               ? (uint32_t)(st->values.n / sizeof(struct found_value))
               : 0;
}

/* The span is rounded to whole minutes, so that most messages need no statement. */
static void
note_lateness(struct statistics *st, struct kept_topic *t, int64_t ms, struct wall message)
{
    int64_t hour = time_index(ms, HOUR_MS);
    if ((ms - message.ms <= READING_LATE_MS && message.ms - ms <= READING_LATE_MS) ||
        (t->late_hour == hour && span_has(t->late, message.ms)))
        return;
    t->late_hour = hour;
    t->late      = span_around(message.ms, READING_LATE_MS);
    keeper_change(st, BIND(st, LATE_PUT, t->messages.id, hour, t->late.from, t->late.until));
}

static bool
is_kept(const struct statistics *st, int64_t ms)
{
    return ms >= st->state.kept_from_ms && ms < FAR_MS - DAY_MS;
}

static void
add_values(struct statistics *st, struct str name, struct kept_topic **t, uint32_t count,
           int64_t ms)
{
    const struct found_value *found = (const void *)st->values.p;
    st->serial++;
    for (uint32_t i = 0; i < count; i++) {
        struct str path = STR("");
        if (found[i].path_bytes > 0)
            path = (struct str){st->paths.p + found[i].path_at, found[i].path_bytes};
        struct kept_series *s = *t ? catalog_series(st, *t, path) : NULL;
        if (!s && utf8_is_valid(path))
            s = catalog_admit(st, name, path, count);
        /* Of two fields with one path, the first counts. */
        if (!s || s->message_serial == st->serial)
            continue;
        *t                = s->topic;
        s->message_serial = st->serial;
        rows_add(st, s, ms, found[i].value);
    }
}

void
count_message(struct statistics *st, const struct entry *e, bool is_repair)
{
    catalog_make_room(st);
    struct kept_topic        *t    = catalog_topic(st, e->topic);
    const struct reading_rule rule = t ? t->rule : reading_rules_find(st->settings.rules, e->topic);
    uint32_t                  count = rule.is_counted ? find_values(st, e->body) : 0;
    if (!rule.is_counted || (!t && count == 0) || !span_has(SPAN_ALL, e->wall.ms) ||
        deletions_cover_readings(st->settings.deletions, e))
        return;
    int64_t ms     = reading_time(e, rule.time_field);
    bool    is_new = !t;
    if (!is_kept(st, ms) ||
        (is_repair && !(t ? repair_is_due(t, (struct span){ms, ms + 1}) : st->state.seeks_topics)))
        return;
    rows_note_time(st, time_min(e->wall.ms, st->now.wall.ms));
    add_values(st, e->topic, &t, count, ms);
    if (!t)
        return;
    if (is_repair && is_new)
        repair_mark(st, t, SPAN_ALL, false);
    rows_add(st, &t->messages, ms, 0);
    note_lateness(st, t, ms, e->wall);
    st->touched = span_hull(st->touched, (struct span){ms, ms + 1});
}

void
statistics_count(struct statistics *st, const struct entry *e)
{
    if (st->db)
        count_message(st, e, false);
}

void
statistics_count_value(struct statistics *st, struct str topic, struct str field, int64_t ms,
                       double value)
{
    struct kept_series *s =
        st->db && is_kept(st, ms) ? catalog_admit(st, topic, field, STATISTICS_FIELDS_MAX) : NULL;
    if (s)
        rows_add(st, s, ms, value);
}

/* ---- batches ---- */

static struct str
take_word(struct str *text)
{
    struct str word = str_cut(*text, 0, str_index(*text, ' '));
    *text           = str_cut(*text, word.n + 1, text->n);
    return word;
}

static void
note_import(struct statistics *st, struct str body)
{
    uint64_t nonce, from, until;
    if (str_to_u64(take_word(&body), &nonce) && nonce != st->settings.nonce &&
        str_to_u64(take_word(&body), &from) && str_to_u64(take_word(&body), &until) &&
        from < until && until <= 2 * FAR_MS)
        keeper_widen_hole(st, (struct span){(int64_t)from - FAR_MS, (int64_t)until - FAR_MS});
}

/* Nobody knows the times of messages that have left the log.  The first messages of a new file are
 * not missed, since it has never had the chance to count them. */
static void
skip_to(struct statistics *st, struct mark last)
{
    uint64_t seq = vector_seq(&st->cursor, last.stream);
    if (last.seq <= seq)
        return;
    if (st->state.counted_ms != 0 && seq > 0)
        st->state.missed += (int64_t)(last.seq - seq);
    keeper_widen_hole(st, (struct span){-FAR_MS, keeper_now_ms(st) + READING_AHEAD_MS});
    if (vector_raise(&st->cursor, last) != ERR_OK)
        keeper_fail(st, ERR_LIMIT);
}

/* A deletion may have left the readings of its messages alone, so the peers may have them. */
static void
note_erased(struct statistics *st, const struct msg *m, struct wall time)
{
    if (!span_has(SPAN_ALL, time.ms) ||
        (msg_has_topic(m) && !reading_rules_find(st->settings.rules, m->topic).is_counted))
        return;
    st->state.missed += !(m->flags & MSG_DELETED);
    keeper_widen_hole(st, (struct span){time.ms - READING_AHEAD_MS, time.ms + READING_LATE_MS});
}

static void
count_batch(struct statistics *st, const struct batch *b)
{
    skip_to(st, (struct mark){b->stream, batch_is_gap(b) ? b->gap_last : b->first - 1});
    uint64_t seq = vector_seq(&st->cursor, b->stream);
    if (seq >= batch_last(b) || st->error != ERR_OK)
        return;
    for (uint64_t i = seq + 1 - b->first; i < b->count; i++) {
        const struct msg  *m = &b->msg[i];
        const struct entry e = {.mark    = {b->stream, b->first + i},
                                .wall    = b->wall,
                                .topic   = m->topic,
                                .headers = m->headers,
                                .body    = m->body};
        if (m->flags & MSG_DIGEST_ONLY)
            note_erased(st, m, b->wall);
        else if (str_eq(m->topic, STR(STATISTICS_IMPORT_TOPIC)))
            note_import(st, m->body);
        else
            count_message(st, &e, false);
    }
    if (vector_raise(&st->cursor, (struct mark){b->stream, batch_last(b)}) != ERR_OK)
        keeper_fail(st, ERR_LIMIT);
    if (span_has(SPAN_ALL, b->wall.ms))
        st->state.counted_ms = b->wall.ms;
    st->change_count++;
}

/* Returns false if the log cannot be read at present. */
static bool
count_from_disk(struct statistics *st, uint64_t lsn_last)
{
    const struct read read = {.start     = st->next_lsn > 0 ? READ_AT_LSN : READ_AT_VECTOR,
                              .lsn       = st->next_lsn,
                              .lsn_last  = lsn_last,
                              .have      = st->cursor,
                              .batches   = true,
                              .bytes_max = LOG_PAGE_BYTES};
    struct page      *page;
    if (store_read(st->log, &read, &page) != ERR_OK)
        return false;
    for (uint32_t i = 0; i < page->count; i++)
        count_batch(st, page->batch[i]);
    st->next_lsn = page->lsn_next;
    page_drop(page);
    return true;
}

/* Returns true if more messages can be counted at once. */
static bool
follow_log(struct statistics *st, const struct statistics_news *news)
{
    uint64_t disk_last = news->count > 0 ? news->batch[0].lsn - 1 : news->lsn_last;
    if ((st->next_lsn == 0 || st->next_lsn <= disk_last) && !count_from_disk(st, disk_last))
        return false;
    for (uint32_t i = 0; i < news->count; i++) {
        if (news->batch[i].lsn != st->next_lsn)
            continue;
        count_batch(st, news->batch[i].batch);
        st->next_lsn += batch_lsns(news->batch[i].batch);
    }
    if (st->next_lsn <= news->lsn_last)
        return true;
    for (uint32_t i = 0; news->end && i < news->end->count; i++)
        skip_to(st, news->end->at[i]);
    for (uint32_t i = 0; i < news->retired.count; i++) {
        skip_to(st, news->retired.at[i]);
        CHECK(vector_set(&st->cursor, (struct mark){news->retired.at[i].stream, 0}) == ERR_OK);
    }
    return false;
}

/* ---- the order of the work ---- */

static bool
is_commit_due(const struct statistics *st)
{
    int64_t step = time_index(st->now.wall.ms - COMMIT_DELAY_MS, STEP_MS);
    return st->change_count >= CHANGES_MAX || step > st->committed_step ||
           step + 1 < st->committed_step;
}

/* The rows of a damaged file may include any message of the log, so they come last. */
static bool
work_with_room(struct statistics *st, const struct statistics_news *news)
{
    if (follow_log(st, news))
        return true;
    if (st->is_catching_up)
        keeper_commit(st);
    st->is_catching_up = false;
    if (st->damaged && st->next_lsn > news->lsn_last) {
        damage_continue_copy(st);
        return true;
    }
    return false;
}

bool
statistics_work(struct statistics *st, const struct statistics_news *news)
{
    if (st->kept_file_count > 0) /* the operator may have taken them away */
        st->kept_file_count = damage_count_kept_files(st->path);
    if (!st->db)
        return false;
    bool has_more = st->repair.phase != REPAIR_NONE;
    if (has_more)
        has_more = repair_work(st, news->lsn_last);
    else if (st->settings.keep_ms > 0)
        has_more = (news->has_room && work_with_room(st, news)) || ageing_work(st);
    if (is_commit_due(st))
        keeper_commit(st);
    if (st->repair.phase == REPAIR_NONE && !st->damaged &&
        st->erased_deletions != (uint64_t)st->state.deletions_version && keeper_empty_wal(st))
        st->erased_deletions = (uint64_t)st->state.deletions_version;
    return keeper_settle(st) == ERR_OK && has_more;
}
