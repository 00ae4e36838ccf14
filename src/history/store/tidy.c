/* tidy.c - merges small blocks, and removes the readings that are too old or have expired.
 *
 * Each commit leaves a fragment for each topic.  When an hour has ended, its fragments become one
 * block, and its rows get their figures.  When the day has ended, its blocks are merged to full
 * size, which packs better and leaves less of each page unused.  So a reading is written three
 * times.  A *round* does this for all untidy days; losing one only costs time. */
#include "history/store/keeper.h"

enum { PLACES_AT_ONCE = 16, DROPPED_AT_ONCE = 256, EXPIRY_MS = 10000 };
enum { MERGED_AT_ONCE = 512, PILE_BLOCKS = 3, WIDTH_CLASSES = 32 };

void
tidy_note_day(struct statistics *st, int64_t day)
{
    struct tidying *x = &st->tidying;
    if (day != x->noted_day)
        keeper_change(st, BIND(st, UNTIDY_ADD, day));
    x->noted_day = day;
    x->has_new_blocks |= day == x->place.day;
}

/* ---- merging ---- */

/* Moves the samples of a block into the list, and returns their weight. */
static size_t
take_block(struct statistics *st, struct kept_topic *t, const struct listed_block *b,
           struct samples *all)
{
    size_t first = all->count, weight = 0;
    if (blocks_read(st, t, b, (struct field_choice){0}, all))
        blocks_drop(st, t, b->id);
    for (; first < all->count; first++)
        weight += sample_weight(&all->at[first]);
    return weight;
}

/* Makes one block of the first small ones in these times.  Returns false if there were not two. */
static bool
merge_blocks(struct statistics *st, struct kept_topic *t, struct span times,
             enum block_stage stage_max)
{
    struct listed_block list[MERGED_AT_ONCE], b;
    struct samples      all   = {0};
    size_t              count = 0, weight = 0;
    for (bool has_block = blocks_first(st, t, times, &b); has_block && count < MERGED_AT_ONCE;
         has_block      = blocks_next(st, &b))
        if (b.stage <= stage_max)
            list[count++] = b;
    blocks_stop(st);
    if (count < 2)
        return false;
    for (size_t i = 0; i < count && all.count < BLOCK_SAMPLES_MAX && weight < BLOCK_READINGS_MAX;
         i++)
        weight += take_block(st, t, &list[i], &all);
    samples_sort(&all);
    blocks_write(st, t, all.at, all.count, STAGE_MERGED);
    samples_fini(&all);
    return true;
}

/* Finds three full blocks that overlap at one time, and whose widths have the same number of bits.
 */
static bool
find_pile(struct statistics *st, const struct kept_topic *t, struct span times,
          struct listed_block pile[PILE_BLOCKS])
{
    struct listed_block open[WIDTH_CLASSES][PILE_BLOCKS] = {0}, b;
    for (bool has_block = blocks_first(st, t, times, &b); has_block;
         has_block      = blocks_next(st, &b)) {
        uint32_t width_ms = (uint32_t)(b.times.until - 1 - b.times.from), i = 0;
        if (b.stage != STAGE_FULL || width_ms == 0)
            continue;
        struct listed_block *alike = open[__builtin_clz(width_ms)];
        while (span_has(alike[i].times, b.times.from + 1))
            i++;
        alike[i] = b;
        if (i == PILE_BLOCKS - 1) {
            memcpy(pile, alike, sizeof *open);
            blocks_stop(st);
            return true;
        }
    }
    return false;
}

/* Readings in a random order give full blocks that all cover the same times, and a scan would
 * decode each of them for each window.  Sorting a pile gives narrower blocks, so this ends, after
 * O(n log n) work.  Returns false if there was no pile. */
static bool
sort_pile(struct statistics *st, struct kept_topic *t, struct span times)
{
    struct listed_block pile[PILE_BLOCKS];
    struct samples      all = {0};
    if (!find_pile(st, t, times, pile))
        return false;
    for (int i = 0; i < PILE_BLOCKS; i++)
        (void)take_block(st, t, &pile[i], &all);
    samples_sort(&all);
    blocks_write(st, t, all.at, all.count, STAGE_FULL);
    samples_fini(&all);
    return true;
}

/* A row loses its figures when a message is added to it. */
static void
derive_figures(struct statistics *st, struct kept_topic *t, int64_t day)
{
    struct span times = SPAN_NONE;
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        rows_flush_series(st, s);
        for (sqlite3_stmt *q = BIND(st, HOURS_PLAIN, day, s->id); keeper_next(st, q);)
            times = span_hull(
                times, row_span(HOURS, day * HOURS_A_DAY + sqlite3_column_int(q, 0) % HOURS_A_DAY));
    }
    /* Points are added to a step only in the order of their times, so their steps need no check. */
    (t->rule.omits_lines ? derive_hour_rows : derive_rows)(st, t, times);
}

/* Returns false when the round is over.  The current day needs only one round in each hour. */
static bool
continue_round(struct statistics *st)
{
    struct tidying *x = &st->tidying;
    int64_t hour_ms   = time_min(st->state.closed_until_ms, time_floor(st->state.aged_ms, HOUR_MS));
    if (x->place.topic == 0) {
        x->place.day =
            keeper_number(st, BIND(st, UNTIDY_NEXT, x->place.day, FAR_MS / DAY_MS), NO_KEY);
        x->has_new_blocks = false;
    }
    if (x->place.day >= FAR_MS / DAY_MS || x->place.day < -FAR_MS / DAY_MS)
        return false;
    struct block_place next     = x->place;
    const struct span  day      = span_around(next.day * DAY_MS, DAY_MS);
    bool               is_today = span_has(day, hour_ms);
    if ((is_today && x->hour_ms == hour_ms) || !blocks_next_place(st, &next) ||
        next.day != x->place.day) {
        if (is_today)
            x->hour_ms = hour_ms;
        else if (!x->has_new_blocks)
            keeper_change(st, BIND(st, UNTIDY_DROP, x->place.day));
        x->noted_day = NO_KEY;
        x->place     = (struct block_place){x->place.day + 1, 0};
        return true;
    }
    struct kept_topic *t    = catalog_topic_by_id(st, next.topic);
    x->place                = next;
    const struct span times = {day.from, is_today ? hour_ms : day.until};
    if (t && (merge_blocks(st, t, times, is_today ? STAGE_FRAGMENT : STAGE_MERGED) ||
              sort_pile(st, t, times)))
        return true;
    if (t)
        derive_figures(st, t, next.day);
    x->place.topic++;
    return true;
}

bool
tidy_merge(struct statistics *st)
{
    struct tidying *x = &st->tidying;
    if (x->place.day == NO_KEY && x->step != st->committed_step) {
        x->step  = st->committed_step;
        x->place = (struct block_place){-FAR_MS / DAY_MS, 0};
    }
    for (int i = 0; i < PLACES_AT_ONCE && x->place.day != NO_KEY; i++)
        if (!continue_round(st))
            x->place.day = NO_KEY;
    return x->place.day != NO_KEY;
}

/* ---- removing ---- */

static bool
is_expired(struct statistics *st, struct kept_topic *t, struct sample *s, void *ctx)
{
    (void)t, (void)ctx;
    return sample_is_expired(s, st->now.wall);
}

/* The rows go on counting these readings, and so become bare. */
static bool
remove_expired(struct statistics *st)
{
    if (st->now.boot_ms < st->tidying.expiry_at_ms)
        return false;
    sqlite3_stmt *q = BIND(st, BLOCK_EXPIRED, st->now.wall.ms);
    if (!keeper_next(st, q)) {
        st->tidying.expiry_at_ms = st->now.boot_ms + EXPIRY_MS;
        return false;
    }
    struct kept_topic *t       = catalog_topic_by_id(st, sqlite3_column_int64(q, 0));
    int64_t            from_ms = sqlite3_column_int64(q, 1);
    sqlite3_reset(q);
    if (t && !span_is_empty(t->underived))
        buffer_settle_topic(st, t);
    uint64_t before = st->change_count;
    if (t && span_has(SPAN_ALL, from_ms))
        blocks_purge(st, t, (struct span){from_ms, from_ms + 1}, is_expired, NULL);
    st->tidying.has_expired_bytes = true;
    if (st->change_count == before)
        keeper_fail(st, ERR_CORRUPT);
    return true;
}

/* Imports age from their arrival, so any earlier day may have blocks that are due. */
static bool
remove_old(struct statistics *st)
{
    struct tidying *x         = &st->tidying;
    int64_t         first_day = time_index(st->blocks_from_ms, DAY_MS),
            kept_day          = st->state.kept_from_ms / DAY_MS;
    if (x->aged_days != first_day + kept_day)
        x->old_day = -FAR_MS / DAY_MS;
    x->aged_days = first_day + kept_day;
    if (x->old_day == NO_KEY)
        return false;
    buffer_flush(st); /* old readings that were fetched have to reach their rows */
    for (int i = 0; i < DROPPED_AT_ONCE; i++) {
        sqlite3_stmt *q = BIND(st, BLOCK_OLD, x->old_day, first_day, kept_day);
        if (!keeper_next(st, q)) {
            x->old_day = NO_KEY;
            holes_forget_old(st);
            break;
        }
        int64_t            id = sqlite3_column_int64(q, 0);
        struct kept_topic *t  = catalog_topic_by_id(st, sqlite3_column_int64(q, 1));
        x->old_day            = sqlite3_column_int64(q, 2);
        sqlite3_reset(q);
        blocks_drop(st, t, id);
    }
    return true;
}

bool
tidy_remove(struct statistics *st)
{
    return remove_expired(st) || remove_old(st);
}
