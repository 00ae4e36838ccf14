/* holes.c - knows of which messages the blocks have the readings.
 *
 *     seen      all ids that the statistics have passed, also in streams that have retired
 *     lacking   those of them that were not decoded, here or by a peer that has sent its readings
 *     hole      those lacking ids for which some member is still to be asked
 *
 * The last two may have more ids than they should, since adding a reading twice changes nothing. */
#include "store/statistics/keeper.h"

enum { RANGES_MAX = 8192 }; /* besides one for each stream; beyond that, a set is coarsened */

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

void
holes_forget_old(struct statistics *st)
{
    struct block_place first     = {-FAR_MS / DAY_MS, 0};
    struct ids         kept      = {0};
    int64_t            first_day = blocks_next_place(st, &first) ? first.day : FAR_MS / DAY_MS;
    if (keeper_number(st, BIND(st, IDS_FROM, INT64_MIN), NO_KEY) < first_day * HOURS_A_DAY)
        keeper_change(st, BIND(st, IDS_DROP, first_day * HOURS_A_DAY));
    memset(st->noted_ids, 0, sizeof st->noted_ids);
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
