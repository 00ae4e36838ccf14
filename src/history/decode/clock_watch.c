#include "history/decode/clock_watch.h"

#include "base/trace.h"

enum {
    HALF_HOUR_MS   = 1800000,
    HALF_HOURS_MAX = 52, /* between the outermost zones */
    TOLERANCE_MS   = 120000,
    RUN_MS         = 600000,
    RUN_MESSAGES   = 4,
};

/* A reading has exactly the time of its message if its own time was implausible. */
static int8_t
find_half_hours(const struct entry *e, const struct reading_rule *rule, int64_t ms)
{
    int64_t ahead_ms = ms - e->wall.ms;
    bool    is_near  = ahead_ms != 0 && ahead_ms > -TOLERANCE_MS && ahead_ms < TOLERANCE_MS;
    if ((is_near && e->headers.n == 0) || !reading_clock_offset(e, rule, &ahead_ms))
        return 0;
    int64_t count = time_index(ahead_ms + TOLERANCE_MS, HALF_HOUR_MS),
            size  = time_max(count, -count);
    return (int8_t)(size >= 2 && size <= HALF_HOURS_MAX &&
                            ahead_ms - count * HALF_HOUR_MS <= TOLERANCE_MS
                        ? count
                        : 0);
}

void
clock_watch_note(struct clock_watch *w, const struct entry *e, const struct reading_rule *rule,
                 int64_t ms, uint32_t *warning_count)
{
    if (rule->time_field.n == 0 || *warning_count == CLOCK_WARNINGS_MAX)
        return;
    int8_t half_hours = find_half_hours(e, rule, ms);
    if (half_hours != w->half_hours)
        *w = (struct clock_watch){w->run_count > 0 ? e->wall.ms + RUN_MS : 0, half_hours,
                                  w->warned_half_hours, 0};
    if (w->run_count < RUN_MESSAGES)
        w->run_count++;
    if (half_hours == 0 || half_hours == w->warned_half_hours || w->run_count < RUN_MESSAGES ||
        e->wall.ms < w->due_ms)
        return;
    w->warned_half_hours = half_hours;
    ++*warning_count;
    tracef(
        TRACE_WARN,
        "the time in '%.*s' of '%.*s' is always %g h %s the broker's clock. If the device writes "
        "its local time, name its zone in [topic \"%.*s\"], as in 'time-zone = Europe/Berlin'%s",
        STR_ARG(rule->time_field), STR_ARG(e->topic), half_hours * (half_hours < 0 ? -0.5 : 0.5),
        half_hours < 0 ? "behind" : "ahead of", STR_ARG(rule->filter),
        *warning_count == CLOCK_WARNINGS_MAX ? ". Further topics are not reported" : "");
}
