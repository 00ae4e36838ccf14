/* ageing.c - closes the hours that have ended, and removes what is too old.
 *
 * Only time that has passed removes a row.  As in the log (store/retention/ages.h), that is the
 * time that CLOCK_BOOTTIME has counted, and the downtime between two synchronised clocks, once the
 * second one has run steadily for an hour.  Any other advance of the wall clock is in doubt
 * (doubt.h). Closing an hour loses nothing, so it simply follows the wall clock.
 *
 * Nor does a slip in the options remove a row: a lowered limit first waits for a day. */
#include "history/store/keeper.h"

#define SETTLING_MS HOUR_MS            /* after a start, in which the clock may still be set */
#define DOWNTIME_MS_MAX (366 * DAY_MS) /* a wrong time server is more likely than a longer one */

enum {
    JUMP_MS        = 60000, /* a clock with smaller steps runs steadily */
    CLOSE_DELAY_MS = 15000, /* for deferred messages */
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
    doubt_advance(&state->sections_doubt, ran_ms, step_ms,
                  time_max(st->settings.rules->longest_ms, STEPS_KEPT_MS));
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
    OWNERS_EACH (o, st)
        for (int table = 0; table < ROW_TABLES; table++)
            o->from_ms[table] = time_min(o->from_ms[table], (tomorrow - 2) * DAY_MS);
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

/* The file remembers only a hash of the sections' durations, so it cannot tell which have risen.
 * After any change, none of them removes anything during the wait. */
static void
follow_durations(struct statistics *st, bool is_due)
{
    struct saved_state *state = &st->state;
    if (state->durations == state->wanted.durations || (!is_due && state->wanted.durations != 0))
        return;
    if (state->durations != 0) {
        keeper_widen_hole(st, SPAN_ALL);
        holes_add_older(st, state->aged_ms);
    }
    state->durations = state->wanted.durations;
    trim_begin(st);
}

/* Puts the settings into force: higher ones at once, and lower ones after the wait.  Returns true
 * if a limit of the rows has risen. */
static bool
follow_limits(struct statistics *st, int64_t ran_ms)
{
    struct saved_state            *state  = &st->state;
    const struct statistics_limits wanted = {
        (int64_t)st->settings.keep_ms, (int64_t)st->settings.bytes_max,
        (int64_t)st->settings.readings_ms, st->settings.rules->durations};
    const struct statistics_limits before = keeper_limits(st);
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
    follow_durations(st, is_due);
    if (!statistics_limits_are_equal(keeper_limits(st), before))
        st->forecast.hour = 0;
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

    state->durations      = old->durations;
    state->sections_doubt = old->sections_doubt;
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
    state->durations                           = st->settings.rules->durations;
    if (st->damaged && st->damaged->last_state.aged_ms > 0)
        inherit_limits(state, &st->damaged->last_state);
}

/* The log or the peers may have the older readings that a raised option admits. */
static void
admit_older_rows(struct statistics *st, int64_t from_ms)
{
    struct span times = {from_ms, st->state.kept_from_ms};
    OWNERS_EACH (o, st) {
        times.until       = time_max(times.until, o->from_ms[HOURS]);
        o->from_ms[HOURS] = -FAR_MS;
    }
    if (span_is_empty(times))
        return;
    st->state.kept_from_ms = time_min(st->state.kept_from_ms, from_ms);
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
ageing_is_overdue(const struct statistics *st, const struct kept_topic *t, const struct sample *s)
{
    int64_t readings_ms = lower_limit(st->state.readings_ms, t->rule.readings_ms);
    return time_max(s->ms, s->message_ms) < time_floor(st->state.aged_ms - readings_ms, DAY_MS);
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
    trim_begin(st);
    st->tidying.step = NO_KEY; /* begins a round */
    int64_t step     = rows_next_key(st, STEPS, state->closed_until_ms / STEP_MS);
    if (step >= until_ms / STEP_MS) {
        state->closed_until_ms = until_ms;
        st->change_count++; /* saves the running time of an idle broker */
        return true;
    }
    int64_t hour = time_index(step, STEPS_AN_HOUR);
    rows_close_hour(st, hour);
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

bool
ageing_work(struct statistics *st)
{
    return close_next_hour(st) || tidy_remove(st) || remove_old_rows(st) || trim_work(st) ||
           room_drop_hours(st);
}
