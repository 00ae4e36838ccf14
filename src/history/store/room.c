/* room.c - keeps the file within its size, at the cost of the owners that exceed their share.
 *
 * Within such an owner (owners.h), the largest topic loses its oldest readings, so that a flood
 * cannot push out the years of the others.  But the owner's steps up to that day go first, except
 * for those of the last 24 hours: their hours remain, and 30 days of steps may be larger than the
 * whole file.  The oldest hours go only when nothing else is left. */
#include "history/store/keeper.h"

#include "base/trace.h"

#include <math.h>

enum {
    LEVEL_PARTS   = 64,
    DROPPED_BYTES = 4 << 20, /* of blocks in one call */
    NAME_BYTES    = 50,      /* of a series in the catalog or its index, besides the topic */
};

int64_t
room_limit_bytes(const struct statistics *st)
{
    int64_t half = (int64_t)(st->settings.disk_bytes / 2);
    return statistics_is_smaller((uint64_t)half, (uint64_t)st->state.bytes_max)
               ? half
               : st->state.bytes_max;
}

/* ---- shares ---- */

void
room_sum_usage(struct statistics *st)
{
    double total = 0;
    OWNERS_EACH (o, st)
        o->usage = (struct usage){.first_day = FAR_MS / DAY_MS};
    TOPICS_EACH (t, st) {
        struct usage *u = &t->owner->usage;
        u->largest      = !u->largest || t->block_bytes > u->largest->block_bytes ? t : u->largest;
        u->first_day    = time_min(u->first_day, t->messages.first_day);
        u->block_bytes += t->block_bytes;
        u->bytes += 2.0 * (t->field_count + 1) * (double)(t->name.n + NAME_BYTES);
    }
    OWNERS_EACH (o, st) {
        int64_t row_bytes = time_max(0, o->row_bytes[STEPS] + o->row_bytes[HOURS]);
        o->usage.bytes += (double)(o->usage.block_bytes + row_bytes);
        total += o->usage.bytes;
    }
    OWNERS_EACH (o, st)
        o->usage.bytes *= (double)st->file_bytes / fmax(1, total);
}

/* Returns the size of all databases if none is larger than the level. */
static double
sum_databases(const struct statistics *st, double level)
{
    double bytes = 0;
    for (const struct owner *o = st->owners.house.next; o; o = o->next)
        bytes += fmin(o->usage.bytes, level);
    return bytes;
}

void
room_divide(struct statistics *st, double bytes)
{
    struct usage *house = &st->owners.house.usage;
    double        used = sum_databases(st, INFINITY), level = 0;
    double        room = bytes - fmin(house->bytes, bytes / 2);
    for (int64_t step = (int64_t)room; step > 0; step /= 2)
        level += sum_databases(st, level + (double)step) <= room ? (double)step : 0;
    OWNERS_EACH (o, st)
        o->usage.allowed_bytes = used > room ? level : o->usage.bytes + room - used;
    house->allowed_bytes = bytes - fmin(used, bytes / 2);
}

/* Returns the largest owner that exceeds its share of the limit and can pay, or NULL. */
static struct owner *
find_payer(struct statistics *st, int64_t limit,
           bool (*can_pay)(struct statistics *st, const struct owner *o))
{
    struct owner *payer = NULL;
    if (limit == 0 || st->file_bytes <= limit || !rows_are_counted(st))
        return NULL;
    keeper_measure(st);
    if (st->file_bytes <= limit)
        return NULL;
    room_sum_usage(st);
    room_divide(st, (double)limit);
    OWNERS_EACH (o, st)
        if (o->usage.largest && o->usage.bytes > o->usage.allowed_bytes &&
            (!payer || o->usage.bytes > payer->usage.bytes) && can_pay(st, o))
            payer = o;
    return payer;
}

/* Returns the time of the first step or day at which the owner may have rows, or FAR_MS. */
static int64_t
find_oldest_ms(struct statistics *st, const struct owner *o, enum row_table table)
{
    int64_t key_ms = table == STEPS ? STEP_MS : DAY_MS;
    int64_t key =
        rows_next_key(st, table, time_max(o->from_ms[table], o->usage.first_day * DAY_MS) / key_ms);
    return key == NO_KEY ? FAR_MS : key * key_ms;
}

/* ---- readings and steps ---- */

bool
room_has_old_steps(struct statistics *st, const struct owner *o)
{
    return find_oldest_ms(st, o, STEPS) < st->state.closed_until_ms - DAY_MS;
}

static bool
has_details(struct statistics *st, const struct owner *o)
{
    return o->usage.block_bytes > 0 || room_has_old_steps(st, o);
}

/* Drops the owner's oldest hour of steps.  Returns false if none lies before the time. */
static bool
drop_steps(struct statistics *st, struct owner *o, int64_t until_ms)
{
    rows_flush(st);
    const struct span hour = span_around(find_oldest_ms(st, o, STEPS), HOUR_MS);
    if (hour.until > until_ms)
        return false;
    for (int64_t step = hour.from / STEP_MS;
         (step = rows_next_key(st, STEPS, step)) < hour.until / STEP_MS; step++)
        TOPICS_EACH (t, st)
            if (t->owner == o)
                SERIES_EACH (s, t)
                    rows_drop(st, STEPS, s, step);
    o->from_ms[STEPS] = hour.until;
    return true;
}

/* All topics that are nearly as large as the largest pay too, or each block would cost a search
 * through all topics. */
static void
drop_blocks(struct statistics *st, const struct owner *o, int64_t bytes)
{
    int64_t most = o->usage.largest->block_bytes, level = most - most / LEVEL_PARTS - 1;
    int64_t goal = st->block_bytes - bytes;
    TOPICS_EACH (t, st)
        while (t->owner == o && t->block_bytes > level && st->block_bytes > goal &&
               blocks_drop_oldest(st, t, time_min(t->block_bytes - level, st->block_bytes - goal)))
            st->state.cut_until_ms =
                time_max(st->state.cut_until_ms, (t->first_block_day + 1) * DAY_MS);
}

bool
room_drop_details(struct statistics *st)
{
    int64_t       limit = room_limit_bytes(st);
    struct owner *o     = find_payer(st, limit, has_details);
    if (!o)
        return false;
    TOPICS_EACH (t, st) /* readings have to reach their rows before they go */
        if ((t->waiting && t->waiting->lacks_rows) || !span_is_empty(t->underived))
            buffer_settle_topic(st, t);
    if (st->now.boot_ms >= st->blocks_warning_at_ms) {
        tracef(TRACE_WARN,
               "statistics: the file has reached %s, so the largest topics lose their oldest "
               "single readings early, beginning with '%.*s'. Their hourly sums stay. Give the "
               "file more room, or set a shorter time for readings in a [topic] section",
               limit == st->state.bytes_max ? "statistics-bytes" : "half of its file system",
               STR_ARG(o->usage.largest->name));
        st->blocks_warning_at_ms = st->now.boot_ms + DAY_MS;
    }
    int64_t day = time_min(blocks_next_day(st, o->usage.largest, SPAN_ALL), FAR_MS / DAY_MS);
    st->state.cut_at_ms = keeper_now_ms(st);
    if (!drop_steps(st, o, time_min((day + 1) * DAY_MS, st->state.closed_until_ms - DAY_MS)))
        drop_blocks(st, o, time_min(st->file_bytes - limit, DROPPED_BYTES));
    keeper_measure(st);
    forecast_update(st);
    return true;
}

/* ---- hours ---- */

static bool
has_only_hours(struct statistics *st, const struct owner *o)
{
    return !has_details(st, o) &&
           find_oldest_ms(st, o, HOURS) < time_floor(st->state.closed_until_ms, DAY_MS) - DAY_MS;
}

/* Hours are the last trace of their readings, so they go only for a limit in the options. */
bool
room_drop_hours(struct statistics *st)
{
    struct owner *o = find_payer(st, st->state.bytes_max, has_only_hours);
    if (!o)
        return false;
    o->from_ms[HOURS] = find_oldest_ms(st, o, HOURS) + DAY_MS;
    st->forecast.hour = 0;
    trim_begin(st);
    if (st->now.boot_ms >= st->size_warning_at_ms) {
        struct buf cause = {0};
        catalog_name_largest(st, &cause);
        tracef(TRACE_WARN,
               "statistics: the file has reached statistics-bytes, so its oldest rows are removed "
               "early from '%.*s#'; %.*s. Give the file more room, or leave topics out with "
               "statistics = no in a [topic] section",
               STR_ARG(owners_prefix(o->usage.largest->name)), STR_ARG(buf_str(&cause)));
        buf_fini(&cause);
        st->size_warning_at_ms = st->now.boot_ms + DAY_MS;
    }
    return true;
}
