/* blocks.c - writes, finds, reads and removes the rows of statistics_blocks. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "base/trace.h"
#include "history/store/crowds.h"
#include "history/store/outdated.h"

enum { ID_GRAIN = 1024 }; /* the ranges of an hour are rounded to this, which saves statements */
enum { BULK_READINGS_MIN = 1024 }; /* a fragment of a bulk (buffer.c) with as many is not merged */

/* ---- writing ---- */

static void
note_id(struct statistics *st, int64_t hour, struct mark id)
{
    const int64_t key[] = {hour, (int64_t)id.stream, (int64_t)(id.seq / ID_GRAIN * ID_GRAIN)};
    int64_t      *noted =
        st->noted_ids[((uint64_t)hour * 31 + id.stream + id.seq / ID_GRAIN) % NOTED_IDS];
    if (memcmp(noted, key, sizeof key) != 0)
        keeper_change(st, BIND(st, IDS_ADD, hour, key[1], key[2], key[2] + (ID_GRAIN - 1)));
    memcpy(noted, key, sizeof key);
}

static void
add_bytes(struct statistics *st, struct kept_topic *t, int64_t bytes)
{
    t->block_bytes += bytes;
    st->block_bytes += bytes;
    t->has_new_size = true;
}

/* The block has taken the first samples of those that were offered. */
static void
insert_block(struct statistics *st, struct kept_topic *t, struct str block, const struct sample *at,
             size_t taken, size_t offered, enum block_stage stage)
{
    int64_t day = time_index(at->ms, DAY_MS), newest_ms = at->ms, expires_ms = FAR_MS;
    size_t  weight = 0;
    for (const struct sample *s = at; s < at + taken; s++) {
        newest_ms  = time_max(newest_ms, s->message_ms);
        expires_ms = s->expires_ms != 0 ? time_min(expires_ms, s->expires_ms) : expires_ms;
        weight += sample_weight(s);
        note_id(st, time_index(s->ms, HOUR_MS), s->id);
        if (s->delayed_id.seq > 0 && ids_meet(&st->seen, id_range_of(s->delayed_id)))
            note_id(st, time_index(s->ms, HOUR_MS), s->delayed_id);
    }
    if (stage == STAGE_FRAGMENT)
        tidy_note_day(st, day);
    if (taken < offered || 2 * taken > BLOCK_SAMPLES_MAX || 2 * weight > BLOCK_READINGS_MAX ||
        (stage == STAGE_FRAGMENT && t->rule.omits_lines && weight >= BULK_READINGS_MIN &&
         buffer_has_bulk(st)))
        stage = STAGE_FULL;
    sqlite3_stmt *q = BIND(st, BLOCK_ADD, day, t->messages.id, at->ms, at[taken - 1].ms + 1, stage,
                           time_index(newest_ms, DAY_MS), expires_ms < FAR_MS ? expires_ms : 0);
    sqlite3_bind_blob(q, 8, block.p, (int)block.n, SQLITE_STATIC);
    keeper_change(st, q);
    if (st->error == ERR_OK)
        crowds_note_block(st, sqlite3_last_insert_rowid(st->db));
    st->change_count += block.n / ROW_BYTES;
    if (newest_ms < st->blocks_from_ms)
        st->tidying.old_day = time_min(st->tidying.old_day, day);
    if (t->messages.id == st->shortcut.topic && at[taken - 1].ms >= st->shortcut.at_ms)
        st->shortcut.from_ms = time_min(st->shortcut.from_ms, at->ms);
    t->first_block_day = time_min(t->first_block_day, day);
    add_bytes(st, t, (int64_t)block.n + ROW_BYTES);
}

void
blocks_write_packed(struct statistics *st, struct kept_topic *t, const struct samples *list,
                    struct str packed)
{
    insert_block(st, t, packed, list->at, list->count, list->count, STAGE_FRAGMENT);
}

void
blocks_write(struct statistics *st, struct kept_topic *t, const struct sample *at, size_t count,
             enum block_stage stage)
{
    for (size_t first = 0, end = 0; first < count;) {
        for (int64_t until_ms = span_around(at[first].ms, DAY_MS).until;
             end < count && at[end].ms < until_ms;)
            end++;
        buf_reset(&st->block);
        size_t taken = block_encode(st->coder, at + first, end - first, &st->block);
        insert_block(st, t, buf_str(&st->block), at + first, taken, end - first, stage);
        first += taken;
    }
}

void
blocks_drop(struct statistics *st, struct kept_topic *t, int64_t id)
{
    if (t)
        outdated_forget_checks(st, t);
    int64_t bytes = keeper_number(st, BIND(st, BLOCK_BYTES, id), -1);
    if (bytes < 0) /* the index names a row that the table lacks */
        keeper_fail(st, ERR_CORRUPT);
    keeper_change(st, BIND(st, BLOCK_DROP, id));
    st->change_count += (uint64_t)(bytes / ROW_BYTES);
    if (t)
        add_bytes(st, t, -bytes - ROW_BYTES);
}

/* ---- finding ---- */

bool
blocks_next_place(struct statistics *st, struct block_place *place)
{
    sqlite3_stmt *q = BIND(st, BLOCKS_NEXT, place->day, place->topic);
    if (!keeper_next(st, q))
        return false;
    const struct block_place next = {sqlite3_column_int64(q, 0), sqlite3_column_int64(q, 1)};
    sqlite3_reset(q);
    if (next.day < place->day || (next.day == place->day && next.topic < place->topic) ||
        next.day >= FAR_MS / DAY_MS || next.day < -FAR_MS / DAY_MS || next.topic == INT64_MAX) {
        keeper_fail(st, ERR_CORRUPT);
        return false;
    }
    *place = next;
    return true;
}

int64_t
blocks_next_day(struct statistics *st, const struct kept_topic *t, struct span times)
{
    times = span_common(times, series_days(&t->messages));
    if (span_is_empty(times) || t->block_bytes <= 0)
        return NO_KEY;
    struct block_place place = {time_max(time_index(times.from, DAY_MS), t->first_block_day),
                                t->messages.id};
    while (blocks_next_place(st, &place) && place.day * DAY_MS < times.until) {
        if (place.topic == t->messages.id)
            return place.day;
        place = (struct block_place){place.day + (place.topic > t->messages.id), t->messages.id};
    }
    return NO_KEY;
}

struct span
blocks_find_ids(struct statistics *st, const struct ids *ids, int64_t from_day)
{
    struct span   found = SPAN_NONE;
    int64_t       end   = FAR_MS / HOUR_MS;
    sqlite3_stmt *q     = BIND(st, IDS_FROM, from_day * HOURS_A_DAY);
    while (q && ids->count > 0 && keeper_next(st, q) && sqlite3_column_int64(q, 0) < end) {
        int64_t hour = sqlite3_column_int64(q, 0);
        if (hour < from_day * HOURS_A_DAY || !ids_meet(ids, keeper_id_range(q, 1)))
            continue;
        found = span_hull(found, row_span(HOURS, hour));
        end   = time_floor(hour, HOURS_A_DAY) + HOURS_A_DAY;
    }
    sqlite3_reset(q);
    return found;
}

void
blocks_stop(struct statistics *st)
{
    sqlite3_reset(st->sql[BLOCKS_OF]);
}

bool
blocks_next(struct statistics *st, struct listed_block *b)
{
    const struct span day = span_around(b->times.from, DAY_MS);
    for (sqlite3_stmt *q = st->sql[BLOCKS_OF]; keeper_next(st, q);) {
        *b = (struct listed_block){sqlite3_column_int64(q, 0),
                                   {sqlite3_column_int64(q, 1), sqlite3_column_int64(q, 2)},
                                   (enum block_stage)sqlite3_column_int(q, 3)};
        if (!span_is_empty(b->times) && span_includes(day, b->times))
            return true;
        keeper_fail(st, ERR_CORRUPT);
    }
    return false;
}

bool
blocks_first(struct statistics *st, const struct kept_topic *t, struct span times,
             struct listed_block *b)
{
    bool has_shortcut = st->shortcut.topic == t->messages.id && st->shortcut.at_ms <= times.from;
    (void)BIND(st, BLOCKS_OF, time_index(times.from, DAY_MS), t->messages.id, times.from,
               times.until, has_shortcut ? st->shortcut.from_ms : INT64_MIN);
    b->times = times;
    if (!blocks_next(st, b))
        return false;
    st->shortcut = (struct block_shortcut){t->messages.id, times.from, b->times.from};
    return true;
}

size_t
blocks_list(struct statistics *st, const struct kept_topic *t, struct span times,
            struct listed_block **list)
{
    struct buf          all = {0};
    struct listed_block b;
    for (bool has_block = blocks_first(st, t, times, &b); has_block;
         has_block      = blocks_next(st, &b))
        CHECK(buf_add(&all, (struct str){(const uint8_t *)&b, sizeof b}) == ERR_OK);
    *list = (struct listed_block *)(void *)all.p;
    return all.n / sizeof **list;
}

/* ---- reading ---- */

/* The block stays, since it may be the only copy.  Its rows become bare, and the log or the peers
 * may have its readings. */
static void
set_block_aside(struct statistics *st, const struct kept_topic *t, const struct listed_block *b)
{
    char time[WALL_TEXT_BYTES];
    outdated_forget_checks(st, catalog_topic_by_id(st, t->messages.id));
    wall_text((struct wall){b->times.from}, time);
    tracef(
        TRACE_ERROR,
        "statistics: a block with readings of '%.*s' from %s is damaged. Their sums stay, and the "
        "broker looks for them in its log and at its peers. Check the disk",
        STR_ARG(t->name), time);
    keeper_change(st, BIND(st, BLOCK_STAGE, b->id, STAGE_DAMAGED));
    holes_add_damaged(st, b->times);
    st->state.damaged_blocks++;
    exchange_reset(st);
    follow_reread(st, -FAR_MS);
}

bool
blocks_read(struct statistics *st, const struct kept_topic *t, const struct listed_block *b,
            struct field_choice fields, struct samples *out)
{
    return blocks_read_part(st, t, b, fields, SPAN_ALL, out);
}

bool
blocks_read_part(struct statistics *st, const struct kept_topic *t, const struct listed_block *b,
                 struct field_choice fields, struct span times, struct samples *out)
{
    size_t        before = out->count;
    sqlite3_stmt *q      = BIND(st, BLOCK_GET, b->id);
    if (b->stage == STAGE_DAMAGED)
        return false;
    if (!keeper_next(st, q)) {
        keeper_fail(st, ERR_CORRUPT);
        return false;
    }
    bool is_intact =
        block_decode_part(st->coder, keeper_text(q, 0), fields, &times, out) == ERR_OK &&
        times.from == b->times.from && times.until == b->times.until;
    sqlite3_reset(q);
    if (!is_intact) {
        out->count = before;
        set_block_aside(st, t, b);
    }
    return is_intact;
}

/* ---- removing readings ---- */

void
blocks_purge(struct statistics *st, struct kept_topic *t, struct span times, sample_test *is_gone,
             void *ctx)
{
    struct listed_block *list;
    struct samples       all = {0};
    for (size_t i = 0, count = blocks_list(st, t, times, &list); i < count; i++) {
        size_t kept = 0;
        samples_reset(&all);
        bool is_same = blocks_read(st, t, &list[i], (struct field_choice){0}, &all);
        for (size_t k = 0; k < all.count; k++) {
            uint32_t reading_count = all.at[k].count;
            if (!is_gone(st, t, &all.at[k], ctx))
                all.at[kept++] = all.at[k];
            is_same &= all.at[k].count == reading_count;
        }
        if (is_same && kept == all.count)
            continue;
        blocks_drop(st, t, list[i].id);
        blocks_write(st, t, all.at, kept,
                     list[i].stage == STAGE_FULL ? STAGE_MERGED : list[i].stage);
    }
    samples_fini(&all);
    mem_free(list);
}

bool
blocks_drop_oldest(struct statistics *st, struct kept_topic *t, int64_t bytes)
{
    struct listed_block b;
    int64_t             day = blocks_next_day(st, t, SPAN_ALL), goal = t->block_bytes - bytes;
    if (day == NO_KEY) {
        add_bytes(st, t, -t->block_bytes);
        return false;
    }
    t->first_block_day = day;
    bool has_block     = blocks_first(st, t, span_around(day * DAY_MS, DAY_MS), &b);
    if (!has_block)
        keeper_fail(st, ERR_CORRUPT);
    for (; has_block && t->block_bytes > goal; has_block = blocks_next(st, &b))
        blocks_drop(st, t, b.id);
    blocks_stop(st);
    return true;
}
