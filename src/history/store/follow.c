/* follow.c - follows the log, reads it again when that is needed, and orders all work.
 *
 * *Rereading* goes through the whole log once more, behind the cursor, and takes the messages that
 * the blocks may lack: after an upgrade, after damage, or when the options admit more. */
#include "history/store/keeper.h"

#include "core/types/page.h"
#include "core/types/types_erased.h"
#include "core/types/vector.h"
#include "history/store/outdated.h"
#include "history/store/points.h"

enum {
    LOG_PAGE_BYTES = 256 << 10,
    CHANGES_MAX    = 200000, /* in one transaction, which bounds the WAL */
    SERIES_CHANGES = 4,      /* more for each series, since a commit may write the rows of all */
    /* The messages of a step's end may be deferred, so its commit waits for them. */
    COMMIT_DELAY_MS = 15000,
    /* Closing an hour and deriving its figures change the same pages, so they share a commit. */
    BUSY_COMMIT_DELAY_MS = 120000,
    BULK_STEPS           = 6, /* between two commits, while the buffer has a bulk */
};

/* ---- batches ---- */

/* An announcement with a fourth word is only for version 0.3.0, which cannot read points. */
static void
note_import(struct statistics *st, struct str body)
{
    uint64_t nonce, from, until;
    if (str_to_u64(str_take_until(&body, ' '), &nonce) && nonce != st->settings.nonce &&
        str_to_u64(str_take_until(&body, ' '), &from) &&
        str_to_u64(str_take_until(&body, ' '), &until) && body.n == 0 && from < until &&
        until <= 2 * FAR_MS)
        keeper_widen_hole(st, (struct span){(int64_t)from - FAR_MS, (int64_t)until - FAR_MS});
}

/* Returns the number of added ids. */
static uint64_t
add_unseen_to_hole(struct statistics *st, struct id_range range)
{
    struct ids unseen = {0};
    ids_add(&unseen, range);
    if (ids_meet(&st->seen, range))
        ids_subtract(&unseen, &st->seen);
    IDS_EACH (r, &unseen)
        holes_add(st, *r);
    uint64_t count = ids_size(&unseen);
    ids_clear(&unseen);
    return count;
}

/* Nobody knows the times of messages that have left the log.  The first messages of a new file are
 * not missed, since it has never had the chance to count them.  A revived stream has left the
 * cursor, but `seen` still has it up to its retired head. */
static void
skip_to(struct statistics *st, struct mark last)
{
    uint64_t seq = vector_seq(&st->cursor, last.stream);
    if (last.seq <= seq)
        return;
    bool     is_revived = seq == 0 && ids_meet(&st->seen, id_range_of_stream(last.stream));
    uint64_t unseen     = add_unseen_to_hole(st, (struct id_range){last.stream, seq + 1, last.seq});
    if (st->state.counted_ms != 0 && (seq > 0 || is_revived))
        st->state.skipped += (int64_t)(is_revived ? unseen : last.seq - seq);
    keeper_widen_hole(st, SPAN_ALL);
    if (unseen > 0)
        outdated_add_unsure(st, SPAN_ALL);
    if (vector_raise(&st->cursor, last) != ERR_OK)
        keeper_fail(st, ERR_LIMIT);
}

/* A deletion may have left the readings of its messages alone, so the peers may have them. */
static bool
has_lost_readings(const struct statistics *st, const struct msg *m)
{
    return m->flags & MSG_DIGEST_ONLY &&
           (!msg_has_topic(m) || str_eq(m->topic, STR(POINTS_TOPIC)) ||
            reading_rules_find(st->settings.rules, m->topic).is_counted);
}

/* A message that was not erased on purpose is as unknown as a gap: it may have announced the rows
 * of an import, which can have any time.  So can a point.  The peers' blocks tell that time, but
 * those of an earlier day may have aged out. */
static struct span
find_lost_times(const struct statistics *st, const struct msg *m, struct wall wall)
{
    if (m->flags == MSG_DIGEST_ONLY || wall.ms < time_floor(keeper_now_ms(st), DAY_MS) ||
        (msg_has_topic(m) && str_eq(m->topic, STR(POINTS_TOPIC))))
        return SPAN_ALL;
    return (struct span){wall.ms - READING_AHEAD_MS, wall.ms + READING_LATE_MS};
}

static struct entry
entry_at(const struct batch *b, uint64_t index)
{
    const struct msg *m = &b->msg[index];
    return (struct entry){.mark    = {b->stream, b->first + index},
                          .lamport = b->lamport_first + index,
                          .wall    = b->wall,
                          .topic   = m->topic,
                          .headers = m->headers,
                          .body    = m->body};
}

static void
count_batch(struct statistics *st, const struct batch *b)
{
    skip_to(st, (struct mark){b->stream, batch_is_gap(b) ? b->gap_last : b->first - 1});
    uint64_t seq = vector_seq(&st->cursor, b->stream);
    if (seq >= batch_last(b) || st->error != ERR_OK)
        return;
    for (uint64_t i = seq + 1 - b->first; i < b->count; i++) {
        const struct entry e = entry_at(b, i);
        if (has_lost_readings(st, &b->msg[i]) && span_has(SPAN_ALL, e.wall.ms)) {
            st->state.skipped += !(b->msg[i].flags & MSG_DELETED);
            add_unseen_to_hole(st, id_range_of(e.mark));
            outdated_add_unsure(st, find_lost_times(st, &b->msg[i], e.wall));
        } else if (b->msg[i].flags & MSG_DIGEST_ONLY) {
            continue;
        } else if (str_eq(e.topic, STR(STATISTICS_IMPORT_TOPIC))) {
            note_import(st, e.body);
        } else { /* a peer may have sent its readings before its log did */
            count_message(st, &e,
                          ids_meet(&st->seen, id_range_of(e.mark)) ? SAMPLE_FETCHED : SAMPLE_NEW);
        }
    }
    ids_add(&st->seen, (struct id_range){b->stream, seq + 1, batch_last(b)});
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

/* ---- rereading ---- */

void
follow_reread(struct statistics *st, int64_t until_ms)
{
    st->state.reread_until_ms =
        st->state.is_rereading ? time_max(st->state.reread_until_ms, until_ms) : until_ms;
    st->state.is_rereading = 1;
    st->reread_lsn = st->finished_lsn = 0;
    TOPICS_EACH (t, st)
        t->has_guess = false;
    st->change_count++;
}

/* A reading may be much older than its message. */
static bool
has_old_reading(struct statistics *st, const struct entry *e)
{
    const struct span old = {-FAR_MS, st->state.reread_until_ms};
    if (e->wall.ms < old.until || span_is_empty(old) || !span_has(SPAN_ALL, e->wall.ms))
        return e->wall.ms < old.until;
    if (str_eq(e->topic, STR(POINTS_TOPIC)))
        return points_write_filter(e->topic, e->headers).n > 0 || points_meet(e, st->coder, old);
    const struct reading_rule rule = reading_rules_find(st->settings.rules, e->topic);
    return rule.is_counted && decode_message(&st->decoder, e, &rule).ms < old.until;
}

/* A pause begins with a whole row, so its first messages may have been counted. */
static void
reread_message(struct statistics *st, const struct batch *b, uint64_t index)
{
    const struct entry e          = entry_at(b, index);
    bool               is_lacking = ids_meet(&st->lacking, id_range_of(e.mark));
    if (!vector_has(&st->cursor, e.mark) || has_lost_readings(st, &b->msg[index]))
        return;
    if (is_lacking)
        holes_fill(st, id_range_of(e.mark));
    if (b->msg[index].flags & MSG_DIGEST_ONLY)
        return;
    struct kept_topic *t            = catalog_topic(st, e.topic);
    bool               was_left_out = t ? repair_is_paused(t, e.wall.ms) : st->state.seeks_topics;
    if (!is_lacking && !was_left_out && !has_old_reading(st, &e))
        return;
    bool is_uncounted = t && was_left_out && repair_is_paused(t, e.wall.ms - STEP_MS);
    count_message(st, &e, is_uncounted ? SAMPLE_FETCHED : SAMPLE_REREAD);
    if (!t && was_left_out && (t = catalog_topic(st, e.topic)))
        repair_mark(st, t, SPAN_ALL, true);
}

/* After a crash, rereading starts over, and skips the committed messages.  Returns false if the
 * log cannot be read at present. */
static bool
continue_rereading(struct statistics *st, uint64_t lsn_last)
{
    const struct read read = {.start     = st->reread_lsn > 0 ? READ_AT_LSN : READ_AT_VECTOR,
                              .lsn       = st->reread_lsn,
                              .lsn_last  = lsn_last,
                              .batches   = true,
                              .bytes_max = LOG_PAGE_BYTES};
    struct page      *page;
    if (st->reread_lsn == 0)
        st->reread_lsn_last = lsn_last;
    if (!st->log || st->reread_lsn > st->reread_lsn_last) {
        st->state.is_rereading = st->state.seeks_topics = st->state.predates_zones = 0;
        repair_end_pauses(st);
        keeper_commit(st);
        return true;
    }
    if (store_read(st->log, &read, &page) != ERR_OK)
        return false;
    st->reread_lsn = page->lsn_next;
    for (uint32_t i = 0; i < page->count; i++)
        for (uint32_t k = 0; k < page->batch[i]->count; k++)
            reread_message(st, page->batch[i], k);
    page_drop(page);
    return true;
}

/* ---- the order of the work ---- */

static bool
is_commit_due(const struct statistics *st, int64_t delay_ms)
{
    int64_t step   = time_index(st->now.wall.ms - delay_ms, STEP_MS);
    int64_t period = buffer_has_bulk(st) && !st->tidying.has_expired_bytes ? BULK_STEPS : 1;
    return st->change_count >= CHANGES_MAX + SERIES_CHANGES * st->fields.count ||
           time_floor(step, period) > st->committed_step || step + 1 < st->committed_step;
}

static void
commit_if_due(struct statistics *st, int64_t delay_ms)
{
    if (!buffer_has_bulk(st) && is_commit_due(st, delay_ms))
        keeper_commit(st);
}

void
keeper_commit_if_due(struct statistics *st)
{
    commit_if_due(st, COMMIT_DELAY_MS);
}

static void
commit_slice(struct statistics *st)
{
    st->committed_step = 0; /* the commit stays due while the buffer shrinks */
    if (!buffer_flush_some(st))
        keeper_commit(st);
}

bool
statistics_commit_slice(struct statistics *st)
{
    if (!st->db || !buffer_has_bulk(st))
        return false;
    commit_slice(st);
    return keeper_settle(st) == ERR_OK && buffer_has_bulk(st);
}

/* The rows of a damaged file may include any message of the log, so they come after it. */
static bool
work_with_room(struct statistics *st, const struct statistics_news *news)
{
    if (st->log && follow_log(st, news))
        return true;
    if (st->is_catching_up)
        keeper_commit(st);
    st->is_catching_up = false;
    if (st->damaged && (!st->log || st->next_lsn > news->lsn_last)) {
        damage_continue_copy(st);
        return true;
    }
    if (review_is_due(st))
        return review_continue(st, news->lsn_last);
    return st->state.is_rereading && continue_rereading(st, news->lsn_last);
}

bool
statistics_work(struct statistics *st, const struct statistics_news *news)
{
    if (st->kept_file_count > 0) /* the operator may have taken them away */
        st->kept_file_count = damage_count_kept_files(st->path);
    if (!st->db)
        return false;
    bool has_more = st->repair.phase != REPAIR_NONE;
    if (buffer_has_bulk(st) &&
        (has_more || is_commit_due(st, COMMIT_DELAY_MS) || buffer_is_nearly_full(st))) {
        has_more = true;
        commit_slice(st);
    } else if (has_more) {
        repair_work(st);
    } else if (st->settings.keep_ms > 0) {
        /* The file has to keep its size even while a flood keeps the statistics behind. */
        has_more = rows_count_some(st) || room_drop_details(st);
        has_more |= (news->has_room && work_with_room(st, news)) || ageing_work(st) ||
                    (news->has_room && tidy_merge(st));
        if (!has_more)
            forecast_update(st);
    }
    /* Paused statistics lose their hold on the log after this call, so they commit at once. */
    if (news->wants_commit && buffer_has_bulk(st) && news->has_room && st->failure == ERR_OK) {
        st->committed_step = 0;
        has_more           = true;
    } else if (news->wants_commit) {
        keeper_commit(st);
    }
    commit_if_due(st, has_more ? BUSY_COMMIT_DELAY_MS : COMMIT_DELAY_MS);
    if (st->repair.phase == REPAIR_NONE && !st->damaged &&
        st->erased_deletions != (uint64_t)st->state.deletions_version && keeper_empty_wal(st))
        st->erased_deletions = (uint64_t)st->state.deletions_version;
    if (st->tidying.has_expired_bytes && st->change_count == 0) /* an expiry causes no commit */
        st->tidying.has_expired_bytes = !keeper_empty_wal(st);
    return keeper_settle(st) == ERR_OK && has_more;
}
