/* table_rivals.c - judges a table in which two columns may have the times of the readings.
 *
 * A *rival* is a further column of dates that the titles do not rule out, such as "measured" beside
 * "saved".  It is harmless if it agrees with the chosen column, if it has the ends of consecutive
 * intervals, or if it changes much less often, like the date of the export.  Otherwise the chosen
 * column stays, with a warning, only if its title says that it has the measurements' times, or if
 * it has the earlier times, because nothing is saved or updated before it is measured. */
#include "cli/history/table.h"

#include <stdlib.h>

enum { AGREED_MS = 60000 };

#define MEASURED_WORDS                                                                             \
    "measured,measurement,read,reading,observed,observation,sampled,taken,recorded,gemessen"

/* The order of day and month is not known yet, so a column has one of these for each order. */
struct rival {
    int64_t  previous_ms;
    uint64_t change_count, stray_count; /* the latter: changes to a time that is not harmless */
    uint64_t earlier_count;             /* of the latter */
};

void
table_survey_rival(struct table_file *f, struct column *c, struct str cell,
                   const struct cell_time *time)
{
    struct table    *t = &f->table;
    struct cell_time own;
    const bool       is_first = c->filled_count - c->kind_count[CELL_MISSING] == 1;
    if ((!c->rival && (!is_first || table_rules_out_time(f, (size_t)(c - t->column)))) ||
        !cell_time_parse(cell, f->in->layout.time_format, &own))
        return;
    if (!c->rival)
        c->rival = arena_take(&t->arena, DATE_ORDERS * sizeof *c->rival);
    /* A time with a zone and one without can be compared only by their minutes. */
    const bool    has_other_zone = own.has_offset != time->has_offset;
    const int64_t slack_ms       = own.has_clock ? AGREED_MS : DAY_MS;
    for (int order = 0; order < DATE_ORDERS; order++) {
        struct rival *r           = &c->rival[order];
        const int64_t ms          = own.day[order] * DAY_MS + own.clock_ns / NS_PER_MS;
        const int64_t row_ms      = time->day[order] * DAY_MS + time->clock_ns / NS_PER_MS;
        const int64_t distance_ms = llabs(ms - own.offset_ms - row_ms + time->offset_ms);
        if (ms == r->previous_ms)
            continue;
        const bool agrees =
            !own.has_clock ? own.day[order] == time->day[order]
                           : distance_ms < AGREED_MS || (has_other_zone && distance_ms < DAY_MS &&
                                                         distance_ms % (HOUR_MS / 4) == 0);
        const bool ends_interval =
            ms > row_ms && (is_first || llabs(r->previous_ms - row_ms) <= slack_ms ||
                            llabs(ms - t->orders[order].previous_ms) <= slack_ms);
        r->stray_count += !agrees && !ends_interval;
        r->earlier_count += !agrees && ms - own.offset_ms < row_ms - time->offset_ms;
        r->change_count++;
        r->previous_ms = ms;
    }
}

static int
rank_title(struct str title)
{
    return title_has_word(title, "last,previous,prev,next") ? -1
                                                            : title_has_word(title, MEASURED_WORDS);
}

void
table_judge_rivals(struct table_file *f)
{
    const struct table *t          = &f->table;
    const size_t        order      = t->order % DATE_ORDERS;
    const uint64_t      time_count = 1 + t->orders[order].rise_count + t->orders[order].fall_count;
    for (size_t i = 0; i < t->width; i++) {
        const struct rival *r = t->column[i].rival ? &t->column[i].rival[order] : NULL;
        if (!r || 2 * r->change_count <= time_count || 10 * r->stray_count <= r->change_count)
            continue;
        const struct str chosen = t->column[t->time[0]].title, other = t->column[i].title;
        const int        lead  = rank_title(chosen) - rank_title(other);
        const bool       stays = t->time[0] < i && 2 * time_count > r->change_count &&
                           (lead != 0 ? lead > 0 : 10 * r->earlier_count <= r->stray_count);
        (stays ? history_warn : history_refuse)(
            f->in,
            "the columns '%.*s' and '%.*s' have different times%s: choose those of "
            "the readings with --time-column %zu or --time-column %zu%s",
            STR_ARG(chosen), STR_ARG(other), stays ? ", and the first is used" : "", t->time[0] + 1,
            i + 1, t->time_count > 1 ? ", and repeat the option for the time of day" : "");
    }
}
