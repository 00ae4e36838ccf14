/* forecast.c - says for how long the file will keep single readings.
 *
 * Each topic is assumed to add as much each day as on its last one, until its blocks, steps and
 * hours have each reached their duration.  On the day on which that fills the file, some owner has
 * to pay (room.c).  The forecast is the number of days for which this owner then has readings. */
#include "history/store/keeper.h"

#include "base/mem.h"

#include <math.h>
#include <stdio.h>

enum {
    EMPTY_FILE_BYTES = 80 << 10,
    PAGE_ROOM_BYTES  = 4096,
    /* A block has a head and an entry for each field, however few its samples are. */
    BLOCK_HEAD_BYTES = 45,
    FIELD_HEAD_BYTES = 12,
    RATE_MS_MIN      = 60000, /* shorter times are a burst, and show no rate */
    BULK_RATE_MS_MIN = 5000,  /* the writers of a bulk are regular */
    PROBED_SERIES    = 300,   /* of each owner */
    PROBED_TOPICS    = 100,   /* likewise, for the size that waiting samples will have in a block */
    CHANGE_PARTS     = 8,     /* a size has changed when it differs by one such part */
};
#define BULK_SLACK 0.25 /* the heads of a bulk's blocks, and the unused rest of their pages */
#define ROW_SLACK 1.12  /* SQLite leaves a ninth of each page of rows unused */

/* ---- rates ---- */

struct block_sum {
    double      bytes;      /* without the heads, of which merging leaves only one */
    double      full_bytes; /* of the blocks that are not merged any more */
    struct span times;
};

static struct block_sum
sum_blocks(struct statistics *st, const struct kept_topic *t, int64_t day, int64_t head_bytes)
{
    struct block_sum sum = {0};
    if (t->block_bytes <= 0 || !span_has(series_days(&t->messages), day * DAY_MS))
        return sum;
    for (sqlite3_stmt *q = BIND(st, BLOCKS_SUM, day, t->messages.id, head_bytes, STAGE_FULL);
         keeper_next(st, q);)
        sum = (struct block_sum){fmax(0, sqlite3_column_double(q, 0)),
                                 sqlite3_column_double(q, 1),
                                 {sqlite3_column_int64(q, 2), sqlite3_column_int64(q, 3)}};
    sum.times = span_common(sum.times, span_around(day * DAY_MS, DAY_MS));
    return sum;
}

static int64_t
count_rows(struct span times, enum row_table table)
{
    return time_index(times.until - 1, row_ms(table)) - time_index(times.from, row_ms(table)) + 1;
}

/* Adds the daily rows of `weight` such series.  The probed steps lie in different hours and at
 * different minutes.  Until an hour has ended, they also stand for the hours. */
static void
probe_rows(struct statistics *st, const struct kept_series *s, struct span times, double weight)
{
    const struct span kept   = {time_max(times.from, topic_steps_from(st, s->topic)), times.until};
    const struct span closed = {times.from, time_min(times.until, st->state.closed_until_ms)};
    const int64_t     step_count = count_rows(kept, STEPS);
    const int64_t     cycle =
        step_count - (step_count > STEPS_AN_HOUR ? step_count % STEPS_AN_HOUR : 0);
    const int64_t probe_count = time_min(cycle, HOURS_A_DAY);
    double        step_bytes = 0, hour_bytes = 0;
    for (int64_t i = 0; i < probe_count; i++) {
        const int64_t step     = time_index(kept.from, STEP_MS) + i * (STEPS_AN_HOUR + 1) % cycle;
        const struct summary v = rows_get(st, STEPS, s, step);
        if (v.count > 0)
            step_bytes += rows_weigh(STEPS, v.max, v.sum, 0) / (double)probe_count;
        if (v.count > 0 && span_is_empty(closed))
            hour_bytes = rows_weigh(HOURS, v.max, v.sum, 1);
    }
    for (sqlite3_stmt *q = BIND(st, DAY_SIZES, time_index(times.from, DAY_MS), s->id);
         !span_is_empty(closed) && keeper_next(st, q);)
        hour_bytes += rows_weigh_columns(HOURS, q) / (double)count_rows(closed, HOURS);
    s->topic->day_bytes[STEPS] += weight * ROW_SLACK * HOURS_A_DAY * STEPS_AN_HOUR * step_bytes;
    s->topic->day_bytes[HOURS] += weight * ROW_SLACK * HOURS_A_DAY * hour_bytes;
}

/* Chooses one of `stride` ids, without following any pattern in the order of the topics. */
static bool
is_probed(int64_t id, uint32_t stride)
{
    return (uint64_t)id * UINT64_C(0x9e3779b97f4a7c15) <= UINT64_MAX / stride;
}

/* Adds the daily rows of `weight` such topics, and returns the bytes that the waiting samples will
 * add to a block after the first one.  The last sample stands for the rows. */
static size_t
probe_buffer(struct statistics *st, struct kept_topic *t, double day_samples, double weight)
{
    struct samples list  = {0};
    struct buf     block = {0};
    buffer_read(st, t, (struct field_choice){0}, &list);
    samples_sort(&list);
    const struct sample *last = &list.at[list.count - 1];
    for (enum row_table table = 0; table < ROW_TABLES; table++) {
        const double day_rows = fmin(day_samples, (double)DAY_MS / (double)row_ms(table));
        for (const struct reading *r = last->reading; r < last->reading + last->count; r++)
            if (reading_is_number(r))
                t->day_bytes[table] +=
                    weight * ROW_SLACK * day_rows *
                    rows_weigh(table, reading_number(r),
                               reading_number(r) * round(day_samples / day_rows), 1);
    }
    (void)block_encode(st->coder, list.at, 1, &block);
    const size_t head_bytes = block.n;
    buf_reset(&block);
    (void)block_encode(st->coder, list.at, list.count, &block);
    const size_t bytes = block.n > head_bytes ? block.n - head_bytes : 0;
    samples_fini(&list);
    buf_fini(&block);
    return bytes;
}

/* The sizes of the waiting samples that were probed so far. */
struct packing {
    double buffer_bytes, block_bytes;
};

/* A bulk has no blocks for half an hour, and packing all of it would take seconds.  So a few topics
 * show by how much its bytes will shrink. */
static void
measure_buffer(struct statistics *st, struct kept_topic *t, struct packing *packing)
{
    const struct waiting *w      = t->waiting;
    const double          days   = (double)(w->times.until - w->times.from) / DAY_MS;
    const uint32_t        stride = 1 + t->owner->count[OWNED_TOPICS] / PROBED_TOPICS;
    const uint32_t        weight = is_probed(t->messages.id, stride) ? stride : 0;
    t->day_bytes[STEPS]          = 0;
    if (weight > 0 || packing->buffer_bytes == 0) {
        packing->block_bytes += (double)probe_buffer(st, t, (w->sample_count - 1) / days, weight);
        packing->buffer_bytes += (double)w->packed.n;
    }
    t->day_block_bytes =
        ROW_BYTES + (double)w->packed.n / days * packing->block_bytes / packing->buffer_bytes;
}

/* Returns true if all the topic's readings of the day have arrived since yesterday. */
static bool
is_backfilled(struct statistics *st, const struct kept_topic *t, int64_t day)
{
    int64_t yesterday = time_index(st->state.aged_ms, DAY_MS) - 1;
    return t->block_bytes > 0 &&
           keeper_number(st, BIND(st, BLOCKS_DUE, day, t->messages.id, yesterday), NO_KEY) ==
               NO_KEY;
}

/* The day before the last one is the better measure, because it is complete.  A new topic is
 * assumed to write in every step until it shows otherwise, so that early forecasts err low. */
static void
measure_topic(struct statistics *st, struct kept_topic *t, int64_t day, struct packing *packing)
{
    int64_t head_bytes = BLOCK_HEAD_BYTES;
    t->day_block_bytes = t->day_bytes[STEPS] = t->day_bytes[HOURS] = 0;
    int64_t last_day                                               = t->messages.last_day;
    if (t->block_bytes == 0 && t->messages.first_day >= day && (t->waiting || last_day < day))
        t->day_bytes[STEPS] = (t->field_count + 1.0) * HOURS_A_DAY * STEPS_AN_HOUR * ROW_BYTES / 2;
    if (last_day < day - 1 && !is_backfilled(st, t, last_day))
        return;
    day = last_day < day - 1 ? last_day : day;
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        head_bytes += FIELD_HEAD_BYTES + (int64_t)s->field.n;
    const struct block_sum last   = sum_blocks(st, t, day, head_bytes),
                           before = sum_blocks(st, t, day - 1, head_bytes);
    const bool is_young =
        last.times.until - last.times.from > before.times.until - before.times.from;
    struct block_sum sum      = is_young ? last : before;
    const int64_t    block_ms = span_is_empty(sum.times) ? 0 : sum.times.until - sum.times.from;
    if (buffer_has_bulk(st) && t->rule.omits_lines && t->waiting && block_ms < HOUR_MS &&
        t->waiting->times.until - t->waiting->times.from > time_max(block_ms, BULK_RATE_MS_MIN)) {
        measure_buffer(st, t, packing);
        return;
    }
    if (span_is_empty(sum.times))
        sum.times = span_around((day - 1) * DAY_MS, DAY_MS);
    const struct span whole    = span_around(sum.times.from, DAY_MS);
    bool              has_rate = sum.times.until - sum.times.from >= RATE_MS_MIN;
    if (!has_rate && st->state.aged_ms - sum.times.from <= HOUR_MS) {
        sum.times = span_around(sum.times.from, STEP_MS);
        has_rate  = true;
    }
    if (!has_rate || time_max(t->messages.first_day, t->first_block_day) * DAY_MS < whole.from)
        sum.times.from = whole.from;
    int64_t written_ms = time_min(st->state.aged_ms, t->waiting ? t->waiting->times.from : FAR_MS);
    sum.times.until =
        time_max(sum.times.until, time_min(whole.until, has_rate ? written_ms : FAR_MS));
    if (t->rule.omits_lines && t->owner->count[OWNED_TOPICS] >= BULK_TOPICS_MIN)
        sum.bytes += BULK_SLACK * sum.full_bytes;
    double days        = (double)(sum.times.until - sum.times.from) / DAY_MS;
    t->day_block_bytes = fmax(sum.bytes / days, last.full_bytes) + (double)head_bytes + ROW_BYTES;
    uint32_t stride    = 1 + t->owner->count[OWNED_SERIES] / PROBED_SERIES;
    SERIES_EACH (s, t)
        if (is_probed(s->id, stride))
            probe_rows(st, s, sum.times, stride);
}

/* Returns the room that a day's block takes.  Only a block that exceeds a page is split. */
static double
round_to_pages(double bytes)
{
    return bytes > PAGE_ROOM_BYTES ? bytes + PAGE_ROOM_BYTES / 4.0
                                   : PAGE_ROOM_BYTES / floor(PAGE_ROOM_BYTES / bytes);
}

/* ---- the future ---- */

/* Each table of rows, and then the blocks, grow at a daily rate for a number of days. */
struct growth {
    double day_bytes[ROW_TABLES + 1], days[ROW_TABLES + 1];
};

/* Returns on how many of the coming days data grow that begin at `from_ms` and last `keep_ms`. */
static double
count_growing_days(const struct statistics *st, int64_t from_ms, int64_t keep_ms)
{
    return (double)time_max(0, from_ms + keep_ms - st->state.aged_ms) / DAY_MS;
}

static int64_t
find_readings_ms(const struct statistics *st, const struct kept_topic *t)
{
    return time_min(lower_limit(st->state.keep_ms, t->rule.keep_ms),
                    lower_limit(st->state.readings_ms, t->rule.readings_ms));
}

/* Blocks and hours go a day at a time, so they last up to a day longer than their duration. */
static struct growth
find_growth(const struct statistics *st, const struct kept_topic *t)
{
    int64_t       keep_ms = lower_limit(st->state.keep_ms, t->rule.keep_ms) + DAY_MS;
    int64_t       from_ms = time_max(series_days(&t->messages).from, st->state.kept_from_ms);
    struct growth g = {.day_bytes = {[STEPS] = t->day_bytes[STEPS], [HOURS] = t->day_bytes[HOURS]}};
    g.days[HOURS]   = count_growing_days(st, from_ms, keep_ms);
    g.days[STEPS]   = count_growing_days(st, time_max(from_ms, topic_steps_from(st, t)),
                                         time_min(keep_ms, STEPS_KEPT_MS));
    if (t->day_block_bytes > 0) {
        g.day_bytes[ROW_TABLES] = round_to_pages(t->day_block_bytes);
        g.days[ROW_TABLES]      = fmax(0, (double)find_readings_ms(st, t) / DAY_MS + 1 -
                                              (double)t->block_bytes / t->day_block_bytes);
    }
    return g;
}

/* Returns the bytes that `count` topics add in these days. */
static double
sum_growth(const struct growth *topics, size_t count, double days)
{
    double bytes = 0;
    for (const struct growth *g = topics; g < topics + count; g++)
        for (int i = 0; i <= ROW_TABLES; i++)
            bytes += g->day_bytes[i] * (days < g->days[i] ? days : g->days[i]);
    return bytes;
}

/* Lowers *high to just after the day on which the file has grown by `free_bytes`, and returns a day
 * just before that.  Returns 0 if it grows less.  The search works on an array, because each walk
 * through thousands of topics would miss the processor's cache. */
static double
find_last_free_day(const struct statistics *st, double free_bytes, double *high)
{
    struct growth *topics = mem_new((st->topics.count + 1) * sizeof *topics);
    size_t         count  = 0;
    double         low    = 0;
    TOPICS_EACH (t, st)
        topics[count++] = find_growth(st, t);
    for (bool fills = sum_growth(topics, count, *high) > free_bytes;
         fills && *high - low > (1 + low) / 64;) {
        double middle = (low + *high) / 2;
        if (sum_growth(topics, count, middle) > free_bytes)
            *high = middle;
        else
            low = middle;
    }
    mem_free(topics);
    return low;
}

/* Sets the usage of all owners to that after these days. */
static void
project_usage(struct statistics *st, double days)
{
    room_sum_usage(st);
    TOPICS_EACH (t, st) {
        struct usage       *u = &t->owner->usage;
        const struct growth g = find_growth(st, t);
        u->bytes += sum_growth(&g, 1, days);
        u->readings_ms     = time_max(u->readings_ms, find_readings_ms(st, t));
        u->day_block_bytes = fmax(u->day_block_bytes, t->day_block_bytes);
        u->day_hour_bytes += t->day_bytes[HOURS];
    }
}

/* An owner is full if it exceeds its share even without its blocks and old steps.  Hours go a day
 * at a time, so an owner that has lost some keeps a little room. */
static void
find_full_owners(struct statistics *st, double room)
{
    project_usage(st, 0);
    room_divide(st, room);
    OWNERS_EACH (o, st) {
        const struct usage *u      = &o->usage;
        double              excess = u->bytes - (double)u->block_bytes - u->allowed_bytes;
        if (o->from_ms[HOURS] > st->state.kept_from_ms)
            excess += u->day_hour_bytes > 0 ? 2 * u->day_hour_bytes : u->bytes / CHANGE_PARTS;
        if (excess >= 0 && room_has_old_steps(st, o)) {
            double days = (double)(st->state.closed_until_ms - o->from_ms[STEPS]) / DAY_MS;
            excess -= ROW_SLACK * (double)o->row_bytes[STEPS] * (1 - 1 / days);
        }
        o->has_no_room = u->largest && excess >= 0;
    }
}

/* The hours of 50,000 series grow by 100 MB a day, and no share of the file system removes them.
 * So a database has to stop growing while a quarter is left for the house and its log.
 *
 * Other files may fill the disk much sooner.  They may also go again, so that erases nothing.  It
 * stops only packed points, because writers with messages have to work as they did with 0.4.0. */
static void
find_owners_that_fill_disk(struct statistics *st)
{
    const int64_t limit = (int64_t)(st->settings.disk_bytes / 4 * 3);
    room_divide(st, (double)limit);
    OWNERS_EACH (o, st)
        o->fills_disk = limit > 0 && st->file_bytes > limit && o->has_no_room &&
                        o->usage.bytes > o->usage.allowed_bytes;
    const int64_t spare_bytes = st->forecast.spare_bytes;
    room_divide(st, 0.75 * (double)(st->file_bytes + spare_bytes));
    OWNERS_EACH (o, st)
        o->fills_free_space = spare_bytes > 0 && o->usage.bytes > o->usage.allowed_bytes;
}

/* The owner with the fewest days of readings decides the forecast.  Its topics are cut to the
 * same size, so the fastest one has the fewest days. */
static void
judge_owner(struct statistics *st, const struct owner *o, double growing_days)
{
    const struct usage *u    = &o->usage;
    struct forecast    *f    = &st->forecast;
    double              days = fmax(0, (double)st->state.aged_ms / DAY_MS - (double)u->first_day);
    days               = fmin(days, (double)u->largest->block_bytes / fmax(1, u->day_block_bytes));
    double wanted_days = (double)u->readings_ms / DAY_MS;
    days               = o->has_no_room ? 0 : fmin(round(days + growing_days), floor(wanted_days));
    if (f->room == ROOM_NONE || (!o->has_no_room && days >= (double)f->days))
        return;
    f->days                 = (uint64_t)days;
    f->room                 = o->has_no_room                                  ? ROOM_NONE
                              : growing_days < 1 && days < floor(wanted_days) ? ROOM_SHORT
                                                                              : f->room;
    const struct str prefix = owners_prefix(u->largest->name);
    if (st->owners.house.next && prefix.n + 1 < sizeof f->topics)
        snprintf(f->topics, sizeof f->topics, "%.*s#", STR_ARG(prefix));
}

static void
predict(struct statistics *st)
{
    struct forecast *f     = &st->forecast;
    const int64_t    limit = f->limit > 0 ? f->limit : FAR_MS;
    const double     room =
        (double)(st->file_bytes + lower_limit(limit - st->file_bytes, f->spare_bytes));
    find_full_owners(st, (double)limit);
    find_owners_that_fill_disk(st);
    int64_t longest_ms = st->first_topic ? 0 : time_min(st->state.readings_ms, st->state.keep_ms);
    OWNERS_EACH (o, st)
        longest_ms = time_max(longest_ms, o->usage.readings_ms);
    f->room      = forecast_has_no_room(st, NULL) ? ROOM_NONE : ROOM_ENOUGH;
    f->days      = f->room == ROOM_NONE ? 0 : (uint64_t)(longest_ms / DAY_MS);
    f->topics[0] = '\0';
    double high  = (double)st->file_bytes > room ? 0 : (double)longest_ms / DAY_MS;
    double low   = find_last_free_day(st, room - (double)st->file_bytes, &high);
    project_usage(st, high);
    room_divide(st, room);
    OWNERS_EACH (o, st)
        if (o->usage.largest && (o->has_no_room || o->usage.bytes > o->usage.allowed_bytes))
            judge_owner(st, o, low);
    TOPICS_EACH (t, st)
        if (t->rule.omits_lines && t->owner->fills_free_space)
            f->room = ROOM_CROWDED;
}

static bool
has_changed(int64_t before, int64_t now)
{
    return time_max(now - before, before - now) > before / CHANGE_PARTS;
}

void
forecast_update(struct statistics *st)
{
    struct forecast *f = &st->forecast;
    int64_t hour = time_index(time_min(st->state.closed_until_ms, st->state.aged_ms), HOUR_MS);
    int64_t bytes =
        st->block_bytes + (int64_t)(st->topics.count + st->fields.count) * FIELD_HEAD_BYTES;
    bytes += buffer_has_bulk(st) ? (int64_t)st->buffer_bytes : 0;
    if (hour != f->hour || bytes > f->block_bytes + f->block_bytes / CHANGE_PARTS ||
        has_changed(f->file_bytes, st->file_bytes)) {
        keeper_measure(st);
        int64_t day = 1 - FAR_MS / DAY_MS;
        TOPICS_EACH (t, st)
            day = time_max(day, time_min(t->messages.last_day, time_index(hour, HOURS_A_DAY)));
        struct packing packing = {0};
        TOPICS_EACH (t, st)
            measure_topic(st, t, day, &packing);
        f->hour        = hour;
        f->block_bytes = bytes;
    } else if (f->file_bytes == st->file_bytes && f->limit == room_limit_bytes(st) &&
               !has_changed(f->spare_bytes, (int64_t)st->settings.spare_bytes)) {
        return;
    }
    f->file_bytes  = st->file_bytes;
    f->limit       = room_limit_bytes(st);
    f->spare_bytes = (int64_t)st->settings.spare_bytes;
    predict(st);
}

bool
forecast_has_no_room(const struct statistics *st, const struct kept_topic *t)
{
    int64_t limit = room_limit_bytes(st);
    return limit > 0 && (limit <= EMPTY_FILE_BYTES || (t && t->owner->has_no_room));
}
