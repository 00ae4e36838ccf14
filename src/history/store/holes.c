/* holes.c - knows of which messages the blocks have the readings.
 *
 *     seen      all ids that the statistics have passed, also in streams that have retired
 *     lacking   those of them that were not decoded, here or by a peer that has sent its readings
 *     hole      the ids for which some member is still to be asked
 *
 * The last two may have more ids than they should, since adding a reading twice changes nothing. */
#include "history/store/keeper.h"

enum { RANGES_MAX = 8192 }; /* besides one for each stream; beyond that, a set is coarsened */
/* Up to this size, `seen` also keeps the streams whose readings have aged out.  A peer that finds a
 * gap in one of them would otherwise report its messages as missed, although the rows have them. */
enum { SEEN_RANGES_KEPT = 256 };

static void
bound_ranges(struct statistics *st)
{
    if (st->lacking.count <= RANGES_MAX + st->seen.count &&
        st->hole.count <= RANGES_MAX + st->seen.count)
        return;
    ids_coarsen(&st->lacking);
    ids_coarsen(&st->hole);
}

void
holes_add(struct statistics *st, struct id_range r)
{
    ids_add(&st->seen, r);
    ids_add(&st->lacking, r);
    ids_add(&st->hole, r);
    bound_ranges(st);
    st->change_count++;
}

void
holes_fill(struct statistics *st, struct id_range r)
{
    ids_remove(&st->lacking, r);
    ids_remove(&st->hole, r);
    bound_ranges(st);
    st->change_count++;
}

/* Messages from before the file are in the hole too, but it never had the chance to count them. */
void
holes_close(struct statistics *st, const struct ids *asked, const struct ids *supplied)
{
    struct ids lost = {0}, filled = {0};
    ids_unite(&lost, asked);
    ids_subtract(&lost, supplied);
    ids_unite(&filled, asked);
    ids_subtract(&filled, &lost);
    ids_subtract(&st->lacking, &filled);
    ids_subtract(&st->hole, asked);
    uint64_t lost_count = ids_size(&lost);
    int64_t  missed =
        lost_count < (uint64_t)st->state.skipped ? (int64_t)lost_count : st->state.skipped;
    st->state.missed += missed;
    st->state.skipped = st->hole.count > 0 ? st->state.skipped - missed : 0;
    st->change_count++;
    ids_clear(&lost);
    ids_clear(&filled);
}

static void
find_ids(struct statistics *st, struct span times, struct ids *ids)
{
    sqlite3_stmt *q = BIND(st, IDS_FROM, time_index(times.from, HOUR_MS));
    while (keeper_next(st, q) && sqlite3_column_int64(q, 0) <= time_index(times.until - 1, HOUR_MS))
        ids_add(ids, keeper_id_range(q, 1));
    sqlite3_reset(q);
}

static struct span
find_damaged_times(const struct statistics *st)
{
    return span_common((struct span){st->state.damaged_from_ms, st->state.damaged_until_ms},
                       SPAN_ALL);
}

void
holes_add_damaged(struct statistics *st, struct span times)
{
    struct ids ids = {0};
    find_ids(st, times, &ids);
    ids_intersect(&ids, &st->seen);
    IDS_EACH (r, &ids)
        holes_add(st, *r);
    ids_clear(&ids);
    times                      = span_hull(times, find_damaged_times(st));
    st->state.damaged_from_ms  = times.from;
    st->state.damaged_until_ms = times.until;
}

/* These ids are not lacking, so the log supplies none of the newer readings again.  An id may be
 * that of an import, so it does not tell the time of its readings.  Blocks that had no room are
 * rebuilt as well, or a replaced point could come back without its replacement. */
void
holes_add_older(struct statistics *st, int64_t until_ms)
{
    ids_unite(&st->hole, &st->seen);
    exchange_reset(st);
    follow_reread(st, time_max(until_ms, st->state.cut_until_ms));
}

void
holes_review_damage(struct statistics *st)
{
    struct ids ids = {0};
    if (!span_is_empty(find_damaged_times(st)))
        find_ids(st, find_damaged_times(st), &ids);
    ids_intersect(&ids, &st->lacking);
    if (ids.count == 0)
        st->state.damaged_from_ms = st->state.damaged_until_ms = 0;
    ids_clear(&ids);
}

void
holes_forget_old(struct statistics *st)
{
    struct block_place first     = {-FAR_MS / DAY_MS, 0};
    struct ids         kept      = {0};
    int64_t            first_day = blocks_next_place(st, &first) ? first.day : FAR_MS / DAY_MS;
    if (keeper_number(st, BIND(st, IDS_FROM, INT64_MIN), NO_KEY) < first_day * HOURS_A_DAY)
        keeper_change(st, BIND(st, IDS_DROP, first_day * HOURS_A_DAY));
    memset(st->noted_ids, 0, sizeof st->noted_ids);
    if (st->seen.count <= SEEN_RANGES_KEPT)
        return;
    for (sqlite3_stmt *q = BIND(st, IDS_FROM, INT64_MIN); keeper_next(st, q);)
        ids_add(&kept, id_range_of_stream(keeper_id_range(q, 1).stream));
    for (uint32_t i = 0; i < st->cursor.count; i++)
        ids_add(&kept, id_range_of_stream(st->cursor.at[i].stream));
    IDS_EACH (r, &st->hole)
        ids_add(&kept, id_range_of_stream(r->stream));
    ids_intersect(&st->seen, &kept);
    ids_intersect(&st->lacking, &kept);
    ids_clear(&kept);
}

const struct ids *
statistics_seen(const struct statistics *st)
{
    return &st->seen;
}
