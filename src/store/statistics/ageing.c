/* ageing.c - closes the hours that have ended, and removes the rows that are too old.
 *
 * A clock that jumps to 2099 must not erase ten years.  So ages count from `aged_ms`, which follows
 * the wall clock at no more than four times the speed of real time, unless the kernel vouches for
 * that clock.  It goes back only for such a clock. */
#include "store/statistics/keeper.h"

#include "base/trace.h"

#define PLAUSIBLE_MS INT64_C(1000000000000) /* an earlier time shows that no clock was set */

enum {
    CATCH_UP_FACTOR = 4,
    CLOSE_DELAY_MS  = 15000, /* for deferred messages */
    STEPS_DAYS_MIN  = 2,     /* the limit of the file's size spares these days of steps */
    WARNING_MS      = 86400000,
};

static void
begin_file(struct statistics *st)
{
    struct saved_state *state = &st->state;
    state->closed_until_ms    = time_floor(state->aged_ms, HOUR_MS);
    state->kept_from_ms = state->steps_from_ms = -FAR_MS;
    state->keep_ms                             = (int64_t)st->settings.keep_ms;
    state->bytes_max                           = (int64_t)st->settings.bytes_max;
}

/* The log or the peers may have the older readings that a raised option admits. */
static void
admit_older_rows(struct statistics *st, int64_t from_ms)
{
    const struct span times = {from_ms, st->state.kept_from_ms};
    if (span_is_empty(times))
        return;
    st->state.kept_from_ms = from_ms;
    st->state.seeks_topics = 1;
    TOPICS_EACH (t, st)
        repair_mark(st, t, times, false);
    keeper_widen_hole(st, times);
    repair_restart(st);
}

void
ageing_advance(struct statistics *st)
{
    struct saved_state               *state    = &st->state;
    const struct statistics_settings *settings = &st->settings;
    int64_t                           wall_ms  = time_max(1, time_min(st->now.wall.ms, FAR_MS / 2));
    int64_t elapsed_ms = st->aged_at_ms > 0 ? (int64_t)(st->now.boot_ms - st->aged_at_ms) : 0;
    bool    is_new     = state->aged_ms == 0;
    st->aged_at_ms     = st->now.boot_ms;
    if (settings->keep_ms == 0)
        return;
    if (!st->now.is_synced && state->aged_ms >= PLAUSIBLE_MS)
        wall_ms = time_min(wall_ms, state->aged_ms + CATCH_UP_FACTOR * elapsed_ms);
    state->aged_ms = time_max(state->aged_ms, wall_ms);
    bool goes_back = st->now.is_synced && wall_ms < state->aged_ms - DAY_MS;
    if (is_new) {
        begin_file(st);
    } else if (goes_back) {
        rows_flush(st);
        state->aged_ms         = wall_ms;
        state->closed_until_ms = time_min(state->closed_until_ms, time_floor(wall_ms, HOUR_MS));
        state->steps_from_ms   = time_min(state->steps_from_ms, state->closed_until_ms);
    }
    int64_t from_ms = time_floor(state->aged_ms - (int64_t)settings->keep_ms, DAY_MS);
    if (goes_back || (int64_t)settings->keep_ms > state->keep_ms ||
        settings->bytes_max - 1 > (uint64_t)state->bytes_max - 1)
        admit_older_rows(st, from_ms);
    state->keep_ms   = (int64_t)settings->keep_ms;
    state->bytes_max = (int64_t)settings->bytes_max;
    /* The steps of an hour have to stay until it is closed. */
    state->kept_from_ms  = time_max(state->kept_from_ms,
                                    time_min(from_ms, time_floor(state->closed_until_ms, DAY_MS)));
    state->steps_from_ms = time_max(
        time_max(state->steps_from_ms, state->kept_from_ms),
        time_min(time_floor(state->aged_ms - STEPS_KEPT_MS, HOUR_MS), state->closed_until_ms));
    if (is_new)
        keeper_widen_hole(st, (struct span){-FAR_MS, state->aged_ms + READING_LATE_MS});
}

static bool
close_next_hour(struct statistics *st)
{
    struct saved_state *state    = &st->state;
    int64_t             until_ms = time_floor(state->aged_ms - CLOSE_DELAY_MS, HOUR_MS);
    if (state->closed_until_ms >= until_ms)
        return false;
    rows_flush(st);
    int64_t step = rows_next_key(st, STEPS, state->closed_until_ms / STEP_MS);
    if (step >= until_ms / STEP_MS) {
        state->closed_until_ms = until_ms;
        return true;
    }
    int64_t             hour = time_index(step, STEPS_AN_HOUR);
    struct kept_series *s;
    for (sqlite3_stmt *q = BIND(st, STEPS_SERIES, hour * STEPS_AN_HOUR, (hour + 1) * STEPS_AN_HOUR);
         keeper_next(st, q);)
        if ((s = catalog_by_id(st, sqlite3_column_int64(q, 0))))
            rows_sum_hour(st, s, hour);
    state->closed_until_ms = (hour + 1) * HOUR_MS;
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
        keeper_change(st, BIND(st, DAY_DROP, day));
    }
    st->change_count += (uint64_t)sqlite3_changes(st->db);
    if (step < first_step || rows_next_key(st, HOURS, day) < first_day)
        return true;
    TOPICS_EACH (t, st)
        keeper_change(st, BIND(st, LATE_DROP, t->messages.id, first_day * HOURS_A_DAY));
    catalog_remove(st, has_no_days_left, NULL);
    return true;
}

/* The oldest steps go first, because their hours remain. */
static bool
keep_size(struct statistics *st)
{
    struct saved_state *state = &st->state;
    if (st->settings.bytes_max == 0 || (uint64_t)st->file_bytes <= st->settings.bytes_max)
        return false;
    int64_t spared_ms = time_floor(state->closed_until_ms, DAY_MS) - (STEPS_DAYS_MIN - 1) * DAY_MS;
    int64_t step = rows_next_key(st, STEPS, INT64_MIN), day = rows_next_key(st, HOURS, INT64_MIN);
    if (step >= spared_ms / STEP_MS && day >= spared_ms / DAY_MS)
        return false;
    keeper_commit(st); /* measures the file */
    if ((uint64_t)st->file_bytes <= st->settings.bytes_max)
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
    return close_next_hour(st) || remove_old_rows(st) || keep_size(st);
}
