/* ageing.c - closes the hours that have ended, and removes what is too old or has no room.
 *
 * Only time that has passed removes a row.  As in the log (store/retention/ages.h), that is the
 * time that CLOCK_BOOTTIME has counted, and the downtime between two synchronised clocks, once the
 * second one has run steadily for an hour.  Any other advance of the wall clock is in doubt
 * (doubt.h). Closing an hour loses nothing, so it simply follows the wall clock.
 *
 * Nor does a slip in the options remove a row: a lowered limit first waits for a day. */
#include "history/store/keeper.h"

#include "base/trace.h"

#define SETTLING_MS HOUR_MS            /* after a start, in which the clock may still be set */
#define DOWNTIME_MS_MAX (366 * DAY_MS) /* a wrong time server is more likely than a longer one */

enum {
    JUMP_MS        = 60000, /* a clock with smaller steps runs steadily */
    CLOSE_DELAY_MS = 15000, /* for deferred messages */
    STEPS_DAYS_MIN = 2,     /* the limit of the file's size spares these days of steps */
    LEVEL_PARTS    = 64,
    DROPPED_BYTES  = 4 << 20, /* of blocks in one call */
    WARNING_MS     = 86400000,
};

/* ---- the clock ---- */

static int64_t
read_wall_ms(const struct statistics *st)
{
    return time_max(1, time_min(st->now.wall.ms, FAR_MS / 2));
}

/* A machine without a clock of its own starts in 1970, or at the date of its disk image.  To follow
 * such a clock would put the years since then in doubt at each start. */
static bool
is_clock_unset(const struct statistics *st, int64_t step_ms, bool is_settling)
{
    if (step_ms > -JUMP_MS)
        return false;
    return read_wall_ms(st) < PLAUSIBLE_MS ||
           (is_settling && st->state.was_synced && !st->now.is_synced &&
            read_wall_ms(st) >= st->state.kept_from_ms);
}

/* Moves aged_ms and the doubts, and returns the running time since the last call. */
static int64_t
follow_clock(struct statistics *st)
{
    struct saved_state *state    = &st->state;
    bool                is_start = st->aged_at_ms == 0;
    if (is_start)
        st->aged_at_ms = st->began_at_ms = st->now.boot_ms;
    int64_t ran_ms      = (int64_t)(st->now.boot_ms - st->aged_at_ms);
    int64_t step_ms     = read_wall_ms(st) - state->aged_ms - ran_ms;
    bool    is_settling = (int64_t)(st->now.boot_ms - st->began_at_ms) < SETTLING_MS;
    st->aged_at_ms      = st->now.boot_ms;
    if (is_start && state->was_synced && step_ms > 0 && step_ms <= DOWNTIME_MS_MAX)
        st->downtime_ms = step_ms;
    else if (step_ms <= -JUMP_MS || step_ms >= JUMP_MS)
        st->downtime_ms = 0;
    if (is_clock_unset(st, step_ms, is_settling))
        step_ms = 0;
    else
        state->was_synced = st->now.is_synced;
    state->aged_ms += ran_ms + step_ms;
    if (step_ms <= -JUMP_MS ||
        step_ms >= JUMP_MS) /* the next start must not take it for downtime */
        st->change_count++;
    if (!is_settling) {
        step_ms -= st->now.is_synced ? st->downtime_ms : 0;
        st->downtime_ms = 0;
    }
    doubt_advance(&state->steps_doubt, ran_ms, step_ms, STEPS_KEPT_MS);
    doubt_advance(&state->hours_doubt, ran_ms, step_ms, state->keep_ms);
    doubt_advance(&state->blocks_doubt, ran_ms, step_ms, state->readings_ms);
    return ran_ms;
}

/* A clock that was ahead has closed the coming hours.  They open again unless tomorrow has rows,
 * which shows that the clock is behind instead. */
static void
reopen_hours(struct statistics *st)
{
    struct saved_state *state    = &st->state;
    int64_t             tomorrow = time_index(state->aged_ms, DAY_MS) + 1;
    if (state->closed_until_ms <= tomorrow * DAY_MS)
        return;
    rows_flush(st);
    if (rows_next_key(st, HOURS, tomorrow) == tomorrow)
        return;
    state->closed_until_ms = tomorrow * DAY_MS;
    state->steps_from_ms =
        time_min(state->steps_from_ms, time_floor(state->aged_ms - STEPS_KEPT_MS, HOUR_MS));
}

/* ---- the limits ---- */

static bool
follow_limit(int64_t *limit, int64_t wanted, bool is_due)
{
    bool rises = statistics_is_smaller((uint64_t)*limit, (uint64_t)wanted);
    if (rises || is_due)
        *limit = wanted;
    return rises;
}

/* Puts the settings into force: higher ones at once, and lower ones after the wait.  Returns true
 * if a limit of the rows has risen. */
static bool
follow_limits(struct statistics *st, int64_t ran_ms)
{
    struct saved_state            *state  = &st->state;
    const struct statistics_limits wanted = {(int64_t)st->settings.keep_ms,
                                             (int64_t)st->settings.bytes_max,
                                             (int64_t)st->settings.readings_ms};
    bool                           is_new = !statistics_limits_are_equal(state->wanted, wanted);
    st->change_count += is_new || state->wait_ms > 0;
    state->wanted  = wanted;
    state->wait_ms = is_new ? STATISTICS_LOWERING_MS : state->wait_ms - ran_ms;
    bool is_due    = state->wait_ms <= 0 || st->settings.shrinks_at_once;
    bool has_risen = follow_limit(&state->keep_ms, wanted.keep_ms, is_due);
    has_risen |= follow_limit(&state->bytes_max, wanted.bytes_max, is_due);
    int64_t blocks_from_ms = state->aged_ms - state->readings_ms;
    if (follow_limit(&state->readings_ms, wanted.readings_ms, is_due || state->readings_ms == 0))
        holes_add_older(st, blocks_from_ms);
    if (statistics_limits_are_equal(keeper_limits(st), wanted))
        state->wait_ms = 0;
    return has_risen;
}

/* The successor of a damaged file must not trust a clock or a lowered limit any sooner. */
static void
inherit_limits(struct saved_state *state, const struct saved_state *old)
{
    state->aged_ms      = old->aged_ms;
    state->was_synced   = old->was_synced;
    state->keep_ms      = old->keep_ms;
    state->bytes_max    = old->bytes_max;
    state->readings_ms  = old->readings_ms;
    state->wanted       = old->wanted;
    state->wait_ms      = old->wait_ms;
    state->steps_doubt  = old->steps_doubt;
    state->hours_doubt  = old->hours_doubt;
    state->blocks_doubt = old->blocks_doubt;
}

static void
begin_file(struct statistics *st)
{
    struct saved_state *state = &st->state;
    state->aged_ms            = read_wall_ms(st);
    state->closed_until_ms    = time_floor(state->aged_ms, HOUR_MS);
    state->kept_from_ms = state->steps_from_ms = -FAR_MS;
    state->keep_ms                             = (int64_t)st->settings.keep_ms;
    state->bytes_max                           = (int64_t)st->settings.bytes_max;
    if (st->damaged && st->damaged->last_state.aged_ms > 0)
        inherit_limits(state, &st->damaged->last_state);
}

/* The log or the peers may have the older readings that a raised option admits. */
static void
admit_older_rows(struct statistics *st, int64_t from_ms)
{
    const struct span times = {from_ms, st->state.kept_from_ms};
    if (span_is_empty(times))
        return;
    st->state.kept_from_ms = from_ms;
    keeper_widen_hole(st, times);
    holes_add_older(st, times.until);
}

void
ageing_advance(struct statistics *st)
{
    struct saved_state *state  = &st->state;
    bool                is_new = state->aged_ms == 0;
    if (is_new && st->settings.keep_ms == 0)
        return;
    if (is_new)
        begin_file(st);
    int64_t before_ms = state->aged_ms - state->hours_doubt.ms;
    int64_t ran_ms    = follow_clock(st);
    int64_t proven_ms = state->aged_ms - state->hours_doubt.ms;
    bool    has_risen = st->settings.keep_ms > 0 && follow_limits(st, ran_ms);
    int64_t from_ms   = time_floor(proven_ms - state->keep_ms, DAY_MS);
    reopen_hours(st);
    if (has_risen || proven_ms <= before_ms - JUMP_MS)
        admit_older_rows(st, from_ms);
    if (st->settings.keep_ms == 0)
        return;
    st->blocks_from_ms =
        time_floor(state->aged_ms - state->blocks_doubt.ms - state->readings_ms, DAY_MS);
    /* The steps of an hour have to stay until it is closed. */
    state->kept_from_ms  = time_max(state->kept_from_ms,
                                    time_min(from_ms, time_floor(state->closed_until_ms, DAY_MS)));
    state->steps_from_ms = time_max(
        time_max(state->steps_from_ms, state->kept_from_ms),
        time_min(time_floor(state->aged_ms - state->steps_doubt.ms - STEPS_KEPT_MS, HOUR_MS),
                 state->closed_until_ms));
    if (is_new)
        keeper_widen_hole(st, SPAN_ALL);
}

bool
ageing_is_overdue(const struct statistics *st, const struct sample *s)
{
    return time_max(s->ms, s->message_ms) <
           time_floor(st->state.aged_ms - st->state.readings_ms, DAY_MS);
}

/* ---- the work ---- */

static bool
close_next_hour(struct statistics *st)
{
    struct saved_state *state    = &st->state;
    int64_t             until_ms = time_floor(state->aged_ms - CLOSE_DELAY_MS, HOUR_MS);
    if (state->closed_until_ms >= until_ms)
        return false;
    buffer_flush(st);
    rows_flush(st);
    st->tidying.step = NO_KEY; /* begins a round */
    int64_t step     = rows_next_key(st, STEPS, state->closed_until_ms / STEP_MS);
    if (step >= until_ms / STEP_MS) {
        state->closed_until_ms = until_ms;
        st->change_count++; /* saves the running time of an idle broker */
        return true;
    }
    int64_t             hour = time_index(step, STEPS_AN_HOUR);
    struct kept_series *s;
    for (sqlite3_stmt *q = BIND(st, STEPS_SERIES, hour * STEPS_AN_HOUR, (hour + 1) * STEPS_AN_HOUR);
         keeper_next(st, q);)
        if ((s = catalog_by_id(st, sqlite3_column_int64(q, 0))))
            rows_sum_hour(st, s, hour);
    state->closed_until_ms = (hour + 1) * HOUR_MS;
    tidy_note_day(st, time_index(hour, HOURS_A_DAY));
    return true;
}

static bool
has_no_days_left(struct statistics *st, struct kept_series *s, void *ctx)
{
    (void)ctx;
    return series_days(s).until <= st->state.kept_from_ms;
}

static bool
remove_old_rows(struct statistics *st)
{
    int64_t step = rows_next_key(st, STEPS, INT64_MIN), day = rows_next_key(st, HOURS, INT64_MIN);
    int64_t first_step = st->state.steps_from_ms / STEP_MS,
            first_day  = st->state.kept_from_ms / DAY_MS;
    if (step >= first_step && day >= first_day)
        return false;
    rows_flush(st);
    if (step < first_step) {
        keeper_change(st, BIND(st, STEPS_DROP, step, time_min(step + STEPS_AN_HOUR, first_step)));
    } else {
        keeper_change(st, BIND(st, PURGED_DROP, (day + 1) * HOURS_A_DAY));
        keeper_change(st, BIND(st, DAY_DROP, day));
    }
    st->change_count += (uint64_t)sqlite3_changes(st->db);
    if (step < first_step || rows_next_key(st, HOURS, day) < first_day)
        return true;
    keeper_change(st, BIND(st, OLD_ENDS_DROP, st->state.kept_from_ms));
    buffer_flush(st); /* a series gets its days only with its rows */
    catalog_remove(st, has_no_days_left, NULL);
    return true;
}

static int64_t
find_blocks_limit(const struct statistics *st)
{
    int64_t half = (int64_t)(st->settings.disk_bytes / 2);
    return statistics_is_smaller((uint64_t)half, (uint64_t)st->state.bytes_max)
               ? half
               : st->state.bytes_max;
}

/* The largest topic pays, so that a flood cannot push out the years of the others.  It takes the
 * same from all that are nearly as large, or each block would cost a search through all topics. */
bool
ageing_limit_blocks(struct statistics *st)
{
    const struct kept_topic *largest = NULL;
    int64_t                  limit = find_blocks_limit(st), before = st->block_bytes;
    if (limit == 0 || before <= 0 || st->file_bytes <= limit)
        return false;
    buffer_flush(st);
    keeper_measure(st);
    TOPICS_EACH (t, st)
        largest = !largest || t->block_bytes > largest->block_bytes ? t : largest;
    if (!largest || st->file_bytes <= limit)
        return false;
    if (st->now.boot_ms >= st->blocks_warning_at_ms) {
        tracef(TRACE_WARN,
               "statistics: the file has reached %s, so the largest topics lose their oldest "
               "single readings early, "
               "beginning with '%.*s'. Their sums stay. Give the file more room, or leave topics "
               "out with statistics = no in a [topic] section",
               limit == st->state.bytes_max ? "statistics-bytes" : "half of its file system",
               STR_ARG(largest->name));
        st->blocks_warning_at_ms = st->now.boot_ms + WARNING_MS;
    }
    int64_t level = largest->block_bytes - largest->block_bytes / LEVEL_PARTS - 1;
    int64_t goal  = st->block_bytes - time_min(st->file_bytes - limit, DROPPED_BYTES);
    TOPICS_EACH (t, st)
        while (t->block_bytes > level && st->block_bytes > goal &&
               blocks_drop_oldest(st, t, time_min(t->block_bytes - level, st->block_bytes - goal)))
            st->state.cut_until_ms =
                time_max(st->state.cut_until_ms, (t->first_block_day + 1) * DAY_MS);
    keeper_measure(st);
    st->forecast_hour = 0; /* a flood may have begun within this hour */
    if (st->file_bytes <= limit || st->block_bytes <= 0)
        ageing_forecast(st);
    return true;
}

/* Assumes that each day brings as much as the last one that has readings. */
void
ageing_forecast(struct statistics *st)
{
    int64_t hour = time_index(st->state.aged_ms, HOUR_MS), day = time_index(hour, HOURS_A_DAY);
    if (hour == st->forecast_hour && st->day_bytes > 0)
        return;
    day = time_max(-FAR_MS / DAY_MS, keeper_number(st, BIND(st, BLOCKS_LAST_DAY, day), day));
    st->day_bytes     = time_max(keeper_number(st, BIND(st, DAY_BYTES, day - 1), 0),
                                 keeper_number(st, BIND(st, DAY_BYTES, day), 0));
    st->forecast_hour = hour;
}

static int64_t
estimate_day_of_rows(const struct statistics *st)
{
    return (int64_t)st->fields.count * HOURS_A_DAY * ROW_BYTES;
}

/* Returns for how many days the file can go on growing. */
static int64_t
count_days_of_growth(const struct statistics *st)
{
    int64_t limit = find_blocks_limit(st), growth = st->day_bytes + estimate_day_of_rows(st);
    int64_t room = limit > 0 ? time_max(0, limit - st->file_bytes) : FAR_MS;
    if (st->settings.spare_bytes > 0)
        room = time_min(room, (int64_t)st->settings.spare_bytes);
    return room / time_max(1, growth);
}

static int64_t
count_wanted_days(const struct statistics *st)
{
    return time_min(st->state.readings_ms, st->state.keep_ms) / DAY_MS;
}

/* Old rows go a day at a time, so a file that has been full keeps a little room. */
bool
ageing_has_no_room(const struct statistics *st)
{
    int64_t limit    = find_blocks_limit(st);
    bool    was_full = st->blocks_warning_at_ms > 0 || st->size_warning_at_ms > 0;
    return limit > 0 && st->row_bytes + (was_full ? estimate_day_of_rows(st) : 0) >= limit;
}

uint64_t
ageing_readings_days(const struct statistics *st)
{
    int64_t held_days = st->day_bytes > 0 ? st->block_bytes / st->day_bytes : 0;
    return ageing_has_no_room(st)
               ? 0
               : (uint64_t)time_min(count_wanted_days(st), held_days + count_days_of_growth(st));
}

enum readings_room
ageing_find_room(const struct statistics *st)
{
    if (ageing_has_no_room(st))
        return ROOM_NONE;
    bool is_short =
        count_days_of_growth(st) == 0 && (int64_t)ageing_readings_days(st) < count_wanted_days(st);
    return is_short ? ROOM_SHORT : ROOM_ENOUGH;
}

/* Rows go only when no block is left.  The oldest steps go first, because their hours remain. */
static bool
keep_size(struct statistics *st)
{
    struct saved_state *state = &st->state;
    if (st->block_bytes > 0 || state->bytes_max == 0 || st->file_bytes <= state->bytes_max)
        return false;
    int64_t spared_ms = time_floor(state->closed_until_ms, DAY_MS) - (STEPS_DAYS_MIN - 1) * DAY_MS;
    int64_t step = rows_next_key(st, STEPS, INT64_MIN), day = rows_next_key(st, HOURS, INT64_MIN);
    if (step >= spared_ms / STEP_MS && day >= spared_ms / DAY_MS)
        return false;
    keeper_commit(st); /* measures the file */
    if (st->file_bytes <= state->bytes_max)
        return false;
    if (step < spared_ms / STEP_MS)
        state->steps_from_ms = time_floor(step * STEP_MS, DAY_MS) + DAY_MS;
    else
        state->kept_from_ms = (day + 1) * DAY_MS;
    state->steps_from_ms = time_max(state->steps_from_ms, state->kept_from_ms);
    if (st->now.boot_ms >= st->size_warning_at_ms) {
        struct buf cause = {0};
        catalog_name_largest(st, &cause);
        tracef(TRACE_WARN,
               "statistics: the file has reached statistics-bytes, so its oldest rows are removed "
               "early; "
               "%.*s. Raise that option, or leave topics out with statistics = no in a [topic] "
               "section",
               STR_ARG(buf_str(&cause)));
        buf_fini(&cause);
        st->size_warning_at_ms = st->now.boot_ms + WARNING_MS;
    }
    return true;
}

bool
ageing_work(struct statistics *st)
{
    return close_next_hour(st) || tidy_remove(st) || remove_old_rows(st) || keep_size(st);
}
