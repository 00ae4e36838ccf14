/* review.c - counts the packed writes that release 0.4.0 has passed over.
 *
 * That release takes a packed write (history/decode/packed_write.h) for an empty import, and moves
 * the cursor beyond it.  So each commit also saves the ids that this release can vouch for, under a
 * name that no earlier one writes.  All other ids in `seen` are *unreviewed*: an earlier release
 * has passed them, which is never so after a plain restart.  A *review* reads the packed writes
 * among them through the log's index, and counts them as rereading does, so none counts twice.
 * Until it ends, the log keeps its messages.  After a crash, it starts over.
 *
 * The retention of 0.4.0 may have removed such writes, but the store keeps the last message of each
 * topic.  0.4.0 also leaves the saved stamp alone, so a write above that stamp was never counted.
 * Neither were the writes before it in its stream, back to the stamp.  If the log lacks some of
 * those ids, they are missed unless a peer has their readings.  Nobody knows any more which of them
 * were packed writes, so that number may be too high. */
#include "history/store/outdated.h"

#include "base/trace.h"
#include "core/types/page.h"
#include "core/types/types_points.h"

enum { PAGE_BYTES = 256 << 10 };

void
review_load(struct statistics *st, struct str vouched_bytes, uint64_t saved_stamp)
{
    struct ids vouched = {0};
    ids_unite(&st->review.ids, &st->seen);
    st->review.is_exact = ids_read(&vouched, &vouched_bytes);
    if (st->review.is_exact)
        ids_subtract(&st->review.ids, &vouched);
    ids_clear(&vouched);
    /* Release 0.5.0 saves the owners' sizes with each commit, and 0.4.0 never does. */
    if (review_is_due(st) && st->state.passed_stamp == 0 && !rows_are_counted(st))
        st->state.passed_stamp = (int64_t)(saved_stamp & INT64_MAX / 2) + 1;
}

void
review_save(const struct statistics *st, struct buf *out)
{
    struct ids vouched = {0};
    ids_unite(&vouched, &st->seen);
    ids_subtract(&vouched, &st->review.ids);
    ids_write(&vouched, out);
    ids_clear(&vouched);
}

void
review_clear(struct review *r)
{
    ids_clear(&r->ids);
    ids_clear(&r->suspects);
    ids_clear(&r->removed);
    *r = (struct review){0};
}

static bool
is_points_topic(const void *ctx, struct str topic)
{
    (void)ctx;
    return str_eq(topic, STR(POINTS_TOPIC));
}

static bool
is_unreviewed_write(const struct statistics *st, const struct entry *e)
{
    return points_write_filter(e->topic, e->headers).n > 0 &&
           ids_meet(&st->review.ids, id_range_of(e->mark));
}

static bool
was_never_counted(const struct statistics *st, const struct entry *e)
{
    return st->state.passed_stamp > 0 && e->lamport >= (uint64_t)st->state.passed_stamp;
}

/* Each message of a stream raises the stamp, so the first uncounted write gives the best bound. */
static void
count_write(struct statistics *st, const struct entry *e)
{
    struct ids *suspects = &st->review.suspects;
    if (was_never_counted(st, e) && !ids_meet(suspects, id_range_of_stream(e->mark.stream))) {
        uint64_t above = e->lamport - (uint64_t)st->state.passed_stamp;
        uint64_t first = above < e->mark.seq ? e->mark.seq - above : 1;
        ids_add(suspects, (struct id_range){e->mark.stream, first, e->mark.seq});
    }
    count_message(st, e, SAMPLE_REREAD);
    st->change_count++;
}

/* A write that was erased because it was settled counts as expired. */
static void
review_logged(struct statistics *st, const struct entry *e)
{
    if (e->gap_to == 0 && is_unreviewed_write(st, e))
        count_write(st, e);
    else if (e->gap_to != 0 && e->gap_expired == 0 && e->mark.seq == 1)
        ids_add(&st->review.removed, (struct id_range){e->mark.stream, 1, e->gap_to});
}

static void
review_kept(struct statistics *st, const struct entry *e)
{
    struct ids *removed = &st->review.removed;
    if (!is_unreviewed_write(st, e) || !was_never_counted(st, e))
        return;
    count_write(st, e);
    /* A retired stream has no gap. */
    ids_add(removed, (struct id_range){e->mark.stream, 1, e->mark.seq - 1});
    ids_remove(removed, id_range_of(e->mark));
    st->review.has_kept_write = true;
}

/* A stream may have lost all its writes without a trace, so the peers are asked for all unreviewed
 * ids.  Inexact ids cover the whole history, so the broker then asks only after a sign of loss. */
static bool
must_ask_peers(const struct statistics *st, const struct ids *lost)
{
    const struct reading_rules *rules = st->settings.rules;
    bool                        packs = false;
    for (uint32_t i = 0; i < rules->count; i++)
        packs |= rules->at[i].omits_lines;
    return lost->count > 0 || st->review.has_kept_write ||
           (packs && st->review.is_exact && st->state.passed_stamp > 0);
}

static void
end_review(struct statistics *st)
{
    struct review *r    = &st->review;
    struct ids    *lost = &r->suspects;
    ids_intersect(lost, &r->removed);
    ids_intersect(lost, &r->ids);
    ids_subtract(lost, &st->lacking);
    IDS_EACH (range, lost)
        holes_add(st, *range);
    st->state.skipped += (int64_t)ids_size(lost);
    if (lost->count > 0)
        tracef(TRACE_WARN,
               "statistics: release 0.4.0 has removed up to %llu writes with messages = no before "
               "they were counted. Unless a peer has their points, write them again",
               (unsigned long long)ids_size(lost));
    if (must_ask_peers(st, lost)) {
        ids_unite(&st->hole, &r->ids);
        exchange_reset(st);
        outdated_add_unsure(st, SPAN_ALL);
    }
    review_clear(r);
    st->state.passed_stamp = 0;
    st->change_count++;
    keeper_commit(st);
}

bool
review_continue(struct statistics *st, uint64_t lsn_last)
{
    struct review   *r     = &st->review;
    const struct str topic = STR(POINTS_TOPIC);
    struct page     *page;
    if (!st->log) {
        end_review(st);
        return true;
    }
    if (r->phase == REVIEW_START)
        r->lsn_last = lsn_last;
    const struct read read = {.start         = r->phase == REVIEW_START ? READ_AT_VECTOR
                                               : r->phase == REVIEW_LOG ? READ_AT_LSN
                                                                        : READ_KEPT,
                              .lsn           = r->lsn,
                              .lsn_last      = r->lsn_last,
                              .want          = is_points_topic,
                              .literal       = &topic,
                              .literal_count = 1,
                              .bytes_max     = PAGE_BYTES};
    if (store_read(st->log, &read, &page) != ERR_OK)
        return false;
    for (uint32_t i = 0; i < page->count; i++)
        (r->phase == REVIEW_KEPT ? review_kept : review_logged)(st, &page->entry[i]);
    r->lsn = page->lsn_next;
    page_drop(page);
    if (r->phase != REVIEW_KEPT) {
        r->phase = r->lsn > r->lsn_last ? REVIEW_KEPT : REVIEW_LOG;
        r->lsn   = r->phase == REVIEW_KEPT ? 0 : r->lsn;
    }
    if (r->phase == REVIEW_KEPT && r->lsn == 0 &&
        (read.start == READ_KEPT || !st->state.passed_stamp))
        end_review(st);
    return true;
}
