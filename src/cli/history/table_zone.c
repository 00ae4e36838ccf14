/* table_zone.c - turns the times of a table into instants.
 *
 * When summer time ends, an hour of the local clock occurs twice, which is called a *fold*.  Only
 * the order of a series' rows tells the two apart: either the clock goes back, or each time is
 * written twice.  A table that begins within a fold and does neither is the second part of a file.
 */
#include "cli/history/table.h"

#include "base/mem.h"
#include "io/zone.h"

#include <ctype.h>
#include <stdlib.h>
#include <time.h>

enum { FOLDS_MAX = 200000 };

struct fold {
    int64_t farthest_ms;
    bool    has_turned;
};

/* An abbreviation such as CST is understood only if it is one of the process's own zone. */
static void
use_zone(struct table_file *f, struct str name)
{
    struct table *t = &f->table;
    if (str_eq(name, t->zone_name))
        return;
    tzset();
    const struct str usual = word_find("MEZ,MESZ,CET/CEST,MEZ/MESZ", name) ? STR("CET") : name;
    bool is_own = !str_eq(name, STR("UTC")) && (str_eq_nocase(usual, str_of(tzname[0])) ||
                                                str_eq_nocase(usual, str_of(tzname[1])));
    bool is_abbreviation =
        str_index(name, '/') == name.n && name.p[name.n - 1] != 'C' && isalpha(name.p[0]);
    mem_free(t->zone);
    t->zone       = is_abbreviation && !f->in->layout.zone ? NULL : zone_open(name);
    t->cached_day = NO_DAY;
    buf_reset(&f->zone_name);
    CHECK(buf_add(&f->zone_name, name) == ERR_OK);
    t->zone_name = buf_str(&f->zone_name);
    if (!t->zone && !is_own)
        history_refuse(f->in,
                       "the zone '%.*s' is unknown or has several meanings: give one such as --tz "
                       "Europe/Berlin, or --tz +01:00 for a clock without summer time",
                       STR_ARG(name));
}

/* In a title, CET may or may not include summer time, so it is not taken as an offset. */
static void
find_zone_in(struct table_file *f, struct str text)
{
    for (size_t from = 0, to = 0; from < text.n && f->table.zone_name.n == 0; from = ++to) {
        while (to < text.n && !strchr(" ()[],;\t\"=\r\n", text.p[to]))
            to++;
        struct str       word  = str_cut(text, from, to);
        struct cell_time z     = {0};
        struct zone     *known = str_index(word, '/') < word.n ? zone_open(word) : NULL;
        char             offset[32];
        if (str_eq(word, STR("ist")) || str_eq(word, STR("est"))) /* German and French words */
            continue;
        if (known ||
            word_find("CET,CEST,CET/"
                      "CEST,MEZ,MESZ,EET,EEST,BST,IST,JST,EST,EDT,CST,CDT,MST,MDT,PST,PDT,AEST",
                      word)) {
            use_zone(f, word);
        } else if (title_has_word(word, "utc,gmt,dateutc,timeutc,datetimeutc,timestamputc,utcdate,"
                                        "utctime,utctimestamp") ||
                   (word.n == 6 && strchr("+-", word.p[0]) && word.p[3] == ':')) {
            struct str rest = str_cut(text, from, text.n);
            rest.n =
                (size_t)time_min((int64_t)str_index(rest, ')'), (int64_t)str_index(rest, '\n'));
            if (!cell_time_parse_zone(rest, &z))
                (void)cell_time_parse_zone(word, &z);
            int minutes = (int)(z.offset_ms / 60000);
            snprintf(offset, sizeof offset, "%c%02d:%02d", minutes < 0 ? '-' : '+',
                     abs(minutes) / 60, abs(minutes) % 60);
            use_zone(f, minutes == 0 ? STR("UTC") : str_of(offset));
        }
        mem_free(known);
    }
}

void
table_choose_zone(struct table_file *f)
{
    struct table *t = &f->table;
    t->cached_day   = NO_DAY;
    if (f->in->layout.zone)
        use_zone(f, str_of(f->in->layout.zone));
    if (t->offset_count == t->row_count)
        return;
    for (size_t i = 0; i < t->time_count; i++) {
        find_zone_in(f, table_cell(&f->header, t->time[i]));
        find_zone_in(f, table_cell(&f->units, t->time[i]));
    }
    find_zone_in(f, buf_str(&f->remarks));
}

static int64_t
find_offset_ms(const struct table *t, int64_t ms)
{
    const time_t seconds = (time_t)time_index(ms, 1000);
    struct tm    local;
    return t->zone                         ? zone_offset_ms(t->zone, ms)
           : localtime_r(&seconds, &local) ? local.tm_gmtoff * INT64_C(1000)
                                           : 0;
}

/* A time that is written twice means nothing in a table that repeats its other times, too. */
static bool
is_after_change(struct table_file *f, int64_t local_ms, uint64_t series)
{
    struct table *t                  = &f->table;
    const bool    has_repeats        = 10 * f->in->spool.repeat_count > f->in->spool.added_count;
    const struct order_survey *times = &t->orders[t->order % DATE_ORDERS];
    bool                       is_falling = times->fall_count > times->rise_count;
    int64_t                    ms         = is_falling ? -local_ms : local_ms;
    uint64_t                   key        = series * 31 + (uint64_t)t->cached_day;
    struct fold               *fold       = map_get(&t->folds, key);
    if (!fold && t->folds.count == FOLDS_MAX)
        return false;
    if (!fold) {
        fold  = arena_take(&t->arena, sizeof *fold);
        *fold = (struct fold){INT64_MIN, !times->turns_early &&
                                             time_index(times->first_ms, HOUR_MS) ==
                                                 time_index(local_ms, HOUR_MS) &&
                                             time_index(times->previous_ms, HOUR_MS) !=
                                                 time_index(local_ms, HOUR_MS)};
        map_add(&t->folds, key, fold);
    }
    fold->has_turned |= ms < fold->farthest_ms;
    bool is_second    = fold->has_turned || (ms == fold->farthest_ms && !has_repeats);
    fold->farthest_ms = time_max(ms, fold->farthest_ms);
    return is_second != is_falling;
}

static int64_t
choose_offset_ms(struct table_file *f, int64_t day, int64_t local_ms, uint64_t series)
{
    struct table *t = &f->table;
    if (day != t->cached_day) {
        t->cached_day   = day;
        t->offset_ms[0] = find_offset_ms(t, (day - 1) * DAY_MS);
        t->offset_ms[1] = find_offset_ms(t, (day + 2) * DAY_MS);
    }
    if (t->offset_ms[0] == t->offset_ms[1])
        return t->offset_ms[0];
    bool fits_before = find_offset_ms(t, local_ms - t->offset_ms[0]) == t->offset_ms[0];
    bool fits_after  = find_offset_ms(t, local_ms - t->offset_ms[1]) == t->offset_ms[1];
    if (!fits_before && !fits_after) {
        t->hour             = HOUR_SKIPPED;
        t->winter_offset_ms = t->offset_ms[0];
    } else if (!fits_before &&
               find_offset_ms(t, local_ms - HOUR_MS - t->offset_ms[1]) < t->offset_ms[1]) {
        t->hour = HOUR_AFTER_SKIPPED;
    }
    return t
        ->offset_ms[fits_before && fits_after ? is_after_change(f, local_ms, series) : fits_after];
}

bool
table_find_instant(struct table_file *f, const struct cell_time *time, uint64_t series, int64_t *ns)
{
    struct table *t = &f->table;
    int64_t day = time->day[t->order % DATE_ORDERS], ms = day * DAY_MS + time->clock_ns / NS_PER_MS;
    if (day == NO_DAY || (t->order == DATE_ORDERS && day != time->day[ORDER_MDY]))
        return false;
    if (time->zone.n > 0 && (!f->in->layout.zone || str_index(time->zone, '/') < time->zone.n))
        use_zone(f, time->zone);
    t->hour = HOUR_ORDINARY;
    ms -= time->has_offset && t->offset_count > 0 ? time->offset_ms
                                                  : choose_offset_ms(f, day, ms, series);
    *ns = spool_time_ns(ms) + time->clock_ns % NS_PER_MS;
    return f->in->failure == ERR_OK;
}

/* A clock without summer time fills the skipped hour like the next one.  A stray row does not, nor
 * does an interval that ends at 02:00. */
void
table_judge_instants(struct table_file *f)
{
    const struct table   *t  = &f->table;
    struct history_input *in = f->in;
    const bool  guesses_zone = !in->layout.zone && t->offset_count + t->zone_count < t->row_count;
    const bool  has_many     = in->future_count > STRAY_ROWS && !table_has_few(t, in->future_count);
    const char *advice       = NULL;
    if (has_many && t->two_ways_count > 0)
        advice = "the order of the dates with --time-format dmy, mdy or ymd";
    else if (has_many && t->has_number_times && !in->layout.time_columns && !in->layout.time_format)
        advice = "the --time-column, or a --time-format such as %y%m%d%H%M";
    else if (guesses_zone && t->zone_name.n == 0 && in->next_day_count > STRAY_ROWS)
        advice = "the zone of the times, such as --tz Asia/Tokyo";
    if (advice)
        history_refuse(in,
                       "%llu rows would lie in the future: give %s. The command then leaves out "
                       "the rows that are still in the future",
                       (unsigned long long)in->future_count, advice);
    in->future_count = in->next_day_count = 0;

    const uint64_t skipped = t->hour_count[HOUR_SKIPPED], after = t->hour_count[HOUR_AFTER_SKIPPED];
    const int      minutes = (int)(t->winter_offset_ms / 60000);
    if (skipped > 0 && (t->clock_count > 0 || t->title_time.n > 0))
        (guesses_zone && after > 0 && 2 * skipped > after ? history_refuse : history_warn)(
            in,
            "the file has %llu reading%s in the hour that summer time skips: name the zone of its "
            "clock, such as --tz UTC, or --tz %c%02d:%02d for local time without summer time",
            (unsigned long long)skipped, history_plural(skipped), minutes < 0 ? '-' : '+',
            abs(minutes) / 60, abs(minutes) % 60);
}
